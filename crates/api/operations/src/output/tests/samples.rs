//! Protocol messages with every field set, for the comparison of the views.

use super::v1;

pub(super) fn id(byte: u8) -> Vec<u8> {
    vec![byte; 16]
}

pub(super) fn text(text: &str) -> String {
    text.to_owned()
}

pub(super) fn job() -> v1::Job {
    v1::Job {
        job_id: id(1),
        retry_of: id(2),
        workflow: text("billing/invoice:1.0.0"),
        site: text("plant-07"),
        state: text("failed"),
        reason: text("no robot fits"),
        node: text("node-1"),
        attempt: 2,
        created_ms: 1_000,
        started_ms: 2_000,
        ended_ms: 3_250,
        input: br#"{"b": 1, "a": [1.50, null]}"#.to_vec(),
        output: b"not JSON".to_vec(),
        error: br#"{"type": "t", "status": 500}"#.to_vec(),
        tasks: vec![task(), v1::Task::default()],
        priority: 15,
        tasks_next: Some(7),
        journal_length: 9,
        parent: id(3),
        queue: text("orders"),
        reference: text("order-17"),
        failures: 1,
        not_before_ms: 1_500,
        deadline_ms: 9_000,
        schedule: text("nightly"),
        failed_attempts: vec![failed_attempt()],
        resolution: Some(resolution()),
        open_approvals: 2,
        definition: Vec::new(),
        principal: text("user ann"),
        continues_ms: 8_000,
        cleanup_until_ms: 0,
        recalled_from: String::new(),
        deleted_ms: 0,
        unfinished_descendants: 0,
        approval_title: text("Pay?"),
        tasks_pending: false,
        scheduled_ms: 0,
        row: None,
        first_fields: Vec::new(),
        workflow_state: Vec::new(),
        progress: Vec::new(),
        continued_from: Vec::new(),
        continued_as: Vec::new(),
        current_job: Vec::new(),
        retry: None,
        for_workers: false,
    }
}

fn failed_attempt() -> v1::FailedAttempt {
    v1::FailedAttempt { number: 1, node: text("node-1"), at_ms: 2_500, error: br#"{"status": 503}"#.to_vec() }
}

fn resolution() -> v1::Resolution {
    v1::Resolution { kind: text("retried"), by: text("operator"), at_ms: 4_000, note: text("fixed"), retried_as: id(8) }
}

pub(super) fn task() -> v1::Task {
    v1::Task {
        task: text("/do/0/a"),
        name: text("a"),
        state: text("completed"),
        runs: 2,
        attempt: 3,
        node: text("node-1"),
        started_ms: 1_000,
        ended_ms: 2_000,
        input: br#"{"x": 1}"#.to_vec(),
        output: b"[2]".to_vec(),
        error: b"\"e\"".to_vec(),
        ..v1::Task::default()
    }
}

pub(super) fn chunk() -> v1::LogChunk {
    v1::LogChunk {
        task: text("/do/0/a"),
        stream: text("stdout"),
        text: text("one\ntwo"),
        at_ms: 1_000,
        node: text("node-1"),
        file: text("logs/a"),
        started_ms: 500,
    }
}

pub(super) fn record() -> v1::JournalRecord {
    let event = br#"{"event": "started", "atMs": 5}"#.to_vec();
    v1::JournalRecord { position: 4, node: text("node-1"), event, next_offset: None, shortened: None }
}

pub(super) fn node() -> v1::Node {
    v1::Node {
        node_id: id(4),
        name: text("node-1"),
        site: text("plant-07"),
        state: text("alive"),
        leader: true,
        voter: true,
        tags: vec![text("gpu"), text("linux")],
        slots: 8,
        slots_busy: 3,
        version: text("0.1.0"),
        address: text("10.0.0.7:7000"),
        http_address: text("10.0.0.7:8000"),
        without_copy: false,
        load_is_old: false,
        platform: text("linux"),
    }
}

pub(super) fn site(own: bool) -> v1::Site {
    v1::Site {
        name: text("plant-07"),
        group_id: id(5),
        epoch: 6,
        leader: text("node-1"),
        voters: vec![text("node-1")],
        learners: vec![text("node-2")],
        held: true,
        state: text("alive"),
        nodes: Some(2),
        heard_ms: 1_000,
        through: String::new(),
        disk_full: false,
        own,
        contacts: vec![text("10.0.0.7:7000")],
    }
}

pub(super) fn recovery() -> v1::RecoverSiteResponse {
    v1::RecoverSiteResponse {
        epoch: 2,
        doubtful_jobs: vec![text("a"), text("b")],
        doubtful_count: 12,
        recovered: true,
        applied_index: 40,
    }
}

pub(super) fn check() -> v1::Check {
    v1::Check {
        name: text("disk"),
        node: text("node-1"),
        result: text("warn"),
        detail: text("nearly full"),
        next_step: text("Free some space."),
    }
}

pub(super) fn status() -> v1::Status {
    v1::Status {
        fleet_id: id(6),
        node: text("node-1"),
        site: Some(site(true)),
        nodes: [(text("down"), 1), (text("alive"), 2)].into(),
        jobs: [(text("running"), 5), (text("queued"), 0)].into(),
        version: text("0.1.0"),
        health: text("degraded"),
        dev: true,
        now_ms: 1_000,
        checks: vec![check()],
        other_sites: vec![site(false)],
        shared_counts: Vec::new(),
    }
}

pub(super) fn token() -> v1::Token {
    v1::Token { token_id: text("17"), site: text("plant-07"), uses_left: 3, expires_ms: 1_000 }
}

pub(super) fn created_token() -> v1::CreateTokenResponse {
    v1::CreateTokenResponse { token: text("fleet1.x"), expires_ms: 1_000, token_id: text("17") }
}

pub(super) fn workflow() -> v1::Workflow {
    v1::Workflow {
        namespace: text("billing"),
        name: text("invoice"),
        version: text("1.0.0"),
        digest: vec![7; 32],
        file_bytes: 100,
        deployed_ms: 1_000,
        deployed_by: text("node-1"),
        file: b"document: {}\n".to_vec(),
        sites: vec![text("edge")],
        untrusted: true,
    }
}

pub(super) fn deployed() -> v1::DeployedWorkflow {
    v1::DeployedWorkflow {
        workflow: text("billing/invoice:1.0.0"),
        digest: vec![7; 32],
        is_new: true,
        schedule: text("created"),
        schedule_error: text("e"),
        ..Default::default()
    }
}

pub(super) fn event() -> v1::KeptEvent {
    let origin =
        Some(v1::EventOrigin { kind: text("trigger"), name: text("pay"), namespace: text("shop"), of_team: false });
    v1::KeptEvent {
        origin,
        place: 8,
        at_ms: 1_000,
        event: br#"{"type": "paid", "id": "1"}"#.to_vec(),
        site: text("plant-07"),
    }
}

pub(super) fn subscription() -> v1::Subscription {
    v1::Subscription { site: text("plant-07"), types: vec![text("paid")], read: Some(9), refusal: String::new() }
}

pub(super) fn outbox_job() -> v1::OutboxJob {
    v1::OutboxJob {
        job_id: id(1),
        workflow: text("billing/invoice:1.0.0"),
        site: text("plant-07"),
        state: text("transferring"),
        accepted: true,
        generation: 2,
        since_ms: 1_000,
        wish: text("recall"),
        reason: text("no link"),
    }
}
