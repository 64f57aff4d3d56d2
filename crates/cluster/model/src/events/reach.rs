//! Which events the jobs and schedules of a definition receive.
//!
//! The events of `emit`, of clients and of triggers without a workflow are *sent*: their content is the claim of their sender.
//! Callers without a scope, and the workflows that they deploy, share all of these. A team neither receives theirs nor sends
//! them any, unless the event stays within one namespace or the site has a grant for it.
//!
//! The fleet's other events are *reports* with the data of a namespace, or of the site. A caller who is limited to a namespace
//! reads its jobs, whoever wrote them. So the jobs of that namespace receive only the reports that each such caller may read.
//!
//! A caller that may not deploy can choose any namespace for a file of its own. So its namespace gives such a definition
//! nothing.

use fleet_store::{Error, StateRead};

use crate::accounts::record::grant::ALL;
use crate::accounts::record::{Grant, GrantKind, Grantee};
use crate::accounts::{access, grants};
use crate::events::record::{EventOrigin, OriginKind};
use crate::jobs::record::{Author, JobSpec};

/// The events for the jobs of a definition.
#[derive(Debug, Default)]
pub struct Reach {
    namespace: String,
    author: Author,
    /// The namespaces of each key and user whose scope names some. `None` until an event needs them.
    scopes: Option<Vec<Vec<String>>>,
}

impl Reach {
    /// For the jobs with `spec`.
    pub fn of(spec: &JobSpec) -> Self {
        Self { namespace: spec.workflow.namespace.clone(), author: spec.principal.author(), scopes: None }
    }

    /// Whether the jobs receive an event of this type from `origin`. An earlier release stored events without an origin, for
    /// the whole site.
    pub fn receives(
        &mut self,
        state: &impl StateRead,
        type_name: &str,
        origin: Option<&EventOrigin>,
    ) -> Result<bool, Error> {
        match origin {
            None => Ok(true),
            Some(origin) if is_report(origin) => self.receives_report(state, &origin.namespace),
            Some(origin) => Ok(self.missing_grant(state, type_name, origin)?.is_none()),
        }
    }

    /// The grant without which the jobs miss a sent event. It helps only if the author of their definition is trusted.
    pub fn missing_grant(
        &self,
        state: &impl StateRead,
        type_name: &str,
        origin: &EventOrigin,
    ) -> Result<Option<Grant>, Error> {
        let is_from_team = origin.kind == OriginKind::Team;
        if is_report(origin) || !(is_from_team || self.author.is_team) {
            return Ok(None);
        }

        let from = match (is_from_team, origin.namespace.as_str()) {
            (false, _) => "",
            (true, "") => ALL,
            (true, namespace) => namespace,
        };
        let to = Grantee::Namespace(self.namespace.clone());
        let grant = Grant { from: from.to_owned(), ..Grant::new(GrantKind::Event, type_name, to) };
        let is_received =
            self.author.is_trusted && (origin.namespace == self.namespace || grants::includes(state, &grant)?);
        Ok((!is_received).then_some(grant))
    }

    /// Whether the jobs receive a report about the namespace `owner`, which is empty for the site.
    fn receives_report(&mut self, state: &impl StateRead, owner: &String) -> Result<bool, Error> {
        if self.author.is_trusted && *owner == self.namespace {
            return Ok(true);
        }
        let scopes = match &mut self.scopes {
            Some(scopes) => scopes,
            unread => unread.insert(access::namespace_scopes(state)?),
        };

        // The key of a team may be known only at another site.
        let has_unknown_readers = self.author.is_team && !scopes.iter().any(|scope| scope.contains(&self.namespace));
        let may_read = |scope: &Vec<String>| !scope.contains(&self.namespace) || scope.contains(owner);
        Ok(!has_unknown_readers && scopes.iter().all(|scope| self.author.is_trusted && may_read(scope)))
    }
}

