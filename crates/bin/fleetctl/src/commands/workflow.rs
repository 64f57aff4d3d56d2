//! `workflow`: manages the named workflows in the fleet's catalog.

pub(super) mod converting;
mod getting;
mod importing;
mod short_name;

use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use fleet_core::{Error, ErrorKind};
use fleet_operations::schedules::{self, Preview, Settings};
use fleet_operations::submission::Source;
use fleet_operations::workflow_names::without_version;
use fleet_operations::workflows::views::{DeployedWorkflow, DeployedWorkflows};
use fleet_operations::workflows::{self, Deployment, List, Which};
use serde_json::Value;

use crate::code::project::workflow_files;
use crate::code::{CodeFile, read_one_workflow, read_workflows};
use crate::commands::schedule::{create_or_change, described};
use crate::commands::validate::{line, warn};
use crate::error::{Failure, invalid};
use crate::input::{STDIN, read_archive};
use crate::session::Session;
use crate::{interruption, render};

use importing::{Conflict, resolve};

/// Maximum size of the files in one request. Larger deployments take several requests.
const DEPLOYMENT_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Maximum number of files in one request.
const DEPLOYMENT_FILES_MAX: usize = 500;

/// Commands of `workflow`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Deploy workflow files, so that they can be submitted by name
    ///
    /// If a workflow has a `schedule`, this also creates or updates its schedule.
    Deploy {
        /// Workflow files in YAML, JSON, Python or TypeScript, or folders with such files; `-` reads standard input
        #[arg(required = true, value_name = "FILE")]
        files: Vec<String>,
        /// What starts the workflows
        #[command(flatten)]
        start: Start,
    },
    /// List deployed workflows, the highest version first
    List {
        /// Only workflows of this namespace [default: all namespaces]
        #[arg(long)]
        namespace: Option<String>,
    },
    /// Print the file of a deployed workflow
    Get {
        /// Name of the workflow; without VERSION, the latest release
        #[arg(value_name = "NAMESPACE/NAME[:VERSION]")]
        workflow: String,
        /// Print this source file of a workflow that is written as code
        #[arg(long, value_name = "PATH")]
        source: Option<String>,
    },
    /// Delete a version of a workflow; jobs that run it continue
    Delete {
        /// Name and version of the workflow
        #[arg(value_name = "NAMESPACE/NAME:VERSION")]
        workflow: String,
    },
    /// Write a CasareRPA or Demon file as a standard workflow; needs no fleet
    Convert(converting::Flags),
    /// Export all deployed workflows to one file, for `import`
    Export {
        /// File to write; `-` writes to standard output
        #[arg(default_value = STDIN, value_name = "FILE")]
        file: String,
    },
    /// Deploy all workflows of a file that `export` wrote
    Import {
        /// File to read; `-` reads standard input
        #[arg(value_name = "FILE")]
        file: String,
        /// If the fleet has another workflow with the same name and version: deploy the imported one as the next version,
        /// skip it, or deploy it under another name [default: import nothing]
        #[arg(long, value_enum, value_name = "ACTION")]
        on_conflict: Option<Conflict>,
    },
}

