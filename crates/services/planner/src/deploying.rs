//! Turns declared services into versions and rollouts. A refusal changes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_core::{Digest, Error, ErrorKind, NodeId, Timestamp};
use fleet_service_spec::routes::NUMBER_MAX;
use fleet_service_spec::{Condition, Declared, Dependency, ImageIdentity, Port, ServiceName, Spec, address_variable};

use crate::commands::{Request, check_count, check_policy};
use crate::placement::{explain, mismatch};
use crate::{Deployment, Node, Outcome, Rollout, Service, Stage, State, Version, World, rollout};

/// Most services of a site.
const SERVICES_MAX: usize = 500;
/// Most volumes that a site remembers. They must fit into the ledger.
const VOLUMES_MAX: usize = 400;

/// What a deployment does to a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// It creates the service.
    Create,
    /// It replaces the replicas.
    Update,
    /// It changes only their number.
    Scale,
    /// Nothing.
    Unchanged,
}

impl Change {
    /// Its name in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Update => "update",
            Self::Scale => "scale",
            Self::Unchanged => "unchanged",
        }
    }
}

/// The plan for one service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Planned {
    /// The service.
    pub name: ServiceName,
    /// What happens to it.
    pub change: Change,
    /// The number of the deployment to wait for, if there is one.
    pub deployment: Option<u32>,
    /// What differs, for people.
    pub details: Vec<String>,
}

impl State {
    /// Deploys `services`, each with the digest of its version. Dependencies must come before the services that wait for them.
    ///
    /// # Errors
    /// If a service cannot run at this site as it is declared.
    pub fn deploy(
        &mut self,
        services: Vec<(Declared, Digest)>,
        request: &Request,
        world: &World,
    ) -> Result<Vec<Planned>, Error> {
        check_hosts(world)?;

        let mut next = self.clone();
        let mut plans = Vec::new();
        for (declared, digest) in services {
            check_nodes(&declared, world)?;
            let warnings = next.data_warnings(&declared, world);
            let version_warnings = next.version_warnings(&declared, world);
            let mut plan = next.deploy_one(declared, digest.to_string(), &plans, request)?;
            plan.details.extend(warnings);
            if matches!(plan.change, Change::Create | Change::Update) {
                plan.details.extend(version_warnings);
            }
            plans.push(plan);
        }

        for service in plans.iter().filter_map(|plan| next.services.get(&plan.name)) {
            next.check_ports_of(service, &next.current_spec(service))?;
            next.check_names_of(service)?;
        }
        next.check_limits()?;

        if let Some(text) = &request.file {
            next.keep_file(text, &plans);
        }
        *self = next;
        Ok(plans)
    }

    /// Records that the current versions of the services in `plans` come from the file `text`.
    fn keep_file(&mut self, text: &str, plans: &[Planned]) {
        let digest = Digest::of(text.as_bytes()).to_string();
        for service in self.services.values_mut().filter(|one| plans.iter().any(|plan| plan.name == one.name)) {
            if let Some(version) = service.versions.iter_mut().find(|version| version.number == service.current) {
                version.file = Some(digest.clone());
            }
        }
        self.new_files.insert(digest, text.to_owned());
    }

