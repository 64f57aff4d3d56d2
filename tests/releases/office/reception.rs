//! The part of the office that came with release `a8674a60`: connections, a connector, state, variables, a polling trigger,
//! a batch, a public form with a received file, and a waiting TypeScript job.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;

use serde_json::{Value, json};

use super::Office;
use crate::harness::raw::http_response;
use crate::harness::tool::text;
use crate::releases::jobs::{listen, with, workflow};
use crate::releases::opening::assert_has;
use crate::releases::tool::until;

/// The releases whose office has no reception.
pub(super) const RELEASES_WITHOUT: [&str; 2] = ["69654e6f", "f3bf53e3"];
/// The variable by which `machine.c` leads [`CRM_URL`] to the server of a test.
pub(super) const CRM_PORT: &str = "FLEET_TEST_PORT_9";

const CRM_URL: &str = "http://127.83.0.9:7000/v2";
const CRM_TOKEN: &str = "the-token-of-the-crm";
const CONNECTOR: &str = "
name: crm
connection: {auth: bearer, url: ''}
operations:
  customer:
    description: Returns a customer.
    input: {type: object, properties: {name: {type: string}}, required: [name]}
    steps:
      - name: found
        request: {url: /customers, query: {name: '${ .name }'}}
    output: ${ $steps.found }
";

/// The first row completes, the second fails, the third is refused, and the fourth waits.
const PARCELS: &str = "id,kilos\np1,1\np2,0\np3,heavy\np4,40\n";

/// Commands whose responses must stay.
const READS: [&str; 8] = [
    "connection list",
    "connection get test/desk",
    "connector list",
    "connector get test/crm",
    "state list",
    "variable list",
    "queue batches parcels",
    "queue rows parcels",
];
/// Further commands whose JSON keys must stay, in the format of `interfaces.rs`.
pub(crate) const COMMANDS: [&str; 12] = [
    "connection list",
    "connection get: test/desk",
    "connector list",
    "state list",
    "state get: test guest",
    "state set: test asked 1",
    "variable list",
    "variable get: test currency",
    "queue batches: parcels",
    "queue rows: parcels",
    "trigger get: claims",
    "trigger get: arrivals",
];

/// Its first step returns a random text, so the output shows whether that step ran again.
const TYPESCRIPT: &str = r"import { randomUUID } from 'node:crypto';
import { workflow } from 'fleet-workflows';

export const badge = workflow('test/badge', { version: '1.0.0' }, async (job) => {
  const number = await job.step('draw', () => randomUUID());
  await job.call('keep', 'state.set', { key: 'badge', value: number });
  const { name } = await job.listen<{ name: string }>('wait', { type: 'photographed' });
  return { number, name: await job.step('print', () => name.toUpperCase()) };
});
";

fn call(function: &str, arguments: Value) -> Value {
    let mut task = json!({ "call": function });
    task["with"] = arguments;
    task
}

fn with_input(workflow: Value, properties: &Value) -> Value {
    with(workflow, "input", json!({ "schema": { "document": { "type": "object", "properties": properties } } }))
}

/// Counts itself, waits, and then uses state, a variable, both connections and the service.
fn visit() -> Value {
    let keep =
        |name: &str, task| with(task, "export", json!({ "as": format!("${{ ($context // {{}}) + {{{name}: .}} }}") }));
    let tasks = [
        keep("before", call("state.add", json!({ "key": "visits" }))),
        listen("admitted"),
        keep("after", call("state.add", json!({ "key": "visits" }))),
        keep("variables", call("state.variables", json!({ "names": ["currency"] }))),
        keep("desk", call("http", json!({ "connection": "desk", "method": "get", "endpoint": "/me" }))),
        keep("sales", call("crm.customer", json!({ "connection": "sales", "name": "Ada" }))),
        keep("web", call("http", json!({ "method": "get", "endpoint": "http://web.test.service" }))),
        json!({ "set": "${ $context }" }),
    ];
    workflow("visit", &tasks)
}

