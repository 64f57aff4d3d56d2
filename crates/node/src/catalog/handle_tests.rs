//! Tests of catalogs with stores: syncing, power loss, and rejection of invalid data.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{ErrorKind, NodeId, SiteName, SystemClock, WorkflowName};
use fleet_store::{
    CatalogContent, CatalogEntry, CatalogKey, CatalogStamp, CatalogTime, MemoryDisk, Payload, SignedBy, Store,
};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::sync::watch;

use super::comparison::Comparison;
use super::driver::{CatalogPeers, SyncPolicy, run, sync};
use super::freshness::{CatalogWitnesses, Freshness};
use super::handle::Catalog;
use super::message::{Answer, Request, decode, encode, pack_sums};
use super::row::{SignatureVerifier, signed_bytes};
use super::site_sync::SiteCatalogSync;
use crate::ports::{KnownSite, KnownSites, SiteServer, SiteTopic, Sites};

/// Accepts a signature that repeats the signed bytes.
struct EchoVerifier;

impl SignatureVerifier for EchoVerifier {
    fn is_valid(&self, signed_by: &SignedBy, key: &CatalogKey) -> bool {
        matches!(signed_by, SignedBy::Root(signature) if signature.as_slice() == signed_bytes(key))
    }
}

fn open(store: Store) -> Catalog {
    Catalog::open(store, Arc::new(SystemClock), Arc::new(EchoVerifier)).unwrap()
}

fn name(number: usize) -> WorkflowName {
    WorkflowName { namespace: "shop".to_owned(), name: format!("w{number}"), version: "1.0.0".to_owned() }
}

fn files(numbers: std::ops::Range<usize>) -> Vec<(WorkflowName, Vec<u8>)> {
    numbers.map(|number| (name(number), format!("file {number} {}", "x".repeat(900)).into_bytes())).collect()
}

fn asking(other: &Catalog) -> impl Fn(Payload) -> BoxFuture<'static, Result<Payload, fleet_core::Error>> {
    let other = other.clone();
    move |message| {
        let other = other.clone();
        async move { other.answer(&message).await }.boxed()
    }
}

fn root(catalog: &Catalog) -> u128 {
    catalog.replica().sums().root()
}

#[tokio::test]
async fn replicas_converge_and_survive_power_loss() {
    let disk = MemoryDisk::new();
    let (one, other) = (open(disk.open().unwrap()), open(Store::in_memory().unwrap()));
    for begin in (0..10_000).step_by(1_000) {
        let to = if begin < 9_000 { &one } else { &other };
        to.deploy(files(begin..begin + 1_000)).await.unwrap();
    }
    one.delete(name(17)).await.unwrap();
    sync(&one, SyncPolicy::SITE, asking(&other)).await.unwrap();
    assert_eq!(root(&one), root(&other));
    assert_eq!(other.workflows(None).len(), 9_999);
    assert_eq!(other.workflow("shop", "w4711", None).unwrap().1, files(4711..4712).remove(0).1);

    let again = open(disk.lose_power().open().unwrap());
    assert_eq!((root(&again), again.workflows(None)), (root(&one), one.workflows(None)));
    again.deploy(files(20_000..20_001)).await.unwrap();
    sync(&other, SyncPolicy::SITE, asking(&again)).await.unwrap();
    assert_eq!(other.workflows(None).len(), 10_000);
}

#[tokio::test]
async fn name_finds_only_its_own_current_versions() {
    let catalog = open(Store::in_memory().unwrap());
    let newer = WorkflowName { version: "2.0.0".to_owned(), ..name(1) };
    let foreign = WorkflowName { namespace: "shop2".to_owned(), version: "3.0.0".to_owned(), ..name(1) };
    catalog.deploy(files(0..12)).await.unwrap();
    catalog.deploy(vec![(newer.clone(), b"newer".to_vec()), (foreign, b"foreign".to_vec())]).await.unwrap();
    let names: Vec<_> = catalog.versions("shop", "w1").into_iter().map(|row| row.name).collect();
    assert_eq!(names, [newer.clone(), name(1)]);
    assert_eq!(catalog.workflow("shop", "w1", None).unwrap().1, b"newer");
    catalog.delete(newer).await.unwrap();
    assert_eq!(catalog.workflow("shop", "w1", None).unwrap().1, files(1..2).remove(0).1);
    assert!(catalog.versions("shop", "w").is_empty());
}

