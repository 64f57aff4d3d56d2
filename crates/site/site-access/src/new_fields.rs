//! The fields of requests that an older leader would drop, so that it would do something else than the caller asked. Pure.
//!
//! Fields that programs add to ordinary requests are not listed, because these requests must work during an upgrade.

use std::any::Any;

use fleet_protocol::pb::v1;
use fleet_protocol::terms::has_terms;
use fleet_replication::command::{CONTINUE_VERSION, TEAMS_VERSION, TIME_VERSION};

/// A version of commands, and what a program with it can do.
type Need = (u32, &'static str);

/// What the leader needs to understand all of `message`.
pub(crate) fn need_of(message: &dyn Any) -> Option<Need> {
    let needs = [
        (holds(message, has_new_trigger_settings), TIME_VERSION, "supports these settings"),
        (
            holds(message, |asked: &v1::DeployServicesRequest| !asked.merged_files.is_empty()),
            TIME_VERSION,
            "merges files",
        ),
        (holds(message, is_guarded_commit), TIME_VERSION, "keeps a commit from repeating or branching"),
        (may_scale_outside_scope(message), TIME_VERSION, "limits scaling to the queues of your scope"),
        (holds(message, has_webhook_or_mail_settings), TEAMS_VERSION, "supports these settings"),
        (holds(message, follows_latest), TEAMS_VERSION, "follows the latest release"),
        (holds(message, v1::PutRoleRequest::deployed_only), TEAMS_VERSION, "limits roles to deployed workflows"),
        (holds(message, |asked: &v1::PutUserRequest| asked.use_provider), TEAMS_VERSION, "moves users to a provider"),
        (holds(message, has_new_change_options), TEAMS_VERSION, "supports these options"),
        (holds(message, |asked: &v1::ListJobsRequest| !asked.search.is_empty()), TEAMS_VERSION, "searches jobs"),
        (holds(message, has_filter), CONTINUE_VERSION, "has these filters"),
        (holds(message, has_terms), CONTINUE_VERSION, "has queues, references, start times and deadlines"),
        (holds(message, |asked: &v1::RetryJobRequest| asked.from.is_some()), CONTINUE_VERSION, "can continue jobs"),
    ];
    needs.into_iter().filter_map(|(applies, version, can)| applies.then_some((version, can))).max()
}

/// Whether `message` is an `Asked` that meets `condition`.
fn holds<Asked: 'static>(message: &dyn Any, condition: impl FnOnce(&Asked) -> bool) -> bool {
    message.downcast_ref::<Asked>().is_some_and(condition)
}

/// Whether a caller that is limited to some queues sends a file, in which a scaling policy may name another one.
fn may_scale_outside_scope(message: &dyn Any) -> bool {
    holds(message, |asked: &v1::SetScalingRequest| !asked.within_queues.is_empty() && asked.file.is_some())
        || holds(message, |asked: &v1::DeployServicesRequest| {
            !asked.within_queues.is_empty() && (asked.file.is_some() || asked.config.is_some())
        })
}

fn has_new_trigger_settings(asked: &v1::PutTriggerRequest) -> bool {
    let is_for_poll_or_form = |settings: &v1::TriggerSettings| {
        settings.poll_file.is_some()
            || settings.item_key.is_some()
            || settings.include_existing()
            || settings.remember_ms.is_some()
            || settings.per_hour.is_some()
    };
    asked.schedule.as_ref().is_some_and(|plan| *plan != v1::SchedulePlan::default())
        || asked.settings.as_ref().is_some_and(is_for_poll_or_form)
}

fn has_webhook_or_mail_settings(asked: &v1::PutTriggerRequest) -> bool {
    asked.settings.as_ref().is_some_and(|settings| {
        settings.public()
            || settings.custom_response()
            || !matches!(settings.sender(), "" | "none")
            || !matches!(settings.input(), "" | "events")
            || !settings.keep_headers().is_empty()
            || settings.mail.is_some()
            || settings.folder.is_some()
            || settings.check_every_ms.is_some()
            || settings.look_back_ms.is_some()
    })
}

fn is_guarded_commit(asked: &v1::CommitGraphRequest) -> bool {
    asked.is_linear || !asked.key.is_empty()
}

fn follows_latest(asked: &v1::PutScheduleRequest) -> bool {
    asked.plan.as_ref().is_some_and(v1::SchedulePlan::follow_latest)
}

