//! References, functions and conditions in the configuration of nodes.

use serde_json::{Value, json};

use crate::casare::graph;
use crate::driver;

/// A file that evaluates `text` in the parameter `key` of a node, after a node `first` with the port `value`.
fn file(node_type: &str, key: &str, text: &Value) -> String {
    let first = json!(["SetVariable", {"variable_name": "_first", "value": {"list": [4, 5]}}]);
    let node = json!([node_type, {"variable_name": "result", key: text}]);
    let mut file = graph(json!({"first": first, "node": node}), "first node");
    file["variables"] = json!({
        "n": 7, "name": "Ada", "list": [3, 1, 2], "cell": "10", "yes": true, "empty": "", "odd name": 1,
        "order": {"lines": [{"sku": "a"}], "due date": "2024-02-28"}, "tricky": "\" or True #1 \\(1) {{n}} ${ 1 }",
    });
    file.to_string()
}

fn expect_values(cases: &Value) {
    for case in cases.as_array().expect("cases") {
        let run = driver::run(&file("SetVariable", "value", &case[0]), &json!({}));
        assert_eq!(run.result.map(|output| output["result"].clone()), Ok(case[1].clone()), "{}", case[0]);
    }
}

#[test]
fn references_keep_their_type_or_become_text() {
    expect_values(&json!([
        ["{{n}}", 7], ["{{ list }}", [3, 1, 2]], ["{{n}}{{n}}", "77"], ["{{yes}} {{list}}", "True [3,1,2]"],
        ["{{order.lines[0].sku}}", "a"], ["{{order['due date']}}", "2024-02-28"], ["{{list[-1]}}", 2], ["{{odd name}}", 1],
        ["{{first.value.list[1]}}", 5], ["{{variables.n}}", 7], ["{{missing.a}}", null], ["<{{missing}}>", "<>"],
        ["${n}", 7], ["%name%!", "Ada!"], [{"a": ["{{n}}", "b"]}, {"a": [7, "b"]}],
        ["{{$currentDate}} {{$currentTime}}", "2023-11-14 22:13:20"], ["{{$currentDateTime}}", "2023-11-14T22:13:20"],
        ["{{$timestamp}}", 1_700_000_000],
    ]));
}

#[test]
fn other_text_and_values_are_never_evaluated() {
    for text in
        ["${HOME} %20a%20 %Y%m", "${ 1 + 1 }", "{{\"a\": 1}} {{", "@{a=1} \\(1) \"", " a: b #\n\tc\u{a0}\n\n", "null"]
    {
        expect_values(&json!([[text, text], [format!("{{{{n}}}}{text}"), format!("7{text}")], [[text], [text]]]));
    }
    expect_values(&json!([["<{{tricky}}>", "<\" or True #1 \\(1) {{n}} ${ 1 }>"], ["@{concat('#2}', n)}", "#2}7"]]));
}

