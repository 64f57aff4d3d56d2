//! Tests of queues on the leader: delays, pause, limits across leader changes, and jobs that stay at their site.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Clock, Error, ErrorKind, GroupId, JobId, SiteName};
use fleet_model::command::{Action, interpreter_of};
use fleet_model::jobs::record::JobState;
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::{DEFAULT_QUEUE, QueueRules, Rate, Terms};
use fleet_model::since;
use fleet_model::time::command::TimeCommand;
use fleet_node::JobRequest;
use fleet_node::decisions::placement::INTERPRETER_CAPABILITY;
use fleet_node::ports::{KnownSite, KnownSites, RobotOffer, SiteTopic, Sites};
use fleet_store::Payload;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use tokio::sync::watch;

use crate::actors::support::{Fleet, SharedLog, TestClock, done, id};

const QUEUE: &str = "orders";

async fn command(fleet: &Fleet, command: QueueCommand) {
    fleet.log.commit(Action::Queue(Box::new(command))).await.unwrap().accepted().unwrap();
}

async fn create_queue(fleet: &Fleet, rules: QueueRules) {
    command(fleet, QueueCommand::Put { name: QUEUE.to_owned(), rules, is_new: true }).await;
}

/// Adds a job with one effect to the queue.
async fn add(fleet: &Fleet, terms: Terms) -> JobId {
    let terms = Terms { queue: QUEUE.to_owned(), ..terms };
    fleet.node(1).enqueue_with_terms(Fleet::request("call"), terms).await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn delayed_job_starts_at_its_time() {
    let fleet = Fleet::start(1, &[1]).await;
    create_queue(&fleet, QueueRules::default()).await;
    let not_before = fleet.clock.now().saturating_add(Duration::from_secs(30));
    let job = add(&fleet, Terms { not_before: Some(not_before), ..Terms::default() }).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(fleet.node(1).explain(job).await, None, "the scheduler does not know more than the job's row");
    assert_eq!(fleet.log.job(job).reason.unwrap().to_string(), format!("waits until {not_before}"));
    let run = fleet.effects.next().await;
    assert!(fleet.clock.now() >= not_before, "it started too early");
    run.end.send(done()).unwrap();
    fleet.log.reaches(job, JobState::Completed).await;
}

#[tokio::test(start_paused = true)]
async fn paused_queue_delays_only_its_own_jobs() {
    let fleet = Fleet::start(1, &[1]).await;
    create_queue(&fleet, QueueRules::default()).await;
    command(&fleet, QueueCommand::Pause { name: QUEUE.to_owned(), is_paused: true }).await;
    let paused = add(&fleet, Terms::default()).await;
    let first = fleet.submit(1, "call").await;
    fleet.effects.next().await.end.send(done()).unwrap();
    fleet.log.reaches(first, JobState::Completed).await;

    let second = fleet.submit(1, "call").await;
    assert_eq!(fleet.log.job(second).attempt, 1, "it is assigned when submit returns");
    fleet.effects.next().await.end.send(done()).unwrap();
    fleet.log.reaches(second, JobState::Completed).await;
    let reason = fleet.node(1).explain(paused).await;
    assert_eq!(reason.as_deref(), Some("queue orders is paused; resume it with `fleetctl queue resume orders`"));

    command(&fleet, QueueCommand::Pause { name: QUEUE.to_owned(), is_paused: false }).await;
    fleet.effects.next().await.end.send(done()).unwrap();
    fleet.log.reaches(paused, JobState::Completed).await;
}

#[tokio::test(start_paused = true)]
async fn limit_holds_across_leader_changes() {
    let fleet = Fleet::start(3, &[2, 3]).await;
    create_queue(&fleet, QueueRules { running_max: Some(1), ..QueueRules::default() }).await;
    let jobs = join_all((0..3).map(|_| add(&fleet, Terms::default()))).await;
    for leader in [2, 1, 3] {
        let run = fleet.effects.next().await;
        fleet.log.elect(id(leader));
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert!(fleet.effects.is_quiet(), "three slots are free, but the queue runs one job at a time");
        run.end.send(done()).unwrap();
    }
    for job in jobs {
        fleet.log.reaches(job, JobState::Completed).await;
    }
}

#[tokio::test(start_paused = true)]
async fn parked_job_leaves_its_place_to_others() {
    let fleet = Fleet::start(1, &[1]).await;
    create_queue(&fleet, QueueRules { running_max: Some(1), ..QueueRules::default() }).await;
    let terms = Terms { queue: QUEUE.to_owned(), ..Terms::default() };
    let parked = fleet.node(1).enqueue_with_terms(Fleet::request("wait:30000 call"), terms).await.unwrap();
    fleet.log.reaches(parked, JobState::Waiting).await;
    let other = add(&fleet, Terms::default()).await;
    let run = fleet.effects.next().await;
    assert_eq!(fleet.log.job(parked).state, JobState::Waiting, "the other job runs first");
    fleet.log.reaches(parked, JobState::Queued).await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(fleet.effects.is_quiet(), "it needs a place to continue");
    run.end.send(done()).unwrap();
    fleet.log.reaches(other, JobState::Completed).await;
    fleet.effects.next().await.end.send(done()).unwrap();
    fleet.log.reaches(parked, JobState::Completed).await;
}

#[tokio::test(start_paused = true)]
async fn rules_of_the_default_queue_apply_to_plain_jobs() {
    let fleet = Fleet::start(1, &[1]).await;
    let first = fleet.submit(1, "call").await;
    let run = fleet.effects.next().await;
    // The running job counts, although it started before there was a rule.
    let rules = QueueRules { running_max: Some(1), ..QueueRules::default() };
    command(&fleet, QueueCommand::Put { name: DEFAULT_QUEUE.to_owned(), rules, is_new: false }).await;
    tokio::time::sleep(Duration::from_millis(100)).await;
    let second = fleet.submit(1, "call").await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(fleet.effects.is_quiet(), "one slot is free");
    let reason = fleet.node(1).explain(second).await.unwrap();
    assert!(reason.contains("`fleetctl queue set default --concurrency N`"), "{reason}");
    run.end.send(done()).unwrap();
    fleet.log.reaches(first, JobState::Completed).await;
    fleet.effects.next().await.end.send(done()).unwrap();
    fleet.log.reaches(second, JobState::Completed).await;
}

#[tokio::test(start_paused = true)]
async fn rate_delays_the_next_start() {
    let fleet = Fleet::start(1, &[1]).await;
    let period = Duration::from_secs(60);
    let rate = Rate { count: 1, per_ms: 60_000 };
    create_queue(&fleet, QueueRules { rate: Some(rate), ..QueueRules::default() }).await;
    let jobs = [add(&fleet, Terms::default()).await, add(&fleet, Terms::default()).await];
    let mut assigned_at = Vec::new();
    for job in jobs {
        let run = fleet.effects.next().await;
        assigned_at.push(fleet.log.job(job).assignment.unwrap().at);
        run.end.send(done()).unwrap();
        fleet.log.reaches(job, JobState::Completed).await;
    }
    assert!(assigned_at[1].saturating_since(assigned_at[0]) >= period, "{assigned_at:?}");
}

#[tokio::test(start_paused = true)]
async fn rate_holds_while_the_log_is_ahead() {
    let mut fleet = Fleet::start(2, &[]).await;
    fleet.kill(2).await;
    fleet.restore(2);
    let newest = format!("{INTERPRETER_CAPABILITY}{}", interpreter_of(since::TIME));
    fleet.start_node_with(2, 2, 2, &["http", "interpreter:1", &newest]).await;

    let rate = Rate { count: 1, per_ms: 60_000 };
    create_queue(&fleet, QueueRules { rate: Some(rate), ..QueueRules::default() }).await;
    fleet.log.commit(Action::Gate { version: since::TIME }).await.unwrap();
    fleet.clock.set_ahead(600_000);
    fleet.log.commit(Action::Time(TimeCommand::Count { from_ms: 0, added_ms: 0 })).await.unwrap();
    fleet.clock.set_ahead(0);

    let corrected_at = fleet.clock.now();
    for _ in 0..2 {
        let job = add(&fleet, Terms::default()).await;
        let run = fleet.effects.next().await;
        assert!(fleet.log.job(job).assignment.unwrap().at > fleet.clock.now(), "the log is ahead");
        run.end.send(done()).unwrap();
        fleet.log.reaches(job, JobState::Completed).await;
    }
    assert!(fleet.clock.now().0 >= corrected_at.0 + rate.per_ms, "both jobs have started in one period");
}

/// Another site with a robot that has the tag `gpu`. It does not respond.
struct GpuSite(watch::Sender<Arc<KnownSites>>);

impl Sites for GpuSite {
    fn ask(&self, site: SiteName, _: SiteTopic, _: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        async move { Err(Error::new(ErrorKind::Unavailable, format!("ask site {site}"))) }.boxed()
    }

    fn known(&self) -> watch::Receiver<Arc<KnownSites>> {
        self.0.subscribe()
    }
}

#[tokio::test(start_paused = true)]
async fn job_of_a_queue_never_moves_to_another_site() {
    let there: SiteName = "there".parse().unwrap();
    let robot = RobotOffer {
        node: "node-1".to_owned(),
        tags: vec!["gpu".to_owned()],
        capabilities: vec!["http".to_owned()],
        slots: 2,
    };
    let group = GroupId::from_bytes([20; 16]);
    let site = KnownSite {
        group,
        is_linked: true,
        through: None,
        is_leaderless: false,
        obstacle: None,
        heard_at: None,
        robots: vec![robot],
    };
    let known = KnownSites::from([(there.clone(), site)]);
    let (clock, sites) = (TestClock::new(), Arc::new(GpuSite(watch::channel(Arc::new(known)).0)));
    let fleet = Fleet::start_site(Arc::clone(&clock), SharedLog::new(clock), sites, 1, &[1]).await;
    create_queue(&fleet, QueueRules::default()).await;
    let request = || {
        let mut request = Fleet::request("call");
        request.spec.tags = vec!["gpu".to_owned()];
        request
    };
    let terms = Terms { queue: QUEUE.to_owned(), ..Terms::default() };
    let stays = fleet.node(1).enqueue_with_terms(request(), terms.clone()).await.unwrap();
    let moves = fleet.node(1).submit(request()).await.unwrap();
    assert_eq!(fleet.log.job(moves).state, JobState::Transferring, "only the other site has a suitable robot");
    // Longer than the interval at which the leader looks for jobs to move.
    tokio::time::sleep(Duration::from_secs(90)).await;
    assert_eq!(fleet.log.job(stays).state, JobState::Queued);
    assert_eq!(fleet.node(1).explain(stays).await.as_deref(), Some("no robot has the tag `gpu`"));

    let elsewhere = JobRequest { site: Some(there), ..request() };
    let error = fleet.node(1).enqueue_with_terms(elsewhere, terms).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::InvalidInput, "{error}");
}
