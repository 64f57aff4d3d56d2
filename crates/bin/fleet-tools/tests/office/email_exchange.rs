//! `email` with a server that has the habits of Microsoft 365 and Gmail, as their users have reported them.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};

use serde_json::{Value, json};

use super::{each, with};
use crate::client::Client;

const SUBJECTS: [&str; 3] = ["=?UTF-8?Q?Rechnung_M=C3=A4rz?=", "Meeting", "Order 7"];

/// The response to a `command` without its tag, for the `habit` that is the name of the user.
fn respond(habit: &str, command: &str) -> (String, &'static str) {
    let words: Vec<&str> = command.split(' ').collect();
    let listed = |text: &str| text.split(',').filter_map(|uid| uid.parse().ok()).collect::<Vec<usize>>();
    let refusal = match (habit, &words[..]) {
        ("connections", ["LOGIN", ..]) => "NO [ALERT] Too many simultaneous connections. (Failure)",
        ("throttled", ["EXAMINE", ..]) => "BAD Request is throttled. Suggested Backoff Time: 178755 milliseconds",
        ("unavailable", ["EXAMINE", ..]) => "NO [UNAVAILABLE] Temporary system problem.",
        ("chatty", ["EXAMINE", ..]) => "BAD User is authenticated but not connected.",
        ("damaged", ["UID", "FETCH", "2", "(BODY.PEEK[])"]) => "NO [UNAVAILABLE] Server error while fetching messages",
        ("gone", ["UID", "FETCH", "2", ..]) => "NO Some of the requested messages no longer exist.",
        ("withheld", ["UID", "FETCH", "3", "(BODY.PEEK[])"]) => "OK",
        (_, ["UID", "SEARCH", "CHARSET", ..]) => "NO [BADCHARSET (US-ASCII)] The specified charset is not supported.",
        (_, ["EXAMINE" | "SELECT", ..]) => return ("* OK [UIDVALIDITY 14] valid\r\n".to_owned(), "OK"),
        (_, ["UID", "SEARCH", .., "UID", uids]) => {
            let found = listed(uids).into_iter().filter(|uid| *uid <= SUBJECTS.len() && (habit, *uid) != ("gone", 2));
            return (format!("* SEARCH{}\r\n", found.map(|uid| format!(" {uid}")).collect::<String>()), "OK");
        }
        (_, ["UID", "SEARCH", ..]) => return ("* SEARCH 1 2 3\r\n".to_owned(), "OK"),
        (_, ["UID", "FETCH", uids, ..]) => {
            let message = |uid: usize| {
                let text = format!("Subject: {}\r\n\r\nText\r\n", SUBJECTS[uid - 1]);
                format!("* {uid} FETCH (UID {uid} FLAGS () BODY[] {{{}}}\r\n{text})\r\n", text.len())
            };
            return (listed(uids).into_iter().map(message).collect(), "OK");
        }
        _ => "OK",
    };
    (String::new(), refusal)
}

fn serve(mut stream: TcpStream) -> std::io::Result<()> {
    stream.write_all(b"* OK ready\r\n")?;
    let mut habit = String::new();
    let mut lines = BufReader::new(stream.try_clone()?).lines();
    while let Some(line) = lines.next().transpose()? {
        if line.ends_with('}') {
            stream.write_all(b"+ go on\r\n")?;
            lines.next();
        }
        let (tag, command) = line.split_once(' ').expect("a command has a tag");
        if command.starts_with("LOGIN") {
            command.split('"').nth(1).expect("a user").clone_into(&mut habit);
        }
        let (data, status) = respond(&habit, command);
        write!(stream, "{data}{tag} {status} done\r\n")?;
    }
    Ok(())
}

/// The arguments for a new server with `habit`, and `more`.
fn at(habit: &str, more: Value) -> Value {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let server = format!("imap://{}", listener.local_addr().expect("it is bound"));
    std::thread::spawn(move || serve(listener.accept()?.0));
    with(&json!({"server": server, "user": habit, "password": "sesame"}), more)
}

#[test]
fn message_that_is_not_delivered_fails_the_call_unless_gone() {
    let mut email = Client::start("email");
    for (habit, words) in [("withheld", "message 3, but does not deliver it"), ("damaged", "message 2")] {
        email.fails("read", at(habit, json!({"limit": 2})), "communication 503", words);
    }
    assert_eq!(each(&email.call("read", at("gone", json!({"limit": 2})))["messages"], "uid"), json!([3, 1]));
}

#[test]
fn passing_refusal_can_be_retried() {
    let mut email = Client::start("email");
    for (habit, words) in [("connections", "Too many"), ("throttled", "is throttled"), ("unavailable", "Temporary")] {
        email.fails("read", at(habit, json!({})), "communication 503", words);
    }
    let refused = email.fails("read", at("chatty", json!({})), "authorization 403", "if it throttles a mailbox");
    assert!(!refused.message.contains("token"), "{refused:?}");
}

#[test]
fn search_outside_ascii_works_without_the_server() {
    let result = Client::start("email").call("read", at("ok", json!({"subject": "MÄRZ"})));
    assert_eq!((each(&result["messages"], "subject"), &result["total"]), (json!(["Rechnung März"]), &json!(1)));
}

#[test]
fn change_names_the_messages_that_are_missing() {
    let result = Client::start("email").call("mark", at("ok", json!({"uid": [2, 9], "as": "read"})));
    assert_eq!(result, json!({"count": 1, "skipped": [9]}));
}
