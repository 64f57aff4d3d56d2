//! `run: container` with a fake client of the container engine. It logs its arguments, and its containers are
//! directories. `tests/robots/containers.rs` at the root of the repository uses a real engine.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::time::Duration;

use fleet_core::{Clock, SystemClock};
use fleet_effects::{Interruption, Lease};
use fleet_workflow::machine::effect::{ContainerRequest, ProcessRequest, ProcessReturn, Program, PullPolicy};
use rustix::process::Signal;
use serde_json::json;

use crate::fixture::{BOUND, Case, Fixture, block_on, error, eventually, ok, shell};

pub(crate) const CASES: &[Case] = &[
    ("container_gets_all_settings_of_its_task", || block_on(container_gets_all_settings_of_its_task())),
    ("repeated_effect_replaces_its_old_container", || block_on(repeated_effect_replaces_its_old_container())),
    ("container_ends_with_lease_cancel_or_starter", || block_on(container_ends_with_lease_cancel_or_starter())),
    ("container_of_a_killed_guard_is_removed", || block_on(container_of_a_killed_guard_is_removed())),
    ("container_is_removed_after_its_delay", || block_on(container_is_removed_after_its_delay())),
    ("failed_removal_is_repeated", || block_on(failed_removal_is_repeated())),
    ("container_that_cannot_start_is_an_error", || block_on(container_that_cannot_start_is_an_error())),
    ("pull_of_an_image_prints_only_its_errors", || block_on(pull_of_an_image_prints_only_its_errors())),
    ("client_without_an_engine_is_passed_over", || block_on(client_without_an_engine_is_passed_over())),
];

const CLIENT: &str = r#"#!/bin/sh
here=$(dirname "$0")
echo "$*" | tr '\n' ' ' >>"$here/log"
echo >>"$here/log"
case $1 in
rm)
  if [ -e "$here/down" ]; then exit 1; fi
  for name; do :; done
  rmdir "$here/of/$name" ;;
image)
  test -e "$here/pulled" ;;
pull)
  echo "Pulling from the registry" >&2
  if [ "$3" = absent ]; then echo "the registry has no image $3" >&2; exit 1; fi
  touch "$here/pulled" ;;
run)
  shift
  while :; do
    case $1 in
    --name) name=$2; shift ;;
    --env=*=*) export "${1#--env=}" ;;
    --pull=missing | --pull=always) echo "Unable to find the image, pulling it" >&2 ;;
    --entrypoint=*) entrypoint=${1#--entrypoint=} ;;
    --*) ;;
    *) break ;;
    esac
    shift
  done
  if [ "$1" = absent ]; then echo "there is no image absent" >&2; exit 125; fi
  mkdir "$here/of/$name" || exit 125
  shift
  exec "${entrypoint:-echo}" "$@" ;;
esac
"#;

/// Creates a directory for `PATH` with the fake client.
pub(crate) fn engine(fixture: &Fixture) -> PathBuf {
    let folder = fixture.directory.path().join("bin");
    fs::create_dir_all(folder.join("of")).unwrap();
    let client = folder.join("docker");
    fs::write(&client, CLIENT).unwrap();
    fs::set_permissions(&client, fs::Permissions::from_mode(0o755)).unwrap();
    folder
}

/// A fixture whose robot uses the fake client.
fn with_engine(lease: Lease) -> (Fixture, PathBuf) {
    let fixture = Fixture::with_lease(lease);
    let folder = engine(&fixture);
    (fixture.with_programs_of(&folder), folder)
}

/// The names of all containers.
fn containers(folder: &std::path::Path) -> Vec<String> {
    let entries = fs::read_dir(folder.join("of")).unwrap().flatten();
    entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect()
}

pub(crate) fn container(command: Option<&str>, is_removed: bool) -> ProcessRequest {
    let request = ContainerRequest {
        image: "shop/tool:1".to_owned(),
        name: Some("the tool".to_owned()),
        command: command.map(str::to_owned),
        ports: vec![("8080".to_owned(), "80".to_owned())],
        volumes: vec![("/srv".to_owned(), "/data:ro".to_owned())],
        pull: PullPolicy::Never,
        is_removed,
        removed_after_ms: None,
    };
    ProcessRequest { program: Program::Container(Box::new(request)), ..shell("", ProcessReturn::Stdout) }
}

