//! `call: log`: one effect, whose output stream has the message. The output of the task is its input.

use fleet_core::text::cut;

use super::super::Machine;
use super::super::effect::Effect;
use super::super::event::ErrorObject;
use super::super::plan::Builder;
use super::super::state::ActivationId;
use crate::dsl::call::log::LogCall;
use crate::expr::Template;
use crate::expr::template::to_text;

/// Longer messages are cut.
const MESSAGE_BYTES_MAX: usize = 64 * 1024;

/// A message for the log.
#[derive(Debug)]
pub(in super::super) struct Log {
    message: Template,
    level: Option<&'static str>,
}

pub(super) fn compile(builder: &mut Builder<'_>, pointer: &str, call: &LogCall) -> Option<Log> {
    Some(Log { message: builder.text(pointer, &call.message)?, level: call.level })
}

impl Machine {
    pub(super) fn start_log(&mut self, id: ActivationId, plan: &Log) -> Result<(), ErrorObject> {
        let message = to_text(&self.evaluate_body(id, &plan.message)?);
        let level = plan.level.map(|level| format!("{level}: ")).unwrap_or_default();
        self.start_effect(id, Effect::Log(format!("{level}{}\n", cut(&message, MESSAGE_BYTES_MAX))));
        Ok(())
    }
}
