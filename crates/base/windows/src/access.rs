//! Private files and folders. Their access list names one account, the system and the administrators, and inherits nothing.

use std::ffi::c_void;
use std::fs::File;
use std::io;
use std::os::windows::io::AsRawHandle;
use std::path::Path;
use std::ptr::{null, null_mut};
use std::sync::OnceLock;

use windows_sys::Win32::Foundation::{GENERIC_READ, GENERIC_WRITE, LocalFree};
use windows_sys::Win32::Security::Authorization::{
    ConvertSidToStringSidW, ConvertStringSecurityDescriptorToSecurityDescriptorW, ConvertStringSidToSidW,
    GetNamedSecurityInfoW, SDDL_REVISION_1, SE_FILE_OBJECT, SetNamedSecurityInfoW,
};
use windows_sys::Win32::Security::{
    ACCESS_ALLOWED_ACE, ACE_HEADER, ACL, DACL_SECURITY_INFORMATION, GetAce, GetSecurityDescriptorControl,
    GetSecurityDescriptorDacl, GetTokenInformation, LookupAccountNameW, OWNER_SECURITY_INFORMATION,
    PROTECTED_DACL_SECURITY_INFORMATION, PSID, SE_DACL_PROTECTED, SECURITY_ATTRIBUTES, TOKEN_QUERY, TOKEN_USER,
    TokenUser, UNPROTECTED_DACL_SECURITY_INFORMATION,
};
use windows_sys::Win32::Storage::FileSystem::{
    CREATE_NEW, CreateDirectoryW, CreateFileW, FILE_ATTRIBUTE_NORMAL, FILE_SHARE_DELETE, FILE_SHARE_READ,
    FILE_SHARE_WRITE,
};
use windows_sys::Win32::System::Registry::{HKEY_LOCAL_MACHINE, RRF_RT_REG_SZ, RegGetValueW};
use windows_sys::Win32::System::Threading::{GetCurrentProcess, OpenProcessToken};

use crate::{check, check_code, own, size, wide, wide_path};

/// The group that has every account.
pub(crate) const EVERYONE: &str = "S-1-1-0";
/// Stands for the owner of a file.
const OWNER: &str = "S-1-3-4";
/// The types of entries in an access list.
const ALLOWS: u8 = 0;
const DENIES: u8 = 1;
/// The flag of an entry that comes from the folder.
const INHERITED: u8 = 0x10;
/// The rights in an entry. Reading includes passing through a folder.
const EVERYTHING: &str = "FA";
const READING: &str = "0x1200a9";

/// Memory that a call has allocated for its caller.
pub(crate) struct Allocated(pub(crate) *mut c_void);

impl Drop for Allocated {
    fn drop(&mut self) {
        // SAFETY: The pointer is null or from `LocalAlloc`, and nothing uses it any more.
        unsafe { LocalFree(self.0) };
    }
}

/// Who may use a file or folder. Accounts are security identifiers, such as `S-1-5-18`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Access {
    /// Its owner, who can change the access list.
    pub owner: String,
    /// The accounts and groups with any right to it.
    pub allowed: Vec<String>,
}

/// The account of this process.
pub fn own_account() -> io::Result<String> {
    // A thread with a restricted token may be unable to ask.
    static ACCOUNT: OnceLock<String> = OnceLock::new();
    match ACCOUNT.get() {
        Some(account) => Ok(account.clone()),
        None => account_in_token().map(|account| ACCOUNT.get_or_init(|| account).clone()),
    }
}

fn account_in_token() -> io::Result<String> {
    let mut token = null_mut();
    // SAFETY: The call writes one handle, which nothing else closes.
    let token = unsafe {
        check(OpenProcessToken(GetCurrentProcess(), TOKEN_QUERY, &raw mut token))?;
        own(token)?
    };

    // An identifier has at most 68 bytes, and follows the structure.
    let mut user = [0_u64; 32];
    let mut length = 0;
    // SAFETY: The buffer has the stated size, and is aligned for the structure that the call writes.
    unsafe {
        let buffer = user.as_mut_ptr();
        check(GetTokenInformation(
            token.as_raw_handle(),
            TokenUser,
            buffer.cast(),
            size::<[u64; 32]>(),
            &raw mut length,
        ))?;
        identifier_text((*buffer.cast::<TOKEN_USER>()).User.Sid)
    }
}

/// The account with a name such as `DOMAIN\ada`.
pub fn account_named(name: &str) -> io::Result<String> {
    let name = wide(name)?;
    let mut identifier = [0_u32; 17];
    let mut bytes = size::<[u32; 17]>();
    let mut domain = [0_u16; 256];
    let mut units = 256;
    let mut kind = 0;
    // SAFETY: The name ends with NUL, and both buffers have the stated sizes.
    unsafe {
        check(LookupAccountNameW(
            null(),
            name.as_ptr(),
            identifier.as_mut_ptr().cast(),
            &raw mut bytes,
            domain.as_mut_ptr(),
            &raw mut units,
            &raw mut kind,
        ))?;
        identifier_text(identifier.as_mut_ptr().cast())
    }
}

