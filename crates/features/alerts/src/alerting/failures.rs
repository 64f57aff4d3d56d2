//! Reads the site's run marks on the leader, and notifies about the failed jobs that rules watch.
//!
//! Invariant: a rule's position and its message change in one command, and the stored start lies before every failure that
//! waits for a message. So the memory of a leader can be lost at any time: the next one reads these marks again.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Clock, Error, ErrorKind, JobId, Timestamp, site_clock};
use fleet_journal::error::ErrorObject;
use fleet_model::jobs::listing::{Listed, listed};
use fleet_model::jobs::record::run::{RunMark, RunStep};
use fleet_model::jobs::record::{Ending, JobState};
use fleet_model::jobs::{children, runs};
use fleet_model::{jobs, queues, schedules};
use fleet_site_access::documents::Document;
use fleet_site_access::{documents, read_failed};
use fleet_store::StateReader;
use serde::{Deserialize, Serialize};

use super::leading::report;
use super::{Alerting, all};
use crate::failures::{FailedJob, FailureRule, Failures, Subject};
use crate::limits::FAILURE_RULES_MAX;
use crate::notice::Notice;
use crate::settings::AlertSettings;
use crate::unstarted;

/// The time between two looks at the marks, while this node leads a site that has rules.
const LOOK_EVERY: Duration = Duration::from_secs(1);
const MARKS_PER_READ: usize = 500;
/// The marks without a message after which the start is stored. This bounds the work of a new leader.
const STORE_START_EVERY: u64 = 20_000;
/// Most earlier jobs of a retry that are searched for its schedule.
const RETRIES_FOLLOWED_MAX: usize = 100;
/// The name of the only [`Start`].
const START: &str = "site";

/// The position after which a new leader reads.
#[derive(Serialize, Deserialize)]
struct Start {
    position: u64,
}

impl Document for Start {
    const KIND: &'static str = "failure-start";
}

/// What this node has read in one term as leader.
struct Reading {
    term: u64,
    /// The stored start, or the one with which this reading began.
    start: u64,
    /// The last mark that was read.
    position: u64,
    /// The failures by the key of their rule, with the rule as it was at the first one.
    waiting: BTreeMap<String, (FailureRule, Failures)>,
}

