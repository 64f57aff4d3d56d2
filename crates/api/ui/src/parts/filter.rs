//! The filter bar. Its fields are parameters of the page's address.

use maud::{Html, html};

use crate::visit::Visit;

/// Texts that one field suggests.
const SUGGESTED_MAX: usize = 500;

/// A field of the bar.
pub(crate) enum Filter<'a> {
    /// Parameter and label.
    Text(&'a str, &'a str),
    /// Parameter, label, and texts that the browser suggests.
    Suggesting(&'a str, &'a str, &'a [&'a str]),
    /// Parameter, label, and the values with their labels.
    Choice(&'a str, &'a str, &'a [(&'a str, &'a str)]),
}

impl Filter<'_> {
    fn name(&self) -> &str {
        match self {
            Self::Text(name, _) | Self::Suggesting(name, ..) | Self::Choice(name, ..) => name,
        }
    }
}

/// The bar. Other parameters stay as they are, except for the number of the page.
pub(crate) fn bar(visit: &Visit, filters: &[Filter<'_>]) -> Html {
    let others = filters.iter().fold(visit.here(), |address, filter| address.without(filter.name()));
    let pages: Vec<String> =
        others.pairs().iter().map(|(name, _)| name.clone()).filter(|name| name.ends_with("page")).collect();
    let others = pages.iter().fold(others, |address, name| address.without(name));
    let is_set = filters.iter().any(|filter| !visit.query(filter.name()).is_empty());
    html! {
        form.filters action=(others.path()) {
            @for (name, value) in others.pairs() { input type="hidden" name=(name) value=(value); }
            @for filter in filters {
                @match filter {
                    Filter::Text(name, label) => {
                        input type="search" name=(name) value=(visit.query(name)) placeholder=(label) aria-label=(label);
                    }
                    Filter::Suggesting(name, label, texts) => {
                        input type="search" name=(name) value=(visit.query(name)) placeholder=(label) aria-label=(label)
                            list={ (name) "-list" };
                        datalist #{ (name) "-list" } { @for text in texts.iter().take(SUGGESTED_MAX) { option value=(text) {} } }
                    }
                    Filter::Choice(name, label, choices) => {
                        @let chosen = visit.query(name);
                        select name=(name) aria-label=(label) {
                            @for (value, label) in *choices { option value=(value) selected[*value == chosen] { (label) } }
                            @if choices.iter().all(|(value, _)| *value != chosen) { option selected { (chosen) } }
                        }
                    }
                }
            }
            button { "Filter" }
            @if is_set { a href=(others) { "Clear" } }
        }
    }
}
