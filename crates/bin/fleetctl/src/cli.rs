//! The command line as types. Its doc comments are the help texts. `commands` implements each command.

mod groups;
mod likely;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand};
use clap_complete::Shell;

use crate::commands::{
    approval, audit, backup, deadletter, event, job, key, node, open, outbox, policy, queue, role, schedule, site,
    token, trigger, user, workflow,
};
use crate::commands::{maintenance, store};
use crate::input::{parse_duration, parse_moment, parse_priority};
use crate::render::Format;

/// Examples and exit codes below the help of `fleetctl`.
const AFTER_HELP: &str = "\
Examples:
  fleetctl init hello.yaml              Write a first workflow
  fleetctl submit hello.yaml --wait     Run it on the fleet and print its output
  fleetctl workflow deploy hello.yaml   Store it in the fleet, for schedules and other people
  fleetctl job list --failed            List the jobs that failed
  fleetctl job --help                   Show the help of a command

Exit codes:
  0  success
  1  the job or the command failed
  2  invalid usage or input
  3  not found
  4  unavailable, overloaded or timed out
  5  access denied";

/// Examples below the help of `submit`.
const AFTER_SUBMIT_HELP: &str = "\
Examples:
  fleetctl submit hello.yaml --input '{\"name\":\"Ada\"}' --wait
  fleetctl submit billing/invoice:1.2.0 --input @invoice.json --site plant-07";

/// Run workflows on a fleet, and manage its jobs, nodes and sites
#[derive(Debug, Parser)]
#[command(name = "fleetctl", version, propagate_version = true, max_term_width = 100, after_help = AFTER_HELP)]
pub(crate) struct Cli {
    /// Flags of all commands.
    #[command(flatten)]
    pub(crate) global: Global,
    /// The command.
    #[command(subcommand)]
    pub(crate) command: Command,
}

impl Cli {
    /// Reads `arguments`, which begin with the program.
    ///
    /// # Errors
    /// The text to print instead: an error of usage, the help or the version.
    pub(crate) fn read(arguments: &[OsString]) -> Result<Self, clap::Error> {
        let mut command = groups::with_grouped_help(Self::command());
        match command.try_get_matches_from_mut(arguments) {
            Ok(matches) => Self::from_arg_matches(&matches).map_err(|error| error.format(&mut command)),
            Err(error) => Err(likely::explained(&command, arguments, &error).unwrap_or(error)),
        }
    }
}

/// Flags that work before and after the command. Their help is below the flags of the command.
#[derive(Args, Clone, Debug)]
pub(crate) struct Global {
    /// Address of a node; can be repeated, the first node that responds is used [default: the addresses in the
    /// credential, else 127.0.0.1:7000]
    #[arg(
        long = "endpoint",
        global = true,
        display_order = 900,
        env = "FLEET_ENDPOINT",
        value_delimiter = ',',
        value_name = "HOST:PORT"
    )]
    pub(crate) endpoints: Vec<String>,
    /// Credential file, a copy of `admin.json` of the fleet's first node [default: ~/.config/fleet/credential.json]
    #[arg(long, global = true, display_order = 901, env = "FLEET_CREDENTIAL", value_name = "FILE")]
    pub(crate) credential: Option<PathBuf>,
    /// Output format
    #[arg(
        short,
        long,
        global = true,
        display_order = 902,
        value_enum,
        default_value_t = Format::Table,
        value_name = "FORMAT"
    )]
    pub(crate) output: Format,
}

