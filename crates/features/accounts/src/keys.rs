//! API keys: create, list, rotate and revoke.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::{Clock, Error, ErrorKind, SystemClock, Timestamp};
use fleet_model::accounts::access;
use fleet_model::accounts::command::AccessCommand;
use fleet_model::accounts::record::{AccessKind, AccessRow};
use fleet_model::command::Action;
use fleet_model::members::command::TrustEntry;
use fleet_model::members::record::TrustKind;
use fleet_protocol::api_key::Allowed;
use fleet_protocol::pb::v1;
use fleet_protocol::roles::Rights;
use fleet_protocol::scope::Scope;
use fleet_site_access::keeper::{TrustKeeper, rows_of};
use fleet_site_access::{Site, next_beat, not_found, read_failed};
use fleet_store::{Payload, StateReader};
use fleet_trust::api_key;
use serde::{Deserialize, Serialize};

use super::{change, put, roles, row, rows};

/// The default lifetime.
const LIFETIME_DEFAULT: Duration = Duration::from_secs(90 * 86_400);
/// The longest lifetime.
const LIFETIME_MAX: Duration = Duration::from_secs(366 * 86_400);
/// The default time for which a rotated key remains valid.
const OVERLAP_DEFAULT: Duration = Duration::from_secs(86_400);
/// How long an expired key is listed.
const EXPIRED_KEPT: Duration = Duration::from_secs(30 * 86_400);
/// Expired keys that are deleted when a key is created.
const DELETED_AT_ONCE: usize = 10;
const NAME_BYTES_MAX: usize = 63;
/// Hexadecimal digits of a complete serial number.
const SERIAL_DIGITS: usize = 32;
/// Interval at which the leader revokes rotated keys.
const LOOK_EVERY: Duration = Duration::from_secs(10);

/// The description of a key, in the row with its serial number.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct KeyRow {
    name: String,
    role: String,
    expires_ms: u64,
    /// When the leader revokes it, because another key has replaced it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    ends_ms: Option<u64>,
    /// Whether it is the certificate of an operator.
    #[serde(default)]
    is_certificate: bool,
    #[serde(default, skip_serializing_if = "Scope::is_unlimited")]
    scope: Scope,
}

/// A key of the site.
struct Known {
    serial: String,
    row: AccessRow,
    value: KeyRow,
    is_revoked: bool,
}

impl Known {
    /// When it expires or, if another key has replaced it, is revoked.
    fn ends_ms(&self) -> u64 {
        self.value.ends_ms.map_or(self.value.expires_ms, |ends| ends.min(self.value.expires_ms))
    }

    fn described(&self, now: Timestamp) -> v1::Key {
        let state = if self.is_revoked {
            "revoked"
        } else if now.0 > self.value.expires_ms {
            "expired"
        } else {
            "valid"
        };
        v1::Key {
            key_id: self.serial.clone(),
            name: self.value.name.clone(),
            role: self.value.role.clone(),
            created_ms: self.row.created_at.0,
            expires_ms: self.ends_ms(),
            state: state.to_owned(),
            kind: if self.value.is_certificate { "certificate" } else { "key" }.to_owned(),
            scope: Some(self.value.scope.clone().into()),
            used_ms: 0,
        }
    }
}

