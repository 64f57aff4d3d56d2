//! Actions: the buttons that change something. Each runs one operation of the API.
//!
//! `/ui/do/ID?name=value` names the action and its fixed input. `GET` asks for the rest with a form that is generated from the
//! operation's schema, and `POST` runs it. The script shows that form as a dialog.

mod asking;
mod choices;
mod input;
mod running;

use std::sync::LazyLock;

use axum::routing::get;
use fleet_core::{Error, ErrorKind};
use fleet_operations::Declaration;
use futures_util::future::BoxFuture;
use maud::{Html, html};
use serde_json::{Map, Value};

use crate::address::Address;
use crate::page::Routes;
use crate::parts::{notice, text};
use crate::visit::{SITE, Visit};
use crate::{manage, pages};

pub(crate) use self::asking::back;
pub(crate) use self::running::{Current, Decide, Open, Outcome, Reads, Runs, Show};

/// The parameter with the page to return to.
pub(crate) const BACK: &str = "back";
/// The parameter with the number of objects that earlier steps of a long action have changed.
pub(crate) const COUNTED: &str = "counted";

/// An action.
#[derive(Clone, Copy)]
pub(crate) struct Action {
    /// The last segment of its address.
    pub(crate) id: &'static str,
    /// Its operation, or that inside [`Open`], [`Show`] or [`Decide`].
    pub(crate) runs: &'static dyn Runs,
    /// The text of its buttons, such as `Pause`.
    pub(crate) label: &'static str,
    /// The title of its form, such as `Pause the queue`.
    pub(crate) title: &'static str,
    /// The toast, such as `The queue is paused`.
    pub(crate) done: &'static str,
    /// The members that its address may fix, besides those in the path of the operation. All others are refused, so a link
    /// from elsewhere cannot make a button do more than it says.
    pub(crate) fixable: &'static [&'static str],
    /// The members of the input that the form asks for, unless they are fixed.
    pub(crate) fields: &'static [&'static str],
    /// Further ones under "More settings".
    pub(crate) more_fields: &'static [&'static str],
    /// For each member, keywords that replace those of its schema in the form, such as `title` or `enum`. `required` names
    /// further members that the form requires.
    pub(crate) keywords: fn() -> Value,
    pub(crate) reversal: Reversal,
    /// A [`Current`] fills the fields. Only changed values are then sent, unless there is a preview.
    /// An emptied field is `null`; it is refused unless `prepare` replaces or removes it.
    pub(crate) current: Option<&'static dyn Reads>,
    /// Changes the input before it is sent.
    pub(crate) prepare: fn(&mut Map<String, Value>),
    /// The form shows what its input would do, and runs only an input that it has shown.
    pub(crate) preview: Option<Preview>,
}

/// Describes what an action would do with an input.
pub(crate) type Preview = for<'a> fn(&'a Visit, Result<Map<String, Value>, Error>) -> BoxFuture<'a, Html>;

/// Operations without a parameter for the site that have the same effect whichever site is selected.
const FOR_ANY_SITE: [&str; 7] =
    ["submit", "workflow delete", "site remove", "job recall", "job resend", "outbox abandon", "logout"];

/// Whether an action can be taken back.
#[derive(Clone, Copy)]
pub(crate) enum Reversal {
    /// It is harmless.
    NotNeeded,
    /// The toast offers the action with this id and the same fixed input.
    Undo(&'static str),
    /// The form always asks first, and says this about the consequences.
    Final(&'static str),
}

/// The look of a button.
#[derive(Clone, Copy)]
pub(crate) enum Look {
    /// The most likely next step of a page.
    Main,
    Plain,
    /// In a row of a table.
    Small,
}

impl Look {
    /// The value of the attribute `class`.
    pub(crate) fn class(self) -> &'static str {
        match self {
            Self::Main => "button main",
            Self::Plain => "button",
            Self::Small => "button small",
        }
    }
}

impl Action {
    /// An action without fields that returns to its page. `id` is usually the operation with `_` for spaces.
    pub(crate) const fn new(
        id: &'static str,
        runs: &'static dyn Runs,
        [label, title, done]: [&'static str; 3],
    ) -> Self {
        Self {
            id,
            runs,
            label,
            title,
            done,
            fixable: &[],
            fields: &[],
            more_fields: &[],
            keywords: || Value::Null,
            reversal: Reversal::NotNeeded,
            current: None,
            prepare: |_| {},
            preview: None,
        }
    }

    pub(crate) fn operation(&self) -> &'static Declaration {
        self.runs.declaration()
    }

