//! Decides which ticks of a schedule start jobs. Pure: the scheduler proposes the decisions, and the state machine checks
//! them.
//!
//! A tick that is at most a minute late is not missed. So elections and short restarts never cost a job, regardless of the
//! schedule's policy for missed ticks.

use std::time::Duration;

use fleet_core::limits::SCHEDULED_JOBS_MAX;
use fleet_core::{Error, ErrorKind, Timestamp};
use fleet_model::schedules::record::{CatchUp, Overlap, Schedule, SchedulePlan, StartedTicks, Timing};
use fleet_schedule::Recurrence;
use fleet_workflow::consumption::Consumption;

/// How late a tick may be before it counts as missed.
const LATE_MAX: Duration = Duration::from_secs(60);
/// Most missed ticks that one decision searches. Further ones stay due, so the next decision counts them.
const MISSED_SEARCHED_MAX: u64 = 5_000;
/// Most waiting ticks that are counted, which a list does for each schedule.
const WAITING_COUNTED_MAX: u64 = 1_000;
/// The steps in which the calendar of an `after` schedule is searched.
const AFTER_STEP: Duration = Duration::from_secs(60);

/// The decision about a due tick.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DueTick {
    /// The tick.
    pub tick: Timestamp,
    /// Whether it starts a job.
    pub starts: bool,
    /// If not: number of ticks from this one on that were missed.
    pub missed: u64,
    /// The next tick.
    pub next: Option<Timestamp>,
}

/// The first tick of a schedule after `after`, where the delay of an `after` schedule begins. `created_at` is when the
/// schedule was created. There is no tick if the schedule waits for events.
///
/// # Errors
/// `InvalidInput` if the timing or the calendar is invalid.
pub fn next_tick(plan: &SchedulePlan, created_at: Timestamp, after: Timestamp) -> Result<Option<Timestamp>, Error> {
    match (recurrence(plan, created_at)?, &plan.timing) {
        (Some(recurrence), _) => Ok(recurrence.next_after(after)),
        (None, Timing::After(delay_ms)) => open_from(plan, after.saturating_add(Duration::from_millis(*delay_ms))),
        (None, _) => Ok(None),
    }
}

/// Decides at `now` about the next tick of `schedule`; `None` if it is not due. Ticks in `started` are never missed.
///
/// # Errors
/// `InvalidInput` if the timing or the calendar is invalid.
pub fn due_tick(schedule: &Schedule, started: &StartedTicks, now: Timestamp) -> Result<Option<DueTick>, Error> {
    let plan = &schedule.plan;
    let Some(tick) = schedule.next.filter(|tick| *tick <= now) else { return Ok(None) };
    // Intervals count from the due tick. `created_at` can be some milliseconds later than the time from which the first tick
    // was computed, and would repeat that tick.
    let Some(recurrence) = recurrence(plan, tick)? else {
        // The end of the job sets the next tick. Outside the calendar, the job starts when it opens.
        let opens = open_from(plan, now)?;
        let starts = opens == Some(now);
        return Ok(Some(DueTick { tick, starts, missed: 0, next: opens.filter(|_| !starts) }));
    };
    let first = first_to_start(plan, &recurrence, tick, now);
    if first == Some(tick) {
        return Ok(Some(DueTick { tick, starts: true, missed: 0, next: recurrence.next_after(tick) }));
    }
    let before = first.map_or(now, |first| Timestamp(first.0.saturating_sub(1)).min(now));
    // Either all ticks of one decision had their turn, or none.
    let alike_until = started.boundary_after(tick).map_or(before, |boundary| Timestamp(boundary.0 - 1).min(before));
    let (further, last) = recurrence.count_between(tick, alike_until, MISSED_SEARCHED_MAX);
    let uncounted = recurrence.next_after(last).filter(|next| *next <= before);
    let missed = if started.contains(tick) { 0 } else { 1 + further };
    Ok(Some(DueTick { tick, starts: false, missed, next: uncounted.or(first) }))
}

