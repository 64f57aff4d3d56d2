//! Decides which notification a receiver gets next, and when one is given up. Pure.
//!
//! A receiver gets its notifications in order, but one that it cannot take does not block the later ones. A reply does not
//! tell reliably whether the message or the settings are wrong: mail servers refuse a sender with the same codes as spam.
//!
//! Invariant: a rejected notification is dropped only after the receiver has accepted a later one.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::delivery::Fault;
use crate::limits::OUTBOX_MAX;
use crate::notice::{Kind, Notice, Severity};

/// The subject of the warning about dropped notifications.
const OVERFLOW_KEY: &str = "fleet-receiver-overflow";

/// The delay after the first failure. It doubles with each further one.
const RETRY_DELAY_MIN: Duration = Duration::from_secs(1);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(300);

/// The next action of the sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// Send the notification at this position.
    Send(usize),
    /// The receiver has failed: send nothing for this time.
    Pause(Duration),
    /// The receiver has refused all that wait: continue after this time, or when there is a new notification.
    Wait(Duration),
    /// No notification waits.
    Idle,
}

/// A change of a waiting notification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// It needs no further attempt.
    Finish,
    /// It is given up.
    Drop,
    /// These recipients have it, and the others still wait.
    Reach(Vec<String>),
}

/// The memory of the sender for one receiver. Its loss only causes further attempts.
///
/// The sender works in rounds. Each begins with the oldest notification, so a receiver that has recovered gets all in order.
#[derive(Debug, Default)]
pub struct Outbox {
    /// The ids of the notifications that the receiver has rejected.
    rejected: BTreeSet<String>,
    /// The ids of the rejected notifications that get a last attempt, because the receiver has accepted a later one.
    overtaken: BTreeSet<String>,
    round: Round,
    /// The number of ended rounds.
    rounds: usize,
    /// The last delay; zero after a delivery.
    delay: Duration,
    /// The least pause that the last attempt requires.
    pause: Option<Duration>,
}

/// The refusals of one round. The sender skips the notifications that would get the same reply.
#[derive(Debug, Default)]
struct Round {
    /// The ids of the notifications that were rejected in it.
    rejected: BTreeSet<String>,
    /// The reached recipients of each notification whose other recipients were postponed.
    postponed: BTreeSet<Vec<String>>,
}

impl Outbox {
    /// The next action. `waiting` has the oldest notification first.
    pub fn next(&mut self, waiting: &[Notice]) -> Next {
        if waiting.is_empty() {
            *self = Self::default();
            return Next::Idle;
        }
        let ids: BTreeSet<&String> = waiting.iter().map(|notice| &notice.id).collect();
        self.rejected.retain(|id| ids.contains(id));
        self.overtaken.retain(|id| ids.contains(id));
        if let Some(least) = self.pause.take() {
            return Next::Pause(self.end_round().max(least.min(RETRY_DELAY_MAX)));
        }
        // The oldest one may never pass, so the other rejected ones take turns at a second attempt in each round.
        let others: Vec<&String> = self.rejected.difference(&self.round.rejected).collect();
        let has_turn = |id: &String| match self.round.rejected.len() {
            0 => true,
            1 => self.rounds.checked_rem(others.len()).is_some_and(|turn| others[turn] == id),
            _ => false,
        };
        let is_skipped = |notice: &Notice| {
            (self.rejected.contains(&notice.id) && !has_turn(&notice.id))
                || self.round.postponed.contains(&notice.reached)
        };
        waiting.iter().position(|notice| !is_skipped(notice)).map_or_else(|| Next::Wait(self.end_round()), Next::Send)
    }

