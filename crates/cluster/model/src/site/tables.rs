//! The tables of the site itself.

use fleet_store::Record;

use crate::site::record::Site;
use crate::table::declare_tables;

declare_tables! {
    /// The row about the site.
    SITE(1, "site"): () => Site, backup: All, excerpt: WithOthers;
}

impl Record for Site {
    const NAME: &'static str = "site";
}
