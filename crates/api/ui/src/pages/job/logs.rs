//! The output of a job's processes, of all attempts.

use fleet_core::Error;
use fleet_operations::jobs::views::{JobLogs, LogChunk};
use fleet_operations::output::time_ms;
use fleet_workflow::machine::event::Event;
use maud::{Html, html};

use super::Shown;
use super::history::Record;
use crate::parts::filter::{self, Filter};
use crate::parts::{notice, text, time};

/// Lines that the page shows, from the end. The download has the last 64 KiB of each process.
const LINES_MAX: usize = 2_000;
/// Characters of one line that the page shows.
const CHARACTERS_MAX: usize = 1_000;
/// Lines below the details of a task.
const TAIL_LINES: usize = 20;

const STREAMS: [(&str, &str); 3] = [("", "Both streams"), ("stdout", "stdout"), ("stderr", "stderr")];

/// The last `max` lines of `output` that contain `wanted`.
fn last_lines<'a>(output: &'a str, wanted: &str, max: usize) -> Vec<&'a str> {
    let mut lines: Vec<_> = output
        .lines()
        .rev()
        .filter(|line| wanted.is_empty() || line.to_lowercase().contains(wanted))
        .take(max)
        .collect();
    lines.reverse();
    lines
}

/// The last `max` lines of all `chunks` that contain `wanted`, with their chunks.
pub(crate) fn tail<'a>(
    chunks: impl DoubleEndedIterator<Item = &'a LogChunk>,
    wanted: &str,
    max: usize,
) -> Vec<(&'a LogChunk, Vec<&'a str>)> {
    let (mut room, mut blocks) = (max, Vec::new());
    for chunk in chunks.rev() {
        let lines = last_lines(&chunk.text, wanted, room);
        room -= lines.len();
        blocks.extend((!lines.is_empty()).then_some((chunk, lines)));
    }
    blocks.reverse();
    blocks
}

/// `line` without the escape sequences that color a terminal.
fn without_colors(line: &str) -> String {
    let mut parts = line.split("\u{1b}[");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |plain, part| {
        plain + part.split_once(|letter: char| letter.is_ascii_alphabetic()).map_or("", |(_, rest)| rest)
    })
}

pub(crate) fn block(lines: &[&str]) -> Html {
    html! { pre { @for line in lines { (text::short(&without_colors(line), CHARACTERS_MAX)) "\n" } } }
}

/// The warning that some of the `output` may be missing.
pub(crate) fn gap_notice(output: &JobLogs) -> Option<Html> {
    let reason = text::capital(&output.warning()?);
    Some(notice::warning(html! { "The output may be incomplete" }, text::message(&reason), html! {}))
}

pub(super) fn logs(shown: &Shown<'_>, output: &Result<JobLogs, Error>) -> Html {
    let visit = shown.visit;
    let chunks = match output {
        Ok(output) if !output.chunks.is_empty() => &output.chunks,
        Ok(output) => {
            let sources = "Code, shell commands, scripts and containers write here.";
            return gap_notice(output).unwrap_or_else(|| notice::empty("No output", sources, html! {}));
        }
        Err(error) => return notice::error(error, html! {}),
    };
    let (wanted, stream) = (visit.query("find").to_lowercase(), visit.query("stream"));
    let blocks = tail(chunks.iter().filter(|chunk| stream.is_empty() || chunk.stream == stream), &wanted, LINES_MAX);
    let whole = || {
        chunks.iter().map(|chunk| format!("== {} {}\n{}\n", chunk.task, chunk.stream, chunk.text)).collect::<String>()
    };
    html! {
        @if let Some(gap) = output.as_ref().ok().and_then(gap_notice) { (gap) }
        (filter::bar(visit, &[Filter::Text("find", "Search the output"), Filter::Choice("stream", "Stream", &STREAMS)]))
        div.log #log tabindex="0" role="group" aria-label="Output" data-tail {
            @for (chunk, lines) in &blocks {
                @let name = shown.history.task_of(&chunk.task).map_or(&chunk.task, |task| &task.name);
                p.small.quiet title=(chunk.task) {
                    strong { (text::name(name)) } " · " (chunk.stream) " · " (text::name(chunk.node.as_deref().unwrap_or_default())) " "
                    (time::exact(time_ms(&chunk.at)))
                }
                (block(lines))
            }
            @if blocks.is_empty() { p.quiet { "No line matches." } }
        }
        div.foot {
            span.quiet { "The last 64 KiB of each process, and at most 2,000 lines here." }
            a.end href=(visit.offer("output.txt", "text/plain; charset=utf-8", whole)) { "Download" }
        }
    }
}

/// The last lines that the process of a journal record has written.
pub(super) fn of_record(record: &Record) -> Html {
    let Some(Event::EffectEnded { stderr_tail, stdout_tail, .. }) = &record.event else { return html! {} };
    html! {
        @for (stream, output) in [("stderr", stderr_tail), ("stdout", stdout_tail)] {
            @if !output.is_empty() {
                h3 { "End of " (stream) }
                div.log tabindex="0" role="group" aria-label=(stream) { (block(&last_lines(output, "", TAIL_LINES))) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_matching_lines_are_shown_without_colors() {
        assert_eq!(last_lines("Error 1\nok\nerror 2\nERROR 3\n", "error", 2), ["error 2", "ERROR 3"]);
        assert_eq!(without_colors("a \u{1b}[1;31mred\u{1b}[0m b"), "a red b");
    }
}
