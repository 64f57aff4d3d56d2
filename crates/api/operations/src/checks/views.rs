//! The results of health checks.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::described_by;
use crate::output::states::states;
use crate::output::{all, text};
use crate::shortlist::Listed;

/// The result of a health check.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Check>)]
pub struct Check {
    pub name: String,
    pub node: Option<String>,
    pub result: CheckResult,
    pub detail: String,
    pub next_step: Option<String>,
}

impl From<&v1::Check> for Check {
    fn from(check: &v1::Check) -> Self {
        Self {
            name: check.name.clone(),
            node: text(&check.node),
            result: check.result.as_str().into(),
            detail: check.detail.clone(),
            next_step: text(&check.next_step),
        }
    }
}

/// The results of all health checks.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::RunDoctorResponse>)]
pub struct Checks {
    pub checks: Vec<Check>,
}

impl From<&v1::RunDoctorResponse> for Checks {
    fn from(response: &v1::RunDoctorResponse) -> Self {
        Self { checks: all(&response.checks) }
    }
}

impl Listed for Check {
    const SURVEYED_MAX: usize = 150;

    fn has_problem(&self) -> bool {
        self.result != CheckResult::Ok
    }

    fn texts(&self) -> Vec<&str> {
        self.node.as_deref().into_iter().chain([self.name.as_str(), self.result.as_str()]).collect()
    }
}

states! {
    /// The health of a node or a site.
    HealthStatus {
        Healthy = "healthy",
        Degraded = "degraded",
        Unhealthy = "unhealthy",
        Down = "down",
        Unknown = "unknown",
    }

    /// The result of a check. Only checklists have `manual`.
    CheckResult {
        Ok = "ok",
        Manual = "manual",
        Warn = "warn",
        Fail = "fail",
    }
}
