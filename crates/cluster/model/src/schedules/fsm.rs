//! Schedules: their settings, and the ticks and events that start their jobs.
//!
//! One command moves a schedule to its next tick and creates the job of the current one. It names the tick, so a late or
//! repeated command is refused. The leader computes the next tick, because the state machine has no time zones.
//!
//! Invariants: a schedule has a row in `TICKS` exactly while it has a next tick, and rows in `EVENT_SCHEDULES` exactly
//! while it waits for events. It counts as a user of its definition, so the definition stays.

mod backfills;
pub(crate) mod backlog;
mod job_times;
mod rewinding;
mod starting;

pub(crate) use starting::{await_cleanups, inherit_time, is_replaced, job_ended};

use std::time::Duration;

use fleet_core::limits::{QUEUE_JOBS_MAX, QUEUES_MAX, SCHEDULED_JOBS_MAX, SCHEDULES_MAX};
use fleet_core::{JobId, Timestamp};
use fleet_store::{Content, Error};
use starting::{Cause, Start, accept, begin, next_after_end, note, postpone_for_cleanups};

use crate::command::{ManagedObject, Outcome, Refusal};
use crate::events::record::EventPlace;
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::fsm::control::cancel;
use crate::jobs::fsm::definitions;
use crate::jobs::record::JobState;
use crate::queues::command::QueueCommand;
use crate::queues::record::{DEFAULT_QUEUE, QueueRules};
use crate::schedules::command::ScheduleCommand;
use crate::schedules::record::backlog::Backlog;
use crate::schedules::record::job_times::JobTimes;
use crate::schedules::record::{
    AddedScheduleChange, Occurrence, OccurrenceCounts, OccurrenceResult, Overlap, SCHEDULES_QUEUE, Schedule,
    SchedulePlan, Timing,
};
use crate::schedules::tables::{
    BACKFILLS, DROPPED_TIMES, EVENT_SCHEDULES, FOLLOWING_SCHEDULES, SCHEDULES, STARTED_TICKS, TICKS,
};
use crate::site::fsm::check_site;
use crate::{events, queues, schedules, since};

/// Applies a command about schedules.
pub(crate) fn apply(scope: &mut Scope<'_, '_>, command: &ScheduleCommand) -> Result<Outcome, Halt> {
    match command {
        ScheduleCommand::Put { name, id, plan, definition, next, is_new, is_deployed, added } => {
            let wanted = Schedule {
                id: *id,
                plan: plan.clone(),
                is_deployed: *is_deployed,
                is_paused: added.is_paused,
                created_at: scope.now,
                changed_at: scope.now,
                next: *next,
                read: EventPlace(events::log(scope.transaction)?.last),
                pending: None,
                recent: Vec::new(),
                counts: OccurrenceCounts::default(),
            };
            keeping_times(scope, name, added, |scope| put(scope, name, wanted, definition, *is_new))
        }
        ScheduleCommand::Pause { name, is_paused, next, added } => {
            keeping_times(scope, name, added, |scope| pause(scope, name, *is_paused, *next))
        }
        ScheduleCommand::Delete { name, only_deployed } => delete(scope, name, *only_deployed),
        ScheduleCommand::Trigger { name, job } => trigger(scope, name, *job),
        ScheduleCommand::Tick { name, id, tick, starts, missed, next } => {
            let known = load(scope, name)?;
            // A leader whose clock was set back repeats the command when the tick is due again.
            if (known.id, known.next) != (*id, Some(*tick)) || *tick > scope.due_until() {
                return Err(ManagedObject::Schedule.changed(name).into());
            }
            let schedule = Schedule { next: *next, ..known.clone() };
            let outcome = match starts {
                true if !rewinding::take_turn(scope, name, &schedule, *tick)? => {
                    rewinding::skip(scope, name, &known, schedule, *tick)?
                }
                true => start_tick(scope, name, &known, schedule, *tick)?,
                false if *missed == 0 && schedules::started_ticks(scope.transaction, name)?.contains(*tick) => {
                    rewinding::skip(scope, name, &known, schedule, *tick)?
                }
                false => miss(scope, name, &known, schedule, *tick, *missed)?,
            };
            backfills::advance(scope, name)?;
            Ok(outcome)
        }
        ScheduleCommand::Events { name, id, from, upto, jobs } => read_events(scope, name, (*id, *from), *upto, jobs),
        ScheduleCommand::Discard { name, count } => backlog::discard(scope, name, *count),
        ScheduleCommand::Backfill { name, id, times } => backfills::begin(scope, name, *id, times),
        ScheduleCommand::CancelBackfill { name } => backfills::cancel(scope, name),
        ScheduleCommand::Follow { name, follows } => follow(scope, name, *follows),
        ScheduleCommand::ChangeVersion { name, from, spec, definition } => {
            let known = load(scope, name)?;
            let changes_only_needs = spec.definition == *from && scope.site.gate >= since::TIME;
            if known.plan.spec.definition != *from
                || !(changes_only_needs || schedules::follows(scope.transaction, name)?)
            {
                return Err(ManagedObject::Schedule.changed(name).into());
            }
            let plan = SchedulePlan { spec: spec.clone(), ..known.plan.clone() };
            // An upgrade renews the needs, which changes no setting.
            let changed_at = if changes_only_needs { known.changed_at } else { scope.now };
            put(scope, name, Schedule { plan, changed_at, ..known }, definition, false)
        }
        ScheduleCommand::Rewind { name, id, from, to } => rewinding::rewind(scope, name, *id, *from, *to),
    }
}

