//! Nodes for the dialogs and the cookies of the job's browser.

use serde_json::{Value, json};

use super::browser::{finish, first_match, page, time_limit};
use super::tool::Tool;
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};
use crate::casare::task;

pub(super) const TYPES: &[NodeType] = &[("BrowserAlertHandleNode", dialog), ("CookieManagementNode", cookies)];

const LOOKS_PER_SECOND: f64 = 2.0;

/// The browser answers a dialog at once, as it was told before, and reports it in the next result. So the node gives the
/// answer first, and then makes calls until one reports a dialog.
fn dialog(node: &Node<'_>) -> Outcome {
    let action = node.choice("action", "accept")?;
    if !["accept", "dismiss"].contains(&action.as_str()) {
        return Err(format!("`action` must be accept or dismiss, not `{action}`"));
    }
    let answer = |accept: bool| Tool::new(node, "browser.dialog").set("accept", accept);
    let mut prepare = answer(action == "accept").pass("text", "prompt_text", Expr::text).task();
    // Its result reports earlier dialogs, which got another answer.
    prepare["output"] = json!({"as": "${ {} }"});
    let mut tasks = vec![json!({"answer": prepare})];
    if let Some(selector) = node.given("trigger_selector") {
        tasks.push(json!({"click": first_match(page(node, "browser.click"), Some(selector))?.task()}));
    }
    let looks = time_limit(node).unwrap_or(30.into()).pipe(format!("[range(. * {LOOKS_PER_SECOND} | ceil)]"));
    let look = page(node, "browser.evaluate").set("script", "0").task();
    let pause = json!({"wait": task::duration(&LOOKS_PER_SECOND.recip().into())});
    let each = json!({"each": "look", "at": "look_index", "in": looks.field()});
    let is_missing = "${ .dialogs == null }";
    tasks.push(json!({"await": {"for": each, "while": is_missing, "do": [{"pause": pause}, {"look": look}]}}));
    let advice = "no dialog appeared; if a click opens it, give the selector of that click in `trigger_selector`";
    let fail = task::raise(&"TimeoutError".into(), &advice.into());
    tasks.push(json!({"missing": {"if": is_missing, "do": [{"reset": answer(false).task()}, {"fail": fail}]}}));
    let ports = [("message", ".dialogs[0].message"), ("dialog_type", ".dialogs[0].type")];
    Ok(Step::task(json!({"do": tasks})).ports(&ports).port("action_taken", action.into()))
}

fn cookies(node: &Node<'_>) -> Outcome {
    let all = || page(node, "browser.cookies");
    let (tool, list) = match node.choice("operation", "get")?.as_str() {
        "get" => {
            let name = node.given("cookie_name").map(|name| name.text().pipe(r#"if . == "" then empty end"#));
            (all().maybe("name", name), Expr::jq(".cookies"))
        }
        "export" => (all(), Expr::jq(".cookies")),
        "set" | "import" => {
            let list = new_cookies(node)?;
            (page(node, "browser.setCookies").set("cookies", list.clone()), list)
        }
        "delete" => (page(node, "browser.deleteCookies").set("name", node.filled("cookie_name")?), json!([]).into()),
        "delete_all" => (page(node, "browser.deleteCookies"), json!([]).into()),
        other => {
            return Err(format!("`operation` must be get, set, delete, delete_all, export or import, not `{other}`"));
        }
    };
    let step = finish(tool, &[("count", ".count")]).port("cookie", list.pipe(".[0] // {}"));
    Ok(step.port("cookies", list.pipe("json_text(null; false)")))
}

/// The cookies in JSON, or else the one that the other settings describe.
fn new_cookies(node: &Node<'_>) -> Result<Expr, String> {
    if let Some(given) = node.json("cookies_json cookies_input") {
        return Ok(given.pipe(r#"parsed_json | if type == "object" then [.] end | map(map_values(values))"#));
    }
    let members = [
        ("name", node.filled("cookie_name")?),
        ("value", node.text("cookie_value", "")),
        ("domain", node.given("domain").map_or(Value::Null.into(), Expr::text)),
        ("path", node.text("path", "/")),
        ("expires", node.number("expires", 0).pipe("if . > 0 then now + . else null end")),
        ("secure", node.flag("secure", false)),
        ("httpOnly", node.flag("http_only", false)),
        ("sameSite", node.text("same_site", "None")),
    ];
    let cookie = Expr::Term(task::object(members.iter().map(|(name, value)| (*name, value))));
    // Chromium rejects the default `None` for a cookie that is not secure.
    Ok(cookie.pipe(r#"[if .sameSite == "None" and (.secure | not) then del(.sameSite) end | map_values(values)]"#))
}
