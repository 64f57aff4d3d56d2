//! The format of an archive: a `header`, then authenticated `frames` with a deflated sequence of [`Entry`].
//!
//! Each entry is a record of the store's codec after its length. An archive names no paths, and each length has a limit.

mod frames;
mod header;

use std::io;
use std::io::{Read, Write};

use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use fleet_archives::Passphrase;
use fleet_core::limits::JOB_FILE_BYTES_MAX;
use fleet_core::{Digest, Error, ErrorKind, JobId, SiteName, Timestamp};
use fleet_model::site::record::Founding;
use fleet_store::{CatalogKey, Payload, Record, codec};
use fleet_trust::authority::Authority;
use frames::{FrameReader, FrameWriter};
use serde::{Deserialize, Serialize};

/// Largest entry: twice the largest file of a job, which is larger than any blob.
const ENTRY_BYTES_MAX: usize = 2 * JOB_FILE_BYTES_MAX;

/// A part of an archive. Add new variants at the end, with a new version in the header.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Entry {
    /// The first entry.
    Manifest(Manifest),
    /// Only in an encrypted archive.
    Keys(Keys),
    /// The settings of the node that wrote the archive, YAML.
    Configuration(String),
    /// The content of a blob.
    Blob(Payload),
    /// A blob that the state references and that no node had.
    LostBlob(Digest),
    /// Rows of the state: key and record.
    Rows(Vec<(Payload, Payload)>),
    /// An entry of the catalog, as a record.
    Catalog(CatalogKey, Payload),
    /// A file of a job.
    File {
        /// The job.
        job: JobId,
        /// The start of its retention.
        at: Timestamp,
        /// The retention that the workflow wants, milliseconds.
        keep_ms: Option<u64>,
        /// Its content.
        content: Payload,
    },
    /// The next part of a file of the node that wrote the archive. From format 2 on.
    NodeFile {
        /// Its kind.
        folder: crate::Folder,
        /// Its name, without a path.
        name: String,
        /// The part.
        part: Payload,
    },
}

impl Record for Entry {
    const NAME: &'static str = "entry of a backup";
}

/// The description of a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// Its id.
    pub id: String,
    /// The version of the program that wrote it.
    pub release: String,
    /// The newest version of commands that the state may contain.
    pub gate: u32,
    /// The archive has every change that was acknowledged before this time.
    pub created_at: Timestamp,
    /// The identity of the site.
    pub founding: Founding,
    /// The epoch of its group.
    pub epoch: u64,
    /// The applied position of the state.
    pub applied: Payload,
}

/// The keys that give a site its identity. `Debug` prints only their sizes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Keys {
    /// The certificates of the site's authority and of the root, DER.
    pub chain: Vec<Payload>,
    /// The authority's key, PKCS #8.
    pub key: Payload,
    /// The permanent secret of links and of gossip between sites.
    pub link_secret: Payload,
    /// The fleet's first site; `None`: this site.
    pub first_site: Option<SiteName>,
}

impl Keys {
    /// The site's authority.
    ///
    /// # Errors
    /// `InvalidInput` if key and certificates do not belong together.
    pub fn authority(&self) -> Result<Authority, Error> {
        let chain = self.chain.iter().map(|certificate| certificate.as_slice().to_vec().into()).collect();
        Authority::from_parts(chain, self.key.as_slice())
    }
}

/// Writes an archive.
pub struct Writer<W: Write>(DeflateEncoder<FrameWriter<W>>);

impl<W: Write> Writer<W> {
    /// Begins an archive in `file`. It is encrypted if there is a `passphrase`.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn new(file: W, passphrase: Option<&Passphrase>) -> Result<Self, Error> {
        Self::of_format(file, passphrase, false)
    }

    /// The same in the oldest format that has its entries, so that older releases can read most archives.
    pub(crate) fn of_format(mut file: W, passphrase: Option<&Passphrase>, has_node_files: bool) -> Result<Self, Error> {
        let seal = header::write(&mut file, passphrase, has_node_files)?;
        Ok(Self(DeflateEncoder::new(FrameWriter::new(file, seal), Compression::fast())))
    }

    /// Appends `entry`.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn add(&mut self, entry: &Entry) -> Result<(), Error> {
        let bytes = codec::encode(entry).map_err(unwritten)?;
        let length = u32::try_from(bytes.len()).map_err(unwritten)?;
        self.0.write_all(&length.to_be_bytes()).and_then(|()| self.0.write_all(&bytes)).map_err(unwritten)
    }

    /// Ends the archive. Without this, it counts as truncated.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn finish(mut self) -> Result<W, Error> {
        self.0.write_all(&0_u32.to_be_bytes()).and_then(|()| self.0.finish()?.finish()).map_err(unwritten)
    }
}

/// Reads an archive. Each entry is authentic, but only the end shows that none is missing.
pub struct Reader<R: Read> {
    content: DeflateDecoder<FrameReader<R>>,
    is_encrypted: bool,
}

impl<R: Read> Reader<R> {
    /// Opens the archive in `file`.
    ///
    /// # Errors
    /// `FailedPrecondition` without the right passphrase; `Unsupported` for a later format; `InvalidInput` for damage.
    pub fn new(mut file: R, passphrase: Option<&Passphrase>) -> Result<Self, Error> {
        let seal = header::read(&mut file, passphrase)?;
        Ok(Self { is_encrypted: seal.is_encrypting(), content: DeflateDecoder::new(FrameReader::new(file, seal)) })
    }

    /// Whether it is encrypted.
    pub fn is_encrypted(&self) -> bool {
        self.is_encrypted
    }

    /// The next entry; `None` at the end of a complete archive.
    ///
    /// # Errors
    /// `InvalidInput` if the archive is damaged or truncated.
    pub fn entry(&mut self) -> Result<Option<Entry>, Error> {
        let mut length = [0; 4];
        self.content.read_exact(&mut length).map_err(damaged)?;
        let length = u32::from_be_bytes(length) as usize;
        if length == 0 {
            // The last frame proves that nothing was cut off.
            return io::copy(self.content.get_mut(), &mut io::sink()).map(|_| None).map_err(damaged);
        }
        if length > ENTRY_BYTES_MAX {
            return Err(damaged(format!("an entry claims {length} bytes")));
        }
        let mut bytes = vec![0; length];
        self.content.read_exact(&mut bytes).map_err(damaged)?;
        codec::decode(&bytes).map(Some).map_err(damaged)
    }
}

type Cause = Box<dyn std::error::Error + Send + Sync>;

/// The error about an archive whose content is wrong.
pub(crate) fn damaged(cause: impl Into<Cause>) -> Error {
    Error::new(ErrorKind::InvalidInput, "the archive is damaged")
        .with_next_step("Use another copy of it, or an earlier backup.")
        .with_source(cause)
}

/// The error about an archive that could not be written.
pub(crate) fn unwritten(cause: impl Into<Cause>) -> Error {
    Error::new(ErrorKind::Internal, "write the archive")
        .with_next_step("Check the free space in the data directory of the site's leader.")
        .with_source(cause)
}
