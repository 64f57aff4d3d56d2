//! The tasks that the designer offers. The validator determines the list; this module adds an example of each.

use fleet_workflow::dsl::call::BUILT_IN;
use fleet_workflow::dsl::describe::{self, Presence};
use fleet_workflow::dsl::task::KIND_KEYS;
use fleet_workflow::source;

use crate::fragment::string;
use crate::tools;

/// A task that can be inserted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The key of its type: `call`, `run`, `for` and so on.
    pub kind: &'static str,
    /// The protocol of a call, the target of `run`, or else the type. It is unique.
    pub word: &'static str,
    /// What the task does.
    pub summary: &'static str,
    /// The name of the new task.
    pub name: &'static str,
    /// Its fields, as YAML.
    pub body: &'static str,
}

/// Word, name, summary and body. No server has a name with `.invalid`, so a task that was not filled in calls nobody.
#[rustfmt::skip]
const EXAMPLES: [(&str, &str, &str, &str); 23] = [
    ("http", "request", "Send an HTTP request", "call: http\nwith:\n  method: get\n  endpoint: https://example.invalid/"),
    ("openapi", "operation", "Call an OpenAPI operation",
        "call: openapi\nwith:\n  document:\n    endpoint: https://example.invalid/openapi.json\n  operationId: listItems"),
    ("grpc", "method", "Call a gRPC method",
        "call: grpc\nwith:\n  proto:\n    endpoint: https://example.invalid/service.proto\n  service:\n    \
         name: Greeter\n    host: example.invalid\n  method: SayHello"),
    ("asyncapi", "message", "Send or receive messages",
        "call: asyncapi\nwith:\n  document:\n    endpoint: https://example.invalid/asyncapi.json\n  \
         operation: sendItem\n  message:\n    payload:\n      text: Hello"),
    ("a2a", "agent", "Ask an AI agent",
        "call: a2a\nwith:\n  server: https://example.invalid/agent\n  method: message/send\n  parameters:\n    \
         message:\n      parts:\n        - kind: text\n          text: Hello"),
    ("mcp", "tool", "Use a tool of an MCP server",
        "call: mcp\nwith:\n  method: tools/list\n  transport:\n    http:\n      endpoint: https://example.invalid/mcp"),
    ("approval", "approve", "Wait for a person's decision", "call: approval\nwith:\n  title: Continue?"),
    ("log", "note", "Write to the job's log", "call: log\nwith:\n  message: Hello"),
    ("graph", "neighbors", "Query or change a graph",
        "call: graph\nwith:\n  operation: neighbors\n  nodeId: ada\n  scope:\n    tenantId: default\n    \
         projectId: shop\n    namespace: prod\n    graphId: team"),
    ("container", "container", "Run a container", "run:\n  container:\n    image: alpine\n    command: echo Hello"),
    ("script", "script", "Run Python or JavaScript",
        "run:\n  script:\n    language: python\n    code: |\n      print(\"Hello\")"),
    ("shell", "command", "Run a shell command", "run:\n  shell:\n    command: echo Hello"),
    ("workflow", "child", "Run another workflow",
        "run:\n  workflow:\n    namespace: default\n    name: other\n    version: latest"),
    ("for", "loop", "Repeat for each item",
        "for:\n  each: item\n  in: .items\ndo:\n  - step:\n      set:\n        item: ${ $item }"),
    ("do", "group", "Group tasks", "do:\n  - step:\n      set:\n        done: true"),
    ("emit", "publish", "Publish an event",
        "emit:\n  event:\n    with:\n      source: https://example.com/\n      type: com.example.done"),
    ("fork", "parallel", "Run parallel branches",
        "fork:\n  branches:\n    - left:\n        set:\n          side: left\n    \
         - right:\n        set:\n          side: right"),
    ("listen", "receive", "Wait for an event", "listen:\n  to:\n    one:\n      with:\n        type: com.example.done"),
    ("raise", "fail", "Raise an error",
        "raise:\n  error:\n    type: https://example.com/errors/refused\n    status: 400\n    title: Refused"),
    ("set", "assign", "Set data", "set:\n  done: true"),
    ("switch", "decide", "Choose the next task by a condition",
        "switch:\n  - finished:\n      when: .done == true\n      then: end\n  - otherwise:\n      then: continue"),
    ("try", "attempt", "Catch errors and retry",
        "try:\n  - step:\n      set:\n        done: true\ncatch:\n  retry:\n    delay: PT5S\n    limit:\n      \
         attempt:\n        count: 3"),
    ("wait", "pause", "Wait for some time", "wait: PT10S"),
];

