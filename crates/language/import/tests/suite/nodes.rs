//! The CasareRPA nodes for variables, errors, processes, HTTP, subflows and triggers.

use fleet_workflow::machine::effect::{Effect, HttpRequest};
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::{Value, json};

use crate::casare::{check, graph, single};
use crate::driver::{self, Run};

/// Text that runs a command or ends a string if it is spliced into code.
const TRICKY: &str = "a  b'\"; echo $(echo no) * \\";

fn basic_cases() -> Value {
    json!([
        ["SetVariableNode", {"variable_name": "x", "default_value": "7", "variable_type": "Int32"}, {"value": 7}],
        ["SetVariableNode", {"variable_name": "x", "value": "off", "variable_type": "Boolean"}, {"value": false}],
        ["SetVariableNode", {"variable_name": "x", "value": "[\"{{$timestamp}}\"]", "variable_type": "List"}, {"value": ["1700000000"]}],
        ["SetVariableNode", {"variable_name": "x", "value": "many", "variable_type": "Float"}, "\"many\" is not a number"],
        ["GetVariableNode", {"variable_name": "x", "default_value": 3}, {"value": 3}],
        ["GetVariableNode", {}, "`variable_name` must be a name"],
        ["IncrementVariableNode", {"variable_name": "x", "increment": "2.5"}, {"value": 2.5}],
        ["IncrementVariableNode", {"variable_name": "x", "increment": "x"}, "is not a number"],
        ["LogNode", {"message": "a", "data": [1], "level": "WARN"}, {"success": true}],
        ["LogNode", {"level": "loud"}, "`level` must be"],
        ["LogErrorNode", {"error_message": "m", "context": {"a": 1}}, {"log_entry":
            {"timestamp": "2023-11-14T22:13:20.010000", "error_type": "Error", "error_message": "m", "context": {"a": 1}}}],
        ["LogErrorNode", {"context": "x"}, "is not a dictionary"],
        ["WaitNode", {"duration": 0.25}, {"success": true}],
        ["WaitNode", {"duration": -1}, "must not be negative"],
        ["AssertNode", {"condition": true}, {"passed": true}],
        ["AssertNode", {"condition": "1 > 2", "message": "wrong"}, "AssertionError: wrong"],
        ["SetHttpHeadersNode", {"headers_json": "{\"A\": \"1\"}", "header_name": "B", "header_value": 2}, {"headers": {"A": "1", "B": "2"}}],
        ["SetHttpHeadersNode", {"headers_json": "A: 1"}, "is not a dictionary"],
        ["HttpAuthNode", {"auth_type": "Basic", "username": "a", "password": "b"}, {"headers": {"Authorization": "Basic YTpi"}}],
        ["HttpAuthNode", {"auth_type": "ApiKey", "token": "t"}, {"headers": {"X-API-Key": "t"}}],
        ["HttpAuthNode", {"auth_type": "Bearer", "token": "t", "base_headers": {"A": "1"}}, {"headers": {"A": "1", "Authorization": "Bearer t"}}],
        ["HttpAuthNode", {}, "`token` is missing"],
        ["BuildUrlNode", {"base_url": "https://a.example/", "path": "/b", "params": {"q": "x&y"}}, {"url": "https://a.example/b?q=x%26y"}],
        ["BuildUrlNode", {}, "`base_url` is missing"],
        ["ParseJsonResponseNode", {"json_data": "{\"a\": [4]}", "path": "a[0]"}, {"value": 4}],
        ["ParseJsonResponseNode", {"json_data": {"a": 1}, "path": "a.b", "default": "none"}, {"value": "none"}],
        ["ParseJsonResponseNode", {"json_data": "<html>"}, "JSON"],
        ["SubflowInputNode", {"port_name": "x"}, {"value": null}],
        ["SubflowOutputNode", {"value": 1}, {"result": 1}],
        ["SubflowOutputNode", {}, "`value` is missing"],
        ["SubflowNode", {}, "`subflow_id` is missing"],
        ["ScheduleTriggerNode", {"frequency": "weekly"}, {"trigger_time": "2023-11-14T22:13:20.000Z"}],
        ["ScheduleTriggerNode", {"frequency": "often"}, "is not a `frequency`"],
        ["RunCommandNode", {"command": "printf '%s|' \"a b\"", "args": ["c d", 1]}, {"stdout": "a b|c d|1|", "success": true}],
        ["RunCommandNode", {"command": "pwd; echo ${NONE:-x} >&2; exit 3", "shell": true, "working_dir": "/"},
            {"stdout": "/\n", "stderr": "x\n", "return_code": 3, "success": false}],
        ["RunCommandNode", {"command": "/bin/rm"}, "`rm` needs `allow_dangerous: true`"],
        ["RunBatchScriptNode", {"script": "x=1\necho $x"}, {"stdout": "1\n"}],
        ["RunBatchScriptNode", {"script": "echo no >&2\nexit 4"}, {"stderr": "no\n", "return_code": 4, "success": false}],
        ["RunBatchScriptNode", {"script": "if then"}, {"stdout": "", "success": false}],
        ["RunBatchScriptNode", {}, "`script` is missing"],
        ["EnvironmentVariableNode", {"var_name": "FLEET_NOT_SET"}, {"result_value": "", "exists": false, "success": true}],
        ["EnvironmentVariableNode", {"action": "drop"}, "`action` must be"],
        ["HttpRequestNode", {"url": "shop.example"}, "must begin with http"],
        ["HttpDownloadFileNode", {"url": "https://shop.example"}, "`save_path` is missing"],
        ["WebhookNotifyNode", {"format": "fax"}, "`format` must be"],
    ])
}

