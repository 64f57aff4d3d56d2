//! How each task is presented: its plain name, icon, group, main fields and page of the manual.
//!
//! All of that is data in `catalog.yaml`. Tests compare the file with the tasks and arguments that exist.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use fleet_workflow::dsl::task::KIND_KEYS;
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::fragment;

static CATALOG: LazyLock<Catalog> = LazyLock::new(|| {
    let file = fragment::parse(include_str!("catalog.yaml")).unwrap_or_default();
    Catalog::deserialize(file).unwrap_or_default()
});

#[derive(Default, Deserialize)]
struct Catalog {
    icons: BTreeMap<String, String>,
    groups: Vec<Description>,
}

/// A task, or a group with the defaults of its tasks.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Description {
    /// The task's word in the palette.
    pub word: String,
    /// Its plain name.
    pub title: String,
    /// Further words that find it, separated by spaces.
    pub words: String,
    /// The tasks of a group.
    pub tasks: Vec<Description>,
    icon: String,
    hue: String,
    manual: String,
    main: Vec<String>,
    /// The labels of the arguments whose names are not plain.
    labels: BTreeMap<String, String>,
    /// The arguments of a new task.
    with: Map<String, Value>,
}

/// The appearance of a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Look {
    /// Its plain name, such as `Send an email`.
    pub title: &'static str,
    /// The title of its group.
    pub group: &'static str,
    /// An SVG path for a stroke in a square of 24 units.
    pub icon: &'static str,
    /// The name of its color.
    pub hue: &'static str,
    /// The path of its page in the manual, perhaps with a section.
    pub manual: &'static str,
    /// The arguments that its form always shows, in their order.
    pub main: &'static [String],
}

impl Description {
    /// The look of `task` in this group. For the group's own look, pass the group.
    pub fn look_of(&'static self, task: &'static Self) -> Look {
        let either = |own: &'static str, of_group: &'static str| if own.is_empty() { of_group } else { own };
        Look {
            title: &task.title,
            group: &self.title,
            icon: icon(either(&task.icon, &self.icon)),
            hue: either(&task.hue, &self.hue),
            manual: either(&task.manual, &self.manual),
            main: &task.main,
        }
    }
}

/// The groups of the palette.
pub fn groups() -> &'static [Description] {
    &CATALOG.groups
}

/// The SVG path of an icon.
pub fn icon(name: &str) -> &'static str {
    CATALOG.icons.get(name).map_or("", String::as_str)
}

/// The group and the task with this word.
fn find(word: &str) -> Option<(&'static Description, &'static Description)> {
    groups().iter().find_map(|group| Some((group, group.tasks.iter().find(|task| task.word == word)?)))
}

/// The look of the task with these fields.
pub fn look(task: &Value) -> Look {
    if let Some(call) = task["call"].as_str() {
        // A function may have the name of a type of tasks.
        let is_known = call.contains('.') || fleet_workflow::dsl::call::BUILT_IN.contains(&call);
        return look_of_word(if is_known { call } else { "" });
    }
    let mut targets = task["run"].as_object().into_iter().flat_map(Map::keys).map(String::as_str);
    let kind = KIND_KEYS.into_iter().find(|kind| *kind != "do" && task.get(kind).is_some());
    look_of_word(targets.find(|target| find(target).is_some()).or(kind).unwrap_or("do"))
}

/// The look of the task with this word of the palette. Any other word is that of a user's function or tool.
pub fn look_of_word(word: &str) -> Look {
    if let Some((group, task)) = find(word) {
        return group.look_of(task);
    }
    let (title, manual) = match word.contains('.') {
        true => ("Use a tool", "reference/tasks.md#tool"),
        false => ("Call a function", "reference/tasks.md#function"),
    };
    Look { title, group: "", icon: icon("box"), hue: "gray", manual, main: &[] }
}

/// The chosen label of an argument.
pub(crate) fn label(word: &str, argument: &str) -> Option<&'static str> {
    let (group, task) = find(word)?;
    task.labels.get(argument).or(group.labels.get(argument)).map(String::as_str)
}

/// The arguments with which a new task begins.
pub(crate) fn first_arguments(word: &str) -> Map<String, Value> {
    find(word).map(|(_, task)| task.with.clone()).unwrap_or_default()
}
