//! The checks of the connections from this node to every other node: TCP, UDP, clocks and versions. Every node runs them, so
//! all pairs are covered. In a large site, only the pairs with a voter are, because all pairs would overload it.
//! These pairs use the connections that are kept open for a change of the leader, so that no voter has hundreds of handshakes.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use fleet_core::{Clock, Error, ErrorKind, NodeId, SystemClock};
use fleet_membership::Membership;
use fleet_protocol::check::{Check, Verdict};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::rpc::Stub;
use fleet_protocol::status::error_of;
use fleet_site_access::nodes::{ONLY_CLOCK, for_called_node};
use fleet_site_access::{Purpose, Site};
use tonic::metadata::MetadataValue;

use super::calling;
use crate::listed;

/// The deadline for another node's response over TCP or UDP.
const PROBE_TIMEOUT: Duration = Duration::from_millis(1_500);
/// The time within which all nodes are called. With the deadline of the last one, it is shorter than that of this node.
const ASKED_WITHIN: Duration = Duration::from_secs(2);
/// A comparison of the clocks with a larger doubt is repeated, milliseconds.
const DOUBT_MS_MAX: u64 = 50;
/// A larger difference of the clocks is confusing in times from two nodes.
const OFFSET_WARN: Duration = Duration::from_millis(500);
/// A larger difference causes errors: certificates seem not yet valid, and writes to the catalog are refused.
const OFFSET_FAIL: Duration = Duration::from_secs(600);
/// The next step for clocks that differ.
pub(super) const SYNCHRONIZE: &str = "Synchronize the wrong clock with a time service. Leases do not depend on it.";
/// The next step for a node that does not respond.
pub(super) const CHECK_CONNECTION: &str = "Check TCP to the nodes' port (default: 7000), in both directions.";
/// The next step for a node that is reached, but refuses or is refused.
pub(super) const CHECK_CLOCKS: &str =
    "A certificate is refused. Check the clocks of both machines, because either can be the wrong one, and their logs.";
/// The largest site in which all pairs are checked.
const ALL_PAIRS_NODES_MAX: usize = 30;
/// Largest number of names in a check.
const NAMES_MAX: usize = 10;

/// The findings about another node.
#[derive(Clone, Debug)]
struct Found {
    name: String,
    /// Whether it responded over UDP.
    udp: bool,
    /// Its response over TCP.
    answer: Option<Answer>,
    /// The reason, if one of the two nodes has refused the other's certificate.
    refusal: Option<String>,
}

#[derive(Clone, Debug)]
struct Answer {
    version: String,
    /// The difference of its clock from this node's, milliseconds.
    offset_ms: i64,
    /// The possible error of that difference.
    doubt_ms: u64,
}

/// Checks the connections to every node of the site that is alive by gossip.
pub(super) async fn run(site: &Site, membership: &Membership) -> Vec<Check> {
    let view = membership.current_view();
    let own = site.group().node();
    let mut others = site.nodes().unwrap_or_default();
    others.retain(|node| node.id != own && view.is_active(node.id));

    let voters = site.group().status().borrow().voters();
    let is_large = others.len() >= ALL_PAIRS_NODES_MAX;
    let asks_only_voters = is_large && !voters.contains(&own);
    let kept_open = is_large.then_some(if asks_only_voters { Purpose::Work } else { Purpose::Group });
    others.retain(|node| !asks_only_voters || voters.contains(&node.id));

    let asked = others.into_iter().map(|node| {
        let address = view.get(node.id).map(|member| member.address);
        look(site, membership, node.id, node.profile.name, address, kept_open)
    });
    let mut found: Vec<Found> = calling::spread(asked.collect(), ASKED_WITHIN).await;
    found.sort_by(|a, b| a.name.cmp(&b.name));

    let mut checks = judge(&found);
    for check in checks.iter_mut().filter(|_| asks_only_voters) {
        check.detail.push_str("; only the voters were asked, because the site is large");
    }
    checks
}

async fn look(
    site: &Site,
    membership: &Membership,
    node: NodeId,
    name: String,
    address: Option<SocketAddr>,
    kept_open: Option<Purpose>,
) -> Found {
    let udp = async {
        match address {
            Some(address) => membership.probe(node, address, PROBE_TIMEOUT).await.is_some(),
            None => false,
        }
    };
    let (udp, tcp) = tokio::join!(udp, tokio::time::timeout(PROBE_TIMEOUT, ask(site, node, kept_open)));
    match tcp {
        Ok(Ok(answer)) => Found { name, udp, answer: Some(answer), refusal: None },
        Ok(Err(error)) if is_refusal(&error) => Found { name, udp, answer: None, refusal: Some(error.to_string()) },
        Ok(Err(_)) | Err(_) => Found { name, udp, answer: None, refusal: None },
    }
}

/// Whether `error` means that the connection works, but a certificate was refused.
pub(super) fn is_refusal(error: &Error) -> bool {
    matches!(error.kind, ErrorKind::Unauthenticated | ErrorKind::PermissionDenied)
}

async fn ask(site: &Site, node: NodeId, kept_open: Option<Purpose>) -> Result<Answer, Error> {
    let mut client = match kept_open {
        Some(purpose) => FleetClient::over(site.peers().channel(node, purpose)?),
        None => calling::client(site, node)?,
    };
    // The first call may include the connection setup.
    let first = measure(&mut client).await?;
    if first.doubt_ms <= DOUBT_MS_MAX { Ok(first) } else { measure(&mut client).await }
}

