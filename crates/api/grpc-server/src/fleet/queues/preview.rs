//! The rules that a new queue would have. Pure.

use fleet_core::Error;
use fleet_protocol::pb::v1;
use fleet_store::record::{DEFAULT_QUEUE, QueueRules};

use super::rules;
use crate::fleet::FleetService;

impl FleetService {
    pub(in crate::fleet) fn preview_queue(name: &str, asked: &v1::QueueRules) -> Result<v1::ObjectPreview, Error> {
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
}
