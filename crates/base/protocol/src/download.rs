//! Joins the parts of a job's file, and verifies its size and checksum. Pure: the caller sends the requests.
//!
//! Invariant: the last part is returned only if the whole content is correct.

use aws_lc_rs::digest::{Context, SHA256};
use fleet_core::{Error, ErrorKind};

use crate::pb::v1;

/// The download of one file.
pub struct Download {
    /// `None` after the last part.
    next: Option<v1::GetJobFileRequest>,
    checksum: Context,
}

impl Download {
    /// The download of the file with the id `file` of `job`.
    pub fn new(job: String, file: String) -> Self {
        Self { next: Some(v1::GetJobFileRequest { job, file, offset: 0 }), checksum: Context::new(&SHA256) }
    }

    /// The request for the next part. `None` if the file is complete.
    pub fn request(&self) -> Option<v1::GetJobFileRequest> {
        self.next.clone()
    }

    /// Returns the file and the content in `response`, which answers [`Self::request`].
    ///
    /// # Errors
    /// `Internal` if the content is not the one that the job stored.
    pub fn accept(&mut self, response: v1::GetJobFileResponse) -> Result<(v1::JobFile, Vec<u8>), Error> {
        let (file, content) = (response.file.unwrap_or_default(), response.content);
        let mut request = self.next.take().unwrap_or_default();
        request.offset += content.len() as u64;
        self.checksum.update(&content);
        if request.offset < file.size && !content.is_empty() {
            self.next = Some(request);
        } else if self.checksum.clone().finish().as_ref() != file.sha256 {
            let message = format!("download file {}: its content does not match its checksum", request.file);
            return Err(Error::new(ErrorKind::Internal, message).with_next_step("Download it again."));
        }
        Ok((file, content))
    }
}
