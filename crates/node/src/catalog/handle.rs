//! This node's replica of the catalog. A change is planned on the replica in memory, written to the store, then applied
//! to the replica. Cheap to clone.
//!
//! Invariants: changes run one at a time, each on the result of the previous one; everything sent to other nodes is
//! stored on this node's disk.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_core::cache::Cache;
use fleet_core::limits::{CACHED_DEFINITIONS_BYTES_MAX, CATALOG_CLOCK_AHEAD_MAX};
use fleet_core::{Clock, Digest, Error, ErrorKind, NodeId, SiteName, Timestamp, WorkflowName, version};
use fleet_store::{CatalogChange, CatalogContent, CatalogEntry, CatalogKey, Payload, SignedBy};
use metrics::{counter, gauge};
use parking_lot::{RwLock, RwLockReadGuard};
use tokio::sync::{Mutex, Semaphore, watch};

use super::exchange::{DeferredRows, answer_compare, answer_exchange};
use super::held_back::{HeldChange, HeldChanges};
use super::message::{Answer, Request, decode, encode};
use super::replica::{Admission, Claim, EntryId, EntrySummary, Kind, Merge, Replica};
use super::row::{FILES_BYTES_MAX, Row, SignatureVerifier};
use super::trust::CatalogTrust;
use super::{row, signatures};
use crate::decisions::site_rules::SiteSet;
use crate::ports::CatalogRows;

/// Most bytes of this node's new entries sent at once; other nodes get the rest by comparison.
const PUSH_BYTES_MAX: usize = 256 * 1024;
/// Most unsent new entries of this node.
const UNSENT_MAX: usize = 1_024;
/// Most deferred rows, which other nodes do not send again.
const DEFERRED_MAX: usize = 16_384;
/// Most messages whose rows are checked concurrently.
const CHECKS_MAX: usize = 4;

/// The catalog of one node.
#[derive(Clone)]
pub struct Catalog {
    shared: Arc<OpenCatalog>,
    /// Without it, the catalog signs nothing and trusts everything.
    pub(super) trust: Option<Arc<CatalogTrust>>,
    /// The other site whose rows this handle merges; `None` for nodes of this site.
    source: Option<SiteName>,
}

struct OpenCatalog {
    rows: Box<dyn CatalogRows>,
    clock: Arc<dyn Clock>,
    signatures: Arc<dyn SignatureVerifier>,
    replica: RwLock<Replica>,
    /// The files of workflows that were recently requested by name, as each submit does.
    files: Cache<Vec<u8>>,
    /// Rejected rows, and until when they would be rejected again. With a site, that holds only if this site sends them.
    deferred: parking_lot::Mutex<BTreeMap<(EntryId, Option<SiteName>), Timestamp>>,
    /// Changes that wait for their time. Lock it after the replica.
    held_back: parking_lot::Mutex<HeldChanges>,
    /// Entries that this node wrote and has not sent yet.
    unsent: parking_lot::Mutex<BTreeSet<CatalogKey>>,
    /// The sites that may confirm a deletion that an untrusted site has passed on.
    witnesses: parking_lot::Mutex<BTreeSet<SiteName>>,
    /// Limits concurrent checks of received rows.
    checks: Arc<Semaphore>,
    /// Held during a change.
    turn: Mutex<()>,
    /// Incremented at every change.
    revision: watch::Sender<u64>,
}

/// A version of a workflow in the catalog.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WorkflowRow {
    /// Its name.
    pub name: WorkflowName,
    /// SHA-256 of its file.
    pub digest: Digest,
    /// Size of its file, bytes.
    pub file_bytes: u32,
    /// When it was deployed, by the clock of the deploying node.
    pub deployed_at: Timestamp,
    /// The deploying node.
    pub deployed_by: NodeId,
    /// The sites that have deployed it; empty if a release up to 0.3.0 did.
    pub sites: Vec<SiteName>,
    /// Whether this site trusts it: it is from a trusted site or from an earlier release.
    pub is_trusted: bool,
    /// Whether a caller with a scope has deployed it.
    pub is_of_team: bool,
    /// Whether a release after 0.5.0 has first deployed it.
    pub is_recent: bool,
}

