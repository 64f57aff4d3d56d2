//! Starts the tasks of `notify` when an approval has been opened, so that the link in a message already works.
//!
//! They run side by side inside the approval's task. Their outputs are not used, and the decision cancels those that still run.

use std::sync::Arc;

use fleet_core::text::{cut, printable};
use serde_json::Value;

use super::Approval;
use crate::expr::Val;
use crate::machine::command::Command;
use crate::machine::effect::Effect;
use crate::machine::effect::approval::{ApprovalQuestion, shown_lines};
use crate::machine::engine::Step;
use crate::machine::event::ErrorObject;
use crate::machine::state::ActivationId;
use crate::machine::{Machine, fault};

/// Every channel accepts this much text, with the link after it.
const TEXT_BYTES_MAX: usize = 3_000;
const LINES_MAX: usize = 60;
const SUBJECT_BYTES_MAX: usize = 200;

impl Machine {
    /// Starts the messages about `approval`, which the command `opening` has asked for.
    pub(in crate::machine) fn notify_approvers(
        &mut self,
        id: ActivationId,
        plan: &Approval,
        opening: &Command,
        approval: &str,
    ) {
        let Command::Start { path, effect: Effect::Approval(question), .. } = opening else { return };
        let Some(block) = plan.messages else { return };
        let inputs = match self.message_inputs(id, plan, question, approval) {
            Ok(inputs) => inputs,
            Err(error) => return self.fault(id, error),
        };

        let workflow = Arc::clone(&self.workflow);
        for (place, (task, input)) in workflow.blocks[block].tasks.iter().zip(inputs).enumerate().rev() {
            let path = format!("{}/notify/{}", path.0, workflow.tasks[*task].segment);
            self.steps.push(Step::Enter { parent: Some(id), task: *task, place, path, input });
        }
    }

    fn message_inputs(
        &self,
        id: ActivationId,
        plan: &Approval,
        question: &ApprovalQuestion,
        approval: &str,
    ) -> Result<Vec<Val>, ErrorObject> {
        let heading = format!("Approval needed: {}", printable(&question.title).replace('\n', " "));
        let text = message_text(&heading, question);

        let mut inputs = Vec::new();
        let mut delay_ms = 0_u64;
        for (level, asked) in plan.levels.iter().zip(&question.levels) {
            for addresses in &level.addresses {
                let mut input = self.evaluate_body(id, addresses)?.to_json();
                if input.get("to").is_some_and(Value::is_null) {
                    return Err(fault::expression("`to` of `notify` is null, so the message would reach nobody"));
                }
                input["subject"] = cut(&heading, SUBJECT_BYTES_MAX).into();
                input["text"] = text.as_str().into();
                input["approval"] = approval.into();
                input["delay"] = format!("PT{}S", delay_ms.div_ceil(1_000)).into();
                inputs.push(Val::from(&input));
            }
            delay_ms = delay_ms.saturating_add(asked.within_ms.unwrap_or_default());
        }
        Ok(inputs)
    }
}

fn message_text(heading: &str, question: &ApprovalQuestion) -> String {
    // Strangers may have written the data, so none of its lines may look like the one with the link.
    let quoted = |text: String| {
        let lines = text.trim().split_terminator(['\n', '\u{2028}', '\u{2029}']);
        lines.flat_map(|line| ["| ", line, "\n"]).collect::<String>()
    };
    let parts = [heading.to_owned(), quoted(printable(&question.description)), quoted(shown_lines(&question.shown))];
    let parts: Vec<&str> = parts.iter().map(|part| part.trim()).filter(|part| !part.is_empty()).collect();
    let whole = parts.join("\n\n");

    let start: String = cut(&whole, TEXT_BYTES_MAX).split_inclusive('\n').take(LINES_MAX).collect();
    if start.len() < whole.len() { format!("{start}… (shortened; the approval has the rest)") } else { whole }
}
