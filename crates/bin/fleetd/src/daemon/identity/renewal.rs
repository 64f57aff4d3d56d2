//! Renews this node's certificate in time, through the leader or a node that knows the leader. If there is no leader
//! because the certificates expired, a voter renews its own: it holds the root key.
//!
//! A node with an expired certificate has no leader: the clients of other nodes refuse it. It therefore calls nodes
//! known from gossip, which needs no certificate, and from the site's state.

use std::path::{Path, PathBuf};
use std::time::Duration;

use fleet_core::{BootInstant, Clock, Error, ErrorKind, NodeId, SystemClock, Timestamp};
use fleet_grpc_server::renew_certificate;
use fleet_protocol::identity::CertificateFacts;
use fleet_protocol::pb::peer::RenewCertificateRequest;
use fleet_protocol::status::error_of;
use fleet_site_access::keeper::TrustKeeper;
use fleet_site_access::{Purpose, Site, not_found, put_to_use, read_failed};
use fleet_store::record::NodeStanding;
use fleet_store::state::members;
use fleet_trust::authority::SigningRequest;
use fleet_trust::node_key::NodeKey;
use fleet_trust::renewal::{CertificateUse, next_try_in, permitted_use};
use rustls_pki_types::CertificateDer;

use super::peer_calls::{ask_in_turn, candidates};
use crate::daemon::start::parts::Parts;

/// Longest sleep, so that changes of the clock are noticed.
const SLEEP_MAX: Duration = Duration::from_secs(3_600);

/// The signer of the new certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Signer {
    /// The site's leader, which recorded the certificate in the log.
    Leader,
    /// This node, because there was no leader: the certificate is not recorded yet.
    Own,
}

/// Renews as long as the node runs.
pub(crate) async fn run(parts: Parts, data_dir: PathBuf) {
    let mut failures = 0;
    let mut renewed_at: Option<BootInstant> = None;
    loop {
        let not_after = match not_after(&parts) {
            Ok(not_after) => not_after,
            Err(error) => {
                tracing::error!(%error, "the node's certificate cannot be read");
                return;
            }
        };
        let renewed = renewed_at.map(|at| SystemClock.boot_now().saturating_since(at));
        let wait = next_try_in(not_after, parts.trust.now(), failures, renewed);
        if !wait.is_zero() {
            tokio::time::sleep(wait.min(SLEEP_MAX)).await;
            if wait > SLEEP_MAX {
                continue;
            }
        }
        match renew(&parts, &data_dir, not_after).await {
            Ok(Signer::Leader) => {
                failures = 0;
                renewed_at = Some(SystemClock.boot_now());
                tracing::info!("certificate renewed");
            }
            Ok(Signer::Own) => {
                // The leader that can be elected with this certificate records a new one.
                failures = 1;
                tracing::warn!("expired certificate renewed by this node: there was no leader");
            }
            Err(error) => {
                failures += 1;
                tracing::warn!(error = fleet_core::error::chain(&error), failures, "certificate not renewed");
            }
        }
    }
}

fn not_after(parts: &Parts) -> Result<Timestamp, Error> {
    let current = parts.tls.certificate.current();
    let leaf = current
        .cert
        .first()
        .ok_or_else(|| Error::new(ErrorKind::Internal, "read the node's certificate: none found"))?;
    Ok(CertificateFacts::read(leaf)?.not_after)
}

async fn renew(parts: &Parts, data_dir: &Path, not_after: Timestamp) -> Result<Signer, Error> {
    let key = NodeKey::load_or_generate(data_dir)?;
    let csr = key.signing_request()?;
    let own = parts.identity.node_id;
    let (chain, signer) = match renewed_by_leader(parts, &csr).await {
        Ok(chain) => (chain, Signer::Leader),
        Err(error) => {
            let has_leader = parts.site.group().status().borrow().leader.is_some();
            if has_leader || permitted_use(not_after, parts.trust.now()) != CertificateUse::RenewalOnly {
                return Err(error);
            }
            tracing::debug!(%error, "no other node renews this node's expired certificate");
            (sign_own(&parts.site, &parts.trust, own, &csr)?, Signer::Own)
        }
    };
    let key = key.with_chain(chain.into_iter().map(CertificateDer::from).collect())?;
    key.save(data_dir)?;
    put_to_use(&key, &parts.tls.certificate, parts.site.peers())?;
    Ok(signer)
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
    let state = site.reader()?;
    let record =
        members::node(&state, node).map_err(read_failed)?.ok_or_else(|| not_found("node", &node.to_string()))?;
    if record.standing == NodeStanding::Removed {
        return Err(refused("it was removed from the fleet"));
    }
    let issued = trust.authority(&state)?.issue_node(&SigningRequest::parse(csr)?, node, trust.now())?;
    Ok(issued.chain.iter().map(|certificate| certificate.to_vec()).collect())
}
