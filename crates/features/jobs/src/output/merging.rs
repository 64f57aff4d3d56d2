//! Joins the output that several nodes returned. Pure.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::NodeId;
use fleet_job_runtime::job_logs::{NodeOutput, OutputPart};

/// Output for a client.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Merged {
    /// The parts with the nodes that ran their processes, in order of time.
    pub(super) parts: Vec<(NodeId, OutputPart)>,
    /// The last position of each node so far.
    pub(super) after: BTreeMap<NodeId, u64>,
    /// Whether there is more.
    pub(super) has_more: bool,
}

impl Merged {
    /// The nodes whose output may be missing. A copy may lack the last lines, so only a node's own response counts.
    /// The journal of a completed job has the output of its last `holder`.
    pub(super) fn unanswered(
        &self,
        holder: Option<NodeId>,
        is_completed: bool,
        responded: &BTreeSet<NodeId>,
    ) -> BTreeSet<NodeId> {
        let is_covered = |node: NodeId| responded.contains(&node) || is_completed && holder == Some(node);
        self.after.keys().copied().chain(holder).filter(|node| !is_covered(*node)).collect()
    }
}

/// Joins `answers`: for each node that responded, the output that it has of any node. The client has the output up to
/// `after`.
pub(super) fn merge(answers: Vec<(NodeId, BTreeMap<NodeId, NodeOutput>)>, mut after: BTreeMap<NodeId, u64>) -> Merged {
    let last = |output: &NodeOutput| output.parts.last().map_or(0, |part| part.position);
    // A copy may have gaps, so a node's own output is better. Otherwise the latest copy is.
    let mut best: BTreeMap<NodeId, (bool, u64, NodeOutput)> = BTreeMap::new();
    for (from, outputs) in answers {
        for (node, output) in outputs {
            let (is_own, last) = (from == node, last(&output));
            if best.get(&node).is_none_or(|(own, latest, _)| (*own, *latest) < (is_own, last)) {
                best.insert(node, (is_own, last, output));
            }
        }
    }
    // Later output of other nodes waits until an incomplete page has been continued.
    let pages = best.values().filter(|(_, _, output)| output.has_more);
    let until = pages.map(|(_, last, _)| *last).min();
    let mut parts: Vec<(NodeId, OutputPart)> = best
        .into_iter()
        .flat_map(|(node, (_, _, output))| output.parts.into_iter().map(move |part| (node, part)))
        .filter(|(_, part)| until.is_none_or(|until| part.position <= until))
        .collect();
    parts.sort_by_key(|(_, part)| part.position);
    after.extend(parts.iter().map(|(node, part)| (*node, part.position)));
    Merged { parts, after, has_more: until.is_some() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROBOT: NodeId = NodeId::from_bytes([1; 16]);
    const KEEPER: NodeId = NodeId::from_bytes([2; 16]);
    const OTHER: NodeId = NodeId::from_bytes([3; 16]);

    fn output(node: NodeId, positions: &[u64], has_more: bool) -> (NodeId, NodeOutput) {
        let part = |position: &u64| OutputPart {
            position: *position,
            started_ms: 0,
            path: String::new(),
            stream: String::new(),
            text: String::new(),
        };
        (node, NodeOutput { parts: positions.iter().map(part).collect(), has_more })
    }

    fn positions(merged: &Merged) -> Vec<u64> {
        merged.parts.iter().map(|(_, part)| part.position).collect()
    }

    #[test]
    fn copy_counts_only_without_the_robot() {
        let copies =
            || vec![(OTHER, [output(ROBOT, &[3], false)].into()), (KEEPER, [output(ROBOT, &[3, 5], false)].into())];
        let merged = merge(copies(), [(OTHER, 1)].into());
        assert_eq!((positions(&merged), merged.after), (vec![3, 5], [(OTHER, 1), (ROBOT, 5)].into()));
        let mut answers = copies();
        answers.insert(1, (ROBOT, [output(ROBOT, &[3, 4], true)].into()));
        let merged = merge(answers, BTreeMap::new());
        assert_eq!((positions(&merged), merged.has_more), (vec![3, 4], true));
    }

    #[test]
    fn output_of_nodes_is_in_order_of_time_over_pages() {
        let answers =
            vec![(ROBOT, [output(ROBOT, &[1, 4], true)].into()), (KEEPER, [output(KEEPER, &[2, 6], false)].into())];
        let merged = merge(answers, BTreeMap::new());
        assert_eq!((positions(&merged), merged.has_more), (vec![1, 2, 4], true));
        assert_eq!(merged.after, [(ROBOT, 4), (KEEPER, 2)].into());
        assert!(!merge(Vec::new(), BTreeMap::new()).has_more);
    }

    #[test]
    fn only_nodes_that_may_have_more_output_are_unanswered() {
        let merged = merge(vec![(KEEPER, [output(ROBOT, &[1], false)].into())], BTreeMap::new());
        let keeper = BTreeSet::from([KEEPER]);

        assert_eq!(merged.unanswered(Some(OTHER), false, &keeper), BTreeSet::from([ROBOT, OTHER]));
        assert_eq!(merged.unanswered(Some(OTHER), true, &keeper), BTreeSet::from([ROBOT]));
        assert!(merged.unanswered(Some(ROBOT), true, &keeper).is_empty());
        assert!(merged.unanswered(Some(ROBOT), false, &BTreeSet::from([ROBOT])).is_empty());
    }
}
