//! Types a one-time code into a field or a row of boxes, and keeps it out of results.
//!
//! Many pages send the code as soon as it is complete. So the fields are verified before the last digit.

mod totp;

use std::time::Duration;

use fleet_tool_server::{Failure, FailureKind};
use fleet_tool_support::joined::Joined;
use serde_json::{Value, json};

use super::arguments::{OnElement, Readiness, TypeCode};
use super::connection::Problem;
use super::input::{begin_action, press_keys};
use super::keys;
use super::navigation::follow;
use super::page::{Page, Place};
use super::selector::Locator;
use super::submission::follow_input;
use totp::{Generator, Settings};

/// The time for a page to show the digits that it has received.
const SETTLING_LIMIT: Duration = Duration::from_secs(1);
/// The time for a page to enable a field again after it has checked the code.
const CHECK_LIMIT: Duration = Duration::from_secs(2);
/// The most characters between two digits of a code that a page shows in groups or boxes.
const GAP_MAX: usize = 3;

pub(super) fn type_code(
    page: &Page,
    Joined(target, TypeCode { secret, digits, period, algorithm, press }): OnElement<TypeCode>,
) -> Result<Value, Failure> {
    let generator = Generator::new(&secret, Settings { digits, period_seconds: period, algorithm })?;
    let (locator, last_key) = (Locator::required(&target)?, press.as_deref().map(keys::events).transpose()?);
    let place = page.poll(|| {
        let place = page.find_for_action(&locator, &["any", "control", "visible"])?;
        page.run(&place.scope, "findCodeFields", json!({"digits": generator.digits}))?;
        Ok(place)
    })?;
    // The fields come first, because waiting for them could outlast the code.
    let code = loop {
        match generator.code(jiff::Timestamp::now().as_duration().unsigned_abs()) {
            Ok(code) => break code,
            Err(left) => std::thread::sleep(left),
        }
    };
    let page = &page.renewed();
    page.connection.model(|model| model.code.clone_from(&code));
    let since = begin_action(page);
    enter(page, &place, &code)?;
    if follow(page, &place, since, Readiness::Load)? {
        return Ok(json!({}));
    }
    verify_last_digit(page, &place, &code)?;
    let Some(last_key) = last_key else { return Ok(json!({})) };
    // A page that has already taken the code needs no key.
    let has_field = match page.within(CHECK_LIMIT).poll(|| page.run(&place.scope, "focusLastCodeField", Value::Null)) {
        Ok(has_field) => has_field == true,
        Err(Problem::Pending(_)) => false,
        Err(Problem::Final(failure)) => return Err(failure),
    };
    let page = &page.renewed();
    let input = || if has_field { press_keys(page, &place, last_key) } else { Ok(()) };
    follow_input(page, &place, since, Readiness::Load, input)?;
    Ok(json!({}))
}

/// A page that has taken the code may clear or remove its fields, so only the lack of one digit is a failure.
fn verify_last_digit(page: &Page, place: &Place, code: &str) -> Result<(), Failure> {
    Ok(page.within(SETTLING_LIMIT).poll(|| match page.run(&place.scope, "countCodeDigits", Value::Null) {
        Ok(count) if count == code.len() - 1 => {
            Err(Problem::pending(FailureKind::Invalid, "the page has not kept the last digit of the code"))
        }
        Ok(_) | Err(Problem::Pending(_)) => Ok(()),
        Err(problem) => Err(problem),
    })?)
}

fn enter(page: &Page, place: &Place, code: &str) -> Result<(), Failure> {
    for (position, digit) in code.char_indices() {
        if position + 1 == code.len() {
            let verify = || page.run(&place.scope, "verifyCode", json!({"typed": code[..position]}));
            match page.within(SETTLING_LIMIT).poll(verify) {
                Err(Problem::Pending(failure)) => return Err(Failure::invalid(failure.message)),
                verified => verified?,
            };
        }
        page.poll(|| page.run(&place.scope, "focusDigit", json!({"position": position})))?;
        press_keys(page, place, keys::events(&digit.to_string())?)?;
        page.yield_to(&place.scope)?;
    }
    Ok(())
}

/// `text` with `***` in place of the latest code.
pub(super) fn masked(page: &Page, text: &str) -> String {
    without(&page.connection.model(|model| model.code.clone()), text)
}

/// Masks the latest code in all texts of `value`.
pub(super) fn mask(page: &Page, value: &mut Value) {
    match value {
        Value::String(text) => *text = masked(page, text),
        Value::Array(items) => items.iter_mut().for_each(|item| mask(page, item)),
        Value::Object(members) => members.values_mut().for_each(|member| mask(page, member)),
        _ => {}
    }
}

fn without(code: &str, mut text: &str) -> String {
    let mut result = String::new();
    while let Some(first) = text.chars().next() {
        let rest = code.strip_prefix(first).and_then(|others| after_digits(others, &text[1..]));
        match rest {
            Some(_) => result.push_str("***"),
            None => result.push(first),
        }
        text = rest.unwrap_or(&text[first.len_utf8()..]);
    }
    result
}

/// The rest of `text` if it begins with `digits`, which may have gaps.
fn after_digits<'a>(digits: &str, text: &'a str) -> Option<&'a str> {
    digits.chars().try_fold(text, |rest, digit| {
        let next = rest.trim_start_matches(|character: char| character.is_whitespace() || character == '-');
        next.strip_prefix(digit).filter(|_| rest.len() - next.len() <= GAP_MAX)
    })
}

#[cfg(test)]
mod tests {
    use super::without;

    #[test]
    fn code_is_masked_also_in_groups_and_boxes() {
        assert_eq!(without("112345", "ä ?c=1112345& 112 - 345, 1\n1\n2\n3\n4\n5 11234"), "ä ?c=1***& ***, *** 11234");
        assert_eq!(without("", "112345"), "112345");
    }
}
