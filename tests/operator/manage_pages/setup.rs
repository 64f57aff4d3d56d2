//! Notifications, backups, secrets and passwords are set up on the pages, without a file.

use serde_json::json;

use super::{HELLO, Visitor, start};
use crate::harness::cluster::Cluster;
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, admin, send, text, until_api, words};

const NOTIFY: &str = "Notify me when this fails";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn page_of_a_queue_leads_to_its_notification() {
    let ((_cluster, operator, visitor), server) = (start("op-page-notify").await, Recorder::start().await);
    operator.until_accepted(&["queue", "create", "orders", "--workflow", HELLO]).await;
    let (queue, url) = ("/queues/orders", format!("{}/hidden-path", server.url()));
    assert!(visitor.page(queue).await.contains(NOTIFY));
    let (status, form) = visitor.try_press(queue, "receiver_webhook", &[("name", "a b"), ("url", &url)]).await;
    assert!(status == 400 && !form.contains("hidden-path"), "{form}");
    visitor.press(queue, "receiver_webhook", &[("name", "team"), ("url", &url)]).await;
    let rule = operator.json(&words("alert notification list")).await["notifications"][0].take();
    assert_eq!(json!([rule["kind"], rule["name"], rule["receiver"]]), json!(["queue", "orders", "team"]));

    visitor.press("/alerts", "receiver_webhook_set", &[("kinds", "alert")]).await;
    assert_eq!(operator.json(&words("alert list")).await["receivers"][0]["kinds"], json!(["alert"]));
    let page = visitor.page("/alerts").await;
    assert!(page.contains("queue orders") && !page.contains("hidden-path"), "{page}");
    let (remove, delete) = ("/ui/do/notification_remove?kind=queue&name=orders&receiver=team", "receiver_delete");
    assert_eq!(visitor.try_press("/alerts", delete, &[]).await.0 / 100, 4, "the notification needs it");
    assert_eq!(visitor.post(remove, std::iter::empty()).await.0, 303);
    visitor.press(queue, "notification_add", &[]).await;
    assert!(visitor.page("/alerts").await.contains("queue orders"), "an existing receiver can be chosen");
    assert_eq!(visitor.post(remove, std::iter::empty()).await.0, 303);
    visitor.press("/alerts", delete, &[]).await;
    assert!(visitor.page("/alerts").await.contains("Nobody is notified"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn form_sets_the_backup_plan_and_ends_the_advice() {
    let (cluster, operator, visitor) = start("op-page-plan").await;
    operator.until_accepted(&words("queue create orders")).await;
    assert!(visitor.page("/backups").await.contains("Set up backups"));
    let (folder, passphrase) = (cluster.root().join("backups").display().to_string(), "four unrelated long words");
    let mut entered = vec![("to", folder.as_str()), ("schedule", ""), ("passphrase", passphrase)];
    let (status, form) = visitor.try_press("/backups", "backup_plan_set", &entered).await;
    assert!(status == 400 && form.contains("repetition differ") && !form.contains(passphrase), "{form}");
    entered.push(("repeated", passphrase));
    visitor.press("/backups", "backup_plan_set", &entered).await;
    assert_eq!(operator.json(&words("backup plan show")).await["schedule"], json!(null), "an emptied field counts");
    visitor.press("/backups", "backup_plan_set", &[("keep", "3")]).await;
    let plan = operator.json(&words("backup plan show")).await;
    assert_eq!(json!([plan["to"], plan["schedule"], plan["keep"], plan["encrypt"]]), json!([folder, null, 3, true]));
    let page = visitor.page("/backups").await;
    assert!(page.contains(&folder) && !page.contains("Set up backups") && !page.contains("backup.to"), "{page}");
    assert_eq!(operator.json(&words("backup create")).await["backups"][0]["encrypted"], true);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn user_with_an_email_address_changes_the_password() {
    let cluster = Cluster::start_secured("op-page-password", 1, 2).await;
    let (operator, port, name) = (admin(&cluster, 0), cluster.nodes[0].http_port, "ann+ops@example.com");
    until_api(port).await;
    let stranger = Visitor { port, cookie: String::new() };
    stranger.until_shown("/auth/login", "fleetctl open").await;
    operator.until_accepted(&words("user create Ann+Ops@Example.com --role admin")).await;
    let first = text(&operator.json(&["user", "reset", name]).await["password"]);
    assert!(!stranger.page("/auth/login").await.contains("fleetctl open"));
    let refusal = operator.try_run(&["user", "set", name, "--use-provider"]).await.unwrap_err();
    assert!(refusal.contains("section `oidc`"), "{refusal}");

    let (ann, second) = (Visitor::signed_in(port, "ANN+ops@example.com", &first).await, "a second password");
    ann.press("/secrets", "secret_set", &[("name", "db"), ("value", "the value")]).await;
    let page = ann.page("/secrets").await;
    assert!(page.contains("No robot may use") && page.contains("robot.allow.secrets"), "{page}");
    for (current, new, repeated, reason) in [
        ("not the first", second, second, "current password is wrong"),
        (&first, "too short", "too short", "fewer than 12"),
        (&first, second, "another password", "repetition differ"),
    ] {
        let entered = [("password", current), ("newPassword", new), ("repeated", repeated)];
        let (status, form) = ann.try_press("/settings", "password_change", &entered).await;
        assert!(status == 400 && form.contains(reason) && !form.contains(&first), "{form}");
    }
    let entered = [("password", first.as_str()), ("newPassword", second), ("repeated", second)];
    assert!(ann.press("/settings", "password_change", &entered).await.contains("Your password is changed"));
    assert_eq!(ann.request("GET", "/settings", "").await.0, 303, "the session has ended");

    let body = json!({ "username": name, "password": second, "newPassword": "a third password" }).to_string();
    assert_eq!(send(port, "POST", "/api/v1/auth/password", &[], &body).await, (200, json!({ "user": name })));
    let changed = operator.run_with(&["user", "password", name], b"a third password\na fourth password\n").await;
    assert_eq!(changed.code, Some(0), "{changed:?}");
    for (password, status) in [(first.as_str(), 401), (second, 401), ("a fourth password", 200)] {
        let body = json!({ "username": name, "password": password }).to_string();
        assert_eq!(send(port, "POST", "/api/v1/auth/login", &[], &body).await.0, status, "{password}");
    }
    let key = operator.create_key("root", &words("--role admin")).await;
    let path = format!("/api/v1/users/{name}");
    let disabled = send(port, "PATCH", &path, &[("X-API-Key", &key)], r#"{"disabled": true}"#).await;
    assert_eq!((disabled.0, &disabled.1["name"]), (200, &json!(name)), "{disabled:?}");
    let audit = operator.must(&words("audit list -o json")).await;
    assert!(audit.contains("user.password") && audit.contains(&format!("user {name}")), "{audit}");
    assert!(!audit.contains(second) && !cluster.nodes[0].all_logs().contains(second));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn installing_a_playbook_warns_about_what_is_missing() {
    let mut cluster = Cluster::start("op-page-playbook", 2, 2).await;
    let visitor = Visitor { port: cluster.nodes[0].http_port, cookie: String::new() };
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.until_accepted(&words("workflow deploy docs/examples/hello.yaml")).await;
    until_api(visitor.port).await;
    let install = async |name: &str| {
        visitor.post(&format!("/ui/do/playbook_install?playbook=fleet%2F{name}"), std::iter::empty()).await
    };

    let (status, page) = install("daily-report").await;
    assert_eq!(status, 303, "{page}");

    cluster.nodes[1].kill();
    let (status, page) = install("backup").await;
    assert!(status == 200 && page.contains("other node has confirmed a copy"), "{status} {page}");
}
