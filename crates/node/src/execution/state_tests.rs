//! Example-based tests of the execution state.

use fleet_core::Digest;
use fleet_core::limits::OWN_JOURNAL_BYTES_MAX;
use fleet_model::events::EVERY_TYPE;
use fleet_model::events::record::{Awaited, EventPlace};
use fleet_model::jobs::record::ChildJob;
use fleet_workflow::machine::command::OnLost;
use fleet_workflow::machine::effect::{HttpOutput, HttpRequest};
use fleet_workflow::machine::event::Outcome;
use fleet_workflow::machine::retrying::RetryFrom;

use super::*;
use crate::test_spec::job_spec;

const NOW: Timestamp = Timestamp(1_000_000);
/// When the delay of the first batch has ended.
const LATER: Timestamp = Timestamp(NOW.0 + 20);

fn state(journal_len: u32) -> ExecutionState {
    ExecutionState::new(NodeId::from_bytes([1; 16]), JobId::from_bytes([7; 16]), Fence::mint(1, 5, 0), journal_len)
}

fn path(text: &str) -> EffectPath {
    EffectPath(text.to_owned())
}

/// A command that starts an HTTP request at `text`.
pub(in super::super) fn start(text: &str, on_lost: OnLost) -> Command {
    let request = HttpRequest {
        method: "GET".to_owned(),
        uri: "http://127.0.0.1/".to_owned().into(),
        headers: Vec::new().into(),
        query: Vec::new().into(),
        body: None.into(),
        output: HttpOutput::Content,
        redirect: false,
        authentication: None,
        files: Default::default(),
    };
    let effect = Effect::Http(request);
    Command::Start { path: path(text), task: "/do/0".to_owned(), effect, on_lost, deadline_ms: None }
}

fn ended(text: &str) -> Event {
    Event::effect_ended(path(text), NOW.0, Outcome::Ok(serde_json::Value::Null))
}

impl ExecutionState {
    fn append_event(&mut self, event: &Event) -> Result<(), Error> {
        let record = self.record(event)?;
        self.write(event, record);
        Ok(())
    }
}

/// The paths of the started effects and the sent batch.
fn split(commands: Vec<ExecutionCommand>) -> (Vec<String>, Option<Records>) {
    let (mut starts, mut sent) = (Vec::new(), None);
    for act in commands {
        match act {
            ExecutionCommand::Start(start) => starts.push(start.path.0),
            ExecutionCommand::Send(records) => sent = Some(*records),
            ExecutionCommand::Cancel(_) | ExecutionCommand::SaveLocally { .. } => {}
        }
    }
    (starts, sent)
}

#[test]
fn next_effect_waits_for_the_previous_commit() {
    let mut state = state(0);
    state.append_event(&Event::started(NOW.0)).unwrap();
    state.add_commands(vec![start("a", OnLost::Retry)]).unwrap();
    assert_eq!(split(state.next(NOW).unwrap()), (vec!["a".to_owned()], None));
    assert_eq!(split(state.next(LATER).unwrap()).1.unwrap().records.len(), 1);
    state.committed(1);
    state.append_event(&ended("a")).unwrap();
    state.add_commands(vec![start("b", OnLost::Retry)]).unwrap();
    let (starts, sent) = split(state.next(LATER).unwrap());
    assert!(starts.is_empty(), "the result of `a` is not committed");
    assert_eq!(sent.unwrap().from, 1);
    state.committed(2);
    assert_eq!(split(state.next(NOW).unwrap()).0, ["b"]);
}

#[test]
fn one_batch_in_flight_at_a_time() {
    let mut state = state(0);
    state.append_event(&Event::started(NOW.0)).unwrap();
    state.add_commands(vec![start("a", OnLost::Retry), start("b", OnLost::Retry)]).unwrap();
    split(state.next(NOW).unwrap());
    assert_eq!(split(state.next(LATER).unwrap()).1.unwrap().records.len(), 1);
    state.append_event(&ended("a")).unwrap();
    state.append_event(&ended("b")).unwrap();
    assert_eq!(split(state.next(NOW).unwrap()).1, None, "a batch is in flight");
    state.add_commands(vec![Command::Complete { output: serde_json::Value::Null }]).unwrap();
    state.committed(1);
    let last = split(state.next(NOW).unwrap()).1.unwrap();
    assert_eq!((last.from, last.records.len()), (1, 2));
    assert!(matches!(last.next, Next::Complete { .. }));
    assert!(state.has_left() && split(state.next(NOW).unwrap()).1.is_none());
}

