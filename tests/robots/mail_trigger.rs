//! Mail triggers with Dovecot: one job for each message while nodes die, and visible errors.

use std::fs::{self, File};
use std::time::Duration;

use serde_json::{Value, json};

use super::dovecot::Dovecot;
use super::path_text;
use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, output_of};
use crate::harness::tool::{Operator, text, words};
use crate::harness::wait::until;

const INVOICE: &str = "Subject: invoice\nContent-Type: multipart/mixed; boundary=b\n\n--b\n\nPlease pay.\n\
    --b\nContent-Type: text/csv\nContent-Disposition: attachment; filename=a.csv\n\n17;5\n--b--\n";

async fn store(operator: &Operator, account: &Value, namespace: &str) {
    let arguments = ["secret", "set", "mailbox", "--namespace", namespace];
    until("the secret to be stored", JOB_BOUND, || async {
        let output = operator.run_with(&arguments, account.to_string().as_bytes()).await;
        if output.code == Some(0) { Ok(()) } else { Err(output.stderr) }
    })
    .await;
}

/// Waits until the trigger `inbox` is so, and returns it.
async fn until_trigger(operator: &Operator, what: &str, is_so: impl Fn(&Value) -> bool) -> Value {
    until(what, JOB_BOUND, || async {
        let shown = operator.try_run(&words("trigger get inbox -o json")).await?;
        serde_json::from_str(&shown).ok().filter(&is_so).ok_or(shown)
    })
    .await
}

async fn until_error(operator: &Operator, part: &str) -> String {
    let has_part = |trigger: &Value| trigger["error"].as_str().is_some_and(|error| error.contains(part));
    text(&until_trigger(operator, part, has_part).await["error"])
}

async fn until_fired(operator: &Operator, count: u64) {
    until_trigger(operator, &format!("{count} events"), |trigger| trigger["fired"].as_u64() >= Some(count)).await;
}

