//! Expressions that would run forever or crash the process: each is stopped, and the result is reproducible.

use std::num::NonZero;
use std::sync::atomic::{AtomicUsize, Ordering};

use fleet_workflow::expr::{Names, Program, Val, begin_event};
use serde_json::json;

/// The first interpreter version with the exact results of jq.
const FIRST_EXACT: u32 = 10;

fn run(text: &str) -> Result<serde_json::Value, String> {
    begin_event();
    let program = Program::compile(text, &["input"])?;
    Ok(program.evaluate(&Val::from(json!({"a": [1, 2, 3]})), &|_| Val::Null, 0)?.to_json())
}

fn comma(count: usize) -> String {
    vec!["(.,.)"; count].join(" | ")
}

/// Expressions, each with a part of its error. With an empty part, any result is right.
fn dangers() -> Vec<(String, &'static str)> {
    let nested = |open: &str, close: &str, count: usize| format!("{}1{}", open.repeat(count), close.repeat(count));
    vec![
        ("def f: f; f".into(), "calls itself"),
        ("def f: 1 + f; f".into(), "calls itself"),
        ("[repeat(.)]".into(), "steps"),
        ("last(repeat(.))".into(), "steps"),
        ("repeat(empty)".into(), "steps"),
        ("first(repeat(.) | empty)".into(), "steps"),
        ("try first(repeat(.) | empty) catch 1".into(), "steps"),
        ("(first(repeat(.) | empty))? // 2".into(), "steps"),
        ("[range(1e9)]".into(), "steps"),
        ("last(range(1e18))".into(), "steps"),
        ("[range(1; 2; 1e-300)]".into(), "steps"),
        ("reduce range(infinite) as $x (0; . + 1)".into(), "steps"),
        ("until(false; .)".into(), "steps"),
        ("[while(true; .)]".into(), "steps"),
        ("[recurse(.)]".into(), "steps"),
        ("any(repeat(1); . == 2)".into(), "steps"),
        ("isempty(repeat(empty))".into(), "steps"),
        ("[limit(1e12; repeat(1))]".into(), "steps"),
        ("nth(1e12; repeat(1))".into(), "steps"),
        ("label $f | foreach repeat(1) as $x (0; . + $x; empty)".into(), "steps"),
        ("\"x\" * 1e9".into(), "larger than"),
        ("reduce range(60) as $i (\"x\"; . + .)".into(), "than"),
        ("reduce range(60) as $i ([1]; . + .)".into(), "than"),
        ("reduce range(60) as $i (1; [., .])".into(), "larger than"),
        ("reduce range(90) as $i (1; {a: ., b: .})".into(), "larger than"),
        ("reduce range(1000) as $i (1; [.])".into(), "nested deeper"),
        ("reduce range(1000000) as $i (null; {a: .})".into(), "nested deeper"),
        ("last(range(100000) as $i | [range(1000)])".into(), "steps"),
        (".a[1e15] = 1".into(), "than"),
        ("null | .[1e15] = 1".into(), "than"),
        (format!("[{}]", comma(60)), "steps"),
        (format!("[{} | empty]", comma(60)), "steps"),
        (format!("[{} | .[]?]", comma(60)), "steps"),
        (format!("[{} | .x.y.z?]", comma(60)), "steps"),
        (format!("isempty({} | select(false))", comma(60)), "steps"),
        (format!("({} | 1 == 2) // 1", comma(60)), "steps"),
        (format!("[null | .{}]", "[(0,0)]?".repeat(60)), "steps"),
        (format!("last({})", vec!["((1,2) == (1,2))"; 40].join(" and ")), "steps"),
        (format!("[{}]", vec!["(1,2)"; 60].join(" + ")), "steps"),
        (format!("[{{{}}}]", (0..60).map(|i| format!("k{i}: (1,2)")).collect::<Vec<_>>().join(", ")), "steps"),
        (format!("\"{}\" | empty", "\\((1,2))".repeat(60)), "steps"),
        (format!("{} |= .", comma(60)), ""),
        ("path(repeat(.a))".into(), ""),
        ("[path(recurse(.x))]".into(), "path is longer"),
        ("getpath([range(100000) | \"a\"])".into(), ""),
        ("null | path(getpath([range(100000) | \"a\"]))".into(), "path is longer"),
        ("recurse(.) |= .".into(), "steps"),
        ("repeat(.) |= .".into(), "steps"),
        ("(.a | while(true; .)) = 1".into(), "steps"),
        ("until(false; .) |= 1".into(), "steps"),
        (
            "[..] | [.[] | ..] | [.[] | ..] | [.[] | ..] | [.[] | ..] | reduce range(20) as $i (.; [.[] | ..])".into(),
            "",
        ),
        (nested("(", ")", 4000), "nested deeper"),
        (nested("[", "]", 4000), "nested deeper"),
        (nested("-", "", 8000), "nested deeper"),
        (nested("try ", "", 3000), "nested deeper"),
        (vec!["."; 7000].join("|"), "nested deeper"),
        (vec!["."; 5000].join("//"), "nested deeper"),
        (vec!["1"; 5000].join("+"), "nested deeper"),
        (vec!["1"; 5000].join(","), "nested deeper"),
        (".a".repeat(8000), ""),
        ("x".repeat(20_000), "longer than"),
        ("\"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\" | test(\"(a+)+$b\")".into(), ""),
        ("(\"a\" * 1000000) | test(\"(a*)*b\")".into(), ""),
        ("\"a\" | test(\"((a{1000}){1000}){1000}\")".into(), "invalid regular expression"),
        ("(\"[\" * 100000) | fromjson".into(), "cannot parse"),
        ("reduce range(300000) as $i ({}; .[$i | tostring] = $i)".into(), "steps"),
        ("[combinations(100)]".into(), ""),
        ("[1, 2] | combinations(60)".into(), ""),
        ("[[1, 2] | combinations(60)]".into(), ""),
        ("reduce range(30) as $i (1; [., .]) | tojson".into(), "larger than"),
        ("reduce range(20) as $i (1; [., .]) | . == (reduce range(20) as $i (1; [., .]))".into(), ""),
        ("[range(100000)] | [.[] as $x | .[] as $y | 1]".into(), "steps"),
        ("[range(100000)] | map(tostring) | join(\",\") | length".into(), ""),
        ("def a: 1 + 1; def b: a + a; def c: b + b; def d: c + c; def e: d + d; e".into(), ""),
    ]
}

