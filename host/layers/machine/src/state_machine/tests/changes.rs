//! Tests of the change feed: what is recorded, and that the record does not affect the state.

use quorate_wire::Codec;

use super::cluster::*;
use super::support::*;
use crate::state_machine::changes::Recorder;
use crate::state_machine::{
    BEFORE_KEYS_MAX, BEFORE_READS_MAX, Before, CHANGE_FEED, Change, ChangeBody, ChangeCursor,
    ChangesError, CommandResult, EntryChanges, OFF, Observer, Registry,
};
use crate::types::{EntryPayload, Lsn, Outcome};

impl Cluster {
    /// Sends commands to the active module and returns the changes of their entry.
    fn changes(&mut self, payloads: &[&str]) -> Vec<Change> {
        self.send(payloads);
        self.newest().changes
    }

    fn set(&mut self, value: &str) {
        self.host(set(CHANGE_FEED, value));
    }

    /// Returns the changes of the newest entry.
    fn newest(&self) -> EntryChanges {
        let read = self.read(self.log.lsn()).unwrap();
        let [entry] = read.as_slice() else { panic!("one part: {read:?}") };
        entry.clone()
    }

    fn read(&self, from: Lsn) -> Result<Vec<EntryChanges>, ChangesError> {
        read(&self.node, from)
    }
}

/// Returns all recorded changes from an entry on, read a few rows at a time.
fn read(node: &Node, from: Lsn) -> Result<Vec<EntryChanges>, ChangesError> {
    let mut cursor = ChangeCursor::at(from);
    let mut all = Vec::new();
    loop {
        let part = node.machine.view().changes(&mut cursor, 3, 1 << 20)?;
        if part.is_empty() {
            assert_eq!(cursor, ChangeCursor::at(Lsn(node.machine.lsn().0 + 1)));
            return Ok(all);
        }
        all.extend(part);
    }
}

fn first(node: &Node) -> Lsn {
    node.machine.view().first_changes().unwrap()
}

fn key(index: u32, key: &str, before: Option<&str>, after: Option<&str>) -> Change {
    let bytes = |text: &str| bytes::Bytes::copy_from_slice(text.as_bytes());
    let before = before.map_or(Before::Absent, |value| Before::Value(bytes(value)));
    let (module, key, after) = ("m".to_owned(), bytes(key), after.map(bytes));
    Change { index, what: ChangeBody::Key { module, key, before, after } }
}

fn told_of(change: &Change) -> (&str, serde_json::Value) {
    let ChangeBody::Cluster { command, details, .. } = &change.what else { panic!("{change:?}") };
    (command, serde_json::from_str(details).unwrap())
}

#[test]
fn keys_are_kept_with_their_values_before_and_after_by_command() {
    for disk in Disk::kinds() {
        let mut cluster = Cluster::on(&disk, &runtime(), &Guest::first());
        let time = cluster.log.time_us;
        assert_eq!(
            cluster.changes(&["pa1", "pb2"]),
            [key(0, "a", None, Some("1")), key(1, "b", None, Some("2")),]
        );
        assert_eq!(cluster.newest().time_us, time + 1000);
        // Each command of an entry sees the writes of the commands before it.
        assert_eq!(
            cluster.changes(&["pa3", "pa4", "da"]),
            [
                key(0, "a", Some("1"), Some("3")),
                key(1, "a", Some("3"), Some("4")),
                key(2, "a", Some("4"), None),
            ]
        );
        assert_eq!(cluster.changes(&["da"]), [], "an absent key was not removed");
        cluster.changes(&["pa5"]);
        assert_eq!(
            cluster.changes(&["Dac"]),
            [key(0, "a", Some("5"), None), key(0, "b", Some("2"), None),]
        );
    }
}

#[test]
fn a_command_that_fails_leaves_nothing_and_the_next_sees_the_state_without_it() {
    let mut cluster = Cluster::started();
    cluster.changes(&["pa1"]);
    // The first command writes, emits and refuses. The second one writes and traps.
    let outcomes = cluster.send(&["Fa", "Pa", "pa2"]);
    assert!(!matches!(outcomes[0], Outcome::Applied(_)), "{outcomes:?}");
    assert!(!matches!(outcomes[1], Outcome::Applied(_)), "{outcomes:?}");
    assert_eq!(cluster.newest().changes, [key(2, "a", Some("1"), Some("2"))]);
    cluster.push(EntryPayload::Blank);
    assert_eq!(cluster.newest().changes, []);
}

