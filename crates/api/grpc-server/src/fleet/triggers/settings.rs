//! The settings of triggers, as messages and as stored. Pure.

use axum::http::HeaderName;
use fleet_core::limits::WEBHOOK_BODY_BYTES_MAX;
use fleet_core::{Digest, Error, ErrorKind, Timestamp};
use fleet_operations::triggers::Settings;
use fleet_protocol::pb::v1;
use fleet_store::record::{FileWatch, Payload, Trigger, TriggerSource, TriggerStats, Webhook, WebhookAuth};
use fleet_workflow::cloud_event::{ALERT_TYPES, APPROVAL_TYPES, EVENT_TYPE_BYTES_MAX, TRIGGER_TYPES};

use crate::fleet::{NAME_BYTES_MAX, is_name};

/// Longest text of another setting, bytes.
const TEXT_BYTES_MAX: usize = 4_096;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
const METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];
/// The types of the site's own events begin with these.
const RESERVED_TYPES: [&str; 3] = ["io.serverlessworkflow.", APPROVAL_TYPES, ALERT_TYPES];

fn refused(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

/// Checks the name of a trigger, which is part of its address.
///
/// # Errors
/// `InvalidInput` with the allowed names.
pub(super) fn check_name(name: &str) -> Result<(), Error> {
    if is_name(name) {
        return Ok(());
    }
    Err(refused(format!(
        "the name must have 1 to {NAME_BYTES_MAX} of a-z, 0-9, `-`, `_` and `.`, and begin with a letter or digit"
    )))
}

/// Whether two triggers have the same settings.
pub(super) fn are_same(one: &Trigger, other: &Trigger) -> bool {
    (&one.source, &one.event_type, one.cooldown_ms) == (&other.source, &other.event_type, other.cooldown_ms)
}

/// A trigger with the settings of `known` and the `changes` to them.
///
/// # Errors
/// `InvalidInput` that names the setting and a correct value.
pub(super) fn stored(
    id: u128,
    name: &str,
    known: Option<&Trigger>,
    changes: &v1::TriggerSettings,
) -> Result<Trigger, Error> {
    let (base, auth) = match known {
        Some(known) => (message(known), auth_of(known)),
        None => (v1::TriggerSettings::default(), None),
    };
    if known.is_some() && changes.source.is_some() && changes.source != base.source {
        return Err(refused("a webhook cannot become a file trigger, or the reverse; create another trigger"));
    }
    let settings = merged(base, changes.clone());
    let is_webhook = match settings.source.as_deref() {
        Some("webhook") => true,
        Some("files") => false,
        _ => return Err(refused("name its source: a webhook or files")),
    };
    if let Some(flag) = misplaced(changes, is_webhook) {
        let kind = if is_webhook { "file triggers" } else { "webhooks" };
        return Err(refused(format!("{flag} is a setting of {kind}")));
    }
    check_limits(changes)?;
    let source = if is_webhook {
        TriggerSource::Webhook(webhook(&settings, auth)?)
    } else {
        TriggerSource::Files(files(&settings)?)
    };
    Ok(Trigger {
        id,
        source,
        event_type: event_type(name, settings.event_type)?,
        schedule: None,
        is_disabled: false,
        cooldown_ms: settings.cooldown_ms.unwrap_or_default(),
        created_at: Timestamp::default(),
        changed_at: Timestamp::default(),
        stats: TriggerStats::default(),
    })
}

fn auth_of(trigger: &Trigger) -> Option<&WebhookAuth> {
    match &trigger.source {
        TriggerSource::Webhook(webhook) => Some(&webhook.auth),
        TriggerSource::Files(_) => None,
    }
}

/// `base` with the settings that `changes` has.
fn merged(base: v1::TriggerSettings, changes: v1::TriggerSettings) -> v1::TriggerSettings {
    // Another kind of authentication has another header.
    let header = if changes.auth.is_some() && changes.auth != base.auth { None } else { base.header };
    v1::TriggerSettings {
        source: changes.source.or(base.source),
        event_type: changes.event_type.or(base.event_type),
        cooldown_ms: changes.cooldown_ms.or(base.cooldown_ms),
        methods: changes.methods.or(base.methods),
        auth: changes.auth.or(base.auth),
        secret: changes.secret,
        header: changes.header.or(header),
        audience: changes.audience.or(base.audience),
        body_bytes_max: changes.body_bytes_max.or(base.body_bytes_max),
        wait: changes.wait.or(base.wait),
        delivery_header: changes.delivery_header.or(base.delivery_header),
        directory: changes.directory.or(base.directory),
        patterns: changes.patterns.or(base.patterns),
        recursive: changes.recursive.or(base.recursive),
        tags: changes.tags.or(base.tags),
        stable_ms: changes.stable_ms.or(base.stable_ms),
        shared: changes.shared.or(base.shared),
    }
}

/// The flag of the first of `changes` that only the other kind of trigger has.
fn misplaced(changes: &v1::TriggerSettings, is_webhook: bool) -> Option<&'static str> {
    let of_webhooks = [
        ("`--method`", changes.methods.is_some()),
        ("`--auth`", changes.auth.is_some()),
        ("`--secret`", changes.secret.is_some()),
        ("`--header`", changes.header.is_some()),
        ("`--audience`", changes.audience.is_some()),
        ("`--max-body`", changes.body_bytes_max.is_some()),
        ("`--wait`", changes.wait.is_some()),
        ("`--delivery-header`", changes.delivery_header.is_some()),
    ];
    let of_files = [
        ("`--files`", changes.directory.is_some()),
        ("`--pattern`", changes.patterns.is_some()),
        ("`--recursive`", changes.recursive.is_some()),
        ("`--tag`", changes.tags.is_some()),
        ("`--stable`", changes.stable_ms.is_some()),
        ("`--shared`", changes.shared.is_some()),
    ];
    let others = if is_webhook { of_files.as_slice() } else { of_webhooks.as_slice() };
    others.iter().find(|(_, is_set)| *is_set).map(|(flag, _)| *flag)
}