/// The outputs of all jobs of the trigger.
async fn outputs(cluster: &Cluster, operator: &Operator) -> Vec<Value> {
    let (listed, mut outputs) = (operator.json(&words("job list --schedule inbox --limit 100")).await, Vec::new());
    for job in listed["jobs"].as_array().expect("a list") {
        outputs.push(output_of(&cluster.client(), text(&job["jobId"])).await);
    }
    outputs
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: kills nodes; needs dovecot"]
async fn each_mail_starts_one_job_while_nodes_die() {
    let (dovecot, mut cluster) = tokio::join!(Dovecot::start(), Cluster::start("mail-once", 3, 4));
    let operator = Operator::at(cluster.nodes.iter().map(|node| node.endpoint()).collect::<Vec<_>>().join(","));
    for (subject, hours) in [("old", 3), ("recent", 1)] {
        let file = File::open(dovecot.deliver(format!("Subject: {subject}\n\n"))).expect("it exists");
        let now = file.metadata().and_then(|metadata| metadata.modified()).expect("it has a time");
        file.set_modified(now - Duration::from_secs(hours * 3600)).expect("it is ours");
    }
    store(&operator, &dovecot.account(), "test").await;
    let file = cluster.root().join("note.json");
    let tasks = json!([{"note": {"set": {"subject": "${ .[0].data.subject }"}}}]);
    fs::write(&file, super::workflow(&json!({}), &tasks)).expect("it is written");
    let create = words("trigger create inbox --mail mailbox --check-every 1s --look-back 2h --workflow");
    operator.until_accepted(&[create.as_slice(), &[&path_text(&file)]].concat()).await;
    until_fired(&operator, 1).await;

    let mut expected = vec!["recent".to_owned()];
    // One of the three is the leader, and one watches the mailbox.
    for node in 0..3 {
        let before = expected.len() as u64;
        for subject in (0..18).map(|number| format!("{node}-{}", number / 2)) {
            dovecot.deliver(format!("Subject: {subject}\nMessage-ID: <same@example.com>\n\n"));
            expected.push(subject);
        }
        until_fired(&operator, before + 1).await;
        cluster.nodes[node].kill();
        dovecot.deliver("Subject: while one is down\n\n");
        expected.push("while one is down".to_owned());
        until_fired(&operator, expected.len() as u64).await;
        cluster.start_node(node);
        cluster.wait_until_serving(node).await;
    }

    // The error shows that no robot checks the mailbox any more.
    operator.until_accepted(&words("trigger set inbox --tag nowhere")).await;
    until_error(&operator, "no running robot may check the mailbox").await;
    dovecot.deliver("Subject: renumbered\n\n");
    dovecot.renumber();
    operator.until_accepted(&["trigger", "set", "inbox", "--tag", ""]).await;
    until_fired(&operator, expected.len() as u64 + 1).await;
    dovecot.deliver("Subject: last\n\n");
    expected.extend(["renumbered", "last"].map(str::to_owned));
    until_fired(&operator, expected.len() as u64).await;
    let mut subjects: Vec<_> = outputs(&cluster, &operator).await.iter().map(|one| text(&one["subject"])).collect();
    subjects.sort();
    expected.sort();
    assert_eq!(subjects, expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs dovecot"]
async fn mail_waits_while_its_trigger_shows_an_error() {
    let (dovecot, cluster) = tokio::join!(Dovecot::start(), Cluster::start("mail-errors", 1, 2));
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let (file, saved) = (cluster.root().join("mail.yaml"), cluster.root().join("saved"));
    let example = fs::read_to_string("docs/examples/trigger-mail.yaml").expect("it exists");
    fs::write(&file, example.replace("/srv/mail", &path_text(&saved))).expect("it is written");
    store(&operator, &dovecot.account(), "other").await;
    let create = words("trigger create inbox --mail mailbox --check-every 1s --look-back 1m --workflow");
    let file = path_text(&file);
    let create = [create.as_slice(), &[&file]].concat();
    operator.until_accepted(&create).await;
    dovecot.deliver(INVOICE);
    until_error(&operator, "`examples` may not use the secret").await;

    let mut with_folder = dovecot.account();
    with_folder["folder"] = "Invoices".into();
    store(&operator, &with_folder, "examples").await;
    until_error(&operator, "has another `folder` than the trigger").await;
    let mut mistyped = dovecot.account();
    mistyped["password"] = "mistyped".into();
    store(&operator, &mistyped, "examples").await;
    assert!(!until_error(&operator, "the login failed").await.contains("mistyped"));
    operator.must(&words("policy set examples --capability tool:email --deny")).await;
    store(&operator, &dovecot.account(), "examples").await;
    operator.must(&words("trigger set inbox --folder Missing")).await;
    until_error(&operator, "denies `tool:email`").await;
    operator.must(&words("policy delete examples --capability tool:email")).await;
    until_error(&operator, "Missing").await;
    operator.must(&words("schedule pause inbox")).await;
    operator.must(&words("trigger set inbox --folder INBOX")).await;
    until_trigger(&operator, "the waiting mail", |trigger| trigger["waiting"] == 1).await;
    operator.must(&words("schedule resume inbox")).await;

    until_trigger(&operator, "the event", |trigger| trigger["fired"] == 1 && trigger["error"].is_null()).await;
    let attachment = saved.join("1-a.csv");
    assert_eq!(outputs(&cluster, &operator).await, [json!({"subject": "invoice", "files": [attachment]})]);
    assert_eq!(fs::read_to_string(attachment).expect("it is saved"), "17;5");
    // A repeated command succeeds, although the position in the folder has changed.
    let repeated = operator.run_with(&create, b"").await;
    assert!(repeated.code == Some(0) && repeated.stderr.contains("if the login works"), "{}", repeated.stderr);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs dovecot"]
async fn skips_and_cooldowns_do_not_wait_for_a_check() {
    let (dovecot, cluster) = tokio::join!(Dovecot::start(), Cluster::start("mail-pace", 1, 2));
    let (operator, file) = (Operator::at(cluster.nodes[0].endpoint()), cluster.root().join("long.json"));
    fs::write(&file, super::workflow(&json!({}), &json!([{"pause": {"wait": {"hours": 1}}}]))).expect("it is written");
    let create = words("trigger create inbox --mail mailbox --check-every 1h --look-back 1h --workflow");
    operator.until_accepted(&[create.as_slice(), &[&path_text(&file)]].concat()).await;
    operator.must(&words("schedule set inbox --overlap skip")).await;
    store(&operator, &dovecot.account(), "test").await;
    // Each change starts one check, and the next one is due in hours.
    for (change, count) in [("trigger set inbox --check-every 2h", 3), ("trigger set inbox --cooldown 1s", 6)] {
        for _ in 0..3 {
            dovecot.deliver("Subject: a\n\n");
        }
        operator.must(&words(change)).await;
        until_trigger(&operator, change, |trigger| trigger["fired"] == count && trigger["error"].is_null()).await;
    }
}