#[test]
fn a_repeated_command_changes_nothing_the_second_time() {
    let mut cluster = Cluster::started();
    let command = cluster.client.module(Guest::first().digest(), put('a', "1"));
    cluster.node.outcomes(cluster.log.commands(&[command.clone(), command.clone()]));
    assert_eq!(cluster.newest().changes, [key(0, "a", None, Some("1"))]);
    cluster.node.outcomes(cluster.log.commands(&[command]));
    assert_eq!(cluster.newest().changes, []);
}

#[test]
fn events_follow_the_keys_of_their_command() {
    let mut cluster = Cluster::started();
    let changes = cluster.changes(&["ee", "pa1"]);
    let events: Vec<_> = changes
        .iter()
        .filter_map(|change| match &change.what {
            ChangeBody::Event { module, .. } => Some((change.index, module.as_str())),
            _ => None,
        })
        .collect();
    assert_eq!(events, [(0, "m")], "{changes:?}");
    assert_eq!(changes.last(), Some(&key(1, "a", None, Some("1"))));
}

#[test]
fn commands_of_the_host_and_memberships_are_told_when_they_change_something() {
    let mut cluster = Cluster::started();
    let commands = [set("s", "v"), set("s", "v"), drop_frontend(99), add_frontend(2)];
    cluster.run(commands.map(host));
    let entry = cluster.newest();
    let told: Vec<_> = entry.changes.iter().map(|c| (c.index, told_of(c))).collect();
    let lsn = cluster.log.lsn().0;
    let added = serde_json::json!({
        "frontends": [{ "node": lsn, "address": "h2:9010", "role": "FOLLOWER" }],
    });
    let settings = serde_json::json!({ "settings": [{ "name": "s", "value": "v" }] });
    assert_eq!(told, [(0, ("set", settings)), (3, ("add_frontends", added))]);
    cluster.push(voters(&[1, lsn]));
    let entry = cluster.newest();
    let (command, details) = told_of(&entry.changes[0]);
    assert_eq!(command, "membership");
    assert_eq!(details["voters"], serde_json::json!([[1, lsn]]));
}

#[test]
fn an_activation_is_told_with_every_key_that_its_migration_changed() {
    let mut cluster = Cluster::started();
    cluster.changes(&["pa1"]);
    let second = Guest::written("m", "2.0.0", 2, &[1]);
    cluster.install(&second);
    let refused = second.activate(Some(&Guest::first()));
    cluster.host(refused.clone());
    let entry = cluster.newest();
    let (command, details) = told_of(&entry.changes[0]);
    assert_eq!((command, entry.changes.len()), ("activate_module", 1));
    assert!(details["refused"].as_str().unwrap().contains("not acknowledged"), "{details}");

    let keys = |node: &Node| {
        let pairs = node.dump().into_iter();
        pairs.filter(|(key, _)| key.starts_with(b"\x10\x01m")).collect::<Vec<_>>()
    };
    let mut mirror: std::collections::BTreeMap<_, _> = keys(&cluster.node).into_iter().collect();
    cluster.run([second.acknowledge(1), refused].map(host));
    let entry = cluster.newest();
    assert_eq!(told_of(&entry.changes[1]).0, "activate_module");
    let mut migrated = 0;
    for change in &entry.changes {
        let ChangeBody::Key { key, after, .. } = &change.what else { continue };
        assert_eq!(change.index, 1);
        let stored = bytes::Bytes::from([b"\x10\x01m", &key[..]].concat());
        match after {
            Some(value) => mirror.insert(stored, value.clone()),
            None => mirror.remove(&stored),
        };
        migrated += 1;
    }
    assert!(migrated > 0, "{entry:?}");
    assert_eq!(mirror.into_iter().collect::<Vec<_>>(), keys(&cluster.node));
}

#[test]
fn what_is_kept_follows_the_setting_and_no_digest_does() {
    let mut on = Cluster::started();
    let begin = Lsn(0);
    assert_eq!(first(&on.node), begin);
    assert_eq!(on.read(begin).unwrap().len(), on.log.entries.len());

    on.set(OFF);
    on.send(&["pa1"]);
    assert!(!on.node.machine.view().records_changes());
    let next = Lsn(on.log.lsn().0 + 1);
    assert_eq!(first(&on.node), next);
    assert_eq!(on.read(on.log.lsn()), Err(ChangesError::Off));

    on.set("on");
    on.send(&["pa2", "pb1"]);
    let since = on.log.lsn();
    assert_eq!(first(&on.node), since, "from the entry after the one that turned it on");
    assert_eq!(on.newest().changes[0], key(0, "a", Some("1"), Some("2")));
    let gone = ChangesError::Gone { wanted: Lsn(2), first: since };
    assert_eq!(on.read(Lsn(2)), Err(gone), "what is behind the hole is not given either");
}

