//! Encoding by place: a real shell or parser receives exactly the text of a value, or the task fails before it acts.

use std::io::Write;
use std::process::{Command, Stdio};

use fleet_workflow::machine::effect::{Effect, Program};
use fleet_workflow::machine::event::Outcome;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};

use super::driver::run;
use super::strictness::{Author, compiled, refusal};

/// Pieces of text with a meaning in some place.
const PIECES: [&str; 40] = [
    "'",
    "\"",
    "`",
    "$",
    "$(echo ran)",
    "`echo ran`",
    "${HOME}",
    "\\",
    "\\n",
    "\n",
    "\r",
    "\t",
    " ",
    ";",
    "|",
    "&",
    "*",
    "~",
    "#",
    "?",
    "/",
    "..",
    "%",
    "%2F",
    "+",
    "=",
    "<",
    ">",
    "]]>",
    "]]",
    "-->",
    "&amp;",
    "{",
    "}",
    "EOF",
    "-n",
    "é",
    "🙂",
    "a",
    "7",
];

/// Reads `[FORMAT, TEXT]` from each line, and prints the value that Python's parsers find in the text.
const PARSERS: &str = r#"
import json, sys
from urllib.parse import parse_qsl, unquote, urlsplit
from xml.etree.ElementTree import fromstring

def only(pairs):
    (_, value), last = pairs
    assert last == ("b", "1"), pairs
    return value

def segment(text):
    _, _, value, last = urlsplit(text).path.split("/")
    assert last == "rows", text
    return unquote(value)

def element(text):
    root = fromstring(text)
    assert len(root) == 0, text
    return root.get("a", root.text or "")

READ = {
    "segment": segment,
    "query": lambda text: only(parse_qsl(urlsplit(text).query, keep_blank_values=True)),
    "form": lambda text: only(parse_qsl(text, keep_blank_values=True)),
    "json": lambda text: only([tuple(pair) for pair in json.loads(text).items()]),
    "xml": element,
}
for line in sys.stdin.buffer:
    name, text = json.loads(line)
    print(json.dumps(READ[name](text)))
"#;

/// The same texts in each run.
fn texts(count: usize) -> Vec<String> {
    let strategy = prop::collection::vec(prop::sample::select(&PIECES[..]), 0..5).prop_map(|pieces| pieces.concat());
    let mut runner = TestRunner::deterministic();
    let mixed = (0..count).map(|_| strategy.new_tree(&mut runner).expect("a text").current());
    PIECES.iter().map(|piece| (*piece).to_owned()).chain(mixed).collect()
}

/// Runs a command in `sh`, and returns the parts of any other request.
fn world(effect: &Effect, _: &str) -> Outcome {
    Outcome::Ok(match effect {
        Effect::Process(request) => {
            let Program::Shell { command, .. } = &request.program else { return Outcome::Ok(json!(request.program)) };
            let variables = request.environment.expose().iter().cloned();
            let output = Command::new("/bin/sh").args(["-c", command]).envs(variables).output().expect("sh runs");
            json!(String::from_utf8_lossy(&output.stdout))
        }
        Effect::Http(request) => {
            json!({"uri": request.uri.expose(), "body": request.body.expose(), "save": request.files.save})
        }
        Effect::Tool(request) => request.arguments.expose().clone(),
        other => panic!("{other:?} has no place"),
    })
}

fn sent(task: &Value, value: &Value, author: Author) -> Result<Value, String> {
    let result =
        run(&compiled(&format!("- only: {task}"), author), &json!({"v": value, "base": "http://h"}), world).result();
    result.map_err(|error| error.detail.expect("it says why"))
}

fn shell(command: &str) -> Value {
    json!({"run": {"shell": {"command": command}}})
}

fn get(endpoint: &str) -> Value {
    json!({"call": "http", "with": {"method": "get", "endpoint": endpoint}})
}

fn post(content_type: &str, body: &str) -> Value {
    let headers = json!({"Content-Type": content_type});
    json!({"call": "http", "with": {"method": "post", "endpoint": "http://h", "headers": headers, "body": body}})
}

