//! Requests about jobs and nodes of another site: the node forwards them, or refuses with a clear error.

use fleet_core::{ErrorKind, JobId};
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;

use crate::cluster::transfers::{submit_to, two_sites};
use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, read, until_state};
use crate::harness::recorder::Recorder;
use crate::harness::{wait, workflows};

async fn control(client: &FleetConnection, job: &str, action: v1::JobAction) -> v1::Job {
    let request_id = JobId::generate().as_bytes().to_vec();
    let request = v1::ControlJobRequest { job: job.to_owned(), action: action.into(), request_id };
    client.control_job(request).await.unwrap_or_else(|error| panic!("{action:?} of {job}: {error}"))
}

async fn journal(client: &FleetConnection, job: &str) -> Result<Vec<v1::JournalRecord>, fleet_core::Error> {
    let request = v1::GetJournalRequest { job: job.to_owned(), ..Default::default() };
    Ok(client.get_journal(request).await?.records)
}

/// Follows `job` to its end and returns the reported states and tasks.
async fn follow(client: &FleetConnection, job: &str) -> (Vec<String>, Vec<String>) {
    let request = v1::WatchJobRequest { job: job.to_owned(), tasks: true };
    let mut watch = client.watch_job(request).await.expect("it can be followed");
    let (mut states, mut tasks) = (Vec::new(), Vec::new());
    while let Some(change) = watch.next().await.expect("the watch lasts until the job ends") {
        states.extend(change.job.map(|job| job.state));
        tasks.extend(change.tasks.into_iter().map(|task| format!("{} {}", task.name, task.state)));
    }
    (states, tasks)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: two sites"]
async fn job_at_another_site_is_controlled_from_its_source() {
    let mut cluster = two_sites("across").await;
    let recorder = Recorder::start().await;
    let (here, there) = (cluster.client_of(&[0]), cluster.client_of(&[1]));
    let waits = submit_to(&here, workflows::wait_then_call(&recorder.url(), "w", 600_000), "plant", &[]).await;
    until_state(&there, &waits, "waiting").await;
    until_state(&here, &waits, "waiting").await;
    assert_eq!(control(&here, &waits, v1::JobAction::Pause).await.state, "suspended");
    until_state(&there, &waits, "suspended").await;
    control(&here, &waits, v1::JobAction::Resume).await;
    until_state(&there, &waits, "waiting").await;
    let records = journal(&here, &waits).await.expect("the other site has the job");
    assert!(!records.is_empty() && records == journal(&there, &waits).await.expect("it has it"));
    let logs = v1::GetLiveLogsRequest { job: waits.clone(), from: None };
    here.get_live_logs(logs).await.expect("the other site has the logs");

    let watching = tokio::spawn({
        let (here, waits) = (here.clone(), waits.clone());
        async move { follow(&here, &waits).await }
    });
    control(&here, &waits, v1::JobAction::Cancel).await;
    let (states, tasks) = watching.await.expect("it does not panic");
    assert_eq!(states.last().map(String::as_str), Some("cancelled"), "{states:?}");
    assert!(!tasks.is_empty(), "tasks at the other site are reported");
    let again = JobId::generate();
    let request = v1::RetryJobRequest { job: waits.clone(), new_job_id: again.as_bytes().to_vec(), from: None };
    here.retry_job(request).await.expect("it goes there again");
    until_state(&there, &again.to_string(), "waiting").await;

    cluster.nodes[1].kill();
    let error = wait::until("the plant to be unreachable", JOB_BOUND, || async {
        match journal(&here, &again.to_string()).await {
            Err(error) if error.kind == ErrorKind::Unavailable && error.message.contains("last contact") => Ok(error),
            other => Err(format!("{other:?}")),
        }
    })
    .await;
    assert!(error.message.contains("site plant"), "{error}");
    let seen = read(&here, &again.to_string()).await.expect("its last known state is here");
    assert!(seen.reason.contains("ago, the last contact with plant"), "{}", seen.reason);
    let waiting = submit_to(&here, workflows::set_only(), "plant", &[]).await;
    let seen = read(&here, &waiting).await.expect("it is here");
    assert!(seen.reason.contains("sent when the site is connected"), "{}", seen.reason);
    let outbox = here.list_outbox(v1::ListOutboxRequest::default()).await.expect("it responds");
    assert!(outbox.jobs.iter().all(|job| job.reason.contains("last contact")), "{outbox:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_that_name_a_site_are_handled_there() {
    let cluster = two_sites("across-named").await;
    let recorder = Recorder::start().await;
    let there = cluster.client_of(&[1]);
    let plant = cluster.client_of(&[0]).at_site("plant").expect("a name");
    let job = submit_to(&there, workflows::calls(&recorder.url(), "c", 3, 1_500), "", &[]).await;
    let (states, tasks) = follow(&plant, &job).await;
    assert_eq!(states.last().map(String::as_str), Some("completed"), "{states:?}");
    let ended = tasks.iter().filter(|task| task.ends_with("completed")).count();
    assert!(ended >= 3, "each task's end is reported: {tasks:?}");
    let unknown = v1::WatchJobRequest { job: JobId::generate().to_string(), tasks: false };
    let refusal = plant.watch_job(unknown).await.expect_err("there is no such job");
    assert_eq!(refusal.kind, ErrorKind::NotFound);

    let drain = |drain| v1::DrainNodeRequest { node: "node-2".to_owned(), drain, deadline_ms: None };
    assert_eq!(plant.drain_node(drain(true)).await.expect("it is drained").state, "draining");
    assert_eq!(plant.drain_node(drain(false)).await.expect("it is back").state, "alive");
    let request = v1::RemoveNodeRequest { node: "node-2".to_owned() };
    let refusal = plant.remove_node(request).await.expect_err("not from another site");
    assert_eq!(refusal.kind, ErrorKind::Unsupported);
    assert!(refusal.message.contains("that site's membership"), "{refusal}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn idempotency_key_is_one_job_per_site_at_any_node() {
    let cluster = two_sites("across-keys").await;
    let (here, there) = (cluster.client_of(&[0]), cluster.client_of(&[1]));
    let keyed = |client: FleetConnection, key: &'static str, input: &'static [u8]| async move {
        let request = v1::SubmitRequest {
            workflow: workflows::set_only(),
            input: input.to_vec(),
            site: "plant".to_owned(),
            idempotency_key: key.to_owned(),
            ..v1::SubmitRequest::default()
        };
        wait::until(&format!("a response for {key}"), JOB_BOUND, || async {
            match client.submit(request.clone()).await {
                Err(error) if error.kind.is_retryable() => Err(error.to_string()),
                response => {
                    Ok(response.map(|accepted| JobId::from_slice(&accepted.job_id).expect("an id").to_string()))
                }
            }
        })
        .await
    };
    for (key, first, second) in [("across first", &here, &there), ("there first", &there, &here)] {
        let job = keyed(first.clone(), key, b"1").await.expect("it is accepted");
        until_state(first, &job, "completed").await;
        assert_eq!(keyed(second.clone(), key, b"1").await.expect("it is known"), job, "{key}");
        assert_eq!(until_state(&here, &job, "completed").await.site, "plant", "{key}");
        let other = keyed(there.clone(), key, b"2").await.expect_err("other content");
        assert_eq!(other.kind, ErrorKind::Conflict, "{key}: {other}");
        let other = keyed(here.clone(), key, b"2").await.expect_err("other content");
        assert_eq!(other.kind, ErrorKind::Conflict, "{key}: {other}");
    }
    // A key that only the other site knows is resolved there.
    let job = keyed(there.clone(), "only there", b"1").await.expect("it is accepted");
    until_state(&there, &job, "completed").await;
    assert_eq!(keyed(here.clone(), "only there", b"2").await.expect("this site does not know the key yet"), job);
    let failed = until_state(&here, &job, "failed").await;
    assert!(failed.reason.contains("another job of this id"), "{}", failed.reason);
    assert_eq!(read(&there, &job).await.expect("it stays").state, "completed");
    let local = v1::SubmitRequest {
        workflow: workflows::set_only(),
        idempotency_key: "only there".to_owned(),
        ..v1::SubmitRequest::default()
    };
    let own = here.submit(local).await.expect("it is accepted").job_id;
    assert_ne!(JobId::from_slice(&own).expect("an id").to_string(), job, "the same key at two sites is two jobs");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn job_avoids_sites_that_forbid_its_http_host() {
    let mut cluster = Cluster::start_secured("across-hosts", 1, 4).await;
    let recorder = Recorder::start().await;
    let config = cluster.write_config("robot: { allow: { http: [\"*.example\"] } }\n");
    let token = cluster.token_for("plant", 2).await;
    for _ in 0..2 {
        let index = cluster.prepare_node(Some(token.clone()));
        let arguments = ["--site", "plant", "--tag", "press", "--config", &config];
        cluster.nodes[index].extra_arguments = arguments.map(str::to_owned).to_vec();
        cluster.start_node_with_seeds(index, &[0]);
        cluster.wait_until_serving(index).await;
    }
    let here = cluster.client_of(&[0]);
    let sent = submit_to(&here, workflows::calls(&recorder.url(), "s", 1, 0), "plant", &[]).await;
    let declined = until_state(&here, &sent, "failed").await;
    assert!(declined.reason.starts_with("came back from site plant"), "it runs only there: {declined:?}");
    let new_job_id = fleet_core::JobId::generate().as_bytes().to_vec();
    let retried = here.retry_job(v1::RetryJobRequest { job: sent, new_job_id, from: None }).await.unwrap().job_id;
    let retried = fleet_protocol::text::job_id(&retried).unwrap();
    assert_eq!(until_state(&here, &retried, "failed").await.reason, declined.reason, "its retry goes there too");
    // The plant is linked and has reported what its robots may do, so this job stays here.
    let tagged = submit_to(&here, workflows::calls(&recorder.url(), "t", 1, 0), "", &["press"]).await;
    let seen = until_state(&here, &tagged, "queued").await;
    assert_eq!(seen.site, "default");
    assert!(seen.reason.contains("no robot has the tag `press`"), "{}", seen.reason);
}
