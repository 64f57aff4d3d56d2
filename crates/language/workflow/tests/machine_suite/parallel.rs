//! Loops with `metadata.fleet.parallel`.

use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::Event;
use fleet_workflow::machine::kept::History;
use fleet_workflow::machine::{Machine, TaskState};
use serde_json::{Value, json};

use crate::machine_suite::driver::{Driver, Run, START_MS, compile, context, result, run_with, web, workflow};

/// A loop over its input with `settings`. Each iteration calls the address in its item, and returns its index and its input.
fn calls(settings: &str) -> String {
    format!(
        "- all:
    for: {{in: .paths}}
    {settings}
    do:
      - get:
          call: http
          with: {{method: get, endpoint: '${{ \"http://h/\" + $item }}'}}
          output: {{as: '[$index, $input.note]'}}"
    )
}

const THREE: &str = "metadata: {fleet: {parallel: 3}}";

/// Runs `tasks`. A call takes as many milliseconds as its address ends with.
fn run_timed(tasks: &str, paths: &[&str]) -> Run {
    let takes_ms = |effect: &Effect| match effect {
        Effect::Http(request) => request.uri.public().rsplit('/').next().and_then(|ms| ms.parse().ok()).unwrap_or(1),
        _ => 1,
    };
    let driver = Driver { takes_ms, ..Driver::new(START_MS) };
    run_with(&compile(&workflow(tasks)), &json!({"paths": paths, "note": "n"}), driver, web)
}

/// The indexes of the outstanding calls after each event. The machine is restored from a snapshot before each.
fn running(tasks: &str, run: &Run, paths: &[&str]) -> Vec<String> {
    let mut machine = Machine::start(compile(&workflow(tasks)), context(), &json!({"paths": paths, "note": "n"}));
    let index = |command: Command| match command {
        Command::Start { path, .. } => path.0.split(['/', '~']).nth(4).map(str::to_owned),
        _ => None,
    };
    let after = |event: &Event| {
        machine = machine.restored(&machine.snapshot().expect("it can be saved")).expect("it can be read");
        machine.apply(event);
        machine.outstanding().into_iter().filter_map(index).collect()
    };
    run.journal.iter().map(after).collect()
}

#[test]
fn set_number_runs_and_outputs_keep_the_order_of_items() {
    let paths = ["50", "10", "30", "5", "100"];
    let run = run_timed(&calls(THREE), &paths);
    assert_eq!(run.result(), Ok(json!([[0, "n"], [1, "n"], [2, "n"], [3, "n"], [4, "n"]])));
    assert_eq!(running(&calls(THREE), &run, &paths), ["012", "023", "024", "04", "4", ""]);
    let reports: Vec<_> = run.machine.tasks().into_iter().map(|task| (task.state, task.runs)).collect();
    assert_eq!(reports, [(TaskState::Completed, 1), (TaskState::Completed, 5)]);
    assert_eq!(run_timed(&calls(THREE), &[]).result(), Ok(json!([])));
}

#[test]
fn failure_cancels_the_others_and_starts_no_more() {
    let run = run_timed(&calls(THREE), &["900", "status/404", "900", "1"]);
    let error = run.result().unwrap_err();
    assert_eq!((error.status, error.instance.as_deref()), (404, Some("/do/0/all/do/0/get")));
    let count = |is_wanted: fn(&&Command) -> bool| run.commands.iter().filter(is_wanted).count();
    assert_eq!(count(|command| matches!(command, Command::Start { .. })), 3);
    assert_eq!(count(|command| matches!(command, Command::Cancel { .. })), 2);
    assert_eq!((run.machine.tasks()[0].state, run.machine.tasks()[0].runs), (TaskState::Faulted, 1));
}

#[test]
fn retry_from_a_task_of_some_iteration_is_refused() {
    for tasks in [THREE, "metadata: {fleet: {collect: true}}"].map(calls) {
        let run = run_timed(&tasks, &["status/404", "900"]);
        let input = json!({"paths": ["status/404", "900"], "note": "n"});
        let mut history = History::read(Machine::start(compile(&workflow(&tasks)), context(), &input), run.journal);
        assert!(history.repeat_from("get").is_err_and(|reason| reason.to_string().contains("`--from failed-task`")));
        assert_eq!(history.repeat_from("all"), Ok(()));
    }
}

#[test]
fn while_stops_new_iterations_and_a_timeout_all() {
    let run = run_timed(&calls(&format!("{THREE}\n    while: $item != \"7\"")), &["20", "10", "7", "1"]);
    assert_eq!(run.result(), Ok(json!([[0, "n"], [1, "n"]])));
    let run = run_timed(&calls(&format!("{THREE}\n    timeout: {{after: PT1S}}")), &["2000", "10"]);
    assert_eq!(run.result().map_err(|error| error.status), Err(408));
}

