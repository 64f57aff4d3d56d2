//! Secrets in a real HashiCorp Vault.

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use serde_json::json;

use super::{assert_fails, configure, used};
use crate::harness::cluster::{Cluster, START_BOUND, free_port};
use crate::harness::node::Machine;
use crate::harness::tool::{Operator, Output};
use crate::harness::wait::until;
use crate::operator::needs::folder_with;

pub(super) const ROOT_TOKEN: &str = "root-7c1e55d0a3b94f62";

/// The first of two consecutive free ports. Vault also listens on the port after its own.
fn free_port_pair() -> u16 {
    loop {
        let port = free_port();
        if free_port() == port + 1 {
            return port;
        }
    }
}

/// A development server with TLS on loopback. Dropping it ends the process.
pub(super) struct Vault {
    program: PathBuf,
    home: PathBuf,
    address: String,
    process: Child,
}

impl Vault {
    /// Starts it in the directory of `cluster`.
    pub(super) async fn start(cluster: &Cluster) -> Self {
        let program = folder_with("vault", "FLEET_SERVERS_DIR").join("vault");
        let (home, listen) = (cluster.root().join("vault"), format!("127.0.0.1:{}", free_port_pair()));
        std::fs::create_dir(&home).expect("the directory is writable");
        let mut command = Command::new(&program);
        command.args(["server", "-dev-tls", "-dev-no-store-token", "-dev-root-token-id", ROOT_TOKEN]);
        command.args(["-dev-listen-address", &listen, "-dev-tls-cert-dir"]).arg(&home);
        command.env_clear().env("HOME", &home).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let process = command.spawn().expect("vault can be started");
        let vault = Self { program, home, address: format!("https://{listen}"), process };
        until("Vault", START_BOUND, || async { vault.try_run(&["kv", "put", "secret/ready", "a=b"]) }).await;
        vault
    }

    fn ca_file(&self) -> String {
        self.home.join("vault-ca.pem").display().to_string()
    }

    /// The variables of its client.
    fn variables(&self) -> [(&'static str, String); 3] {
        [("VAULT_ADDR", self.address.clone()), ("VAULT_CACERT", self.ca_file()), ("VAULT_TOKEN", ROOT_TOKEN.to_owned())]
    }

    /// This machine with these variables.
    pub(super) fn machine(&self) -> Machine {
        let variables = self.variables().map(|(name, value)| format!("{name}={value}"));
        Machine { launcher: [&["env".to_owned()], variables.as_slice()].concat(), ..Machine::LOOPBACK }
    }

    fn try_run(&self, arguments: &[&str]) -> Result<String, String> {
        let mut command = Command::new(&self.program);
        command.args(arguments).env_clear().env("HOME", &self.home).envs(self.variables());
        let run = Output::from(command.output().expect("vault can be started"));
        if run.code == Some(0) { Ok(run.stdout.trim().to_owned()) } else { Err(run.stderr) }
    }

    /// Runs its client, and returns the output.
    pub(super) fn run(&self, arguments: &[&str]) -> String {
        self.try_run(arguments).unwrap_or_else(|messages| panic!("vault {arguments:?}: {messages}"))
    }
}

impl Drop for Vault {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Fills both versions of the KV engine, and returns the settings of an AppRole that may read all but `secret/closed`.
fn prepare(vault: &Vault, cluster: &Cluster) -> String {
    vault.run(&["secrets", "enable", "-path=team/old", "-version=1", "kv"]);
    vault.run(&["kv", "put", "team/old/crm", "user=ada"]);
    vault.run(&["kv", "put", "secret/shop/db", "password=first"]);
    let (policy, secret_id) = (vault.home.join("policy.json"), cluster.root().join("secret-id"));
    let read = json!({ "capabilities": ["read"] });
    let rules = json!({ "path": { "secret/data/shop/*": read, "team/old/*": read } });
    std::fs::write(&policy, rules.to_string()).expect("the directory is writable");
    vault.run(&["policy", "write", "fleet", &policy.display().to_string()]);
    vault.run(&["auth", "enable", "approle"]);
    vault.run(&["write", "auth/approle/role/fleet", "token_policies=fleet", "role_id=fleet-role"]);
    let issued = vault.run(&["write", "-f", "-field=secret_id", "auth/approle/role/fleet/secret-id"]);
    std::fs::write(&secret_id, format!("\u{feff}{issued}\r\n")).expect("the directory is writable");
    let secrets = json!({
        "db": "secret/shop/db#password",
        "crm": "vault://team/old/crm",
        "typo": "secret/shop/db#pasword",
        "gone": "secret/shop/gone#password",
        "closed": "secret/closed#password",
    });
    let settings = json!({
        "address": format!("{}/", vault.address),
        "ca-file": vault.ca_file(),
        "role-id": "fleet-role",
        "secret-id-file": secret_id,
        "secrets": secrets,
    });
    format!("vault: {settings}")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Vault"]
async fn robot_reads_both_kv_versions_with_an_approle() {
    let mut cluster = Cluster::new("secret-vault", 4);
    let vault = Vault::start(&cluster).await;
    let config = configure(&cluster, &prepare(&vault, &cluster));
    cluster.add_node(&["--config", &config]).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    assert_eq!(used(&operator, "shop", "db").await.as_deref(), Ok("FIRST"));
    assert_eq!(used(&operator, "shop", "crm").await.as_deref(), Ok(r#"{"USER":"ADA"}"#));
    vault.run(&["kv", "put", "secret/shop/db", "password=second"]);
    assert_eq!(used(&operator, "shop", "db").await.as_deref(), Ok("SECOND"));
    for (name, reason) in [("typo", "it has no such key"), ("gone", "it does not exist"), ("closed", "403 Forbidden")] {
        assert_fails(used(&operator, "shop", name).await, reason);
    }
    let logins = async |count: usize| {
        until(&format!("{count} logins"), START_BOUND, || async {
            let logged = cluster.nodes[0].log().matches("logged in to Vault").count();
            if logged == count { Ok(()) } else { Err(logged.to_string()) }
        })
        .await;
    };
    logins(1).await;

    // For the node this is the same as the expiry of its token.
    vault.run(&["lease", "revoke", "-sync", "-prefix", "auth/approle/login"]);
    assert_eq!(used(&operator, "shop", "db").await.as_deref(), Ok("SECOND"));
    logins(2).await;
    let doctor = async || operator.run(&["doctor", "-o", "json"]).await.stdout;
    assert!(doctor().await.contains("cannot read: closed\""), "a missing secret is no fault of the server");
    drop(vault);
    assert_fails(used(&operator, "shop", "db").await, "errors/communication");
    let report = doctor().await;
    assert!(report.contains("cannot read: closed, db") || report.contains("cannot read: db, closed"), "{report}");
}
