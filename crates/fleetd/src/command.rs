//! Runs the command line; turns an error into a message and an exit code.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind};
use fleet_trust::identity;
use fleet_workflow::{source, text};
use tokio::runtime::{Builder, Runtime};

use crate::cli::{Cli, Command, Secret};
use crate::config::{FileConfig, HostFacts, NodeFlags, Settings, parse_file};
use crate::daemon::{Beginning, Token};
use crate::demo::{run_demo, run_dev};
use crate::terminal::complain;
use crate::{daemon, telemetry};

/// The configuration file without `--config`.
const CONFIG_DEFAULT: &str = "/etc/fleet/fleetd.yaml";
/// The variable with the seeds of `join`.
const JOIN_VARIABLE: &str = "FLEET_SEED";

/// Runs the command line and prints the error, if any.
pub fn run() -> ExitCode {
    let cli = Cli::parse();
    match execute(cli.command) {
        Ok(code) => code,
        Err(error) => {
            explain(&error);
            ExitCode::from(error.kind.exit_code())
        }
    }
}

fn execute(command: Command) -> Result<ExitCode, Error> {
    match command {
        Command::Start(flags) => {
            let settings = resolve(&flags.node)?;
            let seeds = if flags.seeds.is_empty() { seeds_for_join(&settings) } else { flags.seeds };
            run_node(settings, (seeds, flags.token, flags.token_file))
        }
        Command::Join(flags) => run_node(resolve(&flags.node)?, (flags.seeds, flags.token, flags.token_file)),
        Command::Ready(flags) => crate::probe::check_ready(resolve(&flags)?.http).map(|()| ExitCode::SUCCESS),
        Command::Restore(flags) => {
            let settings = resolve(&flags.node)?;
            runtime("fleet-restore")?.block_on(Box::pin(daemon::restore(&flags, &settings))).map(|()| ExitCode::SUCCESS)
        }
        Command::Demo(flags) => {
            let kept = runtime("fleet-demo")?.block_on(run_demo(&flags))?;
            Ok(if kept { ExitCode::SUCCESS } else { ExitCode::FAILURE })
        }
        Command::Metrics => {
            crate::terminal::say(telemetry::reference().trim_end());
            Ok(ExitCode::SUCCESS)
        }
        Command::Dev(flags) => runtime("fleet-dev")?.block_on(run_dev(&flags)).map(|()| ExitCode::SUCCESS),
    }
}

fn resolve(flags: &NodeFlags) -> Result<Settings, Error> {
    Settings::resolve(flags, read_file(flags)?, &HostFacts::read())
}

/// The seeds in the variable of `join`. A new node must not found a second fleet because `start` was used with it. An
/// existing node ignores it, and so does one whose parent process passes the seeds as flags.
fn seeds_for_join(settings: &Settings) -> Vec<String> {
    if settings.stop_on_stdin_close || settings.data_dir.join(identity::FILE_NAME).exists() {
        return Vec::new();
    }
    let seeds = std::env::var(JOIN_VARIABLE).unwrap_or_default();
    seeds.split(',').map(|seed| seed.trim().to_owned()).collect()
}

fn run_node(settings: Settings, join: JoinWords) -> Result<ExitCode, Error> {
    let metrics = telemetry::start_metrics()?;
    let log = telemetry::start_logs(&settings)?;
    let beginning = beginning(&settings, join);
    let clients = runtime("fleet-client")?;
    let peers = runtime("fleet-peer")?;
    let ended = clients.block_on(async {
        let (sender, stop) = daemon::watch_signals()?;
        if settings.stop_on_stdin_close {
            daemon::watch_stdin(sender);
        }
        let process = daemon::Process::new(daemon::with_tools(settings).await, metrics, log.outputs());
        let node = Box::pin(daemon::keep(process.clone(), beginning, peers.handle().clone(), stop));
        log.accompany(&process, node).await
    });
    // Dropping a runtime would wait for unfinished name lookups.
    peers.shutdown_background();
    clients.shutdown_background();
    ended.map(|()| ExitCode::SUCCESS)
}