    /// Whether the visitor may use it at the selected site.
    fn check(&self, visit: &Visit) -> Result<(), Error> {
        let is_possible = self.operation().is_for_sites() || FOR_ANY_SITE.contains(&self.operation().name);
        if visit.is_elsewhere() && !is_possible {
            let error = Error::new(ErrorKind::FailedPrecondition, "only the nodes of the selected site can do this");
            return Err(error.with_next_step("Open the web UI of one of them."));
        }
        visit.check(self.operation())
    }

    /// A button for the object that `fixed` names; nothing if the visitor may not use it.
    pub(crate) fn button(&self, visit: &Visit, fixed: &[(&str, &str)], look: Look) -> Html {
        self.labelled(visit, self.label, fixed, look)
    }

    /// The same with another text.
    pub(crate) fn labelled(&self, visit: &Visit, label: &str, fixed: &[(&str, &str)], look: Look) -> Html {
        self.render(visit, label, fixed, look, !self.fields.is_empty() || matches!(self.reversal, Reversal::Final(_)))
    }

    /// A button that always asks first.
    pub(crate) fn asking_button(&self, visit: &Visit, fixed: &[(&str, &str)], look: Look) -> Html {
        self.render(visit, self.label, fixed, look, true)
    }

    fn render(&self, visit: &Visit, label: &str, fixed: &[(&str, &str)], look: Look, asks: bool) -> Html {
        let address = visit.to("/ui/do").below(self.id).with(BACK, visit.here());
        let address = fixed.iter().fold(address, |address, (name, value)| address.and(name, value));
        let class = look.class();
        html! {
            @if self.check(visit).is_err() {
            } @else if asks {
                a class=(class) href=(address) data-dialog { (label) }
            } @else {
                form method="post" action=(address) { (visit.token_field()) button class=(class) { (label) } }
            }
        }
    }
}

fn all() -> &'static [Action] {
    static ALL: LazyLock<Vec<Action>> = LazyLock::new(|| [pages::actions(), manage::actions()].concat());
    &ALL
}

fn find(id: &str) -> Option<&'static Action> {
    all().iter().find(|action| action.id == id)
}

/// A button for an action of another page.
pub(crate) fn button_of(id: &str, visit: &Visit, fixed: &[(&str, &str)], look: Look) -> Html {
    find(id).map(|action| action.button(visit, fixed, look)).unwrap_or_default()
}

pub(crate) fn routes() -> Routes {
    Routes::new().route("/ui/do/{action}", get(asking::ask).post(asking::run))
}

/// The fixed input in the address of an action.
fn fixed(address: &Address) -> Vec<(&str, &str)> {
    let pairs = address.pairs().iter().map(|(name, value)| (name.as_str(), value.as_str()));
    pairs.filter(|(name, _)| ![BACK, SITE, COUNTED].contains(name)).collect()
}

/// The toast about the action that has led to this page.
pub(crate) fn toast(visit: &Visit) -> Html {
    let done = Address::new(visit.done());
    let Some(action) = find(done.path()) else { return html! {} };
    let fixed = fixed(&done);
    // Anybody can write this address. So the toast names all that its button changes.
    match (action.reversal, &fixed[..]) {
        (Reversal::Undo(undo), [(_, object)]) => {
            let button = find(undo).map(|undo| undo.labelled(visit, "Undo", &fixed, Look::Small));
            notice::toast(html! { (action.done) ": " (text::name(object)) }, button.unwrap_or_default())
        }
        _ => notice::toast(html! { (action.done) }, html! {}),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_action_fits_its_operation() {
        for action in all() {
            let operation = fleet_operations::AnyOperation::named(action.operation().name).unwrap();
            for field in action.fields.iter().chain(action.more_fields) {
                assert!(operation.input["properties"].get(field).is_some(), "{}: {field}", action.id);
            }
            assert_eq!(all().iter().filter(|other| other.id == action.id).count(), 1, "{}", action.id);
            if let Reversal::Undo(id) = action.reversal {
                assert!(find(id).is_some(), "{}: {id}", action.id);
            }
        }
    }
}
