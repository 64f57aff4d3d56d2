//! The bytes of commands and records. They never change, because stored data and messages of other versions must stay
//! readable.
//!
//! If a fixture no longer matches, the format has changed: raise the version, keep the fixture and add a migration. See
//! `docs/reference/compatibility.md`.

use fleet_core::encoding::Problem;
use fleet_core::{Digest, Fence, GroupId, SiteName, Timestamp};
use fleet_model::command::{Action, Batch, Command};
use fleet_model::events::command::{Publication, Taken};
use fleet_model::events::record::{
    About, Awaited, EventDemand, EventLog, EventPlace, KeptEvent, Listening, Milestone, Progress, Subscription,
};
use fleet_model::jobs::command::{Next, Records, ReleaseCause};
use fleet_model::jobs::record::journal::journal_full;
use fleet_model::jobs::record::{
    Absence, Assignment, ChildJob, CommandId, DefinitionUse, Ending, Job, JobState, JournalMark, JournalRecord, Parent,
    Reason, Settled, StopCause,
};
use fleet_model::members::command::{Redeeming, TokenGrant, TrustEntry};
use fleet_model::members::record::{
    GossipKey, Keyring, NodeCertificate, NodeRecord, NodeStanding, Redemption, TokenId, TokenRecord, TrustKind,
    TrustRow,
};
use fleet_model::moves::record::{PeerSite, conflict};
use fleet_model::since;
use fleet_model::site::record::{Counters, Hold, Leadership, Site};
use fleet_model::sites::command::{SiteFounding, SiteNote, SiteRemoval, SiteRenewal};
use fleet_model::sites::record::{FoundingToken, RemovedSite, SiteRecord, Sweep};
use fleet_store::codec::Record;
use fleet_store::{BlobUse, Content, Payload, codec};

use crate::test_site::{admission, complete, founding, job_id, node_id, profile, record, session, submission};

const COMMANDS: &str = include_str!("fixtures/commands.txt");
const RECORDS: &str = include_str!("fixtures/records.txt");
const CHILD_RECORDS: &str = include_str!("fixtures/records-children.txt");
const EVENT_RECORDS: &str = include_str!("fixtures/records-events.txt");

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn bytes_of(hex: &str) -> Vec<u8> {
    let digit = |byte: u8| char::from(byte).to_digit(16).unwrap() as u8;
    hex.as_bytes().chunks(2).map(|pair| digit(pair[0]) << 4 | digit(pair[1])).collect()
}

/// The line of `fixture` called `name`.
fn line<'a>(fixture: &'a str, name: &str, now: &str) -> &'a str {
    let found = fixture.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    found.unwrap_or_else(|| panic!("no fixture; its line would be\n{name} {now}"))
}

