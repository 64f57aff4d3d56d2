//! Edits, forms, dry runs and diffs. The edits are checked on every task of every example, in several styles.

#![expect(clippy::unwrap_used, reason = "a test panics where it fails")]

use std::path::Path;

use fleet_editor::dry_run::{self, DryRun, End, Samples};
use fleet_editor::form::{self, Control};
use fleet_editor::{Change, Edit, OutlinedTask, Target, apply, diff, evaluate, outline, palette};
use fleet_editor::{blocks, catalog, trial};
use fleet_workflow::machine::on_big_stack;
use serde_json::{Map, Value, json};

const HEAD: &str = "document:\n  dsl: 1.0.3\n  namespace: tests\n  name: edit\n  version: 1.0.0\n";

/// Every example as written, with CRLF, with comments, without the last line ending, and as JSON.
fn files() -> Vec<String> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/examples");
    let mut files = Vec::new();
    for path in std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
        if path.extension().is_some_and(|extension| extension == "yaml" || extension == "json") {
            let text = std::fs::read_to_string(path).unwrap();
            files.extend([commented(&text).replace('\n', "\r\n"), format!("{:#}", data(&text))]);
            files.extend([text.trim_end().to_owned(), text]);
        }
    }
    assert!(files.len() > 80);
    files
}

/// Adds a blank line and a comment before each task in block style.
fn commented(text: &str) -> String {
    let starts: Vec<usize> = outline(text).unwrap().iter().map(|task| task.first_line).collect();
    let line = |(number, line): (usize, &str)| match line.split_once("- ") {
        Some((spaces, _)) if starts.contains(&number) => format!("\n{spaces}# Täsk {number}\n{line}\n"),
        _ => format!("{line}\n"),
    };
    (1..).zip(text.lines()).map(line).collect()
}

fn data(text: &str) -> Value {
    fleet_workflow::source::parse(text.as_bytes()).unwrap().root.to_value()
}

fn for_each_task(check: impl Fn(&str, &OutlinedTask)) {
    for text in files() {
        outline(&text).unwrap().iter().for_each(|task| check(&text, task));
    }
}

#[track_caller]
fn edited(text: &str, edit: &Edit) -> (String, String) {
    let edited = apply(text, edit).unwrap_or_else(|error| panic!("{error}: {edit:?} in\n{text}"));
    if text.contains("\r\n") {
        assert_eq!(edited.text.matches('\n').count(), edited.text.matches("\r\n").count(), "{edit:?}");
    }
    (edited.text, edited.task.unwrap_or_default())
}

#[track_caller]
fn assert_only_task_changed(old: &str, new: &str, task: &OutlinedTask) {
    let lines: Vec<&str> = old.split_inclusive('\n').collect();
    let (before, after) = (lines[..task.first_line - 1].concat(), lines[task.last_line..].concat());
    assert!(new.starts_with(&before) && new.ends_with(&after), "{task:?} in\n{new}");
}

fn insert(target: Target, body: &str) -> Edit {
    Edit::Insert { target, name: "added".to_owned(), body: body.to_owned() }
}

fn set(field: &str, yaml: &str) -> Edit {
    Edit::Set { field: field.to_owned(), yaml: yaml.to_owned() }
}

#[test]
fn deleting_an_inserted_task_restores_every_byte() {
    for_each_task(|text, task| {
        for target in [Target::Before(task.pointer.clone()), Target::After(task.pointer.clone())] {
            let (new, added) = edited(text, &insert(target, "set:\n  a: 1"));
            assert!(fleet_workflow::parse_without_advice(new.as_bytes()).is_ok(), "{new}");
            assert_eq!(edited(&new, &Edit::Delete(added)).0, text);
        }
    });
}

#[test]
fn inserting_inside_changes_only_the_outer_task() {
    for_each_task(|text, task| {
        for list in &task.lists {
            let (new, _) = edited(text, &insert(Target::Inside(format!("{}{list}", task.pointer)), "wait: PT1S"));
            assert_only_task_changed(text, &new, task);
        }
    });
}

#[test]
fn moving_down_and_up_restores_every_byte() {
    for_each_task(|text, task| match apply(text, &Edit::MoveDown(task.pointer.clone())) {
        Ok(moved) => assert_eq!(edited(&moved.text, &Edit::MoveUp(moved.task.unwrap())).0, text),
        // A block scalar at the end of a file without a line ending would gain one.
        Err(error) => assert!(error.to_string().contains("already the last") || !text.ends_with('\n'), "{error}"),
    });
}

#[test]
fn deleting_keeps_the_lines_of_other_tasks() {
    for_each_task(|text, task| {
        let (new, _) = edited(text, &Edit::Delete(task.pointer.clone()));
        for line in diff(text, &new).iter().filter(|line| line.change == Change::Removed) {
            // Above a task are its comment and the key of its list. In JSON, a bracket or comma may change.
            let is_own = (task.first_line.saturating_sub(3)..=task.last_line).contains(&line.old.unwrap());
            assert!(is_own || text.starts_with('{'), "{line:?} of {task:?} in\n{text}");
        }
    });
}

