//! Temporary keys, which open only the folders of one table.
//!
//! AWS issues them with `AssumeRole` of its Security Token Service, and some stores that are
//! compatible with S3 offer the same. A policy in the request limits the rights of the role to the
//! folders, and to reading if the engine only reads. Other clouds are in [`cloud`].

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures_util::FutureExt;
use http_body_util::{BodyExt, Limited};
use object_store::aws::{AwsAuthorizer, AwsCredential};
use object_store::client::{HttpClient, HttpRequest, HttpRequestBody};
use object_store::{Error, HeaderValue};
use quick_cache::sync::Cache;
use quorate_wire::{Failure, errors, percent_encode};
use reqwest::{Method, StatusCode, Url};
use tokio::time::{Instant, timeout_at};

use super::Settings;
use super::address::Chosen;
use super::cloud::{self, Clouds, TEMPORARY};
use super::policy::Rights;
use super::xml::element;
use crate::config::secrets::Secrets;
use crate::documents::buckets::Variables;
use crate::documents::failure::translated;
use crate::documents::keys::s3::is_aws;
use crate::documents::{Calls, Location, Scheme, StoreError, StoreErrorKind};

/// The setting with the ARN of the role whose rights the keys get.
pub const ROLE: &str = "assume-role";
/// The setting with the URL of the service. For the default, see [`Wanted::service`].
pub const SERVICE: &str = "sts.endpoint";
/// The setting with the text that the role demands from those who assume it.
pub const EXTERNAL_ID: &str = "sts.external-id";
/// The setting with the ARN of the key with which the bucket encrypts files.
pub const KMS_KEY: &str = "kms.key-arn";
/// The setting that names a store whose policies differ from those of AWS, and its only value.
pub const DIALECT: &str = "sts.dialect";
pub const SEAWEEDFS: &str = "seaweedfs";
pub const REGION: &str = "client.region";
pub const KEY_ID: &str = "s3.access-key-id";
pub const SECRET: &str = "s3.secret-access-key";
pub const TOKEN: &str = "s3.session-token";
const EXPIRY: &str = "s3.session-token-expires-at-ms";

/// Time for which keys are valid. Every role allows an hour.
const LIFETIME: Duration = Duration::from_secs(60 * 60);
/// Time for which engines get the same keys. Each engine has at least the rest of [`LIFETIME`].
const SHARED: Duration = Duration::from_secs(30 * 60);
/// The same two times for brief keys. AWS and MinIO allow no shorter lifetime.
const BRIEF_LIFETIME: Duration = Duration::from_secs(15 * 60);
const BRIEF_SHARED: Duration = Duration::from_secs(2 * 60);
/// Time limit for getting keys, including all attempts.
const PATIENCE: Duration = Duration::from_secs(10);
/// Maximum number of keys that are kept for other engines. Each takes about 4 KiB.
const KEPT_MAX: usize = 20_000;
/// Maximum size of an answer of the service, in bytes.
pub const ANSWER_BYTES_MAX: usize = 64 << 10;
/// Maximum length of the name of a role session, in characters.
const SESSION_CHARS_MAX: usize = 64;
/// The code with which AWS refuses a policy that is too long after its own compression.
const TOO_LONG: &str = "PackedPolicyTooLarge";

/// The keys that an engine needs.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Wanted {
    /// The folders among `folders` in which they may write.
    pub written: Vec<Location>,
    /// The patterns of further files that they may put.
    pub uploads: Vec<String>,
    /// True if they expire as early as the store allows.
    pub is_brief: bool,
    /// The name under which S3 logs their use: see [`session_name`].
    pub session: String,
    /// The folders that they open, all in one bucket.
    pub folders: Vec<Location>,
    /// The settings of the section, with the keys of the user who may assume the role. Without
    /// keys, the frontend assumes it with its own identity.
    pub settings: Settings,
}

/// Settings with temporary keys.
#[derive(Clone)]
struct Issued {
    settings: Settings,
    at: Instant,
    valid: Duration,
}

/// Gets temporary keys and keeps them for further engines.
pub struct Issuer {
    clouds: Clouds,
    calls: Calls,
    issued: Cache<Wanted, Issued>,
}

impl Issuer {
    pub fn new() -> Self {
        Self { clouds: Clouds::new(), calls: Calls::default(), issued: Cache::new(KEPT_MAX) }
    }

