//! Tests of folders in S3: with real servers, and with a mock for the habits of cloud services.
#![cfg(test)]

#[path = "suite/clouds.rs"]
mod clouds;
#[path = "suite/mock.rs"]
mod mock;
#[path = "suite/servers.rs"]
mod servers;

use std::fs;

use fleet_archives::{ArchiveName, HttpClient, Origin, Storage};
use fleet_core::error::chain;
use fleet_core::{Digest, Error, GroupId, SiteName, Timestamp};
use tempfile::TempDir;

const ACCESS_KEY: &str = "fleet-test";
const SECRET_KEY: &str = "secret-of-the-test";
/// More than one part.
const LARGE_BYTES: usize = 6 << 20;

/// A folder in the bucket `bucket` of the server at `port`.
fn open(port: u16, secret: &str) -> Storage {
    drop(rustls::crypto::aws_lc_rs::default_provider().install_default());
    let variables = |name: &str| match name {
        "AWS_ENDPOINT_URL" => Some(format!("http://127.0.0.1:{port}")),
        "AWS_ACCESS_KEY_ID" => Some(ACCESS_KEY.to_owned()),
        "AWS_SECRET_ACCESS_KEY" => Some(secret.to_owned()),
        _ => None,
    };
    let client = || Ok(HttpClient::builder().no_proxy().build().expect("a client"));
    Storage::open_with(&"s3://bucket/of the site".parse().expect("a place"), &client, &variables).expect("it is valid")
}

fn name(number: u64) -> ArchiveName {
    ArchiveName::new(SiteName::default(), GroupId::from_bytes([1; 16]), Timestamp(number), Origin::Scheduled)
}

/// Bytes whose parts all differ.
fn content(bytes: usize) -> Vec<u8> {
    (0..bytes / 4096 + 1).flat_map(|block| Digest::of(&block.to_be_bytes()).0.repeat(128)).take(bytes).collect()
}

async fn store(storage: &Storage, number: u64, bytes: usize) -> Result<(), Error> {
    let file = tempfile::NamedTempFile::new().expect("a file");
    fs::write(&file, content(bytes)).expect("it is writable");
    storage.store(&name(number).to_string(), file.path()).await
}

/// Stores, lists, fetches and deletes a small and a large archive.
async fn check_round_trip(storage: &Storage) {
    let scratch = TempDir::new().expect("a folder");
    for (number, bytes) in [(1, 100), (2, LARGE_BYTES)] {
        store(storage, number, bytes).await.expect("it is stored");
        let file = storage.fetch(&name(number).to_string(), scratch.path()).await.expect("it is fetched");
        assert!(fs::read(file).expect("it exists") == content(bytes), "archive {number} has changed");
    }
    assert_eq!(storage.list().await.expect("a list"), [(name(2), LARGE_BYTES as u64), (name(1), 100)]);
    for _ in 0..2 {
        storage.delete(&name(1)).await.expect("it is deleted");
    }
    assert_eq!(storage.list().await.expect("a list"), [(name(2), LARGE_BYTES as u64)]);
}

#[track_caller]
fn assert_fails<T: std::fmt::Debug>(result: Result<T, Error>, cause: &str) {
    let message = chain(&result.expect_err(cause));
    assert!(message.contains(cause) && !message.contains("X-Amz"), "{message}");
}
