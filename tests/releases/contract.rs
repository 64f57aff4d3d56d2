//! The names that scripts, programs and other nodes use, and the rules of each call. Those of the latest release still exist,
//! except for the [breaks](super::breaks) that the changelog announces. New names are fine.
//!
//! `releases/NAME/names.txt` has one name per line. The names come from the programs, the protocol and a fleet that opened the
//! data of the release; texts for people are not compared.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use fleet_protocol::methods::Method;
use fleet_protocol::roles::Role;
use protox::prost_reflect::{FieldDescriptor, Kind};
use serde_json::Value;

use super::breaks::unannounced;
use super::data::{all_releases, releases};
use super::interfaces::add_interfaces;
use super::office::Office;
use super::opening::Opened;
use super::tool::Tool;
use crate::harness::node::binary;
use crate::harness::raw::{http_request, http_response, tcp};

/// Names the release whose names are written instead of compared.
const WRITE: &str = "FLEET_WRITE_NAMES";
/// Routes of the HTTP port.
const ROUTES: [(&str, &str); 4] = [("GET", "/health"), ("GET", "/ready"), ("GET", "/metrics"), ("POST", "/events")];
/// Members of answers whose content is the user's, not ours.
const CONTENTS: [&str; 5] = ["input", "output", "error", "event", "data"];

/// The names, one per line of the file.
pub(super) type Names = BTreeSet<String>;

#[test]
fn names_of_the_latest_release_still_exist() {
    let file_of = |release: &str| releases().join(release).join("names.txt");
    if let Ok(release) = std::env::var(WRITE) {
        let text: String = current_names(&release, None).iter().map(|name| format!("{name}\n")).collect();
        std::fs::write(file_of(&release), text).expect("the repository is writable");
        return;
    }

    let with_names: Vec<String> = all_releases().into_iter().filter(|release| file_of(release).exists()).collect();
    let [release] = with_names.try_into().expect("only the latest release has names");
    let recorded = std::fs::read_to_string(file_of(&release)).expect("it is text");
    let missing = unannounced(&recorded, &current_names(&release, Some(&recorded)));
    assert!(
        missing.is_empty(),
        "release {release} had these names. Restore them, or name the part that is gone, in backticks, under \
         `## Unreleased` in docs/CHANGELOG.md:\n{}",
        missing.join("\n")
    );
}

/// The names of the current programs with the data of `release`.
fn current_names(release: &str, recorded: Option<&str>) -> Names {
    let mut names = Names::new();
    for program in ["fleetctl", "fleetd", "fleet-tools"] {
        add_command(program, &mut Vec::new(), &mut names);
    }
    add_hidden_flags(&mut names);
    add_protocol(&mut names);
    add_rules(&mut names);
    add_described_metrics(&mut names);
    add_names_of_fleet(release, &mut names);
    add_interfaces(&Office::open(release), recorded, &mut names);
    names
}

/// Adds the names that the three nodes show with the data of `release`.
fn add_names_of_fleet(release: &str, names: &mut Names) {
    let mut opened = Opened::start(release);
    opened.finish_jobs();
    add_settings(opened.folder(), names);
    add_http(opened.http_port(), names);
    add_answers(&mut opened, names);
    // Only the states in which a node is at this moment.
    names.retain(|name| !name.starts_with("json status: nodes."));
}

/// Adds the command `program path…`, its flags with their variables and values, and the commands below it.
fn add_command(program: &str, path: &mut Vec<String>, names: &mut Names) {
    let help = Command::new(binary(program)).args(&*path).arg("--help").output().expect("the program can be started");
    let help = String::from_utf8(help.stdout).expect("UTF-8");
    let command = [&[program.to_owned()], path.as_slice()].concat().join(" ");
    names.insert(format!("command {command}"));
    let (mut section, mut flag, mut below) = ("", String::new(), Vec::new());
    for line in help.lines() {
        let (indent, text) = (line.len() - line.trim_start().len(), line.trim_start());
        let word = text.split([' ', ',']).next().unwrap_or_default();
        if indent == 0 && !text.is_empty() {
            section = text;
        } else if section.to_lowercase().ends_with("commands:") && indent == 2 && word != "help" {
            below.push(word.to_owned());
        } else if section == "Options:" && indent <= 6 && word.starts_with('-') {
            flag = text.split_whitespace().find(|word| word.starts_with("--")).unwrap_or(word).to_owned();
            names.insert(format!("flag {command} {flag}"));
        }
        let value = text.strip_prefix("- ").and_then(|value| value.split_once(':'));
        if let Some((value, _)) = value.filter(|(value, _)| !value.contains(' ')) {
            names.insert(format!("value {command} {flag} {value}"));
        }
    }
    // These may be wrapped.
    let help = help.split_whitespace().collect::<Vec<_>>().join(" ");
    for (kind, start) in [("variable", "[env: "), ("value", "[possible values: ")] {
        let lists = help.split(start).skip(1).filter_map(|rest| rest.split([']', '=']).next());
        names.extend(lists.flat_map(|list| list.split(", ")).map(|name| format!("{kind} {command} {name}")));
    }
    for word in below {
        path.push(word);
        add_command(program, path, names);
        path.pop();
    }
}

