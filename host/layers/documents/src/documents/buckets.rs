//! Creates the clients of object stores, and decides where they get their keys.
//!
//! Without keys, the library asks the metadata service of the cloud for those of the machine. It
//! has no switch against that. All three services demand a header of their own. So a request to
//! them is recognised, whatever has led to it, and is never sent if that is forbidden.

use std::sync::Arc;

use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::MicrosoftAzureBuilder;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::local::LocalFileSystem;
use object_store::{ClientOptions, Error, ObjectStore, RetryConfig};

use super::Scheme;
use super::keys::{azure, google, s3};
use crate::outside::{CallError, Client, Options};

/// The variables that name files with further CAs.
pub(super) const CA_BUNDLES: [&str; 3] = ["AWS_CA_BUNDLE", "GOOGLE_CA_BUNDLE", "AZURE_CA_BUNDLE"];
/// The variable that forbids requests to metadata services.
pub(super) const METADATA_DISABLED: &str = "AWS_EC2_METADATA_DISABLED";
/// The headers of requests to the metadata services of AWS, Google Cloud and Azure.
const METADATA_HEADERS: [&str; 3] =
    ["x-aws-ec2-metadata-token-ttl-seconds", "metadata-flavor", "metadata"];
/// The reason for a request that needs a metadata service although that is forbidden.
pub(super) const NO_KEYS: &str = "there are no keys for the store, and AWS_EC2_METADATA_DISABLED or \
                                  storage_keys_from_metadata forbids asking the metadata service \
                                  of the cloud for them";

/// The name of the store in the errors that this program gives to the library.
pub(super) const OWN: &str = "settings";

/// The variables whose values are URLs.
const ENDPOINTS: [&str; 13] = [
    "AWS_ENDPOINT",
    "AWS_ENDPOINT_URL",
    "AWS_ENDPOINT_URL_S3",
    "AWS_ENDPOINT_URL_STS",
    "AWS_METADATA_ENDPOINT",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "GOOGLE_BASE_URL",
    "AZURE_ENDPOINT",
    "AZURE_STORAGE_ENDPOINT",
    "AZURE_MSI_ENDPOINT",
    "AZURE_IDENTITY_ENDPOINT",
    "AZURE_AUTHORITY_HOST",
    "AZURE_STORAGE_AUTHORITY_HOST",
];
/// The variables whose values become parts of headers and host names.
const IN_HEADERS: [&str; 6] = [
    "AWS_REGION",
    "AWS_DEFAULT_REGION",
    "AWS_ACCESS_KEY_ID",
    "AWS_SESSION_TOKEN",
    "AWS_TOKEN",
    "AZURE_STORAGE_ACCOUNT_NAME",
];
/// The variables with tokens that become headers.
const BEARERS: [&str; 2] = ["GOOGLE_BEARER_TOKEN", "AZURE_STORAGE_TOKEN"];

/// Variables such as `AWS_REGION`, with their values. A later one overrides an earlier one.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Variables(pub Vec<(String, String)>);

/// Returns a builder with those of the variables that concern its store.
macro_rules! builder {
    ($builder:ty, $prefix:literal, $variables:expr, $bucket:expr, $retries:expr) => {{
        $variables.check($prefix).map_err(refused)?;
        let retry = RetryConfig { max_retries: $retries, ..RetryConfig::default() };
        let connector = $variables.connector($prefix);
        let builder = <$builder>::new().with_url($bucket).with_retry(retry);
        let set = |builder: $builder, (name, value): (String, &str)| match name.parse() {
            Ok(key) => builder.with_config(key, value),
            Err(_) => builder,
        };
        $variables.of_store($prefix).fold(builder.with_http_connector(connector), set)
    }};
}

fn refused(why: String) -> Error {
    Error::Generic { store: OWN, source: why.into() }
}

/// Returns whether a text is a URL to which the library can send requests.
pub(super) fn is_url(text: &str) -> bool {
    let has_scheme = |url: reqwest::Url| ["http", "https"].contains(&url.scheme());
    text.contains("://")
        && reqwest::Url::parse(text).is_ok_and(has_scheme)
        && text.parse::<axum::http::Uri>().is_ok()
}