/// What starts deployed workflows, in addition to `submit`.
#[derive(Debug, Args)]
pub(crate) struct Start {
    /// Start jobs manually, or by a schedule with the name of the workflow [default: by the `schedule` of the workflow]
    #[arg(long, value_parser = ["manual", "schedule"], requires_if("schedule", "cron"))]
    trigger: Option<String>,
    /// Cron expression of the schedule, such as `0 9 * * *`
    #[arg(long, requires = "trigger", value_name = "EXPRESSION")]
    cron: Option<String>,
    /// Time zone of the cron expression, such as Europe/Berlin [default: the site's `schedules.zone`]
    #[arg(long, requires = "cron", value_name = "ZONE")]
    timezone: Option<String>,
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Deploy { files, start } => {
            let files = workflow_files(&files)?;
            let mut read = Vec::new();
            for file in &files {
                read.extend(read_workflows(file).await?.into_iter().map(|bytes| (file.as_str(), bytes)));
            }
            check(&read)?;
            start.check_manual(&read)?;
            let plan = start.plan(session).await?;
            let has_siblings = read.len() > files.len();
            let files: Vec<Vec<u8>> = read.into_iter().map(|(_, bytes)| bytes).collect();
            let mut deployed = deploy(session, files.clone())
                .await
                .map_err(|error| if has_siblings { suggest_selection(error) } else { error })?;
            // These schedules get the new version below.
            for one in deployed.workflows.iter_mut().filter(|_| plan.is_some()) {
                one.pinned_schedules.retain(|name| name != without_version(&one.workflow));
            }
            print_deployed(session, &deployed)?;
            match plan {
                Some(plan) => schedule(session, &plan, &deployed.workflows, files).await,
                None => Ok(()),
            }
        }
        Command::List { namespace } => list(session, namespace.unwrap_or_default()).await,
        Command::Get { workflow, source } => {
            let found = session.run(workflows::GET, None, parse_name(&workflow)?).await?;
            Ok(getting::print(session.format, &found, source.as_deref())?)
        }
        Command::Delete { workflow } => delete(session, &workflow).await,
        Command::Convert(flags) => converting::run(&flags, session.format),
        Command::Export { file } => export(session, &file).await,
        Command::Import { file, on_conflict } => import(session, &file, on_conflict).await,
    }
}

/// Advice for a file with several workflows. Each has the whole source, so a change of one conflicts with the others.
fn suggest_selection(error: Error) -> Error {
    if error.kind != ErrorKind::Conflict {
        return error;
    }

    let advice = "If a file has several workflows, raise the versions of all, or deploy one of them with `FILE:NAME`.";
    let next_step = error.next_step.as_ref().map_or_else(|| advice.to_owned(), |first| format!("{first} {advice}"));
    error.with_next_step(next_step)
}

/// Reads `namespace/name[:version]`.
fn parse_name(text: &str) -> Result<Which, Error> {
    let refused = || invalid(format!("`{text}` is not NAMESPACE/NAME or NAMESPACE/NAME:VERSION"));
    let (namespace, rest) = text.split_once('/').ok_or_else(refused)?;
    let (name, version) = rest.split_once(':').unwrap_or((rest, ""));
    let is_part = |part: &str| !part.is_empty() && !part.contains(['/', ':']);
    if !is_part(namespace) || !is_part(name) || rest.ends_with(':') || version.contains(['/', ':']) {
        return Err(refused());
    }
    Ok(Which { namespace: namespace.to_owned(), name: name.to_owned(), version: version.to_owned() })
}

/// The workflow file `given`, or the name of a deployed workflow if there is no such file. Prints the warnings about a file.
pub(crate) async fn file_or_name(session: &Session, given: &str) -> Result<Source, Error> {
    let is_file = given == STDIN || Path::new(given).exists() || CodeFile::of(given).is_some();
    if !is_file && parse_name(given).is_ok() {
        return Ok(Source::deployed(given.to_owned()));
    }
    if !is_file && short_name::is_one(given) {
        return Ok(Source::deployed(Box::pin(short_name::complete(session, given)).await?));
    }
    let file = read_one_workflow(given).await?;
    // The site reports errors, because it may have another version.
    if let Ok(parsed) = fleet_workflow::parse(&file) {
        warn(given, &parsed.notes);
    }
    Ok(Source { bytes: Some(file), ..Source::default() })
}

/// The file of the deployed workflow `name`. This is part of new work, so it also waits for a node that restarts.
pub(crate) async fn deployed_file(session: &Session, name: &str) -> Result<Vec<u8>, Error> {
    let found = session.call(workflows::GET.call(session.calls_at(None, true)?, parse_name(name)?)).await?;
    Ok(found.file.unwrap_or_default().into_bytes())
}