/// Adds flags that the help of `fleetd` does not show: those of one command that another one accepts too.
fn add_hidden_flags(names: &mut Names) {
    let known: BTreeSet<String> =
        names.iter().filter_map(|name| name.strip_prefix("flag fleetd ")).map(last_word).collect();
    for verb in ["start", "join", "demo", "dev"] {
        for flag in &known {
            let output =
                Command::new(binary("fleetd")).args([verb, flag, "--help"]).output().expect("it can be started");
            if !String::from_utf8_lossy(&output.stderr).contains("unexpected argument") {
                names.insert(format!("flag fleetd {verb} {flag}"));
            }
        }
    }
}

fn last_word(text: &str) -> String {
    text.rsplit(' ').next().unwrap_or_default().to_owned()
}

/// Adds the calls, messages, fields and constants of the protocol.
fn add_protocol(names: &mut Names) {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("proto");
    let mut files = Vec::new();
    let mut folders = vec![root.clone()];
    while let Some(folder) = folders.pop() {
        for path in std::fs::read_dir(folder).expect("proto is readable").flatten().map(|entry| entry.path()) {
            if path.is_dir() { folders.push(path) } else { files.push(path) }
        }
    }
    let mut compiler = protox::Compiler::new([&root]).expect("the folder exists");
    compiler.open_files(files).expect("the protocol is valid");
    let pool = compiler.descriptor_pool();
    for method in pool.services().flat_map(|service| service.methods().collect::<Vec<_>>()) {
        let (input, output) = (method.input(), method.output());
        names.insert(format!("call {}({}) {}", method.full_name(), input.full_name(), output.full_name()));
    }
    for field in pool.all_messages().flat_map(|message| message.fields().collect::<Vec<_>>()) {
        names.insert(format!("field {} = {} {}", field.full_name(), field.number(), type_of(&field)));
    }
    for value in pool.all_enums().flat_map(|constants| constants.values().collect::<Vec<_>>()) {
        names.insert(format!("constant {} = {}", value.full_name(), value.number()));
    }
}

/// Adds who may call each method, from where, and with which scope. Each rule has a line, so any change loses one.
fn add_rules(names: &mut Names) {
    for method in Method::ALL {
        let call = method.path().trim_start_matches('/').replace('/', ".");
        let rules = method.rules();
        let roles: Vec<&str> = Role::ALL.into_iter().filter(|role| role.allows(rules)).map(Role::as_str).collect();
        let lines = [
            format!("roles [{}]", roles.join(", ")),
            format!("action {}", rules.action),
            format!("also-for [{}]", rules.also_for.join(", ")),
            format!("access {:?}", rules.access),
            format!("scoping {:?}", rules.scoping),
            format!("remote {:?}", rules.remote),
            format!("by-nodes {}", rules.by_nodes),
            format!("proven {}", rules.is_proven),
            format!("mutating {}", rules.is_mutating),
            format!("repeatable {}", rules.is_repeatable),
        ];
        names.extend(lines.map(|line| format!("rule {call} {line}")));
    }
}

fn type_of(field: &FieldDescriptor) -> String {
    let kind = match field.kind() {
        Kind::Message(message) => message.full_name().to_owned(),
        Kind::Enum(constants) => constants.full_name().to_owned(),
        other => format!("{other:?}").to_lowercase(),
    };
    if field.is_list() { format!("repeated {kind}") } else { kind }
}

