//! Simulates the decision core of a fleet from one seed. `tests/sim/README.md` lists the production code in
//! it and the simulated parts.
//!
//! `SEED=n` runs one seed and prints one line on stdout, `seed N hash HEX`. `SEEDS=n` runs n seeds from `FIRST_SEED`
//! on. With `CATALOGS=1` both run only the catalogs, with `CLOCKS=1` only the wrong clocks.
//! `LONG_CUTS=n` runs n seeds in which a site is disconnected for a
//! day, `BLINKS=n` n seeds in which only leaders die, and `NODES=n` one site of n nodes.
//! `EVENTS=1` prints every event of the seed, and
//! `PLANTED_BUG=AckBeforeFsync` plants that bug. All other output goes to stderr. This target has no test harness,
//! which would print to stdout.

mod applying;
mod approvals;
mod bugs;
mod catalog;
mod clients;
mod clocks;
mod consensus;
mod counters;
mod courier;
mod ending;
mod faults;
mod group;
mod judge;
mod message;
mod node;
mod own_journal;
mod retries;
mod robot;
mod runs;
mod scheduler;
mod schedules;
#[path = "../selection.rs"]
mod selection;
mod striking;
mod workflows;
mod world;

use std::env;
use std::process::ExitCode;

use bugs::PlantedBug;
use selection::Selection;

fn main() -> ExitCode {
    let number = |name: &str| env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let bug = env::var("PLANTED_BUG").ok();
    let bug =
        PlantedBug::ALL.into_iter().find(|planted| bug.as_ref().is_some_and(|name| format!("{planted:?}") == *name));
    if let Some(seed) = number("SEED") {
        return runs::one(seed, bug, env::var_os("EVENTS").is_some());
    }
    if let Some(count) = number("SEEDS") {
        return runs::many(number("FIRST_SEED").unwrap_or_default(), count, bug);
    }
    if let Some(count) = number("LONG_CUTS") {
        return if runs::long_cuts(count) { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    if let Some(count) = number("BLINKS") {
        return if runs::blinks(count) { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    if let Some(nodes) = number("NODES") {
        return if runs::large_site(nodes as usize) { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    // For `cargo test`, the suite is one test.
    let selection = Selection::from_arguments();
    if !selection.includes("simulation", false) {
        return ExitCode::SUCCESS;
    }
    if selection.only_lists() {
        println!("simulation: test");
        return ExitCode::SUCCESS;
    }
    runs::suite()
}
