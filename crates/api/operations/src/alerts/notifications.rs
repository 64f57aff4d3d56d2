//! The rules that notify a receiver about the failed jobs of a workflow, queue or schedule.

use fleet_core::Error;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::alerts_client::AlertsClient;
use schemars::JsonSchema;
use serde::Deserialize;

use super::views::{FailureRule, FailureRules};
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// List who is notified when jobs fail
    LIST: Listing => FailureRules = "alert notification list", AlertsListFailureRules, Get "/alerts/notifications", list;
    /// Notify a receiver when a job of a workflow, queue or schedule fails
    ADD: Rule => FailureRule = "alert notification add", AlertsPutFailureRule, Post "/alerts/notifications", add;
    /// Stop notifying a receiver about a workflow, queue or schedule
    REMOVE: Rule => FailureRule = "alert notification remove", AlertsDeleteFailureRule, Delete "/alerts/notifications", remove;
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
pub struct Listing {
    /// Only those about a `workflow`, a `queue` or a `schedule`.
    pub kind: Option<String>,
    /// Only those about this name.
    pub name: Option<String>,
}

async fn list(calls: Calls, Listing { kind, name }: Listing) -> Result<FailureRules, Error> {
    let request = v1::ListFailureRulesRequest { kind: kind.unwrap_or_default(), name: name.unwrap_or_default() };
    Ok(FailureRules::from(&calls.fleet(AlertsClient::list_failure_rules, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Rule {
    /// `workflow`, `queue` or `schedule`.
    pub kind: String,
    /// Name of the queue or schedule, or `namespace/name` of a deployed workflow.
    pub name: String,
    /// Name of the receiver.
    pub receiver: String,
}

impl From<Rule> for v1::FailureRule {
    fn from(Rule { kind, name, receiver }: Rule) -> Self {
        Self { kind, name, receiver, ..Self::default() }
    }
}

async fn add(calls: Calls, rule: Rule) -> Result<FailureRule, Error> {
    Ok(FailureRule::from(&calls.fleet(AlertsClient::put_failure_rule, v1::FailureRule::from(rule)).await?))
}

async fn remove(calls: Calls, rule: Rule) -> Result<FailureRule, Error> {
    Ok(FailureRule::from(&calls.fleet_once(AlertsClient::delete_failure_rule, v1::FailureRule::from(rule)).await?))
}