#[test]
fn functions_have_the_results_of_the_original() {
    let cases = json!([
        ["concat(name, '-', n)", "Ada-7"], ["upper('äb')", "ÄB"], ["lower('ÄB')", "äb"], ["trim(' a ')", "a"],
        ["split('a,b')", ["a", "b"]], ["join(list, '+')", "3+1+2"], ["replace(name, 'a', '.')", "Ad."],
        ["substring(name, 1)", "da"], ["substring(name, 0, 2)", "Ad"], ["startswith(name, 'A')", true],
        ["endswith(name, 'A')", false], ["if(gt(n, 5), 'many', 'few')", "many"], ["if(empty, 1)", null],
        ["coalesce(missing, false, 1)", false], ["equals(n, 7)", true], ["not(empty)", true], ["and(yes, 0)", false],
        ["or(0, n)", true], ["lt(n, 7)", false], ["gte(n, 7)", true], ["lte(n, 6)", false], ["int('12')", 12],
        ["int('x')", 0], ["float('1.5')", 1.5], ["string(n)", "7"], ["len(list)", 3], ["length(missing)", 0],
        ["bool(list)", true], ["type(name)", "str"], ["now()", "2023-11-14T22:13:20"], ["today()", "2023-11-14"],
        ["format_date(now(), '%d.%m.%Y')", "14.11.2023"], ["add_days(order['due date'], 2)", "2024-03-01"],
        ["parse_date('03/04/2020', '%d/%m/%Y')", "2020-04-03T00:00:00"], ["parse_date('2020-04-03 10:30')", "2020-04-03T10:30:00"],
        ["json(list)", "[3,1,2]"], ["parse_json('{\"a\": 1}')", {"a": 1}], ["first(list)", 3], ["last(list)", 2],
        ["contains(list, 1)", true], ["range(3)", [0, 1, 2]], ["range(1, 6, 2)", [1, 3, 5]], ["slice(list, 1)", [1, 2]],
        ["abs(-2)", 2], ["min(4, n)", 4], ["max(list)", 3], ["round(2.5)", 2], ["round(1.256, 2)", 1.26], ["sum(list)", 6],
        ["-7 // 2 + -7 % 3 + 2 ** 3 * 2", 14], ["first.value.list[0] / 8", 0.5],
    ]);
    let embedded = |case: &Value| json!([format!("@{{{}}}", case[0].as_str().expect("an expression")), case[1]]);
    expect_values(&cases.as_array().expect("cases").iter().map(embedded).collect());
}

#[test]
fn conditions_follow_python() {
    let true_ones = [
        "{{n}} > 0 and not {{empty}}",
        "{{cell}} > 9",
        "cell == 10",
        "1 < n <= 7",
        "'{{name}}' == \"Ada\"",
        "'d' in name",
        "5 not in list",
        "'lines' in order",
        "missing is None",
        "n in (6, 7)",
        "name.lower().startswith('a')",
        "%n% == ${n}",
        "len({{list}}) == 3 or 1 / 0",
        "{{tricky}} != 'x'",
        "@{gt(n, 1)}",
        "list[1:] == [1, 2]",
        "(n if yes else 0) == 7",
        "true",
    ];
    let false_ones =
        ["{{empty}}", "[]", "0", "{{missing}}", "'false'", "not n == 7", "1 < n < 7", "'{{tricky}}' == 'x'"];
    for (conditions, holds) in [(&true_ones[..], true), (&false_ones, false)] {
        for condition in conditions {
            let result = driver::run(&file("Assert", "condition", &json!(condition)), &json!({})).result;
            let expected = (!holds).then(|| "AssertionError".to_owned());
            assert_eq!(result.err().and_then(|error| error.title), expected, "{condition}");
        }
    }
}

#[test]
fn wrong_expressions_are_refused_with_the_reason() {
    for (condition, reason) in [
        ("n >".to_owned(), "a value is missing at the end"),
        ("n = 7".to_owned(), "expected an operator at `= 7`"),
        ("'a".to_owned(), "the closing ' is missing"),
        ("shout(n)".to_owned(), "there is no function `shout`"),
        ("upper()".to_owned(), "`upper` does not take 0 arguments"),
        ("(".repeat(9_000), "more than 40 levels"),
        ("-".repeat(9_000), "more than 40 levels"),
        (format!("{}1{}", "(0 < ".repeat(35), " < 2)".repeat(35)), "it is too long"),
    ] {
        let message = driver::refusal(&file("If", "expression", &json!(condition))).remove(0);
        assert!(message.starts_with("INVALID_CONFIG: node `node`") && message.contains(reason), "{message}");
    }
    assert!(driver::refusal(&file("Log", "message", &json!("a @{shout(n)}")))[0].contains("no function `shout`"));
    assert!(driver::run(&file("SetVariable", "value", &json!("@{n / 0}")), &json!({})).error().contains("by zero"));
}
