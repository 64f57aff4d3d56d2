//! Changes of the selected jobs, or of all jobs that match the filters.

use fleet_api::changes::Rules;
use fleet_api::pb::v1::{JobFilter, JobsAction};
use maud::{Markup, html};
use serde_json::{Map, Value};

use crate::action::{Action, BACK, COUNTED, Look, Reversal, Then};
use crate::fields::{Fields, plain};
use crate::parts::form::Filled;
use crate::parts::{notice, text};
use crate::visit::{SITE, Visit};

/// An action that sets the member `action` of the operation `job change`.
macro_rules! change {
    ($verb:literal, $texts:expr) => {
        Action {
            fixable: &["jobs", "filter", "page"],
            prepare: |input| drop(input.insert("action".to_owned(), $verb.into())),
            then: Then::Show(progress),
            ..Action::new(concat!("jobs_", $verb), "job change", $texts)
        }
    };
}

pub(crate) const RETRY: Action = Action {
    fields: &["fromBeginning"],
    reversal: Reversal::Final("Each job runs again as a new job, from its failed task."),
    ..change!("retry", ["Run again", "Run the jobs again", "Running jobs again"])
};
const CANCEL: Action = Action {
    reversal: Reversal::Final("Running tasks are stopped. Their effects so far remain."),
    ..change!("cancel", ["Cancel", "Cancel the jobs", "Cancelling jobs"])
};
const PAUSE: Action = change!("pause", ["Pause", "Pause the jobs", "Pausing jobs"]);
const RESUME: Action = change!("resume", ["Resume", "Resume the jobs", "Resuming jobs"]);
pub(crate) const RESOLVE: Action = Action {
    fields: &["note"],
    reversal: Reversal::Final("The jobs are marked as solved in another way."),
    ..change!("resolve", ["Resolve", "Resolve the jobs", "Resolving jobs"])
};
pub(crate) const DISCARD: Action = Action {
    fields: &["note"],
    reversal: Reversal::Final("The jobs are marked as not needed."),
    ..change!("discard", ["Discard", "Discard the jobs", "Discarding jobs"])
};
pub(crate) const ACTIONS: [Action; 6] = [RETRY, CANCEL, PAUSE, RESUME, RESOLVE, DISCARD];

/// The actions that can change jobs with these `conditions`.
pub(super) fn fitting(conditions: &Map<String, Value>) -> Vec<Action> {
    let states: Vec<String> =
        conditions.get("state").and_then(Value::as_array).into_iter().flatten().map(plain).collect();
    let filter = JobFilter { states, ..JobFilter::default() };
    let all = [
        (RETRY, JobsAction::Retry),
        (CANCEL, JobsAction::Cancel),
        (PAUSE, JobsAction::Pause),
        (RESUME, JobsAction::Resume),
    ];
    all.into_iter()
        .filter(|(_, kind)| Rules::of(*kind).narrow(filter.clone()).is_ok())
        .map(|(action, _)| action)
        .collect()
}

/// The buttons for the rows that are selected in a table with `selectable("jobs", …)`, and for all jobs with the `conditions`.
pub(crate) fn controls(visit: &Visit, actions: &[Action], conditions: &Map<String, Value>) -> Markup {
    let filter = Value::Object(conditions.clone()).to_string();
    html! {
        @if visit.may("job change") && !actions.is_empty() {
            div.selection {
                form.buttons #jobs data-selection {
                    input type="hidden" name=(BACK) value=(visit.here());
                    input type="hidden" name=(SITE) value=(visit.query(SITE));
                    span.quiet { "Selected:" }
                    @for action in actions { button.small formaction={ "/ui/do/" (action.id) } { (action.label) } }
                }
                @if !conditions.is_empty() {
                    div.buttons {
                        span.quiet { "All that match:" }
                        @for action in actions { (action.asking_button(visit, &[("filter", &filter)], Look::Small)) }
                    }
                }
            }
        }
    }
}

/// The result of one step. If more jobs match, the script continues with the next one.
fn progress(visit: &Visit, step: &Value, entered: &Filled) -> Markup {
    let changed = visit.query(COUNTED).parse().unwrap_or(0_u64).saturating_add(step.number("changed"));
    let errors = html! { ul { @for error in step.items("errors") { li { (text::message(&plain(error))) } } } };
    let has_errors = !step.items("errors").is_empty();
    html! {
        @match step["next"].as_str() {
            None => p { "Finished: " strong { (text::count(changed, "job")) } " changed." },
            Some(next) => {
                p { strong { (text::count(changed, "job")) } " changed so far. Leave this page to stop." }
                progress aria-label="Changing jobs" {}
                form method="post" action=(visit.here().with("page", next).with(COUNTED, changed)) data-continue[!has_errors] {
                    (visit.token_field())
                    @for (name, text) in entered.iter().filter(|(name, _)| name.starts_with('/')) { input type="hidden" name=(name) value=(text); }
                    button.main { "Continue" }
                }
            }
        }
        @if has_errors { (notice::warning(html! { "Some jobs were not changed" }, errors, html! {})) }
    }
}
