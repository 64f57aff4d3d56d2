//! Batches of code fail at a random item, and continue after a change. The operator answers each question truthfully, and a
//! recorder outside the fleet must see each intended payment exactly once.

use serde_json::{Value, json};

use super::fleet::CodeFleet;
use super::language::Language;
use super::programs::write;
use crate::harness::jobs::until_job;
use crate::harness::tool::text;

/// Few values, so that equal items are common.
const ITEMS: [&str; 3] = ["a", "b", "c"];
/// Most retries that one change may need.
const ROUNDS_MAX: usize = 6;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Change {
    Nothing,
    FinishedItemsRemoved,
    FailedItemRemoved,
    FailedItemCorrected,
    /// The job has released its reservation, and the failed item is corrected.
    Compensated,
    ChildResolved,
    /// It comes last, because it changes the code.
    StepsRenamed,
}

/// A job that has paid `paid` of its `items`.
#[derive(Debug)]
struct Case {
    label: String,
    change: Change,
    kind: &'static str,
    items: Vec<&'static str>,
    paid: usize,
}

impl Case {
    fn new(number: usize, change: Change, kind: &'static str) -> Self {
        let random = fleet_core::Digest::of(&number.to_be_bytes()).0.map(usize::from);
        let items: Vec<&str> = random[2..5 + random[0] % 3].iter().map(|number| ITEMS[number % 2]).collect();
        Self { label: format!("case{number}"), change, kind, paid: 1 + random[1] % (items.len() - 1), items }
    }

    /// The items of the new input, and all payments that are intended.
    fn changed(&self) -> (Vec<&'static str>, Vec<&'static str>) {
        let (done, open) = self.items.split_at(self.paid);
        let without_failed = [done, &open[1..]].concat();
        let corrected = [done, &["c"], &open[1..]].concat();
        match self.change {
            Change::Nothing | Change::StepsRenamed => (self.items.clone(), self.items.clone()),
            Change::FinishedItemsRemoved => (open.to_vec(), self.items.clone()),
            Change::FailedItemRemoved => (without_failed.clone(), without_failed),
            Change::FailedItemCorrected => (corrected.clone(), corrected),
            Change::Compensated => (corrected.clone(), [done, &corrected].concat()),
            Change::ChildResolved => (self.items.clone(), without_failed),
        }
    }

    /// The flags that answer the question `id`.
    fn answer(&self, id: &str) -> Vec<String> {
        if self.change == Change::StepsRenamed && !id.ends_with(":unknown") {
            let renamed = (0..self.paid).map(|index| format!("--keep=pay-{index}=charge-{index}"));
            return renamed.chain(["--again=steps:new".to_owned()]).collect();
        }
        let is_done =
            id.ends_with(":resolved") || id.ends_with(":index") && self.change != Change::FinishedItemsRemoved;
        vec![format!("--{}={id}", if is_done && self.change != Change::Compensated { "keep" } else { "again" })]
    }
}

async fn has_completed(fleet: &CodeFleet, job: &str) -> bool {
    let is_ended = |state: &str| ["completed", "failed"].contains(&state);
    until_job(&fleet.cluster.client(), job, "ended", |job| is_ended(&job.state)).await.state == "completed"
}

/// Runs the first job of `case`, makes its change, and returns the job with the flags of its retry.
async fn fail_and_change(fleet: &CodeFleet, case: &Case) -> (String, Vec<String>) {
    let budget = fleet.cluster.root().join("holds").join(format!("{}-budget", case.label));
    write(&budget, &"x".repeat(case.paid));
    let mut input = fleet.input(&case.label);
    (input["items"], input["kind"]) = (json!(case.items), json!(case.kind));
    let job = fleet.submit("test/batch", &input, &[]).await;
    assert!(!has_completed(fleet, &job).await, "{case:?}");
    std::fs::remove_file(budget).expect("the file exists");

    let mut flags = vec![format!("--input-patch={}", json!({"items": case.changed().0}))];
    if case.change == Change::ChildResolved {
        let failed = fleet.fleetctl(&["job", "list", "--parent", &job, "--state", "failed"]).await;
        fleet.fleetctl(&["deadletter", "resolve", &text(&failed["jobs"][0]["jobId"])]).await;
    } else if case.change == Change::StepsRenamed {
        fleet.edit("batch", "pay-", "charge-");
        fleet.edit("batch", "1.0.0", "1.0.1");
        fleet.deploy("batch").await;
        flags.push("--workflow-version=latest".to_owned());
    }
    (job, flags)
}

async fn continue_until_completed(fleet: &CodeFleet, case: &Case) {
    let (mut job, mut flags) = fail_and_change(fleet, case).await;
    for _ in 0..ROUNDS_MAX {
        let retry = ["job", "retry", &job, "--from", "failed-task"].into_iter().chain(flags.iter().map(String::as_str));
        let retry: Vec<&str> = retry.collect();
        let preview = fleet.operator.run(&[&retry[..], &["--dry-run", "-o", "json"]].concat()).await;
        let preview: Value = serde_json::from_str(&preview.stdout).unwrap_or_else(|_| panic!("{case:?}: {preview:?}"));

        let questions = preview["plans"][0]["choices"].as_array().unwrap_or_else(|| panic!("{preview}"));
        if !questions.is_empty() {
            flags.extend(questions.iter().flat_map(|question| case.answer(&text(&question["id"]))));
            continue;
        }
        job = text(&fleet.fleetctl(&retry).await["jobId"]);
        if has_completed(fleet, &job).await {
            return;
        }
        assert_eq!(fleet.error(&job).await["title"], "Choice needed", "{case:?}");
        flags.clear();
    }
    panic!("{case:?} has not completed with {flags:?}");
}

async fn each_intended_payment_is_made_once(language: Language) {
    let fleet = CodeFleet::start("continuing", language, 1).await;
    fleet.deploy("batch").await;
    let of_items =
        [Change::Nothing, Change::FinishedItemsRemoved, Change::FailedItemRemoved, Change::FailedItemCorrected];
    let changes = ["steps", "children"].into_iter().flat_map(|kind| of_items.map(|change| (change, kind)));
    let others = [(Change::Compensated, "saga"), (Change::ChildResolved, "children"), (Change::StepsRenamed, "steps")];

    for (number, (change, kind)) in changes.chain(others).enumerate() {
        let case = Case::new(number, change, kind);
        continue_until_completed(&fleet, &case).await;
        let (_, intended) = case.changed();
        let intended = ITEMS.map(|item| intended.iter().filter(|paid| **paid == item).count());
        assert_eq!(fleet.runs(&case.label, ITEMS), intended, "{case:?}");
        let [reserved, released] = fleet.runs(&case.label, ["reserve", "release"]);
        assert_eq!(reserved - released, 1, "{case:?}");
    }
}

in_each_language! {
    #[ignore = "slow: runs many jobs; needs Python 3.11 and Node.js 26"]
    each_intended_payment_is_made_once
}
