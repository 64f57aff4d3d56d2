//! Clients that keep a fleet busy during faults: each submits jobs with idempotency keys to any node, and repeats a
//! submit at another node if there is no response.

use std::collections::{BTreeSet, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use fleet_core::{ErrorKind, JobId, SiteName};
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;

use crate::harness::history::{History, SubmitResult};
use crate::harness::jobs::{JOB_BOUND, read};
use crate::harness::seed::Random;
use crate::harness::wait::until;
use crate::harness::workflows;

/// Time limit for a call to one node.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(4);
/// Nodes that a client tries for a job before it postpones the job.
const TRIES_MAX: usize = 4;
/// Shortest and longest pause of a client between two jobs, milliseconds.
const PAUSE_MS: (usize, usize) = (400, 1_200);
/// Longest time between the acceptance of a job and its cancellation or recall, milliseconds: about as long as a move
/// takes.
const CANCEL_AFTER_MS_MAX: usize = 600;

/// A kind of job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum JobKind {
    /// Several short calls in a row.
    Calls,
    /// Few long calls.
    LongCalls,
    /// A wait, during which the job leaves its robot, then a call.
    Wait,
    /// A process that makes several calls.
    Process,
    /// Payments in a `try` with retries. One response is lost, or has this status of a server's error.
    Payments { fault: u16 },
}

/// A job to submit, with everything needed to repeat the submit.
#[derive(Clone)]
struct PlannedJob {
    key: String,
    workflow: Vec<u8>,
    steps: Vec<String>,
    output: Option<serde_json::Value>,
    may_park: bool,
    retries: bool,
}

/// State shared by all clients of a run.
struct Shared {
    site: SiteName,
    /// The target site of all jobs, if it is another one.
    target: Option<SiteName>,
    /// One client for each node of the site.
    nodes: Vec<FleetConnection>,
    recorder: String,
    history: Mutex<History>,
    parking: Mutex<HashSet<JobId>>,
    /// Whether clients cancel or recall some of their jobs soon after acceptance.
    cancels_jobs: bool,
    /// Jobs that no node has accepted yet.
    unaccepted: Mutex<Vec<PlannedJob>>,
    is_over: AtomicBool,
}

/// The running clients.
pub(crate) struct Load {
    shared: Arc<Shared>,
    clients: Vec<tokio::task::JoinHandle<()>>,
}

/// Settings for the clients of one site.
#[derive(Clone)]
pub(crate) struct Clients<'a> {
    /// Their site.
    pub(crate) site: &'a str,
    /// The target site of all their jobs; empty for their own site.
    pub(crate) target: &'a str,
    /// One client for each node of their site.
    pub(crate) nodes: Vec<FleetConnection>,
    /// The address of the recorder.
    pub(crate) recorder: String,
    /// Number of clients.
    pub(crate) count: u64,
    /// Whether they cancel or recall some of their jobs soon after acceptance.
    pub(crate) cancels_jobs: bool,
    /// The seed of all their choices.
    pub(crate) seed: u64,
}

impl Load {
    /// Starts the clients.
    pub(crate) fn start(clients: Clients<'_>) -> Self {
        let Clients { site, target, nodes, recorder, count, cancels_jobs, seed } = clients;
        let shared = Arc::new(Shared {
            site: site.parse().expect("it is a site's name"),
            target: (!target.is_empty()).then(|| target.parse().expect("it is a site's name")),
            nodes,
            recorder,
            history: Mutex::default(),
            parking: Mutex::default(),
            cancels_jobs,
            unaccepted: Mutex::default(),
            is_over: AtomicBool::new(false),
        });
        let run = |client| {
            let random = Random::new(seed.wrapping_add(client).wrapping_mul(0x9E37_79B9));
            tokio::spawn(Arc::clone(&shared).submit_jobs(client, random))
        };
        let clients = (0..count).map(run).collect();
        Self { shared, clients }
    }

