//! Names, namespaces, and who receives a value.

use fleet_core::{NodeId, Timestamp};
use fleet_secrets::SecretUser;
use fleet_secrets::rules::{HeldJob, VALUE_BYTES_MAX, check_name, check_value, namespaces, needs_refresh, user_at};

fn names(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

#[test]
fn only_the_holder_of_a_job_receives_a_value() {
    let [robot, other] = [(); 2].map(|()| NodeId::generate());
    let job = HeldJob { holder: robot, user: SecretUser { namespace: "shop".to_owned(), is_team: false } };
    assert_eq!(user_at(robot, Some(job.clone())).unwrap().namespace, "shop");
    assert!(user_at(other, Some(job)).is_err());
    assert!(user_at(robot, None).is_err());
}

#[test]
fn secret_without_namespaces_is_for_no_team() {
    for is_team in [false, true] {
        let user = SecretUser { namespace: "shop".to_owned(), is_team };
        assert!(user.is_meant_by(&names(&["*"])) && user.is_meant_by(&names(&["billing", "shop"])));
        assert!(!user.is_meant_by(&names(&["shops"])));
        assert_eq!(user.is_meant_by(&[]), !is_team);
    }
}

#[test]
fn new_value_keeps_the_namespaces_unless_it_names_some() {
    let current = names(&["shop"]);
    assert_eq!(namespaces(Vec::new(), None).unwrap(), [""; 0]);
    assert_eq!(namespaces(Vec::new(), Some(&current)).unwrap(), ["shop"]);
    assert_eq!(namespaces(names(&["*"]), Some(&current)).unwrap(), ["*"]);
    assert_eq!(namespaces(names(&["b", "a", "b"]), Some(&current)).unwrap(), ["a", "b"]);
    for wrong in [names(&["*", "a"]), names(&["a b"]), names(&[""]), (0..33).map(|n| n.to_string()).collect()] {
        assert!(namespaces(wrong.clone(), None).is_err(), "{wrong:?}");
    }
}

#[test]
fn idle_sign_in_is_refreshed_daily_but_not_by_a_restored_copy() {
    let hour = |number: u64| Timestamp(number * 3_600_000);
    for (now, is_due) in [(100, false), (123, false), (124, true), (99, false), (0, true)] {
        assert_eq!(needs_refresh(hour(100), hour(now), false), is_due, "{now}");
        assert!(!needs_refresh(hour(100), hour(now), true), "{now}");
    }
}

#[test]
fn wrong_names_and_values_are_refused_but_not_repeated() {
    assert!(check_name("Db_key-1.pem").is_ok() && check_value(&"x".repeat(VALUE_BYTES_MAX)).is_ok());
    assert!(check_value("").is_err() && check_value(&"x".repeat(VALUE_BYTES_MAX + 1)).is_err());
    for name in ["", ".db", "a/b", "db=hunter2", &"x".repeat(64)] {
        assert!(!check_name(name).unwrap_err().message.contains("hunter2"), "{name}");
    }
}
