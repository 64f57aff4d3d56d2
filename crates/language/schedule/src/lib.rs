//! When schedules start jobs: cron expressions, intervals and single times, with time zones and calendars.
//!
//! Pure: no clock and no I/O. The time zone data is part of the program, so it does not depend on the machine. Every search
//! has a bounded cost, also for expressions that never match.

mod calendar;
mod cron;
mod recurrence;
mod zone;
mod zoned;

use fleet_core::{Error, ErrorKind, Timestamp};

pub use calendar::Calendar;
pub use cron::apscheduler::{Translation, from_apscheduler};
pub use cron::portable_cron;
pub use cron::quartz::quartz_note;
pub use recurrence::Recurrence;
pub use zone::{find as time_zone, format, instant, zone_name};

/// A setting of a schedule is invalid. The message names the part and a correct example.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ScheduleError(String);

impl ScheduleError {
    /// The category: always invalid input.
    pub const fn kind(&self) -> ErrorKind {
        ErrorKind::InvalidInput
    }
}

impl From<ScheduleError> for Error {
    fn from(error: ScheduleError) -> Self {
        Self::new(error.kind(), error.0)
    }
}

/// `time` for calendar arithmetic. `None` if it is after the year 9999.
fn to_jiff(time: Timestamp) -> Option<jiff::Timestamp> {
    jiff::Timestamp::from_millisecond(i64::try_from(time.0).ok()?).ok()
}

/// As [`to_jiff`], with an error for the user.
fn checked_time(time: Timestamp) -> Result<jiff::Timestamp, ScheduleError> {
    to_jiff(time).ok_or_else(|| ScheduleError(format!("time {} is after the year 9999", time.0)))
}

/// The reverse of [`to_jiff`]. `None` if it is before 1970.
fn from_jiff(time: jiff::Timestamp) -> Option<Timestamp> {
    u64::try_from(time.as_millisecond()).ok().map(Timestamp)
}
