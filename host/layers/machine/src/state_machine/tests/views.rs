//! Tests of views.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_wire::Body;

use super::cluster::*;
use super::support::*;
use crate::state_machine::{DIGESTS_KEPT, Lagging, LoadError, MachineView, ModuleState, keys};
use crate::types::{EntryPayload, HostCommand, Lsn, ModuleCommand, ModuleDigest};

#[test]
fn a_view_shows_one_lsn_for_good() {
    for disk in Disk::kinds() {
        let mut cluster = Cluster::on(&disk, &runtime(), &Guest::first());
        cluster.send(&["paold"]);
        let (view, lsn) = (cluster.node.machine.view(), cluster.log.lsn());
        cluster.send(&["panew"]);
        assert_eq!(view.lsn(), lsn);
        assert_eq!(answer(&view, "ga"), Body::Bytes("old".into()));
        assert_eq!(answer(&cluster.node.machine.view(), "ga"), Body::Bytes("new".into()));
    }
}

#[test]
fn a_view_that_is_held_over_an_activation_goes_on_with_the_module_of_its_lsn() {
    let (mut cluster, first, second) = (Cluster::started(), Guest::first(), successor());
    cluster.ready(&second);
    cluster.send(&["paold"]);
    let held = cluster.node.machine.view();
    // One entry contains both commands, so only the activation separates the two views.
    let put = module(&second, put('a', "new"));
    cluster.run([host(second.activate(Some(&first))), put]);
    let seen = |view: &MachineView| (view.active().unwrap().digest, answer(view, "ga"));
    let bytes = |text: &str| Body::Bytes(text.into());
    assert_eq!(seen(&held), (first.digest(), bytes("old")));
    assert_eq!(seen(&cluster.node.machine.view()), (second.digest(), bytes("new")));
    // The old view still works after the file of the old module is removed.
    let retire = ModuleCommand::Retire { digest: first.digest() };
    assert_eq!(affected(&cluster.host(HostCommand::ModuleCommand(retire))), 1);
    assert_eq!(seen(&held), (first.digest(), bytes("old")));
}

fn successor() -> Guest {
    Guest::written("m", "2.0.0", 2, &[1])
}

#[test]
fn a_file_that_is_not_what_its_manifest_names_is_a_fault_that_names_it() {
    let disk = Disk::memory();
    let mut cluster = Cluster::on(&disk, &runtime(), &Guest::first());
    let second = successor();
    cluster.install(&second);
    let key = keys::chunk(second.digest(), 0);
    let mut chunk = cluster.node.machine.view().store().get(&key).unwrap().unwrap().to_vec();
    *chunk.last_mut().unwrap() ^= 1;
    disk.open().commit(BTreeMap::from([(key, Some(chunk.into()))])).unwrap();
    let cluster = cluster.restart(&disk, &runtime());
    let Err(error) = cluster.node.machine.load_module(second.digest()) else { panic!("it runs") };
    assert!(matches!(error, LoadError::State(_)), "{error}");
    let told = format!("not the file of module {}", second.digest());
    assert!(error.to_string().contains(&told), "{error}");
}

#[test]
fn the_registry_is_the_same_after_a_restart() {
    for disk in Disk::kinds() {
        let runtime = runtime();
        let Cluster { node, log, .. } = Cluster::on(&disk, &runtime, &Guest::first());
        let tables = |node: &Node| {
            let view = node.machine.view();
            let active = view.active().unwrap();
            assert_eq!(active.module.digest(), active.digest);
            let history = view.history().unwrap();
            assert_eq!(history.len(), 1);
            (
                (view.cluster(), view.frontends(), view.modules(), history, view.settings()),
                (active.digest, active.schema, active.since, node.machine.applied()),
            )
        };
        let before = tables(&node);
        assert_eq!(before.0.2[0].state, ModuleState::Active);
        assert_eq!(before.0.2[0].active_since, Some(log.lsn()));
        drop(node);
        assert_eq!(tables(&Node::open(disk.open(), &runtime)), before);
    }
}

#[test]
fn the_ring_keeps_the_newest_digests() {
    let runtime = runtime();
    let mut log = Log::default();
    for _ in 0..DIGESTS_KEPT + 2 {
        log.push(EntryPayload::Blank);
    }
    let mut node = Node::open(Disk::memory().open(), &runtime);
    node.apply(&log.entries);
    let view = node.machine.view();
    assert_eq!(view.digest_at(Lsn(1)), Ok(None));
    assert!(view.digest_at(Lsn(2)).unwrap().is_some());
    assert_eq!(view.digest_at(log.lsn()), Ok(Some(view.digest())));
    assert_eq!(view.digest_at(Lsn(log.lsn().0 + 1)), Ok(None));
}

#[tokio::test]
async fn waiting_ends_with_the_lsn_or_the_deadline() {
    let runtime = runtime();
    let mut log = Log::default();
    (0..3).for_each(|_| drop(log.push(EntryPayload::Blank).clone()));
    let Node { machine, mut applier } = Node::open(Disk::memory().open(), &runtime);
    let lagging = machine.wait_applied(Lsn(2), Instant::now() + Duration::from_millis(1)).await;
    assert_eq!(lagging, Err(Lagging { wanted: Lsn(2), applied: Lsn(0) }));
    let waiting = machine.wait_applied(Lsn(2), Instant::now() + Duration::from_secs(30));
    let applied = machine.subscribe();
    let applier = std::thread::spawn(move || applier.apply(&log.entries, &|_| Ok(())).map(drop));
    waiting.await.unwrap();
    assert_eq!(machine.view().lsn(), Lsn(2));
    assert_eq!(*applied.borrow(), Lsn(2));
    applier.join().unwrap().unwrap();
}

#[test]
fn an_unknown_module_cannot_be_loaded() {
    let node = Node::open(Disk::memory().open(), &runtime());
    let Err(error) = node.machine.load_module(ModuleDigest([5; 32])) else { panic!("it was") };
    assert_eq!(error.to_string(), "module 050505050505 is not installed");
}
