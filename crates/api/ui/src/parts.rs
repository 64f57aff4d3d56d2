//! The components of all pages. `/ui/parts` shows them together.

pub(crate) mod chart;
pub(crate) mod code;
pub(crate) mod diff;
pub(crate) mod filter;
pub(crate) mod form;
pub(crate) mod graph;
pub(crate) mod json;
pub(crate) mod notice;
pub(crate) mod schedule;
pub(crate) mod state;
pub(crate) mod table;
pub(crate) mod text;
pub(crate) mod time;
pub(crate) mod timeline;

use maud::{Html, ToHtml, html};

use crate::address::Address;

/// The top of a page. The title is the answer to the visitor's question, if the page has one.
pub(crate) fn heading(title: &str, details: Html, buttons: Html) -> Html {
    html! { header { h1 { (text::name(title)) } (details) div.buttons.end { (buttons) } } }
}

/// A card with a title.
pub(crate) fn sheet(title: &str, content: Html) -> Html {
    html! { section.sheet { h2 { (title) } (content) } }
}

/// Whether `part` shows nothing.
pub(crate) fn is_empty(part: &Html) -> bool {
    part.clone().into_string().is_empty()
}

/// Links to the views of a page: label, address, and whether it is the current one.
pub(crate) fn tabs<Label: ToHtml>(name: &str, tabs: impl IntoIterator<Item = (Label, Address, bool)>) -> Html {
    html! {
        nav.tabs aria-label=(name) {
            @for (label, address, is_current) in tabs {
                a href=(address) data-stay aria-current=[is_current.then_some("true")] { (label) }
            }
        }
    }
}

/// The number behind the label of a tab or a filter.
#[derive(Clone, Copy)]
pub(crate) enum Count {
    Unknown,
    Exactly(u64),
    /// Only a part of the list was read.
    AtLeast(u64),
}

impl Count {
    /// The count of a list of which `length` items were read.
    pub(crate) fn of(length: usize, has_more: bool) -> Self {
        if has_more { Self::AtLeast(length as u64) } else { Self::Exactly(length as u64) }
    }

    pub(crate) fn behind(self, label: &str) -> Html {
        html! {
            (label)
            @match self {
                Self::Unknown => {}
                Self::Exactly(count) => { " " b { (text::number(count)) } }
                Self::AtLeast(count) => { " " b { (text::number(count)) "+" } }
            }
        }
    }
}

/// Labels and their values. Empty values are omitted.
pub(crate) fn facts<'a>(facts: impl IntoIterator<Item = (&'a str, Html)>) -> Html {
    html! {
        dl.facts {
            @for (label, value) in facts {
                @if !is_empty(&value) { dt { (label) } dd { (value) } }
            }
        }
    }
}

/// A command or a secret, with a button that copies it.
pub(crate) fn copyable(text: &str) -> Html {
    html! { div.copyable { code { (text) } button.small.scripted type="button" data-copy=(text) { "Copy" } } }
}
