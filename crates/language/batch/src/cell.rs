//! Converts one cell of a table to a type that the schema allows.

use fleet_tables::notation::number::{self, Fault, Marks, SHEET_DIGITS};
use jsonschema::{JsonType, JsonTypeSet};
use serde_json::{Number, Value};

use crate::entry::shown;
use crate::{Options, json};

/// The words for a boolean. Spreadsheet programs save them in the language of their user.
const TRUE: [&str; 7] = ["true", "yes", "1", "wahr", "vrai", "verdadero", "vero"];
const FALSE: [&str; 6] = ["false", "no", "0", "falsch", "faux", "falso"];

pub(crate) fn is_empty(cell: &Value) -> bool {
    cell.is_null() || cell.as_str().is_some_and(|text| text.trim().is_empty())
}

/// `cell` as the first of the `wanted` types that can express it; `None` if none of them has a conversion.
/// `marks` are those of its column.
pub(crate) fn convert(
    cell: &Value,
    wanted: JsonTypeSet,
    marks: Marks,
    options: &Options,
) -> Option<Result<Value, String>> {
    let as_type = |wanted| match (wanted, cell) {
        (JsonType::String, Value::Number(number)) => Some(Ok(number::as_text(number).into())),
        (JsonType::String, Value::Bool(flag)) => Some(Ok(flag.to_string().into())),
        (JsonType::Number, Value::String(text)) => Some(number(text, marks, options).map(Value::Number)),
        (JsonType::Integer, Value::String(text)) => Some(integer(text, options).map(Value::Number)),
        (JsonType::Boolean, Value::String(_) | Value::Number(_)) => Some(boolean(&fleet_tables::cell_text(cell))),
        (JsonType::Array, Value::String(text)) => Some(nested(text, Value::is_array, "a list such as `[1, 2]`")),
        (JsonType::Object, Value::String(text)) => Some(nested(text, Value::is_object, "an object")),
        _ => None,
    };
    let order =
        [JsonType::String, JsonType::Number, JsonType::Integer, JsonType::Boolean, JsonType::Array, JsonType::Object];
    order.into_iter().filter(|one| wanted.contains(*one)).filter_map(as_type).min_by_key(Result::is_err)
}

/// The reason why `cell` may differ from what was entered into its workbook.
pub(crate) fn loss(cell: &Value) -> Option<String> {
    cell.as_f64().filter(|float| float.abs() >= 10_f64.powi(SHEET_DIGITS as i32)).map(|_| {
        format!("the workbook keeps only {SHEET_DIGITS} digits of the number {cell}; format the column as text, and enter it again")
    })
}

fn number(text: &str, marks: Marks, options: &Options) -> Result<Number, String> {
    number::parse_in_column(text, options.decimal, marks).map_err(|fault| {
        let advice = match (fault, options.decimal) {
            (Fault::NoNumber, None) => String::new(),
            (Fault::NoNumber, Some(mark)) => format!(" with the decimal mark `{mark}`"),
            (Fault::Ambiguous, _) => format!("; set `{}` to `.` or `,`", options.spelling.decimal),
            (Fault::LeadingZero | Fault::TooPrecise, _) => {
                "; correct it, or give the field the type `string`".to_owned()
            }
        };
        format!("{} {}{advice}", shown(text), fault.cause())
    })
}

/// The column does not decide here: among whole numbers, one with decimals is more likely a typing error than evidence.
fn integer(text: &str, options: &Options) -> Result<Number, String> {
    // A whole number is a float only if it is -0 or has more than 64 bits. Any other float has lost its fraction.
    let is_whole = |float: f64| float == 0.0 || float.abs() >= i64::MAX as f64;
    match number(text, Marks::default(), options)? {
        // This is how spreadsheet programs save a long identifier to CSV.
        _ if text.contains(['e', 'E']) => {
            Err(format!("{} has an exponent, so digits may be lost; write all digits", shown(text)))
        }
        whole if !whole.is_f64() || whole.as_f64().is_some_and(is_whole) => Ok(whole),
        _ => Err(format!("{} is not a whole number", shown(text))),
    }
}

fn boolean(text: &str) -> Result<Value, String> {
    let word = text.trim().to_lowercase();
    match (TRUE.contains(&word.as_str()), FALSE.contains(&word.as_str())) {
        (false, false) => Err(format!("{} is neither `true` nor `false`", shown(text))),
        (flag, _) => Ok(flag.into()),
    }
}

/// The JSON in a cell.
fn nested(text: &str, has_type: fn(&Value) -> bool, example: &str) -> Result<Value, String> {
    match json::value(text) {
        Ok(value) if has_type(&value) => Ok(value),
        Err(problems) if text.trim_start().starts_with(['[', '{']) => {
            Err(problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))
        }
        _ => Err(format!("{} is not {example} in JSON", shown(text))),
    }
}
