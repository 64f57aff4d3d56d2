//! Whether the leader's disk has space for the next records of a job. Pure.
//!
//! New work is refused below the reserve, so a journal may take only half of the space above it. A job that wants more fails,
//! and its site goes on. If other data has taken the space, it waits. The first half of the reserve lets small jobs finish. In the second half, jobs wait, and the rest is
//! left for the commands that free space.

use fleet_model::jobs::command::{Next, Records};
use fleet_model::jobs::record::{Job, JobState};

/// A journal up to this size is not the reason for a full disk, so its job never fails for space.
const SMALL_JOURNAL_BYTES: u64 = 16 * 1024 * 1024;

/// The disk of a node's store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    /// Its free bytes.
    pub free_bytes: u64,
    /// The setting `store.reserve-bytes`.
    pub reserve_bytes: u64,
}

/// What the leader does with a batch of records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    /// It commits the batch.
    Commit,
    /// It decides again later. The next effects of the job wait for the commit.
    Wait,
    /// It commits the batch, so that a retry keeps its results, and fails the job.
    Fail {
        /// The size of the journal with the batch.
        journal_bytes: u64,
    },
}

impl DiskSpace {
    /// Whether all jobs wait for space.
    pub fn stops_jobs(self) -> bool {
        self.free_bytes < self.reserve_bytes / 2
    }

    /// Decides about `records` of the job with the row `job`.
    pub fn admit(self, job: &Job, records: &Records) -> Admission {
        // The state machine stores nothing of a batch from an earlier robot.
        if job.assignment.is_none_or(|assignment| assignment.fence != records.fence) {
            return Admission::Commit;
        }

        let added_bytes = added_bytes(job, records);
        let journal_bytes = job.journal_bytes.saturating_add(added_bytes);
        let share_bytes = self.free_bytes.saturating_sub(self.reserve_bytes).max(SMALL_JOURNAL_BYTES);
        let fits = !Self { free_bytes: self.free_bytes.saturating_sub(added_bytes), ..self }.stops_jobs();
        let goes_on = matches!(records.next, Next::Continue | Next::Park { .. } | Next::Listen { .. });

        let is_too_large = added_bytes > 0 && journal_bytes > share_bytes;
        let is_the_cause = self.free_bytes.saturating_add(job.journal_bytes) >= self.reserve_bytes;

        if is_too_large && is_the_cause && goes_on && fits {
            Admission::Fail { journal_bytes }
        } else if job.state != JobState::Stopping && (self.stops_jobs() || is_too_large && (goes_on || !fits)) {
            Admission::Wait
        } else {
            Admission::Commit
        }
    }

    /// The reason of a job that waits for space.
    pub fn waiting_reason(self) -> String {
        format!(
            "waits for disk space: the leader has {} bytes free, less than half of `store.reserve-bytes`; free some, for \
             example with `fleetctl job delete` and `store compact`",
            self.free_bytes
        )
    }

    /// Why a job with `journal_bytes` has failed.
    pub fn failure(self, journal_bytes: u64) -> String {
        format!(
            "its journal has {journal_bytes} bytes, and one job may take only half of the space that the leader's disk has \
             above `store.reserve-bytes`; let the workflow read smaller results or continue as new, or enlarge the disk; \
             `fleetctl job delete` frees the space of an ended job"
        )
    }
}

/// The bytes that `records` add to the store. A repeated batch adds none.
fn added_bytes(job: &Job, records: &Records) -> u64 {
    let known = job.journal_length.saturating_sub(records.from) as usize;
    let result_bytes = match &records.next {
        Next::Complete { output } => output.length(),
        Next::ContinueAsNew(succession) => succession.input.length(),
        _ => 0,
    };
    records.records.iter().skip(known).map(|record| record.event.length()).fold(result_bytes, u64::saturating_add)
}

#[cfg(test)]
mod tests {
    use fleet_core::{Digest, Fence, JobId, NodeId, SessionId, Timestamp};
    use fleet_model::jobs::record::{Assignment, JournalMark, JournalRecord};
    use fleet_store::Content;

    use super::*;

    const MIB: u64 = 1024 * 1024;

    fn running(journal_mib: u64) -> Job {
        let session = SessionId { node: NodeId::default(), boot: 1, number: 1 };
        Job {
            state: JobState::Running,
            assignment: Some(Assignment { session, fence: Fence::default(), at: Timestamp(1) }),
            journal_length: 5,
            journal_bytes: journal_mib * MIB,
            ..Job::queued(1, 10, Timestamp(1))
        }
    }

    fn batch(mib: u64, next: Next) -> Records {
        let event = Content::Blob { digest: Digest::of(b""), length: mib * MIB };
        let records = vec![JournalRecord { node: None, mark: JournalMark::Plain, event }];
        Records { job: JobId::default(), fence: Fence::default(), from: 5, records, next }
    }

    fn disk(free_mib: u64) -> DiskSpace {
        DiskSpace { free_bytes: free_mib * MIB, reserve_bytes: 256 * MIB }
    }

    fn fails(journal_mib: u64) -> Admission {
        Admission::Fail { journal_bytes: journal_mib * MIB }
    }

    #[test]
    fn large_journal_fails_and_small_one_waits() {
        for (free_mib, journal_mib, next, expected) in [
            (20_000, 1_500, Next::Continue, Admission::Commit),
            (330, 70, Next::Continue, Admission::Commit),
            (326, 70, Next::Continue, fails(74)),
            (326, 70, Next::Park { wake_at: None, inbox_read: 0 }, fails(74)),
            (326, 70, Next::HandBack, Admission::Commit),
            (326, 70, Next::Complete { output: Content::inline("1") }, Admission::Commit),
            (200, 70, Next::Continue, fails(74)),
            (180, 70, Next::Continue, Admission::Wait),
            (130, 200, Next::Continue, Admission::Wait),
            (130, 70, Next::HandBack, Admission::Wait),
            (130, 12, Next::Continue, Admission::Commit),
            (127, 12, Next::Continue, Admission::Wait),
            (127, 0, Next::Complete { output: Content::inline("1") }, Admission::Wait),
        ] {
            let admission = disk(free_mib).admit(&running(journal_mib), &batch(4, next.clone()));
            assert_eq!(admission, expected, "{journal_mib} MiB with {free_mib} MiB free, then {next:?}");
        }
    }

    #[test]
    fn cancelled_job_and_repeated_batch_need_no_space() {
        let next = batch(4, Next::Continue);
        let stopping = Job { state: JobState::Stopping, ..running(1) };
        assert_eq!(disk(1).admit(&stopping, &next), Admission::Commit);
        assert_eq!(disk(1).admit(&Job { assignment: None, ..running(70) }, &next), Admission::Commit);
        assert_eq!(disk(300).admit(&Job { journal_length: 6, ..running(70) }, &next), Admission::Commit);
    }
}
