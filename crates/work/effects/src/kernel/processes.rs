//! The processes of this machine, as `proc(5)` describes them.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use super::{TICK, kibibytes};

/// A process at the time when it was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Process {
    /// Its process id.
    pub id: i32,
    /// The process id of its parent.
    pub parent: i32,
    /// Whether it has exited, and its parent has not reaped it yet.
    pub is_zombie: bool,
    /// Its processor time, with that of the children that it has reaped.
    pub busy: Duration,
}

impl Process {
    /// All processes, apart from those that end while they are read.
    pub fn all() -> impl Iterator<Item = Self> {
        fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(|entry| {
            let id = entry.file_name().to_str()?.parse().ok()?;
            Self::parse(id, &fs::read(entry.path().join("stat")).ok()?)
        })
    }

    /// All descendants of `root` except zombies.
    pub(crate) fn descendants(root: i32) -> Vec<Self> {
        let mut children: BTreeMap<i32, Vec<Self>> = BTreeMap::new();
        for process in Self::all().filter(|process| !process.is_zombie) {
            children.entry(process.parent).or_default().push(process);
        }

        let mut found = Vec::new();
        let mut next = vec![root];
        while let Some(process) = next.pop() {
            for child in children.remove(&process).unwrap_or_default() {
                found.push(child);
                next.push(child.id);
            }
        }
        found
    }

    fn parse(id: i32, stat: &[u8]) -> Option<Self> {
        // The name in parentheses may contain any byte. The state follows it, as field 3.
        let name_end = stat.iter().rposition(|byte| *byte == b')')?;
        let fields: Vec<&str> = str::from_utf8(&stat[name_end + 1..]).ok()?.split_ascii_whitespace().collect();
        let field = |number: usize| fields.get(number - 3).copied();

        let ticks = (14..=17).map(|number| field(number)?.parse::<u64>().ok()).sum::<Option<u64>>()?;
        let busy = Duration::from_millis(ticks.saturating_mul(TICK.as_millis() as u64));
        Some(Self { id, parent: field(4)?.parse().ok()?, is_zombie: field(3)? == "Z", busy })
    }

    /// The first word of its name, because some programs add their arguments. `None` if it has exited.
    pub(crate) fn name(&self) -> Option<String> {
        let bytes = fs::read(format!("/proc/{}/comm", self.id)).ok()?;
        Some(String::from_utf8_lossy(&bytes).split_whitespace().next().unwrap_or_default().to_owned())
    }

    /// Its program and arguments, each followed by a zero. They may be secret. `None` if it has exited.
    pub(crate) fn command(&self) -> Option<String> {
        let bytes = fs::read(format!("/proc/{}/cmdline", self.id)).ok()?;
        Some(String::from_utf8_lossy(&bytes).into_owned())
    }

    /// The memory of the process `id` that no file backs. `None` if it has exited.
    pub(crate) fn private_bytes(id: i32) -> Option<u64> {
        let status = fs::read(format!("/proc/{id}/status")).ok()?;
        kibibytes(&String::from_utf8_lossy(&status), "RssAnon:")
    }

    /// Its share in the machine's memory: a page that several processes use counts once for all of them. For a process of
    /// another user, Linux tells only the sum of its pages. `None` if it has exited.
    pub fn memory_bytes(&self) -> Option<u64> {
        let read = |file: &str, key: &str| {
            let bytes = fs::read(format!("/proc/{}/{file}", self.id)).ok()?;
            kibibytes(&String::from_utf8_lossy(&bytes), key)
        };
        read("smaps_rollup", "Pss:").or_else(|| read("status", "VmRSS:"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_of_a_process_may_contain_any_byte() {
        let expected = Process { id: 12, parent: 7, is_zombie: false, busy: Duration::from_millis(100) };
        // Linux cuts a name after 15 bytes, also within a character.
        for name in [&b"a) Z 1"[..], b"Rechnungspr\xc3"] {
            let stat = [b"12 (", name, b") S 7 12 12 0 -1 0 0 0 0 0 1 2 3 4 20 0"].concat();
            assert_eq!(Process::parse(12, &stat), Some(expected));
        }
        assert_eq!(Process::parse(12, b"12 (a"), None);
    }

    #[test]
    fn own_process_is_listed_with_its_memory() {
        let own = Process::all().find(|process| process.id.cast_unsigned() == std::process::id()).unwrap();
        assert!(!own.is_zombie && own.memory_bytes().unwrap() > 0);
    }
}
