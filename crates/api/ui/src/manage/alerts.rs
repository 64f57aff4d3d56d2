//! The page of alerts, with silences, receivers and rules; and the notices that other pages show.

use fleet_core::Error;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::{count_in, extended};
use crate::action::{Action, Look, Then};
use crate::fields::{Fields, plain};
use crate::page::Page;
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, notice, text, time};
use crate::visit::Visit;

/// Firing alerts that the overview shows.
const SHOWN_MAX: usize = 3;

const SILENCE: Action = Action {
    fixable: &["matchers"],
    fields: &["matchers", "durationMs", "comment"],
    keywords: || json!({ "durationMs": { "title": "Length", "description": "The default is one hour." } }),
    ..Action::new(
        "alert_silence",
        &fleet_operations::alerts::SILENCE,
        ["Silence", "Silence the alerts", "The alerts are silenced"],
    )
};
const UNSILENCE: Action = Action::new(
    "alert_unsilence",
    &fleet_operations::alerts::UNSILENCE,
    ["End", "End the silence", "The silence has ended"],
);
const TEST: Action = Action {
    then: Then::Show(|_, tested, _| {
        let result = |one: &Value| html! { (one["error"].as_str().unwrap_or("accepted the test")) };
        parts::facts(tested.items("receivers").iter().map(|one| (one.text("name"), result(one))))
    }),
    ..Action::new("alert_test", &fleet_operations::alerts::TEST, ["Send a test", "Send a test", "The test is sent"])
};
const ANNOUNCE: Action = Action {
    fields: &["text", "until"],
    ..Action::new("announce", &fleet_operations::alerts::ANNOUNCE, ["Announce", "Announce", "The text is announced"])
};
const CLEAR: Action = Action::new(
    "announcement_clear",
    &fleet_operations::alerts::ANNOUNCEMENT_CLEAR,
    ["Remove the announcement", "Remove the announcement", "The announcement is removed"],
);

pub(super) const ACTIONS: &[Action] = &[SILENCE, UNSILENCE, TEST, ANNOUNCE, CLEAR];

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let (found, rules, announcement) = tokio::join!(
        Box::pin(visit.read_json("alert list", json!({ "local": visit.trouble().is_some() }))),
        Box::pin(visit.glance_json("alert rules", json!({}))),
        Box::pin(visit.glance_json("announcement get", json!({}))),
    );
    let found = found?;
    let title = match count_in(found.items("alerts"), &["firing"]) {
        0 => "No alert is firing".to_owned(),
        count => format!("{} firing", text::count(count, "alert")),
    };
    let buttons = html! {
        @if announcement["text"].is_string() { (CLEAR.button(&visit, &[], Look::Plain)) }
        (ANNOUNCE.button(&visit, &[], Look::Plain))
        (SILENCE.labelled(&visit, "New silence", &[], Look::Plain))
    };
    let content = html! {
        (parts::heading(&title, html! {}, buttons))
        @if !found.flag("current") {
            (notice::warning(html! { "No leader has responded" }, html! { "This is the last state that this node knows." }, html! {}))
        }
        section.sheet { (alerts(&visit, found.items("alerts"))) }
        @if !found.items("silences").is_empty() { (parts::sheet("Silences", silences(&visit, found.items("silences")))) }
        (parts::sheet("Receivers", receivers(&visit, found.items("receivers"))))
        @if rules.is_object() { (parts::sheet("Rules", rule_table(&visit, rules.items("rules")))) }
    };
    Ok(Page::new("Alerts", content).live(&["alert"]))
}

