//! `call: http` against a small local server.

mod apache;
mod oauth;
mod provider;
mod responses;
mod server;
mod transfers;

use std::sync::Arc;
use std::time::Duration;

use fleet_core::upload::Upload;
use fleet_core::{BootInstant, Clock, Digest, JobId, SystemClock};
use fleet_effects::{EffectContext, EffectReport, Effects, Interruption, Lease, Options, SecretVariables};
use fleet_workflow::machine::INTERPRETER_VERSION;
use fleet_workflow::machine::effect::{
    Authentication, Effect, HttpOutput, HttpRequest, ProcessRequest, ProcessReturn, Program, ResourcePart,
    ResourceRequest, ScriptLanguage, ScriptSource, TokenRequest, TokenSource,
};
use fleet_workflow::machine::event::{ErrorObject, Outcome, ProcessWarning};
use fleet_workflow::machine::secret::{SecretEffect, SecretPlace};
use serde_json::{Value, json};
use server::Server;

use crate::calls::fixture;
use crate::closed_port::ClosedPort;
use tokio::sync::watch;

fn request(method: &str, uri: String) -> HttpRequest {
    HttpRequest {
        method: method.to_owned(),
        uri: uri.into(),
        headers: Vec::new().into(),
        query: Vec::new().into(),
        body: None.into(),
        output: HttpOutput::Content,
        redirect: false,
        authentication: None,
        files: Default::default(),
    }
}

fn context() -> (watch::Sender<bool>, EffectContext) {
    let (cancel, cancelled) = watch::channel(false);
    (cancel, EffectContext { interpreter: INTERPRETER_VERSION, cancelled, ..fixture::context() })
}

fn options(allowed_hosts: &[&str]) -> Options {
    let allowed_hosts = allowed_hosts.iter().map(|host| (*host).to_owned()).collect();
    Options { allowed: Effect::CAPABILITIES.map(str::to_owned).into(), allowed_hosts, ..Options::default() }
}

fn effects(options: Options) -> Effects {
    Effects::new(options).expect("a client")
}

async fn run(request: HttpRequest) -> EffectReport {
    effects(options(&["*"])).run(context().1, &Effect::Http(request)).await
}

async fn ok(request: HttpRequest) -> Value {
    match run(request).await.outcome {
        Ok(Outcome::Ok(value)) => value,
        other => panic!("{other:?}"),
    }
}

