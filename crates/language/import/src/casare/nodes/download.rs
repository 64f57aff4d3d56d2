//! The node that downloads a file, with or without the browser.
//!
//! CasareRPA uses the browser only with `use_browser`. Fleet uses it whenever it is open, because the result of an HTTP
//! call has a size limit.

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
    let may_have_browser = node.scope.graph.vertices.iter().any(|vertex| OPENERS.contains(&vertex.type_name));
    // A reference or a connection may ask for the browser too.
    let needs_browser = node.flag("use_browser", false) != false.into();
    let task = match (needs_browser, may_have_browser) {
        (true, _) => in_browser(node)?,
        (false, false) => json!({"do": directly(node)?}),
        (false, true) => {
            let catch = json!({"when": r#"${ $error.type | endswith("/lost") }"#, "do": directly(node)?});
            json!({"try": [{"request": in_browser(node)?}], "catch": catch})
        }
    };
    let ports = [("path", ".path"), ("size", ".size"), ("attachment_file", "[.path]")];
    Ok(Step::task(task).ports(&ports).alias("file_path", "path"))
}

fn in_browser(node: &Node<'_>) -> Result<Value, String> {
    let tool = page(node, "browser.download").need("url", "url")?.pass("path", "save_path", Expr::text);
    Ok(tool.pass("fileName", "filename", Expr::text).task())
}

/// The tasks that choose the path, request the content, and write it.
fn directly(node: &Node<'_>) -> Result<Value, String> {
    let url = address(node.required("url")?.text());
    let name = node.text("filename", "").pipe(format!(r#"if . == "" then {} else . end"#, url.pipe(NAME_IN_URL)));
    let target = node.text("save_path", "").pipe(r#"if . == "" then "Downloads/" else . end"#);
    let in_folder = format!(r#"({target} | rtrimstr("/")) + "/" + {}"#, name.pipe(PLAIN_NAME));
    let path = format!(r#"if .type == "folder" or ({target} | endswith("/")) then {in_folder} else {target} end"#);
    let mut inspect = Tool::new(node, "files.info").set("path", target).task();
    inspect["output"] = json!({"as": Expr::jq(format!("{{path: ({path})}}")).field()});
    let limit = time_limit(node).unwrap_or(TIMEOUT_SECONDS.into());
    let fetch = json!({
        "call": "http",
        "with": {"method": "get", "endpoint": Expr::jq(url).field(), "output": "raw", "redirect": true},
        "timeout": {"after": task::duration(&limit)},
        "output": {"as": "${ {path: $input.path, content: .} }"},
    });
    let save = Tool::new(node, "files.write").set("path", Expr::jq(".path")).set("content", Expr::jq(".content"));
    Ok(json!([{"_inspect": inspect}, {"fetch": fetch}, {"save": save.set("format", "base64").task()}]))
}