/// The workflow `given` as the input of an operation at `site`. Another site gets the file that this one has under the name.
pub(crate) async fn source_of(session: &Session, given: Option<&str>, site: Option<&str>) -> Result<Source, Error> {
    let Some(given) = given else { return Ok(Source::default()) };
    let source = file_or_name(session, given).await?;
    let Some(name) = source.name() else { return Ok(source) };
    // This also waits for a node that restarts, which not every operation does.
    let file = deployed_file(session, name).await?;
    Ok(if site.is_some() { Source { bytes: Some(file), ..Source::default() } } else { source })
}

impl Start {
    /// Refuses `--trigger manual` for a workflow with a `schedule`, which would start its jobs anyway.
    fn check_manual(&self, files: &[(&str, Vec<u8>)]) -> Result<(), Error> {
        if self.trigger.as_deref() != Some("manual") {
            return Ok(());
        }
        let is_scheduled =
            |file: &[u8]| fleet_import::parse_without_advice(file).is_ok_and(|one| one.workflow.schedule.is_some());
        match files.iter().find(|(_, file)| is_scheduled(file)) {
            Some((name, _)) => Err(invalid(format!("`--trigger manual` does not fit {name}: it has a `schedule`"))
                .with_next_step("Remove the `schedule` from the workflow, or omit `--trigger`.")),
            None => Ok(()),
        }
    }

    /// The settings of the schedules, if there are any. The fleet has checked them.
    async fn plan(self, session: &Session) -> Result<Option<Settings>, Error> {
        let Some(cron) = self.cron else { return Ok(None) };
        if self.trigger.as_deref() != Some("schedule") {
            return Err(invalid("`--cron` needs `--trigger schedule`"));
        }
        let plan = Settings { cron: Some(cron), zone: self.timezone, ..Settings::default() };
        session
            .run(schedules::PREVIEW, None, Preview { settings: plan.clone(), count: 1, ..Preview::default() })
            .await?;
        Ok(Some(plan))
    }
}

/// Creates or changes schedules with the names of the `deployed` workflows. `files` are theirs.
async fn schedule(
    session: &Session,
    plan: &Settings,
    deployed: &[DeployedWorkflow],
    files: Vec<Vec<u8>>,
) -> Result<(), Failure> {
    for (one, workflow) in deployed.iter().zip(files) {
        let name = without_version(&one.workflow);
        let source = Source { bytes: Some(workflow), ..Source::default() };
        render::say(&described(&create_or_change(session, name, source, plan.clone()).await?));
    }
    Ok(())
}

/// Fails if any file is invalid, after printing the problems of all files.
fn check(files: &[(&str, Vec<u8>)]) -> Result<(), Failure> {
    // Errors of a schedule are left to the node, which checks all of its settings.
    let is_warning = |problem: &fleet_workflow::Problem| problem.severity == fleet_workflow::Severity::Warning;
    let mut bad = false;
    for (file, bytes) in files {
        let problems = match fleet_import::convert(bytes) {
            Some(converted) => converted.map(|converted| converted.warnings),
            None => fleet_workflow::parse(bytes).map(|parsed| {
                let schedule = fleet_import::schedule_problem(bytes, &parsed.workflow);
                parsed.notes.into_iter().chain(schedule).filter(is_warning).collect()
            }),
        };
        bad |= problems.is_err();
        problems.unwrap_or_else(|errors| errors).iter().for_each(|problem| render::say(&line(file, problem)));
    }
    if bad { Err(Failure::Printed(ErrorKind::InvalidInput)) } else { Ok(()) }
}

