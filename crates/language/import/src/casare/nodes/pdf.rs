//! Nodes for PDF files: calls of the tool server `pdf`.

use serde_json::{Value, json};

use super::tool::{TIMEOUT_SECONDS, Tool, positive, several};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[
    ("ReadPDFTextNode", pdf_text),
    ("GetPDFInfoNode", pdf_info),
    ("MergePDFsNode", merge),
    ("SplitPDFNode", split),
    ("ExtractPDFPagesNode", extract_pages),
];

const WRITTEN: [(&str, &str); 3] =
    [("output_path", ".path"), ("attachment_file", "[.path]"), ("page_count", ".pageCount")];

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

/// `pdf.split` has its own names for the parts, so each page is a call.
fn split(node: &Node<'_>) -> Outcome {
    let folder = node.required("output_dir")?.text();
    let pattern = node.given("filename_pattern").map_or("page_{n}.pdf".into(), Expr::text);
    let path = |number: &str| {
        Expr::jq(format!(r#"{folder} + "/" + ({pattern} | split("{{n}}") | join({number} | tostring))"#))
    };

    let save = on_pdf(node, "pdf.pages")?.set("pages", Expr::jq("$pdf_page | tostring")).set("to", path("$pdf_page"));
    let each = json!({
        "for": {"each": "pdf_page", "in": "${ [range(1; .pageCount + 1)] }"},
        "do": [{"save": save.task()}],
        "output": {"as": "${ $input }"},
    });
    let tasks = json!([{"fetch": on_pdf(node, "pdf.info")?.task()}, {"request": each}]);
    let files = format!("[range(1; .pageCount + 1) as $pdf_page | {}]", path("$pdf_page"));
    let step = Step::task(json!({"do": tasks, "timeout": node.timeout("timeout", TIMEOUT_SECONDS)}));
    Ok(step.ports(&[("output_files", files.as_str()), ("page_count", ".pageCount")]))
}

fn extract_pages(node: &Node<'_>) -> Outcome {
    Ok(on_pdf(node, "pdf.pages")?.set("pages", node.required("pages")?).need("to", "output_path")?.step(&WRITTEN))
}