#[test]
fn large_results_are_split_into_batches() {
    let mut state = state(0);
    state.append_event(&Event::started(NOW.0)).unwrap();
    let names = ["a", "b", "c", "d", "e"];
    state.add_commands(names.map(|name| start(name, OnLost::Retry)).to_vec()).unwrap();
    split(state.next(NOW).unwrap());
    split(state.next(LATER).unwrap());
    for name in names {
        let outcome = Outcome::Ok(serde_json::Value::String("x".repeat(28 * 1024)));
        state.append_event(&Event::effect_ended(path(name), NOW.0, outcome)).unwrap();
    }
    state.add_commands(vec![Command::Complete { output: serde_json::Value::Null }]).unwrap();
    state.committed(1);
    let mut committed = 1;
    let mut batches = Vec::new();
    while let Some(batch) = split(state.next(NOW).unwrap()).1 {
        let bytes: u64 = batch.records.iter().map(|record| record.event.length()).sum();
        assert!(bytes <= fleet_core::limits::ENTRY_BYTES_MAX as u64 / 2, "{bytes} bytes in one batch");
        assert_eq!(batch.from, committed);
        committed += u32::try_from(batch.records.len()).unwrap();
        batches.push(batch.next);
        state.committed(committed);
    }
    assert_eq!(committed, 6, "every record is sent once");
    let (last, before) = batches.split_last().unwrap();
    assert!(matches!(last, Next::Complete { .. }) && before.iter().all(|next| *next == Next::Continue));
}

#[test]
fn paths_count_towards_the_batch_size() {
    let mut state = state(1);
    let names = ["a", "b", "c", "d", "e", "f"].map(|name| name.repeat(24 * 1024));
    state.add_commands(names.iter().map(|name| start(name, OnLost::Retry)).collect()).unwrap();
    split(state.next(NOW).unwrap());
    for name in &names {
        state.append_event(&ended(name)).unwrap();
    }
    let mut sent = 0;
    while let Some(batch) = split(state.next(NOW).unwrap()).1.filter(|batch| !batch.records.is_empty()) {
        let bytes = postcard::to_vec(&batch).unwrap().len();
        assert!(bytes <= fleet_core::limits::ENTRY_BYTES_MAX / 2 + 1024, "{bytes} bytes in one batch");
        sent += batch.records.len();
        state.committed(1 + u32::try_from(sent).unwrap());
    }
    assert_eq!(sent, names.len());
}

#[test]
fn on_lost_fail_journals_the_start_first() {
    let mut first = state(1);
    first.add_commands(vec![start("a", OnLost::Fail)]).unwrap();
    let (starts, sent) = split(first.next(NOW).unwrap());
    assert!(starts.is_empty());
    assert_eq!(sent.unwrap().records.len(), 1);
    first.committed(2);
    assert_eq!(split(first.next(NOW).unwrap()).0, ["a"]);

    let mut again = state(2);
    again.add_commands(vec![start("a", OnLost::Fail)]).unwrap();
    again.replayed(&Event::EffectStarted { path: path("a"), at_ms: NOW.0 });
    assert_eq!(again.lost_effects(), [path("a")], "its result is unknown");
}

#[test]
fn program_beyond_the_share_of_its_job_is_not_journaled_as_started() {
    use fleet_workflow::machine::effect::{ProcessRequest, ProcessReturn, Program};

    let effect = Effect::Process(ProcessRequest {
        program: Program::Shell { command: "pay".to_owned(), is_strict: false },
        arguments: Vec::new().into(),
        stdin: None.into(),
        environment: Vec::new().into(),
        returns: ProcessReturn::None,
        awaits: true,
        encoding: Default::default(),
    });
    let (task, on_lost) = ("/do/0".to_owned(), OnLost::Fail);
    let command = |name| Command::Start {
        path: path(name),
        task: task.clone(),
        effect: effect.clone(),
        on_lost,
        deadline_ms: None,
    };
    let mut state = state(1);
    state.programs_max = 1;
    state.add_commands(vec![command("a"), command("b")]).unwrap();

    state.next(NOW).unwrap();
    state.committed(2);
    assert_eq!(split(state.next(NOW).unwrap()).0, ["a"]);
    assert_eq!(state.lost_effects(), [path("a")]);

    state.replayed(&ended("a"));
    state.next(NOW).unwrap();
    assert_eq!(state.lost_effects(), [path("b")]);
}

#[test]
fn costly_job_gets_a_checkpoint_when_it_ends() {
    for end in [Command::Complete { output: serde_json::Value::Null }, Command::Fail { error: ErrorObject::overrun() }]
    {
        for (bytes, steps, is_wanted) in [(1_000, 1_000, false), (30_000_000, 0, true), (0, 5_000_000, true)] {
            let mut state = state(1);
            state.pace.add_steps(steps);
            assert!(!state.wants_checkpoint(), "steps count only at the end");
            state.add_commands(vec![end.clone()]).unwrap();
            state.pace.add(bytes);
            assert_eq!(state.wants_checkpoint(), is_wanted, "{end:?}, {bytes} bytes, {steps} steps");
            state.next(NOW).unwrap();
            assert!(!state.wants_checkpoint(), "it has left the robot");
        }
    }
}

