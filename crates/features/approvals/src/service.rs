//! Approvals: lists them and passes decisions to the log.
//!
//! The leader checks the data of a form before it proposes a grant. Only the state machine decides which decision is
//! the first one.

use fleet_core::limits::FORM_DATA_BYTES_MAX;
use fleet_core::{Error, ErrorKind, JobId};
use fleet_gateway::route::Reply;
use fleet_jobs::NOTE_BYTES_MAX;
use fleet_jobs::team_counts::is_in_scope;
use fleet_model::approvals::command::ApprovalCommand;
use fleet_model::approvals::record::Approval;
use fleet_model::command::{Action, Outcome};
use fleet_model::jobs::listing::Found;
use fleet_model::queues::record::DEFAULT_QUEUE;
use fleet_model::{approvals as state, jobs, queues};
use fleet_protocol::pages::limits::{Room, page_items, page_name, page_start};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_rpc;
use fleet_protocol::roles::Role;
use fleet_protocol::scope::Scope;
use fleet_site_access::forward::answer;
use fleet_site_access::{not_found, read_failed};
use fleet_store::{Content, Payload, StateReader};
use fleet_trust::caller::PeerIdentity;
use fleet_workflow::machine::effect::approval::check_response;
use prost::Message;
use serde_json::Value;
use tonic::Request;

use crate::Approvals;

/// Default number of approvals per page.
const PAGE_DEFAULT: u32 = 100;
impl Approvals {
    /// Decides an approval for the caller of `request`.
    pub(crate) async fn decide(
        &self,
        request: Request<v1::DecideApprovalRequest>,
    ) -> Reply<v1::DecideApprovalResponse> {
        let caller = PeerIdentity::of_request(request.extensions());
        answer(&self.site, request, |request| self.decide_here(caller, request), fleet_rpc::DECIDE_APPROVAL).await
    }

