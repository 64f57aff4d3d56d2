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

/// Why an answer is refused. The message says what to write instead.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AnswerError {
    /// It is above the limit.
    #[error("use at most {ANSWER_BYTES_MAX} bytes; you can extend it in the workflow later")]
    TooLong,
    /// It has no text.
    #[error("an answer is required")]
    Empty,
    /// It would be evaluated.
    #[error("`${{` would begin an expression; you can add one in the workflow later")]
    Expression,
    /// It has a character that its kind does not allow.
    #[error("remove the line break or control character")]
    ControlCharacter,
    /// It is no [`Kind::Name`].
    #[error("use only letters, digits and hyphens")]
    NotName,
    /// It is no [`Kind::Url`].
    #[error("begin with `https://` or `http://`")]
    NotUrl,
    /// It is no path below a connection.
    #[error("begin with `/`, because the connection has the first part of the address")]
    NotPath,
    /// It would be read as a URI template.
    #[error("write braces as `%7B` and `%7D`")]
    Braces,
    /// It is no [`Kind::Lookup`].
    #[error("write `{{value}}` where the value belongs, and no other braces")]
    NotLookup,
    /// It is no [`Kind::Zone`].
    #[error("name a time zone such as `Europe/Berlin` or `UTC`")]
    NotZone,
    /// It is no [`Kind::Time`].
    #[error("write a time from `00:00` to `23:59`")]
    NotTime,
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
    pub fn read(&self, typed: &str) -> Result<String, AnswerError> {
        let text = typed.trim().replace("\r\n", "\n");
        if text.len() > ANSWER_BYTES_MAX {
            return Err(AnswerError::TooLong);
        }
        if let Some(reason) = self.refusal(&text) {
            return Err(reason);
        }

        if self.kind == Kind::Time {
            let time = Time::strptime("%H:%M", &text).map_err(|_| AnswerError::NotTime)?;
            return Ok(format!("{} {}", time.minute(), time.hour()));
        }
        Ok(text)
    }

    fn refusal(&self, text: &str) -> Option<AnswerError> {
        let is_allowed = |letter: char| !letter.is_control() || (self.kind == Kind::Lines && "\n\t".contains(letter));
        let is_word = |word: &str| word.chars().all(|letter| letter.is_ascii_alphanumeric());
        let has_braces = |text: &str| text.contains(['{', '}']);

        Some(match self.kind {
            _ if text.is_empty() => AnswerError::Empty,
            _ if text.contains("${") => AnswerError::Expression,
            _ if !text.chars().all(is_allowed) => AnswerError::ControlCharacter,
            Kind::Name if !text.split('-').all(is_word) => AnswerError::NotName,
            Kind::Url if !text.starts_with("http://") && !text.starts_with("https://") => AnswerError::NotUrl,
            Kind::Endpoint | Kind::Lookup if !text.starts_with('/') => AnswerError::NotPath,
            Kind::Url | Kind::Endpoint if has_braces(text) => AnswerError::Braces,
            Kind::Lookup if !text.contains(VALUE) || has_braces(&text.replace(VALUE, "")) => AnswerError::NotLookup,
            Kind::Zone if jiff::tz::db().get(text).is_err() => AnswerError::NotZone,
            _ => return None,
        })
    }
}
