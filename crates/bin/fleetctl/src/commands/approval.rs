//! `approval`: lists, shows and decides approvals.

mod form;
mod terminal;

use clap::{Args, Subcommand};
use fleet_core::Error;
use fleet_operations::views::{self, Approvals, DecidedApproval};
use fleet_protocol::FleetClient;
use fleet_protocol::pb::v1;
use serde_json::Value;

use self::form::fields;
pub(crate) use self::terminal::decide;
use super::is_interactive;
use crate::error::Failure;
use crate::input::read_input;
use crate::render;
use crate::session::Session;
use crate::table::Column;

/// Columns of the list.
const COLUMNS: [Column; 8] = [
    Column::whole("APPROVAL"),
    Column::text("TITLE"),
    Column::name("APPROVERS"),
    Column::whole("STATE").hidden(3),
    Column::whole("DUE UTC").hidden(1),
    Column::whole("SINCE UTC").hidden(4),
    Column::name("WORKFLOW").hidden(2),
    Column::whole("JOB").hidden(5),
];

/// Selects a site.
#[derive(Args, Debug)]
pub(crate) struct At {
    /// Site of the approvals [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

impl At {
    fn client(&self, session: &Session) -> Result<FleetClient, Error> {
        session.client_at(self.site.as_deref())
    }
}

/// Commands of `approval`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List open approvals, oldest first
    List {
        /// Only approvals of this job, also those that were decided: its id, or a unique prefix [default: all jobs]
        #[arg(long)]
        job: Option<String>,
        /// Maximum number of approvals, 1 to 1000
        #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1000))]
        limit: u32,
        /// Page to show, as printed below the previous page [default: the first page]
        #[arg(long, value_name = "NEXT")]
        page: Option<String>,
        #[command(flatten)]
        at: At,
    },
    /// Show an approval with its form and its decision
    Get {
        /// Id of the approval or of the job that waits for it, or a unique prefix
        approval: String,
        #[command(flatten)]
        at: At,
    },
    /// Grant an approval: the job continues
    ///
    /// At a terminal, the command asks for the fields of the form if `--data` is missing.
    Grant {
        #[command(flatten)]
        decision: Decision,
        /// Data of the form: JSON, `@FILE`, or `-` for standard input [default: {}]
        #[arg(long, value_name = "JSON|@FILE|-")]
        data: Option<String>,
    },
    /// Deny an approval: its task fails with status 403
    Deny {
        #[command(flatten)]
        decision: Decision,
    },
}

/// A decision about an approval.
#[derive(Args, Debug)]
pub(crate) struct Decision {
    /// Id of the approval or of the job that waits for it, or a unique prefix
    approval: String,
    /// Note or reason, kept with the decision [default: none]
    #[arg(long)]
    note: Option<String>,
    /// Emergency override: decide in place of the approvers. The decision is marked
    #[arg(long = "override")]
    is_override: bool,
    #[command(flatten)]
    at: At,
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::List { job, limit, page, at } => {
            let (decided, job, page) = (job.is_some(), job.unwrap_or_default(), page.unwrap_or_default());
            let request = v1::ListApprovalsRequest { approval: String::new(), job, decided, page, limit };
            list(session, &at.client(session)?, request).await
        }
        Command::Get { approval, at } => {
            let approval = find(session, &at.client(session)?, &approval).await?;
            Ok(render::data(session.format, &views::Approval::from(&approval), || details(&approval))?)
        }
        Command::Grant { decision, data } => {
            let client = decision.at.client(session)?;
            let data = match data {
                Some(data) => Some(read_input("", Some(&data))?),
                None if is_interactive() => ask_for_data(session, &client, &decision.approval).await?,
                None => None,
            };
            let data = data.map(|data| data.to_string().into_bytes()).unwrap_or_default();
            send(session, &client, decision, v1::ApprovalAction::Grant, data).await
        }
        Command::Deny { decision } => {
            let client = decision.at.client(session)?;
            send(session, &client, decision, v1::ApprovalAction::Deny, Vec::new()).await
        }
    }
}