/// Creates a key.
///
/// # Errors
/// `InvalidInput` for an exceeded limit or an unknown role.
pub async fn create(
    site: &Site,
    keeper: &TrustKeeper,
    request: v1::CreateKeyRequest,
) -> Result<v1::CreateKeyResponse, Error> {
    let refused = |message: &str| Error::new(ErrorKind::InvalidInput, format!("create an API key: {message}"));
    let v1::CreateKeyRequest { name, role, ttl_ms, scope } = request;
    let scope = Scope::from(scope);
    scope.check(&role)?;
    // Names are sent in headers, which allow only ASCII.
    let is_printable = name.bytes().all(|byte| (b' '..=b'~').contains(&byte));
    if !(1..=NAME_BYTES_MAX).contains(&name.len()) || !is_printable {
        return Err(refused("its name must have 1 to 63 letters, digits or signs of ASCII"));
    }
    let lifetime = ttl_ms.map_or(LIFETIME_DEFAULT, Duration::from_millis);
    if lifetime.is_zero() || lifetime > LIFETIME_MAX {
        return Err(refused("it must be valid for 1 ms to 366 days"));
    }
    let state = site.current_reader().await?;
    let rights = Rights { scope: scope.clone(), ..roles::rights(&state, &role)? };
    let now = SystemClock.now();
    // The clock that judges keys stays ahead for a while after the system's clock was set back.
    let times = (now, keeper.now().saturating_add(lifetime));
    let key = api_key::issue(&*keeper.authority(&state)?, &name, Allowed::Rights(rights), times)?;
    delete_expired(site, &state, now).await?;
    let (serial, expires_ms) = (key.grant.serial.clone(), key.grant.not_after().0);
    let value = KeyRow { name, role, expires_ms, ends_ms: None, is_certificate: false, scope };
    put(site, (AccessKind::Key, &serial), &value, None).await?;
    let row = AccessRow { value: Payload::default(), created_at: now };
    let info = Known { serial, row, value, is_revoked: false }.described(now);
    Ok(v1::CreateKeyResponse { key: key.as_str().to_owned(), info: Some(info) })
}

/// Deletes the descriptions of keys that expired long ago.
async fn delete_expired(site: &Site, state: &StateReader, now: Timestamp) -> Result<(), Error> {
    let is_old = |key: &&Known| Timestamp(key.value.expires_ms).saturating_add(EXPIRED_KEPT) < now;
    for key in all(state)?.iter().filter(is_old).take(DELETED_AT_ONCE) {
        for kind in [AccessKind::KeyUse, AccessKind::Key] {
            match change(site, AccessCommand::Delete { kind, name: key.serial.clone() }).await {
                // The key was never used, or another call has deleted it.
                Err(error) if error.kind == ErrorKind::NotFound => {}
                result => result?,
            }
        }
    }
    Ok(())
}

/// The keys that the site has created, newest first, and the certificates of operators. `own` is the certificate of the caller,
/// with the end of its validity: the first release has not recorded any.
///
/// # Errors
/// If this node does not lead or the store failed.
pub async fn list(site: &Site, own: Option<(String, Timestamp)>) -> Result<v1::ListKeysResponse, Error> {
    if let Some((serial, not_after)) = own
        && access::row(&site.current_reader().await?, AccessKind::Key, &serial).map_err(read_failed)?.is_none()
    {
        note_certificate(site, &serial, "admin.json", not_after).await?;
    }
    let now = SystemClock.now();
    let state = site.current_reader().await?;
    let with_use = |key: &Known| {
        let used_ms = row(&state, AccessKind::KeyUse, &key.serial)?.map_or(0, |(_, used_ms)| used_ms);
        Ok(v1::Key { used_ms, ..key.described(now) })
    };
    Ok(v1::ListKeysResponse { keys: all(&state)?.iter().map(with_use).collect::<Result<_, Error>>()? })
}

/// The keys and the certificates of operators in this node's copy of the state, without their last use.
///
/// # Errors
/// If the store failed.
pub fn known_keys(state: &StateReader, now: Timestamp) -> Result<Vec<v1::Key>, Error> {
    Ok(all(state)?.iter().map(|key| key.described(now)).collect())
}

/// Stores that the key `serial` was used, if this site has created it.
pub(super) async fn note_use(site: &Site, serial: &str, at: Timestamp) -> Result<(), Error> {
    let state = site.reader()?;
    let known = row::<u64>(&state, AccessKind::KeyUse, serial)?;
    if row::<KeyRow>(&state, AccessKind::Key, serial)?.is_none() || known.as_ref().is_some_and(|(_, ms)| *ms >= at.0) {
        return Ok(());
    }
    drop(state);
    put(site, (AccessKind::KeyUse, serial), &at.0, known.as_ref().map(|(row, _)| row)).await
}

