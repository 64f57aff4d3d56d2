//! The description of a workflow.

use fleet_workflow::explain::{ExplainedTask, Explanation, Next, explain};

const WORKFLOW: &str = r#"
document:
  dsl: 1.0.3
  namespace: shop
  name: orders
  version: 1.0.0
  metadata: {fleet: {tags: [gpu], site: plant}}
timeout: {after: {minutes: 5}}
use:
  secrets: [db, api, idle]
  authentications:
    shop: {bearer: {use: api}}
  functions:
    greet: {set: {hello: true}}
do:
  - fetch:
      if: ${ .wanted }
      try:
        - ask:
            call: http
            with: {method: get, endpoint: {uri: "https://shop.example/orders", authentication: {use: shop}}}
      catch:
        errors: {with: {type: "https://fleet.example/busy", status: 503}}
        retry:
          delay: {seconds: 1}
          backoff: {exponential: {}}
          limit: {attempt: {count: 5}}
        do:
          - note: {set: {failed: true}}
  - choose:
      switch:
        - large: {when: .size > 10, then: sell}
        - rest: {then: end}
  - sell:
      fork:
        compete: true
        branches:
          - store:
              run: {shell: {command: "psql", environment: {PASSWORD: "${ $secrets.db.password }"}}}
              metadata: {fleet: {onLost: fail}}
          - pause: {wait: PT1M30S, then: store}
  - say: {call: greet}
  - listen:
      listen: {to: {any: [{with: {type: a}}, {with: {type: b}}]}}
  - stop: {raise: {error: {type: "https://fleet.example/over", status: 500}}}
"#;

fn explained() -> Explanation {
    let parsed = fleet_workflow::parse(WORKFLOW.as_bytes()).expect("it is valid");
    explain(&parsed.workflow)
}

fn task<'a>(explained: &'a Explanation, name: &str) -> &'a ExplainedTask {
    explained.tasks.iter().find(|task| task.name == name).expect("the task is there")
}

fn to(task: &str) -> Next {
    Next { task: Some(task.to_owned()), ..Next::default() }
}

fn end_of(around: &str) -> Next {
    Next { ends: Some(around.to_owned()), ..Next::default() }
}

#[test]
fn next_tasks_are_listed_in_file_order() {
    let explained = explained();
    let names: Vec<&str> = explained.tasks.iter().map(|task| task.name.as_str()).collect();
    let expected = "fetch ask note choose sell store pause say listen stop greet";
    assert_eq!(names.join(" "), expected);
    for (name, next) in [
        ("fetch", vec![to("/do/1/choose")]),
        ("ask", vec![end_of("/do/0/fetch")]),
        ("note", vec![end_of("/do/0/fetch")]),
        ("choose", vec![Next { when: Some(".size > 10".to_owned()), ..to("/do/2/sell") }, end_of("")]),
        ("store", vec![end_of("/do/2/sell")]),
        ("pause", vec![end_of("/do/2/sell")]),
        ("listen", vec![to("/do/5/stop")]),
        ("stop", vec![]),
        ("greet", vec![Next::default()]),
    ] {
        assert_eq!(task(&explained, name).next, next, "{name}");
    }
}

#[test]
fn waits_and_retries_are_described() {
    let explained = explained();
    assert_eq!(explained.timeout.as_deref(), Some("5 min"));
    for (name, kind, notes) in [
        (
            "fetch",
            "try",
            vec![
                "runs if .wanted",
                "catches https://fleet.example/busy 503",
                "retries after 1 s, 2 s, 4 s …, at most 5 times",
            ],
        ),
        ("ask", "call: http", vec![]),
        ("sell", "fork", vec!["2 concurrent branches; the first to complete wins"]),
        ("store", "run: shell", vec!["fails if its robot is lost while running it"]),
        ("pause", "wait", vec!["waits for 1 min 30 s"]),
        ("say", "call: greet", vec![]),
        ("listen", "listen", vec!["waits for a or b"]),
        ("stop", "raise", vec!["raises https://fleet.example/over (500)"]),
    ] {
        let task = task(&explained, name);
        assert_eq!((task.kind.as_str(), task.notes.iter().map(String::as_str).collect()), (kind, notes), "{name}");
    }
}

#[test]
fn tasks_and_workflow_list_their_needs() {
    let explained = explained();
    assert_eq!(
        (explained.tags, explained.site.as_deref(), explained.interpreter),
        (vec!["gpu".to_owned()], Some("plant"), 3)
    );
    assert_eq!(explained.needs, ["http", "http:shop.example", "secret:api", "secret:db", "secret:idle", "shell"]);
    let needs = |name: &str| explained.tasks.iter().find(|task| task.name == name).map(|task| task.needs.join(" "));
    assert_eq!(needs("ask").as_deref(), Some("http http:shop.example secret:api"));
    assert_eq!(needs("store").as_deref(), Some("secret:db shell"));
    assert_eq!(needs("fetch").as_deref(), Some(""), "inner tasks have their own needs");
}
