//! How much the effects of all jobs may use at once. The defaults follow from the machine, or from the control group of the node.

use crate::kernel::Usage;

const MIB: u64 = 1024 * 1024;
/// Assumed if the system does not tell its memory.
const UNKNOWN_MEMORY_BYTES: u64 = 2048 * MIB;
/// The memory of the node for each byte of a response. Parsed JSON takes up to 20 times the bytes of its text.
const MEMORY_PER_RESPONSE_BYTE: u64 = 64;
/// The memory of the node for each program.
const MEMORY_PER_PROGRAM: u64 = 16 * MIB;
/// The processes of the node for each program: its guard, its shell, their children, and a part of the node's own threads.
const PROCESSES_PER_PROGRAM: u64 = 8;
/// The fewest programs by default.
const PROGRAMS_MIN: u64 = 4;
/// The memory of the node for each byte of the processes with code that wait for a job.
const MEMORY_PER_IDLE_BYTE: u64 = 8;
/// The programs of the node for each such process, which has about ten threads.
const PROGRAMS_PER_IDLE_PROCESS: u64 = 4;
const IDLE_PROCESSES_MAX: u64 = 32;

/// The totals of a node. One job gets half of each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Capacity {
    /// Bytes of HTTP responses that are not in a journal yet.
    pub response_bytes: u32,
    /// Commands, scripts and containers that tasks wait for.
    pub programs: u32,
    /// Processes with code that wait for a job.
    pub idle_code: IdleCode,
}

/// The most that the processes with code may use while they wait for a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IdleCode {
    processes: usize,
    memory_bytes: u64,
}

impl IdleCode {
    /// Whether a process with these bytes of memory may stay after its job has parked. In Python, it keeps the data of that job,
    /// also while it serves others.
    pub(crate) fn has_room_after_parking(self, memory_bytes: u64) -> bool {
        memory_bytes <= self.memory_bytes / 4
    }

    /// For how many of the processes with these bytes of memory there is room, from the first. One always has room, or a large
    /// program would have to start for each job.
    pub(crate) fn room_for(self, processes: impl Iterator<Item = u64>) -> usize {
        let totals = processes.take(self.processes).scan(0, |total: &mut u64, bytes| {
            *total = total.saturating_add(bytes);
            Some(*total)
        });
        totals.enumerate().take_while(|(index, total)| *index == 0 || *total <= self.memory_bytes).count()
    }
}

impl Capacity {
    /// That of this process.
    pub fn of_machine() -> Self {
        let usage = Usage::now();
        Self::within(usage.memory_limit.unwrap_or(UNKNOWN_MEMORY_BYTES), usage.process_limit)
    }

    fn within(memory_bytes: u64, processes: Option<u64>) -> Self {
        let by_processes = processes.map_or(u64::MAX, |processes| processes / PROCESSES_PER_PROGRAM);
        let programs = (memory_bytes / MEMORY_PER_PROGRAM).min(by_processes).max(PROGRAMS_MIN);
        Self {
            response_bytes: u32::try_from(memory_bytes / MEMORY_PER_RESPONSE_BYTE).unwrap_or(u32::MAX),
            programs: u32::try_from(programs).unwrap_or(u32::MAX),
            idle_code: IdleCode {
                processes: (programs / PROGRAMS_PER_IDLE_PROCESS).min(IDLE_PROCESSES_MAX) as usize,
                memory_bytes: memory_bytes / MEMORY_PER_IDLE_BYTE,
            },
        }
    }
}

impl Default for Capacity {
    fn default() -> Self {
        Self::within(UNKNOWN_MEMORY_BYTES, None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tighter_limit_decides_the_number_of_programs() {
        let Capacity { response_bytes, programs, .. } = Capacity::within(1024 * MIB, None);
        assert_eq!((response_bytes, programs), (16 << 20, 64));
        assert_eq!(Capacity::within(1024 * MIB, Some(60)).programs, 7);
        assert_eq!(Capacity::within(16 * MIB, Some(4_000)).programs, 4);
    }

    #[test]
    fn idle_code_gets_an_eighth_of_the_memory() {
        let room = |processes, sizes: &[u64]| {
            Capacity::within(1024 * MIB, processes).idle_code.room_for(sizes.iter().map(|size| size * MIB))
        };
        assert_eq!(room(None, &[64, 64, 1]), 2);
        assert_eq!(room(None, &[500, 1]), 1);
        assert_eq!(room(None, &[1; 40]), 16);
        assert_eq!(room(Some(60), &[1; 40]), 1);
        assert_eq!(room(None, &[]), 0);

        let idle_code = Capacity::within(1024 * MIB, None).idle_code;
        assert_eq!([32, 33].map(|size| idle_code.has_room_after_parking(size * MIB)), [true, false]);
    }
}
