//! The backup plan that a site stores.

use serde_json::json;

use super::{passphrase, path};
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::tool::{admin, text, words};
use crate::harness::wait::until;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stored_plan_backs_up_unless_the_file_has_one() {
    let mut cluster = Cluster::new_secured("backup-plan", 2);
    cluster.add_node(&["--config", &cluster.write_config("backup: {keep: 3}")]).await;
    let (operator, folder, file) = (admin(&cluster, 0), path(&cluster, "planned"), passphrase(&cluster, "pass"));
    let set = format!("backup plan set --to {folder} --passphrase-file {file} --schedule off");
    operator.until_accepted(&words(&set)).await;
    operator.must(&words("backup plan delete")).await;
    assert_eq!(operator.json(&words("backup plan show")).await["source"], json!(null));
    let inside = cluster.nodes[0].data_dir.join("backups").display().to_string();
    for (flags, reason) in [
        ("--keep 3".to_owned(), "needs a place"),
        (format!("--to {folder}"), "needs a passphrase"),
        ("--to relative --encrypt false".to_owned(), "absolute path"),
        (format!("--to {file}/below --encrypt false"), "the leader cannot write to"),
        (format!("--to {inside} --encrypt false"), "data directory"),
        (format!("--to {folder} --encrypt false --zone Moon"), "zone:"),
    ] {
        let refusal = operator.try_run(&words(&format!("backup plan set {flags}"))).await.unwrap_err();
        assert!(refusal.contains(reason), "{flags}: {refusal}");
    }

    operator.must(&words(&set)).await;
    let never = operator.try_run(&["backup", "plan", "set", "--schedule", "0 2 30 2 *"]).await.unwrap_err();
    assert!(never.contains("has no next time"), "{never}");
    operator.must(&["backup", "plan", "set", "--schedule", "0 2 29 2 *"]).await;
    let plan = operator.json(&["backup", "plan", "set", "--schedule", "* * * * * *", "--keep", "90"]).await;
    assert_eq!(json!([plan["source"], plan["to"], plan["keep"], plan["encrypt"]]), json!(["site", folder, 90, true]));
    let archive = until("a scheduled backup", START_BOUND, || async {
        let list = operator.json(&words("backup list")).await;
        let done = list["backups"].as_array().unwrap().iter().find(|backup| backup["state"] == "completed");
        done.map(|backup| text(&backup["place"])).ok_or_else(|| list.to_string())
    })
    .await;
    operator.must(&words("backup plan set --schedule off")).await;
    assert_eq!(operator.json(&["backup", "verify", &archive, "--passphrase-file", &file]).await["encrypted"], true);
    let other = passphrase(&cluster, "other");
    assert!(operator.try_run(&["backup", "verify", &archive, "--passphrase-file", &other]).await.is_err());
    let audit = operator.must(&words("audit list -o json")).await;
    for object in [json!(folder), json!(format!("deleted: {folder}"))] {
        assert!(audit.contains(&object.to_string()), "{object}: {audit}");
    }
    assert!(audit.contains("backup.plan") && !(audit + &cluster.nodes[0].all_logs()).contains("the passphrase pass"));
    assert!(operator.try_run(&words("role create planner --allow backup.plan")).await.is_err());

    let configured = path(&cluster, "configured");
    cluster.write_config(&json!({ "backup": { "to": configured, "encrypt": false } }).to_string());
    operator.must(&words("config reload")).await;
    let plan = operator.json(&words("backup plan show")).await;
    assert_eq!(json!([plan["source"], plan["to"], plan["hidesStored"]]), json!(["file", configured, true]));
    assert!(operator.try_run(&words("backup plan set --keep 2")).await.unwrap_err().contains("takes precedence"));
    assert!(text(&operator.json(&words("backup create")).await["backups"][0]["place"]).starts_with(&configured));
}
