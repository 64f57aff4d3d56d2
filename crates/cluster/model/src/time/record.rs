//! The site's record of time: how much time its leaders have counted, and which jumps of its wall time it doubts. The
//! timekeeper of `fleet-replication` explains the terms, and decides what is written here.
//!
//! Rows carry wall times, but must age by counted time. A *mark* connects the two: it says how much the site had
//! counted at a wall time. Suppose the site had counted 100 hours on Monday at noon, and has now counted 130. Then
//! every row from before Monday noon is at least 30 hours old, whatever the wall clock shows now. Old marks are thinned
//! out, so a row can seem younger by a sixteenth of its age. Of ten years of hourly marks, fewer than 300 remain.
//!
//! Invariant: no command after a mark has an earlier time than that mark. A correction backwards therefore lowers the
//! times of the marks. So a row with an earlier time was written before the mark, and is at least as old as the time
//! that was counted since. Wall clocks can make a row seem younger, but never older.

pub mod patience;

pub use patience::Patience;

use std::time::Duration;

use fleet_core::Timestamp;
use serde::{Deserialize, Serialize};

/// Old marks are thinned out until a row seems younger by at most one part in this many.
const AGE_PRECISION: u64 = 16;
/// A row whose time is further ahead than this was written before the last large correction. Small corrections do not
/// add up to so much.
const AHEAD_MIN: Duration = Duration::from_secs(86_400);

/// The part of the record that every command needs. A site has it from its first count on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeline {
    /// The time that leaders have counted on their monotonic clocks, milliseconds.
    pub counted_ms: u64,
    /// Events from before this time are old enough to be deleted.
    pub events_expired_before: Timestamp,
    /// A jump ahead that is on probation.
    pub gap: Option<Gap>,
    /// The largest gap that was accepted without proof, only because its probation had ended, milliseconds. The site
    /// follows a wall clock that goes back by up to this much.
    pub unproven_ms: u64,
    /// The last large correction backwards.
    pub set_back: Option<SetBack>,
    /// The number of dead letters that age again, because an operator has decided about them. Decisions from before the
    /// first count are not included.
    pub decided_dead_letters: u64,
    /// The time at which the site began to guess, if it still does. A site guesses if no clock is believable, for
    /// example after a start in 1970. It then continues from the last time in its log.
    pub guessed_since: Option<Timestamp>,
    /// The last guess that a gap has corrected while jobs were waiting. Their waits may have ended early.
    pub wrong_guess: Option<WrongGuess>,
}

impl Timeline {
    /// The time from which a row that was written at `written_at` ages, if the site's time is `latest`. If the row was
    /// written while the site's time was ahead, it ages from the correction.
    pub fn ages_since(&self, written_at: Timestamp, latest: Timestamp) -> Timestamp {
        let was_ahead = written_at.saturating_since(latest) > AHEAD_MIN;
        self.set_back.filter(|_| was_ahead).map_or(written_at, |set_back| set_back.to)
    }

    /// The guess that the gap on probation corrects, if there is one.
    pub fn guess_before_gap(&self) -> Option<WrongGuess> {
        let gap = self.gap?;
        Some(WrongGuess { since: self.guessed_since?, until: gap.from, corrected_to: gap.to })
    }
}

/// A large step between the times of two commands. The site may have been off, or a clock may be wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// The last time that the site believes.
    pub from: Timestamp,
    /// The first time after the step.
    pub to: Timestamp,
}

impl Gap {
    /// The smallest step that is a gap. A running site writes its log more often than that.
    pub const MIN: Duration = Duration::from_secs(15 * 60);

    /// The gap between two times, if they are far enough apart.
    pub fn between(from: Timestamp, to: Timestamp) -> Option<Self> {
        (to.saturating_since(from) > Self::MIN).then_some(Self { from, to })
    }
}

/// A correction of the site's time backwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetBack {
    /// The time before it.
    pub from: Timestamp,
    /// The time after it.
    pub to: Timestamp,
}

/// A period in which the site guessed its time, and the later time that turned out to be right.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrongGuess {
    /// The first guessed time.
    pub since: Timestamp,
    /// The last guessed time.
    pub until: Timestamp,
    /// The time after it.
    pub corrected_to: Timestamp,
}

/// The marks that connect times with the counted time, oldest first. Their number grows with the logarithm of the site's age.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CountedTime {
    marks: Vec<Mark>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Mark {
    counted_ms: u64,
    time: Timestamp,
}

impl CountedTime {
    /// A time such that every row from before it is at least `age` old. It is zero if no mark is that old.
    pub fn older_than(&self, age: Duration) -> Timestamp {
        let counted_ms = self.marks.last().map_or(0, |mark| mark.counted_ms);
        let is_old = |mark: &&Mark| Duration::from_millis(counted_ms - mark.counted_ms) >= age;
        self.marks.iter().rfind(is_old).map_or(Timestamp(0), |mark| mark.time)
    }

    /// Notes that the site had counted `counted_ms` at `time`.
    pub fn mark(&mut self, counted_ms: u64, time: Timestamp) {
        self.set_back(time);
        self.marks.push(Mark { counted_ms, time });

        let mut index = 1;
        while let Some([earlier, _, later]) = self.marks.get(index - 1..=index + 1) {
            let step_ms = later.counted_ms - earlier.counted_ms;
            if step_ms <= (counted_ms - later.counted_ms) / AGE_PRECISION {
                self.marks.remove(index);
            } else {
                index += 1;
            }
        }
    }

    /// Lowers all later marks to `time`, because the site's time goes back to it. This keeps the module's invariant.
    pub fn set_back(&mut self, time: Timestamp) {
        for mark in &mut self.marks {
            mark.time = mark.time.min(time);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: u64 = 3_600_000;
    const DAY: Duration = Duration::from_secs(86_400);

    #[test]
    fn ten_years_need_few_marks_and_delete_little_late() {
        let mut counted = CountedTime::default();
        let end_ms = 10 * 365 * 24 * HOUR_MS;
        for now_ms in (0..=end_ms).step_by(HOUR_MS as usize) {
            counted.mark(now_ms, Timestamp(now_ms));
        }

        assert!(counted.marks.len() < 300, "{} marks", counted.marks.len());
        for days in [1, 30, 365, 3_000] {
            let age = Timestamp(end_ms).saturating_since(counted.older_than(DAY * days));
            assert!(age >= DAY * days && age <= DAY * days * 17 / 16, "{age:?} for {days} days");
        }
    }

    #[test]
    fn jump_ahead_makes_no_row_older() {
        let mut counted = CountedTime::default();
        counted.mark(0, Timestamp(1_000));
        counted.mark(HOUR_MS, Timestamp(u64::MAX));
        assert_eq!(counted.older_than(DAY), Timestamp(0));
        assert_eq!(counted.older_than(Duration::from_millis(HOUR_MS)), Timestamp(1_000));
    }

    #[test]
    fn rows_after_a_correction_are_young() {
        let mut counted = CountedTime::default();
        counted.mark(0, Timestamp(9_000_000));
        counted.mark(48 * HOUR_MS, Timestamp(9_500_000));
        counted.set_back(Timestamp(5_000));
        assert_eq!(counted.older_than(DAY), Timestamp(5_000));
    }
}
