//! Reasons to refuse a command. A refused command changes nothing.

use std::fmt;

use fleet_core::{Digest, ErrorKind, Fence, GroupId, JobId, NodeId, SiteName};
use serde::{Deserialize, Serialize};

use crate::jobs::record::JobState;
use crate::members::record::TokenId;
use crate::moves::record::Serial;

/// Why a command was refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// The job does not exist.
    #[error("job {0} does not exist")]
    JobUnknown(JobId),
    /// Another job with different content has this id.
    #[error("job {0} already exists with different content")]
    JobConflict(JobId),
    /// The job has already ended.
    #[error("job {job} has already ended: {state}")]
    JobEnded {
        /// The job.
        job: JobId,
        /// Its final state.
        state: JobState,
    },
    /// The job's state does not allow this.
    #[error("job {job} is {state}, not {wanted}")]
    WrongState {
        /// The job.
        job: JobId,
        /// Its state.
        state: JobState,
        /// The required state.
        wanted: JobState,
    },
    /// The job was assigned since then: the command is too late.
    #[error("job {job} was already assigned {attempt} times")]
    AttemptPassed {
        /// The job.
        job: JobId,
        /// Number of assignments.
        attempt: u32,
    },
    /// The sender has no right to act for the job, or lost it.
    #[error("fence {presented} of job {job} is not current")]
    StaleFence {
        /// The job.
        job: JobId,
        /// The presented fence.
        presented: Fence,
    },
    /// The robot has another session, or has reconnected.
    #[error("the robot of job {0} has another session or has reconnected")]
    HolderMoved(JobId),
    /// Earlier records are missing.
    #[error("the journal of job {job} has {length} records, fewer than expected")]
    JournalGap {
        /// The job.
        job: JobId,
        /// Length of its journal.
        length: u32,
    },
    /// The site's queue is full.
    #[error("the queue is full: {0} jobs")]
    QueueFull(u64),
    /// Assignments are held until the site has reconciled after a recovery.
    #[error("jobs are on hold until the site has reconciled")]
    Held,
    /// Neither the state nor the command has the definition.
    #[error("definition {0} is unknown")]
    DefinitionMissing(Digest),
    /// The definition in the command has another digest.
    #[error("definition does not have digest {0}")]
    DefinitionMismatch(Digest),
    /// The node does not exist.
    #[error("node {0} does not exist")]
    NodeUnknown(NodeId),
    /// The node gets no jobs.
    #[error("node {0} is draining")]
    NodeDraining(NodeId),
    /// The node was removed from the fleet.
    #[error("node {0} was removed")]
    NodeRemoved(NodeId),
    /// Another node has this name.
    #[error("node {node} already has the name `{name}`")]
    NameTaken {
        /// The name.
        name: String,
        /// The other node.
        node: NodeId,
    },
    /// A node with this id was admitted with another key.
    #[error("node {0} was admitted with another key")]
    NodeTaken(NodeId),
    /// The command is for another site.
    #[error("this is not site {0}")]
    SiteMismatch(SiteName),
    /// The token does not exist.
    #[error("token {0} does not exist")]
    TokenUnknown(TokenId),
    /// This site does not have the token.
    #[error("token {0} is not one of this site")]
    TokenForeign(TokenId),
    /// Another token with different content has this id.
    #[error("token {0} already exists")]
    TokenConflict(TokenId),
    /// An operator revoked the token.
    #[error("token {0} was revoked")]
    TokenRevoked(TokenId),
    /// The token has expired.
    #[error("token {0} has expired")]
    TokenExpired(TokenId),
    /// The token has no uses left.
    #[error("token {0} is used up")]
    TokenUsedUp(TokenId),
    /// The secret does not match the token.
    #[error("the secret of token {0} is wrong")]
    TokenSecretWrong(TokenId),
    /// A token is required, except in a development fleet.
    #[error("a join token is required")]
    TokenNeeded,
    /// The site was founded with another identity.
    #[error("the site was already founded with another identity")]
    FoundedOtherwise,
    /// The site has not been founded.
    #[error("the site has not been founded")]
    NotFounded,
    /// The trust row has another value and cannot be replaced.
    #[error("trust `{0}` already exists with another value")]
    TrustConflict(String),
    /// The keyring is not the next generation.
    #[error("the keyring has generation {0}")]
    KeyringStale(u64),
    /// Another node founded this site.
    #[error("site {0} already exists")]
    SiteTaken(SiteName),
    /// The token is for another site.
    #[error("token {token} is for site {site}")]
    TokenOfSite {
        /// The token.
        token: TokenId,
        /// The site of the token.
        site: SiteName,
    },
    /// The fleet has the maximum number of sites.
    #[error("the fleet has the maximum of {0} other sites")]
    TooManySites(u64),
    /// Only the group of the first site records sites.
    #[error("this site does not have the fleet's registry")]
    NotRegistry,
    /// The maximum number of jobs is being sent to other sites.
    #[error("the outbox is full: {0} jobs wait for other sites")]
    OutboxFull(u64),
    /// The job is at another site.
    #[error("job {job} is at site {site}")]
    JobElsewhere {
        /// The job.
        job: JobId,
        /// The other site.
        site: SiteName,
    },
    /// The job is not being sent to another site.
    #[error("job {0} is not being sent to another site")]
    JobNotMoving(JobId),
    /// The job was moved since then: the command is too late.
    #[error("job {job} has moved: its generation is {generation}")]
    GenerationPassed {
        /// The job.
        job: JobId,
        /// Its generation.
        generation: u32,
    },
    /// A robot had the job and may have started it.
    #[error("job {0} cannot move: it was already assigned to a robot")]
    JobBegun(JobId),
    /// The job came from another site and cannot move to a third one.
    #[error("job {0} cannot move: it came from another site")]
    JobMovedHere(JobId),
    /// The job is already at this site.
    #[error("this is already site {0}")]
    SiteOwn(SiteName),
    /// The source has settled the move, and its decision was deleted here.
    #[error("move {0} is already settled")]
    MovePassed(Serial),
    /// The source does not know yet that the move was accepted.
    #[error("move {0} is not settled yet")]
    MoveUnsettled(Serial),
    /// The job did not come by this move.
    #[error("job {job} did not come by move {number}")]
    MoveStale {
        /// The job.
        job: JobId,
        /// The move.
        number: Serial,
    },
    /// A move can be accepted only together with its job.
    #[error("move {0} cannot be accepted without its job")]
    MoveEmpty(Serial),
    /// The site does not exist.
    #[error("site {0} does not exist")]
    SiteUnknown(SiteName),
    /// The site was removed from the fleet.
    #[error("site {0} was removed from the fleet")]
    SiteRemoved(SiteName),
    /// Another site was founded with this name, or its authority has another certificate: the command is too late.
    #[error("site {0} has changed")]
    SiteChanged(SiteName),
    /// The founder chose the id of another group, past or present.
    #[error("group {0} belongs or belonged to another site")]
    GroupTaken(GroupId),
    /// The job is a child and stays at the site of its parent.
    #[error("job {0} cannot move: it is a child of another job")]
    JobOfParent(JobId),
    /// The site has no queue, schedule or trigger with this name.
    #[error("{object} `{name}` does not exist")]
    ObjectUnknown {
        /// The kind of object.
        object: ManagedObject,
        /// The name.
        name: String,
    },
    /// The site already has an object of this kind with this name.
    #[error("{object} `{name}` already exists")]
    ObjectExists {
        /// The kind of object.
        object: ManagedObject,
        /// The name.
        name: String,
    },
    /// The site has the maximum number of objects of this kind.
    #[error("the site already has {max} {object}s")]
    TooManyObjects {
        /// The kind of object.
        object: ManagedObject,
        /// The maximum.
        max: u64,
    },
    /// The queue has jobs that have not ended.
    #[error("queue `{name}` still has {jobs} jobs that have not ended")]
    QueueInUse {
        /// The queue.
        name: String,
        /// Number of these jobs.
        jobs: u64,
    },
    /// Another job of the queue has this reference.
    #[error("job {job} of queue `{queue}` already has the reference `{reference}`")]
    ReferenceTaken {
        /// The queue.
        queue: String,
        /// The reference.
        reference: String,
        /// The job that has it.
        job: JobId,
    },
    /// The schedule or trigger has changed since: the command is too late.
    #[error("{object} `{name}` has changed")]
    ObjectChanged {
        /// The kind of object.
        object: ManagedObject,
        /// The name.
        name: String,
    },
    /// The approval does not exist.
    #[error("approval {0} does not exist")]
    ApprovalUnknown(JobId),
    /// The approval was already decided in another way.
    #[error("approval {approval} is already {state}")]
    ApprovalResolved {
        /// The approval.
        approval: JobId,
        /// `granted`, `denied`, `expired` or `withdrawn`.
        state: String,
    },
    /// The trigger is disabled.
    #[error("trigger `{0}` is disabled")]
    TriggerDisabled(String),
    /// The trigger created an event a short time ago.
    #[error("trigger `{name}` accepts its next event in {wait_ms} ms")]
    TriggerCooling {
        /// The trigger.
        name: String,
        /// The rest of its cooldown, milliseconds.
        wait_ms: u64,
    },
    /// The job has terms that apply only at this site.
    #[error("job {0} cannot move: the rules of its queue apply only at this site")]
    JobOfQueue(JobId),
    /// An operator has already decided about the job in another way.
    #[error("job {0} is already resolved or retried")]
    JobResolved(JobId),
    /// A schedule starts its jobs in the queue.
    #[error("schedule `{schedule}` starts its jobs in queue `{name}`")]
    QueueOfSchedule {
        /// The queue.
        name: String,
        /// The first such schedule.
        schedule: String,
    },
    /// A policy lets no further job of the namespace start in this period.
    #[error("job {0} cannot start: the quota of its namespace is used up")]
    QuotaUsed(JobId),
    /// The site is paused.
    #[error("job {0} cannot start: the site is paused for maintenance")]
    InMaintenance(JobId),
    /// The queue accepts only jobs of other namespaces.
    #[error("queue `{queue}` accepts no jobs of namespace `{namespace}`")]
    QueueLimited {
        /// The queue.
        queue: String,
        /// The namespace of the job.
        namespace: String,
    },
    /// The new namespaces of a queue lack that of a schedule which uses the queue.
    #[error("queue `{queue}` would refuse the jobs of schedule `{schedule}`")]
    ScheduleShutOut {
        /// The queue.
        queue: String,
        /// The schedule.
        schedule: String,
    },
    /// A change would exceed a limit of the state between jobs.
    #[error("the state is full: at most {max} {unit} are allowed")]
    StateFull {
        /// The limit.
        max: u64,
        /// What it counts.
        unit: String,
    },
    /// The value of this key is no number, or the sum would lose digits.
    #[error("cannot add to `{0}`: its value is not a number, or the sum is too large")]
    NotSummable(String),
    /// A polling trigger remembers as many items as it can.
    #[error("new items wait, because the trigger already remembers {0} items; shorten `--remember`")]
    TooManyItems(u64),
    /// A job has as many unread requests as it may have.
    #[error("the job has {0} unread requests; send this one again when it has read some")]
    TooManyRequests(u32),
    /// The idempotency key belongs to a different request.
    #[error("the job already has a request with this idempotency key, but with another type or other data")]
    RequestConflict,
    /// The command would drop starts that wait.
    #[error("schedule `{schedule}` has waiting starts: {count}; let them run, or drop them with `--discard {count}`")]
    StartsWaiting {
        /// The schedule.
        schedule: String,
        /// Their number.
        count: u64,
    },
    /// A schedule that waits for such events has no room for another start.
    #[error("a schedule for these events has too many waiting starts: {0}")]
    BacklogFull(u64),
    /// Only a root stands for its tree.
    #[error("job {job} is a child job; the root of its tree is job {root}")]
    JobBelowRoot {
        /// The job.
        job: JobId,
        /// The root of its tree.
        root: JobId,
    },
    /// The job must end first.
    #[error("job {job} has not ended: it is {state}")]
    JobUnfinished {
        /// The job.
        job: JobId,
        /// Its state.
        state: JobState,
    },
    /// Another job may still read the journal or the files of this one.
    #[error("job {by} may still need the journal or the files of job {job}")]
    JobNeeded {
        /// The job.
        job: JobId,
        /// The job that needs it.
        by: JobId,
    },
}

