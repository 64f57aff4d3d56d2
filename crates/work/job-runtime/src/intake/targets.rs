//! The namespaces, queue and site in which a workflow starts jobs, for the checks of scopes. Pure.

use fleet_model::schedules::record::SCHEDULES_QUEUE;
use fleet_workflow::Workflow;
use fleet_workflow::dsl::call::Call;
use fleet_workflow::dsl::call::approval::{ADDRESS_FUNCTION, UNSENT_FUNCTION};
use fleet_workflow::dsl::call::code::ANY_CHILD;
use fleet_workflow::dsl::call::function::Whereabouts;
use fleet_workflow::dsl::call::graph::GRAPH;
use fleet_workflow::dsl::call::playbook::FUNCTIONS_SERVER;
use fleet_workflow::dsl::call::state::StateFunction;
use fleet_workflow::dsl::run::{Run, RunTarget};
use fleet_workflow::dsl::task::TaskKind;

/// Where a workflow starts jobs.
#[derive(Clone, Debug)]
pub struct Targets {
    /// The workflow, `namespace/name`.
    pub workflow: String,
    /// The deployed workflows that it runs, `namespace/name` or `namespace/name:version`.
    pub children: Vec<String>,
    /// Whether it downloads functions while it runs. They could run any workflow.
    pub loads_functions: bool,
    /// Whether it is code that may start any workflow.
    pub has_any_child: bool,
    /// Its calls of built-in functions: the name of each, and those of its arguments.
    pub functions: Vec<(String, Vec<String>)>,
    /// Whether it calls `graph`.
    pub uses_graphs: bool,
    /// The site that it names.
    pub site: Option<String>,
    /// The queue for the jobs of its schedule, if it has a schedule or names such a queue.
    pub schedule_queue: Option<String>,
}

impl Targets {
    pub(super) fn of(workflow: &Workflow) -> Self {
        let document = &workflow.document;
        let default_queue = workflow.schedule.as_ref().map(|_| SCHEDULES_QUEUE.to_owned());
        let mut targets = Self {
            workflow: format!("{}/{}", document.namespace, document.name),
            children: Vec::new(),
            loads_functions: false,
            has_any_child: false,
            functions: Vec::new(),
            uses_graphs: false,
            site: document.fleet.site.clone(),
            schedule_queue: document.fleet.schedule.queue.clone().or(default_queue),
        };

        for task in workflow.all_tasks() {
            targets.add_task(&task.kind, &document.namespace);
        }
        targets.has_any_child = targets.children.iter().any(|child| child == ANY_CHILD);
        targets
    }

    /// Adds what one task of a workflow in `namespace` starts or calls.
    fn add_task(&mut self, task: &TaskKind, namespace: &str) {
        match task {
            TaskKind::Run(Run { target: RunTarget::Workflow(child), .. }) => {
                self.children.push(named(&child.namespace, &child.name, &child.version));
            }
            TaskKind::Call(Call::Code(call)) => self.children.extend(call.children.iter().cloned()),
            TaskKind::Call(Call::Function(call)) => match call.whereabouts() {
                Whereabouts::Own(_) => {}
                Whereabouts::Fleet { name, version } => self.children.push(named(namespace, name, version)),
                Whereabouts::File(_) | Whereabouts::Catalog { .. } => self.loads_functions = true,
            },
            TaskKind::Call(Call::Tool(call)) if call.server == FUNCTIONS_SERVER => {
                if call.tool == GRAPH {
                    self.uses_graphs = true;
                } else if StateFunction::named(&call.tool).is_none()
                    && ![ADDRESS_FUNCTION, UNSENT_FUNCTION].contains(&call.tool.as_str())
                {
                    self.functions.push((call.tool.clone(), call.arguments.keys().cloned().collect()));
                }
            }
            _ => {}
        }
    }
}

fn named(namespace: &str, name: &str, version: &str) -> String {
    if version == "latest" { format!("{namespace}/{name}") } else { format!("{namespace}/{name}:{version}") }
}
