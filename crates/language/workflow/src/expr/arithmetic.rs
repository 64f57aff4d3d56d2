//! The operators `+ - * / %` of jq. Results remain integers where possible and become floats when they exceed the
//! integer range.

use std::ops::{Add, Div, Mul, Neg, Rem, Sub};
use std::sync::Arc;

use jaq_core::ops::Math;

use super::meter::{self, Limit};
use super::strict::{self, check_operands};
use super::val::{Object, Val};

/// A value, or an error that `try` can catch.
pub(super) type ValR = jaq_core::ValR<Val>;
/// An error that `try` can catch.
pub(super) type Error = jaq_core::Error<Val>;

impl From<Limit> for Error {
    fn from(limit: Limit) -> Self {
        Self::new(Val::text(limit.to_string()))
    }
}

/// jq refuses these operands too, so `try` catches the error. If nothing does, strict evaluation explains it.
fn wrong(left: Val, operation: Math, right: Val) -> ValR {
    strict::note_refused(&left, &right);
    Err(Error::math(left, operation, right))
}

/// Uses integer arithmetic if both values are integers and the result does not overflow, and float arithmetic
/// otherwise.
fn numbers(left: &Val, right: &Val, whole: fn(i64, i64) -> Option<i64>, float: fn(f64, f64) -> f64) -> Option<Val> {
    if let (Val::Int(left), Val::Int(right)) = (left, right)
        && let Some(result) = whole(*left, *right)
    {
        return Some(Val::Int(result));
    }
    Some(Val::number(float(left.as_float()?, right.as_float()?)))
}

impl Add for Val {
    type Output = ValR;

    fn add(self, other: Self) -> ValR {
        meter::step(1)?;
        if let Some(sum) = numbers(&self, &other, i64::checked_add, |left, right| left + right) {
            return Ok(sum);
        }
        check_operands(&self, Math::Add, &other)?;
        match (self, other) {
            (Self::Null, value) | (value, Self::Null) => Ok(value),
            (Self::Str(left), Self::Str(right)) => {
                let mut text = String::with_capacity(left.len() + right.len());
                text.push_str(&left);
                text.push_str(&right);
                Ok(Self::new_text(text)?)
            }
            (Self::Arr(left), Self::Arr(right)) => Ok(Self::append(left, right.items())?),
            (Self::Obj(left), Self::Obj(right)) => Ok(Self::merge(left, &right)?),
            (left, right) => wrong(left, Math::Add, right),
        }
    }
}

impl Sub for Val {
    type Output = ValR;

    fn sub(self, other: Self) -> ValR {
        meter::step(1)?;
        if let Some(difference) = numbers(&self, &other, i64::checked_sub, |left, right| left - right) {
            return Ok(difference);
        }
        match (self, other) {
            (Self::Arr(left), Self::Arr(right)) => {
                let kept = left.items().iter().filter(|item| !right.items().contains(item));
                Ok(Self::array(kept.cloned())?)
            }
            (left, right) => wrong(left, Math::Sub, right),
        }
    }
}

impl Mul for Val {
    type Output = ValR;

    fn mul(self, other: Self) -> ValR {
        meter::step(1)?;
        if let Some(product) = numbers(&self, &other, i64::checked_mul, |left, right| left * right) {
            return Ok(product);
        }
        check_operands(&self, Math::Mul, &other)?;
        match (self, other) {
            (Self::Str(text), number) | (number, Self::Str(text)) if number.as_float().is_some() => {
                repeat(&text, number.as_float().unwrap_or(0.0))
            }
            (Self::Obj(left), Self::Obj(right)) => merge_deep(left, &right),
            (left, right) => wrong(left, Math::Mul, right),
        }
    }
}

pub(super) fn repeat(text: &str, times: f64) -> ValR {
    if times.is_nan() || times <= 0.0 {
        return Ok(Val::Null);
    }
    let times = if meter::is_exact() { times.floor().max(1.0) } else { times.ceil() };
    let bytes = text.len() as f64 * times;
    // Refuse the size before allocating the text.
    if bytes > meter::budget().value_bytes as f64 {
        return Err(meter::stop(Limit::ValueSize).into());
    }
    Ok(Val::new_text(text.repeat(times as usize))?)
}

