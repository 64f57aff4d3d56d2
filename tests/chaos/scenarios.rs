//! All scenarios by name, for single runs, the scripts and many runs.

use std::time::Duration;

use crate::chaos::crossing::{Crossing, SiteFault};
use crate::chaos::outcome::Outcome;
use crate::chaos::plan::Kind::{
    CutNode, CutSide, Freeze, FullDisk, Kill, KillAll, Loss, OneWay, PowerLoss, PowerLossOfAll, Slow,
};
use crate::chaos::run::OneSite;
use crate::chaos::{crossing, heals, run, sites};

/// A scenario.
#[derive(Clone, Copy)]
pub(crate) enum Scenario {
    /// One site, with a plan of faults.
    OneSite(OneSite),
    /// Two sites that exchange jobs.
    Crossing(Crossing),
    /// A site that is disconnected and restarted meanwhile.
    CutOff,
}

impl Scenario {
    /// Its name.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::OneSite(scenario) => scenario.name,
            Self::Crossing(scenario) => scenario.name,
            Self::CutOff => "cut-off",
        }
    }

    /// One run.
    pub(crate) async fn run(&self, seed: u64, length: Duration) -> Outcome {
        match self {
            Self::OneSite(scenario) => Box::pin(run::run_once(scenario, seed, length)).await,
            Self::Crossing(scenario) => Box::pin(crossing::run_once(scenario, seed, length)).await,
            Self::CutOff => Box::pin(sites::cut_off_and_reboot(seed, length)).await,
        }
    }
}

/// The scenario of plain `cargo test`.
pub(crate) const SMOKE: Scenario = one_site("smoke", 3, &[Kill, Freeze, CutNode], 1, false);

const fn one_site(
    name: &'static str,
    nodes: usize,
    kinds: &'static [crate::chaos::plan::Kind],
    together: usize,
    has_disks: bool,
) -> Scenario {
    Scenario::OneSite(OneSite { name, nodes, kinds, together, has_disks, plan: run::random_plan })
}

/// The scenarios of `.ci/full` and of many runs.
pub(crate) const ALL: [Scenario; 12] = [
    one_site("kills", 5, &[Kill, Kill, Kill, KillAll], 2, false),
    one_site("frozen", 5, &[Freeze, CutNode], 2, false),
    one_site("sides", 5, &[CutSide, OneWay], 1, false),
    one_site("lossy", 4, &[Loss, Loss, Slow, Kill], 2, false),
    one_site("power", 3, &[PowerLoss, PowerLoss, PowerLossOfAll, FullDisk], 1, true),
    one_site(
        "everything",
        4,
        &[Kill, KillAll, Freeze, CutNode, CutSide, OneWay, Loss, Slow, FullDisk, PowerLoss, PowerLossOfAll],
        3,
        true,
    ),
    Scenario::OneSite(OneSite {
        name: "heals",
        nodes: 5,
        kinds: &[CutNode, CutSide],
        together: 1,
        has_disks: false,
        plan: heals::plan,
    }),
    Scenario::CutOff,
    Scenario::Crossing(Crossing {
        name: "dial-out",
        has_firewall: true,
        has_disks: false,
        delay_ms: None,
        cancels_jobs: false,
        site_faults: &[SiteFault::Cut, SiteFault::Loss, SiteFault::KillLeader(0), SiteFault::KillLeader(1)],
    }),
    // A long line, and kills at both sites while jobs are in transit.
    Scenario::Crossing(Crossing {
        name: "far-kills",
        has_firewall: false,
        has_disks: false,
        delay_ms: Some(50),
        cancels_jobs: false,
        site_faults: &[
            SiteFault::Latency,
            SiteFault::KillAny,
            SiteFault::KillSite(0),
            SiteFault::KillSite(1),
            SiteFault::Loss,
        ],
    }),
    // Power loss right after a site accepted a job, or received a result.
    Scenario::Crossing(Crossing {
        name: "far-power",
        has_firewall: false,
        has_disks: true,
        delay_ms: Some(20),
        cancels_jobs: false,
        site_faults: &[SiteFault::PowerLoss(1), SiteFault::PowerLossOfSite(1), SiteFault::PowerLoss(0), SiteFault::Cut],
    }),
    // Cancels and recalls that cross the arrival or the result of their job.
    Scenario::Crossing(Crossing {
        name: "recalls",
        has_firewall: true,
        has_disks: false,
        delay_ms: Some(100),
        cancels_jobs: true,
        site_faults: &[
            SiteFault::Cut,
            SiteFault::Cut,
            SiteFault::Latency,
            SiteFault::KillLeader(0),
            SiteFault::KillLeader(1),
        ],
    }),
];

/// The scenario called `name`.
pub(crate) fn named(name: &str) -> Scenario {
    let found = ALL.iter().find(|scenario| scenario.name() == name);
    *found.unwrap_or_else(|| panic!("there is no scenario `{name}`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_unique() {
        for scenario in ALL {
            assert_eq!(ALL.iter().filter(|other| other.name() == scenario.name()).count(), 1, "{}", scenario.name());
        }
    }
}
