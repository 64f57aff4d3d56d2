//! Public forms, filled in with curl by a visitor who has no credential.

use std::process::Command;

use serde_json::{Value, json};

use super::encrypted::certify;
use super::needs::require;
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::{output_of, until_state};
use crate::harness::tool::{Operator, Output, admin, text, words};
use crate::harness::wait::until;

const CLAIM: &str = "
document: {dsl: 1.0.3, namespace: backoffice, name: intake, version: 1.0.0, title: Send a <claim>}
input:
  schema:
    document:
      required: [email, scan]
      properties:
        email: {type: string, format: email}
        amount: {type: integer, minimum: 1}
        scan: {type: string, format: file, contentMediaType: application/pdf}
        more: {type: array, items: {type: string, format: file}}
do:
  - change: {if: '${ .amount == 13 }', call: files.append, with: {path: '${ .scan }', content: x}}
  - check: {call: approval, with: {title: Accept?, show: [amount]}}
  - read: {call: files.read, with: {path: '${ .scan }'}}
";
const EMAIL: &str = "data/email=ada@example.test";
const SCAN: &str = "scan=@scan.pdf;filename=../März.pdf";

struct Site {
    cluster: Cluster,
    admin: Operator,
    config: String,
}

/// Larger than one part of a transfer between nodes.
fn scan() -> String {
    format!("%PDF-{}", "x".repeat(300_000))
}

impl Site {
    /// A fleet that requires credentials, with the form `claim`.
    async fn start(name: &str, nodes: usize, flags: &str) -> Self {
        require("curl");
        let mut cluster = Cluster::new_secured(name, 4);
        certify(&cluster);
        let tls = json!({ "certificate": cluster.root().join("server.pem"), "key": cluster.root().join("server.key") });
        let config = json!({ "node": { "http-tls": tls }, "robot": { "allow": { "tools": ["files"] } } });
        let config = cluster.write_config(&config.to_string());
        for _ in 0..nodes {
            cluster.add_node(&["--config", &config]).await;
        }
        cluster.wait_for_voters(nodes).await;

        let files = [
            ("scan.pdf", scan()),
            ("large.pdf", scan().repeat(30)),
            ("note.txt", "a note".into()),
            ("empty", String::new()),
        ];
        for (name, content) in files {
            std::fs::write(cluster.root().join(name), content).expect("the folder is writable");
        }
        let admin = admin(&cluster, 0);
        admin.until_accepted(&words("trigger create hook --webhook --auth none --public")).await;
        admin.run_with(&words("workflow deploy - -o json"), CLAIM.as_bytes()).await.json(0);
        admin.must(&words(&format!("trigger create claim --form --workflow backoffice/intake {flags}"))).await;
        Self { cluster, admin, config }
    }

    /// The status and page of the last node for these `fields`. No response may tell anything about the site.
    fn visit(&self, form: &str, from: &str, fields: &[&str]) -> (u16, String) {
        let node = self.cluster.nodes.last().expect("a node");
        let mut curl = Command::new("curl");
        curl.args(["-sS4", "-w", "\n%{http_code}", "--cacert", "server.pem", "--interface", from]);
        curl.args(fields.iter().flat_map(|field| ["-F", field]));
        curl.arg(format!("https://localhost:{}/forms/{form}", node.http_port)).current_dir(self.cluster.root());

        let run = Output::from(curl.output().expect("curl can be started"));
        let (page, status) = run.stdout.rsplit_once('\n').unwrap_or_else(|| panic!("{run:?}"));
        for word in ["backoffice", "intake", "fleetctl", "upload:", "<script", &node.name] {
            assert!(!page.contains(word), "{word}: {page}");
        }
        (status.parse().expect("a status"), page.to_owned())
    }

    fn send(&self, fields: &[&str]) -> (u16, String) {
        self.visit("claim", "127.0.0.1", fields)
    }

    async fn jobs(&self) -> Vec<String> {
        let list = self.admin.json(&words("job list")).await;
        list["jobs"].as_array().expect("a list").iter().map(|job| text(&job["jobId"])).collect()
    }

    /// Grants the approval of `job`, and checks what it has read.
    async fn finish(&self, job: &str) {
        until_state(&self.cluster.client(), job, "awaiting_approval").await;
        self.admin.must(&["approval", "grant", job]).await;
        assert!(output_of(&self.cluster.client(), job).await.to_string().contains(&scan()));
    }
}

