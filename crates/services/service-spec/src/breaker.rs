//! Circuit breakers: they refuse requests to a target that fails, so that it can recover and callers need not wait for it.
//!
//! The [`Rule`] is replicated. Each node counts the failures that it sees in its own [`Breaker`].

use std::time::Duration;

use fleet_core::BootInstant;
use serde::{Deserialize, Serialize};

/// The setting of one breaker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Rule {
    /// Whether a person has opened it.
    pub is_open: bool,
    /// The failures in a row that open it; 0 means that it never opens by itself.
    pub failures: u32,
    /// The time from then until one request may try again, milliseconds.
    pub open_ms: u64,
    /// Counts how often a person has closed it, which also ends what the nodes have counted.
    pub resets: u64,
}

impl Default for Rule {
    fn default() -> Self {
        Self { is_open: false, failures: 0, open_ms: 30_000, resets: 0 }
    }
}

/// One node's breaker for one target.
#[derive(Clone, Copy, Debug, Default)]
pub struct Breaker {
    rule: Rule,
    failures: u32,
    /// While it is open by itself: the time of the next trial.
    trial_at: Option<BootInstant>,
}

impl Breaker {
    /// Applies `rule`. A changed one starts afresh.
    pub fn follow(&mut self, rule: Rule) {
        if rule != self.rule {
            *self = Self { rule, ..Self::default() };
        }
    }

    /// Lets a request pass.
    ///
    /// # Errors
    /// The time after which the caller may try again.
    pub fn admit(&mut self, now: BootInstant) -> Result<(), Duration> {
        let open_time = Duration::from_millis(self.rule.open_ms);
        match self.trial_at {
            _ if self.rule.is_open => Err(open_time),
            Some(trial_at) if now < trial_at => Err(trial_at.saturating_since(now)),
            // The trial may never report its result, so the next one has a time too.
            Some(_) => {
                self.trial_at = Some(now.saturating_add(open_time));
                Ok(())
            }
            None => Ok(()),
        }
    }

    /// Counts the result of a request.
    pub fn record(&mut self, has_succeeded: bool, now: BootInstant) {
        if has_succeeded {
            (self.failures, self.trial_at) = (0, None);
            return;
        }
        self.failures = self.failures.saturating_add(1);
        if self.failures == self.rule.failures {
            self.trial_at = Some(now.saturating_add(Duration::from_millis(self.rule.open_ms)));
        }
    }

    /// Whether failures have opened it.
    pub fn has_tripped(&self) -> bool {
        self.trial_at.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> BootInstant {
        BootInstant(Duration::from_secs(seconds))
    }

    #[test]
    fn it_opens_after_failures_in_a_row_and_tries_once() {
        let mut breaker = Breaker::default();
        breaker.follow(Rule { failures: 2, open_ms: 10_000, ..Rule::default() });
        for result in [false, true, false] {
            breaker.record(result, at(0));
        }
        assert_eq!(breaker.admit(at(1)), Ok(()));
        breaker.record(false, at(1));
        assert_eq!(breaker.admit(at(4)), Err(Duration::from_secs(7)));
        assert_eq!([breaker.admit(at(11)).is_ok(), breaker.admit(at(11)).is_ok()], [true, false]);
        breaker.record(false, at(12));
        assert_eq!([breaker.admit(at(20)).is_ok(), breaker.admit(at(21)).is_ok()], [false, true]);
        breaker.record(true, at(21));
        assert!(!breaker.has_tripped() && breaker.admit(at(21)).is_ok());
    }

    #[test]
    fn person_overrides_the_count() {
        let (mut breaker, rule) = (Breaker::default(), Rule { failures: 1, ..Rule::default() });
        breaker.record(false, at(0));
        assert_eq!(breaker.admit(at(0)), Ok(()), "without a rule it never opens");
        breaker.follow(rule);
        breaker.record(false, at(0));
        breaker.follow(Rule { resets: 1, ..rule });
        assert_eq!(breaker.admit(at(1)), Ok(()));
        breaker.follow(Rule { is_open: true, ..rule });
        breaker.record(true, at(1));
        assert!(breaker.admit(at(1_000)).is_err());
    }
}
