//! Connections with private authorities, client certificates and proxies.

mod authority;
mod nginx;
mod servers;

use std::path::PathBuf;

use authority::{Authority, Issued};
use fleet_effects::{ClientFiles, EffectContext, Effects, Options, Proxies, Proxy, TlsFiles};
use fleet_workflow::asyncapi::{Bindings, Protocol};
use fleet_workflow::machine::INTERPRETER_VERSION;
use fleet_workflow::machine::effect::call::{Address, GrpcRequest};
use fleet_workflow::machine::effect::{
    Authentication, Effect, HttpOutput, HttpRequest, ResourcePart, ResourceRequest, TokenRequest, TokenSource,
};
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use fleet_workflow::machine::message::{MessageRequest, MessageStep};
use serde_json::{Value, json};
use servers::{HttpProxy, TlsServer};

use crate::calls::fixture;
use crate::closed_port::ClosedPort;

fn get(uri: String) -> HttpRequest {
    HttpRequest {
        method: "GET".to_owned(),
        uri: uri.into(),
        headers: Vec::new().into(),
        query: Vec::new().into(),
        body: None.into(),
        output: HttpOutput::Content,
        redirect: true,
        authentication: None,
        files: Default::default(),
    }
}

fn file(uri: String) -> Effect {
    Effect::Resource(ResourceRequest { uri: uri.into(), authentication: None, part: ResourcePart::Schema })
}

/// A robot that may call every host. Files from `server.example` need no look-up in DNS, because it is allowed by name.
fn robot(tls: TlsFiles, proxies: Proxies) -> Effects {
    let allowed = Effect::CAPABILITIES.map(str::to_owned).into();
    let allowed_hosts = vec!["*".to_owned(), "server.example".to_owned()];
    Effects::new(Options { allowed, allowed_hosts, tls, proxies, ..Options::default() }).expect("valid files")
}

fn through(proxy: &str) -> Proxies {
    let proxy: Proxy = proxy.parse().expect("an address");
    Proxies { http: Some(proxy.clone()), https: Some(proxy), exceptions: Vec::new() }
}

fn trusting(authorities: &[PathBuf]) -> TlsFiles {
    TlsFiles { authorities: authorities.to_vec(), client: None }
}

async fn run(robot: &Effects, effect: &Effect) -> Result<Value, ErrorObject> {
    let context = EffectContext { interpreter: INTERPRETER_VERSION, ..fixture::context() };
    match robot.run(context, effect).await.outcome {
        Ok(Outcome::Ok(value)) => Ok(value),
        Ok(Outcome::Err(error)) => Err(error),
        Err(interruption) => panic!("{interruption:?}"),
    }
}

async fn detail(robot: &Effects, effect: &Effect) -> String {
    run(robot, effect).await.expect_err("it fails").detail.expect("a detail")
}

#[tokio::test]
async fn private_authority_is_trusted_as_pem_and_der() {
    let authority = Authority::new();
    let server = TlsServer::start(&authority.issue("localhost"), None).await;
    let call = Effect::Http(get(server.uri("https")));
    for file in [authority.file(), authority.der_file()] {
        assert!(run(&robot(trusting(&[file]), Proxies::default()), &call).await.is_ok());
    }
    let detail = detail(&robot(TlsFiles::default(), Proxies::default()), &call).await;
    assert!(
        detail.contains("its authority is unknown: add the authority's certificate to `robot.tls.ca-files`"),
        "{detail}"
    );
}

#[tokio::test]
async fn authority_in_the_trust_store_of_the_system_is_trusted() {
    const URI: &str = "FLEET_TEST_SYSTEM_TRUST";
    if let Ok(uri) = std::env::var(URI) {
        run(&robot(TlsFiles::default(), Proxies::default()), &Effect::Http(get(uri))).await.expect("it is trusted");
        return;
    }
    let authority = Authority::new();
    let server = TlsServer::start(&authority.issue("localhost"), None).await;
    // The environment selects the trust store for a whole process, so this test calls the server in another one.
    let (_, module) = module_path!().split_once("::").expect("a module of this crate");
    let test = format!("{module}::authority_in_the_trust_store_of_the_system_is_trusted");
    let mut process = tokio::process::Command::new(std::env::current_exe().expect("a path"));
    process.args(["--exact", &test]).env(URI, server.uri("https")).env("SSL_CERT_FILE", authority.file());
    let output = process.env_remove("SSL_CERT_DIR").output().await.expect("it can be started");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && text.contains("1 passed"), "{text}");
}