/// The errors of a job with one task.
async fn errors_of(
    operator: &Operator,
    [namespace, name, version]: [&str; 3],
    task: Value,
    input: &Value,
) -> Option<String> {
    let document = json!({ "dsl": "1.0.3", "namespace": namespace, "name": name, "version": version });
    let file = json!({ "document": document, "do": [{ "step": task }] }).to_string();
    let run = operator.run_with(&["submit", "-", "--wait", "--input", &input.to_string()], file.as_bytes()).await;
    (run.code != Some(0)).then_some(run.stderr)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs curl"]
async fn submission_starts_one_job_with_its_files() {
    let mut site = Site::start("op-form-job", 1, "--per-hour 100").await;
    site.cluster.add_only_robot_without_copy(&["--config", &site.config]).await;
    assert!(site.send(&[]).1.contains("<h1>Send a &lt;claim&gt;</h1>"));

    let fields = ["visit=1", EMAIL, "data/amount=7", "data/other=1", SCAN, "more=@note.txt"];
    std::thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| assert_eq!(site.send(&fields).0, 303));
        }
    });
    assert_eq!(site.send(&fields).0, 303);
    let [job] = site.jobs().await.try_into().expect("one job");
    site.finish(&job).await;

    let input = site.admin.json(&["job", "get", &job]).await["input"].take();
    assert_eq!(
        input,
        json!({ "email": "ada@example.test", "amount": 7, "scan": input["scan"], "more": [input["more"][0]] })
    );
    let folder = site.cluster.root().join("downloads");
    site.admin.must(&["job", "files", &job, "--all", "--to", folder.to_str().unwrap()]).await;
    assert!(std::fs::read_to_string(folder.join("März.pdf")).unwrap() == scan());
    assert_eq!(site.admin.json(&words("trigger get claim")).await["lastResult"], "completed");

    assert_eq!(site.send(&["visit=1", EMAIL, "data/amount=13", SCAN]).0, 303);
    let second = site.jobs().await.into_iter().find(|other| *other != job).expect("other values start another job");
    until_state(&site.cluster.client(), &second, "failed").await;
    let changed = site.admin.json(&["job", "get", &second]).await["error"].to_string();
    assert!(changed.contains("cannot be changed"), "{changed}");

    only_test_runs_of_readers_get_the_upload(&site, &input["scan"]).await;
    only_new_jobs_get_a_copy_of_a_listed_upload(&site, &text(&input["scan"])).await;

    // Retention deletes this folder with the first job.
    let retry = text(&site.admin.json(&["job", "retry", &job, "--again"]).await["jobId"]);
    std::fs::remove_dir_all(site.cluster.nodes[0].data_dir.join("files").join(&job)).unwrap();
    site.finish(&retry).await;
}

async fn only_test_runs_of_readers_get_the_upload(site: &Site, upload: &Value) {
    let test = "2.0.0-designer-test";
    let own = ["backoffice", "intake", test];
    let path = json!({ "path": upload });
    let read = async |operator: &Operator, workflow, input: &Value| {
        errors_of(operator, workflow, json!({ "call": "files.read", "with": path }), input).await
    };
    assert_eq!(read(&site.admin, own, &path).await, None);
    for workflow in [["backoffice", "intake", "2.0.0"], ["backoffice", "other", test], ["sales", "intake", test]] {
        let foreign = read(&site.admin, workflow, &path).await.expect("it is refused");
        assert!(foreign.contains("belongs to another job"), "{foreign}");
    }
    let only_in_the_file = read(&site.admin, own, &json!({})).await.expect("it is refused");
    assert!(only_in_the_file.contains("belongs to another job"), "{only_in_the_file}");

    site.admin.must(&words("role create author --allow job.submit --allow job.get --allow job.watch")).await;
    let author = site.admin.with_key(&site.admin.create_key("author", &words("--role author")).await);
    let refusal = read(&author, own, &path).await.expect("it is refused");
    assert!(refusal.contains("does not include job.files"), "{refusal}");
}

