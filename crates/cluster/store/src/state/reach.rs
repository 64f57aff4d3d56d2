//! Which events the jobs and schedules of a namespace receive.
//!
//! Events from `emit`, from clients and from triggers without a workflow are for the whole site. The fleet's other events
//! contain data of a namespace, or of the site. A caller who is limited to a namespace writes its workflows and reads its
//! jobs, whoever submitted them. So the jobs of that namespace receive only what each such caller may read.
//!
//! A caller that may not deploy can choose any namespace for a file of its own. In a site with teams, such a definition
//! receives none of these events.

use super::access;
use crate::record::{EventOrigin, JobSpec, OriginKind};
use crate::{Error, StateRead};

/// The events for the jobs of a namespace.
#[derive(Debug, Default)]
pub struct Reach {
    namespace: String,
    /// Whether somebody who may deploy to the namespace has brought the definition.
    is_vouched: bool,
    /// The namespaces of each key and user whose scope names some. `None` until an event needs them.
    scopes: Option<Vec<Vec<String>>>,
}

impl Reach {
    /// For the jobs with `spec`.
    pub fn of(spec: &JobSpec) -> Self {
        let is_vouched = spec.principal.may_use_secrets();
        Self { namespace: spec.workflow.namespace.clone(), is_vouched, scopes: None }
    }

    /// Whether the jobs receive an event from `origin`. An earlier release stored events without one, for the whole site.
    pub fn receives(&mut self, state: &impl StateRead, origin: Option<&EventOrigin>) -> Result<bool, Error> {
        let is_open = |owner: &&String| self.is_vouched && **owner == self.namespace;
        let Some(owner) = origin.and_then(owner_of).filter(|owner| !is_open(owner)) else { return Ok(true) };
        let scopes = match &mut self.scopes {
            Some(scopes) => scopes,
            unread => unread.insert(access::namespace_scopes(state)?),
        };
        Ok(scopes.iter().all(|scope| self.is_vouched && (!scope.contains(&self.namespace) || scope.contains(owner))))
    }
}

/// The namespace whose data an event has; empty for data of the site. `None` if the event is for everybody.
fn owner_of(origin: &EventOrigin) -> Option<&String> {
    match origin.kind {
        OriginKind::Job | OriginKind::Client => None,
        OriginKind::Trigger if origin.namespace.is_empty() => None,
        OriginKind::Trigger | OriginKind::Fleet => Some(&origin.namespace),
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::{GroupId, Timestamp};

    use super::*;
    use crate::Store;
    use crate::record::{AccessKind, AccessRow, Payload};
    use crate::state::tables::ACCESS;

    #[test]
    fn namespace_receives_what_all_its_readers_may_read() {
        let (store, group) = (Store::in_memory().unwrap(), GroupId::from_bytes([9; 16]));
        let rows = [
            (AccessKind::Key, "1", r#"{"role":"operator"}"#),
            (AccessKind::Key, "2", r#"{"scope":{"namespaces":["alpha","beta"],"queues":[],"sites":[]}}"#),
            (AccessKind::User, "ann", r#"{"scope":{"namespaces":["alpha"]}}"#),
        ];
        let written = store.apply(group, move |state| {
            rows.into_iter().try_for_each(|(kind, name, json)| {
                let row = AccessRow { value: Payload::from(json), created_at: Timestamp(1) };
                state.put(&ACCESS, &(kind.number(), name.to_owned()), &row)
            })
        });
        written.wait().unwrap();
        let state = store.reader(group).unwrap();
        let reach = |name: &str, is_vouched| Reach { namespace: name.to_owned(), is_vouched, scopes: None };
        for (kind, namespace, receivers) in [
            (OriginKind::Fleet, "alpha", "alpha beta ops"),
            (OriginKind::Fleet, "beta", "beta ops"),
            (OriginKind::Fleet, "ops", "ops"),
            (OriginKind::Fleet, "", "ops"),
            (OriginKind::Trigger, "beta", "beta ops"),
            (OriginKind::Trigger, "", "alpha beta ops"),
            (OriginKind::Job, "beta", "alpha beta ops"),
            (OriginKind::Client, "", "alpha beta ops"),
        ] {
            let origin = EventOrigin { kind, name: "name".to_owned(), namespace: namespace.to_owned() };
            let receives = |name: &&str| reach(name, true).receives(&state, Some(&origin)).unwrap();
            assert_eq!(["alpha", "beta", "ops"].into_iter().filter(receives).collect::<Vec<_>>().join(" "), receivers);
            for name in ["beta", "unused"] {
                assert_eq!(reach(name, false).receives(&state, Some(&origin)).unwrap(), owner_of(&origin).is_none());
            }
        }
        assert!(reach("alpha", false).receives(&state, None).unwrap(), "an event of an earlier release");
    }
}
