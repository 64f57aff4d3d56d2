//! References to files that arrived with a form. Pure.
//!
//! The input of a job has such a text in place of each file. The content is among the files of that job, so the reference is valid on
//! every robot, unlike a path.

use std::fmt;

use crate::text::{cut, is_direction_mark};
use crate::{Digest, JobId};

/// The built-in function that returns the content of an upload. No workflow can call a name with a colon.
pub const READ_FUNCTION: &str = "upload:read";
const PREFIX: &str = "upload:";
const STEM_BYTES_MAX: usize = 100;
const EXTENSION_BYTES_MAX: usize = 16;

/// An uploaded file, written as `upload:JOB/SHA256/SIZE/NAME`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Upload {
    /// The job that the form has started.
    pub job: JobId,
    /// The checksum of the content.
    pub digest: Digest,
    /// Its size, bytes.
    pub size: u64,
    /// A result of [`file_name`].
    pub name: String,
}

impl Upload {
    /// Reads a reference. `None` for any other text.
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.strip_prefix(PREFIX)?.splitn(4, '/');
        Some(Self {
            job: parts.next()?.parse().ok()?,
            digest: Digest::from_hex(parts.next()?)?,
            size: parts.next()?.parse().ok()?,
            name: parts.next().filter(|name| file_name(name) == *name)?.to_owned(),
        })
    }
}

impl fmt::Display for Upload {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{PREFIX}{}/{}/{}/{}", self.job, self.digest, self.size, self.name)
    }
}

/// The name that a browser has `sent`, as a name that Linux and Windows accept. It has no folder, and keeps its extension.
pub fn file_name(sent: &str) -> String {
    let is_reserved = |letter: char| letter.is_control() || is_direction_mark(letter) || "<>:\"|?*".contains(letter);
    let name = sent.rsplit(['/', '\\']).next().unwrap_or_default().replace(is_reserved, "_");
    let name = name.trim_matches(['.', ' ']);

    let first = name.split('.').next().unwrap_or_default().trim_end().to_ascii_lowercase();
    let is_device = ["con", "prn", "aux", "nul", "com", "lpt"].contains(&first.trim_end_matches(char::is_numeric));
    let name = if is_device || name.is_empty() { format!("_{name}") } else { name.to_owned() };
    if name.len() <= STEM_BYTES_MAX + EXTENSION_BYTES_MAX {
        return name;
    }

    let extension = name.rfind('.').map(|dot| &name[dot..]).filter(|end| end.len() < EXTENSION_BYTES_MAX);
    format!("{}~{}", cut(&name, STEM_BYTES_MAX), extension.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_of_an_upload_stays_in_its_folder() {
        for (sent, name) in [
            ("März 1.PDF", "März 1.PDF"),
            ("../../a.pdf", "a.pdf"),
            ("C:\\Users\\a:b?.txt. ", "a_b_.txt"),
            ("..", "_"),
            ("NUL.txt", "_NUL.txt"),
            (&format!("{}.pdf", "ü".repeat(300)), &format!("{}~.pdf", "ü".repeat(50))),
        ] {
            let upload = Upload { job: JobId::generate(), digest: Digest::of(b""), size: 0, name: file_name(sent) };
            assert_eq!(upload.name, name);
            assert_eq!(Upload::parse(&format!("{upload}/../b")), None);
            assert_eq!(Upload::parse(&upload.to_string()), Some(upload));
        }
    }
}
