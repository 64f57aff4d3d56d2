//! Reads everything of a file except its graph: metadata, settings, variables, and the ports of a subflow.

use fleet_workflow::source::{Content, Node};
use serde_json::{Map, Value, json};

use super::expr::Expr;
use super::graph::Graph;
use super::ignored;
use super::read::text;
use super::report::{Place, Report};
use super::source::Source;

const NAME_CHARACTERS_MAX: usize = 255;

/// The members of a file that Fleet reads, or that only describe or draw it.
const FILE_KEYS: &str = "metadata nodes connections variables settings inputs outputs parameters id name description \
    version schema_version $schema_version $schema author category tags created_at modified_at updated_at frames bounds";

/// The same for a project template. Its credentials only declare the names that its nodes use.
const TEMPLATE_KEYS: &str = "base_workflow default_variables default_settings default_credentials id name description \
    version $schema_version author category tags icon color difficulty estimated_nodes is_builtin is_public created_at \
    modified_at";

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
    pub(super) fn read(source: &Source<'_>, report: &mut Report) -> Self {
        let (mut settings, root) = (Self::default(), source.workflow);
        let [metadata, variables, options] =
            ["metadata", "variables", "settings"].map(|key| section(root, &source.place, key, report));
        match source.template {
            Some(template) => settings.read_template(template, report),
            None => settings.describe(root, metadata, report),
        }
        ignored::report_members(root, FILE_KEYS, "the file", &source.place, report);
        if let Some((Value::Object(variables), place)) = variables.map(|(node, place)| (node.to_value(), place)) {
            for (name, definition) in &variables {
                settings.declare(name, definition);
                if settings.variables.get(name).is_some_and(|value| !is_empty(value)) {
                    settings.inputs.retain(|input| input.name != *name);
                }
                let readonly = (definition["readonly"] == true).then_some("readonly");
                ignored::report_names(readonly.into_iter(), &format!("variable `{name}`"), &place, report);
            }
        }
        if let Some((options, place)) = options {
            ignored::report_members(options, "stop_on_error timeout retry_count", "`settings`", &place, report);
            settings.configure(options, "timeout", &place, report);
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

    /// Reads the name and the defaults of a template. The variables and settings of its workflow replace those defaults.
    fn read_template(&mut self, template: &Node, report: &mut Report) {
        let (root, find) = (Place::root(template), |key| text(template, &[key]).map(str::to_owned));
        (self.title, self.summary, self.version) = (find("name"), find("description"), find("version"));
        self.name = self.title.clone().or_else(|| find("id")).unwrap_or_default();
        ignored::report_members(template, TEMPLATE_KEYS, "the template", &root, report);
        if let Some((options, place)) = section(template, &root, "default_settings", report) {
            let browser = if text(options, &["default_browser"]) == Some("chromium") { "default_browser" } else { "" };
            let known = format!("stop_on_error timeout_seconds retry_count {browser}");
            ignored::report_members(options, &known, "`default_settings`", &place, report);
            self.configure(options, "timeout_seconds", &place, report);
        }
        let Some(list) = template.get("default_variables").filter(|list| list.content != Content::Null) else { return };
        let variables = list.to_value();
        let named =
            variables.as_array().and_then(|all| all.iter().map(port).collect::<Option<Vec<_>>>().zip(Some(all)));
        let Some((inputs, variables)) = named else {
            let message = "`default_variables` must be an array of objects with a `name`";
            return report.error(&root.child("default_variables", list), "INVALID_TYPE", message);
        };
        for (input, variable) in inputs.into_iter().zip(variables) {
            let default = variable.get("default_value").cloned().unwrap_or_else(|| "".into());
            // An empty default asks the user of the template for a value.
            let is_required = variable["required"] == true && is_empty(&default);
            self.declare(&input.name, &json!({"type": variable["data_type"], "default_value": default}));
            self.inputs.push(Port { is_required, ..input });
        }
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

    fn configure(&mut self, options: &Node, timeout_key: &str, place: &Place, report: &mut Report) {
        let mut read = |key: &str, expected: &str, convert: fn(Expr) -> Expr| {
            let node = options.get(key).filter(|node| node.content != Content::Null)?;
            let value = convert(node.to_value().into()).constant().cloned();
            let value = value.filter(|value| value.as_f64().is_none_or(|number| number >= 0.0));
            if value.is_none() {
                report.error(&place.child(key, node), "INVALID_TYPE", format!("`{key}` must be {expected}"));
            }
            value
        };
        if let Some(stops) = read("stop_on_error", "true or false", Expr::flag) {
            self.ignores_errors = stops == false;
        }
        if let Some(timeout) = read(timeout_key, "a number of seconds", Expr::number) {
            self.timeout_seconds = timeout.as_f64().filter(|seconds| *seconds > 0.0);
        }
        if let Some(count) = read("retry_count", "a whole number of at least 0", Expr::integer) {
            self.retry_count = count.as_u64().unwrap_or(0);
        }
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

fn is_empty(default: &Value) -> bool {
    default.is_null() || default == ""
}

/// A member that must be an object if it has a value.
fn section<'a>(parent: &'a Node, place: &Place, key: &str, report: &mut Report) -> Option<(&'a Node, Place)> {
    let node = parent.get(key).filter(|node| node.content != Content::Null)?;
    let place = place.child(key, node);
    if let Content::Object(_) = node.content {
        return Some((node, place));
    }
    report.error(&place, "INVALID_TYPE", format!("`{key}` must be an object, not {}", node.kind()));
    None
}

/// `None` for a control port.
fn port(definition: &Value) -> Option<Port> {
    let text = |key: &str| definition[key].as_str().filter(|text| !text.is_empty()).map(str::to_owned);
    let name = text("name").filter(|name| !name.starts_with("exec_") && definition["data_type"] != "EXEC")?;
    let inner = text("internal_node_id").zip(text("internal_port_name").or_else(|| text("internal_property_name")));
    Some(Port { name, is_required: definition["required"] == true && definition["default_value"].is_null(), inner })
}
