//! Rows that keep teams apart: references per namespace, origins of events, limited queues and shares. No member writes
//! them before all know command version 18.

use fleet_core::limits::EVENT_RETENTION;
use fleet_core::{JobId, Timestamp};
use fleet_model::accounts::command::AccessCommand;
use fleet_model::accounts::grants;
use fleet_model::accounts::record::{AccessKind, Share};
use fleet_model::accounts::tables::POLICY_SHARES;
use fleet_model::command::{Action, Batch, Command, Outcome, Refusal};
use fleet_model::events::record::{EventOrigin, OriginKind};
use fleet_model::events::tables::EVENT_ORIGINS;
use fleet_model::jobs::command::{Next, Records};
use fleet_model::jobs::listing;
use fleet_model::jobs::listing::Filter;
use fleet_model::jobs::record::{CommandId, JournalMark, JournalRecord, StopCause};
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::{QueueNamespaces, QueueRules, Resolution, ResolutionKind, Terms};
use fleet_model::queues::tables::{NAMESPACE_REFERENCES, REFERENCES};
use fleet_model::{events, queues, since};
use fleet_store::{Content, StateRead, codec};

use crate::queues::{command, delete};
use crate::test_site::{TestSite, check_consistency, job_id, put_queue, record, submission};

const ALL: usize = usize::MAX;

/// A site with the queue `q`, just before its last member is upgraded.
fn site() -> TestSite {
    let mut site = TestSite::new();
    site.must(Action::Gate { version: since::TEAMS - 1 });
    site.must(put_queue("q"));
    site
}

/// Submits job `number` of `namespace` with the reference `a`.
fn item(number: u8, namespace: &str, retry_of: Option<JobId>) -> Action {
    let mut submission = submission(number);
    (submission.spec.workflow.namespace, submission.spec.retry_of) = (namespace.to_owned(), retry_of);
    let terms = Terms { queue: "q".to_owned(), reference: Some("a".to_owned()), ..Terms::default() };
    command(QueueCommand::Submit { submission, terms, kept_records: None })
}

fn taken_by(number: u8) -> Refusal {
    Refusal::ReferenceTaken { queue: "q".to_owned(), reference: "a".to_owned(), job: job_id(number) }
}

fn limit(namespaces: &[&str], is_new: bool) -> Action {
    let namespaces = namespaces.iter().map(|name| (*name).to_owned()).collect();
    let (name, rules) = ("q".to_owned(), QueueRules::default());
    command(QueueCommand::PutLimited { name, rules, is_new, namespaces, holds_keys: false })
}

fn with_share() -> Action {
    let (key, share) = (("a".to_owned(), "*".to_owned()), Share { slots_max: Some(2), priority_max: Some(5) });
    Action::Access(Box::new(AccessCommand::PutPolicyWithShare { key, quota: None, calendar: None, share }))
}

fn end_and_forget(site: &mut TestSite, number: u8) {
    site.must(Action::Stop { job: job_id(number), cause: StopCause::Cancel });
    site.must(Action::Forget { before: Timestamp(site.now.0 + 10) });
}

fn discard_and_free(number: u8) -> Action {
    command(QueueCommand::ResolveAndFree { job: job_id(number), resolution: decision(ResolutionKind::Discarded) })
}

fn decision(kind: ResolutionKind) -> Resolution {
    Resolution { kind, by: "a".to_owned(), at: Timestamp(7), note: String::new() }
}

fn fail(site: &mut TestSite, number: u8) {
    let fence = site.assign(job_id(number), 1, 1);
    site.must(record(job_id(number), fence, 0, &["a"], Next::Fail { error: Content::inline("{}") }));
}

#[test]
fn only_a_discarded_job_frees_its_own_reference() {
    let decide = |number, kind| command(QueueCommand::Resolve { job: job_id(number), resolution: decision(kind) });
    // The first job has its reference in the table of a release.
    let mut site = site();
    site.must(item(1, "alpha", None));
    site.must(Action::Gate { version: since::TEAMS });
    assert!(matches!(site.refused(discard_and_free(1)), Refusal::WrongState { .. }));
    fail(&mut site, 1);
    assert_eq!(site.must(discard_and_free(1)), Outcome::Done);
    site.must(item(2, "alpha", None));
    assert_eq!(site.must(discard_and_free(1)), Outcome::Unchanged);
    assert_eq!(site.refused(item(3, "alpha", None)), taken_by(2), "the repeat has left the new job's reference");
    assert_eq!(site.refused(item(3, "alpha", Some(job_id(1)))), taken_by(2), "the item must not run twice");

    fail(&mut site, 2);
    site.must(decide(2, ResolutionKind::Discarded));
    assert_eq!(site.refused(item(3, "alpha", None)), taken_by(2));
    assert_eq!(site.must(discard_and_free(2)), Outcome::Done);
    site.must(item(3, "alpha", None));

    fail(&mut site, 3);
    site.must(decide(3, ResolutionKind::Resolved));
    assert_eq!(site.refused(discard_and_free(3)), Refusal::JobResolved(job_id(3)));
    assert_eq!(site.refused(item(4, "alpha", None)), taken_by(3), "its work was done by hand");
    check_consistency(&site.reader());
}

