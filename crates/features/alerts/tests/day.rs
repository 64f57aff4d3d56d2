//! A simulated day with the built-in rules: leaders change, commits get lost, and the clock jumps by a day.

use std::collections::BTreeMap;
use std::ops::Range;

use fleet_alerts::alert::{Alert, Transition};
use fleet_alerts::evaluator::{Evaluator, Input};
use fleet_alerts::incident::Incident;
use fleet_alerts::local::ClockWatch;
use fleet_alerts::notice::Status;
use fleet_alerts::rule::{Rule, combine};
use fleet_alerts::series::NodeReport;
use fleet_core::Timestamp;

use crate::{node, second};

const HOUR: u64 = 3_600;
const INTERVAL: usize = 15;
/// In the first minute of the trouble with the queue, so that a wait by the wall clock would end early.
const JUMP_AT: u64 = 9 * HOUR + 60;
/// The node that fails. It never leads.
const FAILING: usize = 2;
const DOWN: Range<u64> = 20 * HOUR..21 * HOUR;
const APPROVALS_EXPIRE: Range<u64> = 12 * HOUR..16 * HOUR;

/// Rule, series, its good and its bad value, and the hours of the bad one.
const TROUBLES: [(&str, &str, f64, f64, Range<u64>); 26] = [
    ("LowRobotAvailability", "robot_availability", 100.0, 66.0, 20..21),
    ("SiteSilent", "fleet_site_link_up{site=\"south\"}", 1.0, 0.0, 1..3),
    ("SiteOnHold", "fleet_site_on_hold", 0.0, 1.0, 19..22),
    ("SiteBlocked", "fleet_site_others_blocked", 0.0, 1.0, 1..3),
    ("HighCPUUsage", "cpu_usage_percent", 85.0, 86.0, 2..4),
    ("HighMemoryUsage", "memory_usage_percent", 90.0, 91.0, 3..5),
    ("DiskSpaceLow", "casare_disk_usage_percent", 90.0, 95.0, 18..22),
    ("CertificateExpiring", "fleet_certificate_expiry_seconds", 2e6, 1e5, 1..8),
    ("CredentialExpiring", "fleet_credentials_expiring{kind=\"admin\"}", 0.0, 1.0, 2..9),
    ("HighErrorRate", "error_rate", 10.0, 11.0, 5..7),
    ("LowSuccessRate", "workflow_success_rate", 95.0, 94.0, 6..11),
    ("SlowWorkflows", "workflow_duration_p95", 300.0, 301.0, 7..10),
    ("QueueBackup", "job_queue_depth", 100.0, 101.0, 9..12),
    ("StreamLag", "fleet_stream_lag", 0.0, 5e3, 10..13),
    ("ReplicasMissing", "fleet_service_replicas_missing{service=\"a/b\"}", 0.0, 1.0, 13..15),
    ("ServiceErrors", "fleet_service_failed_percent{service=\"a/b\"}", 5.0, 5.1, 14..17),
    ("ClockNotBelieved", "fleet_clock_error_seconds", 0.0, -4e3, 3..6),
    ("ClockOnProbation", "fleet_clock_probation", 0.0, 1.0, 6..7),
    ("TooManyDeadLetters", "fleet_dead_letters_open", 79_999.0, 8e4, 17..19),
    ("LeasesLost", "fleet_robot_leases_lost", 2.0, 3.0, 22..23),
    ("BackupFailed", "fleet_backup_failed", 0.0, 1.0, 4..14),
    ("BackupTooOld", "fleet_backup_age_seconds", 8e4, 9e4, 11..18),
    ("ConnectionRefused", "fleet_connections_refused", 0.0, 1.0, 12..13),
    ("PollFailing", "fleet_polls_failing", 0.0, 1.0, 14..15),
    ("LogOutputFailing", "fleet_log_output_failing{output=\"http\"}", 0.0, 1.0, 15..16),
    ("ReceiverFailing", "fleet_notification_failing{receiver=\"a\"}", 0.0, 1.0, 16..18),
];

/// The seconds in which the condition of `rule` holds.
fn trouble_of(rule: &str) -> Range<u64> {
    match rule {
        "ServiceDown" | "ContainerDown" | "RobotOffline" => DOWN,
        "ClockJump" => JUMP_AT..JUMP_AT + 900,
        "ApprovalTimeouts" => APPROVALS_EXPIRE,
        _ => {
            let hours = &TROUBLES.iter().find(|trouble| trouble.0 == rule).expect("each rule has a trouble").4;
            hours.start * HOUR..hours.end * HOUR
        }
    }
}

