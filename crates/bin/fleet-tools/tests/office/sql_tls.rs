//! How `sql` checks the identity of PostgreSQL and of MySQL, with the certificates that people really have.

use std::path::Path;

use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, date_time_ymd};
use serde_json::{Value, json};

use super::daemon::{Daemon, find, free_port};
use super::{client, with};
use crate::client::Client;

const INVALID: &str = "validation 400";
const DENIED: &str = "authorization 403";
/// `openssl req -x509` marks a certificate in this way.
const AUTHORITY: IsCa = IsCa::Ca(BasicConstraints::Unconstrained);

/// Calls that differ in the options of their URL and in further arguments.
struct Probe {
    client: Client,
    url: String,
    /// A statement whose value `a` is `yes` on a connection with TLS.
    sql: &'static str,
}

impl Probe {
    fn arguments(&self, options: &str, more: Value) -> Value {
        let url = format!("{}?{options}", self.url);
        with(&json!({"url": url, "user": "robot", "password": "sesame", "sql": self.sql}), more)
    }

    #[track_caller]
    fn encrypts(&mut self, options: &str, more: Value) {
        assert_eq!(self.client.call("query", self.arguments(options, more))["rows"], json!([{"a": "yes"}]));
    }

    #[track_caller]
    fn fails(&mut self, options: &str, more: Value, error: &str, cause: &str) {
        self.client.fails("query", self.arguments(options, more), error, cause);
    }

    /// No URL alone makes it accept an unknown certificate. `ca.pem` has not signed the server's.
    fn check_unknown_certificate(&mut self) {
        self.encrypts("", json!({"verify": false}));
        for mode in ["require", "REQUIRED", "verify-ca", "verify-full", "no-verify"] {
            for more in [json!({}), json!({"caFile": "ca.pem"})] {
                self.fails(&format!("sslmode={mode}"), more, DENIED, "`verify: false`");
            }
        }
        self.fails("", json!({"verify": true}), DENIED, "`caFile`");
        self.fails("sslmode=disable", json!({"verify": true}), INVALID, "needs TLS");
        self.fails("sslmode=verify-full", json!({"verify": false}), INVALID, "contradicts");
        self.fails("", json!({"verify": false, "caFile": "ca.pem"}), INVALID, "contradicts");
        self.fails("", json!({"verify": false, "password": "wrong"}), DENIED, "robot");
        let mut begin = self.arguments("", json!({"verify": false}));
        begin.as_object_mut().expect("an object").remove("sql");
        self.client.call("begin", begin);
        self.encrypts("", json!({}));
        self.encrypts("sslmode=require", json!({}));
        self.fails("sslmode=verify-full", json!({}), INVALID, "lacks the TLS settings");
        self.fails("", json!({"caFile": "ca.pem"}), INVALID, "lacks the TLS settings");
        self.client.call("rollback", json!({}));
    }

    /// `authority` has signed the server's certificate, which lacks the name in the URL.
    fn check_other_name(&mut self, authority: &str) {
        for options in ["sslmode=verify-ca", "ssl-mode=VERIFY_CA"] {
            self.encrypts(options, json!({"caFile": authority}));
        }
        for options in ["", "sslmode=require", "sslmode=verify-full", "ssl-mode=VERIFY_IDENTITY"] {
            self.fails(options, json!({"caFile": authority}), DENIED, "not valid for name");
        }
        // The authorities of the system sign for everybody.
        let mut command = crate::client::program();
        command.env("SSL_CERT_FILE", authority).env_remove("SSL_CERT_DIR");
        let arguments = self.arguments("sslmode=verify-ca", json!({}));
        Client::start_with("sql", &mut command).fails("query", arguments, DENIED, "not valid for name");
    }
}

/// Starts PostgreSQL with `cert.pem`. The database `template1` needs no password.
fn postgres(daemon: &mut Daemon) -> Probe {
    let port = free_port();
    daemon.write("password", "sesame");
    daemon.run(&find("initdb"), "-D data -U robot --pwfile password -E UTF8 --no-locale --no-sync");
    daemon.write("hba", "host template1 all 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n");
    let options = format!(
        "-D data -F -h 127.0.0.1 -p {port} -k ~ -l --ssl_cert_file=~/cert.pem --ssl_key_file=~/key.pem --hba_file=~/hba"
    );
    daemon.start(daemon.command(&find("postgres"), &options), "QUIT", port, "ready to accept");
    let sql = "SELECT 'yes' AS a FROM pg_stat_ssl WHERE pid = pg_backend_pid() AND ssl";
    Probe { client: client("sql", daemon.path()), url: format!("postgres://localhost:{port}/postgres"), sql }
}

