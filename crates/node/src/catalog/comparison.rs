//! Compares this replica with another one, step by step. The caller transports requests and responses.

use fleet_core::{Error, ErrorKind};
use fleet_store::Payload;

use super::exchange::{SyncRun, compare};
use super::handle::Catalog;
use super::message::{Answer, decode, encode};

/// A running comparison.
#[derive(Debug)]
pub struct Comparison {
    catalog: Catalog,
    room_bytes: usize,
    stage: Stage,
}

/// The result of a response.
#[derive(Debug)]
pub enum ComparisonStep {
    /// The next request.
    Next(Payload),
    /// The comparison is complete.
    Done {
        /// Whether the replicas were equal at the end.
        is_same: bool,
    },
}

#[derive(Debug)]
enum Stage {
    /// Waiting for the first comparison of the sums.
    Comparing,
    /// The sums differ; exchanging rows.
    Exchanging(SyncRun),
    /// Waiting for the final comparison of the sums.
    Ending,
}

impl Comparison {
    /// Starts a comparison for `catalog` with messages of about `room_bytes`. Returns the first request.
    ///
    /// # Errors
    /// If the request cannot be encoded.
    pub fn begin(catalog: Catalog, room_bytes: usize) -> Result<(Self, Payload), Error> {
        let request = encode(&compare(&catalog.replica()))?;
        Ok((Self { catalog, room_bytes, stage: Stage::Comparing }, request))
    }

    /// Processes the response to the last request.
    ///
    /// # Errors
    /// `InvalidInput` if the response does not match the request; otherwise if the store failed.
    pub async fn handle_response(&mut self, response: &Payload) -> Result<ComparisonStep, Error> {
        match (std::mem::replace(&mut self.stage, Stage::Ending), decode(response)?) {
            (Stage::Comparing | Stage::Ending, Answer::Same) => Ok(ComparisonStep::Done { is_same: true }),
            (Stage::Comparing, Answer::Differ { bits, sums }) => {
                let deferred = self.catalog.deferred();
                let run = SyncRun::begin(&self.catalog.replica(), bits, &sums, self.room_bytes, &deferred)?;
                self.next_step(run)
            }
            (Stage::Exchanging(mut run), Answer::Rows { rows, done, wanted }) => {
                run.handle_response(rows.len(), done, wanted)?;
                run.merged(&self.catalog.merge(rows).await?);
                self.next_step(run)
            }
            (Stage::Ending, Answer::Differ { .. }) => Ok(ComparisonStep::Done { is_same: false }),
            _ => Err(Error::new(ErrorKind::InvalidInput, "compare catalogs: unexpected response")),
        }
    }

    /// The next request of `run`, or the final comparison.
    fn next_step(&mut self, mut run: SyncRun) -> Result<ComparisonStep, Error> {
        let request = run.next_request(&self.catalog.replica(), &|key| self.catalog.load(key))?;
        let (stage, request) = match request {
            Some(request) => (Stage::Exchanging(run), request),
            None => (Stage::Ending, compare(&self.catalog.replica())),
        };
        self.stage = stage;
        encode(&request).map(ComparisonStep::Next)
    }
}
