//! `call: approval`: waits for the decision of a person. The site stores the question, and the job waits for the
//! decision as for the end of a child job, without a slot.
//!
//! The output is the data of the form. Without a form, it is the task's input. Denial and expiry are errors.

mod messages;

use fleet_semantics::Semantics;
use serde_json::{Map, Value};

use super::super::command::OnLost;
use super::super::effect::Effect;
use super::super::effect::approval::{ApprovalQuestion, QUESTION_BYTES_MAX, QuestionLevel};
use super::super::event::ErrorObject;
use super::super::plan::{BlockId, Builder, Delay, Form, optional};
use super::super::schema::Schema;
use super::super::state::{ActivationId, Purpose};
use super::super::variables::Stage;
use super::super::{Machine, fault};
use crate::dsl::call::approval::{ApprovalCall, ApproverLevel, REMIND_MIN_MS, Shown};
use crate::expr::template::to_text;
use crate::expr::{Template, Val};

/// A request for a decision.
#[derive(Debug)]
pub(in super::super) struct Approval {
    title: Template,
    description: Option<Template>,
    form: Option<Form>,
    remind: Option<Delay>,
    levels: Vec<Level>,
    show: Option<Shown<Template>>,
    /// The tasks of `notify`, for all levels.
    messages: Option<BlockId>,
}

#[derive(Debug)]
struct Level {
    by: Vec<Template>,
    has_by: bool,
    within: Option<Delay>,
    addresses: Vec<Template>,
}

impl Approval {
    /// Whether a grant gives data.
    pub(in super::super) fn has_form(&self) -> bool {
        self.form.is_some()
    }
}

pub(super) fn compile<'a>(builder: &mut Builder<'a>, pointer: &str, call: &'a ApprovalCall) -> Option<Approval> {
    let levels = std::iter::once(&call.first).chain(&call.escalate);
    Some(Approval {
        title: builder.text(pointer, &call.title)?,
        description: optional(call.description.as_ref(), |text| builder.text(pointer, text))?,
        form: optional(call.form.as_ref(), |form| builder.form(pointer, form))?,
        remind: optional(call.remind.as_ref(), |remind| builder.delay(Stage::TaskBody, pointer, remind))?,
        levels: levels.map(|level| compile_level(builder, pointer, level)).collect::<Option<_>>()?,
        show: optional(call.show.as_ref(), |show| match show {
            Shown::Members(names) => Some(Shown::Members(names.clone())),
            Shown::Labelled(values) => builder.value(pointer, values).map(Shown::Labelled),
        })?,
        messages: (!call.messages.is_empty()).then(|| builder.block(&call.messages)),
    })
}

fn compile_level(builder: &mut Builder<'_>, pointer: &str, level: &ApproverLevel) -> Option<Level> {
    let by = level.by.iter().map(|text| builder.text(pointer, text)).collect::<Option<_>>()?;
    let within = optional(level.within.as_ref(), |within| builder.delay(Stage::TaskBody, pointer, within))?;
    let addresses = level.addresses.iter().map(|one| builder.value(pointer, &one.clone().into()));
    Some(Level { by, has_by: level.has_by, within, addresses: addresses.collect::<Option<_>>()? })
}

/// The names among the values of `by`. A missing value names nobody, as for a deputy that only some inputs have.
fn names(approvers: &[Val]) -> Result<Vec<String>, ErrorObject> {
    let mut names = Vec::new();
    for approver in approvers {
        match approver {
            Val::Null => {}
            Val::Str(name) if name.trim().is_empty() => {}
            Val::Bool(_) | Val::Arr(_) | Val::Obj(_) => {
                return Err(fault::expression(format!("an approver in `by` must be a name, not {}", approver.kind())));
            }
            name => names.push(to_text(name)),
        }
    }
    if names.is_empty() {
        return Err(fault::expression("`by` names no approver; give a name or role, or remove `by` to ask everybody"));
    }
    Ok(names)
}

impl Machine {
    pub(super) fn start_approval(&mut self, id: ActivationId, plan: &Approval) -> Result<(), ErrorObject> {
        let text = |template: &Template| self.evaluate_text(id, template);
        let interval_ms = |remind: &Delay| self.length_ms(id, remind).map(|remind_ms| remind_ms.max(REMIND_MIN_MS));
        let question = ApprovalQuestion {
            title: text(&plan.title)?,
            description: plan.description.as_ref().map(text).transpose()?.unwrap_or_default(),
            form: plan.form.as_ref().map(|form| self.evaluate_form(id, form)).transpose()?,
            remind_ms: plan.remind.as_ref().map(interval_ms).transpose()?,
            levels: plan.levels.iter().map(|level| self.evaluate_level(id, level)).collect::<Result<_, _>>()?,
            shown: plan.show.as_ref().map(|show| self.evaluate_shown(id, show)).transpose()?.unwrap_or_default(),
        };
        let length = serde_json::to_string(&question).map_or(usize::MAX, |json| json.len());
        if length > QUESTION_BYTES_MAX {
            let detail = format!("the approval has {length} bytes as JSON; the limit is {QUESTION_BYTES_MAX}");
            return Err(fault::runtime(detail));
        }
        // The approval only exists once its record has been written, so it cannot be lost before.
        self.start_effect_at(id, "", Purpose::Effect, OnLost::Retry, Effect::Approval(Box::new(question)));
        Ok(())
    }

    fn evaluate_shown(&self, id: ActivationId, show: &Shown<Template>) -> Result<Map<String, Value>, ErrorObject> {
        let data = match show {
            Shown::Members(_) => self.input_of(id)?.clone(),
            Shown::Labelled(values) => self.evaluate_body(id, values)?,
        };
        let Value::Object(members) = data.to_json() else {
            return Err(fault::expression(format!("`show` needs an object, not {}", data.kind())));
        };
        let Shown::Members(names) = show else { return Ok(members) };
        Ok(names.iter().map(|name| (name.clone(), members.get(name).cloned().unwrap_or_default())).collect())
    }

    fn evaluate_level(&self, id: ActivationId, level: &Level) -> Result<QuestionLevel, ErrorObject> {
        let mut values = Vec::new();
        for template in &level.by {
            let approvers = self.evaluate_body(id, template)?;
            match approvers.as_items() {
                Some(several) => values.extend(several.iter().cloned()),
                None => values.push(approvers.clone()),
            }
        }
        let is_checked = level.has_by && Semantics::of(self.workflow.interpreter()).checked_approvers;
        let by = if is_checked { names(&values)? } else { values.iter().map(to_text).collect() };
        let within_ms = level.within.as_ref().map(|within| self.length_ms(id, within)).transpose()?;
        Ok(QuestionLevel { by, within_ms })
    }

    fn evaluate_form(&self, id: ActivationId, form: &Form) -> Result<Value, ErrorObject> {
        match form {
            Form::Document(template) => {
                let document = self.evaluate_body(id, template)?.to_json();
                // A constant schema was checked with the workflow.
                if !matches!(template, Template::Literal(_)) {
                    Schema::compile(&document).map_err(fault::configuration)?;
                }
                Ok(document)
            }
            Form::Outside(place) => {
                let document = self.state.schemas.get(place).cloned();
                document.ok_or_else(|| fault::configuration("the schema of the form was not read"))
            }
        }
    }
}
