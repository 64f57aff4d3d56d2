//! Workflow files, as `fleetctl submit FILE` sends them.

use fleet_core::ErrorKind::{self, InvalidInput, NotFound, Unsupported};
use fleet_core::limits::WORKFLOW_FILE_BYTES_MAX;

use crate::bad_input::fixture::Fixture;

const HEAD: &str = "document: {dsl: '1.0.3', namespace: n, name: w, version: '1.0.0'}\ndo:\n";

/// Name, content after [`HEAD`], kind, and the expected part of the message.
const TASKS: &[(&str, &str, ErrorKind, &str)] = &[
    ("no tasks", "", InvalidInput, "/do"),
    ("a task of no kind", "- a: {sett: {x: 1}}", InvalidInput, "/do/0/a"),
    ("two kinds in one task", "- a: {set: {x: 1}, wait: PT1S}", InvalidInput, "/do/0/a"),
    ("two tasks of one name", "- a: {set: {x: 1}}\n- a: {set: {x: 2}}", InvalidInput, "4:"),
    ("a task list that is a map", "  a: {set: {x: 1}}", InvalidInput, "/do"),
    ("a jump to nowhere", "- a: {set: {x: 1}, then: nowhere}", InvalidInput, "nowhere"),
    ("an expression with a hole", "- a: {set: {x: '${ .a + }'}}", InvalidInput, "/do/0/a/set/x"),
    ("an unknown function", "- a: {set: {x: '${ frobnicate(1) }'}}", InvalidInput, "frobnicate"),
    ("an invalid duration", "- a: {wait: soon}", InvalidInput, "/do/0/a/wait"),
    ("a call without its endpoint", "- a: {call: http, with: {method: get}}", InvalidInput, "endpoint"),
    ("a script in an unknown language", "- a: {run: {script: {language: cobol, code: x}}}", InvalidInput, "cobol"),
    ("an error without its status", "- a: {raise: {error: {type: t}}}", InvalidInput, "status"),
    ("a script in an unsupported language", "- a: {run: {script: {language: ruby, code: x}}}", Unsupported, "ruby"),
];

/// Name, complete content, kind, and the expected part of the message.
const DOCUMENTS: &[(&str, &[u8], ErrorKind, &str)] = &[
    ("an empty file", b"", InvalidInput, "the file is empty"),
    ("not text", b"\xff\xfe\x00\x01", InvalidInput, "UTF-8"),
    ("JSON cut off", b"{\"document\": {\"dsl\": \"1.0.3\"", InvalidInput, "1:"),
    ("YAML with a tab", b"document:\n\tdsl: 1.0.3\n", InvalidInput, "2:"),
    ("a list", b"[1, 2]", InvalidInput, "1:1"),
    ("no document", b"do: [{a: {set: {x: 1}}}]", InvalidInput, "document"),
    (
        "an unknown version of the language",
        b"document: {dsl: '9.0.0', namespace: n, name: w, version: '1.0.0'}\ndo: [{a: {set: {x: 1}}}]",
        InvalidInput,
        "/document/dsl",
    ),
    (
        "an invalid version",
        b"document: {dsl: '1.0.3', namespace: n, name: w, version: one}\ndo: [{a: {set: {x: 1}}}]",
        InvalidInput,
        "/document/version",
    ),
    (
        "an unknown key of `fleet`",
        b"document: {dsl: '1.0.3', namespace: n, name: w, version: '1.0.0', metadata: {fleet: {speed: 9}}}\n\
          do: [{a: {set: {x: 1}}}]",
        InvalidInput,
        "/document/metadata/fleet/speed",
    ),
    (
        "more than a day to finish while disconnected",
        b"document: {dsl: '1.0.3', namespace: n, name: w, version: '1.0.0', \
          metadata: {fleet: {onDisconnect: finish, finishWithinSeconds: 86401}}}\ndo: [{a: {set: {x: 1}}}]",
        InvalidInput,
        "finishWithinSeconds",
    ),
    ("a CasareRPA graph", b"{\"nodes\": {}, \"connections\": []}", InvalidInput, "EMPTY_WORKFLOW"),
    ("a Demon ritual", b"{\"id\": \"r\", \"states\": []}", InvalidInput, "states"),
];

pub(crate) async fn check(fixture: &mut Fixture) {
    for (name, tasks, kind, word) in TASKS {
        let file = fixture.file("workflow.yaml", format!("{HEAD}{tasks}\n").as_bytes());
        let response = fixture.fleetctl(&["submit", &file]).await;
        fixture.expect_error(&format!("file: {name}"), response, *kind, word).await;
    }
    for (name, content, kind, word) in DOCUMENTS {
        let file = fixture.file("workflow.yaml", content);
        let response = fixture.fleetctl(&["submit", &file]).await;
        fixture.expect_error(&format!("file: {name}"), response, *kind, word).await;
    }
    check_sizes(fixture).await;
}

async fn check_sizes(fixture: &mut Fixture) {
    let large = format!("{HEAD}- a: {{set: {{x: '{}'}}}}\n", "x".repeat(WORKFLOW_FILE_BYTES_MAX));
    let bomb: String = (1..12).fold("a0: &a0 [x, x]\n".to_owned(), |text, level| {
        let below = level - 1;
        text + &format!("a{level}: &a{level} [*a{below}, *a{below}, *a{below}, *a{below}]\n")
    });
    let deep = format!("{HEAD}- a: {{set: {{x: {}{}}}}}\n", "[".repeat(5_000), "]".repeat(5_000));
    for (name, content, word) in [
        ("too large", large, "larger than"),
        ("a bomb of aliases", bomb, "aliases expanded"),
        ("nested too deeply", deep, "3:"),
    ] {
        let file = fixture.file("workflow.yaml", content.as_bytes());
        let response = fixture.fleetctl(&["submit", &file]).await;
        fixture.expect_error(&format!("file: {name}"), response, InvalidInput, word).await;
    }
    let response = fixture.fleetctl(&["submit", "nowhere.yaml"]).await;
    fixture.expect_error("file: missing", response, NotFound, "nowhere.yaml").await;
    let directory = fixture.directory();
    let response = fixture.fleetctl(&["submit", directory.to_str().expect("a plain path")]).await;
    fixture.expect_error("file: a directory", response, InvalidInput, "read the workflow").await;
    let response = fixture.fleetctl(&["submit", "-"]).await;
    fixture.expect_error("file: nothing on standard input", response, InvalidInput, "the file is empty").await;
}
