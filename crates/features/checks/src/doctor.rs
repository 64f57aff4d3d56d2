//! `doctor`: each node checks itself, its connections to every other node, and its links to other sites. The called node
//! collects the results over gRPC. Each result is ok, warn or fail, with the next step.

mod calling;
mod deadline;
pub mod operations;
mod own;
mod pairs;
mod sites;

use std::time::Duration;

use deadline::Deadline;
use fleet_core::{Error, NodeId};
use fleet_membership::{Membership, View};
use fleet_model::members::record::NodeRecord;
use fleet_node::actor_mesh::Links;
use fleet_node::catalog::SiteCatalogSync;
use fleet_protocol::check::Check;
use fleet_protocol::pb::v1;
use fleet_protocol::status::error_of;
use fleet_protocol::tls::CertificateCell;
use fleet_site_access::Site;
use fleet_sites::SiteLinks;
use fleet_trust::identity::Identity;

/// The deadline for another node's checks.
const NODE_CHECKS_TIMEOUT: Duration = Duration::from_secs(4);
/// The time within which all nodes are called.
const ASKED_WITHIN: Duration = Duration::from_secs(4);
/// The programs that jobs may need, with the capability that allows a robot to run them. One program of each row is enough.
const INTERPRETERS: [(&[&str], &str); 4] = [
    if cfg!(windows) { (&["powershell"], "shell:windows") } else { (&["sh"], "shell") },
    (if cfg!(windows) { &["python"] } else { &["python3"] }, "script:python"),
    (&["node"], "script:js"),
    (&["docker", "podman"], "container"),
];

/// The parts of a node that its checks examine.
pub struct Doctor {
    /// The node's identity.
    pub identity: Identity,
    /// Its site.
    pub site: Site,
    /// Its certificate.
    pub certificate: CertificateCell,
    /// Its links, if they were started.
    pub links: Option<Links>,
    /// Whether links are enabled.
    pub links_wanted: bool,
    /// Its membership.
    pub membership: Membership,
    /// Its links to other sites.
    pub other_sites: SiteLinks,
    /// The comparison of its catalog with those of other sites.
    pub catalogs: SiteCatalogSync,
}

impl Doctor {
    /// The checks of this node, then its `further` ones, and unless `local_only` those of the other nodes.
    pub async fn run(&self, local_only: bool, further: impl Future<Output = Vec<Check>>) -> Vec<Check> {
        let view = self.membership.current_view();
        let deadline = Deadline::start();
        let others = async { if local_only { Vec::new() } else { ask_others(&self.site, &view, deadline).await } };
        let further =
            deadline.limit("configuration", "settings, credentials, alerts, backups, services and risks", further);
        let (own, further, others) = tokio::join!(self.own_checks(&view, deadline), further, others);
        let further = further.unwrap_or_else(|late| vec![late]);
        own.into_iter().chain(further).map(|check| check.at(&self.identity.name)).chain(others).collect()
    }

    /// The checks of this node and of its connections, in the order in which they are shown.
    async fn own_checks(&self, view: &View, deadline: Deadline) -> Vec<Check> {
        let (site, own_address) = (&self.site, &self.identity.advertise);
        let sync_time = deadline.limit("disk sync", "a durable write", own::sync_time(site.store()));
        let pairs = deadline.limit("tcp", "connections, clocks and versions", pairs::run(site, &self.membership));
        let (sync_time, clock_rate, pairs) = tokio::join!(sync_time, own::clock_rate(), pairs);
        let sync_time = sync_time.unwrap_or_else(|late| late);

        let mut checks = vec![own::quorum(site, view, self.identity.dev), own::free_space(site.store()), sync_time];
        checks.push(own::certificate(&self.certificate));
        checks.extend(own::addresses(site, view, own_address));
        checks.extend(hold(site));
        checks.push(clock_rate);
        checks.extend(pairs.unwrap_or_else(|late| vec![late]));
        checks.push(own::actor_links(self.links.as_ref(), self.links_wanted, view, site.name()));
        checks.extend(sites::run(site, &self.other_sites, &self.catalogs, own_address));
        checks.extend(own::held_changes(&self.catalogs.catalog().held_back()));
        checks.extend(own::earlier_workflows(&self.catalogs.catalog().workflows(None)));
        // Without the nodes, several of these checks pass because they find nothing.
        let nodes = site.nodes().unwrap_or_else(|error| {
            checks.push(Check::fail("nodes", error.to_string(), "Check the disk of the data directory."));
            Vec::new()
        });
        let profile = nodes.iter().find(|node| node.id == site.group().node()).map(|node| &node.profile);
        let may =
            |capability: &str| profile.is_some_and(|profile| profile.capabilities.iter().any(|has| has == capability));
        checks.extend(INTERPRETERS.map(|(programs, capability)| own::interpreter(programs, may(capability))));
        checks
    }
}