#[test]
fn replay_leaves_only_unfinished_effects() {
    let mut state = state(2);
    state.add_commands(vec![start("a", OnLost::Retry), start("b", OnLost::Retry)]).unwrap();
    state.replayed(&ended("a"));
    assert_eq!(split(state.next(NOW).unwrap()).0, ["b"]);
}

#[test]
fn resumed_job_is_announced_once() {
    let mut state = state(2);
    state.add_commands(vec![start("a", OnLost::Retry)]).unwrap();
    state.announce();
    assert_eq!(split(state.next(NOW).unwrap()), (vec!["a".to_owned()], None));
    let sent = split(state.next(LATER).unwrap()).1.unwrap();
    assert_eq!((sent.from, sent.records.len(), sent.next), (2, 0, Next::Continue));
    state.committed(2);
    assert_eq!(split(state.next(LATER).unwrap()).1, None);
}

#[test]
fn first_batch_is_delayed_only_without_content() {
    let begun = || {
        let mut state = state(0);
        state.append_event(&Event::started(NOW.0)).unwrap();
        state.add_commands(vec![start("a", OnLost::Retry)]).unwrap();
        assert_eq!(split(state.next(NOW).unwrap()), (vec!["a".to_owned()], None));
        assert_eq!(state.next_check(), Some(LATER));
        state
    };
    let sent = |state: &mut ExecutionState, now: u64| {
        split(state.next(Timestamp(now)).unwrap()).1.map(|sent| sent.records.len())
    };

    let mut quick = begun();
    quick.append_event(&ended("a")).unwrap();
    quick.add_commands(vec![start("b", OnLost::Retry)]).unwrap();
    assert_eq!((sent(&mut quick, NOW.0 + 1), quick.next_check()), (Some(2), None));

    let mut slow = begun();
    assert_eq!(sent(&mut slow, LATER.0 - 1), None);
    assert_eq!((sent(&mut slow, LATER.0), slow.next_check()), (Some(1), None));

    let mut set_back = begun();
    assert_eq!(sent(&mut set_back, NOW.0 - 60_000), Some(1), "the clock was set back");

    let mut stopped = begun();
    stopped.stop(StopCause::Pause);
    assert_eq!((sent(&mut stopped, NOW.0), stopped.next_check()), (Some(1), None));

    let mut once = state(0);
    once.append_event(&Event::started(NOW.0)).unwrap();
    once.add_commands(vec![start("a", OnLost::Fail)]).unwrap();
    assert_eq!((sent(&mut once, NOW.0), once.next_check()), (Some(2), None), "an effect depends on it");
}

#[test]
fn only_long_waits_park_the_job() {
    for (wait_ms, parks) in [(100, false), (10_000, true)] {
        let mut state = state(1);
        state.add_commands(vec![Command::SetTimer { path: path("w"), due_ms: NOW.0 + wait_ms }]).unwrap();
        let sent = split(state.next(NOW).unwrap()).1;
        assert_eq!(sent.is_some_and(|records| matches!(records.next, Next::Park { .. })), parks);
        assert_eq!(state.due_timers(Timestamp(NOW.0 + wait_ms)).len(), usize::from(!parks), "{wait_ms} ms");
    }
}

#[test]
fn robot_leaves_the_limit_of_a_cleanup_to_the_site() {
    let mut state = state(1);
    let timers = [LIMIT_PATH, "w"].map(|name| Command::SetTimer { path: path(name), due_ms: NOW.0 });
    state.add_commands(timers.to_vec()).unwrap();
    assert_eq!(state.due_timers(LATER), [path("w")]);
}

#[test]
fn open_tool_session_delays_parking_until_its_idle_limit() {
    let (mut state, until) = (state(1), Timestamp(NOW.0 + 60_000));
    state.sessions_until = Some(until);
    state.add_commands(vec![Command::SetTimer { path: path("w"), due_ms: NOW.0 + 3_600_000 }]).unwrap();
    assert_eq!((split(state.next(NOW).unwrap()).1, state.next_check()), (None, Some(until)));
    assert!(matches!(split(state.next(until).unwrap()).1.unwrap().next, Next::Park { .. }));
}

