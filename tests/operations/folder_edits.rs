//! Edits that arrive after `apply` has checked an object, and before it writes.

use std::convert::Infallible;
use std::future::poll_fn;
use std::task::{Context, Poll};

use fleet_core::Error;
use fleet_operations::workflows::folders::{Application, Plan};
use fleet_operations::{Calls, Transport};
use fleet_protocol::methods::Method;
use fleet_protocol::tls::{ALPN_CLIENT, ClientTls, Trust};
use futures_util::future::BoxFuture;
use serde_json::{Value, json};
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::{Request, Response};
use tonic::transport::Channel;

use super::state::ready_operator;
use crate::harness::cluster::Cluster;
use crate::harness::raw;
use crate::harness::tool::{Operator, words};

/// A connection that runs the command `edit` just before it passes on a call of `write`.
#[derive(Clone)]
struct Interleaved {
    channel: Channel,
    operator: Operator,
    write: Method,
    edit: &'static str,
}

impl Service<Request<Body>> for Interleaved {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let Self { mut channel, operator, write, edit } = self.clone();
        let is_write = request.uri().path() == write.path();
        Box::pin(async move {
            if is_write {
                operator.must(&words(edit)).await;
            }
            poll_fn(|context| channel.poll_ready(context)).await.expect("the channel is open");
            Ok(channel.call(request).await.expect("the node responds"))
        })
    }
}

/// A folder whose objects all differ from those of another `round`.
fn folder(round: u64) -> Value {
    let workflow = json!({
        "document": {"dsl": "1.0.3", "namespace": "shop", "name": "order", "version": format!("{round}.0.0")},
        "schedule": {"cron": "0 2 1 1 *"},
        "do": [{"a": {"set": {"a": 1}}}],
    });
    json!({
        "name": "shop",
        "workflows": {"order.json": workflow.to_string()},
        "variables": {"shop": {"limit": round}},
        "queues": {"orders": {"concurrency": round}},
        "triggers": {"inbox": {"directory": "/nowhere", "tags": ["nobody"], "cooldownMs": round}},
        "schedules": {"nightly": {"workflow": "shop/order", "cron": "0 2 1 1 *"}},
    })
}

async fn apply(calls: &Calls, folder: Value) -> Result<(), Error> {
    let folder = serde_json::from_value(folder).expect("it is a folder");
    let application = Application { folder, prune_all: true, ..Application::default() };
    let mut plan = Plan::prepare(calls, &application).await?;
    plan.execute().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn edit_just_before_the_write_is_reported() {
    let cluster = Cluster::start("folder-edits", 1, 4).await;
    let operator = ready_operator(&cluster).await;
    let channel = raw::channel(&ClientTls::new(Trust::Shown), ALPN_CLIENT, &cluster.nodes[0].endpoint()).await.unwrap();
    let undisturbed = Calls::through(cluster.client());
    apply(&undisturbed, folder(1)).await.unwrap();

    for (folder, write, edit) in [
        (folder(2), Method::StatePutVariable, "variable set shop limit 99"),
        (folder(3), Method::FleetPutQueue, "queue set orders --concurrency 99"),
        (folder(4), Method::FleetPutTrigger, "trigger set inbox --cooldown 9s"),
        (folder(5), Method::FleetPutSchedule, "schedule set nightly --cron @yearly"),
        (folder(6), Method::CatalogDeploy, "schedule set shop/order --cron @yearly"),
        (json!({"name": "shop"}), Method::FleetControlQueue, "queue set orders --concurrency 99"),
    ] {
        let connection = Interleaved { channel: channel.clone(), operator: operator.clone(), write, edit };
        let calls = Calls::new(Transport::new(connection), |_| Ok(()));

        let error = apply(&calls, folder.clone()).await.expect_err(edit);
        assert!(error.message.contains("another request set it at the same time"), "{edit}: {error}");
        apply(&undisturbed, folder).await.unwrap();
    }
}
