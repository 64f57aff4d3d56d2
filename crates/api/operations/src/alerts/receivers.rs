//! The receivers of notifications that a site stores. `alert list` and `alert test` cover all receivers.
//!
//! The inputs have no `Debug`, which would print addresses and credentials.

use clap::Args;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::alerts_client::AlertsClient;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::views::Receiver;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// Add a receiver of notifications: a webhook, Slack, email or PagerDuty
    CREATE: New => Receiver = "alert receiver create", AlertsPutReceiver, Post "/alerts/receivers", create;
    /// Change a receiver; other settings stay as they are
    SET: Change => Receiver = "alert receiver set", AlertsPutReceiver, Patch "/alerts/receivers/{name}", set;
    /// Delete a receiver and its waiting notifications
    DELETE: Which => Receiver = "alert receiver delete", AlertsDeleteReceiver, Delete "/alerts/receivers/{name}", delete;
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Settings {
    /// The address of the webhook or mail server. Nobody can read it afterwards.
    #[schemars(extend("writeOnly" = true))]
    pub url: Option<String>,
    /// For a webhook: sent as `Authorization: Bearer`.
    #[schemars(extend("writeOnly" = true))]
    pub token: Option<String>,
    /// For Slack: another channel than that of a legacy webhook.
    pub channel: Option<String>,
    /// For PagerDuty: the integration key for the Events API v2.
    #[schemars(extend("writeOnly" = true))]
    pub routing_key: Option<String>,
    /// For email: the sender.
    pub from: Option<String>,
    /// For email: the recipients.
    pub to: Option<Vec<String>>,
    /// For email: the user at the mail server.
    pub user: Option<String>,
    /// For email: the password of that user.
    #[schemars(extend("writeOnly" = true))]
    pub password: Option<String>,
    /// For email: whether `smtp://` requires STARTTLS. The default is true.
    pub tls: Option<bool>,
    /// The lowest severity that it gets: `info`, `warning` or `critical`. The default is `info`, for PagerDuty `critical`.
    pub severity: Option<String>,
    /// Which of `alert`, `incident`, `approval`, `announcement` and `message` it gets. The default is all, for PagerDuty the first two.
    pub kinds: Option<Vec<String>>,
    /// If not 0, it gets only incidents that were escalated this often.
    pub escalation: Option<u32>,
}

impl Settings {
    /// Each setting with the name of its parameter, its key in fleetd.yaml, and its value or `null`.
    fn rows(self) -> [(&'static str, &'static str, Value); 12] {
        let same = |name, value| (name, name, value);
        [
            same("url", json!(self.url)),
            same("token", json!(self.token)),
            same("channel", json!(self.channel)),
            ("routingKey", "routing-key", json!(self.routing_key)),
            same("from", json!(self.from)),
            same("to", json!(self.to)),
            same("user", json!(self.user)),
            same("password", json!(self.password)),
            same("tls", json!(self.tls)),
            same("severity", json!(self.severity)),
            same("kinds", json!(self.kinds)),
            same("escalation", json!(self.escalation)),
        ]
    }

    /// The given settings, and `null` for those in `clear`.
    fn changes(self, clear: &[String]) -> Result<Map<String, Value>, Error> {
        let (rows, mut changes) = (self.rows(), Map::new());
        for wanted in clear {
            let row = rows.iter().find(|(name, key, value)| (name == wanted || key == wanted) && value.is_null());
            let (_, key, _) = row.ok_or_else(|| {
                Error::new(ErrorKind::InvalidInput, "clear: it takes only names of settings that get no new value")
                    .with_next_step("Use a name such as `token`, `channel` or `severity`.")
            })?;
            changes.insert((*key).to_owned(), Value::Null);
        }
        changes.extend(rows.into_iter().filter(|row| !row.2.is_null()).map(|(_, key, value)| (key.to_owned(), value)));
        Ok(changes)
    }
}

#[derive(Deserialize, JsonSchema)]
pub struct New {
    /// Name of the receiver: 1 to 63 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// `webhook`, `slack`, `email` or `pagerduty`.
    #[serde(rename = "type")]
    pub type_name: String,
    #[serde(flatten)]
    pub settings: Settings,
}

async fn create(calls: Calls, New { name, type_name, settings }: New) -> Result<Receiver, Error> {
    let mut settings = settings.changes(&[])?;
    settings.insert("type".to_owned(), type_name.into());
    put(&calls, name, settings, true).await
}

#[derive(Deserialize, JsonSchema)]
pub struct Change {
    /// Name of the receiver.
    pub name: String,
    #[serde(flatten)]
    pub settings: Settings,
    /// Names of optional settings to remove, such as `token`.
    #[serde(default)]
    pub clear: Vec<String>,
}

async fn set(calls: Calls, Change { name, settings, clear }: Change) -> Result<Receiver, Error> {
    put(&calls, name, settings.changes(&clear)?, false).await
}

async fn put(calls: &Calls, name: String, settings: Map<String, Value>, create: bool) -> Result<Receiver, Error> {
    let request = v1::PutReceiverRequest { name, settings: Value::Object(settings).to_string().into_bytes(), create };
    Ok(Receiver::from(&calls.fleet_once(AlertsClient::put_receiver, request).await?))
}

#[derive(Args, Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// Name of the receiver.
    pub name: String,
}

async fn delete(calls: Calls, Which { name }: Which) -> Result<Receiver, Error> {
    Ok(Receiver::from(&calls.fleet_once(AlertsClient::delete_receiver, v1::DeleteReceiverRequest { name }).await?))
}
