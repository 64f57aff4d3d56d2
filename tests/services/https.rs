//! HTTPS with certificates from secrets and from `pebble`. curl is the client.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::process::{Child, Stdio};

use rcgen::{CertifiedKey, KeyPair, generate_simple_self_signed};
use serde_json::{Value, json};

use super::Site;
use super::lan::Lan;
use crate::harness::cluster::free_port;
use crate::harness::node::binary;
use crate::harness::services::{SERVICE_BOUND, host_of, signal, web};
use crate::harness::tool::words;
use crate::harness::wait::until;

/// The key for the external account binding at pebble.
const ACCOUNT_KEY: &str = "YSBrZXkgZm9yIHRoZSB0ZXN0IG9mIGFuIGF1dGhvcml0eT8_";
const HOST: &str = "shop.test";
/// The user `eve` with the password `third`.
const USERS: &str = "eve:{SHA}NPszALmne+vcmI7D7dDUpqQqJvk=";

/// What curl with `flags` prints for `path` of the service at `address`, or its error.
async fn curl(scheme: &str, address: SocketAddr, path: &str, flags: &[&str]) -> Result<String, String> {
    let port = address.port();
    let mut command = tokio::process::Command::new("curl");
    command.args([
        "-sS",
        "--noproxy",
        "*",
        "--max-time",
        "20",
        "--resolve",
        &format!("{HOST}:{port}:{}", address.ip()),
    ]);
    let output =
        command.args(flags).arg(format!("{scheme}://{HOST}:{port}{path}")).output().await.expect("curl is installed");
    let printed = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() { Ok(printed(&output.stdout)) } else { Err(printed(&output.stderr)) }
}

