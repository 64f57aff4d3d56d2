//! Jobs sent to another site: each runs once at its target and is visible at its source. A site that is down is waited
//! for.

use fleet_core::JobId;
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, read, until_state};
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, text, words};
use crate::harness::{wait, workflows};

const PLANT: &[&str] = &["--site", "plant", "--tag", "press"];

/// A fleet of two linked sites with one node each: node 0 at `default`, node 1 at `plant` with the tag `press`.
pub(crate) async fn two_sites(name: &str) -> Cluster {
    let mut cluster = Cluster::start(name, 1, 4).await;
    let plant = cluster.add_node(PLANT).await;
    assert_eq!(plant, 1);
    wait::until("a link", JOB_BOUND, || {
        let clients = [cluster.client_of(&[0]), cluster.client_of(&[1])];
        async move {
            for client in clients {
                let sites = client.list_sites(v1::ListSitesRequest {}).await.map_err(|error| error.to_string())?.sites;
                if !sites.iter().any(|site| !site.own && site.state == "alive") {
                    return Err(format!("{sites:?}"));
                }
            }
            Ok(())
        }
    })
    .await;
    cluster
}

/// Submits a job for `site`, or for any site whose robots have `tags`, and returns its id.
pub(crate) async fn submit_to(client: &FleetConnection, workflow: Vec<u8>, site: &str, tags: &[&str]) -> String {
    let request = v1::SubmitRequest {
        job_id: JobId::generate().as_bytes().to_vec(),
        workflow,
        site: site.to_owned(),
        tags: tags.iter().map(ToString::to_string).collect(),
        ..v1::SubmitRequest::default()
    };
    // A new site accepts jobs for other sites once it knows that its members support them.
    let id = wait::until("an accepted job", JOB_BOUND, || async {
        client.submit(request.clone()).await.map_err(|error| error.to_string())
    });
    JobId::from_slice(&id.await.job_id).expect("an id").to_string()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sent_job_runs_once_at_its_target_site() {
    let cluster = two_sites("transfers").await;
    let recorder = Recorder::start().await;
    let (here, there) = (cluster.client_of(&[0]), cluster.client_of(&[1]));
    for (prefix, site, tags) in [("named", "plant", &[][..]), ("tagged", "", &["press"][..])] {
        let job = submit_to(&here, workflows::calls(&recorder.url(), prefix, 2, 20), site, tags).await;
        let ended = until_state(&here, &job, "completed").await;
        assert_eq!((ended.site.as_str(), ended.node.as_str()), ("plant", "node-2"), "{ended:?}");
        let run = until_state(&there, &job, "completed").await;
        assert_eq!(run.output, ended.output);
        for step in 0..2 {
            assert_eq!(recorder.of_step(&format!("{prefix}{step}")).len(), 1);
        }
    }
    let outbox = here.list_outbox(v1::ListOutboxRequest::default()).await.expect("it responds");
    assert!(outbox.jobs.is_empty() && outbox.waiting == 0, "{outbox:?}");
    let unknown = v1::SubmitRequest {
        job_id: JobId::generate().as_bytes().to_vec(),
        workflow: workflows::set_only(),
        site: "nowhere".to_owned(),
        ..v1::SubmitRequest::default()
    };
    let refusal = here.submit(unknown).await.expect_err("there is no such site");
    assert!(refusal.message.contains("default, plant"), "{refusal}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn abandoned_job_that_was_being_cancelled_has_a_warning() {
    let mut cluster = two_sites("abandon-cancelled").await;
    cluster.nodes[1].kill();
    let operator = Operator::at(cluster.nodes[0].endpoint());
    for _ in 0..2 {
        submit_to(&cluster.client_of(&[0]), workflows::set_only(), "plant", &[]).await;
    }
    let cancelled = text(&operator.json(&words("outbox list")).await["jobs"][0]["jobId"]);
    operator.must(&["job", "cancel", &cancelled]).await;

    let abandoned = operator.run(&words("outbox abandon --site plant --yes")).await;
    assert_eq!(abandoned.stderr.matches("reports can miss it").count(), 1, "{abandoned:?}");
    assert!(abandoned.stderr.contains(&format!("job {cancelled} has ended")), "{abandoned:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn job_waits_for_its_site_through_restarts_of_both() {
    let mut cluster = two_sites("away").await;
    let recorder = Recorder::start().await;
    cluster.nodes[1].kill();
    let here = cluster.client_of(&[0]);
    let waiting = submit_to(&here, workflows::calls(&recorder.url(), "w", 2, 20), "plant", &[]).await;
    let abandoned = submit_to(&here, workflows::calls(&recorder.url(), "g", 1, 20), "plant", &[]).await;
    assert_eq!(read(&here, &waiting).await.expect("it responds").state, "transferring");
    let outbox = here.list_outbox(v1::ListOutboxRequest::default()).await.expect("it responds");
    assert_eq!((outbox.jobs.len(), outbox.waiting), (2, 2), "{outbox:?}");
    here.abandon_move(v1::AbandonRequest { job: abandoned.clone() }).await.expect("it comes back");
    assert_eq!(until_state(&here, &abandoned, "completed").await.site, "default");

    cluster.nodes[0].kill();
    for index in [0, 1] {
        cluster.start_node(index);
        cluster.wait_until_serving(index).await;
    }
    let here = cluster.client_of(&[0]);
    assert_eq!(until_state(&here, &waiting, "completed").await.site, "plant");
    for step in ["w0", "w1", "g0"] {
        assert_eq!(recorder.of_step(step).len(), 1, "{step}");
    }
}
