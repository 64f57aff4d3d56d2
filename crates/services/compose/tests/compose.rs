//! Compose files and the files of the runbook.

use fleet_compose::{Given, Options, Outcome, read, runbook};
use fleet_service_spec::{Declared, Protocol, ScalingRule};

fn compose(text: &str) -> Outcome<Vec<Declared>> {
    let files = [(".env", "TAG=7 # latest\r\nHOST=ignored"), ("web.env", "export A='$x'\nB=\"two\\n${TAG}\"")];
    let files = files.map(|(path, text)| (path.to_owned(), text.to_owned())).into();
    read(
        text.as_bytes(),
        &Options::default(),
        &mut Given { variables: [("HOST".into(), "shop.test".into())].into(), files },
    )
}

#[test]
fn stack_is_read_with_variables_merges_and_labels() {
    let (services, notices) = compose(
        "name: shop\nx-base: &base {image: 'app:${TAG}', command: sh -c 'echo $$A'}\nservices:\n  web:\n    <<: *base\n    \
         depends_on: [db]\n    env_file: web.env\n    environment: {VERSION: 1.10, PIN: 0123, D: '${NONE:-${TAG}}'}\n    \
         labels:\n      - traefik.http.routers.w.rule=Host(`${HOST}`)\n      \
         - traefik.http.services.w.loadbalancer.server.port=3000\n  db:\n    command: serve $$PORT\n    ports: [5432]\n    \
         deploy: {replicas: 2, resources: {limits: {cpus: 0.1, memory: 1.5G}}}\n",
    )
    .unwrap();
    let [db, web] = &services[..] else { panic!("{services:?}") };
    assert_eq!((db.name.as_str(), db.replicas, db.spec.summary().as_str()), ("shop/db", Some(2), "serve $PORT"));
    assert_eq!(
        (db.spec.limits.millicores, db.spec.limits.memory_bytes, db.spec.ports[0].published),
        (100, 3 << 29, Some(5432))
    );
    let (container, port) = (web.spec.container().unwrap(), &web.spec.ports[0]);
    assert_eq!((container.image.as_str(), container.command.join("|").as_str()), ("app:7", "sh|-c|echo $A"));
    assert_eq!(Vec::from_iter(web.spec.environment.values()), ["$x", "two\n7", "7", "0123", "1.10"]);
    assert_eq!(
        (port.target, port.published, port.protocol, port.hosts[0].as_str()),
        (3000, Some(80), Protocol::Http, "shop.test")
    );
    assert_eq!(Vec::from_iter(notices.iter().map(|notice| notice.line)), [10]);
}

#[test]
fn key_that_cannot_be_applied_is_refused_with_its_line() {
    for (key, expected) in [
        ("enviroment: {A: b}", "did you mean `environment`?"),
        ("privileged: true", "does not support this key"),
        ("ports: ['53:53/udp']", "TCP only"),
        ("volumes: ['./data:/data']", "absolute path"),
        ("volumes: ['data:/data']", "lacks `data`"),
        ("mem_limit: 512", "did you forget the unit?"),
        ("command: a && b", "needs a shell"),
        ("env_file: none.env", "does not exist"),
        ("user: ${WHO:?name one}", "must be set. name one"),
        ("labels: [traefik.http.routers.w.middlewares=auth]", "no middleware"),
    ] {
        let errors = compose(&format!("services:\n  web:\n    image: app\n    {key}\n")).unwrap_err();
        assert!(
            matches!(&errors[..], [only] if only.line == 4 && only.message.contains(expected)),
            "{key}: {errors:?}"
        );
    }
    assert!(compose("services: {web: {command: serve $PORT}}").unwrap_err()[0].message.contains("$$PORT"));
    assert!(compose("services: {web: {image: app, depends_on: [web]}}").unwrap_err()[0].message.contains("circle"));
}

#[test]
fn files_of_the_runbook_give_the_same_model() {
    let manifest = br#"{"deployment_order": ["b", "a"], "deployment_delay": 30, "services": {
        "a": {"image_tag": "a:1", "replicas": 3, "environment_variables": {"KEY": "$a"}}, "b": {"image_tag": "b:1"}}}"#;
    let (mut services, _) = runbook::read_manifest(manifest, &|name| Ok((name.parse()?, None)), &mut |_| {}).unwrap();
    let config =
        br#"{"a": {"rolling_update_config": {"update_monitor": "30s"}, "resource_limits": {"memory_limit": "512M"}}}"#;
    runbook::configure(config, &mut services, false).unwrap();
    let last = &services[1];
    assert_eq!(
        (last.replicas, last.depends_on[0].pause_ms, last.spec.environment["KEY"].as_str()),
        (Some(3), 30_000, "$a")
    );
    assert_eq!((last.spec.update.watch_ms, last.spec.limits.memory_bytes), (30_000, 512 << 20));
    let (policies, _) = runbook::read_policies(br#"{"a": {"scale_up_threshold": 90.0, "scale_up_step": 2}}"#).unwrap();
    assert_eq!(policies[0].1.rule, ScalingRule::Thresholds { up: 90.0, down: 30.0, up_step: 2, down_step: 1 });
}
