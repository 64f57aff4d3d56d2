//! Webhooks for senders on the internet, which have TLS and the secret of the webhook, but no API key.

use std::process::Command;

use serde_json::{Value, json};

use super::encrypted::certify;
use super::needs::{folder_with, require};
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::node::binary;
use crate::harness::tool::{Operator, Output, admin, text, words};
use crate::harness::wait::until;

const ECHO: &str = r#"{"document": {"dsl": "1.0.3", "namespace": "hooks", "name": "echo", "version": "1.0.0"},
    "do": [{"echo": {"set": "${ .[0].data }"}}]}"#;

/// A fleet that requires credentials, with TLS on its HTTP ports.
struct Site {
    cluster: Cluster,
    admin: Operator,
}

impl Site {
    async fn start(name: &str, nodes: usize) -> Self {
        require("curl");
        let mut cluster = Cluster::new_secured(name, 4);
        certify(&cluster);
        let [certificate, key] = ["server.pem", "server.key"].map(|name| cluster.root().join(name));
        let config = cluster
            .write_config(&json!({ "node": { "http-tls": { "certificate": certificate, "key": key } } }).to_string());
        for _ in 0..nodes {
            cluster.add_node(&["--config", &config]).await;
        }
        let admin = admin(&cluster, 0);
        admin.until_accepted(&words("trigger create first --webhook --auth none --public")).await;
        assert_eq!(admin.run_with(&words("workflow deploy -"), ECHO.as_bytes()).await.code, Some(0));
        Self { cluster, admin }
    }

    /// Status, content type and body of the response of the last node to `curl ARGUMENTS https://…/hooks/TARGET`.
    fn call(&self, target: &str, arguments: &[&str]) -> (u16, String, String) {
        let port = self.cluster.nodes.last().expect("a node").http_port;
        let mut curl = Command::new("curl");
        curl.args(["-sS", "-w", "\n%{http_code} %{content_type}", "--cacert", "server.pem"]).args(arguments);
        let run =
            curl.arg(format!("https://localhost:{port}/hooks/{target}")).current_dir(self.cluster.root()).output();
        let run = Output::from(run.expect("curl can be started"));
        let (body, end) = run.stdout.rsplit_once('\n').unwrap_or_else(|| panic!("{run:?}"));
        let (status, content_type) = end.split_once(' ').expect("curl writes both");
        (status.parse().expect("a status"), content_type.to_owned(), body.to_owned())
    }

    /// The JSON of a response with status 200.
    fn output(&self, target: &str, arguments: &[&str]) -> Value {
        let (status, _, body) = self.call(target, arguments);
        assert_eq!(status, 200, "{arguments:?}: {body}");
        serde_json::from_str(&body).expect("it is JSON")
    }

