//! API keys, roles, users and sessions.

use fleet_protocol::pb::v1;
use fleet_protocol::scope::Scope;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::{comment_of, described_by};
use crate::output::states::states;
use crate::output::{all, text, time};

/// An API key without its secret.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Key>)]
pub struct Key {
    pub key_id: String,
    pub name: String,
    pub role: String,
    pub kind: String,
    pub state: KeyState,
    pub created_at: Option<String>,
    pub expires_at: Option<String>,
    #[schemars(transform = comment_of::<v1::Key>("used_ms"))]
    pub last_used_at: Option<String>,
    pub scope: Scope,
}

impl From<&v1::Key> for Key {
    fn from(key: &v1::Key) -> Self {
        Self {
            key_id: key.key_id.clone(),
            name: key.name.clone(),
            role: key.role.clone(),
            kind: key.kind.clone(),
            state: key.state.as_str().into(),
            created_at: time(key.created_ms),
            expires_at: time(key.expires_ms),
            last_used_at: time(key.used_ms),
            scope: key.scope.clone().into(),
        }
    }
}

/// The API keys of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListKeysResponse>)]
pub struct Keys {
    pub keys: Vec<Key>,
}

impl From<&v1::ListKeysResponse> for Keys {
    fn from(response: &v1::ListKeysResponse) -> Self {
        Self { keys: all(&response.keys) }
    }
}

/// A new API key. It has no `Debug`, which would print the key.
#[derive(Clone, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::CreateKeyResponse>)]
pub struct CreatedKey {
    pub key: String,
    #[serde(flatten)]
    pub info: Key,
}

impl From<&v1::CreateKeyResponse> for CreatedKey {
    fn from(response: &v1::CreateKeyResponse) -> Self {
        Self { key: response.key.clone(), info: Key::from(&response.info.clone().unwrap_or_default()) }
    }
}

/// An API key that was revoked.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::RevokeKeyResponse>)]
pub struct RevokedKey {
    pub key_id: String,
}

impl From<&v1::RevokeKeyResponse> for RevokedKey {
    fn from(response: &v1::RevokeKeyResponse) -> Self {
        Self { key_id: response.key_id.clone() }
    }
}

/// A role.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Role>)]
pub struct Role {
    pub name: String,
    pub built_in: bool,
    pub actions: Vec<String>,
    pub deployed_only: bool,
}

impl From<&v1::Role> for Role {
    fn from(role: &v1::Role) -> Self {
        Self {
            name: role.name.clone(),
            built_in: role.built_in,
            actions: role.actions.clone(),
            deployed_only: role.deployed_only,
        }
    }
}

/// The roles of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListRolesResponse>)]
pub struct Roles {
    pub roles: Vec<Role>,
}

impl From<&v1::ListRolesResponse> for Roles {
    fn from(response: &v1::ListRolesResponse) -> Self {
        Self { roles: all(&response.roles) }
    }
}

/// A role that was deleted.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::DeleteRoleRequest>)]
pub struct DeletedRole {
    pub name: String,
}

impl From<&v1::DeleteRoleRequest> for DeletedRole {
    fn from(request: &v1::DeleteRoleRequest) -> Self {
        Self { name: request.name.clone() }
    }
}

/// A user.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::User>)]
pub struct User {
    pub name: String,
    pub role: String,
    pub disabled: bool,
    pub created_at: Option<String>,
    pub scope: Scope,
    pub uses_provider: bool,
}

impl User {
    /// The word for people.
    pub fn state(&self) -> &'static str {
        if self.disabled { "disabled" } else { "active" }
    }
}

impl From<&v1::User> for User {
    fn from(user: &v1::User) -> Self {
        let (name, role) = (user.name.clone(), user.role.clone());
        Self {
            name,
            role,
            disabled: user.disabled,
            created_at: time(user.created_ms),
            scope: user.scope.clone().into(),
            uses_provider: user.uses_provider,
        }
    }
}

/// The users of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListUsersResponse>)]
pub struct Users {
    pub users: Vec<User>,
}

impl From<&v1::ListUsersResponse> for Users {
    fn from(response: &v1::ListUsersResponse) -> Self {
        Self { users: all(&response.users) }
    }
}

/// A user who was created or changed. It has no `Debug`, which would print the password.
#[derive(Clone, JsonSchema, Serialize)]
pub struct ChangedUser {
    #[serde(flatten)]
    pub user: User,
    /// The new password, if there is one.
    pub password: Option<String>,
}

