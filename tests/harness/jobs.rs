//! Jobs as a client sees them: submitted, started by a schedule, read, waited for, cancelled.

use std::fmt::Display;
use std::time::Duration;

use fleet_core::JobId;
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;
use serde_json::Value;

use super::cluster::START_BOUND;
use super::wait::until;
use super::workflows::set_only;

/// Time limit for a job: enough for a lost lease, an election and the work on a busy machine.
pub(crate) const JOB_BOUND: Duration = Duration::from_secs(60);

/// Submits `workflow`, which must be accepted, and returns the job's id.
pub(crate) async fn submit(client: &FleetConnection, workflow: Vec<u8>) -> String {
    let job = JobId::generate();
    let request = v1::SubmitRequest { job_id: job.as_bytes().to_vec(), workflow, ..v1::SubmitRequest::default() };
    client.submit(request).await.expect("a valid workflow is accepted");
    job.to_string()
}

/// Creates the schedule `name`, whose jobs have no effects, and returns it. A new site accepts the first schedule only
/// after all its nodes have reported that they support schedules.
pub(crate) async fn create_schedule(client: &FleetConnection, name: &str, plan: v1::SchedulePlan) -> v1::Schedule {
    let request = v1::PutScheduleRequest {
        name: name.to_owned(),
        workflow: set_only(),
        plan: Some(plan),
        create: true,
        ..Default::default()
    };
    let created = until("the site to accept schedules", START_BOUND, || async {
        client.put_schedule(request.clone()).await.map_err(|error| error.to_string())
    });
    created.await.schedule.expect("it was created")
}

/// Reads `job` with its output and tasks.
pub(crate) async fn read(client: &FleetConnection, job: impl Display) -> Result<v1::Job, String> {
    let request = v1::GetJobRequest { job: job.to_string(), ..v1::GetJobRequest::default() };
    client.get_job(request).await.map_err(|error| error.to_string())
}

/// Waits until `job` meets the condition `what` and returns it.
pub(crate) async fn until_job(
    client: &FleetConnection,
    job: impl Display,
    what: &str,
    is_met: impl Fn(&v1::Job) -> bool,
) -> v1::Job {
    until(&format!("job {job} to be {what}"), JOB_BOUND, || async {
        let seen = read(client, &job).await?;
        if is_met(&seen) {
            return Ok(seen);
        }
        Err(format!("{} on `{}` at {} ({})", seen.state, seen.node, seen.site, seen.reason))
    })
    .await
}

/// Waits until `job` is in `state` and returns it.
pub(crate) async fn until_state(client: &FleetConnection, job: impl Display, state: &str) -> v1::Job {
    until_job(client, job, state, |job| job.state == state).await
}

/// Waits until `job` has completed and returns its output.
pub(crate) async fn output_of(client: &FleetConnection, job: impl Display) -> Value {
    let job = until_state(client, job, "completed").await;
    serde_json::from_slice(&job.output).expect("the output is JSON")
}

/// Runs `workflow` at `site` once that is known, and returns the output that comes back.
pub(crate) async fn output_at(client: &FleetConnection, site: &str, workflow: Vec<u8>) -> Value {
    let job = fleet_core::JobId::generate();
    let job_id = job.as_bytes().to_vec();
    let request = v1::SubmitRequest { job_id, workflow, site: site.to_owned(), ..v1::SubmitRequest::default() };
    until(&format!("a job for {site}"), JOB_BOUND, || async {
        client.submit(request.clone()).await.map_err(|error| error.to_string())
    })
    .await;
    assert_eq!(until_state(client, job, "completed").await.site, site);
    output_of(client, job).await
}

/// Waits until `job` is on a node and returns the node's name.
pub(crate) async fn until_assigned(client: &FleetConnection, job: impl Display) -> String {
    until_job(client, job, "on a node", |job| !job.node.is_empty()).await.node
}

/// Cancels `job`, which must not have ended.
pub(crate) async fn cancel(client: &FleetConnection, job: impl Display) {
    let action = v1::JobAction::Cancel.into();
    let request = v1::ControlJobRequest { job: job.to_string(), action, ..v1::ControlJobRequest::default() };
    client.control_job(request).await.expect("an open job can be cancelled");
}
