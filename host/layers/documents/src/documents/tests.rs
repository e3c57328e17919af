//! Documents in memory and in real folders, with faults.

#![allow(clippy::unwrap_used)]

mod ahead;
mod bucket;
mod folder;
mod network;
mod scripted;
pub(super) mod sections;
pub(super) mod server;
mod settings;
mod slips;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use quorate_wire::{Failure, errors};
use scripted::{Fault, Scripted};
use tokio::time::{Instant, timeout_at};

use super::{DocumentStore, Documents, Location, MemoryDocuments, StoreErrorKind};
use crate::types::{ClusterId, Generation};

const LAKE: &str = "s3://bucket/lake";

fn soon() -> Instant {
    Instant::now() + Duration::from_secs(20)
}

fn at(location: &str) -> Location {
    Location::parse(location).unwrap()
}

/// Returns the documents of a cluster with this id.
fn cluster(id: u64, store: Arc<dyn DocumentStore>) -> Documents {
    Documents::new(store, (ClusterId(id), Generation(1)), id, 1 << 20)
}

fn document(name: &str, content: &'static str) -> (String, Bytes) {
    (format!("{LAKE}/t/{name}"), content.into())
}

async fn read(documents: &Documents, location: &str) -> Result<Option<Bytes>, Failure> {
    Ok(documents.read(&[location.to_owned()], soon()).await?.remove(0))
}

/// Waits until all deletions in the background have ended.
async fn discarded(documents: &Documents) {
    let running: Vec<_> = documents.inner.discards.lock().values().cloned().collect();
    for ended in running {
        timeout_at(soon(), ended.cancelled()).await.unwrap();
    }
}

