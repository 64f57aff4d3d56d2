//! The state of the services as documents: the ledger, one for each service, one for the content of each version, and one for
//! each file that is kept.
//!
//! Every commit replaces the ledger, so it fails if another one came first. A change that does not fit into one log entry is
//! committed in parts. Only the last part raises the revision: a node that reports a revision has seen all of it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_core::limits::{DOCUMENT_BYTES_MAX, DOCUMENTS_MAX, ENTRY_BYTES_MAX};
use fleet_core::{Digest, Error, ErrorKind};
use fleet_planner::{Ledger, Service, State};
use fleet_service_spec::{Declared, ServiceName, Spec};
use fleet_site_access::Site;
use fleet_site_access::documents::{self, Changes, Document, Stored};
use fleet_store::StateReader;
use serde::{Deserialize, Serialize};

/// The name of the only ledger.
const LEDGER: &str = "site";
/// The room that a change needs in an entry besides its value, bytes.
const CHANGE_BYTES: usize = 256;

#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
struct LedgerDocument {
    ledger: Ledger,
    /// The parts of the next revision that are committed.
    parts: u32,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
struct ServiceDocument(Service);

#[derive(Clone, Debug, Deserialize, Serialize)]
struct SpecDocument(Arc<Spec>);

#[derive(Clone, Debug, Deserialize, Serialize)]
struct FileDocument(String);

impl Document for FileDocument {
    const KIND: &'static str = "service-file";
}

impl Document for LedgerDocument {
    const KIND: &'static str = "service-ledger";
}

impl Document for ServiceDocument {
    const KIND: &'static str = "service";
}

impl Document for SpecDocument {
    const KIND: &'static str = "service-version";
}

/// The state as one node has read it.
#[derive(Debug, Default)]
pub(crate) struct Snapshot {
    pub(crate) state: State,
    ledger: Option<Stored<LedgerDocument>>,
    services: BTreeMap<ServiceName, Stored<ServiceDocument>>,
}

/// The digest under which the version of `declared` is stored.
pub(crate) fn digest_of(declared: &Declared) -> Result<Digest, Error> {
    let json = to_json(&declared.spec)?;
    if json.len() <= DOCUMENT_BYTES_MAX {
        return Ok(Digest::of(&json));
    }
    let message = format!(
        "cannot deploy {}: its settings and configs have {} bytes, and the limit is {DOCUMENT_BYTES_MAX}",
        declared.name,
        json.len()
    );
    Err(Error::new(ErrorKind::InvalidInput, message)
        .with_next_step("Put large files into its image, or into a volume."))
}

pub(crate) fn to_json(value: &impl Serialize) -> Result<Vec<u8>, Error> {
    serde_json::to_vec(value).map_err(|source| Error::new(ErrorKind::Internal, "encode a service").with_source(source))
}

/// The digests of all versions that the services of `state` name.
fn needed(state: &State) -> BTreeSet<&String> {
    state.services.values().flat_map(|service| &service.versions).map(|version| &version.spec).collect()
}

/// The same for their files.
fn needed_files(state: &State) -> BTreeSet<&String> {
    state.services.values().flat_map(|service| &service.versions).filter_map(|version| version.file.as_ref()).collect()
}

/// The text of the file with this `digest`.
pub(crate) fn file(reader: &StateReader, digest: &str) -> Result<Option<String>, Error> {
    Ok(documents::get::<FileDocument>(reader, digest)?.map(|stored| stored.value.0))
}

impl Snapshot {
    /// The state in `reader`; `None` if it is that of this snapshot.
    pub(crate) fn newer(&self, reader: &StateReader) -> Result<Option<Self>, Error> {
        let ledger = documents::get::<LedgerDocument>(reader, LEDGER)?;
        if ledger.as_deref() == self.ledger.as_deref() {
            return Ok(None);
        }
        let stored = documents::list::<ServiceDocument>(reader, None, DOCUMENTS_MAX as usize)?;
        let services: BTreeMap<_, _> = stored.into_iter().map(|stored| (stored.0.name.clone(), stored)).collect();
        let mut state = State {
            ledger: ledger.as_ref().map(|stored| stored.ledger.clone()).unwrap_or_default(),
            services: services.iter().map(|(name, stored)| (name.clone(), stored.0.clone())).collect(),
            ..State::default()
        };
        let read = |digest: &String| match self.state.specs.get(digest) {
            Some(known) => Ok(Arc::clone(known)),
            None => documents::get::<SpecDocument>(reader, digest)?
                .map(|stored| stored.value.0)
                .ok_or_else(|| Error::new(ErrorKind::Internal, format!("read the version {digest} of a service"))),
        };
        let specs = needed(&state).into_iter().map(|digest| Ok((digest.clone(), read(digest)?)));
        state.specs = specs.collect::<Result<_, Error>>()?;
        Ok(Some(Self { state, ledger, services }))
    }

    /// Whether a change was interrupted after some of its parts.
    fn is_partial(&self) -> bool {
        self.ledger.as_ref().is_some_and(|stored| stored.parts > 0)
    }

