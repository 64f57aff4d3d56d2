//! Nodes that take screenshots and recognize text. The port `image` has the path of a file.

use super::tool::Tool;
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome};

pub(super) const TYPES: &[NodeType] =
    &[("CaptureScreenshotNode", screenshot), ("OCRExtractTextNode OCRNode", recognize)];

/// The node's part of the screen, with the defaults of CasareRPA.
fn area(node: &Node<'_>) -> Option<Expr> {
    let region = node.json("region")?.dict();
    let complete = "{x: 0, y: 0, width: 100, height: 100} + . | {x, y, width, height} | map_values(as_integer)";
    Some(region.pipe(format!("if . == {{}} then empty else {complete} end")))
}

fn screenshot(node: &Node<'_>) -> Outcome {
    if node.choice("format", "png")? != "png" {
        return Err("`format` must be PNG".to_owned());
    }
    let mut inputs = node.scope.graph.vertices.iter().flat_map(|vertex| vertex.parameters.peek_inputs());
    let path = node.given("file_path").map(Expr::text);
    if path.is_none() && inputs.any(|input| input.source == node.index && input.source_port == "image") {
        return Err("other nodes read `image` from a file; set `file_path`".to_owned());
    }
    let tool = Tool::new(node, "desktop.screenshot").maybe("path", path).maybe("area", area(node));
    Ok(tool.step(&[("file_path", ".path"), ("image", ".path")]))
}

fn recognize(node: &Node<'_>) -> Outcome {
    let engine = node.choice("engine", "auto")?;
    if !["auto", "tesseract"].contains(&engine.as_str()) {
        return Err(format!("`engine` must be auto or tesseract, not `{engine}`"));
    }
    let language = node.text("language", "eng");
    let tool = match node.given("image image_path") {
        None => Tool::new(node, "desktop.readText").set("language", language).maybe("area", area(node)),
        Some(path) => {
            let tool =
                Tool::new(node, "ocr.text").set("path", path.text()).set("languages", language.pipe(r#"split("+")"#));
            // CasareRPA cuts a region only from the screen or from `image_path`.
            let area = node.vertex.parameters.has("image_path").then(|| area(node)).flatten();
            tool.maybe("area", area.map(|area| area.pipe("objects |= {left: .x, top: .y, width, height}")))
        }
    };
    Ok(tool.step(&[("text", ".text | trim"), ("engine_used", r#""tesseract""#)]))
}
