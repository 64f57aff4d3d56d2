//! Policies.

pub mod views;

use fleet_core::Error;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value};

use self::views::{Policies, Policy};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// List the quotas and time windows of namespaces
    LIST: Nothing => Policies = "policy list", FleetListPolicies, Get "/policies", list;
    /// Create or replace a policy
    SET: Limits => Policy = "policy set", FleetPutPolicy, Put "/policies/{namespace}/{capability}", set;
    /// Delete a policy
    DELETE: Which => Policy = "policy delete", FleetDeletePolicy, Delete "/policies/{namespace}/{capability}", delete;
}

async fn list(calls: Calls, _: Nothing) -> Result<Policies, Error> {
    Ok(Policies::from(&calls.fleet(FleetClient::list_policies, v1::ListPoliciesRequest {}).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// Namespace of the jobs; `*` for each one without its own policy.
    pub namespace: String,
    /// What the jobs need, such as `shell` or `http`; `*` for all jobs.
    pub capability: String,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Limits {
    #[serde(flatten)]
    pub which: Which,
    /// Most jobs of a namespace that start in a period. The default is any number.
    pub quota: Option<u32>,
    /// The period of the quota, milliseconds.
    pub period_ms: Option<u64>,
    /// The times at which jobs start, as for schedules. The default is always.
    pub calendar: Option<Map<String, Value>>,
    /// In place of `calendar`: any JSON, which the site checks.
    #[serde(skip)]
    pub unchecked_calendar: Option<Value>,
    /// Most jobs of a namespace that robots and external workers run at the same time. The default is any number.
    pub slots: Option<u32>,
    /// The highest priority with which the jobs compete, 0 to 20. The default is their own.
    pub max_priority: Option<u32>,
}

async fn set(calls: Calls, limits: Limits) -> Result<Policy, Error> {
    let calendar = limits.calendar.map(Value::Object).or(limits.unchecked_calendar);
    let policy = v1::Policy {
        namespace: limits.which.namespace,
        capability: limits.which.capability,
        quota: limits.quota,
        period_ms: limits.period_ms.unwrap_or_default(),
        calendar: calendar.map(|calendar| calendar.to_string()).unwrap_or_default(),
        slots_max: limits.slots,
        priority_max: limits.max_priority,
        ..v1::Policy::default()
    };
    Ok(Policy::from(&calls.fleet(FleetClient::put_policy, policy).await?))
}

async fn delete(calls: Calls, Which { namespace, capability }: Which) -> Result<Policy, Error> {
    Ok(Policy::from(
        &calls.fleet_once(FleetClient::delete_policy, v1::DeletePolicyRequest { namespace, capability }).await?,
    ))
}
