//! Describes the functions for lists to editors.

use serde_json::{Map, Value, json};

use super::ListFunction;
use super::filter::TESTS;
use super::grouping::KEPT_ROWS;
use super::join::UNMATCHED;
use crate::dsl::json_schema::Function;

impl ListFunction {
    /// Its description for editors.
    pub fn described(&self) -> Function {
        let properties: Map<_, _> = self.arguments().map(|name| (name.to_owned(), argument(name))).collect();
        Function {
            call: self.call.to_owned(),
            description: self.description.to_owned(),
            arguments: json!({
                "type": "object", "properties": properties, "required": self.required, "additionalProperties": false,
            }),
        }
    }
}

fn argument(name: &str) -> Value {
    let rows = |description| json!({"type": "array", "items": {"type": "object"}, "description": description});
    let flag = |description| json!({"type": "boolean", "description": description});
    let choice = |words: &[&str], description| json!({"type": "string", "enum": words, "description": description});
    let columns =
        |description| json!({"type": ["string", "array"], "items": {"type": "string"}, "description": description});
    match name {
        "rows" => rows("The rows, each an object."),
        "other" => rows("The rows in which each key is looked up."),
        "column" => json!({"type": "string", "description": "The name of the column to compare."}),
        "is" => choice(&TESTS.map(|(word, _)| word), "How the column compares with the value."),
        "value" => {
            json!({"description": "The number, date or text. With equal and notEqual, it may be a list of them."})
        }
        "by" => columns("The name of a column, or a list of names."),
        "otherBy" => columns("The names of these columns in the other list. Default: the same."),
        "sum" => columns("The column to sum, or a list of columns."),
        "descending" => flag("Whether the largest value comes first. Default: false."),
        "keep" => choice(&KEPT_ROWS.map(|(word, _)| word), "Which of the duplicates stays. Default: first."),
        "unmatched" => {
            choice(&UNMATCHED.map(|(word, _)| word), "What happens to a row without a match. Default: fail.")
        }
        "ignoreCase" => flag("Whether a and A are equal. Without it, the task fails where that matters."),
        "asText" => flag("Whether to compare all cells as texts, also numbers and dates. Default: false."),
        _ => json!({}),
    }
}
