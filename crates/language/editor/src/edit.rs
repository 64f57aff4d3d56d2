//! Edits of a workflow file. Each edit is made twice: in the text and in the data. If the new text does not parse to
//! the new data, the edit is refused, so it cannot damage a file in an unusual style.

use std::collections::BTreeSet;

use fleet_workflow::source::Node;
use serde::Deserialize;
use serde_json::Value;

use crate::Error;
use crate::fragment::{self, indent, string};
use crate::layout::{Layout, escape, items, members, unescape};
use crate::splice::{self, Splice, Written};

/// Maximum number of segments in the pointer of a field.
const POINTER_DEPTH_MAX: usize = fleet_workflow::source::MAX_DEPTH;
/// Maximum number of `then` that one renaming changes.
const JUMPS_MAX: usize = 500;

/// The place of a new task.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Target {
    /// Before the task with this pointer.
    Before(String),
    /// After the task with this pointer.
    After(String),
    /// At the end of the task list with this pointer. A missing list is created.
    Inside(String),
}

/// A change of a file. Tasks and fields are named by their JSON pointers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Edit {
    /// Adds a task.
    Insert {
        /// Its place.
        target: Target,
        /// Its name. A number is appended if the list already has it.
        name: String,
        /// Its fields, as YAML.
        body: String,
    },
    /// Exchanges a task with the one before it.
    MoveUp(String),
    /// Exchanges a task with the one after it.
    MoveDown(String),
    /// Deletes a task with its comments.
    Delete(String),
    /// Renames a task, also in every `then` that names it.
    Rename {
        /// The task.
        task: String,
        /// Its new name.
        name: String,
    },
    /// Sets a field, and creates the objects around it.
    Set {
        /// The field.
        field: String,
        /// Its value, as YAML.
        yaml: String,
    },
    /// Gives a field another key, at the same place.
    RenameKey {
        /// The field.
        field: String,
        /// Its new key.
        key: String,
    },
    /// Removes a field.
    Remove(String),
}

/// The result of an edit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Edited {
    /// The new text.
    pub text: String,
    /// The pointer of the task that was inserted, moved or renamed.
    pub task: Option<String>,
}

/// Applies an edit. The file need not be a valid workflow, but it must be YAML or JSON.
pub fn apply(text: &str, edit: &Edit) -> Result<Edited, Error> {
    let layout = Layout::new(text)?;
    let mut draft = PendingEdit { layout: &layout, expected: layout.root.to_value(), splices: Vec::new() };
    let task = match edit {
        Edit::Insert { target, name, body } => Some(draft.insert(target, name, body)?),
        Edit::MoveUp(task) => Some(draft.shift(task, -1)?),
        Edit::MoveDown(task) => Some(draft.shift(task, 1)?),
        Edit::Rename { task, name } => Some(draft.rename(task, name)?),
        Edit::Delete(task) => draft.delete(task).map(|()| None)?,
        Edit::Set { field, yaml } => draft.set(field, yaml).map(|()| None)?,
        Edit::RenameKey { field, key } => draft.rename_key(field, key).map(|()| None)?,
        Edit::Remove(field) => draft.remove(field).map(|()| None)?,
    };
    let PendingEdit { expected, splices, .. } = draft;
    let is_expected = |text: &String| Layout::new(text).is_ok_and(|new| new.root.to_value() == expected);
    let text = splice::apply(text, splices).filter(is_expected).ok_or_else(unusual)?;
    Ok(Edited { text, task })
}

fn unusual() -> Error {
    Error::new("this edit would change other parts of the file, for example through an alias; make it in the source")
}

/// An edit in progress.
struct PendingEdit<'a> {
    layout: &'a Layout<'a>,
    expected: Value,
    splices: Vec<Splice>,
}

/// A task in its list.
struct Found<'a> {
    list_pointer: &'a str,
    list: &'a Node,
    index: usize,
    name: String,
}