/// The workflows in the catalog.
fn deployed() -> [Value; 4] {
    let error = json!({ "type": "https://example.com/empty", "status": 400, "title": "empty" });
    let parcel = [
        json!({ "if": "${ .kilos == 0 }", "raise": { "error": error } }),
        with(listen("lifted"), "if", json!("${ .kilos > 30 }")),
        json!({ "set": { "kilos": "${ $workflow.input.kilos }" } }),
    ];
    let claim = [listen("reviewed"), call("files.read", json!({ "path": "${ $workflow.input.scan }" }))];
    let arrivals = with(call("state.get", json!({ "key": "arrivals" })), "output", json!({ "as": "${ .value }" }));
    [
        with_input(workflow("parcel", &parcel), &json!({ "id": { "type": "string" }, "kilos": { "type": "integer" } })),
        with_input(workflow("claim", &claim), &json!({ "scan": { "type": "string", "format": "file" } })),
        workflow("arrivals", &[arrivals]),
        workflow("greet", &[json!({ "set": "${ .id }" })]),
    ]
}

/// Responds to `count` requests, each with its own path and credential.
fn echo_requests(listener: &TcpListener, count: usize) {
    for stream in listener.incoming().take(count) {
        let mut stream = stream.expect("a robot connects");
        let lines = BufReader::new(&stream).lines().map_while(Result::ok);
        let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();

        let has_token =
            head.iter().any(|line| line.eq_ignore_ascii_case(&format!("authorization: bearer {CRM_TOKEN}")));
        let body = json!({ "path": head[0].split(' ').nth(1), "hasToken": has_token }).to_string();
        let headers = format!("content-type: application/json\r\ncontent-length: {}\r\nconnection: close", body.len());
        write!(stream, "HTTP/1.1 200 OK\r\n{headers}\r\n\r\n{body}").expect("the robot waits");
    }
}

/// For writing and for checking.
impl Office {
    /// Submits the public form with a file that has `content`.
    fn send_claim(&self, content: &str) {
        let body = format!(
            "--cut\r\nContent-Disposition: form-data; name=\"visit\"\r\n\r\n1\r\n\
             --cut\r\nContent-Disposition: form-data; name=\"scan\"; filename=\"scan.txt\"\r\n\r\n{content}\r\n--cut--\r\n"
        );
        let headers = [("Content-Type", "multipart/form-data; boundary=cut")];
        let (status, page) =
            http_response(&self.request("POST", "/forms/claims", &headers, &body)).expect("it is HTTP");
        assert_eq!(status, 303, "{page}");
    }

    /// The jobs of the workflow `name`, newest first, when there are at least `count`.
    fn jobs_of(&self, name: &str, count: usize) -> Vec<Value> {
        until(&format!("{count} jobs of {name}"), || {
            let listed = self.admin.run(&["job", "list", "--workflow", name])?;
            let jobs = listed["jobs"].as_array().expect("a list");
            if jobs.len() >= count { Ok(jobs.clone()) } else { Err(listed.to_string()) }
        })
    }

    /// Waits until the rows of the batch are in these `states`.
    fn until_rows(&self, states: [&str; 4]) -> Value {
        until("the rows of the batch", || {
            let listed = self.must("queue rows parcels");
            let rows = listed["rows"].as_array().expect("a list");
            if rows.iter().map(|row| &row["state"]).eq(&states) { Ok(listed) } else { Err(listed.to_string()) }
        })
    }
}

