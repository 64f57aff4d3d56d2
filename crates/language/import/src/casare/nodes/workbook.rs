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
use crate::casare::task;

pub(super) const TYPES: &[NodeType] = &[
    (OPEN, open),
    (CLOSE, close),
    ("ExcelReadCellNode", |node| read(node, "cell", &[("value", ".rows[0][0]")])),
    ("ExcelGetRangeNode", get_range),
    (WRITE, write_cell),
];

/// The further ports of a node that opens a draft: the folder of the draft, and the path of the workbook.
const FOLDER: &str = "_folder";
const ORIGINAL: &str = "_original";

/// A filter from that folder to the one that keeps the workbook as it was opened.
const AS_OPENED: &str = r#". + "/opened/""#;

/// A filter for the first row of a range such as `B2:C9` or `A:C`.
const FIRST_ROW: &str = r#"split(":")[0] | [scan("[0-9]+") | tonumber][0] // 1"#;

/// How to give a workbook the draft that its file needs.
const DRAFT_ADVICE: &str = "connect `workbook` of each `ExcelWriteCell` and `ExcelClose` to its `ExcelOpen`, remove \
                            `create_if_missing`, and pass the workbook to no subflow; or work on a copy, and save it";

fn open(node: &Node<'_>) -> Outcome {
    let path = node.required("file_path")?;
    let step = if node.scope.drafts.contains(node.index) {
        node.accept("read_only");
        open_draft(node, path.text())
    } else if node.scope.drafts.is_written(Some(node.index)) {
        open_for_writes(node, path)?
    } else {
        node.accept("read_only");
        Step::default().port("workbook", path)
    };
    Ok(step.alias("app", "workbook"))
}

fn open_draft(node: &Node<'_>, path: Expr) -> Step {
    let folder = path.pipe(format!(r#"sub("[^/\\\\]*$"; "") + ".draft-\($workflow.id)-{}""#, node.index));
    let copy =
        |from: Expr, to: Expr| Tool::new(node, "files.copy").set("from", from).set("to", to).set("overwrite", true);
    let in_folder = folder.pipe(r#". + "/""#);
    let task = if drafts::may_be_saved(node.scope.graph, node.index) {
        let keep = copy(path.clone(), folder.pipe(AS_OPENED)).task();
        json!({"do": [{"fetch": keep}, {"request": copy(Expr::jq(".path"), in_folder).task()}]})
    } else {
        copy(path.clone(), in_folder).task()
    };
    Step::task(task).ports(&[("workbook", ".path")]).port(FOLDER, folder).port(ORIGINAL, path)
}

/// The task that fails if the `original` has changed since it was opened. A copy accepts only a target with equal content.
fn require_unchanged(node: &Node<'_>, original: &Expr, folder: &Expr) -> Value {
    let compare = Tool::new(node, "files.copy").set("from", original.clone()).set("to", folder.pipe(AS_OPENED));
    let message = folder.pipe(
        r#""the workbook has changed since it was opened, or cannot be read; take this job's changes from " + ."#,
    );
    let fail = task::raise(&"RuntimeError".into(), &message);
    json!({"try": [{"request": compare.task()}], "catch": {"do": [{"fail": fail}]}})
}

/// A write would create a missing workbook, so a call checks that it exists.
fn open_for_writes(node: &Node<'_>, path: Expr) -> Outcome {
    if node.is_set("read_only", false)? {
        return Err(format!("writes would be saved despite `read_only`; {DRAFT_ADVICE}"));
    }

    let step = match node.is_set("create_if_missing", false)? {
        true => Step::default(),
        false => Tool::new(node, "sheet.sheets").set("path", path.clone()).step(&[]),
    };
    Ok(step.port("workbook", path))
}

fn close(node: &Node<'_>) -> Outcome {
    node.accept("workbook app");
    let graph = node.scope.graph;
    let wants_save = node.is_set("save", true)?;
    let Some(open) = draft_opener(node) else {
        if !wants_save && node.scope.drafts.is_written(drafts::opener(graph, node.index)) {
            return Err(format!("writes would be saved despite `save: false`; {DRAFT_ADVICE}"));
        }
        return Ok(Step::default());
    };

    let folder = node.scope.port(open, FOLDER);
    let mut tasks = Vec::new();
    if wants_save && !drafts::is_read_only(&graph.vertices[open]) {
        let original = node.scope.port(open, ORIGINAL);
        tasks.push(("compare", require_unchanged(node, &original, &folder)));
        let copy = Tool::new(node, "files.copy").set("from", node.scope.port(open, "workbook"));
        tasks.push(("save", copy.set("to", original).set("overwrite", true).task()));
    }
    tasks.push(("request", Tool::new(node, "files.delete").set("path", folder.clone()).set("recursive", true).task()));

    // After an error, a file may close a workbook that it could not open.
    let if_open = |(name, mut task): (&str, Value)| {
        task["if"] = folder.pipe(". != null").field();
        json!({name: task})
    };
    Ok(Step::task(json!({"do": tasks.into_iter().map(if_open).collect::<Vec<_>>()})))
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
    let cell = node.required("cell")?.text();
    let mut formulas = None;
    if node.connected("value").is_none()
        && node.raw("value").and_then(Value::as_str).is_some_and(|text| text.starts_with('='))
    {
        value = value.pipe("{formula: .}");
        formulas = Some(Expr::Term(format!("[{cell}]")));
    }
    let cells = Expr::Term(format!("{{({cell}): {value}}}"));
    let tool = Tool::new(node, "sheet.write").set("cells", cells).maybe("formulas", formulas);
    // A write would replace a lost draft by an empty workbook, which later nodes would read.
    on_sheet(node, tool, draft_opener(node).is_some())
}
