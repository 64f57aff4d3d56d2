//! `workflow deploy` applies the start in a file, or fails.

use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::tool::{admin, send, text, words};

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

    let team = operator.with_key(&operator.create_key("team", &words("--role operator --namespaces shop")).await);
    let refused = team.run_with(&words("workflow deploy -"), &file("mine", "1.0.0", &webhook)).await;
    assert!(refused.code != Some(0) && refused.stderr.contains("not all starts"), "{refused:?}");
    assert!(operator.try_run(&words("trigger get shop.mine")).await.is_err());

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
}
