//! The checks about the site's time, the releases of its nodes, the limit of dead letters, and refused subscriptions.

use std::time::Duration;

use fleet_core::NodeId;
use fleet_core::floors::{FLOOR, FLOOR_RELEASE};
use fleet_core::limits::{DEAD_LETTERS_MAX, DEAD_LETTERS_WARNING};
use fleet_core::time::age;
use fleet_model::jobs::retention::open_dead_letters;
use fleet_model::members::record::NodeRecord;
use fleet_model::time::record::WrongGuess;
use fleet_model::{jobs, time};
use fleet_protocol::check::Check;
use fleet_site_access::Site;
use fleet_site_access::site_time::TimeFacts;

const TIME: &str = "site time";
/// How long a correction is reported, at most.
const CORRECTION_REPORTED: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// The checks of the node `own`.
pub(super) fn all<'a>(site: &Site, own: &'a str) -> impl Iterator<Item = Check> + use<'a> {
    let time = match site.reader().and_then(|state| TimeFacts::read(site, &state)) {
        Ok(facts) => judge_time(&facts),
        Err(error) => vec![Check::fail(TIME, error.to_string(), "Check the disk of the data directory.")],
    };
    let others = releases(site).into_iter().chain(dead_letters(site)).chain(fleet_events::refusals::checks(site));
    time.into_iter().chain(others).map(move |check| check.at(own))
}

/// Whether `node` runs a program below the floor.
pub(super) fn is_below_floor(site: &Site, node: NodeId) -> bool {
    site.group().command_version_of(node).is_some_and(|version| version < FLOOR)
}

/// The warning about running nodes that the site leaves out, because their programs are below the floor.
fn releases(site: &Site) -> Option<Check> {
    let roster = site.roster().ok()?;
    let is_outdated = |node: &&NodeRecord| is_below_floor(site, node.id);
    let names: Vec<&str> = roster.nodes.iter().filter(is_outdated).map(|node| node.profile.name.as_str()).collect();
    let detail =
        format!("these nodes run a release before {FLOOR_RELEASE}, and get no data or jobs: {}", names.join(", "));
    (!names.is_empty()).then(|| Check::warn("releases", detail, "Upgrade `fleetd` on their machines, and restart it."))
}

fn judge_time(facts: &TimeFacts) -> Vec<Check> {
    let problems = [wrong_clocks(facts), probation(facts), set_back(facts), wrong_guess(facts)];
    let problems: Vec<Check> = problems.into_iter().flatten().collect();
    if problems.is_empty() { vec![Check::ok(TIME, "the site believes the clocks of its nodes")] } else { problems }
}

fn wrong_clocks(facts: &TimeFacts) -> Option<Check> {
    let describe = |(node, lead_ms): (&String, &i64)| {
        let direction = if *lead_ms > 0 { "ahead" } else { "behind" };
        format!("{node} ({} {direction})", age(Duration::from_millis(lead_ms.unsigned_abs())))
    };
    let clocks: Vec<String> = facts.wrong_clocks.iter().map(describe).collect();
    let guess = if facts.is_guess { ", continued from its log, so waits that begin now may end early" } else { "" };
    let detail =
        format!("the site's time is {}{guess}; it does not believe the clock of {}", facts.time, clocks.join(", "));
    let next_step =
        "Correct the clocks that are wrong. If the site's time is wrong instead, run `fleetctl site confirm-time`.";
    (!clocks.is_empty()).then(|| Check::warn(TIME, detail, next_step))
}

fn probation(facts: &TimeFacts) -> Option<Check> {
    let from = facts.probation_from?;
    let lead = age(facts.time.saturating_since(from));
    if facts.lacks_leader {
        let detail = format!("this node's clock is {lead} ahead of the site's log, and no leader has confirmed it");
        let next_step = format!("If it is not {}, set the clock: a wrong one can cut the node off.", facts.time);
        return Some(Check::warn(TIME, detail, &next_step));
    }

    let detail = format!(
        "the leader's clock is {lead} ahead of the site's log, and nothing confirms it; timers and schedules wait for some \
         minutes, and while another voter's clock is earlier"
    );
    let next_step = format!("If it is now {}, run `fleetctl site confirm-time`. Otherwise set the clock.", facts.time);
    Some(Check::warn(TIME, detail, &next_step))
}

