//! The section `alerts` of the configuration. Pure.
//!
//! Invariant: `Debug` shows no address, key or password of a receiver.

use std::fmt;
use std::time::Duration;

use lettre::message::Mailbox;
use reqwest::Url;

use crate::limits::RECEIVERS_MAX;
use crate::notice::{Kind, Notice, Severity};
use crate::rule::{self, Rule};

/// The address of the Events API v2 of PagerDuty.
pub const PAGERDUTY_URL: &str = "https://events.pagerduty.com/v2/enqueue";

/// The settings.
#[derive(Clone, Debug, PartialEq)]
pub struct AlertSettings {
    /// The time between two evaluations.
    pub interval: Duration,
    /// The time without a leader after which a node notifies.
    pub no_leader: Duration,
    /// The address of the web UI for links, without a slash at the end.
    pub link: Option<String>,
    /// All rules.
    pub rules: Vec<Rule>,
    /// The receivers.
    pub receivers: Vec<Receiver>,
}

impl AlertSettings {
    /// The receiver called `name`.
    pub(crate) fn receiver(&self, name: &str) -> Option<&Receiver> {
        self.receivers.iter().find(|receiver| receiver.name == name)
    }
}

impl Default for AlertSettings {
    fn default() -> Self {
        Self {
            interval: Duration::from_secs(15),
            no_leader: Duration::from_secs(60),
            link: None,
            rules: rule::combine(Vec::new(), &[], &mut Vec::new()),
            receivers: Vec::new(),
        }
    }
}

/// A destination of notifications.
#[derive(Clone, Debug, PartialEq)]
pub struct Receiver {
    /// Its name.
    pub name: String,
    /// Where it is.
    pub target: Target,
    /// The lowest severity that it gets.
    pub severity: Severity,
    /// The kinds that it gets.
    pub kinds: Vec<Kind>,
    /// If not 0, it gets only incidents that were escalated at least this often.
    pub escalation: u32,
}

impl Receiver {
    /// Whether it gets `notice`.
    pub fn wants(&self, notice: &Notice) -> bool {
        self.kinds.contains(&notice.kind) && notice.severity >= self.severity && notice.escalations >= self.escalation
    }
}

/// The mistakes in a list of receivers.
pub fn check_receivers(receivers: &[Receiver]) -> Vec<String> {
    let mut problems = Vec::new();
    if receivers.len() > RECEIVERS_MAX {
        problems.push(format!("there are {} receivers; the limit is {RECEIVERS_MAX}", receivers.len()));
    }
    for (index, Receiver { name, .. }) in receivers.iter().enumerate() {
        if !is_receiver_name(name) {
            problems.push(format!("the name of receiver {} needs {RECEIVER_NAME_RULE}", index + 1));
        } else if receivers[..index].iter().any(|other| other.name == *name) {
            problems.push(format!("two receivers are called `{name}`"));
        }
    }
    problems
}

/// The service behind a receiver.
#[derive(Clone, PartialEq)]
pub enum Target {
    /// Any HTTP server.
    Webhook {
        /// Its address.
        url: Url,
        /// Sent as `Authorization: Bearer`.
        token: Option<String>,
    },
    /// An incoming webhook of Slack.
    Slack {
        /// Its address.
        url: Url,
        /// Replaces the channel of the webhook, if Slack allows that.
        channel: Option<String>,
    },
    /// The Events API v2 of PagerDuty.
    PagerDuty {
        /// Its address.
        url: Url,
        /// The integration key.
        key: String,
    },
    /// An SMTP server.
    Email(Box<Email>),
    /// A stored receiver that this node cannot read. Its notifications wait.
    Unreadable {
        /// The name of its type.
        type_name: String,
        /// The cause, for people.
        reason: String,
    },
}

/// The settings for email.
#[derive(Clone, PartialEq)]
pub struct Email {
    /// `smtp://HOST:PORT` or `smtps://HOST:PORT`.
    pub url: Url,
    /// Whether `smtp` requires STARTTLS.
    pub uses_tls: bool,
    /// User and password.
    pub login: Option<(String, String)>,
    /// The sender.
    pub from: Mailbox,
    /// The recipients.
    pub to: Vec<Mailbox>,
}

impl Target {
    /// The name of its type.
    pub fn type_name(&self) -> &str {
        match self {
            Self::Webhook { .. } => "webhook",
            Self::Slack { .. } => "slack",
            Self::PagerDuty { .. } => "pagerduty",
            Self::Email(_) => "email",
            Self::Unreadable { type_name, .. } => type_name,
        }
    }
}

impl fmt::Debug for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.type_name())
    }
}

/// What [`is_receiver_name`] requires, for messages.
pub(crate) const RECEIVER_NAME_RULE: &str = "1 to 63 letters, digits and `-_.`";

/// Whether a receiver may have this `name`.
pub(crate) fn is_receiver_name(name: &str) -> bool {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    is_plain && (1..=63).contains(&name.len())
}
