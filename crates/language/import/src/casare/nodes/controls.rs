//! Nodes for the elements of Windows programs: calls of the desktop tools for controls, through UI Automation.
//!
//! CasareRPA passes live elements between nodes. Here the port `element` has `windowId` and `selector`, and each node
//! finds the control again, so a resumed job needs no handle.

use fleet_workflow::expr::{Program, Val};
use serde_json::{Value, json};

use super::tool::Tool;
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};
use crate::casare::{data, prelude};

pub(super) const TYPES: &[NodeType] = &[
    ("FindElementNode", find),
    ("DesktopWaitForElementNode", wait),
    ("VerifyElementExistsNode", exists),
    ("DesktopClickElementNode", click),
    ("DesktopTypeTextNode", type_text),
    ("GetElementTextNode", read_text),
    ("GetElementPropertyNode", read_property),
    ("VerifyElementPropertyNode", verify_property),
    ("SelectFromDropdownNode", select_option),
    ("SelectTabNode", select_tab),
    ("CheckCheckboxNode", |node| check(node, node.flag("check", true))),
    ("SelectRadioButtonNode", |node| check(node, true.into())),
];

const TIMEOUT_SECONDS: u32 = 5;
const ELEMENT_PORT: (&str, &str) = ("element", "found_uia_element");

/// The names of a property in lower case, and its value for a control of the tools.
const PROPERTIES: [(&str, &str); 6] = [
    ("name text", ".name"),
    ("automationid automation_id", ".id"),
    ("classname class", ".class"),
    ("controltypename", r#".type | (.[:1] | ascii_upcase) + .[1:] + "Control""#),
    ("isenabled enabled", ".enabled"),
    ("ispassword", ".password"),
];

/// The control of a node.
struct Target<'a> {
    node: &'a Node<'a>,
    /// `None`: the job's current window.
    window_id: Option<Expr>,
    selector: Expr,
}

impl<'a> Target<'a> {
    /// The element at the port `port`, or else the match of `selector` in `window`.
    fn at(node: &'a Node<'a>, port: &str) -> Result<Self, String> {
        if let Some(element) = node.given(port) {
            let window_id = Some(element.pipe("as_uia_element | .windowId"));
            return Ok(Self { node, window_id, selector: element.pipe("as_uia_element | .selector") });
        }
        if !node.vertex.parameters.has("window") {
            return Err(format!("connect `{port}`, or give `window` and `selector`"));
        }
        Self::searched(node)
    }

    /// The match of `selector`.
    fn searched(node: &'a Node<'a>) -> Result<Self, String> {
        let selector = selector(node)?;
        let Some(window) = node.given("window") else {
            node.warn("it searches only the window that the job has used last; connect `window` to choose another");
            return Ok(Self { node, window_id: None, selector });
        };

        let selector = window.pipe(format!("uia_selector_inside({selector})"));
        Ok(Self { node, window_id: Some(window.pipe("uia_window_id")), selector })
    }