/// The next tick of `schedule` at `now`, if it waits for a later one or for none. That happens when the site's time is set
/// back.
///
/// # Errors
/// `InvalidInput` if the timing or the calendar is invalid.
pub fn earlier_tick(schedule: &Schedule, now: Timestamp) -> Result<Option<Timestamp>, Error> {
    let plan = &schedule.plan;
    let anchor = match plan.timing {
        _ if !schedule.is_active() => return Ok(None),
        // Without a next tick, it waits for the end of its job.
        Timing::After(_) if schedule.next.is_none() => return Ok(None),
        Timing::Every(interval_ms) => {
            let tick = schedule.next.unwrap_or(schedule.created_at);
            Timestamp(tick.0.checked_rem(interval_ms).unwrap_or_default())
        }
        _ => schedule.created_at,
    };

    let expected = next_tick(plan, anchor, now)?;
    // The calendar of `after` is searched in steps, so its tick may be up to a step later.
    let slack = if matches!(plan.timing, Timing::After(_)) { AFTER_STEP } else { Duration::ZERO };
    Ok(expected.filter(|expected| schedule.next.is_none_or(|next| expected.saturating_add(slack) < next)))
}

/// At most `limit` times from `from` on and before `to` at which `schedule` would have had a tick, also before its start
/// and after its end. Ticks that it will still process are left out.
///
/// # Errors
/// `InvalidInput` if the schedule has no cron expression and no interval.
pub fn past_ticks(schedule: &Schedule, from: Timestamp, to: Timestamp, limit: usize) -> Result<Vec<Timestamp>, Error> {
    let plan = &schedule.plan;
    let recurrence = match &plan.timing {
        Timing::Cron { expression, zone } => Recurrence::cron(expression, zone)?,
        Timing::Every(interval_ms) => {
            let tick = plan.starts_at.or(schedule.next).unwrap_or(schedule.created_at);
            let first = Timestamp(tick.0.checked_rem(*interval_ms).unwrap_or_default());
            Recurrence::every(Duration::from_millis(*interval_ms), first)?
        }
        Timing::At(_) | Timing::After(_) | Timing::On { .. } => {
            return Err(Error::new(ErrorKind::InvalidInput, "only a cron expression or an interval has past times"));
        }
    };
    let to = schedule.next.map_or(to, |next| next.min(to));
    let recurrence = within_limits(recurrence, plan)?.between(Some(from), Some(to));
    let ticks = std::iter::successors(recurrence.next_after(Timestamp(0)), |tick| recurrence.next_after(*tick));
    Ok(ticks.filter(|tick| Some(tick.0) != schedule.pending).take(limit).collect())
}

/// The number of ticks that wait for an earlier job of `schedule` at `now`. Very many are not counted completely.
///
/// # Errors
/// `InvalidInput` if the timing or the calendar is invalid.
pub fn waiting_ticks(schedule: &Schedule, now: Timestamp) -> Result<u64, Error> {
    if schedule.pending.is_none() {
        return Ok(0);
    }
    let Some(tick) = schedule.next.filter(|tick| *tick <= now && must_wait(schedule, 0)) else { return Ok(1) };
    let further = recurrence(&schedule.plan, tick)?.map(|ticks| ticks.count_between(tick, now, WAITING_COUNTED_MAX).0);
    Ok(2 + further.unwrap_or(0))
}

/// Whether the due tick of `schedule` must stay due, because the state machine would skip it while `running` jobs of the
/// schedule have not ended. So the ticks of a schedule that catches up on all of them need no list, and a new leader
/// continues with the same one.
pub fn must_wait(schedule: &Schedule, running: usize) -> bool {
    schedule.plan.catch_up == CatchUp::All
        && match schedule.plan.overlap {
            Overlap::Queue => schedule.pending.is_some(),
            Overlap::Allow => running as u64 >= SCHEDULED_JOBS_MAX,
            Overlap::Skip | Overlap::Drop | Overlap::CancelPrevious => false,
        }
}

