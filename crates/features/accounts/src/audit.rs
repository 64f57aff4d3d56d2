//! The audit log: nodes send entries about their callers to the leader, which stores them in the site's log. Each entry has
//! the hash of all earlier ones.
//!
//! A change is acknowledged after its entry was stored, or after two seconds: without a leader, entries wait on the node's disk.

mod backlog;
mod copies;
mod counted;
mod sending;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::encoding::Format;
use fleet_core::{Clock, Digest, Error, ErrorKind, NodeId, SystemClock, Timestamp};
use fleet_model::accounts::access;
use fleet_model::accounts::command::AccessCommand;
use fleet_model::accounts::record::AuditEntry;
use fleet_model::command::Action;
use fleet_protocol::pb::v1;
use fleet_site_access::{Site, read_failed};
use fleet_trust::audit::AuditLog;
pub use fleet_trust::audit::about;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};

use fleet_protocol::pages::limits::page_items;

pub use copies::verify;
use counted::Counted;

/// The format of batches between nodes.
const FORMAT: Format = Format::extensible("entries of the audit log", 1);
/// Entries that wait for the leader.
const WAITING_MAX: usize = 4_096;
/// Entries per batch: much less than a log entry holds.
const BATCH_MAX: usize = 64;
/// How long a caller waits until its entry is stored.
const STORED_WITHIN: Duration = Duration::from_secs(2);
/// The action of notes about the use of a key. They travel like entries, but the leader stores them with the key.
const KEY_USE: &str = "key.use";
/// Interval at which a node reports the use of a key.
const KEY_USE_EVERY: Duration = Duration::from_secs(3_600);
/// Default number of listed entries.
const PAGE_DEFAULT: u32 = 100;

/// An entry, and who waits for it.
struct Note(AuditEntry, Option<oneshot::Sender<()>>);

/// Receives the entries of this node. A cheap handle.
#[derive(Clone)]
pub struct Auditor {
    notes: mpsc::Sender<Note>,
    counted: Counted,
    /// Whether the sending task must end. That task has the only receiver.
    closing: watch::Sender<bool>,
    /// The keys whose use was reported, with the time for the next report.
    used: Arc<Mutex<BTreeMap<String, Timestamp>>>,
}

impl Auditor {
    /// Starts to send entries about the callers of this node. The task ends with [`AuditLog::close`].
    pub fn start(site: Site) -> Self {
        let (notes, received) = mpsc::channel(WAITING_MAX);
        let counted = Counted::default();
        let closing = watch::Sender::new(false);
        tokio::spawn(sending::run(site, received, counted.clone(), closing.subscribe()));
        Self { notes, counted, closing, used: Arc::default() }
    }

    fn warn_if_closed(&self) {
        if self.notes.is_closed() {
            tracing::warn!("the audit log can lack a call that has ended while this node was stopping");
        }
    }
}

impl AuditLog for Auditor {
    fn count(&self, entry: AuditEntry) {
        self.counted.add(entry);
        self.warn_if_closed();
    }

    fn key_used(&self, serial: &str) {
        let (mut used, at) = (self.used.lock(), SystemClock.now());
        if used.get(serial).is_some_and(|next| at < *next) {
            return;
        }
        used.retain(|_, next| at < *next);
        let entry = AuditEntry { at, action: KEY_USE.to_owned(), object: serial.to_owned(), ..AuditEntry::default() };
        if used.len() < WAITING_MAX && self.notes.try_send(Note(entry, None)).is_ok() {
            used.insert(serial.to_owned(), at.saturating_add(KEY_USE_EVERY));
        }
    }

    fn store(&self, entry: AuditEntry) -> BoxFuture<'static, ()> {
        copy_to_file(&entry);
        let (stored, told) = oneshot::channel();
        if self.notes.try_send(Note(entry, Some(stored))).is_err() {
            self.counted.note_gap(1);
            self.warn_if_closed();
            return std::future::ready(()).boxed();
        }
        // An error means that the node is stopping.
        async move { drop(tokio::time::timeout(STORED_WITHIN, told).await) }.boxed()
    }

    fn close(&self) -> BoxFuture<'static, ()> {
        let closing = self.closing.clone();
        closing.send_replace(true);
        async move { closing.closed().await }.boxed()
    }
}

