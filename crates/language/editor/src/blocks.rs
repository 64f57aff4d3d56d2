//! Edits that put a task into a block or take it out: moves, retries, and the first task of a new block.
//!
//! Each is a sequence of plain [edits](crate::Edit), so each step is checked.

pub mod loops;

use serde_json::{Value, json};

use crate::fragment::{self, free_name, indent, string};
use crate::layout::{Layout, escape, items, members, unescape};
use crate::{Edit, Edited, Error, Target, apply};

/// The list, the position and the name in the pointer of a task.
fn parts(task: &str) -> Option<(&str, usize, String)> {
    let (item, name) = task.rsplit_once('/')?;
    let (list, index) = item.rsplit_once('/')?;
    Some((list, index.parse().ok()?, unescape(name)))
}

fn value_at(text: &str, pointer: &str) -> Value {
    Layout::new(text).ok().and_then(|layout| Some(layout.node(pointer)?.to_value())).unwrap_or_default()
}

/// The fields of a task as YAML. With `has_comments`, the comments above the task come first.
fn body(text: &str, task: &str, has_comments: bool) -> Result<String, Error> {
    let layout = Layout::new(text)?;
    let read = || {
        let (list, index, name) = parts(task)?;
        let list = layout.node(list)?;
        let above = layout.text.get(layout.commented_entry(list, index)?.start..layout.entry(list, index)?.start)?;
        let comments = above.lines().map(str::trim).filter(|line| has_comments && !line.is_empty());
        let item = items(list).get(index)?;
        let fields =
            fragment::extract(&layout, item, &name).or_else(|| Some(item.get(&name)?.to_value().to_string()))?;
        Some(comments.chain([fields.as_str()]).collect::<Vec<_>>().join("\n"))
    };
    read().ok_or_else(|| Error::missing(task))
}

/// `pointer` after the item `index` of `list` has been removed.
fn after_removal(pointer: &str, list: &str, index: usize) -> String {
    let inside = pointer.strip_prefix(list).and_then(|rest| rest.strip_prefix('/')?.split_once('/'));
    match inside.and_then(|(position, rest)| Some((position.parse::<usize>().ok()?, rest))) {
        Some((position, rest)) if position > index => format!("{list}/{}/{rest}", position - 1),
        _ => pointer.to_owned(),
    }
}

/// The block that retries `task`, or else the task. They move together, and nothing comes between them: a further task in the
/// block would make its failures repeat the first.
pub fn with_retries<'a>(text: &str, task: &'a str) -> &'a str {
    retrying_block(text, task).map_or(task, |(block, _)| block)
}

/// Moves a task to another place, with its comments.
pub fn move_task(text: &str, task: &str, target: &Target) -> Result<Edited, Error> {
    let (list, index, name) = parts(task).ok_or_else(|| Error::missing(task))?;
    let (Target::Before(place) | Target::After(place) | Target::Inside(place)) = target;
    if place == task || place.starts_with(&format!("{task}/")) {
        return Err(Error::new("a task cannot move into itself"));
    }
    let (body, place) = (body(text, task, true)?, after_removal(place, list, index));
    let target = match target {
        Target::Before(_) => Target::Before(place),
        Target::After(_) => Target::After(place),
        Target::Inside(_) => Target::Inside(place),
    };
    add(&apply(text, &Edit::Delete(task.to_owned()))?.text, target, &name, &body)
}

/// Adds a task. It replaces the placeholder that a new block has as its only task.
pub fn insert(text: &str, target: Target, name: &str, body: &str) -> Result<Edited, Error> {
    let target = match target {
        Target::Before(task) => Target::Before(with_retries(text, &task).to_owned()),
        Target::After(task) => Target::After(with_retries(text, &task).to_owned()),
        inside @ Target::Inside(_) => inside,
    };
    // Samples and previews find a task by its name.
    let taken: Vec<String> = crate::outline(text)?.into_iter().map(|task| task.name).collect();
    add(text, target, &free_name(name, |name| taken.iter().any(|other| other == name)), body)
        .and_then(loops::follow_rows)
}

/// Whether `tasks` is still the list with which a new block begins.
#[must_use]
pub fn is_placeholder(tasks: &Value) -> bool {
    let placeholders = [json!({ "item": "${ $item }" }), json!({ "done": true })];
    placeholders.iter().any(|set| *tasks == json!([{ "step": { "set": set } }]))
}

fn add(text: &str, target: Target, name: &str, body: &str) -> Result<Edited, Error> {
    let list = match &target {
        Target::Before(task) | Target::After(task) => parts(task).map_or("", |(list, ..)| list),
        Target::Inside(list) => list,
    };
    if let Some(inside) = loops::place_in_block(text, list, &target) {
        return add(text, inside, name, body);
    }

    let list = list.to_owned();
    let edit = |target| Edit::Insert { target, name: name.to_owned(), body: body.to_owned() };
    if !is_placeholder(&value_at(text, &list)) {
        return apply(text, &edit(target));
    }
    let added = apply(text, &edit(Target::Before(format!("{list}/0/step"))))?;
    Ok(Edited { task: added.task, ..apply(&added.text, &Edit::Delete(format!("{list}/1/step")))? })
}

