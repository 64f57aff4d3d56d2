//! The plan that the site stores, and its changes. Pure.
//!
//! Invariant: a stored plan can be used: it has a place, and a passphrase if it encrypts.

use fleet_archives::{Passphrase, Place};
use fleet_core::{Error, ErrorKind, Timestamp};
use fleet_protocol::pb::v1;
use fleet_site_access::cipher::Cipher;
use fleet_site_access::documents::Document;
use reqwest::Url;
use serde::{Deserialize, Serialize};

use crate::{Credentials, KEEP_MAX, Schedule, Settings};

/// The name of the only document.
pub(crate) const PLAN: &str = "site";
/// The name under which its credentials are encrypted.
const CIPHER_NAME: &str = "backup/plan";
const SCHEDULE_DEFAULT: &str = "0 2 * * *";
/// The schedule of a plan without scheduled backups.
const OFF: &str = "off";
const REGION: &str = "AWS_REGION";
const SERVER: &str = "AWS_ENDPOINT_URL";

#[derive(Clone, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct StoredPlan {
    pub(crate) to: String,
    schedule: Option<String>,
    pub(crate) zone: String,
    keep: usize,
    deletes_old: bool,
    encrypt: bool,
    /// The region for S3 in its credentials, for nodes that cannot decrypt them.
    pub(crate) region: Option<String>,
    /// The same for the server, without a login in its address.
    pub(crate) server: Option<String>,
    /// Its [`Credentials`] as JSON; empty in a new plan.
    encrypted: String,
}

impl Document for StoredPlan {
    const KIND: &'static str = "backup-plan";
}

impl Default for StoredPlan {
    fn default() -> Self {
        let Settings { keep, deletes_old, encrypt, .. } = Settings::default();
        let (schedule, zone) = (Some(SCHEDULE_DEFAULT.to_owned()), "UTC".to_owned());
        let (to, encrypted) = (String::new(), String::new());
        Self { to, schedule, zone, keep, deletes_old, encrypt, region: None, server: None, encrypted }
    }
}

impl StoredPlan {
    pub(crate) fn credentials(&self, cipher: &Cipher) -> Result<Credentials, Error> {
        if self.encrypted.is_empty() {
            return Ok(Credentials::default());
        }
        let text = cipher.decrypt(CIPHER_NAME, &[], &self.encrypted).ok();
        text.and_then(|text| serde_json::from_str(&text).ok()).ok_or_else(|| {
            Error::new(ErrorKind::FailedPrecondition, "the credentials of the backup plan are damaged")
                .with_next_step("Run `fleetctl backup plan delete`, and set the plan again.")
        })
    }

    /// The `configured` settings of a node with this plan. The files that backups include remain the node's choice.
    pub(crate) fn settings(&self, configured: Settings, credentials: Credentials) -> Result<Settings, Error> {
        let to = Settings::parse_place(&self.to).map_err(|problem| invalid(format!("to: {problem}")))?;
        Schedule::check_zone(&self.zone).map_err(|problem| invalid(format!("zone: {problem}")))?;
        let schedule = self.schedule.clone().map(|expression| Schedule::new(expression, self.zone.clone()));
        let schedule = schedule.transpose().map_err(|problem| invalid(format!("schedule: {problem}")))?;
        let Self { keep, deletes_old, encrypt, .. } = *self;
        Ok(Settings { to: Some(to), schedule, keep, deletes_old, encrypt, credentials, ..configured })
    }

