//! One request for a page: its address, and the operations of its visitor.

use std::borrow::Cow;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::extract::{FromRequestParts, RawPathParams};
use axum::http::request::Parts;
use axum::response::Response;
use fleet_core::{Clock, Error, ErrorKind, site_clock};
use fleet_http_server::Base;
use fleet_http_server::session::CSRF;
use fleet_operations::accounts::users::WHOAMI;
use fleet_operations::members::sites::views::{Site, SiteState};
use fleet_operations::members::status::STATUS;
use fleet_operations::members::status::views::Status;
use fleet_operations::queues::views::Queues;
use fleet_operations::{AnyOperation, Caller, Calls, Declaration, Nothing, Operation, accounts, queues};
use maud::{Html, html};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use tokio::sync::OnceCell;
use tokio::time::{Instant, timeout_at};

use crate::address::Address;

/// The parameter that selects another site.
pub(crate) const SITE: &str = "site";
/// The parameter that names the action which has led to a page.
pub(crate) const DONE: &str = "done";
/// The time for all reads of a page.
const READ_TIME: Duration = Duration::from_secs(15);
/// The same while the site is known to have no leader or no link. The visitor should learn that quickly.
const READ_TIME_IN_TROUBLE: Duration = Duration::from_millis(700);

/// A request. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Visit(Arc<Inner>);

struct Inner {
    calls: Calls,
    base: Base,
    address: Address,
    done: String,
    segments: Vec<(String, String)>,
    csrf: String,
    status: Option<Status>,
    now_ms: u64,
    began: Instant,
    download: OnceLock<Download>,
    person: OnceCell<Option<accounts::views::Caller>>,
}

/// A file that the visitor receives instead of the page.
pub(crate) struct Download {
    pub(crate) name: String,
    pub(crate) media_type: &'static str,
    pub(crate) content: Vec<u8>,
}

impl FromRequestParts<Caller> for Visit {
    type Rejection = Response;

    async fn from_request_parts(head: &mut Parts, caller: &Caller) -> Result<Self, Response> {
        let calls = caller(&head.extensions);
        // A refusal here is not the visitor's request, so it must not reach the audit log.
        let status = async {
            STATUS.check(&calls)?;
            STATUS.call(calls.clone().with_shared_counts(), Nothing {}).await
        };
        let status = match status.await {
            Err(error) if error.kind == ErrorKind::Unauthenticated => return Err(fleet_http_server::problem(&error)),
            // Some roles may not read the status.
            status => status.ok(),
        };
        let segments = RawPathParams::from_request_parts(head, &()).await.ok();
        let segments = segments.iter().flatten().map(|(name, text)| (name.to_owned(), text.to_owned())).collect();
        let address = Address::new(head.uri.path_and_query().map_or("/", |address| address.as_str()));
        Ok(Self(Arc::new(Inner {
            calls,
            base: Base::of(head),
            done: address.get(DONE).to_owned(),
            address: address.without(DONE),
            segments,
            csrf: head.headers.get(CSRF).and_then(|token| token.to_str().ok()).unwrap_or_default().to_owned(),
            status,
            now_ms: site_clock().now().0,
            began: Instant::now(),
            download: OnceLock::new(),
            person: OnceCell::new(),
        })))
    }
}

