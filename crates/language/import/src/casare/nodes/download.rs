//! The node that downloads a file, with or without the browser.
//!
//! CasareRPA uses the browser only with `use_browser`. Fleet also uses it in every file that opens one, because the
//! download may need its login. The job never changes this choice: a lost browser looks like one that was
//! never opened, and a request without its login could save a login page as the file.

use serde_json::{Value, json};

use super::browser::{address, page, time_limit};
use super::tool::Tool;
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};
use crate::casare::task;

pub(super) const TYPES: &[NodeType] = &[("DownloadFileNode", download)];

/// The types that start a browser.
const OPENERS: [&str; 3] = ["LaunchBrowserNode", "GoToURLNode", "NewTabNode"];

const TIMEOUT_SECONDS: f64 = 30.0;

/// A filter for the last part of an address's path.
const NAME_IN_URL: &str = r#"sub("[?#].*"; "") | split("/")[3:][-1] // "" | . as $name | try @urid catch $name"#;
/// A filter for a name that cannot lead out of its folder.
const PLAIN_NAME: &str = r#"sub("(?s).*[/\\\\:]"; "") | if IN("", ".", "..") then "download" else . end"#;

fn download(node: &Node<'_>) -> Outcome {
    let has_browser = node.scope.graph.vertices.iter().any(|vertex| OPENERS.contains(&vertex.type_name));
    // A reference or a connection may ask for the browser too.
    let needs_browser = node.flag("use_browser", false) != false.into();
    let task = if has_browser || needs_browser { in_browser(node)? } else { json!({"do": directly(node)?}) };
    let ports = [("path", ".path"), ("size", ".size"), ("attachment_file", "[.path]")];
    Ok(Step::task(task).ports(&ports).alias("file_path", "path"))
}

fn in_browser(node: &Node<'_>) -> Result<Value, String> {
    let tool = page(node, "browser.download").need("url", "url")?.pass("path", "save_path", Expr::text);
    Ok(tool.pass("fileName", "filename", Expr::text).task())
}

/// The tasks that choose the path, and download the content to it.
fn directly(node: &Node<'_>) -> Result<Value, String> {
    let url = address(node.required("url")?.text());
    let name = node.text("filename", "").pipe(format!(r#"if . == "" then {} else . end"#, url.pipe(NAME_IN_URL)));
    let target = node.text("save_path", "").pipe(r#"if . == "" then "Downloads/" else . end"#);
    let in_folder = format!(r#"({target} | rtrimstr("/")) + "/" + {}"#, name.pipe(PLAIN_NAME));
    let path = format!(r#"if .type == "folder" or ({target} | endswith("/")) then {in_folder} else {target} end"#);
    let mut inspect = Tool::new(node, "files.info").set("path", target).task();
    inspect["output"] = json!({"as": Expr::jq(format!("{{path: ({path})}}")).field()});
    let limit = time_limit(node).unwrap_or(TIMEOUT_SECONDS.into());
    let request = json!({
        "call": "http",
        "with": {"method": "get", "endpoint": Expr::jq(url).raw().field(), "redirect": true},
        "timeout": {"after": task::duration(&limit)},
        "metadata": {"fleet": {"saveTo": "${ .path }"}},
    });
    Ok(json!([{"fetch": inspect}, {"request": request}]))
}
