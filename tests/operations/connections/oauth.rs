//! Sign-ins at a real provider whose refresh tokens work only once.

use std::process::Stdio;

use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};

use super::{called, kill_and_restart, start, store, workflow};
use crate::connectors::without_route;
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::{output_of, submit, until_state};
use crate::harness::tool::{Operator, send, words};
use crate::harness::wait::until;
use crate::operator::needs::folder_with;

pub(crate) const CLIENT_SECRET: &str = "a+b c&=d";

pub(crate) struct Provider {
    port: u16,
    _process: Child,
}

impl Provider {
    pub(crate) async fn start() -> Self {
        let mut node = Command::new("node");
        node.args(["--input-type=module", "-e", include_str!("provider.mjs")]);
        node.current_dir(folder_with("oidc-provider", "FLEET_OIDC_PROVIDER_DIR"));
        let mut process = node.stdout(Stdio::piped()).kill_on_drop(true).spawn().expect("it starts");
        let line = BufReader::new(process.stdout.as_mut().expect("it is piped")).lines().next_line().await;
        Self { port: line.expect("text").expect("a line").parse().expect("a port"), _process: process }
    }

    pub(crate) async fn ask(&self, action: &str, body: &str) -> Value {
        let (status, response) = send(self.port, "POST", &format!("/test/{action}"), &[], body).await;
        assert_eq!(status, 200, "{response}");
        response
    }

    /// The `settings`, in which `@` stands for the provider, and those for its API.
    fn with_api(&self, settings: &str) -> String {
        format!("url=@/api test=/me {settings}").replace('@', &format!("http://127.0.0.1:{}", self.port))
    }

    /// The settings for a person's sign-in, separated by spaces.
    pub(crate) fn settings(&self) -> String {
        self.with_api("auth=oauth clientId=fleet scopes=openid authorizeUrl=@/auth tokenUrl=@/token")
    }

    async fn sign_in(&self, operator: &Operator) {
        let mut command = Command::from(operator.command(&words("connection sign-in shop/crm --no-browser")));
        let mut process =
            command.stdout(Stdio::null()).stderr(Stdio::piped()).kill_on_drop(true).spawn().expect("it starts");
        let mut lines = BufReader::new(process.stderr.take().expect("it is piped")).lines();
        let mut said = Vec::new();
        while let Some(line) =
            tokio::time::timeout(START_BOUND, lines.next_line()).await.expect("it ends").expect("text")
        {
            if line.starts_with("http://") {
                self.ask("visit", &line).await;
            }
            said.push(line);
        }
        assert!(process.wait().await.expect("it ends").success(), "{said:?}");
    }
}

async fn create(operator: &Operator, settings: &str, secret: &str) {
    let line = format!("connection create shop/crm --replace --type http --set {}", settings.replace(' ', " --set "));
    store(operator, &line, secret).await;
}

fn who() -> Value {
    json!({ "connection": "crm", "method": "get", "endpoint": "/me" })
}

async fn submit_many(cluster: &Cluster, count: usize) -> Vec<String> {
    let client = cluster.client();
    let file = workflow(&json!([{ "who": { "call": "http", "with": who() } }]));
    join_all((0..count).map(|_| submit(&client, file.clone()))).await
}

async fn run_fifty(cluster: &Cluster) {
    let client = cluster.client();
    for job in submit_many(cluster, 50).await {
        assert_eq!(output_of(&client, job).await, "ada");
    }
}

async fn until_alert(operator: &Operator, is_firing: bool) {
    until("the alert to change", START_BOUND, || async {
        let alerts = operator.try_run(&words("alert list")).await?;
        if alerts.contains("ConnectionRefused") == is_firing { Ok(()) } else { Err(alerts) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: kills two leaders; needs root, node and oidc-provider"]
async fn parallel_jobs_keep_the_sign_in_or_raise_the_alert() {
    without_route("parallel_jobs_keep_the_sign_in_or_raise_the_alert", Box::pin(refresh_under_dying_leaders())).await;
}

async fn refresh_under_dying_leaders() {
    let provider = Provider::start().await;
    let (mut cluster, operator) = start("connection-oauth", 3).await;
    operator.until_accepted(&words("site patience 3")).await;
    create(&operator, &provider.settings(), CLIENT_SECRET).await;
    provider.sign_in(&operator).await;

    provider.ask("expire", "").await;
    run_fifty(&cluster).await;
    assert_eq!(provider.ask("counts", "").await, json!({ "refreshes": 1, "refusals": 0, "calls": 50, "withheld": 0 }));

    // The next leader has the rotated token.
    let leader = cluster.leader(&[0, 1, 2]).await;
    cluster.nodes[leader].kill();
    run_fifty(&cluster).await;
    assert_eq!(provider.ask("counts", "").await, json!({ "refreshes": 2, "refusals": 0, "calls": 100, "withheld": 0 }));
    cluster.start_node(leader);
    cluster.wait_until_serving(leader).await;

    // This leader dies after the provider has rotated the token.
    let leader = cluster.leader(&[0, 1, 2]).await;
    provider.ask("expire", "").await;
    provider.ask("withhold", "").await;
    let jobs = submit_many(&cluster, 3).await;
    until("the refresh", START_BOUND, || async {
        let counts = provider.ask("counts", "").await;
        if counts["withheld"] == 1 { Ok(()) } else { Err(counts.to_string()) }
    })
    .await;
    cluster.nodes[leader].kill();
    for job in jobs {
        let error = String::from_utf8(until_state(&cluster.client(), job, "failed").await.error).expect("text");
        assert!(error.contains("may have been lost") && error.contains("connection sign-in shop/crm"), "{error}");
    }
    until_alert(&operator, true).await;

    provider.sign_in(&operator).await;
    assert_eq!(called(&operator, "http", who()).await.expect("it completes"), "ada");
    until_alert(&operator, false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root, node and oidc-provider"]
async fn persons_applications_and_service_accounts_get_tokens() {
    without_route("persons_applications_and_service_accounts_get_tokens", Box::pin(sign_in_each_way())).await;
}

async fn sign_in_each_way() {
    let provider = Provider::start().await;
    let (mut cluster, operator) = start("connection-tokens", 1).await;
    create(&operator, &provider.settings(), CLIENT_SECRET).await;
    assert!(called(&operator, "http", who()).await.expect_err("it is refused").contains("nobody has signed in"));
    provider.sign_in(&operator).await;
    provider.ask("expire", "").await;
    operator.must(&words("connection test shop/crm")).await;

    kill_and_restart(&mut cluster).await;
    assert_eq!(called(&operator, "http", who()).await.expect("it completes"), "ada");
    assert_eq!(provider.ask("counts", "").await["refreshes"], 2, "the rotated token has survived the restart");

    let application = "auth=client-credentials clientId=basic clientAuth=basic tokenUrl=@/token";
    let key = provider.ask("key", "").await.to_string();
    let account = "auth=service-account scopes=sheets subject=ada tokenUrl=@/jwt";
    for (settings, secret) in [(application, CLIENT_SECRET), (account, &key)] {
        create(&operator, &provider.with_api(settings), secret).await;
        assert_eq!(called(&operator, "http", who()).await.expect("it completes"), "ada", "{settings}");
    }

    create(&operator, &provider.with_api(application), "an expired secret").await;
    assert!(called(&operator, "http", who()).await.expect_err("it is refused").contains("invalid_client"));
    assert_eq!(operator.json(&words("connection get shop/crm")).await["state"], "refused");
}
