//! `contracts`: the schemas of what Fleet emits, and versions of the users' own schemas.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand, ValueEnum};
use fleet_contracts::bundle;
use fleet_core::{Error, ErrorKind};
use fleet_operations::Nothing;
use fleet_operations::input::Text;
use fleet_operations::schemas::views::{Contract, EnvelopeError, EnvelopeVerdict};
use fleet_operations::schemas::{self, Publication, Which};
use serde::Serialize;

use crate::error::{Failure, invalid};
use crate::input::{STDIN, read_strict_json, read_whole_json};
use crate::render::{self, Format, minute};
use crate::session::Session;

/// Most bytes of a file with an envelope or a schema.
const FILE_BYTES_MAX: usize = 16 << 20;

const EXAMPLES: &str = "\
`bundle` and `validate-envelope` need no fleet.

Examples:
  fleetctl contracts bundle --format json
  fleetctl contracts validate-envelope result.json
  fleetctl contracts publish --name order --version 1.1.0 --json-schema order.json";

/// Flags of `contracts`.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Flags {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    #[command(flatten)]
    Local(Local),
    #[command(flatten)]
    Published(Published),
}

/// The commands that need no fleet.
#[derive(Debug, Subcommand)]
pub(crate) enum Local {
    /// Print the JSON Schemas of the events and envelopes that Fleet emits
    Bundle {
        /// All schemas, or only their names
        #[arg(long, value_enum, default_value_t = Detail::Summary)]
        format: Detail,
        /// Accepted for scripts of Demon; Fleet has no WebAssembly interfaces
        #[arg(long, hide = true)]
        include_wit: bool,
    },
    /// Check result envelopes against their schema
    ValidateEnvelope(Envelopes),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Detail {
    Summary,
    Json,
}

#[derive(Args, Debug)]
#[group(required = true, multiple = false)]
pub(crate) struct Envelopes {
    /// JSON file with an envelope
    file: Option<String>,
    /// Read the envelope from standard input
    #[arg(long)]
    stdin: bool,
    /// Check every `result.json` in this directory and below it
    #[arg(long, value_name = "DIRECTORY")]
    bulk: Option<PathBuf>,
}

/// The commands about the contracts of a site.
#[derive(Debug, Subcommand)]
pub(crate) enum Published {
    /// Publish a version of a schema, and report its breaking changes
    #[command(disable_version_flag = true)]
    Publish {
        /// Name of the contract
        #[arg(long)]
        name: String,
        /// The version, such as 1.2.0
        #[arg(long)]
        version: String,
        /// File with the JSON Schema; `-` is standard input
        #[arg(long, value_name = "FILE")]
        json_schema: String,
        /// What it describes
        #[arg(long)]
        description: Option<String>,
        /// Accept a breaking change although the version does not announce one
        #[arg(long)]
        force: bool,
        /// Only compare it with the version before it
        #[arg(long)]
        dry_run: bool,
    },
    /// List the published contracts
    List,
    /// Print the schema of a published contract
    #[command(disable_version_flag = true)]
    Get {
        /// Name of the contract
        name: String,
        /// The version
        #[arg(default_value = "latest")]
        version: String,
    },
    /// Delete a version of a published contract
    #[command(disable_version_flag = true)]
    Delete {
        /// Name of the contract
        name: String,
        /// The version
        version: String,
    },
}

pub(crate) fn run_local(command: &Local, format: Format) -> Result<(), Failure> {
    match command {
        Local::Bundle { format: detail, include_wit } => {
            if *include_wit {
                render::say("notice: Fleet has no WebAssembly interfaces, so `wit` is empty");
            }
            let format = if *detail == Detail::Json && format == Format::Table { Format::Json } else { format };
            let rows = bundle::schemas().iter().map(|(file, schema)| {
                vec![file.clone(), schema["description"].as_str().unwrap_or_default().to_owned()]
            });
            Ok(render::data(format, &bundle::bundle(), || render::wrapped(&["SCHEMA", "DESCRIPTION"], rows))?)
        }
        Local::ValidateEnvelope(envelopes) => validate(envelopes, format),
    }
}

/// The verdict about one file.
#[derive(Serialize)]
struct Checked {
    name: String,
    #[serde(flatten)]
    verdict: EnvelopeVerdict,
}

#[derive(Serialize)]
struct Results {
    results: Vec<Checked>,
}

/// Adds the files called `result.json` in `folder` and below it. Links to folders are not followed.
fn find_results(folder: &Path, found: &mut Vec<String>) -> Result<(), Error> {
    let failed =
        |source| Error::unreadable(format!("read the directory {}", folder.display()), source, "Check the path.");
    for entry in std::fs::read_dir(folder).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        if entry.file_type().map_err(failed)?.is_dir() {
            find_results(&entry.path(), found)?;
        } else if entry.file_name() == "result.json" {
            found.push(entry.path().display().to_string());
        }
    }
    Ok(())
}

