//! Connects `fleet-secrets` to the node.

use std::sync::Arc;

use fleet_core::{Error, ErrorKind};
use fleet_effects::{AllowedSecrets, SecretFiles, SecretGuard, SecretProvider, SecretService, SecretVariables};
use fleet_gateway::Gateway;
use fleet_job_runtime::Workflows;
use fleet_secrets::vault::Vault;
use fleet_secrets::{AuthorGuard, ConnectionKeeper, LocalSecrets, SecretKeeper, StoredSecrets, TokenClient};
use fleet_site_access::Site;
use fleet_site_access::keeper::TrustKeeper;
use futures_util::FutureExt;

use super::{Parts, RunInputs};
use crate::config::Settings;
use crate::daemon::start::parts::proxies;

pub(super) fn install(gateway: &mut Gateway, inputs: &RunInputs, parts: &Parts) {
    let current = inputs.process.settings.subscribe();
    let services = Arc::clone(&parts.local_services);
    let keeper = SecretKeeper::new(parts.site.clone(), parts.trust.clone()).behind(LocalSecrets {
        providers: local_sources(&inputs.settings),
        in_vault: inputs.settings.vault.iter().flat_map(|vault| vault.secrets.keys().cloned()).collect(),
        allowed: Box::new(move || AllowedSecrets::among(&current.borrow().allow.words())),
        change_warnings: Box::new(move |name: &str| services.secret_warnings(name)),
    });

    fleet_secrets::install(gateway, keeper, parts.connections.clone());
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
