//! Nodes that describe and fill the forms of a web page.

use serde_json::{Value, json};

use super::browser::{finish, first_match, page};
use super::tool::Tool;
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};
use crate::casare::task;

pub(super) const TYPES: &[NodeType] =
    &[("FormFieldNode", field), ("FormFillerNode", fill), ("DetectFormsNode", detect)];

/// A filter that gives the tool for a field from its markup.
const TOOL_FOR_MARKUP: &str = r#"if test("^<select") then "select"
  elif test("^<input(?: [^ =]+=\"[^\"]*\")* type=\"(?:checkbox|radio)\""; "i") then "check" else "type" end"#;

/// A filter that gives the selector for the submit button of a form.
const SUBMIT: &str = r#"":is(\(.)) [type=submit], :is(\(.)):not(:has([type=submit])) button:not([type])""#;

fn field(node: &Node<'_>) -> Outcome {
    node.accept("page");
    let (selector, value) = (node.text("selector", "").pipe("trim"), node.any("value", ""));
    let (kind, clear) = (node.text("field_type", "text"), node.flag("clear_first", true));
    let field = format!("{{selector: {selector}, value: {value}, type: {kind}, clear_first: {clear}}}");
    let earlier = node.list("fields_in");
    let program = format!(r#"[{field} | select(.selector != "")] | {{field: .[0], fields_out: ({earlier} + .)}}"#);
    Ok(Step::object(program).members("field fields_out"))
}

/// The fields with `selector`, `value` and `clear_first`: those of a chain of field nodes, or else those of the mapping.
/// Adding 0 turns a whole number into an integer, so that a phone number from a workbook is typed without `.0`.
fn fields(node: &Node<'_>) -> Result<Expr, String> {
    if !node.vertex.parameters.has("fields_in field_mapping") {
        return Err("`field_mapping` is missing".to_owned());
    }
    let mapped = node.dict("field_mapping").pipe("to_entries | map({selector: .key, value})");
    let complete = format!("{{clear_first: {}}} + .", node.flag("clear_first", true));
    Ok(node.list("fields_in").pipe(format!(
        r#"if . == [] then {mapped} end | if . == [] then error("the form has no fields to fill") end
  | map(select(.selector | trim != "") | {complete} | .value |= if type == "number" then . + 0 end)"#
    )))
}

fn fill(node: &Node<'_>) -> Outcome {
    let fields = fields(node)?;
    let on_field = |tool| first_match(page(node, tool), Some(Expr::jq("$form_field.selector")));
    let value = Expr::jq("$form_field.value");
    let mut inspect = on_field("browser.read")?.set("property", "outerHtml").task();
    inspect["output"] = json!({"as": Expr::jq(format!("{{tool: (.value | {TOOL_FOR_MARKUP})}}")).field()});
    let only_for = |name: &str, tool: Tool<'_>| {
        let mut task = tool.task();
        task["if"] = format!(r#"${{ .tool == "{name}" }}"#).into();
        json!({name: task})
    };
    let clear = Expr::jq("$form_field.clear_first").flag();
    let mut each = vec![
        json!({"inspect": inspect}),
        only_for("select", on_field("browser.select")?.set("value", value.clone().text())),
        only_for("check", on_field("browser.check")?.set("checked", value.clone().flag())),
        only_for("type", on_field("browser.type")?.set("value", value.text()).set("clear", clear)),
    ];
    let pause_seconds = node.amount("wait_between_fields", 0.0)? / 1000.0;
    each.extend((pause_seconds > 0.0).then(|| json!({"pause": {"wait": task::duration(&pause_seconds.into())}})));
    let all = json!({"for": {"each": "form_field", "at": "form_index", "in": fields.field()}, "do": each});
    let mut tasks: Vec<Value> = vec![json!({"fill": all})];
    if node.is_set("auto_submit", false)? {
        let button = node.text("form_selector", "form").pipe(SUBMIT);
        let mut submit = page(node, "browser.click").set("selector", button).set("index", 0).task();
        submit["if"] = fields.pipe(". != []").field();
        tasks.push(json!({"submit": submit}));
    }
    let data = fields.pipe("map({key: .selector, value}) | from_entries");
    Ok(Step::task(json!({"do": tasks})).port("fields_filled", data.pipe("length")).port("form_data", data))
}

fn detect(node: &Node<'_>) -> Outcome {
    let (container, hidden) = (node.text("container", "body"), node.flag("include_hidden", false));
    let options = Expr::Term(format!("{{container: {container}, hidden: {hidden}}}"));
    let tool = page(node, "browser.evaluate").set("script", include_str!("forms.js")).set("argument", options);
    let step = finish(tool, &[("_all", ".")]).output(".value").members("forms form_count field_count fields");
    Ok(step.store(node.name("output_variable"), "_all"))
}
