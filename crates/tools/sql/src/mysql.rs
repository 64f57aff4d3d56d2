//! The driver for MySQL and MariaDB.

use fleet_tool_server::{Failure, FailureKind};
use fleet_tool_support::certificates::Check;
use fleet_tool_support::deadline::Deadline;
use fleet_tool_support::endpoint::{Executor, NO_TLS, describe};
use mysql_async::consts::{ColumnFlags, ColumnType};
use mysql_async::prelude::Queryable;
use mysql_async::{Column, Conn, DriverError, Error, Opts, OptsBuilder, Params, SslOpts, Value as Stored};
use serde_json::Value;

use super::driver::{CLEANUP_TIME, Changes, Driver, Statement};
use super::rows::Rows;
use super::server::Server;
use super::value;

/// The character set of columns that hold bytes.
const BINARY: u16 = 63;
/// The library ignores a wrong name only if the text of the error contains this word, which rustls no longer writes. That text
/// does quote the expected name.
const ANY_NAME: &str = "NotValidForName";

/// The first words of statements that always commit an open transaction.
const COMMITTING: [&str; 15] = [
    "ALTER",
    "ANALYZE",
    "CACHE",
    "CHECK",
    "FLUSH",
    "GRANT",
    "INSTALL",
    "LOCK",
    "OPTIMIZE",
    "RENAME",
    "REPAIR",
    "RESET",
    "REVOKE",
    "TRUNCATE",
    "UNINSTALL",
];

struct Mysql {
    connection: Conn,
    server: Server,
    is_mariadb: bool,
    executor: Executor,
}

pub(super) fn connect(server: &Server, deadline: Deadline) -> Result<Box<dyn Driver>, Failure> {
    // The library uses the provider of the process. An error means that there already is one.
    drop(rustls::crypto::aws_lc_rs::default_provider().install_default());
    let executor = Executor::new()?;
    let opened = executor.run(deadline.remaining(), async {
        let mut connection = open(server).await?;
        let version: Option<String> = connection.query_first("SELECT VERSION()").await?;
        Ok((connection, version.is_some_and(|version| version.contains("MariaDB"))))
    });
    let opened = opened.ok_or_else(|| deadline.passed(&server.endpoint.action()))?;
    let (connection, is_mariadb) = opened.map_err(|error| failure(server, &error))?;
    Ok(Box::new(Mysql { connection, server: server.clone(), is_mariadb, executor }))
}

async fn open(Server { endpoint, check, .. }: &Server) -> Result<Conn, Error> {
    let options = OptsBuilder::default()
        .ip_or_hostname(endpoint.host.as_str())
        .tcp_port(endpoint.port)
        .user(endpoint.user.as_deref())
        .pass(endpoint.password.as_deref())
        .db_name(Some(endpoint.path.as_str()).filter(|name| !name.is_empty()))
        .prefer_socket(false)
        // Like the other databases, an update then counts the rows that already have the new values.
        .client_found_rows(true);
    if !endpoint.uses_tls {
        return Conn::new(options).await;
    }
    let roots: Vec<_> = endpoint.authorities().iter().map(|certificate| certificate.to_vec().into()).collect();
    let tls = SslOpts::default()
        .with_disable_built_in_roots(!roots.is_empty())
        .with_root_certs(roots)
        .with_danger_skip_domain_validation(*check == Check::Authority)
        .with_danger_accept_invalid_certs(*check == Check::Nothing);
    // The real name comes first, because a proxy may choose the server by it.
    match Conn::new(options.clone().ssl_opts(tls.clone())).await {
        Err(error) if *check == Check::Authority && describe(&error).contains("not valid for name") => {
            Conn::new(options.ssl_opts(tls.with_danger_tls_hostname_override(Some(ANY_NAME)))).await
        }
        result => result,
    }
}

impl Mysql {
    /// Runs `work`. At the deadline it ends the connection from another one, so that the server stops the statement.
    fn until<T>(
        &mut self,
        deadline: Deadline,
        work: impl AsyncFnOnce(&mut Conn, &Server) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let (id, options): (_, Opts) = (self.connection.id(), self.connection.opts().clone());
        self.executor.run(deadline.remaining(), work(&mut self.connection, &self.server)).unwrap_or_else(|| {
            let kill = async {
                let mut other = Conn::new(options).await?;
                other.query_drop(format!("KILL {id}")).await?;
                other.disconnect().await
            };
            drop(self.executor.run(CLEANUP_TIME, kill));
            Err(deadline.passed(&self.server.endpoint.action()))
        })
    }
}

impl Driver for Mysql {
    fn run(
        &mut self,
        statement: &Statement<'_>,
        mut rows: Option<&mut Rows>,
        deadline: Deadline,
    ) -> Result<Changes, Failure> {
        let is_mariadb = self.is_mariadb;
        self.until(deadline, async |connection, server| {
            let failed = |error| failure(server, &error);
            let prepared = connection.prep(statement.sql).await.map_err(failed)?;
            statement.require_parameters(prepared.num_params().into())?;
            let mut changes = Changes::default();
            for set in statement.sets {
                let parameters = set.iter().map(parameter).collect::<Result<Vec<_>, _>>()?;
                let mut found = connection.exec_iter(&prepared, Params::from(parameters)).await.map_err(failed)?;
                if let Some(rows) = &mut rows {
                    rows.set_columns(found.columns_ref().iter().map(Column::name_str));
                    while let Some(row) = found.next().await.map_err(failed)? {
                        rows.push(|index| {
                            let column = &row.columns_ref()[index];
                            Ok(row.as_ref(index).map(|stored| cell(stored, column, is_mariadb)).into())
                        })?;
                    }
                }
                found.drop_result().await.map_err(failed)?;
                changes.affected += connection.affected_rows();
                changes.last_insert_id = connection.last_insert_id().and_then(|id| id.try_into().ok());
            }
            Ok(changes)
        })
    }

