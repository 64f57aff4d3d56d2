//! A robot's own journal: the records of jobs that it continues while disconnected, and their later delivery to the
//! group.

use std::collections::BTreeMap;

use fleet_core::BootInstant;
use fleet_model::jobs::command::{Next, Records};
use fleet_model::jobs::record::JournalRecord;
use fleet_node::decisions::session::HeldJob;
use fleet_node::robot_stream::WorkReport;

use crate::consensus::DiskRecord;
use crate::message::{Fact, Out, Situation, Step};

/// Most records in one delivery.
const DELIVERED_MAX: usize = 3;

/// A record of a disconnected job.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum OwnRecord {
    /// Records; the first one has this position.
    Written(HeldJob, u32, Vec<JournalRecord>),
    /// The group has all records.
    Forgotten(HeldJob),
    /// The group refused the records; they are kept as evidence.
    Refused(HeldJob),
}

/// Progress of the delivery of a journal whose job no longer runs here.
#[derive(Clone, Copy, Debug, Default)]
struct Delivery {
    from: u32,
    sent_at: Option<BootInstant>,
}

/// The journals of one robot.
#[derive(Debug, Default)]
pub(crate) struct OwnJournals {
    records: BTreeMap<HeldJob, BTreeMap<u32, JournalRecord>>,
    kept: BTreeMap<HeldJob, Delivery>,
}

impl OwnJournals {
    /// The journals on the disk of a starting process; all must be delivered.
    pub(crate) fn open(disk: &[DiskRecord]) -> Self {
        let mut journals = Self::default();
        for record in disk {
            match record {
                DiskRecord::Own(OwnRecord::Written(held_job, from, records)) => {
                    journals.take(*held_job, *from, records)
                }
                DiskRecord::Own(OwnRecord::Forgotten(held_job) | OwnRecord::Refused(held_job)) => {
                    journals.records.remove(held_job);
                }
                _ => {}
            }
        }
        journals.kept = journals.records.keys().map(|held_job| (*held_job, Delivery::default())).collect();
        journals
    }

    fn take(&mut self, held_job: HeldJob, from: u32, records: &[JournalRecord]) {
        self.records.entry(held_job).or_default().extend((from..).zip(records.iter().cloned()));
    }

    /// Writes and syncs `records`; returns whether the disk had room.
    pub(crate) fn write(
        &mut self,
        step: &mut Step<'_>,
        held_job: HeldJob,
        from: u32,
        records: Vec<JournalRecord>,
    ) -> bool {
        self.take(held_job, from, &records);
        let is_written = write(step, OwnRecord::Written(held_job, from, records.clone()));
        if is_written {
            step.fact(Fact::Seen(Situation::FinishedCutOff));
            step.fact(Fact::Secured { job: held_job.job, records });
        }
        is_written
    }

    /// Whether the journal of `held_job` must still be delivered.
    pub(crate) fn is_kept(&self, held_job: HeldJob) -> bool {
        self.kept.contains_key(&held_job)
    }

    /// Keeps the journal of `held_job` for delivery after its job has ended here.
    pub(crate) fn keep(&mut self, held_job: HeldJob) {
        self.kept.entry(held_job).or_default();
    }

    /// The group has the records of `held_job` before position `from`.
    pub(crate) fn committed(&mut self, held_job: HeldJob, from: u32) {
        if let Some(delivery) = self.kept.get_mut(&held_job) {
            *delivery = Delivery { from: delivery.from.max(from), sent_at: None };
        }
    }

    /// The group has everything of `held_job`.
    pub(crate) fn forget(&mut self, step: &mut Step<'_>, held_job: HeldJob) {
        self.kept.remove(&held_job);
        if self.records.remove(&held_job).is_some() {
            write(step, OwnRecord::Forgotten(held_job));
        }
    }

    /// The group has reassigned the job of `held_job` to another robot.
    pub(crate) fn refused(&mut self, step: &mut Step<'_>, held_job: HeldJob) {
        if self.kept.remove(&held_job).is_some() && self.records.remove(&held_job).is_some() {
            step.fact(Fact::Seen(Situation::OwnJournalRefused));
            write(step, OwnRecord::Refused(held_job));
        }
    }

    /// The deliveries that are due now.
    pub(crate) fn due(&mut self, step: &mut Step<'_>, session: fleet_core::SessionId) -> Vec<WorkReport> {
        let (mut due, mut delivered) = (Vec::new(), Vec::new());
        for (held_job, delivery) in &mut self.kept {
            if delivery.sent_at.is_some_and(|at| step.now.saturating_since(at) < step.timing.robot_lease) {
                continue;
            }
            delivery.sent_at = Some(step.now);
            let rest = self.records.get(held_job).map(|records| records.range(delivery.from..));
            let rest: Vec<(u32, JournalRecord)> =
                rest.into_iter().flatten().take(DELIVERED_MAX).map(|(at, record)| (*at, record.clone())).collect();
            let Some((from, _)) = rest.first() else {
                delivered.push(*held_job);
                continue;
            };
            let (from, records) = (*from, rest.into_iter().map(|(_, record)| record).collect());
            let records = Records { job: held_job.job, fence: held_job.fence, from, records, next: Next::Continue };
            due.push(WorkReport::Records { session, records: Box::new(records) });
        }
        delivered.into_iter().for_each(|held_job| self.forget(step, held_job));
        due
    }
}

fn write(step: &mut Step<'_>, record: OwnRecord) -> bool {
    let is_written = step.disk.write(DiskRecord::Own(record)).is_ok();
    if is_written {
        step.disk.sync();
    } else {
        step.out.push(Out::Fail("the disk is full"));
    }
    is_written
}
