//! `backup`: creates, lists, verifies and restores backups. A place on the command line is used from this machine.

mod plan;
mod tables;
mod transfer;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use fleet_archives::{Passphrase, Place, Storage};
use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind};
use fleet_operations::backup::views::{Archive, Archives, BackupReport, CreatedBackups, Restore};
use fleet_operations::members::sites::views::SiteState;
use fleet_operations::{Nothing, backup};
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::backup_client::BackupClient;
use uuid::Uuid;

use crate::error::Failure;
use crate::session::Session;
use crate::{progress, render};

/// Examples below the help of `backup`.
pub(crate) const AFTER_HELP: &str = "\
Examples:
  fleetctl backup create --to backups --passphrase-file pass.txt   All sites, into a directory here
  fleetctl backup create --to s3://bucket/fleet                    With your AWS_* variables
  fleetctl backup plan set --to /mnt/backups --passphrase-file pass.txt   Each night, by the leader
  fleetctl backup create                                           To the place of each site's plan
  fleetctl backup verify backups --passphrase-file pass.txt

After the loss of all machines, run `fleetd restore PLACE` on a new one.";

/// Commands of `backup`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Back up every site while it keeps working, one archive per site
    Create(CreateFlags),
    /// List the backups of a site, or the archives in a place
    List {
        /// A directory on this machine, or s3://BUCKET/PREFIX [default: the site's own list]
        place: Option<Place>,
        /// Site [default: the site of the endpoint; in a place, all sites]
        #[arg(long)]
        site: Option<String>,
    },
    /// Check a backup, and run a test job on a temporary copy; nothing in the backup runs
    Verify(OpenFlags),
    /// Restore a backup into a temporary isolated node, and report recovery time and data loss
    Drill(OpenFlags),
    /// Import the ended jobs of a backup into the running site
    ///
    /// Unfinished jobs, schedules and credentials are not imported. `fleetd restore` restores a lost site completely.
    Restore {
        #[command(flatten)]
        flags: OpenFlags,
        /// Do not ask for confirmation
        #[arg(long, short)]
        yes: bool,
    },
    /// Show or set where and when the site stores backups
    #[command(subcommand)]
    Plan(plan::Command),
    /// Let a site that `fleetd restore` has restored start jobs, schedules and triggers
    Release {
        /// Site [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
    },
}

/// Flags of `backup create`.
#[derive(Args, Debug)]
pub(crate) struct CreateFlags {
    /// A directory on this machine, or s3://BUCKET/PREFIX [default: each site stores its archive as its plan says]
    #[arg(long, value_name = "PLACE")]
    to: Option<Place>,
    /// Only this site
    #[arg(long)]
    site: Option<String>,
    /// File with the passphrase [default: FLEET_BACKUP_PASSPHRASE, else that of the site's plan]
    #[arg(long, value_name = "FILE", requires = "to")]
    passphrase_file: Option<PathBuf>,
    /// Do not encrypt; the backup then has no keys, credentials, triggers or secrets
    #[arg(long, requires = "to", conflicts_with = "passphrase_file")]
    no_encrypt: bool,
}

/// Flags of the commands that open an archive.
#[derive(Args, Debug)]
pub(crate) struct OpenFlags {
    /// An archive, or a directory on this machine or s3://BUCKET/PREFIX whose newest archive is used [default: the
    /// place of the site's plan]
    place: Option<Place>,
    /// Site [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
    /// File with the passphrase [default: FLEET_BACKUP_PASSPHRASE, else that of the site's plan]
    #[arg(long, value_name = "FILE")]
    passphrase_file: Option<PathBuf>,
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Create(flags) => return create(session, &flags).await,
        Command::Plan(command) => return Box::pin(plan::run(session, command)).await,
        Command::List { place: Some(place), site } => list_archives(session, &place, site.as_deref()).await?,
        Command::List { place: None, site } => {
            let found = session.run(backup::LIST, site.as_deref(), Nothing {}).await?;
            render::data(session.format, &found, || tables::backups(&found.backups))?;
            tables::say_state(&found);
        }
        Command::Verify(flags) | Command::Drill(flags) => {
            let (client, request) = prepare(session, &flags).await?;
            let task = session.call(client.call(BackupClient::verify_backup, request)).await?;
            report(session, &client, task, "restoring into a temporary node").await?;
            render::say("The backup can be restored, and a test job completed on the temporary copy.");
        }
        Command::Restore { flags, yes } => {
            let question = "Import the ended jobs of the backup into the running site?";
            super::confirm_or_refuse(yes, question, "adds the ended jobs of the backup to the running site", "--yes")?;
            let (client, request) = prepare(session, &flags).await?;
            let task = session.call(client.call(BackupClient::import_backup, request)).await?;
            report(session, &client, task, "importing jobs").await?;
            render::say(
                "Only ended jobs were imported, without their queues, batches, files and approvals. \
                 Reports can miss them. `fleetd restore` restores a lost site completely.",
            );
        }
        Command::Release { site } => release(session, site.as_deref()).await?,
    }
    Ok(())
}

