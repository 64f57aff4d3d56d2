//! Deliveries to aiosmtpd, and to HTTP routes with the documented replies of each service.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use axum::Router;
use axum::http::StatusCode;
use axum::routing::post;
use fleet_alerts::delivery::{self, Fault, Letter, Network, TlsSettings};
use fleet_alerts::outbox::Next;
use fleet_alerts::settings::{Email, Target};
use fleet_core::Error;
use rustls::RootCertStore;
use tempfile::TempDir;
use tokio::net::TcpListener;

use crate::outbox::Queue;

/// A node that trusts only these authorities.
struct Trusting(RootCertStore);

impl Network for Trusting {
    fn http_client(&self) -> Result<reqwest::Client, Error> {
        let tls = TlsSettings::clone(&*self.tls_settings()?);
        Ok(reqwest::Client::builder().no_proxy().tls_backend_preconfigured(tls).build().expect("a client"))
    }

    fn tls_settings(&self) -> Result<Arc<TlsSettings>, Error> {
        let builder = TlsSettings::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
        let builder = builder.with_safe_default_protocol_versions().expect("versions");
        Ok(Arc::new(builder.with_root_certificates(self.0.clone()).with_no_client_auth()))
    }
}

impl Trusting {
    fn nobody() -> Self {
        Self(RootCertStore::empty())
    }

    /// Sends until the next delay. Returns the reason of each attempt, or `sent`.
    async fn round(&self, queue: &mut Queue, target: &Target) -> Vec<String> {
        let mut reasons = Vec::new();
        while let Next::Send(position) = queue.outbox.next(&queue.waiting) {
            let letter = Letter { notice: &queue.waiting[position], site: "north", base: None };
            let failure = delivery::send(self, target, &letter).await.err();
            queue.record(position, failure.as_ref().map(|failure| &failure.fault));
            reasons.push(failure.map_or_else(|| "sent".to_owned(), |failure| failure.reason));
            assert!(reasons.len() < 20, "the round does not end: {reasons:?}");
        }
        reasons
    }
}

/// A running `mail_server.py`.
struct MailServer {
    folder: TempDir,
    mode: &'static str,
    port: u16,
    process: Option<Child>,
    /// A node that trusts it.
    node: Trusting,
}

impl MailServer {
    fn new(mode: &'static str) -> Self {
        let (folder, mut node) = (TempDir::new().expect("a folder"), Trusting::nobody());
        let issued = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
        fs::write(folder.path().join("cert.pem"), issued.cert.pem()).expect("it is written");
        fs::write(folder.path().join("key.pem"), issued.signing_key.serialize_pem()).expect("it is written");
        node.0.add(issued.cert.der().clone()).expect("it is valid");
        let mut server = Self { folder, mode, port: 0, process: None, node };
        server.start();
        server
    }

    fn start(&mut self) {
        let mut command = Command::new("/usr/bin/python3");
        command.args(["-c", include_str!("mail_server.py"), &self.port.to_string(), self.mode]);
        let process = command.current_dir(self.folder.path()).stdout(Stdio::piped()).spawn().expect("python starts");
        let (output, mut line) = (self.process.insert(process).stdout.take().expect("a pipe"), String::new());
        BufReader::new(output).read_line(&mut line).expect("it is text");
        self.port = line.trim().parse().expect("aiosmtpd starts; .ci/install installs it");
    }

    fn stop(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.kill().and_then(|()| process.wait()).expect("it is our child");
        }
    }

    /// A receiver with correct settings, except for `change`.
    fn target(&self, change: impl FnOnce(&mut Email)) -> Target {
        let scheme = if self.mode == "smtps" { "smtps" } else { "smtp" };
        let mut email = Email {
            url: format!("{scheme}://127.0.0.1:{}", self.port).parse().expect("a URL"),
            uses_tls: self.mode != "plain",
            login: Some(("fleet".to_owned(), "sesame".to_owned())),
            from: mailbox("fleet@example.com"),
            to: vec![mailbox("ada@example.com")],
        };
        change(&mut email);
        Target::Email(Box::new(email))
    }

    /// The title and the recipients of each accepted message.
    fn mails(&self) -> Vec<String> {
        fs::read_to_string(self.folder.path().join("mails")).unwrap_or_default().lines().map(str::to_owned).collect()
    }
}

impl Drop for MailServer {
    fn drop(&mut self) {
        self.stop();
    }
}

fn mailbox(address: &str) -> lettre::message::Mailbox {
    address.parse().expect("an address")
}

