//! `node verify`: checks that a node can work, optionally with a test job.

use std::time::Duration;

use clap::Args;
use fleet_core::{Error, ErrorKind};
use fleet_operations::checks::views::CheckResult;
use fleet_operations::input::Text;
use fleet_operations::maintenance::views::Finding;
use fleet_operations::members::nodes;
use fleet_operations::members::nodes::views::{Node, NodeState};
use fleet_operations::submission::{self, Source, Submission};

use super::Target;
use crate::commands::follow::{Shown, completed, follow};
use crate::error::Failure;
use crate::input::parse_duration;
use crate::render;
use crate::session::Session;

/// The test job. Its namespace lets it start during a pause.
const TEST_WORKFLOW: &str = "\
document: {dsl: '1.0.0', namespace: fleet, name: verify-node, version: '1.0.0'}
do:
  - test: {set: {verified: true}}
";
/// Time for the test job, which may have to wait for a slot.
const TEST_TIMEOUT: Duration = Duration::from_secs(60);
/// The highest priority.
const TEST_PRIORITY: u32 = fleet_core::limits::PRIORITY_MAX as u32;

/// Flags of `node verify`.
#[derive(Args, Debug)]
pub(crate) struct Flags {
    #[command(flatten)]
    target: Target,
    /// Repeat failed checks for this time, such as 2m
    #[arg(long, value_parser = parse_duration, value_name = "DURATION", default_value = "0s")]
    timeout: Duration,
    /// Also run a test job on the node, which must not be drained
    #[arg(long)]
    test_job: bool,
}

pub(super) async fn run(session: &Session, flags: &Flags) -> Result<(), Failure> {
    let mut verified = flags.target.verify(session, flags.timeout).await?;
    if flags.test_job {
        let detail = format!("job {} has completed", test_job(session, &flags.target).await?);
        verified.checks.push(Finding { name: "test job".to_owned(), result: CheckResult::Ok, detail });
    }
    let rows =
        verified.checks.iter().map(|check| vec![check.result.to_string(), check.name.clone(), check.detail.clone()]);
    Ok(render::data(session.format, &verified, || render::wrapped(&["RESULT", "CHECK", "FINDING"], rows))?)
}

/// Runs a job on the node. Returns the job's id.
async fn test_job(session: &Session, target: &Target) -> Result<String, Failure> {
    let Node { name, state, .. } = target.run(session, nodes::GET, target.which()).await?;
    if matches!(state, NodeState::Draining | NodeState::Isolated) {
        let error = Error::new(ErrorKind::FailedPrecondition, format!("cannot run a test job: node {name} is {state}"));
        return Err(error.with_next_step(format!("Run `fleetctl node resume {name}` first.")).into());
    }
    let submission = Submission {
        source: Source { file: Some(TEST_WORKFLOW.to_owned()), ..Source::default() },
        site: Text(target.site.clone().unwrap_or_default()),
        tags: vec![format!("node:{name}")],
        priority: Some(TEST_PRIORITY),
        ..Submission::default()
    };
    let job = session.run(submission::SUBMIT, None, submission).await?.job_id;
    let client = session.patient_client();
    let ended = follow(session, &client, &job, Shown { changes: false, tasks: false }, Some(TEST_TIMEOUT)).await?;
    completed(&client, &ended)?;
    Ok(job)
}
