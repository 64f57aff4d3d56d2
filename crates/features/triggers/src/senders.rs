//! What Fleet knows about the services that call webhooks: where they name a delivery and its event, how they test an
//! address, and which response they need. Their signatures are in [`super::signature`]. Pure.

use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use fleet_core::Digest;
use fleet_core::media::essence;
use fleet_http_server::hooks::{HookCall, HookResponse};
use fleet_model::triggers::record::{Webhook, WebhookAuth, WebhookSender};
use serde_json::Value;

use super::content::{FORM, header_text, pairs};
use super::response::{TEXT, empty, typed};
use super::signature::standard_proof;

/// Headers with the id of a delivery, for webhooks without a sender.
const DELIVERY_HEADERS: [&str; 5] =
    ["x-github-delivery", "x-shopify-webhook-id", "webhook-id", "svix-id", "idempotency-key"];

/// A sender in the settings.
pub struct Preset {
    /// As it is stored.
    pub sender: WebhookSender,
    /// As users write it.
    pub name: &'static str,
    /// Its kind of authentication.
    pub auth: &'static str,
    /// The header with its signature or secret.
    pub header: &'static str,
}

/// All senders that have a name.
pub const PRESETS: [Preset; 8] = [
    Preset { sender: WebhookSender::GitHub, name: "github", auth: "hmac", header: "x-hub-signature-256" },
    Preset { sender: WebhookSender::GitLab, name: "gitlab", auth: "header", header: "x-gitlab-token" },
    Preset { sender: WebhookSender::Bitbucket, name: "bitbucket", auth: "hmac", header: "x-hub-signature" },
    Preset { sender: WebhookSender::Stripe, name: "stripe", auth: "hmac", header: "stripe-signature" },
    Preset { sender: WebhookSender::Slack, name: "slack", auth: "hmac", header: "x-slack-signature" },
    Preset { sender: WebhookSender::Shopify, name: "shopify", auth: "hmac", header: "x-shopify-hmac-sha256" },
    Preset { sender: WebhookSender::Twilio, name: "twilio", auth: "hmac", header: "x-twilio-signature" },
    Preset { sender: WebhookSender::Standard, name: "standard", auth: "hmac", header: "webhook-signature" },
];

/// The name of the sender with this signature `header`, if a signature of the body cannot match it.
pub(super) fn signing_more_than_the_body(header: &str) -> Option<&'static str> {
    use WebhookSender::{Slack, Standard, Stripe, Twilio};
    let preset = PRESETS.iter().find(|preset| preset.header == header)?;
    matches!(preset.sender, Slack | Standard | Stripe | Twilio).then_some(preset.name)
}

/// A header of Standard Webhooks. Svix has the same ones under its own name.
pub(super) fn standard_header<'a>(call: &'a HookCall, name: &str) -> &'a str {
    let values = ["webhook", "svix"].map(|prefix| header_text(&call.headers, format!("{prefix}-{name}")));
    values.into_iter().find(|value| !value.is_empty()).unwrap_or_default()
}

/// Whether the signature of `sender` covers the id of a delivery.
pub fn signs_its_id(sender: WebhookSender) -> bool {
    matches!(sender, WebhookSender::Slack | WebhookSender::Standard | WebhookSender::Stripe)
}

/// `body`, or the JSON that Slack and GitHub send in a form with the only field `payload`.
pub(super) fn unwrapped(sender: Option<WebhookSender>, call: &HookCall, body: Value) -> Value {
    let wraps = matches!(sender, Some(WebhookSender::Slack | WebhookSender::GitHub)) && is_form(call);
    let payload =
        body.as_object().filter(|fields| wraps && fields.len() == 1).and_then(|fields| fields.get("payload")?.as_str());
    payload.and_then(|payload| serde_json::from_str(payload).ok()).unwrap_or(body)
}

/// The id that stays the same when the delivery is repeated. Where a sender signs its id, no other one counts: somebody
/// could add it to a recorded request.
pub(super) fn delivery_id(webhook: &Webhook, call: &HookCall, body: &Value) -> Option<String> {
    let header = |name: &str| Some(header_text(&call.headers, name)).filter(|id| !id.is_empty()).map(str::to_owned);
    let member = |name: &str| body[name].as_str().map(str::to_owned);
    // In GitLab, an event has the UUID of the event that has caused it.
    let of_gitlab = || Some(format!("{}:{}", header("x-gitlab-event-uuid")?, Digest::of(body.to_string().as_bytes())));
    match webhook.options.sender {
        Some(WebhookSender::Stripe) => member("id"),
        Some(WebhookSender::Slack) => member("event_id").or_else(|| member("trigger_id")),
        Some(WebhookSender::Standard) => Some(standard_header(call, "id").to_owned()).filter(|id| !id.is_empty()),
        sender => {
            let own: &[&str] = match sender {
                Some(WebhookSender::Bitbucket) => &["x-request-uuid", "x-request-id"],
                Some(WebhookSender::Twilio) => &["i-twilio-idempotency-token"],
                _ => &DELIVERY_HEADERS,
            };
            header(&webhook.delivery_header).or_else(|| own.iter().find_map(|name| header(name))).or_else(of_gitlab)
        }
    }
}

