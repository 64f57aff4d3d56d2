//! Tables for people. Pure: the caller passes the width of the terminal.
//!
//! - At a terminal, a table fits its width: first the least important columns are hidden, then the longest texts are
//!   shortened. Ids are never shortened.
//! - Without a terminal, a table has all columns and complete texts.

use comfy_table::{CellAlignment, ColumnConstraint, ContentArrangement, Row, Table, presets};

/// Space between two columns.
const GAP: u16 = 2;
/// The width to which a name may be shortened before a column is hidden.
const NAME_MIN: u16 = 12;
/// The same for a sentence or a value.
const TEXT_MIN: u16 = 24;
/// No cell contains this character. So a long text is cut at the end of the line instead of between words.
const NO_DELIMITER: char = '\0';

/// A column, and how it adapts to a narrow terminal.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Column {
    name: &'static str,
    is_whole: bool,
    /// The width that it should have at least, if its content has it.
    least: u16,
    /// The columns with the highest number are hidden first; 0 is never hidden.
    order: u8,
}

impl Column {
    /// A name that may be shortened.
    pub(crate) const fn name(name: &'static str) -> Self {
        Self { name, is_whole: false, least: NAME_MIN, order: 0 }
    }

    /// A sentence or value that may be shortened.
    pub(crate) const fn text(name: &'static str) -> Self {
        Self { name, is_whole: false, least: TEXT_MIN, order: 0 }
    }

    /// A value that is useless in parts, such as an id.
    pub(crate) const fn whole(name: &'static str) -> Self {
        Self { name, is_whole: true, least: u16::MAX, order: 0 }
    }

    /// The same column, hidden if the terminal is too narrow. The one with the highest `order` is hidden first.
    pub(crate) const fn hidden(self, order: u8) -> Self {
        Self { order, ..self }
    }
}

/// What happens to a text that does not fit its column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Long {
    /// It is cut and ends with `…`, so that each row has one line.
    Cut,
    /// It continues on the next line.
    Wrap,
}

/// A table for a terminal with `width` columns, or without a terminal. Cells contain no control characters, except line
/// feeds with [`Long::Wrap`].
pub(crate) fn format(columns: &[Column], rows: Vec<Vec<String>>, long: Long, width: Option<u16>) -> String {
    let numbers: Vec<bool> = (0..columns.len()).map(|index| is_number(&rows, index)).collect();
    let is_empty = |index: usize| rows.iter().filter_map(|row| row.get(index)).all(String::is_empty);
    let empty: Vec<bool> = (0..columns.len()).map(is_empty).collect();
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_truncation_indicator("…");
    let mut header = Row::from(columns.iter().map(|column| column.name));
    header.max_height(1);
    table.set_header(header);
    for cells in rows {
        let mut row = Row::from(cells);
        if long == Long::Cut {
            row.max_height(1);
        }
        table.add_row(row);
    }
    let shown = width.map(|width| shown(columns, &empty, &table.column_max_content_widths(), width));
    for (index, (column, settings)) in table.column_iter_mut().zip(columns).enumerate() {
        column.set_padding((0, GAP));
        if long == Long::Cut {
            column.set_delimiter(NO_DELIMITER);
        }
        if numbers[index] {
            column.set_cell_alignment(CellAlignment::Right);
        }
        if shown.as_ref().is_some_and(|shown| !shown.contains(&index)) {
            column.set_constraint(ColumnConstraint::Hidden);
        } else if settings.is_whole {
            column.set_constraint(ColumnConstraint::ContentWidth);
        }
    }
    match width {
        // The space after the last column is removed.
        Some(width) => table.set_content_arrangement(ContentArrangement::Dynamic).set_width(width.saturating_add(GAP)),
        None => table.set_content_arrangement(ContentArrangement::Disabled),
    };
    table.trim_fmt()
}

/// Whether a column has numbers, which are aligned to the right.
fn is_number(rows: &[Vec<String>], index: usize) -> bool {
    let mut cells = rows.iter().filter_map(|row| row.get(index)).filter(|cell| !cell.is_empty()).peekable();
    cells.peek().is_some() && cells.all(|cell| cell.bytes().all(|byte| byte.is_ascii_digit()))
}