#[test]
fn pause_lets_running_effects_finish() {
    let mut state = state(1);
    state.add_commands(vec![start("a", OnLost::Retry)]).unwrap();
    split(state.next(NOW).unwrap());
    assert!(!state.stop(StopCause::Pause), "running effects may finish");
    state.append_event(&ended("a")).unwrap();
    state.add_commands(vec![start("b", OnLost::Retry)]).unwrap();
    let (starts, sent) = split(state.next(NOW).unwrap());
    assert!(starts.is_empty());
    let sent = sent.unwrap();
    assert_eq!((sent.records.len(), sent.next), (1, Next::HandBack));
}

#[test]
fn journaled_start_runs_despite_a_pause() {
    // Paused while the start is being journaled, and after it was committed but before the effect started.
    for is_committed in [false, true] {
        let mut state = state(1);
        state.add_commands(vec![start("a", OnLost::Fail), start("b", OnLost::Retry)]).unwrap();
        state.gate = 2;
        state.add_commands(vec![start("c", OnLost::Fail)]).unwrap();
        let (starts, sent) = split(state.next(NOW).unwrap());
        assert_eq!((starts, sent.unwrap().records.len()), (vec!["b".to_owned()], 1));
        if is_committed {
            state.committed(2);
        }
        assert!(!state.stop(StopCause::Pause));
        state.committed(2);
        let (starts, sent) = split(state.next(NOW).unwrap());
        assert_eq!((starts, sent), (vec!["a".to_owned()], None), "`c` is not journaled yet");
        state.append_event(&ended("b")).unwrap();
        assert_eq!(split(state.next(NOW).unwrap()).1.unwrap().next, Next::Continue, "`a` is still running");
        state.committed(3);
        state.append_event(&ended("a")).unwrap();
        assert_eq!(split(state.next(NOW).unwrap()).1.unwrap().next, Next::HandBack);
    }
}

/// The leader may still accept a batch shortly after the lease ended. That batch must not park the job.
#[test]
fn expired_lease_does_not_park_the_job() {
    let mut state = state(1);
    state.add_commands(vec![start("a", OnLost::Retry)]).unwrap();
    split(state.next(NOW).unwrap());
    state.interrupted(&path("a"));
    assert_eq!(state.next(NOW).unwrap(), [], "there is no result, and an abort will follow");
}

#[test]
fn drain_drops_waiting_effects() {
    let mut state = state(1);
    state.add_commands(vec![start("a", OnLost::Fail)]).unwrap();
    split(state.next(NOW).unwrap());
    assert!(state.stop(StopCause::Drain));
    state.committed(2);
    let (starts, sent) = split(state.next(NOW).unwrap());
    assert_eq!((starts.len(), sent.unwrap().next), (0, Next::HandBack));
}

#[test]
fn cancel_interrupts_effects_then_hands_back() {
    let mut state = state(1);
    state.add_commands(vec![start("a", OnLost::Retry)]).unwrap();
    split(state.next(NOW).unwrap());
    assert!(state.stop(StopCause::Cancel));
    assert_eq!(split(state.next(NOW).unwrap()).1, None, "an effect is still running");
    state.interrupted(&path("a"));
    assert_eq!(split(state.next(NOW).unwrap()).1.unwrap().next, Next::HandBack);
}

/// Position and number of the records to save locally.
fn to_save(commands: &[ExecutionCommand]) -> Option<(u32, usize)> {
    commands.iter().find_map(|act| match act {
        ExecutionCommand::SaveLocally { from, records } => Some((*from, records.len())),
        _ => None,
    })
}

/// A disconnected execution with its second effect running: the first result is in flight, the start is committed.
fn disconnected() -> ExecutionState {
    let mut state = state(1);
    state.add_commands(vec![start("a", OnLost::Retry)]).unwrap();
    state.next(LATER).unwrap();
    state.append_event(&ended("a")).unwrap();
    state.add_commands(vec![start("b", OnLost::Retry)]).unwrap();
    let commands = state.next(LATER).unwrap();
    assert_eq!(to_save(&commands), None, "while connected, nothing is saved locally");
    assert!(split(commands).1.is_some());
    state.disconnected();
    state
}

#[test]
fn disconnected_effects_wait_for_the_local_disk() {
    let mut state = disconnected();
    let commands = state.next(NOW).unwrap();
    assert_eq!(to_save(&commands), Some((1, 1)), "includes records that were sent but not committed");
    assert!(split(commands).0.is_empty(), "the effect waits for the write");
    assert_eq!(to_save(&state.next(NOW).unwrap()), None, "one write at a time");
    state.saved();
    assert_eq!(split(state.next(NOW).unwrap()).0, ["b"]);
    state.append_event(&ended("b")).unwrap();
    assert_eq!(to_save(&state.next(NOW).unwrap()), Some((2, 1)), "only new records");
}