#[tokio::test]
async fn change_from_the_future_is_listed_until_it_is_repeated() {
    let key = CatalogKey::Workflow(name(0));
    let shop = open(Store::in_memory().unwrap());
    let store = Store::in_memory().unwrap();
    for is_deletion in [false, true] {
        let change = |office: Catalog| async move {
            if is_deletion { office.delete(name(0)).await } else { office.deploy(files(0..1)).await.map(drop) }
        };
        change(open(store.clone())).await.unwrap();
        let mut entry = store.catalog_entry(&key).unwrap().unwrap();
        entry.stamp.time.at.0 += 86_400_000;
        let misdated = fleet_store::CatalogChange { put: vec![(key.clone(), entry)], remove: Vec::new() };
        crate::ports::CatalogRows::write(&store, misdated).await.unwrap();

        let office = open(store.clone());
        sync(&shop, SyncPolicy::SITE, asking(&office)).await.unwrap();
        let held: Vec<_> = shop.held_back().into_iter().map(|held| (held.name, held.is_deletion)).collect();
        assert_eq!(held, [(name(0), is_deletion)]);

        change(office.clone()).await.unwrap();
        sync(&shop, SyncPolicy::SITE, asking(&office)).await.unwrap();
        assert!(shop.held_back().is_empty());
        assert_eq!(shop.version(&name(0)).is_none(), is_deletion);
    }
}

#[tokio::test]
async fn invalid_rows_are_rejected() {
    let (sender, taker) = (open(Store::in_memory().unwrap()), open(Store::in_memory().unwrap()));
    sender.deploy(files(0..1)).await.unwrap();
    let key = CatalogKey::Workflow(name(0));
    let good = sender.load(&key).unwrap().unwrap();
    let CatalogContent::Workflow { digest, file_bytes, deflated } = good.content.clone() else { unreachable!() };
    let mut spoiled = deflated.as_slice().to_vec();
    spoiled.truncate(spoiled.len() / 2);
    let content =
        |deflated: Vec<u8>, file_bytes| CatalogContent::Workflow { digest, file_bytes, deflated: deflated.into() };
    let revoked = CatalogKey::RevokedNode(SiteName::default(), None, NodeId::generate());
    let revocation = |signed_by| CatalogEntry { content: CatalogContent::Revocation, signed_by, ..good.clone() };
    let with = |content| CatalogEntry { content, ..good.clone() };
    let signed = |content| CatalogEntry {
        content,
        signed_by: SignedBy::Root(Payload::from("by an unauthorized key")),
        ..good.clone()
    };
    let deleted = CatalogContent::Deleted { digest };
    let bad = vec![
        (key.clone(), with(content(spoiled, file_bytes))),
        (key.clone(), with(content(deflated.as_slice().to_vec(), file_bytes + 1))),
        (key.clone(), with(CatalogContent::Revocation)),
        (revoked.clone(), revocation(SignedBy::Nobody)),
        (revoked.clone(), revocation(SignedBy::Root(Payload::from("forged")))),
        (revoked.clone(), with(deleted.clone())),
        (key.clone(), signed(good.content.clone())),
        (key.clone(), signed(deleted)),
    ];
    let count = bad.len();
    let merge = taker.merge(bad).await.unwrap();
    assert_eq!(merge.rejected.len(), count);
    assert_eq!((taker.workflows(None).len(), taker.revoked().len()), (0, 0));

    let signed = SignedBy::Root(signed_bytes(&revoked).into());
    taker.merge(vec![(revoked.clone(), revocation(signed)), (key, good)]).await.unwrap();
    assert_eq!((taker.workflows(None).len(), taker.revoked()), (1, vec![revoked]));
    for rubbish in
        [Payload::default(), Payload::from(vec![2]), Payload::from(vec![1, 1]), Payload::from(vec![2, 200, 3])]
    {
        let error = taker.answer(&rubbish).await.unwrap_err();
        assert!(matches!(error.kind, ErrorKind::InvalidInput | ErrorKind::Unsupported), "{error}");
    }
    let trailing = [encode(&Request::Offer(Vec::new())).unwrap().as_slice(), &[0]].concat();
    assert!(taker.answer(&trailing.into()).await.is_err());
}

