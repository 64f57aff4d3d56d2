//! `workflow convert`: writes a file of CasareRPA or Demon as a standard workflow. Needs no network.

use std::fs::File;
use std::io::{self, Write};

use clap::Args;
use fleet_core::{Error, ErrorKind};

use crate::commands::validate::line;
use crate::error::{Failure, invalid};
use crate::input::{STDIN, read_workflow};
use crate::render::{self, Format};

/// Flags of `workflow convert`.
#[derive(Debug, Args)]
pub(crate) struct Flags {
    /// Graph of CasareRPA or ritual of Demon; `-` reads standard input
    #[arg(value_name = "FILE|-")]
    file: String,
    /// New file for the workflow: JSON if it ends with `.json`, else YAML [default: standard output]
    #[arg(value_name = "TARGET")]
    target: Option<String>,
}

pub(crate) fn run(Flags { file, target }: &Flags, format: Format) -> Result<(), Failure> {
    let bytes = read_workflow(file)?;
    let converted = match (fleet_import::convert(&bytes), fleet_workflow::parse_without_advice(&bytes)) {
        (Some(Ok(converted)), _) => converted,
        (Some(Err(problems)), _) | (None, Err(problems)) => {
            problems.iter().for_each(|problem| render::say(&line(file, problem)));
            return Err(Failure::Printed(ErrorKind::InvalidInput));
        }
        (None, Ok(_)) => return Err(invalid(format!("{file} is a standard workflow already")).into()),
    };
    converted.warnings.iter().for_each(|warning| render::say(&line(file, warning)));
    let Some(target) = target.as_deref().filter(|target| *target != STDIN) else {
        return Ok(render::file(format, &converted.workflow, converted.yaml().trim_end())?);
    };
    let text = if target.ends_with(".json") { format!("{:#}\n", converted.workflow) } else { converted.yaml() };
    File::create_new(target).and_then(|mut new| new.write_all(text.as_bytes())).map_err(|source| {
        let exists = source.kind() == io::ErrorKind::AlreadyExists;
        let error = Error::new(ErrorKind::InvalidInput, format!("cannot write {target}")).with_source(source);
        if exists { error.with_next_step("Choose another name, or delete the file.") } else { error }
    })?;
    render::say(&render::one_line(&format!("Converted the {} file to {target}.", converted.format)));
    Ok(())
}
