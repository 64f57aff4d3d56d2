//! The announcement of a site: a banner on every page. A new one replaces it.

use fleet_core::Timestamp;
use fleet_site_access::documents::Document;
use serde::{Deserialize, Serialize};

/// The name of the only document.
pub(crate) const CURRENT: &str = "current";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Announcement {
    pub(crate) request_id: String,
    pub(crate) text: String,
    pub(crate) until: Timestamp,
    pub(crate) by: String,
}

impl Document for Announcement {
    const KIND: &'static str = "announcement";
}
