#![allow(clippy::unwrap_used)]

use aws_lc_rs::encoding::{AsDer, Pkcs8V1Der};
use aws_lc_rs::rsa::KeySize;
use aws_lc_rs::signature::{KeyPair, RSA_PKCS1_2048_8192_SHA256, RsaKeyPair, UnparsedPublicKey};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use percent_encoding::percent_decode_str;
use quorate_wire::KeyScope;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::sas::{Grant, Key};
use super::*;
use crate::documents::Stores;
use crate::documents::engine_keys::{EngineKeys, file};
use crate::documents::tests::server::{Asked, Server};

const DELEGATION: &str = "<SignedOid>oid</SignedOid><SignedTid>tid</SignedTid>\
    <SignedStart>2030-01-01T00:00:00Z</SignedStart><SignedService>b</SignedService>\
    <SignedExpiry>2030-01-01T02:00:00Z</SignedExpiry><SignedVersion>2022-11-02</SignedVersion>\
    <Value>c2VjcmV0</Value>";

/// A frontend with fixed keys, for which one server is both clouds.
struct Frontend {
    server: Server,
    keys: EngineKeys,
    _file: NamedTempFile,
}

impl Frontend {
    async fn start(answer: fn(&[Asked]) -> (u16, String), account: Option<Value>) -> Self {
        let (server, file) = (Server::start(answer).await, NamedTempFile::new().unwrap());
        let url = &server.url;
        let sections = format!(
            "[write az://files]\ntemporary = table\n[write az://open]\ntemporary = container\n\
             [write gs://b]\ntemporary = table\nsts.endpoint = {url}/sts\ngcs.project-id = p"
        );
        std::fs::write(&file, sections).unwrap();
        let google = account.map_or(("GOOGLE_BEARER_TOKEN", "own-token".to_owned()), |mut key| {
            key["token_uri"] = format!("{url}/login").into();
            ("GOOGLE_SERVICE_ACCOUNT_KEY", key.to_string())
        });
        let variables = [
            ("AWS_EC2_METADATA_DISABLED", "true"),
            ("AZURE_STORAGE_ACCOUNT_NAME", "account"),
            ("AZURE_STORAGE_ENDPOINT", url),
            ("AZURE_STORAGE_TOKEN", "own-token"),
            ("GOOGLE_BASE_URL", url),
            (google.0, &google.1),
        ];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let stores = Stores::new(variables.into_iter(), None);
        let keys = EngineKeys::with_stores(Some(file.path().to_owned()), stores);
        Self { server, keys, _file: file }
    }

    async fn vend(&self, scope: &KeyScope) -> Result<Settings, Failure> {
        let deadline = Instant::now() + Duration::from_secs(10);
        self.keys.vend(scope, "", &[], deadline).await
    }

    /// Returns permissions and kind of the signature for a scope.
    async fn signed(&self, scope: &KeyScope) -> String {
        let found = parameters(&self.vend(scope).await.unwrap()["adls.sas-token.account"]);
        format!("{} {}", found["sp"], found["sr"])
    }

    fn form(&self, request: usize) -> Settings {
        parameters(&self.server.asked.lock()[request].body)
    }
}

