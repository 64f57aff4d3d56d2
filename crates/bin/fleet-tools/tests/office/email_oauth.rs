//! Logins with OAuth. The npm package `oidc-provider` issues the tokens, and Dovecot and aiosmtpd have it check them.

use std::fs;
use std::io::{BufRead, BufReader, Lines, Write};
use std::process::{Child, ChildStdout, Command, Stdio};

use serde_json::{Value, json};

use super::daemon::{Daemon, find, free_port};
use super::email::start_dovecot;
use super::{client, with};
use crate::client::{installed, program};

const DENIED: &str = "authorization 403";
const USER: &str = "robot@example.com";
const SECRET: &str = "a+b c&=d";

const PASSDB: &str =
    "auth_mechanisms = xoauth2\npassdb {\n driver = oauth2\n mechanisms = xoauth2\n args = ~/oauth2.conf\n}\n";
const INTROSPECTION: &str = "introspection_mode = post\nclient_id = server\nclient_secret = server
username_attribute = email\nactive_attribute = active\nactive_value = true\n";

/// The provider, which ends with its input.
struct Provider {
    process: Child,
    lines: Lines<BufReader<ChildStdout>>,
    url: String,
}

impl Provider {
    fn start() -> Self {
        let folder = std::env::var_os("FLEET_OIDC_PROVIDER_DIR").expect("the variable is set; run .ci/install");
        let mut command = Command::new(installed("node"));
        command.args(["--input-type=module", "--eval", include_str!("oauth_provider.mjs")]).current_dir(folder);
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("it starts");
        let mut lines = BufReader::new(process.stdout.take().expect("it is piped")).lines();
        let url = lines.next().expect("it prints its address").expect("it is text");
        Self { process, lines, url }
    }

    /// Sends `count`, `revoke`, `token`, or an address for the browser.
    fn ask(&mut self, line: &str) -> String {
        writeln!(self.process.stdin.as_mut().expect("it is piped"), "{line}").expect("it reads");
        self.lines.next().expect("it answers").expect("it is text")
    }

    /// Dovecot with one message, and its address.
    fn start_dovecot(&self) -> (Daemon, String) {
        let (daemon, port, _) = start_dovecot(|daemon| {
            daemon.write("mail/new/1.test", "Subject: a\n\nb\n");
            daemon.write("more.conf", PASSDB);
            daemon.write(
                "oauth2.conf",
                &format!("introspection_url = {}/token/introspection\n{INTROSPECTION}", self.url),
            );
        });
        (daemon, format!("imap://127.0.0.1:{port}"))
    }

    fn application(&self, server: &str, id: &str, secret: &str) -> Value {
        let oauth = json!({"clientId": id, "clientSecret": secret, "tokenUrl": format!("{}/token", self.url)});
        json!({"server": server, "user": USER, "oauth": oauth})
    }
}

impl Drop for Provider {
    fn drop(&mut self) {
        self.process.wait().expect("it is our child");
    }
}

#[test]
#[ignore = "needs dovecot, node and the npm package oidc-provider"]
fn application_reads_with_renewed_tokens() {
    let mut provider = Provider::start();
    let (daemon, server) = provider.start_dovecot();
    let (mut email, account) = (client("email", daemon.path()), provider.application(&server, "robot", SECRET));
    for _ in 0..2 {
        assert_eq!(email.call("read", account.clone())["messages"][0]["text"], "b");
        assert_eq!(provider.ask("count"), "1", "a valid token is used again");
    }
    for tokens in ["2", "3"] {
        email.call("read", provider.application(&server, "brief", SECRET));
        assert_eq!(provider.ask("count"), tokens, "a token is replaced before it expires");
    }
    let token = provider.ask("token");
    let given = with(&account, json!({"oauth": {"accessToken": token}}));
    email.call("read", given.clone());
    email.fails("read", provider.application(&server, "robot", "mistyped"), DENIED, "check `clientId`, `clientSecret`");
    email.fails("read", with(&account, json!({"password": "a"})), "validation 400", "not both");
    provider.ask("revoke");
    email.call("read", account);
    assert_eq!(provider.ask("count"), "4", "a revoked token is replaced");
    let refused = email.fails("read", given, DENIED, "`accessToken` may have expired").message;
    assert!(refused.contains(r#""status":"401""#) && !refused.contains(&token), "{refused}");
}

#[test]
#[ignore = "needs python3-aiosmtpd, node and the npm package oidc-provider"]
fn application_sends_with_renewed_tokens() {
    let (mut provider, mut daemon, port) = (Provider::start(), Daemon::new(), free_port());
    daemon.write("server.py", include_str!("smtp_server.py"));
    daemon.write("introspection", &format!("{}/token/introspection", provider.url));
    daemon.start(daemon.command(&find("python3"), &format!("server.py {port}")), "KILL", port, "ready");
    let mut email = client("email", daemon.path());
    let message =
        with(&provider.application(&format!("smtp://127.0.0.1:{port}"), "robot", SECRET), json!({"to": USER}));
    email.call("send", message.clone());
    provider.ask("revoke");
    email.call("send", message.clone());
    email.fails("send", with(&message, json!({"user": "other@example.com"})), DENIED, r#"{"status":"401""#);
    assert!(daemon.path().join("sent-2.eml").exists() && !daemon.path().join("sent-3.eml").exists());
}

#[test]
#[ignore = "needs dovecot, node and the npm package oidc-provider"]
fn sign_in_outlasts_jobs_with_a_token_folder() {
    let mut provider = Provider::start();
    let (daemon, server) = provider.start_dovecot();
    daemon.write("secret", &format!("{SECRET}\n"));
    let options = format!(
        "sign-in {server} --user {USER} --client-id robot --client-secret-file secret --token-folder tokens \
         --scope openid --sign-in-url {0}/auth --token-url {0}/token",
        provider.url
    );
    let mut command = program();
    command.args(options.split(' ')).current_dir(daemon.path()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut process = command.spawn().expect("it starts");
    let mut notes = BufReader::new(process.stderr.take().expect("it is piped")).lines().map_while(Result::ok);
    let page = provider.ask(&notes.nth(1).expect("it names the page"));
    if !page.contains("You can close this page") {
        process.kill().expect("it is our child");
    }
    let output = process.wait_with_output().expect("it ends");
    assert!(output.status.success(), "{page} {:?}", notes.collect::<Vec<_>>());
    let mut account: Value = serde_json::from_slice(&output.stdout).expect("it prints JSON");

    client("email", daemon.path()).call("read", account.clone());
    provider.ask("revoke");
    // Each process stands for a job. A second use of a refresh token would end the sign-in.
    std::thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| client("email", daemon.path()).call("read", account.clone()));
        }
    });
    assert_eq!(provider.ask("count"), "3", "the jobs share one renewal");
    let token = provider.ask("token");
    for file in fs::read_dir(daemon.path().join("tokens")).expect("the folder exists").flatten() {
        assert!(!String::from_utf8_lossy(&fs::read(file.path()).expect("a file")).contains(&token));
    }
    account["oauth"] = with(&account["oauth"], json!({"tokenFolder": null}));
    client("email", daemon.path()).fails("read", account, DENIED, "set `tokenFolder`");
}
