//! The checks of scopes for queues.
//!
//! A team uses the two queues that every site has, those that its scope names, and those that name its namespace: in their
//! rules, by their workflow or by a grant.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_store::record::queue::is_for_all_teams;
use fleet_store::record::{Grant, GrantKind, Grantee};
use prost::Message;

use super::{Answer, Call};
use crate::fleet::team_counts::is_shared;

impl Call {
    /// Refuses a queue to which the caller may add no jobs. The service refuses one that does not exist.
    pub(super) async fn usable_queue(&self, name: &str) -> Result<(), Error> {
        self.usable_queue_at(None, name).await
    }

    /// The same for a queue at `site`, if that is not the site of this call.
    pub(super) async fn usable_queue_at(&self, site: Option<&str>, name: &str) -> Result<(), Error> {
        self.queue(name)?;
        let Some(namespace) = self.scope.namespaces.first() else { return Ok(()) };
        if !self.scope.queues.is_empty() || is_for_all_teams(name) {
            return Ok(());
        }

        let request = v1::ListQueuesRequest { name: name.to_owned(), namespaces: Vec::new() };
        let found: v1::ListQueuesResponse = match self.read_at(site, Method::FleetListQueues, request).await {
            Err(error) if error.kind == ErrorKind::NotFound => return Ok(()),
            found => found?,
        };
        let Some(closed) = found.queues.iter().find(|queue| !self.is_team_of(queue)) else { return Ok(()) };
        let grant = Grant::new(GrantKind::Queue, name, Grantee::Namespace(namespace.clone()));
        Err(self.scope.refusal(format_args!("queue `{name}`")).with_next_step(grant.advice(&closed.site)))
    }

    fn is_team_of(&self, queue: &v1::Queue) -> bool {
        let names_caller = |teams: &v1::QueueTeams| teams.namespaces.iter().any(|name| self.scope.has_namespace(name));
        self.scope.namespaces.is_empty() || queue.teams.as_ref().is_none_or(names_caller)
    }

    pub(super) fn own_queue(&self, name: &str) -> Result<(), Error> {
        self.require(self.scope.can_change_queues(), "a change of queue", name)?;
        self.queue(name)
    }

    pub(super) fn check_queue_change(&self, request: v1::PutQueueRequest) -> Result<(), Error> {
        self.own_queue(&request.name)?;
        request.rules.and_then(|rules| rules.workflow).map_or(Ok(()), |workflow| self.namespace(&workflow))
    }

    pub(super) async fn put_queue(&self) -> Answer {
        self.check_queue_change(self.request()?)?;
        Box::pin(self.change_queue()).await
    }

    pub(super) async fn control_queue(&self) -> Answer {
        self.own_queue(&self.request::<v1::ControlQueueRequest>()?.name)?;
        Box::pin(self.change_queue()).await
    }

    pub(super) async fn list_queues(&self) -> Answer {
        let name = self.request::<v1::ListQueuesRequest>()?.name;
        if !name.is_empty() {
            self.queue(&name)?;
        }
        let mut is_hidden = false;
        let edit = |page: &mut v1::ListQueuesResponse| {
            self.label_counts(page);
            page.queues.retain_mut(|queue| self.show_queue(queue));
            is_hidden = page.queues.is_empty();
        };
        let response = self.edited(&self.queues_request(&name).encode_to_vec(), edit).await?;
        self.require(name.is_empty() || !is_hidden, "queue", &name).map(|()| response)
    }

    /// Whether the caller may see `queue`. Removes what may describe the jobs or the workflow of another team.
    fn show_queue(&self, queue: &mut v1::Queue) -> bool {
        if is_shared(queue, &self.scope) {
            queue.oldest_ms = 0;
        }
        if !self.scope.queues.is_empty() {
            return self.scope.has_queue(&queue.name);
        }
        if !self.is_team_of(queue) {
            return false;
        }
        queue.teams = None;
        let Some(rules) = &mut queue.rules else { return true };
        if rules.workflow.as_ref().is_some_and(|workflow| !self.scope.has_namespace(workflow)) {
            (rules.workflow, rules.key) = (None, None);
        }
        rules.namespaces.is_empty() || rules.namespaces.iter().any(|namespace| self.scope.has_namespace(namespace))
    }
}
