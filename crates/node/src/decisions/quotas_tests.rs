//! Table tests of the rules about starts, and random runs of the placement against a simple model of a queue.

use fleet_core::{NodeId, SessionId};
use fleet_model::queues::record::QueueRules;
use proptest::prelude::{any, prop};
use proptest::{prop_assert, proptest};

use super::*;
use crate::decisions::placement::{Needs, RobotView, UnplacedReason, placement};
use crate::decisions::queue::CLEANUP_PRIORITY;

const QUEUE: &str = "orders";

fn job(number: u64) -> JobId {
    JobId::from_bytes(u128::from(number).to_be_bytes())
}

fn class(workflow: u8) -> ClassKey {
    let workflow = Arc::from(format!("test/{workflow}"));
    ClassKey {
        priority: 10,
        queue: Arc::from(QUEUE),
        workflow,
        needs: Arc::new(Needs::default()),
        is_start: true,
        is_first: true,
        is_exempt: false,
    }
}

fn queued(number: u64, key: u8) -> QueuedJob {
    let key = Some(Arc::from(format!("key {key}")));
    QueuedJob { job: job(number), attempt: 0, last: None, created_at: Timestamp(0), key }
}

fn with_rules(rules: &QueueRules) -> Quotas {
    let mut quotas = Quotas::default();
    set_rules(&mut quotas, rules);
    quotas
}

fn set_rules(quotas: &mut Quotas, rules: &QueueRules) {
    quotas.set_rules(vec![(QUEUE.to_owned(), Queue { rules: rules.clone(), ..Queue::default() })]);
}

/// Starts job `number` of workflow 0 and key 0 at `at`.
fn start(quotas: &mut Quotas, number: u64, at: u64) {
    quotas.begin(&class(0), &queued(number, 0));
    quotas.assigned(job(number), Timestamp(at));
}

#[test]
fn cleanup_comes_first_and_waits_only_for_its_key() {
    let one = Some(1);
    let rules = QueueRules { running_max: one, per_workflow_max: one, per_key_max: one, ..QueueRules::default() };
    let mut quotas = Quotas::default();
    quotas.set_rules(vec![(QUEUE.to_owned(), Queue { rules, is_paused: true, ..Queue::default() })]);
    start(&mut quotas, 1, 0);

    let cleaning = ClassKey { priority: CLEANUP_PRIORITY, is_start: false, is_first: false, ..class(0) };
    let found = [0, 1].map(|key| quotas.rule_against(&cleaning, &queued(2, key), Timestamp(0)));
    assert_eq!(found, [Some(StartRule::PerKey(1)), None]);
    assert!(quotas.priority(&cleaning, &queued(2, 1), Timestamp(0)) > PRIORITY_MAX);
}

#[test]
fn resting_job_holds_its_key_only_if_the_queue_says_so() {
    let mut quotas = with_rules(&QueueRules { per_key_max: Some(1), ..QueueRules::default() });
    let rule = |quotas: &Quotas, class: &ClassKey, key| quotas.rule_against(class, &queued(2, key), Timestamp(0));
    quotas.rest(job(1), QUEUE, "key 0");
    assert_eq!(rule(&quotas, &class(0), 0), None);
    assert!(quotas.hold_keys(QUEUE, true) && !quotas.hold_keys(QUEUE, true));
    quotas.rest(job(1), QUEUE, "key 0");
    quotas.rest(job(1), QUEUE, "key 0");
    assert_eq!([rule(&quotas, &class(0), 0), rule(&quotas, &class(0), 1)], [Some(StartRule::PerKey(1)), None]);
    let started = ClassKey { is_start: false, is_first: false, ..class(0) };
    assert_eq!(rule(&quotas, &started, 0), None, "started jobs must not wait for each other");
    quotas.end_rest(job(1));
    assert_eq!(rule(&quotas, &class(0), 0), None);
    quotas.rest(job(1), QUEUE, "key 0");
    quotas.hold_keys(QUEUE, false);
    assert_eq!(rule(&quotas, &class(0), 0), None);
    quotas.hold_keys(QUEUE, true);
    quotas.rest(job(1), QUEUE, "key 0");
    quotas.forget_keys();
    assert_eq!(rule(&quotas, &class(0), 0), None);
}

