//! Nodes for the structure of Google's spreadsheets: their sheets, rows and columns. Most are one change of `batchUpdate`.

use serde_json::{Value, json};

use super::connection;
use super::google_sheets::{SPREADSHEETS_URL, in_sheet, on_spreadsheet, request, text_or, writing};
use super::tool::{NO_ERROR, TIMEOUT_SECONDS, Tool, optional_text};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::reference::concatenate;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[
    ("SheetsCreateSpreadsheetNode", create),
    ("SheetsGetSpreadsheetNode", |node| describe(node, ".sheets | map(.properties.title)")),
    ("SheetsGetSheetInfoNode", |node| describe(node, SHEETS)),
    ("SheetsAddSheetNode", add_sheet),
    ("SheetsDeleteSheetNode", |node| {
        change(node, &format!("{{deleteSheet: {{sheetId: {}}}}}", sheet_id(node, "sheet_id")?))
    }),
    ("SheetsRenameSheetNode", rename_sheet),
    ("SheetsDuplicateSheetNode", duplicate_sheet),
    ("SheetsCopySheetNode", copy_sheet),
    ("SheetsInsertRowNode", insert_row),
    ("SheetsDeleteRowNode", delete_rows),
    ("SheetsInsertColumnNode", |node| change_columns(node, "insertDimension", "column_index")),
    ("SheetsDeleteColumnNode", |node| change_columns(node, "deleteDimension", "start_column")),
    ("SheetsAutoResizeNode", resize),
];

