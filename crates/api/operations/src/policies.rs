//! Policies.

use fleet_core::Error;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::views::{Policies, Policy};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value};

use super::Nothing;
use crate::calls::Calls;
use crate::operation::Operation;
use crate::operation::Verb::{Delete, Get, Put};

#[rustfmt::skip]
pub(super) fn operations() -> Vec<Operation> {
    vec![
        Operation::new("policy list", Method::FleetListPolicies, (Get, "/policies"), "List the quotas and time windows of namespaces", list),
        Operation::new("policy set", Method::FleetPutPolicy, (Put, "/policies/{namespace}/{capability}"), "Create or replace a policy", set),
        Operation::new("policy delete", Method::FleetDeletePolicy, (Delete, "/policies/{namespace}/{capability}"), "Delete a policy", delete),
    ]
}

async fn list(calls: Calls, _: Nothing) -> Result<Policies, Error> {
    Ok(Policies::from(&calls.fleet(FleetClient::list_policies, v1::ListPoliciesRequest {}).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Which {
    /// Namespace of the jobs; `*` for each one without its own policy.
    namespace: String,
    /// What the jobs need, such as `shell` or `http`; `*` for all jobs.
    capability: String,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Limits {
    #[serde(flatten)]
    which: Which,
    /// Most jobs of a namespace that start in a period. The default is any number.
    quota: Option<u32>,
    /// The period of the quota, milliseconds.
    period_ms: Option<u64>,
    /// The times at which jobs start, as for schedules. The default is always.
    calendar: Option<Map<String, Value>>,
    /// Most jobs of a namespace that robots run at the same time. The default is any number.
    slots: Option<u32>,
    /// The highest priority with which the jobs compete, 0 to 20. The default is their own.
    max_priority: Option<u32>,
}

async fn set(calls: Calls, limits: Limits) -> Result<Policy, Error> {
    let policy = v1::Policy {
        namespace: limits.which.namespace,
        capability: limits.which.capability,
        quota: limits.quota,
        period_ms: limits.period_ms.unwrap_or_default(),
        calendar: limits.calendar.map(|calendar| Value::Object(calendar).to_string()).unwrap_or_default(),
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
