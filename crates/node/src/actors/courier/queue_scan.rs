//! Scans queued jobs for those that only another site can run: when to scan, and which moves to propose.

use std::time::Duration;

use fleet_core::BootInstant;
use fleet_core::limits::OUTBOX_JOBS_MAX;
use fleet_model::jobs::queue::QueuePlace;
use fleet_model::jobs::record::JobState;
use fleet_model::jobs::{children, queue};
use fleet_model::moves::command::Moving;
use fleet_model::{jobs, queues};

use crate::Error;
use crate::decisions::routing::{own_robots, route, site_independent_needs};
use crate::ports::{Group, KnownSites};

/// Queued jobs scanned at once.
const SCANNED_MAX: usize = 256;
/// Pause between parts of a scan, so that a long queue does not overload the leader.
const PAUSE: Duration = Duration::from_millis(100);
/// Delay before the next full scan. Robots of this site may have left in the meantime.
const SCAN_EVERY: Duration = Duration::from_secs(30);
/// Delay after a failure: the outbox is full, or the group did not respond.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// State of the scan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QueueScan {
    /// Starts with the first job.
    Start,
    /// Waits before it continues.
    Waiting {
        /// When it continues.
        until: BootInstant,
        /// The position to continue after; `None` is the first job.
        after: Option<QueuePlace>,
    },
    /// The moves of the last part are being proposed.
    Proposing {
        /// Whether to start again with the first job afterwards.
        again: bool,
    },
    /// No other site has a robot.
    Idle,
}

impl QueueScan {
    /// Robots of other sites changed: starts again, after the proposals in progress.
    pub fn restart(&mut self) {
        *self = match self {
            Self::Proposing { .. } => Self::Proposing { again: true },
            _ => Self::Start,
        };
    }

    /// The proposals ended; continues as `next`.
    pub fn ended(&mut self, next: Self) {
        match self {
            Self::Proposing { again: true } => *self = Self::Start,
            Self::Proposing { again: false } => *self = next,
            _ => {}
        }
    }

    /// The scan is complete.
    pub fn done(now: BootInstant) -> Self {
        Self::Waiting { until: now.saturating_add(SCAN_EVERY), after: None }
    }

    /// Continues after `after`.
    pub fn continue_after(now: BootInstant, after: QueuePlace) -> Self {
        Self::Waiting { until: now.saturating_add(PAUSE), after: Some(after) }
    }

    /// Retries the jobs after `after`.
    pub fn blocked(now: BootInstant, after: Option<QueuePlace>) -> Self {
        Self::Waiting { until: now.saturating_add(RETRY_AFTER), after }
    }

    /// The position to continue after, if the scan is due.
    pub fn due(self, now: BootInstant) -> Option<Option<QueuePlace>> {
        match self {
            Self::Start => Some(None),
            Self::Waiting { until, after } => (now >= until).then_some(after),
            Self::Proposing { .. } | Self::Idle => None,
        }
    }

    /// When to call [`Self::due`] again without another event.
    pub(super) fn due_at(self) -> Option<BootInstant> {
        match self {
            Self::Waiting { until, .. } => Some(until),
            Self::Start | Self::Proposing { .. } | Self::Idle => None,
        }
    }
}

/// Result of scanning a part of the queue.
pub struct QueueScanResult {
    /// Commands that move jobs.
    pub moving: Vec<Moving>,
    /// The position to continue after; `None` at the end of the queue.
    pub next_after: Option<QueuePlace>,
    /// Whether the outbox has space for all moves.
    pub has_space: bool,
}

/// Finds queued jobs after `after` that only another site can run.
///
/// # Errors
/// The state could not be read.
pub fn find_moves(group: &dyn Group, known: &KnownSites, after: Option<QueuePlace>) -> Result<QueueScanResult, Error> {
    let failed = || Error::store("scan the queued jobs");
    let reader = group.reader()?;
    let site = jobs::site(&reader).map_err(failed())?;
    if site.hold.is_some() {
        // The jobs of a held site must not start at another one either.
        return Ok(QueueScanResult { moving: Vec::new(), next_after: None, has_space: true });
    }
    let mut space = OUTBOX_JOBS_MAX.saturating_sub(site.counters.jobs_in(JobState::Transferring));
    let own = own_robots(&reader).map_err(failed())?;
    let heads = queue::heads(&reader, after, SCANNED_MAX).map_err(failed())?;
    let next_after = heads.last().map(|(place, _)| *place).filter(|_| heads.len() == SCANNED_MAX);
    let mut moving = Vec::new();
    for (_, job) in heads {
        let (Some(row), Some(spec)) =
            (jobs::job(&reader, job).map_err(failed())?, jobs::spec(&reader, job).map_err(failed())?)
        else {
            continue;
        };
        // Jobs that returned, that a robot had, child jobs, and jobs with terms or requests stay.
        if row.generation > 0
            || row.attempt > 0
            || fleet_model::jobs::chains::of(&reader, job).map_err(failed())?.is_some()
            || children::parent(&reader, job).map_err(failed())?.is_some()
            || queues::terms(&reader, job).map_err(failed())?.is_some()
        {
            continue;
        }
        if let Some(route) = route(&site_independent_needs(&spec), &own, known) {
            if space == 0 {
                return Ok(QueueScanResult { moving, next_after, has_space: false });
            }
            space -= 1;
            moving.push(Moving::Begin { job, generation: 0, to: route.to, because: route.because });
        }
    }
    Ok(QueueScanResult { moving, next_after, has_space: true })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> BootInstant {
        BootInstant(Duration::from_secs(seconds))
    }

    const UNDER_WAY: QueueScan = QueueScan::Proposing { again: false };

    #[test]
    fn only_one_scan_runs_at_a_time() {
        let (mut scan, done) = (UNDER_WAY, QueueScan::done(at(0)));
        scan.restart();
        assert_eq!((scan.due(at(99)), scan.due_at()), (None, None), "proposals are in progress");
        scan.ended(done);
        assert_eq!(scan.due(at(0)), Some(None), "starts with the first job");
        scan = UNDER_WAY;
        scan.ended(done);
        assert_eq!(scan, done);
        scan.restart();
        assert_eq!(scan, QueueScan::Start);
    }

    #[test]
    fn blocked_jobs_are_retried_and_the_queue_is_rescanned() {
        let place = QueuePlace::new(10, 3);
        let after = Some(place);
        assert_eq!(QueueScan::Start.due(at(0)), Some(None));
        assert_eq!((UNDER_WAY.due(at(0)), QueueScan::Idle.due(at(0))), (None, None));
        let continue_after = QueueScan::continue_after(at(0), place);
        assert_eq!((continue_after.due(at(0)), continue_after.due(at(1))), (None, Some(after)));
        assert_eq!(continue_after.due_at(), Some(BootInstant(PAUSE)));
        let blocked = QueueScan::blocked(at(5), after);
        assert_eq!((blocked.due(at(5)), blocked.due(at(6))), (None, Some(after)), "no job is skipped");
        let done = QueueScan::done(at(5));
        assert_eq!((done.due(at(34)), done.due(at(35))), (None, Some(None)), "starts with the first job");
    }
}
