//! Runs real child processes with real guards. Like every binary of Fleet, this executable is also the guard.

#![expect(clippy::unwrap_used, reason = "a test panics where it fails")]

mod attached;
mod containers;
mod detached;
mod fixture;
mod live;
mod output;
#[path = "../../../../../tests/selection.rs"]
mod selection;
mod sessions;
mod starter;
mod tools;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;

use fixture::Case;
use selection::Selection;

fn main() -> ExitCode {
    if let Some(code) = fleet_effects::guard::main(std::env::args_os()) {
        return code;
    }
    let mut arguments = std::env::args().skip(1);
    let first = arguments.next();
    if first.as_deref() == Some(starter::WORD) {
        return starter::run(arguments);
    }
    let selection = Selection::from_arguments();
    let mut failed = 0;
    for ((name, run), reason) in cases().filter(|((name, _), reason)| selection.includes(name, reason.is_some())) {
        if selection.only_lists() {
            println!("{name}: test");
        } else if let Some(reason) = reason.filter(|_| !selection.runs_ignored()) {
            println!("test {name} ... ignored, {reason}");
        } else {
            let passed = catch_unwind(AssertUnwindSafe(run)).is_ok();
            println!("test {name} ... {}", if passed { "ok" } else { "FAILED" });
            failed += usize::from(!passed);
        }
    }
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// All cases, each with the reason why a plain `cargo test` ignores it.
fn cases() -> impl Iterator<Item = (Case, Option<&'static str>)> {
    let groups = [
        (attached::CASES, None),
        (containers::CASES, None),
        (detached::CASES, None),
        (live::CASES, None),
        (output::CASES, None),
        (starter::CASES, None),
        (tools::PYTHON_CASES, Some("needs python3")),
        (sessions::CASES, None),
        (sessions::PYTHON_CASES, Some("needs python3")),
    ];
    groups.into_iter().flat_map(|(cases, reason)| cases.iter().map(move |case| (*case, reason)))
}
