//! Runs the command line; turns an error into a message and an exit code.

mod data_owner;
mod desktop_vote;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind};
use fleet_trust::identity;
use tokio::runtime::{Builder, Runtime};

use crate::cli::{Cli, Command, ConfigCommand, JoinFlags, OwnerFlags, Secret, StartFlags};
use crate::config::{Configuration, NodeFlags, Settings, lint};
use crate::daemon::{Beginning, OwnerRequest, Token};
use crate::demo::{run_demo, run_dev};
use crate::terminal::complain;
use crate::{daemon, platform, telemetry};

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
        Command::Join(JoinFlags { node, .. }) if node.check => {
            daemon::check_files(&resolve(&node)?).map(|()| ExitCode::SUCCESS)
        }
        Command::Start(StartFlags { node, seeds, token, token_file, .. }) => {
            let (configuration, settings) = Configuration::load(&node)?;
            let seeds = if seeds.is_empty() { seeds_for_join(&settings) } else { seeds };
            if seeds.iter().all(String::is_empty) && settings.seeds.is_empty() && is_new(&settings) && !settings.dev {
                configuration.check_founder()?;
            }
            if node.check {
                return daemon::check_files(&settings).map(|()| ExitCode::SUCCESS);
            }
            run_node((configuration, settings), (seeds, token, token_file))
        }
        Command::Config(ConfigCommand::Lint(flags)) => Ok(lint(flags)),
        Command::Join(flags) => {
            let (configuration, settings) = Configuration::load(&flags.node)?;
            if flags.seeds.iter().all(String::is_empty) && settings.seeds.is_empty() && is_new(&settings) {
                return Err(Error::new(ErrorKind::InvalidInput, "cannot join: the seed is empty")
                    .with_next_step("Name a node of the fleet with `--seed HOST:PORT` or FLEET_SEED."));
            }
            run_node((configuration, settings), (flags.seeds, flags.token, flags.token_file))
        }
        Command::Install(flags) => platform::install(&flags).map(|()| ExitCode::SUCCESS),
        Command::Uninstall(flags) => platform::uninstall(&flags).map(|()| ExitCode::SUCCESS),
        Command::Supervise { supervision } => platform::supervise(supervision).map(|()| ExitCode::SUCCESS),
        Command::Ready(flags) => crate::probe::check_ready(resolve(&flags)?.http).map(|()| ExitCode::SUCCESS),
        Command::StopServices(flags) => {
            let were_running = runtime("fleet-services")?.block_on(daemon::stop_services(&resolve(&flags)?))?;
            crate::terminal::say(if were_running {
                "The services have stopped."
            } else {
                "This node runs no services."
            });
            Ok(ExitCode::SUCCESS)
        }
        Command::Restore(mut flags) => {
            flags.dry_run |= flags.node.check;
            let settings = resolve(&flags.node)?;
            if !flags.dry_run {
                data_owner::check(&settings.data_dir)?;
            }
            runtime("fleet-restore")?.block_on(Box::pin(daemon::restore(&flags, &settings))).map(|()| ExitCode::SUCCESS)
        }
        Command::IssueCredential(flags) => run_for_owner(OwnerRequest::IssueCredential, flags),
        Command::Revive(flags) => run_for_owner(OwnerRequest::revive(flags.authority.as_deref())?, flags.owner),
        Command::CertifySite(flags) => run_for_owner(OwnerRequest::CertifySite { site: flags.site }, flags.owner),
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

fn run_for_owner(request: OwnerRequest, flags: OwnerFlags) -> Result<ExitCode, Error> {
    let settings = resolve(&NodeFlags { data_dir: flags.data_dir, config: flags.config, ..NodeFlags::default() })?;
    runtime("fleet-owner")?.block_on(daemon::run_for_owner(request, &settings, flags.json))?;
    Ok(ExitCode::SUCCESS)
}

fn resolve(flags: &NodeFlags) -> Result<Settings, Error> {
    Configuration::load(flags).map(|(_, settings)| settings)
}

/// The seeds in the variable of `join`. A new node must not found a second fleet because `start` was used with it. An
/// existing node ignores it, and so does one whose parent process passes the seeds as flags.
fn seeds_for_join(settings: &Settings) -> Vec<String> {
    if settings.stop_on_stdin_close || !is_new(settings) {
        return Vec::new();
    }
    let seeds = std::env::var(JOIN_VARIABLE).unwrap_or_default();
    seeds.split(',').map(|seed| seed.trim().to_owned()).collect()
}

/// Whether the data directory belongs to no fleet yet.
fn is_new(settings: &Settings) -> bool {
    !settings.data_dir.join(identity::FILE_NAME).exists()
}

/// Whether a join token is given. The file of a founder may be empty or missing.
fn has_token(settings: &Settings, (_, token, token_file): &JoinWords) -> bool {
    let has_content = |file: &PathBuf| file.metadata().is_ok_and(|facts| facts.len() > 0);
    token.as_ref().is_some_and(|token| !token.0.is_empty())
        || token_file.as_ref().or(settings.token_file.as_ref()).is_some_and(has_content)
}

fn run_node((configuration, mut settings): (Configuration, Settings), join: JoinWords) -> Result<ExitCode, Error> {
    data_owner::check(&settings.data_dir)?;
    let (has_token, beginning) = (has_token(&settings, &join), beginning(&settings, join));
    let founds = matches!(beginning, Beginning::Found) && is_new(&settings);
    if cfg!(windows) {
        desktop_vote::decline(&mut settings, matches!(beginning, Beginning::Join { .. }))?;
    }

    fleet_core::site_clock().await_site();
    let metrics = telemetry::start_metrics()?;
    let log = telemetry::start_logs(&settings)?;
    if has_token && founds {
        tracing::warn!(
            "the join token is ignored, because there are no seeds: this node founds a new fleet; to join one, delete \
             the data directory and set FLEET_SEEDS or `fleet.seeds`"
        );
    }
    configuration.log_warnings();
    if let Err(error) = fleet_effects::enter_subgroup() {
        tracing::warn!(%error, "jobs cannot have limits");
    }
    let clients = runtime("fleet-client")?;
    let peers = runtime("fleet-peer")?;
    let ended = clients.block_on(async {
        let (requests, reloads) = daemon::watch_signals()?;
        let stop = requests.stop.subscribe();
        if settings.stop_on_stdin_close {
            daemon::watch_stdin(requests.stop.clone());
        }
        let settings = daemon::with_tools(daemon::with_sandbox(settings)?).await;
        let process = daemon::Process::new(settings, configuration, metrics, log.outputs(), requests);
        daemon::watch_reloads(reloads, process.clone());
        let node = Box::pin(daemon::keep(process.clone(), beginning, peers.handle().clone(), stop.clone()));
        log.accompany(&process, node).await?;
        // A signal to stop overrides a restart.
        Ok::<_, Error>((process.program.is_restarting() && !*stop.borrow()).then_some(process.program))
    });
    // Dropping a runtime would wait for unfinished name lookups.
    peers.shutdown_background();
    clients.shutdown_background();
    // Writes the last lines.
    drop(log);
    ended?.map_or(Ok(ExitCode::SUCCESS), |program| Err(program.execute()))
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
    use crate::config::{FileConfig, HostFacts};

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
