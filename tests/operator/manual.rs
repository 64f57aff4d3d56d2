//! The pages that teach work as printed.
//!
//! A block that begins with the comment `NAME.EXTENSION` is saved as that file. In a `console` block, each line after `$ ` is a command,
//! and the lines below it must appear in its output, in order. `…` stands for any text.

use std::fs;
use std::path::PathBuf;

use tokio::process::Command;

use crate::harness::cluster::{Cluster, free_port};
use crate::harness::jobs::JOB_BOUND;
use crate::harness::node::{Machine, binary};
use crate::harness::tool::{Operator, Output, until_api};
use crate::harness::wait::until;

/// The text with single spaces, because the widths of columns vary.
fn words(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Whether `output` has the `expected` lines.
fn shows(output: &str, expected: &str) -> bool {
    let output = words(output);
    let mut parts = expected.split(['\n', '…']).map(words);
    parts.try_fold(output.as_str(), |rest, part| Some(rest.split_once(&part)?.1)).is_some()
}

/// Somebody with a development fleet and a folder.
pub(crate) struct Reader {
    cluster: Cluster,
    folder: PathBuf,
    /// The `PATH` of the node and the shell.
    programs: String,
}

impl Reader {
    /// Saves a `block` whose first line names a file.
    pub(crate) fn save(&self, block: &str) {
        let file = block.lines().next().and_then(|line| line.strip_prefix("# ").or(line.strip_prefix("// ")));
        if let Some(file) = file.filter(|file| file.contains('.') && !file.contains(' ')) {
            fs::write(self.folder.join(file), format!("{block}\n")).expect("the folder is writable");
        }
    }

    /// Runs `command`. Its variables stay set for the next one. Only a command that shows an error may fail.
    pub(crate) async fn run(&self, command: &str, expected: &str) -> Result<(), String> {
        let own = binary("fleetctl").parent().expect("it is in a folder").display().to_string();
        let script = format!(
            "set -ao pipefail; source .variables; exec 2>&1\n{command}\ncode=$?; export -p >.variables; exit $code"
        );
        let mut shell = Command::new("bash");
        shell.args(["-c", &script]).current_dir(&self.folder).env_clear().env("HOME", &self.folder);
        shell.env("FLEET_ENDPOINT", self.cluster.nodes[0].endpoint()).env("PATH", format!("{own}:{}", self.programs));
        let output =
            Output::from(shell.stdin(std::process::Stdio::null()).output().await.expect("bash can be started"));
        let may_fail = expected.contains("error");
        match (output.code == Some(0) || may_fail) && shows(&output.stdout, expected) {
            true => Ok(()),
            false => Err(format!("$ {command}\nexpected:\n{expected}\ncode {:?}:\n{}", output.code, output.stdout)),
        }
    }
}

/// Follows the page at `path` on a new development fleet.
async fn follow(name: &str, path: &str) {
    follow_with(name, path, &std::env::var("PATH").expect("it is set")).await;
}

/// The same with `programs` as the `PATH`.
pub(crate) async fn follow_with(name: &str, path: &str, programs: &str) -> Reader {
    let mut cluster = Cluster::new(name, 4);
    let folder = cluster.root().join("reader");
    fs::create_dir(&folder).and_then(|()| fs::write(folder.join(".variables"), "")).expect("the folder is writable");
    let launcher = vec!["env".to_owned(), format!("PATH={programs}"), format!("HOME={}", folder.display())];
    cluster.add_node_at(Machine { launcher, ..Machine::LOOPBACK }, None, &[]).await;
    cluster.wait_for_voters(1).await;
    Operator::at(cluster.nodes[0].endpoint())
        .until_accepted(&["queue", "set", "default", "--concurrency", "100"])
        .await;
    until_api(cluster.nodes[0].http_port).await;
    let page = fs::read_to_string(path).expect("the page exists");
    let page = page.replace("127.0.0.1:8000", &format!("127.0.0.1:{}", cluster.nodes[0].http_port));
    let (page, mut commands) = (page.replace("8080", &free_port().to_string()), 0);
    let reader = Reader { cluster, folder, programs: programs.to_owned() };
    for block in page.split("\n```").skip(1).step_by(2) {
        let (language, text) = block.split_once('\n').expect("a block has lines");
        reader.save(text);
        for step in format!("\n{text}").split("\n$ ").skip(1).filter(|_| language == "console") {
            let (command, expected) = step.split_once('\n').unwrap_or((step, ""));
            // A reader is slower than the fleet, so a command that only looks may have to wait.
            match command.split(' ').any(|word| ["get", "list"].contains(&word)) && !command.contains("grant") {
                true => until(command, JOB_BOUND, || reader.run(command, expected)).await,
                false => reader.run(command, expected).await.unwrap_or_else(|why| panic!("{path}: {why}")),
            }
            commands += 1;
        }
    }
    assert!(commands > 0, "{path} has no command");
    reader
}

#[test]
fn expected_lines_must_appear_in_order() {
    assert!(shows("job 7   completed\noutput: 1", "job … completed\noutput: 1"));
    assert!(!shows("output: 1\njob 7 completed", "job … completed\noutput: 1") && !shows("output: 1", "output: 2"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn readme_works_as_printed() {
    follow("manual-readme", "README.md").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tutorial_works_as_printed() {
    follow("manual-tutorial", "docs/start/tutorial.md").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn guide_to_authoring_works_as_printed() {
    follow("manual-authoring", "docs/guides/authoring.md").await;
    follow("manual-recipes", "docs/start/recipes.md").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn page_on_lists_works_as_printed() {
    follow("manual-lists", "docs/guides/lists.md").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn page_on_data_flow_works_as_printed() {
    follow("manual-data", "docs/guides/data-flow.md").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn guide_to_state_works_as_printed() {
    follow("manual-apply", "docs/guides/apply.md").await;
    follow("manual-state", "docs/guides/state.md").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn guides_to_graphs_and_contracts_work_as_printed() {
    follow("manual-graphs", "docs/guides/graphs.md").await;
    follow("manual-contracts", "docs/guides/contracts.md").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn snippets_of_tasks_work_as_printed() {
    follow("manual-tasks", "docs/reference/tasks.md").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs curl and python3"]
async fn guide_to_services_works_as_printed() {
    follow("manual-services", "docs/guides/services.md").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn migration_from_casare_works_as_printed() {
    follow("manual-casare", "docs/migration/casare.md").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn migration_from_containers_works_as_printed() {
    follow("manual-containers", "docs/migration/containers.md").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn migration_from_upload_bridge_works_as_printed() {
    follow("manual-upload-bridge", "docs/migration/upload-bridge.md").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn migration_from_demon_works_as_printed() {
    follow("manual-demon", "docs/migration/demon.md").await;
}

/// The help of `program` for the subcommand in `path`, if that subcommand exists.
fn help(program: &str, path: &[&str]) -> Option<String> {
    let mut command = std::process::Command::new(binary(program));
    let output = command.args(path).arg("--help").output().expect("the program can be started");
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Whether the help of the program has the subcommands and flags of `command`.
fn exists(command: &str) -> bool {
    let parts: Vec<&str> = command.split(' ').collect();
    let (program, arguments) = parts.split_first().expect("a command has a program");
    let mut text = help(program, &[]).expect("the program has a help");
    for (index, argument) in arguments.iter().enumerate() {
        if argument.starts_with('-') || !text.contains("ommands:\n") {
            break;
        }
        let Some(next) = help(program, &arguments[..=index]) else { return false };
        text = next;
    }
    // Descriptions and examples also mention flags, so only the start of a line counts.
    let flags: Vec<&str> = text
        .lines()
        .flat_map(|line| line.split_whitespace().take_while(|word| word.starts_with('-')))
        .map(|flag| flag.trim_end_matches([',', '.']))
        .collect();
    let usage = text.lines().find(|line| line.starts_with("Usage:")).expect("a help has a usage");
    let lacks_subcommand = text.contains("ommands:\n") && usage.ends_with("<COMMAND>");
    !lacks_subcommand && arguments.iter().all(|word| !word.starts_with('-') || flags.contains(word))
}

#[test]
fn tables_of_migration_pages_name_real_commands() {
    for wrong in ["fleetctl nodes", "fleetctl node", "fleetctl logs count", "fleetctl logs --gre", "fleetd start -x"] {
        assert!(!exists(wrong), "`{wrong}` was accepted");
    }
    for name in ["casare", "containers", "upload-bridge", "demon"] {
        let page = fs::read_to_string(format!("docs/migration/{name}.md")).unwrap();
        let rows = page.lines().filter(|line| line.starts_with('|'));
        let spans = rows.flat_map(|row| row.split('`').skip(1).step_by(2));
        let commands: Vec<_> =
            spans.filter(|span| span.starts_with("fleetctl ") || span.starts_with("fleetd ")).collect();
        assert!(!commands.is_empty(), "{name}.md has no command in its tables");
        let unknown: Vec<_> = commands.into_iter().filter(|command| !exists(command)).collect();
        assert!(unknown.is_empty(), "{name}.md has unknown commands or flags: {unknown:?}");
    }
}
