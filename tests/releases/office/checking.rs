//! The office of each release is complete and works with the current programs, also after a restore of its backup.

use serde_json::{Value, json};

use super::workflows::PIN;
use super::workshop;
use super::{LISTS, Office, RELEASE_WITHOUT, WEBHOOK_SECRET};
use crate::harness::tool::{text, words};
use crate::releases::data::{all_releases, check_each};
use crate::releases::making::answers;
use crate::releases::opening::{assert_has, assert_history};
use crate::releases::tool::until;

/// The steps that the jobs of these checks run. The steps that were finished in the data are not among them.
const STEPS: [&str; 5] = ["interrupted/3", "letter/1", "order/1", "payment/bank", "payment/book"];

impl Office {
    /// Jobs, journals, events and workflows are as the release reported them.
    fn check_history(&self) {
        let (then, now) = (&self.facts["site"], answers(&self.admin));
        assert_history(&now, then, "office");
        assert_has(&now["workflows"], &then["workflows"], "workflows");
    }

    /// Everything else is as the release reported it, except the members `changed`.
    fn check_lists(&self, changed: &[&str]) {
        for (line, list) in LISTS {
            let (mut then, now) = (self.facts["lists"][line].clone(), self.must(line));
            remove(&mut then, changed);
            if line == "policy list" {
                // It counts the jobs of the current period, and the schedule `due` may have started one.
                remove(&mut then, &["started"]);
            }
            if line == "trigger list" {
                // A new leader polls at once.
                let triggers = then["triggers"].as_array_mut().expect("a list").iter_mut();
                triggers
                    .filter_map(|trigger| trigger.get_mut("polling"))
                    .for_each(|polling| remove(polling, &["lastJobId"]));
            }
            let Some((list, id)) = list else {
                assert_has(&now, &then, line);
                continue;
            };
            let items = then[list].as_array().filter(|items| !items.is_empty());
            // Later releases give the built-in roles further actions.
            for item in items.expect("the release listed something").iter().filter(|item| item["builtIn"] != true) {
                assert!(!item[id].is_null(), "{line}: no {id} in {item}");
                let found = now[list].as_array().expect("a list").iter().find(|found| found[id] == item[id]);
                assert_has(found.unwrap_or(&Value::Null), item, line);
            }
        }
        assert_eq!(self.must("audit verify")["copies"][0]["problem"], Value::Null);
    }

    fn check_access(&self) {
        for (key, role) in
            [("operator", "operator"), ("feeder", "robot"), ("boss", "finance"), ("session", "developer")]
        {
            assert_eq!(self.with_key(key).must(&["whoami"])["role"], role, "{key}");
        }
        assert_eq!(self.with_key("developer").must(&["whoami"])["scope"]["namespaces"], json!(["test"]));
        let revoked = self.with_key("revoked").run(&["whoami"]).expect_err("the key stays revoked");
        assert!(revoked.contains("revoked"), "{revoked}");
        let (status, session) = self.sign_in("ann");
        assert!(status == 200 && session["token"].is_string(), "{session}");
        assert_eq!(self.sign_in("bob").0, 401, "the user stays disabled");
    }

    /// The output of the job in `response`, which must complete.
    pub(super) fn output(&self, response: &Value) -> Value {
        self.admin.reach(&text(&response["jobId"]), "completed")["output"].take()
    }

    pub(super) fn job(&self, name: &str) -> Value {
        json!({ "jobId": self.fact("jobs", name) })
    }

