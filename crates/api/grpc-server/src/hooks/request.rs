//! Checks a request to a webhook, and converts it into an event. Pure.

use std::borrow::Cow;

use axum::http::{HeaderMap, StatusCode, header};
use fleet_core::limits::INPUT_BYTES_MAX;
use fleet_core::{JobId, Timestamp};
use fleet_http_server::hooks::{HookCall, HookRefusal};
use fleet_store::record::{Trigger, Webhook, WebhookAuth};
use fleet_workflow::expr::{VALUE_DEPTH_MAX, Val};
use serde_json::{Map, Value, json};

use super::auth;

/// The largest event: the input of its job is a list with it.
const BYTES_MAX: usize = INPUT_BYTES_MAX - 2;
/// Headers with the id of a delivery, besides the one in the settings.
const DELIVERY_HEADERS: [&str; 6] =
    ["x-github-delivery", "x-gitlab-event-uuid", "x-shopify-webhook-id", "webhook-id", "svix-id", "idempotency-key"];
/// Headers that become part of the event, by the beginning of their names.
const HEADERS: [&str; 5] = ["content-type", "user-agent", "x-", "ce-", "webhook-"];
/// A header with one of these words in its name may be a secret.
const SECRET_WORDS: [&str; 10] =
    ["auth", "cookie", "credential", "hmac", "key", "password", "secret", "session", "signature", "token"];
/// The type of HTML forms. `curl -d` sends it with any data.
const FORM: &str = "application/x-www-form-urlencoded";

fn refused(status: StatusCode, message: impl Into<String>) -> HookRefusal {
    HookRefusal::Content { status, message: message.into() }
}

/// Checks `call` and returns the event, JSON. It gets `new_id` if the delivery has no id.
///
/// # Errors
/// The first reason to refuse the request.
pub(super) fn accept(
    trigger: &Trigger,
    webhook: &Webhook,
    call: &HookCall,
    now: Timestamp,
    new_id: JobId,
) -> Result<Vec<u8>, HookRefusal> {
    if !webhook.methods.iter().any(|method| method == call.method.as_str()) {
        return Err(HookRefusal::Method { allowed: webhook.methods.join(", ") });
    }
    if call.needs_secret && matches!(webhook.auth, WebhookAuth::None) {
        let message = "a job may not call a webhook without a secret on this port; give the trigger a secret with \
                       `fleetctl trigger set NAME --auth`, call the node's TLS port with an API key, or use \
                       `run: workflow`";
        return Err(refused(StatusCode::FORBIDDEN, message));
    }
    auth::check(&webhook.auth, &call.headers, &call.body, now)
        .map_err(|message| HookRefusal::Caller { message, scheme: auth::scheme(&webhook.auth) })?;
    let (length, bound) = (call.body.len() as u64, webhook.body_bytes_max);
    if length > bound {
        return Err(refused(
            StatusCode::PAYLOAD_TOO_LARGE,
            format!("the body has {length} bytes, at most {bound} fit"),
        ));
    }
    let data = json!({
        "method": call.method.as_str(),
        "headers": selected_headers(&call.headers, &webhook.auth),
        "query": fields(call.query.as_bytes()),
        "body": read_body(&call.headers, &call.body)?,
    });
    // The event is in a list.
    if Val::from(&data).depth() + 2 > VALUE_DEPTH_MAX {
        return Err(refused(StatusCode::BAD_REQUEST, "the body is nested too deeply"));
    }
    let event = json!({
        "specversion": "1.0",
        "id": delivery_id(&call.headers, webhook).unwrap_or_else(|| new_id.to_string()),
        "source": format!("/triggers/{}", call.name),
        "type": trigger.event_type,
        "time": now.to_string(),
        "data": data,
    });
    let event = event.to_string().into_bytes();
    if event.len() > BYTES_MAX {
        let message = format!("the event has {} bytes as JSON, at most {BYTES_MAX} fit", event.len());
        return Err(refused(StatusCode::PAYLOAD_TOO_LARGE, message));
    }
    Ok(event)
}