    /// The deliveries of the webhook `name`, once there are `count`.
    async fn deliveries(&self, name: &str, count: usize) -> Vec<Value> {
        until(&format!("{count} deliveries"), START_BOUND, || async {
            let trigger = self.admin.json(&["trigger", "get", name]).await;
            trigger["deliveries"].as_array().filter(|all| all.len() == count).cloned().ok_or(trigger.to_string())
        })
        .await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs curl"]
async fn only_a_public_webhook_needs_no_key() {
    let site = Site::start("op-hook-public", 2).await;
    let create = words("trigger create in --webhook --auth header --secret s3cret --workflow hooks/echo");
    site.admin.must(&create).await;
    let (right, wrong) = (["-H", "X-API-Key: s3cret", "-d", "{}"], ["-H", "X-API-Key: other", "-d", "{}"]);
    // The other node has the change when it accepts a later one.
    let applied = async |name: &str| {
        site.admin.must(&["trigger", "create", name, "--webhook", "--auth", "none", "--public"]).await;
        until("the other node", START_BOUND, || async {
            (site.call(name, &right).0 == 202).then_some(()).ok_or(String::new())
        })
        .await;
    };
    applied("a").await;
    let (status, _, refusal) = site.call("in", &right);
    assert!(status == 401 && refusal.contains("--public"), "{status} {refusal}");
    assert_eq!(site.call("no", &right).2.replace("/no", "/in"), refusal, "a stranger cannot find out the names");
    let key = site.admin.create_key("sender", &["--role", "operator"]).await;
    assert_eq!(site.call("in", &[&right[..], &["-H", &format!("Authorization: Bearer {key}")]].concat()).0, 202);

    site.admin.must(&words("trigger set in --public")).await;
    applied("b").await;
    assert_eq!(site.call("in", &wrong).0, 401);
    let (status, _, accepted) = site.call("in", &right);
    assert_eq!(status, 202, "{accepted}");
    let deliveries = site.deliveries("in", 4).await;
    let results: Vec<String> =
        deliveries.iter().map(|one| format!("{} {}", text(&one["result"]), one["status"])).collect();
    assert_eq!(results, ["accepted null", "refused 401", "accepted null", "refused 401"]);
    assert!(accepted.contains(&text(&deliveries[0]["jobId"])) && text(&deliveries[3]["reason"]).contains("not public"));
    let shown = site.admin.must(&words("trigger get in")).await;
    assert!(shown.contains("`x-api-key` is wrong") && shown.contains("curl -H"), "{shown}");

    site.admin.must(&words("trigger disable in")).await;
    applied("c").await;
    assert_eq!(site.call("in", &right).2, refusal);
    site.admin.must(&words("trigger delete in --yes")).await;
    site.admin.must(&create).await;
    site.deliveries("in", 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs curl"]
async fn bodies_of_curl_are_decoded_and_workflows_respond() {
    let site = Site::start("op-hook-bodies", 1).await;
    let create = async |flags: &str| {
        site.admin.must(&words(&format!("trigger create {flags} --webhook --auth none --public"))).await
    };
    create("echo --wait --workflow hooks/echo --method POST,HEAD,OPTIONS --keep-header Shop").await;
    std::fs::write(site.cluster.root().join("scan.jpg"), b"\xff\xd8\r\n").expect("it is written");
    let form = site.output("echo", &["-F", "order=7", "-F", "city=Köln", "-F", "scan=@scan.jpg", "-H", "Shop: north"]);
    let scan = json!({ "filename": "scan.jpg", "contentType": "image/jpeg", "bytes": 4, "base64": "/9gNCg==" });
    assert_eq!(
        (&form["body"], &form["headers"]["shop"]),
        (&json!({ "order": "7", "city": "Köln", "scan": scan }), &json!("north"))
    );
    let packed = Command::new("sh")
        .args(["-c", "printf city=K%%F6ln | gzip > form.gz"])
        .current_dir(site.cluster.root())
        .status();
    assert!(packed.expect("sh can be started").success());
    let latin = "Content-Type: application/x-www-form-urlencoded; charset=ISO-8859-1";
    let form = site.output("echo", &["-H", latin, "-H", "Content-Encoding: gzip", "--data-binary", "@form.gz"]);
    assert_eq!(form["body"], json!({ "city": "Köln" }));
    assert_eq!([site.call("echo", &["-I"]).0, site.call("echo", &["-X", "OPTIONS"]).0], [200, 200]);
    assert_eq!(site.admin.json(&words("trigger get echo")).await["fired"], 2, "a test of the address starts no job");

    create("hello --wait --input body --method GET,POST --workflow docs/examples/hello.yaml").await;
    let greeting = json!({ "greeting": "Hello, Ada!" });
    assert_eq!(
        [site.output("hello", &["-d", r#"{"name": "Ada"}"#]), site.output("hello?name=Ada", &[])],
        [greeting.clone(), greeting]
    );

    create("graph --custom-response --workflow docs/examples/trigger-response.yaml").await;
    let plain = "text/plain; charset=utf-8".to_owned();
    assert_eq!(site.call("graph?validationToken=a%20b", &["-X", "POST"]), (200, plain, "a b".to_owned()));
    assert_eq!(site.call("graph", &["-d", "{}"]), (202, String::new(), String::new()));
    create("odd --custom-response --workflow hooks/echo").await;
    let (status, _, body) = site.call("odd", &["-d", "{}"]);
    assert!(status == 500 && body.contains("its output is no response"), "{status} {body}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs curl and openssl"]
async fn printed_command_calls_the_webhook_of_each_sender() {
    let site = Site::start("op-hook-curl", 1).await;
    for sender in words("github gitlab bitbucket stripe slack shopify twilio standard") {
        let secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
        let created =
            site.admin.run(&["trigger", "create", sender, "--webhook", "--sender", sender, "--secret", secret]).await;
        let command =
            created.stderr.lines().find(|line| line.contains("curl ")).unwrap_or_else(|| panic!("{created:?}"));
        for (secret, status) in [(secret, "202"), ("whsec_YWJj", "401")] {
            let script = format!("{command} -o /dev/null -w '%{{http_code}}'");
            let run = Output::from(
                Command::new("sh").args(["-c", &script]).env("SECRET", secret).output().expect("sh starts"),
            );
            assert_eq!(run.stdout, status, "{command}: {run:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs python3, node and the libraries of the senders"]
async fn libraries_of_the_senders_sign_accepted_requests() {
    let site = Site::start("op-hook-senders", 1).await;
    let (node, mut script) = (&site.cluster.nodes[0], Command::new("python3"));
    script.env("PYTHONPATH", folder_with("the Python libraries of the senders", "FLEET_SENDERS_PYTHON_DIR"));
    script.current_dir(folder_with("the JavaScript libraries of the senders", "FLEET_SENDERS_NODE_DIR"));
    script.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/operator/senders.py")).arg(node.http_port.to_string());
    script.arg(site.cluster.root().join("server.pem")).arg(binary("fleetctl"));
    script.args(["--endpoint", &node.endpoint(), "--credential"]).arg(site.cluster.credential_file());
    let run = Output::from(script.output().expect("python3 can be started"));
    assert_eq!((run.code, run.stdout.lines().count()), (Some(0), 8), "{}{}", run.stdout, run.stderr);
}