/// A task's word or a tool's server, and other words that people search for it.
#[rustfmt::skip]
const SYNONYMS: [(&str, &str); 30] = [
    ("http", "fetch download api rest url web get post webhook"),
    ("approval", "ask human review confirm manager sign"),
    ("log", "print debug message"),
    ("script", "code python javascript function"),
    ("shell", "bash terminal program"),
    ("container", "docker image"),
    ("workflow", "child subworkflow call"),
    ("for", "loop foreach iterate list rows batch while"),
    ("do", "block sequence"),
    ("emit", "send signal"),
    ("fork", "concurrent split"),
    ("listen", "signal message"),
    ("raise", "fail throw stop exception"),
    ("set", "variable assign map transform value filter"),
    ("switch", "if else condition branch decision case"),
    ("try", "error exception failure"),
    ("wait", "delay sleep pause timer"),
    ("asyncapi", "kafka mqtt amqp nats broker"),
    ("browser", "website page chrome scrape"),
    ("desktop", "window application mouse keyboard"),
    ("email", "mail outlook smtp imap"),
    ("files", "folder directory"),
    ("ftp", "ftps transfer upload download"),
    ("ocr", "scan image recognize tesseract"),
    ("pdf", "document"),
    ("sftp", "ssh transfer upload download"),
    ("sheet", "excel xlsx spreadsheet workbook"),
    ("sql", "database postgres mysql sqlite table"),
    ("word", "docx document template letter"),
    ("xml", "xpath soap ubl"),
];

impl Entry {
    /// Further words that find it, separated by spaces.
    pub fn synonyms(&self) -> &'static str {
        let key = self.word.split('.').next().unwrap_or_default();
        SYNONYMS.iter().find(|(word, _)| *word == key).map_or("", |(_, words)| words)
    }
}

/// Every type of task, every built-in function and every target of `run`, as pairs of type and word.
pub fn words() -> Vec<(&'static str, &'static str)> {
    let run = source::parse(b"run: {}").map(|tree| describe::task(&tree.root)).unwrap_or_default();
    let is_target = |field: &&describe::Field| {
        field.presence == Presence::Alternative && field.pointer.strip_prefix("/run/") == Some(field.key)
    };
    let of_kind = |kind| match kind {
        "call" => BUILT_IN.to_vec(),
        "run" => run.iter().filter(is_target).map(|field| field.key).collect(),
        _ => vec![kind],
    };
    KIND_KEYS.into_iter().flat_map(|kind| of_kind(kind).into_iter().map(move |word| (kind, word))).collect()
}

/// An entry for each of the [`words`].
pub fn entries() -> Vec<Entry> {
    let entry = |(kind, word)| {
        let (_, name, summary, body) = EXAMPLES.into_iter().find(|example| example.0 == word)?;
        Some(Entry { kind, word, summary, name, body })
    };
    words().into_iter().filter_map(entry).collect()
}

/// An entry for each standard tool. Its word is the value of `call`.
pub fn tools() -> Vec<Entry> {
    let entry = |tool: &'static tools::Tool| Entry {
        kind: "call",
        word: &tool.call,
        summary: tool.description.split(". ").next().unwrap_or_default().trim_end_matches('.'),
        name: tool.name,
        body: &tool.body,
    };
    tools::all().iter().map(entry).collect()
}

/// The fields of a task that runs the latest version of a deployed workflow.
pub fn deployed(namespace: &str, name: &str) -> String {
    format!("run:\n  workflow:\n    namespace: {}\n    name: {}\n    version: latest", string(namespace), string(name))
}
