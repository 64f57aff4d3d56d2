//! Tests the command line of the built `fleetd`: help, refusals and exit codes.

mod process;

use std::process::{Command, Output};

fn fleetd(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_fleetd"))
        .args(arguments)
        .env_clear()
        .output()
        .expect("the binary that this build made can be run")
}

fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn help_lists_every_command() {
    let output = fleetd(&["--help"]);
    assert_eq!(output.status.code(), Some(0));
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    for verb in ["start", "join", "demo", "dev"] {
        assert!(text.contains(verb), "{verb} is missing in:\n{text}");
    }
}

#[test]
fn wrong_flag_is_a_usage_error() {
    assert_eq!(fleetd(&["start", "--nonsense"]).status.code(), Some(2));
    assert_eq!(fleetd(&["join"]).status.code(), Some(2), "join needs a seed");
}

#[test]
fn wrong_settings_are_all_reported_and_leave_no_files() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let data_dir = root.path().join("data");
    let data_dir = data_dir.to_str().expect("a plain path");
    let output = fleetd(&["start", "--dev", "--listen", "0.0.0.0:1", "--site", "No Site", "--data-dir", data_dir]);
    assert_eq!(output.status.code(), Some(2), "{}", stderr(&output));
    assert!(
        stderr(&output).contains("loopback only") && stderr(&output).contains("--site or FLEET_SITE:"),
        "{}",
        stderr(&output)
    );
    assert!(!root.path().join("data").exists(), "a refused start must leave no trace");
}

#[cfg(unix)]
#[test]
fn directory_of_another_user_is_refused() {
    use std::os::unix::fs::{MetadataExt, chown, symlink};

    let data_dir = tempfile::tempdir().expect("a temporary directory");
    // Only root can give a directory away. Others link to a file of root.
    let owner = if data_dir.path().metadata().expect("it exists").uid() == 0 {
        chown(data_dir.path(), Some(65_534), None).expect("root may do that");
        "nobody"
    } else {
        symlink("/etc/passwd", data_dir.path().join("identity.json")).expect("the directory is writable");
        "root"
    };
    let files = || data_dir.path().read_dir().expect("it is readable").count();
    let before = files();

    let output =
        fleetd(&["start", "--listen", "127.0.0.1:0", "--data-dir", data_dir.path().to_str().expect("a plain path")]);
    assert!(
        !output.status.success() && stderr(&output).contains(&format!("belongs to the user {owner}")),
        "{}",
        stderr(&output)
    );
    assert_eq!(files(), before);
}

/// A founder has no other node that checks its values, so it must refuse the same values as a seed would.
#[test]
fn values_refused_at_join_are_refused_at_founding() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let data_dir = root.path().join("data");
    let file = root.path().join("fleetd.yaml");
    std::fs::write(&file, "node: {site: \"a\\tb\"}\nrobot: {slotz: 3}\n").expect("the file can be written");
    let mut command = Command::new(env!("CARGO_BIN_EXE_fleetd"));
    command
        .args(["start", "--dev", "--tag", "gpu", "--tag", "line\nbreak", "--listen", "127.0.0.1:0"])
        .arg("--data-dir");
    command.arg(&data_dir).arg("--config").arg(&file).env_clear().env("FLEET_NAME", "bell\u{7}");
    let output = command.output().expect("the binary that this build made can be run");
    let text = stderr(&output);
    assert_eq!(output.status.code(), Some(2), "{text}");
    let named = [
        r"--tag or FLEET_TAG: `line\nbreak`",
        r"--name or FLEET_NAME: `bell\u{7}`",
        "node.site: `a\\tb`",
        "robot.slotz",
    ];
    for part in named {
        assert!(text.contains(part), "{part} is missing in {text}");
    }
    assert!(!data_dir.exists(), "a refused start must leave no trace");
}

#[test]
fn unreachable_seed_returns_exit_code_4() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let data_dir = root.path().join("data");
    let data_dir = data_dir.to_str().expect("a plain path");
    let arguments = ["join", "--dev", "--seed", "127.0.0.1:1", "--data-dir", data_dir, "--listen", "127.0.0.1:0"];
    let output = fleetd(&arguments);
    assert_eq!(output.status.code(), Some(4), "{}", stderr(&output));
    let text = stderr(&output);
    assert!(
        text.contains("join the fleet through 127.0.0.1:1: ") && text.contains("with `--seed HOST:PORT`"),
        "{text}"
    );
}

/// PowerShell saves UTF-16, and text from web pages has no-break spaces.
#[test]
fn configuration_is_read_as_people_save_it() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let file = root.path().join("fleetd.yaml");
    let data_dir = root.path().join("data");
    let (data_dir, config) = (data_dir.to_str().expect("a plain path"), file.to_str().expect("a plain path"));
    for (text, parts) in [
        ("```yaml\r\nrobot: {slotz: 3}\r\n```\r\n", ["robot.slotz", ""]),
        ("node:\n  site:\u{a0}x\n", ["line 2: no-break space after `site:`; write a space", "node"]),
        (
            "node:\n  site:\u{a0}x\n  name: y\n",
            ["line 2: no-break space after `site:`; write a space", "read configuration"],
        ),
    ] {
        let bytes: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        std::fs::write(&file, bytes).expect("the file can be written");
        let output = fleetd(&["start", "--dev", "--listen", "127.0.0.1:0", "--data-dir", data_dir, "--config", config]);
        assert_eq!(output.status.code(), Some(2), "{}", stderr(&output));
        assert!(parts.iter().all(|part| stderr(&output).contains(part)), "{text:?}: {}", stderr(&output));
    }
}
