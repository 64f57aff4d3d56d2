//! The order of attempts, and when a notification is given up.

use std::time::Duration;

use fleet_alerts::delivery::Fault;
use fleet_alerts::notice::{Kind, Notice, Severity};
use fleet_alerts::outbox::{Change, Next, Outbox, Overflow};
use fleet_core::Timestamp;

const DOWN: Fault = Fault::Receiver { retry_after: Duration::ZERO };

/// The notifications that wait for one receiver.
#[derive(Default)]
pub(crate) struct Queue {
    pub(crate) outbox: Outbox,
    pub(crate) waiting: Vec<Notice>,
    dropped: Vec<String>,
}

impl Queue {
    pub(crate) fn of(words: &str) -> Self {
        let mut queue = Self::default();
        queue.add(words);
        queue
    }

    /// Adds a notification for each word, with this id and title. Those with the same first letter have one subject.
    fn add(&mut self, words: &str) {
        self.waiting.extend(words.split(' ').map(|word| Notice {
            key: word[..1].to_owned(),
            ..Notice::new(word.to_owned(), Kind::Message, Severity::Info, word.to_owned(), Timestamp(0))
        }));
    }

    pub(crate) fn record(&mut self, position: usize, fault: Option<&Fault>) {
        for (position, change) in self.outbox.record(&self.waiting, position, fault).into_iter().rev() {
            let notice = self.waiting.remove(position);
            self.dropped.extend((change == Change::Drop).then(|| notice.id.clone()));
            self.waiting.splice(position..position, change.apply(notice));
        }
    }

    /// Sends until the next delay. Returns the ids of the attempts, and the delay.
    fn round(&mut self, reply: impl Fn(&Notice) -> Option<Fault>) -> (String, Next) {
        let mut attempts = Vec::new();
        loop {
            let next = self.outbox.next(&self.waiting);
            let Next::Send(position) = next else { return (attempts.join(" "), next) };
            attempts.push(self.waiting[position].id.clone());
            assert!(attempts.len() < 20, "the round does not end: {attempts:?}");
            self.record(position, reply(&self.waiting[position]).as_ref());
        }
    }
}

fn rejects(id: &'static str) -> impl Fn(&Notice) -> Option<Fault> {
    move |notice| (notice.id == id).then_some(Fault::Message)
}

fn postpones(_: &Notice) -> Option<Fault> {
    Some(Fault::Recipients { reached: vec!["ada@example.com".to_owned()], is_final: false })
}

#[test]
fn outage_keeps_the_order_and_delays_grow() {
    let mut queue = Queue::of("a b");
    for seconds in [1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300] {
        assert_eq!(queue.round(|_| Some(DOWN)), ("a".to_owned(), Next::Pause(Duration::from_secs(seconds))));
    }
    assert_eq!(queue.round(|_| None), ("a b".to_owned(), Next::Idle));
    queue.add("c");
    for (asked, seconds) in [(30, 30), (86_400, 300)] {
        let fault = Fault::Receiver { retry_after: Duration::from_secs(asked) };
        assert_eq!(queue.round(|_| Some(fault.clone())).1, Next::Pause(Duration::from_secs(seconds)));
    }
}

#[test]
fn receiver_that_rejects_everything_loses_nothing() {
    let mut queue = Queue::of("a b");
    assert_eq!(queue.round(|_| Some(Fault::Message)), ("a b".to_owned(), Next::Wait(Duration::from_secs(1))));
    assert_eq!(queue.round(|_| Some(Fault::Message)).0, "a b");
    queue.add("c");
    assert_eq!(queue.round(|_| Some(Fault::Message)).0, "a b c");
    assert_eq!([(); 2].map(|()| queue.round(|_| Some(Fault::Message)).0), ["a c", "a b"]);
    assert_eq!(queue.round(|_| None), ("a b c".to_owned(), Next::Idle));
    assert_eq!(queue.dropped, [""; 0]);
}

#[test]
fn rejected_message_is_dropped_after_a_later_one_passed() {
    let mut queue = Queue::of("a b c");
    assert_eq!(queue.round(rejects("a")), ("a b a c".to_owned(), Next::Idle));
    assert_eq!(queue.dropped, ["a"]);
}

#[test]
fn alert_is_not_sent_after_its_resolution() {
    let mut queue = Queue::of("a-firing a-resolved");
    assert_eq!(queue.round(rejects("a-firing")), ("a-firing a-resolved".to_owned(), Next::Idle));
}

#[test]
fn postponed_recipient_delays_nobody_and_loses_nothing() {
    let mut queue = Queue::of("a-firing a-resolved");
    assert_eq!(queue.round(postpones).0, "a-firing a-resolved");
    queue.add("b");
    assert_eq!(queue.round(postpones).0, "a-firing b");
    assert_eq!(queue.round(|_| None), ("a-firing a-resolved b".to_owned(), Next::Idle));
    assert_eq!(queue.dropped, [""; 0]);
}

#[test]
fn postponed_message_does_not_hide_a_rejected_one() {
    let mut queue = Queue::of("a b");
    let both = |notice: &Notice| rejects("b")(notice).or_else(|| postpones(notice));
    assert_eq!([queue.round(both).0, queue.round(both).0], ["a b", "a b"]);
}

#[test]
fn message_that_never_passes_blocks_no_other_rejected_one() {
    let mut queue = Queue::of("a b");
    queue.round(|_| Some(Fault::Message));
    assert_eq!(queue.round(rejects("a")), ("a b a".to_owned(), Next::Idle));
    assert_eq!(queue.dropped, ["a"]);
}

#[test]
fn postponed_recipient_gets_no_alert_after_its_resolution() {
    let mut queue = Queue::of("a-firing a-resolved");
    let recovers = |notice: &Notice| postpones(notice).filter(|_| notice.id == "a-firing");
    assert_eq!(queue.round(recovers), ("a-firing a-resolved".to_owned(), Next::Idle));
}

#[test]
fn overflow_adds_one_warning_and_never_drops_it() {
    let notice = Queue::of("a").waiting.remove(0);
    let mut waiting = vec![&notice; 499];
    assert_eq!(Overflow::of(&waiting, &[&notice]), Overflow::default());

    waiting.push(&notice);
    let first = Overflow::of(&waiting, &[&notice]);
    assert_eq!(first.dropped, [0, 1]);

    waiting[0] = first.warning.as_ref().expect("the receiver is told");
    assert_eq!(Overflow::of(&waiting, &[&notice]), Overflow { dropped: vec![1], warning: None });
}