/// Revokes the key whose id begins with `id`. It is no error if the key was revoked before. A complete id need not be known:
/// a stolen authority can sign keys that the site has not created. `own` is the serial number of the caller's credential.
///
/// # Errors
/// `NotFound` if no key has this id, `InvalidInput` if several have it or it is also a name, `FailedPrecondition` if it is the
/// caller's and nobody else could manage the access to the site.
pub async fn revoke(site: &Site, id: &str, own: Option<String>) -> Result<v1::RevokeKeyResponse, Error> {
    let is_complete = id.len() == SERIAL_DIGITS && id.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    let serial = match find(&site.current_reader().await?, id) {
        Ok(key) => key.serial,
        Err(error) if error.kind == ErrorKind::NotFound && is_complete => id.to_owned(),
        Err(error) => return Err(error),
    };
    if own.as_ref() == Some(&serial) && !has_other_admin(site, &serial).await? {
        let message = format!(
            "revoke {serial}: it is your own credential, and the only one that may manage the access to the site"
        );
        return Err(Error::new(ErrorKind::FailedPrecondition, message)
            .with_next_step("Create another one first: `fleetctl key create NAME --role admin`."));
    }
    revoke_serial(site, &serial).await?;
    Ok(v1::RevokeKeyResponse { key_id: serial })
}

/// Whether somebody without the credential `serial` may manage the access to the site.
async fn has_other_admin(site: &Site, serial: &str) -> Result<bool, Error> {
    let (admin, now) = (fleet_protocol::roles::Role::Admin.as_str(), SystemClock.now());
    let is_valid =
        |key: &Known| !key.is_revoked && now.0 < key.ends_ms() && key.value.role == admin && key.serial != serial;
    let has_key = all(&site.current_reader().await?)?.iter().any(is_valid);
    Ok(has_key || super::users::list(site).await?.users.iter().any(|user| user.role == admin && !user.disabled))
}

async fn revoke_serial(site: &Site, serial: &str) -> Result<(), Error> {
    let row = TrustEntry { kind: TrustKind::Revoked, name: serial.to_owned(), value: Payload::default() };
    site.propose(Action::PutTrust { rows: vec![row] }).await.map(drop)
}

/// Creates a key or certificate with the name, role and scope of another one, which is revoked later.
///
/// # Errors
/// As [`create`] and [`revoke`].
pub async fn rotate(
    site: &Site,
    keeper: &TrustKeeper,
    request: v1::RotateKeyRequest,
) -> Result<v1::CreateKeyResponse, Error> {
    let old = find(&site.current_reader().await?, &request.key_id)?;
    if old.is_revoked {
        return Err(Error::new(ErrorKind::FailedPrecondition, format!("API key {} was revoked", old.serial))
            .with_next_step("Create a new one: `fleetctl key create`."));
    }
    let KeyRow { name, role, scope, is_certificate, .. } = old.value.clone();
    let created = if is_certificate {
        new_credential(site, keeper, &name).await?
    } else {
        create(site, keeper, v1::CreateKeyRequest { name, role, ttl_ms: request.ttl_ms, scope: Some(scope.into()) })
            .await?
    };
    let overlap = request.overlap_ms.map_or(OVERLAP_DEFAULT, Duration::from_millis);
    let ends = SystemClock.now().saturating_add(overlap).0;
    let ends_ms = Some(old.value.ends_ms.map_or(ends, |earlier| earlier.min(ends)));
    put(site, (AccessKind::Key, &old.serial), &KeyRow { ends_ms, ..old.value }, Some(&old.row)).await?;
    if overlap.is_zero() {
        revoke_serial(site, &old.serial).await?;
    }
    Ok(created)
}