/// Commands about jobs, nodes and the site; every optional part is present somewhere.
fn common_actions() -> Vec<(&'static str, Action)> {
    let (job, node, fence) = (job_id(1), node_id(1), Fence::mint(2, 300, 4));
    let mut certified = admission(2);
    certified.certificate = Some(NodeCertificate { serial: "0a".to_owned(), not_after: Timestamp(7) });
    certified.replaces = Some(node);
    let (token, secret) = (TokenId(9), Digest::of(b"secret"));
    let (site, expires_at) = (SiteName::default(), Timestamp(8));
    let redeeming = Redeeming {
        token: Some((token, secret)),
        public_key: Digest::of(b"key"),
        admission: certified.clone(),
        answer: Payload::from("chain"),
    };
    let mut blob = submission(1);
    blob.input = Content::Blob { digest: Digest::of(b"x"), length: 70_000 };
    blob.spec.retry_of = Some(job_id(2));
    blob.spec.finish_within_ms = Some(60_000);
    let key = GossipKey { key_id: 3, key: Payload::from("0123") };
    let park = Next::Park { wake_at: Some(Timestamp(5)), inbox_read: 2 };
    let error = || Content::inline("{}");
    vec![
        ("found", Action::Found(founding(GroupId::from_bytes([9; 16]), true))),
        ("lead", Action::Lead { node }),
        ("submit", Action::Submit(Box::new(blob))),
        ("assign", Action::Assign { job, attempt: 3, session: session(1, 5) }),
        ("record-continue", record(job, fence, 2, &["a", "+x", "-x"], Next::Continue)),
        ("record-park", record(job, fence, 2, &[], park)),
        ("record-complete", record(job, fence, 2, &[], complete())),
        ("record-fail", record(job, fence, 2, &[], Next::Fail { error: error() })),
        ("record-time-out", record(job, fence, 2, &[], Next::TimeOut { error: error() })),
        ("record-hand-back", record(job, fence, 2, &[], Next::HandBack)),
        ("stop-drain", Action::Stop { job, cause: StopCause::Drain }),
        ("stop-pause", Action::Stop { job, cause: StopCause::Pause }),
        ("stop-time-out", Action::Stop { job, cause: StopCause::TimeOut }),
        ("stop-cancel", Action::Stop { job, cause: StopCause::Cancel }),
        ("release-lost", Action::Release { job, fence, cause: ReleaseCause::Lost }),
        ("release-gone", Action::Release { job, fence, cause: ReleaseCause::Gone }),
        ("release-stopped", Action::Release { job, fence, cause: ReleaseCause::Stopped }),
        ("resume", Action::Resume { job }),
        ("deliver", Action::Deliver { job, event: error() }),
        ("fire-timers", Action::FireTimers),
        ("put-node", Action::PutNode(Box::new(certified))),
        ("drain-node", Action::DrainNode { node, deadline: Some(Timestamp(4)) }),
        ("undrain-node", Action::UndrainNode { node }),
        ("remove-node", Action::RemoveNode { node }),
        ("create-token", Action::CreateToken(TokenGrant { token, secret, site, uses: 2, expires_at })),
        ("redeem-token", Action::RedeemToken(Box::new(redeeming))),
        ("revoke-token", Action::RevokeToken { token }),
        (
            "put-trust",
            Action::PutTrust {
                rows: vec![TrustEntry { kind: TrustKind::Revoked, name: "0a".to_owned(), value: Payload::default() }],
            },
        ),
        ("put-keyring", Action::PutKeyring(Keyring { generation: 1, keys: vec![key] })),
        ("gate", Action::Gate { version: 2 }),
        ("hold", Action::Hold { awaited: vec![node] }),
        ("reconciled", Action::Reconciled { node }),
        ("end-hold", Action::EndHold),
        ("note-absence", Action::NoteAbsence { job, fence, absence: Absence { number: 2, elapsed_ms: 3_000 } }),
    ]
}

/// Commands that were added to the common ones.
fn further_actions() -> Vec<(&'static str, Action)> {
    let token = Some((TokenId(9), Digest::of(b"secret")));
    let (public_key, answer) = (Digest::of(b"key"), Payload::from("chain"));
    let redeeming = Box::new(Redeeming { token, public_key, admission: admission(2), answer });
    let row = |kind| TrustEntry { kind, name: node_id(1).to_string(), value: Payload::from("k") };
    let submission = Box::new(submission(1));
    vec![
        ("continue", Action::Continue { submission: submission.clone(), length: 3 }),
        ("submit-assigned", Action::SubmitAssigned { submission, session: session(1, 5) }),
        ("forget", Action::Forget { before: Timestamp(1_000) }),
        ("admit", Action::Admit { redeeming, sealing_key: Payload::from("0123") }),
        ("put-trust-sealing-key", Action::PutTrust { rows: vec![row(TrustKind::SealingKey)] }),
        ("put-trust-excluded", Action::PutTrust { rows: vec![row(TrustKind::Excluded)] }),
    ]
}

