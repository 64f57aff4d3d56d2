//! The judge: checks a run against guarantees 1 to 4 and 8 to 10 of `docs/reference/guarantees.md`. [`judge`] is pure; [`finish`]
//! and its variants wait for the end of all jobs first.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use fleet_core::JobId;
use fleet_core::invariant::Invariant;
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;

use super::cluster::Cluster;
use super::history::{History, RunningJob, SiteView, SubmitResult, read_jobs_by_id, read_outputs, read_site_view};
use super::recorder::{Recorder, Request};
use super::wait::until;

/// A fault this long before an observation may still move the job: the failure of its node was not known yet.
const DISTURBANCE_LASTS: Duration = Duration::from_secs(15);
/// Time limit for nodes to agree once all jobs have ended.
const AGREEMENT_BOUND: Duration = Duration::from_secs(20);

/// How often a job may lose its robot before it is dead-lettered, unless its workflow sets `maxLost`.
const LOST_MAX: u32 = 5;

/// A violated guarantee.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Violation {
    /// The guarantee.
    pub(crate) invariant: Invariant,
    /// How it was violated.
    pub(crate) detail: String,
}

/// A violation of `invariant`.
pub(crate) fn violation(invariant: Invariant, detail: String) -> Violation {
    Violation { invariant, detail }
}

/// Waits until every job of `history` has ended and the running nodes agree, then checks the run.
pub(crate) async fn finish_and_judge(cluster: &Cluster, history: &History, recorder: &Recorder, bound: Duration) {
    finish_and_judge_site(cluster, &cluster.up(), history, recorder, bound).await;
}

/// Like [`finish_and_judge`], for the jobs of the site with these nodes.
pub(crate) async fn finish_and_judge_site(
    cluster: &Cluster,
    nodes: &[usize],
    history: &History,
    recorder: &Recorder,
    bound: Duration,
) {
    let violations = finish(cluster, nodes, history, recorder, bound).await;
    assert!(violations.is_empty(), "violated guarantees: {violations:#?}");
}

/// Like [`finish_and_judge_site`], but returns the violations.
pub(crate) async fn finish(
    cluster: &Cluster,
    nodes: &[usize],
    history: &History,
    recorder: &Recorder,
    bound: Duration,
) -> Vec<Violation> {
    let client = cluster.client_of(nodes);
    let mut jobs = ended_jobs(&client, history, bound).await;
    read_outputs(&client, history, &mut jobs).await;
    let mut history = history.clone();
    history.views.extend(settled_views(cluster, nodes).await);
    judge(&history, &jobs, &recorder.requests())
}

/// Returns the jobs of `history` once all have ended. After a first look, only open jobs are read again: repeated reads
/// of hundreds of jobs would slow them down.
async fn ended_jobs(client: &FleetConnection, history: &History, bound: Duration) -> BTreeMap<JobId, v1::Job> {
    let all: BTreeSet<JobId> = history.submits.iter().map(|(job, _, _)| *job).collect();
    let watched = Mutex::new(all.clone());
    until("every job to end", bound, || async {
        let ids = watched.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let jobs = read_jobs_by_id(client, ids.iter().copied()).await;
        let open: BTreeSet<JobId> = jobs.iter().filter(|(_, job)| job.ended_ms == 0).map(|(id, _)| *id).collect();
        if open.is_empty() && ids == all {
            return Ok(jobs);
        }
        let states = jobs.iter().filter(|(id, _)| open.contains(id)).map(|(id, job)| {
            format!("{id} {} on `{}`, assignment {} ({})", job.state, job.node, job.attempt, job.reason)
        });
        let states = states.collect::<Vec<_>>().join(", ");
        *watched.lock().unwrap_or_else(PoisonError::into_inner) = if open.is_empty() { all.clone() } else { open };
        Err(states)
    })
    .await
}

/// Returns the reports of these nodes as soon as they agree, or the last ones if they do not agree in time.
async fn settled_views(cluster: &Cluster, nodes: &[usize]) -> Vec<SiteView> {
    let clients: Vec<FleetConnection> = nodes.iter().map(|index| cluster.client_of(&[*index])).collect();
    let deadline = Instant::now() + AGREEMENT_BOUND;
    until("a site report from every node", AGREEMENT_BOUND * 2, || {
        let clients = clients.clone();
        async move {
            let mut views = Vec::new();
            for client in &clients {
                views.push(read_site_view(client).await?);
            }
            let is_settled = judge_views(&views).is_none() || Instant::now() > deadline;
            if is_settled { Ok(views) } else { Err(format!("{views:?}")) }
        }
    })
    .await
}

