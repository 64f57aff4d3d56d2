//! One file per command, and the dispatch to them.

pub(crate) mod alert;
pub(crate) mod announce;
pub(crate) mod apply;
pub(crate) mod approval;
pub(crate) mod audit;
pub(crate) mod backup;
pub(crate) mod bootstrap;
pub(crate) mod breaker;
pub(crate) mod checklist;
mod completion;
pub(crate) mod config;
pub(crate) mod connection;
pub(crate) mod connector;
pub(crate) mod contracts;
pub(crate) mod deadletter;
mod doctor;
pub(crate) mod event;
mod explain;
pub(crate) mod export;
mod follow;
pub(crate) mod grant;
pub(crate) mod graph;
pub(crate) mod health;
pub(crate) mod incident;
pub(crate) mod init;
pub(crate) mod job;
pub(crate) mod key;
mod logs;
pub(crate) mod maintenance;
mod mcp;
pub(crate) mod node;
pub(crate) mod node_logs;
pub(crate) mod open;
pub(crate) mod outbox;
pub(crate) mod perf;
pub(crate) mod policy;
pub(crate) mod queue;
pub(crate) mod report;
pub(crate) mod role;
mod run;
pub(crate) mod schedule;
pub(crate) mod schema;
mod scope;
pub(crate) mod secret;
mod selection;
pub(crate) mod service;
pub(crate) mod shortlist;
pub(crate) mod site;
pub(crate) mod state;
mod status;
pub(crate) mod store;
pub(crate) mod streams;
mod submit;
pub(crate) mod support_bundle;
pub(crate) mod test;
pub(crate) mod token;
mod top;
pub(crate) mod trigger;
pub(crate) mod user;
mod validate;
pub(crate) mod variable;
mod version;
mod whoami;
pub(crate) mod workflow;

use std::io::{self, IsTerminal};

use fleet_core::ErrorKind;

use crate::cli::{Cli, Command};
use crate::error::Failure;
use crate::render;
use crate::session::Session;

/// Runs the command of `cli`.
pub(crate) async fn dispatch(cli: Cli) -> Result<(), Failure> {
    let format = cli.global.output;
    match cli.command {
        Command::Run(flags) => run::run(flags, format).await,
        Command::Init(flags) => init::run(&flags, format),
        Command::Schema => schema::run(format),
        Command::Test(flags) => test::run(&flags, format),
        Command::Validate(flags) => validate::run(&flags, format).await,
        Command::Explain(flags) => explain::run(&flags, format).await,
        Command::Workflow(workflow::Command::Convert(flags)) => workflow::converting::run(&flags, format),
        Command::Config(config::Command::Lint { file }) => config::lint(file.as_deref(), format),
        Command::Service(service::Flags { command: service::Command::Validate(flags), .. }) if flags.is_offline() => {
            service::files::validate(&flags, format)
        }
        Command::Contracts(contracts::Flags { command: contracts::Command::Local(command) }) => {
            contracts::run_local(&command, format)
        }
        Command::Version { all: false } => version::run(format),
        Command::Completion { shell } => completion::run(shell),
        online => dispatch_online(Session::new(&cli.global)?, online).await,
    }
}

