//! `validate`: prints every problem of workflow files with its position. Needs no network.

use std::path::Path;

use fleet_core::{Error, ErrorKind};
use fleet_operations::workflows::views::validation::{self, FileReport, Validation};
use fleet_workflow::{Problem, Severity};

use crate::cli::ValidateFlags;
use crate::code::CodeFile;
use crate::code::project::workflow_files;
use crate::error::Failure;
use crate::input::{STDIN, read_workflow};
use crate::render::{self, Format};

pub(crate) async fn run(flags: &ValidateFlags, format: Format) -> Result<(), Failure> {
    let paths = workflow_files(&flags.files)?;
    let mut all = Vec::new();
    for file in &paths {
        all.push(match CodeFile::of(file) {
            Some(code) => (
                code.path,
                Box::pin(code.workflows()).await.err().map(|error| of_code(code.path, &error)).into_iter().collect(),
            ),
            None => (file.as_str(), fleet_import::problems(&read_workflow(file)?)),
        });
    }
    let valid = all.iter().all(|(_, problems)| is_valid(problems));
    if format == Format::Table {
        for (file, problems) in &all {
            problems.iter().for_each(|problem| render::say(&line(file, problem)));
            if is_valid(problems) {
                render::line(&format!("{} is valid", name(file)))?;
            }
        }
    } else {
        let files = all.iter().map(|(file, problems)| FileReport::new(name(file), problems.iter().map(view).collect()));
        render::data(format, &Validation::new(files.collect()), String::new)?;
    }
    if valid { Ok(()) } else { Err(Failure::Printed(ErrorKind::InvalidInput)) }
}

/// The problem of the code at `path` that has caused `error`. Its line is the first one of that file in the message.
fn of_code(path: &str, error: &Error) -> Problem {
    let place = format!("{}:", Path::new(path).file_name().unwrap_or_default().to_string_lossy());
    let number = |rest: &str| rest.split(|character: char| !character.is_ascii_digit()).next()?.parse().ok();
    let line = error.message.split(&place).skip(1).find_map(number).unwrap_or(1);
    Problem {
        pointer: String::new(),
        line,
        column: 1,
        message: error.message.clone(),
        severity: Severity::Error,
        missing_argument: None,
    }
}

fn is_valid(problems: &[Problem]) -> bool {
    problems.iter().all(|problem| problem.severity != Severity::Error)
}

/// Prints the warnings among the `notes` of a valid file.
pub(crate) fn warn(file: &str, notes: &[Problem]) {
    let warnings = notes.iter().filter(|note| note.severity == Severity::Warning);
    warnings.for_each(|warning| render::say(&line(file, warning)));
}

/// A problem in the format that editors recognize: `file:line:column: pointer: message`.
pub(crate) fn line(file: &str, problem: &Problem) -> String {
    let word = match problem.severity {
        Severity::Error => "",
        Severity::Warning => "warning: ",
        Severity::Note => "note: ",
    };
    let pointer = if problem.pointer.is_empty() { "/" } else { &problem.pointer };
    let text = format!("{}:{}:{}: {pointer}: {word}{}", name(file), problem.line, problem.column, problem.message);
    render::plain(&text)
}

fn name(file: &str) -> &str {
    if file == STDIN { "<stdin>" } else { file }
}

fn view(problem: &Problem) -> validation::Problem {
    validation::Problem {
        pointer: problem.pointer.clone(),
        line: problem.line,
        column: problem.column,
        severity: match problem.severity {
            Severity::Error => validation::Severity::Error,
            Severity::Warning => validation::Severity::Warning,
            Severity::Note => validation::Severity::Note,
        },
        message: problem.message.clone(),
    }
}
