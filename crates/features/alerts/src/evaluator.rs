//! Decides which alerts begin and cease to fire. Pure.
//!
//! The stored alerts are the only memory that a new leader inherits. Each evaluation compares them with the rules, so a lost
//! commit is proposed again, and a commit whose response was lost is not. All waits use the monotonic clock.

use std::collections::{BTreeMap, BTreeSet};
use std::slice;
use std::time::Duration;

use fleet_core::{BootInstant, Timestamp};

use crate::alert::{Alert, Transition};
use crate::labels::{NODE, value_of};
use crate::limits::{ALERTS_MAX, ALERTS_PER_RULE_MAX};
use crate::notice::Status;
use crate::rule::{Rule, ranges};
use crate::series::{History, NodeReport};
use crate::silence::{Silence, Silenced};

/// Evaluations in a row without its condition that resolve an alert. So a value at the threshold does not notify repeatedly.
const QUIET_EVALUATIONS: u32 = 4;

/// The input of one evaluation.
pub struct Input<'a> {
    /// The rules.
    pub rules: &'a [Rule],
    /// The nodes of the site with their metrics.
    pub nodes: Vec<NodeReport>,
    /// The stored alerts.
    pub firing: &'a [Alert],
    /// The stored silences.
    pub silences: &'a [Silence],
    /// The monotonic time.
    pub instant: BootInstant,
    /// The wall time.
    pub now: Timestamp,
}

/// The memory of one leader.
#[derive(Debug, Default)]
pub struct Evaluator {
    began: Option<BootInstant>,
    history: History,
    /// The alerts whose conditions hold, with the start of that time.
    holding: BTreeMap<String, (BootInstant, Alert)>,
    /// The firing alerts whose conditions do not hold, with the start of that time and the evaluations in it.
    quiet: BTreeMap<String, (BootInstant, u32)>,
}

impl Evaluator {
    /// Evaluates the rules. Returns the transitions to commit.
    pub fn evaluate(&mut self, input: Input<'_>) -> Vec<Transition> {
        let Input { rules, nodes, firing, silences, instant, now } = input;
        let down: BTreeSet<String> = nodes.iter().filter(|node| !node.is_up).map(|node| node.name.clone()).collect();
        self.history.record(instant, nodes.into_iter().flat_map(NodeReport::into_samples).collect(), &ranges(rules));
        let firing: BTreeMap<String, &Alert> = firing.iter().map(|alert| (alert.key(), alert)).collect();
        let (mut due, silenced) = (self.find_due(rules, instant, now), Silenced::at(silences, now));
        due.retain(|alert| !firing.contains_key(&alert.key()) && !silenced.covers(&alert.labels));
        due.sort_by_key(|alert| std::cmp::Reverse(alert.severity()));
        due.truncate(ALERTS_MAX.saturating_sub(firing.len()));
        let fired = due.into_iter().map(|alert| Transition { alert, status: Status::Firing });
        let over = self.find_over(rules, &firing, &down, instant);
        fired.chain(over.into_iter().map(|alert| Transition { alert, status: Status::Resolved })).collect()
    }

    /// The alerts whose conditions held in the last evaluation, whether they fire or not.
    pub fn holding(&self) -> impl Iterator<Item = &Alert> {
        self.holding.values().map(|(_, alert)| alert)
    }

    /// The alerts whose conditions have held for long enough.
    fn find_due(&mut self, rules: &[Rule], instant: BootInstant, now: Timestamp) -> Vec<Alert> {
        let (before, mut due) = (std::mem::take(&mut self.holding), BTreeMap::new());
        for rule in rules {
            for (labels, value) in rule.query.evaluate(&self.history).into_iter().take(ALERTS_PER_RULE_MAX) {
                let alert = rule.alert(&labels, value, now);
                let key = alert.key();
                let (start, since) = before.get(&key).map_or((instant, now), |(start, known)| (*start, known.since));
                if instant.saturating_since(start) >= rule.delay {
                    due.insert(key.clone(), alert.clone());
                }
                self.holding.insert(key, (start, Alert { since, ..alert }));
            }
        }
        due.into_values().collect()
    }

    /// The `firing` alerts whose conditions have certainly ended.
    fn find_over(
        &mut self,
        rules: &[Rule],
        firing: &BTreeMap<String, &Alert>,
        down: &BTreeSet<String>,
        instant: BootInstant,
    ) -> Vec<Alert> {
        let led_for = instant.saturating_since(*self.began.get_or_insert(instant));
        let (before, mut over) = (std::mem::take(&mut self.quiet), Vec::new());
        for (key, alert) in firing.iter().filter(|(key, _)| !self.holding.contains_key(*key)) {
            let rule = rules.iter().find(|rule| rule.name == alert.name());
            // A node that is down reports no values, and a new leader has no earlier ones.
            let is_unknown = |rule: &Rule| {
                down.contains(value_of(&alert.labels, NODE))
                    || ranges(slice::from_ref(rule)).values().any(|range| led_for < *range)
            };
            if rule.is_some_and(is_unknown) {
                continue;
            }
            let (start, count) = before.get(key).map_or((instant, 1), |(start, count)| (*start, count + 1));
            let keep_firing = rule.map_or(Duration::ZERO, |rule| rule.keep_firing);
            if count >= QUIET_EVALUATIONS && instant.saturating_since(start) >= keep_firing {
                over.push((*alert).clone());
            }
            self.quiet.insert(key.clone(), (start, count));
        }
        over
    }
}
