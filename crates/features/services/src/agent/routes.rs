//! The certificates and users that the balancer of a node needs. The node fetches them from the leader whenever its copy of the
//! state shows a change, and keeps them sealed with its own key. So they change without a rollout, and are there without a leader.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::{Duration, Instant};
use std::{fs, io};

use fleet_core::{Digest, Error, ErrorKind, Timestamp};
use fleet_os::private;
use fleet_planner::{Service, State};
use fleet_protocol::pb::peer::OpenReplicaSecretsRequest;
use fleet_protocol::pb::peer::replicas_client::ReplicasClient;
use fleet_service_spec::ServiceName;
use fleet_service_spec::host::SecretValues;
use fleet_service_spec::routes::Routes;
use fleet_service_spec::web::acme_name;
use fleet_site_access::nodes;
use fleet_trust::identity::write_secret;
use fleet_trust::sealing::seal;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use zeroize::Zeroizing;

use super::{LEADER_TIMEOUT, other_leader};
use crate::questions::from_json;
use crate::stored::to_json;
use crate::{ServicesContext, certificates};

/// The pause between two looks for changes.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Shorter failures are usual, as during an election.
const WARN_AFTER: Duration = Duration::from_secs(5);

/// The values for one service.
#[derive(Clone, Default, Deserialize, Serialize)]
struct Held {
    /// The time of the last change of each, as far as this node knew it when it fetched them.
    changes: BTreeMap<String, Timestamp>,
    values: SecretValues,
}

pub(super) struct RouteSecrets<'a> {
    shared: &'a ServicesContext,
    known: Mutex<BTreeMap<ServiceName, Held>>,
    failures: Mutex<Failures>,
}

/// The services whose new values cannot be fetched.
#[derive(Default)]
struct Failures {
    since: BTreeMap<ServiceName, Instant>,
    /// The first reason of each that has failed for long enough to deserve a warning.
    reasons: BTreeMap<ServiceName, String>,
}

impl Failures {
    /// Records a failure at `now`. Returns whether the warning about `service` begins with it.
    fn add(&mut self, service: &ServiceName, error: &Error, now: Instant) -> bool {
        let since = *self.since.entry(service.clone()).or_insert(now);
        let is_due = !error.kind.is_retryable() || now.duration_since(since) >= WARN_AFTER;
        let begins = is_due && !self.reasons.contains_key(service);
        if begins {
            self.reasons.insert(service.clone(), fleet_core::error::chain(error));
        }
        begins
    }

    fn keep_only(&mut self, failing: &BTreeSet<&ServiceName>) {
        self.since.retain(|service, _| failing.contains(service));
        self.reasons.retain(|service, _| failing.contains(service));
    }
}

/// The names of the stored secrets of the routes of `service`.
fn secret_names(state: &State, service: &Service) -> BTreeSet<String> {
    let ports = state.ports_in_use(service);
    ports.iter().flat_map(|port| port.web.secrets()).map(str::to_owned).collect()
}

/// Binds sealed values to their service, and names their file.
fn context(service: &ServiceName) -> String {
    Digest::of(format!("fleet routes {service}").as_bytes()).to_string()
}

impl<'a> RouteSecrets<'a> {
    pub(super) fn new(shared: &'a ServicesContext) -> Self {
        Self { shared, known: Mutex::default(), failures: Mutex::default() }
    }

    /// The services whose values have changed and cannot be fetched, with the reasons.
    pub(super) fn outdated(&self) -> BTreeMap<ServiceName, String> {
        self.failures.lock().reasons.clone()
    }

    fn folder(&self) -> PathBuf {
        self.shared.local.host.directory().join("routes")
    }

    /// Adds the values that this node has to `routes`.
    pub(super) fn supply(&self, routes: &mut Routes) {
        let all = routes.listeners.values().flatten();
        for route in all.filter(|route| route.web.certificate.is_some() || !route.web.secrets().is_empty()) {
            routes.secrets.insert(route.service.clone(), self.held(&route.service).values);
        }
    }

    fn held(&self, service: &ServiceName) -> Held {
        let context = context(service);
        // The leader replaces a file that is missing or damaged.
        let read = || {
            from_json(&self.shared.trust.open(&fs::read(self.folder().join(&context)).ok()?, context.as_bytes()).ok()?)
                .ok()
        };
        self.known.lock().entry(service.clone()).or_insert_with(|| read().unwrap_or_default()).clone()
    }

    /// Fetches the values that have changed, and notifies `arrived`, for ever.
    pub(super) async fn keep_fetching(&self, arrived: &Notify) {
        let mut snapshots = self.shared.local.snapshot.subscribe();
        loop {
            let snapshot = snapshots.borrow_and_update().clone();
            let mut used = BTreeSet::new();
            let mut failing = BTreeSet::new();
            for service in snapshot.state.services.values().filter(|service| !service.is_removed) {
                let secrets = secret_names(&snapshot.state, service);
                let hosts = certificates::hosts_of(&snapshot.state, service);
                if secrets.is_empty() && hosts.is_empty() {
                    continue;
                }
                used.insert(service.name.clone());
                match self.follow(service, secrets, &hosts).await {
                    Ok(true) => arrived.notify_one(),
                    Ok(false) => {}
                    Err(error) => {
                        failing.insert(&service.name);
                        if self.failures.lock().add(&service.name, &error, Instant::now()) {
                            tracing::warn!(%error, service = %service.name, "its certificates and users are not current");
                        }
                    }
                }
            }
            self.keep_only(&used);
            self.failures.lock().keep_only(&failing);

            tokio::time::sleep(LOOK_EVERY).await;
            if used.is_empty() && snapshots.changed().await.is_err() {
                return;
            }
        }
    }

