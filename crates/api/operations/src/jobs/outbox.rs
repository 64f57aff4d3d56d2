//! The jobs that this site sent to others.

pub mod views;

use fleet_core::{Error, ErrorKind, JobId};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::outbox_client::OutboxClient;
use schemars::JsonSchema;
use serde::Deserialize;

use self::views::Outbox;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// List jobs that wait for other sites or run there
    OUTBOX_LIST: Page => Outbox = "outbox list", OutboxList, Get "/outbox", outbox;
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Page {
    /// Only jobs for this site.
    #[serde(default)]
    pub to: String,
    /// Maximum number of jobs, 1 to 1000. The default is 50.
    #[serde(default)]
    pub limit: u32,
    /// `next` of the previous page.
    pub page: Option<String>,
}

async fn outbox(calls: Calls, page: Page) -> Result<Outbox, Error> {
    let after = match page.page {
        None => Vec::new(),
        Some(next) => {
            let wrong = |_| Error::new(ErrorKind::InvalidInput, format!("page: `{next}` is not `next` of a response"));
            next.parse::<JobId>().map_err(wrong)?.as_bytes().to_vec()
        }
    };
    let request = v1::ListOutboxRequest { site: page.to, limit: page.limit, after };
    Ok(Outbox::from(&calls.fleet_once(OutboxClient::list, request).await?))
}
