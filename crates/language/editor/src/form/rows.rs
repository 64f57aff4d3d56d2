//! Fields that are entered as rows: names with values, and comparisons. A value that rows cannot hold exactly has none.

use fleet_workflow::source::{Content, Node};
use serde_json::Value;

use super::numbers;
use crate::layout::{Layout, escape, items, members};
use crate::{Edit, Edited, Error, apply, fragment};

/// The signs of comparisons, with their words.
pub const COMPARISONS: [(&str, &str); 11] = [
    ("==", "is"),
    ("!=", "is not"),
    (">", "is above"),
    (">=", "is at least"),
    ("<", "is below"),
    ("<=", "is at most"),
    ("contains", "contains"),
    ("lacks", "does not contain"),
    ("begins", "begins with"),
    ("empty", "is empty"),
    ("filled", "is not empty"),
];
/// The signs that need no second value.
pub const WITHOUT_VALUE: [&str; 2] = ["empty", "filled"];
/// The signs that are no operators of jq, each with its text before and after the second value.
const FILTERS: [(&str, &str, &str); 5] = [
    ("contains", " // \"\" | (numbers | tostring) // . | contains(", ")"),
    ("lacks", " // \"\" | (numbers | tostring) // . | contains(", ") | not"),
    ("begins", " // \"\" | (numbers | tostring) // . | startswith(", ")"),
    ("empty", " | IN(null, \"\", [], {})", ""),
    ("filled", " | IN(null, \"\", [], {})", " | not"),
];
/// Fails unless the value is a number, or a text with one.
const AS_NUMBER: &str = " | tonumber";
const AS_NUMBER_IF_POSSIBLE: &str = " | tonumber? // .";
const AS_TEXT: &str = " | tostring";
/// A spreadsheet exports `true` as `TRUE`.
const AS_LOWERCASE: &str = " | tostring | ascii_downcase";
const AS_UPPERCASE: &str = " | tostring | ascii_upcase";
/// Gives two values the same type. Two texts stay, so `007` is not `7`.
const PAIR_FOR_EQUALITY: &str = concat!(
    r#"if any(type == "number") then map(tonumber? // .) "#,
    r#"elif any(type == "boolean") then map(tostring | ascii_downcase) else . end"#
);
/// Only dates and times with the same shape and offset are ordered as texts.
const PAIR_FOR_ORDER: &str = concat!(
    r#"if all(tostring | test("^[0-9][0-9]([0-9][0-9]-|:)[-0-9:.TZ+ ]*$")) | not then map(tonumber) "#,
    r#"elif map([gsub("[0-9]"; "0"), sub("^[^:]*[0-9:.]*"; "")]) | first == last then . "#,
    r#"else error("the dates or times differ in format or time zone") end"#
);
/// The ends of the objects whose values are sent or shown as texts.
const AS_TEXTS: [&str; 7] =
    ["/with/rows/0", "/with/cells", "/with/show", "/with/values", "/with/headers", "/with/query", "/environment"];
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
    /// Columns and values of the only object in a list.
    Record(Vec<[String; 2]>),
    /// The texts of a list.
    Items(Vec<String>),
    /// The values of a list, which keep their types.
    Values(Vec<String>),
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

/// The value for a cell whose type matters to its receiver.
fn data_of(cell: &str) -> Result<Value, Error> {
    let value = value_of(cell)?;
    if !value.is_string() {
        numbers::check(cell)?;
    }
    Ok(value)
}

/// The value for a cell of one of [`AS_TEXTS`], which keeps the typed digits.
fn value_as_typed(cell: &str, object: &str) -> Result<Value, Error> {
    let is_in_sheet = object.ends_with("/with/rows/0") || object.ends_with("/with/cells");
    // In these, `[draft]` is a text too. The others may hold YAML, such as `{formula: …}`.
    let is_for_people = object.ends_with("/with/rows/0") || object.ends_with("/with/show");
    match serde_json::from_str::<Value>(cell) {
        // A sum would ignore the price `19.90` if it were a text.
        Ok(Value::Number(_)) if is_in_sheet && cell.contains('.') => data_of(cell),
        Ok(Value::Number(number)) if !numbers::is_exact(&number, cell.trim()) => Ok(cell.into()),
        Err(_) if is_for_people => Ok(cell.into()),
        _ => data_of(cell),
    }
}

