//! The methods for keys, users, roles, policies, grants and the audit log.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_gateway::Gateway;
use fleet_gateway::route::{Reply, at_leader, reply, with_request};
use fleet_protocol::ApiKey;
use fleet_protocol::pb::peer::peer_rpc;
use fleet_protocol::pb::v1::fleet_rpc;
use fleet_protocol::pb::{peer, v1};
use fleet_protocol::status::status_of;
use fleet_site_access::Site;
use fleet_site_access::forward::{answer, answer_from_copy};
use fleet_site_access::keeper::TrustKeeper;
use fleet_trust::caller::{Origin, PeerIdentity};
use tonic::Request;

use crate::users::LogIns;
use crate::{Provider, audit, caller, grants, keys, policies, roles, users};

/// Handles the methods for accounts.
pub struct Accounts {
    /// The site that has them.
    pub site: Site,
    /// The name of this node.
    pub node_name: String,
    /// The key of the site's authority, which signs API keys.
    pub keeper: TrustKeeper,
    /// The OpenID provider, if the settings name one.
    pub provider: Option<Arc<Provider>>,
    /// How long a sign-in lasts.
    pub session: Duration,
    /// The recent attempts to sign in. It begins empty.
    pub log_ins: LogIns,
}

/// Serves keys, users, roles, policies, grants and the audit log.
#[rustfmt::skip]
pub fn install(gateway: &mut Gateway, accounts: Accounts) {
    gateway
        .feature(Arc::new(accounts.site.clone()))
        .add(at_leader(fleet_rpc::PUT_ROLE, roles::set))
        .add(at_leader(fleet_rpc::LIST_ROLES, async |site: &Site, _| roles::list(site).await))
        .add(at_leader(fleet_rpc::DELETE_ROLE, delete_role))
        .add(at_leader(fleet_rpc::LIST_USERS, async |site: &Site, _| users::list(site).await))
        .add(with_request(fleet_rpc::LOG_OUT, log_out))
        .add(with_request(fleet_rpc::GET_CALLER, get_caller))
        .add(with_request(fleet_rpc::LIST_KEYS, list_keys))
        .add(with_request(fleet_rpc::REVOKE_KEY, revoke_key))
        .add(at_leader(fleet_rpc::PUT_POLICY, policies::set).audited(policies::described))
        .add(at_leader(fleet_rpc::LIST_POLICIES, async |site: &Site, _| policies::list(site).await))
        .add(at_leader(fleet_rpc::DELETE_POLICY, policies::delete).audited(policies::described))
        .add(at_leader(fleet_rpc::PUT_GRANT, grants::add).audited(grants::described))
        .add(at_leader(fleet_rpc::LIST_GRANTS, async |site: &Site, _| grants::list(site).await))
        .add(at_leader(fleet_rpc::DELETE_GRANT, grants::delete).audited(grants::described))
        .add(at_leader(fleet_rpc::LIST_AUDIT, audit::list))
        .add(with_request(peer_rpc::KEEP_AUDIT, keep_audit));

    gateway
        .feature(Arc::new(accounts))
        .add(at_leader(fleet_rpc::CREATE_KEY, Accounts::create_key).audited(keys::described))
        .add(at_leader(fleet_rpc::ROTATE_KEY, Accounts::rotate_key))
        .add(at_leader(fleet_rpc::PUT_USER, Accounts::put_user).audited_with(|request| {
            let change = users::described(request.get_ref());
            |_| change
        }))
        .add(at_leader(fleet_rpc::LOG_IN, Accounts::log_in).audited(user_of_session))
        .add(at_leader(fleet_rpc::CHANGE_PASSWORD, Accounts::change_password))
        .add(at_leader(fleet_rpc::GET_PROVIDER, Accounts::get_provider))
        .add(with_request(fleet_rpc::VERIFY_AUDIT, Accounts::verify_audit));
}

impl Accounts {
    async fn create_key(&self, request: v1::CreateKeyRequest) -> Result<v1::CreateKeyResponse, Error> {
        keys::create(&self.site, &self.keeper, request).await
    }

    async fn rotate_key(&self, request: v1::RotateKeyRequest) -> Result<v1::CreateKeyResponse, Error> {
        keys::rotate(&self.site, &self.keeper, request).await
    }

