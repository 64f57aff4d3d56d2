//! Nodes for FTP: calls of the tool server `ftp`.
//!
//! CasareRPA keeps one connection open, while each call of Fleet has its own. So the node that connects checks the login
//! and stores the address and the account in a variable, which the other nodes read. Secrets are never stored.

use serde_json::{Value, json};

use super::tool::{LOGIN, Tool, secret};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};
use crate::casare::{reference, task};

pub(super) const TYPES: &[NodeType] = &[
    (CONNECT, connect),
    ("FTPDisconnectNode", |_| Ok(remember(Step::value("disconnected", true), Value::Null.into()))),
    ("FTPUploadNode", upload),
    ("FTPDownloadNode", download),
    ("FTPListNode", list),
    ("FTPDeleteNode", |node| delete(node, "file", "deleted")),
    ("FTPRemoveDirNode", |node| delete(node, "folder", "removed")),
    ("FTPMakeDirNode", make_folder),
    ("FTPRenameNode", rename),
    ("FTPGetSizeNode", size),
];

const CONNECT: &str = "FTPConnectNode";
const VARIABLE: &str = "_ftp_connection";

/// The time limit of a transfer if the file has none.
const TRANSFER_SECONDS: f64 = 3600.0;

fn remember(step: Step, connection: Expr) -> Step {
    step.port(VARIABLE, connection).store(Some(VARIABLE.to_owned()), VARIABLE)
}

fn connect(node: &Node<'_>) -> Outcome {
    let (host, port) = (node.required("host")?, node.integer("port", 21));
    let mut stored = vec![
        ("server", reference::concatenate(["ftp://".into(), host, ":".into(), port])),
        ("tls", node.flag("use_tls", false)),
        ("timeoutSeconds", node.number("timeout", 30)),
    ];
    let mut tool = Tool::new(node, "ftp.info").set("path", ".");
    for ((argument, name), default) in LOGIN.into_iter().zip(["anonymous", ""]) {
        match secret(node, name) {
            Some(secret) => tool = tool.set(argument, secret),
            None => stored.push((argument, node.given(name).map_or(default.into(), Expr::text))),
        }
    }
    let connection = Expr::Term(task::object(stored.iter().map(|(name, value)| (*name, value))));
    let tool = stored.into_iter().fold(tool, |tool, (argument, value)| tool.set(argument, value));
    with_retries(node, remember(Step::task(tool.task()).ports(&[("connected", "true")]), connection))
}

/// A call with the arguments of the last connection.
fn call<'a>(node: &'a Node<'a>, tool: &'static str) -> Result<Tool<'a>, String> {
    let vertices = &node.scope.graph.vertices;
    let accounts =
        || (0..vertices.len()).filter(|at| vertices[*at].type_name == CONNECT).map(|at| Node::new(node.scope, at));
    let stored = |name: &str| node.variable(&format!("{VARIABLE}.{name}"));
    let server = stored("server").pipe(r#". // error("there is no FTP connection; run an FTPConnectNode first")"#);
    let mut tool = Tool::new(node, tool).set("server", server).set("tls", stored("tls"));
    for (argument, name) in LOGIN {
        let mut secrets = accounts().map(|account| secret(&account, name));
        let first = secrets.next().ok_or("the file has no FTPConnectNode")?;
        if secrets.any(|other| other != first) {
            return Err(format!("the FTPConnectNodes have different secrets for `{name}`; move each into a subflow"));
        }
        tool = tool.set(argument, first.unwrap_or_else(|| stored(argument)));
    }
    Ok(tool.set("timeoutSeconds", stored("timeoutSeconds")))
}

fn with_retries(node: &Node<'_>, step: Step) -> Outcome {
    Ok(step.retry_delay(node.seconds("retry_delay", "retry_interval", 2.0)?))
}

