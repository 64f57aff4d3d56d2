//! Webhooks, forms, file triggers, mail triggers and polling triggers.

pub mod views;

use clap::Args;
use fleet_core::limits::{TRIGGER_STABLE_MS, WEBHOOK_BODY_BYTES_MAX};
use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use uuid::Uuid;

use self::views::{Delivery, Trigger, Triggers};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;
use crate::submission::Source;

operations! {
    /// List triggers with their last error
    LIST: Nothing => Triggers = "trigger list", FleetListTriggers, Get "/triggers", list;
    /// Create a webhook, a public form, or a trigger for new files, mail or items
    CREATE: New => Trigger = "trigger create", FleetPutTrigger, Post "/triggers", create;
    /// Show the settings, the last error and the latest deliveries of a trigger
    GET: Which => Trigger = "trigger get", FleetListTriggers, Get "/triggers/{trigger}", get;
    /// Change settings of a trigger; all others stay as they are
    SET: Change => Trigger = "trigger set", FleetPutTrigger, Patch "/triggers/{trigger}", set;
    /// Delete a trigger and the schedule that was created with it; its jobs continue
    DELETE: Deletion => Trigger = "trigger delete", FleetControlTrigger, Delete "/triggers/{trigger}", delete;
    /// Create events again; for an enabled trigger, clear the error that outlasts polls
    ENABLE: Which => Trigger = "trigger enable", FleetControlTrigger, Post "/triggers/{trigger}/enable", enable;
    /// Create no events until the trigger is enabled
    DISABLE: Which => Trigger = "trigger disable", FleetControlTrigger, Post "/triggers/{trigger}/disable", disable;
}

/// Selects a trigger.
#[derive(Args, Clone, Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// Name of the trigger.
    #[arg(value_name = "NAME")]
    pub trigger: String,
}

/// Selects a trigger to delete.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct Deletion {
    /// Name of the trigger.
    pub trigger: String,
    /// Drop the events that wait for their jobs, if there are at most this many.
    #[serde(default)]
    pub discard: u64,
}

impl Deletion {
    /// The deletion that is refused if starts wait.
    pub fn of(trigger: String) -> Self {
        Self { trigger, discard: 0 }
    }
}

/// How a new trigger begins, so that all of it applies to the first event.
#[derive(Default)]
pub(crate) struct Beginning {
    /// The settings of its schedule, such as a queue.
    pub(crate) schedule: Option<v1::SchedulePlan>,
    pub(crate) is_disabled: bool,
    pub(crate) is_schedule_paused: bool,
}

/// The settings of a trigger.
#[derive(Default, PartialEq, Eq, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Settings {
    /// Type of the events. The default is `io.fleet.trigger.NAME`.
    pub event_type: Option<String>,
    /// Least time between two events, milliseconds.
    pub cooldown_ms: Option<u64>,
    /// Webhook: how callers identify themselves: `none`, `basic`, `header`, `hmac` or `jwt`. A new one needs this or `sender`.
    pub auth: Option<String>,
    /// Webhook: secret of the callers; `USER:PASSWORD` for `basic`.
    pub secret: Option<String>,
    /// Webhook: header with the secret or the signature.
    pub header: Option<String>,
    /// Webhook: required audience of a JSON Web Token.
    pub audience: Option<String>,
    /// Webhook: allowed HTTP methods. The default is `POST`. `HEAD` and `OPTIONS` start no job.
    pub methods: Option<Vec<String>>,
    /// Webhook: largest body, bytes. Form: most bytes of the files in a submission.
    pub max_body_bytes: Option<u64>,
    /// Webhook: respond with the output of the job, not with its id.
    pub wait: Option<bool>,
    /// Webhook: header with the id of a delivery.
    pub delivery_header: Option<String>,
    /// Webhook: callers need no API key.
    pub public: Option<bool>,
    /// Webhook: the service that calls it: `github`, `gitlab`, `bitbucket`, `stripe`, `slack`, `shopify`, `twilio`, `standard` or
    /// `none`. A sender sets the authentication, and makes the webhook public.
    pub sender: Option<String>,
    /// Webhook: the input of the job: `events`, a list with the event, or `body`. The default is `events`.
    pub input: Option<String>,
    /// Webhook: wait for the job, and take `status`, `contentType` and `body` of the response from its output.
    pub custom_response: Option<bool>,
    /// Webhook: further headers that the event contains.
    pub keep_headers: Option<Vec<String>>,
    /// Files: the directory on the robots. Without it, `form`, `mail` or `poll`, a new trigger is a webhook.
    pub directory: Option<String>,
    /// Files: patterns of file names, such as `*.csv`.
    pub patterns: Option<Vec<String>>,
    /// Files: watch the directories below too.
    pub recursive: Option<bool>,
    /// Files and mail: only robots with these tags watch.
    pub tags: Option<Vec<String>>,
    /// Files: how long a file must stay the same, milliseconds.
    pub stable_ms: Option<u64>,
    /// Files: whether the robots share the directory.
    pub shared: Option<bool>,
    /// Mail: the name of the secret that has `server`, `user`, and `password` or `oauth`.
    pub mail: Option<String>,
    /// Mail: the folder in the mailbox. The default is `INBOX`.
    pub folder: Option<String>,
    /// Mail and polling: time between two checks, milliseconds.
    pub check_every_ms: Option<u64>,
    /// Mail: messages that arrived this long before the trigger is created start jobs too, milliseconds.
    pub look_back_ms: Option<u64>,
    /// Polling: the deployed workflow that returns a list, as `namespace/name` or `namespace/name:version`.
    pub poll: Option<String>,
    /// The file of that workflow as it was read from a disk, instead of its name.
    #[serde(skip)]
    pub poll_file: Option<Vec<u8>>,
    /// Polling: the expression for the key of an item, such as `.id`.
    pub item_key: Option<String>,
    /// Polling: the items of the first list start jobs too.
    pub include_existing: Option<bool>,
    /// Polling: an item that was missing from all lists for this long counts as new again, milliseconds.
    pub remember_ms: Option<u64>,
    /// Form: whether a new trigger is a public page with the input fields of its workflow.
    pub form: Option<bool>,
    /// Form: most submissions per hour at each node. The default is 100.
    pub per_hour: Option<u32>,
}