/// The first tick from the due one on that starts a job; it may be in the future.
fn first_to_start(plan: &SchedulePlan, recurrence: &Recurrence, tick: Timestamp, now: Timestamp) -> Option<Timestamp> {
    let on_time = now.saturating_sub(LATE_MAX);
    let caught_up = Timestamp(now.0.saturating_sub(plan.catch_up_within_ms)).min(on_time);
    let from = if plan.catch_up == CatchUp::All { caught_up } else { on_time };
    if tick >= from {
        return Some(tick);
    }
    let first = recurrence.next_after(Timestamp(from.0.saturating_sub(1)));
    if plan.catch_up != CatchUp::Last || first.is_some_and(|first| first <= now) {
        return first;
    }
    let last = last_until(recurrence, tick, now);
    if last >= caught_up { Some(last) } else { first }
}

/// The last tick until `now`, if `tick` is one. Searches by halves, because there may be millions between them.
fn last_until(recurrence: &Recurrence, tick: Timestamp, now: Timestamp) -> Timestamp {
    let (mut low, mut high) = (tick.0, now.0);
    while low < high {
        let middle = low + (high - low) / 2;
        match recurrence.next_after(Timestamp(middle)).filter(|next| *next <= now) {
            Some(next) => low = next.0,
            None => high = middle,
        }
    }
    Timestamp(low)
}

/// The ticks of a schedule with a clock; `None` for other schedules. Intervals count from the start of the plan, else from
/// `anchor`.
fn recurrence(plan: &SchedulePlan, anchor: Timestamp) -> Result<Option<Recurrence>, Error> {
    let recurrence = match &plan.timing {
        Timing::Every(interval_ms) => {
            Recurrence::every(Duration::from_millis(*interval_ms), plan.starts_at.unwrap_or(anchor))?
        }
        Timing::Cron { expression, zone } => Recurrence::cron(expression, zone)?,
        Timing::At(time) => Recurrence::at(*time)?,
        Timing::After(_) => return Ok(None),
        Timing::On { .. } if !plan.calendar.is_empty() => {
            return Err(Error::new(ErrorKind::InvalidInput, "a schedule for events cannot have a calendar"));
        }
        Timing::On { strategy, .. } => {
            Consumption::new(strategy).map_err(|mistake| Error::new(ErrorKind::InvalidInput, mistake))?;
            return Ok(None);
        }
    };
    within_limits(recurrence, plan).map(Some)
}

/// The first time from `from` on at which the plan allows a job, in steps of a minute.
fn open_from(plan: &SchedulePlan, from: Timestamp) -> Result<Option<Timestamp>, Error> {
    let from = from.max(plan.starts_at.unwrap_or_default());
    let minutes = within_limits(Recurrence::every(AFTER_STEP, from)?, plan)?;
    Ok(minutes.next_after(Timestamp(from.0.saturating_sub(1))))
}

fn within_limits(recurrence: Recurrence, plan: &SchedulePlan) -> Result<Recurrence, Error> {
    let recurrence = match plan.calendar.as_str() {
        "" => recurrence,
        calendar => recurrence.with_calendar(calendar)?,
    };
    Ok(recurrence.between(plan.starts_at, plan.ends_at))
}

#[cfg(test)]
mod tests {
    use fleet_model::events::record::EventPlace;
    use fleet_model::queues::record::DEFAULT_QUEUE;
    use fleet_model::schedules::record::OccurrenceCounts;
    use fleet_store::Content;

    use super::*;
    use crate::test_spec::job_spec;

    const MINUTE: u64 = 60_000;
    const HOUR: u64 = 60 * MINUTE;
    const DAY: u64 = 24 * HOUR;

    fn plan(timing: Timing) -> SchedulePlan {
        SchedulePlan {
            timing,
            spec: job_spec(),
            priority: 10,
            input: Content::inline("{}"),
            queue: DEFAULT_QUEUE.to_owned(),
            overlap: Overlap::default(),
            catch_up: CatchUp::default(),
            catch_up_within_ms: DAY,
            jitter_ms: 0,
            starts_at: None,
            ends_at: None,
            runs_max: None,
            calendar: String::new(),
        }
    }

