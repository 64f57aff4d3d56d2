//! The rule for repetition, by example. `model` combines all kinds of effects and outcomes.

mod model;
pub(super) mod site;

use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use fleet_workflow::machine::kept::Choices;
use serde_json::{Value, json};

use self::site::{Job, Reply, Sent, newest, no_response, status};
use crate::machine_suite::agents::obedient_model;
use crate::machine_suite::driver::{START_MS, broker, workflow};

/// A job with `tasks`, in which `POST name` and `GET name` stand for calls.
fn job(tasks: &str) -> Job {
    let call = |text: String, method: &str| {
        let mut parts = text.split(method);
        let first = parts.next().unwrap_or_default().to_owned();
        parts.fold(first, |done, part| {
            let (name, rest) = part.split_at(part.find([',', '}', '\n']).unwrap_or(part.len()));
            let address = name.trim().replace('<', "${ ").replace('>', " }");
            format!(
                "{done}call: http, with: {{method: {}, endpoint: 'http://h/{address}'}}{rest}",
                method.to_lowercase()
            )
        })
    };
    Job::new(&newest(&workflow(&call(call(tasks.to_owned(), "POST"), "GET"))))
}

/// The name in the address of a call, or that of a tool.
fn name_of(sent: &Sent<'_>) -> String {
    match sent.effect {
        Effect::Http(request) => request.uri.public().trim_start_matches("http://h/").to_owned(),
        Effect::Tool(request) => request.tool.clone(),
        Effect::Process(_) => "program".to_owned(),
        _ => "child".to_owned(),
    }
}

/// Runs `job`. `outside` gets the name of each effect and the number of its earlier runs. Also returns all names in order.
fn run(job: &mut Job, outside: impl Fn(&str, usize) -> Reply) -> (Result<Value, ErrorObject>, String) {
    let mut names: Vec<String> = Vec::new();
    let result = job.run(&mut |sent| {
        let name = name_of(&sent);
        let reply = outside(&name, names.iter().filter(|earlier| **earlier == name).count());
        names.push(name);
        reply
    });
    (result, names.join(" "))
}

/// Every effect returns the number of its earlier runs, but the first `ship` gets 503.
fn busy_carrier(name: &str, earlier: usize) -> Reply {
    if (name, earlier) == ("ship", 0) { Reply::Err(status(503)) } else { Reply::Ok(json!(earlier)) }
}

fn detail(result: Result<Value, ErrorObject>) -> String {
    result.expect_err("the job fails").detail.expect("the error has a detail")
}

#[test]
fn retry_reads_again_and_keeps_finished_changes_unless_it_repeats_all() {
    let tasks = "- order: {try: [{look: {GET stock}}, {pay: {POST pay}}, {ship: {POST ship}}], catch: {retry: {}}";

    assert_eq!(run(&mut job(&format!("{tasks}}}")), busy_carrier).1, "stock pay ship stock ship");
    let all = format!("{tasks}, metadata: {{fleet: {{repeat: all}}}}}}");
    assert_eq!(run(&mut job(&all), busy_carrier).1, "stock pay ship stock pay ship");
}

#[test]
fn retry_without_a_limit_makes_three_retries_with_growing_delays() {
    let mut job = job("- order: {try: [{pay: {POST pay}}], catch: {retry: {}}}");

    assert_eq!(run(&mut job, |_, _| Reply::Err(status(402))).1, "pay pay pay pay");
    assert_eq!((job.now_ms - START_MS) / 1_000, 1 + 2 + 4);
}

#[test]
fn retry_that_would_run_nothing_fails_at_once() {
    let check = "{check: {raise: {error: {type: 'https://shop.example/bad', status: 400, detail: bad}}}}";

    let (result, sent) = run(
        &mut job(&format!("- order: {{try: [{{pay: {{POST pay}}}}, {check}], catch: {{retry: {{}}}}}}")),
        busy_carrier,
    );

    assert_eq!(sent, "pay");
    assert!(detail(result).ends_with("`repeat: all`"));
}

#[test]
fn changed_request_stops_the_job_and_a_retry_goes_on_with_the_earlier_one() {
    let mut job = job(
        "- order: {try: [{look: {GET price}}, {pay: {POST pay/<.>}}, {ship: {POST ship}}], catch: {retry: {}, do: []}}",
    );

    let (result, sent) = run(&mut job, busy_carrier);
    assert_eq!(
        (result.unwrap_err().title.as_deref(), sent.as_str()),
        (Some("Choice needed"), "price pay/0 ship price")
    );

    let (result, sent) = run(&mut job.continued(job.plan(&Choices::new())), |_, _| Reply::Ok(json!("done")));
    assert_eq!((result, sent.as_str()), (Ok(json!("done")), "ship"));
}

