//! Writes the parts of the workflow around its tasks: name, variables, secrets and output.

use serde_json::{Value, json};

use super::plan::Plan;
use super::prelude::expression;
use super::settings::Settings;
use super::task;
use crate::jq;

/// The namespace of all converted workflows, in which they also find their subflows.
pub(super) const NAMESPACE: &str = "casare";

/// The place where the functions for local times find the robot's time zone.
const ZONE: &str = "$context.zone";

/// The name of a workflow: at most 63 lower-case letters, digits and hyphens.
pub(super) fn workflow_name(text: &str) -> String {
    let words = text.split(|character: char| !character.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let name = words.collect::<Vec<_>>().join("-").to_ascii_lowercase();
    // Without the other letters, different names would become the same.
    if text.contains(|character: char| character.is_alphanumeric() && !character.is_ascii()) {
        let digest = fleet_core::Digest::of(text.to_lowercase().as_bytes()).to_string();
        let start = Some(fleet_core::text::cut(&name, 54).trim_end_matches('-')).filter(|start| !start.is_empty());
        format!("{}-{}", start.unwrap_or("workflow"), &digest[..8])
    } else if name.is_empty() {
        "workflow".to_owned()
    } else {
        fleet_core::text::cut(&name, 63).trim_end_matches('-').to_owned()
    }
}

pub(super) fn write(settings: &Settings, plan: &Plan, mut tasks: Vec<Value>) -> Value {
    let name = workflow_name(&settings.name);
    let mut document = json!({"dsl": "1.0.3", "namespace": NAMESPACE, "name": name, "version": version(settings)});
    for (key, text) in [("title", &settings.title), ("summary", &settings.summary)] {
        if let Some(text) = text {
            document[key] = text.as_str().into();
        }
    }
    document["metadata"] = crate::repeating_metadata();
    if plan.needs_windows {
        document["metadata"]["fleet"]["platform"] = "windows".into();
    }
    let mut workflow = json!({"document": document});
    let required: Vec<&String> =
        settings.inputs.iter().filter(|input| input.is_required).map(|input| &input.name).collect();
    if !required.is_empty() {
        workflow["input"] = json!({"schema": {"document": {"type": "object", "required": required}}});
    }
    if !plan.secrets.is_empty() {
        workflow["use"] = json!({"secrets": plan.secrets});
    }
    let defaults = match settings.variables.is_empty() {
        true => json!("${ {} }"),
        false => settings.variables.iter().map(|(name, value)| (name.clone(), jq::constant(value))).collect(),
    };
    // `IN` also makes the workflow require interpreter version 6, whose loops and errors the tasks rely on.
    let export = json!({"as": r#"${ {vars: (. + ($input | if type | IN("object") then . else {} end))} }"#});
    tasks.insert(0, json!({"_variables": {"set": defaults, "export": export}}));
    let output = json!({"as": expression(&output(settings, plan))});
    if tasks.iter().chain([&output]).any(|part| part.to_string().contains(ZONE)) {
        let export = json!({"as": "${ $context + {zone: .offsets} }"});
        tasks.insert(1, json!({"_zone": {"call": "files.timeZone", "export": export}}));
    }
    workflow["do"] = tasks.into();
    workflow["output"] = output;
    workflow
}

/// The file's version with three numbers, or else 1.0.0.
fn version(settings: &Settings) -> String {
    let numbers = settings.version.as_deref().unwrap_or_default().split('.').map(|part| part.parse::<u32>().ok());
    match numbers.collect::<Option<Vec<_>>>().as_deref() {
        Some([major]) => format!("{major}.0.0"),
        Some([major, minor]) => format!("{major}.{minor}.0"),
        Some([major, minor, patch]) => format!("{major}.{minor}.{patch}"),
        _ => "1.0.0".to_owned(),
    }
}

/// The outputs of a subflow, or else the variables without internal and sensitive ones.
fn output(settings: &Settings, plan: &Plan) -> String {
    if !plan.outputs.is_empty() {
        return task::object(plan.outputs.iter().map(|(name, value)| (name.as_str(), value)));
    }
    let hidden: String = settings.sensitive.iter().map(|name| format!(" or . == {}", jq::string(name))).collect();
    format!("$context.vars | with_entries(select(.key | startswith(\"_\"){hidden} | not))")
}
