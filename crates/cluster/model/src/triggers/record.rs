//! Triggers: rows that turn something outside the fleet into an event of the site.

pub mod poll;

use fleet_core::{Digest, JobId, Timestamp};
use fleet_store::Payload;
use fleet_store::numbered::AddedFields;
use serde::{Deserialize, Serialize};

use crate::since;
use crate::triggers::record::poll::PollWatch;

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
    /// Its settings as a webhook; `None` for other triggers.
    pub fn webhook(&self) -> Option<&Webhook> {
        match &self.source {
            TriggerSource::Webhook(webhook) => Some(webhook),
            _ => None,
        }
    }

    /// Its settings as a mail trigger; `None` for other triggers.
    pub fn mail(&self) -> Option<&MailWatch> {
        match &self.source {
            TriggerSource::Mail(mail) => Some(mail),
            _ => None,
        }
    }

    /// Its settings as a polling trigger; `None` for other triggers.
    pub fn poll(&self) -> Option<&PollWatch> {
        match &self.source {
            TriggerSource::Poll(poll) => Some(poll),
            _ => None,
        }
    }

    /// Its settings as a form; `None` for other triggers.
    pub fn form(&self) -> Option<&FormLimits> {
        match &self.source {
            TriggerSource::Form(limits) => Some(limits),
            _ => None,
        }
    }

    /// Whether its starts may wait. The visitor of a form and the caller of a webhook with `waits` need a job at once.
    pub fn can_wait(&self) -> bool {
        self.form().is_none() && self.webhook().is_none_or(|webhook| !webhook.waits)
    }

    /// The job that a form or a copied file starts for the event with this `key`. Its id is known in advance, so that its files can
    /// be stored first.
    pub fn submitted_job(&self, key: Digest) -> JobId {
        JobId::of_child(self.caller(), &key.to_string())
    }

    /// The job that the `schedule` of any trigger starts for the event with this `key` and `place`.
    pub fn job_of_event(&self, schedule: u128, key: Digest, place: u64, has_copy: bool) -> JobId {
        if has_copy || self.form().is_some() { self.submitted_job(key) } else { JobId::of_tick(schedule, place) }
    }

    /// Its source, with this `cursor` if it has one.
    pub fn source_at(&self, cursor: &str) -> TriggerSource {
        let moved = |mail: &MailWatch| TriggerSource::Mail(MailWatch { cursor: cursor.to_owned(), ..mail.clone() });
        self.mail().map_or_else(|| self.source.clone(), moved)
    }

    /// The id under which a robot calls tools and gets a secret for it, as for a job.
    pub fn caller(&self) -> JobId {
        JobId::from_bytes(self.id.to_be_bytes())
    }

    /// The rest of the cooldown at `now`, milliseconds. A clock that was set back ends the cooldown.
    pub fn cooldown_left_ms(&self, now: Timestamp) -> u64 {
        let Some(last) = self.stats.last_at.filter(|last| *last <= now) else { return 0 };
        last.0.saturating_add(self.cooldown_ms).saturating_sub(now.0)
    }
}

/// The source of a trigger's events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredSource", into = "StoredSource")]
pub enum TriggerSource {
    /// HTTP requests to `/hooks/NAME`.
    Webhook(Webhook),
    /// New files on robots.
    Files(FileWatch),
    /// New messages in a mailbox. It needs gate 18.
    Mail(MailWatch),
    /// New items in the output of a workflow. It needs gate 19.
    Poll(Box<PollWatch>),
    /// Submissions of the page `/forms/NAME`. It needs gate 19.
    Form(FormLimits),
}

/// The encoding of a [`TriggerSource`]. A webhook without options keeps the bytes that releases can read.
#[derive(Serialize, Deserialize)]
enum StoredSource {
    Webhook(Webhook),
    Files(FileWatch),
    WebhookWithOptions(Webhook, WebhookOptions),
    Mail(MailWatch),
    Poll(Box<PollWatch>),
    Form(FormLimits),
}

impl From<StoredSource> for TriggerSource {
    fn from(stored: StoredSource) -> Self {
        match stored {
            StoredSource::Webhook(webhook) => Self::Webhook(webhook),
            StoredSource::Files(files) => Self::Files(files),
            StoredSource::Mail(mail) => Self::Mail(mail),
            StoredSource::Poll(poll) => Self::Poll(poll),
            StoredSource::Form(limits) => Self::Form(limits),
            StoredSource::WebhookWithOptions(webhook, options) => Self::Webhook(Webhook { options, ..webhook }),
        }
    }
}