/// The result of a deployment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deployed {
    /// The workflow.
    pub name: WorkflowName,
    /// SHA-256 of the file.
    pub digest: Digest,
    /// Whether it is new in the catalog.
    pub is_new: bool,
}

impl Catalog {
    /// Opens the catalog stored in `rows`; `signatures` verifies revocations. Reads all rows, so call it on a thread
    /// that may block.
    ///
    /// # Errors
    /// If the store failed or contains unreadable data.
    pub fn open(
        rows: impl CatalogRows,
        clock: Arc<dyn Clock>,
        signatures: Arc<dyn SignatureVerifier>,
    ) -> Result<Self, Error> {
        let mut replica = Replica::new(rows.node());
        let mut first_error = None;
        rows.each(&mut |key, entry| {
            let row = CatalogChange { put: vec![(key, entry)], ..CatalogChange::default() };
            if let Err(error) = replica.apply(&row) {
                first_error.get_or_insert(error);
            }
        })?;
        if let Some(error) = first_error {
            return Err(error);
        }
        let shared = OpenCatalog {
            rows: Box::new(rows),
            clock,
            signatures,
            replica: RwLock::new(replica),
            files: Cache::bounded(CACHED_DEFINITIONS_BYTES_MAX),
            deferred: parking_lot::Mutex::default(),
            held_back: parking_lot::Mutex::default(),
            unsent: parking_lot::Mutex::default(),
            witnesses: parking_lot::Mutex::default(),
            checks: Arc::new(Semaphore::new(CHECKS_MAX)),
            turn: Mutex::new(()),
            revision: watch::Sender::new(0),
        };
        let catalog = Self { shared: Arc::new(shared), trust: None, source: None };
        catalog.measure();
        Ok(catalog)
    }

    /// The same catalog, which signs its deployments and protects the workflows of trusted sites.
    #[must_use]
    pub fn with_trust(self, trust: CatalogTrust) -> Self {
        Self { trust: Some(Arc::new(trust)), ..self }
    }

    /// The handle for an exchange with `site`.
    pub(super) fn facing(&self, site: SiteName) -> Self {
        Self { source: Some(site), ..self.clone() }
    }

    /// Whether `site` may have entries that this site accepts only from there, and not from a hub.
    pub(super) fn needs_word_of(&self, site: &SiteName) -> bool {
        let trusted = self.trust.as_ref().map(|trust| &trust.rules.trusted);
        matches!(trusted, Some(SiteSet::Only(named)) if named.contains(site)) || self.is_witness(site)
    }

    /// Whether `site` may confirm a deletion, and was not asked yet.
    pub(super) fn is_witness(&self, site: &SiteName) -> bool {
        self.shared.witnesses.lock().contains(site)
    }

    /// Notes that a sync with `site` has succeeded.
    pub(super) fn heard_from(&self, site: &SiteName) {
        self.shared.witnesses.lock().remove(site);
    }

    /// The node that owns the replica.
    pub fn node(&self) -> NodeId {
        self.shared.rows.node()
    }

