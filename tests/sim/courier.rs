//! A node's courier: runs the production code ([`BatchSender`], [`CourierServer`], [`PeerSchedule`]) on a small executor. That code
//! waits only for proposals and for responses of the other site. Both arrive as events of the simulation, so a seed
//! always gives the same run.

use std::collections::BTreeMap;
use std::future::ready;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use fleet_core::{BootInstant, Error, ErrorKind, GroupId, NodeId, SiteName};
use fleet_model::command::{Action, Outcome};
use fleet_model::fsm::Event;
use fleet_model::jobs::queue::QueuePlace;
use fleet_model::jobs::record::{CommandId, JobSpec};
use fleet_model::moves::outgoing::Lane;
use fleet_model::moves::record::{PeerSite, Serial};
use fleet_node::decisions::routing;
use fleet_node::decisions::routing::Route;
use fleet_node::decisions::session::LeaderTerm;
use fleet_node::ports::{Group, KnownSite, KnownSites, LeaderStatus, RobotOffer, SiteServer, SiteTopic, Sites};
use fleet_node::{
    BatchResult, BatchSender, CourierServer, JITTER_MAX, PeerSchedule, QueueScan, QueueScanResult, find_moves,
};
use fleet_replication::AppliedEntry;
use fleet_store::{Content, Payload, StateReader, Store};
use tokio::sync::{broadcast, oneshot, watch};

use crate::group::GroupPart;
use crate::message::{Message, Step};
use crate::scheduler::Reply;

/// Chance per tick that a courier learns the other site's robots, percent.
const LEARNS_PERCENT: usize = 2;
/// Time limit for a response.
const PATIENCE: Duration = Duration::from_secs(4);

type Later<T> = Pin<Box<dyn Future<Output = T> + Send>>;
type Proposal = (Option<CommandId>, Action, oneshot::Sender<Result<Outcome, Error>>);
type Question = (Payload, oneshot::Sender<Result<Payload, Error>>);

/// The ports that the courier's code uses.
struct Port {
    store: Store,
    group: GroupId,
    proposals: Mutex<Vec<Proposal>>,
    questions: Mutex<Vec<Question>>,
    leader_status: watch::Sender<LeaderStatus>,
    known: watch::Sender<Arc<KnownSites>>,
    applied: broadcast::Sender<Arc<AppliedEntry>>,
}

fn unavailable(what: &str) -> Error {
    Error::new(ErrorKind::Unavailable, what)
}

impl Port {
    fn ask(&self, id: Option<CommandId>, action: Action) -> Later<Result<Outcome, Error>> {
        let (sender, receiver) = oneshot::channel();
        self.proposals.lock().unwrap_or_else(PoisonError::into_inner).push((id, action, sender));
        Box::pin(async { receiver.await.unwrap_or_else(|_| Err(unavailable("propose a command"))) })
    }
}

impl Group for Port {
    fn leader_status(&self) -> watch::Receiver<LeaderStatus> {
        self.leader_status.subscribe()
    }

    fn propose(&self, action: Action) -> Later<Result<Outcome, Error>> {
        self.ask(None, action)
    }

    fn propose_as(&self, id: CommandId, action: Action) -> Later<Result<Outcome, Error>> {
        self.ask(Some(id), action)
    }

    fn confirm_leadership(&self) -> Later<Result<(), Error>> {
        Box::pin(ready(Err(unavailable("a courier needs no confirmation"))))
    }

    fn takeover_time(&self) -> Later<Result<BootInstant, Error>> {
        Box::pin(ready(Err(unavailable("a courier takes over no jobs"))))
    }

    fn applied(&self) -> broadcast::Receiver<Arc<AppliedEntry>> {
        self.applied.subscribe()
    }

    fn reader(&self) -> Result<StateReader, Error> {
        self.store.reader(self.group).map_err(|source| Error::new(source.kind(), "read the state").with_source(source))
    }

    fn put_content(&self, bytes: Payload) -> Later<Result<Content, Error>> {
        Box::pin(ready(Ok(Content::Inline(bytes))))
    }

    fn read_content(&self, content: Content) -> Later<Result<Payload, Error>> {
        Box::pin(ready(match content {
            Content::Inline(bytes) => Ok(bytes),
            Content::Blob { .. } => Err(unavailable("the simulation has no content that is large enough for a blob")),
        }))
    }
}

impl Sites for Port {
    fn ask(&self, _: SiteName, _: SiteTopic, message: Payload) -> Later<Result<Payload, Error>> {
        let (sender, receiver) = oneshot::channel();
        self.questions.lock().unwrap_or_else(PoisonError::into_inner).push((message, sender));
        Box::pin(async { receiver.await.unwrap_or_else(|_| Err(unavailable("ask another site"))) })
    }