    /// Whether `next`, which has the following revision, must be committed.
    pub(crate) fn differs_from(&self, next: &State) -> bool {
        let ledger = Ledger { revision: self.state.ledger.revision, ..next.ledger.clone() };
        self.is_partial() || next.services != self.state.services || ledger != self.state.ledger
    }

    /// Replaces this state with `next`.
    pub(crate) async fn commit(&self, site: &Site, next: &State, operation: &str) -> Result<(), Error> {
        let mut parts = self.parts(&site.reader()?, next)?.into_iter().peekable();
        let mut known = self.ledger.clone();
        while let Some(mut changes) = parts.next() {
            let ledger = match parts.peek() {
                None => LedgerDocument { ledger: next.ledger.clone(), parts: 0 },
                Some(_) => LedgerDocument {
                    ledger: Ledger { revision: self.state.ledger.revision, ..next.ledger.clone() },
                    parts: known.as_ref().map_or(0, |known| known.parts) + 1,
                },
            };
            changes.put(LEDGER, known.as_ref(), &ledger)?;
            changes.commit(site).await?;
            known = documents::get::<LedgerDocument>(&site.reader()?, LEDGER)?;
            if parts.peek().is_some() && known.as_deref() != Some(&ledger) {
                return Err(Error::new(ErrorKind::Unavailable, format!("{operation}: the leader has changed")));
            }
        }
        Ok(())
    }

    /// The changes that lead to `next`, without that of the ledger. A version exists for as long as a service names it.
    fn parts(&self, reader: &StateReader, next: &State) -> Result<Vec<Changes>, Error> {
        let room = ENTRY_BYTES_MAX.saturating_sub(to_json(&next.ledger)?.len() + 8 * CHANGE_BYTES);
        let (mut parts, needed) = (Parts { full: Vec::new(), last: Changes::default(), bytes: 0, room }, needed(next));
        for (digest, spec) in next.specs.iter().filter(|(digest, _)| !self.state.specs.contains_key(*digest)) {
            if needed.contains(digest) && documents::get::<SpecDocument>(reader, digest)?.is_none() {
                parts.with_room(to_json(spec)?.len()).put(digest, None, &SpecDocument(Arc::clone(spec)))?;
            }
        }
        let needed_files = needed_files(next);
        for (digest, text) in next.new_files.iter().filter(|(digest, _)| needed_files.contains(digest)) {
            if file(reader, digest)?.is_none() {
                parts.with_room(to_json(text)?.len()).put(digest, None, &FileDocument(text.clone()))?;
            }
        }
        for (name, service) in next.services.iter().filter(|(name, new)| self.state.services.get(name) != Some(new)) {
            // One document that is too large would stop the progress of all services.
            let (mut bytes, mut service) = (to_json(service)?.len(), service.clone());
            while bytes > DOCUMENT_BYTES_MAX && service.forget_detail() {
                bytes = to_json(&service)?.len();
            }
            parts.with_room(bytes).put(name.as_str(), self.services.get(name), &ServiceDocument(service))?;
        }
        for (_, stored) in self.services.iter().filter(|(name, _)| !next.services.contains_key(name)) {
            parts.with_room(0).delete(stored);
        }
        self.delete_unused::<SpecDocument>(reader, self.state.specs.keys().collect(), &needed, &mut parts)?;
        self.delete_unused::<FileDocument>(reader, self::needed_files(&self.state), &needed_files, &mut parts)?;
        parts.full.push(parts.last);
        Ok(parts.full)
    }

    /// Deletes the documents that were needed `before`, or that an interrupted change has left, unless they are `needed`.
    fn delete_unused<Kind: Document>(
        &self,
        reader: &StateReader,
        before: BTreeSet<&String>,
        needed: &BTreeSet<&String>,
        parts: &mut Parts,
    ) -> Result<(), Error> {
        let mut unused = Vec::new();
        if self.is_partial() {
            unused = documents::list::<Kind>(reader, None, DOCUMENTS_MAX as usize)?;
        } else {
            for digest in before.difference(needed) {
                unused.extend(documents::get::<Kind>(reader, digest)?);
            }
        }

        for stored in unused.iter().filter(|stored| !needed.contains(&stored.name)) {
            parts.with_room(0).delete(stored);
        }
        Ok(())
    }
}

/// Changes, divided into log entries.
struct Parts {
    full: Vec<Changes>,
    last: Changes,
    /// The size of the last part, and the most that a part may have.
    bytes: usize,
    room: usize,
}

impl Parts {
    /// The part that takes a value of `bytes`.
    fn with_room(&mut self, bytes: usize) -> &mut Changes {
        if self.bytes > 0 && self.bytes + bytes + CHANGE_BYTES > self.room {
            self.full.push(std::mem::take(&mut self.last));
            self.bytes = 0;
        }
        self.bytes += bytes + CHANGE_BYTES;
        &mut self.last
    }
}