    /// Changes with every change of the catalog.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.shared.revision.subscribe()
    }

    /// Deploys validated workflow files: all or none.
    ///
    /// # Errors
    /// `Conflict` if a version exists or existed with a different file, or is given twice with different files;
    /// `ResourceExhausted` if the catalog is full.
    pub async fn deploy(&self, files: Vec<(WorkflowName, Vec<u8>)>) -> Result<Vec<Deployed>, Error> {
        self.deploy_as(false, files).await
    }

    /// The same for a caller that may be a team. A version that is deployed already keeps its author.
    ///
    /// # Errors
    /// As [`Self::deploy`].
    pub async fn deploy_as(&self, is_team: bool, files: Vec<(WorkflowName, Vec<u8>)>) -> Result<Vec<Deployed>, Error> {
        let mut digests: BTreeMap<WorkflowName, Digest> = BTreeMap::new();
        let mut contents = Vec::with_capacity(files.len());
        let mut names = Vec::with_capacity(files.len());
        for (name, file) in files {
            let digest = Digest::of(&file);
            match digests.insert(name.clone(), digest) {
                Some(other) if other != digest => {
                    let message = format!("deploy {name}: two different files have this version");
                    return Err(Error::new(ErrorKind::Conflict, message).with_next_step("Remove one of them."));
                }
                Some(_) => {}
                None => contents.push((name.clone(), self.content(&name, &file, digest, is_team)?)),
            }
            names.push((name, digest));
        }
        let plan = move |replica: &Replica, now| {
            let change = replica.plan_deploy(contents, now)?;
            let is_new = |name: &WorkflowName| {
                let key = CatalogKey::Workflow(name.clone());
                let is_signed_again = |(_, entry): &Row| {
                    let known = replica.head(&key).filter(|head| matches!(head.kind, Kind::Workflow { .. }));
                    known.is_some_and(|head| !head.is_signed_like(&entry.content))
                };
                change.put.iter().any(|row| row.0 == key && !is_signed_again(row))
            };
            let deployed = names.into_iter().map(|(name, digest)| Deployed { is_new: is_new(&name), digest, name });
            let deployed = deployed.collect();
            Ok((change, deployed))
        };
        self.change(plan).await
    }

    /// The content of the entry that deploys `file` as `name`.
    fn content(
        &self,
        name: &WorkflowName,
        file: &[u8],
        digest: Digest,
        is_team: bool,
    ) -> Result<CatalogContent, Error> {
        let (key, content) = (CatalogKey::Workflow(name.clone()), row::workflow(file)?);
        let known = self.load(&key)?.map(|entry| entry.content);
        // A version keeps its rules when it is deployed again.
        let is_earlier =
            |known: &CatalogContent| matches!(known, CatalogContent::Workflow { .. }) && !signatures::is_recent(known);
        let content = if known.as_ref().is_some_and(is_earlier) { content } else { signatures::note_recent(content) };
        let Some(trust) = &self.trust else { return Ok(content) };
        let content = if is_team { signatures::note_team(content) } else { content };
        trust.sign(&key, (content, digest), known)
    }

    /// Deletes the workflow `name`.
    ///
    /// # Errors
    /// `NotFound` if it does not exist.
    pub async fn delete(&self, name: WorkflowName) -> Result<(), Error> {
        self.change(move |replica, now| Ok((replica.plan_delete(&name, now)?, ()))).await
    }

    /// Adds revocations with their signatures. Existing revocations stay unchanged.
    ///
    /// # Errors
    /// If the store failed.
    pub async fn revoke(&self, keys: Vec<(CatalogKey, SignedBy)>) -> Result<(), Error> {
        self.change(move |replica, now| Ok((replica.plan_revoke(keys, now), ()))).await
    }

    /// All revocations.
    pub fn revoked(&self) -> Vec<CatalogKey> {
        self.replica().revoked().cloned().collect()
    }

    /// The workflows of `namespace`, or all: ordered by namespace and name, the highest version first.
    pub fn workflows(&self, namespace: Option<&str>) -> Vec<WorkflowRow> {
        let replica = self.replica();
        let all = replica.heads().filter_map(|(key, head)| match key {
            CatalogKey::Workflow(name) if namespace.is_none_or(|namespace| name.namespace == namespace) => {
                self.row_of(name, head)
            }
            _ => None,
        });
        let mut rows: Vec<WorkflowRow> = all.collect();
        rows.sort_by(|one, other| order(&one.name, &other.name));
        rows
    }

    /// This exact version, if it exists.
    pub fn version(&self, name: &WorkflowName) -> Option<WorkflowRow> {
        self.row_of(name, self.replica().head(&CatalogKey::Workflow(name.clone()))?)
    }

    fn row_of(&self, name: &WorkflowName, head: &EntrySummary) -> Option<WorkflowRow> {
        let Kind::Workflow { digest, file_bytes } = head.kind else { return None };
        Some(WorkflowRow {
            name: name.clone(),
            digest,
            file_bytes,
            deployed_at: head.stamp.time.at,
            deployed_by: head.stamp.node,
            sites: if head.is_adopted { Vec::new() } else { head.signers.clone() },
            is_trusted: self.trust.as_ref().is_none_or(|trust| head.is_trusted(&trust.rules)),
            is_of_team: head.is_of_team,
            is_recent: head.is_recent,
        })
    }

    /// The workflow `namespace/name` with its file, in `version` or in its latest release. Without a release, it is the
    /// highest pre-release.
    ///
    /// # Errors
    /// `NotFound` if it does not exist.
    pub fn workflow(
        &self,
        namespace: &str,
        name: &str,
        version: Option<&str>,
    ) -> Result<(WorkflowRow, Vec<u8>), Error> {
        let missing = || missing_workflow(namespace, name, version);
        let mut rows = self.versions(namespace, name);
        rows.retain(|row| version.is_none_or(|version| row.name.version == version));
        let found = latest(&rows).cloned().ok_or_else(missing)?;
        if let Some(file) = self.shared.files.get(found.digest) {
            return Ok((found, Vec::clone(&file)));
        }
        let file = self.file(&found.name)?.ok_or_else(missing)?;
        // A conflict between sites may have replaced the file just now, so it counts under its own digest.
        self.shared.files.keep(Digest::of(&file), file.len(), Arc::new(file.clone()));
        Ok((found, file))
    }

    /// The versions of the workflow `namespace/name`, the highest first.
    pub fn versions(&self, namespace: &str, name: &str) -> Vec<WorkflowRow> {
        let replica = self.replica();
        let all = replica.versions(namespace, name).filter_map(|(name, head)| self.row_of(name, head));
        let mut rows: Vec<WorkflowRow> = all.collect();
        rows.sort_by(|one, other| order(&one.name, &other.name));
        rows
    }

    /// The file of this exact version, if it exists.
    ///
    /// # Errors
    /// If the store failed.
    pub fn file(&self, name: &WorkflowName) -> Result<Option<Vec<u8>>, Error> {
        match self.load(&CatalogKey::Workflow(name.clone()))?.map(|entry| entry.content) {
            Some(CatalogContent::Workflow { deflated, .. }) => row::inflate(&deflated).map(Some),
            _ => Ok(None),
        }
    }

    /// Handles a request of another node.
    ///
    /// # Errors
    /// `InvalidInput` or `Unsupported` if it cannot be decoded; otherwise if the store failed.
    pub async fn answer(&self, message: &Payload) -> Result<Payload, Error> {
        let answer = match decode(message)? {
            Request::Compare { root, bits } => answer_compare(&self.replica(), root, bits),
            Request::Exchange(mut exchange) => {
                self.merge(std::mem::take(&mut exchange.rows)).await?;
                answer_exchange(&self.replica(), &exchange, &self.deferred(), &|key| self.load(key))?
            }
            Request::Offer(rows) => {
                self.merge(rows).await?;
                Answer::Taken
            }
        };
        encode(&answer)
    }

    /// The deferred rows.
    pub(super) fn deferred(&self) -> DeferredRows {
        let now = self.shared.clock.now();
        let mut deferred = self.shared.deferred.lock();
        deferred.retain(|_, until| now < *until);
        deferred.keys().filter(|(_, site)| site.is_none() || *site == self.source).map(|(id, _)| *id).collect()
    }

    /// Defers rows while there is space; the others will be sent again. With a `site`, other sites may still send them.
    fn defer(&self, site: Option<&SiteName>, rows: impl Iterator<Item = (EntryId, Timestamp)>) {
        let mut deferred = self.shared.deferred.lock();
        for (id, until) in rows {
            if deferred.len() < DEFERRED_MAX {
                deferred.insert((id, site.cloned()), until);
            }
        }
    }

    /// The current replica. Drop it before awaiting anything.
    pub(super) fn replica(&self) -> RwLockReadGuard<'_, Replica> {
        self.shared.replica.read()
    }

    pub(super) fn load(&self, key: &CatalogKey) -> Result<Option<CatalogEntry>, Error> {
        self.shared.rows.entry(key)
    }

    /// Splits `rows` into valid rows with their claims and the ids of invalid ones, on a thread that may block.
    async fn checked(&self, rows: Vec<Row>) -> Result<(Vec<(Row, Claim)>, Vec<EntryId>), Error> {
        if row::file_bytes(&rows) > FILES_BYTES_MAX as u64 {
            let message = format!("merge catalog rows: their files have more than {FILES_BYTES_MAX} bytes together");
            return Err(Error::new(ErrorKind::InvalidInput, message));
        }
        let failed = |source: Box<dyn std::error::Error + Send + Sync>| {
            Error::new(ErrorKind::Internal, "check catalog rows").with_source(source)
        };
        let permit = Arc::clone(&self.shared.checks).acquire_owned().await.map_err(|source| failed(source.into()))?;
        let signatures = Arc::clone(&self.shared.signatures);
        let boundary = self.trust.clone().zip(self.source.clone());
        let check = move || {
            // Held until the check is done, even if the caller was cancelled.
            let _permit = permit;
            let (valid, invalid): (Vec<Row>, Vec<Row>) =
                rows.into_iter().partition(|row| row::is_acceptable(row, &*signatures));
            let mut names = Vec::with_capacity(invalid.len());
            for (key, entry) in &invalid {
                let (digest, _) = row::measure(key, entry)?;
                names.push((row::hash_of(key), super::sums::short(digest)));
            }
            let claim = |row: &Row| boundary.as_ref().map_or(Claim::Sound, |(trust, source)| trust.claim(source, row));
            let claims: Vec<Claim> = valid.iter().map(claim).collect();
            Ok((valid.into_iter().zip(claims).collect(), names))
        };
        tokio::task::spawn_blocking(check).await.map_err(|source| failed(source.into()))?
    }

    /// Merges the valid rows of `rows`.
    ///
    /// # Errors
    /// `InvalidInput` if their files are too large together; otherwise if the store failed.
    pub(super) async fn merge(&self, rows: Vec<Row>) -> Result<Merge, Error> {
        if rows.is_empty() {
            return Ok(Merge::default());
        }
        let received = rows.len();
        let (valid, invalid_ids) = self.checked(rows).await?;
        let boundary = self.trust.clone().zip(self.source.clone());
        let plan = move |replica: &Replica, now| {
            let mut admission = match &boundary {
                Some((trust, source)) => replica.admit((&trust.rules, source), valid, now)?,
                None => Admission { admitted: valid.into_iter().map(|(row, _)| row).collect(), ..Admission::default() },
            };
            let mut merge = replica.plan_merge(std::mem::take(&mut admission.admitted), now)?;
            let change = std::mem::take(&mut merge.change);
            Ok((change, (merge, admission)))
        };
        let (mut merge, admission) = self.change(plan).await?;
        let later = self.shared.clock.now().saturating_add(CATALOG_CLOCK_AHEAD_MAX);
        self.defer(None, merge.deferred.iter().copied().chain(invalid_ids.iter().map(|id| (*id, later))));
        self.defer(self.source.as_ref(), admission.refused.iter().map(|id| (*id, later)));
        self.shared.witnesses.lock().extend(admission.witnesses);
        let refused = invalid_ids.len() + merge.implausible;
        merge.rejected.extend(invalid_ids.into_iter().chain(admission.refused));
        if let (Some(site), Some(first)) = (&self.source, admission.names.first()) {
            let count = admission.names.len();
            tracing::warn!(%site, workflow = %first, count, "change of workflows ignored: its site is not in `sites.trusted`");
        }
        counter!("fleet_catalog_rows_received_total").increment(received as u64);
        counter!("fleet_catalog_rows_refused_total").increment(refused as u64);
        counter!("fleet_catalog_rows_held_back_total").increment(merge.ahead.len() as u64);
        counter!("fleet_catalog_conflicts_total").increment(merge.conflicts.len() as u64);
        self.report_held_back(&merge.ahead);
        for name in &merge.conflicts {
            tracing::warn!(
                workflow = %name,
                "two nodes deployed different files as this version; one file was discarded"
            );
        }
        if refused > 0 || merge.no_room > 0 {
            tracing::warn!(refused, no_room = merge.no_room, "catalog rows rejected");
        }
        Ok(merge)
    }

    /// The received deployments and deletions that wait, because their time is ahead of this node's clock.
    pub fn held_back(&self) -> Vec<HeldChange> {
        self.current_held_back().list()
    }

    fn current_held_back(&self) -> parking_lot::MutexGuard<'_, HeldChanges> {
        let replica = self.replica();
        let mut held = self.shared.held_back.lock();
        held.forget_settled(&replica, self.shared.clock.now());
        held
    }

    /// Remembers `changes`, and logs one line if some are new.
    fn report_held_back(&self, changes: &[HeldChange]) {
        if changes.is_empty() {
            return;
        }

        let mut held = self.current_held_back();
        let new: Vec<&HeldChange> = changes.iter().filter(|change| held.note(change)).collect();
        drop(held);
        if let Some(first) = new.first() {
            let count = new.len();
            tracing::warn!(%first, count, "changes of workflows wait, because they are ahead of this clock; run `fleetctl doctor`");
        }
    }

    /// Removes old deletions.
    ///
    /// # Errors
    /// If the store failed.
    pub async fn remove_old_deletions(&self) -> Result<(), Error> {
        self.change(|replica, now| Ok((replica.plan_removal(now), ()))).await
    }

    /// The entries this node wrote since the last call, as one message. `None` if there are none, or too many for one
    /// message.
    ///
    /// # Errors
    /// If the store failed.
    pub fn take_unsent(&self) -> Result<Option<Payload>, Error> {
        let keys = std::mem::take(&mut *self.shared.unsent.lock());
        let (bytes, file_bytes) = {
            let replica = self.replica();
            let heads = keys.iter().filter_map(|key| replica.head(key));
            heads.fold((0, 0), |(bytes, file_bytes), head| (bytes + head.bytes, file_bytes + head.file_bytes()))
        };
        if bytes > PUSH_BYTES_MAX || file_bytes > FILES_BYTES_MAX {
            return Ok(None);
        }
        let mut rows = Vec::with_capacity(keys.len());
        for key in keys {
            if let Some(entry) = self.load(&key)? {
                rows.push((key, entry));
            }
        }
        if rows.is_empty() { Ok(None) } else { encode(&Request::Offer(rows)).map(Some) }
    }

    /// Records entries written by this node for sending, while there is space; other nodes get the rest by comparison.
    fn record_unsent(&self, change: &CatalogChange) {
        let own = change.put.iter().filter(|(_, entry)| entry.stamp.node == self.node()).map(|(key, _)| key);
        let mut unsent = self.shared.unsent.lock();
        let room = UNSENT_MAX.saturating_sub(unsent.len());
        unsent.extend(own.take(room).cloned());
    }

    /// Executes the change that `plan` returns. It completes even if the caller is cancelled, so that the replica
    /// always matches the store.
    pub(super) async fn change<T: Send + 'static>(
        &self,
        plan: impl FnOnce(&Replica, Timestamp) -> Result<(CatalogChange, T), Error> + Send + 'static,
    ) -> Result<T, Error> {
        let catalog = self.clone();
        let made = tokio::spawn(async move { catalog.change_exclusively(plan).await });
        made.await.map_err(|source| Error::new(ErrorKind::Internal, "change the catalog").with_source(source))?
    }

    async fn change_exclusively<T>(
        &self,
        plan: impl FnOnce(&Replica, Timestamp) -> Result<(CatalogChange, T), Error>,
    ) -> Result<T, Error> {
        let _turn = self.shared.turn.lock().await;
        let (change, result) = plan(&self.replica(), self.shared.clock.now())?;
        if change.is_empty() {
            return Ok(result);
        }
        self.shared.rows.write(change.clone()).await?;
        self.shared.replica.write().apply(&change)?;
        self.record_unsent(&change);
        self.measure();
        self.shared.revision.send_modify(|revision| *revision += 1);
        Ok(result)
    }

    fn measure(&self) {
        let replica = self.replica();
        gauge!("fleet_catalog_entries").set(replica.size().entries as f64);
        gauge!("fleet_catalog_bytes").set(replica.size().bytes as f64);
        gauge!("fleet_catalog_revocations").set(replica.revoked().count() as f64);
        gauge!("fleet_catalog_deletions").set(replica.deletions() as f64);
    }
}