/// Returns the beginning of the names of the variables for a kind of bucket.
pub(super) fn prefix(scheme: Scheme) -> &'static str {
    match scheme {
        Scheme::S3 | Scheme::File => "AWS_",
        Scheme::Google => "GOOGLE_",
        Scheme::Azure => "AZURE_",
    }
}

fn is_endpoint(name: &str) -> bool {
    ENDPOINTS.contains(&name)
}

/// Checks the value of a variable. The library would panic at one that cannot be in a request.
pub(super) fn check_variable(name: &str, value: &str) -> Result<(), String> {
    if is_endpoint(name) && !value.is_empty() && !is_url(value) {
        return Err(format!("{name} must be a URL that begins with https:// or http://"));
    }
    if IN_HEADERS.contains(&name) && !value.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(format!("{name} has a blank or a character that is not ASCII; remove it"));
    }
    Ok(())
}

impl Variables {
    /// Checks the values in force of the variables that begin with `prefix`, in lower case.
    pub fn check(&self, prefix: &str) -> Result<(), String> {
        let names = self.0.iter().map(|(name, _)| name.as_str());
        let mut own = names.filter(|name| name.to_ascii_lowercase().starts_with(prefix));
        own.try_for_each(|name| {
            let value = self.get(&[name]).unwrap_or_default();
            if BEARERS.contains(&name) && !value.bytes().all(|byte| byte.is_ascii_graphic()) {
                return Err(format!("{name} has a blank or a line end; write only the token"));
            }
            check_variable(name, value)
        })
    }

    /// Returns name and value of the last variable that is in force, and whose name in lower case
    /// begins with `prefix` and is wanted.
    pub fn last(&self, prefix: &str, is_wanted: impl Fn(&str) -> bool) -> Option<(&str, &str)> {
        self.0.iter().rev().find_map(|(name, _)| {
            let lower = name.to_ascii_lowercase();
            let value =
                self.get(&[name]).filter(|_| lower.starts_with(prefix) && is_wanted(&lower));
            Some((name.as_str(), value?))
        })
    }

    /// Returns the value of the first of these variables that is set and not empty.
    pub fn get(&self, names: &[&str]) -> Option<&str> {
        let value = |wanted: &&str| self.0.iter().rev().find(|(name, _)| name == *wanted);
        names.iter().filter_map(value).map(|(_, value)| &**value).find(|value| !value.is_empty())
    }

    /// Returns whether any variable says where such a store is, or which keys open it.
    pub fn mention(&self, scheme: Scheme) -> bool {
        let others = [METADATA_DISABLED, "AWS_METADATA_ENDPOINT"];
        let mut names = self.0.iter().map(|(name, _)| name.as_str());
        names.any(|name| name.starts_with(prefix(scheme)) && !others.contains(&name))
    }

    /// Returns a text that tells stores of one kind apart, if the variables mention one.
    pub fn address(&self, scheme: Scheme) -> Option<String> {
        let of_aws = s3::of_region(self.region().unwrap_or("us-east-1"));
        let endpoint = match scheme {
            Scheme::S3 => self.s3_endpoint().or(Some(&of_aws)),
            Scheme::Google => self.get(&["GOOGLE_BASE_URL"]),
            Scheme::Azure => self.get(&["AZURE_STORAGE_ENDPOINT", "AZURE_ENDPOINT"]),
            Scheme::File => None,
        };
        self.mention(scheme).then(|| s3::normal(endpoint.unwrap_or_default()))
    }

    fn connector(&self, prefix: &'static str) -> Connector {
        let name = format!("{}CA_BUNDLE", prefix.to_ascii_uppercase());
        let bundle = self.get(&[&name]).map(str::to_owned);
        Connector { prefix, bundle, may_ask_metadata: self.may_ask_metadata() }
    }

    /// Creates the client for the token service, with the CAs, proxy and time limits of S3.
    pub fn connect_sts(&self) -> Result<HttpClient, Error> {
        let mut options = ClientOptions::new();
        for (name, value) in self.of_store("aws_") {
            if let Ok(AmazonS3ConfigKey::Client(key)) = name.parse() {
                options = options.with_config(key, value);
            }
        }
        self.connector("aws_").connect(&options.with_allow_http(true))
    }