fn python_cases() -> Value {
    json!([
        ["RunPythonScriptNode", {"script": "print('é')\nresult = [n * 2]", "variables": {"n": 2}}, {"result": [4], "output": "é\n"}],
        ["RunPythonScriptNode", {"code": "raise KeyError"}, {"success": false, "error": "KeyError"}],
        ["RunPythonScriptNode", {}, "`code` is missing"],
        ["EvalExpressionNode", {"expression": "{{$timestamp}} % 7 + 0.5"}, {"result": 6.5, "type": "float"}],
        ["EvalExpressionNode", {"expression": "[n for n in range({{$timestamp}} % 7) if n > 4]"}, {"result": [5]}],
        ["EvalExpressionNode", {"expression": "{{$timestamp}} / 0"}, {"success": false, "error": "division by zero"}],
        ["EvalExpressionNode", {}, "`expression` is missing"],
        ["RunPythonFileNode", {"file_path": "/no such file.py", "args": "a b"}, {"return_code": 2}],
        ["RunPythonFileNode", {}, "`file_path` is missing"],
        ["SystemInfoNode", {}, {"success": true}],
    ])
}

fn javascript_cases() -> Value {
    json!([
        ["RunJavaScriptNode", {"code": "console.log(`${[1].length}`)"}, {"stdout": "1\n"}],
        ["RunJavaScriptNode", {"code": "f({{x}})"}, "must not have references"],
    ])
}

#[test]
fn basic_nodes_have_inputs_outputs_and_errors() {
    check(&basic_cases());
}

#[test]
#[ignore = "needs python3 and node"]
fn script_nodes_have_inputs_outputs_and_errors() {
    check(&python_cases());
    check(&javascript_cases());
}

fn port(node_type: &str, config: Value, port: &str, input: &Value) -> Value {
    driver::run(&single(node_type, &config, &[port]), input).output()[port].clone()
}

#[test]
fn variable_nodes_return_the_value_of_their_name() {
    let input = json!({"x": [1], "which": "x"});
    assert_eq!(port("GetVariableNode", json!({"variable_name": "x", "default_value": 3}), "value", &input), json!([1]));
    assert_eq!(port("SubflowInputNode", json!({"port_name": "x"}), "value", &input), json!([1]));
    let nodes = json!({
        "name": ["GetVariable", {"variable_name": "which"}], "get": ["GetVariable", {"variable_name": "which"}],
        "keep": ["SetVariable", {"variable_name": "found", "value": "{{get.value}}"}],
    });
    let file = graph(nodes, "name get keep, name.value>get.variable_name").to_string();
    assert_eq!(driver::run(&file, &input).output()["found"], json!([1]));
}

#[test]
fn wait_takes_milliseconds_before_seconds() {
    for duration_ms in [json!(250), json!("250"), json!("{{x}}")] {
        let file = single("WaitNode", &json!({"duration_ms": duration_ms, "duration": 9}), &[]);
        assert_eq!(driver::run(&file, &json!({"x": 250})).elapsed_ms, 250, "{duration_ms}");
    }
}

