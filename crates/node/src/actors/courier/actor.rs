//! The courier's actor. It connects the applied state, the known sites and the batches in flight.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_core::{BootInstant, Clock, GroupId, SiteName};
use fleet_model::command::{Outcome, Refusal};
use fleet_model::fsm::Event;
use fleet_model::moves::outgoing::Lane;
use fleet_model::moves::record::{PeerSite, Serial};
use fleet_model::{jobs, moves};
use fleet_replication::AppliedEntry;
use fleet_store::StateReader;
use futures_util::FutureExt;
use futures_util::future::join_all;
use ractor::{Actor, ActorProcessingErr, ActorRef};
use ractor_cluster::RactorMessage;
use tokio::sync::broadcast;
use tokio::task::{JoinHandle, JoinSet};
use uuid::Uuid;

use super::batch::ComposedBatch;
use super::lane_schedule::{BatchResult, JITTER_MAX};
use super::peer_schedule::PeerSchedule;
use super::queue_scan::{QueueScan, QueueScanResult, find_moves};
use super::sender::BatchSender;
use crate::Error;
use crate::actors::tasks::BackgroundTasks;
use crate::decisions::session::LeaderTerm;
use crate::ports::{Group, KnownSites, LeaderStatus, RobotOffer, Sites};

/// Messages to the courier.
#[derive(Debug, RactorMessage)]
pub(crate) enum CourierMessage {
    /// A delay ended.
    Due,
    LeaderStatus(LeaderStatus),
    Known(Arc<KnownSites>),
    /// Rows of these kinds may be pending for these groups, or the site has changed; `None` means any of them.
    RowsPending(Option<Vec<(GroupId, Lane)>>),
    /// A batch ended.
    Ended {
        term: LeaderTerm,
        peer: GroupId,
        lane: Lane,
        result: BatchResult,
        /// The watermark that the other site has received.
        watermark: Serial,
    },
    /// A scan of queued jobs ended and its moves were proposed.
    Scanned {
        term: LeaderTerm,
        scan: QueueScan,
    },
}

/// Dependencies of the courier.
pub(crate) struct CourierArguments {
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) group: Arc<dyn Group>,
    pub(crate) sites: Arc<dyn Sites>,
}

/// State of one leadership of this node.
struct LeaderState {
    term: LeaderTerm,
    own: PeerSite,
    /// For each other site its schedule and the watermark it has received.
    peers: BTreeMap<GroupId, (PeerSchedule, Serial)>,
    scan: QueueScan,
    /// Batches in flight and proposals of the scan. They end with the leadership; the next leader reads the rest from
    /// the state. A task that panics counts as failed and is retried after a delay.
    background: BackgroundTasks,
}

/// The next timer: its due time and its task.
struct Timer {
    at: BootInstant,
    task: JoinHandle<()>,
}

impl Drop for Timer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

pub(crate) struct CourierState {
    arguments: Arc<CourierArguments>,
    known: Arc<KnownSites>,
    leader_status: LeaderStatus,
    leader_state: Option<LeaderState>,
    timer: Option<Timer>,
    /// Tasks that forward changes to the courier.
    _forwarders: JoinSet<()>,
}

/// The courier.
pub(crate) struct Courier;

impl Actor for Courier {
    type Msg = CourierMessage;
    type State = CourierState;
    type Arguments = Arc<CourierArguments>;

    async fn pre_start(
        &self,
        myself: ActorRef<CourierMessage>,
        arguments: Arc<CourierArguments>,
    ) -> Result<CourierState, ActorProcessingErr> {
        let (group, sites) = (&arguments.group, &arguments.sites);
        let mut forwarders = JoinSet::new();
        forwarders.spawn(follow_applied(myself.clone(), group.applied()));
        forwarders.spawn(crate::actors::tasks::follow(
            myself.clone(),
            group.leader_status(),
            CourierMessage::LeaderStatus,
        ));
        forwarders.spawn(crate::actors::tasks::follow(myself, sites.known(), CourierMessage::Known));
        let (known, leader_status) = (Arc::default(), LeaderStatus::default());
        Ok(CourierState { arguments, known, leader_status, leader_state: None, timer: None, _forwarders: forwarders })
    }

    async fn handle(
        &self,
        myself: ActorRef<CourierMessage>,
        message: CourierMessage,
        state: &mut CourierState,
    ) -> Result<(), ActorProcessingErr> {
        state.handle(&myself, message)?;
        Ok(())
    }
}

/// Forwards for which groups rows may be pending. Irrelevant entries are skipped, so that messages do not pile up.
async fn follow_applied(courier: ActorRef<CourierMessage>, mut applied: broadcast::Receiver<Arc<AppliedEntry>>) {
    loop {
        let pending = match applied.recv().await {
            Ok(entry) => {
                if !entry.events.iter().any(concerns_courier) {
                    continue;
                }
                let mut lanes: Vec<_> = entry.events.iter().filter_map(lane_of).collect();
                lanes.sort_unstable();
                lanes.dedup();
                Some(lanes)
            }
            Err(broadcast::error::RecvError::Lagged(_)) => None,
            Err(broadcast::error::RecvError::Closed) => return,
        };
        if courier.cast(CourierMessage::RowsPending(pending)).is_err() {
            return;
        }
    }
}

