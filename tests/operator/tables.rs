//! CSV as spreadsheets save it gives the rows of Python's `csv` at all four entry points, or a refusal with its cause.

use std::fs;
use std::process::Command;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::manage_pages::{Visitor, start};
use super::needs::require;
use crate::harness::node::binary;
use crate::harness::seed::{seed, sized};
use crate::harness::tool::{Operator, Output, text};

/// The rows that an entry point has read, or its message.
type Outcome = Result<Vec<Value>, String>;

fn call_tool(tool: &str, path: &str) -> Outcome {
    let (folder, name) = path.rsplit_once('/').expect("the path is absolute");
    let arguments = json!({ "path": name }).to_string();
    let run = Command::new(binary("fleet-tools")).args(["call", tool, &arguments]).current_dir(folder).output();
    let run = Output::from(run.expect("fleet-tools can be started"));
    if run.code != Some(0) {
        return Err(run.stderr + &run.stdout);
    }
    let mut rows = run.json(0)["rows"].as_array().expect("a list").clone();
    // An empty cell of a sheet is `null`.
    let cells = rows.iter_mut().filter_map(Value::as_object_mut).flat_map(|row| row.values_mut());
    cells.filter(|cell| cell.is_null()).for_each(|cell| *cell = "".into());
    Ok(rows)
}

async fn create_queue(operator: &Operator, queue: &str) {
    operator.until_accepted(&["queue", "create", queue, "--workflow", "examples/hello"]).await;
    operator.must(&["queue", "pause", queue]).await;
}

/// The inputs of the jobs in `queue`, or the `refusal` that has left it empty.
async fn queued(operator: &Operator, queue: &str, refusal: Option<String>) -> Outcome {
    let mut inputs = Vec::new();
    for job in operator.json(&["job", "list", "--queue", queue]).await["jobs"].as_array().expect("a list") {
        inputs.push(operator.json(&["job", "get", &text(&job["jobId"])]).await["input"].take());
    }
    assert!(refusal.is_none() || inputs.is_empty(), "{refusal:?}, but {inputs:?} were added");
    refusal.map_or(Ok(inputs), Err)
}

async fn add_by_command(operator: &Operator, queue: &str, path: &str) -> Outcome {
    create_queue(operator, queue).await;
    queued(operator, queue, operator.try_run(&["queue", "add", queue, "--data", path]).await.err()).await
}

async fn upload(operator: &Operator, visitor: &Visitor, queue: &str, path: &str) -> Outcome {
    create_queue(operator, queue).await;
    let file = STANDARD.encode(fs::read(path).expect("it was generated"));
    let (status, page) = visitor.add_jobs(queue, &[("file", &file), ("name", "export.csv")]).await;
    let alert = page.split_once("<div class=\"stack\">").map_or(page.as_str(), |(_, alert)| alert);
    queued(operator, queue, (status != 303).then(|| alert.to_owned())).await
}

/// The jobs of one request have no order.
fn sorted(mut rows: Vec<Value>) -> Vec<Value> {
    rows.sort_by_key(Value::to_string);
    rows
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: adds each file to two queues; needs python3"]
async fn four_entry_points_read_csv_as_python_does() {
    require("python3");
    let (cluster, operator, visitor) = start("op-tables").await;
    let [seed, count] = [seed(), sized(24, 48, 400)].map(|number| number.to_string());
    let generated =
        Command::new("python3").args(["tests/operator/tables.py", &seed, &count]).arg(cluster.root()).output();
    let files = Output::from(generated.expect("python3 can be started")).json(0);
    let mut wrong = Vec::new();
    for (number, file) in files.as_array().expect("a list").iter().enumerate() {
        let (path, rows) = (text(&file["path"]), file["rows"].as_array().expect("a list"));
        let outcomes = [
            ("files.readCsv", call_tool("files.readCsv", &path), rows.clone()),
            ("sheet.read", call_tool("sheet.read", &path), rows.clone()),
            (
                "queue add",
                add_by_command(&operator, &format!("cli-{number}"), &path).await.map(sorted),
                sorted(rows.clone()),
            ),
            (
                "web UI",
                upload(&operator, &visitor, &format!("ui-{number}"), &path).await.map(sorted),
                sorted(rows.clone()),
            ),
        ];
        let is_read = outcomes[0].1.is_ok();
        for (entry_point, outcome, expected) in outcomes {
            let causes = file["causes"].as_array().expect("a list");
            let is_right = match &outcome {
                Ok(rows) => is_read && *rows == expected,
                Err(message) => !is_read && causes.iter().any(|cause| message.contains(&text(cause))),
            };
            wrong.extend((!is_right).then(|| format!("{entry_point}: {outcome:?}\n  for {file}")));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
