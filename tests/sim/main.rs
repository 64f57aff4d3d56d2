//! Simulates the decision core of a fleet from one seed. `docs/internals/simulation.md` lists the production code in
//! it and the simulated parts.
//!
//! `SEED=n` runs one seed and prints one line on stdout, `seed N hash HEX`. `SEEDS=n` runs n seeds from `FIRST_SEED`
//! on. With `CATALOGS=1` both run only the catalogs. `LONG_CUTS=n` runs n seeds in which a site is disconnected for a
//! day, `BLINKS=n` n seeds in which only leaders die. `EVENTS=1` prints every event of the seed, and
//! `PLANTED_BUG=AckBeforeFsync` plants that bug. All other output goes to stderr. This target has no test harness,
//! which would print to stdout.

mod applying;
mod approvals;
mod bugs;
mod catalog;
mod clients;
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
mod striking;
mod workflows;
mod world;

use std::env;
use std::process::ExitCode;

use bugs::PlantedBug;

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
    if !is_selected(env::args().skip(1)) {
        return ExitCode::SUCCESS;
    }
    runs::suite()
}

/// Whether the arguments of `cargo test` select the suite. It counts as one test, `simulation`.
fn is_selected(mut arguments: impl Iterator<Item = String>) -> bool {
    let matches = |filter: &String| "simulation".contains(filter);
    let (mut wanted, mut skipped) = (Vec::new(), Vec::new());
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--skip" => skipped.extend(arguments.next()),
            "--test-threads" | "--color" | "--format" => drop(arguments.next()),
            flag if flag.starts_with('-') => {}
            _ => wanted.push(argument),
        }
    }
    (wanted.is_empty() || wanted.iter().any(matches)) && !skipped.iter().any(matches)
}
