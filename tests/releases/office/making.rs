//! Writes the office of a release with the programs of that release.

use std::path::Path;

use fleet_core::{Clock, SystemClock};
use serde_json::{Value, json};

use super::workflows::{self, PIN};
use super::{BACKUP, DATA, FACTS, LISTS, Office, PASSPHRASE, WEBHOOK_SECRET};
use crate::harness::tool::{text, words};
use crate::releases::making::{answers, launcher, write_json};
use crate::releases::tool::{Tool, until};

/// Writes the files of the office to `folder`.
pub(crate) fn write(folder: &Path) {
    let mut office = Office::new(json!({}));
    office.cluster.nodes[0].machine.launcher = launcher(office.folder());
    office.start();
    office.create_access();
    office.deploy();
    office.fill_queues();
    office.park_jobs();
    office.create_schedules();
    office.open_incidents();
    office.fill_workshop();
    office.fill_reception();
    // Uses of keys and counted calls reach the log within a second, and would change the responses afterwards.
    until("the responses to stay the same", || {
        let earlier = office.facts["lists"].take();
        std::thread::sleep(std::time::Duration::from_secs(2));
        office.facts["lists"] = LISTS.iter().map(|(line, _)| (*line, office.must(line))).collect();
        if earlier == office.facts["lists"] { Ok(()) } else { Err("they changed".to_owned()) }
    });
    office.facts["site"] = answers(&office.admin);
    office.facts["writtenAt"] = json!(SystemClock.now().0 / 1_000);
    office.kill_before_checkpoint(&folder.join(DATA));
    write_json(&folder.join(FACTS), &office.facts);

    // The backup comes last, because the site records its path on this machine.
    office.start();
    let (place, passphrase) = (office.folder().join("backups"), office.write("passphrase", PASSPHRASE));
    let created = office.must(&format!("backup create --to {} --passphrase-file {passphrase}", place.display()));
    std::fs::copy(text(&created["backups"][0]["place"]), folder.join(BACKUP)).expect("the repository is writable");
}

impl Office {
    fn create_access(&mut self) {
        until("the site to accept roles", || self.admin.run(&words("role create finance --allow approval.*,job.get")));
        for (name, flags) in [
            ("operator", "--role operator"),
            ("developer", "--role developer --namespaces test"),
            ("feeder", "--role robot --queues letters"),
            ("boss", "--role finance"),
            ("revoked", "--role viewer"),
        ] {
            let mut created = self.must(&format!("key create {name} {flags}"));
            if name == "revoked" {
                self.must(&format!("key revoke {}", text(&created["keyId"])));
            }
            self.facts["keys"][name] = created["key"].take();
        }
        for user in ["ann", "bob"] {
            let created = self.must(&format!("user create {user} --role developer --namespaces test"));
            self.facts["passwords"][user] = created["password"].clone();
        }
        self.must("user disable bob");
        self.facts["keys"]["session"] = json!(text(&self.sign_in("ann").1["token"]));
        self.must(&format!("secret set pin --namespace test --from-file {}", self.write("pin", PIN)));
        self.must("policy set test --quota 1000/d");
    }

    fn deploy(&self) {
        for workflow in workflows::deployed() {
            self.with_key("developer").must(&["workflow", "deploy", &self.write("deployed", &workflow.to_string())]);
        }
        let playbook = self.write("playbook", &workflows::playbook().to_string());
        self.with_key("operator").must(&["workflow", "deploy", &playbook]);
    }

    /// Notes the job in `response` as `name`, and waits until it is in `state`.
    pub(super) fn note(&mut self, name: &str, response: &Value, state: &str) -> String {
        let id = text(&response["jobId"]);
        self.admin.reach(&id, state);
        self.facts["jobs"][name] = json!(id);
        id
    }

    fn fill_queues(&mut self) {
        self.must("queue create payments --workflow test/payment --retries 1 --retry-delay 0s --concurrency 2");
        for name in ["dead", "resolved"] {
            let added = self.must(&format!(r#"queue add payments --data {{"id":"{name}"}} --reference-field id"#));
            self.note(name, &added["jobs"][0], "dead_lettered");
        }
        self.must(&format!("deadletter resolve {} --note paid --yes", self.fact("jobs", "resolved")));
        self.must("queue create letters --workflow test/letter --key ${.id} --per-key 1 --rate 100/min --ttl 30d");
        self.must("queue pause letters");
        let added = self.with_key("feeder").must(&words(r#"queue add letters --data {"id":"a"} --reference-field id"#));
        self.note("letter", &added["jobs"][0], "queued");
    }

    fn submit(&mut self, tool: &Tool, workflow: &Value, state: &str) -> String {
        let name = text(&workflow["document"]["name"]);
        let submitted =
            tool.must(&["submit", &self.write(&name, &workflow.to_string()), "--queue", "cases", "--reference", &name]);
        self.note(&name, &submitted, state)
    }

    fn park_jobs(&mut self) {
        self.must("queue create cases --retries 0");
        let (ann, developer) = (self.with_key("session"), self.with_key("developer"));
        self.submit(&ann, &workflows::locked(), "waiting");
        self.submit(&developer, &workflows::expense(), "awaiting_approval");
        let failed = self.submit(&developer, &workflows::interrupted(), "failed");
        self.write("open", "");
        self.note("continued", &developer.must(&["job", "retry", &failed, "--from", "failed-task"]), "waiting");
    }

    fn create_schedules(&mut self) {
        let operator = self.with_key("operator");
        let calendar = r#"{"days":"mon-sun","holidays":["12-25"]}"#;
        let leap_day = ["--cron", "0 9 29 2 *", "--timezone", "Europe/Berlin", "--calendar", calendar];
        operator.must(&[&words(r#"schedule create leap-day test/regular --input {"a":1}"#), &leap_day[..]].concat());
        operator.must(&words("schedule create on-delivery test/regular --on delivered"));
        operator.must(&words("schedule create due test/regular --every 9m --max-runs 1"));
        for schedule in ["leap-day", "fleet/inventory"] {
            self.note(schedule, &operator.must(&["schedule", "trigger", schedule]), "completed");
        }
        let webhook = format!("--webhook --auth header --secret {WEBHOOK_SECRET}");
        operator.must(&words(&format!("trigger create orders {webhook} --workflow test/order")));
        self.note("order", &self.call_webhook(WEBHOOK_SECRET, "first").1, "completed");
    }

    fn open_incidents(&self) {
        for line in [
            "incident open Payments --severity high",
            "incident ack INC-1",
            "incident note INC-1 Waiting --owner ann",
            "incident open Letters --severity low",
            "incident resolve INC-2 Sent",
            "alert silence DiskSpaceLow --for 30d --comment Planned",
        ] {
            self.must(line);
        }
    }
}
