//! `emit` and `listen`: the emitted events, the accepted events, and the data that the workflow receives.

use std::sync::Arc;

use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::event::Event;
use fleet_workflow::machine::{Machine, TaskState};
use serde_json::{Value, json};

use crate::machine_suite::driver::{Driver, START_MS, compile, context, result, run_tasks, site_events, web, workflow};

fn lines(lines: &[&str]) -> String {
    lines.join("\n")
}

/// The output of a `listen` with these fields.
fn listen_output(listen: &str) -> Value {
    result(&format!("- l: {{listen: {{{listen}}}}}"), json!({"order": 1, "least": 39}), web).expect(listen)
}

#[test]
fn repeated_emit_publishes_the_same_event() {
    let tasks = &lines(&[
        "- w: {wait: PT1S}",
        "- e:",
        "    emit:",
        "      event:",
        "        with: {source: 'https://shop.example', type: order.paid, subject: '${ .who }', attempt: 5, data: {a: 1}}",
    ]);
    let done = run_tasks(tasks, &json!({"who": "ada"}), web);
    let expected = json!({
        "specversion": "1.0", "id": "0199-job/do/1/e", "time": "2023-11-14T22:13:21.000Z",
        "source": "https://shop.example", "type": "order.paid", "subject": "ada", "attempt": 5, "data": {"a": 1},
    });
    assert_eq!(done.result().expect("it ends"), expected);
    let again = run_tasks(tasks, &json!({"who": "ada"}), web);
    assert_eq!(again.journal, done.journal);
}

#[test]
fn invalid_event_fails_the_task() {
    let emit = "- e: {emit: {event: {with: {source: '${ .source }', type: t, extra: '${ .extra }'}}}}";
    for (input, part) in [
        (json!({"source": ""}), "`source` is empty"),
        (json!({"source": 5}), "`source` must be text"),
        (json!({"source": "/a", "extra": {"a": 1}}), "`extra` must be text"),
    ] {
        let error = result(emit, input, web).expect_err(part);
        assert_eq!(error.status, 400);
        assert!(error.detail.as_deref().is_some_and(|detail| detail.contains(part)), "{error:?}");
    }
}

#[test]
fn strategies_consume_events_in_order() {
    let celsius = |all: &[u32]| Value::from_iter(all.iter().map(|celsius| json!({ "celsius": celsius })));
    let paid_and_sent = "to: {all: [{with: {type: order.sent}, correlate: {o: {from: .data.order}}}, \
                         {with: {type: order.paid}, correlate: {o: {from: .data.order}}}]}";
    for (listen, expected) in [
        ("to: {one: {with: {type: temperature}}}", celsius(&[30])),
        ("to: {any: [{with: {type: stop}}, {with: {type: temperature}}]}", celsius(&[30])),
        ("to: {any: []}", celsius(&[30])),
        ("to: {all: []}", json!([])),
        ("to: {all: [{with: {type: stop}}, {with: {type: order.paid}}]}", json!([{"order": 1}, null])),
        ("to: {all: [{with: {type: temperature}}, {with: {type: temperature}}]}", celsius(&[30, 39])),
        (paid_and_sent, json!([{"order": 1}, {"order": 1}])),
        ("to: {any: [], until: length == 3}", json!([{"celsius": 30}, {"celsius": 39}, {"order": 1}])),
        ("to: {any: [{with: {type: temperature}}], until: {one: {with: {type: stop}}}}", celsius(&[30, 39, 40])),
        ("to: {any: [], until: {all: [{with: {type: order.sent}}, {with: {type: order.paid}}]}}", celsius(&[30, 39])),
    ] {
        assert_eq!(listen_output(listen), expected, "{listen}");
    }
}

