//! Compose files and the files of the runbook.

mod judge;
mod merging;
mod routes;

use fleet_compose::{Given, Named, Options, Outcome, Sources, read, runbook};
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
        ("privileged: true", "no privileged containers"),
        ("pid: host", "does not support this key"),
        ("ports: ['53:53/sctp']", "`tcp`, `udp`"),
        ("volumes: ['./nginx.conf:/etc/nginx.conf']", "use `configs`"),
        ("network_mode: host", "a network of its own"),
        ("environment: ['A={{.Task.Other}}']", "fills in only"),
        ("volumes: ['data:/data']", "lacks `data`"),
        ("labels: [traefik.http.services.w.loadbalancer.server.scheme=https]", "plain HTTP"),
        ("mem_limit: 512", "did you forget the unit?"),
        ("command: a && b", "needs a shell"),
        ("env_file: none.env", "does not exist"),
        ("user: ${WHO:?name one}", "must be set. name one"),
        ("labels: [traefik.http.routers.w.middlewares=auth]", "may be open without it"),
    ] {
        let errors = compose(&format!("services:\n  web:\n    image: app\n    {key}\n")).unwrap_err();
        assert!(
            matches!(&errors[..], [only] if only.line == 4 && only.message.contains(expected)),
            "{key}: {errors:?}"
        );
    }
    assert!(
        compose("services: {web: {image: a, scale: 2, deploy: {replicas: 1}}}").unwrap_err()[0]
            .message
            .contains("another value")
    );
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

/// Forms whose meaning is easy to get wrong.
const FORMS: &str = r#"
x-base: &base {image: "app:${TAG:-1}", stop_grace_period: 1m30s}
services:
  one:
    <<: *base
    command: sh -c 'echo "a b" $$HOME' two\ words "" "it's" "printf 'a\nb\tc'"
    entrypoint: [/bin/env, "${EMPTY:-default}", "${EMPTY-default}", "${TAG:+set}", "${NONE:-${TAG}}", "$TAG.x"]
    env_file: [first.env, {path: none.env, required: false}, second.env, {path: raw.env, format: raw}]
    environment: [SECOND=own, HASH, EQUALS=a=b, "SPACE= x ", FROM_SHELL]
    ports: ["8080:80", "127.0.0.1:9000-9001:90-91/tcp", {target: 443, published: "8443"}]
    mem_limit: 1.5g
    cpus: 0.25
  two:
    image: app@sha256:0000000000000000000000000000000000000000000000000000000000000000
    environment: {NUMBER: 7, TRUTH: true, QUOTED: "0123", EMPTY: "", LINES: "a\nb"}
    stop_grace_period: 1.5s
    deploy: {replicas: "3", resources: {limits: {memory: 512M, cpus: "1.5"}}}
"#;
const VARIABLES: &str = "TAG=7 # comment\nEMPTY=\n";
const FIRST: &str = "export PLAIN=a b\r\nSECOND=file\nSINGLE='$TAG \\n'\nDOUBLE=\"$TAG\\n\\\"\"\nHASH=a#b\nLONG=\"one\ntwo\"\nUSES=${PLAIN}!\n";
const SECOND: &str = "URL=${PLAIN:-none}/${EQUALS:-none}/${SECOND}/${TAG}\n";
const RAW: &str = "# comment\r\nRAW=\"pa$word\" #x\r\n";

#[test]
#[ignore = "needs Docker Compose"]
fn values_are_those_of_docker_compose() {
    let files =
        [("compose.yaml", FORMS), (".env", VARIABLES), ("first.env", FIRST), ("second.env", SECOND), ("raw.env", RAW)];
    let services = judge::compare_written(&files, &["compose.yaml"]);
    assert_eq!(Vec::from_iter(services.iter().map(|one| one.spec.stop_grace_ms)), [Some(90_000), Some(1_500)]);
}

#[test]
fn variables_of_compose_select_namespace_and_profiles() {
    let mut given = Given {
        files: [(".env".into(), "COMPOSE_PROJECT_NAME=shop\nCOMPOSE_PROFILES=a,b".into())].into(),
        ..Given::default()
    };
    let (services, _) =
        read(b"{name: other, services: {web: {image: x, profiles: [b]}}}", &Options::default(), &mut given).unwrap();
    assert_eq!(services[0].name.as_str(), "shop/web");
}

