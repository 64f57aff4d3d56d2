//! Copies the output of this robot's processes to another node, as long as no journal has it. So the last output remains if
//! this machine is lost. Most processes end within [`PERIOD`] and are never copied.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet_core::{Error, JobId, NodeId};
use fleet_job_runtime::JobLogs;
use fleet_job_runtime::job_logs::{ToCopy, encode};
use fleet_protocol::pb::peer;
use fleet_protocol::status::error_of;
use fleet_site_access::{Purpose, Site, next_beat};
use tonic::Request;

use super::keepers;

/// The time between two copies. The output of this time is lost with the machine.
const PERIOD: Duration = Duration::from_secs(5);
/// The deadline of a copy, for slow links.
const COPY_TIMEOUT: Duration = Duration::from_secs(30);

/// The copies so far.
#[derive(Default)]
struct Copies {
    keeper: Option<NodeId>,
    /// The last copied position by job.
    after: BTreeMap<JobId, u64>,
    /// Number of keepers that did not respond.
    failures: usize,
}

/// Copies the output in `logs` until the task is aborted.
pub async fn copy_output(site: Site, logs: JobLogs) {
    let mut copies = Copies::default();
    loop {
        next_beat(PERIOD).await;
        if let Err(error) = copies.update(&site, &logs).await {
            copies.failures += 1;
            tracing::debug!(%error, "live output was not copied; the next attempt uses another node");
        }
    }
}

impl Copies {
    async fn update(&mut self, site: &Site, logs: &JobLogs) -> Result<(), Error> {
        let jobs = logs.unrecorded_jobs();
        self.after.retain(|job, _| jobs.contains(job));
        if jobs.is_empty() {
            return Ok(());
        }
        let keeper = choose(site.group().node(), keepers(site)?, self.failures);
        if self.keeper != keeper {
            // The new keeper needs everything.
            (self.keeper, self.after) = (keeper, BTreeMap::new());
        }
        for job in jobs {
            let (logs_here, after) = (logs.clone(), self.after.get(&job).copied().unwrap_or_default());
            let read = tokio::task::spawn_blocking(move || logs_here.to_copy(job, after));
            let Ok(output) = read.await else { continue };
            if let (Some(keeper), Some(last)) = (keeper, output.parts.last().map(|last| last.position)) {
                send(site, keeper, job, &output).await?;
                self.after.insert(job, last);
            }
            logs.copied(job, output);
        }
        Ok(())
    }
}

async fn send(site: &Site, keeper: NodeId, job: JobId, output: &ToCopy) -> Result<(), Error> {
    // This connection is for transfers that are not urgent.
    let mut client = site.peers().client(keeper, Purpose::Catalog)?;
    let parts = encode(&output.parts);
    let mut request = Request::new(peer::KeepOutputRequest { job: job.as_bytes().to_vec(), parts });
    request.set_timeout(COPY_TIMEOUT);
    client.keep_output(request).await.map(drop).map_err(|status| error_of(&status))
}

/// The node among `keepers` that stores the output of `own`. Robots use different ones, and another one after each failure.
fn choose(own: NodeId, mut keepers: Vec<NodeId>, failures: usize) -> Option<NodeId> {
    keepers.retain(|node| *node != own);
    let first: usize = own.as_bytes().iter().map(|byte| usize::from(*byte)).sum();
    let position = first.wrapping_add(failures).checked_rem(keepers.len())?;
    keepers.get(position).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_node_keeps_the_output() {
        let nodes: Vec<NodeId> = (1..=3).map(|number| NodeId::from_bytes([number; 16])).collect();
        for own in &nodes {
            let tried: Vec<NodeId> = (0..2).filter_map(|failures| choose(*own, nodes.clone(), failures)).collect();
            assert!(tried.len() == 2 && tried[0] != tried[1] && !tried.contains(own), "{tried:?}");
        }
        assert_eq!(choose(nodes[0], vec![nodes[0]], 0), None, "a single node has no other one");
    }
}
