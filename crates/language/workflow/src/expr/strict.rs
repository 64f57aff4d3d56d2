//! Strict evaluation: an expression gives the value that jq gives, or an error.
//!
//! jq goes on after most mistakes: a missing member is `null`, `null > 1000` is false, and `"20" * 3` is a text. Here each such
//! step is a [`Mistake`], which ends the evaluation. No `try` or `?` catches it, because the result would then differ from jq's.
//!
//! The arithmetic operators check their own operands. Comparisons and texts cannot, because jaq's library compares values of all
//! types on purpose. So [`checked`] rewrites them in the terms of an author.

mod explanation;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use jaq_core::Cv;
use jaq_core::load::lex::StrPart;
use jaq_core::load::parse::{BinaryOp, Term};
use jaq_core::native::{Fun, bome, run, v};
use jaq_core::ops::{Cmp, Math};
use jaq_core::path::{Opt, Part, Path};

pub(crate) use self::explanation::DATA_SOURCE;
pub use self::explanation::member_path;
pub(super) use self::explanation::{Lookups, explain, note_null};
use super::arithmetic::{Error, ValR, repeat};
use super::long_integers::{contains_rounded, is_beyond_integers};
use super::meter::{self, Limit};
use super::natives::Kind;
use super::results::{self, Results, plain_text};
use super::val::Val;

type Tree<'s> = Term<&'s str>;

/// The function that passes on a value which a text can hold. No author can write the names of these functions.
pub(super) const FOR_TEXT: &str = "text!";
/// The same for the items of a list.
const ITEMS_FOR_TEXT: &str = "texts!";
/// The function that passes on a value in which no integer has lost digits.
const WITH_ALL_DIGITS: &str = "digits!";
/// The function that passes on an entry, or a list of entries, whose key is not `null`.
const WITH_KEY: &str = "key!";

/// The function for `*` on a literal text.
const REPEAT: &str = "*!";
/// The function that passes on an operand of a condition.
const FOR_CONDITION: &str = "condition!";

/// The functions that turn their input into text, and would write `null`.
const TEXT_FUNCTIONS: [&str; 7] = ["tostring", "@text", "@uri", "@sh", "@html", "@base64", "@base64d"];
/// Those that write `null` on purpose.
const FORMAT_FUNCTIONS: [&str; 7] = ["tojson", "@json", "@csv", "@tsv", "as_lines", "as_table", "as_html_table"];

/// A step after which jq would go on.
#[derive(Clone, Debug)]
pub(super) enum Mistake {
    /// Arithmetic on these operands.
    Calculation(Val, Val),
    /// A comparison of these operands.
    Order(Val, Val),
    /// `==` or `!=` between two missing members.
    NothingToCompare,
    NullInText,
    /// All entries with the key `null` would become one member.
    NullAsKey,
    /// Decoded bytes are not UTF-8.
    NotText,
    /// An integer has lost digits.
    Rounded,
    SeveralResults,
    /// A condition has this value.
    Condition(Val),
    /// The member that a parameter copies is missing.
    MissingParameter,
    /// The member that a filter expects is missing.
    NothingExpected,
}

/// What the place of an expression requires of its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Demand {
    /// Nothing.
    Any,
    /// It becomes text.
    Text,
    /// It decides.
    Condition,
    /// It may be `null` to leave something out, but not merely because a member is missing.
    Parameter,
    /// It is the value that an event must have. The same holds.
    Expected,
}

impl Demand {
    /// The mistake of giving `value` here. `is_missing` says that the expression is a path to a missing member of a variable or the input.
    pub(super) fn mistake(self, value: &Val, is_missing: bool) -> Option<Mistake> {
        match (self, value) {
            (_, Val::Float(number)) if is_beyond_integers(*number) => Some(Mistake::Rounded),
            (Self::Text, _) if contains_rounded(value) => Some(Mistake::Rounded),
            (Self::Text, Val::Null) => Some(Mistake::NullInText),
            (Self::Parameter, _) if is_missing => Some(Mistake::MissingParameter),
            (Self::Expected, _) if is_missing => Some(Mistake::NothingExpected),
            (Self::Condition, Val::Null | Val::Bool(_)) => None,
            (Self::Condition, _) => Some(Mistake::Condition(value.clone())),
            _ => None,
        }
    }
}

