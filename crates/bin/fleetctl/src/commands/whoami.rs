//! `whoami`: shows the caller.

use fleet_operations::views::{self, Caller};
use fleet_protocol::pb::v1;

use super::scope;
use crate::error::Failure;
use crate::render;
use crate::session::Session;

pub(crate) async fn run(session: &Session) -> Result<(), Failure> {
    let caller = session.call(session.client().get_caller(v1::GetCallerRequest {})).await?;
    let rows = [
        ("name", caller.name.clone()),
        ("kind", caller.kind.clone()),
        ("role", caller.role.clone()),
        ("scope", scope::words(caller.scope.as_ref())),
        ("expires", views::time(caller.expires_ms).unwrap_or_default()),
    ];
    Ok(render::data(session.format, &Caller::from(&caller), || render::list(&rows))?)
}
