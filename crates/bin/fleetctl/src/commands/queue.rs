//! `queue`: creates, changes and shows queues, and adds jobs to them.

mod add;
mod batches;
mod rules;

use clap::{Args, Subcommand};
use fleet_core::Error;
use fleet_operations::jobs::views::Job;
use fleet_operations::queues::views::Queue;
use fleet_operations::queues::{self, Change, Clearable, New, Rules};
use fleet_operations::words;
use fleet_operations::{Nothing, Operation};

use self::rules::RuleFlags;
use crate::commands::confirm;
use crate::error::{Failure, invalid};
use crate::render;
use crate::session::Session;
use crate::table::Column;

/// Columns of the list.
const COLUMNS: [Column; 8] = [
    Column::name("QUEUE"),
    Column::whole("STATE"),
    Column::whole("QUEUED"),
    Column::whole("RUNNING"),
    Column::whole("WAITING").hidden(2),
    Column::whole("DEAD"),
    Column::whole("OLDEST UTC").hidden(1),
    Column::name("WORKFLOW").hidden(3),
];

/// Selects a queue and its site.
#[derive(Args, Debug)]
pub(crate) struct Target {
    #[command(flatten)]
    which: queues::Which,
    /// Site of the queue [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

/// Commands of `queue`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a queue; its failed jobs run again up to 3 times, unless flags say otherwise
    Create {
        /// The queue
        #[command(flatten)]
        target: Target,
        /// Its rules
        #[command(flatten)]
        rules: Box<RuleFlags>,
    },
    /// List the queues of a site with the number of their jobs
    List {
        /// Site to list [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
    },
    /// Show the rules of a queue and the number of its jobs in each state
    Get(Target),
    /// Change rules of a queue; all others stay as they are
    ///
    /// Limits, rate and aging apply at once. Retries, priority, key and time limits apply to jobs that are added later.
    Set {
        /// The queue
        #[command(flatten)]
        target: Target,
        /// The new rules
        #[command(flatten)]
        rules: Box<RuleFlags>,
        /// Remove a rule; can be repeated
        #[arg(long, value_name = "RULE", value_parser = Clearable::ALL.map(|(_, flag, _)| flag))]
        clear: Vec<String>,
    },
    /// Stop starting jobs of a queue; running jobs continue
    Pause(Target),
    /// Start jobs of a paused queue again
    Resume(Target),
    /// Delete a queue without unfinished jobs; the default queue only loses its rules
    Delete {
        /// The queue
        #[command(flatten)]
        target: Target,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Add jobs to a queue: one for each item of the data
    Add(Box<add::AddFlags>),
    /// List the files that were added to a queue, with the number of their rows in each state
    Batches(batches::ListFlags),
    /// List the rows of a file that was added to a queue, with their results and errors
    Rows(batches::RowsFlags),
    /// Download the failed rows of a file that was added to a queue, or all its rows; the result can be added again
    Download(batches::DownloadFlags),
}

impl Target {
    async fn run<Output: 'static>(
        self,
        session: &Session,
        operation: Operation<queues::Which, Output>,
    ) -> Result<Output, Error> {
        session.run(operation, self.site.as_deref(), self.which).await
    }
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    let queue = match command {
        Command::Create { target, rules } => {
            let new = New { name: target.which.queue, rules: rules.rules() };
            session.run(queues::CREATE, target.site.as_deref(), new).await?
        }
        Command::List { site } => {
            let all = session.run(queues::LIST, site.as_deref(), Nothing {}).await?;
            label_counts(&all.queues);
            return Ok(render::data(session.format, &all, || render::columns(&COLUMNS, all.queues.iter().map(row)))?);
        }
        Command::Get(target) => target.run(session, queues::GET).await?,
        Command::Set { target, rules, clear } => {
            let cleared = Clearable::ALL.into_iter().filter(|(_, flag, _)| clear.iter().any(|given| given == flag));
            let change = Change {
                queue: target.which.queue,
                rules: rules.rules(),
                clear: cleared.map(|(rule, ..)| rule).collect(),
            };
            if change.clear.is_empty() && change.rules == Rules::default() {
                let next_step = "Run `fleetctl queue set --help` for the rules of a queue.";
                return Err(invalid("no change given").with_next_step(next_step).into());
            }
            session.run(queues::SET, target.site.as_deref(), change).await?
        }
        Command::Pause(target) => target.run(session, queues::PAUSE).await?,
        Command::Resume(target) => target.run(session, queues::RESUME).await?,
        Command::Delete { target, yes } => {
            confirm(yes, &format!("Delete queue {}?", target.which.queue))?;
            let deleted = target.run(session, queues::DELETE).await?;
            render::data(session.format, &deleted, String::new)?;
            render::say(&format!("Deleted queue {}. Its ended jobs are still listed.", deleted.queue));
            return Ok(());
        }
        Command::Add(flags) => return add::run(session, *flags).await,
        Command::Batches(flags) => return batches::list(session, flags).await,
        Command::Rows(flags) => return batches::rows(session, flags).await,
        Command::Download(flags) => return batches::download(session, flags).await,
    };
    label_counts(std::slice::from_ref(&queue));
    for note in &queue.notes {
        render::say(&format!("Note: {note}."));
    }
    Ok(render::data(session.format, &queue, || details(&queue))?)
}