#[tokio::test]
async fn messages_are_limited_by_decompressed_size() {
    let (one, other) = (open(Store::in_memory().unwrap()), open(Store::in_memory().unwrap()));
    let large = |number| (name(number), format!("{number}{}", "x".repeat(1_000_000)).into_bytes());
    one.deploy((0..40).map(large).collect()).await.unwrap();
    assert!(one.take_unsent().unwrap().is_none(), "too large for one message");
    let rows = (0..40).map(|number| CatalogKey::Workflow(name(number)));
    let rows: Vec<_> = rows.map(|key| (key.clone(), one.load(&key).unwrap().unwrap())).collect();
    assert_eq!(other.merge(rows.clone()).await.unwrap_err().kind, ErrorKind::InvalidInput);
    assert_eq!(other.workflows(None).len(), 0);
    sync(&other, SyncPolicy::SITE, asking(&one)).await.unwrap();
    assert_eq!((root(&one), other.workflows(None).len()), (root(&other), 40));
    let third = open(Store::in_memory().unwrap());
    sync(&one, SyncPolicy::SITE, asking(&third)).await.unwrap();
    assert_eq!(root(&one), root(&third));
    // A file that is larger than declared is neither decompressed nor accepted.
    let (key, mut entry) = rows[0].clone();
    if let CatalogContent::Workflow { file_bytes, .. } = &mut entry.content {
        *file_bytes = 1;
    }
    let fourth = open(Store::in_memory().unwrap());
    assert_eq!(fourth.merge(vec![(key, entry)]).await.unwrap().rejected.len(), 1);
}

/// Blocks every verification until released.
struct BlockingVerifier {
    asked: std::sync::mpsc::SyncSender<()>,
    on: std::sync::Mutex<std::sync::mpsc::Receiver<()>>,
}

impl SignatureVerifier for BlockingVerifier {
    fn is_valid(&self, _: &SignedBy, _: &CatalogKey) -> bool {
        self.asked.send(()).unwrap();
        self.on.lock().unwrap().recv().is_ok()
    }
}

#[tokio::test]
async fn row_checks_are_limited_and_do_not_block_the_runtime() {
    let (asked, was_asked) = std::sync::mpsc::sync_channel(6);
    let (let_on, on) = std::sync::mpsc::sync_channel(6);
    let slow = BlockingVerifier { asked, on: std::sync::Mutex::new(on) };
    let catalog = Catalog::open(Store::in_memory().unwrap(), Arc::new(SystemClock), Arc::new(slow)).unwrap();
    let signer = open(Store::in_memory().unwrap());
    let key = CatalogKey::RevokedNode(SiteName::default(), None, NodeId::generate());
    signer.revoke(vec![(key.clone(), SignedBy::Nobody)]).await.unwrap();
    let row = (key.clone(), signer.load(&key).unwrap().unwrap());
    let merges: Vec<_> = (0..6)
        .map(|_| {
            let (catalog, row) = (catalog.clone(), row.clone());
            tokio::spawn(async move { catalog.merge(vec![row]).await.map(|_| ()) })
        })
        .collect();
    // The single thread of this runtime continues while they block.
    let was_asked = tokio::task::spawn_blocking(move || {
        (0..4).for_each(|_| was_asked.recv().unwrap());
        was_asked
    });
    let was_asked = was_asked.await.unwrap();
    for _ in 0..100 {
        tokio::task::yield_now().await;
    }
    assert!(was_asked.try_recv().is_err(), "at most four checks run at once");
    (0..6).for_each(|_| let_on.send(()).unwrap());
    for merge in merges {
        merge.await.unwrap().unwrap();
    }
    assert_eq!(was_asked.try_iter().count(), 2);
}

