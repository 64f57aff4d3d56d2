//! Lists jobs in pages, newest first, including jobs that were sent to other sites. Finds a job by a prefix of its id.
//!
//! A page starts below the number of the last job of the previous one. The number of a job never changes, so a job that
//! exists during the whole listing is on exactly one page, even if other jobs change.

mod filter;
mod merge;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use fleet_core::{JobId, Timestamp};
use fleet_store::{Error, StateRead};

use self::merge::Merge;
use super::tables::JOBS;
use crate::jobs::record::{Job, JobSpec, JobState};
use crate::moves;
use crate::moves::record::{Mirror, Move};
use crate::moves::tables::MOVES;

pub use self::filter::Filter;

/// Index rows that one page may read, so that a filter without matches does not block a reader.
pub const ROWS_PER_PAGE_MAX: usize = 10_000;

/// A listed job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Listed {
    /// The job is here, or being sent to another site.
    Here(Job),
    /// The job is at another site.
    Elsewhere(Move, Mirror),
}

impl Listed {
    /// Position in the order of submission at this group.
    pub fn number(&self) -> u64 {
        match self {
            Self::Here(job) => job.number,
            Self::Elsewhere(_, mirror) => mirror.number,
        }
    }

    /// Its state, as far as this group knows.
    pub fn state(&self) -> JobState {
        match self {
            Self::Here(job) => job.state,
            Self::Elsewhere(_, mirror) => mirror.standing.state,
        }
    }

    /// Time of the submission.
    pub fn created_at(&self) -> Timestamp {
        match self {
            Self::Here(job) => job.created_at,
            Self::Elsewhere(_, mirror) => mirror.created_at,
        }
    }
}

/// A page of a listing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Page {
    /// The jobs, newest first.
    pub jobs: Vec<(JobId, Listed, JobSpec)>,
    /// The next page contains jobs with lower numbers than this. `None` after the last page.
    pub next: Option<u64>,
}

/// At most `limit` jobs that match `filter`, with numbers below `below`, newest first. A page can be short or empty and
/// still have a next one.
pub fn list(state: &impl StateRead, filter: &Filter, below: Option<u64>, limit: usize) -> Result<Page, Error> {
    // A job exists before its children.
    let first = match filter.parent {
        Some(parent) => listed(state, parent)?.map_or(0, |parent| parent.number()),
        None => 0,
    };
    let mut merge = Merge::start(state, filter, below)?;
    let mut page = Page::default();
    for _ in 0..ROWS_PER_PAGE_MAX {
        let Some((number, id)) = merge.pop(state)?.filter(|(number, _)| *number > first) else {
            page.next = None;
            return Ok(page);
        };
        let Some(job) = listed(state, id)? else {
            return Err(Error::corrupt("jobs_by_state", format!("job {id} has no row")));
        };
        if filter.is_past(&job) {
            page.next = None;
            return Ok(page);
        }
        page.next = Some(number);
        if let Some(spec) = filter.matching(state, id, &job)? {
            page.jobs.push((id, job, spec));
            if page.jobs.len() >= limit {
                break;
            }
        }
    }
    if merge.pop(state)?.is_none() {
        page.next = None;
    }
    Ok(page)
}

/// The job `id` as a list item.
pub fn listed(state: &impl StateRead, id: JobId) -> Result<Option<Listed>, Error> {
    if let Some(job) = state.get(&JOBS, &id)? {
        return Ok(Some(Listed::Here(job)));
    }
    Ok(moves::mirror(state, id)?.map(|(moved, mirror)| Listed::Elsewhere(moved, mirror)))
}

/// The result of searching a job by a prefix of its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Found {
    /// No job.
    None,
    /// Exactly one.
    One(JobId),
    /// More than one.
    Several,
}

/// The job whose id starts with `prefix`: hexadecimal digits; hyphens are ignored. Other text matches no job.
pub fn find(state: &impl StateRead, prefix: &str) -> Result<Found, Error> {
    let Some((first, last)) = bounds(prefix) else {
        return Ok(Found::None);
    };
    let here = state.range(&JOBS, &first, &(last, 0_u8), 2)?.into_iter().map(|(job, _)| job);
    let gone = state.range(&MOVES, &first, &(last, 0_u8), 2)?.into_iter().map(|(job, _)| job);
    // A job that is being sent to another site is in both tables.
    let found: BTreeSet<JobId> = here.chain(gone).collect();
    Ok(match (found.first(), found.len()) {
        (None, _) => Found::None,
        (Some(job), 1) => Found::One(*job),
        _ => Found::Several,
    })
}

/// The lowest and highest id with these leading digits.
pub(crate) fn bounds(prefix: &str) -> Option<(JobId, JobId)> {
    let digits: Vec<u8> = prefix
        .chars()
        .filter(|character| *character != '-')
        .map(|character| character.to_digit(16).and_then(|digit| u8::try_from(digit).ok()))
        .collect::<Option<_>>()?;
    if digits.is_empty() || digits.len() > 32 {
        return None;
    }
    let filled = |filler: u8| {
        let mut bytes = [0; 16];
        for (position, byte) in bytes.iter_mut().enumerate() {
            let digit = |index: usize| digits.get(index).copied().unwrap_or(filler);
            *byte = digit(2 * position) << 4 | digit(2 * position + 1);
        }
        JobId::from_bytes(bytes)
    };
    Some((filled(0), filled(0xf)))
}
