//! Strict evaluation: a job with a mistake fails, and its error says what to write.

use std::sync::Arc;

use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::{Effect, OutputEncoding};
use fleet_workflow::machine::event::Outcome;
use fleet_workflow::machine::{CompiledWorkflow, INTERPRETER_VERSION};
use serde_json::{Value, json};

use super::driver::{run, web, workflow};

/// Who has written a workflow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Author {
    Strict,
    /// With `strict: false`.
    Lenient,
    /// For release 0.5.0, which has deployed it.
    Earlier,
}

pub(super) fn compiled(tasks: &str, author: Author) -> Arc<CompiledWorkflow> {
    let parsed = fleet_workflow::validate::parse_without_advice(workflow(tasks).as_bytes());
    let mut workflow = parsed.unwrap_or_else(|problems| panic!("{problems:?}\n{tasks}")).workflow;
    workflow.pin(INTERPRETER_VERSION);
    workflow.document.fleet.is_lenient = author == Author::Lenient;
    workflow.is_earlier = author == Author::Earlier;
    Arc::new(CompiledWorkflow::compile(Arc::new(workflow)).expect("it compiles"))
}

/// The message with which `validate` refuses `tasks`.
pub(super) fn refusal(tasks: &str) -> String {
    fleet_workflow::parse(workflow(tasks).as_bytes()).expect_err(tasks).remove(0).message
}

fn result(tasks: &str, input: &Value, author: Author) -> Result<Value, String> {
    run(&compiled(tasks, author), input, web).result().map_err(|error| error.detail.expect("it says why"))
}

fn value_of(expression: &str, input: &Value, author: Author) -> Result<Value, String> {
    result(&format!("- only: {{set: {}}}", Value::from(format!("${{ {expression} }}"))), input, author)
}

