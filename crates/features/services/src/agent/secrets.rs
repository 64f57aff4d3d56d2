//! The secrets of a node's replicas. The leader opens them once for each replica, and the node keeps them sealed with its own
//! key. So a replica starts again without a leader, with the values that it had.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use fleet_core::{Error, ErrorKind};
use fleet_os::private;
use fleet_protocol::pb::peer::OpenReplicaSecretsRequest;
use fleet_protocol::pb::peer::replicas_client::ReplicasClient;
use fleet_service_spec::ReplicaId;
use fleet_service_spec::host::{Order, Orders, SecretValues};
use fleet_site_access::nodes;
use fleet_trust::sealing::seal;
use parking_lot::Mutex;
use tokio::sync::Notify;
use zeroize::Zeroizing;

use super::{LEADER_TIMEOUT, other_leader};
use crate::ServicesContext;
use crate::questions::from_json;
use crate::stored::to_json;

/// The pause after a request that has failed.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(500);

/// The key of a replica's version, and its values or why it has none.
type Known = (String, Result<SecretValues, String>);

pub(super) struct Secrets<'a> {
    shared: &'a ServicesContext,
    known: Mutex<BTreeMap<ReplicaId, Known>>,
    missing: Notify,
    arrived: Arc<Notify>,
}

impl<'a> Secrets<'a> {
    pub(super) fn new(shared: &'a ServicesContext, arrived: Arc<Notify>) -> Self {
        Self { shared, known: Mutex::default(), missing: Notify::new(), arrived }
    }

    fn folder(&self) -> PathBuf {
        self.shared.local.host.directory().join("secrets")
    }

    /// Gives `order` its values, or an obstacle until they have arrived.
    pub(super) fn supply(&self, replica: ReplicaId, order: &mut Order) {
        if order.spec.secrets.is_empty() {
            return;
        }
        let mut known = self.known.lock();
        let (_, values) = known.entry(replica).or_insert_with(|| {
            // The leader replaces a file that is missing or damaged.
            let values = self.read(replica, &order.image_key).ok_or_else(|| "waiting for its secrets".to_owned());
            self.missing.notify_one();
            (order.image_key.clone(), values)
        });
        match values {
            Ok(values) => order.secrets = values.clone(),
            Err(reason) => order.obstacle = Some(reason.clone()),
        }
    }

    /// Forgets the values of the replicas that `orders` do not have.
    pub(super) fn keep_only(&self, orders: &Orders) {
        self.known.lock().retain(|replica, _| orders.replicas.contains_key(replica));
        let kept: BTreeSet<String> = orders.replicas.keys().map(|replica| replica.0.to_string()).collect();
        for entry in fs::read_dir(self.folder()).into_iter().flatten().flatten() {
            if !kept.contains(&*entry.file_name().to_string_lossy())
                && let Err(error) = fs::remove_file(entry.path())
            {
                tracing::warn!(%error, "the sealed secrets of an ended replica were not deleted");
            }
        }
    }

    /// Asks the leader for the values that are missing.
    pub(super) async fn keep_fetching(&self) {
        loop {
            let missing: Vec<(ReplicaId, String)> = {
                let known = self.known.lock();
                known
                    .iter()
                    .filter(|(_, (_, values))| values.is_err())
                    .map(|(id, (key, _))| (*id, key.clone()))
                    .collect()
            };
            if missing.is_empty() {
                self.missing.notified().await;
            }
            let mut has_failed = false;
            for (replica, key) in missing {
                let values = self.fetch(replica, &key).await;
                let values =
                    values.map_err(|error| format!("waiting for its secrets: {}", fleet_core::error::chain(&error)));
                has_failed |= values.is_err();
                self.known.lock().entry(replica).and_modify(|known| known.1 = values);
                self.arrived.notify_one();
            }
            if has_failed {
                tokio::time::sleep(ASK_AGAIN_AFTER).await;
            }
        }
    }

    async fn fetch(&self, replica: ReplicaId, key: &str) -> Result<SecretValues, Error> {
        let site = &self.shared.site;
        let values = match other_leader(self.shared)? {
            None => self.shared.open_secrets(site.group().node(), replica).await?,
            Some(leader) => {
                let request = OpenReplicaSecretsRequest { replica: replica.0, service: String::new() };
                let opened =
                    nodes::ask(site, leader, LEADER_TIMEOUT, ReplicasClient::open_replica_secrets, request).await?;
                SecretValues(opened.values.into_iter().collect())
            }
        };
        let sealed = seal(&Zeroizing::new(to_json(&values)?), &self.shared.trust.public_key(), &context(replica, key))?;
        let write = || -> io::Result<()> {
            private::create_dir(self.shared.local.host.directory())?;
            private::create_dir(&self.folder())?;
            let path = self.folder().join(replica.0.to_string());
            fs::write(&path, sealed).and_then(|()| fs::File::options().write(true).open(&path)?.sync_all())
        };
        write().map_err(|source| Error::new(ErrorKind::Internal, "store them").with_source(source))?;
        Ok(values)
    }

    fn read(&self, replica: ReplicaId, key: &str) -> Option<SecretValues> {
        let sealed = fs::read(self.folder().join(replica.0.to_string())).ok()?;
        from_json(&self.shared.trust.open(&sealed, &context(replica, key)).ok()?).ok()
    }
}

/// Binds sealed values to their replica and version.
fn context(replica: ReplicaId, key: &str) -> Vec<u8> {
    format!("fleet replica {} {key}", replica.0).into_bytes()
}

impl ServicesContext {
    /// The secrets of `replica`, on the leader, if `node` must run it.
    pub(crate) async fn open_secrets(
        &self,
        node: fleet_core::NodeId,
        replica: ReplicaId,
    ) -> Result<SecretValues, Error> {
        let snapshot = self.confirmed().await?;
        let found = snapshot.state.services.values().find_map(|service| {
            let own = service.replicas.iter().find(|own| own.id == replica && own.node == node)?;
            Some((service.name.namespace(), service.is_of_team(own.version), snapshot.state.spec(service, own.version)))
        });
        let (namespace, is_of_team, spec) =
            found.ok_or_else(|| Error::new(ErrorKind::PermissionDenied, "this node does not have the replica"))?;
        let values = spec
            .secrets
            .iter()
            .map(|secret| Ok((secret.name.clone(), self.areas.secret(namespace, is_of_team, &secret.name)?)));
        values.collect::<Result<_, Error>>().map(SecretValues)
    }
}
