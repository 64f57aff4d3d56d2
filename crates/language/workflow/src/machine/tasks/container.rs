//! The container of `run: container`. `process` handles everything that containers share with other processes.

use serde_json::{Map, Value};

use super::super::effect::{ContainerRequest, PullPolicy};
use super::super::event::ErrorObject;
use super::super::plan::{Builder, Delay, ShellText, optional};
use super::super::state::ActivationId;
use super::super::variables::Stage;
use super::super::{Machine, fault};
use crate::dsl::run::{Cleanup, Container as Definition};
use crate::expr::Template;
use crate::expr::template::to_text;
use crate::expr::val::Val;

/// Makes the shell of an image strict. An old `dash` has no `pipefail`, and the image may have no other shell.
const STRICT_SHELL: &str = "set -eu; (set -o pipefail) 2>/dev/null && set -o pipefail; ";

/// A container.
#[derive(Debug)]
pub(super) struct Container {
    image: Template,
    name: Option<Template>,
    command: Option<ShellText>,
    ports: Vec<(String, String)>,
    volumes: Vec<(String, String)>,
    pull: PullPolicy,
    is_removed: bool,
    removed_after: Option<Delay>,
}

pub(super) fn compile(builder: &mut Builder<'_>, pointer: &str, container: &Definition) -> Option<Container> {
    Some(Container {
        image: builder.text(pointer, &container.image)?,
        name: optional(container.name.as_ref(), |name| builder.text(pointer, name))?,
        command: optional(container.command.as_ref(), |command| builder.command(pointer, command))?,
        ports: pairs(&container.ports),
        volumes: pairs(&container.volumes),
        pull: container.pull_policy,
        is_removed: container.cleanup == Cleanup::Always,
        removed_after: match &container.cleanup {
            Cleanup::Eventually(after) => Some(builder.delay(Stage::TaskBody, pointer, after)?),
            Cleanup::Always | Cleanup::Never => None,
        },
    })
}

fn pairs(mappings: &Map<String, Value>) -> Vec<(String, String)> {
    mappings.iter().map(|(own, inner)| (own.clone(), to_text(&Val::from(inner)))).collect()
}

impl Machine {
    /// The container of a task. `values` gets the variables that its command reads.
    pub(super) fn container_request(
        &self,
        id: ActivationId,
        plan: &Container,
        values: &mut Vec<(String, String)>,
    ) -> Result<ContainerRequest, ErrorObject> {
        let text = |template: &Template| self.evaluate_text(id, template);
        let image = text(&plan.image)?;
        // The container engine would interpret it as an option.
        if image.is_empty() || image.starts_with('-') {
            return Err(fault::expression(format!("`{image}` is no image of a container")));
        }
        let name = plan.name.as_ref().map(text).transpose()?;
        let command = plan.command.as_ref().map(|command| self.evaluate_command(id, command)).transpose()?;
        let command = command.map(|command| {
            *values = command.variables;
            if self.is_strict() { format!("{STRICT_SHELL}{}", command.text) } else { command.text }
        });
        Ok(ContainerRequest {
            image,
            name,
            command,
            ports: plan.ports.clone(),
            volumes: plan.volumes.clone(),
            pull: plan.pull,
            is_removed: plan.is_removed,
            removed_after_ms: match &plan.removed_after {
                Some(after) => Some(self.due_ms(id, after)?.saturating_sub(self.state.now_ms)),
                None => None,
            },
        })
    }
}
