//! Rolling updates, canaries, failures and rollbacks.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::Site;
use crate::harness::node::actor_links_enabled;
use crate::harness::raw::metric_at;
use crate::harness::services::{Load, SERVICE_BOUND, fetch, is_settled, of_replicas, process, web};
use crate::harness::tool::{send, text, words};
use crate::harness::wait::until;

/// The versions that answer 12 requests at each node.
async fn answers(site: &Site) -> Vec<String> {
    let mut answers = BTreeSet::new();
    for address in site.addresses().repeat(12) {
        answers.insert(fetch(address, "/").await.expect("it responds").split(' ').next().expect("a word").to_owned());
    }
    answers.into_iter().collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: twenty rollouts"]
async fn twenty_rollouts_under_load_lose_no_request() {
    let site = Site::start("rollouts", 3).await;
    site.admin.deploy("web", &web("v0", site.port, 3, &json!({}))).await;
    let service = site.admin.json(&words("service get web")).await;
    assert_eq!(of_replicas(&service, "node"), ["node-1", "node-2", "node-3"]);
    let load = Load::start(&site.addresses());
    for number in 1..=20 {
        // Every fourth version is balanced by connection.
        let more = json!({ "x-fleet": { "protocol": if number % 4 == 0 { "tcp" } else { "http" } } });
        site.admin.deploy("web", &web(&format!("v{number}"), site.port, 3, &more)).await;
        assert_eq!(answers(&site).await, [format!("v{number}")]);
    }
    let (answers, errors) = load.stop().await;
    assert_eq!(errors, [""; 0], "of {} requests", answers.len());
    assert_eq!(answers.iter().filter_map(|answer| answer.split(' ').next()).collect::<BTreeSet<_>>().len(), 21);
    let leader = site.cluster.nodes[site.cluster.leader(&site.cluster.up()).await].http_address();
    let way = if actor_links_enabled() { "link" } else { "grpc" };
    assert!(metric_at(leader, &format!("fleet_service_questions_total{{over=\"{way}\"}}")).await.unwrap() > 20.0);
}

fn statuses(history: &Value) -> Vec<String> {
    let line = |one: &Value| format!("{} {} {}", one["version"], text(&one["cause"]), text(&one["status"]));
    history["deployments"].as_array().expect("a list").iter().rev().map(line).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_version_rolls_back_with_its_evidence() {
    let site = Site::start("failure", 1).await;
    for answer in ["one", "two"] {
        site.admin.deploy("web", &web(answer, site.port, 2, &json!({}))).await;
    }
    let load = Load::start(&site.addresses());
    let crashing = web("three", site.port, 3, &json!({ "environment": { "EXIT": "3" } }));
    let failed = site.admin.deploy_with(&json!({ "services": { "web": crashing } }), &[]).await;
    assert_eq!(failed.code, Some(1), "{failed:#?}");
    for part in ["default/web was rolled back to version 2", "exit code: 3", "cannot read its settings"] {
        assert!(failed.stderr.contains(part), "{part}: {failed:#?}");
    }
    let more = json!({ "environment": { "SICK": site.write("sick", "") }, "x-fleet": { "check": { "start": "1s" } } });
    let failed = site
        .admin
        .deploy_with(&json!({ "services": { "web": web("four", site.port, 2, &more) } }), &words("-o json"))
        .await;
    let outcome = &failed.json(1)["services"][0];
    assert_eq!((&outcome["status"], &outcome["version"]), (&json!("rolled_back"), &json!(2)), "{outcome}");
    assert!(text(&outcome["failure"]["check"]).contains("GET /health: status 503"), "{outcome}");
    let (all, errors) = load.stop().await;
    assert!(errors.is_empty() && all.iter().all(|answer| answer.starts_with("two ")), "{errors:?}");
    assert_eq!(site.admin.json(&words("service get web")).await["wanted"], 2, "the number goes back too");

    site.admin.must(&words("service rollback --service web --target-version 1")).await;
    assert_eq!(answers(&site).await, ["one"]);
    let expected = [
        "1 deploy completed",
        "2 deploy completed",
        "3 deploy rolled_back",
        "4 deploy rolled_back",
        "1 rollback completed",
    ];
    assert_eq!(statuses(&site.admin.json(&words("service history web")).await), expected);
    let incident = until("the incident to end", SERVICE_BOUND, || async {
        let incident = site.admin.json(&words("incident show 1")).await;
        if incident["state"] == "resolved" { Ok(incident) } else { Err(incident.to_string()) }
    })
    .await;
    assert_eq!(incident["title"], "Service default/web has a failed deployment");
    assert!(text(&incident["timeline"][0]["text"]).ends_with("Rolling back to version 2."), "{incident}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn canary_waits_and_emergency_does_not() {
    let site = Site::start("canary", 1).await;
    let version = |answer| json!({ "services": { "web": web(answer, site.port, 2, &json!({ "x-fleet": { "canary": { "replicas": 1 } } })) } });
    let status = async |answer, flags| {
        site.admin.deploy_with(&version(answer), &words(flags)).await.json(0)["services"][0]["status"].take()
    };
    assert_eq!(status("one", "-o json").await, "completed");
    assert_eq!(status("two", "-o json --dry-run").await, "planned");
    assert_eq!(site.admin.json(&words("service get web")).await["version"], 1);
    assert_eq!(status("two", "-o json").await, "awaiting_promotion");
    assert_eq!(of_replicas(&site.admin.json(&words("service get web")).await, "version"), ["1", "1", "2"]);
    assert_eq!(site.admin.run(&words("service validate --service all")).await.code, Some(1));
    site.admin.must(&words("service promote web")).await;
    assert_eq!(answers(&site).await, ["two"]);
    assert_eq!(status("three", "-o json --emergency").await, "completed");
    assert_eq!(answers(&site).await, ["three"]);
    site.admin.must(&words("service validate --service all")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn file_is_deployed_whole_and_in_order_or_not_at_all() {
    let site = Site::start("order", 1).await;
    let migration =
        |command: &str| json!({ "command": ["sh", "-c", command], "restart": "no", "working_dir": site.path("") });
    let waits = json!({ "depends_on": { "migrate": { "condition": "service_completed_successfully" } }, "working_dir": site.path("") });
    let file =
        |migration: Value, web: Value| json!({ "name": "shop", "services": { "web": web, "migrate": migration } });
    let good = web("one", site.port, 1, &waits);
    for (wrong, expected) in [
        (json!({ "enviroment": {} }), "did you mean `environment`?"),
        (json!({ "x-fleet": { "tags": ["gpu"] } }), "the tag `gpu` is missing"),
        (json!({ "x-fleet": { "secrets": { "KEY": "none" } } }), "secret `none` does not exist"),
        (json!({ "deploy": { "resources": { "reservations": { "cpus": 4_000 } } } }), "smaller than the reservation"),
    ] {
        let refused = site.admin.deploy_with(&file(migration("true"), process("one", &wrong)), &[]).await;
        assert!(refused.code != Some(0) && refused.stderr.contains(expected), "{refused:#?}");
        assert_eq!(site.admin.json(&words("service list")).await["services"], json!([]));
    }
    let failed = site.admin.deploy_with(&file(migration("exit 4"), good.clone()), &[]).await;
    assert!(failed.code == Some(1) && failed.stderr.contains("exit code: 4"), "{failed:#?}");
    assert_eq!(site.admin.json(&words("service get web")).await["replicas"], json!([]));
    let done = site.admin.deploy_with(&file(migration("sleep 0.3; echo new >>schema"), good), &[]).await;
    assert_eq!(done.code, Some(0), "{done:#?}");
    assert_eq!(fetch(site.at(0), "/read/schema").await.unwrap(), "new\n");
    assert!(is_settled(&site.admin.json(&words("service get shop/web")).await));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn file_larger_than_a_log_entry_is_deployed_whole() {
    let site = Site::start("large", 1).await;
    let service = |number: usize| {
        let more =
            json!({ "environment": { "FILLER": number.to_string().repeat(60_000) }, "deploy": { "replicas": 0 } });
        (format!("s{number}"), process("one", &more))
    };
    let mut services: serde_json::Map<_, _> = (0..7).map(service).collect();
    services.insert(
        "web".to_owned(),
        web("last", site.port, 1, &json!({ "environment": { "FILLER": "x".repeat(90_000) } })),
    );
    let output = site.admin.deploy_with(&json!({ "services": services }), &words("-o json")).await.json(0);
    assert_eq!(output["services"].as_array().map(Vec::len), Some(8));
    assert_eq!(fetch(site.at(0), "/variable/FILLER").await.unwrap().len(), 90_000);
    let refused =
        site.admin.deploy_with(&json!({ "services": { "web": process(&"x".repeat(99_000), &json!({})) } }), &[]).await;
    assert!(refused.code == Some(2) && refused.stderr.contains("the limit is 98304"), "{refused:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn canary_with_a_time_promotes_itself() {
    let site = Site::start("promotion", 1).await;
    for answer in ["one", "two"] {
        let more = json!({ "x-fleet": { "canary": { "promote-after": "1s" } } });
        site.admin.deploy("web", &web(answer, site.port, 2, &more)).await;
    }
    assert_eq!(answers(&site).await, ["two"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn taken_port_and_files_of_other_replicas_fail_deployments() {
    let site = Site::start("refusals", 1).await;
    let _taken = std::net::TcpListener::bind(site.at(0)).unwrap();
    let named = |host: &str| web(host, site.port, 1, &json!({ "x-fleet": { "hosts": [host] } }));
    let services = json!({ "a": named("a.test"), "b": named("b.test"), "c": process("c", &json!({ "volumes": ["/dev/shm:shared"] })) });
    let failed = site.admin.deploy_with(&json!({ "services": services }), &words("-o json")).await.json(1);
    for (index, reason) in ["in use", "in use", "files of other replicas"].into_iter().enumerate() {
        assert!(text(&failed["services"][index]["failure"]["reason"]).contains(reason), "{failed}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_secret_is_a_problem_and_refuses_a_restart() {
    let site = Site::start("deleted", 1).await;
    assert_eq!(site.admin.run_with(&words("secret set key"), b"s3cret").await.code, Some(0));
    site.admin.deploy("web", &process("one", &json!({ "x-fleet": { "secrets": { "KEY": "key" } } }))).await;
    site.admin.must(&words("secret delete key")).await;
    let service = site.admin.json(&words("service get web")).await;
    assert!(service["healthy"] == 1 && text(&service["problem"]).contains("`key` does not exist"), "{service}");
    assert!(site.admin.try_run(&words("service restart web")).await.unwrap_err().contains("`key` does not exist"));

    assert_eq!(site.admin.run_with(&words("secret set key"), b"first").await.code, Some(0));
    let with_canary = json!({ "x-fleet": { "secrets": { "KEY": "key" }, "canary": { "replicas": 1 } } });
    site.admin.deploy("careful", &process("one", &with_canary)).await;
    let changed = site.admin.run_with(&words("secret set key"), b"second").await;
    assert!(changed.stderr.contains("careful: a change of the secret `key` reaches"), "{changed:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn version_that_hangs_in_its_watch_time_is_rolled_back() {
    let site = Site::start("hanging", 1).await;
    let watched = json!({ "deploy": { "update_config": { "monitor": "300ms" } } });
    site.admin.deploy("web", &web("one", site.port, 1, &watched)).await;
    let mut hanging = web("two", site.port, 1, &watched);
    (hanging["environment"]["HANG"], hanging["x-fleet"]["deadline"]) = (json!("yes"), json!("2s"));
    let outcome = site.admin.deploy_with(&json!({ "services": { "web": hanging } }), &words("-o json")).await.json(1);
    assert_eq!(outcome["services"][0]["status"], "rolled_back");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn version_that_passes_its_check_but_fails_requests_is_rolled_back() {
    let site = Site::start("broken", 1).await;
    site.admin.deploy("web", &web("one", site.port, 2, &json!({}))).await;
    let load = Load::start(&site.addresses());

    let more = json!({ "environment": { "BROKEN": "yes" }, "deploy": { "update_config": { "monitor": "1m" } } });
    let file = json!({ "services": { "web": web("two", site.port, 2, &more) } });
    let failed = &site.admin.deploy_with(&file, &words("-o json")).await.json(1)["services"][0];
    assert_eq!(failed["status"], "rolled_back");
    assert!(text(&failed["failure"]["reason"]).contains("its replicas have failed"), "{failed}");
    load.stop().await;

    let key = format!("Bearer {}", site.admin.create_key("ops", &words("--role operator")).await);
    let path = "/api/v1/services/web?change=update&deployment=2";
    let (_, service) = send(site.cluster.nodes[0].http_port, "GET", path, &[("authorization", &key)], "").await;
    assert_eq!(service["outcome"], json!({ "status": "rolled_back", "failure": failed["failure"] }));
}
