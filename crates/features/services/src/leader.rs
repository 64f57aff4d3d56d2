//! The controller: while this node leads and the site has services, it collects what the nodes know, lets the planner take
//! steps, and commits them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Clock, Error, ErrorKind, NodeId, SystemClock, site_clock};
use fleet_model::members::record::NodeStanding;
use fleet_model::{documents, time};
use fleet_planner::autoscale::Autoscaler;
use fleet_planner::contacts::Contacts;
use fleet_planner::{Node, NodeReport, Phase, State, World};
use fleet_protocol::pb::peer::ReportReplicasResponse;
use fleet_site_access::documents::RESTORE_KEY;
use fleet_site_access::read_failed;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use parking_lot::MutexGuard;
use tokio::time::Instant;

use crate::load::Loads;
use crate::questions::{Live, Question};
use crate::stored::Snapshot;
use crate::{ServicesContext, certificates, gauges, incidents};

/// The longest time between two steps. Watch times and deadlines end without a report.
const STEP_EVERY: Duration = Duration::from_millis(100);
/// The same while no service has a rollout.
const QUIET_STEP_EVERY: Duration = Duration::from_millis(500);
/// The time between two samples of a node, and between two looks at the secrets.
const SAMPLE_EVERY: Duration = Duration::from_secs(2);
/// The first pause between two questions about a drain.
const DRAIN_PAUSE_FIRST: Duration = Duration::from_millis(4);
/// The longest pause between two questions about a drain.
const DRAIN_PAUSE_MAX: Duration = Duration::from_millis(250);
/// A report with an older revision than its predecessor is a late one, unless its node was silent for this time.
const LATE_REPORT_MAX: Duration = Duration::from_secs(3);

/// What a leader has learned since it was elected, or since the site has had services again.
pub(crate) struct Term {
    number: Option<u64>,
    contacts: Contacts,
    reports: BTreeMap<NodeId, Arc<NodeReport>>,
    autoscaler: Autoscaler,
    pub(crate) loads: Loads,
    /// The host names whose last order of a certificate has failed.
    pub(crate) failed_orders: BTreeMap<String, certificates::Failed>,
}

impl Default for Term {
    fn default() -> Self {
        let contacts = Contacts::new(SystemClock.boot_now());
        Self {
            number: None,
            contacts,
            reports: BTreeMap::new(),
            autoscaler: Autoscaler::default(),
            loads: Loads::default(),
            failed_orders: BTreeMap::new(),
        }
    }
}

