//! Keeps callers within their scope: the namespaces, queues and sites that their key or role names.
//!
//! The check of a method runs at the called node, in front of the handler. It reads the objects that a request names from the
//! site that has them, so handlers need not know the scope. A request for a list gets the scope, so that the objects of others
//! fill no page. The response is checked again, because a leader of an earlier release ignores that field.

use bytes::Bytes;
use fleet_core::{Error, ErrorKind, SiteName};
use fleet_operations::Transport;
use fleet_protocol::client::SITE_HEADER;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::scope::Scope;
use fleet_trust::caller::PeerIdentity;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use prost::Message;
use tonic::body::Body;
use tonic::codegen::http::request::Parts;
use tonic::codegen::http::{HeaderMap, HeaderValue, Request, Response, Uri};
use tower::ServiceExt;

use crate::remote_site::message::{body, decode, good, only_message, reply};
use crate::remote_site::other_site_meant;

/// The result of a check: the response for the caller, or the refusal.
pub type Answer = Result<Response<Body>, Error>;

/// A call of a caller with a scope.
pub struct ScopedCall {
    /// The scope of the caller.
    pub scope: Scope,
    own_site: SiteName,
    called_site: SiteName,
    head: Parts,
    message: Bytes,
    /// All methods of all sites, without any check.
    unchecked: Transport,
}

impl ScopedCall {
    /// Reads `request`, which a caller with `scope` has sent to a node of `own_site`. `unchecked` serves what the check reads
    /// and what it passes on.
    ///
    /// # Errors
    /// If the request is malformed, or is for a site outside the scope.
    pub async fn begin(
        own_site: SiteName,
        scope: Scope,
        request: Request<Body>,
        unchecked: Transport,
    ) -> Result<Self, Error> {
        let (head, body) = request.into_parts();
        let called_site = other_site_meant(&head.headers, &own_site)?.unwrap_or_else(|| own_site.clone());
        let message = only_message(body).await?;

        let call = Self { scope, own_site, called_site, head, message, unchecked };
        call.require_site(call.called_site.as_str())?;
        Ok(call)
    }

    /// The site of this node.
    pub fn own_site(&self) -> &SiteName {
        &self.own_site
    }

    /// The site that the call is for.
    pub fn called_site(&self) -> &SiteName {
        &self.called_site
    }

    /// The caller.
    pub fn caller(&self) -> PeerIdentity {
        PeerIdentity::of_request(&self.head.extensions)
    }

    /// The headers of the call.
    pub fn headers(&self) -> &HeaderMap {
        &self.head.headers
    }

    /// The scope for the field `within` of a request for a list. `None` if it has whole sites.
    pub fn scope_message(&self) -> Option<v1::Scope> {
        (!self.scope.has_whole_sites()).then(|| self.scope.clone().into())
    }

    pub(crate) fn request<Asked: Message + Default>(&self) -> Result<Asked, Error> {
        decode(self.message.clone())
    }

    /// Passes the call on with another `request`, and returns the response.
    pub async fn pass(&self, request: &impl Message) -> Response<Body> {
        self.send(self.head.clone(), &request.encode_to_vec()).await
    }

    /// Passes the call on as it is, and returns the response.
    pub async fn pass_unchanged(&self) -> Response<Body> {
        self.send(self.head.clone(), &self.message).await
    }

    /// Passes `request` on, with the namespaces of the scope in its `field` unless it names some of them. It is for objects that
    /// only the leader can assign to namespaces, and that belong to no queue.
    ///
    /// # Errors
    /// If it names another namespace, or if the scope has only queues.
    pub async fn pass_within_namespaces<Asked: Message>(
        &self,
        mut request: Asked,
        field: fn(&mut Asked) -> &mut Vec<String>,
    ) -> Answer {
        if self.has_only_queues() {
            return Err(self.scope.refusal("namespace `*`"));
        }

        let namespaces = field(&mut request);
        for name in namespaces.iter() {
            self.require(!name.contains('/') && self.scope.has_namespace(name), "namespace", name)?;
        }
        if namespaces.is_empty() {
            namespaces.clone_from(&self.scope.namespaces);
        }
        Ok(self.pass(&request).await)
    }