/// The columns that fit `width`, by their index. `content` has the width of the longest cell of each column. Columns
/// without any value are hidden first.
fn shown(columns: &[Column], empty: &[bool], content: &[u16], width: u16) -> Vec<usize> {
    let least = |index: &usize| {
        let content = content.get(*index).copied().unwrap_or_default();
        u32::from(content.min(columns[*index].least)) + u32::from(GAP)
    };
    let mut shown: Vec<usize> = (0..columns.len()).collect();
    while shown.iter().map(least).sum::<u32>() > u32::from(width) + u32::from(GAP) {
        let may_go = shown.iter().copied().filter(|index| columns[*index].order > 0);
        let Some(first) = may_go.max_by_key(|index| (empty[*index], columns[*index].order)) else { break };
        shown.retain(|index| *index != first);
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: &str = "0198f3a0-0000-7000-8000-000000000001";
    const COLUMNS: [Column; 5] = [
        Column::whole("JOB"),
        Column::name("WORKFLOW"),
        Column::name("NODE").hidden(1),
        Column::whole("BYTES").hidden(2),
        Column::text("REASON"),
    ];

    fn row(bytes: &str) -> Vec<String> {
        let reason =
            "no node may run shell commands; set `robot.allow.shell: true` in a node's fleetd.yaml and restart it";
        [ID, "billing/a-workflow-with-a-long-name:1.0.0", "node-1", bytes, reason].map(str::to_owned).to_vec()
    }

    fn text(long: Long, width: Option<u16>) -> String {
        format(&COLUMNS, vec![row("7"), row("1234")], long, width)
    }

    #[test]
    fn rows_fit_every_terminal_with_complete_ids() {
        for width in 60..=250 {
            let text = text(Long::Cut, Some(width));
            assert_eq!(text.lines().count(), 3, "one line per row at {width}:\n{text}");
            for line in text.lines() {
                assert!(line.chars().count() <= usize::from(width), "{width}: {line}");
            }
            assert!(text.lines().skip(1).all(|line| line.starts_with(ID)), "{width}:\n{text}");
        }
    }

    #[test]
    fn least_important_columns_are_hidden_first() {
        let header = |width| text(Long::Cut, Some(width)).lines().next().unwrap_or_default().to_owned();
        let names = |width| header(width).split_whitespace().map(str::to_owned).collect::<Vec<_>>().join(" ");
        assert_eq!(names(160), "JOB WORKFLOW NODE BYTES REASON");
        assert_eq!(names(85), "JOB WORKFLOW NODE REASON");
        assert_eq!(names(80), "JOB WORKFLOW REASON");
    }

    #[test]
    fn empty_columns_are_hidden_first() {
        let mut without_node = row("7");
        without_node[2].clear();
        let text = format(&COLUMNS, vec![without_node], Long::Cut, Some(87));
        let header: Vec<&str> = text.lines().next().unwrap_or_default().split_whitespace().collect();
        assert_eq!(header, ["JOB", "WORKFLOW", "BYTES", "REASON"], "{text}");
    }

    #[test]
    fn nothing_is_cut_without_a_terminal() {
        let text = text(Long::Cut, None);
        assert_eq!(text.lines().count(), 3);
        for cell in row("1234") {
            assert!(text.contains(&cell), "{cell} is missing in:\n{text}");
        }
    }

    #[test]
    fn numbers_are_aligned_to_the_right() {
        let text = text(Long::Cut, None);
        let ends: Vec<_> = ["BYTES", "    7", " 1234"]
            .iter()
            .zip(text.lines())
            .map(|(cell, line)| line.find(cell).map(|start| start + cell.len()))
            .collect();
        assert!(ends[0].is_some() && ends.iter().all(|end| *end == ends[0]), "{ends:?}\n{text}");
    }

    #[test]
    fn wrapped_text_is_complete() {
        let text = text(Long::Wrap, Some(100));
        let words = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
        let shown = words(&text);
        assert!(words("commands; fleetd.yaml restart").iter().all(|word| shown.contains(word)), "{text}");
        assert!(text.lines().all(|line| line.chars().count() <= 100), "{text}");
    }
}
