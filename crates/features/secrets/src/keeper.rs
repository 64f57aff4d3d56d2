//! Reads and changes the site's secrets, on the leader.

use std::collections::BTreeMap;
use std::sync::Arc;

use fleet_core::{Clock, Error, ErrorKind, JobId, NodeId, SystemClock, Timestamp};
use fleet_effects::{AllowedSecrets, masking_warning};
use fleet_model::{jobs, since, triggers};
use fleet_protocol::pb::v1;
use fleet_site_access::cipher::Cipher;
use fleet_site_access::documents::{Changes, Document, Stored};
use fleet_site_access::keeper::TrustKeeper;
use fleet_site_access::{Site, documents, not_found, read_failed};
use fleet_store::StateReader;
use serde::{Deserialize, Serialize};

use crate::rules::{HeldJob, SECRETS_MAX};
use crate::{LocalSecrets, SecretUser, rules};

/// Secrets that a list has in memory at once.
const SECRETS_PER_READ: usize = 64;

/// A stored secret.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Secret {
    namespaces: Vec<String>,
    created_ms: u64,
    encrypted: String,
}

impl Document for Secret {
    const KIND: &'static str = "secret";
}

/// The site's secrets, and the gRPC services for them. A cheap handle.
#[derive(Clone)]
pub struct SecretKeeper {
    pub(crate) site: Site,
    pub(crate) trust: TrustKeeper,
    /// Only the keeper that serves clients needs it.
    pub(crate) local: Option<Arc<LocalSecrets>>,
}

impl SecretKeeper {
    /// The secrets of `site`, encrypted with a key that is derived from that in `trust`.
    pub fn new(site: Site, trust: TrustKeeper) -> Self {
        Self { site, trust, local: None }
    }

    /// The same for a node whose `local` sources may hide stored secrets.
    #[must_use]
    pub fn behind(self, local: LocalSecrets) -> Self {
        Self { local: Some(Arc::new(local)), ..self }
    }

    pub(crate) async fn set(&self, request: v1::SetSecretRequest) -> Result<v1::SecretInfo, Error> {
        rules::check_name(&request.name)?;
        let state = self.site.current_reader().await?;
        let known = documents::get::<Secret>(&state, &request.name)?;
        if known.is_none() && self.all(&state)?.len() >= SECRETS_MAX {
            let message = format!("store secret `{}`: the site already has {SECRETS_MAX} secrets", request.name);
            return Err(Error::new(ErrorKind::FailedPrecondition, message)
                .with_next_step("Delete unused ones with `fleetctl secret delete`."));
        }
        self.store(state, known, request).await
    }

    pub(crate) async fn rotate(&self, request: v1::RotateSecretRequest) -> Result<v1::SecretInfo, Error> {
        let v1::RotateSecretRequest { name, value } = request;
        let state = self.site.current_reader().await?;
        let known = existing(&state, &name)?;
        self.store(state, Some(known), v1::SetSecretRequest { name, value, namespaces: Vec::new() }).await
    }

    async fn store(
        &self,
        state: StateReader,
        known: Option<Stored<Secret>>,
        request: v1::SetSecretRequest,
    ) -> Result<v1::SecretInfo, Error> {
        let v1::SetSecretRequest { name, value, namespaces } = request;
        rules::check_value(&value)?;
        let mut namespaces = rules::namespaces(namespaces, known.as_ref().map(|known| known.namespaces.as_slice()))?;
        // A leader of the previous release would give a secret without namespaces to nobody.
        if namespaces.is_empty() && fleet_site_access::gate(&state)? < since::GRANTS {
            namespaces.push(rules::ALL_NAMESPACES.to_owned());
        }
        let encrypted = Cipher::of_site(&self.trust, &state)?.encrypt(&name, &namespaces, &value)?;
        drop(state);
        let created_ms = known.as_ref().map_or_else(|| SystemClock.now().0, |known| known.created_ms);
        let mut changes = Changes::default();
        changes.put(&name, known.as_ref(), &Secret { namespaces, created_ms, encrypted })?;
        changes.commit(&self.site).await?;
        let mut stored = self.info(&existing(&self.site.reader()?, &name)?, &self.robots()?);
        self.ask_robots(std::slice::from_mut(&mut stored)).await?;
        stored.change_warnings.extend(masking_warning(&name, &value));
        Ok(stored)
    }

