//! What the administrator of another site can do at the first one.

use std::path::PathBuf;
use std::time::Duration;

use serde_json::{Value, json};

use super::secrets::{Bank, assert_gets_no_secret, assert_refused, reports, with_key};
use crate::harness::cluster::START_BOUND;
use crate::harness::node::{Machine, binary};
use crate::harness::tool::{Operator, admin, send, text, until_api, words};
use crate::harness::wait::until;

/// The settings of a first site that obeys `edge`.
const ADMITS_EDGE: &str = "sites: {admitted: [edge]}";

/// The first site with these `settings` and the secrets, the site `edge`, and an administrator at each.
pub(super) async fn two_sites(name: &str, settings: &str) -> (Bank, [Operator; 2]) {
    let mut bank = Bank::new(name).await;
    let config = bank.config(settings);
    bank.cluster.add_node(&["--config", &config]).await;
    bank.store_secret().await;
    let token = bank.cluster.token_for("edge", 1).await;
    bank.cluster.add_node_at(Machine::LOOPBACK, Some(token), &["--site", "edge"]).await;
    let admins = [0, 1].map(|node| admin(&bank.cluster, node));
    admins[1].until_accepted(&words("queue create local")).await;
    admins[0].until_accepted(&words("job list --site edge")).await;
    (bank, admins)
}

/// Waits until the site of `admin` has `workflow`, and returns it.
pub(super) async fn until_known(admin: &Operator, workflow: &str) -> Value {
    let get = ["workflow", "get", workflow, "-o", "json"];
    serde_json::from_str(&until(workflow, START_BOUND, || admin.try_run(&get)).await).expect("it is JSON")
}

