//! `job logs`: prints the output of a job's processes, once or until the job has ended.

use std::future::Future;
use std::time::Duration;

use clap::Args;
use fleet_core::Error;
use fleet_operations::jobs::states::JobState;
use fleet_operations::jobs::views::{Job, JobLogs, LogChunk};
use fleet_operations::output::time;
use fleet_protocol::output::{Selection, last_lines, unanswered_warning};
use fleet_protocol::pb::v1;
use fleet_protocol::{FleetConnection, pages};

use crate::commands::follow::{completed, queue_reason};
use crate::commands::job::Which;
use crate::error::Failure;
use crate::render::{self, Format};
use crate::session::Session;

/// The pause after a response with all output so far.
const PAUSE: Duration = Duration::from_millis(500);
/// The pause after a failed request.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Maximum number of consecutive failed requests. Each takes up to ten seconds.
const FAILURES_MAX: u32 = 60;

/// Arguments of `job logs`.
#[derive(Args, Debug)]
pub(crate) struct Flags {
    /// The job
    #[command(flatten)]
    pub(super) job: Which,
    /// Print new output until the job ends; exit code 1 if it did not complete
    #[arg(short, long)]
    follow: bool,
    /// Print only the last N lines of the output so far [default: all that is stored]
    #[arg(long, value_name = "N")]
    tail: Option<usize>,
}

pub(crate) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let client = flags.job.client(session)?;
    if flags.follow {
        return follow(session, &client, flags.job.job, flags.tail).await;
    }
    let (mut chunks, unanswered) = session.call(all(&client, &flags.job.job)).await?;
    if let Some(lines) = flags.tail {
        last_lines(&mut chunks, lines);
    }

    warn_about(&unanswered);
    if chunks.is_empty() && unanswered.is_empty() && session.format == Format::Table {
        render::say("No output is stored for this job.");
    }
    let logs = JobLogs { unanswered, ..JobLogs::from(&chunks[..]) };
    Ok(render::data(session.format, &logs, || chunks.iter().map(section).collect())?)
}

pub(super) fn warn_about(unanswered: &[String]) {
    if let Some(warning) = unanswered_warning(unanswered) {
        render::say(&render::one_line(&format!("warning: {warning}.")));
    }
}

/// All output so far, and the nodes whose output may be missing.
pub(super) async fn all(client: &FleetConnection, job: &str) -> Result<(Vec<v1::LogChunk>, Vec<String>), Error> {
    pages::output(|request| client.get_live_logs(request), job.to_owned()).await
}

pub(super) fn section(chunk: &v1::LogChunk) -> String {
    let at = time(chunk.at_ms).unwrap_or_default();
    let end = if chunk.text.ends_with('\n') { "" } else { "\n" };
    let place = match chunk.file.as_str() {
        "" => format!("output on {}, not in the journal", chunk.node),
        file => format!("complete output: DATA-DIR/{file} on {}", chunk.node),
    };
    let head = render::plain(&format!("{} {} {at}\n    {place}", chunk.task, chunk.stream));
    format!("==> {head}\n{}{end}", render::plain(&chunk.text))
}