/// Makes a `change`, and gives the times that it drops to the backfill. A repeated change drops none.
fn keeping_times(
    scope: &mut Scope<'_, '_>,
    name: &str,
    added: &AddedScheduleChange,
    change: impl FnOnce(&mut Scope<'_, '_>) -> Result<Outcome, Halt>,
) -> Result<Outcome, Halt> {
    // Some may have got their jobs since the leader has listed them.
    let had_jobs = schedules::job_times(scope.transaction, name)?;
    let mut dropped: Vec<Timestamp> = added.waiting_ms.iter().copied().map(Timestamp).collect();
    dropped.retain(|time| had_jobs.had_job(*time) != Some(true));

    let outcome = change(scope)?;
    if outcome != Outcome::Unchanged && !dropped.is_empty() {
        backfills::take_over(scope, name, dropped)?;
    }
    Ok(outcome)
}

/// Adapts the schedules when the gate reaches [`since::WAITING_STARTS`]. Until then, paused ones have skipped their events, and
/// no times were recorded.
pub(crate) fn upgrade(scope: &mut Scope<'_, '_>) -> Result<(), Error> {
    let last = EventPlace(events::log(scope.transaction)?.last);
    let max = usize::try_from(SCHEDULES_MAX).unwrap_or(usize::MAX);
    for (name, known) in schedules::list(scope.transaction, None, max)? {
        if !matches!(known.plan.timing, Timing::On { .. }) {
            let first_open = known.next.map_or(scope.now, |next| next.min(scope.now));
            job_times::change(scope, &name, |times| *times = JobTimes::unknown_before(first_open))?;
        } else if known.is_paused {
            save(scope, &name, None, Schedule { read: last, ..known })?;
        }
    }
    Ok(())
}

fn load(scope: &Scope<'_, '_>, name: &str) -> Result<Schedule, Halt> {
    Ok(schedules::schedule(scope.transaction, name)?.ok_or_else(|| ManagedObject::Schedule.unknown(name))?)
}

