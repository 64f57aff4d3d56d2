//! Finds what earlier deployments of a workflow have left, at any site. Plans show it, and deployments act on it.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use futures_util::future::join_all;

use super::start::{Start, is_version_of, kind_of};
use super::trigger_sites::TriggerSite;
use crate::calls::Calls;
use crate::workflow_names::without_version;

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
    /// Whether the previous release declares it. Otherwise an operator may have created it again.
    pub(crate) is_previous: bool,
    /// The number of its events that wait for their jobs.
    waiting: u64,
    /// The calls to its site.
    pub(super) calls: Calls,
}

/// The triggers of earlier starts, besides the one that the release updates.
#[derive(Default)]
pub struct Earlier {
    /// Those of the previous release that this deployment deletes.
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
    /// The failures at the called site.
    pub(crate) unread: Vec<(&'a v1::DeclaredTrigger, Error)>,
    /// Sentences about the other sites that could not be asked.
    pub(crate) warnings: Vec<String>,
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

    /// Reads the triggers that its history names, at all sites at the same time.
    pub(crate) async fn find(self, calls: &Calls) -> Result<Found<'a>, Error> {
        let mut found = Found::default();
        if self.history.triggers.is_empty() {
            return Ok(found);
        }
        let sites = match calls.clone().at_own_site().fleet(FleetClient::list_sites, v1::ListSitesRequest {}).await {
            Ok(listed) => listed.sites,
            Err(error) => {
                found.warnings.push(format!("other sites may have the trigger of an earlier start: {}", error.message));
                Vec::new()
            }
        };

        let mut questions = Vec::new();
        for declared in &self.history.triggers {
            for site in TriggerSite::all(&declared.sites, &sites, calls.site()) {
                questions.push((declared, site.calls(calls)?, site));
            }
        }
        let reads: Vec<_> = questions.iter().map(|(declared, calls, site)| site.read(calls, &declared.name)).collect();
        let answers = join_all(reads).await;

        for ((declared, calls, site), answer) in questions.into_iter().zip(answers) {
            let name = declared.name.clone();
            match (answer, site) {
                (Ok(Some(present)), _) if self.has_created(&name, present.workflow.as_deref().unwrap_or_default()) => {
                    let kind = kind_of(&present);
                    let site = present.site.unwrap_or_default();
                    // Without the list of sites, the called one may be asked with and without its name.
                    found.triggers.retain(|other| other.name != name || other.site != site);
                    found.triggers.push(EarlierTrigger { name, site, kind, is_previous: declared.is_previous, waiting: present.waiting, calls });
                }
                (Ok(_), _) => {}
                (Err(mut error), TriggerSite::Called) => {
                    error.message = format!("trigger `{name}` of an earlier start may still exist: {}", error.message);
                    found.unread.push((declared, error));
                }
                (Err(error), TriggerSite::Other(site) | TriggerSite::Silent(site)) => found.warnings.push(format!(
                    "trigger `{name}` of an earlier start may still start jobs at site {site}: {}; check with `fleetctl \
                     trigger get {name} --site {site}`",
                    error.message
                )),
            }
        }
        Ok(found)
    }

    /// What its deployment through the called site does with those triggers.
    ///
    /// # Errors
    /// If the called site cannot read a trigger that this very release drops, or might create a second time.
    pub async fn earlier(self, calls: &Calls) -> Result<Earlier, Error> {
        let wanted = self.start.filter(|start| !start.is_queue());
        let is_wanted = |name: &str| wanted.is_some_and(|start| start.name == name);
        let updated_site = match wanted {
            Some(start) => start.present_trigger(calls).await?.map(|trigger| trigger.site.unwrap_or_default()),
            None => None,
        };
        let Found { mut triggers, unread, mut warnings } = self.find(calls).await?;

        warnings.extend(self.schedule_warnings());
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

        // After the deployment that has dropped a trigger, an operator may have created it again.
        let changes_start = self.is_new || (wanted.is_some() && updated_site.is_none());
        let (dropped, kept): (Vec<_>, Vec<_>) =
            dropped.into_iter().partition(|trigger| trigger.is_previous && changes_start);
        warnings.extend(kept.iter().map(EarlierTrigger::warning_that_it_stays));
        Ok(Earlier { dropped, twins, warnings })
    }
}

impl EarlierTrigger {
    /// Refuses to drop a trigger whose starts wait.
    pub(super) fn check_none_waits(&self) -> Result<(), Error> {
        let Self { name, site, waiting, .. } = self;
        if *waiting == 0 {
            return Ok(());
        }
        let message = format!("trigger `{name}` of the earlier start has waiting starts: {waiting}");
        Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step(format!(
            "Let them run or drop them, run `fleetctl trigger delete {name} --site {site}`, and deploy the file again."
        )))
    }

    pub(crate) fn warning_that_it_stays(&self) -> String {
        let Self { name, site, .. } = self;
        format!(
            "trigger `{name}` of an earlier version starts jobs until you run `fleetctl trigger delete {name} --site {site}`"
        )
    }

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
