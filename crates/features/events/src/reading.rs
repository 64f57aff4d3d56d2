//! Lists the site's events. A request for events about jobs makes the site store them from then on.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::limits::{EVENT_RETENTION, LISTENED_TYPES_MAX};
use fleet_core::{Clock, Error, ErrorKind, Timestamp, site_clock};
use fleet_journal::lifecycle::TaskMilestone;
use fleet_model::command::Action;
use fleet_model::events;
use fleet_model::events::record::{Envelope, EventDemand, EventOrigin, Milestone, OriginKind};
use fleet_model::events::tables::{EVENT_DEMAND, TASK_EVENT_DEMAND};
use fleet_protocol::pages::limits::{PAGE_BYTES_MAX, page_items};
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::{StateRead, StateTable};
use prost::Message;

use crate::Events;

/// Default number of events per page.
const PAGE_DEFAULT: u32 = 50;
/// Bytes of events in a response to another site, plus at most one event: a slow link can carry this before the deadline.
const BYTES_OVER_LINK_MAX: usize = 64 * 1024;
/// The time after which the request for events about jobs is renewed in the log. So frequent lists cause few writes.
const RENEWED_EVERY: Duration = Duration::from_secs(60 * 60);
const INCOMPLETE_TASK_EVENTS: &str =
    "task events can be missing under load or after a crash; rely on events about jobs, or on `fleetctl job get`";

impl Events {
    pub(crate) async fn list(&self, request: v1::ListEventsRequest) -> Result<v1::ListEventsResponse, Error> {
        let refused = |what: String| Error::new(ErrorKind::InvalidInput, format!("list events: {what}"));
        let limit = page_items(request.limit, PAGE_DEFAULT, "events").map_err(|error| refused(error.to_string()))?;
        if request.types.len() > LISTENED_TYPES_MAX {
            return Err(refused(format!("a request may name at most {LISTENED_TYPES_MAX} types")));
        }
        let types: BTreeSet<String> = request.types.into_iter().collect();
        if types.iter().any(|name| Milestone::of_type(name).is_some()) {
            self.attend(&EVENT_DEMAND, Action::Attend).await?;
        }
        let wants_tasks = types.iter().any(|name| TaskMilestone::of_type(name).is_some());
        if wants_tasks {
            self.attend(&TASK_EVENT_DEMAND, Action::AttendTasks).await?;
        }
        let reader = self.site.current_reader().await?;
        let last = events::log(&reader).map_err(read_failed)?.last;
        let types = (!types.is_empty()).then_some(&types);
        let kept = events::after(&reader, types, request.after, limit).map_err(read_failed)?;
        let origins: Result<Vec<_>, _> = kept.iter().map(|(place, _)| events::origin(&reader, *place)).collect();
        drop(reader);
        let is_about_tasks =
            wants_tasks || kept.iter().any(|(_, event)| TaskMilestone::of_type(&event.type_name).is_some());
        let is_whole = kept.len() < limit;
        let bytes_max = if request.own { BYTES_OVER_LINK_MAX } else { PAGE_BYTES_MAX };
        let (mut found, mut next, mut bytes) = (Vec::with_capacity(kept.len()), request.after, 0);
        for ((place, event), origin) in kept.into_iter().zip(origins.map_err(read_failed)?) {
            let event = shown(place, event.at, origin, &self.site.read(event.content).await?)?;
            bytes += event.encoded_len();
            if bytes > bytes_max && !found.is_empty() {
                return Ok(self.page(found, next, last, is_about_tasks));
            }
            next = place;
            if !request.own || event.site.is_empty() {
                found.push(event);
            }
        }
        Ok(self.page(found, if is_whole { last.max(next) } else { next }, last, is_about_tasks))
    }

    fn page(&self, events: Vec<v1::KeptEvent>, next: u64, last: u64, is_about_tasks: bool) -> v1::ListEventsResponse {
        let group = self.site.group();
        let (group_id, epoch) = (group.id().as_bytes().to_vec(), group.status().borrow().epoch);
        let warnings = Vec::from_iter(is_about_tasks.then(|| INCOMPLETE_TASK_EVENTS.to_owned()));
        v1::ListEventsResponse { events, next, last, group_id, epoch, warnings }
    }

    /// Makes the site store the events of `audience`, by proposing `action`.
    async fn attend(&self, audience: &StateTable<(), EventDemand>, action: Action) -> Result<(), Error> {
        let reader = self.site.reader()?;
        let until = reader.get(audience, &()).map_err(read_failed)?.unwrap_or_default().until;
        drop(reader);
        if until.saturating_since(site_clock().now()) + RENEWED_EVERY >= EVENT_RETENTION {
            return Ok(());
        }
        self.site.propose(action).await.map(drop)
    }
}

/// The response form of an event, from its stored JSON and the origin that the state has `noted`.
fn shown(place: u64, at: Timestamp, noted: Option<EventOrigin>, json: &[u8]) -> Result<v1::KeptEvent, Error> {
    let Envelope { cloud_event, site, origin } = serde_json::from_slice(json)
        .map_err(|source| Error::new(ErrorKind::Internal, "read an event of the site").with_source(source))?;
    let origin = noted.or(origin).map(|EventOrigin { kind, name, namespace }| v1::EventOrigin {
        kind: kind.as_str().to_owned(),
        of_team: kind == OriginKind::Team,
        name,
        namespace,
    });
    let event = cloud_event.to_json().to_string().into_bytes();
    Ok(v1::KeptEvent { place, at_ms: at.0, event, site: site.unwrap_or_default(), origin })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn origin_in_the_state_overrides_the_stored_one() {
        let origin = |kind, name: &str| Some(EventOrigin { kind, name: name.to_owned(), namespace: String::new() });
        let site = Some("plant".to_owned());
        let envelope = Envelope { cloud_event: Default::default(), site, origin: origin(OriginKind::Client, "stored") };
        let json = serde_json::to_vec(&envelope).unwrap();

        for (noted, name, of_team) in [(None, "stored", false), (origin(OriginKind::Team, "noted"), "noted", true)] {
            let event = shown(3, Timestamp(9), noted, &json).unwrap();
            assert_eq!((event.place, event.at_ms, event.site.as_str()), (3, 9, "plant"));
            let origin = event.origin.unwrap();
            assert_eq!((origin.name.as_str(), origin.of_team), (name, of_team));
        }
    }
}