    pub(crate) async fn list(&self) -> Result<v1::ListSecretsResponse, Error> {
        let mut secrets = self.all(&self.site.current_reader().await?)?;
        self.ask_robots(&mut secrets).await?;
        Ok(v1::ListSecretsResponse { secrets })
    }

    pub(crate) async fn delete(&self, request: v1::DeleteSecretRequest) -> Result<v1::SecretInfo, Error> {
        let known = existing(&self.site.current_reader().await?, &request.name)?;
        let mut changes = Changes::default();
        changes.delete(&known);
        changes.commit(&self.site).await?;
        Ok(self.info(&known, &self.robots()?))
    }

    /// The current value of the secret `name`, if `robot` may use it for `job`, which may stand for a mail trigger.
    pub(crate) async fn open(&self, robot: NodeId, job: JobId, name: &str) -> Result<Option<String>, Error> {
        let state = self.site.current_reader().await?;
        let Some(secret) = documents::get::<Secret>(&state, name)? else { return Ok(None) };
        let user = match held(&state, job)? {
            Some(held) => Some(held),
            None => self.watched(&state, robot, job, name)?,
        };
        rules::user_at(robot, user)?.check(&state, self.site.name(), name)?;
        self.decrypt(&state, &secret).map(Some)
    }

    /// The mail trigger that calls tools as `caller`, if it has the secret `name` and `robot` may watch its mailbox.
    fn watched(&self, state: &StateReader, robot: NodeId, caller: JobId, name: &str) -> Result<Option<HeldJob>, Error> {
        let (all, nodes) = (triggers::all(state).map_err(read_failed)?, self.site.nodes()?);
        let trigger = all.iter().find(|(_, trigger)| trigger.caller() == caller && !trigger.is_disabled);
        let mail = trigger.and_then(|(_, trigger)| trigger.mail()).filter(|mail| mail.secret == name);
        let mail = mail.filter(|mail| nodes.iter().any(|node| node.id == robot && rules::may_watch(node, mail)));
        // Only callers without a scope set triggers.
        Ok(mail.map(|mail| HeldJob {
            holder: robot,
            user: SecretUser { namespace: mail.namespace.clone(), is_team: false },
        }))
    }

    /// The last change of the secret `name`, from this node's copy of the state.
    ///
    /// # Errors
    /// If it does not exist, or the service that is its `user` may not use it.
    pub fn changed_at(&self, user: &SecretUser, name: &str) -> Result<Timestamp, Error> {
        Ok(for_service(&self.site.reader()?, self.site.name(), user, name)?.changed_at)
    }

    /// Its value. The caller has checked that this node leads, and who receives the value.
    ///
    /// # Errors
    /// The same, and if it cannot be decrypted.
    pub fn open_for_service(&self, user: &SecretUser, name: &str) -> Result<String, Error> {
        let state = self.site.reader()?;
        let secret = for_service(&state, self.site.name(), user, name)?;
        self.decrypt(&state, &secret)
    }

    /// The names of the secrets that all namespaces may use, from this node's copy of the state.
    ///
    /// # Errors
    /// If the store failed.
    pub fn for_all_namespaces(&self) -> Result<Vec<String>, Error> {
        let all = self.all(&self.site.reader()?)?.into_iter();
        Ok(all.filter(|secret| secret.namespaces == [rules::ALL_NAMESPACES]).map(|secret| secret.name).collect())
    }

