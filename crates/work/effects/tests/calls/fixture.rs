//! Shared parts of the tests: effects that may call local servers, and a small web server with a log.

use std::sync::{Arc, Mutex};

use axum::Router;
use fleet_core::JobId;
use fleet_effects::{EffectContext, EffectReport, Effects, Lease, Options, SecretVariables};
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::Value;
use tokio::sync::watch;

pub(crate) fn context() -> EffectContext {
    EffectContext {
        job: JobId::from_bytes([9; 16]),
        node_name: "n".into(),
        interpreter: 5,
        path: EffectPath("do/0/call".to_owned()),
        earlier_runs: 0,
        inherited: None,
        grace: fleet_effects::Grace::NEVER,
        cancelled: watch::channel(false).1,
        deadline: None,
        lease: Lease::unlimited(),
        workplace: None,
    }
}

/// The key of every effect in these tests.
pub(crate) fn key() -> String {
    context().key()
}

pub(crate) fn options(allowed_hosts: &[&str]) -> Options {
    let allowed_hosts = allowed_hosts.iter().map(|host| (*host).to_owned()).collect();
    let mut allowed: std::collections::BTreeSet<String> = Effect::CAPABILITIES.map(str::to_owned).into();
    allowed.insert("secret:key".to_owned());
    let secrets = SecretVariables::among([("FLEET_SECRET_KEY".into(), "hunter2".into())]);
    Options { allowed, allowed_hosts, secrets: vec![Arc::new(secrets)], ..Options::default() }
}

pub(crate) async fn run(options: Options, effect: &Effect) -> EffectReport {
    Effects::new(options).expect("a client").run(context(), effect).await
}

pub(crate) async fn ok(effect: &Effect) -> Value {
    match run(options(&["127.0.0.1", "localhost"]), effect).await.outcome {
        Ok(Outcome::Ok(value)) => value,
        other => panic!("{other:?}"),
    }
}

pub(crate) async fn error(effect: &Effect) -> ErrorObject {
    match run(options(&["127.0.0.1", "localhost"]), effect).await.outcome {
        Ok(Outcome::Err(error)) => error,
        other => panic!("{other:?}"),
    }
}

/// The requests to a server, in order.
pub(crate) type Log = Arc<Mutex<Vec<Value>>>;

/// Serves `router` and returns its address, `http://127.0.0.1:PORT`.
pub(crate) async fn serve(router: Router) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address");
    tokio::spawn(async move { axum::serve(listener, router).await });
    format!("http://{address}")
}