#[test]
fn setting_and_removing_a_field_restores_every_byte() {
    for_each_task(|text, task| {
        if text.ends_with('\n') || text.ends_with('}') {
            let (new, _) = edited(text, &set(&format!("{}/extra/inner", task.pointer), "- a\n- b: 1"));
            assert_only_task_changed(text, &new, task);
            assert_eq!(edited(&new, &Edit::Remove(format!("{}/extra", task.pointer))).0, text);
        }
    });
}

#[test]
fn every_form_field_changes_only_its_task() {
    for_each_task(|text, task| {
        let fields = form::fields(text, &task.pointer).unwrap();
        for field in fields.iter().filter(|field| !field.value.is_empty()) {
            for entered in ["${ {a: \"it's # 1\"} }", ""] {
                if entered.is_empty() || !matches!(field.control, Control::Choice(_)) {
                    let changed = form::change(text, &task.pointer, &field.pointer, entered);
                    let new = changed.unwrap_or_else(|error| panic!("{error}: {field:?} in\n{text}")).text;
                    assert_only_task_changed(text, &new, task);
                    let value = data(&new).pointer(&format!("{}{}", task.pointer, field.pointer)).cloned();
                    assert_eq!(value, (!entered.is_empty()).then(|| json!(entered)));
                }
            }
        }
    });
}

#[test]
fn renaming_keeps_the_workflow_valid() {
    for_each_task(|text, task| {
        let (new, pointer) = edited(text, &Edit::Rename { task: task.pointer.clone(), name: "a/b: #ü".to_owned() });
        assert!(fleet_workflow::parse(new.as_bytes()).is_ok(), "{new}");
        assert!(data(&new).pointer(&pointer).is_some());
        assert_eq!(new.lines().count(), text.lines().count());
    });
}

#[test]
fn comments_stay_with_their_task_and_field() {
    let text = "do:\n# first\n- a:\n    wait: PT1S # short\n\n# second\n- b:\n    wait: PT2S\n# end\n";
    let moved = "do:\n# second\n- b:\n    wait: PT2S\n\n# first\n- a:\n    wait: PT1S # short\n# end\n";
    assert_eq!(edited(text, &Edit::MoveDown("/do/0/a".to_owned())).0, moved);
    assert_eq!(edited(text, &set("/do/0/a/wait", "PT5S")).0, text.replace("PT1S", "PT5S"));
    let block = text.replace("PT1S # short", "# short\n      seconds: 5");
    assert_eq!(edited(text, &set("/do/0/a/wait", "seconds: 5")).0, block);
}

#[test]
fn forms_show_and_keep_comments_inside_values() {
    let text = "do:\n  - a:\n      set:\n        # why\n        x: 1 # one\n";
    let field = form::fields(text, "/do/0/a").unwrap().into_iter().find(|field| field.pointer == "/set").unwrap();
    assert_eq!(field.value, "# why\nx: 1 # one");
    let new = form::change(text, "/do/0/a", "/set", &field.value.replace('1', "2")).unwrap();
    assert_eq!(new.text, text.replace('1', "2"));
}

#[test]
fn any_string_is_written_unchanged() {
    let text = "do:\n  - a:\n      run:\n        shell:\n          command: x # note\n";
    for entered in
        ["1", "true", "a: b", "# x", "'\"", " a ", "a\nb", "a\n\n b\n", " a\nb\n\n", "\u{202e}\t\u{0}", "- a"]
    {
        let new = form::change(text, "/do/0/a", "/run/shell/command", entered).unwrap().text;
        assert_eq!(data(&new)["do"][0]["a"]["run"]["shell"]["command"], entered);
        assert!(new.contains("# note"), "{new}");
    }
}

#[test]
fn impossible_edits_are_refused_with_a_reason() {
    let aliased = "do:\n  - a: &same\n      wait: PT1S\n  - b: *same\n";
    for (text, edit, reason) in [
        (aliased, set("/do/0/a/wait", "PT2S"), "alias"),
        (aliased, set("/do/1/b/wait", "PT2S"), "alias"),
        (aliased, set("/do/7/b/wait", "PT2S"), "nothing at"),
        (aliased, set("/do/0/a/wait", "{"), "line"),
        (aliased, Edit::Rename { task: "/do/0/a".to_owned(), name: "b".to_owned() }, "already"),
        ("do: [", Edit::Delete("/do/0/a".to_owned()), "correct line"),
    ] {
        let error = apply(text, &edit).unwrap_err().to_string();
        assert!(error.contains(reason), "{edit:?}: {error}");
    }
}

#[test]
fn forms_follow_the_validator() {
    let text = "do:\n  - a:\n      call: http\n      with: { method: get }\n";
    let fields = form::fields(text, "/do/0/a").unwrap();
    let field = |pointer: &str| fields.iter().find(|field| field.pointer == pointer).expect(pointer);
    assert_eq!(field("/with/method").value, "get");
    assert!(field("/with/endpoint").is_required && !field("/timeout/after").is_required);
    assert_eq!(field("/with/output").control, Control::Choice(vec!["raw", "content", "response"]));
    assert_eq!(field("/if").control, Control::Expression);
    assert!(field("/output/as").is_common && !field("/with/output").is_common);
    let added = form::change(text, "/do/0/a", "/output/as", ".id").unwrap().text;
    assert_eq!(form::change(&added, "/do/0/a", "/output/as", "").unwrap().text, text);
}