#[test]
fn list_may_lose_its_finished_items_but_not_exchange_them() {
    let tasks = "- all: {try: [{list: {GET open}}, {each: {for: {in: .}, do: [{pay: {POST <$item.id>}}]}}], catch: {retry: {}}}";
    let second_list = |second: Value| {
        run(&mut job(tasks), |name, earlier| match (name, earlier) {
            ("open", 0) => Reply::Ok(json!([{"id": "a"}, {"id": "ship"}, {"id": "c"}])),
            ("open", _) => Reply::Ok(second.clone()),
            _ => busy_carrier(name, earlier),
        })
    };

    assert_eq!(second_list(json!([{"id": "ship"}, {"id": "c"}])).1, "open a ship open ship c");
    assert_eq!(
        second_list(json!([{"id": "a", "paid": true}, {"id": "ship"}, {"id": "c"}])).1,
        "open a ship open ship c"
    );
    let (result, sent) = second_list(json!([{"id": "ship"}, {"id": "a", "paid": true}]));
    assert_eq!((result.unwrap_err().title.as_deref(), sent.as_str()), (Some("Choice needed"), "open a ship open ship"));
}

#[test]
fn retry_loses_no_message_that_it_has_taken() {
    let run_with = |tasks: &str| {
        let receive =
            "call: asyncapi, with: {document: {endpoint: 'http://h/channels'}, channel: readings, subscription";
        let mut job =
            job(&format!("- order: {{try: [{}], catch: {{retry: {{}}}}}}", tasks.replace("RECEIVE", receive)));
        let mut sent = Vec::new();
        let result = job.run(&mut |one| match broker(one.effect, one.path) {
            Some(Outcome::Ok(value)) => {
                sent.extend(value.is_array().then(|| "receive".to_owned()));
                Reply::Ok(value)
            }
            _ => {
                sent.push(name_of(&one));
                if sent.len() == 2 { Reply::Err(status(429)) } else { Reply::Ok(Value::Null) }
            }
        });
        (result, sent.join(" "))
    };

    assert_eq!(run_with("{take: {RECEIVE: {consume: {amount: 1}}}}}, {pay: {POST pay}}").1, "receive pay pay");
    let none = "{take: {RECEIVE: {filter: '${ false }', consume: {amount: 1, for: PT0.01S}}}}}, {pay: {POST pay}}";
    assert_eq!(run_with(none).1, "receive pay receive pay", "it has taken nothing");
    let (result, sent) = run_with("{take: {RECEIVE: {consume: {amount: 1}, foreach: {do: [{pay: {POST pay}}]}}}}}");
    assert_eq!(sent, "receive pay");
    assert!(detail(result).contains("Put the `try` into its `foreach`"));
}

#[test]
fn command_that_exceeds_its_timeout_needs_a_choice() {
    let mut job = job("- pay: {run: {shell: {command: ./pay}}, timeout: {after: PT5S}}");
    assert!(run(&mut job, |_, _| Reply::Silence).0.unwrap_err().needs_choice);
}

#[test]
fn retry_takes_back_its_exports_beside_those_of_other_branches() {
    let order = "{try: [{pay: {POST pay, export: {as: '$context | .total |= (. // 0) + 10'}}}, {ship: {POST ship}}], catch: {retry: {}}}";
    let other = "{POST other, export: {as: '$context | .other = 1'}}";
    let tasks =
        format!("- both: {{fork: {{branches: [{{order: {order}}}, {{other: {other}}}]}}, output: {{as: $context}}}}");

    assert_eq!(run(&mut job(&tasks), busy_carrier).0, Ok(json!({"total": 10, "other": 1})));
}

#[test]
fn retry_does_not_build_on_work_that_a_handler_has_undone() {
    let trip = "{try: [{book: {POST book}}, {pay: {POST pay}}], catch: {do: [{undo: {POST cancel}}]}}";
    let mut job = job(&format!("- all: {{try: [{{trip: {trip}}}, {{ship: {{POST ship}}}}], catch: {{retry: {{}}}}}}"));

    let outside = |name: &str, earlier| {
        if (name, earlier) == ("pay", 0) { Reply::Err(status(402)) } else { busy_carrier(name, earlier) }
    };

    assert_eq!(run(&mut job, outside).1, "book pay cancel ship ship");
}

