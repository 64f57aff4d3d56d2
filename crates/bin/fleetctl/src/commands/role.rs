//! `role`: shows the roles for API keys and users, and creates further ones.

use clap::Subcommand;
use fleet_operations::views::{DeletedRole, Role, Roles};
use fleet_protocol::pb::v1;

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
    Delete {
        /// Name of the role
        name: String,
    },
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    let client = session.client();
    match command {
        Command::List => {
            let response = session.call(client.list_roles(v1::ListRolesRequest {})).await?;
            render::data(session.format, &Roles::from(&response), || {
                let rows =
                    response.roles.iter().map(|role| vec![role.name.clone(), role.actions.join(" ") + limit(role)]);
                render::wrapped(&["ROLE", "ACTIONS"], rows)
            })?;
        }
        Command::Create { name, actions, deployed_only } => {
            let role = session.call(client.put_role(v1::PutRoleRequest { name, actions, deployed_only })).await?;
            render::data(session.format, &Role::from(&role), String::new)?;
            render::say(&format!("Role {} includes {}{}.", role.name, role.actions.join(", "), limit(&role)));
        }
        Command::Delete { name } => {
            let request = v1::DeleteRoleRequest { name };
            session.call(client.delete_role(request.clone())).await?;
            render::data(session.format, &DeletedRole::from(&request), String::new)?;
            render::say(&format!("Deleted role {}.", request.name));
        }
    }
    Ok(())
}

fn limit(role: &v1::Role) -> &'static str {
    if role.deployed_only { " (only deployed workflows)" } else { "" }
}
