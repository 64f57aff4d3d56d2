//! The part of the handle for site events.

use fleet_core::{Digest, SiteName};
use fleet_model::command::{Action, Outcome};
use fleet_model::events::command::{Publication, Taken};
use fleet_model::events::record::{Envelope, EventOrigin, OriginKind, Progress, Subscription};
use fleet_store::Payload;
use fleet_workflow::cloud_event::CloudEvent;

use super::{Node, unexpected};
use crate::Error;

/// Name of the operation in errors.
const OPERATION: &str = "publish an event";

impl Node {
    /// Publishes an event to all jobs of the site that listen for it, now or within the retention of events. Returns
    /// its position when a majority has stored it; for a repeated event, the position of the first one.
    pub async fn publish(&self, event: CloudEvent, origin: EventOrigin) -> Result<u64, Error> {
        self.check_leading(OPERATION)?;
        let publication = self.publication(own(event, origin)).await?;
        self.propose_publishing(Action::Publish(Box::new(publication))).await
    }

    /// Publishes several events, all or none. Returns the position of the last.
    ///
    /// # Errors
    /// `InvalidInput` also if they do not fit into one log entry.
    pub async fn publish_all(&self, events: Vec<(CloudEvent, EventOrigin)>) -> Result<u64, Error> {
        self.check_leading(OPERATION)?;
        let mut publications = Vec::with_capacity(events.len());
        for (event, origin) in events {
            publications.push(self.publication(own(event, origin)).await?);
        }
        self.propose_publishing(Action::PublishAll(publications)).await
    }

    /// Stores events of `site`, read up to `upto` for the subscription `from`. Returns false if the subscription has
    /// changed and nothing was stored.
    pub async fn take_over(
        &self,
        site: &SiteName,
        from: &Subscription,
        upto: Progress,
        events: Vec<(CloudEvent, Option<EventOrigin>)>,
    ) -> Result<bool, Error> {
        let mut publications = Vec::with_capacity(events.len());
        for (cloud_event, origin) in events {
            publications.push(self.publication(Envelope { cloud_event, site: Some(site.to_string()), origin }).await?);
        }
        let taken = Taken { site: site.clone(), from: from.clone(), upto, events: publications };
        let outcome = self.propose("store events of another site", Action::TakeOver(Box::new(taken))).await?;
        Ok(outcome == Outcome::Done)
    }

    /// Prepares an `event` of the fleet about the whole site, for a command that publishes it together with another change.
    pub async fn prepare_event(&self, event: &CloudEvent) -> Result<Publication, Error> {
        let origin = EventOrigin { kind: OriginKind::Fleet, name: String::new(), namespace: String::new() };
        self.publication(own(event.clone(), origin)).await
    }

    async fn propose_publishing(&self, action: Action) -> Result<u64, Error> {
        match self.propose(OPERATION, action).await? {
            Outcome::Published { place } => Ok(place.0),
            outcome => Err(unexpected(OPERATION, &outcome)),
        }
    }

    async fn publication(&self, envelope: Envelope) -> Result<Publication, Error> {
        let event = &envelope.cloud_event;
        let content = serde_json::to_vec(&envelope).map_err(Error::json(OPERATION))?;
        let content = self.group().put_content(Payload::from(content)).await?;
        // Neither text contains control characters, so the keys of different pairs differ.
        let key = Digest::of(format!("{}\n{}", event.source(), event.id()).as_bytes());
        Ok(Publication { type_name: event.type_name().to_owned(), key, content })
    }
}

fn own(cloud_event: CloudEvent, origin: EventOrigin) -> Envelope {
    Envelope { cloud_event, site: None, origin: Some(origin) }
}
