//! Reads tasks from a document tree. It accepts every tree: the designer draws files while they are incomplete.

use std::collections::BTreeMap;

use fleet_workflow::source::{Content, Node};

use crate::task::{self, Nesting, Target, Task, Way};

/// The keys that determine the kind of a task. `do` is last because `for` has it too.
const KINDS: [&str; 12] =
    ["call", "emit", "for", "fork", "listen", "raise", "run", "set", "switch", "try", "wait", "do"];

/// The tasks of a workflow. Demon also accepts them inside `document`.
pub(crate) fn workflow(root: &Node) -> Vec<Task> {
    list(root, "", if root.get("do").is_some() { &["do"] } else { &["document", "do"] })
}

/// About the total length of the pointers of all possible tasks in `node`, whose own pointer has `length` bytes.
pub(crate) fn pointer_bytes(node: &Node, length: usize) -> usize {
    match &node.content {
        Content::Array(items) => {
            let own = |item| if named(item).is_some() { length } else { 0 };
            items.iter().map(|item| own(item) + pointer_bytes(item, length + 2)).sum()
        }
        Content::Object(members) => {
            members.iter().map(|member| pointer_bytes(&member.value, length + 1 + member.key.len())).sum()
        }
        _ => 0,
    }
}

/// The text at a path of keys.
pub(crate) fn text<'a>(node: &'a Node, path: &[&str]) -> Option<&'a str> {
    match &at(node, path)?.content {
        Content::Text(text) => Some(text),
        _ => None,
    }
}

/// The items of an array. Other values have none.
pub(crate) fn items(node: Option<&Node>) -> &[Node] {
    match node.map(|node| &node.content) {
        Some(Content::Array(items)) => items,
        _ => &[],
    }
}

/// The task of a list with this name.
pub(crate) fn by_name(name: &str, indexes: &BTreeMap<&str, usize>) -> Target {
    indexes.get(name).map_or_else(|| Target::Outside(format!("unknown: {name}")), |index| Target::Index(*index))
}

fn at<'a>(node: &'a Node, path: &[&str]) -> Option<&'a Node> {
    path.iter().try_fold(node, |node, key| node.get(key))
}

/// The first key of an object and its value.
fn named(node: &Node) -> Option<(&str, &Node)> {
    match &node.content {
        Content::Object(members) => members.first().map(|member| (member.key.as_str(), &member.value)),
        _ => None,
    }
}

fn list(parent: &Node, pointer: &str, path: &[&str]) -> Vec<Task> {
    let entries = items(at(parent, path)).iter().enumerate();
    let entries: Vec<_> = entries.filter_map(|(position, item)| Some((position, named(item)?))).collect();
    let indexes = entries.iter().enumerate().rev().map(|(index, (_, (name, _)))| (*name, index)).collect();
    let tasks = entries.iter().enumerate().map(|(index, (position, (name, body)))| {
        let segment = name.replace('~', "~0").replace('/', "~1");
        let pointer = format!("{pointer}/{}/{position}/{segment}", path.join("/"));
        let kind = KINDS.into_iter().find(|kind| body.get(kind).is_some()).unwrap_or("incomplete");
        let (nesting, columns) = nested(kind, body, &pointer);
        let inner_count = columns.iter().flatten().map(|task| 1 + task.inner_count).sum();
        let (note, ways) = (note(kind, body), ways(kind, body, index, &indexes));
        let is_conditional = body.get("if").is_some();
        Task { pointer, name: (*name).to_owned(), note, is_conditional, ways, nesting, columns, inner_count }
    });
    tasks.collect()
}

fn nested(kind: &str, body: &Node, pointer: &str) -> (Nesting, Vec<Vec<Task>>) {
    let column = |path: &[&str]| list(body, pointer, path);
    let (nesting, mut columns) = match kind {
        "do" => (Nesting::Sequence, vec![column(&["do"])]),
        "for" => (Nesting::Loop, vec![column(&["do"])]),
        "listen" => (Nesting::Loop, vec![column(&["foreach", "do"])]),
        "call" => (Nesting::Loop, vec![column(&["with", "subscription", "foreach", "do"])]),
        "try" => (Nesting::Try, vec![column(&["try"]), column(&["catch", "do"])]),
        "fork" => (Nesting::Fork, column(&["fork", "branches"]).into_iter().map(branch).collect()),
        _ => (Nesting::Sequence, Vec::new()),
    };
    while columns.last().is_some_and(Vec::is_empty) {
        columns.pop();
    }
    (nesting, columns)
}

/// A branch is a list of one task: it cannot continue with another branch.
fn branch(mut task: Task) -> Vec<Task> {
    for way in &mut task.ways {
        if let Target::Index(index) = &mut way.target {
            *index = 1;
        }
    }
    task.ways = task::merged(task.ways);
    vec![task]
}

fn note(kind: &str, body: &Node) -> String {
    let first_of = |path: &[&str], keys: &[&'static str]| {
        keys.iter().copied().find(|key| at(body, path).is_some_and(|node| node.get(key).is_some()))
    };
    let is_race = at(body, &["fork", "compete"]).is_some_and(|node| node.content == Content::Boolean(true));
    let each = format!("each {}", text(body, &["for", "each"]).unwrap_or("item"));
    let detail = match kind {
        "call" | "wait" => text(body, &[kind]),
        "emit" => text(body, &["emit", "event", "with", "type"]),
        "for" => Some(each.as_str()),
        "fork" => is_race.then_some("(first wins)"),
        "listen" => text(body, &["listen", "to", "one", "with", "type"]),
        "raise" => text(body, &["raise", "error"]),
        "run" => first_of(&["run"], &["container", "script", "shell", "workflow"]),
        "try" => at(body, &["catch", "retry"]).map(|_| "with retries"),
        _ => None,
    };
    let note = detail.map_or_else(|| kind.to_owned(), |detail| format!("{kind} {detail}"));
    match text(body, &["if"]) {
        Some(condition) => format!("{note}, if {condition}"),
        None => note,
    }
}

fn ways(kind: &str, body: &Node, index: usize, indexes: &BTreeMap<&str, usize>) -> Vec<Way> {
    let way = |label: &str, then: Option<&str>| {
        let target = match then {
            None | Some("continue") => Target::Index(index + 1),
            Some(word @ ("end" | "exit")) => Target::Outside(word.to_owned()),
            Some(name) => by_name(name, indexes),
        };
        Way { label: label.to_owned(), target }
    };
    let cases: Vec<_> = items(body.get("switch")).iter().filter_map(named).collect();
    let mut ways: Vec<Way> = cases.iter().map(|(name, case)| way(name, text(case, &["then"]))).collect();
    let has_default = cases.iter().any(|(_, case)| case.get("when").is_none());
    if kind != "raise" && !has_default {
        ways.push(way(if cases.is_empty() { "" } else { "otherwise" }, text(body, &["then"])));
    }
    if body.get("if").is_some() && ways.iter().all(|way| way.target != Target::Index(index + 1)) {
        ways.push(way("skipped", None));
    }
    task::merged(ways)
}
