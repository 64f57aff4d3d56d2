//! Nodes for HTTP. As in CasareRPA, a response with an error status is a result, and only a missing response is an error.

use serde_json::{Value, json};

use super::tool::refuse;
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::reference::Piece;
use crate::casare::step::{NodeType, Outcome, Step};
use crate::casare::{reference, task};

pub(super) const TYPES: &[NodeType] = &[
    ("HttpRequestNode HttpSuperNode", request),
    ("HttpDownloadFileNode", download),
    ("WebhookNotifyNode", notify),
    ("SetHttpHeadersNode", set_headers),
    ("HttpAuthNode", authenticate),
    ("BuildUrlNode", build_url),
    ("ParseJsonResponseNode", parse_response),
];

const METHODS: [&str; 7] = ["get", "post", "put", "patch", "delete", "head", "options"];

pub(super) const RESPONSE_PORTS: [(&str, &str); 6] = [
    ("status_code", ".statusCode"),
    ("response_headers", ".headers"),
    ("response_body", r#".content | if . == null then "" else tostring end"#),
    ("response_json", r#".content | if type == "string" then try fromjson catch null end"#),
    ("success", ".statusCode < 300"),
    ("error", r#"if .statusCode < 300 then "" else "HTTP \(.statusCode)" end"#),
];

/// The arguments of `call: http` without a body.
pub(super) fn arguments(node: &Node<'_>, method: &Expr, url: &str) -> Result<Value, String> {
    let url = with_escaped_values(node, url, false).map_or_else(|| node.required(url), Ok)?.text();
    // Braces in a constant would be a URI template.
    let endpoint = match url.constant().and_then(Value::as_str) {
        Some(text) if !text.starts_with("http://") && !text.starts_with("https://") => {
            return Err("the URL must begin with http:// or https://".to_owned());
        }
        Some(text) if text.contains(['{', '}', ' ']) => Expr::jq(&url).field(),
        _ => url.raw().field(),
    };
    let redirect = node.is_set("follow_redirects", true)?;
    let mut with = json!({"method": method.field(), "endpoint": endpoint, "output": "response", "redirect": redirect});
    for (key, names) in [("headers", "headers"), ("query", "params query_params")] {
        match node.dict(names) {
            Expr::Constant(Value::Object(pairs)) if pairs.is_empty() => {}
            Expr::Constant(Value::Object(pairs)) if pairs.values().all(Value::is_string) => {
                with[key] = pairs.into_iter().map(|(name, text)| (name, Expr::from(text).field())).collect();
            }
            pairs => with[key] = Expr::jq(pairs.program()).field(),
        }
    }
    refuse(node, "proxy", "remove it, and set `robot.proxy` on the robots")?;
    if node.flag("verify_ssl", true) != true.into() {
        return Err("`verify_ssl` must be true; add the server's certificate to `robot.tls`".to_owned());
    }
    Ok(with)
}

/// A configured URL or form in which each reference after `name=` is escaped, so that it stays one value. `None` if it has no
/// such reference.
fn with_escaped_values(node: &Node<'_>, names: &str, mut is_query: bool) -> Option<Expr> {
    let text = node.raw(names)?.as_str().filter(|_| node.connected(names).is_none())?;
    let mut pieces = reference::split(text, node.scope);
    let (mut is_value, mut has_values) = (false, false);
    for piece in &mut pieces {
        match piece {
            Piece::Text(text) => {
                for character in text.chars() {
                    is_value = is_query && character != '&' && (is_value || character == '=');
                    is_query |= character == '?';
                }
            }
            Piece::Value(value) if is_value => (*value, has_values) = (value.clone().text().pipe("@uri"), true),
            Piece::Value(_) => {}
        }
    }
    has_values.then(|| reference::join(&pieces))
}

fn send(node: &Node<'_>, with: Value) -> Outcome {
    let call = json!({"call": "http", "with": with, "timeout": node.timeout("timeout", 30.0)});
    Ok(Step::task(with_retries(node, with_any_status(call))?).ports(&RESPONSE_PORTS))
}

/// The call inside a `try` that turns an error status into a response.
pub(super) fn with_any_status(call: Value) -> Value {
    let response = "{statusCode: $error.status, headers: $error.response.headers, \
                    content: ($error.response.content // $error.detail)}";
    let catch =
        json!({"when": "${ $error.response != null }", "do": [{"response": {"set": Expr::jq(response).field()}}]});
    json!({"try": [{"request": call}], "catch": catch})
}

/// Lets that `try` repeat the call after a status that may pass.
fn with_retries(node: &Node<'_>, mut task: Value) -> Result<Value, String> {
    let (own, delay_seconds) = node.retries()?;
    let count = own.unwrap_or(node.scope.settings.retry_count);
    if count > 0 {
        task["catch"]["retry"] = task::retry(count, delay_seconds);
        task["catch"]["retry"]["when"] = "${ $error.status >= 500 or $error.status == 429 }".into();
    }
    Ok(task)
}

fn request(node: &Node<'_>) -> Outcome {
    let method = node.given("method action").map_or("get".into(), Expr::text);
    let known = method.constant().and_then(Value::as_str).map(str::to_lowercase);
    if let Some(other) = known.as_ref().filter(|method| !METHODS.contains(&method.as_str())) {
        return Err(format!("`{other}` is not an HTTP method"));
    }
    let mut with = arguments(node, &method, "url")?;
    let has_body = !matches!(known.as_deref(), Some("get" | "head"));
    let body = node.applied_if(has_body, || {
        let is_form = node.choice("content_type", "").is_ok_and(|kind| kind.contains("x-www-form-urlencoded"));
        let form = is_form.then(|| with_escaped_values(node, "body json data", true)).flatten();
        form.or_else(|| node.json("body json data"))
    });
    if let Some(body) = body.filter(|_| has_body) {
        with["body"] = body.raw().field();
        let (content_type, headers) = (node.text("content_type", "application/json"), node.dict("headers"));
        let missing = format!(
            r#"if keys | any(ascii_downcase == "content-type") then . else ."Content-Type" = {content_type} end"#
        );
        with["headers"] = headers.pipe(missing).field();
    }
    let step = send(node, with)?.alias("body", "response_body").alias("response", "response_body");
    Ok(step.alias("json", "response_json").alias("headers", "response_headers").alias("status", "status_code"))
}

fn download(node: &Node<'_>) -> Outcome {
    let with = arguments(node, &"get".into(), "url")?;
    let path = node.required("save_path file_path")?.text().field();
    let timeout = node.timeout("timeout", 300.0);
    let step =
        Step::task(json!({"call": "http", "with": with, "timeout": timeout, "metadata": {"fleet": {"saveTo": path}}}));
    Ok(step.ports(&[("file_path", ".path"), ("file_size", ".size"), ("attachment_file", "[.path]")]))
}

fn notify(node: &Node<'_>) -> Outcome {
    let message = node.masked(node.text("message", "Error notification from CasareRPA"));
    let details = node.dict("error_details");
    let fields = |name: &str| details.pipe(format!("to_entries | map({{{name}: .key, value: (.value | as_text)}})"));
    let body = match node.choice("format", "generic")?.as_str() {
        "generic" => format!(r#"{{message: {message}, details: {details}, source: "CasareRPA"}}"#),
        "slack" => format!(r#"{{text: {message}, attachments: [{{color: "danger", fields: {}}}]}}"#, fields("title")),
        "discord" => {
            format!(r#"{{content: {message}, embeds: [{{title: "Error Details", fields: {}}}]}}"#, fields("name"))
        }
        "teams" => format!(
            r#"{{"@type": "MessageCard", summary: {message}, sections: [{{activityTitle: {message}, facts: {}}}]}}"#,
            fields("name")
        ),
        other => return Err(format!("`format` must be generic, slack, discord or teams, not `{other}`")),
    };
    let mut with = arguments(node, &"post".into(), "webhook_url url")?;
    with["body"] = Expr::Term(body).raw().field();
    Ok(send(node, with)?.alias("response", "response_body"))
}

fn set_headers(node: &Node<'_>) -> Outcome {
    let (name, value) = (node.text("header_name", ""), node.text("header_value", ""));
    let one = format!(r#"if {name} == "" then {{}} else {{({name}): {value}}} end"#);
    Ok(Step::value("headers", format!("{} + {} + {one}", node.dict("base_headers"), node.dict("headers_json headers"))))
}

fn authenticate(node: &Node<'_>) -> Outcome {
    if node.given("credential_name").is_some() {
        return Err("a secret cannot be stored in a port; convert the file and use `authentication`".to_owned());
    }
    let token = || node.required("token api_key").map(Expr::text);
    let header = match node.choice("auth_type", "bearer")?.as_str() {
        "bearer" => format!(r#"Authorization: ("Bearer " + {})"#, token()?),
        "apikey" | "api_key" => format!("({}): {}", node.text("api_key_name", "X-API-Key"), token()?),
        "basic" => {
            let (user, password) = (node.required("username")?.text(), node.text("password", ""));
            format!(r#"Authorization: ("Basic " + ({user} + ":" + {password} | @base64))"#)
        }
        other => return Err(format!("`auth_type` must be Bearer, Basic or ApiKey, not `{other}`")),
    };
    Ok(Step::value("headers", format!("{} + {{{header}}}", node.dict("base_headers"))))
}

fn build_url(node: &Node<'_>) -> Outcome {
    let (base, path) = (node.required("base_url")?.text(), node.text("path", ""));
    let query =
        node.dict("params").pipe(r#"to_entries | map("\(.key | @uri)=\(.value | as_text | @uri)") | join("&")"#);
    let joined =
        format!(r#"if {path} == "" then {base} else ({base} | rtrimstr("/")) + "/" + ({path} | ltrimstr("/")) end"#);
    let program = format!(
        r#"{query} as $query | {joined} | if $query != "" then . + (if contains("?") then "&" else "?" end) + $query end"#
    );
    Ok(Step::value("url", program))
}

fn parse_response(node: &Node<'_>) -> Outcome {
    let data = node.required("json_data json_string")?.pipe(r#"if type == "string" then fromjson end"#);
    let path = match node.given("path").map(Expr::text) {
        None => json!([]).into(),
        Some(Expr::Constant(Value::String(path))) if reference::segments(&path).is_some() => {
            reference::segments(&path).into()
        }
        Some(path) => path.pipe(r#"[scan("[^.$\\[\\]]+") | tonumber? // .]"#),
    };
    let default = node.given("default").unwrap_or(Value::Null.into());
    Ok(Step::value("value", format!("{data} | (try getpath({path}) catch null) | or_else({default})")))
}
