//! Which robot checks a mailbox, when, and whether a policy forbids it. Pure.

use std::time::Duration;

use fleet_core::NodeId;
use fleet_core::timing::doubled;
use fleet_model::accounts::record::policy::applying;
use fleet_model::accounts::record::{Policy, PolicyKey};
use fleet_model::members::record::NodeRecord;
use fleet_model::triggers::record::MailWatch;
use fleet_secrets::rules::{MAIL_TOOLS, may_watch};
use fleet_workflow::SECRET_WORD;

/// The longest pause that refused logins cause.
const REFUSED_PAUSE_MAX: Duration = Duration::from_secs(600);

/// The one of the responding `nodes` that watches `mail`. The `id` of the trigger spreads mailboxes over the robots.
pub(super) fn watcher(nodes: &[NodeRecord], id: u128, mail: &MailWatch) -> Option<NodeId> {
    let able = nodes.iter().filter(|node| may_watch(node, mail)).map(|node| node.id);
    able.max_by_key(|node| u128::from_le_bytes(*node.as_bytes()) ^ id)
}

/// The pause after a check. It doubles with each of the `refusals`, because servers lock an account after many.
pub(super) fn pause(mail: &MailWatch, refusals: u32) -> Duration {
    let usual = Duration::from_millis(mail.check_every_ms);
    doubled(usual, refusals, REFUSED_PAUSE_MAX).max(usual)
}

/// The policy that denies the namespace of `mail` the tool server or the secret.
pub(super) fn denial(policies: &[(PolicyKey, Policy)], mail: &MailWatch) -> Option<PolicyKey> {
    let needs = [MAIL_TOOLS.to_owned(), format!("{SECRET_WORD}{}", mail.secret)];
    let mut applicable = applying(policies, &mail.namespace, &needs);
    applicable.find(|(_, policy)| policy.quota.is_some_and(|quota| quota.count == 0)).map(|(key, _)| key.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refused_logins_lengthen_the_pause() {
        let seconds =
            |check_every_ms, refusals| pause(&MailWatch { check_every_ms, ..MailWatch::default() }, refusals).as_secs();
        assert_eq!([0, 1, 2, 5, 900].map(|refusals| seconds(30_000, refusals)), [30, 60, 120, 600, 600]);
        assert_eq!(seconds(3_600_000, 3), 3_600);
    }
}
