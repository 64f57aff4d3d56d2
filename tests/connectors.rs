//! The built-in connectors, against mock services that published descriptions judge, and against MinIO.
//!
//! The cases are in Python. They run in a network namespace that has only loopback, so they cannot reach a real service.

use std::process::Command;

use crate::harness::node::binary;
use crate::harness::tool::Output;

/// Runs its further arguments as a command, in a network namespace that has only loopback.
fn isolated() -> Command {
    let mut command = Command::new("unshare");
    command.args(["--net", "sh", "-ec", r#"ip link set lo up; exec "$@""#, "sh"]);
    command
}

/// Runs `body`, which is the ignored test `name`, in a second process that has no outside route.
pub(crate) async fn without_route(name: &str, body: impl Future<Output = ()>) {
    if std::env::var_os("FLEET_TEST_IS_ISOLATED").is_some() {
        return body.await;
    }

    let mut command = tokio::process::Command::from(isolated());
    command.arg(std::env::current_exe().expect("it has a path")).args(["--ignored", name]);
    let output =
        Output::from(command.env("FLEET_TEST_IS_ISOLATED", "1").output().await.expect("unshare can be started"));
    assert!(output.stdout.contains("test result: ok. 1 passed"), "{}{}", output.stdout, output.stderr);
}

/// Runs modules of `unittest` from a folder of the repository, without an outside route. `FLEET_TEST_FLEETCTL` names the program.
pub(crate) fn run_isolated(folder: &str, modules: &[&str]) {
    let mut command = isolated();
    command.args(["python3", "-B", "-m", "unittest"]).args(modules);
    command.current_dir(folder).env("FLEET_TEST_FLEETCTL", binary("fleetctl"));

    let output = Output::from(command.output().expect("unshare can be started"));
    let has_passed =
        output.code == Some(0) && output.stderr.ends_with("\nOK\n") && !output.stderr.contains("Ran 0 tests");
    assert!(has_passed, "{}{}", output.stdout, output.stderr);
}

#[test]
#[ignore = "slow: runs many operations; needs root, Python and the types of the services"]
fn chat_requests_fit_the_published_types() {
    run_isolated("tests/connectors", &["test_chats"]);
}

#[test]
#[ignore = "needs root and Python"]
fn unexpected_responses_fail_or_warn() {
    run_isolated("tests/connectors", &["test_responses"]);
}

#[test]
#[ignore = "slow: runs many operations; needs root, Python and Google's discovery documents"]
fn sheets_requests_fit_the_discovery_document() {
    run_isolated("tests/connectors", &["test_sheets", "test_casare"]);
}

#[test]
#[ignore = "slow: starts many jobs; needs root, Python and Google's discovery documents"]
fn drive_and_gmail_requests_fit_the_discovery_documents() {
    run_isolated("tests/connectors", &["test_drive", "test_gmail"]);
}

#[test]
#[ignore = "slow: starts many jobs; needs root, Python and the types of Graph"]
fn microsoft_requests_fit_the_types_of_graph() {
    run_isolated("tests/connectors", &["test_microsoft"]);
}

#[test]
#[ignore = "slow: lists several pages; needs root, Python, MinIO and rclone"]
fn s3_objects_are_the_same_for_rclone() {
    run_isolated("tests/connectors", &["test_s3"]);
}

#[test]
#[ignore = "slow: moves large files and tables; needs root and Python"]
fn large_files_stream_and_large_tables_fit() {
    run_isolated("tests/connectors", &["test_sizes"]);
}

#[test]
#[ignore = "needs root, aiosmtpd and pyftpdlib"]
fn mail_and_ftp_log_in_with_a_connection() {
    run_isolated("tests/connectors", &["test_logins.Logins"]);
}

#[test]
#[ignore = "needs root, asyncssh and the feature sftp"]
fn sftp_logs_in_with_a_connection() {
    run_isolated("tests/connectors", &["test_logins.SftpLogin"]);
}

#[test]
#[ignore = "slow: deploys ten workflows; needs root, Python, aiosmtpd and MinIO"]
fn recipes_do_their_jobs_on_a_fleet() {
    run_isolated("tests/connectors", &["test_recipes"]);
}
