//! Clients in closed loops: each submits, waits for the response, and submits again.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use fleet_core::JobId;
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;
use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::workflows::document;

/// Most connections for all clients of a load; HTTP/2 carries many calls on each.
pub(crate) const CONNECTIONS_MAX: usize = 4;
/// Long enough to cost the nodes almost no time, and short compared with a run of seconds.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The end of a load.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Bound {
    /// After this many jobs.
    Jobs(usize),
    /// After this long.
    Time(Duration),
}

/// The result of a load, or of several in sequence.
#[derive(Debug, Default)]
pub(crate) struct Accepted {
    /// The time of each submit.
    pub(crate) times: Vec<Duration>,
    /// From the first submit to the last response.
    pub(crate) took: Duration,
}

impl Accepted {
    /// Submits a second.
    pub(crate) fn rate(&self) -> f64 {
        self.times.len() as f64 / self.took.as_secs_f64()
    }

    /// Adds the result of a later load.
    pub(crate) fn add(&mut self, later: Self) {
        self.times.extend(later.times);
        self.took += later.took;
    }
}

/// Clients of one fleet with open connections.
pub(crate) struct Load {
    connections: Vec<FleetConnection>,
    clients: usize,
}

impl Load {
    /// `clients` clients that try the leader first, on at most [`CONNECTIONS_MAX`] connections.
    pub(crate) async fn new(cluster: &Cluster, clients: usize) -> Self {
        Self::at(cluster, &(0..cluster.nodes.len()).collect::<Vec<_>>(), clients).await
    }

    /// Like [`Self::new`], for the site of the nodes `own`.
    pub(crate) async fn at(cluster: &Cluster, own: &[usize], clients: usize) -> Self {
        let leader = cluster.leader(own).await;
        let mut order = own.to_vec();
        order.rotate_left(own.iter().position(|node| *node == leader).expect("a site's leader is a node of it"));
        let connections: Vec<FleetConnection> =
            (0..clients.min(CONNECTIONS_MAX)).map(|_| cluster.client_of(&order)).collect();
        for connection in &connections {
            connection.get_status(v1::GetStatusRequest {}).await.expect("the fleet responds");
        }
        Self { connections, clients }
    }

    /// One of the connections, for other calls.
    pub(crate) fn connection(&self) -> &FleetConnection {
        &self.connections[0]
    }

    /// Submits copies of `request`, each as a new job, until `bound`.
    pub(crate) async fn submit(&self, request: &v1::SubmitRequest, bound: Bound) -> Accepted {
        let started = Instant::now();
        let (jobs, deadline) = match bound {
            Bound::Jobs(jobs) => (jobs, None),
            Bound::Time(time) => (usize::MAX, Some(started + time)),
        };
        let left = Arc::new(AtomicUsize::new(jobs));
        let tasks: Vec<_> = (0..self.clients)
            .map(|number| {
                let client = self.connections[number % self.connections.len()].clone();
                let (request, left) = (request.clone(), Arc::clone(&left));
                tokio::spawn(closed_loop(client, request, left, deadline))
            })
            .collect();
        let mut times = Vec::new();
        for task in tasks {
            times.extend(task.await.expect("a client does not panic"));
        }
        Accepted { times, took: started.elapsed() }
    }

    /// Number of jobs in `state`, as the fleet counts them.
    pub(crate) async fn count(&self, state: &str) -> u64 {
        let status = self.connection().get_status(v1::GetStatusRequest {}).await.expect("the fleet responds");
        status.jobs.get(state).copied().unwrap_or(0)
    }

    /// Waits until the fleet counts at least `jobs` in `state`.
    ///
    /// # Panics
    /// If `bound` passes first.
    pub(crate) async fn until_counted(&self, state: &str, jobs: u64, bound: Duration) {
        let deadline = Instant::now() + bound;
        loop {
            let counted = self.count(state).await;
            if counted >= jobs {
                return;
            }
            assert!(Instant::now() < deadline, "{counted} of {jobs} jobs are {state} after {bound:?}");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

async fn closed_loop(
    client: FleetConnection,
    request: v1::SubmitRequest,
    left: Arc<AtomicUsize>,
    deadline: Option<Instant>,
) -> Vec<Duration> {
    let mut times = Vec::new();
    while deadline.is_none_or(|deadline| Instant::now() < deadline)
        && left.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1)).is_ok()
    {
        let call = Instant::now();
        client.submit(as_new_job(&request)).await.expect("accepted");
        times.push(call.elapsed());
    }
    times
}

/// `request` with a new job id.
pub(crate) fn as_new_job(request: &v1::SubmitRequest) -> v1::SubmitRequest {
    v1::SubmitRequest { job_id: JobId::generate().as_bytes().to_vec(), ..request.clone() }
}

/// A request to run `workflow`, without a job id.
pub(crate) fn request(workflow: Vec<u8>) -> v1::SubmitRequest {
    v1::SubmitRequest { workflow, ..v1::SubmitRequest::default() }
}

/// A job with one task.
pub(crate) fn one_task(name: &str, task: &Value) -> v1::SubmitRequest {
    request(document(name, &json!([{ "task": task }])))
}

/// A small job, whose submits show how other jobs affect a fleet: it runs at once and has no effect.
pub(crate) fn probe() -> v1::SubmitRequest {
    one_task("probe", &json!({ "set": { "answer": 42 } }))
}