/// All commands.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Write a first workflow file, or a recipe with its tests
    Init(crate::commands::init::Flags),
    /// Run a workflow on the fleet, as a job
    Submit(SubmitFlags),
    /// Run a workflow in this process, without a fleet
    ///
    /// The workflow can use everything that this user can. Nothing is stored: the run ends with this process.
    Run(RunFlags),
    /// Check workflow files for errors and likely mistakes, without running them
    Validate(ValidateFlags),
    /// Run a workflow against stated replies, and check its result
    ///
    /// Needs no fleet. Nothing is called or started, and waits take no time.
    Test(crate::commands::test::Flags),
    /// Print the JSON Schema of workflow files, for completion in your editor
    #[command(after_help = crate::commands::schema::AFTER_HELP)]
    Schema,
    /// Show the order of a workflow's tasks, and what they need from a robot
    Explain(ExplainFlags),
    /// Deploy, list, get and delete named workflows
    #[command(subcommand)]
    Workflow(workflow::Command),
    /// List, inspect, retry and cancel jobs
    #[command(subcommand)]
    Job(job::Command),
    /// Create, change and pause queues, and add jobs to them
    #[command(subcommand)]
    Queue(queue::Command),
    /// Retry or discard jobs that have used up their attempts
    #[command(subcommand)]
    Deadletter(deadletter::Command),
    /// Start jobs at certain times or for certain events
    #[command(subcommand)]
    Schedule(schedule::Command),
    /// Turn HTTP requests, new files and new mail into events
    #[command(subcommand)]
    Trigger(trigger::Command),
    /// List, grant and deny approvals
    #[command(subcommand)]
    Approval(approval::Command),
    /// Deploy, roll back and scale long-running services
    Service(crate::commands::service::Flags),
    /// Stop or allow the calls to a failing service or host
    Breaker(crate::commands::breaker::Flags),
    /// Commit to versioned graphs, and query them
    Graph(crate::commands::graph::Flags),
    /// Make sites match the files in a folder
    Apply(crate::commands::apply::Flags),
    /// Write a site as a folder for `apply`, without secrets
    Export(crate::commands::export::Flags),
    /// Manage the plain settings that jobs read
    #[command(subcommand)]
    Variable(crate::commands::variable::Command),
    /// Read and change the values that jobs share
    #[command(subcommand)]
    State(crate::commands::state::Command),
    /// Print, check and publish the schemas of events
    Contracts(crate::commands::contracts::Flags),
    /// Publish, list and subscribe to events
    #[command(subcommand)]
    Event(event::Command),
    /// List and silence alerts, and test their receivers
    Alert(crate::commands::alert::Flags),
    /// Open incidents and record their steps
    Incident(crate::commands::incident::Flags),
    /// Show a banner in the web UI for some time
    ///
    /// The receivers of alerts get the text too.
    Announce(crate::commands::announce::Flags),
    /// Send one message to the receivers of alerts, such as email or chat
    Notify(crate::commands::announce::NotifyFlags),
    /// List and abandon jobs that were sent to other sites
    #[command(subcommand)]
    Outbox(outbox::Command),
    /// List, drain, restart, isolate and remove nodes
    #[command(subcommand)]
    Node(node::Command),
    /// Search the logs of the nodes; `job logs` shows the output of a job
    Logs(crate::commands::node_logs::Flags),
    /// Pause the fleet, or take a node through its maintenance
    #[command(subcommand)]
    Maintenance(maintenance::Command),
    /// Show and shrink the database files of nodes
    #[command(subcommand)]
    Store(store::Command),
    /// List, remove and recover sites
    #[command(subcommand)]
    Site(site::Command),
    /// Create, list, verify and restore backups
    #[command(subcommand, after_help = backup::AFTER_HELP)]
    Backup(backup::Command),
    /// Manage the tokens with which new nodes join
    #[command(subcommand)]
    Token(token::Command),
    /// Store the passwords and other secrets that workflows send
    #[command(subcommand)]
    Secret(crate::commands::secret::Command),
    /// Store the servers and accounts that workflows use by name
    #[command(subcommand)]
    Connection(crate::commands::connection::Command),
    /// Deploy files that describe the operations of online services
    #[command(subcommand)]
    Connector(crate::commands::connector::Command),
    /// Manage the API keys with which programs sign in
    #[command(subcommand)]
    Key(key::Command),
    /// Manage people who sign in with a password
    #[command(subcommand)]
    User(user::Command),
    /// List the roles of keys and users, and create further ones
    #[command(subcommand)]
    Role(role::Command),
    /// Limit how many jobs of a namespace start, and when
    #[command(subcommand)]
    Policy(policy::Command),
    /// Share events, queues, secrets and workflows with teams and other sites
    #[command(subcommand)]
    Grant(crate::commands::grant::Command),
    /// Show your name, role and scope
    Whoami,
    /// Open the web UI in a browser, signed in with your credential
    ///
    /// Serves the HTTP API and its page on this machine until Ctrl-C. The link works once, within a minute.
    Open(open::Flags),
    /// Show and check who changed what
    #[command(subcommand)]
    Audit(audit::Command),
    /// Show the fleet at a glance: sites, nodes and the number of jobs
    Status,
    /// Watch nodes and running jobs live; Ctrl-C exits
    Top,
    /// Show the memory, disk and processors of nodes
    ///
    /// Exit code 1 if a node is unhealthy or down.
    Health(crate::commands::health::Flags),
    /// Sum up a day, week or month, or report on capacity or security
    Report(crate::commands::report::Flags),
    /// Find slow workflows and steps
    Perf(crate::commands::perf::Flags),
    /// Show the stored events by type, and their consumers
    Streams(crate::commands::streams::Flags),
    /// Find out what is wrong with the fleet, and what to do about it
    ///
    /// Exit code 1 if a shown check fails.
    Doctor(crate::commands::shortlist::Flags),
    /// Show, compare, check and reload the configuration of nodes
    #[command(subcommand)]
    Config(crate::commands::config::Command),
    /// Check that the fleet is ready for production or for an upgrade
    ///
    /// Exit code 1 if an item fails.
    Checklist(crate::commands::checklist::Flags),
    /// Collect diagnostics for a bug report, without secrets and job data
    SupportBundle(crate::commands::support_bundle::Flags),
    /// Wait until a new fleet is ready, as in an installation script
    Bootstrap(crate::commands::bootstrap::Flags),
    /// Let an AI assistant use the fleet
    ///
    /// Serves the Model Context Protocol on standard input and output.
    Mcp(McpFlags),
    /// Print the version of this program, or of all nodes
    Version {
        /// List the versions of the nodes of all sites
        #[arg(long)]
        all: bool,
    },
    /// Print a completion script for a shell
    Completion {
        /// Name of the shell
        shell: Shell,
    },
}

