//! The server `sql`. SQLite, PostgreSQL and MariaDB pass the same checks.

use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::daemon::{Daemon, find, free_port};
use super::{client, each, with};
use crate::client::{Client, eventually};

const INVALID: &str = "validation 400";
const DENIED: &str = "authorization 403";
const LOST: &str = "lost 500";

/// A session, and the arguments of its connection.
struct Database {
    client: Client,
    login: Value,
}

impl Database {
    fn new(folder: &Path, login: Value) -> Self {
        Self { client: client("sql", folder), login }
    }

    fn arguments(&self, sql: &str, more: Value) -> Value {
        let is_postgres = self.login["url"].as_str().is_some_and(|url| url.starts_with("postgres"));
        let numbered =
            (1..=sql.matches('?').count()).fold(sql.to_owned(), |sql, at| sql.replacen('?', &format!("${at}"), 1));
        with(&with(&self.login, json!({"sql": if is_postgres { &numbered } else { sql }})), more)
    }

    #[track_caller]
    fn call(&mut self, tool: &str, sql: &str, more: Value) -> Value {
        self.client.call(tool, self.arguments(sql, more))
    }

    #[track_caller]
    fn fails(&mut self, sql: &str, more: Value, error: &str, cause: &str) {
        let outcome = self.client.fails("execute", self.arguments(sql, more), error, cause);
        assert!(!outcome.message.contains("sesame"), "{}", outcome.message);
    }

    #[track_caller]
    fn value(&mut self, sql: &str) -> Value {
        let result = self.call("query", sql, json!({}));
        result["rows"][0][result["columns"][0].as_str().expect("a column")].clone()
    }

    fn ids(&mut self) -> Value {
        each(&self.call("query", "SELECT id FROM t ORDER BY id", json!({}))["rows"], "id")
    }

    fn insert(&mut self, id: u32) {
        self.call("execute", "INSERT INTO t (id) VALUES (?)", json!({"parameters": [id]}));
    }

    fn begin(&mut self) {
        assert!(self.client.outcome("begin", self.login.clone()).has_state);
    }

    fn check_values(&mut self, timestamp: &str, bytes: &str) {
        let columns =
            format!("n BIGINT, d DECIMAL(10,4), b BOOLEAN, day DATE, at {timestamp}, j JSON, raw {bytes}, s TEXT");
        self.call("execute", &format!("CREATE TABLE t (id INTEGER PRIMARY KEY, {columns})"), json!({}));
        let row = json!({"id": 1, "n": 9_007_199_254_740_993_i64, "d": -10000.05, "b": true, "day": "2025-03-31",
            "at": "2025-03-31T08:00:01", "j": {"a": [1]}, "raw": {"base64": "AP8="}, "s": "'); DROP TABLE t; -- 日本 😀"});
        let full: Vec<_> = row.as_object().expect("a row").values().collect();
        let sets = json!({"parameterSets": [full, [2, null, null, null, null, null, null, null, null]]});
        assert_eq!(self.call("execute", "INSERT INTO t VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)", sets)["affected"], 2);
        let found = self.call("query", "SELECT * FROM t ORDER BY id", json!({"limit": 1}));
        assert_eq!(json!([found["rows"], found["total"]]), json!([[row], 2]));
        let found = self.call("query", "SELECT d, d FROM t WHERE id = ?", json!({"parameters": [2]}));
        assert_eq!(found["rows"], json!([{"d": null, "d_2": null}]));
        assert_eq!(self.call("execute", "UPDATE t SET b = b", json!({}))["affected"], 2);
        self.fails("INSERT INTO t (id) VALUES (?)", json!({"parameterSets": [[3], [1]]}), INVALID, "");
        self.fails("INSERT INTO t (id) VALUES (?)", json!({}), INVALID, "has 1 parameters");
        self.fails("DELETE FROM t; DROP TABLE t", json!({}), INVALID, "");
        self.fails("/* now */ begin", json!({}), INVALID, "use the tools");
        assert_eq!(self.ids(), json!([1, 2]));
    }

    fn check_transactions(&mut self, other: &mut Self, endless: &str) {
        self.begin();
        self.insert(3);
        self.fails("INSERT INTO t (id) VALUES (?)", json!({"parameterSets": [[4], [1]]}), INVALID, "");
        assert_eq!([self.ids(), other.ids()], [json!([1, 2, 3]), json!([1, 2])]);
        assert!(!self.client.outcome("commit", json!({})).has_state);
        self.begin();
        self.insert(5);
        assert_eq!(self.client.call("rollback", json!({}))["rolledBack"], true);
        self.begin();
        self.insert(6);
        self.fails(endless, json!({"timeoutSeconds": 2}), "timeout 408", "timed out");
        self.fails("DELETE FROM t", json!({}), LOST, "transaction is lost");
        self.client.fails("commit", json!({}), LOST, "transaction is lost");
        // This waits for the lock on the row unless the server has stopped the endless statement.
        other.insert(6);
        assert_eq!(self.ids(), json!([1, 2, 3, 6]));
    }

