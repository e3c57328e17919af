//! Signs the requests of engines to S3, by version 4 of AWS's signatures.
//!
//! The signer of `object_store` cannot sign a body that ends with its checksum, which AWS's
//! libraries send over TLS.

use std::collections::BTreeMap;
use std::time::SystemTime;

use aws_lc_rs::{digest, hmac};
use quorate_wire::{Failure, S3Request, errors, percent_encode};
use reqwest::Url;
use serde_json::{Value, json};

use super::Section;
use super::file::ENDPOINT;
use super::temporary::{KEY_ID, REGION, SECRET, TOKEN};
use crate::documents::Scheme;
use crate::documents::keys::s3::is_aws;

const ALGORITHM: &str = "AWS4-HMAC-SHA256";
/// The header with the digest of the body, or with a word in its place.
const PAYLOAD: &str = "x-amz-content-sha256";
/// The settings that a section for signatures can have.
const SETTINGS: [&str; 5] = [KEY_ID, SECRET, TOKEN, REGION, ENDPOINT];

/// Checks a section `[sign URL]`.
pub(super) fn check(Section { folder, settings, .. }: &Section) -> Result<(), String> {
    let is_origin = |text: &String| Url::parse(text).is_ok_and(|url| url.path() == "/");
    let fault = if folder.scheme() != Scheme::S3 {
        "needs a URL with s3://".to_owned()
    } else if settings.keys().any(|name| !SETTINGS.contains(&name.as_str())) {
        format!("can only have {}", SETTINGS.join(", "))
    } else if !settings.contains_key(KEY_ID) || !settings.contains_key(SECRET) {
        format!("needs {KEY_ID} and {SECRET}")
    } else if !settings.get(ENDPOINT).is_none_or(is_origin) {
        format!("needs a URL without a path as {ENDPOINT}")
    } else {
        return Ok(());
    };
    Err(format!("the section [sign {folder}] {fault}"))
}

/// Returns the URI of a request, and the headers that the engine must add. PyIceberg would send a
/// header twice if the answer repeated it.
pub(super) fn sign(
    section: &Section,
    request: &S3Request,
    now: SystemTime,
) -> Result<Value, Failure> {
    let setting = |name: &str| section.settings.get(name).map(String::as_str);
    let region = setting(REGION).unwrap_or("us-east-1");
    let (scheme, host) = checked_origin(section, region, request)?;
    let time = humantime::format_rfc3339_seconds(now).to_string().replace(['-', ':'], "");
    let payload = match request.headers.get(PAYLOAD) {
        Some(chosen) => chosen.clone(),
        _ if request.headers.contains_key("x-amz-trailer") => {
            "STREAMING-UNSIGNED-PAYLOAD-TRAILER".to_owned()
        }
        _ => "UNSIGNED-PAYLOAD".to_owned(),
    };
    let mut added = BTreeMap::from([("x-amz-date", &*time), (PAYLOAD, &*payload)]);
    added.extend(setting(TOKEN).map(|token| ("x-amz-security-token", token)));
    if request.method == "PUT" && !is_aws(&host) {
        added.extend(guards(request));
    }
    let sent = request.headers.iter().map(|(name, value)| (&**name, &**value));
    let covered: BTreeMap<_, _> = sent.chain(added.clone()).chain([("host", &*host)]).collect();
    let names = joined(covered.keys().copied(), ";");
    let line = |(name, value): (&str, &str)| {
        format!("{name}:{}\n", joined(value.split_ascii_whitespace(), " "))
    };
    let lines: String = covered.into_iter().map(line).collect();

    let encoded = |text: &str| percent_encode(text.as_bytes());
    let path = joined(request.path.split('/').map(encoded), "/");
    let pairs = request.parameters.iter();
    let query = joined(pairs.map(|(name, value)| encoded(name) + "=" + &encoded(value)), "&");
    let canonical = [&*request.method, &path, &query, &lines, &names, &payload].join("\n");
    let scope = format!("{}/{region}/s3/aws4_request", &time[.."YYYYMMDD".len()]);
    let text = [ALGORITHM, &time, &scope, &sha256(&canonical)].join("\n");
    let secret = format!("AWS4{}", setting(SECRET).unwrap_or_default()).into_bytes();
    let signature = scope.split('/').chain([&*text]).fold(secret, |key, part| {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), part.as_bytes()).as_ref().to_vec()
    });
    let authorization = format!(
        "{ALGORITHM} Credential={}/{scope}, SignedHeaders={names}, Signature={}",
        setting(KEY_ID).unwrap_or_default(),
        hex::encode(signature)
    );
    added.insert("authorization", &authorization);
    added.retain(|name, value| request.headers.get(*name).is_none_or(|sent| sent != value));
    let headers: BTreeMap<_, _> = added.into_iter().map(|(name, value)| (name, [value])).collect();
    let mark = if query.is_empty() { "" } else { "?" };
    Ok(json!({ "uri": format!("{scheme}://{host}{path}{mark}{query}"), "headers": headers }))
}

/// Returns the headers that keep an upload an upload. Unlike AWS, MinIO obeys headers that the
/// signature does not cover, and two of them would reach other files of the bucket.
fn guards<'h>(request: &S3Request) -> Vec<(&'h str, &'h str)> {
    let mut guards = Vec::new();
    if !request.headers.contains_key("x-amz-copy-source") {
        guards.push(("x-amz-copy-source-if-match", "no-copy"));
    }
    if request.parameters.is_empty() {
        guards.push(("x-amz-meta-snowball-auto-extract", "false"));
    }
    guards
}

