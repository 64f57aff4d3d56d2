//! Functions implemented in Rust: those that count, those that jaq leaves to the value type, and replacements for jaq
//! functions that read the clock or have no limits.

use std::sync::Arc;

use fleet_semantics::Semantics;
use jaq_core::box_iter::box_once;
use jaq_core::native::{Fun, bome, run, unary, v};
use jaq_core::{Cv, DataT, Exn, Lut, Native, ValX};

use super::arithmetic::{Error, ValR};
use super::deletion::delete_paths;
use super::library::Library;
use super::meter::{self, Limit};
use super::occurrences::occurrences;
use super::order::rank;
use super::pattern::{self, Classes, Groups, Parts, Search};
use super::val::Val;
use super::{exact, for_rows, may_be_rounded, rounds_integer, strict};
use crate::dsl::feature::Feature;

/// The function that counts a step. [`super::instrument`] inserts calls of it into every expression.
pub(super) const TICK: &str = "count_step";

/// The types that jaq's functions work on: Fleet's values, and no data besides the program.
pub(super) struct Kind;

impl DataT for Kind {
    type V<'a> = Val;
    type Data<'a> = &'a Lut<Self>;
}

/// Stops the evaluation with an exception that `try` cannot catch.
fn halted<'a>(limit: Limit) -> Exn<'a, Val> {
    let _ = meter::stop(limit);
    Exn::halt(1)
}

/// Counts the depth of a recursive update while it computes each output.
struct CountedUpdate<I>(I);

impl<'a, I: Iterator<Item = ValX<'a, Val>>> Iterator for CountedUpdate<I> {
    type Item = ValX<'a, Val>;

    fn next(&mut self) -> Option<Self::Item> {
        let entered = meter::enter_update();
        let output = match entered {
            Ok(()) => self.0.next(),
            Err(limit) => Some(Err(halted(limit))),
        };
        meter::leave_update();
        output
    }
}

fn tick() -> Native<Kind> {
    Native::<Kind>::new(|cv| box_once(meter::step(1).map_err(halted).map(|()| cv.1)))
        .with_paths(|cv| {
            // Paths are linked lists that are freed recursively, so a long one would overflow the stack.
            let too_long = cv.1.1.iter().nth(meter::VALUE_DEPTH_MAX as usize).is_some();
            let counted = meter::step(1).and(if too_long { Err(Limit::PathLength) } else { Ok(()) });
            box_once(counted.map_err(halted).map(|()| cv.1))
        })
        .with_update(|cv, update| {
            let counted = meter::step(1).and_then(|()| meter::enter_update());
            let outputs = match counted {
                Ok(()) => update(cv.1),
                Err(limit) => box_once(Err(halted(limit))),
            };
            meter::leave_update();
            Box::new(CountedUpdate(outputs))
        })
}

/// All of these functions, for an interpreter version.
pub(super) fn functions(interpreter: u32) -> Vec<Fun<Kind>> {
    let plain: [Fun<Kind>; 16] = [
        run(("length", v(0), |cv| bome(length(&cv.1)))),
        run(("contains", v(1), |cv| unary(cv, |value, part| Ok(Val::Bool(contains(&value, &part)))))),
        run(("has", v(1), |cv| unary(cv, |value, key| has(&value, &key)))),
        run(("indices", v(1), |cv| unary(cv, |value, part| indices(&value, &part)))),
        run(("bsearch", v(1), |cv| unary(cv, |value, wanted| search(&value, &wanted)))),
        run(("tojson", v(0), |cv| bome(cv.1.to_json_text().map_err(Error::from)))),
        run(("fromjson", v(0), |cv| bome(parse_json(&cv.1)))),
        run(("now", v(0), |_| bome(Ok(Val::number(meter::now_ms() as f64 / 1000.0))))),
        run(("isnan", v(0), |cv| bome(is_nan(&cv.1)))),
        run(("type", v(0), |cv| bome(Ok(Val::text(type_name(&cv.1)))))),
        run(("add", v(0), |cv| bome(sum(cv.1)))),
        run(("join", v(1), |cv| unary(cv, |value, separator| join(&value, &separator)))),
        run(("matches", v(2), |cv| bome(matched(cv, Parts::Matches, Groups::Matched, Classes::Ascii)))),
        run(("split_matches", v(2), |cv| bome(matched(cv, Parts::Both, Groups::Matched, Classes::Ascii)))),
        run(("split_", v(2), |cv| bome(matched(cv, Parts::Between, Groups::Matched, Classes::Ascii)))),
        run(("toarray", v(0), |cv| bome(to_array(cv.1)))),
    ];
    // If two functions have the same name, the first one is called.
    let semantics = Semantics::of(interpreter);
    let mut functions = if semantics.exact_jq { exact::functions() } else { Vec::new() };
    if semantics.checked_values {
        functions.extend(strict::functions());
        functions.extend(for_rows::functions());
    }
    if semantics.jq_functions {
        functions.extend(corrected());
    }
    functions.extend(plain);
    functions.push(counting());
    functions
}

