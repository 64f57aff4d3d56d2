//! The gRPC service `Monitor`, and the tasks that feed it.

mod health;
mod journals;
mod late_jobs;
mod recording;
mod risks;

use std::sync::Arc;
use std::time::Duration;

use fleet_checks::risks::NodeRisks;
use fleet_checks::security;
use fleet_core::{Clock, Error, NodeId, Timestamp, site_clock};
use fleet_gateway::Gateway;
use fleet_gateway::route::{at_any_copy, at_called_node, at_leader};
use fleet_http_server::HealthDocument;
use fleet_model::accounts::access;
use fleet_model::{jobs, time};
use fleet_protocol::check::messages;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::monitor_rpc;
use fleet_site_access::{Site, blocking, not_found, read_failed};
use futures_util::future::BoxFuture;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::history::report::Kind;
use crate::history::{Minutes, report};
use crate::machine::{Resources, tenths};
use crate::observer::Observer;
use crate::{gauges, streams};

/// Long reads that run at the same time. Further requests wait.
const READS_AT_ONCE_MAX: usize = 2;
/// The latest entries of the audit log that are searched for refused calls.
const AUDIT_ENTRIES_MAX: usize = 10_000;
/// The time in which gossip tells a node that has just started about the others.
const GOSSIP_TIME: Duration = Duration::from_secs(4);

/// The API keys and the users of a site.
pub type Credentials = (Vec<v1::Key>, Vec<v1::User>);

/// A node of the site, as gossip reports it.
#[derive(Clone, Debug)]
pub struct Member {
    /// Its id.
    pub id: NodeId,
    /// Its name.
    pub name: String,
    /// Whether it seems alive.
    pub is_online: bool,
    /// Whether an operator has drained it.
    pub is_drained: bool,
    /// Its slots.
    pub slots: u32,
    /// Whether it runs a job. Unknown in a large site, where gossip is slow to tell.
    pub is_busy: Option<bool>,
}

/// What the monitor needs from the other parts of its node.
pub trait Surroundings: Send + Sync + 'static {
    /// The name of this node.
    fn name(&self) -> &str;
    /// The nodes of the site, without removed ones.
    fn members(&self) -> Result<Vec<Member>, Error>;
    /// The document of this node's `/health`, and its measurements.
    fn health(&self) -> (HealthDocument, Resources);
    /// The HTTP addresses of this node that other machines can reach and that have no TLS.
    fn unencrypted_addresses(&self) -> Vec<String>;
    /// When the certificate of this node expires.
    fn certificate_end(&self) -> Option<Timestamp>;
    /// The API keys and users of the site. Only the leader can read them.
    fn credentials(&self) -> BoxFuture<'_, Result<Credentials, Error>>;
    /// The settings of this node that can be risks.
    fn risks(&self) -> NodeRisks;
    /// The names of the stored secrets that all namespaces may use.
    fn open_secrets(&self) -> Result<Vec<String>, Error>;
    /// The deployed versions that no site has signed.
    fn unsigned_workflows(&self) -> Vec<String>;
}

/// The monitor of one node. A cheap handle.
#[derive(Clone)]
pub struct Monitor {
    pub(crate) site: Site,
    pub(crate) surroundings: Arc<dyn Surroundings>,
    minutes: Arc<Mutex<Minutes>>,
    reads: Arc<Semaphore>,
    started: Instant,
}

impl Monitor {
    /// The monitor of `site`.
    pub fn new(site: Site, surroundings: Arc<dyn Surroundings>) -> Self {
        let reads = Arc::new(Semaphore::new(READS_AT_ONCE_MAX));
        Self { site, surroundings, minutes: Arc::default(), reads, started: Instant::now() }
    }

    /// Observes the site, and stores its history while this node leads. Ends with the group.
    pub async fn run(self) {
        tokio::select! {
            () = Observer::new(self.clone()).run() => {}
            () = self.record() => {}
            () = crate::runs::lines::write(&self.site) => {}
        }
    }