/// Flags of `submit`.
#[derive(Args, Debug)]
#[command(after_help = AFTER_SUBMIT_HELP)]
pub(crate) struct SubmitFlags {
    /// Workflow file: YAML, JSON, Python or TypeScript; `-` reads standard input. If there is no such file, a deployed workflow:
    /// NAMESPACE/NAME for its latest release, or NAMESPACE/NAME:VERSION. NAME is enough if only one namespace has it
    #[arg(value_name = "FILE|-|NAMESPACE/NAME[:VERSION]")]
    pub(crate) file: String,
    /// Input of the workflow: JSON, `@FILE`, or `-` for standard input [default: {}]
    #[arg(long, value_name = "JSON|@FILE|-")]
    pub(crate) input: Option<String>,
    /// Site that runs the job [default: the site that the workflow names, else the site of the endpoint, or another
    /// site if only that one has a suitable robot]
    #[arg(long)]
    pub(crate) site: Option<String>,
    /// Tag that the robot must have; can be repeated
    #[arg(long = "tag")]
    pub(crate) tags: Vec<String>,
    /// Priority: 0 to 20, or low (5), normal (10), high (15), critical (20); higher runs first [default: the priority
    /// of the workflow, else 10]
    #[arg(long, value_parser = parse_priority)]
    pub(crate) priority: Option<u32>,
    /// Submit only once: a repeated command with the same key returns the same job
    #[arg(long, value_name = "KEY", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) idempotency_key: Option<String>,
    /// Queue of the job at the site of the endpoint [default: the default queue]
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    pub(crate) queue: Option<String>,
    /// Unique name of the job in its queue
    #[arg(long, requires = "queue", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) reference: Option<String>,
    /// Start the job not before this time, such as 2026-12-24T18:00:00+01:00, or after a delay, such as 2h
    #[arg(long, value_parser = parse_moment, value_name = "TIME|DURATION")]
    pub(crate) not_before: Option<u64>,
    /// Time until which the job must have ended; after it, the job is stopped
    #[arg(long, value_parser = parse_moment, value_name = "TIME|DURATION")]
    pub(crate) deadline: Option<u64>,
    /// Wait until the job ends, then print its output; exit code 1 if the job did not complete
    #[arg(long)]
    pub(crate) wait: bool,
    /// Stop waiting after this time, such as 30s or 5m, with exit code 4; the job continues
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) timeout: Option<Duration>,
    /// Print every change of the job until it ends
    #[arg(long)]
    pub(crate) watch: bool,
    /// Also print changes of the job's tasks while waiting or watching
    #[arg(short, long)]
    pub(crate) verbose: bool,
}

