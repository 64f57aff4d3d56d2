//! Waits for the end of a job in this node's own copy of the state, or in that of the leader if it has none.
//!
//! An end that a node has applied is committed, and final. So a wait survives elections.

use std::time::Duration;

use fleet_core::{Error, ErrorKind, JobId};
use fleet_model::jobs::chains;
use fleet_model::jobs::listing::listed;
use fleet_node::{Interest, Node};
use fleet_protocol::client::until_led;

use crate::{Site, read_failed};

/// The time in which a node that follows the leader applies a committed entry.
const APPLIED_WITHIN: Duration = Duration::from_secs(3);

/// Completes when `job` has ended, here or at another site, or after `longest`. The job may be unknown here at first. Returns
/// whether it has ended. A job that continues as new ends with its last successor.
///
/// # Errors
/// `Unavailable` if the node stops.
pub async fn until_ended(site: &Site, node: &Node, job: JobId, longest: Duration) -> Result<bool, Error> {
    let began = tokio::time::Instant::now();
    let mut awaited = job;
    loop {
        match until(site, node, awaited, Interest::End, longest.saturating_sub(began.elapsed())).await? {
            Some(current) if current != awaited => awaited = current,
            ended => return Ok(ended.is_some()),
        }
    }
}

/// Completes when this node knows the accepted `job`, or after `APPLIED_WITHIN`.
///
/// # Errors
/// As [`until_ended`].
pub async fn until_known(site: &Site, node: &Node, job: JobId) -> Result<(), Error> {
    until(site, node, job, Interest::All, APPLIED_WITHIN).await.map(drop)
}

/// Returns the current job in the chain of `job`, or `None` after `longest`.
async fn until(
    site: &Site,
    node: &Node,
    job: JobId,
    interest: Interest,
    longest: Duration,
) -> Result<Option<JobId>, Error> {
    let needs_end = matches!(interest, Interest::End);
    // Subscribed before the first read, so that no change is missed.
    let mut changes = node.watch(job, interest);
    let _attention = site.group().attend();
    let read_state = || async {
        let state = site.whole_state()?;
        state
            .read(|state| {
                let is_reached =
                    listed(state, job).map_err(read_failed)?.is_some_and(|job| !needs_end || job.state().is_ended());
                is_reached.then(|| chains::current(state, job).map_err(read_failed)).transpose()
            })
            .await
    };

    let ended = async {
        // With a copy, only a failed store is unavailable, and the caller should try another node.
        let wait_max = if site.group().has_copy() { Duration::ZERO } else { longest };
        loop {
            if let Some(current) = until_led(wait_max, read_state).await? {
                return Ok(Some(current));
            }
            if !changes.changed().await {
                return Err(Error::new(ErrorKind::Unavailable, "wait for a job: the node is stopping"));
            }
        }
    };
    tokio::time::timeout(longest, ended).await.unwrap_or(Ok(None))
}