/// Tells a team which figures of the `shown` queues are not its own.
fn label_counts(shown: &[Queue]) {
    for note in shown.iter().filter_map(Queue::counts_note) {
        render::say(&note);
    }
}

/// The reference of `job` for a table. An item without one has its first value and its line in parentheses.
pub(crate) fn item_name(job: &Job) -> String {
    let place = job.row.as_ref().map(|row| format!("{}:{}", row.file, row.line));
    let parts: Vec<String> = job.first_fields.first().cloned().into_iter().chain(place).collect();
    job.reference.clone().or_else(|| (!parts.is_empty()).then(|| format!("({})", parts.join(", ")))).unwrap_or_default()
}

/// The number of jobs of `queue` in `states`.
fn count(queue: &Queue, states: &[&str]) -> u64 {
    states.iter().filter_map(|state| queue.jobs.get(*state)).sum()
}

fn row(queue: &Queue) -> Vec<String> {
    vec![
        queue.name.clone(),
        if queue.paused { "paused" } else { "active" }.to_owned(),
        count(queue, &["queued"]).to_string(),
        count(queue, &["assigned", "running", "stopping"]).to_string(),
        count(queue, &["waiting", "suspended"]).to_string(),
        count(queue, &["dead_lettered"]).to_string(),
        render::minute(queue.oldest_at.as_deref()),
        queue.rules.workflow.clone().unwrap_or_default(),
    ]
}

fn details(queue: &Queue) -> String {
    let state = if queue.paused {
        format!("paused: its queued jobs start after `fleetctl queue resume {}`", queue.name)
    } else {
        "active".to_owned()
    };
    let mut rows = vec![("queue", queue.name.clone()), ("site", queue.site.clone()), ("state", state)];
    rows.extend(rules::rows(&queue.rules));
    let states = queue.jobs.iter().filter(|(_, count)| **count > 0);
    let jobs: Vec<String> = states.map(|(state, count)| format!("{count} {}", words::state(state))).collect();
    rows.push(("jobs", if jobs.is_empty() { "none".to_owned() } else { jobs.join(", ") }));
    rows.extend(queue.oldest_at.clone().map(|time| ("oldest queued job", time)));
    if count(queue, &["dead_lettered"]) > 0 {
        // The number above includes those that were retried or resolved.
        rows.push(("open dead letters", format!("see `fleetctl deadletter list --queue {}`", queue.name)));
    }
    render::list(&rows)
}

#[cfg(test)]
mod tests {
    use fleet_protocol::pb::v1;

    use super::*;
    use crate::table::{Long, format};

    fn queue() -> Queue {
        let jobs = [("queued", 7), ("running", 2), ("assigned", 1), ("dead_lettered", 3), ("failed", 0)];
        Queue::from(&v1::Queue {
            name: "orders".to_owned(),
            site: "plant-07".to_owned(),
            rules: Some(v1::QueueRules {
                workflow: Some("shop/import".to_owned()),
                retries: Some(0),
                ..v1::QueueRules::default()
            }),
            jobs: jobs.into_iter().map(|(state, count)| (state.to_owned(), count)).collect(),
            oldest_ms: 1_797_773_618_250,
            ..v1::Queue::default()
        })
    }

    #[test]
    fn list_fits_a_terminal() {
        let text = format(&COLUMNS, vec![row(&queue())], Long::Cut, Some(80));
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
        let cells: Vec<&str> = text.lines().nth(1).unwrap_or_default().split_whitespace().collect();
        assert_eq!(cells[..4], ["orders", "active", "7", "3"], "{text}");
    }

    #[test]
    fn details_show_rules_jobs_and_the_reason_for_waiting() {
        let text = details(&Queue { paused: true, ..queue() });
        let lines: Vec<&str> = text.lines().collect();
        assert!(lines[2].ends_with("paused: its queued jobs start after `fleetctl queue resume orders`"), "{text}");
        assert!(text.contains("1 assigned, 3 dead letter, 7 queued, 2 running"), "{text}");
        assert!(text.contains("oldest queued job  2026-12-20T13:33:38.250Z"), "{text}");
    }
}
