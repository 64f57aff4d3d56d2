//! The site's time as this node knows it, for checks, metrics and clients.

use std::collections::BTreeMap;

use fleet_core::site_clock::Reading;
use fleet_core::{Clock, Error, Timestamp, site_clock};
use fleet_model::time::record::Timeline;
use fleet_model::{jobs, time};
use fleet_replication::timekeeper::{TOLERANCE, lead_ms};
use fleet_store::StateReader;

use crate::{Site, read_failed};

/// The facts about time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TimeFacts {
    /// The time that the site believes.
    pub time: Timestamp,
    /// During a probation: the time after which nothing is due.
    pub probation_from: Option<Timestamp>,
    /// Whether the time only continues that of the log, because no clock is believable.
    pub is_guess: bool,
    /// Whether this node has not heard the time of a leader yet.
    pub lacks_leader: bool,
    /// How far this machine's clock is ahead, milliseconds; 0 if the site believes it.
    pub own_lead_ms: i64,
    /// The same for all clocks that the site does not believe, by the name of their node.
    pub wrong_clocks: BTreeMap<String, i64>,
    /// The log's record of time.
    pub timeline: Timeline,
    /// Whether the site has jobs that a correction of its time may have affected.
    pub has_unfinished_jobs: bool,
}

impl TimeFacts {
    /// Reads the facts on this node, whose state is `state`.
    ///
    /// # Errors
    /// If the store failed.
    pub fn read(site: &Site, state: &StateReader) -> Result<Self, Error> {
        let report = site.group().site_time();
        let own = site_clock().machine_reading();
        let is_wrong = own.time.distance_to(report.time) > TOLERANCE;
        let own_lead_ms = if is_wrong { lead_ms(own, Reading { time: report.time, ..own }) } else { 0 };

        let mut leads = report.wrong_clocks;
        leads.insert(site.group().node(), own_lead_ms);
        leads.retain(|_, lead_ms| *lead_ms != 0);
        let nodes = if leads.is_empty() { Vec::new() } else { site.nodes()? };
        let wrong_clocks =
            nodes.into_iter().filter_map(|node| Some((node.profile.name, rounded(*leads.get(&node.id)?))));

        Ok(Self {
            time: report.time,
            probation_from: report.probation_from,
            is_guess: report.is_guess,
            lacks_leader: !site_clock().is_set(),
            own_lead_ms,
            wrong_clocks: wrong_clocks.collect(),
            timeline: time::timeline(state).map_err(read_failed)?.unwrap_or_default(),
            has_unfinished_jobs: jobs::site(state).map_err(read_failed)?.counters.unfinished() > 0,
        })
    }
}

/// `lead_ms` to the nearest ten seconds, so that three days less a moment are not shown as two days.
fn rounded(lead_ms: i64) -> i64 {
    lead_ms.saturating_add(5_000).div_euclid(10_000).saturating_mul(10_000)
}