    fn schedule(plan: SchedulePlan, next: u64) -> Schedule {
        Schedule {
            id: 7,
            plan,
            is_deployed: false,
            is_paused: false,
            created_at: Timestamp(0),
            changed_at: Timestamp(0),
            next: Some(Timestamp(next)),
            read: EventPlace(0),
            pending: None,
            recent: Vec::new(),
            counts: OccurrenceCounts::default(),
        }
    }

    /// Processes all due ticks. Returns the started ones, the number of missed ones, and the next tick.
    fn run(mut schedule: Schedule, now: u64) -> (Vec<u64>, u64, Option<u64>) {
        let (mut started, mut missed) = (Vec::new(), 0);
        while let Some(due) = due_tick(&schedule, &StartedTicks::default(), Timestamp(now)).unwrap() {
            assert_eq!(Some(due.tick), schedule.next);
            assert!(due.next.is_none_or(|next| next > due.tick), "each command moves the schedule forward");
            if due.starts {
                started.push(due.tick.0);
            }
            missed += due.missed;
            schedule.next = due.next;
        }
        (started, missed, schedule.next.map(|next| next.0))
    }

    #[test]
    fn schedule_from_a_later_time_gets_an_earlier_tick() {
        let hourly = |next| schedule(plan(Timing::Every(HOUR)), next);
        let earlier = |schedule: &Schedule| earlier_tick(schedule, Timestamp(DAY + MINUTE)).unwrap().map(|tick| tick.0);
        assert_eq!(earlier(&hourly(365 * DAY + 5 * MINUTE)), Some(DAY + 5 * MINUTE), "it keeps its phase");
        assert_eq!(earlier(&hourly(DAY + HOUR)), None, "this is its next tick");
        assert_eq!(earlier(&hourly(DAY)), None, "this tick is due");
        assert_eq!(earlier(&Schedule { is_paused: true, ..hourly(365 * DAY) }), None);
    }

    #[test]
    fn missed_ticks_follow_the_catch_up_policy() {
        let hourly = |catch_up| SchedulePlan { catch_up, ..plan(Timing::Every(HOUR)) };
        let table = [
            // The tick is on time, or less than a minute late.
            (CatchUp::None, HOUR, (vec![HOUR], 0, Some(2 * HOUR))),
            (CatchUp::None, HOUR + MINUTE, (vec![HOUR], 0, Some(2 * HOUR))),
            // It was missed.
            (CatchUp::None, HOUR + MINUTE + 1, (vec![], 1, Some(2 * HOUR))),
            (CatchUp::Last, HOUR + 2 * MINUTE, (vec![HOUR], 0, Some(2 * HOUR))),
            // Several ticks are due; the last one is late or on time.
            (CatchUp::None, 5 * HOUR + 2 * MINUTE, (vec![], 5, Some(6 * HOUR))),
            (CatchUp::None, 5 * HOUR, (vec![5 * HOUR], 4, Some(6 * HOUR))),
            (CatchUp::Last, 5 * HOUR + 2 * MINUTE, (vec![5 * HOUR], 4, Some(6 * HOUR))),
            (CatchUp::Last, 5 * HOUR, (vec![5 * HOUR], 4, Some(6 * HOUR))),
            (CatchUp::All, 3 * HOUR, (vec![HOUR, 2 * HOUR, 3 * HOUR], 0, Some(4 * HOUR))),
        ];
        for (catch_up, now, expected) in table {
            assert_eq!(run(schedule(hourly(catch_up), HOUR), now), expected, "{catch_up:?} at {now}");
        }
    }