#[test]
fn reconnected_robot_delivers_records_in_order() {
    let mut state = disconnected();
    state.next(NOW).unwrap();
    state.saved();
    state.next(NOW).unwrap();
    state.append_event(&ended("b")).unwrap();
    state.add_commands(vec![start("c", OnLost::Retry)]).unwrap();
    state.next(NOW).unwrap();
    state.saved();
    assert_eq!(split(state.next(NOW).unwrap()).0, ["c"]);
    state.reconnected();
    state.append_event(&ended("c")).unwrap();
    state.add_commands(vec![start("d", OnLost::Retry)]).unwrap();
    assert_eq!(split(state.next(NOW).unwrap()), (vec![], None), "the first batch is not acknowledged");
    state.committed(2);
    let (starts, sent) = split(state.next(NOW).unwrap());
    let sent = sent.unwrap();
    assert_eq!((starts.len(), sent.from, sent.records.len()), (0, 2, 2));
    assert!(!state.has_delivered(), "the group lacks some records");
    state.committed(4);
    assert!(state.has_delivered());
    assert_eq!(split(state.next(NOW).unwrap()).0, ["d"]);
}

#[test]
fn disconnected_job_is_not_parked() {
    let mut state = state(1);
    state.disconnected();
    state.add_commands(vec![Command::SetTimer { path: path("w"), due_ms: NOW.0 + 60_000 }]).unwrap();
    assert_eq!(split(state.next(NOW).unwrap()).1, None);
    assert_eq!(state.due_timers(Timestamp(NOW.0 + 60_000)), [path("w")]);
    state.reconnected();
    assert!(matches!(split(state.next(NOW).unwrap()).1.unwrap().next, Next::Park { .. }));
}

fn listener(name: &str, read: u64, type_name: Option<&str>) -> Listener {
    Listener { path: path(name), read, types: type_name.map(|name| [name.to_owned()].into()) }
}

fn awaited(type_name: &str, read: u64) -> Awaited {
    Awaited { type_name: type_name.to_owned(), read: EventPlace(read) }
}

#[test]
fn listening_job_is_parked_after_reading_all_events() {
    let mut state = state(1);
    state.set_listeners(vec![listener("a", 0, Some("paid")), listener("b", 7, None)]);
    assert_eq!(split(state.next(NOW).unwrap()).1, None, "no events were read yet");
    for name in ["a", "b"] {
        assert_eq!(state.unread(3).map(|listener| listener.path.clone()), Some(path(name)));
        state.has_read(&path(name), 3);
    }
    assert_eq!(state.unread(3), None);
    assert_eq!(state.unread(4).map(|listener| listener.path.clone()), Some(path("a")), "there are new events");
    state.set_partly_read(&path("b"));
    assert_eq!(split(state.next(NOW).unwrap()).1, None, "there are more events");
    state.has_read(&path("b"), 3);
    let next = split(state.next(NOW).unwrap()).1.unwrap().next;
    assert_eq!(next, Next::Listen { wake_at: None, awaited: vec![awaited(EVERY_TYPE, 7), awaited("paid", 0)] });
    assert_eq!(state.unread(5), None, "the job has left");
}

#[test]
fn shared_event_type_is_awaited_once() {
    let mut state = state(1);
    let listeners = [("a", 9), ("b", 4), ("c", 7)].map(|(name, read)| listener(name, read, Some("paid")));
    state.set_listeners(listeners.to_vec());
    for name in ["a", "b", "c"] {
        state.has_read(&path(name), 1);
    }
    let next = split(state.next(NOW).unwrap()).1.unwrap().next;
    assert_eq!(next, Next::Listen { wake_at: None, awaited: vec![awaited("paid", 4)] });
}

#[test]
fn events_have_priority_over_listener_timeouts() {
    let mut state = state(1);
    state.set_listeners(vec![listener("a", 0, Some("paid"))]);
    state.add_commands(vec![Command::SetTimer { path: path("timeout"), due_ms: NOW.0 }]).unwrap();
    assert_eq!(state.next_input(NOW, 3), NextInput::Events(vec![listener("a", 0, Some("paid"))]));
    state.has_read(&path("a"), 3);
    assert_eq!(state.next_input(NOW, 3), NextInput::Timers(vec![path("timeout")]));
    state.append_event(&Event::TimerFired { path: path("timeout"), at_ms: NOW.0 }).unwrap();
    assert_eq!(state.next_input(NOW, 3), NextInput::Timers(Vec::new()));
}

fn begun(text: &str) -> Event {
    Event::ChildBegun {
        path: path(text),
        at_ms: NOW.0,
        job: child_id().to_string(),
        version: "1.0.0".to_owned(),
        has_cleanup: false,
    }
}

