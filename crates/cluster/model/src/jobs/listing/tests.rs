//! Pages of a large listing, pages while jobs change, and each condition of the filter.

use fleet_core::{Digest, GroupId, SiteName, WorkflowName};
use fleet_store::{Content, StateReader, StateTransaction, Store};
use proptest::prelude::{Just, ProptestConfig, Strategy, any, prop, prop_oneof, proptest};

use super::*;
use crate::approvals::record::{Approval, ApprovalRequest};
use crate::approvals::tables::{APPROVALS, APPROVALS_OF_JOB, OPEN_APPROVALS};
use crate::jobs::children::ChildState;
use crate::jobs::index::state_key;
use crate::jobs::record::{Authorship, Ending, Parent, Reason};
use crate::jobs::tables::{CHILDREN, JOB_ENDINGS, JOB_SPECS, JOBS_BY_STATE, PARENTS};
use crate::queues::record::{Resolution, ResolutionKind, ScheduledBy, Terms};
use crate::queues::tables::{JOBS_BY_QUEUE, REFERENCES, RESOLUTIONS, TERMS};
use crate::schedules::tables::SCHEDULED_JOBS;

const GROUP: GroupId = GroupId::from_bytes([1; 16]);
const HOUR_MS: u64 = 3_600_000;

fn id(number: u64) -> JobId {
    JobId::from_bytes(u128::from(number).to_be_bytes())
}

/// Job `number`, submitted `number` hours after the start of 1970.
fn job(number: u64, state: JobState) -> Job {
    let priority = u8::try_from(number % 21).unwrap();
    Job { state, ..Job::queued(number, priority, Timestamp(number * HOUR_MS)) }
}

fn spec(name: &str, tags: &[&str]) -> JobSpec {
    JobSpec {
        workflow: WorkflowName { namespace: "shop".to_owned(), name: name.to_owned(), version: "1.0.0".to_owned() },
        definition: Digest::default(),
        interpreter: 1,
        site: SiteName::default(),
        tags: tags.iter().map(|tag| (*tag).to_owned()).collect(),
        capabilities: Vec::new(),
        lost_max: 5,
        finish_within_ms: None,
        retry_of: None,
        principal: Authorship::Unrecorded,
    }
}

