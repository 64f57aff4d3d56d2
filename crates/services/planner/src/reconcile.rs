//! Starts and retires replicas until a service has the ones that it should have.
//!
//! An active replica either *stays*, or is *outgoing*: it has the wrong version, or its node is lost or drained. Rollouts,
//! drains and lost nodes are therefore one mechanism: add a replica, and retire an outgoing one when the new one is proven.

use fleet_core::NodeId;
use fleet_service_spec::host::Health;
use fleet_service_spec::{REPLICAS_MAX, ReplicaId, SLOT_TEMPLATE, Spec};

use crate::placement::{self, Search, Usage};
use crate::{Phase, Replica, Service, Stage, State, World, storage};

/// Most replicas in all phases. Each needs room in the service's document.
const RECORDS_MAX: usize = REPLICAS_MAX as usize + 80;
/// The pause between two moves for balance, milliseconds.
pub(crate) const MOVE_EVERY_MS: u64 = 30_000;

/// The number of replicas that `service` should have.
pub(crate) fn wanted(service: &Service, spec: &Spec, world: &World) -> usize {
    match (service.is_removed, spec.placement.is_global) {
        (true, _) => 0,
        (false, true) => {
            world.nodes.values().filter(|node| placement::is_member(spec, node)).count().min(REPLICAS_MAX as usize)
        }
        (false, false) => service.count as usize,
    }
}

/// The replicas of a drained node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Departure {
    /// The number of those that are still moving away.
    pub leaving: u32,
    /// Those that have no other node, each with the reason.
    pub staying: Vec<String>,
}

impl State {
    /// The number of replicas that `service` should have.
    pub fn wanted(&self, service: &Service, world: &World) -> usize {
        wanted(service, &self.current_spec(service), world)
    }

    /// What becomes of the replicas of the drained `node`.
    pub fn departure(&self, node: NodeId) -> Departure {
        let mut departure = Departure::default();
        for service in self.services.values() {
            for replica in service.replicas.iter().filter(|replica| replica.node == node) {
                match service.obstacle.as_ref().filter(|_| replica.is_active()) {
                    _ if replica.is_active() && replica.is_finished(&self.spec(service, replica.version)) => {}
                    Some(obstacle) => departure
                        .staying
                        .push(format!("replica {} stays, because {obstacle}", replica.id.name(&service.name))),
                    None => departure.leaving += 1,
                }
            }
        }
        departure
    }
}

/// Whether `replica` is active and need not move.
pub(crate) fn is_settled(replica: &Replica, spec: &Spec, world: &World) -> bool {
    let fits = |node: &crate::Node| !node.is_draining && placement::mismatch(spec, node).is_none();
    // A second replica of a task would do its work again.
    let is_bound =
        replica.is_finished(spec) || spec.is_task && matches!(replica.health, Health::Starting | Health::Healthy);
    replica.is_active()
        && replica.health != Health::Lost
        && (is_bound && !spec.placement.is_global
            || !replica.is_moving && world.nodes.get(&replica.node).is_some_and(fits))
}

/// The versions that should run, and the number of each.
fn goals(service: &Service, state: &State, world: &World) -> Vec<(u32, usize)> {
    let count = |version: u32| wanted(service, &state.spec(service, version), world);
    let previous = service.stable.filter(|stable| *stable != service.current);
    match (service.stage(), previous) {
        _ if service.is_removed => Vec::new(),
        (Some(Stage::Waiting), _) => service.stable.map(|stable| (stable, count(stable))).into_iter().collect(),
        (Some(Stage::Canary | Stage::AwaitingPromotion), Some(stable)) => {
            let canaries = state.current_spec(service).update.canary.map_or(0, |canary| canary.replicas as usize);
            vec![(stable, count(stable)), (service.current, canaries.min(count(service.current)))]
        }
        // The replicas that have replaced others remain, and the previous version fills the rest.
        (Some(Stage::Paused), Some(stable)) => {
            let spec = state.current_spec(service);
            let is_kept = |replica: &&Replica| {
                replica.version == service.current && replica.is_proven && is_settled(replica, &spec, world)
            };
            let kept = service.replicas.iter().filter(is_kept).count().min(count(stable));
            vec![(stable, count(stable) - kept), (service.current, kept)]
        }
        _ => vec![(service.current, count(service.current))],
    }
}

