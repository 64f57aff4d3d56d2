//! Counts and prints the results of `queue add`.

use fleet_batch::Refusal;
use fleet_core::ErrorKind;
use fleet_operations::queues::views::{AddedJob, AddedJobs};

use crate::error::Failure;
use crate::render::{self, Format};

/// Most refused items that are printed.
const REFUSED_SHOWN_MAX: usize = 20;

/// The results so far.
#[derive(Debug, Default)]
pub(super) struct Report {
    pub(super) added: u64,
    existing: u64,
    /// The existing jobs that have other data than their item, and those of them that have failed.
    differing: u64,
    replaceable: u64,
    pub(super) refused: u64,
    pub(super) batch_id: Option<String>,
    pub(super) warning: Option<String>,
    /// Whether the data has downloaded rows.
    pub(super) has_corrections: bool,
    /// All results, or only the first one and some with a problem.
    results: Vec<AddedJob>,
    keeps_all: bool,
    /// What the numbers of the items count, such as `line`.
    unit: &'static str,
}

impl Report {
    pub(super) fn new(unit: &'static str, keeps_all: bool) -> Self {
        Self { keeps_all, unit, ..Self::default() }
    }

    pub(super) fn refuse(&mut self, refusal: &Refusal) {
        self.add(AddedJob { line: refusal.line, error: Some(refusal.reason()), ..AddedJob::default() });
    }

    pub(super) fn add(&mut self, result: AddedJob) {
        let (is_first, is_refused) = (self.count() == 0, result.error.is_some());
        let count = match (is_refused, result.existing) {
            (true, _) => &mut self.refused,
            (false, true) => &mut self.existing,
            (false, false) => &mut self.added,
        };
        *count += 1;
        self.differing += u64::from(result.differs);
        self.replaceable += u64::from(result.differs && result.failed);
        if self.keeps_all || is_first || (result.problem().is_some() && self.results.len() < REFUSED_SHOWN_MAX) {
            self.results.push(result);
        }
    }

    fn count(&self) -> u64 {
        self.added + self.existing + self.refused
    }

    pub(super) fn summary(&self) -> String {
        let jobs = if self.added == 1 { "job" } else { "jobs" };
        let mut text = format!("{} {jobs} added", self.added);
        for (count, what) in [(self.existing, "already in the queue"), (self.refused, "refused")] {
            if count > 0 {
                text.push_str(&format!(", {count} {what}"));
            }
        }
        text
    }

    /// The id of the only job, or the numbers of several items.
    fn text(&self) -> String {
        match self.results.first() {
            Some(only) if self.added == 1 && self.count() == 1 => only.job_id.clone().unwrap_or_default(),
            _ => self.summary(),
        }
    }

    /// Prints the results. Fails if an item was refused.
    pub(super) fn print(&self, format: Format, queue: &str) -> Result<(), Failure> {
        let results = AddedJobs::new(queue, self.results.clone());
        let view = AddedJobs { batch_id: self.batch_id.clone(), warning: self.warning.clone(), ..results };
        render::data(format, &view, || self.text())?;
        render::warn(self.warning.as_slice());

        let problems = self.results.iter().filter_map(|result| Some((result.line, result.problem()?)));
        let mut unnamed = self.refused + self.differing;
        for (line, problem) in problems.take(REFUSED_SHOWN_MAX) {
            render::say(&render::one_line(&format!("{} {line}: {problem}", self.unit)));
            unnamed -= 1;
        }
        if unnamed > 0 {
            render::say(&format!("and {unnamed} more; `-o json` lists all"));
        }

        if self.replaceable > 0 {
            render::say("To continue the failed jobs with the new data, repeat the command with `--replace-failed`.");
        } else if self.has_corrections && format == Format::Table {
            render::say("Downloaded rows run only if they had failed. Their finished steps are kept.");
        } else if self.existing > 0 && format == Format::Table {
            render::say("An item adds no job while another job has its reference.");
        }
        if self.refused > 0 { Err(Failure::Printed(ErrorKind::InvalidInput)) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn report_counts_every_item_and_keeps_few() {
        let added = || AddedJob { job_id: fleet_protocol::text::job_id(&[1; 16]), ..AddedJob::default() };
        let refused = |line| AddedJob { line, error: Some("not JSON".to_owned()), ..AddedJob::default() };
        let mut report = Report::default();
        report.add(added());
        assert_eq!(report.text(), "01010101-0101-0101-0101-010101010101");
        report.add(AddedJob { existing: true, ..added() });
        for line in 3..100 {
            report.add(refused(line));
        }
        assert_eq!(report.text(), "1 job added, 1 already in the queue, 97 refused");
        assert_eq!(report.results.len(), REFUSED_SHOWN_MAX);
    }
}