/// The sheets of a spreadsheet, with the names that their members have in CasareRPA.
const SHEETS: &str = ".sheets | map(.properties | {sheet_id: (.sheetId // 0), title, index: (.index // 0)}
  + (.gridProperties | {row_count: .rowCount, column_count: .columnCount,
    frozen_row_count: (.frozenRowCount // 0), frozen_column_count: (.frozenColumnCount // 0)}))";

fn create(node: &Node<'_>) -> Outcome {
    node.lacks_port("result")?;
    let sheets = node.list("sheets").pipe(r#"if . == [] then ["Sheet1"] end | map({properties: {title: .}})"#);
    let properties =
        json!({"title": node.filled("title")?.field(), "locale": text_or(node, "locale", "en_US").field()});
    let tool = Tool::new(node, "http").set("connection", connection::name(node, "google")?).set("method", "post");
    let tool = tool.set("endpoint", SPREADSHEETS_URL.trim_end_matches('/'));
    Ok(tool.field("body", json!({"properties": properties, "sheets": sheets.field()})).step(&[
        ("spreadsheet_id", ".spreadsheetId"),
        ("spreadsheet_url", r#""https://docs.google.com/spreadsheets/d/" + .spreadsheetId"#),
        NO_ERROR,
    ]))
}

fn describing<'a>(node: &'a Node<'a>) -> Result<Tool<'a>, String> {
    Ok(on_spreadsheet(node, "get", "")?.field("query", json!({"fields": "properties,sheets(properties)"})))
}

fn describe(node: &Node<'_>, sheets: &str) -> Outcome {
    // No port has the cells.
    node.accept("include_grid_data");
    Ok(describing(node)?.step(&[
        ("title", ".properties.title"),
        ("locale", ".properties.locale"),
        ("sheets", sheets),
        ("sheet_count", ".sheets | length"),
        NO_ERROR,
    ]))
}

/// A parameter with the id of a sheet. An empty one must not become 0, which is the first sheet.
fn sheet_id(node: &Node<'_>, name: &str) -> Result<Expr, String> {
    Ok(node.filled(name)?.integer())
}

/// The call for the change that a jq program returns.
fn changing<'a>(node: &'a Node<'a>, program: &str) -> Result<Tool<'a>, String> {
    Ok(on_spreadsheet(node, "post", ":batchUpdate")?.field("body", json!({"requests": [Expr::jq(program).field()]})))
}

fn change(node: &Node<'_>, program: &str) -> Outcome {
    Ok(changing(node, program)?.step(&[NO_ERROR]))
}

fn add_sheet(node: &Node<'_>) -> Outcome {
    let title = node.filled("sheet_name")?;
    let rows = node.integer("row_count", 1000);
    let columns = node.integer("column_count", 26);
    let properties = format!("{{title: {title}, gridProperties: {{rowCount: {rows}, columnCount: {columns}}}}}");
    Ok(change(node, &format!("{{addSheet: {{properties: {properties}}}}}"))?.ports(&[
        ("sheet_id", ".replies[0].addSheet.properties.sheetId"),
        ("sheet_name", ".replies[0].addSheet.properties.title"),
    ]))
}

fn rename_sheet(node: &Node<'_>) -> Outcome {
    let properties = format!("{{sheetId: {}, title: {}}}", sheet_id(node, "sheet_id")?, node.filled("new_name")?);
    change(node, &format!(r#"{{updateSheetProperties: {{properties: {properties}, fields: "title"}}}}"#))
}

fn duplicate_sheet(node: &Node<'_>) -> Outcome {
    let source = sheet_id(node, "source_sheet_id")?;
    let [name, index] =
        ["new_sheet_name", "insert_index"].map(|name| node.given(name).map_or(().into(), optional_text));
    let members = format!(
        "{{sourceSheetId: {source}, newSheetName: {name}, insertSheetIndex: ({index} | if . then as_integer end)}}"
    );
    Ok(change(node, &format!("{{duplicateSheet: ({members} | map_values(values))}}"))?.ports(&[
        ("new_sheet_id", ".replies[0].duplicateSheet.properties.sheetId"),
        ("new_sheet_name", ".replies[0].duplicateSheet.properties.title"),
    ]))
}

fn copy_sheet(node: &Node<'_>) -> Outcome {
    let source = node.filled("source_spreadsheet_id")?.pipe("@uri");
    let path = vec![source, "/sheets/".into(), sheet_id(node, "source_sheet_id")?, ":copyTo".into()];
    let body = json!({"destinationSpreadsheetId": node.filled("destination_spreadsheet_id")?.field()});
    let tool = request(node, "post", path)?.field("body", body);
    Ok(tool.step(&[("new_sheet_id", ".sheetId"), ("new_sheet_name", ".title"), NO_ERROR]))
}

/// A jq object for rows or columns. Their indices begin at 0.
fn span(sheet: &Expr, dimension: &Expr, start: &Expr, end: &Expr) -> String {
    format!("{{sheetId: {sheet}, dimension: {dimension}, startIndex: {start}, endIndex: {end}}}")
}

/// The parameter `row_num`. An empty one must not become the first row.
fn row_number(node: &Node<'_>) -> Expr {
    let number = node.filled("row_num").map_or_else(|_| 1.into(), Expr::integer);
    number.pipe(r#"if . < 1 then error("`row_num` must be at least 1") end"#)
}

/// The span of `count` rows from `row_num`, for a task whose input describes the spreadsheet.
fn row_span(node: &Node<'_>, count: &Expr) -> String {
    let name = text_or(node, "sheet_name", "Sheet1");
    let sheet = format!(
        r#"first(.sheets[].properties | select(.title == {name}) | .sheetId // 0) // error("there is no sheet " + {name})"#
    );
    let start = row_number(node).pipe(". - 1");
    span(&Expr::jq(sheet), &"ROWS".into(), &start, &start.pipe(format!(". + {count}")))
}

/// The step that describes the spreadsheet, and then runs `tasks`.
fn after_describing(node: &Node<'_>, mut tasks: Vec<Value>) -> Outcome {
    tasks.insert(0, json!({"fetch": describing(node)?.task()}));
    Ok(Step::task(json!({"do": tasks, "timeout": node.timeout("timeout", TIMEOUT_SECONDS)})).ports(&[NO_ERROR]))
}

fn insert_row(node: &Node<'_>) -> Outcome {
    let row = row_number(node);
    let insertion =
        format!("{{insertDimension: {{range: {}, inheritFromBefore: ({row} > 1)}}}}", row_span(node, &1.into()));
    let values = node.list("values");
    let mut fill = writing(node, in_sheet(node, concatenate(["A".into(), row.clone()])), values.pipe("[.]"))?.task();
    fill["if"] = values.pipe(". != []").field();

    let tasks = vec![json!({"request": changing(node, &insertion)?.task()}), json!({"save": fill})];
    Ok(after_describing(node, tasks)?.port("inserted_row", row).once())
}

fn delete_rows(node: &Node<'_>) -> Outcome {
    let count = node.integer("num_rows", 1).pipe("if . == 0 then 1 end");
    let deletion = changing(node, &format!("{{deleteDimension: {{range: {}}}}}", row_span(node, &count)))?;
    Ok(after_describing(node, vec![json!({"request": deletion.task()})])?.port("deleted_rows", count))
}

fn change_columns(node: &Node<'_>, kind: &str, start: &str) -> Outcome {
    let start = node.filled(start)?.integer();
    let end = start.pipe(format!(". + {}", node.integer("num_columns", 1)));
    let range = span(&sheet_id(node, "sheet_id")?, &"COLUMNS".into(), &start, &end);
    change(node, &format!("{{{kind}: {{range: {range}}}}}"))
}

fn resize(node: &Node<'_>) -> Outcome {
    let end = node.integer("end_index", 0).pipe("if . == 0 then 26 end");
    let dimension = text_or(node, "dimension", "COLUMNS");
    let range = span(&node.integer("sheet_id", 0), &dimension, &node.integer("start_index", 0), &end);
    change(node, &format!("{{autoResizeDimensions: {{dimensions: {range}}}}}"))
}
