//! `delpaths` of jq: deletes all paths of a value at once, so that no deletion moves the items of another path.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use super::arithmetic::{Error, ValR};
use super::jaq::{bounds, position};
use super::meter;
use super::val::{Array, Object, Val};

/// The part of a path that remains below an item. If it is empty, the item itself is deleted.
type Rest<'a> = &'a [Val];

/// Deletes the paths in the array `paths`. A path that does not exist is ignored.
pub(super) fn delete_paths(value: Val, paths: &Val) -> ValR {
    let items = paths.as_items().ok_or_else(|| Error::typ(paths.clone(), "array"))?;
    let rests = items.iter().map(|path| path.as_items().ok_or_else(|| Error::typ(path.clone(), "array")));
    delete(value, &rests.collect::<Result<Vec<_>, _>>()?)
}

fn delete(value: Val, paths: &[Rest<'_>]) -> ValR {
    meter::step(1 + paths.len() as u64)?;
    let Some(first) = paths.first() else { return Ok(value) };
    if paths.iter().any(|path| path.is_empty()) {
        return Ok(Val::Null);
    }
    match value {
        Val::Null => Ok(Val::Null),
        Val::Arr(array) => delete_items(array, paths),
        Val::Obj(object) => delete_members(object, paths),
        value => Err(Error::index(value, first[0].clone())),
    }
}

/// The value below an item without these paths; `None` if the item itself is deleted.
fn remainder(item: Val, rests: &[Rest<'_>]) -> Result<Option<Val>, Error> {
    if rests.iter().any(|rest| rest.is_empty()) { Ok(None) } else { delete(item, rests).map(Some) }
}

fn delete_members(object: Arc<Object>, paths: &[Rest<'_>]) -> ValR {
    let mut affected: BTreeMap<&Arc<str>, Vec<Rest<'_>>> = BTreeMap::new();
    for path in paths {
        let Some((Val::Str(key), rest)) = path.split_first() else {
            return Err(Error::index(Val::Obj(object), path[0].clone()));
        };
        if object.members().contains_key(key) {
            affected.entry(key).or_default().push(rest);
        }
    }
    if affected.len() > 1 {
        let kept = object.members().iter().map(|(key, member)| match affected.get(key) {
            Some(rests) => Ok(remainder(member.clone(), rests)?.map(|member| (Arc::clone(key), member))),
            None => Ok(Some((Arc::clone(key), member.clone()))),
        });
        let kept = kept.filter_map(Result::transpose).collect::<Result<Vec<_>, Error>>()?;
        return Ok(Val::object(kept)?);
    }
    let Some((key, rests)) = affected.pop_first() else { return Ok(Val::Obj(object)) };
    let (value, done) = Val::change_object(object, |object| {
        let member = object.take(key).unwrap_or_default();
        object.put(key, remainder(member, &rests)?);
        Ok::<(), Error>(())
    })?;
    done.map(|()| value)
}

fn delete_items(array: Arc<Array>, paths: &[Rest<'_>]) -> ValR {
    let mut affected: BTreeMap<usize, Vec<Rest<'_>>> = BTreeMap::new();
    for path in paths {
        let Some((range, rest)) = selected(path, array.items().len())? else {
            return Err(Error::index(Val::Arr(array), path[0].clone()));
        };
        meter::step(range.len() as u64)?;
        range.for_each(|index| affected.entry(index).or_default().push(rest));
    }
    if affected.len() > 1 {
        let kept = array.items().iter().enumerate().map(|(index, item)| match affected.get(&index) {
            Some(rests) => remainder(item.clone(), rests),
            None => Ok(Some(item.clone())),
        });
        return Ok(Val::array(kept.filter_map(Result::transpose).collect::<Result<Vec<_>, _>>()?)?);
    }
    let Some((index, rests)) = affected.pop_first() else { return Ok(Val::Arr(array)) };
    let (value, done) = Val::change_array(array, |array| {
        let item = array.take(index).unwrap_or_default();
        array.put(index, remainder(item, &rests)?);
        Ok::<(), Error>(())
    })?;
    done.map(|()| value)
}

/// The items of an array that a path selects by an index or by ranges, and the rest of the path. `None` if the path has
/// another key.
fn selected(path: Rest<'_>, length: usize) -> Result<Option<(Range<usize>, Rest<'_>)>, Error> {
    let mut range = 0..length;
    for (depth, key) in path.iter().enumerate() {
        match key {
            Val::Obj(object) => {
                let bound = |name| object.members().get(name);
                let inner = bounds(&(bound("start")..bound("end")), range.len())?;
                range = range.start + inner.start..range.start + inner.end;
            }
            _ => {
                let Some(index) = key.as_float() else { return Ok(None) };
                let found = position(index, range.len()).map(|found| range.start + found);
                return Ok(Some((found.map_or(0..0, |found| found..found + 1), &path[depth + 1..])));
            }
        }
    }
    Ok(Some((range, &[])))
}
