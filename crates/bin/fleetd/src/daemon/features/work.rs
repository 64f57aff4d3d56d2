//! Connects the features that start and control jobs. Each uses only those that are installed before it.

use std::sync::Arc;

use fleet_approvals::Approvals;
use fleet_gateway::Gateway;
use fleet_job_runtime::Intake;
use fleet_jobs::{JobParts, JobService, Jobs};
use fleet_queues::Queues;
use fleet_retries::Retries;
use fleet_schedules::Schedules;
use fleet_submission::Submissions;
use fleet_triggers::Triggers;
use fleet_trust::api_key::KeyVerifier;
use fleet_workflows::Deployments;

use super::{Parts, alerts};
use crate::config::Settings;

/// Returns the reader of jobs.
pub(super) fn install(gateway: &mut Gateway, settings: &Settings, parts: &Parts, keys: &KeyVerifier) -> Jobs {
    let site = &parts.site;
    let submissions = Arc::new(submissions(settings, parts));
    fleet_submission::install(gateway, keys.clone());
    fleet_events::install(gateway, parts.events());

    let job_service = Arc::new(JobService::new(JobParts {
        submissions: Arc::clone(&submissions),
        membership: parts.membership.clone(),
        interpreter: parts.interpreter.clone(),
        logs: parts.logs.clone(),
        files: parts.files.clone(),
        other_sites: Arc::new(parts.sites.clone()),
        keys: keys.clone(),
    }));
    let jobs = job_service.jobs.clone();
    fleet_jobs::install(gateway, Arc::clone(&job_service));

    let ui_address = alerts::with_link(settings).link;
    fleet_approvals::install(gateway, Approvals { site: site.clone(), jobs: jobs.clone(), ui_address });

    let retries = Retries::new(Arc::clone(&submissions), job_service);
    fleet_retries::install(gateway, retries.clone());
    fleet_queues::install(gateway, Queues::new(Arc::clone(&submissions), jobs.clone(), retries));

    let schedules = Arc::new(Schedules::new(Arc::clone(&submissions), parts.other_sites()));
    fleet_schedules::install(gateway, Arc::clone(&schedules));

    let triggers = Arc::new(Triggers {
        site: site.clone(),
        submissions: Arc::clone(&submissions),
        schedules: Arc::clone(&schedules),
        hooks: parts.hooks(),
        public_url: settings.public_url.clone(),
    });
    fleet_triggers::install(gateway, Arc::clone(&triggers));

    let deployments = Deployments {
        site: site.clone(),
        submissions,
        schedules,
        triggers,
        membership: parts.membership.clone(),
        other_sites: parts.sites.clone(),
    };
    fleet_workflows::install(gateway, deployments);
    jobs
}

fn submissions(settings: &Settings, parts: &Parts) -> Submissions {
    Submissions {
        site: parts.site.clone(),
        own_site: parts.identity.site.clone(),
        node: parts.node.clone(),
        intake: Intake::new(parts.identity.site.clone(), parts.interpreter.clone()),
        workflows: parts.workflows.clone(),
        catalog: parts.catalog.clone(),
        preferences: settings.preferences.clone(),
        reserve_bytes: parts.reserve_bytes,
    }
}
