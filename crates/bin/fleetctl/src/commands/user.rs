//! `user`: manages people who sign in with a password.

use clap::Subcommand;
use fleet_core::Error;
use fleet_operations::Nothing;
use fleet_operations::accounts::users::{self, Change, New, NewPassword, Who};
use fleet_operations::accounts::views::User;
use fleet_protocol::scope::Scope;

use super::scope::ScopeFlags;
use super::secret::value::{is_typed, read_hidden};
use crate::error::{Failure, invalid};
use crate::input::STDIN;
use crate::render;
use crate::session::Session;

/// Commands of `user`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a user and print the password; it cannot be shown again
    Create {
        /// Name or email address of the user
        name: String,
        /// Role of the user, from `role list`
        #[arg(long)]
        role: String,
        #[command(flatten)]
        scope: ScopeFlags,
    },
    /// List the users of the site
    List,
    /// Change the role of a user, replace the scope, or move the user to the OpenID provider
    Set {
        /// Name of the user
        name: String,
        /// Role of the user, from `role list`
        #[arg(long, required_unless_present_any = ["scope", "no_scope", "use_provider"])]
        role: Option<String>,
        #[command(flatten)]
        scope: ScopeFlags,
        /// Let the role apply to everything
        #[arg(long, conflicts_with = "scope")]
        no_scope: bool,
        /// Remove the password and end all sessions; the user then signs in at the provider, and gets the role from it
        #[arg(long, conflicts_with_all = ["role", "scope", "no_scope"])]
        use_provider: bool,
    },
    /// Set a new password, print it, and end all sessions of the user
    Reset(Who),
    /// Replace your own password; asks for the current and the new one, or reads them as two lines of standard input
    Password {
        /// Your name as a user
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
    let set = |change| session.run(users::SET, None, change);
    let changed = match command {
        Command::List => {
            let found = session.run(users::LIST, None, Nothing {}).await?;
            let rows = found.users.iter().map(|user| {
                let (name, role, state) = (user.name.clone(), user.role.clone(), user.state().to_owned());
                vec![name, role, state, render::minute(user.created_at.as_deref()), user.scope.to_string()]
            });
            let table = || render::table(&["USER", "ROLE", "STATE", "CREATED UTC", "SCOPE"], rows);
            return Ok(render::data(session.format, &found, table)?);
        }
        Command::Password { name } => {
            let changed = session.run(users::PASSWORD, None, read_passwords(name)?).await?;
            let sentence = || "The password is replaced, and all sessions of the user have ended.".to_owned();
            return Ok(render::data(session.format, &changed, sentence)?);
        }
        Command::Create { name, role, scope } => {
            session.run(users::CREATE, None, New { name, role, scope: scope.given() }).await?
        }
        Command::Set { name, role, scope, no_scope, use_provider } => {
            let scope = scope.given().or(no_scope.then(Scope::default));
            set(Change { user: name, role, disabled: None, scope, use_provider }).await?
        }
        Command::Reset(who) => session.run(users::RESET, None, who).await?,
        Command::Disable { name } => set(Change { user: name, disabled: Some(true), ..Change::default() }).await?,
        Command::Enable { name } => set(Change { user: name, disabled: Some(false), ..Change::default() }).await?,
    };
    render::data(session.format, &changed, || changed.password.clone().unwrap_or_default())?;
    let User { name, role, scope, .. } = &changed.user;
    render::say(&format!("User {name} has the role {role} (scope: {scope}) and is {}.", changed.user.state()));
    if changed.user.uses_provider {
        render::say("The user signs in at the OpenID provider, which sets the role and the scope each time.");
    }
    Ok(())
}

fn read_passwords(name: String) -> Result<NewPassword, Error> {
    let (username, first) = (Some(name), read_hidden(STDIN, "Current password")?);
    if is_typed(STDIN) {
        let (new_password, repeated) = (read_hidden(STDIN, "New password")?, read_hidden(STDIN, "New password again")?);
        return Ok(NewPassword { username, password: first, new_password, repeated: Some(repeated) });
    }
    let [password, new] = first.lines().collect::<Vec<_>>()[..] else {
        return Err(invalid("standard input must have two lines: the current password and the new one"));
    };
    Ok(NewPassword { username, password: password.to_owned(), new_password: new.to_owned(), repeated: None })
}