fn delivery_id(headers: &HeaderMap, webhook: &Webhook) -> Option<String> {
    let mut names = std::iter::once(webhook.delivery_header.as_str()).chain(DELIVERY_HEADERS);
    let id = names.find_map(|name| headers.get(name)?.to_str().ok().filter(|id| !id.trim().is_empty()));
    id.map(|id| id.trim().to_owned())
}

/// The headers that describe the request, without secrets.
fn selected_headers(headers: &HeaderMap, auth: &WebhookAuth) -> Map<String, Value> {
    let secret = match auth {
        WebhookAuth::Header { name, .. } | WebhookAuth::Hmac { header: name, .. } => name.as_str(),
        WebhookAuth::None | WebhookAuth::Basic { .. } | WebhookAuth::Jwt { .. } => "",
    };
    let is_selected = |name: &str| {
        HEADERS.iter().any(|prefix| name.starts_with(prefix))
            && !SECRET_WORDS.iter().any(|word| name.contains(word))
            && name != secret
    };
    let names = headers.keys().map(header::HeaderName::as_str).filter(|name| is_selected(name));
    let value = |name: &str| {
        let values: Vec<Cow<'_, str>> =
            headers.get_all(name).iter().map(|value| String::from_utf8_lossy(value.as_bytes())).collect();
        Value::from(values.join(", "))
    };
    names.map(|name| (name.to_owned(), value(name))).collect()
}

/// The fields of a form or a query. A repeated field is a list.
fn fields(encoded: &[u8]) -> Map<String, Value> {
    let mut fields = Map::new();
    for (name, value) in form_urlencoded::parse(encoded) {
        let value = Value::from(value.into_owned());
        match fields.get_mut(&*name) {
            None => drop(fields.insert(name.into_owned(), value)),
            Some(Value::Array(values)) => values.push(value),
            Some(first) => *first = Value::from(vec![first.take(), value]),
        }
    }
    fields
}

/// The body as JSON, as the fields of a form, or as text.
fn read_body(headers: &HeaderMap, body: &[u8]) -> Result<Value, HookRefusal> {
    if body.is_empty() {
        return Ok(Value::Null);
    }
    let content_type = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let media_type = content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
    let read = serde_json::from_slice::<Value>;
    match media_type.as_str() {
        json if json.ends_with("/json") || json.ends_with("+json") => {
            read(body).map_err(|error| refused(StatusCode::BAD_REQUEST, format!("the body is not JSON: {error}")))
        }
        FORM => match read(body) {
            Ok(json @ (Value::Object(_) | Value::Array(_))) => Ok(json),
            _ => Ok(Value::Object(fields(body))),
        },
        "" => read(body).or_else(|_| text(body)),
        _ => text(body),
    }
}

fn text(body: &[u8]) -> Result<Value, HookRefusal> {
    let message = "the body is neither JSON, nor a form, nor text in UTF-8";
    std::str::from_utf8(body).map(Value::from).map_err(|_| refused(StatusCode::UNSUPPORTED_MEDIA_TYPE, message))
}

#[cfg(test)]
mod tests {
    use axum::body::Bytes;
    use axum::http::{HeaderValue, Method};
    use fleet_store::record::{Payload, TriggerSource, TriggerStats};

    use super::*;

    const NOW: Timestamp = Timestamp(1_797_773_618_250);