thread_local! {
    static IS_STRICT: Cell<bool> = const { Cell::new(false) };
    static MISTAKE: RefCell<Option<Mistake>> = const { RefCell::new(None) };
}

/// Runs an evaluation, and also returns its last mistake if it `is_strict`.
pub(super) fn watching<T>(is_strict: bool, evaluate: impl FnOnce() -> T) -> (T, Option<Mistake>) {
    IS_STRICT.set(is_strict);
    let result = evaluate();
    IS_STRICT.set(false);
    (result, MISTAKE.take())
}

/// Whether this evaluation is strict.
pub(super) fn is_strict() -> bool {
    IS_STRICT.get()
}

/// Ends a strict evaluation with `mistake`.
pub(super) fn refuse(mistake: Mistake) -> Result<(), Error> {
    if !is_strict() {
        return Ok(());
    }
    // After a limit, values are replaced by `null`, which is not the author's mistake.
    if meter::reached().is_none() {
        MISTAKE.set(Some(mistake));
    }
    Err(meter::stop(Limit::Mistake).into())
}

/// Refuses the operands on which only jq's tolerance gives a result. `null` may begin a list or an object.
pub(super) fn check_operands(left: &Val, operator: Math, right: &Val) -> Result<(), Error> {
    let is_tolerated = match (operator, left, right) {
        (Math::Add, Val::Null, other) | (Math::Add, other, Val::Null) => !matches!(other, Val::Arr(_) | Val::Obj(_)),
        (Math::Mul, Val::Str(_), other) | (Math::Mul, other, Val::Str(_)) => other.as_float().is_some(),
        _ => false,
    };
    if is_tolerated { refuse(Mistake::Calculation(left.clone(), right.clone())) } else { Ok(()) }
}

/// Notes operands that jq refuses too, so that their error can be explained if it ends the evaluation.
pub(super) fn note_refused(left: &Val, right: &Val) {
    if is_strict() && meter::reached().is_none() && !have_one_type(left, right) {
        MISTAKE.set(Some(Mistake::Calculation(left.clone(), right.clone())));
    }
}

/// Refuses an integer that has lost digits as it was read from a text. Other evaluations only warn.
pub(super) fn check_rounding(has_rounded: bool) -> Result<(), Error> {
    if has_rounded {
        refuse(Mistake::Rounded)?;
    }
    meter::note_rounding(has_rounded);
    Ok(())
}

fn have_one_type(left: &Val, right: &Val) -> bool {
    left.kind() == right.kind() && !matches!(left, Val::Null)
}

