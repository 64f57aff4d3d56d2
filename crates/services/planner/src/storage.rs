//! Keeps services with their data.
//!
//! A named volume ties all its services to one node, in the ledger. Other state belongs to single replicas, whose nodes are
//! the *homes* of their service. A home without a replica is a *vacancy*, and a new replica must fill one.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::{Digest, Error, ErrorKind, NodeId};
use fleet_service_spec::{Declared, Mount, ServiceName, Source, Spec};

use crate::placement::is_excluded;
use crate::{Ledger, Replica, Request, Service, State, World};

/// The hexadecimal digits of a volume and of a project in [`Ledger::owners`].
const FILLED_DIGITS: usize = 12;
const PROJECT_DIGITS: usize = 6;
/// Most entries of [`Ledger::forgotten`].
const FORGOTTEN_MAX: usize = 100;

impl Service {
    /// Whether its replicas with `spec` have data that their successors need.
    pub(crate) fn has_state(&self, spec: &Spec) -> bool {
        spec.has_state() || self.has_anonymous_volumes && spec.passes_on_anonymous_volumes()
    }

    /// Whether a replica with `spec` starts only after the end of its predecessor.
    pub(crate) fn stops_first(&self, spec: &Spec) -> bool {
        spec.stops_first() || self.has_anonymous_volumes && spec.passes_on_anonymous_volumes()
    }

    /// The keys of the volumes that tie its replicas with `spec` to one node.
    pub(crate) fn volume_keys(&self, spec: &Spec) -> Vec<String> {
        // A service that already has data in such a folder on several nodes must not leave any of them.
        let is_spread = self.homes.iter().any(|home| Some(home) != self.homes.first());
        let in_folders = spec.data_folders().filter_map(|mount| mount.volume.as_deref()).filter(|_| !is_spread);
        let volumes = spec.volumes().chain(in_folders).filter(|_| !spec.placement.is_global);
        volumes.map(|volume| volume_key(&self.name, volume)).collect()
    }

    /// The named volumes of `replica`, which has `spec`, that have had data.
    pub(crate) fn filled_volumes(&self, replica: &Replica, spec: &Spec, ledger: &Ledger) -> BTreeSet<String> {
        let is_filled = |volume: &str| {
            !spec.placement.is_global && ledger.filled.contains(&filled_entry(&volume_key(&self.name, volume)))
        };
        spec.volumes().filter(|volume| replica.is_proven || is_filled(volume)).map(str::to_owned).collect()
    }
}

fn volume_key(service: &ServiceName, volume: &str) -> String {
    format!("{}/{volume}", service.namespace())
}

/// The ledger has no room for each name a second time.
fn filled_entry(volume_key: &str) -> String {
    Digest::of(volume_key.as_bytes()).to_string()[..FILLED_DIGITS].to_owned()
}

fn project_entry(project: &str) -> String {
    Digest::of(project.as_bytes()).to_string()[..PROJECT_DIGITS].to_owned()
}

impl Ledger {
    /// Lets the volumes with these `keys` begin on any node, also without their data.
    pub(crate) fn forget_volumes(&mut self, keys: &[String]) {
        for key in keys {
            self.volumes.remove(key);
            self.forgotten.extend(self.filled.take(&filled_entry(key)));
        }
        for entry in self.forgotten.drain(..self.forgotten.len().saturating_sub(FORGOTTEN_MAX)) {
            self.owners.remove(&entry);
        }
    }

    /// Records that a service of `project` has data in the volume with this `key`.
    fn fill(&mut self, key: &str, project: Option<&str>) {
        let entry = filled_entry(key);
        self.forgotten.retain(|other| *other != entry);
        match project {
            Some(project) => self.owners.insert(entry.clone(), project_entry(project)),
            None => self.owners.remove(&entry),
        };
        self.filled.insert(entry);
    }
}

