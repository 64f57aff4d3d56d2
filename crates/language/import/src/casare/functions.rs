//! The functions, methods and operators of expressions, as jq.

use serde_json::Value;

use super::expr::Expr;

/// The names of a function, its number of required arguments, and its program. In the program, `#1` is the first
/// argument, `#*` the array of all, and `#2?` is `null` if there is no second argument.
const FUNCTIONS: &[(&str, usize, &str)] = &[
    ("concat", 0, r#"#* | map(as_text) | join("")"#),
    ("upper", 1, "#1 | as_text | upper_text"),
    ("lower", 1, "#1 | as_text | lower_text"),
    ("trim strip", 1, "#1 | as_text | trim"),
    ("split", 1, r#"#1 | as_text | split(#2? // ",")"#),
    ("join", 1, r#"#1 | as_list | map(as_text) | join(#2? // ",")"#),
    ("replace", 3, "#1 | as_text | split(#2 | as_text) | join(#3 | as_text)"),
    ("substring", 2, "#1 | as_text | .[#2:#3?]"),
    ("startswith", 2, "#1 | as_text | startswith(#2 | as_text)"),
    ("endswith", 2, "#1 | as_text | endswith(#2 | as_text)"),
    ("isdigit", 1, r#"#1 | as_text | test("^[0-9]+$")"#),
    ("if", 2, "if #1 | as_flag then #2 else #3? end"),
    ("coalesce", 0, "#* | map(values) | .[0]"),
    ("equals", 2, "is_equal(#1; #2)"),
    ("not", 1, "#1 | as_flag | not"),
    ("and", 0, "#* | all(as_flag)"),
    ("or", 0, "#* | any(as_flag)"),
    ("all", 1, "#1 | all(as_flag)"),
    ("any", 1, "#1 | any(as_flag)"),
    ("gt", 2, "ordering(#1; #2) > 0"),
    ("lt", 2, "ordering(#1; #2) < 0"),
    ("gte", 2, "ordering(#1; #2) >= 0"),
    ("lte", 2, "ordering(#1; #2) <= 0"),
    ("int", 1, "#1 | try as_integer catch 0"),
    ("float", 1, "#1 | try as_number catch 0"),
    ("string str", 1, "#1 | as_text"),
    ("bool", 1, "#1 | is_true"),
    ("len length", 1, r#"#1 | if type == "number" then error("a number has no length") else length end"#),
    ("type", 1, "#1 | type_name"),
    ("now", 0, r#"now | local_text("%Y-%m-%dT%H:%M:%S")"#),
    ("today", 0, r#"now | local_text("%Y-%m-%d")"#),
    ("format_date", 1, r#"#1 | iso_seconds | strftime(#2? // "%Y-%m-%d")"#),
    ("add_days", 2, "#1 | add_days(#2 | as_number)"),
    ("parse_date", 1, r#"#1 | parse_date(#2?) | strftime("%Y-%m-%dT%H:%M:%S")"#),
    ("json", 1, "#1 | tojson"),
    ("parse_json", 1, "#1 | . as $text | try fromjson catch $text"),
    ("first", 1, r#"#1 | if type == "string" then .[:1] else .[0] end"#),
    ("last", 1, r#"#1 | if type == "string" then .[-1:] else .[-1] end"#),
    ("contains", 2, "is_in(#2; #1)"),
    ("get", 2, "#1 | .[#2] | or_else(#3?)"),
    ("keys", 1, "#1 | keys_unsorted"),
    ("values", 1, "#1 | [.[]]"),
    ("sorted", 1, "#1 | sort"),
    ("range", 1, "#* | map(as_integer) | if length == 1 then [range(.[0])] else [range(.[0]; .[1]; .[2] // 1)] end"),
    ("slice", 2, "#1 // [] | .[#2:#3?]"),
    ("abs", 1, "#1 | as_number | if . < 0 then -. end"),
    ("min", 1, "#* | flatten(1) | min"),
    ("max", 1, "#* | flatten(1) | max"),
    ("round", 1, "#1 | as_number | round_to(#2? // 0)"),
    ("sum", 1, "#1 | as_list | map(as_number) | add // 0"),
];

pub(super) fn list(items: &[Expr]) -> Expr {
    Expr::Term(format!("[{}]", items.iter().map(Expr::to_string).collect::<Vec<_>>().join(", ")))
}

pub(super) fn call(name: &str, arguments: &[Expr]) -> Result<Expr, String> {
    let function = FUNCTIONS.iter().find(|(names, ..)| names.split(' ').any(|own| own == name));
    let (_, least, program) = function.ok_or_else(|| format!("there is no function `{name}`"))?;
    let most = if program.contains("#*") { usize::MAX } else { program.matches('#').count() };
    if !(*least..=most).contains(&arguments.len()) {
        return Err(format!("`{name}` does not take {} arguments", arguments.len()));
    }
    Ok(fill(program, arguments))
}

/// A method is the function of the same name, with the receiver as its first argument.
pub(super) fn method(name: &str, receiver: Expr, mut arguments: Vec<Expr>) -> Result<Expr, String> {
    match name {
        "split" if arguments.is_empty() => return Ok(receiver.text().pipe(r#"[scan("\\S+")]"#)),
        "join" => arguments.push(receiver),
        _ => arguments.insert(0, receiver),
    }
    call(name, &arguments)
}

pub(super) fn operator(operator: &str, left: &Expr, right: &Expr) -> Result<Expr, String> {
    // Only a comparison of a number with text converts a side, and text without a digit is no number.
    let is_plain = |value: &Value| match value {
        Value::String(text) => !text.contains(|character: char| character.is_ascii_digit()),
        _ => !value.is_number(),
    };
    let is_exact = [left, right].iter().any(|side| side.constant().is_some_and(is_plain));
    let program = match operator {
        "or" | "||" => "#1 | if as_flag then . else #2 end",
        "and" | "&&" => "#1 | if as_flag then #2 else . end",
        "==" | "is" if is_exact => "#1 == #2",
        "!=" | "is not" if is_exact => "#1 != #2",
        "==" | "is" => "is_equal(#1; #2)",
        "!=" | "is not" => "is_equal(#1; #2) | not",
        "<" | "<=" | ">" | ">=" => &format!("ordering(#1; #2) {operator} 0"),
        "in" => "is_in(#1; #2)",
        "not in" => "is_in(#1; #2) | not",
        "+" => "plus(#1; #2)",
        "-" => "(#1 | as_number) - (#2 | as_number)",
        "*" => "(#1 | as_number) * (#2 | as_number)",
        "/" => "(#1 | as_number) / (#2 | as_divisor)",
        "//" => "(#1 | as_number) / (#2 | as_divisor) | floor",
        "%" => "[(#1 | as_number), (#2 | as_divisor)] | .[0] - .[1] * (.[0] / .[1] | floor)",
        "**" => "pow(#1 | as_number; #2 | as_number)",
        _ => return Err(format!("there is no operator `{operator}`")),
    };
    Ok(fill(program, &[left.clone(), right.clone()]))
}

/// Replaces the marks in one pass, because an argument may contain `#`.
fn fill(program: &str, arguments: &[Expr]) -> Expr {
    let mut parts = program.split('#');
    let mut filled = parts.next().unwrap_or_default().to_owned();
    for (mark, rest) in parts.filter_map(|part| part.split_at_checked(1)) {
        let argument = match mark.parse::<usize>() {
            Ok(number) => arguments.get(number - 1).cloned().unwrap_or(Value::Null.into()),
            Err(_) => list(arguments),
        };
        filled.push_str(&format!("{argument}{}", rest.trim_start_matches('?')));
    }
    Expr::jq(filled)
}
