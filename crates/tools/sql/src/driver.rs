//! What a session needs from a database.

use std::time::Duration;

use fleet_tool_server::Failure;
use fleet_tool_support::deadline::Deadline;
use serde_json::Value;

use super::rows::Rows;

/// The time for cancelling a statement or undoing its changes.
pub(super) const CLEANUP_TIME: Duration = Duration::from_secs(5);

/// An open connection. It is unusable after a failure of the kind `Timeout` or `Unreachable`. Dropping it rolls back.
pub(super) trait Driver: Send {
    /// Runs a statement once for each set of parameters, and passes its rows to `rows`.
    fn run(
        &mut self,
        statement: &Statement<'_>,
        rows: Option<&mut Rows>,
        deadline: Deadline,
    ) -> Result<Changes, Failure>;

    /// Runs a statement without parameters and rows.
    fn control(&mut self, sql: &str, deadline: Deadline) -> Result<(), Failure>;

    /// The statement that begins a transaction.
    fn begin(&self) -> &'static str {
        "BEGIN"
    }

    /// Whether the database would commit an open transaction before it runs the statement.
    fn commits_before(&self, _statement: &Statement<'_>) -> bool {
        false
    }
}

pub(super) struct Statement<'a> {
    pub(super) sql: &'a str,
    pub(super) sets: &'a [Vec<Value>],
    /// The first word, in upper case.
    pub(super) verb: String,
    /// The text after the first word.
    pub(super) rest: &'a str,
}

#[derive(Default)]
pub(super) struct Changes {
    pub(super) affected: u64,
    pub(super) last_insert_id: Option<i64>,
}

impl<'a> Statement<'a> {
    /// Rejects statements that begin or end a transaction, which the session would not know about.
    pub(super) fn new(sql: &'a str, sets: &'a [Vec<Value>]) -> Result<Self, Failure> {
        let sql = sql.trim_start_matches('\u{feff}');
        let mut rest = sql.trim_start();
        while let Some((_, end)) =
            [("--", "\n"), ("#", "\n"), ("/*", "*/")].into_iter().find(|(start, _)| rest.starts_with(start))
        {
            rest = rest.split_once(end).map_or("", |(_, after)| after).trim_start();
        }
        let verb = rest.chars().take_while(char::is_ascii_alphabetic).collect::<String>().to_uppercase();
        if rest.trim_matches(';').is_empty() {
            return Err(Failure::invalid("`sql` has no statement"));
        }
        if ["BEGIN", "START", "COMMIT", "END", "ROLLBACK", "ABORT", "SAVEPOINT", "RELEASE"].contains(&verb.as_str()) {
            return Err(Failure::invalid(format!("cannot run {verb}; use the tools `begin`, `commit` and `rollback`")));
        }
        Ok(Self { sql, sets, rest: &rest[verb.len()..], verb })
    }

    /// Whether it may change data and also return rows, as with `RETURNING`.
    pub(super) fn may_change_rows(&self) -> bool {
        ["INSERT", "UPDATE", "DELETE", "REPLACE", "MERGE", "WITH"].contains(&self.verb.as_str())
    }

    /// Fails unless every set has `count` values.
    pub(super) fn require_parameters(&self, count: usize) -> Result<(), Failure> {
        match self.sets.iter().map(Vec::len).find(|given| *given != count) {
            Some(given) => Err(Failure::invalid(format!(
                "the statement has {count} parameters, but {given} values are given; \
                 write parameters as $1 in PostgreSQL, and as ? in the others"
            ))),
            None => Ok(()),
        }
    }
}
