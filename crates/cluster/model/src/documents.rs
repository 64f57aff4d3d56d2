//! Queries about documents.

pub mod command;
pub(crate) mod fsm;
pub mod record;
pub mod tables;

use fleet_store::{Error, StateRead};

use crate::documents::record::DocumentRow;
use crate::documents::tables::DOCUMENTS;

/// The document of `kind` called `name`.
pub fn row(state: &impl StateRead, kind: &str, name: &str) -> Result<Option<DocumentRow>, Error> {
    state.get(&DOCUMENTS, &(kind.to_owned(), name.to_owned()))
}

/// At most `limit` documents of `kind` by name, after the name `after`.
pub fn rows(
    state: &impl StateRead,
    kind: &str,
    after: Option<&str>,
    limit: usize,
) -> Result<Vec<(String, DocumentRow)>, Error> {
    let after = after.map(|name| (kind.to_owned(), name.to_owned()));
    let rows = state.scan(&DOCUMENTS, &kind.to_owned(), after.as_ref(), limit)?;
    Ok(rows.into_iter().map(|((_, name), row)| (name, row)).collect())
}