fn child_id() -> JobId {
    JobId::from_bytes([8; 16])
}

/// A record that starts a child with contents of these lengths.
fn begins(input: u64, definition: u64) -> JournalRecord {
    let blob = |length| Content::Blob { digest: Digest::of(b""), length };
    let (input, definition) = (blob(input), blob(definition));
    let child = ChildJob { job: child_id(), spec: job_spec(), priority: None, input, definition, is_awaited: true };
    JournalRecord { node: None, mark: JournalMark::ChildBegun(Box::new(child)), event: Content::inline("{}") }
}

#[test]
fn child_contents_count_towards_the_local_limit() {
    let mut state = disconnected();
    state.append(begins(OWN_JOURNAL_BYTES_MAX / 2, OWN_JOURNAL_BYTES_MAX / 2));
    state.next(NOW).unwrap();
    state.saved();
    assert!(split(state.next(NOW).unwrap()).0.is_empty(), "no effect starts without space for its result");
    state.committed(2);
    state.next(NOW).unwrap();
    state.committed(3);
    assert_eq!(state.uncommitted_bytes, 0);
    assert_eq!(split(state.next(NOW).unwrap()).0, ["b"]);
}

fn await_child(text: &str) -> Command {
    Command::AwaitChild { path: path(text), job: child_id().to_string() }
}

#[test]
fn job_checks_its_child_before_it_is_parked() {
    let mut state = state(1);
    state.add_commands(vec![start("a", OnLost::Retry)]).unwrap();
    split(state.next(NOW).unwrap());
    state.append_event(&begun("a")).unwrap();
    state.add_commands(vec![await_child("a")]).unwrap();
    assert!(state.is_waiting_for_site() && state.is_behind(3));
    assert_eq!(state.next_input(NOW, 3), NextInput::Children);
    assert_eq!(split(state.next(NOW).unwrap()).1.unwrap().next, Next::Continue, "ended children were not checked yet");
    state.committed(2);
    state.set_children_read(3);
    assert!(!state.is_behind(3) && state.is_behind(4));
    assert_eq!(split(state.next(NOW).unwrap()).1.unwrap().next, Next::Park { wake_at: None, inbox_read: 0 });
    assert!(!state.is_behind(4), "the job has left");
}

#[test]
fn abandoned_child_is_journaled_once() {
    let mut state = state(2);
    state.replayed(&begun("a"));
    state.add_commands(vec![await_child("a")]).unwrap();
    state.add_commands(vec![Command::Cancel { path: path("a") }, start("b", OnLost::Retry)]).unwrap();
    let (starts, sent) = split(state.next(NOW).unwrap());
    assert_eq!(starts, ["b"], "no record is required first");
    let marks: Vec<JournalMark> = sent.unwrap().records.into_iter().map(|record| record.mark).collect();
    assert_eq!(marks, [JournalMark::ChildLeft(child_id())]);
    state.committed(3);
    assert_eq!(split(state.next(NOW).unwrap()).1, None);
    // After a crash the journal contains the record.
    let mut again = self::state(3);
    again.replayed(&begun("a"));
    again.add_commands(vec![await_child("a")]).unwrap();
    again.add_commands(vec![Command::Cancel { path: path("a") }, start("b", OnLost::Retry)]).unwrap();
    again.replayed(&Event::ChildLeft { path: path("a"), at_ms: NOW.0, job: child_id().to_string(), warning: None });
    assert_eq!(split(again.next(NOW).unwrap()), (vec!["b".to_owned()], None));
}

/// The batch that is sent after `event` has ended the workflow with an error.
fn sent_after_failure(state: &mut ExecutionState, event: Event, retry_from: Option<RetryFrom>) -> Records {
    let record = state.record(&event).unwrap();
    let cancels = state.children().keys().map(|path| Command::Cancel { path: path.clone() });
    let error = ErrorObject::standard("communication", 500, "down", "it is down");
    let commands = cancels.chain([Command::Fail { error }]).collect();
    let applied = AppliedEvent {
        event,
        record,
        commands,
        is_timed_out: false,
        listeners: Vec::new(),
        retry_from,
        sessions_until: None,
    };
    state.apply(applied).unwrap();
    split(state.next(NOW).unwrap()).1.expect("the job ends")
}

#[test]
fn avoidable_error_names_the_record_of_the_failure() {
    for (retry_from, expected) in
        [(Some(RetryFrom::Failure), Some(Some(3))), (Some(RetryFrom::Beginning), Some(None)), (None, None)]
    {
        let next = sent_after_failure(&mut state(3), ended("a"), retry_from).next;
        let failed = match next {
            Next::Fault { failed, .. } => Some(failed),
            Next::Fail { .. } => None,
            other => panic!("{other:?}"),
        };
        assert_eq!(failed, expected, "{retry_from:?}");
    }
}

