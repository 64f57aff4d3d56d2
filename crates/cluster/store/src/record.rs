//! The records in the state of a group: plain data, one file per topic.
//!
//! `state` finds the rows, the state machine of `fleet-replication` changes them, and `codec` encodes them. The fields
//! of a released record never change; it grows by [numbered fields](crate::numbered).

pub mod access;
pub mod approval;
pub mod backlog;
pub mod batch;
pub mod catalog;
pub mod chain;
pub mod child;
pub mod cleanup;
pub mod content;
pub mod definition;
pub mod document;
pub mod draft;
pub mod event;
pub mod grant;
pub mod graph;
pub mod job;
pub mod job_times;
pub mod journal;
pub mod known_site;
pub mod lifecycle;
pub mod losses;
pub mod moving;
pub mod node;
pub mod patience;
pub mod pause;
pub mod policy;
pub mod poll;
pub mod principal;
pub mod queue;
pub mod reason;
pub mod run;
pub mod schedule;
pub mod site;
pub mod started_ticks;
pub mod state_value;
pub mod timeline;
pub mod token;
pub mod tree;
pub mod trigger;
pub mod trust;

pub use access::{AccessKind, AccessRow, AuditEntry, AuditLog, AuditRow, AuditSender};
pub use approval::{Approval, ApprovalRequest, ApprovalVerdict, Decision, EscalationLevel};
pub use catalog::{CatalogContent, CatalogEntry, CatalogKey, CatalogStamp, CatalogTime, SignedBy};
pub use child::{ChildJob, Parent};
pub use cleanup::Cleanup;
pub use content::{BlobUse, Content, Payload};
pub use definition::DefinitionUse;
pub use document::{DocumentCount, DocumentKey, DocumentRow};
pub use draft::{Draft, DraftPlan};
pub use event::{
    Awaited, DeletedEvent, Envelope, EventLog, EventOrigin, EventPlace, KeptEvent, Listening, OriginKind, Progress,
    Subscription,
};
pub use fleet_journal::lifecycle::TaskMilestone;
pub use grant::{Grant, GrantKind, Grantee};
pub use job::{Absence, Assignment, CommandId, Ending, Job, JobSpec, JobState, Settled, StopCause, WorkflowName};
pub use journal::{JournalMark, JournalRecord};
pub use known_site::{FoundingToken, RemovedSite, SiteRecord, Sweep};
pub use lifecycle::{About, Audience, Milestone};
pub use losses::Losses;
pub use moving::{Arrival, Mirror, Move, MoveWish, Origin, Outgoing, Peer, PeerSite, ReportedState, Serial, Verdict};
pub use node::{NodeCertificate, NodeProfile, NodeRecord, NodeStanding};
pub use patience::Patience;
pub use pause::Pause;
pub use policy::{Policy, PolicyKey, Share};
pub use principal::{Author, Authorship, JobPrincipal};
pub use queue::{
    DEFAULT_QUEUE, FailedAttempt, Queue, QueueCounters, QueueNamespaces, QueueRules, Rate, Resolution, ResolutionKind,
    Retries, RetryStart, ScheduledBy, Terms, TermsUse,
};
pub use reason::{EXTERNAL_TAG, Reason, WorkerLease};
pub use schedule::{
    Backfill, CatchUp, Occurrence, OccurrenceCounts, OccurrenceResult, Overlap, Schedule, SchedulePlan, Timing,
};
pub use site::{Counters, Founding, Hold, Leadership, Site};
pub use started_ticks::StartedTicks;
pub use timeline::{CountedTime, Gap, SetBack, Timeline, WrongGuess};
pub use token::{Redemption, TokenId, TokenRecord};
pub use trigger::{
    FileWatch, MailWatch, SeenFile, Trigger, TriggerSource, TriggerStats, Webhook, WebhookAuth, WebhookOptions,
    WebhookSender,
};
pub use trust::{GossipKey, Keyring, TrustKind, TrustRow};
