//! `fleetd config lint`: checks the configuration as a start would, without starting a node.

use std::process::ExitCode;

use fleet_core::ErrorKind;
use serde_json::json;

use super::loader::{Loaded, Loader};
use super::settings::NodeFlags;
use crate::cli::LintFlags;
use crate::terminal::say;

/// Prints all errors and warnings. Warnings alone do not fail.
pub(crate) fn lint(flags: LintFlags) -> ExitCode {
    let loader = Loader::new(NodeFlags { config: flags.file, ..NodeFlags::default() });
    let Loaded { document, settings } = loader.load(|_| false);
    let problems = settings.err().unwrap_or_default();
    let (is_valid, files, warnings) = (problems.is_empty(), document.files, document.warnings);
    if flags.json {
        say(json!({ "valid": is_valid, "files": files, "problems": problems, "warnings": warnings }));
    } else {
        for (kind, lines) in [("error", &problems), ("warning", &warnings)] {
            lines.iter().for_each(|line| say(format_args!("{kind}: {}", line.replace(char::is_control, " "))));
        }
        match (is_valid, files.is_empty()) {
            (true, true) => say("There is no configuration file. The defaults apply."),
            (true, false) => say(format_args!("The configuration is valid: {}", files.join(", "))),
            (false, _) => say("The configuration is invalid. config/fleetd.yaml lists every key."),
        }
    }
    if is_valid { ExitCode::SUCCESS } else { ExitCode::from(ErrorKind::InvalidInput.exit_code()) }
}