#[test]
fn saved_forms_and_implied_values_are_read() {
    let mut given = Given { files: [(".env".into(), "A=1\rB=2\r".into())].into(), ..Given::default() };
    let file = "name: shop\nservices:\n  task: {image: x}\n  web:\n    image: ${COMPOSE_PROJECT_NAME}:$A.$B\n    privileged: false\n    \
                ports: [80:80/TCP]\n    depends_on: {task: {condition: service_completed_successfully}}";
    let (services, notices) = read(file.as_bytes(), &Options::default(), &mut given).unwrap();
    let [task, web] = &services[..] else { panic!("{services:?}") };
    assert_eq!(
        (web.spec.summary().as_str(), task.spec.is_task, task.spec.restart.after_success),
        ("shop:1.2", true, false)
    );
    assert_eq!(Vec::from_iter(notices.iter().map(|notice| notice.line)), [3]);
    let errors = compose("services: {web: {image: 'app:$NONE'}}").unwrap_err();
    assert!(errors.iter().any(|error| error.message.contains("`NONE` is not set")), "{errors:?}");
}

#[test]
fn writable_storage_stops_first_or_gets_a_notice() {
    let start_first = "deploy: {update_config: {order: start-first}}";
    for (keys, stops_first, notice) in [
        ("volumes: ['/srv/db:/data']".to_owned(), true, ""),
        ("volumes: [/data]".to_owned(), true, ""),
        (
            "volumes: ['/srv/db:/data:ro', '/var/run/docker.sock:/docker.sock', '/etc/localtime:/etc/localtime']"
                .to_owned(),
            false,
            "",
        ),
        ("volumes: ['/srv/logs:/logs', /cache], x-fleet: {stateless: true}".to_owned(), false, ""),
        ("volumes: ['/srv/db:/data'], scale: 2".to_owned(), true, "replicas on one node write to /data"),
        (
            "volumes: ['/srv/db:/data'], x-fleet: {canary: {replicas: 1}}".to_owned(),
            false,
            "two versions write to /data",
        ),
        (format!("volumes: ['/srv/db:/data'], {start_first}"), false, "two versions write to /data"),
        (format!("volumes: [/data], {start_first}"), false, "an update loses the data in /data"),
    ] {
        let (services, notices) = compose(&format!("services: {{db: {{image: 'db:1', {keys}}}}}")).unwrap();
        let notices: String = notices.into_iter().map(|notice| notice.message).collect();
        assert_eq!(services[0].spec.stops_first(), stops_first, "{keys}");
        assert!(notices.contains(notice) && notices.is_empty() == notice.is_empty(), "{keys}: {notices}");
    }
}

#[test]
fn expansion_has_a_limit() {
    let tenfold = (1..12).map(|step| format!("A{step}={}\n", format!("${{A{}}}", step - 1).repeat(10)));
    let many_uses = (0..500).map(|number| format!("s{number}: {{image: a, configs: [c]}}, ")).collect::<String>();
    for (services, variables) in [
        (format!("web: {{image: a, command: '{}'}}", "${A}".repeat(40_000)), String::new()),
        ("web: {image: a}".to_owned(), format!("A0=xxxxxxxxxx\n{}", tenfold.collect::<String>())),
        (many_uses, String::new()),
    ] {
        let file = format!("services: {{{services}}}\nconfigs: {{c: {{environment: A}}}}");
        let mut given =
            Given { variables: [("A".into(), "x".repeat(60_000))].into(), files: [(".env".into(), variables)].into() };
        let errors = read(file.as_bytes(), &Options::default(), &mut given).unwrap_err();
        assert!(matches!(&errors[..], [only] if only.message.contains("more than 16 MiB")), "{errors:?}");
    }
}

