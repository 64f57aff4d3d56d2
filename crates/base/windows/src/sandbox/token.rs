//! The restricted token: a copy of this process's token that has lost its groups' and its account's reach.

use std::fs::File;
use std::io;
use std::os::windows::io::{AsRawHandle, OwnedHandle};
use std::ptr::{null, null_mut};

use windows_sys::Win32::Security::{
    CreateRestrictedToken, DACL_SECURITY_INFORMATION, DISABLE_MAX_PRIVILEGE, GetLengthSid, GetTokenInformation,
    ImpersonateLoggedOnUser, SID_AND_ATTRIBUTES, SetKernelObjectSecurity, SetTokenInformation, TOKEN_ADJUST_DEFAULT,
    TOKEN_ASSIGN_PRIMARY, TOKEN_DEFAULT_DACL, TOKEN_DUPLICATE, TOKEN_GROUPS, TOKEN_INFORMATION_CLASS,
    TOKEN_MANDATORY_LABEL, TOKEN_QUERY, TokenDefaultDacl, TokenIntegrityLevel, TokenLogonSid,
};
use windows_sys::Win32::Storage::FileSystem::WRITE_DAC;
use windows_sys::Win32::System::Threading::{GetCurrentProcess, OpenProcessToken};

use super::{Grant, Identity, Right, entries, unique_number};
use crate::access::{self, Allocated, EVERYONE, identifier, identifier_text};
use crate::{check, own, size};

/// The groups to which Windows opens its own files and devices: everyone, the users, and restricted code.
pub(super) const PUBLIC_GROUPS: [&str; 3] = [EVERYONE, "S-1-5-32-545", "S-1-5-12"];
const ADMINISTRATORS: &str = "S-1-5-32-544";
const LOW_INTEGRITY: &str = "S-1-16-4096";
/// The attribute of an identifier that is an integrity level.
const IS_INTEGRITY: u32 = 0x20;
/// The file in the temporary folder whose lock a process holds while it changes access lists.
const LOCK_NAME: &str = "fleet-access-lists.lock";

/// The rights of one program and its descendants, or of one thread.
#[derive(Debug)]
pub struct Token {
    pub(super) handle: OwnedHandle,
    /// The identity that only this token has.
    pub(super) own: Identity,
}

impl Token {
    /// Enters `grants` into the access lists of their files, and returns a token with their identities.
    ///
    /// The first grant for a folder visits all its files.
    ///
    /// # Errors
    /// If a path cannot be opened for writing, or cannot be closed.
    pub fn with(grants: &[Grant]) -> io::Result<Self> {
        let own = Identity::of(unique_number());
        let mut restricting = Vec::from(PUBLIC_GROUPS.map(str::to_owned));
        let original = token_of_process()?;
        restricting.extend(sign_in_of(&original));
        restricting.extend(grants.iter().map(|grant| grant.identity.0.clone()));
        restricting.sort();
        restricting.dedup();
        enter_all(grants, &restricting)?;

        restricting.extend([Identity::common().0, own.0.clone()]);
        let token = Self { handle: restricted(&original, &restricting)?, own };
        token.keep_new_objects_private()?;
        token.lower_integrity()?;
        Ok(token)
    }

    /// Gives this thread the rights of the token for the rest of its life.
    pub fn confine_thread(&self) -> io::Result<()> {
        // SAFETY: The handle is open.
        check(unsafe { ImpersonateLoggedOnUser(self.handle.as_raw_handle()) })
    }

    /// The entries for an object that this token may use, and no other restricted one.
    pub(super) fn private_list(&self) -> io::Result<String> {
        Ok(format!("D:(A;;GA;;;SY)(A;;GA;;;{})(A;;GA;;;{})", access::own_account()?, self.own.0))
    }

    /// With the usual list for new objects, a program could open neither its own children nor its own token.
    fn keep_new_objects_private(&self) -> io::Result<()> {
        let descriptor = access::parse_descriptor(&self.private_list()?)?;
        self.set(TokenDefaultDacl, &TOKEN_DEFAULT_DACL { DefaultDacl: access::list_in(&descriptor)? }, 0)?;
        // SAFETY: The handle is open, and the descriptor outlives the call.
        check(unsafe { SetKernelObjectSecurity(self.handle.as_raw_handle(), DACL_SECURITY_INFORMATION, descriptor.0) })
    }