    /// Calls `method` at the site of this call, without a check.
    ///
    /// # Errors
    /// Those of the method.
    pub async fn read<Found: Message + Default>(&self, method: Method, request: impl Message) -> Result<Found, Error> {
        self.read_at(None, method, request).await
    }

    /// Like [`Self::read`], at `site` if there is one.
    ///
    /// # Errors
    /// Those of the method.
    pub async fn read_at<Found: Message + Default>(
        &self,
        site: Option<&str>,
        method: Method,
        request: impl Message,
    ) -> Result<Found, Error> {
        let mut head = self.head.clone();
        if let Some(site) = site {
            let invalid = |source| Error::new(ErrorKind::InvalidInput, "name another site").with_source(source);
            head.headers.insert(SITE_HEADER, HeaderValue::from_str(site).map_err(invalid)?);
        }
        head.uri = Uri::from_static(method.path());
        head.extensions.insert(method);

        let response = self.send(head, &request.encode_to_vec()).await;
        decode(reply(response).await?)
    }

    fn send(&self, mut head: Parts, message: &[u8]) -> BoxFuture<'static, Response<Body>> {
        head.headers.remove("content-length");
        let request = Request::from_parts(head, Body::new(body(message)));
        self.unchecked.clone().oneshot(request).map(|Ok(response)| response).boxed()
    }

    /// Refuses the object of this `kind` and `name` unless it `is_included` in the scope.
    ///
    /// # Errors
    /// `PermissionDenied`, with the scope.
    pub fn require(&self, is_included: bool, kind: &str, name: &str) -> Result<(), Error> {
        if is_included { Ok(()) } else { Err(self.scope.refusal(format_args!("{kind} `{name}`"))) }
    }

    /// Requires the namespace of `workflow`, which may also be only a namespace.
    ///
    /// # Errors
    /// As [`Self::require`].
    pub fn require_namespace(&self, workflow: &str) -> Result<(), Error> {
        self.require(self.scope.has_namespace(workflow), "namespace", workflow.split('/').next().unwrap_or_default())
    }

    /// Requires `namespace` for data that belongs to no queue, such as its state and its variables.
    ///
    /// # Errors
    /// As [`Self::require`].
    pub fn require_whole_namespace(&self, namespace: &str) -> Result<(), Error> {
        self.require(!self.has_only_queues(), "namespace", "*")?;
        self.require_namespace(namespace)
    }

    /// Requires the queue `name`.
    ///
    /// # Errors
    /// As [`Self::require`].
    pub fn require_queue(&self, name: &str) -> Result<(), Error> {
        self.require(self.scope.has_queue(name), "queue", name)
    }

    /// Requires the site `name`.
    ///
    /// # Errors
    /// As [`Self::require`].
    pub fn require_site(&self, name: &str) -> Result<(), Error> {
        self.require(self.scope.has_site(name), "site", name)
    }

    fn has_only_queues(&self) -> bool {
        self.scope.namespaces.is_empty() && !self.scope.queues.is_empty()
    }
}

/// The message in the `response` of a handler, with its note for the audit log.
///
/// # Errors
/// The error of the handler.
pub async fn decoded<Found: Message + Default>(response: Response<Body>) -> Result<tonic::Response<Found>, Error> {
    let extensions = response.extensions().clone();
    let mut found = tonic::Response::new(decode(reply(response).await?)?);
    *found.extensions_mut() = extensions;
    Ok(found)
}

/// The reverse of [`decoded`].
pub fn encoded(found: tonic::Response<impl Message>) -> Response<Body> {
    let (_, message, extensions) = found.into_parts();
    let mut response = good(&message.encode_to_vec());
    *response.extensions_mut() = extensions;
    response
}

/// A response with a `message` that the check has made itself.
pub fn own_response(message: impl Message) -> Response<Body> {
    encoded(tonic::Response::new(message))
}

/// `response` after `edit` has removed or corrected parts of its message.
///
/// # Errors
/// The error of the handler.
pub async fn edited<Found: Message + Default>(response: Response<Body>, edit: impl FnOnce(&mut Found)) -> Answer {
    let mut found = decoded(response).await?;
    edit(found.get_mut());
    Ok(encoded(found))
}

/// `name`, or `default` if it is empty.
pub fn or_default<'a>(name: &'a str, default: &'a str) -> &'a str {
    if name.is_empty() { default } else { name }
}
