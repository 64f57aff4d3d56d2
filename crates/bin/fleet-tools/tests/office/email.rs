//! The server `email`, with aiosmtpd and Dovecot.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use mail_parser::MessageParser;
use serde_json::{Value, json};

use super::daemon::{Daemon, find, free_port};
use super::{client, each, with};
use crate::client::{Client, eventually};

const INVALID: &str = "validation 400";
const DENIED: &str = "authorization 403";

const DOVECOT: &str = concat!(include_str!("dovecot.conf"), "ssl_cert = <~/cert.pem\nssl_key = <~/key.pem\n");

const MESSAGES: [&[u8]; 3] = [
    b"From: =?iso-8859-1?q?J=FCrgen?= <j@example.com>\nTo: a@example.com\nSubject: =?iso-8859-1?q?Gr=FC=DFe?=\n\
      Date: Mon, 31 Mar 2025 08:00:00 +0200\nContent-Type: text/plain; charset=windows-1252\n\n5 \x80\n",
    b"From: shop@example.com\nSubject: Invoice \"17\"\nMIME-Version: 1.0\nContent-Type: multipart/mixed; boundary=b\n\n\
      --b\nContent-Type: text/html\n\n<p>Please <b>pay</b></p>\n\
      --b\nContent-Type: application/pdf\nContent-Disposition: attachment; filename=\"../../a.pdf\"\n\none\n\
      --b\nContent-Type: application/pdf\nContent-Disposition: attachment; filename=a.pdf\n\ntwo\n--b--\n",
    b"\nno headers\n",
];

#[test]
#[ignore = "needs python3-aiosmtpd"]
fn messages_reach_a_real_smtp_server() {
    let python = find("python3");
    let mut daemon = Daemon::new();
    let imported = daemon.command(&python, "-c __import__('aiosmtpd')").output().expect("it starts");
    assert!(imported.status.success(), "`aiosmtpd` is not installed; run .ci/install");
    daemon.write("server.py", include_str!("smtp_server.py"));
    let [plain, starttls, wrapped] = [(); 3].map(|()| free_port());
    daemon.start(daemon.command(&python, &format!("server.py {plain} {starttls} {wrapped}")), "KILL", plain, "ready");
    let mut email = client("email", daemon.path());
    let base = json!({"server": format!("smtp://127.0.0.1:{plain}"), "user": "robot@example.com", "password": "sesame",
        "to": "a@example.com", "subject": "Report"});
    check_content(&mut email, &base, daemon.path());

    fs::remove_file(daemon.path().join("logins")).expect("there were logins");
    // The same server, by an address that the tool does not take for loopback.
    email.fails("send", with(&base, json!({"server": format!("smtp://127.1:{plain}")})), DENIED, "`tls: false`");
    for server in [format!("smtp://127.0.0.1:{starttls}"), format!("smtps://127.0.0.1:{wrapped}")] {
        email.fails("send", with(&base, json!({"server": server, "tls": true})), DENIED, "`caFile`");
        email.call("send", with(&base, json!({"server": server, "caFile": "ca.pem"})));
    }
    assert_eq!(fs::read_to_string(daemon.path().join("logins")).expect("logins"), "tls\ntls\n");
    email.call("send", with(&base, json!({"server": format!("smtp://127.1:{plain}"), "tls": false})));

    email.fails("send", with(&base, json!({"password": "other"})), DENIED, "535");
    email.fails("send", with(&base, json!({"user": "microsoft@example.com"})), DENIED, "OAuth");
    email.fails("send", with(&base, json!({"cc": "unknown@example.com"})), INVALID, "unknown@example.com");
    email.fails("send", with(&base, json!({"cc": "unknown@example.com"})), INVALID, "no such user");
    email.fails("send", with(&base, json!({"to": []})), INVALID, "no recipient");
    for argument in ["subject", "to", "from", "inReplyTo"] {
        email.fails(
            "send",
            with(&base, json!({argument: "a@example.com\r\nBcc: b@example.com"})),
            INVALID,
            "line break",
        );
    }
    assert!(daemon.path().join("sent-6.eml").exists() && !daemon.path().join("sent-7.eml").exists());
}

fn check_content(email: &mut Client, base: &Value, folder: &Path) {
    fs::write(folder.join("größe.csv"), "a\nb\n").expect("it is written");
    let more = json!({"to": "Lovelace, Ada <a@example.com>; b@example.com", "bcc": ["hidden@example.com"],
        "subject": "Grüße", "text": "5 €\n.\nend", "html": "<p>5 €</p>", "attachments": "größe.csv"});
    let ids = ["task 1", "task 1", "task 2"].map(|key| {
        let call =
            json!({"name": "send", "arguments": with(base, more.clone()), "_meta": {"fleet/idempotencyKey": key}});
        let result = email.request("tools/call", call);
        result["structuredContent"]["messageId"].as_str().unwrap_or_else(|| panic!("{result}")).to_owned()
    });
    assert!(ids[0] == ids[1] && ids[1] != ids[2], "{ids:?}");
    let raw = fs::read_to_string(folder.join("sent-1.eml")).expect("a message");
    assert!(raw.starts_with("X-Envelope: a@example.com b@example.com hidden@example.com\r\n"), "{raw}");
    assert_eq!(raw.matches("hidden").count(), 1, "{raw}");
    let message = MessageParser::default().parse(&raw).expect("a message");
    assert_eq!([message.message_id(), message.subject()], [Some(ids[0].as_str()), Some("Grüße")]);
    assert_eq!(message.to().and_then(|to| to.first()?.name()), Some("Lovelace, Ada"));
    assert_eq!(message.body_text(0).as_deref(), Some("5 €\r\n.\r\nend"));
    let attachment = message.attachments().next().expect("an attachment");
    assert_eq!((attachment.attachment_name(), &*attachment.decoded()), (Some("größe.csv"), &b"a\nb\n"[..]));
}

