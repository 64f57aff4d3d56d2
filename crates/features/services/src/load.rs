//! The leader's memory of live data, and the load of each service that follows from it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use fleet_core::{BootInstant, Error, NodeId};
use fleet_model::jobs::record::JobState;
use fleet_model::queues;
use fleet_planner::autoscale::Load;
use fleet_planner::{Phase, Service, State, World};
use fleet_protocol::pb::v1;
use fleet_service_spec::host::{Health, Sample};
use fleet_service_spec::routes::Traffic;
use fleet_service_spec::{ReplicaId, ScalingRule, ServiceName, Spec};
use fleet_site_access::read_failed;
use fleet_store::StateReader;

use crate::questions::Live;

/// Data of this age is not used.
const STALE_AFTER: Duration = Duration::from_secs(8);
/// The time over which rates of requests are measured.
const RATE_WINDOW: Duration = Duration::from_secs(10);
/// The time between two points of the past load, milliseconds, and their number.
const POINT_EVERY_MS: u64 = 10_000;
const POINTS_MAX: usize = 360;

/// The live data of all nodes.
#[derive(Default)]
pub(crate) struct Loads {
    nodes: BTreeMap<NodeId, Heard>,
    past: BTreeMap<ServiceName, VecDeque<v1::ServiceLoad>>,
}

#[derive(Default)]
struct Heard {
    live: Live,
    at: BootInstant,
    /// The counts of requests within the window, oldest first.
    counts: VecDeque<(BootInstant, BTreeMap<ServiceName, Traffic>)>,
}

impl Heard {
    /// The requests to `service` that `kind` counts, per second; `None` before the second count.
    fn rate(&self, service: &ServiceName, kind: fn(&Traffic) -> u64) -> Option<f64> {
        let ((began, first), (ended, last)) = (self.counts.front()?, self.counts.back()?);
        let count = |counts: &BTreeMap<ServiceName, Traffic>| counts.get(service).map_or(0, kind);
        // A new host counts from zero.
        let requests = count(last).checked_sub(count(first)).unwrap_or(count(last));
        (ended > began).then(|| requests as f64 / ended.saturating_since(*began).as_secs_f64())
    }
}

impl Loads {
    /// Takes the answer of `node`. Returns whether its confirmation of drains has changed.
    pub(crate) fn take(&mut self, node: NodeId, live: Live, now: BootInstant) -> bool {
        let before = self.drains(node);
        let heard = self.nodes.entry(node).or_default();
        if heard.counts.back().is_none_or(|(at, _)| now.saturating_since(*at) >= Duration::from_secs(1)) {
            heard.counts.push_back((now, live.balancing.traffic.clone()));
            heard.counts.retain(|(at, _)| now.saturating_since(*at) <= RATE_WINDOW);
        }
        (heard.live, heard.at) = (live, now);
        before != self.drains(node)
    }

    pub(crate) fn live(&self, node: NodeId) -> Option<&Live> {
        self.nodes.get(&node).map(|heard| &heard.live)
    }

    /// The revision of the routes of `node`, and the removed replicas that still have requests there.
    pub(crate) fn drains(&self, node: NodeId) -> (u64, BTreeSet<ReplicaId>) {
        self.live(node).map(|live| (live.revision, live.balancing.draining.clone())).unwrap_or_default()
    }

    pub(crate) fn sample(&self, node: NodeId, replica: ReplicaId) -> Option<Sample> {
        self.live(node)?.samples.get(&replica).copied()
    }

    pub(crate) fn past(&self, service: &ServiceName) -> Vec<v1::ServiceLoad> {
        self.past.get(service).into_iter().flatten().copied().collect()
    }

    /// The load of all services.
    pub(crate) fn of_services(
        &self,
        state: &State,
        reader: &StateReader,
        now: BootInstant,
    ) -> Result<BTreeMap<ServiceName, Load>, Error> {
        let load = |service: &Service| {
            let mut load = self.of_service(service, state, now);
            if let Some(ScalingRule::Targets { queue: Some(queue), .. }) = service.scaling.as_ref().map(|one| &one.rule)
            {
                let counts = queues::counters(reader, &queue.name).map_err(read_failed)?.jobs;
                let open = [JobState::Queued, JobState::Assigned, JobState::Running];
                load.jobs = Some(open.iter().map(|state| counts[usize::from(state.number())]).sum::<u64>() as f64);
            }
            Ok((service.name.clone(), load))
        };
        state.services.values().map(load).collect()
    }

    fn of_service(&self, service: &Service, state: &State, now: BootInstant) -> Load {
        let is_fresh = |heard: &&Heard| now.saturating_since(heard.at) < STALE_AFTER;
        let serving = service.replicas.iter().filter(|one| one.phase == Phase::Run && one.health == Health::Healthy);
        let shares = serving.filter_map(|replica| {
            let live = &self.nodes.get(&replica.node).filter(is_fresh)?.live;
            Some(shares(*live.samples.get(&replica.id)?, &state.spec(service, replica.version), live))
        });
        let (cpu, memory): (Vec<f64>, Vec<f64>) = shares.unzip();
        let average = |values: &[f64]| (!values.is_empty()).then(|| values.iter().sum::<f64>() / values.len() as f64);
        let requests = self
            .rate(&service.name, |traffic| traffic.requests, now)
            .filter(|_| !state.current_spec(service).ports.is_empty());
        Load {
            sampled: cpu.len() as u32,
            cpu: average(&cpu),
            memory: average(&memory),
            requests,
            failed_percent: self.failed_percent(&service.name, now),
            jobs: None,
        }
    }

