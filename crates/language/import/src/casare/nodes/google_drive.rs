//! Nodes for Google Drive: calls of the connector `google`.

use serde_json::Value;

use super::connection;
use super::tool::{NO_ERROR, Tool, optional_text, positive, refuse};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::reference::{self, IN_QUERY_QUOTES};
use crate::casare::step::{NodeType, Outcome};

pub(super) const TYPES: &[NodeType] = &[
    ("DriveListFilesNode", list),
    ("DriveDownloadFileNode", download),
    ("DriveExportFileNode", export),
    ("DriveUploadFileNode", upload),
    ("DriveSearchFilesNode", search),
    ("DriveGetFileNode", |node| Ok(on_file(node, "google.drive.info")?.step(&FILE_PORTS))),
    ("DriveCreateFolderNode", make_folder),
    ("DriveCopyFileNode", copy),
    ("DriveMoveFileNode", |node| relocate(node, "folder", "folder_id")),
    ("DriveRenameFileNode", |node| relocate(node, "name", "new_name")),
    ("DriveDeleteFileNode", delete),
    ("DriveShareFileNode", share),
    ("DriveCreateShareLinkNode", share_link),
    ("DriveRemoveShareNode DriveRemovePermissionNode", unshare),
    ("DriveGetPermissionsNode", permissions),
];

const FORMATS: [&str; 5] = ["pdf", "docx", "xlsx", "pptx", "txt"];

const SAVED_PORTS: [(&str, &str); 2] = [("file_path", ".path"), NO_ERROR];

/// The entries of a folder, with the names that their members have in CasareRPA.
const FILES: &str =
    ".entries | map({id, name, mimeType: .mediaType, size, createdTime: .created, modifiedTime: .modified, parents,
  webViewLink: .url, webContentLink: .downloadUrl, description, starred, trashed, shared})";

/// The same for a permission.
const PERMISSION: &str =
    "{id, type, role, emailAddress: .address, domain, displayName: .name, expirationTime: .expires, deleted}";

const FILE_PORTS: [(&str, &str); 14] = [
    ("file_id", ".id"),
    ("name", ".name"),
    ("mime_type", ".mediaType"),
    ("size", ".size // 0"),
    ("created_time", ".created"),
    ("modified_time", ".modified"),
    ("web_view_link", ".url"),
    ("web_content_link", r#".downloadUrl // """#),
    ("parents", ".parents"),
    ("description", r#".description // """#),
    ("starred", ".starred"),
    ("trashed", ".trashed"),
    ("shared", ".shared"),
    NO_ERROR,
];

fn limit(node: &Node<'_>) -> Expr {
    positive(node, "max_results").map_or(100.into(), |limit| limit.pipe(". // 100"))
}

fn on_file<'a>(node: &'a Node<'a>, operation: &'static str) -> Result<Tool<'a>, String> {
    connection::call(node, operation)?.need("file", "file_id")
}

fn list(node: &Node<'_>) -> Outcome {
    for name in ["query", "mime_type"] {
        refuse(node, name, "use `DriveSearchFiles`")?;
    }
    if node.choice("order_by", "name")? != "name" {
        return Err("`order_by` must be name; sort `files` with `ListSort`".to_owned());
    }
    // Without a folder, CasareRPA lists the whole drive.
    let folder = node.filled("folder_id").map_err(|error| format!("{error}; Fleet lists one folder, such as root"))?;

    let tool = connection::call(node, "google.drive.list")?.set("folder", folder.clone()).set("limit", limit(node));
    Ok(tool
        .step(&[("files", FILES), ("file_count", ".count"), ("has_more", ".more"), NO_ERROR])
        .port("folder_id", folder))
}

