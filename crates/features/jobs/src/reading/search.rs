//! Converts the conditions of a request to a filter of the state.

use fleet_core::{Error, ErrorKind, JobId, Timestamp};
use fleet_model::jobs::listing::{Filter, Page, list, listed};
use fleet_model::jobs::record::JobState;
use fleet_model::queues;
use fleet_model::queues::record::DEFAULT_QUEUE;
use fleet_model::queues::tables::JOBS_BY_QUEUE;
use fleet_protocol::pages::limits::page_start;
use fleet_protocol::pb::v1;
use fleet_protocol::scope::Scope;
use fleet_site_access::{not_found, read_failed};
use fleet_store::{StateRead, StateReader};
use fleet_submission::NamedWorkflow;

use super::Jobs;
use super::terms::AWAITING_APPROVAL;

impl Jobs {
    /// At most `limit` jobs that match `given`, newest first. `page` is the name of the requested page, or empty.
    pub fn search(&self, reader: &StateReader, given: &v1::JobFilter, page: &str, limit: usize) -> Result<Page, Error> {
        self.search_text(reader, given, "", Scope::default(), page, limit)
    }

    /// The same for jobs that are `within` a scope and have `text`; see [`Filter::text`].
    pub(super) fn search_text(
        &self,
        reader: &StateReader,
        given: &v1::JobFilter,
        text: &str,
        within: Scope,
        page: &str,
        limit: usize,
    ) -> Result<Page, Error> {
        let below = page_start(page).map_err(|error| refused(error.to_string()))?;
        let text = Some(text.trim().to_lowercase()).filter(|text| !text.is_empty());
        let filter = Filter {
            text,
            within_namespaces: within.namespaces,
            within_queues: within.queues,
            ..self.checked_filter(reader, given)?
        };
        list(reader, &filter, below, limit).map_err(read_failed)
    }

    /// Whether the job `id` exists and matches the conditions.
    pub fn is_selected(&self, reader: &StateReader, given: &v1::JobFilter, id: JobId) -> Result<bool, Error> {
        let Some(job) = listed(reader, id).map_err(read_failed)? else { return Ok(false) };
        Ok(self.checked_filter(reader, given)?.matching(reader, id, &job).map_err(read_failed)?.is_some())
    }

    fn checked_filter(&self, reader: &StateReader, given: &v1::JobFilter) -> Result<Filter, Error> {
        let mut filter = filter(given)?;
        if let Some(queue) = &filter.queue {
            check_queue(reader, queue)?;
        }
        if !given.parent.is_empty() {
            filter.parent = Some(self.id(reader, &given.parent)?);
        }
        Ok(filter)
    }
}

/// An error in the conditions.
pub(super) fn refused(message: String) -> Error {
    Error::new(ErrorKind::InvalidInput, format!("select jobs: {message}"))
}

/// The conditions, except `parent`, which needs the state.
fn filter(given: &v1::JobFilter) -> Result<Filter, Error> {
    if !given.workflow.is_empty() {
        NamedWorkflow::parse(&given.workflow).map_err(|error| refused(error.message))?;
    }

    let time = |ms: u64| (ms > 0).then_some(Timestamp(ms));
    let since = time(given.since_ms);
    let until = time(given.until_ms);
    if let Some(since) = since
        && let Some(until) = until
        && since >= until
    {
        return Err(refused(format!("no time is between {since} and {until}")));
    }

    // Clients see the wait for an approval as a state, but the store does not.
    let mut awaits_approval = false;
    let mut states = Vec::new();
    for word in &given.states {
        if word == AWAITING_APPROVAL {
            awaits_approval = true;
        } else {
            states.push(JobState::from_word(word).ok_or_else(|| unknown_state(word))?);
        }
    }

    let non_empty = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    Ok(Filter {
        states,
        awaits_approval,
        workflow: non_empty(&given.workflow),
        queue: non_empty(&given.queue),
        reference: non_empty(&given.reference),
        tags: given.tags.clone(),
        since,
        until,
        parent: None,
        text: None,
        error: non_empty(&given.error.to_lowercase()),
        schedule: non_empty(&given.schedule),
        is_unresolved: given.unresolved,
        with_discarded: given.with_discarded,
        within_namespaces: Vec::new(),
        within_queues: Vec::new(),
    })
}

fn unknown_state(word: &str) -> Error {
    let known: Vec<&str> = JobState::ALL.iter().map(|state| state.as_str()).chain([AWAITING_APPROVAL]).collect();
    refused(format!("`{word}` is not a state; use {}", known.join(", ")))
}

/// Refuses a queue that does not exist, unless it still has jobs.
fn check_queue(reader: &StateReader, name: &str) -> Result<(), Error> {
    let is_known = name == DEFAULT_QUEUE
        || queues::queue(reader, name).map_err(read_failed)?.is_some()
        || !reader.scan(&JOBS_BY_QUEUE, &name.to_owned(), None, 1).map_err(read_failed)?.is_empty();
    if is_known {
        return Ok(());
    }
    Err(not_found("queue", name).with_next_step("Run `fleetctl queue list` for the names."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn absent_conditions_match_every_job() {
        assert_eq!(filter(&v1::JobFilter::default()).unwrap(), Filter::default());
        let states = ["failed", "awaiting_approval"].map(str::to_owned).to_vec();
        let given = v1::JobFilter { states, error: "Server DOWN".to_owned(), since_ms: 5, ..v1::JobFilter::default() };
        let expected = Filter {
            states: vec![JobState::Failed],
            awaits_approval: true,
            error: Some("server down".to_owned()),
            since: Some(Timestamp(5)),
            ..Filter::default()
        };
        assert_eq!(filter(&given).unwrap(), expected);
    }

    #[test]
    fn impossible_conditions_are_refused() {
        let message = |given: v1::JobFilter| filter(&given).unwrap_err().message;
        let asleep = message(v1::JobFilter { states: vec!["asleep".to_owned()], ..v1::JobFilter::default() });
        for word in ["asleep", "queued", "dead_lettered", "awaiting_approval"] {
            assert!(asleep.contains(word), "{asleep}");
        }
        let never = message(v1::JobFilter { since_ms: 9, until_ms: 9, ..v1::JobFilter::default() });
        assert!(never.contains("no time is between"), "{never}");
        let unnamed = message(v1::JobFilter { workflow: "invoice".to_owned(), ..v1::JobFilter::default() });
        assert!(unnamed.contains("NAMESPACE/NAME"), "{unnamed}");
    }
}