#[test]
fn only_a_catch_that_names_it_starts_a_fallback_after_an_unanswered_change() {
    let lost = "errors: {with: {type: 'https://serverlessworkflow.io/spec/1.0.0/errors/lost'}},";
    for (call, filter, settings, error, expected) in [
        ("POST pay", "", "{}", no_response(), "pay"),
        ("POST pay", "", "{}", status(504), "pay"),
        ("POST pay", "", "{}", status(402), "pay other"),
        ("GET pay", "", "{}", no_response(), "pay other"),
        ("POST pay", lost, "{}", no_response(), "pay other"),
        ("POST pay", "", "{catchLost: true}", no_response(), "pay other"),
    ] {
        let catch = format!("{{{filter} do: [{{other: {{POST other}}}}]}}");
        let mut job =
            job(&format!("- order: {{try: [{{pay: {{{call}}}}}], catch: {catch}, metadata: {{fleet: {settings}}}}}"));

        let sent =
            run(&mut job, |name, _| if name == "pay" { Reply::Err(error.clone()) } else { Reply::Ok(Value::Null) }).1;

        assert_eq!(sent, expected, "{call}, {filter} {settings}, {error:?}");
    }
}

#[test]
fn unanswered_change_prevents_the_fallback_also_if_later_attempts_fail_before_it() {
    let tasks =
        "- order: {try: [{look: {GET quote}}, {pay: {POST pay}}], catch: {retry: {}, do: [{other: {POST other}}]}}";
    let outage = |name: &str, earlier| {
        if (name, earlier) == ("quote", 0) { Reply::Ok(Value::Null) } else { Reply::Err(no_response()) }
    };

    assert_eq!(run(&mut job(tasks), outage).1, "quote pay quote quote quote");
}

#[test]
fn changed_item_is_recognized_after_an_attempt_that_did_not_reach_it() {
    let each = "{each: {for: {in: .}, do: [{look: {GET look}}, {pay: {POST pay}}, {ship: {POST ship}}]}}";
    let mut job = job(&format!("- all: {{try: [{{list: {{GET open}}}}, {each}], catch: {{retry: {{}}}}}}"));
    let outside = |name: &str, earlier| match (name, earlier) {
        ("open", _) => Reply::Ok(json!([{"id": 1, "isCharged": earlier > 0}])),
        ("look", 1) => Reply::Err(status(503)),
        _ => busy_carrier(name, earlier),
    };

    assert_eq!(run(&mut job, outside).1, "open look pay ship open look open look ship");
}

#[test]
fn time_from_an_earlier_task_does_not_change_a_request() {
    let tasks = "- all: {try: [{stamp: {set: {at: '${ now }'}}}, {look: {GET look, output: {as: $input}}}, {ship: {POST at/<.at>}}], \
                 catch: {retry: {}}}";
    let outside = |name: &str, earlier| busy_carrier(if name == "look" { name } else { "ship" }, earlier);

    let (result, sent) = run(&mut job(tasks), outside);

    assert_eq!((result, sent.split(' ').count()), (Ok(json!(1)), 4), "{sent}");
}

#[test]
fn queue_retries_a_failing_program_more_than_once() {
    let mut job = job("- export: {run: {shell: {command: export}}}");
    for _ in 0..3 {
        let (result, sent) =
            run(&mut job, |_, _| Reply::Err(ErrorObject::standard("runtime", 500, "process failed", "exit code 1")));

        assert_eq!((detail(result).as_str(), sent.as_str()), ("exit code 1", "program"));
        assert!(job.retry_in_queue());
    }
}

#[test]
fn killed_program_says_what_happened_and_which_setting_repeats_it() {
    let killed_once = |_: &str, earlier| if earlier == 0 { Reply::Kill } else { Reply::Ok(Value::Null) };

    let (result, sent) = run(&mut job("- export: {run: {shell: {command: export}}}"), killed_once);
    assert_eq!(sent, "program");
    let detail = detail(result);
    assert!(
        detail.contains("task `export` may have had its effect") && detail.contains("{fleet: {onLost: retry}}"),
        "{detail}"
    );

    let repeated = "- export: {run: {shell: {command: export}}, metadata: {fleet: {onLost: retry}}}";
    assert_eq!(run(&mut job(repeated), killed_once).1, "program program");
}

