//! Selects the headers of a request that become part of its event. Pure.
//!
//! Jobs and events are visible to many people, and senders put secrets into headers of any name. So a header that may be a
//! secret stays out, unless an operator names it.

use std::borrow::Cow;

use axum::http::{HeaderMap, HeaderName};
use fleet_model::triggers::record::{Webhook, WebhookAuth};
use serde_json::{Map, Value};

/// Headers that describe the event, by the beginning of their names.
const BEGINNINGS: [&str; 5] = ["content-type", "user-agent", "x-", "ce-", "webhook-"];
/// The same by a word in their names, as in `Linear-Event`.
const EVENT_WORDS: [&str; 5] = ["delivery", "event", "hook", "topic", "webhook"];
/// A header with one of these in its name may be a secret, also within a word such as `apikey`.
const SECRET_PARTS: [&str; 10] =
    ["auth", "cookie", "credential", "hmac", "key", "password", "secret", "session", "signature", "token"];
/// Words that have such a part and mean no secret.
const HARMLESS_WORDS: [&str; 6] = ["author", "event-key", "keycloak", "partition-key", "partitionkey", "routing-key"];

/// The headers that describe the request, without secrets.
pub(super) fn selected(headers: &HeaderMap, webhook: &Webhook) -> Map<String, Value> {
    let secret = match &webhook.auth {
        WebhookAuth::Header { name, .. } | WebhookAuth::Hmac { header: name, .. } => name.as_str(),
        WebhookAuth::None | WebhookAuth::Basic { .. } | WebhookAuth::Jwt { .. } => "",
    };
    let is_kept = |name: &str| webhook.options.kept_headers.iter().any(|kept| kept == name);
    let is_selected = |name: &&str| *name != secret && (is_kept(name) || describes_event(name) && !may_be_secret(name));
    let value = |name: &str| {
        let values: Vec<Cow<'_, str>> =
            headers.get_all(name).iter().map(|value| String::from_utf8_lossy(value.as_bytes())).collect();
        Value::from(values.join(", "))
    };
    headers.keys().map(HeaderName::as_str).filter(is_selected).map(|name| (name.to_owned(), value(name))).collect()
}

fn describes_event(name: &str) -> bool {
    BEGINNINGS.iter().any(|beginning| name.starts_with(beginning))
        || name.split('-').any(|word| EVENT_WORDS.contains(&word))
}

fn may_be_secret(name: &str) -> bool {
    let rest = HARMLESS_WORDS.iter().fold(format!("-{name}-"), |name, word| name.replace(&format!("-{word}-"), "-"));
    SECRET_PARTS.iter().any(|part| rest.contains(part))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_events_pass_and_secrets_do_not() {
        let passes = |name: &str| describes_event(name) && !may_be_secret(name);
        let harmless = "x-event-key x-author x-routing-key x-keycloak-realm ce-partitionkey linear-event \
                        sentry-hook-resource aeg-event-type";
        assert_eq!(harmless.split(' ').find(|name| !passes(name)), None);
        let others = "x-authorization x-apikey x-functions-key x-author-token x-keycloak-secret sentry-hook-signature \
                      aeg-sas-key accept";
        assert_eq!(others.split(' ').find(|name| passes(name)), None);
    }
}
