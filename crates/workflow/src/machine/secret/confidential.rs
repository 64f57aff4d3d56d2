//! Decides which parts of a secret are masked in the result of an effect: those that the effect sends, except user names
//! and port numbers. Other parts are often in the data too, which masking would change.

use serde_json::Value;

use super::super::effect::redacted::Insertion;
use super::{SecretEffect, SecretPlace, part};
use crate::dsl::authentication::OAuth2Properties;
use crate::expr::Val;
use crate::expr::template::to_text;

impl SecretEffect {
    /// The parts of the secret `name` that no report may contain. Of settings for a token, these are the credentials:
    /// scopes and addresses are in the data of many calls.
    pub fn confidential(&self, name: &str, secret: &Value) -> Vec<Value> {
        let mut effect = self.effect.clone();
        let fields = effect.redacted_fields().into_iter();
        let settings: Vec<String> = fields
            .filter(|(_, field)| field.insertion() == Insertion::TokenSettings)
            .map(|(pointer, _)| pointer)
            .collect();
        let mut found = Vec::new();
        for place in self.secrets.iter().filter(|place| place.is_of(name)) {
            let Some(sent) = part(&|_| Some(secret), &place.keys) else { continue };
            if settings.iter().any(|field| place.within(field).is_some()) {
                match OAuth2Properties::of(&to_text(&Val::from(sent)), true) {
                    Ok(settings) => found.extend(settings.credentials().into_iter().map(Value::from)),
                    Err(_) => found.push(sent.clone()),
                }
            } else if self.is_key_as_user(place, secret) {
                found.push(sent.clone());
            } else if self.password_beside(place).is_none() {
                collect(place.keys.last().map_or("", String::as_str), sent, &mut found);
            }
        }
        found
    }

    /// The secret password that belongs to the user name at `place`.
    fn password_beside(&self, place: &SecretPlace) -> Option<&SecretPlace> {
        let (parent, _) = place.pointer.rsplit_once('/').filter(|(_, field)| matches!(*field, "user" | "username"))?;
        self.secrets.iter().find(|other| other.pointer.strip_prefix(parent) == Some("/password"))
    }

    /// Whether `place` is the user name of basic authentication without a real password. Some services take their API
    /// key there, with an empty password or `x`.
    fn is_key_as_user(&self, place: &SecretPlace, secret: &Value) -> bool {
        let is_filler = |password: &SecretPlace| {
            let is_same_secret = password.keys.first() == place.keys.first();
            let text = part(&|_| Some(secret), &password.keys).filter(|_| is_same_secret).and_then(Value::as_str);
            text.is_some_and(|text| text.len() <= 1)
        };
        place.pointer.ends_with("/Basic/username") && self.password_beside(place).is_some_and(is_filler)
    }
}

/// Adds the texts and numbers in `value`, which has this `name`, to `found`.
fn collect(name: &str, value: &Value, found: &mut Vec<Value>) {
    match value {
        Value::Object(members) => members.iter().for_each(|(name, member)| collect(name, member, found)),
        Value::Array(items) => items.iter().for_each(|item| collect(name, item, found)),
        _ if is_user_or_port(name, value) => {}
        _ => found.push(value.clone()),
    }
}

/// Whether the name ends with a word for a user, as `db-user` and `userName` do, or with `port` for a port number.
fn is_user_or_port(name: &str, value: &Value) -> bool {
    let mut words = String::new();
    let mut is_after_lower = false;
    for character in name.chars() {
        if is_after_lower && character.is_uppercase() {
            words.push(' ');
        }
        is_after_lower = character.is_lowercase();
        words.push(if character.is_alphanumeric() { character.to_ascii_lowercase() } else { ' ' });
    }
    let words: Vec<&str> = words.split_whitespace().collect();
    match words.as_slice() {
        [.., "user" | "username"] | [.., "user", "name"] => true,
        [.., "port"] => to_text(&Val::from(value)).parse::<u16>().is_ok(),
        _ => false,
    }
}
