//! The calls of a tool server that holds state, such as a browser or a transaction, depend on each other.
//!
//! A session that has submitted nothing starts again from its first call. After it has submitted something, all calls up to
//! that one keep their results, and if the session is then lost, the attempt cannot be repeated.

use serde::{Deserialize, Serialize};

use super::Last;
use super::memory::{Memory, Run};
use crate::machine::effect::tool::ToolRequest;

/// A run that belongs to a session which has not ended in order.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct SessionCall {
    pub(super) server: String,
    /// Whether its change lasts if the session ends. In a transaction, only the commit does.
    pub(super) outlasts: bool,
}

impl SessionCall {
    pub(super) fn of(request: &ToolRequest) -> Self {
        Self { server: request.server.clone(), outlasts: request.server != "sql" || request.tool == "commit" }
    }
}

impl Run {
    fn is_in(&self, server: &str) -> bool {
        self.session.as_ref().is_some_and(|call| call.server == server)
    }

    fn has_acted(&self) -> bool {
        self.safety.is_change() && self.last != Last::Failed
    }

    fn has_submitted(&self) -> bool {
        self.has_acted() && self.session.as_ref().is_some_and(|call| call.outlasts)
    }
}

impl Memory {
    /// Whether the session of `server` has submitted something.
    pub(super) fn has_submitted(&self, server: &str) -> bool {
        self.current.iter().chain(self.earlier.iter()).any(|run| run.is_in(server) && run.has_submitted())
    }

    /// The session of `server` has ended in order. No call can be repeated alone, so either all keep their results or none.
    pub(super) fn end_session(&mut self, server: &str, has_submitted: bool) {
        if !has_submitted {
            return self.forget_session(server);
        }
        for run in self.current.iter_mut().filter(|run| run.is_in(server)) {
            run.session = None;
            run.is_final = true;
        }
    }

    /// Prepares the calls of all sessions for the next attempt. Fails with the server of a lost one that has submitted something.
    pub(super) fn settle_sessions(&mut self, is_open: impl Fn(&str) -> bool) -> Result<(), String> {
        let calls = self.current.iter().chain(self.earlier.iter()).filter_map(|run| run.session.as_ref());
        let servers: std::collections::BTreeSet<String> = calls.map(|call| call.server.clone()).collect();

        for server in servers {
            if is_open(&server) {
                let last_change = self.current.iter().rposition(|run| run.is_in(&server) && run.has_acted());
                let earlier = self.current.iter_mut().take(last_change.unwrap_or(0));
                earlier.filter(|run| run.is_in(&server)).for_each(|run| run.is_final = true);
            } else if self.has_submitted(&server) {
                return Err(server);
            } else {
                self.forget_session(&server);
            }
        }
        Ok(())
    }

    fn forget_session(&mut self, server: &str) {
        self.has_read |= self.current.iter().any(|run| run.is_in(server));
        self.current.retain(|run| !run.is_in(server));
        self.earlier.retain(|run| !run.is_in(server));
    }
}
