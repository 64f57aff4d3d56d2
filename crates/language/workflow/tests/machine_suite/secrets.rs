//! Secrets: where they are allowed, and that the interpreter never receives one.

use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::{Authentication, Effect, HttpRequest};
use fleet_workflow::machine::secret::SecretEffect;
use serde_json::{Value, json};

use crate::machine_suite::driver::{Run, run, web, with_components};

const COMPONENTS: &str = "{secrets: [key, my-key], authentications: {shared: {digest: {use: key}}}}";

fn play(tasks: &str, input: &Value) -> Run {
    run(&with_components(tasks, COMPONENTS), input, web)
}

fn sealed(run: &Run) -> &SecretEffect {
    let found = run.commands.iter().find_map(|command| match command {
        Command::Start { effect: Effect::Secret(sealed), .. } => Some(&**sealed),
        _ => None,
    });
    found.unwrap_or_else(|| panic!("{:?}", run.commands))
}

fn fill(sealed: &SecretEffect) -> Effect {
    let key = json!({"username": "u", "password": "p", "port": 5});
    let text = json!("t");
    sealed.fill(|name| if name == "key" { Some(&key) } else { Some(&text) }).expect("both are known")
}

fn request(effect: Effect) -> HttpRequest {
    let Effect::Http(request) = effect else { panic!("{effect:?}") };
    request
}

#[test]
fn secrets_are_inserted_only_where_used() {
    let call = "- c:\n    call: http\n    with:\n      method: post\n      endpoint: 'https://h/a/${ $secrets[\"my-key\"] }/${ .n }?x=${ $secrets.key.port }'\n\
                \x20     headers: {X-Key: 'é${ $secrets.key.username }-${ $secrets.key.password }', X-Other: '${ .n }'}\n\
                \x20     query: {q: '${ $secrets[\"my-key\"] }'}\n      body: {whole: '${ $secrets.key }', port: '${ $secrets.key.port }', part: ['<${ $secrets.key.port }>']}";
    let run = play(call, &json!({"n": 1}));
    let sealed = sealed(&run);
    assert_eq!(sealed.names().into_iter().collect::<Vec<_>>(), ["key", "my-key"]);
    let told = request(sealed.effect.clone());
    assert_eq!((told.uri.public().as_str(), told.headers.public()[0].1.as_str()), ("https://h/a//1?x=", "é-"));
    let sent = request(fill(sealed));
    assert_eq!(sent.uri.expose().as_str(), "https://h/a/t/1?x=5");
    assert_eq!(
        *sent.headers.expose(),
        [("X-Key".to_owned(), "éu-p".to_owned()), ("X-Other".to_owned(), "1".to_owned())]
    );
    assert_eq!(*sent.query.expose(), [("q".to_owned(), "t".to_owned())]);
    let whole = json!({"username": "u", "password": "p", "port": 5});
    assert_eq!(*sent.body.expose(), Some(json!({"whole": whole, "port": 5, "part": ["<5>"]})));
    let unknown = sealed.fill(|_| None).unwrap_err();
    assert_eq!((unknown.status, unknown.type_uri.ends_with("/authorization")), (403, true));
}

#[test]
fn authentication_can_come_from_a_secret() {
    let call = |authentication: &str| {
        let uri = "'https://h/'";
        let call = format!(
            "- c:\n    call: http\n    with: {{method: get, endpoint: {{uri: {uri}, authentication: {authentication}}}}}"
        );
        request(fill(sealed(&play(&call, &json!({}))))).authentication.unwrap()
    };
    let Authentication::Basic { username, password } = call("{basic: {use: key}}") else { panic!("it is basic") };
    assert_eq!((username.expose().as_str(), password.expose().as_str()), ("u", "p"));
    let Authentication::Digest { username, password } = call("{use: shared}") else { panic!("it is digest") };
    assert_eq!((username.expose().as_str(), password.expose().as_str()), ("u", "p"));
    let Authentication::Bearer { token } = call("{bearer: {use: my-key}}") else { panic!("it is bearer") };
    assert_eq!(token.expose(), "t", "a text is the token");
}

#[test]
fn data_cannot_request_a_secret() {
    let call = "- c:\n    run: {shell: {command: x, stdin: '${ .text }', environment: {KEY: '${ $secrets.key.password }', DATA: '${ .text }'}}}";
    let marks: String = ('\u{e000}'..='\u{e010}').map(|mark| format!("{mark}[\"key\"]{mark}")).collect();
    let run = play(call, &json!({"text": marks}));
    let Effect::Process(process) = fill(sealed(&run)) else { panic!("a process") };
    assert_eq!(process.stdin.expose().as_deref(), Some(marks.as_str()));
    assert_eq!(*process.environment.expose(), [("KEY".to_owned(), "p".to_owned()), ("DATA".to_owned(), marks)]);
    let every: String = ('\u{e000}'..='\u{f8ff}').collect();
    assert_eq!(
        play(call, &json!({"text": every})).result().unwrap_err().status,
        500,
        "no character is left to mark with"
    );
}

#[test]
fn secrets_are_refused_in_hosts() {
    for uri in [
        "https://${ $secrets.key.host }/x",
        "https://a${ $secrets.key.host }",
        "https://u:${ $secrets.key.password }@h/",
    ] {
        let call = format!("- c:\n    call: http\n    with: {{method: get, endpoint: '{uri}'}}");
        let error = play(&call, &json!({})).result().unwrap_err();
        assert!(error.detail.as_deref().unwrap_or_default().contains("part of a host"), "{uri}: {error:?}");
    }
}

#[test]
fn body_members_may_be_named_like_addresses() {
    let call = "- c:\n    call: http\n    with: {method: post, endpoint: 'http://h/', body: {uri: '${ $secrets[\"my-key\"] }'}}";
    assert_eq!(*request(fill(sealed(&play(call, &json!({}))))).body.expose(), Some(json!({"uri": "t"})));
}

#[test]
fn expressions_cannot_compute_with_secrets() {
    let warnings = |task: &str| {
        let head = "document: {dsl: 1.0.3, namespace: n, name: w, version: 1.0.0}\nuse: {secrets: [key]}\ndo: [{a: ";
        fleet_workflow::parse(format!("{head}{task}}}]\n").as_bytes()).map(|parsed| parsed.warnings.len())
    };
    let with_header = |value: &str| {
        warnings(&format!("{{call: http, with: {{method: get, endpoint: 'http://h/', headers: {{X: '{value}'}}}}}}"))
    };
    assert_eq!(with_header("a ${ $secrets.key } b"), Ok(0));
    assert_eq!(with_header("${ $secrets.key | @base64 }"), Ok(1));
    assert_eq!(with_header("${ \"x\" + $secrets.key }"), Ok(1));
    assert_eq!(with_header("${ $secrets }"), Ok(1));
    assert_eq!(with_header("${ $secrets.other }").unwrap_err().len(), 1, "it is not in `use.secrets`");
    assert_eq!(warnings("{set: {x: '${ $secrets.key }'}}"), Ok(1));
    assert_eq!(warnings("{if: '$secrets.key == 1', set: {x: 1}}"), Ok(1));
    assert_eq!(warnings("{run: {shell: {command: 'echo ${ $secrets.key }'}}}"), Ok(1));
    assert_eq!(warnings("{run: {shell: {command: 'x', arguments: ['${ $secrets.key }']}}}"), Ok(0));
}
