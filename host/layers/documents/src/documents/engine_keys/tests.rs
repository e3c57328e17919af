#![allow(clippy::unwrap_used)]

use std::time::Duration;

use serde_json::Value;

use super::*;
use crate::documents::tests::sections::{lines, seen, stores};
use crate::documents::tests::server::Server;

mod policies;

const FILE: &str = "
# Readers of everything
[read s3://bucket]
s3.access-key-id = reader
vending.static = true
[write s3://bucket/lake]
s3.access-key-id = 'writer'
vending.static = true
[write s3://bucket/lake/closed]
s3.access-key-id=closed
vending.static = true
";

/// Returns the keys for a folder from a file with this text.
async fn keys(text: &str, folder: &str, writes: bool) -> Result<String, Failure> {
    let folder_of_file = tempfile::tempdir().unwrap();
    let file = folder_of_file.path().join("engine.keys");
    std::fs::write(&file, text).unwrap();
    let deadline = Instant::now() + Duration::from_secs(10);
    let keys = EngineKeys::new(Some(file));
    let found = keys.members(&[folder.to_owned()], writes, "v1/renewal", deadline).await;
    found.map(|found| String::from_utf8(found.to_vec()).unwrap())
}

#[tokio::test]
async fn a_frontend_without_keys_for_a_folder_says_what_to_add() {
    let deadline = Instant::now() + Duration::from_secs(10);
    let folder = ["s3://bucket/lake/t".to_owned()];
    let none = EngineKeys::new(None).members(&folder, false, "", deadline).await.unwrap_err();
    assert!(errors::STORAGE_UNREACHABLE.is(&none) && none.message.contains("engine_keys_file"));
    assert!(keys(FILE, "s3://bucket2/lake/t", true).await.is_err());
    let only_writers = "[write s3://bucket]\ns3.access-key-id = writer\nvending.static=true";
    let refused = keys(only_writers, "s3://bucket/t", false).await.unwrap_err();
    assert!(refused.message.contains("that read s3://bucket/t"), "{refused}");
}

#[tokio::test]
async fn a_change_of_the_file_takes_effect_with_the_next_answer() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("engine.keys");
    let keys = EngineKeys::new(Some(file.clone()));
    let deadline = Instant::now() + Duration::from_secs(10);
    let table = ["s3://bucket/t".to_owned()];
    for key in ["first", "second"] {
        assert!(keys.members(&table, false, "", deadline).await.is_err(), "there is no file");
        let text = format!("[read s3://bucket]\ns3.access-key-id = {key}\nvending.static=true");
        std::fs::write(&file, text).unwrap();
        for _ in 0..2 {
            let found = keys.members(&table, false, "", deadline).await.unwrap();
            assert_eq!(found, format!(r#""s3.access-key-id":"{key}""#));
        }
        std::fs::remove_file(&file).unwrap();
    }
}

#[tokio::test]
async fn a_wrong_line_is_named_without_its_text() {
    for (text, wanted) in [
        ("a = secret", "line 1 comes before"),
        ("[read s3://b]\nsecret", "line 2 is not"),
        ("[read s3://b]\nsecret =", "line 2 is not"),
        ("[write s3://b]\nassume_role = secret", "line 2 is neither assume-role"),
        ("[secret s3://b]", "line 1 is not"),
        ("[read secret]", "line 1 is not"),
        ("[read s3://b]", "s3://b is empty"),
    ] {
        let refused = keys(text, "s3://b/t", false).await.unwrap_err().message;
        assert!(refused.contains(wanted) && !refused.contains("secret"), "{refused}");
    }
}

#[tokio::test]
async fn readers_never_get_keys_that_write() {
    for (folder, writes, wanted) in [
        ("s3://bucket/lake/t", false, "reader"),
        ("s3://bucket/lake/t", true, "writer"),
        ("s3://bucket/lake/closed/t", true, "closed"),
        ("s3://bucket/lake/closed/t", false, "reader"),
        ("s3a://bucket/other/t", true, "reader"),
    ] {
        let found = keys(FILE, folder, writes).await.unwrap();
        assert_eq!(found, format!(r#""s3.access-key-id":"{wanted}""#), "{folder}");
    }
}

#[tokio::test]
async fn a_frontend_assumes_a_role_with_its_own_identity_and_shortens_a_refused_policy() {
    let server = Server::start(|asked| match asked.len() {
        1 => (400, "<Code>Throttling</Code>".to_owned()),
        2 => (400, "<Code>PackedPolicyTooLarge</Code>".to_owned()),
        _ => {
            let keys = "<AccessKeyId>new</AccessKeyId><SecretAccessKey>other</SecretAccessKey>\
                        <SessionToken>t</SessionToken><Expiration>2030-01-01T00:00:00Z</Expiration>";
            (200, keys.to_owned())
        }
    })
    .await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let section = format!(
        "[write s3://b]\nassume-role = r\nsts.external-id = tenant7\nkms.key-arn = arn:key7\n\
         s3.endpoint = {}",
        server.url
    );
    std::fs::write(&file, section).unwrap();
    let keys = EngineKeys::with_stores(Some(file.path().to_owned()), server.stores());
    let deadline = Instant::now() + Duration::from_secs(10);
    let found = keys.members(&["s3://b/t".to_owned()], true, "", deadline).await.unwrap();
    let found = String::from_utf8(found.to_vec()).unwrap();
    assert!(found.contains(r#""s3.access-key-id":"new""#), "{found}");
    assert!(!found.contains("tenant7") && !found.contains("key7"), "{found}");
    let again = keys.members(&["s3://b/t".to_owned()], true, "", deadline).await.unwrap();
    assert_eq!(again, found, "the next load gets the same keys, without a request");
    let asked = server.asked.lock();
    let [_, long, short] = &asked[..] else { panic!("{} requests", asked.len()) };
    assert!(short.body.len() < long.body.len());
    assert!(short.body.contains("ExternalId=tenant7") && short.body.contains("key7"));
    assert!(short.headers["authorization"].to_str().unwrap().contains("Credential=frontend/"));
}

#[tokio::test]
async fn no_engine_gets_the_keys_that_sign() {
    let file = "[sign s3://b]\ns3.access-key-id = id\ns3.secret-access-key = secret";
    let refused = keys(file, "s3://b/t", true).await.unwrap_err();
    assert!(refused.message.contains("no keys for engines"), "{refused}");
}

#[tokio::test]
async fn a_confined_writer_gets_no_lasting_keys_that_write() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, FILE).unwrap();
    let keys = EngineKeys::new(Some(file.path().to_owned()));
    let mut scope = KeyScope::new(&["s3://bucket/lake/dev".to_owned()], true, "");
    scope.folders.push("s3://bucket/lake/t".to_owned());
    for (is_confined, wanted) in [(true, "reader"), (false, "writer")] {
        scope.is_confined = is_confined;
        let found =
            keys.vend(&scope, "", &[], Instant::now() + Duration::from_secs(10)).await.unwrap();
        assert_eq!(found, [("s3.access-key-id".to_owned(), wanted.to_owned())].into());
    }
}

#[tokio::test]
async fn a_default_of_the_module_comes_with_the_keys_unless_the_file_has_that_setting() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("engine.keys");
    std::fs::write(&file, "[read s3://bucket]\ns3.b = file\nvending.static=true").unwrap();
    let scope = KeyScope::new(&["s3://bucket/t".to_owned()], false, "");
    let defaults = ["s3.a", "s3.b"].map(|name| (name.to_owned(), "module".to_owned()));
    let wanted = Delegation::KeysWithDefaults(scope, defaults.into());
    let deadline = Instant::now() + Duration::from_secs(10);
    let found = EngineKeys::new(Some(file)).delegate(&wanted, &[], deadline).await.unwrap();
    assert_eq!(found, r#""s3.a":"module","s3.b":"file""#);
}

/// Returns the answer of a frontend whose two files have these texts.
async fn delegated(own: &str, of_engines: &str, wanted: Delegation) -> Result<Value, Failure> {
    let own_file = tempfile::NamedTempFile::new().unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, of_engines).unwrap();
    let keys = EngineKeys::with_stores(Some(file.path().to_owned()), stores(&own_file, own));
    let members = keys.delegate(&wanted, &[], Instant::now() + Duration::from_secs(10)).await?;
    Ok(serde_json::from_str(&format!("{{{}}}", String::from_utf8_lossy(&members))).unwrap())
}

fn reading(folder: &str) -> Delegation {
    Delegation::Keys(KeyScope::new(&[folder.to_owned()], false, ""))
}

async fn issuing() -> Server {
    Server::start(|_| {
        let keys = "<AccessKeyId>new</AccessKeyId><SecretAccessKey>other</SecretAccessKey>\
                    <SessionToken>t</SessionToken><Expiration>2030-01-01T00:00:00Z</Expiration>";
        (200, keys.to_owned())
    })
    .await
}

#[tokio::test]
async fn a_store_with_a_section_issues_the_keys_and_engines_learn_its_address() {
    let server = issuing().await;
    let own = format!("[store s3://b/lake]\nregion=north\n{}", lines(&server.url, "own"));
    let table = || reading("s3a://b/lake/t");
    let found = delegated(&own, "[write s3://b/lake]\nassume-role=r", table()).await.unwrap();
    assert_eq!(found["s3.endpoint"], *server.url);
    assert_eq!(found["client.region"], "north");
    assert_eq!(found["s3.path-style-access"], "true");
    assert!(!found.to_string().contains("hidden"));
    let refused = delegated(&own, "[write s3://b]\nassume-role=r", table()).await.unwrap_err();
    assert!(refused.message.contains("several stores"), "{refused}");
    assert_eq!(seen(&server), ["own /"]);
}

#[tokio::test]
async fn the_endpoint_for_engines_is_their_own_or_that_of_a_section_and_never_the_default() {
    let own = "[store s3://aws]\nregion=r\n[store s3://public]\nregion=r";
    let of_engines = "[read s3://aws]\ns3.a=b\nvending.static=true\n\
                      [read s3://aws2]\ns3.a=b\nvending.static=true\n\
                      [read s3://public]\ns3.endpoint=https://localhost\nvending.static=true";
    for (folder, wanted) in [
        ("s3://aws/t", Some("https://s3.r.amazonaws.com")),
        ("s3://aws2/t", None),
        ("s3://public/t", Some("https://localhost")),
    ] {
        let found = delegated(own, of_engines, reading(folder)).await.unwrap();
        assert_eq!(found["s3.endpoint"].as_str(), wanted);
    }
}

#[tokio::test]
async fn a_request_is_signed_only_for_the_store_of_its_folder() {
    let own = format!("[store s3://b]\nregion=north\n{}", lines("http://127.0.0.1:2", "own"));
    let of_engines = "[sign s3://b]\ns3.access-key-id = id\ns3.secret-access-key = secret";
    let signed = |origin: &str| {
        let mut request = S3Request::default();
        request.folders.push("s3://b/t".to_owned());
        request.origin = origin.to_owned();
        delegated(&own, of_engines, Delegation::Signature(request))
    };
    assert!(signed("http://127.0.0.1:2").await.unwrap().to_string().contains("/north/s3/"));
    assert!(signed("http://127.0.0.1:1").await.is_err());
}

#[tokio::test]
async fn lasting_keys_and_signatures_need_no_usable_file_unless_it_has_sections() {
    let of_engines = "[read s3://b]\ns3.a=b\nvending.static=true\n\
                      [sign s3://b]\ns3.endpoint=http://127.0.0.1:2\n\
                      s3.access-key-id=id\ns3.secret-access-key=secret";
    for (own, works) in [("broken", true), ("[a]\n[b]", true), ("[store s3://b]\nbroken", false)] {
        let mut request = S3Request::default();
        request.folders.push("s3://b/t".to_owned());
        request.origin = "http://127.0.0.1:2".to_owned();
        for wanted in [reading("s3://b/t"), Delegation::Signature(request)] {
            assert_eq!(delegated(own, of_engines, wanted).await.is_ok(), works, "{own}");
        }
    }
}

#[tokio::test]
async fn without_the_frontends_file_keys_keep_their_address_and_no_new_ones_are_issued() {
    let server = issuing().await;
    let default = lines(&server.url, "own");
    for own in [format!("[store s3://b]\n{default}"), default] {
        let own_file = tempfile::NamedTempFile::new().unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        let text = "[read s3://b]\ns3.a=b\nvending.static=true\n[write s3://b]\nassume-role=r";
        std::fs::write(&file, text).unwrap();
        let keys = EngineKeys::with_stores(Some(file.path().to_owned()), stores(&own_file, own));
        let deadline = Instant::now() + Duration::from_secs(10);
        let table = ["s3://b/t".to_owned()];
        let lasting = keys.members(&table, false, "", deadline).await.unwrap();
        let temporary = keys.members(&table, true, "", deadline).await.unwrap();
        drop(own_file);
        keys.stores.expire().await;
        assert_eq!(keys.members(&table, false, "", deadline).await.unwrap(), lasting);
        assert_eq!(keys.members(&table, true, "", deadline).await.unwrap(), temporary);
        let refused = keys.members(&["s3://b/u".to_owned()], true, "", deadline).await.unwrap_err();
        assert!(refused.message.contains("storage_keys_file"), "{refused}");
    }
}

#[tokio::test]
async fn the_keys_of_a_directory_bucket_come_with_the_endpoint_of_its_zone() {
    let bucket = "s3://a--b--usw2-az1--x-s3";
    let own = format!("[store {bucket}]\nregion=us-west-2\nAWS_S3_EXPRESS=true");
    let of_engines = format!("[read {bucket}]\ns3.a=b\nvending.static=true");
    let found = delegated(&own, &of_engines, reading(&format!("{bucket}/t"))).await.unwrap();
    assert_eq!(found["s3.endpoint"], "https://s3express-usw2-az1.us-west-2.amazonaws.com");
}

#[test]
fn keys_that_leave_without_the_endpoint_of_a_compatible_store_get_a_warning() {
    let own_file = tempfile::NamedTempFile::new().unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    let of_engines = "[read s3://open]\ns3.a=b\nvending.static=true\n\
                      [read s3://own]\ns3.a=b\nvending.static=true\n\
                      [read gs://g]\ngcs.a=b\nvending.static=true\n\
                      [read s3://named]\ns3.endpoint=http://127.0.0.1:2\nvending.static=true";
    std::fs::write(&file, of_engines).unwrap();
    let stores = stores(&own_file, "[store s3://own]\nregion=r");
    let warnings = EngineKeys::with_stores(Some(file.path().to_owned()), stores).doubts();
    assert!(matches!(&warnings[..], [only] if only.contains("[read s3://open]")), "{warnings:?}");
}

#[tokio::test]
async fn a_slip_in_one_section_stops_only_the_keys_for_the_places_that_it_may_cover() {
    for slip in [
        "[write s3://bucket/lake/new]\nassume_role = r",
        "[wirte s3://bucket/lake/new]\ns3.a = b",
        "[read s3://other]\ns3.a = b\nwrite s3://bucket/lake/new]\ns3.a = b",
    ] {
        let text = format!("{FILE}{slip}");
        assert_eq!(
            keys(&text, "s3://bucket/lake/t", true).await.unwrap(),
            r#""s3.access-key-id":"writer""#
        );
        let refused = keys(&text, "s3://bucket/lake/new/t", true).await.unwrap_err();
        assert!(["line 12", "line 13", "line 14"].iter().any(|it| refused.message.contains(it)));
    }
}

#[tokio::test]
async fn keys_are_renewed_after_half_of_the_time_that_the_store_has_granted() {
    let server = Server::start(|asked| {
        let expiry = humantime::format_rfc3339(SystemTime::now() + Duration::from_secs(900));
        let keys = format!(
            "<AccessKeyId>key{}</AccessKeyId><SecretAccessKey>other</SecretAccessKey>\
             <SessionToken>t</SessionToken><Expiration>{expiry}</Expiration>",
            asked.len()
        );
        (200, keys)
    })
    .await;
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "[write s3://b]\nassume-role = r").unwrap();
    let keys = EngineKeys::with_stores(Some(file.path().to_owned()), server.stores());
    let scope = KeyScope::new(&["s3://b/t".to_owned()], true, "");
    for (seconds, wanted) in [(0, "key1"), (300, "key1"), (151, "key2")] {
        tokio::time::pause();
        tokio::time::advance(Duration::from_secs(seconds)).await;
        tokio::time::resume();
        let found =
            keys.vend(&scope, "", &[], Instant::now() + Duration::from_secs(10)).await.unwrap();
        assert_eq!(found["s3.access-key-id"], wanted);
    }
}
