//! Forwards requests to the leader, at most once, over the connection between the nodes. Deadlines, retries and errors of
//! forwarded requests are the same for all services.

use std::time::Duration;

use fleet_core::{Error, ErrorKind, NodeId};
use fleet_protocol::methods::Method;
use fleet_protocol::rpc::{Stub, Unary};
use fleet_protocol::status::status_of;
use fleet_replication::Status;
use fleet_trust::caller::PeerIdentity;
use fleet_trust::principal::Requester;
use fleet_trust::sender::Sender;
use futures_util::future::{Either, select};
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::transport::Channel;
use tonic::{Extensions, Request, Response};

use crate::{Purpose, Site, check_gate};

/// Marks a request that a node forwarded for a client, so that it is forwarded only once.
const FORWARDED: &str = "fleet-forwarded";
/// The deadline of a forwarded request, unless the client's own deadline is sooner.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(10);
/// The retry delay under an old leader. It exceeds the deadlines of clients, so they report the refusal at once.
const UPGRADE_RETRY_AFTER: Duration = Duration::from_secs(5 * 60);
/// The header with the caller's deadline.
pub const TIMEOUT_HEADER: &str = "grpc-timeout";

/// The node that answers a request.
pub enum Place {
    /// This node: it leads and serves.
    Here,
    /// The leader, over this channel.
    There(NodeId, Channel),
}

/// Whether another node forwarded this request. A client that pretends this only loses the help of this node.
fn is_forwarded(metadata: &MetadataMap) -> bool {
    metadata.contains_key(FORWARDED)
}

/// Whether the leader must verify the caller of the request itself.
fn is_proven(extensions: &Extensions) -> bool {
    extensions.get::<Method>().is_some_and(|method| method.rules().is_proven)
}

/// The node that answers `request`.
///
/// # Errors
/// `Unavailable` if no leader is known, `NotLeader` if the request was forwarded already, `Internal` if nodes may not call the
/// method.
pub fn place<T>(site: &Site, request: &Request<T>) -> Result<Place, Error> {
    place_of(site, request.metadata(), request.extensions())
}

fn place_of(site: &Site, metadata: &MetadataMap, extensions: &Extensions) -> Result<Place, Error> {
    check_method(extensions.get())?;
    if site.group().serving_term().is_some() {
        return Ok(Place::Here);
    }
    let no_leader = || {
        Error::new(ErrorKind::Unavailable, format!("site {} has no leader", site.name()))
            .with_retry_after(Duration::from_millis(200))
            .with_next_step(
                "A leader is elected within about a second; if not, too few voters are up: run `fleetctl doctor`.",
            )
    };
    let leader = site.other_leader().ok_or_else(no_leader)?;
    let only_there = |why: &str| {
        let address = site.peers().address(leader).unwrap_or_default();
        let error = Error::new(ErrorKind::NotLeader, format!("{why}: this node is not the leader"));
        Err(error.with_retry_after(Duration::from_millis(100)).with_leader_hint(address))
    };
    if is_forwarded(metadata) {
        return only_there("cannot answer a forwarded request");
    }
    if is_proven(extensions) && matches!(PeerIdentity::of_request(extensions), PeerIdentity::Admin(_)) {
        return only_there("cannot prove to the leader who owns the certificate");
    }
    Ok(Place::There(leader, site.peers().channel(leader, Purpose::Forward)?))
}

/// Refuses a method that the leader would refuse from a node. The leader checks this too: otherwise a missing flag would show
/// only when a client calls another node.
fn check_method(method: Option<&Method>) -> Result<(), Error> {
    match method {
        Some(method) if !method.rules().by_nodes => {
            let message = format!("forward {}: its row in `fleet_protocol::methods` lacks `by_nodes`", method.path());
            Err(Error::new(ErrorKind::Internal, message))
        }
        Some(_) | None => Ok(()),
    }
}

/// The forwarded form of `request`: its message, with a deadline that is not later than the client's. If the leader must verify
/// the caller itself, it includes the caller's API key. It names the [`Requester`] and the [`Sender`] in the extensions of `request`.
pub fn passed_on<T>(request: Request<T>) -> Request<T> {
    let (metadata, extensions, message) = request.into_parts();
    Request::from_parts(onward_headers(&metadata, &extensions), Extensions::new(), message)
}

fn onward_headers(metadata: &MetadataMap, extensions: &Extensions) -> MetadataMap {
    let caller = is_proven(extensions).then(|| PeerIdentity::of_request(extensions));
    let left = metadata.get(TIMEOUT_HEADER).and_then(|value| parse_timeout(value.to_str().ok()?));
    let mut onward = Request::new(());
    if let Some(requester) = extensions.get::<Requester>() {
        requester.pass_on(onward.metadata_mut());
    }
    if let Some(sender) = extensions.get::<Sender>() {
        sender.pass_on(onward.metadata_mut());
    }
    onward.metadata_mut().insert(FORWARDED, MetadataValue::from_static("1"));
    if let Some(PeerIdentity::Key(holder)) = caller
        && let Ok(key) = holder.key.header()
    {
        onward.metadata_mut().insert("authorization", key);
    }
    onward.set_timeout(left.map_or(FORWARD_TIMEOUT, |left| left.min(FORWARD_TIMEOUT)));
    onward.into_parts().0
}

