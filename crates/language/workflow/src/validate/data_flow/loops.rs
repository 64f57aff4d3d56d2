//! Decides whether `.name` at the start of an iteration was meant as a member of the item.
//!
//! There, `.` is the input of the loop or the output of the previous iteration. Reading it is correct for a sum, or for
//! data that all iterations share. So a warning needs evidence from the rest of the loop.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::{passes_data_on, transforms_output};
use crate::dsl::r#for::For;
use crate::dsl::set::Set;
use crate::dsl::task::{Task, TaskKind, TaskList};
use crate::dsl::{Workflow, collect_task};
use crate::expr::expression_body;

/// The evidence in one loop.
pub(super) struct Loop<'a> {
    /// The variable of the item, with `$`.
    variable: String,
    /// The members of the item that the loop reads.
    members: BTreeSet<String>,
    /// The keys that its tasks may put into the data.
    written: BTreeSet<String>,
    /// The objects whose keys the data is known to have before the loop.
    provided: Vec<&'a Map<String, Value>>,
    /// Whether the items come from data, and the loop either ignores them or loses its own input after one iteration.
    needs_items: bool,
}

impl<'a> Loop<'a> {
    /// The loop `each` of `task`. `before` is its input, if that is known.
    pub(super) fn new(workflow: &'a Workflow, task: &Task, each: &For, before: Option<&'a Map<String, Value>>) -> Self {
        let text_at = |pointer: &str| workflow.task_definition(pointer).map(Value::to_string).unwrap_or_default();
        let (text, variable) = (text_at(&task.pointer), format!("${}", each.each));
        let member = |rest: &str| Some(rest.strip_prefix('.')?.split(is_separator).next()?.to_owned());
        let members = uses(&text, &variable).filter_map(member).collect();
        let is_ignored = uses(&text, &variable).chain(uses(&text, &format!("${}", each.at))).next().is_none();
        let (mut tasks, mut written) = (Vec::new(), BTreeSet::new());
        collect_task(task, &mut tasks);
        for task in tasks {
            for field in ["set", "input", "output"] {
                written.extend(written_keys(&text_at(&format!("{}/{field}", task.pointer))));
            }
        }
        let declared = workflow.source.pointer("/input/schema/document/properties").and_then(Value::as_object);
        let collection = expression_body(&each.collection).unwrap_or(&each.collection);
        let is_data = collection.trim_start().starts_with(['.', '$']) && !collection.contains("range(");
        let needs_items = is_data && (is_ignored || (each.parallel.is_none() && replaces_data(&each.tasks)));
        Self { variable, members, written, provided: before.into_iter().chain(declared).collect(), needs_items }
    }

    /// The expression for the member `key` of the item, if the loop reads that member somewhere.
    pub(super) fn member(&self, key: &str) -> Option<String> {
        self.members.contains(key).then(|| format!("{}.{key}", self.variable))
    }

    /// The warning about `.key` in `text`, which may be a value of `set`.
    pub(super) fn mistake(&self, key: &str, text: &str, is_in_set: bool) -> Option<String> {
        let (meant, is_written) = (format!("{}.{key}", self.variable), self.written.contains(key));
        let is_provided = self.provided.iter().any(|members| members.contains_key(key));
        // An author who uses both in one text knows the difference, and a `set` may add to its own earlier output.
        if is_provided || text.contains(&meant) || (is_written && is_in_set) {
            return None;
        }
        (self.members.contains(key) || (self.needs_items && !is_written)).then(|| {
            format!("`.{key}` reads the output of the previous task, not the item of the loop; did you mean `{meant}`?")
        })
    }
}

fn is_separator(character: char) -> bool {
    !character.is_ascii_alphanumeric() && character != '_'
}

/// The rest of `text` after each use of `variable`.
fn uses<'t>(text: &'t str, variable: &'t str) -> impl Iterator<Item = &'t str> {
    let rests = text.match_indices(variable).map(move |(start, _)| &text[start + variable.len()..]);
    rests.filter(|rest| rest.chars().next().is_none_or(is_separator))
}

/// The words of `text` that may become keys: all except those of paths that are only read.
fn written_keys(text: &str) -> Vec<String> {
    let (mut keys, mut start) = (Vec::new(), 0);
    for piece in text.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        let rest = text[start + word.len()..].trim_start().trim_start_matches(['+', '-', '*', '/', '|']);
        let is_assigned = rest.starts_with('=') && !rest.starts_with("==");
        if !word.is_empty() && (!text[..start].ends_with('.') || is_assigned) {
            keys.push(word.to_owned());
        }
        start += piece.len();
    }
    keys
}

/// Whether the output of `tasks` is a result that has nothing of their input.
fn replaces_data(tasks: &TaskList) -> bool {
    let last = tasks.iter().rfind(|(_, task)| !passes_data_on(&task.kind) || transforms_output(task));
    last.is_some_and(|(_, task)| match &task.kind {
        _ if transforms_output(task) => false,
        TaskKind::Do(inner) => replaces_data(&inner.tasks),
        TaskKind::Try(inner) => replaces_data(&inner.tasks),
        kind => matches!(kind, TaskKind::Call(_) | TaskKind::Run(_) | TaskKind::Set(Set::Object(_))),
    })
}