    /// Deploys one service. `earlier` has the plans for the services before it in the same request.
    fn deploy_one(
        &mut self,
        declared: Declared,
        digest: String,
        earlier: &[Planned],
        request: &Request,
    ) -> Result<Planned, Error> {
        let Declared { name, spec, replicas, scaling, depends_on, is_always_new, .. } = declared;
        let known = self.services.remove(&name);
        let change = if known.as_ref().is_none_or(|known| known.is_removed) { Change::Create } else { Change::Update };
        let mut service = known.unwrap_or_else(|| Service::new(name.clone(), self.free_number(&name), request.now));
        let repeated = service.history.last().filter(|last| request.is(&last.request)).map(|last| last.number);
        let mut plan = Planned { name: name.clone(), change, deployment: repeated, details: Vec::new() };

        self.check_project(&service, &spec, request)?;
        service.project = request.project.clone().or(service.project);
        if change == Change::Create {
            service.start_afresh();
        }

        if let Some(scaling) = scaling
            && service.scaling.as_ref() != Some(&scaling)
        {
            plan.details.push(format!("scaling: {}", scaling.summary()));
            service.scaling = Some(scaling);
        }
        check_policy(&name, &spec, service.scaling.as_ref())?;

        let count = if spec.placement.is_global {
            service.count
        } else {
            check_count(&name, &spec, service.count_after(change, replicas))?
        };
        if count != service.count && change == Change::Update {
            plan.details.push(format!("replicas: {} to {count}", service.count));
        }

        let last = service.history.last().filter(|_| change == Change::Update);
        let unfinished = last.filter(|last| matches!(last.outcome, Outcome::Pending | Outcome::InProgress));
        let is_running = last.is_some() && service.rollout.is_none();
        let is_on_its_way = unfinished.is_some() && !request.is_emergency;
        let moved_image = request.moved_images.get(&name);
        let is_same = *self.current_spec(&service) == spec && !is_always_new && moved_image.is_none();

        if repeated.is_some() {
            // The first attempt has done the work.
        } else if is_same && (is_running || is_on_its_way) {
            plan.change = if count == service.count { Change::Unchanged } else { Change::Scale };
            plan.deployment = unfinished.map(|deployment| deployment.number);
            service.set_count(count, request.now, &format!("{} deployed a file with that number", request.by));
        } else {
            self.check_idle(&service, request.is_emergency)?;
            plan.details.extend(describe_version(change, &self.current_spec(&service), &spec, moved_image));
            let waits = self.waits(&name, depends_on, earlier)?;

            let awaits_image = spec.container().is_some() && moved_image.is_none();
            self.specs.insert(digest.clone(), Arc::new(spec));
            let version = service.add_version(digest, moved_image.cloned(), awaits_image);

            let cause = if request.is_emergency { "emergency" } else { "deploy" };
            plan.deployment = Some(self.roll(&mut service, version, cause, request, waits, Some(count)));
        }

        self.services.insert(name, service);
        Ok(plan)
    }

    /// The dependencies of `name`, each with its deployment among the `earlier` ones of the same request.
    fn waits(
        &self,
        name: &ServiceName,
        all: Vec<Dependency>,
        earlier: &[Planned],
    ) -> Result<Vec<(Dependency, Option<u32>)>, Error> {
        let wait = |dependency: Dependency| {
            if self.services.get(&dependency.service).is_none_or(|other| other.is_removed) {
                let message =
                    format!("cannot deploy {name}: it depends on {}, which is not deployed", dependency.service);
                return Err(
                    Error::new(ErrorKind::FailedPrecondition, message).with_next_step("Deploy that service first.")
                );
            }
            let plan = earlier.iter().find(|plan| plan.name == dependency.service);
            // A task that the request leaves as it is has no deployment, and its last one does not matter.
            let unchanged = (dependency.condition == Condition::Exited).then_some(0);
            Ok((dependency, plan.and_then(|plan| plan.deployment.or(unchanged))))
        };
        all.into_iter().map(wait).collect()
    }

    /// Begins a deployment of `version`, and returns its number.
    pub(crate) fn roll(
        &self,
        service: &mut Service,
        version: u32,
        cause: &str,
        request: &Request,
        waits: Vec<(Dependency, Option<u32>)>,
        count: Option<u32>,
    ) -> u32 {
        let now = request.now;
        let was_failing = service.stage() == Some(Stage::RollingBack);
        service.end_deployment(if was_failing { Outcome::Failed } else { Outcome::Superseded }, now);
        let number = service.history.last().map_or(1, |last| last.number + 1);
        service.history.push(Deployment {
            number,
            version,
            cause: cause.to_owned(),
            by: request.by.clone(),
            request: request.id.clone(),
            started_at: now,
            ended_at: None,
            outcome: Outcome::Pending,
            failure: None,
        });

        let must_wait = !waits.is_empty();
        service.rollout = Some(Rollout {
            stage: Stage::Waiting,
            is_hurried: request.is_emergency,
            progress_at: now,
            next_at: now,
            waits,
            count,
            count_before: None,
            was_failing: None,
        });
        service.current = version;
        service.routed_at = self.ledger.revision;

        service.note(now, format!("Deployment {number} brings version {version} ({cause}, by {}).", request.by));
        service.shorten_history();
        if !must_wait {
            rollout::begin(service, self, now);
        }
        number
    }

    /// A number that no service has. It follows from the name, so a stale address rarely leads to another service.
    fn free_number(&self, name: &ServiceName) -> u16 {
        let [high, low, ..] = Digest::of(name.as_str().as_bytes()).0;
        let taken: BTreeSet<u16> = self.services.values().map(|service| service.number).collect();
        let first = u16::from_be_bytes([high, low]) % NUMBER_MAX;
        (0..NUMBER_MAX).map(|step| (first + step) % NUMBER_MAX + 1).find(|number| !taken.contains(number)).unwrap_or(1)
    }

