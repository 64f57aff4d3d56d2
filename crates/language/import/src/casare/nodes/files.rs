//! Nodes for files, folders, CSV, JSON files and archives: calls of the tool server `files`.

use serde_json::Value;

use super::tool::{Tool, positive, several, with_table_ports};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome};

pub(super) const TYPES: &[NodeType] = &[
    ("ReadFileNode", read),
    ("WriteFileNode", write),
    ("AppendFileNode", append),
    ("DeleteFileNode DeleteDirectoryNode", delete),
    ("CopyFileNode", |node| transfer(node, "files.copy")),
    ("MoveFileNode", |node| transfer(node, "files.move")),
    ("CreateDirectoryNode", create_directory),
    ("ListFilesNode", |node| list(node, "files")),
    ("ListDirectoryNode", |node| list(node, "all")),
    ("FileExistsNode", exists),
    ("GetFileSizeNode", size),
    ("GetFileInfoNode", info),
    ("ReadCSVNode", read_csv),
    ("WriteCSVNode", write_csv),
    ("ReadJSONFileNode ReadJSONNode", read_json),
    ("WriteJSONFileNode WriteJSONNode", write_json),
    ("ZipFilesNode", zip),
    ("UnzipFilesNode", unzip),
    ("FileSystemSuperNode StructuredDataSuperNode", by_action),
];

