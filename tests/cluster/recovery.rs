//! A site that lost its majority: it is recovered from the remaining copy, and the lost nodes rejoin by themselves.

use std::time::Duration;

use fleet_core::{ErrorKind, JobId};
use fleet_protocol::pb::v1;
use serde_json::Value;

use crate::harness::cluster::Cluster;
use crate::harness::history::History;
use crate::harness::jobs::read;
use crate::harness::judge::finish_and_judge;
use crate::harness::recorder::Recorder;
use crate::harness::wait;

const BOUND: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recovered_site_holds_its_jobs_until_lost_voters_return() {
    let mut cluster = Cluster::start("rejoin", 3, 4).await;
    let recorder = Recorder::start().await;
    let mut history = History::default();
    // A node stores its applied state together with the next log entry. So every node has the end of the first job on
    // disk, while a killed node may have the end of the second job only as commands that it had not applied.
    for prefix in ["first", "second"] {
        history.submit_calls(&cluster.client(), &recorder, prefix, 1, 0).await;
        finish_and_judge(&cluster, &history, &recorder, BOUND).await;
    }
    // A follower remains, so that it also has to forget the dead leader.
    let remaining = (cluster.leader(&[0, 1, 2]).await + 1) % 3;
    let lost: Vec<usize> = (0..3).filter(|index| *index != remaining).collect();
    let last = cluster.patient_client_of(remaining);
    let recover = |accept_loss| {
        let last = last.clone();
        let request = v1::RecoverSiteRequest { site: "default".to_owned(), accept_loss, release_hold: false };
        async move { last.recover_site(request).await }
    };
    let refused = recover(true).await.expect_err("all three nodes are alive");
    assert_eq!(refused.kind, ErrorKind::FailedPrecondition, "{refused}");

    for index in &lost {
        cluster.nodes[*index].kill();
    }
    wait::until("the dead leader to be forgotten", BOUND, || async {
        let status = last.get_status(v1::GetStatusRequest {}).await.map_err(|error| error.to_string())?;
        let leader = status.site.map(|site| site.leader).unwrap_or_default();
        if leader.is_empty() && status.health == "degraded" { Ok(()) } else { Err(format!("led by `{leader}`")) }
    })
    .await;
    let preview = wait::until("the majority to count as lost", BOUND, || async {
        recover(false).await.map_err(|error| error.to_string())
    })
    .await;
    assert!(!preview.recovered && preview.epoch == 2, "{preview:?}");
    let status = last.get_status(v1::GetStatusRequest {}).await.expect("the node still responds");
    assert_eq!(status.site.expect("it has a site").epoch, 1, "a preview changes nothing");
    wait::until("the recovery to be accepted", BOUND, || async {
        match recover(true).await {
            Ok(recovered) => {
                assert!(recovered.recovered, "{recovered:?}");
                Ok(())
            }
            // On a slow disk, the client does not wait for the response, and the node refuses to recover twice.
            Err(error) => match last.get_status(v1::GetStatusRequest {}).await {
                Ok(status) if status.site.as_ref().is_some_and(|site| site.epoch == 2) => Ok(()),
                _ => Err(error.to_string()),
            },
        }
    })
    .await;

    until_site(&last, "held with one voter", |site| site.held && site.voters.len() == 1).await;
    let kept = last.list_jobs(v1::ListJobsRequest::default()).await.expect("the new group responds").jobs;
    assert_eq!(kept.len(), 2, "the jobs of this copy are kept: {kept:?}");
    let (held, _) = history.submit_calls(&last, &recorder, "held", 1, 0).await;
    assert_eq!(read(&last, held).await.expect("it exists").state, "queued", "a held site starts no job");

    for index in &lost {
        cluster.start_node(*index);
    }
    until_site(&last, "whole again without a hold", |site| !site.held && site.voters.len() == 3).await;
    for index in &lost {
        let node = &cluster.nodes[*index];
        let file = node.data_dir.join("before-epoch-2.jsonl");
        let text = std::fs::read_to_string(&file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        assert_complete(&text, history.submits[0].0, history.submits[1].0);
    }
    history.submit_calls(&cluster.client_of(&lost[..1]), &recorder, "after", 1, 0).await;
    finish_and_judge(&cluster, &history, &recorder, BOUND).await;
}

/// Waits until the recovered site has a leader and meets the condition `what`.
async fn until_site(client: &fleet_protocol::FleetConnection, what: &str, is_met: impl Fn(&v1::Site) -> bool) {
    wait::until(&format!("the site to be {what}"), BOUND * 2, || async {
        let site = client.get_status(v1::GetStatusRequest {}).await.map_err(|error| error.to_string())?.site;
        let site = site.ok_or_else(|| "no site".to_owned())?;
        let is_ready = site.epoch == 2 && !site.leader.is_empty() && is_met(&site);
        if is_ready { Ok(()) } else { Err(format!("{site:?}")) }
    })
    .await;
}

/// Checks the file in which a node saved its replaced copy: a head, the first job as it ended, and all of the second
/// job, applied or not.
fn assert_complete(text: &str, first: JobId, second: JobId) {
    let lines: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).expect("each line is JSON")).collect();
    let of = |job: JobId| lines.iter().filter(|line| line["jobId"] == job.to_string()).collect::<Vec<_>>();
    let (first, second) = (of(first), of(second));
    assert_eq!((first.len(), lines.len()), (1, 2 + second.len()), "the head and the two jobs: {text}");
    assert_eq!((&first[0]["state"], &first[0]["journalRecords"]), (&"completed".into(), &2.into()), "{text}");
    let applied = second.iter().find_map(|line| line["journalRecords"].as_u64()).unwrap_or(0);
    let unapplied: u64 = second.iter().filter_map(|line| line["records"].as_u64()).sum();
    assert!(applied + unapplied >= 2, "the start and the end of the second job's call: {text}");
}
