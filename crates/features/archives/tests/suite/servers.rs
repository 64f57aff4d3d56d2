//! Two independent S3 servers, which check signatures and checksums.

use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::{ACCESS_KEY, LARGE_BYTES, SECRET_KEY, assert_fails, check_round_trip, name, open, store};

const START_BOUND: Duration = Duration::from_secs(60);

/// Dropping it ends the process.
struct Server(Child);

impl Server {
    /// Serves `folder`. The `arguments` lack the address and the folder.
    async fn start(program: &str, arguments: &[&str], folder: &Path, port: u16) -> Self {
        let programs = std::env::var_os("FLEET_SERVERS_DIR").expect("FLEET_SERVERS_DIR is set; run .ci/install");
        let mut command = Command::new(Path::new(&programs).join(program));
        command.args(arguments).arg(format!("127.0.0.1:{port}")).arg(folder.join("data"));
        command.env_clear().env("HOME", folder).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        command.envs([("MINIO_ROOT_USER", ACCESS_KEY), ("MINIO_ROOT_PASSWORD", SECRET_KEY)]);
        command.envs(["MINIO_UPDATE", "MINIO_BROWSER", "MINIO_CALLHOME_ENABLE"].map(|name| (name, "off")));
        let (server, started) = (Self(command.spawn().expect("it starts")), Instant::now());
        while let Err(error) = open(port, SECRET_KEY).list().await {
            assert!(started.elapsed() < START_BOUND, "{program} does not serve the bucket: {error:?}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        server
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ended = self.0.kill().and_then(|()| self.0.wait());
    }
}

async fn check_server(program: &str, arguments: &[&str]) {
    let folder = TempDir::new().expect("a folder");
    std::fs::create_dir_all(folder.path().join("data/bucket")).expect("it is writable");
    let port = TcpListener::bind("127.0.0.1:0").and_then(|free| free.local_addr()).expect("a port").port();
    let (server, storage) = (Server::start(program, arguments, folder.path(), port).await, open(port, SECRET_KEY));
    check_round_trip(&storage).await;
    assert_fails(store(&open(port, "wrong"), 3, 100).await, "403 SignatureDoesNotMatch");

    drop(server);
    assert_fails(store(&storage, 3, 100).await, "does not respond");
    let _server = Server::start(program, arguments, folder.path(), port).await;
    assert_eq!(storage.list().await.expect("a list"), [(name(2), LARGE_BYTES as u64)]);
}

#[tokio::test]
#[ignore = "slow: needs MinIO"]
async fn minio_keeps_archives_through_an_outage() {
    check_server("minio", &["server", "--address"]).await;
}

#[tokio::test]
#[ignore = "slow: needs rclone"]
async fn rclone_keeps_archives_through_an_outage() {
    check_server("rclone", &["serve", "s3", "--auth-key", &format!("{ACCESS_KEY},{SECRET_KEY}"), "--addr"]).await;
}