/// Flags of `run`.
#[derive(Args, Debug)]
pub(crate) struct RunFlags {
    /// Workflow file: YAML, JSON, Python or TypeScript; `-` reads standard input
    #[arg(value_name = "FILE|-")]
    pub(crate) file: String,
    /// Input of the workflow: JSON, `@FILE`, or `-` for standard input [default: {}]
    #[arg(long, value_name = "JSON|@FILE|-")]
    pub(crate) input: Option<String>,
    /// Print changes of tasks and the output of their processes
    #[arg(short, long)]
    pub(crate) verbose: bool,
    /// Folder for the files of the job, such as screenshots [default: a new temporary folder]
    #[arg(long, value_name = "DIR")]
    pub(crate) files: Option<std::path::PathBuf>,
    /// File of a connector that the workflow calls; can be repeated
    #[arg(long = "connector", value_name = "FILE")]
    pub(crate) connectors: Vec<String>,
}

/// Flags of `validate`.
#[derive(Args, Debug)]
pub(crate) struct ValidateFlags {
    /// Workflow files in YAML, JSON, Python or TypeScript, or folders with such files; `-` reads standard input
    #[arg(required = true, value_name = "FILE")]
    pub(crate) files: Vec<String>,
}

/// Flags of `mcp`.
#[derive(Args, Debug)]
pub(crate) struct McpFlags {
    /// Also allow this action, such as job.submit or job.*; can be repeated [default: the assistant only reads]
    #[arg(long, value_name = "ACTION", value_delimiter = ',')]
    pub(crate) allow: Vec<String>,
}

/// Flags of `explain`.
#[derive(Args, Debug)]
pub(crate) struct ExplainFlags {
    /// Workflow file: JSON, YAML, Python or TypeScript; `-` reads standard input
    #[arg(value_name = "FILE|-")]
    pub(crate) file: String,
    /// Print the graph of the tasks as an SVG image
    #[arg(long)]
    pub(crate) svg: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_line_definition_is_valid() {
        Cli::command().debug_assert();
    }

    #[test]
    fn global_flags_work_before_and_after_the_command() {
        for line in [
            ["fleetctl", "--endpoint", "a:1", "-o", "json", "job", "list"],
            ["fleetctl", "job", "list", "-o", "json", "--endpoint", "a:1"],
            ["fleetctl", "job", "--endpoint", "a:1", "list", "-o", "json"],
        ] {
            let cli = Cli::try_parse_from(line).unwrap();
            assert_eq!((cli.global.endpoints, cli.global.output), (vec!["a:1".to_owned()], Format::Json));
        }
        let twice = Cli::try_parse_from(["fleetctl", "status", "--endpoint", "a:1", "--endpoint", "b:2"]).unwrap();
        assert_eq!(twice.global.endpoints, ["a:1", "b:2"]);
    }
}
