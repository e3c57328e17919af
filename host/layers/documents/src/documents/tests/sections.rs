//! Several stores, each with a section in the file of keys.

use tempfile::NamedTempFile;

use super::server::Server;
use super::*;
use crate::documents::Stores;
use crate::documents::choice::Choice;
use crate::documents::keys::sections::{SECTIONS_MAX, parse};

/// Returns the lines for a store on loopback.
pub fn lines(endpoint: &str, key: &str) -> String {
    format!(
        "AWS_ENDPOINT_URL={endpoint}\nAWS_ALLOW_HTTP=true\nAWS_ACCESS_KEY_ID={key}\n\
         AWS_SECRET_ACCESS_KEY=hidden-{key}\n"
    )
}

/// Writes the file, and returns a client whose default store is a closed port.
pub fn stores(file: &NamedTempFile, content: impl AsRef<[u8]>) -> Stores {
    std::fs::write(file, content).unwrap();
    let default = lines("http://127.0.0.1:1", "default")
        + "AWS_SESSION_TOKEN=default\nAWS_EC2_METADATA_DISABLED=true";
    let default = parse(&default, None).unwrap().0.default;
    Stores::new(default.0.into_iter(), Some(file.path().to_owned()))
}

/// Returns key and path of each request so far, and forgets them.
pub fn seen(server: &Server) -> Vec<String> {
    let asked = std::mem::take(&mut *server.asked.lock());
    let shown = asked.iter().map(|asked| {
        assert!(!asked.headers.contains_key("x-amz-security-token"), "that is the default token");
        let key = asked.headers["authorization"].to_str().unwrap().split(['=', '/']).nth(1);
        format!("{} {}", key.unwrap(), asked.path)
    });
    shown.collect()
}

async fn empty() -> Server {
    Server::start(|_| (404, String::new())).await
}

fn choice(text: &str) -> Choice {
    Choice::new(&parse(text, None).unwrap().0)
}

fn value(text: &str, url: &str, name: &str) -> String {
    choice(text).of(&at(url)).variables.get(&[name]).unwrap_or_default().to_owned()
}

#[test]
fn the_longest_section_around_a_place_counts_and_no_namesake() {
    let text = "[store s3a://lake/hr/]\nregion=r\n[STORE 's3://lake']\nregion=r\n\
                [store gs://lake]\nGOOGLE_SKIP_SIGNATURE=true";
    for (url, wanted) in [
        ("s3://lake", Some("s3://lake")),
        ("s3n://lake/hr/t", Some("s3://lake/hr")),
        ("s3a://lake/hr2/t", Some("s3://lake")),
        ("gs://lake/hr", Some("gs://lake")),
        ("s3://lake2/hr", None),
        ("s3://lake.example/hr", None),
        ("az://lake", None),
    ] {
        assert_eq!(choice(text).of(&at(url)).folder, wanted.map(at), "{url}");
    }
}

#[test]
fn profiles_keep_their_meaning_with_and_without_sections() {
    let section = "[store s3://b]\nregion=b\n";
    for text in [
        format!("[default]\nregion=a\n{section}[other]\nregion=c"),
        format!("{section}[only]\nregion=a"),
        "[store]\nregion=a".to_owned(),
        "[s3://b]\nregion=a".to_owned(),
    ] {
        assert_eq!(value(&text, "s3://a", "AWS_REGION"), "a", "{text}");
    }
    assert!(parse("[s3://b]\nregion=a", None).unwrap().1.concat().contains("write [store s3://"));
}

#[test]
fn the_default_keys_pass_only_between_regions_of_aws() {
    let key = "AWS_ACCESS_KEY_ID";
    let text = "AWS_ACCESS_KEY_ID=a\nAWS_CA_BUNDLE=/ca\nAWS_EC2_METADATA_DISABLED=true\n\
                [store s3://aws]\nregion=r\nAWS_EC2_METADATA_DISABLED=false\n\
                [store s3://open]\nendpoint_url=https://localhost\nAWS_SKIP_SIGNATURE=true";
    assert_eq!(value(text, "s3://aws", key), "a");
    assert_eq!(value(text, "s3://aws", "AWS_EC2_METADATA_DISABLED"), "true");
    assert_eq!(value(text, "s3://open", key), "");
    assert_eq!(value(text, "s3://open", "AWS_CA_BUNDLE"), "/ca");
    let on_minio = format!("AWS_ENDPOINT_URL_S3=https://localhost\n{text}");
    assert_eq!(value(&on_minio, "s3://aws", key), "");
    assert_eq!(value(&on_minio, "s3://aws", "AWS_ENDPOINT_URL_S3"), "");
}

