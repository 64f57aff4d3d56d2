//! The choices that keep a retry from overriding an operator who has settled a failed job, for example by paying by hand.

use fleet_core::{Error, JobId};
use fleet_jobs::retries_of;
use fleet_model::jobs::children;
use fleet_model::queues;
use fleet_model::queues::record::{Resolution, ResolutionKind};
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::StateReader;

/// The length after which the reason of a choice names no further child job, bytes.
const REASON_BYTES_MAX: usize = 1_000;
/// The id of the choice about the job that is retried.
pub(super) const OWN: &str = "job:resolved";

/// The decision that `job` needs no further run, if there is one.
pub(super) fn decision(reader: &StateReader, job: JobId) -> Result<Option<Resolution>, Error> {
    let resolution = queues::resolution(reader, job).map_err(read_failed)?;
    Ok(resolution.filter(|resolution| !matches!(resolution.kind, ResolutionKind::Retried(_))))
}

/// The end of the id of the choice about a child job. Resolved and discarded ones often need different answers.
pub(super) fn verb(decision: &Resolution) -> &'static str {
    if decision.kind == ResolutionKind::Discarded { "discarded" } else { "resolved" }
}

/// The task in the `id` of such a choice, or all of another id.
pub(super) fn task_in(id: &str) -> &str {
    id.strip_suffix(":resolved").or_else(|| id.strip_suffix(":discarded")).unwrap_or(id)
}

fn words(decision: &Resolution) -> String {
    let Resolution { at, note, .. } = decision;
    let verb = verb(decision);
    let note = if note.is_empty() { String::new() } else { format!(" with the note {note:?}") };
    format!("was {verb} at {at}{note}")
}

/// The choice about a retry of `job` that would repeat work which an operator has done in another way. That is so if the
/// job or one above it is resolved, and for a retry that `repeats_children` also one below it. A discarded job needs no
/// choice: its work was not done elsewhere.
pub(super) fn about_job(
    reader: &StateReader,
    job: JobId,
    repeats_children: bool,
) -> Result<Option<v1::RetryChoice>, Error> {
    let mut related = vec![(job, "it".to_owned())];
    let mut lowest = job;
    while let Some(parent) = children::parent(reader, lowest).map_err(read_failed)? {
        related.push((parent.job, format!("its parent job {}", parent.job)));
        lowest = parent.job;
    }
    if repeats_children {
        let below = children::repeated_by_new_start(reader, job).map_err(read_failed)?;
        related.extend(below.into_iter().map(|child| (child, format!("its child job {child}"))));
    }

    for (id, subject) in related {
        let last = retries_of(reader, id)?.pop().unwrap_or(id);
        if let Some(decision) = decision(reader, last)?.filter(|decision| decision.kind == ResolutionKind::Resolved) {
            let reason = format!("{subject} {}", words(&decision));
            let again = "it runs anyway".to_owned();
            return Ok(Some(v1::RetryChoice { id: OWN.to_owned(), reason, keep: String::new(), again }));
        }
    }
    Ok(None)
}

/// Adds `choice` to `choices`. One answer holds for all child jobs with its id, so its reason names each of them.
pub(super) fn add(choices: &mut Vec<v1::RetryChoice>, choice: v1::RetryChoice) {
    const MORE: &str = "; and further ones";
    match choices.iter_mut().find(|known| known.id == choice.id) {
        None => choices.push(choice),
        Some(known) if known.reason.ends_with(MORE) => {}
        Some(known) if known.reason.len() > REASON_BYTES_MAX => known.reason.push_str(MORE),
        Some(known) => known.reason.push_str(&format!("; {}", choice.reason)),
    }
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

#[cfg(test)]
mod tests {
    use fleet_core::Timestamp;

    use super::*;

    fn choice(id: &str, reason: &str) -> v1::RetryChoice {
        v1::RetryChoice { id: id.to_owned(), reason: reason.to_owned(), ..Default::default() }
    }

    #[test]
    fn choices_with_one_id_join_their_reasons_up_to_a_limit() {
        let long = "x".repeat(REASON_BYTES_MAX);
        let mut choices = Vec::new();
        for (id, reason) in [("a", "one"), ("b", "other"), ("a", long.as_str()), ("a", "three"), ("a", "four")] {
            add(&mut choices, choice(id, reason));
        }
        assert_eq!(choices, [choice("a", &format!("one; {long}; and further ones")), choice("b", "other")]);
    }

    #[test]
    fn choice_about_a_child_names_the_decision_and_its_note() {
        let child = JobId::generate();
        let at = Timestamp(1_000);
        for (kind, note, expected) in [
            (ResolutionKind::Resolved, "paid", format!("was resolved at {at} with the note \"paid\"")),
            (ResolutionKind::Discarded, "", format!("was discarded at {at}")),
        ] {
            let decision = Resolution::of_operator(kind, at, note.to_owned());
            let choice = about_child(format!("pay:{}", verb(&decision)), "pay", child, &decision);
            assert_eq!(choice.reason, format!("the child job {child} of task `pay` {expected}"));
            assert_eq!(task_in(&choice.id), "pay");
        }
    }
}
