//! Roles: those that every site has, and the site's own ones.

use fleet_core::names::is_name;
use fleet_core::{Error, ErrorKind};
use fleet_model::accounts::command::AccessCommand;
use fleet_model::accounts::record::AccessKind;
use fleet_protocol::pb::v1;
use fleet_protocol::roles::{DEPLOYED_ONLY, Rights, Role, granting, matching};
use fleet_site_access::Site;
use fleet_store::StateReader;

use super::{change, put, row, rows};

/// What the holder of the role `name` may do.
///
/// # Errors
/// `InvalidInput` if there is no such role.
pub(super) fn rights(state: &StateReader, name: &str) -> Result<Rights, Error> {
    if Role::from_name(name).is_some() {
        return Ok(Rights { role: name.to_owned(), ..Rights::default() });
    }
    match row::<Vec<String>>(state, AccessKind::Role, name)? {
        Some((_, actions)) => Ok(Rights { role: name.to_owned(), actions, ..Rights::default() }),
        None => Err(Error::new(ErrorKind::InvalidInput, format!("there is no role `{name}`"))
            .with_next_step("`fleetctl role list` shows all roles.")),
    }
}

/// Creates a role, or changes its actions. Existing keys keep theirs.
///
/// # Errors
/// `InvalidInput` if the name is taken by a role of every site, or an action does not exist.
pub async fn set(site: &Site, request: v1::PutRoleRequest) -> Result<v1::Role, Error> {
    let v1::PutRoleRequest { name, mut actions, deployed_only } = request;
    let refused = |message: String| Error::new(ErrorKind::InvalidInput, format!("set role `{name}`: {message}"));
    if !is_name(&name) {
        return Err(refused("its name must have 1 to 63 of a-z, 0-9, `-`, `_` and `.`".to_owned()));
    }
    if Role::from_name(&name).is_some() {
        return Err(refused("every site has this role, and it cannot change".to_owned()));
    }
    if let Some(unknown) = actions.iter().find(|action| matching(action).is_empty()) {
        return Err(refused(format!("there is no action `{unknown}`"))
            .with_next_step("`fleetctl role list` shows the actions of each role."));
    }
    if let Some((pattern, action)) = actions.iter().find_map(|pattern| Some((pattern, granting(pattern)?))) {
        let included = if pattern == action { String::new() } else { format!("`{pattern}` includes ") };
        let message = format!("{included}`{action}`, with which its holder could get all other actions");
        return Err(refused(message).with_next_step("Name single actions, or use the role `admin`."));
    }
    actions.sort();
    actions.dedup();
    if actions.is_empty() {
        return Err(refused("name at least one action".to_owned()));
    }
    let known = row::<Vec<String>>(&site.current_reader().await?, AccessKind::Role, &name)?;
    // A client that does not know the limit must not remove it.
    let is_limited = known.as_ref().is_some_and(|(_, words)| words.iter().any(|word| word == DEPLOYED_ONLY));
    if deployed_only.unwrap_or(is_limited) {
        actions.push(DEPLOYED_ONLY.to_owned());
    }
    put(site, (AccessKind::Role, &name), &actions, known.as_ref().map(|(row, _)| row)).await?;
    Ok(message(name, actions))
}

/// The site's own role with these stored `words`.
fn message(name: String, words: Vec<String>) -> v1::Role {
    let (limits, actions): (Vec<_>, Vec<_>) = words.into_iter().partition(|word| word == DEPLOYED_ONLY);
    v1::Role { name, actions, built_in: false, deployed_only: !limits.is_empty() }
}

/// All roles.
///
/// # Errors
/// If this node does not lead or the store failed.
pub async fn list(site: &Site) -> Result<v1::ListRolesResponse, Error> {
    let built_in = Role::ALL.into_iter();
    let built_in = built_in.map(|role| v1::Role {
        name: role.as_str().to_owned(),
        actions: role.actions(),
        built_in: true,
        deployed_only: false,
    });
    let own = rows(&site.current_reader().await?, AccessKind::Role)?.into_iter();
    let own = own.map(|(name, _, words)| message(name, words));
    Ok(v1::ListRolesResponse { roles: built_in.chain(own).collect() })
}

/// Deletes a role of the site. Existing keys keep its actions.
///
/// # Errors
/// `NotFound` if it does not exist, `FailedPrecondition` if a user has it.
pub async fn delete(site: &Site, name: String) -> Result<v1::DeleteRoleResponse, Error> {
    if Role::from_name(&name).is_some() {
        return Err(Error::new(
            ErrorKind::FailedPrecondition,
            format!("delete role `{name}`: every site has this role"),
        ));
    }
    let users = super::users::list(site).await?.users;
    if let Some(user) = users.iter().find(|user| user.role == name) {
        let message = format!("delete role `{name}`: user `{}` has it", user.name);
        return Err(Error::new(ErrorKind::FailedPrecondition, message)
            .with_next_step("Give the user another role first: `fleetctl user set`."));
    }
    change(site, AccessCommand::Delete { kind: AccessKind::Role, name }).await?;
    Ok(v1::DeleteRoleResponse {})
}
