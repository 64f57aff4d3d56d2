//! Recognizes the situations that open an incident, and responds to them. A failed deployment is in `rollout`.

use fleet_core::Timestamp;
use fleet_core::text::cut;
use fleet_service_spec::Spec;
use fleet_service_spec::host::{Health, ReplicaStatus};

use crate::placement::{Search, Usage};
use crate::reconcile::{MOVE_EVERY_MS, wanted};
use crate::rollout::must_serve;
use crate::{IncidentNote, Phase, Service, Stage, State, Trouble, World};

/// The failures in a row that make a crash loop.
pub const FAILURES_MAX: u32 = 3;
/// The time without a healthy replica after which a service is unavailable, milliseconds.
const UNAVAILABLE_AFTER_MS: u64 = 30_000;
/// The use of processor and memory above which the load is high, percent.
const HIGH_LOAD: (f64, f64) = (85.0, 90.0);
/// The time for which it must stay there, milliseconds.
const HIGH_LOAD_AFTER_MS: u64 = 60_000;
/// Entries that wait for their incidents. Further ones are only among the notes of the service.
const INCIDENT_NOTES_MAX: usize = 10;
const TEXT_BYTES_MAX: usize = 600;

impl Trouble {
    /// The end of the title of its incident, and its severity.
    pub const fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::CrashLoop => ("keeps crashing", "high"),
            Self::HighLoad => ("is under high load", "medium"),
            Self::Unavailable => ("is unavailable", "critical"),
            Self::FailedDeployment => ("has a failed deployment", "high"),
        }
    }
}

impl Service {
    /// Adds `text` to the incident of `trouble`, which is opened if necessary.
    pub(crate) fn report(&mut self, trouble: Trouble, now: Timestamp, text: &str) {
        self.troubles.entry(trouble).or_insert((now, true)).1 = true;
        self.tell(trouble, now, text, false);
    }

    /// Ends `trouble`. Returns whether it had an incident, which receives `text`.
    pub(crate) fn recover(&mut self, trouble: Trouble, now: Timestamp, text: &str) -> bool {
        let has_incident = self.troubles.remove(&trouble).is_some_and(|(_, has_incident)| has_incident);
        if has_incident {
            self.tell(trouble, now, text, true);
        }
        has_incident
    }

    pub(crate) fn has_incident(&self, trouble: Trouble) -> bool {
        self.troubles.get(&trouble).is_some_and(|(_, has_incident)| *has_incident)
    }

    fn tell(&mut self, trouble: Trouble, now: Timestamp, text: &str, is_recovery: bool) {
        self.note(now, text);
        if self.incident_notes.len() < INCIDENT_NOTES_MAX * if is_recovery { 2 } else { 1 } {
            let number = self.notes.last().map_or(0, |note| note.number);
            let id = format!("service-{}-{}-{number}", self.number, self.created_at.0);
            self.incident_notes.push(IncidentNote {
                id,
                trouble,
                text: cut(text, TEXT_BYTES_MAX).to_owned(),
                is_recovery,
            });
        }
    }

    /// Whether `trouble` has just lasted for `due_after_ms`.
    fn is_due(&mut self, trouble: Trouble, due_after_ms: u64, world: &World) -> bool {
        let (since, has_incident) = *self.troubles.entry(trouble).or_insert((world.now, false));
        !has_incident && world.ms_since(since) >= due_after_ms
    }
}

/// Opens and ends the troubles of `service`.
pub(crate) fn respond(service: &mut Service, state: &State, world: &World) {
    if service.is_removed {
        for trouble in service.troubles.keys().copied().collect::<Vec<_>>() {
            service.recover(trouble, world.now, "The service was removed.");
        }
        return;
    }
    high_load(service, world);
    // A rollout has its own response to replicas that fail.
    if service.stable.is_some() && matches!(service.stage(), None | Some(Stage::Paused | Stage::AwaitingPromotion)) {
        crash_loop(service, state, world);
        unavailable(service, state, world);
    }
}

/// Whether `spec` asks for a long pause before a restart, which a replacement would cut short. Clients of a server cannot wait.
fn has_long_delay(spec: &Spec) -> bool {
    spec.restart.delay_ms >= UNAVAILABLE_AFTER_MS && !must_serve(spec)
}

