//! Nodes for Excel: calls of the tool server `sheet`. The port `workbook` has the path of the file, or of its draft.
//!
//! A draft is in a hidden folder beside its workbook, so that every robot that reaches one reaches the other.

use serde_json::{Value, json};

use super::tool::{TIMEOUT_SECONDS, Tool};
use crate::casare::drafts::{self, CLOSE, OPEN, WRITE};
use crate::casare::expr::Expr;
use crate::casare::handle;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[
    (OPEN, open),
    (CLOSE, close),
    ("ExcelReadCellNode", |node| read(node, "cell", &[("value", ".rows[0][0]")])),
    ("ExcelGetRangeNode", get_range),
    (WRITE, write_cell),
];

/// The further port of a node that opens a draft: the folder of the draft.
const FOLDER: &str = "_folder";

/// A filter for the first row of a range such as `B2:C9` or `A:C`.
const FIRST_ROW: &str = r#"split(":")[0] | [scan("[0-9]+") | tonumber][0] // 1"#;

fn open(node: &Node<'_>) -> Outcome {
    let (path, is_draft) = (node.required("file_path")?, node.scope.drafts.contains(node.index));
    let is_saved = !is_draft && node.scope.drafts.is_written(Some(node.index));
    if drafts::is_read_only(node.vertex) && !is_saved {
        node.accept("read_only");
    }
    if is_saved && node.vertex.parameters.has("create_if_missing") {
        node.accept("create_if_missing");
        node.warn("the first write creates a missing workbook, whatever `create_if_missing` says");
    }
    if !is_draft {
        return Ok(Step::default().port("workbook", path).alias("app", "workbook"));
    }
    let path = path.text();
    let folder = path.pipe(format!(r#"sub("[^/\\\\]*$"; "") + ".draft-\($workflow.id)-{}""#, node.index));
    let copy = Tool::new(node, "files.copy").set("from", path).set("to", folder.pipe(r#". + "/""#));
    Ok(copy.set("overwrite", true).step(&[("workbook", ".path")]).alias("app", "workbook").port(FOLDER, folder))
}

fn close(node: &Node<'_>) -> Outcome {
    node.accept("workbook app");
    let (graph, wants_save) = (node.scope.graph, node.is_set("save", true)?);
    let Some(open) = draft_opener(node) else {
        if !wants_save && node.scope.drafts.is_written(drafts::opener(graph, node.index)) {
            node.warn("`save: false` undoes nothing, because every write to this workbook saves the file");
        }
        return Ok(Step::default());
    };
    if wants_save {
        node.warn(format!("it saves nothing, because `{}` has `read_only: true`", graph.vertices[open].id));
    }
    let folder = node.scope.port(open, FOLDER);
    let mut delete = Tool::new(node, "files.delete").set("path", folder.clone()).set("recursive", true).task();
    // After an error, a file may close a workbook that it could not open.
    delete["if"] = folder.pipe(". != null").field();
    Ok(Step::task(json!({"do": [{"request": delete}]})))
}

/// The node that opened the draft on which `node` works.
fn draft_opener(node: &Node<'_>) -> Option<usize> {
    drafts::opener(node.scope.graph, node.index).filter(|open| node.scope.drafts.contains(*open))
}

/// Completes a call with the node's workbook and sheet. With `must_exist`, it fails if the file is missing.
fn on_sheet(node: &Node<'_>, tool: Tool<'_>, must_exist: bool) -> Outcome {
    let opened = || Some(node.scope.port(handle::nearest(node.scope.graph, node.index, OPEN)?, "workbook"));
    let path = node.given("workbook file_path").or_else(opened).ok_or("`workbook` is missing")?;
    let sheet = node.given("sheet").map(Expr::text);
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
    if number < Some(2) && !must_exist {
        return Ok(tool.step(&[]));
    }
    let names = Tool::new(node, "sheet.sheets").set("path", path).task();
    let mut task = json!({"do": [{"fetch": names}, {"request": tool.task()}]});
    if must_exist || node.vertex.parameters.has("timeout") || node.scope.settings.timeout_seconds.is_some() {
        task["timeout"] = node.timeout("timeout", TIMEOUT_SECONDS);
    }
    Ok(Step::task(task))
}

fn read(node: &Node<'_>, range: &str, ports: &[(&str, &str)]) -> Outcome {
    let tool = Tool::new(node, "sheet.read").need("range", range)?.set("header", false);
    Ok(on_sheet(node, tool, false)?.ports(ports))
}

/// The tool leaves out blank rows. They are put back, because files calculate the address of a row from its index.
fn get_range(node: &Node<'_>) -> Outcome {
    let above = format!("{} - 1", node.required("range")?.text().pipe(FIRST_ROW));
    let (data, rows) =
        (format!("with_blank_rows({above})"), format!("if .rows == [] then 0 else .rowNumbers[-1] - ({above}) end"));
    read(node, "range", &[("data", &data), ("rows", &rows), ("columns", ".rows[0] | length")])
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
    // A write would replace a lost draft by an empty workbook, which later nodes would read.
    on_sheet(node, Tool::new(node, "sheet.write").set("cells", cells), draft_opener(node).is_some())
}