/// The sender of a `request` that changes `objects` of this site. The request then also names it to the leader.
///
/// # Errors
/// `PermissionDenied` for a client of a site that this one does not trust.
pub fn trusted_sender<T>(request: &mut Request<T>, objects: &str) -> Result<Sender, tonic::Status> {
    let sender = Sender::of(request.extensions(), request.metadata());
    if sender.is_untrusted {
        let message = format!("cannot change {objects}: this site does not trust yours");
        return Err(status_of(&Error::new(ErrorKind::PermissionDenied, message)));
    }
    request.extensions_mut().insert(sender.clone());
    Ok(sender)
}

/// Parses a timeout in the format of gRPC: at most eight digits and a unit.
pub fn parse_timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    if digits.len() > 8 || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let count: u64 = digits.parse().ok()?;
    match unit {
        "H" => Some(Duration::from_secs(count * 3_600)),
        "M" => Some(Duration::from_secs(count * 60)),
        "S" => Some(Duration::from_secs(count)),
        "m" => Some(Duration::from_millis(count)),
        "u" => Some(Duration::from_micros(count)),
        "n" => Some(Duration::from_nanos(count)),
        _ => None,
    }
}

/// A field of a request that a leader of the previous release would drop, so that it would do something else than the caller
/// asked. A field that programs add to ordinary requests must not be one, because those must work during an upgrade.
pub struct NewField<Req> {
    /// Whether a request sets it.
    pub is_set: fn(&Req) -> bool,
    /// The version of commands that introduced it.
    pub version: u32,
    /// What a program with that version can do, for the refusal.
    pub can: &'static str,
}

/// Handles `request` here with `local`, or forwards it to the leader as a call of `rpc`.
///
/// # Errors
/// As [`place`], and as the leader returned; `Unavailable` if another node leads before it replied.
pub async fn answer<Req, Res, Local>(
    site: &Site,
    request: Request<Req>,
    local: impl FnOnce(Req) -> Local,
    rpc: Unary<Req, Res>,
) -> Result<Response<Res>, tonic::Status>
where
    Local: Future<Output = Result<Res, Error>>,
{
    answer_with_new_fields(site, request, local, rpc, &[]).await
}

/// Like [`answer`], for a request that may set one of the `new_fields`.
///
/// # Errors
/// As [`answer`]; also `Unavailable` if the leader may be too old for a field that the request sets.
pub async fn answer_with_new_fields<Req, Res, Local>(
    site: &Site,
    request: Request<Req>,
    local: impl FnOnce(Req) -> Local,
    rpc: Unary<Req, Res>,
    new_fields: &[NewField<Req>],
) -> Result<Response<Res>, tonic::Status>
where
    Local: Future<Output = Result<Res, Error>>,
{
    match place(site, &request).map_err(|error| status_of(&error))? {
        Place::Here => local(request.into_inner()).await.map(Response::new).map_err(|error| status_of(&error)),
        Place::There(leader, channel) => {
            check_fields(site, leader, request.get_ref(), new_fields).map_err(|error| status_of(&error))?;

            let reply = rpc.call(&Stub::over(channel), passed_on(request));
            match select(reply, Box::pin(leads_no_more(site, leader))).await {
                Either::Left((Ok(response), _)) => Ok(response),
                Either::Left((Err(status), _)) => Err(logged(leader, status)),
                Either::Right(_) => Err(logged(leader, status_of(&unknown_outcome(site)))),
            }
        }
    }
}

/// Like [`answer`], for a request that every node with a copy of the state handles itself.
///
/// # Errors
/// As [`answer`].
pub async fn answer_from_copy<Req, Res, Local>(
    site: &Site,
    request: Request<Req>,
    local: impl FnOnce(Req) -> Local,
    rpc: Unary<Req, Res>,
) -> Result<Response<Res>, tonic::Status>
where
    Local: Future<Output = Result<Res, Error>>,
{
    if !site.group().has_copy() {
        return answer(site, request, local, rpc).await;
    }
    local(request.into_inner()).await.map(Response::new).map_err(|error| status_of(&error))
}

/// Refuses a `message` that sets one of the `new_fields`, if the `leader` may not know it.
fn check_fields<Req>(site: &Site, leader: NodeId, message: &Req, new_fields: &[NewField<Req>]) -> Result<(), Error> {
    let newest = new_fields.iter().filter(|field| (field.is_set)(message)).max_by_key(|field| field.version);
    let Some(&NewField { version, can, .. }) = newest else { return Ok(()) };

    // Such a leader decides itself: this node's gate may be stale, and some fields need no other node.
    if site.group().command_version_of(leader).is_some_and(|known| known >= version) {
        return Ok(());
    }

    check_upgraded(site, version, can, "accept the request")
}

