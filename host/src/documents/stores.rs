//! The client of real stores: folders on disks, S3, Google Cloud Storage and Azure Blob Storage.

use std::collections::BTreeMap;
use std::error::Error as _;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt, TryStreamExt};
use object_store::aws::AmazonS3Builder;
use object_store::azure::MicrosoftAzureBuilder;
use object_store::client::{HttpError, HttpErrorKind};
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{Error, ObjectStore, ObjectStoreExt, PutMode, PutOptions, RetryConfig};
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;

use super::keys::Keys;
use super::{
    Claim, DOCUMENT_BYTES_MAX, DocumentStore, Listed, Location, Scheme, StoreError, StoreErrorKind,
    disk,
};

/// Time after which changed keys are noticed.
const KEYS_FRESH: Duration = Duration::from_secs(5);
/// Maximum number of buckets whose connections stay open.
const BUCKETS_MAX: usize = 100;
/// Maximum number of times that the request for one page of a listing is repeated. Callers cannot
/// repeat it without the pages before.
const LIST_RETRIES: usize = 5;
/// Time limit for a request over HTTP, including the content.
const REQUEST_TIMEOUT: &str = "20 seconds";
/// Maximum length of the reason that a store gives, in bytes.
const REASON_BYTES_MAX: usize = 500;

/// The folders and object stores that the keys of this frontend open. Clones share connections.
#[derive(Clone)]
pub struct Stores {
    keys: Arc<Keys>,
    open: Arc<Mutex<Open>>,
}

/// Open clients, by bucket and number of retries, and the keys that they were opened with.
#[derive(Default)]
struct Open {
    checked: Option<Instant>,
    settings: Vec<(String, String)>,
    clients: BTreeMap<(String, usize), Arc<dyn ObjectStore>>,
}

impl Stores {
    /// Creates the client. Takes keys and endpoints from `environment`, that is, variables such as
    /// `AWS_ACCESS_KEY_ID` or `AWS_ENDPOINT_URL`, and from lines `NAME=value` of `file`. The file
    /// overrides the environment, and a change of it is noticed after five seconds.
    pub fn new(environment: impl Iterator<Item = (String, String)>, file: Option<PathBuf>) -> Self {
        Self { keys: Arc::new(Keys::new(environment, file)), open: Arc::default() }
    }

    /// Creates the client with the environment of this process.
    pub fn of_process(file: Option<PathBuf>) -> Self {
        // `std::env::vars` panics if any variable is not UTF-8.
        let variables = std::env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        });
        Self::new(variables, file)
    }

    /// Returns the client for a location, and the path there. The client repeats each request up to
    /// `retries` times.
    async fn client(
        &self,
        location: &Location,
        retries: usize,
    ) -> Result<(Arc<dyn ObjectStore>, Path), StoreError> {
        let path = Path::parse(location.path()).map_err(|error| translated(error.into()))?;
        if location.scheme() == Scheme::File {
            return Ok((Arc::new(LocalFileSystem::new()), path));
        }
        let mut open = self.open.lock().await;
        if open.checked.is_none_or(|checked| checked.elapsed() >= KEYS_FRESH) {
            let refused = |reason| StoreError::new(StoreErrorKind::Refused, reason);
            let settings = self.keys.read().await.map_err(refused)?;
            open.checked = Some(Instant::now());
            if settings != open.settings || open.clients.len() > BUCKETS_MAX {
                *open = Open { settings, clients: BTreeMap::new(), ..*open };
            }
        }
        let bucket = (location.bucket().to_owned(), retries);
        if let Some(client) = open.clients.get(&bucket) {
            return Ok((Arc::clone(client), path));
        }
        let client = connect(location.scheme(), &bucket, &open.settings).map_err(translated)?;
        open.clients.insert(bucket, Arc::clone(&client));
        Ok((client, path))
    }
}

