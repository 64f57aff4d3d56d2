//! References to Vault.

use fleet_secrets::vault::{Credential, Login, Mount, Reference};
use serde_json::json;

fn reference(text: &str) -> Reference {
    text.parse().expect("the reference is valid")
}

#[test]
fn spellings_of_a_reference_are_the_same() {
    for text in ["vault://secret/db#key", "/secret/db/#key", " secret/db#key\r\n"] {
        assert_eq!(reference(text).to_string(), "secret/db#key");
    }
    for text in ["", "db", "#key", "secret/db#", "secret//db", "secret/../sys/health"] {
        assert!(text.parse::<Reference>().is_err(), "{text}");
    }
}

#[test]
fn version_2_has_data_after_its_mount() {
    let path = |mount: &str, version: &str| {
        let mount = Mount::described_by(&json!({ "data": { "path": mount, "options": { "version": version } } }));
        reference("team/kv/shop/db#key").data_path(&mount)
    };
    assert_eq!(path("team/kv/", "1"), "team/kv/shop/db");
    assert_eq!(path("team/kv/", "2"), "team/kv/data/shop/db");
    assert_eq!(path("tenant/team/kv/", "2"), "team/kv/data/shop/db");
}

#[test]
fn value_is_one_key_or_the_whole_object() {
    let response = json!({ "data": { "user": "ada", "pin": 1234 } });
    let value = |text: &str| reference(text).value_in(&Mount::Unversioned, &response).ok();
    assert_eq!(value("kv/db#user").as_deref(), Some("ada"));
    assert_eq!(value("kv/db#pin").as_deref(), Some("1234"));
    assert_eq!(value("kv/db"), Some(response["data"].to_string()));
    assert_eq!(value("kv/db#other"), None);
}

#[test]
fn credentials_are_not_printed() {
    assert_eq!(format!("{:?}", Login::Token(Credential::Text("hvs.token".to_owned()))), "Token(***)");
}
