//! `approval`: lists, shows and decides approvals.

mod form;
mod terminal;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use fleet_core::Error;
use fleet_operations::approvals::views::{Approval, DecidedApproval};
use fleet_operations::approvals::{self, Grant, Page, Which};
use fleet_operations::input::Text;
use fleet_workflow::machine::effect::approval::shown_lines;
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

/// Commands of `approval`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List open approvals, oldest first
    List {
        /// Only approvals of this job, also those that were decided: its id, or a unique prefix [default: all jobs]
        #[arg(long, value_parser = NonEmptyStringValueParser::new())]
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
        #[command(flatten)]
        which: Which,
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

impl Decision {
    fn input(&self) -> approvals::Decision {
        let (approval, note) = (self.approval.clone(), self.note.clone().unwrap_or_default());
        approvals::Decision { approval, note, is_override: self.is_override }
    }
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::List { job, limit, page, at } => {
            let page = Page { job: Text(job.unwrap_or_default()), limit, page: page.unwrap_or_default() };
            let found = session.run(approvals::LIST, at.site.as_deref(), page).await?;
            render::data(session.format, &found, || render::columns(&COLUMNS, found.approvals.iter().map(row)))?;
            render::say_next(session.format, "approvals", found.next.as_deref().unwrap_or_default());
            Ok(())
        }
        Command::Get { which, at } => {
            let approval = session.run(approvals::GET, at.site.as_deref(), which).await?;
            Ok(render::data(session.format, &approval, || details(&approval))?)
        }
        Command::Grant { decision, data } => {
            let data = match data {
                Some(data) => Some(read_input("", Some(&data))?),
                None if is_interactive() => ask_for_data(session, &decision).await?,
                None => None,
            };
            let grant = Grant { decision: decision.input(), data };
            show_decided(session, &session.run(approvals::GRANT, decision.at.site.as_deref(), grant).await?)
        }
        Command::Deny { decision } => {
            show_decided(session, &session.run(approvals::DENY, decision.at.site.as_deref(), decision.input()).await?)
        }
    }
}

fn row(approval: &Approval) -> Vec<String> {
    vec![
        approval.approval_id.clone().unwrap_or_default(),
        approval.title.clone(),
        approvers(approval),
        approval.state.to_string(),
        render::minute(approval.due_at.as_deref()),
        render::minute(approval.opened_at.as_deref()),
        approval.workflow.clone(),
        approval.job_id.clone().unwrap_or_default(),
    ]
}

fn approvers(approval: &Approval) -> String {
    if approval.approvers.is_empty() { "any operator".to_owned() } else { approval.approvers.join(", ") }
}

/// An approval as text, with the fields of its form.
fn details(approval: &Approval) -> String {
    let mut rows = vec![
        ("approval", approval.approval_id.clone().unwrap_or_default()),
        ("title", approval.title.clone()),
        ("description", approval.description.clone().unwrap_or_default()),
        ("data", approval.shown.as_ref().map(shown_lines).unwrap_or_default()),
        ("state", approval.state.to_string()),
        ("approvers", approvers(approval)),
        ("opened", approval.opened_at.clone().unwrap_or_default()),
        ("due", approval.due_at.clone().unwrap_or_default()),
        ("job", approval.job_id.clone().unwrap_or_default()),
        ("workflow", approval.workflow.clone()),
        ("task", approval.task.clone()),
        ("decided by", approval.decided_by.clone().unwrap_or_default()),
        ("decided", approval.decided_at.clone().unwrap_or_default()),
        ("override", if approval.overridden { "yes".to_owned() } else { String::new() }),
        ("note", approval.note.clone().unwrap_or_default()),
    ];
    rows.retain(|(_, value)| !value.is_empty());
    let fields = fields(&approval.form);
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
async fn ask_for_data(session: &Session, decision: &Decision) -> Result<Option<Value>, Error> {
    let which = Which { approval: decision.approval.clone() };
    let approval = session.run(approvals::GET, decision.at.site.as_deref(), which).await?;
    if approval.form.is_null() || approval.decided_at.is_some() {
        return Ok(None);
    }
    render::say(&render::one_line(&approval.title));
    terminal::read_form(&approval.form).map(Some)
}

fn show_decided(session: &Session, decided: &DecidedApproval) -> Result<(), Failure> {
    let Approval { approval_id, state, decided_by, decided_at, .. } = &decided.approval;
    let [id, by, at] = [approval_id, decided_by, decided_at].map(|text| text.as_deref().unwrap_or_default());
    render::data(session.format, decided, || format!("{id} {state}"))?;
    if !decided.changed {
        render::say(&render::one_line(&format!("It was already {state} by {by} at {at}.")));
    }
    Ok(())
}
