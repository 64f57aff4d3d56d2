//! Requests with invalid fields, by method.

use fleet_core::ErrorKind::{Conflict, FailedPrecondition, InvalidInput, NotFound};
use fleet_core::{ErrorKind, JobId};
use fleet_protocol::pb::v1;

use crate::bad_input::fixture::{Fixture, Response};
use crate::harness::workflows;

fn submit() -> v1::SubmitRequest {
    let job_id = JobId::generate().as_bytes().to_vec();
    v1::SubmitRequest { job_id, workflow: workflows::set_only(), ..v1::SubmitRequest::default() }
}

pub(crate) async fn check(fixture: &mut Fixture) {
    check_submits(fixture).await;
    check_reads(fixture).await;
    check_changes(fixture).await;
    check_control(fixture).await;
    check_nodes(fixture).await;
    check_tokens(fixture).await;
}

async fn check_submits(fixture: &mut Fixture) {
    let ended = fixture.ended_job.as_bytes().to_vec();
    let other = workflows::document("other", &serde_json::json!([{ "a": { "set": { "a": 1 } } }]));
    let rows: [(&str, v1::SubmitRequest, ErrorKind, &str); 8] = [
        ("without an id", v1::SubmitRequest { job_id: Vec::new(), ..submit() }, InvalidInput, "16 bytes"),
        ("with a short id", v1::SubmitRequest { job_id: vec![7; 15], ..submit() }, InvalidInput, "16 bytes"),
        (
            "an id that is taken",
            v1::SubmitRequest { job_id: ended, workflow: other, ..submit() },
            Conflict,
            "different content",
        ),
        ("without a workflow", v1::SubmitRequest { workflow: Vec::new(), ..submit() }, InvalidInput, "empty"),
        ("an input cut off", v1::SubmitRequest { input: b"[1,".to_vec(), ..submit() }, InvalidInput, "not JSON"),
        (
            "a priority of 4 billion",
            v1::SubmitRequest { priority: Some(u32::MAX), ..submit() },
            InvalidInput,
            "priority",
        ),
        (
            "65 tags",
            v1::SubmitRequest { tags: (0..65).map(|n| format!("t{n}")).collect(), ..submit() },
            InvalidInput,
            "tags",
        ),
        ("another site", v1::SubmitRequest { site: "mars".to_owned(), ..submit() }, NotFound, "mars"),
    ];
    for (name, request, kind, word) in rows {
        let response = fixture.operator.submit(request).await;
        fixture.expect_error(&format!("submit: {name}"), response, kind, word).await;
    }
}

async fn check_reads(fixture: &mut Fixture) {
    let unknown = JobId::generate().to_string();
    for (name, job, word) in [
        ("no id", "", "job ``"),
        ("an unknown id", unknown.as_str(), unknown.as_str()),
        ("an invalid id", "no-such-job", "no-such-job"),
        ("an id too long", &"0".repeat(40), "does not exist"),
    ] {
        let job = job.to_owned();
        let response = fixture
            .operator
            .get_job(v1::GetJobRequest { job: job.clone(), brief: false, ..v1::GetJobRequest::default() })
            .await;
        fixture.expect_error(&format!("get job: {name}"), response, NotFound, word).await;
        let response = fixture.operator.watch_job(v1::WatchJobRequest { job, ..v1::WatchJobRequest::default() }).await;
        fixture.expect_error(&format!("watch job: {name}"), response, NotFound, word).await;
    }
    let request = v1::GetJournalRequest { job: unknown.clone(), from: u32::MAX, ..Default::default() };
    let response = fixture.operator.get_journal(request).await;
    fixture.expect_error("get journal: an unknown id", response, NotFound, &unknown).await;
    let response = fixture.operator.get_live_logs(v1::GetLiveLogsRequest { job: unknown.clone(), from: None }).await;
    fixture.expect_error("get logs: an unknown id", response, NotFound, &unknown).await;
    let base = v1::ListJobsRequest::default;
    for (name, request, word) in [
        ("an unknown state", v1::ListJobsRequest { states: vec!["asleep".to_owned()], ..base() }, "asleep"),
        ("a page too large", v1::ListJobsRequest { limit: 1_001, ..base() }, "1000"),
        ("an invalid page", v1::ListJobsRequest { page: "last".to_owned(), ..base() }, "last"),
    ] {
        let response = fixture.operator.list_jobs(request).await;
        fixture.expect_error(&format!("list jobs: {name}"), response, InvalidInput, word).await;
    }
}

