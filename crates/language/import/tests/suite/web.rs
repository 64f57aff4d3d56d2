//! CasareRPA's nodes for OAuth and uploads. The server is scripted, and Python reads the requests.

use std::fs;

use fleet_workflow::machine::effect::{Authentication, Effect, HttpRequest};
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::{Value, json};

use crate::casare::{check, check_warnings, python, single};
use crate::driver::{self, Run};

const URL: &str = "https://login.example/oauth";
const TRICKY: &str = "a&b=c+ü %";

fn response(content: &Value) -> Outcome {
    Outcome::Ok(json!({"statusCode": 200, "headers": {}, "content": content}))
}

/// Runs one node. Returns the run and its last request.
fn request(node_type: &str, config: &Value, ports: &[&str], outcome: &Outcome) -> (Run, HttpRequest) {
    check_warnings(node_type, config, ports);
    let mut last = None;
    let run = driver::run_with(&single(node_type, config, ports), &json!({}), &[], |effect| {
        let Effect::Http(request) = effect else { return None };
        last = Some(request.clone());
        Some(outcome.clone())
    });
    let request = last.unwrap_or_else(|| panic!("no request: {run:?}"));
    (run, request)
}

fn form(request: &HttpRequest) -> Value {
    python("import urllib.parse\nresult = dict(urllib.parse.parse_qsl(data, True))", &json!(request.body.public()))
}

#[test]
#[ignore = "needs python3"]
fn token_exchange_sends_the_fields_of_its_grant() {
    for own in [
        json!({"grant_type": "client_credentials", "client_secret": TRICKY, "scope": "a b"}),
        json!({"grant_type": "refresh_token", "refresh_token": TRICKY}),
        json!({"grant_type": "password", "username": "ada", "password": TRICKY}),
        json!({"grant_type": "authorization_code", "code": "c", "code_verifier": "v", "redirect_uri": URL}),
    ] {
        let mut fields = own;
        fields["client_id"] = "app".into();
        let mut config = fields.clone();
        config["token_url"] = URL.into();
        let ports = ["access_token", "refresh_token", "token_type", "expires_in"];
        let outcome = response(&json!({"access_token": "t", "expires_in": 60}));
        let (run, request) = request("OAuth2TokenExchangeNode", &config, &ports, &outcome);
        assert_eq!((request.method.as_str(), form(&request)), ("POST", fields));
        let expected = json!({"access_token": "t", "refresh_token": "", "token_type": "Bearer", "expires_in": 60});
        assert_eq!(run.output(), expected);
    }
}

#[test]
fn response_without_a_token_fails_the_exchange() {
    let config = json!({"token_url": URL, "client_id": "app", "code": "c"});
    for (content, cause) in [
        (json!({"error": "invalid_grant"}), ": invalid_grant"),
        (json!("<html>"), "`access_token`"),
        (json!({"access_token": null}), "`access_token`"),
        (json!({"access_token": ""}), "`access_token`"),
    ] {
        let (run, _) = request("OAuth2TokenExchangeNode", &config, &[], &response(&content));
        assert!(run.error().contains(cause), "{run:?}");
    }
}

#[test]
fn client_secret_from_the_environment_stays_a_secret() {
    let config = json!({"token_url": URL, "client_id": "app", "client_secret": "{{env.APP_KEY}}", "code": "c"});
    let file = single("OAuth2TokenExchangeNode", &config, &[]);
    assert_eq!(driver::compile(&file).workflow().components.secrets, ["app-key"]);
    let config =
        json!({"token_url": URL, "client_id": "app", "grant_type": "refresh_token", "refresh_token": "{{env.R}}"});
    check(&json!([["OAuth2TokenExchangeNode", config, "cannot be a secret"]]));
}

#[test]
#[ignore = "needs python3"]
fn token_validation_logs_in_as_the_client() {
    let config = json!({"introspection_url": URL, "token": TRICKY, "client_id": "app", "client_secret": "s"});
    let outcome = response(&json!({"active": false, "exp": 7}));
    let (run, request) = request("OAuth2TokenValidateNode", &config, &["active", "expires_at", "scope"], &outcome);
    assert_eq!(run.output(), json!({"active": false, "expires_at": 7, "scope": ""}));
    assert_eq!(form(&request), json!({"token": TRICKY}));
    let Some(Authentication::Basic { username, password }) = request.authentication else { panic!("{request:?}") };
    assert_eq!([username.public(), password.public()], ["app", "s"]);
}

