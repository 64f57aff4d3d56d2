//! CasareRPA files that could exhaust the converter, turn values into code, or change their meaning.

use fleet_workflow::machine::event::Outcome;
use serde_json::{Value, json};

use crate::casare::{graph, single};
use crate::{driver, tools};

fn value(value: &Value) -> Value {
    let file = single("SetVariable", &json!({"variable_name": "result", "value": value}), &[]);
    driver::run(&file, &json!({"n": 5, "f": "false"})).output()["result"].clone()
}

/// A file with `count` copies of a node in a chain, after the other nodes.
fn repeated(mut nodes: Value, node: &Value, count: usize) -> Value {
    let ids: Vec<String> = (0..count).map(|index| format!("n{index}")).collect();
    ids.iter().for_each(|id| nodes[id] = node.clone());
    graph(nodes, &ids.join(" "))
}

#[test]
fn expressions_in_string_literals_stay_text() {
    assert_eq!(value(&json!("@{'@{1} {{n}}'}")), "@{1} 5");
    let nest = |inner: String, _| format!("{}{}", "@{".repeat(30), Value::from(inner));
    let message = (0..6).fold("x".to_owned(), nest);
    assert_eq!(value(&json!(message)), message);
}

#[test]
fn copies_of_large_values_are_refused_early() {
    let large = "{{x}}".repeat(2_000);
    let switch = |count: u32| {
        graph(json!({"a": ["Switch", {"value": large, "cases": (0..count).collect::<Vec<_>>()}]}), "").to_string()
    };
    assert!(driver::refusal(&switch(1_001))[0].contains("1001 cases; the maximum is 1000"));
    let log = json!(["Log", {"message": "{{big.value}}"}]);
    let demanded = repeated(json!({"big": ["SetVariable", {"variable_name": "b", "value": large}]}), &log, 500);
    let mut masked = repeated(json!({}), &json!(["Log", {"message": "{{x}}"}]), 500);
    masked["variables"] = json!({"v".repeat(100_000): {"default_value": "", "sensitive": true}});
    let set =
        |index| json!(["EnvironmentVariable", {"action": "set", "var_name": format!("{}{index}", "V".repeat(9_000))}]);
    let sets = (0..10).map(|index| (format!("set{index}"), set(index))).collect();
    let commands = repeated(sets, &json!(["RunCommand", {"command": "true"}]), 500);
    let unclosed = repeated(json!({}), &json!(["Log", {"message": "@{".repeat(40) + &"a".repeat(9_000)}]), 80);
    for file in [switch(1_000)].into_iter().chain([demanded, masked, commands, unclosed].map(|file| file.to_string())) {
        let messages = driver::refusal(&file);
        assert!(messages[0].starts_with("LIMIT_EXCEEDED: the converted workflow is too large"), "{messages:?}");
    }
}

fn command(command: &str, args: &Value) -> String {
    single("RunCommand", &json!({"command": command, "shell": true, "args": args}), &["stdout"])
}

#[test]
fn arguments_never_become_a_command() {
    let args = json!(["echo", "b"]);
    for text in ["echo a\n", "true; A='1 2' echo a 2>&1", "{{c}}"] {
        assert_eq!(driver::run(&command(text, &args), &json!({"c": "echo a\n"})).output()["stdout"], "a echo b\n");
    }
    for text in ["echo a;", "echo a &", "echo a |\n", "echo a\n\\\n", "echo a >", " "] {
        assert!(driver::refusal(&command(text, &args))[0].contains("must end with a program"), "{text}");
        assert!(driver::run(&command("{{c}}", &args), &json!({"c": text})).error().contains("must end with"), "{text}");
    }
    for text in ["echo a # b", "true; A='1 2'", "true; 2> /dev/null"] {
        assert!(driver::refusal(&command(text, &args))[0].contains("must end with a program"), "{text}");
    }
}

#[test]
fn references_in_scripts_are_quoted_or_refused() {
    for (script, expected) in [
        ("# don't\nprintf '<%s>' {{x}}", "<a  *>"),
        ("printf %s \"$(printf '<%s>' {{x}} \"{{x}}\"){{x}}\"", "<a  *><a  *>a  *"),
        ("printf '<%s>' a#'{{x}}' $((1 << (1))) ${none:-b} `echo c` \"${{x}}\"", "<a#a  *><2><b><c><$a  *>"),
    ] {
        assert_eq!(driver::run(&command(script, &Value::Null), &json!({"x": "a  *"})).output()["stdout"], expected);
    }
    for script in [
        "cat <<E\n{{x}}\nE",
        "echo $(( {{x}} + 1 ))",
        "echo `echo {{x}}`",
        "echo ${a:-{{x}}}",
        "echo \\{{x}}",
        "echo \"$(case a in a) echo {{x}};; esac)\"",
    ] {
        assert!(driver::refusal(&command(script, &Value::Null))[0].contains("cannot be quoted"), "{script}");
    }
}

#[test]
fn fallback_of_a_connected_port_is_escaped_too() {
    let file = |node: Value, port: &str, given: Value| {
        let source = json!(["SetVariable", {"variable_name": "_given", "value": given}]);
        graph(json!({"source": source, "node": node}), &format!("source node, source.value>node.{port}")).to_string()
    };
    let query = json!(["ExecuteQuery", {"database": "a", "query": "SELECT '{{x}}'"}]);
    for (given, expected) in [(Value::Null, json!(["SELECT ?", ["a'b"]])), (json!("Q"), json!(["Q", []]))] {
        let (_, calls) = tools::serve(&file(query.clone(), "query", given), &Outcome::Ok(json!({})));
        assert_eq!(json!([calls[0][1]["sql"], calls[0][1]["parameters"]]), expected);
    }
    let batch = json!(["ExecuteBatch", {"database": "a", "statements": ["SELECT '{{x}}'"]}]);
    assert!(driver::refusal(&file(batch, "statements", Value::Null))[0].contains("must not have references"));
    let list = json!(["SetVariable", {"variable_name": "list", "variable_type": "List", "value": "[\"{{x}}\"]"}]);
    let run = driver::run(&file(list, "value", Value::Null), &json!({"x": "a\", \"b"}));
    assert_eq!(run.output()["list"], json!(["a\", \"b"]));
}

#[test]
fn end_node_ends_the_job_beside_or_after_a_split() {
    let count = |name: &str| json!(["IncrementVariable", {"variable_name": name}]);
    let nodes = json!({
        "loop": ["ForLoopStart", {"items": [0, 1, 2]}], "if": ["If", {"expression": "item == 1"}], "end": ["End"],
        "split": ["Merge"], "a": ["Merge"], "b": ["Merge"], "met": count("met"), "after": count("after"),
    });
    for (edges, met) in [("loop.body if.true end, if.false split", 1), ("loop.body split, met if.true end", 2)] {
        let file = graph(nodes.clone(), &format!("{edges}, split a met, split b met, loop.completed after"));
        let output = driver::run(&file.to_string(), &json!({})).output();
        assert_eq!(json!([output["met"], output["after"]]), json!([met, null]), "{edges}");
    }
}

#[test]
fn operators_read_text_as_conditions_do() {
    let texts =
        json!(["@{not f}", "@{f or 1}", "@{f and 1}", "@{1 if f else 2}", "@{or(f)}", "@{n == '5'}", "@{n != '5'}"]);
    assert_eq!(value(&texts), json!([true, 1, "false", 2, false, true, false]));
}

#[test]
fn constant_expressions_in_collections_are_evaluated() {
    assert_eq!(value(&json!(["@{'a'}", {"b": "@{1}"}])), json!(["a", {"b": 1}]));
}
