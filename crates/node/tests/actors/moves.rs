//! Tests of two sites with their own leaders and robots, connected in memory: jobs move, run and return.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fleet_core::limits::{COURIER_BATCH_ITEMS_MAX, QUEUE_JOBS_MAX};
use fleet_core::{Error, ErrorKind, GroupId, JobId, SiteName};
use fleet_model::command::Action;
use fleet_model::jobs::listing::{Listed, listed};
use fleet_model::jobs::record::{Ending, JobState, Reason};
use fleet_model::members::record::NodeProfile;
use fleet_model::moves::command::Moving;
use fleet_model::moves::outgoing;
use fleet_model::moves::record::PeerSite;
use fleet_model::site::tables::SITE;
use fleet_model::{jobs, moves};
use fleet_node::ports::{KnownSite, KnownSites, RobotOffer, SiteServer, SiteTopic, Sites};
use fleet_node::{Interest, JobAction, JobRequest, Node};
use fleet_store::{Content, Payload};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use tokio::sync::watch;

use crate::actors::support::{Fleet, SharedLog, TestClock, done, id};

/// The connection between the sites.
#[derive(Default)]
struct Way {
    nodes: Mutex<BTreeMap<SiteName, Node>>,
    known: Mutex<BTreeMap<SiteName, watch::Sender<Arc<KnownSites>>>>,
    is_cut: AtomicBool,
    /// Whether requests arrive but responses are lost.
    loses_answers: AtomicBool,
    /// Whether requests from the second site are lost.
    is_one_way: AtomicBool,
    messages: AtomicUsize,
}

/// One site's end of the connection.
struct End {
    own: SiteName,
    way: Arc<Way>,
}

impl Sites for End {
    fn ask(&self, site: SiteName, topic: SiteTopic, message: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        let (way, own) = (Arc::clone(&self.way), self.own.clone());
        async move {
            let cut = || Error::new(ErrorKind::Unavailable, "no link");
            assert_eq!(topic, SiteTopic::Courier);
            // The delay between two towns.
            tokio::time::sleep(Duration::from_millis(20)).await;
            if way.is_cut.load(Ordering::SeqCst) || own == name(1) && way.is_one_way.load(Ordering::SeqCst) {
                return Err(cut());
            }
            way.messages.fetch_add(1, Ordering::SeqCst);
            let server = way.nodes.lock().unwrap().get(&site).ok_or_else(cut)?.courier_server();
            let answer = server.answer(own, message).await;
            if way.loses_answers.load(Ordering::SeqCst) { Err(cut()) } else { answer }
        }
        .boxed()
    }

    fn known(&self) -> watch::Receiver<Arc<KnownSites>> {
        self.way
            .known
            .lock()
            .unwrap()
            .entry(self.own.clone())
            .or_insert_with(|| watch::channel(Arc::default()).0)
            .subscribe()
    }
}

/// Two sites with one node each.
struct Pair {
    way: Arc<Way>,
    sites: [Fleet; 2],
}

fn name(site: usize) -> SiteName {
    ["here", "there"][site].parse().unwrap()
}

impl Pair {
    async fn start() -> Self {
        let (way, clock) = (Arc::new(Way::default()), TestClock::new());
        let mut fleets = Vec::new();
        for site in 0..2 {
            let group = GroupId::from_bytes([u8::try_from(site).unwrap() + 20; 16]);
            let log = SharedLog::of_site(Arc::clone(&clock), name(site), group);
            let end = Arc::new(End { own: name(site), way: Arc::clone(&way) });
            let fleet = Fleet::start_site(Arc::clone(&clock), log, end, 1, &[1]).await;
            way.nodes.lock().unwrap().insert(name(site), fleet.node(1).clone());
            fleets.push(fleet);
        }
        let sites = fleets.try_into().unwrap_or_else(|_| panic!("two sites"));
        let pair = Self { way, sites };
        pair.link(true, &[]);
        pair
    }

