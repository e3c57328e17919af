//! Work ahead of requests: tentative writes, copies, and the upkeep of markers.

use tokio::time::sleep;

use super::*;
use crate::documents::marker::Marker;

async fn claimed() -> (Scripted, Documents) {
    let store = Scripted::default();
    let documents = cluster(1, Arc::new(store.clone()));
    documents.claim(LAKE, soon()).await.unwrap();
    (store, documents)
}

#[tokio::test(start_paused = true)]
async fn a_tentative_document_stays_only_if_it_is_kept() {
    let (store, documents) = claimed().await;
    let write = |name| documents.write_tentatively(vec![document(name, "x")], soon());
    assert_eq!(write("kept").keep().await.unwrap(), [document("kept", "").0]);
    store.next_create(Fault::Lost);
    write("abandoned").abandon(soon()).await;
    assert_eq!(documents.counts().discarded, 1);
    drop(write("dropped"));
    // The paused clock moves once all tasks are idle.
    sleep(Duration::from_secs(1)).await;
    assert_eq!(documents.counts().discarded, 2);
    assert_left(&documents, &store.memory, &["kept"]).await;
    store.hang();
    assert!(errors::STORAGE_UNREACHABLE.is(&write("late").keep().await.unwrap_err()));
}

#[tokio::test(start_paused = true)]
async fn a_copy_saves_the_read_unless_it_would_fill_the_cache() {
    let (store, documents) = claimed().await;
    for (name, bytes, reads) in [("small", 10, 0), ("large", 600 << 10, 1)] {
        let (location, content) = (at(&document(name, "").0), Bytes::from(vec![7; bytes]));
        store.memory.create(&location, content.clone()).await.unwrap();
        documents.keep_copy(&location, &content);
        assert!(read(&documents, location.as_str()).await.unwrap() == Some(content));
        assert_eq!(store.reads_of(&location), reads, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn no_write_reads_the_markers_of_a_bucket_in_use_and_a_take_over_is_noticed() {
    let (store, documents) = claimed().await;
    let reads = || store.reads_of(&Marker::location(&at(LAKE), 2));
    documents.expect_writes(&at(&document("a", "").0));
    sleep(Duration::from_secs(62)).await;
    let before = reads();
    documents.write(vec![document("b", "x")], soon()).await.unwrap();
    assert_eq!(reads(), before);

    cluster(2, Arc::new(store.clone())).take_over(LAKE, soon()).await.unwrap();
    sleep(Duration::from_secs(5)).await;
    let refused = documents.write(vec![document("c", "x")], soon()).await.unwrap_err();
    assert!(errors::OTHER_OWNER.is(&refused), "{refused}");

    sleep(Duration::from_secs(15 * 60)).await;
    let before = reads();
    sleep(Duration::from_secs(60)).await;
    assert_eq!(reads(), before, "an idle folder costs no calls");
}
