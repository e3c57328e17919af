#![allow(clippy::unwrap_used)]
use std::collections::BTreeSet;
use std::io::Write;

use flate2::Compression;
use flate2::write::GzEncoder;
use futures_util::FutureExt;
use serde_json::json;

use super::*;
use crate::reader::Reader;
use crate::references::{Found, References};
use crate::testing::{Lake, at, manifest_list_of, manifest_of, run};

/// A sixteenth of the memory of these tests.
const SHARE: usize = 64 << 10;

fn reader(lake: &Lake) -> Reader<'_> {
    run(Reader::within(&lake.store, &[at("")], Some(16 * SHARE as u64)))
}

fn is_too_large(fault: &Fault) -> bool {
    matches!(fault, Fault::Damaged(reason) if reason.contains("bytes of memory"))
}

/// Returns the files and the faults of a table whose lists name these manifests.
fn walk(lake: &Lake, lists: &[Vec<String>]) -> (BTreeSet<String>, Vec<Fault>) {
    let mut snapshots = Vec::new();
    for (number, manifests) in lists.iter().enumerate() {
        let entries: Vec<_> = manifests.iter().map(|path| (path.clone(), 0)).collect();
        lake.put(&format!("list{number}"), manifest_list_of(&entries));
        snapshots.push(json!({ "manifest-list": format!("/lake/list{number}") }));
    }
    let (reader, document) = (reader(lake), json!({ "format-version": 2, "snapshots": snapshots }));
    let metadata = reader.parse(document.to_string().as_bytes()).unwrap();
    let (mut files, mut faults) = (BTreeSet::new(), Vec::new());
    run(References::new(true).snapshots(&reader, &metadata, &mut |found| match found {
        Found::File(path) | Found::Extra(path) => drop(files.insert(path.to_owned())),
        Found::Unread(_, fault) => faults.push(fault),
    }));
    (files, faults)
}

#[test]
fn a_file_is_read_only_when_there_is_room_for_it() {
    let lake = Lake::new();
    for (name, shares) in [("a", 3), ("b", 3), ("huge", 6)] {
        lake.put(name, vec![0; shares * SHARE]);
    }
    let reader = reader(&lake);
    let first = run(reader.content("/lake/a")).unwrap();
    assert!(reader.content("/lake/b").now_or_never().is_none());
    assert!(is_too_large(&run(reader.content("/lake/huge")).err().unwrap()));
    assert_eq!(lake.store.lock().reads, [at("a")].into());
    drop(first);
    assert_eq!(run(reader.content("/lake/b")).unwrap().len(), 3 * SHARE);
}

#[test]
fn a_table_with_many_times_more_paths_than_memory_is_read_whole() {
    let lake = Lake::new();
    let manifests: Vec<_> = (0..10).map(|number| format!("/lake/m{number}")).collect();
    for manifest in &manifests {
        let files: Vec<_> = (0..1000).map(|file| (1, format!("{manifest}-{file:0200}"))).collect();
        lake.put(manifest, manifest_of(&files));
    }
    let lists: Vec<_> = (1..=10).map(|count| manifests[..count].to_vec()).collect();
    let (files, faults) = walk(&lake, &lists);
    assert_eq!((files.len(), faults), (10 + 10 + 10_000, Vec::new()));
}

#[test]
fn the_paths_of_lists_count_together_and_a_long_one_is_damage() {
    let list = |list| (0..10).map(|number| format!("/lake/{list}-{number:04000}")).collect();
    assert!(!walk(&Lake::new(), &[list(0)]).1.iter().any(is_too_large));
    assert!(walk(&Lake::new(), &[list(0), list(1)]).1.iter().any(is_too_large));
    let (files, faults) = walk(&Lake::new(), &[vec![format!("/lake/{:05000}", 0)]]);
    assert_eq!(files, ["/lake/list0".to_owned()].into());
    assert_eq!(faults, [Fault::Damaged("a path has more than 4096 bytes".to_owned())]);
}

#[test]
fn documents_count_as_they_are_unpacked_and_parsed_and_as_long_as_they_are_kept() {
    let lake = Lake::new();
    let reader = reader(&lake);
    let read = |content: Vec<u8>| {
        lake.put("document", content);
        run(reader.metadata(&at("document")))
    };
    let with = |count| {
        let snapshots = json!([{ "manifests": vec![""; count] }]);
        json!({ "format-version": 1, "snapshots": snapshots }).to_string().into_bytes()
    };
    let packed = |plain: Vec<u8>| {
        let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
        gzip.write_all(&plain).unwrap();
        gzip.finish().unwrap()
    };
    let blown = packed([with(1), vec![b' '; 6 * SHARE]].concat());
    assert!(is_too_large(&read(blown.clone()).unwrap_err()));
    assert!(read(packed(blown)).is_err());
    let most = DOCUMENTS * SHARE / json::ITEM_BYTES - 1;
    let kept = read(with(most)).unwrap();
    assert!(is_too_large(&read(with(most)).unwrap_err()));
    assert_eq!(read(packed(with(1))).unwrap().snapshots().len(), 1);
    drop(kept);
    assert_eq!(read(with(most)).unwrap().snapshots().len(), 1);

    let long = "x".repeat(5000);
    for document in [
        json!({ "format-version": 2, "properties": { "gc.enabled": { "": {} } } }),
        json!({ "format-version": 2, "table-uuid": long }),
        json!({ "format-version": long }),
    ] {
        assert!(read(document.to_string().into_bytes()).unwrap_err().to_string().len() < 1000);
    }
}
