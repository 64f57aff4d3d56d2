//! The program `fleet-tools`. The library of this crate implements it.

use std::process::ExitCode;

fn main() -> ExitCode {
    fleet_tools::run()
}