#[test]
#[cfg(unix)]
fn shell_receives_exactly_the_text() {
    for (command, before, after) in [
        ("printf '<%s>' ${ .v }", "<", ">"),
        ("printf '<%s>' a${ .v }b # it's ${ .v }", "<a", "b>"),
        ("printf '<%s>' \"it's ${ .v }\"", "<it's ", ">"),
        ("printf '<%s>' 'say \"${ .v }\"'", "<say \"", "\">"),
        ("printf '<%s>' \\\"${ .v }", "<\"", ">"),
        ("printf '<%s>' ${ .v | @sh }", "<", ">"),
        ("v=${ .v }; printf '<%s>' \"${v}\"", "<", ">"),
        ("printf %s \"$(printf '<%s>' ${ .v })\"", "<", ">"),
        ("printf %s \"$(case a in a) printf '<%s>' ${ .v };; esac)\"", "<", ">"),
        ("cat <<EOF\n'<${ .v }>\nEOF", "'<", ">\n"),
        ("cat <<-'EOF'\n\t\"\n\tEOF\nprintf '<%s>' ${ .v }", "\"\n<", ">"),
        ("cat <<'EOF'\n<${ .v }>\nEOF", "<", ">\n"),
        (r#"${ "printf '<%s>' " + .v }"#, "<", ">"),
        (r#"${ "printf '<%s>' '\(.v)'" }"#, "<", ">"),
    ] {
        let workflow = compiled(&format!("- only: {}", shell(command)), Author::Strict);
        for text in texts(25) {
            let result = run(&workflow, &json!({"v": text}), world).result();
            assert_eq!(result, Ok(json!(format!("{before}{text}{after}"))), "{command} with {text:?}");
        }
    }
}

#[test]
#[ignore = "needs python3"]
fn parser_receives_exactly_the_text() {
    let mut requests = Vec::new();
    for (format, task) in [
        ("segment", get("http://h/orders/${ .v }/rows")),
        ("segment", get(r#"${ .base + "/orders/" + .v + "/rows" }"#)),
        ("segment", get(r#"${ "\(.base)/orders/\(.v)/rows" }"#)),
        ("segment", get(r#"${ .base + ("/orders/" | raw) + .v + ("/rows" | raw) }"#)),
        ("query", get(r#"http://h/pay${ if .v then "?a=" + .v else "" end }&b=1"#)),
        ("query", get(r#"http://h/pay?a=${ @uri "\(.v)" }&b=1"#)),
        ("query", get("http://h/pay?a=${ .v | values |= @uri }&b=1")),
        ("query", get("${ .base }/pay?a=${ .v }&b=1")),
        ("query", get("${ .base }/pay?a={v}&b=1")),
        ("query", get("http://h/pay?a=${ .v | @uri }&b=1")),
        ("query", get(r#"${ .next // .base + "/pay" + (if .v then "?a=" + .v else "" end) + "&b=1" }"#)),
        ("form", post("application/x-www-form-urlencoded", "a=${ .v }&b=1")),
        ("json", post("application/json; charset=utf-8", r#"{"a\"": "${ .v }", "b": "1"}"#)),
        ("json", post("application/json", r#"{"a": ${ .v | tojson }, "b": "1"}"#)),
        ("xml", post("application/soap+xml", "<r><!-- \" -->${ .v }</r>")),
        ("xml", post("text/xml", "<r b='>' a=\"${ .v }\"/>")),
        ("xml", post("text/xml", r#"${ "<r a='" + .v + "'/>" }"#)),
        ("xml", post("text/xml", "<r><![CDATA[${ .v }]]></r>")),
    ] {
        let workflow = compiled(&format!("- only: {task}"), Author::Strict);
        for text in texts(200) {
            match run(&workflow, &json!({"v": text, "base": "http://h"}), world).result() {
                Ok(sent) => requests.push((json!([format, sent["body"].as_str().or(sent["uri"].as_str())]), text)),
                Err(error) => {
                    let is_no_segment = text.contains('/') || matches!(text.as_str(), "" | "..");
                    assert!(format == "segment" && is_no_segment, "{task} with {text:?}: {error:?}");
                }
            }
        }
    }

    let mut python = Command::new("python3");
    let mut python =
        python.args(["-c", PARSERS]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("python3");
    let lines: String = requests.iter().map(|(request, _)| format!("{request}\n")).collect();
    let mut input = python.stdin.take().expect("a pipe");
    let writer = std::thread::spawn(move || input.write_all(lines.as_bytes()));
    let output = python.wait_with_output().expect("it ends");
    assert!(output.status.success() && writer.join().expect("it ends").is_ok());

    let received = String::from_utf8(output.stdout).expect("JSON");
    assert_eq!(received.lines().count(), requests.len());
    for (line, (request, text)) in received.lines().zip(requests) {
        assert_eq!(serde_json::from_str::<String>(line).expect("a text"), text, "{request}");
    }
}

#[test]
fn value_that_its_place_cannot_hold_fails_the_task() {
    let mut save = get("http://h");
    save["metadata"] = json!({"fleet": {"saveTo": "out/${ .v }"}});
    let write = json!({"call": "files.write", "with": {"path": "${ .base }/${ .v }.txt", "text": "a"}});
    for (task, value, part) in [
        (get("http://h/orders/${ .v }"), "7/refund", "has a slash"),
        (get("http://${ .v }.example/orders"), "other.test/", "beyond its part of the host"),
        (get("${ .base }${ .v }"), ".other.test", "beyond its part of the host"),
        (get(r#"http://h/orders/${ .id // "" }"#), "", "is empty or missing"),
        (get("${ .base + .v }"), "/refund", "beyond its part of the host"),
        (get("http://h/orders?${ .v }"), "status=open", "in the name of a parameter"),
        (post("text/csv", "${ .v },5"), "Smith, John", "cannot encode them"),
        (post("text/xml", r#"<r>${ [.v] | map("<a>" + .) | add }</r>"#), "a", "mixes encoded text"),
        (save.clone(), "../escaped", "has a slash"),
        (save, "..", "would lead to another folder"),
        (write, "..\\escaped", "has a slash"),
        (shell("echo $(( ${ .v } + 1 ))"), "a[$(echo ran)]", "is no integer"),
        (shell("cat <<'EOF'\n${ .v }\nEOF"), "a\nEOF\necho ran", "would end its here-document"),
        (post("application/json", r#"{"a": ${ .v }}"#), "1, \"b\": 2", "outside the quotes"),
        (post("text/xml", "<r>${ .v }</r>"), "\u{1}", "control character"),
        (post("application/graphql", "{ a(b: \"${ .v }\") }"), "\") { c }", "cannot encode them"),
    ] {
        for author in [Author::Strict, Author::Lenient] {
            let message = sent(&task, &json!(value), author).expect_err(value);
            assert!(message.contains(part), "{task}: {message}");
        }
    }
}

#[test]
#[cfg(unix)]
fn raw_value_is_inserted_as_it_is() {
    let address = sent(&get("${ .base }${ .v | raw }"), &json!("/a/b?c=d"), Author::Strict);
    assert_eq!(address.expect("it is sent")["uri"], "http://h/a/b?c=d");
    assert_eq!(sent(&shell("printf '<%s>' ${ .v | raw }"), &json!("a b"), Author::Strict), Ok(json!("<a><b>")));
}

#[test]
fn mail_shows_a_value_as_text() {
    for (html, expected) in [
        ("<p>${ .v }</p>", "<p>&lt;b&gt;</p>"),
        ("<p>${ .v | @html }</p>", "<p>&lt;b&gt;</p>"),
        (r#"<ul>${ [.v] | map("<li>" + @html) | add }</ul>"#, "<ul><li>&lt;b&gt;</ul>"),
        (r#"<a href="https://h/?q=${ .v }">"#, r#"<a href="https://h/?q=%3Cb%3E">"#),
        ("${ .v }", "<b>"),
    ] {
        let task = json!({"call": "email.send", "with": {"html": html}});
        assert_eq!(sent(&task, &json!("<b>"), Author::Strict).expect(html)["html"], expected);
    }
}

#[test]
#[cfg(unix)]
fn version_of_an_earlier_release_fails_where_its_text_would_change() {
    let script = json!({"run": {"script": {"language": "python", "code": "print('${ .v }')"}}});
    for (task, unchanged, changed) in [
        (shell("printf %s ${ .v }"), "a@b.example", "-a -b"),
        (shell("printf %s \"${ .v }\""), "O'Neil & Sons", "costs $5"),
        (get("http://h/pay?to=${ .v }"), "Ann Lee", "a&b=1"),
        (get("http://h/${ .v }"), "7", "orders/7"),
        (post("application/json", r#"{"a": "${ .v }"}"#), "two\nlines", "\\n"),
        (post("text/html", "<p>${ .v }"), "O'Neil & Sons", "<b>"),
        (script, "Ann Lee", "' + str(6 * 7) + '"),
    ] {
        assert!(sent(&task, &json!(unchanged), Author::Earlier).is_ok(), "{task}");
        assert!(sent(&task, &json!(changed), Author::Earlier).expect_err(changed).contains("`| raw`"), "{task}");
    }
}

#[test]
fn file_is_refused_where_the_place_is_unknown() {
    let script = json!({"run": {"script": {"language": "js", "code": "console.log('${ .v }')"}}});
    let query = json!({"call": "sql.query", "with": {"url": "sqlite:a", "sql": "select '${ .v }'"}});
    let mail = json!({"call": "email.send", "with": {"html": r#"<ul>${ map("<li>" + .) | add }"#}});
    let listen = json!({"listen": {"to": {"one": {"with": {"subject": "order-7|a"}}}}});
    for (task, part) in [
        (shell("echo `echo ${ .v }`"), "pass it in `arguments`"),
        (shell("echo \"$${ .v }\""), "pass it in `arguments`"),
        (shell("${ .v }"), "would run as a command"),
        (script, r#"`arguments: ["${ .v }"]`"#),
        (get(r#"${ [.base, "orders", .id] | join("/") }"#), "which parts of this address or path are values"),
        (query, "`parameters`"),
        (json!({"call": "sql.execute", "with": {"sql": r#"${ "delete from a where b = \(.v)" }"#}}), "`parameters`"),
        (json!({"call": "files.read", "with": {"path": r#"${ ["out", .v] | join("/") }"#}}), "path are values"),
        (mail, "builds markup"),
        (listen, "could be a text or a regular expression"),
    ] {
        let message = refusal(&format!("- only: {task}"));
        assert!(message.contains(part), "{task}: {message}");
    }
}