/// Checks a run whose faults were healed and whose jobs had time to finish. `jobs` is their final state, `requests` the
/// recorder's log.
pub(crate) fn judge(history: &History, jobs: &BTreeMap<JobId, v1::Job>, requests: &[Request]) -> Vec<Violation> {
    let mut violations = Vec::new();
    for (job_id, result, steps) in &history.submits {
        let job = jobs.get(job_id);
        violations.extend(judge_acceptance(*job_id, *result, job));
        let own: Vec<&Request> =
            requests.iter().filter(|request| request.key.starts_with(&job_id.to_string())).collect();
        violations.extend(judge_effects(*job_id, job, steps, &own));
        violations.extend(judge_repeats(*job_id, job, steps, &own, usize::from(history.retrying.contains(job_id))));
        violations.extend(judge_keys(*job_id, steps, &own));
        violations.extend(judge_commits(*job_id, job, &own));
        violations.extend(judge_turns(*job_id, job, &own));
        violations.extend(history.outputs.get(job_id).and_then(|output| judge_output(*job_id, job, output)));
    }
    violations.extend(history.running_jobs.iter().filter_map(|running| judge_blink(history, running, jobs)));
    violations.extend(judge_views(&history.views));
    violations
}

fn judge_acceptance(job_id: JobId, result: SubmitResult, job: Option<&v1::Job>) -> Vec<Violation> {
    let mut violations = Vec::new();
    let mut broken = |invariant, detail: String| violations.push(violation(invariant, detail));
    match (result, job) {
        (SubmitResult::Accepted, None) => {
            broken(Invariant::DurableAccept, format!("job {job_id} was accepted but is missing"))
        }
        (SubmitResult::Refused(kind), Some(_)) => {
            broken(Invariant::BadInputIsRejectedWhole, format!("job {job_id} was refused ({kind}) and exists"));
        }
        (_, Some(job)) if job.ended_ms == 0 => {
            let detail = format!("job {job_id} is {} on `{}` ({})", job.state, job.node, job.reason);
            broken(Invariant::EveryJobEndsOrReportsWhy, detail);
        }
        _ => {}
    }
    violations
}

/// Steps run in sequence. The first request of a step proves that the previous step was in the journal, so the previous
/// step must not be seen after it.
fn judge_effects(job_id: JobId, job: Option<&v1::Job>, steps: &[String], own: &[&Request]) -> Vec<Violation> {
    let mut violations = Vec::new();
    for pair in steps.windows(2) {
        let Some(next) = own.iter().find(|request| request.step == pair[1]) else { continue };
        for late in own.iter().filter(|request| request.step == pair[0] && request.arrived > next.arrived) {
            let detail = format!("job {job_id} ran {} again after {} had begun ({})", pair[0], pair[1], late.key);
            violations.push(violation(Invariant::NoFinishedEffectRunsAgain, detail));
        }
    }
    if job.is_some_and(|job| job.state == "completed") {
        for step in steps.iter().filter(|step| !own.iter().any(|request| request.step == **step)) {
            let detail = format!("job {job_id} completed without a request for {step}");
            violations.push(violation(Invariant::NoFinishedEffectRunsAgain, detail));
        }
    }
    violations
}

/// Guarantee 9 for effects: effects need a committed assignment. So the log has the job of every effect, and at least
/// as many assignments as nodes that acted for the job.
fn judge_commits(job_id: JobId, job: Option<&v1::Job>, own: &[&Request]) -> Option<Violation> {
    let first = own.first()?;
    let Some(job) = job else {
        let detail = format!("{} was requested, but the log has no job {job_id}", first.key);
        return Some(violation(Invariant::GossipOnlyAdvises, detail));
    };
    let actors: BTreeSet<&str> =
        own.iter().map(|request| request.node.as_str()).filter(|node| !node.is_empty()).collect();
    let needed = actors.len().max(1);
    if (job.attempt as usize) < needed {
        let detail =
            format!("job {job_id} was assigned {} times, but these nodes acted for it: {actors:?}", job.attempt);
        return Some(violation(Invariant::GossipOnlyAdvises, detail));
    }
    None
}

