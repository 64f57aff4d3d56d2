//! All runs of a job's tasks. A checkpoint has only the latest ones, so the journal is replayed from its first record.

use std::collections::BTreeSet;

use fleet_core::Error;
use fleet_model::jobs::record::Job;
use fleet_node::execution::stored_journal::StoredJournal;
use fleet_protocol::pages::limits::Room;
use fleet_protocol::pb::v1;
use fleet_workflow::explain::without_trace;
use fleet_workflow::machine::trace::{Run, RunData};
use fleet_workflow::machine::{Machine, TaskState};
use prost::Message;
use serde_json::{Value, json};

use super::{Replay, ReplayedJob, phase, with_big_stack};

/// The replay ends after this many records, or after this many bytes of them.
const RECORDS_MAX: usize = 20_000;
const BYTES_MAX: usize = 64 << 20;

impl Replay {
    /// The runs of `job`, and the data of the `chosen` one.
    pub(super) async fn runs(mut self, job: &ReplayedJob, chosen: v1::TaskRunChoice) -> Result<v1::TaskRuns, Error> {
        let length = job.shown_length()?;
        let read_blob = |blob| job.contents.payload(blob);
        let journal = StoredJournal { state: &job.reader.clone().into(), read_blob: &read_blob, job: job.id, length };
        if let Some(machine) = &mut self.machine {
            machine.record_trace((chosen.number > 0).then(|| (chosen.task.clone(), chosen.number)));
        }
        let (attempt, mut bytes, mut applied) = (journal.attempt(self.interpreter()).await?, 0, 0);
        while self.read < length && applied < RECORDS_MAX && bytes < BYTES_MAX {
            let mut page = journal.page(&mut self.read).await?;
            page.retain(|record| attempt.counts(record.position));
            bytes += page.iter().map(|record| record.json.as_slice().len()).sum::<usize>();
            applied += page.len();
            self.apply(page).await?;
        }
        let is_cut = self.read < length;
        let reports = self.machine.as_ref().map(Machine::tasks).unwrap_or_default();
        let reported: BTreeSet<String> = reports.into_iter().map(|report| report.pointer).collect();
        // The task that retries a step of code is Fleet's own.
        let is_shown = |run: &&Run| !run.task.ends_with("/retries") || reported.contains(&run.task);
        let trace = self.machine.map(|mut machine| machine.take_trace()).unwrap_or_default();
        // Without the end of the journal, the latest run is unknown.
        let task = if is_cut && chosen.number == 0 { String::new() } else { chosen.task };
        let (selected, trace) = with_big_stack(job.id, move || (trace.data(&task).map(data), trace)).await?;
        let mut room = Room::beside(selected.as_ref().map_or(0, Message::encoded_len));
        let known =
            trace.runs().filter(is_shown).filter(|run| !is_cut || run.ended_ms.is_some() || run.skipped.is_some());
        let runs: Vec<_> =
            known.map(|one| run(one, &job.row)).take_while(|run| room.takes(run.encoded_len())).collect();
        let partial = is_cut || !trace.is_complete() || runs.len() < trace.runs().filter(is_shown).count();
        Ok(v1::TaskRuns { runs, partial, selected })
    }
}

fn run(run: &Run, row: &Job) -> v1::TaskRun {
    let state = phase(run.state, row);
    let cut_off = row.ended_at.filter(|_| state != run.state).map(|at| at.0);
    let reason = match (run.skipped.as_deref(), run.reason.as_deref().map(without_trace)) {
        (_, Some(error)) if run.is_kept => format!("in the earlier job: {error}"),
        (Some(reason), _) | (_, Some(reason)) => reason.to_owned(),
        _ if state == TaskState::Cancelled && run.has_request => "its request may have had its effect".to_owned(),
        _ => String::new(),
    };
    v1::TaskRun {
        task: run.task.clone(),
        number: run.number,
        state: if run.skipped.is_some() { "skipped" } else { state.as_str() }.to_owned(),
        reason,
        kept: run.is_kept,
        iterations: run.iterations.clone(),
        started_ms: run.started_ms,
        ended_ms: run.ended_ms.or(cut_off).or(run.skipped.as_ref().map(|_| run.started_ms)).unwrap_or(0),
    }
}

fn data(data: RunData) -> v1::TaskRunData {
    let bytes = |value: Option<Value>| value.map(|value| value.to_string().into_bytes()).unwrap_or_default();
    v1::TaskRunData {
        number: data.number,
        input: bytes(data.input),
        variables: bytes(Some(data.variables.into())),
        request: bytes(data.request),
        output: bytes(data.output),
        error: bytes(data.error.map(|error| json!(error))),
        partial: data.is_incomplete,
    }
}
