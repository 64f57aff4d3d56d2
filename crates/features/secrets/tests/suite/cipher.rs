//! The encryption of values.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_site_access::cipher::Cipher;

fn shop() -> Vec<String> {
    vec!["shop".to_owned()]
}

#[test]
fn value_opens_only_with_its_key_name_and_namespaces() {
    let cipher = Cipher::new(b"authority").unwrap();
    let encrypted = cipher.encrypt("db", &shop(), "pä ss").unwrap();
    assert_eq!(cipher.decrypt("db", &shop(), &encrypted).unwrap(), "pä ss");
    assert!(Cipher::new(b"other site").unwrap().decrypt("db", &shop(), &encrypted).is_err());
    assert!(cipher.decrypt("db2", &shop(), &encrypted).is_err());
    assert!(cipher.decrypt("db", &["*".to_owned()], &encrypted).is_err());
    assert_ne!(cipher.encrypt("db", &shop(), "pä ss").unwrap(), encrypted, "each value has its own nonce");
}

#[test]
fn change_of_any_byte_is_detected() {
    let cipher = Cipher::new(b"authority").unwrap();
    let bytes = STANDARD.decode(cipher.encrypt("db", &shop(), "value").unwrap()).unwrap();
    for index in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[index] ^= 1;
        assert!(cipher.decrypt("db", &shop(), &STANDARD.encode(changed)).is_err(), "byte {index}");
        assert!(cipher.decrypt("db", &shop(), &STANDARD.encode(&bytes[..index])).is_err(), "length {index}");
    }
}

/// Another implementation of HKDF and AES-GCM has written this value.
#[test]
fn value_of_format_1_opens() {
    let encrypted = "AQcHBwcHBwcHBwcHB2KMt25hmJBQHOQMKKCjBxJ5VcZ9Zg==";
    assert_eq!(Cipher::new(b"authority").unwrap().decrypt("db", &shop(), encrypted).unwrap(), "value");
}
