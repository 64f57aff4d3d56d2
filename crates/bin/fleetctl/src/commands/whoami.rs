//! `whoami`: shows the caller.

use fleet_core::{Error, ErrorKind};
use fleet_operations::Nothing;
use fleet_operations::accounts::users;
use fleet_protocol::scope::Scope;

use crate::error::Failure;
use crate::render;
use crate::session::Session;

/// The scope of the caller. The first release has neither scopes nor this call.
pub(super) async fn scope(session: &Session) -> Result<Scope, Error> {
    match session.run(users::WHOAMI, None, Nothing {}).await {
        Err(error) if error.kind == ErrorKind::Unsupported => Ok(Scope::default()),
        caller => caller.map(|caller| caller.scope),
    }
}

pub(crate) async fn run(session: &Session) -> Result<(), Failure> {
    let caller = session.run(users::WHOAMI, None, Nothing {}).await?;
    let rows = [
        ("name", caller.name.clone()),
        ("kind", caller.kind.clone()),
        ("role", caller.role.clone()),
        ("scope", caller.scope.to_string()),
        ("expires", caller.expires_at.clone().unwrap_or_default()),
    ];
    Ok(render::data(session.format, &caller, || render::list(&rows))?)
}
