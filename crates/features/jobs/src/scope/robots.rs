//! A key with the role `robot` feeds the fleet. Unless its scope names jobs, it reads only those that it has started, and
//! those that it could claim as a worker.

use fleet_core::{Error, ErrorKind, SiteName};
use fleet_protocol::pb::v1;
use fleet_protocol::roles::Role;
use fleet_trust::caller::PeerIdentity;

/// Whether `caller` is such a key. A worker's lease is its right to a claimed job, so only the reading of jobs is limited.
pub(crate) fn reads_only_own_jobs(caller: &PeerIdentity) -> bool {
    let PeerIdentity::Key(holder) = caller else { return false };
    holder.rights.role == Role::Robot.as_str() && holder.rights.scope.has_whole_sites()
}

/// Refuses a `job` that such a `caller` has not started at the site `own`, or through it.
pub(crate) fn check_principal(job: &v1::Job, caller: &PeerIdentity, own: &SiteName) -> Result<(), Error> {
    if !reads_only_own_jobs(caller) || job.for_workers {
        return Ok(());
    }
    let name = caller.to_string();
    if job.principal == name || job.principal == own.name_of_client(&name) {
        return Ok(());
    }
    Err(Error::new(ErrorKind::PermissionDenied, format!("{name} has the role robot, so it reads only its own jobs"))
        .with_next_step("For the jobs of a namespace, use a key from `fleetctl key create NAME --role robot --namespaces NAMESPACE`."))
}
