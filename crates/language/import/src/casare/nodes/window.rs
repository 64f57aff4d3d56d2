//! Nodes for programs and their windows: calls of the tool server `desktop`. The port `window` has a window as those
//! tools return it.

use serde_json::{Value, json};

use super::command::{computed, words};
use super::tool::Tool;
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};
use crate::casare::{functions, reference};

pub(super) const TYPES: &[NodeType] = &[
    (LAUNCH, launch),
    (CLOSE, close),
    ("ActivateWindowNode", activate),
    ("WaitForWindowNode", wait),
    ("GetWindowListNode", list),
    ("GetWindowPropertiesNode", properties),
    ("ResizeWindowNode", resize),
    ("MoveWindowNode", shift),
    ("MaximizeWindowNode", |node| set_state(node, "maximized".into())),
    ("MinimizeWindowNode", |node| set_state(node, "minimized".into())),
    ("RestoreWindowNode", |node| set_state(node, "normal".into())),
    ("SetWindowStateNode", chosen_state),
    ("WindowManagementSuperNode", by_action),
];

pub(in crate::casare) const LAUNCH: &str = "LaunchApplicationNode";
const CLOSE: &str = "CloseApplicationNode";

/// The members that describe a window in CasareRPA, as far as the tools have them.
const DESCRIPTION: &str = "{title, process_id: .processId, is_visible: (.minimized | not),
  bounds: {left: .x, top: .y, right: (.x + .width), bottom: (.y + .height), width, height}}";

const STATE: &str = r#"{title, x, y, width, height, is_maximized: .maximized, is_minimized: .minimized,
  state: (if .minimized then "minimized" elif .maximized then "maximized" else "normal" end)}"#;

/// The id of the window at the port `window`.
fn id(node: &Node<'_>) -> Result<Expr, String> {
    Ok(node.required("window")?.pipe(r#"(objects | .id) // error("`window` is not a window")"#))
}

/// A call that waits for the node's `timeout`, which is in seconds.
fn waiting<'a>(node: &'a Node<'a>, tool: &'static str, default_seconds: u32) -> Tool<'a> {
    Tool::new(node, tool).set("timeoutSeconds", node.number("timeout", default_seconds))
}

/// A step of two calls, or of the second alone.
fn after(first: Option<Value>, second: Value) -> Step {
    Step::task(match first {
        Some(first) => json!({"do": [{"fetch": first}, {"request": second}]}),
        None => second,
    })
}

fn launch(node: &Node<'_>) -> Outcome {
    let program = node.required("application_path")?.text();
    if node.is_set("keep_open", true)? && node.scope.graph.vertices.iter().all(|vertex| vertex.type_name != CLOSE) {
        let advice = "add a `CloseApplication` after its work is saved, or set `keep_open` to false";
        return Err(format!("the program would end with the job, despite `keep_open`; {advice}"));
    }
    let arguments = match computed(node, "arguments") {
        Some(whole) => Some(whole.text().pipe("command_words")),
        None => node.raw("arguments").and_then(Value::as_str).map(|text| {
            functions::list(&words(&reference::split(text, node.scope)).into_iter().map(Expr::text).collect::<Vec<_>>())
        }),
    };
    let tool = waiting(node, "desktop.start", 10).set("program", program).maybe("arguments", arguments);
    let start =
        tool.pass("folder", "working_directory", Expr::text).pass("window", "window_title_hint", Expr::text).task();
    let step = match node.choice("window_state", "normal")?.as_str() {
        "normal" => Step::task(start),
        state @ ("maximized" | "minimized") => {
            let tool = Tool::new(node, "desktop.setWindowState").set("windowId", Expr::jq(".window.id"));
            let mut change = tool.set("state", state).task();
            change["output"] = json!({"as": "${ $input + {window: .} }"});
            after(Some(start), change)
        }
        other => return Err(format!("`window_state` must be normal, maximized or minimized, not `{other}`")),
    };
    let process = ".window.processId // .processId";
    Ok(step.ports(&[("window", ".window"), ("process_id", process), ("window_title", ".window.title")]))
}

