//! Nodes for web pages and the desktop's clipboard: calls of the tool servers `browser` and `desktop`.
//!
//! A job has one browser, and the nodes act on its current tab. So the ports `browser` and `page` have no values.

use serde_json::Value;

use super::controls::translated;
use super::tool::{Tool, positive, with_table_ports};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[
    ("LaunchBrowserNode BrowserLaunchNode", launch),
    ("CloseBrowserNode BrowserCloseNode", close),
    ("GoToURLNode BrowserNavigateNode NavigateNode", |node| open(node, Some(node.required("url")?), false)),
    ("NewTabNode", |node| open(node, node.given("url"), true)),
    ("GoBackNode", |node| Ok(finish(page(node, "browser.back"), &[]))),
    ("GoForwardNode", |node| Ok(finish(page(node, "browser.forward"), &[]))),
    ("RefreshPageNode", |node| Ok(finish(page(node, "browser.reload"), &[]))),
    ("ClickElementNode", click),
    ("TypeTextNode", type_text),
    ("SelectDropdownNode", select),
    ("PressKeyNode", press),
    ("ExtractTextNode BrowserGetTextNode", extract_text),
    ("GetAttributeNode", attribute),
    ("GetAllImagesNode", images),
    ("GetCurrentUrlNode", |node| Ok(page_value(node, "location.href", "url"))),
    ("GetPageSourceNode", |node| Ok(page_value(node, "document.documentElement.outerHTML", "source"))),
    ("ScreenshotNode BrowserScreenshotNode", screenshot),
    ("TableScraperNode", table),
    ("WaitForElementNode", wait_for_element),
    ("WaitForNavigationNode", |node| Ok(finish(ready(node, page(node, "browser.wait"))?, &[]))),
    ("BrowserEvaluateNode BrowserRunScriptNode", evaluate),
    ("ClipboardCopyNode", |node| Ok(Tool::new(node, "desktop.writeClipboard").need("text", "text")?.step(&[]))),
    ("ClipboardClearNode", |node| Ok(Tool::new(node, "desktop.writeClipboard").set("text", "").step(&[]))),
    ("ClipboardPasteNode", |node| Ok(Tool::new(node, "desktop.readClipboard").step(&[("text", ".text")]))),
    ("SystemNotificationNode", notify),
];

/// A call with the node's time limit. The tool enforces it, so that it can take a screenshot.
pub(super) fn page<'a>(node: &'a Node<'a>, tool: &'static str) -> Tool<'a> {
    node.accept("browser");
    // With one tab, every page is the current one.
    if node.scope.graph.vertices.iter().all(|vertex| vertex.type_name != "NewTabNode") {
        node.accept("page");
    }
    Tool::new(node, tool).maybe("timeoutSeconds", time_limit(node))
}

/// The seconds for a call: from the node's `timeout`, which is in milliseconds, or else from the file's settings.
pub(super) fn time_limit(node: &Node<'_>) -> Option<Expr> {
    let own = positive(node, "timeout").map(|limit| match limit.constant().and_then(Value::as_f64) {
        Some(milliseconds) => (milliseconds / 1000.0).into(),
        None => limit.pipe("(. // 30000) / 1000"),
    });
    own.or(node.scope.settings.timeout_seconds.map(Expr::from))
}

fn element<'a>(node: &'a Node<'a>, tool: &'static str) -> Result<Tool<'a>, String> {
    first_match(page(node, tool), Some(node.required("selector")?))
}

