//! Lists, drains and removes the nodes of this site, and lists the sites.

use fleet_core::{Clock, Error, ErrorKind, NodeId, site_clock};
use fleet_membership::is_small_site;
use fleet_model::command::Action;
use fleet_model::members::record::{NodeRecord, NodeStanding};
use fleet_model::{jobs as state, members, sites};
use fleet_node::ports::Sites;
use fleet_protocol::check::messages;
use fleet_protocol::pb::v1;
use fleet_site_access::{not_found, read_failed};
use fleet_store::StateReader;

use crate::{Members, convert, live, pause, removal, site_checks};

impl Members {
    fn record(&self, name: &str) -> Result<NodeRecord, Error> {
        let nodes = self.site.nodes()?;
        nodes
            .into_iter()
            .find(|node| node.profile.name == name || node.id.to_string() == name)
            .ok_or_else(|| not_found("node", name))
    }

    /// The nodes, with their busy slots from gossip.
    pub(crate) fn nodes(&self) -> Result<Vec<v1::Node>, Error> {
        let view = self.membership.current_view();
        let status = self.site.group().status().borrow().clone();
        let mut nodes: Vec<v1::Node> =
            self.site.nodes()?.iter().map(|record| convert::node(record, &view, &status)).collect();
        nodes.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(nodes)
    }

    /// The nodes, with their current busy slots, or else those from gossip.
    pub(crate) async fn live_nodes(&self, may_ask_leader: bool) -> Result<Vec<v1::Node>, Error> {
        let mut nodes = self.nodes()?;
        let is_large_site = self.is_large_site()?;
        let mut busy = if is_large_site { self.busy_at_leader(may_ask_leader).await? } else { live::BusySlots::new() };
        if let Some(links) = self.links.as_ref().filter(|_| busy.is_empty()) {
            busy = live::reported_by_nodes(links, self.identity.node_id).await;
        }

        for node in &mut nodes {
            let known = NodeId::from_slice(&node.node_id).and_then(|id| busy.get(&id));
            live::show(node, known.copied(), is_large_site);
        }
        Ok(nodes)
    }

    /// A node for live clients. `None` if it was removed.
    pub async fn node_item(&self, node: NodeId) -> Result<Option<v1::Node>, Error> {
        let record = members::node(&self.site.reader()?, node).map_err(read_failed)?;
        let Some(record) = record.filter(|record| record.standing != NodeStanding::Removed) else { return Ok(None) };

        let is_large_site = self.is_large_site()?;
        let busy = if is_large_site { self.recent_count.get(node, self.busy_at_leader(true)).await? } else { None };
        let mut item = convert::node(&record, &self.membership.current_view(), &self.site.group().status().borrow());
        live::show(&mut item, busy, is_large_site);
        Ok(Some(item))
    }

    /// Nodes that are down count too, because gossip keeps their last figure.
    fn is_large_site(&self) -> Result<bool, Error> {
        let roster = self.site.roster()?;
        Ok(!is_small_site(roster.nodes.iter().filter(|node| node.standing != NodeStanding::Removed).count()))
    }

    /// The leader's count. It is empty without a response.
    async fn busy_at_leader(&self, may_ask_leader: bool) -> Result<live::BusySlots, Error> {
        match self.site.other_leader().filter(|_| may_ask_leader) {
            Some(leader) => Ok(live::counted_by(&self.site, leader).await),
            None => Ok(live::counted_here(&self.node, &self.site.roster()?.nodes).await),
        }
    }

    pub(crate) async fn checks(&self, local_only: bool) -> Vec<v1::Check> {
        let mut checks = (self.doctor)(local_only).await;
        checks.extend(pause::check(&self.site, &self.identity.name).filter(|_| !local_only));
        if !local_only {
            checks.extend(site_checks::all(&self.site, &self.identity.name));
        }
        messages(checks)
    }

    pub(crate) async fn drain(&self, request: v1::DrainNodeRequest) -> Result<v1::Node, Error> {
        let record = self.record(&request.node)?;
        if !request.drain {
            self.node.undrain(record.id).await.map_err(|error| self.site.node_failed(error))?;
        } else if record.standing != NodeStanding::ISOLATED {
            let at = |ms| site_clock().now().saturating_add(std::time::Duration::from_millis(ms));
            let deadline = request.deadline_ms.map(at);
            self.node.drain(record.id, deadline).await.map_err(|error| self.site.node_failed(error))?;
        }

        let status = self.site.group().status().borrow().clone();
        let mut node = convert::node(&self.record(&request.node)?, &self.membership.current_view(), &status);
        let busy = live::counted_here(&self.node, std::slice::from_ref(&record)).await;
        live::show(&mut node, busy.get(&record.id).copied(), self.is_large_site()?);
        Ok(node)
    }

    pub(crate) async fn remove(&self, request: v1::RemoveNodeRequest) -> Result<v1::RemoveNodeResponse, Error> {
        let record = self.record(&request.node)?;
        if record.id == self.identity.node_id {
            return Err(Error::new(
                ErrorKind::FailedPrecondition,
                format!("cannot remove node {}: it leads the site", request.node),
            )
            .with_next_step(
                "If the site has three or more nodes, stop this node first. The next leader can remove it.",
            ));
        }
        let _alone = self.site.removing().await;
        removal::check(&self.site, record.id, &format!("cannot remove node {}", request.node)).await?;
        self.site.propose(Action::RemoveNode { node: record.id }).await?;
        Ok(v1::RemoveNodeResponse {})
    }

    pub(crate) fn site_here(&self) -> Result<v1::Site, Error> {
        let reader = self.site.reader()?;
        let held = state::site(&reader).map_err(read_failed)?.hold.is_some();
        Ok(convert::site(self.site.name(), self.site.group(), &self.site.nodes()?, held))
    }

    /// Every known site, by name.
    pub(crate) fn sites_here(&self) -> Result<Vec<v1::Site>, Error> {
        let state = self.site.reader()?;
        let mut all = self.other_sites_here(&state)?;
        all.push(self.site_here()?);
        for (group, removed) in sites::all_removed(&state).map_err(read_failed)? {
            // If the name is in use again, it means the new site.
            if !all.iter().any(|site| site.name == removed.site.as_str()) {
                all.push(convert::removed_site(&removed.site, group));
            }
        }
        all.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(all)
    }

    /// Every other known site, by name.
    pub(crate) fn other_sites_here(&self, state: &StateReader) -> Result<Vec<v1::Site>, Error> {
        let heard = self.other_sites.known().borrow().clone();
        let noted = sites::sites(state).map_err(read_failed)?;
        let unreached = self.other_sites.unreached();
        let listed = noted
            .iter()
            .map(|(name, record)| convert::other_site(name, record, heard.get(name), unreached.contains(name)));
        Ok(listed.collect())
    }
}