/// Checks that exactly the documents with these names are left after all deletions.
async fn assert_left(documents: &Documents, store: &MemoryDocuments, names: &[&str]) {
    discarded(documents).await;
    let names: Vec<_> = names.iter().map(|name| format!("{LAKE}/t/{name}")).collect();
    let all = store.all().into_keys().map(|location| location.to_string());
    let found: Vec<_> = all.filter(|location| !location.contains(".quorate")).collect();
    assert_eq!(found, names);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_read_or_written_outside_of_a_claimed_folder() {
    let documents = cluster(1, Arc::new(MemoryDocuments::default()));
    let outside = documents.write(vec![document("1", "a")], soon()).await.unwrap_err();
    assert!(errors::STORAGE_UNREACHABLE.is(&outside), "{outside}");
    documents.claim(LAKE, soon()).await.unwrap();
    documents.write(vec![document("1", "a")], soon()).await.unwrap();
    for location in ["s3://bucket/lake2/x", "s3://bucket/x", "s3://other/lake/x"] {
        assert!(read(&documents, location).await.is_err(), "{location}");
    }
    assert_eq!(read(&documents, &format!("{LAKE}/t/2")).await.unwrap(), None);
}

#[tokio::test(start_paused = true)]
async fn all_readers_of_a_compressed_document_share_one_plain_copy() {
    let documents = cluster(1, Arc::new(MemoryDocuments::default()));
    let location = format!("{LAKE}/t/1");
    let plain = || documents.decompressed(&location, async { Ok(Bytes::from(vec![7; 100])) });
    let (one, other) = tokio::join!(plain(), plain());
    assert_eq!(one.unwrap().as_ptr(), other.unwrap().as_ptr());
}

#[tokio::test(start_paused = true)]
async fn another_cluster_only_reads_until_it_takes_the_folder_over() {
    let store = Arc::new(MemoryDocuments::default());
    let (one, other) = (cluster(1, store.clone()), cluster(2, store.clone()));
    let second = cluster(2, store);
    one.claim(LAKE, soon()).await.unwrap();
    one.write(vec![document("1", "a")], soon()).await.unwrap();
    let location = format!("{LAKE}/t/1");
    assert_eq!(read(&other, &location).await.unwrap(), Some("a".into()));
    for refused in [
        other.claim(LAKE, soon()).await,
        other.claim(&format!("{LAKE}/t"), soon()).await,
        other.write(vec![document("2", "b")], soon()).await.map(drop),
    ] {
        let refused = refused.unwrap_err();
        assert!(errors::OTHER_OWNER.is(&refused), "{refused}");
        assert!(refused.message.contains("TAKE OVER WAREHOUSE 's3://bucket/lake'"), "{refused}");
    }

    assert!(second.write(vec![document("2", "b")], soon()).await.is_err());
    let part = other.take_over(&format!("{LAKE}/t"), soon()).await.unwrap_err();
    assert!(errors::INVALID_ARGUMENT.is(&part), "{part}");
    other.take_over(LAKE, soon()).await.unwrap();
    second.write(vec![document("5", "b")], soon()).await.unwrap();
    other.take_over(LAKE, soon()).await.unwrap();
    other.write(vec![document("2", "b")], soon()).await.unwrap();
    tokio::time::advance(Duration::from_secs(6)).await;
    let late = one.write(vec![document("3", "c")], soon()).await.unwrap_err();
    assert!(errors::OTHER_OWNER.is(&late), "{late}");
    one.take_over(LAKE, soon()).await.unwrap();
    one.write(vec![document("3", "c")], soon()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn of_several_documents_all_are_written_or_none() {
    let store = MemoryDocuments::default();
    let documents = cluster(1, Arc::new(store.clone()));
    documents.claim(LAKE, soon()).await.unwrap();
    documents.write(vec![document("2", "old")], soon()).await.unwrap();
    let all = ["1", "2", "3"].map(|name| document(name, "new")).to_vec();
    let taken = documents.write(all, soon()).await.unwrap_err();
    assert!(errors::CONFLICT.is(&taken), "{taken}");
    assert_left(&documents, &store, &["2"]).await;
    assert_eq!(read(&documents, &format!("{LAKE}/t/2")).await.unwrap(), Some("old".into()));
}

#[tokio::test(start_paused = true)]
async fn a_write_whose_answer_was_lost_counts_as_done_and_can_be_discarded() {
    let store = Scripted::default();
    let documents = cluster(1, Arc::new(store.clone()));
    documents.claim(LAKE, soon()).await.unwrap();
    for fault in [Fault::Lost, Fault::Hangs, Fault::Unavailable] {
        store.next_create(fault);
        documents.write(vec![document("1", "a")], soon()).await.unwrap();
        assert_left(&documents, &store.memory, &["1"]).await;
        documents.discard(vec![format!("{LAKE}/t/1")]);
        assert_eq!(read(&documents, &format!("{LAKE}/t/1")).await.unwrap(), None);
        assert_left(&documents, &store.memory, &[]).await;
    }
    assert_eq!(read(&documents, &format!("{LAKE}/t/1")).await.unwrap(), None);
}

#[tokio::test(start_paused = true)]
async fn a_document_on_a_disk_that_has_not_answered_does_not_count_as_durable() {
    let store = Scripted::default();
    let documents = cluster(1, Arc::new(store.clone()));
    documents.claim("file:///lake", soon()).await.unwrap();
    store.next_create(Fault::Hangs);
    let written = documents.write(vec![("file:///lake/1".to_owned(), "a".into())], soon()).await;
    assert!(errors::STORAGE_UNREACHABLE.is(&written.unwrap_err()));
}

#[tokio::test(start_paused = true)]
async fn a_location_can_be_used_again_after_its_document_was_discarded() {
    let store = MemoryDocuments::default();
    let documents = cluster(1, Arc::new(store.clone()));
    documents.claim(LAKE, soon()).await.unwrap();
    for _ in 0..3 {
        documents.write(vec![document("1", "a")], soon()).await.unwrap();
        documents.discard(vec![format!("{LAKE}/t/1")]);
    }
    documents.write(vec![document("1", "a")], soon()).await.unwrap();
    assert_left(&documents, &store, &["1"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_hung_store_ends_the_call_in_time_and_leaves_the_cache_usable() {
    let store = Scripted::default();
    let documents = cluster(1, Arc::new(store.clone()));
    documents.claim(LAKE, soon()).await.unwrap();
    documents.write(vec![document("1", "a")], soon()).await.unwrap();
    store.hang();
    let began = Instant::now();
    let late = documents.write(vec![document("2", "b")], began + Duration::from_secs(900)).await;
    assert!(errors::STORAGE_UNREACHABLE.is(&late.unwrap_err()));
    assert!(began.elapsed() <= Duration::from_secs(31), "{:?}", began.elapsed());
    assert_eq!(read(&documents, &format!("{LAKE}/t/1")).await.unwrap(), Some("a".into()));
    assert!(read(&documents, &format!("{LAKE}/t/3")).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn concurrent_readers_ask_the_store_once() {
    let store = Scripted::default();
    let writer = cluster(1, Arc::new(store.clone()));
    writer.claim(LAKE, soon()).await.unwrap();
    writer.write(vec![document("1", "a")], soon()).await.unwrap();
    let reader = cluster(1, Arc::new(store.clone()));
    let location = format!("{LAKE}/t/1");
    let before = store.reads_of(&at(&location));
    let reads = (0..50).map(|_| read(&reader, &location));
    for content in futures_util::future::join_all(reads).await {
        assert_eq!(content.unwrap(), Some("a".into()));
    }
    assert_eq!(store.reads_of(&at(&location)), before + 1);
    let counts = reader.counts();
    assert_eq!((counts.read, counts.cached), (1, 49));
}

#[tokio::test]
async fn of_concurrent_creations_of_one_location_exactly_one_wins() {
    let folder = tempfile::tempdir().unwrap();
    let place = at(&format!("file://{}/new/folder/1", folder.path().display()));
    let disk = super::Stores::new(std::iter::empty(), None);
    let stores: [Arc<dyn DocumentStore>; 2] =
        [Arc::new(MemoryDocuments::default()), Arc::new(disk)];
    for store in stores {
        let creations = (0..20).map(|number: u32| store.create(&place, number.to_string().into()));
        let created = futures_util::future::join_all(creations).await;
        let winners: Vec<_> = (0..20).filter(|at| created[*at].is_ok()).collect();
        let [winner] = winners[..] else { panic!("{winners:?} have won") };
        let is_clear = |error: &super::StoreError| error.kind == StoreErrorKind::Exists;
        assert!(created.iter().filter_map(|result| result.as_ref().err()).all(is_clear));
        let content = store.get(&place).await.unwrap().unwrap();
        assert_eq!(content, winner.to_string());
    }
}

#[tokio::test(start_paused = true)]
async fn an_optional_document_is_read_anew_each_time_and_only_in_a_known_folder() {
    let store = Scripted::default();
    let documents = cluster(1, Arc::new(store.clone()));
    documents.claim(LAKE, soon()).await.unwrap();
    let (own, foreign) = (format!("{LAKE}/t/list"), "s3://other/t/list");
    store.memory.create(&at(foreign), "abc".into()).await.unwrap();
    assert_eq!(documents.read_optional(&own, 3, soon()).await, None);
    for content in ["abc", "def"] {
        store.memory.delete(&at(&own)).await.unwrap();
        store.memory.create(&at(&own), content.into()).await.unwrap();
        assert_eq!(documents.read_optional(&own, 3, soon()).await, Some(content.into()));
    }
    assert_eq!(documents.read_optional(&own, 2, soon()).await, None);
    for location in [foreign, "file:///nowhere/list", "no location"] {
        assert_eq!(documents.read_optional(location, 3, soon()).await, None);
    }
    assert_eq!(store.reads_of(&at(foreign)) + store.reads_of(&at("s3://other/.quorate.json")), 0);
    assert_eq!((documents.problem(), documents.counts().failed), (None, 0));
}

#[tokio::test(start_paused = true)]
async fn only_an_answer_of_the_store_proves_that_a_document_is_missing() {
    let store = Scripted::default();
    let documents = cluster(1, Arc::new(store.clone()));
    documents.claim(LAKE, soon()).await.unwrap();
    store.memory.create(&at(&format!("{LAKE}/there")), "abc".into()).await.unwrap();
    let [there, gone] = ["there", "gone"].map(|name| format!("missing:{LAKE}/{name}"));
    assert_eq!(documents.read_optional(&gone, 0, soon()).await, Some("".into()));
    assert_eq!(documents.read_optional(&there, 0, soon()).await, None);
    assert_eq!(documents.read_optional("missing:s3://other/gone", 0, soon()).await, None);
    store.hang();
    assert_eq!(documents.read_optional(&gone, 0, soon()).await, None);
}
