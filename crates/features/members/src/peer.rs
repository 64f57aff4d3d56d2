//! The methods between nodes: messages of the group, the robot link, renewal of certificates, and the gossip keys.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, NodeId};
use fleet_model::command::Action;
use fleet_model::members;
use fleet_model::members::command::NodeAdmission;
use fleet_model::members::record::{Keyring, NodeRecord, NodeStanding};
use fleet_protocol::pb::peer;
use fleet_protocol::status::{error_of, status_of};
use fleet_site_access::keeper::{TrustKeeper, dropped_row, sealing_key_row, sealing_keys};
use fleet_site_access::{Purpose, Site, not_found, pump, read_failed};
use fleet_store::StateReader;
use fleet_trust::authority::SigningRequest;
use fleet_trust::caller::PeerIdentity;
use fleet_trust::sealing::PUBLIC_KEY_BYTES;
use tonic::{Request, Response, Status, Streaming};

use crate::Members;
use crate::admission::certificate_row;
use crate::convert::peer_gossip_keys;

/// The deadline for a certificate from the leader. It is shorter than that of the node that requested it.
const PASS_ON_TIMEOUT: Duration = Duration::from_secs(4);

type Frames = fleet_protocol::rpc::Messages<peer::LinkFrame>;

impl Members {
    /// The gossip keys, if `caller` belongs to the site by the same state.
    fn keyring_for(&self, caller: NodeId) -> Result<Keyring, Error> {
        let state = self.site.reader()?;
        check_member(caller, members::node(&state, caller).map_err(read_failed)?.as_ref())?;
        let agreed = members::keyring(&state).map_err(read_failed)?;
        let in_use = self.gossip_keys.borrow().clone();
        Ok(if in_use.generation > agreed.generation { in_use } else { agreed })
    }

    async fn renewed(
        &self,
        node: NodeId,
        request: &peer::RenewCertificateRequest,
    ) -> Result<Response<peer::RenewCertificateResponse>, Status> {
        let renewed = renew_certificate(&self.site, &self.trust, node, &request.csr, &request.sealing_key).await;
        renewed
            .map(|certificates| Response::new(peer::RenewCertificateResponse { certificates }))
            .map_err(|error| status_of(&error))
    }

    fn revived(&self, node: NodeId, csr: &[u8]) -> Result<peer::RenewCertificateResponse, Error> {
        let issued = self.trust.issue_unrecorded(&self.site.reader()?, node, csr)?;
        tracing::info!(%node, "certificate issued for a node of the revived site");
        Ok(peer::RenewCertificateResponse { certificates: issued.chain.iter().map(|der| der.to_vec()).collect() })
    }

    /// Forwards a request of `node` to `leader`.
    async fn pass_on(
        &self,
        leader: NodeId,
        node: NodeId,
        request: peer::RenewCertificateRequest,
    ) -> Result<Response<peer::RenewCertificateResponse>, Error> {
        let mut client = self.site.peers().client(leader, Purpose::Forward)?;
        let onward = peer::RenewCertificateForRequest { node: node.as_bytes().to_vec(), request: Some(request) };
        let mut onward = Request::new(onward);
        onward.set_timeout(PASS_ON_TIMEOUT);
        client.renew_certificate_for(onward).await.map_err(|status| error_of(&status))
    }
}

/// The leader to which this node, `own`, forwards the renewal of another node's certificate. That node may not know the
/// leader, or may not be able to verify its address. Only a voter forwards, because the leader trusts only voters.
fn passed_on_to(status: &fleet_replication::Status, own: NodeId) -> Option<NodeId> {
    let leader = status.leader.filter(|leader| *leader != own && status.serving_term.is_none())?;
    status.voters().contains(&own).then_some(leader)
}

/// Whether `caller` may state which other node proved its identity. A voter may: it has the authority's key and could sign
/// the certificate itself. A robot must not get a certificate of another node.
fn check_voter(caller: NodeId, voters: &BTreeSet<NodeId>) -> Result<(), Error> {
    if voters.contains(&caller) {
        return Ok(());
    }
    let message = format!("renew a certificate of another node: node {caller} is not a voter");
    Err(Error::new(ErrorKind::PermissionDenied, message))
}

