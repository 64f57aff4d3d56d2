//! A handshake: reads the client's first message, chooses the protocol, continues on the protocol's runtime, identifies the
//! client, and passes the connection to the protocol's server.
//!
//! Invariants: the protocol determines which certificate is requested, before any is checked. TLS 1.3 only, no resumption.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_protocol::connect::{SILENCE_MAX, SILENCE_WITHIN_SITE_MAX, stop_probes, tune_socket};
use fleet_protocol::cut::CutStream;
use fleet_protocol::tls::{ALPN_ACTORS, ALPN_CLIENT, ALPN_HTTP, ALPN_PEER};
use fleet_trust::access::Protocol;
use fleet_trust::caller::{LatestKey, Origin, PeerIdentity, Remote};
use fleet_trust::verification::Demand;
use rustls::ServerConfig;
use rustls::server::{Accepted, Acceptor};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;
use tokio_rustls::{LazyConfigAcceptor, StartHandshake};

use crate::accept::HandshakeContext;
use crate::metrics::Outcome;
use crate::pending::{Ended, Place};
use crate::stream::{ActorLink, Admission, AdmittedStream};
use crate::{ListenerOptions, Phase, metrics, reached};

/// The longest life of a connection without a valid certificate: enough to join, or to renew the certificate. A connection
/// whose latest API key is still valid gets the same time again.
const UNCERTIFIED_AGE_MAX: Duration = Duration::from_secs(60);

/// The TLS configuration of each protocol.
pub(super) struct Configurations {
    client: Arc<ServerConfig>,
    http: Arc<ServerConfig>,
    peer: Arc<ServerConfig>,
    actors: Arc<ServerConfig>,
}

impl Configurations {
    pub(super) fn new(options: &ListenerOptions) -> Result<Self, Error> {
        let configuration = |demand, alpn| options.trust.server_config(&options.certificate, demand, alpn);
        Ok(Self {
            client: configuration(Demand::Optional, ALPN_CLIENT)?,
            http: configuration(Demand::Optional, ALPN_HTTP)?,
            peer: configuration(Demand::Node, ALPN_PEER)?,
            actors: configuration(Demand::Node, ALPN_ACTORS)?,
        })
    }

    fn of(&self, protocol: Protocol) -> Arc<ServerConfig> {
        Arc::clone(match protocol {
            Protocol::Client => &self.client,
            Protocol::Http => &self.http,
            Protocol::Peer => &self.peer,
            Protocol::Actors => &self.actors,
        })
    }
}

/// The protocol for a client that offers these, in its order of preference. If it offers only unknown ones, the result is the
/// protocol for clients, so that TLS refuses the connection. If it offers none, there is no result. A client that offers `h2`
/// uses gRPC, unless it also offers `http/1.1`, as browsers do.
fn choose<'a>(offered: impl Iterator<Item = &'a [u8]>) -> Option<Protocol> {
    let mut chosen = None;
    for name in offered {
        match name {
            ALPN_HTTP => return Some(Protocol::Http),
            ALPN_PEER => return Some(Protocol::Peer),
            ALPN_ACTORS => return Some(Protocol::Actors),
            _ => chosen = Some(Protocol::Client),
        }
    }
    chosen
}

/// Reads the first message, and continues on the protocol's runtime.
pub(super) async fn begin(shared: Arc<HandshakeContext>, tcp: TcpStream, remote: SocketAddr, mut place: Place) {
    let start = match place.hold(LazyConfigAcceptor::new(Acceptor::default(), tcp)).await {
        Ok(Ok(start)) => start,
        Ok(Err(error)) => return refused(remote, &error),
        Err(ended) => return gave_up(remote, ended),
    };
    let Some(protocol) = start.client_hello().alpn().and_then(choose) else {
        tracing::debug!(%remote, "a client offered no protocol");
        return metrics::handshake_ended(Outcome::NoProtocol);
    };
    let StartHandshake { accepted, io, .. } = start;
    let tcp = match io.into_std() {
        Ok(tcp) => tcp,
        Err(error) => return refused(remote, &error),
    };
    let runtime = match protocol {
        Protocol::Client | Protocol::Http => shared.runtimes.client.clone(),
        Protocol::Peer | Protocol::Actors => shared.runtimes.peer.clone(),
    };
    runtime.spawn(finish(shared, protocol, accepted, tcp, remote, place));
}

