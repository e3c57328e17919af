#![allow(clippy::unwrap_used)]

use std::time::Duration;

use super::*;
use crate::documents::tests::server::Server;

const FILE: &str = "
# Readers of everything
[read s3://bucket]
s3.access-key-id = reader
[write s3://bucket/lake]
s3.access-key-id = 'writer'
[write s3://bucket/lake/closed]
s3.access-key-id=closed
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
    let only_writers = "[write s3://bucket]\ns3.access-key-id = writer";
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
        std::fs::write(&file, format!("[read s3://bucket]\ns3.access-key-id = {key}")).unwrap();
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
        let found = keys.vend(&scope, &[], Instant::now() + Duration::from_secs(10)).await.unwrap();
        assert_eq!(found, [("s3.access-key-id".to_owned(), wanted.to_owned())].into());
    }
}

#[tokio::test]
async fn a_default_of_the_module_comes_with_the_keys_unless_the_file_has_that_setting() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("engine.keys");
    std::fs::write(&file, "[read s3://bucket]\ns3.b = file").unwrap();
    let scope = KeyScope::new(&["s3://bucket/t".to_owned()], false, "");
    let defaults = ["s3.a", "s3.b"].map(|name| (name.to_owned(), "module".to_owned()));
    let wanted = Delegation::KeysWithDefaults(scope, defaults.into());
    let deadline = Instant::now() + Duration::from_secs(10);
    let found = EngineKeys::new(Some(file)).delegate(&wanted, &[], deadline).await.unwrap();
    assert_eq!(found, r#""s3.a":"module","s3.b":"file""#);
}
