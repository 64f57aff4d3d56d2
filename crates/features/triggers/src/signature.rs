//! Checks the HMAC of a request, over the text that its sender signs. Pure.
//!
//! A header may have several signatures while a sender changes its secret; one right one is enough. The length of a signature
//! tells its hash function.

use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use fleet_core::{Digest, Timestamp};
use fleet_http_server::hooks::HookCall;
use fleet_model::triggers::record::WebhookSender;

use super::content::{header_text, pairs};
use super::senders;
use super::senders::standard_header;

/// How far the signed time may be from the clock of this node, seconds. The libraries of the senders allow the same.
const TOLERANCE_SECONDS: u64 = 300;
/// Signatures of one header that are tried.
const SIGNATURES_MAX: usize = 8;
/// The prefixes of signatures of the body.
const BODY_PREFIXES: [&str; 5] = ["sha1=", "sha256=", "sha512=", "v1=", ""];

/// What a request claims.
struct Claim<'a> {
    /// The signatures, in hex or Base64.
    signatures: Vec<&'a str>,
    /// The signed text. If there are several, any of them counts.
    texts: Vec<Vec<u8>>,
    /// The signed time, seconds.
    time: Option<&'a str>,
}

/// Checks the signature in the header `name`.
///
/// # Errors
/// The reason, without any secret.
pub(super) fn check(
    sender: Option<WebhookSender>,
    (name, key): (&str, &[u8]),
    (call, body): (&HookCall, &[u8]),
    now: Timestamp,
) -> Result<(), String> {
    let is_standard = sender == Some(WebhookSender::Standard);
    let sent = if is_standard { standard_header(call, "signature") } else { header_text(&call.headers, name) };
    if sent.is_empty() {
        return Err(format!("the request has no header `{name}`"));
    }
    let claim = claim(sender, sent, call, body)?;
    let key =
        if is_standard { standard_key(key).ok_or("the secret of the webhook is not Base64")? } else { key.to_vec() };
    let signatures: Vec<Vec<u8>> =
        claim.signatures.iter().take(SIGNATURES_MAX).filter_map(|text| decode(text)).collect();
    if signatures.is_empty() && senders::signing_more_than_the_body(name).is_none() {
        return Err(format!("`{name}` has no signature in hex or Base64"));
    }
    let is_right = |signature: &Vec<u8>| {
        let algorithms = [hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, hmac::HMAC_SHA256, hmac::HMAC_SHA512];
        let algorithm = algorithms.into_iter().find(|one| one.digest_algorithm().output_len() == signature.len());
        let key = algorithm.map(|algorithm| hmac::Key::new(algorithm, &key));
        key.is_some_and(|key| claim.texts.iter().any(|text| hmac::verify(&key, text, signature).is_ok()))
    };
    if !signatures.iter().any(is_right) {
        return Err(mismatch(sender, name, call));
    }
    claim.time.map_or(Ok(()), |time| check_time(time, now))
}

fn mismatch(sender: Option<WebhookSender>, name: &str, call: &HookCall) -> String {
    let advice = match (sender, senders::signing_more_than_the_body(name)) {
        (Some(WebhookSender::Twilio), _) => format!(" and the address {}; check `node.public-url` too", call.url),
        (None, Some(likely)) => {
            format!("; this sender signs more, so run `fleetctl trigger set {} --sender {likely}`", call.name)
        }
        _ => String::new(),
    };
    format!("the signature in `{name}` does not match the body{advice}")
}