/// Starts Dovecot with the messages that `fill` writes to `mail/new`, and its settings in `more.conf`. Returns its ports without and with TLS.
pub(super) fn start_dovecot(fill: impl FnOnce(&Daemon)) -> (Daemon, u16, u16) {
    let dovecot = find("dovecot");
    let (mut daemon, plain, wrapped) = (Daemon::new(), free_port(), free_port());
    let id = |option| daemon.run(Path::new("id"), option);
    let settings = DOVECOT.replace("USER", &id("-un")).replace("GROUP", &id("-gn"));
    daemon
        .write("dovecot.conf", &settings.replace("PLAIN", &plain.to_string()).replace("WRAPPED", &wrapped.to_string()));
    daemon.run(Path::new("mkdir"), "-p mail/new mail/cur mail/tmp");
    fill(&daemon);
    daemon.start(daemon.command(&dovecot, "-F -c ~/dovecot.conf"), "TERM", plain, "starting up");
    (daemon, plain, wrapped)
}

#[test]
#[ignore = "slow: needs dovecot and python3"]
fn attachments_have_the_bytes_that_python_reads() {
    let mut expected: Vec<Value> = Vec::new();
    let (daemon, port, _) = start_dovecot(|daemon| {
        daemon.write("cases.py", include_str!("mailbox_cases.py"));
        expected = serde_json::from_str(&daemon.run(&find("python3"), "cases.py")).expect("it is JSON");
    });
    let arguments = json!({"server": format!("imap://127.0.0.1:{port}"), "user": "robot", "password": "sesame",
        "oldestFirst": true, "limit": 100, "saveTo": "saved"});
    let read = client("email", daemon.path()).call("read", arguments);
    assert!(!expected.is_empty() && read["count"] == expected.len(), "{}", read["count"]);
    for (message, expected) in read["messages"].as_array().expect("a list").iter().zip(&expected) {
        let (files, expected_files) = (&message["attachments"], &expected["attachments"]);
        assert_eq!(message["text"], expected["text"]);
        assert_eq!(each(files, "name"), each(expected_files, "name"));
        for (index, file) in files.as_array().expect("a list").iter().enumerate() {
            assert_eq!(file["damaged"], expected_files[index]["damaged"], "{file}");
            let Some(path) = file["path"].as_str() else {
                let name = format!("`{}`", file["name"].as_str().expect("a name"));
                assert!(message["error"].is_string() && message["warnings"].to_string().contains(&name), "{message}");
                continue;
            };
            assert_eq!(file["damaged"], false, "a damaged file is not saved");
            let bytes = fs::read(daemon.path().join(path)).expect("it is saved");
            let actual = json!({"name": file["name"], "charset": file["charset"], "damaged": file["damaged"],
                "base64": STANDARD.encode(&bytes)});
            assert_eq!(actual, expected_files[index], "{file}");
            assert_eq!(file["size"], bytes.len());
        }
    }
}

#[test]
#[ignore = "needs dovecot"]
fn messages_are_read_and_sorted_in_dovecot() {
    let (daemon, plain, wrapped) = start_dovecot(|daemon| {
        for (number, message) in (1..).zip(MESSAGES) {
            let name = format!("mail/new/{number}.test");
            daemon.write(&name, "");
            fs::write(daemon.path().join(name), message).expect("it is written");
        }
    });
    let mut email = client("email", daemon.path());
    let base = json!({"server": format!("imap://127.0.0.1:{plain}"), "user": "robot", "password": "sesame"});
    check_decoding(&mut email, &base, daemon.path());
    check_sorting(&mut email, &base);
    for server in [format!("imap://127.0.0.1:{plain}"), format!("imaps://127.0.0.1:{wrapped}")] {
        email.fails("read", with(&base, json!({"server": server, "tls": true})), DENIED, "`caFile`");
        email.call("read", with(&base, json!({"server": server, "caFile": "ca.pem"})));
    }
    email.fails("read", with(&base, json!({"folder": "Missing"})), "runtime 404", "Missing");
    email.fails("read", with(&base, json!({"password": "other"})), DENIED, "`password`");
}

