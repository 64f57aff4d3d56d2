//! `call: llm.agent`: a loop in which a language model calls functions of the workflow.
//!
//! The task becomes the call of a generated function (see `program`) that consists of ordinary tasks. So each call of the model
//! and of a tool is a journaled step, and the needs of the workflow include those of the tools. The function has one branch
//! for each listed tool: whatever the model says, nothing else can run.

mod defaults;
mod program;

use serde_json::{Map, Value, json};

use super::connection::{CONNECTION, NAME_RULE, is_name, read_name};
use super::function::FunctionCall;
use crate::dsl::feature::Feature;
use crate::dsl::fields::Fields;
use crate::dsl::reader::{Component, Place, Reader};
use crate::dsl::resource::SchemaContent;
use crate::dsl::task::{Task, read_named};
use crate::dsl::value::{any, boolean, list, template, text};
use crate::dsl::{EvaluateMode, Workflow};
use crate::source::{self, Position};

/// The value of `call`.
pub const AGENT: &str = "llm.agent";
/// In the metadata of the generated task for a tool that runs once for equal arguments.
pub(crate) const SINGLE_CALL: &str = "agentRunsItOnce";
const OPTIONAL_ARGUMENTS: [&str; 7] = ["system", "images", "model", "temperature", "maxSteps", "maxTokens", EXTRA];
/// The argument with further members of each request to the model.
const EXTRA: &str = "extraBody";
/// The approval's description is missing here, because it shows the arguments.
const APPROVAL_SETTINGS: [&str; 5] = ["title", "by", "within", "escalate", "remind"];
const TOOLS_MAX: usize = 64;

/// A call of the agent, as the author wrote it.
pub(crate) struct Agent {
    /// The name of its generated function.
    function: String,
    pointer: String,
    position: Position,
    connection: String,
    has_images: bool,
    has_extra_body: bool,
    tools: Vec<Tool>,
}

/// A function that the model may call.
struct Tool {
    function: String,
    description: String,
    /// The settings of the approval that each call needs.
    approval: Option<Map<String, Value>>,
    /// Whether it runs again for equal arguments, even if it has changed something.
    is_repeatable: bool,
    /// Whether the model learns of its certain failures. Otherwise they fail the agent.
    reports_errors: bool,
}

pub(super) fn read(task: &mut Fields<'_>, reader: &mut Reader) -> Option<FunctionCall> {
    let pointer = task.place.pointer();
    task.required("with", reader, |place, reader| {
        let what = "`with` of `call: llm.agent`";
        let mut fields = Fields::open(place, what, reader)?;
        let connection = fields.required(CONNECTION, reader, read_name);
        let prompt = fields.required("prompt", reader, template);
        let tools = fields.required("tools", reader, |place, reader| list(place, reader, read_tool));
        let mut arguments = given(&mut fields, &OPTIONAL_ARGUMENTS, reader);
        fields.finish(what, reader);
        let has_extra_body = arguments.contains_key(EXTRA);
        if has_extra_body {
            reader.requires_interpreter(Feature::AgentOptions);
        }

        arguments.insert("prompt".to_owned(), prompt?.into());
        let has_approval = tools.iter().flatten().any(|tool| tool.approval.is_some());
        arguments.extend(has_approval.then(|| ("input".to_owned(), json!("${ . }"))));
        let function = match reader.agents.len() {
            0 => AGENT.to_owned(),
            earlier => format!("{AGENT}-{}", earlier + 1),
        };
        reader.agents.push(Agent {
            function: function.clone(),
            pointer,
            position: place.node.position,
            connection: connection?,
            has_images: arguments.contains_key("images"),
            has_extra_body,
            tools: tools?,
        });
        Some(FunctionCall { function, arguments: Some(arguments) })
    })
}

/// The values of those `keys` that are present.
fn given(fields: &mut Fields<'_>, keys: &[&'static str], reader: &mut Reader) -> Map<String, Value> {
    keys.iter().filter_map(|key| Some(((*key).to_owned(), fields.optional(key, reader, any)?))).collect()
}

fn read_tool(place: &Place<'_>, reader: &mut Reader) -> Option<Tool> {
    let what = "a tool of an agent";
    let mut fields = Fields::open(place, what, reader)?;
    let function = fields.required("function", reader, |place, reader| {
        let name = text(place, reader)?;
        reader.reference(Component::Function, place, &name);
        if !is_name(&name) {
            reader.problem(place, format!("a model accepts only names with {NAME_RULE}; rename the function"));
        }
        Some(name)
    });
    let description = fields.required("description", reader, text);
    let approval = fields.optional("approval", reader, read_approval);
    let is_repeatable = fields.optional("repeatable", reader, |place, reader| {
        reader.requires_interpreter(Feature::Repetition);
        boolean(place, reader)
    });
    let reports_errors = fields.optional("reportErrors", reader, |place, reader| {
        reader.requires_interpreter(Feature::AgentOptions);
        boolean(place, reader)
    });
    fields.finish(what, reader);
    Some(Tool {
        function: function?,
        description: description?,
        approval,
        is_repeatable: is_repeatable.unwrap_or_default(),
        reports_errors: reports_errors.unwrap_or_default(),
    })
}

