//! The agent of a node: gives the host its orders, and tells the leader what the host reports.
//!
//! A node whose host does not reply sends no report. So it counts as lost, and its replicas are replaced.

mod earlier;
mod reporting;
mod routes;
mod secrets;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Clock, Error, ErrorKind, NodeId, SiteName, SystemClock, Timestamp};
use fleet_model::members::record::NodeStanding;
use fleet_planner::NodeReport;
use fleet_planner::contacts::{LEASE, Lease};
use fleet_planner::orders::{Here, orders};
use fleet_protocol::pb::peer::ReportReplicasRequest;
use fleet_protocol::pb::peer::replicas_client::ReplicasClient;
use fleet_service_host::{Host, Settings};
use fleet_service_spec::host::{Orders, Peers, Pem, Report};
use fleet_site_access::nodes;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use self::reporting::{Traits, for_leader};
use self::routes::RouteSecrets;
use self::secrets::Secrets;
use crate::stored::{Snapshot, to_json};
use crate::{ServicesContext, gauges};

/// The longest time between two reports.
const REPORT_EVERY: Duration = Duration::from_secs(1);
/// The pause after a report that has not arrived.
const REPORT_AGAIN_AFTER: Duration = Duration::from_millis(100);
/// The time after which the host gets the certificate of its node and the time again.
const IDENTITY_FOR: Duration = Duration::from_secs(60);
/// The time for a call to the leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(2);

/// The node on which an agent runs.
pub struct Machine {
    /// The settings of its host. The agent fills in its address.
    pub settings: Settings,
    /// The current words of its `robot.allow`.
    pub allowed: watch::Receiver<Vec<String>>,
    /// Whether a signal has asked it to stop.
    pub is_stopping: watch::Receiver<bool>,
    /// Its data directory.
    pub data_dir: PathBuf,
    /// The address at which it listens for other nodes.
    pub listen: IpAddr,
    /// Its site.
    pub site: SiteName,
    /// The first site of its fleet.
    pub first_site: SiteName,
    /// The networks of the proxies in front of its published ports.
    pub trusted_proxies: Vec<String>,
}

struct Agent<'a> {
    shared: &'a ServicesContext,
    machine: Machine,
    traits: Traits,
    secrets: Secrets<'a>,
    routes: RouteSecrets<'a>,
    /// The key and the certificates of the node, and the time at which they were read.
    identity: Mutex<Option<(Pem, Timestamp)>>,
    /// The lease for exclusive replicas, and the revision in the leader's last reply.
    granted: Mutex<(Lease, Option<u64>)>,
    /// Notified when the orders may have changed, although the state has not.
    changed: Arc<Notify>,
}

/// The agent's knowledge of its host.
#[derive(Default)]
struct Contact {
    /// The orders that the host follows.
    sent: Option<(Settings, Orders)>,
    generation: u64,
}

pub(crate) async fn run(shared: &ServicesContext, machine: Machine) {
    shared.local.settings.send_replace(Some(machine.settings.clone()));
    let changed = Arc::new(Notify::new());
    let agent = Agent {
        shared,
        machine,
        traits: Traits { capacity: Host::capacity(), limits_leave_unit: fleet_effects::limits_leave_unit() },
        secrets: Secrets::new(shared, Arc::clone(&changed)),
        routes: RouteSecrets::new(shared),
        identity: Mutex::default(),
        granted: Mutex::default(),
        changed,
    };
    tokio::join!(
        agent.keep_host(),
        agent.keep_reporting(),
        agent.secrets.keep_fetching(),
        Box::pin(agent.routes.keep_fetching(&agent.changed)),
    );
}

