//! A notification in the format of each type of receiver. Pure.

use fleet_core::text::cut;
use serde_json::{Value, json};

use crate::notice::{Kind, Notice, Severity, Status};

/// Longest summary that PagerDuty accepts, bytes.
const PAGERDUTY_SUMMARY_BYTES_MAX: usize = 1_024;

/// A notification with its origin.
pub struct Letter<'a> {
    /// The notification.
    pub notice: &'a Notice,
    /// The name of its site.
    pub site: &'a str,
    /// The address of the web UI.
    pub base: Option<&'a str>,
}

impl Letter<'_> {
    /// Unique in the fleet.
    pub(super) fn id(&self) -> String {
        format!("{}/{}", self.site, self.notice.id)
    }

    fn key(&self) -> String {
        format!("{}/{}", self.site, self.notice.key)
    }

    fn link(&self) -> Option<String> {
        let (page, site) = (&self.notice.page, self.site);
        self.base.map(|base| format!("{base}{page}{}site={site}", if page.contains('?') { '&' } else { '?' }))
    }

    pub(super) fn subject(&self) -> String {
        let Notice { kind, status, severity, title, .. } = self.notice;
        let tag = match (kind, status) {
            (Kind::Approval, _) => "approval",
            (Kind::Announcement, _) => "announcement",
            (_, Status::Firing) => severity.as_str(),
            (_, status) => status.as_str(),
        };
        format!("[{}] {}: {title}", tag.to_uppercase(), self.site)
    }

    pub(super) fn email(&self) -> String {
        let Notice { title, text, labels, at, .. } = self.notice;
        let facts = labels.iter().map(|(name, value)| format!("{name}: {value}\n")).collect::<String>();
        let facts = format!("{facts}time: {at}");
        let parts = [title.clone(), text.clone(), self.link().unwrap_or_default(), facts];
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("\n\n")
    }

    pub(super) fn webhook(&self) -> Value {
        let notice = self.notice;
        json!({
            "id": self.id(),
            "key": self.key(),
            "kind": notice.kind,
            "status": notice.status,
            "severity": notice.severity,
            "site": self.site,
            "title": notice.title,
            "text": notice.text,
            "labels": notice.labels,
            "link": self.link(),
            "time": notice.at.to_string(),
        })
    }

    pub(super) fn slack(&self, channel: Option<&str>) -> Value {
        // Otherwise a text could mention everybody, or hide the target of a link.
        let escape = |text: &str| text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
        let color = match (self.notice.status, self.notice.severity) {
            (Status::Resolved, _) => "good",
            (_, Severity::Critical) => "danger",
            (_, Severity::Warning) => "warning",
            (_, Severity::Info) => "#439fe0",
        };
        let link = self.link().map(|link| format!("\n<{}|Open in Fleet>", escape(&link))).unwrap_or_default();
        let details = format!("{}{link}", escape(&self.notice.text));
        let mut message = json!({ "text": escape(&self.subject()) });
        if !details.is_empty() {
            message["attachments"] = json!([{ "color": color, "text": details.trim() }]);
        }
        if let Some(channel) = channel {
            message["channel"] = channel.into();
        }
        message
    }

    pub(super) fn pagerduty(&self, routing_key: &str) -> Value {
        let notice = self.notice;
        let action = match notice.status {
            Status::Firing => "trigger",
            Status::Acknowledged => "acknowledge",
            Status::Resolved => "resolve",
        };
        let mut event = json!({ "routing_key": routing_key, "event_action": action, "dedup_key": self.key() });
        if notice.status == Status::Firing {
            event["payload"] = json!({
                "summary": cut(&notice.title, PAGERDUTY_SUMMARY_BYTES_MAX),
                "source": notice.labels.get(crate::labels::NODE).map_or(self.site, String::as_str),
                "severity": notice.severity,
                "timestamp": notice.at.to_string(),
                "group": self.site,
                "class": notice.kind,
                "custom_details": { "text": notice.text, "labels": notice.labels },
            });
            event["links"] = self.link().into_iter().map(|href| json!({ "href": href, "text": "Fleet" })).collect();
        }
        event
    }
}
