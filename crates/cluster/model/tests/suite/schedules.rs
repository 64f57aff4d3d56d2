//! Schedules: one job per tick, earlier jobs, events, and the settings.

use fleet_core::limits::{OCCURRENCES_KEPT_MAX, QUEUE_JOBS_MAX, SCHEDULED_JOBS_MAX};
use fleet_core::{Digest, JobId, Timestamp};
use fleet_model::command::{Action, ManagedObject, Outcome, Refusal};
use fleet_model::events::command::Publication;
use fleet_model::events::record::{EventPlace, Milestone};
use fleet_model::events::tables::EVENTS;
use fleet_model::jobs::record::{JobState, StopCause};
use fleet_model::jobs::tables::DEFINITIONS;
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::{DEFAULT_QUEUE, QueueRules, Terms};
use fleet_model::queues::tables::QUEUES;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::{
    CatchUp, Occurrence, OccurrenceResult, Overlap, SCHEDULES_QUEUE, Schedule, SchedulePlan, Timing,
};
use fleet_model::schedules::tables::EVENT_SCHEDULES;
use fleet_model::site::tables::SITE;
use fleet_model::{jobs, queues, schedules, since};
use fleet_store::{Content, StateRead};

use crate::queues::delete;
use crate::test_site::{DEFINITION, TestSite, check_consistency, job_id, put_queue, submission};

pub(crate) const NAME: &str = "shop/pay";
pub(crate) const ID: u128 = 7;