fn yaml_of(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), fragment::string)
}

fn cell_of(value: &Value) -> String {
    let is_plain = |text: &&str| !text.contains(char::is_control) && value_of(text).ok().as_ref() == Some(value);
    value.as_str().filter(is_plain).map_or_else(|| value.to_string(), str::to_owned)
}

/// The rows for an object, or for a missing one.
pub(crate) fn pairs(object: Option<&Node>) -> Rows {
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

/// The rows for a list with one object, or for a missing list.
pub(crate) fn record(list: Option<&Node>) -> Rows {
    let columns = match list.map(items) {
        None => pairs(None),
        Some([only]) if !members(only).is_empty() => pairs(Some(only)),
        Some(_) => Rows::None,
    };
    if let Rows::Pairs(columns) = columns { Rows::Record(columns) } else { Rows::None }
}

/// The rows for a list of texts, or for a missing one.
pub(crate) fn texts(list: Option<&Node>) -> Rows {
    let Some(list) = list else { return Rows::Items(Vec::new()) };
    let is_line = |text: &String| !text.is_empty() && !text.contains(char::is_control);
    let texts = serde_json::from_value::<Vec<String>>(list.to_value()).ok();
    texts.filter(|texts| texts.len() <= ROWS_MAX && texts.iter().all(is_line)).map_or(Rows::None, Rows::Items)
}

/// The YAML for the list of the filled `cells`.
pub(super) fn list(cells: &[String]) -> String {
    let lines = cells.iter().filter(|cell| !cell.is_empty()).map(|cell| format!("- {}", fragment::string(cell)));
    lines.collect::<Vec<_>>().join("\n")
}

/// The rows for a list of any values, or for a missing one.
pub(crate) fn values(list: Option<&Node>) -> Rows {
    // An empty cell would remove its value.
    let cell = |value: &Value| if value == "" { value.to_string() } else { cell_of(value) };
    match list.map(Node::to_value) {
        None => Rows::Values(Vec::new()),
        Some(Value::Array(values)) if values.len() <= ROWS_MAX => Rows::Values(values.iter().map(cell).collect()),
        Some(_) => Rows::None,
    }
}

/// The YAML for the list of the values in the filled `cells`.
pub(super) fn list_of_values(cells: &[String]) -> Result<String, Error> {
    let line = |cell: &String| Ok(format!("- {}", fragment::indent(&yaml_of(&data_of(cell)?), 2, "\n")));
    Ok(cells.iter().filter(|cell| !cell.is_empty()).map(line).collect::<Result<Vec<_>, Error>>()?.join("\n"))
}

/// Sets a member of the only object in `list`. The first one creates the list.
pub(super) fn set_column(text: &str, list: &str, old: Option<&str>, [key, cell]: [&str; 2]) -> Result<Edited, Error> {
    let object = format!("{list}/0");
    if Layout::new(text)?.node(list).is_some() {
        return set_pair(text, &object, old, [key, cell]);
    }
    let begun = apply(text, &Edit::Set { field: list.to_owned(), yaml: format!("- {}: ''", fragment::string(key)) })?;
    set_pair(&begun.text, &object, Some(key), [key, cell])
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
    let text = name_member(text, object, old, key)?;
    let is_text = AS_TEXTS.iter().any(|end| object.ends_with(end));
    let value = if is_text { value_as_typed(cell, object)? } else { data_of(cell)? };
    let field = format!("{object}/{}", escape(key));
    let known = Layout::new(&text)?.node(&field).map(Node::to_value);
    if known.is_some_and(|known| known == value || cell_of(&known) == cell) {
        return Ok(Edited { text, task: None });
    }
    apply(&text, &Edit::Set { field, yaml: yaml_of(&value) })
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

/// Whether `value` is a number, a text with one, or a date or time that [`PAIR_FOR_ORDER`] accepts.
fn has_order(value: &Value) -> bool {
    let Some(text) = value.as_str() else { return value.is_number() };
    let shape = text.replace(|letter: char| letter.is_ascii_digit(), "0");
    let rest = shape.strip_prefix("0000-").or_else(|| shape.strip_prefix("00:"));
    rest.is_some_and(|rest| rest.chars().all(|letter| "-0:.TZ+ ".contains(letter)))
        || text.parse::<f64>().is_ok_and(f64::is_finite)
}

/// The right side of a comparison in jq. What may be meant as a number or as an expression is a text only in quotes.
fn operand(sign: &str, cell: &str) -> Result<String, Error> {
    let is_number_like = cell.chars().all(|letter| letter.is_ascii_digit() || "+-,. '".contains(letter));
    let is_order = !matches!(sign, "==" | "!=");
    let is_doubtful = is_number_like || cell.starts_with(['.', '$']) || is_order;
    match value_of(cell)? {
        _ if is_path(bare(cell)) => Ok(bare(cell).to_owned()),
        value if is_order && !has_order(&value) => Err(Error::new(format!(
            "`{cell}` has no order; write a path, or a number, date or time such as `1500.5`, `\"2027-01-31\"` or `\"17:00\"`"
        ))),
        Value::String(_) if is_doubtful && !cell.starts_with('"') => Err(Error::new(format!(
            "`{cell}` is neither a number such as `1500.5` nor a path; put it in quotes if it is a text"
        ))),
        value => Ok(value.to_string()),
    }
}

/// The text after the two values of a comparison in which either may need a conversion.
fn pair_ending(sign: &str) -> String {
    let conversion = if matches!(sign, "==" | "!=") { PAIR_FOR_EQUALITY } else { PAIR_FOR_ORDER };
    format!("] | {conversion} | first {sign} last)")
}

/// A comparison with an operator. In plain jq, every text is above every number, and `"5"` is not `5`.
fn with_conversion(left: &str, sign: &str, right: &str) -> String {
    let is_scalar = |text: &str| matches!(serde_json::from_str(text), Ok(Value::Number(_) | Value::Bool(_)));
    match (matches!(sign, "==" | "!="), serde_json::from_str::<Value>(right)) {
        (false, Ok(Value::Number(_))) => format!("({left}{AS_NUMBER}) {sign} {right}"),
        (true, Ok(Value::Number(_))) => format!("({left}{AS_NUMBER_IF_POSSIBLE}) {sign} {right}"),
        (true, Ok(Value::Bool(_))) => format!("({left}{AS_LOWERCASE}) {sign} \"{right}\""),
        (true, Ok(value)) if value == "TRUE" || value == "FALSE" => format!("({left}{AS_UPPERCASE}) {sign} {right}"),
        (true, Ok(Value::String(text))) if is_scalar(&text) => format!("({left}{AS_TEXT}) {sign} {right}"),
        (true, Ok(_)) => format!("{left} {sign} {right}"),
        _ => format!("([{left}, {right}{}", pair_ending(sign)),
    }
}

fn comparison(left: &str, sign: &str, right: &str) -> Result<String, Error> {
    let Some((_, before, after)) = FILTERS.iter().find(|filter| filter.0 == sign) else {
        return Ok(with_conversion(left, sign, &operand(sign, right)?));
    };
    let path = bare(right);
    let value = match serde_json::from_str::<String>(right) {
        _ if WITHOUT_VALUE.contains(&sign) => String::new(),
        Ok(text) => Value::from(text).to_string(),
        // In the filter, `.` is the left value. And `.pdf` is more likely the end of a name than a path.
        _ if path.starts_with('.') => {
            return Err(Error::new(format!(
                "put `{path}` in quotes if it is a text, or use a path that begins with `$`"
            )));
        }
        _ if is_path(path) => path.to_owned(),
        _ => Value::from(right).to_string(),
    };
    Ok(format!("({left}{before}{value}{after})"))
}

/// The ways to read `text` as a left value, a sign and a right value.
fn readings(text: &str) -> Vec<[&str; 3]> {
    let with_operator = text.match_indices(' ').filter_map(|(at, _)| {
        let (sign, right) = text[at + 1..].split_once(' ')?;
        COMPARISONS.iter().any(|(known, _)| *known == sign).then_some([&text[..at], sign, right])
    });
    let with_filter = FILTERS.into_iter().filter_map(|(sign, before, after)| {
        let (left, right) = text.strip_prefix('(')?.strip_suffix(')')?.strip_suffix(after)?.split_once(before)?;
        Some([left, sign, right])
    });
    let converted = with_operator.clone().filter_map(|[left, sign, right]| {
        let inner = left.strip_prefix('(')?.strip_suffix(')')?;
        let conversions = [AS_NUMBER, AS_NUMBER_IF_POSSIBLE, AS_TEXT, AS_LOWERCASE, AS_UPPERCASE];
        let left = conversions.into_iter().find_map(|end| inner.strip_suffix(end))?;
        Some([left, sign, right])
    });
    let as_pair = COMPARISONS.into_iter().filter_map(|(sign, _)| {
        let (left, right) = text.strip_prefix("([")?.strip_suffix(pair_ending(sign).as_str())?.rsplit_once(", ")?;
        Some([left, sign, right])
    });
    converted.chain(as_pair).chain(with_operator).chain(with_filter).collect()
}

/// The condition for these cells, three for each row. It is empty if they are.
pub(super) fn condition(cells: &[String]) -> Result<String, Error> {
    let mut comparisons = Vec::new();
    for row in cells.as_chunks::<3>().0 {
        let [left, sign, right] = [0, 1, 2].map(|cell| row[cell].trim());
        let left = bare(left);
        let needs_value = !WITHOUT_VALUE.contains(&sign);
        match (left, right) {
            ("", _) if right.is_empty() || !needs_value => {}
            ("", _) | (_, "") if needs_value => {
                return Err(Error::new("a comparison needs both values; write `\"\"` for an empty text"));
            }
            _ if !left.contains(['.', '$']) => {
                return Err(Error::new(format!(
                    "click a value under “Data”, or write a path such as `.{left}` or `$item.{left}`"
                )));
            }
            _ if is_path(left) => comparisons.push(comparison(left, sign, right)?),
            _ => comparisons.push(comparison(&format!("({left})"), sign, right)?),
        }
    }
    Ok(comparisons.join(" and "))
}

/// The comparison of a row without conversions, as people write it in the source.
#[must_use]
pub fn unconverted([left, sign, right]: &[String; 3]) -> Option<String> {
    let right = operand(sign, right).ok()?;
    Some(if is_path(left) { format!("{left} {sign} {right}") } else { format!("({left}) {sign} {right}") })
}

/// The rows for a condition, if they give exactly that condition. An edit of one row then never changes another.
pub(super) fn comparisons(text: &str) -> Rows {
    read_comparisons(text)
        .filter(|rows| condition(rows.as_flattened()).is_ok_and(|again| again == bare(text)))
        .map_or(Rows::None, Rows::Comparisons)
}

/// The comparisons of which a condition consists, with or without conversions.
#[must_use]
pub fn read_comparisons(text: &str) -> Option<Vec<[String; 3]>> {
    // A reading counts if the row gives the same comparison.
    let row = |comparison: &str| {
        readings(comparison).into_iter().find_map(|[left, sign, right]| {
            let left = left.strip_prefix('(').and_then(|inner| inner.strip_suffix(')')).unwrap_or(left);
            let plain = serde_json::from_str::<String>(right).ok();
            let mut rows =
                plain.into_iter().chain([right.to_owned()]).map(|right| [left.to_owned(), sign.to_owned(), right]);
            rows.find(|row| {
                condition(row).is_ok_and(|again| again == comparison || unconverted(row).as_deref() == Some(comparison))
            })
        })
    };
    let text = bare(text);
    text.split(" and ").filter(|_| !text.is_empty()).map(row).collect()
}

/// A condition in the words of its rows, if it has any.
pub fn in_words(condition: &str) -> Option<String> {
    let rows = read_comparisons(condition)?;
    let words = |[left, sign, right]: &[String; 3]| {
        let (_, word) = COMPARISONS.into_iter().find(|(known, _)| *known == sign.as_str())?;
        Some(format!("{left} {word} {right}").trim_end().to_owned())
    };
    Some(rows.iter().map(words).collect::<Option<Vec<_>>>()?.join(" and "))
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
        assert_eq!(read_comparisons(text), Some(rows.to_vec()));
        assert_eq!(comparisons(text), Rows::None, "rows would add conversions");
        assert_eq!(comparisons(&condition(rows.as_flattened()).unwrap()), Rows::Comparisons(rows.into()));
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
            [".a", "<", "\"M\""],
            [".a", "<", "\"31.01.2027\""],
            [".a", "<", "null"],
            [".a", "==", ".b * 2"],
        ] {
            assert!(condition(&wrong.map(str::to_owned)).is_err(), "{wrong:?}");
        }
    }
}
