//! Fixtures for the tests of features: a site with one voter, on a store in memory. Not part of any release.
//!
//! The site has the real log and state machine, but no actors and no open port. So it stores jobs, and never runs them.

use std::sync::Arc;

use fleet_core::site_clock::SiteClock;
use fleet_core::timing::Timing;
use fleet_core::{Digest, Error, ErrorKind, FleetId, GroupId, NodeId, SiteName, SystemClock, WorkflowName};
use fleet_fixtures::{Fleet, cell, soon};
use fleet_model::command::{Action, COMMAND_VERSION};
use fleet_model::jobs::record::{Authorship, JobSpec};
use fleet_model::members::command::NodeAdmission;
use fleet_model::members::record::NodeProfile;
use fleet_model::site::record::Founding;
use fleet_protocol::{PeerDialer, Revocations, ValidityClock};
use fleet_replication::{Group, GroupConfig, TimeConfig};
use fleet_site_access::{NetworkPort, Peers, Site};
use fleet_store::Store;
use tokio::runtime::Handle;

/// The name of the site's only node.
pub const NODE_NAME: &str = "alpha";
/// The definition of each [`job_spec`].
pub const DEFINITION: &str = "{}";

/// A new site with the default name. Its only node leads, and it accepts all commands of this release.
pub async fn site() -> Site {
    let store = Store::in_memory().expect("the store opens");
    let node = store.node_id();
    let peers = peers(node);
    let config = GroupConfig {
        store: store.clone(),
        group: GroupId::generate(),
        epoch: 1,
        timing: Timing::LAN,
        clock: SiteClock::on(Arc::new(SystemClock)),
        time: TimeConfig::default(),
        network: Arc::new(NetworkPort::new(peers.clone())),
        apply_commands: fleet_model::fsm::apply,
    };
    let group = Group::open(config).await.expect("the group opens");
    group.found().await.expect("the group is new");
    soon(group.status().wait_for(|status| status.serving_term.is_some())).await.expect("the group runs");

    let name = SiteName::default();
    let founding =
        Founding { fleet: FleetId::generate(), site: name.clone(), group: group.id(), founder: node, dev: false };
    let admission = NodeAdmission { node, profile: profile(), certificate: None, replaces: None };
    let site = Site::new(group, store, peers, name.as_str());
    let gate = Action::Gate { version: COMMAND_VERSION };
    for action in [Action::Found(founding), gate, Action::PutNode(Box::new(admission))] {
        site.propose(action).await.expect("a new site accepts its first entries");
    }
    site
}

/// The connections of `node`. They know no address, so nothing is dialed.
fn peers(node: NodeId) -> Peers {
    let fleet = Fleet::found();
    let certificate = cell(|request| fleet.authority.issue_node(request, node, fleet.now).expect("the root signs"));
    let root = fleet.authority.root().clone();
    Peers::new(PeerDialer::new(root, certificate, Revocations::new(), ValidityClock::system()), Handle::current())
}

fn profile() -> NodeProfile {
    NodeProfile {
        name: NODE_NAME.to_owned(),
        site: SiteName::default(),
        address: "alpha.invalid:7000".to_owned(),
        http_address: "alpha.invalid:8000".to_owned(),
        tags: Vec::new(),
        slots: 0,
        capabilities: Vec::new(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
    }
}

/// A job of the workflow `shop/order:1.0.0` that needs nothing.
pub fn job_spec() -> JobSpec {
    JobSpec {
        workflow: WorkflowName { namespace: "shop".to_owned(), name: "order".to_owned(), version: "1.0.0".to_owned() },
        definition: Digest::of(DEFINITION.as_bytes()),
        interpreter: 1,
        site: SiteName::default(),
        tags: Vec::new(),
        capabilities: Vec::new(),
        lost_max: 5,
        finish_within_ms: None,
        retry_of: None,
        principal: Authorship::Unrecorded,
    }
}

/// Panics unless `result` is an error of this `kind`, with `part` in its message. Returns the error.
#[track_caller]
pub fn assert_refused<T>(result: Result<T, Error>, kind: ErrorKind, part: &str) -> Error {
    let Err(error) = result else { panic!("accepted, but expected {kind}: {part}") };
    assert!(
        error.kind == kind && error.message.contains(part),
        "expected {kind}: {part}\nfound {}: {error}",
        error.kind
    );
    error
}
