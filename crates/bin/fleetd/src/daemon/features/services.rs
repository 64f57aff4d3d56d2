//! Connects `fleet-services` to the node.

use std::sync::Arc;

use fleet_alerts::{Alerting, Finding};
use fleet_core::{Error, NodeId, Timestamp};
use fleet_gateway::Gateway;
use fleet_membership::Membership;
use fleet_secrets::{SecretKeeper, SecretUser};
use fleet_services::{Areas, IncidentEntry, Machine, Services};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::sync::watch;

use super::{Parts, RunInputs};
use crate::daemon::start::job_rights;
use crate::daemon::start::process::Process;

pub(super) fn install(
    gateway: &mut Gateway,
    inputs: &RunInputs,
    parts: &Parts,
    alerting: Arc<Alerting>,
) -> Result<(), Error> {
    let secrets = SecretKeeper::new(parts.site.clone(), parts.trust.clone());
    let areas = OtherAreas { secrets, alerting, membership: parts.membership.clone(), process: inputs.process.clone() };
    let services = Services::new(
        Arc::clone(&parts.local_services),
        parts.links.clone(),
        Box::new(areas),
        parts.trust.clone(),
        inputs.settings.services.acme.clone(),
    );

    let settings = &inputs.settings;
    let environment = fleet_effects::BaseEnvironment::of_this_process();
    let host = fleet_service_host::Settings {
        node: parts.identity.name.clone(),
        host: String::new(),
        listen: settings.services.listen.unwrap_or(settings.listen.ip()),
        shares_ports: settings.dev,
        environment: [environment.path, environment.home, environment.lang],
        engine_variables: fleet_effects::engine_variables(std::env::vars_os()),
        user: job_rights::user(settings)?,
        reserved: job_rights::reserved_folders(settings)?,
        sandbox: settings.allow.sandbox.clone(),
    };

    let mut current = inputs.process.settings.subscribe();
    let (words, allowed) = watch::channel(current.borrow_and_update().allow.checked_words());
    gateway.spawn(async move {
        while current.changed().await.is_ok() {
            words.send_replace(current.borrow_and_update().allow.checked_words());
        }
    });

    let machine = Machine {
        settings: host,
        allowed,
        is_stopping: inputs.process.stop_requests.stop.subscribe(),
        data_dir: settings.data_dir.clone(),
        listen: settings.listen.ip(),
        site: parts.identity.site.clone(),
        first_site: parts.identity.first_site().clone(),
        trusted_proxies: settings.services.trusted_proxies.iter().map(ToString::to_string).collect(),
    };
    fleet_services::install(gateway, services, machine);
    Ok(())
}

struct OtherAreas {
    secrets: SecretKeeper,
    alerting: Arc<Alerting>,
    membership: Membership,
    process: Process,
}

impl Areas for OtherAreas {
    fn secret_changed_at(&self, namespace: &str, is_of_team: bool, name: &str) -> Result<Timestamp, Error> {
        self.secrets.changed_at(&SecretUser { namespace: namespace.to_owned(), is_team: is_of_team }, name)
    }

    fn secret(&self, namespace: &str, is_of_team: bool, name: &str) -> Result<String, Error> {
        self.secrets.open_for_service(&SecretUser { namespace: namespace.to_owned(), is_team: is_of_team }, name)
    }

    fn add_to_incident(&self, entry: IncidentEntry) -> BoxFuture<'_, Result<(), Error>> {
        let IncidentEntry { id, title, severity, text, is_recovery } = entry;
        self.alerting.record(Finding { id, title, severity, text, is_recovery }).boxed()
    }

    fn is_alive(&self, node: NodeId) -> bool {
        self.membership.current_view().is_active(node)
    }

    fn http_client(&self) -> Result<reqwest::Client, Error> {
        self.process.http_client()
    }
}
