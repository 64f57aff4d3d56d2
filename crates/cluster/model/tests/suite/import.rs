//! The import of ended jobs: it adds history once, changes nothing else, and the bytes of its command.

use fleet_core::Timestamp;
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::jobs;
use fleet_model::jobs::command::{ImportedContents, ImportedJob};
use fleet_model::jobs::record::{Ending, Job, JobState};
use fleet_store::Content;

use crate::encoding::check_commands;
use crate::test_site::{TestSite, check_consistency, job_id, journal_record, submission};

/// Job 1 with the record `text` at the position `from`.
fn import(state: JobState, from: u32, text: &str) -> Action {
    let submitted = submission(1);
    let contents = (from == 0).then(|| ImportedContents {
        spec: submitted.spec,
        definition: submitted.definition.unwrap(),
        input: submitted.input,
        ending: Some(Ending::Output(Content::inline("7"))),
    });
    let job = Job { state, ended_at: Some(Timestamp(9)), journal_length: 2, ..Job::queued(40, 10, Timestamp(5)) };
    Action::Import(Box::new(ImportedJob { id: job_id(1), job, contents, from, records: vec![journal_record(text)] }))
}

#[test]
fn imported_job_is_added_once_and_without_events() {
    let mut site = TestSite::new();
    for (from, outcome) in [(1, false), (0, true), (0, false), (2, false), (1, true), (1, false)] {
        let applied = site.propose(import(JobState::Completed, from, &format!("r{from}")));
        assert_eq!((applied.outcome == Outcome::Done, applied.events), (outcome, Vec::new()), "from {from}");
    }
    check_consistency(&site.reader());
    let journal = jobs::journal(&site.reader(), job_id(1), 0, 9).unwrap();
    assert_eq!(journal, [journal_record("r0"), journal_record("r1")]);
    site.must(Action::Forget { before: Timestamp(10) });
    assert_eq!(jobs::job(&site.reader(), job_id(1)).unwrap(), None);
    check_consistency(&site.reader());
}

#[test]
fn import_adds_no_work_and_changes_no_own_job() {
    let mut site = TestSite::new();
    assert!(matches!(site.refused(import(JobState::Queued, 0, "a")), Refusal::WrongState { .. }));
    let (job, _) = site.job_in(1, JobState::Completed);
    let before = site.job(job);
    for from in [0, before.journal_length] {
        assert_eq!(site.must(import(JobState::Completed, from, "a")), Outcome::Unchanged);
    }
    assert_eq!(site.job(job), before);
}

#[test]
fn import_command_keeps_its_bytes() {
    check_commands(include_str!("fixtures/import-commands.txt"), vec![("import", import(JobState::Completed, 0, "a"))]);
}
