//! `call: SERVER.TOOL`: the tool servers that a robot keeps running for its jobs.
//!
//! A job has at most one session for each server, and its calls take turns. A session ends when its job leaves the robot,
//! with the lease, at its time limits, and when a call is interrupted, because the tool might otherwise act later.
//!
//! Invariant: a call that continues a session never runs in another one.

mod connection;
mod installed;
mod result;
mod session;

use std::collections::BTreeMap;
use std::sync::Arc;

use fleet_core::{JobId, Timestamp};
use fleet_effect_api::{EffectContext, EffectReport};
use fleet_workflow::machine::effect::tool::ToolRequest;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use parking_lot::Mutex;

use self::connection::Connector;
pub use self::installed::InstalledTools;
pub(crate) use self::installed::ServerNeeds;
use self::session::{Call, Session};
use crate::effects::{Options, while_allowed};
use crate::http::HttpClient;
use crate::process::Guards;
use crate::secrets::Mask;

/// Largest message of a server, bytes: its files in Base64, and its result as text and as JSON.
pub(crate) const MESSAGE_BYTES_MAX: usize = fleet_tool_api::FILE_BYTES_MAX / 2 * 3;

/// The session of one job and server. A call holds the lock while it runs.
type Slot = Arc<tokio::sync::Mutex<Option<Session>>>;

/// The sessions of all jobs.
#[derive(Debug)]
pub(crate) struct Tools {
    connector: Arc<Connector>,
    slots: Mutex<BTreeMap<(JobId, String), Slot>>,
}

impl Tools {
    /// No sessions yet.
    pub(crate) fn new(options: &Options, http: HttpClient, guards: Guards) -> Self {
        Self { connector: Arc::new(Connector { options: options.clone(), http, guards }), slots: Mutex::default() }
    }

    /// Runs `request` until `deadline`. `mask` removes secrets from this and all later results of the session.
    pub(crate) async fn call(
        &self,
        context: EffectContext,
        deadline: Timestamp,
        request: &ToolRequest,
        mask: &Mask,
    ) -> EffectReport {
        let slot = Arc::clone(self.slots().entry((context.job, request.server.clone())).or_default());
        let mut session = match while_allowed(context.clone(), Some(deadline), slot.lock()).await {
            Ok(session) => session,
            Err(stop) => return stop.report(),
        };
        let context = EffectContext { deadline: Some(deadline), ..context };
        let call = || Call { context: context.clone(), request: request.clone(), mask: mask.clone() };
        let mut why = "the job was paused, retried or moved to another robot after the last call".to_owned();
        if let Some(open) = session.as_mut().filter(|open| request.session.as_ref().is_none_or(|id| *id == open.id)) {
            match open.call(call()).await {
                Ok(report) => return report,
                Err(ended) => why = ended,
            }
        }
        if request.session.is_some() {
            let detail = format!("`{}.{}` did not run, because {why}", request.server, request.tool);
            return EffectReport::of(Outcome::Err(lost(&detail)));
        }
        let open = session.insert(Session::start(Arc::clone(&self.connector), &context, request));
        open.call(call()).await.unwrap_or_else(|why| EffectReport::of(Outcome::Err(lost(&why))))
    }

    /// Ends the sessions of `job`, or all, and waits until their processes have exited.
    pub(crate) async fn end(&self, job: Option<JobId>) {
        let mut ending = Vec::new();
        self.slots().retain(|(owner, _), slot| {
            let stays = job.is_some_and(|job| job != *owner);
            ending.extend((!stays).then(|| Arc::clone(slot)));
            stays
        });
        let end = |slot: Slot| async move {
            if let Some(session) = slot.lock().await.take() {
                session.end().await;
            }
        };
        futures_util::future::join_all(ending.into_iter().map(end)).await;
    }

    fn slots(&self) -> parking_lot::MutexGuard<'_, BTreeMap<(JobId, String), Slot>> {
        self.slots.lock()
    }
}

fn lost(detail: &str) -> ErrorObject {
    let detail = format!("{detail}; to start a new session, put its tasks into a `try` that retries `lost` errors");
    ErrorObject::standard("lost", 500, "tool session lost", detail)
}