fn merge_deep(left: Arc<Object>, right: &Object) -> ValR {
    let (merged, done) = Val::change_object(left, |object| {
        for (key, value) in right.members() {
            meter::step(1)?;
            let value = match (object.members().get(key), value) {
                (Some(Val::Obj(_)), Val::Obj(new)) => match object.take(key) {
                    Some(Val::Obj(old)) => merge_deep(old, new)?,
                    _ => value.clone(),
                },
                _ => value.clone(),
            };
            object.put(key, Some(value));
        }
        Ok::<(), Error>(())
    })?;
    done.map(|()| merged)
}

impl Div for Val {
    type Output = ValR;

    fn div(self, other: Self) -> ValR {
        meter::step(1)?;
        let exact = |left: i64, right: i64| if right != 0 && left % right == 0 { Some(left / right) } else { None };
        if other.as_float() == Some(0.0) {
            return match self.as_float() {
                Some(_) if meter::is_exact() => Err(zero_divisor(&self, Math::Div, &other)),
                // Earlier versions create `infinite` and `nan` by dividing by zero.
                Some(left) => Ok(Self::Float(left / 0.0)),
                None => wrong(self, Math::Div, other),
            };
        }
        if let (Self::Int(i64::MIN), Self::Int(-1)) = (&self, &other) {
            return Ok(Self::Float(-(i64::MIN as f64)));
        }
        if let Some(quotient) = numbers(&self, &other, exact, |left, right| left / right) {
            return Ok(quotient);
        }
        match (&self, &other) {
            (Self::Str(text), Self::Str(separator)) => split(text, separator),
            _ => wrong(self, Math::Div, other),
        }
    }
}

fn zero_divisor(left: &Val, operation: Math, right: &Val) -> Error {
    Error::str(format_args!("cannot calculate {left} {} {right}, because the divisor is zero", operation.as_str()))
}

fn split(text: &str, separator: &str) -> ValR {
    meter::step(text.len() as u64 / 64)?;
    if text.is_empty() {
        return Ok(Val::from_items([]));
    }
    let parts: Result<Vec<_>, _> = if separator.is_empty() {
        text.chars().map(|character| Val::new_text(character.to_string())).collect()
    } else {
        text.split(separator).map(Val::new_text).collect()
    };
    Ok(Val::array(parts?)?)
}

impl Rem for Val {
    type Output = ValR;

    fn rem(self, other: Self) -> ValR {
        if meter::is_exact() { whole_remainder(self, other) } else { fractional_remainder(self, other) }
    }
}

/// The remainder of earlier versions, for which `5.5 % 2` is 1.5.
pub(super) fn fractional_remainder(left: Val, right: Val) -> ValR {
    meter::step(1)?;
    let whole = |left: i64, right: i64| if right == 0 { None } else { Some(left.wrapping_rem(right)) };
    if right.as_float() == Some(0.0) {
        return wrong(left, Math::Rem, right);
    }
    match numbers(&left, &right, whole, |left, right| left % right) {
        Some(remainder) => Ok(remainder),
        None => wrong(left, Math::Rem, right),
    }
}

/// The remainder as in jq, which drops the fractions of both operands.
fn whole_remainder(left: Val, right: Val) -> ValR {
    meter::step(1)?;
    let whole = |value: &Val| match value {
        Val::Int(number) => Some(i128::from(*number)),
        Val::Unsigned(number) => Some(i128::from(*number)),
        value => value.as_float().map(|number| number as i128),
    };
    let is_nan = |value: &Val| value.as_float().is_some_and(f64::is_nan);

    match (whole(&left), whole(&right)) {
        (Some(_), Some(_)) if is_nan(&left) || is_nan(&right) => Ok(Val::Float(f64::NAN)),
        (Some(_), Some(0)) => Err(zero_divisor(&left, Math::Rem, &right)),
        (Some(dividend), Some(divisor)) => {
            let remainder = dividend.wrapping_rem(divisor);
            Ok(i64::try_from(remainder).map_or(Val::Float(remainder as f64), Val::Int))
        }
        _ => wrong(left, Math::Rem, right),
    }
}

impl Neg for Val {
    type Output = ValR;

    fn neg(self) -> ValR {
        meter::step(1)?;
        match self {
            Self::Int(number) => Ok(number.checked_neg().map_or(Self::Float(-(number as f64)), Self::Int)),
            Self::Unsigned(number) => Ok(Self::Float(-(number as f64))),
            Self::Float(number) => Ok(Self::number(-number)),
            value => Err(Error::typ(value, "number")),
        }
    }
}
