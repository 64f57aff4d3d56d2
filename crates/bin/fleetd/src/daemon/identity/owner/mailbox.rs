//! Carries the owner's commands to a running node, which has locked its store.
//!
//! The command writes `requests/ID.request` in the data directory. The node takes that file, and writes `ID.response`. Only the
//! directory's owner can do either, and no port or certificate is involved.
//!
//! Invariant: whoever deletes a request owns it. So a request runs at most once, and never after its command has withdrawn it.

use std::io::ErrorKind::NotFound;
use std::path::{Path, PathBuf};
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind, SiteName};
use fleet_os::private;
use fleet_protocol::SiteFacts;
use fleet_protocol::credential::write_private;
use fleet_site_access::{next_beat, put_to_use};
use fleet_sites::authorities::Authorities;
use fleet_trust::authority::to_pem;
use fleet_trust::node_key::NodeKey;
use rustls_pki_types::CertificateDer;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::voter::Voter;
use super::{Outcome, OwnerRequest, failed, files_in, needs_first_leader};
use crate::daemon::identity::revival;
use crate::daemon::start::parts::Parts;

const FOLDER: &str = "requests";
const REQUEST: &str = "request";
const RESPONSE: &str = "response";
/// Interval at which the node looks for requests.
const SERVE_EVERY: Duration = Duration::from_secs(1);
/// Interval at which the command looks for its response.
const POLL_EVERY: Duration = Duration::from_millis(50);
/// Time limit for a response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// An error in a response.
#[derive(Serialize, Deserialize)]
struct Failure {
    kind: ErrorKind,
    message: String,
    next_step: Option<String>,
}

/// Lets the running node in `data_dir` carry out `request`.
pub(super) async fn ask(data_dir: &Path, request: &OwnerRequest) -> Result<Outcome, Error> {
    let folder = data_dir.join(FOLDER);
    private::create_dir(&folder).map_err(|source| failed("create", &folder).with_source(source))?;
    let file = folder.join(uuid::Uuid::now_v7().to_string()).with_extension(REQUEST);
    put(&file, request)?;

    let deadline = Instant::now() + RESPONSE_TIMEOUT;
    while Instant::now() < deadline {
        if let Some(response) = take::<Result<Outcome, Failure>>(&file.with_extension(RESPONSE))? {
            return response.map_err(|failure| {
                let mut error = Error::new(failure.kind, failure.message);
                error.next_step = failure.next_step;
                error
            });
        }
        tokio::time::sleep(POLL_EVERY).await;
    }

    let is_withdrawn = take::<OwnerRequest>(&file)?.is_some();
    let effect = if is_withdrawn { "nothing was changed" } else { "the command may still take effect" };
    let message = format!("the running node did not respond within {RESPONSE_TIMEOUT:?}; {effect}");
    Err(Error::new(ErrorKind::DeadlineExceeded, message)
        .with_next_step("Stop the node, and run the command again. A node of an earlier release never responds."))
}

/// Carries out requests as long as the node runs.
pub(crate) async fn serve(parts: Parts, data_dir: PathBuf) {
    if let Err(error) = continue_revival(&parts, &data_dir) {
        tracing::warn!(error = chain(&error), "the revival of the site does not continue; run `fleetd revive` again");
    }

    if let Err(error) = discard_abandoned(&data_dir) {
        tracing::warn!(error = chain(&error), "an interrupted command of the data directory's owner was not discarded");
    }

    loop {
        if let Err(error) = respond_to_all(&parts, &data_dir).await {
            tracing::warn!(error = chain(&error), "a command of the data directory's owner got no response");
            tokio::time::sleep(RESPONSE_TIMEOUT).await;
        }
        next_beat(SERVE_EVERY).await;
    }
}

fn continue_revival(parts: &Parts, data_dir: &Path) -> Result<(), Error> {
    if let Some(end) = revival::load(data_dir)? {
        parts.tls.trust.validity.revive_until(end);
    }
    Ok(())
}

/// Deletes the requests and responses for which no command waits any longer.
fn discard_abandoned(data_dir: &Path) -> Result<(), Error> {
    let folder = data_dir.join(FOLDER);
    for file in [files_in(&folder, REQUEST)?, files_in(&folder, RESPONSE)?].concat() {
        let modified = std::fs::metadata(&file).and_then(|facts| facts.modified());
        if modified.is_ok_and(|time| time.elapsed().is_ok_and(|age| age > RESPONSE_TIMEOUT)) {
            take::<serde::de::IgnoredAny>(&file)?;
        }
    }
    Ok(())
}

async fn respond_to_all(parts: &Parts, data_dir: &Path) -> Result<(), Error> {
    for file in files_in(&data_dir.join(FOLDER), REQUEST)? {
        let outcome = match take::<OwnerRequest>(&file) {
            Ok(Some(request)) => carry_out(parts, data_dir, request).await,
            Ok(None) => continue,
            Err(error) => Err(error),
        };
        let response =
            outcome.map_err(|error| Failure { kind: error.kind, message: chain(&error), next_step: error.next_step });
        put(&file.with_extension(RESPONSE), &response)?;
    }
    Ok(())
}

async fn carry_out(parts: &Parts, data_dir: &Path, request: OwnerRequest) -> Result<Outcome, Error> {
    tracing::warn!(?request, "carrying out a command of the data directory's owner");
    let voter = || {
        let state = parts.site.reader()?;
        Ok::<_, Error>(Voter { data_dir, identity: &parts.identity, state, trust: &parts.trust })
    };
    match request {
        OwnerRequest::IssueCredential => voter()?.issue_credential(),
        OwnerRequest::Revive { authority } => {
            let outcome = voter()?.revive(authority.as_deref())?;
            continue_revival(parts, data_dir)?;
            put_to_use(&NodeKey::load_or_generate(data_dir)?, &parts.tls.certificate, parts.site.peers())?;
            Ok(outcome)
        }
        OwnerRequest::CertifySite { site } => certify_site(parts, site).await,
    }
}

async fn certify_site(parts: &Parts, site: SiteName) -> Result<Outcome, Error> {
    if !parts.identity.keeps_registry() || parts.site.group().serving_term().is_none() {
        return Err(needs_first_leader(&site, "this node does not lead the first site"));
    }

    let authorities = Authorities::new(parts.site.clone(), parts.trust.clone(), parts.identity.site.clone());
    let issued = authorities.certify_absent(site).await?;
    let certificate = CertificateDer::from(issued.as_slice());
    let expires_at = SiteFacts::read(&certificate)?.not_after.to_string();
    Ok(Outcome::Authority { certificate: to_pem(&[certificate]), expires_at })
}

/// Writes `file`, which appears whole or not at all.
fn put(file: &Path, content: &impl Serialize) -> Result<(), Error> {
    let text = serde_json::to_vec(content).map_err(|source| failed("write", file).with_source(source))?;
    write_private(file, &text).map_err(|source| failed("write", file).with_source(source))
}

/// Reads and deletes `file`. Returns `None` if it does not exist, or if another process has deleted it first.
fn take<Content: DeserializeOwned>(file: &Path) -> Result<Option<Content>, Error> {
    let text = match std::fs::read(file).and_then(|text| std::fs::remove_file(file).map(|()| text)) {
        Err(error) if error.kind() == NotFound => return Ok(None),
        taken => taken.map_err(|source| failed("read", file).with_source(source))?,
    };
    serde_json::from_slice(&text).map(Some).map_err(|source| failed("read", file).with_source(source))
}