    async fn decide_here(
        &self,
        caller: PeerIdentity,
        request: v1::DecideApprovalRequest,
    ) -> Result<v1::DecideApprovalResponse, Error> {
        let reader = self.site.current_reader().await?;
        let (id, approval) = self.find_approval(&reader, &request.approval)?;
        let refused =
            |reason: String| Error::new(ErrorKind::InvalidInput, format!("cannot decide approval {id}: {reason}"));
        let is_granted = match request.action() {
            v1::ApprovalAction::Grant => true,
            v1::ApprovalAction::Deny => false,
            v1::ApprovalAction::Unspecified => return Err(refused("no decision was given".to_owned())),
        };
        check_approver(&caller, approval.approvers(), request.r#override)?;
        if request.note.len() > NOTE_BYTES_MAX {
            return Err(refused(format!("the note is longer than {NOTE_BYTES_MAX} bytes")));
        }
        // The data of a repeated or late decision is not used.
        let data = match approval.decision {
            None => check_data(&approval, is_granted, &request.data).map_err(|why| {
                refused(why).with_next_step(format!("Run `fleetctl approval get {id}` for the fields of the form."))
            })?,
            Some(_) => Payload::from("null"),
        };
        let command = ApprovalCommand::Decide {
            approval: id,
            is_granted,
            by: name_of(&caller),
            note: request.note,
            data: self.site.store_content(data).await?,
            is_override: request.r#override,
        };
        let action = Action::Approval(Box::new(command));
        let changed = self.site.propose(action).await? == Outcome::Done;
        let reader = self.site.reader()?;
        let decided = state::approval(&reader, id).map_err(read_failed)?.unwrap_or(approval);
        Ok(v1::DecideApprovalResponse { approval: Some(view_of(&reader, self.site.name(), id, &decided)?), changed })
    }

    /// The approval that `text` names: by its id or a unique prefix, or by the job that waits for it.
    fn find_approval(&self, reader: &StateReader, text: &str) -> Result<(JobId, Approval), Error> {
        let several = |what: String| {
            Error::new(ErrorKind::InvalidInput, what).with_next_step("Use an id that `fleetctl approval list` shows.")
        };
        let id = match state::find(reader, text).map_err(read_failed)? {
            Found::One(id) => id,
            Found::Several => return Err(several(format!("more than one approval id begins with `{text}`"))),
            Found::None => {
                let job = self.jobs.id(reader, text).map_err(|error| match error.kind {
                    ErrorKind::NotFound => not_found("approval", text),
                    _ => error,
                })?;
                let of_job = state::of_job(reader, job).map_err(read_failed)?;
                // A repeated decision gets the same response.
                if let [only] = &of_job[..] {
                    return Ok(only.clone());
                }
                let mut open = of_job.into_iter().filter(|(_, approval)| approval.decision.is_none());
                return match (open.next(), open.next()) {
                    (Some(only), None) => Ok(only),
                    (None, _) => {
                        let error = Error::new(ErrorKind::NotFound, format!("job {job} waits for no approval"));
                        Err(error.with_next_step(format!("Run `fleetctl job get {job}` for its state and the reason.")))
                    }
                    (Some(_), Some(_)) => Err(several(format!("job {job} waits for more than one approval"))),
                };
            }
        };
        let approval = state::approval(reader, id).map_err(read_failed)?;
        Ok((id, approval.ok_or_else(|| not_found("approval", text))?))
    }

    /// A page of approvals.
    pub(super) async fn list(&self, request: v1::ListApprovalsRequest) -> Result<v1::ListApprovalsResponse, Error> {
        let refused = |message| Error::new(ErrorKind::InvalidInput, format!("list approvals: {message}"));
        let limit = page_items(request.limit, PAGE_DEFAULT, "approvals").map_err(refused)?;
        let after = page_start(&request.page).map_err(refused)?;
        let reader = self.site.current_reader().await?;
        if !request.approval.is_empty() {
            let (id, approval) = self.find_approval(&reader, &request.approval)?;
            let approvals = vec![view_of(&reader, self.site.name(), id, &approval)?];
            return Ok(v1::ListApprovalsResponse { approvals, next: String::new() });
        }
        // One more shows whether there is another page.
        let found = match request.job.as_str() {
            "" => open_after(&reader, &request.within.into(), after, limit + 1).map_err(read_failed)?,
            job => {
                let mut of_job = state::of_job(&reader, self.jobs.id(&reader, job)?).map_err(read_failed)?;
                of_job.retain(|(_, approval)| {
                    (request.decided || approval.decision.is_none())
                        && after.is_none_or(|after| approval.number > after)
                });
                of_job
            }
        };

        let mut approvals = Vec::new();
        let mut room = Room::beside(0);
        let mut last = None;
        for (id, approval) in &found {
            let view = view_of(&reader, self.site.name(), *id, approval)?;
            if approvals.len() == limit || !room.takes(view.encoded_len()) {
                return Ok(v1::ListApprovalsResponse { approvals, next: page_name(last) });
            }
            last = Some(approval.number);
            approvals.push(view);
        }
        Ok(v1::ListApprovalsResponse { approvals, next: String::new() })
    }
}

/// The approval as in a list. `None` if it does not exist.
pub fn item(reader: &StateReader, site: &str, id: JobId) -> Result<Option<v1::Approval>, Error> {
    let approval = state::approval(reader, id).map_err(read_failed)?;
    approval.map(|approval| view_of(reader, site, id, &approval)).transpose()
}

fn view_of(reader: &StateReader, site: &str, id: JobId, approval: &Approval) -> Result<v1::Approval, Error> {
    let spec = jobs::spec(reader, approval.job).map_err(read_failed)?;
    let workflow = spec.map(|spec| spec.workflow.to_string()).unwrap_or_default();
    let terms = queues::terms(reader, approval.job).map_err(read_failed)?;
    let queue = terms.map_or_else(|| DEFAULT_QUEUE.to_owned(), |terms| terms.queue);
    Ok(v1::Approval { queue, ..view(id, approval, workflow, site) })
}

/// At most `limit` open approvals after the number `after`, oldest first.
fn open_after(
    reader: &StateReader,
    scope: &Scope,
    mut after: Option<u64>,
    limit: usize,
) -> Result<Vec<(JobId, Approval)>, fleet_store::Error> {
    let mut found = Vec::new();
    while found.len() < limit {
        let open = state::open(reader, after, limit)?;
        let Some((last, _)) = open.last() else { break };
        after = Some(*last);

        for (_, id) in open {
            let Some(approval) = state::approval(reader, id)? else { continue };
            if scope.has_whole_sites() || is_in_scope(reader, scope, approval.job)? {
                found.push((id, approval));
            }
        }
    }
    Ok(found)
}

fn view(id: JobId, approval: &Approval, workflow: String, site: &str) -> v1::Approval {
    let request = &approval.request;
    let form = match &request.form {
        Some(Content::Inline(form)) => form.as_slice().to_vec(),
        Some(Content::Blob { .. }) | None => Vec::new(),
    };
    let levels_left = request.levels.len().saturating_sub(approval.level as usize + 1);
    let decision = approval.decision.as_ref();
    let (description, shown) = request.details();
    v1::Approval {
        approval_id: id.as_bytes().to_vec(),
        job_id: approval.job.as_bytes().to_vec(),
        workflow,
        task: request.task.clone(),
        title: request.title.clone(),
        description: description.to_owned(),
        shown: if shown.is_empty() { Vec::new() } else { Value::Object(shown).to_string().into_bytes() },
        by: approval.approvers().to_vec(),
        form,
        state: approval.state().to_owned(),
        opened_ms: approval.opened_at.0,
        due_ms: approval.due.map_or(0, |due| due.0),
        level: approval.level,
        levels_left: u32::try_from(levels_left).unwrap_or(u32::MAX),
        decided_by: decision.map(|decision| decision.by.clone()).unwrap_or_default(),
        decided_ms: decision.map_or(0, |decision| decision.at.0),
        note: decision.map(|decision| decision.note.clone()).unwrap_or_default(),
        overridden: decision.is_some_and(|decision| decision.is_override),
        site: site.to_owned(),
        queue: String::new(),
    }
}

/// Refuses a key or user whose name and role are not among the `approvers`. Certificates have no name and may always decide.
fn check_approver(caller: &PeerIdentity, approvers: &[String], is_override: bool) -> Result<(), Error> {
    let PeerIdentity::Key(holder) = caller else { return Ok(()) };
    let (name, role) = (&holder.key.grant.name, &holder.rights.role);
    let is_named = approvers.is_empty() || approvers.iter().any(|one| one.eq_ignore_ascii_case(name) || one == role);
    let message = match (is_override, Role::from_name(role)) {
        (true, Some(Role::Operator | Role::Admin)) => return Ok(()),
        (true, _) => format!("{caller} may not override an approval"),
        (false, _) if is_named => return Ok(()),
        (false, _) => format!("{caller} is not one of the approvers: {}", approvers.join(", ")),
    };
    Err(Error::new(ErrorKind::PermissionDenied, message)
        .with_next_step("In an emergency, the roles `operator` and `admin` can decide with `--override`."))
}

/// The caller of a decision, for the history.
fn name_of(caller: &PeerIdentity) -> String {
    match caller {
        PeerIdentity::Development => "operator".to_owned(),
        other => other.to_string(),
    }
}

/// The data for the task's output, JSON.
fn check_data(approval: &Approval, is_granted: bool, data: &[u8]) -> Result<Payload, String> {
    if data.len() > FORM_DATA_BYTES_MAX {
        return Err(format!("the data has {} bytes; the limit is {FORM_DATA_BYTES_MAX}", data.len()));
    }
    let Some(Content::Inline(form)) = approval.request.form.as_ref().filter(|_| is_granted) else {
        return match data {
            b"" | b"{}" | b"null" => Ok(Payload::from("null")),
            _ if is_granted => Err("it has no form, so it takes no data".to_owned()),
            _ => Err("a denial takes no data; give a reason with `--note`".to_owned()),
        };
    };
    let data = if data.is_empty() { b"{}".as_slice() } else { data };
    let value: Value = serde_json::from_slice(data).map_err(|error| format!("the data is not JSON: {error}"))?;
    let form: Value =
        serde_json::from_slice(form.as_slice()).map_err(|error| format!("its form is damaged: {error}"))?;
    check_response(&form, &value).map_err(|why| format!("the data does not fit the form: {why}"))?;
    Ok(Payload::from(value.to_string().into_bytes()))
}

#[cfg(test)]
mod tests {
    use fleet_core::Timestamp;
    use fleet_fixtures::Fleet;
    use fleet_model::approvals::record::{ApprovalRequest, ApprovalVerdict, Decision, EscalationLevel};
    use fleet_protocol::Signer;
    use fleet_protocol::api_key::Allowed;
    use fleet_protocol::roles::Rights;
    use fleet_site_fixtures::assert_refused;
    use fleet_trust::api_key;
    use fleet_trust::caller::KeyHolder;
    use std::sync::Arc;

