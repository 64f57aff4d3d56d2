//! Errors, warnings, toasts and empty states. Each names the next step. Pure.

use fleet_core::Error;
use maud::{Html, html};

use super::text;

/// What failed, why, and buttons for the next step.
pub(crate) fn fault(title: Html, reason: Html, buttons: Html) -> Html {
    boxed("faulted", title, reason, buttons)
}

/// The same for something that needs attention but has not failed.
pub(crate) fn warning(title: Html, reason: Html, buttons: Html) -> Html {
    boxed("waiting", title, reason, buttons)
}

/// The warnings in the result of an operation.
pub(crate) fn warnings(messages: &[String]) -> Html {
    html! { @for message in messages { (warning(text::message(&text::capital(message)), html! {}, html! {})) } }
}

fn boxed(tone: &str, title: Html, reason: Html, buttons: Html) -> Html {
    html! {
        div class={ "notice " (tone) } {
            strong { (title) }
            @if !crate::parts::is_empty(&reason) { div.reason { (reason) } }
            @if !crate::parts::is_empty(&buttons) { div.buttons { (buttons) } }
        }
    }
}

/// An error of an operation. One that may pass is only a warning.
pub(crate) fn error(error: &Error, buttons: Html) -> Html {
    let title = text::message(&text::capital(&error.message));
    let next_step = text::message(error.next_step.as_deref().unwrap_or_default());
    let tone = if error.kind.is_retryable() { "waiting" } else { "faulted" };
    html! { div role="alert" { (boxed(tone, title, next_step, buttons)) } }
}

/// Stands in place of a list without entries.
pub(crate) fn empty(title: &str, next_step: &str, buttons: Html) -> Html {
    html! {
        div.empty {
            strong { (title) }
            p.quiet { (text::message(next_step)) }
            @if !crate::parts::is_empty(&buttons) { div.buttons { (buttons) } }
        }
    }
}

/// Confirms an action.
pub(crate) fn toast(message: Html, buttons: Html) -> Html {
    html! {
        div.toast { span { (message) } (buttons) button.small.scripted type="button" data-dismiss { "Close" } }
    }
}
