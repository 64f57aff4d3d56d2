//! The parts of a node that backups use.

use std::path::PathBuf;

use fleet_core::{Error, ErrorKind};
use fleet_job_runtime::JobFiles;
use fleet_site_access::Site;
use fleet_site_access::keeper::TrustKeeper;
use fleet_trust::identity::Identity;

use crate::Settings;

/// The parts.
pub struct Context {
    /// The site.
    pub site: Site,
    /// Opens the key of its authority.
    pub trust: TrustKeeper,
    /// This node.
    pub identity: Identity,
    /// The files of jobs on this node.
    pub files: JobFiles,
    /// A directory for temporary files. It is emptied at the start.
    pub scratch: PathBuf,
    /// Disk space that temporary files must leave free, bytes.
    pub reserve_bytes: u64,
    /// Returns the current settings.
    pub settings: Box<dyn Fn() -> Settings + Send + Sync>,
    /// Returns the node's configuration as YAML; without secret values, unless the archive is encrypted.
    pub configuration: Box<dyn Fn(bool) -> Option<String> + Send + Sync>,
    /// The files of a kind on this node.
    pub node_files: Box<dyn Fn(crate::Folder) -> std::io::Result<Vec<PathBuf>> + Send + Sync>,
    /// Returns the client for S3.
    pub http_client: Box<dyn Fn() -> Result<reqwest::Client, Error> + Send + Sync>,
}

/// Refuses further temporary data if it would stop the site from accepting jobs.
pub(crate) fn check_reserve(store: &fleet_store::Store, reserve_bytes: u64) -> Result<(), Error> {
    if store.is_below_reserve(reserve_bytes).map_err(fleet_site_access::read_failed)? {
        return Err(Error::new(ErrorKind::ResourceExhausted, "the disk of the data directory is nearly full")
            .with_next_step("Free some space there. A backup needs room for its archive and a copy of the store."));
    }
    Ok(())
}

/// Runs `work` on a thread that may block.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|source| Error::new(ErrorKind::Internal, "process the archive").with_source(source))?
}