/// Refuses texts and times that are too long.
fn check_limits(changes: &v1::TriggerSettings) -> Result<(), Error> {
    let texts = [
        ("`--method`", &changes.methods),
        ("`--secret`", &changes.secret),
        ("`--header`", &changes.header),
        ("`--audience`", &changes.audience),
        ("`--delivery-header`", &changes.delivery_header),
        ("`--files`", &changes.directory),
        ("`--pattern`", &changes.patterns),
        ("`--tag`", &changes.tags),
    ];
    let is_long = |text: &Option<String>| text.as_ref().is_some_and(|text| text.len() > TEXT_BYTES_MAX);
    if let Some((flag, _)) = texts.into_iter().find(|(_, text)| is_long(text)) {
        return Err(refused(format!("{flag} has more than {TEXT_BYTES_MAX} bytes")));
    }
    if changes.cooldown_ms.is_some_and(|cooldown_ms| cooldown_ms > 365 * DAY_MS) {
        return Err(refused("the cooldown can be at most 365 days"));
    }
    if changes.stable_ms.is_some_and(|stable_ms| stable_ms > DAY_MS) {
        return Err(refused("a file can have to stay the same for at most 1 day"));
    }
    Ok(())
}

fn event_type(name: &str, given: Option<String>) -> Result<String, Error> {
    let event_type = given.filter(|given| !given.is_empty()).unwrap_or_else(|| format!("{TRIGGER_TYPES}{name}"));
    // Schedules find their events by such types without a search.
    let is_literal = event_type.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-:/".contains(&byte));
    if !is_literal || event_type.len() > EVENT_TYPE_BYTES_MAX {
        let message = format!("an event type has 1 to {EVENT_TYPE_BYTES_MAX} letters, digits and `._-:/`");
        return Err(refused(message));
    }
    if let Some(reserved) = RESERVED_TYPES.iter().find(|reserved| event_type.starts_with(**reserved)) {
        return Err(refused(format!("event types that begin with `{reserved}` belong to jobs, approvals and alerts")));
    }
    Ok(event_type)
}

/// The items of a list with commas.
fn items(list: Option<&str>) -> Vec<String> {
    let items = list.unwrap_or_default().split(',').map(str::trim).filter(|item| !item.is_empty());
    items.map(str::to_owned).collect()
}