async fn check_changes(fixture: &mut Fixture) {
    let change = |filter: v1::JobFilter, action: v1::JobsAction| v1::ChangeJobsRequest {
        filter: Some(filter),
        action: action.into(),
        ..v1::ChangeJobsRequest::default()
    };
    let unknown_state = v1::JobFilter { states: vec!["asleep".to_owned()], ..v1::JobFilter::default() };
    for (name, request, word) in [
        ("no action", change(v1::JobFilter::default(), v1::JobsAction::Unspecified), "no action"),
        ("all jobs", change(v1::JobFilter::default(), v1::JobsAction::Cancel), "no condition"),
        ("an unknown state", change(unknown_state, v1::JobsAction::Cancel), "asleep"),
    ] {
        let response = fixture.operator.change_jobs(request).await;
        fixture.expect_error(&format!("change jobs: {name}"), response, InvalidInput, word).await;
    }
}

async fn check_control(fixture: &mut Fixture) {
    let ended = fixture.ended_job.to_string();
    let control = |job: &str, action: i32| v1::ControlJobRequest {
        job: job.to_owned(),
        action,
        ..v1::ControlJobRequest::default()
    };
    let cancel = v1::JobAction::Cancel.into();
    for (name, request, kind, word) in [
        ("no action", control(&ended, 0), InvalidInput, "no action"),
        ("an unknown action", control(&ended, 77), InvalidInput, "no action"),
        ("an ended job", control(&ended, cancel), FailedPrecondition, "ended"),
        ("resume of an ended job", control(&ended, v1::JobAction::Resume.into()), FailedPrecondition, "ended"),
        ("no job", control("", cancel), NotFound, "job ``"),
    ] {
        let response = fixture.operator.control_job(request).await;
        fixture.expect_error(&format!("control job: {name}"), response, kind, word).await;
    }
    let retry = |job: &str, new_job_id: Vec<u8>| v1::RetryJobRequest { job: job.to_owned(), new_job_id, from: None };
    let fresh = || JobId::generate().as_bytes().to_vec();
    for (name, request, kind, word) in [
        ("a short id", retry(&ended, vec![1, 2, 3]), InvalidInput, "16 bytes"),
        ("an unknown job", retry("ffffffff", fresh()), NotFound, "ffffffff"),
        ("onto itself", retry(&ended, fixture.ended_job.as_bytes().to_vec()), Conflict, "different content"),
    ] {
        let response = fixture.operator.retry_job(request).await;
        fixture.expect_error(&format!("retry job: {name}"), response, kind, word).await;
    }
}

async fn check_nodes(fixture: &mut Fixture) {
    for node in ["", "node-99"] {
        let request = v1::DrainNodeRequest { node: node.to_owned(), drain: true, deadline_ms: Some(u64::MAX) };
        let response = fixture.operator.drain_node(request).await;
        fixture.expect_error(&format!("drain node `{node}`"), response, NotFound, &format!("node `{node}`")).await;
        let response = fixture.operator.remove_node(v1::RemoveNodeRequest { node: node.to_owned() }).await;
        fixture.expect_error(&format!("remove node `{node}`"), response, NotFound, &format!("node `{node}`")).await;
    }
    let response = fixture.operator.remove_node(v1::RemoveNodeRequest { node: "node-1".to_owned() }).await;
    fixture.expect_error("remove node: the leader", response, FailedPrecondition, "it leads the site").await;
    let recover =
        |site: &str, accept_loss| v1::RecoverSiteRequest { site: site.to_owned(), accept_loss, release_hold: false };
    for (name, request, kind, word) in [
        ("another site", recover("mars", true), InvalidInput, "mars"),
        ("of a healthy site, without accepting the loss", recover("default", false), FailedPrecondition, "leads it"),
        ("of a healthy site", recover("default", true), FailedPrecondition, "leads it"),
    ] {
        let response = fixture.operator.recover_site(request).await;
        fixture.expect_error(&format!("recover site: {name}"), response, kind, word).await;
    }
}

async fn check_tokens(fixture: &mut Fixture) {
    let create = |ttl_ms, uses, site: &str| v1::CreateTokenRequest { ttl_ms, uses, site: site.to_owned() };
    for (name, request, word) in [
        ("without an end", create(Some(u64::MAX), 1, ""), "30 days"),
        ("for no time", create(Some(0), 1, ""), "more than 0 s"),
        ("for everyone", create(None, u32::MAX, ""), "1000 nodes"),
        ("for an invalid site name", create(None, 1, "Mars!"), "not a site name"),
    ] {
        let response = fixture.operator.create_token(request).await;
        fixture.expect_error(&format!("create token: {name}"), response, InvalidInput, word).await;
    }
    for id in ["", "zzz", "0000000000000000"] {
        let response: Response =
            fixture.operator.revoke_token(v1::RevokeTokenRequest { token_id: id.to_owned() }).await.into();
        fixture.expect_error(&format!("revoke token `{id}`"), response, NotFound, "token").await;
    }
}