#[test]
fn harmless_keys_are_applied() {
    let file = r#"
name: net
services:
  db: {image: 'db:1'}
  web:
    image: web:1
    platform: linux/amd64
    links: ['db:store']
    ports: ['53:5353/udp']
    extra_hosts: ['machine:host-gateway']
    environment: ['UP={{ index .Service.Labels "com.docker.stack.namespace" }}_db {{ .Task.Slot }} {{ other }}']
    volumes:
      - /srv/a:/a:ro,Z
      - {type: tmpfs, target: /cache, tmpfs: {size: 2m}}
      - ./web.conf:/etc/web.conf
      - ./init/:/init:ro
      - ./data:/data
"#;
    let files = [("./web.conf", "a"), ("./init/", "sub/1.sh"), ("./init/sub/1.sh", "#!/bin/sh"), ("./data/", "")];
    let mut given =
        Given { files: files.map(|(path, text)| (path.to_owned(), text.to_owned())).into(), ..Given::default() };
    let (services, notices) = read(file.as_bytes(), &Options::default(), &mut given).unwrap();
    let [db, web] = &services[..] else { panic!("{services:?}") };
    let container = web.spec.container().unwrap();

    assert_eq!((db.spec.aliases[0].as_str(), &web.depends_on[0].service), ("store", &db.name));
    assert_eq!(container.options, ["--platform=linux/amd64", "--tmpfs=/cache:size=2097152", "--publish=53:5353/udp"]);
    assert_eq!(container.extra_hosts[0].1, "198.19.15.255");
    assert_eq!(web.spec.environment["UP"], "net_db {{.Task.Slot}} {{ other }}");
    assert_eq!((web.spec.mounts[0].label, web.spec.placement.per_node_max), (Some('Z'), Some(1)));
    let configs = web.spec.files.iter().map(|file| (file.target.as_str(), file.is_program));
    assert_eq!(Vec::from_iter(configs), [("/etc/web.conf", false), ("/init/sub/1.sh", true)]);
    assert!(web.spec.volumes().next().unwrap().starts_with("folder-data-"));
    assert_eq!(Vec::from_iter(notices.iter().map(|notice| notice.line)), [9, 15, 16, 17]);
}

#[test]
fn build_without_an_image_is_the_only_error() {
    let errors = compose("services: {web: {build: ., user: me, volumes: [/data]}}").unwrap_err();
    assert!(matches!(&errors[..], [only] if only.message.contains("builds no image")), "{errors:?}");
}

#[test]
fn volume_has_a_driver_unless_that_could_reach_the_files_of_the_node() {
    let with = |volume: &str| {
        compose(&format!("services: {{db: {{image: a, volumes: ['data:/d']}}}}\nvolumes: {{data: {volume}}}"))
    };
    for (volume, driver, option) in [
        ("{driver: rexray/dobs, driver_opts: {size: 1}}", "rexray/dobs", "1"),
        ("{driver_opts: {type: nfs, o: 'addr=nas,rw', device: ':/data'}}", "local", ":/data"),
        ("{driver: local, driver_opts: {size: 1g}}", "local", "1g"),
    ] {
        let (services, notices) = with(volume).unwrap();
        let found = &services[0].spec.drivers["data"];
        assert_eq!((found.name.as_str(), found.options.values().next().unwrap().as_str()), (driver, option));
        assert!(notices[0].message.contains("stay on one node"));
    }

    let folder = &with("{driver_opts: {type: none, o: bind, device: /srv}}").unwrap().0[0].spec;
    assert_eq!((folder.mounts[0].data_folder(), folder.drivers.len()), (Some("/srv"), 0));
    for options in [
        "type: nfs, o: 'addr=a,rbind', device: /",
        "type: overlay, o: 'lowerdir=/var', device: overlay",
        "type: ext4, device: /dev/sda",
        "type: nfs, device: /, TYPE: none",
    ] {
        assert!(
            with(&format!("{{driver_opts: {{{options}}}}}")).unwrap_err()[0].message.contains("the driver `local`")
        );
    }
    let process = "services: {db: {command: a, volumes: ['data:d']}}\nvolumes: {data: {driver: rexray}}";
    assert!(compose(process).unwrap_err()[0].message.contains("only the volume of a container"));
}

#[test]
fn external_config_is_a_stored_secret() {
    let file = "services: {web: {image: a, configs: [site]}}\nconfigs: {site: {external: true, name: site-2}}";
    let (services, notices) = compose(file).unwrap();
    let secret = &services[0].spec.secrets[0];
    assert_eq!((secret.name.as_str(), secret.target.as_str()), ("site-2", "/site"));
    assert!(notices[0].message.contains("`fleetctl secret set site-2`"));
}

#[test]
fn refusal_of_a_canary_names_its_cause() {
    for (keys, cause) in [
        ("volumes: ['data:/data']", "the volume `data` at once; if that is safe, set `deploy.update_config.order"),
        ("deploy: {update_config: {order: stop-first}}", "cannot be `stop-first`"),
    ] {
        let service = format!("{{image: a, x-fleet: {{canary: {{replicas: 1}}}}, {keys}}}");

        let errors = compose(&format!("services: {{db: {service}}}\nvolumes: {{data: {{}}}}")).unwrap_err();

        assert!(errors.iter().any(|error| error.message.contains(cause)), "{errors:?}");
    }
}