/// Records where the replicas of `service` have data.
pub(crate) fn remember(service: &mut Service, state: &mut State, world: &World) {
    if service.is_removed {
        return;
    }
    follow_anonymous_volumes(service, state, world);

    let mut homes = Vec::new();
    for replica in service.replicas.iter().filter(|one| one.is_active() && (one.is_proven || one.health.is_good())) {
        let spec = state.spec(service, replica.version);
        for key in service.volume_keys(&spec) {
            if state.ledger.volumes.contains_key(&key) {
                state.ledger.fill(&key, service.project.as_deref());
            }
        }
        homes.extend((service.has_state(&spec) && !spec.placement.is_global).then_some(replica.node));
    }

    // A version that moves the service may still fail.
    let is_final = service.rollout.is_none() || service.stable.is_none() || service.homes.is_empty();
    // With fewer, a successor has not started yet. With more, some are about to stop.
    let count = service.count as usize;
    if is_final && (service.homes.len().min(count).max(1)..=count).contains(&homes.len()) {
        homes.sort_unstable();
        service.homes = homes;
    }
}

/// Learns that `service` has anonymous volumes. It never unlearns that, because a rollback may need them again.
fn follow_anonymous_volumes(service: &mut Service, state: &State, world: &World) {
    let active = service.replicas.iter().filter(|replica| replica.is_active() && !service.has_anonymous_volumes);
    let Some(path) =
        active.filter_map(|replica| world.status(replica)).find_map(|status| status.anonymous_volumes.first())
    else {
        return;
    };
    service.has_anonymous_volumes = true;

    let spec = state.current_spec(service);
    if spec.is_stateless {
        return;
    }
    let effect = match spec.passes_on_anonymous_volumes() {
        true => {
            "Its replicas stay on their nodes, and stop before their successors start. If the data does not matter, set `x-fleet.stateless`"
        }
        false => "An update loses that data, because two versions run at once. To keep it, mount a named volume there",
    };
    service.note(world.now, format!("The service has an anonymous volume at {path}. {effect}."));
}

/// Whether the new `spec` of `service` has constraints that take it away from its `home`. A changed tag of the node does not.
fn leaves(service: &Service, spec: &Spec, home: NodeId, state: &State, world: &World) -> bool {
    let before = service.stable.map(|stable| state.spec(service, stable));
    before.is_none_or(|before| before.placement.constraints != spec.placement.constraints)
        && world.nodes.get(&home).is_none_or(|node| is_excluded(spec, node))
}

/// The homes to which new replicas of `service` with `spec` must go, if others stay on the nodes in `taken`.
pub(crate) fn vacancies(service: &Service, spec: &Spec, taken: &[NodeId], state: &State, world: &World) -> Vec<NodeId> {
    if spec.placement.is_global || !service.has_state(spec) {
        return Vec::new();
    }

    let mut vacancies = service.homes.clone();
    for node in taken {
        if let Some(index) = vacancies.iter().position(|home| home == node) {
            vacancies.swap_remove(index);
        }
    }
    vacancies.retain(|home| !leaves(service, spec, *home, state, world));
    vacancies
}

/// The warning for a new service with `spec` whose folder may have data on one of several nodes, as after its removal.
fn unplaced_folder(spec: &Spec, world: &World) -> Option<String> {
    let candidates = world.nodes.values().filter(|node| !is_excluded(spec, node)).count();
    let mount = spec.data_folders().find(|mount| mount.volume.is_none())?;
    (candidates > 1 && !spec.placement.is_global).then(|| {
        format!(
            "{candidates} nodes can provide its folder {}; if one has its data, name it in a constraint",
            mount.target
        )
    })
}