#[tokio::test]
#[ignore = "needs python3-aiosmtpd"]
async fn wrong_mail_settings_are_named_and_lose_nothing() {
    let (server, mut queue) = (MailServer::new("starttls"), Queue::of("a b"));
    let login = |user: &str| Some((user.to_owned(), "s3cr3t".to_owned()));
    for (target, reason) in [
        (server.target(|email| email.login = login("fleet")), "the login (535 5.7.8); check `user` and `password`"),
        (server.target(|email| email.login = login("microsoft")), "the login (550 5.7.30); Microsoft allows no login"),
        (server.target(|email| email.from = mailbox("boss@example.com")), "(554 5.2.252); the user may not send as"),
        (server.target(|email| email.from = mailbox("unverified@example.com")), "it refused the message (554)"),
        (server.target(|email| email.to = vec![mailbox("a@elsewhere.example")]), "a@elsewhere.example (554 5.7.1)"),
        (server.target(|email| (email.uses_tls, email.login) = (false, None)), "it refused the sender (530)"),
    ] {
        let reasons = server.node.round(&mut queue, &target).await;
        assert!(reasons[0].contains(reason) && !reasons[0].contains("s3cr3t"), "{reasons:?}");
        assert_eq!(queue.waiting.len(), 2, "{reason}");
    }
    assert_eq!(server.node.round(&mut queue, &server.target(|_| ())).await, ["sent", "sent"]);
    assert_eq!(server.mails(), ["a ada", "b ada"]);
}

#[tokio::test]
#[ignore = "needs python3-aiosmtpd"]
async fn mail_waits_for_a_trusted_server_that_is_up() {
    let (mut server, mut queue) = (MailServer::new("smtps"), Queue::of("a b"));
    let target = server.target(|_| ());
    assert!(Trusting::nobody().round(&mut queue, &target).await[0].contains("`robot.tls.ca-files`"));
    server.stop();
    assert_eq!(server.node.round(&mut queue, &target).await, ["it refused the connection"]);
    server.start();
    server.node.round(&mut queue, &target).await;
    assert_eq!(server.mails(), ["a ada", "b ada"]);
}

#[tokio::test]
#[ignore = "needs python3-aiosmtpd"]
async fn bad_address_or_message_stops_no_other() {
    let (server, mut queue) = (MailServer::new("plain"), Queue::of("a spam b"));
    let target = server.target(|email| email.to.insert(0, mailbox("gone@example.com")));
    let (gone, spam) = ("it refused gone@example.com (550 5.1.1)", "it refused the message (550 5.7.1)");
    assert_eq!(server.node.round(&mut queue, &target).await, [gone, spam, gone, spam]);
    assert_eq!(server.mails(), ["a ada", "b ada"]);
    assert_eq!(queue.waiting, []);
}

#[tokio::test]
#[ignore = "needs python3-aiosmtpd"]
async fn full_mailbox_gets_its_mail_later_and_nobody_twice() {
    let (server, mut queue) = (MailServer::new("plain"), Queue::of("a b"));
    let target = server.target(|email| email.to.push(mailbox("full@example.com")));
    let full = "it refused full@example.com (452 4.2.2)";
    assert_eq!(server.node.round(&mut queue, &target).await, [full, full]);
    assert_eq!(server.node.round(&mut queue, &target).await, [full]);
    // A new leader has only the stored notifications.
    let mut inherited = Queue::default();
    inherited.waiting = serde_json::from_value(serde_json::json!(queue.waiting)).expect("they are read");
    fs::write(server.folder.path().join("emptied"), "").expect("it is written");
    assert_eq!(server.node.round(&mut inherited, &target).await, ["sent", "sent"]);
    assert_eq!(server.mails(), ["a ada", "b ada", "a full", "b full"]);
}

#[tokio::test]
async fn refused_routing_key_is_a_fault_of_the_settings() {
    let invalid =
        |error| format!(r#"{{"status":"invalid event","message":"Event object is invalid","errors":["{error}"]}}"#);
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let url: reqwest::Url = format!("http://{}", listener.local_addr().expect("an address")).parse().expect("a URL");
    // It refuses each event with the text of its key.
    let refuse = |fleet_fixtures::Json(event): fleet_fixtures::Json<serde_json::Value>| async move {
        (StatusCode::BAD_REQUEST, event["routing_key"].as_str().unwrap_or_default().to_owned())
    };
    tokio::spawn(async move { axum::serve(listener, Router::new().route("/", post(refuse))).await });
    for (key, is_about_key) in [
        ("Invalid routing key".to_owned(), true),
        (invalid("Length of 'routing_key' is incorrect (should be 32 characters)"), true),
        (invalid("'payload.summary' is missing or blank"), false),
    ] {
        let letter = Letter { notice: &Queue::of("a").waiting[0], site: "north", base: None };
        let target = Target::PagerDuty { url: url.clone(), key };
        let failure = delivery::send(&Trusting::nobody(), &target, &letter).await.expect_err("it is refused");
        assert_eq!(failure.reason.contains("`routing-key`"), is_about_key, "{failure:?}");
        assert_eq!(failure.fault != Fault::Message, is_about_key, "{failure:?}");
    }
}
