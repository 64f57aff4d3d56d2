//! Connects `fleet-members` and `fleet-accounts` to the node.

use std::sync::Arc;

use fleet_accounts::users::LogIns;
use fleet_accounts::{Accounts, Provider};
use fleet_core::{Digest, Error, ErrorKind};
use fleet_effects::JsonClient;
use fleet_gateway::Gateway;
use fleet_members::{Members, RecentCount};

use super::{Parts, RunInputs, diagnostics};
use crate::config::Settings;
use crate::daemon::start::parts::proxies;

pub(super) fn install(gateway: &mut Gateway, inputs: &RunInputs, parts: &Parts) -> Result<Arc<Members>, Error> {
    let accounts = Accounts {
        site: parts.site.clone(),
        node_name: parts.identity.name.clone(),
        keeper: parts.trust.clone(),
        provider: provider(&inputs.settings)?,
        session: inputs.settings.preferences.session,
        log_ins: LogIns::default(),
    };
    fleet_accounts::install(gateway, accounts);

    let members = Arc::new(Members {
        site: parts.site.clone(),
        node: parts.node.clone(),
        identity: parts.identity.clone(),
        membership: parts.membership.clone(),
        trust: parts.trust.clone(),
        root: Digest::of(&parts.tls.trust.root),
        gossip_keys: parts.gossip_keys.subscribe(),
        links: parts.links.clone(),
        other_sites: parts.sites.clone(),
        health: Arc::new(parts.standing.clone()),
        doctor: diagnostics::doctor(inputs, parts),
        restart: parts.restart.clone(),
        recent_count: RecentCount::default(),
    });
    fleet_members::install(gateway, Arc::clone(&members), Arc::clone(&parts.home));
    Ok(members)
}

/// The OpenID provider in the settings.
fn provider(settings: &Settings) -> Result<Option<Arc<Provider>>, Error> {
    let Some(provider) = settings.provider.clone() else { return Ok(None) };
    let client = JsonClient::new(settings.tls.clone(), proxies(settings))
        .map_err(|source| Error::new(ErrorKind::InvalidInput, "set up the OpenID provider").with_source(source))?;
    Ok(Some(Provider::new(provider, client)))
}
