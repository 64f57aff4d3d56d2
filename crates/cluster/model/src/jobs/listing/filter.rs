//! The conditions for listed jobs.

use std::time::Duration;

use fleet_core::{JobId, Timestamp};
use fleet_store::{Content, Error, StateRead};
use serde_json::Value;

use super::Listed;
use crate::jobs::children;
use crate::jobs::record::{Ending, JobSpec, JobState};
use crate::jobs::tables::JOB_SPECS;
use crate::queues::batches;
use crate::queues::record::{DEFAULT_QUEUE, ResolutionKind};
use crate::{approvals, jobs, queues};

/// Largest difference between the clocks of two leaders. A leader sets the time of a submission, so a job can have an
/// earlier time than the job before it.
const CLOCK_DIFFERENCE_MAX: Duration = Duration::from_secs(10 * 60);
/// A shorter text is not compared with ids. They begin with the time, so it would match all jobs of many days.
const ID_DIGITS_MIN: usize = 8;

/// A filter for jobs. A job must match all conditions. The default matches every job.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    /// Only these states. Empty means all, unless `awaits_approval`.
    pub states: Vec<JobState>,
    /// Also jobs with an open approval, in any state.
    pub awaits_approval: bool,
    /// Only this workflow: `namespace/name` or `namespace/name:version`.
    pub workflow: Option<String>,
    /// Only this queue.
    pub queue: Option<String>,
    /// Only the jobs with this reference, and those that they retried.
    pub reference: Option<String>,
    /// Only jobs that need all of these robot tags.
    pub tags: Vec<String>,
    /// Only jobs submitted at this time or later.
    pub since: Option<Timestamp>,
    /// Only jobs submitted before this time.
    pub until: Option<Timestamp>,
    /// Only children of this job.
    pub parent: Option<JobId>,
    /// Only jobs whose error or reason contains this text, in lower case. Errors in blobs are not searched.
    pub error: Option<String>,
    /// Only jobs that have each word of this text, in lower case, in their item, reference, workflow or error, or at the start of their id.
    pub text: Option<String>,
    /// Only jobs of this schedule.
    pub schedule: Option<String>,
    /// Only jobs about which no operator has decided.
    pub is_unresolved: bool,
    /// With `is_unresolved`: also discarded jobs that still have their references.
    pub with_discarded: bool,
    /// Only jobs in these namespaces, the scope of the caller. Empty means all.
    pub within_namespaces: Vec<String>,
    /// Only jobs in these queues, the scope of the caller. Empty means all.
    pub within_queues: Vec<String>,
}

