//! Tests of the decisions about alerts and incidents, and of deliveries.
#![cfg(test)]

mod day;
mod deliveries;
mod evaluations;
mod failures;
mod incidents;
mod outbox;
mod queries;
mod rules;

use std::time::Duration;

use fleet_alerts::rule::{self, Rule};
use fleet_alerts::series::{self, NodeReport, Sample};
use fleet_core::BootInstant;

fn second(second: u64) -> BootInstant {
    BootInstant(Duration::from_secs(second))
}

/// All samples in `text`.
fn samples(text: &str) -> Vec<Sample> {
    let names: Vec<String> = text.lines().filter_map(|line| line.split(['{', ' ']).next()).map(str::to_owned).collect();
    series::parse(text, &names)
}

/// A healthy node with these metrics.
fn node(name: &str, metrics: &str) -> NodeReport {
    let (name, samples) = (name.to_owned(), samples(metrics));
    NodeReport { name, is_leader: false, is_up: true, is_healthy: true, is_alive: true, samples }
}

/// The rules of a file with one rule that has these keys.
fn one_rule(keys: &str) -> Vec<Rule> {
    let mut problems = Vec::new();
    let rules = rule::parse_file("test", format!("groups: [{{rules: [{{{keys}}}]}}]").as_bytes(), &mut problems);
    assert_eq!(problems, [""; 0]);
    rules
}
