//! The tables of the site's time and its patience.

use fleet_core::{NodeId, SessionId};
use fleet_store::Record;

use crate::table::declare_tables;
use crate::time::record::{CountedTime, Patience, Timeline};

declare_tables! {
    /// The site's record of time.
    TIMELINE(150, "timeline"): () => Timeline, backup: All, excerpt: Whole;
    /// The marks from which the ages of rows follow.
    COUNTED_TIME(151, "counted_time"): () => CountedTime, backup: All, excerpt: Whole;
    /// The site's patience.
    PATIENCE(153, "patience"): () => Patience, backup: All, excerpt: Whole;
    /// The latest session that a robot has opened after it lost one, by node.
    REOPENED_SESSIONS(155, "reopened_sessions"): NodeId => SessionId, backup: All, excerpt: No;
}

impl Record for Timeline {
    const NAME: &'static str = "timeline";
}

impl Record for CountedTime {
    const NAME: &'static str = "counted time";
}

impl Record for Patience {
    const NAME: &'static str = "patience";
}