/// Chooses the element that Playwright would: the first match of `selector`, whose texts may be parts.
pub(super) fn first_match(tool: Tool<'_>, selector: Option<Expr>) -> Result<Tool<'_>, String> {
    let Some(selector) = selector else { return Ok(tool) };
    Ok(tool.set("selector", translated(&selector, "browser_selector")?).set("index", 0))
}

pub(super) fn finish(tool: Tool<'_>, ports: &[(&str, &str)]) -> Step {
    Step::task(tool.task()).ports(ports)
}

fn ready<'a>(node: &Node<'_>, tool: Tool<'a>) -> Result<Tool<'a>, String> {
    Ok(match node.choice("wait_until", "load")?.as_str() {
        "load" => tool,
        "commit" => tool.set("waitUntil", "commit"),
        "domcontentloaded" => tool.set("waitUntil", "domContentLoaded"),
        "networkidle" => tool.set("waitUntil", "networkIdle"),
        other => {
            return Err(format!("`wait_until` must be load, domcontentloaded, networkidle or commit, not `{other}`"));
        }
    })
}

/// As in CasareRPA, an address without a scheme uses HTTPS.
pub(super) fn address(url: Expr) -> Expr {
    match url.constant().and_then(Value::as_str) {
        Some(text) if text.contains("://") || text.starts_with("about:") || text.starts_with("data:") => url,
        Some(text) => format!("https://{text}").into(),
        None => url.text().pipe(r#"if test("://|^about:|^data:") then . else "https://" + . end"#).raw(),
    }
}

fn launch(node: &Node<'_>) -> Outcome {
    if !node.is_set("headless", true).unwrap_or(true) {
        node.warn("`headless: false` needs a robot with a display");
    }
    let tool = page(node, "browser.open").maybe("url", node.given("url").map(address));
    let size = format!(
        "{{width: {}, height: {}}}",
        node.integer("viewport_width", 1280),
        node.integer("viewport_height", 720)
    );
    let tool = tool.maybe("viewport", node.given("viewport_width viewport_height").map(|_| Expr::Term(size)));
    let tool = tool.pass("headless", "headless", Expr::flag).pass("userAgent", "user_agent", Expr::text);
    let tool = tool.pass("language", "locale", Expr::text).pass("proxy", "proxy_server", Expr::text);
    let tool = tool.pass("timezone", "timezone_id", Expr::text);
    let tool = tool.pass("ignoreCertificateErrors", "ignore_https_errors", Expr::flag).set("allowErrorStatus", true);
    Ok(finish(tool, &[("browser", "null")]))
}

fn close(node: &Node<'_>) -> Outcome {
    node.accept("browser page");
    Ok(Step::task(Tool::new(node, "browser.close").task()))
}

fn open(node: &Node<'_>, url: Option<Expr>, is_new_tab: bool) -> Outcome {
    let tool =
        page(node, "browser.open").maybe("url", url.map(address)).maybe("newTab", is_new_tab.then(|| true.into()));
    Ok(finish(ready(node, tool.set("allowErrorStatus", true))?, &[("url", ".url"), ("title", ".title")]))
}

fn click(node: &Node<'_>) -> Outcome {
    let tool = element(node, "browser.click")?.pass("button", "button", Expr::text);
    Ok(finish(tool.pass("count", "click_count", Expr::integer), &[]))
}

fn type_text(node: &Node<'_>) -> Outcome {
    let key = match node.is_set("press_enter_after", false)? {
        true => Some("Enter".into()),
        false => node.is_set("press_tab_after", false)?.then(|| "Tab".into()),
    };
    let tool = element(node, "browser.type")?.set("value", node.text("text value", "")).maybe("press", key);
    Ok(finish(tool.pass("clear", "clear_first", Expr::flag).pass("keyByKey", "press_sequentially", Expr::flag), &[]))
}

fn select(node: &Node<'_>) -> Outcome {
    let (tool, value) = (element(node, "browser.select")?, node.required("value")?);
    let is_position = node.choice("select_by", "value")? == "index";
    Ok(finish(if is_position { tool.set("position", value.integer()) } else { tool.set("value", value.text()) }, &[]))
}

fn press(node: &Node<'_>) -> Outcome {
    let tool = first_match(page(node, "browser.press"), node.given("selector"))?;
    Ok(finish(tool.set("key", node.text("key", "Enter")), &[]))
}

fn extract_text(node: &Node<'_>) -> Outcome {
    let step = finish(element(node, "browser.read")?, &[("text", ".value")]);
    Ok(step.alias("value", "text").store(node.name("variable_name"), "text"))
}

fn attribute(node: &Node<'_>) -> Outcome {
    let tool = element(node, "browser.read")?.need("attribute", "attribute attribute_name")?;
    Ok(finish(tool, &[("value", ".value")]).store(node.name("variable_name"), "value"))
}

fn images(node: &Node<'_>) -> Outcome {
    const IMAGES: &str = "[...document.images].map(image => image.src)";
    const BACKGROUNDS: &str = r#"[...document.querySelectorAll("*")]
  .flatMap(element => [...getComputedStyle(element).backgroundImage.matchAll(/url\("(.*?)"\)/g)].map(found => found[1]))"#;

    let script = match node.is_set("include_backgrounds", true)? {
        true => format!("[...new Set({IMAGES}.concat({BACKGROUNDS}))]"),
        false => format!("[...new Set({IMAGES})]"),
    };
    let tool = page(node, "browser.evaluate").set("script", script.as_str());
    Ok(finish(tool, &[("images", ".value"), ("count", ".value | length")]))
}

/// A node whose `port` has the value of a fixed `script`.
fn page_value(node: &Node<'_>, script: &str, port: &'static str) -> Step {
    let tool = page(node, "browser.evaluate").set("script", script);
    finish(tool, &[(port, ".value")]).store(node.name("variable_name"), port)
}

fn screenshot(node: &Node<'_>) -> Outcome {
    let tool = first_match(page(node, "browser.screenshot"), node.given("selector"))?;
    let tool = tool.pass("path", "file_path path", Expr::text).pass("fullPage", "full_page", Expr::flag);
    Ok(finish(tool, &[("file_path", ".path"), ("attachment_file", "[.path]")]).alias("path", "file_path"))
}

fn table(node: &Node<'_>) -> Outcome {
    let tool = first_match(page(node, "browser.table"), Some(node.text("table_selector selector", "table")))?;
    // CasareRPA reads the rows that the page has at that moment.
    let tool = tool.set("maxPages", 1).set("waitForRequests", false).set("doubtfulRows", "keep");
    let tool =
        tool.pass("header", "has_header include_headers", Expr::flag).unless_null("limit", positive(node, "max_rows"));
    let has_header = node.flag("has_header include_headers", true);
    let step = with_table_ports(finish(tool, &[]), &has_header, positive(node, "max_rows"));
    Ok(step.store(node.name("output_variable"), "data").store(node.name("variable_name"), "data"))
}

fn wait_for_element(node: &Node<'_>) -> Outcome {
    Ok(finish(element(node, "browser.wait")?.pass("state", "state", Expr::text), &[("found", ".found")]))
}

fn evaluate(node: &Node<'_>) -> Outcome {
    let script = node.required("script code expression")?;
    if script.constant().is_none() {
        return Err("the script must not have references; pass values in `arg` and read them as `argument`".to_owned());
    }
    let tool = page(node, "browser.evaluate").set("script", script).maybe("argument", node.given("arg argument"));
    let parsed = r#"if type == "string" then . as $text | (try fromjson catch null | iterables) // $text else . end"#;
    let result = match node.flag("return_json", false) {
        flag if flag == false.into() => ".value".to_owned(),
        flag => format!(".value | if {flag} then {parsed} else . end"),
    };
    let step = finish(tool, &[("result", result.as_str())]);
    Ok(step.store(node.name("store_variable"), "result").store(node.name("variable_name"), "result"))
}

fn notify(node: &Node<'_>) -> Outcome {
    let tool = Tool::new(node, "desktop.notify").set("title", node.text("title", "Notification"));
    Ok(tool.set("message", node.masked(node.required("message")?.text())).step(&[]))
}
