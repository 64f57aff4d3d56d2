//! Triggers.

mod curl;

use fleet_protocol::pb::v1;
use fleet_protocol::text::job_id;
use schemars::JsonSchema;
use serde::Serialize;

use crate::jobs::states::JobState;
use crate::output::descriptions::{comment_of, described_by};
use crate::output::states::states;
use crate::output::{all, optional_state, text, time};
use crate::triggers::Settings;

/// A trigger, without its secret.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Trigger>)]
pub struct Trigger {
    pub name: String,
    pub site: Option<String>,
    pub enabled: bool,
    /// The workflow that runs for each event.
    pub workflow: Option<String>,
    #[schemars(transform = comment_of::<v1::TriggerSettings>("event_type"))]
    pub event_type: Option<String>,
    #[schemars(transform = comment_of::<v1::TriggerSettings>("cooldown_ms"))]
    pub cooldown_ms: Option<u64>,
    /// `null` unless it is a webhook.
    pub webhook: Option<Webhook>,
    /// `null` unless it is a file trigger.
    pub files: Option<Files>,
    /// Only a mail trigger has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mailbox: Option<Mailbox>,
    /// Only a polling trigger has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub polling: Option<Polling>,
    /// Only a public form has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub form: Option<Form>,
    /// The latest of its recent jobs that has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_job_id: Option<String>,
    /// The state of that job.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_result: Option<JobState>,
    /// The latest release of its workflow, if it runs an older one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub newer_version: Option<String>,
    pub fired: u64,
    pub waiting: u64,
    /// Why they wait; `null` if none does.
    pub waiting_reason: Option<String>,
    pub recent_failures: u32,
    pub last_at: Option<String>,
    pub error: Option<String>,
    /// A risk of its setup, although nothing has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    pub created_at: Option<String>,
    pub changed_at: Option<String>,
    /// The caller that gave it its workflow; `null` if that was before the upgrade, or without a workflow.
    pub principal: Option<String>,
    /// The latest requests to a webhook or form, newest first. Only `trigger get` has them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deliveries: Option<Vec<Delivery>>,
}

/// A request to a webhook.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "WebhookDelivery")]
#[schemars(transform = described_by::<v1::WebhookDelivery>)]
pub struct Delivery {
    pub at: Option<String>,
    pub result: DeliveryResult,
    /// The HTTP status of a refusal.
    pub status: Option<u32>,
    pub reason: Option<String>,
    pub job_id: Option<String>,
    /// The id of its event.
    pub id: Option<String>,
    pub event: Option<String>,
}

impl From<&v1::WebhookDelivery> for Delivery {
    fn from(delivery: &v1::WebhookDelivery) -> Self {
        Self {
            at: time(delivery.at_ms),
            result: delivery.result.as_str().into(),
            status: Some(delivery.status).filter(|status| *status > 0),
            reason: text(&delivery.reason),
            job_id: text(&delivery.job_id),
            id: text(&delivery.id),
            event: text(&delivery.event),
        }
    }
}

/// The settings of a webhook.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::TriggerSettings>)]
pub struct Webhook {
    /// The path at which nodes receive its requests.
    pub path: String,
    pub methods: Vec<String>,
    pub auth: Option<String>,
    pub header: Option<String>,
    pub audience: Option<String>,
    #[schemars(transform = comment_of::<v1::TriggerSettings>("body_bytes_max"))]
    pub max_body_bytes: Option<u64>,
    pub wait: bool,
    pub delivery_header: Option<String>,
    /// Its address for other machines; `null` unless `node.public-url` is set.
    pub url: Option<String>,
    /// Whether callers need no API key.
    pub public: bool,
    pub sender: Option<String>,
    /// The input of its jobs: `events` or `body`.
    pub input: String,
    pub custom_response: bool,
    pub keep_headers: Vec<String>,
}

/// The settings of a public form.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "PublicForm")]
pub struct Form {
    /// The path of its page.
    pub path: String,
    /// Its address for other machines; `null` unless `node.public-url` is set.
    pub url: Option<String>,
    /// Most bytes of the files in a submission.
    pub max_body_bytes: u64,
    /// Most submissions per hour at each node.
    pub per_hour: u32,
}

