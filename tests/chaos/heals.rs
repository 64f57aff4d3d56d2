//! Cuts of the lengths that make healing hardest. The scenario measures how soon all nodes accept jobs again.
//!
//! TCP retransmits after 0.2, 0.6, 1.4, 3, 6.2 and 12.6 s. So a connection that survives a cut of 6.5 s stays silent
//! for another six seconds unless one side closes it. 15 s is longer than any silent connection is kept.

use crate::chaos::plan::{Fault, Step, Victim, side};
use crate::chaos::run::OneSite;
use crate::harness::seed::Random;

/// Length of each cut in a round, milliseconds. A round takes a minute with its pauses; `.ci/full` has time for two cuts.
const HOLDS_MS: [u64; 5] = [6_500, 15_000, 6_500, 10_500, 6_500];
/// Pause between two cuts, so that they do not affect each other's measurement.
const PAUSE_MS: u64 = 3_000;

/// Cuts for `length_ms`: of one node, the leader, a side, and of every node from all others, which forces an election.
pub(crate) fn plan(scenario: &OneSite, random: &mut Random, length_ms: u64) -> Vec<Step> {
    let (nodes, mut left_ms) = (scenario.nodes, length_ms);
    let mut steps = Vec::new();
    for (number, hold_ms) in HOLDS_MS.iter().copied().cycle().enumerate() {
        let Some(rest_ms) = left_ms.checked_sub(PAUSE_MS + hold_ms) else { break };
        left_ms = rest_ms;
        let faults = match number % HOLDS_MS.len() {
            0 => vec![Fault::CutNode(Victim::Node(random.below(nodes)))],
            1 | 2 => vec![Fault::CutNode(Victim::Leader)],
            3 => vec![Fault::CutSide(side(random, nodes))],
            _ => vec![Fault::CutAll],
        };
        steps.push(Step { pause_ms: PAUSE_MS, faults, hold_ms });
    }
    steps
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chaos::scenarios::{Scenario, named};

    #[test]
    fn round_has_every_kind_of_cut_within_a_minute() {
        let Scenario::OneSite(heals) = named("heals") else { panic!("it has one site") };
        let steps = plan(&heals, &mut Random::new(1), 60_000);
        assert_eq!(steps.len(), HOLDS_MS.len());
        assert!(steps[4].faults == [Fault::CutAll], "{steps:?}");
        assert_eq!(plan(&heals, &mut Random::new(1), 20_000).len(), 1);
    }
}
