//! All commands. Add new variants at the end, because postcard numbers them in order.

use std::collections::BTreeSet;

use fleet_core::{Digest, Fence, GroupId, JobId, NodeId, SessionId, SiteName, Timestamp};
use fleet_store::numbered::{Additions, Extensible};
use fleet_store::record::chain::SentRequest;
use fleet_store::record::{
    Absence, Awaited, Content, Founding, JobSpec, JournalMark, JournalRecord, Keyring, NodeCertificate, NodeProfile,
    Payload, PeerSite, SiteRecord, StopCause, TokenId, TrustKind,
};
use fleet_store::since;
use serde::{Deserialize, Serialize};

use super::{
    AccessCommand, ApprovalCommand, DocumentCommand, DraftCommand, GraphCommand, ImportedJob, LeaseCommand, Moving,
    PatienceCommand, Publication, QueueCommand, ScheduleCommand, StateCommand, Taken, TimeCommand, TriggerCommand,
};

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

/// A job to accept. Everything that needs no state was checked before.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Submission {
    /// Its id, created by the client or derived from its idempotency key.
    pub job: JobId,
    /// Its specification.
    pub spec: JobSpec,
    /// Priority, 0 to 20, higher first.
    pub priority: u8,
    /// The input, JSON.
    pub input: Content,
    /// The definition, JSON. Optional if the state has it.
    pub definition: Option<Content>,
}

/// Records of the robot that holds a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Records {
    /// The job.
    pub job: JobId,
    /// The fence of its assignment.
    pub fence: Fence,
    /// Position of the first record in the journal, so that repeats append nothing twice.
    pub from: u32,
    /// The records; may be empty.
    pub records: Vec<JournalRecord>,
    /// How the job continues after them.
    pub next: Next,
}

impl Records {
    /// The version that introduced the newest of their parts.
    fn version(&self) -> u32 {
        if matches!(self.next, Next::ContinueAsNew(_))
            || self.records.iter().any(|record| {
                matches!(
                    record.mark,
                    JournalMark::StateSet
                        | JournalMark::RequestTaken(_)
                        | JournalMark::RequestAnswered(_)
                        | JournalMark::Listens(_)
                        | JournalMark::Cancelled
                        | JournalMark::ChildCancelled(_)
                )
            })
        {
            return since::LONG_JOBS;
        }
        if self.records.iter().any(|record| record.mark == JournalMark::Checkpoint) {
            return since::LARGE_JOBS;
        }
        let opens_approval = |record: &JournalRecord| matches!(record.mark, JournalMark::ApprovalAsked(_));
        let is_new = matches!(self.next, Next::Fault { .. }) || self.records.iter().any(opens_approval);
        if is_new { since::QUEUES } else { since::BASELINE }
    }
}

/// How a job continues after a batch of records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Next {
    /// The robot continues it.
    Continue,
    /// The robot releases it until a timer is due or an event arrives.
    Park {
        /// Time of the next timer.
        wake_at: Option<Timestamp>,
        /// Number of delivered events that the robot has read.
        inbox_read: u32,
    },
    /// The workflow ended with output.
    Complete {
        /// The output, JSON.
        output: Content,
    },
    /// The workflow ended with an uncaught error.
    Fail {
        /// The error, a JSON object of RFC 7807.
        error: Content,
    },
    /// The workflow timed out.
    TimeOut {
        /// The error, a JSON object of RFC 7807.
        error: Content,
    },
    /// The robot releases the job before its end, for example on shutdown or because it must stop the job.
    HandBack,
    /// The robot releases the job until a timer is due or there is an unread event.
    Listen {
        /// Time of the next timer.
        wake_at: Option<Timestamp>,
        /// The awaited events and the read positions.
        awaited: Vec<Awaited>,
    },
    /// The workflow ended with an uncaught error that another attempt may avoid.
    Fault {
        /// The error, a JSON object of RFC 7807.
        error: Content,
        /// Position of the record with the failed effect, if the job may continue with that effect.
        failed: Option<u32>,
    },
    /// The workflow has ended, and a new job takes its place.
    ContinueAsNew(Box<Succession>),
}