/// Creates a schedule, or changes the settings of one.
fn put(
    scope: &mut Scope<'_, '_>,
    name: &str,
    wanted: Schedule,
    definition: &Content,
    is_new: bool,
) -> Result<Outcome, Halt> {
    let known = schedules::schedule(scope.transaction, name)?;
    if known.as_ref().is_some_and(|known| known.plan == wanted.plan && (!is_new || known.id == wanted.id)) {
        return Ok(Outcome::Unchanged);
    }
    check(scope, name, known.as_ref(), &wanted, is_new)?;
    let digest = wanted.plan.spec.definition;
    definitions::hold(scope, digest, Some(definition))?;
    scope.count_blob(&wanted.plan.input)?;
    create_queue(scope, &wanted.plan.queue)?;
    // A change of other settings keeps the next tick, which may be due already.
    let kept = known.as_ref().filter(|known| known.plan.has_same_ticks(&wanted.plan)).and_then(|known| known.next);
    let next = match kept {
        Some(next) => Some(next),
        None => next_without_jobs(scope, name, &wanted.plan, wanted.next)?,
    };
    let Some(known) = known else {
        save(scope, name, None, Schedule { next, ..wanted })?;
        return Ok(Outcome::Done);
    };
    definitions::release(scope, known.plan.spec.definition)?;
    scope.release_blob(&known.plan.input)?;
    if !known.plan.has_same_ticks(&wanted.plan) {
        scope.transaction.remove(&STARTED_TICKS, &name.to_owned())?;
        let now = scope.now;
        let has_other_times = known.plan.timing != wanted.plan.timing;
        job_times::change(
            scope,
            name,
            |times| if has_other_times { times.doubt_until(now) } else { times.end_at(now) },
        )?;
    }
    // The position moves when a job starts, so it can be old. With other conditions, old events could start jobs.
    let has_same_events = known.plan.timing == wanted.plan.timing && !known.awaited_types(scope.site.gate).is_empty();
    let read = if has_same_events { known.read } else { wanted.read };
    let schedule = Schedule { plan: wanted.plan, changed_at: wanted.changed_at, next, read, ..known.clone() };
    save(scope, name, Some(&known), schedule)?;
    Ok(Outcome::Done)
}

/// Refuses a schedule that the site cannot have.
fn check(
    scope: &Scope<'_, '_>,
    name: &str,
    known: Option<&Schedule>,
    wanted: &Schedule,
    is_new: bool,
) -> Result<(), Halt> {
    match known {
        // A deployment does not replace the schedule of an operator.
        Some(known) if is_new || wanted.is_deployed && !known.is_deployed => {
            return Err(ManagedObject::Schedule.exists(name).into());
        }
        Some(_) => {}
        None => {
            let max = usize::try_from(SCHEDULES_MAX).unwrap_or(usize::MAX);
            if schedules::list(scope.transaction, None, max)?.len() >= max {
                return Err(Refusal::TooManyObjects { object: ManagedObject::Schedule, max: SCHEDULES_MAX }.into());
            }
        }
    }
    check_site(scope, &wanted.plan.spec.site)?;
    let queue = &wanted.plan.queue;
    let can_be_created = queue == SCHEDULES_QUEUE && (queues::all(scope.transaction)?.len() as u64) < QUEUES_MAX;
    if queue != DEFAULT_QUEUE && !can_be_created && queues::queue(scope.transaction, queue)?.is_none() {
        return Err(ManagedObject::Queue.unknown(queue).into());
    }
    crate::queues::fsm::check_namespace(scope, queue, &wanted.plan.spec.workflow.namespace)
}

/// Creates the queue of schedules that name none, if it is missing.
fn create_queue(scope: &mut Scope<'_, '_>, name: &str) -> Result<(), Halt> {
    if name != SCHEDULES_QUEUE || queues::queue(scope.transaction, name)?.is_some() {
        return Ok(());
    }
    let (name, rules) = (name.to_owned(), first_queue_rules());
    crate::queues::fsm::apply(scope, &QueueCommand::Put { name, rules, is_new: true }).map(drop)
}

/// The rules of that queue until an operator changes them.
pub(crate) fn first_queue_rules() -> QueueRules {
    QueueRules { running_max: u32::try_from(SCHEDULED_JOBS_MAX).ok(), ..QueueRules::default() }
}