/// The defaults.
impl Settings {
    pub const METHOD: &str = "POST";
    pub const DELIVERY_HEADER: &str = "X-Delivery-Id";
    pub const PATTERN: &str = "*";
    pub const STABLE_MS: u64 = TRIGGER_STABLE_MS;
    pub const FOLDER: &str = "INBOX";
    pub const CHECK_EVERY_MS: u64 = 30_000;
    pub const POLL_EVERY_MS: u64 = 300_000;
    pub const REMEMBER_MS: u64 = 30 * 86_400_000;
    pub const FORM_BYTES: u64 = 10 * 1024 * 1024;
    pub const PER_HOUR: u32 = 100;
    pub const EVENTS: &str = "events";
    pub const BODY: &str = "body";
    pub const SENDERS: [&str; 8] =
        ["github", "gitlab", "bitbucket", "stripe", "slack", "shopify", "twilio", "standard"];

    /// The input that gives each setting its default again. `event_type` is that of the trigger's name.
    pub fn defaults(event_type: &str) -> Value {
        json!({
            "methods": [Self::METHOD], "maxBodyBytes": WEBHOOK_BODY_BYTES_MAX, "deliveryHeader": Self::DELIVERY_HEADER,
            "patterns": [Self::PATTERN], "tags": [], "stableMs": Self::STABLE_MS, "cooldownMs": 0, "eventType": event_type,
            "input": Self::EVENTS, "keepHeaders": [], "folder": Self::FOLDER, "checkEveryMs": Self::CHECK_EVERY_MS,
        })
    }

    /// A new secret for a webhook with this kind of authentication or this sender. `None` if it needs none, or if the sender
    /// chooses it.
    pub fn random_secret(kind: &str) -> Option<String> {
        let user = match kind {
            "basic" => "webhook:",
            "header" | "hmac" | "jwt" | "github" | "gitlab" | "bitbucket" => "",
            _ => return None,
        };
        Some(format!("{user}{}", Uuid::new_v4().simple()))
    }

    /// The source of a new trigger with these settings.
    pub(crate) fn kind(&self) -> &'static str {
        match (&self.directory, &self.mail) {
            _ if self.form == Some(true) => "form",
            (Some(_), _) => "files",
            (None, Some(_)) => "mail",
            (None, None) if self.poll.is_some() || self.poll_file.is_some() => "poll",
            (None, None) => "webhook",
        }
    }
}