#[test]
fn the_bucket_is_in_the_host_name_for_the_library_and_not_for_engines() {
    for endpoint in ["http://localhost:1/", "http://b.localhost:1"] {
        let text = format!("[store s3://b]\n{}s3.path-style-access=false", lines(endpoint, "a"));
        assert_eq!(value(&text, "s3://b", "AWS_ENDPOINT_URL_S3"), "http://b.localhost:1");
        assert_eq!(choice(&text).of(&at("s3://b")).endpoint().unwrap(), "http://localhost:1");
    }
}

#[test]
fn a_wrong_section_is_named_without_its_secrets() {
    let many = Vec::from_iter((0..SECTIONS_MAX).map(|it| format!("[store s3://b{it}]"))).join("\n");
    for (rest, wanted) in [
        ("", "is empty"),
        ("[store s3a://b/]", "line 2 begins a second section"),
        ("[store s3://id:hidden@c]", "line 2 needs the URL"),
        ("[store s3://c/*]", "line 2 needs the URL"),
        ("[store file:///c]", "line 2 needs the URL"),
        ("region=r\n[s3://hidden]", "line 3 begins a profile"),
        ("region=r\n[store hidden]", "line 3 begins a profile"),
        ("region=r\nhidden", "line 3 is not NAME=value"),
        ("region=r\nAWS_REGION=hidden", "line 3 sets AWS_REGION again"),
        ("region=r\n[store s3://b/c]\nregion=s", "lies inside [store s3://b]"),
        ("host=hidden", "line 2 is no setting"),
        ("AZURE_STORAGE_KEY=hidden", "line 2 is no setting"),
        ("AWS_PROFILE=hidden", "line 2 chooses a profile"),
        ("s3.path-style-access=hidden", "true or false"),
        ("s3.secret-access-key=hidden", "without AWS_ACCESS_KEY_ID"),
        ("s3.access-key-id=a\ns3.secret-access-key=hidden", "where the store is"),
        ("s3.endpoint=https://localhost", "no keys"),
        ("s3.endpoint=http://localhost", "AWS_ALLOW_HTTP"),
        ("s3.endpoint=https://a:hidden@localhost", "has a login"),
        ("s3.endpoint=https://127.0.0.1\ns3.path-style-access=no", "IP address"),
        (&many, "exceeds"),
    ] {
        let said = parse(&format!("[store s3://b]\n{rest}"), None).err().unwrap();
        assert!(said.contains(wanted) && !said.contains("hidden"), "{said}");
    }
}

#[tokio::test]
async fn two_buckets_of_one_name_get_their_own_keys_also_after_a_rotation_on_windows() {
    let first = empty().await;
    let second = empty().await;
    let text = |key: &str| {
        let one = lines(&first.url, "one");
        format!("[store s3://b/one]\n{one}[store s3://b/two]\n{}", lines(&second.url, key))
    };
    let file = NamedTempFile::new().unwrap();
    let stores = stores(&file, text("old"));
    for key in ["old", "new"] {
        for url in ["s3://b/one/x", "s3a://b/two/x"] {
            assert_eq!(stores.get(&at(url)).await.unwrap(), None);
        }
        assert_eq!(seen(&first), ["one /b/one/x"]);
        assert_eq!(seen(&second), [format!("{key} /b/two/x")]);
        let saved = format!("\u{feff}{}", text("new").replace('\n', "\r\n"));
        let saved: Vec<_> = saved.encode_utf16().flat_map(u16::to_le_bytes).collect();
        std::fs::write(&file, saved).unwrap();
        stores.expire().await;
    }
}

#[tokio::test]
async fn the_search_for_a_claim_stays_in_the_store_of_the_place() {
    let server = empty().await;
    let file = NamedTempFile::new().unwrap();
    let section = format!("[store {LAKE}]\n{}", lines(&server.url, "own"));
    let stores = stores(&file, &section);
    assert_eq!(stores.claimed_around(&at(LAKE)).await.unwrap(), None);
    let documents = cluster(1, Arc::new(stores));
    assert!(documents.inner.folders.find(&at(LAKE), soon()).await.unwrap().is_none());
    assert_eq!(seen(&server), ["own /bucket/lake/.quorate.json"; 2]);
    let one_store = choice(&(lines(&server.url, "default") + &section));
    assert_eq!(one_store.top(&at(LAKE)), None);
}

#[test]
fn a_section_that_release_0_4_would_take_for_all_buckets_gets_a_warning() {
    let warns = |start: &str, profile: Option<&str>| {
        let text = format!("{start}\n[store s3://b]\nregion=b");
        parse(&text, profile).unwrap().1.concat().contains("[default]")
    };
    assert!(warns("", None) && warns("region=a", Some("")));
    for start in ["[default]", "[store s3://a]\nregion=a", "AWS_PROFILE=a"] {
        assert!(!warns(start, None), "{start}");
    }
    assert!(!warns("", Some("a")));
}
