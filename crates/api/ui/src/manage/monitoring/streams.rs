//! The tab with the stored events by type, and their consumers.

use fleet_core::Error;
use fleet_operations::views::size;
use maud::html;
use serde_json::{Value, json};

use super::{Tab, read};
use crate::fields::{Fields, plain};
use crate::manage::answer;
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, text};
use crate::visit::Visit;

pub(super) async fn tab(visit: &Visit) -> Result<Tab, Error> {
    let found = read(visit, "streams", json!({})).await?;
    let streams = vec![
        Column::new("Stream", "name"),
        Column::number("Events", "messages"),
        Column::number("First", "first").wide(),
        Column::number("Last", "last").wide(),
        Column::time("Latest", "lastAt", visit).wide(),
        Column::number("Consumers", "consumers"),
    ];
    let consumers = vec![
        Column::new("Consumer", "name"),
        Column::new("Kind", "kind").narrow().wide(),
        Column::state("State", "state"),
        Column::new("Types", "types").wide().cell(|consumer| match consumer.items("types") {
            [] => html! { "all" },
            _ => text::name(&plain(&consumer["types"])),
        }),
        Column::number("Position", "position").wide(),
        Column::number("Pending", "pending"),
    ];
    let page_of = |consumer: &Value| {
        visit.to(if consumer["kind"] == "job" { "/jobs" } else { "/schedules" }).below(consumer.text("name"))
    };
    let consumers = Table::new(visit, "consumers", consumers)
        .link(page_of)
        .empty(html! { p.quiet { "No schedule or job waits for events." } });
    let content = html! {
        (parts::sheet("Streams", Table::new(visit, "streams", streams).render(found.items("streams"))))
        (parts::sheet("Consumers", consumers.render(found.items("consumers"))))
    };
    let events = text::count(found.number("/streams/0/messages"), "stored event");
    Ok(Tab {
        title: format!("{events}, {}", answer(found.items("consumers").len(), "consumer", &[]).to_lowercase()),
        details: size(found.number("/streams/0/bytes")),
        content,
    })
}