/// Starts and retires replicas of `service`.
pub(crate) fn reconcile(service: &mut Service, state: &mut State, world: &World, usage: &mut Usage) {
    let goals = goals(service, state, world);
    let stays = |service: &Service, state: &State, replica: &Replica| {
        goals.iter().any(|(version, _)| *version == replica.version)
            && is_settled(replica, &state.spec(service, replica.version), world)
    };
    let staying = service.replicas.iter().map(|replica| stays(service, state, replica)).collect();
    let total = goals.iter().map(|(_, count)| count).sum();
    let mut round = Round { service, state, world, staying, total };
    for &(version, count) in &goals {
        round.retire_surplus(version, count);
    }
    round.retire_replaced(&goals);
    round.start_prepared();
    if !placement::is_too_early(world) {
        let obstacle = goals.iter().fold(None, |first, &(version, count)| first.or(round.add(version, count, usage)));
        // An obstacle ends the waits of `node wait` and `deploy`, so a node that may report soon must not cause one.
        let obstacle = obstacle.filter(|_| round.service.obstacle.is_some() || !placement::is_unsure(world));
        if let Some(new) = obstacle.as_ref().filter(|_| obstacle != round.service.obstacle) {
            round.service.note(world.now, format!("A replica waits, because {new}."));
        }
        round.service.obstacle = obstacle;
        round.balance(usage);
    }
}

/// One reconciliation of one service.
struct Round<'a> {
    service: &'a mut Service,
    state: &'a mut State,
    world: &'a World,
    /// For each replica, whether it stays.
    staying: Vec<bool>,
    /// The number of replicas that should stay.
    total: usize,
}

