//! Notices integers that have lost digits on their way into a job.
//!
//! Clients, triggers and tools parse JSON long before a job gets it. So the job checks the values, not their text. Such a number is
//! harmless as long as the job ignores it. A strict job fails if an expression or the job's output passes it on; others only warn.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::event::{ErrorObject, Outcome};
use super::state::ActivationId;
use super::tasks::Kind;
use super::{Machine, fault};
use crate::expr::{Val, contains_rounded, may_be_rounded, take_rounding};

/// Where such an integer came from.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Rounded {
    Input,
    Received,
    Expression,
}

impl Rounded {
    pub(super) fn describe(self) -> String {
        let subject = match self {
            Self::Input => "the job's input has",
            Self::Received => "the task has received",
            Self::Expression => "`fromjson` or `tonumber` has read",
        };
        format!(
            "{subject} a number beyond 64 bits, which keeps only about 16 digits; if all digits matter, send it as text"
        )
    }
}

impl Machine {
    /// Checks a `value` that the task `id` has received.
    pub(super) fn warn_of_rounded_value(&mut self, id: ActivationId, value: &Value) {
        // The robot checks the text of a response, which is more exact.
        let is_http = |task: usize| matches!(self.workflow.tasks[task].kind, Kind::Http(_));
        if may_be_rounded(value) && self.activation(id).is_ok_and(|activation| !is_http(activation.task)) {
            self.state.has_rounded = true;
            self.report(id, |report| report.rounded = Some(Rounded::Received));
        }
    }

    /// The same for the `outcome` of an effect or a child job.
    pub(super) fn warn_of_rounded_result(&mut self, id: ActivationId, outcome: &Outcome) {
        if let Outcome::Ok(result) = outcome {
            self.warn_of_rounded_value(id, result);
        }
    }

    /// Refuses such a number in the `output` of a strict job.
    pub(super) fn check_output_digits(&self, output: &Val) -> Result<(), ErrorObject> {
        if self.state.has_rounded && self.is_strict() && contains_rounded(output) {
            let detail = "the output has a number beyond 64 bits, which keeps only about 16 digits; \
                          send such a number as text, or leave it out with `output.as`";
            return Err(fault::runtime(detail));
        }
        Ok(())
    }

    /// Gives the first task the warning of an expression that no task has reported, such as the workflow's `output`.
    pub(super) fn warn_of_remaining_rounding(&mut self) {
        if take_rounding()
            && let Some(first) = self.workflow.order.first()
        {
            self.state.reports[*first].rounded = Some(Rounded::Expression);
        }
    }
}
