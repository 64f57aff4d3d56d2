//! Drives the decisions on a node: evaluates the rules while it leads, watches for a missing leader, and sends notifications.

mod approvals;
mod batch;
mod failures;
mod leading;
mod receiver_error;
mod receivers;
mod sending;
mod watching;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use fleet_core::limits::DOCUMENTS_MAX;
use fleet_core::{Error, NodeId};
use fleet_node::Node;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::alerts_client::AlertsClient;
use fleet_site_access::documents::{self, Document};
use fleet_site_access::keeper::TrustKeeper;
use fleet_site_access::{Site, nodes};
use fleet_store::StateReader;
use futures_util::future::join_all;
use parking_lot::{Mutex, MutexGuard};
use serde_json::{Map, Value};
use tokio::sync::watch;

pub(crate) use self::batch::waiting_for;
use crate::alert::Alert;
use crate::delivery::Network;
use crate::evaluator::Evaluator;
use crate::local::{ClockWatch, LeaderWatch};
use crate::notice::Notice;
use crate::series;
use crate::settings::{AlertSettings, Receiver, Target};

/// The time that a node has to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The process around the alerts.
pub trait Host: Network + 'static {
    /// The metrics of this node in the text format of Prometheus.
    fn metrics(&self) -> String;
    /// Whether this node's store and group work.
    fn is_healthy(&self) -> bool;
    /// Whether gossip reports `node` as alive.
    fn is_alive(&self, node: NodeId) -> bool;
    /// Whether a version of this workflow is deployed.
    fn has_workflow(&self, namespace: &str, name: &str) -> bool;
    /// Reads `entry` like one of `alerts.receivers`.
    ///
    /// # Errors
    /// Its mistakes. None quotes an address or a key.
    fn read_receiver(&self, entry: Map<String, Value>) -> Result<Receiver, Vec<String>>;
}

/// The alerts of one node.
pub struct Alerting {
    pub(crate) site: Site,
    pub(crate) host: Box<dyn Host>,
    node: Node,
    trust: TrustKeeper,
    /// The settings of this node.
    configured: Mutex<Arc<AlertSettings>>,
    /// The same with the receivers that the site stores.
    settings: watch::Sender<Arc<AlertSettings>>,
    /// Held from reading documents until their change is committed, so that the writers of one leader do not conflict.
    writing: tokio::sync::Mutex<()>,
    /// Changes when there are new notifications or rules about failures.
    pub(crate) wake: watch::Sender<()>,
    memory: Mutex<Memory>,
}

/// What this node knows besides the log. It outlasts a change of the settings.
#[derive(Default)]
pub(crate) struct Memory {
    /// The evaluator of this node's term as leader.
    pub(crate) evaluator: Option<(u64, Evaluator)>,
    /// The alert about a missing leader, while it fires.
    pub(crate) no_leader: Option<Alert>,
    /// The result of the last attempt by receiver, until it is in the log: why it has failed, or `None`.
    errors: BTreeMap<String, Option<String>>,
    /// Whether this node has notified about the missing leader.
    reports_no_leader: bool,
    /// Notifications that are sent without the log, by receiver.
    unlogged: BTreeMap<String, VecDeque<Notice>>,
    clock: ClockWatch,
    leader: LeaderWatch,
}

impl Alerting {
    /// The alerts of the node that these parts belong to. Nothing happens before [`Self::run`].
    pub fn new(site: Site, node: Node, trust: TrustKeeper, host: Box<dyn Host>, settings: AlertSettings) -> Arc<Self> {
        let (settings, wake) = (watch::Sender::new(Arc::new(settings)), watch::Sender::new(()));
        let configured = Mutex::new(Arc::clone(&settings.borrow()));
        Arc::new(Self {
            site,
            host,
            node,
            trust,
            configured,
            settings,
            writing: tokio::sync::Mutex::new(()),
            wake,
            memory: Mutex::default(),
        })
    }

    /// Applies new settings.
    pub fn configure(&self, settings: &AlertSettings) {
        *self.configured.lock() = Arc::new(settings.clone());
        leading::report(self.refresh(), "apply the settings of alerts");
    }

    /// Works until it is dropped.
    pub async fn run(self: Arc<Self>) {
        let mut changes = self.settings.subscribe();
        loop {
            let settings = Arc::clone(&changes.borrow_and_update());
            let senders: Vec<_> = settings.receivers.iter().map(|receiver| self.send_to(receiver, &settings)).collect();
            let (leading, failures) = (self.lead(&settings), self.follow_failures(&settings));
            let work = async { tokio::join!(leading, failures, self.watch(&settings), join_all(senders)) };
            tokio::select! {
                _ = Box::pin(work) => return,
                _ = changes.changed() => self.forget_receivers(&settings),
            }
        }
    }

    /// Resets the receivers of the `earlier` settings that are gone. Otherwise an alert about one would never end.
    fn forget_receivers(&self, earlier: &AlertSettings) {
        let current = self.settings();
        for gone in earlier.receivers.iter().filter(|old| current.receivers.iter().all(|new| new.name != old.name)) {
            for name in ["fleet_notification_failing", "fleet_notifications_waiting"] {
                metrics::gauge!(name, "receiver" => gone.name.clone()).set(0.0);
            }
            let mut memory = self.memory();
            memory.errors.remove(&gone.name);
            memory.unlogged.remove(&gone.name);
        }
    }

    pub(crate) fn settings(&self) -> Arc<AlertSettings> {
        Arc::clone(&self.settings.borrow())
    }

    pub(crate) fn memory(&self) -> MutexGuard<'_, Memory> {
        self.memory.lock()
    }

    pub(crate) fn leads(&self) -> bool {
        self.site.group().serving_term().is_some()
    }

    /// The state of this node, and its values of `metrics`.
    pub(crate) fn own_samples(&self, metrics: &[String]) -> v1::GetAlertSamplesResponse {
        let samples = if metrics.is_empty() { Vec::new() } else { series::parse(&self.host.metrics(), metrics) };
        let samples = samples.into_iter().map(|series::Sample { metric, labels, value }| v1::AlertSample {
            metric,
            labels: labels.into_iter().collect(),
            value,
        });
        let reports_no_leader = self.memory().reports_no_leader;
        let (is_healthy, is_leader) = (self.host.is_healthy(), self.leads());
        let lacks_receivers =
            self.settings().receivers.iter().any(|one| matches!(one.target, Target::Unreadable { .. }));
        v1::GetAlertSamplesResponse {
            samples: samples.collect(),
            is_healthy,
            is_leader,
            reports_no_leader,
            lacks_receivers,
        }
    }

    /// The same of any node.
    async fn samples_of(&self, node: NodeId, metrics: Vec<String>) -> Result<v1::GetAlertSamplesResponse, Error> {
        if node == self.site.group().node() {
            return Ok(self.own_samples(&metrics));
        }
        let request = v1::GetAlertSamplesRequest { metrics };
        Box::pin(nodes::ask(&self.site, node, RESPONSE_TIMEOUT, AlertsClient::get_alert_samples, request)).await
    }
}

/// All documents of a kind, by name.
pub(crate) fn all<T: Document>(state: &StateReader) -> Result<Vec<T>, Error> {
    Ok(documents::list::<T>(state, None, DOCUMENTS_MAX as usize)?.into_iter().map(|stored| stored.value).collect())
}