/// Creates the client for a bucket. It connects at the first request.
fn connect(
    scheme: Scheme,
    (bucket, retries): &(String, usize),
    settings: &[(String, String)],
) -> Result<Arc<dyn ObjectStore>, Error> {
    let retry = RetryConfig { max_retries: *retries, ..RetryConfig::default() };
    let timeout = ("timeout".to_owned(), REQUEST_TIMEOUT.to_owned());
    let settings = || [&timeout].into_iter().chain(settings);
    // Each client ignores the variables of the others.
    macro_rules! build {
        ($builder:ty, $prefix:literal) => {{
            let builder = <$builder>::new().with_url(bucket).with_retry(retry);
            let set = |builder: $builder, (name, value): &(String, String)| {
                let name = name.to_ascii_lowercase();
                let is_own = name == "timeout" || name.starts_with($prefix);
                match name.parse() {
                    Ok(key) if is_own => builder.with_config(key, value),
                    _ => builder,
                }
            };
            Arc::new(settings().fold(builder, set).build()?)
        }};
    }
    Ok(match scheme {
        Scheme::File => Arc::new(LocalFileSystem::new()),
        Scheme::S3 => build!(AmazonS3Builder, "aws_"),
        Scheme::Google => build!(GoogleCloudStorageBuilder, "google_"),
        Scheme::Azure => build!(MicrosoftAzureBuilder, "azure_"),
    })
}

/// Repeats only listings. The caller repeats all other requests, because it must know if an earlier
/// one may have taken effect.
impl DocumentStore for Stores {
    fn get(&self, location: &Location) -> BoxFuture<'static, Result<Option<Bytes>, StoreError>> {
        let (stores, location) = (self.clone(), location.clone());
        if location.scheme() == Scheme::File {
            return on_disk(move || disk::get(&location));
        }
        let get = async move {
            let (client, path) = stores.client(&location, 0).await?;
            let found = match client.get(&path).await {
                Err(Error::NotFound { .. }) => return Ok(None),
                found => found.map_err(translated)?,
            };
            if found.meta.size > DOCUMENT_BYTES_MAX as u64 {
                return Err(StoreError::too_large());
            }
            found.bytes().await.map(Some).map_err(translated)
        };
        get.boxed()
    }

    fn create(
        &self,
        location: &Location,
        content: Bytes,
    ) -> BoxFuture<'static, Result<(), StoreError>> {
        let (stores, location) = (self.clone(), location.clone());
        if location.scheme() == Scheme::File {
            return on_disk(move || disk::create(&location, &content));
        }
        let create = async move {
            let (client, path) = stores.client(&location, 0).await?;
            let options = PutOptions { mode: PutMode::Create, ..PutOptions::default() };
            let created = client.put_opts(&path, content.into(), options).await;
            created.map(drop).map_err(translated)
        };
        create.boxed()
    }

    fn get_in(
        &self,
        folder: &Location,
        location: &Location,
    ) -> BoxFuture<'static, Result<Option<Bytes>, StoreError>> {
        if location.scheme() != Scheme::File {
            return self.get(location);
        }
        let (folder, location) = (folder.clone(), location.clone());
        on_disk(move || {
            disk::check_links(&folder, &location)?;
            disk::get(&location)
        })
    }

    fn create_in(
        &self,
        claim: &Claim,
        location: &Location,
        content: Bytes,
    ) -> BoxFuture<'static, Result<(), StoreError>> {
        if location.scheme() != Scheme::File {
            return self.create(location, content);
        }
        let (claim, location) = (claim.clone(), location.clone());
        on_disk(move || {
            disk::check_claim(&claim)?;
            disk::check_links(&claim.folder, &location)?;
            disk::create(&location, &content)
        })
    }

    fn delete(&self, location: &Location) -> BoxFuture<'static, Result<(), StoreError>> {
        let (stores, location) = (self.clone(), location.clone());
        let delete = async move {
            let (client, path) = stores.client(&location, 0).await?;
            match client.delete(&path).await {
                Ok(()) | Err(Error::NotFound { .. }) => Ok(()),
                Err(error) => Err(translated(error)),
            }
        };
        delete.boxed()
    }

    fn list(&self, folder: &Location) -> BoxStream<'static, Result<Listed, StoreError>> {
        let (stores, folder) = (self.clone(), folder.clone());
        let open = async move {
            let (client, path) = stores.client(&folder, LIST_RETRIES).await?;
            let found = client.list(Some(&path)).map_err(translated);
            let listed = move |meta: object_store::ObjectMeta| {
                let location = format!("{}/{}", folder.bucket(), meta.location);
                // Skip names that no document can have.
                let location = Location::parse(&location).ok();
                let (bytes, created_us) = (meta.size, meta.last_modified.timestamp_micros());
                ready(Ok(location.map(|location| Listed { location, bytes, created_us })))
            };
            Ok(found.try_filter_map(listed))
        };
        stream::once(open).try_flatten().boxed()
    }

    fn resolve(&self, location: &Location) -> BoxFuture<'static, Result<Location, StoreError>> {
        if location.scheme() != Scheme::File {
            return ready(Ok(location.clone())).boxed();
        }
        let location = location.clone();
        on_disk(move || disk::resolve(&location))
    }
}

