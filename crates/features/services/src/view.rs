//! The services as clients see them: the replicated state, with what the leader has heard from the nodes.

use std::borrow::Cow;
use std::time::Duration;

use fleet_core::Error;
use fleet_model::members::record::NodeRecord;
use fleet_planner::{Awaited, Change, Deployment, Phase, Replica, Service, Stage, State, Verdict, World};
use fleet_protocol::pb::v1;
use fleet_protocol::text::size;
use fleet_service_spec::host::{Failure, Health};
use fleet_service_spec::{Port, Resources, Spec};

use crate::agent::host_in;
use crate::commands::{find, reaches};
use crate::load::Loads;
use crate::{Areas, ServicesContext, load, targets};

/// The longest wait of a list for another revision.
const WAIT_MAX: Duration = Duration::from_secs(1);

impl ServicesContext {
    pub(crate) async fn list(&self, asked: v1::ListServicesRequest) -> Result<v1::ListServicesResponse, Error> {
        let mut snapshots = self.local.snapshot.subscribe();
        let changed = snapshots.wait_for(|snapshot| Some(snapshot.state.ledger.revision) != asked.after_revision);
        let _is_same = tokio::time::timeout(WAIT_MAX, changed).await.is_err();
        let state = &self.confirmed().await?.state;
        let services = match asked.service.as_str() {
            "" => of(self, state, false, |service| reaches(&asked.within, &service.name))?,
            wanted => {
                let found = find(state, wanted, &asked.within)?;
                let mut services = of(self, state, true, |service| service.name == found.name)?;
                if let Some(awaited) = awaited(&asked) {
                    let verdict = state.verdict(found, awaited, &self.world(state)?);
                    services.iter_mut().for_each(|service| service.outcome = Some(outcome(verdict.clone())));
                }
                services
            }
        };
        Ok(v1::ListServicesResponse { services, revision: state.ledger.revision })
    }
}

/// The change whose outcome is `asked` for.
fn awaited(asked: &v1::ListServicesRequest) -> Option<Awaited> {
    match asked.change.as_str() {
        _ if asked.deployment > 0 => Some(Awaited::Deployment(asked.deployment)),
        "" => None,
        "remove" => Some(Awaited::Removal),
        "scale" => Some(Awaited::Other(Change::Scale)),
        _ => Some(Awaited::Other(Change::Unchanged)),
    }
}

fn outcome(verdict: Verdict) -> v1::ServiceOutcome {
    let status = verdict.as_str().to_owned();
    let cause = if let Verdict::Ended(_, cause) = verdict { cause } else { None };
    v1::ServiceOutcome { status, failure: cause.map(failure) }
}

/// The services of `state` that are wanted. Only those `in_full` have their whole past.
pub(crate) fn of(
    shared: &ServicesContext,
    state: &State,
    in_full: bool,
    is_wanted: impl Fn(&Service) -> bool,
) -> Result<Vec<v1::ServiceInfo>, Error> {
    let (world, nodes, is_held) = (shared.world(state)?, shared.site.nodes()?, shared.is_held()?);
    let mut state = Cow::Borrowed(state);
    if is_held {
        // Their health is that at the time of the backup.
        for service in state.to_mut().services.values_mut() {
            service.replicas.iter_mut().for_each(|replica| replica.health = Health::Lost);
            service.obstacle = Some("the site waits for `fleetctl backup release`".to_owned());
        }
    }
    let state = &*state;
    let term = shared.term();
    let sight = Sight { areas: &*shared.areas, state, world: &world, loads: &term.loads, nodes: &nodes, in_full };
    Ok(state.services.values().filter(|service| is_wanted(service)).map(|service| sight.service(service)).collect())
}

struct Sight<'a> {
    areas: &'a dyn Areas,
    state: &'a State,
    world: &'a World,
    loads: &'a Loads,
    nodes: &'a [NodeRecord],
    in_full: bool,
}

