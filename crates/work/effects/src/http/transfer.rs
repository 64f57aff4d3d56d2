//! Files as the bodies of an HTTP call. They pass in chunks, so their size matters neither for the memory nor for the journal.
//!
//! A download replaces its file only when it is complete.

use std::io::{self, Write};
use std::path::PathBuf;

use aws_lc_rs::digest::{Context, SHA256};
use bytes::{Bytes, BytesMut};
use fleet_core::Digest;
use fleet_tool_api::Failure;
use fleet_tool_api::disk::{self, Replacement};
use fleet_tool_api::walls::Access;
use fleet_workflow::machine::event::ErrorObject;
use futures_util::StreamExt;
use reqwest::{Body, Response};
use serde_json::{Value, json};
use tokio::io::AsyncReadExt;

use super::request::Prepared;
use crate::files::LocalFiles;

/// Bytes that are read or written at once.
const CHUNK_BYTES: usize = 256 * 1024;

/// The file at `path` as a body with the bytes `around` it, and the length of that.
pub(super) async fn upload(local: &LocalFiles, path: &str, around: [Bytes; 2]) -> Result<(Body, u64), ErrorObject> {
    let (path, local) = (local.allowed(path, Access::Read).await?, local.clone());
    let (file, length) = blocking(move || {
        let file = local.as_user(|| disk::open(&path))?;
        let length = file.metadata().map_err(disk::cannot("read", &path))?.len();
        Ok((file, length))
    })
    .await?;
    let chunks = futures_util::stream::try_unfold(tokio::fs::File::from_std(file).take(length), |mut rest| async {
        let mut chunk = BytesMut::with_capacity(CHUNK_BYTES);
        match rest.read_buf(&mut chunk).await? {
            0 if rest.limit() > 0 => Err(io::Error::other("the file became shorter while it was sent")),
            0 => Ok(None),
            _ => Ok(Some((chunk.freeze(), rest))),
        }
    });
    let added: usize = around.iter().map(Bytes::len).sum();
    let [before, after] = around.map(|bytes| futures_util::stream::iter((!bytes.is_empty()).then_some(Ok(bytes))));
    Ok((Body::wrap_stream(before.chain(chunks).chain(after)), length + added as u64))
}

/// A file that waits for the body of a response. It exists before the request is sent, so a wrong path has no effect.
pub(crate) struct Download {
    local: LocalFiles,
    /// The path as the job has written it. Unlike `path`, it also holds on the next robot.
    named: String,
    path: PathBuf,
    /// `None` after it has replaced the file.
    replacement: Option<Replacement>,
    digest: Context,
    size: u64,
}

impl Download {
    pub(super) async fn begin(local: &LocalFiles, path: &str) -> Result<Self, ErrorObject> {
        let named = path.to_owned();
        let (path, local) = (local.allowed(path, Access::Write).await?, local.clone());
        blocking(move || {
            let replacement = Some(local.as_user(|| Replacement::begin(&path))?);
            Ok(Self { local, named, path, replacement, digest: Context::new(&SHA256), size: 0 })
        })
        .await
    }

    /// Stores the body of `response`. Also returns it, if it is smaller than a chunk.
    pub(super) async fn receive(
        mut self,
        prepared: &Prepared,
        mut response: Response,
    ) -> Result<(Self, Bytes), ErrorObject> {
        let mut pending = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(|error| prepared.failed("response broke off", error))? {
            pending.extend_from_slice(&chunk);
            if pending.len() >= CHUNK_BYTES {
                let bytes = std::mem::take(&mut pending);
                self = blocking(move || self.write(&bytes).map(|()| self)).await?;
            }
        }
        let body = if self.size == 0 { Bytes::copy_from_slice(&pending) } else { Bytes::new() };
        Ok((self.end_with(pending).await?, body))
    }

    /// Stores the `pending` last bytes.
    pub(super) async fn end_with(mut self, pending: Vec<u8>) -> Result<Self, ErrorObject> {
        // The slow sync is a step of its own, so that a call that is cancelled meanwhile replaces nothing.
        blocking(move || self.write(&pending).and_then(|()| self.sync()).map(|()| self)).await
    }

    /// How many bytes have arrived.
    pub(super) fn size(&self) -> u64 {
        self.size
    }

    /// Replaces the file, and describes it.
    pub(crate) async fn keep(self) -> Result<Value, ErrorObject> {
        blocking(move || self.finish()).await
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.digest.update(bytes);
        self.size += bytes.len() as u64;
        let written = self.replacement.as_mut().map_or(Ok(()), |replacement| replacement.file().write_all(bytes));
        written.map_err(disk::cannot("write", &self.path))
    }

    fn sync(&mut self) -> Result<(), Failure> {
        let synced = self.replacement.as_mut().map_or(Ok(()), |replacement| replacement.file().sync_all());
        synced.map_err(disk::cannot("write", &self.path))
    }

    fn finish(mut self) -> Result<Value, Failure> {
        let replacement = self.replacement.take();
        self.local.as_user(|| replacement.map_or(Ok(()), Replacement::finish))?;
        let digest = Digest::from_slice(self.digest.clone().finish().as_ref()).unwrap_or_default();
        Ok(json!({"path": self.named, "size": self.size, "sha256": digest.to_string()}))
    }
}

impl Drop for Download {
    /// Removes the incomplete file. Only the user of jobs may be allowed to do that.
    fn drop(&mut self) {
        let Some(replacement) = self.replacement.take() else { return };
        let removed = self.local.as_user(|| {
            drop(replacement);
            Ok(())
        });
        if let Err(error) = removed {
            tracing::warn!(%error, "cannot remove an incomplete download");
        }
    }
}

/// Runs `work` on a thread that may block. Its failure has the same type as that of a tool for files.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, ErrorObject> {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or_else(|error| Err(Failure::io("transfer a file", &io::Error::other(error)))).map_err(|failure| {
        let (kind, status) = failure.kind.error();
        ErrorObject::standard(kind, status, "file not transferred", failure.message)
    })
}
