//! Caps on the memory, processes and processor time of one node, so that a runaway job cannot harm the machine.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use crate::chaos::leftovers;
use crate::harness::node::Machine;

const ROOT: &str = "/sys/fs/cgroup";
const MEMORY_BYTES: u64 = 256 << 20;
const TASKS: u64 = 128;
const PROCESSOR_SECONDS: u64 = 300;
/// Time limit for the processes of a group to end.
const END_BOUND: Duration = Duration::from_secs(10);
/// Enters the groups in the first two arguments, limits the processor time to the third, and runs the others.
const ENTER: &str =
    r#"echo $$ > "$1/cgroup.procs" && echo $$ > "$2/cgroup.procs" && ulimit -t "$3" && shift 3 && exec "$@""#;

/// New control groups with caps. With version 2, both are the same one.
pub(crate) struct Caps {
    memory: PathBuf,
    tasks: PathBuf,
    is_version_1: bool,
    /// Whether the node may create groups below these.
    is_delegated: bool,
}

impl Caps {
    pub(crate) fn new() -> Self {
        Self::create(false)
    }

    /// The caps of a node that gives each program a group, as under systemd. They have memory for both.
    pub(crate) fn for_a_node_with_groups() -> Self {
        Self::create(true)
    }

    fn create(is_delegated: bool) -> Self {
        let name = leftovers::fresh_name();
        let is_version_1 = Path::new(ROOT).join("memory/memory.limit_in_bytes").exists();
        // In version 2, a group that has processes, such as that of this test, cannot limit the groups below it.
        let group = |controller| if is_version_1 { own_group(controller) } else { PathBuf::from(ROOT) }.join(&name);
        let caps = Self { memory: group("memory"), tasks: group("pids"), is_version_1, is_delegated };

        for (file, limit) in caps.limits() {
            fs::create_dir_all(file.parent().expect("it is in a group")).expect("root can create a control group");
            fs::write(&file, limit.to_string()).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        }
        caps
    }

    fn limits(&self) -> [(PathBuf, u64); 2] {
        let memory = if self.is_version_1 { "memory.limit_in_bytes" } else { "memory.max" };
        let bytes = if self.is_delegated { 3 * MEMORY_BYTES } else { MEMORY_BYTES };
        [(self.memory.join(memory), bytes), (self.tasks.join("pids.max"), TASKS)]
    }

    /// This machine, for a node that starts within the caps.
    pub(crate) fn machine(&self) -> Machine {
        let groups = [&self.memory, &self.tasks].map(|group| group.display().to_string());
        let shell = ["sh", "-c", ENTER, "sh"].map(str::to_owned);
        let mut launcher: Vec<String> =
            shell.into_iter().chain(groups).chain([PROCESSOR_SECONDS.to_string()]).collect();
        if self.is_delegated {
            launcher.extend(["env", "FLEET_CGROUP_DELEGATED=1"].map(str::to_owned));
        }
        Machine { launcher, ..Machine::LOOPBACK }
    }

    /// Checks that all three caps apply to the process `pid`.
    pub(crate) fn verify(&self, pid: u32) {
        for (file, limit) in self.limits() {
            assert_eq!(read(&file).trim(), limit.to_string(), "{}", file.display());
            let members = read(&file.with_file_name("cgroup.procs"));
            assert!(members.lines().any(|member| member == pid.to_string()), "{pid} is not in {}", file.display());
        }
        let limits = read(Path::new(&format!("/proc/{pid}/limits")));
        assert_eq!(number_after(&limits, "Max cpu time"), Some(PROCESSOR_SECONDS), "{limits}");
    }

    /// Checks that the kernel has neither killed a process for its memory, nor refused a new one.
    pub(crate) fn assert_never_hit(&self) {
        let events = read(&self.memory.join(if self.is_version_1 { "memory.oom_control" } else { "memory.events" }));
        assert_eq!(number_after(&events, "oom_kill "), Some(0), "{events}");
        assert_eq!(
            number_after(&read(&self.tasks.join("pids.events")), "max "),
            Some(0),
            "the kernel refused a process"
        );
    }
}

impl Drop for Caps {
    fn drop(&mut self) {
        let deadline = Instant::now() + END_BOUND;
        for group in [&self.memory, &self.tasks] {
            while group.exists() && fs::remove_dir(group).is_err() && Instant::now() < deadline {
                let members = fs::read_to_string(group.join("cgroup.procs")).unwrap_or_default();
                for pid in members.lines().filter_map(|member| Pid::from_raw(member.parse().ok()?)) {
                    // It may have ended by itself.
                    let _ = kill_process(pid, Signal::KILL);
                }
                std::thread::sleep(Duration::from_millis(20));
            }
        }
    }
}

/// The group of this process in the version 1 hierarchy of `controller`.
fn own_group(controller: &str) -> PathBuf {
    let groups = read(Path::new("/proc/self/cgroup"));
    let own = groups.lines().find_map(|line| Some(line.split_once(&format!(":{controller}:/"))?.1));
    Path::new(ROOT).join(controller).join(own.unwrap_or_else(|| panic!("no controller `{controller}` in {groups}")))
}

fn read(file: &Path) -> String {
    fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}

/// The first number in the line of `text` that begins with `label`.
fn number_after(text: &str, label: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(label)?.split_whitespace().next()?.parse().ok())
}
