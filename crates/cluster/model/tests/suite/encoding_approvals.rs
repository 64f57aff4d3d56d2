//! The bytes of commands and records about approvals, and the texts that the state machine writes.

use fleet_core::{Fence, SiteName, Timestamp};
use fleet_model::approvals::command::ApprovalCommand;
use fleet_model::approvals::record::{
    Approval, ApprovalRequest, ApprovalStep, ApprovalVerdict, Decision, EscalationLevel,
};
use fleet_model::command::Action;
use fleet_model::events::record::EventPlace;
use fleet_model::jobs::command::{Next, Records};
use fleet_model::jobs::record::{Ending, JournalMark, JournalRecord};
use fleet_store::Content;

use crate::encoding::{check_commands, check_in};
use crate::test_site::{job_id, node_id};

const COMMANDS: &str = include_str!("fixtures/commands-approvals.txt");
const RECORDS: &str = include_str!("fixtures/records-approvals.txt");

fn request() -> ApprovalRequest {
    let first = EscalationLevel { by: vec!["finance".to_owned()], within_ms: Some(1_000) };
    ApprovalRequest {
        approval: job_id(2),
        task: "/do/0/a".to_owned(),
        title: "Pay?".to_owned(),
        description: String::new(),
        form: Some(Content::inline("{}")),
        remind_ms: Some(60_000),
        levels: vec![first, EscalationLevel { by: Vec::new(), within_ms: None }],
    }
}

fn open() -> Approval {
    Approval {
        job: job_id(1),
        request: request(),
        number: 300,
        opened_at: Timestamp(1_000),
        level: 0,
        due: Some(Timestamp(2_000)),
        remind_at: Some(Timestamp(61_000)),
        decision: None,
    }
}

fn decided(verdict: ApprovalVerdict) -> Approval {
    let decision =
        Decision { verdict, by: "admin 7".to_owned(), at: Timestamp(3_000), note: "ok".to_owned(), is_override: true };
    Approval { level: 1, due: None, remind_at: None, decision: Some(decision), ..open() }
}

#[test]
fn approval_commands_keep_their_bytes() {
    let mark = JournalMark::ApprovalAsked(Box::new(request()));
    let records = vec![JournalRecord { node: Some(node_id(1)), mark, event: Content::inline("{}") }];
    let asks = Records { job: job_id(1), fence: Fence::mint(2, 300, 4), from: 2, records, next: Next::Continue };
    let decide = |is_granted, by: &str, note: &str, data: &'static str, is_override| {
        let (by, note) = (by.to_owned(), note.to_owned());
        let data = Content::inline(data);
        let decide = ApprovalCommand::Decide { approval: job_id(2), is_granted, by, note, data, is_override };
        Action::Approval(Box::new(decide))
    };
    check_commands(
        COMMANDS,
        vec![
            ("record-approval-asked", Action::Record(Box::new(asks))),
            ("decide-approval", decide(true, "admin 7", "ok", r#"{"n":1}"#, false)),
            ("override-approval", decide(false, "operator", "", "null", true)),
        ],
    );
}

#[test]
fn approval_records_keep_their_bytes() {
    check_in(RECORDS, "approval-open", &open());
    check_in(RECORDS, "approval-granted", &decided(ApprovalVerdict::Granted));
    check_in(RECORDS, "approval-denied", &decided(ApprovalVerdict::Denied));
    check_in(RECORDS, "approval-expired", &decided(ApprovalVerdict::Expired));
    check_in(RECORDS, "approval-withdrawn", &decided(ApprovalVerdict::Withdrawn));
    assert_eq!(RECORDS.lines().count(), 5, "a fixture without a test");
}

fn text(content: &Content) -> String {
    match content {
        Content::Inline(payload) => String::from_utf8(payload.as_slice().to_vec()).unwrap(),
        Content::Blob { .. } => panic!("a short text is inline"),
    }
}

/// Every member writes these texts into its state, so all programs must write the same.
#[test]
fn texts_of_approvals_never_change() {
    let error = |verdict| {
        let approval = decided(verdict);
        match approval.refusal(approval.decision.as_ref().unwrap()).unwrap() {
            Ending::Error(content) => text(&content),
            Ending::Output(_) => panic!("only a grant has an output"),
        }
    };
    let expected = |title: &str, detail: &str| {
        let type_uri = "https://serverlessworkflow.io/spec/1.0.0/errors/authorization";
        format!(r#"{{"type":"{type_uri}","status":403,"title":"{title}","detail":"{detail}"}}"#)
    };
    assert_eq!(error(ApprovalVerdict::Denied), expected("Approval denied", "`Pay?` was denied by admin 7: ok"));
    assert_eq!(error(ApprovalVerdict::Expired), expected("Approval expired", "nobody decided `Pay?` in time: ok"));

    let site: SiteName = "plant".parse().unwrap();
    let (id, job) = (job_id(2), job_id(1));
    let event = |step: ApprovalStep, approval: &Approval| {
        text(&step.event(id, approval, &site, EventPlace(7), Timestamp(1_000)).unwrap())
    };
    let expected = |word: &str, rest: &str| {
        format!(
            r#"{{"cloudEvent":{{"specversion":"1.0","id":"{id}/{word}/7","source":"/fleet/plant","type":"io.fleet.approval.{word}.v1","time":"1970-01-01T00:00:01.000Z","subject":"{job}","data":{{"approval":"{id}","job":"{job}","task":"/do/0/a","title":"Pay?",{rest}}}}}}}"#
        )
    };
    let rest = r#""approvers":["finance"],"level":0,"dueAt":"1970-01-01T00:00:02.000Z""#;
    assert_eq!(event(ApprovalStep::Requested, &open()), expected("requested", rest));
    let rest = r#""approvers":[],"level":1,"decision":{"state":"granted","by":"admin 7","note":"ok","override":true}"#;
    assert_eq!(event(ApprovalStep::Granted, &decided(ApprovalVerdict::Granted)), expected("granted", rest));
    let types = ApprovalStep::ALL.map(ApprovalStep::type_name).map(|name| name.replace("io.fleet.approval.", ""));
    let words = "requested.v1 granted.v1 denied.v1 expired.v1 escalated.v1 reminded.v1 withdrawn.v1";
    assert_eq!(types.join(" "), words);
    assert!(ApprovalStep::ALL.into_iter().all(|step| ApprovalStep::of_type(&step.type_name()) == Some(step)));
}
