//! When to send the next batch of one kind to one other site, and after which row it starts. Pure.
//!
//! While rows remain after the last batch, up to [`BATCHES_MAX`] batches are in flight, so that one is transferred
//! while the other site commits the previous one. Otherwise, and after a failure, there is only one, and new rows wait
//! for the next. After a failure, or a reply that accepted nothing, the schedule waits. The delay doubles each time up
//! to a limit and ends early when the link is restored. It never gives up. Rejected old rows do not delay new ones,
//! unless those need space at the other site.

use std::time::Duration;

use fleet_core::BootInstant;
use fleet_core::timing::doubled;
use fleet_model::moves::record::Serial;

/// Most batches in flight to one site.
const BATCHES_MAX: u32 = 2;
/// The first retry delay.
const DELAY_MIN: Duration = Duration::from_millis(250);
/// After this many consecutive batches that only led to sending blobs, further ones count as no progress. With sixteen
/// blobs each, this exceeds the blobs of any batch.
const BLOBS_ONLY_MAX: u32 = 128;
/// The longest retry delay.
const DELAY_MAX: Duration = Duration::from_secs(30);

/// Maximum of the random jitter, which doubles the shortest delay.
pub const JITTER_MAX: u32 = 1_000;

/// Result of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BatchResult {
    /// There was nothing to send.
    Nothing,
    /// Something was settled; more may follow.
    Progress,
    /// Nothing was settled, but requested blobs were sent.
    BlobsSent,
    /// The reply accepted nothing: the other site is full or lacks blobs.
    Deferred,
    /// There was no reply.
    Failed,
}

/// State of the batches of one kind to one site.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct LaneSchedule {
    /// Whether the rows need space at the other site. If there is none for one row, there is none for the next.
    needs_space: bool,
    in_flight: u32,
    has_pending: bool,
    /// The last row covered by the current scan.
    after: Option<Serial>,
    /// Whether more rows follow.
    has_more: bool,
    failures: u32,
    blobs_only: u32,
    delay: Option<Delay>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Delay {
    until: BootInstant,
    /// Whether the other site replied without accepting anything.
    got_reply: bool,
}

impl LaneSchedule {
    pub(super) fn new(needs_space: bool) -> Self {
        Self { needs_space, ..Self::default() }
    }

    /// Rows may be pending.
    pub(super) fn pending(&mut self) {
        self.has_pending = true;
        self.delay.take_if(|delay| delay.got_reply && !self.needs_space);
    }

    /// A link to the site opened, so earlier failures no longer count.
    pub(super) fn linked(&mut self) {
        self.failures = 0;
        self.delay = None;
    }

    /// The row after which a batch starts that is due now. It counts as in flight from then on.
    pub(super) fn begin(&mut self, now: BootInstant) -> Option<Option<Serial>> {
        if !self.is_wanted() || self.delay.is_some_and(|delay| now < delay.until) {
            return None;
        }
        if !self.has_more {
            self.has_pending = false;
            self.after = None;
        }
        self.in_flight += 1;
        Some(self.after)
    }

    /// Whether a batch would be due without a delay.
    pub(super) fn is_wanted(&self) -> bool {
        match self.in_flight {
            0 => self.has_more || self.has_pending,
            // After a failure the link may be too slow for two batches.
            batches => self.has_more && batches < BATCHES_MAX && self.failures == 0,
        }
    }

    /// When to call [`Self::begin`] again without another event.
    pub(super) fn due(&self) -> Option<BootInstant> {
        self.delay.filter(|_| self.is_wanted()).map(|delay| delay.until)
    }

    /// The last started batch covers the rows up to `after`; `has_more` tells whether more may follow.
    pub(super) fn composed(&mut self, after: Option<Serial>, has_more: bool) {
        (self.after, self.has_more) = (after, has_more);
    }

    /// A batch ended. `jitter` is random, up to [`JITTER_MAX`].
    pub(super) fn ended(&mut self, now: BootInstant, result: BatchResult, jitter: u32) {
        self.in_flight = self.in_flight.saturating_sub(1);
        self.blobs_only = if result == BatchResult::BlobsSent { self.blobs_only.saturating_add(1) } else { 0 };
        match result {
            // Reveals nothing about the other site.
            BatchResult::Nothing => {}
            BatchResult::BlobsSent if self.blobs_only > BLOBS_ONLY_MAX => self.delay(now, true, jitter),
            BatchResult::Progress | BatchResult::BlobsSent => {
                self.linked();
                self.has_pending = true;
            }
            // The new rows were not sent yet.
            BatchResult::Deferred if self.has_pending && !self.needs_space => {}
            BatchResult::Deferred => self.delay(now, true, jitter),
            BatchResult::Failed => {
                // Its rows are sent again first.
                self.has_more = false;
                self.delay(now, false, jitter);
            }
        }
    }