fn dry(text: &str, input: &Value, samples: &str) -> DryRun {
    let workflow = fleet_workflow::parse(text.as_bytes()).unwrap_or_else(|problems| panic!("{problems:?}")).workflow;
    let samples = Samples::parse(&dry_run::complete(samples, &workflow, &|_| None).unwrap()).unwrap();
    on_big_stack(|| dry_run::run(&workflow, input, samples, 1_000, &|| false)).unwrap().unwrap()
}

#[test]
fn every_kind_has_an_example_that_runs() {
    assert_eq!(palette::entries().len(), palette::words().len());
    assert_eq!(palette::words().len(), 23);
    for entry in palette::entries() {
        let (text, task) = edited(&format!("{HEAD}do: []\n"), &insert(Target::Inside("/do".to_owned()), entry.body));
        assert!(entry.kind == "do" || form::fields(&text, &task).unwrap().iter().any(|field| !field.is_common));
        let end = dry(&text, &json!({ "items": [1] }), "").end;
        assert_eq!(matches!(end, End::Completed(_)), entry.word != "raise", "{}: {end:?}", entry.word);
    }
}

#[test]
fn standard_tools_have_forms_from_their_schemas() {
    let inserted = |body| edited(&format!("{HEAD}do: []\n"), &insert(Target::Inside("/do".to_owned()), body));
    // An agent is valid only with functions.
    for entry in palette::tools().into_iter().filter(|entry| entry.word != "llm.agent") {
        let (text, task) = inserted(entry.body);
        assert!(matches!(dry(&text, &json!({"rows": []}), "").end, End::Completed(_)), "{text}");
        let fields = form::fields(&text, &task).unwrap();
        assert!(fields.iter().all(|field| field.pointer != "/with"), "{}", entry.word);
    }
    let (text, task) = inserted("call: browser.open");
    let text = form::change(&text, &task, "/with/url", "https://a.example/?q=#1").unwrap().text;
    let text = form::change(&text, &task, "/with/headless", "false").unwrap().text;
    let with = &fleet_workflow::parse(text.as_bytes()).unwrap().workflow.source.pointer(&task).unwrap()["with"].clone();
    assert_eq!(*with, json!({"url": "https://a.example/?q=#1", "headless": false}));
    let fields = form::fields(&text, &task).unwrap();
    let headless = fields.iter().find(|field| field.pointer == "/with/headless").unwrap();
    assert!(headless.control == form::Control::Choice(vec!["true", "false"]) && !headless.hint.is_empty());
    let (text, task) = inserted("call: browser.open\nwith: {newer: 1}");
    assert!(form::fields(&text, &task).unwrap().iter().any(|field| field.value.contains("newer")), "nothing is hidden");
}

/// The value of a field of the task `body` after `entered` was typed into it, and the new file.
fn typed(body: &str, pointer: &str, entered: &str) -> (Value, String) {
    let text = format!("{HEAD}do:\n  - a:\n      {}\n", body.replace('\n', "\n      "));
    let new =
        form::change(&text, "/do/0/a", pointer, entered).unwrap_or_else(|error| panic!("{entered}: {error}")).text;
    (data(&new).pointer(&format!("/do/0/a{pointer}")).unwrap().clone(), new)
}

#[test]
fn typed_expression_is_stored_as_an_expression() {
    for (pointer, object) in
        [("/input/from", "input: {from"), ("/output/as", "output: {as"), ("/export/as", "export: {as")]
    {
        for body in
            ["wait: 1s".to_owned(), format!("wait: 1s\n{object}: .a}}"), format!("wait: 1s\n{object}: {{a: 1}}}}")]
        {
            for entered in
                ["$context + {id: .id}", "{sku: .sku, left: .inStock}", ". + {name: .a}", "[.a]", "{n: length}"]
            {
                assert_eq!(typed(&body, pointer, entered).0, entered, "{body}");
            }
            for entered in ["{sku: '${ .sku }'}", "sku: ${ .sku }"] {
                assert_eq!(typed(&body, pointer, entered).0, json!({"sku": "${ .sku }"}), "{body}");
            }
        }
    }
    let edited = typed("wait: 1s\noutput: {as: {state: open}}", "/output/as", "{state: paid}");
    assert_eq!(edited.0, json!({"state": "paid"}), "an object of plain texts remains one");
}

#[test]
fn typed_text_is_stored_as_a_text() {
    for entered in ["Team: ops <ops@example.test>", "\"Ada L\" <ada@example.test>", "a@example.test # b", "[ops] a@b"] {
        assert_eq!(typed("call: email.send", "/with/to", entered).0, entered);
    }
    assert_eq!(typed("call: email.send", "/with/to", "[a@b, c@d]").0, json!(["a@b", "c@d"]));
    assert_eq!(
        typed("call: email.send", "/with/to", "'Team: ops <a@b>'").0,
        "Team: ops <a@b>",
        "as the field shows it"
    );

    for (entered, expected) in
        [("Total: 5", json!("Total: 5")), ("[OK]", json!("[OK]")), ("007", json!("007")), ("7", json!(7))]
    {
        assert_eq!(typed("call: desktop.click", "/with/text", entered).0, expected);
    }
}

