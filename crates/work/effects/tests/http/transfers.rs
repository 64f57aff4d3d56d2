//! Files as the bodies of calls.

use std::fs;
use std::path::Path;

use fleet_core::Digest;
use fleet_effects::InstalledTools;
use fleet_workflow::machine::effect::HttpFiles;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;

/// The outcome of `request` with these files, on a robot whose jobs work in `folder`.
async fn transfer(
    folder: &Path,
    request: HttpRequest,
    send: Option<&str>,
    save: Option<&str>,
) -> Result<Value, ErrorObject> {
    let mut options = Options { work_dir: Some(folder.to_owned()), ..options(&["*"]) };
    options.tools = InstalledTools::detect(&["files".to_owned()], &options.environment, []).await;
    options.reserved.secrets = Some(folder.join("secrets"));
    let files = HttpFiles { send: send.map(str::to_owned), save: save.map(str::to_owned) };
    match effects(options).run(context().1, &Effect::Http(HttpRequest { files, ..request })).await.outcome {
        Ok(Outcome::Ok(value)) => Ok(value),
        Ok(Outcome::Err(error)) => Err(error),
        Err(interruption) => panic!("{interruption:?}"),
    }
}

#[tokio::test]
async fn download_may_be_larger_than_a_result() {
    let (server, folder) = (Server::start().await, tempfile::tempdir().unwrap());
    let saved = transfer(folder.path(), request("GET", server.uri("/large/40000000")), None, Some("new/a.bin")).await;
    let path = folder.path().join("new/a.bin");
    let content = fs::read(&path).unwrap();
    assert!(content == vec![b'x'; 40_000_000]);
    assert_eq!(saved, Ok(json!({"path": "new/a.bin", "size": 40_000_000, "sha256": Digest::of(&content).to_string()})));
}

#[tokio::test]
async fn large_responses_take_turns_until_their_results_are_dropped() {
    let server = Server::start().await;
    let mut options = options(&["*"]);
    options.capacity.response_bytes = 1_000_000;
    let effects = effects(options);
    let call = Effect::Http(request("GET", server.uri("/large/2000000")));
    let held = std::cell::Cell::new(0);

    let lane = async || {
        let report = effects.run(context().1, &call).await;
        assert!(matches!(report.outcome, Ok(Outcome::Ok(_))));
        assert_eq!(held.replace(1), 0);
        let small = effects.run(context().1, &Effect::Http(request("GET", server.uri("/large/100")))).await;
        assert!(matches!(small.outcome, Ok(Outcome::Ok(_))));
        held.set(0);
    };
    futures_util::future::join_all([(); 10].map(|()| lane())).await;
}

/// The address of a server that closes its connection in the middle of a body.
async fn cut_off() -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("loopback has a free port");
    let address = format!("http://{}/", listener.local_addr().expect("it is bound"));
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await?;
        stream.read_u8().await?;
        stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nhalf").await?;
        stream.shutdown().await?;
        stream.read_to_end(&mut Vec::new()).await
    });
    address
}

#[tokio::test]
async fn failed_download_leaves_the_earlier_file() {
    let (server, folder) = (Server::start().await, tempfile::tempdir().unwrap());
    fs::write(folder.path().join("a"), "earlier").unwrap();
    for (uri, title) in [
        (cut_off().await, "response broke off"),
        (server.uri("/status/404"), "404 Not Found"),
        (server.uri("/status/204"), "invalid response"),
        (server.uri("/status/206"), "invalid response"),
        (server.uri("/status/304"), "304 Not Modified"),
    ] {
        let request = HttpRequest { redirect: true, ..request("GET", uri) };
        assert_eq!(transfer(folder.path(), request, None, Some("a")).await.unwrap_err().title.as_deref(), Some(title));
        assert_eq!(fs::read_to_string(folder.path().join("a")).unwrap(), "earlier");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1, "no temporary file remains after {title}");
    }
}

#[tokio::test]
async fn upload_has_its_length_and_type_and_is_never_dropped() {
    let (server, folder) = (Server::start().await, tempfile::tempdir().unwrap());
    let content: String = (0..100_000).map(|number| format!("{number}\n")).collect();
    fs::write(folder.path().join("a.csv"), &content).unwrap();
    let upload = |path| HttpRequest { redirect: true, ..request("PUT", server.uri(path)) };
    let seen = transfer(folder.path(), upload("/echo"), Some("a.csv"), None).await.unwrap();
    assert!(seen["body"] == content);
    assert_eq!(seen["headers"]["content-length"], content.len().to_string());
    assert_eq!(seen["headers"]["content-type"], "text/csv");
    assert_eq!(transfer(folder.path(), upload("/hand-on"), Some("a.csv"), None).await.unwrap_err().status, 307);
}

#[tokio::test]
async fn upload_names_a_digest_that_it_cannot_compute() {
    let (server, folder) = (Server::start().await, tempfile::tempdir().unwrap());
    fs::write(folder.path().join("a"), "content").unwrap();
    let digest = Authentication::Digest { username: "a".to_owned().into(), password: "b".to_owned().into() };
    let request = HttpRequest { authentication: Some(digest), ..request("PUT", server.uri("/digest/body")) };
    let error = transfer(folder.path(), request, Some("a"), None).await.unwrap_err();
    assert_eq!(error.title.as_deref(), Some("digest not supported"));
}

#[tokio::test]
async fn file_that_a_job_may_not_use_stops_the_request() {
    let (server, folder) = (Server::start().await, tempfile::tempdir().unwrap());
    let post = || request("POST", server.uri("/echo"));
    for (send, save, status) in [
        (Some("secrets/a"), None, 403),
        (None, Some("secrets/a"), 403),
        (Some("none"), None, 404),
        (None, Some("."), 400),
    ] {
        assert_eq!(transfer(folder.path(), post(), send, save).await.unwrap_err().status, status, "{send:?} {save:?}");
    }
    let files = HttpFiles { send: Some("a".to_owned()), save: None };
    let mut replaced = options(&["*"]);
    replaced.tools.add("files", "server-of-the-operator".to_owned(), Vec::new());
    let report = effects(replaced).run(context().1, &Effect::Http(HttpRequest { files, ..post() })).await;
    assert!(matches!(&report.outcome, Ok(Outcome::Err(error)) if error.status == 403), "{report:?}");
    assert_eq!(server.requests(), 0);
}