impl Round<'_> {
    /// The positions of the replicas that meet `condition`, which also receives whether the replica stays.
    fn find(&self, condition: impl Fn(&Replica, bool) -> bool) -> Vec<usize> {
        let replicas = self.service.replicas.iter().zip(&self.staying).enumerate();
        replicas.filter(|(_, (replica, stays))| condition(replica, **stays)).map(|(index, _)| index).collect()
    }

    /// The outgoing replicas, those that serve least first.
    fn outgoing(&self) -> Vec<usize> {
        let mut outgoing = self.find(|replica, stays| replica.is_active() && !stays);
        outgoing.sort_by_key(|index| self.service.replicas[*index].health.is_good());
        outgoing
    }

    fn nodes_of(&self, version: u32) -> Vec<NodeId> {
        let own = self.find(|replica, stays| stays && replica.version == version);
        own.into_iter().map(|index| self.service.replicas[index].node).collect()
    }

    fn retire(&mut self, index: usize) {
        self.service.replicas[index].retire(self.state.ledger.revision, self.world.now);
        self.staying[index] = false;
    }

    /// Retires the replicas of `version` beyond `count`: first the unhealthy ones, then those on crowded nodes, then the newest.
    fn retire_surplus(&mut self, version: u32, count: usize) {
        let is_global = self.state.spec(self.service, version).placement.is_global;
        loop {
            let (own, nodes) =
                (self.find(|replica, stays| stays && replica.version == version), self.nodes_of(version));
            let crowd = |replica: &Replica| nodes.iter().filter(|node| **node == replica.node).count();
            let has_twins = is_global && own.iter().any(|index| crowd(&self.service.replicas[*index]) > 1);
            if own.len() <= count && !has_twins {
                return;
            }
            let worth = |index: &usize| {
                let replica = &self.service.replicas[*index];
                (
                    has_twins && crowd(replica) > 1,
                    !replica.health.is_good(),
                    !replica.is_proven,
                    crowd(replica),
                    replica.id,
                )
            };
            let Some(least) = own.into_iter().max_by_key(worth) else { return };
            self.retire(least);
        }
    }

    /// Retires the outgoing replicas that the service no longer needs.
    fn retire_replaced(&mut self, goals: &[(u32, usize)]) {
        let is_serving = |replica: &Replica, stays: bool| stays && replica.is_proven && replica.health.is_good();
        let (serving, outgoing) = (self.find(is_serving), self.outgoing());
        let spec = self.state.current_spec(self.service);
        let mut spare = (serving.len() + outgoing.len()).saturating_sub(self.total);
        for index in outgoing {
            let replica = &self.service.replicas[index];
            let is_unwanted = goals.iter().all(|(version, _)| *version != replica.version);
            let is_useless = replica.phase == Phase::Prepare
                || is_unwanted && !replica.is_proven && !replica.health.is_good() && replica.health != Health::Lost;
            let is_replaced = match spec.placement.is_global && self.total > 0 {
                true => {
                    serving.iter().any(|other| self.service.replicas[*other].node == replica.node)
                        || !self.world.nodes.get(&replica.node).is_some_and(|node| placement::is_member(&spec, node))
                            && (is_unwanted || replica.health != Health::Lost)
                }
                false => spare > 0,
            };
            if is_useless || is_replaced {
                spare = spare.saturating_sub(1);
                self.retire(index);
            }
        }
    }

    /// The replicas that may keep one with `spec` from starting on `node`, and the number of them from which they do.
    fn rivals(&self, spec: &Spec, node: NodeId) -> (Vec<usize>, usize) {
        let here = self.find(|other, _| other.phase != Phase::Prepare && other.node == node);
        if spec.placement.is_global {
            return (here, 1);
        }
        // The end of a replica on another node does not free the data of this one.
        let homes = self.service.homes.iter().filter(|home| **home == node).count();
        let room = homes.max(self.find(|other, stays| stays && other.node == node).len());
        if self.service.has_state(spec) && here.len() >= room {
            return (here, room);
        }
        (self.find(|other, _| other.phase != Phase::Prepare), if spec.is_exclusive { 1 } else { self.total })
    }

    /// Lets a prepared replica start when its predecessor has ended, and retires that predecessor.
    fn start_prepared(&mut self) {
        let prepared =
            self.find(|replica, stays| stays && replica.phase == Phase::Prepare && replica.health == Health::Prepared);
        let mut awaited = Vec::new();
        for index in prepared {
            let (node, version) = (self.service.replicas[index].node, self.service.replicas[index].version);
            let spec = self.state.spec(self.service, version);
            let (rivals, room) = self.rivals(&spec, node);
            if rivals.len() < room {
                self.service.replicas[index].enter(Phase::Run, self.state.ledger.revision, self.world.now);
                continue;
            }
            let ending =
                rivals.iter().find(|other| !self.service.replicas[**other].is_active() && !awaited.contains(*other));
            // The predecessor on the same node frees the room that this replica was given.
            let mut outgoing: Vec<usize> = self.outgoing().into_iter().filter(|other| rivals.contains(other)).collect();
            outgoing.sort_by_key(|other| {
                (self.service.replicas[*other].health.is_good(), self.service.replicas[*other].node != node)
            });
            match (ending, outgoing.first()) {
                (Some(&ending), _) => awaited.push(ending),
                (None, Some(&next)) => {
                    self.retire(next);
                    awaited.push(next);
                }
                (None, None) => {}
            }
        }
    }

    /// Adds replicas of `version`, as far as the pace of the rollout allows. Returns the reason if one finds no node.
    fn add(&mut self, version: u32, count: usize, usage: &mut Usage) -> Option<String> {
        let nodes = self.nodes_of(version);
        let missing = count.saturating_sub(nodes.len());
        if missing == 0 {
            return None;
        }

        // A gap is filled at once. Only a replacement waits for its turn.
        let spec = self.state.spec(self.service, version);
        let present = self.find(|replica, _| replica.is_active() && replica.health != Health::Lost);
        let gaps = self.total.saturating_sub(present.len());
        let turns = self.replacements_due(&spec);
        let free_records = RECORDS_MAX.saturating_sub(self.service.replicas.len());
        let allowed = missing.min(gaps.max(turns)).min(free_records);
        if allowed == 0 {
            return None;
        }

        let taken: Vec<NodeId> = present.iter().map(|index| self.service.replicas[*index].node).collect();
        // An empty replica must not become the only one, which a smaller number would then keep.
        let free = if nodes.is_empty() { 0 } else { missing };
        let search = Search::new(self.service, &spec, &nodes, self.state, self.world, usage);
        let mut search = search.returning_to(self.vacancies(version, &spec), free);

        for number in 0..allowed {
            let must_be_empty = spec.placement.is_global && number < gaps;
            let mut found = search.take(|node| !must_be_empty || !taken.contains(&node));
            if found.is_none() && number < turns {
                found = search.take(|_| true);
            }
            let Some(node) = found else { return Some(search.obstacle(self.world)) };

            usage.add(node, spec.reservations);
            self.place(version, &spec, node);
        }
        None
    }

    /// How many replacements the pace of the rollout allows to begin now.
    fn replacements_due(&self, spec: &Spec) -> usize {
        let rollout = self.service.rollout.as_ref();
        if rollout.is_some_and(|rollout| rollout.next_at > self.world.now) {
            return 0;
        }

        let is_unlimited = spec.update.parallelism == 0 || rollout.is_some_and(|rollout| rollout.is_hurried);
        let at_once = if is_unlimited { usize::MAX } else { spec.update.parallelism as usize };
        let unproven = self.find(|replica, stays| stays && !replica.is_proven).len();
        at_once.saturating_sub(unproven)
    }

    /// The homes that wait for a replica of `version`, which has `spec`. A canary shares one with the previous version.
    fn vacancies(&self, version: u32, spec: &Spec) -> Vec<NodeId> {
        let is_trial = matches!(self.service.stage(), Some(Stage::Canary | Stage::AwaitingPromotion));
        let staying = self.find(|replica, stays| stays && (!is_trial || replica.version == version));
        let taken: Vec<NodeId> = staying.into_iter().map(|index| self.service.replicas[index].node).collect();
        storage::vacancies(self.service, spec, &taken, self.state, self.world)
    }

    /// Gives a new replica of `version` on `node` a slot that no other one has: if possible, one that was on that node.
    fn take_slot(&mut self, version: u32, node: NodeId) -> u32 {
        let siblings = self.find(|replica, stays| stays && replica.version == version);
        let is_free = |index: &usize| siblings.iter().all(|one| self.service.replicas[*one].slot as usize != index + 1);
        let slots = &self.service.slots;
        let has_state = self.service.has_state(&self.state.spec(self.service, version));
        let was_here = (0..slots.len()).filter(is_free).find(|index| has_state && slots[*index] == node);
        let index = was_here.or_else(|| (0..slots.len()).find(is_free)).unwrap_or(slots.len());

        match self.service.slots.get_mut(index) {
            Some(slot) => *slot = node,
            None => self.service.slots.push(node),
        }
        index as u32 + 1
    }

    fn place(&mut self, version: u32, spec: &Spec, node: NodeId) {
        let slot = if spec.has_template(SLOT_TEMPLATE) { self.take_slot(version, node) } else { 0 };
        let ledger = &mut self.state.ledger;
        ledger.volumes.extend(self.service.volume_keys(spec).into_iter().map(|key| (key, node)));
        ledger.replicas += 1;
        // The last version of a task that completed does not run again only because a later one has failed.
        let is_fallback = version != self.service.current || self.service.stage() == Some(Stage::RollingBack);
        let is_done = spec.is_task && self.service.stable == Some(version) && is_fallback;
        self.service.replicas.push(Replica {
            id: ReplicaId(ledger.replicas),
            version,
            node,
            phase: if self.service.stops_first(spec) && !is_done { Phase::Prepare } else { Phase::Run },
            revision: ledger.revision,
            health: if is_done { Health::Exited } else { Health::Pending },
            since: self.world.now,
            ports: Default::default(),
            restarts: 0,
            is_proven: false,
            is_moving: false,
            gateway: None,
            slot,
        });
        self.staying.push(true);
    }

    /// Moves one replica from a crowded node, if the service is quiet and a move leaves no gap.
    fn balance(&mut self, usage: &Usage) {
        let spec = self.state.current_spec(self.service);
        let is_calm = |replica: &Replica| {
            replica.health == Health::Healthy && self.world.ms_since(replica.since) >= MOVE_EVERY_MS
        };
        let is_quiet = self.service.rollout.is_none()
            && self.staying.iter().all(|stays| *stays)
            && self.service.replicas.iter().all(is_calm)
            && self.world.ms_since(self.service.moved_at) >= MOVE_EVERY_MS;
        let is_bound = spec.is_task || self.service.stops_first(&spec) || self.service.has_state(&spec);
        if !is_quiet || is_bound || spec.placement.is_global || self.total < 2 {
            return;
        }
        let search =
            Search::new(self.service, &spec, &self.nodes_of(self.service.current), self.state, self.world, usage);
        let crowded = search.crowded();
        let Some(replica) = self.service.replicas.iter_mut().rfind(|replica| Some(replica.node) == crowded) else {
            return;
        };
        replica.is_moving = true;
        let text = format!(
            "Replica {} moves away from {}, for balance.",
            replica.id.name(&self.service.name),
            self.world.name(replica.node)
        );
        self.service.moved_at = self.world.now;
        self.service.note(self.world.now, text);
    }
}