/// The next tick after a change. The delay of `after` starts at the end of the last job, so there is no next tick while
/// a job runs.
fn next_without_jobs(
    scope: &Scope<'_, '_>,
    name: &str,
    plan: &SchedulePlan,
    next: Option<Timestamp>,
) -> Result<Option<Timestamp>, Error> {
    let waits = matches!(plan.timing, Timing::After(_)) && !schedules::running(scope.transaction, name, 1)?.is_empty();
    Ok(next.filter(|_| !waits))
}

/// Sets whether the leader gives a schedule each latest release of its workflow.
fn follow(scope: &mut Scope<'_, '_>, name: &str, follows: bool) -> Result<Outcome, Halt> {
    load(scope, name)?;
    match follows {
        true => scope.transaction.put(&FOLLOWING_SCHEDULES, &name.to_owned(), &())?,
        false => drop(scope.transaction.remove(&FOLLOWING_SCHEDULES, &name.to_owned())?),
    }
    Ok(Outcome::Done)
}

/// Pauses or resumes a schedule. Ticks of the pause are skipped, and its events wait.
fn pause(scope: &mut Scope<'_, '_>, name: &str, is_paused: bool, next: Option<Timestamp>) -> Result<Outcome, Halt> {
    let known = load(scope, name)?;
    if known.is_paused == is_paused {
        return Ok(Outcome::Unchanged);
    }
    let next = next_without_jobs(scope, name, &known.plan, next)?;
    let keeps_reading = scope.site.gate >= since::WAITING_STARTS && !known.awaited_types(scope.site.gate).is_empty();
    let read = if keeps_reading { known.read } else { EventPlace(events::log(scope.transaction)?.last) };
    let mut schedule = Schedule { is_paused, next, read, ..known.clone() };
    if let Some(tick) = schedule.pending.take() {
        note(&mut schedule, tick, scope.now, OccurrenceResult::Overlapped);
    }
    save(scope, name, Some(&known), schedule)?;
    backfills::advance(scope, name)?;
    Ok(Outcome::Done)
}

/// Deletes a schedule, unless starts wait for it. Its jobs continue.
fn delete(scope: &mut Scope<'_, '_>, name: &str, only_deployed: bool) -> Result<Outcome, Halt> {
    let known = schedules::schedule(scope.transaction, name)?;
    let Some(known) = known.filter(|known| known.is_deployed || !only_deployed) else {
        return if only_deployed { Ok(Outcome::Unchanged) } else { Err(ManagedObject::Schedule.unknown(name).into()) };
    };
    backlog::check_at_most(scope, name, 0)?;

    index(scope, name, Some(&known), None)?;
    scope.transaction.remove(&SCHEDULES, &name.to_owned())?;
    job_times::note_deletion(scope, name)?;
    scope.transaction.remove(&BACKFILLS, &name.to_owned())?;
    scope.transaction.remove(&DROPPED_TIMES, &name.to_owned())?;
    scope.transaction.remove(&STARTED_TICKS, &name.to_owned())?;
    scope.transaction.remove(&FOLLOWING_SCHEDULES, &name.to_owned())?;
    definitions::release(scope, known.plan.spec.definition)?;
    scope.release_blob(&known.plan.input)?;
    scope.emit(Event::SchedulesChanged);
    Ok(Outcome::Done)
}

/// Starts a job on request of an operator, even if the schedule is paused or has a job.
fn trigger(scope: &mut Scope<'_, '_>, name: &str, job: JobId) -> Result<Outcome, Halt> {
    let known = load(scope, name)?;
    let terms = queues::terms(scope.transaction, job)?;
    if terms.and_then(|terms| terms.schedule).is_some_and(|by| by.schedule == name) {
        return Ok(Outcome::Submitted { job, created: false });
    }
    let (tick, input) = (scope.now.0, &known.plan.input);
    accept(scope, name, &known.plan, &Start { job, tick, input, cause: Cause::Operator })?;
    postpone_for_cleanups(scope, job)?;

    let mut schedule = known.clone();
    note(&mut schedule, tick, scope.now, OccurrenceResult::Started(job));
    save(scope, name, Some(&known), schedule)?;
    Ok(Outcome::Submitted { job, created: true })
}