/// Commands about other sites, and about jobs that robots finish while cut off.
fn site_actions() -> Vec<(&'static str, Action)> {
    let (job, fence) = (job_id(1), Fence::mint(2, 300, 4));
    let (token, secret) = (TokenId(9), Digest::of(b"secret"));
    let site: SiteName = "plant".parse().unwrap();
    let founding = SiteFounding {
        site: site.clone(),
        token: Some((token, secret)),
        group: GroupId::from_bytes([8; 16]),
        founder: node_id(2),
        public_key: Digest::of(b"key"),
        authority: Payload::from("certificate"),
        contacts: vec!["plant-1:7000".to_owned()],
    };
    let note = SiteNote { site: site.clone(), record: site_record() };
    vec![
        (
            "grant-founding",
            Action::GrantFounding(TokenGrant { token, secret, site, uses: 2, expires_at: Timestamp(8) }),
        ),
        ("found-site", Action::FoundSite(Box::new(founding))),
        ("note-sites", Action::NoteSites { notes: vec![note] }),
        ("rebind", Action::Rebind { job, fence, session: session(1, 6) }),
        ("release-absent", Action::ReleaseAbsent { job, fence, number: 2 }),
    ]
}

/// Commands about the authorities of sites.
fn authority_actions() -> Vec<(&'static str, Action)> {
    let site = PeerSite { group: GroupId::from_bytes([8; 16]), site: "plant".parse().unwrap() };
    let (replaces, serial) = (Digest::of(b"certificate"), "0a".to_owned());
    let renewal =
        SiteRenewal { site: site.clone(), replaces, serial: serial.clone(), authority: Payload::from("later") };
    let removal = SiteRemoval { site: site.clone(), authority: replaces, serial };
    vec![
        ("renew-authority", Action::RenewAuthority { replaces, certificate: Payload::from("later") }),
        ("renew-site", Action::RenewSite(Box::new(renewal))),
        ("remove-site", Action::RemoveSite(Box::new(removal))),
        ("expel-site", Action::ExpelSite(site)),
    ]
}

/// Commands about events and their listeners.
fn event_actions() -> Vec<(&'static str, Action)> {
    let (job, fence) = (job_id(1), Fence::mint(2, 300, 4));
    let key = Digest::of(b"event");
    let publication = Publication { type_name: "paid".to_owned(), key, content: Content::inline("{}") };
    let awaited = vec![Awaited { type_name: "paid".to_owned(), read: EventPlace(300) }];
    let listen = Next::Listen { wake_at: Some(Timestamp(5)), awaited };
    let mark = JournalMark::EventEmitted { path: "/do/0/e".to_owned(), type_name: "paid".to_owned() };
    let emitted = JournalRecord { node: Some(node_id(1)), mark, event: Content::inline("{}") };
    let emits = Records { job, fence, from: 2, records: vec![emitted], next: Next::Continue };
    let mut later = submission(1);
    later.spec.interpreter = 3;
    vec![
        ("publish", Action::Publish(Box::new(publication))),
        ("record-listen", record(job, fence, 2, &[], listen)),
        ("record-emitted", Action::Record(Box::new(emits))),
        ("submit-for-interpreter-3", Action::Submit(Box::new(later))),
    ]
}

/// Commands about jobs that other jobs start.
fn child_actions() -> Vec<(&'static str, Action)> {
    let (job, fence) = (job_id(1), Fence::mint(2, 300, 4));
    let child = ChildJob {
        job: job_id(2),
        spec: submission(2).spec,
        priority: Some(15),
        input: Content::inline("{}"),
        definition: Content::Blob { digest: Digest::of(b"x"), length: 70_000 },
        is_awaited: true,
    };
    let of_mark = |mark| {
        let records = vec![JournalRecord { node: Some(node_id(1)), mark, event: Content::inline("{}") }];
        Action::Record(Box::new(Records { job, fence, from: 2, records, next: Next::Continue }))
    };
    let mut later = submission(1);
    later.spec.interpreter = 4;
    vec![
        ("record-child-begun", of_mark(JournalMark::ChildBegun(Box::new(child)))),
        ("record-child-left", of_mark(JournalMark::ChildLeft(job_id(2)))),
        ("submit-for-interpreter-4", Action::Submit(Box::new(later))),
    ]
}

