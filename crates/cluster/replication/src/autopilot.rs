//! Decides who votes, and who has a copy of the log. Pure and level-triggered: the leader calls it again and again, and each call requests at most one
//! change of the membership.
//!
//! Rules: a joint configuration is completed first. A site grows from one voter to three, and from three to five, by
//! two live learners that have caught up. A voter that was down for long is replaced by one learner; without a
//! replacement it keeps its seat. The same holds for an isolated voter. The number of voters is always odd.
//!
//! The voters and some spare learners have a copy, [`COPIES`] in all. A copy that is isolated, or was down or stuck for long, no longer
//! counts, so another node gets one. A node that declines to vote gets none.
//!
//! Invariant: a live voter loses its vote only if it was removed or isolated, or if the number would be even otherwise and
//! no other node can take the seat.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::NodeId;

/// How long a voter must be down before another node gets its seat.
pub const DEAD_VOTER_AFTER: Duration = Duration::from_secs(600);
/// How long a node that gossip does not list can still be expected to take a seat: gossip needs some time to list a
/// newly admitted node.
pub(crate) const PROSPECT_SILENT_MAX: Duration = Duration::from_secs(30);
/// Most voters of a group.
pub const VOTERS_MAX: usize = 5;
/// The copies of the log that a large site keeps.
pub const COPIES: usize = 7;

/// The leader's view of one node of the site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// The node.
    pub node: NodeId,
    /// Whether gossip lists it as alive.
    pub is_alive: bool,
    /// How long gossip has listed it as down; zero if alive or unknown.
    pub down_for: Duration,
    /// Whether its log is close enough to the leader's log to vote immediately.
    pub is_caught_up: bool,
    /// How long it has been a learner that has not caught up.
    pub stuck_for: Duration,
    /// Whether an operator removed it from the fleet.
    pub is_removed: bool,
    /// Whether an operator isolated it.
    pub is_isolated: bool,
    /// Whether its settings say that it must not vote.
    pub declines_vote: bool,
}

/// The committed membership of the group, and the nodes of the site.
#[derive(Clone, Debug, Default)]
pub struct Picture {
    /// The voters. During a joint configuration there are two sets, the newer one last.
    pub voters: Vec<BTreeSet<NodeId>>,
    /// Learners: members without a vote.
    pub learners: BTreeSet<NodeId>,
    /// The admitted nodes of the site, including the leader.
    pub candidates: Vec<Candidate>,
    /// This node, the leader.
    pub leader: NodeId,
}

/// The next change of the membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Add a learner.
    AddLearner(NodeId),
    /// Remove a learner.
    RemoveLearner(NodeId),
    /// Set the voters. Former voters become learners.
    SetVoters(BTreeSet<NodeId>),
}

/// The next change, if one is needed.
pub fn decide(picture: &Picture) -> Option<Change> {
    let current = picture.voters.last()?;
    if picture.voters.len() > 1 {
        return Some(Change::SetVoters(current.clone()));
    }
    // A removed leader cannot remove itself while it leads. The next leader removes it.
    retire(picture, current)
        .or_else(|| replace(picture, current))
        .or_else(|| grow(picture, current))
        .or_else(|| picture.future_members().first().copied().map(Change::AddLearner))
        .or_else(|| forget(picture, current))
        .or_else(|| shed(picture))
}

/// The nodes that have no copy, and are not about to get one.
pub fn without_copy(picture: &Picture) -> BTreeSet<NodeId> {
    let future_members = picture.future_members();
    // While there is room, a node gets its copy as soon as gossip lists it.
    let is_full = picture.members().count() + future_members.len() >= COPIES;
    let stays_outside =
        |candidate: &&Candidate| candidate.declines_vote || (is_full && !future_members.contains(&candidate.node));
    picture.outsiders().filter(stays_outside).map(|candidate| candidate.node).collect()
}

