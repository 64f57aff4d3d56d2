//! Nodes for Google Sheets.
//!
//! They address cells by position, and the connector's operations by header. So they become HTTP calls with the
//! connector's connection.

use serde_json::json;

use super::connection;
use super::tool::{NO_ERROR, Tool};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::reference::concatenate;
use crate::casare::step::{NodeType, Outcome};

pub(super) const TYPES: &[NodeType] = &[
    ("SheetsGetCellNode", |node| read(node, cell(node)?, &[("value", ".values[0][0]")])),
    ("SheetsGetRangeNode", |node| read(node, node.filled("range")?, &RANGE_PORTS)),
    ("SheetsWriteCellNode", |node| write(node, cell(node)?, node.any("value", "").pipe("[[.]]"))),
    ("SheetsWriteRangeNode", |node| write(node, node.filled("range")?, rows(node)?)),
    ("SheetsUpdateRowNode", update_row),
    ("SheetsAppendRowNode", append),
];

const SPREADSHEETS_URL: &str = "https://sheets.googleapis.com/v4/spreadsheets/";

const RANGE_PORTS: [(&str, &str); 3] = [
    ("values", ".values // []"),
    ("row_count", ".values // [] | length"),
    ("column_count", "[0, (.values[]? | length)] | max"),
];

/// A text, or the default if it is missing or turns out to be empty.
fn text_or(node: &Node<'_>, name: &str, default: &str) -> Expr {
    let default = Expr::from(default);
    match node.given(name).map(Expr::text) {
        Some(text) if text.constant().is_none() => text.pipe(format!(r#"if . == "" then {default} end"#)),
        text => text.unwrap_or(default),
    }
}

/// The range of these cells in the node's sheet.
fn in_sheet(node: &Node<'_>, cells: Expr) -> Expr {
    Expr::jq(format!(r#""'" + ({} | gsub("'"; "''")) + "'!" + {cells}"#, text_or(node, "sheet_name", "Sheet1")))
}

fn cell(node: &Node<'_>) -> Result<Expr, String> {
    Ok(in_sheet(node, node.filled("cell")?))
}

/// The parameter `values`, which is one row or a list of rows.
fn rows(node: &Node<'_>) -> Result<Expr, String> {
    let values = node.json("values").ok_or("`values` is missing")?.list();
    Ok(values.pipe(r#"if . == [] then error("`values` is empty") elif (.[0] | type) != "array" then [.] else . end"#))
}

fn request<'a>(node: &'a Node<'a>, method: &str, range: Expr, suffix: &str) -> Result<Tool<'a>, String> {
    let spreadsheet = node.filled("spreadsheet_id")?.pipe("@uri");
    let url = concatenate([SPREADSHEETS_URL.into(), spreadsheet, "/values/".into(), range.pipe("@uri"), suffix.into()]);
    let tool = Tool::new(node, "http").set("connection", connection::name(node, "google")?);
    Ok(tool.set("method", method).set("endpoint", url.raw()))
}

fn read(node: &Node<'_>, range: Expr, ports: &[(&str, &str)]) -> Outcome {
    let query = json!({"valueRenderOption": text_or(node, "value_render_option", "FORMATTED_VALUE").field()});
    Ok(request(node, "get", range, "")?.field("query", query).step(ports).ports(&[NO_ERROR]))
}

fn input_option(node: &Node<'_>) -> Expr {
    let option = text_or(node, "value_input_option", "USER_ENTERED");
    if option != "RAW".into() {
        node.warn(
            "Google turns text such as 007 or =A1 into a number or a formula, unless `value_input_option` is RAW",
        );
    }
    option
}

fn write(node: &Node<'_>, range: Expr, rows: Expr) -> Outcome {
    let query = json!({"valueInputOption": input_option(node).field()});
    let tool = request(node, "put", range, "")?.field("query", query);
    Ok(tool.field("body", json!({"values": rows.field()})).step(&[
        ("updated_cells", ".updatedCells // 0"),
        ("updated_rows", ".updatedRows // 0"),
        ("updated_columns", ".updatedColumns // 0"),
        ("updated_range", ".updatedRange"),
        NO_ERROR,
    ]))
}

/// Google takes a single cell as the start of the values.
fn update_row(node: &Node<'_>) -> Outcome {
    let start = concatenate([text_or(node, "start_col", "A"), node.integer("row_num", 1)]);
    let row = rows(node)?.pipe(r#"if length > 1 then error("`values` must be one row") end"#);
    write(node, in_sheet(node, start), row)
}

fn append(node: &Node<'_>) -> Outcome {
    let query = json!({"valueInputOption": input_option(node).field(), "insertDataOption": "INSERT_ROWS"});
    let tool = request(node, "post", in_sheet(node, "A:A".into()), ":append")?.field("query", query);
    Ok(tool.field("body", json!({"values": rows(node)?.field()})).step(&[
        ("updated_cells", ".updates.updatedCells // 0"),
        ("updated_range", ".updates.updatedRange"),
        ("table_range", r#".tableRange // """#),
        NO_ERROR,
    ]))
}
