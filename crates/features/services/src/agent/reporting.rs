//! Turns the report of a host into that for the leader, with the warnings that only this node can give. Pure.

use std::collections::BTreeMap;

use fleet_planner::{NodeReport, Service, State};
use fleet_service_spec::host::Report;
use fleet_service_spec::routes::is_for_containers;
use fleet_service_spec::{Resources, ServiceName};

/// What does not change about a node while it runs.
#[derive(Clone, Copy)]
pub(super) struct Traits {
    pub(super) capacity: Resources,
    /// Whether the limits of its processes are in a slice of systemd.
    pub(super) limits_leave_unit: bool,
}

/// The part of the host's `report` that the planner needs. `outdated` has the services whose certificates and users the node
/// cannot fetch, with the reasons. `adoption_problem` says why a host of release 0.4 still runs.
pub(super) fn for_leader(
    report: &Report,
    traits: Traits,
    outdated: &BTreeMap<ServiceName, String>,
    adoption_problem: Option<&str>,
    state: &State,
) -> NodeReport {
    let mut own = NodeReport {
        revision: report.revision,
        capacity: traits.capacity,
        replicas: report.replicas.clone(),
        problems: report.balancing.unusable.clone(),
        warnings: BTreeMap::new(),
        lacking: report.balancing.lacking.clone(),
        is_current: report.is_current,
    };
    let mut warn = |service: &ServiceName, warning: String| {
        own.warnings
            .entry(service.clone())
            .and_modify(|known| *known += &format!(". It also {warning}"))
            .or_insert(warning);
    };

    for (service, reason) in outdated {
        warn(
            service,
            format!("still uses earlier certificates and passwords, because it cannot fetch the new ones ({reason})"),
        );
    }
    for (service, address) in &report.balancing.untrusted_proxies {
        let advice = "if that is your proxy, list it in `services.trusted-proxies`";
        warn(service, format!("removes the `X-Forwarded-` headers of {address}; {advice}"));
    }
    for service in state.services.values() {
        if let Some(problem) = adoption_problem {
            warn(
                &service.name,
                format!("applies no changes, because it cannot adopt the volumes of release 0.4 ({problem})"),
            );
        }
        about_replicas(service, report, traits, state).into_iter().for_each(|warning| warn(&service.name, warning));
    }

    let mut unoffered = BTreeMap::new();
    for (address, (services, reason)) in &report.balancing.unbound {
        for service in services.iter().filter_map(|name| state.services.get(name)) {
            let publishes =
                |version| state.spec(service, version).ports.iter().any(|port| port.published == Some(address.port()));
            // A port that only an earlier version has must not fail the version that replaces it.
            let is_given_up =
                !publishes(service.current) && service.versions.iter().any(|version| publishes(version.number));
            if is_for_containers(*address) {
                unoffered.insert(&service.name, reason);
            } else if !is_given_up {
                own.problems.insert(service.name.clone(), reason.clone());
            }
        }
    }
    for (service, reason) in unoffered {
        warn(service, format!("offers it to no container, because it {reason}"));
    }
    own
}

/// The warnings about those replicas of `service` that are in `report`.
fn about_replicas(service: &Service, report: &Report, traits: Traits, state: &State) -> Vec<String> {
    let mut statuses =
        service.replicas.iter().filter_map(|one| Some((one.id, report.replicas.get(&one.id)?))).peekable();
    let mut warnings = Vec::new();
    if statuses.peek().is_none() {
        return warnings;
    }

    let spec = state.current_spec(service);
    if traits.limits_leave_unit && spec.container().is_none() && spec.limits != Resources::default() {
        warnings.push(
            "sets its limits in a slice of systemd, which may end them; run the node in the units of Fleet".to_owned(),
        );
    }
    if let Some(reason) = &report.outside_unit {
        warnings.push(format!("will kill its replicas at a shutdown, because {reason}"));
    }
    if let Some(port) = statuses.clone().find_map(|(_, status)| status.unpublished_udp_port) {
        warnings.push(format!(
            "has a replica that listens on UDP port {port}, but UDP to the name of a service is dropped; if it has senders, \
             publish `{port}:{port}/udp` to the network and send to the node; otherwise turn that listener off"
        ));
    }
    if let Some((id, port)) = statuses.find_map(|(id, status)| Some((id, status.open_port?))) {
        warnings.push(format!(
            "leaves port {port} of replica {} open to the network; let the process listen on `$FLEET_LISTEN`, or restart it if it \
             began during an upgrade",
            id.name(&service.name)
        ));
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_warning_does_not_hide_another() {
        let web: ServiceName = "web".parse().unwrap();
        let mut report = Report::idle(1);
        report.balancing.untrusted_proxies.insert(web.clone(), [10, 0, 0, 1].into());
        let traits = Traits { capacity: Resources::default(), limits_leave_unit: false };

        let outdated = BTreeMap::from([(web.clone(), "no response".to_owned())]);
        let warning = &for_leader(&report, traits, &outdated, None, &State::default()).warnings[&web];
        assert!(warning.contains("(no response). It also removes the `X-Forwarded-` headers of 10.0.0.1"), "{warning}");
    }
}
