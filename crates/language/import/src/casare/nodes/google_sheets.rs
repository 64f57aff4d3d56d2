//! Nodes for the values in Google Sheets.
//!
//! They address cells by position, and the connector's operations by header. So they become HTTP calls with the
//! connector's connection.

use serde_json::{Value, json};

use super::connection;
use super::tool::{NO_ERROR, Tool};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::reference::concatenate;
use crate::casare::step::{NodeType, Outcome};

pub(super) const TYPES: &[NodeType] = &[
    ("SheetsGetCellNode", |node| read(node, cell(node)?, &[("value", ".values[0][0]")])),
    ("SheetsGetRangeNode", |node| read(node, node.filled("range")?, &RANGE_PORTS)),
    ("SheetsWriteCellNode SheetsSetCellNode", |node| write(node, cell(node)?, node.any("value", "").pipe("[[.]]"))),
    ("SheetsWriteRangeNode", |node| write(node, node.filled("range")?, rows(node)?)),
    ("SheetsUpdateRowNode", update_row),
    ("SheetsAppendRowNode", append),
    ("SheetsGetRowNode", get_row),
    ("SheetsGetColumnNode", get_column),
    ("SheetsClearRangeNode", clear),
    ("SheetsBatchGetNode", get_ranges),
    ("SheetsBatchUpdateNode", write_ranges),
    ("SheetsBatchClearNode", clear_ranges),
];

pub(super) const SPREADSHEETS_URL: &str = "https://sheets.googleapis.com/v4/spreadsheets/";

const RANGE_PORTS: [(&str, &str); 3] = [
    ("values", ".values // []"),
    ("row_count", ".values // [] | length"),
    ("column_count", "[0, (.values[]? | length)] | max"),
];

