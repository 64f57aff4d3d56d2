//! Loads everything a robot needs to run a job from the applied state: definition, input and journal.

use std::collections::HashSet;
use std::sync::Arc;

use fleet_core::{Digest, Error, ErrorKind, JobId, SessionId, Timestamp};
use fleet_model::{jobs, schedules};
use fleet_semantics::Semantics;
use fleet_store::{Content, Payload, StateReader};

use crate::decisions::session::{HeldJob, LeaderTerm};
use crate::ports::Group;
use crate::robot_stream::{Assignment, WorkCommand};

/// Size of a journal message. Also the limit for an assignment that contains journal records: definition and input may
/// fill most of a message.
const JOURNAL_MESSAGE_BYTES: usize = 1024 * 1024;
/// Records read from the store at once.
const RECORDS_PER_READ: usize = 256;
/// Most definitions remembered as sent on a stream.
const SENT_MAX: usize = 256;

/// Loads the assignments of one work stream.
pub(super) struct AssignmentLoader {
    group: Arc<dyn Group>,
    /// Definitions already sent on this stream.
    sent: HashSet<Digest>,
}

impl AssignmentLoader {
    pub(super) fn new(group: Arc<dyn Group>) -> Self {
        Self { group, sent: HashSet::new() }
    }

    /// The messages that assign `held_job` to its robot; none if the assignment has ended.
    pub(super) async fn load(
        &mut self,
        term: LeaderTerm,
        session: SessionId,
        held_job: HeldJob,
        with_text: bool,
    ) -> Result<Vec<WorkCommand>, Error> {
        let id = held_job.job;
        let reader = self.group.reader()?;
        let job = jobs::job(&reader, id).map_err(failed)?;
        let spec = jobs::spec(&reader, id).map_err(failed)?;
        let (Some(job), Some(spec)) = (job, spec) else { return Ok(Vec::new()) };
        if job.assignment.is_none_or(|assignment| assignment.fence != held_job.fence) {
            return Ok(Vec::new());
        }

        let digest = spec.definition;
        let definition = if with_text || !self.sent.contains(&digest) {
            Some(jobs::definition(&reader, digest).map_err(failed)?.ok_or_else(|| missing(id))?)
        } else {
            None
        };
        let input = jobs::input(&reader, id).map_err(failed)?.ok_or_else(|| missing(id))?;

        // The records that a job has taken over from another one do not count in its bytes.
        let may_have_inherited = spec.retry_of.is_some() && job.journal_length > 0;
        let may_be_long = job.journal_bytes > JOURNAL_MESSAGE_BYTES as u64 || may_have_inherited;
        // The robot reads a long journal from its own store.
        let is_stored = Semantics::of(spec.interpreter).large_data && may_be_long;
        let journal = if is_stored { Vec::new() } else { read_journal(&reader, id, job.journal_length)? };
        let scheduled_at = schedules::time_of(&reader, id).map_err(failed)?;
        drop(reader);

        let definition_text = match definition {
            Some(content) => Some(self.bytes(content).await?),
            None => None,
        };
        self.remember_sent(digest);
        let input = self.bytes(input).await?;
        let records = self.journal_bytes(journal).await?;

        // The first message has as many records as fit beside the definition and the input.
        let text_bytes = definition_text.as_ref().map_or(0, |text| text.as_slice().len());
        let used_bytes = text_bytes + input.as_slice().len();
        let pieces = pieces(records, JOURNAL_MESSAGE_BYTES.saturating_sub(used_bytes));
        let assignment = Box::new(Assignment {
            term,
            session,
            held_job,
            definition: digest,
            definition_text,
            input,
            interpreter: spec.interpreter,
            journal: pieces.first,
            journal_len: job.journal_length,
        });

        let mut messages = vec![assign_command(assignment, &spec, scheduled_at)];
        for (first, records) in pieces.more {
            messages.push(WorkCommand::Journal { session, held_job, first, records });
        }
        if is_stored {
            messages.push(WorkCommand::JournalStored { session, held_job });
        }
        Ok(messages)
    }

    fn remember_sent(&mut self, definition: Digest) {
        if self.sent.len() >= SENT_MAX {
            self.sent.clear();
        }
        self.sent.insert(definition);
    }

    async fn journal_bytes(&self, journal: Vec<Content>) -> Result<Vec<Payload>, Error> {
        let mut records = Vec::with_capacity(journal.len());
        for content in journal {
            records.push(self.bytes(content).await?);
        }
        Ok(records)
    }

    async fn bytes(&self, content: Content) -> Result<Payload, Error> {
        match content {
            Content::Inline(payload) => Ok(payload),
            blob => self.group.read_content(blob).await,
        }
    }
}

