//! Places, names and passphrases as people write them.

use fleet_archives::{ArchiveName, Origin, Passphrase, Place};
use fleet_core::{GroupId, Timestamp};

#[test]
fn node_uses_only_places_below_its_own() {
    for (own, asked, expected) in [
        ("/backups", "/backups/a", Some("/backups/a")),
        ("/backups", "a/b", Some("/backups/a/b")),
        ("/backups", "/backups-2", None),
        ("/backups", "/backups/../etc", None),
        ("/backups", "../etc", None),
        ("/backups", "s3://bucket", None),
        ("s3://bucket/a/", "S3://bucket//a/b/", Some("s3://bucket/a/b")),
        ("s3://bucket/a", "b", Some("s3://bucket/a/b")),
        ("s3://bucket/a", "s3://bucket/ab", None),
        ("s3://bucket/a", "s3://other/a", None),
        ("s3://bucket/a", "/a", None),
    ] {
        let enclosed = own.parse::<Place>().unwrap().enclose(asked.parse().unwrap());
        assert_eq!(enclosed.map(|place| place.to_string()).as_deref(), expected, "{asked} in {own}");
    }
    for wrong in ["", "s3://", "s3://a:9000/b", "s3://a@b/c", "s3://../a", "s3://bucket/../other", "https://host/a"] {
        assert!(wrong.parse::<Place>().is_err(), "{wrong}");
    }
}

#[test]
fn only_names_of_archives_are_recognized() {
    let (site, group) = ("plant-7".parse().unwrap(), GroupId::from_bytes([0xab; 16]));
    let name = ArchiveName::new(site, group, Timestamp(1_800_000_000_250), Origin::Scheduled);
    let text = "plant-7_20270115T080000.250Z_abababab_scheduled.fleetbackup";
    assert_eq!((name.to_string().as_str(), ArchiveName::parse(text)), (text, Some(name)));
    for other in [format!("../{text}"), format!("{text}.partial"), text.replace("2027", "../"), "notes.txt".to_owned()]
    {
        assert_eq!(ArchiveName::parse(&other), None, "{other}");
    }
}

#[test]
fn passphrase_is_the_same_from_every_editor() {
    let file = tempfile::NamedTempFile::new().unwrap();
    for content in [b"a b".as_slice(), b"a b\n", b"\xef\xbb\xbfa b\r\n", b"\xff\xfea\0 \0b\0\r\0\n\0"] {
        std::fs::write(&file, content).unwrap();
        let passphrase = Passphrase::read(file.path()).unwrap();
        assert_eq!((passphrase.expose(), format!("{passphrase:?}").as_str()), ("a b", "Passphrase(..)"));
        assert!(passphrase.check_length().is_err());
    }
    std::fs::write(&file, "\n").unwrap();
    assert!(Passphrase::read(file.path()).is_err());
}
