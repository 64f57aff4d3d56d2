//! Nodes that read Word documents: calls of the tool server `word`. The port `document` has the path of the file.

use super::tool::Tool;
use crate::casare::handle;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[(OPEN, open), ("WordGetTextNode", text), ("WordCloseNode", close)];

const OPEN: &str = "WordOpenNode";

/// Reading the document shows that it exists and is valid.
fn open(node: &Node<'_>) -> Outcome {
    if node.is_set("create_if_missing", false)? {
        return Err(
            "`create_if_missing` is not supported; create documents from a template with `word.fill`".to_owned()
        );
    }
    let path = node.required("file_path")?.text();
    let step = Tool::new(node, "word.read").set("path", path.clone()).step(&[]);
    Ok(step.port("document", path).alias("app", "document"))
}

fn text(node: &Node<'_>) -> Outcome {
    let opened = || Some(node.scope.port(handle::nearest(node.scope.graph, node.index, OPEN)?, "document"));
    let path = node.given("document").or_else(opened).ok_or("`document` is missing")?;
    // Word ends each paragraph with a carriage return, and counts that and punctuation as words.
    let ports = [
        ("text", r#".text | split("\n") | map(. + "\r") | add // "\r""#),
        ("word_count", r#"[.text + "\n" | scan("\\w+(?:['’]\\w+)*|[^\\w\\s]+|\n")] | length"#),
    ];
    Ok(Tool::new(node, "word.read").set("path", path).step(&ports))
}

/// No node changes a document, so there is nothing to save.
fn close(node: &Node<'_>) -> Outcome {
    node.accept("document app save");
    Ok(Step::default())
}