/// The texts in backticks that a line of help gives as examples.
fn examples(help: &str) -> Vec<&str> {
    let start =
        ["For example", "for example", "such as", "write"].iter().find_map(|words| help.find(&format!("{words} `")));
    let parts: Vec<&str> = start.map_or("", |start| &help[start..]).split('`').collect();
    let in_sentence = parts.as_chunks::<2>().0.iter().take_while(|pair| !pair[0].contains(['.', ';']));
    in_sentence.map(|pair| pair[1]).collect()
}

#[test]
fn every_example_of_a_help_text_can_be_typed() {
    let structured = [
        ("with: {status: 503}", json!({"with": {"status": 503}})),
        ("{delay: 5s, limit: {attempt: {count: 3}}}", json!({"delay": "5s", "limit": {"attempt": {"count": 3}}})),
    ];
    let more = ["try: []\ncatch: {}", "try: []\ncatch: {retry: {}}"];
    let bodies = palette::entries().into_iter().chain(palette::tools()).map(|entry| entry.body).chain(more);

    let mut tried = std::collections::BTreeSet::new();
    for body in bodies {
        let text = format!("{HEAD}do:\n  - a:\n      {}\n", body.replace('\n', "\n      "));
        for field in form::fields(&text, "/do/0/a").unwrap() {
            for example in examples(field.hint).into_iter().filter(|example| tried.insert((field.hint, *example))) {
                let (value, new) = match &field.rows {
                    form::rows::Rows::Pairs(_) => {
                        let cells = ["name".to_owned(), example.to_owned()];
                        let new = form::change_row(&text, "/do/0/a", &field.pointer, None, &cells).unwrap().text;
                        (data(&new).pointer(&format!("/do/0/a{}/name", field.pointer)).unwrap().clone(), new)
                    }
                    form::rows::Rows::Items(_) if !example.starts_with('[') => {
                        let new = form::change_row(
                            &text,
                            "/do/0/a",
                            &field.pointer,
                            None,
                            &[example, "second"].map(str::to_owned),
                        )
                        .unwrap()
                        .text;
                        (data(&new).pointer(&format!("/do/0/a{}/0", field.pointer)).unwrap().clone(), new)
                    }
                    _ => typed(body, &field.pointer, example),
                };
                let expected = structured.iter().find(|(text, _)| *text == example);
                assert_eq!(value, expected.map_or(json!(example), |(_, value)| value.clone()), "{}", field.pointer);

                // The examples may read the item of a loop and the secret `NAME`.
                let mut file = data(&new);
                if example.contains("$item") {
                    file["do"] = json!([{"each": {"for": {"in": "."}, "do": file["do"]}}]);
                }
                file["use"] = json!({"secrets": ["NAME"]});
                let parsed = fleet_workflow::parse(file.to_string().as_bytes()).expect(example);
                let about_field: Vec<_> =
                    parsed.notes.iter().filter(|note| note.pointer.contains(&field.pointer)).collect();
                assert!(about_field.is_empty(), "{example}: {about_field:?}");
            }
        }
    }
    assert!(tried.len() > 30, "{tried:?}");
    assert!(structured.iter().all(|(text, _)| tried.iter().any(|(_, example)| example == text)), "{tried:?}");
}

#[test]
fn dry_run_retries_in_virtual_time() {
    let tasks = "do:\n- t:\n    try:\n    - get: {call: http, with: {method: get, endpoint: 'http://a.invalid'}}\n    \
                 catch: {retry: {delay: PT1H, limit: {attempt: {count: 3}}}}\n";
    let run = dry(&format!("{HEAD}{tasks}"), &json!({}), "get: [{error: {status: 503}}, {output: 7}]");
    assert_eq!((run.end, run.waited_ms, run.tasks[1].runs), (End::Completed(json!(7)), 3_600_000, 2));
    let run = dry(&format!("{HEAD}{tasks}"), &json!({}), "get: {error: {status: 503}}");
    assert!(matches!(run.end, End::Failed(error) if error.status == 503));
    assert!(Samples::parse("get: 7").unwrap_err().to_string().contains("`get`"));
}

#[test]
fn dry_run_ends_endless_loops_and_waits() {
    assert_eq!(dry(&format!("{HEAD}do:\n- a: {{wait: PT1S, then: a}}\n"), &json!({}), "").end, End::Stopped);
    let listen = format!("{HEAD}do:\n- a: {{listen: {{to: {{one: {{with: {{type: x}}}}}}}}}}\n");
    assert_eq!(dry(&listen, &json!({}), "a: {event: {type: y}}").end, End::Waiting);
    assert_eq!(dry(&listen, &json!({}), "a: {output: 1}").end, End::Completed(json!([1])));
}