async fn error(request: HttpRequest) -> ErrorObject {
    match run(request).await.outcome {
        Ok(Outcome::Err(error)) => error,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn request_arrives_complete() {
    let server = Server::start().await;
    let seen = ok(HttpRequest {
        headers: vec![("X-Custom".to_owned(), "a".to_owned()), ("x-custom".to_owned(), "b".to_owned())].into(),
        query: vec![("q".to_owned(), "a b&c".to_owned())].into(),
        body: Some(json!({"n": 1.0, "z": null})).into(),
        ..request("PATCH", server.uri("/echo?first=1"))
    })
    .await;
    assert_eq!(seen["method"], "PATCH");
    assert_eq!(seen["uri"], "/echo?first=1&q=a+b%26c");
    assert_eq!(seen["headers"]["x-custom"], "a, b");
    assert_eq!(seen["headers"]["content-type"], "application/json");
    assert_eq!(seen["headers"]["idempotency-key"], "ef51dad8-0455-815e-8196-c494878db0d9");
    assert_eq!(seen["body"], r#"{"n":1.0,"z":null}"#);
    let text = ok(HttpRequest { body: Some(json!("plain")).into(), ..request("POST", server.uri("/echo")) }).await;
    assert_eq!(
        (&text["body"], &text["headers"]["content-type"]),
        (&json!("plain"), &json!("text/plain; charset=utf-8"))
    );
    let own = HttpRequest {
        headers: vec![("Idempotency-Key".to_owned(), "mine".to_owned())].into(),
        ..request("GET", server.uri("/echo"))
    };
    assert_eq!(ok(own).await["headers"]["idempotency-key"], "mine");
}

#[tokio::test]
async fn reference_of_an_upload_in_a_body_has_a_warning() {
    let server = Server::start().await;
    let upload = Upload { job: JobId::generate(), digest: Digest::of(b"a"), size: 1, name: "a.txt".to_owned() };
    let post = |scan: &str| HttpRequest {
        body: Some(json!({"scans": [scan]})).into(),
        ..request("POST", server.uri("/echo"))
    };

    assert_eq!(run(post(&upload.to_string())).await.warnings, [ProcessWarning::UnsentUpload]);
    assert!(run(post("upload: done")).await.warnings.is_empty());
}

#[tokio::test]
async fn output_has_the_requested_shape() {
    let server = Server::start().await;
    let shaped = |path: &str, output| HttpRequest { output, ..request("GET", server.uri(path)) };
    assert_eq!(ok(shaped("/json", HttpOutput::Content)).await, json!({"a": [1, 2]}));
    assert_eq!(ok(shaped("/text", HttpOutput::Content)).await, json!("{\"a\": not json}"));
    assert_eq!(ok(shaped("/empty", HttpOutput::Content)).await, json!(null));
    assert_eq!(ok(shaped("/bytes", HttpOutput::Raw)).await, json!("AP+A"));
    let whole = ok(shaped("/json?x=1", HttpOutput::Response)).await;
    assert_eq!(whole["request"]["method"], "GET");
    assert_eq!(whole["request"]["uri"], server.uri("/json?x=1"));
    assert!(whole["request"]["headers"]["idempotency-key"].is_string());
    assert_eq!((&whole["statusCode"], &whole["content"]), (&json!(200), &json!({"a": [1, 2]})));
    assert_eq!(whole["headers"]["content-type"], "application/json");
    let secret = HttpRequest {
        authentication: Some(Authentication::Bearer { token: "secret".to_owned().into() }),
        ..shaped("/json", HttpOutput::Response)
    };
    assert!(!ok(secret).await.to_string().contains("secret"), "the result contains no credentials");
}

#[tokio::test]
async fn redirects_are_followed_only_on_request() {
    let server = Server::start().await;
    let refused = error(request("GET", server.uri("/redirect"))).await;
    assert_eq!((refused.status, refused.type_uri.ends_with("/communication")), (302, true));
    let followed = HttpRequest { redirect: true, ..request("GET", server.uri("/redirect")) };
    assert_eq!(ok(followed).await, json!({"a": [1, 2]}));
    let unchanged = HttpRequest { redirect: true, ..request("GET", server.uri("/status/304")) };
    assert_eq!(ok(unchanged).await, json!(null));
    let endless = HttpRequest { redirect: true, ..request("GET", server.uri("/loop")) };
    assert_eq!(error(endless).await.status, 500);
}

#[tokio::test]
async fn error_status_and_lost_connection_fail_the_call() {
    let server = Server::start().await;
    for status in [400, 401, 403, 404, 409, 500, 503] {
        let failure = error(request("GET", server.uri(&format!("/status/{status}")))).await;
        assert_eq!((failure.status, failure.type_uri.ends_with("/communication")), (status, true));
    }
    let closed = ClosedPort::new();
    let failure = error(request("GET", format!("http://user:secret@{}/x?key=secret", closed.address()))).await;
    assert_eq!((failure.status, failure.title.as_deref()), (500, Some("connection failed")));
    assert!(!failure.detail.expect("a detail").contains("secret"));
    let broken = error(request("GET", server.uri("/cut"))).await;
    assert_eq!((broken.status, broken.type_uri.ends_with("/communication")), (500, true));
}

#[tokio::test]
async fn each_authentication_scheme_is_accepted() {
    let server = Server::start().await;
    let (username, password) = ("Mufasa".to_owned(), "Circle of Life".to_owned());
    let with = |path: &str, authentication| HttpRequest {
        authentication: Some(authentication),
        body: Some(json!([1])).into(),
        ..request("POST", server.uri(path))
    };
    let basic = Authentication::Basic { username: username.clone().into(), password: password.clone().into() };
    assert_eq!(ok(with("/mufasa", basic.clone())).await, json!(true));
    let echoed = ok(with("/echo", basic)).await;
    assert_eq!(echoed["headers"]["authorization"], "Basic ***", "the encoded credentials are masked");
    let bearer = Authentication::Bearer { token: "t0k3n".to_owned().into() };
    assert_eq!(ok(with("/echo", bearer)).await["headers"]["authorization"], "Bearer t0k3n");
    let digest = Authentication::Digest { username: username.clone().into(), password: password.into() };
    let seen = ok(with("/digest?a=1", digest)).await;
    assert_eq!(seen["body"], "[1]", "the body is sent again");
    let wrong = Authentication::Digest { username: username.into(), password: "wrong".to_owned().into() };
    assert_eq!(error(with("/digest?a=1", wrong)).await.status, 401);
}

#[tokio::test]
async fn digest_challenge_is_answered_after_redirects() {
    let server = Server::start().await;
    let digest = |password: &str| Authentication::Digest {
        username: "Mufasa".to_owned().into(),
        password: password.to_owned().into(),
    };
    let with = |path: &str, password: &str| HttpRequest {
        authentication: Some(digest(password)),
        body: Some(json!([1])).into(),
        redirect: true,
        ..request("POST", server.uri(path))
    };
    let password = "Circle of Life";
    let kept = ok(with("/to-digest/307", password)).await;
    assert_eq!((&kept["method"], &kept["uri"], &kept["body"]), (&json!("POST"), &json!("/digest?a=2"), &json!("[1]")));
    let changed = ok(with("/to-digest/303", password)).await;
    assert_eq!((&changed["method"], &changed["body"]), (&json!("GET"), &json!("")));
    assert_eq!(ok(with("/digest/stale", password)).await["method"], "POST", "only the nonce had expired");
    let before = server.requests();
    assert_eq!(error(with("/digest/stale", "wrong")).await.status, 401);
    assert_eq!(server.requests(), before + 3, "the wrong password is not repeated");
    let before = server.requests();
    assert_eq!(error(with("/to-other-digest", password)).await.status, 401);
    assert_eq!(server.requests(), before + 2, "another host gets no credentials");
    let unfollowed = HttpRequest { redirect: false, ..with("/to-digest/307", password) };
    assert_eq!(error(unfollowed).await.status, 307);
    assert_eq!(error(with("/loop", password)).await.title.as_deref(), Some("no response"));
}

#[tokio::test]
async fn response_beyond_the_limit_is_rejected_while_reading() {
    let server = Server::start().await;
    let endless = error(request("GET", server.uri("/endless"))).await;
    assert_eq!(endless.title.as_deref(), Some("response too large"));
    let fits = ok(request("GET", server.uri("/large/32000000"))).await;
    assert_eq!(fits.as_str().map(str::len), Some(32_000_000));
    // Base64 makes it larger than a result may be.
    let grown = HttpRequest { output: HttpOutput::Raw, ..request("GET", server.uri("/large/26000000")) };
    assert_eq!(error(grown).await.title.as_deref(), Some("result too large"));
}

#[tokio::test]
async fn timeout_deadline_cancel_and_lease_end_a_call() {
    let server = Server::start().await;
    let hang = Effect::Http(request("GET", server.uri("/hang")));
    let effects = effects(Options { http_timeout: Duration::from_millis(200), ..options(&["127.0.0.1"]) });

    let Ok(Outcome::Err(late)) = effects.run(context().1, &hang).await.outcome else {
        panic!("the server does not respond")
    };
    assert_eq!((late.status, late.type_uri.ends_with("/timeout")), (408, true));
    let deadline = Some(SystemClock.now().saturating_add(Duration::from_millis(50)));
    let own = EffectContext { deadline, ..context().1 };
    assert!(matches!(effects.run(own, &hang).await.outcome, Ok(Outcome::Err(error)) if error.status == 408));

    let (cancel, cancelled) = context();
    let patient = self::effects(options(&["127.0.0.1"]));
    let (report, ()) = tokio::join!(patient.run(cancelled, &hang), async {
        server.request_seen("/hang").await;
        cancel.send_replace(true);
    });
    assert_eq!(report.outcome, Err(Interruption::Cancelled));

    let (_keeper, lease) = Lease::until(SystemClock.boot_now().saturating_add(Duration::from_millis(100)));
    let report = patient.run(EffectContext { lease, ..context().1 }, &hang).await;
    assert_eq!(report.outcome, Err(Interruption::LeaseEnded));

    let before = server.requests();
    let ended = EffectContext { lease: Lease::until(BootInstant::default()).1, ..context().1 };
    assert_eq!(patient.run(ended, &hang).await.outcome, Err(Interruption::LeaseEnded));
    assert_eq!(server.requests(), before, "nothing is sent after the lease");
}

/// Without a lease or after a cancel, the report has no refusal: so the effect did not even check its host.
#[tokio::test]
async fn nothing_starts_without_a_lease_or_after_a_cancel() {
    let server = Server::start().await;
    let source = ScriptSource::Uri { uri: server.uri("/text").into(), authentication: None };
    let script = ProcessRequest {
        program: Program::Script { language: ScriptLanguage::Python, source },
        arguments: Vec::new().into(),
        stdin: None.into(),
        environment: Vec::new().into(),
        returns: ProcessReturn::All,
        awaits: true,
        encoding: Default::default(),
    };
    for effect in [Effect::Http(request("GET", server.uri("/json"))), Effect::Process(script)] {
        refusal(&["good.example"], &effect).await;
        let ended = EffectContext { lease: Lease::until(BootInstant::default()).1, ..context().1 };
        let report = effects(options(&["good.example"])).run(ended, &effect).await;
        assert_eq!(report.outcome, Err(Interruption::LeaseEnded));
        let (cancel, cancelled) = context();
        cancel.send_replace(true);
        let report = effects(options(&["good.example"])).run(cancelled, &effect).await;
        assert_eq!(report.outcome, Err(Interruption::Cancelled));
    }
}

#[tokio::test]
async fn connections_are_reused() {
    let server = Server::start().await;
    let effects = effects(options(&["127.0.0.1"]));
    for _ in 0..5 {
        let report = effects.run(context().1, &Effect::Http(request("GET", server.uri("/json")))).await;
        assert_eq!(report.outcome, Ok(Outcome::Ok(json!({"a": [1, 2]}))));
    }
    assert_eq!(server.connections(), 1);
}

#[tokio::test]
async fn connection_that_a_server_may_be_closing_is_not_reused() {
    let server = Server::start().await;
    let effects = effects(options(&["127.0.0.1"]));

    // The age of the connection is the condition. Gunicorn closes it after two seconds.
    for pause_s in [0, 2] {
        tokio::time::sleep(Duration::from_secs(pause_s)).await;
        let report = effects.run(context().1, &Effect::Http(request("GET", server.uri("/json")))).await;
        assert_eq!(report.outcome, Ok(Outcome::Ok(json!({"a": [1, 2]}))));
    }
    assert_eq!(server.connections(), 2);
}

/// The error of `effect`, which must be a refusal, if only `allowed_hosts` are allowed.
async fn refusal(allowed_hosts: &[&str], effect: &Effect) -> ErrorObject {
    match effects(options(allowed_hosts)).run(context().1, effect).await.outcome {
        Ok(Outcome::Err(error)) if error.type_uri.ends_with("/authorization") && error.status == 403 => error,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn request_to_a_forbidden_host_is_not_sent() {
    let server = Server::start().await;
    let address = server.uri("").replace("http://", "");
    // The allowed name is this server too, so that no misread address leads to another one.
    let allowed = address.replace("127.0.0.1", "localhost");
    for uri in [
        format!("http://{address}/json"),
        format!("http:{address}/json"),
        format!("http://{address}\\@{allowed}/json"),
        format!("http://{allowed}@{address}/json"),
        format!("http://{address}#@{allowed}/json"),
    ] {
        let error = refusal(&["localhost"], &Effect::Http(request("GET", uri))).await;
        let detail = error.detail.expect("a detail");
        assert!(detail.contains("may not call 127.0.0.1") && detail.contains("robot.allow.http"), "{detail}");
    }
    refusal(&[], &Effect::Http(request("GET", server.uri("/json")))).await;
    assert_eq!(server.connections(), 0);
}

#[tokio::test]
async fn redirect_to_a_forbidden_host_is_not_followed() {
    let server = Server::start().await;
    let away = Effect::Http(HttpRequest { redirect: true, ..request("GET", server.uri("/away")) });
    let both = effects(options(&["127.0.0.1", "localhost"])).run(context().1, &away).await;
    assert_eq!(both.outcome, Ok(Outcome::Ok(json!({"a": [1, 2]}))));
    let before = server.requests();
    let error = refusal(&["127.0.0.1"], &away).await;
    assert!(error.detail.expect("a detail").contains("may not call localhost"));
    assert_eq!(server.requests(), before + 1, "only the first request is sent");
}

#[tokio::test]
async fn script_from_a_forbidden_host_is_not_fetched() {
    let server = Server::start().await;
    let script = |path: &str| {
        let source = ScriptSource::Uri { uri: server.uri(path).into(), authentication: None };
        Effect::Process(ProcessRequest {
            program: Program::Script { language: ScriptLanguage::Python, source },
            arguments: Vec::new().into(),
            stdin: None.into(),
            environment: Vec::new().into(),
            returns: ProcessReturn::All,
            awaits: true,
            encoding: Default::default(),
        })
    };
    refusal(&["good.example"], &script("/text")).await;
    assert_eq!(server.connections(), 0);
    refusal(&["127.0.0.1"], &script("/away")).await;
    assert_eq!(server.requests(), 1, "only the first request is sent");
}

#[tokio::test]
async fn nearby_file_needs_the_exact_name_of_its_host() {
    let server = Server::start().await;
    let part = ResourcePart::OpenApiOperation { id: "read".to_owned() };
    let file = |path: &str| {
        Effect::Resource(ResourceRequest { uri: server.uri(path).into(), authentication: None, part: part.clone() })
    };
    let error = refusal(&["*"], &file("/api")).await;
    assert!(error.detail.expect("a detail").contains("may not read files from 127.0.0.1"));
    assert_eq!(server.connections(), 0);
    let read = effects(options(&["127.0.0.1"])).run(context().1, &file("/api")).await;
    let Ok(Outcome::Ok(operation)) = read.outcome else { panic!("{read:?}") };
    assert_eq!(operation["uri"], server.uri("/json"));
    let away = refusal(&["*", "127.0.0.1"], &file("/away")).await;
    assert!(away.detail.expect("a detail").contains("may not read files from localhost"), "its address is checked");
    let anywhere = Options { nearby_files: true, ..options(&["*"]) };
    assert!(matches!(effects(anywhere).run(context().1, &file("/api")).await.outcome, Ok(Outcome::Ok(_))));
}

#[tokio::test]
async fn secrets_are_sent_and_masked_in_the_result() {
    let server = Server::start().await;
    let public = HttpRequest {
        headers: vec![("X-Key".to_owned(), "a-".to_owned())].into(),
        output: HttpOutput::Response,
        ..request("GET", server.uri("/echo?key="))
    };
    let place =
        |pointer: &str, at: usize| SecretPlace { pointer: pointer.to_owned(), at, keys: vec!["db-key".to_owned()] };
    let secrets = vec![place("/Http/uri", public.uri.public().len()), place("/Http/headers/0/1", 2)];
    let effect = Effect::Secret(Box::new(SecretEffect { effect: Effect::Http(public), secrets, connection: None }));
    let variables = SecretVariables::among([("FLEET_SECRET_DB_KEY".into(), "hunter2".into())]);
    let with = |capability: &str| {
        let mut options = Options { secrets: vec![Arc::new(variables.clone())], ..options(&["*"]) };
        options.allowed.insert(capability.to_owned());
        effects(options)
    };
    let report = with("secret:db-key").run(context().1, &effect).await;
    assert!(!format!("{report:?}").contains("hunter2"), "{report:?}");
    let Ok(Outcome::Ok(result)) = report.outcome else { panic!("{report:?}") };
    assert_eq!(result["request"]["headers"]["x-key"], "a-", "the request in the result has no secret");
    assert_eq!(result["request"]["uri"], server.uri("/echo?key="));
    assert_eq!(result["content"]["headers"]["x-key"], "a-***", "the server received the secret and repeated it");
    assert_eq!(result["content"]["uri"], "/echo?key=***");
    for other in ["secret:db", "secret"] {
        let Ok(Outcome::Err(error)) = with(other).run(context().1, &effect).await.outcome else { panic!("{other}") };
        assert!(error.detail.expect("a detail").contains("robot.allow.secrets"), "{other}");
    }
    assert_eq!(server.requests(), 1);
}

/// Effects that may use the secret `key` and read local files.
fn with_key(value: &str) -> Effects {
    let variables = SecretVariables::among([("FLEET_SECRET_KEY".into(), value.into())]);
    let mut options = Options { secrets: vec![Arc::new(variables)], nearby_files: true, ..options(&["*"]) };
    options.allowed.insert("secret:key".to_owned());
    effects(options)
}

#[tokio::test]
async fn error_of_a_file_shows_its_address_without_secrets() {
    let server = Server::start().await;
    let (uri, part) = (server.uri("/none/"), ResourcePart::OpenApiOperation { id: "read".to_owned() });
    let place = SecretPlace { pointer: "/Resource/uri".to_owned(), at: uri.len(), keys: vec!["key".to_owned()] };
    let effect = Effect::Resource(ResourceRequest { uri: uri.clone().into(), authentication: None, part });
    let effect = Effect::Secret(Box::new(SecretEffect { effect, secrets: vec![place], connection: None }));
    let Ok(Outcome::Err(error)) = with_key("hunter 2").run(context().1, &effect).await.outcome else { panic!("none") };
    assert_eq!(error.detail, Some(format!("GET {uri} returned 404 Not Found")), "without the secret in any encoding");
}

#[tokio::test]
async fn redirect_sends_no_secret_to_another_host() {
    let server = Server::start().await;
    let effects = with_key("hunter2");
    let call = async |path: &str, pointer: &str| {
        let request = HttpRequest {
            headers: vec![("X-Key".to_owned(), String::new())].into(),
            body: Some(json!("")).into(),
            redirect: true,
            ..request("POST", server.uri(path))
        };
        let place = SecretPlace { pointer: pointer.to_owned(), at: 0, keys: vec!["key".to_owned()] };
        let effect = SecretEffect { effect: Effect::Http(request), secrets: vec![place], connection: None };
        effects.run(context().1, &Effect::Secret(Box::new(effect))).await.outcome.expect("it is not interrupted")
    };
    for (pointer, seen) in [("/Http/headers/0/1", "/headers/x-key"), ("/Http/body", "/body")] {
        let Outcome::Err(error) = call("/hand-over", pointer).await else {
            panic!("{pointer} was sent to the other host")
        };
        assert!(
            error.detail.as_deref().unwrap_or_default().contains("a redirect to localhost would send the secrets"),
            "{error:?}"
        );
        let Outcome::Ok(result) = call("/hand-on", pointer).await else { panic!("{pointer}") };
        assert_eq!(result.pointer(seen), Some(&json!("***")), "a redirect within the host keeps the secret");
    }
}

#[tokio::test]
async fn token_is_cached_until_the_server_rejects_it() {
    let server = Server::start().await;
    let token = |source: TokenSource, client: Option<(String, String)>, is_json: bool| {
        let fields = vec![("grant_type".to_owned(), "password".to_owned()), ("password".to_owned(), "a &".to_owned())];
        let (fields, client, issuers) = (fields.into(), client.into(), Vec::new().into());
        Authentication::Token(Box::new(TokenRequest { source, fields, client, is_json, issuers }))
    };
    let effects = effects(options(&["127.0.0.1"]));
    let call = async |path: &str, authentication: &Authentication| {
        let request = HttpRequest { authentication: Some(authentication.clone()), ..request("GET", server.uri(path)) };
        let Ok(Outcome::Ok(seen)) = effects.run(context().1, &Effect::Http(request)).await.outcome else {
            panic!("{path}")
        };
        assert_eq!(seen["headers"]["authorization"], "Bearer ***", "the token is masked");
        seen["token"].as_str().expect("a token").to_owned()
    };
    let form = token(TokenSource::Endpoint(server.uri("/token")), None, false);
    let expected = r#"null "application/x-www-form-urlencoded" "grant_type=password&password=a+%26""#;
    assert_eq!(call("/echo", &form).await, expected);
    assert_eq!(call("/echo", &form).await, expected);
    assert_eq!(server.requests(), 3, "the second call used the cached token");
    assert_eq!(call("/second", &form).await, expected);
    assert_eq!(server.requests(), 6, "the call was rejected, then sent again with a new token");
    let client = Some(("me".to_owned(), "pw".to_owned()));
    let json = token(TokenSource::Authority(server.uri("/realm")), client, true);
    let expected = r#""Basic bWU6cHc=" "application/json" "{\"grant_type\":\"password\",\"password\":\"a &\"}""#;
    assert_eq!(call("/echo", &json).await, expected);
}

#[tokio::test]
async fn call_fails_without_a_token() {
    let server = Server::start().await;
    for (path, issuers, why) in [
        ("/status/403", vec![], "403"),
        ("/json", vec![], "access_token"),
        ("/text", vec![], "access_token"),
        ("/token", vec!["https://a".to_owned()], "issuer"),
    ] {
        let source = TokenSource::Endpoint(server.uri(path));
        let token = TokenRequest {
            source,
            fields: Vec::new().into(),
            client: None.into(),
            is_json: false,
            issuers: issuers.into(),
        };
        let authentication = Some(Authentication::Token(Box::new(token)));
        let error = error(HttpRequest { authentication, ..request("GET", server.uri("/echo")) }).await;
        assert_eq!((error.status, error.type_uri.ends_with("/authentication")), (401, true));
        assert!(error.detail.as_deref().is_some_and(|detail| detail.contains(why)), "{error:?}");
    }
}
