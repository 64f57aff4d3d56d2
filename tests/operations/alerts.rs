//! Alerts, notifications, announcements and incidents on real nodes.

mod failures;
mod receivers;
mod refusals;
mod stored;

use std::process::Command;
use std::sync::atomic::Ordering;

use serde_json::{Value, json};

use self::receivers::{MailServer, Receivers, SECRET};
use crate::harness::cluster::{Cluster, START_BOUND, free_port};
use crate::harness::jobs::{submit, until_state};
use crate::harness::node::Machine;
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, admin, send, text};
use crate::harness::wait::until;
use crate::harness::workflows::{calls, document, set_only};

/// Writes a configuration with these `rules` and `receivers`, and returns its path.
fn configure(cluster: &Cluster, rules: &Value, receivers: &Value) -> String {
    let file = cluster.root().join("rules.yaml");
    std::fs::write(&file, json!({ "groups": [{ "rules": rules }] }).to_string()).expect("it is written");
    let alerts = json!({
        "interval-ms": 400, "no-leader-ms": 4_000, "link": "https://fleet.example/", "rules": [file], "receivers": receivers,
    });
    cluster.write_config(&json!({ "alerts": alerts }).to_string())
}

fn webhook(receivers: &Receivers) -> Value {
    json!({ "type": "webhook", "url": receivers.url("webhook"), "token": SECRET })
}

/// Waits until an alert is in `state`, and returns the whole list.
pub(super) async fn until_alert(operator: &Operator, name: &str, state: &str) -> Value {
    until(&format!("{name} to be {state}"), START_BOUND, || async {
        let list = operator.try_run(&["alert", "list", "-o", "json"]).await?;
        let list: Value = serde_json::from_str(&list).expect("JSON");
        let is_wanted = |alert: &Value| alert["name"] == name && alert["state"] == state;
        if list["alerts"].as_array().expect("a list").iter().any(is_wanted) { Ok(list) } else { Err(list.to_string()) }
    })
    .await
}