#[tokio::test]
async fn deployment_is_all_or_nothing() {
    let catalog = open(Store::in_memory().unwrap());
    catalog.deploy(files(1..2)).await.unwrap();
    let mut mixed = files(0..3);
    mixed[1].1.push(b'!');
    assert_eq!(catalog.deploy(mixed).await.unwrap_err().kind, ErrorKind::Conflict);
    assert_eq!(catalog.workflows(None).len(), 1);
    let mut twice = files(5..6);
    twice.push((name(5), b"other".to_vec()));
    assert_eq!(catalog.deploy(twice).await.unwrap_err().kind, ErrorKind::Conflict);
    let deployed = catalog.deploy(files(0..3)).await.unwrap();
    assert_eq!(deployed.iter().map(|one| one.is_new).collect::<Vec<_>>(), [true, false, true]);
}

#[tokio::test]
async fn name_without_version_selects_the_latest_release() {
    let catalog = open(Store::in_memory().unwrap());
    let version = |version: &str| WorkflowName { version: version.to_owned(), ..name(1) };
    for (deployed, selected) in [
        ("1.0.0-rc.1", "1.0.0-rc.1"),
        ("0.9.0", "0.9.0"),
        ("1.0.0", "1.0.0"),
        ("1.1.0-rc.1", "1.0.0"),
        ("1.1.0+b-1", "1.1.0+b-1"),
    ] {
        catalog.deploy(vec![(version(deployed), deployed.as_bytes().to_vec())]).await.unwrap();
        let (found, file) = catalog.workflow("shop", "w1", None).unwrap();
        assert_eq!((found.name.version.as_str(), file.as_slice()), (selected, selected.as_bytes()));
    }
    assert_eq!(catalog.workflow("shop", "w1", Some("1.1.0-rc.1")).unwrap().1, b"1.1.0-rc.1");
}

/// Connected replicas of one site, each with its driver.
#[derive(Clone)]
struct Peers(Arc<Vec<Catalog>>, usize);

impl CatalogPeers for Peers {
    fn others(&self) -> Vec<NodeId> {
        (0..self.0.len()).filter(|index| *index != self.1).map(|index| node(&self.0, index)).collect()
    }

    fn ask(&self, to: NodeId, message: Payload) -> BoxFuture<'static, Result<Payload, fleet_core::Error>> {
        let index = (0..self.0.len()).find(|index| node(&self.0, *index) == to).unwrap();
        asking(&self.0[index])(message)
    }
}

impl CatalogWitnesses for Peers {
    fn witnesses(&self) -> Option<Vec<NodeId>> {
        Some(self.others())
    }
}

fn node(catalogs: &[Catalog], index: usize) -> NodeId {
    catalogs[index].node()
}

/// Waits for a change of `catalog` after which `is_true` returns true.
async fn until(catalog: &Catalog, is_true: impl Fn() -> bool) {
    let mut changes = catalog.changes();
    let wait = async {
        while !is_true() {
            changes.changed().await.unwrap();
        }
    };
    tokio::time::timeout(Duration::from_secs(60), wait).await.expect("the condition is met in time");
}

#[tokio::test]
async fn site_replicas_receive_new_entries_and_deletions() {
    let catalogs: Vec<Catalog> = (0..3).map(|_| open(Store::in_memory().unwrap())).collect();
    let catalogs = Arc::new(catalogs);
    let policy = SyncPolicy { every: Duration::from_millis(10), rest: Duration::from_secs(3_600), ..SyncPolicy::SITE };
    let drivers: Vec<_> = (0..3)
        .map(|index| tokio::spawn(run(catalogs[index].clone(), Arc::new(Peers(Arc::clone(&catalogs), index)), policy)))
        .collect();
    catalogs[0].deploy(files(0..5)).await.unwrap();
    for catalog in catalogs.iter() {
        until(catalog, || catalog.workflows(None).len() == 5).await;
    }
    catalogs[1].delete(name(3)).await.unwrap();
    for catalog in catalogs.iter() {
        until(catalog, || catalog.workflows(None).len() == 4 && catalog.replica().deletions() == 1).await;
    }
    drivers.iter().for_each(|driver| driver.abort());
}

