//! Drafts: a job gets the whole journal that was written for it, or does not exist.

use fleet_core::limits::{EARLY_JOURNAL_BYTES_MAX, JOURNAL_BYTES_MAX};
use fleet_core::{Digest, JobId, Timestamp};
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::jobs::command::{Next, Submission};
use fleet_model::jobs::record::JobState;
use fleet_model::jobs::retention::open_dead_letters;
use fleet_model::retries::command::DraftCommand;
use fleet_model::retries::record::{DraftPlan, JournalDraft};
use fleet_model::{jobs, queues, since};
use fleet_store::Content;

use crate::encoding::{check_commands, check_in};
use crate::test_site::{TestSite, check_consistency, job_id, journal_record, record, submission};
use crate::time::{begin_timeline, timeline};

fn plan(token: u128) -> DraftPlan {
    DraftPlan { token, root: job_id(2), ended: job_id(1), definition: submission(1).spec.definition, interpreter: 9 }
}

fn append(job: JobId, token: u128, from: u32, texts: &[&str]) -> Action {
    let records = texts.iter().map(|text| journal_record(text)).collect();
    Action::Draft(Box::new(DraftCommand::Append { job, plan: plan(token), from, records }))
}

fn discard(job: JobId, token: u128) -> Action {
    Action::Draft(Box::new(DraftCommand::Discard { job, token }))
}

fn begin(submission: Submission, token: u128, length: u32) -> Action {
    Action::Draft(Box::new(DraftCommand::Begin { submission, terms: None, token, length, is_only_retry: true }))
}

/// The submission `number`, which retries job 1.
fn retry(number: u8) -> Submission {
    let mut retry = submission(number);
    retry.spec.retry_of = Some(job_id(1));
    retry
}

/// A site whose job 1 has failed.
fn site() -> TestSite {
    let mut site = TestSite::new();
    let job = site.submit(1);
    let fence = site.assign(job, 1, 1);
    site.must(record(job, fence, 0, &["start"], Next::Fail { error: Content::inline("{}") }));
    site
}

#[test]
fn job_begins_only_with_its_whole_draft() {
    let (mut site, job) = (site(), job_id(2));
    site.must(append(job, 7, 0, &["start", "+x"]));
    site.must(append(job, 7, 0, &["start", "+x"]));
    assert_eq!(site.refused(append(job, 7, 3, &["late"])), Refusal::JournalGap { job, length: 2 });
    assert_eq!(site.refused(append(job, 8, 2, &["other plan"])), Refusal::JobConflict(job));
    assert_eq!(site.refused(begin(submission(2), 7, 3)), Refusal::JournalGap { job, length: 2 });
    assert_eq!(site.refused(Action::Submit(Box::new(submission(2)))), Refusal::JobConflict(job));
    site.must(append(job, 7, 2, &["-x"]));
    for created in [true, false] {
        assert_eq!(site.must(begin(retry(2), 7, 3)), Outcome::Submitted { job, created });
    }
    let row = site.job(job);
    assert_eq!((row.state, row.journal_length, row.in_flight.len()), (JobState::Queued, 3, 0));
    assert_eq!(queues::retried_as(&site.reader(), job_id(1)).unwrap(), Some(job));
    assert_eq!(site.refused(append(job, 7, 0, &["start"])), Refusal::JobConflict(job));
    check_consistency(&site.reader());

    site.must(append(job_id(3), 9, 0, &["start"]));
    assert_eq!(site.refused(begin(submission(3), 9, 1)), Refusal::JobResolved(job_id(1)), "it would repeat job 2");
    assert_eq!(site.refused(discard(job_id(3), 9)), Refusal::JobConflict(job), "job 2 may reach this child job");
}

#[test]
fn continued_dead_letter_is_no_longer_open() {
    let mut site = TestSite::new();
    site.job_in(1, JobState::DeadLettered);
    begin_timeline(&mut site);

    site.must(append(job_id(2), 7, 0, &["start"]));
    site.must(begin(retry(2), 7, 1));
    assert_eq!(open_dead_letters(&site.row(), timeline(&site)), 0);
}

#[test]
fn new_job_has_the_higher_limit_of_journals() {
    let mut site = site();
    site.must(Action::Gate { version: since::TEAMS });
    let job = site.submit(9);
    let fence = site.assign(job, 1, 1);
    for (from, (length, state)) in (0..).zip([(JOURNAL_BYTES_MAX, JobState::Running), (1, JobState::Failed)]) {
        let mut large = journal_record("a");
        large.event = Content::Blob { digest: Digest::of(b"x"), length };
        let records =
            fleet_model::jobs::command::Records { job, fence, from, records: vec![large], next: Next::Continue };
        site.must(Action::Record(Box::new(records)));
        assert_eq!(site.job(job).state, state);
    }
}

#[test]
fn job_with_a_full_draft_can_write_its_own_records() {
    let (mut site, job) = (site(), job_id(2));
    let mut large = journal_record("start");
    large.event = Content::Blob { digest: Digest::of(b"x"), length: EARLY_JOURNAL_BYTES_MAX };
    site.must(Action::Draft(Box::new(DraftCommand::Append { job, plan: plan(7), from: 0, records: vec![large] })));
    site.must(begin(retry(2), 7, 1));
    let fence = site.assign(job, 1, 1);
    site.must(record(job, fence, 1, &["end"], Next::Complete { output: Content::inline("{}") }));
    assert_eq!(site.job(job).state, JobState::Completed);
    site.must(Action::Forget { before: Timestamp(u64::MAX) });
    assert_eq!(jobs::journal(&site.reader(), job, 0, 9).unwrap(), []);
}

#[test]
fn abandoned_draft_is_deleted_with_its_records() {
    for delete in [discard(job_id(2), 7), Action::Forget { before: Timestamp(u64::MAX) }] {
        let (mut site, job) = (site(), job_id(2));
        site.must(append(job, 7, 0, &["start", "+x"]));
        assert_eq!(site.must(discard(job, 8)), Outcome::Unchanged);
        site.must(delete);
        assert_eq!(jobs::draft(&site.reader(), job).unwrap(), None);
        assert_eq!(jobs::journal(&site.reader(), job, 0, 9).unwrap(), []);
        check_consistency(&site.reader());
    }
}

#[test]
fn drafts_keep_their_bytes() {
    let actions = vec![
        ("draft-append", append(job_id(2), 7, 300, &["start"])),
        ("draft-discard", discard(job_id(2), 7)),
        ("draft-begin", begin(submission(1), 7, 300)),
    ];
    check_commands(include_str!("fixtures/draft_commands.txt"), actions);
    let draft = JournalDraft { plan: plan(7), at: Timestamp(1_000), length: 300 };
    check_in(include_str!("fixtures/draft_records.txt"), "draft", &draft);
}
