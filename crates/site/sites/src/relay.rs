//! Forwards messages within the site: to the node with the link, and from that node to the leader.

use std::time::Duration;

use fleet_core::limits::GRPC_MESSAGE_BYTES_MAX;
use fleet_core::{Error, ErrorKind, GroupId, NodeId, SiteName, Timestamp};
use fleet_model::sites::SITES_MAX;
use fleet_node::ports::SiteTopic;
use fleet_node::site_link::{FRAME_BYTES_MAX, Frame, SiteReport};
use fleet_protocol::pb::peer::sites_client::SitesClient;
use fleet_protocol::pb::peer::{GetKnownSitesRequest, GetKnownSitesResponse, KnownSite, SiteMessage, SiteMessageTopic};
use fleet_protocol::status::error_of;
use fleet_site_access::{Peers, Purpose};
use fleet_store::Payload;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tonic::Request;

use super::links::SiteLinks;
use super::table::Holder;

/// The deadline for the other node. It is longer than that of a call over the link.
const RELAY_TIMEOUT: Duration = Duration::from_secs(305);
/// The deadline for a node's list of known sites.
const KNOWN_TIMEOUT: Duration = Duration::from_secs(5);
/// The size limit of that list, bytes: each site may have a report of the largest size.
pub(super) const KNOWN_BYTES_MAX: usize = 2 * SITES_MAX * FRAME_BYTES_MAX;
/// Bytes of a gRPC message around a message between sites.
const MESSAGE_BYTES_MAX: usize = GRPC_MESSAGE_BYTES_MAX + 1_024;

/// What another node of this site knows from its links.
pub struct Told {
    /// Group, last contact and report of each site.
    pub(super) sites: Vec<(SiteName, GroupId, Timestamp, SiteReport)>,
    pub(super) holder: Holder,
    /// Whether another site has dialled this one.
    pub(super) is_reachable: bool,
}

/// Calls other nodes of this site: over gRPC in the daemon, directly in tests.
pub trait Within: Send + Sync + 'static {
    /// Makes `holder` call `site` over its link.
    fn relay(
        &self,
        holder: NodeId,
        site: SiteName,
        topic: SiteTopic,
        message: Payload,
    ) -> BoxFuture<'static, Result<Payload, Error>>;

    /// Makes `leader` respond to a request of `from`.
    fn deliver(
        &self,
        leader: NodeId,
        from: SiteName,
        topic: SiteTopic,
        message: Payload,
    ) -> BoxFuture<'static, Result<Payload, Error>>;

    /// The data of `holder` about the sites that it has links to.
    fn known(&self, holder: NodeId) -> BoxFuture<'static, Result<Told, Error>>;
}

impl Within for Peers {
    fn relay(
        &self,
        holder: NodeId,
        site: SiteName,
        topic: SiteTopic,
        message: Payload,
    ) -> BoxFuture<'static, Result<Payload, Error>> {
        pass(client(self, holder), Way::ToHolder, request(&site, topic, message)).boxed()
    }

    fn deliver(
        &self,
        leader: NodeId,
        from: SiteName,
        topic: SiteTopic,
        message: Payload,
    ) -> BoxFuture<'static, Result<Payload, Error>> {
        pass(client(self, leader), Way::ToLeader, request(&from, topic, message)).boxed()
    }

    fn known(&self, holder: NodeId) -> BoxFuture<'static, Result<Told, Error>> {
        let client = client(self, holder);
        async move {
            let mut request = Request::new(GetKnownSitesRequest {});
            request.set_timeout(KNOWN_TIMEOUT);
            let answer = client?.get_known_sites(request).await.map_err(|status| error_of(&status))?;
            told(answer.get_ref())
        }
        .boxed()
    }
}

/// The direction of a message within the site.
enum Way {
    /// Outgoing: to the node with the link.
    ToHolder,
    /// Incoming: to the leader, which responds.
    ToLeader,
}

async fn pass(client: Result<SitesClient, Error>, way: Way, request: Request<SiteMessage>) -> Result<Payload, Error> {
    let mut client = client?;
    let answer = match way {
        Way::ToHolder => client.relay(request).await,
        Way::ToLeader => client.deliver(request).await,
    };
    answer.map(|answer| Payload::from(answer.into_inner().payload)).map_err(|status| error_of(&status))
}

fn client(peers: &Peers, node: NodeId) -> Result<SitesClient, Error> {
    let channel = peers.channel(node, Purpose::Forward)?;
    Ok(SitesClient::new(channel)
        .max_decoding_message_size(KNOWN_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX))
}

fn request(site: &SiteName, topic: SiteTopic, message: Payload) -> Request<SiteMessage> {
    let mut request = Request::new(message_of(site, topic, message));
    request.set_timeout(RELAY_TIMEOUT);
    request
}

