//! Checks how the caller of a webhook identifies itself. Pure. Secrets are compared in constant time.

use std::time::Duration;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use axum::http::{HeaderMap, header};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use fleet_core::{Digest, Timestamp};
use fleet_http_server::hooks::HookCall;
use fleet_model::triggers::record::{Webhook, WebhookAuth};
use jsonwebtoken::{Algorithm, DecodingKey, crypto, dangerous};
use serde_json::Value;

use super::signature;

/// How much the clocks of the caller and of this node may differ, seconds.
const CLOCK_DIFFERENCE: f64 = 60.0;
const MALFORMED: &str = "the token is not a JSON Web Token";

/// The name of the method for `WWW-Authenticate`.
pub(super) fn scheme(auth: &WebhookAuth) -> &'static str {
    match auth {
        WebhookAuth::Basic { .. } => "Basic realm=\"webhook\"",
        WebhookAuth::Jwt { .. } => "Bearer",
        WebhookAuth::Header { .. } | WebhookAuth::Hmac { .. } | WebhookAuth::None => "Secret",
    }
}

/// Checks a request with this body.
///
/// # Errors
/// The reason, without any secret.
pub(super) fn check(webhook: &Webhook, call: &HookCall, body: &[u8], now: Timestamp) -> Result<(), String> {
    let headers = &call.headers;
    match &webhook.auth {
        WebhookAuth::None => Ok(()),
        WebhookAuth::Basic { user, password } => {
            let sent = credentials(headers, "basic").ok_or("the request has no basic authentication")?;
            let sent = STANDARD.decode(sent).unwrap_or_default();
            let colon = sent.iter().position(|byte| *byte == b':').unwrap_or(sent.len());
            let (name, rest) = sent.split_at(colon);
            let is_user = is_equal(name, user.as_bytes());
            let is_password = is_equal(&Digest::of(rest.get(1..).unwrap_or_default()).0, password.as_slice());
            if is_user && is_password { Ok(()) } else { Err("the user or the password is wrong".to_owned()) }
        }
        WebhookAuth::Header { name, value } => {
            let sent = headers.get(name.as_str()).ok_or_else(|| format!("the request has no header `{name}`"))?;
            let is_right = is_equal(&Digest::of(sent.as_bytes()).0, value.as_slice());
            if is_right { Ok(()) } else { Err(format!("the value of `{name}` is wrong")) }
        }
        WebhookAuth::Hmac { header, key } => {
            signature::check(webhook.options.sender, (header, key.as_slice()), (call, body), now)
        }
        WebhookAuth::Jwt { key, audience } => {
            let token = credentials(headers, "bearer").ok_or("the request has no bearer token")?;
            check_token(token, key.as_slice(), audience.as_deref(), now).map_err(str::to_owned)
        }
    }
}

fn is_equal(one: &[u8], other: &[u8]) -> bool {
    verify_slices_are_equal(one, other).is_ok()
}

/// The credentials in `Authorization` for `scheme`, which is in lower case.
fn credentials<'a>(headers: &'a HeaderMap, scheme: &str) -> Option<&'a str> {
    let (sent, credentials) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    sent.eq_ignore_ascii_case(scheme).then(|| credentials.trim())
}

