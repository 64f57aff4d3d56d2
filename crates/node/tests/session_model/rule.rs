//! The rules of the robot lease that the model can disable, one at a time.

/// A rule of robot sessions, or of the group they depend on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Rule {
    /// A heartbeat is answered only after a quorum has confirmed the leadership.
    QuorumConfirms,
    /// A confirmation that started before a heartbeat arrived does not cover it.
    FreshConfirmation,
    /// The leader serves only after it has applied its own first entry.
    OwnFirstEntry,
    /// A new leader waits for one lease after the last contact with an earlier leader.
    TakeoverWait,
    /// A restarted voter reports its boot as the last contact, because it lost the real one.
    RestartedVoterCounts,
    /// A former leader reports the moment it stopped leading as the last contact.
    ResumedLeaderCounts,
    /// A held job becomes `stopping` before it may be reassigned.
    StoppingFirst,
    /// Messages are valid only within their session.
    MessagesBound,
    /// A job is not queued again only because its session does not list it yet.
    UnlistedIsNotGone,
    /// The robot stores within a session which jobs it has ended.
    RobotRemembers,
    /// A new session counts its lease from its first heartbeat.
    OpeningCountsFromFirst,
    /// Boot numbers increase.
    BootsOrdered,
    /// Assignments and stops are repeated until acknowledged.
    Resending,
    /// Only confirmed messages of a leader raise the robot's term.
    ConfirmedTermsOnly,
    /// The robot rejects terms lower than the highest known one.
    TermsMonotonic,
    /// The state machine checks preconditions, including fences.
    Preconditions,
    /// The robot counts 1 % less than the leader.
    ClockMargin,
    /// An expired session is never renewed.
    RobotNeverRevives,
    /// The robot aborts its jobs when its lease expires.
    RobotCountsLease,
    /// A job that may continue while disconnected is reassigned only after its limit, not at the end of the lease.
    AbsenceWaits,
    /// The leader counts an absence 1 % longer than the robot.
    AbsenceMargin,
    /// A reconnect starts the next absence at zero.
    ReturnBeginsAnew,
    /// A release because of an absence is void after the holder has reconnected.
    AbsencesNumbered,
    /// A new leader continues from the committed absence.
    CountsOn,
    /// A restarted robot continues no jobs.
    RestartEndsAll,
    /// A new leader waits for the longest lease that may still run, not for the current one.
    WaitsForLongestLease,
    /// A leader lets the longer leases run out before it notes their end.
    LongerLeasesRunOut,
    /// A job with an open step stays with its silent robot until the limit.
    WaitsForSteps,
    /// The robot gives up the longer right before it sends the end of its last open step.
    ClosesStepsFirst,
    /// The robot counts a step as open only when its start is committed.
    OpensStepsLast,
}

impl Rule {
    /// Rules whose absence random walks detect: two robots act for one job, or a job is stuck.
    pub(crate) const CAUGHT: [Self; 8] = [
        Self::TakeoverWait,
        Self::StoppingFirst,
        Self::MessagesBound,
        Self::UnlistedIsNotGone,
        Self::Resending,
        Self::RobotCountsLease,
        Self::ConfirmedTermsOnly,
        Self::RobotNeverRevives,
    ];

    /// The same for jobs that may continue while disconnected.
    pub(crate) const FINISHING_CAUGHT: [Self; 2] = [Self::AbsenceWaits, Self::RestartEndsAll];

    /// The same for jobs with steps that do not run again.
    pub(crate) const STEPS_CAUGHT: [Self; 2] = [Self::WaitsForSteps, Self::OpensStepsLast];

    /// Like [`Self::REDUNDANT`]: a release for an absence precedes a reconnect in every log, or follows the robot's
    /// limit.
    pub(crate) const FINISHING_REDUNDANT: [Self; 1] = [Self::AbsencesNumbered];

    /// Rules that others cover, so that disabling one has no effect. A repeated opening or boot number finds every old
    /// assignment settled, as the response to the first heartbeat states. Terms and preconditions are covered by the
    /// sessions, because the model has only one pending proposal of a kind.
    pub(crate) const REDUNDANT: [Self; 4] =
        [Self::OpeningCountsFromFirst, Self::BootsOrdered, Self::TermsMonotonic, Self::Preconditions];
}