#[test]
fn service_knows_the_unselected_services_of_its_file() {
    let (services, _) = compose("services: {db: {image: a}, backup: {image: a, profiles: [night]}}").unwrap();

    assert_eq!(Vec::from_iter(&services[0].file_services), ["backup", "db"]);
}

#[test]
fn file_whose_owner_matters_has_a_notice() {
    for (target, has_notice) in
        [("/var/spool/cron/crontabs/root", true), ("/etc/logrotate.d/a", true), ("/etc/a.conf", false)]
    {
        let service = format!("{{image: a, configs: [{{source: c, target: {target}}}]}}");

        let (_, notices) = compose(&format!("services: {{web: {service}}}\nconfigs: {{c: {{content: a}}}}")).unwrap();

        assert_eq!(notices.iter().any(|notice| notice.message.contains("may be ignored")), has_notice, "{target}");
    }
}

#[test]
fn volume_has_a_notice_until_it_is_deployed() {
    let file = "services: {db: {image: a, volumes: ['ext:/e', 'old:/o']}}\nvolumes: {ext: {name: ext}, old: {}}";
    let sources = Sources { files: vec![Named("compose.yaml", file.as_bytes())], ..Sources::default() };

    let (services, first) = sources.declare(&|name| Ok((name.parse()?, None)), &mut Given::default()).unwrap();
    let (_, second) =
        sources.declare(&|name| Ok((name.parse()?, Some(services[0].spec.clone()))), &mut Given::default()).unwrap();

    assert!(matches!(&first[..], [only] if only.contains("`ext`, `old`, without any data")), "{first:?}");
    assert!(first[0].contains("other namespaces get other volumes") && first[0].contains("cp -a"), "{first:?}");
    assert!(second.is_empty(), "{second:?}");
}

#[test]
fn surprising_restart_policy_has_a_notice() {
    let waiter = ", web: {image: a, depends_on: {db: {condition: service_completed_successfully}}}";
    for (keys, other, expected) in [
        ("restart: on-failure", "", Some("stays down")),
        ("restart: on-failure", waiter, None),
        ("restart: on-failure, ports: ['80:80']", "", None),
        ("restart: 'no', ports: ['80:80']", "", Some("stays down")),
        ("restart: 'no'", "", None),
        ("deploy: {restart_policy: {delay: 24h}}", "", Some("no schedule")),
        ("deploy: {restart_policy: {delay: 60s}}", "", None),
    ] {
        let (_, notices) = compose(&format!("services: {{db: {{image: a, {keys}}}{other}}}")).unwrap();

        let is_said = |text: &&str| notices.iter().any(|notice| notice.message.contains(*text));
        assert_eq!(["stays down", "no schedule"].into_iter().find(is_said), expected, "{keys}{other}");
    }
}

#[test]
fn difference_from_swarm_has_a_notice() {
    for (keys, top, text, has_notice) in [
        ("hostname: 'w{{.Task.Slot}}'", "", "cannot resolve", true),
        ("hostname: w", "", "cannot resolve", false),
        ("user: '${TAG:-1}', deploy: {replicas: 1}", "", "`TAG` comes from `.env`", true),
        ("user: '${HOST:-1}$${TAG:-1}', deploy: {replicas: 1}", "", ".env", false),
        ("user: '${TAG:-1}'", "", ".env", false),
        ("ports: ['8125/udp']", "", "is dropped", true),
        ("ports: ['8125:8125/udp']", "", "not by the name", true),
        ("expose: ['8125/udp']", "", "only to its ports for TCP", true),
        ("environment: {A: 'udp://stats:8125'}", "", "is dropped", true),
        ("environment: {A: 'udp://stats.test:8125'}", "", "is dropped", false),
        ("deploy: {restart_policy: {delay: 1h}}", "", "fails the deployment", true),
        ("networks: [n]", "networks: {n: {external: true}}", "other namespaces", true),
        ("networks: [n]", "networks: {n: {driver: overlay}}", "other namespaces", false),
    ] {
        let file = format!("services: {{stats: {{image: a}}, web: {{image: a, {keys}}}}}\n{top}");

        let (_, notices) = compose(&file).unwrap();

        assert_eq!(notices.iter().any(|notice| notice.message.contains(text)), has_notice, "{file}");
    }
}
