//! Batches: a row follows its latest job, is corrected at most once, and expires.

use fleet_core::Timestamp;
use fleet_model::command::{Action, Refusal};
use fleet_model::jobs::command::{Next, Submission};
use fleet_model::queues::batches;
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::batch::{Batch, BatchFile, BatchRow, RowDigests, RowPlace, RowState};
use fleet_model::queues::record::{NoRetryStatuses, QueueRules, Resolution, ResolutionKind, Terms};
use fleet_model::{queues, since};
use fleet_store::Content;
use fleet_store::numbered::Added;

use crate::encoding::{check_commands, check_in};
use crate::test_site::{TestSite, check_consistency, complete, job_id, put_queue, record, submission};

const BATCH: u8 = 99;

fn action(command: QueueCommand) -> Action {
    Action::Queue(Box::new(command))
}

fn place(line: u64) -> RowPlace {
    RowPlace { batch: job_id(BATCH), line }
}

fn file() -> BatchFile {
    let [queue, workflow, name, separator, reference_field] = ["q", "a/b", "a.csv", ";", "id"].map(str::to_owned);
    BatchFile {
        queue,
        workflow,
        name,
        total: 2,
        columns: vec!["id".to_owned()],
        separator,
        reference_field,
        ..BatchFile::default()
    }
}

fn terms() -> Terms {
    Terms { queue: "q".to_owned(), reference: Some("007".to_owned()), ..Terms::default() }
}

fn retry(number: u8, of: Option<u8>) -> Submission {
    let mut submission = submission(number);
    submission.spec.retry_of = of.map(job_id);
    submission
}