/// Whether `live` still contains a quorum of each set in `voters` after `node` is removed. Otherwise the group could
/// not replace the node. Removing several nodes at once could break the quorum.
pub fn has_quorum_without(voters: &[BTreeSet<NodeId>], live: &BTreeSet<NodeId>, node: NodeId) -> bool {
    voters.iter().all(|set| {
        let left = set.iter().filter(|voter| **voter != node && live.contains(voter)).count();
        !set.contains(&node) || left > set.len() / 2
    })
}

/// Whether the leader is isolated or declines to vote, and the other voters can elect a better one.
pub fn should_step_down(picture: &Picture) -> bool {
    let ready = || picture.candidates.iter().filter(|candidate| candidate.is_alive && candidate.is_caught_up);
    let is_voter = |node: &NodeId| picture.voters.iter().all(|set| set.contains(node));
    picture.candidate(&picture.leader).is_some_and(|leader| leader.is_isolated || leader.declines_vote)
        && ready().any(|candidate| candidate.may_vote() && is_voter(&candidate.node))
        && has_quorum_without(&picture.voters, &ready().map(|candidate| candidate.node).collect(), picture.leader)
}

impl Candidate {
    fn may_vote(&self) -> bool {
        !self.is_removed && !self.is_isolated && !self.declines_vote
    }

    fn is_dead(&self) -> bool {
        !self.is_alive && self.down_for >= DEAD_VOTER_AFTER
    }
}

impl Picture {
    fn candidate(&self, node: &NodeId) -> Option<&Candidate> {
        self.candidates.iter().find(|candidate| candidate.node == *node)
    }

    fn is_member(&self, node: NodeId) -> bool {
        self.learners.contains(&node) || self.voters.iter().any(|set| set.contains(&node))
    }

    /// The members that may keep their copy.
    fn members(&self) -> impl Iterator<Item = &Candidate> {
        let staying = self.candidates.iter().filter(|candidate| !candidate.is_removed && !candidate.declines_vote);
        staying.filter(|candidate| self.is_member(candidate.node))
    }

    fn outsiders(&self) -> impl Iterator<Item = &Candidate> {
        self.candidates.iter().filter(|candidate| !candidate.is_removed && !self.is_member(candidate.node))
    }

    /// Whether another node should get the copy of `member`, because it can take no seat.
    fn is_useless(&self, member: &Candidate) -> bool {
        // If all transfers are slow, further ones would only make them slower.
        let is_stuck = member.stuck_for >= DEAD_VOTER_AFTER && self.learners.len() < COPIES;
        member.is_dead() || is_stuck || (member.is_isolated && self.learners.contains(&member.node))
    }

    /// The copies on which the site can count.
    fn copies(&self) -> impl Iterator<Item = &Candidate> {
        self.members().filter(|member| !self.is_useless(member))
    }

    /// The live nodes that get a copy next, in that order.
    fn future_members(&self) -> Vec<NodeId> {
        let mut waiting: Vec<&Candidate> = self.outsiders().filter(|candidate| candidate.is_alive).collect();
        let has_room = self.members().count() < COPIES;
        waiting.retain(|candidate| !candidate.declines_vote && (has_room || !candidate.is_isolated));
        waiting.sort_by_key(|candidate| candidate.is_isolated);
        waiting.truncate(COPIES.saturating_sub(self.copies().count()));
        waiting.into_iter().map(|candidate| candidate.node).collect()
    }

    /// Whether a node without a vote is alive, or may be starting, so that it can take a seat after it has caught up.
    fn has_prospect(&self, current: &BTreeSet<NodeId>) -> bool {
        let is_prospect = |candidate: &Candidate| {
            candidate.may_vote() && (candidate.is_alive || candidate.down_for < PROSPECT_SILENT_MAX)
        };
        self.candidates.iter().any(|candidate| is_prospect(candidate) && !current.contains(&candidate.node))
    }

    /// Learners that can vote immediately, in the order of the candidates.
    fn ready_learners(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.candidates
            .iter()
            .filter(|candidate| candidate.is_alive && candidate.is_caught_up && candidate.may_vote())
            .map(|candidate| candidate.node)
            .filter(|node| self.learners.contains(node))
    }
}