async fn container_gets_all_settings_of_its_task() {
    let (fixture, folder) = with_engine(Lease::unlimited());
    let mut request = container(Some("read line; echo \"$line $1 $X $HOME\""), false);
    request.arguments = vec!["b c".to_owned()].into();
    request.stdin = Some("a\n".to_owned()).into();
    let variables = [("X", "secret"), ("HOME", "/inside"), ("DOCKER_HOST", "tcp://elsewhere")];
    request.environment = variables.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec().into();
    assert_eq!(ok(fixture.run(request).await), json!("a b c secret /inside\n"));
    let log = fs::read_to_string(folder.join("log")).unwrap();
    let run = log.lines().find(|line| line.starts_with("run ")).unwrap();
    let parts = [
        "--name the-tool-",
        "--pull=never",
        "--stop-timeout=0",
        "--interactive",
        "--env=X ",
        "--env=FLEET_EFFECT_KEY ",
        "--env=DOCKER_HOST=tcp://elsewhere",
        "--publish=8080:80",
        "--volume=/srv:/data:ro",
        "--entrypoint=/bin/sh shop/tool:1 -c ",
    ];
    assert_eq!(parts.into_iter().find(|part| !run.contains(part)), None, "{run}");
    assert!(!run.contains("secret"), "arguments are visible to all users: {run}");
    assert_eq!(containers(&folder).len(), 1, "the container is removed only if the task requests it");
    let own_program = ProcessRequest { arguments: vec!["x".to_owned()].into(), ..container(None, true) };
    assert_eq!(ok(fixture.run(own_program).await), json!("x\n"));
    assert!(containers(&folder).is_empty());
}

async fn repeated_effect_replaces_its_old_container() {
    let (fixture, folder) = with_engine(Lease::unlimited());
    for _ in 0..2 {
        assert_eq!(
            ok(fixture.run(container(Some("echo a"), false)).await),
            json!("a\n"),
            "the old container was removed"
        );
    }
    let (first, left) = (containers(&folder), containers(&folder).len());
    assert_eq!(left, 1);
    let other = fleet_effects::EffectContext {
        path: fleet_workflow::machine::command::EffectPath("do/1/other".to_owned()),
        ..fixture.context.clone()
    };
    let effect = fleet_workflow::machine::effect::Effect::Process(container(Some("echo b"), false));
    assert_eq!(ok(fixture.effects.run(other, &effect).await), json!("b\n"));
    assert!(
        containers(&folder).len() == 2 && containers(&folder).contains(&first[0]),
        "the container of the other effect remains"
    );
}

async fn container_ends_with_lease_cancel_or_starter() {
    let begins = "echo begun > begun; exec sleep 600";
    let lease_end = SystemClock.boot_now().saturating_add(Duration::from_secs(2));
    let (_keeper, lease) = Lease::until(lease_end);
    let (fixture, folder) = with_engine(lease);
    let report = fixture.run(container(Some(begins), false)).await;
    assert_eq!(report.outcome, Err(Interruption::LeaseEnded));
    assert!(containers(&folder).is_empty(), "the lease ended");

    let (fixture, folder) = with_engine(Lease::unlimited());
    let run = fixture.run(container(Some(begins), false));
    let cancel = async {
        fixture.written("begun").await;
        assert_eq!(containers(&folder).len(), 1);
        fixture.cancel.send_replace(true);
    };
    let (report, ()) = tokio::join!(run, cancel);
    assert_eq!(report.outcome, Err(Interruption::Cancelled));
    assert!(containers(&folder).is_empty(), "the effect was cancelled");

    let (fixture, folder) = with_engine(Lease::unlimited());
    tokio::select! {
        _ = fixture.run(container(Some(begins), false)) => panic!("the container does not exit"),
        _ = fixture.written("begun") => {}
    }
    eventually(|| containers(&folder).is_empty(), "the guard removes the container").await;
}

async fn container_is_removed_after_its_delay() {
    let (fixture, folder) = with_engine(Lease::unlimited());
    let mut request = container(Some("echo a"), false);
    let Program::Container(container) = &mut request.program else { panic!("a container") };
    container.removed_after_ms = Some(3_600_000);
    let later = |seconds| SystemClock.now().saturating_add(Duration::from_secs(seconds));
    assert_eq!(ok(fixture.run(request.clone()).await), json!("a\n"));
    fixture.effects.remove_left().await;
    fixture.effects.remove_due(later(3_500)).await;
    assert_eq!(containers(&folder).len(), 1, "its time has not passed");
    fixture.effects.remove_due(later(3_700)).await;
    assert!(containers(&folder).is_empty());
}

async fn failed_removal_is_repeated() {
    let (fixture, folder) = with_engine(Lease::unlimited());
    fs::write(folder.join("down"), "").unwrap();
    assert_eq!(ok(fixture.run(container(Some("echo a"), true)).await), json!("a\n"));
    fixture.effects.remove_due(SystemClock.now()).await;
    assert_eq!(containers(&folder).len(), 1, "the engine does not respond");
    fs::remove_file(folder.join("down")).unwrap();
    fixture.effects.remove_due(SystemClock.now()).await;
    assert!(containers(&folder).is_empty());
}