/// CasareRPA adds the extension of the file's type to a path without one.
fn download(node: &Node<'_>) -> Outcome {
    let problem = "`destination_path` has no extension; add that of the file, such as .pdf";
    let path = node.filled("destination_path")?;
    let path = match path.constant().and_then(Value::as_str) {
        Some(text) if text.rsplit(['/', '\\']).next().is_some_and(|name| name.contains('.')) => path,
        Some(_) => return Err(problem.to_owned()),
        None => path.pipe(format!(r#"if test("[.][^/\\\\]*$") then . else error("{problem}") end"#)),
    };
    Ok(connection::call(node, "google.drive.download")?.need("from", "file_id")?.set("to", path).step(&SAVED_PORTS))
}

/// As in CasareRPA, the format replaces another extension of the path.
fn export(node: &Node<'_>) -> Outcome {
    let format = node.choice("export_format", "pdf")?;
    if !FORMATS.contains(&format.as_str()) {
        return Err(format!("`export_format` must be one of {}", FORMATS.join(", ")));
    }

    let extend = format!(r#"if test("[.]{format}$"; "i") then . else sub("[.][^./\\\\]+$|/+$"; "") + ".{format}" end"#);
    let path = node.filled("destination_path")?.pipe(extend);
    let tool = connection::call(node, "google.drive.download")?.need("from", "file_id")?;
    Ok(tool.set("to", path).set("format", format).step(&SAVED_PORTS))
}

fn upload(node: &Node<'_>) -> Outcome {
    let tool = connection::call(node, "google.drive.upload")?.need("from", "file_path")?;
    let tool = tool.pass_selector("folder", "folder_id").pass_selector("name", "file_name");
    Ok(tool.step(&[("file_id", ".id"), ("name", ".name"), ("web_view_link", ".url"), NO_ERROR]))
}

/// CasareRPA does not search shared drives.
fn search(node: &Node<'_>) -> Outcome {
    let mut query = node.filled("query")?;
    if let Some(text) = node.raw("query").and_then(Value::as_str).filter(|text| text.contains('\''))
        && node.connected("query").is_none()
    {
        query = reference::query_text(text, node.scope);
    }
    if let Some(kind) = node.given("mime_type").map(|kind| kind.text().pipe(IN_QUERY_QUOTES)) {
        query = Expr::jq(format!(
            r#"if {kind} == "" then {query} else "(" + {query} + ") and mimeType = '" + {kind} + "'" end"#
        ));
    }
    let tool = connection::call(node, "google.drive.search")?.set("query", query).set("sharedDrives", false);
    let tool = tool.pass("trashed", "include_trashed", Expr::flag).set("limit", limit(node));
    Ok(tool.step(&[("files", FILES), ("file_count", ".count"), NO_ERROR]))
}

fn make_folder(node: &Node<'_>) -> Outcome {
    let tool = connection::call(node, "google.drive.makeFolder")?.need("name", "folder_name")?;
    let tool = tool.pass_selector("folder", "parent_id").pass("description", "description", optional_text);
    Ok(tool.step(&[("folder_id", ".id"), ("folder_name", ".name"), ("web_view_link", ".url"), NO_ERROR]))
}

fn copy(node: &Node<'_>) -> Outcome {
    let tool =
        on_file(node, "google.drive.copy")?.pass_selector("folder", "folder_id").pass_selector("name", "new_name");
    Ok(tool.step(&[("new_file_id", ".id"), ("name", ".name"), NO_ERROR]))
}

fn relocate(node: &Node<'_>, argument: &str, parameter: &str) -> Outcome {
    let tool = on_file(node, "google.drive.move")?.need(argument, parameter)?;
    Ok(tool.step(&[("file_id", ".id"), ("name", ".name"), ("new_parents", ".parents"), NO_ERROR]))
}

fn delete(node: &Node<'_>) -> Outcome {
    let tool = on_file(node, "google.drive.delete")?.pass("permanent", "permanent", Expr::flag);
    Ok(tool.step(&[("file_id", ".id"), NO_ERROR]))
}

fn share(node: &Node<'_>) -> Outcome {
    let role = node.text("role", "reader");
    if role == "owner".into() || node.is_set("transfer_ownership", false)? {
        return Err("Fleet does not transfer ownership; set `role` to writer, without `transfer_ownership`".to_owned());
    }

    let kind = node.choice("permission_type", "user")?;
    let tool = on_file(node, "google.drive.share")?.set("type", kind.as_str()).set("role", role);
    let tool = match kind.as_str() {
        "user" | "group" => tool.need("to", "email")?,
        "domain" => tool.need("to", "domain")?,
        "anyone" => tool,
        _ => return Err("`permission_type` must be user, group, domain or anyone".to_owned()),
    };
    let tool = tool.pass("notify", "send_notification", Expr::flag).pass("text", "email_message", optional_text);
    Ok(tool.step(&[("permission_id", ".id"), ("permission", PERMISSION), NO_ERROR]))
}

fn share_link(node: &Node<'_>) -> Outcome {
    if node.is_set("allow_file_discovery", false)? {
        return Err("`allow_file_discovery` must be false; Fleet shares a file only by its link".to_owned());
    }

    // Both of its values mean everybody who has the link.
    node.accept("access_type");
    let tool = on_file(node, "google.drive.share")?.set("type", "anyone").pass("role", "link_role", Expr::text);
    Ok(tool.step(&[("share_link", ".url"), ("permission_id", ".id"), NO_ERROR]))
}

fn unshare(node: &Node<'_>) -> Outcome {
    Ok(on_file(node, "google.drive.unshare")?.need("permission", "permission_id")?.step(&[NO_ERROR]))
}

fn permissions(node: &Node<'_>) -> Outcome {
    node.lacks("photoLink pendingOwner")?;
    node.accept("include_permissions_for_view");
    let all = format!(".permissions | map({PERMISSION})");
    Ok(on_file(node, "google.drive.permissions")?.step(&[("permissions", all.as_str()), ("count", ".count"), NO_ERROR]))
}
