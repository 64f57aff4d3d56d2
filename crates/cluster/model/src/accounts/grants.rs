//! Queries about grants.

use fleet_core::limits::DOCUMENTS_MAX;
use fleet_store::{Error, StateRead};

use crate::accounts::record::grant::{ALL, GRANT_DOCUMENT};
use crate::accounts::record::{Grant, GrantKind, Grantee};
use crate::documents;
use crate::documents::record::DocumentRow;

/// Grants of one object that are read at once. Most objects have one or none.
const GRANTS_PER_READ: usize = 4;

/// Whether the site has `wanted`, or a grant with `*` that includes it.
pub fn includes(state: &impl StateRead, wanted: &Grant) -> Result<bool, Error> {
    for name in [wanted.name.as_str(), ALL] {
        for from in [wanted.from.as_str(), ALL] {
            for to in [wanted.to.clone(), wanted.to.all_of_its_kind()] {
                let grant = Grant { from: from.to_owned(), ..Grant::new(wanted.kind, name, to) };
                if documents::row(state, GRANT_DOCUMENT, &grant.key())?.is_some() {
                    return Ok(true);
                }
            }
        }
    }
    Ok(false)
}

/// All grants, by kind and name.
pub fn all(state: &impl StateRead) -> Result<Vec<Grant>, Error> {
    documents::rows(state, GRANT_DOCUMENT, None, DOCUMENTS_MAX as usize)?.iter().map(|(_, row)| decode(row)).collect()
}

/// Those who have received the object `name`, also by a grant of all objects.
pub fn grantees(state: &impl StateRead, kind: GrantKind, name: &str) -> Result<Vec<Grantee>, Error> {
    let mut grantees = Vec::new();
    for name in [name, ALL] {
        let prefix = Grant::key_prefix(kind, name);
        let mut after = Some(prefix.clone());
        while let Some(last) = after {
            let mut rows = documents::rows(state, GRANT_DOCUMENT, Some(&last), GRANTS_PER_READ)?;
            rows.retain(|(key, _)| key.starts_with(&prefix));
            for (_, row) in &rows {
                grantees.push(decode(row)?.to);
            }
            after = rows.get(GRANTS_PER_READ - 1).map(|(key, _)| key.clone());
        }
    }
    Ok(grantees)
}

fn decode(row: &DocumentRow) -> Result<Grant, Error> {
    serde_json::from_slice(row.value.as_slice()).map_err(|error| Error::corrupt("grant", error.to_string()))
}
