//! The parts of secrets that a robot masks in the result of an effect.

use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::Effect;
use serde_json::{Value, json};

use crate::machine_suite::driver::{run, web, with_components};

/// The masked parts of `secrets` for a call with these keys in `with`, which is completed by `endpoint` if it has none.
fn masked(with: &str, secrets: &Value) -> Vec<Value> {
    let secrets = secrets.as_object().expect("secrets by name");
    let endpoint = if with.contains("endpoint") { "" } else { "endpoint: 'http://h/', " };
    let call = format!("- c: {{call: http, with: {{method: post, {endpoint}{with}}}}}");
    let components = json!({"secrets": secrets.keys().collect::<Vec<_>>()}).to_string();
    let run = run(&with_components(&call, &components), &json!({}), web);
    let Some(Command::Start { effect: Effect::Secret(sealed), .. }) = run.commands.first() else { panic!("a secret") };
    sealed.confidential(|name| secrets.get(name))
}

fn basic(settings: &str) -> String {
    format!("endpoint: {{uri: 'http://h/', authentication: {{basic: {settings}}}}}")
}

#[test]
fn unused_members_user_names_and_ports_are_not_masked() {
    let db = json!({"db": {"username": "billing", "password": "Zx81-long-pass", "port": 5432, "host": "db.example"}});
    assert_eq!(masked("body: '${ $secrets.db.password }'", &db), ["Zx81-long-pass"]);
    assert_eq!(masked(&basic("{use: db}"), &db), ["Zx81-long-pass"]);
    assert_eq!(masked("body: '${ $secrets.db.username }:${ $secrets.db.port }'", &db), [""; 0]);
    assert_eq!(masked("body: '${ $secrets.db }'", &db), ["Zx81-long-pass", "db.example"]);
    let apart = json!({"account": "billing", "word": "Zx81-long-pass"});
    let login = "{username: '${ $secrets.account }', password: '${ $secrets.word }'}";
    assert_eq!(masked(&basic(login), &apart), ["Zx81-long-pass"]);
    assert_eq!(masked(&format!("body: {login}"), &apart), ["Zx81-long-pass"]);
}

#[test]
fn only_whole_words_name_a_user_or_a_port() {
    let names = json!({"all": {"dbUser": "a", "user_name": "b", "SMTP_PORT": "587", "userName": "c"}});
    assert_eq!(masked("body: '${ $secrets.all }'", &names), [""; 0]);
    let others = json!({"all": {"passport": 12_345, "user-token": "t", "port": "key", "user": {"pin": 1234}}});
    assert_eq!(masked("body: '${ $secrets.all }'", &others), [json!(12_345), json!("t"), json!("key"), json!(1234)]);
}

#[test]
fn key_in_the_place_of_a_user_name_is_masked() {
    let inline = basic("{username: '${ $secrets.key }', password: x}");
    assert_eq!(masked(&inline, &json!({"key": "live-key"})), ["live-key"]);
    assert_eq!(
        masked(&basic("{use: api}"), &json!({"api": {"username": "live-key", "password": ""}})),
        ["live-key", ""]
    );
}

#[test]
fn credential_that_is_named_after_its_user_is_masked() {
    let secrets = json!({"ftp-user": "Zx81-long-pass", "filler": "x"});
    let sent = "'${ $secrets[\"ftp-user\"] }'";
    for with in [
        format!("body: {{password: {sent}}}"),
        format!("headers: {{Authorization: {sent}}}"),
        basic(&format!("{{username: ann, password: {sent}}}")),
        basic(&format!("{{username: {sent}, password: x}}")),
        basic(&format!("{{username: {sent}, password: '${{ $secrets.filler }}'}}")),
    ] {
        assert!(masked(&with, &secrets).contains(&json!("Zx81-long-pass")), "{with}");
    }
}