    fn lower_integrity(&self) -> io::Result<()> {
        let level = identifier(LOW_INTEGRITY)?;
        let label = TOKEN_MANDATORY_LABEL { Label: SID_AND_ATTRIBUTES { Sid: level.0, Attributes: IS_INTEGRITY } };
        // SAFETY: The identifier is valid.
        self.set(TokenIntegrityLevel, &label, unsafe { GetLengthSid(level.0) })
    }

    fn set<T>(&self, class: TOKEN_INFORMATION_CLASS, value: &T, further_bytes: u32) -> io::Result<()> {
        let bytes = size::<T>() + further_bytes;
        // SAFETY: The callers give the structure of the class, and keep alive what it points to. The call copies that.
        check(unsafe { SetTokenInformation(self.handle.as_raw_handle(), class, (&raw const *value).cast(), bytes) })
    }
}

/// Enters `grants` for a token with the `restricting` identifiers.
fn enter_all(grants: &[Grant], restricting: &[String]) -> io::Result<()> {
    // Of two processes that change a list at once, one would undo the other's entry.
    let lock = File::options().append(true).read(true).create(true).open(std::env::temp_dir().join(LOCK_NAME))?;
    lock.lock()?;

    // Whether a path must be closed depends on what the other grants have opened.
    let (closing, opening): (Vec<_>, Vec<_>) = grants.iter().partition(|grant| grant.right == Right::Nothing);
    opening.into_iter().chain(closing).try_for_each(|grant| entries::enter(grant, restricting))
}

fn token_of_process() -> io::Result<OwnedHandle> {
    // The handle of a restricted copy has the same rights.
    let rights = TOKEN_QUERY | TOKEN_DUPLICATE | TOKEN_ASSIGN_PRIMARY | TOKEN_ADJUST_DEFAULT | WRITE_DAC;
    let mut token = null_mut();
    // SAFETY: The call writes one handle, which nothing else closes.
    unsafe {
        check(OpenProcessToken(GetCurrentProcess(), rights, &raw mut token))?;
        own(token)
    }
}

/// The identifier of the sign-in, if `token` has one. Programs need it to create named objects, such as a mutex.
fn sign_in_of(token: &OwnedHandle) -> Option<String> {
    let mut buffer = [0_u64; 32];
    let mut length = 0;
    // SAFETY: The buffer has the stated size, and is aligned for the structure that the call writes.
    unsafe {
        let groups = buffer.as_mut_ptr().cast::<TOKEN_GROUPS>();
        let bytes = size::<[u64; 32]>();
        check(GetTokenInformation(token.as_raw_handle(), TokenLogonSid, groups.cast(), bytes, &raw mut length)).ok()?;
        if (*groups).GroupCount == 0 { None } else { identifier_text((*groups).Groups[0].Sid).ok() }
    }
}

/// A copy of `original` whose only privilege is to pass through folders, and for which the administrators' entries only deny.
fn restricted(original: &OwnedHandle, restricting: &[String]) -> io::Result<OwnedHandle> {
    let plain = |identifier: &Allocated| SID_AND_ATTRIBUTES { Sid: identifier.0, Attributes: 0 };
    let administrators = identifier(ADMINISTRATORS)?;
    let identifiers = restricting.iter().map(|text| identifier(text)).collect::<io::Result<Vec<_>>>()?;
    let restricting: Vec<_> = identifiers.iter().map(plain).collect();
    let count = u32::try_from(restricting.len()).map_err(io::Error::other)?;

    let mut token = null_mut();
    // SAFETY: Both lists have the stated lengths, their identifiers outlive the call, and nothing else closes the new handle.
    unsafe {
        check(CreateRestrictedToken(
            original.as_raw_handle(),
            DISABLE_MAX_PRIVILEGE,
            1,
            &plain(&administrators),
            0,
            null(),
            count,
            restricting.as_ptr(),
            &raw mut token,
        ))?;
        own(token)
    }
}
