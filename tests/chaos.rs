//! Chaos on real processes and a real network: each node has its own network namespace, the faults follow from a seed,
//! and the judge is the one of `tests/cluster`. Needs root and a few Linux programs; without them the tests are skipped
//! and print the reason.
//!
//! Each scenario has a fixed seed, so a failure in the gate comes from the change under test. At `long` seeds are new.
//! Each run prints its seed, and `FLEET_SEED` repeats its faults. `FLEET_CHAOS_SECONDS` sets how long faults continue.
//! With `FLEET_CHAOS_RUNS` only the test `many_runs` runs: that many runs of all scenarios in turn. Several of these
//! processes may run at once; they are separate, but share the processors.

mod crossing;
mod crossing_judge;
mod disk;
mod full_disk;
mod heals;
mod leftovers;
mod line;
mod load;
mod many;
mod narrow;
mod network;
mod outcome;
mod plan;
mod run;
mod saturated;
mod scenarios;
mod sites;
mod stalls;
mod testbed;
mod tools;

use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::chaos::run::{block_on, length, run_scenario, seed_of};
use crate::chaos::scenarios::{SMOKE, Scenario, named};
use crate::harness::seed::{seed, seed_or, sized};

/// Scenarios run one at a time, because they share the processors and measure times.
static RUNNING: Mutex<()> = Mutex::new(());

/// Waits until no other scenario runs. Returns `None`, and prints the reason, if this machine cannot run any.
fn lock_machine() -> Option<MutexGuard<'static, ()>> {
    if let Some(reason) = tools::missing() {
        eprintln!("skipped: {reason}");
        return None;
    }
    let guard = RUNNING.lock().unwrap_or_else(PoisonError::into_inner);
    leftovers::clear();
    Some(guard)
}

/// Like [`lock_machine`], for one scenario: a small one (`is_small`) runs only at `small`, all others at the larger
/// sizes.
fn lock_for_scenario(is_small: bool) -> Option<MutexGuard<'static, ()>> {
    if many::requested_runs().is_some() {
        eprintln!("skipped: FLEET_CHAOS_RUNS is for many_runs");
        return None;
    }
    if !sized(is_small, !is_small, !is_small) {
        eprintln!("skipped: not a scenario of this FLEET_TEST_SIZE");
        return None;
    }
    lock_machine()
}

/// Like [`lock_machine`], for a run of many minutes: only at `long`, or if `FLEET_CHAOS_SECONDS` sets its length.
fn lock_for_long_run() -> Option<MutexGuard<'static, ()>> {
    let is_requested = sized(false, false, true) || std::env::var_os("FLEET_CHAOS_SECONDS").is_some();
    if many::requested_runs().is_some() || !is_requested {
        eprintln!("skipped: set FLEET_TEST_SIZE to long, or FLEET_CHAOS_SECONDS");
        return None;
    }
    lock_machine()
}

/// The seed for the scenario `name`: fixed, but new at `long`.
fn seed_for(name: &str) -> u64 {
    seed_or(sized(true, true, false).then(|| seed_of(name)))
}

/// Runs `scenario` once; it must violate no guarantee.
fn judge(scenario: &Scenario) {
    let seed = seed_for(scenario.name());
    let outcome = run_scenario(scenario, seed, length());
    assert!(outcome.violations.is_empty(), "{} with seed {seed}: {:#?}", scenario.name(), outcome.violations);
}

/// Runs the scenario `name` at the larger sizes.
fn judge_named(name: &str) {
    if let Some(_machine) = lock_for_scenario(false) {
        judge(&named(name));
    }
}

#[test]
fn power_cut_loses_unsynced_data() {
    if let Some(_machine) = lock_machine() {
        disk::check_that_a_power_cut_loses_unsynced_data();
    }
}

#[test]
fn jobs_continue_with_warnings_on_full_disks() {
    if let Some(_machine) = lock_machine() {
        block_on(full_disk::check_that_jobs_continue_with_warnings());
    }
}

#[test]
fn line_delays_packets_and_networks_are_separate() {
    if let Some(_machine) = lock_machine() {
        network::check_that_a_line_delays_and_networks_are_separate();
    }
}

#[test]
fn smoke() {
    if let Some(_machine) = lock_for_scenario(true) {
        judge(&SMOKE);
    }
}

#[test]
fn kills() {
    judge_named("kills");
}

#[test]
fn frozen_and_cut_off_nodes() {
    judge_named("frozen");
}

#[test]
fn partitions_and_one_way_links() {
    judge_named("sides");
}

#[test]
fn all_nodes_accept_jobs_soon_after_a_cut() {
    judge_named("heals");
}

#[test]
fn lossy_and_slow_networks() {
    judge_named("lossy");
}

#[test]
fn lost_power_and_full_disks() {
    judge_named("power");
}

#[test]
fn all_kinds_of_faults_together() {
    judge_named("everything");
}

#[test]
fn disconnected_site_works_after_a_restart() {
    judge_named("cut-off");
}

#[test]
fn site_behind_a_firewall_exchanges_jobs() {
    judge_named("dial-out");
}

#[test]
fn jobs_on_a_long_line_survive_kills_at_both_sites() {
    judge_named("far-kills");
}

#[test]
fn power_loss_neither_loses_nor_doubles_moves() {
    judge_named("far-power");
}

#[test]
fn job_cancelled_or_recalled_in_transit_ends_at_one_site() {
    judge_named("recalls");
}

/// Runs only at `long`, or if `FLEET_CHAOS_SECONDS` is set.
#[test]
fn catalog_on_a_narrow_line_starves_no_job() {
    if let Some(_machine) = lock_for_long_run() {
        block_on(narrow::catalog_and_jobs(seed_for("narrow")));
    }
}

/// Runs only if `FLEET_CHAOS_RUNS` is set.
#[test]
fn many_runs() {
    let Some(runs) = many::requested_runs() else {
        eprintln!("skipped: set FLEET_CHAOS_RUNS");
        return;
    };
    let Some(_machine) = lock_machine() else { return };
    many::run_all(runs, seed());
}

/// Takes half an hour, or `FLEET_CHAOS_SECONDS`. Runs only at `long`, or if that variable is set.
#[test]
fn busy_processors_cause_no_false_failure() {
    if let Some(_machine) = lock_for_long_run() {
        block_on(saturated::count_false_deaths());
    }
}
