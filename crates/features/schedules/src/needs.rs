//! Gives the schedules of earlier releases the needs that those did not know: `unknown-hosts`, so that the policies for hosts apply
//! to their jobs, and the interpreters, so that their jobs go to robots that have them.

use fleet_core::Error;
use fleet_core::limits::SCHEDULES_MAX;
use fleet_model::command::Action;
use fleet_model::jobs::record::JobSpec;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::{jobs, schedules};
use fleet_site_access::read_failed;
use fleet_submission::job_request;
use fleet_workflow::ANY_HOST_WORD;
use fleet_workflow::platform::is_dispensable;

use crate::Schedules;

fn needs(spec: &JobSpec, need: &str) -> bool {
    spec.capabilities.iter().any(|word| word == need)
}

fn may_lack_needs(spec: &JobSpec) -> bool {
    let runs_programs = ["shell", "script:js", "script:python"].iter().any(|need| needs(spec, need));
    needs(spec, "http") && !needs(spec, ANY_HOST_WORD)
        || runs_programs && !spec.capabilities.iter().any(|need| is_dispensable(need))
}

impl Schedules {
    /// Updates all schedules.
    pub(super) async fn update_needs(&self) -> Result<(), Error> {
        let all = schedules::list(&self.site.reader()?, None, SCHEDULES_MAX as usize).map_err(read_failed)?;
        let mut result = Ok(());
        for (name, schedule) in all {
            let spec = schedule.plan.spec;
            if may_lack_needs(&spec) {
                // The error of one schedule does not delay the others.
                result = result.and(self.update_needs_of(name, spec).await);
            }
        }
        result
    }

    async fn update_needs_of(&self, name: String, mut spec: JobSpec) -> Result<(), Error> {
        let from = spec.definition;
        let Some(definition) = jobs::definition(&self.site.reader()?, from).map_err(read_failed)? else {
            return Ok(());
        };
        let file = self.site.read(definition.clone()).await?;
        let mut missing = self.submissions.intake.take(job_request(file)).await?.spec.capabilities;
        missing.retain(|need| (need == ANY_HOST_WORD || is_dispensable(need)) && !needs(&spec, need));
        if missing.is_empty() {
            return Ok(());
        }

        spec.capabilities.extend(missing);
        spec.capabilities.sort();
        let command = ScheduleCommand::ChangeVersion { name, from, spec, definition };
        self.site.propose(Action::Schedule(Box::new(command))).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use fleet_site_fixtures::job_spec;

    use super::*;

    #[test]
    fn only_requests_and_programs_may_lack_needs() {
        for (words, expected) in [
            (&[][..], false),
            (&["http"], true),
            (&["http", ANY_HOST_WORD], false),
            (&["shell"], true),
            (&["script:python", "http", ANY_HOST_WORD], true),
        ] {
            let spec = JobSpec { capabilities: words.iter().map(ToString::to_string).collect(), ..job_spec() };
            assert_eq!(may_lack_needs(&spec), expected, "{words:?}");
        }
    }
}
