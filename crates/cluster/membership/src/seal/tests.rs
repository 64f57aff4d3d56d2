//! Tests of the envelope.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use super::*;
use crate::keyring::KEY_BYTES;

const SOURCE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);
const NOW: Duration = Duration::from_secs(1);

fn node() -> NodeId {
    NodeId::from_bytes([1; 16])
}

fn ring(primary: u8, ids: &[u8]) -> Keyring {
    let keys = ids.iter().map(|id| (*id, GossipKey::new([*id; KEY_BYTES]))).collect::<BTreeMap<_, _>>();
    Keyring::new(0, primary, keys).unwrap()
}

fn pair() -> (Sealer, Opener) {
    (Sealer::new(node(), 1, &ring(1, &[1])).unwrap(), Opener::new(ring(1, &[1])))
}

#[test]
fn packet_opens_only_once() {
    let (mut sealer, mut opener) = pair();
    let packet = sealer.seal(b"hello").unwrap();
    assert_eq!(packet.len(), 5 + OVERHEAD_BYTES);
    assert_eq!(opener.open(NOW, SOURCE, &packet).unwrap(), b"hello");
    assert_eq!(opener.open(NOW, SOURCE, &packet), Err(RejectReason::Replayed));
}

#[test]
fn header_layout_matches_the_documentation() {
    let salt = [0x55; SALT_BYTES];
    let mut sealer = Sealer::with_salt(node(), 0x0102_0304, salt, &ring(7, &[7])).unwrap();
    let packet = sealer.seal(b"").unwrap();
    let mut expected = vec![1, 0, 7];
    expected.extend_from_slice(&Digest::of(&[1; 16]).0[..8]);
    expected.extend_from_slice(&[1, 2, 3, 4]);
    expected.extend_from_slice(&salt);
    expected.extend_from_slice(&[0, 0, 0, 0, 0, 0, 0, 1]);
    assert_eq!(packet[..HEADER_BYTES], expected);
}

#[test]
fn every_changed_bit_is_detected() {
    let (mut sealer, mut opener) = pair();
    let packet = sealer.seal(b"state of things").unwrap();
    for bit in 0..packet.len() * 8 {
        let mut tampered = packet.clone();
        tampered[bit / 8] ^= 1 << (bit % 8);
        assert!(opener.open(NOW, SOURCE, &tampered).is_err(), "bit {bit}");
    }
    assert!(opener.open(NOW, SOURCE, &packet).is_ok(), "forged packets must not change the state");
}

#[test]
fn truncated_and_foreign_packets_have_distinct_reasons() {
    let (mut sealer, mut opener) = pair();
    let packet = sealer.seal(b"x").unwrap();
    assert_eq!(opener.open(NOW, SOURCE, &[]), Err(RejectReason::Truncated));
    assert_eq!(opener.open(NOW, SOURCE, &packet[..OVERHEAD_BYTES - 1]), Err(RejectReason::Truncated));
    let with = |index: usize, value| {
        let mut changed = packet.clone();
        changed[index] = value;
        changed
    };
    assert_eq!(opener.open(NOW, SOURCE, &with(0, 2)), Err(RejectReason::UnknownVersion));
    assert_eq!(opener.open(NOW, SOURCE, &with(1, 9)), Err(RejectReason::OtherRing));
    assert_eq!(opener.open(NOW, SOURCE, &with(2, 9)), Err(RejectReason::UnknownKey));
    assert_eq!(opener.open(NOW, SOURCE, &with(40, packet[40] ^ 1)), Err(RejectReason::Forged));
}

#[test]
fn wrong_key_with_the_same_id_opens_nothing() {
    let (mut sealer, _) = pair();
    let other = Keyring::new(0, 1, BTreeMap::from([(1, GossipKey::new([9; KEY_BYTES]))])).unwrap();
    let packet = sealer.seal(b"x").unwrap();
    assert_eq!(Opener::new(other).open(NOW, SOURCE, &packet), Err(RejectReason::Forged));
}

