//! `emit`: publishes an event. Its output is the complete event.
//!
//! Attributes that the author omits are derived from the journal: the id is the effect's key, and the time is that of
//! the previous journal record. So a task that runs again emits an identical event, which the site recognizes as a
//! duplicate.

use serde_json::{Map, Value};

use super::super::effect::Effect;
use super::super::event::ErrorObject;
use super::super::plan::Builder;
use super::super::state::ActivationId;
use super::super::{Machine, fault, variables};
use crate::cloud_event::CloudEvent;
use crate::dsl::emit::Emit as Definition;
use crate::expr::Template;

/// The members of an event, by name.
#[derive(Debug)]
pub(in super::super) struct Emit(Vec<(String, Template)>);

pub(super) fn compile(builder: &mut Builder<'_>, pointer: &str, definition: &Definition) -> Option<Emit> {
    let event = &definition.event;
    let mut members = Vec::new();
    for (name, text) in event.texts() {
        members.push((name.to_owned(), builder.text(pointer, text)?));
    }
    for (name, value) in event.values() {
        members.push((name.to_owned(), builder.value(pointer, value)?));
    }
    Some(Emit(members))
}

impl Machine {
    pub(super) fn emit(&mut self, id: ActivationId, plan: &Emit) -> Result<(), ErrorObject> {
        let key = format!("{}{}", self.context.job_id, self.activation(id)?.path);
        let mut members = Map::new();
        members.insert("specversion".to_owned(), Value::from("1.0"));
        members.insert("id".to_owned(), Value::from(key));
        members.insert("time".to_owned(), Value::from(variables::iso8601(self.state.now_ms)));
        for (name, template) in &plan.0 {
            members.insert(name.clone(), self.evaluate_body(id, template)?.to_json());
        }
        let event = CloudEvent::new(members).map_err(|what| fault::expression(format!("no event: {what}")))?;
        self.start_effect(id, Effect::Emit(event));
        Ok(())
    }
}
