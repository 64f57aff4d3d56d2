//! Enters text into a field, and verifies that the field has kept it. Messages omit the text, which may be a password.

use std::time::{Duration, Instant};

use fleet_tool_server::Failure;
use fleet_tool_support::joined::Joined;
use serde_json::{Value, json};

use super::arguments::{OnElement, Readiness, Text, Type};
use super::connection::Problem;
use super::entry;
use super::input::{begin_action, dispatch, press_keys};
use super::keys;
use super::model::text;
use super::page::{Page, Place};
use super::selector::Locator;
use super::submission::follow_input;

/// The most characters for `keyByKey`.
const KEYS_MAX: usize = 10_000;
/// The time for a page to put the text into a field that does not have it at once.
const SETTLING_LIMIT: Duration = Duration::from_secs(1);

/// The text of one call.
struct Input {
    text: String,
    is_replacing: bool,
    is_key_by_key: bool,
}

/// The field that has received the text.
struct Field<'a> {
    place: &'a Place,
    /// Finds its successor if the page draws it again.
    locator: Locator,
    /// Its content before the input.
    before: String,
    /// The number of characters that were typed one by one.
    keys: usize,
}

pub(super) fn type_text(
    page: &Page,
    Joined(target, Type { value, clear, key_by_key, press, verify }): OnElement<Type>,
) -> Result<Value, Failure> {
    let locator = Locator::required(&target)?;
    let is_verified = verify != Some(false);
    let needs_point =
        is_verified && matches!(&value, Text::Number(number) if entry::has_two_readings(&number.to_string()));
    let input = Input {
        text: value.into_string(),
        is_replacing: clear != Some(false),
        is_key_by_key: key_by_key == Some(true),
    };
    let last_key = press.as_deref().map(keys::events).transpose()?.unwrap_or_default();
    if input.is_key_by_key && input.text.chars().count() > KEYS_MAX {
        return Err(Failure::invalid(format!("with `keyByKey`, `value` must have at most {KEYS_MAX} characters")));
    }
    let (place, since, prepared) = page.poll(|| {
        let place = page.find_for_action(&locator, &["control", "field", "visible", "enabled", "writable"])?;
        let since = begin_action(page);
        // A box for one character passes the next key to its neighbor.
        let request = json!({
            "value": input.text, "clear": input.is_replacing, "mayMoveOn": input.is_key_by_key, "needsPoint": needs_point,
        });
        let prepared = page.run(&place.scope, "prepare", request)?;
        Ok((place, since, prepared))
    })?;
    if prepared["state"] == "end" {
        press_keys(page, &place, keys::events("End")?)?;
    }
    if prepared["state"] != "done" {
        input.enter(page, &place)?;
    }

    // The last key may submit the form, so the verification comes first.
    let keys = if input.is_key_by_key { input.text.chars().count() } else { 0 };
    let field = Field { place: &place, locator: locator.auxiliary(), before: text(&prepared["before"]), keys };
    if is_verified {
        field.verify(page, "the field has not accepted the text", |content| {
            content.is_some_and(|content| input.is_kept(&field.before, content))
        })?;
    }
    let key_name = last_key.iter().map(|event| text(&event["key"])).find(|name| name == "Tab" || name == "Enter");
    let has_left = follow_input(page, &place, since, Readiness::Load, || press_keys(page, &place, last_key))?;

    // Many fields change their text only when it is complete. Enter may also send it, and then reset the field.
    if let Some(key_name) = key_name.filter(|_| is_verified && !has_left) {
        let is_reset = |content: &str| key_name == "Enter" && (content.trim().is_empty() || content == field.before);
        field.verify(page, &format!("the field has changed the text after {key_name}"), |content| {
            content.is_none_or(|content| input.is_kept(&field.before, content) || is_reset(content))
        })?;
    }
    Ok(json!({}))
}

impl Input {
    fn enter(&self, page: &Page, place: &Place) -> Result<(), Failure> {
        match self.text.as_str() {
            "" if self.is_replacing => press_keys(page, place, keys::events("Delete")?),
            text if self.is_key_by_key => text
                .chars()
                .filter(|character| *character != '\r')
                .try_for_each(|character| press_keys(page, place, keys::events(&character.to_string())?)),
            text => {
                dispatch(page, place, "Input.insertText", json!({"text": text}))?;
                press_keys(page, place, vec![keys::end_of_insertion()])
            }
        }
    }

    fn is_kept(&self, before: &str, content: &str) -> bool {
        match self.text.as_str() {
            // A mask may show a place for each missing character.
            typed if !self.is_replacing => entry::is_kept(&(before.replace('_', "") + typed), content),
            "" => entry::is_empty(content),
            typed => entry::is_kept(typed, content),
        }
    }
}

impl Field<'_> {
    /// Fails with `problem` unless the content soon passes `is_right`, which gets `None` if the field is gone.
    fn verify(&self, page: &Page, problem: &str, is_right: impl Fn(Option<&str>) -> bool) -> Result<(), Failure> {
        let end = page.deadline.min(Instant::now() + SETTLING_LIMIT);
        let content = loop {
            page.yield_to(&self.place.scope)?;
            match self.content(page)? {
                content if is_right(content.as_deref()) => return Ok(()),
                content if Instant::now() >= end => break content,
                _ => page.pause(),
            }
        };

        let state = match content.as_deref() {
            None => "it has disappeared",
            Some("") => "it is empty",
            Some(content) if content == self.before => "it has its earlier text",
            Some(_) => "it has another text",
        };
        let advice =
            "correct `value`, try `keyByKey: true`, or set `verify: false` if the page completes or moves the text";
        Err(Failure::invalid(format!("{problem}: {state}; {advice}")))
    }

    fn content(&self, page: &Page) -> Result<Option<String>, Failure> {
        let read = |place: &Place| page.run(&place.scope, "entered", json!({"keys": self.keys}));
        let content = match read(self.place) {
            Err(Problem::Pending(_)) => page.find(&self.locator, &["control"]).and_then(|successor| read(&successor)),
            content => content,
        };
        match content {
            Ok(content) => Ok(Some(text(&content))),
            Err(Problem::Pending(_)) => Ok(None),
            Err(Problem::Final(failure)) => Err(failure),
        }
    }
}
