//! The tables of schedules.

use fleet_core::{JobId, Timestamp};
use fleet_store::Record;
use fleet_store::numbered::{Numbered, NumberedRecord};

use crate::schedules::record::backlog::{Backlog, WaitingStart};
use crate::schedules::record::job_times::JobTimes;
use crate::schedules::record::{Backfill, DroppedTimes, Schedule, StartedTicks};
use crate::table::declare_tables;

declare_tables! {
    /// Schedules, by name.
    SCHEDULES(70, "schedules"): String => Schedule, backup: All, excerpt: Whole;
    /// Schedules with a next tick, by (time, name).
    TICKS(71, "ticks"): (Timestamp, String) => (), backup: All, excerpt: No;
    /// Jobs of schedules that have not ended, by (schedule, job).
    SCHEDULED_JOBS(72, "scheduled_jobs"): (String, JobId) => (), backup: All, excerpt: No;
    /// Schedules that wait for events, by (type, name). An empty type stands for all.
    EVENT_SCHEDULES(73, "event_schedules"): (String, String) => (), backup: All, excerpt: Whole;
    /// The times for which schedules have started jobs. A retry has the time of the job that it retries.
    SCHEDULED_TIMES(74, "scheduled_times"): JobId => Timestamp, backup: All, excerpt: No;
    /// The latest backfill of each schedule, by its name.
    BACKFILLS(75, "backfills"): String => Backfill, backup: All, excerpt: No;
    /// The schedules that follow the latest release of their workflow, by name.
    FOLLOWING_SCHEDULES(77, "following_schedules"): String => (), backup: All, excerpt: Whole;
    /// The totals of the waiting starts of each schedule that has some.
    BACKLOGS(180, "backlogs"): String => Numbered<Backlog>, backup: All, excerpt: No;
    /// The waiting starts, by (id of the schedule, place of the event).
    WAITING_STARTS(181, "waiting_starts"): (u128, u64) => WaitingStart, backup: All, excerpt: No;
    /// The schedules with waiting starts, by the time at which they try the next job.
    BACKLOG_TIMES(182, "backlog_times"): (Timestamp, String) => (), backup: All, excerpt: No;
    /// Discarded starts that are still stored, by (id of the schedule, place of the last one).
    DISCARDED_STARTS(183, "discarded_starts"): (u128, u64) => (), backup: All, excerpt: No;
    /// The times for which each schedule has had jobs. A row outlives its schedule.
    JOB_TIMES(184, "job_times"): String => Numbered<JobTimes>, backup: All, excerpt: No;
    /// The times for which each schedule has started jobs, by its name.
    STARTED_TICKS(152, "started_ticks"): String => StartedTicks, backup: All, excerpt: No;
    /// The times that the cancellation of its latest backfill has dropped, by the name of the schedule.
    DROPPED_TIMES(157, "dropped_times"): String => DroppedTimes, backup: All, excerpt: No;
}

impl Record for DroppedTimes {
    const NAME: &'static str = "dropped times";
}

impl Record for StartedTicks {
    const NAME: &'static str = "started ticks";
}

impl Record for Backfill {
    const NAME: &'static str = "backfill";
}

impl Record for Schedule {
    const NAME: &'static str = "schedule";
}

impl NumberedRecord for Backlog {
    const NAME: &'static str = "backlog";
}

impl Record for WaitingStart {
    const NAME: &'static str = "waiting start";
}

impl NumberedRecord for JobTimes {
    const NAME: &'static str = "times with jobs";
}
