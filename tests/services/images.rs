//! What the image of a container decides.

use serde_json::json;

use super::machine::Machine;
use crate::harness::node::binary;
use crate::harness::tool::words;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and podman"]
async fn version_whose_image_fails_its_own_check_is_rolled_back() {
    let machine = Machine::start("image-check", binary("fleetd")).await;
    machine.build("localhost/shop:1", "HEALTHCHECK --interval=1h CMD test -n \"$WORKS\"");
    let deploy = async |works: &str, check| {
        let shop = json!({
            "image": "localhost/shop:1",
            "command": ["sleep", "600"],
            "environment": { "WORKS": works },
            "healthcheck": check,
            "stop_signal": "SIGKILL",
            "deploy": { "update_config": { "monitor": "0s" } },
        });
        machine.admin.deploy_with(&json!({ "services": { "shop": shop } }), &words("-o json")).await
    };

    deploy("yes", json!(null)).await.json(0);
    let failed = deploy("", json!({ "interval": "1s", "retries": 2 })).await.json(1);
    assert_eq!(failed["services"][0]["status"], "rolled_back", "{failed}");
    deploy("", json!({ "disable": true })).await.json(0);
}
