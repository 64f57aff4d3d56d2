//! Finds the robots whose own file or variable hides a stored secret. Without that, a rotation would seem to succeed while they
//! keep using the old value.

use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::secrets_client::SecretsClient;
use fleet_site_access::{TIME_VERSION, gate, nodes};
use fleet_store::record::NodeRecord;

use crate::{SecretKeeper, rules};

/// How long a node that may be down delays the response.
const PATIENCE: Duration = Duration::from_secs(1);

impl SecretKeeper {
    /// Those of `names` that this node has in a file or variable, without further data.
    pub(crate) async fn local_among(&self, mut names: Vec<String>) -> Result<v1::ListSecretsResponse, Error> {
        let local = self.local.clone();
        let select = move || {
            // A file that cannot be read hides the stored value too.
            let is_here = |name: &str| local.iter().any(|source| !matches!(source.read(name), Ok(None)));
            names.retain(|name| rules::check_name(name).is_ok() && is_here(name));
            names.into_iter().map(|name| v1::SecretInfo { name, ..v1::SecretInfo::default() }).collect()
        };
        let secrets = tokio::task::spawn_blocking(select).await;
        let secrets =
            secrets.map_err(|source| Error::new(ErrorKind::Internal, "look for secrets").with_source(source))?;
        Ok(v1::ListSecretsResponse { secrets })
    }

    /// Adds the robots that hide each of `secrets`, as far as they respond.
    pub(crate) async fn note_hiding(&self, secrets: &mut [v1::SecretInfo]) -> Result<(), Error> {
        // An older node would pass the question back to the leader.
        if secrets.is_empty() || gate(&self.site.reader()?)? < TIME_VERSION {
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
                        nodes::ask(&self.site, node.id, PATIENCE, SecretsClient::list_secrets, request).await
                    }
                };
                (node.profile.name, found)
            }
        };

        for (node, found) in nodes::each(self.site.nodes()?, ask).await {
            let Ok(found) = found.inspect_err(|error| tracing::debug!(node, %error, "a node's secrets are unknown"))
            else {
                continue;
            };
            let hidden = secrets.iter_mut().filter(|secret| found.secrets.iter().any(|own| own.name == secret.name));
            for robots in
                hidden.filter_map(|secret| secret.robots.as_mut()).filter(|robots| robots.names.contains(&node))
            {
                robots.hiding.push(node.clone());
            }
        }
        Ok(())
    }
}
