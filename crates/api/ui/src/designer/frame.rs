//! The page of the designer around the parts that change.

use fleet_operations::submission::SUBMIT;
use fleet_operations::workflows;
use fleet_operations::workflows::views::Workflow;
use maud::{Html, html};

use super::view::View;
use super::{adding, start};
use crate::parts::notice;
use crate::visit::Visit;

const TABS: [(&str, &str); 4] = [("task", "Task"), ("add", "Add"), ("test", "Test"), ("changes", "Changes")];

pub(super) fn render(visit: &Visit, source: &str, view: &View, deployed: &[Workflow]) -> Html {
    html! {
        header {
            div #title { (view.part("title")) }
            span #unapplied.state.faulted role="status" hidden {}
            span #saved.quiet.small {}
            div.buttons.end.scripted {
                button #undo.small type="button" disabled { "Undo" }
                button #redo.small type="button" disabled { "Redo" }
                button #discard.small type="button" disabled { "Discard changes" }
                button #dry-run type="button" data-do="dryRun" { "Dry run" }
                @if visit.may(&SUBMIT) { button #run type="button" data-do="run" { "Run" } }
                @if visit.may(&workflows::DEPLOY) { button #deploy.main type="button" data-do="deploy" { "Deploy" } }
            }
        }
        noscript { (notice::warning(html! { "The designer needs JavaScript" }, html! { "Without it, this page only shows the workflow." }, html! {})) }
        div #failure.notice.faulted role="alert" hidden {}
        div #outcome role="status" {}
        // A browser changes the line endings of a text area, so the script restores them.
        div #designer data-crlf[source.contains("\r\n")] data-job=(view.data) data-pointer=(view.selected) {
            section #canvas.sheet aria-label="Canvas" {
                div #picture { (view.part("picture")) }
                div.canvas-notes {
                    a.button.small href="#text" { "Source" }
                    div #shown { (view.part("shown")) }
                    p #stale.hint hidden { "This is the last graph that could be drawn." }
                }
            }
            section #side.sheet.scripted aria-label="Tools" { (side(view, deployed)) }
            details #inspector.sheet.scripted open {
                summary { h2 { "Data" } }
                div #task-data { (view.part("task-data")) }
                div.field {
                    label for="expression" { "Try an expression" }
                    input #expression.code placeholder=".items | length" data-takes="expression" spellcheck="false"
                        autocapitalize="off" autocomplete="off";
                }
                div #evaluation aria-live="polite" { (view.part("evaluation")) }
            }
            section #text.sheet aria-labelledby="source-title" {
                div.tools {
                    h2 #source-title { "Source" }
                    span #source-keys.quiet.small.wide.scripted { "Tab indents or completes. Escape, then Tab, leaves the source." }
                }
                div.editor {
                    pre #gutter aria-hidden="true" {}
                    div.layers {
                        pre #colors aria-hidden="true" {}
                        textarea #source aria-labelledby="source-title" aria-describedby="source-keys" wrap="off" spellcheck="false"
                            autocapitalize="off" autocomplete="off" dir="ltr" data-takes="text" { "\n" (source) }
                        div #offers role="listbox" aria-label="Completions" hidden {}
                    }
                }
                div #problems { (view.part("problems")) }
                div #words hidden { (view.part("words")) }
            }
        }
    }
}

fn side(view: &View, deployed: &[Workflow]) -> Html {
    let panel = |id: &str, content: Html| {
        html! { div id={ "panel-" (id) } role="tabpanel" aria-labelledby={ "tab-" (id) } hidden[id != "task"] { (content) } }
    };
    html! {
        div.tabs role="tablist" aria-label="Tools" {
            @for (id, label) in TABS {
                button id={ "tab-" (id) } type="button" role="tab" data-open=(id) aria-controls={ "panel-" (id) }
                    aria-selected=(id == "task") { (label) }
            }
        }
        (panel("task", html! { div #task-form.fields { (view.part("task-form")) } }))
        (panel("add", html! {
            div.fields {
                div.field { label for="place" { "Place" } select #place { (view.part("place")) } }
                input #palette-search type="search" placeholder="Search" aria-label="Search the palette";
            }
            div #palette { (adding::palette(deployed)) (start::palette()) }
        }))
        (panel("test", test(view)))
        (panel("changes", html! { div #changes {} }))
    }
}

fn test(view: &View) -> Html {
    html! {
        div #result aria-live="polite" { (view.part("result")) }
        div.fields {
            div.field { label for="data" { "Show states and data of" } select #data { (view.part("data")) } }
            div.field {
                label for="input" { "Input" }
                textarea #input.code rows="3" spellcheck="false" placeholder="{}" aria-describedby="input-hint" {}
                p #input-hint.hint { "JSON or YAML, for a run and for a dry run. If it is empty, the data of Start is used." }
            }
            div.field {
                label for="samples" { "Sample responses" }
                textarea #samples.code rows="5" spellcheck="false" aria-describedby="samples-hint" { (view.samples) }
                p #samples-hint.hint {
                    "A dry run calls nothing. For each task name, give " code { "output: VALUE" } ", "
                    code { "error: {status: 503}" } " or a list of these."
                }
            }
        }
    }
}
