//! The tab with the stored events by type, and their consumers.

use fleet_core::Error;
use fleet_operations::monitor::views::{EventStream, StreamConsumer};
use fleet_operations::monitor::{STREAMS, Stream};
use fleet_protocol::text::size;
use maud::html;
use serde_json::json;

use super::{Tab, read};
use crate::manage::answer;
use crate::parts::table::{Column, Table};
use crate::parts::{self, text};
use crate::visit::Visit;

pub(super) async fn tab(visit: &Visit) -> Result<Tab, Error> {
    let found = read(visit, STREAMS, Stream { name: String::new() }).await?;
    let streams = vec![
        Column::new("Stream", "name", |row: &EventStream| json!(row.name)),
        Column::number("Events", "messages", |row: &EventStream| json!(row.messages)),
        Column::number("First", "first", |row: &EventStream| json!(row.first)).wide(),
        Column::number("Last", "last", |row: &EventStream| json!(row.last)).wide(),
        Column::time("Latest", "lastAt", visit, |row: &EventStream| json!(row.last_at)).wide(),
        Column::number("Consumers", "consumers", |row: &EventStream| json!(row.consumers)),
    ];
    let consumers = vec![
        Column::new("Consumer", "name", |row: &StreamConsumer| json!(row.name)),
        Column::new("Kind", "kind", |row: &StreamConsumer| json!(row.kind)).narrow().wide(),
        Column::state("State", "state", |row: &StreamConsumer| json!(row.state)),
        Column::new("Types", "types", |row: &StreamConsumer| json!(row.types)).wide().cell(|consumer| {
            match consumer.types.as_slice() {
                [] => html! { "all" },
                types => text::name(&types.join(", ")),
            }
        }),
        Column::number("Position", "position", |row: &StreamConsumer| json!(row.position)).wide(),
        Column::number("Pending", "pending", |row: &StreamConsumer| json!(row.pending)),
    ];
    let page_of = |consumer: &StreamConsumer| {
        visit.to(if consumer.kind == "job" { "/jobs" } else { "/schedules" }).below(&consumer.name)
    };
    let consumers = Table::new(visit, "consumers", consumers)
        .link(page_of)
        .empty(html! { p.quiet { "No schedule or job waits for events." } });
    let content = html! {
        (parts::sheet("Streams", Table::new(visit, "streams", streams).render(&found.streams)))
        (parts::sheet("Consumers", consumers.render(&found.consumers)))
    };
    let all = found.streams.first();
    let events = text::count(all.map_or(0, |all| all.messages), "stored event");
    Ok(Tab {
        title: answer(found.streams.len(), "stream", &[]),
        details: format!("The event log has {events}, {}.", size(all.and_then(|all| all.bytes).unwrap_or_default())),
        content,
    })
}
