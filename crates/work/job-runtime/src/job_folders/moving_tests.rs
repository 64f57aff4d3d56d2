//! Random changes of a folder reach another robot through its layers. `diff` and `tar` are the judges.

use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use fleet_core::{Clock, ErrorKind, Timestamp, site_clock};
use fleet_effects::{EffectContext, Grace, Lease, Options};
use fleet_journal::folder::FolderCopy;
use fleet_node::ports::JournalStanding;
use fleet_workflow::machine::command::EffectPath;
use futures_util::FutureExt;
use tempfile::TempDir;

use super::content::{FolderError, Site};
use super::*;
use crate::job_files::FileLimits;

const FREE_BYTES: u64 = 1 << 30;
const JOB: JobId = JobId::from_bytes([1; 16]);

/// The only other voter.
struct Voter {
    files: JobFiles,
    was_asked: AtomicBool,
    is_silent: AtomicBool,
}

impl FolderPeers for Voter {
    fn send_part(&self, part: NewFile, obsolete: Vec<Digest>) -> BoxFuture<'_, Result<(), Error>> {
        self.was_asked.store(true, Ordering::Relaxed);
        if self.is_silent.load(Ordering::Relaxed) {
            return std::future::pending().boxed();
        }
        self.files.delete_layers(part.job, Some(&obsolete));
        std::future::ready(self.files.put(&part, Timestamp(1))).boxed()
    }

    fn fetch_part(&self, job: JobId, part: Digest, _: NodeId) -> BoxFuture<'_, Result<Vec<u8>, Error>> {
        let found = self.files.read_whole(job, part, Timestamp(1)).unwrap();
        std::future::ready(found.ok_or_else(|| Error::new(ErrorKind::NotFound, "deleted"))).boxed()
    }
}

struct Fleet {
    root: TempDir,
    voter: Arc<Voter>,
}

impl Fleet {
    fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        let files = JobFiles::open(&root.path().join("voter"), FileLimits::default(), || None).unwrap();
        Self {
            root,
            voter: Arc::new(Voter { files, was_asked: AtomicBool::default(), is_silent: AtomicBool::default() }),
        }
    }

    fn robot(&self, number: u8, limits: FileLimits) -> Site {
        let root = self.root.path().join(number.to_string());
        let files = JobFiles::open(&root, limits, || Some(FREE_BYTES)).unwrap();
        let effects = Effects::new(Options::default()).unwrap();
        let folders =
            JobFolders::new(root.clone(), NodeId::from_bytes([number; 16]), effects, files, self.voter.clone());
        Site { robot: folders.0, job: JOB, name: JOB, path: root.join("shop-jobs/job") }
    }
}

/// Runs `command` as a step in the folder at `site`, after all earlier states were committed.
async fn step(content: &mut Content, site: &Site, command: &str, is_disconnected: bool) {
    step_until(None, content, site, command, is_disconnected).await;
}

async fn step_until(
    deadline: Option<Timestamp>,
    content: &mut Content,
    site: &Site,
    command: &str,
    is_disconnected: bool,
) {
    Command::new("sh").args(["-c", command]).current_dir(&site.path).output().unwrap();
    let context = EffectContext {
        job: JOB,
        node_name: "robot".into(),
        interpreter: 11,
        path: EffectPath("do/0/a".to_owned()),
        earlier_runs: 0,
        inherited: None,
        grace: Grace::NEVER,
        deadline,
        cancelled: tokio::sync::watch::channel(false).1,
        lease: Lease::unlimited(),
        workplace: None,
    };
    let committed_number = content.state.as_ref().map_or(0, |state| state.number);
    content.store_changes(site, &context, JournalStanding { committed_number, is_disconnected }).await;
}

fn assert_equal(one: &Site, other: &Site, history: &[String]) {
    let compared =
        Command::new("diff").args(["-r", "--no-dereference"]).args([&one.path, &other.path]).output().unwrap();
    assert!(compared.status.success(), "{}after {history:#?}", String::from_utf8_lossy(&compared.stdout));

    let modes = |site: &Site| {
        let listing = "find . -type f -printf '%p %m\\n' | sort";
        Command::new("sh").args(["-c", listing]).current_dir(&site.path).output().unwrap().stdout
    };
    assert_eq!(modes(one), modes(other), "after {history:#?}");
}

/// The command number `turn` of the sequence `seed`. It may fail, as a step may.
fn random_command(seed: u32, turn: u32) -> String {
    const PATHS: [&str; 6] = ["a", "a/b", "a/b/c", "Größe 1", "d", "d/a"];
    let random = Digest::of(format!("{seed} {turn}").as_bytes()).0.map(usize::from);
    let [path, other] = [random[0], random[1]].map(|number| format!("'{}'", PATHS[number % PATHS.len()]));
    match random[2] % 9 {
        0 => format!("rm -rf {path}"),
        1 => format!("rm -rf {path}; mkdir -p {path}"),
        2 => format!("mv {path} {other}"),
        3 => format!("rm -rf {path}; ln -s nowhere/{turn} {path}"),
        4 => format!("test -f {path} && chmod 755 {path}"),
        5 => format!("mkdir -p {path}; echo {turn} >{path}/{}", "long".repeat(40)),
        6 => format!("test -f {path} && echo {turn} >>{path}"),
        _ => format!("rm -rf {path}; printf %04d {turn} >{path}"),
    }
}