    /// The plan with the changes in `request`, and its settings.
    pub(crate) fn changed(
        &self,
        request: &v1::PutBackupPlanRequest,
        cipher: &Cipher,
        now: Timestamp,
    ) -> Result<(Self, Settings), Error> {
        let text = |new: &Option<String>| new.as_deref().map(|text| text.trim().to_owned());
        if request.keep.is_some_and(|keep| !(1..=KEEP_MAX).contains(&u64::from(keep))) {
            return Err(invalid(format!("keep: expected a whole number from 1 to {KEEP_MAX}")));
        }
        let mut plan = Self {
            to: text(&request.to).unwrap_or_else(|| self.to.clone()),
            schedule: text(&request.schedule).or_else(|| self.schedule.clone()).filter(|schedule| schedule != OFF),
            zone: text(&request.zone).unwrap_or_else(|| self.zone.clone()),
            keep: request.keep.map_or(self.keep, |keep| keep as usize),
            deletes_old: request.delete_old.unwrap_or(self.deletes_old),
            encrypt: request.encrypt.unwrap_or(self.encrypt),
            ..Self::default()
        };
        if plan.to.is_empty() {
            return Err(invalid("the backup plan needs a place".to_owned())
                .with_next_step("Name a directory or a bucket: `fleetctl backup plan set --to PLACE`."));
        }
        let mut settings = plan.settings(Settings::default(), self.credentials(cipher)?)?;
        if let Some(schedule) = settings.schedule.as_ref().filter(|schedule| schedule.next_after(now).is_none()) {
            return Err(invalid(format!("schedule: {schedule} has no next time, so it would never start a backup"))
                .with_next_step("Use a schedule such as `0 2 * * *`, or `off` for backups only on request."));
        }
        change_passphrase(&mut settings, request.passphrase.as_deref())?;
        change_access(&mut settings, request)?;
        plan.region = settings.credentials.variables.get(REGION).cloned();
        plan.server = settings.credentials.variables.get(SERVER).and_then(|address| without_login(address));
        let credentials = serde_json::to_string(&settings.credentials)
            .map_err(|source| Error::new(ErrorKind::Internal, "write the backup plan").with_source(source))?;
        plan.encrypted = cipher.encrypt(CIPHER_NAME, &[], &credentials)?;
        Ok((plan, settings))
    }
}

fn change_passphrase(settings: &mut Settings, new: Option<&str>) -> Result<(), Error> {
    if let Some(new) = new {
        if !settings.encrypt {
            return Err(invalid("a plan without encryption takes no passphrase".to_owned())
                .with_next_step("Turn the encryption on, or leave the passphrase out."));
        }
        let new = Passphrase::new(new).ok_or_else(|| invalid("the passphrase is empty".to_owned()))?;
        new.check_length()?;
        settings.credentials.passphrase = Some(new.expose().to_owned());
    }
    if settings.encrypt && settings.credentials.passphrase.is_none() {
        return Err(invalid("the backup plan needs a passphrase".to_owned()).with_next_step(
            "Enter one, and keep a copy outside the fleet: `fleetctl backup plan set --passphrase-file FILE`. Backups \
             without encryption have no keys, users or secrets.",
        ));
    }
    Ok(())
}

/// Replaces the variables for S3 as a whole, so that a stored key never signs requests to another server.
fn change_access(settings: &mut Settings, request: &v1::PutBackupPlanRequest) -> Result<(), Error> {
    let given = [
        ("AWS_ACCESS_KEY_ID", &request.access_key_id),
        ("AWS_SECRET_ACCESS_KEY", &request.secret_access_key),
        (REGION, &request.region),
        (SERVER, &request.endpoint_url),
    ];
    let given: Vec<_> = given.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value.clone()?))).collect();
    let has_key = request.access_key_id.is_some() && request.secret_access_key.is_some();
    match (matches!(settings.to, Some(Place::S3 { .. })), given.is_empty()) {
        (true, true) => {}
        (true, false) if has_key => settings.credentials.variables = given.into_iter().collect(),
        (true, false) => {
            return Err(invalid("the access to S3 is replaced as a whole, so it needs the access key".to_owned())
                .with_next_step(
                    "Enter the id and the secret of the key, with the region and server if they are needed.",
                ));
        }
        (false, true) => settings.credentials.variables.clear(),
        (false, false) => {
            return Err(invalid("a directory takes no access key, region or server".to_owned())
                .with_next_step("Leave them out, or use a place such as s3://BUCKET/PREFIX."));
        }
    }
    Ok(())
}

fn without_login(address: &str) -> Option<String> {
    let url = Url::parse(address).ok()?;
    Some(format!("{}{}", url.origin().ascii_serialization(), url.path().trim_end_matches('/')))
}

fn invalid(message: String) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

#[cfg(test)]
mod tests {
    use super::without_login;

    #[test]
    fn server_is_shown_without_its_login() {
        assert_eq!(without_login("https://ann:secret@s3.example:9000/").as_deref(), Some("https://s3.example:9000"));
        assert_eq!(without_login("https://example.com/s3").as_deref(), Some("https://example.com/s3"));
    }
}
