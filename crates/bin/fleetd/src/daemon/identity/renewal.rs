//! Renews this node's certificate in time, through the leader or a node that knows the leader. If there is no leader
//! because the certificates expired, a voter renews its own: it holds the authority's key. After more than a
//! year, that needs a [revival](super::revival).
//!
//! A node with an expired certificate has no leader: the clients of other nodes refuse it. It therefore calls nodes
//! known from gossip, which needs no certificate, and from the site's state.

use std::path::{Path, PathBuf};
use std::time::Duration;

use fleet_core::{Clock, Digest, Error, ErrorKind, NodeId, SystemClock, Timestamp};
use fleet_members::renew_certificate;
use fleet_model::command::Action;
use fleet_protocol::pb::peer::RenewCertificateRequest;
use fleet_protocol::status::error_of;
use fleet_site_access::keeper::{TrustKeeper, site_certificate};
use fleet_site_access::{Purpose, Site, next_beat, put_to_use};
use fleet_store::Payload;
use fleet_trust::node_key::NodeKey;
use fleet_trust::renewal::{Attempts, CertificateUse, RETRY_MIN, REVIVAL_ADVICE, permitted_use};
use rustls_pki_types::CertificateDer;

use super::peer_calls::{ask_in_turn, candidates};
use crate::daemon::start::parts::Parts;

/// Check interval. The wall clock may jump past the end of the certificate at any time.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Renews as long as the node runs.
pub(crate) async fn run(parts: Parts, data_dir: PathBuf) {
    let mut attempts = Attempts::default();
    loop {
        if let Err(error) = look(&parts, &data_dir, &mut attempts).await {
            let failures = attempts.note_failure(SystemClock.boot_now());
            let next_step = error.next_step.as_deref();
            tracing::warn!(error = fleet_core::error::chain(&error), failures, next_step, "certificate not renewed");
        }
        if let Err(error) = store_later_authority(&parts).await {
            tracing::warn!(error = fleet_core::error::chain(&error), "the authority's new certificate was not stored");
            tokio::time::sleep(RETRY_MIN).await;
        }
        next_beat(LOOK_EVERY).await;
    }
}

/// Renews the certificate if that is due.
async fn look(parts: &Parts, data_dir: &Path, attempts: &mut Attempts) -> Result<(), Error> {
    if let [_leaf, authority, _root] = parts.tls.certificate.current().cert.as_slice() {
        parts.trust.note_shown_authority(Payload::from(authority.to_vec()));
    }

    let not_after = parts.tls.certificate.facts()?.not_after;
    let (now, boot_now) = (parts.trust.now(), SystemClock.boot_now());
    let needs_record = now <= not_after && attempts.has_paused(RETRY_MIN, boot_now) && can_be_recorded(parts, now);
    if !needs_record && !attempts.is_due(not_after, now, boot_now) {
        return Ok(());
    }

    renew(parts, data_dir, not_after).await?;
    attempts.note_success(parts.tls.certificate.facts()?.not_after, parts.trust.now(), SystemClock.boot_now());
    tracing::info!("certificate renewed");
    Ok(())
}

/// Whether the state still has an expired certificate of this node, and a leader can replace it now.
fn can_be_recorded(parts: &Parts, now: Timestamp) -> bool {
    // Other parts report a failure of the store.
    let Ok(roster) = parts.site.roster() else { return false };
    let own = roster.nodes.iter().find(|node| node.id == parts.identity.node_id);
    let has_expired = own.and_then(|node| node.certificate.as_ref()).is_some_and(|recorded| recorded.not_after < now);
    has_expired && parts.site.group().status().borrow().leader.is_some()
}

/// As leader, stores the certificate of the site's authority that a revival has brought.
async fn store_later_authority(parts: &Parts) -> Result<(), Error> {
    if parts.identity.keeps_registry() || parts.site.group().serving_term().is_none() {
        return Ok(());
    }

    let stored = site_certificate(&parts.site.reader()?)?;
    let Some(certificate) = parts.trust.later_authority(&stored) else { return Ok(()) };
    parts.site.propose(Action::RenewAuthority { replaces: Digest::of(stored.as_slice()), certificate }).await?;
    tracing::info!("the authority's new certificate is stored");
    Ok(())
}

async fn renew(parts: &Parts, data_dir: &Path, not_after: Timestamp) -> Result<(), Error> {
    let key = NodeKey::load_or_generate(data_dir)?;
    let csr = key.signing_request()?;
    let chain = match renewed_by_leader(parts, &csr).await {
        Ok(chain) => chain,
        Err(error) => {
            let has_leader = parts.site.group().status().borrow().leader.is_some();
            match permitted_use(not_after, parts.trust.now()) {
                CertificateUse::Dead => return Err(needs_revival(not_after).with_source(error)),
                CertificateUse::RenewalOnly if !has_leader => {
                    tracing::warn!(%error, "no other node renews this node's expired certificate");
                    sign_own(&parts.site, &parts.trust, parts.identity.node_id, &csr)?
                }
                CertificateUse::RenewalOnly | CertificateUse::Valid => return Err(error),
            }
        }
    };

    let key = key.with_chain(chain.into_iter().map(CertificateDer::from).collect())?;
    key.save(data_dir)?;
    put_to_use(&key, &parts.tls.certificate, parts.site.peers())
}

fn needs_revival(not_after: Timestamp) -> Error {
    let message = format!("this node's certificate expired at {not_after}, more than a year ago");
    Error::new(ErrorKind::FailedPrecondition, message).with_next_step(REVIVAL_ADVICE)
}

async fn renewed_by_leader(parts: &Parts, csr: &[u8]) -> Result<Vec<Vec<u8>>, Error> {
    let (site, own) = (&parts.site, parts.identity.node_id);
    if site.group().serving_term().is_some() {
        return renew_certificate(site, &parts.trust, own, csr, &parts.trust.public_key()).await;
    }
    let view = parts.membership.current_view();
    let queue = candidates(own, site.other_leader(), &view, &site.nodes()?);
    let ask = |node| async move {
        let mut client = site.peers().client(node, Purpose::Forward)?;
        let sealing_key = parts.trust.public_key().to_vec();
        let answer = client.renew_certificate(RenewCertificateRequest { csr: csr.to_vec(), sealing_key }).await;
        Ok(answer.map_err(|status| error_of(&status))?.into_inner().certificates)
    };
    ask_in_turn(queue, |address| site.peers().node_at(address), ask).await
}

/// A certificate for `node`, this one, signed with the root key that it holds as a voter. No other node can help if all
/// certificates of a site expired while it was off.
pub(crate) fn sign_own(site: &Site, trust: &TrustKeeper, node: NodeId, csr: &[u8]) -> Result<Vec<Vec<u8>>, Error> {
    let refused = |message: &str| Error::new(ErrorKind::FailedPrecondition, format!("renew by this node: {message}"));
    if !site.group().status().borrow().voters().contains(&node) {
        return Err(refused("it is not a voter of the site"));
    }
    let issued = trust.issue_unrecorded(&site.reader()?, node, csr)?;
    Ok(issued.chain.iter().map(|certificate| certificate.to_vec()).collect())
}