impl Filter {
    /// The states in which a matching job can be.
    pub(super) fn reach(&self) -> impl Iterator<Item = JobState> + '_ {
        JobState::ALL.into_iter().filter(move |state| {
            self.has_any_state() || self.states.contains(state) || (self.awaits_approval && !state.is_ended())
        })
    }

    /// The queues of which a matching job is in one; `None` if it may be in the default queue, which has no index.
    pub(super) fn indexed_queues(&self) -> Option<&[String]> {
        let queues = self.queue.as_ref().map_or(self.within_queues.as_slice(), std::slice::from_ref);
        (!is_within(queues, DEFAULT_QUEUE)).then_some(queues)
    }

    pub(super) fn has_any_state(&self) -> bool {
        self.states.is_empty() && !self.awaits_approval
    }

    /// Whether all jobs with lower numbers than `job` were submitted too early.
    pub(super) fn is_past(&self, job: &Listed) -> bool {
        match (self.since, job) {
            // A job from another site has the time of its submission there.
            (Some(since), Listed::Here(job)) if job.generation == 0 => {
                job.created_at.saturating_add(CLOCK_DIFFERENCE_MAX) < since
            }
            _ => false,
        }
    }

    /// The specification of the job `id`, if it matches. `reference` is not checked: an index has the jobs with it.
    pub fn matching(&self, state: &impl StateRead, id: JobId, job: &Listed) -> Result<Option<JobSpec>, Error> {
        // The conditions are checked in the order of their cost.
        if !self.wants_time(job.created_at())
            || !self.wants_state(state, id, job.state())?
            || !self.wants_terms(state, id)?
        {
            return Ok(None);
        }
        if self.parent.is_some() && children::parent(state, id)?.map(|parent| parent.job) != self.parent {
            return Ok(None);
        }

        let resolution =
            if self.is_unresolved && job.state().is_ended() { queues::resolution(state, id)? } else { None };
        if let Some(resolution) = &resolution {
            let is_wanted = self.with_discarded && resolution.kind == ResolutionKind::Discarded;
            if !is_wanted {
                return Ok(None);
            }
        }

        let Some(spec) = state.get(&JOB_SPECS, &id)? else {
            return Err(Error::corrupt("jobs_by_state", format!("job {id} has no row")));
        };
        if !self.wants_spec(&spec) {
            return Ok(None);
        }
        if let Some(wanted) = &self.error
            && !has_error(state, id, job, wanted)?
        {
            return Ok(None);
        }
        if !self.wants_text(state, id, job, &spec)? {
            return Ok(None);
        }

        // A discarded job is listed only while it has its reference.
        if resolution.is_some() && !queues::has_reference(state, id, &spec.workflow.namespace)? {
            return Ok(None);
        }
        Ok(Some(spec))
    }

    fn wants_time(&self, created_at: Timestamp) -> bool {
        self.since.is_none_or(|since| created_at >= since) && self.until.is_none_or(|until| created_at < until)
    }

    fn wants_state(&self, state: &impl StateRead, id: JobId, now: JobState) -> Result<bool, Error> {
        if self.has_any_state() || self.states.contains(&now) {
            return Ok(true);
        }
        Ok(self.awaits_approval && !now.is_ended() && approvals::open_of_job(state, id)? > 0)
    }

    fn wants_terms(&self, state: &impl StateRead, id: JobId) -> Result<bool, Error> {
        if self.queue.is_none() && self.schedule.is_none() && self.within_queues.is_empty() {
            return Ok(true);
        }
        let terms = queues::terms(state, id)?;
        let queue = terms.as_ref().map_or(DEFAULT_QUEUE, |terms| terms.queue.as_str());
        let schedule = terms.as_ref().and_then(|terms| terms.schedule.as_ref()).map(|by| by.schedule.as_str());
        Ok(self.queue.as_deref().is_none_or(|wanted| wanted == queue)
            && is_within(&self.within_queues, queue)
            && self.schedule.as_deref().is_none_or(|wanted| Some(wanted) == schedule))
    }

    fn wants_spec(&self, spec: &JobSpec) -> bool {
        if !is_within(&self.within_namespaces, &spec.workflow.namespace)
            || !self.tags.iter().all(|tag| spec.tags.contains(tag))
        {
            return false;
        }
        let Some(wanted) = &self.workflow else {
            return true;
        };
        let workflow = &spec.workflow;
        let (name, version) = match wanted.split_once(':') {
            Some((name, version)) => (name, Some(version)),
            None => (wanted.as_str(), None),
        };
        name.split_once('/') == Some((workflow.namespace.as_str(), workflow.name.as_str()))
            && version.is_none_or(|version| version == workflow.version)
    }

    fn wants_text(&self, state: &impl StateRead, id: JobId, job: &Listed, spec: &JobSpec) -> Result<bool, Error> {
        let mut words = self.text.iter().flat_map(|text| text.split_whitespace());
        words.try_fold(true, |has_all, word| Ok(has_all && Self::has_word(state, id, job, spec, word)?))
    }

    fn has_word(state: &impl StateRead, id: JobId, job: &Listed, spec: &JobSpec, wanted: &str) -> Result<bool, Error> {
        let has = |text: &str| text.to_lowercase().contains(wanted);
        let is_id = || super::bounds(wanted).is_some_and(|(first, last)| (first..=last).contains(&id));
        Ok(has(&format!("{}/{}", spec.workflow.namespace, spec.workflow.name))
            || (wanted.len() >= ID_DIGITS_MIN && is_id())
            || queues::terms(state, id)?.and_then(|terms| terms.reference).is_some_and(|reference| has(&reference))
            || (job.state() != JobState::Completed && has_error(state, id, job, wanted)?)
            || queues::item(state, id)?.is_some_and(|item| item_has(item.as_slice(), wanted))
            || batches::origin_of(state, id)?.is_some_and(|(_, file)| has(&file)))
    }
}

fn is_within(names: &[String], name: &str) -> bool {
    names.is_empty() || names.iter().any(|one| one == name)
}

/// Whether a value in `json` has `wanted`. Most items need not be parsed to deny that.
fn item_has(json: &[u8], wanted: &str) -> bool {
    let may_have = json.contains(&b'\\') || String::from_utf8_lossy(json).to_lowercase().contains(wanted);
    may_have && value_has(&serde_json::from_slice(json).unwrap_or_default(), wanted)
}

fn value_has(value: &Value, wanted: &str) -> bool {
    match value {
        Value::Object(members) => members.values().any(|member| value_has(member, wanted)),
        Value::Array(elements) => elements.iter().any(|element| value_has(element, wanted)),
        Value::String(text) => text.to_lowercase().contains(wanted),
        other => other.to_string().contains(wanted),
    }
}

/// Whether the reason or the error of a job has `wanted`.
fn has_error(state: &impl StateRead, id: JobId, job: &Listed, wanted: &str) -> Result<bool, Error> {
    let reason = match job {
        Listed::Here(job) => job.reason.as_ref().map(ToString::to_string).unwrap_or_default(),
        Listed::Elsewhere(_, mirror) => mirror.standing.reason.clone(),
    };
    if reason.to_lowercase().contains(wanted) {
        return Ok(true);
    }
    match jobs::ending(state, id)? {
        Some(Ending::Error(Content::Inline(error))) => Ok(words(error.as_slice()).to_lowercase().contains(wanted)),
        _ => Ok(false),
    }
}

/// Title and detail of an error (RFC 7807) as lists of jobs show them, then its type and status.
fn words(error: &[u8]) -> String {
    let error: Value = serde_json::from_slice(error).unwrap_or_default();
    let part = |name: &str| match error.get(name) {
        None | Some(Value::Null) => String::new(),
        Some(Value::String(text)) => text.clone(),
        Some(other) => other.to_string(),
    };
    format!("{}: {}\n{}\n{}", part("title"), part("detail"), part("type"), part("status"))
}
