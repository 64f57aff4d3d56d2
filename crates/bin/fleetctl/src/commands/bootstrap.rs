//! `bootstrap`: waits until a fleet is ready, and verifies it with two jobs. The jobs need no permissions on their robot.

use std::time::Duration;

use clap::Args;
use fleet_core::{Clock, Error, ErrorKind, JobId, SystemClock};
use fleet_operations::jobs::states::JobState;
use fleet_operations::{output, words};
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;
use serde::Serialize;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout_at};

use crate::error::Failure;
use crate::input::{milliseconds, parse_duration};
use crate::render;
use crate::session::Session;

/// The pause between two readings.
const POLL_EVERY: Duration = Duration::from_millis(200);
/// The type of the test event.
const EVENT_TYPE: &str = "bootstrap.verify";

/// Flags of `bootstrap`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:\n  fleetctl bootstrap --verify\n  fleetctl bootstrap --verify --timeout 5m -o json")]
pub(crate) struct Flags {
    /// Also run a workflow, and send an event to a waiting job
    #[arg(long)]
    verify: bool,
    /// Time limit for all phases, with exit code 4
    #[arg(long, value_parser = parse_duration, value_name = "DURATION", default_value = "60s")]
    timeout: Duration,
    /// Has no effect: each node creates its store
    #[arg(long, alias = "ensure-stream", hide = true)]
    ensure_store: bool,
    /// Has no effect: a new fleet needs no data
    #[arg(long, hide = true)]
    seed: bool,
}

/// The result of a phase.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Phase {
    phase: &'static str,
    /// `ok`, `fail` or `skipped`.
    result: &'static str,
    duration_ms: u64,
    detail: String,
}

/// The client and the time limit of all phases.
struct Verification {
    client: FleetConnection,
    until: Instant,
}

pub(crate) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    if flags.ensure_store || flags.seed {
        render::say("--ensure-store and --seed have no effect: each node creates its store, and needs no data.");
    }
    let until = Instant::now().checked_add(flags.timeout).ok_or(crate::error::invalid("`--timeout` is too long"))?;
    let verification = Verification { client: session.client().clone(), until };
    let (mut phases, mut failure) = (Vec::new(), None);
    for phase in ["ready", "workflow", "event"].into_iter().take(if flags.verify { 3 } else { 1 }) {
        let began = Instant::now();
        let outcome = match phase {
            _ if failure.is_some() => Ok(String::new()),
            "ready" => session.call(Box::pin(verification.ready())).await,
            "workflow" => session.call(Box::pin(verification.workflow())).await,
            _ => session.call(Box::pin(verification.event())).await,
        };
        let (result, detail) = match outcome {
            Ok(detail) => (if failure.is_some() { "skipped" } else { "ok" }, detail),
            Err(error) => ("fail", failure.insert(error).message.clone()),
        };
        phases.push(Phase { phase, result, duration_ms: milliseconds(began.elapsed()), detail });
    }
    render::data(session.format, &json!({ "ok": failure.is_none(), "phases": phases }), || {
        let row = |phase: &Phase| {
            vec![phase.phase.into(), phase.result.into(), render::duration(phase.duration_ms), phase.detail.clone()]
        };
        render::wrapped(&["PHASE", "RESULT", "TIME", "DETAIL"], phases.iter().map(row))
    })?;
    failure.map_or(Ok(()), |error| Err(error.into()))
}

impl Verification {
    /// Waits for a site with a leader and a node that accepts jobs.
    async fn ready(&self) -> Result<String, Error> {
        self.wait(async || {
            let status = self.client.get_status(v1::GetStatusRequest {}).await?;
            let (site, alive) = (status.site.unwrap_or_default(), status.nodes.get("alive").copied().unwrap_or(0));
            match (site.leader.as_str(), site.held, alive) {
                ("", ..) => Err(not_yet(format!("site {} has no leader", site.name))),
                (_, true, _) => Err(not_yet(format!("site {} holds its jobs", site.name))),
                (.., 0) => Err(not_yet("no node accepts jobs".to_owned())),
                (leader, ..) => Ok(format!("site {} is led by {leader}; nodes alive: {alive}", site.name)),
            }
        })
        .await
    }

