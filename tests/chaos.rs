//! Chaos on real processes and a real network: each node has its own network namespace, the faults follow from a seed,
//! and the judge is the one of `tests/cluster`. Needs root and a few Linux programs. `.ci/run` runs two scenarios, and
//! `.ci/full` all.
//!
//! Each scenario has a fixed seed, so a failure in a script comes from the change under test. At `long` seeds are new.
//! Each run prints its seed, and `FLEET_SEED` repeats its faults. `FLEET_CHAOS_SECONDS` sets how long faults continue.
//! The test `many_runs` makes `FLEET_CHAOS_RUNS` runs of all scenarios in turn. Several of these
//! processes may run at once; they are separate, but share the processors.

mod caps;
mod containers;
mod crossing;
mod crossing_judge;
mod decade;
mod disk;
mod full_disk;
mod heals;
mod leftovers;
mod limits;
mod line;
mod load;
mod many;
mod narrow;
pub(crate) mod network;
mod no_gateway;
mod outcome;
mod overload;
mod plan;
mod refills;
mod run;
mod saturated;
mod scenarios;
mod services;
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

/// Waits until no other scenario runs. Fails if this machine cannot run any.
fn lock_machine() -> MutexGuard<'static, ()> {
    if let Some(reason) = tools::missing() {
        panic!("{reason}");
    }
    let guard = RUNNING.lock().unwrap_or_else(PoisonError::into_inner);
    leftovers::clear();
    guard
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

/// Runs the scenario `name`.
fn judge_named(name: &str) {
    let _machine = lock_machine();
    judge(&named(name));
}

#[test]
#[ignore = "needs root"]
fn power_cut_loses_unsynced_data() {
    let _machine = lock_machine();
    disk::check_that_a_power_cut_loses_unsynced_data();
}

#[test]
#[ignore = "slow: chaos, needs root"]
fn jobs_continue_with_warnings_on_full_disks() {
    let _machine = lock_machine();
    block_on(full_disk::check_that_jobs_continue_with_warnings());
}

#[test]
#[ignore = "slow: fills three disks; needs root"]
fn node_recovers_from_three_full_disks() {
    let _machine = lock_machine();
    block_on(refills::check_that_the_node_recovers(3, seed_for("refills")));
}

#[test]
#[ignore = "slow: chaos, needs root"]
fn node_recovers_from_fifty_full_disks() {
    let _machine = lock_machine();
    block_on(refills::check_that_the_node_recovers(50, seed_for("fifty refills")));
}

#[test]
#[ignore = "needs root"]
fn nodes_without_a_gateway_find_their_addresses() {
    let _machine = lock_machine();
    block_on(no_gateway::check_that_two_nodes_find_their_addresses());
}

#[test]
#[ignore = "needs root"]
fn loopback_address_warns_until_the_network_is_up() {
    let _machine = lock_machine();
    block_on(no_gateway::check_that_loopback_warns_until_the_network_is_up());
}

#[test]
#[ignore = "needs root"]
fn line_delays_packets_and_networks_are_separate() {
    let _machine = lock_machine();
    network::check_that_a_line_delays_and_networks_are_separate();
}

#[test]
#[ignore = "slow: needs root and podman"]
fn three_containers_find_each_other_by_name() {
    let _machine = lock_machine();
    block_on(containers::check_that_a_stack_runs());
}

#[test]
#[ignore = "slow: chaos, needs root"]
fn rollouts_of_services_end_on_one_version() {
    let _machine = lock_machine();
    block_on(services::check_that_rollouts_end_on_one_version());
}

#[test]
#[ignore = "slow: chaos, needs root"]
fn smoke() {
    let _machine = lock_machine();
    judge(&SMOKE);
}

#[test]
#[ignore = "slow: chaos, needs root"]
fn kills() {
    judge_named("kills");
}

#[test]
#[ignore = "slow: chaos, needs root"]
fn frozen_and_cut_off_nodes() {
    judge_named("frozen");
}

#[test]
#[ignore = "slow: chaos, needs root"]
fn partitions_and_one_way_links() {
    judge_named("sides");
}

#[test]
#[ignore = "slow: chaos, needs root"]
fn all_nodes_accept_jobs_soon_after_a_cut() {
    judge_named("heals");
}

#[test]
#[ignore = "slow: chaos, needs root"]
fn lossy_and_slow_networks() {
    judge_named("lossy");
}

#[test]
#[ignore = "slow: chaos, needs root"]
fn lost_power_and_full_disks() {
    judge_named("power");
}

#[test]
#[ignore = "needs root"]
fn all_kinds_of_faults_together() {
    judge_named("everything");
}

#[test]
#[ignore = "slow: chaos, needs root"]
fn disconnected_site_works_after_a_restart() {
    judge_named("cut-off");
}

#[test]
#[ignore = "slow: chaos, needs root"]
fn site_behind_a_firewall_exchanges_jobs() {
    judge_named("dial-out");
}

#[test]
#[ignore = "slow: kills nodes; needs root"]
fn jobs_on_a_long_line_survive_kills_at_both_sites() {
    judge_named("far-kills");
}

#[test]
#[ignore = "slow: chaos, needs root"]
fn power_loss_neither_loses_nor_doubles_moves() {
    judge_named("far-power");
}

#[test]
#[ignore = "slow: chaos, needs root"]
fn job_cancelled_or_recalled_in_transit_ends_at_one_site() {
    judge_named("recalls");
}

#[test]
#[ignore = "slow: chaos, needs root"]
fn catalog_on_a_narrow_line_starves_no_job() {
    let _machine = lock_machine();
    block_on(narrow::catalog_and_jobs(seed_for("narrow")));
}

#[test]
#[ignore = "slow: chaos, needs root and libfaketime"]
fn two_sites_live_through_ten_years() {
    let _machine = lock_machine();
    block_on(decade::live());
}

#[test]
#[ignore = "needs root and FLEET_CHAOS_RUNS"]
fn many_runs() {
    let runs = many::requested_runs().expect("FLEET_CHAOS_RUNS is the number of runs");
    let _machine = lock_machine();
    many::run_all(runs, seed());
}

/// Takes two minutes, half an hour at `long`, or `FLEET_CHAOS_SECONDS`.
#[test]
#[ignore = "slow: chaos, needs root"]
fn busy_processors_cause_no_false_failure() {
    let _machine = lock_machine();
    block_on(saturated::count_false_deaths());
}
