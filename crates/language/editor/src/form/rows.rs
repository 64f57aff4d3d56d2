//! Fields that are entered as rows: names with values, and comparisons. A value that rows cannot hold exactly has none.

use fleet_workflow::source::{Content, Node};
use serde_json::Value;

use crate::layout::{Layout, escape, members};
use crate::{Edit, Edited, Error, apply, fragment};

/// The signs of comparisons, with their words.
pub const COMPARISONS: [(&str, &str); 6] =
    [("==", "is"), ("!=", "is not"), (">", "is above"), (">=", "is at least"), ("<", "is below"), ("<=", "is at most")];
/// A larger object is edited as text.
const ROWS_MAX: usize = 40;

/// The rows of a field.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Rows {
    /// It has only its text.
    #[default]
    None,
    /// Names and values.
    Pairs(Vec<[String; 2]>),
    /// Path, sign and value of comparisons that must all hold.
    Comparisons(Vec<[String; 3]>),
    /// Name, type, and `required` or `optional`, for each input of the workflow.
    Inputs(Vec<[String; 3]>),
}

/// The value for the text of a cell. Only JSON is more than a text, so `007` and `no` stay what they are.
fn value_of(cell: &str) -> Result<Value, Error> {
    match serde_json::from_str::<Value>(cell) {
        // A long id would lose digits as a number.
        Ok(Value::Number(number)) if number.is_f64() && !cell.contains('.') => Ok(cell.into()),
        Ok(value) => Ok(value),
        Err(_) if cell.starts_with(['[', '{']) && !cell.starts_with("{{") => fragment::parse(cell),
        _ => Ok(cell.into()),
    }
}

fn cell_of(value: &Value) -> String {
    let is_plain = |text: &&str| !text.contains(char::is_control) && value_of(text).ok().as_ref() == Some(value);
    value.as_str().filter(is_plain).map_or_else(|| value.to_string(), str::to_owned)
}

/// The rows for an object, or for a missing one.
pub(super) fn pairs(object: Option<&Node>) -> Rows {
    match object {
        None => Rows::Pairs(Vec::new()),
        Some(object) if matches!(object.content, Content::Object(_)) && members(object).len() <= ROWS_MAX => {
            Rows::Pairs(
                members(object).iter().map(|member| [member.key.clone(), cell_of(&member.value.to_value())]).collect(),
            )
        }
        Some(_) => Rows::None,
    }
}

/// Gives the member `old` of `object` the `key`, or makes sure that a new member can have it.
pub(super) fn name_member(text: &str, object: &str, old: Option<&str>, key: &str) -> Result<String, Error> {
    let is_taken = Layout::new(text)?.node(object).is_some_and(|object| object.get(key).is_some());
    match old {
        _ if key.is_empty() => Err(Error::new("the row needs a name")),
        Some(old) if old == key => Ok(text.to_owned()),
        _ if is_taken => Err(Error::new(format!("another row has the name `{key}`"))),
        Some(old) => {
            Ok(apply(text, &Edit::RenameKey { field: format!("{object}/{}", escape(old)), key: key.to_owned() })?.text)
        }
        None => Ok(text.to_owned()),
    }
}

/// Sets the row of `object` that had the name `old`.
pub(super) fn set_pair(text: &str, object: &str, old: Option<&str>, [key, cell]: [&str; 2]) -> Result<Edited, Error> {
    let (text, value) = (name_member(text, object, old, key)?, value_of(cell)?);
    // These are sent as texts, and `2.10` is another one than `2.1`.
    let is_text = object.ends_with("/with/headers") || object.ends_with("/with/query");
    let value = if is_text && value.is_f64() { cell.into() } else { value };
    let field = format!("{object}/{}", escape(key));
    if Layout::new(&text)?.node(&field).is_some_and(|known| known.to_value() == value) {
        return Ok(Edited { text, task: None });
    }
    apply(&text, &Edit::Set { field, yaml: value.as_str().map_or_else(|| value.to_string(), fragment::string) })
}

/// `text` without `${ }` around it.
fn bare(text: &str) -> &str {
    text.strip_prefix("${").and_then(|rest| rest.strip_suffix('}')).unwrap_or(text).trim()
}

/// Whether `text` is a plain path, such as `.amount` or `$item["a b"]`.
pub fn is_path(text: &str) -> bool {
    let is_part = |letter: char| letter.is_ascii_alphanumeric() || "_.[]".contains(letter);
    let is_plain = |rest: &str| rest.split('"').step_by(2).all(|outside| outside.chars().all(is_part));
    text.strip_prefix(['.', '$'])
        .is_some_and(|rest| is_plain(rest) && !rest.starts_with(|first: char| first.is_ascii_digit()))
}

