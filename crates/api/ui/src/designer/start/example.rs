//! The author's example of a delivery, which gives data to pick from before the first deployment. It edits the test input. Pure.

use fleet_editor::form::start::{SCHEMA, kind};
use maud::{Html, html};
use serde_json::Value;

use crate::designer::draft::{EditedWorkflow, Origin};
use crate::parts::text;

/// The controls for the example, if the start of `draft` receives its data from others.
pub(super) fn render(draft: &EditedWorkflow) -> Html {
    let members = draft.file.pointer(SCHEMA).and_then(|schema| schema["properties"].as_object());
    let controls = match (kind::of(&draft.file), members) {
        ("form", Some(members)) => html! { @for (name, schema) in members { (answer(draft, name, schema)) } },
        ("webhook" | "queue", _) => html! {
            div.field {
                label for="example-text" { "Example" }
                textarea #example-text.code rows="3" spellcheck="false" placeholder="Paste the JSON that a job will receive" {
                    "\n" (draft.request.input)
                }
            }
        },
        _ => return html! {},
    };
    html! {
        div #start-example.fields.apart {
            (controls)
            @if let Err(reason) = &draft.input { p.refusal { (text::message(&text::capital(reason))) } }
            p.hint { "“Data” and test runs use this example. Clear it to use the latest delivery." }
        }
    }
}

/// The control for one field of a form. It never shows an invented value, because a run would take that.
fn answer(draft: &EditedWorkflow, name: &str, schema: &Value) -> Html {
    let entered =
        draft.input.as_ref().ok().filter(|_| draft.origin == Origin::Author).and_then(|input| input.get(name));
    let value = entered.map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned));
    let kind = schema["type"].as_str().unwrap_or("string");
    let placeholder = match (kind, schema["format"].as_str()) {
        (_, Some("file")) => Some("The path of a file on the robot"),
        ("boolean", _) => Some("true or false"),
        _ => None,
    };
    html! {
        label.field {
            span { "Example of " (text::name(name)) }
            input name=(name) data-type=(kind) value=[value] placeholder=[placeholder] autocomplete="off";
        }
    }
}