    /// Returns settings with temporary keys, which are valid for at least half of their lifetime.
    ///
    /// # Errors
    /// The reason why there are none, without any key.
    pub async fn keys(
        &self,
        wanted: Wanted,
        chosen: &Chosen,
        deadline: Instant,
    ) -> Result<Settings, Failure> {
        let deadline = deadline.min(Instant::now() + PATIENCE);
        let shared = if wanted.is_brief { BRIEF_SHARED } else { SHARED };
        self.issued
            .remove_if(&wanted, |issued| issued.at.elapsed() >= shared.min(issued.valid / 2));
        // Only one of several concurrent requests asks the service.
        let issue = self.issued.get_or_insert_async(&wanted, self.issue(&wanted, chosen, deadline));
        let issued = timeout_at(deadline, issue).await;
        let late = |_elapsed| match wanted.settings.contains_key(TEMPORARY) {
            true => cloud::failure(&StoreError::late()),
            false => failed(StoreError::late()),
        };
        Ok(issued.map_err(late)??.settings)
    }

    async fn issue(
        &self,
        wanted: &Wanted,
        chosen: &Chosen,
        deadline: Instant,
    ) -> Result<Issued, Failure> {
        if let Some(fault) = &chosen.fault {
            return Err(fault.clone());
        }
        let store = &chosen.store;
        let at = Instant::now();
        if wanted.settings.contains_key(TEMPORARY) {
            let attempt = || self.clouds.clone().keys(wanted.clone(), Arc::clone(store)).boxed();
            let issued = self.calls.make(deadline, attempt).await;
            let (settings, valid) = issued.map_err(|error| cloud::failure(&error))?;
            return Ok(Issued { settings, at, valid });
        }
        let Some(first) = wanted.folders.first().filter(|one| one.scheme() == Scheme::S3) else {
            return Err(failed(format!("{ROLE} works for s3:// only; write {TEMPORARY} = table")));
        };
        let policies = wanted.rights().policies()?;
        let (keys, own) = match wanted.keys().map_err(failed)? {
            Some(keys) => (Arc::new(keys), Variables::default()),
            None => {
                let identity = || {
                    let store = Arc::clone(store);
                    let bucket = first.bucket().to_owned();
                    async move { store.identity(&bucket).await }.boxed()
                };
                let keys = self.calls.make(deadline, identity).await.map_err(failed)?;
                (keys, store.variables.clone())
            }
        };
        let client = store.sts().map_err(failed)?;
        for policy in policies {
            let request = wanted.request(&policy, &keys, &own).map_err(failed)?;
            let attempt = || ask(client.clone(), request.clone()).boxed();
            let answer = match self.calls.make(deadline, attempt).await {
                Err(error) if error.kind == StoreErrorKind::TooLarge => continue,
                answer => answer.map_err(failed)?,
            };
            let keys = issued(wanted.settings.clone(), &answer);
            let (settings, expiry) = keys.ok_or_else(|| failed("the answer has no keys"))?;

            // A store may grant less time than it was asked for.
            let granted = expiry.duration_since(SystemTime::now()).unwrap_or_default();
            return Ok(Issued { settings, at, valid: granted.min(wanted.lifetime()) });
        }
        let message = format!(
            "AWS refuses the policy for the locations of this table ({TOO_LONG}): copy the table \
             to a location with a short name, or give the engine keys of its own"
        );
        Err(Failure::of(errors::TOO_LARGE, message))
    }
}

/// Returns the name of a role session for these users, in the characters that AWS allows.
pub fn session_name(users: &[String]) -> String {
    let name = users.iter().fold("quorate".to_owned(), |name, user| name + "," + user);
    let allowed = |c: char| if c.is_ascii_alphanumeric() || "+=,.@-".contains(c) { c } else { '_' };
    name.chars().map(allowed).take(SESSION_CHARS_MAX).collect()
}

fn failed(reason: impl std::fmt::Display) -> Failure {
    let message = format!("no temporary keys for engines come from {SERVICE}: {reason}");
    Failure::of(errors::STORAGE_UNREACHABLE, message)
}

/// Sends a request once. Returns the body of an answer that reports success.
async fn ask(client: HttpClient, request: HttpRequest) -> Result<String, StoreError> {
    let unavailable = |reason: String| StoreError::new(StoreErrorKind::Unavailable, reason);
    let answer = client.execute(request).await;
    let answer = answer.map_err(|why| Error::Generic { store: "STS", source: why.into() });
    let answer = answer.map_err(|error| translated(error, &Secrets::default()))?;
    let status = answer.status();
    let body = Limited::new(answer.into_body(), ANSWER_BYTES_MAX).collect().await;
    let body = body.map_err(|error| unavailable(error.to_string()))?.to_bytes();
    let body = String::from_utf8_lossy(&body).into_owned();
    if status.is_success() {
        return Ok(body);
    }
    // The message beside the code may repeat a token of the request.
    let code = element(&body, "Code");
    let code = code.as_deref().unwrap_or("no reason");
    let kind = match code {
        TOO_LONG => StoreErrorKind::TooLarge,
        _ if code.contains("Throttl") || status == StatusCode::TOO_MANY_REQUESTS => {
            StoreErrorKind::Throttled
        }
        _ if status.is_server_error() => StoreErrorKind::Unavailable,
        _ => StoreErrorKind::Refused,
    };
    Err(StoreError::new(kind, format!("it answers {status} with {code}")))
}

