//! Calls about API keys, users, roles and the audit log.

use fleet_core::Error;

use super::{Fleet, FleetClient};
use crate::pb::v1;

impl FleetClient {
    /// Creates an API key. If the result is unknown, it is repeated: nobody has the text of the first key.
    pub async fn create_key(&self, request: v1::CreateKeyRequest) -> Result<v1::CreateKeyResponse, Error> {
        self.call(Fleet::create_key, request).await
    }

    /// Returns the API keys of the site.
    pub async fn list_keys(&self, request: v1::ListKeysRequest) -> Result<v1::ListKeysResponse, Error> {
        self.call(Fleet::list_keys, request).await
    }

    /// Revokes an API key.
    pub async fn revoke_key(&self, request: v1::RevokeKeyRequest) -> Result<v1::RevokeKeyResponse, Error> {
        self.call(Fleet::revoke_key, request).await
    }

    /// Replaces an API key. A repeat would replace a revoked key, so an unknown result is an error.
    pub async fn rotate_key(&self, request: v1::RotateKeyRequest) -> Result<v1::CreateKeyResponse, Error> {
        self.call(Fleet::rotate_key, request).await
    }

    /// Creates a role, or changes its actions.
    pub async fn put_role(&self, request: v1::PutRoleRequest) -> Result<v1::Role, Error> {
        self.call(Fleet::put_role, request).await
    }

    /// Returns the roles.
    pub async fn list_roles(&self, request: v1::ListRolesRequest) -> Result<v1::ListRolesResponse, Error> {
        self.call(Fleet::list_roles, request).await
    }

    /// Deletes a role.
    pub async fn delete_role(&self, request: v1::DeleteRoleRequest) -> Result<v1::DeleteRoleResponse, Error> {
        self.call(Fleet::delete_role, request).await
    }

    /// Creates a user, or changes one. A repeat would set another password, so an unknown result is an error.
    pub async fn put_user(&self, request: v1::PutUserRequest) -> Result<v1::PutUserResponse, Error> {
        self.call(Fleet::put_user, request).await
    }

    /// Returns the users of the site.
    pub async fn list_users(&self, request: v1::ListUsersRequest) -> Result<v1::ListUsersResponse, Error> {
        self.call(Fleet::list_users, request).await
    }

    /// Signs a user in.
    pub async fn log_in(&self, request: v1::LogInRequest) -> Result<v1::LogInResponse, Error> {
        self.call(Fleet::log_in, request).await
    }

    /// Returns entries of the audit log.
    pub async fn list_audit(&self, request: v1::ListAuditRequest) -> Result<v1::ListAuditResponse, Error> {
        self.call(Fleet::list_audit, request).await
    }

    /// Checks the audit log on all nodes of the site.
    pub async fn verify_audit(&self, request: v1::VerifyAuditRequest) -> Result<v1::VerifyAuditResponse, Error> {
        self.call(Fleet::verify_audit, request).await
    }

    /// Returns the name, role and scope of the caller.
    pub async fn get_caller(&self, request: v1::GetCallerRequest) -> Result<v1::Caller, Error> {
        self.call(Fleet::get_caller, request).await
    }

    /// Creates or replaces a policy.
    pub async fn put_policy(&self, request: v1::Policy) -> Result<v1::Policy, Error> {
        self.call(Fleet::put_policy, request).await
    }

    /// Returns the policies.
    pub async fn list_policies(&self, request: v1::ListPoliciesRequest) -> Result<v1::ListPoliciesResponse, Error> {
        self.call(Fleet::list_policies, request).await
    }

    /// Deletes a policy.
    pub async fn delete_policy(&self, request: v1::DeletePolicyRequest) -> Result<v1::Policy, Error> {
        self.call(Fleet::delete_policy, request).await
    }
}
