//! Secrets in effects. The interpreter never has the value of a secret. It only knows where in an effect which secret
//! belongs, and the robot inserts the values when it runs the effect. So no journal, snapshot or report contains one.
//!
//! The interpreter makes effects from templates, in which a secret can only stand as `${ $secrets.NAME }`. It makes
//! each effect twice. The first time, the secrets' names take the place of their values; this shows a character that
//! the effect does not contain. The second time, each name stands between two of these characters. `seal` removes
//! these names again and notes their places. Data does not contain the character, so data cannot request a secret.
//!
//! Secrets can only be in the [`Redacted`](super::effect::Redacted) fields of an effect.

mod confidential;
mod receivers;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use self::confidential::confidential_parts;
use super::effect::Effect;
use super::effect::redacted::Insertion;
use super::event::ErrorObject;
use super::{Machine, fault};
use crate::expr::Val;
use crate::expr::template::to_text;
use crate::source::pointer_join;

/// Characters without a meaning. An effect leaves at least one of them free.
pub(crate) const MARKS: std::ops::RangeInclusive<char> = '\u{e000}'..='\u{f8ff}';

/// An effect whose secrets are missing.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SecretEffect {
    /// The effect without them.
    pub effect: Effect,
    /// Where they belong, in the order of the effect.
    pub secrets: Vec<SecretPlace>,
    /// The connection that gives it a server and a credential.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connection: Option<ConnectionUse>,
}

/// How a task uses a connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConnectionUse {
    /// Its name in the namespace of the job.
    pub name: String,
    /// Whether the job has declared that it needs the robot's files. Policies rely on that, so a connector gets none otherwise.
    pub may_use_files: bool,
}

impl Effect {
    /// The same effect with a `connection`.
    pub(super) fn through(self, connection: ConnectionUse) -> Self {
        let mut sealed = match self {
            Self::Secret(sealed) => sealed,
            effect => Box::new(SecretEffect { effect, secrets: Vec::new(), connection: None }),
        };
        sealed.connection = Some(connection);
        Self::Secret(sealed)
    }
}

/// Where in an effect a secret belongs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretPlace {
    /// JSON pointer of a text in the effect.
    pub pointer: String,
    /// Byte offset in that text at which the secret is inserted.
    pub at: usize,
    /// The name of the secret, then the keys to a part of it.
    pub keys: Vec<String>,
}

impl SecretPlace {
    /// The pointer within the field at `field`, if the place is in that field.
    fn within(&self, field: &str) -> Option<&str> {
        self.pointer.strip_prefix(field).filter(|rest| rest.is_empty() || rest.starts_with('/'))
    }
}

/// What an expression returns for a secret while an effect is made.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Naming {
    /// An error: no effect is being made.
    #[default]
    Refused,
    /// Its name.
    Plain,
    /// Its name between two marks.
    Marked(char),
}

impl Naming {
    /// The value that stands for the secret at `keys`.
    pub(super) fn name(self, keys: &[String]) -> Result<Val, String> {
        let name = serde_json::to_string(keys).map_err(|error| error.to_string())?;
        match self {
            Self::Refused => Err("a secret can only be sent".to_owned()),
            Self::Plain => Ok(Val::text(name)),
            Self::Marked(mark) => Ok(Val::text(format!("{mark}{name}{mark}"))),
        }
    }
}

impl Machine {
    /// Whether the workflow declares secrets.
    pub fn has_secrets(&self) -> bool {
        !self.workflow.workflow().components.secrets.is_empty()
    }