/// The name of the account under which `service` runs. Fails with `NotFound` if it is not installed.
pub fn account_name_of_service(service: &str) -> io::Result<String> {
    let key = wide(format!(r"SYSTEM\CurrentControlSet\Services\{service}"))?;
    let value = wide("ObjectName")?;

    let mut name = [0_u16; 1024];
    let mut bytes = size::<[u16; 1024]>();
    // SAFETY: Both texts end with NUL, and the buffer has the stated size.
    check_code(unsafe {
        RegGetValueW(
            HKEY_LOCAL_MACHINE,
            key.as_ptr(),
            value.as_ptr(),
            RRF_RT_REG_SZ,
            null_mut(),
            name.as_mut_ptr().cast(),
            &raw mut bytes,
        )
    })?;
    Ok(String::from_utf16_lossy(name.split(|unit| *unit == 0).next().unwrap_or_default()))
}

/// Creates a file for reading and writing, which is private to `account` from its first moment.
pub fn create_file(path: &Path, account: &str) -> io::Result<File> {
    let path = wide_path(path)?;
    // A file server knows a service or a local user under another account, which becomes the owner.
    let descriptor = descriptor(&[account, OWNER], EVERYTHING, false)?;
    let attributes = attributes(&descriptor);
    let rights = GENERIC_READ | GENERIC_WRITE;
    let sharing = FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE;

    // SAFETY: The path and the descriptor outlive the call, and nothing else closes the handle.
    let handle = unsafe {
        own(CreateFileW(path.as_ptr(), rights, sharing, &attributes, CREATE_NEW, FILE_ATTRIBUTE_NORMAL, null_mut()))
    };
    handle.map(File::from)
}

/// Creates a folder that is private to `account`, like everything that is created in it.
pub fn create_folder(path: &Path, account: &str) -> io::Result<()> {
    let path = wide_path(path)?;
    let descriptor = private_descriptor(account, true)?;
    // SAFETY: The path and the descriptor outlive the call.
    check(unsafe { CreateDirectoryW(path.as_ptr(), &attributes(&descriptor)) })
}

/// Makes a file or folder private to `account`. The content of a folder follows, as far as it inherits its rights.
pub fn restrict(path: &Path, account: &str) -> io::Result<()> {
    set_list(path, &private_descriptor(account, path.is_dir())?)
}

/// Like [`restrict`], but `account` can only read.
pub fn restrict_to_reading(path: &Path, account: &str) -> io::Result<()> {
    set_list(path, &descriptor(&[account], READING, path.is_dir())?)
}

fn set_list(path: &Path, descriptor: &Allocated) -> io::Result<()> {
    let path = wide_path(path)?;
    let parts = DACL_SECURITY_INFORMATION | PROTECTED_DACL_SECURITY_INFORMATION;
    let list = list_in(descriptor)?;
    // SAFETY: The list is a part of the descriptor, which outlives the call.
    check_code(unsafe {
        SetNamedSecurityInfoW(path.as_ptr(), SE_FILE_OBJECT, parts, null_mut(), null_mut(), list, null())
    })
}

/// The access list that is a part of `descriptor`.
pub(crate) fn list_in(descriptor: &Allocated) -> io::Result<*mut ACL> {
    let mut list = null_mut();
    let mut is_present = 0;
    let mut is_default = 0;
    // SAFETY: The descriptor is valid, and the call writes a pointer and two numbers.
    check(unsafe { GetSecurityDescriptorDacl(descriptor.0, &raw mut is_present, &raw mut list, &raw mut is_default) })?;
    Ok(list)
}

/// Gives the access list of `from` to the new file `to` in the same folder.
pub fn copy_list(from: &Path, to: &Path) -> io::Result<()> {
    let from = wide_path(from)?;
    let to = wide_path(to)?;

    let mut list = null_mut();
    let mut descriptor = Allocated(null_mut());
    let mut control = 0_u16;
    let mut revision = 0;
    // SAFETY: Both paths end with NUL. The list is a part of the descriptor, which outlives all calls.
    unsafe {
        check_code(GetNamedSecurityInfoW(
            from.as_ptr(),
            SE_FILE_OBJECT,
            DACL_SECURITY_INFORMATION,
            null_mut(),
            null_mut(),
            &raw mut list,
            null_mut(),
            &raw mut descriptor.0,
        ))?;
        check(GetSecurityDescriptorControl(descriptor.0, &raw mut control, &raw mut revision))?;

        // Many shares forbid changing a list, and the new file already inherits from the folder.
        let inherits = control & SE_DACL_PROTECTED == 0;
        if list.is_null() || inherits && !has_own_entry(list)? {
            return Ok(());
        }

        let protection =
            if inherits { UNPROTECTED_DACL_SECURITY_INFORMATION } else { PROTECTED_DACL_SECURITY_INFORMATION };
        let parts = DACL_SECURITY_INFORMATION | protection;
        check_code(SetNamedSecurityInfoW(to.as_ptr(), SE_FILE_OBJECT, parts, null_mut(), null_mut(), list, null()))
    }
}