fn willing(asked: &[Asked]) -> (u16, String) {
    match asked.last().unwrap().path.as_str() {
        "/" => (200, DELEGATION.to_owned()),
        "/login" => (200, r#"{"access_token":"wide"}"#.to_owned()),
        "/sts" => (200, r#"{"access_token":"narrow","expires_in":3000}"#.to_owned()),
        _ => (404, String::new()),
    }
}

fn table(folder: &str, writes: bool) -> KeyScope {
    KeyScope::new(&[folder.to_owned()], writes, "v1/renewal")
}

fn branch(written: &str, read: &str) -> KeyScope {
    let mut scope = table(written, true);
    scope.folders.push(read.to_owned());
    scope.is_confined = true;
    scope
}

fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8().unwrap().into_owned()
}

fn parameters(query: &str) -> Settings {
    let pairs = query.split('&').map(|pair| pair.split_once('=').unwrap());
    pairs.map(|(name, value)| (name.to_owned(), decoded(value))).collect()
}

/// The values come from `generate_directory_sas` and `generate_file_system_sas` in Python's
/// `azure-storage-file-datalake` 12.11.0, which signs the same version.
#[test]
fn signatures_are_those_of_microsofts_library() {
    let common = "st=2029-12-31T23:45:00Z&se=2030-01-01T01:00:00Z&spr=https&sv=2022-11-02";
    let named = "&skoid=oid&sktid=tid&skt=2030-01-01T00:00:00Z&ske=2030-01-01T02:00:00Z&sks=b\
                 &skv=2022-11-02";
    let delegated = (Key::delegated(DELEGATION).unwrap(), named);
    let own = (Key::of_account("c2VjcmV0").unwrap(), "");
    let (folder, all) = (("/lake/städte 1", "sp=racwdl&sr=d&sdd=2"), ("", "sp=rl&sr=c"));
    for ((key, named), (path, rights), signature) in [
        (&delegated, folder, "mtwcnIViZWsme5IicBkoPntMC6lCfIsSSr2mEZ2S+Gc="),
        (&delegated, all, "H8lwJ41BzgGkD2a/o1TOwotnpGY7wd2oLxpQBgAekh8="),
        (&own, folder, "QvVWaN5HgHAzrUZOrS2SvX+STGrGN6Rw/Zc7amZl+50="),
        (&own, all, "c2n/vUZcZkA8gU/nLIJZuiqUNY9v8A1eQHSVW1r4weA="),
    ] {
        let found = key.sign(&Grant {
            account: "account",
            container: "files",
            path,
            writes: !path.is_empty(),
            needs_tls: true,
            now: humantime::parse_rfc3339("2030-01-01T00:00:00Z").unwrap(),
            lifetime: Duration::from_secs(3600),
        });
        let wanted = format!("{common}{named}&{rights}&sig={signature}");
        assert_eq!(parameters(&found), parameters(&wanted));
    }
}

#[tokio::test]
async fn one_delegation_key_signs_for_readers_and_writers_of_a_folder() {
    let frontend = Frontend::start(willing, None).await;
    assert_eq!(frontend.signed(&table("az://files/a b", false)).await, "rl d");
    assert_eq!(frontend.signed(&table("az://files/t", true)).await, "racwdl d");
    let again = frontend.vend(&table("az://files/t", true)).await.unwrap();
    assert_eq!(again["adls.refresh-credentials-endpoint"], "v1/renewal");
    assert!(again.contains_key("adls.sas-token-expires-at-ms.account.dfs.core.windows.net"));
    let asked = frontend.server.asked.lock();
    let paths: Vec<_> = asked.iter().map(|it| it.path.as_str()).collect();
    assert_eq!(paths, ["/", "/files/a%20b/.quorate-probe", "/files/t/.quorate-probe"]);
    assert_eq!(asked[0].headers["authorization"], "Bearer own-token");
}

#[tokio::test]
async fn only_the_operator_opens_a_container_and_no_branch_writes_there() {
    let frontend = Frontend::start(willing, None).await;
    for scope in [
        branch("az://files/dev", "az://files/t"),
        branch("az://files/t/dev", "az://files/t"),
        table("az://files/t.", false),
        table("az://files", false),
    ] {
        let refusal = frontend.vend(&scope).await.unwrap_err();
        assert!(errors::INVALID_ARGUMENT.is(&refusal), "{refusal}");
        assert!(refusal.message.contains("temporary = container"), "{refusal}");
    }
    assert_eq!(frontend.signed(&table("az://open/t", true)).await, "racwdl c");
    for read in ["az://open/t", "az://open/dev"] {
        assert_eq!(frontend.signed(&branch("az://open/dev", read)).await, "rl c");
    }
}

/// The form is that of `downscoped.Credentials` in Python's `google-auth` 2.63.7.
#[tokio::test]
async fn a_boundary_reads_all_folders_and_writes_only_those_of_the_branch() {
    let frontend = Frontend::start(willing, None).await;
    let mut found = frontend.vend(&branch("gs://b/dev", "gs://b/it's%27")).await.unwrap();
    assert!(found.remove("gcs.oauth2.token-expires-at").is_some());
    let wanted = "gcs.oauth2.token=narrow&gcs.project-id=p\
                  &gcs.oauth2.refresh-credentials-endpoint=v1/renewal";
    assert_eq!(found, parameters(wanted));
    let mut form = frontend.form(0);
    let options: Value = serde_json::from_str(&decoded(&form.remove("options").unwrap())).unwrap();
    let wanted = "grant_type=urn:ietf:params:oauth:grant-type:token-exchange\
        &requested_token_type=urn:ietf:params:oauth:token-type:access_token\
        &subject_token=own-token&subject_token_type=urn:ietf:params:oauth:token-type:access_token";
    assert_eq!(form, parameters(wanted));
    let rule = |role: &str, expression: String| {
        json!({
            "availableResource": "//storage.googleapis.com/projects/_/buckets/b",
            "availablePermissions": [role],
            "availabilityCondition": { "expression": expression },
        })
    };
    let name = "resource.name.startsWith('projects/_/buckets/b";
    let list = "api.getAttribute('storage.googleapis.com/objectListPrefix', '').startsWith";
    let read = ["dev", r"it\'s%27"].map(|it| format!("{name}/objects/{it}/') || {list}('{it}/')"));
    let written = format!("{name}/objects/dev/') || {name}/folders/dev/')");
    let rules = [
        rule("inRole:roles/storage.objectViewer", read.join(" || ")),
        rule("inRole:roles/storage.objectUser", written),
    ];
    assert_eq!(options, json!({ "accessBoundary": { "accessBoundaryRules": rules } }));
    frontend.vend(&table("gs://b/t", false)).await.unwrap();
    assert!(!frontend.form(1)["options"].contains("objectUser"));
}

#[tokio::test]
async fn a_service_account_gets_a_token_with_a_scope_before_the_exchange() {
    let key = RsaKeyPair::generate(KeySize::Rsa2048).unwrap();
    let der: Pkcs8V1Der<'_> = key.as_der().unwrap();
    let (kind, text) = ("PRIVATE KEY", STANDARD.encode(der.as_ref()));
    let pem = format!("-----BEGIN {kind}-----\n{text}\n-----END {kind}-----\n");
    let account = json!({ "client_email": "lake", "private_key": pem, "private_key_id": "1" });
    let frontend = Frontend::start(willing, Some(account)).await;
    frontend.vend(&table("gs://b/t", false)).await.unwrap();
    assert_eq!(frontend.form(1)["subject_token"], "wide");
    let form = frontend.form(0);
    let (text, signature) = form["assertion"].rsplit_once('.').unwrap();
    let public = UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, key.public_key().as_ref());
    public.verify(text.as_bytes(), &URL_SAFE_NO_PAD.decode(signature).unwrap()).unwrap();
    let claims = URL_SAFE_NO_PAD.decode(text.split_once('.').unwrap().1).unwrap();
    let claims: Value = serde_json::from_slice(&claims).unwrap();
    assert_eq!(claims["scope"], "https://www.googleapis.com/auth/cloud-platform");
}

