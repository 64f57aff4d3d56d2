//! The command line `fleetctl`: a client for any node of a fleet. It also validates and runs workflows without a fleet.
//!
//! `commands` has one file per noun. `table` makes tables for people, `render` prints them and the JSON views of
//! `fleet_operations`. `error` maps failures to messages and exit codes. Names, JSON keys and exit codes are a contract.
//!
//! It has no actors and no store, and makes no decision about jobs.

mod cli;
mod code;
mod commands;
mod error;
mod history;
mod input;
mod interruption;
mod platform;
mod progress;
mod render;
mod runner;
mod sections;
mod session;
mod table;

use std::process::ExitCode;
use std::time::Duration;

use crate::cli::{Cli, Command};

/// The longest wait for abandoned work after a command. Nothing can cancel a lookup whose name server is silent.
const EXIT_WAIT_MAX: Duration = Duration::from_secs(1);

/// Runs the command line and returns its exit code.
pub fn run() -> ExitCode {
    let cli = match Cli::read(&Vec::from_iter(std::env::args_os())) {
        Ok(cli) => cli,
        Err(usage) => {
            // This also prints help and version. A failure to print cannot be reported.
            let _ = usage.print();
            return ExitCode::from(u8::try_from(usage.exit_code()).unwrap_or(1));
        }
    };
    let runtime = match tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build() {
        Ok(runtime) => runtime,
        Err(source) => return error::report(&error::internal("start the runtime", source).into()),
    };

    let runs_a_job = matches!(cli.command, Command::Run(_));
    let code = match runtime.block_on(commands::dispatch(cli)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => error::report(&failure),
    };

    // A cancelled task of a job may still be writing a file. Dropping the runtime waits for that.
    if !runs_a_job {
        runtime.shutdown_timeout(EXIT_WAIT_MAX);
    }
    code
}
