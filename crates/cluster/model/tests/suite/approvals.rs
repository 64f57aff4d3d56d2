//! Approvals: a record opens one, its job waits without a slot, and the first decision ends it.

use fleet_core::limits::{APPROVALS_PER_ENTRY_MAX, PURGED_ROWS_PER_ENTRY_MAX};
use fleet_core::{Digest, JobId, Timestamp};
use fleet_model::approvals::command::ApprovalCommand;
use fleet_model::approvals::record::{Approval, ApprovalRequest, ApprovalVerdict, EscalationLevel};
use fleet_model::approvals::tables::{APPROVAL_TIMES, APPROVALS, OPEN_APPROVALS};
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::events::tables::EVENTS;
use fleet_model::jobs::children;
use fleet_model::jobs::children::ChildState;
use fleet_model::jobs::command::Next;
use fleet_model::jobs::listing::Found;
use fleet_model::jobs::record::{Ending, JobState, JournalMark, JournalRecord, Reason, StopCause};
use fleet_model::jobs::tables::{CHILDREN, JOB_ENDINGS};
use fleet_model::{approvals, jobs};
use fleet_store::tables::{BLOB_USES, blob_uses};
use fleet_store::{Content, StateRead};

use crate::children::{PARKED, leaves, records};
use crate::test_site::{TestSite, check_approval_indexes, check_consistency, complete};

/// The question of the task at `path`. `levels` has the time of each level.
pub(crate) fn request(job: JobId, path: &str, levels: &[Option<u64>], remind_ms: Option<u64>) -> ApprovalRequest {
    let level = |(number, within_ms): (usize, &Option<u64>)| EscalationLevel {
        by: vec![format!("level-{number}")],
        within_ms: *within_ms,
    };
    ApprovalRequest {
        approval: JobId::of_child(job, path),
        task: path.to_owned(),
        title: "Pay?".to_owned(),
        description: String::new(),
        form: None,
        remind_ms,
        levels: levels.iter().enumerate().map(level).collect(),
    }
}

pub(crate) fn asks(request: &ApprovalRequest) -> JournalRecord {
    let mark = JournalMark::ApprovalAsked(Box::new(request.clone()));
    JournalRecord { node: None, mark, event: Content::inline("{}") }
}