    /// The responses of each replica at all nodes.
    pub(crate) fn responses(&self) -> BTreeMap<ReplicaId, Traffic> {
        let mut sums: BTreeMap<ReplicaId, Traffic> = BTreeMap::new();
        for (replica, responses) in self.nodes.values().flat_map(|heard| &heard.live.balancing.responses) {
            *sums.entry(*replica).or_default() += *responses;
        }
        sums
    }

    fn rate(&self, service: &ServiceName, kind: fn(&Traffic) -> u64, now: BootInstant) -> Option<f64> {
        let fresh = self.nodes.values().filter(|heard| now.saturating_since(heard.at) < STALE_AFTER);
        fresh.filter_map(|heard| heard.rate(service, kind)).reduce(|sum, rate| sum + rate)
    }

    /// The share of the requests to `service` that fail, percent.
    pub(crate) fn failed_percent(&self, service: &ServiceName, now: BootInstant) -> f64 {
        let all = self.rate(service, |traffic| traffic.requests, now).filter(|rate| *rate > 0.0);
        all.zip(self.rate(service, |traffic| traffic.failures, now))
            .map_or(0.0, |(all, failed)| (1_000.0 * failed / all).round() / 10.0)
    }

    /// Adds the current load to the past one, if that is due.
    pub(crate) fn remember(&mut self, state: &State, world: &World) {
        self.nodes.retain(|node, _| world.nodes.contains_key(node));
        self.past.retain(|name, _| state.services.contains_key(name));
        for service in state.services.values() {
            let (points, point) = (self.past.entry(service.name.clone()).or_default(), point(service, world));
            let is_due = |last: &v1::ServiceLoad| world.now.0.abs_diff(last.at_ms) >= POINT_EVERY_MS;
            if points.back().is_none_or(|last| is_due(last) || last.replicas != point.replicas) {
                points.push_back(point);
                points.drain(..points.len().saturating_sub(POINTS_MAX));
            }
        }
    }
}

/// The current load of `service`.
pub(crate) fn point(service: &Service, world: &World) -> v1::ServiceLoad {
    let Load { cpu, memory, requests, .. } = world.loads.get(&service.name).copied().unwrap_or_default();
    let rounded = |value: Option<f64>| value.map(|value| (value * 10.0).round() / 10.0);
    let (at_ms, replicas) = (world.now.0, service.healthy() as u32);
    v1::ServiceLoad { at_ms, replicas, cpu: rounded(cpu), memory: rounded(memory), requests: rounded(requests) }
}

/// The use of processor and memory in percent: of the limit, else of the reservation, else of one processor and of the node's
/// memory.
fn shares(sample: Sample, spec: &Spec, node: &Live) -> (f64, f64) {
    let percent = |used: u64, wholes: [u64; 3]| {
        100.0 * used as f64 / wholes.into_iter().find(|whole| *whole > 0).unwrap_or(u64::MAX) as f64
    };
    let (limits, reserved) = (spec.limits, spec.reservations);
    (
        percent(sample.millicores, [limits.millicores, reserved.millicores, 1_000]),
        percent(sample.memory_bytes, [limits.memory_bytes, reserved.memory_bytes, node.capacity.memory_bytes]),
    )
}

#[cfg(test)]
mod tests {
    use fleet_service_spec::Resources;

    use super::*;

    #[test]
    fn rate_covers_the_window_and_survives_a_new_host() {
        let (mut loads, node, web) = (Loads::default(), NodeId::generate(), "web".parse::<ServiceName>().unwrap());
        let mut rate_after = |seconds, requests| {
            let mut live = Live::default();
            live.balancing.traffic.insert(web.clone(), Traffic { requests, failures: 0 });
            loads.take(node, live, BootInstant(Duration::from_secs(seconds)));
            loads.nodes[&node].rate(&web, |traffic| traffic.requests)
        };
        let rates = [rate_after(100, 500), rate_after(102, 520), rate_after(112, 1_520), rate_after(122, 30)];
        assert_eq!(rates, [None, Some(10.0), Some(100.0), Some(3.0)]);
    }

    #[test]
    fn share_refers_to_limit_then_reservation_then_machine() {
        let sample = Sample { millicores: 250, memory_bytes: 100 };
        let node = Live { capacity: Resources { millicores: 8_000, memory_bytes: 1_000 }, ..Live::default() };
        let mut spec = Spec::default();
        assert_eq!(shares(sample, &spec, &node), (25.0, 10.0));
        spec.reservations = Resources { millicores: 125, memory_bytes: 100 };
        spec.limits.millicores = 500;
        assert_eq!(shares(sample, &spec, &node), (50.0, 100.0));
    }
}