/// A node that acts again after another node took over needs a new assignment. So there are at least as many
/// assignments as turns.
fn judge_turns(job_id: JobId, job: Option<&v1::Job>, own: &[&Request]) -> Option<Violation> {
    let mut turns: Vec<&str> =
        own.iter().map(|request| request.node.as_str()).filter(|node| !node.is_empty()).collect();
    turns.dedup();
    let assigned = job?.attempt as usize;
    let detail = format!("job {job_id} was assigned {assigned} times, but these nodes acted in turn: {turns:?}");
    let is_former = turns.iter().enumerate().any(|(turn, node)| turns[..turn].contains(node));
    (is_former && turns.len() > assigned).then(|| violation(Invariant::AtMostOneActor, detail))
}

/// A server that honors `Idempotency-Key` has one effect for each key. So all requests of a step must have the same key.
fn judge_keys(job_id: JobId, steps: &[String], own: &[&Request]) -> Option<Violation> {
    let keys_of = |step: &String| -> BTreeSet<&str> {
        own.iter().filter(|request| request.step == *step).map(|request| request.key.as_str()).collect()
    };
    let (step, keys) = steps.iter().map(|step| (step, keys_of(step))).find(|(_, keys)| keys.len() > 1)?;
    let detail = format!("step {step} of job {job_id} had its effect {} times, with the keys {keys:?}", keys.len());
    Some(violation(Invariant::NoFinishedEffectRunsAgain, detail))
}

/// Each step is requested once, and once more for each lost assignment that left it in flight. The workflow may add `retries`.
fn judge_repeats(
    job_id: JobId,
    job: Option<&v1::Job>,
    steps: &[String],
    own: &[&Request],
    retries: usize,
) -> Option<Violation> {
    let lost = (job?.attempt as usize).saturating_sub(1);
    if steps.is_empty() || own.len() <= steps.len() + lost + retries {
        return None;
    }
    let seen: Vec<(&str, &str)> = own.iter().map(|request| (request.step.as_str(), request.node.as_str())).collect();
    let detail = format!("job {job_id} has {} steps and lost {lost} assignments; seen: {seen:?}", steps.len());
    Some(violation(Invariant::NoFinishedEffectRunsAgain, detail))
}

fn judge_output(job_id: JobId, job: Option<&v1::Job>, expected: &serde_json::Value) -> Option<Violation> {
    let job = job?;
    let output: Option<serde_json::Value> = serde_json::from_slice(&job.output).ok();
    // A job that lost its robot too often may end dead-lettered.
    let is_given_up = job.state == "dead_lettered" && job.attempt > LOST_MAX;
    if is_given_up || job.state == "completed" && output.as_ref() == Some(expected) {
        return None;
    }
    let (error, output) = (String::from_utf8_lossy(&job.error), String::from_utf8_lossy(&job.output));
    let detail = format!("job {job_id} is {} with `{output}` instead of {expected} ({error})", job.state);
    Some(violation(Invariant::EveryJobEndsOrReportsWhy, detail))
}

/// Guarantee 8: a job is reassigned only if its node was disturbed.
fn judge_blink(history: &History, running: &RunningJob, jobs: &BTreeMap<JobId, v1::Job>) -> Option<Violation> {
    let job = jobs.get(&running.job)?;
    let ended = running.seen + Duration::from_millis(job.ended_ms.saturating_sub(running.seen_ms));
    let while_it_ran = |at: Instant| at + DISTURBANCE_LASTS >= running.seen && at <= ended;
    let is_excused = history.disturbances.iter().any(|(node, at)| *node == running.node && while_it_ran(*at));
    if is_excused || (job.attempt == running.attempt && job.node == running.node) {
        return None;
    }
    let detail = format!(
        "job {} was on undisturbed node {} (assignment {}) {:.1?} before the end, but ended on {} (assignment {})",
        running.job,
        running.node,
        running.attempt,
        running.seen.elapsed(),
        job.node,
        job.attempt
    );
    Some(violation(Invariant::LeaderFailoverRestartsNothing, detail))
}