    fn known(&self) -> watch::Receiver<Arc<KnownSites>> {
        self.known.subscribe()
    }
}

/// The result of a task of the courier.
enum Done {
    BatchResult(u64, Lane, Result<(BatchResult, Serial), Error>),
    /// Queued jobs for robots of the other site were sent, or sending failed.
    LookedAt {
        term: u64,
        after: Option<QueuePlace>,
        next_after: Option<QueuePlace>,
        is_blocked: bool,
    },
    Answered {
        to: NodeId,
        run: u64,
        call: u64,
        answer: Result<Payload, Error>,
    },
}

/// The courier of one node, connected to the only other site of the simulation.
pub(crate) struct Courier {
    own: PeerSite,
    peer: PeerSite,
    port: Arc<Port>,
    server: CourierServer,
    tasks: Vec<Later<Done>>,
    proposals: BTreeMap<u64, oneshot::Sender<Result<Outcome, Error>>>,
    questions: BTreeMap<u64, (BootInstant, oneshot::Sender<Result<Payload, Error>>)>,
    numbers: u64,
    lanes: PeerSchedule,
    told: Serial,
    term: Option<u64>,
    /// The robots of the other site, which this node learns some time after its start.
    offers: Vec<RobotOffer>,
    look: QueueScan,
}

impl Courier {
    pub(crate) fn start(group: &GroupPart, own: PeerSite, peer: PeerSite, offers: Vec<RobotOffer>) -> Self {
        let known = KnownSite {
            group: peer.group,
            is_linked: true,
            through: None,
            is_leaderless: false,
            obstacle: None,
            heard_at: None,
            robots: Vec::new(),
        };
        let port = Arc::new(Port {
            store: group.store.clone(),
            group: group.id,
            proposals: Mutex::default(),
            questions: Mutex::default(),
            leader_status: watch::Sender::default(),
            known: watch::Sender::new(Arc::new(KnownSites::from([(peer.site.clone(), known)]))),
            applied: broadcast::channel(1).0,
        });
        Self {
            own,
            peer,
            server: CourierServer::new(port.clone(), port.clone()),
            port,
            tasks: Vec::new(),
            proposals: BTreeMap::new(),
            questions: BTreeMap::new(),
            numbers: 0,
            lanes: PeerSchedule::default(),
            told: Serial::default().next(0),
            term: None,
            offers,
            look: QueueScan::Start,
        }
    }

    /// Follows changes of the group's leadership.
    pub(crate) fn follow(&mut self, group: &GroupPart) {
        if group.serving == self.term {
            return;
        }
        self.term = group.serving;
        let serving = self.term.map(|term| LeaderTerm { epoch: 1, term });
        let leader = serving.map(|_| group.node);
        self.port.leader_status.send_replace(LeaderStatus { leader, serving });
        (self.lanes, self.told) = (PeerSchedule::default(), Serial::default().next(0));
        self.lanes.pending_in_all();
        self.look = QueueScan::Start;
    }

    pub(crate) fn applied(&mut self, events: &[Event]) {
        for event in events {
            if let Event::OutboxChanged { lane, .. } = event {
                self.lanes.pending(*lane);
            }
        }
    }

    pub(crate) fn tick(&mut self, step: &mut Step<'_>, group: &mut GroupPart) {
        self.questions.retain(|_, (asked_at, _)| step.now.saturating_since(*asked_at) < PATIENCE);
        let post = BatchSender { group: self.port.clone(), sites: self.port.clone(), own: self.own.clone() };
        while let Some(term) = self.term
            && let Some(composed) = post.next(&self.peer, &mut self.lanes, self.told, step.now)
        {
            let (post, peer, lane) = (post.clone(), self.peer.clone(), composed.lane());
            self.tasks.push(Box::pin(async move { Done::BatchResult(term, lane, post.send(&peer, composed).await) }));
        }
        self.learn(step);
        self.look(step);
        self.work(step, group);
    }

    /// Learns the other site's robots at a random time.
    fn learn(&mut self, step: &mut Step<'_>) {
        if self.offers.is_empty() || !step.random.chance(LEARNS_PERCENT) {
            return;
        }
        let robots = std::mem::take(&mut self.offers);
        let known = KnownSite {
            group: self.peer.group,
            is_linked: true,
            through: None,
            is_leaderless: false,
            obstacle: None,
            heard_at: None,
            robots,
        };
        self.port.known.send_replace(Arc::new(KnownSites::from([(self.peer.site.clone(), known)])));
        self.look.restart();
    }

    /// The target of a new job that fits no robot here.
    pub(crate) fn route(&self, group: &GroupPart, spec: &JobSpec) -> Option<Route> {
        let own = routing::own_robots(&group.reader()).expect("the state can be read");
        routing::route(&routing::site_independent_needs(spec), &own, &self.port.known.borrow())
    }