/// A kind of object that a site manages by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ManagedObject {
    /// A queue.
    Queue,
    /// A schedule.
    Schedule,
    /// A trigger.
    Trigger,
    /// An API key.
    Key,
    /// A user.
    User,
    /// A role.
    Role,
    /// A policy.
    Policy,
    /// A document.
    Document,
    /// A graph.
    Graph,
}

impl ManagedObject {
    pub(crate) fn unknown(self, name: &str) -> Refusal {
        Refusal::ObjectUnknown { object: self, name: name.to_owned() }
    }

    pub(crate) fn exists(self, name: &str) -> Refusal {
        Refusal::ObjectExists { object: self, name: name.to_owned() }
    }

    pub(crate) fn changed(self, name: &str) -> Refusal {
        Refusal::ObjectChanged { object: self, name: name.to_owned() }
    }
}

impl fmt::Display for ManagedObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Queue => "queue",
            Self::Schedule => "schedule",
            Self::Trigger => "trigger",
            Self::Key => "API key",
            Self::User => "user",
            Self::Role => "role",
            Self::Policy => "policy",
            Self::Document => "document",
            Self::Graph => "graph",
        })
    }
}

impl Refusal {
    /// The kind of the error, for callers.
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::JobUnknown(_)
            | Self::NodeUnknown(_)
            | Self::TokenUnknown(_)
            | Self::SiteUnknown(_)
            | Self::ApprovalUnknown(_)
            | Self::ObjectUnknown { .. } => ErrorKind::NotFound,
            Self::JobConflict(_)
            | Self::NameTaken { .. }
            | Self::NodeTaken(_)
            | Self::TokenConflict(_)
            | Self::FoundedOtherwise
            | Self::SiteTaken(_)
            | Self::GroupTaken(_)
            | Self::TrustConflict(_)
            | Self::RequestConflict
            | Self::ObjectExists { .. }
            | Self::ReferenceTaken { .. }
            | Self::ApprovalResolved { .. }
            | Self::JobResolved(_) => ErrorKind::Conflict,
            Self::JobEnded { .. }
            | Self::WrongState { .. }
            | Self::AttemptPassed { .. }
            | Self::StaleFence { .. }
            | Self::HolderMoved(_)
            | Self::QuotaUsed(_)
            | Self::InMaintenance(_)
            | Self::JournalGap { .. }
            | Self::DefinitionMissing(_)
            | Self::NodeDraining(_)
            | Self::NodeRemoved(_)
            | Self::NotFounded
            | Self::NotRegistry
            | Self::SiteRemoved(_)
            | Self::SiteChanged(_)
            | Self::KeyringStale(_)
            | Self::QueueInUse { .. }
            | Self::QueueOfSchedule { .. }
            | Self::ScheduleShutOut { .. }
            | Self::ObjectChanged { .. }
            | Self::NotSummable(_)
            | Self::StartsWaiting { .. }
            | Self::TriggerDisabled(_)
            | Self::JobElsewhere { .. }
            | Self::JobNotMoving(_)
            | Self::JobBegun(_)
            | Self::GenerationPassed { .. }
            | Self::JobMovedHere(_)
            | Self::JobOfParent(_)
            | Self::JobOfQueue(_)
            | Self::JobBelowRoot { .. } => ErrorKind::FailedPrecondition,
            Self::JobUnfinished { .. } | Self::JobNeeded { .. } => ErrorKind::FailedPrecondition,
            Self::MovePassed(_) | Self::MoveStale { .. } => ErrorKind::FailedPrecondition,
            Self::QueueFull(_) | Self::TooManySites(_) | Self::OutboxFull(_) => ErrorKind::ResourceExhausted,
            Self::TooManyObjects { .. } | Self::TriggerCooling { .. } => ErrorKind::ResourceExhausted,
            Self::BacklogFull(_) => ErrorKind::ResourceExhausted,
            Self::StateFull { .. } | Self::TooManyItems(_) | Self::TooManyRequests(_) => ErrorKind::ResourceExhausted,
            Self::Held | Self::MoveUnsettled(_) => ErrorKind::Unavailable,
            Self::DefinitionMismatch(_) | Self::SiteMismatch(_) => ErrorKind::InvalidInput,
            Self::SiteOwn(_) | Self::MoveEmpty(_) => ErrorKind::InvalidInput,
            Self::TokenForeign(_)
            | Self::TokenRevoked(_)
            | Self::TokenExpired(_)
            | Self::TokenUsedUp(_)
            | Self::TokenSecretWrong(_)
            | Self::TokenNeeded => ErrorKind::PermissionDenied,
            Self::TokenOfSite { .. } | Self::QueueLimited { .. } => ErrorKind::PermissionDenied,
        }
    }

    /// The next step for the user, if the refusal does not state it.
    pub const fn next_step(&self) -> Option<&'static str> {
        match self {
            Self::TokenForeign(_)
            | Self::TokenRevoked(_)
            | Self::TokenExpired(_)
            | Self::TokenUsedUp(_)
            | Self::TokenSecretWrong(_)
            | Self::TokenNeeded => Some("Create another token with `fleetctl token create`, and pass it with --token."),
            Self::TokenOfSite { .. } => Some("Join with the --site of the token, or create a token for this site."),
            Self::SiteTaken(_) => Some("Join it with a token of that site: run `fleetctl token create` there."),
            Self::NotRegistry => Some("Use a node of the fleet's first site."),
            Self::SiteChanged(_) => Some("Check `fleetctl site list` and try again if this is still the right site."),
            Self::NodeRemoved(_) | Self::NodeTaken(_) | Self::GroupTaken(_) => {
                Some("Join again with an empty data directory.")
            }
            Self::NameTaken { .. } => Some("Choose another name with --name."),
            Self::JobElsewhere { .. } => {
                Some("Use a node of that site with `--endpoint`. `job cancel` works here too.")
            }
            Self::QueueLimited { .. } => {
                Some("Use another queue, or ask for the namespace in `fleetctl queue set QUEUE --namespaces`.")
            }
            Self::QueueOfSchedule { .. } | Self::ScheduleShutOut { .. } => {
                Some("Give the schedule another queue with `fleetctl schedule set NAME --queue QUEUE`, or delete it.")
            }
            Self::BacklogFull(_) => {
                Some("Send the event again later. `fleetctl schedule list` shows which starts wait.")
            }
            Self::JobBelowRoot { .. } => Some("Name the root to cancel the whole tree, or cancel only this job."),
            Self::JobUnfinished { .. } => Some("Wait until it has ended, or cancel it with `fleetctl job cancel`."),
            Self::JobNeeded { .. } => Some("Wait until that job has ended. If it has failed, delete it first."),
            Self::StateFull { .. } => Some("Delete keys with `fleetctl state delete`, or let them expire."),
            Self::OutboxFull(_) => Some("Submit again later: jobs are sent when the other sites can be reached."),
            _ => None,
        }
    }
}
