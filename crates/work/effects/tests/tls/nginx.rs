//! A real nginx with a private authority that requires client certificates.

use std::process::Command;
use std::time::Duration;

use fleet_effects::{ClientFiles, Proxies, TlsFiles};
use fleet_workflow::machine::effect::Effect;
use serde_json::json;

use super::authority::Authority;
use super::{get, robot, run, trusting};
use crate::messages::broker::{Server, find, free_port};

/// Timeout for the server to start.
const BOUND: Duration = Duration::from_secs(20);

#[tokio::test]
#[ignore = "needs nginx"]
async fn nginx_with_private_authority_accepts_the_robot() {
    let program = find("nginx");
    let (authority, port) = (Authority::new(), free_port());
    let (server, client, folder) = (authority.issue("localhost"), authority.issue("robot"), authority.directory());
    let paths: String = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map(|kind| format!("{kind}_temp_path {}/{kind};\n", folder.display()))
        .concat();
    let settings = format!(
        "daemon off; master_process off; pid {folder}/pid; error_log stderr; events {{}}\n\
         http {{ access_log off; {paths} server {{ listen 127.0.0.1:{port} ssl;\n\
         ssl_certificate {}; ssl_certificate_key {}; ssl_client_certificate {}; ssl_verify_client on;\n\
         location / {{ default_type application/json; return 200 '{{\"verified\": \"$ssl_client_verify\"}}'; }} }} }}\n",
        server.certificate.display(),
        server.key.display(),
        authority.file().display(),
        folder = folder.display(),
    );
    let file = folder.join("nginx.conf");
    std::fs::write(&file, settings).expect("written");
    let mut command = Command::new(program);
    command.arg("-c").arg(&file).arg("-p").arg(folder).args(["-e", "stderr"]);
    let _nginx = Server::start(&mut command, port, BOUND);
    let call = Effect::Http(get(format!("https://localhost:{port}/")));
    let files = ClientFiles { certificate: client.certificate, key: client.key };
    let known = TlsFiles { authorities: vec![authority.file()], client: Some(files) };
    assert_eq!(run(&robot(known, Proxies::default()), &call).await, Ok(json!({"verified": "SUCCESS"})));
    let unknown = robot(trusting(&[authority.file()]), Proxies::default());
    let error = run(&unknown, &call).await.expect_err("it requires a certificate");
    assert!(error.detail.is_some_and(|detail| detail.contains("No required SSL certificate was sent")));
}