    /// `alias` is another spelling of the URL.
    fn check_alias(&mut self, alias: &str) {
        self.begin();
        self.call("execute", "DELETE FROM t", json!({"url": alias}));
        assert_eq!(self.ids(), json!([]));
        assert_eq!(self.client.call("rollback", json!({"url": alias}))["rolledBack"], true);
        assert_eq!(self.ids(), json!([1, 2, 3, 6]));
    }

    fn check_rejected_result(&mut self) {
        let update = |text: String| json!({"parameters": [text]});
        let sql = "UPDATE t SET s = ? WHERE id = 2 RETURNING s";
        self.call("query", sql, update("short".to_owned()));
        self.client.fails("query", self.arguments(sql, update("x".repeat(1_000_000))), INVALID, "exceeds");
        assert_eq!(self.value("SELECT length(s) FROM t WHERE id = 2"), 5);
    }

    /// `kill` ends the connection whose number `id` selects. `count` counts such connections.
    fn check_broken_connections(&mut self, other: &mut Self, [id, kill, count]: [&str; 3]) {
        let mut end = |database: &mut Self| {
            let number = database.value(id);
            assert_eq!(database.value(id), number, "the connection is reused");
            other.call("execute", &kill.replace("ID", &number.to_string()), json!({}));
            let count = count.replace("NUMBER", &number.to_string());
            eventually(|| if other.value(&count) == 0 { Ok(()) } else { Err("it is connected".to_owned()) });
        };
        end(self);
        self.begin();
        self.insert(7);
        end(self);
        for _ in 0..2 {
            self.fails("DELETE FROM t", json!({}), LOST, "transaction is lost");
        }
        self.client.call("rollback", json!({}));
        assert_eq!(self.ids(), json!([1, 2, 3, 6]));
    }

    fn check_login(&mut self) {
        self.begin();
        self.fails("SELECT 1", json!({"user": "other"}), INVALID, "another `user`");
        self.client.call("rollback", json!({}));
        self.fails("SELECT 1", json!({"password": "not sesame"}), DENIED, "robot");
        self.fails("SELECT 1", json!({"caFile": null, "tls": true}), DENIED, "`caFile`");
        self.fails("SELECT 1", json!({"url": "mysql://robot:sesame@127.0.0.1:port/a"}), INVALID, "the URL");
    }
}