    async fn workflow(&self) -> Result<String, Error> {
        let job = JobId::generate();
        self.submit(job, "smoke", json!({ "set": { "marker": "${ .marker }" } })).await?;
        self.wait(async || self.completed(job).await).await?;
        Ok(format!("job {job} returned its input"))
    }

    async fn event(&self) -> Result<String, Error> {
        let job = JobId::generate();
        let filter = json!({ "with": { "type": EVENT_TYPE, "subject": job.to_string() } });
        self.submit(job, "event", json!({ "listen": { "to": { "one": filter } }, "output": { "as": ".[0]" } })).await?;
        // A job receives no event from before it listens, so each reading of a started job sends one.
        self.wait(async || {
            let state = self.completed(job).await;
            if state.is_err() && self.read(job).await?.started_ms > 0 {
                let event = json!({
                    "specversion": "1.0", "id": JobId::generate().to_string(), "source": "/fleetctl/bootstrap",
                    "type": EVENT_TYPE, "subject": job.to_string(), "data": { "marker": job.to_string() },
                });
                self.client.publish_event(v1::PublishEventRequest { event: event.to_string().into_bytes() }).await?;
            }
            state
        })
        .await?;
        Ok(format!("job {job} received its event"))
    }

    /// Submits the workflow `bootstrap/NAME` with one `task`. Its deadline removes a job that does not end in time.
    async fn submit(&self, job: JobId, name: &str, task: Value) -> Result<(), Error> {
        let document = json!({ "dsl": "1.0.3", "namespace": "bootstrap", "name": name, "version": "1.0.0" });
        let request = v1::SubmitRequest {
            job_id: job.as_bytes().to_vec(),
            workflow: json!({ "document": document, "do": [{ "verify": task }] }).to_string().into_bytes(),
            input: json!({ "marker": job.to_string() }).to_string().into_bytes(),
            deadline_ms: SystemClock.now().saturating_add(self.until - Instant::now() + Duration::from_secs(60)).0,
            ..v1::SubmitRequest::default()
        };
        self.wait(async || self.client.submit(request.clone()).await.map(drop)).await
    }

    async fn read(&self, job: JobId) -> Result<v1::Job, Error> {
        self.client.get_job(v1::GetJobRequest { job: job.to_string(), ..v1::GetJobRequest::default() }).await
    }

    /// Whether `job` has completed with its own id as the marker in its output.
    async fn completed(&self, job: JobId) -> Result<(), Error> {
        let found = self.read(job).await?;
        if found.ended_ms == 0 {
            return Err(not_yet(format!("job {job} is {}", words::state(&found.state))));
        }
        let has_completed = JobState::from(found.state.as_str()) == JobState::Completed;
        if has_completed && output::document(&found.output)["marker"] == job.to_string() {
            return Ok(());
        }
        let message = format!("job {job} ended as {} without the expected output", words::state(&found.state));
        Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step(format!("Run `fleetctl job get {job}`.")))
    }

    /// Repeats `attempt` while its error may pass, until the time limit.
    async fn wait<T>(&self, attempt: impl AsyncFn() -> Result<T, Error>) -> Result<T, Error> {
        let mut last = "no node has responded".to_owned();
        while let Ok(result) = timeout_at(self.until, attempt()).await {
            match result {
                Err(error) if error.kind.is_retryable() => last = error.message,
                result => return result,
            }
            if Instant::now() + POLL_EVERY >= self.until {
                break;
            }
            sleep(POLL_EVERY).await;
        }
        Err(Error::new(ErrorKind::DeadlineExceeded, format!("timed out: {last}"))
            .with_next_step("Run `fleetctl doctor`."))
    }
}

fn not_yet(state: String) -> Error {
    Error::new(ErrorKind::Unavailable, state)
}
