//! The control flow of CasareRPA graphs.

use serde_json::{Value, json};

use crate::casare::graph;
use crate::driver::{self, Run};

/// A graph in which every id that `nodes` lacks is a node that logs this id.
fn logging(mut nodes: Value, edges: &str) -> Value {
    for end in edges.split([' ', ',', '>']).filter(|end| !end.is_empty()) {
        let id = end.split('.').next().expect("an id");
        if nodes.get(id).is_none() {
            nodes[id] = log(id);
        }
    }
    graph(nodes, edges)
}

fn log(message: &str) -> Value {
    json!(["Log", {"message": message, "level": "info"}])
}

fn when(condition: &str) -> Value {
    json!(["If", {"expression": condition}])
}

fn set(name: &str, value: impl Into<Value>) -> Value {
    json!(["SetVariable", {"variable_name": name, "value": value.into()}])
}

fn run(file: &Value) -> Run {
    driver::run(&file.to_string(), &json!({}))
}

/// The messages of a job, separated by spaces, and its error.
fn trace(file: &Value) -> String {
    let run = run(file);
    let mut lines: Vec<String> = run.log().iter().map(|line| line.trim_start_matches("info: ").to_owned()).collect();
    lines.extend(run.result.is_err().then(|| format!("[{}]", run.error())));
    lines.join(" ")
}

#[track_caller]
fn expect(nodes: Value, edges: &str, expected: &str) {
    assert_eq!(trace(&logging(nodes, edges)), expected, "{edges}");
}

#[test]
fn entries_are_the_start_or_all_nodes_without_a_source() {
    expect(json!({"note": ["Comment"]}), "a b, c d", "a b c d");
    expect(json!({"start": ["Start"], "end": ["End"]}), "a b, start c end", "c");
    expect(json!({"hook": ["WebhookTrigger"], "clock": ["ScheduleTrigger"]}), "hook a, clock a", "a");
}

#[test]
fn targets_of_one_port_run_in_order_and_meet_once() {
    expect(json!({}), "a b d, a c d e", "a b c d e");
    expect(json!({}), "a c, a b c", "a b c");
    expect(json!({"no": when("False")}), "a no, a c, no.true d, no.true e, c e", "a c e");
}

#[test]
fn loop_runs_although_an_earlier_part_has_the_same_goal() {
    let nodes = json!({"loop": ["ForLoopStart", {"items": [1, 2]}], "never": when("False")});
    expect(nodes, "a b shared, a loop.body never.false c, never.true shared", "a b c c shared");
}

#[test]
fn branches_meet_without_copies() {
    for (condition, expected) in [("1 < 2", "yes after"), ("2 < 1", "no after")] {
        let file =
            logging(json!({"if": when(condition), "merge": ["Merge"]}), "if.true yes merge, if.false no merge after");
        assert_eq!(trace(&file), expected);
        let converted = fleet_import::convert(file.to_string().as_bytes()).expect("a graph").expect("a valid one");
        let tasks = converted.workflow["do"].as_array().expect("tasks").iter();
        let names: Vec<&String> = tasks.flat_map(|task| task.as_object().expect("a task").keys()).collect();
        assert_eq!(names, ["_variables", "if", "yes", "no", "after"]);
    }
    assert!(
        trace(&logging(json!({"if": when("1 < 'a'")}), "if.true yes")).contains("cannot compare number with string")
    );
}

#[test]
fn switch_compares_as_text_with_named_or_numbered_ports() {
    let switch = |value: Value| json!({"s": ["Switch", {"value": value, "cases": ["a", 7, true]}]});
    let named = "s.case_a a, s.case_7 seven, s.case_True yes, s.default other";
    for (value, expected) in [(json!("a"), "a"), (json!("7"), "seven"), (json!(true), "yes"), (json!(8), "other")] {
        expect(switch(value.clone()), named, expected);
        expect(switch(value), "s.case_0 a, s.case_1 seven, s.case_2 yes, s.default other", expected);
    }
    expect(json!({"s": ["Switch", {"expression": "1 + 1"}]}), "s.case_1 one, s.case_2 two", "two");
}

#[test]
fn for_loop_visits_lists_dictionaries_text_and_ranges() {
    for (config, expected) in [
        (json!({"items": ["a", "b"]}), "0::a 1::b done"),
        (json!({"items": {"x": 1, "y": 2}}), "0:x:1 1:y:2 done"),
        (json!({"items": "hi"}), "0::h 1::i done"),
        (json!({"list_var": "list"}), "0::7 done"),
        (json!({"items": []}), "done"),
        (json!({"mode": "range", "start": 5, "end": "0", "step": -3}), "0::5 1::2 done"),
    ] {
        let show = log("{{item_index}}:{{loop.current_key}}:{{item}}");
        let nodes = json!({"list": set("list", json!([7])), "loop": ["ForLoopStart", config], "show": show, "end": ["ForLoopEnd"]});
        expect(nodes.clone(), "list loop.body show end, loop.completed done", expected);
        expect(nodes, "list loop.body show end done", expected);
    }
}