    /// Whether this node's copy of the state, which may be old, has the secret `name`.
    pub(crate) fn is_known_here(&self, name: &str) -> Result<bool, Error> {
        Ok(documents::get::<Secret>(&self.site.reader()?, name)?.is_some())
    }

    fn decrypt(&self, state: &StateReader, secret: &Stored<Secret>) -> Result<String, Error> {
        let value = Cipher::of_site(&self.trust, state)?.decrypt(&secret.name, &secret.namespaces, &secret.encrypted);
        value.map_err(|error| {
            error.with_next_step(format!("Store it again with `fleetctl secret set {}`.", secret.name))
        })
    }

    /// The nodes by name, with the secrets that their robots may use.
    pub(crate) fn robots(&self) -> Result<BTreeMap<String, AllowedSecrets>, Error> {
        let profiles = self.site.nodes()?.into_iter().map(|node| node.profile);
        Ok(profiles.map(|profile| (profile.name, AllowedSecrets::among(&profile.capabilities))).collect())
    }

    fn all(&self, state: &StateReader) -> Result<Vec<v1::SecretInfo>, Error> {
        let (mut all, robots) = (Vec::<v1::SecretInfo>::new(), self.robots()?);
        loop {
            let page = documents::list::<Secret>(state, all.last().map(|last| last.name.as_str()), SECRETS_PER_READ)?;
            all.extend(page.iter().map(|secret| self.info(secret, &robots)));
            if page.len() < SECRETS_PER_READ {
                return Ok(all);
            }
        }
    }

    fn info(&self, secret: &Stored<Secret>, robots: &BTreeMap<String, AllowedSecrets>) -> v1::SecretInfo {
        let names = robots.iter().filter(|(_, allowed)| allowed.has(&secret.name)).map(|(name, _)| name.clone());
        v1::SecretInfo {
            name: secret.name.clone(),
            site: self.site.name().to_owned(),
            namespaces: secret.namespaces.clone(),
            created_ms: secret.created_ms,
            changed_ms: secret.changed_at.0,
            robots: Some(v1::SecretRobots { names: names.collect(), ..v1::SecretRobots::default() }),
            change_warnings: self.local.as_ref().map(|local| (local.change_warnings)(&secret.name)).unwrap_or_default(),
        }
    }
}

fn existing(state: &StateReader, name: &str) -> Result<Stored<Secret>, Error> {
    rules::check_name(name)?;
    documents::get(state, name)?.ok_or_else(|| {
        not_found("secret", name).with_next_step("Run `fleetctl secret list` for all, or ask an administrator.")
    })
}

/// The secret `name` for the service that is its `user`. A team does not learn whether a secret of others exists.
fn for_service(state: &StateReader, site: &str, user: &SecretUser, name: &str) -> Result<Stored<Secret>, Error> {
    let missing = || not_found("secret", name).with_next_step(format!("Store it with `fleetctl secret set {name}`."));
    user.check(state, site, name)?;
    documents::get::<Secret>(state, name)?.ok_or_else(missing)
}

/// `job`, if a robot holds it.
pub(crate) fn held(state: &StateReader, job: JobId) -> Result<Option<HeldJob>, Error> {
    let assignment = jobs::job(state, job).map_err(read_failed)?.and_then(|job| job.assignment);
    let spec = jobs::spec(state, job).map_err(read_failed)?;
    Ok(assignment.zip(spec).map(|(held, spec)| {
        let user = SecretUser { is_team: spec.principal.author().is_team, namespace: spec.workflow.namespace };
        HeldJob { holder: held.session.node, user }
    }))
}

/// The namespaces that the secret `name` names; none if the site does not store it.
pub(crate) fn namespaces_of(state: &StateReader, name: &str) -> Result<Vec<String>, Error> {
    Ok(documents::get::<Secret>(state, name)?.map(|secret| secret.value.namespaces).unwrap_or_default())
}