#[test]
#[ignore = "needs node"]
fn javascript_reads_variables_and_reports_an_exception() {
    let code = "console.log(JSON.parse(require('fs').readFileSync(0, 'utf8')).x)";
    assert_eq!(
        port("RunJavaScriptNode", json!({"code": code}), "stdout", &json!({"x": TRICKY})),
        format!("{TRICKY}\n")
    );
    let config = json!({"code": "throw new RangeError('too' + ' far')"});
    let output =
        driver::run(&single("RunJavaScriptNode", &config, &["success", "return_code", "stderr"]), &json!({})).output();
    assert_eq!((&output["success"], &output["return_code"]), (&json!(false), &json!(1)));
    assert!(output["stderr"].as_str().expect("a text").contains("RangeError: too far"), "{output}");
}

#[test]
#[ignore = "needs python3"]
fn python_file_receives_arguments_and_returns_its_output() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("my script.py");
    std::fs::write(&path, "import sys\nprint('|'.join(sys.argv[1:]))\nprint('note', file=sys.stderr)").expect("a file");
    let expected = json!({"stdout": "a|b c\n", "stderr": "note\n", "return_code": 0, "success": true});
    check(&json!([["RunPythonFileNode", {"file_path": path, "args": ["a", "b c"]}, expected]]));
}

#[test]
#[ignore = "needs python3"]
fn system_info_describes_the_machine_or_fails() {
    let texts = ["hostname", "os_name", "os_version", "architecture", "python_version", "username"];
    let file = single("SystemInfoNode", &json!({}), &[texts.as_slice(), &["cpu_count"]].concat());
    let error = ErrorObject::standard("runtime", 500, "Process failed", "no Python");
    let failed = driver::run_with(&file, &json!({}), &[], |_| Some(Outcome::Err(error.clone())));
    assert_eq!(failed.error(), "Process failed: no Python");
    let output = driver::run(&file, &json!({})).output();
    assert!(texts.iter().all(|port| output[port].as_str().is_some_and(|text| !text.is_empty())), "{output}");
    assert!(output["python_version"].as_str().expect("a text").starts_with("3."), "{output}");
    assert!(output["cpu_count"].as_u64() >= Some(1), "{output}");
}

#[test]
fn recovery_overrides_the_error_settings_of_the_file() {
    let error = Outcome::Err(ErrorObject::standard("communication", 500, "failed", "no route"));
    for (config, count) in [
        (json!({"strategy": "retry", "max_retries": 2}), 3),
        (json!({"strategy": "retry"}), 4),
        (json!({"strategy": "stop"}), 1),
    ] {
        let download = json!(["HttpDownloadFile", {"url": "https://shop.example/a", "save_path": "a"}]);
        let mut file = graph(json!({"policy": ["ErrorRecovery", config], "get": download}), "policy get");
        file["settings"] = json!({"stop_on_error": false, "retry_count": 1});
        let (run, requests) = serve(&file.to_string(), &error);
        assert_eq!((run.error().as_str(), requests.len()), ("failed: no route", count), "{config}");
    }
}

#[test]
fn recovery_decides_how_often_a_request_is_sent() {
    let error = Outcome::Err(ErrorObject::standard("communication", 500, "failed", "no route"));
    for (strategy, count) in [("retry", 3), ("stop", 1)] {
        let policy = json!(["ErrorRecovery", {"strategy": strategy, "max_retries": 2}]);
        let mut file =
            graph(json!({"policy": policy, "get": ["HttpRequest", {"url": "https://shop.example"}]}), "policy get");
        file["settings"] = json!({"retry_count": 1});
        assert_eq!(serve(&file.to_string(), &error).1.len(), count, "{strategy}");
    }
}

#[test]
#[ignore = "needs python3"]
fn values_are_never_spliced_into_commands_or_scripts() {
    let input = json!({"x": TRICKY, "list": [TRICKY, TRICKY, TRICKY]});
    for config in [
        json!({"command": "printf %s {{x}} '{{x}}' \"{{x}}\"", "shell": true}),
        json!({"command": "printf %s {{x}} '{{x}}'", "args": "{{x}}"}),
        json!({"command": "printf %s", "args": "{{list}}", "shell": true}),
    ] {
        assert_eq!(port("RunCommandNode", config, "stdout", &input), TRICKY.repeat(3));
    }
    let config = json!({"code": "result = {{x}} + '{{x}}' + f'{x}'"});
    assert_eq!(port("RunPythonScriptNode", config, "result", &input), TRICKY.repeat(3));
}

