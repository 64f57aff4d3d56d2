//! `for`: tasks for each element of a collection.

use super::fields::Fields;
use super::reader::{Place, Reader};
use super::task::{TaskList, read_list, targets};
use super::value::{expression, text};
use crate::problem::Severity;

/// Tasks for each element of a collection.
#[derive(Clone, Debug, PartialEq)]
pub struct For {
    /// Name of the variable that holds the element (`each`), without `$`.
    pub each: String,
    /// Expression that gives the collection (`in`).
    pub collection: String,
    /// Name of the variable that holds the index (`at`), without `$`.
    pub at: String,
    /// Expression that ends the loop when it is false (`while`).
    pub condition: Option<String>,
    /// How many iterations run at the same time (`metadata.fleet.parallel`). `None` for a sequential loop.
    pub parallel: Option<usize>,
    /// Whether its output lists each item with its result (`metadata.fleet.collect`).
    pub collects: bool,
    /// The tasks.
    pub tasks: TaskList,
}

pub(super) fn read(fields: &mut Fields<'_>, reader: &mut Reader) -> Option<For> {
    let head = fields.required("for", reader, read_head);
    let names = head.as_ref().map_or(["item", "index"], |(each, _, at)| [each.as_str(), at.as_str()]);
    let (condition, tasks) = reader.with_locals(&names, |reader| {
        (fields.optional("while", reader, expression), fields.required("do", reader, read_tasks))
    });
    let (each, collection, at) = head?;
    Some(For { each, collection, at, condition, parallel: None, collects: false, tasks: tasks? })
}

/// Reads the tasks of a loop, and explains each `exit` in them, because authors may expect it to end the loop.
fn read_tasks(place: &Place<'_>, reader: &mut Reader) -> Option<TaskList> {
    let tasks = place.items().unwrap_or_default();
    for (_, task) in tasks.iter().filter_map(Place::members).flatten() {
        for target in targets(&task).iter().filter(|target| target.as_text() == Some("exit")) {
            let message = "`exit` ends this iteration; use `while` to end the loop".to_owned();
            reader.note(target.pointer(), target.node.position, Severity::Note, message);
        }
    }
    read_list(place, reader)
}

fn read_head(place: &Place<'_>, reader: &mut Reader) -> Option<(String, String, String)> {
    let what = "`for`";
    let mut fields = Fields::open(place, what, reader)?;
    let each = fields.optional("each", reader, variable);
    let collection = fields.required("in", reader, expression);
    let at = fields.optional("at", reader, variable);
    fields.finish(what, reader);
    Some((each.unwrap_or_else(|| "item".to_owned()), collection?, at.unwrap_or_else(|| "index".to_owned())))
}

/// Reads the name of a variable that expressions can use as `$name`.
pub(super) fn variable(place: &Place<'_>, reader: &mut Reader) -> Option<String> {
    let name = text(place, reader)?;
    let first = |character: char| character.is_ascii_alphabetic() || character == '_';
    let rest = |character: char| character.is_ascii_alphanumeric() || character == '_';
    if name.starts_with(first) && name.chars().all(rest) {
        return Some(name);
    }
    let bare = name.strip_prefix('$').filter(|bare| bare.starts_with(first));
    let hint = bare.map_or_else(|| "use letters, digits and _".to_owned(), |bare| format!("write `{bare}`"));
    reader.problem(place, format!("`{name}` is not the name of a variable; {hint}"));
    None
}
