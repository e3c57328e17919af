//! Keys of the three clouds as people write them. One server on loopback is every service.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::server::{Asked, Server};
use crate::documents::{DocumentStore, Location, Stores};

/// The marked secret. Its length fits base64.
const MARK: &str = "Zq7MarkedSecret4Xw9Kp2Vn";
/// An account key of Azure.
const KEY: &str = "c2VjcmV0IG9mIHRoZSBhY2NvdW50";

/// The settings that take a secret or the path of one, and those that a library parses.
const PRIVATE: &str = "AWS_SECRET_ACCESS_KEY AWS_SESSION_TOKEN AWS_SSE_CUSTOMER_KEY_BASE64 \
    AWS_WEB_IDENTITY_TOKEN_FILE AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE AWS_CA_BUNDLE \
    AWS_SKIP_SIGNATURE AWS_SERVER_SIDE_ENCRYPTION AWS_CHECKSUM_ALGORITHM AWS_CONDITIONAL_PUT \
    AWS_TIMEOUT GOOGLE_SERVICE_ACCOUNT GOOGLE_SERVICE_ACCOUNT_PATH GOOGLE_SERVICE_ACCOUNT_KEY \
    GOOGLE_APPLICATION_CREDENTIALS GOOGLE_BEARER_TOKEN GOOGLE_SKIP_SIGNATURE GOOGLE_CA_BUNDLE \
    AZURE_STORAGE_ACCOUNT_KEY AZURE_STORAGE_ACCESS_KEY AZURE_STORAGE_KEY AZURE_STORAGE_SAS_TOKEN \
    AZURE_STORAGE_SAS_KEY AZURE_STORAGE_TOKEN AZURE_CLIENT_SECRET AZURE_FEDERATED_TOKEN_FILE \
    AZURE_STORAGE_CONNECTION_STRING AZURE_STORAGE_ENCRYPTION_KEY AZURE_CREDENTIAL_TYPE";
const URLS: &str = "AWS_ENDPOINT_URL AWS_PROXY_URL GOOGLE_BASE_URL AZURE_STORAGE_ENDPOINT";

/// Returns a client that can reach nothing but the server.
fn stores(server: &Server, own: &[(&str, &str)], file: Option<&Path>) -> Stores {
    let urls = "AWS_ENDPOINT_URL AWS_ENDPOINT_URL_STS GOOGLE_BASE_URL AZURE_STORAGE_ENDPOINT \
                AZURE_AUTHORITY_HOST";
    let flags = "AWS_EC2_METADATA_DISABLED AWS_ALLOW_HTTP GOOGLE_ALLOW_HTTP AZURE_ALLOW_HTTP";
    let all = urls.split(' ').map(|name| (name, &*server.url));
    let all = all.chain(flags.split(' ').map(|name| (name, "true"))).chain(own.iter().copied());
    Stores::new(all.map(|(name, value)| (name.into(), value.into())), file.map(Path::to_owned))
}

/// Returns the warnings of a start and the error of a read.
async fn said(stores: &Stores, url: &str) -> String {
    let warnings = stores.check_keys().map_or_else(|error| error, |all| all.join("\n"));
    let error = stores.get(&Location::parse(url).unwrap()).await.err();
    warnings + &error.map(|error| error.reason).unwrap_or_default()
}

/// Refuses a request, and repeats its login.
fn echo(asked: &[Asked]) -> (u16, String) {
    let Asked { headers, body, .. } = asked.last().unwrap();
    let logins = ["x-amz-security-token", "authorization"].map(|name| headers.get(name));
    (403, format!("{logins:?} {body}"))
}

/// Returns the bucket for a variable, and the others that bring it into use.
fn beside(name: &str) -> (&'static str, Vec<(&'static str, &'static str)>) {
    let account = ("AZURE_STORAGE_ACCOUNT_NAME", "account");
    match name {
        "AWS_WEB_IDENTITY_TOKEN_FILE" => ("s3://b/x", vec![("AWS_ROLE_ARN", "role")]),
        "AZURE_CLIENT_SECRET" | "AZURE_FEDERATED_TOKEN_FILE" => {
            ("az://b/x", vec![account, ("AZURE_CLIENT_ID", "a"), ("AZURE_TENANT_ID", "t")])
        }
        "GOOGLE_APPLICATION_CREDENTIALS" => ("gs://b/x", vec![]),
        _ if name.starts_with("GOOGLE") => ("gs://b/x", vec![("GOOGLE_BEARER_TOKEN", "t")]),
        _ if name.starts_with("AZURE") => {
            ("az://b/x", vec![account, ("AZURE_STORAGE_SAS_KEY", "sig=s")])
        }
        _ => ("s3://b/x", vec![("AWS_ACCESS_KEY_ID", "a"), ("AWS_SECRET_ACCESS_KEY", "b")]),
    }
}