/// Adds the keys of `fleetd.yaml` that the program knows, of those in the reference file.
fn add_settings(folder: &Path, names: &mut Names) {
    let reference = Path::new(env!("CARGO_MANIFEST_DIR")).join("config/fleetd.yaml");
    let reference = std::fs::read_to_string(reference).expect("the reference file exists");
    let (mut path, mut keys) = (Vec::<&str>::new(), Vec::new());
    // An unknown key, so that the program reports it and does not start.
    let mut text = "unknown-key: null\n".to_owned();
    for line in reference.lines() {
        let Some((key, _)) = line.split_once(':').filter(|(key, _)| !key.trim_start().starts_with('#')) else {
            continue;
        };
        let depth = (key.len() - key.trim_start().len()) / 2;
        path.truncate(depth);
        path.push(key.trim_start());
        keys.push(path.join("."));
        text.push_str(&format!("{key}:\n"));
    }
    let file = folder.join("settings.yaml");
    std::fs::write(&file, text).expect("the directory is writable");
    let refused = Command::new(binary("fleetd"))
        .args(["start", "--config"])
        .arg(&file)
        .arg("--data-dir")
        .arg(folder.join("unused"))
        .output()
        .expect("it can be started");
    let refused = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(refused.contains("unknown-key:"), "{refused}");
    names.extend(
        keys.into_iter().filter(|key| !refused.contains(&format!(" {key}:"))).map(|key| format!("setting {key}")),
    );
}

/// Adds the metrics that `fleetd metrics` describes, with their types.
fn add_described_metrics(names: &mut Names) {
    let page = Command::new(binary("fleetd")).arg("metrics").output().expect("it can be started").stdout;
    let page = String::from_utf8(page).expect("UTF-8");
    for (name, rest) in page.lines().filter_map(|line| line.strip_prefix("| `")?.split_once("` | ")) {
        names.insert(format!("described metric {name} {}", rest.split(' ').next().unwrap_or_default()));
    }
}

/// Adds the routes of the HTTP port.
fn add_http(port: u16, names: &mut Names) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    for (method, path) in ROUTES {
        let answer = runtime.block_on(tcp(port, &http_request(method, path, &[], b""))).expect("the node answers");
        let (status, _) = http_response(&answer).expect("HTTP");
        if ![404, 405].contains(&status) {
            names.insert(format!("route {method} {path}"));
        }
    }
}

/// Adds the keys of everything that `fleetctl -o json` prints.
fn add_answers(opened: &mut Opened, names: &mut Names) {
    let workflow = opened.write("answers", &super::jobs::named("answers"));
    let tool = opened.tools[0].clone();
    let mut ask = |tool: &Tool, verb: &str, arguments: &[&str]| {
        let verb: Vec<&str> = verb.split(' ').collect();
        for answer in tool.answers(&[verb.as_slice(), arguments].concat()) {
            add_keys(&format!("json {}: ", verb.join(" ")), &answer, names);
        }
    };
    for verb in [
        "status",
        "doctor",
        "version",
        "node list",
        "site list",
        "token create",
        "token list",
        "event list",
        "event subscriptions",
        "workflow list",
        "job list",
    ] {
        ask(&tool, verb, &[]);
    }
    ask(&tool, "node get", &["node-1"]);
    ask(&tool, "site get", &["plant"]);
    ask(&tool, "event publish", &["asked"]);
    for verb in ["validate", "explain", "workflow deploy", "submit"] {
        ask(&tool, verb, &[&workflow]);
    }
    for id in opened.ids() {
        for verb in ["job get", "job journal", "job logs", "job files", "job watch"] {
            ask(&tool, verb, &[&id]);
        }
    }
    ask(&tool, "job retry", &[&opened.ids()[0], "--again"]);
    opened.stop_plant();
    ask(&tool, "submit", &[&workflow, "--site", "plant"]);
    ask(&tool, "outbox list", &[]);
}

/// Adds the path of each key in `value` below `path`.
pub(super) fn add_keys(path: &str, value: &Value, names: &mut Names) {
    match value {
        Value::Object(members) => {
            for (key, value) in members {
                let path = if path.ends_with(' ') { format!("{path}{key}") } else { format!("{path}.{key}") };
                if !CONTENTS.contains(&key.as_str()) {
                    add_keys(&path, value, names);
                }
                names.insert(path);
            }
        }
        Value::Array(items) => items.iter().for_each(|item| add_keys(&format!("{path}[]"), item, names)),
        _ => {}
    }
}