#[tokio::test]
async fn next_robot_gets_exactly_the_same_folder() {
    for seed in 0..6 {
        let fleet = Fleet::new();
        let mut robots = [1, 2].map(|number| fleet.robot(number, FileLimits::default()));
        let mut content = Content::rebuild(&robots[0], None).await.unwrap();
        let mut history = Vec::new();

        for turn in 1..=36 {
            history.push(random_command(seed, turn));
            step(&mut content, &robots[0], &history[history.len() - 1], false).await;
            if turn % 9 == 0 {
                content = Content::rebuild(&robots[1], content.state.as_ref()).await.unwrap();
                assert_equal(&robots[0], &robots[1], &history);
                robots.reverse();
            }
        }
        assert!(content.state.is_some_and(|state| state.number > 9), "the commands change something");
    }
}

#[tokio::test]
async fn rewritten_file_leaves_few_layers_behind() {
    let fleet = Fleet::new();
    let [first, second] = [1, 2].map(|number| fleet.robot(number, FileLimits::default()));
    let mut content = Content::rebuild(&first, None).await.unwrap();
    for _ in 0..12 {
        step(&mut content, &first, "head -c 4500000 /dev/urandom >large", false).await;
    }

    for files in [&first.robot.files, &fleet.voter.files] {
        assert!(files.space_of(JOB) < 7 * 4_500_000, "{}", files.space_of(JOB));
    }
    Content::rebuild(&second, content.state.as_ref()).await.unwrap();
    assert_equal(&first, &second, &[]);
}

#[tokio::test]
async fn layer_is_an_archive_that_tar_reads() {
    let fleet = Fleet::new();
    let robot = fleet.robot(1, FileLimits::default());
    let mut content = Content::rebuild(&robot, None).await.unwrap();
    step(&mut content, &robot, "mkdir out; echo 42 >out/total.txt", false).await;

    let head = content.state.as_ref().and_then(|state| Digest::from_hex(state.copy.layer()?)).unwrap();
    let (_, archive) = layer::split(fleet.voter.files.read_whole(JOB, head, Timestamp(1)).unwrap().unwrap()).unwrap();
    let file = fleet.root.path().join("layer.tar");
    fs::write(&file, archive).unwrap();
    assert_eq!(Command::new("tar").arg("-xOf").arg(file).arg("out/total.txt").output().unwrap().stdout, b"42\n");
}

#[tokio::test]
async fn disconnected_robot_sends_the_whole_folder_later() {
    let fleet = Fleet::new();
    let [first, second] = [1, 2].map(|number| fleet.robot(number, FileLimits::default()));
    let mut content = Content::rebuild(&first, None).await.unwrap();

    step(&mut content, &first, "echo 1 >offline", true).await;
    assert!(!fleet.voter.was_asked.load(Ordering::Relaxed));
    assert!(matches!(content.state.as_ref().unwrap().copy, FolderCopy::Local(_)));

    step(&mut content, &first, "true", false).await;
    Content::rebuild(&second, content.state.as_ref()).await.unwrap();
    assert_equal(&first, &second, &[]);
}

#[tokio::test]
async fn silent_voters_do_not_use_up_the_timeout_of_a_step() {
    let fleet = Fleet::new();
    let robot = fleet.robot(1, FileLimits::default());
    let mut content = Content::rebuild(&robot, None).await.unwrap();
    fleet.voter.is_silent.store(true, Ordering::Relaxed);

    let deadline = site_clock().now().saturating_add(Duration::from_secs(4));
    step_until(Some(deadline), &mut content, &robot, "echo 42 >total", false).await;
    assert!(!matches!(content.state.unwrap().copy, FolderCopy::Replicated(_)));
}

#[tokio::test]
async fn folder_without_a_copy_is_only_on_its_robot() {
    let fleet = Fleet::new();
    let [first, second] =
        [1, 2].map(|number| fleet.robot(number, FileLimits { node_bytes: 0, ..FileLimits::default() }));
    let mut content = Content::rebuild(&first, None).await.unwrap();
    step(&mut content, &first, "echo 42 >total", false).await;

    assert!(matches!(Content::rebuild(&second, content.state.as_ref()).await, Err(FolderError::NoCopy)));
    Content::rebuild(&first, content.state.as_ref()).await.unwrap();
    assert_eq!(fs::read(first.path.join("total")).unwrap(), b"42\n");
}

#[tokio::test]
async fn step_that_fills_the_disk_loses_only_its_large_files() {
    let fleet = Fleet::new();
    let robot = fleet.robot(1, FileLimits { reserve_bytes: 3 * FREE_BYTES, ..FileLimits::default() });
    let mut content = Content::rebuild(&robot, None).await.unwrap();
    step(&mut content, &robot, "head -c 5000000 /dev/zero >earlier", false).await;
    let content = tokio::sync::Mutex::new(Some(content));

    fs::write(robot.path.join("note"), "1").unwrap();
    fs::write(robot.path.join("flood"), vec![0; 5_000_000]).unwrap();
    let error = room::exhausted(&robot, &content, &robot.path).await;
    assert!(error.may_have_effect && error.summary().contains("`store.reserve-bytes`"), "{error:?}");

    room::delete_new_files(&robot, &content).await;
    assert_eq!(["earlier", "note", "flood"].map(|name| robot.path.join(name).exists()), [true, true, false]);
}