    fn commits_before(&self, statement: &Statement<'_>) -> bool {
        let mut words = statement.rest.split_whitespace().map(str::to_uppercase);
        let next = words.find(|word| word != "OR" && word != "REPLACE").unwrap_or_default();
        match statement.verb.as_str() {
            "CREATE" | "DROP" => next != "TEMPORARY",
            "SET" => next.starts_with("PASSWORD"),
            verb => COMMITTING.contains(&verb),
        }
    }

    fn control(&mut self, sql: &str, deadline: Deadline) -> Result<(), Failure> {
        self.until(deadline, async |connection, server| {
            connection.query_drop(sql).await.map_err(|error| failure(server, &error))
        })
    }
}

fn failure(server: &Server, error: &Error) -> Failure {
    let endpoint = &server.endpoint;
    match error {
        Error::Server(error) => {
            let kind = match (error.code, error.state.get(..2).unwrap_or_default()) {
                (1044 | 1142 | 1143 | 1227 | 3159, _) | (_, "28") => FailureKind::Denied,
                (1049, _) => FailureKind::NotFound,
                (1927 | 4031, _) | (_, "08") => FailureKind::Unreachable,
                (_, "21" | "22" | "23" | "42") => FailureKind::Invalid,
                _ => FailureKind::Failed,
            };
            endpoint.failure(kind, &format!("{} (error {})", error.message, error.code))
        }
        Error::Driver(DriverError::NoClientSslFlagFromServer) => endpoint.failure(FailureKind::Denied, NO_TLS),
        Error::Io(_) | Error::Driver(DriverError::ConnectionClosed) => server.broken(error),
        other => endpoint.failure(FailureKind::Failed, &other.to_string()),
    }
}

fn parameter(value: &Value) -> Result<Stored, Failure> {
    Ok(match value {
        Value::Null => Stored::NULL,
        Value::Bool(flag) => Stored::Int((*flag).into()),
        Value::Number(number) => {
            let integer = number.as_i64().map(Stored::Int).or(number.as_u64().map(Stored::UInt));
            integer.or(number.as_f64().map(Stored::Double)).unwrap_or(Stored::NULL)
        }
        Value::String(text) => Stored::Bytes(text.clone().into_bytes()),
        other => Stored::Bytes(value::to_bytes(other)?.unwrap_or_else(|| other.to_string().into_bytes())),
    })
}

fn cell(stored: &Stored, column: &Column, is_mariadb: bool) -> Value {
    let (kind, is_one_wide) = (column.column_type(), column.column_length() == 1);
    match *stored {
        Stored::NULL => Value::Null,
        // BOOLEAN is another name for TINYINT(1).
        Stored::Int(number @ (0 | 1)) if kind == ColumnType::MYSQL_TYPE_TINY && is_one_wide => (number == 1).into(),
        Stored::Int(number) => number.into(),
        Stored::UInt(number) => number.into(),
        Stored::Float(number) => value::from_single(number),
        Stored::Double(number) => value::from_float(number),
        Stored::Date(year, month, day, ..) if kind == ColumnType::MYSQL_TYPE_DATE => {
            format!("{year:04}-{month:02}-{day:02}").into()
        }
        Stored::Date(year, month, day, hours, minutes, seconds, micros) => {
            let time = value::clock(microseconds(hours.into(), minutes, seconds, micros));
            format!("{year:04}-{month:02}-{day:02}T{time}").into()
        }
        Stored::Time(is_negative, days, hours, minutes, seconds, micros) => {
            let length = microseconds(i64::from(days) * 24 + i64::from(hours), minutes, seconds, micros);
            value::clock(if is_negative { -length } else { length }).into()
        }
        Stored::Bytes(ref bytes) if kind == ColumnType::MYSQL_TYPE_BIT && is_one_wide => (*bytes != [0]).into(),
        Stored::Bytes(ref bytes) => bytes_cell(bytes, column, is_mariadb),
    }
}

fn bytes_cell(bytes: &[u8], column: &Column, is_mariadb: bool) -> Value {
    let Ok(text) = str::from_utf8(bytes) else { return value::from_bytes(bytes) };
    match column.column_type() {
        ColumnType::MYSQL_TYPE_DECIMAL | ColumnType::MYSQL_TYPE_NEWDECIMAL => value::from_decimal(text),
        ColumnType::MYSQL_TYPE_JSON => value::from_json(text),
        _ if column.character_set() == BINARY => value::from_bytes(bytes),
        // MariaDB reports JSON as long text with a binary collation.
        ColumnType::MYSQL_TYPE_BLOB
            if is_mariadb && column.flags().contains(ColumnFlags::BINARY_FLAG) && text.starts_with(['{', '[']) =>
        {
            value::from_json(text)
        }
        _ => text.into(),
    }
}

fn microseconds(hours: i64, minutes: u8, seconds: u8, micros: u32) -> i64 {
    ((hours * 60 + i64::from(minutes)) * 60 + i64::from(seconds)) * 1_000_000 + i64::from(micros)
}