/// The settings of a file trigger.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::TriggerSettings>)]
pub struct Files {
    pub directory: Option<String>,
    pub patterns: Vec<String>,
    pub recursive: bool,
    pub tags: Vec<String>,
    pub stable_ms: Option<u64>,
    pub shared: bool,
}

/// The settings of a mail trigger.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::TriggerSettings>)]
pub struct Mailbox {
    /// The name of the secret with the server and the login.
    pub mail: String,
    pub folder: String,
    pub tags: Vec<String>,
    pub check_every_ms: Option<u64>,
    pub look_back_ms: Option<u64>,
}

/// The settings and the progress of a polling trigger.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::TriggerSettings>)]
pub struct Polling {
    /// The workflow that returns the list.
    pub poll: String,
    pub item_key: String,
    pub check_every_ms: Option<u64>,
    pub include_existing: bool,
    pub remember_ms: Option<u64>,
    /// Number of items that start no further job.
    pub remembered_items: u64,
    /// The latest job of the workflow that returns the list.
    pub last_job_id: Option<String>,
}

/// The items of a list with commas.
fn items(list: Option<&str>) -> Vec<String> {
    list.unwrap_or_default().split(',').filter(|item| !item.is_empty()).map(str::to_owned).collect()
}

fn webhook_of(trigger: &v1::Trigger, settings: &v1::TriggerSettings) -> Webhook {
    Webhook {
        path: format!("/hooks/{}", trigger.name),
        methods: items(settings.methods.as_deref()),
        auth: settings.auth.clone(),
        header: settings.header.clone(),
        audience: settings.audience.clone(),
        max_body_bytes: settings.body_bytes_max,
        wait: settings.wait.unwrap_or_default(),
        delivery_header: settings.delivery_header.clone(),
        url: text(&trigger.url),
        public: settings.public.unwrap_or_default(),
        sender: settings.sender.clone(),
        input: settings.input.clone().unwrap_or_else(|| Settings::EVENTS.to_owned()),
        custom_response: settings.custom_response.unwrap_or_default(),
        keep_headers: items(settings.keep_headers.as_deref()),
    }
}

impl From<&v1::Trigger> for Trigger {
    fn from(trigger: &v1::Trigger) -> Self {
        let settings = trigger.settings.clone().unwrap_or_default();
        let source = settings.source.as_deref().unwrap_or_default();
        let webhook = (source == "webhook").then(|| webhook_of(trigger, &settings));
        let files = (source == "files").then(|| Files {
            directory: settings.directory.clone(),
            patterns: items(settings.patterns.as_deref()),
            recursive: settings.recursive.unwrap_or_default(),
            tags: items(settings.tags.as_deref()),
            stable_ms: settings.stable_ms,
            shared: settings.shared.unwrap_or_default(),
        });
        let mailbox = (source == "mail").then(|| Mailbox {
            mail: settings.mail.clone().unwrap_or_default(),
            folder: settings.folder.clone().unwrap_or_default(),
            tags: items(settings.tags.as_deref()),
            check_every_ms: settings.check_every_ms,
            look_back_ms: settings.look_back_ms,
        });
        let polling = (source == "poll").then(|| Polling {
            poll: settings.poll.clone().unwrap_or_default(),
            item_key: settings.item_key.clone().unwrap_or_default(),
            check_every_ms: settings.check_every_ms,
            include_existing: settings.include_existing.unwrap_or_default(),
            remember_ms: settings.remember_ms,
            remembered_items: trigger.remembered_items,
            last_job_id: text(&trigger.poll_job_id),
        });
        let form = (source == "form").then(|| Form {
            path: format!("/forms/{}", trigger.name),
            url: text(&trigger.url),
            max_body_bytes: settings.body_bytes_max.unwrap_or_default(),
            per_hour: settings.per_hour.unwrap_or_default(),
        });
        Self {
            name: trigger.name.clone(),
            site: text(&trigger.site),
            principal: text(&trigger.principal),
            enabled: trigger.enabled,
            workflow: text(&trigger.workflow),
            event_type: settings.event_type,
            cooldown_ms: settings.cooldown_ms,
            webhook,
            files,
            mailbox,
            polling,
            form,
            newer_version: text(&trigger.newer_version),
            last_job_id: job_id(&trigger.last_job_id),
            last_result: optional_state(&trigger.last_result),
            fired: trigger.fired,
            waiting: trigger.waiting,
            waiting_reason: text(&trigger.waiting_reason),
            recent_failures: trigger.recent_failures,
            last_at: time(trigger.last_ms),
            error: text(&trigger.error),
            warning: text(&trigger.warning),
            created_at: time(trigger.created_ms),
            changed_at: time(trigger.changed_ms),
            deliveries: None,
        }
    }
}

