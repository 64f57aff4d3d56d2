//! Reads an archive into a new store and the files of jobs, and checks the result.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use fleet_archives::Passphrase;
use fleet_core::{Digest, Error, ErrorKind, GroupId};
use fleet_job_runtime::JobFiles;
use fleet_job_runtime::job_files::{FileLimits, NewFile};
use fleet_model::command::COMMAND_VERSION;
use fleet_model::site::record::Counters;
use fleet_os::private;
use fleet_site_access::{blocking, read_failed};
use fleet_store::{CatalogChange, CatalogContent, CatalogEntry, SnapshotSource, StateChunk, StateReader, Store, codec};
use fleet_trust::identity::DataDir;

use crate::archive::{Entry, Keys, Manifest, Reader, damaged};
use crate::context::check_reserve;
use crate::integrity;

/// The cache of the new store. It is small, because the leader has its own store open as well.
const CACHE_BYTES: usize = 8 * 1024 * 1024;

/// The content of an archive besides its rows, blobs and files.
#[derive(Debug, Default)]
pub struct Contents {
    /// Whether the archive is encrypted.
    pub is_encrypted: bool,
    /// The keys, if it is encrypted.
    pub keys: Option<Keys>,
    /// The settings of the node that wrote it, YAML.
    pub configuration: Option<String>,
    /// The kinds of files of that node that are in the folder [`RESTORED`](crate::RESTORED).
    pub folders: BTreeSet<crate::Folder>,
    /// The numbers of jobs.
    pub counters: Counters,
    /// Number of deployed workflows.
    pub workflows: u64,
    /// Number of files of jobs.
    pub files: u64,
    /// Blobs that the site had lost before the backup.
    pub lost_blobs: BTreeSet<Digest>,
}

/// A site's state from an archive. No group runs on it. Dropping it closes the store.
#[derive(Debug)]
pub struct Unpacked {
    /// The new store.
    pub store: Store,
    /// The description of the backup.
    pub manifest: Manifest,
    /// Its other content.
    pub contents: Contents,
}

impl Unpacked {
    /// Reads `archive` into the new data directory `directory`, and leaves `reserve_bytes` of its disk free.
    ///
    /// # Errors
    /// `InvalidInput` for a damaged archive; `FailedPrecondition` without its passphrase; `Unsupported` if it is too new.
    pub async fn new(
        archive: PathBuf,
        passphrase: Option<Passphrase>,
        directory: PathBuf,
        reserve_bytes: u64,
    ) -> Result<Self, Error> {
        blocking("read the archive", move || Self::read(&archive, passphrase.as_ref(), &directory, reserve_bytes)).await
    }

    /// Refuses an archive that anybody could have written. `name` is for the error.
    ///
    /// # Errors
    /// `FailedPrecondition` if it is not encrypted.
    pub fn require_encryption(&self, name: &str) -> Result<(), Error> {
        if self.contents.is_encrypted {
            return Ok(());
        }
        let message = format!("{name} is not encrypted, so anybody could have written it");
        Err(Error::new(ErrorKind::FailedPrecondition, message)
            .with_next_step("Name an encrypted archive. If you trust this one, give no passphrase."))
    }

    fn read(archive: &Path, passphrase: Option<&Passphrase>, directory: &Path, reserve: u64) -> Result<Self, Error> {
        let mut reader = Reader::new(BufReader::new(File::open(archive).map_err(unstored)?), passphrase)?;
        let Some(Entry::Manifest(manifest)) = reader.entry()? else { return Err(damaged("it has no manifest")) };
        if manifest.gate > COMMAND_VERSION {
            let message = format!("the backup is of a later release, {}", manifest.release.escape_debug());
            return Err(Error::new(ErrorKind::Unsupported, message).with_next_step("Use that release or a later one."));
        }
        let file = DataDir::open(directory)?.store_file();
        private::reserve_file(&file).map_err(unstored)?;
        let store = Store::open_with_cache(&file, CACHE_BYTES).map_err(unstored)?;
        // The site has accepted these files, whatever the limits of this node are.
        let limits =
            FileLimits { job_count: u64::MAX, job_bytes: u64::MAX, node_bytes: u64::MAX, ..FileLimits::default() };
        let files = JobFiles::open(directory, limits, || None).map_err(unstored)?;
        let contents = Contents { is_encrypted: reader.is_encrypted(), ..Contents::default() };
        let mut unpacked = Self { store, manifest, contents };
        while let Some(entry) = reader.entry()? {
            // A small archive can expand to any size.
            check_reserve(&unpacked.store, reserve)?;
            unpacked.add(entry, &files, directory)?;
        }
        let applied = unpacked.manifest.applied.as_slice().to_vec();
        unpacked.store.install_snapshot(unpacked.group(), SnapshotSource::Spool, applied).wait().map_err(unstored)?;
        unpacked.contents.counters = integrity::check(&unpacked)?;
        Ok(unpacked)
    }

    fn add(&mut self, entry: Entry, files: &JobFiles, directory: &Path) -> Result<(), Error> {
        match entry {
            Entry::Manifest(_) => return Err(damaged("it has two manifests")),
            Entry::Keys(_) if !self.contents.is_encrypted => return Err(damaged("it has keys but is not encrypted")),
            Entry::Keys(keys) => self.contents.keys = Some(keys),
            Entry::Configuration(text) => self.contents.configuration = Some(text),
            Entry::NodeFile { folder, name, part } => {
                crate::node_files::unpack(directory, folder, &name, part.as_slice())?.map_err(unstored)?;
                self.contents.folders.insert(folder);
            }
            Entry::Blob(content) => self.store.put_blob(content.0).wait().map(drop).map_err(unstored)?,
            Entry::LostBlob(digest) => self.contents.lost_blobs.extend([digest]),
            Entry::Rows(rows) => {
                let rows = rows.into_iter().map(|(key, record)| (key.0.into(), record.0.into())).collect();
                self.store.spool(self.group(), StateChunk { rows }).wait().map_err(unstored)?;
            }
            Entry::Catalog(key, record) => {
                let entry: CatalogEntry = codec::decode(record.as_slice()).map_err(damaged)?;
                self.contents.workflows += u64::from(matches!(entry.content, CatalogContent::Workflow { .. }));
                let change = CatalogChange { put: vec![(key, entry)], remove: Vec::new() };
                self.store.change_catalog(change).wait().map_err(unstored)?;
            }
            Entry::File { job, at, keep_ms, content } => {
                let digest = Digest::of(content.as_slice());
                files.put(&NewFile { job, digest, keep_ms, content: Arc::new(content.0.into()) }, at)?;
                self.contents.files += 1;
            }
        }
        Ok(())
    }

    /// The site's group.
    pub fn group(&self) -> GroupId {
        self.manifest.founding.group
    }

    pub(crate) fn state(&self) -> Result<StateReader, Error> {
        self.store.reader(self.group()).map_err(read_failed)
    }
}

impl Drop for Unpacked {
    fn drop(&mut self) {
        self.store.close();
    }
}

pub(crate) fn unstored(source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Error {
    Error::new(ErrorKind::Internal, "unpack the archive")
        .with_next_step("Check the disk and its free space.")
        .with_source(source)
}
