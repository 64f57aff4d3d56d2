//! Nodes that run code. Values reach it as data on standard input, never as part of its text.
//!
//! As in CasareRPA, an exception in the code is a result and not an error.

use serde_json::{Value, json};

use super::command::{PROCESS_PORTS, computed};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::reference::{self, Piece};
use crate::casare::step::{NodeType, Outcome, Step};
use crate::casare::{python, task};
use crate::jq;

pub(super) const TYPES: &[NodeType] = &[
    ("RunPythonScriptNode", |node| run_python(node, "exec", "code script")),
    ("EvalExpressionNode EvaluateExpressionNode", evaluate),
    ("RunJavaScriptNode", javascript),
    ("SystemInfoNode", system_info),
];

/// The members of the result of `script.py`.
const PYTHON_PORTS: &str = "result type output success error";

const SYSTEM_INFO: &str = r#"import getpass, json, os, platform
print(json.dumps({"hostname": platform.node(), "os_name": platform.system(), "os_version": platform.release(),
    "architecture": platform.machine(), "python_version": platform.python_version(), "cpu_count": os.cpu_count(),
    "username": getpass.getuser()}))
"#;

/// Each reference becomes a name. In a string, `script.py` replaces that name after it has parsed the code.
fn run_python(node: &Node<'_>, mode: &str, names: &str) -> Outcome {
    node.required(names)?;
    let mut values: Vec<(String, Expr)> = Vec::new();
    let code = computed(node, names).filter(|_| mode == "exec" || node.connected(names).is_some());
    let code = code.map(Expr::text).unwrap_or_else(|| {
        let text = node.raw(names).and_then(Value::as_str).unwrap_or_default();
        let write = |piece| match piece {
            Piece::Text(text) => text.to_owned(),
            Piece::Value(value) => {
                let name = format!("_value_{}_", values.len());
                values.push((name.clone(), value));
                name
            }
        };
        reference::split(text, node.scope).into_iter().map(write).collect::<String>().into()
    });
    let values = task::object(values.iter().map(|(name, value)| (name.as_str(), value)));
    let stdin = Expr::jq(format!("$context.vars + {} + {values} | tojson", node.dict("variables")));
    let script = json!({
        "language": "python", "code": include_str!("script.py"), "arguments": [mode, code.field()], "stdin": stdin.field(),
    });
    let task = json!({"run": {"script": script}, "timeout": node.timeout("timeout", 60.0)});
    Ok(Step::task(task).output(r#"trim | split("\n")[-1] | fromjson"#).members(PYTHON_PORTS))
}

/// An expression that a condition could have needs no process.
fn evaluate(node: &Node<'_>) -> Outcome {
    let is_plain = node.connected("expression").is_none() && node.dict("variables") == json!({}).into();
    let text = node.raw("expression").and_then(Value::as_str).filter(|_| is_plain);
    let step = match text.and_then(|text| python::value(text, node.scope).ok()) {
        Some(value) => Step::object(format!(
            r#"try ({value} | {{result: ., type: type_name, success: true, error: ""}}) catch {{success: false, error: .}}"#
        ))
        .members(PYTHON_PORTS),
        None => run_python(node, "eval", "expression")?,
    };
    Ok(step.store(node.name("output_var"), "result"))
}

/// The code reads the variables from standard input.
fn javascript(node: &Node<'_>) -> Outcome {
    let code = node.required("code script")?;
    let code =
        code.constant().ok_or("the code must not have references; it reads the variables from standard input")?;
    let stdin = "${ $context.vars | tojson }";
    let script = match code.as_str().filter(|code| !code.contains("${")) {
        Some(code) => json!({"language": "js", "code": code, "stdin": stdin}),
        None => {
            json!({"language": "js", "code": "eval(process.env.CODE)", "stdin": stdin, "environment": {"CODE": jq::constant(code)}})
        }
    };
    let task = json!({"run": {"script": script, "return": "all"}, "timeout": node.timeout("timeout", 60.0)});
    Ok(Step::task(task).ports(&PROCESS_PORTS))
}

fn system_info(node: &Node<'_>) -> Outcome {
    let script = json!({"language": "python", "code": SYSTEM_INFO});
    let step = Step::task(json!({"run": {"script": script}, "timeout": node.timeout("timeout", 60.0)}));
    Ok(step.output("fromjson").members("hostname os_name os_version architecture python_version cpu_count username"))
}
