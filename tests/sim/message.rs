//! Messages in the simulation, the inputs and outputs of a node's step, and the facts for the judge.

use std::sync::Arc;

use fleet_core::timing::Timing;
use fleet_core::{BootInstant, JobId, NodeId, Timestamp};
use fleet_model::command::{Action, Outcome};
use fleet_model::fsm::Event;
use fleet_model::jobs::record::{CommandId, JournalRecord};
use fleet_node::decisions::session::{HeartbeatResponse, HeldJob};
use fleet_node::robot_stream::{Heartbeat, WorkCommand, WorkReport};
use fleet_replication::PollAnswer;
use fleet_sim::{Disk, Random};
use fleet_workflow::machine::command::EffectPath;

use crate::bugs::PlantedBug;
use crate::consensus::{DiskRecord, Place, Request, Response};

/// A request between nodes of the group.
#[derive(Clone, Debug)]
pub(crate) enum Ask {
    Log(Request),
    Poll,
    Takeover { term: u64 },
}

/// Its response.
#[derive(Clone, Debug)]
pub(crate) enum Said {
    Log(Response),
    Poll(PollAnswer),
    Takeover { ago_us: u64 },
    Refused,
}

/// A client's request.
#[derive(Clone, Debug)]
pub(crate) enum Operation {
    /// A change; all repeats have the same command id.
    Change(CommandId, Action),
    /// A read of whether this job exists.
    Read(JobId),
}

/// The response to a client.
#[derive(Clone, Debug)]
pub(crate) enum Told {
    Outcome(Outcome),
    Found(bool),
    /// Another node leads, perhaps the given one.
    NotHere(Option<NodeId>),
    /// The change may have happened or not.
    Unknown,
}

/// A letter between couriers.
pub(crate) type Letter = fleet_store::Payload;

/// A message to a node or a client.
#[derive(Clone, Debug)]
pub(crate) enum Message {
    Ask {
        from: NodeId,
        run: u64,
        call: u64,
        ask: Ask,
    },
    /// `run` is that of the requesting process: after a restart its calls are others.
    Said {
        from: NodeId,
        run: u64,
        call: u64,
        said: Said,
    },
    /// From the leader to a node without a copy.
    ExcerptSync {
        leader: NodeId,
        term: u64,
        store: fleet_store::Store,
    },
    Heartbeat(Heartbeat),
    HeartbeatResponse(HeartbeatResponse),
    Up(WorkReport),
    Down(Box<WorkCommand>),
    /// A new node wants to become a member in place of a lost one.
    Join {
        node: NodeId,
        machine: usize,
        replaces: NodeId,
    },
    Operation {
        number: u64,
        operation: Operation,
    },
    /// A letter of another site's courier.
    Letter {
        from: NodeId,
        run: u64,
        call: u64,
        message: Letter,
    },
    /// The response to a letter; `None` if there is none.
    LetterAnswer {
        run: u64,
        call: u64,
        answer: Option<Letter>,
    },
}

/// The reason why a process wakes up.
#[derive(Clone, Debug)]
pub(crate) enum Alarm {
    Tick,
    Synced,
    EffectOver { held_job: HeldJob, path: EffectPath, token: u64 },
}

/// A fact for the judge.
#[derive(Clone, Debug)]
pub(crate) enum Fact {
    /// A node knows that all entries up to this index are committed.
    Committed {
        index: u64,
    },
    /// A node applied an entry.
    Applied(Arc<AppliedFact>),
    /// A leader starts to serve after it has applied this many entries.
    Serves {
        node: NodeId,
        term: u64,
        applied: u64,
    },
    EffectBegan {
        node: NodeId,
        held_job: HeldJob,
        path: EffectPath,
    },
    /// A disconnected robot has these records of a job on its disk.
    Secured {
        job: JobId,
        records: Vec<JournalRecord>,
    },
    /// A node installed a snapshot of the entries up to this place.
    Installed {
        node: NodeId,
        place: Place,
    },
    /// A process failed with an error that can never occur.
    Broken(String),
    /// A situation that the simulation must cover.
    Seen(Situation),
}