/// Runs a command that needs a fleet.
async fn dispatch_online(session: Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Submit(flags) => submit::run(&session, flags).await,
        Command::Job(command) => job::run(&session, command).await,
        Command::Queue(command) => queue::run(&session, command).await,
        Command::Deadletter(command) => deadletter::run(&session, command).await,
        Command::Schedule(command) => schedule::run(&session, command).await,
        Command::Trigger(command) => trigger::run(&session, command).await,
        Command::Approval(command) => approval::run(&session, command).await,
        Command::Service(command) => Box::pin(service::run(&session, command)).await,
        Command::Breaker(flags) => breaker::run(&session, flags).await,
        Command::Graph(flags) => Box::pin(graph::run(&session, flags)).await,
        Command::Apply(flags) => Box::pin(apply::run(&session, flags)).await,
        Command::Export(flags) => Box::pin(export::run(&session, flags)).await,
        Command::Variable(command) => Box::pin(variable::run(&session, command)).await,
        Command::State(command) => Box::pin(state::run(&session, command)).await,
        Command::Contracts(contracts::Flags { command: contracts::Command::Published(command) }) => {
            contracts::run(&session, command).await
        }
        Command::Event(command) => event::run(&session, command).await,
        Command::Alert(flags) => alert::run(&session, flags).await,
        Command::Incident(flags) => incident::run(&session, flags).await,
        Command::Announce(flags) => announce::run(&session, flags).await,
        Command::Notify(flags) => announce::notify(&session, flags).await,
        Command::Outbox(command) => outbox::run(&session, command).await,
        Command::Node(command) => node::run(&session, command).await,
        Command::Logs(flags) => Box::pin(node_logs::run(&session, flags)).await,
        Command::Maintenance(command) => maintenance::run(&session, command).await,
        Command::Store(command) => store::run(&session, command).await,
        Command::Version { .. } => version::of_all_nodes(&session).await,
        Command::Site(command) => site::run(&session, command).await,
        Command::Workflow(command) => workflow::run(&session, command).await,
        Command::Backup(command) => Box::pin(backup::run(&session, command)).await,
        Command::Token(command) => token::run(&session, command).await,
        Command::Connection(command) => connection::run(&session, command).await,
        Command::Connector(command) => connector::run(&session, command).await,
        Command::Secret(command) => secret::run(&session, command).await,
        Command::Key(command) => key::run(&session, command).await,
        Command::User(command) => user::run(&session, command).await,
        Command::Role(command) => role::run(&session, command).await,
        Command::Audit(command) => audit::run(&session, command).await,
        Command::Mcp(flags) => mcp::run(&session, &flags).await,
        Command::Grant(command) => grant::run(&session, command).await,
        Command::Policy(command) => policy::run(&session, command).await,
        Command::Open(flags) => open::run(&session, &flags).await,
        Command::Whoami => whoami::run(&session).await,
        Command::Top => top::run(&session).await,
        Command::Health(flags) => health::run(&session, flags).await,
        Command::Report(flags) => report::run(&session, flags).await,
        Command::Perf(flags) => perf::run(&session, flags).await,
        Command::Streams(flags) => streams::run(&session, flags).await,
        Command::Doctor(flags) => doctor::run(&session, flags).await,
        Command::Config(command) => config::run(&session, command).await,
        Command::Checklist(flags) => checklist::run(&session, flags).await,
        Command::SupportBundle(flags) => support_bundle::run(&session, flags).await,
        Command::Bootstrap(flags) => bootstrap::run(&session, flags).await,
        _ => status::run(&session).await,
    }
}

/// Asks for confirmation at a terminal, unless `yes`. Scripts are not asked.
fn confirm(yes: bool, question: &str) -> Result<(), Failure> {
    if yes || !is_interactive() {
        return Ok(());
    }
    prompt(question)
}

/// Like [`confirm`], but without a terminal it fails unless `yes`, which `flag` sets. `risk` completes the sentence
/// "this …".
fn confirm_or_refuse(yes: bool, question: &str, risk: &str, flag: &str) -> Result<(), Failure> {
    if !yes && !is_interactive() {
        return Err(crate::error::invalid(format!("this {risk}; confirm with `{flag}`")).into());
    }
    confirm(yes, question)
}

/// Whether a person at a terminal can answer questions.
pub(crate) fn is_interactive() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}

fn prompt(question: &str) -> Result<(), Failure> {
    render::say(&format!("{question} [y/N]"));
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).map_err(|source| crate::error::internal("read the reply", source))?;
    if is_yes(&answer) {
        return Ok(());
    }
    render::say("Cancelled. Nothing was changed.");
    Err(Failure::Printed(ErrorKind::FailedPrecondition))
}

/// Whether the typed `answer` to a `[y/N]` question is yes.
fn is_yes(answer: &str) -> bool {
    matches!(answer.trim(), "y" | "Y" | "yes")
}
