//! The health of this node, and of the other nodes of its site.

use std::time::Duration;

use fleet_core::Error;
use fleet_protocol::check::{Check, messages};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::monitor_client::MonitorClient;
use fleet_site_access::nodes;

use super::{Member, Monitor};
use crate::machine::Space;

/// The deadline for another node.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

impl Monitor {
    pub(super) fn own_health(&self) -> v1::NodeHealth {
        let (node, (document, resources)) = (self.surroundings.name(), self.surroundings.health());
        let disk = resources.disk.unwrap_or_default();
        v1::NodeHealth {
            node: node.to_owned(),
            status: document.status.as_str().to_owned(),
            checks: messages(document.checks_at(node)),
            cpu_percent: resources.cpu.map(|cpu| cpu.percent),
            memory_percent: resources.memory.map(Space::percent),
            disk_percent: resources.disk.map(Space::percent),
            disk_used_bytes: disk.used,
            disk_free_bytes: disk.free,
            unencrypted_addresses: self.surroundings.unencrypted_addresses(),
            risks: messages(self.surroundings.risks().checks(node)),
        }
    }

    /// The health of all nodes, by name.
    pub(super) async fn health_of_all(&self) -> Result<Vec<v1::NodeHealth>, Error> {
        let mut others = self.surroundings.members()?;
        others.retain(|member| member.id != self.site.group().node());
        let mut all = nodes::each(others, |member| self.health_of(member)).await;
        all.push(self.own_health());
        all.sort_by(|one, other| one.node.cmp(&other.node));
        Ok(all)
    }

    async fn health_of(&self, member: Member) -> v1::NodeHealth {
        let without = |status: &str, check: Check| {
            let checks = messages([check.at(&member.name)]);
            v1::NodeHealth { node: member.name.clone(), status: status.to_owned(), checks, ..Default::default() }
        };
        let down =
            |detail: String| without("down", Check::fail("responds", detail, "Restart it or repair its network."));
        if !member.is_online && self.has_heard_of_all() {
            return down("the node is not responding".to_owned());
        }
        let request = v1::GetHealthRequest { all: false };
        match nodes::ask(&self.site, member.id, RESPONSE_TIMEOUT, MonitorClient::get_health, request).await {
            Ok(mut response) => response.nodes.pop().unwrap_or_else(|| down("its response is empty".to_owned())),
            Err(error) => down(error.to_string()),
        }
    }
}