/// Situations that must occur in enough seeds; otherwise the simulation proves too little.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Situation {
    LeaderElected,
    /// A restarted leader continues in its old term.
    LeaderResumed,
    /// A follower dropped entries that another leader did not have.
    LogTruncated,
    /// A node does not start, because its disk is damaged.
    DamageReported,
    /// A process ended because its disk was full.
    DiskFull,
    /// A node that lost its disk is a member again, with a new identity.
    NodeReplaced,
    /// Records with an expired fence were refused.
    StaleFenceRefused,
    /// A job was taken from a lost robot.
    RobotLost,
    RobotStopped,
    SubmitRepeated,
    SubmitConflicts,
    JobParked,
    JobSuspended,
    JobCancelled,
    JobAssignedAtOnce,
    TimersFired,
    /// A job moved to the other site and was accepted there.
    MoveAccepted,
    /// A recalled job came back.
    MoveRecalled,
    /// A moved job ended, and its first site knows.
    MovedJobEnded,
    /// A disconnected robot continued a job.
    FinishedCutOff,
    /// A robot reconnected with a job that it had continued, and keeps it.
    JobRejoined,
    /// A job was taken from a robot that may continue it but was away for too long.
    AbsentTooLong,
    /// Results of a disconnected robot arrived after its job was reassigned.
    OwnJournalRefused,
    /// Two nodes deployed different files as the same version without knowing of each other.
    CatalogConflict,
    /// A node had a deleted entry and learned of the deletion.
    CatalogDeletionHeard,
    CatalogNodeReplaced,
    CatalogNodeRemoved,
    CatalogDiskPutBack,
    CatalogPowerLostInWrite,
    /// The start of a log was purged.
    LogPurged,
    /// A member needed purged entries and installed a snapshot.
    SnapshotInstalled,
    /// A new job moved to the other site at once, because only that site has robots for it.
    JobRouted,
    /// A queued job moved later for this reason.
    QueuedJobRouted,
    /// The move of a job was abandoned.
    MoveAbandoned,
    /// An abandoned job ran at both sites.
    RanAtBothSites,
    /// A tick of a schedule started a job.
    TickStarted,
    /// A tick was proposed again and refused.
    TickRepeated,
    /// A job ran again after a failed attempt.
    JobRetried,
    /// Attempts of one job failed under different leaders.
    RetriedByNextLeader,
    /// All attempts of a job failed.
    AttemptsFailed,
    /// A job received a decision about its approval.
    DecisionReceived,
    /// A decision was refused, because the approval had ended.
    DecisionRefused,
    /// An approval expired.
    ApprovalExpired,
    /// A gap in a site's time was accepted after its probation.
    ProbationEnded,
    TimeSetBack,
    /// A tick was skipped because it had fired while the site's time was ahead.
    TickFiredEarly,
    /// A leader with a wrong clock made way for another one.
    WrongClockHandedOver,
    /// An ended job was deleted after its retention.
    JobExpired,
}

impl Situation {
    pub(crate) const ALL: [Self; 46] = [
        Self::LeaderElected,
        Self::LeaderResumed,
        Self::LogTruncated,
        Self::DamageReported,
        Self::DiskFull,
        Self::NodeReplaced,
        Self::StaleFenceRefused,
        Self::RobotLost,
        Self::RobotStopped,
        Self::SubmitRepeated,
        Self::SubmitConflicts,
        Self::JobParked,
        Self::JobSuspended,
        Self::JobCancelled,
        Self::JobAssignedAtOnce,
        Self::TimersFired,
        Self::MoveAccepted,
        Self::MoveRecalled,
        Self::MovedJobEnded,
        Self::FinishedCutOff,
        Self::JobRejoined,
        Self::CatalogConflict,
        Self::CatalogDeletionHeard,
        Self::CatalogNodeReplaced,
        Self::CatalogNodeRemoved,
        Self::CatalogDiskPutBack,
        Self::CatalogPowerLostInWrite,
        Self::LogPurged,
        Self::SnapshotInstalled,
        Self::JobRouted,
        Self::QueuedJobRouted,
        Self::MoveAbandoned,
        Self::RanAtBothSites,
        Self::TickStarted,
        Self::TickRepeated,
        Self::JobRetried,
        Self::RetriedByNextLeader,
        Self::AttemptsFailed,
        Self::DecisionReceived,
        Self::DecisionRefused,
        Self::ApprovalExpired,
        Self::ProbationEnded,
        Self::TimeSetBack,
        Self::TickFiredEarly,
        Self::WrongClockHandedOver,
        Self::JobExpired,
    ];
}

/// The effects of an applied entry.
#[derive(Clone, Debug)]
pub(crate) struct AppliedFact {
    pub(crate) node: NodeId,
    pub(crate) place: Place,
    pub(crate) actions: Vec<Action>,
    pub(crate) outcomes: Vec<Outcome>,
    pub(crate) events: Vec<Event>,
    /// Digest of the entry.
    pub(crate) content: String,
    /// Digest of the outcomes, the events and all changed rows of jobs.
    pub(crate) fingerprint: String,
}

/// An output of a process.
#[derive(Clone, Debug)]
pub(crate) enum Out {
    Send {
        to: NodeId,
        message: Message,
    },
    /// To the other site, whichever node responds there.
    AskSite(Message),
    /// A response to the client's request of this number.
    Tell {
        number: u64,
        told: Told,
    },
    Wake {
        delay_us: u64,
        alarm: Alarm,
    },
    Fact(Fact),
    /// The process ends because its disk failed.
    Fail(&'static str),
}

/// One step of a process: its clocks, its disk, randomness, and its outputs.
pub(crate) struct Step<'a> {
    pub(crate) now: BootInstant,
    pub(crate) wall: Timestamp,
    pub(crate) timing: Timing,
    pub(crate) random: &'a mut Random,
    pub(crate) disk: &'a mut Disk<DiskRecord>,
    /// Additional time of each disk write, microseconds.
    pub(crate) disk_stall_us: u64,
    pub(crate) bug: Option<PlantedBug>,
    pub(crate) out: &'a mut Vec<Out>,
}

impl Step<'_> {
    pub(crate) fn send(&mut self, to: NodeId, message: Message) {
        self.out.push(Out::Send { to, message });
    }

    pub(crate) fn ask_site(&mut self, message: Message) {
        self.out.push(Out::AskSite(message));
    }

    pub(crate) fn fact(&mut self, fact: Fact) {
        self.out.push(Out::Fact(fact));
    }

    pub(crate) fn has(&self, bug: PlantedBug) -> bool {
        self.bug == Some(bug)
    }
}
