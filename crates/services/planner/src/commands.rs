//! The commands for a service that exists. A repeated command changes nothing.

use std::collections::BTreeMap;

use fleet_core::{Error, ErrorKind, NodeId, Timestamp};
use fleet_service_spec::host::Health;
use fleet_service_spec::{Container, ImageIdentity, REPLICA_PORTS_MAX, REPLICAS_MAX, Scaling, ServiceName, Spec};

use crate::{Deployment, Outcome, Replica, Service, Stage, State};

/// The circumstances of a command.
#[derive(Clone, Debug, Default)]
pub struct Request {
    /// Its id; empty if it is never repeated.
    pub id: String,
    /// Its principal.
    pub by: String,
    /// Its time.
    pub now: Timestamp,
    /// Whether its rollout skips the canary and all waits.
    pub is_emergency: bool,
    /// The folder of its file, if nothing else tells that file from those of other projects.
    pub project: Option<String>,
    /// Whether its services may get the data of another project.
    pub takes_over: bool,
    /// The text of its file, if the site should keep that.
    pub file: Option<String>,
    /// The [moved images](crate::Version::moved_image) of those of its services whose settings are unchanged.
    pub moved_images: BTreeMap<ServiceName, (ImageIdentity, NodeId)>,
}

impl Request {
    pub(crate) fn is(&self, id: &str) -> bool {
        !id.is_empty() && id == self.id
    }
}

fn refused(message: String) -> Error {
    Error::new(ErrorKind::FailedPrecondition, message)
}

/// `count`, if a service with `spec` can have that number of replicas.
pub(crate) fn check_count(name: &ServiceName, spec: &Spec, count: u32) -> Result<u32, Error> {
    let reason = match count {
        _ if spec.placement.is_global => "it is global, so it has one on each node".to_owned(),
        0 if spec.is_task => "other services would take that for the end of its work".to_owned(),
        2.. if spec.is_exclusive => "it is exclusive".to_owned(),
        _ if count > REPLICAS_MAX => format!("the limit is {REPLICAS_MAX}"),
        _ if count as usize * spec.targets().len() > REPLICA_PORTS_MAX as usize => {
            format!("all of them together may have at most {REPLICA_PORTS_MAX} ports")
        }
        _ => return Ok(count),
    };
    Err(Error::new(ErrorKind::InvalidInput, format!("service {name} cannot have {count} replicas: {reason}")))
}

/// Checks that a service with `spec` can follow `scaling`.
pub(crate) fn check_policy(name: &ServiceName, spec: &Spec, scaling: Option<&Scaling>) -> Result<(), Error> {
    let Some(scaling) = scaling else { return Ok(()) };
    let invalid =
        |problem| Error::new(ErrorKind::InvalidInput, format!("the policy for {name} cannot work: {problem}"));
    scaling.check().map_err(invalid)?;
    let next_step = format!("Change the policy, or end it with `fleetctl service autoscale --off {name}`.");
    check_count(name, spec, scaling.max).map(drop).map_err(|error| error.with_next_step(next_step))
}

impl Service {
    /// Sets the number of replicas. `reason` completes the sentence "…, because".
    pub(crate) fn set_count(&mut self, count: u32, now: Timestamp, reason: &str) {
        if let Some(rollout) = &mut self.rollout {
            (rollout.count, rollout.count_before) = (None, None);
        }
        if count != self.count {
            let text = format!("Scaling from {} to {count} replicas, because {reason}.", self.count);
            (self.count, self.scaled_at) = (count, now);
            match self.has_incident(crate::Trouble::HighLoad) {
                true => self.report(crate::Trouble::HighLoad, now, &text),
                false => self.note(now, text),
            }
        }
    }
}

impl State {
    /// The service called `namespace/name`, or the only one called `name`.
    ///
    /// # Errors
    /// `NotFound`, or `InvalidInput` if several namespaces have the name.
    pub fn find(&self, wanted: &str) -> Result<&Service, Error> {
        self.find_among(wanted, |_| true)
    }

