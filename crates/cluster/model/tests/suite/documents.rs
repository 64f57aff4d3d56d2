//! Documents: changes apply together and only as read, and the bytes of their command and rows.

use fleet_core::limits::DOCUMENTS_MAX;
use fleet_core::{Digest, Timestamp};
use fleet_model::command::{Action, ManagedObject, Outcome, Refusal};
use fleet_model::documents::command::{DocumentChange, DocumentCommand};
use fleet_model::documents::record::{DocumentCount, DocumentRow};
use fleet_model::events::command::Publication;
use fleet_model::{documents, events};
use fleet_store::{Content, Payload};

use crate::encoding::{check_commands, check_in};
use crate::test_site::TestSite;

fn change(kind: &str, name: &str, from: Option<&str>, to: Option<&'static str>) -> DocumentChange {
    let replaces = from.map(|value| Digest::of(value.as_bytes()));
    DocumentChange { key: (kind.to_owned(), name.to_owned()), replaces, value: to.map(Payload::from) }
}

fn command(changes: Vec<DocumentChange>, event: Option<&str>) -> Action {
    let publication = |id: &str| Publication {
        type_name: "changed".to_owned(),
        key: Digest::of(id.as_bytes()),
        content: Content::inline(r#"{"cloudEvent":{}}"#),
    };
    Action::Documents(Box::new(DocumentCommand { changes, events: event.map(publication).into_iter().collect() }))
}

fn names(site: &TestSite, kind: &str) -> Vec<String> {
    documents::rows(&site.reader(), kind, None, 10).unwrap().into_iter().map(|(name, _)| name).collect()
}

#[test]
fn changes_and_events_apply_together_or_not_at_all() {
    let mut site = TestSite::new();
    let published = |site: &TestSite| events::log(&site.reader()).unwrap().last;
    let first = |event| command(vec![change("alert", "a", None, Some("1"))], Some(event));
    assert_eq!(site.must(first("one")), Outcome::Done);
    assert_eq!(site.must(first("two")), Outcome::Unchanged, "another leader made the same change");
    let stale = vec![change("alerts", "b", None, Some("1")), change("alert", "a", Some("0"), Some("2"))];
    let refusal = Refusal::ObjectChanged { object: ManagedObject::Document, name: "alert/a".to_owned() };
    assert_eq!(site.refused(command(stale, Some("three"))), refusal);
    assert_eq!((names(&site, "alerts").len(), published(&site)), (0, 1));

    let current = vec![change("alerts", "b", None, Some("1")), change("alert", "a", Some("1"), None)];
    assert_eq!(site.must(command(current, Some("three"))), Outcome::Done);
    assert_eq!((names(&site, "alert"), names(&site, "alerts"), published(&site)), (vec![], vec!["b".to_owned()], 2));
}

#[test]
fn each_kind_has_a_limit() {
    let mut site = TestSite::new();
    let new = |kind, number: u32| change(kind, &number.to_string(), None, Some("1"));
    for first in (0..DOCUMENTS_MAX).step_by(100) {
        site.must(command((first..first + 100).map(|number| new("a", number)).collect(), None));
    }
    let one_more = || command(vec![new("a", DOCUMENTS_MAX)], None);
    assert!(matches!(site.refused(one_more()), Refusal::TooManyObjects { .. }));
    site.must(command(vec![new("b", 1), change("a", "1", Some("1"), Some("2"))], None));
    site.must(command(vec![change("a", "0", Some("1"), None)], None));
    site.must(one_more());
}

#[test]
fn command_and_rows_keep_their_bytes() {
    let changes = vec![change("a", "b", Some("1"), Some("2")), change("a", "c", None, None)];
    check_commands(include_str!("fixtures/document-commands.txt"), vec![("change", command(changes, Some("1")))]);
    let fixture = include_str!("fixtures/document-records.txt");
    check_in(fixture, "document", &DocumentRow { value: Payload::from("7"), changed_at: Timestamp(8) });
    check_in(fixture, "count", &DocumentCount(300));
}
