//! The commands `list`, `describe`, `call` and `completion`.

use serde_json::{Value, json};

use crate::client::{Client, program};

/// The exit code, the output and the error output of a command on a machine without programs and display.
fn run(arguments: &[&str]) -> (i32, String, String) {
    let output = program().args(arguments).env_clear().output().expect("it starts");
    let text = |bytes| String::from_utf8(bytes).expect("it is UTF-8");
    (output.status.code().expect("it exits"), text(output.stdout), text(output.stderr))
}

fn json_of(arguments: &[&str]) -> Value {
    serde_json::from_str(&run(arguments).1).expect("it is JSON")
}

#[test]
fn list_gives_the_reason_for_an_unavailable_server() {
    let list = json_of(&["list", "-o", "json"]);
    let servers = list["servers"].as_array().expect("it is a list");
    let server = |name: &str| servers.iter().find(|server| server["name"] == name).expect("it is listed");
    assert_eq!((&server("files")["available"], &server("files")["reason"]), (&json!(true), &Value::Null));
    assert_eq!(server("browser")["available"], false);
    assert!(server("browser")["reason"].is_string());
    assert!(run(&["list"]).1.contains("browser  no "));
}

#[test]
fn designer_has_the_current_schemas() {
    let stored: Value = serde_json::from_str(include_str!("../../../language/workflow/src/dsl/tools/standard.json"))
        .expect("it is JSON");
    let is_current = stored == json_of(&["describe", "-o", "json"]);
    assert!(is_current, "run `fleet-tools describe -o json > crates/language/workflow/src/dsl/tools/standard.json`");
}

#[test]
fn every_tool_has_a_closed_schema_with_help() {
    for (server, tools) in json_of(&["describe", "-o", "json"]).as_object().expect("it is an object") {
        let tools = tools.as_array().expect("it is a list");
        let offered = Client::start(server).request("tools/list", json!({}))["tools"].take();
        assert!(offered.as_array().expect("it is a list").iter().all(|tool| tools.contains(tool)), "{server}");
        for tool in tools {
            let (name, schema) = (format!("{server}.{}", tool["name"]), &tool["inputSchema"]);
            assert!(tool["description"].as_str().is_some_and(|text| text.ends_with('.')), "{name}");
            assert_eq!((&schema["type"], &schema["additionalProperties"]), (&json!("object"), &json!(false)), "{name}");
            assert!(!schema.to_string().contains("\"$ref\""), "{name}");
            for (argument, property) in schema["properties"].as_object().into_iter().flatten() {
                let help = property["description"].as_str().unwrap_or_default();
                assert!(!help.is_empty() && !argument.contains('_'), "{name}: {argument}");
            }
        }
    }
}

#[test]
fn wrong_calls_name_the_mistake_and_exit_with_2() {
    let cases: [(&[&str], &str); 7] = [
        (&["call", "open"], "such as `browser.open`"),
        (&["call", "web.open"], "no server `web`"),
        (&["call", "browser.fly"], "no tool `fly`"),
        (&["call", "browser.open", "{"], "not JSON"),
        (&["call", "browser.click", r#"{"csss": "a"}"#], "unknown field `csss`"),
        (&["call", "browser.click", r#"{"css": "a", "index": "last"}"#], "`index`: invalid type"),
        (&["stdio", "web"], "possible values: browser"),
    ];
    for (arguments, part) in cases {
        let (code, _, error) = run(arguments);
        assert!(code == 2 && error.contains(part), "{arguments:?}: {code} {error}");
    }
}

#[test]
fn help_and_completion_name_the_servers() {
    assert!(run(&["describe", "browser"]).1.contains("Required. The text to enter."));
    assert!(run(&["completion", "bash"]).1.contains("browser"));
}

#[test]
#[cfg(target_os = "linux")]
fn move_works_if_the_target_refuses_a_modification_time() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = |name: &str| folder.path().join(name);
    // A target that is not empty makes the tool copy.
    for name in ["from", "to/other"] {
        std::fs::create_dir_all(path(name)).expect("it is writable");
    }
    std::fs::write(path("from/old.txt"), "text").expect("it is writable");

    std::fs::write(path("refuse.c"), "#include <errno.h>\nint futimens() { errno = EPERM; return -1; }")
        .expect("it is writable");
    let mut compile = std::process::Command::new("cc");
    compile.current_dir(&folder).args(["-shared", "-fPIC", "-o", "refuse.so", "refuse.c"]);
    assert!(compile.status().expect("a C compiler is installed").success());

    let mut tools = program();
    tools.current_dir(&folder).env("LD_PRELOAD", path("refuse.so"));
    let output = tools.args(["call", "files.move", r#"{"from": "from", "to": "to"}"#]).output().expect("it runs");

    assert!(output.status.success(), "{output:?}");
    assert!(!String::from_utf8_lossy(&output.stdout).contains("warnings"), "{output:?}");
    assert_eq!(std::fs::read_to_string(path("to/old.txt")).expect("it was moved"), "text");
    assert!(!path("from").exists());
}