/// A text, or the default if it is missing or turns out to be empty.
pub(super) fn text_or(node: &Node<'_>, name: &str, default: &str) -> Expr {
    let default = Expr::from(default);
    match node.given(name).map(Expr::text) {
        Some(text) if text.constant().is_none() => text.pipe(format!(r#"if . == "" then {default} end"#)),
        text => text.unwrap_or(default),
    }
}

/// The range of these cells in the node's sheet.
pub(super) fn in_sheet(node: &Node<'_>, cells: Expr) -> Expr {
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

/// The request for a path below the address of all spreadsheets.
pub(super) fn request<'a>(node: &'a Node<'a>, method: &str, path: Vec<Expr>) -> Result<Tool<'a>, String> {
    node.lacks_port("result")?;
    let url = concatenate(std::iter::once(SPREADSHEETS_URL.into()).chain(path));
    let tool = Tool::new(node, "http").set("connection", connection::name(node, "google")?);
    Ok(tool.set("method", method).set("endpoint", url.raw()))
}

/// The request for the node's spreadsheet, whose address gets this suffix.
pub(super) fn on_spreadsheet<'a>(node: &'a Node<'a>, method: &str, suffix: &str) -> Result<Tool<'a>, String> {
    request(node, method, vec![node.filled("spreadsheet_id")?.pipe("@uri"), suffix.into()])
}

fn on_range<'a>(node: &'a Node<'a>, method: &str, range: Expr, suffix: &str) -> Result<Tool<'a>, String> {
    let spreadsheet = node.filled("spreadsheet_id")?.pipe("@uri");
    request(node, method, vec![spreadsheet, "/values/".into(), range.pipe("@uri"), suffix.into()])
}

fn render_option(node: &Node<'_>) -> Value {
    text_or(node, "value_render_option", "FORMATTED_VALUE").field()
}

fn read(node: &Node<'_>, range: Expr, ports: &[(&str, &str)]) -> Outcome {
    let query = json!({"valueRenderOption": render_option(node)});
    Ok(on_range(node, "get", range, "")?.field("query", query).step(ports).ports(&[NO_ERROR]))
}

fn input_option(node: &Node<'_>) -> Expr {
    text_or(node, "value_input_option", "USER_ENTERED")
}

pub(super) fn writing<'a>(node: &'a Node<'a>, range: Expr, rows: Expr) -> Result<Tool<'a>, String> {
    let query = json!({"valueInputOption": input_option(node).field()});
    Ok(on_range(node, "put", range, "")?.field("query", query).field("body", json!({"values": rows.field()})))
}

fn write(node: &Node<'_>, range: Expr, rows: Expr) -> Outcome {
    Ok(writing(node, range, rows)?.step(&[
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
    let tool = on_range(node, "post", in_sheet(node, "A:A".into()), ":append")?.field("query", query);
    Ok(tool.field("body", json!({"values": rows(node)?.field()})).step(&[
        ("updated_cells", ".updates.updatedCells // 0"),
        ("updated_range", ".updates.updatedRange"),
        ("table_range", r#".tableRange // """#),
        NO_ERROR,
    ]))
}

fn get_row(node: &Node<'_>) -> Outcome {
    let row = node.integer("row_num", 1);
    let cells =
        concatenate([text_or(node, "start_col", "A"), row.clone(), ":".into(), text_or(node, "end_col", "Z"), row]);
    read(node, in_sheet(node, cells), &[("values", ".values[0] // []"), ("cell_count", ".values[0] | length")])
}

fn get_column(node: &Node<'_>) -> Outcome {
    let column = text_or(node, "column", "A");
    let cells =
        concatenate([column.clone(), node.integer("start_row", 1), ":".into(), column, node.integer("end_row", 1000)]);
    read(node, in_sheet(node, cells), &[("values", ".values // [] | map(.[0])"), ("cell_count", ".values | length")])
}

fn clear(node: &Node<'_>) -> Outcome {
    let tool = on_range(node, "post", node.filled("range")?, ":clear")?.field("body", json!({}));
    Ok(tool.step(&[("cleared_range", ".clearedRange"), NO_ERROR]))
}

/// A parameter with a list that must not be empty.
fn items(node: &Node<'_>, name: &str) -> Result<Expr, String> {
    node.required(name)?;
    Ok(node.list(name).pipe(format!(r#"if . == [] then error("`{name}` is empty") end"#)))
}

/// Unlike a list in `query`, this address repeats the parameter `ranges`.
fn get_ranges(node: &Node<'_>) -> Outcome {
    let ranges = items(node, "ranges")?.pipe(r#"map("ranges=" + @uri) | join("&")"#);
    let path = vec![node.filled("spreadsheet_id")?.pipe("@uri"), "/values:batchGet?".into(), ranges];
    let tool = request(node, "get", path)?.field("query", json!({"valueRenderOption": render_option(node)}));
    Ok(tool.step(&[
        ("values", ".valueRanges | map(.values // [])"),
        ("ranges_count", ".valueRanges | length"),
        NO_ERROR,
    ]))
}

fn write_ranges(node: &Node<'_>) -> Outcome {
    let data = items(node, "updates")?.pipe(
        r#"map(if (.range // "") == "" or .values == null then error("each update needs `range` and `values`") else {range, values} end)"#,
    );
    let body = json!({"valueInputOption": input_option(node).field(), "data": data.field()});
    Ok(on_spreadsheet(node, "post", "/values:batchUpdate")?.field("body", body).step(&[
        ("total_updated_cells", ".totalUpdatedCells // 0"),
        ("total_updated_rows", ".totalUpdatedRows // 0"),
        NO_ERROR,
    ]))
}

fn clear_ranges(node: &Node<'_>) -> Outcome {
    let body = json!({"ranges": items(node, "ranges")?.field()});
    let tool = on_spreadsheet(node, "post", "/values:batchClear")?.field("body", body);
    Ok(tool.step(&[("cleared_ranges", ".clearedRanges"), NO_ERROR]))
}
