//! Collects the facts for the list of risks.

use fleet_checks::risks;
use fleet_checks::risks::SiteRisks;
use fleet_core::Error;
use fleet_model::accounts::grants;
use fleet_model::accounts::record::{Grantee, grant};
use fleet_model::jobs::listing;
use fleet_model::jobs::listing::{Filter, ROWS_PER_PAGE_MAX};
use fleet_model::jobs::record::{Authorship, JobState};
use fleet_model::schedules;
use fleet_protocol::check::Check;
use fleet_protocol::scope::Scope;
use fleet_site_access::read_failed;

use super::{Credentials, Monitor};

/// Schedules that are in memory at once.
const SCHEDULES_PER_READ: usize = 256;

impl Monitor {
    /// The checks for `doctor`: the risks of this node, and on the leader those of the site. Any reader sees them, so they
    /// name no objects.
    pub async fn risk_checks(self) -> Vec<Check> {
        let mut checks = self.surroundings.risks().checks(self.surroundings.name());
        if self.site.group().serving_term().is_none() {
            return checks;
        }
        let of_site = async {
            let credentials = self.surroundings.credentials().await?;
            self.read(move |monitor| monitor.site_risks(&credentials)).await
        };
        let failed = |error: Error| {
            let detail = format!("the site's objects were not checked: {error}");
            vec![Check::warn(risks::CHECK, detail, "Run `fleetctl doctor` again.")]
        };
        checks.extend(of_site.await.map_or_else(failed, |risks| risks.checks(false)));
        checks
    }

    /// The risky objects of the site.
    pub(super) fn site_risks(&self, (keys, users): &Credentials) -> Result<SiteRisks, Error> {
        let scopes = keys.iter().filter(|key| key.state == "valid").map(|key| &key.scope);
        let mut scopes = scopes.chain(users.iter().filter(|user| !user.disabled).map(|user| &user.scope));
        let mut risks = SiteRisks {
            has_scopes: scopes.any(|scope| !Scope::from(scope.clone()).is_unlimited()),
            open_secrets: self.surroundings.open_secrets()?,
            workflows: self.surroundings.unsigned_workflows(),
            ..SiteRisks::default()
        };
        let (state, mut after) = (self.site.reader()?, None);
        let to_all = Grantee::Namespace(grant::ALL.to_owned());
        let grants = grants::all(&state).map_err(read_failed)?;
        risks.open_grants = grants.iter().filter(|grant| grant.to == to_all).map(ToString::to_string).collect();

        loop {
            let page = schedules::list(&state, after.as_deref(), SCHEDULES_PER_READ).map_err(read_failed)?;
            let Some((last, _)) = page.last() else { break };
            after = Some(last.clone());
            risks.schedules.extend(
                page.into_iter()
                    .filter(|(_, one)| one.plan.spec.principal == Authorship::Unrecorded)
                    .map(|(name, _)| name),
            );
        }
        let filter = Filter {
            states: JobState::ALL.into_iter().filter(|state| !state.is_ended()).collect(),
            ..Filter::default()
        };
        // Jobs without a principal are the oldest ones.
        let mut below = None;
        loop {
            let page = listing::list(&state, &filter, below, ROWS_PER_PAGE_MAX).map_err(read_failed)?;
            risks.jobs.extend(
                page.jobs
                    .iter()
                    .filter(|(.., spec)| spec.principal == Authorship::Unrecorded)
                    .map(|(id, ..)| id.to_string()),
            );
            below = page.next;
            if below.is_none() {
                return Ok(risks);
            }
        }
    }
}
