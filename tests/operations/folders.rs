//! `fleetctl apply`, `fleetctl export` and variables.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::state::ready_operator;
use crate::harness::cluster::Cluster;
use crate::harness::tool::{Operator, Output, send, text, until_api, words};

const SECRET: &str = "secret-of-the-hook";

/// A folder with its operator.
pub(crate) struct Checkout {
    operator: Operator,
    path: String,
    secret: Option<&'static str>,
}

impl Checkout {
    pub(crate) fn new(cluster: &Cluster, operator: &Operator, name: &str) -> Self {
        let path = cluster.root().join(name).display().to_string();
        fs::create_dir_all(&path).expect("it is created");
        Self { operator: operator.clone(), path, secret: None }
    }

    pub(crate) fn write(&self, file: &str, content: &str) {
        fs::write(Path::new(&self.path).join(file), content).expect("it is written");
    }

    fn remove(&self, file: &str) {
        fs::remove_file(Path::new(&self.path).join(file)).expect("it exists");
    }

    pub(crate) async fn run(&self, flags: &str) -> Output {
        let mut command = self.operator.command(&["apply", &self.path, "-o", "json"]);
        command.args(flags.split_whitespace()).envs(self.secret.map(|secret| ("FLEET_WEBHOOK_SECRET_HOOK", secret)));
        tokio::task::spawn_blocking(move || command.output().expect("it runs")).await.expect("it ends").into()
    }

    /// The lines of the plan, without unchanged objects.
    pub(crate) async fn apply(&self, flags: &str) -> String {
        let report = self.run(flags).await.json(0);
        let changes =
            report["changes"].as_array().into_iter().flatten().filter(|change| change["action"] != "unchanged");
        let line = |change: &Value| ["action", "kind", "name"].map(|key| text(&change[key])).join(" ");
        changes.map(line).collect::<Vec<_>>().join(", ")
    }

    pub(crate) async fn refused(&self, flags: &str, reason: &str) {
        let output = self.run(flags).await;
        assert!(output.code != Some(0) && output.stderr.contains(reason), "{reason}: {output:#?}");
    }
}

/// The workflow `shop/order`. `document` begins with its version.
fn order(document: &str, rest: &str) -> String {
    format!(
        "document: {{dsl: 1.0.3, namespace: shop, name: order, version: {document}}}\ndo: [{{a: {{set: '${{ [] }}'}}}}]\n{rest}"
    )
}

async fn start(name: &str) -> (Cluster, Operator, Checkout) {
    let cluster = Cluster::start(name, 1, 4).await;
    let operator = ready_operator(&cluster).await;
    let shop = Checkout::new(&cluster, &operator, "shop");
    shop.write("order.yaml", &order("1.0.0", ""));
    (cluster, operator, shop)
}

const FULL: &str = "name: shop
variables: {shop: {zip: '01234', limits: {a: [1, 2.5]}}}
queues:
  orders: {workflow: shop/order, concurrency: 4, key: '${ .a }', perKey: 1, holdKey: true, rateCount: 5, ratePerMs: 1000,
    retries: 9, namespaces: [shop], noRetryStatuses: [422, 400]}
schedules:
  nightly: {workflow: shop/order, cron: '@daily', zone: europe/berlin, queue: orders, input: {a: 1}, maxRuns: 3,
    endsAt: '2090-01-01T01:00:00+01:00', followLatest: true, calendar: {days: mon-fri}}
  hook: {queue: orders}
triggers:
  hook: {workflow: shop/order, sender: github, methods: [put], keepHeaders: [X-A], cooldownMs: 5}
  inbox: {directory: /nowhere, patterns: ['*.{csv,xml}'], tags: [nobody], recursive: true}
  rows: {workflow: shop/order, poll: shop/order, itemKey: .id, checkEveryMs: 600000}
