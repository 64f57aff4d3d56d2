//! The choices that keep a retry from overriding an operator who has settled a failed job, for example by paying by hand.

use fleet_core::{Error, JobId};
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::StateReader;
use fleet_store::record::{Resolution, ResolutionKind};
use fleet_store::state::queues;

/// The end of the id of such a choice.
pub(super) const ENDING: &str = ":resolved";
/// The id of the choice about the job that is retried.
pub(super) const OWN: &str = "job:resolved";

/// The decision that `job` needs no further run, if there is one.
pub(super) fn decision(reader: &StateReader, job: JobId) -> Result<Option<Resolution>, Error> {
    let resolution = queues::resolution(reader, job).map_err(read_failed)?;
    Ok(resolution.filter(|resolution| !matches!(resolution.kind, ResolutionKind::Retried(_))))
}

fn words(Resolution { kind, at, note, .. }: &Resolution) -> String {
    let verb = if *kind == ResolutionKind::Discarded { "discarded" } else { "resolved" };
    let note = if note.is_empty() { String::new() } else { format!(" with the note {note:?}") };
    format!("was {verb} at {at}{note}")
}

/// The choice about the retried job itself. The retry of a discarded job needs none: its work was not done elsewhere.
pub(super) fn about_job(decision: &Resolution) -> Option<v1::RetryChoice> {
    (decision.kind == ResolutionKind::Resolved).then(|| v1::RetryChoice {
        id: OWN.to_owned(),
        reason: format!("it {}", words(decision)),
        keep: String::new(),
        again: "it runs nevertheless".to_owned(),
    })
}

/// The choice with `id` about the child job of `task`.
pub(super) fn about_child(id: String, task: &str, child: JobId, decision: &Resolution) -> v1::RetryChoice {
    v1::RetryChoice {
        id,
        reason: format!("the child job {child} of task `{task}` {}", words(decision)),
        keep: "the child job counts as done, with the result null".to_owned(),
        again: "the child job continues".to_owned(),
    }
}
