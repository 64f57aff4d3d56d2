//! Decides the number of replicas from the load. Each change has a reason that people can read.
//!
//! Samples never enter the log, so a new leader begins without history. It therefore waits a whole cooldown before it
//! shrinks a service.

use std::collections::{BTreeMap, VecDeque};

use fleet_core::Timestamp;
use fleet_service_spec::{Scaling, ScalingRule, ServiceName};

use crate::{Service, Stage, State, World};

/// A measure within this share of its target changes nothing.
const TOLERANCE: f64 = 0.1;
/// The least time between two steps up, milliseconds. New replicas need it to take their share of the load.
const GROW_EVERY_MS: u64 = 15_000;

/// The load of a service. An absent value is unknown.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Load {
    /// The healthy replicas that have a sample.
    pub sampled: u32,
    /// Their average use of the processor, percent.
    pub cpu: Option<f64>,
    /// Their average use of memory, percent.
    pub memory: Option<f64>,
    /// Requests per second to all replicas.
    pub requests: Option<f64>,
    /// The share of those that fail, percent.
    pub failed_percent: f64,
    /// The queued and running jobs of the queue in its policy.
    pub jobs: Option<f64>,
}

/// The leader's memory of what the policies have asked for.
#[derive(Clone, Debug, Default)]
pub struct Autoscaler(BTreeMap<ServiceName, Recommendations>);

#[derive(Clone, Debug)]
struct Recommendations {
    began: Timestamp,
    /// The numbers of the last cooldown that no later one has reached: the first is the highest.
    peaks: VecDeque<(Timestamp, u32)>,
}

impl Autoscaler {
    /// Applies the policies of all services.
    pub fn scale(&mut self, state: &mut State, world: &World) {
        self.0.retain(|name, _| state.services.get(name).is_some_and(|service| service.scaling.is_some()));
        for service in state.services.values_mut().filter(|service| !service.is_removed) {
            let Some(scaling) = &service.scaling else { continue };
            let recommendations = self
                .0
                .entry(service.name.clone())
                .or_insert(Recommendations { began: world.now, peaks: VecDeque::new() });
            let load = world.loads.get(&service.name).copied().unwrap_or_default();
            // A person has stopped the service.
            let is_stopped = service.count == 0 && scaling.min > 0;
            let decision = match scaling.rule {
                _ if is_stopped || service.stage() == Some(Stage::Waiting) => None,
                ScalingRule::Targets { .. } => by_targets(service, scaling, load, recommendations, world),
                ScalingRule::Thresholds { .. } => by_thresholds(service, scaling, load, world),
            };
            if let Some((count, reason)) = decision.filter(|(count, _)| *count != service.count) {
                service.set_count(count, world.now, &reason);
            }
        }
    }
}

fn by_thresholds(service: &Service, scaling: &Scaling, load: Load, world: &World) -> Option<(u32, String)> {
    let ScalingRule::Thresholds { up, down, up_step, down_step } = scaling.rule else { return None };
    let (cpu, memory) =
        load.cpu.zip(load.memory).filter(|_| world.ms_since(service.scaled_at) >= scaling.cooldown_ms)?;
    let (count, reason) = if cpu > up {
        (service.count.saturating_add(up_step), format!("the use of the processor is {cpu:.0} %, above {up} %"))
    } else if memory > up {
        (service.count.saturating_add(up_step), format!("the use of memory is {memory:.0} %, above {up} %"))
    } else if cpu < down && memory < down && load.sampled >= service.count {
        let reason = format!("processor ({cpu:.0} %) and memory ({memory:.0} %) are below {down} %");
        (service.count.saturating_sub(down_step), reason)
    } else {
        return None;
    };
    Some((count.clamp(scaling.min, scaling.max), reason))
}

/// For each target: the number of replicas that meets it, with the measure in words. `None` if the measure is unknown.
fn needs(rule: &ScalingRule, count: u32, load: Load) -> Vec<Option<(u32, String)>> {
    let ScalingRule::Targets { cpu, memory, requests, queue } = rule else { return Vec::new() };
    let count = f64::from(count);
    let sampled = f64::from(load.sampled);

    let need_for_average = |name: &str, measured: f64, target: f64| {
        // A replica without a sample counts as idle for a step up, and as busy for a step down.
        let known = sampled * measured / target;
        let unsampled = (count - sampled).max(0.0);
        let exact = if known > count { known } else { (known + unsampled).min(count) };
        (whole_replicas(exact, count), format!("the use of {name} is {measured:.0} %, and the target is {target} %"))
    };

    let mut needs = Vec::new();
    if let Some(target) = *cpu {
        needs.push(load.cpu.map(|measured| need_for_average("the processor", measured, target)));
    }
    if let Some(target) = *memory {
        needs.push(load.memory.map(|measured| need_for_average("memory", measured, target)));
    }

    if let Some(target) = *requests {
        needs.push(load.requests.map(|rate| {
            let reason = format!("{rate:.0} requests arrive per second, and one replica should take {target}");
            (whole_replicas(rate / target, count), reason)
        }));
    }
    if let Some(queue) = queue {
        needs.push(load.jobs.map(|jobs| {
            let reason = format!("queue {} has {jobs} jobs, and one replica should take {}", queue.name, queue.jobs);
            (whole_replicas(jobs / queue.jobs, count), reason)
        }));
    }

    // Without replicas, only the queue can show a load.
    needs.retain(|need| count > 0.0 || need.is_some());
    needs
}

/// Rounds `exact` up, unless it is within the tolerance around the present `count`.
fn whole_replicas(exact: f64, count: f64) -> u32 {
    if (exact - count).abs() <= TOLERANCE * count { count as u32 } else { exact.ceil() as u32 }
}

fn by_targets(
    service: &Service,
    scaling: &Scaling,
    load: Load,
    recommendations: &mut Recommendations,
    world: &World,
) -> Option<(u32, String)> {
    let needs = needs(&scaling.rule, service.count, load);
    let is_complete = needs.iter().all(Option::is_some);
    let highest = needs.into_iter().flatten().max_by_key(|(count, _)| *count);
    let desired = highest
        .as_ref()
        .map_or(service.count, |(count, _)| if is_complete { *count } else { service.count.max(*count) });
    let desired = desired.clamp(scaling.min, scaling.max);
    recommendations.peaks.retain(|(at, count)| *count > desired && world.ms_since(*at) < scaling.cooldown_ms);
    recommendations.peaks.push_back((world.now, desired));
    let (_, reason) = highest?;
    let quiet_ms = world.ms_since(service.scaled_at);
    if desired > service.count {
        let is_due = service.count == 0 || quiet_ms >= GROW_EVERY_MS.min(scaling.cooldown_ms);
        return is_due.then(|| (desired.min((2 * service.count).max(service.count + 4)), reason));
    }
    let (_, peak) = *recommendations.peaks.front()?;
    (quiet_ms.min(world.ms_since(recommendations.began)) >= scaling.cooldown_ms && peak < service.count)
        .then_some((peak, reason))
}