/// Replaces `cert.pem` with a self-signed certificate without a host name.
fn sign_itself(daemon: &Daemon, is_ca: IsCa, last_year: i32) {
    let (mut certificate, key) = (CertificateParams::default(), KeyPair::generate().expect("a key"));
    certificate.is_ca = is_ca;
    certificate.not_after = date_time_ymd(last_year, 12, 31);
    daemon.write("cert.pem", &certificate.self_signed(&key).expect("signed").pem());
    daemon.write("key.pem", &key.serialize_pem());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn postgresql_may_have_a_self_signed_certificate() {
    let mut daemon = Daemon::new();
    sign_itself(&daemon, AUTHORITY, 2999);
    let mut probe = postgres(&mut daemon);
    probe.encrypts("sslmode=require", json!({"caFile": "cert.pem"}));
    probe.check_unknown_certificate();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn expired_certificate_is_refused_also_from_the_ca_file() {
    let mut daemon = Daemon::new();
    sign_itself(&daemon, AUTHORITY, 2001);
    postgres(&mut daemon).fails("", json!({"caFile": "cert.pem"}), DENIED, "expired");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn postgresql_honors_verify_ca_and_channel_binding() {
    let mut daemon = Daemon::new();
    let mut probe = postgres(&mut daemon);
    probe.check_other_name(&daemon.path().join("ca.pem").to_string_lossy());
    let known = || json!({"caFile": "cert.pem"});
    probe.encrypts("sslmode=require&channel_binding=require", known());
    probe.fails("channel_binding=require", json!({"tls": false}), DENIED, "requires channel binding");
    probe.fails("channel_binding=required", known(), INVALID, "`require`");
    probe.url = probe.url.trim_end_matches("postgres").to_owned() + "template1";
    probe.encrypts("channel_binding=prefer", known());
    probe.fails("channel_binding=require", known(), DENIED, "requires channel binding");
}

#[test]
#[ignore = "slow: needs MySQL"]
fn stock_mysql_works_with_tls_and_keeps_text() {
    let installed = std::env::var_os("FLEET_MYSQL_DIR").expect("FLEET_MYSQL_DIR is set; run .ci/install");
    let (mut daemon, port, mysqld) = (Daemon::new(), free_port(), Path::new(&installed).join("mysqld"));
    let common = "--no-defaults --datadir=~/data --innodb-redo-log-capacity=8M --innodb-flush-method=nosync";
    daemon.run(&mysqld, &format!("{common} --initialize-insecure"));
    daemon.write(
        "setup.sql",
        "CREATE DATABASE a;\nCREATE USER robot IDENTIFIED BY 'sesame';\nGRANT ALL ON *.* TO robot;\n",
    );
    let options = format!(
        "{common} --bind-address=127.0.0.1 --port={port} --socket=~/socket --mysqlx=OFF --init-file=~/setup.sql"
    );
    daemon.start(daemon.command(&mysqld, &options), "KILL", port, "ready for connections");
    let sql = "SELECT 'yes' AS a FROM performance_schema.session_status WHERE variable_name = 'Ssl_cipher' AND variable_value > ''";
    let mut probe = Probe { client: client("sql", daemon.path()), url: format!("mysql://127.0.0.1:{port}/a"), sql };
    probe.check_other_name(&daemon.path().join("data/ca.pem").to_string_lossy());
    probe.check_unknown_certificate();
    probe.fails("channel_binding=require", json!({}), INVALID, "only PostgreSQL");

    for sql in ["CREATE TABLE t (s TEXT COLLATE utf8mb4_bin, j JSON)", "INSERT INTO t VALUES ('[1]', '[1]')"] {
        probe.client.call("execute", probe.arguments("", json!({"sql": sql})));
    }
    let select = probe.arguments("", json!({"sql": "SELECT * FROM t"}));
    assert_eq!(probe.client.call("query", select.clone())["rows"], json!([{"s": "[1]", "j": [1]}]));

    let mut reload = |is_ca| {
        sign_itself(&daemon, is_ca, 2999);
        let paths = format!(
            "SET GLOBAL ssl_ca = NULL, ssl_cert = '{0}/cert.pem', ssl_key = '{0}/key.pem'",
            daemon.path().display()
        );
        for sql in [paths.as_str(), "ALTER INSTANCE RELOAD TLS"] {
            probe.client.call("execute", probe.arguments("", json!({"sql": sql})));
        }
        probe.client.outcome("query", probe.arguments("sslmode=verify-ca", json!({"caFile": "cert.pem"})))
    };
    assert!(reload(AUTHORITY).message.contains("`CA:FALSE`"));
    assert_eq!(reload(IsCa::ExplicitNoCa).value["rows"], json!([{"a": "yes"}]));
    drop(daemon);
    probe.client.fails("query", select, "communication 503", "refused");
}
