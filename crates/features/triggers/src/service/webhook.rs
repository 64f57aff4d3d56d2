//! The settings of webhooks, as messages and as stored. Pure.

use axum::http::HeaderName;
use fleet_core::limits::WEBHOOK_BODY_BYTES_MAX;
use fleet_core::{Digest, Error};
use fleet_model::triggers::record::{Webhook, WebhookAuth, WebhookOptions, WebhookSender};
use fleet_operations::triggers::Settings;
use fleet_protocol::pb::v1;
use fleet_store::Payload;

use super::settings::{items, refused};
use crate::senders::{PRESETS, Preset, signs_its_id};
use crate::signature::standard_key;

const METHODS: [&str; 7] = ["GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS"];
/// The methods that only test the address.
const PROBES: [&str; 2] = ["HEAD", "OPTIONS"];
const NO_SENDER: &str = "none";
/// The headers that can have a credential of the fleet.
const CREDENTIAL_HEADERS: [&str; 3] = ["authorization", "cookie", "x-api-key"];

/// `changes` to the settings `base`, with those that follow from them.
///
/// # Errors
/// `InvalidInput` if they contradict each other, or would open the webhook to everybody as a side effect.
pub(super) fn with_implied(
    mut changes: v1::TriggerSettings,
    base: &v1::TriggerSettings,
) -> Result<v1::TriggerSettings, Error> {
    let contradicts = |preset: &Preset| {
        changes.auth.as_ref().is_some_and(|auth| auth != preset.auth)
            || changes.header.as_ref().is_some_and(|header| !header.eq_ignore_ascii_case(preset.header))
    };
    match preset(changes.sender.as_deref())? {
        Some(preset) if contradicts(preset) => {
            return Err(refused(format!("`--sender {}` sets `--auth` and `--header` itself", preset.name)));
        }
        Some(preset) => {
            (changes.auth, changes.header) = (Some(preset.auth.to_owned()), Some(preset.header.to_owned()));
            changes.public = changes.public.or((changes.sender != base.sender).then_some(true));
        }
        None if preset(base.sender.as_deref())?.is_some_and(contradicts) => changes.sender = Some(NO_SENDER.to_owned()),
        None => {}
    }
    let sender = preset(changes.sender.as_deref().or(base.sender.as_deref()))?;
    let has_own_header =
        changes.delivery_header.as_ref().is_some_and(|name| !name.eq_ignore_ascii_case(Settings::DELIVERY_HEADER));
    if let Some(preset) = sender.filter(|preset| has_own_header && signs_its_id(preset.sender)) {
        return Err(refused(format!(
            "{} signs the id of a delivery, so `--delivery-header` has no effect",
            preset.name
        )));
    }
    let loses_secret = changes.auth.as_deref() == Some("none") && changes.auth != base.auth;
    if loses_secret && base.public == Some(true) && changes.public.is_none() {
        let error = refused("the webhook is public, so anybody could call it without a secret");
        return Err(error.with_next_step("Set `--public` again to confirm that, or set it to false."));
    }
    changes.wait = changes.wait.or(changes.custom_response.filter(|is_custom| *is_custom));
    Ok(changes)
}

fn preset(name: Option<&str>) -> Result<Option<&'static Preset>, Error> {
    let Some(name) = name.filter(|name| *name != NO_SENDER) else { return Ok(None) };
    let unknown = || refused(format!("`--sender` must be one of {}, or {NO_SENDER}", Settings::SENDERS.join(", ")));
    PRESETS.iter().find(|preset| preset.name == name).map(Some).ok_or_else(unknown)
}

fn header_name(name: &str) -> Result<String, Error> {
    let parsed = name.trim().parse::<HeaderName>();
    parsed.map(|name| name.to_string()).map_err(|_| refused(format!("`{name}` is not a name of a header")))
}