    fn check_queues(&self) {
        let again = self.with_key("feeder").must(&words(r#"queue add letters --data {"id":"a"} --reference-field id"#));
        assert_eq!((&again["added"], &again["existing"]), (&json!(0), &json!(1)), "{again}");
        assert_eq!(again["jobs"][0]["jobId"], self.fact("jobs", "letter"));
        self.must("queue resume letters");
        assert_eq!(self.output(&self.job("letter")), PIN.to_uppercase());

        self.must(&format!("deadletter retry {} --yes", self.fact("jobs", "dead")));
        let listed = self.must("job list --queue payments");
        let mut jobs = listed["jobs"].as_array().expect("a list").iter();
        let retry = jobs.find(|job| job["retryOf"] == self.fact("jobs", "dead")).expect("a job continues it");
        assert_eq!(self.output(retry), "payment/book");
        assert_eq!(self.must("deadletter list")["jobs"], json!([]));
    }

    fn check_waiting_jobs(&self) {
        let locked = self.write("locked", &super::workflows::locked().to_string());
        let again = self.with_key("session").must(&["submit", &locked, "--queue", "cases", "--reference", "locked"]);
        assert_eq!(again["jobId"], self.fact("jobs", "locked"));
        self.must("event publish unlock");
        assert_eq!(self.output(&self.job("locked")), PIN.to_uppercase());

        self.must("event publish proceed");
        assert_eq!(self.output(&self.job("continued")), "interrupted/3");

        let grant = format!(r#"approval grant {} --data {{"account":"travel"}}"#, self.fact("jobs", "expense"));
        self.with_key("operator").run(&words(&grant)).expect_err("only finance decides");
        self.with_key("boss").must(&words(&grant));
        assert_eq!(self.output(&self.job("expense")), json!({ "account": "travel" }));
    }

    /// The output of the only job of `schedule`.
    fn scheduled_output(&self, schedule: &str) -> Value {
        self.output(&until(&format!("a job of the schedule {schedule}"), || {
            let mut listed = self.admin.run(&["job", "list", "--schedule", schedule])?;
            if listed["jobs"].as_array().map(Vec::len) == Some(1) {
                Ok(listed["jobs"][0].take())
            } else {
                Err(listed.to_string())
            }
        }))
    }

    fn check_schedules_and_webhook(&self) {
        assert_eq!(self.output(&self.must("schedule trigger leap-day")), PIN.to_uppercase());
        assert_eq!(self.output(&self.must("schedule trigger fleet/inventory")), "payments");
        self.must("event publish delivered");
        assert_eq!(self.scheduled_output("on-delivery"), PIN.to_uppercase());

        assert_eq!(self.call_webhook("another-secret", "second").0, 401);
        assert_eq!(self.call_webhook(WEBHOOK_SECRET, "first").1["jobId"], self.fact("jobs", "order"));
        let (status, accepted) = self.call_webhook(WEBHOOK_SECRET, "second");
        assert!(status == 202 && accepted["jobId"] != self.fact("jobs", "order"), "{status} {accepted}");
        assert_eq!(self.output(&accepted), PIN.to_uppercase());
    }

    fn check_functions(&self) {
        self.check_access();
        self.check_queues();
        self.check_waiting_jobs();
        self.check_schedules_and_webhook();
        assert_eq!(self.must("incident resolve INC-1 Paid")["state"], "resolved");

        let mut steps = STEPS.to_vec();
        if self.has_workshop() {
            self.check_workshop();
            steps.push(workshop::STEP);
            steps.sort_unstable();
        }
        if self.has_reception() {
            self.check_reception();
        }
        assert_eq!(self.steps(), steps, "each remaining step runs once, and no finished one again");
    }

    fn check_code_jobs(&self) {
        self.check_python_job();
        if self.has_reception() {
            self.check_typescript_job();
        }
    }
}

/// Removes the members with these keys, at any depth.
fn remove(value: &mut Value, keys: &[&str]) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| remove(item, keys)),
        Value::Object(members) => {
            members.retain(|key, _| !keys.contains(&key.as_str()));
            members.values_mut().for_each(|member| remove(member, keys));
        }
        _ => {}
    }
}

fn releases_with_an_office() -> Vec<String> {
    all_releases().into_iter().filter(|release| release != RELEASE_WITHOUT).collect()
}

#[test]
fn office_of_every_release_opens_and_works() {
    check_each(&releases_with_an_office(), |release| {
        let office = Office::open(release);
        office.check_history();
        office.check_lists(&[]);
        assert_eq!(office.scheduled_output("due"), PIN.to_uppercase());
        office.check_functions();
    });
}

#[test]
#[ignore = "needs Python 3.11 and Node.js 26"]
fn code_jobs_of_every_release_and_backup_continue() {
    let mut releases = releases_with_an_office();
    releases.retain(|release| release != workshop::RELEASE_WITHOUT);
    check_each(&releases, |release| {
        Office::open(release).check_code_jobs();

        let restored = Office::restore(release);
        restored.must("backup release");
        restored.check_code_jobs();
    });
}

#[test]
fn backup_of_every_release_restores_and_works() {
    check_each(&releases_with_an_office(), |release| {
        let office = Office::restore(release);
        office.check_history();
        office.must("backup release");
        // The restore pauses schedules and triggers, and the release resumes them. The audit log shows the id of
        // the lost node instead of its name.
        office.check_lists(&["changedAt", "node"]);
        office.check_functions();
    });
}