/// Like [`check_gate`], at a node that may forward the request.
///
/// # Errors
/// `Unavailable` if a node may not know `version`.
pub fn check_upgraded(site: &Site, version: u32, can: &str, operation: &str) -> Result<(), Error> {
    check_gate(&site.reader()?, version, can, operation).map_err(|refusal| {
        let of_leader = site.other_leader().and_then(|leader| site.group().command_version_of(leader));
        with_upgrade_delay(refusal, of_leader, version)
    })
}

/// Only an old leader proves that waiting is useless. Otherwise the gate may be about to rise.
fn with_upgrade_delay(refusal: Error, of_leader: Option<u32>, needed: u32) -> Error {
    if of_leader.is_some_and(|known| known < needed) { refusal.with_retry_after(UPGRADE_RETRY_AFTER) } else { refusal }
}

fn logged(leader: NodeId, status: tonic::Status) -> tonic::Status {
    tracing::debug!(%leader, %status, "forwarded request failed");
    status
}

/// Waits until another node than `asked` leads. The old leader may still execute the request, but its reply may never arrive.
async fn leads_no_more(site: &Site, asked: NodeId) {
    let mut status = site.group().status();
    if status.wait_for(|status| has_other_leader(status, asked)).await.is_err() {
        // The group has stopped, and its calls end with it.
        std::future::pending::<()>().await;
    }
}

fn has_other_leader(status: &Status, asked: NodeId) -> bool {
    status.serving_term.is_some() || status.leader.is_some_and(|leader| leader != asked)
}

/// The error for a request to a leader that was replaced. `Unavailable` lets the caller repeat it if that is safe.
fn unknown_outcome(site: &Site) -> Error {
    let message =
        format!("site {} has a new leader; the previous one may or may not have executed the request", site.name());
    Error::new(ErrorKind::Unavailable, message).with_next_step("Check whether the change was made, then try again.")
}

/// A client of a service of `node`.
///
/// # Errors
/// `Unavailable` if the node's address is not known.
pub fn client_of<Client: Stub>(site: &Site, node: NodeId) -> Result<Client, Error> {
    Ok(Client::over(site.peers().channel(node, Purpose::Forward)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_leader_ends_the_wait() {
        let [asked, next] = [NodeId::generate(), NodeId::generate()];
        let led_by = |leader| Status { leader, ..Status::default() };
        assert!(!has_other_leader(&led_by(Some(asked)), asked));
        assert!(!has_other_leader(&led_by(None), asked), "there is no other node to call");
        assert!(has_other_leader(&led_by(Some(next)), asked));
        let serving = Status { serving_term: Some(7), ..led_by(None) };
        assert!(has_other_leader(&serving, asked), "this node leads");
    }

    #[test]
    fn method_closed_to_nodes_is_not_forwarded() {
        assert!(check_method(Some(&Method::FleetSubmit)).is_ok());
        assert_eq!(check_method(Some(&Method::FleetRemoveSite)).unwrap_err().kind, ErrorKind::Internal);
    }

    fn onward(timeout: Option<Duration>) -> Option<Duration> {
        let mut request = Request::new(());
        if let Some(timeout) = timeout {
            request.set_timeout(timeout);
        }
        let passed = passed_on(request);
        assert!(passed.metadata().contains_key(FORWARDED));
        parse_timeout(passed.metadata().get(TIMEOUT_HEADER)?.to_str().ok()?)
    }

    #[test]
    fn forwarded_deadline_is_at_most_the_clients() {
        assert_eq!(onward(Some(Duration::from_millis(1_500))), Some(Duration::from_millis(1_500)));
        assert_eq!(onward(Some(Duration::from_secs(600))), Some(FORWARD_TIMEOUT));
        assert_eq!(onward(None), Some(FORWARD_TIMEOUT));
    }

    #[test]
    fn timeouts_are_read_as_grpc_writes_them() {
        let read = [("2H", 7_200_000), ("3M", 180_000), ("4S", 4_000), ("5m", 5), ("6000u", 6), ("7000000n", 7)];
        for (text, millis) in read {
            assert_eq!(parse_timeout(text), Some(Duration::from_millis(millis)), "{text}");
        }
        for text in ["", "S", "5", "5x", "-5S", "123456789S", "5µ"] {
            assert_eq!(parse_timeout(text), None, "{text}");
        }
    }

    #[test]
    fn only_an_old_leader_ends_the_retries() {
        let delay =
            |of_leader| with_upgrade_delay(Error::new(ErrorKind::Unavailable, "old"), of_leader, 19).retry_after;
        assert_eq!([Some(18), Some(19), None].map(delay), [Some(UPGRADE_RETRY_AFTER), None, None]);
    }
}
