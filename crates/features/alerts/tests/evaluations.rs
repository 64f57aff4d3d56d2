//! When alerts fire and resolve.

use std::time::Duration;

use fleet_alerts::alert::Alert;
use fleet_alerts::evaluator::{Evaluator, Input};
use fleet_alerts::local::LeaderWatch;
use fleet_alerts::notice::Status;
use fleet_alerts::series::NodeReport;
use fleet_alerts::silence::Silence;
use fleet_core::Timestamp;

use crate::{node, one_rule, second};

/// The seconds at which the alert of a rule changes within ten minutes. The wall clock jumps by a day after second 20.
fn changes(rule: &str, silences: &[Silence], node_at: impl Fn(u64) -> NodeReport) -> Vec<u64> {
    let (rules, mut evaluator) = (one_rule(rule), Evaluator::default());
    let (mut firing, mut changes) = (Vec::<Alert>::new(), Vec::new());
    for at in (0..600).step_by(10) {
        let now = Timestamp((at + if at > 20 { 86_400 } else { 0 }) * 1_000);
        let input =
            Input { rules: &rules, nodes: vec![node_at(at)], firing: &firing, silences, instant: second(at), now };
        for transition in evaluator.evaluate(input) {
            firing = Vec::from_iter((transition.status == Status::Firing).then_some(transition.alert));
            changes.push(at);
        }
    }
    changes
}

fn hot(is_hot: bool) -> NodeReport {
    node("a", if is_hot { "heat 9" } else { "heat 1" })
}

const RULE: &str = "alert: Hot, expr: heat > 5, for: 1m";

#[test]
fn clock_jump_does_not_shorten_the_wait() {
    assert_eq!(changes(RULE, &[], |at| hot(at < 200)), [60, 230]);
}

#[test]
fn gap_restarts_the_wait_but_does_not_resolve() {
    assert_eq!(changes(RULE, &[], |at| hot(![50, 200, 210, 220, 240].contains(&at))), [120]);
    assert_eq!(changes(&format!("{RULE}, keep_firing_for: 2m"), &[], |at| hot(at < 200)), [60, 320]);
}

#[test]
fn alert_of_a_node_stays_while_the_node_is_down() {
    let down = NodeReport { name: "a".to_owned(), ..NodeReport::default() };
    assert_eq!(changes(RULE, &[], |at| if (100..400).contains(&at) { down.clone() } else { hot(at < 100) }), [60, 430]);
}

#[test]
fn silenced_alert_fires_when_the_silence_ends() {
    let fires_at = |matchers: &[&str]| {
        let matchers = matchers.iter().map(|text| (*text).to_owned()).collect();
        let silence = Silence { matchers, until: Timestamp(86_700_000), comment: String::new(), by: String::new() };
        changes(RULE, &[silence], |_| hot(true))[0]
    };
    assert_eq!([fires_at(&["Hot"]), fires_at(&["node = \"a\"", "alertname=~H.*"]), fires_at(&["node!=b"])], [300; 3]);
    assert_eq!([fires_at(&["Hot", "node=b"]), fires_at(&["alertname=~H"])], [60; 2]);
}

#[test]
fn missing_leader_is_reported_after_a_whole_minute() {
    let mut watch = LeaderWatch::default();
    let reported = (0..=150).step_by(10).filter(|at| {
        watch
            .observe([50, 140].contains(at), Duration::from_secs(60), second(*at), Timestamp(at * 86_400_000))
            .is_some()
    });
    assert_eq!(reported.collect::<Vec<u64>>(), [120, 130]);
}