impl Alerting {
    pub(super) async fn follow_failures(&self, settings: &AlertSettings) {
        let (mut wake, mut reading) = (self.wake.subscribe(), None);
        loop {
            wake.mark_unchanged();
            let has_rules = || !matches!(self.site.reader().and_then(|at| documents::count::<FailureRule>(&at)), Ok(0));
            let Some(term) = self.site.group().serving_term().filter(|_| has_rules()) else {
                reading = None;
                // The first rule wakes the leader.
                let _elapsed = tokio::time::timeout(settings.interval, wake.changed()).await;
                continue;
            };
            let known = reading.take().filter(|known: &Reading| known.term == term);
            let looked = Box::pin(self.look(term, known)).await;
            report(looked.map(|next| reading = Some(next)), "notify about failed jobs");
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Reads the new marks, and commits the messages that are due. After an error, the reading begins again.
    async fn look(&self, term: u64, known: Option<Reading>) -> Result<Reading, Error> {
        let mut reading = match known {
            Some(reading) => reading,
            None => Reading::begin(term, &self.site.current_reader().await?)?,
        };
        while reading.read(&self.site.reader()?)? {
            tokio::task::yield_now().await;
        }
        let (settings, now) = (self.settings(), site_clock().now());
        // Without their receiver, the failures wait until it exists again.
        let is_due = |rule: &FailureRule| rule.may_notify(now) && settings.receiver(&rule.receiver).is_some();
        let (due, waiting): (BTreeMap<_, _>, _) = reading.waiting.into_iter().partition(|(_, (rule, _))| is_due(rule));
        reading.waiting = waiting;
        for (rule, failures) in due.values() {
            self.notify_about(rule, failures, reading.position).await?;
        }
        let watching =
            all::<FailureRule>(&self.site.reader()?)?.into_iter().filter(|rule| rule.kind == Subject::Schedule);
        // A rule must not change while failures wait for it.
        for rule in watching.filter(|rule| is_due(rule) && !reading.waiting.contains_key(&rule.key())) {
            self.notify_about_times(&rule, now).await?;
        }
        let start = reading.waiting.values().map(|(_, failures)| failures.first - 1).min().unwrap_or(reading.position);
        if start >= reading.start + STORE_START_EVERY {
            let mut batch = self.batch().await?;
            batch.put(START, &Start { position: start })?;
            batch.commit().await?;
            reading.start = start;
        }
        Ok(reading)
    }

    async fn notify_about(&self, rule: &FailureRule, failures: &Failures, position: u64) -> Result<(), Error> {
        let mut errors = Vec::new();
        for job in &failures.examples {
            // The message must not wait for a large error that no node has at the moment.
            errors.push(self.error_of_job(job.id).await.unwrap_or_else(|unread| chain(&unread)));
        }
        let now = site_clock().now();
        self.commit_notice(rule, rule.notice(failures, &errors, now), &rule.notified(failures, position, now)).await
    }

    async fn notify_about_times(&self, rule: &FailureRule, now: Timestamp) -> Result<(), Error> {
        let schedule = schedules::schedule(&self.site.reader()?, &rule.name).map_err(read_failed)?;
        match schedule.and_then(|schedule| unstarted::notice(rule, &schedule, now)) {
            Some((notice, notified)) => self.commit_notice(rule, notice, &notified).await,
            None => Ok(()),
        }
    }

    /// Commits `notice` for the receiver of `rule`, which becomes `notified`.
    async fn commit_notice(&self, rule: &FailureRule, notice: Notice, notified: &FailureRule) -> Result<(), Error> {
        let mut batch = self.batch().await?;
        let known = documents::get::<FailureRule>(&batch.state, &rule.key())?.filter(|known| known.value == *rule);
        let known = known.filter(|_| self.settings().receiver(&rule.receiver).is_some()).ok_or_else(changed)?;
        batch.changes.put(&rule.key(), Some(&known), notified)?;
        batch.addressed = Some((rule.receiver.clone(), notice));
        batch.commit().await.map(drop)
    }

    /// Why `job` has failed, for people.
    async fn error_of_job(&self, job: JobId) -> Result<String, Error> {
        let (row, ending) = {
            let state = self.site.reader()?;
            (listed(&state, job).map_err(read_failed)?, jobs::ending(&state, job).map_err(read_failed)?)
        };
        let error: ErrorObject = match ending {
            Some(Ending::Error(error)) => serde_json::from_slice(&self.site.read(error).await?)
                .map_err(|source| Error::new(ErrorKind::Internal, "read the error of the job").with_source(source))?,
            _ => ErrorObject::default(),
        };
        let reason = row.and_then(|row| match row {
            Listed::Here(job) => job.reason.map(|reason| reason.to_string()),
            Listed::Elsewhere(_, mirror) => Some(mirror.standing.reason).filter(|reason| !reason.is_empty()),
        });
        let message = error.message();
        let kind = Some(error.type_uri).filter(|kind| !kind.is_empty());
        Ok(message.or(reason).or(kind).unwrap_or_else(|| "none was recorded".to_owned()))
    }
}

impl Reading {
    fn begin(term: u64, state: &StateReader) -> Result<Self, Error> {
        let stored = documents::get::<Start>(state, START)?.map(|start| start.position);
        let oldest = all::<FailureRule>(state)?.iter().map(|rule| rule.position).min();
        let start = stored.max(oldest).unwrap_or_default();
        Ok(Self { term, start, position: start, waiting: BTreeMap::new() })
    }

    /// Reads the next marks. Returns whether there may be more.
    fn read(&mut self, state: &StateReader) -> Result<bool, Error> {
        let marks = runs::after(state, self.position, MARKS_PER_READ).map_err(read_failed)?;
        let mut failed = Vec::new();
        for (position, mark) in &marks {
            failed.extend(failed_job(state, mark).map_err(read_failed)?.map(|job| (*position, mark.at, job)));
            self.position = *position;
        }
        if !failed.is_empty() || !self.waiting.is_empty() {
            let rules = documents::list::<FailureRule>(state, None, FAILURE_RULES_MAX)?;
            self.waiting.retain(|key, _| rules.iter().any(|rule| rule.name == *key));
            for rule in &rules {
                if self.waiting.get(&rule.name).is_some_and(|(known, _)| *known != rule.value) {
                    return Err(changed());
                }
                for (position, at, job) in failed.iter().filter(|(position, _, job)| rule.matches(job, *position)) {
                    let new = || (rule.value.clone(), Failures::new(*position, *at));
                    self.waiting.entry(rule.name.clone()).or_insert_with(new).1.add(job);
                }
            }
        }
        Ok(marks.len() == MARKS_PER_READ)
    }
}

/// The job of `mark`, if that is its failure.
fn failed_job(state: &StateReader, mark: &RunMark) -> Result<Option<FailedJob>, fleet_store::Error> {
    if mark.step != RunStep::Ended {
        return Ok(None);
    }
    let (ended, other_site) = match listed(state, mark.job)? {
        Some(Listed::Here(job)) => (job.state, None),
        Some(Listed::Elsewhere(moved, mirror)) => (mirror.standing.state, Some(moved.to.site.to_string())),
        None => return Ok(None),
    };
    if !matches!(ended, JobState::Failed | JobState::TimedOut | JobState::DeadLettered) {
        return Ok(None);
    }
    let Some(spec) = jobs::spec(state, mark.job)? else { return Ok(None) };
    if children::belongs_to_test_run(state, mark.job, &spec)? {
        return Ok(None);
    }

    let terms = queues::terms(state, mark.job)?.unwrap_or_default();
    Ok(Some(FailedJob {
        id: mark.job,
        state: ended,
        workflow: format!("{}/{}", spec.workflow.namespace, spec.workflow.name),
        queue: terms.queue,
        schedule: schedule_of(state, mark.job)?,
        reference: terms.reference,
        other_site,
    }))
}

/// The schedule that created `job`, or the job that it retries. The terms of a retry name no schedule.
fn schedule_of(state: &StateReader, mut job: JobId) -> Result<Option<String>, fleet_store::Error> {
    for _ in 0..=RETRIES_FOLLOWED_MAX {
        if let Some(by) = queues::terms(state, job)?.and_then(|terms| terms.schedule) {
            return Ok(Some(by.schedule));
        }
        let Some(earlier) = jobs::spec(state, job)?.and_then(|spec| spec.retry_of) else { break };
        job = earlier;
    }
    Ok(None)
}

/// The error that lets the reading begin again.
fn changed() -> Error {
    Error::new(ErrorKind::Unavailable, "a rule or its receiver has changed")
}
