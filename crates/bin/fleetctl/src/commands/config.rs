//! `config`: shows, compares, checks and reloads the configuration of nodes.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use clap::Subcommand;
use fleet_core::{Error, ErrorKind};
use fleet_operations::diagnostics;
use fleet_operations::diagnostics::views::{Config, ConfigChanges, ConfigDiff, ConfigVariant};
use fleet_operations::input::Text;
use fleet_operations::output::document;
use serde_json::Value;

use crate::error::Failure;
use crate::render::{self, Format};
use crate::session::Session;

/// Commands of `config`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show the settings with which a node runs, and their origins; secrets are hidden
    #[command(after_help = "Examples:\n  fleetctl config show\n  fleetctl config show log --node robot-7")]
    Show {
        /// Show only this key or section
        key: Option<String>,
        /// Name or id of the node [default: the node at the endpoint]
        #[arg(long)]
        node: Option<String>,
        /// Site of the node [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
    },
    /// Compare the settings of nodes with each other and with their files
    #[command(after_help = "Examples:\n  fleetctl config diff\n  fleetctl config diff robot-7 robot-8")]
    Diff {
        /// Names or ids of the nodes [default: all nodes of the site]
        #[arg(value_name = "NODE")]
        nodes: Vec<String>,
        /// Site of the nodes [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
    },
    /// List all errors in a configuration file, without a fleet; exit code 2 if there is one
    #[command(after_help = "Example:\n  FLEET_ENV=production fleetctl config lint /etc/fleet/fleetd.yaml")]
    Lint {
        /// Configuration file, or a directory with such files [default: /etc/fleet/fleetd.yaml]
        file: Option<PathBuf>,
    },
    /// Apply changed configuration files without a restart; exit code 1 if a node could not
    #[command(after_help = "Examples:\n  fleetctl config reload\n  fleetctl config reload --node robot-7")]
    Reload {
        /// Name or id of the node [default: all nodes of the site]
        #[arg(long)]
        node: Option<String>,
        /// Site of the nodes [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
    },
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Show { key, node, site } => {
            let shown = diagnostics::Shown { node: Text(node.unwrap_or_default()) };
            Ok(show(session.format, session.run(diagnostics::SHOW, site.as_deref(), shown).await?, key.as_deref())?)
        }
        Command::Diff { nodes, site } => {
            let diff = session.run(diagnostics::DIFF, site.as_deref(), diagnostics::Compared { node: nodes }).await?;
            let text = || format!("{}\n\n{}", differences(&diff).trim_end(), changes(&diff.nodes, "needs a reload"));
            Ok(render::data(session.format, &diff, text)?)
        }
        Command::Reload { node, site } => {
            let which = diagnostics::Reloaded { node: Text(node.unwrap_or_default()) };
            let reloaded = session.run(diagnostics::RELOAD, site.as_deref(), which).await?;
            render::data(session.format, &reloaded, || changes(&reloaded.nodes, "applied"))?;
            if reloaded.nodes.iter().all(|node| node.problems.is_empty() && node.error.is_none()) {
                return Ok(());
            }
            render::say("Nodes with errors keep their settings. Correct the errors, then reload again.");
            Err(Failure::Printed(ErrorKind::FailedPrecondition))
        }
        Command::Lint { file } => lint(file.as_deref(), session.format),
    }
}

/// Runs `fleetd config lint`: only that program knows all settings.
pub(crate) fn lint(file: Option<&Path>, format: Format) -> Result<(), Failure> {
    let name = format!("fleetd{}", std::env::consts::EXE_SUFFIX);
    let beside = std::env::current_exe().ok().map(|own| own.with_file_name(&name)).filter(|path| path.exists());
    let mut command = std::process::Command::new(beside.unwrap_or_else(|| name.into()));
    command.args(["config", "lint"]).args((format != Format::Table).then_some("--json")).arg("--").args(file);
    let output = command.stdin(Stdio::null()).stderr(Stdio::inherit()).output().map_err(|source| {
        Error::new(ErrorKind::FailedPrecondition, "run `fleetd config lint`")
            .with_source(source)
            .with_next_step("Install fleetd beside fleetctl or in PATH. It need not run.")
    })?;
    render::data(format, &document(&output.stdout), || String::from_utf8_lossy(&output.stdout).into_owned())?;
    if output.status.success() { Ok(()) } else { Err(Failure::Printed(ErrorKind::InvalidInput)) }
}

fn show(format: Format, mut config: Config, key: Option<&str>) -> Result<(), Error> {
    if let Some(key) = key {
        config.settings.retain(|entry| entry.key == key || entry.key.starts_with(&format!("{key}.")));
        if config.settings.is_empty() {
            return Err(Error::new(ErrorKind::NotFound, format!("setting `{key}` does not exist"))
                .with_next_step("Run `fleetctl config show` for all keys."));
        }
    }
    render::data(format, &config, || {
        let rows = config.settings.iter().map(|entry| {
            let change = if entry.reloadable { "reload" } else { "restart" };
            vec![entry.key.clone(), plain(&entry.value), change.to_owned(), entry.origin.clone()]
        });
        render::wrapped(&["KEY", "VALUE", "CHANGE BY", "ORIGIN"], rows)
    })?;
    if format == Format::Table {
        config.warnings.iter().for_each(|warning| render::say(&format!("warning: {}", render::one_line(warning))));
        if config.pending.has_changed_files() {
            render::say("The files of this node have changed. Run `fleetctl config diff`.");
        }
    }
    Ok(())
}

fn differences(diff: &ConfigDiff) -> String {
    if diff.differences.is_empty() {
        return "The responding nodes have the same settings, except for their names and addresses.".to_owned();
    }
    let rows = diff.differences.iter().flat_map(|difference| {
        let note = if difference.must_be_equal { "must be equal" } else { "" };
        let row = move |variant: &ConfigVariant| {
            vec![difference.key.clone(), plain(&variant.value), variant.nodes.join(", "), note.to_owned()]
        };
        difference.variants.iter().map(row)
    });
    render::wrapped(&["KEY", "VALUE", "NODES", "NOTE"], rows)
}

/// The changes in the files of `nodes`. `reloadable` is the state of those that need no restart.
fn changes(nodes: &[ConfigChanges], reloadable: &str) -> String {
    let mut rows = Vec::new();
    for node in nodes {
        let mut add = |state: &str, detail: String| rows.push(vec![node.node.clone(), state.to_owned(), detail]);
        if let Some(error) = &node.error {
            add("no response", error.clone());
        } else if !node.has_changed_files() {
            add("unchanged", "it runs with the settings in its files".to_owned());
        }
        node.problems.iter().for_each(|problem| add("invalid file", problem.clone()));
        for change in &node.changes {
            let state = if change.reloadable { reloadable } else { "needs a restart" };
            add(state, format!("{}: {} -> {}", change.key, plain(&change.from), plain(&change.to)));
        }
    }
    render::wrapped(&["NODE", "STATE", "DETAIL"], rows)
}

/// A JSON value; a text has no quotes.
fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
