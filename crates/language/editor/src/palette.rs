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
    /// The name of the new task.
    pub name: &'static str,
    /// Its fields, as YAML.
    pub body: &'static str,
}

/// Word, name and body. No server has a name with `.invalid`, so a task that was not filled in calls nobody.
#[rustfmt::skip]
const EXAMPLES: [(&str, &str, &str); 23] = [
    ("http", "request", "call: http\nwith:\n  method: get\n  endpoint: https://example.invalid/"),
    ("openapi", "operation",
        "call: openapi\nwith:\n  document:\n    endpoint: https://example.invalid/openapi.json\n  operationId: listItems"),
    ("grpc", "method",
        "call: grpc\nwith:\n  proto:\n    endpoint: https://example.invalid/service.proto\n  service:\n    \
         name: Greeter\n    host: example.invalid\n  method: SayHello"),
    ("asyncapi", "message",
        "call: asyncapi\nwith:\n  document:\n    endpoint: https://example.invalid/asyncapi.json\n  \
         operation: sendItem\n  message:\n    payload:\n      text: Hello"),
    ("a2a", "agent",
        "call: a2a\nwith:\n  server: https://example.invalid/agent\n  method: message/send\n  parameters:\n    \
         message:\n      parts:\n        - kind: text\n          text: Hello"),
    ("mcp", "tool",
        "call: mcp\nwith:\n  method: tools/list\n  transport:\n    http:\n      endpoint: https://example.invalid/mcp"),
    ("approval", "approve", "call: approval\nwith:\n  title: Continue?"),
    ("log", "note", "call: log\nwith:\n  message: Hello"),
    ("graph", "neighbors",
        "call: graph\nwith:\n  operation: neighbors\n  nodeId: ada\n  scope:\n    tenantId: default\n    \
         projectId: shop\n    namespace: prod\n    graphId: team"),
    ("container", "container", "run:\n  container:\n    image: alpine\n    command: echo Hello"),
    ("script", "script",
        "run:\n  script:\n    language: python\n    code: |\n      print(\"Hello\")"),
    ("shell", "command", "run:\n  shell:\n    command: echo Hello"),
    ("workflow", "child",
        "run:\n  workflow:\n    namespace: default\n    name: other\n    version: latest"),
    ("for", "loop",
        "for:\n  in: .items\nmetadata:\n  fleet:\n    collect: true\ndo:\n  - step:\n      set:\n        item: ${ $item }"),
    ("do", "group", "do:\n  - step:\n      set:\n        done: true"),
    ("emit", "publish",
        "emit:\n  event:\n    with:\n      source: https://example.com/\n      type: com.example.done"),
    ("fork", "parallel",
        "fork:\n  branches:\n    - left:\n        set:\n          side: left\n    \
         - right:\n        set:\n          side: right"),
    ("listen", "receive", "listen:\n  to:\n    one:\n      with:\n        type: com.example.done"),
    ("raise", "fail",
        "raise:\n  error:\n    type: https://example.com/errors/refused\n    status: 400\n    title: Refused"),
    ("set", "assign", "set:\n  done: true"),
    ("switch", "decide",
        "switch:\n  - finished:\n      when: (.done | tostring | ascii_downcase) == \"true\"\n      then: end\n  - otherwise:\n      then: continue"),
    ("try", "attempt",
        "try:\n  - step:\n      set:\n        done: true\ncatch:\n  retry:\n    delay: PT5S\n    limit:\n      \
         attempt:\n        count: 3"),
    ("wait", "pause", "wait: PT10S"),
];

/// An agent has no schema, and its tools are functions that the author must write.
const AGENT: Entry = Entry {
    kind: "call",
    word: "llm.agent",
    name: "agent",
    body: "call: llm.agent\nwith:\n  connection: llm\n  prompt: ${ . }\n  tools: []",
};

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
        let (_, name, body) = EXAMPLES.into_iter().find(|example| example.0 == word)?;
        Some(Entry { kind, word, name, body })
    };
    words().into_iter().filter_map(entry).collect()
}

/// An entry for each standard tool, operation of a built-in connector, and function for state. Its word is the value of `call`.
pub fn tools() -> Vec<Entry> {
    let entry = |tool: &'static tools::Tool| Entry {
        kind: "call",
        word: &tool.call,
        name: tool.call.rsplit('.').next().unwrap_or_default(),
        body: &tool.body,
    };
    tools::all().iter().map(entry).chain([AGENT]).collect()
}

/// The fields of a task that runs the latest version of a deployed workflow.
pub fn deployed(namespace: &str, name: &str) -> String {
    format!("run:\n  workflow:\n    namespace: {}\n    name: {}\n    version: latest", string(namespace), string(name))
}
