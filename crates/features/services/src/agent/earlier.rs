//! Replaces a host of release 0.4, which has outlived the upgrade of its node.
//!
//! Such a host deletes the anonymous volumes of each container that it stops, and would ignore parts of today's orders. So it
//! gets none. The node adopts the volumes at once, because an exclusive replica ends with its lease. With a leader, it adopts
//! them again by the current state, and stops the host; the next orders then start a new one. Until then, the host keeps its
//! other replicas and its routes, and the node passes its reports on.

use std::time::Duration;

use fleet_core::Error;
use fleet_planner::{Service, State};
use fleet_service_host::{Adoptee, Settings};
use fleet_service_spec::ReplicaId;
use fleet_service_spec::host::{Health, Report};

use super::{Agent, unreachable};

/// The pause between two attempts.
const ADOPT_EVERY: Duration = Duration::from_secs(2);
/// The time for one attempt.
const ADOPTION_TIMEOUT: Duration = Duration::from_secs(300);

impl Agent<'_> {
    /// Returns when no such host runs.
    pub(super) async fn stop_earlier_host(&self) -> Result<(), Error> {
        let local = &self.shared.local;
        let mut has_adopted = false;
        while let Some((_, report)) = local.host.watch(u64::MAX).await.map_err(unreachable)? {
            if report.is_current {
                break;
            }
            self.publish(report.clone());

            let is_current = self.is_state_current(&report);
            has_adopted = match self.orders()? {
                Some(_) if has_adopted && !is_current => true,
                Some((settings, _)) => self.adopt(settings, &report).await,
                None => false,
            };
            if has_adopted && is_current {
                tracing::info!("replacing the process for services of release 0.4; its replicas restart");
                local.host.stop().await.map_err(unreachable)?;
                local.report.send_replace(None);
                break;
            }
            tokio::time::sleep(ADOPT_EVERY).await;
        }

        *local.adoption_problem.lock() = None;
        Ok(())
    }

    /// Whether this node knows all services that the host with `report` may run. With services, it also needs a leader, which
    /// tells the other nodes how to reach the restarted replicas.
    fn is_state_current(&self, report: &Report) -> bool {
        let state = &self.shared.local.last_read().state;
        let confirmed = self.granted.lock().1;
        let needed = confirmed.or(state.services.is_empty().then_some(report.revision));
        needed.is_some_and(|needed| state.ledger.revision >= needed)
    }

    /// Adopts the volumes of the replicas in `report`, and returns whether that has succeeded.
    async fn adopt(&self, settings: Settings, report: &Report) -> bool {
        let local = &self.shared.local;
        let adoptees = adoptees(&local.last_read().state, report);
        if adoptees.is_empty() {
            return true;
        }

        let adoption = Box::pin(local.host.adopt_volumes(settings, &adoptees));
        let outcome = tokio::time::timeout(ADOPTION_TIMEOUT, adoption).await;
        let problem = match outcome {
            Ok(adopted) => adopted.err().map(|error| error.to_string()),
            Err(_) => Some("the container engine does not respond".to_owned()),
        };

        let before = std::mem::replace(&mut *local.adoption_problem.lock(), problem.clone());
        if let Some(error) = problem.as_ref().filter(|_| problem != before) {
            tracing::warn!(
                error,
                "cannot adopt anonymous volumes, so the process for services of release 0.4 keeps running"
            );
        }
        problem.is_none()
    }
}

/// The replicas in `report` that may have a container. One that the site has forgotten, because its node was lost, may belong to
/// any service. Its data is adopted too.
fn adoptees(state: &State, report: &Report) -> Vec<Adoptee> {
    let version_in = |service: &Service, id: ReplicaId| {
        service.replicas.iter().find(|replica| replica.id == id).map(|replica| replica.version)
    };

    let mut adoptees = Vec::new();
    for (id, status) in &report.replicas {
        let is_forgotten = state.services.values().all(|service| version_in(service, *id).is_none());
        for service in state.services.values() {
            let Some(version) = version_in(service, *id).or(is_forgotten.then_some(service.current)) else { continue };
            let spec = state.spec(service, version);
            adoptees.extend(spec.container().map(|_| Adoptee {
                replica: *id,
                service: service.name.clone(),
                service_key: service.key(),
                is_temporary: !spec.passes_on_anonymous_volumes(),
                is_running: status.process_id.is_some() || status.health == Health::Starting,
            }));
        }
    }
    adoptees
}
