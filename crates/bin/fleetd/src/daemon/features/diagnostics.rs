//! Connects `fleet-diagnostics`, and the `doctor` of `fleet-checks`, to the node.

use std::net::SocketAddr;
use std::sync::Arc;

use fleet_checks::doctor::Doctor;
use fleet_core::NodeId;
use fleet_diagnostics::{DiagnosticsService, LocalNode};
use fleet_gateway::Gateway;
use fleet_http_server::FactsSource;
use fleet_members::RunDoctor;
use fleet_membership::Membership;
use fleet_monitor::Monitor;
use fleet_protocol::check::Check;
use fleet_protocol::pb::v1;
use futures_util::FutureExt;
use futures_util::future::{OptionFuture, join3};

use super::{Parts, RunInputs};
use crate::config::HostFacts;
use crate::daemon::Process;
use crate::daemon::health::process_status::ProcessStatus;
use crate::daemon::tasks::own_address::{LOOPBACK_PROBLEM, LOOPBACK_REMEDY, is_unreachable};

pub(super) fn install(gateway: &mut Gateway, inputs: &RunInputs, parts: &Parts) {
    fleet_diagnostics::install(gateway, service(&inputs.process, parts));
}

/// `doctor`, with the checks for which other areas collect the facts.
pub(super) fn doctor(inputs: &RunInputs, parts: &Parts) -> RunDoctor {
    let doctor = Arc::new(Doctor {
        identity: parts.identity.clone(),
        site: parts.site.clone(),
        certificate: parts.tls.certificate.clone(),
        links: parts.links.clone(),
        links_wanted: parts.links_wanted,
        membership: parts.membership.clone(),
        other_sites: parts.sites.clone(),
        catalogs: parts.catalogs.clone(),
    });
    let service = service(&inputs.process, parts);
    // A development fleet allows everything on purpose.
    let monitor = (!parts.identity.dev).then(|| super::monitor::monitor(inputs, parts));
    let standing = parts.standing.clone();
    let loopback = loopback_warning(parts.membership.address(), inputs.settings.listen);
    let services = Arc::clone(&parts.local_services);
    let settings = inputs.process.settings.subscribe();
    // A development fleet allows containers without being asked.
    let is_dev = parts.identity.dev;
    Arc::new(move |local_only| {
        let runs_containers = !is_dev && settings.borrow().allow.checked_words().iter().any(|word| word == "container");
        let services = Arc::clone(&services);
        let of_services = async move { services.checks(runs_containers).await };
        let own = standing.credential_checks().into_iter().chain(loopback.clone()).collect();
        let risks = OptionFuture::from(monitor.clone().map(Monitor::risk_checks));
        let all = join3(service.clone().checks(local_only), risks, of_services);
        let further = all
            .map(move |(checks, risks, of_services)| [own, of_services, checks, risks.unwrap_or_default()].concat())
            .boxed();
        let doctor = Arc::clone(&doctor);
        async move { doctor.run(local_only, further).await }.boxed()
    })
}

/// The warning of a node that `announces` an address which other machines cannot reach.
fn loopback_warning(announces: SocketAddr, listen: SocketAddr) -> Option<Check> {
    let detail = format!("{LOOPBACK_PROBLEM}: {announces}");
    is_unreachable(announces, listen).then(|| Check::warn("own address", detail, LOOPBACK_REMEDY))
}

fn service(process: &Process, parts: &Parts) -> DiagnosticsService {
    let local =
        ThisNode { process: process.clone(), standing: parts.standing.clone(), membership: parts.membership.clone() };
    DiagnosticsService::new(parts.site.clone(), &parts.identity.name, Arc::new(local))
}

struct ThisNode {
    process: Process,
    standing: ProcessStatus,
    membership: Membership,
}

impl LocalNode for ThisNode {
    fn config(&self) -> v1::NodeConfig {
        self.process.configuration.show(&self.process.settings)
    }

    fn reload(&self) -> v1::ConfigChanges {
        self.process.configuration.reload(&self.process.settings)
    }

    fn metrics(&self) -> String {
        fleet_http_server::metrics_text(&self.standing, &self.process.metrics)
    }

    fn diagnostics(&self) -> v1::NodeDiagnostics {
        let data_dir = self.process.settings.borrow().data_dir.clone();
        v1::NodeDiagnostics {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            system: fleet_os::host::description(),
            cores: HostFacts::cores(),
            memory_bytes: fleet_effects::kernel::Usage::now().memory_limit.unwrap_or_default(),
            disk_free_bytes: fleet_os::disk::space(&data_dir).unwrap_or_default().free,
            health: serde_json::to_vec(&self.standing.facts().document()).unwrap_or_default(),
            metrics: self.metrics(),
            config: Some(self.config()),
        }
    }

    fn is_active(&self, node: NodeId) -> bool {
        self.membership.current_view().is_active(node)
    }
}
