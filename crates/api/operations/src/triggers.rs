//! Webhooks and file triggers.

use crate::views::{Trigger, Triggers};
use fleet_core::limits::WEBHOOK_BODY_BYTES_MAX;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use uuid::Uuid;

use super::workflows::Source;
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// List triggers with their last error
    LIST: Nothing => Triggers = "trigger list", FleetListTriggers, Get "/triggers", list;
    /// Create a webhook, or a trigger for new files
    CREATE: New => Trigger = "trigger create", FleetPutTrigger, Post "/triggers", create;
    /// Show the settings, the number of events and the last error of a trigger
    GET: Which => Trigger = "trigger get", FleetListTriggers, Get "/triggers/{trigger}", get;
    /// Change settings of a trigger; all others stay as they are
    SET: Change => Trigger = "trigger set", FleetPutTrigger, Patch "/triggers/{trigger}", set;
    /// Delete a trigger and the schedule that was created with it; its jobs continue
    DELETE: Which => Trigger = "trigger delete", FleetControlTrigger, Delete "/triggers/{trigger}", delete;
    /// Create events again
    ENABLE: Which => Trigger = "trigger enable", FleetControlTrigger, Post "/triggers/{trigger}/enable", enable;
    /// Create no events until the trigger is enabled
    DISABLE: Which => Trigger = "trigger disable", FleetControlTrigger, Post "/triggers/{trigger}/disable", disable;
}

/// Selects a trigger.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// Name of the trigger.
    pub trigger: String,
}

/// The settings of a trigger.
#[derive(Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Settings {
    /// Type of the events. The default is `io.fleet.trigger.NAME`.
    pub event_type: Option<String>,
    /// Least time between two events, milliseconds.
    pub cooldown_ms: Option<u64>,
    /// Webhook: how callers identify themselves: `none`, `basic`, `header`, `hmac` or `jwt`. Required for a new one.
    pub auth: Option<String>,
    /// Webhook: secret of the callers; `USER:PASSWORD` for `basic`.
    pub secret: Option<String>,
    /// Webhook: header with the secret or the signature.
    pub header: Option<String>,
    /// Webhook: required audience of a JSON Web Token.
    pub audience: Option<String>,
    /// Webhook: allowed HTTP methods. The default is `POST`.
    pub methods: Option<Vec<String>>,
    /// Webhook: largest body, bytes.
    pub max_body_bytes: Option<u64>,
    /// Webhook: respond with the output of the job, not with its id.
    pub wait: Option<bool>,
    /// Webhook: header with the id of a delivery.
    pub delivery_header: Option<String>,
    /// Files: the directory on the robots. Without it, a new trigger is a webhook.
    pub directory: Option<String>,
    /// Files: patterns of file names, such as `*.csv`.
    pub patterns: Option<Vec<String>>,
    /// Files: watch the directories below too.
    pub recursive: Option<bool>,
    /// Files: only robots with these tags watch.
    pub tags: Option<Vec<String>>,
    /// Files: how long a file must stay the same, milliseconds.
    pub stable_ms: Option<u64>,
    /// Files: whether the robots share the directory.
    pub shared: Option<bool>,
}

/// The defaults.
impl Settings {
    pub const METHOD: &str = "POST";
    pub const DELIVERY_HEADER: &str = "X-Delivery-Id";
    pub const PATTERN: &str = "*";
    pub const STABLE_MS: u64 = 2_000;

    /// The input that gives each setting its default again. `event_type` is that of the trigger's name.
    pub fn defaults(event_type: &str) -> Value {
        json!({
            "methods": [Self::METHOD], "maxBodyBytes": WEBHOOK_BODY_BYTES_MAX, "deliveryHeader": Self::DELIVERY_HEADER,
            "patterns": [Self::PATTERN], "tags": [], "stableMs": Self::STABLE_MS, "cooldownMs": 0, "eventType": event_type,
        })
    }

    /// A new secret for a webhook with `auth`, if that needs one.
    pub fn random_secret(auth: &str) -> Option<String> {
        let user = if auth == "basic" { "webhook:" } else { "" };
        (auth != "none").then(|| format!("{user}{}", Uuid::new_v4().simple()))
    }
}

impl From<Settings> for v1::TriggerSettings {
    fn from(settings: Settings) -> Self {
        let list = |items: Option<Vec<String>>| items.map(|items| items.join(","));
        Self {
            source: None,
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
    response.triggers.iter().find(|trigger| trigger.name == which.trigger).map(Trigger::from).ok_or_else(missing)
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
    let source = if new.settings.directory.is_some() { "files" } else { "webhook" };
    let settings = v1::TriggerSettings { source: Some(source.to_owned()), ..new.settings.into() };
    put(&calls, new.name, settings, new.source, true).await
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
    put(&calls, change.trigger, change.settings.into(), change.source, false).await
}

async fn put(
    calls: &Calls,
    name: String,
    settings: v1::TriggerSettings,
    source: Source,
    create: bool,
) -> Result<Trigger, Error> {
    let workflow = source.optional(calls).await?;
    let request = v1::PutTriggerRequest { name, settings: Some(settings), create, workflow };
    Ok(Trigger::from(&calls.fleet(FleetClient::put_trigger, request).await?))
}

async fn delete(calls: Calls, which: Which) -> Result<Trigger, Error> {
    control(&calls, which, v1::TriggerAction::Delete).await
}

async fn enable(calls: Calls, which: Which) -> Result<Trigger, Error> {
    control(&calls, which, v1::TriggerAction::Enable).await
}

async fn disable(calls: Calls, which: Which) -> Result<Trigger, Error> {
    control(&calls, which, v1::TriggerAction::Disable).await
}

async fn control(calls: &Calls, which: Which, action: v1::TriggerAction) -> Result<Trigger, Error> {
    let request = v1::ControlTriggerRequest { name: which.trigger, action: action.into() };
    Ok(Trigger::from(&calls.fleet(FleetClient::control_trigger, request).await?))
}