impl Wanted {
    /// Returns the time for which the keys should be valid.
    pub fn lifetime(&self) -> Duration {
        if self.is_brief { BRIEF_LIFETIME } else { LIFETIME }
    }

    pub fn setting(&self, name: &str) -> Option<&str> {
        self.settings.get(name).map(String::as_str)
    }

    /// Returns the part of AWS that has the role.
    fn partition(&self) -> &str {
        let partition = self.setting(ROLE).and_then(|role| role.split(':').nth(1));
        partition.filter(|part| part.starts_with("aws")).unwrap_or("aws")
    }

    fn rights(&self) -> Rights<'_> {
        // Engines that name the key in each request get it as `s3.sse.key`. MinIO needs no right to
        // it, and refuses a policy that names one.
        let is_usable = |key: &&str| key.starts_with("arn:");
        let named = self.setting("s3.sse.key").filter(is_usable);
        let named = named.filter(|_| self.setting("s3.endpoint").is_none_or(is_aws));
        Rights {
            partition: self.partition(),
            folders: &self.folders,
            written: &self.written,
            uploads: &self.uploads,
            kms_key: self.setting(KMS_KEY).or(named),
            is_seaweedfs: self
                .setting(DIALECT)
                .is_some_and(|it| it.eq_ignore_ascii_case(SEAWEEDFS)),
        }
    }

    /// Returns the keys of the section, if it has any.
    fn keys(&self) -> Result<Option<AwsCredential>, String> {
        let [key_id, secret_key, token] =
            [KEY_ID, SECRET, TOKEN].map(|name| self.settings.get(name).cloned());
        match (key_id, secret_key, token) {
            (None, None, None) => Ok(None),
            (Some(key_id), Some(secret_key), token) => {
                Ok(Some(AwsCredential { key_id, secret_key, token }))
            }
            _ => Err(format!("a section of engine_keys_file needs both {KEY_ID} and {SECRET}")),
        }
    }

    /// Returns URL and region of the service. A store that is not AWS issues its keys itself, and
    /// must not have its requests sent to AWS. `own` are the variables of the frontend, if it asks
    /// with its own identity.
    fn service<'a>(&'a self, own: &'a Variables) -> (String, &'a str) {
        let region = self.setting(REGION).or(self.setting("s3.region"));
        let region = region.or(own.region());
        let region = region.unwrap_or(match self.partition() {
            "aws-cn" => "cn-north-1",
            "aws-us-gov" => "us-gov-west-1",
            _ => "us-east-1",
        });
        let store = own.get(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"]);
        let store = self.setting("s3.endpoint").or(store).filter(|url| !is_aws(url));
        let named = self.setting(SERVICE).or(own.get(&["AWS_ENDPOINT_URL_STS"])).or(store);
        let country = if region.starts_with("cn-") { ".cn" } else { "" };
        let of_aws = || format!("https://sts.{region}.amazonaws.com{country}");
        (named.map_or_else(of_aws, str::to_owned), region)
    }

    /// Returns the request for temporary keys, signed with `keys`.
    fn request(
        &self,
        policy: &str,
        keys: &AwsCredential,
        own: &Variables,
    ) -> Result<HttpRequest, String> {
        let (service, region) = self.service(own);
        // These become parts of headers, which can have no other characters.
        let token = keys.token.as_deref().unwrap_or_default();
        for (name, value) in [(REGION, region), (KEY_ID, &keys.key_id), (TOKEN, token)] {
            if !value.bytes().all(|byte| byte.is_ascii_graphic()) {
                return Err(format!("{name} has a blank or a character that is not ASCII"));
            }
        }
        let url = Url::parse(&service).ok().filter(|url| ["http", "https"].contains(&url.scheme()));
        let url = url.and_then(|url| url.as_str().parse().ok());
        let lifetime = self.lifetime().as_secs().to_string();
        let fields = [
            ("Action", Some("AssumeRole")),
            ("Version", Some("2011-06-15")),
            ("RoleArn", self.setting(ROLE)),
            ("RoleSessionName", Some(&*self.session)),
            ("DurationSeconds", Some(&*lifetime)),
            ("ExternalId", self.setting(EXTERNAL_ID)),
            ("Policy", Some(policy)),
        ];
        let field = |(name, value): (&str, Option<&str>)| {
            Some(format!("{name}={}", percent_encode(value?.as_bytes())))
        };
        let fields: Vec<_> = fields.into_iter().filter_map(field).collect();
        let mut request = HttpRequest::new(HttpRequestBody::from(fields.join("&")));
        *request.method_mut() = Method::POST;
        *request.uri_mut() = url.ok_or_else(|| format!("'{service}' is no URL"))?;
        let form = HeaderValue::from_static("application/x-www-form-urlencoded");
        request.headers_mut().insert("content-type", form);
        let signed = AwsAuthorizer::new(keys, "sts", region).try_authorize(&mut request, None);
        signed.map_err(|error| error.to_string())?;
        Ok(request)
    }
}