    /// The same among the services that are visible.
    ///
    /// # Errors
    /// As [`State::find`].
    pub fn find_among(&self, wanted: &str, is_visible: impl Fn(&ServiceName) -> bool) -> Result<&Service, Error> {
        let visible = self.services.values().filter(|one| is_visible(&one.name));
        let mut found = visible.filter(|one| [one.name.as_str(), one.name.short()].contains(&wanted));
        match (found.next(), found.next()) {
            (Some(only), None) => Ok(only),
            (Some(one), Some(other)) => {
                let message = format!("`{wanted}` may mean {} or {}", one.name, other.name);
                Err(Error::new(ErrorKind::InvalidInput, message).with_next_step("Name the service with its namespace."))
            }
            (None, _) => Err(Error::new(ErrorKind::NotFound, format!("service `{wanted}` does not exist"))
                .with_next_step("Run `fleetctl service list`.")),
        }
    }

    /// Refuses another version of a task that is at work, unless that `is_emergency`. It would be stopped in the middle.
    pub(crate) fn check_idle(&self, service: &Service, is_emergency: bool) -> Result<(), Error> {
        let is_working = |one: &Replica| {
            one.is_active()
                && matches!(one.health, Health::Starting | Health::Healthy)
                && self.spec(service, one.version).is_task
        };
        if is_emergency || service.is_removed || !service.replicas.iter().any(is_working) {
            return Ok(());
        }
        Err(refused(format!("the task {} is still running", service.name))
            .with_next_step("Wait for its end. To stop it in the middle, use `deploy --emergency` or `remove`."))
    }

    /// Changes the service `name` with `change`, unless that fails.
    fn change<T>(
        &mut self,
        name: &ServiceName,
        change: impl FnOnce(&Self, &mut Service) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let mut service = self.find(name.as_str())?.clone();
        if service.is_removed {
            return Err(refused(format!("service {name} is being removed")));
        }
        let result = change(self, &mut service)?;
        self.services.insert(name.clone(), service);
        Ok(result)
    }

    /// Sets the number of replicas.
    ///
    /// # Errors
    /// If the service cannot have that number, or its policy would undo it.
    pub fn scale(&mut self, name: &ServiceName, count: u32, request: &Request) -> Result<(), Error> {
        self.change(name, |state, service| {
            check_count(name, &state.current_spec(service), count)?;
            // No replica at all is a planned downtime, which a policy leaves alone.
            if let Some(Scaling { min, max, .. }) =
                service.scaling.as_ref().filter(|one| count != 0 && !(one.min..=one.max).contains(&count))
            {
                return Err(refused(format!("the policy of {name} keeps it between {min} and {max} replicas"))
                    .with_next_step(format!(
                        "Change the policy, or end it with `fleetctl service autoscale --off {name}`."
                    )));
            }
            let spec = state.current_spec(service);
            if count > 1
                && service.count <= 1
                && (spec.volumes().next().is_some() || spec.data_folders().next().is_some())
            {
                service.note(
                    request.now,
                    "Its replicas on one node will write to the same volume or folder at the same time.",
                );
            }
            service.set_count(count, request.now, &format!("{} asked for it", request.by));
            Ok(())
        })
    }

    /// Sets or ends the policy for scaling.
    ///
    /// # Errors
    /// If the service cannot follow it.
    pub fn set_policy(&mut self, name: &ServiceName, scaling: Option<Scaling>, request: &Request) -> Result<(), Error> {
        self.change(name, |state, service| {
            check_policy(name, &state.current_spec(service), scaling.as_ref())?;
            if scaling != service.scaling {
                let policy = scaling.as_ref().map_or_else(|| "none".to_owned(), Scaling::summary);
                service.note(request.now, format!("The policy for scaling is now: {policy} (by {}).", request.by));
            }
            if let Some(scaling) = &scaling {
                let count = service.count.clamp(scaling.min, scaling.max);
                service.set_count(count, request.now, "the policy requires it");
            }
            service.scaling = scaling;
            Ok(())
        })
    }