#[test]
fn parallel_children_continue_after_a_failure() {
    let timeout = |text: &str| Event::TimerFired { path: path(text), at_ms: NOW.0 };
    for (event, retry_from, is_left) in [
        (ended("/do/0/f/a"), Some(RetryFrom::Failure), false),
        (timeout("/do/0/f/a/timeout"), Some(RetryFrom::Failure), false),
        (timeout("/do/0/f/timeout"), Some(RetryFrom::Failure), true),
        (ended("/do/0/f/a"), Some(RetryFrom::Beginning), true),
        (ended("/do/0/f/a"), None, true),
    ] {
        let mut state = state(3);
        state.replayed(&begun("/do/0/f/child"));
        state.add_commands(vec![await_child("/do/0/f/child")]).unwrap();
        let records = sent_after_failure(&mut state, event.clone(), retry_from).records;
        let left = records.iter().filter(|record| record.mark == JournalMark::ChildLeft(child_id()));
        assert_eq!(left.count(), usize::from(is_left), "{event:?} {retry_from:?}");
    }
}

#[test]
fn repeated_effect_knows_its_earlier_runs() {
    let mut state = state(3);
    state.set_earlier_runs([(path("a"), 2)].into());
    state.add_commands(vec![start("a", OnLost::Retry), start("b", OnLost::Retry)]).unwrap();
    let runs = state.next(NOW).unwrap().into_iter().map(|command| match command {
        ExecutionCommand::Start(start) => start.earlier_runs,
        other => panic!("{other:?}"),
    });
    assert_eq!(runs.collect::<Vec<_>>(), [2, 0]);
}

/// A job that waits for a child with a cleanup at `/a/child`.
fn parent_of_saga() -> ExecutionState {
    let mut state = state(3);
    let job = child_id().to_string();
    let version = "1.0.0".to_owned();
    state.replayed(&Event::ChildBegun { path: path("/a/child"), at_ms: NOW.0, job, version, has_cleanup: true });
    state.add_commands(vec![await_child("/a/child")]).expect("nothing is encoded");
    state.set_children_read(1);
    state
}

#[test]
fn nothing_follows_a_stopped_child_until_it_has_cleaned_up() {
    let job = child_id().to_string();
    let journal = [
        Event::ChildCancelled { at_ms: NOW.0, job: job.clone() },
        Event::ChildLeft { path: path("/a/child"), at_ms: NOW.0, job, warning: None },
    ];
    for following in [
        start("/b", OnLost::Retry),
        Command::SetTimer { path: path("/a/retry"), due_ms: NOW.0 },
        Command::Complete { output: serde_json::Value::Null },
    ] {
        // The next robot may find any part of these records.
        for length in 0..=journal.len() {
            let mut state = parent_of_saga();
            state.add_commands(vec![Command::Cancel { path: path("/a/child") }, following.clone()]).unwrap();
            for event in &journal[..length] {
                state.replayed(event);
            }
            let is_over = length == journal.len();
            assert_eq!(state.is_behind(2), !is_over);

            let due = state.due_timers(NOW);
            let (starts, sent) = split(state.next(NOW).unwrap());
            let ends = sent.as_ref().is_some_and(|sent| matches!(sent.next, Next::Complete { .. }));
            assert_eq!(ends || !starts.is_empty() || !due.is_empty(), is_over, "{following:?} {length}");
            if !is_over {
                let sent = sent.unwrap();
                assert_eq!(sent.next, Next::Park { wake_at: None, inbox_read: 0 });
                assert_eq!(sent.records.len(), 1 - length);
                assert!(sent.records.iter().all(|record| record.mark == JournalMark::ChildCancelled(child_id())));
            }
        }
    }
}

#[test]
fn job_on_hold_keeps_its_slot_and_its_timeouts_only_for_running_work() {
    let timer = |text: &str| Command::SetTimer { path: path(text), due_ms: NOW.0 };
    let mut state = parent_of_saga();
    state.add_commands(vec![start("/b", OnLost::Retry), timer("/b/timeout"), timer("/c/timeout")]).unwrap();
    assert_eq!(split(state.next(NOW).unwrap()).0, ["/b"]);

    state.set_listeners(vec![listener("/c", 0, Some("paid"))]);
    state.add_commands(vec![Command::Cancel { path: path("/a/child") }, start("/d", OnLost::Fail)]).unwrap();
    assert_eq!(state.next_input(NOW, 1), NextInput::Timers(vec![path("/b/timeout")]));
    assert_eq!(split(state.next(NOW).unwrap()).1.unwrap().next, Next::Continue);

    state.committed(4);
    state.append_event(&ended("/b")).unwrap();
    assert_eq!(split(state.next(NOW).unwrap()).1.unwrap().next, Next::Park { wake_at: None, inbox_read: 0 });
}

