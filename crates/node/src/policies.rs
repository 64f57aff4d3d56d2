//! Whether the policies of the site let a job start. Pure.
//!
//! The state machine checks quotas again. So the counts here only need to be current when a quota is used up.

use std::fmt;

use fleet_core::Timestamp;
use fleet_schedule::Calendar;
use fleet_store::record::policy::applying;
use fleet_store::record::{Policy, PolicyKey};
use serde::Serialize;

/// The policies of a site.
#[derive(Debug, Default)]
pub struct Policies(Vec<(PolicyKey, (Policy, Option<Calendar>))>);

/// Why a policy keeps a job from starting, with the next time at which it may start, if there is one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Delay {
    /// The quota is used up.
    Quota(Option<Timestamp>),
    /// The calendar is closed.
    Closed(Option<Timestamp>),
}

impl Policies {
    /// Reads stored policies. A calendar that this version cannot read is always closed.
    pub fn new(rows: Vec<(PolicyKey, Policy)>) -> Self {
        let read = |(key, policy): (PolicyKey, Policy)| {
            let calendar = policy.calendar.as_deref().and_then(|json| Calendar::from_json(json).ok());
            (key, (policy, calendar))
        };
        Self(rows.into_iter().map(read).collect())
    }

    /// Whether the site has none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Why a job of `namespace` that needs `capabilities` may not start at `now`; `None` if it may.
    pub fn delay(&self, namespace: &str, capabilities: &[String], now: Timestamp) -> Option<Delay> {
        applying(&self.0, namespace, capabilities).find_map(|(_, (policy, calendar))| {
            let opens = calendar.as_ref().and_then(|calendar| calendar.next_open(now));
            if policy.calendar.is_some() && opens != Some(now) {
                return Some(Delay::Closed(opens));
            }
            let quota = policy.quota.filter(|_| policy.is_used_up(namespace, now))?;
            let next = (now.0 + 1).checked_next_multiple_of(quota.per_ms).filter(|_| quota.count > 0);
            Some(Delay::Quota(next.map(Timestamp)))
        })
    }
}

impl fmt::Display for Delay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Quota(Some(next)) => write!(f, "the quota of its namespace is used up until {next}"),
            Self::Closed(Some(next)) => write!(f, "a policy allows its start at {next}"),
            Self::Quota(None) | Self::Closed(None) => f.write_str("a policy forbids its start"),
        }?;
        f.write_str("; see `fleetctl policy list`")
    }
}