fn alerts(visit: &Visit, alerts: &[Value]) -> Markup {
    let silence = |alert: &Value| {
        let node = format!("node={}", alert.text("node"));
        let mut fixed = vec![("matchers", alert.text("name"))];
        fixed.extend(alert["node"].is_string().then_some(("matchers", node.as_str())));
        html! { @if alert["state"] != "silenced" { (SILENCE.asking_button(visit, &fixed, Look::Small)) } }
    };
    let columns = vec![
        Column::new("Alert", "name").narrow(),
        Column::state("State", "state"),
        Column::new("Severity", "severity").narrow().wide(),
        Column::new("Summary", "summary").cell(|alert| html! { span.whole { (alert.text("summary")) } }),
        Column::new("Node", "node").hidden(),
        Column::time("Since", "since", visit).wide(),
        Column::buttons(silence),
    ];
    let none =
        notice::empty("All is quiet", "An alert appears here as soon as the condition of a rule holds.", html! {});
    Table::new(visit, "alerts", columns).empty(none).render(alerts)
}

fn silences(visit: &Visit, silences: &[Value]) -> Markup {
    let rows = extended(silences, |silence| json!({ "covers": plain(&silence["matchers"]) }));
    let columns = vec![
        Column::new("Matchers", "covers"),
        Column::new("Comment", "comment").wide(),
        Column::new("By", "by").narrow().wide(),
        Column::time("Ends", "until", visit),
        Column::buttons(|silence| UNSILENCE.button(visit, &[("silence", silence.text("silenceId"))], Look::Small)),
    ];
    Table::new(visit, "silences", columns).render(&rows)
}

fn receivers(visit: &Visit, receivers: &[Value]) -> Markup {
    let columns = vec![
        Column::new("Receiver", "name"),
        Column::new("Type", "type").narrow().wide(),
        Column::new("Last error", "error"),
        Column::number("Waiting", "waiting"),
    ];
    let next_step = "Add a webhook, Slack, email or PagerDuty to `alerts.receivers` in fleetd.yaml.";
    let table =
        Table::new(visit, "receivers", columns).brief().empty(notice::empty("Nobody is notified", next_step, html! {}));
    html! {
        (table.render(receivers))
        @if !receivers.is_empty() { div.buttons.below { (TEST.button(visit, &[], Look::Small)) } }
    }
}

fn rule_table(visit: &Visit, rules: &[Value]) -> Markup {
    let columns = vec![
        Column::new("Rule", "name").narrow(),
        Column::new("Condition", "expr").cell(|rule| html! { code { (text::name(rule.text("expr"))) } }),
        Column::duration("For", "forMs").cell(|rule| super::duration(rule, "forMs")).wide(),
        Column::new("Severity", "severity").narrow().wide(),
        Column::new("Source", "source").narrow().wide(),
    ];
    Table::new(visit, "rules", columns).render(rules)
}

/// The most severe alerts that fire, for the overview.
pub(crate) async fn firing(visit: &Visit) -> Markup {
    let found = visit.glance_json("alert list", json!({ "local": true })).await;
    let firing: Vec<&Value> = found.items("alerts").iter().filter(|alert| alert["state"] == "firing").collect();
    html! {
        @for alert in firing.iter().take(SHOWN_MAX) {
            @let show = if alert["severity"] == "critical" { notice::fault } else { notice::warning };
            @let title = html! { a href=(visit.to("/alerts")) { (alert.text("name")) } ": " (alert.text("summary")) };
            (show(title, text::message(alert.text("description")), html! {}))
        }
        @if firing.len() > SHOWN_MAX { p { a href=(visit.to("/alerts")) { "All " (firing.len()) " alerts" } } }
    }
}

/// The announcement of the site of this node, for every page.
pub(crate) async fn banner(visit: &Visit) -> Markup {
    let own = json!({ "site": visit.status_json().field("/site/name") });
    let announcement = visit.glance_json("announcement get", own).await;
    html! {
        @if let Some(text) = announcement["text"].as_str() {
            div.notice.running #announcement {
                strong { (text) }
                span.quiet { "Announced by " (announcement.text("by")) ", ends " (time::relative(announcement.time("until"), visit.now_ms())) }
            }
        }
    }
}
