//! Checks that a service may run, and reaches nothing outside the scope of its caller.

use fleet_core::{Error, ErrorKind};
use fleet_model::accounts::access;
use fleet_model::accounts::record::policy::applying;
use fleet_model::queues;
use fleet_model::queues::record::DEFAULT_QUEUE;
use fleet_planner::State;
use fleet_service_spec::web::host_closeness;
use fleet_service_spec::{Container, Port, Scaling, ScalingRule, ServiceName, Spec};
use fleet_site_access::read_failed;

use crate::ServicesContext;
use crate::commands::{invalid, reaches};

/// The privileges that keep a container within its own files and processes: Docker's defaults, and those that databases and
/// network programs commonly add.
const CONTAINED_PRIVILEGES: &str = "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID IPC_LOCK KILL MKNOD NET_ADMIN NET_BIND_SERVICE \
    NET_RAW SETFCAP SETGID SETPCAP SETUID SYS_CHROOT SYS_NICE SYS_PTRACE SYS_RESOURCE";

/// The first other privilege in the `cap_add` of `container`.
fn privilege_past_container(container: &Container) -> Option<&str> {
    let mut added = container.options.iter().filter_map(|option| option.strip_prefix("--cap-add="));
    added.find(|privilege| {
        let name = privilege.to_ascii_uppercase();
        !CONTAINED_PRIVILEGES.split_whitespace().any(|contained| contained == name.trim_start_matches("CAP_"))
    })
}

impl ServicesContext {
    /// Refuses new replicas that a policy denies, or that would wait for a secret.
    pub(crate) fn check_start(&self, name: &ServiceName, spec: &Spec, is_of_team: bool) -> Result<(), Error> {
        let policies = access::policies(&self.site.reader()?).map_err(read_failed)?;
        let needs = spec.capabilities();
        let denying = applying(&policies, name.namespace(), &needs)
            .find(|(_, policy)| policy.quota.is_some_and(|quota| quota.count == 0));
        if let Some(((namespace, capability), _)) = denying {
            let message =
                format!("cannot start replicas of {name}: the policy for `{namespace}` denies `{capability}`");
            return Err(Error::new(ErrorKind::PermissionDenied, message).with_next_step(
                "Run `fleetctl policy list`, and ask an administrator to allow it for this namespace.",
            ));
        }

        if let Some(privilege) = spec.container().filter(|_| is_of_team).and_then(privilege_past_container) {
            let message =
                format!("cannot start replicas of {name}: `cap_add: {privilege}` reaches beyond the container");
            return Err(Error::new(ErrorKind::PermissionDenied, message)
                .with_next_step("Remove it, or ask an administrator without a scope to deploy this service."));
        }

        if spec.acme_hosts().next().is_some() {
            self.acme()?;
        }
        for secret in spec.secrets.iter().map(|secret| secret.name.as_str()).chain(spec.route_secrets()) {
            self.areas.secret_changed_at(name.namespace(), is_of_team, secret).map_err(|mut error| {
                error.message = format!("cannot start replicas of {name}: {}", error.message);
                error
            })?;
        }
        Ok(())
    }

    /// Refuses a policy whose queue does not exist, because it would look empty for ever. A caller that reaches only the
    /// namespaces `within`, or only `within_queues`, must not learn the length of another team's queue.
    pub(crate) fn check_queue(
        &self,
        name: &ServiceName,
        scaling: &Scaling,
        within: &[String],
        within_queues: &[String],
    ) -> Result<(), Error> {
        let ScalingRule::Targets { queue: Some(queue), .. } = &scaling.rule else { return Ok(()) };
        let foreign = Error::new(ErrorKind::PermissionDenied, format!("queue `{}` is outside your scope", queue.name))
            .with_next_step("Name a queue of your scope.");
        if !within_queues.is_empty() && !within_queues.contains(&queue.name) {
            return Err(foreign);
        }

        let reader = self.site.reader()?;
        if queue.name != DEFAULT_QUEUE && queues::queue(&reader, &queue.name).map_err(read_failed)?.is_none() {
            return Err(invalid(format!(
                "the policy for {name} names the queue `{}`, which does not exist",
                queue.name
            ))
            .with_next_step("Create it with `fleetctl queue set`."));
        }

        let owners = queues::namespaces(&reader, &queue.name).map_err(read_failed)?;
        if within.is_empty() || owners.is_empty() || owners.iter().any(|owner| within.contains(owner)) {
            return Ok(());
        }
        Err(foreign)
    }
}

/// The ports of a site's services, as one caller sees them.
pub(crate) struct Receivers {
    own: Vec<Port>,
    /// Those outside its scope.
    foreign: Vec<Port>,
}

/// How closely the best of `ports` matches `host` at the port `number`, in the order of the balancer. `host` may be a pattern.
fn closeness(ports: &[Port], number: u16, host: &str) -> Option<usize> {
    let published = ports.iter().filter(|port| port.published == Some(number));
    published.filter_map(|port| host_closeness(&port.hosts, host)).max()
}

/// The same at any port, for those that have host names.
fn closeness_anywhere(ports: &[Port], host: &str) -> Option<usize> {
    ports.iter().filter(|port| !port.hosts.is_empty()).filter_map(|port| host_closeness(&port.hosts, host)).max()
}

impl Receivers {
    /// Those in `state`, for a caller that reaches only the namespaces `within`.
    pub(crate) fn of(state: &State, within: &[String]) -> Self {
        let ports = |is_own: bool| {
            let services =
                state.services.values().filter(|one| !one.is_removed && reaches(within, &one.name) == is_own);
            services.flat_map(|service| state.ports_in_use(service)).collect()
        };
        Self { own: ports(true), foreign: ports(false) }
    }

    /// Refuses a host name or a path of `spec` whose requests a service outside the scope receives.
    pub(crate) fn check(&self, spec: &Spec) -> Result<(), Error> {
        for port in &spec.ports {
            let Some(number) = port.published else { continue };
            let is_taken = |host: &&str| {
                // A certificate is valid at every port.
                if port.web.has_acme() && closeness_anywhere(&self.foreign, host) > closeness_anywhere(&self.own, host)
                {
                    return true;
                }
                let foreign = closeness(&self.foreign, number, host);
                let has_paths = |own: &&Port| own.web.paths == port.web.paths;
                let same_paths: Vec<Port> = self.own.iter().filter(has_paths).cloned().collect();
                // Where two teams share a name, a longer path would take requests from the other one.
                foreign >= closeness(&self.own, number, host) && foreign > closeness(&same_paths, number, host)
            };
            let any = (port.hosts.is_empty() && !port.web.paths.is_empty()).then_some("");
            if let Some(host) = port.hosts.iter().map(String::as_str).chain(any).find(is_taken) {
                let host = if host.is_empty() { "other host names" } else { host };
                let message = format!("a service outside your scope receives the requests for {host}");
                return Err(Error::new(ErrorKind::PermissionDenied, message)
                    .with_next_step("Choose another name or port, or ask an administrator to deploy this name."));
            }
        }
        Ok(())
    }
}
