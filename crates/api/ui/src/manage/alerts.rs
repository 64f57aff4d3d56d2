//! The page of alerts, with silences, receivers and rules; and the notices that other pages show.

use fleet_core::Error;
use fleet_operations::alerts::views::{Alert, AlertRule, AlertSeverity, AlertState, Announcement, Receiver, Silence};
use fleet_operations::output::time_ms;
use fleet_operations::{Nothing, alerts};
use maud::{Html, html};
use serde_json::{Map, json};

use super::{milliseconds_or_nothing, notifications, receivers};
use crate::action::{Action, Look};
use crate::page::Page;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, text, time};
use crate::visit::{SITE, Visit};

/// Firing alerts that the overview shows.
const SHOWN_MAX: usize = 3;

const SILENCE: Action = Action {
    fixable: &["matchers"],
    fields: &["matchers", "durationMs", "comment"],
    keywords: || {
        json!({
            "matchers": { "title": "Alerts", "description": "The name of an alert, or `LABEL=VALUE`. All lines must match." },
            "durationMs": { "title": "Length", "description": "The default is one hour." },
            "comment": { "title": "Reason", "description": "Others see it in the list of silences." },
        })
    },
    ..Action::new("alert_silence", &alerts::SILENCE, ["Silence", "Silence the alerts", "The alerts are silenced"])
};
const UNSILENCE: Action =
    Action::new("alert_unsilence", &alerts::UNSILENCE, ["End", "End the silence", "The silence has ended"]);
const ANNOUNCE: Action = Action {
    fields: &["text", "until"],
    ..Action::new("announce", &alerts::ANNOUNCE, ["Announce", "Announce", "The text is announced"])
};
const CLEAR: Action = Action::new(
    "announcement_clear",
    &alerts::ANNOUNCEMENT_CLEAR,
    ["Remove the announcement", "Remove the announcement", "The announcement is removed"],
);

pub(super) const ACTIONS: &[Action] = &[SILENCE, UNSILENCE, ANNOUNCE, CLEAR];

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let (found, rules, announcement, failures) = tokio::join!(
        Box::pin(visit.read(alerts::LIST, alerts::Listing { local: visit.trouble().is_some() })),
        Box::pin(visit.glance(alerts::RULES, Nothing {})),
        Box::pin(visit.glance(alerts::ANNOUNCEMENT_GET, Nothing {})),
        Box::pin(notifications::all(&visit)),
    );
    let found = found?;
    let title = match found.alerts.iter().filter(|alert| alert.state == AlertState::Firing).count() {
        0 => "No alert is firing".to_owned(),
        count => format!("{} firing", text::count(count, "alert")),
    };
    let buttons = html! {
        @if announcement.is_some_and(|announcement| announcement.text.is_some()) { (CLEAR.button(&visit, &[], Look::Plain)) }
        (ANNOUNCE.button(&visit, &[], Look::Plain))
        (SILENCE.labelled(&visit, "New silence", &[], Look::Plain))
    };
    let content = html! {
        (parts::heading(&title, html! {}, buttons))
        @if !found.current {
            (notice::warning(html! { "No leader has responded" }, html! { "This is the last state that this node knows." }, html! {}))
        }
        (failing_receivers(&visit, &found.receivers))
        section.sheet { (alerts(&visit, &found.alerts)) }
        @if !found.silences.is_empty() { (parts::sheet("Silences", silences(&visit, &found.silences))) }
        (receivers::sheet(&visit, &found.receivers))
        (failures)
        @if let Some(found) = &rules { (parts::sheet("Rules", rule_table(&visit, &found.rules))) }
    };
    Ok(Page::new("Alerts", content).live(&["alert"]))
}

fn alerts(visit: &Visit, alerts: &[Alert]) -> Html {
    let silence = |alert: &Alert| {
        let node = alert.node.as_ref().map(|node| format!("node={node}"));
        let fixed: Vec<_> =
            [&alert.name].into_iter().chain(&node).map(|matcher| ("matchers", matcher.as_str())).collect();
        html! { @if alert.state != AlertState::Silenced { (SILENCE.asking_button(visit, &fixed, Look::Small)) } }
    };
    let columns = vec![
        Column::new("Alert", "name", |row: &Alert| json!(row.name)).narrow(),
        Column::state("State", "state", |row: &Alert| json!(row.state)),
        Column::new("Severity", "severity", |row: &Alert| json!(row.severity)).narrow().wide(),
        Column::new("Summary", "summary", |row: &Alert| json!(row.summary))
            .cell(|alert| html! { span.whole { (alert.summary) } }),
        Column::new("Node", "node", |row: &Alert| json!(row.node)).hidden(),
        Column::time("Since", "since", visit, |row: &Alert| json!(row.since)).wide(),
        Column::buttons(silence),
    ];
    let none =
        notice::empty("All is quiet", "An alert appears here as soon as the condition of a rule holds.", html! {});
    Table::new(visit, "alerts", columns).empty(none).render(alerts)
}