    async fn put_user(&self, request: v1::PutUserRequest) -> Result<v1::PutUserResponse, Error> {
        users::set(&self.site, request, self.provider.is_some()).await
    }

    async fn change_password(&self, request: v1::ChangePasswordRequest) -> Result<v1::ChangePasswordResponse, Error> {
        self.log_ins.change_password(&self.site, request).await
    }

    async fn log_in(&self, request: v1::LogInRequest) -> Result<v1::LogInResponse, Error> {
        match (&request.provider, &self.provider) {
            (None, _) => self.log_ins.log_in(&self.site, &self.keeper, request, self.session).await,
            (Some(code), Some(provider)) => {
                users::admit(&self.site, &self.keeper, provider.person(code).await?, self.session).await
            }
            (Some(_), None) => Err(Error::new(ErrorKind::Unauthenticated, "the site's leader has no OpenID provider")
                .with_next_step("Add the section `oidc` to the settings of every node of the site.")),
        }
    }

    async fn get_provider(&self, _: v1::GetProviderRequest) -> Result<v1::Provider, Error> {
        let plain = v1::Provider { has_no_users: users::are_absent(&self.site)?, ..v1::Provider::default() };
        let Some(provider) = &self.provider else { return Ok(plain) };
        Ok(v1::Provider { authorization_url: provider.authorization_url().await?, ..plain })
    }

    async fn verify_audit(&self, request: Request<v1::VerifyAuditRequest>) -> Reply<v1::VerifyAuditResponse> {
        let local = |asked| audit::verify(&self.site, &self.node_name, asked);
        if request.get_ref().local_only {
            return reply(local(request.into_inner()).await);
        }
        answer_from_copy(&self.site, request, local, fleet_rpc::VERIFY_AUDIT).await
    }
}

fn user_of_session(session: &v1::LogInResponse) -> String {
    session.token.parse::<ApiKey>().map(|key| key.grant.name).unwrap_or_default()
}

async fn delete_role(site: &Site, request: v1::DeleteRoleRequest) -> Result<v1::DeleteRoleResponse, Error> {
    roles::delete(site, request.name).await
}

async fn log_out(site: &Site, request: Request<v1::LogOutRequest>) -> Reply<v1::LogOutResponse> {
    let name = users::signed_in(&PeerIdentity::of_request(request.extensions())).map_err(|error| status_of(&error))?;
    answer(site, request, |_| users::log_out(site, &name), fleet_rpc::LOG_OUT).await
}

async fn get_caller(_: &Site, request: Request<v1::GetCallerRequest>) -> Reply<v1::Caller> {
    reply(caller::describe(request.extensions()))
}

async fn list_keys(site: &Site, request: Request<v1::ListKeysRequest>) -> Reply<v1::ListKeysResponse> {
    let is_operator = matches!(PeerIdentity::of_request(request.extensions()), PeerIdentity::Admin(_));
    let own = Origin::of_request(request.extensions()).certificate.filter(|_| is_operator);
    answer(site, request, |_| keys::list(site, own), fleet_rpc::LIST_KEYS).await
}

async fn revoke_key(site: &Site, request: Request<v1::RevokeKeyRequest>) -> Reply<v1::RevokeKeyResponse> {
    let own = match PeerIdentity::of_request(request.extensions()) {
        PeerIdentity::Key(holder) => Some(holder.key.grant.serial.clone()),
        _ => Origin::of_request(request.extensions()).certificate.map(|(serial, _)| serial),
    };

    let revoke = |request: v1::RevokeKeyRequest| async move { keys::revoke(site, &request.key_id, own).await };
    answer(site, request, revoke, fleet_rpc::REVOKE_KEY).await
}

async fn keep_audit(site: &Site, request: Request<peer::AuditBatch>) -> Reply<peer::AuditKept> {
    let node = PeerIdentity::of_request(request.extensions()).require_node().map_err(|error| status_of(&error))?;
    let peer::AuditBatch { batch, entries, start } = request.into_inner();
    let entries = audit::entries_of(&entries).map_err(|error| status_of(&error))?;
    reply(audit::keep(site, node, (start, batch), entries).await.map(|()| peer::AuditKept {}))
}
