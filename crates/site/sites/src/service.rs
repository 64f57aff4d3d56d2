//! The service for nodes of other sites, and for nodes of this site that use this node's links.

use std::sync::Arc;

use fleet_core::limits::GRPC_MESSAGE_BYTES_MAX;
use fleet_core::{Error, ErrorKind, NodeId};
use fleet_protocol::pb::peer;
use fleet_protocol::rpc::MessageLimits;
use fleet_protocol::status::status_of;
use fleet_store::Payload;
use fleet_trust::caller::PeerIdentity;
use tonic::{Request, Response, Status, Streaming};

use crate::relay::KNOWN_BYTES_MAX;
use crate::{Home, SiteLinks, accept, known_of, message_of, topic_of};

/// Size limit of a gRPC message that contains a message between sites. Frames of a link are shorter, and their decoder
/// checks it.
const MESSAGE_BYTES_MAX: usize = GRPC_MESSAGE_BYTES_MAX + 1_024;

/// The service.
#[derive(Clone)]
pub struct SitesService {
    links: SiteLinks,
    home: Arc<dyn Home>,
}

impl SitesService {
    /// The limits of its messages.
    pub const LIMITS: MessageLimits = MessageLimits { request: MESSAGE_BYTES_MAX, response: KNOWN_BYTES_MAX };

    /// Serves `links` of the site that `home` describes.
    pub fn new(links: SiteLinks, home: Arc<dyn Home>) -> Self {
        Self { links, home }
    }

    /// The caller, if it is a node of this site. Others are refused.
    fn require_own<T>(&self, request: &Request<T>) -> Result<NodeId, Status> {
        let caller = PeerIdentity::of_request(request.extensions()).require_node();
        caller.and_then(|caller| check_own(caller, self.home.is_member(caller))).map_err(|error| status_of(&error))
    }
}

fn check_own(caller: NodeId, is_member: bool) -> Result<NodeId, Error> {
    if is_member {
        return Ok(caller);
    }
    let message = format!("use this site's links: node {caller} does not belong to this site");
    Err(Error::new(ErrorKind::PermissionDenied, message))
}

impl SitesService {
    /// Accepts the link that a node of another site opens.
    pub async fn link(
        &self,
        request: Request<Streaming<peer::SiteFrame>>,
    ) -> Result<Response<crate::OutgoingFrames>, Status> {
        let identity = PeerIdentity::of_request(request.extensions());
        let answers = accept(&self.links, identity, request.into_inner());
        answers.map(Response::new).map_err(|error| status_of(&error))
    }

    /// Sends the message of a node of this site over this node's link.
    pub async fn relay(&self, request: Request<peer::SiteMessage>) -> Result<Response<peer::SiteMessage>, Status> {
        self.require_own(&request)?;
        let message = request.into_inner();
        let answer = async {
            let (site, topic) = topic_of(&message)?;
            let answer = self.links.ask_directly(&site, topic, Payload::from(message.payload)).await?;
            Ok(message_of(&site, topic, answer))
        };
        answer.await.map(Response::new).map_err(|error: Error| status_of(&error))
    }

    /// Answers a message that another node of this site has received over its link.
    pub async fn deliver(&self, request: Request<peer::SiteMessage>) -> Result<Response<peer::SiteMessage>, Status> {
        self.require_own(&request)?;
        let message = request.into_inner();
        let answer = async {
            let (site, topic) = topic_of(&message)?;
            if !self.home.is_leading() {
                return Err(Error::new(ErrorKind::NotLeader, format!("answer site {site}: this node does not lead")));
            }
            let answer = self.links.answer_here(site.clone(), topic, Payload::from(message.payload)).await?;
            Ok(message_of(&site, topic, answer))
        };
        answer.await.map(Response::new).map_err(|error: Error| status_of(&error))
    }

    /// Tells a node of this site what this one knows about other sites.
    pub async fn get_known_sites(
        &self,
        request: Request<peer::GetKnownSitesRequest>,
    ) -> Result<Response<peer::GetKnownSitesResponse>, Status> {
        self.require_own(&request)?;
        Ok(Response::new(known_of(&self.links)))
    }
}
