//! What one folder has on this robot: rebuilds it from its layers, and stores its changes as further ones.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Clock, Digest, Error, ErrorKind, JobId, SystemClock, site_clock};
use fleet_journal::folder::{FolderCopy, FolderState};
use fleet_node::ports::{EffectContext, JournalStanding};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::listing::Listing;
use super::storing::{Storing, within};
use super::{REPLICATED_BYTES_MAX, RETRY_DELAY, Robot, layer};
use crate::job_files::on_disk;

/// The most layers on top of each other. The next one has the whole folder again, so that rebuilding stays fast.
const LAYERS_MAX: usize = 256;
/// The layers may have this many bytes beyond twice the size of their folder, for the same reason.
const SPARE_BYTES: u64 = 1 << 20;
/// How long a step waits for the node that has its files. That is enough for a restart.
const FETCH_WAIT_MAX: Duration = Duration::from_secs(60);
/// The share of a step's remaining time for storing its layer.
const STORING_SHARE: f64 = 0.9;

/// Why a folder cannot be rebuilt or stored.
#[derive(Debug, thiserror::Error)]
pub(super) enum FolderError {
    #[error("it has no copy, because it is too large or could not be stored")]
    NoCopy,
    #[error(transparent)]
    Store(#[from] Error),
    #[error(transparent)]
    Disk(#[from] io::Error),
}

/// The place of a folder, and the job that uses it.
#[derive(Clone)]
pub(super) struct Site {
    pub(super) robot: Arc<Robot>,
    pub(super) job: JobId,
    pub(super) name: JobId,
    pub(super) path: PathBuf,
}

/// The content of a folder as it was last stored or rebuilt.
#[derive(Default)]
pub(super) struct Content {
    /// `None` until a step has changed anything.
    pub(super) state: Option<FolderState>,
    /// `None` if the next step must store the folder even without a change.
    pub(super) listing: Option<Listing>,
    /// The layers of `state`, if this job has stored them.
    stack: Stack,
    /// The parts of earlier stacks, each with the number of the first state that does not need them.
    retired: Vec<(u64, Vec<Digest>)>,
}

/// Layers on top of each other.
#[derive(Default)]
struct Stack {
    parts: Vec<Digest>,
    layers: usize,
    bytes: u64,
}

impl Site {
    /// Runs `work` on a thread that may block, with the rights of the job. A program may have put any link into its folder.
    pub(super) async fn in_folder<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let site = self.clone();
        let confined = move || site.robot.effects.as_job(site.path.parent(), || work(&site.path));
        tokio::task::spawn_blocking(confined).await.map_err(io::Error::other)?
    }

    /// Lists the folder without the cost of a sandbox, because most steps change nothing. The result is only for a comparison.
    async fn glance(&self) -> io::Result<Listing> {
        let site = self.clone();
        let list = move || site.robot.effects.as_job(None, || Listing::of(&site.path));
        tokio::task::spawn_blocking(list).await.map_err(io::Error::other)?
    }

    /// Leaves an empty folder.
    async fn clear(&self) -> io::Result<()> {
        let site = self.clone();
        let clear = move || {
            site.robot.remove(&site.path)?;
            site.robot.effects.as_job(None, || fleet_os::private::create_dir(&site.path))
        };
        tokio::task::spawn_blocking(clear).await.map_err(io::Error::other)?
    }

    /// The heading and the bytes of the part `name` of `state`, from this node or another one.
    async fn part(&self, state: &FolderState, name: &str) -> Result<(Digest, layer::Heading, Vec<u8>), FolderError> {
        let digest = Digest::from_hex(name).ok_or(io::Error::from(io::ErrorKind::InvalidData))?;
        let (files, job) = (self.robot.files.clone(), state.job);
        let mut part = on_disk(move || files.read_whole(job, digest, site_clock().now())).await?;

        let end = Instant::now() + FETCH_WAIT_MAX;
        while part.is_none() {
            match self.robot.peers.fetch_part(job, digest, state.node).await {
                Err(error) if error.kind == ErrorKind::Unavailable && Instant::now() < end => {
                    tokio::time::sleep(RETRY_DELAY).await
                }
                fetched => part = Some(fetched?),
            }
        }
        let (heading, bytes) = layer::split(part.unwrap_or_default())?;
        Ok((digest, heading, bytes))
    }

    /// Deletes these `parts` from this node.
    async fn delete_parts(&self, parts: Vec<Digest>) -> Result<(), FolderError> {
        if parts.is_empty() {
            return Ok(());
        }
        let (files, job) = (self.robot.files.clone(), self.job);
        let delete = move || {
            files.delete_layers(job, Some(&parts));
            Ok(())
        };
        Ok(on_disk(delete).await?)
    }

    /// Unpacks the layer with this `head`. Returns all its parts.
    async fn unpack(&self, state: &FolderState, head: &str) -> Result<Vec<Digest>, FolderError> {
        let (sender, receiver) = mpsc::channel(1);
        let fetch = async move {
            let (digest, heading, last_bytes) = self.part(state, head).await?;
            let mut parts = vec![digest];
            // If sending fails, the unpacking has ended, and has the result.
            for name in &heading.parts {
                let (digest, _, bytes) = self.part(state, name).await?;
                parts.push(digest);
                let _ = sender.send(bytes).await;
            }
            let _ = sender.send(last_bytes).await;
            Ok::<_, FolderError>(parts)
        };

        let (parts, unpacked) = tokio::join!(fetch, self.in_folder(|folder| layer::unpack(folder, receiver)));
        let parts = parts?;
        unpacked?;
        Ok(parts)
    }
}

impl Content {
    /// Whether layers could rebuild the folder.
    pub(super) fn has_copy(&self) -> bool {
        self.state.as_ref().is_none_or(|state| state.copy != FolderCopy::Missing)
    }

