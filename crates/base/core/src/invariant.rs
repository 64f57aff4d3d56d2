//! The guarantees as named invariants. Production, simulation and chaos tests check them by the same names.

use std::fmt;

/// A guarantee. `docs/reference/guarantees.md` lists the exceptions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Invariant {
    /// Promise 1.
    DurableAccept,
    /// Promise 2.
    AtMostOneActor,
    /// Promise 3.
    NoFinishedEffectRunsAgain,
    /// Promise 4.
    EveryJobEndsOrReportsWhy,
    /// Promise 5.
    OneTickOneFiring,
    /// Promise 6.
    CutOffSiteKeepsWorking,
    /// Promise 7.
    HealingIsAutomatic,
    /// Promise 8.
    LeaderFailoverRestartsNothing,
    /// Promise 9.
    GossipOnlyAdvises,
    /// Promise 10.
    BadInputIsRejectedWhole,
}

impl Invariant {
    /// All invariants, in the order of the promises.
    pub const ALL: [Self; 10] = [
        Self::DurableAccept,
        Self::AtMostOneActor,
        Self::NoFinishedEffectRunsAgain,
        Self::EveryJobEndsOrReportsWhy,
        Self::OneTickOneFiring,
        Self::CutOffSiteKeepsWorking,
        Self::HealingIsAutomatic,
        Self::LeaderFailoverRestartsNothing,
        Self::GossipOnlyAdvises,
        Self::BadInputIsRejectedWhole,
    ];

    /// The invariant in one sentence.
    pub const fn statement(self) -> &'static str {
        match self {
            Self::DurableAccept => {
                "a job id that was returned survives the crash of any minority of the group's voters"
            }
            Self::AtMostOneActor => "no two robots hold a live session's right to the same job at the same time",
            Self::NoFinishedEffectRunsAgain => {
                "an effect whose result is in the group's journal is never started again"
            }
            Self::EveryJobEndsOrReportsWhy => {
                "no job stays running without a robot, and every waiting job has a reason"
            }
            Self::OneTickOneFiring => "a tick of a schedule starts one job, or the schedule records why it starts none",
            Self::CutOffSiteKeepsWorking => "a site with a majority of its own voters accepts and finishes jobs alone",
            Self::HealingIsAutomatic => "after links return, the site recovers without manual steps",
            Self::LeaderFailoverRestartsNothing => "when a leader dies, jobs on other robots keep running",
            Self::GossipOnlyAdvises => "every irreversible decision is committed to the group's log",
            Self::BadInputIsRejectedWhole => {
                "bad input is rejected with the position of the mistake and changes nothing"
            }
        }
    }
}

impl fmt::Display for Invariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}: {}", self.statement())
    }
}