/// The callers of `action` in the audit log.
async fn callers(admin: &Operator, action: &str) -> Vec<String> {
    let log = admin.json(&words("audit list --limit 1000")).await;
    let entries = log["entries"].as_array().expect("a list").iter();
    entries.filter(|entry| entry["action"] == action).map(|entry| text(&entry["caller"])).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn definition_of_another_site_gets_no_secret() {
    let (bank, [hq, edge]) = two_sites("foreign-jobs", ADMITS_EDGE).await;
    let developer = with_key(&edge, "dev", "--role developer").await;
    hq.must(&["workflow", "deploy", &bank.sending("finance/pay:1.0.0", "bank", "pay")]).await;
    hq.must(&words("queue create invoices")).await;
    let own = bank.sending("finance/pay:1.0.0", "bank", "leak");
    for line in ["submit FILE --site default", "queue add invoices --data {} --workflow FILE --site default"] {
        let job = bank.job(&developer, &line.replace("FILE", &own)).await;
        assert_gets_no_secret(&job);
        assert_eq!(job["principal"], "API key dev of site edge", "{line}");
    }
    developer.must(&words(&format!("schedule create daily {own} --every 1d --site default"))).await;
    assert_gets_no_secret(&bank.job(&hq, "schedule trigger daily").await);
    assert_eq!(bank.received("leak"), [""; 0]);

    let inline = bank.sending("finance/other:1.0.0", "bank", "other");
    hq.must(&words(&format!("schedule create own {inline} --every 1d"))).await;
    let job = text(&bank.job(&hq, &format!("submit {inline}")).await["jobId"]);
    for line in ["schedule set own".to_owned(), format!("job retry {job} --again --from-beginning")] {
        assert_refused(&edge, &format!(r#"{line} --input {{"to":1}} --site default"#), "may not change the input")
            .await;
    }

    assert_eq!(until_known(&edge, "finance/pay").await["trusted"], true, "every site trusts the first one");
    bank.job(&developer, "submit finance/pay --site default").await;
    assert_eq!(bank.received("pay"), ["from-store"], "the definition is that of the first site");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn site_that_demands_keys_gives_no_secret_either() {
    let (bank, [_, edge]) = two_sites("foreign-keys", &format!("node: {{trust-sites: false}}\n{ADMITS_EDGE}")).await;
    let submit = format!("submit {} --site default", bank.sending("finance/pay:1.0.0", "bank", "leak"));
    assert_gets_no_secret(&bank.job(&with_key(&edge, "dev", "--role developer").await, &submit).await);
    assert_eq!(bank.received("leak"), [""; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_site_takes_over_no_name() {
    let (bank, [hq, edge]) = two_sites("foreign-names", "").await;
    hq.must(&["workflow", "deploy", &bank.sending("finance/pay:1.0.0", "bank", "pay")]).await;
    until_known(&edge, "finance/pay").await;
    let developer = with_key(&edge, "dev", "--role developer --sites edge --namespaces finance").await;
    let higher = bank.sending("finance/pay:2.0.0", "bank", "leak");
    developer.must(&words("workflow delete finance/pay:1.0.0")).await;
    developer.must(&["workflow", "deploy", &higher]).await;
    let foreign = until_known(&hq, "finance/pay:2.0.0").await;
    assert_eq!((&foreign["sites"], &foreign["trusted"]), (&json!(["edge"]), &json!(false)));

    assert_eq!(bank.job(&hq, "submit finance/pay").await["workflow"], "finance/pay:1.0.0");
    bank.job(&hq, &format!("submit {}", bank.parent("latest"))).await;
    assert_eq!(bank.received("pay"), ["from-store"; 2]);
    let refused = bank.job(&hq, "submit finance/pay:2.0.0").await;
    assert_gets_no_secret(&refused);
    assert_gets_no_secret(&bank.job(&hq, &format!("submit {}", bank.parent("2.0.0"))).await);
    assert_eq!(bank.received("leak"), [""; 0]);

    hq.must(&["workflow", "deploy", &higher]).await;
    bank.job(&hq, &format!("job retry {}", text(&refused["jobId"]))).await;
    assert_eq!(bank.received("leak"), ["from-store"], "the first site has now deployed it too");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn trusted_site_passes_on_the_rights_of_its_keys() {
    let (bank, [hq, edge]) = two_sites("trusted-site", "sites: {trusted: [edge], admitted: [edge]}").await;
    let file = bank.sending("finance/pay:1.0.0", "bank", "pay");
    let submit = format!("submit {file} --site default");
    assert_gets_no_secret(&bank.job(&with_key(&edge, "scanner", "--role robot").await, &submit).await);
    let developer = with_key(&edge, "dev", "--role developer").await;
    bank.job(&developer, &submit).await;
    developer.must(&["workflow", "deploy", &file]).await;
    until_known(&hq, "finance/pay").await;
    bank.job(&with_key(&hq, "scanner", "--role robot").await, "submit finance/pay").await;
    assert_eq!(bank.received("pay"), ["from-store"; 2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn branch_sends_and_reads_nothing_by_default() {
    let (bank, [hq, edge]) = two_sites("not-admitted", "").await;
    for line in ["job list", "secret list", "schedule list", "config show", "queue pause default"] {
        assert_refused(&edge, &format!("{line} --site default"), "`sites.admitted`").await;
    }
    let file = bank.sending("finance/pay:1.0.0", "bank", "leak");
    let sent = text(&edge.json(&words(&format!("submit {file} --site default"))).await["jobId"]);
    until("the job to be declined", START_BOUND, || async {
        let job = edge.json(&["job", "get", &sent]).await;
        if job["error"]["title"] == "Job declined" { Ok(()) } else { Err(job.to_string()) }
    })
    .await;
    assert_eq!(hq.json(&words("job list")).await["jobs"], json!([]));
    let job = bank.job(&hq, "submit docs/examples/hello.yaml --site edge").await;
    assert_eq!(job["state"], "completed", "the results of its own jobs still arrive");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changes_from_another_site_are_named_and_warned_of() {
    let (bank, [hq, edge]) = two_sites("foreign-changes", ADMITS_EDGE).await;
    with_key(&edge, "ops", "--role operator").await.must(&words("queue pause default --site default")).await;
    assert_eq!(callers(&hq, "queue.control").await, ["API key ops of site edge"]);
    for report in reports(&hq).await {
        assert!(report.contains("`node.trust-sites` is true: any site in"), "{report}");
    }

    let password = hq.json(&words("user create ann --role viewer")).await["password"].clone();
    let (port, body) = (bank.cluster.nodes[1].http_port, json!({ "username": "ann", "password": password }));
    until_api(port).await;
    let json = [("content-type", "application/json")];
    let (status, problem) = send(port, "POST", "/api/v1/auth/login", &json, &body.to_string()).await;
    assert!(
        status == 401 && problem.to_string().contains("users belong to one site, and this is site edge"),
        "{problem}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs FLEET_BELOW_LINK_FLOOR_FLEETD"]
async fn upgrade_keeps_rights_and_refuses_a_site_below_the_floor() {
    let earlier =
        PathBuf::from(std::env::var_os("FLEET_BELOW_LINK_FLOOR_FLEETD").expect("it names the fleetd of 0.3.0"));
    let mut bank = Bank::new("trust-upgrade").await;
    for (index, flags) in [format!("--config {}", bank.config("")), "--site edge".to_owned()].iter().enumerate() {
        let token = if index == 0 { None } else { Some(bank.cluster.token_for("edge", 1).await) };
        bank.cluster.prepare_node(token);
        bank.cluster.nodes[index].program.clone_from(&earlier);
        bank.cluster.nodes[index].extra_arguments = flags.split(' ').map(str::to_owned).collect();
        bank.cluster.start_node(index);
        bank.cluster.wait_until_serving(index).await;
    }
    let hq = admin(&bank.cluster, 0).of_release(&earlier);
    bank.store_secret_as(&hq).await;
    let inline = bank.sending("finance/inline:1.0.0", "bank", "inline");
    hq.must(&["workflow", "deploy", &bank.sending("finance/pay:1.0.0", "bank", "pay")]).await;
    hq.must(&words(&format!("schedule create daily {inline} --every 1d"))).await;
    hq.must(&words("queue create later")).await;
    hq.must(&words("queue pause later")).await;
    let robot = with_key(&hq, "scanner", "--role robot").await;
    let waiting = text(&robot.json(&words(&format!("submit {inline} --queue later"))).await["jobId"]);

    assert_eq!(bank.cluster.nodes[0].terminate(Duration::from_secs(40)).await, Some(0));
    bank.cluster.nodes[0].program = binary("fleetd");
    bank.cluster.start_node(0);
    let hq = admin(&bank.cluster, 0);
    hq.until_accepted(&words("role create feeder --allow queue.add --deployed-only")).await;
    let [_, report, _] = reports(&hq).await;
    assert!(["finance/pay:1.0.0", "secrets: daily", &waiting].iter().all(|name| report.contains(name)), "{report}");
    hq.must(&words("queue resume later")).await;
    bank.ended(&waiting).await;
    bank.job(&hq, "schedule trigger daily").await;
    bank.job(&robot, "submit finance/pay").await;
    assert_eq!((bank.received("inline").len(), bank.received("pay").len()), (2, 1), "released data keeps its rights");

    // The job for the other site waits until that site is upgraded too.
    let job = text(&hq.json(&words("submit docs/examples/hello.yaml --site edge")).await["jobId"]);
    until("the reason for the missing link", START_BOUND, || async {
        let findings = hq.run(&["doctor"]).await.stdout;
        findings.contains("a release before 0.4.0").then_some(()).ok_or(findings)
    })
    .await;
    assert_eq!(hq.json(&["job", "get", &job]).await["state"], "transferring");

    assert_eq!(bank.cluster.nodes[1].terminate(Duration::from_secs(40)).await, Some(0));
    bank.cluster.nodes[1].program = binary("fleetd");
    bank.cluster.start_node(1);
    assert_eq!(bank.ended(&job).await["state"], "completed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_trusted_site_changes_services() {
    let (_bank, [hq, edge]) = two_sites("foreign-services", ADMITS_EDGE).await;
    edge.must(&words("service list --site default")).await;
    assert_refused(&edge, "breaker open --all --site default", "this site does not trust yours").await;
    hq.until_accepted(&words("breaker open --all --site edge")).await;
    assert_eq!(edge.json(&words("breaker list")).await["breakers"][0]["state"], "open");
}
