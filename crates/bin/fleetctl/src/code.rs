//! Workflows that are written in Python or TypeScript. Such a file is turned into ordinary workflow files, one for each of its
//! workflows. `FILE:NAME` selects one of them.

pub(crate) mod project;

use std::path::Path;
use std::time::Duration;

use fleet_core::Error;
use fleet_core::limits::WORKFLOW_FILE_BYTES_MAX;
use fleet_effects::{CodeDefinitions, Effects, Options, language_of};
use fleet_workflow::dsl::call::code::CodeLanguage;
use fleet_workflow::{Problem, Severity};
use serde_json::Value;

use crate::error::{internal, invalid};
use crate::input::{read_bounded, read_workflow};
use crate::{progress, render};

/// Time until a slow load is explained, also without a terminal.
const SLOW_LOAD_AFTER: Duration = Duration::from_secs(10);

/// A file with code on the command line.
pub(crate) struct CodeFile<'a> {
    pub(crate) path: &'a str,
    language: CodeLanguage,
    /// The selected workflow, with or without its namespace.
    name: Option<&'a str>,
}

impl<'a> CodeFile<'a> {
    /// The file that `given` names, if it has code. A workflow in YAML or JSON may have any extension.
    pub(crate) fn of(given: &'a str) -> Option<Self> {
        let (path, name) = match given.rsplit_once(':') {
            Some((path, name)) if language_of(given).is_none() && Path::new(path).is_file() => (path, Some(name)),
            _ => (given, None),
        };
        let language = language_of(path)?;
        let bytes = read_bounded(path, WORKFLOW_FILE_BYTES_MAX, "workflow").ok()?;
        fleet_import::parse_without_advice(&bytes).is_err().then_some(Self { path, language, name })
    }

    /// The selected workflows as valid files; at least one.
    pub(crate) async fn workflows(&self) -> Result<Vec<Vec<u8>>, Error> {
        let path = std::path::absolute(self.path).map_err(|source| internal("find the current directory", source))?;
        let engine_variables = fleet_effects::engine_variables(std::env::vars_os());
        let options = Options {
            environment: fleet_effects::BaseEnvironment::of_this_process(),
            engine_variables,
            ..Options::default()
        };
        let effects = Effects::new(options).map_err(|error| Error::new(error.kind(), error.to_string()))?;
        let (path, activity) = (path.to_string_lossy(), format!("loading {} and its libraries", self.path));
        let reading = Box::pin(effects.read_code(self.language, &path));
        let reading = progress::when_slow(SLOW_LOAD_AFTER, reading, || self.explain_wait());
        let CodeDefinitions { mut definitions, warnings } = progress::during(&activity, reading)
            .await
            .map_err(|error| invalid(format!("cannot load {}: {}", self.path, error.summary())))?;
        for warning in warnings {
            render::say(&render::one_line(&format!("warning: {warning}")));
        }

        let all: Vec<String> = definitions.iter().map(name_of).collect();
        if let Some(name) = self.name {
            definitions.retain(|definition| name_of(definition) == name || definition["document"]["name"] == name);
        }
        match (self.name, definitions.is_empty()) {
            (Some(name), true) if !all.is_empty() => {
                Err(invalid(format!("{} has no workflow `{name}`; it has {}", self.path, all.join(", "))))
            }
            (_, true) => Err(invalid(format!("{} has no workflow", self.path)).with_next_step(match self.language {
                CodeLanguage::Python => "Decorate a function with `@workflow`.",
                CodeLanguage::TypeScript => "Export the result of `workflow(…)`.",
            })),
            _ => definitions.iter().map(|definition| self.checked(definition)).collect(),
        }
    }

    fn explain_wait(&self) {
        let installer = match self.language {
            CodeLanguage::Python => "pip or uv",
            CodeLanguage::TypeScript => "npm",
        };
        progress::show("");
        render::say(&render::one_line(&format!(
            "Still loading {}. If it has new libraries, this waits for {installer}; check its registry, proxy and certificates.",
            self.path
        )));
    }

    /// The file of `definition`. Its lines are not those of the code, so its problems are reported here, without lines.
    fn checked(&self, definition: &Value) -> Result<Vec<u8>, Error> {
        let (file, name) = (format!("{definition:#}\n").into_bytes(), name_of(definition));
        if file.len() > WORKFLOW_FILE_BYTES_MAX {
            let message =
                format!("the files of {} have {} bytes; the limit is {WORKFLOW_FILE_BYTES_MAX}", self.path, file.len());
            return Err(invalid(message).with_next_step("Move code into a library or a container image."));
        }
        let errors = fleet_import::problems(&file).into_iter().filter(|problem| problem.severity == Severity::Error);
        let errors: Vec<String> =
            errors.map(|Problem { pointer, message, .. }| format!("{pointer}: {message}")).collect();
        match errors.is_empty() {
            true => Ok(file),
            false => Err(invalid(format!("workflow `{name}` in {} is not valid: {}", self.path, errors.join("; ")))),
        }
    }
}

fn name_of(definition: &Value) -> String {
    let text = |member: &str| definition["document"][member].as_str().unwrap_or_default();
    format!("{}/{}", text("namespace"), text("name"))
}

/// The workflow files for `given`: the file itself, or one for each workflow in its code.
pub(crate) async fn read_workflows(given: &str) -> Result<Vec<Vec<u8>>, Error> {
    match CodeFile::of(given) {
        Some(file) => Box::pin(file.workflows()).await,
        None => Ok(vec![read_workflow(given)?]),
    }
}

/// The same for a command that needs exactly one workflow.
pub(crate) async fn read_one_workflow(given: &str) -> Result<Vec<u8>, Error> {
    <[Vec<u8>; 1]>::try_from(read_workflows(given).await?).map(|[file]| file).map_err(|files| {
        let names: Vec<String> =
            files.iter().map(|file| name_of(&serde_json::from_slice(file).unwrap_or_default())).collect();
        let path = CodeFile::of(given).map_or(given, |file| file.path);
        invalid(format!("{given} has several workflows: {}", names.join(", ")))
            .with_next_step(format!("Select one, as in `{path}:{}`.", names.first().map_or("", String::as_str)))
    })
}
