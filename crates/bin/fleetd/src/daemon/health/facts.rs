//! The facts behind `/health`, `/ready` and the gauges, read from the parts on request.

use std::sync::Arc;

use fleet_core::{Clock, SiteName, SystemClock};
use fleet_http_server::{FactsSource, HealthFacts};
use fleet_membership::{Membership, NodeState};
use fleet_model::jobs;
use fleet_model::jobs::record::JobState;
use fleet_model::jobs::retention::open_dead_letters;
use fleet_protocol::check::Check;
use fleet_site_access::Site;
use fleet_site_access::site_time::TimeFacts;
use fleet_sites::SiteLinks;
use metrics::gauge;
use tokio::sync::watch;

use super::outbox_gauges;
use super::outbox_gauges::Waiting;
use super::removal_warning::RemovalWarning;
use crate::daemon::start::parts::Parts;
use crate::daemon::tasks::observer::Load;

/// Reads the facts of one node.
pub(crate) struct NodeFacts {
    site: Site,
    load: watch::Receiver<Load>,
    membership: Membership,
    reserve_bytes: u64,
    state: watch::Receiver<NodeState>,
    sites: SiteLinks,
    removal: RemovalWarning,
    services: Arc<fleet_services::Local>,
}

impl NodeFacts {
    pub(crate) fn new(
        parts: &Parts,
        reserve_bytes: u64,
        state: watch::Receiver<NodeState>,
        load: watch::Receiver<Load>,
        removal: RemovalWarning,
    ) -> Self {
        let (site, membership, sites) = (parts.site.clone(), parts.membership.clone(), parts.sites.clone());
        Self {
            site,
            load,
            membership,
            reserve_bytes,
            state,
            sites,
            removal,
            services: Arc::clone(&parts.local_services),
        }
    }

    fn robots_online(&self) -> u32 {
        u32::try_from(self.membership.current_view().active().count()).unwrap_or(u32::MAX)
    }

    /// The data that waits for other sites. Only the leader has current numbers.
    fn waiting(&self) -> Vec<(SiteName, Waiting)> {
        let Some(reader) = self.site.group().serving_term().and_then(|_| self.site.reader().ok()) else {
            return Vec::new();
        };
        outbox_gauges::read(&reader).unwrap_or_else(|error| {
            tracing::debug!(error = %fleet_core::error::chain(&error), "the gauges of the outbox were not updated");
            Vec::new()
        })
    }

    /// The next step comes from the machine's check of the same name.
    fn disk_check(&self) -> Check {
        match self.site.store().free_bytes() {
            Ok(Some(free)) if free < self.reserve_bytes => {
                let reserve = self.reserve_bytes;
                Check::warn(
                    "disk",
                    format!("{free} bytes free, below the reserve of {reserve}: new work is refused"),
                    "",
                )
            }
            Ok(Some(free)) => Check::ok("disk", format!("{free} bytes free")),
            Ok(None) => Check::ok("disk", "in memory"),
            Err(error) => Check::warn("disk", error.to_string(), ""),
        }
    }
}

/// Sets the gauges that tell whether the others of this node are current.
pub(crate) fn set_role_gauges(is_up: bool, knows_leader: bool, leads: bool) {
    gauge!("fleet_up").set(u8::from(is_up));
    gauge!("fleet_leader_known").set(u8::from(knows_leader));
    gauge!("fleet_leader").set(u8::from(leads));
}

impl FactsSource for NodeFacts {
    fn facts(&self) -> HealthFacts {
        let status = self.site.group().status().borrow().clone();
        let state = *self.state.borrow();
        let held =
            self.site.reader().ok().and_then(|reader| jobs::site(&reader).ok()).is_some_and(|site| site.hold.is_some());
        HealthFacts {
            store_open: !self.site.store().is_poisoned(),
            group_running: !status.is_stopped(),
            leader_known: status.leader.is_some(),
            joined: !status.voter_sets.is_empty(),
            draining: self.site.is_drained()
                || self.load.borrow().is_draining
                || matches!(state, NodeState::Stopping | NodeState::Left),
            held,
            robots_online: self.robots_online(),
            checks: std::iter::once(self.disk_check()).chain(self.removal.check()).collect(),
            resources: Vec::new(),
            failure: None,
            now: SystemClock.now(),
        }
    }

    fn forewarnings(&self) -> Vec<Check> {
        Vec::from_iter(self.services.earlier_host_check())
    }

    fn refresh_gauges(&self) {
        let status = self.site.group().status().borrow().clone();
        let is_up = !self.site.store().is_poisoned() && !status.is_stopped();
        set_role_gauges(is_up, status.leader.is_some(), self.site.group().serving_term().is_some());
        gauge!("casare_robots_active").set(f64::from(self.robots_online()));
        let load = *self.load.borrow();
        gauge!("casare_active_jobs").set(f64::from(load.slots_busy));
        gauge!("fleet_kept_journals").set(load.kept_journals as f64);
        gauge!("fleet_refused_records").set(load.refused_records as f64);
        gauge!("fleet_dropped_journals").set(load.dropped_journals as f64);

        let Ok(reader) = self.site.reader() else { return };
        let Ok(time) = TimeFacts::read(&self.site, &reader) else { return };
        gauge!("fleet_clock_error_seconds").set((time.own_lead_ms / 1_000) as f64);
        gauge!("fleet_clock_probation").set(u8::from(time.probation_from.is_some()));

        let Ok(site) = jobs::site(&reader) else { return };
        gauge!("casare_jobs_queue_depth").set(site.counters.jobs_in(JobState::Queued) as f64);
        gauge!("fleet_site_on_hold").set(u8::from(site.hold.is_some()));
        gauge!("fleet_dead_letters_open").set(open_dead_letters(&site, time.timeline) as f64);
        for state in JobState::ALL {
            gauge!("fleet_jobs", "state" => state.as_str()).set(site.counters.jobs_in(state) as f64);
        }
    }

    fn site_metrics(&self) -> Box<dyn FnOnce()> {
        let (set_links, waiting) = (self.sites.read_metrics(), self.waiting());
        Box::new(move || {
            set_links();
            outbox_gauges::set(waiting, SystemClock.now());
        })
    }
}
