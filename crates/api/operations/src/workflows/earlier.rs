//! Finds what earlier deployments of a workflow have left, at any site. Plans show it, and deployments act on it.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;

use super::start::{Start, if_present, is_version_of, kind_of};
use super::without_version;
use crate::calls::Calls;
use crate::triggers;

/// A version that becomes, or already is, the latest release.
#[derive(Clone, Copy)]
pub struct Release<'a> {
    /// `namespace/name:version`.
    pub workflow: &'a str,
    /// Whether the catalog did not have it before.
    pub is_new: bool,
    pub start: Option<&'a Start>,
    pub history: &'a v1::StartHistory,
}

/// An existing trigger that a start has created.
pub struct EarlierTrigger {
    pub name: String,
    pub site: String,
    /// The word of its start.
    pub kind: &'static str,
    /// The calls to its site.
    pub(super) calls: Calls,
}

/// The triggers of earlier starts, besides the one that the release updates.
#[derive(Default)]
pub struct Earlier {
    /// Those that the release no longer declares.
    pub dropped: Vec<EarlierTrigger>,
    /// Those that it still declares, but at other sites than the called one.
    twins: Vec<EarlierTrigger>,
    /// Sentences about what stays unchanged or unknown.
    pub warnings: Vec<String>,
}

/// The result of reading the triggers in a history.
#[derive(Default)]
pub(crate) struct Found<'a> {
    pub(crate) triggers: Vec<EarlierTrigger>,
    pub(crate) unread: Vec<(&'a v1::DeclaredTrigger, Error)>,
}

impl<'a> Release<'a> {
    /// Whether a start has created the trigger `name`, which runs the workflow `running`. Otherwise somebody has used the name
    /// again. Pure.
    pub(crate) fn has_created(self, name: &str, running: &str) -> bool {
        // The trigger of the previous release may follow the latest one.
        let may_have_moved = is_version_of(Some(running), self.workflow) && (self.is_new || running != self.workflow);
        self.history.triggers.iter().filter(|declared| declared.name == name).any(|declared| {
            declared.workflows.iter().any(|workflow| workflow == running) || (declared.is_previous && may_have_moved)
        })
    }

    /// A sentence for each other site that runs the workflow on a schedule of its own.
    pub(crate) fn schedule_warnings(self) -> Vec<String> {
        let name = without_version(self.workflow);
        let warning = |site: &String| {
            format!(
                "{name} was also deployed through site {site}, whose own schedule starts jobs until you run `fleetctl \
                 schedule delete {name} --site {site}`"
            )
        };
        self.history.schedule_sites.iter().map(warning).collect()
    }

    /// Whether its start still describes `trigger`. Pure.
    pub(crate) fn declares(self, trigger: &EarlierTrigger) -> bool {
        self.start.is_some_and(|start| {
            start.name == trigger.name
                && start.kind == trigger.kind
                && start.site.as_ref().is_none_or(|site| *site == trigger.site)
        })
    }

    /// Reads the triggers that its history names.
    pub(crate) async fn find(self, calls: &Calls) -> Result<Found<'a>, Error> {
        let mut found = Found::default();
        for declared in &self.history.triggers {
            for site in &declared.sites {
                let calls = if site.is_empty() { calls.clone() } else { calls.clone().at_site(site)? };
                let name = declared.name.clone();
                match if_present(triggers::GET.call(calls.clone(), triggers::Which { trigger: name.clone() }).await) {
                    Ok(Some(present)) if self.has_created(&name, present.workflow.as_deref().unwrap_or_default()) => {
                        let kind = kind_of(&present);
                        let site = present.site.unwrap_or_default();
                        // The history may have the called site with and without its name.
                        found.triggers.retain(|other| other.name != name || other.site != site);
                        found.triggers.push(EarlierTrigger { name, site, kind, calls });
                    }
                    Ok(_) => {}
                    Err(mut error) => {
                        error.message =
                            format!("trigger `{name}` of an earlier start may still exist: {}", error.message);
                        found.unread.push((declared, error));
                    }
                }
            }
        }
        Ok(found)
    }

    /// What its deployment through the called site does with those triggers.
    ///
    /// # Errors
    /// If a trigger cannot be read that this very release drops, or might create a second time.
    pub async fn earlier(self, calls: &Calls) -> Result<Earlier, Error> {
        let wanted = self.start.filter(|start| !start.is_queue());
        let is_wanted = |name: &str| wanted.is_some_and(|start| start.name == name);
        let updated_site = match wanted {
            Some(start) => start.present_trigger(calls).await?.map(|trigger| trigger.site.unwrap_or_default()),
            None => None,
        };
        let Found { mut triggers, unread } = self.find(calls).await?;

        let mut warnings = self.schedule_warnings();
        for (declared, error) in unread {
            let is_needed = if is_wanted(&declared.name) { updated_site.is_none() } else { declared.is_previous };
            if is_needed {
                return Err(error);
            }
            warnings.push(error.message);
        }

        triggers.retain(|trigger| !is_wanted(&trigger.name) || updated_site.as_ref() != Some(&trigger.site));
        let (twins, dropped): (Vec<_>, Vec<_>) = triggers.into_iter().partition(|trigger| self.declares(trigger));
        warnings
            .extend(twins.iter().map(|twin| format!("trigger `{}` at site {} stays unchanged", twin.name, twin.site)));
        Ok(Earlier { dropped, twins, warnings })
    }
}

impl EarlierTrigger {
    pub(crate) fn refusal_of_a_second(&self) -> Error {
        let message = format!("trigger `{}` already exists at site {}", self.name, self.site);
        Error::new(ErrorKind::FailedPrecondition, message).with_next_step(
            "Deploy through that site, or set `metadata.fleet.site`. For several sites, list it in the `triggers` of a folder.",
        )
    }
}

impl Earlier {
    /// Checks that the trigger of the start may be created at the called site.
    ///
    /// # Errors
    /// `FailedPrecondition` if another site has it, because both would start jobs.
    pub fn check_creation(&self) -> Result<(), Error> {
        self.twins.first().map_or(Ok(()), |twin| Err(twin.refusal_of_a_second()))
    }
}