fn claim<'a>(
    sender: Option<WebhookSender>,
    sent: &'a str,
    call: &'a HookCall,
    body: &[u8],
) -> Result<Claim<'a>, String> {
    let items = |separator: char, prefix: &'a str| {
        sent.split(separator).filter_map(move |item| item.trim().strip_prefix(prefix))
    };
    let timed = |signatures, time: &'a str, before: String| Claim {
        signatures,
        texts: vec![[before.as_bytes(), body].concat()],
        time: Some(time),
    };
    Ok(match sender {
        Some(WebhookSender::Stripe) => {
            let time = items(',', "t=").next().unwrap_or_default();
            timed(items(',', "v1=").collect(), time, format!("{time}."))
        }
        Some(WebhookSender::Slack) => {
            let time = header_text(&call.headers, "x-slack-request-timestamp");
            timed(items(',', "v0=").collect(), time, format!("v0:{time}:"))
        }
        Some(WebhookSender::Standard) => {
            let (id, time) = (standard_header(call, "id"), standard_header(call, "timestamp"));
            timed(items(' ', "v1,").collect(), time, format!("{id}.{time}."))
        }
        Some(WebhookSender::Twilio) => Claim { signatures: vec![sent], texts: twilio_texts(call, body)?, time: None },
        _ => {
            let bare = |item: &'a str| BODY_PREFIXES.iter().find_map(|prefix| item.trim().strip_prefix(prefix));
            Claim { signatures: sent.split(',').filter_map(bare).collect(), texts: vec![body.to_vec()], time: None }
        }
    })
}

/// Twilio signs the address with the sorted fields of a form. For other bodies, the address has their digest. Some of its
/// services write the port and some do not.
fn twilio_texts(call: &HookCall, body: &[u8]) -> Result<Vec<Vec<u8>>, String> {
    let digest = pairs(call.query.as_bytes()).into_iter().find(|(name, _)| name == b"bodySHA256");
    let mut fields = match digest {
        Some((_, digest)) if digest == Digest::of(body).to_string().as_bytes() => Vec::new(),
        None if senders::is_form(call) || body.is_empty() => pairs(body),
        _ => return Err("the body is no form, and does not match the parameter `bodySHA256`".to_owned()),
    };
    fields.sort();
    fields.dedup();
    let fields: Vec<u8> = fields.into_iter().flat_map(|(name, value)| name.into_iter().chain(value)).collect();
    let (scheme, rest) = call.url.split_once("://").unwrap_or_default();
    let (host, path) = rest.split_once('/').unwrap_or_default();
    let other = match host.rsplit_once(':') {
        Some((name, port)) if port.parse::<u16>().is_ok() => name.to_owned(),
        _ => format!("{host}:443"),
    };
    let query = if call.query.is_empty() { String::new() } else { format!("?{}", call.query) };
    Ok([host, &other].map(|host| [format!("{scheme}://{host}/{path}{query}").as_bytes(), &fields].concat()).to_vec())
}

/// Refuses a request that somebody has recorded and sends again.
fn check_time(time: &str, now: Timestamp) -> Result<(), String> {
    let seconds: u64 = time.parse().map_err(|_| "the request has no signed time")?;
    if seconds.abs_diff(now.0 / 1_000) <= TOLERANCE_SECONDS {
        return Ok(());
    }
    Err(format!("the signed time is more than {TOLERANCE_SECONDS} s from the clock of this node"))
}

/// The bytes in hex or Base64. No signature in Base64 has only hex digits, because it ends with `=`.
fn decode(text: &str) -> Option<Vec<u8>> {
    let digits: Option<Vec<u32>> = text.chars().map(|digit| digit.to_digit(16)).collect();
    match digits.filter(|digits| digits.len() % 2 == 0) {
        Some(digits) => digits.chunks(2).map(|pair| u8::try_from(pair[0] * 16 + pair[1]).ok()).collect(),
        None => STANDARD.decode(text).ok(),
    }
}

/// The key in a secret of Standard Webhooks: Base64, usually after `whsec_`.
pub fn standard_key(secret: &[u8]) -> Option<Vec<u8>> {
    let secret = std::str::from_utf8(secret).ok()?.trim_end_matches('=');
    STANDARD_NO_PAD.decode(secret.strip_prefix("whsec_").unwrap_or(secret)).ok().filter(|key| !key.is_empty())
}

/// The proof that the receiver knows the secret, for the handshake of Standard Webhooks.
pub(super) fn standard_proof(secret: &[u8], challenge: &str) -> Option<String> {
    let sign = |key: &[u8], text: &str| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes());
    Some(format!("v1,{}", STANDARD.encode(sign(sign(&standard_key(secret)?, "wev-v1").as_ref(), challenge))))
}