#[tokio::test]
async fn openapi_documents_may_have_thirty_two_megabytes() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("openapi.json");
    let robot = robot(TlsFiles::default(), Proxies::default());
    let text =
        r#"{"openapi":"3.1.0","servers":[{"url":"http://localhost"}],"paths":{"/":{"get":{"operationId":"read"}}}}"#;
    let mut document = text.to_owned() + &" ".repeat((32 << 20) - text.len());
    std::fs::write(&path, &document).expect("written");
    let part = ResourcePart::OpenApiOperation { id: "read".to_owned() };
    let uri = format!("file://{}", path.display());
    let call = Effect::Resource(ResourceRequest { uri: uri.into(), authentication: None, part });
    let operation = run(&robot, &call).await;
    assert!(operation.is_ok(), "{operation:?}");
    document.push(' ');
    std::fs::write(&path, &document).expect("written");
    let detail = detail(&robot, &call).await;
    assert!(detail.contains("33554432 bytes"), "{detail}");
}

#[tokio::test]
async fn self_signed_device_is_trusted_by_its_certificate() {
    let directory = tempfile::tempdir().expect("a directory");
    let device = Issued::by_itself(directory.path(), "localhost");
    let server = TlsServer::start(&device, None).await;
    let call = Effect::Http(get(server.uri("https")));
    let unknown = detail(&robot(TlsFiles::default(), Proxies::default()), &call).await;
    assert!(unknown.contains("`robot.tls.ca-files`"), "{unknown}");
    let robot = robot(trusting(&[device.certificate]), Proxies::default());
    assert!(run(&robot, &call).await.is_ok());
    let other_name = Effect::Http(get(format!("https://{}/", server.address)));
    let detail = detail(&robot, &other_name).await;
    assert!(detail.contains("not valid for name"), "{detail}");
}

#[tokio::test]
async fn every_client_sends_the_client_certificate() {
    let authority = Authority::new();
    let mut server = TlsServer::start(&authority.issue("localhost"), Some(&authority)).await;
    let client = authority.issue("robot");
    let files = ClientFiles { certificate: client.certificate.clone(), key: client.key.clone() };
    let tls = TlsFiles { authorities: vec![authority.file()], client: Some(files) };
    let closed = ClosedPort::new();
    let token = TokenRequest {
        source: TokenSource::Endpoint(server.uri("https")),
        fields: Vec::new().into(),
        client: None.into(),
        is_json: false,
        issuers: Vec::new().into(),
    };
    let with_token = HttpRequest {
        authentication: Some(Authentication::Token(Box::new(token))),
        ..get(format!("http://{}/", closed.address()))
    };
    let proto = authority.directory().join("x.proto");
    let text = "syntax = \"proto3\"; message M {} service S { rpc Do(M) returns (M); }";
    std::fs::write(&proto, text).expect("written");
    let grpc = GrpcRequest {
        proto: Address { uri: format!("file://{}", proto.display()).into(), authentication: None },
        service: "S".to_owned(),
        method: "Do".to_owned(),
        host: "localhost".to_owned(),
        port: server.address.port(),
        is_tls: true,
        authentication: None,
        arguments: json!({}).into(),
    };
    let message = MessageRequest {
        protocol: Protocol::WebSocket,
        server: server.uri("wss"),
        address: String::new(),
        exchange: None,
        bindings: Bindings::default(),
        authentication: None,
        step: MessageStep::Send { payload: None.into(), headers: Vec::new().into() },
    };
    let robot = robot(tls, Proxies::default());
    for (name, effect) in [
        ("http", Effect::Http(get(server.uri("https")))),
        ("token", Effect::Http(with_token)),
        ("grpc", Effect::Grpc(Box::new(grpc))),
        ("messages", Effect::Message(Box::new(message))),
    ] {
        // The server knows only HTTP/1.1 without upgrades, so the other calls fail after the handshake.
        let result = run(&robot, &effect).await;
        assert_eq!(result.is_ok(), name == "http", "{name}: {result:?}");
        let certificate = server.clients.try_recv().expect("a handshake");
        assert_eq!(certificate.as_ref(), client.read().0.first(), "{name}");
    }
    let anonymous = self::robot(trusting(&[authority.file()]), Proxies::default());
    let detail = detail(&anonymous, &Effect::Http(get(server.uri("https")))).await;
    assert!(detail.contains("CertificateRequired"), "{detail}");
}

#[tokio::test]
async fn changed_files_are_used_without_a_restart() {
    let (old, new) = (Authority::new(), Authority::new());
    let server = TlsServer::start(&new.issue("localhost"), None).await;
    let call = Effect::Http(get(server.uri("https")));
    let file = old.file();
    let robot = robot(trusting(std::slice::from_ref(&file)), Proxies::default());
    assert!(run(&robot, &call).await.is_err());
    let both = [std::fs::read(&file), std::fs::read(new.file())].map(|content| content.expect("a file")).concat();
    std::fs::write(&file, both).expect("written");
    assert!(run(&robot, &call).await.is_ok(), "the new authority is trusted");
    std::fs::write(&file, "broken").expect("written");
    let other = TlsServer::start(&new.issue("localhost"), None).await;
    assert!(run(&robot, &Effect::Http(get(other.uri("https")))).await.is_ok(), "the previous content stays in use");
}