/// Commands about subscriptions to events.
fn subscription_actions() -> Vec<(&'static str, Action)> {
    let publication =
        |id: &[u8]| Publication { type_name: "paid".to_owned(), key: Digest::of(id), content: Content::inline("{}") };
    let site: SiteName = "plant".parse().unwrap();
    let from = Subscription { types: vec!["paid".to_owned()], progress: None };
    let taken = Taken { site: site.clone(), from, upto: progress(), events: vec![publication(b"3")] };
    vec![
        ("publish-all", Action::PublishAll(vec![publication(b"1"), publication(b"2")])),
        ("attend", Action::Attend),
        ("attend-tasks", Action::AttendTasks),
        ("subscribe", Action::Subscribe { site, types: vec!["paid".to_owned()] }),
        ("take-over", Action::TakeOver(Box::new(taken))),
    ]
}

fn progress() -> Progress {
    Progress { group: GroupId::from_bytes([8; 16]), epoch: 2, read: EventPlace(300) }
}

fn site_record() -> SiteRecord {
    let token = FoundingToken { id: TokenId(9), secret: Digest::of(b"secret"), uses_left: 2, expires_at: Timestamp(8) };
    SiteRecord {
        group: GroupId::from_bytes([8; 16]),
        founder: node_id(2),
        public_key: Digest::of(b"key"),
        authority: Payload::from("certificate"),
        contacts: vec!["plant-1:7000".to_owned()],
        contacts_at: Timestamp(6),
        founded_at: Timestamp(5),
        token: Some(token),
    }
}

#[test]
fn commands_keep_their_bytes() {
    let actions = [
        common_actions(),
        further_actions(),
        site_actions(),
        authority_actions(),
        event_actions(),
        child_actions(),
        subscription_actions(),
    ];
    check_commands(COMMANDS, actions.concat());
}