impl State {
    /// What the plan must say about the data of `declared`: that it leaves some behind, or gets some that it did not have.
    pub(crate) fn data_warnings(&self, declared: &Declared, world: &World) -> Vec<String> {
        let Declared { name, spec, .. } = declared;
        let Some(service) = self.services.get(name).filter(|known| !known.is_removed) else {
            let warning = |volume: &str| match filled_entry(&volume_key(name, volume)) {
                entry if self.ledger.filled.contains(&entry) => {
                    Some(format!("it gets the existing data of the volume `{volume}`"))
                }
                entry if self.ledger.forgotten.contains(&entry) => Some(format!(
                    "it gets the earlier data of the forgotten volume `{volume}` if its node still has that"
                )),
                _ => None,
            };
            return spec.volumes().filter_map(warning).chain(unplaced_folder(spec, world)).collect();
        };
        let left =
            service.homes.iter().find(|home| service.has_state(spec) && leaves(service, spec, **home, self, world));
        let warning =
            |home: &NodeId| format!("its data stays on node {}, which its constraints now exclude", world.name(*home));
        left.map(warning).into_iter().chain(self.replaced_storage(service, spec, world)).collect()
    }

    /// The warnings about the paths at which `spec` gives `service` other storage than that with its data.
    fn replaced_storage(&self, service: &Service, spec: &Spec, world: &World) -> Vec<String> {
        let Some(before) = service.stable.map(|stable| self.spec(service, stable)) else { return Vec::new() };
        let plain = |path: &str| path.trim_end_matches('/').to_owned();
        let mut earlier: BTreeMap<String, &Source> = BTreeMap::new();
        if before.passes_on_anonymous_volumes() {
            let statuses = service.replicas.iter().filter_map(|replica| world.status(replica));
            earlier.extend(
                statuses.flat_map(|status| &status.anonymous_volumes).map(|path| (plain(path), &Source::Temporary)),
            );
        }
        let has_data = |mount: &&Mount| {
            matches!(mount.source, Source::Volume(_)) || before.data_folders().any(|folder| folder == *mount)
        };
        earlier.extend(before.mounts.iter().filter(has_data).map(|mount| (plain(&mount.target), &mount.source)));

        let warning =
            |(path, old): (String, &Source)| match spec.mounts.iter().find(|mount| plain(&mount.target) == path) {
                Some(new) if new.source == *old => None,
                Some(new) => {
                    Some(format!("the data of {path} stays in {old}; it now gets {}, which may be empty", new.source))
                }
                // The image may still declare that volume.
                None if *old == Source::Temporary => None,
                None => Some(match spec.mounts.iter().find(|mount| mount.source == *old) {
                    Some(moved) => format!("the data of {path} moves to {}, and {path} keeps nothing", moved.target),
                    None => format!("the data of {path} stays in {old}, which it no longer gets"),
                }),
            };
        earlier.into_iter().filter_map(warning).collect()
    }

    /// Refuses to give `service`, with the new `spec`, the data of a service from another project than that of `request`.
    pub(crate) fn check_project(&self, service: &Service, spec: &Spec, request: &Request) -> Result<(), Error> {
        let Some(project) = request.project.as_ref().filter(|_| !request.takes_over) else { return Ok(()) };
        let keys = service.volume_keys(spec);
        let shares_data = |other: &Service| {
            let theirs = self.current_spec(other);
            other.name == service.name && other.has_state(&theirs)
                || other.volume_keys(&theirs).iter().any(|key| keys.contains(key))
        };

        let refused = |data: String| {
            let message = format!("cannot deploy {} from the folder `{project}`: it would get {data}", service.name);
            Err(Error::new(ErrorKind::FailedPrecondition, message)
                .with_next_step("For another project, give the file a `name`. For the same one, add `--take-over`."))
        };

        let mut unused = keys.clone();
        for other in self.services.values().chain([service]).filter(|other| !other.is_removed) {
            if let Some(owner) = other.project.as_ref().filter(|owner| *owner != project && shares_data(other)) {
                return refused(format!("the data of {}, which came from `{owner}`", other.name));
            }
            let theirs = other.volume_keys(&self.current_spec(other));
            unused.retain(|key| !theirs.contains(key));
        }

        let is_foreign = |key: &&String| {
            self.ledger.owners.get(&filled_entry(key)).is_some_and(|owner| *owner != project_entry(project))
        };
        match unused.iter().find(is_foreign) {
            Some(key) => refused(format!("the volume {key}, which a service from another folder has left")),
            None => Ok(()),
        }
    }
}