    #[test]
    fn ticks_that_had_their_turn_are_not_missed() {
        let mut started = StartedTicks::default();
        started.add(Timestamp(3 * HOUR), Some(Timestamp(6 * HOUR)));

        for (hour, missed, next_hour) in [(1, 2, 3), (3, 0, 6), (6, 3, 9)] {
            let hourly = schedule(plan(Timing::Every(HOUR)), hour * HOUR);
            let due = due_tick(&hourly, &started, Timestamp(9 * HOUR)).unwrap().unwrap();
            assert_eq!((due.starts, due.missed, due.next), (false, missed, Some(Timestamp(next_hour * HOUR))));
        }
    }

    #[test]
    fn ticks_older_than_the_limit_are_only_counted() {
        let daily = SchedulePlan { catch_up_within_ms: HOUR, ..plan(Timing::Every(DAY)) };
        assert_eq!(run(schedule(daily.clone(), DAY), 3 * DAY + 2 * HOUR), (vec![], 3, Some(4 * DAY)));
        assert_eq!(run(schedule(daily, DAY), 3 * DAY + HOUR), (vec![3 * DAY], 2, Some(4 * DAY)));
        let often = SchedulePlan { catch_up: CatchUp::All, catch_up_within_ms: 2 * HOUR, ..plan(Timing::Every(HOUR)) };
        let expected = (vec![8 * HOUR, 9 * HOUR, 10 * HOUR], 7, Some(11 * HOUR));
        assert_eq!(run(schedule(often, HOUR), 10 * HOUR), expected);
    }

    #[test]
    fn every_tick_of_a_long_outage_is_counted() {
        let minutely =
            [Timing::Every(MINUTE), Timing::Cron { expression: "* * * * *".to_owned(), zone: String::new() }];
        for timing in minutely {
            let never_late = SchedulePlan { catch_up: CatchUp::None, ..plan(timing) };
            let expected = (vec![9 * DAY], 9 * 24 * 60 - 1, Some(9 * DAY + MINUTE));
            assert_eq!(run(schedule(never_late, MINUTE), 9 * DAY + 1), expected);
        }
    }

    #[test]
    fn tick_waits_where_it_would_be_skipped() {
        for (catch_up, overlap, pending, running, expected) in [
            (CatchUp::All, Overlap::Queue, None, 1, false),
            (CatchUp::All, Overlap::Queue, Some(HOUR), 1, true),
            (CatchUp::Last, Overlap::Queue, Some(HOUR), 1, false),
            (CatchUp::All, Overlap::Allow, None, 99, false),
            (CatchUp::All, Overlap::Allow, None, 100, true),
            (CatchUp::All, Overlap::Skip, None, 1, false),
        ] {
            let plan = SchedulePlan { catch_up, overlap, ..plan(Timing::Every(HOUR)) };
            let schedule = Schedule { pending, ..schedule(plan, 2 * HOUR) };
            assert_eq!(must_wait(&schedule, running), expected, "{catch_up:?}, {overlap:?}, {running} jobs");
        }
    }

    #[test]
    fn past_ticks_have_the_rhythm_and_calendar_of_the_schedule() {
        let past = |schedule: &Schedule, from, to| -> Vec<u64> {
            past_ticks(schedule, Timestamp(from), Timestamp(to), 4).unwrap().iter().map(|tick| tick.0).collect()
        };
        let hourly = schedule(plan(Timing::Every(HOUR)), DAY + 5);
        assert_eq!(past(&hourly, HOUR + 5, 3 * HOUR + 5), [HOUR + 5, 2 * HOUR + 5], "the end is excluded");
        assert_eq!(past(&hourly, 23 * HOUR, 2 * DAY), [23 * HOUR + 5], "the next tick starts its own job");
        assert_eq!(past(&hourly, HOUR, DAY).len(), 4);
        let stuck = Schedule { pending: Some(22 * HOUR + 5), ..hourly };
        assert_eq!(past(&stuck, 21 * HOUR, DAY), [21 * HOUR + 5, 23 * HOUR + 5], "only the waiting tick is left out");
        let daily = SchedulePlan {
            calendar: r#"{"days": "mon-fri"}"#.to_owned(),
            starts_at: Some(Timestamp(30 * DAY)),
            ..plan(Timing::Cron { expression: "0 0 * * *".to_owned(), zone: "UTC".to_owned() })
        };
        // 2 January 1970 was a Friday.
        assert_eq!(past(&schedule(daily, 32 * DAY), DAY, 5 * DAY), [DAY, 4 * DAY]);
        assert!(past_ticks(&schedule(plan(Timing::After(HOUR)), DAY), Timestamp(0), Timestamp(DAY), 4).is_err());
    }

