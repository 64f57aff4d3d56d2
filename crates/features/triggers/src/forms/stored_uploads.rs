//! Keeps the uploads of forms as files of their jobs.

use fleet_core::upload::Upload;
use fleet_core::{Error, JobId};
use fleet_jobs::ReplicatedUploads;
use futures_util::future::BoxFuture;

use super::UploadStore;

impl UploadStore for ReplicatedUploads {
    fn keep(&self, upload: &Upload, content: Vec<u8>) -> BoxFuture<'_, Result<(), Error>> {
        let upload = upload.clone();
        Box::pin(async move { self.store(&upload, content).await })
    }

    fn room(&self) -> u64 {
        self.files.upload_room()
    }

    fn space_of(&self, job: JobId) -> u64 {
        self.files.space_of(job)
    }
}
