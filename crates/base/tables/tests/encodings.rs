//! A legacy code page is read only with its label.

use fleet_tables::Setting;
use fleet_tables::text::{decode, encode, named};

#[test]
fn code_page_needs_its_label() {
    for (label, text) in [
        ("windows-1252", "Name;Ort\nMüller;Köln\n"),
        ("windows-1254", "Ad;Il\nAyşe;Muğla\n"),
        ("windows-1250", "Name;Town\nJan;Plzeň\n"),
        ("windows-1251", "a;b\nИванов;Москва\n"),
        ("shift_jis", "a;b\nさとう;東京\n"),
        ("cp850", "Nom;Ville\nHélène;Besançon\n"),
    ] {
        let bytes = encode(text, named(label).unwrap(), None, true).expect("it has these letters");
        let error = decode(&bytes, None).expect_err(text);
        assert!(error.to_string().starts_with("line 2 is not UTF-8"), "{label}: {error}");
        assert_eq!(error.setting(), Some(Setting::Encoding));
        assert_eq!(decode(&bytes, Some(label)).unwrap().0, text);
    }
}