#[test]
fn break_and_continue_leave_nested_blocks() {
    let nodes = json!({
        "outer": ["ForLoopStart", {"items": [1, 2, 3], "item_var": "a"}],
        "inner": ["ForLoopStart", {"items": [1, 2, 3, 4], "item_var": "b"}],
        "try": ["Try"], "skip": when("b == 1"), "stop": when("b == 3"), "quit": when("a == 2"),
        "continue": ["Continue"], "break": ["Break"], "leave": ["Break", {"paired_loop_start_id": "outer"}],
        "show": log("{{a}}{{b}}"), "inner_end": ["ForLoopEnd"], "outer_end": ["ForLoopEnd"],
    });
    let edges = "outer.body inner.body try.try_body skip.false stop.false show quit, skip.true continue, stop.true break, \
        quit.true leave, try next inner_end, inner.completed row outer_end, outer.completed done";
    expect(nodes, edges, "12 next row 22 done");
}

#[test]
fn while_loop_ends_by_condition_limit_or_break() {
    for (config, stop, expected) in [
        (json!({"condition": "{{n}} < 2"}), 9, "0 1 done"),
        (json!({"expression": "True", "max_iterations": 3}), 9, "0 1 2 done"),
        (json!({"expression": "True"}), 2, "0 done"),
    ] {
        let nodes = json!({
            "zero": set("n", 0), "loop": ["WhileLoopStart", config], "up": ["IncrementVariable", {"variable_name": "n"}],
            "stop": when(&format!("n == {stop}")), "break": ["Break"], "show": log("{{loop.current_iteration}}"),
            "end": ["WhileLoopEnd", {"paired_start_id": "loop"}],
        });
        expect(nodes, "zero loop.body up stop.false show end, stop.true break, loop.completed done", expected);
    }
}

#[test]
fn nodes_without_control_connections_run_on_demand() {
    let nodes = json!({
        "test": ["EvalExpression", {"expression": "n < 2"}], "via": ["Reroute"], "zero": set("n", 0),
        "loop": ["WhileLoopStart"], "up": ["IncrementVariable", {"variable_name": "n"}],
    });
    expect(nodes, "zero loop.body up round, test.result>via.in, via.out>loop.condition", "round round");
    let nodes = json!({"once": ["IncrementVariable", {"variable_name": "n"}], "a": ["Log", {"level": "info"}], "b": log("{{once.value}}")});
    expect(nodes, "a b, once.value>a.message", "1 1");
}

#[test]
fn disabled_and_reroute_nodes_pass_control_and_data_on() {
    let nodes = json!({
        "x": set("x", 1), "off": ["SetVariable", {"variable_name": "x", "_disabled": true}], "via": ["VisualReroute"],
        "alien": ["MoveMouse", {"_disabled": true}], "show": log("{{off.value}}"),
    });
    expect(nodes, "x off alien, x.value>off.value, alien.exec_out>via.in, via.out show", "1");
}

fn failing(catch: Value) -> Value {
    json!({
        "try": ["Try"], "throw": ["ThrowError", {"message": "no", "error_type": "KeyError"}], "catch": ["Catch", catch],
        "caught": log("{{catch.error_type}}={{catch.error_message}}"),
        "finally": ["Finally", {"paired_try_id": "try"}], "clean": log("clean={{finally.had_error}}"),
    })
}

#[test]
fn catch_filters_errors_and_finally_always_runs() {
    let edges = "try.try_body a throw b, catch.catch_body caught, finally.finally_body clean, try after";
    expect(failing(json!({"paired_try_id": "try"})), edges, "a KeyError=no clean=True after");
    expect(failing(json!({"error_types": "ValueError, KeyError"})), edges, "a KeyError=no clean=True after");
    expect(failing(json!({"error_types": "ValueError"})), edges, "a clean=True [KeyError: no]");
    let nodes =
        json!({"try": ["Try"], "catch": ["Catch"], "finally": ["Finally"], "clean": log("{{finally.had_error}}")});
    expect(nodes, "try a catch finally clean", "a False");
}

