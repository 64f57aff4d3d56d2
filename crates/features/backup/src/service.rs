//! The gRPC service. It checks requests on the leader and passes their work to the worker.

mod plan;
mod rpc;

use std::io::SeekFrom;
use std::sync::Arc;

use fleet_archives::{Origin, Passphrase};
use fleet_core::{Clock, Error, ErrorKind, site_clock};
use fleet_protocol::backup::PART_BYTES_MAX;
use fleet_protocol::pb::v1;
use fleet_site_access::{Site, not_found};
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt};
use uuid::Uuid;

use crate::archive::unwritten;
use crate::context::check_reserve;
use crate::release::Restore;
use crate::tasks::{Stage, Task};
use crate::worker::{Location, Source, Work, Worker};
use crate::{Context, records};

pub use rpc::install;

/// The service.
pub(crate) struct Service(Arc<Worker>);

impl Service {
    /// The service, and the future that does its work and creates scheduled backups. The future never ends.
    pub(crate) fn start(context: Context) -> (Self, impl Future<Output = ()> + Send + 'static) {
        let (worker, running) = Worker::start(context);
        (Self(worker), running)
    }

    fn site(&self) -> &Site {
        &self.0.context.site
    }

    fn create(&self, request: &v1::CreateBackupRequest) -> Result<v1::BackupTask, Error> {
        let (id, settings) = (task_id(&request.id)?, self.0.context.settings()?);
        let place = settings.place_within(&request.to)?;
        self.submit(id, Work::Store(self.0.new_record(id, Origin::Requested, settings.encrypt), place))
    }

    fn export(&self, request: &v1::ExportBackupRequest) -> Result<v1::BackupTask, Error> {
        let (id, settings) = (task_id(&request.id)?, self.0.context.settings_with_credentials()?);
        let given = Passphrase::new(&request.passphrase);
        let passphrase = (!request.unencrypted).then(|| settings.passphrase_to_encrypt(given)).transpose()?;
        self.submit(id, Work::Export(self.0.new_record(id, Origin::Exported, passphrase.is_some()), passphrase))
    }

    async fn get_part(&self, request: v1::GetBackupPartRequest) -> Result<v1::BackupPart, Error> {
        let id = self.task_in(&request.id, Stage::Downloading)?;
        let failed = |source| Error::new(ErrorKind::Internal, "read the archive").with_source(source);
        let (mut file, mut content) = (File::open(self.0.tasks.archive(id)).await.map_err(failed)?, Vec::new());
        file.seek(SeekFrom::Start(request.offset)).await.map_err(failed)?;
        file.take(PART_BYTES_MAX as u64).read_to_end(&mut content).await.map_err(failed)?;
        Ok(v1::BackupPart { content })
    }

    async fn end_export(&self, request: v1::EndBackupExportRequest) -> Result<v1::BackupTask, Error> {
        let id = task_id(&request.id)?;
        let ended = self.0.tasks.with(id, |task| {
            let record = task.record.as_mut().filter(|_| task.stage == Stage::Downloading)?;
            task.stage = Stage::Ended;
            (record.place, record.ended_at) = (records::bounded(&request.place), Some(site_clock().now()));
            if !request.error.is_empty() {
                record.fail(&request.error);
            }
            Some(record.clone())
        })?;
        if let Some(record) = ended {
            self.0.tasks.clean(id).await;
            records::save(self.site(), &record, &[]).await;
        }
        self.task(id)
    }

    async fn put_part(&self, request: v1::PutBackupPartRequest) -> Result<v1::PutBackupPartResponse, Error> {
        check_reserve(self.site().store(), self.0.context.reserve_bytes)?;
        if request.offset == 0 {
            self.0.tasks.add(task_id(&request.id)?, Task::new(Stage::Uploading, None))?;
        }
        let id = self.task_in(&request.id, Stage::Uploading)?;
        self.0.prepare(id).await?;
        let opened = File::options().write(true).create(true).truncate(false).open(self.0.tasks.archive(id)).await;
        let mut file = opened.map_err(unwritten)?;
        if request.offset > file.metadata().await.map_err(unwritten)?.len() {
            return Err(Error::new(ErrorKind::InvalidInput, "upload an archive: an earlier part is missing"));
        }
        file.seek(SeekFrom::Start(request.offset)).await.map_err(unwritten)?;
        file.write_all(&request.content).await.map_err(unwritten)?;
        file.flush().await.map(|()| v1::PutBackupPartResponse {}).map_err(unwritten)
    }

    fn import(&self, request: &v1::OpenBackupRequest) -> Result<v1::BackupTask, Error> {
        self.open(request, Work::Import)
    }

    fn open(&self, request: &v1::OpenBackupRequest, work: fn(Source) -> Work) -> Result<v1::BackupTask, Error> {
        let (id, settings) = (task_id(&request.id)?, self.0.context.settings_with_credentials()?);
        let location = if !request.uploaded_from.is_empty() {
            // A new leader does not have the upload.
            self.0.tasks.with(id, |_| Location::Uploaded(records::bounded(&request.uploaded_from)))?
        } else if request.backup.is_empty() {
            Location::Stored(settings.place()?.clone())
        } else {
            let mut stored = records::all(self.site())?.into_iter().filter(|record| !record.place.is_empty());
            let record = stored.find(|record| record.id == request.backup);
            Location::Stored(settings.place_within(&record.ok_or_else(|| not_found("backup", &request.backup))?.place)?)
        };
        let given = Passphrase::new(&request.passphrase);
        let wants_encrypted = given.is_some();
        self.submit(id, work(Source { location, passphrase: settings.passphrase_or(given)?, wants_encrypted }))
    }

    fn list(&self) -> Result<v1::ListBackupsResponse, Error> {
        let (site, settings, recorded) = (self.site(), self.0.context.settings()?, records::all(self.site())?);
        let mut running = self.0.tasks.running();
        running.retain(|running| recorded.iter().all(|record| record.id != running.id));
        let all = running.iter().chain(recorded.iter().map(|record| &record.value));
        Ok(v1::ListBackupsResponse {
            backups: all.map(|record| record.message(site.name())).collect(),
            place: settings.to.as_ref().map(ToString::to_string).unwrap_or_default(),
            schedule: settings.schedule.as_ref().map(ToString::to_string).unwrap_or_default(),
            next_ms: self.0.due(&settings, &recorded)?.unwrap_or_default().0,
            restore: Restore::of(site)?,
            plan: Some(plan::show(&self.0.context)?),
        })
    }

    fn submit(&self, id: Uuid, work: Work) -> Result<v1::BackupTask, Error> {
        self.0.submit(id, work)?;
        self.task(id)
    }

    fn task(&self, id: Uuid) -> Result<v1::BackupTask, Error> {
        self.0.tasks.with(id, |task| v1::BackupTask {
            id: id.to_string(),
            ended: matches!(task.stage, Stage::Downloading | Stage::Ended),
            backup: task.record.as_ref().map(|record| record.message(self.site().name())),
            ..task.result.clone()
        })
    }

    /// The id of a task that must be at `stage`.
    fn task_in(&self, id: &str, stage: Stage) -> Result<Uuid, Error> {
        let id = task_id(id)?;
        match self.0.tasks.with(id, |task| task.stage == stage)? {
            true => Ok(id),
            false => Err(Error::new(ErrorKind::FailedPrecondition, format!("task {id} transfers no archive"))),
        }
    }
}

fn task_id(text: &str) -> Result<Uuid, Error> {
    text.parse().map_err(|_| Error::new(ErrorKind::InvalidInput, "the id of a backup task must be a UUID"))
}
