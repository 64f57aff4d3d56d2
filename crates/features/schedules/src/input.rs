//! Checks the input of a schedule, so that no schedule starts only jobs that fail.

use std::time::Duration;

use fleet_core::{Error, ErrorKind, limits};
use fleet_gateway::ActingClient;
use fleet_model::schedules::record::{SchedulePlan, Timing};
use fleet_protocol::pb::v1;
use fleet_store::{Content, Payload};
use fleet_submission::job_request;

use crate::{Schedules, WorkflowSchedule};

/// The time for a check. It is shorter than the deadline of forwarded requests.
const CHECKED_WITHIN: Duration = Duration::from_secs(8);

/// `input` as stored, if it is JSON and not too large.
pub(super) fn checked(input: &[u8]) -> Result<Payload, Error> {
    let refused = |message: String| Error::new(ErrorKind::InvalidInput, message);
    let (length, bound) = (input.len(), limits::INPUT_BYTES_MAX);
    if length > bound {
        return Err(refused(format!("the input has {length} bytes, at most {bound} are allowed")));
    }
    serde_json::from_slice::<serde::de::IgnoredAny>(input)
        .map_err(|error| refused(format!("the input is not JSON: {error}")))?;
    if fleet_core::json::is_too_deep(input) {
        return Err(refused(fleet_core::json::too_deep("the input")));
    }
    Ok(Payload::from(input.to_vec()))
}

impl Schedules {
    /// Refuses a `plan` whose input would make every job of `definition` fail. Jobs for events have other inputs.
    pub(super) async fn check_plan_input(&self, plan: &SchedulePlan, definition: Content) -> Result<(), Error> {
        if matches!(plan.timing, Timing::On { .. }) {
            return Ok(());
        }
        let definition = self.site.read(definition).await?;
        let input = self.site.read(plan.input.clone()).await?;

        let next_step =
            "Give the schedule a matching `--input`. For the input of another version, name that with `--workflow`.";
        self.check_input(&definition.into(), &input.into()).await.map_err(|error| error.with_next_step(next_step))
    }

    /// Stores a client's schedule, unless it is for events and its workflow takes no list. The schedule of a trigger is not
    /// checked, because a webhook can pass its body instead.
    pub(crate) async fn put(
        &self,
        client: &ActingClient,
        request: v1::PutScheduleRequest,
    ) -> Result<v1::PutScheduleResponse, Error> {
        if request.create && !request.workflow.is_empty() && request.plan.as_ref().is_some_and(|plan| plan.on.is_some())
        {
            // The creation itself reports an invalid workflow.
            if let Ok(job) = self.submissions.intake.take(job_request(request.workflow.clone())).await {
                let problem = self
                    .submissions
                    .intake
                    .input_problem(&job.definition, &Payload::from("[]"), CHECKED_WITHIN)
                    .await?;
                if let Some(problem) = problem.filter(|problem| problem.contains("is not of type")) {
                    let message = format!(
                        "set schedule `{}`: its jobs get a list of events, which the workflow's schema refuses: {problem}",
                        request.name
                    );
                    let next_step = "Give the input schema the type `array`.";
                    return Err(Error::new(ErrorKind::InvalidInput, message).with_next_step(next_step));
                }
            }
        }

        let edit = self.site.edits().begin(&format!("schedule/{}", request.name));
        let response = Box::pin(self.store(client, request)).await?;
        // The removal by a deployment sets nothing.
        if response.schedule.is_some() {
            edit.succeed();
        }
        Ok(response)
    }

    /// Refuses a workflow `file` whose own `schedule` would make every job fail.
    pub async fn check_file_input(&self, file: &[u8], schedule: &WorkflowSchedule) -> Result<(), Error> {
        if schedule.settings.on.is_some() {
            return Ok(());
        }
        let input = schedule.settings.input.clone().unwrap_or_default();
        let job = self.submissions.intake.take(v1::SubmitRequest { input, ..job_request(file.to_vec()) }).await?;
        let next_step = "Set a matching input in `metadata.fleet.schedule.input`.";
        self.check_input(&job.definition, &job.input).await.map_err(|error| error.with_next_step(next_step))
    }

    async fn check_input(&self, definition: &Payload, input: &Payload) -> Result<(), Error> {
        let Some(problem) = self.submissions.intake.input_problem(definition, input, CHECKED_WITHIN).await? else {
            return Ok(());
        };
        let message = format!("the input of the schedule does not match the workflow's schema: {problem}");
        Err(Error::new(ErrorKind::InvalidInput, message))
    }
}

#[cfg(test)]
mod tests {
    use fleet_site_fixtures::assert_refused;

    use super::*;

    #[test]
    fn input_must_be_json_within_the_limits() {
        let text = |bytes: usize| format!("\"{}\"", "x".repeat(bytes - 2));
        let largest = text(limits::INPUT_BYTES_MAX);
        assert!(checked(largest.as_bytes()).unwrap().as_slice() == largest.as_bytes());

        for (input, part) in [
            (text(limits::INPUT_BYTES_MAX + 1), "are allowed".to_owned()),
            ("{a:1}".to_owned(), "the input is not JSON".to_owned()),
            ("[".repeat(200) + &"]".repeat(200), fleet_core::json::too_deep("the input")),
        ] {
            assert_refused(checked(input.as_bytes()), ErrorKind::InvalidInput, &part);
        }
    }
}