/// The triggers of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListTriggersResponse>)]
pub struct Triggers {
    pub triggers: Vec<Trigger>,
}

impl From<&v1::ListTriggersResponse> for Triggers {
    fn from(response: &v1::ListTriggersResponse) -> Self {
        Self { triggers: all(&response.triggers) }
    }
}

states! {
    /// What has become of a request to a webhook.
    DeliveryResult {
        Accepted = "accepted",
        Answered = "answered",
        Refused = "refused",
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn json_of(settings: v1::TriggerSettings) -> Value {
        let trigger = v1::Trigger {
            name: "orders".to_owned(),
            settings: Some(settings),
            enabled: true,
            created_ms: 1_797_773_618_250,
            changed_ms: 1_797_773_618_250,
            fired: 7,
            last_ms: 1_797_773_618_250,
            error: "no".to_owned(),
            workflow: "shop/import:1.0.0".to_owned(),
            site: "plant-07".to_owned(),
            principal: "user ann".to_owned(),
            url: "https://a/hooks/orders".to_owned(),
            deliveries: Vec::new(),
            ..v1::Trigger::default()
        };
        serde_json::to_value(Triggers::from(&v1::ListTriggersResponse { triggers: vec![trigger] })).unwrap()
    }

    fn expected(webhook: Value, files: Value) -> Value {
        let at = "2026-12-20T13:33:38.250Z";
        json!({ "triggers": [{
            "name": "orders",
            "site": "plant-07",
            "enabled": true,
            "workflow": "shop/import:1.0.0",
            "eventType": "order",
            "cooldownMs": 500,
            "webhook": webhook,
            "files": files,
            "fired": 7,
            "waiting": 0,
            "waitingReason": null,
            "recentFailures": 0,
            "lastAt": at,
            "error": "no",
            "createdAt": at,
            "changedAt": at,
            "principal": "user ann",
        }]})
    }

    #[test]
    fn triggers_have_these_keys() {
        let text = |text: &str| Some(text.to_owned());
        let common =
            v1::TriggerSettings { event_type: text("order"), cooldown_ms: Some(500), ..v1::TriggerSettings::default() };
        let webhook = v1::TriggerSettings {
            source: text("webhook"),
            methods: text("GET,POST"),
            auth: text("hmac"),
            header: text("x-signature"),
            audience: None,
            body_bytes_max: Some(9),
            wait: Some(true),
            delivery_header: text("x-id"),
            ..common.clone()
        };
        let view = json!({
            "path": "/hooks/orders",
            "methods": ["GET", "POST"],
            "auth": "hmac",
            "header": "x-signature",
            "audience": null,
            "maxBodyBytes": 9,
            "wait": true,
            "deliveryHeader": "x-id",
            "url": "https://a/hooks/orders",
            "public": false,
            "sender": null,
            "input": "events",
            "customResponse": false,
            "keepHeaders": [],
        });
        assert_eq!(json_of(webhook), expected(view, Value::Null));
        let files = v1::TriggerSettings {
            source: text("files"),
            directory: text("/in"),
            patterns: text("*.csv,*.xml"),
            recursive: Some(true),
            tags: text(""),
            stable_ms: Some(2_000),
            shared: Some(false),
            ..common
        };
        let view = json!({
            "directory": "/in",
            "patterns": ["*.csv", "*.xml"],
            "recursive": true,
            "tags": [],
            "stableMs": 2_000,
            "shared": false,
        });
        assert_eq!(json_of(files), expected(Value::Null, view));
        let empty = serde_json::to_value(Trigger::from(&v1::Trigger::default())).unwrap();
        assert_eq!((&empty["site"], &empty["webhook"], &empty["lastAt"]), (&Value::Null, &Value::Null, &Value::Null));
    }
}
