//! Alerts, their rules, silences and receivers, and announcements.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;

use super::{all, text, time};
use crate::pb::v1;

/// The alerts of a site, the most severe first.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Alerts {
    alerts: Vec<Alert>,
    silences: Vec<Silence>,
    receivers: Vec<Receiver>,
    /// Whether the leader has responded. Otherwise the list may be old, and has no pending alerts.
    current: bool,
}

impl From<&v1::ListAlertsResponse> for Alerts {
    fn from(response: &v1::ListAlertsResponse) -> Self {
        Self {
            alerts: all(&response.alerts),
            silences: all(&response.silences),
            receivers: all(&response.receivers),
            current: response.is_current,
        }
    }
}

/// An alert.
#[derive(Clone, Debug, JsonSchema, Serialize)]
struct Alert {
    name: String,
    /// `firing`, `pending` or `silenced`.
    state: String,
    severity: String,
    node: Option<String>,
    summary: String,
    description: Option<String>,
    labels: BTreeMap<String, String>,
    since: Option<String>,
}

impl From<&v1::ActiveAlert> for Alert {
    fn from(alert: &v1::ActiveAlert) -> Self {
        Self {
            name: alert.name.clone(),
            state: alert.state.clone(),
            severity: alert.severity.clone(),
            node: alert.labels.get("node").cloned(),
            summary: alert.summary.clone(),
            description: text(&alert.description),
            labels: alert.labels.clone().into_iter().collect(),
            since: time(alert.since_ms),
        }
    }
}

/// A silence.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Silence {
    silence_id: String,
    matchers: Vec<String>,
    until: Option<String>,
    comment: Option<String>,
    by: Option<String>,
}

impl From<&v1::AlertSilence> for Silence {
    fn from(silence: &v1::AlertSilence) -> Self {
        Self {
            silence_id: silence.silence_id.clone(),
            matchers: silence.matchers.clone(),
            until: time(silence.until_ms),
            comment: text(&silence.comment),
            by: text(&silence.by),
        }
    }
}

/// A receiver of notifications, without its address.
#[derive(Clone, Debug, JsonSchema, Serialize)]
struct Receiver {
    name: String,
    #[serde(rename = "type")]
    type_name: String,
    waiting: u32,
    error: Option<String>,
}

impl From<&v1::AlertReceiver> for Receiver {
    fn from(receiver: &v1::AlertReceiver) -> Self {
        let (name, type_name) = (receiver.name.clone(), receiver.r#type.clone());
        Self { name, type_name, waiting: receiver.waiting, error: text(&receiver.error) }
    }
}

/// The results of a test. A receiver without an error has accepted it.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct TestedReceivers {
    receivers: Vec<Receiver>,
}

impl From<&v1::TestAlertReceiversResponse> for TestedReceivers {
    fn from(response: &v1::TestAlertReceiversResponse) -> Self {
        Self { receivers: all(&response.receivers) }
    }
}

/// The receivers that will get a message.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct NotifiedReceivers {
    receivers: Vec<String>,
}

impl From<&v1::NotifyResponse> for NotifiedReceivers {
    fn from(response: &v1::NotifyResponse) -> Self {
        Self { receivers: response.receivers.clone() }
    }
}

/// The alert rules of a node.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct AlertRules {
    rules: Vec<AlertRule>,
}

impl From<&v1::ListAlertRulesResponse> for AlertRules {
    fn from(response: &v1::ListAlertRulesResponse) -> Self {
        Self { rules: all(&response.rules) }
    }
}

/// An alert rule.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct AlertRule {
    name: String,
    expr: String,
    for_ms: u64,
    severity: String,
    source: String,
}

impl From<&v1::AlertRule> for AlertRule {
    fn from(rule: &v1::AlertRule) -> Self {
        let v1::AlertRule { name, expr, for_ms, severity, source } = rule.clone();
        Self { name, expr, for_ms, severity, source }
    }
}

/// The announcement of a site. All members are `null` if there is none.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Announcement {
    text: Option<String>,
    until: Option<String>,
    by: Option<String>,
}

impl From<&v1::Announcement> for Announcement {
    fn from(announcement: &v1::Announcement) -> Self {
        Self { text: text(&announcement.text), until: time(announcement.until_ms), by: text(&announcement.by) }
    }
}
