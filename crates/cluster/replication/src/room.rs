//! A leader whose disk is almost full refuses work for its whole site. So it hands over to a voter that has space.
//!
//! It cannot choose its successor. If another voter lacks space too, it stays, or the two would depose each other in turn.
//! If it is elected again all the same, it waits longer each time.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::NodeId;
use fleet_store::Store;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::member::Member;
use crate::network::exchange;
use crate::status::Status;
use crate::wire::{Request, Response};

/// Time between two looks at the disk.
const LOOK_EVERY: Duration = Duration::from_secs(2);
/// The pause after the first handover.
const PAUSE_MIN: Duration = Duration::from_secs(60);
/// The longest pause between two handovers.
const PAUSE_MAX: Duration = Duration::from_secs(60 * 60);

/// The task.
pub(crate) struct RoomKeeper {
    pub(crate) member: Arc<Member>,
    pub(crate) store: Store,
    pub(crate) status: watch::Receiver<Status>,
}

impl RoomKeeper {
    pub(crate) async fn run(self) {
        let mut last_handover: Option<(Instant, Duration)> = None;
        while !self.status.borrow().is_stopped() {
            tokio::time::sleep(LOOK_EVERY).await;
            let Some(term) = self.member.serving_term(&self.status) else { continue };
            // The check `disk` reports a disk that cannot be measured.
            if !self.store.is_below_reserve(self.member.reserve_bytes()).unwrap_or(false) {
                last_handover = None;
                continue;
            }
            if last_handover.is_some_and(|(at, pause)| at.elapsed() < pause) {
                continue;
            }

            let mut others = self.status.borrow().voters();
            let voters = others.len();
            others.remove(&self.member.node);
            let calls: JoinSet<_> = others.into_iter().map(|node| ask(Arc::clone(&self.member), node)).collect();
            let replies: Vec<bool> = calls.join_all().await.into_iter().flatten().collect();

            if has_successor(voters, &replies) && self.member.step_down(term) {
                tracing::warn!("this node's disk is below its reserve, and the other voters have space");
                let pause = last_handover.map_or(PAUSE_MIN, |(_, pause)| PAUSE_MAX.min(2 * pause));
                last_handover = Some((Instant::now(), pause));
            }
        }
    }
}

/// Whether `node` has more free space than its reserve. `None` if it does not tell, as an earlier release.
async fn ask(member: Arc<Member>, node: NodeId) -> Option<bool> {
    match exchange(&member, node, Request::HasRoom, member.timing().group_lease).await {
        Ok(Response::HasRoom(has_room)) => Some(has_room),
        _ => None,
    }
}

/// Whether the other voters, of which those that have replied have room or not, can elect a leader with room.
fn has_successor(voters: usize, replies: &[bool]) -> bool {
    replies.len() > voters / 2 && replies.iter().all(|has_room| *has_room)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leader_stays_unless_every_possible_successor_has_room() {
        assert!(has_successor(3, &[true, true]));
        assert!(has_successor(5, &[true, true, true]));
        assert!(!has_successor(1, &[]));
        assert!(!has_successor(3, &[true]), "one voter elects nobody");
        assert!(!has_successor(5, &[true, true, true, false]));
    }
}