#[test]
fn commands_see_environment_variables_that_nodes_set() {
    let nodes = json!({
        "set": ["EnvironmentVariable", {"action": "set", "var_name": "MODE", "value": "fast"}],
        "get": ["EnvironmentVariable", {"var_name": "MODE"}], "show": ["Log", {"message": "{{get.result_value}}"}],
    });
    let run = driver::run(&graph(nodes, "set get show").to_string(), &json!({}));
    assert_eq!((run.log(), run.output()), (vec!["critical: fast"], json!({})));
}

/// Runs a file whose requests all have this outcome.
fn serve(file: &str, outcome: &Outcome) -> (Run, Vec<HttpRequest>) {
    let mut requests = Vec::new();
    let run = driver::run_with(file, &json!({"x": TRICKY}), &[], |effect| {
        let Effect::Http(request) = effect else { return None };
        requests.push(request.clone());
        Some(outcome.clone())
    });
    (run, requests)
}

fn response(content: Value) -> Outcome {
    Outcome::Ok(json!({"statusCode": 201, "headers": {}, "content": content}))
}

#[test]
fn request_escapes_its_body_and_returns_the_response() {
    let config = json!({"action": "POST", "url": "https://shop.example/a", "params": {"n": 1}, "body": "{\"a\": \"<{{x}}>\", \"b\": {{x}}}"});
    let file = single("HTTPSuperNode", &config, &["status_code", "body", "response_json"]);
    let (run, requests) = serve(&file, &response(json!({"id": 7})));
    assert_eq!(
        run.output(),
        json!({"x": TRICKY, "status_code": 201, "body": "{\"id\":7}", "response_json": {"id": 7}})
    );
    let body = requests[0].body.public().as_ref().and_then(Value::as_str).expect("a text");
    assert_eq!(serde_json::from_str::<Value>(body).expect("JSON"), json!({"a": format!("<{TRICKY}>"), "b": TRICKY}));
    let sent = json!([requests[0].method, requests[0].query, requests[0].headers]);
    assert_eq!(sent, json!(["POST", [["n", "1"]], [["Content-Type", "application/json"]]]));
}

#[test]
fn error_status_is_a_result_and_no_response_an_error() {
    let config = json!({"url": "https://shop.example/{a}", "retry_count": 2});
    let file = single("HttpRequestNode", &config, &["success", "error"]);
    let error = |status| ErrorObject::standard("communication", status, "failed", "no route");
    for (status, count) in [(404, 1), (503, 3)] {
        let (run, requests) =
            serve(&file, &Outcome::Err(ErrorObject { response: Some(Box::default()), ..error(status) }));
        let expected = json!({"x": TRICKY, "success": false, "error": format!("HTTP {status}")});
        assert_eq!((run.output(), requests.len()), (expected, count));
    }
    let (run, requests) = serve(&file, &Outcome::Err(error(500)));
    assert_eq!((run.error().as_str(), requests.len()), ("failed: no route", 3));
}

#[test]
fn download_writes_a_file_and_webhook_posts_a_message() {
    let config = json!({"url": "https://shop.example/a", "save_path": "in/a"});
    let saved = Outcome::Ok(json!({"path": "in/a", "size": 2}));
    let (run, requests) = serve(&single("HttpDownloadFileNode", &config, &["file_size"]), &saved);
    assert_eq!(run.output()["file_size"], 2);
    assert_eq!(json!(requests[0].files.save), "in/a");
    for (format, key) in [("generic", "message"), ("slack", "text"), ("discord", "content"), ("teams", "summary")] {
        let config = json!({"webhook_url": "https://chat.example", "format": format, "message": "{{x}}", "error_details": {"a": 1}});
        let (run, requests) = serve(&single("WebhookNotifyNode", &config, &["response"]), &response(json!("ok")));
        assert_eq!((&run.output()["response"], &json!(requests[0].body)[key]), (&json!("ok"), &json!(TRICKY)));
    }
}

#[test]
fn settings_limit_and_retry_each_call_but_not_a_wait() {
    let mut file = graph(
        json!({"wait": ["Wait", {"duration": 60}], "get": ["HttpRequest", {"url": "https://shop.example"}]}),
        "wait get",
    );
    file["settings"] = json!({"timeout": 0.005, "retry_count": 2});
    let (run, _) = serve(&file.to_string(), &response(json!(1)));
    assert_eq!((run.result.expect_err("a timeout").status, run.elapsed_ms), (408, 60_000 + 3 * 5 + 2 * 1_000));
}