fn google_key(private_key: &str) -> serde_json::Value {
    json!({
        "type": "service_account",
        "private_key": private_key,
        "private_key_id": "1",
        "client_email": "a@b",
    })
}

#[tokio::test]
async fn no_setting_in_a_wrong_form_is_quoted() {
    let (server, folder) = (Server::start(echo).await, tempfile::tempdir().unwrap());
    let escaped =
        google_key(&format!(r"-----BEGIN PRIVATE KEY-----\n{MARK}\n-----END PRIVATE KEY-----\n"));
    let mut forms = vec![
        MARK.to_owned(),
        format!("\"{MARK}\""),
        format!("{MARK}\n{MARK}"),
        format!("sv=1&sig={MARK}%2B"),
        format!("AccountName=account;AccountKey={MARK}!"),
        json!(escaped.to_string()).to_string(),
        escaped.to_string(),
    ];
    for (name, text) in [("escaped", escaped.to_string()), ("text", json!(MARK).to_string())] {
        std::fs::write(folder.path().join(name), text).unwrap();
        forms.push(folder.path().join(name).display().to_string());
    }
    let urls = [
        server.url.replace("//", &format!("//user:{MARK}@")),
        format!("{}/?sig={MARK}", server.url),
    ];
    let cases = PRIVATE.split(' ').flat_map(|name| forms.iter().map(move |form| (name, form)));
    let of_urls = URLS.split(' ').flat_map(|name| urls.iter().map(move |url| (name, url)));
    let bytes = format!("{:?}", &MARK.as_bytes()[3..11]);
    let traces = [&MARK[3..11], bytes.trim_matches(['[', ']']), &STANDARD.encode(MARK)[4..16]];
    let mut quoted = Vec::new();
    for (name, value) in cases.chain(of_urls) {
        let (url, mut variables) = beside(name);
        variables.push((name, value));
        let stores = stores(&server, &variables, None);
        match tokio::spawn(async move { said(&stores, url).await }).await {
            Ok(text) if !traces.iter().any(|trace| text.contains(trace)) => {}
            other => quoted.push(format!("{name}: {other:?}")),
        }
    }
    assert!(quoted.is_empty(), "{}", quoted.join("\n"));
}

#[tokio::test]
async fn the_start_and_a_request_name_the_cause_of_a_wrong_key() {
    let server = Server::start(echo).await;
    let key = google_key(r"-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----");
    let (key, sas) = (key.to_string(), format!("{}/b?sig=a", server.url));
    for (name, value, wanted) in [
        ("GOOGLE_SERVICE_ACCOUNT", &*key, "into GOOGLE_SERVICE_ACCOUNT_KEY"),
        ("GOOGLE_APPLICATION_CREDENTIALS", &key, "into GOOGLE_SERVICE_ACCOUNT_KEY"),
        ("GOOGLE_SERVICE_ACCOUNT", "/no/key.json", "GOOGLE_SERVICE_ACCOUNT /no/key.json"),
        ("GOOGLE_SERVICE_ACCOUNT_KEY", "/no/key.json", "path into GOOGLE_SERVICE_ACCOUNT"),
        ("GOOGLE_SERVICE_ACCOUNT_KEY", &key, "escaped twice"),
        ("GOOGLE_BEARER_TOKEN", "Bearer a", "GOOGLE_BEARER_TOKEN has a blank"),
        ("AZURE_STORAGE_ACCOUNT_KEY", "AccountKey=a;b", "into AZURE_STORAGE_CONNECTION_STRING"),
        ("AZURE_STORAGE_SAS_TOKEN", &sas, "after the ?"),
        ("AZURE_STORAGE_CONNECTION_STRING", KEY, "is no connection string"),
    ] {
        let (url, mut variables) = beside(name);
        variables.retain(|(name, _)| !name.starts_with("AZURE"));
        variables.push((name, value));
        let text = said(&stores(&server, &variables, None), url).await;
        assert_eq!(text.matches(wanted).count(), 2, "{name}: {text}");
    }
}

