//! Compares every object, made from filled and from empty messages, with `tests/expected.txt`.

mod samples;

use fleet_core::Timestamp;
use fleet_protocol::pb::v1;
use samples::{id, text};
use serde::Serialize;

use crate::checks::views::Checks;
use crate::events::views::{Events, PublishedEvent, Subscriptions};
use crate::jobs::outbox::views::{AbandonedSite, MovedJob, Outbox};
use crate::jobs::views::{Job, JobJournal, JobLogs, Jobs, SubmittedJob};
use crate::members::nodes::views::{Node, Nodes, RemovedNode};
use crate::members::sites::views::{Recovery, RemovedSite, Site, Sites};
use crate::members::status::views::{Overview, Status, Version};
use crate::members::tokens::views::{CreatedToken, RevokedToken, Tokens};
use crate::workflows::views::validation::{FileReport, Problem, Severity, Validation};
use crate::workflows::views::{DeletedWorkflow, DeployedWorkflows, Workflow, Workflows};

/// One line for the object of a filled message and one for that of an empty message.
fn lines(command: &str, filled: impl Serialize, empty: impl Serialize) -> String {
    let (filled, empty) = (serde_json::to_string(&filled).unwrap(), serde_json::to_string(&empty).unwrap());
    format!("{command}: {filled}\n{command}, empty: {empty}\n")
}

fn jobs() -> String {
    let jobs =
        v1::ListJobsResponse { jobs: vec![samples::job(), v1::Job::default()], next: text("n"), searched: false };
    let recalled = v1::RecallResponse { job_id: id(1), state: text("transferring") };
    let records = [samples::record(), v1::JournalRecord::default()];
    let journal = v1::GetJournalResponse { records: records.to_vec(), total: 2, ..Default::default() };
    let chunks = [samples::chunk(), v1::LogChunk::default()];
    let (job, no_job) = (samples::job(), v1::Job::default());
    [
        lines(
            "submit",
            SubmittedJob::from(&v1::SubmitResponse { job_id: id(1), ..v1::SubmitResponse::default() }),
            SubmittedJob::from(&v1::SubmitResponse::default()),
        ),
        lines("job list", Jobs::from(&jobs), Jobs::from(&v1::ListJobsResponse::default())),
        lines("job get", Job::from(&job), Job::from(&no_job)),
        lines("job watch", Job::with_tasks(&job, &[samples::task()]), Job::with_tasks(&no_job, &[])),
        lines("job logs", JobLogs::from(&chunks[..]), JobLogs::from(&chunks[..0])),
        lines("job journal", JobJournal::new(&journal, &job.tasks), JobJournal::new(&Default::default(), &[])),
        lines("job recall", MovedJob::from(&recalled), MovedJob::from(&v1::RecallResponse::default())),
    ]
    .concat()
}

fn outbox() -> String {
    let jobs = vec![samples::outbox_job(), v1::OutboxJob::default()];
    let page = v1::ListOutboxResponse { jobs, next: id(1), waiting: 5 };
    let abandoned = v1::AbandonResponse { job_id: id(1), state: text("queued") };
    [
        lines("outbox list", Outbox::from(&page), Outbox::from(&v1::ListOutboxResponse::default())),
        lines("outbox abandon", MovedJob::from(&abandoned), MovedJob::from(&v1::AbandonResponse::default())),
        lines(
            "outbox abandon --site",
            AbandonedSite { site: text("plant-07"), jobs: 3 },
            AbandonedSite { site: text(""), jobs: 0 },
        ),
    ]
    .concat()
}

fn nodes_and_sites() -> String {
    let nodes = v1::ListNodesResponse { nodes: vec![samples::node(), v1::Node::default()] };
    let sites = v1::ListSitesResponse { sites: vec![samples::site(false), samples::site(true)] };
    let removed_node = v1::RemoveNodeRequest { node: text("node-1") };
    let removed_site = v1::RemoveSiteRequest { site: text("plant-07") };
    [
        lines("node list", Nodes::from(&nodes), Nodes::from(&v1::ListNodesResponse::default())),
        lines("node get", Node::from(&samples::node()), Node::from(&v1::Node::default())),
        lines("node remove", RemovedNode::from(&removed_node), RemovedNode::from(&v1::RemoveNodeRequest::default())),
        lines("site list", Sites::from(&sites), Sites::from(&v1::ListSitesResponse::default())),
        lines("site get", Site::from(&samples::site(true)), Site::from(&v1::Site::default())),
        lines("site remove", RemovedSite::from(&removed_site), RemovedSite::from(&v1::RemoveSiteRequest::default())),
        lines(
            "site recover",
            Recovery::from(&samples::recovery()),
            Recovery::from(&v1::RecoverSiteResponse::default()),
        ),
    ]
    .concat()
}

