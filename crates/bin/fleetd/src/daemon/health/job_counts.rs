//! Counts ended jobs. The node whose robot ended a job counts it. The leader counts jobs that no node held or whose
//! node was lost, because a dead node counts nothing, and those of nodes without a copy.
//! The sum over all nodes is therefore correct.

use fleet_core::NodeId;
use fleet_model::fsm::Event;
use fleet_model::jobs::record::JobState;
use fleet_site_access::Site;
use metrics::counter;
use tokio::sync::broadcast::error::RecvError;

/// Counts until the group ends.
pub(crate) async fn run(site: Site) {
    for status in ["success", "failed"] {
        counter!("casare_workflows_total", "status" => status).absolute(0);
    }
    let mut applied = site.group().applied();
    loop {
        match applied.recv().await {
            Ok(_) if !site.group().has_copy() => {}
            Ok(entry) => {
                let has_copy = |node| site.group().status().borrow().has_copy(node);
                let leads = site.group().serving_term().is_some();
                for status in
                    entry.events.iter().filter_map(|event| counted(event, site.group().node(), leads, has_copy))
                {
                    counter!("casare_workflows_total", "status" => status).increment(1);
                }
            }
            Err(RecvError::Lagged(missed)) => {
                tracing::warn!(missed, "some log entries were not counted in casare_workflows_total");
            }
            Err(RecvError::Closed) => return,
        }
    }
}

/// The status under which `own` counts `event`, if it does.
fn counted(event: &Event, own: NodeId, leads: bool, has_copy: impl Fn(NodeId) -> bool) -> Option<&'static str> {
    let Event::JobChanged { to, released, settled, .. } = event else { return None };
    let by_robot = released.as_ref().filter(|_| *settled).map(|released| released.session.node);
    let is_ours = by_robot.filter(|node| has_copy(*node)).map_or(leads, |node| node == own);
    (to.is_ended() && is_ours).then_some(if *to == JobState::Completed { "success" } else { "failed" })
}

#[cfg(test)]
mod tests {
    use fleet_core::{Fence, JobId, SessionId, Timestamp};
    use fleet_model::jobs::record::Assignment;

    use super::*;

    fn counted(event: &Event, own: NodeId, leads: bool) -> Option<&'static str> {
        super::counted(event, own, leads, |node| node != NodeId::default())
    }

    fn ended(to: JobState, holder: Option<NodeId>, settled: bool) -> Event {
        let released = holder.map(|node| Assignment {
            session: SessionId { node, boot: 1, number: 1 },
            fence: Fence::default(),
            at: Timestamp(0),
        });
        let job = JobId::from_bytes([1; 16]);
        Event::JobChanged { job, from: None, to, attempt: 1, assignment: None, released, settled, stop: None }
    }

    #[test]
    fn each_ended_job_is_counted_once_in_the_fleet() {
        let (us, them) = (NodeId::from_bytes([1; 16]), NodeId::from_bytes([2; 16]));
        assert_eq!(counted(&ended(JobState::Completed, Some(us), true), us, false), Some("success"));
        assert_eq!(counted(&ended(JobState::Completed, Some(them), true), us, true), None);
        assert_eq!(counted(&ended(JobState::Cancelled, None, false), us, true), Some("failed"));
        assert_eq!(counted(&ended(JobState::Cancelled, None, false), us, false), None);
        let without_copy = Some(NodeId::default());
        assert_eq!(counted(&ended(JobState::Completed, without_copy, true), us, true), Some("success"));
        assert_eq!(counted(&ended(JobState::Running, Some(us), true), us, true), None);
    }

    #[test]
    fn leader_counts_jobs_of_dead_robots() {
        let (us, dead) = (NodeId::from_bytes([1; 16]), NodeId::from_bytes([2; 16]));
        for to in [JobState::DeadLettered, JobState::Cancelled, JobState::TimedOut] {
            assert_eq!(counted(&ended(to, Some(dead), false), us, true), Some("failed"), "{to:?} at the leader");
            assert_eq!(counted(&ended(to, Some(dead), false), us, false), None, "{to:?} at a follower");
            assert_eq!(counted(&ended(to, Some(dead), false), dead, false), None, "{to:?} at the node once it is back");
        }
    }
}
