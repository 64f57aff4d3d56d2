//! Downloaded rows are whole, keep their values, and can be added again, also after another program has saved them.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use tokio::process::Command;

use crate::harness::jobs::JOB_BOUND;
use crate::harness::tool::{Operator, text, words};
use crate::harness::wait::until;
use crate::operator::manage_pages::start;
use crate::operator::needs::{folder_with, require};

/// Line 2 completes, the jobs of lines 3 and 4 fail, and line 6 is refused.
const ORDERS: &str = "zip,card,note,mode,amount\n\
    10115,1,plain,good,1.5\n\
    01067,1234567890123456789,=1+1,wrong,1.234\n\
    00501,+4930123,\"Köln, \"\"<&>\"\"\n日本\",wrong,2.50\n\
    007,1e5,@home,good,wrong\n";

/// Prints the rows of a file as JSON. A formula in a workbook would be `null`, because it has no result.
const READ: &str = "
import csv, json, sys, openpyxl
path = sys.argv[1]
is_csv = path.endswith('.csv')
rows = csv.reader(open(path, encoding='utf-8-sig', newline='')) if is_csv else openpyxl.load_workbook(path, data_only=True).active.values
print(json.dumps(list(rows)))";

/// Creates a queue whose jobs return their input, but fail in the mode `wrong` unless the workflow `is_lenient`.
async fn prepare(operator: &Operator, queue: &str, is_lenient: bool) {
    let error = json!({ "type": "https://shop.test/mode", "status": 422, "title": "unknown mode" });
    let workflow = json!({
        "document": { "dsl": "1.0.3", "namespace": "shop", "name": queue, "version": format!("1.0.{}", u8::from(is_lenient)) },
        "input": { "schema": { "document": { "properties": { "amount": { "type": "number" } } } } },
        "do": [
            { "check": { "if": format!(r#".mode? == "wrong" and {}"#, !is_lenient), "raise": { "error": error } } },
            { "keep": { "set": "${ . }" } },
        ],
    });
    operator.run_with(&words("workflow deploy - -o json"), workflow.to_string().as_bytes()).await.json(0);
    // The rule is refused until the new site knows batches.
    operator
        .until_accepted(&words(&format!("queue create {queue} --workflow shop/{queue} --no-retry-statuses 422")))
        .await;
}

/// The latest batch of `queue` with its rows, when all of them have ended.
async fn ended_rows(operator: &Operator, queue: &str) -> Value {
    until("the end of all rows", JOB_BOUND, || async {
        let found = operator.json(&["queue", "rows", queue]).await;
        if found["batch"]["unfinished"] == 0 { Ok(found) } else { Err(found.to_string()) }
    })
    .await
}

fn column(rows: &Value, name: &str) -> Value {
    rows.as_array().expect("rows").iter().map(|row| row[name].clone()).collect()
}

async fn add(operator: &Operator, queue: &str, data: &[u8], code: i32) -> Value {
    operator.run_with(&words(&format!("queue add {queue} --data - -o json")), data).await.json(code)
}

async fn download_failed(operator: &Operator, queue: &str, file: &Path) -> Vec<u8> {
    operator.must(&["queue", "download", queue, "--failed", "--file", file.to_str().expect("UTF-8")]).await;
    fs::read(file).expect("it was written")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn corrected_rows_replace_their_originals_once() {
    let (cluster, operator, _) = start("op-batch-download").await;
    prepare(&operator, "orders", false).await;
    operator.must(&words("queue pause orders")).await;
    operator
        .run_with(&words("queue add orders --data - --reference-field zip -o json"), ORDERS.as_bytes())
        .await
        .json(2);
    let file = cluster.root().join("failed.csv");
    let early = operator.run_with(&["queue", "download", "orders", "--file", file.to_str().unwrap()], b"").await;
    assert!(early.stderr.contains("3 of 4 rows have not ended yet") && !file.exists(), "{early:?}");

    operator.must(&words("queue resume orders")).await;
    let first = ended_rows(&operator, "orders").await;
    assert_eq!(column(&first["rows"], "state"), json!(["completed", "failed", "failed", "refused"]));
    let found = operator.json(&words("job list --search KÖLN")).await;
    assert_eq!(column(&column(&found["jobs"], "row"), "line"), json!([4]));

    let failed = String::from_utf8(download_failed(&operator, "orders", &file).await).unwrap();
    let corrected = failed.replace("good,wrong", "good,7").replace(",wrong,", ",good,");
    assert_eq!(add(&operator, "orders", corrected.replace("fleet_", "old_").as_bytes(), 2).await["refused"], 3);
    prepare(&operator, "other", false).await;
    assert_eq!(add(&operator, "other", corrected.as_bytes(), 2).await["refused"], 3);
    assert_eq!(add(&operator, "orders", corrected.as_bytes(), 0).await["added"], 3);
    assert_eq!(add(&operator, "orders", corrected.as_bytes(), 0).await["existing"], 3);

    let rows = ended_rows(&operator, "orders").await["rows"].take();
    assert_eq!(column(&column(&rows, "output"), "amount"), json!([1.5, 1.234, 2.5, 7]));
    assert_eq!(rows[3]["output"], json!({ "zip": "007", "card": "1e5", "note": "@home", "mode": "good", "amount": 7 }));
    assert_eq!(rows[2]["cells"]["amount"], "2.50", "the row keeps the spelling of its file");
    assert_eq!(operator.json(&["job", "get", &text(&rows[1]["jobId"])]).await["reference"], "01067");
    assert_eq!(operator.json(&words("deadletter list")).await["jobs"], json!([]));

    // The same file again adds no job, but its failures are still failures.
    for _ in 0..2 {
        operator
            .run_with(&words("queue add other --data - --reference-field zip -o json"), ORDERS.as_bytes())
            .await
            .json(2);
        ended_rows(&operator, "other").await;
    }
    let repeated = ended_rows(&operator, "other").await;
    assert_eq!(column(&repeated["rows"], "state"), json!(["skipped", "refused", "refused", "refused"]));

    // A row with shifted values must not become valid by its download.
    add(&operator, "other", b"zip,mode,amount\n1,good,1\n2,3\n4,good,5\n", 2).await;
    ended_rows(&operator, "other").await;
    let shifted = download_failed(&operator, "other", &cluster.root().join("shifted.xlsx")).await;
    assert!(text(&add(&operator, "other", &shifted, 2).await["jobs"][0]["error"]).contains("fleet_unread"));
}

async fn output(command: &mut Command) -> Vec<u8> {
    let output = command.kill_on_drop(true).output().await.expect("the program starts");
    assert!(output.status.success(), "{output:?}");
    output.stdout
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: converts workbooks; needs soffice, python3 and openpyxl"]
async fn downloaded_values_survive_libreoffice() {
    require("soffice");
    let packages = folder_with("openpyxl", "FLEET_OFFICE_DIR");
    let (cluster, operator, _) = start("op-batch-office").await;
    let folder = cluster.root();
    for (format, formula) in [("xlsx", "=1+1"), ("csv", "'=1+1")] {
        prepare(&operator, format, false).await;
        add(&operator, format, ORDERS.as_bytes(), 2).await;
        ended_rows(&operator, format).await;
        let name = format!("failed.{format}");
        download_failed(&operator, format, &folder.join(&name)).await;

        let read =
            output(Command::new("python3").args(["-c", READ]).arg(folder.join(&name)).env("PYTHONPATH", &packages))
                .await;
        let rows: Vec<Vec<Value>> = serde_json::from_slice(&read).unwrap();
        assert_eq!(rows.len(), 4);
        assert_eq!(rows[0][..7], ["zip", "card", "note", "mode", "amount", "fleet_state", "fleet_error"]);
        assert_eq!(rows[1][..7], ["01067", "1234567890123456789", formula, "wrong", "1.234", "failed", "unknown mode"]);
        assert_eq!(rows[2][..5], ["00501", "+4930123", "Köln, \"<&>\"\n日本", "wrong", "2.50"]);

        let profile = format!("-env:UserInstallation=file://{}/office", folder.display());
        let filter = if format == "csv" { "csv:Text - txt - csv (StarCalc):44,34,76" } else { format };
        let arguments = [profile.as_str(), "--headless", "--convert-to", filter, "--outdir", "saved", &name];
        let in_utf8 = (format == "csv").then_some("--infilter=CSV:44,34,76");
        output(Command::new("soffice").args(in_utf8).args(arguments).current_dir(folder)).await;
        let saved = fs::read(folder.join("saved").join(&name)).unwrap();

        prepare(&operator, format, true).await;
        let added = add(&operator, format, &saved, 2).await;
        if format == "csv" {
            // The program has dropped zeros, which come back, and has rounded a number, which is entered again.
            assert!(text(&added["jobs"][0]["error"]).contains("has rounded `card`"), "{added}");
            let entered =
                String::from_utf8(saved).unwrap().replace("\n1067,1.23456789012346E+018", "\n1067,1234567890123456789");
            assert_eq!(add(&operator, format, entered.as_bytes(), 2).await["added"], 1, "{entered}");
        }
        let outputs = column(&ended_rows(&operator, format).await["rows"], "output");
        let expected = json!([
            { "zip": "01067", "card": "1234567890123456789", "note": "=1+1", "mode": "wrong", "amount": 1.234 },
            { "zip": "00501", "card": "+4930123", "note": "Köln, \"<&>\"\n日本", "mode": "wrong", "amount": 2.5 },
        ]);
        assert_eq!(json!([outputs[1], outputs[2]]), expected, "{format}");
    }
}