/// The host in `address`, which is `host:port`.
pub(crate) fn host_in(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

/// The leader, if it is another node.
fn other_leader(shared: &ServicesContext) -> Result<Option<NodeId>, Error> {
    match shared.site.other_leader() {
        None if shared.site.group().serving_term().is_none() => {
            Err(Error::new(ErrorKind::Unavailable, "the site has no leader"))
        }
        leader => Ok(leader),
    }
}

impl Agent<'_> {
    async fn keep_host(&self) {
        let local = &self.shared.local;
        let (mut snapshots, mut contact, mut problem) = (local.snapshot.subscribe(), Contact::default(), None);
        loop {
            snapshots.mark_unchanged();
            let mut replacing = local.is_replacing.subscribe();
            let outcome = match self.replace_or_direct(&mut contact).await {
                Ok(()) => tokio::select! {
                    outcome = self.watch_until_outdated(&mut contact, &mut snapshots) => outcome,
                    () = async { drop(replacing.wait_for(|is_replacing| *is_replacing).await) } => Ok(()),
                },
                Err(error) => Err(error),
            };
            let found = outcome.err().map(|error| fleet_core::error::chain(&error));
            if let Some(error) = &found {
                if found != problem {
                    tracing::warn!(error, "this node runs and balances no new replicas");
                }
                contact = Contact::default();
                local.report.send_replace(None);
                tokio::time::sleep(REPORT_AGAIN_AFTER * if problem.is_some() { 10 } else { 1 }).await;
            }
            problem = found;
        }
    }

    /// Sends the orders, to a new host if somebody has asked for one or the running one is of release 0.4.
    async fn replace_or_direct(&self, contact: &mut Contact) -> Result<(), Error> {
        if contact.sent.is_none() {
            self.stop_earlier_host().await?;
        }

        let local = &self.shared.local;
        if !*local.is_replacing.borrow() {
            return self.direct(contact).await;
        }

        local.host.stop().await.map_err(unreachable)?;
        *contact = Contact::default();
        local.report.send_replace(None);
        self.direct(contact).await?;
        // Whoever waits for the new host must not see the health that its replicas had before.
        let report = local.report.borrow().as_deref().map(|report| self.for_leader(report));
        if let Some(report) = report
            && let Err(error) = self.report(&report).await
        {
            tracing::debug!(%error, "a report has failed");
        }
        local.is_replacing.send_replace(false);
        Ok(())
    }

    /// Sends the orders, if the host does not have them.
    async fn direct(&self, contact: &mut Contact) -> Result<(), Error> {
        let host = &self.shared.local.host;
        let first = if contact.sent.is_none() { host.watch(u64::MAX).await.map_err(unreachable)? } else { None };
        first.iter().for_each(|(_, report)| self.publish(report.clone()));
        let Some(wanted) = self.orders()?.filter(|wanted| contact.sent.as_ref() != Some(wanted)) else { return Ok(()) };
        // After a crash, the store may be behind what the host already follows, until the log is applied again.
        if let Some((generation, report)) = first
            && report.revision > wanted.1.revision
            && self.granted.lock().1.is_none_or(|confirmed| confirmed > wanted.1.revision)
        {
            contact.generation = generation;
            return Ok(());
        }

        // A shutdown stops the host too, and the node outlasts it while steps finish.
        let is_stopping = *self.machine.is_stopping.borrow();
        if is_stopping && wanted.1.has_work() && host.watch(u64::MAX).await.map_err(unreachable)?.is_none() {
            return Err(Error::new(ErrorKind::Unavailable, "the node is stopping"));
        }

        let mut report = host.order(&wanted.0, &wanted.1).await;
        // A host without work exits, also in the middle of a call.
        if report.is_err() && !wanted.1.has_work() {
            report = host.order(&wanted.0, &wanted.1).await;
        }
        self.publish(report.map_err(unreachable)?);
        self.secrets.keep_only(&wanted.1);
        contact.sent = Some(wanted);
        Ok(())
    }

    /// Waits for the next report of the host, or until it needs other orders. Nothing else ends the wait, so a host that hangs is
    /// noticed.
    async fn watch_until_outdated(
        &self,
        contact: &mut Contact,
        snapshots: &mut watch::Receiver<Arc<Snapshot>>,
    ) -> Result<(), Error> {
        let mut allowed = self.machine.allowed.clone();
        let outdated = async {
            loop {
                tokio::select! {
                    _ = snapshots.changed() => {}
                    () = self.changed.notified() => {}
                    Ok(()) = allowed.changed() => {}
                }
                if self.orders()? != contact.sent {
                    return Ok(contact.generation);
                }
            }
        };
        contact.generation = tokio::select! {
            generation = outdated => generation,
            generation = self.watch(contact) => generation,
        }?;
        Ok(())
    }

    /// Waits for the next report of the host, and returns its generation.
    async fn watch(&self, contact: &Contact) -> Result<u64, Error> {
        let has_work = contact.sent.as_ref().map(|(_, orders)| orders.has_work());
        let watched = self.shared.local.host.watch(contact.generation).await;
        // A host without work exits, also in the middle of a call.
        let watched = watched.or_else(|error| if has_work == Some(false) { Ok(None) } else { Err(unreachable(error)) });
        if let Some((generation, report)) = watched? {
            self.publish(report);
            return Ok(generation);
        }
        match &contact.sent {
            Some((_, orders)) if orders.has_work() => {
                Err(Error::new(ErrorKind::Unavailable, "the process for services has ended"))
            }
            Some((_, orders)) => {
                self.publish(Report::idle(orders.revision));
                std::future::pending().await
            }
            // The node may not be in its own copy of the state yet.
            None => {
                tokio::time::sleep(REPORT_EVERY).await;
                Ok(contact.generation)
            }
        }
    }

    fn publish(&self, report: Report) {
        let before = self.shared.local.report.send_replace(Some(Arc::new(report.clone())));
        gauges::count_traffic(before.as_deref(), &report);
    }

    /// The settings and orders for the host; `None` until this node has applied its own admission.
    fn orders(&self) -> Result<Option<(Settings, Orders)>, Error> {
        let (snapshot, node) = (self.shared.local.last_read(), self.shared.site.group().node());
        let roster = self.shared.site.roster()?;
        let hosts = roster.nodes.iter().map(|node| (node.id, host_in(&node.profile.address).to_owned()));
        let hosts: BTreeMap<_, _> = hosts.collect();
        let Some(host) = hosts.get(&node).cloned() else { return Ok(None) };
        let lease_end = self.granted.lock().0.end(snapshot.state.ledger.revision);
        let mut orders =
            orders(&snapshot.state, &Here { node, listen: self.machine.settings.listen, hosts, lease_end });
        for (id, order) in &mut orders.replicas {
            // The leader places by what this node has announced. The node itself has the last word.
            let missing = order.spec.missing_capability(&self.machine.allowed.borrow());
            match missing {
                Some(word) => order.obstacle = Some(format!("`robot.allow` of its node lacks `{word}`")),
                None => self.secrets.supply(*id, order),
            }
        }
        if orders.has_work() {
            let members = roster.nodes.iter().filter(|node| node.standing != NodeStanding::Removed);
            orders.peers = Some(self.peers(members.map(|node| node.id).collect())?);
            orders.routes.trusted_proxies.clone_from(&self.machine.trusted_proxies);
            self.routes.supply(&mut orders.routes);
        }
        Ok(Some((Settings { host, ..self.machine.settings.clone() }, orders)))
    }

    /// What the host needs to connect with those of `nodes`.
    fn peers(&self, nodes: BTreeSet<NodeId>) -> Result<Peers, Error> {
        let Machine { data_dir, listen, site, first_site, .. } = &self.machine;
        let now = self.shared.trust.now();
        let mut known = self.identity.lock();
        let is_fresh = |(_, at): &(Pem, Timestamp)| Duration::from_millis(now.0.abs_diff(at.0)) < IDENTITY_FOR;
        let (identity, judged_at) = match known.clone().filter(is_fresh) {
            Some(fresh) => fresh,
            None => known.insert((Pem(fleet_trust::node_key::read_pem(data_dir)?), now)).clone(),
        };
        Ok(Peers { listen: *listen, nodes, site: site.clone(), first_site: first_site.clone(), identity, judged_at })
    }

    async fn keep_reporting(&self) {
        let local = &self.shared.local;
        let (mut reports, mut last, mut due) = (local.report.subscribe(), None, Instant::now());
        loop {
            let state = &local.last_read().state;
            let report = reports.borrow_and_update().as_deref().map(|report| self.for_leader(report));
            let is_needed = |report: &NodeReport| !state.services.is_empty() || report.revision > state.ledger.revision;
            let Some(report) = report.filter(is_needed) else {
                if reports.changed().await.is_err() {
                    return;
                }
                continue;
            };
            if last.as_ref() != Some(&report) || Instant::now() >= due {
                let began = Instant::now();
                let sent =
                    self.report(&report).await.inspect_err(|error| tracing::debug!(%error, "a report has failed"));
                due = if sent.is_ok() { began + REPORT_EVERY } else { Instant::now() + REPORT_AGAIN_AFTER };
                last = Some(report);
            }
            let _due = tokio::time::timeout_at(due, reports.changed()).await;
        }
    }

    fn for_leader(&self, report: &Report) -> NodeReport {
        let local = &self.shared.local;
        let adoption_problem = local.adoption_problem.lock().clone();
        for_leader(report, self.traits, &self.routes.outdated(), adoption_problem.as_deref(), &local.last_read().state)
    }

    async fn report(&self, report: &NodeReport) -> Result<(), Error> {
        let (site, sent_at) = (&self.shared.site, SystemClock.boot_now());
        let reply = match other_leader(self.shared)? {
            None => self.shared.hear(site.group().node(), report.clone()).await?,
            Some(leader) => {
                let request = ReportReplicasRequest { report: to_json(report)? };
                let time_limit = LEADER_TIMEOUT * self.shared.local.last_read().state.ledger.leases.factor;
                nodes::ask(site, leader, time_limit, ReplicasClient::report_replicas, request).await?
            }
        };
        let mut granted = self.granted.lock();
        granted.0.granted(reply.revision, Duration::from_millis(reply.lease_ms).max(LEASE), sent_at);
        granted.1 = Some(reply.revision);
        self.changed.notify_one();
        Ok(())
    }
}

fn unreachable(source: std::io::Error) -> Error {
    Error::new(ErrorKind::Unavailable, "call the process for services").with_source(source)
}