pub(crate) fn decide(approval: JobId, is_granted: bool, is_override: bool) -> Action {
    let (by, note, data) = ("admin 7".to_owned(), "because".to_owned(), Content::inline(r#"{"limit":5}"#));
    Action::Approval(Box::new(ApprovalCommand::Decide { approval, is_granted, by, note, data, is_override }))
}

/// Compares the indexes and results with the approvals.
pub(crate) fn check_approvals(reader: &impl StateRead) {
    for (id, row) in check_approval_indexes(reader) {
        let verdict = row.decision.as_ref().map(|decision| decision.verdict);
        let has_result = !matches!(verdict, None | Some(ApprovalVerdict::Withdrawn));
        assert_eq!(reader.get(&JOB_ENDINGS, &id).unwrap().is_some(), has_result, "{row:?}");
        let is_awaited = reader.get(&CHILDREN, &(row.job, ChildState::UnderWay as u8, id)).unwrap().is_some();
        assert_eq!(is_awaited, verdict.is_none(), "{row:?}");
    }
}

impl TestSite {
    /// The parked job `number`, which waits for an approval.
    fn ask_for_approval(&mut self, number: u8, levels: &[Option<u64>], remind_ms: Option<u64>) -> (JobId, JobId) {
        let job = self.submit(number);
        let fence = self.assign(job, 1, 1);
        let request = request(job, "/do/0/a", levels, remind_ms);
        self.must(records(job, fence, 0, vec![asks(&request)], PARKED));
        assert_eq!(self.state(job), JobState::Waiting);
        (job, request.approval)
    }

    fn approval(&self, id: JobId) -> Approval {
        approvals::approval(&self.reader(), id).unwrap().unwrap()
    }

    fn fire_approvals_after(&mut self, length_ms: u64) -> Outcome {
        self.now = Timestamp(self.now.0 + length_ms);
        self.must(Action::FireTimers)
    }

    /// The last parts of the types of all events, such as `granted`.
    fn approval_steps(&self) -> Vec<String> {
        let events = self.reader().scan(&EVENTS, &(), None, usize::MAX).unwrap();
        let word = |name: &str| name.trim_start_matches("io.fleet.approval.").trim_end_matches(".v1").to_owned();
        events.iter().map(|(_, event)| word(&event.type_name)).collect()
    }

    /// The JSON of the result of an approval.
    fn approval_result(&self, id: JobId) -> (bool, String) {
        match jobs::ending(&self.reader(), id).unwrap().unwrap() {
            Ending::Output(Content::Inline(json)) => (true, String::from_utf8(json.as_slice().to_vec()).unwrap()),
            Ending::Error(Content::Inline(json)) => (false, String::from_utf8(json.as_slice().to_vec()).unwrap()),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn first_decision_wins_and_wakes_the_job() {
    let mut site = TestSite::new();
    let (job, id) = site.ask_for_approval(1, &[None], None);
    let reason = Reason::Text(format!("waits for approval {id}: Pay?"));
    assert_eq!(site.job(job).reason, Some(reason));
    assert_eq!(approvals::open_of_job(&site.reader(), job).unwrap(), 1);
    assert_eq!(site.must(decide(id, true, false)), Outcome::Done);
    assert_eq!(site.state(job), JobState::Queued);
    assert_eq!(site.approval_result(id), (true, r#"{"limit":5}"#.to_owned()));
    assert_eq!(site.must(decide(id, true, false)), Outcome::Unchanged, "a repeat changes nothing");
    let state = "granted".to_owned();
    assert_eq!(
        site.refused(decide(id, false, false)),
        Refusal::ApprovalResolved { approval: id, state: state.clone() }
    );
    assert_eq!(site.refused(decide(id, true, true)), Refusal::ApprovalResolved { approval: id, state });
    let decision = site.approval(id).decision.unwrap();
    assert_eq!((decision.by.as_str(), decision.note.as_str()), ("admin 7", "because"));
    assert_eq!(site.approval_steps(), ["requested", "granted"]);
    let unknown = JobId::from_bytes([7; 16]);
    assert_eq!(site.refused(decide(unknown, true, false)), Refusal::ApprovalUnknown(unknown));
    check_approvals(&site.reader());
    check_consistency(&site.reader());
}

#[test]
fn denial_is_an_error_and_an_override_is_recorded() {
    let mut site = TestSite::new();
    let (_, id) = site.ask_for_approval(1, &[None], None);
    site.must(decide(id, false, true));
    let (is_output, error) = site.approval_result(id);
    assert!(!is_output && error.contains("errors/authorization") && error.contains("403"), "{error}");
    assert!(site.approval(id).decision.unwrap().is_override);
    assert_eq!(site.must(decide(id, false, true)), Outcome::Unchanged);
    assert_eq!(site.must(decide(id, false, false)), Outcome::Unchanged);
}

#[test]
fn each_level_is_asked_before_the_approval_expires() {
    let mut site = TestSite::new();
    let (job, id) = site.ask_for_approval(1, &[Some(1_000), Some(500)], Some(400));
    assert_eq!(site.fire_approvals_after(500), Outcome::Fired { jobs: 1, more: false });
    assert_eq!(site.fire_approvals_after(600), Outcome::Fired { jobs: 1, more: false });
    assert_eq!((site.approval(id).level, site.approval(id).approvers()), (1, &["level-1".to_owned()][..]));
    check_approvals(&site.reader());
    assert_eq!(site.fire_approvals_after(10), Outcome::Fired { jobs: 0, more: false });
    // The site was down for a while: the approval expires without another reminder.
    site.fire_approvals_after(5_000);
    assert_eq!(site.approval(id).state(), "expired");
    assert_eq!(site.state(job), JobState::Queued);
    assert!(site.approval_result(id).1.contains("nobody decided"));
    assert_eq!(site.approval_steps(), ["requested", "reminded", "escalated", "expired"]);
    let refusal = Refusal::ApprovalResolved { approval: id, state: "expired".to_owned() };
    assert_eq!(site.refused(decide(id, true, false)), refusal);
    check_approvals(&site.reader());
}

#[test]
fn approval_is_withdrawn_when_its_job_stops_waiting() {
    let mut site = TestSite::new();
    let (job, id) = site.ask_for_approval(1, &[Some(1_000)], None);
    site.must(Action::Stop { job, cause: StopCause::Cancel });
    let refusal = Refusal::ApprovalResolved { approval: id, state: "withdrawn".to_owned() };
    assert_eq!(site.refused(decide(id, true, false)), refusal);
    site.must(Action::FireTimers);
    assert_eq!(site.approval(id).state(), "withdrawn");
    check_approvals(&site.reader());

    let job = site.submit(2);
    let fence = site.assign(job, 1, 1);
    let request = request(job, "/do/0/a", &[None], None);
    let id = request.approval;
    site.must(records(job, fence, 0, vec![asks(&request)], Next::Continue));
    site.must(records(job, fence, 1, vec![leaves(id)], Next::Continue));
    assert_eq!(site.approval(id).state(), "withdrawn");
    site.must(records(job, fence, 2, vec![asks(&request)], Next::Continue));
    assert_eq!(site.approval(id).state(), "open", "another attempt asks again");
    site.must(records(job, fence, 2, vec![asks(&request)], Next::Continue));
    assert_eq!(approvals::of_job(&site.reader(), job).unwrap().len(), 1, "a repeated record opens no other one");
    check_approvals(&site.reader());
    check_consistency(&site.reader());
}

#[test]
fn job_learns_a_decision_that_came_before_it_parked() {
    let mut site = TestSite::new();
    let job = site.submit(1);
    let fence = site.assign(job, 1, 1);
    let request = request(job, "/do/0/a", &[None], None);
    let id = request.approval;
    site.must(records(job, fence, 0, vec![asks(&request)], Next::Continue));
    site.must(decide(id, true, false));
    assert_eq!(children::awaited(&site.reader(), job, ChildState::Ended, 9).unwrap(), [id]);
    site.must(records(job, fence, 1, Vec::new(), PARKED));
    assert_eq!(site.state(job), JobState::Queued, "it has not journaled the decision");
    let fence = site.assign(job, 1, 1);
    site.must(records(job, fence, 1, vec![leaves(id)], complete()));
    assert!(site.reader().scan(&CHILDREN, &(), None, 9).unwrap().is_empty());
}

#[test]
fn many_approvals_expire_in_several_entries() {
    let mut site = TestSite::new();
    let job = site.submit(1);
    let fence = site.assign(job, 1, 1);
    let count = APPROVALS_PER_ENTRY_MAX + 3;
    let asked: Vec<_> =
        (0..count).map(|number| asks(&request(job, &format!("/do/{number}"), &[Some(60_000)], None))).collect();
    site.must(records(job, fence, 0, asked, Next::Continue));
    let first = u32::try_from(APPROVALS_PER_ENTRY_MAX).unwrap();
    assert_eq!(site.fire_approvals_after(60_000), Outcome::Fired { jobs: first, more: true });
    assert_eq!(site.must(Action::FireTimers), Outcome::Fired { jobs: 3, more: false });
    assert!(approvals::open(&site.reader(), None, 9).unwrap().is_empty());
    check_approvals(&site.reader());
}

#[test]
fn open_approvals_are_listed_in_pages_and_found_by_prefix() {
    let mut site = TestSite::new();
    let ids: Vec<JobId> = (1..=3).map(|number| site.ask_for_approval(number, &[None], None).1).collect();
    let reader = site.reader();
    let page = approvals::open(&reader, None, 2).unwrap();
    let next = approvals::open(&reader, Some(page[1].0), 2).unwrap();
    let listed: Vec<JobId> = page.into_iter().chain(next).map(|(_, id)| id).collect();
    assert_eq!(listed, ids, "oldest first");
    let text = ids[0].to_string();
    assert_eq!(approvals::find(&reader, &text).unwrap(), Found::One(ids[0]));
    assert_eq!(approvals::find(&reader, &text[..18]).unwrap(), Found::One(ids[0]));
    assert_eq!(approvals::find(&reader, "no id").unwrap(), Found::None);
}

#[test]
fn approvals_are_deleted_with_their_job() {
    let mut site = TestSite::new();
    let (job, id) = site.ask_for_approval(1, &[Some(1_000)], None);
    let data = Content::Blob { digest: Digest::of(b"data"), length: 70_000 };
    let Action::Approval(mut command) = decide(id, true, false) else { panic!("a decision") };
    let ApprovalCommand::Decide { data: given, .. } = &mut *command;
    *given = data;
    site.must(Action::Approval(command));
    assert_eq!(blob_uses(&site.reader(), Digest::of(b"data")).unwrap(), 1);
    let fence = site.assign(job, 1, 1);
    let open = request(job, "/do/1/b", &[Some(1_000)], Some(100));
    site.must(records(job, fence, 1, vec![leaves(id), asks(&open)], complete()));
    site.must(Action::Forget { before: Timestamp(site.now.0 + 10) });
    let reader = site.reader();
    assert!(reader.scan(&APPROVALS, &(), None, 9).unwrap().is_empty());
    assert!(reader.scan(&BLOB_USES, &(), None, 9).unwrap().is_empty());
    assert!(jobs::ending(&reader, id).unwrap().is_none());
    assert!(reader.scan(&OPEN_APPROVALS, &(), None, 9).unwrap().is_empty());
    assert!(reader.scan(&APPROVAL_TIMES, &(), None, 9).unwrap().is_empty());
}

#[test]
fn many_approvals_are_deleted_in_pieces() {
    let mut site = TestSite::new();
    let job = site.submit(1);
    let fence = site.assign(job, 1, 1);
    // As many journal records and approvals, together more rows than one entry deletes.
    let count = PURGED_ROWS_PER_ENTRY_MAX * 3 / 4;
    let asked = (0..count).map(|number| asks(&request(job, &format!("/do/{number}"), &[None], None)));
    site.must(records(job, fence, 0, asked.collect(), complete()));
    let before = Timestamp(site.now.0 + 10);
    assert_eq!(site.must(Action::Forget { before }), Outcome::Forgotten { jobs: 0, more: true });
    let left = approvals::open(&site.reader(), None, usize::MAX).unwrap().len();
    assert_eq!(left, 2 * count - PURGED_ROWS_PER_ENTRY_MAX);
    assert_eq!(site.must(Action::Forget { before }), Outcome::Forgotten { jobs: 1, more: false });
    assert!(site.reader().scan(&APPROVALS, &(), None, 9).unwrap().is_empty());
}

#[test]
fn long_question_is_shortened_in_the_row_of_the_job() {
    let mut site = TestSite::new();
    let job = site.submit(1);
    let fence = site.assign(job, 1, 1);
    let request = ApprovalRequest { title: "é".repeat(5_000), ..request(job, "/do/0/a", &[None], None) };
    site.must(records(job, fence, 0, vec![asks(&request)], PARKED));
    let expected = format!("waits for approval {}: {}", request.approval, "é".repeat(100));
    assert_eq!(site.job(job).reason.unwrap().to_string(), expected);
}
