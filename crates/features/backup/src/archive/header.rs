//! The header of an archive, and the key that follows from it.
//!
//! Its fields: magic, version, whether it is encrypted, Argon2id's memory and passes, salt, a check value for the passphrase,
//! and the SHA-256 of all these. So a wrong passphrase and a damaged file give different errors.

use std::io::{Read, Write};

use argon2::{Algorithm, Argon2, Params, Version};
use aws_lc_rs::aead::{AES_256_GCM, LessSafeKey, UnboundKey};
use fleet_archives::Passphrase;
use fleet_core::{Digest, Error, ErrorKind};
use zeroize::Zeroizing;

use super::frames::Seal;
use super::{damaged, unwritten};

const MAGIC: &[u8; 12] = b"FLEETBACKUP\n";
const VERSION: u8 = 1;
/// The version of an archive that may have files of its node.
const VERSION_WITH_NODE_FILES: u8 = 2;
/// Bytes between the version and the checksum.
const FIELDS_BYTES: usize = 1 + 4 + 4 + 16 + 16;
/// The costs of new archives: memory in KiB, and passes.
const COSTS: (u32, u32) = (Params::DEFAULT_M_COST, Params::DEFAULT_T_COST);
/// The highest costs that an archive may demand.
const COSTS_MAX: (u32, u32) = (256 * 1024, 16);

/// Writes a header with a new salt.
pub(super) fn write(
    file: &mut impl Write,
    passphrase: Option<&Passphrase>,
    has_node_files: bool,
) -> Result<Seal, Error> {
    let version = if has_node_files { VERSION_WITH_NODE_FILES } else { VERSION };
    let mut salt = [0; 16];
    aws_lc_rs::rand::fill(&mut salt).map_err(|_| unwritten("no random bytes"))?;
    let (key, check) = passphrase.map(|passphrase| derive(passphrase, &salt, COSTS)).transpose()?.unzip();
    let (flags, check) = ([version, u8::from(key.is_some())], check.unwrap_or_default());
    let header = [&MAGIC[..], &flags, &COSTS.0.to_be_bytes(), &COSTS.1.to_be_bytes(), &salt, &check].concat();
    let digest = Digest::of(&header);
    file.write_all(&header).and_then(|()| file.write_all(&digest.0)).map_err(unwritten)?;
    Ok(Seal::new(digest, key))
}

/// Reads a header, and checks the passphrase if the archive needs one.
pub(super) fn read(file: &mut impl Read, passphrase: Option<&Passphrase>) -> Result<Seal, Error> {
    if take(file).ok().as_ref() != Some(MAGIC) {
        return Err(Error::new(ErrorKind::InvalidInput, "the file is not a backup of Fleet"));
    }
    let [version] = take(file)?;
    let fields: [u8; FIELDS_BYTES] = take(file)?;
    let digest = Digest::of(&[&MAGIC[..], &[version], &fields].concat());
    if take(file)? != digest.0 {
        return Err(damaged("its header has a wrong checksum"));
    }
    if ![VERSION, VERSION_WITH_NODE_FILES].contains(&version) {
        return Err(Error::new(ErrorKind::Unsupported, format!("the archive has the unknown format {version}"))
            .with_next_step("Use the release of Fleet that wrote it, or a later one."));
    }
    let mut fields = fields.as_slice();
    if take(&mut fields)? == [0] {
        return Ok(Seal::new(digest, None));
    }
    let costs = (u32::from_be_bytes(take(&mut fields)?), u32::from_be_bytes(take(&mut fields)?));
    if costs.0 > COSTS_MAX.0 || costs.1 > COSTS_MAX.1 {
        return Err(damaged("its header demands too much memory or time"));
    }
    let locked = |problem: &str| {
        Error::new(ErrorKind::FailedPrecondition, format!("decrypt the archive: {problem}"))
            .with_next_step("Give its passphrase with `--passphrase-file FILE` or FLEET_BACKUP_PASSPHRASE.")
            .with_next_step_without_flags("Give its passphrase with FLEET_BACKUP_PASSPHRASE.")
    };
    let passphrase = passphrase.ok_or_else(|| locked("there is no passphrase"))?;
    let (key, check) = derive(passphrase, &take(&mut fields)?, costs)?;
    if take(&mut fields)? != check {
        return Err(locked("the passphrase is wrong"));
    }
    Ok(Seal::new(digest, Some(key)))
}

fn take<const N: usize>(from: &mut impl Read) -> Result<[u8; N], Error> {
    let mut bytes = [0; N];
    from.read_exact(&mut bytes).map(|()| bytes).map_err(|_| damaged("it is truncated"))
}

/// The key, and the check value for the passphrase.
fn derive(passphrase: &Passphrase, salt: &[u8; 16], costs: (u32, u32)) -> Result<(LessSafeKey, [u8; 16]), Error> {
    let mut bytes = Zeroizing::new([0; 48]);
    Params::new(costs.0, costs.1, 1, Some(bytes.len()))
        .map(|params| Argon2::new(Algorithm::Argon2id, Version::V0x13, params))
        .and_then(|argon| argon.hash_password_into(passphrase.expose().as_bytes(), salt, bytes.as_mut_slice()))
        .map_err(|error| damaged(format!("derive its key: {error}")))?;
    let (key, mut check) = bytes.split_at(32);
    let key = UnboundKey::new(&AES_256_GCM, key).map_err(|_| Error::new(ErrorKind::Internal, "create a key"))?;
    Ok((LessSafeKey::new(key), take(&mut check)?))
}
