//! `call: code`: a workflow that is written in Python or TypeScript. `fleetctl` writes this task, with the source in it.
//!
//! The steps that the code asks for are tasks too, but they are not in the file. `read_step` reads them while the job runs.

use std::collections::BTreeMap;

use serde_json::Value;

use super::state::STATE;
use crate::dsl::feature::Feature;
use crate::dsl::fields::Fields;
use crate::dsl::reader::{Place, Reader};
use crate::dsl::task::{self, Task};
use crate::dsl::tools::{STANDARD_SERVERS, ToolServer};
use crate::dsl::value::{boolean, entries, list, text, word};
use crate::source;

/// The file that packing adds to a program which robots before version 0.5 would load without its project.
pub const PROJECT_FILE: &str = ".fleet-project.json";
/// The folder in which a program has the Base64 of its files that are not text.
const BINARY_FOLDER: &str = ".fleet-binary/";

/// Stands for all workflows in [`CodeCall::children`]. Callers with a scope of namespaces may not use it.
pub const ANY_CHILD: &str = "*";

/// The source of a workflow, and what it needs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CodeCall {
    /// Its language.
    pub language: CodeLanguage,
    /// The path of the file with the workflow function.
    pub main: String,
    /// The text of each file, by its relative path.
    pub files: BTreeMap<String, String>,
    /// The standard servers whose tools it may call.
    pub tools: Vec<String>,
    /// The workflows that it may start: `namespace/name`, `namespace/name:version`, or [`ANY_CHILD`].
    pub children: Vec<String>,
    /// The container image in which it runs.
    pub image: Option<String>,
}

/// A language for workflows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CodeLanguage {
    /// CPython.
    #[default]
    Python,
    /// TypeScript or JavaScript on Node.js.
    TypeScript,
}

impl CodeLanguage {
    /// Its name in a definition.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Python => "python",
            Self::TypeScript => "typescript",
        }
    }
}

impl CodeCall {
    /// The capability that a robot must allow to run it.
    pub fn capability(&self) -> &'static str {
        if self.image.is_some() { "container" } else { "shell" }
    }
}

pub(super) fn read(place: &Place<'_>, reader: &mut Reader) -> Option<CodeCall> {
    let what = "`with` of `call: code`";
    let mut fields = Fields::open(place, what, reader)?;
    let languages = [CodeLanguage::Python, CodeLanguage::TypeScript].map(|language| (language.as_str(), language));
    let language = fields.required("language", reader, |place, reader| word(place, reader, &languages));
    let main = fields.required("main", reader, text);
    let files = fields.required("files", reader, |place, reader| entries(place, reader, text));
    let tools = fields.optional("tools", reader, |place, reader| {
        let servers: Vec<_> = STANDARD_SERVERS.into_iter().chain([STATE]).map(|name| (name, name)).collect();
        list(place, reader, |place, reader| word(place, reader, &servers))
    });
    if tools.iter().flatten().any(|name| *name == STATE) {
        reader.requires_interpreter(Feature::State);
    }
    let children = fields.optional("children", reader, |place, reader| list(place, reader, child)).unwrap_or_default();
    let image = fields.optional("image", reader, text);
    if fields.optional("project", reader, boolean).is_some() {
        reader.requires_interpreter(Feature::Projects);
    }
    fields.finish(what, reader);
    let (main, files): (String, BTreeMap<String, String>) = (main?, files?.into_iter().collect());
    // Earlier packages for TypeScript wrote nothing into that file.
    let has_mark =
        language == Some(CodeLanguage::TypeScript) && files.get(PROJECT_FILE).is_some_and(|mark| mark.trim() != "{}");
    if has_mark || files.keys().any(|path| path.starts_with(BINARY_FOLDER)) {
        reader.requires_interpreter(Feature::WholeProjects);
    }
    if !files.contains_key(&main) {
        reader.problem(place, format!("`files` must have the main file, `{main}`"));
    }
    for path in files.keys().filter(|path| !is_inside(path)) {
        reader.problem(place, format!("the path `{path}` in `files` must be relative, without `.` or `..` as a part"));
    }
    if image.as_ref().is_some_and(|image| image.is_empty() || image.starts_with('-')) {
        reader.problem(place, "`image` must be the name of a container image");
    }
    let tools = tools.unwrap_or_default().into_iter().map(str::to_owned).collect();
    Some(CodeCall { language: language?, main, files, tools, children, image })
}

fn child(place: &Place<'_>, reader: &mut Reader) -> Option<String> {
    let name = text(place, reader)?;
    if name != ANY_CHILD && !name.contains('/') {
        reader.problem(place, format!("`{name}` is not NAMESPACE/NAME or NAMESPACE/NAME:VERSION"));
    }
    Some(name)
}

/// Whether a file with this path is inside the folder of the code.
fn is_inside(path: &str) -> bool {
    !path.contains(['\\', '\0']) && path.split('/').all(|part| !matches!(part, "" | "." | ".."))
}

/// Reads the task of a step, in a workflow that declares these tool `servers`. Only such a task may be `call: step`.
///
/// # Errors
/// Its first problem.
pub(crate) fn read_step(name: &str, definition: &Value, servers: &[ToolServer]) -> Result<Task, String> {
    let tree = source::parse_definition(definition.to_string().as_bytes()).map_err(|error| error.message)?;
    let mut reader = Reader::new();
    reader.is_step = true;
    reader.tool_servers = servers.iter().map(|server| server.name.clone()).collect();
    let own_servers = servers.iter().filter(|server| server.transport.is_some());
    reader.own_servers = own_servers.map(|server| server.name.clone()).collect();
    let task = task::read_named(name, &Place::root(&tree.root), &mut reader);
    match reader.take_problems().into_iter().chain(reader.unsupported).next() {
        Some(problem) => {
            let field = problem.pointer.rsplit('/').next().unwrap_or_default();
            Err(format!(
                "`{}`: {}",
                if matches!(field, "after" | "limit") { "timeout" } else { field },
                problem.message
            ))
        }
        None => task.ok_or_else(|| "it is no task".to_owned()),
    }
}