/// Takes the vote from a removed node. A ready learner gets the seat, or the group shrinks to an odd number. The seat
/// is kept while another node is catching up, so that replacing one node does not cost two copies.
fn retire(picture: &Picture, current: &BTreeSet<NodeId>) -> Option<Change> {
    let removed = current.iter().find(|node| {
        **node != picture.leader && picture.candidate(node).is_some_and(|candidate| candidate.is_removed)
    })?;
    let mut voters = current.clone();
    voters.remove(removed);
    if let Some(successor) = picture.ready_learners().next() {
        voters.insert(successor);
    } else if picture.has_prospect(current) {
        return None;
    } else if voters.len().is_multiple_of(2) {
        let expendable = voters
            .iter()
            .filter(|node| **node != picture.leader)
            .min_by_key(|node| {
                picture.candidate(node).is_some_and(|candidate| candidate.is_alive && candidate.is_caught_up)
            })
            .copied()?;
        voters.remove(&expendable);
    }
    Some(Change::SetVoters(voters))
}

/// Gives the seat of a voter that was down for long, or else of one that should not vote, to a ready learner.
fn replace(picture: &Picture, current: &BTreeSet<NodeId>) -> Option<Change> {
    let seated = || current.iter().filter_map(|node| picture.candidate(node));
    let dead = seated().find(|voter| voter.is_dead());
    let leaving = dead.or_else(|| {
        seated().find(|voter| (voter.is_isolated || voter.declines_vote) && voter.node != picture.leader)
    })?;
    let successor = picture.ready_learners().next()?;
    let mut voters = current.clone();
    voters.remove(&leaving.node);
    voters.insert(successor);
    Some(Change::SetVoters(voters))
}

/// Adds two ready learners if the group can grow.
fn grow(picture: &Picture, current: &BTreeSet<NodeId>) -> Option<Change> {
    if current.len() + 2 > VOTERS_MAX {
        return None;
    }
    let ready: Vec<NodeId> = picture.ready_learners().take(2).collect();
    let [first, second] = ready.as_slice() else { return None };
    let mut voters = current.clone();
    voters.extend([*first, *second]);
    Some(Change::SetVoters(voters))
}

/// Takes the copy from a learner that declines it, or from the least useful one if enough others have caught up.
fn shed(picture: &Picture) -> Option<Change> {
    let is_surplus = |learner: &&Candidate| {
        let others = picture.copies().filter(|copy| copy.node != learner.node && copy.is_caught_up).count();
        learner.declines_vote || others >= COPIES
    };
    let surplus = picture.learners.iter().filter_map(|node| picture.candidate(node)).filter(is_surplus);
    let least_useful = surplus.min_by_key(|learner| (learner.is_alive, learner.may_vote(), learner.is_caught_up))?;
    Some(Change::RemoveLearner(least_useful.node))
}

