//! `validate`: prints every problem of workflow files with its position. Needs no network.

use fleet_core::ErrorKind;
use fleet_operations::views::{self, FileReport, Validation};
use fleet_workflow::{Problem, Severity};

use crate::cli::ValidateFlags;
use crate::error::Failure;
use crate::input::{STDIN, read_workflow};
use crate::render::{self, Format};

pub(crate) fn run(flags: &ValidateFlags, format: Format) -> Result<(), Failure> {
    let mut all = Vec::new();
    for file in &flags.files {
        let bytes = read_workflow(file)?;
        all.push((file.as_str(), fleet_import::problems(&bytes)));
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

fn view(problem: &Problem) -> views::Problem {
    views::Problem {
        pointer: problem.pointer.clone(),
        line: problem.line,
        column: problem.column,
        severity: match problem.severity {
            Severity::Error => views::Severity::Error,
            Severity::Warning => views::Severity::Warning,
            Severity::Note => views::Severity::Note,
        },
        message: problem.message.clone(),
    }
}
