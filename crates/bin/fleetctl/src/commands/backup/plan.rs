//! `backup plan`: where and when the leader stores backups.

use clap::{Args, Subcommand};
use fleet_core::Error;
use fleet_operations::Nothing;
use fleet_operations::backup::views::BackupPlan;
use fleet_operations::backup::{self, PlanChange};

use crate::commands::confirm;
use crate::commands::secret::value::{is_typed, read_optional};
use crate::error::Failure;
use crate::render;
use crate::session::Session;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show the plan that applies, and where it is stored
    Show {
        /// Site [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
    },
    /// Create or change the plan; other settings stay as they are. `backup.to` in fleetd.yaml takes precedence
    Set(Box<PlanFlags>),
    /// Delete the plan; the archives stay
    Delete {
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

/// Flags of `backup plan set`.
#[derive(Args, Debug)]
pub(crate) struct PlanFlags {
    /// An absolute directory on the leader's machine, or s3://BUCKET/PREFIX
    #[arg(long, value_name = "PLACE")]
    to: Option<String>,
    /// A cron expression, or `off` [default: "0 2 * * *", each day at 02:00]
    #[arg(long, value_name = "CRON")]
    schedule: Option<String>,
    /// Time zone of the schedule [default: UTC]
    #[arg(long)]
    zone: Option<String>,
    /// Number of good backups to keep [default: 7]
    #[arg(long, value_name = "COUNT")]
    keep: Option<u32>,
    /// Whether the leader deletes older archives [default: true]
    #[arg(long, value_name = "BOOL")]
    delete_old: Option<bool>,
    /// Whether to encrypt; otherwise backups have no keys, users or secrets [default: true]
    #[arg(long, value_name = "BOOL")]
    encrypt: Option<bool>,
    /// File on this machine with the passphrase; - is a prompt or standard input
    #[arg(long, value_name = "FILE")]
    passphrase_file: Option<String>,
    /// Access key for S3 [default: the AWS_* variables of the leader]
    #[arg(long, value_name = "ID")]
    access_key_id: Option<String>,
    /// File with the secret of that key, or -
    #[arg(long, value_name = "FILE")]
    secret_access_key_file: Option<String>,
    /// Region of the bucket; give it together with the key [default: us-east-1]
    #[arg(long)]
    region: Option<String>,
    /// Address of another server than AWS; give it together with the key
    #[arg(long, value_name = "URL")]
    endpoint_url: Option<String>,
}

impl PlanFlags {
    fn read(self) -> Result<PlanChange, Error> {
        let file = self.passphrase_file.as_deref();
        Ok(PlanChange {
            passphrase: read_optional(file, "Passphrase")?,
            repeated: read_optional(file.filter(|file| is_typed(file)), "Passphrase again")?,
            secret_access_key: read_optional(self.secret_access_key_file.as_deref(), "Secret of the access key")?,
            to: self.to,
            schedule: self.schedule,
            zone: self.zone,
            keep: self.keep,
            delete_old: self.delete_old,
            encrypt: self.encrypt,
            access_key_id: self.access_key_id,
            region: self.region,
            endpoint_url: self.endpoint_url,
        })
    }
}

pub(super) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    let has_passphrase = matches!(&command, Command::Set(flags) if flags.passphrase_file.is_some());
    let plan = match command {
        Command::Show { site } => session.run(backup::PLAN, site.as_deref(), Nothing {}).await?,
        Command::Set(flags) => session.run(backup::PLAN_SET, None, flags.read()?).await?,
        Command::Delete { yes } => {
            confirm(yes, "Delete the backup plan with its passphrase? The archives stay.")?;
            session.run(backup::PLAN_DELETE, None, Nothing {}).await?
        }
    };
    render::data(session.format, &plan, || table(&plan))?;
    if has_passphrase {
        render::say("Keep a copy of the passphrase outside the fleet. Earlier archives need their own passphrase.");
    }
    Ok(())
}

fn table(plan: &BackupPlan) -> String {
    match plan.source {
        Some(_) => render::list(&plan.facts()),
        None => "The site has no backup plan. Create one with `fleetctl backup plan set`.".to_owned(),
    }
}