#[test]
fn stack_trace_of_a_catch_is_the_path_of_the_failed_task() {
    let nodes = json!({"try": ["Try"], "throw": ["ThrowError"], "catch": ["Catch"], "keep": set("path", "{{catch.stack_trace}}")});
    let file = graph(nodes, "try.try_body throw, catch.catch_body keep");
    let path = run(&file).output()["path"].as_str().expect("a text").to_owned();
    let converted = fleet_import::convert(file.to_string().as_bytes()).expect("a graph").expect("a valid one");
    assert!(path.ends_with("/throw") && converted.workflow.pointer(&path).is_some(), "{path}");
}

#[test]
fn while_loop_fails_with_its_condition() {
    let trace = trace(&logging(
        json!({"loop": ["WhileLoopStart", {"condition": "1 < 'a'"}]}),
        "a loop.body b, loop.completed c",
    ));
    assert!(trace.starts_with("a [") && trace.contains("cannot compare number with string"), "{trace}");
}

#[test]
fn try_and_on_error_have_ports_for_both_outcomes() {
    for (condition, expected) in [("True", "good after"), ("False", "AssertionError@check after")] {
        let nodes = |kind: &str| json!({"t": [kind], "check": ["Assert", {"condition": condition}], "bad": log("{{t.error_type}}@{{t.error_node}}")});
        expect(nodes("Try"), "t.try_body check, t.success good after, t.catch bad after", expected);
        expect(nodes("OnError"), "t.protected_body check good, t.on_error bad, t.finally after", expected);
    }
}

#[test]
fn retry_repeats_its_body_with_growing_delays() {
    let file = |good: u32, edges: &str| {
        let nodes = json!({
            "retry": ["Retry", {"max_attempts": 3, "initial_delay": 2}], "ready": when(&format!("retry.attempt == {good}")),
            "fail": ["RetryFail", {"error_message": "try {{retry.attempt}}"}], "ok": ["RetrySuccess"],
            "last": log("{{retry.last_error}}"), "start": ["Start"],
        });
        logging(nodes, &format!("start retry.retry_body ready.true ok done, ready.false fail{edges}"))
    };
    assert_eq!(trace(&file(3, ", retry.failed last")), "done");
    assert_eq!(run(&file(3, "")).elapsed_ms, 2_000 + 4_000 + 10);
    assert_eq!(trace(&file(4, ", retry.failed last")), "try 3");
    assert_eq!(trace(&file(4, "")), "[RetryError: try 3]");
}

#[test]
fn fork_runs_branches_at_once_and_join_has_their_results() {
    let file = |fails_fast: bool, strategy: &str| {
        let nodes = json!({
            "fork": ["Fork", {"branch_count": 3, "fail_fast": fails_fast}], "join": ["Join", {"merge_strategy": strategy}],
            "w1": ["Wait", {"duration": 5}], "w2": ["Wait", {"seconds": 5}], "a": set("a", 1), "b": set("b", 2),
            "throw": ["ThrowError"], "all": set("all", "{{join.results}}"), "count": set("count", "{{join.branch_count}}"),
        });
        graph(nodes, "fork.branch_1 w1 a join, fork.branch_2 w2 b join, fork.branch_3 throw join all count")
    };
    let all = run(&file(false, "all"));
    let results = json!({"branch_1": {"a": 1}, "branch_2": {"b": 2}, "branch_3": {"error": "Custom error"}});
    assert_eq!((all.output(), all.elapsed_ms), (json!({"a": 1, "b": 2, "all": results, "count": 3}), 5_000));
    assert_eq!(run(&file(false, "first")).output()["all"], json!({"branch_1": {"a": 1}}));
    assert_eq!(run(&file(true, "all")).error(), "CustomError: Custom error");
}

#[test]
fn parallel_loop_isolates_errors_and_limits_each_item() {
    let file = |fails_fast: bool| {
        let nodes = json!({
            "each": ["ParallelForEach", {"items": [1, 9, 2], "timeout_per_item": 5, "fail_fast": fails_fast}],
            "wait": ["Wait", {"duration": "{{each.current_item}}"}], "x": set("x", "{{item}}"), "all": set("all", "{{each.results}}"),
        });
        graph(nodes, "each.body wait x, each.completed all")
    };
    let all = run(&file(false)).output()["all"].clone();
    assert_eq!((&all[0], all[1]["error"].is_string(), &all[2]), (&json!({"x": 1}), true, &json!({"x": 2})));
    assert_eq!(run(&file(true)).result.expect_err("a timeout").status, 408);
}

#[test]
fn end_node_ends_the_job_from_inside_a_loop() {
    expect(
        json!({"loop": ["ForLoopStart", {"items": [1, 2]}], "end": ["End"]}),
        "loop.body a end, loop.completed b",
        "a",
    );
}

