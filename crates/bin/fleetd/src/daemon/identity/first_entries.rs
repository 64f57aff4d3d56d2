//! The first entries in the log of a new site, written once by its first leader: the site, its trust, its keyring, the
//! registry's data about the fleet, and the founder.
//!
//! Each step can be repeated, so the next start completes a founding after a crash.

use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_model::command::{Action, COMMAND_VERSION};
use fleet_model::members::command::{NodeAdmission, TokenGrant};
use fleet_model::members::record::{Keyring, NodeCertificate, NodeProfile};
use fleet_model::site::record::Founding;
use fleet_model::sites::record::FoundingToken;
use fleet_model::{jobs, members};
use fleet_protocol::identity::CertificateFacts;
use fleet_site_access::{Site, read_failed};
use fleet_trust::identity::Identity;

use super::founding_data::Foundation;
use crate::config::Settings;
use crate::daemon::start::parts::Parts;

/// Time limit for the only voter of a new group to become its leader.
const LEAD_BOUND: Duration = Duration::from_secs(10);
/// Most other sites in one command: the size of a log entry is limited.
const NOTES_AT_ONCE: usize = 8;

/// Founds the site if this node has the required data and the site is not founded yet.
///
/// # Errors
/// `Unavailable` if the group does not start to serve; otherwise the failure of a step.
pub(crate) async fn found_site(
    parts: &Parts,
    foundation: Option<&Foundation>,
    settings: &Settings,
) -> Result<(), Error> {
    let Some(foundation) = foundation else { return Ok(()) };
    let (site, identity) = (&parts.site, &parts.identity);
    if is_founded(site)? {
        // Only the greeting is missing, and another node may lead by this time.
        return Ok(());
    }
    site.group().found().await.map_err(|error| site.explain(error))?;
    wait_until_serving(site).await?;
    if jobs::site(&site.reader()?).map_err(read_failed)?.founding.is_none() {
        site.propose(Action::Found(Founding {
            fleet: identity.fleet_id,
            site: identity.site.clone(),
            group: identity.group_id,
            founder: identity.node_id,
            dev: identity.dev,
        }))
        .await?;
    }
    // This node is the only member and supports all that it proposes. Nodes that support less are not admitted later.
    site.propose(Action::Gate { version: COMMAND_VERSION }).await?;
    site.propose(parts.trust.founding_rows(&foundation.authority)?).await?;
    if members::keyring(&site.reader()?).map_err(read_failed)?.keys.is_empty() {
        site.propose(Action::PutKeyring(keyring(identity))).await?;
    }
    if foundation.authority.site().is_some() {
        take_over(site, identity, foundation).await?;
    }
    let admission = NodeAdmission {
        node: identity.node_id,
        profile: profile(identity, settings),
        certificate: Some(own_certificate(parts)?),
        replaces: None,
    };
    site.propose(Action::PutNode(Box::new(admission))).await?;
    Ok(())
}

/// Stores the registry's data for the new site: the rest of its token, and the other sites.
async fn take_over(site: &Site, identity: &Identity, foundation: &Foundation) -> Result<(), Error> {
    if let Some(FoundingToken { id, secret, uses_left, expires_at }) = foundation.token.clone().filter(is_of_use) {
        let (token, site_name) = (id, identity.site.clone());
        let grant = TokenGrant { token, secret, site: site_name, uses: uses_left, expires_at };
        site.propose(Action::CreateToken(grant)).await?;
    }
    for notes in foundation.sites.chunks(NOTES_AT_ONCE) {
        site.propose(Action::NoteSites { notes: notes.to_vec() }).await?;
    }
    Ok(())
}

fn is_of_use(token: &FoundingToken) -> bool {
    token.uses_left > 0
}

/// Whether every step is done: the last one admits this node.
fn is_founded(site: &Site) -> Result<bool, Error> {
    Ok(members::node(&site.reader()?, site.group().node()).map_err(read_failed)?.is_some())
}

/// Records the founder's own certificate like every other, so that removing the node revokes it.
fn own_certificate(parts: &Parts) -> Result<NodeCertificate, Error> {
    let current = parts.tls.certificate.current();
    let leaf = current
        .cert
        .first()
        .ok_or_else(|| Error::new(ErrorKind::Internal, "found the site: the node has no certificate"))?;
    let facts = CertificateFacts::read(leaf)?;
    Ok(NodeCertificate { serial: facts.serial, not_after: facts.not_after })
}

async fn wait_until_serving(site: &Site) -> Result<(), Error> {
    let mut status = site.group().status();
    let serving = status.wait_for(|status| status.serving_term.is_some());
    match tokio::time::timeout(LEAD_BOUND, serving).await {
        Ok(Ok(_)) => Ok(()),
        _ => Err(Error::new(ErrorKind::Unavailable, "found the site: its group has no leader")),
    }
}

fn keyring(identity: &Identity) -> Keyring {
    Keyring { generation: 1, ..identity.keyring() }
}

/// This node's own profile.
pub(crate) fn profile(identity: &Identity, settings: &Settings) -> NodeProfile {
    let mut tags = settings.tags.clone();
    tags.sort();
    tags.dedup();
    NodeProfile {
        name: identity.name.clone(),
        site: identity.site.clone(),
        address: identity.advertise.clone(),
        http_address: settings.http.to_string(),
        tags,
        slots: settings.slots,
        capabilities: settings.allow.words(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
    }
}