#[test]
fn filters_match_texts_patterns_and_expressions() {
    let ids = |with: &str| {
        let tasks = lines(&[
            "- l:",
            "    listen:",
            "      read: envelope",
            "      to:",
            "        until: '.[-1].id == \"8\"'",
            &format!("        any: [{{with: {{{with}}}}}, {{with: {{id: '8'}}}}]"),
            "    output: {as: 'map(.id | tonumber)'}",
        ]);
        result(&tasks, json!({"least": 39, "type": "stop"}), web).expect(with)
    };
    for (with, expected) in [
        ("type: temperature", json!([1, 2, 6, 8])),
        ("type: temp", json!([8])),
        ("type: '^temp.*$'", json!([1, 2, 6, 8])),
        ("type: '^order\\.(paid|sent)$'", json!([3, 4, 5, 8])),
        ("type: '${ startswith(\"order\") }'", json!([3, 4, 5, 8])),
        ("type: '${ $input.type }'", json!([7, 8])),
        ("data: '${ .celsius > $input.least }'", json!([6, 8])),
        ("data: '${ .celsius | test(\"x\") }'", json!([8])),
        ("data: {order: 1}", json!([3, 5, 8])),
        ("data: {order: '${ .order }'}, type: order.sent", json!([4, 5, 8])),
        ("subject: anything", json!([8])),
        ("source: 'https://test.example', id: '4'", json!([4, 8])),
    ] {
        assert_eq!(ids(with), expected, "{with}");
    }
}

#[test]
fn correlation_keys_can_have_expected_values() {
    for (expect, order) in [("'2'", 2), ("'${ .order }'", 1)] {
        let listen = format!(
            "to: {{one: {{with: {{type: order.sent}}, correlate: {{o: {{from: .data.order, expect: {expect}}}}}}}}}"
        );
        assert_eq!(listen_output(&listen), json!([{ "order": order }]), "{listen}");
    }
}

#[test]
fn listen_returns_data_envelope_or_text() {
    assert_eq!(listen_output("to: {one: {with: {type: stop}}}, read: envelope"), json!([site_events()[6].to_json()]));
    assert_eq!(listen_output("to: {one: {with: {type: temperature}}}, read: raw"), json!(["{\"celsius\":30}"]));
}

#[test]
fn consumed_events_are_hidden_from_later_tasks() {
    let listen = "listen: {to: {one: {with: {type: temperature}}}}";
    let export = "export: {as: '{seen: (($context.seen // []) + [.[0].celsius])}'}";
    let tasks = lines(&[
        "- f:",
        "    for: {in: '[1, 2]'}",
        &format!("    do: [{{l: {{{listen}, {export}}}}}]"),
        &format!("- last: {{{listen}, {export}}}"),
        "- s: {set: '${ $context.seen }'}",
    ]);
    assert_eq!(result(&tasks, json!({}), web).expect("it ends"), json!([30, 39, 40]));
}

#[test]
fn tasks_for_events_run_in_sequence_until_exit() {
    let tasks = lines(&[
        "- l:",
        "    listen: {to: {any: [{with: {type: temperature}}], until: 'false'}}",
        "    foreach:",
        "      item: reading",
        "      at: place",
        "      do:",
        "        - s: {set: {place: '${ $place }', read: '${ $reading.celsius }', least: '${ .least }'}}",
        "        - enough: {if: .read >= 40, set: '${ . }', then: exit}",
        "      output: {as: '[.place, .read, .least]'}",
        "      export: {as: '{last: .}'}",
        "- s: {set: {all: '${ . }', last: '${ $context.last }'}}",
    ]);
    let output = result(&tasks, json!({"least": 1}), web).expect("it ends");
    assert_eq!(output, json!({"all": [[0, 30, 1], [1, 39, 1], [2, 40, 1]], "last": [2, 40, 1]}));
}

#[test]
fn no_events_are_consumed_while_event_tasks_run() {
    let tasks = lines(&[
        "- l:",
        "    listen: {to: {any: [], until: length == 2}}",
        "    foreach: {do: [{c: {call: http, with: {method: get, endpoint: 'http://h/c'}}}]}",
    ]);
    let mut machine = Machine::start(compile(&workflow(&tasks)), context(), &json!({}));
    let mut driver = Driver::new(START_MS);
    driver.take(&machine.apply(&Event::started(START_MS)));
    assert_eq!((machine.listeners().len(), machine.tasks()[0].state), (1, TaskState::Waiting));
    let first = driver.next(&machine, web).expect("an event");
    driver.take(&machine.apply(&first));
    assert_eq!((machine.listeners().len(), driver.pending.len()), (0, 1));
    let ended = driver.next(&machine, web).expect("the call ends");
    machine.apply(&ended);
    assert_eq!(machine.listeners().first().map(|listener| listener.read), Some(1));
    assert_eq!(machine.apply(&first), [], "a duplicate event");
}