#[test]
fn mistake_fails_where_jq_goes_on() {
    let input = json!({"net": 100, "vat": 19, "price": "20", "none": null, "items": [{"price": 1}, {"Price": 2}]});
    for (expression, in_jq, parts) in [
        (".net + .tax", json!(100), &["a number and null", "`.tax` is missing", "`net`, `vat`", "`(.tax // 0)`"][..]),
        ("(.net // 0) + .tax + (.fee // 0)", json!(100), &["`.tax` is missing"]),
        (".net + .none", json!(100), &["`.none` is null"]),
        ("[.items[].price] | add", json!(1), &["`.price` is missing", "has `Price`"]),
        ("[.items[1].price] | add", json!(null), &["`.price` is missing"]),
        (".price * 3", json!("202020"), &["a string and a number", "`tonumber`"]),
        (".price > 1000", json!(true), &["compares a string with a number", "`tonumber`"]),
        (".price != 20", json!(true), &["compares a string with a number", "`tonumber`"]),
        (r#".net == "100""#, json!(false), &["compares a number with a string"]),
        (r#""TRUE" == true"#, json!(false), &["`tostring`"]),
        (".nte < 1000", json!(true), &["did you mean `.net`?"]),
        ("(.total += 1).total", json!(1), &["`.total` is missing"]),
        (r#""Dear \(.name)""#, json!("Dear null"), &["puts null into a text", r#"`(.name // "")`"#]),
        (r#""Dear " + .name"#, json!("Dear "), &["`.name` is missing"]),
        (".name | tostring", json!("null"), &["puts null into a text"]),
        (r#"["orders", .id] | join("/")"#, json!("orders/"), &["`.id` is missing"]),
        (".items[] | length", json!(1), &["several results", "`first( … )`"]),
        (".order == .id", json!(true), &["compares two missing members"]),
        ("try (.net + .tax) catch 0", json!(100), &["`.tax` is missing"]),
        ("(.tax > 1)? // 7", json!(7), &["`.tax` is missing"]),
        (r#""/w==" | @base64d"#, json!("\u{fffd}"), &["not text", "`saveTo`"]),
        (
            ".items | map({key: .id, value: 1}) | from_entries",
            json!({"null": 1}),
            &["null as a key", "`.id` is missing"],
        ),
        ("{net} | with_entries(.key = .Key)", json!({"null": 100}), &["null as a key"]),
        ("9223372036854775807 + 1", json!(9_223_372_036_854_775_808.0), &["beyond 64 bits"]),
    ] {
        let message = value_of(expression, &input, Author::Strict).expect_err(expression);
        assert!(parts.iter().all(|part| message.contains(part)), "{expression}: {message}");
        for author in [Author::Lenient, Author::Earlier] {
            assert_eq!(value_of(expression, &input, author), Ok(in_jq.clone()), "{expression} of {author:?}");
        }
    }
}

#[test]
fn deliberate_use_of_null_keeps_working() {
    let input = json!({"old": {"note": null}, "new": {"note": null}, "text": "a, b", "rows": [3, null, "x"]});
    for (expression, expected) in [
        ("{id: .id}", json!({"id": null})),
        ("(.tax // 0) + 1", json!(1)),
        (".id == null", json!(true)),
        (".text == 0", json!(false)),
        (r#"has("id")"#, json!(false)),
        (".old.note == .new.note", json!(true)),
        (".list + [1]", json!([1])),
        (".object + {a: 1}", json!({"a": 1})),
        ("[] | add", json!(null)),
        ("[{key: 7, value: null}] | from_entries", json!({"7": null})),
        ("[null, [1]] | add", json!([1])),
        (".id | tojson", json!("null")),
        (r#"(.id | tostring) == "7""#, json!(false)),
        (r#""-" * 3"#, json!("---")),
        (".rows | @csv", json!("3,,\"x\"")),
        (".rows | sort", json!([null, 3, "x"])),
        ("[.rows[] | numbers]", json!([3])),
        (r#".text | split(", *"; null)"#, json!(["a", "b"])),
        (r#".text | [scan("[ab]")]"#, json!(["a", "b"])),
        (r#".text | gsub("a"; "c"; null)"#, json!("c, b")),
        (r#"try (.text - 1) catch "refused""#, json!("refused")),
        (".rows[] | select(. == 4)", json!(null)),
    ] {
        assert_eq!(value_of(expression, &input, Author::Strict), Ok(expected), "{expression}");
    }
}

#[test]
fn rounded_number_fails_the_job_only_if_it_is_passed_on() {
    let input: Value = r#"{"order": {"id": 123456789012345678901234, "net": 5}}"#.parse().unwrap();
    for expression in [
        ".order",
        "{orders: [.order]}",
        ".order | tojson",
        "[.order] | as_table",
        ".order.id == .order.id",
        r#""\(.order)""#,
    ] {
        let message = value_of(expression, &input, Author::Strict).expect_err(expression);
        assert!(message.contains("beyond 64 bits"), "{expression}: {message}");
        assert!(value_of(expression, &input, Author::Lenient).is_ok(), "{expression}");
    }
    assert_eq!(value_of("{atoms: 6.02e23}", &input, Author::Strict), Ok(json!({"atoms": 6.02e23})));
    assert_eq!(value_of(".order | {net}", &input, Author::Strict), Ok(json!({"net": 5})));

    let message = result("- rest: {wait: {seconds: 1}}", &input, Author::Strict).unwrap_err();
    assert!(message.contains("the output has a number beyond 64 bits"), "{message}");
}

#[test]
fn condition_names_the_task_that_has_replaced_its_data() {
    let tasks = "- check: {call: http, with: {method: get, endpoint: 'http://bank/limit'}}\n\
                 - rest: {wait: {seconds: 1}}\n\
                 - ask: {if: '${ .amount > 1000 }', call: approval, with: {title: 'Pay?'}}\n\
                 - pay: {set: {paid: true}}";
    let input = json!({"amount": 50_000});

    let message = result(tasks, &input, Author::Strict).expect_err("it must not pay");
    for part in ["`.amount` is missing", "the result of `check` has replaced the data", "`$workflow.input.amount`"] {
        assert!(message.contains(part), "{message}");
    }
    assert_eq!(result(tasks, &input, Author::Earlier), Ok(json!({"paid": true})));
}

#[test]
fn task_fails_for_a_value_that_its_place_cannot_mean() {
    let call = |with: &str| format!("- call: {{call: http, with: {{method: get, {with}}}}}");
    let switch = "- choose: {switch: [{refund: {when: '.kind == \"refund\"', then: refund}}, {pay: {when: 'false', then: pay}}]}\n\
                  - refund: {set: {did: refund}, then: end}\n\
                  - pay: {set: {did: pay}}";
    let listen = "- await: {listen: {to: {any: [{with: {data: '${ .order == $input.order }'}}]}}}";
    for (tasks, part) in [
        ("- pay: {if: .approved, set: {paid: true}}".to_owned(), "has \"false\" as a condition"),
        ("- pay: {if: .approved and true, set: {paid: true}}".to_owned(), "has \"false\" as a condition"),
        (call("endpoint: 'http://h/orders', query: {customer: '${ .rows[0].id }'}"), "gives its parameter no value"),
        ("- greet: {set: {text: 'Dear ${ .name }'}}".to_owned(), "`.name` is missing"),
        ("- greet: {run: {shell: {command: echo, arguments: ['${ .name }']}}}".to_owned(), "`.name` is missing"),
        (call("endpoint: 'http://h/orders?customer={customer}'"), "`.customer` is missing"),
        (call("endpoint: 'http://h/orders', query: {customer: '${ .customer }'}"), "gives its parameter no value"),
        ("- set: {call: sql.execute, with: {sql: a, parameters: ['${ .Amount }']}}".to_owned(), "`.Amount` is missing"),
        (switch.to_owned(), "no case matches"),
        (listen.to_owned(), "compares two missing members"),
    ] {
        let input = json!({"approved": "false", "kind": "other"});
        let message = result(&tasks, &input, Author::Strict).expect_err(&tasks);
        assert!(message.contains(part), "{tasks}: {message}");
        assert!(result(&tasks, &input, Author::Lenient).is_ok(), "{tasks}");
    }

    let optional = call("endpoint: 'http://h/orders', query: {a: '${ .none }', b: '${ .customer // null }'}");
    assert!(result(&optional, &json!({"none": null}), Author::Strict).is_ok());
}

#[test]
fn request_is_not_sent_without_a_part_or_with_unescaped_values() {
    for (part, cause) in [
        ("headers: {If-Match: '${ .tag }'}", "`.tag` is missing"),
        ("body: '${ .ordr }'", "did you mean `.order`?"),
        ("query: '${ {customer} }'", "`customer` in `query` is null"),
        (r#"body: '{"id": "${ .order }"}'"#, "add the header `Content-Type`"),
    ] {
        let tasks = format!("- send: {{call: http, with: {{method: post, endpoint: 'http://shop/orders', {part}}}}}");
        let message = result(&tasks, &json!({"order": "7"}), Author::Strict).expect_err(part);
        assert!(message.contains(cause), "{message}");
    }
}

#[test]
fn only_values_and_empty_omit_the_argument_of_a_tool() {
    let tasks = "- list: {call: files.list, with: {path: a, limit: '${ .max // empty }', offset: '${ .skip // empty }', \
                 only: '${ .only | values }', recursive: '${ .deep | values }', \
                 pattern: '${ .names[] | select(. == \"empty\") }'}}";
    let echo = |effect: &Effect, _: &str| {
        let Effect::Tool(request) = effect else { panic!("{effect:?}") };
        Outcome::Ok(request.arguments.public().clone())
    };
    let sent = run(&compiled(tasks, Author::Strict), &json!({"skip": 2, "deep": false, "names": []}), echo).result();
    assert_eq!(sent.unwrap(), json!({"path": "a", "offset": 2, "recursive": false, "pattern": null}));
}

#[test]
fn parallel_iteration_reads_what_it_has_exported() {
    let each = |tasks: &str| {
        let tasks = format!(
            "- all: {{for: {{in: '[\"a\", \"b\", \"c\"]'}}, metadata: {{fleet: {{parallel: 3}}}}, do: [{tasks}]}}\n\
             - last: {{set: {{outputs: '${{ . }}', count: '${{ $context.count }}'}}}}"
        );
        result(&tasks, &json!({"count": 0}), Author::Strict)
    };
    let keep = "{keep: {set: '${ $item }', export: {as: '$context + {customer: .}'}}}";
    let rest = "{rest: {wait: {seconds: 1}}}";
    let count = "{count: {set: '${ $context.customer }', export: {as: '$context | .count += 1'}}}";

    let own = each(&format!("{keep}, {rest}, {{use: {{set: '${{ $context.customer }}'}}}}"));
    assert_eq!(own, Ok(json!({"outputs": ["a", "b", "c"], "count": 0})));
    assert_eq!(each(&format!("{rest}, {count}")).expect("one export for each item")["count"], 3);
    let lost = each(&format!("{keep}, {rest}, {count}")).expect_err("a change would be lost");
    assert!(lost.contains("another iteration has changed `$context.count`"), "{lost}");
}

#[test]
fn validation_refuses_what_it_can_know() {
    for (tasks, part) in [
        ("- pay: {if: '.state = \"paid\"', set: {a: 1}}", "write `==` to compare"),
        ("- greet: {set: {text: 'Dear {{ name }}'}}", "`${ .name }`"),
        ("- sum: {set: {total: .amount}}", "write `${ .amount }` for its value"),
        ("- one: {set: {a: 1}}\n- two: {set: {b: '${ .amount }'}}", "the output of `one` replaces the data"),
    ] {
        assert!(refusal(tasks).contains(part), "{tasks}: {}", refusal(tasks));

        let machine = |author| run(&compiled(tasks, author), &json!({}), web).machine;
        assert!(machine(Author::Strict).refusal().is_some_and(|refusal| refusal.contains(part)), "{tasks}");
        assert_eq!(machine(Author::Earlier).refusal(), None, "{tasks}");
    }
}

#[test]
fn output_of_a_program_must_be_text_in_a_strict_workflow() {
    let task = |settings: &str| format!("- list: {{run: {{shell: {{command: ls}}}}, metadata: {{fleet: {settings}}}}}");
    for (settings, author, expected) in [
        ("{}", Author::Strict, OutputEncoding::Unstated),
        ("{}", Author::Earlier, OutputEncoding::Tolerant),
        ("{encoding: cp850}", Author::Lenient, OutputEncoding::Stated("cp850".to_owned())),
    ] {
        let done = run(&compiled(&task(settings), author), &json!({}), web);
        let Command::Start { effect: Effect::Process(request), .. } = &done.commands[0] else { panic!("{settings}") };
        assert_eq!(request.encoding, expected);
    }

    assert!(refusal(&task("{encoding: ansi}")).contains("there is no encoding `ansi`"));
    assert!(refusal("- a: {set: {a: 1}, metadata: {fleet: {encoding: cp850}}}").contains("only with a command"));
}
