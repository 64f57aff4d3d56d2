//! Subscriptions that the other site refuses, because it has not granted their events.
//!
//! A new subscription fails at once if that site is reachable. A later refusal is stored, so that lists and `doctor` show it
//! on every node until the events arrive again.

use fleet_core::limits::DOCUMENTS_MAX;
use fleet_core::{Error, ErrorKind, SiteName};
use fleet_gateway::remote_site::OtherSites;
use fleet_protocol::check::Check;
use fleet_protocol::pb::v1;
use fleet_site_access::documents::{Changes, Document};
use fleet_site_access::{Site, documents};
use fleet_store::StateReader;
use serde::{Deserialize, Serialize};

/// The refusal of the site after which the document is named.
#[derive(PartialEq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Refusal {
    message: String,
    next_step: String,
}

impl Document for Refusal {
    const KIND: &'static str = "subscription-refusal";
}

/// Fails if `site` refuses events of these `types`. Any other failure is left to the subscription, which tries again.
pub(super) async fn check_shared(others: &OtherSites, site: &SiteName, types: &[String]) -> Result<(), Error> {
    let request = v1::ListEventsRequest { types: types.to_vec(), after: 0, limit: 1, own: true };
    match others.ask::<_, v1::ListEventsResponse>(site, "ListEvents", &request).await {
        Err(error) if error.kind == ErrorKind::PermissionDenied => Err(error),
        _ => Ok(()),
    }
}

/// Stores the latest `refusal` of the site `other`, or that there is none. Only a change is written.
pub(super) async fn note(site: &Site, other: &str, refusal: Option<&Error>) -> Result<(), Error> {
    let known = documents::get::<Refusal>(&site.reader()?, other)?;
    let refusal = refusal.map(|error| Refusal {
        message: error.message.clone(),
        next_step: error.next_step.clone().unwrap_or_default(),
    });

    let mut changes = Changes::default();
    match (&known, refusal) {
        (Some(known), None) => changes.delete(known),
        (_, Some(refusal)) if known.as_ref().is_none_or(|known| known.value != refusal) => {
            changes.put(other, known.as_ref(), &refusal)?
        }
        _ => {}
    }
    changes.commit(site).await
}

/// The refusal of the site `other` with its next step; empty if there is none.
pub(super) fn of(state: &StateReader, other: &str) -> Result<String, Error> {
    let known = documents::get::<Refusal>(state, other)?;
    Ok(known.map(|refusal| format!("{}. {}", refusal.message, refusal.next_step)).unwrap_or_default())
}

/// A warning for each refused subscription. Other checks report a store that cannot be read.
pub fn checks(site: &Site) -> Vec<Check> {
    let all = site
        .reader()
        .and_then(|state| documents::list::<Refusal>(&state, None, DOCUMENTS_MAX as usize))
        .unwrap_or_default();
    all.into_iter().map(|refusal| Check::warn("subscriptions", &refusal.message, &refusal.next_step)).collect()
}

#[cfg(test)]
mod tests {
    use fleet_site_fixtures::site;

    use super::*;

    #[tokio::test]
    async fn latest_refusal_is_shown_until_events_arrive() {
        let site = site().await;
        for (message, expected, warnings) in [
            (Some("no grant"), "no grant. Ask for one.", 1),
            (Some("no grant"), "no grant. Ask for one.", 1),
            (Some("revoked"), "revoked. Ask for one.", 1),
            (None, "", 0),
            (None, "", 0),
        ] {
            let refusal =
                message.map(|message| Error::new(ErrorKind::PermissionDenied, message).with_next_step("Ask for one."));
            note(&site, "plant", refusal.as_ref()).await.unwrap();
            assert_eq!(of(&site.reader().unwrap(), "plant").unwrap(), expected);
            assert_eq!(checks(&site).len(), warnings, "{message:?}");
        }
    }
}
