//! Finds the jobs that belong to minutes that were stored without them.
//!
//! That happens if the clock is set back, or if a leader stores minutes before it has counted the jobs of a snapshot. Each leader
//! adds such jobs before it stores anything else. So the search begins at the highest checked mark of the recent hours.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use fleet_core::Error;
use fleet_model::jobs::record::run::RunStep;
use fleet_model::jobs::runs;
use fleet_site_access::documents::Stored;
use fleet_site_access::{documents, read_failed};
use fleet_store::StateReader;

use crate::history::{Hour, Minutes};
use crate::observer::ends;
use crate::observer::ends::MARKS_PER_READ;

/// A stored hour, and its version with the late jobs.
pub(super) type Correction = (Stored<Hour>, Hour);

/// The hours that lack jobs of the `minutes`, to be stored in this order.
/// `None` if the minutes are behind the stored hours, and so must not be stored yet.
pub(super) fn corrections(state: &StateReader, minutes: &Minutes) -> Result<Option<Vec<Correction>>, Error> {
    let Some(last_mark) = minutes.last_mark else { return Ok(None) };
    let read = |from_ms: u64| documents::get::<Hour>(state, &Hour::name(from_ms));
    let mut stored: BTreeMap<u64, Option<Stored<Hour>>> = BTreeMap::new();
    for from_ms in minutes.hours() {
        stored.insert(from_ms, read(from_ms)?);
    }

    if stored.values().flatten().any(|hour| hour.last_mark > Some(last_mark)) {
        return Ok(None);
    }

    let mut checked = stored.values().flatten().filter_map(|hour| hour.checked_mark).max().unwrap_or(last_mark);
    let mut late: BTreeMap<u64, Minutes> = BTreeMap::new();
    while checked < last_mark {
        let marks = runs::after(state, checked, MARKS_PER_READ).map_err(read_failed)?;
        checked = marks.last().map_or(last_mark, |(position, _)| *position);
        for (position, mark) in marks.into_iter().filter(|(position, _)| *position <= last_mark) {
            let from_ms = Hour::start_of(mark.at.0);
            let hour = match stored.entry(from_ms) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(unknown) => unknown.insert(read(from_ms)?),
            };
            if mark.step == RunStep::Ended && hour.as_ref().is_some_and(|hour| hour.has_missed(position, mark.at)) {
                ends::read_job(state, mark.job, late.entry(from_ms).or_default()).map_err(read_failed)?;
            }
        }
    }

    let correct = |(from_ms, jobs): (u64, Minutes)| {
        let known = stored.remove(&from_ms)??;
        let mut corrected = Hour { last_mark: Some(last_mark), ..known.value.clone() };
        corrected.tally.add(&jobs.sum());
        Some((known, corrected))
    };
    let mut corrections: Vec<Correction> = late.into_iter().filter_map(correct).collect();
    // Each is committed by itself. If one fails, the next search must begin where this one did.
    if let Some((_, last)) = corrections.last_mut() {
        last.checked_mark = Some(last_mark);
    }
    Ok(Some(corrections))
}

#[cfg(test)]
mod tests {
    use fleet_core::{GroupId, JobId, Timestamp};
    use fleet_model::documents::record::DocumentRow;
    use fleet_model::documents::tables::DOCUMENTS;
    use fleet_model::jobs::record::run::RunMark;
    use fleet_model::jobs::record::{Job, JobState};
    use fleet_model::jobs::tables::{JOBS, RUN_MARKS};
    use fleet_site_access::documents::Document;
    use fleet_store::{Payload, Store};

    use super::*;
    use crate::history::{HOUR_MS, MINUTE_MS};

    /// Two hours are stored up to their minute 15. The marks from 1 on end jobs in the minutes `ends`.
    fn corrected_hours(stored_mark: Option<u64>, ends: &[u64], counted_mark: Option<u64>) -> Option<Vec<Hour>> {
        let row = move |from_ms: u64| {
            let until_ms = from_ms + 15 * MINUTE_MS;
            let hour = Hour { until_ms, last_mark: stored_mark, checked_mark: stored_mark, ..Hour::empty(from_ms) };
            DocumentRow { value: Payload::from(serde_json::to_vec(&hour).unwrap()), changed_at: Timestamp(0) }
        };
        let ends: Vec<Timestamp> = ends.iter().map(|minute| Timestamp(HOUR_MS + minute * MINUTE_MS)).collect();
        let mut minutes = Minutes::default();
        minutes.at(ends[0]);
        minutes.last_mark = counted_mark;

        let store = Store::in_memory().unwrap();
        let group = GroupId::from_bytes([9; 16]);
        let written = store.apply(group, move |state| {
            for from_ms in [HOUR_MS, 2 * HOUR_MS] {
                state.put(&DOCUMENTS, &(Hour::KIND.to_owned(), Hour::name(from_ms)), &row(from_ms))?;
            }
            for (position, at) in (1_u64..).zip(ends) {
                let job = JobId::from_bytes(u128::from(position).to_be_bytes());
                state.put(
                    &JOBS,
                    &job,
                    &Job { state: JobState::Completed, ended_at: Some(at), ..Job::queued(1, 0, at) },
                )?;
                state.put(&RUN_MARKS, &position, &RunMark { job, at, step: RunStep::Ended })?;
            }
            Ok(())
        });
        written.wait().unwrap();

        let corrections = corrections(&store.reader(group).unwrap(), &minutes).unwrap()?;
        Some(corrections.into_iter().map(|(_, hour)| hour).collect())
    }

    fn corrected_jobs(stored_mark: Option<u64>, ends: &[u64], counted_mark: Option<u64>) -> Option<Vec<u64>> {
        Some(corrected_hours(stored_mark, ends, counted_mark)?.iter().map(|hour| hour.tally.ended()).collect())
    }

    #[test]
    fn only_later_ends_in_stored_minutes_are_added() {
        assert_eq!(corrected_jobs(Some(2), &[3, 14, 16, 5, 15, 14, 6], Some(6)), Some(vec![2]));
        assert_eq!(corrected_jobs(Some(2), &[3, 14, 16], Some(3)), Some(vec![]));
        assert_eq!(corrected_jobs(Some(0), &[3; 2_500], Some(2_400)), Some(vec![2_400]));
    }

    #[test]
    fn hour_of_an_earlier_release_counts_no_job_twice() {
        assert_eq!(corrected_jobs(None, &[3, 14], Some(2)), Some(vec![]));
    }

    #[test]
    fn only_the_last_correction_ends_the_search() {
        let hours = corrected_hours(Some(0), &[3, 63, 64], Some(3)).unwrap();
        let marks: Vec<_> = hours.iter().map(|hour| (hour.tally.ended(), hour.last_mark, hour.checked_mark)).collect();
        assert_eq!(marks, [(1, Some(3), Some(0)), (2, Some(3), Some(3))]);
    }

    #[test]
    fn minutes_that_are_behind_are_not_stored() {
        assert_eq!(corrected_jobs(Some(2), &[3, 14], Some(1)), None);
        assert_eq!(corrected_jobs(Some(2), &[3, 14], None), None);
    }
}
