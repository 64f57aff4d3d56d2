//! The connections and transactions of one job.
//!
//! Two rules hold for all databases. A failed call changes nothing in a transaction, which stays open. When a transaction
//! is lost, all calls for its database fail until the workflow ends it or begins another: none commits on its own.

use fleet_tool_server::{Failure, FailureKind, State};
use fleet_tool_support::deadline::Deadline;
use fleet_tool_support::endpoint;
use tempfile::TempDir;

use super::driver::{CLEANUP_TIME, Changes, Driver, Statement};
use super::rows::Rows;
use super::server::{Login, Server};
use super::target::{Database, Target};
use super::{mysql, postgres, sqlite};

/// Most open transactions, and most connections without one.
const CONNECTIONS_MAX: usize = 8;
const LOST: &str = "the transaction is lost; call `rollback` or `begin`, and repeat its statements";

#[derive(Default)]
pub(super) struct Session {
    /// Connections without a transaction, the most recently used one last.
    idle: Vec<Connection>,
    transactions: Vec<Transaction>,
    /// The folder of `sqlite::memory:`. As a file, that database outlives a connection.
    scratch: Option<TempDir>,
}

struct Connection {
    target: Target,
    driver: Box<dyn Driver>,
}

struct Transaction {
    database: Database,
    user: Option<String>,
    /// `None` if the transaction is lost.
    connection: Option<Connection>,
}

impl State for Session {
    fn is_in_use(&self) -> bool {
        !self.transactions.is_empty() || self.scratch.is_some()
    }
}

impl Session {
    /// Runs a statement in the transaction of its database, or else on its own.
    pub(super) fn run(
        &mut self,
        login: Login<'_>,
        statement: &Statement<'_>,
        rows: Option<&mut Rows>,
        deadline: Deadline,
    ) -> Result<Changes, Failure> {
        let target = self.target(login)?;
        let database = target.database();
        if let Some(transaction) = self.transactions.iter_mut().find(|transaction| transaction.database == database) {
            if target.user().is_some_and(|user| Some(user) != transaction.user.as_deref()) {
                return Err(Failure::invalid(
                    "this database has a transaction of another `user`; call `commit` or `rollback` first",
                ));
            }
            let open = transaction.connection.as_ref().map(|connection| &connection.target);
            if let (Some(Target::Server(open)), Target::Server(wanted)) = (open, &target)
                && !open.satisfies(wanted, login)
            {
                return Err(Failure::invalid(
                    "the transaction of this database lacks the TLS settings of this call; give them to `begin` too",
                ));
            }
            return transaction.run(statement, rows, deadline);
        }
        let mut connection =
            self.connect(target, rows.is_none() || login.endpoint.url.ends_with(":memory:"), deadline)?;
        let driver = &mut connection.driver;
        let begin = match statement.sets.len() {
            2.. => Some(driver.begin()),
            // The rows may be rejected after the change. The statement may also only read, so it takes its own locks.
            _ => (rows.is_some() && statement.may_change_rows()).then_some("BEGIN"),
        };
        if let Some(begin) = begin {
            // A failure drops the connection, which rolls back.
            driver.control(begin, deadline)?;
            let changes = driver.run(statement, rows, deadline)?;
            driver.control("COMMIT", deadline)?;
            self.keep(connection);
            return Ok(changes);
        }
        let result = driver.run(statement, rows, deadline);
        if !result.as_ref().is_err_and(breaks_connection) {
            self.keep(connection);
        }
        result
    }

    pub(super) fn begin(&mut self, login: Login<'_>, deadline: Deadline) -> Result<(), Failure> {
        let target = self.target(login)?;
        let (database, user) = (target.database(), target.user().map(str::to_owned));
        let same = |transaction: &Transaction| transaction.database == database;
        if self.transactions.iter().any(|transaction| same(transaction) && transaction.connection.is_some()) {
            return Err(Failure::invalid("this database already has a transaction; call `commit` or `rollback` first"));
        }
        if self.transactions.iter().filter(|transaction| !same(transaction)).count() >= CONNECTIONS_MAX {
            return Err(Failure::invalid(format!("a job can have at most {CONNECTIONS_MAX} open transactions")));
        }
        let mut connection = self.connect(target, true, deadline)?;
        connection.driver.control(connection.driver.begin(), deadline)?;
        self.transactions.retain(|transaction| !same(transaction));
        self.transactions.push(Transaction { database, user, connection: Some(connection) });
        Ok(())
    }

    pub(super) fn commit(&mut self, url: Option<&str>, deadline: Deadline) -> Result<(), Failure> {
        let transaction = self.take_transaction(url)?;
        let transaction = transaction.ok_or_else(|| Failure::invalid("there is no transaction; call `begin` first"))?;
        let mut connection = transaction.connection.ok_or_else(|| Failure::new(FailureKind::Lost, LOST))?;
        connection.driver.control("COMMIT", deadline).map_err(|failure| match breaks_connection(&failure) {
            true => Failure::new(FailureKind::Lost, format!("{failure}; check whether the transaction is committed")),
            false => Failure::new(failure.kind, format!("{failure}; the transaction is rolled back")),
        })?;
        self.keep(connection);
        Ok(())
    }

