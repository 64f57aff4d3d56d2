//! `submit`: runs a workflow on the fleet, and optionally waits for its end.

use fleet_core::JobId;
use fleet_operations::jobs::views::SubmittedJob;
use fleet_operations::submission;
use fleet_protocol::pb::v1;

use crate::cli::SubmitFlags;
use crate::commands::follow::{Shown, follow};
use crate::commands::job::choices;
use crate::commands::workflow::file_or_name;
use crate::error::{Failure, invalid};
use crate::input::read_input;
use crate::session::Session;
use crate::{interruption, render};

pub(crate) async fn run(session: &Session, flags: SubmitFlags) -> Result<(), Failure> {
    let waits = flags.wait || flags.watch;
    if flags.timeout.is_some() && !waits {
        return Err(invalid("`--timeout` requires `--wait` or `--watch`").into());
    }
    let source = file_or_name(session, &flags.file).await?;
    let input = read_input(&flags.file, flags.input.as_deref())?;
    let request = v1::SubmitRequest {
        job_id: JobId::generate().as_bytes().to_vec(),
        input: input.to_string().into_bytes(),
        site: flags.site.unwrap_or_default(),
        tags: flags.tags,
        priority: flags.priority,
        idempotency_key: flags.idempotency_key.unwrap_or_default(),
        queue: flags.queue.unwrap_or_default(),
        reference: flags.reference.unwrap_or_default(),
        not_before_ms: flags.not_before.unwrap_or_default(),
        deadline_ms: flags.deadline.unwrap_or_default(),
        // The id is printed before the wait, which has no time limit.
        wait_ms: 0,
        ..v1::SubmitRequest::default()
    };

    let client = session.patient_client();
    interruption::advise("The job may exist. Check `fleetctl job list` before you submit it again.".to_owned())?;
    let response = session.call(Box::pin(submission::send(&session.calls_at(None, true)?, source, request))).await?;
    let job_id = fleet_protocol::text::job_id(&response.job_id).unwrap_or_default();
    interruption::advise(format!("Job {job_id} continues. Run `fleetctl job watch {job_id}` to follow it."))?;
    if response.existing {
        render::say(&format!("No job was added: job {job_id} has this reference."));
    }
    for warning in &response.warnings {
        render::say(&render::one_line(&format!("Warning: {warning}.")));
    }
    if !waits {
        return Ok(render::data(session.format, &SubmittedJob::from(&response), || job_id.clone())?);
    }
    render::say(&format!("job {job_id}"));
    let shown = Shown { changes: flags.watch, tasks: flags.verbose };
    let job = follow(session, &client, &job_id, shown, flags.timeout).await?;
    Box::pin(choices::completed(session, &client, &job)).await?;
    // With `--watch`, the last change in JSON or YAML contains the output.
    if flags.wait || session.format == render::Format::Table {
        render::output(session.format, &job.output)?;
    }
    Ok(())
}