fn self_signed(name: &str) -> CertifiedKey<KeyPair> {
    generate_simple_self_signed([name.to_owned()]).expect("it is a name")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs curl"]
async fn certificate_and_users_come_from_secrets_and_change_without_a_rollout() {
    let mut site = Site::start("https", 2).await;
    let set = async |site: &Site, name: &str, value: &str| {
        let output = site.admin.run_with(&["secret", "set", name, "--namespace", "default"], value.as_bytes()).await;
        assert_eq!(output.code, Some(0), "{output:?}");
    };
    let [first, second] = [HOST; 2].map(self_signed);
    let trusted = [("first.pem", &first), ("second.pem", &second)].map(|(name, one)| site.write(name, one.cert.pem()));
    set(&site, "chain", &first.cert.pem().replace('\n', "\r\n")).await;
    set(&site, "key", &second.signing_key.serialize_pem()).await;
    set(&site, "users", USERS).await;

    let plain = free_port();
    let own = json!({ "x-fleet": { "hosts": [HOST], "tls": { "certificate": "chain", "key": "key" }, "basic-auth": "users" } });
    let file = json!({ "x-fleet": { "http-port": plain }, "services": { "web": web("one", site.port, 1, &own) } });
    let failed = site.admin.deploy_with(&file, &[]).await;
    assert!(failed.code == Some(1) && failed.stderr.contains("the key does not belong"), "{failed:#?}");
    set(&site, "key", &first.signing_key.serialize_pem()).await;
    site.admin.until_service("web", "recovered", |service| service["problem"].is_null()).await;

    let get = |address, trusted| async move {
        curl("https", address, "/", &["--fail", "-u", "eve:third", "--cacert", trusted]).await
    };
    for address in site.addresses() {
        assert!(get(address, &trusted[0]).await.unwrap().starts_with("one "));
        assert!(curl("https", address, "/", &["--fail", "--cacert", &trusted[0]]).await.unwrap_err().contains("401"));
        let location =
            curl("http", SocketAddr::new(address.ip(), plain), "/a?b", &["-w", "%{http_code} %{redirect_url}"]).await;
        assert!(location.as_ref().unwrap().ends_with(&format!("308 https://{HOST}:{}/a?b", site.port)), "{location:?}");
    }

    // Until its key follows, the new certificate does not replace the old one.
    set(&site, "chain", &second.cert.pem()).await;
    site.admin
        .until_service("web", "in between", |service| service["problem"].to_string().contains("does not belong"))
        .await;
    get(site.at(1), &trusted[0]).await.unwrap();
    set(&site, "key", &second.signing_key.serialize_pem()).await;
    let answer = until("the new certificate", SERVICE_BOUND, || get(site.at(1), &trusted[1])).await;
    assert_eq!(answer, "one web.1");

    // As after a restart of the machine, and without a leader.
    site.cluster.nodes.iter_mut().for_each(|node| node.kill());
    signal(&host_of(&site.cluster.nodes[1].data_dir).unwrap(), rustix::process::Signal::KILL);
    until("the port to close", SERVICE_BOUND, || async {
        get(site.at(1), &trusted[1]).await.err().ok_or_else(String::new)
    })
    .await;
    site.cluster.start_node(1);
    until("the certificate from the disk", SERVICE_BOUND, || get(site.at(1), &trusted[1])).await;
}

/// The authority and its server for names, on the last machine.
struct Pebble(Vec<Child>);

impl Drop for Pebble {
    fn drop(&mut self) {
        for child in &mut self.0 {
            let _ended = child.kill().and_then(|()| child.wait());
        }
    }
}

/// Starts an authority whose certificates last 24 s, and for which every name leads to the second node. Returns the settings.
fn start_pebble(lan: &Lan) -> (Pebble, Value) {
    let address = lan.address(3);
    let write = |name: &str, content: String| {
        let path = lan.cluster.root().join(name);
        std::fs::write(&path, content).expect("the folder is writable");
        path.display().to_string()
    };
    let own = self_signed(&address.to_string());
    let certificate = write("pebble.pem", own.cert.pem());
    let config = json!({ "pebble": {
        "listenAddress": format!("{address}:14000"),
        "managementListenAddress": format!("{address}:15000"),
        "certificate": certificate,
        "privateKey": write("pebble.key", own.signing_key.serialize_pem()),
        "httpPort": 80,
        "tlsPort": 443,
        "certificateValidityPeriod": 24,
        "externalAccountBindingRequired": true,
        "externalAccountMACKeys": { "shop": ACCOUNT_KEY },
    } });

    let mut names = lan.command(3, "pebble-challtestsrv");
    names.args([
        "-defaultIPv4",
        &lan.address(1).to_string(),
        "-defaultIPv6",
        "",
        "-http01",
        "",
        "-https01",
        "",
        "-tlsalpn01",
        "",
    ]);
    let mut authority = lan.command(3, "pebble");
    authority.args(["-config", &write("pebble.json", config.to_string()), "-dnsserver", "127.0.0.1:8053"]);
    authority.envs([("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_AUTHZREUSE", "0"), ("PEBBLE_WFE_NONCEREJECT", "0")]);
    let children = [names, authority].map(|mut one| one.stdout(Stdio::null()).spawn().expect("pebble is installed"));

    let settings = json!({
        "robot": { "allow": { "shell": true }, "tls": { "ca-files": [certificate] }, "no-proxy": ["*"] },
        "services": { "acme": { "directory": format!("https://{address}:14000/dir"), "email": "ops@shop.test", "key-id": "shop", "key": ACCOUNT_KEY } },
    });
    (Pebble(children.into()), settings)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for a renewal; needs root and pebble"]
async fn pebble_issues_and_renews_for_three_nodes_while_no_request_fails() {
    let mut lan = Lan::new("acme", 4);
    let (_pebble, settings) = start_pebble(&lan);
    let admin = lan.start(3, binary("fleetd"), &settings.to_string()).await;
    let root = until("the root", SERVICE_BOUND, || {
        curl("https", SocketAddr::new(lan.address(3), 15_000), "/roots/0", &["-k"])
    })
    .await;
    let trusted = lan.cluster.root().join("root.pem").display().to_string();
    std::fs::write(&trusted, root).unwrap();

    let file = |host: &str| {
        let labels = [
            format!("traefik.http.routers.web.rule=Host(`{host}`)"),
            "traefik.http.routers.web.tls.certresolver=le".to_owned(),
        ];
        json!({ "services": { "web": web("one", 0, 2, &json!({ "ports": null, "expose": [3000], "labels": labels })) } })
    };
    admin.deploy_with(&file(HOST), &words("-o json")).await.json(0);

    // Each node has had three certificates.
    let mut serials = [(); 3].map(|()| BTreeSet::new());
    let mut requests = 0;
    let began = std::time::Instant::now();
    while serials.iter().any(|own| own.len() < 3) {
        assert!(began.elapsed() < SERVICE_BOUND, "{serials:?}");
        for (address, own) in lan.addresses(443).into_iter().zip(&mut serials) {
            let printed = curl("https", address, "/wait/20", &["--fail", "--cacert", &trusted, "-w", "\n%{certs}"])
                .await
                .unwrap();
            own.extend(printed.lines().find(|line| line.starts_with("Serial Number")).map(str::to_owned));
            requests += 1;
        }
    }
    eprintln!("{requests} requests");
    for address in lan.addresses(80) {
        assert!(curl("http", address, "/.well-known/acme-challenge/a-1", &[]).await.unwrap().starts_with("a-1."));
    }

    let failed = admin.deploy_with(&file("not_allowed.test"), &[]).await;
    assert!(
        failed.stderr.contains("rolled back to version 1: it gets no certificate for not_allowed.test"),
        "{failed:#?}"
    );
    curl("https", lan.addresses(443)[0], "/", &["--fail", "--cacert", &trusted]).await.unwrap();
}
