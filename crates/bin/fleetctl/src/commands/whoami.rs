//! `whoami`: shows the caller.

use fleet_operations::{Nothing, users};

use crate::error::Failure;
use crate::render;
use crate::session::Session;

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
