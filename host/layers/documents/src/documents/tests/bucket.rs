//! Stores that throttle, refuse or overwrite.

use axum::http::Method;
use futures_util::FutureExt;
use futures_util::future::ready;
use parking_lot::Mutex;

use super::server::{Asked, Server};
use super::*;
use crate::documents::{Calls, StoreError, Stores};

/// Returns the times of the attempts of a call that always fails.
async fn attempts(seed: u64) -> Vec<Duration> {
    let (began, times) = (Instant::now(), Mutex::new(Vec::new()));
    let call = || {
        times.lock().push(began.elapsed());
        ready(Err::<(), _>(StoreError::new(StoreErrorKind::Throttled, ""))).boxed()
    };
    Calls::seeded(seed).make(soon(), call).await.unwrap_err();
    times.into_inner()
}

#[tokio::test(start_paused = true)]
async fn a_call_is_repeated_until_its_deadline_after_pauses_that_follow_from_the_seed() {
    let times = attempts(1).await;
    assert!((8..20).contains(&times.len()), "{times:?}");
    assert!(times.last().is_some_and(|last| (16..=20).contains(&last.as_secs())), "{times:?}");
    assert_eq!(times, attempts(1).await);
    assert_ne!(times, attempts(2).await);
}

#[tokio::test]
async fn a_store_that_throttles_for_a_while_is_waited_for() {
    let server = Server::start(|asked| match asked.len() {
        ..=2 => (503, "<Code>SlowDown</Code>".to_owned()),
        3 => (500, String::new()),
        4 => (429, String::new()),
        _ => (404, String::new()),
    })
    .await;
    let documents = cluster(1, Arc::new(server.stores()));
    assert_eq!(documents.marker(LAKE, 1, soon()).await, Ok(None));
    assert_eq!(server.asked.lock().len(), 5);
}

#[tokio::test]
async fn throttling_is_named_and_a_wrong_request_is_not_repeated() {
    let server = Server::start(|_| (503, "<Code>SlowDown</Code>".to_owned())).await;
    let error = server.stores().get(&at(LAKE)).await.unwrap_err();
    let failure = crate::documents::folders::failed(&at(LAKE), &error);
    assert!(
        failure.message.contains("throttles") && !failure.message.contains("keys"),
        "{failure}"
    );

    let server = Server::start(|_| (400, "<Code>InvalidRequest</Code>".to_owned())).await;
    cluster(1, Arc::new(server.stores())).marker(LAKE, 1, soon()).await.unwrap_err();
    assert_eq!(server.asked.lock().len(), 1);
}

/// Answers as a store that accepts every write.
fn overwriting(asked: &[Asked]) -> (u16, String) {
    let last = asked.last().unwrap();
    match (&last.method, stored(asked, &last.path)) {
        (&Method::PUT, _) => (200, String::new()),
        (&Method::POST, _) => {
            (200, "<DeleteResult><Deleted><Key>k</Key></Deleted></DeleteResult>".to_owned())
        }
        (_, Some(content)) => (200, content),
        (_, None) => (404, String::new()),
    }
}

/// Returns the content that these requests have left at a path. A `POST` deletes.
fn stored(asked: &[Asked], path: &str) -> Option<String> {
    let key = path.splitn(3, '/').last().unwrap();
    let changes = |one: &&Asked| match one.method {
        Method::PUT => one.path == path,
        Method::POST => one.body.contains(key),
        _ => false,
    };
    let last = asked.iter().rfind(changes)?;
    (last.method == Method::PUT).then(|| last.body.clone())
}

#[tokio::test]
async fn a_store_that_ignores_if_none_match_cannot_be_claimed() {
    let server = Server::start(overwriting).await;
    let documents = cluster(1, Arc::new(server.stores()));
    for _ in 0..2 {
        let refused = documents.claim(LAKE, soon()).await.unwrap_err();
        assert!(refused.message.contains("ignores If-None-Match"), "{refused}");
        assert_eq!(stored(&server.asked.lock(), "/bucket/lake/.quorate.json"), None);
    }
}

#[tokio::test]
async fn a_frontend_that_knows_nothing_about_s3_does_not_guess_that_it_is_aws() {
    let disabled = [("AWS_EC2_METADATA_DISABLED".to_owned(), "true".to_owned())];
    let stores = Stores::new(disabled.into_iter(), None);
    let refused = stores.check_folder(&at(LAKE)).await.unwrap_err();
    assert!(refused.reason.contains("aws.s3.endpoint"), "{refused}");
}

#[tokio::test(start_paused = true)]
async fn an_empty_folder_is_nothing_in_a_bucket() {
    let store = MemoryDocuments::default();
    let documents = cluster(1, Arc::new(store.clone()));
    documents.claim(LAKE, soon()).await.unwrap();
    assert!(documents.write(vec![document("data/", "")], soon()).await.unwrap().is_empty());
    assert_left(&documents, &store, &[]).await;
}

/// Answers as a store in which each bucket has one object without bytes, or may not be listed.
fn with_one_object(asked: &[Asked]) -> (u16, String) {
    let listing = |key: &str| {
        format!(
            "<ListBucketResult><Contents><Key>{key}</Key><Size>0</Size>\
             <LastModified>2026-01-01T00:00:00Z</LastModified></Contents></ListBucketResult>"
        )
    };
    match asked.last().unwrap().path.trim_matches('/') {
        "marker" => (200, listing("t/data/")),
        "file" => (200, listing("t/data")),
        "odd" => (200, listing("t//data")),
        "closed" => (403, String::new()),
        path if path == "file/t/data" || path.ends_with(".quorate.json") => (200, "{}".to_owned()),
        _ => (404, String::new()),
    }
}

#[tokio::test]
async fn a_folder_in_a_bucket_is_empty_only_if_its_listing_has_nothing_but_directory_markers() {
    let server = Server::start(with_one_object).await;
    let documents = cluster(1, Arc::new(server.stores()));
    for bucket in ["marker", "file", "odd", "closed"] {
        let is_empty = documents.is_empty_folder(&format!("s3://{bucket}/t"), soon()).await;
        assert_eq!(is_empty, bucket == "marker", "{bucket}");
    }
}
