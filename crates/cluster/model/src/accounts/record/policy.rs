//! Policies: how many jobs of a namespace may start, and when. Pure.

use std::collections::BTreeMap;

use fleet_core::Timestamp;
use fleet_core::limits::POLICY_NAMESPACES_MAX;
use serde::{Deserialize, Serialize};

use crate::queues::record::Rate;

/// Stands for every namespace or capability.
pub const ANY: &str = "*";

/// The need of a job that may call any host.
pub const ANY_HOST: &str = "unknown-hosts";

/// The namespace and the capability of a policy.
pub type PolicyKey = (String, String);

/// Limits the first starts of jobs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// Most starts per namespace. Periods begin at multiples of their length since 1970.
    pub quota: Option<Rate>,
    /// The times at which jobs start, JSON. Only the leader reads it, because versions differ in their time zone data.
    pub calendar: Option<String>,
    /// The number of the period that `started` counts.
    pub period: u64,
    /// Started jobs by namespace.
    pub started: BTreeMap<String, u32>,
}

/// The part of a site's robots that a policy gives to a namespace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    /// Most jobs of the namespace that robots run at the same time.
    pub slots_max: Option<u32>,
    /// The highest priority with which its jobs compete.
    pub priority_max: Option<u8>,
}

impl Policy {
    /// The starts that count at `now`. A command from just before the counted period may arrive late.
    pub fn started_at(&self, now: Timestamp) -> Option<&BTreeMap<String, u32>> {
        let ahead = self.period.checked_sub(now.0.checked_div(self.quota?.per_ms)?)?;
        (ahead <= 1).then_some(&self.started)
    }

    /// Whether the quota lets no further job of `namespace` start at `now`.
    pub fn is_used_up(&self, namespace: &str, now: Timestamp) -> bool {
        let Some(quota) = self.quota else { return false };
        let is_reached = |started: &BTreeMap<String, u32>| match started.get(namespace) {
            Some(count) => *count >= quota.count,
            None => started.len() >= POLICY_NAMESPACES_MAX,
        };
        quota.count == 0 || self.started_at(now).is_some_and(is_reached)
    }

    /// Counts the start of a job.
    pub fn count(&mut self, namespace: &str, now: Timestamp) {
        if self.started_at(now).is_none() {
            self.period = self.quota.and_then(|quota| now.0.checked_div(quota.per_ms)).unwrap_or_default();
            self.started.clear();
        }
        *self.started.entry(namespace.to_owned()).or_default() += 1;
    }
}

/// The `policies` for a job of `namespace` that needs `capabilities`. For each capability, the namespace's own policy replaces
/// the one for all namespaces.
pub fn applying<'a, Rules>(
    policies: &'a [(PolicyKey, Rules)],
    namespace: &'a str,
    capabilities: &'a [String],
) -> impl Iterator<Item = &'a (PolicyKey, Rules)> {
    policies.iter().filter(move |((of, capability), _)| {
        let has_own = || policies.iter().any(|((of, same), _)| of == namespace && same == capability);
        is_needed(capability, capabilities) && (of == namespace || of == ANY && !has_own())
    })
}

/// Whether a job that needs `capabilities` counts for a policy about `capability`.
pub fn is_needed(capability: &str, capabilities: &[String]) -> bool {
    let is_for_host = capability.starts_with("http:");
    let counts = |need: &String| {
        need == capability || need.split(':').next() == Some(capability) || (is_for_host && need == ANY_HOST)
    };
    capability == ANY || capabilities.iter().any(counts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_policy_replaces_the_one_for_all_namespaces() {
        let keys = [("*", "*"), ("*", "script"), ("shop", "script"), ("shop", "http:a"), ("shop", "shell")];
        let policies: Vec<(PolicyKey, u8)> = keys.iter().map(|&(of, what)| (of.into(), what.into())).zip(0..).collect();
        let needs = ["http:ab".to_owned(), "script:js".to_owned()];
        let found = |namespace| applying(&policies, namespace, &needs).map(|(_, number)| *number).collect::<Vec<_>>();
        assert_eq!((found("shop"), found("bank")), (vec![0, 2], vec![0, 1]));
    }

    #[test]
    fn quota_counts_each_namespace_and_period() {
        let mut policy = Policy { quota: Some(Rate { count: 2, per_ms: 100 }), ..Policy::default() };
        policy.count("shop", Timestamp(500));
        assert!(!policy.is_used_up("shop", Timestamp(500)));
        policy.count("shop", Timestamp(499));
        assert!(policy.is_used_up("shop", Timestamp(599)), "a late command does not reset the count");
        assert!(!policy.is_used_up("bank", Timestamp(599)) && !policy.is_used_up("shop", Timestamp(600)));
        assert!(!policy.is_used_up("shop", Timestamp(300)), "a clock was corrected");
    }
}
