//! The queue of a remote output, with simulated time.

use std::cell::{Cell, RefCell};
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use fleet_logs::export::{Failure, Outbox, WAITING_BYTES_MAX};
use fleet_logs::settings::Target;
use tokio::time::{Instant, sleep};

const LINE_BYTES: usize = 512;

#[tokio::test(start_paused = true)]
async fn one_hour_outage_needs_bounded_memory_and_recovers() {
    let (outbox, alive) = (Outbox::new("http"), Arc::new(()));
    let (is_down, attempts, received) = (Cell::new(true), Cell::new(0), RefCell::new(Vec::new()));
    let post = |batch: &[(u64, Arc<()>)]| {
        attempts.set(attempts.get() + 1);
        if is_down.get() {
            return ready(Err(Failure::Temporary { reason: "connection refused".to_owned(), retry_after: None }));
        }
        received.borrow_mut().extend(batch.iter().map(|(number, _)| *number));
        ready(Ok(()))
    };
    let node = async {
        for second in 0..3_600 {
            (0..100).for_each(|line| outbox.push((second * 100 + line, Arc::clone(&alive)), LINE_BYTES));
            assert!(Arc::strong_count(&alive) * LINE_BYTES <= WAITING_BYTES_MAX + 256 * 1024, "at second {second}");
            sleep(Duration::from_secs(1)).await;
        }
        let (warning, dropped) = (outbox.health().warning(), outbox.health().dropped());
        assert_eq!(warning, Some(format!("the log output `http` fails ({dropped} dropped): connection refused")));
        assert!((120..130).contains(&attempts.get()), "{} attempts", attempts.get());
        is_down.set(false);
        sleep(Duration::from_secs(31)).await;
        dropped
    };
    let dropped = tokio::select! {
        () = outbox.send_all(post) => unreachable!("it never ends"),
        dropped = node => dropped,
    };
    let received = received.into_inner();
    assert_eq!(received.len() as u64 + dropped, 360_000, "each line is delivered or counted");
    assert!(received.is_sorted_by(|one, next| one < next) && received.last() == Some(&359_999));
    assert_eq!((outbox.health().warning(), Arc::strong_count(&alive)), (None, 1));
}

#[tokio::test(start_paused = true)]
async fn refused_batch_is_dropped_and_retry_after_is_obeyed() {
    let (outbox, began, attempts) = (Outbox::new("otlp"), Instant::now(), RefCell::new(Vec::new()));
    let post = |batch: &[&'static str]| {
        attempts.borrow_mut().push((began.elapsed().as_secs(), batch.to_vec()));
        ready(match attempts.borrow().len() {
            1 => Err(Failure::Refused("400".to_owned())),
            2 => Err(Failure::Temporary { reason: "429".to_owned(), retry_after: Some(Duration::from_secs(60)) }),
            _ => Ok(()),
        })
    };
    let node = async {
        ["a", "b"].into_iter().for_each(|line| outbox.push(line, 1));
        sleep(Duration::from_secs(10)).await;
        assert_eq!(outbox.health().dropped(), 2);
        outbox.push("c", 1);
        sleep(Duration::from_secs(100)).await;
    };
    tokio::select! {
        () = outbox.send_all(post) => unreachable!("it never ends"),
        () = node => {}
    }
    assert_eq!(attempts.into_inner(), [(0, vec!["a", "b"]), (10, vec!["c"]), (70, vec!["c"])]);
    assert_eq!(outbox.health().warning(), None);
}

#[test]
fn target_never_shows_its_secrets() {
    let headers = [("Authorization".to_owned(), "Bearer hunter2".to_owned())];
    let target = Target::new("https://ada:hunter2@logs.example/hunter2?key=hunter2", &headers).unwrap();
    assert_eq!(format!("{target} {target:?}"), "https://logs.example https://logs.example");
    let broken = [("X-Key".to_owned(), "hunter2\nx".to_owned())];
    for problem in [Target::new("ftp://hunter2", &[]), Target::new("http://logs.example", &broken)] {
        assert!(!problem.unwrap_err().to_string().contains("hunter2"));
    }
    let collector = |url: &str| Target::new(url, &[]).unwrap();
    for url in ["http://c.example/otlp", "http://c.example/otlp/", "http://c.example/otlp/v1/traces"] {
        assert!(collector(url).for_signal("logs") == collector("http://c.example/otlp/v1/logs"), "{url}");
    }
}