#[test]
#[ignore = "needs python3"]
fn authorization_url_has_the_challenge_of_its_verifier() {
    let config = json!({"auth_url": format!("{URL}?p=1"), "client_id": TRICKY, "extra_params": {"prompt": "login"}});
    let file = single("OAuth2AuthorizeNode", &config, &["auth_url", "state", "code_verifier"]);
    let [output, other] = [(); 2].map(|()| driver::run(&file, &json!({})).output());
    assert!(output["state"] != other["state"] && output["code_verifier"] != other["code_verifier"], "{output}");
    let judge = "import base64, hashlib, urllib.parse
result = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(data['auth_url']).query, True))
digest = hashlib.sha256(data['code_verifier'].encode()).digest()
assert base64.urlsafe_b64decode(result.pop('code_challenge') + '=') == digest";
    let expected = json!({
        "p": "1", "client_id": TRICKY, "response_type": "code", "redirect_uri": "http://localhost:8080/callback",
        "state": output["state"], "code_challenge_method": "S256", "prompt": "login",
    });
    assert_eq!(python(judge, &output), expected);
}

const READ_FORM: &str = "import email, email.policy
head = ('Content-Type: ' + data['type'] + '\\r\\n\\r\\n').encode()
form = email.message_from_bytes(head + open(data['path'], 'rb').read(), policy=email.policy.HTTP)
assert not form.defects
result = [[part.get_param('name', header='content-disposition'), part.get_filename(), part.get_content_type(),
    list(part.get_payload(decode=True))] for part in form.iter_parts()]";

#[test]
#[ignore = "needs python3"]
fn upload_sends_the_bytes_and_removes_its_temporary_file() {
    let folder = tempfile::tempdir().expect("a folder");
    let lost = Outcome::Err(ErrorObject::standard("communication", 503, "No response", "refused"));
    for (size, name, outcome) in [
        (0, "a.pdf", response(&json!("ok"))),
        (1, "ab.pdf", response(&json!("ok"))),
        (2, "abc.pdf", response(&json!("ok"))),
        (257, "ü.pdf", lost),
    ] {
        let (path, bytes) = (folder.path().join(name), (0..=255).rev().cycle().take(size).collect::<Vec<u8>>());
        fs::write(&path, &bytes).expect("a file");
        let config = json!({"url": URL, "file_path": path, "field_name": "scan", "extra_fields": {"n": 7}});
        let mut sent = None;
        let run =
            driver::run_with(&single("HttpUploadFileNode", &config, &["response_body"]), &json!({}), &[], |effect| {
                let Effect::Http(request) = effect else { return None };
                let (path, headers) = (request.files.send.clone()?, request.headers.public());
                sent = Some((python(READ_FORM, &json!({"type": headers[0].1, "path": path})), path));
                Some(outcome.clone())
            });
        let (parts, temporary) = sent.unwrap_or_else(|| panic!("no request: {run:?}"));
        assert_eq!(parts, json!([["scan", name, "application/pdf", bytes], ["n", null, "text/plain", b"7"]]));
        assert!(!fs::exists(temporary).expect("a readable folder"));
        match outcome {
            Outcome::Ok(_) => assert_eq!(run.output(), json!({"response_body": "ok"})),
            Outcome::Err(_) => assert_eq!(run.error(), "ConnectionError: refused"),
        }
    }
}

#[test]
#[ignore = "needs python3"]
fn required_value_that_turns_out_empty_fails_its_node() {
    check(&json!([
        ["OAuth2AuthorizeNode", {"auth_url": URL, "client_id": "{{unset}}"}, "`client_id` is empty"],
        ["OAuth2AuthorizeNode", {"auth_url": "{{unset}}", "client_id": "app"}, "`auth_url` is empty"],
        ["OAuth2TokenExchangeNode", {"token_url": URL, "client_id": "app", "code": "{{unset}}"}, "`code` is empty"],
        ["OAuth2TokenValidateNode", {"introspection_url": URL, "token": "{{unset}}"}, "`token` is empty"],
        ["CookieManagementNode", {"operation": "delete", "cookie_name": "{{unset}}"}, "`cookie_name` is empty"],
        ["CookieManagementNode", {"operation": "set", "cookie_name": "{{unset}}"}, "`cookie_name` is empty"],
    ]));
}