/// Guarantee 9 for state: all nodes apply the same log, so healed nodes report the same.
fn judge_views(views: &[SiteView]) -> Option<Violation> {
    let first = views.first()?;
    let unlike = views.iter().find(|view| SiteView { node: first.node.clone(), ..(*view).clone() } != *first)?;
    Some(violation(Invariant::GossipOnlyAdvises, format!("nodes disagree: {first:?} and {unlike:?}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(job: JobId, step: &str, node: &str, at_ms: u64, start: Instant) -> Request {
        Request {
            step: step.to_owned(),
            key: format!("{job}/{step}"),
            node: node.to_owned(),
            arrived: start + Duration::from_millis(at_ms),
            answered: None,
        }
    }

    fn ended(state: &str, attempt: u32) -> v1::Job {
        v1::Job { state: state.to_owned(), ended_ms: 1, attempt, node: "x".to_owned(), ..v1::Job::default() }
    }

    fn names(violations: &[Violation]) -> Vec<Invariant> {
        violations.iter().map(|violation| violation.invariant).collect()
    }

    fn accepted(job: JobId) -> History {
        let steps = vec!["a".to_owned(), "b".to_owned()];
        History { submits: vec![(job, SubmitResult::Accepted, steps)], ..History::default() }
    }

    #[test]
    fn judge_reports_each_kind_of_violation() {
        let (job, start) = (JobId::generate(), Instant::now());
        let history = accepted(job);
        let good = BTreeMap::from([(job, ended("completed", 2))]);
        let in_order =
            [request(job, "a", "", 0, start), request(job, "a", "", 5, start), request(job, "b", "", 9, start)];
        assert_eq!(judge(&history, &good, &in_order), Vec::new(), "a step may repeat until the next one begins");

        assert_eq!(names(&judge(&history, &BTreeMap::new(), &[])), [Invariant::DurableAccept]);
        let running = v1::Job { state: "running".to_owned(), attempt: 2, ..v1::Job::default() };
        let running = BTreeMap::from([(job, running)]);
        assert_eq!(names(&judge(&history, &running, &in_order)), [Invariant::EveryJobEndsOrReportsWhy]);
        let again = [request(job, "a", "", 0, start), request(job, "b", "", 5, start), request(job, "a", "", 9, start)];
        assert_eq!(names(&judge(&history, &good, &again)), [Invariant::NoFinishedEffectRunsAgain]);
        let unseen = [request(job, "a", "", 0, start)];
        assert_eq!(names(&judge(&history, &good, &unseen)), [Invariant::NoFinishedEffectRunsAgain]);
        let thrice = [("a", 0), ("a", 5), ("a", 7), ("b", 9)].map(|(step, at)| request(job, step, "", at, start));
        assert_eq!(names(&judge(&history, &good, &thrice)), [Invariant::NoFinishedEffectRunsAgain]);
        let refused = SubmitResult::Refused(fleet_core::ErrorKind::InvalidInput);
        let refused = History { submits: vec![(job, refused, Vec::new())], ..History::default() };
        assert_eq!(names(&judge(&refused, &good, &[])), [Invariant::BadInputIsRejectedWhole]);
    }

    #[test]
    fn retry_with_a_new_key_is_a_second_effect() {
        let (job, start) = (JobId::generate(), Instant::now());
        let history = History { retrying: BTreeSet::from([job]), ..accepted(job) };
        let jobs = BTreeMap::from([(job, ended("completed", 1))]);
        let mut requests = [("a", 0), ("b", 5), ("b", 9)].map(|(step, at)| request(job, step, "", at, start));
        assert_eq!(judge(&history, &jobs, &requests), Vec::new());

        requests[2].key.push_str("/again");
        assert_eq!(names(&judge(&history, &jobs, &requests)), [Invariant::NoFinishedEffectRunsAgain]);
    }

    #[test]
    fn returning_node_needs_a_new_assignment() {
        let (job, start) = (JobId::generate(), Instant::now());
        let mut history = accepted(job);
        history.submits[0].2.clear();
        let turns = ["x", "y", "x"].map(|node| request(job, "a", node, 0, start));
        let judged = |attempt| judge(&history, &BTreeMap::from([(job, ended("completed", attempt))]), &turns);
        assert_eq!(judged(3), Vec::new());
        assert_eq!(names(&judged(2)), [Invariant::AtMostOneActor]);
    }

    #[test]
    fn wrong_output_is_reported() {
        let job = JobId::generate();
        let mut history = accepted(job);
        history.submits[0].2.clear();
        history.outputs.insert(job, serde_json::json!(["a", "b"]));
        let judged = |state: &str, output: &str| {
            let job_now = v1::Job { output: output.into(), ..ended(state, 1) };
            names(&judge(&history, &BTreeMap::from([(job, job_now)]), &[]))
        };
        assert_eq!(judged("completed", r#"["a","b"]"#), []);
        for (state, output) in [("completed", r#"["b"]"#), ("completed", ""), ("failed", "")] {
            assert_eq!(judged(state, output), [Invariant::EveryJobEndsOrReportsWhy]);
        }
        assert_eq!(judged("dead_lettered", "").len(), 1, "its robot was never lost");
        let given_up = BTreeMap::from([(job, ended("dead_lettered", 6))]);
        assert_eq!(judge(&history, &given_up, &[]), []);
    }

    #[test]
    fn job_moved_without_node_fault_breaks_guarantee_8() {
        let (job, start) = (JobId::generate(), Instant::now());
        let seen = start + Duration::from_secs(60);
        let mut history = accepted(job);
        history.submits[0].2.clear();
        history.running_jobs.push(RunningJob { job, node: "x".to_owned(), attempt: 1, seen, seen_ms: 0 });
        history.disturbances.push(("the leader".to_owned(), seen));
        history.disturbances.push(("x".to_owned(), start));
        let undisturbed = BTreeMap::from([(job, ended("completed", 1))]);
        assert_eq!(judge(&history, &undisturbed, &[]), Vec::new());
        let moved = BTreeMap::from([(job, v1::Job { ended_ms: 5_000, ..ended("completed", 2) })]);
        assert_eq!(names(&judge(&history, &moved, &[])), [Invariant::LeaderFailoverRestartsNothing]);
        history.disturbances.push(("x".to_owned(), seen + Duration::from_secs(6)));
        assert_eq!(names(&judge(&history, &moved, &[])).len(), 1, "the job had ended by then");
        for excuse in [seen + Duration::from_secs(1), seen - Duration::from_secs(1)] {
            let mut excused = history.clone();
            excused.disturbances.push(("x".to_owned(), excuse));
            assert_eq!(judge(&excused, &moved, &[]), Vec::new(), "the job's node was disturbed");
        }
    }

    #[test]
    fn effects_and_state_outside_the_log_are_reported() {
        let (job, start) = (JobId::generate(), Instant::now());
        let unknown = History { submits: vec![(job, SubmitResult::Unknown, Vec::new())], ..History::default() };
        let acted = [request(job, "a", "x", 0, start), request(job, "b", "y", 5, start)];
        let guards = [Invariant::GossipOnlyAdvises];
        assert_eq!(names(&judge(&unknown, &BTreeMap::new(), &acted)), guards, "an effect of an uncommitted job");
        let once = BTreeMap::from([(job, ended("completed", 1))]);
        assert_eq!(names(&judge(&unknown, &once, &acted)), guards, "two nodes acted for one assignment");
        assert_eq!(judge(&unknown, &once, &acted[..1]), Vec::new());
        let twice = BTreeMap::from([(job, ended("completed", 2))]);
        assert_eq!(judge(&unknown, &twice, &acted), Vec::new());

        let view = SiteView { node: "x".to_owned(), epoch: 1, ..SiteView::default() };
        let same = SiteView { node: "y".to_owned(), ..view.clone() };
        let other = SiteView { jobs: BTreeMap::from([("completed".to_owned(), 1)]), ..same.clone() };
        let seen = |views: [SiteView; 2]| History { views: views.to_vec(), ..History::default() };
        assert_eq!(judge(&seen([view.clone(), same]), &BTreeMap::new(), &[]), Vec::new());
        assert_eq!(names(&judge(&seen([view, other]), &BTreeMap::new(), &[])), guards);
    }
}
