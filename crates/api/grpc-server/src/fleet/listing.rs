//! Lists jobs at a leader that may know no references.

use fleet_protocol::pages::check_filtered;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::status::status_of;
use fleet_site_access::forward::answer;
use tonic::{Request, Response, Status};

use super::FleetService;

impl FleetService {
    pub(super) async fn list_at_leader(
        &self,
        request: Request<v1::ListJobsRequest>,
    ) -> Result<Response<v1::ListJobsResponse>, Status> {
        let local = |asked: v1::ListJobsRequest| async move { self.list_here(&asked).await };
        let lookup = is_lookup(request.get_ref()).then(|| request.get_ref().clone());
        let found = answer(&self.site, request, local, FleetClient::list_jobs).await?;

        if let Some(asked) = lookup {
            check_filtered(&asked, found.get_ref()).map_err(|error| status_of(&error))?;
        }
        Ok(found)
    }
}

/// Whether `request` asks for the jobs with a reference. Then the response is checked instead of the leader's version.
/// `fleetctl` sends one for each prefix of an id, and continues after `Unsupported` but not after `Unavailable`.
fn is_lookup(request: &v1::ListJobsRequest) -> bool {
    request.filter.as_ref().is_some_and(|filter| !filter.reference.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lookup_that_the_leader_ignores_is_unsupported() {
        let filter = v1::JobFilter { reference: "01a2".to_owned(), ..Default::default() };
        let asked = v1::ListJobsRequest { filter: Some(filter), ..Default::default() };
        let unfiltered = v1::ListJobsResponse { jobs: vec![v1::Job::default()], ..Default::default() };

        assert!(is_lookup(&asked));
        assert!(!is_lookup(&v1::ListJobsRequest::default()));
        assert_eq!(check_filtered(&asked, &unfiltered).unwrap_err().kind, fleet_core::ErrorKind::Unsupported);
    }
}