    /// Creates a client with the CAs, proxy and time limits of the store whose variables begin with
    /// `prefix`. Its requests contain the frontend's token, so the client follows no redirection.
    pub fn connect_issuer(&self, prefix: &'static str) -> Result<Client, CallError> {
        let mut values = ClientOptions::new();
        for (name, value) in self.of_store(prefix) {
            if let Ok(key) = name[prefix.len()..].parse() {
                values = values.with_config(key, value);
            }
        }
        let (values, bundle) = (values.with_allow_http(true), self.connector(prefix).bundle);
        let mut options = Options::of_store(prefix, &values, bundle.as_deref())?;
        options.follows_redirects = false;
        Client::new(options)
    }

    pub fn may_ask_metadata(&self) -> bool {
        let is_false = |value: &str| value.eq_ignore_ascii_case("false") || value == "0";
        self.get(&[METADATA_DISABLED]).is_none_or(is_false)
    }

    /// Returns the settings of the client whose variables begin with `prefix`, in lower case.
    fn of_store(&self, prefix: &'static str) -> impl Iterator<Item = (String, &str)> {
        // An empty variable is not set.
        let all = self.0.iter().filter(|(name, _)| self.get(&[name.as_str()]).is_some());
        let all = all.map(|(name, value)| (name.to_ascii_lowercase(), &**value));
        all.filter(move |(name, _)| name.starts_with(prefix))
    }

    /// Creates the client for a bucket. It connects at the first request, and repeats each request
    /// up to `retries` times.
    pub fn connect(
        &self,
        scheme: Scheme,
        bucket: &str,
        retries: usize,
    ) -> Result<Arc<dyn ObjectStore>, Error> {
        Ok(match scheme {
            Scheme::File => Arc::new(LocalFileSystem::new()),
            Scheme::S3 => Arc::new(self.connect_s3(bucket, retries)?),
            Scheme::Google => Arc::new(self.google(bucket, retries)?.build()?),
            Scheme::Azure => Arc::new(self.azure(bucket, retries)?.build()?),
        })
    }

    /// Returns the settings of the client for a bucket of Google Cloud.
    pub fn google(&self, bucket: &str, retries: usize) -> Result<GoogleCloudStorageBuilder, Error> {
        let own = google::resolve(self).map_err(refused)?;
        Ok(builder!(GoogleCloudStorageBuilder, "google_", own, bucket, retries))
    }

    /// Returns the settings of the client for a container of Azure.
    pub fn azure(&self, bucket: &str, retries: usize) -> Result<MicrosoftAzureBuilder, Error> {
        let own = azure::resolve(self, bucket).map_err(refused)?;
        Ok(builder!(MicrosoftAzureBuilder, "azure_", own, bucket, retries))
    }

    /// Works as [`connect`](Self::connect) for S3.
    pub fn connect_s3(&self, bucket: &str, retries: usize) -> Result<AmazonS3, Error> {
        builder!(AmazonS3Builder, "aws_", self, bucket, retries).build()
    }
}

/// Creates the connections of a client.
#[derive(Debug)]
struct Connector {
    prefix: &'static str,
    /// The path of a file with further CAs.
    bundle: Option<String>,
    may_ask_metadata: bool,
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> Result<HttpClient, Error> {
        let options = Options::of_store(self.prefix, options, self.bundle.as_deref());
        let client = options.and_then(Client::new).map(HttpClient::new);
        let client = client.map_err(|why| Error::Generic { store: OWN, source: why.into() })?;
        Ok(if self.may_ask_metadata { client } else { HttpClient::new(WithoutMetadata(client)) })
    }
}

/// Sends all requests but those to metadata services.
#[derive(Debug)]
struct WithoutMetadata(HttpClient);

#[tonic::async_trait]
impl HttpService for WithoutMetadata {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if METADATA_HEADERS.iter().any(|name| request.headers().contains_key(*name)) {
            // The library does not repeat errors of this kind.
            return Err(HttpError::new(HttpErrorKind::Unknown, std::io::Error::other(NO_KEYS)));
        }
        self.0.execute(request).await
    }
}
