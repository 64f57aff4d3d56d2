//! A timer on the clock that includes suspend: a machine that was suspended past the end of a lease stops its work when
//! it resumes.

use std::io;
use std::time::Duration;

use fleet_core::BootInstant;
use rustix::time::{
    Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create, timerfd_settime,
};

use super::pipe;

/// Fires when the lease clock reaches a given time. It uses a timer of the kernel, because those of the runtime stop while the
/// machine is suspended.
#[derive(Debug)]
pub(crate) struct Alarm {
    /// It is read like a pipe, so it needs no thread, which would keep its guard from copying itself.
    timer: pipe::Receiver,
}

impl Alarm {
    /// An alarm that fires at `due`.
    pub(crate) fn at(due: BootInstant) -> io::Result<Self> {
        let timer = timerfd_create(TimerfdClockId::Boottime, TimerfdFlags::CLOEXEC | TimerfdFlags::NONBLOCK)?;
        let alarm = Self { timer: pipe::Receiver::from_owned_fd_unchecked(timer)? };
        alarm.set(due)?;
        Ok(alarm)
    }

    /// Moves the alarm to `due`.
    pub(crate) fn set(&self, due: BootInstant) -> io::Result<()> {
        // Zero would disarm the timer. The first nanosecond has passed as well.
        let due = due.0.max(Duration::from_nanos(1));
        let value =
            Timespec { tv_sec: i64::try_from(due.as_secs()).unwrap_or(i64::MAX), tv_nsec: due.subsec_nanos().into() };
        let once = Itimerspec { it_interval: Timespec::default(), it_value: value };
        timerfd_settime(&self.timer, TimerfdTimerFlags::ABSTIME, &once)?;
        Ok(())
    }

    /// Completes when the alarm has fired since the previous completion.
    pub(crate) async fn fired(&self) {
        // After an error too, the caller checks the clock itself.
        while self.timer.readable().await.is_ok() {
            match self.timer.try_read(&mut [0; 8]) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                _ => return,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::{Clock, SystemClock};

    use super::*;

    #[tokio::test]
    async fn alarm_fires_on_time_and_can_be_moved() {
        let start = SystemClock.boot_now();
        let alarm = Alarm::at(start.saturating_add(Duration::from_secs(3_600))).unwrap();
        let due = start.saturating_add(Duration::from_millis(40));
        alarm.set(due).unwrap();
        alarm.fired().await;
        assert!(SystemClock.boot_now() >= due);
        alarm.set(BootInstant::default()).unwrap();
        alarm.fired().await;
    }
}