async fn only_new_jobs_get_a_copy_of_a_listed_upload(site: &Site, upload: &str) {
    let document =
        json!({ "dsl": "1.0.3", "namespace": "backoffice", "name": "intake", "version": "2.0.0-designer-test" });
    let file = json!({ "document": document, "do": [{ "step": { "set": { "done": true } } }] }).to_string();
    let submit = async |key: &str, reference: &str| {
        let input = json!({ "scan": reference }).to_string();
        let arguments = ["submit", "-", "-o", "json", "--idempotency-key", key, "--input", &input];
        site.admin.run_with(&arguments, file.as_bytes()).await
    };
    let has_copy = |job: &Value| site.cluster.nodes[0].data_dir.join("files").join(text(&job["jobId"])).exists();
    assert!(has_copy(&submit("first", upload).await.json(0)));

    let unlisted = submit("second", &upload.replace("März", "other")).await.json(0);
    assert!(!has_copy(&unlisted));

    let conflict = submit("second", upload).await;
    assert!(conflict.code != Some(0) && !has_copy(&unlisted), "{conflict:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs curl"]
async fn mistakes_and_floods_start_no_job() {
    let site = Site::start("op-form-limits", 1, "--per-hour 3 --max-body 1048576").await;
    for (fields, errors) in [
        (["data/email=ada", "data/amount=0"], ["not a valid email", "minimum of 1"]),
        (["data/amount=x", "scan=@large.pdf"], ["not a whole number", "together may have 1.0 MiB"]),
        (["scan=@note.txt;filename=a.pdf", "more=@empty"], ["a.pdf is not a PDF file", "empty is empty"]),
        (["scan=@scan.pdf;filename=a.exe", "more=@note.txt"], ["ends with .pdf", "choose the file again"]),
        ([EMAIL, "data/scan=scan.pdf"], ["value=\"ada@example.test\"", "A value is required"]),
    ] {
        let (status, page) = site.send(&["visit=1", fields[0], fields[1]]);
        assert!(status == 422 && errors.iter().all(|error| page.contains(error)), "{fields:?}: {status} {page}");
    }
    assert_eq!(site.send(&["visit=1", "data/email=<scan.pdf"]).0, 413);
    assert_eq!(site.send(&[EMAIL, SCAN]).0, 400);

    let send = |(address, visit)| {
        site.visit("claim", &format!("127.0.0.{address}"), &[&format!("visit={visit}"), EMAIL, SCAN]).0
    };
    assert_eq!([(2, 1), (2, 2), (2, 3), (3, 4), (4, 5), (2, 1)].map(send), [303, 303, 429, 303, 429, 303]);
    assert_eq!(site.jobs().await.len(), 3);
    until("the recorded refusal", START_BOUND, || async {
        let trigger = site.admin.json(&words("trigger get claim")).await.to_string();
        let reasons = ["has reached its limit", "a value is missing", "the files exceed", "is not from this form"];
        if reasons.iter().all(|reason| trigger.contains(reason)) { Ok(()) } else { Err(trigger) }
    })
    .await;

    site.admin.must(&words("trigger disable claim")).await;
    let pages = ["claim", "hook", "unknown"].map(|name| site.visit(name, "127.0.0.1", &[]));
    assert!(pages.iter().all(|page| page.0 == 404 && *page == pages[0]), "{pages:?}");
    let refused = site.admin.run(&words("trigger set claim --workflow docs/examples/trigger-files.yaml")).await;
    assert!(refused.stderr.contains("input fields"), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: kills a node, and needs curl"]
async fn upload_survives_the_node_that_received_it() {
    let mut site = Site::start("op-form-loss", 3, "--per-hour 100").await;
    until("the form", START_BOUND, || async { (site.send(&[]).0 == 200).then_some(()).ok_or(String::new()) }).await;
    assert_eq!(site.send(&["visit=1", EMAIL, SCAN]).0, 303);
    site.cluster.nodes[2].kill();
    site.finish(&site.jobs().await[0]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn webhook_with_the_wrong_input_names_the_remedy() {
    let cluster = Cluster::start("op-hook-input", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.until_accepted(&words("trigger create first --webhook --auth none --public")).await;
    let file = crate::harness::workflows::document("pay", &json!([{ "read": { "set": { "sum": "${ .amount }" } } }]));
    let created =
        operator.run_with(&words("trigger create pay --webhook --auth none --wait --workflow -"), &file).await;
    let remedy = "fleetctl trigger set pay --input body";
    assert!(created.stderr.contains(remedy), "{created:?}");

    let (_, response) =
        crate::harness::tool::send(cluster.nodes[0].http_port, "POST", "/hooks/pay", &[], r#"{"amount": 99}"#).await;
    let job = operator.json(&["job", "get", &text(&response["jobId"])]).await;
    assert!(job["error"].to_string().contains(remedy), "{job}");
    assert_eq!(operator.json(&words("trigger get pay")).await["lastResult"], "failed");
}