fn write(store: &Store, work: impl FnOnce(&mut StateTransaction<'_>) -> Result<(), Error> + Send + 'static) {
    store.apply(GROUP, work).wait().unwrap();
}

fn put(state: &mut StateTransaction<'_>, job: &Job, spec: &JobSpec) -> Result<(), Error> {
    let id = id(job.number);
    state.put(&JOBS, &id, job)?;
    state.put(&JOB_SPECS, &id, spec)?;
    state.put(&JOBS_BY_STATE, &state_key(job), &id)
}

/// The numbers of all jobs that match, page by page, and the number of pages.
fn all(reader: &StateReader, filter: &Filter, limit: usize) -> (Vec<u64>, usize) {
    let (mut found, mut below, mut pages) = (Vec::new(), None, 0);
    loop {
        let page = list(reader, filter, below, limit).unwrap();
        assert!(page.jobs.len() <= limit);
        found.extend(page.jobs.iter().map(|(_, job, _)| job.number()));
        (below, pages) = (page.next, pages + 1);
        if below.is_none() {
            return (found, pages);
        }
    }
}

#[test]
#[ignore = "slow: stores 100,000 jobs"]
fn hundred_thousand_jobs_are_listed_in_bounded_pages() {
    const COUNT: u64 = 100_000;
    let store = Store::in_memory().unwrap();
    write(&store, |state| {
        let (usual, rare) = (spec("usual", &[]), spec("rare", &[]));
        (1..=COUNT).try_for_each(|number| {
            let state_of = if number % 4 == 0 { JobState::Failed } else { JobState::Completed };
            put(state, &job(number, state_of), if number == 7 { &rare } else { &usual })
        })
    });
    let reader = store.reader(GROUP).unwrap();
    let (found, pages) = all(&reader, &Filter::default(), 1_000);
    assert!(found.iter().copied().eq((1..=COUNT).rev()), "each job once, newest first");
    assert_eq!(pages, 100);
    let failed = Filter { states: vec![JobState::Failed], ..Filter::default() };
    assert_eq!(all(&reader, &failed, 1_000).1, 25, "the index has only the failed jobs");
    let rare = Filter { workflow: Some("shop/rare".to_owned()), ..Filter::default() };
    assert_eq!(all(&reader, &rare, 50), (vec![7], 10), "a page ends after {ROWS_PER_PAGE_MAX} rows");
    let recent = Filter { since: Some(Timestamp((COUNT - 4) * HOUR_MS)), ..rare };
    assert_eq!(all(&reader, &recent, 50), (Vec::new(), 1), "older jobs are not read");
}

/// A change between two pages.
#[derive(Clone, Copy, Debug)]
enum Change {
    Submit,
    End(u64),
    Forget(u64),
}

fn change() -> impl Strategy<Value = Change> {
    prop_oneof![Just(Change::Submit), (1..60_u64).prop_map(Change::End), (1..60_u64).prop_map(Change::Forget),]
}

/// Applies `change` to the state, which has had `last` jobs. Returns the number of the job that it concerns.
fn apply(store: &Store, change: Change, last: u64) -> u64 {
    let (number, next, is_new) = match change {
        Change::Submit => (last + 1, Some(JobState::Queued), true),
        Change::End(number) => (number, Some(JobState::Completed), false),
        Change::Forget(number) => (number, None, false),
    };
    write(store, move |state| {
        let before = state.take(&JOBS, &id(number))?;
        if let Some(before) = &before {
            state.remove(&JOBS_BY_STATE, &state_key(before))?;
        }
        match next.filter(|_| is_new || before.is_some()) {
            Some(next) => put(state, &job(number, next), &spec("any", &[])),
            None => Ok(()),
        }
    });
    number
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn pages_are_stable_while_jobs_change(
        limit in 1..9_usize,
        only_queued in any::<bool>(),
        rounds in prop::collection::vec(prop::collection::vec(change(), 0..6), 0..30),
    ) {
        const FIRST: u64 = 40;
        let store = Store::in_memory().unwrap();
        write(&store, |state| (1..=FIRST).try_for_each(|number| put(state, &job(number, JobState::Queued), &spec("any", &[]))));
        let states = if only_queued { vec![JobState::Queued] } else { Vec::new() };
        let filter = Filter { states, ..Filter::default() };
        let (mut last, mut below, mut seen, mut changed) = (FIRST, None, Vec::new(), BTreeSet::new());
        let mut rounds = rounds.into_iter();
        loop {
            let page = list(&store.reader(GROUP).unwrap(), &filter, below, limit).unwrap();
            seen.extend(page.jobs.iter().map(|(_, job, _)| job.number()));
            below = page.next;
            if below.is_none() {
                break;
            }
            for change in rounds.next().unwrap_or_default() {
                let number = apply(&store, change, last);
                last = last.max(if matches!(change, Change::Submit) { number } else { 0 });
                changed.insert(number);
            }
        }
        assert!(seen.is_sorted_by(|newer, older| newer > older), "no job is shown twice: {seen:?}");
        for number in (1..=FIRST).filter(|number| !changed.contains(number)) {
            assert!(seen.contains(&number), "job {number} was skipped: {seen:?}");
        }
    }
}

/// Job `number` with terms, in all indexes.
fn put_with_terms(state: &mut StateTransaction<'_>, job: &Job, terms: &Terms) -> Result<(), Error> {
    let id = id(job.number);
    // Job 8 retries job 5.
    let retry_of = (job.number == 8).then(|| self::id(5));
    put(state, job, &JobSpec { retry_of, ..spec("queued", &[]) })?;
    state.put(&TERMS, &id, terms)?;
    state.put(&JOBS_BY_QUEUE, &(terms.queue.clone(), job.state.number(), job.number), &id)?;
    if let Some(reference) = &terms.reference {
        state.put(&REFERENCES, &(terms.queue.clone(), reference.clone()), &id)?;
    }
    match &terms.schedule {
        Some(by) if !job.state.is_ended() => state.put(&SCHEDULED_JOBS, &(by.schedule.clone(), id), &()),
        _ => Ok(()),
    }
}

fn terms(queue: &str, reference: Option<&str>, schedule: Option<&str>) -> Terms {
    Terms {
        queue: queue.to_owned(),
        reference: reference.map(str::to_owned),
        schedule: schedule.map(|name| ScheduledBy { schedule: name.to_owned(), tick: 1 }),
        ..Terms::default()
    }
}

/// A site with one job for each condition.
fn small_site() -> Store {
    let store = Store::in_memory().unwrap();
    write(&store, |state| {
        put(state, &job(1, JobState::Running), &spec("parent", &["gpu", "linux"]))?;
        put(state, &job(2, JobState::Queued), &spec("child", &["linux"]))?;
        state.put(&PARENTS, &id(2), &Parent { job: id(1), depth: 1, awaits: true })?;
        put(state, &job(3, JobState::Failed), &spec("plain", &[]))?;
        let error = r#"{"type":"t","status":503,"title":"Communication Error","detail":"Server is down"}"#;
        state.put(&JOB_ENDINGS, &id(3), &Ending::Error(Content::inline(error)))?;
        let reason = Some(Reason::Text("robot lost".to_owned()));
        put(state, &Job { reason, ..job(4, JobState::Cancelled) }, &spec("plain", &[]))?;
        put_with_terms(state, &job(5, JobState::DeadLettered), &terms("orders", Some("o-1"), None))?;
        let kind = ResolutionKind::Retried(id(8));
        let resolution = Resolution { kind, by: "ada".to_owned(), at: Timestamp(1), note: String::new() };
        state.put(&RESOLUTIONS, &id(5), &resolution)?;
        put_with_terms(state, &job(6, JobState::Completed), &terms("default", None, Some("nightly")))?;
        put_with_terms(state, &job(7, JobState::Queued), &terms("default", None, Some("nightly")))?;
        put_with_terms(state, &job(8, JobState::Completed), &terms("orders", Some("o-1"), None))?;
        put_with_terms(state, &job(9, JobState::DeadLettered), &terms("parts", Some("o-1"), None))?;
        put(state, &job(10, JobState::Waiting), &spec("plain", &[]))?;
        put_approval(state, 10)
    });
    store
}

/// An open approval of job `number`.
fn put_approval(state: &mut StateTransaction<'_>, number: u64) -> Result<(), Error> {
    let approval = id(1_000 + number);
    let request = ApprovalRequest {
        approval,
        task: "/do/0/ask".to_owned(),
        title: "Pay?".to_owned(),
        description: String::new(),
        levels: Vec::new(),
        form: None,
        remind_ms: None,
    };
    let (job, opened_at) = (id(number), Timestamp(1));
    let row = Approval { job, request, number: 1, opened_at, level: 0, due: None, remind_at: None, decision: None };
    state.put(&APPROVALS, &approval, &row)?;
    state.put(&OPEN_APPROVALS, &1, &approval)?;
    state.put(&CHILDREN, &(job, ChildState::UnderWay as u8, approval), &())?;
    state.put(&APPROVALS_OF_JOB, &(job, approval), &())
}

#[test]
fn each_condition_selects_its_jobs() {
    let store = small_site();
    let reader = store.reader(GROUP).unwrap();
    let text = |text: &str| Some(text.to_owned());
    let any = Filter::default;
    let unfinished = vec![JobState::Queued, JobState::Running];
    for (filter, expected) in [
        (any(), vec![10, 9, 8, 7, 6, 5, 4, 3, 2, 1]),
        (Filter { states: unfinished.clone(), ..any() }, vec![7, 2, 1]),
        (Filter { awaits_approval: true, ..any() }, vec![10]),
        (Filter { awaits_approval: true, states: vec![JobState::Failed], ..any() }, vec![10, 3]),
        (Filter { workflow: text("shop/child"), ..any() }, vec![2]),
        (Filter { tags: vec!["linux".to_owned()], ..any() }, vec![2, 1]),
        (Filter { tags: vec!["linux".to_owned(), "gpu".to_owned()], ..any() }, vec![1]),
        (Filter { queue: text("orders"), ..any() }, vec![8, 5]),
        (Filter { queue: text("orders"), states: vec![JobState::Completed], ..any() }, vec![8]),
        (Filter { queue: text("default"), ..any() }, vec![10, 7, 6, 4, 3, 2, 1]),
        (Filter { queue: text("none"), ..any() }, vec![]),
        (Filter { reference: text("o-1"), ..any() }, vec![9, 8, 5]),
        (Filter { reference: text("o-1"), queue: text("orders"), ..any() }, vec![8, 5]),
        (Filter { reference: text("o-2"), ..any() }, vec![]),
        (Filter { schedule: text("nightly"), ..any() }, vec![7, 6]),
        (Filter { schedule: text("nightly"), states: unfinished, ..any() }, vec![7]),
        (Filter { parent: Some(id(1)), ..any() }, vec![2]),
        (Filter { error: text("error: server is down"), ..any() }, vec![3]),
        (Filter { error: text("503"), ..any() }, vec![3]),
        (Filter { error: text("lost"), ..any() }, vec![4]),
        (Filter { error: text("title"), ..any() }, vec![]),
        (Filter { states: vec![JobState::DeadLettered], is_unresolved: true, ..any() }, vec![9]),
        (Filter { since: Some(Timestamp(8 * HOUR_MS)), ..any() }, vec![10, 9, 8]),
        (Filter { until: Some(Timestamp(3 * HOUR_MS)), ..any() }, vec![2, 1]),
    ] {
        for limit in [1, 100] {
            assert_eq!(all(&reader, &filter, limit).0, expected, "{filter:?}");
        }
    }
}

#[test]
fn id_prefixes_may_have_hyphens() {
    let (first, last) = bounds("0193-A").unwrap();
    assert_eq!(first.to_string(), "0193a000-0000-0000-0000-000000000000");
    assert_eq!(last.to_string(), "0193afff-ffff-ffff-ffff-ffffffffffff");
    let whole = "0193a000-0000-7000-8000-000000000001";
    assert_eq!(bounds(whole).unwrap(), (whole.parse().unwrap(), whole.parse().unwrap()));
    for bad in ["", "-", "xyz", &"0".repeat(33)] {
        assert!(bounds(bad).is_none(), "{bad:?}");
    }
}
