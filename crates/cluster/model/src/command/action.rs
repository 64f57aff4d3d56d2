//! All commands. Add new variants at the end, because postcard numbers them in order.

use fleet_core::{Digest, Fence, JobId, NodeId, SessionId, SiteName, Timestamp};
use fleet_store::numbered::{Additions, Extensible};
use fleet_store::{Content, Payload};
use serde::{Deserialize, Serialize};

use crate::accounts::command::AccessCommand;
use crate::approvals::command::ApprovalCommand;
use crate::documents::command::DocumentCommand;
use crate::events::command::{Publication, Taken};
use crate::graphs::command::GraphCommand;
use crate::jobs::command::{ImportedJob, Records, ReleaseCause, Submission};
use crate::jobs::record::chain::SentRequest;
use crate::jobs::record::{Absence, StopCause};
use crate::members::command::{NodeAdmission, Redeeming, TokenGrant, TrustEntry};
use crate::members::record::{Keyring, TokenId};
use crate::moves::command::Moving;
use crate::moves::record::PeerSite;
use crate::queues::command::{LeaseCommand, QueueCommand};
use crate::retries::command::DraftCommand;
use crate::schedules::command::ScheduleCommand;
use crate::since;
use crate::site::record::Founding;
use crate::sites::command::{SiteFounding, SiteNote, SiteRemoval, SiteRenewal};
use crate::state::command::StateCommand;
use crate::time::command::{PatienceCommand, TimeCommand};
use crate::triggers::command::TriggerCommand;