impl Sight<'_> {
    fn service(&self, service: &Service) -> v1::ServiceInfo {
        let (spec, wanted) = (self.state.current_spec(service), self.state.wanted(service, self.world));
        let (history, notes) = if self.in_full { (usize::MAX, service.notes.as_slice()) } else { (1, [].as_slice()) };
        let note = |note: &fleet_planner::Note| v1::ServiceNote {
            number: note.number,
            at_ms: note.at.0,
            text: note.text.clone(),
        };
        v1::ServiceInfo {
            service: service.name.to_string(),
            kind: if spec.container().is_some() { "container" } else { "process" }.to_owned(),
            program: spec.summary(),
            status: status(service, wanted).to_owned(),
            problem: self.problem(service, wanted).unwrap_or_default(),
            version: service.current,
            wanted: wanted as u32,
            healthy: service.healthy() as u32,
            rollout: service.stage().map_or("", Stage::as_str).to_owned(),
            needs_promotion: self.state.needs_promotion(service),
            obstacle: service.obstacle.clone().unwrap_or_default(),
            ports: spec.ports.iter().filter_map(Port::offer).collect(),
            url: spec.ports.first().map(|_| format!("http://{}", targets::host_of(&service.name))).unwrap_or_default(),
            resources: resources(&spec),
            scaling: service.scaling.as_ref().map(|scaling| scaling.summary()).unwrap_or_default(),
            load: Some(load::point(service, self.world)),
            warnings: self.warnings(service),
            replicas: service.replicas.iter().map(|replica| self.replica(service, replica)).collect(),
            history: service.history.iter().rev().take(history).map(|one| self.deployment(service, one)).collect(),
            notes: notes.iter().map(note).collect(),
            past_load: if self.in_full { self.loads.past(&service.name) } else { Vec::new() },
            outcome: None,
        }
    }

    /// Why `service` is not as it should be.
    fn problem(&self, service: &Service, wanted: usize) -> Option<String> {
        let unbound = self.world.nodes.values().filter(|node| !node.is_lost()).find_map(|node| {
            Some(format!("node {} {}", node.name, node.report.as_ref()?.problems.get(&service.name)?))
        });
        let has_tripped = |node: &&NodeRecord| {
            self.loads.live(node.id).is_some_and(|live| live.balancing.tripped.contains(&service.name))
        };
        let is_lacking = |node: &fleet_planner::Node| {
            !node.is_lost() && node.report.as_ref().is_some_and(|report| report.lacking.contains(&service.name))
        };
        let cause = service.obstacle.as_ref().map(|obstacle| format!(": {obstacle}")).unwrap_or_default();
        Some(match service.stage() {
            _ if service.is_removed => "it is being removed".to_owned(),
            Some(Stage::Paused) => format!("the deployment of version {} has failed", service.current),
            Some(Stage::Waiting) if service.history.last().is_some_and(|last| last.ended_at.is_some()) => {
                "its deployment was given up".to_owned()
            }
            Some(Stage::Waiting) => "it waits for other services".to_owned(),
            Some(Stage::AwaitingPromotion) => "its canary waits for its promotion".to_owned(),
            Some(_) => format!("its rollout has not ended{cause}"),
            None if service.healthy() < wanted => {
                format!("{} of {wanted} replicas are healthy{cause}", service.healthy())
            }
            None if wanted == 0 && service.scaling.as_ref().is_none_or(|scaling| scaling.min > 0) => {
                "it has no replicas".to_owned()
            }
            None if self.state.breaker(service).is_some_and(|rule| rule.is_open) => "its breaker is open".to_owned(),
            None if self.world.nodes.values().any(is_lacking) => "a node lacks its certificate or its users".to_owned(),
            None => unbound.or_else(|| self.missing_secret(service)).or_else(|| {
                self.nodes
                    .iter()
                    .find(has_tripped)
                    .map(|node| format!("its breaker has opened on node {}", node.profile.name))
            })?,
        })
    }

    fn warnings(&self, service: &Service) -> Vec<String> {
        let about = |node: &fleet_planner::Node| match &node.report {
            _ if node.is_lost() => Some(format!("Node {} does not report about its services.", node.name)),
            report => Some(format!("Node {} {}.", node.name, report.as_ref()?.warnings.get(&service.name)?)),
        };
        let mut warnings: Vec<String> = self.world.nodes.values().filter_map(about).collect();

        warnings.extend(
            self.world.certificate_problems.get(&service.name).map(|problem| format!("At the moment {problem}.")),
        );
        let failed = self.world.loads.get(&service.name).map_or(0.0, |load| load.failed_percent);
        if failed > 50.0 {
            warnings.push(format!("{failed:.0} % of its requests fail."));
        }
        warnings.extend(self.rejected_secrets(service));
        warnings.extend(self.state.hidden_writers(service, self.world));
        warnings
    }

    /// A warning for each secret whose value the running replicas of `service` may not have.
    fn rejected_secrets(&self, service: &Service) -> Vec<String> {
        let spec = self.state.current_spec(service);
        let mut warnings = Vec::new();
        for secret in &spec.secrets {
            // `missing_secret` reports the error.
            let changed_at = self.areas.secret_changed_at(
                service.name.namespace(),
                service.is_of_team(service.current),
                &secret.name,
            );
            if changed_at.is_ok_and(|at| service.has_rejected_secret(at)) {
                warnings.push(format!(
                    "The rollout of the secret `{}` did not complete. Older replicas keep the previous value, but new ones \
                     get the current one. Correct the secret, or restart the service.",
                    secret.name
                ));
            }
        }
        warnings
    }

    fn missing_secret(&self, service: &Service) -> Option<String> {
        let spec = self.state.current_spec(service);
        let missing = spec.secrets.iter().find_map(|one| {
            self.areas.secret_changed_at(service.name.namespace(), service.is_of_team(service.current), &one.name).err()
        });
        Some(format!("no new replica can start: {}", missing?.message))
    }

    fn replica(&self, service: &Service, replica: &Replica) -> v1::ReplicaInfo {
        let status = self.world.status(replica).filter(|_| replica.health != Health::Lost);
        let sample = status.and(self.loads.sample(replica.node, replica.id));
        let port =
            self.state.spec(service, replica.version).ports.first().and_then(|port| replica.ports.get(&port.target));
        let host = self.nodes.iter().find(|node| node.id == replica.node).map(|node| host_in(&node.profile.address));
        let is_private = status.is_none_or(|status| status.open_port.is_none());
        let host = if is_private { Some("127.0.0.1") } else { host };
        let failing =
            status.filter(|status| status.failures >= fleet_planner::FAILURES_MAX || status.health == Health::Failed);
        let state = match replica.phase {
            Phase::Drain => "draining",
            Phase::Stop => "stopping",
            Phase::Prepare | Phase::Run => replica.health.as_str(),
        };
        v1::ReplicaInfo {
            name: replica.id.name(&service.name),
            node: self.world.name(replica.node),
            version: replica.version,
            state: state.to_owned(),
            since_ms: replica.since.0,
            restarts: replica.restarts,
            detail: status.map(|status| status.detail.clone()).unwrap_or_default(),
            address: host.zip(port).map(|(host, port)| format!("{host}:{port}")).unwrap_or_default(),
            process_id: status.and_then(|status| status.process_id),
            millicores: sample.map(|sample| sample.millicores),
            memory_bytes: sample.map(|sample| sample.memory_bytes),
            failure: failing.and_then(|status| status.failure.clone()).map(failure),
        }
    }

    fn deployment(&self, service: &Service, deployment: &Deployment) -> v1::DeploymentInfo {
        v1::DeploymentInfo {
            number: deployment.number,
            version: deployment.version,
            program: self.state.spec(service, deployment.version).summary(),
            cause: deployment.cause.clone(),
            by: deployment.by.clone(),
            status: deployment.outcome.as_str().to_owned(),
            started_ms: deployment.started_at.0,
            ended_ms: deployment.ended_at.map_or(0, |at| at.0),
            failure: deployment.failure.clone().map(failure),
        }
    }
}

fn status(service: &Service, wanted: usize) -> &'static str {
    match service.healthy() {
        _ if service.is_removed => "removing",
        _ if wanted == 0 => "stopped",
        0 => "unhealthy",
        healthy if healthy < wanted => "degraded",
        _ if service.replicas.iter().all(|replica| replica.health == Health::Exited) => "completed",
        _ => "healthy",
    }
}

fn failure(Failure { reason, exit_code, check, log, .. }: Failure) -> v1::ReplicaFailure {
    v1::ReplicaFailure { reason, exit_code, check, log }
}

fn resources(spec: &Spec) -> String {
    let words = |name: &str, Resources { millicores, memory_bytes }| {
        let processors = (millicores > 0).then(|| format!("{} processors", millicores as f64 / 1_000.0));
        let parts: Vec<String> = processors.into_iter().chain((memory_bytes > 0).then(|| size(memory_bytes))).collect();
        (!parts.is_empty()).then(|| format!("{name} {}", parts.join(" and ")))
    };
    Vec::from_iter(words("at most", spec.limits).into_iter().chain(words("reserves", spec.reservations))).join("; ")
}
