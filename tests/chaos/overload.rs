//! Three nodes beside 60 busy processes of the same priority, with and without patience.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::{StreamExt, stream};

use crate::chaos::saturated::Burners;
use crate::harness::cluster::Cluster;
use crate::harness::jobs::read;
use crate::harness::recorder::Recorder;
use crate::harness::seed::sized;
use crate::harness::tool::{Operator, words};
use crate::harness::wait::until;
use crate::harness::workflows::calls;

/// Time limit for a step on the overloaded machine.
const OVERLOAD_BOUND: Duration = Duration::from_secs(600);

fn job_count() -> usize {
    sized(40, 200, 200)
}

/// Submits jobs of one call each under the load, which is still running afterwards.
async fn submit_under_load(cluster: &Cluster, recorder: &Recorder) -> (Vec<String>, Burners) {
    let file = cluster.root().join("pay.json");
    std::fs::write(&file, calls(&recorder.url(), "pay", 1, 500)).expect("the directory is writable");
    let file = file.display().to_string();
    let endpoints: Vec<String> = cluster.nodes.iter().map(|node| node.endpoint()).collect();
    let operator = Operator::at(endpoints.join(","));

    let burners = Burners::start(60);
    let submit = |number: usize| {
        let (operator, file) = (&operator, &file);
        async move {
            let arguments = ["submit", file, "--idempotency-key", &number.to_string()];
            until("a job to be accepted", OVERLOAD_BOUND, || operator.try_run(&arguments)).await.trim().to_owned()
        }
    };
    (stream::iter(0..job_count()).map(submit).buffered(8).collect().await, burners)
}

async fn until_all_completed(cluster: &Cluster, jobs: &[String]) {
    let client = cluster.client();
    for job in jobs {
        until("a job to complete", OVERLOAD_BOUND, || async {
            let state = read(&client, job).await?.state;
            assert_ne!(state, "dead_lettered", "{job}");
            if state == "completed" { Ok(()) } else { Err(state) }
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: overloads the machine"]
async fn patient_site_repeats_no_call_under_overload() {
    let (cluster, recorder) = (Cluster::start("patience-overload", 3, 8).await, Recorder::start().await);
    Operator::at(cluster.nodes[0].endpoint()).until_accepted(&words("site patience 10")).await;

    let (jobs, _burners) = submit_under_load(&cluster, &recorder).await;
    until_all_completed(&cluster, &jobs).await;
    assert_eq!(recorder.requests().len(), jobs.len(), "each call is sent once");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: overloads the machine"]
async fn default_site_loses_no_job_under_overload() {
    let (cluster, recorder) = (Cluster::start("patience-default", 3, 8).await, Recorder::start().await);
    let (jobs, burners) = submit_under_load(&cluster, &recorder).await;
    drop(burners);

    until_all_completed(&cluster, &jobs).await;
    let keys: BTreeSet<String> = recorder.requests().into_iter().map(|request| request.key).collect();
    eprintln!("{} calls for {} jobs", recorder.requests().len(), jobs.len());
    assert_eq!(keys.len(), jobs.len(), "a repeated call has the key of the first");
}
