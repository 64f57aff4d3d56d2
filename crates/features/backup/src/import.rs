//! Adds the ended jobs of a backup to the running site. A repeated import adds only what is missing.

use fleet_core::limits::ENTRY_BYTES_MAX;
use fleet_core::{Error, JobId};
use fleet_model::command::{Action, Outcome};
use fleet_model::jobs::command::{ImportedContents, ImportedJob};
use fleet_model::jobs::listing::{Listed, listed};
use fleet_model::jobs::record::{Ending, Job, JournalRecord};
use fleet_model::jobs::{chains, deletions};
use fleet_model::queues::command::QueueCommand;
use fleet_model::{jobs, queues};
use fleet_site_access::{Site, blocking, read_failed};
use fleet_store::{Content, StateReader, codec};
use futures_util::future::try_join_all;

use crate::archive::damaged;
use crate::context::check_reserve;
use crate::integrity::each_job;
use crate::{Context, Unpacked};

/// Jobs that are imported concurrently, so that they share log entries.
const JOBS_AT_ONCE_MAX: usize = 32;
/// Most records in one command.
const RECORDS_MAX: usize = 256;
/// Most bytes of contents and records in one command. The rest of a log entry is for the job's row and specification.
const COMMAND_BYTES_MAX: u64 = ENTRY_BYTES_MAX as u64 / 2;

/// Imports the jobs, oldest first. Returns the number of those that were missing or incomplete, and warnings.
///
/// It omits jobs that have continued as new: without their chains, their outputs would pass for final results.
pub(crate) async fn import(context: &Context, backup: &Unpacked) -> Result<(u64, Vec<String>), Error> {
    let state = backup.state()?;
    let survey = blocking("read the archive", move || Survey::of(&state)).await?;
    let warnings = survey.warnings(&context.site.reader()?)?;
    for warning in &warnings {
        // Clients of earlier releases do not print the warnings of the report.
        tracing::warn!(%warning, "an import is incomplete");
    }

    let mut count = 0;
    for batch in survey.ended.chunks(JOBS_AT_ONCE_MAX) {
        check_reserve(context.site.store(), context.reserve_bytes)?;
        let imports: Vec<_> = batch.iter().map(|(_, id)| import_job(&context.site, backup, *id)).collect();
        count += try_join_all(imports).await?.into_iter().map(u64::from).sum::<u64>();
    }
    Ok((count, warnings))
}

/// The jobs of a backup, by what an import does with them.
#[derive(Default)]
struct Survey {
    /// Those to import, in the order of their numbers.
    ended: Vec<(u64, JobId)>,
    /// Those of them that lose a state or requests.
    reduced: Vec<JobId>,
    /// Those that are omitted, because they have continued as new.
    continued: Vec<JobId>,
}

impl Survey {
    fn of(backup: &StateReader) -> Result<Self, Error> {
        let mut survey = Self::default();
        each_job(backup, |id, job| {
            if chains::current(backup, id).map_err(damaged)? != id {
                survey.continued.push(id);
            } else if job.state.is_ended() {
                let has_chain = chains::of(backup, id).map_err(damaged)?.is_some();
                let has_state = chains::workflow_state(backup, id).map_err(damaged)?.is_some();
                survey.ended.push((job.number, id));
                survey.reduced.extend((has_chain || has_state).then_some(id));
            }
            Ok(())
        })?;

        survey.ended.sort_unstable();
        Ok(survey)
    }

    /// What an import into `site` loses.
    fn warnings(&self, site: &StateReader) -> Result<Vec<String>, Error> {
        let omitted = warn_of_missing(site, &self.continued, "the import omits jobs that have continued as new")?;
        let reduced = warn_of_missing(site, &self.reduced, "the import omits the states and requests of jobs")?;
        Ok(omitted.into_iter().chain(reduced).collect())
    }
}

