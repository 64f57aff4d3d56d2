//! Nodes for workbooks and PDF files: calls of the tool servers `sheet` and `pdf`.
//!
//! The port `workbook` is the path of the file. Every write saves the file, so opening and closing do nothing.

use serde_json::{Value, json};

use super::tool::{Tool, opener, positive, several};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[
    ("ExcelOpenNode", |node| {
        Ok(Step::default().port("workbook", node.required("file_path")?).alias("app", "workbook"))
    }),
    ("ExcelCloseNode", close),
    ("ExcelReadCellNode", |node| read(node, "cell", &[("value", ".rows[0][0]")])),
    ("ExcelGetRangeNode", |node| {
        read(node, "range", &[("data", ".rows"), ("rows", ".rows | length"), ("columns", ".rows[0] | length")])
    }),
    ("ExcelWriteCellNode", write_cell),
    ("ReadPDFTextNode", pdf_text),
    ("GetPDFInfoNode", pdf_info),
    ("MergePDFsNode", merge),
    ("SplitPDFNode", split),
    ("ExtractPDFPagesNode", extract_pages),
];

const WRITTEN: [(&str, &str); 3] =
    [("output_path", ".path"), ("attachment_file", "[.path]"), ("page_count", ".pageCount")];

fn close(node: &Node<'_>) -> Outcome {
    if !node.is_set("save", true)? {
        node.warn("`save: false` undoes nothing, because every write saves the file");
    }
    Ok(Step::default())
}

/// Completes a call with the node's workbook and sheet. The tools know sheets only by name.
fn on_sheet(node: &Node<'_>, tool: Tool<'_>, ports: &[(&str, &str)]) -> Outcome {
    let opened = || Some(node.scope.port(opener(node, "workbook", "ExcelOpenNode")?, "workbook"));
    let path = node.given("workbook file_path").or_else(opened).ok_or("`workbook` is missing")?;
    let (tool, sheet) = (tool.set("path", path.clone()), node.given("sheet").map(Expr::text));
    match sheet.as_ref().and_then(Expr::constant).and_then(Value::as_str).and_then(|text| text.parse::<u8>().ok()) {
        None => Ok(tool.maybe("sheet", sheet).step(ports)),
        Some(0 | 1) => Ok(tool.step(ports)),
        Some(number) => {
            let name = Expr::jq(format!(r#".sheets[{}] // error("the workbook has no sheet {number}")"#, number - 1));
            let (names, call) =
                (Tool::new(node, "sheet.sheets").set("path", path).task(), tool.set("sheet", name).task());
            Ok(Step::task(json!({"do": [{"fetch": names}, {"request": call}]})).ports(ports))
        }
    }
}

fn read(node: &Node<'_>, range: &str, ports: &[(&str, &str)]) -> Outcome {
    on_sheet(node, Tool::new(node, "sheet.read").need("range", range)?.set("header", false), ports)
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
    on_sheet(node, Tool::new(node, "sheet.write").set("cells", cells), &[])
}

fn on_pdf<'a>(node: &'a Node<'a>, tool: &'static str) -> Result<Tool<'a>, String> {
    Ok(Tool::new(node, tool).need("path", "file_path input_file")?.pass("password", "password", Expr::text))
}

fn pdf_text(node: &Node<'_>) -> Outcome {
    let pages = match (positive(node, "start_page"), positive(node, "end_page")) {
        (None, None) => None,
        (start, end) => {
            let [start, end] = [start, end].map(|page| page.unwrap_or(Value::Null.into()));
            Some(Expr::jq(format!(r#""\({start} // 1)-\({end} // "")""#)))
        }
    };
    let text = format!("[.pages[].text] | join({})", node.text("page_separator", "\n\n"));
    let ports = [("text", text.as_str()), ("pages", "[.pages[].text]"), ("page_count", ".pageCount")];
    Ok(on_pdf(node, "pdf.text")?.maybe("pages", pages).step(&ports))
}

fn pdf_info(node: &Node<'_>) -> Outcome {
    let step = on_pdf(node, "pdf.info")?.step(&[("page_count", ".pageCount"), ("is_encrypted", ".encrypted")]);
    let names = ["title", "author", "subject", "creator", "producer"].into_iter();
    Ok(names.fold(step, |step, name| step.port(name, Expr::jq(format!(r#".{name} // """#)))))
}

fn merge(node: &Node<'_>) -> Outcome {
    let tool = Tool::new(node, "pdf.merge").set("from", several(node.required("input_files")?));
    Ok(tool.need("to", "output_path")?.step(&WRITTEN))
}

fn split(node: &Node<'_>) -> Outcome {
    if node.given("filename_pattern").is_some() {
        node.warn("`filename_pattern` is ignored; the files are named NAME-1.pdf and so on");
    }
    Ok(on_pdf(node, "pdf.split")?
        .need("to", "output_dir")?
        .step(&[("output_files", ".files"), ("page_count", ".count")]))
}

fn extract_pages(node: &Node<'_>) -> Outcome {
    Ok(on_pdf(node, "pdf.pages")?.set("pages", node.required("pages")?).need("to", "output_path")?.step(&WRITTEN))
}