    /// The ports of all versions of `service` that run or should run.
    pub fn ports_in_use(&self, service: &Service) -> Vec<Port> {
        service.versions_in_use().into_iter().flat_map(|version| self.spec(service, version).ports.clone()).collect()
    }

    /// Refuses a published port of `spec` that another service than `own` has.
    pub(crate) fn check_ports_of(&self, own: &Service, spec: &Spec) -> Result<(), Error> {
        for other in self.services.values().filter(|other| !other.is_removed && other.name != own.name) {
            for theirs in self.ports_in_use(other) {
                let is_taken = |port: &&Port| port.published == theirs.published && !port.can_share(&theirs);
                if let Some(number) = spec.ports.iter().find(is_taken).and_then(|port| port.published) {
                    let message =
                        format!("service {} cannot have port {number}: service {} has it", own.name, other.name);
                    return Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step(
                        "Choose another port, or give both services HTTP and different host names or paths.",
                    ));
                }
            }
        }
        Ok(())
    }

    /// Refuses a name of `own` that callers cannot tell from a name of another service.
    fn check_names_of(&self, own: &Service) -> Result<(), Error> {
        let names = |service: &Service| {
            [vec![service.name.short().to_owned()], self.current_spec(service).aliases.clone()].concat()
        };
        let is_neighbor = |other: &&Service| {
            other.name.namespace() == own.name.namespace() && other.name != own.name && !other.is_removed
        };
        let variables: Vec<String> = names(own).iter().map(|name| address_variable(name)).collect();
        for other in self.services.values().filter(is_neighbor) {
            if let Some(name) = names(other).iter().find(|name| variables.contains(&address_variable(name))) {
                let message = format!(
                    "cannot deploy {}: callers could not tell it from {}, which has the name `{name}`",
                    own.name, other.name
                );
                return Err(Error::new(ErrorKind::FailedPrecondition, message)
                    .with_next_step("Choose names and aliases that differ in more than `-`, `_` and `.`."));
            }
        }
        Ok(())
    }

    fn check_limits(&self) -> Result<(), Error> {
        let mut volumes: BTreeSet<String> = self.ledger.volumes.keys().cloned().collect();
        for service in self.services.values() {
            volumes.extend(service.volume_keys(&self.current_spec(service)));
        }
        let message = match (self.services.len() > SERVICES_MAX, volumes.len() > VOLUMES_MAX) {
            (true, _) => format!("a site has at most {SERVICES_MAX} services"),
            (_, true) => format!(
                "a site has at most {VOLUMES_MAX} volumes, with those of services that were removed without `--forget-volumes`"
            ),
            _ => return Ok(()),
        };
        Err(Error::new(ErrorKind::FailedPrecondition, message))
    }
}

impl Service {
    fn new(name: ServiceName, number: u16, now: Timestamp) -> Self {
        Self {
            name,
            number,
            created_at: now,
            count: 1,
            current: 0,
            stable: None,
            versions: Vec::new(),
            history: Vec::new(),
            rollout: None,
            replicas: Vec::new(),
            scaling: None,
            scaled_at: now,
            moved_at: Timestamp::default(),
            secrets_at: now,
            routed_at: 0,
            obstacle: None,
            troubles: BTreeMap::new(),
            incident_notes: Vec::new(),
            notes: Vec::new(),
            is_removed: false,
            homes: Vec::new(),
            has_anonymous_volumes: false,
            project: None,
            slots: Vec::new(),
        }
    }

    /// Forgets the settings of a removed service with the same name. Its old replicas stay, because they may still be
    /// stopping.
    fn start_afresh(&mut self) {
        self.is_removed = false;
        self.stable = None;
        self.scaling = None;
        self.count = 1;
        self.homes.clear();
        self.has_anonymous_volumes = false;
    }

    /// The number of replicas after a deployment whose file asks for `declared`.
    fn count_after(&self, change: Change, declared: Option<u32>) -> u32 {
        let Some(scaling) = &self.scaling else { return declared.unwrap_or(self.count) };

        // A policy owns the number, unless the service is new.
        let asked = if change == Change::Create { declared.unwrap_or(self.count) } else { self.count };
        asked.clamp(scaling.min, scaling.max)
    }

