//! Connects `fleet-monitor` to the node.

use std::path::PathBuf;
use std::sync::Arc;

use fleet_checks::risks::NodeRisks;
use fleet_core::{Error, Timestamp};
use fleet_http_server::{FactsSource, HealthDocument};
use fleet_membership::is_small_site;
use fleet_model::members::record::{NodeRecord, NodeStanding};
use fleet_monitor::machine::Resources;
use fleet_monitor::{Credentials, Member, Monitor, Surroundings};
use fleet_node::decisions::site_rules::SiteSet;
use fleet_node::ports::Sites;
use fleet_secrets::SecretKeeper;
use fleet_site_access::NO_VOTE_TAG;
use fleet_workflow::platform::Platform;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;

use super::{Parts, RunInputs};
use crate::daemon::start::parts::admin_file;
use crate::daemon::start::process::Process;

/// A monitor of this node.
pub(super) fn monitor(inputs: &RunInputs, parts: &Parts) -> Monitor {
    let settings = &inputs.settings;
    let addresses = std::iter::once(settings.http).chain(settings.health.listen);
    let unencrypted = addresses.filter(|address| settings.http_tls.is_none() && !address.ip().is_loopback());
    let risks = NodeRisks {
        has_robot_user: settings.robot_user.is_some(),
        has_sandbox: settings.allow.sandbox.as_ref().is_some_and(|sandbox| sandbox.is_enforced()),
        sandbox_doubt: settings.allow.sandbox_doubt.clone(),
        obeys_branches: settings.trusts_sites && parts.site_rules.admits_branches(),
        trusts_all: parts.site_rules.trusted == SiteSet::All,
        admits_all: parts.site_rules.admitted == SiteSet::All,
        ..NodeRisks::default()
    };
    let unencrypted = unencrypted.map(|address| address.to_string()).collect();
    let (process, admin_file) = (inputs.process.clone(), admin_file(&inputs.directory));
    let node = ThisNode { parts: parts.clone(), process, unencrypted, risks, admin_file };
    Monitor::new(parts.site.clone(), Arc::new(node))
}

struct ThisNode {
    parts: Parts,
    process: Process,
    unencrypted: Vec<String>,
    /// The risks that change only with a restart.
    risks: NodeRisks,
    admin_file: PathBuf,
}

impl Surroundings for ThisNode {
    fn name(&self) -> &str {
        &self.parts.identity.name
    }

    fn members(&self) -> Result<Vec<Member>, Error> {
        let (roster, view) = (self.parts.site.roster()?, self.parts.membership.current_view());
        let nodes = || roster.nodes.iter().filter(|node| node.standing != NodeStanding::Removed);
        let knows_load = is_small_site(nodes().count());

        let metadata = |node: &NodeRecord| view.get(node.id).and_then(|seen| seen.metadata.as_ref());
        let member = |node: &NodeRecord| Member {
            id: node.id,
            name: node.profile.name.clone(),
            is_online: view.is_active(node.id),
            is_drained: matches!(node.standing, NodeStanding::Draining { .. }),
            slots: node.profile.slots,
            is_busy: knows_load.then(|| metadata(node).is_some_and(|told| told.slots_busy > 0)),
        };
        Ok(nodes().map(member).collect())
    }

    fn health(&self) -> (HealthDocument, Resources) {
        (self.parts.standing.facts().document(), self.parts.standing.machine().resources())
    }

    fn unencrypted_addresses(&self) -> Vec<String> {
        self.unencrypted.clone()
    }

    fn certificate_end(&self) -> Option<Timestamp> {
        self.parts.tls.certificate.facts().ok().map(|facts| facts.not_after)
    }

    fn credentials(&self) -> BoxFuture<'_, Result<Credentials, Error>> {
        fleet_accounts::credentials(&self.parts.site).boxed()
    }

    fn risks(&self) -> NodeRisks {
        let has_other_sites = !self.parts.sites.known().borrow().is_empty();
        let mut capabilities = self.process.settings.borrow().allow.words();
        capabilities.push(Platform::OWN.word().to_owned());
        let declines_vote = self.process.settings.borrow().tags.iter().any(|tag| tag == NO_VOTE_TAG);
        let votes = self.parts.site.group().status().borrow().voters().contains(&self.parts.identity.node_id);

        NodeRisks {
            capabilities,
            has_other_sites,
            declines_vote,
            has_unwanted_vote: declines_vote && votes,
            has_admin_file: self.admin_file.exists(),
            ..self.risks.clone()
        }
    }

    fn open_secrets(&self) -> Result<Vec<String>, Error> {
        SecretKeeper::new(self.parts.site.clone(), self.parts.trust.clone()).for_all_namespaces()
    }

    fn unsigned_workflows(&self) -> Vec<String> {
        let rows = self.parts.catalog.workflows(None).into_iter();
        rows.filter(|row| row.sites.is_empty()).map(|row| row.name.to_string()).collect()
    }
}
