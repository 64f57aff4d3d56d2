//! The commands for the owner of a voter's data directory: `issue-credential`, `revive` and `certify-site`.
//!
//! They need no credential, no valid certificate and no network. Whoever can write the directory can also open the authority's
//! key in it, so they grant nothing new. If the node is stopped, the command opens its store. If it runs, the command asks it
//! through [files](mailbox). Both ways use the same [actions](voter).

pub(crate) mod mailbox;
mod voter;

use std::path::{Path, PathBuf};

use fleet_core::{Error, ErrorKind, SiteName};
use fleet_model::members;
use fleet_site_access::keeper::TrustKeeper;
use fleet_site_access::read_failed;
use fleet_store::Store;
use fleet_trust::identity::{DataDir, FILE_NAME, Identity};
use fleet_trust::node_key::{NodeKey, load_or_generate_sealing_key};
use serde::{Deserialize, Serialize};
use voter::Voter;

use super::last_known_time;
use crate::config::Settings;
use crate::daemon::start::parts::open_store;
use crate::platform;
use crate::terminal::say;

/// A command of the owner.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "command", rename_all = "kebab-case")]
pub enum OwnerRequest {
    /// Issue a credential with full access.
    IssueCredential,
    /// Renew this node's certificate, and for a while those of the site's other nodes, however old they are.
    Revive {
        /// A later certificate of the site's authority, PEM.
        authority: Option<String>,
    },
    /// Issue a later certificate for the authority of another site.
    CertifySite {
        /// That site.
        site: SiteName,
    },
}

impl OwnerRequest {
    /// A revival with the certificate in the file `authority`, if one is named.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn revive(authority: Option<&Path>) -> Result<Self, Error> {
        let read = |file: &Path| {
            std::fs::read_to_string(file)
                .map_err(|source| Error::unreadable(format!("read {}", file.display()), source, "Check the path."))
        };
        Ok(Self::Revive { authority: authority.map(read).transpose()? })
    }
}

/// The result of a command, as `--json` prints it. Times are RFC 3339.
#[derive(Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "camelCase", rename_all_fields = "camelCase")]
enum Outcome {
    Credential { file: PathBuf, key_id: String, expires_at: String },
    ApiKey { key: String, key_id: String, expires_at: String },
    Revival { site: SiteName, until: String },
    Authority { certificate: String, expires_at: String },
}

impl Outcome {
    fn text(&self) -> String {
        match self {
            Self::Credential { file, key_id, expires_at } => format!(
                "A new credential with full access is in\n  {}\nIt has the id {key_id}, and is valid until {expires_at}.\n\
                 Copy it to ~/.config/fleet/credential.json on the machine where you run fleetctl.\n\
                 Earlier credentials work until they expire, or until `fleetctl key revoke` ends them.",
                file.display()
            ),
            Self::ApiKey { key, key_id, expires_at } => format!(
                "Only the first site issues `admin.json`. This API key has full access to this site:\n  export FLEET_API_KEY={key}\n\
                 It has the id {key_id}, and is valid until {expires_at}.\n\
                 Create a lasting one with `fleetctl key create NAME --role admin`."
            ),
            Self::Revival { site, until } => format!(
                "This node has a new certificate. Until {until}, it also renews those of the other nodes of site {site}.\n\
                 Start all nodes of the site that are stopped. Running ones return within two minutes.\n\
                 If your credential has expired too, run `fleetd issue-credential`."
            ),
            Self::Authority { certificate, .. } => certificate.trim_end().to_owned(),
        }
    }
}

/// Carries out `request` for the node with `settings`, and prints the result.
///
/// # Errors
/// If the directory belongs to another user or to no voter; otherwise the failure of the command.
pub async fn run_for_owner(request: OwnerRequest, settings: &Settings, prints_json: bool) -> Result<(), Error> {
    let data_dir = &settings.data_dir;
    check_owner(data_dir)?;

    let outcome = match DataDir::open(data_dir) {
        Ok(directory) => run_stopped(request, &directory, settings).await?,
        Err(error) if error.kind == ErrorKind::Conflict => mailbox::ask(data_dir, &request).await?,
        Err(error) => return Err(error),
    };

    let failed = |source| Error::new(ErrorKind::Internal, "print the result").with_source(source);
    say(if prints_json { serde_json::to_string_pretty(&outcome).map_err(failed)? } else { outcome.text() });
    Ok(())
}

/// Refuses another user than the node's. Even root would leave files that the node cannot read.
fn check_owner(data_dir: &Path) -> Result<(), Error> {
    let advice = "Name the node's data directory with --data-dir, and run the command as the user of its fleetd.";
    let identity = std::fs::metadata(data_dir.join(FILE_NAME)).map_err(|source| {
        Error::unreadable(format!("find a node in {}", data_dir.display()), source, advice).with_next_step(advice)
    })?;
    let Some(owner) = platform::other_owner(&identity) else { return Ok(()) };

    Err(Error::new(ErrorKind::PermissionDenied, format!("{} belongs to another user", data_dir.display()))
        .with_next_step(format!("Run the command as that user: `sudo -u '#{owner}' fleetd …`.")))
}

async fn run_stopped(request: OwnerRequest, directory: &DataDir, settings: &Settings) -> Result<Outcome, Error> {
    let missing = || Error::new(ErrorKind::NotFound, format!("{} has no node", directory.path().display()));
    let identity = directory.load_identity()?.ok_or_else(missing)?;

    let store = open_store(directory, settings.cache_bytes, None).await?;
    let outcome = run_on_store(request, directory.path(), &identity, &store);
    store.close();
    outcome
}

fn run_on_store(request: OwnerRequest, data_dir: &Path, identity: &Identity, store: &Store) -> Result<Outcome, Error> {
    let state = store.reader(identity.group_id).map_err(read_failed)?;
    let validity = last_known_time::load(store, &state, &members::nodes(&state).map_err(read_failed)?)?;
    let trust = TrustKeeper::new(identity.node_id, load_or_generate_sealing_key(data_dir)?, validity);
    if let [_leaf, authority, _root] = NodeKey::load_or_generate(data_dir)?.chain() {
        trust.note_shown_authority(authority.to_vec().into());
    }

    let voter = Voter { data_dir, identity, state, trust: &trust };
    match request {
        OwnerRequest::IssueCredential => voter.issue_credential(),
        OwnerRequest::Revive { authority } => voter.revive(authority.as_deref()),
        OwnerRequest::CertifySite { site } => Err(needs_first_leader(&site, "this node is stopped")),
    }
}

/// The registry must record a site's certificate, or the removal of that site would not revoke it.
fn needs_first_leader(site: &SiteName, reason: &str) -> Error {
    Error::new(ErrorKind::FailedPrecondition, format!("cannot certify site `{site}`: {reason}"))
        .with_next_step("Run the command on the running leader of the first site. `fleetctl status` names it.")
}

/// The files with `extension` in `folder`, which need not exist.
///
/// # Errors
/// `Internal` if it cannot be read.
pub(super) fn files_in(folder: &Path, extension: &str) -> Result<Vec<PathBuf>, Error> {
    let failed = |source| failed("read", folder).with_source(source);
    let entries = match std::fs::read_dir(folder) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(failed)?,
    };

    let mut files = entries.map(|entry| Ok(entry?.path())).collect::<std::io::Result<Vec<_>>>().map_err(failed)?;
    files.retain(|file| file.extension().is_some_and(|found| found == extension));
    Ok(files)
}

/// The error of a file in the data directory.
pub(super) fn failed(verb: &str, path: &Path) -> Error {
    Error::new(ErrorKind::Internal, format!("{verb} {}", path.display()))
}