#[test]
fn what_is_kept_is_in_no_digest() {
    let runtime = runtime();
    let mut cluster = Cluster::started();
    cluster.send(&["pa1", "ee", "Fa", "Pb", "da"]);
    cluster.host(add_frontend(2));
    let second = Guest::written("m", "2.0.0", 2, &[1]);
    cluster.ready(&second);
    cluster.host(second.activate(Some(&Guest::first())));
    cluster.send(&["pa2"]);

    // The setting is written directly to the state, so that both frontends apply the same log.
    let state = Disk::memory().open();
    let off = OFF.to_owned().pack().into();
    let setting = crate::state_machine::keys::setting(CHANGE_FEED);
    state.commit([(setting.clone(), Some(off))].into()).unwrap();
    let mut silent = Node::open(state, &runtime);
    silent.apply(&cluster.log.entries);
    assert_eq!(silent.machine.applied(), cluster.node.machine.applied());
    let replicated = |node: &Node| {
        let pairs = node.dump().into_iter();
        pairs.filter(|(key, _)| key[0] != 0x0c && *key != setting).collect::<Vec<_>>()
    };
    assert_eq!(replicated(&silent), replicated(&cluster.node));
    assert!(silent.dump().iter().all(|(key, _)| key[0] != 0x0c));
}

#[test]
fn a_hole_is_seen_after_a_restart_too() {
    let (disk, runtime) = (Disk::memory(), runtime());
    let mut cluster = Cluster::on(&disk, &runtime, &Guest::first());
    cluster.set(OFF);
    cluster.send(&["pa1"]);
    let mut cluster = cluster.restart(&disk, &runtime);
    assert_eq!(first(&cluster.node), Lsn(cluster.log.lsn().0 + 1));
    cluster.set("on");
    cluster.send(&["pa2"]);
    assert_eq!(first(&cluster.node), cluster.log.lsn());
    let gone = ChangesError::Gone { wanted: Lsn(1), first: cluster.log.lsn() };
    assert_eq!(cluster.read(Lsn(1)), Err(gone));
}

#[test]
fn old_changes_are_removed_and_the_newest_never() {
    for disk in Disk::kinds() {
        let runtime = runtime();
        let mut cluster = Cluster::on(&disk, &runtime, &Guest::first());
        let applied = cluster.node.machine.applied();
        cluster.node.machine.forget_changes(Lsn(3)).unwrap();
        assert_eq!(cluster.node.machine.applied(), applied);
        cluster.send(&["pa1"]);
        assert_eq!(first(&cluster.node), Lsn(4));
        let gone = ChangesError::Gone { wanted: Lsn(3), first: Lsn(4) };
        assert_eq!(cluster.read(Lsn(3)), Err(gone));
        assert_eq!(cluster.read(Lsn(4)).unwrap()[0].lsn, Lsn(4));

        cluster.node.machine.forget_changes(Lsn(u64::MAX - 1)).unwrap();
        let mut cluster = cluster.restart(&disk, &runtime);
        assert_eq!(first(&cluster.node), cluster.log.lsn());
        cluster.send(&["pa2"]);
        assert_eq!(first(&cluster.node).0, cluster.log.lsn().0 - 1);
        assert_eq!(cluster.newest().changes, [key(0, "a", Some("1"), Some("2"))]);
    }
}

