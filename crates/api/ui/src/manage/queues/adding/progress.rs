//! Shows how many items have been added, and then how many jobs of the queue have ended. Pure.

use std::collections::BTreeMap;

use fleet_core::{Error, ErrorKind};
use fleet_operations::jobs::states::JobState;
use fleet_operations::queues::views::{AddedJob, AddedJobs, Queue};
use fleet_protocol::row_digests::FILE_AGAIN;
use maud::{Html, html};

use super::draft::{AGAIN, KEEP, REPLACE_FAILED, RowsForm};
use super::queue_page;
use crate::address::Address;
use crate::page::Page;
use crate::parts::{self, notice, text};
use crate::visit::Visit;

/// The names of the numbers of a [`Tally`] in forms and addresses.
const NAMES: [&str; 6] = ["valid", "skipped", "added", "existing", "refused", "last-line"];
/// Items that the node has refused, whose reasons are shown.
const REASONS_MAX: usize = 200;

/// The results of all steps so far.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Tally {
    /// The items to send.
    pub(super) valid: u64,
    /// The bad items that the visitor has left out.
    pub(super) skipped: u64,
    added: u64,
    existing: u64,
    refused: u64,
    /// The line of the last item that was sent.
    pub(super) last_line: u64,
}

/// How a step has ended.
#[derive(Default)]
pub(super) struct Stop {
    pub(super) is_finished: bool,
    pub(super) error: Option<Error>,
    pub(super) warning: Option<String>,
    /// The items that the node has refused or has with other data, and what their numbers count.
    pub(super) refused: Vec<AddedJob>,
    pub(super) unit: &'static str,
}

impl Tally {
    pub(super) fn read<'a>(field: impl Fn(&str) -> &'a str) -> Self {
        let [valid, skipped, added, existing, refused, last_line] =
            NAMES.map(|name| field(name).parse::<u32>().unwrap_or_default().into());
        Self { valid, skipped, added, existing, refused, last_line }
    }

    fn fields(&self) -> impl Iterator<Item = (&'static str, u64)> {
        NAMES.into_iter().zip([self.valid, self.skipped, self.added, self.existing, self.refused, self.last_line])
    }

    pub(super) fn count(&mut self, result: &AddedJobs) {
        self.added += result.added as u64;
        self.existing += result.existing as u64;
        self.refused += result.refused as u64;
    }

    /// The page of the queue with the [`outcome`].
    pub(super) fn in_address(&self, queue_page: Address) -> Address {
        let results = Self { valid: 0, last_line: 0, ..*self };
        results.fields().filter(|(_, count)| *count > 0).fold(queue_page, |page, (name, count)| page.and(name, count))
    }

    fn sent(&self) -> u64 {
        self.added + self.existing + self.refused
    }

    fn summary(&self) -> Html {
        let others = [(self.existing, "already in the queue"), (self.refused, "refused"), (self.skipped, "left out")];
        html! {
            h2 {
                (text::count(self.added, "job")) " added"
                @for (count, words) in others { @if count > 0 { ", " (text::number(count)) " " (words) } }
            }
            @if self.existing > 0 {
                p.quiet { "An item adds no job while another job has its reference. A downloaded row adds one only if it had failed." }
            }
        }
    }
}

/// The page after a step. The script continues with the next one, unless the visitor has something to read.
pub(super) fn page(visit: &Visit, draft: &RowsForm, tally: &Tally, stop: &Stop) -> Page {
    let title = format!("Add jobs to {}", visit.segment("name"));
    let reasons = html! {
        ul { @for job in stop.refused.iter().take(REASONS_MAX) {
            li { (text::capital(stop.unit)) " " (job.line) ": " (text::message(&job.problem().unwrap_or_default())) }
        } }
    };
    // The site refuses a file as a whole if its rows were added before.
    let is_repeated = tally.sent() == 0 && stop.error.as_ref().is_some_and(|error| error.kind == ErrorKind::Conflict);
    let content = html! {
        (parts::heading(&title, html! {}, html! { a.button href=(queue_page(visit)) { "Back to the queue" } }))
        @if let Some(error) = &stop.error { (notice::error(error, html! {})) }
        @if let Some(warning) = &stop.warning { (notice::warning(text::message(&text::capital(warning)), html! {}, html! {})) }
        section.sheet.progress {
            (tally.summary())
            @if !stop.is_finished {
                progress value=(tally.sent()) max=(tally.valid.max(1)) aria-label="Sent items" {}
                p { (text::number(tally.sent())) " of " (text::count(tally.valid, "item")) " sent. Leave this page to stop." }
                form method="post" action=(visit.here()) data-continue[stop.error.is_none() && stop.refused.is_empty()] {
                    (visit.token_field())
                    (draft.repeated())
                    @for (name, count) in tally.fields() { input type="hidden" name=(name) value=(count); }
                    @if is_repeated { (draft.answer_button(AGAIN, FILE_AGAIN, "Run the items again")) } @else { button.main { "Continue" } }
                }
            }
        }
        @if !stop.refused.is_empty() {
            (notice::fault(html! { "The queue has not taken " (text::count(stop.refused.len(), "item")) }, reasons, remedies(visit, draft, &stop.refused)))
        }
    };
    stop.error.iter().fold(Page::new(title, content), Page::failing)
}

/// The buttons that send the data once more, so that the `refused` items continue their failed jobs.
fn remedies(visit: &Visit, draft: &RowsForm, refused: &[AddedJob]) -> Html {
    let is_replaceable = refused.iter().any(|job| job.differs && job.failed);
    let choices: BTreeMap<&str, bool> =
        refused.iter().flat_map(|job| &job.choices).map(|choice| (choice.id.as_str(), choice.keep.is_some())).collect();
    html! {
        @if is_replaceable || !choices.is_empty() {
            form.buttons method="post" action=(visit.here()) {
                (visit.token_field())
                (draft.repeated())
                @if is_replaceable { button name=(REPLACE_FAILED) value="yes" { "Continue the failed jobs with the new data" } }
                @for (id, can_keep) in choices {
                    @if can_keep { (draft.answer_button(KEEP, id, &format!("{}: it has happened", text::short(id, 40)))) }
                    (draft.answer_button(AGAIN, id, &format!("{}: run it again", text::short(id, 40))))
                }
            }
        }
    }
}

/// For the page of `queue`: the result in its address, and the progress of the jobs. Nothing without such a result.
pub(in crate::manage::queues) fn outcome(visit: &Visit, queue: &Queue) -> Html {
    let tally = Tally::read(|name| visit.query(name));
    let has_ended = |state: JobState| state.is_failure() || matches!(state, JobState::Completed | JobState::Cancelled);
    let count = |is_counted: &dyn Fn(JobState) -> bool| -> u64 {
        queue.jobs.iter().filter(|(state, _)| is_counted(state.as_str().into())).map(|(_, count)| count).sum()
    };
    let unfinished = count(&|state| !has_ended(state));
    let failed = count(&|state| state.is_failure());

    html! {
        @if tally.sent() > 0 {
            section.sheet.progress {
                (tally.summary())
                @if tally.added > 0 {
                    progress value=(tally.added.saturating_sub(unfinished)) max=(tally.added) aria-label="Ended jobs" {}
                    p role="status" {
                        @if unfinished == 0 { "All jobs of the queue have ended." }
                        @else { "The queue has " (text::count(unfinished, "unfinished job")) "." }
                        @if failed > 0 { " It has " (text::count(failed, "failed job")) "." }
                    }
                }
            }
        }
    }
}