/// The webhook with these `settings`. `known` is the one that they change.
///
/// # Errors
/// `InvalidInput` that names the setting and a correct value.
pub(super) fn stored(settings: &v1::TriggerSettings, known: Option<&Webhook>) -> Result<Webhook, Error> {
    let mut methods: Vec<String> =
        items(settings.methods.as_deref()).iter().map(|method| method.to_ascii_uppercase()).collect();
    if let Some(method) = methods.iter().find(|method| !METHODS.contains(&method.as_str())) {
        return Err(refused(format!("`{method}` is not one of {}", METHODS.join(", "))));
    }
    let probes: Vec<String> = methods.extract_if(.., |method| PROBES.contains(&method.as_str())).collect();
    if methods.is_empty() {
        methods.push(Settings::METHOD.to_owned());
    }
    let largest = WEBHOOK_BODY_BYTES_MAX as u64;
    let body_bytes_max = settings.body_bytes_max.unwrap_or(largest);
    if !(1..=largest).contains(&body_bytes_max) {
        return Err(refused(format!("the largest body must be 1 to {largest} bytes, not {body_bytes_max}")));
    }
    let (options, auth) = (options(settings, probes)?, auth(settings, known.map(|known| &known.auth))?);
    if let (Some(WebhookSender::Standard), WebhookAuth::Hmac { key, .. }) = (options.sender, &auth) {
        standard_key(key.as_slice()).ok_or_else(|| refused("the secret for `standard` is `whsec_` and Base64"))?;
    }
    Ok(Webhook {
        methods,
        auth,
        options,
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
            return Err(refused(match settings.sender.as_deref().filter(|sender| *sender != NO_SENDER) {
                Some(sender) => format!("`--secret` must be the secret that {sender} shows for this webhook"),
                None => format!("`{kind}` needs a secret"),
            }));
        }
        _ => return Err(refused("callers must identify themselves by `basic`, `header`, `hmac` or `jwt`, or `none`")),
    })
}

fn options(settings: &v1::TriggerSettings, probes: Vec<String>) -> Result<WebhookOptions, Error> {
    let kept_headers: Vec<String> =
        items(settings.keep_headers.as_deref()).iter().map(|name| header_name(name)).collect::<Result<_, _>>()?;
    if let Some(name) = kept_headers.iter().find(|name| CREDENTIAL_HEADERS.contains(&name.as_str())) {
        return Err(refused(format!("`{name}` can have a credential of the caller, so no job gets it")));
    }
    let has_custom_response = settings.custom_response.unwrap_or_default();
    if has_custom_response && settings.wait != Some(true) {
        return Err(refused("`--custom-response` needs `--wait`"));
    }
    let passes_body = match settings.input.as_deref().unwrap_or(Settings::EVENTS) {
        Settings::EVENTS => false,
        Settings::BODY => true,
        _ => return Err(refused("`--input` must be `events` or `body`")),
    };
    let sender = preset(settings.sender.as_deref())?.map(|preset| preset.sender);
    let is_public = settings.public.unwrap_or_default();
    Ok(WebhookOptions { is_public, sender, passes_body, has_custom_response, kept_headers, probes })
}

/// The `common` settings of triggers with those of `webhook`, without its secret.
pub(super) fn message(webhook: &Webhook, common: v1::TriggerSettings) -> v1::TriggerSettings {
    let (auth, header, audience) = match &webhook.auth {
        WebhookAuth::None => ("none", None, None),
        WebhookAuth::Basic { .. } => ("basic", None, None),
        WebhookAuth::Header { name, .. } => ("header", Some(name.clone()), None),
        WebhookAuth::Hmac { header, .. } => ("hmac", Some(header.clone()), None),
        WebhookAuth::Jwt { audience, .. } => ("jwt", None, audience.clone()),
    };
    let options = &webhook.options;
    v1::TriggerSettings {
        source: Some("webhook".to_owned()),
        methods: Some([webhook.methods.as_slice(), &options.probes].concat().join(",")),
        auth: Some(auth.to_owned()),
        header,
        audience,
        body_bytes_max: Some(webhook.body_bytes_max),
        wait: Some(webhook.waits),
        delivery_header: Some(webhook.delivery_header.clone()),
        public: Some(options.is_public),
        sender: PRESETS
            .iter()
            .find(|preset| Some(preset.sender) == options.sender)
            .map(|preset| preset.name.to_owned()),
        input: Some(if options.passes_body { Settings::BODY } else { Settings::EVENTS }.to_owned()),
        custom_response: Some(options.has_custom_response),
        keep_headers: Some(options.kept_headers.join(",")),
        ..common
    }
}