#[tokio::test]
async fn the_key_file_of_google_may_have_any_encoding() {
    use aws_lc_rs::encoding::{AsDer, Pkcs8V1Der};
    let pair = aws_lc_rs::rsa::KeyPair::generate(aws_lc_rs::rsa::KeySize::Rsa2048).unwrap();
    let der = STANDARD.encode(AsDer::<Pkcs8V1Der>::as_der(&pair).unwrap().as_ref());
    let key =
        google_key(&format!("-----BEGIN PRIVATE KEY-----\n{der}\n-----END PRIVATE KEY-----\n"));
    let server = Server::start(|_| (200, String::new())).await;
    let (text, file) = (format!("\u{feff}{key:#}"), tempfile::NamedTempFile::new().unwrap());
    for bytes in
        [text.clone().into_bytes(), text.encode_utf16().flat_map(u16::to_le_bytes).collect()]
    {
        std::fs::write(&file, bytes).unwrap();
        for name in ["GOOGLE_SERVICE_ACCOUNT", "GOOGLE_APPLICATION_CREDENTIALS"] {
            let variables =
                [("GOOGLE_SERVICE_ACCOUNT_PATH", ""), (name, file.path().to_str().unwrap())];
            assert_eq!(said(&stores(&server, &variables, None), "gs://b/x").await, "", "{name}");
        }
    }
}

#[tokio::test]
async fn the_variables_of_the_tools_of_azure_give_the_same_login() {
    let server = Server::start(|_| (200, String::new())).await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let string = "AZURE_STORAGE_CONNECTION_STRING";
    let portal =
        format!("{string}=DefaultEndpointsProtocol=https;AccountName=one;AccountKey={KEY};");
    let name = "AZURE_STORAGE_ACCOUNT_NAME=one";
    for (text, wanted) in [
        (portal.clone(), "SharedKey one:"),
        (format!("AZURE_STORAGE_ACCOUNT=one\nAZURE_STORAGE_KEY={KEY}"), "SharedKey one:"),
        (format!("{name}\nAZURE_STORAGE_KEY={KEY}"), "SharedKey one:"),
        (format!("{name}\nAZURE_STORAGE_ACCOUNT_KEY=\nAZURE_STORAGE_SAS_TOKEN=sig=a"), "none"),
        (format!("{string}=BlobEndpoint={}/one;SharedAccessSignature=sig=a", server.url), "none"),
        (format!("{name}\nAZURE_STORAGE_TOKEN=own\n{portal}"), "Bearer own"),
    ] {
        std::fs::write(&file, &text).unwrap();
        assert_eq!(said(&stores(&server, &[], Some(file.path())), "az://b/x").await, "", "{text}");
        let asked = server.asked.lock().pop().unwrap();
        let login = asked.headers.get("authorization").map_or("none", |it| it.to_str().unwrap());
        assert!(login.starts_with(wanted), "{text}: {login}");
    }
    // The key of one account is not tried at another one.
    std::fs::write(&file, format!("{portal}\nAZURE_STORAGE_ACCOUNT_NAME=two")).unwrap();
    let text = said(&stores(&server, &[], Some(file.path())), "az://b/x").await;
    assert!(text.contains("another account") && text.contains("there are no keys"), "{text}");
}

#[tokio::test]
async fn a_key_that_can_hardly_be_meant_as_written_gets_a_warning() {
    let (server, file) = (Server::start(echo).await, tempfile::NamedTempFile::new().unwrap());
    for (value, wanted) in [("a ; old", 1), ("${FROM_VAULT}", 1), ("'a ; ${B}'", 0), ("a;b${", 0)] {
        let text = format!("AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY={value}");
        std::fs::write(&file, text).unwrap();
        let warnings = stores(&server, &[], Some(file.path())).check_keys().unwrap();
        assert_eq!(warnings.len(), wanted, "{value}: {warnings:?}");
    }
}
