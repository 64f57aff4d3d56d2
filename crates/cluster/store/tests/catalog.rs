//! Stored entries of the catalog stay readable. Each line of a fixture has a key and an entry in hexadecimal.
//! `FLEET_WRITE_FIXTURE=1` writes the fixture of the current version: once per version, never again.

#![allow(clippy::unwrap_used, reason = "a test may fail where it stands")]

use std::path::{Path, PathBuf};

use fleet_core::{Digest, NodeId, SiteName, Timestamp, WorkflowName};
use fleet_store::codec::{decode, encode};
use fleet_store::{CatalogContent, CatalogEntry, CatalogKey, CatalogStamp, CatalogTime, Payload, SignedBy};

fn fixture(version: u32) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(format!("catalog-{version}.txt"))
}

/// The content of the fixture.
fn entries() -> Vec<(CatalogKey, CatalogEntry)> {
    let node = NodeId::from_bytes([4; 16]);
    let stamp = CatalogStamp { corrections: 2, time: CatalogTime { at: Timestamp(1_800_000_000_000), count: 7 }, node };
    let entry = |content, signed_by| CatalogEntry { stamp, content, signed_by };
    let workflow = CatalogKey::Workflow(WorkflowName {
        namespace: "shop".to_owned(),
        name: "count".to_owned(),
        version: "1.0.0".to_owned(),
    });
    let digest = Digest::of(b"a file");
    let file = CatalogContent::Workflow { digest, file_bytes: 6, deflated: Payload::from("deflated") };
    let site = SignedBy::Site { authority: Payload::from("certificate"), signature: Payload::from("signed") };
    vec![
        (workflow.clone(), entry(file, SignedBy::Nobody)),
        (workflow, entry(CatalogContent::Deleted { digest }, SignedBy::Nobody)),
        (
            CatalogKey::RevokedNode(SiteName::default(), None, node),
            entry(CatalogContent::Revocation, SignedBy::Root(Payload::from("signed"))),
        ),
        (
            CatalogKey::RevokedSerial("plant".parse().unwrap(), Some(digest), "0aff".to_owned()),
            entry(CatalogContent::Revocation, site),
        ),
    ]
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn bytes(hex: &str) -> Vec<u8> {
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
}

#[test]
fn entries_of_version_2_are_readable() {
    let expected = entries();
    if std::env::var_os("FLEET_WRITE_FIXTURE").is_some() {
        let line = |(key, entry): &(CatalogKey, CatalogEntry)| {
            format!("{} {}\n", hex(&key.to_bytes()), hex(&encode(entry).unwrap()))
        };
        std::fs::write(fixture(2), expected.iter().map(line).collect::<String>()).unwrap();
    }
    let text = std::fs::read_to_string(fixture(2)).unwrap();
    assert_eq!(text.lines().count(), expected.len());
    for (line, (key, entry)) in text.lines().zip(&expected) {
        let (key_hex, entry_hex) = line.split_once(' ').unwrap();
        assert_eq!(key_hex, hex(&key.to_bytes()), "the bytes of a key never change");
        assert_eq!(decode::<CatalogEntry>(&bytes(entry_hex)).unwrap(), *entry);
    }
}