impl Visit {
    /// Runs `operation` at the selected site. An operation with a `site` in its own input gets it from its caller.
    pub(crate) async fn call<Input, Output: 'static>(
        &self,
        operation: Operation<Input, Output>,
        input: Input,
    ) -> Result<Output, Error> {
        let site = self.selected_site().filter(|_| operation.is_for_sites());
        operation.call(site.into_iter().try_fold(self.0.calls.clone(), Calls::at_site)?, input).await
    }

    /// The same for an operation that changes nothing, within the time of the page.
    pub(crate) async fn read<Input, Output: 'static>(
        &self,
        operation: Operation<Input, Output>,
        input: Input,
    ) -> Result<Output, Error> {
        self.in_time(self.call(operation, input)).await
    }

    /// The same for an optional part of a page: `None` if it fails, or if the visitor may not read it.
    pub(crate) async fn glance<Input, Output: 'static>(
        &self,
        operation: Operation<Input, Output>,
        input: Input,
    ) -> Option<Output> {
        if self.may(&operation) { self.read(operation, input).await.ok() } else { None }
    }

    /// Runs `operation` at the selected site with the values of a form or a query. Members that are `null` or empty text are
    /// omitted.
    pub(crate) async fn submit<Input: DeserializeOwned, Output: 'static>(
        &self,
        operation: Operation<Input, Output>,
        mut input: Map<String, Value>,
    ) -> Result<Output, Error> {
        input.retain(|_, value| !value.is_null() && value.as_str() != Some(""));
        let has_site = AnyOperation::named(operation.name)?.input["properties"].get(SITE).is_some();
        if let Some(site) = self.selected_site().filter(|_| has_site) {
            input.entry(SITE).or_insert_with(|| site.into());
        }
        operation.call_with_json(self.0.calls.clone(), input).await
    }

    /// Whether the visitor may run `operation`.
    pub(crate) fn may(&self, operation: &Declaration) -> bool {
        self.check(operation).is_ok()
    }

    /// The same with the reason.
    pub(crate) fn check(&self, operation: &Declaration) -> Result<(), Error> {
        operation.check(&self.0.calls)
    }

    /// The name and the role of the visitor.
    pub(crate) async fn caller(&self) -> Option<&accounts::views::Caller> {
        let read = || Box::pin(async { self.in_time(WHOAMI.call(self.0.calls.clone(), Nothing {})).await.ok() });
        self.0.person.get_or_init(read).await.as_ref()
    }

    /// The name of a person in a stored record. The only user of a development fleet has several there, and one in pages.
    pub(crate) fn person(&self, name: &str) -> Html {
        let is_developer = matches!(name, "operator" | "a developer on this machine")
            && self.status().is_some_and(|status| status.dev);
        crate::parts::text::name(if is_developer { "developer" } else { name })
    }

    /// The status at this node, if the visitor may read it. Its job counts include all teams.
    pub(crate) fn status(&self) -> Option<&Status> {
        self.0.status.as_ref()
    }

    /// The same with the job counts of the visitor's team. If they cannot be read, they stay labeled as shared.
    pub(crate) async fn counted_status(&self) -> Option<Cow<'_, Status>> {
        let status = self.status()?;
        if status.shared_counts.is_empty() || self.is_elsewhere() {
            return Some(Cow::Borrowed(status));
        }

        let counted = self.in_time(STATUS.call(self.0.calls.clone(), Nothing {})).await;
        Some(counted.map_or(Cow::Borrowed(status), Cow::Owned))
    }

    /// The queues of the selected site, for an optional part of a page that shows no job counts.
    pub(crate) async fn glance_at_queues(&self) -> Option<Queues> {
        self.check(&queues::LIST).ok()?;
        let calls = self.selected_site().into_iter().try_fold(self.0.calls.clone(), Calls::at_site).ok()?;
        self.in_time(queues::LIST.call(calls.with_shared_counts(), Nothing {})).await.ok()
    }

    /// The name of the site in the address, if it has one.
    pub(crate) fn selected_site(&self) -> Option<&str> {
        Some(self.query(SITE)).filter(|site| !site.is_empty())
    }

    /// The selected site, as this node knows it.
    pub(crate) fn site(&self) -> Option<&Site> {
        let status = self.status()?;
        status.other_sites.iter().find(|site| site.name == self.query(SITE)).or(status.site.as_ref())
    }

    /// The visitor's calls to the node's own site, whichever site is selected.
    pub(crate) fn calls(&self) -> &Calls {
        &self.0.calls
    }

    /// The result of `reading`, within the time of the page.
    pub(crate) async fn in_time<Output>(
        &self,
        reading: impl Future<Output = Result<Output, Error>>,
    ) -> Result<Output, Error> {
        let trouble = self.trouble();
        let until = self.0.began + if trouble.is_some() { READ_TIME_IN_TROUBLE } else { READ_TIME };
        match (timeout_at(until, reading).await, trouble) {
            (Ok(Err(error)), Some(trouble)) if error.kind.is_retryable() => Err(trouble),
            (Ok(result), _) => result,
            (Err(_), Some(trouble)) => Err(trouble),
            (Err(_), None) => Err(Error::new(ErrorKind::DeadlineExceeded, "the site did not respond in time")),
        }
    }

    /// Whether the visitor has selected another site than that of this node.
    pub(crate) fn is_elsewhere(&self) -> bool {
        let own = self.status().and_then(|status| status.site.as_ref());
        self.selected_site().is_some_and(|selected| own.is_none_or(|own| own.name != selected))
    }

    /// Why the selected site cannot respond, if this node knows a reason.
    pub(crate) fn trouble(&self) -> Option<Error> {
        let Site { name, state, .. } = self.site()?;
        let (message, next_step) = match state {
            SiteState::Leaderless => (
                format!("site {name} has no leader"),
                "Running steps continue. The site accepts and shows jobs again when most of its voting nodes are connected.",
            ),
            SiteState::Silent | SiteState::Unheard => (
                format!("site {name} is disconnected"),
                "If its nodes run, it works on its own, and each of them serves these pages. Jobs for it wait here.",
            ),
            _ => return None,
        };
        Some(Error::new(ErrorKind::Unavailable, message).with_next_step(next_step))
    }

    /// The address of this server, as the visitor knows it.
    pub(crate) fn base(&self) -> &Base {
        &self.0.base
    }

    /// The address of this page.
    pub(crate) fn here(&self) -> Address {
        self.0.address.clone()
    }

    /// The address of another page at the selected site.
    pub(crate) fn to(&self, path: &str) -> Address {
        Address::new(path).with(SITE, self.query(SITE))
    }

    /// A parameter of the query; empty if it has none.
    pub(crate) fn query(&self, name: &str) -> &str {
        self.0.address.get(name)
    }

    /// A named segment of the path.
    pub(crate) fn segment(&self, name: &str) -> &str {
        self.0.segments.iter().find(|(other, _)| other == name).map_or("", |(_, text)| text)
    }

    /// The value of [`DONE`].
    pub(crate) fn done(&self) -> &str {
        &self.0.done
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.0.now_ms
    }

    /// The CSRF token; empty without a session.
    pub(crate) fn token(&self) -> &str {
        &self.0.csrf
    }

    /// The first field of every form that is posted.
    pub(crate) fn token_field(&self) -> Html {
        html! { input type="hidden" name=(CSRF) value=(self.token()); }
    }

    /// Offers a file that is part of this page, and returns its address. If that is the address of this visit, the response is
    /// the file. `name` has only letters, digits, `-` and `.`.
    pub(crate) fn offer<Content: Into<Vec<u8>>>(
        &self,
        name: &str,
        media_type: &'static str,
        content: impl FnOnce() -> Content,
    ) -> Address {
        if self.query("export") == name {
            self.0.download.get_or_init(|| Download { name: name.to_owned(), media_type, content: content().into() });
        }
        self.here().with("export", name)
    }

    /// Responds with `file` instead of the page.
    pub(crate) fn deliver(&self, file: Download) {
        self.0.download.get_or_init(|| file);
    }

    pub(crate) fn download(&self) -> Option<&Download> {
        self.0.download.get()
    }
}
