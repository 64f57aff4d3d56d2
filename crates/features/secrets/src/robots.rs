//! Asks the robots whether they may use a stored secret, because the site's state learns of a reload only later.
//!
//! They also tell whether another source hides it. Without that, a rotation would seem to succeed while they keep the old value.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_effects::{AllowedSecrets, SecretProvider};
use fleet_model::members::record::NodeRecord;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::secrets_client::SecretsClient;
use fleet_site_access::nodes;

use crate::{SecretKeeper, rules};

/// How long a node that may be down delays the response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns the warnings about the secret with a name.
type Warnings = Box<dyn Fn(&str) -> Vec<String> + Send + Sync>;

/// What the settings and the services of this node say about secrets.
pub struct LocalSecrets {
    /// Its files and variables.
    pub providers: Vec<Arc<dyn SecretProvider>>,
    /// The names that it reads from Vault.
    pub in_vault: Vec<String>,
    /// Returns the secrets that its robot may use now.
    pub allowed: Box<dyn Fn() -> AllowedSecrets + Send + Sync>,
    /// Says what a new value does to services.
    pub change_warnings: Warnings,
}

impl LocalSecrets {
    /// A file that cannot be read hides the stored value too.
    fn hides(&self, name: &str) -> bool {
        self.in_vault.iter().any(|own| own == name)
            || self.providers.iter().any(|source| !matches!(source.read(name), Ok(None)))
    }
}

impl SecretKeeper {
    /// Those of `names` that this node's robot may use. `hiding` has the id of the node if another source comes first.
    pub(crate) async fn local_among(&self, mut names: Vec<String>) -> Result<v1::ListSecretsResponse, Error> {
        let unknown = || Error::new(ErrorKind::Internal, "look for secrets without the settings of the node");
        let local = self.local.clone().ok_or_else(unknown)?;
        let node = self.site.group().node();
        let select = move || {
            let allowed = (local.allowed)();
            names.retain(|name| rules::check_name(name).is_ok() && allowed.has(name));
            let describe = |name: String| {
                let robots = local
                    .hides(&name)
                    .then(|| v1::SecretRobots { hiding: vec![node.to_string()], ..v1::SecretRobots::default() });
                v1::SecretInfo { name, robots, ..v1::SecretInfo::default() }
            };
            names.into_iter().map(describe).collect()
        };
        let secrets = tokio::task::spawn_blocking(select).await;
        let secrets =
            secrets.map_err(|source| Error::new(ErrorKind::Internal, "look for secrets").with_source(source))?;
        Ok(v1::ListSecretsResponse { secrets })
    }

    /// Corrects the robots of each of `secrets`, and notes those that hide it or do not respond.
    pub(crate) async fn ask_robots(&self, secrets: &mut [v1::SecretInfo]) -> Result<(), Error> {
        if secrets.is_empty() {
            return Ok(());
        }
        let names: Vec<String> = secrets.iter().map(|secret| secret.name.clone()).collect();
        let ask = |node: NodeRecord| {
            let local_among = names.clone();
            async move {
                let found = match node.id == self.site.group().node() {
                    true => self.local_among(local_among).await,
                    false => {
                        let request = v1::ListSecretsRequest { local_among };
                        nodes::ask(&self.site, node.id, RESPONSE_TIMEOUT, SecretsClient::list_secrets, request).await
                    }
                };
                (node.profile.name, found)
            }
        };

        for (node, found) in nodes::each(self.site.nodes()?, ask).await {
            let Ok(found) = found.inspect_err(|error| tracing::debug!(node, %error, "a node's secrets are unknown"))
            else {
                let all = secrets.iter_mut().filter_map(|secret| secret.robots.as_mut());
                for robots in all.filter(|robots| robots.names.contains(&node)) {
                    robots.unanswered.push(node.clone());
                }
                continue;
            };
            for secret in &mut *secrets {
                let usable = found.secrets.iter().find(|own| own.name == secret.name);
                note_response(secret.robots.get_or_insert_default(), &node, usable);
            }
        }
        Ok(())
    }
}

/// Notes what `node` has said about a secret. `usable` is absent if its robot may not use it.
fn note_response(robots: &mut v1::SecretRobots, node: &str, usable: Option<&v1::SecretInfo>) {
    robots.names.retain(|name| name != node);
    let Some(usable) = usable else { return };

    robots.names.push(node.to_owned());
    robots.names.sort();
    if usable.robots.as_ref().is_some_and(|own| !own.hiding.is_empty()) {
        robots.hiding.push(node.to_owned());
    }
}