async fn measure(client: &mut FleetClient) -> Result<Answer, Error> {
    let (sent_at, sent) = (SystemClock.now(), Instant::now());
    let mut request = for_called_node(v1::GetStatusRequest {});
    request.metadata_mut().insert(ONLY_CLOCK, MetadataValue::from_static("1"));
    let status = client.get_status(request).await.map_err(|status| error_of(&status))?.into_inner();
    let half_ms = u64::try_from(sent.elapsed().as_millis() / 2).unwrap_or(u64::MAX);
    let midpoint = i64::try_from(sent_at.0.saturating_add(half_ms)).unwrap_or(i64::MAX);
    let offset_ms = i64::try_from(status.now_ms).unwrap_or(i64::MAX).saturating_sub(midpoint);
    Ok(Answer { version: status.version, offset_ms, doubt_ms: half_ms + 1 })
}

fn judge(found: &[Found]) -> Vec<Check> {
    let udp =
        reached("udp", found, |node| node.udp, "Check UDP to the nodes' port (default: 7000), in both directions.");
    vec![tcp(found), udp, clocks(found), versions(found)]
}

fn tcp(found: &[Found]) -> Check {
    let check = reached("tcp", found, |node| node.answer.is_some(), CHECK_CONNECTION);
    let Some(refusal) = found.iter().find_map(|node| node.refusal.as_ref()) else { return check };

    let is_unreached = |node: &Found| node.answer.is_none() && node.refusal.is_none();
    let next_step = if found.iter().any(is_unreached) {
        format!("{CHECK_CONNECTION} {CHECK_CLOCKS}")
    } else {
        CHECK_CLOCKS.to_owned()
    };
    Check::fail("tcp", format!("{}; {refusal}", check.detail), &next_step)
}

fn reached(name: &str, found: &[Found], answers: impl Fn(&Found) -> bool, next_step: &str) -> Check {
    let silent: Vec<&str> = found.iter().filter(|node| !answers(node)).map(|node| node.name.as_str()).collect();
    if silent.is_empty() {
        return Check::ok(name, format!("{} of {} other nodes respond", found.len(), found.len()));
    }
    Check::fail(name, format!("no response from {}", listed(&silent, NAMES_MAX)), next_step)
}

fn clocks(found: &[Found]) -> Check {
    let name = "clock offset";
    let answers = found.iter().filter_map(|node| node.answer.as_ref().map(|answer| (node, answer)));
    let surely =
        |answer: &Answer| Duration::from_millis(answer.offset_ms.unsigned_abs().saturating_sub(answer.doubt_ms));
    let Some((node, worst)) = answers.max_by_key(|(_, answer)| surely(answer)) else {
        return Check::ok(name, "no other node to compare with");
    };
    let detail = format!("largest offset: {} at {:+} ms (± {})", node.name, worst.offset_ms, worst.doubt_ms);
    Check::new(name, offset_verdict(surely(worst)), detail, SYNCHRONIZE)
}

/// The verdict about two clocks that differ by at least `offset`.
pub(super) fn offset_verdict(offset: Duration) -> Verdict {
    match offset {
        _ if offset > OFFSET_FAIL => Verdict::Fail,
        _ if offset > OFFSET_WARN => Verdict::Warn,
        _ => Verdict::Ok,
    }
}

fn versions(found: &[Found]) -> Check {
    let own = env!("CARGO_PKG_VERSION");
    let versions = found.iter().filter_map(|node| Some((&node.name, &node.answer.as_ref()?.version)));
    let others = versions.filter(|(_, version)| *version != own);
    let others: Vec<String> = others.map(|(name, version)| format!("{name} ({version})")).collect();
    if others.is_empty() {
        return Check::ok("versions", format!("all responding nodes run {own}"));
    }
    let detail = format!("this node runs {own}, others {}", listed(&others, NAMES_MAX));
    Check::warn("versions", detail, "Finish the upgrade: new features start when all nodes are upgraded.")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str, udp: bool, offset_ms: i64, version: &str) -> Found {
        let answer = Answer { version: version.to_owned(), offset_ms, doubt_ms: 5 };
        Found { name: name.to_owned(), udp, answer: Some(answer), refusal: None }
    }

    fn results(found: &[Found]) -> Vec<&'static str> {
        judge(found).into_iter().map(|check| check.verdict.as_str()).collect()
    }

    #[test]
    fn refused_certificate_is_not_blamed_on_the_network() {
        let refusal = Some("it refused our certificate".to_owned());
        let check = tcp(&[Found { answer: None, refusal, ..node("b", true, 0, "") }]);
        assert_eq!(check.detail, "no response from b; it refused our certificate");
        assert_eq!(check.next_step, CHECK_CLOCKS);
    }

    #[test]
    fn each_fault_between_two_nodes_shows_in_its_check() {
        let own = env!("CARGO_PKG_VERSION");
        assert_eq!(results(&[]), ["ok", "ok", "ok", "ok"], "a single node has no faults");
        assert_eq!(results(&[node("b", true, 3, own), node("c", true, -400, own)]), ["ok", "ok", "ok", "ok"]);
        assert_eq!(results(&[node("b", false, 0, own)]), ["ok", "fail", "ok", "ok"]);
        assert_eq!(results(&[node("b", true, -900, own)]), ["ok", "ok", "warn", "ok"]);
        assert_eq!(results(&[node("b", true, 700_000, own), node("c", true, 0, own)]), ["ok", "ok", "fail", "ok"]);
        assert_eq!(results(&[node("b", true, 0, "0.0.0")]), ["ok", "ok", "ok", "warn"]);
        let silent = Found { answer: None, ..node("b", true, 0, own) };
        assert_eq!(results(std::slice::from_ref(&silent)), ["fail", "ok", "ok", "ok"]);
        let check = &judge(&[silent])[0];
        assert!(check.detail.contains("from b") && !check.next_step.is_empty(), "{check:?}");
    }
}
