//! Awaited processes: environment, input, output, results, and all ways to end.

use std::fs;
use std::time::Duration;

use fleet_core::{BootInstant, Clock, JobId, SystemClock};
use fleet_effects::{EffectContext, EffectReport, Error, Interruption, Lease, guard};
use fleet_workflow::machine::effect::{
    Effect, OutputEncoding, ProcessRequest, ProcessReturn, Program, ScriptLanguage, ScriptSource,
};
use fleet_workflow::machine::secret::{SecretEffect, SecretPlace};
use serde_json::json;

use crate::containers;
use crate::fixture::{Case, Fixture, alive, block_on, error, eventually, ok, shell};

pub(crate) const CASES: &[Case] = &[
    ("child_gets_only_the_defined_environment", || block_on(child_gets_only_the_defined_environment())),
    ("process_without_its_capability_is_not_started", || block_on(process_without_its_capability_is_not_started())),
    ("process_returns_results_and_errors", || block_on(process_returns_results_and_errors())),
    ("secret_is_masked_before_output_is_cut", || block_on(secret_is_masked_before_output_is_cut())),
    ("output_is_text_in_its_encoding_or_an_error", || block_on(output_is_text_in_its_encoding_or_an_error())),
    ("secret_is_masked_in_utf_16", || block_on(secret_is_masked_in_utf_16())),
    ("secret_is_masked_in_a_wrong_encoding", || block_on(secret_is_masked_in_a_wrong_encoding())),
    ("program_with_too_long_an_argument_does_not_start", || {
        block_on(program_with_too_long_an_argument_does_not_start())
    }),
    ("large_input_does_not_block", || block_on(large_input_does_not_block())),
    ("scripts_run_in_their_interpreters", || block_on(scripts_run_in_their_interpreters())),
    ("too_much_output_fails_the_task", || block_on(too_much_output_fails_the_task())),
    ("background_process_does_not_delay_the_result", || block_on(background_process_does_not_delay_the_result())),
    ("cancel_ends_processes_in_other_sessions", || block_on(cancel_ends_processes_in_other_sessions())),
    ("fork_bomb_is_ended", || block_on(fork_bomb_is_ended())),
    ("deadline_ends_a_process", || block_on(deadline_ends_a_process())),
    ("process_ends_with_its_renewed_lease", || block_on(process_ends_with_its_renewed_lease())),
    ("process_ends_with_the_lease_of_its_own_job", || block_on(process_ends_with_the_lease_of_its_own_job())),
    ("dropped_run_ends_its_process", || block_on(dropped_run_ends_its_process())),
    ("killed_guard_ends_its_child", || block_on(killed_guard_ends_its_child())),
    ("guard_outlives_the_signal_of_a_shutdown", || block_on(guard_outlives_the_signal_of_a_shutdown())),
    ("guard_serves_the_next_child_unless_it_has_died", || block_on(guard_serves_the_next_child_unless_it_has_died())),
    ("lock_shows_running_guards", || block_on(lock_shows_running_guards())),
    ("programs_of_one_job_wait_for_its_share", || block_on(programs_of_one_job_wait_for_its_share())),
];

/// Runs `request` with the secret `key` in the variable `KEY`.
async fn run_with_key(fixture: &Fixture, mut request: ProcessRequest) -> EffectReport {
    request.environment = vec![("KEY".to_owned(), String::new())].into();
    let place = SecretPlace { pointer: "/Process/environment/0/1".to_owned(), at: 0, keys: vec!["key".to_owned()] };
    let sealed = SecretEffect { effect: Effect::Process(request), secrets: vec![place], connection: None };
    fixture.effects.run(fixture.context.clone(), &Effect::Secret(Box::new(sealed))).await
}