/// Prints the output of `job` until it has ended.
pub(super) async fn follow(
    session: &Session,
    client: &FleetConnection,
    job: String,
    tail: Option<usize>,
) -> Result<(), Failure> {
    let (mut selection, mut printer) = (Selection::default(), Printer { format: session.format, last: None });
    let mut request = v1::GetLiveLogsRequest { job, from: None };
    // The output before this command, of which only the last lines are wanted.
    let mut earlier = tail.map(|lines| (lines, Vec::new()));
    let (mut had_ended, mut failures) = (true, 0);
    let mut queue = QueueReasons::default();
    loop {
        let mut response = match read(session, client, &request).await {
            Ok(response) => response,
            Err(error) if request.from.is_some() && error.kind.is_retryable() && failures < FAILURES_MAX => {
                if failures == 0 {
                    render::say(&render::one_line(&format!("Trying again: {error}")));
                }
                failures += 1;
                tokio::time::sleep(RETRY_PAUSE).await;
                continue;
            }
            Err(error) => return Err(error.into()),
        };
        failures = 0;
        request.from = response.next.take();
        let (has_ended, has_more) = (response.has_ended, response.has_more);
        // The processes of a job that has just ended may still write their last lines.
        let is_last = has_ended && had_ended && !has_more;
        warn_about(&selection.newly_unanswered(&response));
        let mut output = selection.new_output(response);
        if is_last {
            output.extend(selection.missing_ends());
        }
        if let Some((lines, chunks)) = &mut earlier {
            chunks.append(&mut output);
            if !has_more {
                last_lines(chunks, *lines);
                output = std::mem::take(chunks);
                earlier = None;
            }
        }
        for chunk in &output {
            if !printer.print(chunk)? {
                return Ok(());
            }
        }
        if is_last {
            break;
        }
        had_ended = has_ended;
        if !has_more {
            if let Some(reason) = queue.new_reason(client.get_job(brief(request.job.clone()))).await {
                render::say(&reason);
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
    completed(client, &Job::from(&session.call(client.get_job(brief(request.job))).await?))
}

/// The request for the state of `job`, without its tasks.
fn brief(job: String) -> v1::GetJobRequest {
    v1::GetJobRequest { job, brief: true, ..v1::GetJobRequest::default() }
}

/// The reasons why a new job has no output yet.
#[derive(Default)]
struct QueueReasons {
    /// The job in the last response.
    last: Option<Job>,
}

impl QueueReasons {
    /// The reason, if it is new. Once the job has left the queue, `request` is not sent.
    async fn new_reason(&mut self, request: impl Future<Output = Result<v1::Job, Error>>) -> Option<String> {
        if self.last.as_ref().is_some_and(|last| last.state != JobState::Queued) {
            return None;
        }
        // The reason is optional, so a failure is ignored. The next call tries again.
        let job = Job::from(&request.await.ok()?);
        let reason = queue_reason(&job, self.last.as_ref());
        self.last = Some(job);
        reason
    }
}

async fn read(
    session: &Session,
    client: &FleetConnection,
    request: &v1::GetLiveLogsRequest,
) -> Result<v1::GetLiveLogsResponse, Error> {
    let response = client.get_live_logs(request.clone());
    // Later requests print no progress line between the lines of the job.
    if request.from.is_none() { session.call(response).await } else { response.await }
}

/// Prints output as it arrives. For people, a line above the output names the task when it changes.
struct Printer {
    format: Format,
    /// The source of the last output, and whether it ended with a line feed.
    last: Option<(String, bool)>,
}

impl Printer {
    /// Whether the reader of the output still reads.
    fn print(&mut self, chunk: &v1::LogChunk) -> Result<bool, Error> {
        match self.format {
            Format::Table => render::write(&self.text(chunk), ""),
            format => render::item(format, &LogChunk::from(chunk), String::new),
        }
    }

    fn text(&mut self, chunk: &v1::LogChunk) -> String {
        let source = render::one_line(&format!("==> {} {} on {}", chunk.task, chunk.stream, chunk.node));
        let text = render::plain(&chunk.text);
        let is_line = text.ends_with('\n');
        let head = match self.last.replace((source.clone(), is_line)) {
            Some((last, _)) if last == source => String::new(),
            Some((_, false)) => format!("\n{source}\n"),
            _ => format!("{source}\n"),
        };
        head + &text
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use fleet_core::ErrorKind;

    use super::*;

    #[tokio::test]
    async fn queue_reasons_are_printed_once_until_the_job_starts() {
        let job = |state: &str, reason: &str| {
            Ok(v1::Job { state: state.to_owned(), reason: reason.to_owned(), ..v1::Job::default() })
        };
        let mut queue = QueueReasons::default();
        for (response, expected) in [
            (job("queued", ""), None),
            (job("queued", "no robot has the tag `gpu`"), Some("queued: no robot has the tag `gpu`")),
            (Err(Error::new(ErrorKind::Unavailable, "no leader")), None),
            (job("queued", "no robot has the tag `gpu`"), None),
            (job("queued", "full"), Some("queued: full")),
            (job("running", ""), None),
            (job("queued", "unread"), None),
        ] {
            assert_eq!(queue.new_reason(ready(response)).await.as_deref(), expected);
        }
    }

    #[test]
    fn task_is_named_when_it_changes() {
        let chunk = |task: &str, text: &str| v1::LogChunk {
            task: task.to_owned(),
            stream: "stdout".to_owned(),
            node: "n".to_owned(),
            text: text.to_owned(),
            ..v1::LogChunk::default()
        };
        let mut printer = Printer { format: Format::Table, last: None };
        let chunks = [chunk("/a", "1"), chunk("/a", "2"), chunk("/b", "3\u{1b}[2J\n"), chunk("/a", "4\n")];
        let text: String = chunks.iter().map(|chunk| printer.text(chunk)).collect();
        assert_eq!(text, "==> /a stdout on n\n12\n==> /b stdout on n\n3 [2J\n==> /a stdout on n\n4\n");
    }
}
