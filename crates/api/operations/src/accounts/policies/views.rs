//! Policies.

use std::collections::BTreeMap;

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::output::descriptions::{comment_of, described_by};
use crate::output::{all, counts, document};

const UNSEEN_HOSTS: &str = "A policy for a host does not see redirects, or the hosts that commands, code and tools call. \
    To block those, set `robot.allow.http`, and deny `shell`, `script`, `container` and `tool`.";

/// Limits the starts of jobs.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Policy>)]
pub struct Policy {
    pub namespace: String,
    pub capability: String,
    pub quota: Option<u32>,
    pub period_ms: Option<u64>,
    pub calendar: Value,
    #[schemars(transform = comment_of::<v1::Policy>("slots_max"))]
    pub slots: Option<u32>,
    #[schemars(transform = comment_of::<v1::Policy>("priority_max"))]
    pub max_priority: Option<u32>,
    pub started: BTreeMap<String, u64>,
    /// What the policy does not cover. Absent if there is nothing to know.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

impl From<&v1::Policy> for Policy {
    fn from(policy: &v1::Policy) -> Self {
        let has_limit = policy.quota.or(policy.slots_max).is_some() || !policy.calendar.is_empty();
        let limits_host = has_limit && (policy.capability.starts_with("http:") || policy.capability == "unknown-hosts");

        Self {
            namespace: policy.namespace.clone(),
            capability: policy.capability.clone(),
            quota: policy.quota,
            period_ms: policy.quota.map(|_| policy.period_ms),
            calendar: document(policy.calendar.as_bytes()),
            slots: policy.slots_max,
            max_priority: policy.priority_max,
            started: counts(&policy.started),
            warnings: if limits_host { vec![UNSEEN_HOSTS.to_owned()] } else { Vec::new() },
        }
    }
}

/// The policies of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListPoliciesResponse>)]
pub struct Policies {
    pub policies: Vec<Policy>,
}

impl From<&v1::ListPoliciesResponse> for Policies {
    fn from(response: &v1::ListPoliciesResponse) -> Self {
        Self { policies: all(&response.policies) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_limit_for_a_host_warns() {
        for (capability, quota, warns) in [
            ("http:shop.example", Some(0), true),
            ("http:shop.example", Some(5), true),
            ("unknown-hosts", Some(0), true),
            ("http:shop.example", None, false),
            ("shell", Some(0), false),
        ] {
            let policy = v1::Policy { capability: capability.to_owned(), quota, ..v1::Policy::default() };
            let view = serde_json::to_value(Policy::from(&policy)).unwrap();
            assert_eq!(view.get("warnings").is_some(), warns, "{view}");
        }
    }
}