#[test]
fn session_starts_again_unless_it_has_submitted_something() {
    let call = |tool: &str| format!("{{{tool}: {{call: browser.{tool}, with: {{}}}}}}");
    let calls = ["open", "type", "click", "read"].map(call).join(", ");
    let tasks = format!("- enter: {{try: [{calls}], catch: {{retry: {{}}}}}}");
    let failing = |tool: &'static str, slug: &'static str| {
        let outside = move |name: &str, earlier| match (name, earlier) == (tool, 0) {
            true => Reply::Tool(Outcome::Err(ErrorObject::standard(slug, 500, "failed", "no")), slug != "lost"),
            false => Reply::Tool(Outcome::Ok(Value::Null), true),
        };
        run(&mut job(&tasks), outside).1
    };

    assert_eq!(failing("type", "lost"), "open type open type click read");
    assert_eq!(failing("click", "timeout"), "open type click open type click read");
    assert_eq!(failing("read", "timeout"), "open type click read read");
    assert_eq!(failing("read", "lost"), "open type click read");
}

#[test]
fn failed_child_starts_again_only_if_it_has_done_nothing() {
    let tasks =
        "- all: {try: [{part: {run: {workflow: {namespace: a, name: b, version: 1.0.0}}}}], catch: {retry: {}}}";
    let child_error = |tasks: &str| run(&mut job(tasks), |name, _| busy_carrier(name, 0)).0.unwrap_err();
    let parent = |error: ErrorObject| {
        let mut parent = job(tasks);
        let sent = run(
            &mut parent,
            |_, earlier| if earlier == 0 { Reply::Err(error.clone()) } else { Reply::Ok(Value::Null) },
        )
        .1;
        (sent, parent.retry_in_queue())
    };

    assert_eq!(parent(child_error("- look: {GET ship}")), ("child child".to_owned(), false));
    assert_eq!(parent(child_error("- pay: {POST pay}\n- look: {GET ship}")), ("child".to_owned(), false));
}

/// The calls of an agent whose model asks for `turns`, and is overloaded at its call number `outage`.
fn agent_calls(turns: &Value, tool_settings: &str, outage: usize) -> String {
    let function = |name: &str, method: &str| {
        let input = "{schema: {document: {type: object, properties: {amount: {type: number}}}}}";
        format!("{name}: {{call: http, with: {{method: {method}, endpoint: 'http://h/{name}'}}, input: {input}}}")
    };
    let tools = format!("[{{function: refund, description: a{tool_settings}}}, {{function: look, description: b}}]");
    let agent = format!("{{call: llm.agent, with: {{connection: model, prompt: '{turns}', tools: {tools}}}}}");
    let tasks = workflow(&format!("- all: {{try: [{{clerk: {agent}}}], catch: {{retry: {{}}}}}}"));
    let mut job = Job::new(&newest(&format!(
        "{tasks}use: {{functions: {{{}, {}}}}}",
        function("refund", "post"),
        function("look", "get")
    )));

    let mut names = Vec::new();
    let result = job.run(&mut |sent| {
        names.push(name_of(&sent));
        match sent.effect {
            Effect::Tool(_) if names.iter().filter(|name| *name == "chat").count() == outage => Reply::Err(status(503)),
            Effect::Tool(request) => Reply::Tool(obedient_model(request), false),
            _ => Reply::Ok(json!("ok")),
        }
    });
    assert_eq!(result.expect("the job completes")["text"], "done");
    names.join(" ")
}

#[test]
fn agent_runs_equal_changes_once_and_continues_after_an_outage() {
    let call = |name: &str, id: &str| json!({"id": id, "name": name, "arguments": {}});
    let turns = json!([
        [call("refund", "a"), call("refund", "b"), call("look", "c")],
        [call("refund", "d"), call("look", "e")]
    ]);

    assert_eq!(agent_calls(&turns, "", 0), "chat refund look chat look chat");
    let refund = |amount: Value| json!({"id": amount.to_string(), "name": "refund", "arguments": {"amount": amount}});
    let spellings = json!([[refund(json!(5)), refund(json!(5.0)), refund(json!(5.5))]]);
    assert_eq!(agent_calls(&spellings, "", 0), "chat refund refund chat");
    assert_eq!(agent_calls(&turns, "", 2), "chat refund look chat look chat look chat");
    assert_eq!(agent_calls(&turns, ", repeatable: true", 0), "chat refund refund look chat refund look chat");
}