/// The change that a command requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// Sets the identity of the site. This is the first command of its log.
    Found(Founding),
    /// The first entry of a new leader. It serves only after this entry is applied.
    Lead {
        /// The leader.
        node: NodeId,
    },
    /// Accepts a job. A repeat with the same content has the same outcome.
    Submit(Box<Submission>),
    /// Assigns a queued job to a robot and creates its fence.
    Assign {
        /// The job.
        job: JobId,
        /// Number of earlier assignments, so that a late repeat has no effect.
        attempt: u32,
        /// The robot's session. The robot may act only within it.
        session: SessionId,
    },
    /// Appends records of the job's robot to the journal, and continues the job.
    Record(Box<Records>),
    /// Stops a job: immediately if no robot holds it, otherwise through `stopping`.
    Stop {
        /// The job.
        job: JobId,
        /// The reason.
        cause: StopCause,
    },
    /// Takes a job from a robot that has confirmed this or lost its lease.
    Release {
        /// The job.
        job: JobId,
        /// The fence of the assignment that ends.
        fence: Fence,
        /// The reason.
        cause: ReleaseCause,
    },
    /// Queues a suspended job again.
    Resume {
        /// The job.
        job: JobId,
    },
    /// Delivers an event from outside to a job.
    Deliver {
        /// The job.
        job: JobId,
        /// The event.
        event: Content,
    },
    /// Queues parked jobs whose timers are due at the time of the command, at most a thousand.
    FireTimers,
    /// Admits a node, or updates the properties of an admitted node.
    PutNode(Box<NodeAdmission>),
    /// Stops assigning jobs to a node.
    DrainNode {
        /// The node.
        node: NodeId,
        /// Time at which running jobs are stopped and moved. `None`: they may end.
        deadline: Option<Timestamp>,
    },
    /// Assigns jobs to a drained node again.
    UndrainNode {
        /// The node.
        node: NodeId,
    },
    /// Removes a node from the fleet permanently and revokes its certificate.
    RemoveNode {
        /// The node.
        node: NodeId,
    },
    /// Creates a join token.
    CreateToken(TokenGrant),
    /// Redeems a join token for a joining node's public key. A repeat with the same key gets the same reply.
    RedeemToken(Box<Redeeming>),
    /// Revokes a join token.
    RevokeToken {
        /// The token.
        token: TokenId,
    },
    /// Writes trust rows, all or none.
    PutTrust {
        /// The rows.
        rows: Vec<TrustEntry>,
    },
    /// Replaces the gossip keys by the next generation.
    PutKeyring(Keyring),
    /// Raises the version of commands that may be proposed. Never lowers it.
    Gate {
        /// A version that every member knows.
        version: u32,
    },
    /// Holds all assignments until the robots of these nodes have reconciled.
    Hold {
        /// The nodes.
        awaited: Vec<NodeId>,
    },
    /// A node's robot has reconciled.
    Reconciled {
        /// The node.
        node: NodeId,
    },
    /// Ends the hold on request of an operator.
    EndHold,
    /// Records how long the robot of a job with `onDisconnect: finish` has been out of contact. Only a longer or later
    /// absence counts.
    NoteAbsence {
        /// The job.
        job: JobId,
        /// Fence of the assignment.
        fence: Fence,
        /// The absence.
        absence: Absence,
    },
    /// Accepts a job and, if it is new, assigns it to a robot, like `Submit` and a first `Assign`. If the robot can no
    /// longer get jobs, the job is queued.
    SubmitAssigned {
        /// The job.
        submission: Box<Submission>,
        /// The robot's session.
        session: SessionId,
    },
    /// Deletes jobs that ended, and tokens that expired, before a time; a limited number of them.
    Forget {
        /// The time.
        before: Timestamp,
    },
    /// Redeems a join token like `RedeemToken`, and stores the node's public sealing key, so that the node can become a
    /// voter later.
    Admit {
        /// The token and the joining node.
        redeeming: Box<Redeeming>,
        /// The public key to which secrets for the node are sealed.
        sealing_key: Payload,
    },
    /// Creates a join token for founding another site.
    GrantFounding(TokenGrant),
    /// Records another site in the registry, under the key of its founder.
    FoundSite(Box<SiteFounding>),
    /// Records data about other sites.
    NoteSites {
        /// The sites.
        notes: Vec<SiteNote>,
    },
    /// A command about a job that moves between sites.
    Moving(Moving),
    /// Moves the assignment of a job with `onDisconnect: finish` to a newer session of the same process, with the same
    /// fence, and ends the absence: the robot reconnected and has continued the job.
    Rebind {
        /// The job.
        job: JobId,
        /// Fence of the assignment.
        fence: Fence,
        /// The robot's new session.
        session: SessionId,
    },
    /// Takes a job with `onDisconnect: finish` from a robot that was out of contact for too long. Counts as a lost
    /// robot. Refused if the robot has reconnected, because that starts an absence with a higher number.
    ReleaseAbsent {
        /// The job.
        job: JobId,
        /// The fence of the assignment that ends.
        fence: Fence,
        /// Number of the absence.
        number: u32,
    },
    /// Replaces the certificate of the site's own authority by a later one for the same key.
    RenewAuthority {
        /// Digest of the replaced certificate, so that a late repeat has no effect.
        replaces: Digest,
        /// The later certificate, DER.
        certificate: Payload,
    },
    /// Records a later certificate of another site's authority in the registry.
    RenewSite(Box<SiteRenewal>),
    /// Removes another site from the fleet permanently, in the registry, and revokes its authority.
    RemoveSite(Box<SiteRemoval>),
    /// Deletes a limited number of rows about a removed site. Jobs that it had not accepted are queued here. Reports to
    /// it end.
    ExpelSite(PeerSite),
    /// Stores an event from outside for the site's jobs, and wakes its listeners. A repeat has the same outcome while
    /// the event is stored.
    Publish(Box<Publication>),
    /// Stores several events from outside, all or none, like `Publish`. The outcome is that of the last one.
    PublishAll(Vec<Publication>),
    /// Requests lifecycle events about jobs: the site stores them for the next day.
    Attend,
    /// Replaces the subscription to another site's events.
    Subscribe {
        /// The other site.
        site: SiteName,
        /// Types of the events. An empty list ends the subscription.
        types: Vec<String>,
    },
    /// Stores events of another site, unless others were stored since they were requested.
    TakeOver(Box<Taken>),
    /// Requests events about tasks: robots report them for the next day.
    AttendTasks,
    /// Accepts a job that continues the ended job which it retries.
    Continue {
        /// The new job.
        submission: Box<Submission>,
        /// Number of journal records of the ended job that the new one keeps.
        length: u32,
    },
    /// A command about queues and their jobs.
    Queue(Box<QueueCommand>),
    /// A command about schedules.
    Schedule(Box<ScheduleCommand>),
    /// A command about triggers.
    Trigger(Box<TriggerCommand>),
    /// A command about approvals.
    Approval(Box<ApprovalCommand>),
    /// A command about API keys, users, roles and the audit log.
    Access(Box<AccessCommand>),
    /// A command of a worker outside the fleet.
    Lease(Box<LeaseCommand>),
    /// A command about documents.
    Documents(Box<DocumentCommand>),
    /// Adds an ended job from a backup, or a further part of its journal.
    Import(Box<ImportedJob>),
    /// A command about the journal of a job that continues an ended one.
    Draft(Box<DraftCommand>),
    /// A command about graphs.
    Graph(Box<GraphCommand>),
    /// A command about the site's time.
    Time(TimeCommand),
    /// A command about slow machines.
    Patience(PatienceCommand),
    /// Like `Forget`, for jobs that it does not find, because too many earlier ones must stay.
    ForgetJobs {
        /// The time.
        before: Timestamp,
        /// The jobs.
        jobs: Vec<JobId>,
    },
    /// A change of the state between jobs.
    State(Box<StateCommand>),
    /// Stores a request for a job, or for the job that has taken its place. A repeat changes nothing.
    Send {
        /// The job.
        job: JobId,
        /// The request.
        request: Box<SentRequest>,
    },
    /// Cancels a root job, unless it has ended, and all unfinished jobs below it.
    CancelTree {
        /// The root. If that has expired, any job of its tree.
        job: JobId,
        /// Whether cleanups are skipped.
        is_forced: bool,
    },
    /// Deletes the journal of an ended job, or a limited number of its last records.
    DeleteJournal {
        /// The job.
        job: JobId,
    },
}