    use super::*;

    fn approval(form: Option<&'static str>) -> Approval {
        let request = ApprovalRequest {
            approval: JobId::from_bytes([1; 16]),
            task: "/do/0/a".to_owned(),
            title: "Pay?".to_owned(),
            description: String::new(),
            form: form.map(Content::inline),
            remind_ms: None,
            levels: vec![EscalationLevel { by: vec!["finance".to_owned()], within_ms: None }; 2],
        };
        let (job, at) = (JobId::from_bytes([2; 16]), Timestamp(1_000));
        Approval { job, request, number: 1, opened_at: at, level: 0, due: None, remind_at: None, decision: None }
    }

    #[test]
    fn data_must_fit_the_form() {
        let with_form = approval(Some(r#"{"type":"object","required":["limit"]}"#));
        let without = approval(None);
        for (approval, is_granted, data, expected) in [
            (&with_form, true, r#"{"limit": 5}"#, Ok(r#"{"limit":5}"#)),
            (&with_form, true, "", Err("limit")),
            (&with_form, true, "{", Err("not JSON")),
            (&with_form, false, "", Ok("null")),
            (&with_form, false, r#"{"limit":5}"#, Err("denial")),
            (&without, true, "{}", Ok("null")),
            (&without, true, "7", Err("no form")),
        ] {
            match (check_data(approval, is_granted, data.as_bytes()), expected) {
                (Ok(found), Ok(expected)) => assert_eq!(found, Payload::from(expected)),
                (Err(why), Err(part)) => assert!(why.contains(part), "{why}"),
                other => panic!("{data}: {other:?}"),
            }
        }
    }

    #[test]
    fn view_counts_the_levels_that_are_left() {
        let seen = view(JobId::from_bytes([1; 16]), &approval(None), "shop/pay:1.0.0".to_owned(), "default");
        assert_eq!((seen.state.as_str(), seen.levels_left, seen.by), ("open", 1, vec!["finance".to_owned()]));
    }

    fn key_holder(name: &str, role: &str) -> PeerIdentity {
        let fleet = Fleet::found();
        let rights = Rights { role: role.to_owned(), ..Rights::default() };
        let key =
            api_key::issue(&fleet.authority, name, Allowed::Rights(rights.clone()), (fleet.now, fleet.now)).unwrap();
        PeerIdentity::Key(Arc::new(KeyHolder { key, rights, is_user: false, signer: Signer::Root }))
    }

    #[test]
    fn approvers_are_named_by_name_or_role() {
        let approvers = ["Ada".to_owned(), "finance".to_owned()];
        for caller in [key_holder("ada", "approver"), key_holder("bob", "finance"), PeerIdentity::Development] {
            assert!(check_approver(&caller, &approvers, false).is_ok(), "{caller}");
        }
        for other in [key_holder("bob", "approver"), key_holder("bob", "admin")] {
            let message = "API key bob is not one of the approvers: Ada, finance";
            assert_refused(check_approver(&other, &approvers, false), ErrorKind::PermissionDenied, message);
            assert!(check_approver(&other, &[], false).is_ok(), "an approval without approvers is for everybody");
        }
    }

    #[test]
    fn only_operators_and_admins_override() {
        let approvers = ["ada".to_owned()];
        for role in ["operator", "admin"] {
            assert!(check_approver(&key_holder("bob", role), &approvers, true).is_ok(), "{role}");
        }
        for caller in [key_holder("ada", "approver"), key_holder("bob", "finance")] {
            assert_refused(check_approver(&caller, &approvers, true), ErrorKind::PermissionDenied, "may not override");
        }
    }

    #[test]
    fn data_above_the_limit_is_refused() {
        let approval = approval(Some("{}"));
        let data = |bytes: usize| format!("{{}}{}", " ".repeat(bytes - 2)).into_bytes();
        assert_eq!(check_data(&approval, true, &data(FORM_DATA_BYTES_MAX)), Ok(Payload::from("{}")));
        let problem = check_data(&approval, true, &data(FORM_DATA_BYTES_MAX + 1)).unwrap_err();
        assert!(problem.contains(&format!("the limit is {FORM_DATA_BYTES_MAX}")), "{problem}");
    }

    #[test]
    fn view_shows_the_decision() {
        let decision = Decision {
            verdict: ApprovalVerdict::Denied,
            by: name_of(&PeerIdentity::Development),
            at: Timestamp(2_000),
            note: "too much".to_owned(),
            is_override: true,
        };
        let decided = Approval { level: 1, decision: Some(decision), ..approval(None) };
        let seen = view(JobId::from_bytes([1; 16]), &decided, String::new(), "default");
        assert_eq!([seen.state, seen.decided_by, seen.note], ["denied", "operator", "too much"]);
        assert_eq!((seen.decided_ms, seen.overridden, seen.levels_left), (2_000, true, 0));
    }
}