#[test]
fn reference_of_a_release_stays_with_its_namespace() {
    let mut site = site();
    site.must(item(1, "alpha", None));
    assert_eq!(site.refused(item(2, "beta", None)), taken_by(1), "older members refuse it too");
    assert!(site.reader().scan(&NAMESPACE_REFERENCES, &(), None, ALL).unwrap().is_empty());

    site.must(Action::Gate { version: since::TEAMS });
    assert_eq!(site.refused(item(2, "alpha", None)), taken_by(1));
    site.must(item(2, "beta", None));
    assert_eq!(site.refused(item(3, "beta", None)), taken_by(2));
    for queue in [None, Some("q".to_owned())] {
        let filter = Filter { queue, reference: Some("a".to_owned()), ..Filter::default() };
        assert_eq!(listing::list(&site.reader(), &filter, None, 9).unwrap().jobs.len(), 2);
    }

    site.must(Action::Stop { job: job_id(1), cause: StopCause::Cancel });
    site.must(item(3, "alpha", Some(job_id(1))));
    site.must(Action::Forget { before: Timestamp(site.now.0 + 10) });
    assert_eq!(site.refused(item(4, "alpha", None)), taken_by(3), "the retry keeps it");
    check_consistency(&site.reader());
    end_and_forget(&mut site, 3);
    assert_eq!(queues::holder(&site.reader(), "q", "alpha", "a").unwrap(), None);
    assert_eq!(queues::holder(&site.reader(), "q", "beta", "a").unwrap(), Some(job_id(2)));
    end_and_forget(&mut site, 2);
    assert!(site.reader().scan(&NAMESPACE_REFERENCES, &(), None, ALL).unwrap().is_empty());
    assert!(site.reader().scan(&REFERENCES, &(), None, ALL).unwrap().is_empty());
}

#[test]
fn origins_are_stored_from_the_gate_and_expire() {
    let mut site = site();
    site.must(Action::Attend);
    let emit = |site: &mut TestSite, number| {
        let job = site.submit(number);
        let mark = JournalMark::EventEmitted { path: "/do/0/e".to_owned(), type_name: "paid".to_owned() };
        let records = vec![JournalRecord { node: None, mark, event: Content::inline("{}") }];
        let fence = site.assign(job, 1, 1);
        site.must(Action::Record(Box::new(Records { job, fence, from: 0, records, next: Next::Continue })));
    };
    emit(&mut site, 1);
    assert_eq!(events::log(&site.reader()).unwrap().last, 2, "the emitted event, and the start of the job");
    site.must(Action::Gate { version: since::TEAMS });
    emit(&mut site, 2);
    let namespace = submission(2).spec.workflow.namespace;
    let of = |kind| EventOrigin { kind, name: job_id(2).to_string(), namespace: namespace.clone() };
    let stored = |site: &TestSite| site.reader().scan(&EVENT_ORIGINS, &(), None, ALL).unwrap();
    assert_eq!(stored(&site), [(3, of(OriginKind::Job)), (4, of(OriginKind::Fleet))]);

    site.now = site.now.saturating_add(EVENT_RETENTION);
    emit(&mut site, 3);
    assert_eq!(stored(&site).into_iter().map(|(place, _)| place).collect::<Vec<_>>(), [5]);
}

#[test]
fn namespaces_of_a_queue_end_with_it() {
    let mut site = site();
    site.must(Action::Gate { version: since::TEAMS });
    assert!(matches!(site.refused(limit(&["beta"], true)), Refusal::ObjectExists { .. }));
    site.must(limit(&["beta"], false));
    site.must(put_queue("q"));
    let limited = Refusal::QueueLimited { queue: "q".to_owned(), namespace: "alpha".to_owned() };
    assert_eq!(site.refused(item(1, "alpha", None)), limited);
    site.must(delete("q"));
    site.must(put_queue("q"));
    site.must(item(1, "alpha", None));
}

