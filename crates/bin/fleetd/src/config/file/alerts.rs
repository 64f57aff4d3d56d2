//! The section `alerts`: rule files and receivers. No problem quotes an address or a key.

use std::str::FromStr;
use std::time::Duration;

use fleet_alerts::incident::ESCALATIONS_MAX;
use fleet_alerts::notice::{Kind, Severity};
use fleet_alerts::rule::{self, Rule};
use fleet_alerts::settings::{AlertSettings, Email, PAGERDUTY_URL, Receiver, Target, check_receivers};
use reqwest::Url;
use serde_json::{Map, Value};

use super::Section;

const HTTP: [&str; 2] = ["https", "http"];

pub(super) fn read(mut alerts: Section<'_>) -> AlertSettings {
    let default = AlertSettings::default();
    let entries = match alerts.take("receivers") {
        Some(Value::Array(entries)) => entries,
        Some(other) => alerts.refuse("receivers", "a list of mappings", &other).unwrap_or_default(),
        None => Vec::new(),
    };
    let read = |(index, entry)| read_entry(&format!("alerts.receivers[{index}]"), entry, alerts.problems);
    let receivers: Vec<Receiver> = entries.into_iter().enumerate().filter_map(read).collect();
    alerts.problems.extend(check_receivers(&receivers).iter().map(|problem| format!("alerts.receivers: {problem}")));
    let link = alerts.has("link").then(|| address(&mut alerts, "link", HTTP)).flatten();
    let settings = AlertSettings {
        interval: alerts.number("interval-ms", 100, 600_000).map_or(default.interval, Duration::from_millis),
        no_leader: alerts.number("no-leader-ms", 1_000, 3_600_000).map_or(default.no_leader, Duration::from_millis),
        link: link.map(|link| link.as_str().trim_end_matches('/').to_owned()),
        rules: read_rules(&mut alerts),
        receivers,
    };
    alerts.finish();
    settings
}

/// The receiver that the site stores with these keys, or all their mistakes.
pub(crate) fn read_stored_receiver(entry: Map<String, Value>) -> Result<Receiver, Vec<String>> {
    let mut problems = Vec::new();
    read_entry("", Value::Object(entry), &mut problems).filter(|_| problems.is_empty()).ok_or(problems)
}

fn read_entry(path: &str, entry: Value, problems: &mut Vec<String>) -> Option<Receiver> {
    let mut entry = Section::new(path, entry, problems);
    let receiver = read_receiver(&mut entry)?;
    entry.finish();
    Some(receiver)
}

fn read_rules(alerts: &mut Section<'_>) -> Vec<Rule> {
    let (mut own, mut problems) = (Vec::new(), Vec::new());
    for file in alerts.strings("rules") {
        match std::fs::read(&file) {
            Ok(bytes) => own.extend(rule::parse_file(&file, &bytes, &mut problems)),
            Err(error) => problems.push(format!("cannot read {file}: {error}")),
        }
    }
    let rules = rule::combine(own, &alerts.strings("disabled"), &mut problems);
    alerts.problems.extend(problems.iter().map(|problem| format!("alerts.rules: {problem}")));
    rules
}

fn read_receiver(entry: &mut Section<'_>) -> Option<Receiver> {
    let type_name = required(entry, "type")?;
    let target = read_target(entry, &type_name);
    // PagerDuty wakes people up.
    let (severity, kinds) = match type_name.as_str() {
        "pagerduty" => (Severity::Critical, vec!["alert".to_owned(), "incident".to_owned()]),
        _ => (Severity::Info, Kind::ALL.map(|(name, _)| name.to_owned()).into()),
    };
    let kinds = if entry.has("kinds") { entry.strings_of("kinds", &Kind::ALL.map(|(name, _)| name)) } else { kinds };
    let lowest = entry.strings_of_one("severity", &["info", "warning", "critical"]);
    let escalation = entry.number("escalation", 0, ESCALATIONS_MAX.into());
    Some(Receiver {
        name: entry.string("name").unwrap_or(type_name),
        target: target?,
        severity: lowest.map_or(severity, |name| Severity::of_label(&name)),
        kinds: Kind::ALL
            .into_iter()
            .filter(|(name, _)| kinds.iter().any(|one| one == name))
            .map(|(_, kind)| kind)
            .collect(),
        escalation: escalation.and_then(|count| count.try_into().ok()).unwrap_or(0),
    })
}

fn read_target(entry: &mut Section<'_>, type_name: &str) -> Option<Target> {
    Some(match type_name {
        "webhook" => {
            let token = entry.string("token").map(|token| token.trim().to_owned());
            Target::Webhook { token, url: address(entry, "url", HTTP)? }
        }
        "slack" => Target::Slack { channel: entry.string("channel"), url: address(entry, "url", HTTP)? },
        "pagerduty" => {
            let url = if entry.has("url") { address(entry, "url", HTTP) } else { PAGERDUTY_URL.parse().ok() };
            Target::PagerDuty { key: required(entry, "routing-key")?, url: url? }
        }
        "email" => Target::Email(Box::new(read_email(entry)?)),
        _ => return wrong(entry, "type", "expected webhook, slack, email or pagerduty"),
    })
}

fn read_email(entry: &mut Section<'_>) -> Option<Email> {
    let url = address(entry, "url", ["smtps", "smtp"]);
    let from = required(entry, "from").and_then(|text| mailbox(entry, "from", &text));
    let is_single = entry.left.get("to").is_some_and(Value::is_string);
    let to = if is_single { entry.string("to").into_iter().collect() } else { entry.strings("to") };
    if to.is_empty() {
        return wrong(entry, "to", "expected a list of email addresses");
    }
    let to = to.iter().map(|text| mailbox(entry, "to", text)).collect::<Option<_>>();
    let uses_tls = entry.boolean("tls").unwrap_or(true);
    let login = match (entry.string("user"), entry.string("password")) {
        _ if url.as_ref().is_some_and(|url| !url.username().is_empty()) => {
            return wrong(entry, "url", "the login belongs in `user` and `password`");
        }
        (Some(user), Some(password)) => Some((user, password)),
        (None, None) => None,
        _ => return wrong(entry, "password", "`user` and `password` must be set together"),
    };
    Some(Email { url: url?, uses_tls, login, from: from?, to: to? })
}

fn mailbox<Mailbox: FromStr>(entry: &mut Section<'_>, key: &str, text: &str) -> Option<Mailbox> {
    text.trim().parse().ok().or_else(|| wrong(entry, key, "expected an email address such as `Ada <ada@example.com>`"))
}

fn address(section: &mut Section<'_>, key: &str, [secure, plain]: [&str; 2]) -> Option<Url> {
    let url = required(section, key)?.parse::<Url>().ok();
    let url = url.filter(|url| [secure, plain].contains(&url.scheme()) && url.has_host());
    url.or_else(|| wrong(section, key, &format!("expected an address that begins with {secure}:// or {plain}://")))
}

fn required(section: &mut Section<'_>, key: &str) -> Option<String> {
    let text = if section.has(key) { section.string(key)?.trim().to_owned() } else { String::new() };
    if text.is_empty() { wrong(section, key, "it is required") } else { Some(text) }
}

fn wrong<T>(section: &mut Section<'_>, key: &str, why: &str) -> Option<T> {
    let key = section.key(key);
    section.problems.push(format!("{key}: {why}"));
    None
}