/// Starts the job of a tick, as far as earlier jobs allow it.
fn start_tick(
    scope: &mut Scope<'_, '_>,
    name: &str,
    known: &Schedule,
    mut schedule: Schedule,
    tick: Timestamp,
) -> Result<Outcome, Halt> {
    let job = JobId::of_tick(known.id, tick.0);
    let start = Start { job, tick: tick.0, input: &known.plan.input, cause: Cause::Tick };
    let earlier = earlier_jobs(scope, name)?;
    let result = begin(scope, name, &mut schedule, &start, earlier.len())?;
    job_times::note_tick(scope, name, &schedule, tick, &result)?;
    let has_started = result == OccurrenceResult::Started(job);
    let replaces = has_started || result == OccurrenceResult::Pending && !backfills::has_job(scope, name)?;
    if !has_started && earlier.is_empty() {
        // No end of a job will set the next tick.
        schedule.next = schedule.next.or(next_after_end(&known.plan, scope.now));
    }
    note(&mut schedule, tick.0, scope.now, result);
    save(scope, name, Some(known), schedule)?;
    if replaces {
        cancel_earlier(scope, known.plan.overlap, earlier)?;
    }
    Ok(if has_started { Outcome::Submitted { job, created: true } } else { Outcome::Done })
}

/// Missed ticks that are reported within this time of each other belong to one outage.
const SAME_OUTAGE_WITHIN: Duration = Duration::from_secs(60);

/// Moves to the next tick without a job.
fn miss(
    scope: &mut Scope<'_, '_>,
    name: &str,
    known: &Schedule,
    mut schedule: Schedule,
    tick: Timestamp,
    count: u64,
) -> Result<Outcome, Halt> {
    // The ticks of one long outage come in several commands. Members of an earlier release list each of them.
    let joins = scope.site.gate >= since::TIME;
    let recent =
        schedule.recent.last_mut().filter(|last| joins && scope.now.saturating_since(last.at) < SAME_OUTAGE_WITHIN);
    match recent {
        _ if count == 0 => {}
        Some(Occurrence { at, result: OccurrenceResult::Missed { count: earlier }, .. }) => {
            *at = scope.now;
            *earlier += count;
            schedule.counts.missed += count;
        }
        _ => note(&mut schedule, tick.0, scope.now, OccurrenceResult::Missed { count }),
    }
    save(scope, name, Some(known), schedule)?;
    Ok(Outcome::Done)
}

/// Refuses events while the site has too many queued jobs. A refused command can be repeated, so no event is lost.
pub(crate) fn check_room(scope: &Scope<'_, '_>, jobs: usize) -> Result<(), Refusal> {
    let queued = scope.site.counters.jobs_in(JobState::Queued);
    if jobs > 0 && queued + jobs as u64 > QUEUE_JOBS_MAX { Err(Refusal::QueueFull(queued)) } else { Ok(()) }
}

/// Applies the events that the leader has selected, if the schedule still has the `expected` id and read position.
fn read_events(
    scope: &mut Scope<'_, '_>,
    name: &str,
    expected: (u128, EventPlace),
    upto: EventPlace,
    jobs: &[(EventPlace, Content)],
) -> Result<Outcome, Halt> {
    let known = load(scope, name)?;
    if (known.id, known.read) != expected || known.awaited_types(scope.site.gate).is_empty() {
        return Err(ManagedObject::Schedule.changed(name).into());
    }
    if scope.site.gate < since::WAITING_STARTS {
        check_room(scope, jobs.len())?;
    }
    let overfull = schedules::backlog(scope.transaction, name)?.filter(Backlog::is_overfull);
    if let Some(backlog) = overfull.filter(|_| !jobs.is_empty()) {
        return Err(Refusal::BacklogFull(backlog.count).into());
    }

    start_for_events(scope, name, &known, upto, jobs, |place| JobId::of_tick(known.id, place.0))
}

