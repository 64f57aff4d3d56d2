//! The part of the handle for other sites: routing jobs, and recalling or abandoning moved ones.

use std::sync::Arc;

use fleet_core::{JobId, SiteName};
use fleet_model::jobs::command::Submission;
use fleet_model::jobs::listing::{Listed, listed};
use fleet_model::jobs::record::{Authorship, Job, JobSpec};
use fleet_model::moves::command::Moving;
use fleet_model::moves::record::PeerSite;
use fleet_model::{jobs, moves};

use super::{JobRequest, Node};
use crate::Error;
use crate::actors::courier::CourierServer;
use crate::decisions::routing;
use crate::decisions::routing::Route;

impl Node {
    /// Handles requests from couriers of other sites while this node leads.
    pub fn courier_server(&self) -> CourierServer {
        self.shared.courier_server.clone()
    }

    /// Passes a submission to this site's scheduler, or proposes it for the site of `route`.
    pub(super) async fn dispatch(&self, submission: Submission, route: Option<Route>) -> Result<JobId, Error> {
        let Some(Route { to, because }) = route else { return self.hand_to_scheduler(submission).await };
        let job = submission.job;
        let submit = Moving::SubmitTo { submission: Box::new(submission), to, because };
        self.propose("submit a job for another site", submit.into()).await.map(|_| job)
    }

    /// Submits the ended job `job` again as `new_job`, at the site where it ran, with this `principal`.
    pub async fn retry(&self, job: JobId, new_job: JobId, principal: Authorship) -> Result<JobId, Error> {
        self.check_leading("retry a job")?;
        let reader = self.group().reader()?;
        let row = listed(&reader, job).map_err(Error::store("read a job"))?;
        let (state, priority, route) = match row.ok_or_else(|| Error::JobUnknown(job.to_string()))? {
            Listed::Here(row) => {
                let route = row.declined_by().map(|site| self.route_to(site)).transpose()?;
                (row.state, row.priority, route.flatten())
            }
            Listed::Elsewhere(moved, mirror) => {
                let route = Route { to: moved.to, because: String::new() };
                (mirror.standing.state, mirror.priority, Some(route))
            }
        };
        if !state.is_ended() {
            return Err(Error::JobNotEnded(job));
        }
        let spec = jobs::spec(&reader, job).map_err(Error::store("read a job"))?;
        let input = jobs::input(&reader, job).map_err(Error::store("read a job"))?;
        let unknown = || Error::JobUnknown(job.to_string());
        let spec = JobSpec { retry_of: Some(job), principal, ..spec.ok_or_else(unknown)? };
        let input = input.ok_or_else(unknown)?;
        self.dispatch(Submission { job: new_job, spec, priority, input, definition: None }, route).await
    }

    /// The other site that the job is sent to, if any.
    pub(super) fn route(&self, request: &JobRequest) -> Result<Option<Route>, Error> {
        if let Some(asked) = &request.site {
            return self.route_to(asked);
        }
        let known = Arc::clone(&self.shared.ports.sites.known().borrow());
        // The common case needs no state.
        if known.is_empty() {
            return Ok(None);
        }
        let robots = routing::own_robots(&self.group().reader()?).map_err(Error::store("read the nodes"))?;
        Ok(routing::route(&routing::site_independent_needs(&request.spec), &robots, &known))
    }

    /// The route of a job that names the site `asked`. `None` for this site.
    fn route_to(&self, asked: &SiteName) -> Result<Option<Route>, Error> {
        let known = Arc::clone(&self.shared.ports.sites.known().borrow());
        let site = jobs::site(&self.group().reader()?).map_err(Error::store("read the site"))?;
        let own = site.founding.map(|founding| founding.site).unwrap_or_default();
        if *asked == own {
            return Ok(None);
        }
        let unknown = || Error::SiteUnknown { site: asked.clone(), known: routing::names(&own, &known) };
        let group = known.get(asked).ok_or_else(unknown)?.group;
        Ok(Some(Route { to: PeerSite { group, site: asked.clone() }, because: String::new() }))
    }

    /// Recalls a job that is being sent to another site. It returns unless that site has accepted it.
    pub async fn recall(&self, job: JobId) -> Result<(), Error> {
        let generation = self.generation(job)?;
        self.propose("recall a job", Moving::Recall { job, generation }.into()).await.map(drop)
    }

    /// Sends a recalled job to the same site again.
    pub async fn resend(&self, job: JobId) -> Result<(), Error> {
        let row = jobs::job(&self.group().reader()?, job).map_err(Error::store("read a job"))?;
        let route = row.as_ref().and_then(Job::recalled_from).map(|site| self.route_to(site)).transpose()?;
        let (row, Route { to, because }) = row.zip(route.flatten()).ok_or(Error::JobNotRecalled(job))?;

        let begin = Moving::Begin { job, generation: row.generation, to, because };
        self.propose("send a job again", begin.into()).await.map(drop)
    }

    /// Abandons a job at another site and queues it here. It may run at both.
    pub async fn abandon_move(&self, job: JobId) -> Result<(), Error> {
        let generation = self.generation(job)?;
        self.propose("give up a job's move", Moving::Abandon { job, generation }.into()).await.map(drop)
    }

    /// The generation of a job's last move.
    fn generation(&self, job: JobId) -> Result<u32, Error> {
        let moved = moves::of_job(&self.group().reader()?, job).map_err(Error::store("read a job"))?;
        // Without a move the group rejects the command.
        Ok(moved.map_or(0, |moved| moved.generation))
    }
}