#[test]
fn errors_are_ignored_by_setting_recovery_or_error_port() {
    let throw = json!(["ThrowError", {"message": "no"}]);
    let mut file = logging(
        json!({"x": throw, "y": throw, "try": ["Try"], "a": log("{{x.success}}")}),
        "x a try.try_body y b, try.catch c",
    );
    assert_eq!(trace(&file), "[CustomError: no]");
    file["settings"]["stop_on_error"] = false.into();
    assert_eq!(trace(&file), "warning: x failed: no False c");
    expect(json!({"r": ["ErrorRecovery", {"strategy": "continue"}], "x": throw}), "r x a", "warning: x failed: no a");
    expect(json!({"x": throw, "b": log("{{x.error}}")}), "x a, x.error b", "warning: x failed: no no");
}

#[test]
fn input_overrides_variables_and_secrets_stay_hidden() {
    let mut file = logging(json!({"copy": set("_copy", "{{key}}"), "a": log("{{who}} {{n}} {{_copy}}")}), "copy a");
    file["variables"] = json!({
        "who": "${ .x }", "n": {"type": "Integer", "default_value": "5"}, "key": {"default_value": "old", "sensitive": true},
    });
    assert_eq!(run(&file).output(), json!({"who": "${ .x }", "n": 5}));
    let run = driver::run(&file.to_string(), &json!({"who": "Ada", "key": "hunter2"}));
    assert_eq!((run.log(), run.output()), (vec!["info: Ada 5 ***"], json!({"who": "Ada", "n": 5})));
}

#[test]
fn any_text_can_be_the_id_of_a_node() {
    let long = "é".repeat(256);
    let nodes =
        json!({"exit": set("a", 1), "\"${x}/~": set("b", "{{exit.value}}"), &long: log("{{b}}"), "if": when("b")});
    expect(nodes, &format!("exit \"${{x}}/~ if.true {long} end, if.false end"), "1 end");
}

#[test]
#[ignore = "slow: a large workflow"]
fn thousand_nodes_convert_and_run() {
    let node = |index: usize| (format!("n{index}"), set("x", format!("@{{n{}.value + 1}}", index - 1)));
    let mut nodes: Value = (1..1_000).map(node).collect();
    nodes["n0"] = set("x", 1);
    let chain: Vec<String> = (0..1_000).map(|index| format!("n{index}")).collect();
    assert_eq!(run(&graph(nodes, &chain.join(" "))).output(), json!({"x": 1_000}));
}

#[test]
#[ignore = "slow: a long loop"]
fn loop_over_ten_thousand_items_completes() {
    let up = json!(["IncrementVariable", {"variable_name": "sum", "increment": "{{item}}"}]);
    let file = graph(json!({"loop": ["ForLoopStart", {"items": "{{_list}}"}], "up": up}), "loop.body up");
    let run = driver::run(&file.to_string(), &json!({"_list": (1..=10_000).collect::<Vec<_>>()}));
    assert_eq!(run.output()["sum"], 50_005_000);
}

/// Every node of a random graph runs once if a taken connection leads to it, and after its sources.
#[test]
fn random_graphs_run_exactly_the_reachable_nodes() {
    for seed in 1..=100_u64 {
        let mut state = seed;
        let mut below = |bound: usize| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) as usize % bound
        };
        let kinds: Vec<usize> = (0..10).map(|_| below(5)).collect();
        let nodes = kinds.iter().enumerate().map(|(index, kind)| {
            (format!("n{index}"), if *kind < 2 { when(["False", "True"][*kind]) } else { log(&index.to_string()) })
        });
        let (mut edges, mut taken, mut runs) = (Vec::new(), Vec::new(), vec![true]);
        for target in 1..kinds.len() {
            runs.push(false);
            for _ in 0..=below(2) {
                let (source, side) = (below(target), below(2));
                let port = if kinds[source] < 2 { ["false", "true"][side] } else { "exec_out" };
                edges.push(format!("n{source}.{port} n{target}"));
                if runs[source] && (kinds[source] >= 2 || kinds[source] == side) {
                    runs[target] = true;
                    taken.push((source, target));
                }
            }
        }
        let trace = trace(&graph(nodes.collect(), &edges.join(", ")));
        let mut ran: Vec<usize> = trace.split_whitespace().map(|word| word.parse().expect("a number")).collect();
        let place = |node: &usize| ran.iter().position(|other| other == node);
        let is_ordered =
            taken.iter().all(|(source, target)| place(source).zip(place(target)).is_none_or(|(a, b)| a < b));
        ran.sort_unstable();
        let expected: Vec<usize> = (0..kinds.len()).filter(|node| runs[*node] && kinds[*node] >= 2).collect();
        assert!(is_ordered && ran == expected, "seed {seed}: {trace} for {kinds:?} {edges:?}");
    }
}
