//! Token requests.

use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::{Authentication, Effect, TokenRequest, TokenSource};
use serde_json::{Value, json};

use crate::machine_suite::driver::{run, web, with_components};

fn request(policy: &str) -> TokenRequest {
    let call = format!(
        "- c:\n    call: http\n    with: {{method: get, endpoint: {{uri: 'http://h/', authentication: {policy}}}}}"
    );
    let run = run(&with_components(&call, "{}"), &json!({"realm": "r", "user": "u"}), web);
    let Some(Command::Start { effect: Effect::Http(request), .. }) = run.commands.first() else { panic!("{policy}") };
    let Some(Authentication::Token(token)) = &request.authentication else { panic!("{request:?}") };
    (**token).clone()
}

fn fields(request: &TokenRequest) -> Vec<String> {
    request.fields.expose().iter().map(|(name, value)| format!("{name}={value}")).collect()
}

#[test]
fn each_grant_sends_its_own_fields() {
    let plain = request(
        "{oauth2: {authority: 'https://a/{realm}/', client: {id: i, secret: s}, scopes: [x, y], audiences: [b, c]}}",
    );
    assert_eq!(plain.source, TokenSource::Endpoint("https://a/r/oauth2/token".to_owned()));
    let expected =
        ["grant_type=client_credentials", "client_id=i", "client_secret=s", "audience=b", "audience=c", "scope=x y"];
    assert_eq!(fields(&plain), expected);
    assert!(!plain.is_json && plain.client.public().is_none());
    let password = request(
        "{oauth2: {authority: 'https://a', grant: password, username: '${ .user }', password: p, request: {encoding: application/json}, \
         client: {id: i, secret: s, authentication: client_secret_basic}, endpoints: {token: 'https://b/token'}, issuers: [n]}}",
    );
    assert_eq!(password.source, TokenSource::Endpoint("https://b/token".to_owned()));
    assert_eq!(fields(&password), ["grant_type=password", "username=u", "password=p"]);
    assert_eq!((password.is_json, password.client), (true, Some(("i".to_owned(), "s".to_owned())).into()));
    assert_eq!(*password.issuers.public(), ["n"]);
    let refresh = request(
        "{oidc: {authority: 'https://a/', grant: refresh_token, subject: {token: t, type: x}, client: {id: i, authentication: none}}}",
    );
    assert_eq!(refresh.source, TokenSource::Authority("https://a".to_owned()));
    assert_eq!(fields(&refresh), ["grant_type=refresh_token", "client_id=i", "refresh_token=t"]);
    let exchange = request(
        "{oidc: {authority: 'https://a', grant: 'urn:ietf:params:oauth:grant-type:token-exchange', subject: {token: t, type: x}, \
         actor: {token: u, type: y}, client: {assertion: j, authentication: private_key_jwt}}}",
    );
    let expected = [
        "grant_type=urn:ietf:params:oauth:grant-type:token-exchange",
        "client_assertion=j",
        "client_assertion_type=urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
        "subject_token=t",
        "subject_token_type=x",
        "actor_token=u",
        "actor_token_type=y",
    ];
    assert_eq!(fields(&exchange), expected);
}

#[test]
fn only_credentials_in_secret_settings_are_confidential() {
    let call = "- c:\n    call: http\n    with: {method: get, endpoint: {uri: 'http://h/', authentication: {oauth2: {use: shop}}}}";
    let run = run(&with_components(call, "{secrets: [shop]}"), &json!({}), web);
    let Some(Command::Start { effect: Effect::Secret(sealed), .. }) = run.commands.first() else { panic!("a secret") };
    let settled = |secret: &Value| {
        let Ok(Effect::Http(request)) = sealed.fill(|_| Some(secret)) else { panic!("a call") };
        let Some(Authentication::Token(token)) = request.authentication else { panic!("a token") };
        token.settled().map(std::borrow::Cow::into_owned).map_err(|error| error.to_string())
    };
    let settings = json!({"authority": "https://a", "client": {"id": "i", "secret": "${ s }"}, "scopes": ["read"]});
    let in_yaml = json!("authority: https://a\nclient: {id: i, secret: '${ s }'}\nscopes: [read]\n");
    for secret in [settings, in_yaml] {
        let token = settled(&secret).unwrap();
        assert_eq!(token.source, TokenSource::Endpoint("https://a/oauth2/token".to_owned()));
        assert_eq!(
            fields(&token),
            ["grant_type=client_credentials", "client_id=i", "client_secret=${ s }", "scope=read"]
        );
        assert_eq!(sealed.confidential(|_| Some(&secret)), [json!("${ s }")]);
    }
    for broken in [
        json!("client: {secret: !hunter2 x"),
        json!({"scopes": "hunter2"}),
        json!("hunter2"),
        json!({"use": "hunter2"}),
    ] {
        let why = settled(&broken).unwrap_err();
        assert!(!why.contains("hunter2"), "{why}");
        assert_eq!(sealed.confidential(|_| Some(&broken)), [broken]);
    }
}
