//! Tells why a listener or a schedule has not received an event that was sent for its type.
//!
//! A publisher cannot be refused for the sake of one receiver, so the receiver shows the command that allows such events.

use fleet_core::{Error, JobId, Timestamp};
use fleet_model::accounts::record::grant::ALL;
use fleet_model::events::reach::Reach;
use fleet_model::events::record::Envelope;
use fleet_model::events::tables::LISTENING;
use fleet_model::jobs::record::JobSpec;
use fleet_model::{events, jobs};
use fleet_site_access::{Site, read_failed};
use fleet_store::{StateRead, StateReader};

/// The latest events of each type that are examined.
const EVENTS_PER_TYPE: usize = 8;

/// The note for the job `id`, if it is parked to listen and has missed an event.
pub async fn withheld_from_job(
    site: &Site,
    reader: &StateReader,
    id: JobId,
    since: Timestamp,
) -> Result<Option<String>, Error> {
    let Some(listening) = reader.get(&LISTENING, &id).map_err(read_failed)? else { return Ok(None) };
    let Some(spec) = jobs::spec(reader, id).map_err(read_failed)? else { return Ok(None) };
    Box::pin(withheld(site, reader, &spec, &listening.types, since)).await
}

/// The note about a recent event of `types` that the definition of `spec` may not receive.
pub async fn withheld(
    site: &Site,
    reader: &StateReader,
    spec: &JobSpec,
    types: &[String],
    since: Timestamp,
) -> Result<Option<String>, Error> {
    let reach = Reach::of(spec);
    for type_name in types {
        let latest = events::latest(reader, type_name, EVENTS_PER_TYPE).map_err(read_failed)?;
        for (place, event) in latest.into_iter().filter(|(_, event)| event.at >= since) {
            let type_name = &event.type_name;
            let origin = match events::origin(reader, place).map_err(read_failed)? {
                Some(origin) => Some(origin),
                None => Envelope::origin_in(&site.read(event.content).await?).map_err(read_failed)?,
            };
            let Some(origin) = origin else { continue };
            let Some(grant) = reach.missing_grant(reader, type_name, &origin).map_err(read_failed)? else {
                continue;
            };

            let next_step = if !spec.principal.may_use_secrets() {
                "Deploy its workflow at this site, because its author may not.".to_owned()
            } else if grant.from == ALL {
                format!("Job {} has sent it, whose author may not deploy; deploy that workflow.", origin.name)
            } else {
                grant.advice(site.name())
            };
            return Ok(Some(format!("an event `{type_name}` was not shared with it. {next_step}")));
        }
    }
    Ok(None)
}