    /// Sets whether the sites are linked, and the `tags` of their robots.
    fn link(&self, is_linked: bool, tags: &[&str]) {
        self.way.is_cut.store(!is_linked, Ordering::SeqCst);
        for site in 0..2 {
            let robot = RobotOffer {
                node: "node-1".to_owned(),
                tags: tags.iter().map(ToString::to_string).collect(),
                capabilities: vec!["http".to_owned()],
                slots: 2,
            };
            let group = self.sites[1 - site].log.group;
            let other = KnownSite {
                group,
                is_linked,
                through: None,
                is_leaderless: false,
                obstacle: None,
                heard_at: None,
                robots: vec![robot],
            };
            let known = Arc::new(KnownSites::from([(name(1 - site), other)]));
            let mut senders = self.way.known.lock().unwrap();
            senders.entry(name(site)).or_insert_with(|| watch::channel(Arc::default()).0).send_replace(known);
        }
    }

    fn request(&self, words: &str) -> JobRequest {
        let mut request = Fleet::request(words);
        request.spec.site = name(0);
        request
    }

    /// Submits a job at the first site for the second.
    async fn submit(&self, words: &str) -> JobId {
        let request = JobRequest { site: Some(name(1)), ..self.request(words) };
        self.sites[0].node(1).submit(request).await.unwrap()
    }

    fn listed(&self, site: usize, job: JobId) -> Option<Listed> {
        listed(&self.sites[site].log.reader(), job).unwrap()
    }

    fn seen(&self, site: usize, job: JobId) -> Option<JobState> {
        self.listed(site, job).map(|listed| match listed {
            Listed::Here(row) => row.state,
            Listed::Elsewhere(_, mirror) => mirror.standing.state,
        })
    }

    fn is_here(&self, site: usize, job: JobId) -> bool {
        matches!(self.listed(site, job), Some(Listed::Here(_)))
    }

