//! What a workflow says about its platform, and what follows from its tasks.

use std::sync::Arc;

use crate::machine::CompiledWorkflow;
use crate::platform::is_free_of_sh;
use crate::{Workflow, needs, parse};

const SH: &str = "{run: {shell: {command: ls}}}";
const CMD: &str = "{run: {shell: {command: dir}}, metadata: {fleet: {shell: cmd}}}";
const CONTROL: &str = "{call: desktop.findControls}";
const PYTHON: &str = "{run: {script: {language: python, code: pass}}}";

fn workflow(settings: &str, tasks: &[&str]) -> Workflow {
    let tasks: String = tasks.iter().zip(1..).map(|(task, number)| format!("- t{number}: {task}\n")).collect();
    let document =
        format!("{{dsl: 1.0.3, namespace: a, name: b, version: 1.0.0, metadata: {{fleet: {{{settings}}}}}}}");
    parse(format!("document: {document}\ndo:\n{tasks}").as_bytes()).unwrap().workflow
}

#[test]
fn needs_tell_whether_windows_may_run_it() {
    let own_path = "{run: {script: {language: js, code: '1', environment: {PATH: /opt/node}}}}";
    for (settings, tasks, expected, is_free) in [
        ("", &[SH][..], "shell", false),
        ("", &[SH, "{call: desktop.snapshot}"], "shell tool:desktop", false),
        ("", &[PYTHON], "program:python script:python", true),
        ("", &[PYTHON, SH], "program:python program:sh script:python shell", false),
        ("", &[PYTHON, CMD], "platform:windows program:python script:python shell", true),
        ("platform: linux", &[own_path], "platform:linux script:js", false),
    ] {
        let needs = needs(&workflow(settings, tasks));
        assert_eq!((needs.join(" ").as_str(), is_free_of_sh(&needs)), (expected, is_free));
    }
}

#[test]
fn code_that_uses_the_shell_stays_on_linux() {
    for (main, source, is_free) in [
        ("a.py", "import os; os.system(line)", false),
        ("a.py", "from os import system as run", false),
        ("a.py", "os.popen(line)", false),
        ("a.py", "subprocess.run(line, shell = True)", false),
        ("a.py", "asyncio.create_subprocess_shell(line)", false),
        ("a.py", "subprocess.Popen(words, shell=False)", true),
        ("a.py", "import os, platform; platform.system()", true),
        ("a.ts", "require(`node:child_process`)", false),
        ("a.ts", "pattern.exec(line)", true),
    ] {
        let languages = if main == "a.py" { ["python", "python"] } else { ["js", "typescript"] };
        let script = serde_json::json!({"run": {"script": {"language": languages[0], "code": source}}});
        let with = serde_json::json!({"language": languages[1], "main": main, "files": {main: source}});

        for task in [script.to_string(), format!("{{call: code, with: {with}}}")] {
            assert_eq!(is_free_of_sh(&needs(&workflow("", &[task.as_str()]))), is_free, "{task}");
            assert!(!needs(&workflow("platform: windows", &[task.as_str()])).contains(&"program:sh".to_owned()));
        }
    }
}

#[test]
fn code_with_libraries_stays_on_linux() {
    for (language, file, text, is_free) in [
        ("python", "main", "# /// script\n# dependencies = [\n#   'invoke',\n# ]\n# ///", false),
        ("python", "main", "# /// script\n# [tool.fleet]\n# lock = 'locked.txt'\n# ///", false),
        ("python", "main", "# /// script\n# dependencies = []\n# ///\ndependencies = [1]", true),
        ("python", "main", "# /// script\n# dependencies = ['fleet-workflows']\n# ///", true),
        ("typescript", "package-lock.json", "{}", false),
        ("typescript", "package.json", "{}", true),
    ] {
        let mut with = serde_json::json!({"language": language, "main": "main", "files": {"main": ""}});
        with["files"][file] = text.into();
        let task = format!("{{call: code, with: {with}}}");
        assert_eq!(is_free_of_sh(&needs(&workflow("", &[task.as_str()]))), is_free, "{task}");
        assert!(is_free_of_sh(&needs(&workflow("platform: windows", &[task.as_str()]))), "{task}");
    }
}