/// Releases a restored site, and names the schedules that stay paused.
async fn release(session: &Session, site: Option<&str>) -> Result<(), Failure> {
    let client = client_of(session, &site_named(session, site).await?)?;
    let releasing = client.call(BackupClient::release_restore, v1::ReleaseRestoreRequest {});
    let restore = session.call(releasing).await?;
    render::data(session.format, &Restore::from(&restore), String::new)?;
    let v1::SiteRestore { schedules, triggers, still_paused, .. } = restore;
    render::say(&format!("The site starts jobs again. Resumed schedules: {schedules}. Enabled triggers: {triggers}."));

    for name in still_paused {
        render::say(&render::one_line(&format!(
            "Schedule `{name}` stays paused, because the starts or times that wait for it may have run after the backup. \
             `fleetctl schedule get {name}` shows them, and `fleetctl schedule resume {name}` runs them. \
             To drop them, add `--discard COUNT`, or run `fleetctl schedule cancel-backfill {name}` first."
        )));
    }
    Ok(())
}

/// Backs up each site. A failure at one site does not stop the others.
async fn create(session: &Session, flags: &CreateFlags) -> Result<(), Failure> {
    let passphrase = Passphrase::of_command(flags.passphrase_file.as_deref())?.filter(|_| !flags.no_encrypt);
    let storage = flags.to.as_ref().map(|place| Storage::open(place, &transfer::http_client)).transpose()?;
    let sites = match &flags.site {
        Some(site) => vec![site_named(session, Some(site)).await?],
        None => sites(session).await?,
    };
    let (mut records, mut failure) = (Vec::new(), None);
    for site in &sites {
        let creating = async {
            let (client, id) = (client_of(session, site)?, Uuid::now_v7().to_string());
            if let Some(storage) = &storage {
                let passphrase = passphrase.as_ref().map(Passphrase::expose).unwrap_or_default().to_owned();
                let request = v1::ExportBackupRequest { id, passphrase, unencrypted: flags.no_encrypt };
                return transfer::export(&client, request, storage).await;
            }
            let request = v1::CreateBackupRequest { id, to: String::new() };
            transfer::completed(&client, client.call(BackupClient::create_backup, request).await?).await
        };
        match progress::during(&format!("backing up site {}", site.name), Box::pin(creating)).await {
            Ok(task) => records.extend(task.backup),
            Err(error) if sites.len() == 1 => return Err(error.into()),
            Err(error) => {
                let (site, state) = (site.name.clone(), "failed".to_owned());
                records.push(v1::BackupRecord { site, state, error: chain(&error), ..Default::default() });
                failure = Some(error);
            }
        }
    }
    let created = CreatedBackups::from(records.as_slice());
    render::data(session.format, &created, || tables::created(&created.backups))?;
    tables::say_warnings(&created.backups);
    failure.map_or(Ok(()), |error| {
        let mut incomplete =
            Error::new(error.kind, "some sites have no new backup, or could not delete their old ones");
        incomplete.next_step = error.next_step;
        Err(incomplete.into())
    })
}

async fn list_archives(session: &Session, place: &Place, site: Option<&str>) -> Result<(), Error> {
    let mut found = Storage::open(place, &transfer::http_client)?.list().await?;
    found.retain(|(name, _)| site.is_none_or(|site| name.site().as_str() == site));
    let archives = found.iter().map(|(name, bytes)| Archive {
        name: name.to_string(),
        site: name.site().to_string(),
        bytes: *bytes,
    });
    let view = Archives { archives: archives.collect() };
    render::data(session.format, &view, || tables::archives(&view.archives))
}

/// The client of the site that opens the archive, and its request. An archive at a named place is uploaded first.
async fn prepare(session: &Session, flags: &OpenFlags) -> Result<(FleetConnection, v1::OpenBackupRequest), Error> {
    let passphrase = Passphrase::of_command(flags.passphrase_file.as_deref())?;
    let site = site_named(session, flags.site.as_deref()).await?;
    let (client, id) = (client_of(session, &site)?, Uuid::now_v7().to_string());
    let uploaded_from = match &flags.place {
        Some(place) => {
            progress::during("sending the archive", Box::pin(transfer::upload(&client, &id, place, &site.name))).await?
        }
        None => String::new(),
    };
    let passphrase = passphrase.as_ref().map(Passphrase::expose).unwrap_or_default().to_owned();
    Ok((client, v1::OpenBackupRequest { id, uploaded_from, backup: String::new(), passphrase }))
}

async fn report(session: &Session, client: &FleetConnection, task: v1::BackupTask, label: &str) -> Result<(), Error> {
    let report = progress::during(label, transfer::completed(client, task)).await?.report.unwrap_or_default();
    let report = BackupReport::from(&report);
    render::data(session.format, &report, || tables::report(&report))
}

async fn sites(session: &Session) -> Result<Vec<v1::Site>, Error> {
    let mut sites = session.call(session.client().list_sites(v1::ListSitesRequest {})).await?.sites;
    sites.retain(|site| SiteState::from(site.state.as_str()) != SiteState::Removed);
    Ok(sites)
}

/// The site `name`, or that of the endpoint.
async fn site_named(session: &Session, name: Option<&str>) -> Result<v1::Site, Error> {
    let found = sites(session).await?.into_iter().find(|site| name.map_or(site.own, |name| site.name == name));
    found.ok_or_else(|| {
        Error::new(ErrorKind::NotFound, format!("no site `{}`", name.unwrap_or_default()))
            .with_next_step("Run `fleetctl site list`.")
    })
}

/// A client for the nodes of `site` themselves: links between sites carry no calls that need an administrator.
fn client_of(session: &Session, site: &v1::Site) -> Result<FleetConnection, Error> {
    if site.own {
        return Ok(session.client().clone());
    }
    if site.contacts.is_empty() {
        return Err(Error::new(ErrorKind::Unavailable, format!("no address of site {} is known", site.name))
            .with_next_step("Name one of its nodes with `--endpoint`."));
    }
    session.client_of(site.contacts.clone())
}
