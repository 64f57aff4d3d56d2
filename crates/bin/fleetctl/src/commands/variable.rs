//! `variable`: the plain settings that the jobs of a namespace read.

use clap::{Args, Subcommand};
use fleet_operations::state::variables::{self, NewValue, Selection, Which};

use super::confirm;
use crate::error::Failure;
use crate::input::read_flag;
use crate::render;
use crate::session::Session;

/// Commands of `variable`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List variables with their values
    List {
        #[command(flatten)]
        selection: Selection,
        /// Site to list [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
    },
    /// Print the value of a variable
    Get(Name),
    /// Create or change a variable; it is not encrypted
    Set {
        #[command(flatten)]
        variable: Name,
        /// The value, a text
        #[arg(allow_negative_numbers = true)]
        value: String,
        /// Read the value as JSON, such as 7 or [1,2]; @FILE reads a file
        #[arg(long)]
        json: bool,
    },
    /// Delete a variable; jobs that read it afterwards fail
    Delete {
        #[command(flatten)]
        variable: Name,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

/// Selects a variable.
#[derive(Args, Debug)]
pub(crate) struct Name {
    /// Namespace whose jobs read the variable
    namespace: String,
    /// Name of the variable
    name: String,
    /// Site of the variable [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

impl Name {
    fn which(&self) -> Which {
        Which { namespace: self.namespace.clone(), name: self.name.clone() }
    }
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::List { selection, site } => {
            let found = session.run(variables::LIST, site.as_deref(), selection).await?;
            let rows =
                found.variables.iter().map(|one| vec![one.namespace.clone(), one.name.clone(), one.value.to_string()]);
            render::data(session.format, &found, || render::table(&["NAMESPACE", "NAME", "VALUE"], rows))?;
        }
        Command::Get(variable) => {
            let found = session.run(variables::GET, variable.site.as_deref(), variable.which()).await?;
            render::data(session.format, &found, || found.text())?;
        }
        Command::Set { variable, value, json } => {
            let value = if json { read_flag("json", "", &value)? } else { value.into() };
            let stored = session
                .run(variables::SET, variable.site.as_deref(), NewValue { which: variable.which(), value })
                .await?;
            render::data(session.format, &stored, String::new)?;
            render::say(&format!("Stored the variable {}/{}.", stored.namespace, stored.name));
        }
        Command::Delete { variable, yes } => {
            confirm(yes, &format!("Delete the variable {}?", render::one_line(&variable.name)))?;
            let deleted = session.run(variables::DELETE, variable.site.as_deref(), variable.which()).await?;
            render::data(session.format, &deleted, String::new)?;
            render::say(&format!("Deleted the variable {}/{}.", deleted.namespace, deleted.name));
        }
    }
    Ok(())
}
