//! Subscriptions to events of other sites: the leader requests new events from each subscribed site, and proposes them to
//! the group.
//!
//! The state has the position in each site's events together with the events. So the next leader continues at the right
//! place. Without subscriptions no site is called, and the state is read only if it has changed.

use std::time::Duration;

use fleet_core::limits::LISTENED_TYPES_MAX;
use fleet_core::{Error, ErrorKind, GroupId, SiteName};
use fleet_gateway::remote_site::OtherSites;
use fleet_model::command::Action;
use fleet_model::events::record::{EventOrigin, EventPlace, OriginKind, Progress, Subscription};
use fleet_model::{events, since};
use fleet_protocol::pb::v1;
use fleet_site_access::{next_beat, read_failed};
use fleet_workflow::cloud_event::{CloudEvent, EVENT_TYPE_BYTES_MAX};
use futures_util::future::join_all;

use crate::{Events, refusals};

/// The shortest time between two requests to a site. A slow response delays the next request.
const ASK_EVERY: Duration = Duration::from_secs(1);
/// Largest number of events per request.
const ASKED_MAX: u32 = 100;
/// The size after which events are split into several commands, because a command must fit a log entry.
const COMMAND_BYTES_MAX: usize = 64 * 1024;
/// The size that counts for the origin of an event.
const ORIGIN_BYTES: usize = 256;
/// The number of places after which the position is stored even if no event was new. Storing each position would cause a
/// commit per second.
const REREAD_MAX: u64 = 100;

impl Events {
    pub(crate) async fn subscribe(
        &self,
        request: v1::SubscribeRequest,
    ) -> Result<v1::ListSubscriptionsResponse, Error> {
        let refused = |what: String| Error::new(ErrorKind::InvalidInput, format!("subscribe to events: {what}"));
        let v1::SubscribeRequest { site, types } = request;
        let site = site.parse::<SiteName>().map_err(|error| refused(error.to_string()))?;
        if types.len() > LISTENED_TYPES_MAX {
            return Err(refused(format!("a subscription may name at most {LISTENED_TYPES_MAX} types")));
        }
        if types.iter().any(|name| name.is_empty() || name.len() > EVENT_TYPE_BYTES_MAX) {
            return Err(refused(format!("a type must have 1 to {EVENT_TYPE_BYTES_MAX} bytes")));
        }
        if !types.is_empty() {
            refusals::check_shared(&self.others, &site, &types).await?;
        }
        self.site.propose(Action::Subscribe { site: site.clone(), types }).await?;
        refusals::note(&self.site, site.as_str(), None).await?;
        self.subscriptions().await
    }

    pub(crate) async fn subscriptions(&self) -> Result<v1::ListSubscriptionsResponse, Error> {
        let reader = self.site.current_reader().await?;
        let rows = events::subscriptions(&reader).map_err(read_failed)?.into_iter();
        let shown = |(site, Subscription { types, progress }): (String, Subscription)| {
            let read = progress.map(|progress| progress.read.0);
            Ok(v1::Subscription { refusal: refusals::of(&reader, &site)?, site, types, read })
        };
        Ok(v1::ListSubscriptionsResponse { subscriptions: rows.map(shown).collect::<Result<_, Error>>()? })
    }

    /// Copies events of other sites while this node leads, for as long as it runs.
    pub async fn take_over(self) {
        let others = self.others.clone();
        loop {
            next_beat(ASK_EVERY).await;
            if self.site.group().serving_term().is_none() {
                continue;
            }
            let roster = match self.site.roster() {
                Ok(roster) => roster,
                Err(error) => {
                    tracing::warn!(%error, "cannot read the subscriptions to events");
                    continue;
                }
            };
            let asked = roster.subscriptions.iter().map(|(site, known)| self.try_taking(&others, site, known.clone()));
            join_all(asked).await;
        }
    }

    async fn try_taking(&self, others: &OtherSites, site: &str, subscription: Subscription) {
        let result = match self.take_from(others, site, subscription).await {
            Ok(()) => refusals::note(&self.site, site, None).await,
            Err(error) if error.kind == ErrorKind::PermissionDenied => {
                refusals::note(&self.site, site, Some(&error)).await
            }
            Err(error) => Err(error),
        };
        match result {
            Ok(()) => {}
            // Sites are often disconnected.
            Err(error) if error.kind.is_retryable() => tracing::debug!(site, %error, "no events were copied"),
            Err(error) => tracing::warn!(site, %error, "cannot copy events of another site"),
        }
    }

    /// Copies all current events of `site` that match `subscription`.
    async fn take_from(&self, others: &OtherSites, site: &str, mut subscription: Subscription) -> Result<(), Error> {
        let wrong = |problem: String| Error::new(ErrorKind::Internal, format!("copy events: {problem}"));
        let site = site.parse::<SiteName>().map_err(|error| wrong(error.to_string()))?;
        let mut after = subscription.progress.map_or(0, |progress| progress.read.0);
        loop {
            let types = subscription.types.clone();
            let request = v1::ListEventsRequest { types, after, limit: ASKED_MAX, own: true };
            let answer: v1::ListEventsResponse = others.ask(&site, "ListEvents", &request).await?;
            let group =
                GroupId::from_slice(&answer.group_id).ok_or_else(|| wrong("the response has no group".to_owned()))?;
            let upto = |read| Progress { group, epoch: answer.epoch, read: EventPlace(read) };
            let known = subscription.progress.map(|progress| (progress.group, progress.epoch));
            if known != Some((group, answer.epoch)) {
                if known.is_some() {
                    tracing::warn!(%site, "another site was recovered or replaced, so some of its events may be missing");
                }
                let read = starting_position(subscription.progress, group, answer.last);
                return self.taken(&site, subscription, upto(read), &[]).await.map(drop);
            }
            let mut events = answer.events.as_slice();
            while let Some(count) = first_part(events) {
                let (part, rest) = events.split_at(count);
                subscription = self.taken(&site, subscription, upto(part[count - 1].place), part).await?;
                events = rest;
            }
            if is_far(&subscription, answer.next) {
                subscription = self.taken(&site, subscription, upto(answer.next), &[]).await?;
            }
            if answer.next <= after || answer.next >= answer.last {
                return Ok(());
            }
            after = answer.next;
        }
    }