impl<'a> PendingEdit<'a> {
    fn find(&self, task: &'a str) -> Result<Found<'a>, Error> {
        let found = || {
            let (item, name) = task.rsplit_once('/')?;
            let (list_pointer, index) = item.rsplit_once('/')?;
            let (list, index, name) = (self.layout.node(list_pointer)?, index.parse().ok()?, unescape(name));
            let item: &Node = items(list).get(index)?;
            matches!(members(item), [only] if only.key == name).then_some(Found { list_pointer, list, index, name })
        };
        found().ok_or_else(|| Error::missing(task))
    }

    fn expected_at(&mut self, pointer: &str) -> Result<&mut Value, Error> {
        self.expected.pointer_mut(pointer).ok_or_else(|| Error::missing(pointer))
    }

    fn expected_items(&mut self, pointer: &str) -> Result<&mut Vec<Value>, Error> {
        self.expected_at(pointer)?.as_array_mut().ok_or_else(|| Error::missing(pointer))
    }

    fn insert(&mut self, target: &'a Target, name: &str, body: &str) -> Result<String, Error> {
        let (pointer, index) = match target {
            Target::Before(task) => self.find(task).map(|found| (found.list_pointer, found.index))?,
            Target::After(task) => self.find(task).map(|found| (found.list_pointer, found.index + 1))?,
            Target::Inside(list) => (list.as_str(), self.layout.node(list).map_or(0, |list| items(list).len())),
        };
        let list = self.layout.node(pointer).filter(|list| !items(list).is_empty());
        let taken = list.map(task_names).unwrap_or_default();
        let name = fragment::free_name(name, |name| taken.contains(name));
        if let Some(list) = list {
            let value = fragment::parse(body)?;
            let splice = self.layout.add_task(list, index, &name, Written { yaml: body, value: &value });
            self.splices.push(splice.ok_or_else(unusual)?);
            self.expected_items(pointer)?.insert(index, Value::from_iter([(name.as_str(), value)]));
        } else {
            self.set(pointer, &indent(&format!("- {}:\n{body}", string(&name)), 4, "\n"))?;
        }
        Ok(format!("{pointer}/{index}/{}", escape(&name)))
    }

    fn shift(&mut self, task: &'a str, by: isize) -> Result<String, Error> {
        let Found { list_pointer, list, index, name } = self.find(task)?;
        let Some(to) = index.checked_add_signed(by).filter(|to| *to < items(list).len()) else {
            let end = if by < 0 { "first" } else { "last" };
            return Err(Error::new(format!("`{name}` is already the {end} task of its list")));
        };
        self.splices = self.layout.swap_items(list, index.min(to)).ok_or_else(unusual)?;
        self.expected_items(list_pointer)?.swap(index, to);
        Ok(format!("{list_pointer}/{to}/{}", escape(&name)))
    }

    fn delete(&mut self, task: &'a str) -> Result<(), Error> {
        let Found { list_pointer, list, index, .. } = self.find(task)?;
        if items(list).len() == 1 {
            return self.set(list_pointer, "[]");
        }
        self.splices.push(self.layout.remove_entry(list, index).ok_or_else(unusual)?);
        self.expected_items(list_pointer)?.remove(index);
        Ok(())
    }

    fn rename(&mut self, task: &'a str, new: &str) -> Result<String, Error> {
        let Found { list_pointer, list, index, name } = self.find(task)?;
        if new.trim().is_empty() || matches!(new, "continue" | "exit" | "end") {
            return Err(Error::new("a task needs a name other than continue, exit and end"));
        }
        if new != name && task_names(list).contains(new) {
            return Err(Error::new(format!("a task named `{new}` is already in this list")));
        }
        let jumps = jumps(list, &name);
        if jumps.len() > JUMPS_MAX {
            return Err(Error::new(format!(
                "more than {JUMPS_MAX} tasks continue with `{name}`; rename it in the source"
            )));
        }
        for jump in jumps {
            self.set(&format!("{list_pointer}{jump}"), &string(new))?;
        }
        let item = &items(list)[index];
        let key = self.layout.key(&members(item)[0]);
        self.splices.push((key.clone(), self.layout.key_like(item, key.start, new)));
        let body = self.expected_at(task)?.take();
        self.expected_items(list_pointer)?[index] = Value::from_iter([(new, body)]);
        Ok(format!("{list_pointer}/{index}/{}", escape(new)))
    }

    fn set(&mut self, field: &str, yaml: &str) -> Result<(), Error> {
        let split = field.rsplit_once('/').filter(|_| field.matches('/').count() <= POINTER_DEPTH_MAX);
        let (pointer, key) = split.map(|(pointer, key)| (pointer, unescape(key))).ok_or_else(unusual)?;
        let value = fragment::parse(yaml)?;
        let Some(parent) = self.layout.node(pointer).filter(|parent| !members(parent).is_empty()) else {
            if self.layout.node(pointer).is_some_and(|parent| !items(parent).is_empty()) {
                return Err(Error::missing(field));
            }
            let gap = if fragment::is_block(yaml, &value) { '\n' } else { ' ' };
            return self.set(pointer, &indent(&format!("{}:{gap}{yaml}", string(&key)), self.layout.step(), "\n"));
        };
        let new = Written { yaml, value: &value };
        let splice = match members(parent).iter().position(|member| member.key == key) {
            Some(index) => self.layout.replace_value(parent, index, new),
            None => self.layout.add_member(parent, &key, new),
        };
        self.splices.push(splice.ok_or_else(unusual)?);
        self.expected_at(pointer)?.as_object_mut().ok_or_else(unusual)?.insert(key, value);
        Ok(())
    }

    fn rename_key(&mut self, field: &str, new: &str) -> Result<(), Error> {
        let (pointer, old) = field.rsplit_once('/').ok_or_else(|| Error::missing(field))?;
        let (parent, old) = (self.layout.node(pointer).ok_or_else(|| Error::missing(field))?, unescape(old));
        let member = members(parent).iter().find(|member| member.key == old).ok_or_else(|| Error::missing(field))?;
        let key = self.layout.key(member);
        self.splices.push((key.clone(), self.layout.key_like(parent, key.start, new)));
        let object = self.expected_at(pointer)?.as_object_mut().ok_or_else(unusual)?;
        let value = object.shift_remove(&old).unwrap_or_default();
        object.insert(new.to_owned(), value);
        Ok(())
    }

    fn remove(&mut self, field: &str) -> Result<(), Error> {
        let (pointer, key) = field.rsplit_once('/').ok_or_else(|| Error::missing(field))?;
        let (parent, key) = (self.layout.node(pointer).ok_or_else(|| Error::missing(field))?, unescape(key));
        let index = members(parent).iter().position(|member| member.key == key).ok_or_else(|| Error::missing(field))?;
        if members(parent).len() == 1 {
            return self.set(pointer, "{}");
        }
        self.splices.push(self.layout.remove_entry(parent, index).ok_or_else(unusual)?);
        self.expected_at(pointer)?.as_object_mut().ok_or_else(unusual)?.shift_remove(&key);
        Ok(())
    }
}

fn task_names(list: &Node) -> BTreeSet<&str> {
    items(list).iter().flat_map(members).map(|member| member.key.as_str()).collect()
}

/// The pointers, relative to a list, of every `then` that names one of its tasks.
fn jumps(list: &Node, name: &str) -> Vec<String> {
    let mut found = Vec::new();
    for (pointer, task) in named_items(list) {
        let cases = task.get("switch").map(named_items).unwrap_or_default();
        let cases = cases.into_iter().map(|(case, node)| (format!("{pointer}/switch{case}"), node));
        for (pointer, node) in cases.chain([(pointer.clone(), task)]) {
            if node.get("then").is_some_and(|then| then.to_value() == name) {
                found.push(format!("{pointer}/then"));
            }
        }
    }
    found
}

/// The tasks or cases of a list, with their relative pointers.
fn named_items(list: &Node) -> Vec<(String, &Node)> {
    let named = items(list).iter().enumerate().filter_map(|(index, item)| Some((index, members(item).first()?)));
    named.map(|(index, member)| (format!("/{index}/{}", escape(&member.key)), &member.value)).collect()
}