#[test]
fn a_state_from_a_snapshot_has_the_changes_that_came_with_it_and_goes_on() {
    let runtime = runtime();
    let mut ahead = Cluster::on(&Disk::memory(), &runtime, &Guest::first());
    ahead.send(&["pa1"]);
    ahead.node.machine.forget_changes(Lsn(4)).unwrap();
    ahead.send(&["pa2"]);
    let state = Disk::memory().open();
    let mut behind = Node::open(std::sync::Arc::clone(&state), &runtime);
    behind.apply(&ahead.log.entries[..3]);
    let old = behind.dump().into_iter().map(|(key, _)| (key, None));
    state.commit(old.collect()).unwrap();
    let snapshot = ahead.node.dump().into_iter().map(|(key, value)| (key, Some(value)));
    state.commit(snapshot.collect()).unwrap();
    behind.applier.reload().unwrap();
    assert_eq!(first(&behind), Lsn(5));
    ahead.send(&["pa3"]);
    behind.apply(&ahead.log.entries);
    assert_eq!(read(&behind, Lsn(5)), ahead.read(Lsn(5)));
    assert_eq!(behind.dump(), ahead.node.dump());
    let gone = ChangesError::Gone { wanted: Lsn(4), first: Lsn(5) };
    assert_eq!(read(&behind, Lsn(4)), Err(gone));
}

#[test]
fn a_large_entry_is_kept_in_parts_and_reads_as_one() {
    let mut cluster = Cluster::started();
    let value = "v".repeat(100 << 10);
    let payloads: Vec<_> = ('a'..='j').map(|key| format!("p{key}{value}")).collect();
    let payloads: Vec<_> = payloads.iter().map(String::as_str).collect();
    cluster.send(&payloads);
    let parts = cluster.read(cluster.log.lsn()).unwrap();
    assert!(parts.len() > 3, "{}", parts.len());
    let (last, others) = parts.split_last().unwrap();
    assert!(!last.more && others.iter().all(|part| part.more));
    let mut count = 0;
    for part in &parts {
        assert_eq!((part.lsn, part.ordinal), (cluster.log.lsn(), count));
        count += u32::try_from(part.changes.len()).unwrap();
    }
    let changes: Vec<_> = parts.iter().flat_map(|part| &part.changes).cloned().collect();
    let expected: Vec<_> = ('a'..='j')
        .zip(0..)
        .map(|(letter, index)| key(index, &letter.to_string(), None, Some(&value)))
        .collect();
    assert_eq!(changes, expected);
}

/// Returns the recorded changes of an entry whose commands each overwrite `keys` keys and put a
/// job.
fn overwritten(commands: u32, keys: usize) -> Vec<Change> {
    let mut overlay = crate::wasm::Overlay::default();
    let key = |number: usize| format!("\u{10}\u{1}m{number:08}");
    (0..keys).for_each(|n| overlay.put(key(n).into(), "old".into()));
    overlay.savepoint();
    (0..keys).for_each(|n| overlay.put(key(n).into(), "new".into()));
    overlay.put("\u{a}job".into(), "row".into());
    let (mut recorder, registry) = (Recorder::new(true), Registry::default());
    recorder.begin_entry(Log::default().push(EntryPayload::Blank), 0, &registry);
    for index in 0..commands {
        let outcome = Outcome::Applied(bytes::Bytes::new());
        let (lsn, events, overlay, registry) = (Lsn(0), &[], &overlay, &registry);
        let result = CommandResult { lsn, index, outcome: &outcome, events, overlay, registry };
        recorder.end_command(&result).unwrap();
    }
    overlay.rollback();
    recorder.end_entry(&mut overlay).unwrap();
    let rows = overlay.into_writes();
    let rows = rows.into_iter().filter(|(key, _)| key.starts_with(&[0x0c]));
    rows.flat_map(|(_, row)| {
        crate::state_machine::changes::decode(Lsn(0), &row.unwrap()).unwrap().changes
    })
    .collect()
}

fn omitted(changes: &[Change]) -> usize {
    let omitted = |change: &&Change| {
        matches!(&change.what, ChangeBody::Key { before: Before::Omitted, after: Some(_), .. })
    };
    changes.iter().filter(omitted).count()
}

#[test]
fn beyond_the_bounds_of_a_command_or_an_entry_values_before_are_omitted_and_no_change_is() {
    let changes = overwritten(1, BEFORE_KEYS_MAX);
    assert_eq!((changes.len(), omitted(&changes)), (BEFORE_KEYS_MAX, 0));
    let changes = overwritten(1, BEFORE_KEYS_MAX + 1);
    assert_eq!((changes.len(), omitted(&changes)), (BEFORE_KEYS_MAX + 1, BEFORE_KEYS_MAX + 1));
    let commands = BEFORE_READS_MAX / BEFORE_KEYS_MAX + 1;
    let changes = overwritten(commands as u32, BEFORE_KEYS_MAX);
    assert_eq!((changes.len(), omitted(&changes)), (commands * BEFORE_KEYS_MAX, BEFORE_KEYS_MAX));
}