fn header_name(name: &str) -> Result<String, Error> {
    let parsed = name.trim().parse::<HeaderName>();
    parsed.map(|name| name.to_string()).map_err(|_| refused(format!("`{name}` is not a name of a header")))
}

fn webhook(settings: &v1::TriggerSettings, known: Option<&WebhookAuth>) -> Result<Webhook, Error> {
    let mut methods: Vec<String> =
        items(settings.methods.as_deref()).iter().map(|method| method.to_ascii_uppercase()).collect();
    if methods.is_empty() {
        methods.push(Settings::METHOD.to_owned());
    }
    if let Some(method) = methods.iter().find(|method| !METHODS.contains(&method.as_str())) {
        return Err(refused(format!("`{method}` is not one of {}", METHODS.join(", "))));
    }
    let largest = WEBHOOK_BODY_BYTES_MAX as u64;
    let body_bytes_max = settings.body_bytes_max.unwrap_or(largest);
    if !(1..=largest).contains(&body_bytes_max) {
        return Err(refused(format!("the largest body must be 1 to {largest} bytes, not {body_bytes_max}")));
    }
    Ok(Webhook {
        methods,
        auth: auth(settings, known)?,
        body_bytes_max,
        waits: settings.wait.unwrap_or_default(),
        delivery_header: header_name(settings.delivery_header.as_deref().unwrap_or(Settings::DELIVERY_HEADER))?,
    })
}

/// The authentication in `settings`. Without a new secret, the `known` one stays. An empty one is an error, for example of a
/// script whose variable is not set.
fn auth(settings: &v1::TriggerSettings, known: Option<&WebhookAuth>) -> Result<WebhookAuth, Error> {
    let known = known.filter(|_| settings.secret.is_none());
    let header = |default| header_name(settings.header.as_deref().unwrap_or(default));
    let audience = || settings.audience.clone().filter(|audience| !audience.is_empty());
    let digest = |secret: &str| Payload::from(Digest::of(secret.as_bytes()).0.to_vec());
    let key = |secret: &str| Payload::from(secret.as_bytes().to_vec());
    let secret = settings.secret.as_deref().filter(|secret| !secret.is_empty());
    Ok(match (settings.auth.as_deref().unwrap_or_default(), secret, known) {
        ("none", None, _) => WebhookAuth::None,
        ("none", Some(_), _) => return Err(refused("`none` has no secret")),
        ("basic", Some(secret), _) => {
            let parts = secret.split_once(':').filter(|(user, password)| !user.is_empty() && !password.is_empty());
            let (user, password) = parts.ok_or_else(|| refused("the secret for `basic` is USER:PASSWORD"))?;
            WebhookAuth::Basic { user: user.to_owned(), password: digest(password) }
        }
        ("basic", None, Some(known @ WebhookAuth::Basic { .. })) => known.clone(),
        ("header", Some(value), _) => WebhookAuth::Header { name: header("x-api-key")?, value: digest(value) },
        ("header", None, Some(WebhookAuth::Header { value, .. })) => {
            WebhookAuth::Header { name: header("x-api-key")?, value: value.clone() }
        }
        ("hmac", Some(secret), _) => WebhookAuth::Hmac { header: header("x-hub-signature-256")?, key: key(secret) },
        ("hmac", None, Some(WebhookAuth::Hmac { key, .. })) => {
            WebhookAuth::Hmac { header: header("x-hub-signature-256")?, key: key.clone() }
        }
        ("jwt", Some(secret), _) => WebhookAuth::Jwt { key: key(secret), audience: audience() },
        ("jwt", None, Some(WebhookAuth::Jwt { key, .. })) => {
            WebhookAuth::Jwt { key: key.clone(), audience: audience() }
        }
        (kind @ ("basic" | "header" | "hmac" | "jwt"), None, _) => {
            return Err(refused(format!("`{kind}` needs a secret")));
        }
        _ => return Err(refused("callers must identify themselves by `basic`, `header`, `hmac` or `jwt`, or `none`")),
    })
}

