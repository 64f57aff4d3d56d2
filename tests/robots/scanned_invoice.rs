//! The example with a mail, a scan, an approval and an upload, while its robots are killed.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::dovecot::Dovecot;
use super::examples::until_approval;
use super::{path_text, require_server};
use crate::harness::cluster::{Cluster, free_port};
use crate::harness::jobs::{JOB_BOUND, output_of, read, until_assigned};
use crate::harness::node::Machine;
use crate::harness::tool::{Operator, text, words};
use crate::harness::wait::until;

/// Runs a command of the shell in `folder`, and returns its output.
fn shell(folder: &Path, line: &str) -> String {
    let output = Command::new("sh").args(["-ec", line]).current_dir(folder).output().expect("it starts");
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("it is UTF-8")
}

/// Starts OpenSSH for the files in `folder`, and returns the login. It does not confirm the first upload.
fn sshd(folder: &Path) -> (tokio::process::Child, Value) {
    shell(folder, "mkdir inbox receipts; [ $(id -u) != 0 ] || mkdir -p /run/sshd");
    shell(folder, "for key in host user; do ssh-keygen -q -N '' -t ed25519 -f $key; done");
    let (port, home) = (free_port(), path_text(folder));
    let filter = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/robots/withhold.py");
    let settings = format!(
        "Port {port}\nListenAddress 127.0.0.1\nPidFile none\nStrictModes no\nUsePAM no\nHostKey {home}/host\n\
         AuthorizedKeysFile {home}/user.pub\n\
         Subsystem sftp cd {home} && /usr/lib/openssh/sftp-server | /usr/bin/python3 {filter}\n"
    );
    fs::write(folder.join("sshd.conf"), settings).expect("it is written");
    let mut command = tokio::process::Command::new("/usr/sbin/sshd");
    command.args(["-D", "-E", &format!("{home}/sshd.log"), "-f", &format!("{home}/sshd.conf")]).stdin(Stdio::null());
    let login = json!({
        "server": format!("sftp://127.0.0.1:{port}"),
        "user": shell(folder, "id -un").trim(),
        "privateKey": shell(folder, "cat user"),
        "hostKey": shell(folder, "cat host.pub"),
    });
    (command.kill_on_drop(true).spawn().expect("OpenSSH is installed; run .ci/install"), login)
}

/// A machine whose first recognition never ends. It then creates the file `reading` in `folder`.
fn machine_with_stalling_ocr(folder: &Path) -> Machine {
    let (real, home) = (shell(folder, "command -v tesseract"), path_text(folder));
    let script = format!(
        "#!/bin/sh\ncase \"$*\" in *hocr*) if mkdir {home}/reading 2>/dev/null; then exec sleep 300; fi; esac\nexec {} \"$@\"\n",
        real.trim()
    );
    let program = folder.join("tesseract");
    fs::write(&program, script).expect("it is written");
    fs::set_permissions(program, fs::Permissions::from_mode(0o755)).expect("it is ours");
    let path = format!("PATH={home}:{}", std::env::var("PATH").expect("it is set"));
    Machine { launcher: vec!["env".to_owned(), path], ..Machine::LOOPBACK }
}

fn mail_with_scan(folder: &Path) -> String {
    let invoice = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/examples/robots/invoice-2031.pdf");
    shell(folder, &format!("pdftoppm -r 200 -gray -jpeg -singlefile '{invoice}' scan"));
    let encoded = STANDARD.encode(fs::read(folder.join("scan.jpg")).expect("it is rendered"));
    let lines: Vec<_> = encoded.as_bytes().chunks(76).map(String::from_utf8_lossy).collect();
    format!(
        "Subject: Scan\nContent-Type: multipart/mixed; boundary=b\n\n--b\n\nPlease pay.\n--b\nContent-Type: image/jpeg\n\
         Content-Disposition: attachment; filename=scan.jpg\nContent-Transfer-Encoding: base64\n\n{}\n--b--\n",
        lines.join("\n")
    )
}

/// Kills the robot of `job` as soon as `sign` exists, and starts it again.
async fn kill_at(cluster: &mut Cluster, job: &str, sign: PathBuf) {
    until(&path_text(&sign), JOB_BOUND, || async {
        if sign.exists() { Ok(()) } else { Err(format!("{:?}", read(&cluster.client(), job).await)) }
    })
    .await;
    let robot = cluster.index_of(&until_assigned(&cluster.client(), job).await);
    cluster.nodes[robot].kill();
    // The partner fetches what has arrived.
    shell(
        sign.parent().expect("it has a folder"),
        "mkdir -p fetched; find inbox -name '*.xml' -exec mv {} fetched ';'",
    );
    cluster.start_node(robot);
    cluster.wait_until_serving(robot).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: needs dovecot, tesseract, sshd, and fleet-tools with the feature sftp"]
async fn scanned_invoice_arrives_once_while_robots_die() {
    ["ocr", "sftp"].into_iter().for_each(require_server);
    let (dovecot, mut cluster) = (Dovecot::start().await, Cluster::new("scanned-invoice", 2));
    let folder = cluster.root().join("office");
    fs::create_dir_all(&folder).expect("it is ours");
    let ((_sshd, login), machine) = (sshd(&folder), machine_with_stalling_ocr(&folder));
    for _ in 0..3 {
        cluster.add_node_at(machine.clone(), None, &[]).await;
    }
    cluster.wait_for_voters(3).await;
    let operator = Operator::at(cluster.nodes.iter().map(|node| node.endpoint()).collect::<Vec<_>>().join(","));
    for (name, value) in [("mailbox", dovecot.account()), ("accounting", login)] {
        let file = folder.join(format!("{name}.json"));
        fs::write(&file, value.to_string()).expect("it is written");
        operator.until_accepted(&["secret", "set", name, "--from-file", &path_text(&file)]).await;
    }
    let create = words("trigger create scans --mail mailbox --check-every 1s --look-back 1m --workflow");
    operator.until_accepted(&[create.as_slice(), &["docs/examples/robots/scanned-invoice.yaml"]].concat()).await;

    dovecot.deliver(mail_with_scan(&folder));
    let jobs = || async { operator.json(&words("job list --schedule scans")).await["jobs"].take() };
    let job = until("a job", JOB_BOUND, || async {
        jobs().await[0]["jobId"].as_str().map(str::to_owned).ok_or_else(|| "there is none".to_owned())
    })
    .await;
    kill_at(&mut cluster, &job, folder.join("reading")).await;
    until_approval(&operator).await;
    let asked = operator.json(&words("approval list")).await["approvals"][0]["title"].take();
    assert_eq!(text(&asked), "Pay 1250.00 EUR to Example Lamps Ltd?");
    operator.must(&["approval", "grant", &job]).await;
    kill_at(&mut cluster, &job, folder.join("withheld")).await;

    let invoice = json!({"number": "2031", "supplier": "Example Lamps Ltd", "amount": "1250.00"});
    assert_eq!(output_of(&cluster.client(), &job).await, invoice);
    assert_eq!(shell(&folder, "find inbox fetched -type f"), format!("fetched/{job}.xml\n"));
    let total = "string(/*[namespace-uri() = \"urn:example:invoice\"]/*[@currency = \"EUR\"])";
    assert_eq!(shell(&folder, &format!("xmllint --xpath '{total}' fetched/*")).trim(), "1250.00");
    assert_eq!(jobs().await.as_array().map(Vec::len), Some(1));
}
