//! Users, their sessions, and roles.

use clap::Args;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::scope::Scope;
use schemars::JsonSchema;
use serde::Deserialize;

use super::views::{Caller, ChangedPassword, ChangedUser, DeletedRole, Role, Roles, Session, Users};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// Sign in with a password; the token is used like an API key for a day
    LOGIN: Credentials => Session = "login", FleetLogIn, Post "/auth/login", log_in, without_command;
    /// End all sessions of the calling user
    LOGOUT: Nothing => Caller = "logout", FleetLogOut, Post "/auth/logout", log_out, without_command;
    /// Replace your own password; it needs the current one, and ends your sessions
    PASSWORD: NewPassword => ChangedPassword = "user password", FleetChangePassword, Post "/auth/password", change_password;
    /// Show the name, role and scope of the caller
    WHOAMI: Nothing => Caller = "whoami", FleetGetCaller, Get "/auth/me", caller;
    /// List the users of the site
    LIST: Nothing => Users = "user list", FleetListUsers, Get "/users", list;
    /// Create a user; the password is shown only in this response
    CREATE: New => ChangedUser = "user create", FleetPutUser, Post "/users", create;
    /// Change the role of a user, or disable the user
    SET: Change => ChangedUser = "user set", FleetPutUser, Patch "/users/{user}", set;
    /// Set a new password and end the sessions of a user
    RESET: Who => ChangedUser = "user reset", FleetPutUser, Post "/users/{user}/reset", reset;
    /// List the roles with their actions
    ROLE_LIST: Nothing => Roles = "role list", FleetListRoles, Get "/roles", roles;
    /// Create a role, or change its actions; existing keys keep theirs
    ROLE_SET: RoleActions => Role = "role set", FleetPutRole, Put "/roles/{name}", set_role;
    /// Delete a role; existing keys keep its actions
    ROLE_DELETE: Which => DeletedRole = "role delete", FleetDeleteRole, Delete "/roles/{name}", delete_role;
}

/// What somebody enters to sign in. It has no `Debug`, which would print the password.
#[derive(Deserialize, JsonSchema)]
pub struct Credentials {
    /// Name of the user.
    #[serde(alias = "user")]
    pub username: String,
    /// The password.
    pub password: String,
}

async fn log_in(calls: Calls, credentials: Credentials) -> Result<Session, Error> {
    let request = v1::LogInRequest { user: credentials.username, password: credentials.password, provider: None };
    Ok(Session::from(&calls.fleet_once(FleetClient::log_in, request).await?))
}

async fn log_out(calls: Calls, _: Nothing) -> Result<Caller, Error> {
    let user = caller(calls.clone(), Nothing {}).await?;
    calls.fleet(FleetClient::log_out, v1::LogOutRequest {}).await.map(|_| user)
}

/// What somebody enters to replace a password. It has no `Debug`, which would print it.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NewPassword {
    /// Name of the user. The default is the user who is signed in.
    pub username: Option<String>,
    /// The current password.
    #[schemars(extend("writeOnly" = true))]
    pub password: String,
    /// The new password, at least 12 characters.
    #[schemars(extend("writeOnly" = true))]
    pub new_password: String,
    /// The new password again, for forms. If it is given, it must be the same.
    #[schemars(extend("writeOnly" = true))]
    pub repeated: Option<String>,
}

async fn change_password(calls: Calls, new: NewPassword) -> Result<ChangedPassword, Error> {
    let NewPassword { username, password, new_password, repeated } = new;
    let invalid = |message, next_step| Error::new(ErrorKind::InvalidInput, message).with_next_step(next_step);
    if repeated.is_some_and(|repeated| repeated != new_password) {
        return Err(invalid("the new password and its repetition differ", "Enter the same password twice."));
    }
    let user = match username {
        Some(name) => name,
        None => {
            let own = Some(caller(calls.clone(), Nothing {}).await?).filter(|own| own.kind == "user");
            own.ok_or_else(|| invalid("you are not signed in as a user", "Name the user in `username`."))?.name
        }
    };
    let request = v1::ChangePasswordRequest { user: user.clone(), password, new_password };
    calls.fleet_once(FleetClient::change_password, request).await.map(|_| ChangedPassword { user })
}