/// The block that does nothing but retry `task`, and its number of retries.
fn retrying_block<'a>(text: &str, task: &'a str) -> Option<(&'a str, u64)> {
    let block = parts(task)?.0.strip_suffix("/try")?;
    let fields = value_at(text, block);
    let has_only = |value: &Value, keys: &[&str]| {
        value.as_object().is_some_and(|all| all.keys().all(|key| keys.contains(&&**key)))
    };
    let is_plain = has_only(&fields, &["try", "catch", "then"]) && has_only(&fields["catch"], &["retry"]);
    let count = fields.pointer("/catch/retry/limit/attempt/count")?.as_u64()?;
    (is_plain && fields["try"].as_array()?.len() == 1).then_some((block, count))
}

/// How often `task` is retried by a block of its own; `None` if it cannot have one.
pub fn retries(text: &str, task: &str) -> Option<u64> {
    let fields = value_at(text, task);
    // A retry of a block would repeat the tasks that have succeeded. A denial is an answer, and no failure.
    let is_single =
        ["call", "run", "emit"].iter().any(|kind| fields.get(kind).is_some()) && fields["call"] != "approval";
    let can_retry = is_single || retrying_block(text, task).is_some();
    can_retry.then(|| retrying_block(text, task).map_or(0, |(_, count)| count))
}

/// Makes `task` run again up to `count` times after an error. After the last failure, the error stands.
pub fn set_retries(text: &str, task: &str, count: u64) -> Result<Edited, Error> {
    let name = parts(task).ok_or_else(|| Error::missing(task))?.2;
    match (retrying_block(text, task), count) {
        (None, 0) => Ok(Edited { text: text.to_owned(), task: None }),
        (None, _) => wrap(text, task, &name, count),
        (Some((block, _)), 0) => unwrap(text, task, &name, block),
        (Some((block, _)), _) => apply(
            text,
            &Edit::Set { field: format!("{block}/catch/retry/limit/attempt/count"), yaml: count.to_string() },
        ),
    }
}

/// The block takes the task's place in its list: it gets the task's `then`, and the jumps to the task.
fn wrap(text: &str, task: &str, name: &str, count: u64) -> Result<Edited, Error> {
    let then = format!("{task}/then");
    let next = value_at(text, &then).as_str().map(str::to_owned);
    if next.is_some() && !value_at(text, &format!("{task}/if")).is_null() {
        return Err(Error::new(
            "a skipped task does not continue with its `then`, but the block around it would; use a switch for the jump",
        ));
    }
    let text = if next.is_some() { apply(text, &Edit::Remove(then))?.text } else { text.to_owned() };
    let (inner, block_name) =
        (indent(&format!("\n{}", body(&text, task, false)?), 6, "\n"), format!("{name}WithRetries"));
    let next = next.map(|next| format!("\nthen: {}", string(if next == name { &block_name } else { &next })));
    let yaml = format!(
        "try:\n  - {}:{inner}\ncatch:\n  retry:\n    delay: PT5S\n    backoff:\n      exponential: {{}}\n    limit:\n      \
         attempt:\n        count: {count}{}",
        string(name),
        next.unwrap_or_default()
    );
    let renamed = apply(&text, &Edit::Rename { task: task.to_owned(), name: block_name })?;
    let block = renamed.task.unwrap_or_default();
    let task = Some(format!("{block}/try/0/{}", escape(name)));
    Ok(Edited { task, ..apply(&renamed.text, &Edit::Set { field: block, yaml })? })
}

fn unwrap(text: &str, task: &str, name: &str, block: &str) -> Result<Edited, Error> {
    if Layout::new(text)?.node(task).is_some_and(|task| members(task).iter().any(|member| member.key == "then")) {
        return Err(Error::new(
            "the `then` of this task would mean something else outside of its block; remove it first",
        ));
    }
    let next = value_at(text, &format!("{block}/then"));
    if !next.is_null() && !value_at(text, &format!("{task}/if")).is_null() {
        return Err(Error::new(
            "the block's `then` would no longer apply when the task is skipped; remove one of them first",
        ));
    }
    let mut text = apply(text, &Edit::Set { field: block.to_owned(), yaml: body(text, task, true)? })?.text;
    if let Some(next) = next.as_str() {
        text = apply(&text, &Edit::Set { field: format!("{block}/then"), yaml: string(next) })?.text;
    }
    apply(&text, &Edit::Rename { task: block.to_owned(), name: name.to_owned() })
}

/// Adds a case to the switch `task`, before the one that has no condition.
pub fn add_case(text: &str, task: &str) -> Result<Edited, Error> {
    let (list, cases) = (format!("{task}/switch"), value_at(text, task)["switch"].take());
    let named = cases.as_array().into_iter().flatten().filter_map(|case| case.as_object()?.iter().next());
    let default = named.enumerate().find(|(_, (_, case))| case.get("when").is_none());
    let target = default.map(|(index, (name, _))| Target::Before(format!("{list}/{index}/{}", escape(name))));
    let (name, body) =
        ("case".to_owned(), "when: (.done | tostring | ascii_downcase) == \"true\"\nthen: continue".to_owned());
    Ok(Edited {
        task: None,
        ..apply(text, &Edit::Insert { target: target.unwrap_or(Target::Inside(list)), name, body })?
    })
}
