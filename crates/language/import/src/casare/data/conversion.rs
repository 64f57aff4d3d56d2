//! Conversion and validation of single values.

use super::{regex, select};
use crate::casare::control::Action;
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[("TransformNode", transform), ("Base64Node", base64)];

/// Filters for the value. `$param` is the node's parameter.
const TRANSFORMS: &[(&str, &str)] = &[
    ("to_string", "as_text"),
    ("to_integer to_int", "as_integer"),
    ("to_float", "as_number"),
    ("to_boolean", r#"if type == "string" then ascii_downcase | IN("true", "1", "yes", "on") else is_true end"#),
    ("to_list", r#"arrays // (strings | split("")) // (objects | to_entries | map([.key, .value])) // [.]"#),
    ("to_json", "json_text(null; false) | ascii_json"),
    ("from_json", "parsed_json"),
    ("uppercase", "as_text | upper_text"),
    ("lowercase", "as_text | lower_text"),
    ("trim", "as_text | trim"),
    ("split", r#"as_text | split_text($param // "," | as_text; -1)"#),
    ("join", r#"as_list | join_text($param // "," | as_text)"#),
    (
        "replace",
        r#"($param | as_dict) as {$old, $new} | as_text
  | replace_text($old // error("the parameter needs `old` and `new`") | as_text; $new | as_text; -1).result"#,
    ),
    ("regex_extract", r#"as_text | regex_matches($param // error("the pattern is missing"); "")[0].text"#),
    ("get_key", "as_dict[$param | as_text]"),
    ("get_index", r#"(strings | split("")) // as_list | .[$param | as_integer]"#),
    ("map_values", "as_list | map(if $param and type == \"object\" then .[$param | as_text] else . end)"),
    ("filter_values", r#"as_list - [null, ""]"#),
];

/// Tests of the value, each with the message if it fails. A test that raises an error fails too.
const VALIDATIONS: &[(&str, (&str, &str))] = &[
    ("not_empty", (r#"IN(null, "", [], {}) | not"#, "Value is empty")),
    ("is_string", (r#"type == "string""#, "Value is not a string")),
    ("is_number", (r#"type == "number""#, "Value is not a number")),
    ("is_integer", (". == floor", "Value is not an integer")),
    ("is_boolean", (r#"type == "boolean""#, "Value is not a boolean")),
    ("is_list", (r#"type == "array""#, "Value is not a list")),
    ("is_dict", (r#"type == "object""#, "Value is not a dictionary")),
    ("is_email", (r#"test("^[a-z0-9._%+-]+@[a-z0-9.-]+[.][a-z]{2,}$"; "i")"#, "Value is not an email address")),
    ("is_url", (r#"test("^https?://[^\\s/$.?#]\\S+$")"#, "Value is not a URL")),
    ("matches_regex", (r#"test("^(?:\($param))")"#, r"Value does not match \($param)")),
    ("min_length", ("(strings, iterables | length) >= ($param | as_number)", r"Length is not at least \($param)")),
    ("max_length", ("(strings, iterables | length) <= ($param | as_number)", r"Length is not at most \($param)")),
    ("min_value", ("order_to($param | as_number) >= 0", r"Value is not at least \($param)")),
    ("max_value", ("order_to($param | as_number) <= 0", r"Value is not at most \($param)")),
    ("in_list", ("IN($param | as_list[])", r"Value is not in \($param)")),
];

/// The start of a program in which `.` is the value and `$param` the parameter.
fn with_parameter(node: &Node<'_>, parameter: Option<Expr>) -> String {
    format!("[{}, {}] as [$value, $param] | $value", node.any("value input", ()), parameter.unwrap_or(Expr::from(())))
}

fn transform(node: &Node<'_>) -> Outcome {
    let filter = select(node, "transform_type", TRANSFORMS)?;
    let start =
        with_parameter(node, node.applied_if(filter.contains("$param"), || node.given("param transform_param")));
    let variable = node.name("variable_name").unwrap_or_else(|| "transformed".to_owned());
    let step = Step::value("result", format!("{start} | {filter}")).port("success", true.into());
    Ok(step.port("error", "".into()).store(Some(variable), "result"))
}

/// A choice if the node has connections at `valid` or `invalid`, and otherwise a step with ports.
pub(in crate::casare) fn validate(node: &Node<'_>) -> Result<Action, String> {
    const PARAMETER: &str = "validation_param param";
    let (test, message) = select(node, "validation_type", VALIDATIONS)?;
    let parameter = match node.choice("validation_type", "")?.as_str() {
        "matches_regex" => Some(regex::pattern(node, PARAMETER)?),
        _ => test.contains("$param").then(|| node.required(PARAMETER)).transpose()?,
    };
    let ports = format!(r#"{{is_valid: ., error_message: (if . then "" else "{message}" end)}}"#);
    let is_valid = format!("{} | ({test})? // false", with_parameter(node, parameter));
    if node.vertex.exit("valid").or(node.vertex.exit("invalid")).is_none() {
        return Ok(Action::Step(Step::object(format!("{is_valid} | {ports}")).members("is_valid error_message")));
    }
    Ok(Action::Choice(vec![("valid".to_owned(), Some(Expr::jq(is_valid))), ("invalid".to_owned(), None)]))
}

fn base64(node: &Node<'_>) -> Outcome {
    let decode = r#"text_words | add // "" | try @base64d catch error("the text is not Base64")"#;
    let filter = select(node, "action", &[("encode", "@base64"), ("decode", decode)])?;
    let program = format!("{} | {filter}", node.required("input_text text input")?.text());
    Ok(Step::value("output", program).port("success", true.into()).alias("result", "output"))
}