fn has_new_change_options(asked: &v1::ChangeJobsRequest) -> bool {
    asked.retry.is_some() || asked.filter.as_ref().is_some_and(|filter| filter.with_discarded)
}

/// A request with a reference reaches every leader, because the called node checks the response.
fn has_filter(asked: &v1::ListJobsRequest) -> bool {
    asked.filter.clone().is_some_and(|filter| {
        // The request has its own states and workflow, and a leader without filters has resolved no jobs.
        let further = v1::JobFilter { states: Vec::new(), workflow: String::new(), unresolved: false, ..filter };
        further.reference.is_empty() && further != v1::JobFilter::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(message: &dyn Any) -> Option<u32> {
        need_of(message).map(|(version, _)| version)
    }

    fn trigger(settings: v1::TriggerSettings) -> v1::PutTriggerRequest {
        v1::PutTriggerRequest { settings: Some(settings), ..Default::default() }
    }

    fn listing(filter: v1::JobFilter) -> v1::ListJobsRequest {
        v1::ListJobsRequest { filter: Some(filter), ..Default::default() }
    }

    #[test]
    fn new_fields_need_the_version_that_reads_them() {
        let plan = Some(v1::SchedulePlan { follow_latest: Some(true), ..Default::default() });
        let public = trigger(v1::TriggerSettings { public: Some(true), ..Default::default() });

        let after_first_release = [
            version(&v1::SubmitRequest { not_before_ms: 1, ..Default::default() }),
            version(&v1::RetryJobRequest { from: Some(v1::RetryFrom::default()), ..Default::default() }),
            version(&listing(v1::JobFilter { since_ms: 1, ..Default::default() })),
        ];
        assert_eq!(after_first_release, [Some(CONTINUE_VERSION); 3]);

        let with_teams = [
            version(&public),
            version(&v1::PutScheduleRequest { plan: plan.clone(), ..Default::default() }),
            version(&v1::PutRoleRequest { deployed_only: Some(true), ..Default::default() }),
            version(&v1::PutUserRequest { use_provider: true, ..Default::default() }),
            version(&v1::ChangeJobsRequest { retry: Some(v1::RetryOptions::default()), ..Default::default() }),
            version(&v1::ListJobsRequest { search: "a".to_owned(), ..Default::default() }),
        ];
        assert_eq!(with_teams, [Some(TEAMS_VERSION); 6]);

        let merged_files = vec![v1::ServiceFile::default()];
        assert_eq!(version(&v1::DeployServicesRequest { merged_files, ..Default::default() }), Some(TIME_VERSION));
        assert_eq!(version(&v1::PutTriggerRequest { schedule: plan, ..public }), Some(TIME_VERSION));
    }

    #[test]
    fn only_files_need_a_leader_that_reads_the_scope_of_queues() {
        for (is_scoped, has_file, expected) in
            [(true, true, Some(TIME_VERSION)), (true, false, None), (false, true, None)]
        {
            let within_queues = if is_scoped { vec!["orders".to_owned()] } else { Vec::new() };
            let file = has_file.then(v1::ServiceFile::default);
            let scaling = v1::SetScalingRequest {
                file: file.clone(),
                within_queues: within_queues.clone(),
                ..Default::default()
            };

            assert_eq!(version(&scaling), expected);
            assert_eq!(version(&v1::DeployServicesRequest { file, within_queues, ..Default::default() }), expected);
        }
    }

    #[test]
    fn ordinary_requests_reach_every_leader() {
        let versions = [
            version(&v1::SubmitRequest { deployed: "a/b".to_owned(), ..Default::default() }),
            version(&v1::RetryJobRequest::default()),
            version(&listing(v1::JobFilter { reference: "01a2".to_owned(), ..Default::default() })),
            version(&listing(v1::JobFilter { workflow: "a/b".to_owned(), ..Default::default() })),
            version(&trigger(v1::TriggerSettings { public: Some(false), ..Default::default() })),
            version(&v1::PutRoleRequest { deployed_only: Some(false), ..Default::default() }),
        ];
        assert_eq!(versions, [None; 6]);
    }

    #[test]
    fn only_guarded_commits_need_a_new_leader() {
        let commit =
            |key: &str, is_linear| v1::CommitGraphRequest { key: key.to_owned(), is_linear, ..Default::default() };
        assert_eq!(version(&commit("step", false)), Some(TIME_VERSION));
        assert_eq!(version(&commit("", true)), Some(TIME_VERSION));
        assert_eq!(version(&commit("", false)), None);
    }
}
