//! Trust rows and gossip keys. Their content is opaque; this module decides which rows may be replaced.

use fleet_core::{Digest, GroupId, NodeId};
use fleet_store::Payload;

use crate::command::{Outcome, Refusal};
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::members;
use crate::members::command::TrustEntry;
use crate::members::record::{Keyring, TrustKind, TrustRow};
use crate::members::tables::{KEYRING, TRUST};
use crate::sites::SITE_AUTHORITY;

/// Issued certificates read at once.
const ROWS_PER_SCAN: usize = 256;
/// Precedes a group's id as the owner of a certificate. Without it, a founder could choose the id of a node.
const GROUP_TAG: &[u8] = b"group ";

/// Writes trust rows, all or none.
pub(crate) fn put(scope: &mut Scope<'_, '_>, rows: &[TrustEntry]) -> Result<Outcome, Halt> {
    let mut changed: Vec<&TrustEntry> = Vec::new();
    for entry in rows {
        let twice = changed.iter().any(|other| (other.kind, &other.name) == (entry.kind, &entry.name));
        if twice {
            return Err(Refusal::TrustConflict(entry.name.clone()).into());
        }
        match members::trust(scope.transaction, entry.kind, &entry.name)? {
            Some(known) if known.value == entry.value => {}
            Some(_) if !entry.kind.is_replaceable() => return Err(Refusal::TrustConflict(entry.name.clone()).into()),
            _ => changed.push(entry),
        }
    }
    if changed.is_empty() {
        return Ok(Outcome::Unchanged);
    }
    for entry in changed {
        write(scope, entry.kind, &entry.name, &entry.value)?;
    }
    scope.emit(Event::TrustChanged);
    Ok(Outcome::Done)
}

/// Replaces the certificate of the site's own authority by a later one. The proposer has checked that it is later and
/// for the same key, because certificates are opaque here.
pub(crate) fn renew_authority(
    scope: &mut Scope<'_, '_>,
    replaces: Digest,
    certificate: &Payload,
) -> Result<Outcome, Halt> {
    let known = members::trust(scope.transaction, TrustKind::Authority, SITE_AUTHORITY)?;
    let known = known.ok_or_else(|| Refusal::TrustConflict(SITE_AUTHORITY.to_owned()))?.value;
    if known == *certificate {
        return Ok(Outcome::Unchanged);
    }
    if Digest::of(known.as_slice()) != replaces {
        return Err(Refusal::TrustConflict(SITE_AUTHORITY.to_owned()).into());
    }
    write(scope, TrustKind::Authority, SITE_AUTHORITY, certificate)?;
    scope.emit(Event::TrustChanged);
    Ok(Outcome::Done)
}

/// Replaces the gossip keys by the next generation.
pub(crate) fn put_keyring(scope: &mut Scope<'_, '_>, keyring: &Keyring) -> Result<Outcome, Halt> {
    let known = members::keyring(scope.transaction)?;
    if known == *keyring {
        return Ok(Outcome::Unchanged);
    }
    if keyring.generation != known.generation + 1 {
        return Err(Refusal::KeyringStale(known.generation).into());
    }
    scope.transaction.put(&KEYRING, &(), keyring)?;
    scope.emit(Event::KeyringChanged { generation: keyring.generation });
    Ok(Outcome::Done)
}

/// Records the certificate with this serial number as issued to `node`.
pub(crate) fn note_issued(scope: &mut Scope<'_, '_>, node: NodeId, serial: &str) -> Result<(), Halt> {
    if members::trust(scope.transaction, TrustKind::Issued, serial)?.is_none() {
        write(scope, TrustKind::Issued, serial, &name_of(node))?;
    }
    Ok(())
}

/// Stores the public key to which secrets for `node` are sealed.
pub(crate) fn keep_sealing_key(scope: &mut Scope<'_, '_>, node: NodeId, key: &Payload) -> Result<(), Halt> {
    let name = node.to_string();
    let known = members::trust(scope.transaction, TrustKind::SealingKey, &name)?;
    if known.is_none_or(|known| known.value != *key) {
        write(scope, TrustKind::SealingKey, &name, key)?;
        scope.emit(Event::TrustChanged);
    }
    Ok(())
}

/// Records the certificate with this serial number as issued to the authority of the site with `group`.
pub(crate) fn note_authority(scope: &mut Scope<'_, '_>, group: GroupId, serial: &str) -> Result<(), Halt> {
    if members::trust(scope.transaction, TrustKind::Issued, serial)?.is_none() {
        write(scope, TrustKind::Issued, serial, &name_of_group(group))?;
    }
    Ok(())
}

/// Revokes all certificates that were issued to `node`.
pub(crate) fn revoke_issued(scope: &mut Scope<'_, '_>, node: NodeId) -> Result<(), Halt> {
    revoke_issued_to(scope, &name_of(node))
}

/// Revokes all certificates that were issued to the authority of the site with `group`.
pub(crate) fn revoke_authority(scope: &mut Scope<'_, '_>, group: GroupId) -> Result<(), Halt> {
    revoke_issued_to(scope, &name_of_group(group))
}

fn revoke_issued_to(scope: &mut Scope<'_, '_>, owner: &Payload) -> Result<(), Halt> {
    let mut after: Option<String> = None;
    loop {
        let rows = members::trust_of(scope.transaction, TrustKind::Issued, after.as_deref(), ROWS_PER_SCAN)?;
        let Some((last, _)) = rows.last() else {
            break;
        };
        after = Some(last.clone());
        for (serial, _) in rows.iter().filter(|(_, row)| row.value == *owner) {
            if members::trust(scope.transaction, TrustKind::Revoked, serial)?.is_none() {
                write(scope, TrustKind::Revoked, serial, owner)?;
            }
        }
    }
    scope.emit(Event::TrustChanged);
    Ok(())
}

fn name_of_group(group: GroupId) -> Payload {
    Payload::from([GROUP_TAG, group.as_bytes()].concat())
}

fn name_of(node: NodeId) -> Payload {
    Payload::from(node.as_bytes().to_vec())
}

fn write(scope: &mut Scope<'_, '_>, kind: TrustKind, name: &str, value: &Payload) -> Result<(), Halt> {
    let row = TrustRow { value: value.clone(), at: scope.now };
    Ok(scope.transaction.put(&TRUST, &(kind.number(), name.to_owned()), &row)?)
}
