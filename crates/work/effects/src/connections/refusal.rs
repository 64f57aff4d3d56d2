//! Tells the source of a connection when the server begins or ceases to refuse its secret.
//!
//! A call keeps its outcome if that fails, and the next one reports again.

use std::time::Duration;

use fleet_core::{Clock, site_clock};
use fleet_effect_api::EffectContext;
use fleet_workflow::connector::Body;
use fleet_workflow::machine::effect::{HttpFiles, HttpOutput, HttpRequest, Redacted};
use fleet_workflow::machine::event::ErrorObject;

use super::{Auth, Opened};
use crate::effects::while_allowed;
use crate::http::{HttpClient, Room};
use crate::result_size;

const UNAUTHORIZED: u16 = 401;
/// How long the test of a secret may delay the error of a call.
const TESTED_WITHIN: Duration = Duration::from_secs(10);

impl Opened<'_> {
    /// Reports a call that has succeeded, or that has ended with an `error` about the whole connection.
    pub(crate) async fn report(&self, error: Option<&ErrorObject>) {
        if self.is_change(error)
            && let Err(error) = self.source.report(self.job, &self.connection, error.is_some()).await
        {
            tracing::warn!(connection = self.connection.name.as_str(), %error, "cannot store the state of a connection");
        }
    }

    /// Reports the `error` of a path that the task has chosen, if the path in the setting `test` confirms it.
    /// A workflow may expect a refusal from one path, which must not raise the alert.
    pub(crate) async fn report_if_confirmed(&self, error: &ErrorObject, http: &HttpClient, context: &EffectContext) {
        let Some(path) = self.connection.settings.get("test").filter(|_| self.is_change(Some(error))) else { return };

        // The error must reach the workflow before the timeout of its task does.
        let time_left = context.deadline.map(|deadline| deadline.saturating_since(site_clock().now()));
        let time_limit = time_left.map_or(TESTED_WITHIN, |left| TESTED_WITHIN.min(left / 2));
        let test = tokio::time::timeout(time_limit, Box::pin(self.test(path, http, context)));
        if let Ok(Ok(Err(error))) = while_allowed(context.clone(), context.deadline, test).await {
            self.report(Some(&error)).await;
        }
    }

    fn is_change(&self, error: Option<&ErrorObject>) -> bool {
        let auth = self.connection.settings.auth();
        let was_refused = self.connection.is_refused;
        let differs = error.map_or(was_refused, |error| error.status == UNAUTHORIZED && !was_refused);
        differs && auth != Auth::None && !auth.has_tokens()
    }

    async fn test(&self, path: &str, http: &HttpClient, context: &EffectContext) -> Result<(), ErrorObject> {
        let mut request = HttpRequest {
            method: "GET".to_owned(),
            uri: path.to_owned().into(),
            headers: Redacted::default(),
            query: Redacted::default(),
            body: Redacted::default(),
            output: HttpOutput::Response,
            redirect: false,
            authentication: None,
            files: HttpFiles::default(),
        };
        self.connection.authorize(&mut request)?;

        // With the key of the step, a service might repeat its response.
        let key = format!("{}-test", context.idempotency_key());
        let credential = self.connection.mask();
        let room = Room { bytes_max: result_size::bytes_max(context.interpreter), memory: None };
        let received = http.send_for_connector(&key, &request, &Body::Empty, room, self.mask, &credential).await?;
        received.reply.status_error.map_or(Ok(()), Err)
    }
}