async fn finish(
    shared: Arc<HandshakeContext>,
    protocol: Protocol,
    accepted: Accepted,
    tcp: std::net::TcpStream,
    remote: SocketAddr,
    mut place: Place,
) {
    let tcp = match TcpStream::from_std(tcp) {
        Ok(tcp) => tcp,
        Err(error) => return refused(remote, &error),
    };
    let handshake = StartHandshake::from_parts(accepted, tcp).into_stream(shared.configurations.of(protocol));
    let stream = match place.hold(handshake).await {
        Ok(Ok(stream)) => stream,
        Ok(Err(error)) => return refused(remote, &error),
        Err(ended) => return gave_up(remote, ended),
    };
    drop(place);
    metrics::handshakes_pending(shared.pending.count());
    match admit(&shared, protocol, stream, remote) {
        Ok((stream, identity)) => hand_over(&shared, protocol, stream, identity, remote).await,
        Err(error) => {
            tracing::debug!(%remote, protocol = protocol.as_str(), %error, "connection refused");
            metrics::handshake_ended(Outcome::Full);
        }
    }
}

/// Identifies the caller at the other end of `stream`, and counts the connection.
fn admit(
    shared: &HandshakeContext,
    protocol: Protocol,
    stream: TlsStream<TcpStream>,
    remote: SocketAddr,
) -> Result<(AdmittedStream, PeerIdentity), Error> {
    let trust = &shared.options.trust;
    let read = trust.read_client(stream.get_ref().1)?;
    let certificate = read.as_ref().map(|(facts, _, site)| (facts, site.clone()));
    let identity = PeerIdentity::of(certificate, &trust.own_site, shared.options.policy, trust.validity.now())?;
    let shown = read.map(|(facts, voucher, _)| (facts, voucher));
    let failed = |source| Error::new(ErrorKind::Internal, "cannot set the options of a socket").with_source(source);
    tune_socket(stream.get_ref().0, silence_max(protocol, &identity)).map_err(failed)?;
    if matches!((protocol, &identity), (Protocol::Peer, PeerIdentity::OtherSite(..))) {
        stop_probes(stream.get_ref().0).map_err(failed)?;
    }
    let Some(place) = shared.place(protocol) else {
        return Err(Error::new(ErrorKind::ResourceExhausted, format!("connection limit reached for {remote}")));
    };
    let certificate = shown.as_ref().map(|(facts, _)| (facts.serial.clone(), facts.not_after));
    let origin = Origin { address: Some(remote.ip().to_canonical()), certificate };
    let latest_key = LatestKey::default();
    let known = Remote { identity: identity.clone(), origin, latest_key: latest_key.clone() };
    let keys = shared.keys.clone();
    let revocations = shared.options.trust.revocations.clone();
    let phases = shared.phases.clone();
    let age = age_max(&identity);
    let end = async move {
        let revoked = async {
            match shown {
                Some((facts, voucher)) => revocations.revoked(facts, voucher).await,
                None => std::future::pending().await,
            }
        };
        let expired = async {
            match age {
                Some(age) => loop {
                    tokio::time::sleep(age).await;
                    let holder = latest_key.get();
                    if holder.is_none_or(|holder| keys.holder(holder.key.as_str()).is_err()) {
                        break;
                    }
                },
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = revoked => "its certificate was revoked",
            () = reached(Phase::Cut, phases) => "this node is stopping",
            () = expired => "it has no valid certificate or API key",
        }
    };
    Ok((CutStream::new(stream, Admission { remote: known, _place: place }, end), identity))
}

/// How long bytes sent to `identity` may stay unacknowledged. Only nodes of the same site certainly have short delays.
fn silence_max(protocol: Protocol, identity: &PeerIdentity) -> Duration {
    match (protocol, identity) {
        (Protocol::Peer, PeerIdentity::Node(_)) => SILENCE_WITHIN_SITE_MAX,
        _ => SILENCE_MAX,
    }
}

/// The longest life of a connection of `identity`. A node with an expired certificate must reconnect after the renewal, because
/// its identity on this connection does not change.
fn age_max(identity: &PeerIdentity) -> Option<Duration> {
    match identity {
        PeerIdentity::Anonymous | PeerIdentity::ExpiredNode(_) => Some(UNCERTIFIED_AGE_MAX),
        PeerIdentity::Node(_)
        | PeerIdentity::OtherSite(..)
        | PeerIdentity::Admin(_)
        | PeerIdentity::Key(_)
        | PeerIdentity::Job(_)
        | PeerIdentity::Development => None,
    }
}

async fn hand_over(
    shared: &HandshakeContext,
    protocol: Protocol,
    stream: AdmittedStream,
    identity: PeerIdentity,
    remote: SocketAddr,
) {
    tracing::debug!(%remote, protocol = protocol.as_str(), %identity, "connected");
    metrics::handshake_ended(Outcome::Admitted);
    let taken = match (protocol, &identity) {
        (Protocol::Client, _) => shared.takers.client.send(Ok(stream)).await.is_ok(),
        (Protocol::Http, _) => shared.takers.http.send(stream).await.is_ok(),
        (Protocol::Peer, PeerIdentity::OtherSite(..)) => shared.takers.sites.send(Ok(stream)).await.is_ok(),
        (Protocol::Peer, _) => shared.takers.peer.send(Ok(stream)).await.is_ok(),
        (Protocol::Actors, PeerIdentity::Node(node)) => {
            shared.takers.actors.try_send(ActorLink { node: *node, remote, stream: Box::new(stream) }).is_ok()
        }
        (Protocol::Actors, _) => false,
    };
    if !taken {
        tracing::debug!(%remote, protocol = protocol.as_str(), %identity, "no server accepts the connection");
    }
}

fn refused(remote: SocketAddr, error: &std::io::Error) {
    tracing::debug!(%remote, %error, "handshake failed");
    metrics::handshake_ended(Outcome::Refused);
}

fn gave_up(remote: SocketAddr, ended: Ended) {
    tracing::debug!(%remote, ?ended, "handshake aborted");
    metrics::handshake_ended(match ended {
        Ended::TimedOut => Outcome::TimedOut,
        Ended::Evicted => Outcome::Evicted,
    });
}

#[cfg(test)]
mod tests {
    use fleet_core::{NodeId, SiteName};

    use super::*;

    #[test]
    fn the_clients_first_known_protocol_is_chosen() {
        let choose = |names: &[&[u8]]| choose(names.iter().copied());
        assert_eq!(choose(&[ALPN_CLIENT]), Some(Protocol::Client));
        assert_eq!(choose(&[b"x", ALPN_PEER, ALPN_CLIENT]), Some(Protocol::Peer));
        assert_eq!(choose(&[ALPN_ACTORS, ALPN_PEER]), Some(Protocol::Actors));
        assert_eq!(choose(&[b"h3"]), Some(Protocol::Client), "TLS refuses it");
        assert_eq!(choose(&[ALPN_CLIENT, ALPN_HTTP]), Some(Protocol::Http), "it does not use gRPC");
        assert_eq!(choose(&[]), None);
    }

    #[test]
    fn silent_connections_end_sooner_within_a_site() {
        let (near, far) = (NodeId::generate(), SiteName::default());
        let silence = |protocol, identity| silence_max(protocol, &identity);
        assert_eq!(silence(Protocol::Peer, PeerIdentity::Node(near)), SILENCE_WITHIN_SITE_MAX);
        assert_eq!(silence(Protocol::Peer, PeerIdentity::OtherSite(near, far)), SILENCE_MAX, "its delays may be long");
        assert_eq!(silence(Protocol::Actors, PeerIdentity::Node(near)), SILENCE_MAX, "it is probed by the system");
        assert_eq!(silence(Protocol::Client, PeerIdentity::Anonymous), SILENCE_MAX);
    }

    #[test]
    fn connections_without_a_valid_certificate_are_short() {
        let node = NodeId::generate();
        assert_eq!(age_max(&PeerIdentity::Anonymous), Some(UNCERTIFIED_AGE_MAX));
        assert_eq!(age_max(&PeerIdentity::ExpiredNode(node)), Some(UNCERTIFIED_AGE_MAX));
        assert_eq!(age_max(&PeerIdentity::Node(node)), None);
        assert_eq!(age_max(&PeerIdentity::Development), None);
    }
}