async fn caller(calls: Calls, _: Nothing) -> Result<Caller, Error> {
    Ok(Caller::from(&calls.fleet(FleetClient::get_caller, v1::GetCallerRequest {}).await?))
}

async fn list(calls: Calls, _: Nothing) -> Result<Users, Error> {
    Ok(Users::from(&calls.fleet(FleetClient::list_users, v1::ListUsersRequest {}).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct New {
    /// Name of the user: an email address, or 1 to 63 of a-z, 0-9, `-`, `_` and `.`.
    pub name: String,
    /// Name of a role.
    pub role: String,
    /// The namespaces, queues and sites to which the role applies. The default is all.
    pub scope: Option<Scope>,
}

async fn create(calls: Calls, new: New) -> Result<ChangedUser, Error> {
    let request = v1::PutUserRequest {
        name: new.name,
        role: Some(new.role),
        create: true,
        scope: new.scope.map(Into::into),
        ..v1::PutUserRequest::default()
    };
    put(&calls, request).await
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Change {
    /// Name of the user.
    pub user: String,
    /// Name of a role.
    pub role: Option<String>,
    /// Whether the user cannot sign in. Also ends the sessions of the user.
    pub disabled: Option<bool>,
    /// The namespaces, queues and sites to which the role applies. It replaces the whole scope.
    pub scope: Option<Scope>,
    /// Whether to remove the password and end the sessions, so that the user signs in at the OpenID provider instead.
    #[serde(default)]
    pub use_provider: bool,
}

async fn set(calls: Calls, change: Change) -> Result<ChangedUser, Error> {
    let Change { user: name, role, disabled, scope, use_provider } = change;
    let scope = scope.map(Into::into);
    put(&calls, v1::PutUserRequest { name, role, disabled, scope, use_provider, ..Default::default() }).await
}

#[derive(Args, Debug, Deserialize, JsonSchema)]
pub struct Who {
    /// Name of the user.
    #[arg(value_name = "NAME")]
    pub user: String,
}

async fn reset(calls: Calls, who: Who) -> Result<ChangedUser, Error> {
    put(&calls, v1::PutUserRequest { name: who.user, reset: true, ..v1::PutUserRequest::default() }).await
}

async fn put(calls: &Calls, request: v1::PutUserRequest) -> Result<ChangedUser, Error> {
    Ok(ChangedUser::from(&calls.fleet_once(FleetClient::put_user, request).await?))
}

async fn roles(calls: Calls, _: Nothing) -> Result<Roles, Error> {
    Ok(Roles::from(&calls.fleet(FleetClient::list_roles, v1::ListRolesRequest {}).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RoleActions {
    /// Name of the role: 1 to 63 of a-z, 0-9, `-`, `_` and `.`.
    pub name: String,
    /// Actions such as `job.submit`, or `job.*` for all actions about jobs.
    pub actions: Vec<String>,
    /// Whether its holders may run only deployed workflows. The default is no for a new role, and no change otherwise.
    pub deployed_only: Option<bool>,
}

async fn set_role(calls: Calls, role: RoleActions) -> Result<Role, Error> {
    let request = v1::PutRoleRequest { name: role.name, actions: role.actions, deployed_only: role.deployed_only };
    Ok(Role::from(&calls.fleet(FleetClient::put_role, request).await?))
}

#[derive(Args, Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// Name of the role.
    pub name: String,
}

async fn delete_role(calls: Calls, which: Which) -> Result<DeletedRole, Error> {
    let request = v1::DeleteRoleRequest { name: which.name };
    calls.fleet_once(FleetClient::delete_role, request.clone()).await?;
    Ok(DeletedRole::from(&request))
}
