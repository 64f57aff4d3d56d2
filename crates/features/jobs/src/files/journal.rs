//! Reads the files of a job from its journal.

use std::collections::VecDeque;

use fleet_core::{Digest, Error, ErrorKind, JobId, NodeId};
use fleet_model::jobs;
use fleet_model::jobs::record::JournalRecord;
use fleet_model::jobs::{chains, children};
use fleet_protocol::pages::limits::{PAGE_ITEMS_MAX, Room};
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::StateReader;
use fleet_workflow::machine::event::{Event, JobFile, Outcome};
use prost::Message;

use crate::contents::{Contents, Names, Records};

/// Bytes of a journal that are searched for one page.
const READ_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// Most jobs that are searched for the content of a file.
pub(super) const LINEAGE_MAX: usize = 256;

/// A file in a journal.
pub(super) struct Recorded {
    pub(super) digest: Digest,
    /// The robot that produced it.
    pub(super) node: Option<NodeId>,
    /// The file without its node and state.
    pub(super) facts: v1::JobFile,
}

impl Recorded {
    pub(super) fn name(&self) -> &str {
        &self.facts.name
    }

    pub(super) fn is_replicated(&self) -> bool {
        self.facts.replicated
    }

    pub(super) fn view(&self, names: &Names, state: &str) -> v1::JobFile {
        v1::JobFile { node: names.of_some(self.node), state: state.to_owned(), ..self.facts.clone() }
    }
}

/// The files in the records from position `from`, and the start of the next page.
pub(super) async fn page(
    contents: &Contents,
    state: &StateReader,
    job: JobId,
    from: u32,
) -> Result<(Vec<Recorded>, Option<u32>), Error> {
    let (mut files, mut room, mut read_bytes) = (Vec::new(), Room::beside(0), 0);
    let mut journal = Records::from(state, job, from);
    loop {
        let more = journal.more()?;
        if more.is_empty() {
            return Ok((files, None));
        }
        for (position, record) in more {
            if read_bytes > READ_BYTES_MAX || files.len() >= PAGE_ITEMS_MAX as usize {
                return Ok((files, Some(position)));
            }
            read_bytes += record.event.length();
            let mut found = files_in(contents, position, record).await?;
            if !room.takes(found.iter().map(|file| file.facts.encoded_len()).sum()) {
                return Ok((files, Some(position)));
            }
            files.append(&mut found);
        }
    }
}

/// The file `id` of `job`.
pub(super) async fn file(contents: &Contents, state: &StateReader, job: JobId, id: &str) -> Result<Recorded, Error> {
    let unknown = || {
        Error::new(ErrorKind::NotFound, format!("job {job} has no file with this id"))
            .with_next_step(format!("Run `fleetctl job files {job}` for its files."))
    };
    let position: u32 = id.split_once('.').and_then(|(position, _)| position.parse().ok()).ok_or_else(unknown)?;
    let record = jobs::journal(state, job, position, 1).map_err(read_failed)?.pop().ok_or_else(unknown)?;
    files_in(contents, position, record).await?.into_iter().find(|file| file.facts.id == id).ok_or_else(unknown)
}

/// The ids of the jobs whose stored content `job` may use: itself, the earlier jobs that it repeats, the first job of its chain,
/// and their ancestors in the same namespace. Data cannot add a job to them.
pub(super) fn lineage(state: &StateReader, job: JobId) -> Result<Vec<Vec<u8>>, Error> {
    let mut lineage = Vec::new();
    let mut pending = VecDeque::from([job]);
    while let Some(job) = pending.pop_front().filter(|_| lineage.len() < LINEAGE_MAX) {
        let id = job.as_bytes().to_vec();
        if lineage.contains(&id) {
            continue;
        }
        lineage.push(id);

        let parent = children::parent(state, job).map_err(read_failed)?;
        let Some(spec) = jobs::spec(state, job).map_err(read_failed)? else { continue };
        pending.extend(spec.retry_of);
        pending.push_back(chains::known_as(state, job).map_err(read_failed)?);
        if let Some(parent) = parent
            && let Some(above) = jobs::spec(state, parent.job).map_err(read_failed)?
            && above.workflow.namespace == spec.workflow.namespace
        {
            pending.push_back(parent.job);
        }
    }
    Ok(lineage)
}

async fn files_in(contents: &Contents, position: u32, record: JournalRecord) -> Result<Vec<Recorded>, Error> {
    let node = record.node;
    let Event::EffectEnded { path, at_ms, outcome, files, .. } = contents.event(record).await? else {
        return Ok(Vec::new());
    };
    let recorded = |(number, file): (u32, JobFile)| {
        let digest = Digest::from_hex(&file.sha256).unwrap_or_default();
        let facts = v1::JobFile {
            id: format!("{position}.{number}"),
            name: file.name,
            media_type: file.media_type,
            size: file.size,
            sha256: digest.0.to_vec(),
            task: path.0.clone(),
            at_ms,
            task_failed: matches!(outcome, Outcome::Err(_)),
            replicated: file.replicated,
            ..v1::JobFile::default()
        };
        Recorded { digest, node, facts }
    };
    Ok((1..).zip(files).map(recorded).collect())
}
