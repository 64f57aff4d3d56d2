//! The functions in Rust that have the results of jq for jobs with [`exact_jq`](fleet_semantics::Semantics::exact_jq).

use jaq_core::native::{Fun, bome, run, unary, v};

use super::arithmetic::{Error, ValR, fractional_remainder};
use super::natives::{self, Kind};
use super::val::Val;
use super::{meter, strict, table, update};

/// The name of the function for `%` as in earlier versions. No author can write it.
pub(super) const FRACTIONAL_REMAINDER: &str = "%.";

/// Functions of jaq that a definition in `jq_exact.jq` replaces, and the names by which it calls them.
const REPLACED: [(&str, &str); 4] =
    [("gmtime", "gmtime_"), ("limit", "limit_"), ("range", "range_"), ("sort_by", "sort_by_")];

/// The functions, with Fleet's own of the same version. They take precedence over others with the same name.
pub(super) fn functions() -> Vec<Fun<Kind>> {
    let of_jq: [Fun<Kind>; 8] = [
        run(("has", v(1), |cv| unary(cv, |value, key| has(&value, &key)))),
        run(("implode", v(0), |cv| bome(implode(&cv.1)))),
        run(("indices", v(1), |cv| unary(cv, |value, part| indices(&value, &part)))),
        run(("join", v(1), |cv| unary(cv, |value, separator| join(&value, &separator)))),
        run(("reverse", v(0), |cv| bome(reverse(&cv.1)))),
        run((FRACTIONAL_REMAINDER, v(1), |cv| unary(cv, fractional_remainder))),
        run(("tonumber", v(0), |cv| bome(to_number(cv.1)))),
        update::function(),
    ];
    of_jq.into_iter().chain(table::functions()).collect()
}

/// The name of a function of jaq in this library.
pub(super) fn name_of(function: &'static str) -> &'static str {
    REPLACED.iter().find(|(name, _)| *name == function).map_or(function, |(_, inner)| inner)
}

fn has(value: &Val, key: &Val) -> ValR {
    match (value, key) {
        (Val::Arr(_), Val::Float(index)) if index.is_nan() => Ok(Val::Bool(false)),
        _ => natives::has_key(value, key),
    }
}

/// jq drops the fraction of a code, and replaces a code that is no character by U+FFFD.
fn implode(value: &Val) -> ValR {
    let codes = value.as_items().ok_or_else(|| Error::typ(value.clone(), "array"))?;
    meter::step(codes.len() as u64 / 64)?;

    let mut text = String::new();
    for code in codes {
        let code = code.as_float().filter(|code| !code.is_nan()).ok_or_else(|| Error::typ(code.clone(), "number"))?;
        let character = u32::try_from(code as i64).ok().and_then(char::from_u32);
        text.push(character.unwrap_or(char::REPLACEMENT_CHARACTER));
    }
    Ok(Val::new_text(text)?)
}

fn indices(value: &Val, part: &Val) -> ValR {
    match value {
        Val::Null | Val::Obj(_) => value.index_by(part),
        _ => natives::indices(value, part),
    }
}

/// Also joins the values of an object. The separator may be `null`, and is not read unless it is needed.
fn join(value: &Val, separator: &Val) -> ValR {
    let items: Vec<Val> = match (value.as_items(), value.as_members()) {
        (Some(items), _) => items.to_vec(),
        (_, Some(members)) => members.map(|(_, member)| member.clone()).collect(),
        (None, None) => return Err(Error::typ(value.clone(), "array")),
    };
    match separator {
        Val::Str(separator) => natives::join_texts(&items, separator),
        _ if matches!(separator, Val::Null) || items.len() < 2 => natives::join_texts(&items, ""),
        _ => Err(Error::typ(separator.clone(), "string")),
    }
}

/// jq reverses every value of length 0 to an empty array.
fn reverse(value: &Val) -> ValR {
    match value {
        Val::Int(0) => Ok(Val::from_items([])),
        Val::Obj(object) if object.members().is_empty() => Ok(Val::from_items([])),
        _ => natives::reverse(value),
    }
}

/// Unlike JSON, jq reads `007`, `+1`, `.5` and `5.`.
fn to_number(value: Val) -> ValR {
    if value.as_float().is_some() {
        return Ok(value);
    }

    let text = value.as_text().unwrap_or_default().trim_matches([' ', '\t', '\r', '\n']);
    meter::step(1 + text.len() as u64 / 64)?;
    let whole = text.parse().map(Val::Int).or_else(|_| text.parse().map(Val::Unsigned)).ok();
    let fraction = || text.parse::<f64>().ok().filter(|number| number.is_finite()).map(Val::number);
    // Earlier jobs can have sent the message, so theirs stays.
    let shown = || if strict::is_strict() { format!(" {value}") } else { String::new() };
    let number =
        whole.or_else(fraction).ok_or_else(|| Error::str(format_args!("cannot parse{} as a number", shown())))?;
    strict::check_rounding(matches!(number, Val::Float(_)) && super::rounds_integer(text))?;
    Ok(number)
}
