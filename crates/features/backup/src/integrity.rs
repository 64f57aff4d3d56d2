//! Checks that an unpacked state is complete: checksums prove only that an archive is as it was written.

use fleet_core::{Error, JobId};
use fleet_model::jobs;
use fleet_model::jobs::index::state_key;
use fleet_model::jobs::record::{Ending, Job, JobState};
use fleet_model::jobs::tables::{JOBS, JOBS_BY_STATE};
use fleet_model::site::record::Counters;
use fleet_store::{Content, StateRead, StateReader};

use crate::Unpacked;
use crate::archive::damaged;

/// Rows per read.
const ROWS_PER_READ: usize = 1_000;

/// Checks the keys, and that every job has its rows and blobs. Returns the site's counters.
pub(crate) fn check(unpacked: &Unpacked) -> Result<Counters, Error> {
    let (state, founding) = (unpacked.state()?, &unpacked.manifest.founding);
    let site = jobs::site(&state).map_err(damaged)?;
    if site.founding.as_ref() != Some(founding) {
        return Err(damaged("its state is not that of its site"));
    }
    if let Some(keys) = &unpacked.contents.keys
        && keys.authority().map_err(damaged)?.fleet() != founding.fleet
    {
        return Err(damaged("its key is that of another fleet"));
    }
    let mut counted = [0; JobState::ALL.len()];
    each_job(&state, |id, job| {
        counted[usize::from(job.state.number())] += 1;
        match is_complete(unpacked, &state, id, &job).map_err(damaged)? {
            true => Ok(()),
            false => Err(damaged(format!("job {id} is incomplete"))),
        }
    })?;
    if counted == site.counters.jobs { Ok(site.counters) } else { Err(damaged("jobs are missing")) }
}

/// Calls `visit` for every job.
pub(crate) fn each_job(
    state: &StateReader,
    mut visit: impl FnMut(JobId, Job) -> Result<(), Error>,
) -> Result<(), Error> {
    let mut after = None;
    loop {
        let rows = state.scan(&JOBS, &(), after.as_ref(), ROWS_PER_READ).map_err(damaged)?;
        let Some((last, _)) = rows.last() else { return Ok(()) };
        after = Some(*last);
        rows.into_iter().try_for_each(|(id, job)| visit(id, job))?;
    }
}

fn is_complete(unpacked: &Unpacked, state: &StateReader, id: JobId, job: &Job) -> Result<bool, fleet_store::Error> {
    let (Some(spec), Some(input)) = (jobs::spec(state, id)?, jobs::input(state, id)?) else { return Ok(false) };
    let Some(definition) = jobs::definition(state, spec.definition)? else { return Ok(false) };
    let ending = jobs::ending(state, id)?.map(|(Ending::Output(content) | Ending::Error(content))| content);
    let mut blobs: Vec<_> = [&input, &definition].into_iter().chain(&ending).filter_map(Content::blob).collect();
    let mut length = 0;
    for from in (0..job.journal_length).step_by(ROWS_PER_READ) {
        let records = jobs::journal(state, id, from, ROWS_PER_READ)?;
        length += records.len();
        blobs.extend(records.iter().filter_map(|record| record.event.blob()));
    }
    blobs.retain(|digest| !unpacked.contents.lost_blobs.contains(digest));
    Ok(length == job.journal_length as usize
        && state.get(&JOBS_BY_STATE, &state_key(job))? == Some(id)
        && unpacked.store.missing_blobs(blobs)?.is_empty())
}
