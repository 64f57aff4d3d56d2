//! Steps, escalations and alerts of incidents.

use fleet_alerts::alert::Transition;
use fleet_alerts::incident::{Entry, Incident, Level, State};
use fleet_alerts::notice::{Kind, Severity, Status};
use fleet_alerts::settings::{PAGERDUTY_URL, Receiver, Target};
use fleet_core::Timestamp;

use crate::one_rule;

const MINUTE: u64 = 60_000;

fn by(name: &str) -> Entry {
    Entry { by: name.to_owned(), ..Entry::default() }
}

fn opened(level: Level) -> Incident {
    Incident::open(&[], "Down".to_owned(), level, String::new(), by("ada")).unwrap()
}

#[test]
fn three_schemes_name_the_same_severities() {
    for (names, minutes) in [
        (["SEV1", "Critical", "P1"], 15),
        (["sev2", "HIGH", "p2"], 60),
        (["SEV-3", "medium", "P3"], 240),
        (["Sev 4", "Low", "P4"], 1_440),
    ] {
        let deadlines = names.map(|name| opened(Level::parse(name).unwrap()).respond_by());
        assert_eq!(deadlines, [Some(Timestamp(minutes * MINUTE)); 3]);
    }
    assert_eq!(Level::parse("SEV5"), None);
}

#[test]
fn incident_escalates_until_somebody_responds() {
    let target = Target::PagerDuty { url: PAGERDUTY_URL.parse().unwrap(), key: "hidden".to_owned() };
    let manager =
        Receiver { name: "m".to_owned(), target, severity: Severity::Info, kinds: vec![Kind::Incident], escalation: 2 };
    assert!(!format!("{manager:?}").contains("hidden"));
    let (mut incident, mut escalations) = (opened(Level::Sev1), Vec::new());
    for minute in 0..200 {
        if let Some(next) = incident.escalated(Timestamp(minute * MINUTE)) {
            escalations.push((minute, manager.wants(&next.notice(Timestamp(0)))));
            incident = next;
        }
    }
    assert_eq!(escalations, [(15, false), (30, true), (45, true)]);
    let mut taken = opened(Level::Sev1);
    taken.advance(Some(State::Acknowledged), by("bob")).unwrap();
    assert_eq!((taken.escalated(Timestamp(u64::MAX)), taken.owner.as_str()), (None, "bob"));
}

#[test]
fn steps_go_only_forward_and_the_timeline_is_bounded() {
    let mut incident = opened(Level::Sev2);
    assert!(incident.advance(Some(State::Reviewed), by("a")).is_err());
    incident.advance(Some(State::Resolved), by("a")).unwrap();
    assert!(incident.advance(Some(State::Acknowledged), by("a")).is_err());
    for _ in 0..100 {
        incident.advance(None, Entry { text: "\"".repeat(2_000), ..by("a") }).unwrap();
    }
    assert!(serde_json::to_vec(&incident).unwrap().len() < fleet_core::limits::DOCUMENT_BYTES_MAX);
    assert_eq!((incident.timeline[0].kind.as_str(), incident.entries), ("open", 102));
}

#[test]
fn critical_alerts_share_an_incident_that_ends_with_them() {
    let after = |known: &[Incident], name: &str, severity: &str, status| {
        let rules = one_rule(&format!("alert: {name}, expr: up, labels: {{severity: {severity}}}"));
        let alert = rules[0].alert(&Default::default(), 1.0, Timestamp(1));
        Vec::from_iter(Transition { alert, status }.consequences(known, Timestamp(2)).incident)
    };
    assert_eq!(after(&[], "A", "warning", Status::Firing), []);
    let both = after(&after(&[], "A", "critical", Status::Firing), "B", "critical", Status::Firing);
    let mut one = after(&both, "A", "critical", Status::Resolved);
    assert_eq!((both[0].number, both[0].alerts.len(), one[0].state), (1, 2, State::Open));
    let none = after(&one, "B", "critical", Status::Resolved);
    assert_eq!((none[0].state, after(&none, "A", "critical", Status::Firing)[0].number), (State::Resolved, 2));
    one[0].advance(Some(State::Acknowledged), by("ada")).unwrap();
    assert_eq!(after(&one, "B", "critical", Status::Resolved)[0].state, State::Acknowledged, "its owner ends it");
}
