//! The server `sql`: queries and transactions in SQLite, PostgreSQL and MySQL or MariaDB.

mod driver;
mod mysql;
mod postgres;
mod postgres_value;
mod rows;
mod server;
mod session;
mod sqlite;
mod target;
mod value;

use std::path::PathBuf;

use driver::Statement;
use fleet_tool_server::{Call, Failure, Server, Toolset};
use fleet_tool_support::deadline::Deadline;
use fleet_tool_support::endpoint;
use fleet_tool_support::joined::Joined;
use rows::Rows;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use server::Login;
use session::Session;

/// The arguments of a tool follow `url`.
type Connected<T> = Joined<Connection, T, 1>;

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Connection {
    /// The database: sqlite:PATH, postgres://HOST/NAME or mysql://HOST/NAME.
    url: String,
    /// The name of the account.
    user: Option<String>,
    /// The password of the account.
    password: Option<String>,
    /// Whether to use TLS. Default: true, except on loopback.
    tls: Option<bool>,
    /// A PEM file with the authorities to trust. Default: those of the system.
    ca_file: Option<PathBuf>,
    /// Whether to check the server's certificate. With false, anybody on the way can pose as the server. Default: true.
    verify: Option<bool>,
    /// The time limit. Default: 60.
    timeout_seconds: Option<f64>,
}

impl Connection {
    fn login(&self) -> Login<'_> {
        let (user, password, ca_file) = (self.user.as_deref(), self.password.as_deref(), self.ca_file.as_deref());
        let endpoint = endpoint::Login { url: &self.url, user, password, tls: self.tls, ca_file };
        Login { endpoint, verify: self.verify }
    }
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Query {
    /// One statement. Its parameters are $1, $2 in PostgreSQL, and ? in the others.
    sql: String,
    /// The values of the parameters.
    #[serde(default)]
    parameters: Vec<Value>,
    /// How many rows to skip.
    #[serde(default)]
    offset: usize,
    /// The most rows to return. Default: all.
    limit: Option<usize>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Execute {
    /// One statement. Its parameters are $1, $2 in PostgreSQL, and ? in the others.
    sql: String,
    /// The values of the parameters.
    parameters: Option<Vec<Value>>,
    /// Lists of values. The statement runs once for each list, and all runs take effect or none.
    parameter_sets: Option<Vec<Vec<Value>>>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct End {
    /// The database, if several have a transaction.
    url: Option<String>,
    /// The time limit. Default: 60.
    timeout_seconds: Option<f64>,
}

/// Starts a session. It opens nothing before the first call.
pub fn server() -> Box<dyn Server> {
    let tools = Toolset::new(Session::default())
        .tool("query", "Runs a statement that returns rows. Returns `columns`, `rows`, `count` and `total`.", query)
        .tool("execute", "Runs a statement that changes data. Returns `affected` and `lastInsertId`.", execute)
        .tool("begin", "Begins a transaction. Later calls with the same `url` belong to it.", begin)
        .tool("commit", "Commits the transaction.", commit)
        .tool("rollback", "Undoes the transaction, if there is one. Returns `rolledBack`.", rollback)
        .nullable(&["query", "execute"], &["parameters"]);
    Box::new(tools)
}

fn query(session: &mut Session, Joined(connection, arguments): Connected<Query>, _: &Call) -> Result<Value, Failure> {
    let statement = Statement::new(&arguments.sql, std::slice::from_ref(&arguments.parameters))?;
    let mut rows = Rows::new(arguments.offset, arguments.limit);
    session.run(connection.login(), &statement, Some(&mut rows), Deadline::new(connection.timeout_seconds)?)?;
    Ok(rows.finish())
}

fn execute(
    session: &mut Session,
    Joined(connection, arguments): Connected<Execute>,
    _: &Call,
) -> Result<Value, Failure> {
    let sets = match (&arguments.parameters, &arguments.parameter_sets) {
        (Some(_), Some(_)) => return Err(Failure::invalid("give either `parameters` or `parameterSets`")),
        (Some(parameters), None) => std::slice::from_ref(parameters),
        (None, Some(sets)) => sets,
        (None, None) => &[Vec::new()][..],
    };
    let statement = Statement::new(&arguments.sql, sets)?;
    let changes = session.run(connection.login(), &statement, None, Deadline::new(connection.timeout_seconds)?)?;
    Ok(json!({"affected": changes.affected, "lastInsertId": changes.last_insert_id}))
}

fn begin(session: &mut Session, connection: Connection, _: &Call) -> Result<Value, Failure> {
    session.begin(connection.login(), Deadline::new(connection.timeout_seconds)?)?;
    Ok(json!({"begun": true}))
}

fn commit(session: &mut Session, End { url, timeout_seconds }: End, _: &Call) -> Result<Value, Failure> {
    session.commit(url.as_deref(), Deadline::new(timeout_seconds)?)?;
    Ok(json!({"committed": true}))
}

fn rollback(session: &mut Session, End { url, timeout_seconds }: End, _: &Call) -> Result<Value, Failure> {
    Ok(json!({"rolledBack": session.rollback(url.as_deref(), Deadline::new(timeout_seconds)?)?}))
}