fn report(index: usize, leader: usize, at: u64, jump: f64) -> NodeReport {
    if index == FAILING && DOWN.contains(&at) {
        return NodeReport { name: index.to_string(), ..NodeReport::default() };
    }
    let expired = at.clamp(APPROVALS_EXPIRE.start, APPROVALS_EXPIRE.end) / 30;
    let mut metrics = format!("fleet_approvals_expired_total {expired}\n");
    for (rule, series, good, bad, hours) in TROUBLES {
        let is_of_node = ["CPU", "Memory", "Disk", "Certificate", "LogOutput", "Believed", "Leases"]
            .iter()
            .any(|part| rule.contains(part));
        let is_bad = hours.contains(&(at / HOUR)) && (index == FAILING || !is_of_node);
        metrics += &format!("{series} {}\n", if is_bad { bad } else { good });
    }
    metrics += &format!("fleet_clock_jump_seconds {}", if index == 0 { jump } else { 0.0 });
    NodeReport { is_leader: index == leader, ..node(&index.to_string(), &metrics) }
}

/// The replicated state, and everything that it has published.
#[derive(Default)]
struct Log {
    firing: BTreeMap<String, Alert>,
    incidents: Vec<Incident>,
    /// The second and type of each event, by rule.
    events: BTreeMap<String, Vec<(u64, String)>>,
    notices: Vec<String>,
}

impl Log {
    /// Applies a transition without any check, so that a repeat shows.
    fn commit(&mut self, transition: Transition, at: u64, now: Timestamp) {
        let (event, consequences) = (transition.event("north", now), transition.consequences(&self.incidents, now));
        let name = transition.alert.name().to_owned();
        self.events.entry(name).or_default().push((at, event["type"].as_str().unwrap().to_owned()));
        self.notices.extend(consequences.notices.into_iter().map(|notice| notice.id));
        if let Some(incident) = consequences.incident {
            self.incidents.retain(|other| other.number != incident.number);
            self.incidents.push(incident);
        }
        match transition.status {
            Status::Firing => self.firing.insert(transition.alert.key(), transition.alert),
            _ => self.firing.remove(&transition.alert.key()),
        };
    }
}

/// Returns the log, the number of leaders and the number of lost commits.
fn simulate(rules: &[Rule], mut seed: u64) -> (Log, u32, u32) {
    let mut one_in = |count: u64| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33).is_multiple_of(count)
    };
    let (mut log, mut evaluator, mut clock) = (Log::default(), Evaluator::default(), ClockWatch::default());
    let (mut leaders, mut lost, mut elected_at) = (1, 0, 0);
    for at in (0..24 * HOUR).step_by(INTERVAL) {
        let now = Timestamp((1_800_000_000 + at + if at >= JUMP_AT { 24 * HOUR } else { 0 }) * 1_000);
        let jump = clock.observe(second(at), now);
        let nodes = (0..3).map(|index| report(index, leaders as usize % 2, at, jump)).collect();
        let firing: Vec<Alert> = log.firing.values().cloned().collect();
        let input = Input { rules, nodes, firing: &firing, silences: &[], instant: second(at), now };
        // A term is long enough for the longest `for`, or it ends right after a commit.
        let mut leader_dies = at - elected_at > HOUR + 300 && one_in(20);
        for transition in evaluator.evaluate(input) {
            if one_in(3) {
                lost += 1;
                continue;
            }
            log.commit(transition, at, now);
            if one_in(2) {
                leader_dies = true;
                break;
            }
        }
        if leader_dies {
            (evaluator, elected_at, leaders) = (Evaluator::default(), at, leaders + 1);
        }
    }
    (log, leaders, lost)
}

/// More seeds with `FLEET_TEST_SIZE=long`.
fn seeds() -> Range<u64> {
    if std::env::var("FLEET_TEST_SIZE").is_ok_and(|size| size == "long") { 1..3 } else { 1..2 }
}

#[test]
fn every_built_in_alert_fires_and_resolves_once_in_a_day() {
    let mut problems = Vec::new();
    let rules = combine(Vec::new(), &[], &mut problems);
    assert_eq!(problems, [""; 0]);
    for seed in seeds() {
        let (mut log, leaders, lost) = simulate(&rules, seed);
        println!("seed {seed}: {} rules, {leaders} leaders, {lost} lost commits", rules.len());
        assert!(leaders > 20 && lost > 5);
        for rule in &rules {
            let (trouble, events) = (trouble_of(&rule.name), log.events.remove(&rule.name).unwrap_or_default());
            let [(fired, first), (resolved, last)] = &events[..] else { panic!("{}: {events:?}", rule.name) };
            assert_eq!([first, last], ["fleet.alert.firing", "fleet.alert.resolved"]);
            let is_in_time = *fired >= trouble.start + rule.delay.as_secs() && *resolved >= trouble.end;
            assert!(is_in_time, "{}: {events:?} for {trouble:?}", rule.name);
        }
        log.notices.sort();
        log.notices.dedup();
        assert_eq!(log.notices.len(), 2 * (rules.len() - 1), "all but ContainerDown notify");
        assert!(log.incidents.len() == 3 && log.incidents.iter().all(Incident::is_over), "{:#?}", log.incidents);
    }
}