    fn delay(&mut self, now: BootInstant, got_reply: bool, jitter: u32) {
        self.has_pending = true;
        if let Some(delay) = self.delay.as_mut().filter(|delay| now < delay.until) {
            // Another batch failed a moment ago; both count as one failure.
            delay.got_reply &= got_reply;
            return;
        }
        let delay = doubled(DELAY_MIN, self.failures, DELAY_MAX);
        self.failures = self.failures.saturating_add(1);
        let until = now.saturating_add(delay / 2 + delay * jitter.min(JITTER_MAX) / (2 * JITTER_MAX));
        self.delay = Some(Delay { until, got_reply });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> BootInstant {
        BootInstant(Duration::from_millis(millis))
    }

    fn up_to(number: u64) -> Option<Serial> {
        Some(Serial { epoch: 1, number })
    }

    /// Starts a batch that covers all pending rows.
    fn begins(schedule: &mut LaneSchedule, now: BootInstant) -> bool {
        let begun = schedule.begin(now).is_some();
        if begun {
            schedule.composed(up_to(1), false);
        }
        begun
    }

    #[test]
    fn new_rows_wait_for_the_batch_in_flight() {
        let mut schedule = LaneSchedule::new(true);
        assert!(!begins(&mut schedule, at(0)), "nothing is pending");
        schedule.pending();
        assert!(begins(&mut schedule, at(0)));
        schedule.pending();
        assert!(!begins(&mut schedule, at(1)), "one batch is in flight");
        schedule.ended(at(2), BatchResult::Nothing, 0);
        assert_eq!(schedule.begin(at(2)), Some(None), "new rows restart the scan");
        schedule.composed(up_to(1), false);
        schedule.ended(at(3), BatchResult::Progress, 0);
        assert!(begins(&mut schedule, at(3)), "more rows may be pending");
        schedule.ended(at(4), BatchResult::Nothing, 0);
        assert!(!begins(&mut schedule, at(5)) && schedule.due().is_none());
    }

    #[test]
    fn two_batches_are_in_flight_during_a_scan() {
        let mut schedule = LaneSchedule::new(true);
        schedule.pending();
        assert_eq!(schedule.begin(at(0)), Some(None));
        assert_eq!(schedule.begin(at(0)), None, "the end of the first batch is unknown");
        schedule.composed(up_to(5), true);
        assert_eq!(schedule.begin(at(0)), Some(up_to(5)));
        schedule.composed(up_to(9), true);
        assert_eq!(schedule.begin(at(0)), None, "two batches are in flight");
        schedule.ended(at(1), BatchResult::Progress, 0);
        assert_eq!(schedule.begin(at(1)), Some(up_to(9)));
        schedule.composed(up_to(12), false);
        schedule.ended(at(2), BatchResult::Progress, 0);
        assert_eq!(schedule.begin(at(2)), None, "the last batch of the scan is in flight");
        schedule.ended(at(3), BatchResult::Progress, 0);
        assert_eq!(schedule.begin(at(3)), Some(None), "more rows may be pending");
    }

    #[test]
    fn rejected_rows_are_skipped_until_the_next_scan() {
        let mut schedule = LaneSchedule::new(true);
        schedule.pending();
        assert!(schedule.begin(at(0)).is_some());
        schedule.composed(up_to(5), true);
        schedule.ended(at(1), BatchResult::Deferred, 0);
        assert_eq!((schedule.begin(at(1)), schedule.due()), (None, Some(at(126))), "the other site may be full");
        assert_eq!(schedule.begin(at(126)), Some(up_to(5)));
        schedule.composed(up_to(9), true);
        assert_eq!(schedule.begin(at(126)), None, "one at a time while nothing is accepted");
        schedule.ended(at(127), BatchResult::Progress, 0);
        assert_eq!(schedule.begin(at(127)), Some(up_to(9)));
        schedule.composed(up_to(12), false);
        schedule.ended(at(128), BatchResult::Progress, 0);
        assert_eq!(schedule.begin(at(128)), Some(None));
    }

    #[test]
    fn empty_batch_does_not_reset_the_delay() {
        let (mut schedule, mut now) = (LaneSchedule::new(true), 0);
        schedule.pending();
        for delay in [250, 500, 1_000, 2_000] {
            assert_eq!(schedule.begin(at(now)), Some(None));
            schedule.composed(up_to(512), true);
            schedule.ended(at(now), BatchResult::Deferred, 1_000);
            now += delay;
            assert_eq!(schedule.due(), Some(at(now)));
            assert_eq!(schedule.begin(at(now)), Some(up_to(512)));
            schedule.composed(up_to(512), false);
            schedule.ended(at(now), BatchResult::Nothing, 0);
        }
    }

    #[test]
    fn rejected_rows_delay_new_ones_only_for_lack_of_space() {
        for (needs_space, expected) in [(false, Some(None)), (true, None)] {
            let mut schedule = LaneSchedule::new(needs_space);
            schedule.pending();
            assert!(begins(&mut schedule, at(0)));
            schedule.ended(at(0), BatchResult::Deferred, 1_000);
            assert_eq!(schedule.begin(at(1)), None, "no new rows");
            schedule.pending();
            assert_eq!(schedule.begin(at(1)), expected);
            schedule.composed(None, false);
            schedule.pending();
            schedule.ended(at(2), BatchResult::Deferred, 1_000);
            assert_eq!(schedule.begin(at(2)), expected, "includes rows added while a batch was in flight");
        }
        let mut schedule = LaneSchedule::new(false);
        schedule.pending();
        assert!(begins(&mut schedule, at(0)));
        schedule.ended(at(0), BatchResult::Failed, 1_000);
        schedule.pending();
        assert_eq!(schedule.begin(at(1)), None, "new rows do not shorten the delay after a failure");
    }

    #[test]
    fn failure_restarts_the_scan_and_counts_once() {
        let mut schedule = LaneSchedule::new(true);
        schedule.pending();
        for number in [5, 9] {
            assert!(schedule.begin(at(0)).is_some());
            schedule.composed(up_to(number), true);
        }
        schedule.ended(at(0), BatchResult::Failed, 1_000);
        schedule.ended(at(1), BatchResult::Failed, 1_000);
        assert_eq!((schedule.begin(at(249)), schedule.begin(at(250))), (None, Some(None)));
        schedule.composed(up_to(5), true);
        assert_eq!(schedule.begin(at(250)), None, "the link may be too slow for two batches");
        schedule.ended(at(250), BatchResult::Failed, 1_000);
        assert_eq!(schedule.due(), Some(at(750)), "two failures, not three");
    }

    #[test]
    fn endless_blob_requests_are_slowed_down() {
        let mut schedule = LaneSchedule::new(true);
        schedule.pending();
        for _ in 0..BLOBS_ONLY_MAX {
            assert!(begins(&mut schedule, at(0)));
            schedule.ended(at(0), BatchResult::BlobsSent, 1_000);
        }
        assert!(begins(&mut schedule, at(0)));
        schedule.ended(at(0), BatchResult::BlobsSent, 1_000);
        assert!(!begins(&mut schedule, at(249)) && begins(&mut schedule, at(250)));
        schedule.ended(at(250), BatchResult::Progress, 0);
        assert!(begins(&mut schedule, at(250)));
        schedule.ended(at(250), BatchResult::BlobsSent, 1_000);
        assert!(begins(&mut schedule, at(250)), "progress resets the counter");
    }

    #[test]
    fn delays_double_and_end_when_a_link_opens() {
        let mut schedule = LaneSchedule::new(true);
        let mut now = at(0);
        for expected in [250, 500, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000] {
            schedule.pending();
            assert!(begins(&mut schedule, now));
            schedule.ended(now, BatchResult::Failed, 1_000);
            let end = now.saturating_add(Duration::from_millis(expected));
            assert!(!begins(&mut schedule, BootInstant(end.0 - Duration::from_millis(1))), "{expected}");
            assert_eq!(schedule.due(), Some(end));
            now = end;
        }
        assert!(begins(&mut schedule, now), "retried without new rows");
        schedule.ended(now, BatchResult::Deferred, 0);
        assert!(!begins(&mut schedule, now));
        schedule.linked();
        assert!(begins(&mut schedule, now));
        schedule.ended(now, BatchResult::Failed, 0);
        assert!(
            begins(&mut schedule, now.saturating_add(Duration::from_millis(125))),
            "the shortest delay is half of the first"
        );
    }
}
