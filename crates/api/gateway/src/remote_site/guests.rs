//! What a site that is not in `sites.admitted` may call on its own word.
//!
//! It follows and controls the jobs that it has sent, and reads the events that were granted to it. Any other call needs an
//! API key of the first site.

use bytes::Bytes;
use fleet_core::{Error, ErrorKind, JobId, SiteName};
use fleet_model::accounts::grants;
use fleet_model::accounts::record::{Grant, GrantKind, Grantee};
use fleet_model::jobs;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_site_access::{not_found, read_failed};
use fleet_store::StateReader;

use super::message::decode;

/// A site that calls its `host`.
pub(super) struct Guest<'a> {
    pub(super) name: &'a SiteName,
    pub(super) host: &'a SiteName,
}

impl Guest<'_> {
    /// Refuses a call of `method` with `message` that the guest may not make.
    pub(super) fn check(&self, state: &StateReader, method: Method, message: Bytes) -> Result<(), Error> {
        let job = match method {
            Method::FleetListEvents => return self.check_events(state, &decode(message)?),
            Method::FleetGetJob => decode::<v1::GetJobRequest>(message)?.job,
            Method::FleetGetJournal => decode::<v1::GetJournalRequest>(message)?.job,
            Method::FleetGetLiveLogs => decode::<v1::GetLiveLogsRequest>(message)?.job,
            Method::FleetListJobFiles => decode::<v1::ListJobFilesRequest>(message)?.job,
            Method::FleetGetJobFile => decode::<v1::GetJobFileRequest>(message)?.job,
            Method::FleetControlJob => decode::<v1::ControlJobRequest>(message)?.job,
            Method::FleetSendToJob => decode::<v1::SendToJobRequest>(message)?.job,
            _ => return Err(self.refusal()),
        };
        self.check_job(state, &job)
    }

    /// This site adds the sending site to the principal of a job, and child jobs inherit it.
    fn check_job(&self, state: &StateReader, job: &str) -> Result<(), Error> {
        // A prefix of an id could mean another job a moment later.
        let id: JobId = job
            .parse()
            .map_err(|_| self.refusal().with_next_step("If your site has sent the job, give its whole id."))?;
        let spec = jobs::spec(state, id).map_err(read_failed)?.ok_or_else(|| not_found("job", job))?;
        if spec.principal_name().ends_with(&self.name.name_of_client("")) { Ok(()) } else { Err(self.refusal()) }
    }

    fn check_events(&self, state: &StateReader, request: &v1::ListEventsRequest) -> Result<(), Error> {
        if !request.own || request.types.is_empty() {
            return Err(self.refusal());
        }
        let Self { name, host } = self;
        for type_name in &request.types {
            let grant = Grant::new(GrantKind::Event, type_name, Grantee::Site(name.to_string()));
            if !grants::includes(state, &grant).map_err(read_failed)? {
                let message = format!("site {host} does not share the events `{type_name}` with site {name}");
                return Err(
                    Error::new(ErrorKind::PermissionDenied, message).with_next_step(grant.advice(host.as_str()))
                );
            }
        }
        Ok(())
    }

    /// The error for any other call.
    pub(super) fn refusal(&self) -> Error {
        let Self { name, host } = self;
        let message =
            format!("site {name} is not in `sites.admitted` of site {host}, so its callers have no rights there");
        Error::new(ErrorKind::PermissionDenied, message).with_next_step(format!(
            "Call a node of site {host} or of the first site with `--endpoint`, with a credential of that site."
        ))
    }
}