#[test]
fn expressions_see_input_and_variables() {
    let variables = Map::from_iter([("context".to_owned(), json!({ "n": 2 }))]);
    let value = |text| evaluate(text, &json!({ "a": 1 }), &variables, 0);
    assert_eq!(value(".a + $context.n"), Ok(json!(3)));
    assert_eq!(value("a is ${ .a }"), Ok(json!("a is 1")));
    assert!(value("$unknown").is_err() && value("[range(1e12)]").is_err());
}

#[test]
fn diff_contains_both_texts() {
    let text = |number: u32| -> String {
        (0..number % 7).map(|digit| format!("{}\n", number / 7 / 3_u32.pow(digit) % 3)).collect()
    };
    let large = |word: &str| (0..20_000).map(|number| format!("{word}{number}\n")).collect::<String>();
    let small = (0..150).flat_map(|old| (0..150).map(move |new| (text(old * 11), text(new * 13))));
    // Few different lines in another order are the worst case of the search.
    let mixed = |prime: u64| (0..100_000).map(|at| format!("{}\n", at * at % prime % 3)).collect::<String>();
    let repeated = ("a\n".repeat(100_000), "a\nb\n".repeat(50_000));
    for (old, new) in small.chain([(large("a"), large("b")), (mixed(99_991), mixed(99_989)), repeated]) {
        let lines = diff(&old, &new);
        let without = |change| -> String {
            lines.iter().filter(|line| line.change != change).map(|line| format!("{}\n", line.text)).collect()
        };
        assert!(lines.iter().filter_map(|line| line.old).eq(1..=old.lines().count()), "{old:?} {new:?}");
        assert!(lines.iter().filter_map(|line| line.new).eq(1..=new.lines().count()), "{old:?} {new:?}");
        assert_eq!((without(Change::Added), without(Change::Removed)), (old, new));
    }
    let changes: Vec<Change> = diff("a\nb\nc\nd", "x\nb\nc").iter().map(|line| line.change).collect();
    assert_eq!(changes, [Change::Removed, Change::Added, Change::Same, Change::Same, Change::Removed]);
}