#[test]
fn nested_loops_without_effects_have_their_own_items() {
    let tasks = "- rows:
    for: {each: row, in: '[1, 2, 3]'}
    metadata: {fleet: {parallel: 2}}
    do:
      - columns:
          for: {each: column, in: '[10, 20]'}
          metadata: {fleet: {parallel: 2}}
          do:
            - cell: {set: '${ $row * $column }', then: exit}
            - never: {set: '${ 0 }'}";
    assert_eq!(result(tasks, Value::Null, web), Ok(json!([[10, 20], [20, 40], [30, 60]])));
}

#[test]
fn misplaced_settings_are_refused() {
    let http = "call: http, with: {method: put, endpoint: 'http://h/'";
    for (task, words) in [
        ("set: {a: 1}, metadata: {fleet: {parallel: 2}}".to_owned(), "only with `for`"),
        ("for: {in: .}, do: [{b: {set: {a: 1}}}], metadata: {fleet: {parallel: 0}}".to_owned(), "1000"),
        ("set: {a: 1}, metadata: {fleet: {saveTo: a}}".to_owned(), "only with `call: http`"),
        (format!("{http}, body: 1}}, metadata: {{fleet: {{sendFile: a}}}}"), "remove `with.body`"),
        (format!("{http}, redirect: true}}, metadata: {{fleet: {{sendFile: a}}}}"), "remove `with.redirect`"),
        (format!("{http}, output: raw}}, metadata: {{fleet: {{saveTo: a}}}}"), "remove `with.output`"),
    ] {
        let problems = fleet_workflow::parse(workflow(&format!("- a: {{{task}}}")).as_bytes()).unwrap_err();
        assert!(problems[0].to_string().contains(words), "{problems:?}");
    }
}

#[test]
fn missing_value_is_no_part_of_a_file_name() {
    let save = |name: &str| {
        let settings = format!("metadata: {{fleet: {{saveTo: 'out/${{ .{name} }}.pdf'}}}}");
        run_timed(&format!("- a: {{call: http, with: {{method: get, endpoint: 'http://h/1'}}, {settings}}}"), &[])
            .result()
    };
    assert!(save("note").is_ok());
    let refusal = format!("{:?}", save("nope").unwrap_err());
    assert!(refusal.contains("gives null") && refusal.contains("out/null.pdf"), "{refusal}");
}

#[test]
fn collecting_loop_pairs_each_item_with_its_result() {
    let paths = ["50", "10"];
    let expected = json!([{"item": "50", "result": [0, "50"]}, {"item": "10", "result": [1, "10"]}]);
    for (more, at_work) in [("", ["0", "1", ""]), (", parallel: 2", ["01", "0", ""])] {
        let tasks = calls(&format!("metadata: {{fleet: {{collect: true{more}}}}}")).replace("$input.note", "$input");
        let run = run_timed(&tasks, &paths);
        assert_eq!(run.result(), Ok(expected.clone()));
        assert_eq!(running(&tasks, &run, &paths), at_work);
        assert_eq!(run_timed(&tasks, &[]).result(), Ok(json!([])));
    }
}

#[test]
fn skipped_iteration_has_no_result() {
    let echo = r#"{echo: {if: '$item == "a"', set: '${ $item }'}}"#;
    for body in [
        echo.to_owned(),
        format!("{{group: {{do: [{echo}]}}}}, {{pause: {{wait: PT1S}}}}"),
        format!("{{attempt: {{try: [{echo}], catch: {{}}}}}}"),
        format!(r#"{{decide: {{switch: [{{other: {{when: '$item == "b"', then: exit}}}}]}}}}, {echo}"#),
    ] {
        let tasks = format!("- all: {{for: {{in: .paths}}, metadata: {{fleet: {{collect: true}}}}, do: [{body}]}}");
        let expected = json!([{"item": "a", "result": "a"}, {"item": "b", "result": null}]);
        assert_eq!(run_timed(&tasks, &["a", "b"]).result(), Ok(expected), "{body}");
    }
}

#[test]
fn missing_results_are_named_with_their_field() {
    let tasks = "- mail: {set: {text: 'All: ${ $context.results | map(.sku) }'}}";
    let [earlier, detail] = [9, 10].map(|version| {
        let run = run_with(&super::versions::pinned(tasks, version), &json!({}), Driver::new(START_MS), web);
        run.result().unwrap_err().detail.unwrap_or_default()
    });
    assert_eq!(earlier, "cannot use null as iterable (array or object)");
    assert!(detail.ends_with("in the field `text`; `$context.results` is null"), "{detail}");
}
