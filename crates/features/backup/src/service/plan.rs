//! Shows the plan that applies, and changes the one that the site stores.

use std::time::Duration;

use fleet_archives::Place;
use fleet_core::error::chain;
use fleet_core::{Clock, Error, ErrorKind, site_clock};
use fleet_protocol::pb::v1;
use fleet_site_access::documents::{self, Changes};

use crate::stored_plan::{PLAN, StoredPlan};
use crate::{Context, Settings};

/// The time for the check of a place. It must end before the client gives up.
const CHECK_TIME: Duration = Duration::from_secs(4);

pub(super) fn show(context: &Context) -> Result<v1::BackupPlan, Error> {
    let (settings, stored) = (context.settings()?, context.stored_plan()?);
    let Some(to) = &settings.to else { return Ok(v1::BackupPlan::default()) };
    let is_configured = (context.configured)().to.is_some();
    let (schedule, zone) = settings.schedule.map(|schedule| (schedule.expression, schedule.zone)).unzip();
    let hides_stored = is_configured && stored.is_some();
    let used = stored.filter(|_| !is_configured).map(|stored| stored.value);
    let (region, server) = used.as_ref().map(|plan| (plan.region.clone(), plan.server.clone())).unwrap_or_default();
    Ok(v1::BackupPlan {
        source: if is_configured { "file" } else { "site" }.to_owned(),
        to: to.to_string(),
        schedule: schedule.unwrap_or_default(),
        keep: u32::try_from(settings.keep).unwrap_or(u32::MAX),
        delete_old: settings.deletes_old,
        encrypt: settings.encrypt,
        hides_stored,
        zone: zone.or(used.map(|plan| plan.zone)).unwrap_or_default(),
        region: region.unwrap_or_default(),
        endpoint_url: server.unwrap_or_default(),
    })
}

pub(super) async fn put(context: &Context, request: v1::PutBackupPlanRequest) -> Result<v1::BackupPlan, Error> {
    check_not_configured(context)?;
    let known = {
        let state = context.site.current_reader().await?;
        documents::get::<StoredPlan>(&state, PLAN)?
    };
    let before = known.as_ref().map(|known| known.value.clone()).unwrap_or_default();
    let (plan, settings) = before.changed(&request, &context.cipher()?, site_clock().now())?;
    // The schedule can be changed while the place is down.
    if request.to.is_some() || request.access_key_id.is_some() {
        Box::pin(check_place(context, &settings)).await?;
    }
    let mut changes = Changes::default();
    changes.put(PLAN, known.as_ref(), &plan)?;
    changes.commit(&context.site).await?;
    show(context)
}

pub(super) async fn delete(context: &Context) -> Result<v1::BackupPlan, Error> {
    let Some(known) = documents::get::<StoredPlan>(&context.site.current_reader().await?, PLAN)? else {
        check_not_configured(context)?;
        return Err(Error::new(ErrorKind::NotFound, "the site has no backup plan")
            .with_next_step("Create one with `fleetctl backup plan set`."));
    };
    let mut changes = Changes::default();
    changes.delete(&known);
    changes.commit(&context.site).await?;
    show(context)
}

fn check_not_configured(context: &Context) -> Result<(), Error> {
    if (context.configured)().to.is_none() {
        return Ok(());
    }
    Err(Error::new(
        ErrorKind::FailedPrecondition,
        "the backup plan is in the leader's fleetd.yaml, which takes precedence",
    )
    .with_next_step("Change it there, or remove the section `backup` on all nodes. Then run `fleetctl config reload`."))
}

/// Refuses a place that the leader cannot use, so that a mistake does not first show at night.
async fn check_place(context: &Context, settings: &Settings) -> Result<(), Error> {
    let place = settings.place()?;
    let data_dir = std::path::absolute(&context.data_dir).unwrap_or_else(|_| context.data_dir.clone());
    if matches!(place, Place::Local(path) if path.starts_with(&data_dir)) {
        return Err(Error::new(ErrorKind::InvalidInput, format!("{place} is in the node's data directory"))
            .with_next_step("Choose a place that outlasts the loss of that directory."));
    }
    let storage = context.storage(settings, place)?;
    let silent = |_| {
        Error::new(ErrorKind::FailedPrecondition, format!("the leader cannot reach {place}"))
            .with_next_step("Check the address of the server and the network, and try again.")
    };
    // Another kind would make the client repeat the call, or ask for another credential of its own.
    let unusable = |error: Error| {
        let refusal = Error::new(ErrorKind::FailedPrecondition, format!("the leader cannot {}", chain(&error)));
        error.next_step.into_iter().fold(refusal, Error::with_next_step)
    };
    tokio::time::timeout(CHECK_TIME, storage.check()).await.map_err(silent)?.map_err(unusable)
}