#[test]
fn earlier_releases_get_no_job_with_a_platform() {
    let versions = [workflow("", &[CMD]), workflow("platform: linux", &[SH])].map(|workflow| workflow.interpreter);
    assert_eq!(versions, [10, 10]);
}

#[test]
fn command_that_cannot_run_safely_is_refused() {
    let with_data = "{run: {shell: {command: 'dir ${ .folder }'}}, metadata: {fleet: {shell: powershell}}}";
    for (settings, tasks, part) in [
        ("platform: windows", &[SH][..], "Windows has no `sh`"),
        ("platform: linux", &[CMD], "needs Windows"),
        ("", &[SH, CMD], "no robot has both"),
        ("platform: linux", &[CONTROL], "this tool needs Windows"),
        ("", &[SH, CONTROL], "another task needs `sh`"),
        ("", &[with_data], "takes no expression"),
    ] {
        let errors = CompiledWorkflow::compile(Arc::new(workflow(settings, tasks))).err().unwrap();
        assert!(errors[0].message.contains(part), "{errors:?}");
    }
}

fn has_warning(shell: &str, command: &str, argument: &str, part: &str) -> bool {
    let run = serde_json::json!({"shell": {"command": command, "arguments": [argument]}});
    let task = serde_json::json!({"run": run, "metadata": {"fleet": {"shell": shell}}});
    let file = format!("document: {{dsl: 1.0.3, namespace: a, name: b, version: 1.0.0}}\ndo:\n- only: {task}");
    parse(file.as_bytes()).unwrap().notes.iter().any(|note| note.message.contains(part))
}

#[test]
fn unused_arguments_get_a_warning() {
    for (shell, command, is_unused) in [
        ("cmd", "x.bat", true),
        ("cmd", "%~dp0x.bat %%1", true),
        ("cmd", "x.bat %*", false),
        ("cmd", "echo %~nx1", false),
        ("powershell", "./parameters.ps1", true),
        ("powershell", "./x.ps1 @Args", false),
        ("powershell", "Param ($Name) $Name", false),
    ] {
        assert_eq!(has_warning(shell, command, "one", "does not use its"), is_unused, "{command}");
    }
}

#[test]
fn parameter_name_among_arguments_gets_a_warning() {
    let warns = |argument: &str| has_warning("powershell", "param($Name) $Name", argument, "name of a parameter");
    assert_eq!(["-Name", "-Name:Ada", "-5", "--all", r#"${ "-Name" }"#].map(warns), [true, true, false, false, false]);
    assert!(!has_warning("cmd", "tool %1", "-Name", "name of a parameter"));
}

#[test]
fn code_that_names_a_control_tool_needs_windows() {
    for (settings, tool, expected) in
        [("", "readControl", true), ("", "type", false), ("platform: linux", "readControl", false)]
    {
        let files = serde_json::json!({"a.py": format!("job.call('one', 'desktop.{tool}')")});
        let task = format!("{{call: code, with: {{language: python, main: a.py, tools: [desktop], files: {files}}}}}");
        let needs = needs(&workflow(settings, &[task.as_str()]));
        assert_eq!(needs.iter().any(|need| need == "platform:windows"), expected, "{settings} {tool}");
    }
}

#[test]
fn tools_for_windows_imply_their_platform() {
    for tool in crate::dsl::tools::standard().iter().filter(|tool| tool.server == "desktop") {
        let task = format!("{{call: {}}}", tool.call());
        let needs_windows = needs(&workflow("", &[task.as_str()])).iter().any(|need| need == "platform:windows");
        let implies_windows = tool.description.ends_with("Windows only.") && tool.call() != "desktop.snapshot";
        assert_eq!(needs_windows, implies_windows, "{task}");
    }
}
