//! `user`: manages people who sign in with a password.

use clap::Subcommand;
use fleet_operations::views::{ChangedUser, Users};
use fleet_protocol::pb::v1;

use super::scope::{self, ScopeFlags};
use crate::error::Failure;
use crate::render;
use crate::session::Session;

/// Commands of `user`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a user and print the password; it cannot be shown again
    Create {
        /// Name of the user
        name: String,
        /// Role of the user, from `role list`
        #[arg(long)]
        role: String,
        #[command(flatten)]
        scope: ScopeFlags,
    },
    /// List the users of the site
    List,
    /// Change the role of a user, or replace the scope
    Set {
        /// Name of the user
        name: String,
        /// Role of the user, from `role list`
        #[arg(long, required_unless_present_any = ["scope", "no_scope"])]
        role: Option<String>,
        #[command(flatten)]
        scope: ScopeFlags,
        /// Let the role apply to everything
        #[arg(long, conflicts_with = "scope")]
        no_scope: bool,
    },
    /// Set a new password, print it, and end all sessions of the user
    Reset {
        /// Name of the user
        name: String,
    },
    /// End all sessions of a user, who can then not sign in
    Disable {
        /// Name of the user
        name: String,
    },
    /// Let a disabled user sign in again
    Enable {
        /// Name of the user
        name: String,
    },
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    let client = session.client();
    let change = |name, role, disabled| v1::PutUserRequest { name, role, disabled, ..v1::PutUserRequest::default() };
    let request = match command {
        Command::List => {
            let response = session.call(client.list_users(v1::ListUsersRequest {})).await?;
            render::data(session.format, &Users::from(&response), || {
                let rows = response.users.iter().map(|user| {
                    let (name, role, state) = (user.name.clone(), user.role.clone(), state(user).to_owned());
                    vec![name, role, state, render::minute(user.created_ms), scope::words(user.scope.as_ref())]
                });
                render::table(&["USER", "ROLE", "STATE", "CREATED UTC", "SCOPE"], rows)
            })?;
            return Ok(());
        }
        Command::Create { name, role, scope } => {
            v1::PutUserRequest { scope: scope.given(), create: true, ..change(name, Some(role), None) }
        }
        Command::Set { name, role, scope, no_scope } => v1::PutUserRequest {
            scope: scope.given().or(no_scope.then(v1::Scope::default)),
            ..change(name, role, None)
        },
        Command::Reset { name } => v1::PutUserRequest { reset: true, ..change(name, None, None) },
        Command::Disable { name } => change(name, None, Some(true)),
        Command::Enable { name } => change(name, None, Some(false)),
    };
    let changed = session.call(client.put_user(request)).await?;
    render::data(session.format, &ChangedUser::from(&changed), || changed.password.clone())?;
    let user = changed.user.unwrap_or_default();
    let scope = scope::words(user.scope.as_ref());
    render::say(&format!("User {} has the role {} (scope: {scope}) and is {}.", user.name, user.role, state(&user)));
    Ok(())
}

fn state(user: &v1::User) -> &'static str {
    if user.disabled { "disabled" } else { "active" }
}