fn validate(Envelopes { file, bulk, .. }: &Envelopes, format: Format) -> Result<(), Failure> {
    let mut files = Vec::new();
    match bulk {
        Some(folder) => find_results(folder, &mut files)?,
        None => files.push(file.as_deref().unwrap_or(STDIN).to_owned()),
    }
    files.sort();
    let check = |name: String| {
        let verdict = match read_strict_json(&name, FILE_BYTES_MAX, "envelope") {
            Ok(envelope) => schemas::verdict(&envelope)?,
            Err(error) if bulk.is_none() => return Err(error),
            Err(error) => EnvelopeVerdict {
                valid: false,
                errors: vec![EnvelopeError { path: String::new(), message: error.message }],
            },
        };
        Ok(Checked { name, verdict })
    };
    let all = Results { results: files.into_iter().map(check).collect::<Result<_, _>>()? };
    let lines = |Checked { name, verdict }: &Checked| {
        let errors = verdict
            .errors
            .iter()
            .map(|error| format!("\n  {}: {}", if error.path.is_empty() { "/" } else { &error.path }, error.message));
        format!("{name}: {}{}", if verdict.valid { "valid" } else { "invalid" }, errors.collect::<String>())
    };
    let text = || all.results.iter().map(lines).collect::<Vec<_>>().join("\n");
    match (bulk, all.results.first()) {
        (_, None) => return Err(invalid("the directory has no file called `result.json`").into()),
        (None, Some(only)) => render::data(format, &only.verdict, text)?,
        (Some(_), _) => render::data(format, &all, text)?,
    }
    if all.results.iter().all(|one| one.verdict.valid) {
        Ok(())
    } else {
        Err(Failure::Printed(ErrorKind::FailedPrecondition))
    }
}

fn which(name: &str, version: &str) -> Result<Which, Error> {
    let both = Text::optional(name).zip(Text::optional(version));
    both.map(|(name, version)| Which { name, version }).ok_or_else(|| invalid("the name or the version is empty"))
}

pub(crate) async fn run(session: &Session, command: Published) -> Result<(), Failure> {
    let format = session.format;
    Ok(match command {
        Published::Publish { name, version, json_schema, description, force, dry_run } => {
            let json_schema = Some(read_whole_json(&json_schema, FILE_BYTES_MAX, "schema")?.to_string());
            let publication =
                Publication { name, version, description, json_schema, force, dry_run, ..Publication::default() };
            let new = session.run(schemas::PUBLISH, None, publication).await?;
            render::data(format, &new, || published(&new, dry_run))
        }
        Published::List => {
            let found = session.run(schemas::LIST, None, Nothing {}).await?;
            let row = |one: &Contract| {
                vec![
                    one.name.clone(),
                    one.version.clone(),
                    minute(Some(&one.created_at)),
                    one.description.clone().unwrap_or_default(),
                ]
            };
            render::data(format, &found, || {
                render::table(&["CONTRACT", "VERSION", "PUBLISHED UTC", "DESCRIPTION"], found.contracts.iter().map(row))
            })
        }
        Published::Get { name, version } => {
            let found = session.run(schemas::GET, None, which(&name, &version)?).await?;
            match found.json_schema.as_deref().and_then(|text| serde_json::from_str::<serde_json::Value>(text).ok()) {
                Some(schema) => render::file(format, &found, &format!("{schema:#}\n")),
                None => {
                    render::data(format, &found, || format!("{} {} has no JSON Schema.", found.name, found.version))
                }
            }
        }
        Published::Delete { name, version } => {
            let deleted = session.run(schemas::DELETE, None, which(&name, &version)?).await?;
            render::data(format, &deleted, || format!("Deleted {} {}.", deleted.name, deleted.version))
        }
    }?)
}

fn published(new: &Contract, is_dry_run: bool) -> String {
    let done =
        format!("{} {} {}.", new.name, new.version, if is_dry_run { "can be published" } else { "is published" });
    match &new.previous {
        None => done,
        Some(previous) if new.breaking_changes.is_empty() => {
            format!("{done} It has no breaking change since {previous}.")
        }
        Some(previous) => {
            format!("{done} Its breaking changes since {previous}:\n  {}", new.breaking_changes.join("\n  "))
        }
    }
}
