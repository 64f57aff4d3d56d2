//! The summary of a site. Each node makes it from its own knowledge, so that it also works without a leader.

use fleet_core::{Clock, Error, SystemClock};
use fleet_http_server::HealthStatus;
use fleet_model::jobs as state;
use fleet_model::jobs::record::JobState;
use fleet_protocol::check::messages;
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;

use crate::{Members, pause, site_checks, voters};

/// The part of the status that needs no reading. `doctor` asks for it between all pairs of nodes.
pub(super) fn clock_and_version() -> v1::Status {
    v1::Status { version: env!("CARGO_PKG_VERSION").to_owned(), now_ms: SystemClock.now().0, ..v1::Status::default() }
}

impl Members {
    pub(super) fn status_here(&self) -> Result<v1::Status, Error> {
        let reader = self.site.reader()?;
        let counters = state::site(&reader).map_err(read_failed)?.counters;
        let jobs = JobState::ALL.iter().map(|state| (state.as_str().to_owned(), counters.jobs_in(*state))).collect();
        let known = self.nodes()?;
        let health = self.health.facts().document();
        let voters = voters::check(&known, &self.identity.name);

        let mut warnings = self.health.forewarnings();
        warnings.extend(site_checks::all(&self.site, &self.identity.name).filter(|check| !check.is_ok()));
        // The leader sends nothing to a node below the floor, which has its own warning.
        let mut silent = self.site.group().site_time().silent;
        silent.retain(|node| !site_checks::is_below_floor(&self.site, *node));
        warnings.extend(voters::cut_off(&known, &silent, &self.identity.name));
        let status = match health.status {
            HealthStatus::Healthy if !voters.is_ok() || !warnings.is_empty() => HealthStatus::Degraded,
            status => status,
        };
        let pause = pause::check(&self.site, &self.identity.name);
        let checks = messages(health.checks_at(&self.identity.name).chain([voters]).chain(pause).chain(warnings));

        let mut nodes = std::collections::HashMap::new();
        for node in known {
            *nodes.entry(node.state).or_default() += 1;
        }
        Ok(v1::Status {
            fleet_id: self.identity.fleet_id.as_bytes().to_vec(),
            node: self.identity.name.clone(),
            site: Some(self.site_here()?),
            other_sites: self.other_sites_here(&reader)?,
            nodes,
            jobs,
            health: status.as_str().to_owned(),
            dev: self.identity.dev,
            checks,
            ..clock_and_version()
        })
    }
}
