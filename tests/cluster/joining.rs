//! Joining: five nodes with five voters, and a fleet that admits only nodes with a valid token.

use std::time::Duration;

use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;

use crate::harness::cluster::Cluster;
use crate::harness::history::{History, SubmitResult};
use crate::harness::jobs::JOB_BOUND;
use crate::harness::judge::finish_and_judge;
use crate::harness::recorder::Recorder;
use crate::harness::wait;

/// Time limit for a refused joiner to exit.
const REFUSAL_BOUND: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: many nodes"]
async fn five_voters_accept_jobs_after_two_deaths() {
    let mut cluster = Cluster::start("five", 5, 2).await;
    let recorder = Recorder::start().await;
    let mut history = History::default();
    for index in 0..5 {
        let prefix = format!("n{index}-");
        let client = cluster.client_of(&[index]);
        let (_, result) = history.submit_calls(&client, &recorder, &prefix, 2, 20).await;
        assert_eq!(result, SubmitResult::Accepted, "submit to node {index}");
    }
    finish_and_judge(&cluster, &history, &recorder, JOB_BOUND).await;
    for index in 0..5 {
        let nodes = cluster.client_of(&[index]).list_nodes(v1::ListNodesRequest {}).await.expect("it responds").nodes;
        let voters = nodes.iter().filter(|node| node.state == "alive" && node.voter).count();
        assert_eq!((nodes.len(), voters), (5, 5), "node {index} sees {nodes:?}");
        assert_eq!(nodes.iter().filter(|node| node.leader).count(), 1, "node {index} sees one leader");
    }
    let leader = cluster.leader(&[0, 1, 2, 3, 4]).await;
    for index in [leader, (leader + 1) % 5] {
        history.record_disturbance(&cluster.nodes[index].name);
        cluster.nodes[index].kill();
    }
    let (_, result) = history.submit_calls(&cluster.client(), &recorder, "after", 2, 20).await;
    assert_eq!(result, SubmitResult::Accepted, "three of five voters are a majority");
    finish_and_judge(&cluster, &history, &recorder, JOB_BOUND).await;
}

/// A fleet that requires tokens, and a machine that tries to join it.
struct JoinTest {
    cluster: Cluster,
    joiner: usize,
    operator: FleetConnection,
}

impl JoinTest {
    async fn build() -> Self {
        let mut cluster = Cluster::start_secured("join", 1, 2).await;
        let joiner = cluster.prepare_node(None);
        let operator = cluster.client_of(&[0]);
        Self { cluster, joiner, operator }
    }

    async fn create(&self, ttl_ms: Option<u64>, uses: u32) -> v1::CreateTokenResponse {
        let request = v1::CreateTokenRequest { ttl_ms, uses, ..v1::CreateTokenRequest::default() };
        self.operator.create_token(request).await.expect("an operator may make tokens")
    }

    async fn members(&self) -> Vec<v1::Node> {
        self.operator.list_nodes(v1::ListNodesRequest {}).await.expect("it responds").nodes
    }

    async fn tokens(&self) -> Vec<v1::Token> {
        self.operator.list_tokens(v1::ListTokensRequest {}).await.expect("it responds").tokens
    }

    /// Tries to join with `token`. This must fail with exit code `code`, `reason` and `next_step`, and change nothing.
    async fn refuses(&mut self, token: Option<&str>, code: i32, reason: &str, next_step: &str) {
        let before = (self.members().await, self.tokens().await);
        let node = &mut self.cluster.nodes[self.joiner];
        node.token = token.map(str::to_owned);
        self.cluster.start_node(self.joiner);
        let node = &mut self.cluster.nodes[self.joiner];
        let ended = node.exit_code(REFUSAL_BOUND).await;
        let log = node.log();
        assert_eq!(ended, Some(code), "{reason}: {log}");
        assert!(log.contains(reason), "`{reason}` is missing in {log}");
        assert!(log.contains(next_step), "{reason}: the next step `{next_step}` is missing in {log}");
        assert!(!log.contains("panicked"), "{log}");
        assert_eq!((self.members().await, self.tokens().await), before, "{reason}: the fleet is unchanged");
    }
}

/// `token` with one character in its middle replaced.
fn mistyped(token: &str) -> String {
    let middle = token.len() / 2;
    let other = if token.as_bytes()[middle] == b'A' { "B" } else { "A" };
    format!("{}{other}{}", &token[..middle], &token[middle + 1..])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_valid_token_admits_a_node() {
    let mut test = JoinTest::build().await;
    let make_another = "fleetctl token create";
    test.refuses(None, 5, "a join token is required by", make_another).await;

    for (token, reason) in [
        ("", "it is empty"),
        ("open sesame", "does not begin with `fleet1.`"),
        ("fleet1.AAAA", "cut off"),
        ("fleet1.A*AA", "not of its alphabet"),
    ] {
        test.refuses(Some(token), 2, reason, make_another).await;
    }
    let good = test.create(None, 1).await;
    test.refuses(Some(&mistyped(&good.token)), 2, "mistyped", make_another).await;

    let foreign = Cluster::start_secured("other-join", 1, 2).await;
    let foreign = foreign.token(1).await;
    test.refuses(Some(&foreign), 5, "another fleet", make_another).await;

    let short = test.create(Some(1), 1).await;
    wait::until("the token to expire", JOB_BOUND, || async {
        let tokens = test.tokens().await;
        let is_listed = tokens.iter().any(|token| token.token_id == short.token_id);
        if is_listed { Err(format!("{tokens:?}")) } else { Ok(()) }
    })
    .await;
    test.refuses(Some(&short.token), 5, "has expired", make_another).await;

    let revoked = test.create(None, 1).await;
    let request = v1::RevokeTokenRequest { token_id: revoked.token_id.clone() };
    test.operator.revoke_token(request).await.expect("an operator may revoke tokens");
    test.refuses(Some(&revoked.token), 5, "was revoked", make_another).await;

    let used = test.create(None, 1).await;
    let second = test.cluster.prepare_node(Some(used.token.clone()));
    test.cluster.start_node(second);
    test.cluster.wait_until_serving(second).await;
    // A node serves before it has its copy, which then changes its entry in the list.
    wait::until("the second node to have its copy", JOB_BOUND, || async {
        match test.members().await.as_slice() {
            [_, second] if !second.without_copy => Ok(()),
            members => Err(format!("{members:?}")),
        }
    })
    .await;
    test.refuses(Some(&used.token), 5, "is used up", make_another).await;

    let name = std::mem::replace(&mut test.cluster.nodes[test.joiner].name, "node-1".to_owned());
    test.refuses(Some(&good.token), 1, "a live node has this name", "--name").await;

    let joiner = test.joiner;
    test.cluster.nodes[joiner].name = name;
    test.cluster.nodes[joiner].token = Some(good.token);
    test.cluster.start_node(joiner);
    test.cluster.wait_until_serving(joiner).await;
    test.cluster.wait_for_voters(3).await;
    assert_eq!(test.members().await.len(), 3, "the refused directory joins with a valid token");
}