    /// Stores `events` and the new position `upto`. Returns the updated subscription.
    async fn taken(
        &self,
        site: &SiteName,
        from: Subscription,
        upto: Progress,
        events: &[v1::KeptEvent],
    ) -> Result<Subscription, Error> {
        let records_teams = self.site.group().check_gate(since::GRANTS).is_ok();
        let origin_of =
            |origin: v1::EventOrigin| origin_of(v1::EventOrigin { of_team: origin.of_team && records_teams, ..origin });
        let read = |kept: &v1::KeptEvent| {
            let event = serde_json::from_slice(&kept.event).map_err(|error| error.to_string());
            let event = event.and_then(|members| Ok(CloudEvent::new(members)?));
            event.map(|event| (event, kept.origin.clone().map(origin_of))).map_err(|what| {
                Error::new(ErrorKind::Internal, format!("copy event {} of site {site}: {what}", kept.place))
            })
        };
        let events = events.iter().map(read).collect::<Result<_, _>>()?;
        let is_taken =
            self.node.take_over(site, &from, upto, events).await.map_err(|error| self.site.node_failed(error))?;
        if !is_taken {
            let message = format!("copy events of site {site}: the subscription changed during the request");
            return Err(Error::new(ErrorKind::FailedPrecondition, message));
        }
        Ok(Subscription { progress: Some(upto), ..from })
    }
}

/// The position in a new epoch of `group`, whose events end at `last`. Events from before the subscription, or of a former
/// group, are not copied. A recovery keeps the places of the surviving events, so the unread ones are still copied.
fn starting_position(known: Option<Progress>, group: GroupId, last: u64) -> u64 {
    known.filter(|progress| progress.group == group).map_or(last, |progress| progress.read.0.min(last))
}

/// The origin that another site names. A kind of a later release counts as the fleet, whose events the fewest jobs receive.
fn origin_of(v1::EventOrigin { kind, name, namespace, of_team }: v1::EventOrigin) -> EventOrigin {
    let kind = if of_team { OriginKind::Team } else { OriginKind::from_word(&kind).unwrap_or(OriginKind::Fleet) };
    EventOrigin { kind, name, namespace }
}

/// Whether to store the position `next` although no event was new.
fn is_far(subscription: &Subscription, next: u64) -> bool {
    let noted = subscription.progress.map_or(0, |progress| progress.read.0);
    next.saturating_sub(noted) >= REREAD_MAX
}

/// The number of `events`, from the first, that fit one command. `None` if there are no events.
fn first_part(events: &[v1::KeptEvent]) -> Option<usize> {
    let mut bytes = 0;
    let fits = |event: &&v1::KeptEvent| {
        bytes += event.event.len() + event.origin.as_ref().map_or(0, |_| ORIGIN_BYTES);
        bytes <= COMMAND_BYTES_MAX
    };
    (!events.is_empty()).then(|| events.iter().take_while(fits).count().max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unread_events_are_copied_after_a_recovery() {
        let group = GroupId::from_bytes([1; 16]);
        let known = Some(Progress { group, epoch: 1, read: EventPlace(7) });
        assert_eq!(starting_position(known, group, 9), 7);
        assert_eq!(starting_position(known, group, 5), 5, "the recovery has lost events");
        assert_eq!(starting_position(known, GroupId::from_bytes([2; 16]), 9), 9);
        assert_eq!(starting_position(None, group, 9), 9);
    }

    #[test]
    fn position_is_stored_at_intervals_without_new_events() {
        let read = |read| {
            let progress = Progress { group: GroupId::from_bytes([1; 16]), epoch: 1, read: EventPlace(read) };
            Subscription { types: vec!["paid".to_owned()], progress: Some(progress) }
        };
        let (from, to) = (read(7), 7 + REREAD_MAX);
        assert!(!is_far(&from, 7) && !is_far(&from, to - 1));
        assert!(is_far(&from, to) && !is_far(&read(to), to), "once");
        assert!(!is_far(&from, 0), "an earlier position");
    }

    #[test]
    fn copied_events_are_split_to_fit_log_entries() {
        let events: Vec<_> = [30_000, 30_000, 30_000, 65_000, 65_000]
            .map(|length| v1::KeptEvent { event: vec![b'x'; length], ..v1::KeptEvent::default() })
            .to_vec();
        let (mut left, mut parts) = (events.as_slice(), Vec::new());
        while let Some(count) = first_part(left) {
            parts.push(count);
            left = &left[count..];
        }
        assert_eq!(parts, [2, 1, 1, 1]);
    }

    #[test]
    fn unknown_kind_of_origin_counts_as_the_fleet() {
        for (kind, of_team, expected) in [
            ("client", false, OriginKind::Client),
            ("job", true, OriginKind::Team),
            ("later", false, OriginKind::Fleet),
        ] {
            let origin = origin_of(v1::EventOrigin { kind: kind.to_owned(), of_team, ..Default::default() });
            assert_eq!(origin.kind, expected, "{kind}");
        }
    }
}