fn submit_row(number: u8, replaces: Option<u8>) -> Action {
    let cells = Some(Content::inline(r#"{"id":"007"}"#));
    action(QueueCommand::SubmitRow { submission: retry(number, replaces), terms: terms(), place: place(2), cells })
}

fn bad_row() -> BatchRow {
    BatchRow { state: RowState::Refused, job: None, cells: Some(Content::inline("{}")), reason: "no id".to_owned() }
}

/// Job 1 has failed for line 2, and line 3 was refused.
fn site_with_failures() -> TestSite {
    let mut site = TestSite::new();
    site.must(put_queue("q"));
    site.must(action(QueueCommand::OpenBatch { id: job_id(BATCH), file: file(), rows: Added::default() }));
    site.must(action(QueueCommand::LeaveOutRow { place: place(3), row: bad_row() }));
    site.must(submit_row(1, None));
    let fence = site.assign(job_id(1), 1, 1);
    site.must(record(job_id(1), fence, 0, &[], Next::Fail { error: Content::inline("{}") }));
    site
}

#[test]
fn continued_row_gets_its_corrected_cells() {
    let mut site = site_with_failures();
    site.must(Action::Gate { version: since::CONTINUED_ROWS });
    let submission = Submission { input: Content::inline(r#"{"id":7}"#), ..retry(2, Some(1)) };
    site.must(action(QueueCommand::Submit { submission: submission.clone(), terms: terms(), kept_records: None }));
    let stored = |site: &TestSite| batches::row(&site.reader(), place(2)).unwrap().unwrap().cells;
    assert_eq!(stored(&site), None);

    let cells = Some(Content::inline(r#"{"id":"07"}"#));
    site.must(action(QueueCommand::SubmitRow { submission, terms: terms(), place: place(2), cells: cells.clone() }));
    assert_eq!(stored(&site), cells);
}

#[test]
fn batch_keeps_the_digests_of_its_rows_until_it_expires() {
    let mut site = TestSite::new();
    site.must(put_queue("q"));
    // The last request is a repeat.
    for (first_line, digests) in [(2, vec![1, u64::MAX]), (4, vec![7]), (4, vec![7])] {
        let rows = Added(RowDigests { first_line, digests });
        site.must(action(QueueCommand::OpenBatch { id: job_id(BATCH), file: file(), rows }));
    }
    let stored = |site: &TestSite| batches::row_digests(&site.reader(), job_id(BATCH)).unwrap();
    assert_eq!(stored(&site), [1, u64::MAX, 7]);

    site.must(Action::Forget { before: Timestamp(site.now.0 + 10) });
    assert_eq!((counts(&site), stored(&site)), (None, Vec::new()));
}

fn counts(site: &TestSite) -> Option<[u64; 6]> {
    batches::batch(&site.reader(), job_id(BATCH)).unwrap().map(|batch| batch.rows)
}

#[test]
fn only_one_of_two_corrections_runs() {
    let mut site = site_with_failures();
    assert_eq!(counts(&site), Some([0, 0, 1, 1, 0, 0]));
    site.must(submit_row(2, Some(1)));
    site.must(submit_row(2, Some(1)));
    assert_eq!(site.refused(submit_row(3, Some(1))), Refusal::JobResolved(job_id(2)));

    assert_eq!(counts(&site), Some([1, 0, 0, 1, 0, 0]));
    assert_eq!(queues::retried_as(&site.reader(), job_id(1)).unwrap(), Some(job_id(2)));
    check_consistency(&site.reader());
}

#[test]
fn correction_never_overrides_a_decision() {
    let mut site = site_with_failures();
    let resolution = Resolution::of_operator(ResolutionKind::Resolved, site.now, "paid by hand".to_owned());
    site.must(action(QueueCommand::Resolve { job: job_id(1), resolution }));
    assert_eq!(site.refused(submit_row(2, Some(1))), Refusal::JobResolved(job_id(1)));
    assert_eq!(counts(&site), Some([0, 0, 0, 1, 0, 1]));
}

#[test]
fn batch_follows_a_retry_and_expires_with_its_last_job() {
    let mut site = site_with_failures();
    site.must(action(QueueCommand::Submit { submission: retry(2, Some(1)), terms: terms(), kept_records: None }));
    site.must(Action::Forget { before: Timestamp(site.now.0 + 10) });
    assert_eq!(counts(&site), Some([1, 0, 0, 1, 0, 0]));

    let fence = site.assign(job_id(2), 1, 1);
    site.must(record(job_id(2), fence, 0, &[], complete()));
    assert_eq!(counts(&site), Some([0, 1, 0, 1, 0, 0]));

    site.must(Action::Forget { before: Timestamp(site.now.0 + 10) });
    assert_eq!(counts(&site), None);
    assert_eq!(batches::rows(&site.reader(), job_id(BATCH), 0, 9).unwrap(), []);
    assert_eq!(batches::of_queue(&site.reader(), "q", None, 9).unwrap(), []);
}

#[test]
fn commands_and_records_of_batches_keep_their_bytes() {
    let put = QueueCommand::PutWithStatuses {
        name: "q".to_owned(),
        rules: QueueRules::default(),
        is_new: true,
        namespaces: vec!["a".to_owned()],
        holds_keys: false,
        statuses: vec![422],
    };
    let commands = vec![
        ("time-statuses", action(put)),
        ("time-end-attempts", action(QueueCommand::EndAttempts { job: job_id(1), attempt: 2 })),
        ("time-open", action(QueueCommand::OpenBatch { id: job_id(BATCH), file: file(), rows: Added::default() })),
        ("time-submit", submit_row(2, Some(1))),
        ("time-leave-out", action(QueueCommand::LeaveOutRow { place: place(3), row: bad_row() })),
    ];
    check_commands(include_str!("fixtures/commands-batches.txt"), commands);

    let records = include_str!("fixtures/records-batches.txt");
    let batch = Batch {
        file: file(),
        created_at: Timestamp(300),
        rows: [1, 2, 3, 4, 5, 6],
        deleted: 8,
        deleted_failures: 7,
        jobs: 9,
    };
    check_in(records, "batch", &batch);
    check_in(records, "row", &bad_row());
    check_in(records, "place", &place(2));
    check_in(records, "statuses", &NoRetryStatuses(vec![422]));
}