fn check_decoding(email: &mut Client, base: &Value, folder: &Path) {
    let read = email.call("read", with(base, json!({"oldestFirst": true, "saveTo": "saved", "html": true})));
    let [first, second] = [&read["messages"][0], &read["messages"][1]];
    let fields = ["from", "fromName", "subject", "date", "text"].map(|key| &first[key]);
    assert_eq!(json!(fields), json!(["j@example.com", "Jürgen", "Grüße", "2025-03-31T08:00:00+02:00", "5 €"]));
    assert_eq!(json!([second["text"], second["html"]]), json!(["Please pay", "<p>Please <b>pay</b></p>"]));
    assert_eq!(each(&second["attachments"], "path"), json!(["saved/2-a.pdf", "saved/2-2-a.pdf"]));
    assert_eq!(fs::read_to_string(folder.join("saved/2-a.pdf")).expect("it is saved"), "one");
}

fn check_sorting(email: &mut Client, base: &Value) {
    let uids = |email: &mut Client, filter| each(&email.call("read", with(base, filter))["messages"], "uid");
    let filters = [
        (json!({"unread": true}), json!([3, 2, 1])),
        (json!({"offset": 1, "limit": 1}), json!([2])),
        (json!({"subject": "grüße", "from": "Jürgen", "since": "2020-01-01"}), json!([1])),
        (json!({"subject": "\"17\""}), json!([2])),
        (json!({"subject": "a\r\nA9 LOGOUT"}), json!([])),
        (json!({"since": "2100-01-01T00:00:00Z"}), json!([])),
    ];
    for (filter, expected) in filters {
        assert_eq!(uids(email, filter.clone()), expected, "{filter}");
    }
    assert_eq!(email.call("mark", with(base, json!({"uid": [1, 2, 9], "as": "read"})))["count"], 2);
    email.call("mark", with(base, json!({"uid": 2, "as": "unread"})));
    email.call("mark", with(base, json!({"uid": 3, "as": "flagged"})));
    assert_eq!(uids(email, json!({"unread": true, "flagged": false})), json!([2]));
    for count in [1, 0] {
        assert_eq!(email.call("move", with(base, json!({"uid": 1, "to": "Geprüft & gut"})))["count"], count);
        assert_eq!(email.call("delete", with(base, json!({"uid": 3})))["count"], count);
    }
    assert_eq!([uids(email, json!({})), uids(email, json!({"folder": "Geprüft & gut"}))], [json!([2]), json!([1])]);
}

#[test]
fn refused_login_at_microsoft_names_oauth() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let server = format!("imap://{}", listener.local_addr().expect("an address"));
    let exchange = std::thread::spawn(move || {
        let (mut stream, mut login) = (listener.accept().expect("a connection").0, String::new());
        stream.write_all(b"* OK The Microsoft Exchange IMAP4 service is ready. [QgBMAA==]\r\n").expect("it is sent");
        BufReader::new(&stream).read_line(&mut login).expect("a command");
        let tag = login.split(' ').next().expect("a tag");
        stream.write_all(format!("{tag} NO LOGIN failed.\r\n").as_bytes()).expect("it is sent");
    });
    let arguments = json!({"server": server, "user": "a@example.com", "password": "sesame"});
    Client::start("email").fails("read", arguments, DENIED, "needs OAuth");
    exchange.join().expect("the server does not panic");
}

#[test]
fn silent_servers_time_out() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address");
    let base = json!({"user": "a@example.com", "password": "sesame", "timeoutSeconds": 0.1});
    let calls = [
        ("email", "send", json!({"server": format!("smtp://{address}"), "to": "a@example.com"})),
        ("email", "read", json!({"server": format!("imap://{address}")})),
        ("sql", "begin", json!({"url": format!("postgres://{address}/a")})),
        ("sql", "begin", json!({"url": format!("mysql://{address}/a")})),
    ];
    for (server, tool, arguments) in calls {
        Client::start(server).fails(tool, with(&base, arguments), "timeout 408", "timed out after 0.1 s");
    }
}

#[test]
fn nothing_is_sent_after_a_timeout() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let server = format!("smtp://{}", listener.local_addr().expect("an address"));
    let call = std::thread::spawn(move || {
        let mut email = Client::start("email");
        let arguments =
            json!({"server": server, "from": "a@example.com", "to": "b@example.com", "timeoutSeconds": 0.5});
        email.fails("send", arguments, "timeout 408", "timed out");
        email
    });
    let (mut stream, _) = listener.accept().expect("a connection");
    // The greeting outlasts the call, but no single read does. Writes fail once the tool has closed the connection.
    eventually(|| {
        drop(stream.write_all(b"220-wait\r\n"));
        if call.is_finished() { Ok(()) } else { Err("the call is running".to_owned()) }
    });
    let _running = call.join().expect("it times out");
    drop(stream.write_all(b"220 ready\r\n"));
    for line in BufReader::new(&stream).lines().map_while(Result::ok) {
        assert!(line.starts_with("EHLO"), "{line}");
        drop((&stream).write_all(b"250 test\r\n"));
    }
}