/// Removes a learner that was removed from the fleet.
fn forget(picture: &Picture, current: &BTreeSet<NodeId>) -> Option<Change> {
    picture
        .learners
        .iter()
        .filter(|node| !current.contains(node))
        .find(|node| picture.candidate(node).is_some_and(|candidate| candidate.is_removed))
        .map(|node| Change::RemoveLearner(*node))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::{Strategy, any, prop, prop_assert, prop_assert_eq, proptest};

    fn node(number: u8) -> NodeId {
        NodeId::from_bytes([number; 16])
    }

    fn set(numbers: &[u8]) -> BTreeSet<NodeId> {
        numbers.iter().copied().map(node).collect()
    }

    fn alive(number: u8) -> Candidate {
        Candidate {
            node: node(number),
            is_alive: true,
            down_for: Duration::ZERO,
            is_caught_up: true,
            stuck_for: Duration::ZERO,
            is_removed: false,
            is_isolated: false,
            declines_vote: false,
        }
    }

    fn picture(voters: &[u8], learners: &[u8], candidates: Vec<Candidate>) -> Picture {
        Picture { voters: vec![set(voters)], learners: set(learners), candidates, leader: node(1) }
    }

    #[test]
    fn site_grows_to_one_then_three_then_five_voters() {
        let all: Vec<Candidate> = (1..=7).map(alive).collect();
        assert_eq!(decide(&picture(&[1], &[], all[..2].to_vec())), Some(Change::AddLearner(node(2))));
        assert_eq!(decide(&picture(&[1], &[2], all[..2].to_vec())), None, "two nodes have one voter");
        assert_eq!(decide(&picture(&[1], &[2, 3], all[..3].to_vec())), Some(Change::SetVoters(set(&[1, 2, 3]))));
        assert_eq!(decide(&picture(&[1, 2, 3], &[4], all[..4].to_vec())), None, "four nodes have three voters");
        let five = Some(Change::SetVoters(set(&[1, 2, 3, 4, 5])));
        assert_eq!(decide(&picture(&[1, 2, 3], &[4, 5], all[..5].to_vec())), five);
        assert_eq!(decide(&picture(&[1, 2, 3, 4, 5], &[6, 7], all)), None);
    }

    #[test]
    fn large_site_keeps_seven_copies() {
        let of_ten = |learners: &[u8]| picture(&[1, 2, 3, 4, 5], learners, (1..=10).map(alive).collect());
        assert_eq!(decide(&of_ten(&[6])), Some(Change::AddLearner(node(7))));
        assert_eq!(without_copy(&of_ten(&[6])), set(&[8, 9, 10]));
        assert_eq!(decide(&of_ten(&[6, 7])), None);
        assert_eq!(decide(&of_ten(&[6, 7, 8])), Some(Change::RemoveLearner(node(6))));
    }

    #[test]
    fn spare_copy_that_never_catches_up_is_replaced() {
        let next = |learners: &[u8], stuck_for| {
            let last = [Candidate { is_caught_up: false, stuck_for, ..alive(7) }, alive(8)];
            decide(&picture(&[1, 2, 3, 4, 5], learners, (1..=6).map(alive).chain(last).collect()))
        };
        assert_eq!(next(&[6, 7], DEAD_VOTER_AFTER / 2), None);
        assert_eq!(next(&[6, 7], DEAD_VOTER_AFTER), Some(Change::AddLearner(node(8))));
        assert_eq!(next(&[6, 7, 8], DEAD_VOTER_AFTER), Some(Change::RemoveLearner(node(7))));
    }

    #[test]
    fn isolated_spare_copy_is_replaced_once_its_successor_has_caught_up() {
        let next = |learners: &[u8], is_caught_up| {
            let last = [Candidate { is_isolated: true, ..alive(7) }, Candidate { is_caught_up, ..alive(8) }];
            decide(&picture(&[1, 2, 3, 4, 5], learners, (1..=6).map(alive).chain(last).collect()))
        };
        assert_eq!(next(&[6, 7], false), Some(Change::AddLearner(node(8))));
        assert_eq!(next(&[6, 7, 8], false), None);
        assert_eq!(next(&[6, 7, 8], true), Some(Change::RemoveLearner(node(7))));
        assert_eq!(next(&[6, 8], true), None);
    }

    #[test]
    fn dead_copy_is_replaced_after_a_delay() {
        let next = |learners: &[u8], down_for, count| {
            let mut nodes: Vec<Candidate> = (1..=count).map(alive).collect();
            nodes[6] = Candidate { is_alive: false, down_for, ..alive(7) };
            decide(&picture(&[1, 2, 3, 4, 5], learners, nodes))
        };
        assert_eq!(next(&[6, 7], DEAD_VOTER_AFTER / 2, 9), None);
        assert_eq!(next(&[6, 7], DEAD_VOTER_AFTER, 9), Some(Change::AddLearner(node(8))));
        assert_eq!(next(&[6, 7, 8], DEAD_VOTER_AFTER, 9), Some(Change::RemoveLearner(node(7))));
        assert_eq!(next(&[6, 7], DEAD_VOTER_AFTER, 7), None, "without a replacement it keeps its copy");
    }

    #[test]
    fn a_removal_leaves_a_quorum() {
        let leaves = |voters: &[&[u8]], live: &[u8], removed: u8| {
            let voters: Vec<_> = voters.iter().map(|numbers| set(numbers)).collect();
            has_quorum_without(&voters, &set(live), node(removed))
        };
        assert!(leaves(&[&[1, 2, 3]], &[1, 2, 3], 3));
        assert!(leaves(&[&[1, 2, 3]], &[1, 2], 3), "a dead one goes");
        assert!(!leaves(&[&[1, 2, 3]], &[1, 2], 2), "a live and a dead learner are not enough");
        assert!(leaves(&[&[1, 2, 3, 4, 5]], &[1, 2, 3], 4));
        assert!(!leaves(&[&[1, 2, 3, 4, 5]], &[1, 2, 3], 3));
        assert!(leaves(&[&[1, 2, 3]], &[1], 4), "it has no vote");
        assert!(!leaves(&[&[1, 2, 3], &[1]], &[1, 2], 2), "the joint configuration is completed first");
    }

    #[test]
    fn node_that_declines_gets_no_vote() {
        let candidates =
            |count| (1..=count).map(|number| Candidate { declines_vote: number == 2, ..alive(number) }).collect();
        assert_eq!(decide(&picture(&[1], &[2, 3], candidates(3))), Some(Change::RemoveLearner(node(2))));
        assert_eq!(decide(&picture(&[1], &[3], candidates(3))), None);
        assert_eq!(without_copy(&picture(&[1], &[], candidates(3))), set(&[2]));
        assert!(should_step_down(&Picture { leader: node(2), ..picture(&[1, 2, 3], &[], candidates(3)) }));
        assert_eq!(decide(&picture(&[1], &[2, 3, 4], candidates(4))), Some(Change::SetVoters(set(&[1, 3, 4]))));
        assert_eq!(decide(&picture(&[1, 2, 3], &[4], candidates(4))), Some(Change::SetVoters(set(&[1, 3, 4]))));
    }

    #[test]
    fn a_learner_that_lags_gets_no_vote() {
        let lagging = Candidate { is_caught_up: false, ..alive(3) };
        assert_eq!(decide(&picture(&[1], &[2, 3], vec![alive(1), alive(2), lagging])), None);
    }

    #[test]
    fn a_joint_configuration_is_finished_first() {
        let mut joint = picture(&[1], &[2, 3], vec![alive(1), alive(2), alive(3)]);
        joint.voters.push(set(&[1, 2, 3]));
        assert_eq!(decide(&joint), Some(Change::SetVoters(set(&[1, 2, 3]))));
    }

    #[test]
    fn dead_voter_is_replaced_by_one_learner_after_a_delay() {
        let dead = |down_for| Candidate { is_alive: false, down_for, is_caught_up: false, ..alive(3) };
        let nodes = |down_for| vec![alive(1), alive(2), dead(down_for), alive(4)];
        assert_eq!(decide(&picture(&[1, 2, 3], &[4], nodes(Duration::from_secs(599)))), None);
        let replaced = Some(Change::SetVoters(set(&[1, 2, 4])));
        assert_eq!(decide(&picture(&[1, 2, 3], &[4], nodes(DEAD_VOTER_AFTER))), replaced);
        let nobody = vec![alive(1), alive(2), dead(DEAD_VOTER_AFTER)];
        assert_eq!(decide(&picture(&[1, 2, 3], &[], nobody)), None, "without a replacement the voter keeps its seat");
    }

    #[test]
    fn removed_voter_loses_its_vote_and_the_number_stays_odd() {
        let removed = Candidate { is_removed: true, is_alive: false, ..alive(3) };
        let three = picture(&[1, 2, 3], &[], vec![alive(1), alive(2), removed]);
        assert_eq!(decide(&three), Some(Change::SetVoters(set(&[1]))));
        let four = picture(&[1, 2, 3], &[4], vec![alive(1), alive(2), removed, alive(4)]);
        assert_eq!(decide(&four), Some(Change::SetVoters(set(&[1, 2, 4]))));
        let replaced = vec![alive(1), alive(2), removed, Candidate { is_caught_up: false, ..alive(4) }];
        let admitted = Some(Change::AddLearner(node(4)));
        assert_eq!(
            decide(&picture(&[1, 2, 3], &[], replaced.clone())),
            admitted,
            "its replacement becomes a learner first"
        );
        assert_eq!(
            decide(&picture(&[1, 2, 3], &[4], replaced)),
            None,
            "the seat is kept until the replacement has caught up"
        );
        let silent = |down_for| {
            vec![alive(1), alive(2), removed, Candidate { is_alive: false, is_caught_up: false, down_for, ..alive(4) }]
        };
        assert_eq!(decide(&picture(&[1, 2, 3], &[], silent(Duration::ZERO))), None, "it was admitted a moment ago");
        let given_up = picture(&[1, 2, 3], &[], silent(PROSPECT_SILENT_MAX));
        assert_eq!(decide(&given_up), Some(Change::SetVoters(set(&[1]))), "it never came");
        let after = picture(&[1], &[2, 3], vec![alive(1), alive(2), removed]);
        assert_eq!(decide(&after), Some(Change::RemoveLearner(node(3))));
    }

    #[test]
    fn isolated_node_gives_up_what_the_site_can_spare() {
        let isolated = |number| Candidate { is_isolated: true, ..alive(number) };
        let four = || vec![alive(1), alive(2), isolated(3), alive(4)];
        assert_eq!(decide(&picture(&[1, 2, 3], &[4], four())), Some(Change::SetVoters(set(&[1, 2, 4]))));
        assert_eq!(decide(&picture(&[1, 2, 3], &[], four()[..3].to_vec())), None, "no node can take the seat");
        let steps_down = |nodes: [Candidate; 3]| should_step_down(&picture(&[1, 2, 3], &[], nodes.to_vec()));
        assert!(steps_down([isolated(1), alive(2), isolated(3)]));
        assert!(!steps_down([alive(1), alive(2), isolated(3)]));
        assert!(!steps_down([isolated(1), isolated(2), isolated(3)]), "every successor would step down too");
        assert!(!steps_down([isolated(1), alive(2), Candidate { is_alive: false, ..alive(3) }]));
    }

    fn candidates() -> impl Strategy<Value = Vec<Candidate>> {
        let flags = (any::<bool>(), any::<bool>(), any::<bool>(), 0_u64..1_200);
        prop::collection::vec(flags, 1..14).prop_map(|rows| {
            rows.into_iter()
                .enumerate()
                .map(|(number, (is_alive, is_caught_up, is_removed, down_s))| Candidate {
                    node: node(u8::try_from(number + 1).unwrap()),
                    is_alive: is_alive || number == 0,
                    down_for: if is_alive || number == 0 { Duration::ZERO } else { Duration::from_secs(down_s) },
                    is_caught_up: is_caught_up || number == 0,
                    stuck_for: Duration::ZERO,
                    is_removed: is_removed && number != 0,
                    declines_vote: false,
                    is_isolated: down_s % 4 == 0,
                })
                .collect()
        })
    }

    proptest! {
        #[test]
        fn changes_keep_the_rules_and_come_to_rest(candidates in candidates()) {
            let mut picture = picture(&[1], &[], candidates);
            for _ in 0..64 {
                let Some(change) = decide(&picture) else { return Ok(()) };
                let before = picture.voters[0].clone();
                match change {
                    Change::AddLearner(node) => prop_assert!(picture.learners.insert(node)),
                    Change::RemoveLearner(node) => prop_assert!(picture.learners.remove(&node)),
                    Change::SetVoters(voters) => {
                        prop_assert!(voters.contains(&picture.leader));
                        prop_assert_eq!(voters.len() % 2, 1);
                        prop_assert!(voters.len() <= VOTERS_MAX);
                        prop_assert!(voters.difference(&before).all(|node| picture.learners.contains(node)));
                        picture.learners.extend(before.difference(&voters).copied());
                        picture.learners.retain(|node| !voters.contains(node));
                        picture.voters = vec![voters];
                    }
                }
            }
            prop_assert!(false, "the decisions never settle");
        }
    }
}