async fn list(session: &Session, client: &FleetClient, request: v1::ListApprovalsRequest) -> Result<(), Failure> {
    let response = session.call(client.list_approvals(request)).await?;
    render::data(session.format, &Approvals::from(&response), || {
        render::columns(&COLUMNS, response.approvals.iter().map(row))
    })?;
    render::say_next(session.format, "approvals", &response.next);
    Ok(())
}

fn row(approval: &v1::Approval) -> Vec<String> {
    vec![
        views::job_id(&approval.approval_id).unwrap_or_default(),
        approval.title.clone(),
        approvers(approval),
        approval.state.clone(),
        render::minute(approval.due_ms),
        render::minute(approval.opened_ms),
        approval.workflow.clone(),
        views::job_id(&approval.job_id).unwrap_or_default(),
    ]
}

fn approvers(approval: &v1::Approval) -> String {
    if approval.by.is_empty() { "any operator".to_owned() } else { approval.by.join(", ") }
}

async fn find(session: &Session, client: &FleetClient, approval: &str) -> Result<v1::Approval, Error> {
    let request = v1::ListApprovalsRequest { approval: approval.to_owned(), ..v1::ListApprovalsRequest::default() };
    let response = session.call(client.list_approvals(request)).await?;
    let missing = || crate::error::invalid(format!("the node returned no approval for `{approval}`"));
    response.approvals.into_iter().next().ok_or_else(missing)
}

/// An approval as text, with the fields of its form.
fn details(approval: &v1::Approval) -> String {
    let mut rows = vec![
        ("approval", views::job_id(&approval.approval_id).unwrap_or_default()),
        ("title", approval.title.clone()),
        ("description", approval.description.clone()),
        ("state", approval.state.clone()),
        ("approvers", approvers(approval)),
        ("opened", views::time(approval.opened_ms).unwrap_or_default()),
        ("due", views::time(approval.due_ms).unwrap_or_default()),
        ("job", views::job_id(&approval.job_id).unwrap_or_default()),
        ("workflow", approval.workflow.clone()),
        ("task", approval.task.clone()),
        ("decided by", approval.decided_by.clone()),
        ("decided", views::time(approval.decided_ms).unwrap_or_default()),
        ("override", if approval.overridden { "yes".to_owned() } else { String::new() }),
        ("note", approval.note.clone()),
    ];
    rows.retain(|(_, value)| !value.is_empty());
    let fields = fields(&views::document(&approval.form));
    let mut text = render::list(&rows);
    if !fields.is_empty() {
        let rows = fields.into_iter().map(|field| {
            let is_required = if field.is_required { "yes" } else { "no" };
            vec![field.name, field.kind, is_required.to_owned(), field.title]
        });
        text.push_str(&format!("\n\n{}", render::table(&["FIELD", "TYPE", "REQUIRED", "TITLE"], rows)));
    }
    text
}

/// The data of the approval's form, typed at this terminal. `None` if there is no form, or if it was decided already.
async fn ask_for_data(session: &Session, client: &FleetClient, approval: &str) -> Result<Option<Value>, Error> {
    let approval = find(session, client, approval).await?;
    if approval.form.is_empty() || approval.decided_ms > 0 {
        return Ok(None);
    }
    render::say(&render::one_line(&approval.title));
    terminal::read_form(&views::document(&approval.form)).map(Some)
}

async fn send(
    session: &Session,
    client: &FleetClient,
    decision: Decision,
    action: v1::ApprovalAction,
    data: Vec<u8>,
) -> Result<(), Failure> {
    let Decision { approval, note, is_override, .. } = decision;
    let request = v1::DecideApprovalRequest {
        approval,
        action: action.into(),
        data,
        note: note.unwrap_or_default(),
        r#override: is_override,
    };
    let response = session.call(client.decide_approval(request)).await?;
    let approval = response.approval.clone().unwrap_or_default();
    render::data(session.format, &DecidedApproval::from(&response), || {
        format!("{} {}", views::job_id(&approval.approval_id).unwrap_or_default(), approval.state)
    })?;
    if !response.changed {
        let at = views::time(approval.decided_ms).unwrap_or_default();
        render::say(&render::one_line(&format!(
            "It was already {} by {} at {at}.",
            approval.state, approval.decided_by
        )));
    }
    Ok(())
}