fn is_report(origin: &EventOrigin) -> bool {
    match origin.kind {
        OriginKind::Job | OriginKind::Team | OriginKind::Client => false,
        OriginKind::Trigger => !origin.namespace.is_empty(),
        OriginKind::Fleet => true,
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::{GroupId, Timestamp};
    use fleet_store::{Payload, Store};

    use super::*;
    use crate::accounts::record::grant::GRANT_DOCUMENT;
    use crate::accounts::record::{AccessKind, AccessRow};
    use crate::accounts::tables::ACCESS;
    use crate::documents::record::DocumentRow;
    use crate::documents::tables::DOCUMENTS;

    const GROUP: GroupId = GroupId::from_bytes([9; 16]);

    /// The receivers among the `authors` of an event `paid`. `TEAM:` marks the definition of a team, and `?` an untrusted one.
    fn receivers(store: &Store, authors: &str, kind: OriginKind, namespace: &str) -> String {
        let state = store.reader(GROUP).unwrap();
        let origin = EventOrigin { kind, name: "name".to_owned(), namespace: namespace.to_owned() };
        let receives = |word: &&str| {
            let author =
                Author { is_trusted: !word.ends_with('?'), is_team: word.starts_with("TEAM:"), is_recent: true };
            let namespace = word.trim_start_matches("TEAM:").trim_end_matches('?').to_owned();
            Reach { namespace, author, scopes: None }.receives(&state, "paid", Some(&origin)).unwrap()
        };
        authors.split(' ').filter(receives).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn namespace_receives_the_reports_that_all_its_readers_may_read() {
        let store = Store::in_memory().unwrap();
        let rows = [
            (AccessKind::Key, "1", r#"{"role":"operator"}"#),
            (AccessKind::Key, "2", r#"{"scope":{"namespaces":["alpha","beta"],"queues":[],"sites":[]}}"#),
            (AccessKind::User, "ann", r#"{"scope":{"namespaces":["alpha"]}}"#),
        ];
        let written = store.apply(GROUP, move |state| {
            rows.into_iter().try_for_each(|(kind, name, json)| {
                let row = AccessRow { value: Payload::from(json), created_at: Timestamp(1) };
                state.put(&ACCESS, &(kind.number(), name.to_owned()), &row)
            })
        });
        written.wait().unwrap();

        for (kind, namespace, expected) in [
            (OriginKind::Fleet, "alpha", "alpha TEAM:beta ops"),
            (OriginKind::Fleet, "beta", "TEAM:beta ops"),
            (OriginKind::Fleet, "remote", "ops TEAM:remote"),
            (OriginKind::Fleet, "", "ops"),
            (OriginKind::Trigger, "beta", "TEAM:beta ops"),
        ] {
            assert_eq!(receivers(&store, "alpha TEAM:beta ops TEAM:remote beta? unused?", kind, namespace), expected);
        }
        assert!(Reach::default().receives(&store.reader(GROUP).unwrap(), "paid", None).unwrap(), "an earlier release");
    }

    #[test]
    fn sent_event_reaches_or_leaves_a_team_only_with_a_grant() {
        let store = Store::in_memory().unwrap();
        let grants = [("paid", "beta", "shared"), ("*", "", "curious"), ("sent", "*", "*")];
        let written = store.apply(GROUP, move |state| {
            grants.into_iter().try_for_each(|(name, from, to)| {
                let to = Grantee::Namespace(to.to_owned());
                let key = Grant { from: from.to_owned(), ..Grant::new(GrantKind::Event, name, to) }.key();
                let row = DocumentRow { value: Payload::from("{}"), changed_at: Timestamp(1) };
                state.put(&DOCUMENTS, &(GRANT_DOCUMENT.to_owned(), key), &row)
            })
        });
        written.wait().unwrap();

        let authors = "ops ops? beta TEAM:beta TEAM:beta? TEAM:alpha TEAM:shared TEAM:shared? TEAM:curious";
        for (kind, namespace, expected) in [
            (OriginKind::Client, "", "ops ops? beta TEAM:curious"),
            (OriginKind::Trigger, "", "ops ops? beta TEAM:curious"),
            (OriginKind::Job, "beta", "ops ops? beta TEAM:beta TEAM:curious"),
            (OriginKind::Team, "beta", "beta TEAM:beta TEAM:shared"),
            (OriginKind::Team, "alpha", "TEAM:alpha"),
            (OriginKind::Team, "", ""),
        ] {
            assert_eq!(receivers(&store, authors, kind, namespace), expected, "{kind:?} {namespace}");
        }
    }
}
