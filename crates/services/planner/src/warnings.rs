//! What a plan says about the surprising effects of a new version: a second writer, a repeated run, a secret that waits.

use std::path::Path;

use fleet_core::NodeId;
use fleet_service_spec::host::{Health, Location};
use fleet_service_spec::{Declared, SECOND_WRITER, Source, Spec};

use crate::placement::is_excluded;
use crate::{Replica, Service, State, World};

impl State {
    /// The warnings for a new version with the settings of `declared`.
    pub(crate) fn version_warnings(&self, declared: &Declared, world: &World) -> Vec<String> {
        let known = self.services.get(&declared.name).filter(|known| !known.is_removed);

        let mut warnings = self.second_writers(declared, known, world);
        warnings.extend(known.and_then(|service| self.repeated_run(service, &declared.spec)));
        warnings.extend(renewed_attempts(&declared.spec).map(str::to_owned));
        warnings.extend(changed_secret(&declared.spec));
        warnings
    }

    /// The warnings about what a new value of the secret `name` does to the services that use it.
    #[must_use]
    pub fn secret_warnings(&self, name: &str) -> Vec<String> {
        let warning = |service: &Service| {
            let spec = self.current_spec(service);
            let is_wanted = !service.is_removed && (service.count > 0 || spec.placement.is_global);
            let is_affected = is_wanted && spec.secrets.iter().any(|secret| secret.name == name);
            let effect = secret_effect(&spec).filter(|_| is_affected)?;
            Some(format!("service {}: a change of the secret `{name}` {effect}", service.name))
        };
        self.services.values().filter_map(warning).collect()
    }

    /// Names the services outside the file of `declared` that write to storage which it did not write to before.
    fn second_writers(&self, declared: &Declared, known: Option<&Service>, world: &World) -> Vec<String> {
        let Declared { name, spec, file_services, .. } = declared;
        // Only a Compose file can add storage.
        if file_services.is_empty() {
            return Vec::new();
        }

        let before = known.and_then(|service| Some(self.spec(service, service.stable?)));
        let is_new = |source: &&Source| before.as_ref().is_none_or(|before| !written(before).contains(source));

        let mut warnings = Vec::new();
        for source in written(spec).into_iter().filter(is_new) {
            for other in self.services.values().filter(|other| other.name != *name) {
                let is_writer = |replica: &&Replica| {
                    !matches!(replica.health, Health::Exited | Health::Failed)
                        && world.nodes.get(&replica.node).is_some_and(|node| !is_excluded(spec, node))
                        && written(&self.spec(other, replica.version))
                            .into_iter()
                            .any(|theirs| overlaps(theirs, source))
                };
                let Some(writer) = other.replicas.iter().find(is_writer) else { continue };

                let is_neighbor = other.name.namespace() == name.namespace();
                if is_neighbor && !file_services.contains(other.name.short()) {
                    warnings.push(format!(
                        "{SECOND_WRITER}: {0} is not in this file, but still runs and writes to {source}; \
                         if you have renamed it, first run `fleetctl service remove {0}`",
                        other.name
                    ));
                } else if !is_neighbor && matches!(source, Source::Path(_)) {
                    // Its name may be outside the scope of the caller.
                    warnings.push(format!(
                        "{SECOND_WRITER}: a service of another namespace writes to {source} on node {}; \
                         unless they can share it, choose another folder or, in a container, mount it with `:ro`",
                        world.name(writer.node)
                    ));
                }
            }
        }
        warnings.sort_unstable();
        warnings.dedup();
        warnings
    }