#[tokio::test]
async fn earlier_comparison_does_not_prove_that_a_workflow_is_missing() {
    let [follower, leader] = [(); 2].map(|()| open(Store::in_memory().unwrap()));
    let peers = Peers(Arc::new(vec![follower.clone(), leader.clone()]), 0);
    let freshness = Freshness::new(follower, Arc::new(peers));
    assert_eq!(freshness.file("shop", "w0", None).await.unwrap_err().kind, ErrorKind::NotFound);

    leader.deploy(files(0..1)).await.unwrap();
    assert_eq!(freshness.file("shop", "w0", None).await.unwrap(), files(0..1).remove(0).1);
}

/// The peers of a leader whose only other replica neither asks nor is compared in turn.
struct WithDependent(Catalog);

impl CatalogPeers for WithDependent {
    fn others(&self) -> Vec<NodeId> {
        Vec::new()
    }

    fn dependents(&self) -> Vec<NodeId> {
        vec![self.0.node()]
    }

    fn ask(&self, _: NodeId, message: Payload) -> BoxFuture<'static, Result<Payload, fleet_core::Error>> {
        asking(&self.0)(message)
    }
}

#[tokio::test]
async fn dependent_gets_entries_that_its_leader_has_from_elsewhere() {
    let [elsewhere, leader, dependent] = [(); 3].map(|()| open(Store::in_memory().unwrap()));
    elsewhere.deploy(files(0..5)).await.unwrap();
    let arrival = async {
        sync(&leader, SyncPolicy::SITE, asking(&elsewhere)).await.unwrap();
        until(&dependent, || dependent.workflows(None).len() == 5).await;
    };
    tokio::select! {
        biased;
        () = run(leader.clone(), Arc::new(WithDependent(dependent.clone())), SyncPolicy::SITE) => panic!("it has ended"),
        () = arrival => {}
    }
}

/// One reachable replica, and one that sends invalid rows without end.
struct WithFaultyPeer(Catalog, NodeId);

impl CatalogPeers for WithFaultyPeer {
    fn others(&self) -> Vec<NodeId> {
        vec![self.0.node(), self.1]
    }

    fn ask(&self, to: NodeId, message: Payload) -> BoxFuture<'static, Result<Payload, fleet_core::Error>> {
        if to == self.0.node() {
            return asking(&self.0)(message);
        }
        async move {
            let answer = match decode(&message)? {
                Request::Compare { bits, .. } => {
                    Answer::Differ { bits, sums: pack_sums(&vec![1; 1 << usize::from(bits)]) }
                }
                _ => {
                    let key = CatalogKey::RevokedNode(SiteName::default(), None, NodeId::generate());
                    let stamp = CatalogStamp { corrections: 0, time: CatalogTime::default(), node: to };
                    let entry =
                        CatalogEntry { stamp, content: CatalogContent::Revocation, signed_by: SignedBy::Nobody };
                    Answer::Rows { rows: vec![(key, entry)], done: 0, wanted: Vec::new() }
                }
            };
            encode(&answer)
        }
        .boxed()
    }
}

#[tokio::test]
async fn endless_invalid_rows_do_not_block_other_syncs() {
    let (catalog, honest) = (open(Store::in_memory().unwrap()), open(Store::in_memory().unwrap()));
    honest.deploy(files(0..5)).await.unwrap();
    let peers = Arc::new(WithFaultyPeer(honest, NodeId::generate()));
    let (every, run_timeout) = (Duration::from_millis(10), Duration::from_millis(100));
    let driver = tokio::spawn(run(catalog.clone(), peers, SyncPolicy { every, run_timeout, ..SyncPolicy::SITE }));
    until(&catalog, || catalog.workflows(None).len() == 5).await;
    driver.abort();
}