/// A new credential file for an operator, with the addresses of the site's nodes.
async fn new_credential(site: &Site, keeper: &TrustKeeper, name: &str) -> Result<v1::CreateKeyResponse, Error> {
    let endpoints = fleet_site_access::endpoints::for_credential(site.nodes()?, site.group().node());
    let (credential, facts) = keeper.authority(&site.reader()?)?.issue_credential(endpoints, keeper.now())?;
    note_certificate(site, &facts.serial, name, facts.not_after).await?;
    let key = serde_json::to_string_pretty(&credential)
        .map_err(|source| Error::new(ErrorKind::Internal, "write a credential").with_source(source))?;
    Ok(v1::CreateKeyResponse { key, info: Some(find(&site.reader()?, &facts.serial)?.described(SystemClock.now())) })
}

/// Records the certificate of an operator, so that it is listed and can be revoked.
///
/// # Errors
/// If this node does not lead.
pub async fn note_certificate(site: &Site, serial: &str, name: &str, not_after: Timestamp) -> Result<(), Error> {
    let role = fleet_protocol::roles::Role::Admin.as_str().to_owned();
    let value = KeyRow {
        name: name.to_owned(),
        role,
        expires_ms: not_after.0,
        ends_ms: None,
        is_certificate: true,
        scope: Scope::default(),
    };
    put(site, (AccessKind::Key, serial), &value, None).await
}

/// As leader, revokes rotated keys when their time is over. Runs as long as the node.
pub async fn end_rotated(site: Site) {
    loop {
        next_beat(LOOK_EVERY).await;
        if site.group().serving_term().is_none() {
            continue;
        }
        if let Err(error) = end_due(&site).await {
            tracing::debug!(error = fleet_core::error::chain(&error), "rotated API keys were not revoked yet");
        }
    }
}

async fn end_due(site: &Site) -> Result<(), Error> {
    let now = SystemClock.now().0;
    let is_due = |key: &&Known| !key.is_revoked && key.value.ends_ms.is_some_and(|ends| ends <= now);
    for key in all(&site.reader()?)?.iter().filter(is_due) {
        revoke_serial(site, &key.serial).await?;
    }
    Ok(())
}

/// The key whose id begins with `id`.
fn find(state: &StateReader, id: &str) -> Result<Known, Error> {
    let (found, others): (Vec<Known>, Vec<Known>) =
        all(state)?.into_iter().partition(|key| !id.is_empty() && key.serial.starts_with(id));

    // A name such as `db` can also be the beginning of another key's id.
    let is_complete = found.iter().any(|key| key.serial == id);
    if let Some(named) = others.iter().find(|key| key.value.name == id && !is_complete) {
        let kind = if found.is_empty() { ErrorKind::NotFound } else { ErrorKind::InvalidInput };
        let next_step =
            format!("Use the id from `fleetctl key list`. The newest key of that name has the id {}.", named.serial);
        return Err(Error::new(kind, format!("`{id}` is the name of an API key, not its id")).with_next_step(next_step));
    }

    let mut found = found.into_iter();
    let key = found.next().ok_or_else(|| not_found("API key", id))?;
    if found.next().is_none() {
        return Ok(key);
    }
    Err(Error::new(ErrorKind::InvalidInput, format!("more than one id of an API key begins with `{id}`"))
        .with_next_step("Use more characters of the id."))
}

/// All keys, newest first.
fn all(state: &StateReader) -> Result<Vec<Known>, Error> {
    let revoked: BTreeSet<String> = rows_of(state, TrustKind::Revoked)?.into_iter().map(|(serial, _)| serial).collect();
    let rows = rows(state, AccessKind::Key)?.into_iter();
    let mut keys: Vec<Known> =
        rows.map(|(serial, row, value)| Known { is_revoked: revoked.contains(&serial), serial, row, value }).collect();
    keys.sort_by_key(|key| std::cmp::Reverse(key.row.created_at));
    Ok(keys)
}

/// A new key without its secret, for the audit log.
pub fn described(created: &v1::CreateKeyResponse) -> String {
    let key = created.info.clone().unwrap_or_default();
    format!("{}: role {}, scope {}", key.name, key.role, Scope::from(key.scope))
}
