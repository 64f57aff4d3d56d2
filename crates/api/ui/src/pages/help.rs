//! A short help, and the way to the manual. Every node serves it, so it also works at a site without a connection.

use fleet_core::Error;
use maud::{Html, html};

use crate::manual;
use crate::page::Page;
use crate::parts::{self, text};
use crate::visit::Visit;

const STEPS: [&str; 5] = [
    "Open the designer, and choose a template or click a + in the graph.",
    "Fill in the form of the task. “Run this task only” shows its real result.",
    "In the next task, click a value under “Data” to use it in a field.",
    "Click “Start” above the graph for the name, the inputs and the schedule.",
    "Deploy. On the page of the workflow, choose “Notify me when this fails”.",
];
const WORDS: [(&str, &str); 7] = [
    ("Workflow", "A list of tasks. A deployed version never changes."),
    ("Job", "One run of a workflow. A failed job can continue from any task, and keeps its earlier results."),
    ("Queue", "Limits how many jobs run, and runs failed ones again."),
    ("Dead letter", "A job of a queue that failed after all retries, and waits for a decision."),
    ("Node", "A machine of the fleet. Its robot is the part that runs jobs."),
    ("Site", "Nodes at one place. A site works on its own while it is disconnected."),
    ("Test run", "A job that the designer has started. Its calls are real."),
];
const EXPRESSIONS: [(&str, &str); 10] = [
    (".amount", "A value of the task's input, which is the output of the task before it."),
    ("$item.amount", "A value of the current item in a loop."),
    ("$workflow.input.customer", "A value of the workflow's input, in any task."),
    ("$context.total", "A value that an earlier task has remembered with `export.as`."),
    ("Pay ${ $item.amount }?", "An expression inside a text."),
    (".rows | length", "The number of items in a list."),
    (".rows | map(select(.paid))", "The items for which a condition holds."),
    (".rows | map(.amount) | add", "A sum."),
    (".note // \"none\"", "A default for a value that is missing."),
    ("${ $secrets[\"erp-token\"] }", "A secret that the workflow lists in `use.secrets`."),
];

fn terms(terms: &[(&str, &str)], are_code: bool) -> Html {
    html! {
        dl.facts {
            @for (term, meaning) in terms { dt { @if are_code { code { (term) } } @else { (term) } } dd { (text::message(meaning)) } }
        }
    }
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let steps = html! {
        ol { @for step in STEPS { li { (step) } } }
        div.buttons { a.button.main href=(visit.to("/designer")) { "Open the designer" } }
    };
    let manual = html! {
        (manual::search_form(""))
        p { "This node has the whole manual of its version, with the references of commands, settings and tools." }
        div.buttons {
            a.button href=(manual::CONTENTS) { "Contents" }
            a.button href="/ui/help/start/tutorial.md" { "Tutorial" }
            a.button href="/api/v1/docs" { "HTTP API" }
            button.scripted type="button" data-help { "Keyboard shortcuts" }
        }
    };
    let content = html! {
        (parts::heading("Help", html! {}, html! {}))
        div.columns {
            div.stack { (parts::sheet("Write your first workflow", steps)) (parts::sheet("Data in fields", terms(&EXPRESSIONS, true))) }
            div.stack { (parts::sheet("Manual", manual)) (parts::sheet("Words", terms(&WORDS, false))) }
        }
    };
    Ok(Page::new("Help", content))
}