impl ServicesContext {
    /// The memory of the current term.
    pub(crate) fn term(&self) -> MutexGuard<'_, Term> {
        let has_services = !self.local.last_read().state.services.is_empty();
        let (number, mut term) = (self.site.group().serving_term().filter(|_| has_services), self.term.lock());
        if term.number != number || number.is_none() {
            *term = Term { number, ..Term::default() };
        }
        term
    }

    /// The current state: this node leads, and a quorum has just confirmed it.
    pub(crate) async fn confirmed(&self) -> Result<Arc<Snapshot>, Error> {
        drop(self.site.current_reader().await?);
        self.local.read()
    }

    /// Takes the `report` of `node`, and returns the current revision with the length of a lease.
    pub(crate) async fn hear(&self, node: NodeId, report: NodeReport) -> Result<ReportReplicasResponse, Error> {
        {
            let (mut term, now) = (self.term(), SystemClock.boot_now());
            let known = term.reports.get(&node).filter(|_| term.contacts.silence(node, now) < LATE_REPORT_MAX);
            if known.is_none_or(|known| known.revision <= report.revision) {
                if known.is_none_or(|known| **known != report) {
                    self.news.notify_one();
                }
                term.reports.insert(node, Arc::new(report));
                term.contacts.heard(node, now);
            }
        }
        let ledger = &self.confirmed().await?.state.ledger;
        Ok(ReportReplicasResponse { revision: ledger.revision, lease_ms: ledger.leases.length().as_millis() as u64 })
    }

    /// What the leader knows besides `state`, which is committed.
    pub(crate) fn world(&self, state: &State) -> Result<World, Error> {
        let roster = self.site.roster()?;
        let mut term = self.term();
        let now = SystemClock.boot_now();

        let mut nodes = BTreeMap::new();
        for record in roster.nodes.iter().filter(|record| record.standing != NodeStanding::Removed) {
            let live = term.loads.live(record.id);
            let node = Node {
                name: record.profile.name.clone(),
                tags: record.profile.tags.clone(),
                capabilities: record.profile.capabilities.clone(),
                is_draining: record.standing != NodeStanding::Active,
                silence: term.contacts.silence(record.id, now) / state.ledger.leases.factor,
                report: term.reports.get(&record.id).cloned(),
                drains: live.map(|live| (live.revision, live.balancing.draining.clone())).unwrap_or_default(),
            };
            nodes.insert(record.id, node);
        }

        let loads = term.loads.of_services(state, &self.site.reader()?, now)?;
        let settled = term.contacts.settled(state.ledger.revision, state.ledger.leases, now);
        let patience = time::patience(&self.site.reader()?).map_err(read_failed)?.factor;

        Ok(World {
            now: site_clock().now(),
            nodes,
            settled,
            patience,
            loads,
            responses: term.loads.responses(),
            certificate_problems: certificates::problems(state, &term.failed_orders),
        })
    }

    /// Applies a `command` of a client to the current state, and commits it with the first step that follows from it.
    pub(crate) async fn command<T>(
        &self,
        operation: &str,
        command: impl FnOnce(&mut State, &World) -> Result<T, Error>,
    ) -> Result<T, Error> {
        drop(self.site.current_reader().await?);
        if self.is_held()? {
            return Err(Error::new(
                ErrorKind::FailedPrecondition,
                format!("{operation}: the site waits after a restore"),
            )
            .with_next_step("Run `fleetctl backup release` first."));
        }
        self.change(operation, command).await
    }

    /// The same for a change by the leader itself. If another node leads by now, the commit fails.
    pub(crate) async fn change<T>(
        &self,
        operation: &str,
        change: impl FnOnce(&mut State, &World) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let _writing = self.writing.lock().await;
        let before = self.local.read()?;
        let (world, mut next) = (self.world(&before.state)?, before.state.clone());
        next.ledger.revision += 1;
        let result = change(&mut next, &world)?;
        fleet_planner::step(&mut next, &world);
        if before.differs_from(&next) {
            before.commit(&self.site, &next, operation).await?;
            log_notes(&before.state, &next);
            self.local.read()?;
        }
        Ok(result)
    }

    /// Whether the site was restored from a backup, and may not work yet.
    pub(crate) fn is_held(&self) -> Result<bool, Error> {
        Ok(documents::row(&self.site.reader()?, RESTORE_KEY.0, RESTORE_KEY.1).map_err(read_failed)?.is_some())
    }

    /// Takes steps for ever.
    async fn plan(&self) {
        let (mut snapshots, mut sampled_at, mut problem) = (self.local.snapshot.subscribe(), Instant::now(), None);
        loop {
            snapshots.mark_unchanged();
            let is_due = sampled_at.elapsed() >= SAMPLE_EVERY;
            if is_due {
                sampled_at = Instant::now();
            }
            let found = self.step(is_due).await.err().filter(|error| !error.kind.is_retryable());
            let found = found.map(|error| fleet_core::error::chain(&error));
            if let Some(error) = found.as_ref().filter(|_| found != problem) {
                tracing::warn!(error, "the services of the site make no progress");
            }
            problem = found;
            let is_busy = self.local.last_read().state.services.values().any(|service| service.rollout.is_some());
            tokio::select! {
                _ = snapshots.changed() => {}
                () = self.news.notified() => {}
                () = tokio::time::sleep(if is_busy { STEP_EVERY } else { QUIET_STEP_EVERY }) => {}
            }
        }
    }

    /// Takes one step. If the slow work `is_due`, it also follows secrets and load.
    async fn step(&self, is_due: bool) -> Result<(), Error> {
        if self.is_held()? {
            return Ok(());
        }
        let follow = |state: &mut State, world: &World| {
            if is_due {
                self.follow_secrets(state, world);
                let mut term = self.term();
                term.autoscaler.scale(state, world);
                term.loads.remember(state, world);
            }
            Ok(())
        };
        self.change("change the replicas of services", follow).await
    }

    /// Restarts the services whose secrets have changed. One that is gone leaves the running replicas alone.
    fn follow_secrets(&self, state: &mut State, world: &World) {
        let changes = state.services.values().filter_map(|service| {
            let spec = state.current_spec(service);
            let times = spec.secrets.iter().map(|secret| {
                self.areas.secret_changed_at(
                    service.name.namespace(),
                    service.is_of_team(service.current),
                    &secret.name,
                )
            });
            Some((service.name.clone(), times.collect::<Result<Vec<_>, _>>().ok()?.into_iter().max()?))
        });
        for (name, changed_at) in changes.collect::<Vec<_>>() {
            state.follow_secrets(&name, changed_at, world.now);
        }
    }

    /// Asks all nodes for their live data, for ever.
    async fn listen(&self) {
        let (mut asked, mut running) = (BTreeSet::new(), FuturesUnordered::new());
        loop {
            for node in self.site.nodes().into_iter().flatten().filter(|node| asked.insert(node.id)) {
                running.push(self.listen_to(node.id).map(move |()| node.id));
            }
            tokio::select! {
                Some(node) = running.next() => {
                    tokio::time::sleep(DRAIN_PAUSE_MAX).await;
                    asked.remove(&node);
                }
                () = tokio::time::sleep(SAMPLE_EVERY / 2) => {}
            }
        }
    }

    /// Asks `node` until it leaves the site: often while a replica waits for its confirmation, and else for samples.
    async fn listen_to(&self, node: NodeId) {
        let mut snapshots = self.local.snapshot.subscribe();
        let mut pause = DRAIN_PAUSE_FIRST;

        while self.is_in_roster(node) {
            let asked_at = Instant::now();
            if let Ok(live) = self.ask::<Live>(node, &Question::Live).await {
                let is_news = self.term().loads.take(node, live, SystemClock.boot_now());
                if is_news {
                    self.news.notify_one();
                }
            }

            // Without a drain, the next question waits until one begins or a sample is due.
            if !self.awaits_confirmation(node, &self.local.last_read()) {
                pause = DRAIN_PAUSE_FIRST;
                let sample_due = asked_at + SAMPLE_EVERY;
                while !self.awaits_confirmation(node, &self.local.last_read()) {
                    if tokio::time::timeout_at(sample_due, snapshots.changed()).await.is_err() {
                        break;
                    }
                }
            }

            tokio::time::sleep(pause).await;
            pause = (pause * 3 / 2).min(DRAIN_PAUSE_MAX);
        }
    }

    /// Whether the roster is readable and has `node`, which was not removed.
    fn is_in_roster(&self, node: NodeId) -> bool {
        let Ok(roster) = self.site.roster() else { return false };
        roster.nodes.iter().any(|record| record.id == node && record.standing != NodeStanding::Removed)
    }

    /// Whether a draining replica waits for `node` to confirm that it has no requests there.
    fn awaits_confirmation(&self, node: NodeId, snapshot: &Snapshot) -> bool {
        let (revision, draining) = self.term.lock().loads.drains(node);
        let mut replicas = snapshot.state.services.values().flat_map(|service| &service.replicas);
        replicas.any(|replica| {
            replica.phase == Phase::Drain && (revision < replica.revision || draining.contains(&replica.id))
        })
    }
}

