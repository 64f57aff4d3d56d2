//! The tool `email.poll`, with Dovecot.

use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, UNIX_EPOCH};

use serde_json::{Value, json};

use super::daemon::Daemon;
use super::email::start_dovecot;
use super::{client, each, with};
use crate::client::Client;

/// 2025-03-31T08:00:00Z.
const SINCE: u64 = 1_743_408_000;

/// Delivers the message `number`, which arrives `seconds` after `SINCE`.
fn deliver(daemon: &Daemon, number: u32, seconds: i64, header: &str) {
    let name = format!("mail/new/{number}.test");
    daemon.write(&name, &format!("{header}\n\ntext\n"));
    let time = UNIX_EPOCH + Duration::from_secs(SINCE.saturating_add_signed(seconds));
    File::open(daemon.path().join(name)).and_then(|file| file.set_modified(time)).expect("it is ours");
}

/// Makes Dovecot assign new UIDs, under this `validity`.
fn renumber(daemon: &Daemon, validity: u32) {
    for file in fs::read_dir(daemon.path().join("mail")).expect("it exists").flatten() {
        if file.file_name().to_string_lossy().starts_with("dovecot") {
            fs::remove_file(file.path()).expect("it is a file");
        }
    }
    daemon.write("mail/dovecot-uidlist", &format!("3 V{validity} N1\n"));
}

struct Reader {
    email: Client,
    account: Value,
    cursor: Value,
}

impl Reader {
    fn new(daemon: &Daemon, port: u16) -> Self {
        let account = json!({"server": format!("imap://127.0.0.1:{port}"), "user": "robot", "password": "sesame"});
        Self { email: client("email", daemon.path()), account, cursor: Value::Null }
    }

    fn arguments(&self) -> Value {
        with(&self.account, json!({"cursor": self.cursor, "since": "2025-03-31T08:00:00Z", "limit": 2}))
    }

    /// All new messages. It handles only the first one of each call, as a caller does that is killed then.
    fn new_messages(&mut self) -> Value {
        let mut messages = Vec::new();
        loop {
            let result = self.email.call("poll", self.arguments());
            let Some(first) = result["messages"].get(0) else {
                self.cursor = result["cursor"].clone();
                return messages.into();
            };
            self.cursor = first["cursor"].clone();
            messages.push(first.clone());
            assert!(messages.len() < 20, "{messages:?}");
        }
    }
}

#[test]
#[ignore = "needs dovecot"]
fn each_message_is_polled_once_across_renumbering() {
    let (daemon, port, _) = start_dovecot(|daemon| {
        deliver(daemon, 1, -1, "Subject: old");
        (2..=4).for_each(|number| deliver(daemon, number, 0, "Subject: twin\nMessage-ID: <a@example.com>"));
        deliver(daemon, 5, 1, "Subject: no id");
    });
    let mut reader = Reader::new(&daemon, port);
    assert_eq!(reader.email.call("poll", reader.arguments())["more"], true);
    reader.email.call("mark", with(&reader.account, json!({"uid": 3, "as": "read"})));
    let first = reader.new_messages();
    assert_eq!(each(&first, "subject"), json!(["twin", "twin", "twin", "no id"]));
    assert_eq!(first[3]["receivedAt"], "2025-03-31T08:00:01Z");
    deliver(&daemon, 6, -500, "Subject: moved here");
    assert_eq!(each(&reader.new_messages(), "subject"), json!(["moved here"]));

    let named = with(&reader.account, json!({"uid": 1, "uidValidity": first[0]["uidValidity"]}));
    assert_eq!(reader.email.call("delete", named.clone())["count"], 1);
    reader.email.fails("read", named.clone(), "runtime 404", "moved or deleted");
    deliver(&daemon, 7, 0, "Subject: twin\nMessage-ID: <a@example.com>");
    deliver(&daemon, 8, 2, "Subject: late");
    renumber(&daemon, 7);
    let renumbered = reader.new_messages();
    assert_eq!(
        json!([each(&renumbered, "subject"), each(&renumbered, "uidValidity")]),
        json!([["twin", "late"], [7, 7]])
    );
    for tool in ["read", "delete"] {
        reader.email.fails(tool, named.clone(), "runtime 404", "have changed");
    }

    for file in ["new", "cur"].iter().flat_map(|name| fs::read_dir(daemon.path().join("mail").join(name))).flatten() {
        let time = UNIX_EPOCH + Duration::from_secs(SINCE + 900);
        File::open(file.expect("a file").path()).and_then(|file| file.set_modified(time)).expect("it is ours");
    }
    renumber(&daemon, 8);
    reader.email.fails("poll", reader.arguments(), "runtime 500", "old messages look new");
}

#[test]
#[ignore = "needs dovecot"]
fn unreadable_message_does_not_block_the_next() {
    let (daemon, port, _) = start_dovecot(|daemon| {
        (1..=3).for_each(|number| deliver(daemon, number, 0, &format!("Subject: {number}")));
        fs::set_permissions(daemon.path().join("mail/new/2.test"), PermissionsExt::from_mode(0o0)).expect("it is ours");
    });
    let messages = Reader::new(&daemon, port).new_messages();
    assert_eq!(json!([each(&messages, "uid"), each(&messages, "subject")]), json!([[1, 2, 3], ["1", null, "3"]]));
    assert!(messages[1]["error"].is_string() && messages[2]["error"].is_null(), "{messages}");
}

#[test]
#[ignore = "needs dovecot"]
fn messages_wait_during_an_outage() {
    let mut files = Vec::new();
    let (daemon, port, _) = start_dovecot(|daemon| {
        (1..=3).for_each(|number| deliver(daemon, number, 0, &format!("Subject: {number}")));
        for name in ["mail/new/2.test", "mail/new/3.test"] {
            let file = File::open(daemon.path().join(name)).expect("it exists");
            file.set_permissions(PermissionsExt::from_mode(0o0)).expect("it is ours");
            files.push(file);
        }
    });
    let mut reader = Reader::new(&daemon, port);
    let first = reader.email.call("poll", reader.arguments());
    assert_eq!(json!([each(&first["messages"], "subject"), first["more"]]), json!([["1"], true]));
    reader.cursor = first["cursor"].clone();
    reader.email.fails("poll", reader.arguments(), "runtime 500", "message 2 waits");
    for file in files {
        file.set_permissions(PermissionsExt::from_mode(0o600)).expect("it is ours");
    }
    assert_eq!(each(&reader.new_messages(), "subject"), json!(["2", "3"]));

    let wrapped = with(&reader.account, json!({"server": format!("imaps://127.0.0.1:{port}")}));
    reader.email.fails("poll", wrapped, "communication 503", "does not begin with TLS");
}