    /// Returns whether there was a transaction.
    pub(super) fn rollback(&mut self, url: Option<&str>, deadline: Deadline) -> Result<bool, Failure> {
        let Some(transaction) = self.take_transaction(url)? else { return Ok(false) };
        if let Some(mut connection) = transaction.connection
            && connection.driver.control("ROLLBACK", deadline).is_ok()
        {
            self.keep(connection);
        }
        Ok(true)
    }

    fn take_transaction(&mut self, url: Option<&str>) -> Result<Option<Transaction>, Failure> {
        if url.is_none() && self.transactions.len() > 1 {
            return Err(Failure::invalid("several databases have a transaction; set `url`"));
        }
        let login = url.map(|url| endpoint::Login { url, user: None, password: None, tls: None, ca_file: None });
        let login = login.map(|endpoint| Login { endpoint, verify: None });
        let wanted = login.map(|login| self.target(login)).transpose()?.map(|target| target.database());
        let index =
            self.transactions.iter().position(|open| wanted.as_ref().is_none_or(|wanted| open.database == *wanted));
        Ok(index.map(|index| self.transactions.remove(index)))
    }

    /// An idle connection that still works, or a new one. An SQLite file is created only if the caller `may_create` it.
    fn connect(&mut self, target: Target, may_create: bool, deadline: Deadline) -> Result<Connection, Failure> {
        if let Some(index) = self.idle.iter().position(|connection| connection.target == target) {
            let mut connection = self.idle.remove(index);
            let is_gone = matches!(&target, Target::File(path) if !path.exists());
            let probe = Deadline::after(CLEANUP_TIME.min(deadline.remaining()));
            if !is_gone && connection.driver.control("SELECT 1", probe).is_ok() {
                return Ok(connection);
            }
        }
        let driver = match &target {
            Target::File(path) => sqlite::open(path, may_create)?,
            Target::Server(server) if server.is_postgres() => postgres::connect(server, deadline)?,
            Target::Server(server) => mysql::connect(server, deadline)?,
        };
        Ok(Connection { target, driver })
    }

    fn target(&mut self, login: Login<'_>) -> Result<Target, Failure> {
        match login.endpoint.url.strip_prefix("sqlite:").map(|path| path.strip_prefix("//").unwrap_or(path)) {
            None if login.endpoint.url.contains("://") => {
                Server::new(login).map(|server| Target::Server(Box::new(server)))
            }
            None | Some("") => {
                Err(Failure::invalid("`url` must be sqlite:PATH, postgres://HOST/NAME or mysql://HOST/NAME"))
            }
            Some(":memory:") => {
                let folder = self.scratch.take().map_or_else(TempDir::new, Ok);
                let folder = folder.map_err(|error| Failure::io("create a temporary database", &error))?;
                Ok(Target::File(self.scratch.insert(folder).path().join("memory.db")))
            }
            Some(path) => Ok(Target::File(path.into())),
        }
    }

    fn keep(&mut self, connection: Connection) {
        if self.idle.len() == CONNECTIONS_MAX {
            self.idle.remove(0);
        }
        self.idle.push(connection);
    }
}

impl Transaction {
    /// The savepoint undoes a failed call. If it is gone afterwards, the database has ended the transaction.
    fn run(
        &mut self,
        statement: &Statement<'_>,
        rows: Option<&mut Rows>,
        deadline: Deadline,
    ) -> Result<Changes, Failure> {
        if self.connection.as_ref().is_some_and(|connection| connection.driver.commits_before(statement)) {
            let verb = &statement.verb;
            return Err(Failure::invalid(format!(
                "{verb} would commit the transaction; run it before `begin` or after `commit`"
            )));
        }

        let lost = |cause: &str| Failure::new(FailureKind::Lost, format!("{cause}; {LOST}"));
        let mut connection = self.connection.take().ok_or_else(|| Failure::new(FailureKind::Lost, LOST))?;
        let driver = &mut connection.driver;
        let timed_out = |failure: &Failure| Failure::new(FailureKind::Timeout, format!("{failure}; {LOST}"));
        driver.control("SAVEPOINT fleet_call", deadline).map_err(|failure| match failure.kind {
            FailureKind::Timeout => timed_out(&failure),
            _ => lost(&failure.message),
        })?;
        let result = driver.run(statement, rows, deadline);
        let cleanup = Deadline::after(CLEANUP_TIME);
        if let Err(failure) = &result {
            if failure.kind == FailureKind::Timeout {
                return Err(timed_out(failure));
            }
            if breaks_connection(failure) || driver.control("ROLLBACK TO SAVEPOINT fleet_call", cleanup).is_err() {
                return Err(lost(&failure.message));
            }
        }
        driver.control("RELEASE SAVEPOINT fleet_call", cleanup).map_err(|failure| {
            match breaks_connection(&failure) {
                true => lost(&failure.message),
                false => Failure::new(
                    FailureKind::Lost,
                    "the statement has committed the transaction; run it before `begin`",
                ),
            }
        })?;
        self.connection = Some(connection);
        result
    }
}

fn breaks_connection(failure: &Failure) -> bool {
    matches!(failure.kind, FailureKind::Timeout | FailureKind::Unreachable)
}
