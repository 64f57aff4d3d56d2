//! Checks a request to a webhook, and converts it into an event. Pure.

use axum::http::StatusCode;
use fleet_contracts::cloud::{Attributes, WebhookData};
use fleet_core::limits::INPUT_BYTES_MAX;
use fleet_core::{JobId, Timestamp};
use fleet_http_server::hooks::{HookCall, HookRefusal, HookResponse};
use fleet_model::triggers::record::{Trigger, Webhook, WebhookAuth};
use fleet_workflow::expr::{VALUE_DEPTH_MAX, Val};
use serde_json::{Value, json};

use super::content::refused;
use super::{auth, content, headers, senders};

/// The largest event: the input of its job is a list with it.
const BYTES_MAX: usize = INPUT_BYTES_MAX - 2;

/// The meaning of a valid request.
#[derive(Debug)]
pub(super) enum Accepted {
    /// An event. `name` is the sender's name for its kind, or empty.
    Event { json: Vec<u8>, id: String, name: String },
    /// A test of the webhook, which needs only this response.
    Handshake(HookResponse),
}

/// Checks a request with its body. Its event gets `new_id` if the delivery has no id.
///
/// # Errors
/// The first reason to refuse the request.
pub(super) fn accept(
    trigger: &Trigger,
    webhook: &Webhook,
    (call, body): (&HookCall, &[u8]),
    now: Timestamp,
    new_id: JobId,
) -> Result<Accepted, HookRefusal> {
    if let Some(response) = senders::probe(webhook, call, body) {
        return Ok(Accepted::Handshake(response));
    }
    check_caller(webhook, call, body, now)?;
    let sender = webhook.options.sender;
    let body = senders::unwrapped(sender, call, content::read(&call.headers, body, webhook.body_bytes_max)?);
    let name = sender.and_then(|sender| senders::event_name(sender, call, &body)).map(str::to_owned);
    if let Some(response) = sender.zip(name.as_ref()).and_then(|(sender, name)| senders::handshake(sender, name, &body))
    {
        return Ok(Accepted::Handshake(response));
    }
    let id = senders::delivery_id(webhook, call, &body).unwrap_or_else(|| new_id.to_string());
    let data = json!(WebhookData {
        method: call.method.to_string(),
        headers: headers::selected(&call.headers, webhook).into(),
        query: content::fields("the query", call.query.as_bytes(), None)?.into(),
        body,
        event: sender.is_some().then(|| name.clone()),
    });
    // The event is in a list.
    if Val::from(&data).depth() + 2 > VALUE_DEPTH_MAX {
        return Err(refused(StatusCode::BAD_REQUEST, "the body is nested too deeply"));
    }
    let (source, type_name) = (format!("/triggers/{}", call.name), trigger.event_type.clone());
    let event =
        json!(Attributes { id: id.clone(), source, type_name, time: now.to_string(), subject: None }.with(data));
    let json = event.to_string().into_bytes();
    if json.len() > BYTES_MAX {
        let message = format!("the event has {} bytes as JSON, at most {BYTES_MAX} fit", json.len());
        return Err(refused(StatusCode::PAYLOAD_TOO_LARGE, message));
    }
    Ok(Accepted::Event { json, id, name: name.unwrap_or_default() })
}

fn check_caller(webhook: &Webhook, call: &HookCall, body: &[u8], now: Timestamp) -> Result<(), HookRefusal> {
    if !webhook.methods.iter().any(|method| method == call.method.as_str()) {
        return Err(HookRefusal::Method { allowed: senders::allowed(webhook) });
    }
    if call.needs_secret && matches!(webhook.auth, WebhookAuth::None) && !webhook.options.is_public {
        let message = "a job may not call a webhook without a secret on this port; give the trigger a secret with \
                       `fleetctl trigger set NAME --auth`, call the node's TLS port with an API key, or use \
                       `run: workflow`";
        return Err(refused(StatusCode::FORBIDDEN, message));
    }
    auth::check(webhook, call, body, now)
        .map_err(|message| HookRefusal::Caller { message, scheme: auth::scheme(&webhook.auth) })
}

/// The input of the job for a webhook that passes the body. `data` is that of the event. A request without a body has its
/// parameters in the query.
pub(super) fn plain_input(data: &Value) -> &Value {
    if data["body"].is_null() { &data["query"] } else { &data["body"] }
}

#[cfg(test)]
pub(super) mod tests {
    use axum::http::{HeaderValue, Method};
    use fleet_model::triggers::record::{TriggerSource, TriggerStats, WebhookOptions};
    use fleet_store::Payload;

    use super::*;

    const NOW: Timestamp = Timestamp(1_797_773_618_250);

    pub(crate) fn webhook() -> Webhook {
        Webhook {
            methods: vec!["POST".to_owned(), "PUT".to_owned()],
            auth: WebhookAuth::None,
            body_bytes_max: INPUT_BYTES_MAX as u64,
            waits: false,
            delivery_header: "x-delivery-id".to_owned(),
            options: WebhookOptions::default(),
        }
    }

