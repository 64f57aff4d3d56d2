//! Alerts, silences, announcements and messages.

pub mod incidents;
pub mod notifications;
pub mod receivers;
pub mod views;

use clap::Args;
use fleet_core::{Digest, Error, text};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::alerts_client::AlertsClient;
use schemars::JsonSchema;
use serde::Deserialize;

use self::views::{AlertRules, Alerts, Announcement, NotifiedReceivers, Silence, TestedReceivers};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;
use crate::input::Moment;

/// Digits in the id of a silence.
const SILENCE_ID_DIGITS: usize = 12;

operations! {
    /// List firing and pending alerts, silences and receivers
    LIST: Listing => Alerts = "alert list", AlertsListAlerts, Get "/alerts", list;
    /// List the alert rules
    RULES: Nothing => AlertRules = "alert rules", AlertsListAlertRules, Get "/alerts/rules", rules;
    /// Keep matching alerts from firing for some time
    SILENCE: NewSilence => Silence = "alert silence", AlertsSilenceAlerts, Post "/alerts/silences", silence;
    /// End a silence
    UNSILENCE: WhichSilence => Silence = "alert unsilence", AlertsUnsilenceAlerts, Delete "/alerts/silences/{silence}", unsilence;
    /// Send a test to the receivers of notifications
    TEST: Test => TestedReceivers = "alert test", AlertsTestAlertReceivers, Post "/alerts/test", test;
    /// Send a message to the receivers of notifications
    NOTIFY: Message => NotifiedReceivers = "notify", AlertsNotify, Post "/notifications", notify;
    /// Show a text on every page, and send it to the receivers
    ANNOUNCE: NewAnnouncement => Announcement = "announce", AlertsAnnounce, Put "/announcement", announce;
    /// Show the announcement
    ANNOUNCEMENT_GET: Nothing => Announcement = "announcement get", AlertsGetAnnouncement, Get "/announcement", announcement, without_command;
    /// Remove the announcement
    ANNOUNCEMENT_CLEAR: Nothing => Announcement = "announcement clear", AlertsAnnounce, Delete "/announcement", clear, without_command;
}

#[derive(Deserialize, JsonSchema)]
pub struct Listing {
    /// Respond from the state of the called node, without pending alerts.
    #[serde(default)]
    pub local: bool,
}

async fn list(calls: Calls, listing: Listing) -> Result<Alerts, Error> {
    let request = v1::ListAlertsRequest { local_only: listing.local };
    Ok(Alerts::from(&calls.fleet(AlertsClient::list_alerts, request).await?))
}

async fn rules(calls: Calls, _: Nothing) -> Result<AlertRules, Error> {
    Ok(AlertRules::from(&calls.fleet(AlertsClient::list_alert_rules, v1::ListAlertRulesRequest {}).await?))
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NewSilence {
    /// The name of an alert, or `LABEL=VALUE`; also `!=`, `=~` and `!~`. All must match.
    pub matchers: Vec<String>,
    /// Its length, milliseconds. The default is one hour.
    pub duration_ms: Option<u64>,
    /// Its end, instead of a length.
    pub until: Option<Moment>,
    /// The reason.
    pub comment: Option<String>,
}

async fn silence(calls: Calls, new: NewSilence) -> Result<Silence, Error> {
    let request = v1::SilenceAlertsRequest {
        silence_id: text::cut(&Digest::of(calls.request_id().as_bytes()).to_string(), SILENCE_ID_DIGITS).to_owned(),
        matchers: new.matchers,
        until_ms: new.until.map_or(0, Moment::ms),
        duration_ms: new.duration_ms.unwrap_or_default(),
        comment: new.comment.unwrap_or_default(),
        by: String::new(),
    };
    Ok(Silence::from(&calls.fleet(AlertsClient::silence_alerts, request).await?))
}

#[derive(Args, Debug, Deserialize, JsonSchema)]
pub struct WhichSilence {
    /// Id of the silence.
    #[arg(help = "Id of the silence, as `alert list` shows it")]
    pub silence: String,
}

async fn unsilence(calls: Calls, which: WhichSilence) -> Result<Silence, Error> {
    let request = v1::UnsilenceAlertsRequest { silence_id: which.silence };
    Ok(Silence::from(&calls.fleet(AlertsClient::unsilence_alerts, request).await?))
}

#[derive(Args, Debug, Deserialize, JsonSchema)]
pub struct Test {
    /// Name of one receiver. The default is all.
    #[arg(help = "Name of one receiver [default: all]")]
    pub receiver: Option<String>,
}

async fn test(calls: Calls, test: Test) -> Result<TestedReceivers, Error> {
    let request = v1::TestAlertReceiversRequest { receiver: test.receiver.unwrap_or_default() };
    Ok(TestedReceivers::from(&calls.fleet(AlertsClient::test_alert_receivers, request).await?))
}

#[derive(Deserialize, JsonSchema)]
pub struct Message {
    /// The message. Its first line is the title.
    pub text: String,
    /// `info`, `warning` or `critical`. The default is `info`.
    pub severity: Option<String>,
}

async fn notify(calls: Calls, Message { text, severity }: Message) -> Result<NotifiedReceivers, Error> {
    let (request_id, severity) = (calls.request_id(), severity.unwrap_or_default());
    let response = calls.fleet(AlertsClient::notify, v1::NotifyRequest { request_id, text, severity }).await?;
    Ok(NotifiedReceivers::from(&response))
}

#[derive(Deserialize, JsonSchema)]
pub struct NewAnnouncement {
    /// The text. It replaces an earlier announcement; an empty one removes it.
    pub text: String,
    /// When the banner disappears. The default is in one day.
    pub until: Option<Moment>,
}

async fn announce(calls: Calls, new: NewAnnouncement) -> Result<Announcement, Error> {
    replace(calls, new.text, new.until.map_or(0, Moment::ms)).await
}

async fn clear(calls: Calls, _: Nothing) -> Result<Announcement, Error> {
    replace(calls, String::new(), 0).await
}

async fn replace(calls: Calls, text: String, until_ms: u64) -> Result<Announcement, Error> {
    let request = v1::AnnounceRequest { request_id: calls.request_id(), text, until_ms, by: String::new() };
    Ok(Announcement::from(&calls.fleet(AlertsClient::announce, request).await?))
}

async fn announcement(calls: Calls, _: Nothing) -> Result<Announcement, Error> {
    Ok(Announcement::from(&calls.fleet(AlertsClient::get_announcement, v1::GetAnnouncementRequest {}).await?))
}
