//! The end of the process output of a site's latest running and failed jobs, on all its nodes.

use fleet_core::Error;
use fleet_journal::code_path::task_of_turn;
use fleet_operations::input::Text;
use fleet_operations::jobs::filter::Conditions;
use fleet_operations::jobs::views::Job;
use fleet_operations::jobs::{self as operations, LIST, LOGS, Which};
use fleet_operations::members::sites::views::SiteState;
use fleet_operations::output::time_ms;
use futures_util::{StreamExt, stream};
use maud::{Html, html};

use crate::page::Page;
use crate::pages::job::logs::{block, gap_notice, tail};
use crate::pages::{jobs, sites};
use crate::parts::filter::{self, Filter};
use crate::parts::{self, notice, state, text, time};
use crate::visit::Visit;

/// Running jobs whose output is read, and as many failed ones.
const JOBS_READ: u32 = 10;
/// Jobs whose output is in memory at the same time.
const READS_AT_ONCE: usize = 4;
/// Lines of one job.
const LINES_MAX: usize = 30;
/// New output causes no event, milliseconds.
const REFRESH_MS: u32 = 5_000;

const STATES: [(&str, &str); 3] = [("", "Running and failed"), ("running", "Running"), ("failed", "Failed")];

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    visit.check(&LOGS)?;
    let mut latest = Vec::new();
    for (choice, states) in [("running", &["running"][..]), ("failed", &jobs::FAILED)] {
        if ["", choice].contains(&visit.query("state")) {
            let conditions =
                Conditions { workflow: Text(visit.query("workflow").trim().to_owned()), ..jobs::in_states(states) };
            latest.extend(visit.read(LIST, operations::Page::latest(conditions, JOBS_READ)).await?.jobs);
        }
    }
    // The output of a job that was sent to another site is there.
    let linked: Vec<_> = sites::all(&visit).into_iter().filter(|site| site.state == SiteState::Alive).collect();
    latest.retain(|job| linked.is_empty() || linked.iter().any(|site| site.name == job.site));
    let read = latest.len();
    let cards: Vec<Html> =
        stream::iter(latest).map(|job| card(visit.clone(), job)).buffered(READS_AT_ONCE).collect().await;
    let shown = cards.iter().filter(|card| !parts::is_empty(card)).count();
    let title =
        if shown == 0 { "No recent output".to_owned() } else { format!("Output of {}", text::count(shown, "job")) };
    let details =
        html! { @if read > 0 { span.quiet { "Searched: the latest " (text::count(read, "running or failed job")) } } };
    let filters = [
        Filter::Text("find", "Search the output"),
        Filter::Text("workflow", "Workflow"),
        Filter::Choice("state", "State", &STATES),
    ];
    let next_step = "Shell commands, scripts and containers write here. The page of each job has more of its output.";
    let content = html! {
        (parts::heading(&title, details, html! {}))
        (super::node_logs::tabs(&visit, true))
        (filter::bar(&visit, &filters))
        @for card in cards { (card) }
        @if shown == 0 {
            section.sheet { (notice::empty("No output to show", next_step, html! { a.button href=(visit.to("/jobs")) { "Open the jobs" } })) }
        }
    };
    Ok(Page::new("Logs", content).following(None, REFRESH_MS))
}

/// Nothing if the job has no such output.
async fn card(visit: Visit, job: Job) -> Html {
    let output = visit.read(LOGS, Which { job: job.id().to_owned() }).await;
    let gap = output.as_ref().ok().and_then(gap_notice);
    let chunks = output.as_ref().map_or(&[][..], |output| &output.chunks);
    let (blocks, address) =
        (tail(chunks.iter(), &visit.query("find").to_lowercase(), LINES_MAX), jobs::address(&visit, &job));
    html! {
        @if !blocks.is_empty() || output.is_err() || gap.is_some() {
            section.sheet #{ "job-" (job.id()) } {
                div.title {
                    h2 { a href=(address) { (jobs::name(&job)) } }
                    (state::badge(&job.state))
                    span.quiet { (time::relative(time_ms(&job.ended_at).or(time_ms(&job.started_at)), visit.now_ms())) }
                    a.button.small.end href=(address.clone().with("tab", "logs")) { "All output" }
                }
                @if let Some(gap) = &gap { (gap) }
                @if let Err(error) = &output { (notice::error(error, html! {})) }
                @else {
                    div.log tabindex="0" role="group" aria-label="Output" data-tail {
                        @for (chunk, lines) in &blocks {
                            p.small.quiet {
                                (text::name(task_of_turn(&chunk.task).unwrap_or(&chunk.task).rsplit('/').next().unwrap_or_default())) " · " (chunk.stream)
                                @if let Some(node) = &chunk.node {
                                    " · " a href=(visit.to("/nodes").below(node)) { (text::name(node)) }
                                }
                            }
                            (block(lines))
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use fleet_operations::jobs::views::LogChunk;

    use super::*;

    #[test]
    fn latest_lines_of_a_job_are_kept() {
        let chunks = ["lost\n".to_owned(), "old\n".repeat(100), "new\n".to_owned()]
            .map(|text| LogChunk { text, ..LogChunk::default() });
        let lengths: Vec<_> = tail(chunks.iter(), "", LINES_MAX).iter().map(|(_, lines)| lines.len()).collect();
        assert_eq!(lengths, [LINES_MAX - 1, 1]);
        assert_eq!(tail(chunks.iter(), "lost", LINES_MAX).len(), 1);
    }
}