/// The functions that return the results of jq for jobs with [`Semantics::jq_functions`].
fn corrected() -> [Fun<Kind>; 7] {
    [
        run(("builtins", v(0), |_| bome(builtins()))),
        run(("contains", v(1), |cv| unary(cv, |value, part| contains_part(&value, &part)))),
        run(("delete_paths_", v(1), |cv| unary(cv, |value, paths| delete_paths(value, &paths)))),
        run(("has", v(1), |cv| unary(cv, |value, key| has_key(&value, &key)))),
        run(("matches", v(2), |cv| bome(matched(cv, Parts::Matches, Groups::All, Classes::Ascii)))),
        run(("reverse", v(0), |cv| bome(reverse(&cv.1)))),
        run(("split_matches", v(2), |cv| bome(matched(cv, Parts::Both, Groups::All, Classes::Ascii)))),
    ]
}

/// The function that every expression needs.
pub(super) fn counting() -> Fun<Kind> {
    (TICK, v(0), tick())
}

fn length(value: &Val) -> ValR {
    Ok(match value {
        Val::Null => Val::Int(0),
        Val::Str(text) => {
            meter::step(text.len() as u64 / 64)?;
            Val::from(text.chars().count())
        }
        Val::Arr(array) => Val::from(array.items().len()),
        Val::Obj(object) => Val::from(object.members().len()),
        Val::Int(number) => number.checked_abs().map_or(Val::Float((*number as f64).abs()), Val::Int),
        Val::Unsigned(_) => value.clone(),
        Val::Float(number) => Val::Float(number.abs()),
        Val::Bool(_) => return Err(Error::str(format_args!("{value} has no length"))),
    })
}

fn contains(value: &Val, part: &Val) -> bool {
    if meter::step(1).is_err() {
        return false;
    }
    match (value, part) {
        (Val::Str(text), Val::Str(part)) => {
            let _ = meter::step(text.len() as u64 / 64);
            text.contains(&**part)
        }
        (Val::Arr(items), Val::Arr(parts)) => {
            parts.items().iter().all(|part| items.items().iter().any(|item| contains(item, part)))
        }
        (Val::Obj(members), Val::Obj(parts)) => {
            let found = |key: &Arc<str>, part| members.members().get(key).is_some_and(|value| contains(value, part));
            parts.members().iter().all(|(key, part)| found(key, part))
        }
        _ => value == part,
    }
}

fn has(value: &Val, key: &Val) -> ValR {
    match (value, key) {
        (Val::Obj(object), Val::Str(key)) => Ok(Val::Bool(object.members().contains_key(key))),
        (Val::Arr(array), Val::Int(index)) => {
            Ok(Val::Bool(usize::try_from(*index).is_ok_and(|index| index < array.items().len())))
        }
        _ => Err(Error::str(format_args!("cannot check whether {value} has the key {key}"))),
    }
}

pub(super) fn indices(value: &Val, part: &Val) -> ValR {
    match (value, part) {
        (Val::Null, _) => Ok(Val::Null),
        (Val::Str(text), Val::Str(part)) => {
            meter::step(text.len() as u64 / 16)?;
            if part.is_empty() {
                return Ok(Val::from_items([]));
            }
            Ok(Val::array(occurrences(text, part).map(Val::from))?)
        }
        (Val::Arr(_), Val::Arr(_)) => value.index_by(part),
        (Val::Arr(array), part) => {
            let found = array.items().iter().enumerate().filter(|(_, item)| *item == part);
            Ok(Val::array(found.map(|(index, _)| Val::from(index)))?)
        }
        _ => Err(Error::index(value.clone(), part.clone())),
    }
}

fn search(value: &Val, wanted: &Val) -> ValR {
    let items = value.as_items().ok_or_else(|| Error::typ(value.clone(), "array"))?;
    Ok(match items.binary_search(wanted) {
        Ok(index) => Val::from(index),
        Err(index) => Val::Int(-1 - i64::try_from(index).unwrap_or(i64::MAX)),
    })
}

