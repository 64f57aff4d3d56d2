//! `doctor`: each node checks itself, its connections to every other node, and its links to other sites. The called node
//! collects the results over gRPC. Each result is ok, warn or fail, with the next step.

mod own;
mod pairs;
mod sites;

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, NodeId};
use fleet_membership::{Membership, View};
use fleet_node::actor_mesh::Links;
use fleet_node::catalog::SiteCatalogSync;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::status::error_of;
use fleet_protocol::tls::CertificateCell;
use fleet_site_access::Site;
use fleet_site_access::forward::client_of;
use fleet_sites::SiteLinks;
use fleet_store::record::NodeRecord;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, stream};

/// The deadline for another node's checks.
const OTHER_PATIENCE: Duration = Duration::from_secs(4);
/// Nodes that are called concurrently.
const ASKED_AT_ONCE_MAX: usize = 64;
/// The programs that jobs may need, with the capability that allows a robot to run them. One program of each row is enough.
const INTERPRETERS: [(&[&str], &str); 4] = [
    (&["sh"], "shell"),
    (&["python3"], "script:python"),
    (&["node"], "script:js"),
    (&["docker", "podman"], "container"),
];

/// Runs the checks of other crates on this node. The argument is true if another node collects the results.
pub type FurtherChecks = Arc<dyn Fn(bool) -> BoxFuture<'static, Vec<v1::Check>> + Send + Sync>;

/// The data for a node's own checks.
pub(super) struct OwnParts<'a> {
    /// The node's name.
    pub(super) name: &'a str,
    /// Whether its fleet is a development fleet.
    pub(super) is_dev: bool,
    /// Its site.
    pub(super) site: &'a Site,
    /// Its certificate.
    pub(super) certificate: &'a CertificateCell,
    /// Its links, if they were started.
    pub(super) links: Option<&'a Links>,
    /// Whether links are enabled.
    pub(super) links_wanted: bool,
    /// Its membership.
    pub(super) membership: &'a Membership,
    /// Its links to other sites.
    pub(super) other_sites: &'a SiteLinks,
    /// The comparison of its catalog with those of other sites.
    pub(super) catalogs: &'a SiteCatalogSync,
    /// The address that other nodes use for it.
    pub(super) own_address: &'a str,
}

/// Runs the checks of this node and of its connections to every other node.
pub(super) async fn run(parts: OwnParts<'_>) -> Vec<v1::Check> {
    let OwnParts { name, site, certificate, links, links_wanted, membership, .. } = parts;
    let view = membership.current_view();
    let (sync_time, clock_rate, pairs) =
        tokio::join!(own::sync_time(site.store()), own::clock_rate(), pairs::run(site, membership));
    let mut checks = vec![
        own::quorum(site, &view, parts.is_dev),
        own::free_space(site.store()),
        sync_time,
        own::certificate(certificate),
    ];
    checks.extend(own::addresses(site, &view, parts.own_address));
    checks.extend(hold(site));
    checks.push(clock_rate);
    checks.extend(pairs);
    checks.push(own::actor_links(links, links_wanted, &view, site.name()));
    checks.extend(sites::run(site, parts.other_sites, parts.catalogs, parts.own_address));
    let nodes = site.nodes().unwrap_or_default();
    let profile = nodes.iter().find(|node| node.id == site.group().node()).map(|node| &node.profile);
    let may =
        |capability: &str| profile.is_some_and(|profile| profile.capabilities.iter().any(|has| has == capability));
    checks.extend(INTERPRETERS.map(|(programs, capability)| own::interpreter(programs, may(capability))));
    for check in &mut checks {
        name.clone_into(&mut check.node);
    }
    checks
}

/// The leader's warning while the site starts no jobs after a restore or a recovery.
fn hold(site: &Site) -> Option<v1::Check> {
    site.group().serving_term()?;
    fleet_store::state::jobs::site(&site.reader().ok()?).ok()?.hold?;
    let next_step = "After a restore, run `fleetctl backup release`. After `site recover`, see `fleetctl status`.";
    Some(check("hold", "warn", "the site starts no jobs".to_owned(), next_step))
}

/// The checks of every other node of the site, in the order of their names.
pub(super) async fn ask_others(site: &Site, view: &View) -> Vec<v1::Check> {
    let mut others = match site.nodes() {
        Ok(nodes) => nodes,
        Err(error) => return vec![check("nodes", "fail", error.to_string(), "Check the disk of the data directory.")],
    };
    others.retain(|node| node.id != site.group().node());
    others.sort_by(|a, b| a.profile.name.cmp(&b.profile.name));
    let asked = others.into_iter().map(|node| ask(site, node, view));
    stream::iter(asked).buffered(ASKED_AT_ONCE_MAX).collect::<Vec<_>>().await.concat()
}

async fn ask(site: &Site, node: NodeRecord, view: &View) -> Vec<v1::Check> {
    let unanswered = |result, detail, next_step: &str| {
        let mut check = check("answers", result, detail, next_step);
        node.profile.name.clone_into(&mut check.node);
        vec![check]
    };
    if !view.is_active(node.id) {
        let (state, remedy) = match view.get(node.id) {
            Some(member) => (member.state.as_str(), "Restart it or repair its network."),
            None => ("not seen", "Restart it or repair its network. If it has a new address, set its `fleet.seeds`."),
        };
        let next_step = match site.group().status().borrow().leader {
            Some(_) => format!("{remedy} If it is lost permanently: `fleetctl node remove {}`.", node.profile.name),
            None => remedy.to_owned(),
        };
        return unanswered("warn", format!("not responding ({state})"), &next_step);
    }
    match tokio::time::timeout(OTHER_PATIENCE, ask_active(site, node.id)).await {
        Ok(Ok(checks)) => checks,
        Ok(Err(error)) => unanswered("fail", error.to_string(), "Check 7000/tcp between the nodes, and its log."),
        Err(_) => unanswered("fail", format!("timed out after {OTHER_PATIENCE:?}"), "Check the node's load and log."),
    }
}

async fn ask_active(site: &Site, node: NodeId) -> Result<Vec<v1::Check>, Error> {
    let mut client: FleetClient = client_of(site, node)?;
    let mut request = tonic::Request::new(v1::RunDoctorRequest { local_only: true });
    request.set_timeout(OTHER_PATIENCE);
    let answer = client.run_doctor(request).await.map_err(|status| error_of(&status))?;
    Ok(answer.into_inner().checks)
}

fn check(name: &str, result: &str, detail: String, next_step: &str) -> v1::Check {
    v1::Check {
        name: name.to_owned(),
        node: String::new(),
        result: result.to_owned(),
        detail,
        next_step: if result == "ok" { String::new() } else { next_step.to_owned() },
    }
}