    /// Moves queued jobs to the other site if only that one has robots for them.
    fn look(&mut self, step: &mut Step<'_>) {
        let (Some(term), Some(after)) = (self.term, self.look.due(step.now)) else { return };
        let known = Arc::clone(&self.port.known.borrow());
        if known.values().all(|site| site.robots.is_empty()) {
            self.look = QueueScan::done(step.now);
            return;
        }
        let QueueScanResult { moving, next_after, has_space } =
            find_moves(&*self.port, &known, after).expect("the state can be read");
        self.look = QueueScan::Proposing { again: false };
        let proposed: Vec<_> = moving.into_iter().map(|moving| self.port.propose(moving.into())).collect();
        self.tasks.push(Box::pin(async move {
            let mut is_blocked = !has_space;
            for outcome in proposed {
                is_blocked |= outcome.await.is_err();
            }
            Done::LookedAt { term, after, next_after, is_blocked }
        }));
    }

    /// Handles a letter from the courier of the other site.
    pub(crate) fn asked(
        &mut self,
        step: &mut Step<'_>,
        group: &mut GroupPart,
        (to, run, call): (NodeId, u64, u64),
        message: Payload,
    ) {
        let answer = self.server.answer(self.peer.site.clone(), message);
        self.tasks.push(Box::pin(async move { Done::Answered { to, run, call, answer: answer.await } }));
        self.work(step, group);
    }

    /// Handles the response of the other site; `None` if it cannot respond.
    pub(crate) fn answered(&mut self, step: &mut Step<'_>, group: &mut GroupPart, call: u64, answer: Option<Payload>) {
        if let Some((_, sender)) = self.questions.remove(&call) {
            // The letter may have timed out.
            let _ = sender.send(answer.ok_or_else(|| unavailable("the other site cannot answer now")));
        }
        self.work(step, group);
    }

    /// Handles the end of one of the courier's proposals.
    pub(crate) fn proposed(
        &mut self,
        step: &mut Step<'_>,
        group: &mut GroupPart,
        token: u64,
        outcome: Option<Outcome>,
    ) {
        if let Some(sender) = self.proposals.remove(&token) {
            let _ = sender.send(outcome.ok_or_else(|| unavailable("the outcome is not known")));
        }
        self.work(step, group);
    }

    /// Continues all tasks as far as possible and passes on their requests.
    fn work(&mut self, step: &mut Step<'_>, group: &mut GroupPart) {
        loop {
            let mut context = Context::from_waker(Waker::noop());
            let mut done = Vec::new();
            self.tasks.retain_mut(|task| match task.as_mut().poll(&mut context) {
                Poll::Ready(ended) => {
                    done.push(ended);
                    false
                }
                Poll::Pending => true,
            });
            let proposals = std::mem::take(&mut *self.port.proposals.lock().unwrap_or_else(PoisonError::into_inner));
            let questions = std::mem::take(&mut *self.port.questions.lock().unwrap_or_else(PoisonError::into_inner));
            if done.is_empty() && proposals.is_empty() && questions.is_empty() {
                return;
            }
            for (id, action, sender) in proposals {
                self.numbers += 1;
                self.proposals.insert(self.numbers, sender);
                match id {
                    Some(id) => group.propose_as(step, id, action, Reply::Courier(self.numbers)),
                    None => group.propose(step, action, Reply::Courier(self.numbers)),
                }
            }
            for (message, sender) in questions {
                self.numbers += 1;
                self.questions.insert(self.numbers, (step.now, sender));
                step.ask_site(Message::Letter { from: group.node, run: group.run, call: self.numbers, message });
            }
            done.into_iter().for_each(|ended| self.ended(step, ended));
        }
    }

    fn ended(&mut self, step: &mut Step<'_>, done: Done) {
        match done {
            Done::BatchResult(term, lane, exchanged) if self.term == Some(term) => {
                let (exchanged, told) = exchanged.unwrap_or((BatchResult::Failed, self.told));
                let jitter = u32::try_from(step.random.below(JITTER_MAX as usize + 1)).unwrap_or_default();
                self.lanes.ended(lane, step.now, exchanged, jitter);
                self.told = self.told.max(told);
            }
            Done::LookedAt { term, after, next_after, is_blocked } if self.term == Some(term) => {
                self.look.ended(match next_after {
                    _ if is_blocked => QueueScan::blocked(step.now, after),
                    Some(place) => QueueScan::continue_after(step.now, place),
                    None => QueueScan::done(step.now),
                });
            }
            Done::BatchResult(..) | Done::LookedAt { .. } => {}
            Done::Answered { to, run, call, answer } => {
                step.send(to, Message::LetterAnswer { run, call, answer: answer.ok() });
            }
        }
    }
}