const FILE: &str = "file_path path";
const FOLDER: &str = "directory_path dir_path directory path";
const WRITTEN: [(&str, &str); 3] = [("file_path", ".path"), ("attachment_file", "[.path]"), ("bytes_written", ".size")];
const INFO: [(&str, &str); 9] = [
    ("exists", ".exists"),
    ("is_file", r#".type == "file""#),
    ("is_dir", r#".type == "folder""#),
    ("is_directory", r#".type == "folder""#),
    ("size", ".size"),
    ("modified", "(.modified | values | as_time | time_seconds | local_time | iso_text) // null"),
    ("name", ".name"),
    ("extension", r#".name // "" | [scan(".(\\.[^.]+)$")][0][0] // """#),
    ("parent", r#".path | sub("/?[^/]*$"; "")"#),
];

/// An action such as `Read File` is the node of the same name.
fn by_action(node: &Node<'_>) -> Outcome {
    let action = node.choice("action", "")?;
    let name = format!("{}node", action.replace([' ', '_'], ""));
    let is_named = |own: &str| own.eq_ignore_ascii_case(&name) && !own.ends_with("SuperNode");
    let found = TYPES.iter().find(|(names, _)| names.split(' ').any(is_named));
    found.ok_or_else(|| format!("the action `{action}` is not supported"))?.1(node)
}

/// A call for one file. Without an encoding, the tools detect it or write UTF-8.
pub(super) fn on_file<'a>(node: &'a Node<'a>, tool: &'static str) -> Result<Tool<'a>, String> {
    let is_default = |encoding: &Expr| ["utf-8", "utf8"].iter().any(|name| *encoding == (*name).into());
    let encoding = node.given("encoding").filter(|encoding| !is_default(encoding));
    Ok(Tool::new(node, tool).need("path", FILE)?.unless_null("encoding", encoding))
}

fn read(node: &Node<'_>) -> Outcome {
    let format = node.is_set("binary_mode", false)?.then(|| "base64".into());
    Ok(on_file(node, "files.read")?.maybe("format", format).step(&[("content", ".content"), ("size", ".size")]))
}

fn write(node: &Node<'_>) -> Outcome {
    if node.is_set("append_mode", false)? {
        return append(node);
    }
    let format = node.is_set("binary_mode", false)?.then(|| "base64".into());
    Ok(on_file(node, "files.write")?.set("content", node.text("content", "")).maybe("format", format).step(&WRITTEN))
}

fn append(node: &Node<'_>) -> Outcome {
    let content = node.text("content", "");
    let step = on_file(node, "files.append")?.set("content", content.clone()).step(&WRITTEN[..2]);
    Ok(step.port("bytes_written", content.pipe("utf8bytelength")))
}

fn delete(node: &Node<'_>) -> Outcome {
    let tool = Tool::new(node, "files.delete").need("path", &format!("file_path {FOLDER}"))?;
    Ok(tool.pass("recursive", "recursive", Expr::flag).step(&[("deleted_path", ".path"), ("deleted", ".deleted")]))
}

fn transfer(node: &Node<'_>, tool: &'static str) -> Outcome {
    let tool = Tool::new(node, tool).need("from", "source_path source")?;
    let tool = tool.need("to", "dest_path destination destination_path")?.pass("overwrite", "overwrite", Expr::flag);
    Ok(tool.step(&[("dest_path", ".path"), ("bytes_copied", ".size")]).alias("destination", "dest_path"))
}

fn create_directory(node: &Node<'_>) -> Outcome {
    let step = Tool::new(node, "files.makeFolder").need("path", FOLDER)?.step(&[("dir_path", ".path")]);
    Ok(step.alias("directory_path", "dir_path"))
}

fn list(node: &Node<'_>, only: &str) -> Outcome {
    let only = match (node.is_set("files_only", false)?, node.is_set("dirs_only", false)?) {
        (false, false) if !node.is_set("include_dirs", true)? => "files",
        (false, false) if !node.is_set("include_files", true)? => "folders",
        (false, false) => only,
        (true, _) => "files",
        (_, true) => "folders",
    };
    let tool = Tool::new(node, "files.list").need("path", FOLDER)?.pass("pattern", "pattern", Expr::text);
    let tool = tool
        .pass("recursive", "recursive", Expr::flag)
        .set("only", only)
        .unless_null("limit", positive(node, "max_results"));
    Ok(tool.step(&[
        ("items", "[.entries[].path]"),
        ("files", r#"[.entries[] | select(.type != "folder").path]"#),
        ("directories", r#"[.entries[] | select(.type == "folder").path]"#),
        ("count", ".count"),
    ]))
}

fn exists(node: &Node<'_>) -> Outcome {
    let exists = match node.choice("check_type", "any")?.as_str() {
        "file" => INFO[1].1,
        "directory" => INFO[2].1,
        _ => INFO[0].1,
    };
    Ok(Tool::new(node, "files.info").need("path", FILE)?.step(&[("exists", exists)]).ports(&INFO[1..4]))
}

fn size(node: &Node<'_>) -> Outcome {
    Ok(info(node)?.output(r#"if .exists then . else error("`\(.path)` does not exist") end"#))
}

fn info(node: &Node<'_>) -> Outcome {
    Ok(Tool::new(node, "files.info").need("path", FILE)?.step(&INFO))
}

fn read_csv(node: &Node<'_>) -> Outcome {
    let has_header = node.flag("has_header", true);
    let tool = on_file(node, "files.readCsv")?.set("header", has_header.clone()).set("doubtfulRows", "keep");
    let first_row = positive(node, "skip_rows").map(|rows| rows.pipe(". + 1"));
    // The comma is the editor's default, so the tool may detect another separator.
    let tool = tool.unless_null("separator", node.given("delimiter").filter(|separator| *separator != ",".into()));
    let tool = tool.unless_null("firstRow", first_row).unless_null("limit", positive(node, "max_rows"));
    Ok(with_table_ports(tool.step(&[]), &has_header, positive(node, "max_rows")).alias("rows", "data"))
}

fn write_csv(node: &Node<'_>) -> Outcome {
    node.required("data rows")?;
    let columns = Some(node.list("headers")).filter(|columns| *columns != Value::Array(Vec::new()).into());
    let tool = on_file(node, "files.writeCsv")?.set("rows", node.list("data rows")).maybe("columns", columns);
    let tool = tool.pass("header", "write_header", Expr::flag).pass("separator", "delimiter", Expr::text);
    Ok(tool.step(&WRITTEN).ports(&[("row_count", ".count")]))
}

fn read_json(node: &Node<'_>) -> Outcome {
    Ok(on_file(node, "files.read")?.set("format", "json").step(&[("data", ".content")]))
}

fn write_json(node: &Node<'_>) -> Outcome {
    let data = node.required("data")?;
    Ok(on_file(node, "files.write")?.set("content", data).set("format", "json").step(&WRITTEN))
}

fn zip(node: &Node<'_>) -> Outcome {
    let tool = Tool::new(node, "files.pack").need("path", "zip_path")?;
    let tool = match node.given("files").filter(|files| *files != Value::Array(Vec::new()).into()) {
        Some(files) => tool.set("from", several(files)),
        None => {
            // The last parts of the path may be a pattern.
            let source = node.required("source_path files")?.text();
            let folder = source.pipe(r#"sub("/?[^/]*[*?].*$"; "") | if . == "" then "." end"#);
            let pattern = source.pipe(r#"if test("[*?]") then split("/")[-1] else empty end"#);
            let base = source.pipe(format!(r#"if test("[*?]") then {folder} else empty end"#));
            tool.set("from", folder.pipe("[.]")).set("pattern", pattern).set("base", base)
        }
    };
    let tool = tool.pass("base", "base_dir", Expr::text);
    Ok(tool.step(&[("zip_path", ".path"), ("attachment_file", "[.path]"), ("file_count", ".count")]))
}

fn unzip(node: &Node<'_>) -> Outcome {
    let tool = Tool::new(node, "files.unpack").need("path", "zip_path")?.need("to", "extract_to")?;
    Ok(tool.step(&[("extract_to", ".path"), ("files", ".files"), ("file_count", ".count")]))
}