/// Passes `entry` to this node's `audit.log`. The subscriber sends events with this target to no other output.
fn copy_to_file(entry: &AuditEntry) {
    let AuditEntry { caller, source, action, object, outcome, count, .. } = entry;
    tracing::info!(target: "fleet_audit", caller, source, object, outcome, count, "{action}");
}

/// Stores a batch of entries of `node`, on the leader. Until all nodes know the audit log, they are dropped.
///
/// # Errors
/// If this node does not lead.
pub async fn keep(
    site: &Site,
    node: NodeId,
    (start, batch): (u64, u64),
    entries: Vec<AuditEntry>,
) -> Result<(), Error> {
    let (uses, entries): (Vec<_>, Vec<_>) = entries.into_iter().partition(|entry| entry.action == KEY_USE);
    let notes = uses.iter().map(|entry| super::keys::note_use(site, &entry.object, entry.at));
    // A note fails if another node reports the same key at the same time.
    let failure = join_all(notes).await.into_iter().filter_map(Result::err).find(|error| error.kind.is_retryable());
    if failure.is_some() || entries.is_empty() {
        return failure.map_or(Ok(()), Err);
    }
    let command = AccessCommand::Audit { node, start, batch, entries };
    site.propose(Action::Access(Box::new(command))).await.map(drop)
}

/// The entries in a batch of another node.
///
/// # Errors
/// `InvalidInput` if it is malformed or too large.
pub fn entries_of(batch: &[u8]) -> Result<Vec<AuditEntry>, Error> {
    let entries = FORMAT.decode::<Vec<AuditEntry>>(batch).ok().filter(|entries| entries.len() <= BATCH_MAX);
    entries.ok_or_else(|| Error::new(ErrorKind::InvalidInput, "read entries of the audit log: they are malformed"))
}

fn view(number: u64, node: String, entry: &AuditEntry, hash: Digest) -> v1::AuditEntry {
    v1::AuditEntry {
        number,
        at_ms: entry.at.0,
        caller: entry.caller.clone(),
        source: entry.source.clone(),
        action: entry.action.clone(),
        object: entry.object.clone(),
        outcome: entry.outcome.clone(),
        count: entry.count,
        node,
        hash: hash.0.to_vec(),
    }
}

/// A page of the log.
///
/// # Errors
/// `InvalidInput` if the page is too large.
pub async fn list(site: &Site, request: v1::ListAuditRequest) -> Result<v1::ListAuditResponse, Error> {
    let refused = |message| Error::new(ErrorKind::InvalidInput, format!("list the audit log: {message}"));
    let limit = page_items(request.limit, PAGE_DEFAULT, "entries").map_err(refused)?;
    let state = site.current_reader().await?;
    let log = access::audit_log(&state).map_err(read_failed)?;
    let after = if request.latest { log.last.saturating_sub(limit as u64) } else { request.after };
    let names: BTreeMap<NodeId, String> = site.nodes()?.into_iter().map(|node| (node.id, node.profile.name)).collect();
    let name = |node: NodeId| names.get(&node).cloned().unwrap_or_else(|| node.to_string());
    let rows = access::audit(&state, after, limit).map_err(read_failed)?;
    let entries = rows.iter().map(|(number, row)| view(*number, name(row.node), &row.entry, row.hash)).collect();
    Ok(v1::ListAuditResponse { entries })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batch_has_version_1_and_others_are_invalid() {
        assert!(entries_of(&[1, 0]).unwrap().is_empty());
        assert!(entries_of(&[1, 0, 7]).unwrap().is_empty());
        assert_eq!(entries_of(&[2, 0]).unwrap_err().kind, ErrorKind::InvalidInput);
    }
}