/// Controls the services whenever this node leads a site that has some.
pub(crate) async fn run(shared: &ServicesContext) {
    let (mut status, mut snapshots) = (shared.site.group().status(), shared.local.snapshot.subscribe());
    let is_used = |snapshot: &Arc<Snapshot>| !snapshot.state.services.is_empty();
    let mut gauges = gauges::Gauges::default();
    loop {
        if snapshots.wait_for(is_used).await.is_err() {
            return;
        }
        let Ok(term) = status.wait_for(|status| status.serving_term.is_some()).await.map(|status| status.serving_term)
        else {
            return;
        };
        tokio::select! {
            () = Box::pin(shared.keep_certificates()) => {}
            _ = async { tokio::join!(shared.plan(), shared.listen(), incidents::deliver(shared), gauges.keep(shared)) } => {}
            () = async { drop(status.wait_for(|status| status.serving_term != term).await) } => {}
            () = async { drop(snapshots.wait_for(|snapshot| !is_used(snapshot)).await) } => {
                // The last service may have gone between two looks at the certificates.
                Box::pin(shared.end_certificate_incidents()).await;
            }
        }
        gauges.clear();
    }
}

/// Writes the new notes of `next` to the node's log.
fn log_notes(before: &State, next: &State) {
    for (name, service) in &next.services {
        let known = before.services.get(name).and_then(|known| known.notes.last()).map_or(0, |note| note.number);
        for note in service.notes.iter().filter(|note| note.number > known) {
            tracing::info!(service = %name, "{}", note.text);
        }
    }
}
