//! Typed access to the site's documents: small JSON objects in the replicated state, by kind and name.
//!
//! Every node can read its own copy, also without a leader. Only the leader writes. A write names the value that it
//! replaces, and fails with `Conflict` if another write came first.

use std::ops::Deref;

use fleet_core::limits::DOCUMENT_BYTES_MAX;
use fleet_core::{Digest, Error, ErrorKind, Timestamp};
use fleet_model::command::Action;
use fleet_model::documents;
use fleet_model::documents::command::{DocumentChange, DocumentCommand};
use fleet_model::documents::record::DocumentRow;
use fleet_model::documents::tables::DOCUMENT_COUNTS;
use fleet_model::events::command::Publication;
use fleet_store::{Payload, StateRead};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{Site, read_failed};

/// The kind and name of the document that a site has from its restore until its release.
pub const RESTORE_KEY: (&str, &str) = ("restore", "site");

/// A type that is stored as a document. Later releases may only add optional fields.
pub trait Document: Serialize + DeserializeOwned {
    /// The kind, part of the stored key: never change it.
    const KIND: &'static str;
}

/// A document as it was read.
#[derive(Clone, Debug)]
pub struct Stored<T> {
    /// Its name.
    pub name: String,
    /// Its value.
    pub value: T,
    /// Time of its last change.
    pub changed_at: Timestamp,
    digest: Digest,
}

impl<T> Deref for Stored<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

/// The document called `name`.
///
/// # Errors
/// If the store fails or the document is damaged.
pub fn get<T: Document>(state: &impl StateRead, name: &str) -> Result<Option<Stored<T>>, Error> {
    documents::row(state, T::KIND, name).map_err(read_failed)?.map(|row| decode(name.to_owned(), &row)).transpose()
}

/// At most `limit` documents by name, after the name `after`.
///
/// # Errors
/// As [`get`].
pub fn list<T: Document>(state: &impl StateRead, after: Option<&str>, limit: usize) -> Result<Vec<Stored<T>>, Error> {
    let rows = documents::rows(state, T::KIND, after, limit).map_err(read_failed)?;
    rows.into_iter().map(|(name, row)| decode(name, &row)).collect()
}

/// The number of documents of a kind.
///
/// # Errors
/// If the store fails.
pub fn count<T: Document>(state: &impl StateRead) -> Result<usize, Error> {
    Ok(state.get(&DOCUMENT_COUNTS, &T::KIND.to_owned()).map_err(read_failed)?.unwrap_or_default().0 as usize)
}

fn decode<T: Document>(name: String, row: &DocumentRow) -> Result<Stored<T>, Error> {
    let value = serde_json::from_slice(row.value.as_slice())
        .map_err(|source| Error::new(ErrorKind::Internal, format!("read {} `{name}`", T::KIND)).with_source(source))?;
    Ok(Stored { name, value, changed_at: row.changed_at, digest: Digest::of(row.value.as_slice()) })
}

/// Changes of documents that are committed together, with their events. They must fit into one log entry.
#[derive(Debug, Default)]
#[must_use]
pub struct Changes(DocumentCommand);

impl Changes {
    /// Writes `value` under `name`. `known` is the document as it was read, or `None` for a new one.
    ///
    /// # Errors
    /// `InvalidInput` if the value is too large.
    pub fn put<T: Document>(&mut self, name: &str, known: Option<&Stored<T>>, value: &T) -> Result<(), Error> {
        let failed = |kind, why: &str| Error::new(kind, format!("store {} `{name}`{why}", T::KIND));
        let bytes = serde_json::to_vec(value).map_err(|source| failed(ErrorKind::Internal, "").with_source(source))?;
        if bytes.len() > DOCUMENT_BYTES_MAX {
            return Err(failed(ErrorKind::InvalidInput, &format!(": it has more than {DOCUMENT_BYTES_MAX} bytes")));
        }
        let (key, replaces) = ((T::KIND.to_owned(), name.to_owned()), known.map(|known| known.digest));
        self.0.changes.push(DocumentChange { key, replaces, value: Some(Payload::from(bytes)) });
        Ok(())
    }

    /// Deletes a document.
    pub fn delete<T: Document>(&mut self, known: &Stored<T>) {
        let key = (T::KIND.to_owned(), known.name.clone());
        self.0.changes.push(DocumentChange { key, replaces: Some(known.digest), value: None });
    }

    /// Publishes an event from `Node::prepare_event` if a document changes.
    pub fn publish(&mut self, event: Publication) {
        self.0.events.push(event);
    }

    /// Returns when a majority has stored the changes. `operation` names them in errors.
    ///
    /// # Errors
    /// `Conflict` if a document has changed since it was read; `NotLeader`.
    pub async fn commit(self, site: &Site) -> Result<(), Error> {
        if self.0.changes.is_empty() {
            return Ok(());
        }
        let action = Action::Documents(Box::new(self.0));
        site.propose(action).await.map(drop)
    }
}