    fn webhook() -> Webhook {
        Webhook {
            methods: vec!["POST".to_owned(), "PUT".to_owned()],
            auth: WebhookAuth::None,
            body_bytes_max: INPUT_BYTES_MAX as u64,
            waits: false,
            delivery_header: "x-delivery-id".to_owned(),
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

    fn call(headers: &[(&'static str, &'static str)], body: &[u8]) -> HookCall {
        let headers =
            headers.iter().map(|(name, value)| (name.parse().expect("a name"), HeaderValue::from_static(value)));
        HookCall {
            name: "orders".to_owned(),
            method: Method::POST,
            headers: headers.collect(),
            query: String::new(),
            body: Bytes::copy_from_slice(body),
            wait: std::time::Duration::ZERO,
            needs_secret: false,
        }
    }

    fn accepted(webhook: &Webhook, call: &HookCall) -> Result<Value, HookRefusal> {
        accept(&trigger(webhook), webhook, call, NOW, JobId::generate())
            .map(|event| serde_json::from_slice(&event).expect("JSON"))
    }

    /// The HTTP status of a refusal.
    fn status(result: Result<Value, HookRefusal>) -> u16 {
        match result.expect_err("it is refused") {
            HookRefusal::Method { .. } => 405,
            HookRefusal::Caller { .. } => 401,
            HookRefusal::Content { status, .. } => status.as_u16(),
            HookRefusal::Failed(error) => panic!("{error}"),
        }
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
        let mut call = call(&headers, b"[1]");
        call.query = "a=1&b=x+y&b=%C3%A9".to_owned();
        assert_eq!(status(accepted(&Webhook { auth, ..webhook() }, &call)), 401);
        let secret = WebhookAuth::Header { name: "x-shop".to_owned(), value: Payload::default() };
        let selected = selected_headers(&call.headers, &secret);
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
        assert_eq!(accepted(&webhook(), &call).expect("it is valid"), event);
    }

    #[test]
    fn body_is_read_by_its_type() {
        let body = |content_type: &'static str, body: &[u8]| {
            let headers = [("content-type", content_type)];
            let headers = if content_type.is_empty() { &headers[..0] } else { &headers[..] };
            accepted(&webhook(), &call(headers, body)).map(|event| event["data"]["body"].clone())
        };
        for (content_type, sent, expected) in [
            ("application/json; charset=utf-8", r#"{"a":1}"#, json!({ "a": 1 })),
            ("application/vnd.github+json", "7", json!(7)),
            ("application/x-www-form-urlencoded", "a=1&b=", json!({ "a": "1", "b": "" })),
            ("application/x-www-form-urlencoded", r#"{"a":1}"#, json!({ "a": 1 })),
            ("text/csv", "a,b", json!("a,b")),
            ("text/plain", "7", json!("7")),
            ("", "[1]", json!([1])),
            ("", "hello", json!("hello")),
            ("application/json", "", Value::Null),
        ] {
            assert_eq!(body(content_type, sent.as_bytes()).expect(sent), expected, "{content_type}: {sent}");
        }
        assert_eq!(status(body("application/json", b"{a:1}")), 400);
        assert_eq!(status(body("image/png", b"\x89PNG\xff")), 415);
        assert_eq!(status(body("", format!("{}{}", "[".repeat(110), "]".repeat(110)).as_bytes())), 400);
    }

    #[test]
    fn requests_beyond_the_settings_are_refused() {
        let get = HookCall { method: Method::GET, ..call(&[], b"") };
        assert_eq!(status(accepted(&webhook(), &get)), 405);
        let small = Webhook { body_bytes_max: 3, ..webhook() };
        assert_eq!(status(accepted(&small, &call(&[], b"1234"))), 413);
        assert!(accepted(&small, &call(&[], b"123")).is_ok());
        let full = vec![b'x'; INPUT_BYTES_MAX];
        assert_eq!(status(accepted(&webhook(), &call(&[], &full))), 413, "the event is larger than its body");
    }

    #[test]
    fn repeated_delivery_has_the_same_id() {
        let id = |headers: &[(&'static str, &'static str)]| {
            accepted(&webhook(), &call(headers, b"")).expect("it is valid")["id"].as_str().map(str::to_owned)
        };
        assert_eq!(id(&[("webhook-id", "b"), ("x-delivery-id", " a ")]).as_deref(), Some("a"));
        assert_eq!(id(&[("webhook-id", "b"), ("x-delivery-id", "")]).as_deref(), Some("b"));
        assert_ne!(id(&[]), id(&[]), "without an id, each request is a new one");
    }
}