/// Returns the scheme and the host of a request to the store of a section. At any other host, the
/// same path could name a file of another bucket.
fn checked_origin(
    section: &Section,
    region: &str,
    request: &S3Request,
) -> Result<(String, String), Failure> {
    let split = |text: &str| {
        let url = Url::parse(text).ok().filter(|url| url.origin().is_tuple())?;
        let port = url.port().map(|port| format!(":{port}")).unwrap_or_default();
        Some((url.scheme().to_owned(), format!("{}{port}", url.host_str()?)))
    };
    let country = if region.starts_with("cn-") { ".cn" } else { "" };
    let endpoints = match section.settings.get(ENDPOINT) {
        Some(endpoint) => vec![endpoint.clone()],
        None => [format!("s3.{region}"), format!("s3.dualstack.{region}"), "s3".to_owned()]
            .map(|name| format!("https://{name}.amazonaws.com{country}"))
            .to_vec(),
    };
    let bucket = section.folder.bucket().trim_start_matches("s3://");
    let start = if request.is_virtual_hosted { format!("{bucket}.") } else { String::new() };
    let known = endpoints.iter().filter_map(|endpoint| split(endpoint));
    let mut known = known.map(|(scheme, host)| (scheme, format!("{start}{host}")));
    split(&request.origin).filter(|asked| known.any(|one| one == *asked)).ok_or_else(|| {
        let message = format!(
            "this frontend signs requests to {}, not to {}: give the engine and engine_keys_file \
             the same {ENDPOINT} and {REGION}",
            endpoints[0], request.origin
        );
        Failure::of(errors::INVALID_ARGUMENT, message)
    })
}

fn joined(parts: impl Iterator<Item = impl Into<String>>, separator: &str) -> String {
    parts.map(Into::into).collect::<Vec<String>>().join(separator)
}

fn sha256(text: &str) -> String {
    hex::encode(digest::digest(&digest::SHA256, text.as_bytes()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::super::file::parse;
    use super::*;

    const SECTION: &str = "[sign s3://b]\ns3.access-key-id = id\ns3.secret-access-key = secret\n";

    fn signed(settings: &str, request: &S3Request) -> Result<Value, Failure> {
        let (sections, _) = parse(&[SECTION, settings].concat()).unwrap();
        sign(&sections[0], request, SystemTime::UNIX_EPOCH)
    }

    fn upload() -> S3Request {
        let mut request = S3Request::default();
        (request.method, request.origin) = ("PUT".into(), "https://s3.amazonaws.com:443".into());
        request.path = "/b/t/a=b c+ä".to_owned();
        request.parameters.insert("uploadId".into(), "x/y=".into());
        request.parameters.insert("partNumber".into(), "1".into());
        request.headers.insert("x-amz-trailer".into(), "x-amz-checksum-crc32".into());
        request
    }

    #[test]
    fn the_signature_is_that_of_botocore() {
        let authorization = "AWS4-HMAC-SHA256 Credential=id/19700101/us-east-1/s3/aws4_request, \
            SignedHeaders=host;x-amz-content-sha256;x-amz-date;x-amz-trailer, \
            Signature=434452ee7491b03ea5c8b3c7b5653f77fc7d8a376b06cd11055583ed7472bf4a";
        let wanted = json!({
            "uri": "https://s3.amazonaws.com/b/t/a%3Db%20c%2B%C3%A4?partNumber=1&uploadId=x%2Fy%3D",
            "headers": {
                "authorization": [authorization],
                "x-amz-content-sha256": ["STREAMING-UNSIGNED-PAYLOAD-TRAILER"],
                "x-amz-date": ["19700101T000000Z"],
            },
        });
        assert_eq!(signed("", &upload()), Ok(wanted));
    }

    #[test]
    fn an_upload_to_another_store_than_aws_cannot_become_a_copy() {
        let mut request = upload();
        request.origin = "http://localhost".to_owned();
        request.headers.insert("x-amz-copy-source-if-match".into(), "*".into());
        let answer = signed("s3.endpoint = http://localhost", &request).unwrap();
        assert_eq!(answer["headers"]["x-amz-copy-source-if-match"], json!(["no-copy"]));
    }

    #[test]
    fn only_requests_to_the_store_of_the_section_are_signed() {
        let (own, europe) = ("s3.endpoint = http://localhost:9000/", "client.region = eu-west-1");
        for (settings, origin, is_virtual_hosted, is_signed) in [
            (own, "http://localhost:9000", false, true),
            (own, "http://b.localhost:9000", true, true),
            (own, "http://b.localhost:9000", false, false),
            (own, "http://b.other.localhost:9000", true, false),
            (own, "http://localhost:9001", false, false),
            (own, "https://s3.amazonaws.com", false, false),
            (europe, "https://b.s3.eu-west-1.amazonaws.com", true, true),
            (europe, "https://other.s3.eu-west-1.amazonaws.com", false, false),
        ] {
            let mut request = upload();
            (request.origin, request.is_virtual_hosted) = (origin.to_owned(), is_virtual_hosted);
            assert_eq!(signed(settings, &request).is_ok(), is_signed, "{origin}");
        }
    }

    #[test]
    fn a_section_that_cannot_sign_is_refused() {
        for (text, wanted) in [
            (SECTION.replace("s3://", "gs://"), "with s3://"),
            (format!("{SECTION}assume-role = r"), "can only have"),
            (format!("{SECTION}s3.endpoint = localhost:9000"), "without a path"),
            ("[sign s3://b]\nclient.region = r".to_owned(), SECRET),
        ] {
            assert!(parse(&text).err().is_some_and(|why| why.contains(wanted)), "{text}");
        }
    }
}