/// The right side of a comparison in jq. A comparison of a number with a text is valid, and always has the same result. So what
/// may be meant as a number or as an expression is a text only in quotes.
fn operand(sign: &str, cell: &str) -> Result<String, Error> {
    let is_number_like = cell.chars().all(|letter| letter.is_ascii_digit() || "+-,. '".contains(letter));
    let is_doubtful = is_number_like || cell.starts_with(['.', '$']) || !matches!(sign, "==" | "!=");
    match value_of(cell)? {
        _ if is_path(bare(cell)) => Ok(bare(cell).to_owned()),
        Value::String(_) if is_doubtful && !cell.starts_with('"') => Err(Error::new(format!(
            "`{cell}` is neither a number such as `1500.5` nor a path; put it in quotes if it is a text"
        ))),
        value => Ok(value.to_string()),
    }
}

/// The condition for these cells, three for each row. It is empty if they are.
pub(super) fn condition(cells: &[String]) -> Result<String, Error> {
    let mut comparisons = Vec::new();
    for row in cells.chunks_exact(3) {
        let [left, sign, right] = [0, 1, 2].map(|cell| row[cell].trim());
        let left = bare(left);
        match (left, right) {
            ("", "") => {}
            ("", _) | (_, "") => {
                return Err(Error::new("a comparison needs both values; write `\"\"` for an empty text"));
            }
            _ if !left.contains(['.', '$']) => {
                return Err(Error::new(format!(
                    "click a value under “Data”, or write a path such as `.{left}` or `$item.{left}`"
                )));
            }
            _ if is_path(left) => comparisons.push(format!("{left} {sign} {}", operand(sign, right)?)),
            _ => comparisons.push(format!("({left}) {sign} {}", operand(sign, right)?)),
        }
    }
    Ok(comparisons.join(" and "))
}

/// The rows for a condition, if they give exactly the same condition.
pub(super) fn comparisons(text: &str) -> Rows {
    // Each place of a sign is tried, and counts if the row gives the same comparison.
    let row = |comparison: &str| {
        let places = comparison.match_indices(' ').map(|(at, _)| comparison.split_at(at));
        places.filter_map(|(left, rest)| Some((left, rest[1..].split_once(' ')?))).find_map(|(left, (sign, right))| {
            let left = left.strip_prefix('(').and_then(|inner| inner.strip_suffix(')')).unwrap_or(left);
            let plain = serde_json::from_str::<String>(right).ok();
            let is_sign = COMPARISONS.iter().any(|(known, _)| *known == sign);
            let mut rows =
                plain.into_iter().chain([right.to_owned()]).map(|right| [left.to_owned(), sign.to_owned(), right]);
            rows.find(|row| is_sign && condition(row).is_ok_and(|again| again == comparison))
        })
    };
    let text = bare(text);
    let rows: Option<Vec<_>> = text.split(" and ").filter(|_| !text.is_empty()).map(row).collect();
    rows.filter(|rows| condition(rows.as_flattened()).is_ok_and(|again| again == text))
        .map_or(Rows::None, Rows::Comparisons)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn cells_keep_their_values() {
        for value in [
            json!("007"),
            json!("5"),
            json!(5),
            json!("no"),
            json!("a\nb"),
            json!("[x"),
            json!({ "a": [1] }),
            json!(""),
        ] {
            assert_eq!(value_of(&cell_of(&value)).unwrap(), value);
        }
        assert_eq!(
            ["${ .a }", "007", "1.50"].map(|cell| value_of(cell).unwrap()),
            [json!("${ .a }"), json!("007"), json!(1.5)]
        );
    }

    #[test]
    fn only_plain_comparisons_become_rows() {
        let rows = [["$item.amount", ">", "1000"], [".state", "!=", "paid"], [".code", "==", "\"5\""]]
            .map(|row| row.map(str::to_owned));
        let text = "$item.amount > 1000 and .state != \"paid\" and .code == \"5\"";
        assert_eq!(
            (comparisons(text), condition(rows.as_flattened()).unwrap()),
            (Rows::Comparisons(rows.into()), text.to_owned())
        );
        let paths = ["$item[\"max amount\"]", ">", "${ $context.limit }"].map(str::to_owned);
        assert_eq!(condition(&paths).unwrap(), "$item[\"max amount\"] > $context.limit");
        let computed = [".amount // 0", ">", "250"].map(str::to_owned);
        assert_eq!(comparisons(&condition(&computed).unwrap()), Rows::Comparisons(vec![computed]));
        for other in [".a > 1 or .b > 2", ".a == \"x and y\"", ".large", ".a > .b + 1", ".a | length > 1"] {
            assert_eq!(comparisons(other), Rows::None, "{other}");
        }
        for wrong in [
            [".a", ">", "1,000"],
            ["amount", ">", "1"],
            [".a", ">", ""],
            [".a", ">", "$1000"],
            [".a", "<", "1000 EUR"],
            [".a", "==", ".b * 2"],
        ] {
            assert!(condition(&wrong.map(str::to_owned)).is_err(), "{wrong:?}");
        }
    }
}
