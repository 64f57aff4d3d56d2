//! Tells callers who they are. Pure.

use fleet_core::{Error, ErrorKind};
use fleet_model::command::COMMAND_VERSION;
use fleet_protocol::pb::v1;
use fleet_protocol::roles::Role;
use fleet_trust::caller::{Origin, PeerIdentity};

/// The sender of the request with these extensions.
///
/// # Errors
/// `Unauthenticated` without the credential of a client.
pub fn describe(extensions: &tonic::Extensions) -> Result<v1::Caller, Error> {
    let (key_id, until) = Origin::of_request(extensions).certificate.unwrap_or_default();
    let admin = |name: String, kind: &str| v1::Caller {
        name,
        kind: kind.to_owned(),
        role: Role::Admin.as_str().to_owned(),
        scope: None,
        expires_ms: until.0,
        key_id,
        node_commands: COMMAND_VERSION,
    };
    match PeerIdentity::of_request(extensions) {
        PeerIdentity::Key(holder) => Ok(v1::Caller {
            name: holder.key.grant.name.clone(),
            kind: if holder.is_user { "user" } else { "key" }.to_owned(),
            role: holder.rights.role.clone(),
            scope: Some(holder.rights.scope.clone().into()),
            expires_ms: holder.key.grant.not_after().0,
            key_id: holder.key.grant.serial.clone(),
            node_commands: COMMAND_VERSION,
        }),
        PeerIdentity::Admin(id) => Ok(admin(id.to_string(), "certificate")),
        PeerIdentity::Development => Ok(admin("developer".to_owned(), "development")),
        _ => Err(Error::new(ErrorKind::Unauthenticated, "a credential is required")
            .with_next_step("Use an API key (`FLEET_API_KEY`) or a credential file, or sign in at `/auth/login`.")),
    }
}