#[test]
fn listener_without_events_times_out() {
    let tasks = lines(&[
        "- t:",
        "    try: [{l: {timeout: {after: PT5S}, listen: {to: {one: {with: {type: never}}}}}}]",
        "    catch: {errors: {with: {status: 408}}, do: [{s: {set: {late: true}}}]}",
    ]);
    let done = run_tasks(&tasks, &json!({}), web);
    assert_eq!(done.result().expect("it is caught"), json!({"late": true}));
    assert!(
        done.journal.iter().any(|event| matches!(event, Event::EventsRead { position: 8, .. })),
        "{:?}",
        done.journal
    );
}

#[test]
fn listeners_report_their_event_types() {
    let types = |to: &str| {
        let compiled = compile(&workflow(&format!("- l: {{listen: {{to: {to}}}}}")));
        let mut machine = Machine::start(Arc::clone(&compiled), context(), &json!({}));
        assert_eq!(machine.apply(&Event::started(START_MS)), Vec::<Command>::new());
        machine.listeners().remove(0).types.map(|types| types.into_iter().collect::<Vec<_>>())
    };
    let listed = types("{any: [{with: {type: b}}, {with: {type: a, id: x}}], until: {one: {with: {type: c}}}}");
    assert_eq!(listed, Some(vec!["a".to_owned(), "b".to_owned(), "c".to_owned()]));
    for open in
        ["{any: []}", "{one: {with: {id: a}}}", "{one: {with: {type: '^a.*$'}}}", "{one: {with: {type: '${ true }'}}}"]
    {
        assert_eq!(types(open), None, "{open}");
    }
}

#[test]
fn listener_warns_about_deleted_events_unless_an_equal_one_has_read_them() {
    let listen = |name: &str, type_name: &str| {
        format!("- {name}: {{listen: {{to: {{one: {{with: {{type: {type_name}}}}}}}}}}}\n")
    };
    for (second_type, has_warning) in [("paid", false), ("sent", true)] {
        let tasks = listen("a", "paid") + &listen("b", second_type);
        let mut machine = Machine::start(compile(&workflow(&tasks)), context(), &json!({}));
        machine.apply(&Event::started(START_MS));
        let paid = json!({"specversion": "1.0", "id": "1", "source": "/s", "type": "paid"});
        let cloud_event = serde_json::from_value(paid).expect("it is an event");
        let path = machine.listeners().remove(0).path;
        machine.apply(&Event::EventReceived { path, position: 7, at_ms: START_MS, cloud_event });

        let path = machine.listeners().remove(0).path;
        machine.apply(&Event::EventsRead { path, position: 7, at_ms: START_MS, has_gap: true });
        assert_eq!(machine.tasks()[1].warning.is_some(), has_warning, "{second_type}");
    }
}

#[test]
fn listener_that_a_parallel_one_overtakes_has_a_warning() {
    let listen = "listen: {to: {any: [], until: length == 2}}";
    let parallel = format!("- f: {{fork: {{branches: [{{a: {{{listen}}}}}, {{b: {{{listen}}}}}]}}}}");
    let nested = format!("- a: {{{listen}, foreach: {{do: [{{b: {{listen: {{to: {{any: []}}}}}}}}]}}}}");

    for (tasks, last, warns) in [(&parallel, 2, true), (&parallel, 3, false), (&nested, 2, false)] {
        let mut machine = Machine::start(compile(&workflow(tasks)), context(), &json!({}));
        machine.apply(&Event::started(START_MS));
        for (name, position) in [("/a", 1), ("/b", 3), ("/a", last)] {
            let path = machine.listeners().into_iter().find(|listener| listener.path.0.ends_with(name)).unwrap().path;
            machine.apply(&Event::EventReceived {
                path,
                position,
                at_ms: START_MS,
                cloud_event: site_events().remove(0),
            });
        }
        assert_eq!(machine.tasks().iter().any(|task| task.warning.is_some()), warns, "{tasks}: {last}");
    }
}