/// As in CasareRPA, a program that does not close its window in time is ended by force.
fn close(node: &Node<'_>) -> Outcome {
    let has = |name| node.vertex.parameters.has(name);
    let find = if has("window") {
        json!({"set": {"id": id(node)?.field()}})
    } else if has("process_id") {
        let process = node.integer("process_id", 0);
        let missing = format!(r#"error("process \({process}) has no window")"#);
        let mut list = Tool::new(node, "desktop.windows").task();
        list["output"] = json!({"as": Expr::jq(format!("first(.windows[] | select(.processId == {process})) // {missing}")).field()});
        list
    } else {
        waiting(node, "desktop.waitForWindow", 5).need("window", "window_title")?.task()
    };
    let close =
        |force: bool| waiting(node, "desktop.closeWindow", 5).set("windowId", Expr::jq(".id")).set("force", force);
    let request = match node.is_set("force_close", false)? {
        true => close(true).task(),
        false => json!({"try": [{"close": close(false).task()}], "catch": {"do": [{"force": close(true).task()}]}}),
    };
    Ok(after(Some(find), request))
}

fn activate(node: &Node<'_>) -> Outcome {
    let (tool, is_partial) = (waiting(node, "desktop.activateWindow", 5), node.is_set("match_partial", true)?);
    let step = if node.vertex.parameters.has("window") {
        Step::task(tool.set("windowId", id(node)?).task())
    } else if is_partial {
        Step::task(tool.need("window", "window_title")?.task())
    } else {
        let title = node.required("window_title")?.text();
        let exact =
            Expr::jq(format!(r#"if .title == {title} then .id else error("no window has the title " + {title}) end"#));
        after(
            Some(waiting(node, "desktop.waitForWindow", 5).set("window", title).task()),
            tool.set("windowId", exact).task(),
        )
    };
    Ok(step.ports(&[("window", ".")]))
}

fn wait(node: &Node<'_>) -> Outcome {
    if node.given("title_regex").is_some() {
        return Err("`title_regex` is not supported; give a part of the title in `title`".to_owned());
    }
    node.required("title class_name")?;
    let tool = waiting(node, "desktop.waitForWindow", 10).pass("window", "title", Expr::text);
    let tool = tool.pass("windowClass", "class_name", Expr::text);
    match node.choice("state", "visible")?.as_str() {
        "visible" => Ok(Step::task(tool.task()).ports(&[("window", ".")])),
        "hidden" => Ok(Step::task(tool.set("gone", true).task()).ports(&[("window", "null")])),
        other => Err(format!("`state` must be visible or hidden, not `{other}`")),
    }
}

fn list(node: &Node<'_>) -> Outcome {
    let part = node.text("filter_title", "").pipe("lower_text");
    let windows =
        format!("[.windows[] | select(.title | lower_text | contains({part})) | {{window: .}} + {DESCRIPTION}]");
    let step = Tool::new(node, "desktop.windows").step(&[]);
    Ok(step.output(format!("{windows} | {{window_list: ., window_count: length}}")).members("window_list window_count"))
}

fn properties(node: &Node<'_>) -> Outcome {
    let step = Tool::new(node, "desktop.windows").set("windowId", id(node)?).step(&[]);
    let all = format!("{DESCRIPTION} + {{handle: .id, class_name: .class}} + {STATE}");
    let step =
        step.output(format!(r#".windows[0] // error("the window is closed") | {STATE} + {{properties: ({all})}}"#));
    Ok(step.members("properties title x y width height state is_maximized is_minimized"))
}

/// For these nodes, `retry_interval` is in seconds.
fn with_retries(node: &Node<'_>, step: Step) -> Outcome {
    Ok(step.retry_delay(node.amount("retry_interval", 1.0)?))
}

/// Changes two of the window's measures, each with its default.
fn arrange(node: &Node<'_>, measures: [(&str, i64); 2]) -> Outcome {
    let on_window = |tool| Ok::<_, String>(Tool::new(node, tool).set("windowId", id(node)?));

    let raise = node.is_set("bring_to_front", false)?.then(|| on_window("desktop.activateWindow")).transpose()?;
    let change = measures
        .into_iter()
        .fold(on_window("desktop.moveWindow")?, |tool, (name, default)| tool.set(name, node.integer(name, default)));
    with_retries(node, after(raise.map(Tool::task), change.task()))
}

fn resize(node: &Node<'_>) -> Outcome {
    arrange(node, [("width", 800), ("height", 600)])
}

fn shift(node: &Node<'_>) -> Outcome {
    arrange(node, [("x", 100), ("y", 100)])
}

fn set_state(node: &Node<'_>, state: Expr) -> Outcome {
    with_retries(
        node,
        Tool::new(node, "desktop.setWindowState").set("windowId", id(node)?).set("state", state).step(&[]),
    )
}

fn chosen_state(node: &Node<'_>) -> Outcome {
    let state = node.text("state window_state", "normal");
    set_state(node, state.pipe(r#"trim | ascii_downcase | if . == "restored" then "normal" end"#))
}

fn by_action(node: &Node<'_>) -> Outcome {
    match node.choice("action", "resize")?.as_str() {
        "resize" => resize(node),
        "move" => shift(node),
        "maximize" => set_state(node, "maximized".into()),
        "minimize" => set_state(node, "minimized".into()),
        "restore" => set_state(node, "normal".into()),
        "set state" => chosen_state(node),
        "get properties" => properties(node),
        other => Err(format!("the action `{other}` is not supported")),
    }
}
