//! The examples for invoices and their report, from the watched folder to the email.

use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use super::{path_text, require_server};
use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, output_of};
use crate::harness::tool::{Operator, text};
use crate::harness::wait;

/// The job with the only open approval.
pub(super) async fn until_approval(operator: &Operator) -> String {
    wait::until("an approval", JOB_BOUND, || async {
        let listed = operator.json(&["approval", "list"]).await;
        match listed["approvals"][0]["jobId"].as_str() {
            Some(job) => Ok(job.to_owned()),
            None => Err(operator.must(&["job", "list"]).await),
        }
    })
    .await
}

/// Accepts one message over SMTP, and returns all lines of the client.
async fn receive_mail(listener: TcpListener) -> String {
    let (reader, mut writer) = listener.accept().await.expect("a client connects").0.into_split();
    let (mut lines, mut received, mut is_data) = (BufReader::new(reader).lines(), String::new(), false);
    writer.write_all(b"220 ready\r\n").await.expect("the client reads");
    while let Some(line) = lines.next_line().await.expect("the client sends text") {
        received.push_str(&format!("{line}\n"));
        if is_data && line != "." {
            continue;
        }
        is_data = line == "DATA";
        let response = if is_data { "354 go on\r\n" } else { "250 ok\r\n" };
        if writer.write_all(response.as_bytes()).await.is_err() || line == "QUIT" {
            break;
        }
    }
    received
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invoice_is_approved_booked_and_reported() {
    require_server("pdf");
    let cluster = Cluster::start("robot-invoice", 1, 2).await;
    let (operator, folder) = (Operator::at(cluster.nodes[0].endpoint()), cluster.root().join("in"));
    std::fs::create_dir(&folder).expect("the folder is writable");
    let (path, file) = (path_text(&folder), "docs/examples/robots/invoice.yaml");
    let create =
        ["trigger", "create", "invoices", "--files", &path, "--pattern", "*.pdf", "--shared", "--stable", "1s"];
    operator.until_accepted(&[create.as_slice(), &["--workflow", file]].concat()).await;
    std::fs::copy("docs/examples/robots/invoice-2031.pdf", folder.join("2031.pdf")).expect("it is copied");
    let job = until_approval(&operator).await;
    assert!(!folder.join("invoices.db").exists(), "nothing is booked before the approval");
    operator.must(&["approval", "grant", &job]).await;
    let booked = output_of(&cluster.client(), &job).await;
    assert_eq!((text(&booked["supplier"]).as_str(), booked["amount"].as_f64()), ("Example Lamps Ltd", Some(1250.0)));
    assert!(folder.join("booked/2031.pdf").exists() && !folder.join("2031.pdf").exists());

    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let server = format!("smtp://{}", listener.local_addr().expect("it is bound"));
    let mail = tokio::spawn(receive_mail(listener));
    operator.must(&["workflow", "deploy", "docs/examples/robots/nightly-report.yaml"]).await;
    let input = json!({"folder": path, "server": server}).to_string();
    let job = text(&operator.json(&["submit", "examples/nightly-report", "--input", &input]).await["jobId"]);
    assert_eq!(output_of(&cluster.client(), &job).await["count"], 1);
    let mail = mail.await.expect("the server does not panic");
    for part in ["RCPT TO:<finance@example.com>", "Booked invoices: 1. Total: 1250 EUR.", ".xlsx"] {
        assert!(mail.contains(part), "{part}: {mail}");
    }
    assert!(operator.must(&["job", "files", &job]).await.contains(".xlsx"));
}
