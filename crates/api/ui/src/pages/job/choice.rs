//! What may have happened in a job that has stopped for a choice, and the buttons that answer it.

use fleet_operations::jobs::views::Job;
use fleet_operations::retries::views::RetryChoice;
use fleet_operations::retries::{PREVIEW, Preview};
use maud::{Html, html};

use super::Shown;
use super::retry::{self, FAILED_TASK};
use crate::action::Look;
use crate::parts::text;
use crate::visit::Visit;

const HAPPENED: &str = "It has happened";
const AGAIN: &str = "Run it again";

/// The choices for which `job` has stopped, if the visitor may retry it.
pub(super) async fn open(visit: &Visit, job: &Job) -> Vec<RetryChoice> {
    if !job.awaits_choice() {
        return Vec::new();
    }
    let previews = visit.glance(PREVIEW, Preview::of(job.id())).await;
    previews.and_then(|mut previews| previews.plans.pop()).map(|plan| plan.choices).unwrap_or_default()
}

/// The reason for each choice, and what its answers do.
pub(super) fn described(choices: &[RetryChoice]) -> Html {
    html! {
        @for choice in choices { p { strong { (text::message(&text::capital(&choice.reason))) "." } } }
        @if let [RetryChoice { keep: Some(keep), again, .. }] = choices {
            p { "Check that first. With “" (HAPPENED) "”, " (text::message(keep)) ". With “" (AGAIN) "”, " (text::message(again)) "." }
        }
    }
}

/// Neither answer is the main button, because only the visitor knows which is right. Several choices need the form.
pub(super) fn buttons(shown: &Shown<'_>) -> Html {
    let Shown { visit, job, choices, .. } = *shown;
    html! {
        @if let [RetryChoice { id, keep: Some(_), .. }] = choices {
            (retry::answer_button(visit, job, HAPPENED, [id, "keep"]))
            (retry::answer_button(visit, job, AGAIN, [id, "again"]))
        } @else {
            (retry::link(visit, job, "Decide and continue", [FAILED_TASK, ""], Look::Main))
        }
    }
}
