//! Counts the jobs of a scope. The site has no counters by namespace, so this reads the jobs, up to a limit.
//! If all teams together have too many, it reads only those of the scope, by their index.
//!
//! Invariant: a count that may include other teams is named in `shared_counts`. It is not omitted, because programs would
//! take it for zero.

use std::collections::HashMap;

use fleet_core::{Error, ErrorKind, JobId};
use fleet_gateway::scope::ScopedCall;
use fleet_model::jobs::listing::{Filter, Listed, Page};
use fleet_model::jobs::record::JobState;
use fleet_model::jobs::{listing, queue};
use fleet_model::queues::record::DEFAULT_QUEUE;
use fleet_model::{jobs, queues};
use fleet_protocol::client::SHARED_COUNTS_HEADER;
use fleet_protocol::pb::v1;
use fleet_protocol::scope::Scope;
use fleet_site_access::{Site, read_failed};
use fleet_store::StateReader;

/// Most jobs that one request reads. Live pages repeat their requests.
const READ_MAX: u64 = 10_000;

/// The `status` of a node of `site` with the counts of `scope`.
pub async fn narrow_status(site: &Site, status: v1::Status, scope: Scope) -> Result<v1::Status, Error> {
    let reader = site.reader()?;
    let counted = tokio::task::spawn_blocking(move || narrowed_status(&reader, &scope, status)).await;
    counted.map_err(|source| Error::new(ErrorKind::Internal, "count jobs").with_source(source))?.map_err(read_failed)
}

/// Whether the caller takes the counts of all teams if they are named as such. They cost much less.
pub fn accepts_shared_counts(call: &ScopedCall) -> bool {
    call.headers().contains_key(SHARED_COUNTS_HEADER)
}

fn narrowed_status(
    reader: &StateReader,
    scope: &Scope,
    mut status: v1::Status,
) -> Result<v1::Status, fleet_store::Error> {
    if reader.is_excerpt()? {
        status.shared_counts = occupied_states(&status.jobs);
        return Ok(status);
    }

    let mut counter = Counter { reader, scope, budget: Budget(READ_MAX), own: None };
    for state in JobState::ALL {
        counter.narrow(None, state, &mut status.jobs, &mut status.shared_counts)?;
    }
    Ok(status)
}

/// Gives the shared queues among `views` the counts of `scope`. Unfinished jobs are counted first.
pub fn narrow_queues(reader: &StateReader, scope: &Scope, views: &mut [v1::Queue]) -> Result<(), Error> {
    let mut counter = Counter { reader, scope, budget: Budget(READ_MAX), own: None };
    for state in JobState::ALL {
        for view in views.iter_mut().filter(|view| is_shared(view, scope)) {
            counter
                .narrow(Some(view.name.as_str()), state, &mut view.jobs, &mut view.shared_counts)
                .map_err(read_failed)?;
        }
    }
    Ok(())
}

/// Whether a queue accepts the jobs of namespaces outside `scope`.
pub fn is_shared(view: &v1::Queue, scope: &Scope) -> bool {
    let is_own = view.rules.as_ref().is_some_and(|rules| {
        !rules.namespaces.is_empty() && rules.namespaces.iter().all(|name| scope.has_namespace(name))
    });
    !is_own && !scope.namespaces.is_empty()
}

/// The states that have jobs.
pub fn occupied_states(counts: &HashMap<String, u64>) -> Vec<String> {
    let states = JobState::ALL.into_iter().map(|state| state.as_str().to_owned());
    states.filter(|state| counts.get(state).is_some_and(|count| *count > 0)).collect()
}

/// The number of jobs that may still be read.
struct Budget(u64);

impl Budget {
    fn takes(&mut self, count: u64) -> bool {
        let Some(left) = self.0.checked_sub(count) else { return false };
        self.0 = left;
        true
    }
}

