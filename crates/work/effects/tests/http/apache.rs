//! Digest authentication of a real web server, Apache httpd.

use std::fmt::Write;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use fleet_workflow::machine::effect::{Authentication, HttpRequest};
use md5::{Digest, Md5};
use serde_json::json;

use super::{error, ok, request};
use crate::messages::broker::{Server, free_port};

/// Debian's directory of modules.
const MODULES: &str = "/usr/lib/apache2/modules";
/// Timeout for the server to start.
const BOUND: Duration = Duration::from_secs(30);
const USER: (&str, &str) = ("Jäsøn", "Secret, or not?");

/// The server. It ends with the test.
struct Apache {
    _process: Server,
    port: u16,
    _folder: tempfile::TempDir,
}

fn settings(folder: &Path, port: u16) -> String {
    let folder = folder.display();
    let modules =
        ["mpm_prefork", "authn_core", "authn_file", "authz_core", "authz_user", "auth_digest", "alias", "mime"];
    let mut settings = modules.iter().fold(String::new(), |mut text, name| {
        let _ = writeln!(text, "LoadModule {name}_module {MODULES}/mod_{name}.so");
        text
    });
    let _ = write!(
        settings,
        r#"
ServerRoot "{folder}"
ServerName localhost
Listen 127.0.0.1:{port}
User daemon
Group daemon
PidFile "{folder}/pid"
DefaultRuntimeDir "{folder}"
ErrorLog "{folder}/error.log"
TypesConfig /dev/null
AddType application/json .json
DocumentRoot "{folder}/files"
Redirect 302 /old http://127.0.0.1:{port}/machines.json
<Directory "{folder}/files">
  AuthType Digest
  AuthName "Plant 7"
  AuthDigestProvider file
  AuthUserFile "{folder}/users"
  Require valid-user
</Directory>
"#
    );
    settings
}

/// Starts the server.
fn start() -> Apache {
    assert!(Path::new(MODULES).join("mod_auth_digest.so").exists(), "Apache httpd is not installed; run .ci/install");
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path();
    std::fs::create_dir(path.join("files")).expect("a folder");
    std::fs::write(path.join("files/machines.json"), r#"["press", "lathe"]"#).expect("a file");
    let secret = format!("{}:Plant 7:{}", USER.0, USER.1);
    let hash = Md5::digest(secret).iter().fold(String::new(), |text, byte| format!("{text}{byte:02x}"));
    std::fs::write(path.join("users"), format!("{}:Plant 7:{hash}\n", USER.0)).expect("a file");
    // The server changes its user if it starts as root.
    std::fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(0o755)).expect("it is ours");
    let port = free_port();
    std::fs::write(path.join("httpd.conf"), settings(path, port)).expect("a file");
    let mut command = Command::new("/usr/sbin/apache2");
    // One process, which `kill` ends.
    command.arg("-X").arg("-f").arg(path.join("httpd.conf"));
    Apache { _process: Server::start(&mut command, port, BOUND), port, _folder: folder }
}

#[tokio::test]
#[ignore = "needs apache2"]
async fn digest_of_apache_is_accepted_also_after_a_redirect() {
    let apache = start();
    let call = |path: &str, password: &str| HttpRequest {
        authentication: Some(Authentication::Digest {
            username: USER.0.to_owned().into(),
            password: password.to_owned().into(),
        }),
        redirect: true,
        ..request("GET", format!("http://127.0.0.1:{}{path}", apache.port))
    };
    for path in ["/machines.json", "/machines.json?line=2&shift=a%20b", "/old"] {
        assert_eq!(ok(call(path, USER.1)).await, json!(["press", "lathe"]), "{path}");
    }
    assert_eq!(error(call("/machines.json", "wrong")).await.status, 401);
}
