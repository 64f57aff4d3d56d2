//! Gets the credentials that `fleetd issue-credential` has signed into the site's list of keys. Only listed ones can be found
//! for a revocation, and only they cause a warning before they expire.
//!
//! The command needs no leader, so it leaves a copy of the credential in the data directory. The node uses that copy to list
//! the keys at the leader, which records its caller's certificate. Then the node deletes the copy.

use std::path::{Path, PathBuf};
use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_os::private;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::{ClientOptions, Credential, FleetConnection};
use fleet_site_access::{Site, next_beat};
use fleet_trust::authority::validity_in_pem;

use super::owner::{failed, files_in};
use crate::daemon::start::parts::{ADMIN_FILE, Parts};

/// The folder of the copies, in the data directory. Each has its serial number as its name.
const FOLDER: &str = "unrecorded-credentials";
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The pause after a failure.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// Keeps a copy of `credential`, whose certificate has `serial`, until it is recorded.
///
/// # Errors
/// `Internal` if the directory cannot be written.
pub(crate) fn keep(data_dir: &Path, serial: &str, credential: &Credential) -> Result<(), Error> {
    let folder = data_dir.join(FOLDER);
    private::create_dir(&folder).map_err(|source| failed("create", &folder).with_source(source))?;
    credential.write(&folder.join(serial).with_extension("json"))
}

/// Records the copies as long as the node runs.
pub(crate) async fn run(parts: Parts, data_dir: PathBuf) {
    next_beat(LOOK_EVERY).await;
    if let Err(error) = keep_admin_file(&parts, &data_dir) {
        tracing::warn!(error = fleet_core::error::chain(&error), "the list of keys may lack `admin.json`");
    }

    loop {
        next_beat(LOOK_EVERY).await;
        if let Err(error) = record_all(&parts, &data_dir.join(FOLDER)).await {
            tracing::warn!(error = fleet_core::error::chain(&error), "a new credential is not in the list of keys yet");
            tokio::time::sleep(RETRY_AFTER).await;
        }
    }
}

/// Keeps a copy of the data directory's `admin.json` if the list lacks it. The first release did not record that file.
fn keep_admin_file(parts: &Parts, data_dir: &Path) -> Result<(), Error> {
    let file = data_dir.join(ADMIN_FILE);
    if !parts.identity.keeps_registry() || !file.exists() {
        return Ok(());
    }

    let credential = Credential::read(&file)?;
    let Some(certificate) = credential.client_tls()?.certificate else { return Ok(()) };
    let serial = certificate.facts()?.serial;
    let keys = fleet_accounts::known_keys(&parts.site.reader()?, parts.trust.now())?;
    if credential.fleet_id != parts.identity.fleet_id || keys.iter().any(|key| key.key_id == serial) {
        return Ok(());
    }
    keep(data_dir, &serial, &credential)
}

async fn record_all(parts: &Parts, folder: &Path) -> Result<(), Error> {
    for file in files_in(folder, "json")? {
        let Some(leader) = leader_address(&parts.site)? else { return Ok(()) };
        let credential = Credential::read(&file)?;
        let (_, not_after) = validity_in_pem(credential.certificate.as_bytes())?;
        if parts.trust.now() <= not_after {
            record(credential, leader, &file.file_stem().unwrap_or_default().to_string_lossy()).await?;
        }
        std::fs::remove_file(&file).map_err(|source| failed("remove", &file).with_source(source))?;
    }
    Ok(())
}

fn leader_address(site: &Site) -> Result<Option<String>, Error> {
    let leader = site.group().status().borrow().leader;
    Ok(site.nodes()?.into_iter().find(|node| Some(node.id) == leader).map(|node| node.profile.address))
}

async fn record(credential: Credential, leader: String, serial: &str) -> Result<(), Error> {
    let options = ClientOptions { endpoints: vec![leader], credential: Some(credential), ..ClientOptions::default() };
    let listed = match FleetConnection::new(options)?.call(FleetClient::list_keys, v1::ListKeysRequest {}).await {
        // Somebody has revoked it by its id already.
        Err(error) if error.is_revoked => return Ok(()),
        listed => listed?,
    };

    if listed.keys.iter().any(|key| key.key_id == serial) {
        return Ok(());
    }
    Err(Error::new(ErrorKind::Unavailable, format!("record the credential {serial}: the leader has changed")))
}
