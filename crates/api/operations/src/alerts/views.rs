//! Alerts, their rules, silences and receivers, and announcements.

use std::collections::BTreeMap;

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::{comment_of, described_by};
use crate::output::states::states;
use crate::output::{all, optional_state, text, time};

/// The alerts of a site, the most severe first.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListAlertsResponse>)]
pub struct Alerts {
    pub alerts: Vec<Alert>,
    pub silences: Vec<Silence>,
    pub receivers: Vec<Receiver>,
    /// Whether the leader has responded. Otherwise the list may be old, and has no pending alerts.
    pub current: bool,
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
#[schemars(transform = described_by::<v1::ActiveAlert>)]
pub struct Alert {
    pub name: String,
    pub state: AlertState,
    pub severity: AlertSeverity,
    /// The node that it is about; `null` if it is about none.
    pub node: Option<String>,
    pub summary: String,
    pub description: Option<String>,
    pub labels: BTreeMap<String, String>,
    pub since: Option<String>,
}

impl From<&v1::ActiveAlert> for Alert {
    fn from(alert: &v1::ActiveAlert) -> Self {
        Self {
            name: alert.name.clone(),
            state: alert.state.as_str().into(),
            severity: alert.severity.as_str().into(),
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
#[schemars(transform = described_by::<v1::AlertSilence>)]
pub struct Silence {
    pub silence_id: String,
    pub matchers: Vec<String>,
    pub until: Option<String>,
    pub comment: Option<String>,
    pub by: Option<String>,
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
#[schemars(transform = described_by::<v1::AlertReceiver>)]
pub struct Receiver {
    pub name: String,
    #[serde(rename = "type")]
    pub type_name: String,
    pub waiting: u32,
    pub error: Option<String>,
    /// Whether the site stores it. Otherwise it is in fleetd.yaml.
    pub stored: bool,
    pub severity: Option<AlertSeverity>,
    pub kinds: Vec<String>,
    pub escalation: u32,
    pub tls: Option<bool>,
    /// The recipients of email. Only those who may change receivers see them.
    pub to: Option<Vec<String>>,
}

impl From<&v1::AlertReceiver> for Receiver {
    fn from(receiver: &v1::AlertReceiver) -> Self {
        Self {
            name: receiver.name.clone(),
            type_name: receiver.r#type.clone(),
            waiting: receiver.waiting,
            error: text(&receiver.error),
            stored: receiver.is_stored,
            severity: optional_state(&receiver.severity),
            kinds: receiver.kinds.clone(),
            escalation: receiver.escalation,
            tls: receiver.tls,
            to: Some(receiver.to.clone()).filter(|to| !to.is_empty()),
        }
    }
}

/// A rule that notifies a receiver about the failed jobs of a workflow, queue or schedule.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::FailureRule>)]
pub struct FailureRule {
    /// `workflow`, `queue` or `schedule`.
    pub kind: String,
    pub name: String,
    pub receiver: String,
    pub by: Option<String>,
    pub notified_at: Option<String>,
    /// Says that its receiver or subject no longer exists.
    pub problem: Option<String>,
}

impl From<&v1::FailureRule> for FailureRule {
    fn from(rule: &v1::FailureRule) -> Self {
        Self {
            kind: rule.kind.clone(),
            name: rule.name.clone(),
            receiver: rule.receiver.clone(),
            by: text(&rule.by),
            notified_at: time(rule.notified_ms),
            problem: text(&rule.problem),
        }
    }
}

/// Rules about failed jobs.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct FailureRules {
    #[schemars(transform = comment_of::<v1::ListFailureRulesResponse>("rules"))]
    pub notifications: Vec<FailureRule>,
    /// Whether the messages have links to the web UI.
    pub links: bool,
}

impl From<&v1::ListFailureRulesResponse> for FailureRules {
    fn from(response: &v1::ListFailureRulesResponse) -> Self {
        Self { notifications: all(&response.rules), links: response.has_links }
    }
}

/// The results of a test. A receiver without an error has accepted it.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::TestAlertReceiversResponse>)]
pub struct TestedReceivers {
    pub receivers: Vec<Receiver>,
}

impl From<&v1::TestAlertReceiversResponse> for TestedReceivers {
    fn from(response: &v1::TestAlertReceiversResponse) -> Self {
        Self { receivers: all(&response.receivers) }
    }
}

/// The receivers that will get a message.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::NotifyResponse>)]
pub struct NotifiedReceivers {
    pub receivers: Vec<String>,
}

impl From<&v1::NotifyResponse> for NotifiedReceivers {
    fn from(response: &v1::NotifyResponse) -> Self {
        Self { receivers: response.receivers.clone() }
    }
}

/// The alert rules of a node.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListAlertRulesResponse>)]
pub struct AlertRules {
    pub rules: Vec<AlertRule>,
}

impl From<&v1::ListAlertRulesResponse> for AlertRules {
    fn from(response: &v1::ListAlertRulesResponse) -> Self {
        Self { rules: all(&response.rules) }
    }
}

/// An alert rule.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::AlertRule>)]
pub struct AlertRule {
    pub name: String,
    pub expr: String,
    pub for_ms: u64,
    pub severity: AlertSeverity,
    pub source: String,
}

impl From<&v1::AlertRule> for AlertRule {
    fn from(rule: &v1::AlertRule) -> Self {
        let v1::AlertRule { name, expr, for_ms, severity, source } = rule.clone();
        Self { name, expr, for_ms, severity: severity.as_str().into(), source }
    }
}

/// The announcement of a site. All members are `null` if there is none.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::Announcement>)]
pub struct Announcement {
    pub text: Option<String>,
    pub until: Option<String>,
    pub by: Option<String>,
}

impl From<&v1::Announcement> for Announcement {
    fn from(announcement: &v1::Announcement) -> Self {
        Self { text: text(&announcement.text), until: time(announcement.until_ms), by: text(&announcement.by) }
    }
}

states! {
    /// The state of an alert.
    AlertState {
        Firing = "firing",
        Pending = "pending",
        Silenced = "silenced",
    }

    /// How serious an alert is.
    AlertSeverity {
        Critical = "critical",
        Warning = "warning",
        Info = "info",
    }
}
