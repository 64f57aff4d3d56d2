//! The node that sends a file in a form.
//!
//! The body of `call: http` is text or a whole file. So the job writes the form to a temporary file in the robot's working
//! directory, and sends that.

use serde_json::json;

use super::http::{self, RESPONSE_PORTS};
use super::tool::Tool;
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};
use crate::casare::task;

pub(super) const TYPES: &[NodeType] = &[("HttpUploadFileNode", upload)];

/// Whoever made the file did not know the id of the job.
const BOUNDARY: &str = r#""fleet-\($workflow.id)""#;

fn upload(node: &Node<'_>) -> Outcome {
    let path = node.required("file_path")?.text();
    let temporary = Expr::Term(format!(r#"".upload-\($workflow.id)-{}""#, node.index));
    let (field, name) = (node.text("field_name", "file"), path.pipe(r#"sub(".*[/\\\\]"; "")"#));
    let form = Expr::jq(format!(".content | multipart({BOUNDARY}; {field}; {name}; {})", node.dict("extra_fields")));
    let read = Tool::new(node, "files.read").set("path", path).set("format", "base64").task();
    let write = Tool::new(node, "files.write").set("path", temporary.clone()).set("content", form);

    let mut with = http::arguments(node, &"post".into(), "url")?;
    let others = r#"with_entries(select(.key | ascii_downcase != "content-type"))"#;
    let content_type = format!(r#"{others} | ."Content-Type" = "multipart/form-data; boundary=" + {BOUNDARY}"#);
    with["headers"] = node.dict("headers").pipe(content_type).field();
    with["redirect"] = false.into();
    let metadata = json!({"fleet": {"sendFile": temporary.field()}});
    let call = json!({"call": "http", "with": with, "metadata": metadata, "timeout": node.timeout("timeout", 300.0)});

    let mut delete = Tool::new(node, "files.delete").set("path", temporary).task();
    delete["output"] = json!({"as": "${ $input }"});
    let fail = task::raise(&Expr::jq("$error | error_type"), &Expr::jq("$error | error_message"));
    let send = json!({
        "try": [{"respond": http::with_any_status(call)}],
        "catch": {"do": [{"delete": delete}, {"fail": fail}]},
    });
    let write = write.set("format", "base64").task();
    let tasks = json!([{"fetch": read}, {"compose": write}, {"send": send}, {"delete": delete}]);
    Ok(Step::task(json!({"do": tasks})).ports(&RESPONSE_PORTS).retry_delay(node.amount("retry_delay", 2.0)?))
}
