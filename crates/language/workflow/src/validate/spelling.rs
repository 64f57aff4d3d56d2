//! Refuses texts that look like the expressions of other languages: `{{ name }}`, `$item.name` or
//! `.name` without `${ }`, and `=` in a condition. Each could be meant either way, so the author must say which.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::dsl::reader::{Form, FoundExpression, Reader};
use crate::dsl::{EvaluateMode, Workflow};
use crate::expr::syntax;
use crate::expr::template::{Part, split};
use crate::machine::variables::{self, Stage};
use crate::source::{Content, Node, pointer_push};

/// Ends of the pointers of conditions.
const CONDITIONS: [&str; 4] = ["/if", "/when", "/exceptWhen", "/while"];
/// Keys of values in other languages, and of values that are not evaluated.
const FOREIGN_KEYS: [&str; 3] = ["code", "metadata", "schema"];
/// The fields of a task that hold data. Elsewhere a text such as `.price` is often a selector or the name of a file.
const DATA_FIELDS: [&str; 9] = [
    "/set",
    "/input/from",
    "/output/as",
    "/export/as",
    "/with/body",
    "/with/headers",
    "/with/query",
    "/emit/event/with/data",
    "/run/workflow/input",
];
/// Texts that look like paths, but are usually the ends of file names.
const FILE_ENDINGS: [&str; 12] =
    [".csv", ".docx", ".env", ".jpg", ".json", ".pdf", ".png", ".tmp", ".txt", ".xlsx", ".xml", ".zip"];
/// Longest text between `{{` and `}}` that is taken for a name, bytes.
const NAME_BYTES_MAX: usize = 80;

/// Checks the conditions, and the texts of all tasks.
pub(super) fn check(root: &Node, workflow: &Workflow, expressions: &[FoundExpression], reader: &mut Reader) {
    let bare = expressions.iter().filter(|found| found.form == Form::Expression);
    for found in bare.clone().filter(|found| CONDITIONS.iter().any(|end| found.pointer.ends_with(end))) {
        if found.text.contains('=') && syntax::is_assignment(&found.text) {
            let message = "`=` assigns a value; write `==` to compare".to_owned();
            reader.refuse(found.pointer.clone(), found.position, message);
        }
    }
    let locals: Vec<String> = reader.all_locals.iter().cloned().collect();
    let owners = workflow.all_tasks().into_iter().map(|task| task.pointer.as_str()).chain([""]);
    let texts = Texts {
        data_fields: owners.flat_map(|owner| DATA_FIELDS.map(|field| format!("{owner}{field}"))).collect(),
        expressions: bare.map(|found| found.pointer.as_str()).collect(),
        variables: variables::names(Stage::TaskExport, &locals),
        is_strict: workflow.evaluate.mode == EvaluateMode::Strict,
    };
    for pointer in ["/do", "/use/functions", "/input", "/output"] {
        if let Some(node) = root.at(pointer) {
            texts.check(node, &mut pointer.to_owned(), false, reader);
        }
    }
}

/// The facts that decide whether a text is suspicious.
struct Texts<'a> {
    /// The pointers of the fields that hold data.
    data_fields: BTreeSet<String>,
    /// The pointers of the fields that are always expressions.
    expressions: BTreeSet<&'a str>,
    /// The names of all variables in the file.
    variables: Vec<&'a str>,
    is_strict: bool,
}

impl Texts<'_> {
    /// Checks all texts in `node`, which is at `pointer`. The depth of a tree bounds the recursion.
    fn check(&self, node: &Node, pointer: &mut String, is_in_data: bool, reader: &mut Reader) {
        let is_data = is_in_data || self.data_fields.contains(pointer.as_str());
        let mut inner = |segment: &str, node: &Node| {
            let length = pointer.len();
            pointer_push(pointer, segment);
            self.check(node, pointer, is_data, reader);
            pointer.truncate(length);
        };
        match &node.content {
            Content::Array(items) => items.iter().enumerate().for_each(|(index, item)| inner(&index.to_string(), item)),
            Content::Object(members) => {
                let members = members.iter().filter(|member| !FOREIGN_KEYS.contains(&member.key.as_str()));
                members.for_each(|member| inner(&member.key, &member.value));
            }
            Content::Text(text) if !self.expressions.contains(pointer.as_str()) => {
                if let Some(message) = self.mistake(text, pointer.contains("/run/") && !is_data, is_data) {
                    reader.refuse(pointer.clone(), node.position, message);
                }
            }
            _ => {}
        }
    }

    /// The mistake in a text. A process may have templates and variables of its own, such as Docker's `{{.Id}}`.
    fn mistake(&self, text: &str, is_for_process: bool, is_data: bool) -> Option<String> {
        let is_path = match text.strip_prefix('$') {
            Some(path) => self.is_variable(path) && syntax::is_path(text),
            None => is_data && text.len() > 1 && !FILE_ENDINGS.contains(&text) && syntax::is_path(text),
        };
        if is_path && self.is_strict && !is_for_process {
            return Some(format!(
                "`{text}` is plain text here; write `${{ {text} }}` for its value, or `${{ {} }}` for this text",
                Value::from(text)
            ));
        }
        let parts = split(text, &|_| true).ok().filter(|_| text.contains("{{"))?;
        let literals = parts.iter().filter_map(|part| if let Part::Literal(text) = part { Some(*text) } else { None });
        let mut inside = literals.flat_map(|text| text.split("{{").skip(1)).filter_map(|rest| rest.split_once("}}"));
        let (written, _) = inside.find(|(written, _)| is_name(written, is_for_process))?;
        let path = written.trim().trim_start_matches('$').split(|character| !is_in_path(character)).next()?;
        let sign = match path {
            _ if path.starts_with('.') => "",
            _ if self.is_variable(path) => "$",
            _ => ".",
        };
        Some(format!(
            "`{{{{{written}}}}}` is plain text; write an expression such as `${{ {sign}{path} }}`, or `${{ \"{{{{\" }}` for two braces"
        ))
    }

    /// Whether `path` begins with the name of a variable.
    fn is_variable(&self, path: &str) -> bool {
        path.split(['.', '[']).next().is_some_and(|name| self.variables.contains(&name))
    }
}

/// Whether the text between `{{` and `}}` begins like the name of a value.
fn is_name(written: &str, is_for_process: bool) -> bool {
    let begins = |first: char| first.is_ascii_alphabetic() || first == '$' || (first == '.' && !is_for_process);
    let is_go_template = is_for_process && written.contains(" .");
    written.len() <= NAME_BYTES_MAX && written.trim().starts_with(begins) && !written.contains('\n') && !is_go_template
}

fn is_in_path(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '_' | '.')
}