fn silences(visit: &Visit, silences: &[Silence]) -> Html {
    let columns = vec![
        Column::new("Matchers", "covers", |row: &Silence| json!(row.matchers.join(", "))),
        Column::new("Comment", "comment", |row: &Silence| json!(row.comment)).wide(),
        Column::new("By", "by", |row: &Silence| json!(row.by)).narrow().wide(),
        Column::time("Ends", "until", visit, |row: &Silence| json!(row.until)),
        Column::buttons(|row: &Silence| UNSILENCE.button(visit, &[("silence", &row.silence_id)], Look::Small)),
    ];
    Table::new(visit, "silences", columns).render(silences)
}

/// A warning for each receiver with an error. It cannot wait for an alert, which that receiver might not get.
fn failing_receivers(visit: &Visit, receivers: &[Receiver]) -> Html {
    html! {
        @for receiver in receivers {
            @if let Some(error) = &receiver.error {
                @let title = html! { "Notifications to " a href=(visit.to("/alerts")) { (receiver.name) } " fail" };
                (notice::warning(title, text::message(error), html! {}))
            }
        }
    }
}

fn rule_table(visit: &Visit, rules: &[AlertRule]) -> Html {
    let columns = vec![
        Column::new("Rule", "name", |row: &AlertRule| json!(row.name)).narrow(),
        Column::new("Condition", "expr", |row: &AlertRule| json!(row.expr))
            .cell(|rule| html! { code { (text::name(&rule.expr)) } }),
        Column::duration("For", "forMs", |row: &AlertRule| json!(row.for_ms))
            .cell(|rule| milliseconds_or_nothing(rule.for_ms))
            .wide(),
        Column::new("Severity", "severity", |row: &AlertRule| json!(row.severity)).narrow().wide(),
        Column::new("Source", "source", |row: &AlertRule| json!(row.source)).narrow().wide(),
    ];
    Table::new(visit, "rules", columns).render(rules)
}

/// For the overview: the names of all alerts that fire, and notices about the most severe ones and about failing receivers.
pub(crate) async fn firing(visit: &Visit) -> (Vec<String>, Html) {
    let found = visit.glance(alerts::LIST, alerts::Listing { local: true }).await;
    let firing: Vec<&Alert> =
        found.iter().flat_map(|found| &found.alerts).filter(|alert| alert.state == AlertState::Firing).collect();
    let notices = html! {
        @for alert in firing.iter().take(SHOWN_MAX) {
            @let show = if alert.severity == AlertSeverity::Critical { notice::fault } else { notice::warning };
            @let words = if alert.summary.is_empty() { &alert.name } else { &alert.summary };
            @let title = html! { a href=(visit.to("/alerts")) { (text::message(words)) } };
            (show(title, text::message(alert.description.as_deref().unwrap_or_default()), html! {}))
        }
        @if firing.len() > SHOWN_MAX { p { a href=(visit.to("/alerts")) { "All " (firing.len()) " alerts" } } }
        @if let Some(found) = &found { (failing_receivers(visit, &found.receivers)) }
    };
    (firing.iter().map(|alert| alert.name.clone()).collect(), notices)
}

/// The announcement of the site of this node, for every page.
pub(crate) async fn banner(visit: &Visit) -> Html {
    let own = visit.status().and_then(|status| status.site.as_ref()).map(|site| &site.name);
    let reading = visit.submit(alerts::ANNOUNCEMENT_GET, Map::from_iter([(SITE.to_owned(), json!(own))]));
    let found = if visit.may(&alerts::ANNOUNCEMENT_GET) { visit.in_time(reading).await.ok() } else { None };
    let Some(Announcement { text: Some(text), until, by }) = found else { return html! {} };
    let ends = time::relative(time_ms(&until), visit.now_ms());
    html! {
        div.notice.running #announcement {
            strong { (text) }
            span.quiet { "Announced by " (by.unwrap_or_default()) ", ends " (ends) }
        }
    }
}
