//! `role`: shows the roles for API keys and users, and creates further ones.

use clap::Subcommand;
use fleet_operations::Nothing;
use fleet_operations::accounts::users::{self, RoleActions, Which};
use fleet_operations::accounts::views::Role;

use crate::error::Failure;
use crate::render;
use crate::session::Session;

/// Commands of `role`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List the roles with their actions
    List,
    /// Create a role, or change its actions; existing keys keep theirs
    Create {
        /// Name of the role
        name: String,
        /// Action that the role includes, such as `job.submit`, or `job.*` for all actions about jobs; can be repeated
        #[arg(long = "allow", value_name = "ACTION", required = true, value_delimiter = ',')]
        actions: Vec<String>,
        /// Let its holders run only deployed workflows [default: false if the role is new, else no change]
        #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
        deployed_only: Option<bool>,
    },
    /// Delete a role; existing keys keep its actions
    Delete(Which),
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::List => {
            let found = session.run(users::ROLE_LIST, None, Nothing {}).await?;
            let rows = found.roles.iter().map(|role| vec![role.name.clone(), role.actions.join(" ") + limit(role)]);
            render::data(session.format, &found, || render::wrapped(&["ROLE", "ACTIONS"], rows))?;
        }
        Command::Create { name, actions, deployed_only } => {
            let role = session.run(users::ROLE_SET, None, RoleActions { name, actions, deployed_only }).await?;
            render::data(session.format, &role, String::new)?;
            render::say(&format!("Role {} includes {}{}.", role.name, role.actions.join(", "), limit(&role)));
        }
        Command::Delete(which) => {
            let deleted = session.run(users::ROLE_DELETE, None, which).await?;
            render::data(session.format, &deleted, String::new)?;
            render::say(&format!("Deleted role {}.", deleted.name));
        }
    }
    Ok(())
}

fn limit(role: &Role) -> &'static str {
    if role.deployed_only { " (only deployed workflows)" } else { "" }
}
