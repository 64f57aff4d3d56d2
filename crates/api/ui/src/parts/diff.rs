//! The differences between two versions of a file. Pure.

use fleet_editor::{Change, Line};
use maud::{Html, html};

use super::text;

/// Unchanged lines before and after each change.
const CONTEXT_LINES: usize = 3;
/// Lines that are shown.
const LINES_MAX: usize = 2_000;
/// Characters of one line that are shown.
const CHARACTERS_MAX: usize = 1_000;

/// The changed lines with their neighbors. A sign marks each change, in addition to the color.
pub(crate) fn diff(old: &str, new: &str) -> Html {
    let lines = fleet_editor::diff(old, new);
    let count = |change| lines.iter().filter(|line| line.change == change).count();
    let is_near_change = |at: &usize| {
        let near = &lines[at.saturating_sub(CONTEXT_LINES)..lines.len().min(at + CONTEXT_LINES + 1)];
        near.iter().any(|line| line.change != Change::Same)
    };
    let shown: Vec<usize> = (0..lines.len()).filter(is_near_change).collect();
    if shown.is_empty() {
        return html! { p.quiet { "No line differs." } };
    }
    html! {
        p.quiet.small { (text::count(count(Change::Added), "line")) " added, " (count(Change::Removed)) " removed" }
        div.diff tabindex="0" role="group" aria-label="Differences" {
            @for (position, at) in shown.iter().enumerate().take(LINES_MAX) {
                @if position > 0 && shown[position - 1] + 1 < *at { hr; }
                (row(&lines[*at]))
            }
        }
        @if shown.len() > LINES_MAX { p.quiet.small { "Only the first " (text::count(LINES_MAX, "line")) " are shown." } }
    }
}

fn row(line: &Line) -> Html {
    let content = text::short(&line.text, CHARACTERS_MAX);
    html! {
        div {
            span { (line.new.or(line.old).unwrap_or_default()) }
            @match line.change {
                Change::Same => samp { "  " (content) },
                Change::Removed => del { "- " (content) },
                Change::Added => ins { "+ " (content) },
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lines_near_changes_are_shown_and_escaped() {
        let same = "same\n".repeat(50);
        let page = diff(&format!("{same}<a>\n{same}"), &format!("{same}<b>\n{same}")).into_string();
        assert_eq!(page.matches("same").count(), 2 * CONTEXT_LINES);
        assert!(page.contains("<del>- &lt;a&gt;</del>") && page.contains("<ins>+ &lt;b&gt;</ins>"));
    }
}
