//! The choices about a half-undone saga that the plan of a retry does not show: that of a child job, of a later retry, or in
//! an unreadable journal.

use std::collections::BTreeSet;

use fleet_core::{Error, JobId};
use fleet_jobs::retries_of;
use fleet_model::jobs;
use fleet_model::jobs::children;
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::StateReader;
use fleet_workflow::machine::kept::{Choice, Choices};

use crate::order::RetryOrder;
use crate::{Retries, resolutions};

/// The id of the choice about other jobs.
pub(super) const CHOICE: &str = "other-jobs:compensation";
/// The id of the choice about a job that cannot be replayed.
const UNREADABLE_CHOICE: &str = "all-steps:compensation";

impl Retries {
    /// The choice about the `others`, if they need one. The plan asks about the retried job, and about those that it continues.
    pub(super) async fn about_other_sagas(
        &self,
        others: BTreeSet<JobId>,
        order: &RetryOrder,
    ) -> Result<Option<v1::RetryChoice>, Error> {
        if order.choices.get(CHOICE) == Some(&Choice::Again) {
            return Ok(None);
        }

        let related = with_compensations(&self.site.reader()?, others)?;
        let mut choices = Vec::new();
        for job in related {
            let rows = self.jobs.rows(&self.site.reader()?, job)?;
            for doubt in self.doubts_about_sagas(&rows).await? {
                let choice = v1::RetryChoice {
                    id: CHOICE.to_owned(),
                    reason: format!("{doubt} in job {job}"),
                    keep: String::new(),
                    again: "you have undone these steps yourself".to_owned(),
                };
                resolutions::add(&mut choices, choice);
            }
        }
        Ok(choices.pop())
    }
}

/// Whether `order` may run a child job again. The question about a changed request does not mention the sagas of its child.
fn may_repeat_children(order: &RetryOrder) -> bool {
    let repeats = |(id, choice): (&String, &Choice)| *choice == Choice::Again && !id.ends_with(":compensation");
    order.may_drop_steps() || order.choices.iter().any(repeats)
}

/// Refuses the `plan` for a job that cannot be replayed for this `reason`, unless the operator has checked its sagas.
pub(super) fn ask_about_unreadable(plan: &mut v1::RetryPlan, reason: &str, choices: &Choices) {
    if choices.get(UNREADABLE_CHOICE) == Some(&Choice::Again) {
        return;
    }

    plan.choices.push(v1::RetryChoice {
        id: UNREADABLE_CHOICE.to_owned(),
        reason: format!("the job's compensations are unknown ({reason})"),
        keep: String::new(),
        again: "with `--from-beginning`: you have checked that no step remains to be undone".to_owned(),
    });
    plan.refusal = fleet_protocol::retries::open_choices(&plan.choices);
    plan.next_step.clear();
}

/// The other jobs whose work `order` may repeat: the last retries of `ended` and of the jobs below it. Completed ones count
/// too, because a workflow can catch the error of a compensation.
pub(super) fn repeatable_jobs(
    reader: &StateReader,
    ended: JobId,
    order: &RetryOrder,
) -> Result<BTreeSet<JobId>, Error> {
    let mut found = BTreeSet::new();
    if !may_repeat_children(order) {
        return Ok(found);
    }

    let mut open = children::begun_by(reader, ended).map_err(read_failed)?;
    open.push(ended);
    while let Some(job) = open.pop() {
        let last = retries_of(reader, job)?.pop().unwrap_or(job);
        if last != ended && found.insert(last) {
            open.extend(children::working_for(reader, last).map_err(read_failed)?);
        }
    }
    Ok(found)
}

/// The `candidates` that may have compensations.
fn with_compensations(reader: &StateReader, candidates: BTreeSet<JobId>) -> Result<Vec<JobId>, Error> {
    let mut found = Vec::new();
    for job in candidates {
        let has_cleanup = jobs::spec(reader, job).map_err(read_failed)?.is_some_and(|spec| spec.cleanup_ms().is_some());
        if has_cleanup && children::may_have_compensated(reader, job).map_err(read_failed)? {
            found.push(job);
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::order::Start;

    #[test]
    fn choice_to_repeat_a_step_may_repeat_a_child() {
        for (id, choice, expected) in [
            ("trip", Choice::Again, true),
            ("*", Choice::Again, true),
            ("trip", Choice::Keep, false),
            ("trip/flight:compensation", Choice::Again, false),
        ] {
            let mut order = RetryOrder::plain(Start::Failure);
            order.choices.insert(id.to_owned(), choice);
            assert_eq!(may_repeat_children(&order), expected, "{id}");
        }
    }

    #[test]
    fn unreadable_journal_needs_a_choice() {
        for (id, is_accepted) in [("*", false), (UNREADABLE_CHOICE, true)] {
            let mut plan = v1::RetryPlan::default();
            ask_about_unreadable(&mut plan, "too long", &Choices::from([(id.to_owned(), Choice::Again)]));
            assert_eq!([plan.refusal.is_empty(), plan.choices.is_empty()], [is_accepted; 2], "{id}");
        }
    }
}