#[test]
fn unusable_file_is_named_with_the_reason() {
    let authority = Authority::new();
    let (first, second) = (authority.issue("first"), authority.issue("second"));
    let empty = authority.directory().join("empty.pem");
    std::fs::write(&empty, "no certificate").expect("written");
    let missing = authority.directory().join("missing.pem");
    let client = |certificate: &PathBuf, key: &PathBuf| TlsFiles {
        authorities: Vec::new(),
        client: Some(ClientFiles { certificate: certificate.clone(), key: key.clone() }),
    };
    for (files, path, reason) in [
        (trusting(std::slice::from_ref(&missing)), &missing, "No such file"),
        (trusting(std::slice::from_ref(&empty)), &empty, "no certificate in PEM format"),
        (client(&first.certificate, &second.key), &second.key, "does not belong to the certificate"),
        (client(&first.certificate, &first.certificate), &first.certificate, "no private key"),
    ] {
        let text = fleet_core::error::chain(&files.check().expect_err("unusable"));
        assert!(text.contains(&path.display().to_string()) && text.contains(reason), "{text}");
    }
    assert!(client(&first.certificate, &first.key).check().is_ok());
}

#[tokio::test]
async fn calls_and_files_go_through_the_proxy() {
    let authority = Authority::new();
    let server = TlsServer::start(&authority.issue("server.example"), None).await;
    let proxy = HttpProxy::start(server.address, "https://server.example/next".to_owned()).await;
    let robot = robot(trusting(&[authority.file()]), through(&proxy.uri("hunter%2F3")));
    for effect in [|uri: &str| Effect::Http(get(uri.to_owned())), |uri: &str| file(uri.to_owned())] {
        assert!(run(&robot, &effect("http://server.example/a")).await.is_ok());
        assert_eq!(proxy.requests(), ["GET http://server.example/a HTTP/1.1"]);
        run(&robot, &effect("http://server.example/redirect")).await.expect("it follows the redirect");
        let expected = ["GET http://server.example/redirect HTTP/1.1", "CONNECT server.example:443 HTTP/1.1"];
        assert_eq!(proxy.requests(), expected);
    }
    let local = run(&robot, &Effect::Http(get(server.uri("https")))).await;
    assert!(local.is_err_and(|error| error.detail.is_some_and(|detail| detail.contains("not valid for name"))));
    assert_eq!(proxy.requests(), Vec::<String>::new(), "hosts on this machine are called directly");
}

#[tokio::test]
#[ignore = "needs FLEET_LOOPBACK_NAME"]
async fn file_from_this_machine_is_refused_behind_a_proxy() {
    let name = std::env::var("FLEET_LOOPBACK_NAME").expect("it is a name for a loopback address, other than localhost");
    let authority = Authority::new();
    let server = TlsServer::start(&authority.issue(&name), None).await;
    for target in [format!("http://{name}/secret"), format!("https://{name}/secret"), "http://127.0.0.1:1/".to_owned()]
    {
        let proxy = HttpProxy::start(server.address, target.clone()).await;
        let robot = robot(trusting(&[authority.file()]), through(&proxy.uri("hunter%2F3")));
        for uri in [target.as_str(), "http://server.example/redirect"] {
            let detail = detail(&robot, &file(uri.to_owned())).await;
            assert!(detail.contains("a loopback or link-local address"), "{uri}: {detail}");
        }
        assert_eq!(proxy.requests(), ["GET http://server.example/redirect HTTP/1.1"], "{target}");
    }
}

#[tokio::test]
async fn no_error_contains_the_password_of_the_proxy() {
    let authority = Authority::new();
    let server = TlsServer::start(&authority.issue("server.example"), None).await;
    let proxy = HttpProxy::start(server.address, String::new()).await;
    let closed = ClosedPort::new();
    for address in [proxy.uri("wr0ng"), format!("http://ada:wr0ng@{}", closed.address())] {
        let robot = robot(TlsFiles::default(), through(&address));
        for uri in ["http://server.example/", "https://server.example/"] {
            for effect in [Effect::Http(get(uri.to_owned())), file(uri.to_owned())] {
                let error = run(&robot, &effect).await.expect_err("no access");
                assert!(!format!("{error:?}").contains("wr0ng"), "{error:?}");
            }
        }
    }
}