/// Whether `caller` may have the gossip keys, by its `record` here. A valid certificate is not enough: a removed node
/// still has one until all nodes know of the removal. A node with an empty state refuses everyone, and the caller tries
/// another.
fn check_member(caller: NodeId, record: Option<&NodeRecord>) -> Result<(), Error> {
    let denied = |why: &str| {
        Err(Error::new(ErrorKind::PermissionDenied, format!("cannot send the gossip keys: node {caller} {why}")))
    };
    match record.map(|record| record.standing) {
        Some(NodeStanding::Removed) => denied("was removed from the fleet"),
        Some(_) => Ok(()),
        None => denied("is unknown here"),
    }
}

/// Issues a certificate to `node` for the key that signed `csr`, and records it in the log.
///
/// # Errors
/// `NotFound` for an unknown node, `PermissionDenied` for a removed one, `NotLeader` if this node is not the leader.
pub async fn renew_certificate(
    site: &Site,
    trust: &TrustKeeper,
    node: NodeId,
    csr: &[u8],
    sealing_key: &[u8],
) -> Result<Vec<Vec<u8>>, Error> {
    let request = SigningRequest::parse(csr)?;
    let state = site.current_reader().await?;
    let record =
        members::node(&state, node).map_err(read_failed)?.ok_or_else(|| not_found("node", &node.to_string()))?;
    if record.standing == NodeStanding::Removed {
        // The handshake refuses its certificate too, but perhaps not yet on the node that it called.
        let message = format!("renew a certificate: node {node} was removed from the fleet");
        return Err(Error::new(ErrorKind::PermissionDenied, message));
    }
    let authority = trust.authority(&state)?;
    authority.check_unexpired(trust.now())?;
    let issued = authority.issue_node(&request, node, trust.now())?;
    let admission =
        NodeAdmission { node, profile: record.profile, certificate: Some(certificate_row(&issued)), replaces: None };
    site.propose(Action::PutNode(Box::new(admission))).await?;
    keep_sealing_key(site, &state, node, sealing_key).await?;
    Ok(issued.chain.iter().map(|certificate| certificate.to_vec()).collect())
}

/// Stores the public sealing key of `node` if it is new. Secrets that were sealed for an earlier key are deleted.
async fn keep_sealing_key(site: &Site, state: &StateReader, node: NodeId, key: &[u8]) -> Result<(), Error> {
    let Ok(key) = <[u8; PUBLIC_KEY_BYTES]>::try_from(key) else { return Ok(()) };
    let known = sealing_keys(state)?.remove(&node);
    if known == Some(key) {
        return Ok(());
    }
    let mut rows = vec![sealing_key_row(node, &key)];
    if node != site.group().node() && known.is_some() {
        rows.push(dropped_row(state, node)?);
    }
    site.propose(Action::PutTrust { rows }).await.map(drop)
}

impl Members {
    pub(crate) async fn group(
        &self,
        request: Request<peer::GroupMessage>,
    ) -> Result<Response<peer::GroupMessage>, Status> {
        let sender =
            PeerIdentity::of_request(request.extensions()).require_node().map_err(|error| status_of(&error))?;
        let answer = self.site.group().handle(sender, &request.into_inner().payload).await;
        match answer {
            Ok(bytes) => Ok(Response::new(peer::GroupMessage { payload: bytes.into() })),
            Err(source) => {
                let error = Error::new(ErrorKind::InvalidInput, "read a message of the group").with_source(source);
                Err(status_of(&error))
            }
        }
    }

    pub(crate) async fn heartbeats(
        &self,
        request: Request<Streaming<peer::LinkFrame>>,
    ) -> Result<Response<Frames>, Status> {
        let robot = PeerIdentity::of_request(request.extensions()).require_node().map_err(|error| status_of(&error))?;
        let (duplex, answers) = pump(request.into_inner());
        self.node.link_server().accept_heartbeats(robot, duplex);
        Ok(Response::new(Box::pin(answers)))
    }

    pub(crate) async fn work(&self, request: Request<Streaming<peer::LinkFrame>>) -> Result<Response<Frames>, Status> {
        let robot = PeerIdentity::of_request(request.extensions()).require_node().map_err(|error| status_of(&error))?;
        let (duplex, answers) = pump(request.into_inner());
        self.node.link_server().accept_work(robot, duplex);
        Ok(Response::new(Box::pin(answers)))
    }