impl Action {
    /// The newest version among this command and the numbered fields that it sets. The command may be proposed after the group's
    /// gate has reached that version.
    pub fn version(&self) -> u32 {
        self.first_version().max(Additions::of(self).version())
    }

    /// The version that introduced this command.
    fn first_version(&self) -> u32 {
        match self {
            Self::Record(records) => records.version(),
            Self::Queue(command) => command.version(),
            Self::Schedule(command) => command.version(),
            Self::Continue { .. } => since::QUEUES,
            Self::Trigger(command) if command.is_about_position() => since::WAITING_STARTS,
            Self::Trigger(command) if command.is_about_polling() || command.is_about_form() => since::POLLING_AND_FORMS,
            Self::Trigger(command) if command.is_unknown_to_releases() => since::WEBHOOK_OPTIONS,
            Self::Trigger(_) => since::TRIGGERS,
            Self::Approval(_) => since::APPROVALS,
            Self::Access(command) if matches!(**command, AccessCommand::PutPolicyWithShare { .. }) => since::TEAMS,
            Self::Access(_) => since::ACCESS,
            Self::Lease(_) => since::WORKERS,
            Self::Documents(_) | Self::Import(_) => since::DOCUMENTS,
            Self::Draft(_) => since::DRAFTS,
            Self::Graph(command) if matches!(**command, GraphCommand::ChangeOnce { .. }) => since::GUARDED_COMMITS,
            Self::Graph(_) => since::GRAPHS,
            Self::Time(_) | Self::ForgetJobs { .. } => since::TIME,
            Self::Patience(_) => since::PATIENCE,
            Self::State(_) => since::STATE,
            Self::Send { .. } => since::LONG_JOBS,
            Self::CancelTree { .. } => since::JOB_TREES,
            Self::DeleteJournal { .. } => since::DELETED_JOURNALS,
            Self::Found(_)
            | Self::Lead { .. }
            | Self::Submit(_)
            | Self::Assign { .. }
            | Self::Stop { .. }
            | Self::Release { .. }
            | Self::Resume { .. }
            | Self::Deliver { .. }
            | Self::FireTimers
            | Self::PutNode(_)
            | Self::DrainNode { .. }
            | Self::UndrainNode { .. }
            | Self::RemoveNode { .. }
            | Self::CreateToken(_)
            | Self::RedeemToken(_)
            | Self::RevokeToken { .. }
            | Self::PutTrust { .. }
            | Self::PutKeyring(_)
            | Self::Gate { .. }
            | Self::Hold { .. }
            | Self::Reconciled { .. }
            | Self::EndHold
            | Self::NoteAbsence { .. }
            | Self::SubmitAssigned { .. }
            | Self::Forget { .. }
            | Self::Admit { .. }
            | Self::GrantFounding(_)
            | Self::FoundSite(_)
            | Self::NoteSites { .. }
            | Self::Moving(_)
            | Self::Rebind { .. }
            | Self::ReleaseAbsent { .. }
            | Self::RenewAuthority { .. }
            | Self::RenewSite(_)
            | Self::RemoveSite(_)
            | Self::ExpelSite(_)
            | Self::Publish(_)
            | Self::PublishAll(_)
            | Self::Attend
            | Self::Subscribe { .. }
            | Self::TakeOver(_)
            | Self::AttendTasks => since::BASELINE,
        }
    }
}

impl Extensible for Action {
    fn swap_additions(&mut self, additions: &mut Additions) {
        match self {
            Self::Queue(command) => command.swap_additions(additions),
            Self::Schedule(command) => command.swap_additions(additions),
            Self::Trigger(command) => command.swap_additions(additions),
            _ => {}
        }
    }
}