#[test]
fn subflow_file_runs_as_the_child_of_its_caller() {
    let inner =
        json!({"name": "step", "data_type": "INTEGER", "internal_node_id": "up", "internal_port_name": "increment"});
    let node = |id: &str, kind: &str, properties: Value| json!({"node_id": id, "type": kind, "properties": properties});
    let subflow = json!({
        "id": "subflow_1a", "name": "Add", "inputs": [{"name": "n", "required": true}, inner], "outputs": [{"name": "sum"}],
        "nodes": {
            "out": node("out", "SubflowOutputNode", json!({"port_name": "sum"})),
            "up": node("up", "IncrementVariableNode", json!({"variable_name": "n"})),
        },
        "connections": [{"source": "up.value", "target": "out.value"}],
    })
    .to_string();
    assert_eq!(driver::compile(&subflow).workflow().document.name, "subflow-1a");
    let caller = |inputs: Value| {
        let nodes = json!({
            "two": ["SetVariable", {"variable_name": "_two", "value": 2}], "sum": ["Log", {"message": "{{call.sum}}"}],
            "call": ["Subflow", {"subflow_path": "flows\\subflow_1a.json", "inputs": inputs}], "bad": ["Log", {"message": "bad"}],
        });
        let file = graph(nodes, "two call sum, call.error bad, two.value>call.step").to_string();
        let run = driver::run_with(&file, &json!({}), &[], |effect| {
            let Effect::Workflow(request) = effect else { return None };
            assert_eq!((&*request.namespace, &*request.name), ("casare", "subflow-1a"));
            Some(driver::run(&subflow, &request.input).result.map_or_else(Outcome::Err, Outcome::Ok))
        });
        run.log().last().map(|line| (*line).to_owned()).expect("a message")
    };
    assert_eq!([caller(json!({"n": 5})), caller(json!({}))], ["critical: 7", "critical: bad"]);
}

/// A type, the `data` of its event, a port with its value, and a part of the command in its warning.
fn trigger_cases() -> Value {
    json!([
        ["WebhookTriggerNode", {"body": {"a": 1}}, "payload", {"a": 1}, "trigger create NAME --webhook"],
        ["FileWatchTriggerNode", {"path": "/in/a.csv"}, "directory", "/in", "--files 'DIRECTORY' --pattern '*'"],
        ["ScheduleTriggerNode", {"run_number": 3}, "run_number", 3, "--cron '0 9 * * *' --timezone UTC"],
        ["WorkflowCallTriggerNode", {"a": 1}, "a", 1, "fleetctl submit"],
        ["AppEventTriggerNode", {"a": 1}, "event_data", {"a": 1}, "--on EVENT_TYPE"],
        ["ErrorTriggerNode", {"error": {"detail": "no"}}, "error_message", "no", "workflow.faulted"],
    ])
}

#[test]
fn suggested_schedule_has_the_days_of_casare() {
    for (config, flags, is_explained) in [
        (json!({"cron_expression": "0 9 * * 1"}), "--cron '0 9 * * TUE'", true),
        (json!({"cron_expression": "0 9 1-7 * mon"}), "--cron '0 9 * * MON#1'", true),
        (json!({"cron_expression": "0 9 13 * 4"}), r#"--cron '0 9 13 * *' --calendar '{"days":"FRI"}'"#, true),
        (json!({"cron_expression": "0 9 * * mon-fri"}), "--cron '0 9 * * mon-fri'", false),
        (json!({"frequency": "weekly", "day_of_week": 0}), "--cron '0 9 * * MON'", false),
        (json!({"frequency": "monthly", "day_of_month": "last"}), "--cron '0 9 L * *'", false),
    ] {
        let warnings = driver::warnings(&single("ScheduleTriggerNode", &config, &[])).join("\n");
        assert!(warnings.contains(&format!("NAME FILE {flags} --timezone UTC`")), "{warnings}");
        assert_eq!(warnings.contains("read different days"), is_explained, "{warnings}");
    }
}

#[test]
fn triggers_read_the_input_and_name_their_command() {
    for case in trigger_cases().as_array().expect("cases") {
        let [node_type, name, command] = [0, 2, 4].map(|index| case[index].as_str().expect("a text"));
        for input in [case[1].clone(), json!([{"data": case[1]}])] {
            assert_eq!(port(node_type, json!({}), name, &input), case[3], "{case}");
        }
        assert!(driver::warnings(&single(node_type, &json!({}), &[]))[0].contains(command), "{case}");
    }
}