/// `iconv` writes the bytes.
async fn output_is_text_in_its_encoding_or_an_error() {
    let mut fixture = Fixture::new();
    fixture.context.interpreter = fleet_workflow::machine::INTERPRETER_VERSION;
    let stated = |label: &str| OutputEncoding::Stated(label.to_owned());
    for (written, encoding, expected) in [
        ("UTF-8", OutputEncoding::Unstated, Ok("Größe")),
        ("UTF-16", OutputEncoding::Unstated, Ok("Größe")),
        ("UTF-16", stated("cp850"), Ok("Größe")),
        ("CP850", stated("cp850"), Ok("Größe")),
        ("UTF-16LE", stated("utf-16le"), Ok("Größe")),
        ("CP1252", OutputEncoding::Tolerant, Ok("Größe")),
        ("CP1252", OutputEncoding::Unstated, Err("line 1 of its output is not UTF-8; set its `encoding`")),
        ("UTF-16LE", OutputEncoding::Unstated, Err("has zero bytes")),
        ("CP1252", stated("utf-16le"), Err("is not valid utf-16le")),
    ] {
        let command = format!("printf Größe | iconv -f UTF-8 -t {written}");
        let report = fixture.run(ProcessRequest { encoding, ..shell(&command, ProcessReturn::Stdout) }).await;
        match expected {
            Ok(text) => assert_eq!(ok(report), json!(text), "{written}"),
            Err(cause) => {
                let error = error(report);
                assert!(error.may_have_effect && error.detail.as_ref().unwrap().contains(cause), "{error:?}");
            }
        }
    }

    let unused =
        ProcessRequest { encoding: OutputEncoding::Unstated, ..shell(r"printf '\374' >&2", ProcessReturn::Stdout) };
    assert_eq!(ok(fixture.run(unused).await), json!(""));
}

async fn secret_is_masked_in_utf_16() {
    let fixture = Fixture::allowing(&["shell", "secret:key"], Lease::unlimited());
    for encoding in ["UTF-16LE", "UTF-16BE", "UTF-16"] {
        let mut request = shell(&format!("printf %s \"$KEY\" | iconv -f UTF-8 -t {encoding} >&2"), ProcessReturn::None);
        request.encoding = OutputEncoding::Unstated;
        let report = run_with_key(&fixture, request).await;
        assert!(report.stderr_tail.replace('\0', "").starts_with("***\n"), "{encoding}: {report:?}");
    }
}