/// Deploys `files` in as many requests as needed.
async fn deploy(session: &Session, files: Vec<Vec<u8>>) -> Result<DeployedWorkflows, Error> {
    let mut deployed = Vec::new();
    let mut piece: Vec<String> = Vec::new();
    let mut files = files.into_iter().peekable();
    while let Some(file) = files.next() {
        piece.push(String::from_utf8(file).map_err(|source| invalid("a workflow is not UTF-8").with_source(source))?);
        let bytes: usize = piece.iter().map(String::len).sum();
        let is_full = files.peek().is_none_or(|next| bytes + next.len() > DEPLOYMENT_BYTES_MAX);
        if is_full || piece.len() >= DEPLOYMENT_FILES_MAX {
            let count = deployed.len();
            interruption::advise(format!("{count} workflows were deployed. Check `fleetctl workflow list`."))?;
            let deployment = Deployment { files: std::mem::take(&mut piece) };
            deployed.extend(session.run(workflows::DEPLOY, None, deployment).await?.workflows);
        }
    }
    Ok(DeployedWorkflows { workflows: deployed })
}

fn print_deployed(session: &Session, all: &DeployedWorkflows) -> Result<(), Failure> {
    let deployed = &all.workflows;
    render::data(session.format, all, || {
        let line = |one: &DeployedWorkflow| {
            let note = if one.new { "" } else { " (already deployed)" };
            render::one_line(&format!("{}{note}", one.workflow))
        };
        deployed.iter().map(line).collect::<Vec<_>>().join("\n")
    })?;
    for one in deployed {
        if let Some(change) = one.schedule.as_ref().filter(|change| *change != "unchanged") {
            render::say(&render::one_line(&format!("Schedule of {}: {change}.", one.workflow)));
        }
        for mut change in one.start.iter().cloned() {
            // Without a terminal, the messages usually end up in a log.
            let hides_secret = !io::stderr().is_terminal() && change.secret.take().is_some();
            render::say(&render::one_line(&change.to_string()));
            if hides_secret && session.format == render::Format::Table {
                render::say("A new secret is shown only at a terminal or with `-o json`.");
                render::say("Give the webhook your own secret with `fleetctl trigger set`.");
            }
        }
        for warning in &one.warnings {
            render::say(&render::one_line(&format!("Warning: {warning}.")));
        }
        if !one.pinned_schedules.is_empty() {
            let (workflow, names) = (&one.workflow, one.pinned_schedules.join(", "));
            render::say(&render::one_line(&format!(
                "These schedules or triggers keep a version before {workflow}: {names}."
            )));
            render::say("Run `fleetctl schedule set NAME --follow-latest` to let one follow the latest release.");
            render::say("A form or webhook among them stays open until its trigger is deleted.");
        }
    }
    let errors: Vec<String> = deployed
        .iter()
        .flat_map(|one| one.schedule_error.iter().chain(&one.start_error).map(|why| format!("{}: {why}", one.workflow)))
        .collect();
    if errors.is_empty() {
        return Ok(());
    }
    let (kind, missing) = match deployed.iter().any(|one| one.start_error.is_some()) {
        true => (ErrorKind::FailedPrecondition, "starts"),
        false => (ErrorKind::Unavailable, "schedules"),
    };
    let error = Error::new(kind, format!("the workflows are deployed, but not all {missing}: {}", errors.join("; ")));
    Err(error.with_next_step("Deploy the same files again after you have removed the cause.").into())
}

async fn list(session: &Session, namespace: String) -> Result<(), Failure> {
    let all = session.run(workflows::LIST, None, List { namespace, with_files: false }).await?;
    render::data(session.format, &all, || {
        let rows = all.workflows.iter().map(|one| {
            let deployed = one.deployed_at.clone().unwrap_or_default();
            let name = format!("{}/{}", one.namespace, one.name);
            let by = one.deployed_by.clone().unwrap_or_default() + if one.trusted { "" } else { " (untrusted)" };
            vec![name, one.version.clone(), one.bytes.to_string(), deployed, by]
        });
        render::table(&["WORKFLOW", "VERSION", "BYTES", "DEPLOYED", "BY"], rows)
    })?;
    Ok(())
}