    /// The warnings about other services that write to the storage of `service` in a way that no plan can see.
    #[must_use]
    pub fn hidden_writers(&self, service: &Service, world: &World) -> Vec<String> {
        let own_locations = locations(service, world);
        let mut warnings = Vec::new();
        if own_locations.is_empty() {
            return warnings;
        }

        for other in self.services.values().filter(|other| other.name != service.name) {
            let is_neighbor = other.name.namespace() == service.name.namespace();
            for (node, theirs) in locations(other, world) {
                let is_hidden = |(own_node, own): &&(NodeId, &Location)| {
                    let is_reachable = own.is_remote == theirs.is_remote && (own.is_remote || *own_node == node);
                    let is_comparable = *own_node == node && (is_neighbor || matches!(own.source, Source::Path(_)));
                    let is_declared = is_comparable && overlaps(&own.source, &theirs.source);
                    is_reachable && !is_declared && is_nested(&own.path, &theirs.path)
                };
                let Some((_, own)) = own_locations.iter().find(is_hidden) else { continue };

                // Its name may be outside the scope of the caller.
                let writer = if is_neighbor {
                    format!("The service {}", other.name)
                } else {
                    "A service of another namespace".to_owned()
                };
                warnings.push(format!(
                    "{writer} can also write to {} through a link, a mount or a network share, and {SECOND_WRITER}. \
                     Choose another folder or, in a container, mount it with `:ro`. If sharing is safe and this service has \
                     no other state, set `x-fleet.stateless`.",
                    own.source
                ));
            }
        }
        warnings.sort_unstable();
        warnings.dedup();
        warnings
    }

    /// The warning that a rollback from `spec` repeats the finished work of `service`. That of a task is never repeated.
    fn repeated_run(&self, service: &Service, spec: &Spec) -> Option<String> {
        let stable = service.stable?;
        let has_finished = service.replicas.iter().any(|one| one.version == stable && one.health == Health::Exited);

        (has_finished && spec.update.rolls_back && !self.spec(service, stable).is_task).then(|| {
            format!(
                "if this update fails, the rollback may run the finished version {stable} again; \
                 to prevent that, set `deploy.update_config.failure_action: pause`"
            )
        })
    }
}

/// The named volumes and the folders with state that a replica with `spec` can write to.
fn written(spec: &Spec) -> Vec<&Source> {
    let volumes = spec.mounts.iter().filter(|mount| matches!(mount.source, Source::Volume(_)) && !mount.is_read_only);
    volumes.chain(spec.data_folders()).map(|mount| &mount.source).collect()
}

/// The locations that the replicas of `service` write to, each with its node.
fn locations<'a>(service: &Service, world: &'a World) -> Vec<(NodeId, &'a Location)> {
    let mut found = Vec::new();
    for replica in &service.replicas {
        let Some(status) = world.status(replica) else { continue };
        found.extend(status.locations.iter().map(|location| (replica.node, location)));
    }
    found
}

/// Whether two paths are equal, or one is inside the other.
fn is_nested(one: &str, other: &str) -> bool {
    Path::new(one).starts_with(other) || Path::new(other).starts_with(one)
}

/// Whether the names of two sources show that they have files in common.
fn overlaps(one: &Source, other: &Source) -> bool {
    match (one, other) {
        (Source::Path(one), Source::Path(other)) => is_nested(one, other),
        _ => one == other,
    }
}

/// Whether replicas with `spec` may do work that ends. The settings do not tell a worker from such a replica.
fn may_complete(spec: &Spec) -> bool {
    spec.is_task || (!spec.restart.after_success && spec.ports.is_empty())
}

/// The warning that work with `spec` can run more often than its restart policy says.
fn renewed_attempts(spec: &Spec) -> Option<&'static str> {
    match spec.restart.failures_max {
        _ if !may_complete(spec) => None,
        _ if spec.placement.is_global => {
            Some("it is global, so it may run again after its end when a node restarts or returns")
        }
        Some(1..) if spec.is_task => Some("a reboot before its last attempt resets the count of its attempts"),
        Some(1..) => Some(
            "a reboot or a move to another node resets the count of its attempts, even after the last one; \
             if a failure must be final, set its restart policy to `none`",
        ),
        _ => None,
    }
}

/// The surprising effect of a new value of a secret on a service with `spec`.
fn secret_effect(spec: &Spec) -> Option<&'static str> {
    if spec.update.canary.is_some_and(|canary| canary.promote_after_ms.is_none()) {
        return Some(
            "reaches its regular replicas only after you promote a new canary, so keep the old value valid until then",
        );
    }
    may_complete(spec).then_some("runs it again, even if it has completed")
}

/// The warning about that effect for a plan.
fn changed_secret(spec: &Spec) -> Option<String> {
    let effect = secret_effect(spec).filter(|_| !spec.secrets.is_empty())?;
    let names: Vec<String> = spec.secrets.iter().map(|secret| format!("`{}`", secret.name)).collect();
    Some(format!("a change of the secret {} {effect}", names.join(" or ")))
}
