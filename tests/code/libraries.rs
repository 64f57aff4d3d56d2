//! Libraries come from the metadata of a program, or from an image.

use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::json;
use tokio::io::{AsyncBufReadExt, BufReader};

use super::fleet::CodeFleet;
use super::language::Language;
use super::programs::{PATH, command, read, succeed, write};
use crate::harness::engine::Engine;
use crate::operator::needs::folder_with;

/// Builds the library `greeter` in `folder`, and returns the name of its archive.
fn build_library(language: Language, folder: &Path) -> &'static str {
    match language {
        Language::Python => {
            let (name, information) = ("greeter-1.0-py3-none-any.whl", folder.join("greeter-1.0.dist-info"));
            write(&folder.join("greeter.py"), "GREETING = 'Hello from a library'\n");
            write(&information.join("METADATA"), "Metadata-Version: 2.1\nName: greeter\nVersion: 1.0\n");
            write(&information.join("WHEEL"), "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n");
            write(&information.join("RECORD"), "");
            succeed(command("python3", folder).args(["-m", "zipfile", "-c", name, "greeter.py"]).arg(information));
            name
        }
        Language::TypeScript => {
            write(&folder.join("package/index.js"), "export const GREETING = 'Hello from a library';\n");
            write(
                &folder.join("package/package.json"),
                r#"{"name": "greeter", "version": "1.0.0", "type": "module", "exports": "./index.js"}"#,
            );
            succeed(command("tar", folder).args(["-czf", "greeter.tgz", "package"]));
            "greeter.tgz"
        }
    }
}

/// Serves `archive` on loopback. Returns the server's address and the number of requests.
async fn serve(archive: &Path) -> (String, Arc<AtomicUsize>) {
    let (content, downloads) = (fs::read(archive).expect("the archive was built"), Arc::new(AtomicUsize::new(0)));
    let counter = Arc::clone(&downloads);
    let routes = axum::Router::new().fallback(move || {
        counter.fetch_add(1, Ordering::Relaxed);
        std::future::ready(content.clone())
    });
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let address = format!("http://{}", listener.local_addr().expect("it is bound"));
    // The task ends with the runtime of the test.
    tokio::spawn(axum::serve(listener, routes).into_future());
    (address, downloads)
}

/// Adds metadata to the program `stem`: these lines in Python, or this `package.json`.
fn declare(fleet: &CodeFleet, stem: &str, inline: &str, package: &serde_json::Value) {
    let file = fleet.sources().join(fleet.language.file(stem));
    match fleet.language {
        Language::Python => write(&file, &format!("# /// script\n{inline}\n# ///\n{}", read(&file))),
        Language::TypeScript => write(&fleet.sources().join("package.json"), &package.to_string()),
    }
}

async fn libraries_are_installed_once_per_robot(language: Language) {
    let mut fleet = CodeFleet::start("libraries", language, 1).await;
    let folder = fleet.cluster.root().join("library");
    let archive = build_library(language, &folder);
    let (server, downloads) = serve(&folder.join(archive)).await;
    let url = format!("{server}/{archive}");
    let package = json!({"type": "module", "dependencies": {"greeter": url}});
    declare(&fleet, "library", &format!("# dependencies = [\"greeter @ {url}\"]"), &package);
    if matches!(language, Language::TypeScript) {
        succeed(command("npm", &fleet.sources()).args(["install", "--package-lock-only"]));
    }
    fleet.deploy("library").await;
    fleet.edit("library", "1.0.0", "1.0.1");
    fleet.deploy("library").await;

    downloads.store(0, Ordering::Relaxed);
    let job = fleet.submit("test/library:1.0.0", &json!({}), &[]).await;
    assert_eq!(fleet.output(&job).await, "Hello from a library");
    assert!(downloads.swap(0, Ordering::Relaxed) > 0, "the robot installs the library itself");

    // Neither an idle process nor the installer's own cache may hide a second installation.
    fleet.cluster.nodes[0].kill();
    let of_namespace = fleet.cluster.nodes[0].data_dir.join("jobs/test-jobs.cache");
    assert!(of_namespace.join("fleet-workflows").is_dir(), "each namespace has its own libraries");
    for cache in ["npm", "pip"].map(|cache| of_namespace.join(cache)) {
        if cache.exists() {
            fs::remove_dir_all(cache).expect("the cache is ours");
        }
    }
    fleet.restart(&[0]).await;
    let job = fleet.submit("test/library:1.0.1", &json!({}), &[]).await;
    assert_eq!(fleet.output(&job).await, "Hello from a library");
    assert_eq!(downloads.load(Ordering::Relaxed), 0);
}

