//! Every expression ends, always with the same result or error.

use fleet_workflow::expr::{Program, Val, begin_event};
use serde_json::{Value, json};

use crate::fuzz::corpus::{Edit, Target, in_general, splice};

const PIECES: [&str; 78] = [
    ".",
    ".a",
    ".[0]",
    ".[]",
    "[",
    "]",
    "{",
    "}",
    "(",
    ")",
    "|",
    ",",
    "\"",
    "\\(",
    "1",
    "0",
    "-1",
    "1e19",
    "0.1",
    "null",
    "true",
    "+",
    "-",
    "*",
    "/",
    "%",
    "//",
    "==",
    "<",
    " and ",
    " or ",
    "not",
    "?",
    "as $x | ",
    "$x",
    "$input",
    "$__loc__",
    "..",
    "=",
    "|=",
    "+=",
    "if . then 1 else 2 end",
    "reduce .[] as $x (0; . + $x)",
    "foreach .[] as $x (0; . + $x; .)",
    "try error(\"x\") catch .",
    "def f: 1; f",
    "def f(g): g | g; f(.)",
    "label $f | break $f",
    "limit(3; repeat(1))",
    "range(5)",
    "length",
    "keys",
    "map(.)",
    "select(.)",
    "tostring",
    "tonumber",
    "tojson",
    "fromjson",
    "split(\",\")",
    "join(\",\")",
    "test(\"a+\")",
    "sub(\"a\"; \"b\")",
    "ascii_downcase",
    "ltrimstr(\"a\")",
    "to_entries",
    "from_entries",
    "paths",
    "getpath([\"a\"])",
    "del(.a)",
    "sort_by(.a)",
    "group_by(.)",
    "unique",
    "flatten",
    "now | todate",
    "@base64",
    "@uri",
    "infinite",
    "env",
];

const FIRST: [&str; 8] = [
    ".a + .b",
    "[.list[] | select(. > 1)] | length",
    "{sum: (.list | add), first: .list[0]}",
    "reduce .list[] as $n ({}; .[$n | tostring] = $n)",
    "\"text \\(.a) and \\(.list | map(tostring) | join(\"-\"))\"",
    ".deep.x.y? // \"none\"",
    "to_entries | map({(.key): .value}) | add",
    "[limit(5; .. | numbers)] | sort | unique",
];

fn inputs() -> [Value; 4] {
    [
        json!(null),
        json!({"a": 1, "b": "aab", "list": [3, 1, 2.5], "deep": {"x": null}}),
        json!([1, "a", null, [true], {"a": -1}]),
        json!("a,b"),
    ]
}

fn evaluate(program: &Program, input: &Value) -> Result<String, String> {
    begin_event();
    let variable = |name: &str| if name == "input" { Val::from(json!({"a": [1]})) } else { Val::Null };
    Ok(program.evaluate(&Val::from(input), &variable, 1_700_000_000_000)?.to_json().to_string())
}

fn change(text: &str, edits: &[Edit]) -> String {
    splice(text, edits, &PIECES)
}

fn judge(text: &str) -> Result<String, String> {
    let program = match Program::compile(text, &["input"]) {
        Ok(program) => program,
        Err(why) => return Ok(format!("no program: {}", in_general(&why.to_string()))),
    };
    let mut told = String::new();
    for input in inputs() {
        let (first, second) = (evaluate(&program, &input), evaluate(&program, &input));
        if first != second {
            return Err(format!("not the same twice: {first:?}, {second:?}"));
        }
        told.push_str(&match first {
            Ok(output) => format!("{:?} ", output.chars().next()),
            Err(why) => format!("error: {} ", in_general(&why)),
        });
    }
    Ok(told)
}

#[test]
fn any_expression_ends_reproducibly() {
    let first = FIRST.into_iter().map(str::to_owned).collect();
    Target { name: "expressions", first, change, judge }.fuzz();
}
