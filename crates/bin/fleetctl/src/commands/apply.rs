//! `apply`: makes sites match the files in a folder.

pub(super) mod files;

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use fleet_core::{Error, ErrorKind};
use fleet_operations::workflows::folders::views::FolderReport;
use fleet_operations::workflows::folders::{Application, Plan, secret_variable};

use super::confirm;
use crate::error::{Failure, invalid};
use crate::render::{self, Format};
use crate::session::Session;
use crate::{interruption, progress};

/// Flags of `apply`.
#[derive(Args, Debug)]
pub(crate) struct Flags {
    /// Folder with a fleet.yaml
    folder: PathBuf,
    /// Only show the plan
    #[arg(long)]
    dry_run: bool,
    /// Only show the plan, and exit with 1 if it has changes
    #[arg(long)]
    check: bool,
    /// Delete the objects that this folder has created and no longer declares
    #[arg(long)]
    prune: bool,
    /// Prune even if nothing remains of all that this folder has created
    #[arg(long)]
    prune_all: bool,
    /// Also change objects that another folder has created; no folder prunes them afterwards
    #[arg(long)]
    take_over: bool,
    /// Names or patterns of sites, such as 'plant-*' [default: the site of the endpoint]
    #[arg(long, value_name = "PATTERN", value_delimiter = ',')]
    site: Vec<String>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(crate) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let Flags { folder, dry_run, check, prune, prune_all, take_over, site, yes } = flags;
    let folder = files::read(&folder).await?;
    let application =
        Application { folder, sites: site, prune, prune_all, take_over, secrets: secrets()?, fingerprint: None };
    let mut plan = session.call(Plan::prepare(&session.calls_at(None, true)?, &application)).await?;

    let planned = plan.report();
    let count = planned.changes.iter().filter(|change| change.action.is_change()).count();
    if dry_run || check || planned.check_accepted().is_err() {
        render::data(session.format, &planned, || text(&planned))?;
        planned.check_accepted()?;
        planned.check_reached()?;
        return if check && count > 0 { Err(Failure::Printed(ErrorKind::Conflict)) } else { Ok(()) };
    }

    match session.format {
        Format::Table => render::line(&text(&planned))?,
        _ => render::say(&text(&planned)),
    }
    confirm(yes || count == 0, "Make these changes?")?;
    if !yes && count > 0 && super::is_interactive() {
        // Others may have changed the sites while the question waited.
        plan = session.call(Plan::prepare(&session.calls_at(None, true)?, &application)).await?;
        plan.check_shown(&planned.fingerprint)
            .map_err(|error| error.with_next_step("Run the same command again to see the new plan."))?;
    }
    interruption::advise("Run the same command again to make the remaining changes.".to_owned())?;
    let executed = progress::during("applying the folder", plan.execute()).await;

    let mut report = plan.report();
    render::data(session.format, &report, String::new)?;
    report.warnings.retain(|warning| !planned.warnings.contains(warning));
    render::warn(&report.warnings);
    executed?;
    render::say(if count == 0 { "Nothing to change." } else { "Made all changes." });
    Ok(())
}

/// The secrets of webhooks, by the names of their environment variables.
fn secrets() -> Result<BTreeMap<String, String>, Error> {
    let all = std::env::vars_os().map(|(name, value)| (name.to_string_lossy().into_owned(), value));
    all.filter(|(name, _)| name.starts_with(&secret_variable("")))
        .map(|(name, value)| match value.into_string() {
            Ok(secret) if !secret.is_empty() => Ok((name, secret)),
            _ => Err(invalid(format!("{name} is empty or not UTF-8"))),
        })
        .collect()
}

fn text(report: &FolderReport) -> String {
    let mut lines = Vec::new();
    for change in report.changes.iter().filter(|change| change.is_notable()) {
        let object = if report.sites.len() > 1 { change.place() } else { change.object.to_string() };
        lines.push(format!("{:<10}{}", change.action.as_str(), render::one_line(&object)));
        let details = change.fields.iter().map(ToString::to_string).chain(change.note.clone());
        lines.extend(details.map(|detail| format!("{:<12}{}", "", render::one_line(&detail))));
    }
    lines.extend(report.unused_secrets.iter().map(|name| format!("Warning: no trigger uses {name}.")));
    lines.extend(report.warnings.iter().map(|warning| format!("Warning: {warning}.")));
    for site in &report.sites {
        lines.extend(
            site.error.as_ref().map(|error| render::one_line(&format!("Site {} was not reached: {error}", site.name))),
        );
    }

    let sites = match report.sites.as_slice() {
        [only] => format!("site {}", only.name),
        all => format!("{} sites", all.len()),
    };
    lines.push(format!("Plan of folder {} for {sites}: {}.", report.folder, report.summary()));
    lines.join("\n")
}
