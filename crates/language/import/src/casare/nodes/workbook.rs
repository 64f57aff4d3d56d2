//! Nodes for Excel: calls of the tool server `sheet`. The port `workbook` has the path of the file, or of its draft.
//!
//! A draft is in a hidden folder beside its workbook, so that every robot that reaches one reaches the other.

use serde_json::{Value, json};

use super::tool::{TIMEOUT_SECONDS, Tool};
use crate::casare::drafts::{self, CLOSE, OPEN};
use crate::casare::expr::Expr;
use crate::casare::handle;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[
    (OPEN, open),
    (CLOSE, close),
    ("ExcelReadCellNode", |node| read(node, "cell", &[("value", ".rows[0][0]")])),
    ("ExcelGetRangeNode", |node| {
        read(node, "range", &[("data", ".rows"), ("rows", ".rows | length"), ("columns", ".rows[0] | length")])
    }),
    ("ExcelWriteCellNode", write_cell),
];

/// The further ports of a node that opens a draft: the path of the workbook itself, and the folder of the draft.
const ORIGINAL: &str = "_original";
const FOLDER: &str = "_folder";

/// A jq term for the beginning of the name of each draft's folder.
const FOLDER_PREFIX: &str = r#"".draft-\($workflow.id)-""#;

fn open(node: &Node<'_>) -> Outcome {
    let (path, is_draft) = (node.required("file_path")?, node.scope.drafts.contains(node.index));
    // Without a draft, nothing keeps another file from writing.
    if drafts::is_read_only(node.vertex) && (is_draft || !node.scope.drafts.is_shared(node.index)) {
        node.accept("read_only");
    }
    if !is_draft {
        return Ok(Step::default().port("workbook", path).alias("app", "workbook"));
    }
    let folder = path.clone().text().pipe(format!(r#"sub("[^/\\\\]*$"; "") + {FOLDER_PREFIX} + "{}""#, node.index));
    let copy = Tool::new(node, "files.copy").set("from", path.clone().text()).set("to", folder.pipe(r#". + "/""#));
    let step = copy.set("overwrite", true).step(&[("workbook", ".path")]).alias("app", "workbook");
    Ok(step.port(ORIGINAL, path).port(FOLDER, folder))
}

fn close(node: &Node<'_>) -> Outcome {
    node.accept("workbook app");
    let (graph, wants_save) = (node.scope.graph, node.is_set("save", true)?);
    let opener = drafts::opener(graph, node.index);
    let Some(open) = opener.filter(|open| node.scope.drafts.contains(*open)) else {
        let is_shared = opener.is_some_and(|open| node.scope.drafts.is_shared(open));
        if !wants_save && (is_shared || node.scope.drafts.is_written(opener)) {
            node.warn("`save: false` undoes nothing, because the workbook is not connected or a subflow shares it");
        }
        return Ok(Step::default());
    };
    let [draft, original, folder] = ["workbook", ORIGINAL, FOLDER].map(|port| node.scope.port(open, port));
    let mut tasks = Vec::new();
    if wants_save && drafts::is_read_only(&graph.vertices[open]) {
        node.warn(format!("it saves nothing, because `{}` has `read_only: true`", graph.vertices[open].id));
    } else if wants_save {
        let save = Tool::new(node, "files.copy").set("from", draft).set("to", original).set("overwrite", true);
        tasks.push(("save", save.task()));
    }
    tasks.push(("_clean", Tool::new(node, "files.delete").set("path", folder.clone()).set("recursive", true).task()));
    let tasks = tasks.into_iter().map(|(name, mut task)| {
        // After an error, a file may close a workbook that it could not open.
        task["if"] = folder.pipe(". != null").field();
        json!({name: task})
    });
    Ok(Step::task(json!({"do": tasks.collect::<Vec<_>>()})))
}

/// The path of the file on which a node works.
fn workbook(node: &Node<'_>) -> Result<Expr, String> {
    let opener = drafts::opener(node.scope.graph, node.index);
    let Some(path) = node.given("workbook file_path") else {
        return Ok(node.scope.port(opener.ok_or("`workbook` is missing")?, "workbook"));
    };
    let is_linked = handle::linked(node.scope.graph, node.index, "workbook", OPEN).is_some();
    let Some(open) = opener.filter(|open| !is_linked && node.scope.drafts.contains(*open)) else { return Ok(path) };
    // The node may name the open workbook by its own path.
    let [original, draft] = [ORIGINAL, "workbook"].map(|port| node.scope.port(open, port));
    Ok(path.pipe(format!("if . == {original} then {draft} else . end")))
}

/// Completes a call with the node's workbook and sheet. With `checks_draft`, it fails if a draft is missing.
fn on_sheet(node: &Node<'_>, tool: Tool<'_>, checks_draft: bool) -> Outcome {
    let (path, sheet) = (workbook(node)?, node.given("sheet").map(Expr::text));
    let number =
        sheet.as_ref().and_then(Expr::constant).and_then(Value::as_str).and_then(|text| text.parse::<u8>().ok());
    // The tools know sheets only by name.
    let sheet = match number {
        None => sheet,
        Some(0 | 1) => None,
        Some(number) => {
            Some(Expr::jq(format!(r#".sheets[{}] // error("the workbook has no sheet {number}")"#, number - 1)))
        }
    };
    let tool = tool.set("path", path.clone()).maybe("sheet", sheet);
    let mut names = Tool::new(node, "sheet.sheets").set("path", path.clone()).task();
    match (number >= Some(2), checks_draft) {
        (true, _) => {}
        (false, true) => names["if"] = path.text().pipe(format!("contains({FOLDER_PREFIX})")).field(),
        (false, false) => return Ok(tool.step(&[])),
    }
    let timeout = node.timeout("timeout", TIMEOUT_SECONDS);
    Ok(Step::task(json!({"do": [{"fetch": names}, {"request": tool.task()}], "timeout": timeout})))
}

fn read(node: &Node<'_>, range: &str, ports: &[(&str, &str)]) -> Outcome {
    let tool = Tool::new(node, "sheet.read").need("range", range)?.set("header", false);
    Ok(on_sheet(node, tool, false)?.ports(ports))
}

/// Only a formula that the file itself has is written as one, so that data cannot become a formula.
fn write_cell(node: &Node<'_>) -> Outcome {
    let mut value = node.any("value", "");
    if node.connected("value").is_none()
        && node.raw("value").and_then(Value::as_str).is_some_and(|text| text.starts_with('='))
    {
        value = value.pipe("{formula: .}");
    }
    let cells = Expr::Term(format!("{{({}): {value}}}", node.required("cell")?.text()));
    // A write would replace a lost draft by an empty workbook, which would then be saved over the original.
    let may_be_draft = node.scope.drafts.may_contain(drafts::opener(node.scope.graph, node.index));
    on_sheet(node, Tool::new(node, "sheet.write").set("cells", cells), may_be_draft)
}
