//! Changes of the selected jobs, or of all jobs that match the filters.

use fleet_core::Error;
use fleet_operations::jobs::filter::Conditions;
use fleet_operations::parse;
use fleet_operations::retries::PREVIEW;
use fleet_operations::retries::changes::{self, CHANGE, Change};
use fleet_operations::retries::views::{ChangedJobs, RetryPlans};
use maud::{Html, html};
use serde_json::{Map, Value};

use crate::action::{Action, BACK, COUNTED, Look, Reversal, Show};
use crate::pages::job::retry;
use crate::parts::form::Filled;
use crate::parts::{notice, text};
use crate::visit::{SITE, Visit};

/// Most jobs whose plans a preview shows.
const PLANS_SHOWN_MAX: usize = 5;

/// An action that sets the member `action` of the operation `job change`.
macro_rules! change {
    ($verb:literal, $texts:expr) => {
        Action {
            fixable: &["jobs", "filter", "page"],
            prepare: |input| drop(input.insert("action".to_owned(), $verb.into())),
            ..Action::new(concat!("jobs_", $verb), &Show(CHANGE, progress), $texts)
        }
    };
}

pub(crate) const RETRY: Action = Action {
    fields: &["workflowVersion", "fromBeginning"],
    more_fields: &["inputPatch", "keep", "again"],
    reversal: Reversal::Final(
        "Each job runs again as a new job that keeps its finished work. Jobs that need a choice, or whose approval was denied, are left and named.",
    ),
    preview: Some(|visit, input| Box::pin(preview(visit, input))),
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
    fields: &["note", "freeReference"],
    reversal: Reversal::Final("The jobs are marked as not needed."),
    ..change!("discard", ["Discard", "Discard the jobs", "Discarding jobs"])
};
pub(crate) const ACTIONS: [Action; 6] = [RETRY, CANCEL, PAUSE, RESUME, RESOLVE, DISCARD];

/// The conditions of the jobs that the action `id` changes, if it can change jobs with these `conditions`.
fn narrowed(id: &str, conditions: &Value) -> Option<Conditions> {
    let action = parse(id.strip_prefix("jobs_")?.into()).ok()?;
    parse::<Conditions>(conditions.clone()).ok()?.narrowed(action).ok()
}

/// The actions that can change jobs with these `conditions`.
pub(super) fn fitting(conditions: &Map<String, Value>) -> Vec<Action> {
    let conditions = Value::Object(conditions.clone());
    [RETRY, CANCEL, PAUSE, RESUME].into_iter().filter(|action| narrowed(action.id, &conditions).is_some()).collect()
}

/// How many jobs the action `id` would change; nothing if it has no `conditions`.
pub(crate) async fn matching(visit: &Visit, id: &str, conditions: Option<&Value>) -> Html {
    let Some(filter) = conditions.and_then(|conditions| narrowed(id, conditions)) else { return html! {} };
    let count = Change::new(changes::Action::Count, Some(filter));
    let Some(counted) = Box::pin(visit.glance(CHANGE, count)).await else { return html! {} };
    let at_least = if counted.next.is_some() { "at least " } else { "" };
    html! { p { "This changes " strong { (at_least) (text::count(counted.matched, "job")) } "." } }
}

/// What the retries with this `input` of `job change` would keep and run. Jobs that would be left come first.
async fn preview(visit: &Visit, input: Result<Map<String, Value>, Error>) -> Html {
    let read = async {
        let mut input = input?;
        input.retain(|name, _| !matches!(name.as_str(), "action" | "page"));
        visit.submit(PREVIEW, input).await
    };
    let RetryPlans { mut plans, next } = match read.await {
        Ok(previews) => previews,
        Err(error) => return notice::error(&error, html! {}),
    };
    plans.sort_by_key(|plan| plan.refusal.is_none());
    let left = plans.iter().filter(|plan| plan.refusal.is_some()).count();
    let first = if next.is_some() { "the first " } else { "" };
    html! {
        h2 { "Preview" }
        p { "Of " (first) (text::count(plans.len() as u64, "job")) ", " strong { (plans.len() - left) } " can run again." }
        @for (number, plan) in plans.iter().take(PLANS_SHOWN_MAX).enumerate() {
            details open[number == 0] {
                summary { (text::short_id(plan.job_id.as_deref().unwrap_or_default())) @if plan.refusal.is_some() { ": is left" } }
                (retry::described(plan))
                @for choice in &plan.choices {
                    p { "Choice " (text::name(&choice.id)) ": " (text::message(&choice.reason)) }
                }
            }
        }
    }
}

/// The buttons for the rows that are selected in a table with `selectable("jobs", …)`, and for all jobs with the `conditions`.
pub(crate) fn controls(visit: &Visit, actions: &[Action], conditions: &Map<String, Value>) -> Html {
    let filter = Value::Object(conditions.clone()).to_string();
    html! {
        @if visit.may(&CHANGE) && !actions.is_empty() {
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
fn progress(visit: &Visit, step: &ChangedJobs, entered: &Filled) -> Html {
    let changed = visit.query(COUNTED).parse().unwrap_or(0_u64).saturating_add(step.changed);
    let errors = html! { ul { @for error in &step.errors { li { (text::message(error)) } } }
        p { @for job in &step.left { a href=(visit.to("/jobs").below(job)) { (text::short_id(job)) } " " } }
    };
    let has_errors = !step.errors.is_empty();

    html! {
        @match &step.next {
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_actions_that_fit_the_states_are_offered() {
        let ids = |conditions: Value| -> Vec<&str> {
            fitting(conditions.as_object().unwrap()).iter().map(|action| action.id).collect()
        };
        assert_eq!(ids(json!({ "state": ["failed"] })), ["jobs_retry"]);
        assert_eq!(ids(json!({ "state": ["queued"] })), ["jobs_cancel", "jobs_pause"]);
        assert_eq!(ids(json!({})).len(), 4);
    }
}