    /// Jobs that may park. Guarantee 8 does not apply to their assignments.
    pub(crate) fn parking(&self) -> HashSet<JobId> {
        self.shared.parking.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Number of jobs that no node has accepted so far, whatever the number of attempts.
    pub(crate) fn unaccepted(&self) -> usize {
        self.shared.unaccepted.lock().unwrap_or_else(PoisonError::into_inner).len()
    }

    /// Number of accepted jobs so far.
    pub(crate) fn accepted(&self) -> usize {
        self.shared.history.lock().unwrap_or_else(PoisonError::into_inner).accepted()
    }

    /// Submits one job through each of `nodes` and repeats it for at most `bound`: with working links every node
    /// accepts jobs.
    pub(crate) async fn submit_to_each(&self, round: usize, nodes: &[usize], bound: Duration) {
        let submits = nodes.iter().map(|node| {
            let shared = Arc::clone(&self.shared);
            let planned = shared.plan_job(JobKind::Calls, &format!("{}-healed{round}-{node}-", shared.site.as_str()));
            let node = *node;
            tokio::spawn(async move {
                let deadline = tokio::time::Instant::now() + bound;
                while !shared.submit(&planned, &[node]).await {
                    assert!(tokio::time::Instant::now() < deadline, "waited {bound:?} for node {node} to accept a job");
                }
            })
        });
        for submit in submits.collect::<Vec<_>>() {
            submit.await.expect("each node accepts a job");
        }
    }

    /// Stops the clients, repeats the submits that no node has accepted, and returns the history.
    pub(crate) async fn finish(self) -> History {
        self.shared.is_over.store(true, Ordering::Relaxed);
        for client in self.clients {
            client.await.expect("a client does not panic");
        }
        let unaccepted = std::mem::take(&mut *self.shared.unaccepted.lock().unwrap_or_else(PoisonError::into_inner));
        let all: Vec<usize> = (0..self.shared.nodes.len()).collect();
        eprintln!("{} submits were not accepted during faults", unaccepted.len());
        for planned in unaccepted {
            let is_accepted = self.shared.submit(&planned, &all).await;
            assert!(is_accepted, "all faults are healed, but no node accepts `{}`", planned.key);
        }

        let history = self.shared.history.lock().unwrap_or_else(PoisonError::into_inner).clone();
        for (number, job) in history.withdrawn.iter().enumerate() {
            self.shared.choose_after_recall(*job, number % 2 == 0).await;
        }
        history
    }
}

impl Shared {
    async fn submit_jobs(self: Arc<Self>, client: u64, mut random: Random) {
        for number in 0_u64.. {
            if self.is_over.load(Ordering::Relaxed) {
                return;
            }
            let kind = match random.below(10) {
                0..=3 => JobKind::Calls,
                4 | 5 => JobKind::LongCalls,
                6 => JobKind::Wait,
                7 => JobKind::Process,
                _ => JobKind::Payments { fault: [0, 0, 500, 504][random.below(4)] },
            };
            let planned = self.plan_job(kind, &format!("{}-c{client}-{number}-", self.site.as_str()));
            let nodes: Vec<usize> = (0..TRIES_MAX).map(|_| random.below(self.nodes.len())).collect();
            if !self.submit(&planned, &nodes).await {
                self.unaccepted.lock().unwrap_or_else(PoisonError::into_inner).push(planned);
            } else if self.cancels_jobs {
                self.cancel_or_recall(&planned, nodes[0], &mut random).await;
            }
            let pause_ms = PAUSE_MS.0 + random.below(PAUSE_MS.1 - PAUSE_MS.0);
            tokio::time::sleep(Duration::from_millis(pause_ms as u64)).await;
        }
    }

    /// Cancels or recalls an accepted job, or does neither. Any response is fine: the job may already have ended.
    async fn cancel_or_recall(&self, planned: &PlannedJob, node: usize, random: &mut Random) {
        let (choice, after_ms) = (random.below(3), random.below(CANCEL_AFTER_MS_MAX));
        if choice == 0 {
            return;
        }
        tokio::time::sleep(Duration::from_millis(after_ms as u64)).await;
        let id = self.id_of(planned);
        {
            let mut history = self.history.lock().unwrap_or_else(PoisonError::into_inner);
            history.withdrawn.insert(id);
            history.outputs.remove(&id);
        }
        let (client, job) = (&self.nodes[node], id.to_string());
        let answer = if choice == 1 {
            let action = v1::JobAction::Cancel.into();
            client.control_job(v1::ControlJobRequest { job, action, request_id: Vec::new() }).await.map(drop)
        } else {
            client.recall_job(v1::RecallRequest { job, resend: false }).await.map(drop)
        };
        drop(answer);
    }

