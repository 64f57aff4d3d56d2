//! Functions and extensions in `use`.

use fleet_workflow::machine::TaskState;
use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::Effect;
use serde_json::{Value, json};

use crate::machine_suite::driver::{Run, run, web, with_components};

fn play(tasks: &str, components: &str, input: Value) -> Run {
    run(&with_components(tasks, components), &input, web)
}

#[track_caller]
fn gives(tasks: &str, components: &str, input: Value, expected: Value) {
    let result = play(tasks, components, input).result();
    assert_eq!(result.as_ref().ok(), Some(&expected), "{result:?}\n{tasks}\n{components}");
}

/// The addresses that were called, in order.
fn called(run: &Run) -> Vec<&str> {
    let addresses = run.commands.iter().filter_map(|command| match command {
        Command::Start { effect: Effect::Http(request), .. } => request.uri.public().strip_prefix("http://h/"),
        _ => None,
    });
    addresses.collect()
}

#[test]
fn function_receives_arguments_and_returns_output() {
    let greet = "{functions: {greet: {set: {text: '${ \"Hello \" + .name }', all: '${ . }'}}}}";
    let call = "- c:\n    call: greet\n    with: {name: '${ .user }'}";
    gives(call, greet, json!({"user": "Ada"}), json!({"text": "Hello Ada", "all": {"name": "Ada"}}));
    let plain = "- c:\n    input: {from: '{ name: .user }'}\n    call: greet\n    output: {as: .text}";
    gives(plain, greet, json!({"user": "Ada"}), json!("Hello Ada"));
    let own = "{functions: {f: {input: {from: '.a'}, set: {n: '${ $task.name }', raw: '${ $task.input }', kept: '${ $context.x }'}}}}";
    gives("- c:\n    call: f\n    with: {a: 1}", own, json!({"x": 2}), json!({"n": "f", "raw": {"a": 1}, "kept": 2}));
}

#[test]
fn exit_in_a_function_leaves_only_its_own_scope() {
    let functions = "{functions: {\
        outer: {do: [{a: {call: inner, with: {n: '${ .n + 1 }'}, then: exit}}, {never: {set: {n: 0}}}]}, \
        inner: {set: {n: '${ .n * 10 }'}}}}";
    let tasks = "- one:\n    call: outer\n- two:\n    call: outer";
    gives(tasks, functions, json!({"n": 1}), json!({"n": 210}));
}

#[test]
fn functions_and_extensions_cannot_see_outer_variables() {
    // The loop's variable has the name of a standard variable.
    let tasks = "- l:\n    for: {each: context, in: '[1]'}\n    do:\n      - c:\n          call: f\n          \
                 with: {given: '${ $context }'}\n          output: {as: '. + {after: $context}'}";
    let function = "functions: {f: {do: [{s: {set: {given: '${ .given }', own: '${ $context.x }'}}}]}}";
    let seen = json!({"given": 1, "own": 7, "after": 1});
    gives(tasks, &format!("{{{function}}}"), json!({"x": 7}), seen);
    let mock = "extensions: [{e: {extend: call, when: '$context.x == 7', \
                before: [{s: {set: {own: '${ $context.x }'}, then: exit}}]}}]";
    gives(tasks, &format!("{{{function}, {mock}}}"), json!({"x": 7}), json!({"own": 7, "after": 1}));
}

#[test]
fn function_error_names_its_task_and_can_be_caught() {
    let functions =
        "{functions: {f: {do: [{bad: {call: http, with: {method: get, endpoint: 'http://h/status/404'}}}]}}}";
    let error = play("- c:\n    call: f", functions, json!({})).result().unwrap_err();
    assert_eq!((error.status, error.instance.as_deref()), (404, Some("/use/functions/f/do/0/bad")));
    let caught = "- t:\n    try:\n      - c:\n          call: f\n    catch:\n      do:\n        - s:\n            set: {got: '${ $error.status }'}";
    gives(caught, functions, json!({}), json!({"got": 404}));
}