    /// Gives the folder at `site` exactly the `recorded` content.
    pub(super) async fn rebuild(site: &Site, recorded: Option<&FolderState>) -> Result<Self, FolderError> {
        let Some(state) = recorded else {
            site.clear().await?;
            return Ok(Self { listing: Some(Listing::default()), ..Self::default() });
        };
        let Some(top) = state.copy.layer() else {
            let is_here = state.node == site.robot.node && state.name == site.name;
            let exists = is_here && site.in_folder(Path::try_exists).await?;
            return if exists {
                Ok(Self { state: Some(state.clone()), ..Self::default() })
            } else {
                Err(FolderError::NoCopy)
            };
        };

        // Only the names are kept on the way down, because all heads together may not fit into memory.
        let mut heads = vec![top.to_owned()];
        while let Some(below) = site.part(state, &heads[heads.len() - 1]).await?.1.below {
            heads.push(below);
        }
        site.clear().await?;
        let mut parts = Vec::new();
        for head in heads.iter().rev() {
            parts.extend(site.unpack(state, head).await?);
        }
        let listing = site.in_folder(Listing::of).await?;
        tokio::time::sleep(listing.unsettled_for(SystemClock.now())).await;

        // The layers of an ended job are deleted with that job, and a drained robot may be switched off.
        let is_own = state.job == site.job;
        let is_safe = is_own && (matches!(state.copy, FolderCopy::Replicated(_)) || state.node == site.robot.node);
        // A retry from the beginning needs the copy of a trigger's file, so no later layer replaces that.
        let is_replaceable = is_own && !state.is_of_trigger();
        // This node may lack these layers, so the next one does not build on them.
        let stack = Stack { parts: if is_replaceable { parts } else { Vec::new() }, layers: LAYERS_MAX, bytes: 0 };
        Ok(Self { state: Some(state.clone()), listing: is_safe.then_some(listing), stack, retired: Vec::new() })
    }

