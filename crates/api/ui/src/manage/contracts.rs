//! The schemas of what Fleet emits, and the contracts that users have published.

use fleet_contracts::bundle;
use fleet_core::Error;
use fleet_operations::Nothing;
use fleet_operations::input::Text;
use fleet_operations::schemas::views::Contract;
use fleet_operations::schemas::{self, Which};
use maud::{Html, html};
use serde_json::{Value, json};

use crate::page::Page;
use crate::parts::table::{Column, Table};
use crate::parts::{self, json, notice, text};
use crate::visit::Visit;

type Own = (&'static String, &'static Value);

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let published = visit.read(schemas::LIST, Nothing {}).await?.contracts;
    let (name, version) = (visit.query("name"), visit.query("version"));
    let selected = match (Text::optional(name).zip(Text::optional(version)), bundle::schemas().get(name)) {
        (Some((name, version)), _) => {
            let one = visit.read(schemas::GET, Which { name, version }).await?;
            let schema =
                one.json_schema.as_deref().and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
            shown(&visit, &format!("{}@{}", one.name, one.version), &schema, &one.breaking_changes)
        }
        (None, Some(schema)) => shown(&visit, name.trim_end_matches(".json"), schema, &[]),
        (None, None) => html! {},
    };
    let columns = vec![
        Column::new("Contract", "name", |row: &Contract| json!(row.name)),
        Column::new("Version", "version", |row: &Contract| json!(row.version)),
        Column::new("Description", "description", |row: &Contract| json!(row.description)).wide(),
        Column::time("Published", "createdAt", &visit, |row: &Contract| json!(row.created_at)).wide(),
    ];
    let empty = notice::empty("No contracts yet", "Publish a JSON Schema with `fleetctl contracts publish`.", html! {});
    let link = |name: &str, version: &str| visit.to("/contracts").with("name", name).with("version", version);
    let table = Table::new(&visit, "contracts", columns).link(|row| link(&row.name, &row.version)).empty(empty);
    let columns = vec![
        Column::new("Schema", "file", |row: &Own| json!(row.0)),
        Column::new("Description", "description", |row: &Own| row.1["description"].clone()).wide(),
    ];
    let own = Table::new(&visit, "schemas", columns)
        .brief()
        .link(|row| link(row.0, ""))
        .render(&Vec::from_iter(bundle::schemas()));
    let content = html! {
        (parts::heading(&super::answer(published.len(), "published contract", &[]), html! {}, html! {}))
        (selected)
        section.sheet { (table.render(&published)) }
        (parts::sheet("What Fleet emits", own))
    };
    Ok(Page::new("Contracts", content))
}

/// The schema that the form renderer knows as `name`.
fn shown(visit: &Visit, name: &str, schema: &Value, breaking_changes: &[String]) -> Html {
    let content = html! {
        div.stack {
            @if !breaking_changes.is_empty() {
                (notice::warning(html! { "Breaking changes" }, html! { @for change in breaking_changes { (text::name(change)) br; } }, html! {}))
            }
            (json::viewer(visit, "Schema", "schema", schema))
            p { a href=(visit.to("/ui/form").with("schemaName", name)) { "Open as a form" } }
        }
    };
    parts::sheet(name, content)
}
