//! Connects `fleet-secrets` to the node.

use std::sync::Arc;

use fleet_core::{Error, ErrorKind};
use fleet_effects::{AllowedSecrets, SecretFiles, SecretGuard, SecretProvider, SecretService, SecretVariables};
use fleet_job_runtime::Workflows;
use fleet_protocol::pb::peer::secret_values_server::SecretValuesServer;
use fleet_protocol::pb::v1::connections_server::ConnectionsServer;
use fleet_protocol::pb::v1::secrets_server::SecretsServer;
use fleet_secrets::vault::Vault;
use fleet_secrets::{AuthorGuard, ConnectionKeeper, LocalSecrets, SecretKeeper, StoredSecrets, TokenClient};
use fleet_site_access::Site;
use fleet_site_access::keeper::TrustKeeper;
use futures_util::FutureExt;

use super::{Around, Operations, Parts};
use crate::config::Settings;
use crate::daemon::start::parts::proxies;

pub(super) fn start(around: &Around, parts: &Parts, operations: &mut Operations) -> Result<(), Error> {
    let current = around.process.settings.subscribe();
    let services = Arc::clone(&parts.local_services);
    let keeper = SecretKeeper::new(parts.site.clone(), parts.trust.clone()).behind(LocalSecrets {
        providers: local_sources(&around.settings),
        in_vault: around.settings.vault.iter().flat_map(|vault| vault.secrets.keys().cloned()).collect(),
        allowed: Box::new(move || AllowedSecrets::among(&current.borrow().allow.words())),
        change_warnings: Box::new(move |name: &str| services.secret_warnings(name)),
    });

    operations
        .services
        .add_service(SecretsServer::new(keeper.clone()))
        .add_service(ConnectionsServer::new(parts.connections.clone().with_secrets(keeper)))
        .add_service(SecretValuesServer::new(parts.connections.clone()));
    operations.tasks.spawn(parts.connections.clone().count_refused());
    operations.tasks.spawn(parts.connections.clone().keep_alive());
    Ok(())
}

/// The connections for the node's robot and for its services.
pub(in crate::daemon) fn connections(
    settings: &Settings,
    site: &Site,
    trust: &TrustKeeper,
) -> Result<ConnectionKeeper, Error> {
    let http = fleet_effects::node_client(settings.tls.clone(), proxies(settings))
        .map_err(|source| Error::new(ErrorKind::Internal, "prepare to run effects").with_source(source))?;
    let client = TokenClient::new(http, &settings.allow.http);
    Ok(ConnectionKeeper::new(SecretKeeper::new(site.clone(), trust.clone()), client))
}

/// The first sources of the robot's secrets.
pub(in crate::daemon) fn local_sources(settings: &Settings) -> Vec<Arc<dyn SecretProvider>> {
    vec![
        Arc::new(SecretFiles { directory: settings.secrets_dir.clone() }),
        Arc::new(SecretVariables::among(std::env::vars_os())),
    ]
}

/// The sources of the robot's secrets after its files and variables. The site comes last, because only it needs a leader.
pub(in crate::daemon) fn sources(
    settings: &Settings,
    site: &Site,
    trust: &TrustKeeper,
) -> Result<Vec<Arc<dyn SecretService>>, Error> {
    let mut sources: Vec<Arc<dyn SecretService>> = Vec::new();
    if let Some(vault) = &settings.vault {
        let mut tls = settings.tls.clone();
        tls.authorities.extend(vault.ca_file.clone());
        let http = fleet_effects::node_client(tls, proxies(settings)).map_err(|source| {
            Error::new(ErrorKind::InvalidInput, "set up the client for Vault")
                .with_next_step("Correct the file, `vault.ca-file` in fleetd.yaml, or VAULT_CACERT.")
                .with_source(source)
        })?;
        sources.push(Arc::new(Vault::new(vault.clone(), http)));
    }
    sources.push(Arc::new(StoredSecrets(SecretKeeper::new(site.clone(), trust.clone()))));
    Ok(sources)
}

/// Decides which jobs get secrets from the robot.
pub(in crate::daemon) fn guard(site: &Site, workflows: Workflows) -> Arc<dyn SecretGuard> {
    Arc::new(AuthorGuard::new(site.clone(), move |spec| workflows.clone().awaited_author(spec).boxed()))
}
