//! The rules that a new queue would have. Pure.

use fleet_core::Error;
use fleet_model::queues::record::{DEFAULT_QUEUE, QueueRules};
use fleet_protocol::pb::v1;

use crate::rules;

/// The queue `name` as the site would store it with the rules `asked`.
pub fn preview(name: &str, asked: &v1::QueueRules) -> Result<v1::ObjectPreview, Error> {
    rules::check_name(name)?;
    let defaults = if name == DEFAULT_QUEUE { QueueRules::default() } else { rules::of_new_queue(name) };
    let wanted = rules::changed(defaults, asked, &[])?;

    let namespaces = rules::namespaces(name, &asked.namespaces, &[])?.unwrap_or_default();
    rules::check_workflow(&wanted, &namespaces)?;
    let hold_key = rules::holds_keys(&wanted, asked.hold_key, false)?.then_some(true);
    let no_retry_statuses = rules::no_retry_statuses(&asked.no_retry_statuses, &[])?.unwrap_or_default();

    let queue = v1::QueueRules { namespaces, hold_key, no_retry_statuses, ..rules::message(&wanted) };
    Ok(v1::ObjectPreview { queue: Some(queue), ..v1::ObjectPreview::default() })
}

#[cfg(test)]
mod tests {
    use fleet_core::ErrorKind;
    use fleet_site_fixtures::assert_refused;

    use super::*;

    fn limited_to(namespaces: &[&str]) -> v1::QueueRules {
        let namespaces = namespaces.iter().map(ToString::to_string).collect();
        v1::QueueRules { workflow: Some("shop/order".to_owned()), namespaces, ..Default::default() }
    }

    #[test]
    fn preview_sorts_the_namespaces_and_drops_repeats() {
        let rules = preview("bills", &limited_to(&["shop", "hr", "shop"])).unwrap().queue.unwrap();
        assert_eq!(rules.namespaces, ["hr", "shop"]);
    }

    #[test]
    fn preview_refuses_like_the_real_change() {
        for (name, rules, part) in [
            ("Bills", limited_to(&[]), "not a queue name"),
            (DEFAULT_QUEUE, limited_to(&["shop"]), "the default queue cannot be limited"),
            ("bills", limited_to(&["a b"]), "not the name of a namespace"),
            ("bills", limited_to(&["hr"]), "no jobs of its own workflow `shop/order`"),
            ("bills", v1::QueueRules { hold_key: Some(true), ..Default::default() }, "requires a limit per key"),
        ] {
            assert_refused(preview(name, &rules), ErrorKind::InvalidInput, part);
        }
    }
}
