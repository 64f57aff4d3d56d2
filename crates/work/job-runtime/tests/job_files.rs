//! Storage, limits and retention of the files of jobs, and their effect on the result of a task.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use fleet_core::limits::JOB_FILE_PART_BYTES_MAX;
use fleet_core::{BootInstant, Clock, Digest, Error, ErrorKind, JobId, SystemClock, Timestamp};
use fleet_job_runtime::JobFiles;
use fleet_job_runtime::job_files::{FOLDER_KEEP_MS, FileKeeper, FileLimits, NewFile, Replicas};
use fleet_node::ports::{EffectContext, EffectReport, Interruption, Lease};
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::event::{ErrorObject, JobFile, Outcome};
use futures_util::FutureExt;
use futures_util::future::{self, BoxFuture};
use serde_json::json;
use tempfile::TempDir;
use tokio::sync::watch;

const JOB: JobId = JobId::from_bytes([1; 16]);
const OTHER: JobId = JobId::from_bytes([2; 16]);
const START: Timestamp = Timestamp(1_700_000_000_000);

fn root() -> TempDir {
    tempfile::tempdir().expect("a temporary directory")
}

fn open(root: &TempDir, limits: FileLimits) -> JobFiles {
    JobFiles::open(root.path(), limits, || None).expect("the directory can be used")
}

fn new(job: JobId, content: &[u8], keep_ms: Option<u64>) -> NewFile {
    NewFile { job, digest: Digest::of(content), keep_ms, content: Arc::new(content.to_vec()) }
}

fn after(milliseconds: u64) -> Timestamp {
    Timestamp(START.0 + milliseconds)
}

fn read(files: &JobFiles, job: JobId, content: &[u8], offset: u64) -> Option<Vec<u8>> {
    files.read(&[job], Digest::of(content), offset, START).expect("the disk works")
}

fn on_disk(root: &TempDir) -> Vec<PathBuf> {
    let entries = |path: &Path| fs::read_dir(path).expect("a directory").map(|entry| entry.expect("an entry").path());
    entries(&root.path().join("files")).flat_map(|job| entries(&job)).collect()
}

#[test]
fn restart_keeps_files_and_deletes_incomplete_ones() {
    let (root, content) = (root(), [vec![1; JOB_FILE_PART_BYTES_MAX], vec![2; 5]].concat());
    open(&root, FileLimits::default()).put(&new(JOB, &content, None), START).expect("it fits");
    let stored = on_disk(&root);
    fs::write(stored[0].with_file_name(format!("{}.partial", Digest::of(b"half"))), "ha").expect("it is written");

    let files = open(&root, FileLimits::default());
    assert_eq!(on_disk(&root), stored);
    let part = |offset| read(&files, JOB, &content, offset).expect("it is stored");
    assert!([part(0), part(JOB_FILE_PART_BYTES_MAX as u64), part(u64::MAX)].concat() == content);
    assert_eq!(read(&files, OTHER, &content, 0), None, "it belongs to one job");
}

#[test]
fn each_limit_refuses_a_file_and_names_its_setting() {
    let default = FileLimits::default();
    for (limits, job, setting) in [
        (FileLimits { job_count: 1, ..default }, JOB, "`files.job-count`"),
        (FileLimits { job_bytes: 10, ..default }, JOB, "`files.job-bytes`"),
        (FileLimits { node_bytes: 4096, ..default }, OTHER, "`files.node-bytes`"),
    ] {
        let root = root();
        open(&root, limits).put(&new(JOB, b"first", None), START).expect("it fits");
        let files = open(&root, limits);
        files.put(&new(JOB, b"first", None), START).expect("the same content counts once");
        let error = files.put(&new(job, b"second", None), START).expect_err("it exceeds the limit");
        assert!(error.kind == ErrorKind::ResourceExhausted && error.message.contains(setting), "{error}");
        assert_eq!(on_disk(&root).len(), 1);
        assert_eq!(files.put(&new(OTHER, b"second", None), START).is_ok(), job == JOB, "{setting} for another job");
    }
}

