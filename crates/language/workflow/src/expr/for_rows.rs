//! The functions that expressions apply to each of many rows, in Rust, for jobs with
//! [`checked_values`](fleet_semantics::Semantics::checked_values).
//!
//! Earlier jobs keep their definitions, because a replay must count the same steps as the first run. Their results are the same,
//! apart from the [`Classes`] of patterns.

use std::sync::Arc;

use jaq_core::box_iter::box_once;
use jaq_core::native::{Fun, bome, run, v};
use jaq_core::{Bind, Cv, ValT as _, ValX, ValXs};

use super::arithmetic::{Error, ValR};
use super::meter;
use super::natives::{Kind, matched, type_name};
use super::pattern::{Classes, Groups, Parts, Search};
use super::val::Val;

/// The functions. Each replaces the definition with the same name and number of parameters.
pub(super) fn functions() -> [Fun<Kind>; 8] {
    [
        run(("to_entries", v(0), |cv| bome(to_entries(cv.1)))),
        run(("from_entries", v(0), |cv| bome(from_entries(cv.1)))),
        run(("@csv", v(0), |cv| bome(row(cv.1, Format::Csv)))),
        run(("@tsv", v(0), |cv| bome(row(cv.1, Format::Tsv)))),
        run(("matches", v(2), |cv| bome(matched(cv, Parts::Matches, Groups::All, Classes::Unicode)))),
        run(("split_", v(2), |cv| bome(matched(cv, Parts::Between, Groups::Matched, Classes::Unicode)))),
        run(("test", v(2), |cv| bome(test(cv)))),
        run(("sub", [Bind::Var(()), Bind::Fun(()), Bind::Var(())].into(), |cv| each(substitute(cv)))),
    ]
}

fn to_entries(container: Val) -> ValR {
    let key_name = Arc::<str>::from("key");
    let value_name = Arc::<str>::from("value");
    let entries = container.key_values().map(|member| {
        let (key, value) = member?;
        Ok(Val::object([(Arc::clone(&key_name), key), (Arc::clone(&value_name), value)])?)
    });
    Ok(Val::array(entries.collect::<Result<Vec<_>, Error>>()?)?)
}

fn from_entries(entries: Val) -> ValR {
    let members = entries.values().map(|entry| member_of(&entry?));
    Ok(Val::object(members.collect::<Result<Vec<_>, Error>>()?)?)
}

/// In jq, a key must be a string, and no entry has `k` and `v`. Workflows of earlier releases rely on both extensions.
fn member_of(entry: &Val) -> Result<(Arc<str>, Val), Error> {
    let first_of = |names: &[&str]| names.iter().filter_map(|name| entry.get(name)).find(|found| found.is_truthy());
    let name = first_of(&["key", "Key", "name"]).or_else(|| entry.get("Name")).unwrap_or(&Val::Null);

    let key = Some(name).filter(|name| name.is_truthy()).or_else(|| first_of(&["k", "K"])).or_else(|| entry.get("key"));
    let key = key.ok_or_else(|| Error::str(format_args!("the entry {entry} has no key")))?;
    let key = text_of(key)?.ok_or_else(|| Error::typ(key.clone(), "string"))?;

    let short_value = || entry.get("v").filter(|_| matches!(name, Val::Null));
    let value = entry.get("value").or_else(short_value).or_else(|| entry.get("Value"));
    Ok((key, value.cloned().unwrap_or_default()))
}

/// The result of `tostring`; `None` for an array or an object.
fn text_of(value: &Val) -> Result<Option<Arc<str>>, Error> {
    match value {
        Val::Str(text) => Ok(Some(Arc::clone(text))),
        Val::Arr(_) | Val::Obj(_) => Ok(None),
        scalar => text_of(&scalar.to_json_text()?),
    }
}

#[derive(Clone, Copy)]
enum Format {
    Csv,
    Tsv,
}

/// One line of a table.
fn row(cells: Val, format: Format) -> ValR {
    let (name, separator) = match format {
        Format::Csv => ("csv", ','),
        Format::Tsv => ("tsv", '\t'),
    };

    let mut line = String::new();
    for (index, cell) in cells.values().enumerate() {
        let cell = cell?;
        let text = text_of(&cell)?;
        let text = text.ok_or_else(|| Error::str(format_args!("{} is not valid in a {name} row", type_name(&cell))))?;
        meter::allocate(cell.bytes())?;
        if index > 0 {
            line.push(separator);
        }

        match (cell, format) {
            (Val::Null, _) => {}
            (Val::Str(_), Format::Csv) => line.extend(["\"", &text.replace('"', "\"\""), "\""]),
            (Val::Str(_), Format::Tsv) => text.chars().for_each(|character| push_escaped(&mut line, character)),
            _ => line.push_str(&text),
        }
    }
    Ok(Val::new_text(line)?)
}

fn push_escaped(line: &mut String, character: char) {
    match character {
        '\\' => line.push_str("\\\\"),
        '\t' => line.push_str("\\t"),
        '\n' => line.push_str("\\n"),
        '\r' => line.push_str("\\r"),
        other => line.push(other),
    }
}

fn test(mut cv: Cv<'_, Kind>) -> ValR {
    let flags = cv.0.pop_var();
    let pattern = cv.0.pop_var();
    Ok(Val::Bool(Search::new(&cv.1, &pattern, &flags, Classes::Unicode)?.matches().next().is_some()))
}

/// The results of `sub(pattern; replacement; flags)`: one text for each combination of the results of the replacement.
fn substitute(mut cv: Cv<'_, Kind>) -> ValX<'_, Vec<String>, Val> {
    let flags = cv.0.pop_var();
    let (replacement, context) = cv.0.pop_fun();
    let pattern = cv.0.pop_var();
    let search = Search::new(&cv.1, &pattern, &flags, Classes::Unicode)?;

    let mut texts = vec![String::new()];
    let mut end = 0;
    for groups in search.matches() {
        let whole = groups.get_match();
        let mut endings = Vec::new();
        for inserted in replacement.run((context.clone(), search.named_groups(&groups)?)) {
            // The operator has the rules and the errors for what is no text.
            let before = Val::text(&search.text[end..whole.start()]);
            endings.extend(text_of(&(before + inserted?)?)?);
        }
        texts = with_endings(texts, &endings)?;
        end = whole.end();
    }
    Ok(with_endings(texts, &[search.text[end..].into()])?)
}

/// Each of `texts` with each of `endings`.
fn with_endings(texts: Vec<String>, endings: &[Arc<str>]) -> Result<Vec<String>, Error> {
    let Some((last, others)) = endings.split_last() else { return Ok(Vec::new()) };

    let mut longer = Vec::with_capacity(texts.len());
    for mut text in texts {
        for ending in others {
            meter::allocate((text.len() + ending.len()) as u64)?;
            longer.push(format!("{text}{ending}"));
        }
        meter::allocate(last.len() as u64)?;
        text.push_str(last);
        longer.push(text);
    }
    Ok(longer)
}

fn each<'a>(texts: ValX<'a, Vec<String>, Val>) -> ValXs<'a, Val> {
    match texts {
        Ok(texts) => Box::new(texts.into_iter().map(|text| Ok(Val::new_text(text).map_err(Error::from)?))),
        Err(stop) => box_once(Err(stop)),
    }
}
