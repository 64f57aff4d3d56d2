//! The health checks of replicas.

use serde::{Deserialize, Serialize};

/// A health check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Check {
    /// What it tries.
    pub probe: Probe,
    /// The time between two checks of a healthy replica, milliseconds.
    pub interval_ms: u64,
    /// The time for one check, milliseconds.
    pub timeout_ms: u64,
    /// The failures in a row that make a replica unhealthy. Twice as many restart it.
    pub retries: u32,
    /// The time in which a new replica must pass for the first time, milliseconds.
    pub start_ms: u64,
}

impl Default for Check {
    fn default() -> Self {
        Self { probe: Probe::Tcp, interval_ms: 5_000, timeout_ms: 5_000, retries: 3, start_ms: 300_000 }
    }
}

/// The times of a check as Docker has them, in milliseconds. 0 means that there is no value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct CheckTimes {
    /// See [`Check::interval_ms`].
    pub interval_ms: u64,
    /// See [`Check::timeout_ms`].
    pub timeout_ms: u64,
    /// See [`Check::retries`].
    pub retries: u32,
    /// The time in which failures do not count.
    pub start_period_ms: u64,
}

impl CheckTimes {
    /// These times, with those of `other` where they have no value.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        let either = |own: u64, other: u64| if own > 0 { own } else { other };
        Self {
            interval_ms: either(self.interval_ms, other.interval_ms),
            timeout_ms: either(self.timeout_ms, other.timeout_ms),
            retries: if self.retries > 0 { self.retries } else { other.retries },
            start_period_ms: either(self.start_period_ms, other.start_period_ms),
        }
    }

    /// The check with `probe`, these times, and the defaults of Docker.
    pub fn of(self, probe: Probe) -> Check {
        let defaults = Self { interval_ms: 30_000, timeout_ms: 30_000, retries: 3, start_period_ms: 0 };
        let Self { interval_ms, timeout_ms, retries, start_period_ms } = self.or(defaults);
        let start_ms = start_period_ms.saturating_add(interval_ms.saturating_mul(retries.into()));
        Check { probe, interval_ms, timeout_ms, retries, start_ms }
    }
}

impl Probe {
    /// The probe for the `test` of a check of Docker, if that is valid.
    pub fn of_test(test: &[String]) -> Option<Self> {
        match test.split_first().map(|(kind, rest)| (kind.as_str(), rest))? {
            ("NONE", _) => Some(Self::Running),
            ("CMD", rest @ [_, ..]) => Some(Self::Command(rest.to_vec())),
            ("CMD-SHELL", [line]) => Some(Self::Command(vec!["/bin/sh".to_owned(), "-c".to_owned(), line.clone()])),
            _ => None,
        }
    }
}

/// What a check tries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Probe {
    /// Nothing: the replica is healthy while it runs.
    Running,
    /// A connection to the first port.
    Tcp,
    /// A `GET` of this path at the first port, with a status below 400.
    Http(String),
    /// A program beside the process or in the container, with exit code 0.
    Command(Vec<String>),
}
