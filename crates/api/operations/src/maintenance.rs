//! Maintenance: pauses and versions of all sites, and work on single nodes.

mod nodes;
mod sites;

use fleet_protocol::methods::Method;

use crate::operation::Operation;
use crate::operation::Verb::{Get, Post};

#[rustfmt::skip]
pub(super) fn operations() -> Vec<Operation> {
    vec![
        at_all_sites(Operation::new("maintenance status", Method::MaintenanceGetPause, (Get, "/maintenance"), "Show which sites are paused", sites::status)),
        at_all_sites(Operation::new("maintenance enable", Method::MaintenanceStartPause, (Post, "/maintenance/enable"), "Start no jobs until a time", sites::enable)),
        at_all_sites(Operation::new("maintenance disable", Method::MaintenanceEndPause, (Post, "/maintenance/disable"), "End the pause", sites::disable)),
        at_all_sites(Operation::new("version", Method::MaintenanceGetCommandVersions, (Get, "/versions"), "List the versions of all nodes", sites::versions)),
        Operation::new("node wait", Method::MaintenanceGetNodeLoad, (Get, "/nodes/{node}/wait"), "Wait until a node runs no jobs", nodes::wait),
        Operation::new("node verify", Method::MaintenanceGetNodeChecks, (Get, "/nodes/{node}/verify"), "Fail unless a node is up, healthy, caught up and connected", nodes::verify),
        Operation::new("node restart", Method::MaintenanceRestartNode, (Post, "/nodes/{node}/restart"), "Begin the graceful restart of a node; `node verify` waits for its end", nodes::restart),
        Operation::new("node isolate", Method::MaintenanceIsolateNode, (Post, "/nodes/{node}/isolate"), "Move the jobs of a node at once, and take leadership and vote from it", nodes::isolate),
        Operation::new("store status", Method::MaintenanceGetNodeProcess, (Get, "/stores"), "Show the size of each node's store", nodes::stores),
        Operation::new("store compact", Method::MaintenanceRestartNode, (Post, "/nodes/{node}/compact"), "Begin a restart of a node that shrinks its store", nodes::compact),
    ]
}

fn at_all_sites(mut operation: Operation) -> Operation {
    operation.input["properties"]["site"]["description"] = "The only site to call. The default is all sites.".into();
    operation
}