fn log(name: &str) -> String {
    format!("{{{name}: {{call: http, with: {{method: post, endpoint: 'http://h/{name}', body: '${{ . }}'}}}}}}")
}

#[test]
fn first_extension_is_outermost_and_its_output_ignored() {
    let extension = |name: &str, extend: &str| {
        let (before, after) = (log(&format!("{name}-before")), log(&format!("{name}-after")));
        format!("{{{name}: {{extend: {extend}, before: [{before}], after: [{after}]}}}}")
    };
    let extensions = [extension("outer", "all"), extension("other", "run"), extension("inner", "set")].join(", ");
    let run = play(
        "- a:\n    set: {x: '${ .n }'}\n    output: {as: .x}",
        &format!("{{extensions: [{extensions}]}}"),
        json!({"n": 5}),
    );
    assert_eq!(run.result().unwrap(), json!(5));
    assert_eq!(called(&run), ["outer-before", "inner-before", "inner-after", "outer-after"]);
    let bodies: Vec<&Value> = run
        .commands
        .iter()
        .filter_map(|command| match command {
            Command::Start { effect: Effect::Http(request), .. } => request.body.public().as_ref(),
            _ => None,
        })
        .collect();
    let (input, output) = (json!({"n": 5}), json!({"x": 5}));
    assert_eq!(bodies, [&input, &input, &output, &output]);
}

#[test]
fn extension_sees_the_extended_task() {
    let extension = "{extensions: [{log: {extend: call, when: '$task.with.method == \"get\"', before: [\
        {note: {set: {is: '${ [$task.name, $task.reference, $task.call] }'}, export: {as: .is}}}]}}]}";
    let tasks = "- a:\n    call: http\n    with: {method: get, endpoint: 'http://h/a'}\n- b:\n    call: http\n    \
                 with: {method: put, endpoint: 'http://h/b'}\n- c:\n    set: '${ {seen: $context} }'";
    gives(tasks, extension, json!({}), json!({"seen": ["a", "/do/0/a", "http"]}));
}

#[test]
fn exit_in_before_replaces_the_task() {
    let mock = "{extensions: [{log: {extend: call, after: [LOG]}}, {mock: {extend: call, \
                when: '$task.with.endpoint | startswith(\"http://h/mocked\")', \
                before: [{answer: {set: {content: mock}, then: exit}}, {never: {set: {x: 1}}}]}}]}"
        .replace("LOG", &log("logged"));
    let tasks = "- a:\n    call: http\n    with: {method: get, endpoint: 'http://h/mocked'}\n    output: {as: .content}\n\
                 - b:\n    call: http\n    with: {method: get, endpoint: 'http://h/real', body: '${ . }'}\n    output: {as: .body}";
    let run = play(tasks, &mock, json!({}));
    assert_eq!(run.result().unwrap(), json!("mock"));
    assert_eq!(called(&run), ["logged", "real", "logged"]);
    let states: Vec<_> = run.machine.tasks().into_iter().map(|task| (task.name, task.state)).collect();
    assert!(states.contains(&("never".to_owned(), TaskState::Pending)), "{states:?}");
}

#[test]
fn task_continues_or_fails_after_its_extensions() {
    let after = format!("{{extensions: [{{e: {{extend: switch, after: [{}]}}}}]}}", log("after"));
    let jump =
        "- s:\n    switch:\n      - only: {then: last}\n- skipped:\n    set: {x: 1}\n- last:\n    set: {done: true}";
    gives(jump, &after, json!({}), json!({"done": true}));
    let fails = format!("{{extensions: [{{e: {{extend: set, after: [{}]}}}}]}}", log("status/503"));
    let error = play("- a:\n    set: {x: 1}", &fails, json!({})).result().unwrap_err();
    assert_eq!((error.status, error.instance.as_deref()), (503, Some("/use/extensions/0/e/after/0/status~1503")));
}
