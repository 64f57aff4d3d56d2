//! Checks the mailboxes of mail triggers when they are due. One task, which ends with the daemon and owns the checks.
//!
//! One robot watches each mailbox, so that its server sees few logins. Nodes may disagree about that robot for a while. This
//! does no harm, because the leader accepts each step of a trigger's cursor only once.

mod check;
mod turns;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use check::{Check, Ending};
use fleet_core::error::chain;
use fleet_core::{Clock, Error, JobId, Timestamp, site_clock};
use fleet_effects::Effects;
use fleet_model::triggers;
use fleet_model::triggers::record::Trigger;
use fleet_replication::Remembered;
use fleet_site_access::{next_beat, read_failed};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::watchers::WatchingNode;

/// The pause between two readings of the triggers.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Watches the mailboxes whose turn is at this node.
pub async fn run(node: WatchingNode, effects: Effects) {
    let mut watcher = Watcher { node, effects, triggers: Remembered::default(), mailboxes: BTreeMap::new() };
    loop {
        next_beat(LOOK_EVERY).await;
        if let Err(error) = watcher.look().await {
            tracing::warn!(error = %chain(&error), "cannot read the mail triggers");
        }
    }
}

struct Watcher {
    node: WatchingNode,
    effects: Effects,
    triggers: Remembered<Arc<Vec<(String, Trigger)>>>,
    /// The mailboxes of this node, by the ids under which their triggers call tools.
    mailboxes: BTreeMap<JobId, Mailbox>,
}

struct Mailbox {
    /// The version of the trigger's settings, and whether a robot may watch it. A change starts a check at once.
    basis: (Timestamp, bool),
    /// At most one check.
    check: JoinSet<Ending>,
    due: Instant,
    /// Refused logins in a row.
    refusals: u32,
}

impl Watcher {
    async fn look(&mut self) -> Result<(), Error> {
        let (site, own) = (&self.node.site, self.node.id);
        let triggers = self.triggers.get(site.group().applied_index(), || -> Result<_, Error> {
            let mut all = triggers::all(&site.reader()?).map_err(read_failed)?;
            all.retain(|(_, trigger)| trigger.mail().is_some() && !trigger.is_disabled);
            Ok(Arc::new(all))
        })?;
        let (mut nodes, view) =
            (if triggers.is_empty() { Vec::new() } else { site.nodes()? }, self.node.membership.current_view());
        nodes.retain(|node| node.id == own || view.is_active(node.id));
        let mut earlier = std::mem::take(&mut self.mailboxes);
        for (name, trigger) in triggers.iter() {
            let Some(mail) = trigger.mail() else { continue };
            let robot = turns::watcher(&nodes, trigger.id, mail);
            // Without a robot, the leader records why nothing happens.
            if robot.map_or_else(|| site.group().serving_term().is_none(), |robot| robot != own) {
                continue;
            }
            let basis = (trigger.changed_at, robot.is_some());
            let fresh = || Mailbox { basis, check: JoinSet::new(), due: Instant::now(), refusals: 0 };
            let mut mailbox = earlier.remove(&trigger.caller()).filter(|one| one.basis == basis).unwrap_or_else(fresh);
            if let Some(ended) = mailbox.check.try_join_next() {
                let ending = ended.unwrap_or(Ending::Refused);
                mailbox.refusals = if ending == Ending::Refused { mailbox.refusals + 1 } else { 0 };
                let pause = if ending == Ending::More { Duration::ZERO } else { turns::pause(mail, mailbox.refusals) };
                mailbox.due = Instant::now() + pause;
            }
            let is_due = mailbox.due <= Instant::now() && trigger.cooldown_left_ms(site_clock().now()) == 0;
            if is_due && mailbox.check.is_empty() {
                let (node, effects) = (self.node.clone(), self.effects.clone());
                let check = Check { node, effects, name: name.clone(), trigger: trigger.clone(), mail: mail.clone() };
                mailbox.check.spawn(check.run(robot.is_some()));
            }
            self.mailboxes.insert(trigger.caller(), mailbox);
        }
        for (caller, mut mailbox) in earlier {
            mailbox.check.shutdown().await;
            self.effects.end_tools(caller).await;
        }
        Ok(())
    }
}