#[test]
fn each_rule_names_its_command() {
    let rate = Rate { count: 100, per_ms: 60_000 };
    for (rule, text) in [
        (StartRule::Paused, "queue orders is paused; resume it with `fleetctl queue resume orders`"),
        (
            StartRule::Running(5),
            "queue orders has reached its limit of 5 jobs at the same time; raise it with \
             `fleetctl queue set orders --concurrency N`",
        ),
        (
            StartRule::PerWorkflow(2),
            "queue orders has reached its limit of 2 jobs of a workflow at the same time; raise it with \
             `fleetctl queue set orders --per-workflow N`",
        ),
        (
            StartRule::PerKey(1),
            "queue orders has reached its limit of 1 job with the same key at the same time; raise it with \
             `fleetctl queue set orders --per-key N`",
        ),
        (
            StartRule::Rate(rate),
            "queue orders has reached its limit of 100 jobs per 60s; raise it with \
             `fleetctl queue set orders --rate N/min`",
        ),
    ] {
        assert_eq!(UnplacedReason::QueueRule { queue: QUEUE.to_owned(), rule }.to_string(), text);
    }
}

#[test]
fn rate_holds_in_each_period() {
    let rate = Rate { count: 2, per_ms: 1_000 };
    let mut quotas = with_rules(&QueueRules { rate: Some(rate), ..QueueRules::default() });
    let rule = |quotas: &Quotas, now| quotas.rule_against(&class(0), &queued(9, 0), Timestamp(now));
    start(&mut quotas, 1, 50_000);
    quotas.end(job(1));
    assert_eq!(rule(&quotas, 50_000), None);
    quotas.begin(&class(0), &queued(2, 0));
    assert_eq!(rule(&quotas, 50_300), Some(StartRule::Rate(rate)), "a proposed start counts too");
    quotas.assigned(job(2), Timestamp(50_400));
    for (now, is_free) in [(50_999, false), (51_000, true), (51_399, true), (49_500, false), (1_000, true)] {
        assert_eq!(rule(&quotas, now).is_none(), is_free, "at {now}; the clock may be set back");
    }
    start(&mut quotas, 3, 51_000);
    assert_eq!(rule(&quotas, 51_399), Some(StartRule::Rate(rate)));
    let continuing = ClassKey { is_start: false, ..class(0) };
    assert_eq!(quotas.rule_against(&continuing, &queued(9, 0), Timestamp(51_399)), None, "it started earlier");
}

#[test]
fn refused_start_does_not_use_the_rate() {
    let rules = QueueRules { rate: Some(Rate { count: 1, per_ms: 3_600_000 }), ..QueueRules::default() };
    let mut quotas = with_rules(&rules);
    quotas.begin(&class(0), &queued(1, 0));
    quotas.end(job(1));
    assert_eq!(quotas.rule_against(&class(0), &queued(1, 0), Timestamp(1)), None);
}

#[test]
fn many_starts_need_little_memory() {
    let rate = Rate { count: 1_000_000, per_ms: 60_000 };
    let mut starts = RecentStarts::default();
    for at in 0..200_000 {
        starts.add(rate, Timestamp(at));
    }
    assert!(starts.0.len() <= 66, "{} groups", starts.0.len());
    let within = starts.within(rate, Timestamp(199_999));
    assert!((60_000..61_000).contains(&within), "{within}: never fewer than in the last minute");
}

#[test]
fn changed_rules_keep_the_running_jobs() {
    let rules = |max| QueueRules { running_max: Some(max), ..QueueRules::default() };
    let mut quotas = with_rules(&rules(3));
    start(&mut quotas, 1, 0);
    start(&mut quotas, 1, 0);
    start(&mut quotas, 2, 0);
    let rule = |quotas: &Quotas| quotas.rule_against(&class(0), &queued(9, 0), Timestamp(0));
    assert_eq!(rule(&quotas), None, "two jobs run");
    set_rules(&mut quotas, &rules(2));
    assert_eq!(rule(&quotas), Some(StartRule::Running(2)));
    quotas.retain(|held| held == job(2));
    assert_eq!(rule(&quotas), None, "one job still runs");
    set_rules(&mut quotas, &QueueRules::default());
    assert!(quotas.is_empty() && !quotas.counts(job(2)), "without rules, no job is counted");
}

/// A queue, and a simple model of its jobs: each has a workflow and a key.
struct World {
    rules: QueueRules,
    quotas: Quotas,
    queue: crate::decisions::queue::Queue,
    now: u64,
    waiting: BTreeMap<u64, (u8, u8)>,
    running: BTreeMap<u64, (u8, u8)>,
    /// When the running jobs started.
    started: BTreeMap<u64, u64>,
    starts: Vec<u64>,
}