    /// Stores what has changed in the folder at `site`, after the step of `context`.
    pub(super) async fn store_changes(&mut self, site: &Site, context: &EffectContext, journal: JournalStanding) {
        if self.listing.is_some() && !self.lacks_copies(journal) && site.glance().await.ok() == self.listing {
            return;
        }

        let listing = site.in_folder(Listing::of).await;
        let number = self.state.as_ref().map_or(0, |state| state.number) + 1;
        let bytes = listing.as_ref().map_or(0, Listing::bytes);
        let (stored, listing) = match listing {
            Ok(listing) => {
                let stored = within(context, STORING_SHARE, self.store_layer(site, context, journal, &listing, number));
                (stored.await, Some(listing))
            }
            Err(error) => (Err(error.into()), None),
        };
        let copy = stored.unwrap_or_else(|error| {
            if self.has_copy() {
                tracing::warn!(job = %site.job, error = chain(&error), "the job's folder has no copy, so the job needs this robot");
            }
            FolderCopy::Missing
        });

        self.listing = listing;
        let node_name = context.node_name.to_string();
        self.state =
            Some(FolderState { number, name: site.name, job: site.job, node: site.robot.node, node_name, bytes, copy });
    }

    /// Whether the voters lack the folder, although they could have it now.
    fn lacks_copies(&self, journal: JournalStanding) -> bool {
        let is_lacking = |state: &FolderState| {
            state.bytes <= REPLICATED_BYTES_MAX && !matches!(state.copy, FolderCopy::Replicated(_))
        };
        !journal.is_disconnected && self.state.as_ref().is_some_and(is_lacking)
    }

    /// Stores the layer that leads to `listing`, for the state with this `number`.
    async fn store_layer(
        &mut self,
        site: &Site,
        context: &EffectContext,
        journal: JournalStanding,
        listing: &Listing,
        number: u64,
    ) -> Result<FolderCopy, FolderError> {
        let obsolete = self.retired.extract_if(.., |(since, _)| *since <= journal.committed_number);
        let obsolete: Vec<Digest> = obsolete.flat_map(|(_, parts)| parts).collect();
        site.delete_parts(obsolete.clone()).await?;

        let bytes = listing.bytes();
        let is_replicated = bytes <= REPLICATED_BYTES_MAX && !journal.is_disconnected;
        let below = self.layer_to_build_on(bytes, is_replicated);
        let empty = Listing::default();
        let changes = listing.changes_since(self.listing.as_ref().filter(|_| below.is_some()).unwrap_or(&empty));
        if below.is_none() {
            self.retired.push((number, std::mem::take(&mut self.stack).parts));
        }
        site.robot.files.admit_layer(changes.written.iter().map(|(_, entry)| entry.size()).sum())?;

        tokio::time::sleep(listing.unsettled_for(SystemClock.now())).await;
        let mut storing =
            Storing { step: Some(context), is_replicated, obsolete, ..Storing::new(&site.robot, site.job) };
        let pack = |full_parts| site.in_folder(move |folder| layer::pack(folder, &changes, full_parts));
        let head = match storing.store(pack, below).await {
            Ok(head) => head.to_string(),
            Err(error) => return site.delete_parts(storing.parts).await.and(Err(error)),
        };

        self.stack.parts.append(&mut storing.parts);
        self.stack.layers += 1;
        self.stack.bytes += storing.bytes;
        Ok(if storing.is_replicated { FolderCopy::Replicated(head) } else { FolderCopy::Local(head) })
    }

    /// The name of the top layer, unless the next one must have the whole folder, which has `bytes`.
    fn layer_to_build_on(&self, bytes: u64, is_replicated: bool) -> Option<String> {
        let is_short = self.stack.layers < LAYERS_MAX && self.stack.bytes <= 2 * bytes + SPARE_BYTES;
        match &self.state.as_ref().filter(|_| is_short && self.listing.is_some())?.copy {
            FolderCopy::Replicated(top) => Some(top.clone()),
            FolderCopy::Local(top) if !is_replicated => Some(top.clone()),
            FolderCopy::Local(_) | FolderCopy::Missing => None,
        }
    }
}