/// Whether an expression may use up its whole budget of steps, which takes long.
fn is_long((_, expected): &(String, &str)) -> bool {
    ["steps", ""].contains(expected)
}

#[test]
fn dangerous_expressions_fail_reproducibly() {
    let (long, mut table): (Vec<_>, Vec<_>) = dangers().into_iter().partition(is_long);
    table.extend(long.into_iter().take(1));
    check(&table);
}

#[test]
#[ignore = "slow: uses up the budget of steps many times"]
fn endless_expressions_fail_reproducibly() {
    check(&dangers().into_iter().filter(is_long).collect::<Vec<_>>());
}

/// These versions update a value while they follow its path, with a recursion.
#[test]
fn endless_updates_of_earlier_versions_are_stopped() {
    for text in ["recurse(.) |= .", "repeat(.) |= .", "(.a | while(true; .)) = 1", "until(false; .) |= 1"] {
        begin_event();
        let program = Program::compile(
            text,
            Names { variables: &[], interpreter: FIRST_EXACT - 1, rules: fleet_workflow::expr::ValueRules::Pasted },
        )
        .unwrap();
        let error = program.evaluate(&Val::from(json!({"a": [1]})), &|_| Val::Null, 0).unwrap_err().to_string();
        assert!(error.contains("updates are nested"), "{text}: {error}");
    }
}

fn check(table: &[(String, &str)]) {
    let next = AtomicUsize::new(0);
    let work = || {
        let mut wrong = Vec::new();
        while let Some((text, expected)) = table.get(next.fetch_add(1, Ordering::Relaxed)) {
            wrong.extend(problem(text, expected));
        }
        wrong
    };
    let count = std::thread::available_parallelism().map_or(1, NonZero::get);
    let wrong: Vec<String> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..count).map(|_| scope.spawn(work)).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("no worker panics")).collect()
    });
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// The result if it is not the expected error, or not the same twice.
fn problem(text: &str, expected: &str) -> Option<String> {
    let first = run(text);
    let is_expected = match &first {
        Err(error) => error.contains(expected),
        Ok(_) => expected.is_empty(),
    } && first == run(text);
    let shown = |text: &str, length: usize| text.chars().take(length).collect::<String>();
    (!is_expected).then(|| format!("{}: {}", shown(text, 60), shown(&format!("{first:?}"), 200)))
}
