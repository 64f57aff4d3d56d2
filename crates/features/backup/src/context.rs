//! The parts of a node that backups use.

use std::path::PathBuf;

use fleet_archives::{Place, Storage};
use fleet_core::{Error, ErrorKind};
use fleet_job_runtime::JobFiles;
use fleet_site_access::Site;
use fleet_site_access::cipher::Cipher;
use fleet_site_access::documents::{self, Stored};
use fleet_site_access::keeper::TrustKeeper;
use fleet_trust::identity::Identity;

use crate::stored_plan::{PLAN, StoredPlan};
use crate::{Credentials, Settings};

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
    /// The node's data directory.
    pub data_dir: PathBuf,
    /// A directory for temporary files. It is emptied at the start.
    pub scratch: PathBuf,
    /// Disk space that temporary files must leave free, bytes.
    pub reserve_bytes: u64,
    /// Returns the current section `backup` of the node's settings.
    pub configured: Box<dyn Fn() -> Settings + Send + Sync>,
    /// Returns the node's configuration as YAML; without secret values, unless the archive is encrypted.
    pub configuration: Box<dyn Fn(bool) -> Option<String> + Send + Sync>,
    /// The files of a kind on this node.
    pub node_files: Box<dyn Fn(crate::Folder) -> std::io::Result<Vec<PathBuf>> + Send + Sync>,
    /// Returns the client for S3.
    pub http_client: Box<dyn Fn() -> Result<reqwest::Client, Error> + Send + Sync>,
}

impl Context {
    /// The plan in this node's copy of the state, whether it applies or not.
    pub(crate) fn stored_plan(&self) -> Result<Option<Stored<StoredPlan>>, Error> {
        documents::get(&self.site.reader()?, PLAN)
    }

    /// The plan that applies, without credentials. Every node can read it.
    pub(crate) fn settings(&self) -> Result<Settings, Error> {
        self.settings_from(|| self.stored_plan())
    }

    /// The same with another way to read the `stored` plan.
    pub(crate) fn settings_from(
        &self,
        stored: impl FnOnce() -> Result<Option<Stored<StoredPlan>>, Error>,
    ) -> Result<Settings, Error> {
        self.settings_with(stored, |_| Ok(Credentials::default()))
    }

    /// The plan that applies, for the leader.
    pub(crate) fn settings_with_credentials(&self) -> Result<Settings, Error> {
        self.settings_with(|| self.stored_plan(), |plan| plan.credentials(&self.cipher()?))
    }

    /// The setting `backup.to` takes precedence: with it, the owner of a machine decides where the node writes.
    fn settings_with(
        &self,
        stored: impl FnOnce() -> Result<Option<Stored<StoredPlan>>, Error>,
        open: impl Fn(&StoredPlan) -> Result<Credentials, Error>,
    ) -> Result<Settings, Error> {
        let configured = (self.configured)();
        let stored = if configured.to.is_none() { stored()? } else { None };
        match stored {
            Some(plan) => plan.settings(configured, open(&plan)?),
            None => Ok(configured),
        }
    }

    pub(crate) fn cipher(&self) -> Result<Cipher, Error> {
        Cipher::of_site(&self.trust, &self.site.reader()?)
    }

    /// Opens the folder at `place` with the credentials of `settings`.
    pub(crate) fn storage(&self, settings: &Settings, place: &Place) -> Result<Storage, Error> {
        match &settings.credentials.variables {
            none if none.is_empty() => Storage::open(place, &*self.http_client),
            variables => Storage::open_with(place, &*self.http_client, &|name| variables.get(name).cloned()),
        }
    }
}

/// Refuses further temporary data if it would stop the site from accepting jobs.
pub(crate) fn check_reserve(store: &fleet_store::Store, reserve_bytes: u64) -> Result<(), Error> {
    if store.is_below_reserve(reserve_bytes).map_err(fleet_site_access::read_failed)? {
        return Err(Error::new(ErrorKind::ResourceExhausted, "the disk of the data directory is nearly full")
            .with_next_step("Free some space there. A backup needs room for its archive and a copy of the store."));
    }
    Ok(())
}
