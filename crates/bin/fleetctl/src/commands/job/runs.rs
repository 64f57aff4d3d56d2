//! `job runs`: each time that a job has reached a task, and the data of one such run.

use clap::Args;
use fleet_operations::jobs::views::runs::{TaskRunData, TaskRuns};
use fleet_operations::{jobs, words};

use super::Which;
use crate::error::Failure;
use crate::render;
use crate::session::Session;

/// Flags of `job runs`.
#[derive(Args, Debug)]
pub(crate) struct Flags {
    #[command(flatten)]
    pub(super) which: Which,
    /// Show the data of this task, named as in the column TASK
    #[arg(long, value_name = "POINTER")]
    task: Option<String>,
    /// Number of the task's run [default: the latest]
    #[arg(long, requires = "task", value_parser = clap::value_parser!(u32).range(1..))]
    run: Option<u32>,
}

pub(super) async fn run(session: &Session, Flags { which, task, run }: Flags) -> Result<(), Failure> {
    let choice = jobs::RunChoice { job: which.job, task: task.unwrap_or_default(), run: run.unwrap_or(0) };
    let has_task = !choice.task.is_empty();
    let runs = session.run(jobs::RUNS, which.site.as_deref(), choice).await?;
    if has_task && runs.selected.is_none() {
        let error = fleet_core::Error::new(
            fleet_core::ErrorKind::NotFound,
            "the job has no such run, or it is beyond the limit",
        );
        return Err(error.with_next_step("Without `--task`, the command lists the runs.").into());
    }
    Ok(render::data(session.format, &runs, || runs.selected.as_ref().map_or_else(|| table(&runs), data))?)
}

fn table(runs: &TaskRuns) -> String {
    let rows = runs.runs.iter().map(|run| {
        let (state, reason) = (words::state(run.current_state()), run.reason.clone().unwrap_or_default());
        vec![run.task.clone(), run.number.to_string(), run.iteration(), state, reason]
    });
    let more = if runs.partial { "\nThe job has further runs." } else { "" };
    render::table(&["TASK", "RUN", "ITERATION", "STATE", "REASON"], rows) + more
}

fn data(data: &TaskRunData) -> String {
    let values = [
        ("input", &data.input),
        ("variables", &data.variables),
        ("request", &data.request),
        ("output", &data.output),
        ("error", &data.error),
    ];
    let given = values.into_iter().filter(|(_, value)| !value.is_null());
    let rows: Vec<_> = given.map(|(name, value)| (name, value.to_string())).collect();
    render::list(&rows) + if data.partial { "\nValues above 256 KiB are left out." } else { "" }
}
