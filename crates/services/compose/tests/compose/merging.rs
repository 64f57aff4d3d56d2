//! Several files, and `extends`.

use fleet_compose::runbook::LookupError;
use fleet_compose::{Given, Named, Options, Sources};

use crate::{compose, judge};

const BASE: &str = r#"
services:
  web:
    extends: {file: common/app.yaml, service: app}
    image: web:1
    command: [serve, --all]
    environment: [A=base, B=base, GONE=base, FROM_SHELL=base]
    ports: ["8080:80", "8443:443"]
    volumes: ["data:/data", "/srv/logs:/logs"]
    depends_on: [db]
    cap_add: [NET_RAW]
    healthcheck: {test: [CMD, old, check], interval: 5s}
  worker: {extends: web, ports: !reset [], command: work}
  db: {image: "db:1", user: first, ports: ["5432:5432"], environment: {KEPT: a, DROPPED: b}}
  debug: {image: "debug:1"}
volumes: {data: {}, other: {}}
"#;
const COMMON: &str = r#"
services:
  root: {image: "root:1", working_dir: /root, mem_limit: 64m, env_file: app.env}
  app: {extends: root, environment: {A: common, C: "${TAG}"}, volumes: ["/srv/old:/logs"]}
"#;
const OVERRIDE: &str = r#"
services:
  web:
    command: serve --few
    environment: {B: later, GONE: null, FROM_SHELL: null}
    ports: ["8080:80", "9090:90"]
    volumes: ["${PLACE:-other}:/data:ro"]
    depends_on: {cache: {condition: service_started}}
    cap_add: [NET_RAW, SYS_TIME]
    healthcheck: {test: [CMD, new]}
  db: {user: !reset null, ports: !override ["6543:5432"], environment: {DROPPED: !reset null}}
  debug: !reset null
  cache: {image: "cache:1"}
"#;

#[test]
#[ignore = "needs Docker Compose"]
fn merged_values_are_those_of_docker_compose() {
    let files = [
        ("compose.yaml", BASE),
        ("later.yaml", OVERRIDE),
        ("common/app.yaml", COMMON),
        ("common/app.env", "D=beside common"),
        (".env", "TAG=7"),
    ];
    assert_eq!(judge::compare_written(&files, &["compose.yaml"]).len(), 4);
    assert_eq!(judge::compare_written(&files, &["compose.yaml", "later.yaml"]).len(), 4);
}

#[test]
fn problem_names_the_file_that_has_it() {
    let first = "services:\n  web:\n    extends: {file: base.yaml, service: web}\n    pid: host\n";
    let files = vec![Named("first.yaml", first.as_bytes()), Named("second.yaml", b"services:\n  web: {mem_limit: 5}")];
    let mut given =
        Given { files: [("base.yaml".into(), "\nservices:\n  web: {image: '-a'}".into())].into(), ..Given::default() };
    let sources = Sources { files, options: Options::default(), ..Sources::default() };

    let errors = sources.declare(&|name| Err(LookupError::Unresolved(name.to_owned())), &mut given).unwrap_err();
    let places = errors.iter().map(|error| error.split_once(": ").unwrap().0);
    assert_eq!(Vec::from_iter(places), ["first.yaml:4", "base.yaml:3", "second.yaml:2"]);
}

#[test]
fn wrong_extends_is_refused() {
    for (services, expected) in [
        ("a: {extends: b}, b: {image: x, extends: a}", "circle"),
        ("a: {image: x, extends: none}", "no service `none`"),
        ("a: {image: x, extends: {file: none.yaml, service: a}}", "cannot read `none.yaml`"),
    ] {
        let errors = compose(&format!("services: {{{services}}}")).unwrap_err();
        assert!(errors.iter().all(|error| error.message.contains(expected)), "{errors:?}");
    }
}

#[test]
fn repeated_port_keeps_its_place_and_a_replaced_folder_sends_no_files() {
    let first = b"services: {web: {image: x, ports: ['443:3', '9:9'], volumes: ['./conf:/a:ro', './conf/one:/b/two', './conf:/b:ro']}}";
    let second = b"services: {web: {ports: ['443:3'], volumes: ['/srv:/a']}}";
    let files = [("./conf/", "one\ntwo"), ("./conf/one", "1"), ("./conf/two", "2")];
    let mut given = Given { files: files.map(|(path, text)| (path.into(), text.into())).into(), ..Given::default() };
    let sources = Sources { files: vec![Named("", first), Named("", second)], ..Sources::default() };

    let spec =
        sources.declare(&|name| Err(LookupError::Unresolved(name.to_owned())), &mut given).unwrap().0.remove(0).spec;
    assert_eq!(Vec::from_iter(spec.ports.iter().map(|port| port.target)), [3, 9]);
    assert_eq!(
        Vec::from_iter(spec.files.iter().map(|file| format!("{} {}", file.target, file.content))),
        ["/b/two 1", "/b/one 1"]
    );
}

#[test]
fn relative_folder_that_would_lose_data_or_show_a_secret_is_refused() {
    let files = [("./data/", ""), ("./data/pg/", ""), ("./certs/", "key"), ("./certs/key", "x"), ("./app/", ".env")];
    for (mounts, top, expected) in [
        ("'./data/pg:/db', './data:/backup:ro'", "", "would not appear"),
        ("'./certs:/out', './certs:/in:ro'", "", "would not appear"),
        ("'./app:/app'", "", "has `.env`"),
        ("'./certs:/in:ro'", "secrets: {key: {file: certs/key}}", "has `key`"),
    ] {
        let mut given =
            Given { files: files.map(|(path, text)| (path.into(), text.into())).into(), ..Given::default() };
        let file = format!("services: {{web: {{image: x, volumes: [{mounts}]}}}}\n{top}");
        let errors = fleet_compose::read(file.as_bytes(), &Options::default(), &mut given).unwrap_err();
        assert!(errors[0].message.contains(expected), "{mounts}: {errors:?}");
    }
}