/// The leader's warning while the site starts no jobs after a restore or a recovery.
fn hold(site: &Site) -> Option<Check> {
    site.group().serving_term()?;
    fleet_model::jobs::site(&site.reader().ok()?).ok()?.hold?;
    let next_step = "After a restore, run `fleetctl backup release`. After `site recover`, see `fleetctl status`.";
    Some(Check::warn("hold", "the site starts no jobs", next_step))
}

/// The checks of every other node of the site, in the order of their names.
async fn ask_others(site: &Site, view: &View, deadline: Deadline) -> Vec<Check> {
    // The own checks report a failure.
    let mut others = site.nodes().unwrap_or_default();
    others.retain(|node| node.id != site.group().node());
    others.sort_by(|a, b| a.profile.name.cmp(&b.profile.name));
    let asked = others.into_iter().map(|node| ask(site, node, view, deadline));
    calling::spread(asked.collect(), ASKED_WITHIN).await.concat()
}

async fn ask(site: &Site, node: NodeRecord, view: &View, deadline: Deadline) -> Vec<Check> {
    let name = &node.profile.name;
    if !view.is_active(node.id) {
        let (state, remedy) = match view.get(node.id) {
            Some(member) => (member.state.as_str(), "Restart it or repair its network."),
            None => ("not seen", "Restart it or repair its network. If it has a new address, set its `fleet.seeds`."),
        };
        let next_step = match site.group().status().borrow().leader {
            Some(_) => format!("{remedy} If it is lost permanently: `fleetctl node remove {name}`."),
            None => remedy.to_owned(),
        };
        return vec![Check::warn("answers", format!("not responding ({state})"), &next_step).at(name)];
    }
    let failed = |detail: String, next_step: &str| vec![Check::fail("answers", detail, next_step).at(name)];
    let asking = tokio::time::timeout(NODE_CHECKS_TIMEOUT, ask_active(site, node.id));
    let response = match deadline.limit("answers", "this node", asking).await {
        Ok(response) => response,
        Err(late) => return vec![late.at(name)],
    };
    match response {
        Ok(Ok(checks)) => checks,
        Ok(Err(error)) if pairs::is_refusal(&error) => failed(error.to_string(), pairs::CHECK_CLOCKS),
        Ok(Err(error)) => failed(error.to_string(), pairs::CHECK_CONNECTION),
        Err(_) => failed(format!("timed out after {NODE_CHECKS_TIMEOUT:?}"), "Check the node's load and log."),
    }
}

async fn ask_active(site: &Site, node: NodeId) -> Result<Vec<Check>, Error> {
    let mut client = calling::client(site, node)?;
    let mut request = tonic::Request::new(v1::RunDoctorRequest { local_only: true });
    request.set_timeout(NODE_CHECKS_TIMEOUT);
    let answer = client.run_doctor(request).await.map_err(|status| error_of(&status))?;
    Ok(answer.get_ref().checks.iter().map(Check::from).collect())
}
