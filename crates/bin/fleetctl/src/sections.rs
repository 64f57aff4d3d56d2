//! Parts of outputs that have several tables. Pure.

use fleet_operations::checks::views::Check;

use crate::render;
use crate::table::Column;

/// A table of checks with their next steps; empty without checks.
pub(crate) fn findings<'a>(checks: impl IntoIterator<Item = &'a Check>) -> String {
    let rows = checks.into_iter().map(|check| {
        let finding =
            format!("{}\n{}", render::one_line(&check.detail), check.next_step.as_deref().unwrap_or_default());
        vec![
            check.result.to_string(),
            check.node.clone().unwrap_or_default(),
            check.name.clone(),
            finding.trim_end().to_owned(),
        ]
    });
    let rows: Vec<_> = rows.collect();
    if rows.is_empty() {
        String::new()
    } else {
        render::wrapped(&["RESULT", "NODE", "CHECK", "FINDING AND ACTION"], rows)
    }
}

/// The `parts` that are not empty, with a blank line between them.
pub(crate) fn paragraphs(parts: impl IntoIterator<Item = String>) -> String {
    let parts: Vec<String> = parts.into_iter().filter(|part| !part.is_empty()).collect();
    parts.iter().map(|part| part.trim_end()).collect::<Vec<_>>().join("\n\n")
}

/// A table; empty without rows.
pub(crate) fn table_if_any(columns: &[Column], rows: impl Iterator<Item = Vec<String>>) -> String {
    let mut rows = rows.peekable();
    if rows.peek().is_none() { String::new() } else { render::columns(columns, rows) }
}