    fn trigger(webhook: &Webhook) -> Trigger {
        Trigger {
            id: 1,
            source: TriggerSource::Webhook(webhook.clone()),
            event_type: "order".to_owned(),
            schedule: None,
            is_disabled: false,
            cooldown_ms: 0,
            created_at: NOW,
            changed_at: NOW,
            stats: TriggerStats::default(),
        }
    }

    pub(crate) fn call(headers: &[(&'static str, &'static str)]) -> HookCall {
        let headers =
            headers.iter().map(|(name, value)| (name.parse().expect("a name"), HeaderValue::from_static(value)));
        HookCall {
            name: "orders".to_owned(),
            method: Method::POST,
            headers: headers.collect(),
            query: String::new(),
            url: "https://a/hooks/orders".to_owned(),
            wait: std::time::Duration::ZERO,
            needs_secret: false,
            stranger: None,
        }
    }

    fn accepted(webhook: &Webhook, call: &HookCall, body: &[u8]) -> Result<Value, HookRefusal> {
        match accept(&trigger(webhook), webhook, (call, body), NOW, JobId::generate())? {
            Accepted::Event { json, .. } => Ok(serde_json::from_slice(&json).expect("JSON")),
            handshake @ Accepted::Handshake(_) => panic!("{handshake:?}"),
        }
    }

    /// The HTTP status of a refusal.
    fn status(result: Result<Value, HookRefusal>) -> u16 {
        result.expect_err("it is refused").status().as_u16()
    }

    #[test]
    fn event_describes_the_request_without_secrets() {
        let auth = WebhookAuth::Header { name: "x-shop".to_owned(), value: Payload::from(vec![0; 32]) };
        let headers = [
            ("x-github-event", "push"),
            ("x-github-delivery", "d-1"),
            ("x-shop", "s3cret"),
            ("x-hub-signature-256", "sha256=00"),
            ("x-shopify-hmac-sha256", "AAAA"),
            ("x-password", "s3cret"),
            ("authorization", "Basic eDp5"),
            ("accept", "*/*"),
            ("x-many", "1"),
            ("x-many", "2"),
        ];
        let mut call = call(&headers);
        call.query = "a=1&b=x+y&b=%C3%A9".to_owned();
        let secret = Webhook { auth, ..webhook() };
        assert_eq!(status(accepted(&secret, &call, b"[1]")), 401);
        let selected = headers::selected(&call.headers, &secret);
        let expected = json!({ "x-github-event": "push", "x-github-delivery": "d-1", "x-many": "1, 2" });
        assert_eq!(Value::Object(selected), expected);
        call.headers.remove("x-shop");
        let event = json!({
            "specversion": "1.0",
            "id": "d-1",
            "source": "/triggers/orders",
            "type": "order",
            "time": "2026-12-20T13:33:38.250Z",
            "data": { "method": "POST", "headers": expected, "query": { "a": "1", "b": ["x y", "é"] }, "body": [1] },
        });
        assert_eq!(accepted(&webhook(), &call, b"[1]").expect("it is valid"), event);
        let mut keeping = webhook();
        keeping.options.kept_headers.push("accept".to_owned());
        assert_eq!(headers::selected(&call.headers, &keeping)["accept"], "*/*");
    }

    #[test]
    fn requests_beyond_the_settings_are_refused() {
        let (post, get) = (call(&[]), HookCall { method: Method::GET, ..call(&[]) });
        assert_eq!(status(accepted(&webhook(), &get, b"")), 405);
        let small = Webhook { body_bytes_max: 3, ..webhook() };
        assert_eq!(status(accepted(&small, &post, b"1234")), 413);
        assert!(accepted(&small, &post, b"123").is_ok());
        let full = vec![b'x'; INPUT_BYTES_MAX];
        assert_eq!(status(accepted(&webhook(), &post, &full)), 413, "the event is larger than its body");
        let deep = format!("{}{}", "[".repeat(110), "]".repeat(110));
        assert_eq!(status(accepted(&webhook(), &post, deep.as_bytes())), 400);
    }

    #[test]
    fn repeated_delivery_has_the_same_id() {
        let id = |headers: &[(&'static str, &'static str)], body: &str| {
            accepted(&webhook(), &call(headers), body.as_bytes()).expect("it is valid")["id"].take()
        };
        assert_eq!(id(&[("webhook-id", "b"), ("x-delivery-id", " a ")], ""), "a");
        assert_eq!(id(&[("webhook-id", "b"), ("x-delivery-id", "")], ""), "b");
        assert_ne!(id(&[], ""), id(&[], ""), "without an id, each request is a new one");
        let cause = ("x-gitlab-event-uuid", "same");
        assert_eq!(id(&[cause, ("idempotency-key", "k")], "1"), "k");
        assert_eq!(id(&[cause], "1"), id(&[cause], "1"));
        assert_ne!(id(&[cause], "1"), id(&[cause], "2"), "events that cause each other share the UUID");
    }
}
