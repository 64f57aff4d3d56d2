//! The commands of CasareRPA files that need Windows. `tests/platforms/windows/test_casare.py` runs them.

use fleet_workflow::machine::effect::{Effect, ProcessReturn, Program};
use fleet_workflow::machine::event::Outcome;
use serde_json::{Value, json};

use crate::casare::{check, check_warnings, graph, single};
use crate::driver;

/// A file in which the node `a` has a neighbor that needs Windows.
fn beside_windows(node: &Value) -> String {
    graph(json!({"a": node, "services": ["ListServices"]}), "a services").to_string()
}

/// The shell, command, arguments and variables of the first process.
fn process(node: &Value) -> (String, String, Vec<String>, Vec<(String, String)>) {
    let input = json!({"x": "a\" b\\", "list": ["", 5, r#"c\"d"#, r"e\f"]});
    let run = driver::run_with(&beside_windows(node), &input, &[], |_| Some(Outcome::Ok(json!({}))));
    let Some(Effect::Process(request)) = run.effects.first() else { panic!("{run:?}") };
    let Program::WindowsShell { shell, command, .. } = &request.program else { panic!("{request:?}") };
    (format!("{shell:?}"), command.clone(), request.arguments.public().clone(), request.environment.public().clone())
}

#[test]
fn only_a_node_for_windows_gives_the_platform() {
    for (node, expected) in [
        (json!(["ListServices"]), json!("windows")),
        (json!(["LaunchApplication", {"application_path": "Notepad.EXE", "keep_open": false}]), json!("windows")),
        (json!(["LaunchApplication", {"application_path": "{{folder}}\\a.exe", "keep_open": false}]), Value::Null),
        (json!(["LaunchApplication", {"application_path": "xterm", "keep_open": false}]), Value::Null),
        (json!(["ListServices", {"_disabled": true}]), Value::Null),
    ] {
        let file = graph(json!({"a": node}), "").to_string();
        let converted = fleet_import::convert(file.as_bytes()).expect("a known format").expect("a valid file");
        assert_eq!(converted.workflow["document"]["metadata"]["fleet"]["platform"], expected, "{node}");
    }
}

#[test]
fn reference_in_powershell_becomes_a_variable() {
    for (script, expected) in [
        ("Get-Item {{x}} | % { @{Name = 1}; ${env:A} }", "Get-Item V | % { @{Name = 1}; ${env:A} }"),
        (r#""a `" ${{x}} $(f '{{x}}' ({{x}})) '{{x}}'""#, r#""a `" `$V $(f "V" (V)) 'V'""#),
        (r#"'' + 'it''s $a "{{x}}" `' + '$b'"#, r#"'' + "it's `$a `"V`" ``" + '$b'"#),
        ("# it's {{x}}\n<# \" #> f a#b \u{2018}{{x}}\u{2019}", "# it's V\n<# \" #> f a#b \"V\""),
        ("@'\n\"\n'@\n@\"\n'{{x}}\"\n\"@\n$a={{x}}", "@'\n\"\n'@\n@\"\n'V\"\n\"@\n$a=V"),
    ] {
        let (_, _, arguments, _) = process(&json!(["RunPowerShell", {"script": script}]));
        let count = script.matches("{{x}}").count();
        let written =
            (1..=count).fold(arguments[1].clone(), |text, at| text.replace(&format!("${{fleetValue{at}}}"), "V"));
        assert_eq!(written, expected);
        assert_eq!(arguments[2..], vec!["a\" b\\"; count]);
    }
}

#[test]
fn program_gets_each_argument_as_one() {
    for (node, expected) in [
        (
            json!(["RunCommand", {"command": "tool {{x}}", "args": "{{list}}"}]),
            ["tool", r#""a\" b\\" "" 5 "c\\\"d" e\f"#, "", "computed"],
        ),
        (
            json!(["RunPythonFile", {"file_path": "a b.py", "working_dir": "C:"}]),
            ["python", r#"-- "a b.py""#, "C:", "computed"],
        ),
        (json!(["RunCommand", {"command": "cmd /c dir"}]), ["cmd", "/c dir", "", "constant"]),
    ] {
        assert_eq!(process(&node).2, expected);
    }
    assert_eq!(process(&json!(["EnvironmentVariable", {"var_name": "TEMP"}])).0, "PowerShell");
}

#[test]
fn script_runs_in_cmd_with_variables() {
    let script = "echo 5%% {{x}}\ntype \"%TEMP%\\{{x}}\"";
    let (shell, command, _, variables) = process(&json!(["RunBatchScript", {"script": script, "working_dir": "C:"}]));
    let expected = "cd /d \"%VALUE_3%\"\nif errorlevel 1 exit /b 1\necho 5%% %VALUE_1%\ntype \"%TEMP%\\%VALUE_2%\"";
    assert_eq!((shell.as_str(), command.as_str(), variables.len()), ("Cmd", expected, 3));

    let (_, command, arguments, _) = process(&json!(["RunCommand", {"command": "dir", "args": "/b", "shell": true}]));
    assert_eq!(json!([command, arguments]), json!(["dir %*", ["/b"]]));
}

#[test]
fn script_in_which_data_could_become_a_command_is_refused() {
    for (config, part) in [
        (json!({"command": "if exist {{x}} echo yes"}), "between double quotes"),
        (json!({"command": "echo a & {{x}}"}), "between double quotes"),
        (json!({"command": "type ^\"{{x}}"}), "cannot be quoted"),
        (json!({"command": "echo 5% {{x}}"}), "cannot be quoted"),
        (json!({"command": "{{x}}"}), "one reference or port"),
        (json!({"command": "echo a &", "args": ["{{x}}"]}), "must end with a program"),
        (json!({"command": "echo", "args": "{{list}}"}), "must be written out"),
        (json!({"command": "echo a%20b%20c"}), "reads this `%` differently"),
    ] {
        let mut node = json!(["RunCommand", config]);
        node[1]["shell"] = true.into();
        let message = driver::refusal(&beside_windows(&node)).remove(0);
        assert!(
            message.contains("node `a`: it runs in `cmd`, because node `services`") && message.contains(part),
            "{message}"
        );
    }
    check(&json!([
        ["RunPowerShellNode", {"script": "type {{x}}.txt"}, "part of a word"],
        ["RunPowerShellNode", {"script": "@'\n{{x}}\n'@"}, "stays text"],
        ["RunPowerShellNode", {"script": "\"`{{x}}\""}, "backtick"],
        ["RunPowerShellNode", {"script": "{{x}}"}, "needs `allow_dangerous: true`"],
        ["RunPowerShellNode", {"script": "'{{x}}' | IEX"}, "`IEX` needs `allow_dangerous: true`"],
        ["RunPowerShellNode", {"script": "1", "constrained_mode": true}, "`constrained_mode` is not supported"],
        ["ProcessKillNode", {"pid_or_name": "{{unset}}"}, "`pid_or_name` is empty"],
    ]));
}

/// One case per line: type, config, the arguments of its script, what that prints, and the ports.
const SYSTEM_CASES: &str = r#"
["GetServiceStatusNode", {"service_name": "a"}, ["status", "a", "0"], {"status": "running"}, {"status": "running"}]
["StartServiceNode", {"service_name": "a"}, ["start", "a", "0"], {"success": false}, {"success": false}]
["StopServiceNode", {"service_name": "a"}, ["stop", "a", "0"], {"message": "b"}, {"message": "b"}]
["RestartServiceNode", {"service_name": "a"}, ["restart", "a", "2"], {"success": true}, {"success": true}]
["ListServicesNode", {"state_filter": "running"}, ["list", "", "0"], {"services": [{"status": "running"}, {"status": "paused"}]}, {"count": 1}]
["ProcessListNode", {"filter_name": "a"}, ["details", "a", "0"], {"processes": []}, {"processes": []}]
["ProcessKillNode", {"pid_or_name": 12, "force": true}, ["kill", "12", "5"], {"killed_count": 1}, {"killed_count": 1}]
"#;

#[test]
fn nodes_for_services_and_processes_have_arguments_and_ports() {
    for line in SYSTEM_CASES.trim().lines() {
        let (node_type, config, arguments, printed, ports): (String, Value, Vec<String>, Value, Value) =
            serde_json::from_str(line).expect("a case");
        let names: Vec<&str> = ports.as_object().expect("ports").keys().map(String::as_str).collect();
        check_warnings(&node_type, &config, &names);

        let run = driver::run_with(&single(&node_type, &config, &names), &json!({}), &[], |effect| {
            let Effect::Process(request) = effect else { return None };
            assert_eq!((request.arguments.public(), request.returns), (&arguments, ProcessReturn::Stdout));
            Some(Outcome::Ok(printed.to_string().into()))
        });
        assert_eq!(run.output(), ports, "{line}");
    }
}