/// Starts the jobs for events up to the place `upto`. Members of earlier releases skip the events that cannot start one now.
pub(crate) fn start_for_events(
    scope: &mut Scope<'_, '_>,
    name: &str,
    known: &Schedule,
    upto: EventPlace,
    jobs: &[(EventPlace, Content)],
    job_of: impl Fn(EventPlace) -> JobId,
) -> Result<Outcome, Halt> {
    if scope.site.gate >= since::WAITING_STARTS {
        return backlog::accept(scope, name, known, upto, jobs, job_of);
    }

    let mut schedule = Schedule { read: upto, ..known.clone() };
    let is_open = known.plan.is_open(scope.now);
    let mut replaced = Vec::new();
    for (place, input) in jobs.iter().filter(|_| is_open) {
        if !schedule.is_active() {
            break;
        }
        let job = job_of(*place);
        let start = Start { job, tick: place.0, input, cause: Cause::Event };
        let earlier = earlier_jobs(scope, name)?;
        let result = begin(scope, name, &mut schedule, &start, earlier.len())?;
        if result == OccurrenceResult::Started(job) {
            replaced.extend(earlier);
        }
        note(&mut schedule, place.0, scope.now, result);
    }
    save(scope, name, Some(known), schedule)?;
    cancel_earlier(scope, known.plan.overlap, replaced)?;
    Ok(Outcome::Done)
}

/// The jobs of a schedule that have not ended, at most as many as it may have.
fn earlier_jobs(scope: &Scope<'_, '_>, name: &str) -> Result<Vec<JobId>, Error> {
    let max = usize::try_from(SCHEDULED_JOBS_MAX).unwrap_or(usize::MAX);
    schedules::running(scope.transaction, name, max)
}

/// Cancels the earlier jobs if the schedule replaces them. Their ends change the schedule's row, so it must be saved
/// before.
fn cancel_earlier(scope: &mut Scope<'_, '_>, overlap: Overlap, earlier: Vec<JobId>) -> Result<(), Halt> {
    if overlap != Overlap::CancelPrevious {
        return Ok(());
    }
    for job in earlier {
        cancel(scope, job)?;
    }
    Ok(())
}

/// Writes a schedule and the rows by which it is found.
fn save(scope: &mut Scope<'_, '_>, name: &str, before: Option<&Schedule>, mut schedule: Schedule) -> Result<(), Error> {
    let ends_at = schedule.plan.ends_at;
    let may_tick = schedule.is_active();
    schedule.next = schedule.next.filter(|next| may_tick && ends_at.is_none_or(|end| *next < end));
    index(scope, name, before, Some(&schedule))?;
    scope.transaction.put(&SCHEDULES, &name.to_owned(), &schedule)?;
    scope.emit(Event::SchedulesChanged);
    backlog::plan_next(scope, name)
}

/// Replaces the rows by which a schedule is found.
fn index(
    scope: &mut Scope<'_, '_>,
    name: &str,
    before: Option<&Schedule>,
    after: Option<&Schedule>,
) -> Result<(), Error> {
    let [tick, next_tick] = [before, after].map(|schedule| schedule.and_then(|schedule| schedule.next));
    scope.change_due(&TICKS, &name.to_owned(), tick, next_tick)?;
    let gate = scope.site.gate;
    let [old, new] = [before, after].map(|schedule| schedule.map(|one| one.awaited_types(gate)).unwrap_or_default());
    if old != new {
        for type_name in old {
            scope.transaction.remove(&EVENT_SCHEDULES, &(type_name, name.to_owned()))?;
        }
        for type_name in new {
            scope.transaction.put(&EVENT_SCHEDULES, &(type_name, name.to_owned()), &())?;
        }
        // The schedule may be the first or last one that waits for lifecycle events.
        scope.wanted = None;
    }
    Ok(())
}