impl std::fmt::Debug for Catalog {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Catalog").field("entries", &self.replica().len()).finish_non_exhaustive()
    }
}

/// The version of a workflow that runs if a request names none: the latest release, or the highest pre-release if there
/// is no release. `versions` has the highest version first. Untrusted versions count only if there is no trusted one.
pub fn latest(versions: &[WorkflowRow]) -> Option<&WorkflowRow> {
    let has_trusted = versions.iter().any(|row| row.is_trusted);
    let mut candidates = versions.iter().filter(|row| row.is_trusted || !has_trusted);
    candidates.clone().find(|row| version::is_release(&row.name.version)).or_else(|| candidates.next())
}

/// The versions of the workflow `name` among `rows`, which are in the [`order`] of the catalog.
pub fn versions<'a>(rows: &'a [WorkflowRow], name: &WorkflowName) -> &'a [WorkflowRow] {
    let wanted = (&name.namespace, &name.name);
    let start = rows.partition_point(|row| (&row.name.namespace, &row.name.name) < wanted);
    let end = rows.partition_point(|row| (&row.name.namespace, &row.name.name) <= wanted);
    rows.get(start..end).unwrap_or_default()
}

/// Orders workflows by namespace and name, the highest version first.
pub fn order(one: &WorkflowName, other: &WorkflowName) -> Ordering {
    (&one.namespace, &one.name)
        .cmp(&(&other.namespace, &other.name))
        .then_with(|| version::compare(&other.version, &one.version))
}

/// The error for a workflow that was not found. The caller may have put the version into its `name`.
fn missing_workflow(namespace: &str, name: &str, version: Option<&str>) -> Error {
    let message = if let Some((name, version)) = name.split_once(':') {
        format!("a workflow's name cannot contain a version; use `{namespace}/{name}` and set `version` to `{version}`")
    } else {
        let version = version.map(|version| format!(":{version}")).unwrap_or_default();
        format!("workflow `{namespace}/{name}{version}` is not in the catalog")
    };
    Error::new(ErrorKind::NotFound, message).with_next_step("`fleetctl workflow list` lists the workflows.")
}

#[cfg(test)]
mod tests {
    use super::missing_workflow;

    #[test]
    fn version_in_a_name_is_not_reported_as_a_missing_workflow() {
        let misplaced = missing_workflow("shop", "kid:1.0.0", None).message;
        assert!(misplaced.ends_with("use `shop/kid` and set `version` to `1.0.0`"), "{misplaced}");

        let missing = missing_workflow("shop", "kid", Some("1.0.0")).message;
        assert_eq!(missing, "workflow `shop/kid:1.0.0` is not in the catalog");
    }
}
