//! Edits of a loop: its first list, and the block that lets it go on after a failed item.

use serde_json::Value;

use super::{parts, value_at};
use crate::fragment::{self, indent};
use crate::layout::{Layout, escape};
use crate::{Edit, Edited, Error, Target, apply};

/// The calls whose result has `rows`.
const ROW_READERS: [&str; 5] =
    ["sheet.read", "files.readCsv", "sql.query", "google.sheets.read", "microsoft.excel.read"];
/// The block around all tasks of an item, so that none of them runs after a failure.
const BLOCK: &str = "tryItem";
const CATCH: &str = "do:\n  - noteError:\n      set:\n        error: ${ $error.detail // $error.title // $error.type }";

/// If the `added` task is a loop after a task that reads rows, makes them its list.
pub(super) fn follow_rows(added: Edited) -> Result<Edited, Error> {
    let task = added.task.as_deref().unwrap_or_default();
    let field = format!("{task}/for/in");
    let previous = parts(task).and_then(|(list, index, _)| Some(format!("{list}/{}", index.checked_sub(1)?)));
    let previous = previous.map(|item| value_at(&added.text, &item)).unwrap_or_default();
    let reads_rows = |task: &Value| task["output"].is_null() && ROW_READERS.iter().any(|call| task["call"] == *call);
    if !previous.as_object().is_some_and(|item| item.values().any(reads_rows))
        || value_at(&added.text, &field) != ".items"
    {
        return Ok(added);
    }

    let text = apply(&added.text, &Edit::Set { field, yaml: ".rows".to_owned() })?.text;
    Ok(Edited { text, task: added.task })
}

/// The innermost loop that is or contains `task`.
fn around(text: &str, task: &str) -> Option<String> {
    let pointers = crate::outline(text).ok()?.into_iter().map(|outer| outer.pointer);
    let mut outer = pointers.filter(|outer| task == outer.as_str() || task.starts_with(&format!("{outer}/")));
    outer.rfind(|outer| value_at(text, outer).get("for").is_some())
}

/// Whether the loop of `task` goes on after a failed item. `None` if no loop would collect the error, or if its block was changed.
#[must_use]
pub fn goes_on(text: &str, task: &str) -> Option<bool> {
    let fields = value_at(text, &around(text, task)?);
    let block = &fields["do"][0][BLOCK];
    let is_alone = fields["do"][1].is_null() && block.as_object().is_some_and(|block| block.len() == 2);
    let has_block = is_alone && fragment::parse(CATCH).is_ok_and(|catch| block["catch"] == catch);
    let may_catch = fields["do"].as_array().is_some_and(|tasks| tasks.iter().any(|task| task.get(BLOCK).is_some()));
    (has_block || (!may_catch && fields["metadata"]["fleet"]["collect"] == true)).then_some(has_block)
}

/// The place inside the block, if `target` is beside it in `list`. A task beside the block would run for failed items too.
pub(super) fn place_in_block(text: &str, list: &str, target: &Target) -> Option<Target> {
    let outer = list.strip_suffix("/do")?;
    if value_at(text, outer).get("for").is_none() || !goes_on(text, outer)? {
        return None;
    }

    let inner = format!("{list}/0/{BLOCK}/try");
    let tasks = value_at(text, &inner);
    let first = tasks[0].as_object().and_then(|task| task.keys().next());
    Some(match (target, first) {
        (Target::Before(_), Some(name)) => Target::Before(format!("{inner}/0/{}", escape(name))),
        _ => Target::Inside(inner),
    })
}

/// Chooses whether a failed item has its error as its result, or fails the loop of `task`.
///
/// # Errors
///
/// If there is no such loop, or if the block would change the meaning of a jump.
pub fn set_going_on(text: &str, task: &str, is_wanted: bool) -> Result<Edited, Error> {
    let (outer, has_block) = around(text, task).zip(goes_on(text, task)).ok_or_else(|| Error::missing(task))?;
    if has_block == is_wanted {
        return Ok(Edited { text: text.to_owned(), task: None });
    }
    let field = format!("{outer}/do");
    if value_at(text, &field).to_string().contains(r#""then":"exit""#) {
        return Err(Error::new("“Leave this block” in this loop would then leave another block; remove it first"));
    }

    let layout = Layout::new(text)?;
    let block = format!("{field}/0/{BLOCK}");
    let (parent, key) = if has_block { (&block, "try") } else { (&outer, "do") };
    let old_list = format!("{parent}/{key}");
    let tasks = layout.node(parent).and_then(|parent| fragment::extract(&layout, parent, key));
    let tasks = tasks.unwrap_or_else(|| value_at(text, &old_list).to_string());
    let nested = |yaml: &str| indent(&format!("\n{yaml}"), 6, "\n");
    let (yaml, new_list) = if has_block {
        (tasks, field.clone())
    } else {
        (format!("- {BLOCK}:\n    try:{}\n    catch:{}", nested(&tasks), nested(CATCH)), format!("{block}/try"))
    };

    let selected = task.strip_prefix(&old_list).map_or(outer, |rest| format!("{new_list}{rest}"));
    Ok(Edited { task: Some(selected), ..apply(text, &Edit::Set { field, yaml })? })
}
