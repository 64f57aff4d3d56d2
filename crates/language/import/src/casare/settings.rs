//! Reads everything of a file except its graph: metadata, settings, variables, and the ports of a subflow.

use fleet_workflow::source::{Content, Node};
use serde_json::{Map, Value, json};

use super::expr::Expr;
use super::graph::Graph;
use super::ignored;
use super::read::text;
use super::report::{Place, Report};

const NAME_CHARACTERS_MAX: usize = 255;

/// The members of a file that Fleet reads, or that only describe or draw it.
const FILE_KEYS: &str = "metadata nodes connections variables settings inputs outputs parameters id name description \
    version schema_version $schema_version $schema author category tags created_at modified_at updated_at frames bounds";

/// An input or output of a subflow.
#[derive(Debug)]
pub(super) struct Port {
    pub(super) name: String,
    pub(super) is_required: bool,
    /// The node and its port inside the subflow.
    pub(super) inner: Option<(String, String)>,
}

#[derive(Debug, Default)]
pub(super) struct Settings {
    /// The text from which the workflow's name is derived.
    pub(super) name: String,
    pub(super) title: Option<String>,
    pub(super) summary: Option<String>,
    pub(super) version: Option<String>,
    pub(super) ignores_errors: bool,
    /// The time limit of each node that has none of its own.
    pub(super) timeout_seconds: Option<f64>,
    pub(super) retry_count: u64,
    /// The variables with their default values.
    pub(super) variables: Map<String, Value>,
    pub(super) sensitive: Vec<String>,
    pub(super) inputs: Vec<Port>,
    pub(super) outputs: Vec<Port>,
}

impl Settings {
    pub(super) fn read(root: &Node, report: &mut Report) -> Self {
        let mut settings = Self::default();
        let mut section = |key: &str| {
            let node = root.get(key).filter(|node| node.content != Content::Null)?;
            let place = Place::root(root).child(key, node);
            if let Content::Object(_) = node.content {
                return Some((node, place));
            }
            report.error(&place, "INVALID_TYPE", format!("`{key}` must be an object, not {}", node.kind()));
            None
        };
        let (metadata, variables, options) = (section("metadata"), section("variables"), section("settings"));
        settings.describe(root, metadata, report);
        ignored::report_members(root, FILE_KEYS, "the file", &Place::root(root), report);
        if let Some((Value::Object(variables), place)) = variables.map(|(node, place)| (node.to_value(), place)) {
            for (name, definition) in &variables {
                settings.declare(name, definition);
                let readonly = (definition["readonly"] == true).then_some("readonly");
                ignored::report_names(readonly.into_iter(), &format!("variable `{name}`"), &place, report);
            }
        }
        if let Some((options, place)) = options {
            settings.configure(options, &place, report);
        }
        let list = |key: &str| root.get(key).and_then(|list| list.to_value().as_array().cloned()).unwrap_or_default();
        for input in list("inputs").iter().chain(&list("parameters")) {
            let Some(port) = port(input) else { continue };
            if !input["default_value"].is_null() {
                settings.declare(&port.name, input);
            }
            settings.inputs.push(port);
        }
        settings.outputs = list("outputs").iter().filter_map(port).collect();
        settings
    }

    fn describe(&mut self, root: &Node, metadata: Option<(&Node, Place)>, report: &mut Report) {
        let (metadata, place) = metadata.unwrap_or((root, Place::root(root)));
        let find = |keys: &[&str]| text(metadata, keys).or_else(|| text(root, keys)).map(str::to_owned);
        (self.title, self.summary, self.version) = (find(&["name"]), find(&["description"]), find(&["version"]));
        // Callers know a subflow by its id.
        self.name = text(root, &["id"]).or(self.title.as_deref()).unwrap_or_default().to_owned();
        match &self.title {
            None => report.warn(&place, "MISSING_NAME", "the workflow has no name"),
            Some(name) if name.chars().count() > NAME_CHARACTERS_MAX => {
                report.warn(
                    &place,
                    "NAME_TOO_LONG",
                    format!("the name has more than {NAME_CHARACTERS_MAX} characters"),
                );
            }
            Some(_) => {}
        }
        let version = find(&["schema_version", "$schema_version"]);
        if let Some(version) = version.filter(|version| version.split('.').next() != Some("1")) {
            report.warn(&place, "SCHEMA_VERSION_MISMATCH", format!("the file has version {version}; Fleet reads 1.x"));
        }
    }

    fn declare(&mut self, name: &str, definition: &Value) {
        let kind = definition["type"].as_str().unwrap_or_default();
        let is_known = ["String", "Integer", "Float", "Boolean", "List", "Dict", "DataTable"].contains(&kind);
        let value = match definition.get("default_value") {
            Some(value) => value,
            None if is_known => definition.get("value").or(definition.get("default")).unwrap_or(&Value::Null),
            None => definition,
        };
        // The editor stores some defaults as text.
        let typed = match (kind, Expr::from(value.clone())) {
            ("Integer" | "Float", value) => value.number(),
            ("Boolean", value) => value.flag(),
            ("List" | "DataTable", value) => value.list(),
            ("Dict", value) => value.dict(),
            (_, value) => value,
        };
        self.variables.insert(name.to_owned(), typed.constant().unwrap_or(value).clone());
        if definition["sensitive"] == true {
            self.sensitive.push(name.to_owned());
        }
    }

    fn configure(&mut self, options: &Node, place: &Place, report: &mut Report) {
        ignored::report_members(options, "stop_on_error timeout retry_count", "`settings`", place, report);
        let mut read = |key: &str, expected: &str, convert: fn(Expr) -> Expr| {
            let node = options.get(key).filter(|node| node.content != Content::Null)?;
            let value = convert(node.to_value().into()).constant().cloned();
            let value = value.filter(|value| value.as_f64().is_none_or(|number| number >= 0.0));
            if value.is_none() {
                report.error(&place.child(key, node), "INVALID_TYPE", format!("`{key}` must be {expected}"));
            }
            value
        };
        self.ignores_errors = read("stop_on_error", "true or false", Expr::flag) == Some(json!(false));
        let timeout = read("timeout", "a number of seconds", Expr::number);
        self.timeout_seconds = timeout.and_then(|value| value.as_f64()).filter(|seconds| *seconds > 0.0);
        let count = read("retry_count", "a whole number of at least 0", Expr::integer);
        self.retry_count = count.and_then(|value| value.as_u64()).unwrap_or(0);
    }

    /// Lets the nodes of a subflow read its inputs.
    pub(super) fn connect_inputs(&self, graph: &mut Graph) {
        for input in &self.inputs {
            if let Some((id, port)) = &input.inner
                && let Some(index) = graph.by_id.get(id)
            {
                graph.vertices[*index].parameters.set(port.clone(), format!("{{{{{}}}}}", input.name).into());
            }
        }
    }
}

/// `None` for a control port.
fn port(definition: &Value) -> Option<Port> {
    let text = |key: &str| definition[key].as_str().filter(|text| !text.is_empty()).map(str::to_owned);
    let name = text("name").filter(|name| !name.starts_with("exec_") && definition["data_type"] != "EXEC")?;
    let inner = text("internal_node_id").zip(text("internal_port_name").or_else(|| text("internal_property_name")));
    Some(Port { name, is_required: definition["required"] == true && definition["default_value"].is_null(), inner })
}