    async fn until(&self, what: &str, is_reached: impl Fn() -> bool) {
        let reached = async {
            while !is_reached() {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(120), reached).await.unwrap_or_else(|_| panic!("never {what}"));
    }

    async fn until_seen(&self, site: usize, job: JobId, state: JobState) {
        self.until(&format!("{state} at {site}"), || self.seen(site, job) == Some(state)).await;
    }

    /// Sets the `tags` of the robot of `site`.
    async fn retag(&self, site: usize, tags: &[&str]) {
        let log = &self.sites[site].log;
        let profile = NodeProfile {
            name: "node-1".to_owned(),
            site: name(site),
            address: "127.0.0.1:7000".to_owned(),
            http_address: "127.0.0.1:8000".to_owned(),
            tags: tags.iter().map(ToString::to_string).collect(),
            slots: 2,
            capabilities: vec!["http".to_owned()],
            version: "0".to_owned(),
        };
        let admission =
            fleet_model::members::command::NodeAdmission { node: id(1), profile, certificate: None, replaces: None };
        log.commit(Action::PutNode(Box::new(admission))).await.unwrap().accepted().unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn job_runs_at_its_site_and_reports_to_the_source() {
    let pair = Pair::start().await;
    let job = pair.submit("call").await;
    let mut changes = pair.sites[0].node(1).watch(job, Interest::All);
    let run = pair.sites[1].effects.next().await;
    pair.until_seen(0, job, JobState::Running).await;
    run.end.send(done()).unwrap();
    pair.until_seen(0, job, JobState::Completed).await;
    assert!(changes.changed().await, "watchers at the source are notified");
    assert!(!pair.is_here(0, job));
    let ending = |site: usize| jobs::ending(&pair.sites[site].log.reader(), job).unwrap();
    assert!(matches!(ending(0), Some(Ending::Output(_))) && ending(0) == ending(1));
    assert!(pair.sites[0].effects.is_quiet(), "nothing runs here");
    let messages = pair.way.messages.load(Ordering::SeqCst);
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert!(pair.way.messages.load(Ordering::SeqCst) <= messages + 4, "idle sites send nothing");
}

#[tokio::test(start_paused = true)]
async fn jobs_move_when_the_link_opens() {
    let pair = Pair::start().await;
    pair.link(false, &[]);
    let jobs = join_all((0..5).map(|_| pair.submit(""))).await;
    tokio::time::sleep(Duration::from_secs(900)).await;
    assert!(jobs.iter().all(|job| pair.seen(0, *job) == Some(JobState::Transferring)));
    let linked_at = tokio::time::Instant::now();
    pair.link(true, &[]);
    for job in &jobs {
        pair.until_seen(0, *job, JobState::Completed).await;
    }
    assert!(linked_at.elapsed() < Duration::from_secs(5), "{:?}", linked_at.elapsed());
}

#[tokio::test(start_paused = true)]
async fn lost_replies_duplicate_no_job() {
    let pair = Pair::start().await;
    pair.way.loses_answers.store(true, Ordering::SeqCst);
    pair.way.is_one_way.store(true, Ordering::SeqCst);
    let job = pair.submit("call").await;
    let run = pair.sites[1].effects.next().await;
    tokio::time::sleep(Duration::from_secs(300)).await;
    assert_eq!(pair.seen(0, job), Some(JobState::Transferring), "its source has no reply");
    run.end.send(done()).unwrap();
    pair.until_seen(1, job, JobState::Completed).await;
    for fleet in &pair.sites {
        fleet.log.elect(id(1));
    }
    pair.way.loses_answers.store(false, Ordering::SeqCst);
    pair.way.is_one_way.store(false, Ordering::SeqCst);
    pair.until_seen(0, job, JobState::Completed).await;
    assert_eq!(pair.sites[1].effects.begun.lock().unwrap().len(), 1);
    assert_eq!(pair.sites[1].log.leader(), id(1));
}

#[tokio::test(start_paused = true)]
async fn report_settles_a_move_without_a_reply() {
    let pair = Pair::start().await;
    pair.way.loses_answers.store(true, Ordering::SeqCst);
    let job = pair.submit("call").await;
    pair.sites[1].effects.next().await.end.send(done()).unwrap();
    pair.until_seen(0, job, JobState::Completed).await;
    assert!(!pair.is_here(0, job));
}

#[tokio::test(start_paused = true)]
async fn full_disk_blocks_only_new_jobs() {
    let pair = Pair::start().await;
    let ends = pair.submit("call").await;
    let run = pair.sites[1].effects.next().await;
    let cancelled = pair.submit("call").await;
    let _held = pair.sites[1].effects.next().await;
    pair.until("there", || !pair.is_here(0, cancelled)).await;
    pair.sites[1].log.is_short_of_space.store(true, Ordering::SeqCst);
    let waits = pair.submit("").await;
    pair.sites[0].node(1).control(cancelled, JobAction::Cancel).await.unwrap();
    run.end.send(done()).unwrap();
    pair.until_seen(0, ends, JobState::Completed).await;
    pair.until_seen(0, cancelled, JobState::Cancelled).await;
    tokio::time::sleep(Duration::from_secs(600)).await;
    assert_eq!(pair.seen(0, waits), Some(JobState::Transferring), "it is neither accepted nor rejected");
    pair.sites[1].log.is_short_of_space.store(false, Ordering::SeqCst);
    pair.until_seen(0, waits, JobState::Completed).await;
}

#[tokio::test(start_paused = true)]
async fn full_site_gets_few_job_batches() {
    let pair = Pair::start().await;
    let ends = pair.submit("call").await;
    let run = pair.sites[1].effects.next().await;
    let held = pair.submit("call").await;
    let _held = pair.sites[1].effects.next().await;
    pair.until("there", || !pair.is_here(0, held)).await;
    pair.sites[1].log.is_short_of_space.store(true, Ordering::SeqCst);
    pair.link(false, &[]);
    // Exactly as many as two batches contain.
    let waiting = join_all((0..2 * COURIER_BATCH_ITEMS_MAX).map(|_| pair.submit(""))).await;
    pair.link(true, &[]);
    tokio::time::sleep(Duration::from_secs(600)).await;
    let messages = pair.way.messages.load(Ordering::SeqCst);
    tokio::time::sleep(Duration::from_secs(600)).await;
    let messages = pair.way.messages.load(Ordering::SeqCst) - messages;
    assert!((10..=50).contains(&messages), "{messages} batches in ten minutes");

    let asked_at = tokio::time::Instant::now();
    pair.sites[0].node(1).recall(waiting[0]).await.unwrap();
    pair.sites[0].node(1).control(held, JobAction::Cancel).await.unwrap();
    run.end.send(done()).unwrap();
    pair.until("recalled", || pair.seen(0, waiting[0]) != Some(JobState::Transferring)).await;
    pair.until_seen(0, held, JobState::Cancelled).await;
    pair.until_seen(0, ends, JobState::Completed).await;
    assert!(asked_at.elapsed() < Duration::from_secs(1), "{:?}", asked_at.elapsed());
    assert_eq!(pair.seen(0, waiting[1]), Some(JobState::Transferring));
}

#[tokio::test(start_paused = true)]
async fn full_queue_commits_nothing_for_rejected_jobs() {
    let pair = Pair::start().await;
    pair.link(false, &[]);
    let jobs = join_all((0..50).map(|_| pair.submit(""))).await;
    let there = &pair.sites[1].log;
    let queued = |queued: u64| {
        let work = there.store.apply(there.group, move |state| {
            let mut site = jobs::site(state)?;
            site.counters.jobs[usize::from(JobState::Queued.number())] = queued;
            state.put(&SITE, &(), &site)
        });
        work.wait().unwrap();
    };
    queued(QUEUE_JOBS_MAX);
    let length = there.length();
    pair.link(true, &[]);
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert!(there.length() < length + 5, "{} entries", there.length() - length);
    assert!(jobs.iter().all(|job| pair.seen(0, *job) == Some(JobState::Transferring)));
    queued(0);
    for job in &jobs {
        pair.until_seen(0, *job, JobState::Completed).await;
    }
}

#[tokio::test(start_paused = true)]
async fn recovered_site_gets_missing_results_again() {
    let pair = Pair::start().await;
    pair.link(false, &[]);
    let (here, there) = (&pair.sites[0].log, &pair.sites[1].log);
    let source = PeerSite { group: here.group, site: name(0) };
    let jobs = [pair.submit("").await, pair.submit("").await, pair.submit("").await, pair.submit("").await];
    // All jobs ran there, and their source knew it, but its restored copy is older. Two of the moves were settled
    // there.
    for (position, job) in jobs.into_iter().enumerate() {
        let number = moves::of_job(&here.reader(), job).unwrap().unwrap().number;
        let arriving = outgoing::arriving(&here.reader(), &source, number, job).unwrap().unwrap();
        there.commit(Moving::Accept(Box::new(arriving)).into()).await.unwrap().accepted().unwrap();
        there.reaches(job, JobState::Completed).await;
        let reports = moves::reports(&there.reader(), source.group, None, 9).unwrap();
        let reports = reports.into_iter().map(|(serial, _)| serial).collect();
        let acknowledge = Moving::Acknowledge { source: source.group, reports };
        there.commit(acknowledge.into()).await.unwrap().accepted().unwrap();
        if position < 2 {
            let pass = Moving::Pass { source: source.clone(), watermark: number.next(1) };
            there.commit(pass.into()).await.unwrap().accepted().unwrap();
        }
    }
    here.recover(id(1)).await;
    pair.sites[0].node(1).recall(jobs[0]).await.unwrap();
    pair.sites[0].node(1).control(jobs[1], JobAction::Cancel).await.unwrap();
    pair.sites[0].node(1).recall(jobs[2]).await.unwrap();
    pair.link(true, &[]);
    for job in jobs {
        pair.until_seen(0, job, JobState::Completed).await;
        assert!(!pair.is_here(0, job), "the job did not run again");
    }
}

#[tokio::test(start_paused = true)]
async fn unmovable_job_does_not_block_others() {
    let pair = Pair::start().await;
    pair.link(false, &[]);
    let input = Payload::from(format!("\"{}\"", "x".repeat(700_000)).into_bytes());
    let request = JobRequest { site: Some(name(1)), input, ..pair.request("") };
    let stuck = pair.sites[0].node(1).submit(request).await.unwrap();
    pair.sites[0].log.blobs.lock().unwrap().clear();
    let jobs = join_all((0..3).map(|_| pair.submit(""))).await;
    pair.link(true, &[]);
    for job in &jobs {
        pair.until_seen(0, *job, JobState::Completed).await;
    }
    assert_eq!(pair.seen(0, stuck), Some(JobState::Transferring), "its input is lost");
}

#[tokio::test(start_paused = true)]
async fn blobs_are_transferred_in_parts_both_ways() {
    let pair = Pair::start().await;
    let input = Payload::from(format!("\"{}\"", "x".repeat(700_000)).into_bytes());
    let words = format!("call {}", "once ".repeat(8_000));
    let request = JobRequest { site: Some(name(1)), input: input.clone(), ..pair.request(&words) };
    let job = pair.sites[0].node(1).submit(request).await.unwrap();
    pair.until("there", || pair.is_here(1, job)).await;
    let kept = jobs::input(&pair.sites[1].log.reader(), job).unwrap();
    let Some(Content::Blob { digest, .. }) = kept else { panic!("{kept:?}") };
    assert_eq!(pair.sites[1].log.blobs.lock().unwrap().get(&digest), Some(&Ok(input)));
    pair.sites[1].effects.next().await.end.send(done()).unwrap();
}

#[tokio::test(start_paused = true)]
async fn cancel_and_recall_reach_moved_jobs() {
    let pair = Pair::start().await;
    let held = pair.submit("call").await;
    let run = pair.sites[1].effects.next().await;
    pair.until("there", || !pair.is_here(0, held)).await;
    pair.sites[0].node(1).control(held, JobAction::Cancel).await.unwrap();
    pair.until_seen(0, held, JobState::Cancelled).await;
    assert!(run.end.is_closed() && pair.seen(1, held) == Some(JobState::Cancelled));

    pair.link(false, &[]);
    let waiting = pair.submit("").await;
    pair.sites[0].node(1).recall(waiting).await.unwrap();
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(pair.seen(0, waiting), Some(JobState::Transferring), "only the other site can confirm the recall");
    pair.link(true, &[]);
    pair.until_seen(0, waiting, JobState::Completed).await;
    assert!(pair.is_here(0, waiting) && pair.listed(1, waiting).is_none());
}

#[tokio::test(start_paused = true)]
async fn abandoned_site_reports_are_ignored() {
    let pair = Pair::start().await;
    let job = pair.submit("call").await;
    let there = pair.sites[1].effects.next().await;
    pair.until("there", || !pair.is_here(0, job)).await;
    pair.link(false, &[]);
    pair.sites[0].node(1).abandon_move(job).await.unwrap();
    let here = pair.sites[0].effects.next().await;
    there.end.send(done()).unwrap();
    pair.until_seen(1, job, JobState::Completed).await;
    pair.link(true, &[]);
    let group = pair.sites[1].log.group;
    let refused = || moves::peer(&pair.sites[0].log.reader(), group).unwrap().unwrap().reports_refused;
    pair.until("refused", || refused() > 0).await;
    assert!(pair.is_here(0, job) && pair.seen(0, job).is_some_and(|state| !state.is_ended()));
    here.end.send(done()).unwrap();
    pair.until_seen(0, job, JobState::Completed).await;
}

#[tokio::test(start_paused = true)]
async fn job_moves_when_a_site_reports_its_tags() {
    let pair = Pair::start().await;
    pair.retag(1, &["gpu"]).await;
    let mut request = pair.request("call");
    request.spec.tags = vec!["gpu".to_owned()];
    let job = pair.sites[0].node(1).submit(request.clone()).await.unwrap();
    assert_eq!(pair.seen(0, job), Some(JobState::Queued), "no known site has the tag");
    pair.link(true, &["gpu"]);
    pair.until("there", || pair.is_here(1, job)).await;
    let next = JobRequest { job: JobId::generate(), ..request };
    let (id, other) = (next.job, pair.sites[0].node(1).submit(next).await.unwrap());
    assert_eq!(id, other);
    pair.until("there", || pair.is_here(1, other)).await;
    let spec = jobs::spec(&pair.sites[1].log.reader(), other).unwrap().unwrap();
    assert_eq!(spec.site, name(1));
}

#[tokio::test(start_paused = true)]
async fn declined_job_returns_with_the_reason() {
    let pair = Pair::start().await;
    let mut request = pair.request("call");
    request.spec.tags = vec!["laser".to_owned()];
    let to_there = JobRequest { site: Some(name(1)), ..request.clone() };
    let job = pair.sites[0].node(1).submit(to_there).await.unwrap();
    pair.until_seen(0, job, JobState::Queued).await;
    let why = "no robot has the tag `laser`".to_owned();
    assert_eq!(pair.sites[0].log.job(job).reason, Some(Reason::Returned { site: name(1), why }));
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(pair.sites[0].log.job(job).generation, 1, "it moves only once");
    let unknown = JobRequest { site: Some("nowhere".parse().unwrap()), ..request };
    let error = pair.sites[0].node(1).submit(unknown).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::NotFound);
    assert!(error.to_string().ends_with("known sites: here, there"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn undecided_job_does_not_block_its_definition() {
    let pair = Pair::start().await;
    pair.link(false, &[]);
    let (stuck, other) = (pair.submit("").await, pair.submit("").await);
    let number = |job| moves::of_job(&pair.sites[0].log.reader(), job).unwrap().unwrap().number;
    assert!(number(stuck) < number(other));
    // The first move was settled there long ago, as after restoring a copy that does not know it.
    let source = PeerSite { group: pair.sites[0].log.group, site: name(0) };
    let pass = Moving::Pass { source, watermark: number(other) };
    pair.sites[1].log.commit(pass.into()).await.unwrap().accepted().unwrap();
    pair.link(true, &[]);
    pair.until_seen(0, other, JobState::Completed).await;
    assert_eq!(pair.seen(0, stuck), Some(JobState::Transferring), "its result is unknown here");
    let (here, there) = (pair.sites[0].log.group, &pair.sites[1].log);
    pair.until("acknowledged", || moves::reports(&there.reader(), here, None, 1).unwrap().is_empty()).await;
    let (length, messages) = (there.length(), pair.way.messages.load(Ordering::SeqCst));
    tokio::time::sleep(Duration::from_secs(300)).await;
    assert!(pair.way.messages.load(Ordering::SeqCst) > messages, "it is sent again");
    assert_eq!(there.length(), length, "and that needs no log entry");
}

#[tokio::test(start_paused = true)]
async fn a_thousand_jobs_need_few_messages() {
    let pair = Pair::start().await;
    pair.link(false, &[]);
    let jobs = join_all((0..1_000).map(|_| pair.submit(""))).await;
    pair.way.messages.store(0, Ordering::SeqCst);
    pair.link(true, &[]);
    for job in &jobs {
        pair.until_seen(0, *job, JobState::Completed).await;
    }
    let messages = pair.way.messages.load(Ordering::SeqCst);
    assert!(messages < 300, "{messages} messages for 1,000 jobs and their results");
}
