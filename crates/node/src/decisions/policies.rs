//! Whether the policies of the site let a job start. Pure.
//!
//! The state machine checks quotas again. So the counts here only need to be current when a quota is used up.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::Arc;

use fleet_core::{JobId, Timestamp};
use fleet_model::accounts::record::policy::{applying, is_needed};
use fleet_model::accounts::record::{Policy, PolicyKey, Share};
use fleet_schedule::Calendar;
use serde::Serialize;

use crate::decisions::placement::Needs;

/// The policies of a site.
#[derive(Debug, Default)]
pub struct Policies(Vec<(PolicyKey, Rule)>);

/// A policy with its parsed calendar and its share.
type Rule = (Policy, Option<Calendar>, Share);

/// Why a policy keeps a job from starting, with the next time at which it may start, if there is one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Delay {
    /// The quota is used up.
    Quota(Option<Timestamp>),
    /// The calendar is closed.
    Closed(Option<Timestamp>),
    /// The namespace uses all its slots, which have this number.
    Slots(u32),
}

/// The jobs that robots run, by namespace and requirements.
#[derive(Debug, Default)]
pub struct UsedSlots {
    jobs: HashMap<JobId, (String, Arc<Needs>)>,
    counts: HashMap<String, BTreeMap<Arc<Needs>, u32>>,
}

impl UsedSlots {
    /// Whether `job` is counted.
    pub fn counts(&self, job: JobId) -> bool {
        self.jobs.contains_key(&job)
    }

    /// The counted jobs.
    pub fn jobs(&self) -> impl Iterator<Item = JobId> {
        self.jobs.keys().copied()
    }

    /// Counts `job`. A repeat has no effect, even if the start of the job has changed its needs.
    pub fn begin(&mut self, job: JobId, namespace: &str, needs: &Arc<Needs>) {
        if let Entry::Vacant(entry) = self.jobs.entry(job) {
            entry.insert((namespace.to_owned(), Arc::clone(needs)));
            *self.counts.entry(namespace.to_owned()).or_default().entry(Arc::clone(needs)).or_default() += 1;
        }
    }

    /// No longer counts `job`.
    pub fn end(&mut self, job: JobId) {
        let Some((namespace, needs)) = self.jobs.remove(&job) else { return };
        let Some(counts) = self.counts.get_mut(&namespace) else { return };
        if let Some(count) = counts.get_mut(&needs) {
            *count -= 1;
        }
        counts.retain(|_, count| *count > 0);
        if counts.is_empty() {
            self.counts.remove(&namespace);
        }
    }

    fn of(&self, namespace: &str, capability: &str) -> u32 {
        let counts = self.counts.get(namespace).into_iter().flatten();
        counts.filter(|(needs, _)| is_needed(capability, &needs.capabilities)).map(|(_, count)| count).sum()
    }
}

impl Policies {
    /// Reads stored policies. A calendar that this version cannot read is always closed.
    pub fn new(rows: Vec<(PolicyKey, Policy, Share)>) -> Self {
        let read = |(key, policy, share): (PolicyKey, Policy, Share)| {
            let calendar = policy.calendar.as_deref().and_then(|json| Calendar::from_json(json).ok());
            (key, (policy, calendar, share))
        };
        Self(rows.into_iter().map(read).collect())
    }

    /// Whether the site has none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a policy limits slots.
    pub fn limit_slots(&self) -> bool {
        self.0.iter().any(|(_, (_, _, share))| share.slots_max.is_some())
    }

    /// The limit that keeps a job of `namespace` that needs `capabilities` from getting a slot; `None` if it may get one.
    pub fn slot_limit(&self, namespace: &str, capabilities: &[String], used: &UsedSlots) -> Option<Delay> {
        applying(&self.0, namespace, capabilities).find_map(|((_, capability), (_, _, share))| {
            share.slots_max.filter(|max| used.of(namespace, capability) >= *max).map(Delay::Slots)
        })
    }

    /// The priority with which a job of `namespace` that needs `capabilities` competes, if it has `priority`.
    pub fn priority(&self, namespace: &str, capabilities: &[String], priority: u8) -> u8 {
        let limits = applying(&self.0, namespace, capabilities).filter_map(|(_, (_, _, share))| share.priority_max);
        limits.fold(priority, u8::min)
    }

    /// Why a job of `namespace` that needs `capabilities` may not start at `now`; `None` if it may.
    pub fn delay(&self, namespace: &str, capabilities: &[String], now: Timestamp) -> Option<Delay> {
        applying(&self.0, namespace, capabilities).find_map(|(_, (policy, calendar, _))| {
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
            Self::Slots(max) => write!(f, "its namespace uses all the slots that a policy allows ({max})"),
            Self::Quota(None) | Self::Closed(None) => f.write_str("a policy forbids its start"),
        }?;
        f.write_str("; see `fleetctl policy list`, or ask an administrator")
    }
}
