//! The metrics of services. The leader has the gauges, and each node counts the traffic of its own balancer.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::{Clock, SystemClock};
use fleet_planner::{Service, State, World};
use fleet_service_spec::ServiceName;
use fleet_service_spec::host::Report;
use metrics::{counter, gauge};

use crate::ServicesContext;

const SET_EVERY: Duration = Duration::from_secs(1);

/// The services that have gauges on this node. A gauge cannot be deleted, so that of a removed service becomes 0.
#[derive(Default)]
pub(crate) struct Gauges(BTreeSet<ServiceName>);

#[derive(Default)]
struct Values {
    wanted: f64,
    healthy: f64,
    missing: f64,
    cpu: f64,
    memory: f64,
    failed: f64,
}

impl Gauges {
    /// Sets the gauges for ever.
    pub(crate) async fn keep(&mut self, shared: &ServicesContext) {
        loop {
            let state = &shared.local.last_read().state;
            if let Ok(world) = shared.world(state) {
                self.0
                    .iter()
                    .filter(|name| !state.services.contains_key(name))
                    .for_each(|name| set(name, &Values::default()));
                self.0 = state.services.keys().cloned().collect();
                for service in state.services.values() {
                    let failed = shared.term().loads.failed_percent(&service.name, SystemClock.boot_now());
                    set(&service.name, &Values { failed, ..values(service, state, &world) });
                }
            }
            tokio::time::sleep(SET_EVERY).await;
        }
    }

    /// Sets all gauges to 0.
    pub(crate) fn clear(&mut self) {
        std::mem::take(&mut self.0).iter().for_each(|name| set(name, &Values::default()));
    }
}

fn values(service: &Service, state: &State, world: &World) -> Values {
    let (wanted, healthy) = (state.wanted(service, world) as f64, service.healthy() as f64);
    let load = world.loads.get(&service.name).copied().unwrap_or_default();
    let (cpu, memory) = (load.cpu.unwrap_or_default(), load.memory.unwrap_or_default());
    Values { wanted, healthy, missing: (wanted - healthy).max(0.0), cpu, memory, failed: 0.0 }
}

fn set(service: &ServiceName, values: &Values) {
    let labels = [("service", service.to_string())];
    gauge!("fleet_service_replicas_wanted", &labels).set(values.wanted);
    gauge!("fleet_service_replicas_healthy", &labels).set(values.healthy);
    gauge!("fleet_service_replicas_missing", &labels).set(values.missing);
    gauge!("fleet_service_cpu_percent", &labels).set(values.cpu);
    gauge!("fleet_service_memory_percent", &labels).set(values.memory);
    gauge!("fleet_service_failed_percent", &labels).set(values.failed);
}

/// Adds what the balancer has counted since its report `before`. The first report is only the starting point.
pub(crate) fn count_traffic(before: Option<&Report>, report: &Report) {
    let Some(before) = before else { return };
    for (service, traffic) in &report.balancing.traffic {
        let (known, labels) =
            (before.balancing.traffic.get(service).copied().unwrap_or_default(), [("service", service.to_string())]);
        counter!("fleet_service_requests_total", &labels).increment(traffic.requests.saturating_sub(known.requests));
        counter!("fleet_service_failed_requests_total", &labels)
            .increment(traffic.failures.saturating_sub(known.failures));
    }
}