/// Whether the event concerns the courier. Node and gate changes occur when the site is founded and when new commands
/// become available.
fn concerns_courier(event: &Event) -> bool {
    matches!(event, Event::OutboxChanged { .. } | Event::NodeChanged { .. } | Event::GateRaised { .. })
}

fn lane_of(event: &Event) -> Option<(GroupId, Lane)> {
    match event {
        Event::OutboxChanged { peer, lane } => Some((*peer, *lane)),
        _ => None,
    }
}

impl CourierState {
    fn handle(&mut self, myself: &ActorRef<CourierMessage>, message: CourierMessage) -> Result<(), Error> {
        match message {
            CourierMessage::Due => self.timer = None,
            CourierMessage::LeaderStatus(leader_status) => {
                self.leader_status = leader_status;
                self.follow()?;
            }
            CourierMessage::Known(known) => self.update_sites(known),
            CourierMessage::RowsPending(lanes) => {
                // A leader whose site was not founded yet starts after the founding.
                self.follow()?;
                self.mark_pending(lanes)?;
            }
            CourierMessage::Ended { term, peer, lane, result, watermark } => {
                if let Some(leader_state) = self.leader_state.as_mut().filter(|leader_state| leader_state.term == term)
                {
                    leader_state.ended(self.arguments.clock.boot_now(), (peer, lane), result, watermark);
                }
            }
            CourierMessage::Scanned { term, scan } => {
                if let Some(leader_state) = self.leader_state.as_mut().filter(|leader_state| leader_state.term == term)
                {
                    leader_state.scan.ended(scan);
                }
            }
        }
        self.scan(myself)?;
        self.send(myself);
        self.request_links()?;
        self.set_timer(myself);
        Ok(())
    }

    fn follow(&mut self) -> Result<(), Error> {
        let leader_status = self.leader_status;
        if leader_status.serving == self.leader_state.as_ref().map(|leader_state| leader_state.term) {
            return Ok(());
        }
        self.leader_state = None;
        let Some(term) = leader_status.serving else { return Ok(()) };
        let reader = self.arguments.group.reader()?;
        let site = jobs::site(&reader).map_err(Error::store("read the site"))?;
        let Some(founding) = site.founding else { return Ok(()) };
        let own = PeerSite { group: founding.group, site: founding.site };
        let background = BackgroundTasks::default();
        self.leader_state = Some(LeaderState { term, own, peers: BTreeMap::new(), scan: QueueScan::Start, background });
        self.mark_pending(None)
    }

    fn mark_pending(&mut self, lanes: Option<Vec<(GroupId, Lane)>>) -> Result<(), Error> {
        let Some(leader_state) = &mut self.leader_state else { return Ok(()) };
        let Some(lanes) = lanes else {
            let reader = self.arguments.group.reader()?;
            for (peer, _) in moves::peers(&reader).map_err(Error::store("read other groups"))? {
                leader_state.peer(peer).0.pending_in_all();
            }
            return Ok(());
        };
        for (peer, lane) in lanes {
            leader_state.peer(peer).0.pending(lane);
        }
        Ok(())
    }

    fn update_sites(&mut self, known: Arc<KnownSites>) {
        let before = std::mem::replace(&mut self.known, known);
        let Some(leader_state) = &mut self.leader_state else { return };
        for (name, site) in self.known.iter().filter(|(_, site)| site.is_linked) {
            if before.get(name).is_none_or(|before| !before.is_linked) {
                leader_state.peer(site.group).0.linked();
            }
        }
        if robot_offers(&before) != robot_offers(&self.known) {
            leader_state.scan.restart();
        }
    }

    /// Sends the due batches. Sites without a link are skipped; a new link wakes the courier.
    fn send(&mut self, myself: &ActorRef<CourierMessage>) {
        let Some(leader_state) = &mut self.leader_state else { return };
        let now = self.arguments.clock.boot_now();
        let (group, sites) = (Arc::clone(&self.arguments.group), Arc::clone(&self.arguments.sites));
        let sender = BatchSender { group, sites, own: leader_state.own.clone() };
        for (name, site) in self.known.iter().filter(|(_, site)| site.is_linked) {
            let Some((lanes, watermark)) = leader_state.peers.get_mut(&site.group) else { continue };
            let peer = PeerSite { group: site.group, site: name.clone() };
            while let Some(batch) = sender.next(&peer, lanes, *watermark, now) {
                let (term, group, lane, watermark) = (leader_state.term, site.group, batch.lane(), *watermark);
                let ended =
                    move |(result, watermark)| CourierMessage::Ended { term, peer: group, lane, result, watermark };
                let task = send_batch(sender.clone(), peer.clone(), watermark, batch).map(ended);
                leader_state.background.begin(myself, ended((BatchResult::Failed, watermark)), task);
            }
        }
    }