    /// Takes the result of [`Next::Send`]. Returns the changes of `waiting` by position, in ascending order.
    pub fn record(&mut self, waiting: &[Notice], position: usize, fault: Option<&Fault>) -> Vec<(usize, Change)> {
        let (earlier, notice) = (&waiting[..position], &waiting[position]);
        let (is_accepted, change) = match fault {
            None => (true, Change::Finish),
            Some(Fault::Receiver { retry_after }) => {
                self.pause = Some(*retry_after);
                return Vec::new();
            }
            Some(Fault::Message) if self.overtaken.contains(&notice.id) => (false, Change::Drop),
            Some(Fault::Message) => {
                self.rejected.insert(notice.id.clone());
                self.round.rejected.insert(notice.id.clone());
                return Vec::new();
            }
            Some(Fault::Recipients { reached, is_final: true }) => (*reached != notice.reached, Change::Finish),
            Some(Fault::Recipients { reached, is_final: false }) => {
                self.round.postponed.insert(reached.clone());
                if *reached == notice.reached {
                    return Vec::new();
                }
                (true, Change::Reach(reached.clone()))
            }
        };
        let mut changes =
            if is_accepted { self.overtake(earlier, notice, change == Change::Finish) } else { Vec::new() };
        changes.push((position, change));
        changes
    }

    /// The receiver works, because it has `accepted` a notification. Returns the `earlier` ones that this makes obsolete.
    /// `is_finished` says that no recipient still waits for it.
    fn overtake(&mut self, earlier: &[Notice], accepted: &Notice, is_finished: bool) -> Vec<(usize, Change)> {
        self.delay = Duration::ZERO;
        let mut obsolete = Vec::new();
        for (position, notice) in earlier.iter().enumerate() {
            if !self.rejected.remove(&notice.id) {
                // A postponed recipient has received the later state.
                obsolete.extend(
                    (is_finished && notice.key == accepted.key && !notice.reached.is_empty())
                        .then_some((position, Change::Finish)),
                );
                continue;
            }
            // Otherwise an alert could fire at the receiver after its resolution.
            if notice.key == accepted.key {
                obsolete.push((position, Change::Drop));
            } else {
                self.overtaken.insert(notice.id.clone());
            }
        }
        obsolete
    }

    /// Returns the delay before the next round.
    fn end_round(&mut self) -> Duration {
        (self.round, self.rounds) = (Round::default(), self.rounds.wrapping_add(1));
        self.delay = (self.delay * 2).clamp(RETRY_DELAY_MIN, RETRY_DELAY_MAX);
        self.delay
    }
}

impl Change {
    /// The notification after the change, if it still waits.
    pub fn apply(&self, notice: Notice) -> Option<Notice> {
        match self {
            Self::Finish | Self::Drop => None,
            Self::Reach(reached) => Some(Notice { reached: reached.clone(), ..notice }),
        }
    }
}

/// The changes that make room for new notifications.
#[derive(Debug, Default, PartialEq)]
pub struct Overflow {
    /// The positions of the waiting notifications to drop.
    pub dropped: Vec<usize>,
    /// Tells the receiver about the loss, unless such a warning already waits. It goes last, because under a lasting overload
    /// the receiver would otherwise get only warnings.
    pub warning: Option<Notice>,
}

impl Overflow {
    /// Makes room for `new` among `waiting`, which has the oldest notification first. A waiting warning always stays.
    pub fn of(waiting: &[&Notice], new: &[&Notice]) -> Self {
        let excess = (waiting.len() + new.len()).saturating_sub(OUTBOX_MAX);
        let Some(cause) = new.first().filter(|_| excess > 0) else { return Self::default() };

        let warning = waiting.iter().all(|notice| notice.key != OVERFLOW_KEY).then(|| overflow_warning(cause));
        let ordinary = (0..waiting.len()).filter(|position| waiting[*position].key != OVERFLOW_KEY);
        Self { dropped: ordinary.take(excess + usize::from(warning.is_some())).collect(), warning }
    }
}

fn overflow_warning(cause: &Notice) -> Notice {
    let title = "Some messages for this receiver were dropped".to_owned();
    Notice {
        key: OVERFLOW_KEY.to_owned(),
        text: format!(
            "More than {OUTBOX_MAX} messages were waiting, so Fleet dropped the oldest. Check the current alerts, \
             incidents, approvals and failed jobs."
        ),
        ..Notice::new(format!("overflow-{}", cause.id), Kind::Message, Severity::Warning, title, cause.at)
    }
}