#[test]
fn share_ends_with_the_next_change_of_its_policy() {
    let key = || ("a".to_owned(), "*".to_owned());
    for next in
        [AccessCommand::PutPolicy { key: key(), quota: None, calendar: None }, AccessCommand::DeletePolicy(key())]
    {
        let mut site = site();
        site.must(Action::Gate { version: since::TEAMS });
        site.must(with_share());
        assert!(site.reader().get(&POLICY_SHARES, &key()).unwrap().is_some());
        site.must(Action::Access(Box::new(next)));
        assert_eq!(site.reader().get(&POLICY_SHARES, &key()).unwrap(), None);
    }
}

#[test]
fn commands_and_rows_of_teams_keep_their_bytes() {
    let share = [1, 2, 1, 5];
    let limited = [[0x2c, 5, 1, b'q'].as_slice(), &[0; 17], &[1, 1, 1, b'a', 0]].concat();
    let policy = [[0x30, 5, 1, b'a', 1, b'*', 0, 0].as_slice(), &share].concat();
    let freeing = [[0x2c, 6, 16].as_slice(), job_id(1).as_bytes(), &[1, 1, b'a', 7, 0]].concat();
    for (action, end) in [(limit(&["a"], true), limited), (with_share(), policy), (discard_and_free(1), freeing)] {
        assert_eq!(action.version(), since::TEAMS);
        let batch = Batch { commands: vec![Command { id: CommandId(1), at: Timestamp(1), action }] };
        assert_eq!(batch.encode().unwrap()[4..], end[..]);
    }
    let origin = EventOrigin { kind: OriginKind::Job, name: "j".to_owned(), namespace: "a".to_owned() };
    assert_eq!(codec::encode(&origin).unwrap(), [1, 2, 1, b'j', 1, b'a']);
    assert_eq!(codec::encode(&QueueNamespaces(vec!["a".to_owned()])).unwrap(), [1, 1, 1, b'a']);
    assert_eq!(codec::encode(&Share { slots_max: Some(2), priority_max: Some(5) }).unwrap(), [1, 1, 2, 1, 5]);
}

#[test]
fn queue_holds_keys_until_it_is_changed_or_deleted() {
    let mut site = TestSite::new();
    site.must(Action::Gate { version: since::TEAMS });
    let hold = |is_new| {
        let (name, rules) = ("q".to_owned(), QueueRules::default());
        command(QueueCommand::PutLimited { name, rules, is_new, namespaces: Vec::new(), holds_keys: true })
    };
    let holds = |site: &TestSite| queues::holds_keys(&site.reader(), "q").unwrap();
    site.must(hold(true));
    assert_eq!((site.must(hold(true)), holds(&site)), (Outcome::Unchanged, true));
    site.refused(limit(&[], true));
    site.must(limit(&[], false));
    assert!(!holds(&site));
    site.must(hold(false));
    site.must(command(QueueCommand::Delete { name: "q".to_owned() }));
    assert!(!holds(&site));
}

#[test]
fn upgrade_writes_what_teams_could_reach_as_grants() {
    for has_team in [false, true] {
        let mut site = site();
        site.must(Action::Gate { version: since::GRANTS - 1 });
        site.must(put_queue("open"));
        site.must(limit(&["alpha"], false));
        let scope = if has_team { r#"{"scope":{"namespaces":["alpha"]}}"# } else { "{}" };
        let key =
            AccessCommand::Put { kind: AccessKind::Key, name: "1".to_owned(), value: scope.into(), replaces: None };
        site.must(Action::Access(Box::new(key)));

        site.must(Action::Gate { version: since::GRANTS });
        site.must(put_queue("later"));
        let written: Vec<String> = grants::all(&site.reader()).unwrap().iter().map(ToString::to_string).collect();
        let expected =
            if has_team { vec!["event * from * to namespace *", "queue open to namespace *"] } else { Vec::new() };
        assert_eq!(written, expected);
    }
}

#[test]
fn list_of_a_team_has_its_jobs_from_before_and_after_the_index() {
    let mut site = site();
    for (number, namespace) in (1..).zip(["alpha", "beta", "alpha", "alpha", "beta", "gamma"]) {
        if number == 4 {
            site.must(Action::Gate { version: since::NAMESPACE_INDEX });
        }
        let mut submission = submission(number);
        submission.spec.workflow.namespace = namespace.to_owned();
        site.must(Action::Submit(Box::new(submission)));
    }
    check_consistency(&site.reader());

    let filter = Filter { within_namespaces: vec!["alpha".to_owned(), "gamma".to_owned()], ..Filter::default() };
    let mut found = Vec::new();
    let mut below = None;
    while found.is_empty() || below.is_some() {
        let page = listing::list(&site.reader(), &filter, below, 1).unwrap();
        found.extend(page.jobs.iter().map(|(id, ..)| *id));
        below = page.next;
    }
    assert_eq!(found, [6, 4, 3, 1].map(job_id));
}