/// Reads `true`, `false` or settings.
fn read_approval(place: &Place<'_>, reader: &mut Reader) -> Option<Map<String, Value>> {
    if place.members().is_none() {
        return boolean(place, reader)?.then(Map::new);
    }
    let what = "the approval of a tool";
    let mut fields = Fields::open(place, what, reader)?;
    // These expressions also have `$call`, so they are checked as a part of the generated function.
    let checked = reader.expressions.len();
    let settings = given(&mut fields, &APPROVAL_SETTINGS, reader);
    reader.expressions.truncate(checked);
    fields.finish(what, reader);
    Some(settings)
}

/// Adds the function of each agent to a `workflow` that has no problems so far.
pub(crate) fn add_functions(workflow: &mut Workflow, reader: &mut Reader) {
    if reader.has_problems() {
        return;
    }
    for agent in std::mem::take(&mut reader.agents) {
        match agent.generate(workflow, reader) {
            Ok((function, definition)) => {
                workflow.generated["use"]["functions"][&agent.function] = definition;
                workflow.components.functions.insert(agent.function, function);
            }
            Err(message) => reader.problem_at(agent.pointer, agent.position, message),
        }
    }
}

impl Agent {
    fn generate(&self, workflow: &Workflow, reader: &mut Reader) -> Result<(Task, Value), String> {
        if workflow.evaluate.mode == EvaluateMode::Loose {
            return Err("an agent needs `evaluate.mode: strict`".to_owned());
        }
        if !(1..=TOOLS_MAX).contains(&self.tools.len()) {
            return Err(format!("an agent has 1 to {TOOLS_MAX} tools; without any, use `llm.ask`"));
        }
        if let Some(name) =
            ["approval", "llm.chat", &self.function].iter().find(|name| reader.own_functions.contains(**name))
        {
            return Err(format!("an agent needs the name `{name}`; rename that function"));
        }

        let task = workflow.all_tasks().into_iter().find(|task| task.pointer == self.pointer);
        let mut schemas = self.tools.iter().map(|tool| tool.parameters(workflow)).collect::<Result<Vec<_>, _>>()?;
        let calls = program::calls(&self.tools, &mut schemas)?;
        let definition = program::function(task.map_or("agent", |task| &task.name), self, &schemas, &calls);
        Ok((self.read_function(&definition, reader)?, definition))
    }

    /// Reads `definition` as if it stood in `use.functions`.
    fn read_function(&self, definition: &Value, outer: &mut Reader) -> Result<Task, String> {
        let file = json!({ "use": { "functions": { self.function.as_str(): definition } } });
        let tree = source::parse_definition(file.to_string().as_bytes()).map_err(|error| error.message)?;
        let place = (0..3).try_fold(Place::root(&tree.root), |place, _| Some(place.members()?.pop()?.1));

        let mut reader = Reader::new();
        reader.own_functions.clone_from(&outer.own_functions);
        let function = place.and_then(|place| read_named(&self.function, &place, &mut reader));
        if let Some(problem) = reader.take_problems().into_iter().next() {
            return Err(format!("a tool of the agent is not valid: {}", problem.message));
        }

        let of_author = |pointer: &str| APPROVAL_SETTINGS.iter().any(|key| pointer.contains(&format!("/with/{key}")));
        for mut found in reader.expressions.into_iter().filter(|found| of_author(&found.pointer)) {
            found.position = self.position;
            outer.expressions.push(found);
        }
        function.ok_or_else(|| "the agent is not valid".to_owned())
    }
}

impl Tool {
    /// The schema of its arguments. By default it allows no further ones, so a model cannot send what the author did not foresee.
    fn parameters(&self, workflow: &Workflow) -> Result<Value, String> {
        let function = workflow.components.functions.get(&self.function);
        let schema = function.and_then(|function| function.input.as_ref()?.schema.as_ref());
        match schema.map(|schema| &schema.content) {
            None => Ok(json!({ "type": "object", "properties": {}, "additionalProperties": false })),
            Some(SchemaContent::Document(schema)) if schema["type"] == "object" => {
                let mut schema = schema.clone();
                let others = ["additionalProperties", "unevaluatedProperties", "allOf", "anyOf", "oneOf", "if", "$ref"];
                if schema.get("properties").is_some() && others.iter().all(|keyword| schema.get(keyword).is_none()) {
                    schema["additionalProperties"] = false.into();
                }
                Ok(schema)
            }
            Some(_) => {
                Err(format!("the tool `{}` needs an `input.schema.document` with `type: object`", self.function))
            }
        }
    }
}