/// Known sites with only a link to `site`.
fn linked_to(site: &SiteName) -> watch::Sender<Arc<KnownSites>> {
    let known = KnownSite {
        group: fleet_core::GroupId::generate(),
        is_linked: true,
        through: None,
        is_leaderless: false,
        obstacle: None,
        heard_at: None,
        robots: Vec::new(),
    };
    watch::Sender::new(Arc::new(KnownSites::from([(site.clone(), known)])))
}

/// Two sites whose link can be removed.
struct Link {
    other: SiteCatalogSync,
    own: SiteName,
    known: watch::Sender<Arc<KnownSites>>,
}

impl Sites for Link {
    fn ask(
        &self,
        _: SiteName,
        topic: SiteTopic,
        message: Payload,
    ) -> BoxFuture<'static, Result<Payload, fleet_core::Error>> {
        assert_eq!(topic, SiteTopic::Catalog);
        self.other.answer(self.own.clone(), message)
    }

    fn known(&self) -> watch::Receiver<Arc<KnownSites>> {
        self.known.subscribe()
    }
}

#[tokio::test]
async fn catalogs_of_two_sites_converge() {
    let sites: [SiteName; 2] = ["office", "plant"].map(|name| name.parse().unwrap());
    let catalogs = [open(Store::in_memory().unwrap()), open(Store::in_memory().unwrap())];
    let site_sync = [0, 1].map(|index| SiteCatalogSync::new(catalogs[index].clone(), sites[index].clone()));
    let mut drivers = Vec::new();
    for (index, other) in [(0, 1), (1, 0)] {
        let known = linked_to(&sites[other]);
        let link = Arc::new(Link { other: site_sync[other].clone(), own: sites[index].clone(), known });
        drivers.push(tokio::spawn(site_sync[index].clone().run(link, || true)));
    }
    for writer in [0, 1] {
        catalogs[writer].deploy(files(writer * 100..writer * 100 + 50)).await.unwrap();
        for catalog in &catalogs {
            until(catalog, || catalog.workflows(None).len() == 50 * (writer + 1)).await;
        }
    }
    drivers.iter().for_each(|driver| driver.abort());
}

/// A link without replies.
struct Silent {
    known: watch::Sender<Arc<KnownSites>>,
    asked: watch::Sender<bool>,
}

impl Sites for Silent {
    fn ask(&self, _: SiteName, _: SiteTopic, _: Payload) -> BoxFuture<'static, Result<Payload, fleet_core::Error>> {
        self.asked.send_replace(true);
        std::future::pending().boxed()
    }

    fn known(&self) -> watch::Receiver<Arc<KnownSites>> {
        self.known.subscribe()
    }
}

#[tokio::test]
async fn syncing_site_rejects_requests_until_it_stops_leading() {
    let [office, plant]: [SiteName; 2] = ["office", "plant"].map(|name| name.parse().unwrap());
    let catalog = open(Store::in_memory().unwrap());
    let (site_sync, question) =
        (SiteCatalogSync::new(catalog.clone(), office), || Comparison::begin(catalog.clone(), 1).unwrap().1);
    site_sync.answer(plant.clone(), question()).await.expect("no sync is running");
    let known = linked_to(&plant);
    let (asked, mut is_asked) = watch::channel(false);
    let driver = tokio::spawn(site_sync.clone().run(Arc::new(Silent { known, asked }), || true));
    is_asked.wait_for(|asked| *asked).await.expect("the sync sends a request");
    let refusal =
        site_sync.answer(plant.clone(), question()).await.expect_err("concurrent syncs would send every row twice");
    assert_eq!(refusal.kind, fleet_core::ErrorKind::Conflict);
    driver.abort();
    driver.await.expect_err("the task was aborted");
    site_sync.answer(plant, question()).await.expect("the sync has ended");
}
