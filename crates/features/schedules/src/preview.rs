//! The settings that a new schedule would have.

use fleet_core::{Clock, Error, ErrorKind, site_clock};
use fleet_model::jobs::record::JobSpec;
use fleet_model::schedules;
use fleet_node::decisions::schedules::next_tick;
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::Content;
use fleet_submission::job_request;

use crate::service::{check_has_tick, check_name};
use crate::{Schedules, WorkflowSchedule, input, plan};

impl Schedules {
    /// The schedule `name` as the site would store it for the workflow `file` and the settings `asked`.
    pub async fn preview(
        &self,
        name: &str,
        file: Vec<u8>,
        asked: v1::SchedulePlan,
    ) -> Result<v1::ObjectPreview, Error> {
        check_name(name)?;
        let (spec, of_file) = self.local_workflow(file.clone()).await?;
        let settings =
            plan::in_zone(plan::merged(of_file.settings.clone(), asked), self.submissions.preferences.zone.as_deref());
        let settings = plan::for_periods(settings, of_file.reads_time);
        settings.input.as_deref().map(input::checked).transpose()?;
        let wanted = plan::stored(&settings, spec, Content::inline("{}"))?;

        // The times of an existing schedule may have passed.
        let known = schedules::schedule(&self.site.current_reader().await?, name).map_err(read_failed)?;
        if known.as_ref().is_none_or(|known| !known.plan.has_same_ticks(&wanted)) {
            let now = site_clock().now();
            check_has_tick(&wanted, next_tick(&wanted, now, now)?)?;
        }
        let checked = self.check_file_input(&file, &WorkflowSchedule { settings: settings.clone(), ..of_file }).await;
        checked.map_err(|error| error.with_next_step("Give the schedule a matching `input`."))?;

        let v1::SchedulePlan { input, follow_latest, .. } = settings;
        let known = known.as_ref().map(|known| &known.plan.spec);
        Ok(v1::ObjectPreview {
            workflow: wanted.spec.workflow.to_string(),
            schedule: Some(v1::SchedulePlan { input, follow_latest, ..plan::message(&wanted) }),
            hidden_changes: Vec::from_iter(hidden_change("workflow", known, &wanted.spec)),
            ..v1::ObjectPreview::default()
        })
    }

    /// The jobs and the schedule of a workflow `file` that a schedule or trigger of this site would run.
    pub async fn local_workflow(&self, file: Vec<u8>) -> Result<(JobSpec, WorkflowSchedule), Error> {
        let file = self.submissions.intake.standard(file).await?;
        let schedule = WorkflowSchedule::read(&file).await?;
        if let Some(site) = schedule.site.as_ref().filter(|site| **site != self.submissions.own_site) {
            return Err(Error::new(ErrorKind::InvalidInput, format!("its workflow belongs to site {site}")));
        }
        Ok((self.submissions.intake.take(job_request(file)).await?.spec, schedule))
    }
}

/// The name of the `setting` if it would run another definition than now, under the same name and version.
pub fn hidden_change(setting: &str, known: Option<&JobSpec>, wanted: &JobSpec) -> Option<String> {
    let differs = known.is_some_and(|known| known.workflow == wanted.workflow && known.definition != wanted.definition);
    differs.then(|| setting.to_owned())
}

#[cfg(test)]
mod tests {
    use fleet_core::Digest;
    use fleet_site_fixtures::job_spec;

    use super::*;

    #[test]
    fn other_definition_under_the_same_version_is_hidden() {
        let edited = JobSpec { definition: Digest::of(b"other"), ..job_spec() };
        let mut other_version = edited.clone();
        other_version.workflow.version = "2.0.0".to_owned();

        for (known, expected) in
            [(None, None), (Some(job_spec()), None), (Some(other_version), None), (Some(edited), Some("workflow"))]
        {
            assert_eq!(hidden_change("workflow", known.as_ref(), &job_spec()).as_deref(), expected, "{known:?}");
        }
    }
}
