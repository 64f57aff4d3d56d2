//! Example-based and property tests of the placement.

use std::collections::BTreeSet;
use std::sync::Arc;

use fleet_core::NodeId;
use fleet_model::queues::record::{DEFAULT_QUEUE, QueueRules, Rate};
use proptest::prelude::{Strategy, prop};
use proptest::{prop_assert, prop_assert_eq, proptest};

use super::*;

fn words(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

fn robot(node: u8, tags: &[&str], slots_free: u32) -> RobotView {
    RobotView {
        session: SessionId { node: NodeId::from_bytes([node; 16]), boot: 1, number: 1 },
        tags: words(tags).into(),
        capabilities: words(&["http"]).into(),
        slots_free,
        is_draining: false,
    }
}

fn job(number: u64) -> JobId {
    JobId::from_bytes(u128::from(number).to_be_bytes())
}

fn class(priority: u8, workflow: &str, tags: &[&str]) -> ClassKey {
    let needs = Needs { tags: words(tags), capabilities: words(&["http"]) };
    let (queue, workflow) = (Arc::from(DEFAULT_QUEUE), Arc::from(workflow));
    ClassKey { priority, queue, workflow, needs: Arc::new(needs), is_start: true, is_first: true, is_exempt: false }
}

fn queued(number: u64) -> QueuedJob {
    let job = job(number);
    QueuedJob { job, attempt: 0, last: None, created_at: Timestamp(number), key: None }
}

fn queue(jobs: &[(u8, &str, &[&str])]) -> Queue {
    let mut queue = Queue::default();
    for (number, (priority, workflow, tags)) in (1..).zip(jobs) {
        queue.insert(&class(*priority, workflow, tags), number, queued(number));
    }
    queue
}

/// A placement without rules of queues.
fn place(queue: &mut Queue, robots: &[RobotView], limit: usize) -> Vec<PlannedAssignment> {
    placement(queue, &mut Quotas::default(), robots, Timestamp(0), limit)
}

fn quotas(queue: &str, rules: QueueRules) -> Quotas {
    let mut quotas = Quotas::default();
    quotas.set_rules(vec![(queue.to_owned(), fleet_model::queues::record::Queue { rules, ..Default::default() })]);
    quotas
}

fn numbers(assignments: &[PlannedAssignment]) -> Vec<u128> {
    assignments.iter().map(|assigned| assigned.job.0.as_u128()).collect()
}

#[test]
fn priority_then_fairness_then_age() {
    for (slots, limit, expected) in [(9, 100, &[5, 2, 4, 3, 1][..]), (9, 2, &[5, 2]), (3, 100, &[5, 2, 4])] {
        let mut queue = queue(&[(5, "a", &[]), (10, "a", &[]), (10, "a", &[]), (10, "b", &[]), (20, "c", &[])]);
        assert_eq!(numbers(&place(&mut queue, &[robot(1, &[], slots)], limit)), expected);
        assert_eq!(queue.len(), 5 - expected.len(), "assigned jobs leave the queue");
    }
}

#[test]
fn recently_served_workflow_yields_to_others() {
    let mut queue = queue(&[(10, "a", &[]), (10, "a", &[]), (10, "b", &[])]);
    queue.take(job(1));
    assert_eq!(numbers(&place(&mut queue, &[robot(1, &[], 1)], 100)), [3]);
}

#[test]
fn job_without_a_robot_does_not_block_others() {
    let mut queue = queue(&[(20, "a", &["gpu"]), (10, "b", &[])]);
    assert_eq!(numbers(&place(&mut queue, &[robot(1, &["x"], 5)], 100)), [2]);
}

#[test]
fn robot_with_most_free_slots_gets_the_job() {
    let mut queue = queue(&[(10, "a", &[]), (10, "a", &[]), (10, "a", &[])]);
    let draining = RobotView { is_draining: true, ..robot(3, &[], 90) };
    let robots = [robot(1, &[], 1), robot(2, &[], 3), draining];
    let nodes: Vec<u8> =
        place(&mut queue, &robots, 100).iter().map(|assigned| assigned.session.node.as_bytes()[0]).collect();
    assert_eq!(nodes, [2, 2, 1]);
}

#[test]
fn previous_robot_is_preferred_among_equals() {
    let place_again = |last: u8, robots: &[RobotView]| {
        let mut queue = Queue::default();
        for number in 1..=2 {
            let last = Some(NodeId::from_bytes([last; 16]));
            queue.insert(&class(10, "a", &[]), number, QueuedJob { attempt: 1, last, ..queued(number) });
        }
        let placed = place(&mut queue, robots, 100);
        placed.iter().map(|assigned| assigned.session.node.as_bytes()[0]).collect::<Vec<u8>>()
    };
    let even = [robot(1, &[], 2), robot(2, &[], 2), robot(3, &[], 2)];
    assert_eq!(place_again(3, &even), [3, 1], "the second job goes to the robot with more free slots");
    assert_eq!(
        place_again(2, &[robot(1, &[], 2), robot(2, &[], 1), robot(3, &[], 2)]),
        [1, 3],
        "free slots have priority"
    );
    assert_eq!(place_again(3, &[robot(1, &[], 1), RobotView { is_draining: true, ..robot(3, &[], 1) }]), [1]);
    assert_eq!(place_again(9, &even), [1, 2], "the previous robot is gone");
}

#[test]
fn platform_and_interpreters_restrict_the_placement() {
    let offering =
        |node: u8, capabilities: &[&str]| RobotView { capabilities: words(capabilities).into(), ..robot(node, &[], 1) };
    let needs = |capabilities: &[&str]| Needs { tags: Vec::new(), capabilities: words(capabilities) };
    // The first one has an earlier release.
    let robots = [
        offering(1, &["shell"]),
        offering(2, &["no-python", "platform:linux", "shell"]),
        offering(3, &["no-node", "platform:windows", "shell:windows"]),
    ];
    for (capabilities, expected) in [
        (&[][..], &[1, 2, 3][..]),
        (&["shell"], &[1, 2]),
        (&["platform:linux"], &[1, 2]),
        (&["platform:windows", "shell"], &[3]),
        (&["program:python", "shell"], &[1, 3]),
        (&["program:node", "shell"], &[1, 2]),
        (&["program:python", "program:sh", "shell"], &[1]),
    ] {
        let fitting = robots.iter().filter(|robot| robot.fits(&needs(capabilities)));
        let fitting: Vec<u8> = fitting.map(|robot| robot.session.node.as_bytes()[0]).collect();
        assert_eq!(fitting, expected, "{capabilities:?}");
    }

    let reason = |capabilities: &[&str]| unplaced(&needs(capabilities), &robots[2..]).to_string();
    assert!(reason(&["shell"]).starts_with("only Windows nodes may run programs"));
    assert_eq!(reason(&["program:node", "shell"]), "no node has `node` in its PATH; install it on a node");
}

#[test]
fn hosts_and_secrets_restrict_the_placement() {
    let allowing =
        |node: u8, capabilities: &[&str]| RobotView { capabilities: words(capabilities).into(), ..robot(node, &[], 1) };
    let robots = [
        allowing(1, &["http", "http:*.example", "http:127.0.0.1"]),
        allowing(2, &["http", "http:other"]),
        allowing(3, &["secret:*", "shell"]),
        allowing(4, &["secret:db"]),
    ];
    for (capabilities, fitting) in [
        (&["http"][..], &[1, 2][..]),
        (&["http", "http:api.example"], &[1]),
        (&["http", "http:127.0.0.1", "http:api.example"], &[1]),
        (&["http", "http:other"], &[2]),
        (&["http", "http:elsewhere"], &[]),
        (&["secret:db"], &[3, 4]),
        (&["secret:other"], &[3]),
    ] {
        let needs = Needs { tags: Vec::new(), capabilities: words(capabilities) };
        let found: Vec<u8> = (1..).zip(&robots).filter(|(_, robot)| robot.fits(&needs)).map(|(node, _)| node).collect();
        assert_eq!(found, fitting, "{capabilities:?}");
    }
    let needs = |host: &str| Needs { tags: Vec::new(), capabilities: vec!["http".to_owned(), format!("http:{host}")] };
    assert_eq!(
        unplaced(&needs("elsewhere"), &robots).to_string(),
        "no node may call elsewhere; add `elsewhere` to `robot.allow.http` in a node's fleetd.yaml and restart it"
    );
}

#[test]
fn reason_contains_the_next_step() {
    let needs = |tags: &[&str], capabilities: &[&str]| Needs { tags: words(tags), capabilities: words(capabilities) };
    let robots = [robot(1, &["a"], 1), robot(2, &["b"], 0)];
    for (needs, text) in [
        (needs(&["gpu"], &[]), "no robot has the tag `gpu`"),
        (
            needs(&[], &["shell"]),
            "no node may run shell commands; set `robot.allow.shell: true` in a node's fleetd.yaml and restart it. If that is set, run `fleetctl doctor`",
        ),
        (needs(&[], &["kafka"]), "no node supports Kafka; start a node whose fleetd is built with the feature `kafka`"),
        (
            needs(&[], &["script:js"]),
            "no node may run a script in js; add `js` to `robot.allow.script` in a node's fleetd.yaml and restart it",
        ),
        (needs(&[], &["http", "http:api.example"]), "about to be assigned"),
        (
            needs(&[], &["secret:db"]),
            "no node provides the secret `db`; add `db` to `robot.allow.secrets` in a node's fleetd.yaml and run \
             `fleetctl config reload`",
        ),
        (
            needs(&[], &["http", "interpreter:2"]),
            "the site cannot use version 2 of the interpreter yet; upgrade all nodes, and check `fleetctl version --all`",
        ),
        (needs(&["a", "b"], &[]), "no single node has all required tags and capabilities"),
        (needs(&["b"], &[]), "every suitable robot is full"),
        (needs(&["a"], &["http"]), "about to be assigned"),
    ] {
        assert_eq!(unplaced(&needs, &robots).to_string(), text);
    }
    assert_eq!(unplaced(&Needs::default(), &[]), UnplacedReason::NoRobot);
}

#[test]
fn robot_that_is_down_still_has_its_tags() {
    let needs = |tag: &str, capability: &str| Needs { tags: words(&[tag]), capabilities: words(&[capability]) };
    let connected = [robot(1, &["a"], 0)];
    let registered = [robot(1, &["a", "former"], 1), robot(2, &["a", "gpu"], 1)];
    for (needs, reason) in [
        (needs("gpu", "interpreter:2"), UnplacedReason::Disconnected),
        (needs("gpu", "shell"), UnplacedReason::NotAllowed("shell".to_owned())),
        (needs("former", "http"), UnplacedReason::TagMissing("former".to_owned())),
        (needs("a", "interpreter:2"), UnplacedReason::InterpreterMissing("2".to_owned())),
        (needs("a", "http"), UnplacedReason::Full),
    ] {
        assert_eq!(unplaced_at_site(&needs, &connected, registered.to_vec()), reason);
    }
}

#[test]
fn placement_cost_is_independent_of_the_backlog() {
    let mut queue = Queue::default();
    let class = class(10, "a", &[]);
    for number in 1..=100_000 {
        // Many of them have the same key.
        let key = (number % 2 == 0).then(|| Arc::from("k"));
        queue.insert(&class, number, QueuedJob { key, ..queued(number) });
    }
    // A thousand runs with one slot each and the whole backlog; rescanning would visit 100 million jobs.
    let mut quotas = quotas(DEFAULT_QUEUE, QueueRules { per_key_max: Some(1), ..QueueRules::default() });
    for _ in 0..1_000 {
        assert_eq!(placement(&mut queue, &mut quotas, &[robot(1, &[], 1)], Timestamp(0), 100).len(), 1);
    }
    assert_eq!(queue.len(), 99_000);
}

#[test]
fn waiting_raises_the_priority() {
    let quotas = || quotas(DEFAULT_QUEUE, QueueRules { aging_ms: Some(1_000), ..QueueRules::default() });
    for (now, first) in [(1_000, 2), (10_000, 2), (10_001, 1), (99_000, 1)] {
        let mut queue = queue(&[(10, "old", &[])]);
        queue.insert(&class(20, "new", &[]), 2, QueuedJob { created_at: Timestamp(now), ..queued(2) });
        let placed = placement(&mut queue, &mut quotas(), &[robot(1, &[], 1)], Timestamp(now), 1);
        assert_eq!(numbers(&placed), [first], "after {now} ms");
    }
}

#[test]
fn job_of_low_priority_does_not_starve() {
    let mut quotas = quotas(DEFAULT_QUEUE, QueueRules { aging_ms: Some(1_000), ..QueueRules::default() });
    let mut queue = queue(&[(0, "low", &[])]);
    // Each second, one robot becomes free and two urgent jobs arrive.
    let placed_at = (1..100_u64).find(|second| {
        let now = Timestamp(second * 1_000);
        for number in [second * 2, second * 2 + 1] {
            queue.insert(&class(20, "urgent", &[]), number, QueuedJob { created_at: now, ..queued(number) });
        }
        numbers(&placement(&mut queue, &mut quotas, &[robot(1, &[], 1)], now, 1)) == [1]
    });
    assert_eq!(placed_at, Some(21), "it has the highest priority after 20 s, and its workflow was served least");
}

#[test]
fn rule_of_one_queue_does_not_affect_others() {
    let mut quotas = quotas("limited", QueueRules { running_max: Some(1), ..QueueRules::default() });
    let mut queue = queue(&[(10, "a", &[])]);
    let limited = ClassKey { queue: Arc::from("limited"), ..class(20, "a", &[]) };
    for number in 2..=4 {
        queue.insert(&limited, number, queued(number));
    }
    let robots = [robot(1, &[], 9)];
    assert_eq!(numbers(&placement(&mut queue, &mut quotas, &robots, Timestamp(0), 100)), [2, 1]);
    assert!(placement(&mut queue, &mut quotas, &robots, Timestamp(0), 100).is_empty(), "its first job still runs");
    assert!(!has_ready_job(&queue, &quotas, Timestamp(0)), "a robot is free for jobs of other queues");
    quotas.end(job(2));
    assert!(has_ready_job(&queue, &quotas, Timestamp(0)));
}

#[test]
fn rate_delays_only_jobs_that_start() {
    let rate = Some(Rate { count: 1, per_ms: 3_600_000 });
    let mut quotas = quotas(DEFAULT_QUEUE, QueueRules { rate, ..QueueRules::default() });
    let mut queue = queue(&[(10, "a", &[]), (10, "a", &[])]);
    let continuing = ClassKey { is_start: false, ..class(10, "a", &[]) };
    queue.insert(&continuing, 3, QueuedJob { attempt: 1, ..queued(3) });
    let placed = placement(&mut queue, &mut quotas, &[robot(1, &[], 9)], Timestamp(0), 100);
    assert_eq!(numbers(&placed), [1, 3], "the second job waits for the next hour");
}

#[test]
fn jobs_with_the_same_key_start_in_order() {
    let key: Arc<str> = Arc::from("k");
    for (removed, expected) in [(9, &[1, 2, 3][..]), (1, &[2, 3]), (2, &[1, 3]), (3, &[1, 2])] {
        let mut queue = Queue::default();
        for number in [2, 3, 1] {
            queue.insert(&class(10, "a", &[]), number, QueuedJob { key: Some(Arc::clone(&key)), ..queued(number) });
        }
        queue.remove(job(removed));
        assert_eq!(numbers(&place(&mut queue, &[robot(1, &[], 9)], 100)), expected, "without {removed}");
        assert!(queue.is_empty());
    }
}

fn any_queue() -> impl Strategy<Value = Vec<(u8, usize, usize)>> {
    prop::collection::vec((0_u8..4, 0_usize..3, 0_usize..4), 0..60)
}

proptest! {
    #[test]
    fn placements_are_valid_and_complete(
        jobs in any_queue(),
        slots in prop::collection::vec((0_u32..6, 0_usize..4), 0..5),
    ) {
        const WORKFLOWS: [&str; 3] = ["a", "b", "c"];
        const TAGS: [&[&str]; 4] = [&[], &["x"], &["y"], &["x", "y"]];
        let list: Vec<(u8, &str, &[&str])> =
            jobs.iter().map(|(priority, workflow, tags)| (*priority, WORKFLOWS[*workflow], TAGS[*tags])).collect();
        let mut queue = queue(&list);
        let robots: Vec<RobotView> =
            (1..).zip(&slots).map(|(node, (free, tags))| robot(node, TAGS[*tags], *free)).collect();
        let placed = place(&mut queue, &robots, usize::MAX);

        let distinct: BTreeSet<JobId> = placed.iter().map(|assigned| assigned.job).collect();
        prop_assert_eq!(distinct.len(), placed.len());
        let taken = |view: &RobotView| placed.iter().filter(|assigned| assigned.session == view.session).count();
        for view in &robots {
            prop_assert!(taken(view) <= view.slots_free as usize);
        }
        for (number, (priority, _, tags)) in (1..).zip(&list) {
            let needs = Needs { tags: words(tags), capabilities: words(&["http"]) };
            match placed.iter().find(|assigned| assigned.job == job(number)) {
                Some(assigned) => {
                    prop_assert!(robots.iter().any(|view| view.session == assigned.session && view.fits(&needs)));
                }
                None => {
                    let free = robots.iter().any(|view| view.fits(&needs) && taken(view) < view.slots_free as usize);
                    prop_assert!(!free, "job {} of priority {} fits a free slot", number, priority);
                }
            }
        }
    }
}
