//! Maintenance: pauses and versions of all sites, and work on single nodes.

pub mod nodes;
pub mod sites;

use crate::declaration::operations;

operations! {
    /// Show which sites are paused
    MAINTENANCE_STATUS: crate::Nothing => crate::views::maintenance::Pauses = "maintenance status", MaintenanceGetPause, Get "/maintenance", sites::status, at_all_sites;
    /// Start no jobs until a time
    MAINTENANCE_ENABLE: sites::Enable => crate::views::maintenance::Pauses = "maintenance enable", MaintenanceStartPause, Post "/maintenance/enable", sites::enable, at_all_sites;
    /// End the pause
    MAINTENANCE_DISABLE: crate::Nothing => crate::views::maintenance::Pauses = "maintenance disable", MaintenanceEndPause, Post "/maintenance/disable", sites::disable, at_all_sites;
    /// List the versions of all nodes
    VERSION: crate::Nothing => crate::views::maintenance::Versions = "version", MaintenanceGetCommandVersions, Get "/versions", sites::versions, at_all_sites;
    /// Wait until a node runs no jobs
    WAIT: nodes::Wait => crate::views::maintenance::NamedNode = "node wait", MaintenanceGetNodeLoad, Get "/nodes/{node}/wait", nodes::wait;
    /// Fail unless a node is up, healthy, caught up and connected
    VERIFY: nodes::Verify => crate::views::maintenance::VerifiedNode = "node verify", MaintenanceGetNodeChecks, Get "/nodes/{node}/verify", nodes::verify;
    /// Begin the graceful restart of a node; `node verify` waits for its end
    RESTART: nodes::Restart => crate::views::maintenance::NamedNode = "node restart", MaintenanceRestartNode, Post "/nodes/{node}/restart", nodes::restart;
    /// Move the jobs of a node at once, and take leadership and vote from it
    ISOLATE: nodes::Which => crate::views::maintenance::NamedNode = "node isolate", MaintenanceIsolateNode, Post "/nodes/{node}/isolate", nodes::isolate;
    /// Show the size of each node's store
    STORE_STATUS: crate::Nothing => crate::views::maintenance::Stores = "store status", MaintenanceGetNodeProcess, Get "/stores", nodes::stores;
    /// Begin a restart of a node that shrinks its store
    STORE_COMPACT: nodes::Restart => crate::views::maintenance::NamedNode = "store compact", MaintenanceRestartNode, Post "/nodes/{node}/compact", nodes::compact;
}