fn files(settings: &v1::TriggerSettings) -> Result<FileWatch, Error> {
    let directory = settings.directory.clone().unwrap_or_default();
    if !directory.starts_with('/') || directory.contains(char::is_control) {
        return Err(refused(format!("`{directory}` is not the absolute path of a directory, such as /data/in")));
    }
    let mut patterns = items(settings.patterns.as_deref());
    if patterns.is_empty() {
        patterns.push(Settings::PATTERN.to_owned());
    }
    let is_wrong = |character: char| character == '/' || character.is_control();
    if let Some(pattern) = patterns.iter().find(|pattern| pattern.contains(is_wrong)) {
        return Err(refused(format!("`{pattern}` is not a pattern for names of files, such as *.csv")));
    }
    let mut tags = items(settings.tags.as_deref());
    tags.sort();
    tags.dedup();
    Ok(FileWatch {
        directory,
        patterns,
        is_recursive: settings.recursive.unwrap_or_default(),
        tags,
        stable_ms: settings.stable_ms.unwrap_or(Settings::STABLE_MS),
        is_shared: settings.shared.unwrap_or_default(),
    })
}

/// The message for stored settings, without secrets.
pub(super) fn message(trigger: &Trigger) -> v1::TriggerSettings {
    let common = v1::TriggerSettings {
        event_type: Some(trigger.event_type.clone()),
        cooldown_ms: Some(trigger.cooldown_ms),
        ..v1::TriggerSettings::default()
    };
    match &trigger.source {
        TriggerSource::Webhook(webhook) => {
            let (auth, header, audience) = match &webhook.auth {
                WebhookAuth::None => ("none", None, None),
                WebhookAuth::Basic { .. } => ("basic", None, None),
                WebhookAuth::Header { name, .. } => ("header", Some(name.clone()), None),
                WebhookAuth::Hmac { header, .. } => ("hmac", Some(header.clone()), None),
                WebhookAuth::Jwt { audience, .. } => ("jwt", None, audience.clone()),
            };
            v1::TriggerSettings {
                source: Some("webhook".to_owned()),
                methods: Some(webhook.methods.join(",")),
                auth: Some(auth.to_owned()),
                header,
                audience,
                body_bytes_max: Some(webhook.body_bytes_max),
                wait: Some(webhook.waits),
                delivery_header: Some(webhook.delivery_header.clone()),
                ..common
            }
        }
        TriggerSource::Files(files) => v1::TriggerSettings {
            source: Some("files".to_owned()),
            directory: Some(files.directory.clone()),
            patterns: Some(files.patterns.join(",")),
            recursive: Some(files.is_recursive),
            tags: Some(files.tags.join(",")),
            stable_ms: Some(files.stable_ms),
            shared: Some(files.is_shared),
            ..common
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(text: &str) -> Option<String> {
        Some(text.to_owned())
    }

    fn webhook(auth: &str, secret: &str) -> v1::TriggerSettings {
        v1::TriggerSettings {
            source: text("webhook"),
            auth: text(auth),
            secret: text(secret),
            ..v1::TriggerSettings::default()
        }
    }

    fn files() -> v1::TriggerSettings {
        v1::TriggerSettings { source: text("files"), directory: text("/in"), ..v1::TriggerSettings::default() }
    }

    #[test]
    fn defaults_are_stored_and_shown() {
        let trigger = stored(1, "orders", None, &webhook("hmac", "key")).unwrap();
        assert_eq!(trigger.event_type, "io.fleet.trigger.orders");
        let shown = message(&trigger);
        assert_eq!((shown.header.as_deref(), shown.secret), (Some("x-hub-signature-256"), None));
        assert_eq!((shown.methods.as_deref(), shown.body_bytes_max), (Some("POST"), Some(1 << 20)));
        let trigger = stored(1, "inbox", None, &files()).unwrap();
        let shown = message(&trigger);
        assert_eq!((shown.patterns.as_deref(), shown.stable_ms), (Some("*"), Some(Settings::STABLE_MS)));
        let again = stored(1, "inbox", Some(&trigger), &v1::TriggerSettings::default()).unwrap();
        assert!(are_same(&trigger, &again));
    }

    #[test]
    fn change_without_a_secret_keeps_it() {
        for (auth, secret) in [("basic", "ann:s"), ("header", "s"), ("hmac", "s"), ("jwt", "s")] {
            let known = stored(1, "a", None, &webhook(auth, secret)).unwrap();
            let slower = v1::TriggerSettings { cooldown_ms: Some(5), ..v1::TriggerSettings::default() };
            let changed = stored(1, "a", Some(&known), &slower).unwrap();
            assert_eq!((&changed.source, changed.cooldown_ms), (&known.source, 5), "{auth}");
            let renewed = v1::TriggerSettings { secret: text("ann:t"), ..v1::TriggerSettings::default() };
            assert!(!are_same(&known, &stored(1, "a", Some(&known), &renewed).unwrap()), "{auth}");
            let empty = v1::TriggerSettings { secret: text(""), ..v1::TriggerSettings::default() };
            assert!(stored(1, "a", Some(&known), &empty).is_err(), "{auth}: the old secret would stay");
            let open = v1::TriggerSettings { auth: text("none"), ..v1::TriggerSettings::default() };
            assert_eq!(message(&stored(1, "a", Some(&known), &open).unwrap()).auth.as_deref(), Some("none"));
        }
        let known = stored(1, "a", None, &webhook("header", "s")).unwrap();
        let other = v1::TriggerSettings { auth: text("hmac"), secret: text("s"), ..v1::TriggerSettings::default() };
        let header = message(&stored(1, "a", Some(&known), &other).unwrap()).header;
        assert_eq!(header.as_deref(), Some("x-hub-signature-256"), "not that of the former authentication");
    }

    #[test]
    fn invalid_settings_are_refused_with_a_correct_value() {
        let good = webhook("none", "");
        for (settings, part) in [
            (v1::TriggerSettings::default(), "a webhook or files"),
            (webhook("", ""), "`basic`, `header`, `hmac` or `jwt`"),
            (webhook("digest", "s"), "`basic`, `header`, `hmac` or `jwt`"),
            (webhook("hmac", ""), "needs a secret"),
            (webhook("none", "s"), "has no secret"),
            (webhook("basic", "ann"), "USER:PASSWORD"),
            (webhook("basic", "ann:"), "USER:PASSWORD"),
            (webhook("basic", ":"), "USER:PASSWORD"),
            (webhook("hmac", &"s".repeat(TEXT_BYTES_MAX + 1)), "`--secret` has more than 4096 bytes"),
            (v1::TriggerSettings { methods: text("post, trace"), ..good.clone() }, "`TRACE` is not one of"),
            (v1::TriggerSettings { body_bytes_max: Some(0), ..good.clone() }, "1 to 1048576"),
            (v1::TriggerSettings { delivery_header: text("a b"), ..good.clone() }, "not a name of a header"),
            (v1::TriggerSettings { event_type: text("a b"), ..good.clone() }, "an event type has"),
            (v1::TriggerSettings { event_type: text("io.serverlessworkflow.x"), ..good.clone() }, "belong to jobs"),
            (v1::TriggerSettings { event_type: text("io.fleet.approval.granted.v1"), ..good.clone() }, "approvals"),
            (v1::TriggerSettings { cooldown_ms: Some(366 * DAY_MS), ..good.clone() }, "at most 365 days"),
            (v1::TriggerSettings { directory: text("/in"), ..good }, "`--files` is a setting of file triggers"),
            (v1::TriggerSettings { body_bytes_max: Some(9), ..files() }, "`--max-body` is a setting of webhooks"),
            (v1::TriggerSettings { tags: Some("a,".repeat(TEXT_BYTES_MAX)), ..files() }, "`--tag` has more than"),
            (v1::TriggerSettings { stable_ms: Some(2 * DAY_MS), ..files() }, "at most 1 day"),
            (v1::TriggerSettings { directory: text("in"), ..files() }, "absolute path"),
            (v1::TriggerSettings { patterns: text("a/*.csv"), ..files() }, "*.csv"),
        ] {
            let error = stored(1, "a", None, &settings).expect_err(part);
            assert!(error.kind == ErrorKind::InvalidInput && error.message.contains(part), "{part}: {error}");
        }
    }

    #[test]
    fn name_is_part_of_an_address() {
        assert!(["orders", "a", "0.x_y-z"].iter().all(|name| check_name(name).is_ok()));
        let long = "a".repeat(NAME_BYTES_MAX + 1);
        assert!(["", ".", "..", "-a", "A", "a/b", "a b", "é", &long].iter().all(|name| check_name(name).is_err()));
    }
}