impl From<&v1::PutUserResponse> for ChangedUser {
    fn from(response: &v1::PutUserResponse) -> Self {
        Self { user: User::from(&response.user.clone().unwrap_or_default()), password: text(&response.password) }
    }
}

/// The session of a user. It has no `Debug`, which would print the token.
#[derive(Clone, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::LogInResponse>)]
pub struct Session {
    pub token: String,
    pub expires_at: Option<String>,
}

impl From<&v1::LogInResponse> for Session {
    fn from(response: &v1::LogInResponse) -> Self {
        Self { token: response.token.clone(), expires_at: time(response.expires_ms) }
    }
}

/// The caller of a request.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Caller>)]
pub struct Caller {
    pub name: String,
    pub kind: String,
    pub role: String,
    pub scope: Scope,
    pub expires_at: Option<String>,
    pub key_id: Option<String>,
}

impl From<&v1::Caller> for Caller {
    fn from(caller: &v1::Caller) -> Self {
        let v1::Caller { name, kind, role, scope, expires_ms, key_id, node_commands: _ } = caller.clone();
        Self { name, kind, role, scope: scope.into(), expires_at: time(expires_ms), key_id: text(&key_id) }
    }
}

/// The user whose password was replaced. All sessions of that user have ended.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct ChangedPassword {
    /// Name of the user.
    pub user: String,
}

states! {
    /// Whether an API key or a certificate is accepted.
    KeyState {
        Valid = "valid",
        Expired = "expired",
        Revoked = "revoked",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn json(view: &impl Serialize) -> String {
        serde_json::to_string(view).expect("it is JSON")
    }

    #[test]
    fn keys_have_all_their_members() {
        let text = str::to_owned;
        let key = v1::Key {
            scope: None,
            used_ms: 0,
            key_id: text("0a"),
            name: text("ci"),
            role: text("viewer"),
            created_ms: 1_000,
            expires_ms: 2_000,
            state: text("valid"),
            kind: text("key"),
        };
        let members = r#""keyId":"0a","name":"ci","role":"viewer","kind":"key","state":"valid","createdAt":"1970-01-01T00:00:01.000Z","expiresAt":"1970-01-01T00:00:02.000Z","lastUsedAt":null,"scope":{"namespaces":[],"queues":[],"sites":[]}"#;
        assert_eq!(
            json(&Keys::from(&v1::ListKeysResponse { keys: vec![key.clone()] })),
            format!("{{\"keys\":[{{{members}}}]}}")
        );
        let created = v1::CreateKeyResponse { key: text("eyJ"), info: Some(key) };
        assert_eq!(json(&CreatedKey::from(&created)), format!("{{\"key\":\"eyJ\",{members}}}"));
        assert_eq!(json(&RevokedKey::from(&v1::RevokeKeyResponse { key_id: text("0a") })), r#"{"keyId":"0a"}"#);
    }

    #[test]
    fn users_and_roles_have_all_their_members() {
        let text = str::to_owned;
        let user = v1::User {
            name: text("ann"),
            role: text("viewer"),
            disabled: true,
            created_ms: 1_000,
            ..Default::default()
        };
        let members = r#""name":"ann","role":"viewer","disabled":true,"createdAt":"1970-01-01T00:00:01.000Z","scope":{"namespaces":[],"queues":[],"sites":[]},"usesProvider":false"#;
        let users = v1::ListUsersResponse { users: vec![user.clone()] };
        assert_eq!(json(&Users::from(&users)), format!("{{\"users\":[{{{members}}}]}}"));
        for (password, shown) in [("", "null"), ("secret", "\"secret\"")] {
            let changed = v1::PutUserResponse { user: Some(user.clone()), password: text(password) };
            assert_eq!(json(&ChangedUser::from(&changed)), format!("{{{members},\"password\":{shown}}}"));
        }
        let session = v1::LogInResponse { token: text("eyJ"), expires_ms: 1_000 };
        assert_eq!(json(&Session::from(&session)), r#"{"token":"eyJ","expiresAt":"1970-01-01T00:00:01.000Z"}"#);
        let role =
            v1::Role { name: text("cleaner"), actions: vec![text("queue.*")], built_in: false, deployed_only: true };
        assert_eq!(
            json(&Roles::from(&v1::ListRolesResponse { roles: vec![role] })),
            r#"{"roles":[{"name":"cleaner","builtIn":false,"actions":["queue.*"],"deployedOnly":true}]}"#
        );
        assert_eq!(json(&DeletedRole::from(&v1::DeleteRoleRequest { name: text("x") })), r#"{"name":"x"}"#);
    }
}
