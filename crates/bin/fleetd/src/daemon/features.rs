//! The list of the node's features. Each is a crate, whose `install` registers its methods, functions and tasks.
//!
//! A feature that needs facts about this process or its settings has a module here that provides them.

pub(crate) mod alerts;
mod backup;
mod credentials;
mod diagnostics;
mod logs;
mod maintenance;
mod members;
mod monitor;
pub(super) mod secrets;
mod services;
mod work;

use fleet_core::Error;
use fleet_gateway::Gateway;
use fleet_http_server::feed::Feed;
use fleet_state::StateService;
use fleet_trust::api_key::KeyVerifier;

use super::RunInputs;
use crate::daemon::start::parts::Parts;

/// Installs all features in `gateway`, and returns the changes of the site for live clients. `keys` verifies API keys.
pub(super) fn install(
    gateway: &mut Gateway,
    inputs: &RunInputs,
    parts: &Parts,
    keys: &KeyVerifier,
) -> Result<Feed, Error> {
    let alerting = alerts::install(gateway, inputs, parts);
    backup::install(gateway, inputs, parts);
    credentials::install(gateway, inputs, parts);
    diagnostics::install(gateway, inputs, parts);
    fleet_graphs::install(gateway, parts.site.clone(), parts.reserve_bytes);
    logs::install(gateway, inputs, parts);
    maintenance::install(gateway, inputs, parts);
    fleet_monitor::install(gateway, monitor::monitor(inputs, parts));
    fleet_schemas::install(gateway, parts.site.clone());
    secrets::install(gateway, inputs, parts);
    services::install(gateway, inputs, parts, alerting)?;
    fleet_state::install(gateway, StateService { site: parts.site.clone(), reserve_bytes: parts.reserve_bytes });

    let members = members::install(gateway, inputs, parts)?;
    let jobs = work::install(gateway, &inputs.settings, parts, keys);
    Ok(fleet_feed::start(&parts.site, jobs, members))
}