/// A warning that begins with `loss`, if the site lacks some of the `affected` jobs.
fn warn_of_missing(site: &StateReader, affected: &[JobId], loss: &str) -> Result<Option<String>, Error> {
    let mut missing = Vec::new();
    for id in affected {
        if listed(site, *id).map_err(read_failed)?.is_none() {
            missing.push(*id);
        }
    }

    let count = missing.len();
    Ok(missing
        .first()
        .map(|id| format!("{loss} (jobs: {count}, such as {id}); only the restore of a whole site keeps them")))
}

/// Returns whether the site has changed.
async fn import_job(site: &Site, backup: &Unpacked, id: JobId) -> Result<bool, Error> {
    let job = required(jobs::job(&backup.state()?, id))?;
    let has_added = import_rows(site, backup, id, &job).await?;
    import_deletion(site, backup, id, &job).await?;
    Ok(import_resolution(site, backup, id, &job).await? || has_added)
}

/// Notes that the journal of the copy of `job` was deleted. Otherwise a retry would take the job for one that has done nothing.
async fn import_deletion(site: &Site, backup: &Unpacked, id: JobId, job: &Job) -> Result<(), Error> {
    if !deletions::is_deleted(&backup.state()?, id).map_err(damaged)? {
        return Ok(());
    }
    let known = jobs::job(&site.reader()?, id).map_err(read_failed)?;
    if known.is_some_and(|known| ImportedJob::is_copy(&known, job) && known.journal_length <= job.journal_length) {
        site.propose(Action::DeleteJournal { job: id }).await?;
    }
    Ok(())
}

/// Gives the copy of `job` the operator's decision about it, and the link to its retry. Otherwise its work would be open again.
async fn import_resolution(site: &Site, backup: &Unpacked, id: JobId, job: &Job) -> Result<bool, Error> {
    let Some(resolution) = queues::resolution(&backup.state()?, id).map_err(damaged)? else { return Ok(false) };
    let reader = site.reader()?;
    let is_copy = jobs::job(&reader, id).map_err(read_failed)?.is_some_and(|known| ImportedJob::is_copy(&known, job));
    let is_decided = queues::resolution(&reader, id).map_err(read_failed)?.is_some();
    drop(reader);
    if !is_copy || is_decided {
        return Ok(false);
    }

    let resolve = QueueCommand::Resolve { job: id, resolution };
    Ok(site.propose(Action::Queue(Box::new(resolve))).await? == Outcome::Done)
}

async fn import_rows(site: &Site, backup: &Unpacked, id: JobId, job: &Job) -> Result<bool, Error> {
    let known = listed(&site.reader()?, id).map_err(read_failed)?;
    let (mut contents, mut from) = match known {
        None => (Some(contents(backup, id)?), 0),
        Some(Listed::Here(known)) if is_partial_copy(&known, job) => (None, known.journal_length),
        Some(_) => return Ok(false),
    };
    while contents.is_some() || from < job.journal_length {
        let mut parts: Vec<Content> = contents.iter().flat_map(parts_of).collect();
        let records = next_records(backup, id, from, &parts)?;
        parts.extend(records.iter().map(|record| record.event.clone()));
        for part in parts {
            // A blob that the site had lost stays lost.
            let blob = part.blob().map(|digest| backup.store.blob(digest)).transpose().map_err(damaged)?.flatten();
            if let Some(blob) = blob {
                site.group().put_blob(blob.into()).await.map_err(|error| site.explain(error))?;
            }
        }
        let next = from.saturating_add(u32::try_from(records.len()).unwrap_or(u32::MAX));
        let imported = ImportedJob { id, job: job.clone(), contents: contents.take(), from, records };
        if site.propose(Action::Import(Box::new(imported))).await? != Outcome::Done {
            return Ok(false);
        }
        from = next;
    }
    Ok(true)
}

fn is_partial_copy(known: &Job, job: &Job) -> bool {
    ImportedJob::is_copy(known, job) && known.journal_length < job.journal_length
}