    /// A call that waits for the node's `timeout`.
    fn call(&self, tool: &'static str) -> Tool<'a> {
        self.call_within(tool, self.node.number("timeout", TIMEOUT_SECONDS))
    }

    fn call_within(&self, tool: &'static str, seconds: Expr) -> Tool<'a> {
        let tool = Tool::new(self.node, tool).set("api", "uia").maybe("windowId", self.window_id.clone());
        tool.set("selector", self.selector.clone()).set("timeoutSeconds", seconds)
    }

    /// A search whose result may be empty. A wait also times out if the window cannot be read, so a list decides.
    fn search(&self, seconds: Expr) -> Step {
        let list = self.call_within("desktop.findControls", TIMEOUT_SECONDS.into()).task();
        if seconds.constant().and_then(Value::as_f64) == Some(0.0) {
            return Step::task(list);
        }

        let wait = self.call_within("desktop.waitForControl", seconds).task();
        let catch = json!({"errors": {"with": {"status": 408}}, "do": [{"list": list}]});
        Step::task(json!({"try": [{"wait": wait}], "catch": catch}))
    }
}

/// The node's `selector` for the tools.
fn selector(node: &Node<'_>) -> Result<Expr, String> {
    translated(&node.json("selector").ok_or("`selector` is missing")?, "uia_selector")
}

/// The result of a jq `function` for a selector. A constant one is translated and checked before the job runs.
pub(super) fn translated(written: &Expr, function: &str) -> Result<Expr, String> {
    let translated = written.pipe(function);
    if written.constant().is_none() {
        return Ok(translated);
    }

    let program = format!("try ({translated} | {{selector: .}}) catch {{error: .}} | tojson");
    let program = prelude::definitions(&program) + &program;
    let outcome = Program::compile(&program, &[])?.evaluate(&Val::Null, &|_| Val::Null, 0)?;
    let outcome: Value =
        serde_json::from_str(outcome.as_text().unwrap_or_default()).map_err(|error| error.to_string())?;
    match outcome["error"].as_str() {
        Some(error) => Err(error.to_owned()),
        None => Ok(outcome["selector"].clone().into()),
    }
}

fn find(node: &Node<'_>) -> Outcome {
    node.required("window")?;
    let target = Target::searched(node)?;
    let step = match node.is_set("throw_on_not_found", true)? {
        true => Step::task(target.call("desktop.waitForControl").task()),
        false => target.search(node.number("timeout", TIMEOUT_SECONDS)),
    };
    Ok(step.ports(&[ELEMENT_PORT, ("found", "found_uia_element != null")]))
}

/// CasareRPA searches all windows, so a search in the last one could wrongly find nothing.
fn exists(node: &Node<'_>) -> Outcome {
    node.required("window").map_err(|error| {
        format!(
            r#"{error}; add `"window": "{{{{NODE.window}}}}"` to its `config`, with the node that finds the window"#
        )
    })?;
    let step = Target::searched(node)?.search(node.number("timeout", 0));
    Ok(step.ports(&[ELEMENT_PORT, ("exists", "found_uia_element != null")]))
}

fn wait(node: &Node<'_>) -> Outcome {
    let state = match node.choice("state", "visible")?.as_str() {
        "visible" => "visible",
        "enabled" => "enabled",
        "hidden" => "gone",
        other => return Err(format!("`state` must be visible, enabled or hidden, not `{other}`")),
    };
    let tool = Target::searched(node)?.call_within("desktop.waitForControl", node.number("timeout", 10));
    Ok(Step::task(tool.set("state", state).task()).ports(&[ELEMENT_PORT]))
}

fn click(node: &Node<'_>) -> Outcome {
    for name in ["x_offset", "y_offset"] {
        if node.integer(name, 0) != 0.into() {
            return Err(format!("`{name}` is not supported; Fleet clicks the center, so use `MouseClick`"));
        }
    }
    Ok(Step::task(Target::at(node, "element")?.call("desktop.clickControl").task()))
}

/// CasareRPA sets the value of a field, and so replaces its text also without `clear_first`.
fn type_text(node: &Node<'_>) -> Outcome {
    node.accept("clear_first");
    let tool = Target::at(node, "element")?.call("desktop.typeInControl").set("text", node.filled("text")?);
    Ok(Step::task(tool.pass("verify", "verify", Expr::flag).task()))
}

fn read_text(node: &Node<'_>) -> Outcome {
    let step = Step::task(Target::at(node, "element")?.call("desktop.readControl").task());
    let step = step.output(r#"{element: found_uia_element, text: (.text // error("a password cannot be read"))}"#);
    Ok(step.members("element text").store(node.name("variable_name"), "text"))
}

/// The call that finds the node's control, and the jq program for its property in the result.
fn property(node: &Node<'_>) -> Result<(Step, String), String> {
    let name = node.choice("property_name", "Name")?;
    let known = PROPERTIES.iter().find(|(names, _)| names.split(' ').any(|own| own == name));
    let (_, program) = known.ok_or_else(|| {
        format!("`property_name` must be Name, AutomationId, ClassName, ControlTypeName, IsEnabled or IsPassword, not `{name}`")
    })?;

    let step = Step::task(Target::at(node, "element")?.call("desktop.waitForControl").task());
    Ok((step, format!(".control | {program}")))
}

fn read_property(node: &Node<'_>) -> Outcome {
    let (step, value) = property(node)?;
    Ok(step.ports(&[ELEMENT_PORT, ("value", &value)]))
}

fn verify_property(node: &Node<'_>) -> Outcome {
    let (step, value) = property(node)?;
    let expected = node.get("expected_value").ok_or("`expected_value` is missing")?.text();
    let ordered = |sign: &str| format!("[., {expected}] | (try map(tonumber) catch null) // . | .[0] {sign} .[1]");
    let test = match node.choice("comparison", "equals")?.as_str() {
        "equals" => format!(". == {expected}"),
        "not_equals" => format!(". != {expected}"),
        name @ ("contains" | "startswith" | "endswith") => format!("lower_text | {name}({expected} | lower_text)"),
        "regex" => format!("test({})", data::pattern(node, "expected_value")?),
        "greater" => ordered(">"),
        "less" => ordered("<"),
        other => return Err(format!("the comparison `{other}` is not supported")),
    };
    Ok(step.ports(&[("actual_value", &value), ("result", &format!("{value} | as_text | {test}"))]))
}

fn select_option(node: &Node<'_>) -> Outcome {
    let tool = Target::at(node, "element")?.call("desktop.selectInControl");
    let value = node.filled("value")?;
    let tool = match node.is_set("by_text", true)? {
        true => tool.set("option", value),
        false => tool.set("position", value.integer()),
    };
    Ok(Step::task(tool.task()))
}

/// `tab_index` wins, unless it is -1.
fn select_tab(node: &Node<'_>) -> Outcome {
    let tool = Target::at(node, "tab_control")?.call("desktop.selectInControl");
    let index = node.given("tab_index").unwrap_or_else(|| (-1).into());
    let tool = if index.constant().is_none() {
        let position = index.pipe(r#"if IN(null, "") then -1 end | as_integer | if . == -1 then null end"#);
        let name = node.text("tab_name", "");
        tool.set("option", position.pipe(format!("if . then empty else {name} end")))
            .unless_null("position", Some(position))
    } else if index.clone().integer() == (-1).into() {
        tool.set("option", node.filled("tab_name")?)
    } else {
        tool.set("position", index.integer())
    };
    Ok(Step::task(tool.task()))
}

fn check(node: &Node<'_>, is_checked: Expr) -> Outcome {
    Ok(Step::task(Target::at(node, "element")?.call("desktop.checkControl").set("checked", is_checked).task()))
}