#[test]
fn retry_does_not_wait_for_a_child_that_the_ended_job_has_stopped() {
    let mut state = parent_of_saga();
    state.add_commands(vec![Command::Cancel { path: path("/a/child") }, start("/b", OnLost::Retry)]).unwrap();
    state.replayed(&Event::Continued { job: "ended".to_owned(), at_ms: NOW.0 });
    assert_eq!(split(state.next(NOW).unwrap()).0, ["/b"]);
}

#[test]
fn failure_waits_only_for_the_children_that_it_stops() {
    let timeout = Event::TimerFired { path: path("/a/timeout"), at_ms: NOW.0 };
    let held = sent_after_failure(&mut parent_of_saga(), timeout, Some(RetryFrom::Failure));
    assert!(matches!(held.next, Next::Park { .. }) && held.records.len() == 2, "{held:?}");

    let spared = sent_after_failure(&mut parent_of_saga(), ended("/b"), Some(RetryFrom::Failure));
    assert!(matches!(spared.next, Next::Fault { .. }) && spared.records.len() == 1, "{spared:?}");
}

#[test]
fn late_input_is_read_between_overdue_timers() {
    let timer = |text: &str, due_ms| Command::SetTimer { path: path(text), due_ms };
    let mut state = parent_of_saga();
    state.add_commands(vec![timer("/b/wait", 9), timer("/c/wait", 5)]).unwrap();
    assert_eq!(state.due_timers(NOW), [path("/c/wait"), path("/b/wait")]);

    state.withhold_after(state.overdue_since(NOW));
    assert_eq!(state.next_input(NOW, 1), NextInput::Timers(vec![path("/c/wait")]));

    state.replayed(&Event::TimerFired { path: path("/c/wait"), at_ms: NOW.0 });
    state.release_withheld();
    assert_eq!((state.next_input(NOW, 1), state.overdue_since(NOW)), (NextInput::Children, Some(Timestamp(9))));
}

#[test]
fn overdue_sleep_waits_for_the_turn_that_may_listen_again() {
    let mut state = state(1);
    state.add_commands(vec![Command::SetTimer { path: path("/c/wait"), due_ms: 5 }]).unwrap();

    let bid = serde_json::json!({ "specversion": "1.0", "id": "1", "source": "urn:test", "type": "bid" });
    let cloud_event = serde_json::from_value(bid).unwrap();
    state.replayed(&Event::EventReceived { path: path("/c/bid"), position: 1, at_ms: NOW.0, cloud_event });
    state.add_commands(vec![start("/c/~turn-2", OnLost::Retry)]).unwrap();
    assert!(state.due_timers(NOW).is_empty(), "another bid may have arrived in time");

    state.replayed(&ended("/c/~turn-2"));
    state.add_commands(vec![start("/c/~turn-3", OnLost::Retry)]).unwrap();
    assert_eq!(state.due_timers(NOW), [path("/c/wait")], "the workflow has not listened again");
}

#[test]
fn overdue_timeout_does_not_discard_the_result_of_its_own_child() {
    let timer = Command::SetTimer { path: path("/a/child/timeout"), due_ms: 5 };
    let mut state = parent_of_saga();
    state.add_commands(vec![await_child("/b"), timer]).unwrap();

    assert_eq!(Vec::from_iter(state.result_deadlines(Timestamp(5))), [(path("/b"), Timestamp(5))]);
}

#[test]
fn wait_beside_a_running_child_ends_on_hold() {
    let timer = Command::SetTimer { path: path("/c/wait"), due_ms: NOW.0 };
    let mut state = parent_of_saga();
    state.add_commands(vec![await_child("/b"), timer, Command::Cancel { path: path("/a/child") }]).unwrap();
    assert_eq!(state.due_timers(NOW), [path("/c/wait")]);

    state.set_listeners(vec![listener("/d", 0, Some("paid"))]);
    assert!(state.due_timers(NOW).is_empty(), "an unread event may have arrived in time");
}

#[test]
fn results_wait_with_the_events_for_a_turn() {
    let mut state = state(1);
    state.add_commands(vec![await_child("/c/child"), start("/c/~turn-2", OnLost::Retry)]).unwrap();
    assert_eq!(state.next_input(NOW, 1), NextInput::Children);

    state.set_listeners(vec![listener("/c/bid", 0, Some("bid"))]);
    assert_eq!(state.next_input(NOW, 1), NextInput::Timers(Vec::new()));
}
