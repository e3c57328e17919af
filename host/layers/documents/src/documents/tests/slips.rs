//! Mistakes in the file of keys, and in the URL of a bucket.

use tempfile::NamedTempFile;

use super::sections::{lines, seen, stores};
use super::server::Server;
use super::*;

#[tokio::test]
async fn a_slip_in_a_new_section_stops_only_the_places_that_it_may_cover() {
    let server = Server::start(|_| (404, String::new())).await;
    let usable = format!(
        "[default]\n{}AWS_SESSION_TOKEN=\n[store s3://further/old]\n{}",
        lines(&server.url, "first"),
        lines(&server.url, "second")
    );
    for slip in [
        "[store s3://further]\nAWS_ENDPOINT_URL=http://127.0.0.1:1",
        "[store s3://Further]\nAWS_REGON=r",
        "[store s3://further:9000]\nregion=r",
        "[store further]\nregion=r",
        "store s3://further]\nregion=r",
        "# new\r[store s3://further]\rregion=r",
        "[store s3://fur\u{200b}ther]\nregion=r",
    ] {
        let file = NamedTempFile::new().unwrap();
        let stores = stores(&file, &usable);
        let documents = cluster(1, Arc::new(stores.clone()));
        stores.get(&at("s3://lake/x")).await.unwrap();
        seen(&server);

        std::fs::write(&file, format!("{usable}{slip}")).unwrap();
        stores.expire().await;
        for url in ["s3://lake/x", "s3://further/old/x"] {
            assert_eq!(stores.get(&at(url)).await, Ok(None), "{slip}");
        }
        let refused = stores.get(&at("s3://further/new/x")).await.unwrap_err();
        assert!(refused.reason.contains("storage_keys_file"), "{refused}");
        assert_eq!(seen(&server), ["first /lake/x", "second /further/old/x"]);
        assert!(documents.outage().unwrap().contains(&refused.reason));

        std::fs::write(&file, &usable).unwrap();
        stores.expire().await;
        stores.get(&at("s3://further/new/x")).await.unwrap();
        assert_eq!(documents.outage(), None);
    }
}

#[test]
fn a_title_that_is_nearly_that_of_a_section_gets_a_warning() {
    let warnings = |title: &str, settings: &str| {
        let file = NamedTempFile::new().unwrap();
        stores(&file, format!("[default]\n[{title}]\n{settings}")).check_keys().unwrap().concat()
    };
    let (store, login) = (lines("http://127.0.0.1:2", "own"), "region=r\naws_access_key_id=a");
    for (title, settings) in [
        ("store-research", &*store),
        ("store_research", login),
        ("store.research", "GOOGLE_SKIP_SIGNATURE=true"),
        ("research", &store),
        ("research", "AZURE_STORAGE_CONNECTION_STRING=AccountName=a"),
    ] {
        let said = warnings(title, settings);
        assert!(said.contains("line 2") && said.contains("[store s3://"), "{title}: {said}");
    }
    assert!(warnings("store s3://Research/lake", &store).contains("capital"));
    assert_eq!(warnings("store s3://research/Lake", &store), "");
    assert_eq!(warnings("storefront", login), "");
}

#[tokio::test]
async fn a_bucket_that_the_default_store_lacks_is_said_to_have_no_section() {
    let server = Server::start(|_| (404, "<Code>NoSuchBucket</Code>".to_owned())).await;
    let (file, keys) = (NamedTempFile::new().unwrap(), lines(&server.url, "own"));
    let stores = stores(&file, format!("{keys}[store s3://named]\n{keys}"));
    for (url, lacks_section) in [("s3://other/x", true), ("s3://named/x", false)] {
        let refused = stores.get(&at(url)).await.unwrap_err();
        assert_eq!(refused.reason.contains("no section"), lacks_section, "{refused}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_port_or_a_login_is_refused_in_a_new_location_and_works_in_a_claimed_one() {
    let store = MemoryDocuments::default();
    let documents = cluster(1, Arc::new(store.clone()));
    for url in [
        "s3://b:9000/lake",
        "s3a://id:hunter2@b/lake",
        "s3://id:hun/ter2@b/lake",
        "s3://%62/lake",
        "gs://id@b/lake",
        "abfss://c:hunter2@a.dfs.core.windows.net/lake",
        "abfss://c@a.dfs.core.windows.net:443/lake",
    ] {
        let refused = documents.claim(url, soon()).await.unwrap_err();
        assert!(errors::INVALID_ARGUMENT.is(&refused), "{refused}");
        assert!(!refused.message.contains("hun"), "{refused}");
    }
    assert_eq!(store.all().len(), 0);

    documents.claim(LAKE, soon()).await.unwrap();
    let (_, marker) = store.all().pop_first().unwrap();
    store.create(&at("s3://b:9000/lake/.quorate.json"), marker).await.unwrap();
    documents.claim("s3://b:9000/lake", soon()).await.unwrap();
}
