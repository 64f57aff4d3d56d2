//! Tells a single column whose values are lists, such as `ada;bob`, from a table below a title.

use super::comments;
use crate::Row;
use crate::find::cells::{is_name, text};

/// The fewest rows whose widths can show that they form no table.
const UNEVEN_ROWS_MIN: usize = 3;

/// Whether `rows`, which were split at a separator, are more likely a header and the lists of one column.
pub(crate) fn is_one_column(rows: &[Row]) -> bool {
    let Some((head, records)) = rows.split_first() else { return false };
    let [name] = head.cells.as_slice() else { return false };
    let values = || records.iter().flat_map(|row| &row.cells);
    if comments::is_marked(text(name)) || !values().all(is_name) {
        return false;
    }

    // Single values above and below the others may be further titles and a footer.
    let is_list = |row: &Row| row.cells.len() > 1;
    let Some((first, last)) = records.iter().position(is_list).zip(records.iter().rposition(is_list)) else {
        return false;
    };
    // No header consists of mail addresses.
    values().all(|value| text(value).contains('@')) || is_uneven(&records[first..=last])
}

/// Whether most rows differ in width from the one before, and not only by omitting the last values of a table.
fn is_uneven(rows: &[Row]) -> bool {
    let widths: Vec<usize> = rows.iter().map(|row| row.cells.len()).collect();
    let changes = widths.windows(2).filter(|pair| pair[0] != pair[1]).count();
    widths.len() >= UNEVEN_ROWS_MIN
        && 2 * changes >= widths.len()
        && widths.iter().any(|width| *width == 1 || *width > widths[0])
}
