//! The schedules of one other site: a [`LaneSchedule`] for each kind of batch. Pure.
//!
//! The schedules are independent. A site that is full and accepts no jobs for hours still receives recalls, cancels and
//! reports immediately.

use fleet_core::BootInstant;
use fleet_model::moves::outgoing::Lane;

use super::lane_schedule::{BatchResult, LaneSchedule};
use super::scan_position::ScanPosition;

/// When to send batches to one other site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerSchedule {
    wishes: LaneSchedule,
    reports: LaneSchedule,
    jobs: LaneSchedule,
}

impl Default for PeerSchedule {
    fn default() -> Self {
        Self { wishes: LaneSchedule::new(false), reports: LaneSchedule::new(false), jobs: LaneSchedule::new(true) }
    }
}

impl PeerSchedule {
    fn of_lane(&mut self, lane: Lane) -> &mut LaneSchedule {
        match lane {
            Lane::Wishes => &mut self.wishes,
            Lane::Reports => &mut self.reports,
            Lane::Jobs => &mut self.jobs,
        }
    }

    /// Rows may be pending in `lane`.
    pub fn pending(&mut self, lane: Lane) {
        self.of_lane(lane).pending();
    }

    /// Rows of any kind may be pending.
    pub fn pending_in_all(&mut self) {
        [Lane::Wishes, Lane::Reports, Lane::Jobs].into_iter().for_each(|lane| self.pending(lane));
    }

    /// A link to the site opened, so earlier failures no longer count.
    pub fn linked(&mut self) {
        [&mut self.wishes, &mut self.reports, &mut self.jobs].into_iter().for_each(LaneSchedule::linked);
    }

    /// The start position of a batch that is due now. It counts as in flight from then on.
    pub fn begin(&mut self, now: BootInstant) -> Option<ScanPosition> {
        [Lane::Wishes, Lane::Reports, Lane::Jobs]
            .into_iter()
            .find_map(|lane| self.of_lane(lane).begin(now).map(|after| ScanPosition { lane, after }))
    }

    /// The last started batch covers the rows up to `position`; `has_more` tells whether more may follow.
    pub fn composed(&mut self, position: ScanPosition, has_more: bool) {
        self.of_lane(position.lane).composed(position.after, has_more);
    }

    /// A batch of `lane` ended. `jitter` is random, up to [`JITTER_MAX`](super::lane_schedule::JITTER_MAX).
    pub fn ended(&mut self, lane: Lane, now: BootInstant, result: BatchResult, jitter: u32) {
        self.of_lane(lane).ended(now, result, jitter);
    }

    /// Whether a batch may be waiting.
    pub fn has_work(&self) -> bool {
        [&self.wishes, &self.reports, &self.jobs].into_iter().any(LaneSchedule::is_wanted)
    }

    /// When to call [`Self::begin`] again without another event.
    pub fn due(&self) -> Option<BootInstant> {
        [&self.wishes, &self.reports, &self.jobs].into_iter().filter_map(LaneSchedule::due).min()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn full_site_still_receives_requests_and_reports() {
        let now = BootInstant(Duration::from_secs(9));
        let mut schedule = PeerSchedule::default();
        schedule.pending_in_all();
        let order = [Lane::Wishes, Lane::Reports, Lane::Jobs];
        assert_eq!([(); 3].map(|()| schedule.begin(now).unwrap().lane), order, "the smallest batches first");
        order.into_iter().for_each(|lane| schedule.ended(lane, now, BatchResult::Deferred, 1_000));
        assert_eq!(schedule.begin(now), None);
        order.into_iter().for_each(|lane| schedule.pending(lane));
        assert_eq!(
            [(); 3].map(|()| schedule.begin(now).map(|position| position.lane)),
            [Some(Lane::Wishes), Some(Lane::Reports), None]
        );
        assert_eq!(schedule.due(), Some(now.saturating_add(Duration::from_millis(250))));
    }
}
