//! Variables, layers, errors, redaction and reloads.

use fleet_diagnostics::config::{Document, Environment, RELOADABLE};
use serde_json::json;

use crate::{lookup, parse, shown};

#[test]
fn variables_are_replaced_once() {
    for (text, expected) in [
        ("plain $A $ {A} 5$", "plain $A $ {A} 5$"),
        ("x${A}${A}y", "xoneoney"),
        ("${B_2}", "${A}"),
        ("-${EMPTY}-", "--"),
        ("$${A} ${A}", "${A} one"),
        ("$$${A}", "$${A}"),
        ("$${", "${"),
        ("${A:-other}", "one"),
        ("${EMPTY:-other}", "other"),
        ("${C:-http://a:1/b:-c}", "http://a:1/b:-c"),
        ("${C:-}", ""),
    ] {
        let document = parse(&format!("a: '{text}'"), &[("A", "one"), ("B_2", "${A}"), ("EMPTY", "")]);
        assert_eq!(document.to_value(), json!({ "a": expected }), "{text}: {:?}", document.problems);
    }
}

#[test]
fn every_wrong_variable_is_reported_with_its_line() {
    let document =
        parse("robot:\n  tags: ['${A}', '${C}']\n  slots: ${D}\nx: ['${A', '${C:-${A}}']\n", &[("A", "one")]);
    assert_eq!(document.to_value(), json!({ "robot": { "tags": ["one"] }, "x": [] }));
    let starts = [
        "f.yaml:3: robot.slots: the environment variable D is not set",
        "f.yaml:2: robot.tags: the environment variable C is not set",
        "f.yaml:4: x: `${` must begin",
        "f.yaml:4: x: the default of C cannot contain",
    ];
    assert_eq!(document.problems.len(), starts.len(), "{:?}", document.problems);
    for (problem, start) in document.problems.iter().zip(starts) {
        assert!(problem.starts_with(start), "{problem}");
    }
}

#[test]
fn layer_merges_mappings_and_replaces_lists() {
    let mut document = parse("robot:\n  tags: [a, b]\n  slots: 3\nlog: {level: warn}\nstop: {grace-ms: 5}\n", &[]);
    let layer = r#"{"robot": {"tags": ["c"]}, "log": null, "stop": {"grace-ms": null}}"#;
    document.merge(Document::parse("prod.json", layer, &lookup(&[])));
    let effective = document.with_defaults();
    for (key, value, origin) in [
        ("robot.tags", r#"["c"]"#, "prod.json:1"),
        ("robot.slots", "3", "f.yaml:3"),
        ("log.level", r#""warn""#, "f.yaml:4"),
        ("stop.grace-ms", "300000", "default"),
    ] {
        assert_eq!(shown(&effective, key), (value.to_owned(), origin.to_owned()), "{key}");
    }
}

#[test]
fn unknown_key_gets_its_line_and_the_nearest_key() {
    let document = parse("node:\n  nmae: a\n  data_dir: b\nslots: 1\nweather: 2\noidc:\n  roles:\n  - {}\n", &[]);
    for (problem, explained) in [
        ("node.nmae: unknown key", "f.yaml:2: node.nmae: unknown key; did you mean `node.name`?"),
        ("node.data_dir: unknown key", "f.yaml:3: node.data_dir: unknown key; did you mean `node.data-dir`?"),
        ("slots: unknown key", "f.yaml:4: slots: unknown key; did you mean `robot.slots`?"),
        ("weather: unknown key", "f.yaml:5: weather: unknown key"),
        ("oidc.roles[0].role: missing", "f.yaml:8: oidc.roles[0].role: missing"),
    ] {
        assert_eq!(document.explain(problem), explained);
    }
}

#[test]
fn secrets_are_hidden_in_entries_changes_and_errors() {
    let text = r#"
        future: {password: canary, apiKey: canary, client_secret: canary, pass: {token: 4711}, name: 'a ${V}'}
        urls: ['http://ada:canary@h:1', 'https://h/canary', 'https://h?k=canary', 'http://a:canary/x@h', 'a:canary@h']
        log: {http: {headers: {X-Team: canary}}}
        alerts: {receivers: [{name: team, url: 'https://canary.example', to: [canary@example.com], routing-key: canary}]}
        robot: {tools: {git: [uvx, --pass=canary]}, slots: '${V}', allow: {secrets: [db]}, secrets-dir: /run/s}
    "#;
    let document = parse(text, &[("V", "canary")]);
    assert_eq!(document.problems, [""; 0]);
    let error = document.explain("robot.slots: expected a number, found \"canary\"");
    let public = format!("{:?} {:?} {error}", document.entries(), Document::default().changes_to(&document));
    assert!(!public.contains("canary") && !public.contains("4711"), "{public}");
    for kept in ["team", "http://(hidden)@h:1", "uvx", "db", "/run/s"] {
        assert!(public.contains(kept), "{kept} is missing in {public}");
    }
    assert_eq!(document.to_value()["future"]["name"], "a canary");
}

#[test]
fn reload_takes_only_the_reloadable_keys() {
    let running = parse("node: {data-dir: /a, http-rate: 5}\nrobot: {slots: 4}", &[]);
    let files = parse("node: {data-dir: /b, name: n, http-rate: 6}\nrobot: {slots: '4'}", &[]);
    let changes: Vec<_> =
        running.changes_to(&files).into_iter().map(|change| (change.key, change.reloadable)).collect();
    let expected = [("node.data-dir", false), ("node.http-rate", true), ("node.name", false)];
    assert_eq!(changes, expected.map(|(key, reloadable)| (key.to_owned(), reloadable)));
    let reloaded = running.reloaded(&files).to_value();
    assert_eq!(reloaded, json!({ "node": { "data-dir": "/a", "http-rate": 6 }, "robot": { "slots": 4 } }));
}

#[test]
fn reloadable_keys_exist_and_are_documented() {
    let page = include_str!("../../../../../docs/operations/configuration.md");
    let known = Document::default().with_defaults().entries();
    for key in RELOADABLE {
        assert!(known.iter().any(|entry| entry.key.starts_with(key)), "{key} is no key");
        assert!(page.contains(&format!("`{key}`")), "{key} is not documented");
    }
}

#[test]
fn only_own_variable_can_change_ports_and_permissions() {
    let layer = |variable: &str| {
        let mut layer = parse("node: {http: '0.0.0.0:1'}\nrobot: {allow: {shell: true}, slots: 2}", &[]);
        let environment = Environment::select(&lookup(&[(variable, "Production")]), &mut layer).expect("it is set");
        assert_eq!(environment.file_names()[0], "fleetd.production.yaml");
        environment.restrict(&mut layer);
        (layer.has("node.http"), layer.has("robot.allow"), layer.has("robot.slots"), layer.warnings.len())
    };
    assert_eq!(layer("FLEET_ENV"), (true, true, true, 0));
    assert_eq!([layer("ENVIRONMENT"), layer("CASARE_ENV")], [(false, false, true, 2); 2]);
    for (variable, problems) in [("FLEET_ENV", 1), ("ENVIRONMENT", 0)] {
        let mut document = Document::default();
        assert_eq!(Environment::select(&lookup(&[(variable, "../other")]), &mut document), None);
        assert_eq!(document.problems.len(), problems, "{variable}");
    }
}
