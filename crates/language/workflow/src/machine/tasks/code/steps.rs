//! Turns a request of the workflow function into an ordinary task and its input. Pure.
//!
//! The user's data is always in the input, and the definition only refers to it. So no `${ }` in it is ever evaluated.

use fleet_journal::error::ErrorObject;
use fleet_journal::without_nulls;
use fleet_semantics::Semantics;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::connected::Connected;
use crate::dsl::Workflow;
use crate::dsl::call::code::{ANY_CHILD, CodeCall, read_step};
use crate::dsl::call::state::STATE;
use crate::dsl::run::LATEST;
use crate::dsl::task::{Task, TaskKind};
use crate::dsl::tools::STANDARD_SERVERS;
use crate::machine::filter::is_pattern;
use crate::machine::retrying::FINAL_ERRORS;
use crate::source::pointer_join;

/// The longest name of a step, bytes.
const NAME_BYTES_MAX: usize = 200;
/// In the input of a sleep: the time at which it ends.
pub(super) const UNTIL: &str = "untilMs";
/// In the input of a listener that waits for a request to the job.
pub(super) const REQUESTS: &str = "requests";
/// The pause before the first retry. Each further one is twice as long.
const RETRY_DELAY: &str = "1s";

/// What a step does. `docs/internals/code.md` describes the members.
#[derive(Debug, Deserialize)]
#[serde(tag = "kind", rename_all = "camelCase", rename_all_fields = "camelCase", deny_unknown_fields)]
enum Work {
    Step {
        #[serde(default)]
        input: Value,
    },
    Call {
        tool: String,
        arguments: Map<String, Value>,
        #[serde(default)]
        secrets: Vec<Secret>,
    },
    Child {
        workflow: String,
        version: Option<String>,
        input: Value,
    },
    Detach {
        workflow: String,
        version: Option<String>,
        input: Value,
    },
    Sleep {
        duration: Option<Value>,
        until_ms: Option<u64>,
    },
    Listen {
        r#type: Types,
        #[serde(default)]
        requests: bool,
        subject: Option<String>,
        source: Option<String>,
    },
    Emit {
        r#type: String,
        subject: Option<String>,
        source: Option<String>,
        data: Option<Value>,
    },
    Approve(Map<String, Value>),
}

/// The types for which a step listens. With a list, its result says which one has come.
#[derive(Debug, Deserialize)]
#[serde(untagged, expecting = "`type` must be a text or a list of texts")]
enum Types {
    One(String),
    Several(Vec<String>),
}

/// A place in the arguments of a tool where the robot inserts a secret.
#[derive(Debug, Deserialize)]
struct Secret {
    pointer: String,
    keys: Vec<String>,
}

/// A task with this `name` and `pointer` that only raises `error`, and its input.
pub(super) fn failing(name: &str, pointer: String, error: &ErrorObject) -> Result<(Task, Value), String> {
    let raised =
        json!({ "type": error.type_uri, "status": error.status, "title": error.title, "detail": "${ .error }" });
    let mut task = read_step(name, &json!({ "raise": { "error": raised } }), &[])?;
    task.pointer = pointer;
    Ok((task, json!({ "error": error.detail })))
}

/// What the requests of a job may refer to.
pub(super) struct Scope<'a> {
    pub(super) workflow: &'a Workflow,
    pub(super) call: &'a CodeCall,
    pub(super) now_ms: u64,
}