    /// Replaces all replicas with new ones of the same settings, and returns the number of that deployment.
    ///
    /// # Errors
    /// If the service does not exist, or a rollout is under way.
    pub fn restart(&mut self, name: &ServiceName, cause: &str, request: &Request) -> Result<u32, Error> {
        self.change(name, |state, service| {
            if let Some(last) = service.history.last().filter(|last| request.is(&last.request)) {
                return Ok(last.number);
            }
            if service.history.last().is_some_and(|last| last.ended_at.is_none()) {
                return Err(refused(format!("service {name} has a rollout"))
                    .with_next_step("Wait for its end, promote its canary, or roll back."));
            }
            let current = service.version(service.current);
            let digest = current.map(|version| version.spec.clone()).unwrap_or_default();
            let spec = state.current_spec(service);
            let is_moving = spec.container().is_some_and(Container::is_moving);
            let image = current.and_then(|version| version.image.clone()).filter(|_| !is_moving);
            let awaits_image = spec.container().is_some() && image.is_none();

            let version = service.add_version(digest, image, awaits_image);
            Ok(state.roll(service, version, cause, request, Vec::new(), None))
        })
    }

    /// Restarts a service whose secrets have changed at `changed_at`, once that is possible.
    pub fn follow_secrets(&mut self, name: &ServiceName, changed_at: Timestamp, now: Timestamp) {
        let Some(service) = self.services.get(name).filter(|service| changed_at > service.secrets_at) else { return };
        let request = Request { by: "fleet".to_owned(), now: now.max(changed_at), ..Request::default() };
        // During a rollout the restart is refused, and a later step tries again.
        if service.stage() != Some(Stage::Waiting) && self.restart(name, "secret", &request).is_ok() {
            self.services.entry(name.clone()).and_modify(|service| service.secrets_at = changed_at);
        }
    }

    /// Goes back to `target`, without canary and waits. Returns the number of that deployment.
    ///
    /// `target` is the number of a version, an image, or its tag. If it is empty, it is the last version that worked.
    ///
    /// # Errors
    /// If the history has no such version.
    pub fn roll_back(&mut self, name: &ServiceName, target: &str, request: &Request) -> Result<u32, Error> {
        self.change(name, |state, service| {
            if let Some(last) = service.history.last().filter(|last| request.is(&last.request)) {
                return Ok(last.number);
            }
            let version = state.target(service, target)?;
            state.check_idle(service, false)?;
            let spec = state.spec(service, version);
            check_policy(name, &spec, service.scaling.as_ref())?;
            if !spec.placement.is_global {
                check_count(name, &spec, service.count)?;
            }
            state.check_ports_of(service, &spec)?;
            let request = Request { is_emergency: true, ..request.clone() };
            Ok(state.roll(service, version, "rollback", &request, Vec::new(), None))
        })
    }

    /// Whether two versions have the same settings and image, as after a restart. A moving image may always differ.
    fn are_alike(&self, service: &Service, one: u32, other: u32) -> bool {
        let spec = self.spec(service, one);
        let is_moving = spec.container().is_some_and(Container::is_moving);
        let image = |number: u32| service.version(number).and_then(|version| version.image.as_ref());
        let has_moved = image(one).zip(image(other)).is_some_and(|((first, _), (second, _))| !first.is_met_by(second));

        one == other || (!is_moving && !has_moved && self.spec(service, other) == spec)
    }

    /// Whether somebody has rolled back from the settings of `version`, and nobody has deployed them since.
    fn is_withdrawn(&self, service: &Service, version: u32) -> bool {
        let has_it = |one: &Deployment| self.are_alike(service, version, one.version);
        let later = service.history.iter().rev().filter(|one| one.outcome != Outcome::RolledBack);
        later.take_while(|one| !has_it(one)).last().is_some_and(|next| next.cause == "rollback")
    }

