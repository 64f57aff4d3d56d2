//! The results that follow jq since [`FIRST_EXACT`], and that jobs of the version before it keep.
//!
//! Each line of `tests/jq/corrections.tsv` is a case.

use fleet_workflow::expr::{Names, Program, Val, begin_event};
use serde_json::{Value, json};

use crate::jq_builtins::is_same;

/// The first interpreter version with the exact results of jq.
const FIRST_EXACT: u32 = 10;

const CASES: &str = include_str!("jq/corrections.tsv");

fn outputs(program: &str, interpreter: u32) -> Result<Value, String> {
    let program = Program::compile(
        &format!("[{program}]"),
        Names { variables: &[], interpreter, rules: fleet_workflow::expr::ValueRules::Pasted },
    )
    .expect(program);
    begin_event();
    Ok(program.evaluate(&Val::Null, &|_| Val::Null, 0)?.to_json())
}

#[test]
fn new_jobs_get_the_results_of_jq_and_old_ones_their_own() {
    let mut wrong = Vec::new();
    for line in CASES.lines().filter(|line| !line.starts_with('#')) {
        let [program, exact, earlier] = line.split('\t').collect::<Vec<_>>()[..] else { panic!("{line}") };
        assert_ne!(exact, earlier, "{program} corrects nothing");

        for (interpreter, expected) in [(FIRST_EXACT, exact), (FIRST_EXACT - 1, earlier)] {
            let found = outputs(program, interpreter);
            let fits = match &found {
                Ok(found) => expected != "error" && is_same(found, &serde_json::from_str(expected).expect(line)),
                Err(_) => expected == "error",
            };
            if !fits {
                wrong.push(format!("{program} in version {interpreter}: expected {expected}, found {found:?}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Each program gets each input. New jobs have these functions in Rust.
#[test]
fn functions_for_rows_agree_with_their_definitions_in_jq() {
    let scalars = ["null", "false", "true", "7", "1.5", "nan", r#""""#, r#""a \"b\"\t\\ é\r\n""#, r#""a1b22""#];
    let values: Vec<&str> = scalars.into_iter().chain(["[]", "{}", "[1]"]).collect();
    let names = ["key", "Key", "name", "Name", "k", "K", "value", "v", "Value"];

    let mut inputs: Vec<String> = values.iter().map(|value| (*value).to_owned()).collect();
    inputs.extend(values.iter().flat_map(|value| [format!("[{value}, 2]"), format!("{{a: {value}, b: null}}")]));
    let functions = [
        "to_entries",
        "from_entries",
        "with_entries(.value = 1)",
        "@csv",
        "@tsv",
        r#"@csv "<\(.)>""#,
        r#"test("B"; "i", null)"#,
        r#"test("x*"; "n")"#,
        r#"sub("[0-9]"; "-")"#,
        r#"gsub(""; "-")"#,
        r#"gsub("x*"; "-"; "n")"#,
        r#"gsub("(?<n>[0-9]+)|(?<l>b)"; "<\(.)>")"#,
        r#"gsub("[0-9]+"; "x", "y")"#,
        r#"gsub("[0-9]"; empty)"#,
        r#"gsub("[0-9]"; null)"#,
        r#"gsub("[0-9]"; 1)"#,
        r#"gsub("("; "")"#,
    ];
    let mut programs: Vec<String> =
        inputs.iter().flat_map(|input| functions.map(|program| format!("{input} | {program}"))).collect();
    for (first, second) in names.iter().flat_map(|first| names.map(|second| (first, second))) {
        let entry = |value| format!(r#"[{{{second}: "x", {first}: {value}}}] | from_entries"#);
        programs.extend(["null", "false", "7", "[]"].map(entry));
    }

    let newest = fleet_workflow::machine::INTERPRETER_VERSION;
    for program in programs {
        assert_eq!(outputs(&program, newest).ok(), outputs(&program, FIRST_EXACT).ok(), "{program}");
    }
}

/// The expected results are those of jq 1.6 and 1.8.
#[test]
fn classes_of_patterns_contain_all_languages_for_new_jobs() {
    let newest = fleet_workflow::machine::INTERPRETER_VERSION;
    let characters = r#""üÜß٣\u00a0„\u0085中\u0301²\u2028a" | explode[] | [.] | implode"#;
    for (class, expected) in [
        ("alnum", "111100010001"),
        ("alpha", "111000010001"),
        ("^alpha", "000111101110"),
        ("blank", "000010000000"),
        ("cntrl", "000000100000"),
        ("digit", "000100000000"),
        ("graph", "111101011101"),
        ("lower", "101000000001"),
        ("print", "111111011101"),
        ("punct", "000001000000"),
        ("space", "000010100010"),
        ("upper", "010000000000"),
        ("word", "111100011001"),
        ("xdigit", "000000000001"),
    ] {
        let program = format!(r#"[{characters} | if test("[[:{class}:]]") then "1" else "0" end] | add"#);
        assert_eq!(outputs(&program, newest), Ok(json!([expected])), "{class}");
    }

    for (program, expected) in [
        (r#""Müller Größe" | gsub("[^[:alnum:]]"; "_")"#, json!("Müller_Größe")),
        (r#""Müller" | capture("^(?<name>[[:alpha:]]{1,64})$").name"#, json!("Müller")),
        (r#""é-ü" | [splits("[^[:alpha:]]")]"#, json!(["é", "ü"])),
        (r#""ü" | [test("[:alpha:]"), test("\\[[:alpha:]"), test("[][:alpha:]]")]"#, json!([false, false, true])),
    ] {
        assert_eq!(outputs(program, newest), Ok(json!([expected])), "{program}");
    }
    assert_eq!(outputs(r#""ü" | test("[[:alpha:]]")"#, FIRST_EXACT), Ok(json!([false])));
}

#[test]
fn division_by_zero_names_its_cause() {
    let expected = "cannot calculate 100 / 0, because the divisor is zero";
    assert_eq!(outputs("100 / 0", FIRST_EXACT), Err(expected.to_owned()));
}

#[test]
fn end_of_a_pattern_also_matches_before_a_final_line_break() {
    for (program, expected) in [
        (r#""INV-42\n" | test("^INV-\\d+$")"#, json!(true)),
        (r#""INV-42\n\n" | test("^INV-\\d+$")"#, json!(false)),
        (r#""a 7\n" | sub("\\d$"; "x")"#, json!("a x\n")),
        (r#""12.50 EUR\n" | gsub("\\s*EUR$|E"; "")"#, json!("12.50\n")),
        (r#""abc\n" | capture("^(?<a>[^,]*?)$").a"#, json!("abc")),
        (r#""a \n" | sub("\\s+$"; "")"#, json!("a")),
    ] {
        assert_eq!(outputs(program, FIRST_EXACT), Ok(json!([expected])), "{program}");
    }
}

#[test]
fn extensions_of_earlier_releases_remain() {
    for (program, expected) in [
        ("[{key: 7, value: 1}, {k: \"a\", v: 2}] | from_entries", json!({"7": 1, "a": 2})),
        ("\"abc\" | reverse", json!("cba")),
        ("\"2024-01-01T01:00:00.5+01:00\" | fromdate", json!(1_704_067_200.5)),
        ("9007199254740993 + 2", json!(9_007_199_254_740_995_u64)),
        ("def floor_modulo($divisor): . % $divisor | .; 7.5 | floor_modulo(2)", json!(1.5)),
        ("try ([2026, 1, 30, 0, 0, 0] | mktime) catch \"no date\"", json!("no date")),
        ("{} | .a = .b // 1", json!({"a": 1})),
    ] {
        assert_eq!(outputs(program, FIRST_EXACT), Ok(json!([expected])), "{program}");
    }
}

/// A copy for each item would exceed the budget.
#[test]
fn updates_extend_a_growing_value_in_place() {
    for step in [".list |= . + [$x]", ".list += [$x]", ".list[\"\\($x)\"] |= $x", "(.list | select(true)) += [$x]"] {
        let program = format!("reduce range(8000) as $x ({{}}; {step}) | .list | length");
        assert_eq!(outputs(&program, FIRST_EXACT), Ok(json!([8000])), "{step}");
    }
}
