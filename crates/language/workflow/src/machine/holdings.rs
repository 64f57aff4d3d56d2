//! One limit for the values that all running tasks of a job hold, with their outstanding requests.
//!
//! Each value has a limit of its own, but a parallel loop may hold a thousand of them. Weighing them all takes time, so it happens
//! only when enough new bytes have appeared to reach the limit. Both numbers depend only on the journal, so a replay on another
//! machine fails at the same step.

use fleet_semantics::Semantics;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::command::Command;
use super::effect::{Effect, Pairs};
use super::event::ErrorObject;
use super::message::MessageStep;
use super::{Machine, fault};
use crate::expr::val::weighing::{Scale, json_bytes};
use crate::expr::{LARGE_VALUE_BYTES_MAX, VALUE_BYTES_MAX, take_usage};

/// The limit, in estimated bytes. It has room for the largest result, the largest value derived from it, and other data.
const HELD_BYTES_MAX: u64 = 2 * LARGE_VALUE_BYTES_MAX + VALUE_BYTES_MAX;
/// The fewest new bytes between two weighings, so that a job near the limit does not weigh after each task.
const NEW_BYTES_MIN: u64 = 32 * 1024 * 1024;

/// An upper bound for what a job holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Holdings {
    /// The result of the last weighing.
    weighed_bytes: u64,
    /// The size of the values that have appeared since then. Many are gone again.
    new_bytes: u64,
}

impl Holdings {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    fn may_exceed_limit(self) -> bool {
        self.new_bytes >= NEW_BYTES_MIN && self.weighed_bytes.saturating_add(self.new_bytes) > HELD_BYTES_MAX
    }
}

impl Machine {
    /// Values of this estimated size have appeared.
    pub(super) fn note_new_bytes(&mut self, bytes: u64) {
        if Semantics::of(self.workflow.interpreter()).bounded_values {
            self.state.holdings.new_bytes = self.state.holdings.new_bytes.saturating_add(bytes);
        }
    }

    /// Counts what the latest expressions have used, and fails the job if it holds too much. No `try` can catch that.
    pub(super) fn check_holdings(&mut self) {
        let usage = take_usage();
        self.expression_steps = self.expression_steps.saturating_add(usage.steps);
        self.note_new_bytes(usage.allocated_bytes);
        if !self.state.holdings.may_exceed_limit() || self.is_ended() {
            return;
        }

        self.digest_remembered_loops();
        let weighed_bytes = self.weigh();
        self.state.holdings = Holdings { weighed_bytes, new_bytes: 0 };
        if weighed_bytes > HELD_BYTES_MAX {
            let detail = format!(
                "the running tasks hold more than {HELD_BYTES_MAX} bytes of values and requests; lower `parallel`, keep less \
                 of each result with `output.as`, or move a `try` into its loop"
            );
            let latest = self.state.activations.values().next_back();
            let instance = latest.map_or("/", |activation| self.workflow.tasks[activation.task].pointer.as_str());
            self.fail(ErrorObject { instance: Some(instance.to_owned()), ..fault::runtime(detail) });
        }
    }

    fn weigh(&mut self) -> u64 {
        let requests = self.state.waiting.values().map(|waiting| request_bytes(&waiting.command)).sum::<u64>();
        let definition = self.workflow.definition();
        let mut scale = Scale::new(&definition);
        requests + self.state.values_mut().into_iter().map(|value| scale.weigh(value)).sum::<u64>()
    }

    /// The steps that its expressions have taken since the last call. A replay takes them again.
    pub fn take_expression_steps(&mut self) -> u64 {
        std::mem::take(&mut self.expression_steps)
    }
}

/// The estimated size of the data that `command` has copied from the job's values.
pub(super) fn request_bytes(command: &Command) -> u64 {
    let Command::Start { effect, .. } = command else { return 0 };
    let of_optional = |json: &Option<Value>| json.as_ref().map_or(0, json_bytes);
    let of_pairs = |pairs: &Pairs| pairs.iter().map(|(name, text)| (name.len() + text.len()) as u64).sum::<u64>();
    match effect.without_secrets() {
        Effect::Http(request) => {
            let texts = of_pairs(request.headers.public()) + of_pairs(request.query.public());
            request.uri.public().len() as u64 + texts + of_optional(request.body.public())
        }
        Effect::Process(request) => {
            let texts = request.arguments.public().iter().chain(request.stdin.public());
            texts.map(|text| text.len() as u64).sum::<u64>() + of_pairs(request.environment.public())
        }
        Effect::Message(request) => match &request.step {
            MessageStep::Send { payload, headers } => of_optional(payload.public()) + of_pairs(headers.public()),
            MessageStep::Receive { .. } | MessageStep::Acknowledge { .. } => 0,
        },
        Effect::Grpc(request) => json_bytes(request.arguments.public()),
        Effect::Tool(request) => json_bytes(request.arguments.public()),
        Effect::Mcp(request) => of_optional(request.parameters.public()),
        Effect::A2a(request) => of_optional(request.parameters.public()),
        Effect::Workflow(request) => json_bytes(&request.input),
        Effect::Log(line) => line.len() as u64,
        // These are small, or share their data.
        Effect::Approval(_) | Effect::Code(_) | Effect::Emit(_) | Effect::Resource(_) | Effect::Secret(_) => 0,
    }
}