#[test]
fn file_never_takes_the_reserve_of_the_disk() {
    let (root, limits) = (root(), FileLimits { reserve_bytes: 10_000, ..FileLimits::default() });
    let files = JobFiles::open(root.path(), limits, || Some(15_000)).expect("the directory can be used");
    files.put(&new(JOB, &[0; 4_000], None), START).expect("it fits");
    let error = files.put(&new(JOB, &[0; 6_000], None), START).expect_err("it would take a part of the reserve");
    assert!(error.message.contains("`store.reserve-bytes`"), "{error}");
}

#[test]
fn shorter_retention_applies_also_after_a_restart() {
    let (root, limits) = (root(), FileLimits { keep: Duration::from_secs(10), ..FileLimits::default() });
    for (content, keep_ms) in [("short", Some(5_000)), ("long", Some(u64::MAX)), ("default", None)] {
        open(&root, limits).put(&new(JOB, content.as_bytes(), keep_ms), START).expect("it fits");
    }
    let (files, digests) = (open(&root, limits), ["short", "long", "default"].map(|text| Digest::of(text.as_bytes())));
    for (now, left) in [(4_999, &digests[..]), (5_000, &digests[1..]), (9_999, &digests[1..]), (10_000, &[][..])] {
        assert_eq!(files.find(&[JOB], &digests, after(now)), left, "at {now}");
        files.sweep(|age| after(now + 1).saturating_sub(age), &[]);
        assert_eq!(on_disk(&root).len(), left.len(), "at {now}");
    }
    assert!(!root.path().join("files").join(JOB.to_string()).exists());
}

#[test]
fn jump_of_the_time_neither_hides_nor_deletes_a_file() {
    let root = root();
    let files = open(&root, FileLimits { node_bytes: 4096, ..FileLimits::default() });
    files.put(&new(JOB, b"a", None), START).expect("it fits");

    let next_year = after(365 * 86_400_000);
    files.put(&new(OTHER, b"b", None), next_year).expect_err("there is no room");
    assert_eq!(files.read(&[JOB], Digest::of(b"a"), 0, next_year).expect("the disk works"), Some(b"a".to_vec()));
}

#[test]
fn expired_files_and_deleted_jobs_make_room() {
    let root = root();
    let files = open(&root, FileLimits { node_bytes: 2 * 4096, ..FileLimits::default() });
    files.put(&new(JOB, b"a", Some(5)), START).expect("it fits");
    files.put(&new(JOB, b"b", None), START).expect("it fits");
    files.put(&new(OTHER, b"c", None), after(5)).expect("the first file has expired");
    files.sweep(|_| START, &[JOB]);
    assert_eq!((files.jobs(), on_disk(&root).len()), (vec![OTHER], 1));
    files.put(&new(OTHER, b"d", None), after(5)).expect("the deleted job needs no room");
}

#[test]
fn damaged_content_is_neither_stored_nor_returned() {
    let root = root();
    let files = open(&root, FileLimits::default());
    let cut_off = NewFile { digest: Digest::of(b"whole"), ..new(JOB, b"who", None) };
    assert_eq!(files.put(&cut_off, START).expect_err("it is incomplete").kind, ErrorKind::InvalidInput);
    files.put(&new(JOB, b"whole", None), START).expect("it fits");
    fs::write(&on_disk(&root)[0], "whale").expect("it is written");
    assert_eq!(read(&files, JOB, b"whole", 0), None);
    assert!(files.jobs().is_empty() && on_disk(&root).is_empty());
}

/// Voters that store every copy, refuse it, or never respond.
enum Voters {
    Store,
    Refuse,
    Silent,
}

impl Replicas for Voters {
    fn replicate(&self, _: NewFile) -> BoxFuture<'_, Result<(), Error>> {
        match self {
            Self::Store => future::ok(()).boxed(),
            Self::Refuse => future::err(Error::new(ErrorKind::Unavailable, "no majority")).boxed(),
            Self::Silent => future::pending().boxed(),
        }
    }
}