/// Runs a call to a disk on a thread that may block, once the future is polled.
fn on_disk<T: Send + 'static>(
    call: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
) -> BoxFuture<'static, Result<T, StoreError>> {
    let interrupted = |_| Err(StoreError::new(StoreErrorKind::Unknown, "the call was interrupted"));
    async move { spawn_blocking(call).await.unwrap_or_else(interrupted) }.boxed()
}

/// Translates an error, so that it tells if the call may have taken effect.
fn translated(error: Error) -> StoreError {
    let kind = match &error {
        Error::AlreadyExists { .. } | Error::Precondition { .. } => StoreErrorKind::Exists,
        Error::NotFound { .. }
        | Error::PermissionDenied { .. }
        | Error::Unauthenticated { .. }
        | Error::NotSupported { .. }
        | Error::NotImplemented { .. }
        | Error::InvalidPath { .. }
        | Error::UnknownConfigurationKey { .. } => StoreErrorKind::Refused,
        _ => kind_of(&error),
    };
    let mut reason = error.to_string();
    // S3 adds the keys of the request, even a session token.
    let end = reason.find("</Message>").unwrap_or(REASON_BYTES_MAX).min(REASON_BYTES_MAX);
    reason.truncate(reason.floor_char_boundary(end));
    StoreError::new(kind, reason)
}

/// Returns the kind of an error by its causes: a request over HTTP, or a system call.
fn kind_of(error: &Error) -> StoreErrorKind {
    let mut cause = error.source();
    while let Some(error) = cause {
        if let Some(error) = error.downcast_ref::<HttpError>() {
            return match error.kind() {
                HttpErrorKind::Connect => StoreErrorKind::Unavailable,
                _ => StoreErrorKind::Unknown,
            };
        }
        if error.is::<io::Error>() {
            return StoreErrorKind::Refused;
        }
        cause = error.source();
    }
    StoreErrorKind::Unknown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_disk_and_a_missing_key_are_not_tried_again_and_a_lost_connection_is() {
        let caused = |source| translated(Error::Generic { store: "test", source });
        let full = caused(Box::new(io::Error::from(io::ErrorKind::StorageFull)));
        assert_eq!(full.kind, StoreErrorKind::Refused);
        assert!(full.reason.contains("no storage space"), "{full}");
        let http = |kind| caused(Box::new(HttpError::new(kind, io::Error::other("x")))).kind;
        assert_eq!(http(HttpErrorKind::Connect), StoreErrorKind::Unavailable);
        assert_eq!(http(HttpErrorKind::Timeout), StoreErrorKind::Unknown);
        let denied = Error::Unauthenticated { path: "x".to_owned(), source: "y".into() };
        assert_eq!(translated(denied).kind, StoreErrorKind::Refused);
    }

    #[test]
    fn an_error_does_not_repeat_the_keys_that_a_store_returns() {
        let body = "<Code>ExpiredToken</Code><Message>Expired.</Message><Token-0>secret</Token-0>";
        let expired = Error::Unauthenticated { path: "x".to_owned(), source: body.into() };
        let reason = translated(expired).reason;
        assert!(reason.ends_with("Expired.") && !reason.contains("secret"), "{reason}");
    }

    #[tokio::test]
    async fn each_kind_of_bucket_has_a_client_with_its_own_keys() {
        let keys = [
            ("AWS_ACCESS_KEY_ID", "a"),
            ("AWS_SECRET_ACCESS_KEY", "b"),
            ("AWS_ENDPOINT_URL", "http://127.0.0.1:1"),
            ("AWS_ALLOW_HTTP", "true"),
            ("GOOGLE_SKIP_SIGNATURE", "true"),
            ("AZURE_STORAGE_ACCOUNT_NAME", "c"),
            ("AZURE_SKIP_SIGNATURE", "true"),
        ];
        let keys = keys.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let stores = Stores::new(keys.into_iter(), None);
        for url in ["s3://b/x", "gs://b/x", "az://b/x", "abfss://b@c.dfs.core.windows.net/x"] {
            let location = Location::parse(url).expect("the URL is valid");
            let client = stores.client(&location, 0).await;
            assert!(client.is_ok(), "{url}: {:?}", client.err());
        }
        let location = Location::parse("s3://b/x").expect("the URL is valid");
        let error = stores.get(&location).await.expect_err("nobody listens on port 1");
        assert_eq!(error.kind, StoreErrorKind::Unavailable, "{error}");
    }
}
