//! The texts that the cells of a workbook share.
//!
//! New text goes into its own cell, so this list never grows, and the numbers of its entries never change.

use std::collections::BTreeSet;

pub(super) use fleet_tables::book::write::encoded;
use fleet_tables::book::write::escape_at;

use super::workbook::Workbook;
use super::worksheet;
use crate::ooxml::xml::{Element, Patch};

pub(super) struct Strings(Vec<String>);

impl Strings {
    pub(super) fn load(book: &Workbook) -> Result<Self, String> {
        let mut texts = Vec::new();
        if let Some(link) = book.link("sharedStrings")? {
            Element::stream(&book.package.read(&link.part)?, "sst", |item| {
                texts.push(plain(&item));
                Ok(())
            })?;
        }
        Ok(Self(texts))
    }

    /// The saved value of a cell as text.
    pub(super) fn value(&self, cell: &Element) -> String {
        match (shared_index(cell), cell.child("is")) {
            (Some(index), _) => self.0.get(index).cloned().unwrap_or_default(),
            (None, Some(item)) => plain(item),
            (None, None) => cell.child("v").map(|value| value.text().into_owned()).unwrap_or_default(),
        }
    }

    /// Whether a cell has neither a value nor a formula.
    pub(super) fn is_blank(&self, cell: &Element) -> bool {
        cell.child("f").is_none() && self.value(cell).is_empty()
    }
}

/// The number of the shared text of a cell.
pub(super) fn shared_index(cell: &Element) -> Option<usize> {
    cell.attribute("t").filter(|kind| kind == "s")?;
    cell.child("v")?.text().trim().parse().ok()
}

/// Empties the `released` texts that no cell uses any more, so that the next recipient of the file cannot find them.
pub(super) fn erase_unused(book: &mut Workbook, mut released: BTreeSet<usize>) -> Result<(), String> {
    for (_, part) in book.grids() {
        if !released.is_empty() {
            worksheet::stream(&book.package.read(&part)?, |row| {
                row.cells.values().filter_map(shared_index).for_each(|index| _ = released.remove(&index));
                Ok(())
            })?;
        }
    }
    let Some(link) = book.link("sharedStrings")?.filter(|_| !released.is_empty()) else { return Ok(()) };
    let (source, mut patch, mut index) = (book.package.read(&link.part)?, Patch::default(), 0);
    Element::stream(&source, "sst", |item| {
        if released.contains(&index) {
            patch.replace(&item, item.tag().around(&item.new_tag("t").around("")));
        }
        index += 1;
        Ok(())
    })?;
    book.package.apply(&link.part, &source, patch);
    Ok(())
}

/// The text of an entry without its formats and its phonetic guide.
fn plain(item: &Element) -> String {
    let runs = [item].into_iter().chain(item.children.iter().filter(|child| child.name() == "r"));
    decoded(&runs.filter_map(|run| run.child("t")).map(Element::text).collect::<String>())
}

/// The reverse of [`encoded`].
pub(super) fn decoded(text: &str) -> String {
    let (mut result, mut rest) = (String::with_capacity(text.len()), text);
    while let Some(at) = rest.find("_x") {
        let (one, length) = escape_at(&rest[at..]).and_then(char::from_u32).map_or(('_', 1), |one| (one, 7));
        result += &rest[..at];
        result.push(one);
        rest = &rest[at + length..];
    }
    result + rest
}