/// What a job passes on to its successor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Succession {
    /// The successor's input, JSON.
    pub input: Content,
    /// The number of the job since whose acceptance the listeners have received events, if that is an earlier job.
    pub first_number: Option<u64>,
    /// The distances between the places of the events that the job has read. The places themselves might not fit an entry.
    distances: Vec<u64>,
}

impl Succession {
    /// For a job that has read the events at the places in `consumed`.
    #[must_use]
    pub fn new(input: Content, first_number: Option<u64>, consumed: &BTreeSet<u64>) -> Self {
        let distances =
            consumed.iter().scan(0, |last: &mut u64, place| Some(*place - std::mem::replace(last, *place))).collect();
        Self { input, first_number, distances }
    }

    pub(crate) fn consumed(&self) -> impl Iterator<Item = u64> {
        self.distances.iter().scan(0, |place: &mut u64, distance| {
            *place = place.saturating_add(*distance);
            Some(*place)
        })
    }
}

/// Why a robot loses a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReleaseCause {
    /// Its lease ended, or its node opened a newer session. Counts as a lost robot.
    Lost,
    /// It replied that it does not have this assignment and never will.
    Gone,
    /// It confirmed the stop.
    Stopped,
}

/// A node to admit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeAdmission {
    /// Its id.
    pub node: NodeId,
    /// Its properties.
    pub profile: NodeProfile,
    /// Its certificate. `None` keeps the known one.
    pub certificate: Option<NodeCertificate>,
    /// A node with the same name that is down and is replaced.
    pub replaces: Option<NodeId>,
}

/// A join token to create.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenGrant {
    /// Its id, random.
    pub token: TokenId,
    /// SHA-256 of its secret.
    pub secret: Digest,
    /// The site that its users join.
    pub site: SiteName,
    /// Number of nodes that may use it.
    pub uses: u32,
    /// Time of expiry.
    pub expires_at: Timestamp,
}

/// The redemption of a join token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Redeeming {
    /// The token and the SHA-256 of the presented secret; `None` only in a development fleet.
    pub token: Option<(TokenId, Digest)>,
    /// SHA-256 of the joining node's public key.
    pub public_key: Digest,
    /// The joining node.
    pub admission: NodeAdmission,
    /// The reply to the node, unless an earlier request with this key got another one.
    pub answer: Payload,
}

/// A trust row to write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrustEntry {
    /// Its kind.
    pub kind: TrustKind,
    /// Its name within the kind.
    pub name: String,
    /// Its value.
    pub value: Payload,
}

/// A site to be founded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteFounding {
    /// The site.
    pub site: SiteName,
    /// The token and the SHA-256 of the presented secret; `None` only in a development fleet.
    pub token: Option<(TokenId, Digest)>,
    /// The group that will commit its log.
    pub group: GroupId,
    /// The node that founds it.
    pub founder: NodeId,
    /// SHA-256 of the founder's public key.
    pub public_key: Digest,
    /// Certificate of the site's authority, DER. Not used in a repeat.
    pub authority: Payload,
    /// `host:port` of the founder.
    pub contacts: Vec<String>,
}

/// Data about another site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteNote {
    /// The site.
    pub site: SiteName,
    /// The data.
    pub record: SiteRecord,
}

/// A later certificate of another site's authority.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteRenewal {
    /// The site.
    pub site: PeerSite,
    /// Digest of the certificate in the registry, so that a late repeat has no effect.
    pub replaces: Digest,
    /// Serial number of that certificate, lower-case hexadecimal. It stays valid until it expires or the site is
    /// removed.
    pub serial: String,
    /// The later certificate, DER.
    pub authority: Payload,
}

/// A site to be removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteRemoval {
    /// The site.
    pub site: PeerSite,
    /// Digest of the authority's certificate in the registry. Another one there means that the command is outdated,
    /// because that certificate must be revoked too.
    pub authority: Digest,
    /// Serial number of that certificate, lower-case hexadecimal.
    pub serial: String,
}
