//! Known bugs that can be planted to check that the simulator finds them. They replace rules in the simulator's own
//! drivers; production code has no switch for them.

/// A bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PlantedBug {
    /// Voters acknowledge entries and votes before these are on disk.
    AckBeforeFsync,
    /// The leader reassigns jobs of a robot one second before its lease ends.
    ReassignBeforeLeaseEnd,
    /// The leader renews leases without a quorum that confirms its leadership.
    RenewWithoutQuorum,
    /// A leader serves before an entry of its own term is applied.
    ServeBeforeOwnEntry,
    /// Nodes apply commands with their own wall clock instead of the command's time.
    ApplyWithWallClock,
    /// Records are accepted with any fence.
    StaleFenceAccepted,
    /// The target of a move forgets its decision at once.
    DedupLostOnTransfer,
    /// The source takes back a job in transit without the target's decision.
    RecallAtTheSource,
    /// A node acknowledges writes of the catalog before they are on disk.
    CatalogAckBeforeSync,
    /// A node stores no deletion of a workflow.
    CatalogForgetsDeletions,
    /// A snapshot lacks the decided moves.
    SnapshotLacksArrivals,
    /// A job keeps its generation when its move is abandoned.
    AbandonKeepsGeneration,
    /// A leader fires a tick of a schedule that another one has fired.
    TickFiredByTwoLeaders,
    /// The count of a job's failed attempts restarts when the leader changes.
    RetryCountLost,
    /// A later decision about an approval replaces the first one.
    DecisionOverwritten,
    /// The leader deletes ended jobs by one reading of its wall clock.
    RetentionByWallClock,
    /// Schedules keep their next tick when the site's time is set back.
    ScheduleStaysAhead,
    /// The leader takes its own wall clock for confirmed.
    LeaderBelievesItsClock,
}

impl PlantedBug {
    pub(crate) const ALL: [Self; 18] = [
        Self::AckBeforeFsync,
        Self::ReassignBeforeLeaseEnd,
        Self::RenewWithoutQuorum,
        Self::ServeBeforeOwnEntry,
        Self::ApplyWithWallClock,
        Self::StaleFenceAccepted,
        Self::DedupLostOnTransfer,
        Self::RecallAtTheSource,
        Self::CatalogAckBeforeSync,
        Self::CatalogForgetsDeletions,
        Self::SnapshotLacksArrivals,
        Self::AbandonKeepsGeneration,
        Self::TickFiredByTwoLeaders,
        Self::RetryCountLost,
        Self::DecisionOverwritten,
        Self::RetentionByWallClock,
        Self::ScheduleStaysAhead,
        Self::LeaderBelievesItsClock,
    ];

    /// The part of the simulation with the bug. The others need not run.
    pub(crate) fn part(self) -> Part {
        match self {
            Self::CatalogAckBeforeSync | Self::CatalogForgetsDeletions => Part::Catalogs,
            Self::RetentionByWallClock | Self::ScheduleStaysAhead | Self::LeaderBelievesItsClock => Part::Clocks,
            _ => Part::Groups,
        }
    }
}

/// The worlds that a seed runs, in this order. Each has its own unit of time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Groups,
    Catalogs,
    Clocks,
}
