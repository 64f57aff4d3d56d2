//! The tables of other sites.

use fleet_core::GroupId;
use fleet_store::Record;

use crate::sites::record::{RemovedSite, SiteRecord};
use crate::table::declare_tables;

declare_tables! {
    /// The other sites of the fleet, by name.
    SITES(18, "sites"): String => SiteRecord, backup: Encrypted, excerpt: Whole;
    /// Sites that were removed from the fleet, by group.
    REMOVED_SITES(19, "removed_sites"): GroupId => RemovedSite, backup: Encrypted, excerpt: Whole;
}

impl Record for SiteRecord {
    const NAME: &'static str = "other site";
}

impl Record for RemovedSite {
    const NAME: &'static str = "removed site";
}