#[test]
fn key_rotation_loses_no_packet() {
    let (mut sealer, mut opener) = pair();
    let exchange = |sealer: &mut Sealer, opener: &mut Opener| {
        let packet = sealer.seal(b"x").unwrap();
        opener.open(NOW, SOURCE, &packet).map(drop)
    };
    exchange(&mut sealer, &mut opener).unwrap();
    opener.set_keyring(ring(1, &[1, 2]));
    exchange(&mut sealer, &mut opener).unwrap();
    sealer.set_keyring(&ring(2, &[1, 2])).unwrap();
    exchange(&mut sealer, &mut opener).unwrap();
    opener.set_keyring(ring(2, &[2]));
    exchange(&mut sealer, &mut opener).unwrap();
    sealer.set_keyring(&ring(1, &[1])).unwrap();
    assert_eq!(exchange(&mut sealer, &mut opener), Err(RejectReason::UnknownKey), "the old key was removed");
}

#[test]
fn replaced_key_invalidates_the_derived_one() {
    let (mut sealer, mut opener) = pair();
    opener.open(NOW, SOURCE, &sealer.seal(b"x").unwrap()).unwrap();
    let other = Keyring::new(0, 1, BTreeMap::from([(1, GossipKey::new([9; KEY_BYTES]))])).unwrap();
    opener.set_keyring(other.clone());
    assert_eq!(opener.open(NOW, SOURCE, &sealer.seal(b"x").unwrap()), Err(RejectReason::Forged));
    sealer.set_keyring(&other).unwrap();
    opener.open(NOW, SOURCE, &sealer.seal(b"x").unwrap()).unwrap();
}

#[test]
fn replay_after_a_rotation_is_rejected() {
    let (mut sealer, mut opener) = pair();
    let packet = sealer.seal(b"x").unwrap();
    opener.open(NOW, SOURCE, &packet).unwrap();
    opener.set_keyring(ring(2, &[1, 2]));
    assert_eq!(opener.open(NOW, SOURCE, &packet), Err(RejectReason::Replayed));
}

#[test]
fn packets_of_an_earlier_boot_are_rejected() {
    let keyring = ring(1, &[1]);
    let (mut first, mut opener) = pair();
    let mut second = Sealer::new(node(), 2, &keyring).unwrap();
    opener.open(NOW, SOURCE, &first.seal(b"x").unwrap()).unwrap();
    opener.open(NOW, SOURCE, &second.seal(b"x").unwrap()).unwrap();
    assert_eq!(opener.open(NOW, SOURCE, &first.seal(b"x").unwrap()), Err(RejectReason::OldBoot));
    opener.open(NOW, SOURCE, &second.seal(b"x").unwrap()).unwrap();
}

#[test]
fn forged_later_boot_does_not_block_the_node() {
    let (mut sealer, mut opener) = pair();
    opener.open(NOW, SOURCE, &sealer.seal(b"x").unwrap()).unwrap();
    let mut forged = sealer.seal(b"x").unwrap();
    forged[11] = 0xFF;
    assert_eq!(opener.open(NOW, SOURCE, &forged), Err(RejectReason::Forged));
    opener.open(NOW, SOURCE, &sealer.seal(b"x").unwrap()).unwrap();
}

#[test]
fn restored_data_directory_uses_fresh_keys() {
    let keyring = ring(1, &[1]);
    let (mut first, mut opener) = pair();
    let mut again = Sealer::new(node(), 1, &keyring).unwrap();
    let (one, other) = (first.seal(b"same").unwrap(), again.seal(b"same").unwrap());
    assert_ne!(one[HEADER_BYTES..], other[HEADER_BYTES..], "same boot and sequence need different keys");
    opener.open(NOW, SOURCE, &one).unwrap();
    opener.open(NOW, SOURCE, &other).unwrap();
    assert_eq!(opener.open(NOW, SOURCE, &one), Err(RejectReason::Replayed));
}

#[test]
fn flood_is_rejected_before_decryption() {
    let (mut sealer, mut opener) = pair();
    let rubbish = [0; 64];
    let refused = (0..10_000).filter(|_| opener.open(NOW, SOURCE, &rubbish) == Err(RejectReason::RateLimited)).count();
    assert_eq!(refused, 5_000);
    assert_eq!(opener.open(NOW, SOURCE, &sealer.seal(b"x").unwrap()), Err(RejectReason::RateLimited));
    let other_source = IpAddr::from([10, 0, 0, 9]);
    opener.open(NOW, other_source, &sealer.seal(b"x").unwrap()).unwrap();
}
