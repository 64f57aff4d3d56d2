//! Policies that change the number of replicas.

use serde::{Deserialize, Serialize};

use crate::REPLICAS_MAX;

/// A policy.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Scaling {
    /// The least number of replicas.
    pub min: u32,
    /// The highest number.
    pub max: u32,
    /// With targets, the time for which the load must stay low before the number falls. With thresholds, the pause after
    /// every change. Milliseconds.
    pub cooldown_ms: u64,
    /// How the number follows from the load.
    pub rule: ScalingRule,
}

/// How the number of replicas follows from the load.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum ScalingRule {
    /// The least number that keeps each average at its target.
    Targets {
        /// Use of the processor, percent.
        cpu: Option<f64>,
        /// Use of memory, percent.
        memory: Option<f64>,
        /// Requests per second and replica.
        requests: Option<f64>,
        /// Waiting jobs per replica.
        queue: Option<QueueTarget>,
    },
    /// A step up if processor or memory is above a threshold, and a step down if both are below another.
    Thresholds {
        /// Percent.
        up: f64,
        /// Percent.
        down: f64,
        /// Replicas.
        up_step: u32,
        /// Replicas.
        down_step: u32,
    },
}

/// A queue whose jobs the replicas work on.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct QueueTarget {
    /// Its name.
    pub name: String,
    /// Queued and running jobs per replica.
    pub jobs: f64,
}

impl Scaling {
    /// Checks that it can work.
    ///
    /// # Errors
    /// The reason why it cannot.
    pub fn check(&self) -> Result<(), ScalingError> {
        let has_queue = matches!(self.rule, ScalingRule::Targets { queue: Some(_), .. });
        let problem = match &self.rule {
            _ if self.min > self.max => ScalingError::MinimumAboveMaximum,
            _ if !(1..=REPLICAS_MAX).contains(&self.max) => ScalingError::MaximumOutOfRange,
            _ if self.min == 0 && !has_queue => ScalingError::ZeroWithoutQueue,
            ScalingRule::Targets { cpu: None, memory: None, requests: None, queue: None } => ScalingError::NoTarget,
            ScalingRule::Thresholds { up, down, .. } if down >= up => ScalingError::CrossedThresholds,
            ScalingRule::Thresholds { up_step: 0, .. } | ScalingRule::Thresholds { down_step: 0, .. } => {
                ScalingError::ZeroStep
            }
            _ => return Ok(()),
        };
        Err(problem)
    }

    /// The policy in words.
    pub fn summary(&self) -> String {
        let rule = match &self.rule {
            ScalingRule::Targets { cpu, memory, requests, queue } => {
                let targets = [
                    cpu.map(|percent| format!("{percent} % processor")),
                    memory.map(|percent| format!("{percent} % memory")),
                    requests.map(|rate| format!("{rate} requests per second")),
                    queue.as_ref().map(|queue| format!("{} jobs of queue {}", queue.jobs, queue.name)),
                ];
                format!("each at {}", targets.into_iter().flatten().collect::<Vec<_>>().join(", "))
            }
            ScalingRule::Thresholds { up, down, up_step, down_step } => {
                format!("{up_step} more above {up} %, {down_step} fewer below {down} %")
            }
        };
        format!("{} to {} replicas, {rule}", self.min, self.max)
    }
}

/// Why a [`Scaling`] cannot work.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScalingError {
    /// It allows no replica, or too many.
    #[error("the maximum must be 1 to {REPLICAS_MAX}")]
    MaximumOutOfRange,
    /// No number of replicas meets both bounds.
    #[error("the minimum is above the maximum")]
    MinimumAboveMaximum,
    /// A service without replicas would never get one again.
    #[error("the minimum can be 0 only with a queue: nothing else shows a load then")]
    ZeroWithoutQueue,
    /// It measures nothing.
    #[error("it needs a target: `cpu`, `memory`, `requests` or `queue`")]
    NoTarget,
    /// One load would both add and remove replicas.
    #[error("the lower threshold must be below the upper one")]
    CrossedThresholds,
    /// A step would change nothing.
    #[error("a step must be at least 1")]
    ZeroStep,
}