    /// Fetches the values of `service` if one of its `secrets`, or a certificate for its `hosts`, has changed. Returns whether
    /// it did.
    async fn follow(&self, service: &Service, secrets: BTreeSet<String>, hosts: &[String]) -> Result<bool, Error> {
        let is_of_team = service.is_of_team(service.current);
        let service = &service.name;
        let mut changes = BTreeMap::new();
        for name in secrets {
            changes.extend(
                usable(self.shared.areas.secret_changed_at(service.namespace(), is_of_team, &name))?
                    .map(|at| (name, at)),
            );
        }
        for host in hosts {
            changes.extend(self.shared.certified_at(host)?.map(|at| (acme_name(host), at)));
        }
        if self.held(service).changes == changes {
            return Ok(false);
        }

        let values = match other_leader(self.shared)? {
            None => self.shared.open_route_secrets(service).await?,
            Some(leader) => {
                let request = OpenReplicaSecretsRequest { replica: 0, service: service.to_string() };
                let opened = nodes::ask(
                    &self.shared.site,
                    leader,
                    LEADER_TIMEOUT,
                    ReplicasClient::open_replica_secrets,
                    request,
                )
                .await?;
                SecretValues(opened.values.into_iter().collect())
            }
        };
        let held = Held { changes, values };
        if let Err(error) = self.store(service, &held) {
            tracing::warn!(%error, %service, "after a restart, this node needs the leader for its certificates and users");
        }
        self.known.lock().insert(service.clone(), held);
        Ok(true)
    }

    fn store(&self, service: &ServiceName, held: &Held) -> Result<(), Error> {
        let context = context(service);
        let sealed = seal(&Zeroizing::new(to_json(held)?), &self.shared.trust.public_key(), context.as_bytes())?;
        let write = || -> io::Result<()> {
            private::create_dir(self.shared.local.host.directory())?;
            private::create_dir(&self.folder())?;
            write_secret(&self.folder(), &context, &sealed)
        };
        write().map_err(|source| Error::new(ErrorKind::Internal, "store them").with_source(source))
    }

    /// Forgets the values of the services that are not `used`.
    fn keep_only(&self, used: &BTreeSet<ServiceName>) {
        let mut known = self.known.lock();
        for service in known.keys().filter(|service| !used.contains(service)).cloned().collect::<Vec<_>>() {
            known.remove(&service);
            let removed = fs::remove_file(self.folder().join(context(&service)));
            if let Some(error) = removed.err().filter(|error| error.kind() != io::ErrorKind::NotFound) {
                tracing::warn!(%error, %service, "its sealed certificates and users were not deleted");
            }
        }
    }
}

/// `None` for a secret that is gone, or that the namespace may not use any more.
fn usable<T>(found: Result<T, Error>) -> Result<Option<T>, Error> {
    match found {
        Err(error) if matches!(error.kind, ErrorKind::NotFound | ErrorKind::PermissionDenied) => Ok(None),
        found => found.map(Some),
    }
}

impl ServicesContext {
    /// The certificates and users of the routes of the service `name`, on the leader. Every node balances for it.
    pub(crate) async fn open_route_secrets(&self, name: &ServiceName) -> Result<SecretValues, Error> {
        let state = &self.confirmed().await?.state;
        let service = state.find(name.as_str())?;

        let is_of_team = service.is_of_team(service.current);
        let mut values = BTreeMap::new();
        for secret in secret_names(state, service) {
            values
                .extend(usable(self.areas.secret(name.namespace(), is_of_team, &secret))?.map(|value| (secret, value)));
        }
        for host in certificates::hosts_of(state, service) {
            values.extend(self.certificate(&host)?.map(|pem| (acme_name(&host), pem)));
        }
        Ok(SecretValues(values))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lasting_failure_warns_once_until_it_ends() {
        let web: ServiceName = "web".parse().unwrap();
        let start = Instant::now();
        let mut failures = Failures::default();

        let silent = Error::new(ErrorKind::Unavailable, "no response");
        let begins = [0, 4, 5, 6].map(|seconds| failures.add(&web, &silent, start + Duration::from_secs(seconds)));
        assert_eq!(begins, [false, false, true, false]);
        assert!(failures.reasons[&web].contains("no response"));

        failures.keep_only(&BTreeSet::new());
        assert!(!failures.add(&web, &silent, start + Duration::from_secs(7)) && failures.reasons.is_empty());
        assert!(failures.add(&web, &Error::new(ErrorKind::Internal, "damaged"), start + Duration::from_secs(7)));
    }
}