async fn delete(session: &Session, workflow: &str) -> Result<(), Failure> {
    let which = parse_name(workflow)?;
    if which.version.is_empty() {
        let error = invalid(format!("`{workflow}` has no version; only single versions can be deleted"));
        return Err(error.with_next_step("Run `fleetctl workflow list` for the versions.").into());
    }
    render::data(session.format, &session.run(workflows::DELETE, None, which).await?, String::new)?;
    render::say(&format!("Deleted {workflow}. Jobs that run it continue."));
    Ok(())
}

async fn export(session: &Session, file: &str) -> Result<(), Failure> {
    let all = session.run(workflows::LIST, None, List { namespace: String::new(), with_files: true }).await?;
    let text = format!("{}\n", render::json(&all)?);
    if file == STDIN {
        render::line(&text)?;
    } else {
        write(Path::new(file), &text)?;
    }
    render::say(&format!("Exported {} workflows.", all.workflows.len()));
    Ok(())
}

/// Writes `text` to `file` atomically.
fn write(file: &Path, text: &str) -> Result<(), Error> {
    let part = part_of(file);
    let written = std::fs::File::create(&part)
        .and_then(|mut open| open.write_all(text.as_bytes()).and_then(|()| open.sync_all()))
        .and_then(|()| fleet_os::disk::rename(&part, file));
    written.map_err(|source| not_written(file, source))
}

/// The name of `file` until it is complete.
pub(crate) fn part_of(file: &Path) -> PathBuf {
    let mut name = file.file_name().unwrap_or_default().to_owned();
    name.push(".part");
    file.with_file_name(name)
}

/// The error for a `file` that cannot be written.
pub(crate) fn not_written(file: &Path, source: io::Error) -> Error {
    Error::new(ErrorKind::FailedPrecondition, format!("write {}", file.display())).with_source(source)
}

async fn import(session: &Session, file: &str, on_conflict: Option<Conflict>) -> Result<(), Failure> {
    let bytes = read_archive(file)?;
    let refused = |why: &str| invalid(format!("{file} was not written by `fleetctl workflow export`: {why}"));
    let archive: Value =
        serde_json::from_slice(&bytes).map_err(|source| refused("it is not JSON").with_source(source))?;
    let rows = archive["workflows"].as_array().ok_or_else(|| refused("it has no `workflows` list"))?;
    let mut files = Vec::with_capacity(rows.len());
    for (position, row) in (1..).zip(rows) {
        let text = row["file"].as_str().ok_or_else(|| refused(&format!("entry {position} has no `file` text")))?;
        let name = row["workflow"].as_str().unwrap_or("unnamed entry");
        files.push((format!("{file}: {name}"), text.as_bytes().to_vec()));
    }
    let named: Vec<(&str, Vec<u8>)> = files.iter().map(|(name, bytes)| (name.as_str(), bytes.clone())).collect();
    check(&named)?;
    let mut files: Vec<Vec<u8>> = files.into_iter().map(|(_, bytes)| bytes).collect();
    if let Some(action) = on_conflict {
        let deployed = session.run(workflows::LIST, None, List::default()).await?.workflows;
        let resolved = resolve(files, &deployed, action)?;
        resolved.notes.iter().for_each(|note| render::say(&render::one_line(note)));
        files = resolved.files;
    }
    let deployed = deploy(session, files).await?;
    print_deployed(session, &deployed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_in_a_workflow_name_is_optional() {
        let name = |namespace: &str, name: &str, version: &str| Which {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            version: version.to_owned(),
        };
        assert_eq!(parse_name("a/b").unwrap(), name("a", "b", ""));
        assert_eq!(parse_name("a/b:1.0.0-rc.1+x").unwrap(), name("a", "b", "1.0.0-rc.1+x"));
        for text in ["", "a", "a/", "/b", "a/b:", "a/b/c", "a/b:1:2", "a:b/c", "a/:1"] {
            assert_eq!(parse_name(text).unwrap_err().kind, ErrorKind::InvalidInput, "{text}");
        }
    }
}