/// Replaces the keys in the settings by those in an answer of the service. Also returns their end.
fn issued(mut settings: Settings, answer: &str) -> Option<(Settings, SystemTime)> {
    let expiry = humantime::parse_rfc3339(&element(answer, "Expiration")?).ok()?;
    let expiry_ms = expiry.duration_since(UNIX_EPOCH).ok()?.as_millis().to_string();
    for (name, value) in [
        (KEY_ID, element(answer, "AccessKeyId")?),
        (SECRET, element(answer, "SecretAccessKey")?),
        (TOKEN, element(answer, "SessionToken")?),
        (EXPIRY, expiry_ms),
    ] {
        settings.insert(name.to_owned(), value);
    }
    let of_frontend = [ROLE, SERVICE, EXTERNAL_ID, KMS_KEY, DIALECT];
    settings.retain(|name, _| !of_frontend.contains(&name.as_str()));
    Some((settings, expiry))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn wanted(writes: bool, folder: &str) -> Wanted {
        Wanted {
            written: Vec::from_iter(writes.then(|| Location::parse(folder).unwrap())),
            uploads: Vec::new(),
            is_brief: false,
            session: session_name(&[]),
            folders: vec![Location::parse(folder).unwrap()],
            settings: [(ROLE, "arn:aws-cn:iam::1:role/x"), (KEY_ID, "id"), (SECRET, "secret")]
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .into(),
        }
    }

    #[test]
    fn a_session_has_the_names_of_the_engine_and_its_user() {
        assert_eq!(session_name(&[]), "quorate");
        assert_eq!(session_name(&["trino".into(), "zoë@x".into()]), "quorate,trino,zo_@x");
        assert_eq!(session_name(&["x".repeat(100)]).len(), SESSION_CHARS_MAX);
    }

    #[test]
    fn the_service_is_that_of_the_store_or_of_the_region() {
        let minio = "http://127.0.0.1:9000";
        for (settings, service) in [
            (&[][..], "https://sts.cn-north-1.amazonaws.com.cn"),
            (&[(REGION, "eu-central-1")], "https://sts.eu-central-1.amazonaws.com"),
            (&[("s3.endpoint", minio)], minio),
            (&[("s3.endpoint", "http://127.0.0.1:1"), (SERVICE, minio)], minio),
            (
                &[("s3.endpoint", "https://s3.amazonaws.com.cn/"), (REGION, "cn-northwest-1")],
                "https://sts.cn-northwest-1.amazonaws.com.cn",
            ),
        ] {
            let mut wanted = wanted(false, "s3://b/lake/t");
            let settings = settings.iter().map(|(name, value)| ((*name).into(), (*value).into()));
            wanted.settings.extend(settings);
            assert_eq!(wanted.service(&Variables::default()).0, service);
        }
    }

    #[test]
    fn a_value_that_no_header_can_have_is_refused_without_being_shown() {
        let request = |wanted: &Wanted| {
            wanted.request("{}", &wanted.keys().unwrap().unwrap(), &Variables::default())
        };
        let mut wanted = wanted(false, "s3://b/lake/t");
        assert!(request(&wanted).is_ok());
        wanted.settings.insert(KEY_ID.to_owned(), "gehe\u{ef}m".to_owned());
        let refused = request(&wanted).unwrap_err();
        assert!(refused.contains(KEY_ID) && !refused.contains("gehe"), "{refused}");
    }

    #[test]
    fn an_engine_gets_the_temporary_keys_and_not_those_that_asked_for_them() {
        let answer = "<AssumeRoleResponse><AssumeRoleResult><Credentials>\
                      <AccessKeyId>new</AccessKeyId><SecretAccessKey>other</SecretAccessKey>\
                      <SessionToken>token==</SessionToken>\
                      <Expiration>1970-01-01T00:00:01.500Z</Expiration></Credentials>";
        let (settings, _) = issued(wanted(false, "s3://b/lake/t").settings, answer).unwrap();
        let found: Vec<_> = settings.iter().map(|(name, value)| (&**name, &**value)).collect();
        let wanted = [(KEY_ID, "new"), (SECRET, "other"), (TOKEN, "token=="), (EXPIRY, "1500")];
        assert_eq!(found, wanted);
        assert!(issued(Settings::new(), "<Error/>").is_none());
    }
}