/// The form of a message within the site.
pub(crate) fn message_of(site: &SiteName, topic: SiteTopic, message: Payload) -> SiteMessage {
    let topic = match topic {
        SiteTopic::Courier => SiteMessageTopic::Courier,
        SiteTopic::Catalog => SiteMessageTopic::Catalog,
        SiteTopic::Client => SiteMessageTopic::Client,
        SiteTopic::Registry => SiteMessageTopic::Registry,
        SiteTopic::Hub => SiteMessageTopic::Hub,
        SiteTopic::Tunnel => SiteMessageTopic::Tunnel,
    };
    SiteMessage { site: site.to_string(), topic: topic.into(), payload: message.0.into() }
}

/// The site and the topic of a message.
///
/// # Errors
/// `InvalidInput` if it is malformed.
pub(crate) fn topic_of(message: &SiteMessage) -> Result<(SiteName, SiteTopic), Error> {
    let malformed = |what: &str| Error::new(ErrorKind::InvalidInput, format!("read a message between sites: {what}"));
    let site = message.site.parse().map_err(|_| malformed("the site's name is malformed"))?;
    let topic = match message.topic() {
        SiteMessageTopic::Courier => SiteTopic::Courier,
        SiteMessageTopic::Catalog => SiteTopic::Catalog,
        SiteMessageTopic::Client => SiteTopic::Client,
        SiteMessageTopic::Registry => SiteTopic::Registry,
        SiteMessageTopic::Hub => SiteTopic::Hub,
        SiteMessageTopic::Tunnel => SiteTopic::Tunnel,
        SiteMessageTopic::Unspecified => return Err(malformed("its topic is unknown")),
    };
    Ok((site, topic))
}

/// The known sites of `links` as a message.
pub(crate) fn known_of(links: &SiteLinks) -> GetKnownSitesResponse {
    let linked = links.linked();
    let unreached = links.tunnels().problems.keys().map(ToString::to_string).collect();
    let table = links.table();
    let describe = |site: &SiteName, hubs: &[SiteName]| {
        let heard = table.heard.0.get(site)?;
        Some(KnownSite {
            site: site.to_string(),
            group: heard.group.as_bytes().to_vec(),
            heard_at_ms: heard.heard_at.0,
            // The report arrived in a frame, so it fits one.
            report: Frame::Report(SiteReport::clone(&heard.report)).encode().ok()?.into(),
            hubs: hubs.iter().map(ToString::to_string).collect(),
        })
    };

    let mut routes = table.own_routes();
    routes.retain(|site, _| linked.binary_search(site).is_err());
    GetKnownSitesResponse {
        sites: linked.iter().filter_map(|site| describe(site, &[])).collect(),
        distant: routes.iter().filter_map(|(site, hubs)| describe(site, hubs)).collect(),
        unreached,
        reachable: table.reachable.contains(links.own()),
        unregistered: routes
            .keys()
            .filter(|site| !table.heard.0.contains_key(*site))
            .map(ToString::to_string)
            .collect(),
    }
}

fn told(response: &GetKnownSitesResponse) -> Result<Told, Error> {
    let malformed = || Error::new(ErrorKind::InvalidInput, "read a node's list of known sites");
    let name = |text: &String| text.parse::<SiteName>().map_err(|_| malformed());
    let unregistered = response.unregistered.iter().map(name).collect::<Result<_, _>>()?;
    let unreached = response.unreached.iter().map(name).collect::<Result<_, _>>()?;
    let holder = Holder { unregistered, unreached, ..Holder::default() };
    let mut told = Told { sites: Vec::new(), holder, is_reachable: response.reachable };
    for known in response.sites.iter().chain(&response.distant) {
        let site = name(&known.site)?;
        if known.hubs.is_empty() {
            told.holder.linked.insert(site.clone());
        } else {
            told.holder.routes.insert(site.clone(), known.hubs.iter().map(name).collect::<Result<_, _>>()?);
        }
        let group = GroupId::from_slice(&known.group).ok_or_else(malformed)?;
        told.sites.push((site, group, Timestamp(known.heard_at_ms), SiteReport::decode(&known.report)?));
    }
    Ok(told)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_within_the_site_keeps_site_and_topic() {
        let site: SiteName = "south".parse().unwrap();
        for topic in [SiteTopic::Courier, SiteTopic::Catalog, SiteTopic::Client] {
            let message = message_of(&site, topic, Payload::from("x"));
            assert_eq!(topic_of(&message).unwrap(), (site.clone(), topic));
        }
        assert!(topic_of(&SiteMessage::default()).is_err());
    }
}
