//! Triggers: rows that turn something outside the fleet into an event of the site.

use fleet_core::Timestamp;
use serde::{Deserialize, Serialize};

use super::content::Payload;

/// A trigger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trigger {
    /// Random id of its creation.
    pub id: u128,
    /// The source of its events.
    pub source: TriggerSource,
    /// Type of its events.
    pub event_type: String,
    /// Id of the schedule that was created with it and starts a job for each event. It has the trigger's name.
    pub schedule: Option<u128>,
    /// Whether it creates no events until an operator enables it.
    pub is_disabled: bool,
    /// Least time between two events, milliseconds.
    pub cooldown_ms: u64,
    /// When it was created.
    pub created_at: Timestamp,
    /// When its settings were last changed.
    pub changed_at: Timestamp,
    /// Its numbers and last error.
    pub stats: TriggerStats,
}

impl Trigger {
    /// The rest of the cooldown at `now`, milliseconds. A clock that was set back ends the cooldown.
    pub fn cooldown_left_ms(&self, now: Timestamp) -> u64 {
        let Some(last) = self.stats.last_at.filter(|last| *last <= now) else { return 0 };
        last.0.saturating_add(self.cooldown_ms).saturating_sub(now.0)
    }
}

/// The source of a trigger's events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TriggerSource {
    /// HTTP requests to `/hooks/NAME`.
    Webhook(Webhook),
    /// New files on robots.
    Files(FileWatch),
}

/// The settings of a webhook.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Webhook {
    /// Allowed HTTP methods, upper case.
    pub methods: Vec<String>,
    /// How callers authenticate.
    pub auth: WebhookAuth,
    /// Largest body, bytes.
    pub body_bytes_max: u64,
    /// Whether the response waits for the end of the job and has its output.
    pub waits: bool,
    /// The header with the id by which repeated deliveries are recognized, lower case.
    pub delivery_header: String,
}

/// How the callers of a webhook authenticate. Only secrets that compute a signature are stored; of others, only
/// the digest is. `Debug` prints neither.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WebhookAuth {
    /// No authentication.
    None,
    /// HTTP basic authentication.
    Basic {
        /// The user name.
        user: String,
        /// SHA-256 of the password.
        password: Payload,
    },
    /// A header with a secret value.
    Header {
        /// Its name, lower case.
        name: String,
        /// SHA-256 of the value.
        value: Payload,
    },
    /// A header with an HMAC-SHA-256 of the body.
    Hmac {
        /// Its name, lower case.
        header: String,
        /// The key.
        key: Payload,
    },
    /// A JSON Web Token in `Authorization`, signed with HS256.
    Jwt {
        /// The key.
        key: Payload,
        /// The required `aud`; `None`: any.
        audience: Option<String>,
    },
}

/// The files that robots watch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileWatch {
    /// The directory.
    pub directory: String,
    /// Patterns of file names, such as `*.csv`; a file must match one.
    pub patterns: Vec<String>,
    /// Whether directories below are watched too.
    pub is_recursive: bool,
    /// Tags of the robots that watch, sorted.
    pub tags: Vec<String>,
    /// Time for which the size and modification time of a file must not change, milliseconds.
    pub stable_ms: u64,
    /// Whether the robots share the directory, so that a file counts once.
    pub is_shared: bool,
}

/// Numbers of a trigger.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TriggerStats {
    /// Created events.
    pub fired: u64,
    /// When the last event was created.
    pub last_at: Option<Timestamp>,
    /// The last error; empty if the last attempt succeeded.
    pub error: String,
}

/// A file that a trigger has reported, until it is removed or changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeenFile {
    /// Its size, bytes.
    pub bytes: u64,
    /// The time of its last change, milliseconds.
    pub modified_ms: u64,
}
