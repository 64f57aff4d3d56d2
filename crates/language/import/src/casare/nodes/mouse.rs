//! Nodes for the mouse: calls of the tool server `desktop`, with positions on the screen.

use super::tool::Tool;
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome};

pub(super) const TYPES: &[NodeType] = &[
    ("MoveMouseNode", |node| {
        Ok(at(node, "desktop.moveMouse", &[("x", "x"), ("y", "y")])?.step(&[("final_x", ".x"), ("final_y", ".y")]))
    }),
    ("MouseClickNode", click),
    ("DragMouseNode", drag),
    ("GetMousePositionNode", |node| Ok(Tool::new(node, "desktop.mousePosition").step(&[("x", ".x"), ("y", ".y")]))),
];

/// A call with coordinates, each as argument and parameter. An empty value fails the node, because 0 is another place.
fn at<'a>(node: &'a Node<'a>, tool: &'static str, coordinates: &[(&str, &str)]) -> Result<Tool<'a>, String> {
    coordinates.iter().try_fold(Tool::new(node, tool), |tool, (argument, name)| {
        let value = match node.required(name)? {
            constant @ Expr::Constant(_) => constant,
            computed => computed.pipe(format!(r#". // error("`{name}` has no value")"#)),
        };
        Ok(tool.set(argument, value.integer()))
    })
}

fn click(node: &Node<'_>) -> Outcome {
    let coordinates: &[_] = if node.vertex.parameters.has("x y") { &[("x", "x"), ("y", "y")] } else { &[] };
    let count = match node.choice("click_type", "single")?.as_str() {
        "single" => node.integer("click_count", 1),
        "double" => 2.into(),
        "triple" => 3.into(),
        other => return Err(format!("`click_type` must be single, double or triple, not `{other}`")),
    };
    let mut modifiers = Vec::new();
    for (names, key) in [("with_ctrl ctrl", "Control"), ("with_shift shift", "Shift"), ("with_alt alt", "Alt")] {
        modifiers.extend(node.is_set(names, false)?.then_some(key));
    }
    let tool = at(node, "desktop.click", coordinates)?.pass("button", "button", Expr::text).set("count", count);
    let tool = tool.maybe("modifiers", (!modifiers.is_empty()).then(|| modifiers.into()));
    Ok(tool.step(&[("click_x", ".x"), ("click_y", ".y")]))
}

fn drag(node: &Node<'_>) -> Outcome {
    let tool = at(node, "desktop.drag", &[("x", "start_x"), ("y", "start_y"), ("toX", "end_x"), ("toY", "end_y")])?;
    Ok(tool.pass("button", "button", Expr::text).set("durationSeconds", node.number("duration", 0.5)).step(&[]))
}