#[test]
fn sqlite_keeps_values_and_transactions() {
    let folder = TempDir::new().expect("a folder");
    let [mut database, mut other] = [(); 2].map(|()| Database::new(folder.path(), json!({"url": "sqlite:a.db"})));
    database.client.fails("query", database.arguments("SELECT 1", json!({})), "runtime 404", "a.db");
    database.check_values("DATETIME", "BLOB");
    let endless = "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT n FROM r";
    database.check_transactions(&mut other, endless);
    database.client.fails("query", database.arguments(endless, json!({})), INVALID, "`limit`");
    database.check_alias("sqlite://./a.db");
    database.check_rejected_result();
    database.call("execute", "CREATE TABLE u (id INTEGER PRIMARY KEY)", json!({}));
    let inserts = [
        ("INSERT INTO t (s) VALUES ('a')", json!(7)),
        ("INSERT INTO t (id) VALUES (1) ON CONFLICT DO UPDATE SET s = 'b'", Value::Null),
        ("INSERT INTO u VALUES (7)", json!(7)),
    ];
    for (sql, id) in inserts {
        assert_eq!(database.call("execute", sql, json!({})), json!({"affected": 1, "lastInsertId": id}), "{sql}");
    }
    let in_memory = database.arguments("CREATE TABLE t (a)", json!({"url": "sqlite::memory:"}));
    assert!(database.client.outcome("execute", in_memory).has_state);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn postgresql_keeps_values_and_transactions() {
    let (initdb, postgres) = (find("initdb"), find("postgres"));
    let (mut daemon, port) = (Daemon::new(), free_port());
    daemon.write("password", "sesame");
    daemon.run(&initdb, "-D data -U robot --pwfile password -A scram-sha-256 -E UTF8 --no-locale --no-sync");
    let options =
        format!("-D data -F -h 127.0.0.1 -p {port} -k ~ -l --ssl_cert_file=~/cert.pem --ssl_key_file=~/key.pem");
    daemon.start(daemon.command(&postgres, &options), "QUIT", port, "ready to accept");
    let url = format!("postgres://127.0.0.1:{port}/postgres");
    let mut database =
        Database::new(daemon.path(), json!({"url": url, "user": "robot", "password": "sesame", "caFile": "ca.pem"}));
    let mut other = Database::new(daemon.path(), json!({"url": url.replace("//", "//robot:s%65same@")}));
    database.check_values("TIMESTAMP", "BYTEA");
    database.check_transactions(&mut other, "SELECT pg_sleep(1000)");
    database.check_alias(&format!("postgresql://robot@localhost:{port}/postgres?sslmode=require"));
    database.check_rejected_result();
    let count = "SELECT count(*) FROM pg_stat_activity WHERE pid = NUMBER";
    database
        .check_broken_connections(&mut other, ["SELECT pg_backend_pid()", "SELECT pg_terminate_backend(ID)", count]);
    database.check_login();
    let values = [
        ("ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()", json!(true)),
        ("0.000012::numeric", json!(0.000012)),
        ("2e8::numeric", json!(200_000_000)),
        ("12345678901234567.89", json!("12345678901234567.89")),
        ("0.1::real", json!(0.1)),
        ("'2025-03-31 08:00+02'::timestamptz", json!("2025-03-31T06:00:00Z")),
        ("'{{1,NULL},{3,4}}'::int[]", json!([[1, null], [3, 4]])),
    ];
    for (expression, expected) in values {
        assert_eq!(database.value(&format!("SELECT {expression}")), expected);
    }
    let list = json!(["a\",\\b", null]);
    assert_eq!(database.call("query", "SELECT ?::text[] AS a", json!({"parameters": [list]}))["rows"][0]["a"], list);
    database.client.fails("query", database.arguments("SELECT point(1, 2) AS p", json!({})), INVALID, "`p::text`");
}

#[test]
#[ignore = "needs MariaDB"]
fn mariadb_keeps_values_and_transactions() {
    let mariadbd = find("mariadbd");
    let install = find("mariadb-install-db");
    let (mut daemon, port) = (Daemon::new(), free_port());
    let common =
        "--no-defaults --datadir=~/data --innodb-log-file-size=4M --innodb-flush-method=nosync --debug-no-sync";
    daemon.run(&install, &format!("{common} --skip-test-db"));
    let setup =
        "CREATE DATABASE a CHARACTER SET utf8mb4;\nGRANT ALL ON *.* TO robot@'127.0.0.1' IDENTIFIED BY 'sesame';\n";
    daemon.write("setup.sql", setup);
    let options = format!(
        "{common} --bind-address=127.0.0.1 --port={port} --socket=~/socket --skip-name-resolve --init-file=~/setup.sql \
         --ssl-cert=~/cert.pem --ssl-key=~/key.pem"
    );
    daemon.start(daemon.command(&mariadbd, &options), "KILL", port, "ready for connections");
    let login = json!({"url": format!("mysql://127.0.0.1:{port}/a"), "user": "robot", "password": "sesame"});
    let mut database = Database::new(daemon.path(), with(&login, json!({"caFile": "ca.pem"})));
    let mut other = Database::new(daemon.path(), login);
    database.check_values("DATETIME", "BLOB");
    database.check_transactions(&mut other, "SELECT SLEEP(1000)");
    let count = "SELECT count(*) FROM information_schema.processlist WHERE id = NUMBER";
    database.check_broken_connections(&mut other, ["SELECT CONNECTION_ID()", "KILL ID", count]);
    assert_ne!(database.call("query", "SHOW STATUS LIKE 'Ssl_cipher'", json!({}))["rows"][0]["Value"], "");
    database.begin();
    database.call("execute", "DELETE FROM t", json!({}));
    for sql in ["CREATE TABLE u (id SERIAL)", "# empty it\ntruncate t", "/* old */ DROP TABLE t"] {
        database.fails(sql, json!({}), INVALID, "would commit the transaction");
    }
    database.call("execute", "CREATE TEMPORARY TABLE v (id INT)", json!({}));
    database.client.call("rollback", json!({}));
    assert_eq!(database.ids(), json!([1, 2, 3, 6]));
    database.call("execute", "CREATE TABLE u (id SERIAL)", json!({}));
    assert_eq!(database.call("execute", "INSERT INTO u VALUES ()", json!({}))["lastInsertId"], 1);
    database.check_login();
}