fn transfer(node: &Node<'_>, tool: Tool<'_>, ports: &[(&str, &str)]) -> Outcome {
    if !node.is_set("binary_mode", true)? {
        return Err("`binary_mode: false` is not supported, because Fleet never converts line ends".to_owned());
    }
    // The `timeout` of the connection limits a pause in CasareRPA, but it would limit the whole transfer here.
    let mut task = tool.set("timeoutSeconds", node.scope.settings.timeout_seconds.unwrap_or(TRANSFER_SECONDS)).task();
    task["timeout"] = node.timeout("timeout", TRANSFER_SECONDS);
    with_retries(node, Step::task(task).ports(ports))
}

fn upload(node: &Node<'_>) -> Outcome {
    let tool = call(node, "ftp.upload")?.need("from", "local_path")?.need("to", "remote_path")?;
    let tool = tool.set("overwrite", true).pass("makeFolders", "create_dirs", Expr::flag);
    transfer(node, tool, &[("uploaded", "true"), ("bytes_sent", ".size")])
}

fn download(node: &Node<'_>) -> Outcome {
    let tool = call(node, "ftp.download")?.need("from", "remote_path")?.need("to", "local_path")?;
    transfer(
        node,
        tool.pass("overwrite", "overwrite", Expr::flag),
        &[("downloaded", "true"), ("bytes_received", ".size")],
    )
}

/// The items are those of the command `NLST` on common servers: paths, without the names that begin with a dot.
fn list(node: &Node<'_>) -> Outcome {
    if node.is_set("detailed", false)? {
        return Err("`detailed` is not supported; use `ftp.list`, whose entries have the size and the time".to_owned());
    }
    let path = node.text("remote_path", ".").pipe(r#"if . == "" then "." end"#);
    let folder = path.pipe(r#"if . == "." then "" else rtrimstr("/") + "/" end"#);
    let items = format!(r#"[.entries[].name | select(startswith(".") | not) | {folder} + .]"#);
    let step = call(node, "ftp.list")?.set("path", path).step(&[]);
    Ok(step.output(format!("{items} | {{items: ., count: length}}")).members("items count"))
}

/// The tool deletes files and empty folders alike, so the node first checks which of them the path is.
fn delete(node: &Node<'_>, kind: &str, port: &str) -> Outcome {
    let path = node.required("remote_path")?.text();
    let is_wrong = if kind == "folder" { r#".exists and .type != "folder""# } else { r#".type == "folder""# };
    let checked = Expr::jq(format!(r#"if {is_wrong} then error({path} + " is not a {kind}") else {path} end"#));
    let inspect = call(node, "ftp.info")?.set("path", path).task();
    let delete = call(node, "ftp.delete")?.set("path", checked).task();
    Ok(Step::task(json!({"do": [{"fetch": inspect}, {"request": delete}]})).ports(&[(port, ".deleted")]))
}

fn make_folder(node: &Node<'_>) -> Outcome {
    node.accept("parents");
    Ok(call(node, "ftp.makeFolder")?.need("path", "remote_path")?.step(&[("created", "true")]))
}

/// The tool takes a missing source and an existing target for its own earlier work, so the node first checks the source.
fn rename(node: &Node<'_>) -> Outcome {
    let path = node.required("old_path")?.text();
    let checked = Expr::jq(format!(r#"if .exists then {path} else error({path} + " does not exist") end"#));
    let inspect = call(node, "ftp.info")?.set("path", path).task();
    let rename = call(node, "ftp.move")?.set("from", checked).need("to", "new_path")?.set("overwrite", true).task();
    Ok(Step::task(json!({"do": [{"fetch": inspect}, {"request": rename}]})).ports(&[("renamed", "true")]))
}

fn size(node: &Node<'_>) -> Outcome {
    let ports = [("found", r#".type == "file""#), ("size", r#"if .type == "file" then .size else 0 end"#)];
    Ok(call(node, "ftp.info")?.need("path", "remote_path")?.step(&ports))
}