    fn target(&self, service: &Service, target: &str) -> Result<u32, Error> {
        if target.is_empty() {
            return self.previous_version(service).ok_or_else(|| {
                not_in_history(service, format!("service {} has no earlier version that worked", service.name))
            });
        }

        let has_image = |version: &u32| {
            let spec = self.spec(service, *version);
            spec.container().is_some_and(|container| container.image == target || container.tag() == Some(target))
        };
        let newest_first = || service.versions.iter().rev().map(|version| version.number);

        // Of several versions with the image, one that has worked is preferred.
        let by_image = completed_versions(service).chain(newest_first()).find(has_image);
        let by_number = newest_first().find(|number| number.to_string() == target);

        match (by_number, by_image) {
            (Some(number), Some(other)) if !has_image(&number) => {
                let image = self.spec(service, other).summary();
                let message = format!("`{target}` may mean version {number}, or the image {image} of version {other}");
                Err(refused(message).with_next_step("Name the whole image of the version that you mean."))
            }
            (Some(number), _) | (None, Some(number)) => Ok(number),
            (None, None) => {
                Err(not_in_history(service, format!("the history of {} has no version `{target}`", service.name)))
            }
        }
    }

    /// The latest version of `service` that has worked and differs from the current one.
    fn previous_version(&self, service: &Service) -> Option<u32> {
        let differs = |version: &u32| !self.are_alike(service, service.current, *version);

        if let Some(stable) = service.stable.filter(differs) {
            return Some(stable);
        }
        completed_versions(service).filter(|version| !self.is_withdrawn(service, *version)).find(differs)
    }

    /// Continues a rollout after its canary, and returns the number of its deployment.
    ///
    /// # Errors
    /// If the service has no healthy canary.
    pub fn promote(&mut self, name: &ServiceName, request: &Request) -> Result<u32, Error> {
        self.change(name, |state, service| {
            let had_canary = state.current_spec(service).update.canary.is_some();
            match &mut service.rollout {
                Some(rollout) if rollout.stage == Stage::AwaitingPromotion => {
                    (rollout.stage, rollout.progress_at) = (Stage::Rolling, request.now);
                    service.note(request.now, format!("Version {} is promoted by {}.", service.current, request.by));
                }
                Some(rollout) if rollout.stage == Stage::Rolling && had_canary => {}
                Some(rollout) if rollout.stage == Stage::Canary => {
                    return Err(refused(format!("the canary of {name} has not been healthy for long enough")));
                }
                _ => return Err(refused(format!("service {name} has no canary"))),
            }
            Ok(service.history.last().map_or(0, |last| last.number))
        })
    }

    /// Stops all replicas, and then deletes the service. The data of its volumes stays, and so does their node unless it
    /// `forgets_volumes`.
    ///
    /// # Errors
    /// If it must forget a volume that another service has.
    pub fn remove(&mut self, name: &ServiceName, forgets_volumes: bool, request: &Request) -> Result<(), Error> {
        let volumes_of = |service: &Service| -> Vec<String> {
            let specs = service.versions_in_use().into_iter().map(|version| self.spec(service, version));
            specs.flat_map(|spec| service.volume_keys(&spec)).collect()
        };
        let forgotten = if forgets_volumes { volumes_of(self.find(name.as_str())?) } else { Vec::new() };
        for other in self.services.values().filter(|other| other.name != *name && !other.is_removed) {
            if let Some(volume) = volumes_of(other).iter().find(|volume| forgotten.contains(volume)) {
                return Err(refused(format!("service {} has the volume {volume} too", other.name))
                    .with_next_step("Remove that service first."));
            }
        }
        self.ledger.forget_volumes(&forgotten);
        if let Some(service) = self.services.get_mut(name).filter(|service| !service.is_removed) {
            service.end_deployment(Outcome::Superseded, request.now);
            (service.is_removed, service.rollout) = (true, None);
            service.note(request.now, format!("The service is removed by {}.", request.by));
            self.ledger.breakers.remove(name.as_str());
        }
        Ok(())
    }
}

/// The versions whose deployments have completed, the latest first.
fn completed_versions(service: &Service) -> impl Iterator<Item = u32> {
    let completed = service.history.iter().rev().filter(|deployment| deployment.outcome == Outcome::Completed);
    completed.map(|deployment| deployment.version)
}

/// A refusal that refers to the history of `service`.
fn not_in_history(service: &Service, message: String) -> Error {
    refused(message).with_next_step(format!("Run `fleetctl service history {}`.", service.name))
}