pub(crate) fn plan(timing: Timing, overlap: Overlap) -> SchedulePlan {
    SchedulePlan {
        timing,
        spec: submission(1).spec,
        priority: 10,
        input: Content::inline(r#"{"by":"clock"}"#),
        queue: DEFAULT_QUEUE.to_owned(),
        overlap,
        catch_up: CatchUp::Last,
        catch_up_within_ms: 86_400_000,
        jitter_ms: 0,
        starts_at: None,
        ends_at: None,
        runs_max: None,
        calendar: String::new(),
    }
}

pub(crate) fn on(types: &[&str]) -> Timing {
    Timing::On { types: types.iter().map(|name| (*name).to_owned()).collect(), strategy: "{}".to_owned() }
}

pub(crate) fn command(command: ScheduleCommand) -> Action {
    Action::Schedule(Box::new(command))
}

pub(crate) fn put(plan: SchedulePlan, next: Option<u64>, is_new: bool) -> Action {
    command(ScheduleCommand::Put {
        name: NAME.to_owned(),
        id: ID,
        plan,
        definition: Content::inline(DEFINITION),
        next: next.map(Timestamp),
        is_new,
        is_deployed: false,
        added: Default::default(),
    })
}

pub(crate) fn tick(at: u64, next: Option<u64>) -> Action {
    let (name, next) = (NAME.to_owned(), next.map(Timestamp));
    command(ScheduleCommand::Tick { name, id: ID, tick: Timestamp(at), starts: true, missed: 0, next })
}

fn pause(is_paused: bool, next: Option<u64>) -> Action {
    command(ScheduleCommand::Pause {
        name: NAME.to_owned(),
        is_paused,
        next: next.map(Timestamp),
        added: Default::default(),
    })
}

pub(crate) fn events(from: u64, upto: u64, jobs: &[u64]) -> Action {
    let jobs = jobs.iter().map(|place| (EventPlace(*place), Content::inline(format!("[{place}]").into_bytes())));
    let (name, from, upto) = (NAME.to_owned(), EventPlace(from), EventPlace(upto));
    command(ScheduleCommand::Events { name, id: ID, from, upto, jobs: jobs.collect() })
}

pub(crate) fn publish(number: u8) -> Action {
    let (type_name, key) = ("paid".to_owned(), Digest::of(&[number]));
    Action::Publish(Box::new(Publication { type_name, key, content: Content::inline("{}") }))
}

fn changed() -> Refusal {
    Refusal::ObjectChanged { object: ManagedObject::Schedule, name: NAME.to_owned() }
}

/// A site with a schedule that ticks at 2,000.
fn site_with(plan: SchedulePlan) -> TestSite {
    let mut site = TestSite::new();
    assert_eq!(site.must(put(plan, Some(2_000), true)), Outcome::Done);
    site.now = Timestamp(10_000);
    site
}

fn every(overlap: Overlap) -> SchedulePlan {
    plan(Timing::Every(1_000), overlap)
}

fn schedule(site: &TestSite) -> Schedule {
    schedules::schedule(&site.reader(), NAME).unwrap().unwrap()
}

/// The ticks and events so far, with their results.
fn results(site: &TestSite) -> Vec<(u64, OccurrenceResult)> {
    schedule(site).recent.into_iter().map(|Occurrence { tick, result, .. }| (tick, result)).collect()
}

fn end(site: &mut TestSite, job: JobId) {
    site.must(Action::Stop { job, cause: StopCause::Cancel });
    assert_eq!(site.state(job), JobState::Cancelled);
}

fn running(site: &TestSite) -> Vec<JobId> {
    schedules::running(&site.reader(), NAME, 10).unwrap()
}

fn of_tick(tick: u64) -> JobId {
    JobId::of_tick(ID, tick)
}

#[test]
fn tick_starts_one_job_even_if_it_is_repeated() {
    let mut site = site_with(every(Overlap::Allow));
    let job = of_tick(2_000);
    assert_eq!(site.must(tick(2_000, Some(3_000))), Outcome::Submitted { job, created: true });
    assert_eq!(site.refused(tick(2_000, Some(3_000))), changed(), "another leader fires the same tick");
    assert_eq!(site.refused(tick(2_000, None)), changed());
    let terms = queues::terms(&site.reader(), job).unwrap().unwrap();
    let by = terms.schedule.unwrap();
    assert_eq!((by.schedule.as_str(), by.tick, terms.queue.as_str()), (NAME, 2_000, DEFAULT_QUEUE));
    assert_eq!(jobs::input(&site.reader(), job).unwrap(), Some(every(Overlap::Allow).input));
    assert_eq!(running(&site), [job]);
    assert_eq!((schedule(&site).next, schedule(&site).counts.started), (Some(Timestamp(3_000)), 1));
    assert_eq!(schedules::next_due(&site.reader()).unwrap(), Some(Timestamp(3_000)));
    assert_eq!(site.row().counters.submitted, 1);
    check_consistency(&site.reader());
}

#[test]
fn job_and_its_retry_have_the_time_of_the_tick() {
    let mut site = site_with(every(Overlap::Allow));
    let time = |site: &TestSite, job| schedules::time_of(&site.reader(), job).unwrap();
    site.must(tick(2_000, Some(3_000)));
    assert_eq!(time(&site, of_tick(2_000)), None, "older members would not write the row");
    site.must(Action::Gate { version: since::TEAMS });
    site.must(tick(3_000, Some(4_000)));
    end(&mut site, of_tick(3_000));
    let mut retry = submission(2);
    retry.spec.retry_of = Some(of_tick(3_000));
    let submit = QueueCommand::Submit { submission: retry, terms: Terms::default(), kept_records: None };
    site.must(Action::Queue(Box::new(submit)));
    assert_eq!([time(&site, of_tick(3_000)), time(&site, job_id(2))], [Some(Timestamp(3_000)); 2]);
    site.must(Action::Forget { before: Timestamp(20_000) });
    assert_eq!([time(&site, of_tick(3_000)), time(&site, job_id(2))], [None, Some(Timestamp(3_000))]);
}

#[test]
fn event_is_no_scheduled_time() {
    let mut site = TestSite::new();
    site.must(Action::Gate { version: since::TEAMS });
    site.must(put(plan(on(&["paid"]), Overlap::Allow), None, true));
    site.must(publish(1));
    site.must(events(0, 1, &[1]));
    assert_eq!(running(&site), [of_tick(1)]);
    assert_eq!(schedules::time_of(&site.reader(), of_tick(1)).unwrap(), None);
}

#[test]
fn only_a_following_schedule_gets_another_version() {
    let mut site = site_with(every(Overlap::Allow));
    site.must(Action::Gate { version: since::TEAMS });
    let (mut spec, definition) = (submission(1).spec, Content::inline("[2]"));
    let from = std::mem::replace(&mut spec.definition, Digest::of(b"[2]"));
    let change =
        command(ScheduleCommand::ChangeVersion { name: NAME.to_owned(), from, spec: spec.clone(), definition });
    assert_eq!(site.refused(change.clone()), changed());
    site.must(command(ScheduleCommand::Follow { name: NAME.to_owned(), follows: true }));
    site.must(change.clone());
    assert_eq!(site.refused(change), changed(), "it has another definition now");
    assert_eq!((schedule(&site).plan.spec, schedule(&site).next), (spec, Some(Timestamp(2_000))));
    check_consistency(&site.reader());
    site.must(command(ScheduleCommand::Delete { name: NAME.to_owned(), only_deployed: false }));
    assert!(!schedules::follows(&site.reader(), NAME).unwrap());
}

#[test]
fn renewed_needs_keep_the_time_of_the_last_change() {
    let mut site = site_with(every(Overlap::Allow));
    site.must(Action::Gate { version: since::TIME });
    let before = schedule(&site);
    let mut spec = before.plan.spec;
    spec.capabilities.push("shell".to_owned());
    let from = spec.definition;
    let definition = Content::inline(DEFINITION);

    site.now = Timestamp(before.changed_at.0 + 500);
    site.must(command(ScheduleCommand::ChangeVersion { name: NAME.to_owned(), from, spec: spec.clone(), definition }));
    assert_eq!((schedule(&site).plan.spec, schedule(&site).changed_at), (spec, before.changed_at));
}

#[test]
fn tick_is_refused_before_its_time() {
    let mut site = site_with(every(Overlap::Allow));
    site.now = Timestamp(1_500);
    assert_eq!(site.refused(tick(2_000, Some(3_000))), changed(), "the clock of the leader was set back");
    site.now = Timestamp(2_000);
    site.must(tick(2_000, Some(3_000)));
}

#[test]
fn overlap_policy_decides_while_a_job_runs() {
    use OccurrenceResult::{Overlapped, Pending, Started};
    let started = |tick| (tick, Started(of_tick(tick)));
    for (overlap, second, third) in [
        (Overlap::Queue, (3_000, Pending), (4_000, Overlapped)),
        (Overlap::Skip, (3_000, Overlapped), (4_000, Overlapped)),
        (Overlap::Allow, started(3_000), started(4_000)),
        (Overlap::CancelPrevious, started(3_000), started(4_000)),
    ] {
        let mut site = site_with(every(overlap));
        for at in [2_000, 3_000, 4_000] {
            site.must(tick(at, Some(at + 1_000)));
            check_consistency(&site.reader());
        }
        assert_eq!(results(&site), [started(2_000), second, third], "{overlap:?}");
        assert_eq!(running(&site).len(), if overlap == Overlap::Allow { 3 } else { 1 }, "{overlap:?}");
        if overlap == Overlap::CancelPrevious {
            let reason = site.job(of_tick(2_000)).reason.unwrap();
            assert_eq!(reason.to_string(), "its schedule has started the next job");
        }
    }
}

#[test]
fn pending_tick_starts_when_the_last_job_ends() {
    let mut site = site_with(every(Overlap::Queue));
    site.must(tick(2_000, Some(3_000)));
    site.must(tick(3_000, Some(4_000)));
    assert_eq!((schedule(&site).pending, schedule(&site).counts.started), (Some(3_000), 1));
    site.now = Timestamp(2_500);
    end(&mut site, of_tick(2_000));
    assert_eq!(site.state(of_tick(3_000)), JobState::Queued);
    assert_eq!(site.job(of_tick(3_000)).wake_at, None, "it starts although the clock of an earlier leader was ahead");
    let expected = [2_000, 3_000].map(|tick| (tick, OccurrenceResult::Started(of_tick(tick))));
    assert_eq!(results(&site), expected, "a tick has one result");
    assert_eq!((schedule(&site).pending, schedule(&site).counts.skipped), (None, 0));
    end(&mut site, of_tick(3_000));
    assert_eq!(schedule(&site).next, Some(Timestamp(4_000)));
    check_consistency(&site.reader());
}

#[test]
fn jobs_of_one_schedule_are_limited() {
    let mut site = site_with(every(Overlap::Allow));
    site.now = Timestamp(1_000_000);
    let ticks = (2..).map(|second| second * 1_000);
    for at in ticks.take(SCHEDULED_JOBS_MAX as usize + 1) {
        site.must(tick(at, Some(at + 1_000)));
    }
    let counts = schedule(&site).counts;
    assert_eq!((counts.started, counts.skipped), (SCHEDULED_JOBS_MAX, 1));
    assert_eq!(results(&site).last().unwrap().1, OccurrenceResult::LimitReached);
    assert_eq!(results(&site).len(), OCCURRENCES_KEPT_MAX);
}

#[test]
fn change_of_other_settings_keeps_a_due_tick() {
    let mut site = site_with(every(Overlap::Allow));
    let urgent = SchedulePlan { priority: 20, ..every(Overlap::Allow) };
    site.must(put(urgent.clone(), Some(11_000), false));
    assert_eq!(schedule(&site).next, Some(Timestamp(2_000)), "it is due and starts a job");
    site.must(put(SchedulePlan { timing: Timing::Every(5_000), ..urgent }, Some(15_000), false));
    assert_eq!(schedule(&site).next, Some(Timestamp(15_000)));
}

#[test]
fn missed_ticks_are_counted_and_start_nothing() {
    let mut site = site_with(every(Overlap::Queue));
    let (name, at, next) = (NAME.to_owned(), Timestamp(2_000), Some(Timestamp(9_000)));
    let missed = ScheduleCommand::Tick { name, id: ID, tick: at, starts: false, missed: 7, next };
    assert_eq!(site.must(command(missed)), Outcome::Done);
    assert_eq!(results(&site), [(2_000, OccurrenceResult::Missed { count: 7 })]);
    assert_eq!((schedule(&site).counts.missed, site.row().counters.submitted), (7, 0));
    site.must(tick(9_000, None));
    assert_eq!((schedule(&site).next, schedules::next_due(&site.reader()).unwrap()), (None, None));
}

#[test]
fn parts_of_one_outage_are_listed_together() {
    let mut site = site_with(every(Overlap::Queue));
    site.must(Action::Gate { version: since::TIME });
    for (tick, missed, next) in [(2_000, 3, 5_000), (5_000, 4, 9_000)] {
        let next = Some(Timestamp(next));
        let name = NAME.to_owned();
        site.must(command(ScheduleCommand::Tick { name, id: ID, tick: Timestamp(tick), starts: false, missed, next }));
    }
    assert_eq!(results(&site), [(2_000, OccurrenceResult::Missed { count: 7 })]);
    assert_eq!(schedule(&site).counts.missed, 7);
}

#[test]
fn after_counts_from_the_end_of_the_last_job() {
    let mut site = site_with(plan(Timing::After(500), Overlap::Queue));
    site.must(tick(2_000, None));
    assert_eq!(schedule(&site).next, None);
    site.must(put(plan(Timing::After(700), Overlap::Queue), Some(10_500), false));
    assert_eq!(schedule(&site).next, None, "a changed schedule waits for the job too");
    end(&mut site, of_tick(2_000));
    assert_eq!(schedule(&site).next, Some(Timestamp(site.now.0 + 700)));
}

#[test]
fn paused_schedule_starts_nothing_but_triggered_jobs() {
    let mut site = site_with(every(Overlap::Queue));
    site.must(tick(2_000, Some(3_000)));
    site.must(tick(3_000, Some(4_000)));
    assert_eq!(site.must(pause(true, None)), Outcome::Done);
    assert_eq!(site.must(pause(true, None)), Outcome::Unchanged);
    assert_eq!(site.refused(tick(4_000, Some(5_000))), changed());
    end(&mut site, of_tick(2_000));
    assert!(running(&site).is_empty(), "the pending tick was skipped");
    assert_eq!(schedule(&site).counts.skipped, 1);
    let trigger = || command(ScheduleCommand::Trigger { name: NAME.to_owned(), job: job_id(9) });
    assert_eq!(site.must(trigger()), Outcome::Submitted { job: job_id(9), created: true });
    assert_eq!(site.must(trigger()), Outcome::Submitted { job: job_id(9), created: false });
    assert_eq!(schedule(&site).counts.started, 2);
    site.must(pause(false, Some(20_000)));
    assert_eq!(schedule(&site).next, Some(Timestamp(20_000)));
    check_consistency(&site.reader());
}

#[test]
fn schedule_ends_after_its_last_run_and_at_its_end() {
    let mut site = site_with(SchedulePlan { runs_max: Some(2), ..every(Overlap::Queue) });
    site.must(tick(2_000, Some(3_000)));
    site.must(tick(3_000, Some(4_000)));
    assert_eq!((schedule(&site).next, schedule(&site).pending), (Some(Timestamp(4_000)), Some(3_000)));
    end(&mut site, of_tick(2_000));
    assert_eq!((schedule(&site).next, schedule(&site).counts.started), (None, 2));
    let mut site = site_with(SchedulePlan { ends_at: Some(Timestamp(3_000)), ..every(Overlap::Queue) });
    site.must(tick(2_000, Some(3_000)));
    assert_eq!(schedule(&site).next, None);
}

#[test]
fn refused_pending_tick_does_not_end_a_schedule() {
    let last_run = SchedulePlan { runs_max: Some(2), ..every(Overlap::Queue) };
    let mut site = site_with(last_run.clone());
    site.must(tick(2_000, Some(3_000)));
    site.must(tick(3_000, Some(4_000)));
    site.must(put_queue("q"));
    site.must(put(SchedulePlan { queue: "q".to_owned(), ..last_run }, Some(4_000), false));
    lose_queue(&site);
    end(&mut site, of_tick(2_000));
    assert_eq!(results(&site).last(), Some(&(3_000, OccurrenceResult::Refused)));
    assert_eq!(schedule(&site).next, Some(Timestamp(4_000)), "one run is left");
}

#[test]
fn jitter_delays_a_job_by_a_fixed_time() {
    let mut site = site_with(SchedulePlan { jitter_ms: 60_000, ..every(Overlap::Allow) });
    // All nodes, and all later releases, must derive the same ids and delays.
    for (at, expected) in [(2_000, 13_383), (3_000, 41_441), (4_000, 20_972)] {
        site.must(tick(at, Some(at + 1_000)));
        let terms = queues::terms(&site.reader(), of_tick(at)).unwrap().unwrap();
        assert_eq!(terms.not_before, Some(Timestamp(expected)));
    }
}

#[test]
fn events_start_jobs_once_and_in_order() {
    let mut site = TestSite::new();
    site.must(publish(1));
    site.must(put(plan(on(&["paid"]), Overlap::Queue), None, true));
    assert_eq!(schedule(&site).read, EventPlace(1), "earlier events start nothing");
    site.must(publish(2));
    site.must(publish(3));
    assert_eq!(schedules::waiting_for(&site.reader(), "paid", 9).unwrap(), [NAME]);
    site.must(events(1, 3, &[2, 3]));
    assert_eq!(site.refused(events(1, 3, &[2, 3])), changed(), "another leader has read them");
    for place in [2, 3] {
        let input = jobs::input(&site.reader(), of_tick(place)).unwrap();
        assert_eq!(
            input,
            Some(Content::inline(format!("[{place}]").into_bytes())),
            "no event waits for an earlier job"
        );
    }
    site.must(pause(true, None));
    assert_eq!(site.refused(events(3, 4, &[4])), changed());
    site.must(publish(4));
    site.must(pause(false, None));
    assert_eq!(schedule(&site).read, EventPlace(4), "events of the pause start nothing");
    check_consistency(&site.reader());
}

#[test]
fn changed_conditions_begin_with_the_next_event() {
    let mut site = site_with(every(Overlap::Queue));
    site.must(publish(1));
    site.must(put(plan(on(&["sent"]), Overlap::Queue), None, false));
    assert_eq!((schedule(&site).read, schedule(&site).next), (EventPlace(1), None));
    site.must(publish(2));
    site.must(put(plan(on(&["sent"]), Overlap::Skip), None, false));
    assert_eq!(schedule(&site).read, EventPlace(1), "another setting loses no event");
    site.must(put(plan(on(&["paid"]), Overlap::Skip), None, false));
    assert_eq!(schedule(&site).read, EventPlace(2), "the second event is older than its condition");
}

#[test]
fn events_wait_while_the_queue_is_full() {
    let mut site = TestSite::new();
    site.must(put(plan(on(&["paid"]), Overlap::Queue), None, true));
    site.must(publish(1));
    let mut row = site.row();
    row.counters.jobs[usize::from(JobState::Queued.number())] = QUEUE_JOBS_MAX;
    let fill = site.store.apply(site.group, move |state| state.put(&SITE, &(), &row));
    fill.wait().unwrap();
    assert_eq!(site.refused(events(0, 1, &[1])), Refusal::QueueFull(QUEUE_JOBS_MAX));
    assert_eq!(site.must(events(0, 1, &[])), Outcome::Done, "an event without a job needs no room");
}

#[test]
fn lifecycle_events_are_stored_for_a_schedule() {
    let mut site = TestSite::new();
    site.must(put(plan(on(&[&Milestone::Completed.type_name()]), Overlap::Queue), None, true));
    site.job_in(1, JobState::Completed);
    let stored = |site: &TestSite| site.reader().scan(&EVENTS, &(), None, 99).unwrap().len();
    assert_eq!(stored(&site), 2, "started and completed");
    site.must(command(ScheduleCommand::Delete { name: NAME.to_owned(), only_deployed: false }));
    site.job_in(2, JobState::Completed);
    assert_eq!(stored(&site), 2);
    assert!(site.reader().scan(&EVENT_SCHEDULES, &(), None, 9).unwrap().is_empty());
}

/// Removes the row of the queue `q`, so that the site refuses its jobs. No command does that while a schedule uses it.
fn lose_queue(site: &TestSite) {
    site.store.apply(site.group, |state| state.remove(&QUEUES, &"q".to_owned())).wait().unwrap();
}

#[test]
fn queue_of_a_schedule_is_not_deleted() {
    let mut site = TestSite::new();
    site.must(put_queue("q"));
    site.must(put(SchedulePlan { queue: "q".to_owned(), ..every(Overlap::Queue) }, Some(2_000), true));
    let in_use = Refusal::QueueOfSchedule { name: "q".to_owned(), schedule: NAME.to_owned() };
    assert_eq!(site.refused(delete("q")), in_use);
    site.now = Timestamp(10_000);
    site.must(tick(2_000, Some(3_000)));
    assert_eq!(results(&site), [(2_000, OccurrenceResult::Started(of_tick(2_000)))]);
    end(&mut site, of_tick(2_000));
    site.must(put(every(Overlap::Queue), Some(3_000), false));
    assert_eq!(site.must(delete("q")), Outcome::Done, "the schedule has another queue");
}

#[test]
fn missing_queue_does_not_stop_a_schedule() {
    let mut site = TestSite::new();
    let in_queue = SchedulePlan { queue: "q".to_owned(), ..every(Overlap::Queue) };
    let unknown = Refusal::ObjectUnknown { object: ManagedObject::Queue, name: "q".to_owned() };
    assert_eq!(site.refused(put(in_queue.clone(), Some(2_000), true)), unknown);
    site.must(put_queue("q"));
    site.must(put(in_queue, Some(2_000), true));
    lose_queue(&site);
    site.now = Timestamp(10_000);
    assert_eq!(site.must(tick(2_000, Some(3_000))), Outcome::Done);
    assert_eq!(results(&site), [(2_000, OccurrenceResult::Refused)]);
    assert_eq!(schedule(&site).next, Some(Timestamp(3_000)));
    let after = plan(Timing::After(500), Overlap::Queue);
    site.must(put_queue("q"));
    site.must(put(SchedulePlan { queue: "q".to_owned(), ..after }, Some(4_000), false));
    lose_queue(&site);
    site.must(tick(4_000, None));
    assert_eq!(schedule(&site).next, Some(Timestamp(site.now.0 + 500)), "it tries again after the delay");
}

#[test]
fn schedules_without_a_queue_share_a_limited_one() {
    let mut site = TestSite::new();
    site.must(put(SchedulePlan { queue: SCHEDULES_QUEUE.to_owned(), ..every(Overlap::Queue) }, Some(2_000), true));
    let queue = queues::queue(&site.reader(), SCHEDULES_QUEUE).unwrap().unwrap();
    assert_eq!(queue.rules.running_max.map(u64::from), Some(SCHEDULED_JOBS_MAX));
    let name = SCHEDULES_QUEUE.to_owned();
    site.must(Action::Queue(Box::new(QueueCommand::Put { name, rules: QueueRules::default(), is_new: false })));
    site.must(put(SchedulePlan { queue: SCHEDULES_QUEUE.to_owned(), ..every(Overlap::Skip) }, Some(2_000), false));
    let queue = queues::queue(&site.reader(), SCHEDULES_QUEUE).unwrap().unwrap();
    assert_eq!(queue.rules.running_max, None, "the change of an operator stays");
    site.must(delete(SCHEDULES_QUEUE));
    let queue = queues::queue(&site.reader(), SCHEDULES_QUEUE).unwrap().unwrap();
    assert_eq!(queue.rules.running_max.map(u64::from), Some(SCHEDULED_JOBS_MAX), "the schedule needs it");
    site.must(command(ScheduleCommand::Delete { name: NAME.to_owned(), only_deployed: false }));
    site.must(delete(SCHEDULES_QUEUE));
    assert_eq!(queues::queue(&site.reader(), SCHEDULES_QUEUE).unwrap(), None);
}

#[test]
fn definition_stays_while_a_schedule_uses_it() {
    let mut site = site_with(every(Overlap::Queue));
    let digest = Digest::of(DEFINITION.as_bytes());
    let is_stored = |site: &TestSite| site.reader().get(&DEFINITIONS, &digest).unwrap().is_some();
    site.must(tick(2_000, None));
    end(&mut site, of_tick(2_000));
    site.must(Action::Forget { before: Timestamp(site.now.0 + 1_000) });
    assert!(is_stored(&site));
    check_consistency(&site.reader());
    site.must(command(ScheduleCommand::Delete { name: NAME.to_owned(), only_deployed: false }));
    assert!(!is_stored(&site));
    check_consistency(&site.reader());
}

#[test]
fn deployment_changes_only_its_own_schedule() {
    let deploy = |plan: SchedulePlan| {
        command(ScheduleCommand::Put {
            name: NAME.to_owned(),
            id: ID + 1,
            plan,
            definition: Content::inline(DEFINITION),
            next: Some(Timestamp(5_000)),
            is_new: false,
            is_deployed: true,
            added: Default::default(),
        })
    };
    let remove = || command(ScheduleCommand::Delete { name: NAME.to_owned(), only_deployed: true });
    let mut site = site_with(every(Overlap::Queue));
    let exists = Refusal::ObjectExists { object: ManagedObject::Schedule, name: NAME.to_owned() };
    assert_eq!(site.refused(deploy(every(Overlap::Skip))), exists);
    assert_eq!(site.must(remove()), Outcome::Unchanged);
    site.must(command(ScheduleCommand::Delete { name: NAME.to_owned(), only_deployed: false }));
    assert_eq!(site.must(deploy(every(Overlap::Skip))), Outcome::Done);
    assert_eq!(site.must(deploy(every(Overlap::Skip))), Outcome::Unchanged);
    assert_eq!(site.must(deploy(every(Overlap::Allow))), Outcome::Done);
    assert_eq!((schedule(&site).id, schedule(&site).next), (ID + 1, Some(Timestamp(5_000))));
    assert_eq!(site.must(remove()), Outcome::Done);
    assert_eq!(site.must(remove()), Outcome::Unchanged);
    let unknown = Refusal::ObjectUnknown { object: ManagedObject::Schedule, name: NAME.to_owned() };
    assert_eq!(site.refused(tick(5_000, None)), unknown);
}