fn parse_json(value: &Val) -> ValR {
    let text = value.as_text().ok_or_else(|| Error::typ(value.clone(), "string"))?;
    // A parsed value may need many times the memory of its text, for example `[[],[],…`.
    meter::allocate((text.len() as u64).saturating_mul(8))?;
    match serde_json::from_str::<serde_json::Value>(text) {
        Ok(parsed) => {
            strict::check_rounding(may_be_rounded(&parsed) && rounds_integer(text))?;
            Ok(Val::from(&parsed))
        }
        Err(_) if text == "nan" => Ok(Val::Float(f64::NAN)),
        Err(error) => Err(Error::str(format_args!("cannot parse {value} as JSON: {error}"))),
    }
}

fn is_nan(value: &Val) -> ValR {
    let number = value.as_float().ok_or_else(|| Error::typ(value.clone(), "number"))?;
    Ok(Val::Bool(number.is_nan()))
}

pub(super) fn type_name(value: &Val) -> &'static str {
    match value {
        Val::Null => "null",
        Val::Bool(_) => "boolean",
        Val::Int(_) | Val::Unsigned(_) | Val::Float(_) => "number",
        Val::Str(_) => "string",
        Val::Arr(_) => "array",
        Val::Obj(_) => "object",
    }
}

/// The sum of the items or member values. Strings are joined in one step instead of copying for each item.
fn sum(value: Val) -> ValR {
    let are_texts = |items: &&[Val]| !items.is_empty() && items.iter().all(|item| item.as_text().is_some());
    if let Some(items) = value.as_items().filter(are_texts) {
        return join_texts(items, "");
    }
    let mut items = jaq_core::ValT::values(value);
    if !strict::is_strict() {
        return items.try_fold(Val::Null, |sum, item| sum + item?);
    }

    let Some(first) = items.next() else { return Ok(Val::Null) };
    match items.try_fold(first?, |sum, item| sum + item?)? {
        Val::Null => Val::Null + Val::Int(0),
        sum => Ok(sum),
    }
}

fn join(value: &Val, separator: &Val) -> ValR {
    let items = value.as_items().ok_or_else(|| Error::typ(value.clone(), "array"))?;
    let separator = separator.as_text().ok_or_else(|| Error::typ(separator.clone(), "string"))?;
    join_texts(items, separator)
}

pub(super) fn join_texts(items: &[Val], separator: &str) -> ValR {
    let mut joined = String::new();
    for (index, item) in items.iter().enumerate() {
        meter::allocate(separator.len() as u64 + item.bytes())?;
        if index > 0 {
            joined.push_str(separator);
        }
        match item {
            Val::Null => {}
            Val::Str(text) => joined.push_str(text),
            Val::Arr(_) | Val::Obj(_) => return Err(Error::str(format_args!("cannot join {item}"))),
            scalar => joined.push_str(&scalar.to_json().to_string()),
        }
    }
    Ok(Val::new_text(joined)?)
}

pub(super) fn matched(mut cv: Cv<'_, Kind>, parts: Parts, groups: Groups, classes: Classes) -> ValR {
    let flags = cv.0.pop_var();
    let pattern = cv.0.pop_var();
    pattern::apply(&Search::new(&cv.1, &pattern, &flags, classes)?, parts, groups)
}

fn builtins() -> ValR {
    let names = Library::of(Feature::JqFunctions.interpreter()).names().into_iter().map(Val::new_text);
    Ok(Val::array(names.collect::<Result<Vec<_>, _>>()?)?)
}

/// As [`contains`], but an error if the types differ.
fn contains_part(value: &Val, part: &Val) -> ValR {
    if rank(value) == rank(part) {
        return Ok(Val::Bool(contains(value, part)));
    }
    Err(Error::str(format_args!("cannot check whether {value} contains {part}, because their types differ")))
}

/// As [`has`], but `null` has no key, and an index may have a fraction.
pub(super) fn has_key(value: &Val, key: &Val) -> ValR {
    match (value, key) {
        (Val::Null, _) => Ok(Val::Bool(false)),
        (Val::Arr(_), Val::Float(index)) => has(value, &Val::Int(*index as i64)),
        _ => has(value, key),
    }
}

pub(super) fn reverse(value: &Val) -> ValR {
    match value {
        Val::Null => Ok(Val::from_items([])),
        Val::Arr(array) => Ok(Val::array(array.items().iter().rev().cloned())?),
        Val::Str(text) => Ok(Val::new_text(text.chars().rev().collect::<String>())?),
        _ => Err(Error::typ(value.clone(), "array")),
    }
}

fn to_array(value: Val) -> ValR {
    if value.as_items().is_some() { Ok(value) } else { Ok(Val::array([value])?) }
}
