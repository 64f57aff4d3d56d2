//! Writes the archive of the site while it keeps working.
//!
//! Invariants: the state is that of one read transaction after a quorum has confirmed the leader. An unencrypted archive has
//! only rows that are known to have no keys, credentials or secrets.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::PathBuf;
use std::sync::Arc;

use fleet_archives::Passphrase;
use fleet_core::{Error, ErrorKind, Timestamp};
use fleet_model::jobs;
use fleet_site_access::{blocking, read_failed};
use fleet_store::tables::BLOB_USES;
use fleet_store::{CatalogKey, Payload, StateRead, StateReader, codec};
use tokio::runtime::Handle;

use crate::archive::{Entry, Keys, Manifest, Writer, unwritten};
use crate::context::check_reserve;
use crate::coverage::is_open;
use crate::{Context, files, node_files};

/// Approximate bytes of the rows in one entry.
const ROWS_BYTES: usize = 256 * 1024;
/// References to blobs that are read at once.
const BLOBS_PER_READ: usize = 256;

/// A written archive.
pub(crate) struct Written {
    pub(crate) bytes: u64,
    pub(crate) jobs: u64,
    /// What it lacks.
    pub(crate) warnings: Vec<String>,
}

/// Writes the backup `id`, which was started at `created_at`, to `path`.
pub(crate) async fn capture(
    context: Arc<Context>,
    (id, created_at): (String, Timestamp),
    passphrase: Option<Passphrase>,
    path: PathBuf,
) -> Result<Written, Error> {
    let state = context.site.current_reader().await?;
    let site = jobs::site(&state).map_err(read_failed)?;
    let unfounded = || Error::new(ErrorKind::Unavailable, "back up the site: it is not founded yet");
    let manifest = Manifest {
        id,
        release: env!("CARGO_PKG_VERSION").to_owned(),
        gate: site.gate,
        created_at,
        founding: site.founding.ok_or_else(unfounded)?,
        epoch: context.site.group().epoch(),
        applied: state.applied().map_err(read_failed)?.ok_or_else(unfounded)?.into(),
    };
    let (runtime, jobs) = (Handle::current(), site.counters.jobs.iter().sum());
    blocking("write the archive", move || {
        let includes = (context.configured)().includes;
        let writer =
            Writer::of_format(File::create(path).map_err(unwritten)?, passphrase.as_ref(), !includes.is_empty())?;
        let mut capture = Capture { context: &context, writer, is_encrypted: passphrase.is_some() };
        capture.add(&Entry::Manifest(manifest))?;
        capture.identity(&state)?;
        // Blobs come first, because they are deleted some time after their jobs.
        let lost_blobs = capture.blobs(&state, &runtime)?;
        capture.rows(&state)?;
        drop(state);
        capture.catalog()?;
        let unread_nodes = files::collect(&context, &runtime, |file| capture.add(file))?;
        let mut warnings = warnings(lost_blobs, unread_nodes);
        for folder in includes {
            match (context.node_files)(folder) {
                Ok(paths) => warnings.extend(node_files::collect(folder, paths, |entry| capture.add(entry))?),
                Err(error) => warnings.push(format!("the archive lacks the {}: {error}", folder.name())),
            }
        }
        let bytes = capture.writer.finish()?.metadata().map_err(unwritten)?.len();
        Ok(Written { bytes, jobs, warnings })
    })
    .await
}

fn warnings(lost_blobs: u64, unread_nodes: BTreeSet<String>) -> Vec<String> {
    let mut warnings = Vec::new();
    if lost_blobs > 0 {
        warnings.push(format!("the archive lacks {lost_blobs} large inputs or results that the site has lost"));
    }
    if !unread_nodes.is_empty() {
        let names = Vec::from_iter(unread_nodes).join(", ");
        warnings.push(format!("the archive may lack files of jobs, because these nodes did not send them: {names}"));
    }
    warnings
}

struct Capture<'a> {
    context: &'a Context,
    writer: Writer<File>,
    is_encrypted: bool,
}

impl Capture<'_> {
    fn add(&mut self, entry: &Entry) -> Result<(), Error> {
        let site = &self.context.site;
        // The read transaction keeps the store open.
        if site.group().status().borrow().is_stopped() {
            return Err(Error::new(ErrorKind::Unavailable, "back up the site: the node stops"));
        }
        check_reserve(site.store(), self.context.reserve_bytes)?;
        self.writer.add(entry)
    }

    fn identity(&mut self, state: &StateReader) -> Result<(), Error> {
        let Context { trust, identity, configuration, .. } = self.context;
        if self.is_encrypted {
            let authority = trust.authority(state)?;
            self.add(&Entry::Keys(Keys {
                chain: authority.chain().iter().map(|certificate| certificate.to_vec().into()).collect(),
                key: authority.key().to_vec().into(),
                link_secret: identity.link_secret().map(Vec::from).unwrap_or_default().into(),
                first_site: identity.first_site.clone(),
            }))?;
        }
        configuration(self.is_encrypted).map_or(Ok(()), |text| self.add(&Entry::Configuration(text)))
    }

    /// Returns the number of those that the site has lost.
    fn blobs(&mut self, state: &StateReader, runtime: &Handle) -> Result<u64, Error> {
        let (site, mut after, mut lost) = (&self.context.site, None, 0);
        loop {
            let rows = state.scan(&BLOB_USES, &(), after.as_ref(), BLOBS_PER_READ).map_err(read_failed)?;
            let Some((last, _)) = rows.last() else { return Ok(lost) };
            after = Some(*last);
            for (digest, _) in rows {
                let content = runtime.block_on(site.group().blob(digest)).map_err(|error| site.explain(error))?;
                lost += u64::from(content.is_none());
                // One lost blob must not prevent all further backups.
                self.add(&content.map_or(Entry::LostBlob(digest), |content| Entry::Blob(Payload(content))))?;
            }
        }
    }

    fn rows(&mut self, state: &StateReader) -> Result<(), Error> {
        let mut after = None;
        loop {
            let mut rows = state.chunk(after.as_deref(), ROWS_BYTES).map_err(read_failed)?.rows;
            let Some((last, _)) = rows.last() else { return Ok(()) };
            after = Some(last.clone());
            rows.retain(|(key, _)| self.is_encrypted || is_open(key));
            self.add(&Entry::Rows(rows.into_iter().map(|(key, record)| (key.into(), record.into())).collect()))?;
        }
    }

    fn catalog(&mut self) -> Result<(), Error> {
        let (context, mut result) = (self.context, Ok(()));
        let read = context.site.store().each_catalog_entry(|key, entry| {
            // Revocations belong to the keys.
            if result.is_ok() && (self.is_encrypted || matches!(key, CatalogKey::Workflow(_))) {
                let record = codec::encode(&entry).map_err(unwritten);
                result = record.and_then(|record| self.add(&Entry::Catalog(key, record.into())));
            }
        });
        read.map_err(read_failed).and(result)
    }
}
