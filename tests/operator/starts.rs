//! `workflow deploy` applies the start in a file, or fails.

use fleet_protocol::pb::v1;
use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::tool::{Operator, admin, send, text, words};
use crate::operations::folders::Checkout;

fn file(name: &str, version: &str, start: &Value) -> Vec<u8> {
    let mut document = json!({ "dsl": "1.0.3", "namespace": "shop", "name": name, "version": version });
    if !start.is_null() {
        document["metadata"] = json!({ "fleet": { "start": start } });
    }
    json!({ "document": document, "do": [{ "reply": { "set": { "version": version } } }] }).to_string().into_bytes()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deployment_creates_updates_and_removes_its_trigger() {
    let cluster = Cluster::start_secured("op-starts", 1, 2).await;
    let operator = admin(&cluster, 0);
    let port = cluster.nodes[0].http_port;
    operator.until_accepted(&words("trigger create taken --webhook --auth none --public")).await;
    let deploy = async |name: &str, version: &str, start: &Value| {
        let output = operator.run_with(&words("workflow deploy - -o json"), &file(name, version, start)).await;
        let deployed = output.json(output.code.expect("fleetctl exits"))["workflows"][0].clone();
        assert_eq!(output.code == Some(0), deployed["startError"].is_null(), "{deployed}");
        if let Some(secret) = deployed["start"][0]["secret"].as_str() {
            assert!(!output.stderr.contains(secret), "the secret is among the messages");
        }
        deployed
    };

    let webhook = json!({ "webhook": { "wait": true } });
    let secret = text(&deploy("pay", "1.0.0", &webhook).await["start"][0]["secret"]);
    assert_eq!(deploy("pay", "1.0.0", &webhook).await["start"][0]["change"], "unchanged");
    assert_eq!(deploy("pay", "1.1.0", &webhook).await["start"][0]["change"], "changed");

    // None of these may change the webhook.
    assert!(deploy("pay", "1.0.1", &Value::Null).await["start"].is_null());
    assert!(deploy("pay", "2.0.0-rc.1", &Value::Null).await["start"].is_null());
    let foreign = deploy("other", "1.0.0", &json!({ "webhook": {}, "name": "shop.pay" })).await;
    assert!(text(&foreign["startError"]).contains("runs shop/pay:1.1.0"), "{foreign}");
    assert!(deploy("other", "1.0.1", &Value::Null).await["start"].is_null());
    let poll = deploy("pay", "1.2.0", &json!({ "poll": { "source": { "set": "${ [] }" }, "key": ".id" } })).await;
    assert!(text(&poll["startError"]).contains("trigger delete shop.pay"), "{poll}");
    let open = deploy("pay", "1.2.1", &json!({ "webhook": { "auth": "anybody" } })).await;
    assert!(text(&open["startError"]).contains("requires a secret"), "{open}");

    team_is_sent_to_an_administrator(&operator, &webhook).await;

    let call = async |secret: &str| send(port, "POST", "/hooks/shop.pay", &[("X-API-Key", secret)], "{}").await;
    assert_eq!(call(&secret).await, (200, json!({ "version": "1.1.0" })));
    assert_eq!(call("wrong").await.0, 401);

    let stripe = deploy("pay", "1.3.0", &json!({ "webhook": { "auth": "stripe" } })).await;
    assert_eq!(stripe["start"][0]["needsSecret"], true);
    assert_eq!(call(&secret).await.0, 401);
    assert_eq!(deploy("pay", "2.0.0", &Value::Null).await["start"][0]["change"], "removed");
    assert_eq!(call(&secret).await.0, 404);

    deploy("inner", "1.0.0", &json!({ "webhook": { "auth": "apiKey" } })).await;
    let public = deploy("inner", "1.0.1", &webhook).await;
    assert!(text(&public["startError"]).contains("requires an API key"), "{public}");

    // A source is compared with that of the running version, also after a refusal.
    let watch = |list: &str| json!({ "poll": { "source": { "set": list }, "key": ".id" } });
    deploy("rows", "1.0.0", &watch("${ [] }")).await;
    for version in ["1.0.1", "1.0.2"] {
        let moved = deploy("rows", version, &watch("${ [{id: 1}] }")).await;
        assert!(text(&moved["startError"]).contains("trigger delete shop.rows"), "{moved}");
    }
    assert_eq!(deploy("rows", "1.0.3", &watch("${ [] }")).await["start"][0]["change"], "changed");
    deploy("rows", "1.0.4", &watch("${ [{id: 1}] }")).await;
    operator.must(&words("trigger set shop.rows --workflow shop/rows:1.0.4")).await;
    assert!(deploy("rows", "1.0.4", &watch("${ [{id: 1}] }")).await["startError"].is_string());

    // The version that should have removed the open webhook fails to do so.
    deploy("open", "1.0.0", &json!({ "webhook": { "auth": "anybody" } })).await;
    assert!(deploy("open", "1.0.1", &json!({ "webhook": {}, "name": "taken" })).await["startError"].is_string());
    assert!(text(&deploy("open", "1.0.2", &Value::Null).await["warnings"][0]).contains("trigger delete shop.open"));
    operator.must(&words("trigger delete shop.open --yes")).await;
    operator.must(&words("trigger create shop.open --webhook --auth none --workflow shop/open")).await;
    assert!(deploy("open", "1.0.3", &Value::Null).await["start"].is_null());
}

async fn team_is_sent_to_an_administrator(operator: &Operator, webhook: &Value) {
    let team = operator.with_key(&operator.create_key("team", &words("--role operator --namespaces shop")).await);
    let refused = team.run_with(&words("workflow deploy -"), &file("mine", "1.0.0", webhook)).await;
    assert!(refused.code != Some(0) && refused.stderr.contains("not all starts"), "{refused:?}");
    assert!(operator.try_run(&words("trigger get shop.mine")).await.is_err());
    let advice = team.run_with(&words("workflow deploy -"), &file("pay", "1.2.2", webhook)).await.stderr;
    assert!(advice.contains("administrator to deploy") && !advice.contains("trigger delete"), "{advice}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_client_or_site_neither_skips_nor_doubles_a_start() {
    let mut cluster = Cluster::start("op-start-sites", 1, 2).await;
    cluster.add_node(&["--site", "plant"]).await;
    let [office, plant] = [0, 1].map(|index| Operator::at(cluster.nodes[index].endpoint()));
    office.until_accepted(&words("trigger list --site plant")).await;
    office.until_accepted(&words("trigger create ready --webhook --auth none")).await;
    let deploy = async |through: &Operator, file: &[u8], code: i32| {
        through.run_with(&words("workflow deploy - -o json"), file).await.json(code)["workflows"][0].clone()
    };
    let poll = json!({ "poll": { "source": { "set": "${ [] }" }, "key": ".id" } });
    let timed = b"document: {dsl: 1.0.3, namespace: shop, name: timed, version: 1.0.0}
schedule: {cron: '0 2 1 1 *'}
do: [{a: {set: {a: 1}}}]";
    deploy(&office, &file("rows", "1.0.0", &poll), 0).await;
    assert!(deploy(&office, timed, 0).await["warnings"].is_null());

    for start in [&poll, &Value::Null] {
        let request = v1::DeployRequest { files: vec![file("rows", "9.0.0", start)], ..Default::default() };
        let refused = cluster.client().deploy(request).await.expect_err("the client would not apply it");
        assert!(refused.message.contains("would not apply"), "{refused}");
    }

    for name in ["shop/rows", "shop/timed"] {
        plant.until_accepted(&["workflow", "get", name]).await;
    }
    assert!(text(&deploy(&plant, timed, 0).await["warnings"][0]).contains("schedule delete shop/timed --site"));
    let second = deploy(&plant, &file("rows", "1.0.1", &poll), 1).await;
    assert!(text(&second["startError"]).contains("already exists at site"), "{second}");

    let folder = Checkout::new(&cluster, &plant, "folder");
    folder.write("fleet.yaml", "name: shop");
    for (start, reason) in [(&poll, "already exists at site"), (&Value::Null, "select that site too")] {
        folder.write("rows.json", &String::from_utf8_lossy(&file("rows", "1.0.2", start)));
        folder.refused("", reason).await;
    }
    assert_eq!(deploy(&plant, &file("rows", "1.0.2", &Value::Null), 0).await["start"][0]["change"], "removed");
    assert_eq!(office.run(&words("trigger get shop.rows")).await.code, Some(3));

    // An operator brings the trigger back for an old caller.
    plant.must(&words("trigger create shop.rows --webhook --auth none --workflow shop/rows:1.0.1")).await;
    for version in ["1.0.2", "1.0.3"] {
        let kept = deploy(&plant, &file("rows", version, &Value::Null), 0).await;
        assert!(kept["start"].is_null() && text(&kept["warnings"][0]).contains("trigger delete shop.rows"), "{kept}");
    }

    // The plant gets the trigger, although the workflow is deployed through the office.
    let served = Checkout::new(&cluster, &office, "served");
    served.write("fleet.yaml", "name: served");
    served.write("far.json", &String::from_utf8_lossy(&file("far", "1.0.0", &poll)));
    served.apply("--site plant").await;
    served.refused("", "already exists at site plant").await;
    assert_eq!(deploy(&office, &file("far", "1.0.1", &Value::Null), 0).await["start"][0]["change"], "removed");
    assert_eq!(plant.run(&words("trigger get shop.far")).await.code, Some(3));

    cluster.nodes[1].kill();
    let alone = deploy(&office, &file("far", "1.0.2", &poll), 0).await;
    assert_eq!(alone["start"][0]["change"], "created");
    assert!(text(&alone["warnings"][0]).contains("at site plant: the site does not respond"), "{alone}");
    for version in ["1.0.0", "1.0.1"] {
        assert!(deploy(&office, &file("plain", version, &Value::Null), 0).await["warnings"].is_null());
    }
}
