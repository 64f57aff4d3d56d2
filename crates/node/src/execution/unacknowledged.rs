//! The batch of records in flight. It is sent again on every new link until a response covers it.

use fleet_model::jobs::command::{Next, Records};

/// The batch in flight, if any.
#[derive(Debug, Default)]
pub struct UnacknowledgedBatch {
    batch: Option<Box<Records>>,
}

impl UnacknowledgedBatch {
    /// Stores the sent `records`. At most one batch is in flight.
    pub fn set(&mut self, records: &Records) {
        self.batch = Some(Box::new(records.clone()));
    }

    /// Processes a response: the journal has `journal_len` records, and `is_over` states whether the job has left its
    /// robot. A batch sent on several links gets several responses, so this one may belong to an earlier batch. It
    /// settles the current batch only if it covers all records. A batch with which the job leaves is settled only when
    /// the job has left.
    pub fn acknowledged(&mut self, journal_len: u32, is_over: bool) {
        self.batch.take_if(|batch| {
            let end = batch.from.saturating_add(u32::try_from(batch.records.len()).unwrap_or(u32::MAX));
            is_over || batch.next == Next::Continue && end <= journal_len
        });
    }

    /// The batch to send again.
    pub fn batch(&self) -> Option<&Records> {
        self.batch.as_deref()
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::{Fence, JobId};
    use fleet_model::jobs::record::{JournalMark, JournalRecord};
    use fleet_store::Content;

    use super::*;

    fn batch(from: u32, count: usize, next: Next) -> Records {
        let record = JournalRecord { node: None, mark: JournalMark::Plain, event: Content::inline("{}") };
        let (job, fence) = (JobId::default(), Fence::default());
        Records { job, fence, from, records: vec![record; count], next }
    }

    fn is_settled(batch: &Records, journal_len: u32, is_over: bool) -> bool {
        let mut unacknowledged = UnacknowledgedBatch::default();
        unacknowledged.set(batch);
        unacknowledged.acknowledged(journal_len, is_over);
        unacknowledged.batch().is_none()
    }

    #[test]
    fn duplicate_response_settles_nothing() {
        let second = batch(1, 2, Next::Continue);
        assert!(!is_settled(&second, 1, false));
        assert!(!is_settled(&second, 2, false));
        assert!(is_settled(&second, 3, false));
    }

    #[test]
    fn final_batch_is_settled_only_after_the_job_left() {
        for last in [batch(1, 0, Next::HandBack), batch(1, 2, Next::Complete { output: Content::inline("1") })] {
            assert!(!is_settled(&last, 1, false), "a response to the previous batch");
            assert!(is_settled(&last, 3, true));
        }
    }
}
