//! Reads any part of the state on any node: from the node's own copy, or else from the leader's.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_store::{FetchedRows, Lookup, StateReader};

use super::lending::Answers;
use crate::member::Member;
use crate::network::{ExchangeError, ask_leader};
use crate::wire::{Request, Response};

/// Most round trips of a query.
const ROUNDS_MAX: usize = 256;
/// Most lookups in a request.
const LOOKUPS_MAX: usize = 4_096;
/// The deadline of a round trip.
const ROUND_TIMEOUT: Duration = Duration::from_secs(2);
/// The retry delay after a failure.
const RETRY_AFTER: Duration = Duration::from_millis(200);

/// The state including its jobs. Like every copy, it may be a little old. Drop it soon, because it may hold a
/// [`StateReader`] open.
#[derive(Debug)]
pub struct WholeState(Source);

#[derive(Debug)]
enum Source {
    Own(StateReader),
    Leader(Arc<Member>),
}

impl From<StateReader> for WholeState {
    fn from(reader: StateReader) -> Self {
        Self(Source::Own(reader))
    }
}

impl WholeState {
    pub(crate) fn at_leader(member: Arc<Member>) -> Self {
        Self(Source::Leader(member))
    }

    /// The result of `query` for one consistent state. The query must have no side effects, because a node without a
    /// copy runs it several times, at first with missing rows.
    ///
    /// # Errors
    /// The error of `query`, or `Unavailable` if a node without a copy cannot get the rows from the leader.
    pub async fn read<T>(&self, query: impl Fn(&StateReader) -> Result<T, Error>) -> Result<T, Error> {
        self.read_async(move |state| std::future::ready(query(&state))).await
    }

    /// Like [`Self::read`], for a query that also reads blobs.
    ///
    /// # Errors
    /// The error of `query`, or `Unavailable` if a node without a copy cannot get the rows from the leader.
    pub async fn read_async<T, Reading>(&self, query: impl Fn(StateReader) -> Reading) -> Result<T, Error>
    where
        Reading: Future<Output = Result<T, Error>>,
    {
        let member = match &self.0 {
            Source::Own(reader) => return query(reader.clone()).await,
            Source::Leader(member) => member,
        };

        let mut fetched = FetchedRows::default();
        let mut index = None;
        for _ in 0..ROUNDS_MAX {
            let result = query(StateReader::of_fetched(member.group, fetched.clone())).await;
            let mut lookups = fetched.take_open();
            if lookups.is_empty() {
                return result;
            }

            lookups.truncate(LOOKUPS_MAX);
            let answers = Box::pin(fetch(member, index, lookups.clone())).await;
            let answers = answers.map_err(|source| unavailable("no leader has replied").with_source(source))?;

            // Rows of two states must not be mixed.
            let is_other_state = index.replace(answers.index) != Some(answers.index);
            if is_other_state {
                fetched = FetchedRows::default();
            }
            fetched.extend(lookups.into_iter().zip(answers.rows));
        }
        Err(unavailable("its state changes faster than this node reads it"))
    }
}

async fn fetch(member: &Member, index: Option<u64>, lookups: Vec<Lookup>) -> Result<Answers, ExchangeError> {
    match ask_leader(member, Request::Lookups { index, lookups }, ROUND_TIMEOUT * member.patience()).await? {
        Response::Rows(answers) => Ok(answers),
        _ => Err(ExchangeError::OtherAnswer),
    }
}

fn unavailable(cause: &str) -> Error {
    Error::new(ErrorKind::Unavailable, format!("read jobs from the leader, because this node has no copy: {cause}"))
        .with_retry_after(RETRY_AFTER)
        .with_next_step("Try again. If the error stays, run `fleetctl doctor`.")
}
