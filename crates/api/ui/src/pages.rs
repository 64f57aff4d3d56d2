//! The pages about work: overview, jobs, workflows and approvals.

pub(crate) mod activity;
pub(crate) mod approvals;
pub(crate) mod causes;
mod first_run;
mod gallery;
mod help;
pub(crate) mod job;
pub(crate) mod jobs;
pub(crate) mod overview;
mod playbooks;
mod search;
pub(crate) mod sites;
pub(crate) mod workflow;
mod workflows;

use axum::routing::post;
use fleet_core::{Error, ErrorKind};

use crate::action::Action;
use crate::page::{Routes, show};

pub(crate) fn routes() -> Routes {
    let missing = |_| async { Err(Error::new(ErrorKind::NotFound, "this page does not exist")) };
    Routes::new()
        .route("/", show(overview::page))
        .route("/jobs", show(jobs::page))
        .route("/jobs/{job}", show(job::page))
        .route("/jobs/{job}/retry", show(job::retry::page).post(job::retry::post))
        .route("/workflows", show(workflows::page))
        .route("/workflows/{namespace}/{name}", show(workflow::page).post(workflow::run))
        .route("/approvals", show(approvals::list))
        .route("/approvals/{approval}", show(approvals::one))
        .route("/approvals/{approval}/{decision}", post(approvals::decide))
        .route("/ui/help", show(help::page))
        .route("/ui/search", show(search::page))
        .route("/ui/times", show(crate::parts::schedule::page))
        .route("/ui/parts", show(gallery::page))
        .route("/ui/{*other}", show(missing))
}

pub(crate) fn actions() -> Vec<Action> {
    [
        &job::ACTIONS[..],
        &jobs::ACTIONS,
        &workflow::ACTIONS,
        &approvals::ACTIONS,
        &first_run::ACTIONS,
        &playbooks::ACTIONS,
    ]
    .concat()
}
