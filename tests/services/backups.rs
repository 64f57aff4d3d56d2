//! A site that is restored from a backup runs its services again, once it is released.

use serde_json::json;

use super::Site;
use crate::harness::node::binary;
use crate::harness::services::{SERVICE_BOUND, fetch, is_settled, web};
use crate::harness::tool::words;
use crate::harness::wait::until;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restored_site_has_its_services_and_their_history() {
    let mut site = Site::start("backup", 1).await;
    for answer in ["one", "two"] {
        site.admin.deploy("web", &web(answer, site.port, 2, &json!({}))).await;
    }
    let (archive, passphrase) = (site.path("site.backup"), site.write("passphrase", "a long sentence for the test"));
    site.admin.must(&["backup", "create", "--to", &archive, "--passphrase-file", &passphrase]).await;
    site.cluster.nodes[0].end();
    let before = site.cluster.wipe(0);
    let node = &site.cluster.nodes[0];
    let mut restore = std::process::Command::new(binary("fleetd"));
    restore.args([
        "restore",
        &archive,
        "--passphrase-file",
        &passphrase,
        "--name",
        &node.name,
        "--listen",
        &node.endpoint(),
    ]);
    let restored = restore.arg("--data-dir").arg(&node.data_dir).output().unwrap();
    assert!(restored.status.success(), "{restored:?}");
    site.cluster.start_node(0);
    site.admin = site.admin.with_credential(before.join("admin.json"));

    site.admin.until_service("web", "listed", |service| service["version"] == 2).await;
    until("a refusal", SERVICE_BOUND, || async {
        let refused = site.admin.run(&words("service restart web")).await.stderr;
        if refused.contains("fleetctl backup release") { Ok(()) } else { Err(refused) }
    })
    .await;
    assert!(fetch(site.at(0), "/").await.is_err(), "the old site may still run them");
    assert_eq!(site.admin.run(&words("service validate --service all")).await.code, Some(1));
    site.admin.must(&words("backup release")).await;
    assert!(until("a replica", SERVICE_BOUND, || fetch(site.at(0), "/")).await.starts_with("two "));
    site.admin.until_service("web", "settled", is_settled).await;
    site.admin.must(&words("service rollback web")).await;
    assert!(fetch(site.at(0), "/").await.unwrap().starts_with("one "));
}