";
const BARE: &str = "name: shop
variables: {shop: {zip: '01234', limits: 1}}
queues: {orders: }
schedules: {nightly: {workflow: shop/order, everyMs: 86400000}}
triggers:
  hook: {workflow: shop/order, auth: hmac}
  inbox: {directory: /nowhere, tags: [nobody]}
  rows: {workflow: shop/order, poll: shop/order, itemKey: .id}
";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_settings_and_drift_go_but_pauses_stay() {
    let (_cluster, operator, mut shop) = start("apply-drift").await;
    shop.write("fleet.yaml", FULL);
    shop.refused("", "FLEET_WEBHOOK_SECRET_HOOK").await;
    shop.secret = Some(SECRET);
    let planned = shop.apply("--dry-run").await;
    assert_eq!(operator.json(&words("variable list")).await["variables"], json!([]));
    assert_eq!(shop.apply("").await, planned);
    assert_eq!(shop.apply("--check").await, "");
    let schedule = operator.json(&words("schedule get hook")).await;
    let created_at = text(&operator.json(&words("trigger get hook")).await["createdAt"]);
    assert_eq!(schedule["queue"], "orders");
    assert!(text(&schedule["changedAt"]) <= created_at, "the trigger existed before it had its queue");

    shop.secret = Some("another-secret");
    assert_eq!(shop.apply("").await, "update trigger hook");
    assert_eq!(shop.apply("").await, "");
    shop.secret = None;
    for line in
        ["queue pause orders", "schedule pause nightly", "trigger disable hook", "queue set orders --priority 3"]
    {
        operator.must(&words(line)).await;
    }
    shop.run("--check").await.json(1);
    assert_eq!(shop.apply("").await, "update queue orders");

    shop.write("fleet.yaml", BARE);
    shop.apply("").await;
    assert_eq!(shop.apply("").await, "");
    let queue = operator.json(&words("queue get orders")).await;
    assert_eq!(queue["rules"], operator.json(&words("queue create fresh")).await["rules"]);
    let nightly = operator.json(&words("schedule get nightly")).await;
    assert_eq!(json!([nightly["maxRuns"], nightly["input"], nightly["queue"]]), json!([null, {}, "schedules"]));
    let hook = operator.json(&words("trigger get hook")).await;
    assert_eq!(json!([hook["webhook"]["public"], hook["webhook"]["methods"]]), json!([false, ["POST"]]));
    assert_eq!(json!([queue["paused"], nightly["paused"], hook["enabled"]]), json!([true, true, false]));

    for (weaker, reason) in [("auth: none", "requires a secret"), ("auth: hmac, public: true", "requires an API key")] {
        shop.write("fleet.yaml", &BARE.replace("auth: hmac", weaker));
        shop.refused("", reason).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopped_objects_are_created_and_exported_stopped() {
    let (cluster, operator, shop) = start("apply-stopped").await;
    shop.write("order.yaml", &order("1.0.0", "schedule: {every: {seconds: 1}}"));
    shop.write(
        "fleet.yaml",
        "name: shop
queues: {orders: {paused: true}}
schedules: {often: {workflow: shop/order, everyMs: 1000, paused: true}, shop/order: {paused: true}, rows: {paused: true}}
triggers: {rows: {workflow: shop/order, poll: shop/order, itemKey: .id, includeExisting: true, disabled: true}}",
    );
    shop.apply("").await;
    assert_eq!(shop.apply("--check").await, "");
    assert_eq!(operator.json(&words("job list")).await["jobs"], json!([]));

    let copy = Checkout::new(&cluster, &operator, "copy");
    operator.must(&["export", &copy.path, "--name", "shop"]).await;
    for line in ["queue resume orders", "schedule resume rows", "trigger enable rows", "schedule delete often --yes"] {
        operator.must(&words(line)).await;
    }
    let expected = "update queue orders, update trigger rows, update schedule rows, create schedule often";
    assert_eq!(copy.apply("").await, expected);
    assert_eq!(copy.apply("--check").await, "");
    let often = operator.json(&words("schedule get often")).await;
    assert_eq!(json!([often["paused"], often["started"]]), json!([true, 0]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn prune_deletes_only_what_the_folder_created() {
    let (cluster, operator, shop) = start("apply-prune").await;
    let bank = Checkout::new(&cluster, &operator, "bank");
    bank.refused("--prune", "fleet.yaml does not exist").await;
    bank.write("fleet.yaml", "name: bank\nqueues: {foreign: }");
    bank.apply("").await;
    operator.must(&words("queue create manual")).await;
    shop.write("fleet.yaml", "name: shop\nqueues: {own: , again: , manual: {retries: 1}, foreign: {retries: 1}}");
    shop.refused("", "folder `bank` has created it").await;
    shop.apply("--take-over").await;
    operator.must(&words("queue delete again --yes")).await;
    operator.must(&words("queue create again --workflow shop/order")).await;

    shop.write("fleet.yaml", "name: shop");
    for (content, reason) in [
        ("queue: {own: }", "more.yaml:1:1: `queue` is none of the sections"),
        ("queues: {own: {retrys: 1}}", "no parameter `retrys`"),
        ("queues: {own: {retries: 999}}", "0 to 100"),
        ("variables: {shop: {zip: 01234}}", "in quotes"),
        ("triggers: {a: {auth: header, secret: b}}", "must not contain"),
        ("schedules: {a: {workflow: shop/order, cron: '@daily', queue: own}}", "would not exist"),
    ] {
        shop.write("more.yaml", content);
        shop.refused("--prune", reason).await;
    }
    shop.remove("more.yaml");
    assert_eq!(shop.apply("").await, "keep queue own");
    assert_eq!(shop.apply("--prune").await, "delete queue own");

    shop.remove("order.yaml");
    shop.refused("--prune-all", "still uses it").await;
    operator.must(&words("queue set again --clear workflow")).await;
    shop.refused("--prune", "--prune-all").await;
    assert_eq!(shop.apply("--prune-all").await, "delete workflow shop/order:1.0.0");
    bank.write("fleet.yaml", "name: bank");
    assert_eq!(bank.apply("--prune-all").await, "");
    let queues = operator.json(&words("queue list")).await;
    let names: Vec<String> = queues["queues"].as_array().into_iter().flatten().map(|one| text(&one["name"])).collect();
    assert_eq!(names, ["default", "again", "foreign", "manual"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn versions_move_with_their_schedule_and_start() {
    let (_cluster, operator, shop) = start("apply-versions").await;
    let first = order("1.0.0", "schedule: {cron: '0 2 1 1 *'}");
    shop.write("fleet.yaml", "name: shop");
    shop.write("order.yaml", &first);
    assert_eq!(shop.apply("").await, "create workflow shop/order:1.0.0, create schedule shop/order");
    shop.write("order.yaml", &first.replace('\n', "\r\n"));
    operator.must(&words("schedule delete shop/order --yes")).await;
    assert_eq!(shop.apply("").await, "create schedule shop/order");

    shop.write("order.yaml", &order("1.0.0", ""));
    shop.refused("--dry-run", "raise `document.version`").await;
    shop.write("order.yaml", &order("1.10.0, metadata: {fleet: {start: {webhook: {auth: apiKey}}}}", ""));
    let forward = "create workflow shop/order:1.10.0, create trigger shop.order, delete schedule shop/order";
    assert_eq!(shop.apply("").await, forward);
    assert_eq!(shop.apply("--prune").await, "");

    shop.write("order.yaml", &first);
    shop.refused("", "jobs would run it instead").await;
    let back = "delete workflow shop/order:1.10.0, create schedule shop/order, delete trigger shop.order";
    assert_eq!(shop.apply("--prune").await, back);
    shop.remove("order.yaml");
    assert_eq!(shop.apply("--prune-all").await, "delete schedule shop/order, delete workflow shop/order:1.0.0");

    poll_keeps_its_source_and_leaves_with_its_start(&shop).await;
    parent_keeps_its_child(&operator, &shop).await;
}

async fn poll_keeps_its_source_and_leaves_with_its_start(shop: &Checkout) {
    let write = |version: &str, list: &str| {
        let start = json!({ "fleet": { "start": { "poll": { "source": { "set": list }, "key": ".id" } } } });
        shop.write("order.yaml", &order(&format!("{version}, metadata: {start}"), ""));
    };
    write("2.0.0", "${ [] }");
    shop.apply("").await;
    write("2.0.1", "${ [{id: 1}] }");
    shop.refused("", "trigger delete shop.order").await;
    write("2.0.1", "${ [] }");
    assert_eq!(shop.apply("").await, "create workflow shop/order:2.0.1, update trigger shop.order");

    shop.write("order.yaml", &order("2.0.2", ""));
    assert_eq!(shop.apply("").await, "create workflow shop/order:2.0.2, delete trigger shop.order");
}

async fn parent_keeps_its_child(operator: &Operator, shop: &Checkout) {
    let parent = "document: {dsl: 1.0.3, namespace: shop, name: parent, version: 1.0.0}
do: [{a: {run: {workflow: {namespace: shop, name: order, version: latest}}}}]";
    shop.remove("order.yaml");
    shop.write("parent.yaml", parent);
    shop.refused("--prune-all", "shop/parent:1.0.0 still calls it").await;

    shop.remove("parent.yaml");
    operator.run_with(&words("workflow deploy - -o json"), parent.replace("latest", "2.0.0").as_bytes()).await.json(0);
    shop.refused("--prune-all", "shop/parent:1.0.0 still calls it").await;

    shop.write("parent.yaml", &order("1.0.1", "").replace("order", "parent"));
    assert!(shop.apply("--prune-all").await.contains("delete workflow shop/order:2.0.0"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn export_changes_nothing_and_has_no_secret() {
    let (cluster, operator, mut shop) = start("apply-export").await;
    shop.secret = Some(SECRET);
    shop.write("fleet.yaml", FULL);
    shop.apply("").await;
    let schema = "input: {schema: {document: {type: object, properties: {a: {type: number}}}}}";
    shop.write("order.yaml", &order("1.1.0, metadata: {fleet: {start: {form: {}}}}", schema));
    operator.must(&["workflow", "deploy", &format!("{}/order.yaml", shop.path)]).await;
    operator.must(&words("variable set shop large --json 1e21")).await;
    operator.must(&words("trigger set shop.order --per-hour 7")).await;
    operator.must(&words("schedule create of-file docs/examples/hello.yaml --every 1d")).await;

    let copy = Checkout::new(&cluster, &operator, "copy");
    let exported = operator.json(&["export", &copy.path, "--name", "copy"]).await;
    assert!(!exported.to_string().contains(SECRET));
    assert_eq!(exported["folder"]["triggers"]["shop.order"], json!({ "perHour": 7 }));
    assert_eq!(copy.apply("--prune").await, "");
    assert_eq!(operator.run(&["export", &copy.path]).await.code, Some(2));

    copy.write("workflows/shop/order.yaml", &order("1.2.0", ""));
    copy.remove("triggers.yaml");
    copy.remove("schedules.yaml");
    copy.refused("--prune", "no longer has this start").await;
    copy.write("fleet.yaml", "name: copy\nskip: [trigger/shop.order]");
    assert!(copy.apply("--prune").await.contains("keep trigger shop.order"));

    let (empty, _, _) = start("apply-import").await;
    let port = empty.nodes[0].http_port;
    until_api(port).await;
    let body = json!({ "folder": exported["folder"], "secrets": { "hook": SECRET } }).to_string();
    let (status, report) =
        send(port, "POST", "/api/v1/folder/apply", &[("Content-Type", "application/json")], &body).await;
    assert!(status == 200 && !report.to_string().contains(SECRET), "{report}");
    assert_eq!(send(port, "GET", "/api/v1/folder?name=copy", &[], "").await.1, exported);

    let json = [("Content-Type", "application/json")];
    let (status, variable) = send(port, "PUT", "/api/v1/variables/shop/more", &json, r#"{"value": 1}"#).await;
    assert_eq!(status, 200, "{variable}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: starts many sites"]
async fn many_sites_stop_at_a_failure_and_name_the_absent() {
    let (mut cluster, operator, shop) = start("apply-sites").await;
    for site in ["plant-a", "plant-b"] {
        cluster.add_node(&["--site", site]).await;
        operator.until_accepted(&["variable", "list", "--site", site]).await;
    }
    let base = "name: shop\nschedules: {nightly: {workflow: shop/order, cron: '0 2 1 1 *', followLatest: true}}\n";
    shop.write("fleet.yaml", &format!("{base}queues: {{old: {{workflow: shop/order}}}}"));
    shop.refused("--site mill-*", "no site matches").await;
    shop.apply("--site plant-*").await;
    assert_eq!(operator.json(&words("schedule list")).await["schedules"], json!([]));

    // No schedule needs this workflow, but each site has it when the command ends.
    shop.write("stock.yaml", &order("1.0.0", "").replace("name: order", "name: stock"));
    shop.apply("--site plant-*").await;
    for node in &cluster.nodes[1..] {
        let listed = Operator::at(node.endpoint()).json(&words("workflow list")).await;
        assert!(listed.to_string().contains("shop/stock:1.0.0"), "{listed}");
    }
    shop.apply("--site plant-* --check").await;

    // The same holds for a deletion.
    for version in ["2.0.0", "1.0.0"] {
        shop.write("stock.yaml", &order(version, "").replace("name: order", "name: stock"));
        shop.apply("--site plant-* --prune").await;
    }
    for node in &cluster.nodes[1..] {
        let listed = Operator::at(node.endpoint()).json(&words("workflow list")).await;
        assert!(!listed.to_string().contains("shop/stock:2.0.0"), "{listed}");
    }

    let emptied = Checkout::new(&cluster, &operator, "emptied");
    emptied.write("fleet.yaml", "name: shop");
    emptied.refused("--prune-all", "at site plant-a still uses it").await;

    // A queue with a waiting job cannot be deleted.
    let plant = Operator::at(cluster.nodes[1].endpoint());
    plant.must(&words("queue pause old")).await;
    plant.must(&words("submit shop/order --queue old")).await;
    shop.write("fleet.yaml", &format!("{base}variables: {{shop: {{a: 1}}}}"));
    let states = |report: Value| json!([report["sites"][0]["state"], report["sites"][1]["state"]]);
    assert_eq!(states(shop.run("--site plant-* --prune").await.json(1)), json!(["failed", "planned"]));
    assert_eq!(operator.run(&words("variable get shop a --site plant-b")).await.code, Some(3));

    cluster.nodes[1].kill();
    let output = shop.run("--site plant-* --prune").await;
    assert_eq!(states(output.json(4)), json!(["unreachable", "applied"]));
    assert!(output.stderr.contains("not reached: plant-a"), "{output:#?}");
    assert_eq!(operator.must(&words("variable get shop a --site plant-b")).await, "1\n");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn apply_warns_if_no_other_node_confirms_a_workflow() {
    let mut cluster = Cluster::start("folder-copy", 2, 2).await;
    let shop = Checkout::new(&cluster, &ready_operator(&cluster).await, "shop");
    shop.write("fleet.yaml", "name: shop\n");
    shop.write("order.yaml", &order("1.0.0", ""));
    cluster.nodes[1].kill();

    let output = shop.run("--yes").await;
    let warning = "shop/order:1.0.0: no other node has confirmed a copy";
    assert!(output.stderr.contains(warning), "{output:#?}");
    assert!(text(&output.json(0)["warnings"][0]).contains(warning), "{output:#?}");
}