    /// The effect that `make` makes from templates, with the places of its secrets.
    pub(super) fn make_effect(
        &mut self,
        make: impl Fn(&Self) -> Result<Effect, ErrorObject>,
    ) -> Result<Effect, ErrorObject> {
        if !self.has_secrets() {
            return make(self);
        }
        let mut make_with = |naming| {
            self.naming = naming;
            let effect = make(self);
            self.naming = Naming::Refused;
            effect
        };
        let plain = make_with(Naming::Plain)?;
        let taken: BTreeSet<char> = json_of(&plain)?.chars().filter(|character| MARKS.contains(character)).collect();
        let mark = MARKS.into_iter().find(|mark| !taken.contains(mark));
        let mark = mark.ok_or_else(|| fault::runtime("the data has every character that could mark a secret"))?;
        seal(make_with(Naming::Marked(mark))?, mark)
    }
}

fn json_of(effect: &Effect) -> Result<String, ErrorObject> {
    serde_json::to_string(effect).map_err(|error| fault::runtime(error.to_string()))
}

/// Removes the names between marks from an effect and notes their places.
fn seal(mut effect: Effect, mark: char) -> Result<Effect, ErrorObject> {
    let unreadable = |error: serde_json::Error| fault::runtime(format!("the secrets cannot be placed: {error}"));
    let mut secrets = Vec::new();
    let mut is_in_host = false;
    for (pointer, field) in effect.redacted_fields() {
        let (mut value, before) = (field.public_json().map_err(unreadable)?, secrets.len());
        take_out(&mut value, &pointer, mark, &mut secrets).map_err(unreadable)?;
        if let (Insertion::Uri, Some(place), Some(uri)) = (field.insertion(), secrets.get(before), value.as_str()) {
            is_in_host |= is_in_authority(uri, place.at);
        }
        if secrets.len() > before {
            field.set_public(value).map_err(unreadable)?;
        }
    }
    if is_in_host {
        return Err(fault::expression(
            "a secret cannot be part of a host; for a user and password there is `authentication`",
        ));
    }
    if json_of(&effect)?.contains(mark) {
        return Err(fault::runtime("a secret is in a part of the effect that cannot contain one"));
    }
    if secrets.is_empty() {
        return Ok(effect);
    }
    // As in the first release, an effect with secrets takes the form that a journal would give it: a body of `null` is none.
    let effect = serde_json::to_value(&effect).and_then(serde_json::from_value).map_err(unreadable)?;
    Ok(Effect::Secret(Box::new(SecretEffect { effect, secrets, connection: None })))
}

fn take_out(
    value: &mut Value,
    pointer: &str,
    mark: char,
    secrets: &mut Vec<SecretPlace>,
) -> Result<(), serde_json::Error> {
    match value {
        Value::String(text) if text.contains(mark) => {
            let mut rest = String::new();
            for (index, part) in text.split(mark).enumerate() {
                if index % 2 == 0 {
                    rest.push_str(part);
                } else {
                    let keys = serde_json::from_str(part)?;
                    secrets.push(SecretPlace { pointer: pointer.to_owned(), at: rest.len(), keys });
                }
            }
            *text = rest;
        }
        Value::Array(items) => {
            for (index, item) in items.iter_mut().enumerate() {
                take_out(item, &format!("{pointer}/{index}"), mark, secrets)?;
            }
        }
        Value::Object(members) => {
            for (key, member) in members {
                take_out(member, &pointer_join(pointer, key), mark, secrets)?;
            }
        }
        _ => {}
    }
    Ok(())
}

/// Whether byte `at` of a URI is before its path. Secrets are in the order of the text, so the first one decides.
fn is_in_authority(uri: &str, at: usize) -> bool {
    let authority = uri.find("://").map_or(0, |scheme| scheme + 3);
    let path = uri[authority..].find(['/', '?', '#']).map(|length| authority + length);
    path.is_none_or(|path| at <= path)
}

impl SecretEffect {
    /// The names of its secrets.
    pub fn names(&self) -> BTreeSet<&str> {
        self.secrets.iter().filter_map(|place| place.keys.first()).map(String::as_str).collect()
    }