/// A journal in parts.
#[derive(Debug, Default, PartialEq, Eq)]
struct Pieces {
    /// Sent with the assignment.
    first: Vec<Payload>,
    /// Sent afterwards, each part with the position of its first record.
    more: Vec<(u32, Vec<Payload>)>,
}

/// Splits a journal into parts that fit into messages; the first has at most `room` bytes.
fn pieces(records: Vec<Payload>, room: usize) -> Pieces {
    let mut pieces = Pieces::default();
    let (mut bytes, mut position) = (0, 0_u32);
    for record in records {
        let length = record.as_slice().len();
        let is_with_assignment = pieces.more.is_empty() && bytes + length <= room;
        match pieces.more.last_mut() {
            _ if is_with_assignment => pieces.first.push(record),
            Some((_, piece)) if bytes + length <= JOURNAL_MESSAGE_BYTES => piece.push(record),
            _ => {
                bytes = 0;
                pieces.more.push((position, vec![record]));
            }
        }
        bytes += length;
        position += 1;
    }
    pieces
}

fn read_journal(reader: &StateReader, job: JobId, length: u32) -> Result<Vec<Content>, Error> {
    let mut journal = Vec::new();
    while journal.len() < length as usize {
        let from = u32::try_from(journal.len()).unwrap_or(u32::MAX);
        let records = jobs::journal(reader, job, from, RECORDS_PER_READ).map_err(failed)?;
        if records.is_empty() {
            return Err(missing(job));
        }
        journal.extend(records.into_iter().map(|record| record.event));
    }
    Ok(journal)
}

fn failed(error: fleet_store::Error) -> Error {
    Error::new(error.kind(), "read a job").with_source(error)
}

fn missing(job: JobId) -> Error {
    Error::new(ErrorKind::Internal, format!("read job {job}: a part of it is missing"))
}

/// The simplest command that carries the `assignment` of a job with `spec`.
fn assign_command(
    assignment: Box<Assignment>,
    spec: &fleet_model::jobs::record::JobSpec,
    scheduled_at: Option<Timestamp>,
) -> WorkCommand {
    let finish_within_ms = spec.finish_within_ms;
    match (finish_within_ms, scheduled_at) {
        _ if spec.rules().is_earlier && Semantics::of(spec.interpreter).checked_values => {
            WorkCommand::AssignEarlier { assignment, finish_within_ms, scheduled_at }
        }
        (None, None) => WorkCommand::Assign(assignment),
        (Some(finish_within_ms), None) => WorkCommand::AssignFinishing { assignment, finish_within_ms },
        (_, Some(scheduled_at)) => WorkCommand::AssignScheduled { assignment, finish_within_ms, scheduled_at },
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::limits::{DEFINITION_BYTES_MAX, EARLY_RESULT_BYTES_MAX, GRPC_MESSAGE_BYTES_MAX, INPUT_BYTES_MAX};

    use super::*;

    fn records(lengths: &[usize]) -> Vec<Payload> {
        lengths.iter().map(|length| Payload::from(vec![b'x'; *length])).collect()
    }

    #[test]
    fn journal_is_split_in_order_within_the_limit() {
        let kib = 1024;
        for (lengths, room, first, more) in [
            (vec![], 0, 0, vec![]),
            (vec![10, 10], 20, 2, vec![]),
            (vec![10, 10, 10], 20, 2, vec![(2, 1)]),
            (vec![10, 10], 0, 0, vec![(0, 2)]),
            (vec![600 * kib, 600 * kib, 10], JOURNAL_MESSAGE_BYTES, 1, vec![(1, 2)]),
            (vec![10, 1200 * kib, 10, 10], JOURNAL_MESSAGE_BYTES, 1, vec![(1, 1), (2, 2)]),
        ] {
            let pieces = pieces(records(&lengths), room);
            let counts: Vec<(u32, usize)> = pieces.more.iter().map(|(from, piece)| (*from, piece.len())).collect();
            assert_eq!((pieces.first.len(), counts), (first, more), "{lengths:?} into {room}");
        }
    }

    #[test]
    fn largest_assignment_fits_into_a_message() {
        let (definition, input) = (DEFINITION_BYTES_MAX, INPUT_BYTES_MAX);
        let room = JOURNAL_MESSAGE_BYTES.saturating_sub(definition + input);
        let pieces = pieces(records(&[EARLY_RESULT_BYTES_MAX; 4]), room);
        let assignment: usize = pieces.first.iter().map(|record| record.as_slice().len()).sum();
        assert!(definition + input + assignment + 64 * 1024 <= GRPC_MESSAGE_BYTES_MAX);
        assert_eq!(pieces.more.len(), 4);
    }
}
