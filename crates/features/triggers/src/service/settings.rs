//! The settings of triggers, as messages and as stored. Pure.

use fleet_core::names::{NAME_BYTES_MAX, is_name};
use fleet_core::{Error, ErrorKind, Timestamp};
use fleet_model::triggers::record::{FileWatch, Trigger, TriggerSource, TriggerStats};
use fleet_operations::triggers::Settings;
use fleet_protocol::pb::v1;
use fleet_workflow::cloud_event::{ALERT_TYPES, APPROVAL_TYPES, EVENT_TYPE_BYTES_MAX, TRIGGER_TYPES};

use super::{form, mail, polling, webhook};

/// Longest text of another setting, bytes.
const TEXT_BYTES_MAX: usize = 4_096;
pub(super) const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// The types of the site's own events begin with these.
const RESERVED_TYPES: [&str; 3] = ["io.serverlessworkflow.", APPROVAL_TYPES, ALERT_TYPES];

pub(super) fn refused(message: impl Into<String>) -> Error {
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
    let mut source = other.source_at("");
    // Another caller may repeat the request.
    if let (TriggerSource::Poll(poll), Some(known)) = (&mut source, one.poll()) {
        poll.source.principal.clone_from(&known.source.principal);
    }
    (one.source_at(""), &one.event_type, one.cooldown_ms) == (source, &other.event_type, other.cooldown_ms)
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
    let base = known.map(message).unwrap_or_default();
    if known.is_some() && changes.source.is_some() && changes.source != base.source {
        return Err(refused(
            "a trigger cannot change between webhook, form, files, mail and polling; create another trigger",
        ));
    }
    let kind = changes.source.clone().or_else(|| base.source.clone()).unwrap_or_default();
    if !["webhook", "form", "files", "mail", "poll"].contains(&kind.as_str()) {
        return Err(refused("name its source: a form, a webhook, files, mail or polling"));
    }
    if let Some((flag, owners)) = misplaced(changes, &kind) {
        return Err(refused(format!("{flag} is a setting of {owners}")));
    }
    check_limits(changes)?;
    let settings = merged(webhook::with_implied(changes.clone(), &base)?, base);
    let source = match kind.as_str() {
        "webhook" => TriggerSource::Webhook(webhook::stored(&settings, known.and_then(Trigger::webhook))?),
        "form" => TriggerSource::Form(form::stored(&settings)?),
        "mail" => TriggerSource::Mail(mail::stored(&settings, known.and_then(Trigger::mail))?),
        "poll" => TriggerSource::Poll(Box::new(polling::stored(&settings, known.and_then(Trigger::poll))?)),
        _ => TriggerSource::Files(files(&settings)?),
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

/// `base` with the settings that `changes` has.
fn merged(changes: v1::TriggerSettings, base: v1::TriggerSettings) -> v1::TriggerSettings {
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
        public: changes.public.or(base.public),
        sender: changes.sender.or(base.sender),
        input: changes.input.or(base.input),
        custom_response: changes.custom_response.or(base.custom_response),
        keep_headers: changes.keep_headers.or(base.keep_headers),
        mail: changes.mail.or(base.mail),
        folder: changes.folder.or(base.folder),
        check_every_ms: changes.check_every_ms.or(base.check_every_ms),
        look_back_ms: changes.look_back_ms.or(base.look_back_ms),
        poll_file: changes.poll_file,
        poll: base.poll,
        item_key: changes.item_key.or(base.item_key),
        include_existing: changes.include_existing.or(base.include_existing),
        remember_ms: changes.remember_ms.or(base.remember_ms),
        per_hour: changes.per_hour.or(base.per_hour),
    }
}

/// The flag of the first of `changes` that a trigger of this `kind` does not have, and the triggers that have it.
fn misplaced(changes: &v1::TriggerSettings, kind: &str) -> Option<(&'static str, &'static str)> {
    let of_webhooks = [
        ("`--method`", changes.methods.is_some()),
        ("`--auth`", changes.auth.is_some()),
        ("`--secret`", changes.secret.is_some()),
        ("`--header`", changes.header.is_some()),
        ("`--audience`", changes.audience.is_some()),
        ("`--wait`", changes.wait.is_some()),
        ("`--delivery-header`", changes.delivery_header.is_some()),
        ("`--public`", changes.public.is_some()),
        ("`--sender`", changes.sender.is_some()),
        ("`--input`", changes.input.is_some()),
        ("`--custom-response`", changes.custom_response.is_some()),
        ("`--keep-header`", changes.keep_headers.is_some()),
    ];
    let of_files = [
        ("`--files`", changes.directory.is_some()),
        ("`--pattern`", changes.patterns.is_some()),
        ("`--recursive`", changes.recursive.is_some()),
        ("`--stable`", changes.stable_ms.is_some()),
        ("`--shared`", changes.shared.is_some()),
    ];
    let of_mail = [
        ("`--mail`", changes.mail.is_some()),
        ("`--folder`", changes.folder.is_some()),
        ("`--look-back`", changes.look_back_ms.is_some()),
    ];
    let of_polling = [
        ("`--poll`", changes.poll_file.is_some()),
        ("`--item-key`", changes.item_key.is_some()),
        ("`--include-existing`", changes.include_existing.is_some()),
        ("`--remember`", changes.remember_ms.is_some()),
    ];
    let of_forms = [("`--per-hour`", changes.per_hour.is_some())];
    let of_requests = [("`--max-body`", changes.body_bytes_max.is_some())];
    let of_waiting = [("`--cooldown`", changes.cooldown_ms.is_some_and(|cooldown_ms| cooldown_ms > 0))];
    let of_checks = [("`--check-every`", changes.check_every_ms.is_some())];
    let of_robots = [("`--tag`", changes.tags.is_some())];
    let groups = [
        (kind == "webhook", of_webhooks.as_slice(), "webhooks"),
        (kind == "form", of_forms.as_slice(), "forms"),
        (matches!(kind, "webhook" | "form"), of_requests.as_slice(), "webhooks and forms"),
        (kind != "form", of_waiting.as_slice(), "other triggers; a form has `--per-hour`"),
        (kind == "files", of_files.as_slice(), "file triggers"),
        (kind == "mail", of_mail.as_slice(), "mail triggers"),
        (kind == "poll", of_polling.as_slice(), "polling triggers"),
        (matches!(kind, "mail" | "poll"), of_checks.as_slice(), "mail triggers and polling triggers"),
        (matches!(kind, "files" | "mail"), of_robots.as_slice(), "file triggers and mail triggers"),
    ];
    let mut others = groups.into_iter().filter(|(is_own, ..)| !is_own);
    others.find_map(|(_, flags, owners)| flags.iter().find(|(_, is_set)| *is_set).map(|(flag, _)| (*flag, owners)))
}

/// Refuses texts and times that are too long.
fn check_limits(changes: &v1::TriggerSettings) -> Result<(), Error> {
    let texts = [
        ("`--method`", &changes.methods),
        ("`--secret`", &changes.secret),
        ("`--header`", &changes.header),
        ("`--audience`", &changes.audience),
        ("`--delivery-header`", &changes.delivery_header),
        ("`--keep-header`", &changes.keep_headers),
        ("`--files`", &changes.directory),
        ("`--pattern`", &changes.patterns),
        ("`--tag`", &changes.tags),
        ("`--item-key`", &changes.item_key),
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
pub(super) fn items(list: Option<&str>) -> Vec<String> {
    let items = list.unwrap_or_default().split(',').map(str::trim).filter(|item| !item.is_empty());
    items.map(str::to_owned).collect()
}

/// The patterns in a list with commas. `*.{csv,xml}` stands for two. Braces without a comma are part of the name.
fn patterns(list: &str) -> Result<Vec<String>, Error> {
    let (mut patterns, mut open, mut rest) = (Vec::new(), vec![String::new()], list);
    while let Some(letter) = rest.chars().next() {
        let group =
            rest.strip_prefix('{').and_then(|rest| rest.split_once('}')).filter(|(group, _)| group.contains(','));
        let (first, after) = rest.split_at(letter.len_utf8());
        let (choices, after) = group.unwrap_or((first, after));
        let bytes = |patterns: &[String]| patterns.iter().map(|pattern| pattern.len() + 1).sum::<usize>();
        if group.is_some()
            && (choices.contains('{') || bytes(&patterns) + bytes(&open) * choices.split(',').count() > TEXT_BYTES_MAX)
        {
            return Err(refused("`--pattern` has nested braces, or too many alternatives in braces"));
        }
        if letter == ',' {
            patterns.extend(std::mem::replace(&mut open, vec![String::new()]));
        } else {
            open = open
                .iter()
                .flat_map(|start| choices.split(',').map(move |choice| format!("{start}{choice}")))
                .collect();
        }
        rest = after;
    }
    let all = [patterns, open].concat().join(",");
    if all.len() > TEXT_BYTES_MAX {
        return Err(refused(format!("`--pattern` has more than {TEXT_BYTES_MAX} bytes with all its alternatives")));
    }
    Ok(items(Some(&all)))
}

/// The time between two checks, milliseconds.
pub(super) fn check_every_ms(settings: &v1::TriggerSettings, default_ms: u64) -> Result<u64, Error> {
    let check_every_ms = settings.check_every_ms.unwrap_or(default_ms);
    if !(1_000..=DAY_MS).contains(&check_every_ms) {
        return Err(refused("`--check-every` must be from 1 second to 1 day"));
    }
    Ok(check_every_ms)
}

/// The tags of the robots that watch, sorted.
pub(super) fn tags(settings: &v1::TriggerSettings) -> Vec<String> {
    let mut tags = items(settings.tags.as_deref());
    tags.sort();
    tags.dedup();
    tags
}

/// Whether `path` is absolute on Linux or on Windows. The node that watches it may have another system than this one.
fn is_absolute_somewhere(path: &str) -> bool {
    matches!(path.as_bytes(), [b'/', ..] | [b'\\', b'\\', ..] | [b'A'..=b'Z' | b'a'..=b'z', b':', b'/' | b'\\', ..])
}

fn files(settings: &v1::TriggerSettings) -> Result<FileWatch, Error> {
    let directory = settings.directory.clone().unwrap_or_default();
    if !is_absolute_somewhere(&directory) || directory.contains(char::is_control) {
        return Err(refused(format!("`{directory}` is not the absolute path of a directory, such as /data/in")));
    }
    let mut patterns = patterns(settings.patterns.as_deref().unwrap_or_default())?;
    if patterns.is_empty() {
        patterns.push(Settings::PATTERN.to_owned());
    }
    let is_wrong = |character: char| character == '/' || character.is_control();
    if let Some(pattern) = patterns.iter().find(|pattern| pattern.contains(is_wrong)) {
        return Err(refused(format!("`{pattern}` is not a pattern for names of files, such as *.csv")));
    }
    Ok(FileWatch {
        directory,
        patterns,
        is_recursive: settings.recursive.unwrap_or_default(),
        tags: tags(settings),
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
        TriggerSource::Webhook(own) => webhook::message(own, common),
        TriggerSource::Form(own) => form::message(own, common),
        TriggerSource::Mail(own) => mail::message(own, common),
        TriggerSource::Poll(own) => polling::message(own, common),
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
            (v1::TriggerSettings::default(), "a webhook, files, mail or polling"),
            (v1::TriggerSettings { folder: text("a"), ..files() }, "`--folder` is a setting of mail triggers"),
            (
                v1::TriggerSettings { source: text("mail"), mail: text("imaps://a"), ..Default::default() },
                "of a secret",
            ),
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
    fn sender_sets_the_authentication_and_makes_it_public() {
        let sender = |name: &str| v1::TriggerSettings { auth: None, sender: text(name), ..webhook("", "whsec_YQ") };
        let facts = |trigger: &Trigger| {
            let shown = message(trigger);
            (shown.sender.unwrap_or_default(), shown.header.unwrap_or_default(), shown.public.unwrap_or_default())
        };
        let stripe = stored(1, "a", None, &sender("stripe")).unwrap();
        assert_eq!(facts(&stripe), ("stripe".to_owned(), "stripe-signature".to_owned(), true));
        let change = |known: &Trigger, changes| stored(1, "a", Some(known), &changes);
        let closed = change(&stripe, v1::TriggerSettings { public: Some(false), ..Default::default() }).unwrap();
        assert!(are_same(&closed, &change(&closed, sender("stripe")).unwrap()), "a new secret does not open it");
        let plain = change(&stripe, webhook("header", "s")).unwrap();
        assert_eq!(facts(&plain), (String::new(), "x-api-key".to_owned(), true));
        let open = v1::TriggerSettings { secret: None, ..webhook("none", "") };
        assert!(change(&stripe, open.clone()).unwrap_err().message.contains("anybody"));
        assert!(change(&stripe, v1::TriggerSettings { public: Some(true), ..open }).is_ok());
        for (settings, part) in [
            (v1::TriggerSettings { delivery_header: text("x-id"), ..sender("stripe") }, "signs the id"),
            (sender("paypal"), "github, gitlab"),
            (v1::TriggerSettings { auth: text("basic"), ..sender("github") }, "sets `--auth` and `--header` itself"),
            (v1::TriggerSettings { secret: None, ..sender("slack") }, "secret that slack shows"),
            (v1::TriggerSettings { secret: text("whsec_!"), ..sender("standard") }, "Base64"),
            (v1::TriggerSettings { keep_headers: text("Cookie"), ..sender("github") }, "credential"),
            (v1::TriggerSettings { input: text("all"), ..sender("github") }, "`events` or `body`"),
            (
                v1::TriggerSettings { custom_response: Some(true), wait: Some(false), ..sender("github") },
                "needs `--wait`",
            ),
        ] {
            let error = stored(1, "a", None, &settings).expect_err(part);
            assert!(error.message.contains(part), "{part}: {error}");
        }
    }

    #[test]
    fn braces_in_patterns_are_alternatives() {
        let all = patterns("{a,b}-*.{csv,xml}, {id}.txt").unwrap();
        assert_eq!(all, ["a-*.csv", "a-*.xml", "b-*.csv", "b-*.xml", "{id}.txt"]);
        assert!(patterns("{a,{b,c}}").is_err() && patterns(&"{,}".repeat(40)).is_err());
    }

    #[test]
    fn name_is_part_of_an_address() {
        assert!(["orders", "a", "0.x_y-z"].iter().all(|name| check_name(name).is_ok()));
        let long = "a".repeat(NAME_BYTES_MAX + 1);
        assert!(["", ".", "..", "-a", "A", "a/b", "a b", "é", &long].iter().all(|name| check_name(name).is_err()));
    }
}