fn context() -> EffectContext {
    EffectContext {
        job: JOB,
        node_name: "robot-1".into(),
        interpreter: 6,
        path: EffectPath("/do/0/a".to_owned()),
        earlier_runs: 0,
        inherited: None,
        grace: fleet_effects::Grace::NEVER,
        deadline: None,
        cancelled: watch::channel(false).1,
        lease: Lease::unlimited(),
        workplace: None,
    }
}

/// The report of an effect with `outcome` and one file to replicate, on a node that allows `job_count` files.
async fn keep(context: EffectContext, outcome: Outcome, job_count: u64, voters: Voters) -> EffectReport {
    let root = root();
    let keeper = FileKeeper::new(open(&root, FileLimits { job_count, ..FileLimits::default() }), Arc::new(voters));
    let (name, media_type, sha256) = ("page.png".to_owned(), "image/png".to_owned(), Digest::of(b"png").to_string());
    let file = JobFile { name, media_type, size: 3, sha256, replicated: true, keep_ms: None };
    keeper.keep(context, EffectReport { files: vec![(file, b"png".to_vec())], ..EffectReport::of(outcome) }).await
}

/// The last word of the error's type, and whether each listed file is replicated.
fn summary(report: &EffectReport) -> (&str, Vec<bool>) {
    let kind = match &report.outcome {
        Ok(Outcome::Err(error)) => error.type_uri.trim_start_matches(ErrorObject::TYPE_BASE),
        Ok(Outcome::Ok(_)) => "ok",
        Err(_) => "interrupted",
    };
    (kind, report.files.iter().map(|(file, _)| file.replicated).collect())
}

#[tokio::test]
async fn unstored_file_fails_a_task_but_hides_no_error() {
    let (done, failed) = (Outcome::Ok(json!({})), Outcome::Err(ErrorObject::standard("original", 404, "a", "b")));
    for (outcome, job_count, voters, expected) in [
        (&done, 1, Voters::Store, ("ok", vec![true])),
        (&done, 0, Voters::Store, ("runtime", vec![])),
        (&done, 1, Voters::Refuse, ("communication", vec![false])),
        (&failed, 1, Voters::Store, ("original", vec![true])),
        (&failed, 0, Voters::Store, ("original", vec![])),
        (&failed, 1, Voters::Refuse, ("original", vec![false])),
    ] {
        assert_eq!(summary(&keep(context(), outcome.clone(), job_count, voters).await), expected);
    }
}

#[tokio::test]
async fn replication_ends_with_cancel_lease_or_deadline() {
    let keep = |context| keep(context, Outcome::Ok(json!({})), 1, Voters::Silent);
    let cancelled = EffectContext { cancelled: watch::channel(true).1, ..context() };
    assert_eq!(keep(cancelled).await.outcome, Err(Interruption::Cancelled));
    let lost = EffectContext { lease: Lease::until(BootInstant::default()).1, ..context() };
    assert_eq!(keep(lost).await.outcome, Err(Interruption::LeaseEnded));
    let late = EffectContext { deadline: Some(SystemClock.now()), ..context() };
    assert_eq!(summary(&keep(late).await).0, "timeout");
}

#[test]
fn oldest_completed_job_gives_up_its_folder_first() {
    let root = root();
    let files = open(&root, FileLimits { node_bytes: 8 * 4096, ..FileLimits::default() });
    let [running, old, recent] = [1, 2, 3].map(|number| JobId::from_bytes([number; 16]));
    for job in [running, old, recent] {
        files.put(&new(job, b"layer", FOLDER_KEEP_MS), START).expect("it fits");
    }
    files.put(&new(old, b"report", None), START).expect("it fits");

    files.trim_layers(&[old, recent].into());
    let has = |job, content| read(&files, job, content, 0).is_some();
    assert_eq!([running, old, recent].map(|job| has(job, b"layer")), [true, false, true]);
    assert!(has(old, b"report"));

    files.sweep(|_| after(u64::MAX / 2), &[]);
    assert!(has(running, b"layer") && !has(old, b"report"), "a folder does not expire while its job may need it");
}