impl From<TriggerSource> for StoredSource {
    fn from(source: TriggerSource) -> Self {
        match source {
            TriggerSource::Webhook(webhook) if webhook.options == WebhookOptions::default() => Self::Webhook(webhook),
            TriggerSource::Webhook(webhook) => Self::WebhookWithOptions(webhook.clone(), webhook.options),
            TriggerSource::Files(files) => Self::Files(files),
            TriggerSource::Mail(mail) => Self::Mail(mail),
            TriggerSource::Poll(poll) => Self::Poll(poll),
            TriggerSource::Form(limits) => Self::Form(limits),
        }
    }
}

/// The settings of a public form. Its fields come from the workflow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormLimits {
    /// Most bytes of the files in one submission.
    pub bytes_max: u64,
    /// Most submissions per hour at each node.
    pub per_hour: u32,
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
    /// Further settings. Its [`TriggerSource`] stores them.
    #[serde(skip)]
    pub options: WebhookOptions,
}

/// The settings of a webhook that need gate 18, unless all have their defaults.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookOptions {
    /// Whether callers need no credential of the fleet.
    pub is_public: bool,
    /// The service that calls it, if Fleet knows its rules.
    pub sender: Option<WebhookSender>,
    /// Whether the input of the job is the body, and not a list with the event.
    pub passes_body: bool,
    /// Whether the output of the job describes status, type and body of the response.
    pub has_custom_response: bool,
    /// Further headers for the event, lower case.
    pub kept_headers: Vec<String>,
    /// Allowed methods that only test the address, upper case.
    pub probes: Vec<String>,
}

/// A service that calls webhooks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WebhookSender {
    /// GitHub.
    GitHub,
    /// GitLab, with a secret token.
    GitLab,
    /// Bitbucket Cloud and Data Center.
    Bitbucket,
    /// Stripe.
    Stripe,
    /// Slack.
    Slack,
    /// Shopify.
    Shopify,
    /// Twilio.
    Twilio,
    /// Any service that follows Standard Webhooks.
    Standard,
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
    /// A header with an HMAC of the body, or of what its sender signs.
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

/// The folder of a mailbox that one robot watches.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailWatch {
    /// The name of the secret with the server and the login.
    pub secret: String,
    /// The namespace in which it uses the secret. The caller that set the trigger may deploy there.
    pub namespace: String,
    /// The folder.
    pub folder: String,
    /// Tags of the robots that may watch, sorted.
    pub tags: Vec<String>,
    /// Time between two checks, milliseconds.
    pub check_every_ms: u64,
    /// Messages that arrived this long before the trigger was created count as new, milliseconds.
    pub look_back_ms: u64,
    /// The position after the last reported message, which only the tool server reads. Empty before the first check.
    pub cursor: String,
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

impl From<&std::fs::Metadata> for SeenFile {
    fn from(metadata: &std::fs::Metadata) -> Self {
        let modified = metadata.modified().ok().and_then(|time| time.duration_since(std::time::UNIX_EPOCH).ok());
        let modified_ms = u64::try_from(modified.unwrap_or_default().as_millis()).unwrap_or(u64::MAX);
        Self { bytes: metadata.len(), modified_ms }
    }
}

/// What a reported file contained, and what it has started.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct FileStart {
    /// Identifies its size, time and content. Empty if the robot could not read it.
    #[prost(bytes = "vec", tag = "1")]
    pub fingerprint: Vec<u8>,
    /// The place of its event, if the trigger's schedule has accepted a start for this robot's report.
    #[prost(uint64, optional, tag = "2")]
    pub place: Option<u64>,
    /// The ids of the other robots that have seen this file disappear. If one of them finds it again, it is a new file.
    #[prost(bytes = "vec", repeated, tag = "3")]
    pub gone_at: Vec<Vec<u8>>,
}

/// The [numbered fields](fleet_store::numbered) of the command that fires a trigger.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct AddedFiring {
    /// See [`FileStart::fingerprint`].
    #[prost(bytes = "vec", tag = "1")]
    pub fingerprint: Vec<u8>,
    /// Whether the job has a copy of the file in its folder, and so does not depend on the original.
    #[prost(bool, tag = "2")]
    pub has_copy: bool,
}

impl AddedFields for AddedFiring {
    const PLACE: u32 = 7;

    fn version(&self) -> u32 {
        since::WAITING_STARTS
    }
}