async fn container_of_a_killed_guard_is_removed() {
    let begins = "cut -d' ' -f4 /proc/$$/stat > guard; exec sleep 600";
    let signal = |guard: &str, signal| {
        let guard = rustix::process::Pid::from_raw(guard.parse().unwrap()).unwrap();
        rustix::process::kill_process(guard, signal).unwrap();
    };
    let (fixture, folder) = with_engine(Lease::unlimited());
    let run = fixture.run(container(Some(begins), false));
    let kill = async { signal(&fixture.written("guard").await, Signal::KILL) };
    let (report, ()) = tokio::join!(run, kill);
    assert_eq!(error(report).title.as_deref(), Some("process guard failed"));
    assert!(containers(&folder).is_empty(), "the starter removes the container");

    let (fixture, folder) = with_engine(Lease::unlimited());
    let guard = tokio::select! {
        _ = fixture.run(container(Some(begins), false)) => panic!("the container does not exit"),
        guard = async {
            let guard = fixture.written("guard").await;
            signal(&guard, Signal::STOP);
            guard
        } => guard,
    };
    signal(&guard, Signal::KILL);
    fleet_effects::guard::wait_until_gone(fixture.directory.path(), BOUND).await.unwrap();
    assert_eq!(containers(&folder).len(), 1, "guard and starter were killed");
    fixture.effects.remove_left().await;
    assert!(containers(&folder).is_empty(), "the next start removes the container");
    assert_eq!(ok(fixture.run(container(Some("echo a"), false)).await), json!("a\n"));
    fixture.effects.remove_left().await;
    assert_eq!(containers(&folder).len(), 1, "a container that the task keeps remains");
}

async fn container_that_cannot_start_is_an_error() {
    let (fixture, _folder) = with_engine(Lease::unlimited());
    let mut request = ProcessRequest { returns: ProcessReturn::Code, ..container(None, false) };
    if let Program::Container(container) = &mut request.program {
        container.image = "absent".to_owned();
    }
    let refused = error(fixture.run(request).await);
    assert_eq!(refused.title.as_deref(), Some("container not run"));
    assert!(refused.detail.unwrap().contains("there is no image absent"));
    let nowhere = Fixture::new().with_programs_only_of(&PathBuf::from("/nowhere"));
    let refused = error(nowhere.run(container(None, false)).await);
    assert!(refused.type_uri.ends_with("/configuration"), "{refused:?}");
}

async fn pull_of_an_image_prints_only_its_errors() {
    let (fixture, folder) = with_engine(Lease::unlimited());
    let with_image = |image: &str, pull| {
        let mut request = ProcessRequest { returns: ProcessReturn::Stderr, ..container(Some("echo own >&2"), true) };
        let Program::Container(container) = &mut request.program else { panic!("a container") };
        (container.image, container.pull) = (image.to_owned(), pull);
        request
    };
    let pulls = || fs::read_to_string(folder.join("log")).unwrap().matches("pull --quiet shop/tool:1").count();
    for (pull, expected) in [(PullPolicy::IfNotPresent, 1), (PullPolicy::IfNotPresent, 1), (PullPolicy::Always, 2)] {
        assert_eq!(ok(fixture.run(with_image("shop/tool:1", pull)).await), json!("own\n"));
        assert_eq!(pulls(), expected, "{pull:?}");
    }
    let refused = error(fixture.run(with_image("absent", PullPolicy::Always)).await);
    assert_eq!(refused.title.as_deref(), Some("container not run"));
    assert!(refused.detail.unwrap().contains("the registry has no image absent"));
}

async fn client_without_an_engine_is_passed_over() {
    let (fixture, folder) = with_engine(Lease::unlimited());
    let (docker, podman) = (folder.join("docker"), folder.join("podman"));
    fs::copy(&docker, &podman).unwrap();
    fs::write(&docker, "#!/bin/sh\nexit 1\n").unwrap();
    fs::write(&podman, "#!/bin/sh\nexit 1\n").unwrap();
    let refused = error(fixture.run(container(Some("echo a"), true)).await);
    assert!(refused.detail.unwrap().starts_with("`docker info` and `podman info` fail"));
    fs::write(&podman, CLIENT).unwrap();
    assert_eq!(ok(fixture.run(container(Some("echo a"), true)).await), json!("a\n"));
    fs::write(&docker, "#!/bin/sh\necho another engine\n").unwrap();
    assert_eq!(ok(fixture.run(container(Some("echo b"), true)).await), json!("b\n"), "the choice stays");
}
