//! Maintenance: pauses and versions of all sites, and work on single nodes.

pub mod nodes;
pub mod sites;
pub mod timing;
pub mod views;

use self::views::{NamedNode, Pauses, SiteTiming, Stores, VerifiedNode, Versions};
use crate::Nothing;
use crate::declaration::operations;
use crate::members::nodes::Which;

operations! {
    /// Show which sites are paused
    STATUS: Nothing => Pauses = "maintenance status", MaintenanceGetPause, Get "/maintenance", sites::status, at_all_sites;
    /// Start no jobs until a time
    ENABLE: sites::Enable => Pauses = "maintenance enable", MaintenanceStartPause, Post "/maintenance/enable", sites::enable, at_all_sites;
    /// End the pause
    DISABLE: Nothing => Pauses = "maintenance disable", MaintenanceEndPause, Post "/maintenance/disable", sites::disable, at_all_sites;
    /// List the versions of all nodes
    VERSION: Nothing => Versions = "version", MaintenanceGetCommandVersions, Get "/versions", sites::versions, at_all_sites;
    /// Show the time that the site believes, the clocks that it does not, and its patience
    TIME: Nothing => SiteTiming = "site time", MaintenanceGetSiteTiming, Get "/site/time", timing::show;
    /// Make the site believe the clock of its leader; timers and schedules that are due by that clock fire
    CONFIRM_TIME: Nothing => SiteTiming = "site confirm-time", MaintenanceConfirmTime, Post "/site/time/confirm", timing::confirm;
    /// Lengthen the times of elections and leases, for slow machines or links
    PATIENCE: timing::Patience => SiteTiming = "site patience", MaintenanceSetPatience, Post "/site/patience", timing::set_patience;
    /// Wait until a node runs no jobs
    WAIT: nodes::Wait => NamedNode = "node wait", MaintenanceGetNodeLoad, Get "/nodes/{node}/wait", nodes::wait;
    /// Fail unless a node is up, healthy, caught up and connected
    VERIFY: nodes::Verify => VerifiedNode = "node verify", MaintenanceGetNodeChecks, Get "/nodes/{node}/verify", nodes::verify;
    /// Begin the graceful restart of a node; `node verify` waits for its end
    RESTART: nodes::Restart => NamedNode = "node restart", MaintenanceRestartNode, Post "/nodes/{node}/restart", nodes::restart;
    /// Begin the graceful stop of a node; only its machine can start it again
    STOP: nodes::Stop => NamedNode = "node stop", MaintenanceStopNode, Post "/nodes/{node}/stop", nodes::stop;
    /// Move the jobs of a node at once, and take leadership and vote from it
    ISOLATE: Which => NamedNode = "node isolate", MaintenanceIsolateNode, Post "/nodes/{node}/isolate", nodes::isolate;
    /// Show the size of each node's store
    STORE_STATUS: Nothing => Stores = "store status", MaintenanceGetNodeProcess, Get "/stores", nodes::stores;
    /// Begin a restart of a node that shrinks its store
    STORE_COMPACT: nodes::Restart => NamedNode = "store compact", MaintenanceRestartNode, Post "/nodes/{node}/compact", nodes::compact;
}