/// Whether `list` has an entry that is not inherited.
///
/// # Safety
/// `list` is a valid access list.
unsafe fn has_own_entry(list: *const ACL) -> io::Result<bool> {
    // SAFETY: Each entry of a valid list begins with a header.
    unsafe {
        for index in 0..u32::from((*list).AceCount) {
            let mut entry = null_mut();
            check(GetAce(list, index, &raw mut entry))?;
            if (*entry.cast::<ACE_HEADER>()).AceFlags & INHERITED == 0 {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Reads who may use `path`.
pub fn of(path: &Path) -> io::Result<Access> {
    let path = wide_path(path)?;
    let parts = OWNER_SECURITY_INFORMATION | DACL_SECURITY_INFORMATION;

    let mut owner = null_mut();
    let mut list = null_mut();
    let mut descriptor = Allocated(null_mut());
    // SAFETY: The call writes the three pointers. The first two lead into the descriptor, which outlives their use.
    unsafe {
        check_code(GetNamedSecurityInfoW(
            path.as_ptr(),
            SE_FILE_OBJECT,
            parts,
            &raw mut owner,
            null_mut(),
            &raw mut list,
            null_mut(),
            &raw mut descriptor.0,
        ))?;
        // File systems such as FAT have neither owners nor lists.
        let owner = if owner.is_null() { EVERYONE.to_owned() } else { identifier_text(owner)? };
        let allowed = if list.is_null() { vec![EVERYONE.to_owned()] } else { allowed_by(list)? };
        Ok(Access { owner, allowed })
    }
}

/// The accounts to which `list` gives a right. An entry with a condition counts as one for everyone.
///
/// # Safety
/// `list` is a valid access list.
pub(crate) unsafe fn allowed_by(list: *const ACL) -> io::Result<Vec<String>> {
    let mut allowed = Vec::new();
    // SAFETY: Each entry of a valid list begins with a header, whose type tells the rest.
    unsafe {
        for index in 0..u32::from((*list).AceCount) {
            let mut entry = null_mut();
            check(GetAce(list, index, &raw mut entry))?;
            match (*entry.cast::<ACE_HEADER>()).AceType {
                ALLOWS => {
                    let identifier = &raw mut (*entry.cast::<ACCESS_ALLOWED_ACE>()).SidStart;
                    allowed.push(identifier_text(identifier.cast())?);
                }
                DENIES => {}
                _ => allowed.push(EVERYONE.to_owned()),
            }
        }
    }
    Ok(allowed)
}

/// The usual spelling of a security identifier.
///
/// # Safety
/// `identifier` is valid.
pub(crate) unsafe fn identifier_text(identifier: PSID) -> io::Result<String> {
    let mut text = null_mut();
    // SAFETY: The call allocates a text that ends with NUL.
    unsafe {
        check(ConvertSidToStringSidW(identifier, &raw mut text))?;
        let _allocated = Allocated(text.cast());
        let length = (0..).take_while(|index| *text.add(*index) != 0).count();
        Ok(String::from_utf16_lossy(std::slice::from_raw_parts(text, length)))
    }
}

/// The security identifier with this usual spelling.
pub(crate) fn identifier(text: &str) -> io::Result<Allocated> {
    let text = wide(text)?;
    let mut identifier = Allocated(null_mut());
    // SAFETY: The text ends with NUL, and the call writes one pointer.
    check(unsafe { ConvertStringSidToSidW(text.as_ptr(), &raw mut identifier.0) })?;
    Ok(identifier)
}

fn private_descriptor(account: &str, is_folder: bool) -> io::Result<Allocated> {
    descriptor(&[account], EVERYTHING, is_folder)
}

fn descriptor(accounts: &[&str], rights: &str, is_folder: bool) -> io::Result<Allocated> {
    let inheritance = if is_folder { "OICI" } else { "" };
    let entries = accounts.iter().map(|account| (*account, rights)).chain([("SY", EVERYTHING), ("BA", EVERYTHING)]);
    let entries = entries.map(|(allowed, rights)| format!("(A;{inheritance};{rights};;;{allowed})"));
    parse_descriptor(&format!("D:P{}", entries.collect::<String>()))
}

/// The security descriptor that `text` describes in SDDL.
pub(crate) fn parse_descriptor(text: &str) -> io::Result<Allocated> {
    let text = wide(text)?;
    let mut descriptor = Allocated(null_mut());
    // SAFETY: The text ends with NUL, and the call writes one pointer.
    check(unsafe {
        ConvertStringSecurityDescriptorToSecurityDescriptorW(
            text.as_ptr(),
            SDDL_REVISION_1,
            &raw mut descriptor.0,
            null_mut(),
        )
    })?;
    Ok(descriptor)
}

pub(crate) fn attributes(descriptor: &Allocated) -> SECURITY_ATTRIBUTES {
    SECURITY_ATTRIBUTES {
        nLength: size::<SECURITY_ATTRIBUTES>(),
        lpSecurityDescriptor: descriptor.0,
        bInheritHandle: 0,
    }
}