    /// Adds a version whose content has the digest `spec`, and returns its number.
    pub(crate) fn add_version(
        &mut self,
        spec: String,
        image: Option<(ImageIdentity, NodeId)>,
        awaits_image: bool,
    ) -> u32 {
        let number = self.versions.last().map_or(1, |last| last.number + 1);
        let equal = self.versions.iter().rfind(|version| version.spec == spec);
        let file = equal.and_then(|version| version.file.clone());
        let is_of_team = equal.is_some_and(|version| version.is_of_team);
        self.versions.push(Version { number, spec, image, awaits_image, file, is_of_team });
        number
    }
}

/// Refuses a deployment while a host of release 0.4 awaits its replacement. It would serve its ports without new passwords.
fn check_hosts(world: &World) -> Result<(), Error> {
    let has_earlier_host =
        |node: &&Node| !node.is_lost() && node.report.as_ref().is_some_and(|report| !report.is_current);
    let Some(node) = world.nodes.values().find(has_earlier_host) else { return Ok(()) };

    let message = format!("cannot deploy services: node {} still runs its services with release 0.4", node.name);
    Err(Error::new(ErrorKind::FailedPrecondition, message)
        .with_next_step("An upgraded node replaces that process by itself. If it does not, run `fleetctl doctor`."))
}

/// Refuses a service that no node of the site may run. A lack of room may pass, so it is no reason.
fn check_nodes(declared: &Declared, world: &World) -> Result<(), Error> {
    if world.nodes.is_empty() {
        return Err(Error::new(
            ErrorKind::Unavailable,
            format!("cannot deploy {}: no node is ready yet", declared.name),
        )
        .with_next_step("Try again."));
    }

    let reserved = declared.spec.reservations;
    let refusal = |node: &crate::Node| {
        let capacity = node.report.as_ref().map(|report| report.capacity);
        let is_small = capacity
            .is_some_and(|has| has.millicores < reserved.millicores || has.memory_bytes < reserved.memory_bytes);
        let reason = mismatch(&declared.spec, node)
            .or_else(|| is_small.then(|| "it is smaller than the reservation".to_owned()))?;
        Some((node.name.clone(), reason))
    };
    let Some(refusals) = world.nodes.values().map(refusal).collect::<Option<Vec<_>>>() else { return Ok(()) };
    let message = format!("cannot deploy {}: {}", declared.name, explain(refusals.into_iter()));
    Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step(
        "Change the service, or the fleetd.yaml of a node. A reload takes a few seconds to reach the leader.",
    ))
}

/// What the version `new` brings, for people.
fn describe_version(
    change: Change,
    old: &Spec,
    new: &Spec,
    moved_image: Option<&(ImageIdentity, NodeId)>,
) -> Vec<String> {
    let mut details = if change == Change::Create {
        vec![new.summary()]
    } else if let Some((image, _)) = moved_image {
        vec![format!("{} is now the image {}", new.summary(), image.short_id())]
    } else {
        differences(old, new)
    };

    let added_ports = new.ports.iter().filter(|port| !old.ports.contains(port));
    for offer in added_ports.filter_map(Port::offer) {
        details.push(format!("port {offer}"));
    }
    details
}

/// The parts in which two versions differ. Values of variables may be confidential, so only their names appear.
fn differences(old: &Spec, new: &Spec) -> Vec<String> {
    let names: BTreeSet<&String> = old.environment.keys().chain(new.environment.keys()).collect();
    let changed: Vec<&str> = names
        .into_iter()
        .filter(|name| old.environment.get(*name) != new.environment.get(*name))
        .map(String::as_str)
        .collect();
    let is_replaced = old.summary() != new.summary();
    let parts = [
        (is_replaced, format!("{} replaces {}", new.summary(), old.summary())),
        (!changed.is_empty(), format!("environment: {}", changed.join(", "))),
        (old.files != new.files, "configs".to_owned()),
        (old.secrets != new.secrets, "secrets".to_owned()),
        (old.mounts != new.mounts || old.drivers != new.drivers, "volumes".to_owned()),
        (old.ports != new.ports, "ports".to_owned()),
        (old.check != new.check || old.check_times != new.check_times, "health check".to_owned()),
        ((old.limits, old.reservations) != (new.limits, new.reservations), "resources".to_owned()),
        (old.placement != new.placement, "placement".to_owned()),
    ];
    let parts: Vec<String> = parts.into_iter().filter_map(|(differs, text)| differs.then_some(text)).collect();
    match parts.is_empty() {
        true if old == new => vec!["the same settings, with new replicas".to_owned()],
        true => vec!["other settings".to_owned()],
        false => parts,
    }
}
