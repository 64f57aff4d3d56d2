//! `workflow get`: prints the file of a deployed workflow, or one of the source files in it.

use fleet_core::{Error, ErrorKind};
use fleet_operations::workflows::views::Workflow;
use fleet_workflow::explain::Code;
use serde_json::{Value, json};

use crate::commands::selection::quoted;
use crate::error::invalid;
use crate::render::{self, Format};

/// Prints the file of `workflow`, or its source file at `path`.
pub(super) fn print(format: Format, workflow: &Workflow, path: Option<&str>) -> Result<(), Error> {
    let file = workflow.file.as_deref().unwrap_or_default();
    let definition =
        fleet_workflow::source::parse(file.as_bytes()).map(|tree| tree.root.to_value()).unwrap_or_default();
    if let Some(path) = path {
        let text = source(&workflow.workflow, &definition, path)?;
        return render::file(format, &json!({ "workflow": workflow.workflow, "path": path, "file": text }), text);
    }
    render::file(format, workflow, file)?;
    if let Some(code) = Code::of(&definition).filter(|_| format == Format::Table) {
        render::say(&format!("To read its {} code, add `--source {}`.", code.language, quoted(code.main)));
    }
    Ok(())
}

/// The text of the file at `path` in the `definition` of the workflow `name`.
fn source<'a>(name: &str, definition: &'a Value, path: &str) -> Result<&'a str, Error> {
    let no_code = || invalid(format!("{name} is not written as code")).with_next_step("Leave out `--source`.");
    let code = Code::of(definition).ok_or_else(no_code)?;
    code.files.get(path).copied().ok_or_else(|| {
        Error::new(ErrorKind::NotFound, format!("{name} has no file `{path}`; it has {}", code.paths().join(", ")))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn source_file_is_selected_by_its_path() {
        let with = json!({ "language": "python", "main": "b.py", "files": { "a.py": "x = \"1\"\n", "b.py": "" } });
        let definition = json!({ "do": [{ "b": { "call": "code", "with": with } }] });
        assert_eq!(source("a/b", &definition, "a.py").unwrap(), "x = \"1\"\n");
        assert_eq!(
            source("a/b", &definition, "c.py").unwrap_err().message,
            "a/b has no file `c.py`; it has b.py, a.py"
        );
        assert_eq!(source("a/b", &json!({}), "a.py").unwrap_err().message, "a/b is not written as code");
    }
}