impl World {
    fn new(rules: QueueRules) -> Self {
        Self {
            quotas: with_rules(&rules),
            rules,
            queue: crate::decisions::queue::Queue::default(),
            now: 1_000_000,
            waiting: BTreeMap::new(),
            running: BTreeMap::new(),
            started: BTreeMap::new(),
            starts: Vec::new(),
        }
    }

    fn submit(&mut self, number: u64, workflow: u8, key: u8) {
        self.queue.insert(&class(workflow), number, queued(number, key));
        self.waiting.insert(number, (workflow, key));
    }

    fn end_oldest(&mut self) {
        if let Some((number, _)) = self.running.pop_first() {
            self.started.remove(&number);
            self.quotas.end(job(number));
        }
    }

    /// A new leader counts the running jobs again.
    fn change_leader(&mut self) {
        self.quotas = with_rules(&self.rules);
        for (number, (workflow, key)) in &self.running {
            self.quotas.begin(&class(*workflow), &queued(*number, *key));
            self.quotas.assigned(job(*number), Timestamp(self.started[number]));
        }
    }

    /// Places jobs on a robot that always has free slots.
    fn place(&mut self) {
        let robot = RobotView {
            session: SessionId { node: NodeId::from_bytes([1; 16]), boot: 1, number: 1 },
            tags: Vec::<String>::new().into(),
            capabilities: Vec::<String>::new().into(),
            slots_free: 1_000,
            is_draining: false,
        };
        let now = Timestamp(self.now);
        for assigned in placement(&mut self.queue, &mut self.quotas, &[robot], now, usize::MAX) {
            let number = u64::try_from(assigned.job.0.as_u128()).unwrap();
            let properties = self.waiting.remove(&number).unwrap();
            self.running.insert(number, properties);
            self.started.insert(number, self.now);
            self.starts.push(self.now);
            self.quotas.assigned(assigned.job, now);
        }
    }

    /// How many running jobs have the workflow, and how many the key.
    fn alike(&self, (workflow, key): (u8, u8)) -> (u32, u32) {
        let count = |is_alike: &dyn Fn(&(u8, u8)) -> bool| {
            u32::try_from(self.running.values().filter(|running| is_alike(running)).count()).unwrap()
        };
        (count(&|running| running.0 == workflow), count(&|running| running.1 == key))
    }

    /// Number of starts in the last `period_ms`.
    fn started_within(&self, period_ms: u64) -> u32 {
        u32::try_from(self.starts.iter().filter(|at| **at + period_ms > self.now).count()).unwrap()
    }
}

proptest! {
    #[test]
    fn limits_hold_and_block_no_other_job(
        (running_max, per_workflow_max, per_key_max) in (1_u32..8, 1_u32..4, 1_u32..3),
        steps in prop::collection::vec((0_u8..3, 0_u8..5, any::<bool>(), any::<bool>()), 1..80),
    ) {
        let mut world = World::new(QueueRules {
            running_max: Some(running_max),
            per_workflow_max: Some(per_workflow_max),
            per_key_max: Some(per_key_max),
            ..QueueRules::default()
        });
        for (number, (workflow, key, ends, changes_leader)) in (1..).zip(steps) {
            world.submit(number, workflow, key);
            if ends {
                world.end_oldest();
            }
            if changes_leader {
                world.change_leader();
            }
            world.place();
            let is_full = world.running.len() >= running_max as usize;
            prop_assert!(world.running.len() <= running_max as usize);
            for properties in world.running.values() {
                let (of_workflow, with_key) = world.alike(*properties);
                prop_assert!(of_workflow <= per_workflow_max && with_key <= per_key_max);
            }
            for (waiting, properties) in &world.waiting {
                let (of_workflow, with_key) = world.alike(*properties);
                let is_limited = is_full || of_workflow >= per_workflow_max || with_key >= per_key_max;
                prop_assert!(is_limited, "job {} waits without a reason", waiting);
            }
        }
    }

    #[test]
    fn rate_is_used_but_never_exceeded(
        count in 1_u32..6,
        steps in prop::collection::vec((0_u64..700, any::<bool>()), 1..80),
    ) {
        let mut world = World::new(QueueRules { rate: Some(Rate { count, per_ms: 1_000 }), ..QueueRules::default() });
        for (number, (pause_ms, ends)) in (1..).zip(steps) {
            world.now += pause_ms;
            world.submit(number, 0, 0);
            if ends {
                world.end_oldest();
            }
            world.place();
            prop_assert!(world.started_within(1_000) <= count);
            // Starts that are counted together can delay the next one a little.
            prop_assert!(world.waiting.is_empty() || world.started_within(1_020) >= count);
        }
    }
}