impl Scope<'_> {
    /// The task with this `name` and `pointer` for `request`, and its input. A step with retries is inside a `try`.
    pub(super) fn task(
        &self,
        name: &str,
        pointer: String,
        mut request: Map<String, Value>,
    ) -> Result<(Task, Value), String> {
        if name.trim().is_empty() || name.len() > NAME_BYTES_MAX || name.contains(char::is_control) {
            return Err(format!("its name must have 1 to {NAME_BYTES_MAX} bytes, and no control characters"));
        }
        let [_, _, _, timeout, once, retries, retry_delay] =
            ["name", "at", "digest", "timeout", "once", "retries", "retryDelay"]
                .map(|member| request.shift_remove(member).filter(|value| !value.is_null()));
        let (mut definition, input) =
            self.body(Work::deserialize(Value::Object(request)).map_err(|error| error.to_string())?)?;
        let may_repeat = once == Some(Value::Bool(false)) && Semantics::of(self.workflow.interpreter).once_means_once;
        let is_unsafe = definition["metadata"]["fleet"]["onLost"] == "fail" && !may_repeat;
        let is_once = once == Some(Value::Bool(true)) || is_unsafe;
        if is_once || may_repeat {
            definition["metadata"] = json!({ "fleet": { "onLost": if is_once { "fail" } else { "retry" } } });
        }
        match timeout.map(duration).transpose()? {
            // The robot measures the time of a function, because the start of its process must not count.
            Some(limit) if definition["call"] == "step" => definition["limit"] = limit,
            Some(after) => definition["timeout"] = json!({ "after": after }),
            None => {}
        }
        if let Some(retries) = retries.filter(|retries| *retries != 0) {
            definition =
                with_retries(definition, retries, duration(retry_delay.unwrap_or(json!(RETRY_DELAY)))?, is_once);
        }
        let mut task = read_step(name, &definition, &self.workflow.document.fleet.tools)?;
        task.pointer.clone_from(&pointer);
        if let TaskKind::Try(trial) = &mut task.kind {
            (task.name, task.pointer) = (format!("{name} (retries)"), format!("{pointer}/retries"));
            if let Some((_, step)) = trial.tasks.first_mut() {
                (step.name, step.pointer) = (name.to_owned(), pointer);
            }
        }
        Ok((task, input))
    }

    /// The definition and the input of the task that does `work`.
    fn body(&self, work: Work) -> Result<(Value, Value), String> {
        Ok(match work {
            Work::Step { input } => (json!({ "call": "step" }), input),
            Work::Call { tool, arguments, secrets } => self.tool_call(&tool, Value::Object(arguments), &secrets)?,
            Work::Child { workflow, version, input } => {
                (self.child(&workflow, version.as_deref().unwrap_or(LATEST))?, input)
            }
            Work::Detach { workflow, version, input } => {
                let mut definition = self.child(&workflow, version.as_deref().unwrap_or(LATEST))?;
                definition["run"]["await"] = json!(false);
                (definition, input)
            }
            Work::Sleep { until_ms: Some(until_ms), .. } => {
                let length = duration(json!(until_ms.saturating_sub(self.now_ms)))?;
                (json!({ "wait": length, "output": { "as": "null" } }), json!({ UNTIL: until_ms }))
            }
            Work::Sleep { duration: length, .. } => {
                (json!({ "wait": duration(length.unwrap_or_default())? }), Value::Null)
            }
            Work::Listen { r#type: types, requests: true, .. } => receive(&types)?,
            Work::Listen { r#type: types, subject, source, .. } => listen(&types, subject, source)?,
            Work::Emit { r#type: name, subject, source, data } => {
                let document = &self.workflow.document;
                let source = source.unwrap_or_else(|| format!("/workflows/{}/{}", document.namespace, document.name));
                let input = without_nulls(json!({ "type": name, "subject": subject, "source": source, "data": data }));
                (
                    json!({ "emit": { "event": { "with": references(&input, "$input") } }, "output": { "as": "null" } }),
                    input,
                )
            }
            Work::Approve(question) => approval(without_nulls(Value::Object(question)))?,
        })
    }

    fn child(&self, workflow: &str, version: &str) -> Result<Value, String> {
        let (namespace, name) = workflow.split_once('/').ok_or(format!("`{workflow}` is not NAMESPACE/NAME"))?;
        let named = if version == LATEST { workflow.to_owned() } else { format!("{workflow}:{version}") };
        // The site has checked the rights for the declared ones.
        if !self.call.children.iter().any(|declared| declared == ANY_CHILD || *declared == named) {
            return Err(undeclared_child(&named, &self.call.children));
        }
        Ok(json!({ "run": { "workflow": { "namespace": namespace, "name": name, "version": version } } }))
    }

    /// Refuses a `tool` whose server the workflow does not declare.
    fn check_server(&self, tool: &str) -> Result<(), String> {
        if tool == "http" {
            return Err(
                "`http` is not the name of a tool; give the call a `connection`, or send the request in a step"
                    .to_owned(),
            );
        }
        let server = tool.split_once('.').filter(|(_, name)| !name.is_empty() && !name.contains(['@', ':']));
        let (server, _) = server.ok_or(format!("`{tool}` is not the name of a tool, such as `pdf.text`"))?;
        // Placement and policies rely on the declared needs.
        let is_declared = self.workflow.document.fleet.tools.iter().any(|declared| declared.name == server);
        if !is_declared && !self.call.tools.iter().any(|name| name == server) {
            let setting =
                if server == STATE || STANDARD_SERVERS.contains(&server) { "tools" } else { "settings.tools" };
            return Err(format!("the workflow does not declare the tool server `{server}`; add it to its `{setting}`"));
        }
        Ok(())
    }

    fn tool_call(&self, tool: &str, arguments: Value, secrets: &[Secret]) -> Result<(Value, Value), String> {
        let connected = Connected::of(self.workflow, tool, &arguments)?;
        if connected.as_ref().is_none_or(Connected::needs_server) {
            self.check_server(tool)?;
        }
        for secret in secrets {
            let name = secret.keys.first().map_or("", String::as_str);
            if !self.workflow.components.secrets.iter().any(|declared| declared == name) {
                return Err(format!("the workflow does not declare the secret `{name}`; add it to its `secrets`"));
            } else if secret.pointer.is_empty() || arguments.pointer(&secret.pointer).is_none() {
                return Err(format!("the arguments have no place for the secret `{name}`"));
            }
        }

        let mut definition = json!({ "call": tool, "with": with_secrets(&arguments, "$input", "", secrets) });
        let Some(connected) = connected else { return Ok((definition, arguments)) };
        for (key, value) in arguments.as_object().into_iter().flatten() {
            if connected.words().contains(&key.as_str()) {
                definition["with"][key] = value.clone();
            } else if connected.objects().contains(&key.as_str()) && value.is_object() {
                definition["with"][key] = with_secrets(value, &format!("$input.{key}"), &format!("/{key}"), secrets);
            }
        }
        if connected.is_unsafe() {
            definition["metadata"] = json!({ "fleet": { "onLost": "fail" } });
        }
        Ok((definition, arguments))
    }
}

/// Why the child `named` is refused. The `declared` ones may have it with another version.
fn undeclared_child(named: &str, declared: &[String]) -> String {
    let Some(other) = declared.iter().find(|other| other.split(':').next() == named.split(':').next()) else {
        return format!("the workflow does not declare the child `{named}`; add it to its `children`");
    };

    let advice = match other.split_once(':') {
        Some((_, version)) => format!("set `version` to `{version}` in the call"),
        None => "call it by its name without a version".to_owned(),
    };
    format!("the workflow declares the child as `{other}`; {advice}, or add `{named}` to its `children`")
}

/// `definition` inside a `try` that repeats it. It does not repeat what is certain to fail, or what was lost.
fn with_retries(definition: Value, retries: Value, delay: Value, is_once: bool) -> Value {
    let slugs = FINAL_ERRORS.into_iter().chain(["lost"]).chain(is_once.then_some("timeout"));
    let types: Vec<String> = slugs.map(|slug| format!("$error.type == \"{}{slug}\"", ErrorObject::TYPE_BASE)).collect();
    let retry =
        json!({ "delay": delay, "backoff": { "exponential": {} }, "limit": { "attempt": { "count": retries } } });
    json!({ "try": [{ "step": definition }], "catch": { "exceptWhen": types.join(" or "), "retry": retry } })
}

fn listen(types: &Types, subject: Option<String>, source: Option<String>) -> Result<(Value, Value), String> {
    let names = match types {
        Types::One(name) => json!(name),
        Types::Several(names) if names.is_empty() => return Err("the list of types is empty".to_owned()),
        Types::Several(names) => json!(names),
    };
    let input = without_nulls(json!({ "type": names, "subject": subject, "source": source }));

    let filter = |name: &str, reference: String| {
        let mut filter = references(&input, "$input");
        // A literal type wakes the job only for these events.
        filter["type"] = if name.contains("${") || is_pattern(name) { json!(reference) } else { json!(name) };
        json!({ "with": filter })
    };
    let definition = match types {
        Types::One(name) => {
            let one = filter(name, r#"${ $input["type"] }"#.to_owned());
            json!({ "listen": { "to": { "one": one } }, "output": { "as": ".[0]" } })
        }
        Types::Several(names) => {
            let own = |(index, name): (usize, &String)| filter(name, format!("${{ $input.type[{index}] }}"));
            let any: Value = names.iter().enumerate().map(own).collect();
            let event = ".[0] | {type, subject, source, data: (if has(\"data\") then .data else .data_base64 end)}";
            json!({ "listen": { "to": { "any": any }, "read": "envelope" }, "output": { "as": event } })
        }
    };
    Ok((definition, input))
}

fn receive(types: &Types) -> Result<(Value, Value), String> {
    let (mut definition, mut input) = listen(types, None, None)?;
    definition["listen"]["read"] = json!("envelope");
    definition["output"] = json!({ "as": ".[0] | {id, type, data}" });
    input[REQUESTS] = json!(true);
    Ok((definition, input))
}

fn approval(question: Value) -> Result<(Value, Value), String> {
    let level = |level: &Value, data: &str| -> Result<Value, String> {
        let mut fields = references(level, data);
        for name in ["within", "remind"] {
            if let Some(length) = level.get(name) {
                fields[name] = duration(length.clone())?;
            }
        }
        Ok(fields)
    };
    let mut with = level(&question, "$input")?;
    if let Some(levels) = question["escalate"].as_array() {
        let levels = levels.iter().enumerate().map(|(index, own)| level(own, &format!("$input.escalate[{index}]")));
        with["escalate"] = levels.collect::<Result<_, _>>()?;
    }
    let output = if question.get("form").is_some() { "." } else { "null" };
    Ok((json!({ "call": "approval", "with": with, "output": { "as": output } }), question))
}

/// A duration of the DSL: a text, or milliseconds.
fn duration(length: Value) -> Result<Value, String> {
    match &length {
        Value::Number(number) if number.is_u64() => Ok(json!({ "milliseconds": number })),
        Value::String(text) if !text.contains("${") => Ok(length),
        _ => Err(format!("{length} is not a duration, such as `30s`")),
    }
}

/// An object that refers to each member of `object`, which is the value of the expression `data`.
fn references(object: &Value, data: &str) -> Value {
    with_secrets(object, data, "", &[])
}

/// The same for a `value` at `pointer` that may have `secrets` inside.
fn with_secrets(value: &Value, data: &str, pointer: &str, secrets: &[Secret]) -> Value {
    let part = |value: &Value, index: String, key: &str| {
        let (data, pointer) = (format!("{data}[{index}]"), pointer_join(pointer, key));
        let is_inside =
            |secret: &Secret| secret.pointer.strip_prefix(&pointer).is_some_and(|rest| rest.starts_with('/'));
        match secrets.iter().find(|secret| secret.pointer == pointer) {
            Some(secret) => {
                let keys: Vec<String> = secret.keys.iter().map(|key| format!("[{}]", json!(key))).collect();
                json!(format!("${{ $secrets{} }}", keys.concat()))
            }
            None if secrets.iter().any(is_inside) => with_secrets(value, &data, &pointer, secrets),
            None => json!(format!("${{ {data} }}")),
        }
    };
    match value {
        Value::Object(members) => Value::Object(
            members.iter().map(|(key, value)| (key.clone(), part(value, json!(key).to_string(), key))).collect(),
        ),
        Value::Array(items) => {
            items.iter().enumerate().map(|(index, item)| part(item, index.to_string(), &index.to_string())).collect()
        }
        _ => json!({}),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn child_with_another_version_is_told_the_declared_one() {
        let declared = ["t/pinned:1.0.0".to_owned(), "t/latest".to_owned()];
        assert!(undeclared_child("t/pinned", &declared).contains("set `version` to `1.0.0`"));
        assert!(undeclared_child("t/latest:1.0.0", &declared).contains("without a version"));
        assert!(undeclared_child("t/pin", &declared).contains("does not declare"));
    }
}