    /// The effect with its secrets. `secret` returns each by its name.
    ///
    /// # Errors
    /// An `authorization` error that names a part which a secret does not have.
    pub fn fill<'a>(&self, secret: impl Fn(&str) -> Option<&'a Value>) -> Result<Effect, ErrorObject> {
        let misplaced = || fault::runtime("the effect has no place for its secrets");
        let mut effect = self.effect.clone();
        let mut left = self.secrets.len();
        for (pointer, field) in effect.redacted_fields().into_iter().rev() {
            let places = self.secrets.iter().filter_map(|place| Some((place, place.within(&pointer)?)));
            let places: Vec<(&SecretPlace, &str)> = places.collect();
            if places.is_empty() {
                continue;
            }
            let mut value = field.public_json().map_err(|_| misplaced())?;
            // The last first, so that the offsets of the others stay valid.
            for (place, within) in places.iter().rev() {
                let found = part(&secret, &place.keys).ok_or_else(|| unknown(&place.keys))?;
                let is_alone = places.iter().filter(|(_, other)| other == within).count() == 1;
                match value.pointer_mut(within) {
                    Some(text) if field.insertion() == Insertion::Json && is_alone && text == "" => {
                        *text = found.clone();
                    }
                    Some(Value::String(text)) if text.is_char_boundary(place.at) => {
                        text.insert_str(place.at, &to_text(&Val::from(found)));
                    }
                    _ => return Err(misplaced()),
                }
            }
            field.set_exposed(value).map_err(|_| misplaced())?;
            left -= places.len();
        }
        if left == 0 { Ok(effect) } else { Err(misplaced()) }
    }
}

fn unknown(keys: &[String]) -> ErrorObject {
    let detail = format!("there is no secret `{}` here", keys.join("."));
    ErrorObject::standard("authorization", 403, "secret not known", detail)
}

/// The part of a secret at `keys`. A secret that is text is also its own `token`, so that a file can be a bearer token.
fn part<'a>(secret: &impl Fn(&str) -> Option<&'a Value>, keys: &[String]) -> Option<&'a Value> {
    let (name, keys) = keys.split_first()?;
    let whole = secret(name)?;
    if whole.is_string() && keys == ["token"] {
        return Some(whole);
    }
    keys.iter().try_fold(whole, |value, key| value.get(key)).filter(|value| !value.is_null())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::machine::effect::{HttpOutput, HttpRequest};

    fn request(method: &str, uri: &str) -> Effect {
        Effect::Http(HttpRequest {
            method: method.to_owned(),
            uri: uri.to_owned().into(),
            headers: vec![("X-Key".to_owned(), String::new())].into(),
            query: Vec::new().into(),
            body: None.into(),
            output: HttpOutput::Content,
            redirect: false,
            authentication: None,
            files: Default::default(),
        })
    }

    #[test]
    fn filled_effect_shows_no_secret() {
        let place = |pointer: &str, at| SecretPlace { pointer: pointer.to_owned(), at, keys: vec!["key".to_owned()] };
        let secrets = vec![place("/Http/uri", 10), place("/Http/headers/0/1", 0)];
        let sealed = SecretEffect { effect: request("GET", "https://h/"), secrets, connection: None };
        let secret = json!("hunter2");
        let effect = sealed.fill(|_| Some(&secret)).expect("the secret is known");
        let Effect::Http(filled) = &effect else { panic!("{effect:?}") };
        assert_eq!(filled.uri.expose().as_str(), "https://h/hunter2");
        assert_eq!(filled.headers.expose()[0].1, "hunter2");
        assert!(!format!("{effect:?}").contains("hunter2"));
        assert!(!json_of(&effect).expect("an effect is JSON").contains("hunter2"));
    }

    #[test]
    fn secret_outside_of_redacted_fields_is_refused() {
        let mark = *MARKS.start();
        let named = format!("{mark}[\"key\"]{mark}");
        assert!(matches!(seal(request("GET", &format!("https://h/{named}")), mark), Ok(Effect::Secret(_))));
        assert!(seal(request(&named, "https://h/"), mark).is_err());
    }
}