/// `term` with the checks of its top. The terms inside it already have theirs. `called` gets the functions that this adds.
///
/// A text that `is_compared` goes nowhere, so it may be made of `null`.
pub(super) fn checked<'s>(term: Tree<'s>, is_compared: bool, called: &mut BTreeSet<(&'s str, usize)>) -> Tree<'s> {
    let mut call = |name: &'s str, arguments: Vec<Tree<'s>>| {
        called.insert((name, arguments.len()));
        Term::Call(name, arguments)
    };
    let pipe = |left, right| Term::BinOp(Box::new(left), BinaryOp::Pipe(None), Box::new(right));
    match term {
        Term::BinOp(left, BinaryOp::Cmp(operator @ (Cmp::Eq | Cmp::Ne)), right) => {
            match (member_of(&left), member_of(&right)) {
                (Some(left), Some(right)) => call(name_of(operator), left.into_iter().chain(right).collect()),
                _ if is_number_or_flag(&left) || is_number_or_flag(&right) => {
                    call(name_of(operator), vec![*left, *right])
                }
                _ => Term::BinOp(left, BinaryOp::Cmp(operator), right),
            }
        }
        Term::BinOp(left, BinaryOp::Cmp(operator), right) => call(name_of(operator), vec![*left, *right]),
        // A literal is no number that has arrived as text.
        Term::BinOp(left, BinaryOp::Math(Math::Mul), right) if plain_text(&left).is_some() => {
            call(REPEAT, vec![*left, *right])
        }
        term if is_compared => term,
        Term::Str(format, parts) if format.is_none_or(|format| TEXT_FUNCTIONS.contains(&format)) => {
            let parts = parts.into_iter().map(|part| match part {
                StrPart::Term(inner) => StrPart::Term(pipe(inner, call(FOR_TEXT, Vec::new()))),
                plain => plain,
            });
            Term::Str(format, parts.collect())
        }
        Term::Call(name, _) if TEXT_FUNCTIONS.contains(&name) => pipe(call(FOR_TEXT, Vec::new()), term),
        Term::Call(name, _) if FORMAT_FUNCTIONS.contains(&name) => pipe(call(WITH_ALL_DIGITS, Vec::new()), term),
        Term::Call("from_entries", _) => pipe(call(WITH_KEY, Vec::new()), term),
        Term::Call(name @ "with_entries", arguments) => {
            Term::Call(name, arguments.into_iter().map(|change| pipe(change, call(WITH_KEY, Vec::new()))).collect())
        }
        Term::Call("join", _) => pipe(call(ITEMS_FOR_TEXT, Vec::new()), term),
        term => term,
    }
}

/// A whole expression with checks of the operands of its outermost `and`, `or` and `not`. They are conditions themselves.
pub(super) fn with_checked_conditions(term: Tree<'_>) -> Tree<'_> {
    match term {
        Term::BinOp(left, operator @ (BinaryOp::And | BinaryOp::Or), right) => {
            Term::BinOp(checked_condition(*left), operator, checked_condition(*right))
        }
        Term::BinOp(left, operator @ BinaryOp::Pipe(None), right) if matches!(*right, Term::Call("not", _)) => {
            Term::BinOp(checked_condition(*left), operator, right)
        }
        term => term,
    }
}

fn checked_condition(term: Tree<'_>) -> Box<Tree<'_>> {
    Box::new(match term {
        Term::Path(..) | Term::Var(_) | Term::Id => {
            Term::BinOp(Box::new(term), BinaryOp::Pipe(None), Box::new(Term::Call(FOR_CONDITION, Vec::new())))
        }
        term => with_checked_conditions(term),
    })
}

fn name_of(operator: Cmp) -> &'static str {
    match operator {
        Cmp::Lt => "<!",
        Cmp::Le => "<=!",
        Cmp::Gt => ">!",
        Cmp::Ge => ">=!",
        Cmp::Eq => "==!",
        Cmp::Ne => "!=!",
    }
}

/// Whether `term` is a literal number or boolean, or the text of one.
fn is_number_or_flag(term: &Tree<'_>) -> bool {
    matches!(term, Term::Num(_) | Term::Call("true" | "false", _)) || plain_text(term).and_then(spelled).is_some()
}

/// The number or the boolean that `text` spells.
fn spelled(text: &str) -> Option<Val> {
    let flag = text.to_ascii_lowercase().parse().ok().map(Val::Bool);
    flag.or_else(|| text.parse().ok().filter(|number: &f64| number.is_finite()).map(Val::Float))
}

/// The object and the key of a path that has one result and ends with a literal key.
fn member_of<'s>(term: &Tree<'s>) -> Option<[Tree<'s>; 2]> {
    let Term::Path(head, Path(parts)) = term else { return None };
    let ((Part::Index(key), Opt::Essential), before) = parts.split_last()? else { return None };
    let is_plain = plain_text(key).is_some() && results::of(term) == Results::One;
    is_plain.then(|| [Term::Path(head.clone(), Path(before.to_vec())), key.clone()])
}

/// The functions that [`checked`] calls.
pub(super) fn functions() -> [Fun<Kind>; 14] {
    [
        run((name_of(Cmp::Lt), v(2), |cv| bome(by_order(cv, Cmp::Lt)))),
        run((name_of(Cmp::Le), v(2), |cv| bome(by_order(cv, Cmp::Le)))),
        run((name_of(Cmp::Gt), v(2), |cv| bome(by_order(cv, Cmp::Gt)))),
        run((name_of(Cmp::Ge), v(2), |cv| bome(by_order(cv, Cmp::Ge)))),
        run((name_of(Cmp::Eq), v(2), |cv| bome(by_values(cv, Cmp::Eq)))),
        run((name_of(Cmp::Ne), v(2), |cv| bome(by_values(cv, Cmp::Ne)))),
        run((name_of(Cmp::Eq), v(4), |cv| bome(by_members(cv, Cmp::Eq)))),
        run((name_of(Cmp::Ne), v(4), |cv| bome(by_members(cv, Cmp::Ne)))),
        run((FOR_CONDITION, v(0), |cv| {
            bome(Demand::Condition.mistake(&cv.1, false).map_or(Ok(()), refuse).map(|()| cv.1))
        })),
        run((WITH_ALL_DIGITS, v(0), |cv| bome(check_digits(&cv.1).map(|()| cv.1)))),
        run((WITH_KEY, v(0), |cv| bome(check_key(&cv.1).map(|()| cv.1)))),
        run((REPEAT, v(2), |cv| bome(repeated(cv)))),
        run((FOR_TEXT, v(0), |cv| bome(check_for_text(&cv.1).map(|()| cv.1)))),
        run((ITEMS_FOR_TEXT, v(0), |cv| bome(check_items_for_text(&cv.1).map(|()| cv.1)))),
    ]
}

fn by_order(mut cv: Cv<'_, Kind>, operator: Cmp) -> ValR {
    let right = cv.0.pop_var();
    let left = cv.0.pop_var();
    if !have_one_type(&left, &right) {
        refuse(Mistake::Order(left.clone(), right.clone()))?;
    }
    Ok(Val::Bool(operator.run(&left, &right)))
}

fn repeated(mut cv: Cv<'_, Kind>) -> ValR {
    let times = cv.0.pop_var();
    let text = cv.0.pop_var();
    match (text.as_text(), times.as_float()) {
        (Some(text), Some(times)) => repeat(text, times),
        _ => text * times,
    }
}

fn by_members(mut cv: Cv<'_, Kind>, operator: Cmp) -> ValR {
    let mut member = || {
        let key = cv.0.pop_var();
        let object = cv.0.pop_var();
        let is_missing = key.as_text().and_then(|key| object.get(key)).is_none();
        object.index_by(&key).map(|value| (value, is_missing))
    };
    let (right, lacks_right) = member()?;
    let (left, lacks_left) = member()?;
    if lacks_left && lacks_right {
        refuse(Mistake::NothingToCompare)?;
    }
    equality(&left, operator, &right)
}

fn by_values(mut cv: Cv<'_, Kind>, operator: Cmp) -> ValR {
    let right = cv.0.pop_var();
    let left = cv.0.pop_var();
    equality(&left, operator, &right)
}

/// Refuses operands that differ only in their types, such as `"0"` and `0`, and those whose last digits are not known.
fn equality(left: &Val, operator: Cmp, right: &Val) -> ValR {
    let spells = |text: &Val, other: &Val| match (text.as_text().and_then(spelled), other) {
        (Some(Val::Bool(flag)), Val::Bool(other)) => flag == *other,
        (Some(Val::Float(number)), _) => other.as_float().is_some_and(|other| number.total_cmp(&other).is_eq()),
        _ => false,
    };
    if spells(left, right) || spells(right, left) {
        refuse(Mistake::Order(left.clone(), right.clone()))?;
    }
    if matches!((left, right), (Val::Float(_), Val::Float(_))) && contains_rounded(left) && contains_rounded(right) {
        refuse(Mistake::Rounded)?;
    }
    Ok(Val::Bool(operator.run(left, right)))
}

fn check_digits(value: &Val) -> Result<(), Error> {
    if contains_rounded(value) { refuse(Mistake::Rounded) } else { Ok(()) }
}

fn check_key(entry: &Val) -> Result<(), Error> {
    if let Some(entries) = entry.as_items() {
        return entries.iter().try_for_each(check_key);
    }

    let is_given = |name| entry.get(name).is_some_and(|key| !matches!(key, Val::Null));
    let is_keyless = entry.get("key").is_some() && !["key", "Key", "name", "Name", "k", "K"].into_iter().any(is_given);
    if is_keyless { refuse(Mistake::NullAsKey) } else { Ok(()) }
}

fn check_for_text(value: &Val) -> Result<(), Error> {
    Demand::Text.mistake(value, false).map_or(Ok(()), refuse)
}

fn check_items_for_text(value: &Val) -> Result<(), Error> {
    let members = value.as_members().into_iter().flatten().map(|(_, member)| member);
    value.as_items().into_iter().flatten().chain(members).try_for_each(check_for_text)
}
