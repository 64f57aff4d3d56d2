//! A question of a recipe, and the checks of its answer.

use jiff::civil::Time;
use serde::{Deserialize, Serialize};

use super::{NAME, NAMESPACE};

/// The web UI passes all answers in an address.
const ANSWER_BYTES_MAX: usize = 2_000;
/// Stands for the value of a row in the answer to a [`Kind::Lookup`].
const VALUE: &str = "{value}";

/// A connection or setting that a recipe asks for.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Question {
    /// Its name in placeholders, commands and addresses.
    pub key: String,
    /// Its name for people.
    pub label: String,
    /// The form of its answer.
    pub kind: Kind,
    /// The type of the connection that the answer names.
    pub connection: Option<String>,
    /// An explanation in whole sentences.
    pub help: Option<String>,
    /// Without one, the question needs an answer.
    pub default: Option<String>,
    /// It is only shown, and never replaces a missing answer.
    pub example: Option<String>,
}

/// The form of an answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Kind {
    /// One line.
    #[default]
    Text,
    /// One or more lines.
    Lines,
    /// A name or namespace of a workflow.
    Name,
    /// An HTTP address.
    Url,
    /// A path below the address of a connection.
    Endpoint,
    /// The same with `{value}` in it.
    Lookup,
    /// A time of day. It becomes the first two fields of a cron expression.
    Time,
    /// A time zone.
    Zone,
}

impl Question {
    /// The questions that every recipe has.
    pub(super) fn for_names(recipe: &str) -> [Self; 2] {
        [(NAMESPACE, "Namespace", "default"), (NAME, "Workflow name", recipe)].map(|(key, label, default)| Self {
            key: key.to_owned(),
            label: label.to_owned(),
            kind: Kind::Name,
            default: Some(default.to_owned()),
            ..Self::default()
        })
    }

    /// The help and the example. It may be empty.
    pub fn hint(&self) -> String {
        let example = self.example.as_ref().map(|example| format!("For example `{example}`."));
        self.help.clone().into_iter().chain(example).collect::<Vec<_>>().join(" ")
    }

    /// The text that the workflow gets for the `typed` answer, or the reason to refuse it.
    pub fn read(&self, typed: &str) -> Result<String, String> {
        let text = typed.trim().replace("\r\n", "\n");
        if text.len() > ANSWER_BYTES_MAX {
            return Err(format!("use at most {ANSWER_BYTES_MAX} bytes; you can extend it in the workflow later"));
        }
        if let Some(reason) = self.refusal(&text) {
            return Err(reason.to_owned());
        }

        if self.kind == Kind::Time {
            let time = Time::strptime("%H:%M", &text).map_err(|_| "write a time from `00:00` to `23:59`")?;
            return Ok(format!("{} {}", time.minute(), time.hour()));
        }
        Ok(text)
    }

    fn refusal(&self, text: &str) -> Option<&'static str> {
        let is_allowed = |letter: char| !letter.is_control() || (self.kind == Kind::Lines && "\n\t".contains(letter));
        let is_word = |word: &str| word.chars().all(|letter| letter.is_ascii_alphanumeric());
        let has_braces = |text: &str| text.contains(['{', '}']);

        Some(match self.kind {
            _ if text.is_empty() => "an answer is required",
            _ if text.contains("${") => "`${` would begin an expression; you can add one in the workflow later",
            _ if !text.chars().all(is_allowed) => "remove the line break or control character",
            Kind::Name if !text.split('-').all(is_word) => "use only letters, digits and hyphens",
            Kind::Url if !text.starts_with("http://") && !text.starts_with("https://") => {
                "begin with `https://` or `http://`"
            }
            Kind::Endpoint | Kind::Lookup if !text.starts_with('/') => {
                "begin with `/`, because the connection has the first part of the address"
            }
            Kind::Url | Kind::Endpoint if has_braces(text) => "write braces as `%7B` and `%7D`",
            Kind::Lookup if !text.contains(VALUE) || has_braces(&text.replace(VALUE, "")) => {
                "write `{value}` where the value belongs, and no other braces"
            }
            Kind::Zone if jiff::tz::db().get(text).is_err() => "name a time zone such as `Europe/Berlin` or `UTC`",
            _ => return None,
        })
    }
}