/// The node restarts a replica that fails. If that does not help, another node gets it.
fn crash_loop(service: &mut Service, state: &State, world: &World) {
    let Some((index, status)) = crashing_replica(service, world) else {
        return end_crash_loop(service, world);
    };
    let replica = service.replicas[index].clone();
    let place = format!("{} on {}", replica.id.name(&service.name), world.name(replica.node));

    if !service.has_incident(Trouble::CrashLoop) {
        let reason = status.failure.as_ref().map_or("", |failure| &failure.reason);
        let text = format!("Replica {place} keeps failing: {reason}. It was restarted {} times.", status.restarts);
        service.report(Trouble::CrashLoop, world.now, &text);
    }

    // The pause grows with the age of the trouble, because no node may be better.
    let age_ms = service.troubles.get(&Trouble::CrashLoop).map_or(0, |(since, _)| world.ms_since(*since));
    let pause_ms = MOVE_EVERY_MS.max(age_ms / 2);
    let spec = state.spec(service, replica.version);
    let may_move = !spec.placement.is_global && !service.has_state(&spec) && status.health != Health::Failed;
    if !may_move || has_long_delay(&spec) || world.ms_since(service.moved_at) < pause_ms {
        return;
    }

    let nodes: Vec<_> = service.replicas.iter().filter(|other| other.is_active()).map(|other| other.node).collect();
    let search = Search::new(service, &spec, &nodes, state, world, &Usage::of(state));
    if search.has_other(replica.node) {
        service.replicas[index].is_moving = true;
        service.moved_at = world.now;
        service.report(Trouble::CrashLoop, world.now, &format!("Replacing replica {place} on another node."));
    }
}

/// The position and status of the first replica that keeps failing and is not being replaced yet.
fn crashing_replica<'a>(service: &Service, world: &'a World) -> Option<(usize, &'a ReplicaStatus)> {
    service.replicas.iter().enumerate().find_map(|(index, replica)| {
        let status = world.status(replica)?;
        let stays = replica.phase == Phase::Run && !replica.is_moving && replica.health != Health::Lost;
        (stays && status.failures >= FAILURES_MAX).then_some((index, status))
    })
}

/// Reports the recovery from a crash loop when all replicas are calm.
fn end_crash_loop(service: &mut Service, world: &World) {
    let is_calm = |replica| world.status(replica).is_some_and(|status| status.failures == 0 && status.health.is_good());

    // A replica that crashes after some seconds looks calm at first.
    if world.ms_since(service.moved_at) >= MOVE_EVERY_MS && service.replicas.iter().all(is_calm) {
        service.recover(Trouble::CrashLoop, world.now, "No replica crashes any more.");
    }
}

/// Replaces the replicas of a service that has had no healthy one for some time.
fn unavailable(service: &mut Service, state: &State, world: &World) {
    if service.healthy() > 0 || wanted(service, &state.current_spec(service), world) == 0 {
        service.recover(Trouble::Unavailable, world.now, "The service is available again.");
        return;
    }
    if !service.is_due(Trouble::Unavailable, UNAVAILABLE_AFTER_MS, world) {
        return;
    }

    let spec = state.current_spec(service);
    if has_long_delay(&spec) {
        let seconds = spec.restart.delay_ms / 1_000;
        let text = format!("No replica is healthy. None is replaced, because the restart delay is {seconds} s.");
        return service.report(Trouble::Unavailable, world.now, &text);
    }

    // A replica that is still starting has its own time limit.
    let mut count = 0;
    for replica in
        service.replicas.iter_mut().filter(|replica| replica.health == Health::Unhealthy && replica.is_active())
    {
        replica.is_moving = true;
        count += 1;
    }
    let action = match &service.obstacle {
        _ if count > 0 => format!("Restarting the unhealthy replicas ({count})."),
        Some(obstacle) => format!("A replacement waits, because {obstacle}."),
        None => "No replica is replaced yet: each has time left for its first check, or may not restart.".to_owned(),
    };
    let text = format!("No replica has been healthy for {} s. {action}", UNAVAILABLE_AFTER_MS / 1_000);
    service.report(Trouble::Unavailable, world.now, &text);
}

/// Reports a high load. The policy of the service responds to it, and adds its decisions to the incident.
fn high_load(service: &mut Service, world: &World) {
    let Some((cpu, memory)) = world.loads.get(&service.name).and_then(|load| load.cpu.zip(load.memory)) else { return };
    if cpu <= HIGH_LOAD.0 && memory <= HIGH_LOAD.1 {
        service.recover(Trouble::HighLoad, world.now, "The load is normal again.");
    } else if service.is_due(Trouble::HighLoad, HIGH_LOAD_AFTER_MS, world) {
        let action = match &service.scaling {
            Some(scaling) if service.count >= scaling.max => {
                format!("Its policy has reached its maximum of {}.", scaling.max)
            }
            Some(scaling) => format!("Scaling by its policy: {}.", scaling.summary()),
            None => "It has no policy for scaling; add one with `fleetctl service autoscale`.".to_owned(),
        };
        let text =
            format!("The replicas use {cpu:.0} % of their processor time and {memory:.0} % of their memory. {action}");
        service.report(Trouble::HighLoad, world.now, &text);
    }
}