struct Counter<'a> {
    reader: &'a StateReader,
    scope: &'a Scope,
    budget: Budget,
    /// The newest jobs of the scope, once a count has needed them.
    own: Option<Page>,
}

impl Counter<'_> {
    /// Corrects the count of `state` in the queue `within` or in the site, or else adds the state to `shared`.
    fn narrow(
        &mut self,
        within: Option<&str>,
        state: JobState,
        counts: &mut HashMap<String, u64>,
        shared: &mut Vec<String>,
    ) -> Result<(), fleet_store::Error> {
        let Some(count) = counts.get_mut(state.as_str()).filter(|count| **count > 0) else { return Ok(()) };
        // The default queue has no index of its own.
        let indexed = within.filter(|name| *name != DEFAULT_QUEUE);
        let cost = if indexed.is_some() { *count } else { jobs::site(self.reader)?.counters.jobs_in(state) };
        if !self.budget.takes(cost) {
            match self.count_own(within, state)? {
                Some(own) => *count = own,
                None => shared.push(state.as_str().to_owned()),
            }
            return Ok(());
        }

        let limit = usize::try_from(cost).unwrap_or(usize::MAX);
        let candidates: Vec<JobId> = match indexed {
            Some(name) => {
                queues::jobs_in(self.reader, name, state, None, limit)?.into_iter().map(|(_, job)| job).collect()
            }
            None => queue::jobs_in(self.reader, state, None, limit)?.into_iter().map(|(_, job)| job).collect(),
        };
        *count = 0;
        for job in candidates {
            *count += u64::from(is_in_scope(self.reader, self.scope, job)? && self.is_in_queue(job, within)?);
        }
        Ok(())
    }

    /// The same count from the jobs of the scope; `None` if one page does not have them all.
    fn count_own(&mut self, within: Option<&str>, state: JobState) -> Result<Option<u64>, fleet_store::Error> {
        if self.own.is_none() {
            let filter = Filter {
                within_namespaces: self.scope.namespaces.clone(),
                within_queues: self.scope.queues.clone(),
                ..Filter::default()
            };
            self.own = Some(listing::list(self.reader, &filter, None, usize::MAX)?);
        }
        let Some(own) = self.own.as_ref().filter(|page| page.next.is_none()) else { return Ok(None) };

        let mut count = 0;
        for (id, listed, _) in &own.jobs {
            let has_state = matches!(listed, Listed::Here(job) if job.state == state);
            count += u64::from(has_state && self.is_in_queue(*id, within)?);
        }
        Ok(Some(count))
    }

    fn is_in_queue(&self, job: JobId, queue: Option<&str>) -> Result<bool, fleet_store::Error> {
        queue.map_or(Ok(true), |wanted| Ok(queue_of(self.reader, job)? == wanted))
    }
}

/// Whether the namespace and the queue of `job` are in `scope`.
pub fn is_in_scope(reader: &StateReader, scope: &Scope, job: JobId) -> Result<bool, fleet_store::Error> {
    let has_namespace = jobs::spec(reader, job)?.is_some_and(|spec| scope.has_namespace(&spec.workflow.namespace));
    Ok(has_namespace && (scope.queues.is_empty() || scope.has_queue(&queue_of(reader, job)?)))
}

fn queue_of(reader: &StateReader, job: JobId) -> Result<String, fleet_store::Error> {
    Ok(queues::terms(reader, job)?.map_or_else(|| DEFAULT_QUEUE.to_owned(), |terms| terms.queue))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_count_leaves_the_budget_to_smaller_ones() {
        let mut budget = Budget(10);
        assert_eq!([4, 7, 6, 1].map(|count| budget.takes(count)), [true, false, true, false]);
    }

    #[test]
    fn empty_states_are_not_called_shared() {
        let counts = HashMap::from([("queued".to_owned(), 0), ("failed".to_owned(), 2)]);
        assert_eq!(occupied_states(&counts), ["failed"]);
    }
}