fn tokens() -> String {
    let tokens = v1::ListTokensResponse { tokens: vec![samples::token(), v1::Token::default()] };
    let created = samples::created_token();
    let revoked = v1::RevokeTokenRequest { token_id: text("17") };
    [
        lines("token create", CreatedToken::from(&created), CreatedToken::from(&v1::CreateTokenResponse::default())),
        lines("token list", Tokens::from(&tokens), Tokens::from(&v1::ListTokensResponse::default())),
        lines("token revoke", RevokedToken::from(&revoked), RevokedToken::from(&v1::RevokeTokenRequest::default())),
    ]
    .concat()
}

fn workflows() -> String {
    let deployed = [samples::deployed(), v1::DeployedWorkflow::default()];
    let workflows = [samples::workflow(), v1::Workflow::default()];
    let deleted =
        v1::DeleteWorkflowRequest { namespace: text("billing"), name: text("invoice"), version: text("1.0.0") };
    let none = v1::DeleteWorkflowRequest::default();
    [
        lines("workflow deploy", DeployedWorkflows::from(&deployed[..]), DeployedWorkflows::from(&deployed[..0])),
        lines("workflow list", Workflows::from(&workflows[..]), Workflows::from(&workflows[..0])),
        lines("workflow get", Workflow::with_file(&workflows[0]), Workflow::with_file(&workflows[1])),
        lines("workflow export", Workflows::with_files(&workflows[..1]), Workflows::with_files(&[])),
        lines("workflow delete", DeletedWorkflow::from(&deleted), DeletedWorkflow::from(&none)),
    ]
    .concat()
}

fn events() -> String {
    let event = br#"{"specversion": "1.0", "id": "1", "source": "/fleetctl", "type": "paid"}"#.to_vec();
    let (request, response) = (v1::PublishEventRequest { event }, v1::PublishEventResponse { place: 8 });
    let events = v1::ListEventsResponse {
        events: vec![samples::event(), v1::KeptEvent::default()],
        next: 8,
        last: 9,
        group_id: id(5),
        epoch: 1,
        warnings: Vec::new(),
    };
    let subscriptions =
        v1::ListSubscriptionsResponse { subscriptions: vec![samples::subscription(), v1::Subscription::default()] };
    [
        lines(
            "event publish",
            PublishedEvent::new(&request, &response),
            PublishedEvent::new(&v1::PublishEventRequest::default(), &v1::PublishEventResponse::default()),
        ),
        lines("event list", Events::from(&events), Events::from(&v1::ListEventsResponse::default())),
        lines(
            "event subscriptions",
            Subscriptions::from(&subscriptions),
            Subscriptions::from(&v1::ListSubscriptionsResponse::default()),
        ),
    ]
    .concat()
}

fn status() -> String {
    let (status, no_status) = (samples::status(), v1::Status::default());
    let (node, job) = (samples::node(), samples::job());
    let overview = Overview {
        at: Timestamp(1_000).to_string(),
        status: Status::from(&status),
        nodes: vec![Node::from(&node)],
        jobs: Some(vec![Job::from(&job)]),
    };
    let checks = v1::RunDoctorResponse { checks: vec![samples::check(), v1::Check::default()] };
    [
        lines("status", Status::from(&status), Status::from(&no_status)),
        lines(
            "top",
            overview,
            Overview { at: Timestamp(0).to_string(), status: Status::from(&no_status), nodes: Vec::new(), jobs: None },
        ),
        lines("doctor", Checks::from(&checks), Checks::from(&v1::RunDoctorResponse::default())),
    ]
    .concat()
}

fn without_a_fleet() -> String {
    let problem = |severity| Problem { pointer: String::new(), line: 1, column: 1, severity, message: text("wrong") };
    let files = vec![
        FileReport::new("a.yaml", vec![problem(Severity::Error)]),
        FileReport::new("b.yaml", vec![problem(Severity::Warning)]),
        FileReport::new("c.yaml", Vec::new()),
    ];
    [
        lines("validate", Validation::new(files), Validation::new(Vec::new())),
        lines("version", Version { version: text("0.1.0") }, Version { version: text("") }),
    ]
    .concat()
}

#[test]
fn objects_keep_their_keys_order_and_nulls() {
    let all = [jobs(), outbox(), nodes_and_sites(), tokens(), workflows(), events(), status(), without_a_fleet()];
    let (now, expected) = (all.concat(), include_str!("tests/expected.txt"));
    for (now, expected) in now.lines().zip(expected.lines()) {
        assert_eq!(now, expected);
    }
    assert_eq!(now.lines().count(), expected.lines().count());
}
