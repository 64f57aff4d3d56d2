//! A choice of pages, as in a print dialog.

use schemars::JsonSchema;
use serde::Deserialize;

/// Most pages in a selection, which may repeat pages.
const PAGES_MAX: usize = 100_000;

#[expect(missing_docs, reason = "a comment here would become part of the schemas of tools")]
#[derive(Deserialize, JsonSchema)]
#[serde(untagged, expecting = "give a page number, a list of numbers, or text such as \"1-3,7\"")]
pub enum Selection {
    Ranges(String),
    One(u32),
    List(Vec<u32>),
}

/// Why a [`Selection`] names no pages of a file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SelectionError {
    /// This text has another form.
    #[error("`{0}` is not a choice of pages such as 1-3,7")]
    Malformed(String),
    /// The file lacks a page.
    #[error("it has no page {page}; its pages are 1 to {count}")]
    MissingPage {
        /// The number in the selection.
        page: u32,
        /// The number of pages in the file.
        count: u32,
    },
    /// It names no page, or too many.
    #[error("`pages` must name 1 to {PAGES_MAX} pages")]
    Size,
}

impl Selection {
    /// The numbers of the pages, from 1, in a file with `count` pages.
    pub fn numbers(&self, count: u32) -> Result<Vec<u32>, SelectionError> {
        let ranges = match self {
            Self::One(number) => vec![(*number, *number)],
            Self::List(numbers) => numbers.iter().map(|number| (*number, *number)).collect(),
            Self::Ranges(text) => {
                let ranges: Option<Vec<_>> = text.split([',', ';']).map(|part| range(part, count)).collect();
                ranges.ok_or_else(|| SelectionError::Malformed(text.clone()))?
            }
        };
        if let Some(missing) = ranges.iter().flat_map(|(from, to)| [from, to]).find(|page| !(1..=count).contains(page))
        {
            return Err(SelectionError::MissingPage { page: *missing, count });
        }
        match ranges.into_iter().flat_map(|(from, to)| from..=to).take(PAGES_MAX + 1).collect::<Vec<_>>() {
            numbers if (1..=PAGES_MAX).contains(&numbers.len()) => Ok(numbers),
            _ => Err(SelectionError::Size),
        }
    }
}

fn range(text: &str, count: u32) -> Option<(u32, u32)> {
    let (from, to) = text.split_once(['-', '–']).unwrap_or((text, text));
    let from = from.trim().parse().ok()?;
    let to = if to.trim().is_empty() { count.max(from) } else { to.trim().parse().ok()? };
    (from <= to).then_some((from, to))
}