fn set_back(facts: &TimeFacts) -> Option<Check> {
    let set_back = facts.timeline.set_back?;
    let size = set_back.from.saturating_since(set_back.to);
    let detail = format!(
        "at {}, the site's time was set back by {}; waits and approvals that began while it was ahead end that much later",
        set_back.to,
        age(size)
    );
    let next_step = "Check `fleetctl job list --state waiting`. Cancel such a job, and continue it with \
                     `fleetctl job retry ID`: it keeps its finished steps, and its wait begins again.";
    let is_recent = facts.time.saturating_since(set_back.to) < size.min(CORRECTION_REPORTED);
    (is_recent && facts.has_unfinished_jobs).then(|| Check::warn(TIME, detail, next_step))
}

fn wrong_guess(facts: &TimeFacts) -> Option<Check> {
    let coming = facts.timeline.guess_before_gap().filter(|_| facts.has_unfinished_jobs);
    let WrongGuess { since, until, corrected_to } = coming.or(facts.timeline.wrong_guess)?;
    let size = corrected_to.saturating_since(until);
    let detail = format!(
        "from {since} to {until}, the site continued the time of its log, which was up to {} behind; waits and approvals \
         that began then may end that much earlier",
        age(size)
    );
    let next_step = "Check the jobs of that period. Give the machine a clock with a battery, or start fleetd after its time \
                     synchronization.";
    let is_recent = facts.time.saturating_since(corrected_to) < size.min(CORRECTION_REPORTED);
    is_recent.then(|| Check::warn(TIME, detail, next_step))
}

/// Other checks report a store that cannot be read.
fn dead_letters(site: &Site) -> Option<Check> {
    let reader = site.reader().ok()?;
    let count = open_dead_letters(&jobs::site(&reader).ok()?, time::timeline(&reader).ok()??);
    let detail = format!("{count} are open; beyond {DEAD_LETTERS_MAX}, the oldest are deleted without a decision");
    let next_step = "Retry, resolve or discard them: see `fleetctl deadletter list`.";
    (count >= DEAD_LETTERS_WARNING).then(|| Check::warn("dead letters", detail, next_step))
}

#[cfg(test)]
mod tests {
    use fleet_core::Timestamp;
    use fleet_model::time::record::{SetBack, Timeline};

    use super::*;

    const DAY_MS: u64 = 86_400_000;

    #[test]
    fn wrong_clocks_are_named_with_their_direction() {
        let wrong_clocks = [("a".to_owned(), 3 * DAY_MS as i64), ("b".to_owned(), -90_000)].into();
        let checks = judge_time(&TimeFacts { wrong_clocks, ..TimeFacts::default() });
        assert!(checks[0].detail.ends_with("the clock of a (3 days ahead), b (1 min behind)"), "{checks:?}");
        assert!(judge_time(&TimeFacts::default())[0].is_ok());
    }

    #[test]
    fn waits_that_end_early_are_reported() {
        let corrected_to = Timestamp(3 * DAY_MS);
        let wrong_guess = Some(WrongGuess { since: Timestamp(0), until: Timestamp(0), corrected_to });
        let timeline = Timeline { wrong_guess, ..Timeline::default() };
        let check_at = |time| judge_time(&TimeFacts { time, timeline, ..TimeFacts::default() }).remove(0);
        assert!(check_at(corrected_to).detail.contains("3 days behind; waits and approvals"));
        assert!(check_at(Timestamp(6 * DAY_MS)).is_ok());
    }

    #[test]
    fn correction_is_reported_for_a_week_at_most() {
        let warns = |size_days: u64, later_days: u64| {
            let set_back = Some(SetBack { from: Timestamp(size_days * DAY_MS), to: Timestamp(0) });
            let timeline = Timeline { set_back, ..Timeline::default() };
            !judge_time(&TimeFacts {
                time: Timestamp(later_days * DAY_MS),
                timeline,
                has_unfinished_jobs: true,
                ..TimeFacts::default()
            })[0]
                .is_ok()
        };
        assert_eq!([warns(365, 6), warns(365, 7), warns(2, 1), warns(2, 2)], [true, false, true, false]);
    }
}