/// The sender's name for the kind of event.
pub(super) fn event_name<'a>(sender: WebhookSender, call: &'a HookCall, body: &'a Value) -> Option<&'a str> {
    let header = |name: &str| Some(header_text(&call.headers, name)).filter(|name| !name.is_empty());
    match sender {
        WebhookSender::GitHub => header("x-github-event"),
        WebhookSender::GitLab => header("x-gitlab-event"),
        WebhookSender::Bitbucket => header("x-event-key"),
        WebhookSender::Shopify => header("x-shopify-topic"),
        WebhookSender::Stripe | WebhookSender::Standard => body["type"].as_str(),
        WebhookSender::Slack => {
            [&body["event"]["type"], &body["command"], &body["type"]].into_iter().find_map(Value::as_str)
        }
        WebhookSender::Twilio => body["EventType"].as_str(),
    }
}

/// The response to a request that only tests the address. Such a request has no signature, and starts no job.
pub(super) fn probe(webhook: &Webhook, call: &HookCall, body: &[u8]) -> Option<HookResponse> {
    let with = |name: &'static str, value: String| {
        Some((HeaderName::from_static(name), HeaderValue::from_bytes(value.as_bytes()).ok()?))
    };
    let (challenge, mut headers) = (header_text(&call.headers, "webhook-challenge"), HeaderMap::new());
    match (webhook.options.sender, &webhook.auth) {
        (Some(WebhookSender::Standard), WebhookAuth::Hmac { key, .. }) if !challenge.is_empty() => {
            headers.extend(with("webhook-challenge-response", standard_proof(key.as_slice(), challenge)?));
        }
        (Some(WebhookSender::Slack), _)
            if is_form(call) && pairs(body).contains(&(b"ssl_check".to_vec(), b"1".to_vec())) => {}
        _ if !webhook.options.probes.iter().any(|method| method == call.method.as_str()) => return None,
        _ if call.method == Method::OPTIONS => {
            // Senders of CloudEvents ask for this consent.
            let origin = call.headers.get("webhook-request-origin").cloned();
            headers.extend(origin.map(|origin| (HeaderName::from_static("webhook-allowed-origin"), origin)));
            headers.extend(with("allow", allowed(webhook)));
        }
        _ => {}
    }
    Some(empty(StatusCode::OK, headers))
}

/// The methods of `webhook`, separated by commas.
pub(super) fn allowed(webhook: &Webhook) -> String {
    [webhook.methods.as_slice(), &webhook.options.probes].concat().join(", ")
}

/// The response to a signed request with which the sender confirms a new webhook. It starts no job.
pub(super) fn handshake(sender: WebhookSender, event: &str, body: &Value) -> Option<HookResponse> {
    let text = match (sender, event) {
        (WebhookSender::GitHub, "ping") | (WebhookSender::Bitbucket, "diagnostics:ping") => "pong",
        (WebhookSender::Slack, "url_verification") => body["challenge"].as_str()?,
        _ => return None,
    };
    Some(typed(StatusCode::OK, HeaderValue::from_static(TEXT), text.to_owned()))
}

/// The response to an accepted request, if the sender would take Fleet's own for a fault or show it to a person.
pub(super) fn receipt(sender: WebhookSender, call: &HookCall) -> Option<HookResponse> {
    match sender {
        WebhookSender::Slack if is_form(call) => Some(empty(StatusCode::OK, HeaderMap::new())),
        WebhookSender::Twilio => {
            Some(typed(StatusCode::ACCEPTED, HeaderValue::from_static("text/xml"), "<Response/>".to_owned()))
        }
        _ => None,
    }
}

/// Whether the body of `call` is a form.
pub(super) fn is_form(call: &HookCall) -> bool {
    essence(header_text(&call.headers, header::CONTENT_TYPE)) == FORM
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_offer_every_sender() {
        assert_eq!(PRESETS.map(|preset| preset.name), fleet_operations::triggers::Settings::SENDERS);
    }
}
