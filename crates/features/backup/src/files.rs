//! Collects the files of jobs from all nodes of the site. Most files are only on the robot that created them.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Clock, Digest, Error, ErrorKind, JobId, NodeId, Timestamp, site_clock};
use fleet_job_runtime::JobFiles;
use fleet_protocol::pb::peer::ReadFileRequest;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::backup_client::BackupClient;
use fleet_protocol::status::error_of;
use fleet_site_access::{Purpose, nodes};
use tokio::runtime::Handle;

use crate::Context;
use crate::archive::Entry;

/// Files in one response.
const FILES_PER_PAGE: usize = 10_000;
/// Time limit for a call to a node.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// The next files on this node.
pub(crate) fn page(files: &JobFiles, request: &v1::ListBackupFilesRequest) -> v1::ListBackupFilesResponse {
    let listed = files.list(request.after.as_ref().and_then(key_of), FILES_PER_PAGE).into_iter();
    let files = listed.map(|(job, digest, stored)| v1::BackupFile {
        job: job.as_bytes().to_vec(),
        sha256: digest.0.to_vec(),
        size: stored.size,
        at_ms: stored.at.0,
        keep_ms: stored.keep_ms,
    });
    v1::ListBackupFilesResponse { files: files.collect() }
}

/// Passes each file once to `add`. A node that does not respond is skipped, so that it prevents no backup. Returns
/// the names of the nodes of which files may be missing. Blocks.
pub(crate) fn collect(
    context: &Context,
    runtime: &Handle,
    mut add: impl FnMut(&Entry) -> Result<(), Error>,
) -> Result<BTreeSet<String>, Error> {
    let mut all = context.site.nodes()?;
    all.sort_by_key(|node| node.id != context.identity.node_id);
    let lists = runtime.block_on(nodes::each(all.iter().map(|node| node.id).collect(), |node| list(context, node)));
    let (mut added, mut skipped) = (BTreeSet::new(), BTreeSet::new());
    for (node, files) in all.iter().zip(lists) {
        let mut skip = |error: Error| {
            tracing::warn!(node = node.profile.name, error = chain(&error), "the backup lacks files of jobs on a node");
            skipped.insert(node.profile.name.clone());
        };
        for file in files.map_err(&mut skip).unwrap_or_default() {
            let Some((job, digest)) = key_of(&file).filter(|key| !added.contains(key)) else { continue };
            let content = match runtime.block_on(read(context, node.id, (job, digest), file.size)) {
                Ok(content) => content,
                Err(error) => {
                    let is_down = error.kind.is_retryable();
                    skip(error);
                    if is_down { break } else { continue }
                }
            };
            // Otherwise it has expired or is damaged. Another node may have a copy.
            if Digest::of(&content) == digest {
                add(&Entry::File { job, at: Timestamp(file.at_ms), keep_ms: file.keep_ms, content: content.into() })?;
                added.insert((job, digest));
            }
        }
    }
    Ok(skipped)
}

fn key_of(file: &v1::BackupFile) -> Option<(JobId, Digest)> {
    JobId::from_slice(&file.job).zip(Digest::from_slice(&file.sha256))
}

async fn list(context: &Context, node: NodeId) -> Result<Vec<v1::BackupFile>, Error> {
    let mut files: Vec<v1::BackupFile> = Vec::new();
    loop {
        let request = v1::ListBackupFilesRequest { after: files.last().cloned() };
        let response = match node == context.identity.node_id {
            true => page(&context.files, &request),
            false => nodes::ask(&context.site, node, CALL_TIMEOUT, BackupClient::list_backup_files, request).await?,
        };
        let is_last = response.files.len() < FILES_PER_PAGE;
        files.extend(response.files);
        if is_last {
            return Ok(files);
        }
    }
}

/// As much of a file as `node` has.
async fn read(context: &Context, node: NodeId, (job, digest): (JobId, Digest), size: u64) -> Result<Vec<u8>, Error> {
    let mut content = Vec::new();
    while (content.len() as u64) < size.min(fleet_core::limits::JOB_FILE_BYTES_MAX as u64) {
        let offset = content.len() as u64;
        let part = if node == context.identity.node_id {
            context.files.read(&[job], digest, offset, site_clock().due_until())?
        } else {
            let mut client = context.site.peers().client(node, Purpose::Forward)?;
            let request = ReadFileRequest { jobs: vec![job.as_bytes().to_vec()], sha256: digest.0.to_vec(), offset };
            let response = tokio::time::timeout(CALL_TIMEOUT, client.read_file(request)).await;
            let response = response.map_err(|_| Error::new(ErrorKind::Unavailable, "it does not respond"))?;
            response.map_err(|status| error_of(&status))?.into_inner().content
        };
        let Some(part) = part.filter(|part| !part.is_empty()) else { break };
        content.extend(part);
    }
    Ok(content)
}
