//! The question of `call: approval` to the approvers, and the check of their response.

use fleet_core::text::printable;
use fleet_core::upload::Upload;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::super::schema::Schema;
use crate::expr::Val;

/// Maximum size of a question as JSON. It is stored in a log entry.
pub const QUESTION_BYTES_MAX: usize = 24 * 1024;

/// A question to people. It contains no secrets.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ApprovalQuestion {
    /// The question.
    pub title: String,
    /// More text for the approvers; may be empty.
    pub description: String,
    /// JSON Schema of the response; `None`: a grant gives no data.
    pub form: Option<Value>,
    /// Interval of reminders, milliseconds.
    pub remind_ms: Option<u64>,
    /// The approvers in the order in which they are asked; at least one level.
    pub levels: Vec<QuestionLevel>,
    /// The data that they see, by label.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub shown: Map<String, Value>,
}

/// Approvers, and their time for the decision.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuestionLevel {
    /// Their names or groups; empty: any operator.
    pub by: Vec<String>,
    /// Their time, milliseconds; `None`: without a limit.
    pub within_ms: Option<u64>,
}

/// Why a response is not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ResponseError {
    /// The schema of the form has this mistake, so no data can fit.
    #[error("{0}")]
    Form(String),
    /// The data violates the schema in these ways.
    #[error("{0}")]
    Data(String),
}

/// Checks the data of a response by the schema of the form.
///
/// # Errors
/// The first problems of the data, or that of the schema.
pub fn check_response(form: &Value, data: &Value) -> Result<(), ResponseError> {
    let schema = Schema::compile_form(form).map_err(ResponseError::Form)?;
    schema.check(&Val::from(data)).map_err(ResponseError::Data)
}

/// The problems of `data` with the pointers of their values. A missing value has no text.
///
/// # Errors
/// The problem of the schema.
pub fn response_problems(form: &Value, data: &Value) -> Result<Vec<(String, Option<String>)>, ResponseError> {
    Ok(Schema::compile_form(form).map_err(ResponseError::Form)?.problems(data))
}

/// A shown value as text for people. Any sender can write a reference to an upload, so it does not prove that a file exists.
pub fn shown_text(value: &Value) -> String {
    printable(&match value {
        Value::Null => "(no value)".to_owned(),
        Value::String(text) if text.trim().is_empty() => "(empty)".to_owned(),
        Value::String(text) => {
            Upload::parse(text).map_or_else(|| text.clone(), |upload| format!("(unverified file name) {}", upload.name))
        }
        other => other.to_string(),
    })
}

/// The `shown` data with one line for each label, so that no value can pose as another field.
pub fn shown_lines(shown: &Map<String, Value>) -> String {
    let lines = shown.iter().map(|(label, value)| format!("{}: {}", printable(label), shown_text(value)));
    lines.map(|line| line.replace(['\n', '\u{2028}', '\u{2029}'], " ")).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn response_must_have_the_formats_of_the_form() {
        for (format, good, bad) in [
            ("email", "ada@example.com", "nope"),
            ("date-time", "2026-12-24T18:00:00Z", "yesterday"),
            ("uri", "https://a.example", "no uri"),
        ] {
            let form = json!({"type": "string", "format": format});
            assert_eq!(check_response(&form, &json!(good)), Ok(()));
            assert!(check_response(&form, &json!(bad)).unwrap_err().to_string().contains(format), "{format}");
        }
        assert_eq!(check_response(&json!({"format": "textarea"}), &json!("any text")), Ok(()));
    }

    #[test]
    fn reference_cannot_pose_as_another_value() {
        let reference = format!("upload:{}/{}/1/500 EUR", fleet_core::JobId::default(), fleet_core::Digest::of(b"a"));
        assert_eq!(shown_text(&json!(reference)), "(unverified file name) 500 EUR");
    }

    #[test]
    fn response_must_fit_the_form() {
        let form = json!({"type": "object", "properties": {"limit": {"type": "integer"}}, "required": ["limit"]});
        assert_eq!(check_response(&form, &json!({"limit": 5})), Ok(()));
        for (data, part) in [(json!({}), "limit"), (json!({"limit": "x"}), "/limit"), (json!(null), "object")] {
            let why = check_response(&form, &data).expect_err("it does not fit").to_string();
            assert!(why.contains(part), "{why}");
        }
        assert!(check_response(&json!({"type": "nothing"}), &json!({})).is_err());
    }
}