const JUMPING: &str = "do:
  - first: { set: { a: 1 }, then: \"pay\" }
  - never: { raise: { error: { type: 'https://example.com/e', status: 400 } } }
  # Pays.
  - pay:
      call: http
      with: { method: post, endpoint: 'https://example.com/' } # the bank
      then: end
  - each:
      for: { in: '[1]' }
      do:
        - inner: { raise: { error: { type: 'https://example.com/e', status: 400 } } }
";

#[test]
fn retries_keep_the_flow_and_the_last_error() {
    let text = format!("{HEAD}{JUMPING}");
    let wrapped = blocks::set_retries(&text, "/do/2/pay", 3).unwrap();
    let task = wrapped.task.unwrap();
    assert_eq!((task.as_str(), blocks::retries(&wrapped.text, &task)), ("/do/2/payWithRetries/try/0/pay", Some(3)));
    let end = |failures: usize| {
        let samples = format!("pay: [{}{{output: 7}}]", "{error: {status: 503}}, ".repeat(failures));
        dry(&wrapped.text, &json!({}), &samples).end
    };
    assert_eq!(end(3), End::Completed(json!(7)));
    assert!(matches!(end(4), End::Failed(error) if error.status == 503));
    let added = blocks::insert(&wrapped.text, Target::After(task.clone()), "inner", "wait: PT1S").unwrap();
    assert_eq!(added.task.as_deref(), Some("/do/3/inner2"), "its failure must not repeat the payment");
    assert!(
        blocks::set_retries(&text.replace("      then: end", "      if: .a\n      then: end"), "/do/2/pay", 3).is_err()
    );
    assert_eq!(blocks::set_retries(&wrapped.text, &task, 0).unwrap().text, text);
}

#[test]
fn task_moves_into_a_block_and_out_with_its_comments() {
    let text = format!("{HEAD}{JUMPING}");
    let inside = blocks::move_task(&text, "/do/2/pay", &Target::Inside("/do/3/each/do".to_owned())).unwrap();
    assert_eq!(inside.task.as_deref(), Some("/do/2/each/do/1/pay"));
    let back =
        blocks::move_task(&inside.text, "/do/2/each/do/1/pay", &Target::Before("/do/2/each".to_owned())).unwrap();
    assert_eq!(data(&back.text), data(&text));
    assert!(back.text.contains("# Pays.") && back.text.contains("# the bank"));
    assert!(blocks::move_task(&text, "/do/3/each", &Target::Inside("/do/3/each/do".to_owned())).is_err());
}

#[test]
fn rows_change_one_member_each() {
    let row = |text: &str, task, field, old, cells: &[&str]| {
        let cells: Vec<String> = cells.iter().map(|cell| (*cell).to_owned()).collect();
        form::change_row(text, task, field, old, &cells).map(|edited| edited.text)
    };
    let (start, pay) = (format!("{HEAD}{JUMPING}"), "/do/2/pay");
    let text = row(&start, pay, "/with/body", None, &["id", "${ $item.id }"]).unwrap();
    let text = row(&text, pay, "/with/body", None, &["sum", "5"]).unwrap();
    assert!(row(&text, pay, "/with/body", Some("sum"), &["id", "5"]).is_err(), "no row replaces another");
    let text = row(&text, pay, "/with/body", Some("id"), &["order", "${ .id }"]).unwrap();
    assert_eq!(data(&text)["do"][2]["pay"]["with"]["body"].to_string(), r#"{"order":"${ .id }","sum":5}"#);
    let text = row(&start, "", "/input/schema/document", None, &["amount", "number", "required"]).unwrap();
    let text = row(&text, "", "/input/schema/document", Some("amount"), &["sum", "number", "required"]).unwrap();
    let schema = json!({ "type": "object", "properties": { "sum": { "type": "number" } }, "required": ["sum"] });
    assert_eq!(data(&text)["input"]["schema"]["document"], schema);
    let text = form::change(&start, "", form::start::CRON, "0 8 * * MON-FRI").unwrap().text;
    let text = form::change(&text, "", form::start::ZONE, "Europe/Berlin").unwrap().text;
    assert_eq!(data(&form::change(&text, "", form::start::CRON, "").unwrap().text), data(&start));
}

#[test]
fn single_task_runs_with_the_data_of_the_whole() {
    let all = "${ [., $item, $index, $context, $workflow.input] }";
    let file = data(&format!("{HEAD}do:\n  - each: {{for: {{in: .}}, do: [{{a: {{set: '{all}', then: end}}}}]}}"));
    let tricky = json!({ "text": "${ .no } \\(1) $secrets.x }" });
    let variables = json!({ "item": tricky, "index": 4, "context": [null] }).as_object().cloned().unwrap();
    let alone = trial::workflow(&file, "/do/0/each/do/0/a", &json!(2.5), &variables).unwrap();
    assert_eq!(
        dry(&alone.to_string(), &json!({ "w": 1 }), "").end,
        End::Completed(json!([2.5, tricky, 4, [null], { "w": 1 }]))
    );
}

/// A file whose only task, `/do/0/a`, is the entry of the palette with this word.
fn with_new_task(word: &str) -> String {
    let entry = palette::entries().into_iter().chain(palette::tools()).find(|entry| entry.word == word).expect(word);
    format!("{HEAD}do:\n  - a:\n      {}\n", entry.body.replace('\n', "\n      "))
}

fn with_row(text: &str, field: &str, old: Option<&str>, cells: &[&str]) -> String {
    let cells: Vec<String> = cells.iter().map(|cell| (*cell).to_owned()).collect();
    form::change_row(text, "/do/0/a", field, old, &cells).unwrap().text
}

#[test]
fn catalog_presents_every_task() {
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs");
    let mut titles = std::collections::BTreeSet::new();
    for entry in palette::entries().into_iter().chain(palette::tools()) {
        let look = catalog::look(&data(entry.body));
        assert_eq!(look, catalog::look_of_word(entry.word));
        assert!(!look.group.is_empty() && !look.icon.is_empty() && titles.insert(look.title), "{}", entry.word);

        let fields = form::fields(&with_new_task(entry.word), "/do/0/a").unwrap();
        for name in look.main {
            let is_argument = |field: &form::Field| field.pointer.split('/').nth(2) == Some(name.as_str());
            assert!(fields.iter().any(is_argument), "{}: {name}", entry.word);
        }

        let (page, section) = look.manual.split_once('#').unwrap_or((look.manual, ""));
        let page = std::fs::read_to_string(docs.join(page)).unwrap().to_lowercase().replace(' ', "-");
        assert!(section.is_empty() || page.contains(&format!("##-{section}\n")), "{}", look.manual);
    }
    assert_eq!(titles.len(), catalog::groups().iter().map(|group| group.tasks.len()).sum::<usize>());
}

#[test]
fn mail_comes_first_and_a_connection_replaces_the_login() {
    let labels = |text: &str| {
        let fields = form::fields(text, "/do/0/a").unwrap().into_iter();
        fields
            .filter(|field| field.is_usual && !field.is_common)
            .map(|field| field.label)
            .collect::<Vec<_>>()
            .join(", ")
    };
    let text = with_new_task("email.send");
    assert_eq!(
        labels(&text),
        "To, Subject, Text, Formatted text, Attachments, Connection, Server, User, Password, From"
    );
    let text = form::change(&text, "/do/0/a", "/with/connection", "office").unwrap().text;
    assert_eq!(labels(&text), "To, Subject, Text, Formatted text, Attachments, Connection, From");
}

#[test]
fn list_of_secrets_follows_the_fields() {
    let header = |text: &str, old, value| with_row(text, "/with/headers", old, &["Key", value]);
    let first = header(&with_new_task("http"), None, "Bearer ${ $secrets.one }");
    assert_eq!(data(&first)["use"], json!({"secrets": ["one"]}));
    let second = header(&first, Some("Key"), "${ $secrets[\"t-2\"] }");
    assert_eq!(data(&second)["use"], json!({"secrets": ["t-2"]}));
    assert!(data(&header(&second, Some("Key"), "none"))["use"].is_null());

    let shared = first.replace("use:\n", "use:\n  authentications: {own: {bearer: {use: one}}}\n");
    assert_eq!(data(&header(&shared, Some("Key"), "none"))["use"]["secrets"], json!(["one"]));
}

#[test]
fn lists_and_single_rows_are_entered_as_cells() {
    let arguments = |text: &str| data(text)["do"][0]["a"]["with"].take();
    let text = with_row(&with_new_task("llm.classify"), "/with/labels", None, &["7", "", "a: b"]);
    assert_eq!(arguments(&text)["labels"], json!(["7", "a: b"]));

    let text = with_row(&with_new_task("google.sheets.append"), "/with/rows", None, &["Invoice", "007"]);
    let text = with_row(&text, "/with/rows", None, &["Net / gross", "${ .total }"]);
    assert_eq!(arguments(&text)["rows"], json!([{"Invoice": "007", "Net / gross": "${ .total }"}]));
    let text = with_row(&text, "/with/rows", Some("Invoice"), &["", ""]);
    assert_eq!(arguments(&text)["rows"], json!([{"Net / gross": "${ .total }"}]));

    for (cell, expected) in
        [("1234567890123456", json!("1234567890123456")), ("[draft]", json!("[draft]")), ("1.5", json!(1.5))]
    {
        let text = with_row(&text, "/with/rows", None, &["Note", cell]);
        assert_eq!(arguments(&text)["rows"][0]["Note"], expected);
    }
}

#[test]
fn comparisons_of_texts_hold_and_stay_rows() {
    for (sign, right, expected) in [
        ("contains", "42", [true, false, false]),
        ("lacks", "42", [false, true, true]),
        ("begins", "R (", [true, false, false]),
        ("empty", "", [false, true, true]),
        ("filled", "", [true, false, false]),
    ] {
        let text = with_row(&with_new_task("log"), "/if", None, &[".id", sign, right]);
        let field = form::fields(&text, "/do/0/a").unwrap().into_iter().find(|field| field.pointer == "/if").unwrap();
        assert_eq!(field.rows, form::rows::Rows::Comparisons(vec![[".id", sign, right].map(str::to_owned)]));
        let holds = |id: Value| evaluate(&field.value, &json!({"id": id}), &Map::new(), 0).unwrap() == true;
        assert_eq!([json!("R (42)"), json!(""), Value::Null].map(holds), expected, "{sign}");
        assert_eq!(holds(json!(1420)), matches!(sign, "contains" | "filled"), "{sign}");
    }
}

#[test]
fn typed_digits_are_kept_where_a_text_is_sent() {
    for entered in ["1.10", "1.0", "007", "1e3", "1234567890123456789", "123456789012345678901234"] {
        assert_eq!(typed("call: browser.type", "/with/value", entered).0, entered);
        for (word, field) in
            [("word.fill", "/with/values"), ("http", "/with/query"), ("shell", "/run/shell/environment")]
        {
            let text = with_row(&with_new_task(word), field, None, &["B2", entered]);
            assert_eq!(data(&text).pointer(&format!("/do/0/a{field}/B2")).unwrap(), entered, "{word}");
        }
    }
}

#[test]
fn digits_that_may_be_a_text_or_a_number_are_refused() {
    for (word, field, entered, advice) in [
        ("files.write", "/with/content", "1.10", r#"`"1.10"` for the text, or `1.1`"#),
        ("state.set", "/with/value", "007", r#"`"007"` for the text, or `7`"#),
        ("sql.query", "/with/parameters", "[ä, 5, +4930]", r#"`"+4930"`"#),
        ("http", "/with/body", "a: 1\nb: {id: 123456789012345678901234}", r#"`"123456789012345678901234"`"#),
    ] {
        let refusal = form::change(&with_new_task(word), "/do/0/a", field, entered).unwrap_err().to_string();
        assert!(refusal.contains(advice), "{refusal}");
    }
    let cells = ["price", "1.10"].map(str::to_owned);
    for (word, field) in [("set", "/set"), ("sheet.write", "/with/cells"), ("sheet.write", "/with/rows")] {
        let refusal = form::change_row(&with_new_task(word), "/do/0/a", field, None, &cells).unwrap_err();
        assert!(refusal.to_string().contains("`1.1` for the number"), "{refusal}");
    }
    assert_eq!(typed("call: files.write", "/with/content", "[\"1.10\", -1.1]").0, json!(["1.10", -1.1]));
    assert_eq!(typed("call: llm.ask", "/with/temperature", "0.50").0, json!(0.5));
}

#[test]
fn parameters_of_a_statement_are_cells_with_types() {
    let cells = ["${ .id }", "5", "007", "\"\"", "null", "\"a\\nb\""];
    let text = with_row(&with_new_task("sql.query"), "/with/parameters", None, &cells);
    assert_eq!(data(&text)["do"][0]["a"]["with"]["parameters"], json!(["${ .id }", 5, "007", "", null, "a\nb"]));

    let rows = form::rows::Rows::Values(cells.map(str::to_owned).into());
    assert!(form::fields(&text, "/do/0/a").unwrap().iter().any(|field| field.rows == rows));
}

#[test]
fn secrets_are_found_as_a_job_finds_them() {
    let text = r#"${#HOME} ${ "${ $secrets.quoted }" } ${ {a: 1} | .a } ${$secrets.sent.user}"#;
    assert_eq!(Vec::from_iter(form::secrets::named_in(text)), ["sent"]);
}

#[test]
fn arguments_of_an_own_connector_are_rows() {
    let text = with_row("do:\n  - a:\n      call: shop.order\n", "/with", None, &["id", "007"]);
    assert_eq!(data(&text)["do"][0]["a"]["with"], json!({"id": "007"}));
}

#[test]
fn picked_value_never_leads_to_another_address() {
    let text = with_new_task("http").replace("invalid/", "invalid/order-${ .id | values |= @uri }");
    assert!(matches!(dry(&text, &json!({"id": "/../a#b"}), "").end, End::Completed(_)));
    assert!(format!("{:?}", dry(&text, &json!({}), "").end).contains("`.id` is missing"));
}

#[test]
fn code_sends_picked_values_to_another_field_of_its_form() {
    let mut guarded = Vec::new();
    for entry in palette::entries().into_iter().chain(palette::tools()) {
        let fields = form::fields(&with_new_task(entry.word), "/do/0/a").unwrap();
        for advice in fields.iter().filter_map(|field| field.advice_for_data) {
            assert!(fields.iter().any(|field| advice.contains(&format!("“{}”", field.label))), "{}", entry.word);
            guarded.push(entry.word);
        }
    }
    guarded.sort_unstable();
    assert_eq!(
        guarded.join(" "),
        "browser.evaluate container desktop.start script shell sql.execute sql.query xml.query"
    );
}

#[test]
fn comparisons_convert_numeric_texts_and_refuse_to_order_other_values() {
    for (left, sign, right, expected) in [
        (json!("50"), ">", "100", Some(false)),
        (json!("100.5"), ">=", "100", Some(true)),
        (json!(""), ">", "100", None),
        (json!(null), "<", "100", None),
        (json!("10"), ">", ".five", Some(true)),
        (json!(null), "<=", ".five", None),
        (json!("2026-12-31"), "<", "\"2027-01-01\"", Some(true)),
        (json!(""), "<", "\"2027-01-01\"", None),
        (json!("2027-01-31T08:00:00Z"), ">", "\"17:00\"", None),
        (json!("2027-01-31T08:00:00Z"), "<=", "\"2027-01-31\"", None),
        (json!("2027-01-31T10:00:00+02:00"), ">", "\"2027-01-31T09:30:00+01:00\"", None),
        (json!("2027-01-31T10:00:00+02:00"), ">", "\"2027-01-31T09:30:00+02:00\"", Some(true)),
        (json!("5.0"), "==", "5", Some(true)),
        (json!(null), "!=", "5", Some(true)),
        (json!(5), "==", "\"5\"", Some(true)),
        (json!(5), "!=", ".five", Some(false)),
        (json!("05"), "==", ".five", Some(false)),
        (json!("true"), "==", "true", Some(true)),
        (json!(false), "==", "false", Some(true)),
        (json!("TRUE"), "==", "true", Some(true)),
        (json!("True"), "!=", "true", Some(false)),
        (json!("TRUE"), "==", ".yes", Some(true)),
        (json!(true), "==", "TRUE", Some(true)),
        (json!("TRUE"), "==", "\"true\"", Some(false)),
    ] {
        let row = [".left", sign, right];
        let fields = form::fields(&with_row(&with_new_task("log"), "/if", None, &row), "/do/0/a").unwrap();
        let field = fields.iter().find(|field| field.pointer == "/if").unwrap();
        assert_eq!(field.rows, form::rows::Rows::Comparisons(vec![row.map(str::to_owned)]));

        let result = evaluate(&field.value, &json!({"left": left, "five": "5", "yes": true}), &Map::new(), 0);
        assert_eq!(result.ok(), expected.map(Value::from), "{left}: {}", field.value);
    }
}

#[test]
fn loop_goes_on_after_a_failed_item() {
    let inside = Target::Inside("/do/0/a/do".to_owned());
    let before = blocks::insert(&with_new_task("for"), inside, "read", "set: ${ tonumber }").unwrap();
    let after = blocks::loops::set_going_on(&before.text, "/do/0/a/do/0/read", true).unwrap();
    let End::Completed(rows) = dry(&after.text, &json!({"items": ["x", "2"]}), "").end else {
        panic!("{}", after.text)
    };
    assert!(rows[0]["result"]["error"].as_str().unwrap().contains("number"));
    assert_eq!(rows[1]["result"], 2);

    let block = "/do/0/a/do/0/tryItem";
    for (target, index) in [(Target::Before(block.to_owned()), 0), (Target::After(block.to_owned()), 1)] {
        let added = blocks::insert(&after.text, target, "pause", "wait: PT1S").unwrap();
        assert_eq!(added.task, Some(format!("{block}/try/{index}/pause")));
        assert_eq!(blocks::loops::goes_on(&added.text, "/do/0/a"), Some(true));
    }

    let undone = blocks::loops::set_going_on(&after.text, &after.task.unwrap(), false).unwrap();
    assert_eq!((data(&undone.text), undone.task), (data(&before.text), before.task));
}