    pub(crate) async fn renew_certificate(
        &self,
        request: Request<peer::RenewCertificateRequest>,
    ) -> Result<Response<peer::RenewCertificateResponse>, Status> {
        let identity = PeerIdentity::of_request(request.extensions());
        let revives = self.trust.is_reviving() && matches!(identity, PeerIdentity::ExpiredNode(_));
        let node = identity.require_renewing_node().map_err(|error| status_of(&error))?;
        let request = request.into_inner();
        let leader = passed_on_to(&self.site.group().status().borrow(), self.site.group().node());
        let by_leader = match leader {
            Some(leader) => self.pass_on(leader, node, request.clone()).await.map_err(|error| status_of(&error)),
            None => self.renewed(node, &request).await,
        };

        // The other voters need certificates before they can elect a leader.
        match by_leader {
            Err(status) if revives && error_of(&status).kind != ErrorKind::PermissionDenied => {
                self.revived(node, &request.csr).map(Response::new).map_err(|error| status_of(&error))
            }
            result => result,
        }
    }

    pub(crate) async fn renew_certificate_for(
        &self,
        request: Request<peer::RenewCertificateForRequest>,
    ) -> Result<Response<peer::RenewCertificateResponse>, Status> {
        let caller = PeerIdentity::of_request(request.extensions()).require_node();
        let voters = self.site.group().status().borrow().voters();
        caller.and_then(|caller| check_voter(caller, &voters)).map_err(|error| status_of(&error))?;
        let malformed = || Error::new(ErrorKind::InvalidInput, "renew a certificate: the request is malformed");
        let request = request.into_inner();
        let node = <[u8; 16]>::try_from(request.node).map_err(|_| status_of(&malformed()))?;
        let request = request.request.ok_or_else(|| status_of(&malformed()))?;
        self.renewed(NodeId::from_bytes(node), &request).await
    }

    pub(crate) async fn get_keyring(
        &self,
        request: Request<peer::GetKeyringRequest>,
    ) -> Result<Response<peer::GetKeyringResponse>, Status> {
        let caller = PeerIdentity::of_request(request.extensions()).require_node();
        let keyring = caller.and_then(|caller| self.keyring_for(caller)).map_err(|error| status_of(&error))?;
        let keys = peer_gossip_keys(&keyring);
        Ok(Response::new(peer::GetKeyringResponse { keys, generation: keyring.generation }))
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::{SiteName, Timestamp};
    use fleet_model::members::record::NodeProfile;

    use super::*;

    #[test]
    fn only_a_node_that_is_known_here_gets_the_gossip_keys() {
        let node = NodeId::generate();
        let profile = NodeProfile {
            name: "robot".to_owned(),
            site: SiteName::default(),
            address: "robot:7000".to_owned(),
            http_address: "robot:8000".to_owned(),
            tags: Vec::new(),
            slots: 1,
            capabilities: Vec::new(),
            version: "0".to_owned(),
        };
        let record = |standing| NodeRecord {
            id: node,
            profile: profile.clone(),
            certificate: None,
            standing,
            joined_at: Timestamp(0),
        };
        let refusal = |record: Option<&NodeRecord>| check_member(node, record).err().map(|error| error.kind);
        assert_eq!(refusal(Some(&record(NodeStanding::Active))), None);
        assert_eq!(refusal(Some(&record(NodeStanding::Removed))), Some(ErrorKind::PermissionDenied));
        assert_eq!(refusal(None), Some(ErrorKind::PermissionDenied), "an empty state");
    }

    #[test]
    fn only_voters_forward_renewals_to_the_leader() {
        let (own, leader) = (NodeId::generate(), NodeId::generate());
        let status = |voters: &[NodeId], leader, serving_term| fleet_replication::Status {
            leader,
            serving_term,
            voter_sets: vec![voters.iter().copied().collect()],
            ..fleet_replication::Status::default()
        };
        assert_eq!(passed_on_to(&status(&[own, leader], Some(leader), None), own), Some(leader));
        assert_eq!(passed_on_to(&status(&[own, leader], Some(own), Some(3)), own), None, "it leads");
        assert_eq!(passed_on_to(&status(&[own, leader], None, None), own), None, "it knows no leader");
        assert_eq!(passed_on_to(&status(&[leader], Some(leader), None), own), None, "only voters may forward");
        assert!(check_voter(own, &[own, leader].into()).is_ok());
        assert_eq!(check_voter(own, &[leader].into()).unwrap_err().kind, ErrorKind::PermissionDenied);
    }
}
