//! Expressions on many rows: their budget grows with their data.

use fleet_workflow::expr::{Names, Program, Scope, Template, Val, begin_event};
use serde_json::{Value, json};

fn rows(count: usize) -> Val {
    let row = |id| json!({"id": id, "name": format!("Ada {id} L"), "mail": format!("a{id}@example.com")});
    Val::from((0..count).map(row).collect::<Value>())
}

fn evaluate(text: &str, input: &Val, interpreter: u32) -> Result<Value, String> {
    begin_event();
    let program =
        Program::compile(text, Names { variables: &[], interpreter, rules: fleet_workflow::expr::ValueRules::Pasted })?;
    Ok(program.evaluate(input, &|_| Val::Null, 0)?.to_json())
}

#[test]
#[ignore = "slow: uses up the budget of an expression"]
fn work_on_each_row_fits_only_for_new_jobs() {
    let rows = rows(10_000);
    for (text, expected) in [
        (r#"map(.name | gsub(" "; "_")) | last"#, json!("Ada_9999_L")),
        (r#"map(select(.mail | test("9@"))) | length"#, json!(1_000)),
        ("map([.id, .name] | @csv) | last", json!(r#"9999,"Ada 9999 L""#)),
    ] {
        assert_eq!(evaluate(text, &rows, 9), Ok(expected), "{text}");
        assert_eq!(evaluate(text, &rows, 8).unwrap_err(), "the expression takes more than 500000 steps", "{text}");
    }
}

#[test]
#[ignore = "slow: uses up the budget of an expression"]
fn work_on_each_pair_of_rows_is_refused_with_the_limit() {
    let refusal = evaluate(". as $all | [.[] | . as $row | $all[] | select(. == $row)] | length", &rows(1_000), 9);
    assert!(refusal.as_ref().is_err_and(|text| text.starts_with("the expression takes more than ")), "{refusal:?}");
}

#[test]
fn kept_patterns_have_their_own_flags() {
    let text = r#"[test("a"), test("a"; "i"), test("a")]"#;
    assert_eq!(evaluate(text, &Val::text("A"), 9), Ok(json!([false, true, false])));
}

#[test]
fn large_value_may_be_a_part_of_an_object() {
    let input = Val::text("x".repeat(9_000_000));
    let scope = Scope { variable: &|_| Val::Null, secret: &|_| Err(String::new()), now_ms: 0, has_rounded: false };
    for (interpreter, fits) in [(9, true), (8, false)] {
        let text = Template::compile_text(
            "${ . }",
            Names { variables: &[], interpreter, rules: fleet_workflow::expr::ValueRules::Pasted },
        )
        .unwrap();
        let object = Template::Object(vec![("rows".to_owned(), Template::Array(vec![text]))]);
        assert_eq!(object.evaluate(&input, &scope).is_ok(), fits, "version {interpreter}");
    }
}