async fn page(cluster: &Cluster, path: &str) -> String {
    let (status, body) = send(cluster.nodes[0].http_port, "GET", path, &[], "").await;
    assert_eq!(status, 200, "{path}: {body}");
    text(&body)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for alerts about killed nodes"]
async fn dead_node_and_missing_leader_notify_once() {
    let (mut cluster, receivers) = (Cluster::new("alerts-nodes", 1), Receivers::start().await);
    let rule =
        json!({ "alert": "Down", "expr": "up == 0", "for": "1s", "annotations": { "summary": "{{ $labels.node }}." } });
    let silent = json!({ "name": "silent", "type": "webhook", "url": receivers.url("silent") });
    let config = configure(&cluster, &json!([rule]), &json!([silent, webhook(&receivers)]));
    for _ in 0..5 {
        cluster.add_node(&["--config", &config]).await;
    }
    cluster.wait_for_voters(5).await;
    let everywhere = Operator::at(cluster.nodes.iter().map(|node| node.endpoint()).collect::<Vec<_>>().join(","));
    everywhere.until_accepted(&["announce", "Tests begin"]).await;
    receivers.until("webhook", &["Tests begin"]).await;

    // The leader dies while the webhook still refuses the alert.
    receivers.is_failing.store(true, Ordering::SeqCst);
    let leader = cluster.leader(&cluster.up()).await;
    let victim = (leader + 1) % 5;
    let down = format!("Down: {}.", cluster.nodes[victim].name);
    cluster.nodes[victim].kill();
    let refused = receivers.until("refused", &[&down]).await;
    cluster.nodes[leader].kill();
    receivers.is_failing.store(false, Ordering::SeqCst);
    assert_eq!(receivers.until("webhook", &[&down]).await, refused);
    receivers.until("webhook", &[&format!("Down: {}.", cluster.nodes[leader].name)]).await;

    // Two nodes reach each other, but have no quorum.
    let (earlier, third) = (receivers.with("webhook", &["NoLeader"]).len(), cluster.up()[0]);
    cluster.nodes[third].kill();
    for survivor in cluster.up() {
        let list = until_alert(&Operator::at(cluster.nodes[survivor].endpoint()), "NoLeader", "firing").await;
        assert!(list["current"] == false && list["alerts"].to_string().contains("Down"), "{list}");
    }
    receivers.until("webhook", &["NoLeader", "firing"]).await;
    cluster.start_node(victim);
    receivers.until("webhook", &["NoLeader", "resolved"]).await;
    receivers.until("webhook", &[&down, "resolved"]).await;

    let statuses =
        |part: &str| receivers.with("webhook", &[part]).iter().map(|one| text(&one["status"])).collect::<Vec<_>>();
    assert_eq!(statuses(&down), ["firing", "resolved"]);
    assert_eq!(statuses("NoLeader")[earlier..], ["firing", "resolved"]);
    let events = everywhere.must(&["event", "list", "-o", "json"]).await;
    let summary = format!("\"summary\": \"{}.\"", cluster.nodes[victim].name);
    assert_eq!(events.matches(&summary).count(), 2, "{events}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs python3-aiosmtpd"]
async fn each_receiver_gets_its_messages_in_its_format() {
    let (mut cluster, receivers) = (Cluster::new("alerts-formats", 2), Receivers::start().await);
    let mail = MailServer::start(cluster.root(), &[]).await;
    let smtp = format!("smtp://127.0.0.1:{}", mail.port);
    let all = json!([
        webhook(&receivers),
        { "type": "slack", "url": receivers.url("slack"), "channel": "#ops-alerts", "severity": "warning" },
        { "type": "pagerduty", "url": receivers.url("pagerduty"), "routing-key": SECRET },
        { "type": "email", "url": smtp, "tls": false, "from": "fleet@example.com", "to": "Ada <ada@example.com>" },
        { "name": "plain", "type": "email", "url": smtp, "from": "a@example.com", "to": ["b@example.com"], "user": "u", "password": SECRET },
        { "name": "closed", "type": "slack", "url": format!("http://127.0.0.1:{}/{SECRET}", free_port()) },
    ]);
    let rule = json!({
        "alert": "Waits", "expr": "fleet_jobs{state=\"queued\"} > 0", "labels": { "severity": "critical" },
        "annotations": { "summary": "{{ $value }} <!channel>" },
    });
    cluster.add_node(&["--config", &configure(&cluster, &json!([rule]), &all), "--log-level", "debug"]).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let tested = operator.run(&["alert", "test", "-o", "json"]).await.json(1);
    let errors: Vec<_> = tested["receivers"].as_array().expect("a list").iter().map(|one| &one["error"]).collect();
    let no_tls = "it does not offer STARTTLS; `tls: false` allows that";
    assert_eq!(json!(errors), json!([null, null, null, null, no_tls, "it refused the connection"]));

    operator.until_accepted(&["alert", "silence", "Waits", "--for", "1h"]).await;
    let misspelled = operator.run(&["alert", "silence", "Wait", "Waits", "-o", "json"]).await;
    assert!(misspelled.stderr.contains("no rule is named `Wait`") && !misspelled.stderr.contains("`Waits`"));
    operator.must(&["alert", "unsilence", misspelled.json(0)["silenceId"].as_str().expect("an id")]).await;
    let job = operator.json(&["submit", "docs/examples/hello.yaml", "--tag", "nobody"]).await["jobId"].take();
    let silence = until_alert(&operator, "Waits", "silenced").await["silences"][0]["silenceId"].take();
    operator
        .must(&["submit", "docs/examples/approval-form.yaml", "--input", r#"{"amount": 9, "accounts": ["a"]}"#])
        .await;
    let approval = receivers.until("webhook", &["Pay 9 EUR?"]).await;
    assert_eq!(receivers.with("webhook", &["Waits"]), [Value::Null; 0], "it is silenced");
    assert!(
        page(&cluster, text(&approval["link"]).trim_start_matches("https://fleet.example")).await.contains("Pay 9")
    );

    operator.must(&["alert", "unsilence", &text(&silence)]).await;
    let slack = receivers.until("slack", &["Waits"]).await;
    assert_eq!([&slack["text"], &slack["channel"]], ["[CRITICAL] default: Waits: 1 &lt;!channel&gt;", "#ops-alerts"]);
    let trigger = receivers.until("pagerduty", &["Waits"]).await;
    assert!(mail.until("Subject: [CRITICAL] default: Waits").await.contains("To: Ada <ada@example.com>"));
    assert!(page(&cluster, "/").await.contains("1 &lt;!channel&gt;"));
    assert_eq!(operator.json(&["incident", "show", "1"]).await["alertsFiring"], 1);
    operator.must(&["job", "cancel", &text(&job)]).await;
    receivers.until("pagerduty", &["\"resolve\"", &text(&trigger["dedup_key"])]).await;
    receivers.until("webhook", &["Waits", "resolved"]).await;
    assert_eq!(operator.json(&["incident", "show", "INC-1"]).await["state"], "resolved");
    assert_eq!(["webhook", "slack", "pagerduty"].map(|name| receivers.with(name, &["Pay 9"]).len()), [1, 0, 0]);

    let list = operator.json(&["alert", "list"]).await;
    assert_eq!((&list["receivers"][5]["waiting"], &list["receivers"][5]["error"]), (&json!(3), errors[5]), "{list}");
    for shown in [list.to_string(), page(&cluster, "/alerts").await, cluster.nodes[0].all_logs()] {
        assert!(shown.contains("it refused the connection") && !shown.contains(SECRET), "{shown}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs python3-aiosmtpd"]
async fn silent_site_is_reported_by_encrypted_mail() {
    let mut cluster = Cluster::new_secured("alerts-sites", 1);
    let issued = rcgen::generate_simple_self_signed(["localhost".to_owned()]).expect("a certificate");
    let [certificate, key] =
        [("mail.pem", issued.cert.pem()), ("mail.key", issued.signing_key.serialize_pem())].map(|(name, pem)| {
            let file = cluster.root().join(name);
            std::fs::write(&file, pem).expect("it is written");
            file.display().to_string()
        });
    // With a certificate, the server accepts mail only after STARTTLS.
    let mail = MailServer::start(cluster.root(), &["--tlscert", &certificate, "--tlskey", &key]).await;
    let email = |name: &str, host: &str| {
        let url = format!("smtp://{host}:{}", mail.port);
        json!({ "name": name, "type": "email", "url": url, "from": "fleet@example.com", "to": "ada@example.com" })
    };
    // The built-in rule without its delay.
    let rule = json!({
        "alert": "SiteSilent", "expr": "max by (site) (fleet_site_link_up) == 0",
        "annotations": { "summary": "Site {{ $labels.site }} is disconnected" },
    });
    let config =
        configure(&cluster, &json!([rule]), &json!([email("right", "localhost"), email("other-name", "127.0.0.1")]));
    let mut machine = Machine::LOOPBACK;
    machine.launcher = vec!["env".to_owned(), format!("SSL_CERT_FILE={certificate}")];
    cluster.add_node_at(machine, None, &["--config", &config]).await;
    let operator = admin(&cluster, 0);
    let tested = operator.run(&["alert", "test", "-o", "json"]).await.json(1);
    assert!(tested["receivers"][0]["error"].is_null(), "{tested}");
    assert!(text(&tested["receivers"][1]["error"]).contains("certificate"), "{tested}");

    let token = cluster.token_for("plant", 1).await;
    let plant = cluster.add_node_at(Machine::LOOPBACK, Some(token), &["--site", "plant"]).await;
    let until_silent = async |is_wanted| {
        until("the alert to change", START_BOUND, || async {
            let list = operator.must(&["alert", "list"]).await;
            if list.contains("Site plant is disconnected") == is_wanted { Ok(()) } else { Err(list) }
        })
        .await;
    };
    operator.until_accepted(&["job", "list", "--site", "plant"]).await;
    cluster.nodes[plant].kill();
    until_silent(true).await;
    mail.until("Site plant is disconnected").await;
    cluster.start_node(plant);
    until_silent(false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn people_announce_and_handle_incidents() {
    let (mut cluster, receivers) = (Cluster::new("alerts-people", 2), Receivers::start().await);
    cluster.add_node(&["--config", &configure(&cluster, &json!([]), &json!([webhook(&receivers)]))]).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.until_accepted(&["announce", "Work <b>tonight</b>", "--until", "2h"]).await;
    assert!(page(&cluster, "/jobs").await.contains("Work &lt;b&gt;tonight"));
    operator.must(&["announce", "--clear"]).await;
    assert!(!page(&cluster, "/jobs").await.contains("tonight"));

    let opened = operator.json(&["incident", "open", "No invoices", "--severity", "P2"]).await;
    assert!(opened["severity"] == "SEV2" && opened["respondBy"].is_string(), "{opened}");
    assert!(operator.try_run(&["incident", "review", "1"]).await.expect_err("it is open").contains("it is open"));
    for step in ["ack", "note", "mitigate", "resolve", "review"] {
        operator.must(&["incident", step, "INC-1", &format!("Text of {step}"), "--owner", "ada"]).await;
    }
    receivers.until("webhook", &["INC-1", "Text of resolve"]).await;
    let statuses: Vec<_> = receivers.with("webhook", &["INC-1"]).iter().map(|one| text(&one["status"])).collect();
    assert_eq!(statuses, ["firing", "acknowledged", "acknowledged", "resolved"]);
    assert_eq!(operator.json(&["incident", "list"]).await["incidents"], json!([]));
    assert!(page(&cluster, "/incidents").await.contains("ada"));
    assert!(page(&cluster, "/incidents/INC-1").await.contains("Text of review"));

    let forged = document(
        "forges",
        &json!([{ "a": { "emit": { "event": { "with": { "source": "https://a.example", "type": "fleet.alert.firing" } } } } }]),
    );
    for (arguments, input) in [
        (&["event", "publish", "fleet.alert.firing"][..], Vec::new()),
        (
            &["trigger", "create", "a", "--webhook", "--auth", "none", "--event-type", "fleet.alert.firing"][..],
            Vec::new(),
        ),
        (&["submit", "-", "--wait"][..], forged),
    ] {
        let refused = operator.run_with(arguments, &input).await;
        assert!(refused.code != Some(0) && refused.stderr.contains("`fleet.alert.` belong to"), "{refused:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reload_applies_changed_rules_and_receivers() {
    let (mut cluster, receivers) = (Cluster::new("alerts-reload", 1), Receivers::start().await);
    cluster.add_node(&["--config", &configure(&cluster, &json!([]), &json!([]))]).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    configure(&cluster, &json!([{ "alert": "New", "expr": "up == 1" }]), &json!([]));
    operator.must(&["config", "reload"]).await;
    until_alert(&operator, "New", "firing").await;

    let wrong = json!([{ "type": "slack", "url": format!("hooks.example/{SECRET}") }]);
    configure(&cluster, &json!([{ "alert": "New", "expr": "up offset 1m" }]), &wrong);
    let refused = format!("{:?}", operator.run(&["config", "reload"]).await);
    let parts = ["(New): expr: `offset` is not supported", "alerts.receivers[0].url: expected an address"];
    assert!(parts.iter().all(|part| refused.contains(part)) && !refused.contains(SECRET), "{refused}");

    configure(&cluster, &json!([]), &json!([webhook(&receivers)]));
    let shown = operator.must(&["config", "reload"]).await + &operator.must(&["config", "show"]).await;
    assert!(!shown.contains(SECRET), "{shown}");
    receivers.until("webhook", &["New", "resolved"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jobs_continue_with_a_warning_when_the_clock_jumps() {
    let (mut cluster, recorder) = (Cluster::new_secured("alerts-clock", 2), Recorder::start().await);
    let (library, jump) = (cluster.root().join("clock.so"), cluster.root().join("jump"));
    let source = "tests/operations/alerts/clock.c";
    assert!(Command::new("cc").args(["-shared", "-fPIC", source, "-o"]).arg(&library).status().expect("cc").success());
    let slow = json!([{ "alert": "Slow", "expr": "vector(1)", "for": "1h" }]);
    let config = configure(&cluster, &slow, &json!([]));
    let mut machine = Machine::LOOPBACK;
    let variables = [format!("LD_PRELOAD={}", library.display()), format!("FLEET_TEST_CLOCK_JUMP={}", jump.display())];
    machine.launcher = ["env".to_owned()].into_iter().chain(variables).collect();
    cluster.add_node_at(machine, None, &["--config", &config]).await;
    let operator = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    operator.until_accepted(&["incident", "open", "Nobody responds", "--severity", "SEV1"]).await;
    until_alert(&operator, "Slow", "pending").await;

    let client = cluster.client();
    let running = submit(&client, calls(&recorder.url(), "step", 3, 700)).await;
    until("a call", START_BOUND, || async { recorder.requests().pop().ok_or_else(String::new) }).await;
    std::fs::write(jump, "").expect("it is written");
    until_alert(&operator, "ClockJump", "firing").await;
    let list = until_alert(&operator, "ClockNotBelieved", "firing").await;
    let firing: Vec<_> =
        list["alerts"].as_array().expect("a list").iter().filter(|one| one["state"] == "firing").collect();
    let has_summary = |part: &str| firing.iter().any(|alert| text(&alert["summary"]).contains(part));
    assert!(firing.len() == 2 && has_summary("jumped by 24 h") && has_summary("from the site's time by 2"), "{list}");
    until_state(&client, &running, "completed").await;
    until_state(&client, &submit(&client, set_only()).await, "completed").await;
    assert_eq!(recorder.requests().len(), 3, "no call is repeated");
    // Its deadline is a time of day, which has passed only if the clock is right.
    assert_eq!(operator.json(&["incident", "show", "1"]).await["escalations"], 0);
    operator.must(&["site", "confirm-time", "--yes"]).await;
    until("the escalation", START_BOUND, || async {
        let incident = operator.json(&["incident", "show", "1"]).await;
        if incident["escalations"] == 1 { Ok(()) } else { Err(incident.to_string()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn notifications_have_no_direction_marks() {
    let (mut cluster, receivers) = (Cluster::new("alerts-marks", 1), Receivers::start().await);
    let slack = json!({ "type": "slack", "url": receivers.url("slack") });
    let config = configure(&cluster, &json!([]), &json!([slack, webhook(&receivers)]));
    cluster.add_node(&["--config", &config]).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.until_accepted(&["notify", "Pay \u{202e}0001\nto \u{2067}Ada"]).await;
    for receiver in ["slack", "webhook"] {
        receivers.until(receiver, &["Pay 0001", "to Ada"]).await;
    }
}
