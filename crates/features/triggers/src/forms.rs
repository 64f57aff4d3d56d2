//! Public forms, on the node that receives their requests. A submission takes the path of a webhook's event.
//!
//! The id of the event is a digest of the visit and of all values, and the id of the job follows from it. So a repeated submission
//! starts no second job on any node, and the files can be stored for their job before it exists.
//!
//! The reasons for refusals go only to the trigger's deliveries.

mod file_types;
mod layout;
mod layout_cache;
mod posted;
mod shares;
mod stored_uploads;
mod submission;

use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;

use axum::http::StatusCode;
use fleet_core::error::chain;
use fleet_core::upload::Upload;
use fleet_core::{Clock, Error, ErrorKind, JobId, site_clock};
use fleet_http_server::forms::{FormDoor, FormLayout, FormRefusal, OpenForm};
use fleet_http_server::hooks::permits::Permits;
use fleet_http_server::rate::Rates;
use fleet_model::triggers::record::Trigger;
use fleet_model::{jobs, triggers};
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
pub use fleet_tool_api::media_type;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;

pub use self::layout::layout_of;
use self::layout_cache::LayoutCache;
use self::shares::Shares;
use self::submission::FormRequest;
use crate::{Webhooks, own_schedule, report_about};

/// Submissions that a node receives at the same time, from one address and from all. Their files are in memory.
const RECEIVING_PER_ADDRESS_MAX: usize = 4;
const RECEIVING_MAX: usize = 32;

/// Stores the files of submissions.
pub trait UploadStore: Send + Sync {
    /// Completes when the `content` of `upload` would survive the loss of this node.
    fn keep(&self, upload: &Upload, content: Vec<u8>) -> BoxFuture<'_, Result<(), Error>>;

    /// The bytes that further uploads may take on this node.
    fn room(&self) -> u64;

    /// The bytes that the files of `job` take on this node.
    fn space_of(&self, job: JobId) -> u64;
}

/// Receives requests to forms.
pub struct Forms {
    webhooks: Arc<Webhooks>,
    uploads: Box<dyn UploadStore>,
    receiving: Permits,
    /// The submissions to each form.
    form_rates: Rates,
    /// Those from each address to each form.
    address_rates: Rates,
    shares: Mutex<Shares>,
    layouts: LayoutCache,
}

impl FormDoor for Forms {
    fn open<'a>(
        &'a self,
        name: &'a str,
        client: Option<IpAddr>,
    ) -> BoxFuture<'a, Result<Box<dyn OpenForm + 'a>, FormRefusal>> {
        async move { Ok(Box::new(self.find(name, client.map(network_of)).await?) as Box<dyn OpenForm + 'a>) }.boxed()
    }
}

impl Forms {
    /// Records its deliveries together with those of `webhooks`.
    pub fn new(webhooks: Arc<Webhooks>, uploads: Box<dyn UploadStore>) -> Self {
        let receiving = Permits::new(RECEIVING_PER_ADDRESS_MAX, RECEIVING_MAX);
        Self {
            webhooks,
            uploads,
            receiving,
            form_rates: Rates::default(),
            address_rates: Rates::default(),
            shares: Mutex::default(),
            layouts: LayoutCache::default(),
        }
    }

    async fn find(&self, name: &str, client: Option<IpAddr>) -> Result<FormRequest<'_>, FormRefusal> {
        let trigger =
            self.webhooks.hooks.site.reader().and_then(|state| triggers::trigger(&state, name).map_err(read_failed));
        let trigger = trigger.map_err(|error| {
            tracing::debug!(error = %chain(&error), "cannot read the trigger of a form");
            FormRefusal::Unavailable
        })?;
        let trigger = trigger.filter(|trigger| !trigger.is_disabled).ok_or(FormRefusal::Closed)?;
        let limits = *trigger.form().ok_or(FormRefusal::Closed)?;

        let about = report_about(name, &trigger);
        match self.read_workflow(name, &trigger).await {
            Ok(Some(layout)) => Ok(FormRequest { forms: self, trigger, limits, about, layout, client, permit: None }),
            Ok(None) => {
                self.webhooks.record_refusal(&about, StatusCode::NOT_FOUND, "its schedule is paused, ended or deleted");
                Err(FormRefusal::Closed)
            }
            Err(error) => Err(self.failed(&about, &trigger, &error).await),
        }
    }

    /// The layout of the workflow. `None` if the trigger's schedule starts no jobs now.
    async fn read_workflow(&self, name: &str, trigger: &Trigger) -> Result<Option<Arc<FormLayout>>, Error> {
        let site = &self.webhooks.hooks.site;
        let state = site.whole_state()?;
        let schedule = state.read(|state| own_schedule(state, name, trigger)).await?;
        let open = schedule.filter(|schedule| schedule.is_active() && schedule.plan.is_open(site_clock().now()));
        let Some(digest) = open.map(|schedule| schedule.plan.spec.definition) else { return Ok(None) };
        if let Some(layout) = self.layouts.get(digest) {
            return Ok(Some(layout));
        }

        let content = state.read(|state| jobs::definition(state, digest).map_err(read_failed));
        let Some(content) = content.await? else { return Ok(None) };
        let definition = site.read(content).await?;
        let workflow = serde_json::from_slice(&definition)
            .map_err(|source| Error::new(ErrorKind::Internal, "read the workflow of the form").with_source(source))?;
        let layout = Arc::new(layout_of(&workflow)?);
        self.layouts.insert(digest, Arc::clone(&layout));
        Ok(Some(layout))
    }

    /// Tells the operators about `error`, and returns the refusal for the visitor.
    async fn failed(&self, about: &v1::FireTriggerRequest, trigger: &Trigger, error: &Error) -> FormRefusal {
        self.webhooks.record_refusal(about, StatusCode::SERVICE_UNAVAILABLE, &error.message);
        self.webhooks.note_error(about, trigger, &error.message).await;
        if error.kind == ErrorKind::FailedPrecondition { FormRefusal::Declined } else { FormRefusal::Unavailable }
    }
}

/// The address that counts for limits. One IPv6 client has a whole network.
fn network_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64)).into(),
        address @ IpAddr::V4(_) => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_of_one_client_count_together() {
        let network = |address: &str| network_of(address.parse().unwrap()).to_string();
        assert_eq!(network("2001:db8:0:1:2:3:4:5"), "2001:db8:0:1::");
        assert_eq!(network("::ffff:192.0.2.7"), "192.0.2.7");
    }
}