impl From<Settings> for v1::TriggerSettings {
    fn from(settings: Settings) -> Self {
        let list = |items: Option<Vec<String>>| items.map(|items| items.join(","));
        Self {
            source: (settings.form == Some(true)).then(|| "form".to_owned()),
            event_type: settings.event_type,
            cooldown_ms: settings.cooldown_ms,
            methods: list(settings.methods),
            auth: settings.auth,
            secret: settings.secret,
            header: settings.header,
            audience: settings.audience,
            body_bytes_max: settings.max_body_bytes,
            wait: settings.wait,
            delivery_header: settings.delivery_header,
            directory: settings.directory,
            patterns: list(settings.patterns),
            recursive: settings.recursive,
            tags: list(settings.tags),
            stable_ms: settings.stable_ms,
            shared: settings.shared,
            public: settings.public,
            sender: settings.sender,
            input: settings.input,
            custom_response: settings.custom_response,
            keep_headers: list(settings.keep_headers),
            mail: settings.mail,
            folder: settings.folder,
            check_every_ms: settings.check_every_ms,
            look_back_ms: settings.look_back_ms,
            poll: None,
            poll_file: settings.poll_file,
            item_key: settings.item_key,
            include_existing: settings.include_existing,
            remember_ms: settings.remember_ms,
            per_hour: settings.per_hour,
        }
    }
}

async fn list(calls: Calls, _: Nothing) -> Result<Triggers, Error> {
    Ok(Triggers::from(&calls.fleet(FleetClient::list_triggers, v1::ListTriggersRequest::default()).await?))
}

async fn get(calls: Calls, which: Which) -> Result<Trigger, Error> {
    let missing = || Error::new(ErrorKind::NotFound, format!("trigger `{}` does not exist", which.trigger));
    let request = v1::ListTriggersRequest { name: which.trigger.clone() };
    let response = calls.fleet(FleetClient::list_triggers, request).await?;
    let trigger = response.triggers.iter().find(|trigger| trigger.name == which.trigger).ok_or_else(missing)?;
    let deliveries = Some(trigger.deliveries.iter().map(Delivery::from).collect());
    Ok(Trigger { deliveries, ..trigger.into() })
}

#[derive(Deserialize, JsonSchema)]
pub struct New {
    /// Name of the trigger: 1 to 63 of a-z, 0-9, `-`, `_` and `.`.
    pub name: String,
    #[serde(flatten)]
    pub source: Source,
    #[serde(flatten)]
    pub settings: Settings,
}

async fn create(calls: Calls, new: New) -> Result<Trigger, Error> {
    create_with(&calls, new, Beginning::default()).await
}

pub(crate) async fn create_with(calls: &Calls, new: New, beginning: Beginning) -> Result<Trigger, Error> {
    let kind = new.settings.kind();
    Box::pin(put(calls, new.name, new.settings, new.source, Some(kind), beginning)).await
}

#[derive(Deserialize, JsonSchema)]
pub struct Change {
    /// Name of the trigger.
    pub trigger: String,
    #[serde(flatten)]
    pub source: Source,
    #[serde(flatten)]
    pub settings: Settings,
}

async fn set(calls: Calls, change: Change) -> Result<Trigger, Error> {
    put(&calls, change.trigger, change.settings, change.source, None, Beginning::default()).await
}

/// Changes a trigger, or creates one of the `kind`.
async fn put(
    calls: &Calls,
    name: String,
    mut settings: Settings,
    source: Source,
    kind: Option<&str>,
    beginning: Beginning,
) -> Result<Trigger, Error> {
    if let Some(deployed) = settings.poll.take() {
        settings.poll_file = Some(Source::deployed(deployed).required(calls).await?);
    }
    let workflow = source.optional(calls).await?;
    let settings = v1::TriggerSettings::from(settings);
    let settings = Some(v1::TriggerSettings { source: kind.map(str::to_owned).or(settings.source), ..settings });
    let Beginning { schedule, is_disabled: disabled, is_schedule_paused: schedule_paused } = beginning;
    let request =
        v1::PutTriggerRequest { name, settings, create: kind.is_some(), workflow, schedule, disabled, schedule_paused };
    Ok(Trigger::from(&calls.fleet(FleetClient::put_trigger, request).await?))
}

async fn delete(calls: Calls, Deletion { trigger: name, discard }: Deletion) -> Result<Trigger, Error> {
    let request = v1::ControlTriggerRequest { name, action: v1::TriggerAction::Delete.into(), discard };
    Ok(Trigger::from(&calls.fleet(FleetClient::control_trigger, request).await?))
}

async fn enable(calls: Calls, which: Which) -> Result<Trigger, Error> {
    control(&calls, which, v1::TriggerAction::Enable).await
}

async fn disable(calls: Calls, which: Which) -> Result<Trigger, Error> {
    control(&calls, which, v1::TriggerAction::Disable).await
}

async fn control(calls: &Calls, which: Which, action: v1::TriggerAction) -> Result<Trigger, Error> {
    let request = v1::ControlTriggerRequest { name: which.trigger, action: action.into(), discard: 0 };
    Ok(Trigger::from(&calls.fleet(FleetClient::control_trigger, request).await?))
}