#[tokio::test]
async fn a_busy_cloud_is_asked_again_and_an_expired_token_is_not_kept() {
    let answer = |asked: &[Asked]| match asked.len() {
        1 => (503, String::new()),
        count => (200, json!({ "access_token": count.to_string(), "expires_in": 0 }).to_string()),
    };
    let frontend = Frontend::start(answer, None).await;
    for wanted in ["2", "3"] {
        let found = frontend.vend(&table("gs://b/t", false)).await.unwrap();
        assert_eq!(found["gcs.oauth2.token"], wanted);
    }
}

#[tokio::test]
async fn a_wrong_answer_gives_an_error_without_a_secret() {
    let answer = |asked: &[Asked]| match asked.len() % 4 {
        1 => (403, r#"{"error":"denied","more":"<Code>denied</Code> own-token"}"#.to_owned()),
        2 => (307, String::new()),
        3 => (200, "own-token".to_owned()),
        _ => (200, "x".repeat(ANSWER_BYTES_MAX + 1)),
    };
    let frontend = Frontend::start(answer, None).await;
    for folder in ["az://files/t", "gs://b/t"] {
        for wanted in ["403 Forbidden, denied", "307", "200 OK", "has more than"] {
            let refusal = frontend.vend(&table(folder, false)).await.unwrap_err().message;
            assert!(refusal.contains(wanted) && !refusal.contains("own-token"), "{refusal}");
        }
    }
}

#[test]
fn no_slip_in_a_section_hands_out_wider_keys() {
    for (text, wanted) in [
        ("[read az://c]\ntemporery = table", "line 2"),
        ("[read az://c]\ntemporary = true", "needs temporary = table"),
        ("[read gs://b]\ntemporary = container", "needs temporary = table"),
        ("[read s3://b]\ntemporary = table", "S3 takes assume-role"),
        ("[read az://c]\ntemporary = table\nadls.account-key = x", "storage_keys_file"),
        ("[read gs://b]\nTEMPORARY = table\ngcs.oauth2.token = x", "storage_keys_file"),
    ] {
        assert!(file::parse(text).err().is_some_and(|why| why.contains(wanted)), "{text}");
    }
}
