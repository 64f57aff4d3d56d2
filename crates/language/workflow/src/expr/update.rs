//! `paths |= change` as in jq: finds all paths in the old value, and sets each to the first result of `change`. Paths
//! without a result are deleted at the end.
//!
//! jaq instead changes a value while it follows a path. That creates the parents of a path which is then not selected,
//! and cannot follow `first(…)` or `(…)?`.

use std::cell::Cell;

use jaq_core::box_iter::box_once;
use jaq_core::native::{Fun, run};
use jaq_core::path::Opt;
use jaq_core::{Bind, Cv, ValT as _, ValX, ValXs};

use super::arithmetic::Error;
use super::deletion::delete_paths;
use super::meter::{self, Limit, VALUE_DEPTH_MAX};
use super::natives::Kind;
use super::val::Val;

/// The name of the function. No author can write it.
pub(super) const UPDATE: &str = "|=";

/// The function, with the arguments `paths` and `change`.
pub(super) fn function() -> Fun<Kind> {
    run((UPDATE, [Bind::Fun(()), Bind::Fun(())].into(), |cv| box_once(update(cv))))
}

fn update(mut cv: Cv<'_, Kind>) -> ValX<'_, Val> {
    let (change, change_context) = cv.0.pop_fun();
    let (selection, selection_context) = cv.0.pop_fun();
    let change = |old| change.run((change_context.clone(), old));
    let mut value = cv.1;

    let mut paths = Vec::new();
    for found in selection.paths((selection_context, (value.clone(), Default::default()))) {
        let mut path: Vec<Val> = found?.1.iter().cloned().collect();
        if path.len() > VALUE_DEPTH_MAX as usize {
            return Err(Error::from(meter::stop(Limit::PathLength)).into());
        }
        meter::allocate(Val::Null.bytes() * path.len() as u64).map_err(Error::from)?;
        path.reverse();
        paths.push(path);
    }

    let mut deleted = Vec::new();
    for path in paths {
        let is_deleted;
        (value, is_deleted) = change_at(value, &path, &change)?;
        if is_deleted {
            deleted.push(Val::from_items(path));
        }
    }
    Ok(delete_paths(value, &Val::from_items(deleted))?)
}

/// The value after the change at `path`, and whether `change` had no result.
fn change_at<'a>(value: Val, path: &[Val], change: &dyn Fn(Val) -> ValXs<'a, Val>) -> ValX<'a, (Val, bool), Val> {
    let old = path.iter().try_fold(value.clone(), |value, key| value.index_by(key))?;
    let is_slice = matches!(path.last(), Some(Val::Obj(_)));
    if matches!(old, Val::Arr(_) | Val::Obj(_)) && !is_slice {
        // Without another reference to the old value, `change` can extend it in place.
        drop(old);
        let is_empty = Cell::new(false);
        let changed = replace(value, path, &|old| {
            change(old).next().unwrap_or_else(|| {
                is_empty.set(true);
                Ok(Val::Null)
            })
        })?;
        return Ok((changed, is_empty.get()));
    }

    match change(old).next().transpose()? {
        Some(new) => Ok((replace(value, path, &|_| Ok(new.clone()))?, false)),
        None => Ok((value, true)),
    }
}

fn replace<'a>(value: Val, path: &[Val], new: &dyn Fn(Val) -> ValX<'a, Val>) -> ValX<'a, Val> {
    match path.split_first() {
        None => new(value),
        Some((key, rest)) => value.map_index(key, Opt::Essential, |inner| std::iter::once(replace(inner, rest, new))),
    }
}