pub(crate) fn check_commands(fixture: &str, actions: Vec<(&'static str, Action)>) {
    let count = actions.len();
    for (name, action) in actions {
        let since = match action {
            _ if name.starts_with("time-") => since::TIME,
            Action::CancelTree { .. } => since::JOB_TREES,
            Action::DeleteJournal { .. } => since::DELETED_JOURNALS,
            _ if name.starts_with("teams-") => since::TEAMS,
            Action::Trigger(_) if name == "advance" => since::TEAMS,
            Action::Continue { .. }
            | Action::Queue(_)
            | Action::Schedule(_)
            | Action::Trigger(_)
            | Action::Approval(_) => since::QUEUES,
            Action::Access(_) | Action::Lease(_) => since::ACCESS,
            Action::Documents(_) | Action::Import(_) => since::DOCUMENTS,
            Action::Draft(_) => since::TEAMS,
            _ if ["record-fault", "record-approval-asked"].contains(&name) => since::QUEUES,
            _ => since::BASELINE,
        };
        assert_eq!(action.version(), since, "{name}");
        let batch = Batch { commands: vec![Command { id: CommandId(1 << 100), at: Timestamp(1_000), action }] };
        let now = hex(&batch.encode().unwrap());
        let kept = line(fixture, name, &now);
        assert_eq!(kept, now, "{name} is encoded differently");
        assert_eq!(Batch::decode(&bytes_of(kept)).unwrap(), batch, "{name} is decoded differently");
    }
    assert_eq!(fixture.lines().count(), count, "a fixture without a test");
}

#[test]
fn damaged_batches_are_refused_with_their_reason() {
    let command = Command { id: CommandId(1), at: Timestamp(1), action: Action::FireTimers };
    let mut bytes = Batch { commands: vec![command] }.encode().unwrap();
    assert!(matches!(Batch::decode(&[]).unwrap_err().problem, Problem::Empty));
    assert!(matches!(Batch::decode(&bytes[..3]).unwrap_err().problem, Problem::Damaged(_)));
    bytes.push(0);
    assert!(matches!(Batch::decode(&bytes).unwrap_err().problem, Problem::Trailing(1)));
    bytes[0] = 3;
    assert!(matches!(Batch::decode(&bytes).unwrap_err().problem, Problem::UnknownVersion(3)));
}

fn check<R: Record + PartialEq + std::fmt::Debug>(name: &str, record: &R) {
    check_in(RECORDS, name, record);
}

/// `record` is encoded as in `fixture`, and decoded from it.
pub(crate) fn check_in<R: Record + PartialEq + std::fmt::Debug>(fixture: &str, name: &str, record: &R) {
    let now = hex(&codec::encode(record).unwrap());
    let kept = line(fixture, name, &now);
    assert_eq!(kept, now, "{name} is encoded differently");
    assert_eq!(codec::decode::<R>(&bytes_of(kept)).unwrap(), *record, "{name} is decoded differently");
}

fn full_job() -> Job {
    let fence = Fence::mint(2, 300, 4);
    Job {
        number: 77,
        state: JobState::Stopping,
        priority: 15,
        generation: 1,
        attempt: 3,
        lost: 2,
        created_at: Timestamp(1_000),
        started_at: Some(Timestamp(2_000)),
        ended_at: None,
        assignment: Some(Assignment { session: session(1, 5), fence, at: Timestamp(1_500) }),
        absence: Absence { number: 2, elapsed_ms: 3_000 },
        stop: Some(StopCause::Cancel),
        node: Some(node_id(1)),
        wake_at: Some(Timestamp(9_000)),
        reason: Some(Reason::RobotLost { node: node_id(1), lost: 2, lost_max: 5 }),
        journal_length: 6,
        journal_bytes: 600,
        inbox_length: 1,
        in_flight: vec!["/do/0".to_owned()],
        settled: Some(Settled { fence, journal_length: 4 }),
        handled: vec![CommandId(8)],
    }
}

#[test]
fn job_records_keep_their_bytes() {
    check("job", &full_job());
    check("job-spec", &submission(1).spec);
    check("job-id", &job_id(1));
    check("content-inline", &Content::inline("{}"));
    check("content-blob", &Content::Blob { digest: Digest::of(b"x"), length: 70_000 });
    check("ending-output", &Ending::Output(Content::inline("{}")));
    check("ending-error", &Ending::Error(Content::inline("{}")));
    check("effect-lost", &JournalRecord::effect_lost("/do/0", Timestamp(5)).unwrap());
    check("definition-use", &DefinitionUse { jobs: 300 });
    check("blob-use", &BlobUse { rows: 300 });
}

#[test]
fn site_records_keep_their_bytes() {
    let group = GroupId::from_bytes([9; 16]);
    let mut counters = Counters { submitted: 3, assigned: 2, lost: 1, journaled: 9, ..Counters::default() };
    counters.jobs[0] = 3;
    let since = Timestamp(1_000);
    let site = Site {
        founding: Some(founding(group, false)),
        leadership: Some(Leadership { node: node_id(1), epoch: 2, term: 3, since }),
        hold: Some(Hold { awaited: vec![node_id(2)], since }),
        gate: 1,
        latest: Timestamp(5_000),
        counters,
    };
    check("site", &site);
    let certificate = Some(NodeCertificate { serial: "0a".to_owned(), not_after: Timestamp(7) });
    let standing = NodeStanding::Draining { deadline: Some(Timestamp(6)) };
    check("node", &NodeRecord { id: node_id(1), profile: profile(1), certificate, standing, joined_at: since });
    let token = TokenRecord {
        secret: Digest::of(b"secret"),
        site: SiteName::default(),
        uses_left: 2,
        expires_at: Timestamp(8),
        created_at: since,
        revoked: true,
    };
    check("token", &token);
    check("redemption", &Redemption { node: node_id(1), at: since, answer: Payload::from("chain") });
    check("trust", &TrustRow { value: Payload::from("sealed"), at: since });
    let key = GossipKey { key_id: 3, key: Payload::from("0123") };
    check("keyring", &Keyring { generation: 4, keys: vec![key] });
    check("other-site", &site_record());
    for (name, sweep) in [
        ("removed-site-moves", Sweep::Moves(Some(job_id(1)))),
        ("removed-site-origins", Sweep::Origins(Some((job_id(1), group)))),
        ("removed-site-arrivals", Sweep::Arrivals),
        ("removed-site-over", Sweep::Over),
    ] {
        check(name, &RemovedSite { site: "plant".parse().unwrap(), at: since, sweep });
    }
    assert_eq!(RECORDS.lines().count(), 21, "a fixture without a test");
}

#[test]
fn event_records_keep_their_bytes() {
    let types = vec!["paid".to_owned(), "sent".to_owned()];
    let event = KeptEvent {
        type_name: "paid".to_owned(),
        at: Timestamp(1_000),
        jobs: 300,
        key: Some(Digest::of(b"event")),
        content: Content::inline("{}"),
    };
    check_in(EVENT_RECORDS, "event", &event);
    check_in(EVENT_RECORDS, "event-log", &EventLog { first: 2, last: 300, bytes: 70_000 });
    check_in(EVENT_RECORDS, "event-place", &EventPlace(300));
    check_in(EVENT_RECORDS, "listening", &Listening { types, after: EventPlace(300) });
    let subscription = Subscription { types: vec!["paid".to_owned()], progress: Some(progress()) };
    check_in(EVENT_RECORDS, "subscription", &subscription);
    check_in(EVENT_RECORDS, "audience", &EventDemand { until: Timestamp(1_000) });
    assert_eq!(EVENT_RECORDS.lines().count(), 6, "a fixture without a test");
}

#[test]
fn child_records_keep_their_bytes() {
    check_in(CHILD_RECORDS, "parent", &Parent { job: job_id(1), depth: 3, awaits: true });
    let mark = JournalMark::ChildLeft(job_id(2));
    check_in(CHILD_RECORDS, "child-left", &JournalRecord { node: None, mark, event: Content::inline("{}") });
    assert_eq!(CHILD_RECORDS.lines().count(), 2, "a fixture without a test");
}

/// Every member writes these texts into its state, so all programs must write the same.
#[test]
fn texts_in_the_state_never_change() {
    let text = |content: Content| match content {
        Content::Inline(payload) => String::from_utf8(payload.as_slice().to_vec()).unwrap(),
        Content::Blob { .. } => panic!("a short text is inline"),
    };
    let site: SiteName = "plant".parse().unwrap();
    let error = |title: &str, detail: &str| {
        let type_uri = "https://serverlessworkflow.io/spec/1.0.0/errors/runtime";
        format!(r#"{{"type":"{type_uri}","status":500,"title":"{title}","detail":"{detail}"}}"#)
    };
    let full = error("Journal full", "the job's journal would be larger than 64 bytes");
    assert_eq!(text(journal_full(64).unwrap()), full);
    assert_eq!(text(conflict(&site).unwrap()), error("Job exists", "site plant has another job of this id"));
    let workflow = submission(1).spec.workflow;
    let about = About { job: job_id(1), workflow: &workflow, site: &site, error: None };
    let event = Milestone::Faulted.event(&about, EventPlace(7), Timestamp(1_000)).unwrap();
    let ended = error("Workflow ended", "`fleetctl job get` says why");
    let (id, at) = (job_id(1), "1970-01-01T00:00:01.000Z");
    let expected = format!(
        r#"{{"cloudEvent":{{"specversion":"1.0","id":"{id}/faulted/7","source":"/fleet/plant","type":"io.serverlessworkflow.workflow.faulted.v1","time":"{at}","subject":"{id}","data":{{"name":"{}-{id}.{}","faultedAt":"{at}","error":{ended}}}}}}}"#,
        workflow.name, workflow.namespace
    );
    assert_eq!(text(event), expected);
}

#[test]
fn state_numbers_and_names_never_change() {
    let words: Vec<_> = JobState::ALL.iter().map(|state| format!("{} {state}", state.number())).collect();
    let expected = "0 queued,1 assigned,2 running,3 waiting,4 suspended,5 stopping,6 transferring,7 completed,\
                    8 failed,9 cancelled,10 timed_out,11 dead_lettered";
    assert_eq!(words.join(","), expected);
    assert!(JobState::ALL.iter().all(|state| JobState::from_word(state.as_str()) == Some(*state)));
}