    #[test]
    fn long_outage_misses_no_tick_of_its_last_minute() {
        for catch_up in [CatchUp::Last, CatchUp::None] {
            let often = SchedulePlan { catch_up, ..plan(Timing::Every(30_000)) };
            let expected = (vec![DAY - 30_000, DAY], DAY / 30_000 - 2, Some(DAY + 30_000));
            assert_eq!(run(schedule(often, 30_000), DAY + 8_000), expected, "{catch_up:?}");
        }
    }

    #[test]
    fn short_outage_misses_no_tick() {
        for catch_up in [CatchUp::Last, CatchUp::None, CatchUp::All] {
            let often = SchedulePlan { catch_up, ..plan(Timing::Every(1_000)) };
            let (started, missed, _) = run(schedule(often, 1_000), 20_000);
            assert_eq!((started.len(), missed), (20, 0), "{catch_up:?}");
        }
    }

    #[test]
    fn later_creation_time_repeats_no_tick() {
        let hourly = Schedule { created_at: Timestamp(3), ..schedule(plan(Timing::Every(HOUR)), HOUR) };
        assert_eq!(run(hourly, HOUR + 1_000), (vec![HOUR], 0, Some(2 * HOUR)));
    }

    #[test]
    fn last_of_a_million_ticks_is_found() {
        let (second, now) =
            (Recurrence::every(Duration::from_secs(1), Timestamp(0)).unwrap(), Timestamp(40 * DAY + 999));
        assert_eq!(last_until(&second, Timestamp(1_000), now), Timestamp(40 * DAY));
        assert_eq!(last_until(&second, Timestamp(40 * DAY), now), Timestamp(40 * DAY));
    }

    #[test]
    fn single_time_starts_one_job() {
        let once = plan(Timing::At(Timestamp(HOUR)));
        assert_eq!(next_tick(&once, Timestamp(0), Timestamp(1)).unwrap(), Some(Timestamp(HOUR)));
        assert_eq!(run(schedule(once, HOUR), 5 * HOUR), (vec![HOUR], 0, None));
    }

    #[test]
    fn after_waits_for_the_job_and_the_calendar() {
        let after = plan(Timing::After(HOUR));
        assert_eq!(next_tick(&after, Timestamp(0), Timestamp(5)).unwrap(), Some(Timestamp(HOUR + 5)));
        assert_eq!(run(schedule(after.clone(), HOUR), 9 * HOUR), (vec![HOUR], 0, None));
        let later = SchedulePlan { starts_at: Some(Timestamp(DAY)), ..after.clone() };
        assert_eq!(run(schedule(later, HOUR), 9 * HOUR), (vec![], 0, Some(DAY)));
        let over = SchedulePlan { ends_at: Some(Timestamp(HOUR)), ..after };
        assert_eq!(run(schedule(over, HOUR), 9 * HOUR), (vec![], 0, None));
    }

    #[test]
    fn events_have_no_ticks_and_a_valid_strategy() {
        let on = |strategy: &str| plan(Timing::On { types: Vec::new(), strategy: strategy.to_owned() });
        let next = |plan: &SchedulePlan| next_tick(plan, Timestamp(0), Timestamp(0));
        assert_eq!(next(&on(r#"{"one":{"with":{"type":"paid"}}}"#)).unwrap(), None);
        assert_eq!(next(&on(r#"{"one":{}}"#)).unwrap_err().kind, ErrorKind::InvalidInput);
        assert_eq!(next(&plan(Timing::Every(0))).unwrap_err().kind, ErrorKind::InvalidInput);
    }
}
