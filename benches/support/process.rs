//! Memory and processor time of a process. The only part of the benches that depends on Linux.

use std::time::Duration;

/// Units of time in `/proc` per second; constant for user space.
const TICKS_PER_SECOND: u64 = 100;

/// Memory of a process, bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Memory {
    /// Resident memory now; the targets refer to this.
    pub(crate) resident: u64,
    /// Highest resident memory so far.
    pub(crate) peak: u64,
    /// The part of `resident` that is not backed by a file.
    pub(crate) anonymous: u64,
}

/// Memory of the process `pid`.
pub(crate) fn memory(pid: u32) -> Memory {
    let text = read(pid, "status");
    let field = |name: &str| {
        let line = text.lines().find_map(|line| line.strip_prefix(name)).expect("the kernel reports it");
        let kib: u64 = line.split_whitespace().next().and_then(|kib| kib.parse().ok()).expect("it is a number");
        kib * 1024
    };
    Memory { resident: field("VmRSS:"), peak: field("VmHWM:"), anonymous: field("RssAnon:") }
}

/// Processor time of the process `pid` so far, for all its threads.
pub(crate) fn processor_time(pid: u32) -> Duration {
    let text = read(pid, "stat");
    // The second field is the program's name, which may contain any character but ends with the last parenthesis.
    let (_, fields) = text.rsplit_once(')').expect("the kernel reports the name");
    let ticks: u64 =
        fields.split_whitespace().skip(11).take(2).map(|field| field.parse::<u64>().expect("it is a number")).sum();
    Duration::from_millis(ticks * 1_000 / TICKS_PER_SECOND)
}

/// Total processor time of these processes.
pub(crate) fn processor_time_of(pids: &[u32]) -> Duration {
    pids.iter().map(|pid| processor_time(*pid)).sum()
}

/// Bytes that these processes have sent to disks so far.
pub(crate) fn written_bytes_of(pids: &[u32]) -> u64 {
    let of =
        |pid: &u32| read(*pid, "io").lines().find_map(|line| line.strip_prefix("write_bytes: ")?.parse::<u64>().ok());
    pids.iter().map(|pid| of(pid).expect("the kernel reports it")).sum()
}

fn read(pid: u32, file: &str) -> String {
    let path = format!("/proc/{pid}/{file}");
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("read {path}: {error}"))
}