fn contents(backup: &Unpacked, id: JobId) -> Result<ImportedContents, Error> {
    let state = backup.state()?;
    let spec = required(jobs::spec(&state, id))?;
    Ok(ImportedContents {
        definition: required(jobs::definition(&state, spec.definition))?,
        input: required(jobs::input(&state, id))?,
        ending: jobs::ending(&state, id).map_err(damaged)?,
        spec,
    })
}

fn parts_of(contents: &ImportedContents) -> Vec<Content> {
    let ending = contents.ending.iter().map(|(Ending::Output(content) | Ending::Error(content))| content);
    [&contents.definition, &contents.input].into_iter().chain(ending).cloned().collect()
}

/// The records from the position `from` that fit into a command beside `parts`. Without parts, that is at least one.
fn next_records(backup: &Unpacked, id: JobId, from: u32, parts: &[Content]) -> Result<Vec<JournalRecord>, Error> {
    let mut bytes: u64 = parts.iter().filter(|part| part.blob().is_none()).map(Content::length).sum();
    let mut records = Vec::new();
    for record in jobs::journal(&backup.state()?, id, from, RECORDS_MAX).map_err(damaged)? {
        bytes += codec::encode(&record).map_err(damaged)?.len() as u64;
        if bytes > COMMAND_BYTES_MAX {
            break;
        }
        records.push(record);
    }
    if records.is_empty() && parts.is_empty() {
        return Err(damaged(format!("record {from} of job {id} is missing or too large")));
    }
    Ok(records)
}

fn required<T>(row: Result<Option<T>, fleet_store::Error>) -> Result<T, Error> {
    row.map_err(damaged)?.ok_or_else(|| damaged("a job is incomplete"))
}

#[cfg(test)]
mod tests {
    use fleet_core::{GroupId, Timestamp};
    use fleet_model::jobs::record::JobState;
    use fleet_model::jobs::record::chain::{Chain, ChainLink};
    use fleet_model::jobs::tables::{CHAIN_LINKS, CHAINS, JOBS, WORKFLOW_STATES};
    use fleet_store::Store;

    use super::*;

    #[test]
    fn import_omits_continued_jobs_and_names_its_losses() {
        let group = GroupId::from_bytes([9; 16]);
        let [first, last, with_state, plain] = [1, 2, 3, 4].map(|byte| JobId::from_bytes([byte; 16]));
        let store = Store::in_memory().unwrap();
        let filled = store.apply(group, move |state| {
            for (number, id) in (1..).zip([first, last, with_state, plain]) {
                state.put(&JOBS, &id, &Job { state: JobState::Completed, ..Job::queued(number, 0, Timestamp(1)) })?;
            }
            let link = ChainLink { chain: first, known_as: first, previous: None, next: None };
            state.put(&CHAIN_LINKS, &first, &ChainLink { next: Some(last), ..link })?;
            state.put(&CHAIN_LINKS, &last, &ChainLink { previous: Some(first), ..link })?;
            state.put(&CHAINS, &first, &Chain { current: last, jobs: 2, open_requests: 0, first_number: Some(1) })?;
            state.put(&WORKFLOW_STATES, &with_state, &Content::inline("{}"))
        });
        filled.wait().unwrap();

        let backup = store.reader(group).unwrap();
        let survey = Survey::of(&backup).unwrap();
        assert_eq!(survey.ended, [(2, last), (3, with_state), (4, plain)]);
        assert!(survey.warnings(&backup).unwrap().is_empty(), "a site that has the jobs loses nothing");

        let empty = Store::in_memory().unwrap();
        let warnings = survey.warnings(&empty.reader(group).unwrap()).unwrap().join("\n");
        assert!(warnings.contains(&format!("continued as new (jobs: 1, such as {first})")), "{warnings}");
        assert!(warnings.contains(&format!("requests of jobs (jobs: 2, such as {last})")), "{warnings}");
    }
}