/// Checks a JSON Web Token with HS256 (RFC 7519).
fn check_token(token: &str, key: &[u8], audience: Option<&str>, now: Timestamp) -> Result<(), &'static str> {
    // `jsonwebtoken::decode` would refuse the header of senders that write `kid` as a number.
    let (signed, signature) = token.rsplit_once('.').ok_or(MALFORMED)?;
    let head = URL_SAFE_NO_PAD.decode(signed.split_once('.').ok_or(MALFORMED)?.0).map_err(|_| MALFORMED)?;
    if serde_json::from_slice::<Value>(&head).map_err(|_| MALFORMED)?["alg"] != "HS256" {
        return Err("the token is not signed with HS256");
    }
    let verify = |key: DecodingKey| crypto::verify(signature, signed.as_bytes(), &key, Algorithm::HS256);
    if !DecodingKey::from_secret(key).and_then(verify).map_err(|_| MALFORMED)? {
        return Err("the signature of the token is wrong");
    }
    let claims: Value = dangerous::insecure_decode_claims(token).map_err(|_| MALFORMED)?;
    let time = |name: &str| match &claims[name] {
        Value::Null => Ok(None),
        time => time.as_f64().map(Some).ok_or(MALFORMED),
    };
    let now = Duration::from_millis(now.0).as_secs_f64();
    if time("exp")?.is_some_and(|end| now >= end + CLOCK_DIFFERENCE) {
        return Err("the token has expired");
    }
    if time("nbf")?.is_some_and(|start| now + CLOCK_DIFFERENCE < start) {
        return Err("the token is not valid yet");
    }
    let is_audience = |one: &Value| one.as_str() == audience;
    let is_for_us = match &claims["aud"] {
        _ if audience.is_none() => true,
        Value::Array(all) => all.iter().any(is_audience),
        one => is_audience(one),
    };
    if is_for_us { Ok(()) } else { Err("the token is for another audience") }
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::hmac;
    use axum::http::HeaderValue;
    use fleet_store::Payload;
    use serde_json::json;

    use super::*;
    use crate::request::tests::{call, webhook};

    const BODY: &[u8] = br#"{"order":7}"#;
    const NOW: Timestamp = Timestamp(1_800_000_000_000);

    fn digest(secret: &str) -> Payload {
        Payload::from(Digest::of(secret.as_bytes()).0.to_vec())
    }

    fn sign(key: &str, data: &[u8]) -> Vec<u8> {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()), data).as_ref().to_vec()
    }

    fn hex(bytes: &[u8]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// Checks a request with one header. Returns the reason of a refusal.
    fn refusal(auth: &WebhookAuth, name: &'static str, value: &str) -> Option<String> {
        let value = HeaderValue::from_str(value).expect("a value");
        let call = HookCall { headers: HeaderMap::from_iter([(name.parse().expect("a name"), value)]), ..call(&[]) };
        check(&Webhook { auth: auth.clone(), ..webhook() }, &call, BODY, NOW).err()
    }

    /// Checks `cases` (header value, part of the reason or `None`) for the header `name`.
    fn check_all(auth: &WebhookAuth, name: &'static str, cases: &[(&str, Option<&str>)]) {
        for (value, expected) in cases {
            let refusal = refusal(auth, name, value);
            let is_expected = match (&refusal, expected) {
                (Some(reason), Some(part)) => reason.contains(part),
                (None, None) => true,
                _ => false,
            };
            assert!(is_expected, "{name}: {value}: {refusal:?}");
        }
        let missing = refusal(auth, "accept", "*/*").expect("nothing identifies the caller");
        assert!(missing.contains("has no"), "{missing}");
    }

    #[test]
    fn basic_authentication_needs_user_and_password() {
        let auth = WebhookAuth::Basic { user: "ann".to_owned(), password: digest("a:b") };
        let basic = |text: &str| format!("Basic {}", STANDARD.encode(text));
        let wrong = Some("user or the password is wrong");
        check_all(
            &auth,
            "authorization",
            &[
                (basic("ann:a:b").as_str(), None),
                (basic("ann:a:b").replace("Basic", "bAsIc").as_str(), None),
                (basic("bob:a:b").as_str(), wrong),
                (basic("ann:a").as_str(), wrong),
                (basic("ann").as_str(), wrong),
                ("Basic %", wrong),
                ("Bearer x", Some("no basic")),
            ],
        );
    }

    #[test]
    fn secret_header_must_match() {
        let auth = WebhookAuth::Header { name: "x-api-key".to_owned(), value: digest("s3cret") };
        check_all(&auth, "x-api-key", &[("s3cret", None), ("S3cret", Some("is wrong")), ("", Some("is wrong"))]);
    }

    #[test]
    fn signature_covers_the_body_in_every_usual_form() {
        let auth = WebhookAuth::Hmac { header: "x-hub-signature-256".to_owned(), key: Payload::from("key") };
        let good = sign("key", BODY);
        let other = hex(&sign("key", b"{}"));
        let sha1 = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, b"key"), BODY);
        check_all(
            &auth,
            "x-hub-signature-256",
            &[
                (hex(&good).as_str(), None),
                (hex(&good).to_uppercase().as_str(), None),
                (format!("sha256={}", hex(&good)).as_str(), None),
                (STANDARD.encode(&good).as_str(), None),
                (format!("sha256={}", STANDARD.encode(&good)).as_str(), None),
                (format!("v1={other},v1={}", hex(&good)).as_str(), None),
                (format!("sha1={}", hex(sha1.as_ref())).as_str(), None),
                (other.as_str(), Some("does not match")),
                (hex(&good).get(..40).expect("it has 64"), Some("does not match")),
                (hex(&sign("other", BODY)).as_str(), Some("does not match")),
                (hex(&good).get(..60).expect("it has 64"), Some("does not match")),
                ("?", Some("hex or Base64")),
            ],
        );
    }

    fn token(head: &Value, claims: &Value, key: &str) -> String {
        let part = |value: &Value| URL_SAFE_NO_PAD.encode(value.to_string());
        let signed = format!("{}.{}", part(head), part(claims));
        format!("Bearer {signed}.{}", URL_SAFE_NO_PAD.encode(sign(key, signed.as_bytes())))
    }

    #[test]
    fn token_must_be_signed_valid_and_for_this_audience() {
        let auth = WebhookAuth::Jwt { key: Payload::from("key"), audience: Some("fleet".to_owned()) };
        let (head, now) = (json!({"alg": "HS256", "typ": "JWT"}), NOW.0 / 1_000);
        let with = |claims: Value| token(&head, &claims, "key");
        let none = token(&json!({"alg": "none"}), &json!({"aud": "fleet"}), "key");
        check_all(
            &auth,
            "authorization",
            &[
                (with(json!({"aud": "fleet", "exp": now + 5, "nbf": now - 5})).as_str(), None),
                (with(json!({"aud": ["other", "fleet"], "exp": now - 30})).as_str(), None),
                (with(json!({"aud": "fleet", "exp": now - 61})).as_str(), Some("expired")),
                (with(json!({"aud": "fleet", "nbf": now + 90})).as_str(), Some("not valid yet")),
                (with(json!({"aud": "fleet", "exp": "soon"})).as_str(), Some("not a JSON Web Token")),
                (with(json!({"aud": "other"})).as_str(), Some("another audience")),
                (with(json!({})).as_str(), Some("another audience")),
                (token(&head, &json!({"aud": "fleet"}), "other").as_str(), Some("signature of the token")),
                (token(&json!({"alg": "HS256", "kid": 1}), &json!({"aud": "fleet"}), "key").as_str(), None),
                (none.as_str(), Some("HS256")),
                ("Bearer a.b", Some("not a JSON Web Token")),
            ],
        );
        let any = WebhookAuth::Jwt { key: Payload::from("key"), audience: None };
        assert_eq!(refusal(&any, "authorization", &with(json!({"aud": "other"}))), None);
    }
}