    /// Waits until the move of `job` is decided. If it has returned paused, it is sent again (`resend`) or runs here.
    async fn choose_after_recall(&self, job: JobId, resend: bool) {
        let client = &self.nodes[0];
        until(&format!("the move of {job} to be decided"), JOB_BOUND, || async {
            let state = read(client, job).await?.state;
            let job = job.to_string();
            let chosen = match state.as_str() {
                "transferring" => Ok(()),
                "suspended" if resend => client.recall_job(v1::RecallRequest { job, resend }).await.map(drop),
                "suspended" => {
                    let action = v1::JobAction::Resume.into();
                    client.control_job(v1::ControlJobRequest { job, action, request_id: Vec::new() }).await.map(drop)
                }
                _ => return Ok(()),
            };
            Err(format!("it was {state}: {chosen:?}"))
        })
        .await;
    }

    /// The id that follows from the job's key.
    fn id_of(&self, planned: &PlannedJob) -> JobId {
        let site = self.target.as_ref().unwrap_or(&self.site);
        JobId::from_idempotency_key(site, workflows::NAMESPACE, &planned.key)
    }

    fn plan_job(&self, kind: JobKind, prefix: &str) -> PlannedJob {
        let steps = |count: usize| (0..count).map(|step| format!("{prefix}{step}")).collect::<Vec<_>>();
        let calls = |count, ms| (workflows::calls_with_output(&self.recorder, prefix, count, ms), steps(count));
        let (workflow, steps) = match kind {
            JobKind::Calls => calls(4, 120),
            JobKind::LongCalls => calls(2, 1_500),
            JobKind::Wait => (workflows::wait_then_call(&self.recorder, &format!("{prefix}0"), 1_500), steps(1)),
            JobKind::Process => (workflows::shell_posts(&self.recorder, &format!("{prefix}0"), 3), Vec::new()),
            JobKind::Payments { fault } => (workflows::retried_payments(&self.recorder, prefix, fault), steps(2)),
        };
        let output = match kind {
            JobKind::Calls | JobKind::LongCalls => Some(serde_json::json!(steps)),
            JobKind::Payments { .. } => Some(serde_json::json!("paid")),
            JobKind::Wait | JobKind::Process => None,
        };

        let retries = matches!(kind, JobKind::Payments { .. });
        PlannedJob { key: prefix.to_owned(), workflow, steps, output, may_park: kind == JobKind::Wait, retries }
    }

    /// Submits `planned` to these nodes in turn until one accepts it, and records the result.
    async fn submit(&self, planned: &PlannedJob, nodes: &[usize]) -> bool {
        let expected = self.id_of(planned);
        let request = v1::SubmitRequest {
            workflow: planned.workflow.clone(),
            idempotency_key: planned.key.clone(),
            site: self.target.as_ref().map(|site| site.as_str().to_owned()).unwrap_or_default(),
            ..v1::SubmitRequest::default()
        };
        let mut kinds = BTreeSet::new();
        for node in nodes {
            match self.nodes[*node].submit(request.clone()).await {
                Ok(answer) => {
                    assert_eq!(answer.job_id, expected.as_bytes(), "a key is one job at every node");
                    self.note(planned, expected, SubmitResult::Accepted);
                    return true;
                }
                Err(error) => drop(kinds.insert(error.kind)),
            }
        }
        let refusal = kinds.first().copied().filter(|kind| kinds.len() == 1 && is_refusal(*kind));
        self.note(planned, expected, refusal.map_or(SubmitResult::Unknown, SubmitResult::Refused));
        false
    }

    fn note(&self, planned: &PlannedJob, job: JobId, result: SubmitResult) {
        let mut history = self.history.lock().unwrap_or_else(PoisonError::into_inner);
        history.submits.retain(|(known, _, _)| *known != job);
        history.submits.push((job, result, planned.steps.clone()));
        if let Some(output) = &planned.output {
            history.outputs.insert(job, output.clone());
        }
        if planned.retries {
            history.retrying.insert(job);
        }
        if planned.may_park {
            self.parking.lock().unwrap_or_else(PoisonError::into_inner).insert(job);
        }
    }
}

/// Whether an error of this kind means that no job was accepted.
fn is_refusal(kind: ErrorKind) -> bool {
    matches!(kind, ErrorKind::InvalidInput | ErrorKind::ResourceExhausted)
}