    pub(crate) fn minutes(&self) -> MutexGuard<'_, Minutes> {
        self.minutes.lock()
    }

    /// Whether a node that gossip does not report is really offline.
    pub(crate) fn has_heard_of_all(&self) -> bool {
        self.started.elapsed() >= GOSSIP_TIME
    }

    /// Runs a long read on a thread that may block.
    async fn read<Output: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> Result<Output, Error> + Send + 'static,
    ) -> Result<Output, Error> {
        let (monitor, turn) = (self.clone(), Arc::clone(&self.reads).acquire_owned().await);
        let reading = blocking("read the site's history", move || {
            let _turn = turn;
            work(&monitor)
        });
        reading.await
    }

    async fn report(&self, request: v1::GetReportRequest) -> Result<v1::SiteReport, Error> {
        let kind = Kind::named(&request.kind)?;
        let nodes = if request.jobs_only { Vec::new() } else { self.health_of_all().await? };
        self.read(move |monitor| {
            let now = site_clock().now();
            let (mut hours, namespaces) = (monitor.hours(kind.start_ms(now))?, request.namespaces);
            for hour in hours.iter_mut().filter(|_| !namespaces.is_empty()) {
                hour.tally = std::mem::take(&mut hour.tally).within(&namespaces);
            }
            let mut report = report::of(kind, monitor.site.name(), &hours, &nodes, now);

            let timeline = time::timeline(&monitor.site.reader()?).map_err(read_failed)?;
            let set_back = timeline.and_then(|timeline| timeline.set_back);
            let finding = set_back.and_then(|set_back| report::wrong_clock(set_back, &(kind.start_ms(now)..=now.0)));
            report.findings.extend(messages(finding));
            Ok(v1::SiteReport { namespaces, ..report })
        })
        .await
    }

    async fn security_report(&self) -> Result<v1::SecurityReport, Error> {
        let (credentials, health) = (self.surroundings.credentials().await?, self.health_of_all().await?);
        self.read(move |monitor| {
            let state = monitor.site.reader()?;
            let after = access::audit_log(&state).map_err(read_failed)?.last.saturating_sub(AUDIT_ENTRIES_MAX as u64);
            let rows = access::audit(&state, after, AUDIT_ENTRIES_MAX).map_err(read_failed)?;
            let audit = rows.into_iter().map(|(_, row)| row.entry).collect();
            let is_dev = jobs::site(&state).map_err(read_failed)?.founding.is_some_and(|founding| founding.dev);
            let (nodes, now) = (monitor.site.nodes()?, site_clock().now());
            let (risks, (keys, users)) = (monitor.site_risks(&credentials)?, credentials);
            let facts = security::Facts { is_dev, keys, users, nodes, health, audit, risks, now };
            Ok(v1::SecurityReport { findings: messages(facts.findings()) })
        })
        .await
    }

    fn performance(&self, request: &v1::GetPerformanceRequest) -> Result<v1::PerformanceReport, Error> {
        let now = site_clock().now();
        let (latest, length) = self.minutes().latest(gauges::RATE_MINUTES, now);
        let processing_rate = tenths(latest.ended() as f64 / length);
        Ok(v1::PerformanceReport { processing_rate, ..journals::read(&self.site, request, now)? })
    }

    fn streams(&self, name: &str) -> Result<v1::ListStreamsResponse, Error> {
        let found = streams::list(&self.site.reader()?, name).map_err(read_failed)?;
        if found.streams.is_empty() {
            let name = fleet_core::text::cut(name, 256);
            return Err(not_found("stream", name).with_next_step("`fleetctl streams` lists all streams."));
        }
        Ok(found)
    }
}

/// Serves the health and the reports of the site, and records what they need.
pub fn install(gateway: &mut Gateway, monitor: Monitor) {
    gateway.spawn(monitor.clone().run());
    gateway
        .feature(Arc::new(monitor))
        .add(at_called_node(monitor_rpc::GET_HEALTH, get_health))
        .add(at_any_copy(monitor_rpc::GET_REPORT, Monitor::report).scope(crate::scope::report))
        .add(at_leader(monitor_rpc::GET_SECURITY_REPORT, async |monitor: &Monitor, _| monitor.security_report().await))
        .add(at_any_copy(monitor_rpc::GET_PERFORMANCE, get_performance))
        .add(at_any_copy(monitor_rpc::LIST_STREAMS, list_streams))
        .add(at_leader(monitor_rpc::LIST_RUN_EVENTS, list_run_events));
}

async fn get_health(monitor: &Monitor, request: v1::GetHealthRequest) -> Result<v1::GetHealthResponse, Error> {
    let nodes = if request.all { monitor.health_of_all().await? } else { vec![monitor.own_health()] };
    Ok(v1::GetHealthResponse { nodes })
}

async fn get_performance(
    monitor: &Monitor,
    request: v1::GetPerformanceRequest,
) -> Result<v1::PerformanceReport, Error> {
    monitor.read(move |monitor| monitor.performance(&request)).await
}

async fn list_streams(monitor: &Monitor, request: v1::ListStreamsRequest) -> Result<v1::ListStreamsResponse, Error> {
    monitor.read(move |monitor| monitor.streams(&request.name)).await
}

async fn list_run_events(
    monitor: &Monitor,
    request: v1::ListRunEventsRequest,
) -> Result<v1::ListRunEventsResponse, Error> {
    crate::runs::list(&monitor.site, request).await
}