    /// Asks for links to the unreachable sites for which jobs, requests or results wait.
    fn request_links(&self) -> Result<(), Error> {
        let schedule = |group| Some(&self.leader_state.as_ref()?.peers.get(&group)?.0);
        let mut awaited = BTreeSet::new();
        for (name, site) in self.known.iter().filter(|(_, site)| !site.is_linked) {
            if schedule(site.group).is_some_and(PeerSchedule::has_work) {
                let reader = self.arguments.group.reader()?;
                let has_rows = has_rows(&reader, site.group).map_err(Error::store("read the outbox"))?;
                awaited.extend(has_rows.then(|| name.clone()));
            }
        }
        self.arguments.sites.wait_for(awaited);
        Ok(())
    }

    /// Sets the timer to the earliest due time.
    fn set_timer(&mut self, myself: &ActorRef<CourierMessage>) {
        let due = self.leader_state.as_ref().and_then(|leader_state| {
            let linked = self.known.values().filter(|site| site.is_linked);
            let schedules = linked.filter_map(|site| leader_state.peers.get(&site.group)?.0.due());
            schedules.chain(leader_state.scan.due_at()).min()
        });
        if self.timer.as_ref().map(|timer| timer.at) == due {
            return;
        }
        let (clock, myself) = (Arc::clone(&self.arguments.clock), myself.clone());
        self.timer = due.map(|at| {
            let task = tokio::spawn(async move {
                tokio::time::sleep(at.saturating_since(clock.boot_now())).await;
                if myself.cast(CourierMessage::Due).is_err() {
                    tracing::debug!("the courier has stopped");
                }
            });
            Timer { at, task }
        });
    }

    /// Scans some queued jobs for moves to another site.
    fn scan(&mut self, myself: &ActorRef<CourierMessage>) -> Result<(), Error> {
        let Some(leader_state) = &mut self.leader_state else { return Ok(()) };
        let clock = Arc::clone(&self.arguments.clock);
        let Some(after) = leader_state.scan.due(clock.boot_now()) else { return Ok(()) };
        if self.known.values().all(|site| site.robots.is_empty()) {
            leader_state.scan = QueueScan::Idle;
            return Ok(());
        }
        let QueueScanResult { moving, next_after, has_space } = find_moves(&*self.arguments.group, &self.known, after)?;
        leader_state.scan = QueueScan::Proposing { again: false };
        let term = leader_state.term;
        let blocked = move |now| QueueScan::blocked(now, after);
        let proposed = join_all(moving.into_iter().map(|moving| self.arguments.group.propose(moving.into())));
        let panicked = CourierMessage::Scanned { term, scan: blocked(clock.boot_now()) };
        leader_state.background.begin(myself, panicked, async move {
            let is_unsent =
                |outcome: &Result<_, _>| matches!(outcome, Err(_) | Ok(Outcome::Refused(Refusal::OutboxFull(_))));
            let failed = proposed.await.iter().filter(|outcome| is_unsent(outcome)).count();
            if failed > 0 {
                tracing::debug!(failed, "jobs for other sites could not be moved; retrying");
            }
            let scan = match next_after {
                _ if failed > 0 || !has_space => blocked(clock.boot_now()),
                Some(place) => QueueScan::continue_after(clock.boot_now(), place),
                None => QueueScan::done(clock.boot_now()),
            };
            CourierMessage::Scanned { term, scan }
        });
        Ok(())
    }
}

impl LeaderState {
    fn peer(&mut self, peer: GroupId) -> &mut (PeerSchedule, Serial) {
        // The first move needs no earlier watermark.
        self.peers.entry(peer).or_insert_with(|| (PeerSchedule::default(), Serial::default().next(0)))
    }

    fn ended(&mut self, now: BootInstant, (peer, lane): (GroupId, Lane), result: BatchResult, watermark: Serial) {
        let jitter = u32::try_from(Uuid::new_v4().as_u128() % u128::from(JITTER_MAX + 1)).unwrap_or_default();
        let (lanes, known) = self.peer(peer);
        lanes.ended(lane, now, result, jitter);
        *known = watermark.max(*known);
    }
}

fn has_rows(state: &StateReader, peer: GroupId) -> Result<bool, fleet_store::Error> {
    Ok(!moves::outbox(state, peer, None, 1)?.is_empty()
        || !moves::wishes(state, peer, None, 1)?.is_empty()
        || !moves::reports(state, peer, None, 1)?.is_empty())
}

fn robot_offers(known: &KnownSites) -> Vec<(&SiteName, GroupId, &[RobotOffer])> {
    known.iter().map(|(name, site)| (name, site.group, site.robots.as_slice())).collect()
}

/// Sends a batch to a site that has received `watermark`. Returns the result and the watermark that the site
/// has received.
async fn send_batch(
    sender: BatchSender,
    to: PeerSite,
    watermark: Serial,
    batch: ComposedBatch,
) -> (BatchResult, Serial) {
    sender.send(&to, batch).await.unwrap_or_else(|error| {
        tracing::debug!(site = %to.site, error = %fleet_core::error::chain(&error), "no response to a courier batch");
        (BatchResult::Failed, watermark)
    })
}