async fn secret_is_masked_in_a_wrong_encoding() {
    let fixture = Fixture::allowing(&["shell", "secret:key"], Lease::unlimited());
    let stated = |label: &str| OutputEncoding::Stated(label.to_owned());
    for (encoding, command) in [
        (stated("utf-16le"), r#"printf '%s..' "$KEY""#),
        (stated("utf-16le"), r#"printf '.%s..' "$KEY""#),
        (stated("cp850"), r#"printf %s "$KEY" | iconv -t UTF-16LE"#),
        (OutputEncoding::Unstated, r#"printf x | iconv -t UTF-16; printf '%s..' "$KEY""#),
    ] {
        let request = ProcessRequest { encoding, ..shell(command, ProcessReturn::Stdout) };
        let report = run_with_key(&fixture, request).await;
        assert!(report.stdout_tail.contains("***"), "{command}: {report:?}");
    }

    let failing =
        ProcessRequest { encoding: stated("utf-16le"), ..shell("echo no file >&2; exit 1", ProcessReturn::Stdout) };
    assert_eq!(error(fixture.run(failing).await).detail.as_deref(), Some("exit code 1: no file"));
}

async fn programs_of_one_job_wait_for_its_share() {
    let fixture = Fixture::new().with_capacity(2);
    let alone = "mkdir lock && echo >begun && until [ -e neighbor ]; do sleep 0.01; done && rmdir lock";
    let lanes = futures_util::future::join_all([(); 8].map(|()| fixture.run(shell(alone, ProcessReturn::Code))));
    let neighbor = async {
        fixture.written("begun").await;
        let other = EffectContext { job: JobId::generate(), ..fixture.context.clone() };
        fixture.effects.run(other, &Effect::Process(shell("touch neighbor", ProcessReturn::Code))).await
    };

    let (lanes, neighbor) = tokio::join!(lanes, neighbor);
    assert_eq!(ok(neighbor), json!(0));
    assert_eq!(Vec::from_iter(lanes.into_iter().map(ok)), vec![json!(0); 8]);
}

/// A disconnected robot loses its lease. A job that it may finish has a separate lease, which ends later.
async fn process_ends_with_the_lease_of_its_own_job() {
    let start = SystemClock.boot_now();
    let (_robot, short) = Lease::until(start.saturating_add(Duration::from_secs(1)));
    let (job, long) = Lease::until(start.saturating_add(Duration::from_secs(3)));
    let fixture = Fixture::with_lease(short);
    let other = EffectContext { job: JobId::generate(), lease: long, ..fixture.context.clone() };
    let sleep = Effect::Process(shell("sleep 600", ProcessReturn::Stdout));
    let stopped = async {
        let report = fixture.effects.run(fixture.context.clone(), &sleep).await;
        assert_eq!(report.outcome, Err(Interruption::LeaseEnded));
        assert!(!alive(&other.key()).is_empty(), "the other job's process outlives the robot's lease");
    };
    let finished = async {
        let report = fixture.effects.run(other.clone(), &sleep).await;
        assert_eq!(report.outcome, Err(Interruption::LeaseEnded));
        assert!(SystemClock.boot_now() >= start.saturating_add(Duration::from_secs(3)), "at the end of its own lease");
    };
    tokio::join!(stopped, finished);
    drop(job);
    assert!(alive(&other.key()).is_empty());
}

/// Placement relies on a job's declared needs, so effects are checked again.
async fn process_without_its_capability_is_not_started() {
    let script = |language| ProcessRequest {
        program: Program::Script { language, source: ScriptSource::Code("open('begun', 'w')".to_owned()) },
        ..shell("", ProcessReturn::Stdout)
    };
    let cases = [
        (shell("touch begun", ProcessReturn::Stdout), "shell", "robot.allow.shell"),
        (script(ScriptLanguage::Python), "script:python", "robot.allow.script"),
        (script(ScriptLanguage::Js), "script:js", "robot.allow.script"),
        (containers::container(Some("touch begun"), false), "container", "robot.allow.container"),
    ];
    for (request, capability, key) in cases {
        let others: Vec<&str> = Effect::CAPABILITIES.into_iter().filter(|word| *word != capability).collect();
        let fixture = Fixture::allowing(&others, Lease::unlimited());
        // Without the fake client, a failure of this test would use the machine's container engine.
        let programs = containers::engine(&fixture);
        let fixture = fixture.with_programs_of(&programs);
        let error = error(fixture.run(request).await);
        assert_eq!((error.status, error.title.as_deref()), (403, Some("capability not allowed")));
        assert!(error.type_uri.ends_with("/authorization"), "{error:?}");
        assert!(error.detail.as_deref().is_some_and(|detail| detail.contains(key)), "{error:?}");
        assert!(!fixture.directory.path().join("begun").exists(), "{capability} ran");
    }
}

async fn child_gets_only_the_defined_environment() {
    let fixture = Fixture::new();
    let mut request = shell("tr '\\0' '\\n' < /proc/$$/environ | sort", ProcessReturn::Stdout);
    request.environment = vec![("X".to_owned(), "a b".to_owned())].into();
    let mut expected = [
        format!("FLEET_EFFECT_KEY={}", fixture.context.key()),
        format!("FLEET_JOB_ID={}", fixture.context.job),
        "FLEET_NODE=node-a".to_owned(),
        "HOME=/".to_owned(),
        "LANG=C.UTF-8".to_owned(),
        format!("PATH={}", std::env::var("PATH").unwrap()),
        "X=a b".to_owned(),
    ];
    expected.sort();
    assert_eq!(ok(fixture.run(request).await), json!(expected.join("\n") + "\n"));
    let look = shell("cut -d' ' -f19 /proc/self/stat; ls /proc/self/fd | wc -l", ProcessReturn::Stdout);
    let descriptors = 4 + inherited_descriptors();
    let niceness = (own_niceness() + 10).min(19);
    let expected = json!(format!("{niceness}\n{descriptors}\n"));
    assert_eq!(
        ok(fixture.run(look).await),
        expected,
        "a lower priority; only the standard descriptors and one of `ls`"
    );
}

/// The niceness of this test (`proc(5)`, `stat`, field 19).
fn own_niceness() -> i32 {
    let stat = fs::read_to_string("/proc/self/stat").unwrap();
    let after_name = stat.rsplit_once(')').unwrap().1;
    after_name.split_whitespace().nth(16).unwrap().parse().unwrap()
}

/// Number of descriptors that this test inherited and that its child processes inherit too.
fn inherited_descriptors() -> usize {
    const CLOSE_ON_EXEC: u32 = 0o2_000_000;
    let infos = fs::read_dir("/proc/self/fdinfo").unwrap().flatten();
    infos
        .filter(|info| info.file_name().to_str().is_some_and(|name| name.parse::<u32>().is_ok_and(|number| number > 2)))
        .filter_map(|info| fs::read_to_string(info.path()).ok())
        .filter_map(|text| u32::from_str_radix(text.lines().nth(1)?.strip_prefix("flags:")?.trim(), 8).ok())
        .filter(|flags| flags & CLOSE_ON_EXEC == 0)
        .count()
}

async fn process_returns_results_and_errors() {
    let fixture = Fixture::new();
    let mut request = shell("printf '%s|' \"$0\" \"$@\"; echo problem >&2; exit 3", ProcessReturn::All);
    request.arguments = vec!["a b".to_owned(), "$HOME".to_owned()].into();
    let report = fixture.run(request.clone()).await;
    assert_eq!((report.stdout_tail.as_str(), report.stderr_tail.as_str()), ("sh|a b|$HOME|", "problem\n"));
    assert_eq!(ok(report), json!({"code": 3, "stdout": "sh|a b|$HOME|", "stderr": "problem\n"}));
    request.returns = ProcessReturn::Stdout;
    let failure = error(fixture.run(request.clone()).await);
    assert_eq!(failure.detail.as_deref(), Some("exit code 3: problem"));
    request.returns = ProcessReturn::Code;
    assert_eq!(ok(fixture.run(request).await), json!(3));
    assert_eq!(ok(fixture.run(shell("kill -9 $$", ProcessReturn::Code)).await), json!(137));
    let nowhere = ProcessRequest {
        program: Program::Script { language: ScriptLanguage::Python, source: ScriptSource::Code(String::new()) },
        environment: vec![("PATH".to_owned(), "/nowhere".to_owned())].into(),
        ..shell("", ProcessReturn::All)
    };
    assert_eq!(error(fixture.run(nowhere).await).detail.as_deref(), Some("there is no program `python3` in PATH"));
}

async fn secret_is_masked_before_output_is_cut() {
    let fixture = Fixture::allowing(&["shell", "secret:key"], Lease::unlimited());
    // The detail of an error has the last 512 bytes, which begin within the secret.
    let request = shell("printf '%s%0508d' \"$KEY\" 0 >&2; exit 3", ProcessReturn::None);
    let report = run_with_key(&fixture, request).await;
    assert!(report.stderr.starts_with(b"***0") && report.stderr_tail.starts_with("***0"), "{report:?}");
    let detail = error(report).detail.unwrap();
    assert!(detail.starts_with("exit code 3: ***0"), "{detail}");
}

async fn program_with_too_long_an_argument_does_not_start() {
    let fixture = Fixture::new();
    let with_argument = |bytes: usize| ProcessRequest {
        arguments: vec!["x".repeat(bytes)].into(),
        ..shell("exit 3", ProcessReturn::Code)
    };
    assert_eq!(ok(fixture.run(with_argument(100_000)).await), json!(3));
    assert_eq!(error(fixture.run(with_argument(4_000_000)).await).title.as_deref(), Some("process not started"));
}

async fn large_input_does_not_block() {
    let fixture = Fixture::new();
    let text = "x".repeat(600_000);
    let request = ProcessRequest { stdin: Some(text.clone()).into(), ..shell("cat", ProcessReturn::Stdout) };
    assert_eq!(ok(fixture.run(request).await), json!(text));
    let unread = ProcessRequest { stdin: Some(text).into(), ..shell("exec <&-; echo done", ProcessReturn::Stdout) };
    assert_eq!(ok(fixture.run(unread).await), json!("done\n"));
    assert_eq!(
        ok(fixture.run(shell("cat", ProcessReturn::Stdout)).await),
        json!(""),
        "without input, the input is empty"
    );
}

async fn scripts_run_in_their_interpreters() {
    let fixture = Fixture::new();
    let file = fixture.directory.path().join("there.py");
    fs::write(&file, "print('from a file')").unwrap();
    let python = "import os, stat, sys\nmode = stat.S_IMODE(os.stat(sys.argv[0]).st_mode)\nprint(oct(mode), sys.argv[1:], sys.stdin.read())";
    let js = "console.log(process.argv.slice(2).join(), require('fs').readFileSync(0, 'utf8'))";
    let uri = ScriptSource::Uri { uri: format!("file://{}", file.display()).into(), authentication: None };
    let gone = ScriptSource::Uri { uri: "file:///nowhere/x.py".to_owned().into(), authentication: None };
    let script = |language, source| ProcessRequest {
        program: Program::Script { language, source },
        arguments: vec!["1".to_owned(), "2".to_owned()].into(),
        stdin: Some("in".to_owned()).into(),
        ..shell("", ProcessReturn::Stdout)
    };
    for (language, source, expected) in [
        (ScriptLanguage::Python, ScriptSource::Code(python.to_owned()), "0o600 ['1', '2'] in\n"),
        (ScriptLanguage::Js, ScriptSource::Code(js.to_owned()), "1,2 in\n"),
        (ScriptLanguage::Python, uri, "from a file\n"),
    ] {
        assert_eq!(ok(fixture.run(script(language, source)).await), json!(expected));
    }
    let failure = error(fixture.run(script(ScriptLanguage::Python, gone)).await);
    assert!(failure.detail.unwrap().starts_with("file:///nowhere/x.py: "));
}

async fn too_much_output_fails_the_task() {
    let fixture = Fixture::new();
    let report = fixture.run(shell("yes", ProcessReturn::All)).await;
    assert_eq!(report.stdout_tail.len(), 64 * 1024);
    assert_eq!(error(report).title.as_deref(), Some("output limit exceeded"));
    assert!(fixture.alive().is_empty());
}

async fn background_process_does_not_delay_the_result() {
    let fixture = Fixture::new();
    let report = fixture.run(shell("sleep 1000 & setsid sleep 1000 & echo done", ProcessReturn::Stdout)).await;
    assert_eq!(ok(report), json!("done\n"));
    assert!(fixture.alive().is_empty(), "background processes end with their task");
}

async fn cancel_ends_processes_in_other_sessions() {
    let fixture = Fixture::new();
    let command = "(setsid sh -c 'trap \"\" TERM HUP INT; echo $$ > escaped; sleep 1000; sleep 1000' &) ; sleep 1000";
    let cancel = async {
        let escaped: u32 = fixture.written("escaped").await.parse().unwrap();
        assert!(fixture.alive().contains(&escaped));
        fixture.cancel.send_replace(true);
    };
    let (report, ()) = tokio::join!(fixture.run(shell(command, ProcessReturn::All)), cancel);
    assert_eq!(report.outcome, Err(Interruption::Cancelled));
    assert!(fixture.alive().is_empty(), "an interruption is reported after all processes have exited");
}

async fn fork_bomb_is_ended() {
    let fixture = Fixture::new();
    let command = "grow() { [ $1 -gt 0 ] && { grow $(($1 - 1)) & grow $(($1 - 1)) & }; while :; do (setsid sleep 5 &) ; sleep 0.05; done; }; grow 5";
    let cancel = async {
        eventually(|| fixture.alive().len() > 150, "there are many processes").await;
        fixture.cancel.send_replace(true);
    };
    let (report, ()) = tokio::join!(fixture.run(shell(command, ProcessReturn::All)), cancel);
    assert_eq!(report.outcome, Err(Interruption::Cancelled));
    assert!(fixture.alive().is_empty());
}

async fn deadline_ends_a_process() {
    let mut fixture = Fixture::new();
    fixture.context.deadline = Some(SystemClock.now().saturating_add(Duration::from_millis(300)));
    let report = fixture.run(shell("echo begun; sleep 1000", ProcessReturn::All)).await;
    assert_eq!(report.stdout_tail, "begun\n");
    let failure = error(report);
    assert_eq!((failure.status, failure.type_uri.ends_with("/timeout")), (408, true));
    assert!(fixture.alive().is_empty());
}

async fn process_ends_with_its_renewed_lease() {
    let in_future = |duration| SystemClock.boot_now().saturating_add(duration);
    let (keeper, lease) = Lease::until(in_future(Duration::from_millis(600)));
    let fixture = Fixture::with_lease(lease);
    let end = in_future(Duration::from_millis(1_500));
    keeper.renew(end);
    let report = fixture.run(shell("sleep 1000", ProcessReturn::All)).await;
    assert_eq!(report.outcome, Err(Interruption::LeaseEnded));
    assert!(SystemClock.boot_now() >= end, "the process ends at the renewed end");
    assert!(fixture.alive().is_empty());
    let late = fixture.run(shell("touch begun", ProcessReturn::None)).await;
    assert_eq!(late.outcome, Err(Interruption::LeaseEnded));
    assert!(!fixture.directory.path().join("begun").exists(), "no process starts after the lease");
    let never = Fixture::with_lease(Lease::until(BootInstant::default()).1);
    assert_eq!(never.run(shell("true", ProcessReturn::None)).await.outcome, Err(Interruption::LeaseEnded));
}

async fn dropped_run_ends_its_process() {
    let fixture = Fixture::new();
    tokio::select! {
        _ = fixture.run(shell("echo > begun; sleep 1000", ProcessReturn::None)) => panic!("the process does not exit"),
        _ = fixture.written("begun") => {}
    }
    eventually(|| fixture.alive().is_empty(), "all processes have exited").await;
}

async fn killed_guard_ends_its_child() {
    let fixture = Fixture::new();
    let kill = async {
        let guard: i32 = fixture.written("guard").await.parse().unwrap();
        let guard = rustix::process::Pid::from_raw(guard).unwrap();
        rustix::process::kill_process(guard, rustix::process::Signal::KILL).unwrap();
    };
    let command = "sleep 1000 & cut -d' ' -f4 /proc/$$/stat > guard; sleep 1000";
    let (report, ()) = tokio::join!(fixture.run(shell(command, ProcessReturn::All)), kill);
    assert_eq!(error(report).title.as_deref(), Some("process guard failed"));
    eventually(|| fixture.alive().is_empty(), "all processes have exited").await;
}

async fn guard_outlives_the_signal_of_a_shutdown() {
    let fixture = Fixture::new();
    let run = |command: &str| fixture.run(shell(command, ProcessReturn::Stdout));

    assert_eq!(ok(run("kill $PPID; sleep 0.3; echo saved").await), json!("saved\n"));
    assert_eq!(run("kill $PPID $$").await.outcome, Err(Interruption::LeaseEnded), "the outcome is unknown");
    assert_eq!(error(run("kill $$").await).title.as_deref(), Some("process failed"));
}

async fn guard_serves_the_next_child_unless_it_has_died() {
    let fixture = Fixture::new();
    let guard_and_variable = async |environment: Vec<(String, String)>| {
        let request = shell(r#"printf '%s %s' $PPID "${X-}""#, ProcessReturn::Stdout);
        let output = ok(fixture.run(ProcessRequest { environment: environment.into(), ..request }).await);
        let (guard, variable) = output.as_str().unwrap().split_once(' ').unwrap();
        (guard.parse::<i32>().unwrap(), variable.to_owned())
    };

    let (guard, variable) = guard_and_variable(vec![("X".to_owned(), "first".to_owned())]).await;
    assert_eq!(variable, "first");
    assert_eq!(guard_and_variable(Vec::new()).await, (guard, String::new()));
    guard::wait_until_gone(fixture.directory.path(), Duration::from_secs(60)).await.expect("it waits without its lock");

    let process = rustix::process::Pid::from_raw(guard).unwrap();
    rustix::process::kill_process(process, rustix::process::Signal::KILL).unwrap();
    assert_ne!(guard_and_variable(Vec::new()).await.0, guard);
}

async fn lock_shows_running_guards() {
    let fixture = Fixture::new();
    let directory = fixture.directory.path();
    guard::wait_until_gone(directory, Duration::ZERO).await.unwrap();
    let look = async {
        fixture.written("begun").await;
        let held = guard::wait_until_gone(directory, Duration::from_millis(50)).await;
        assert!(matches!(held, Err(Error::GuardsRemain { .. })));
        fixture.cancel.send_replace(true);
    };
    // Only the guard holds the lock, not its child.
    let (_, ()) = tokio::join!(fixture.run(shell("echo > begun; sleep 1000", ProcessReturn::None)), look);
    guard::wait_until_gone(directory, Duration::from_secs(60)).await.unwrap();
    assert!(guard::wait_until_gone(&directory.join("absent"), Duration::ZERO).await.is_err());
}
