//! The pause of a site: no command starts a job during it, whatever the leader proposes.

use fleet_core::Timestamp;
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::documents::command::{DocumentChange, DocumentCommand};
use fleet_model::jobs::command::ReleaseCause;
use fleet_model::jobs::record::{EXTERNAL_TAG, JobState};
use fleet_model::since;
use fleet_store::Payload;

use crate::leases::claim;
use crate::test_site::{TestSite, job_id, session, submission};

/// Pauses `site` for an hour, with the stored format. Returns the end.
fn pause(site: &mut TestSite) -> Timestamp {
    site.must(Action::Gate { version: since::DOCUMENTS });
    let until = site.now.0 + 3_600_000;
    let value = Payload::from(format!(r#"{{"since":1,"until":{until},"reason":"","later":true}}"#).into_bytes());
    let change = DocumentChange { key: ("pause".to_owned(), "site".to_owned()), replaces: None, value: Some(value) };
    site.must(Action::Documents(Box::new(DocumentCommand { changes: vec![change], events: Vec::new() })));
    Timestamp(until)
}

#[test]
fn no_command_starts_a_job_before_the_end() {
    let mut site = TestSite::new();
    let until = pause(&mut site);
    let (job, session) = (job_id(1), session(1, 1));
    site.must(Action::SubmitAssigned { submission: Box::new(submission(1)), session });
    assert_eq!(site.state(job), JobState::Queued);
    assert_eq!(site.refused(Action::Assign { job, attempt: 0, session }), Refusal::InMaintenance(job));
    let mut external = submission(2);
    external.spec.tags = vec![EXTERNAL_TAG.to_owned()];
    site.must(Action::Submit(Box::new(external)));
    assert_eq!(site.must(claim(&[(job_id(2), 0)])), Outcome::Unchanged);

    site.now = until;
    site.assign(job, 1, 1);
    assert!(matches!(site.must(claim(&[(job_id(2), 0)])), Outcome::Assigned { .. }));
}

#[test]
fn started_jobs_and_playbooks_are_assigned() {
    let mut site = TestSite::new();
    let (job, fence) = site.job_in(1, JobState::Running);
    pause(&mut site);
    site.must(Action::Release { job, fence, cause: ReleaseCause::Lost });
    site.assign(job, 2, 1);
    let mut playbook = submission(2);
    "fleet".clone_into(&mut playbook.spec.workflow.namespace);
    site.must(Action::Submit(Box::new(playbook)));
    site.assign(job_id(2), 1, 1);
}