in_each_language! {
    #[ignore = "needs Python 3.11, pip and Node.js 26"]
    libraries_are_installed_once_per_robot
}

/// Serves its folder with the certificate and the key in its argument, and prints its port.
const TLS_SERVER: &str = "
import http.server, ssl, sys
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(sys.argv[1])
server = http.server.HTTPServer(('127.0.0.1', 0), http.server.SimpleHTTPRequestHandler)
server.socket = context.wrap_socket(server.socket, server_side=True)
print(server.server_port, flush=True)
server.serve_forever()";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: installs libraries; needs Python 3.11 and Node.js 26"]
async fn installer_trusts_the_authority_in_the_variable_of_its_node() {
    let mut fleet = CodeFleet::start("authority", Language::TypeScript, 1).await;
    let folder = fleet.cluster.root().join("library");
    let archive = build_library(Language::TypeScript, &folder);
    let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let authority = folder.join("authority.pem");
    write(&authority, &own.cert.pem());
    write(&folder.join("server.pem"), &(own.cert.pem() + &own.signing_key.serialize_pem()));

    let mut server = tokio::process::Command::from(command("python3", &folder));
    server.args(["-c", TLS_SERVER, "server.pem"]).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut server = server.kill_on_drop(true).spawn().unwrap();
    let port = BufReader::new(server.stdout.take().unwrap()).lines().next_line().await.unwrap().unwrap();

    let url = format!("https://127.0.0.1:{port}/{archive}");
    declare(&fleet, "library", "", &json!({"type": "module", "dependencies": {"greeter": url}}));
    // This is the home of `fleetctl`, and not that of the robot.
    write(&fleet.sources().join(".npmrc"), &format!("cafile={}\n", authority.display()));
    succeed(command("npm", &fleet.sources()).args(["install", "--package-lock-only"]));
    fleet.deploy("library").await;

    fleet.cluster.nodes[0].kill();
    fleet.cluster.nodes[0].machine.launcher.push(format!("NODE_EXTRA_CA_CERTS={}", authority.display()));
    fleet.restart(&[0]).await;
    let job = fleet.submit("test/library", &json!({}), &[]).await;
    assert_eq!(fleet.output(&job).await, "Hello from a library");
}

const IMAGE: &str = "localhost/interpreter:1";

/// Imports an image with an interpreter and the shell of this machine, and the file `/origin`.
fn import_image(engine: &Engine, language: Language) {
    let (interpreter, standard_library) = match language {
        Language::Python => ("/usr/bin/python3".into(), Some("/usr/lib/python3.11")),
        Language::TypeScript => (folder_with("Node.js 26", "FLEET_NODE_DIR").join("node"), None),
    };
    let folder = engine.folder.path();
    write(&folder.join("origin"), "the image");
    fs::create_dir(folder.join("tmp")).expect("the folder is writable");
    let linked = succeed(command("ldd", folder).arg(&interpreter)).stdout;
    let libraries = linked.split_whitespace().filter(|word| word.starts_with('/'));
    let libraries = libraries.map(|path| path.replace("/bin/../", "/"));
    let mut tar = command("tar", folder);
    tar.args(["-chf", "image.tar", "--exclude=config-3.*", "--exclude=test", "origin", "tmp", "/bin/sh"]);
    succeed(tar.arg(&interpreter).args(libraries).args(standard_library));
    let path = format!("ENV PATH={}", interpreter.parent().expect("it is in a folder").display());
    engine.podman(&["import", "--change", &path, &engine.path("image.tar").display().to_string(), IMAGE]);
}

async fn code_runs_in_its_image(language: Language) {
    let engine = Engine::new();
    import_image(&engine, language);
    let path = format!("{}:{}", engine.folder.path().display(), *PATH);
    let fleet = CodeFleet::start_with("image", language, 1, &json!({"container": true}), path).await;
    let package = json!({"type": "module", "fleet": {"image": IMAGE}});
    declare(&fleet, "image", &format!("# [tool.fleet]\n# image = \"{IMAGE}\""), &package);
    let job = fleet.submit(&language.file("image"), &json!({}), &[]).await;
    assert_eq!(fleet.output(&job).await, "the image");
}

in_each_language! {
    #[ignore = "slow: starts containers; needs root and podman"]
    code_runs_in_its_image
}