/// Writing, with the programs of the release.
impl Office {
    pub(super) fn fill_reception(&mut self) {
        self.must(&format!("connector deploy {} --namespace test", self.write("crm.yaml", CONNECTOR)));
        let token = self.write("token", CRM_TOKEN);
        for (name, kind) in [("desk", "http"), ("sales", "crm")] {
            self.must(&format!("connection create test/{name} --type {kind} --set url={CRM_URL} --from-file {token}"));
        }
        self.must("variable set test currency EUR");
        self.must(r#"state set test guest {"name":"Ada"} --expires-in 30d"#);
        for workflow in deployed() {
            self.must(&format!("workflow deploy {}", self.write("deployed", &workflow.to_string())));
        }

        for (name, file, content) in
            [("visit", "visit", visit().to_string()), ("typescript", "badge.ts", TYPESCRIPT.into())]
        {
            let submitted = self.must(&format!("submit {}", self.write(file, &content)));
            self.note(name, &submitted, "waiting");
        }
        self.add_batch();
        self.create_triggers();
        self.facts["reception"] = READS.iter().map(|line| (*line, self.must(line))).collect();
    }

    fn add_batch(&mut self) {
        self.must("queue create parcels --workflow test/parcel --retries 0");
        let file = format!("@{}", self.write("parcels.csv", PARCELS));
        // The refused row makes the command fail.
        self.admin.answers(&["queue", "add", "parcels", "--data", &file, "--reference-field", "id"]);

        let listed = self.until_rows(["completed", "failed", "refused", "waiting"]);
        self.note("parcel", &listed["rows"][3], "waiting");
    }

    fn create_triggers(&mut self) {
        self.must("trigger create claims --form --workflow test/claim");
        self.send_claim("the first scan");
        self.note("claim", &self.jobs_of("test/claim", 1)[0], "waiting");

        self.must(r#"state set test arrivals [{"id":"ada"}]"#);
        let poll = "--poll test/arrivals --item-key .id --check-every 1d --include-existing";
        self.must(&format!("trigger create arrivals {poll} --workflow test/greet"));
        self.note("greeting", &self.jobs_of("test/greet", 1)[0], "completed");
    }
}

/// Checking, with the current programs.
impl Office {
    /// Whether the release has recorded a reception.
    pub(super) fn has_reception(&self) -> bool {
        self.facts["reception"].is_object()
    }

    /// Everything except the TypeScript job is as the release reported it, and works.
    pub(super) fn check_reception(&self) {
        for line in READS {
            assert_has(&self.must(line), &self.facts["reception"][line], line);
        }

        self.check_visit();
        self.check_batch();
        self.check_form();
        self.check_polling();
    }

    fn check_visit(&self) {
        let crm = self.crm.try_clone().expect("the process may open another socket");
        std::thread::spawn(move || echo_requests(&crm, 2));
        self.must("event publish admitted");

        let output = self.output(&self.job("visit"));
        let expected = json!({
            "before": { "value": 1 },
            "after": { "value": 2 },
            "variables": { "currency": "EUR" },
            "desk": { "path": "/v2/me", "hasToken": true },
            "sales": { "path": "/v2/customers?name=Ada", "hasToken": true },
        });
        assert_has(&output, &expected, "the visit");
        assert!(text(&output["web"]).starts_with("first"), "{output}");
    }

    /// The waiting row ends, and the rows of a corrected download replace their originals.
    fn check_batch(&self) {
        self.must("event publish lifted");
        assert_eq!(self.output(&self.job("parcel")), json!({ "kilos": 40 }));

        let file = self.folder().join("failed.csv");
        self.must(&format!("queue download parcels --failed --file {}", file.display()));
        let failed = std::fs::read_to_string(&file).expect("the command has written it");
        let corrected = self.write("corrected.csv", &failed.replace("p2,0", "p2,2").replace("p3,heavy", "p3,3"));
        self.must(&format!("queue add parcels --data @{corrected}"));

        let listed = self.until_rows(["completed"; 4]);
        let rows = listed["rows"].as_array().expect("a list");
        let kilos: Vec<Value> = rows.iter().map(|row| self.output(row)["kilos"].take()).collect();
        assert_eq!(kilos, [1, 2, 3, 40]);
    }

    /// The waiting job still has its file. The form knows the earlier submission, and accepts another.
    fn check_form(&self) {
        self.send_claim("the first scan");
        self.send_claim("the second scan");
        let [second, first] = self.jobs_of("test/claim", 2).try_into().expect("a repeated submission starts no job");
        assert_eq!(first["jobId"], self.fact("jobs", "claim"));

        self.admin.reach(&text(&second["jobId"]), "waiting");
        self.must("event publish reviewed");
        for (job, content) in [(first, "the first scan"), (second, "the second scan")] {
            let output = self.output(&job);
            assert!(output.to_string().contains(content), "{output}");
        }
    }

    /// The trigger remembers its item, so only the new one starts a job.
    fn check_polling(&self) {
        self.must(r#"state set test arrivals [{"id":"ada"},{"id":"bob"}]"#);
        self.must("trigger set arrivals --check-every 1s");

        let greeted: Vec<Value> = self.jobs_of("test/greet", 2).iter().map(|job| self.output(job)).collect();
        assert_eq!(greeted, ["bob", "ada"]);
    }

    /// The TypeScript job continues on its code, with the result of its finished step.
    pub(super) fn check_typescript_job(&self) {
        let drawn = self.must("state get test badge");

        self.must(r#"event publish photographed --data {"name":"ada"}"#);
        assert_eq!(self.output(&self.job("typescript")), json!({ "number": drawn["value"], "name": "ADA" }));
        assert_eq!(self.must("state get test badge")["version"], drawn["version"], "a finished call ran again");
    }
}
