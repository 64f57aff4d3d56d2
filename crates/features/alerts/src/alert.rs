//! An alert, and everything that changes with it. Pure.

use fleet_contracts::cloud::{AlertData, Attributes};
use fleet_core::{Digest, Timestamp};
use fleet_journal::cloud_event::ALERT_TYPES;
use fleet_site_access::documents::Document;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::incident::{self, Incident};
use crate::labels::{ALERT_NAME, Labels, NODE, SEVERITY, value_of};
use crate::notice::{Kind, Notice, Severity, Status};

/// Hexadecimal digits of a key.
const KEY_DIGITS: usize = 16;

/// An alert. It is stored under its [key](Self::key) while it fires.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Alert {
    /// Its labels, which identify it.
    pub labels: Labels,
    /// One line for people.
    pub summary: String,
    /// More text; may be empty.
    pub description: String,
    /// When it began to fire.
    pub since: Timestamp,
}

impl Document for Alert {
    const KIND: &'static str = "alert";
}

impl Alert {
    /// The name of its rule.
    pub fn name(&self) -> &str {
        value_of(&self.labels, ALERT_NAME)
    }

    /// Its severity.
    pub fn severity(&self) -> Severity {
        Severity::of_label(value_of(&self.labels, SEVERITY))
    }

    /// The same for all alerts with these labels.
    pub fn key(&self) -> String {
        Digest::of(json!(self.labels).to_string().as_bytes()).to_string().chars().take(KEY_DIGITS).collect()
    }

    /// Whether receivers and incidents learn of it.
    fn notifies(&self) -> bool {
        value_of(&self.labels, "notify") != "false"
    }
}

/// An alert begins or ceases to fire.
#[derive(Clone, Debug, PartialEq)]
pub struct Transition {
    /// The alert.
    pub alert: Alert,
    /// `Firing` or `Resolved`.
    pub status: Status,
}

/// What is committed together with a transition, besides its event.
#[derive(Debug, Default)]
pub struct Consequences {
    /// The new or changed incident.
    pub incident: Option<Incident>,
    /// The notifications.
    pub notices: Vec<Notice>,
}

impl Transition {
    fn id(&self) -> String {
        format!("{}-{}-{}", self.alert.key(), self.alert.since.0, self.status.as_str())
    }

    /// Its CloudEvent at `site`.
    pub fn event(&self, site: &str, now: Timestamp) -> Value {
        let alert = &self.alert;
        let attributes = Attributes {
            id: self.id(),
            source: format!("/fleet/{site}/alerts"),
            type_name: format!("{ALERT_TYPES}{}", self.status.as_str()),
            time: now.to_string(),
            subject: Some(alert.name().to_owned()),
        };
        let (name, severity, node) =
            (alert.name(), alert.severity().as_str(), alert.labels.get(NODE).map(String::as_str));
        json!(attributes.with(AlertData { name, severity, site, node, summary: &alert.summary, labels: &alert.labels }))
    }

    /// Its notification.
    pub fn notice(&self, now: Timestamp) -> Notice {
        let alert = &self.alert;
        Notice {
            key: format!("alert-{}", alert.key()),
            status: self.status,
            text: alert.description.clone(),
            labels: alert.labels.clone(),
            page: "/alerts".to_owned(),
            ..Notice::new(self.id(), Kind::Alert, alert.severity(), format!("{}: {}", alert.name(), alert.summary), now)
        }
    }

    /// The consequences at a site with these `incidents`, oldest first. A critical alert opens or joins an incident.
    pub fn consequences(&self, incidents: &[Incident], now: Timestamp) -> Consequences {
        if !self.alert.notifies() {
            return Consequences::default();
        }
        let incident = match self.status {
            _ if self.alert.severity() != Severity::Critical => None,
            Status::Resolved => incident::after_recovery(incidents, &self.alert, now),
            _ => incident::for_alert(incidents, &self.alert, now),
        };
        let mut notices = vec![self.notice(now)];
        if let Some(incident) = &incident {
            notices[0].page = incident.page();
            // Receivers know the incident itself only if it was escalated.
            notices.extend((incident.is_over() && incident.escalations > 0).then(|| incident.notice(now)));
        }
        Consequences { incident, notices }
    }
}