fn read_file(flags: &NodeFlags) -> Result<FileConfig, Error> {
    let default = std::path::Path::new(CONFIG_DEFAULT);
    let path = match &flags.config {
        Some(path) => path.as_path(),
        None if default.exists() => default,
        None => return Ok(FileConfig::default()),
    };
    let failed = |source: std::io::Error| {
        Error::new(ErrorKind::InvalidInput, format!("read configuration {}", path.display())).with_source(source)
    };
    let bytes = source::portable(std::fs::read(path).map_err(failed)?);
    let text = text::decode(&bytes).map_err(|source| failed(source.into()))?;
    let config = parse_file(path, &text);
    // An invisible character explains problems that the reader cannot see.
    let suspect = || source::suspect(&text).map(|(position, cause)| format!("line {}: {cause}", position.line));
    match config {
        Ok(mut config) if !config.problems.is_empty() => {
            config.problems.extend(suspect().map(|cause| format!("{}: {cause}", path.display())));
            Ok(config)
        }
        Err(error) => Err(match suspect() {
            Some(cause) => error.with_next_step(format!("Check {cause}.")),
            None => error,
        }),
        config => config,
    }
}

/// Flags and variables for joining: seeds, token, token file.
type JoinWords = (Vec<String>, Option<Secret>, Option<PathBuf>);

/// Seeds from a variable or the file turn `start` into `join`.
fn beginning(settings: &Settings, (seeds, token, token_file): JoinWords) -> Beginning {
    let seeds: Vec<String> = seeds.into_iter().filter(|seed| !seed.is_empty()).collect();
    let seeds = if seeds.is_empty() { settings.seeds.clone() } else { seeds };
    if seeds.is_empty() {
        return Beginning::Found;
    }
    let token = match (token, token_file.or_else(|| settings.token_file.clone())) {
        (Some(token), _) => Token::Text(token),
        (None, Some(path)) => Token::File(path),
        (None, None) => Token::None,
    };
    Beginning::Join { seeds, token }
}

fn runtime(name: &'static str) -> Result<Runtime, Error> {
    Builder::new_multi_thread()
        .enable_all()
        .thread_name(name)
        .build()
        .map_err(|source| Error::new(ErrorKind::Internal, format!("start runtime {name}")).with_source(source))
}

/// Prints the error with its causes, and the next step on a second line.
fn explain(error: &Error) {
    complain(format_args!("fleetd: {}", chain(error)));
    if let Some(next_step) = &error.next_step {
        complain(next_step);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(file: FileConfig) -> Settings {
        Settings::resolve(&NodeFlags::default(), file, &HostFacts::read()).unwrap()
    }

    #[test]
    fn seeds_from_file_or_variable_turn_start_into_join() {
        let file = FileConfig { seeds: vec!["file:7000".to_owned()], ..FileConfig::default() };
        let seeds = |beginning| match beginning {
            Beginning::Found => Vec::new(),
            Beginning::Join { seeds, .. } => seeds,
        };
        let variable = || (vec!["variable:7000".to_owned()], None, None);
        assert!(seeds(beginning(&settings(FileConfig::default()), (Vec::new(), None, None))).is_empty());
        assert!(seeds(beginning(&settings(FileConfig::default()), (vec![String::new()], None, None))).is_empty());
        assert_eq!(seeds(beginning(&settings(FileConfig::default()), variable())), ["variable:7000"]);
        assert_eq!(seeds(beginning(&settings(file.clone()), variable())), ["variable:7000"]);
        assert_eq!(seeds(beginning(&settings(file), (Vec::new(), None, None))), ["file:7000"]);
    }

    #[test]
    fn token_file_is_read_only_on_demand() {
        let words = (vec!["a:7000".to_owned()], None, Some(PathBuf::from("/nowhere/token")));
        let Beginning::Join { token, .. } = beginning(&settings(FileConfig::default()), words) else {
            panic!("there are seeds")
        };
        assert_eq!(token.read().unwrap_err().kind, ErrorKind::InvalidInput);
    }
}
