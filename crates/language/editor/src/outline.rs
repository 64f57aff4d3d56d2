//! The tasks of a file with their lines, to connect the source and the graph. The workflow need not be valid.

use fleet_workflow::dsl::describe::Shape;
use serde::Serialize;

use crate::Error;
use crate::layout::{Layout, described, escape, items, members};

/// Further tasks can be edited only in the source.
const TASKS_MAX: usize = 1_000;

/// A task and its place in the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct OutlinedTask {
    /// Its JSON pointer.
    pub pointer: String,
    /// Its name.
    pub name: String,
    /// Its first line, from 1.
    pub first_line: usize,
    /// Its last line.
    pub last_line: usize,
    /// The relative pointers of the task lists that it has or may have, such as `/catch/do`.
    pub lists: Vec<String>,
}

/// The tasks below `do`, each before the tasks inside it.
pub fn outline(text: &str) -> Result<Vec<OutlinedTask>, Error> {
    let mut found = Vec::new();
    collect(&Layout::new(text)?, "/do", &mut found);
    Ok(found)
}

fn collect(layout: &Layout<'_>, list_pointer: &str, found: &mut Vec<OutlinedTask>) {
    let Some(list) = layout.node(list_pointer) else { return };
    for (index, item) in items(list).iter().enumerate() {
        if found.len() == TASKS_MAX {
            return;
        }
        let ([task], Some(entry)) = (members(item), layout.entry(list, index)) else { continue };
        let pointer = format!("{list_pointer}/{index}/{}", escape(&task.key));
        let fields = described(&task.value).into_iter();
        let lists: Vec<String> =
            fields.filter(|field| field.shape == Some(Shape::Tasks)).map(|field| field.pointer).collect();
        found.push(OutlinedTask {
            pointer: pointer.clone(),
            name: task.key.clone(),
            first_line: layout.line_at(entry.start) + 1,
            last_line: layout.line_at(entry.end) + 1,
            lists: lists.clone(),
        });
        lists.iter().for_each(|inner| collect(layout, &format!("{pointer}{inner}"), found));
    }
}
