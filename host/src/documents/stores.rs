//! The client of real stores: folders on disks, S3, Google Cloud Storage and Azure Blob Storage.

use std::collections::BTreeMap;
use std::error::Error as _;
use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use futures_util::stream::BoxStream;
use object_store::aws::{AwsCredential, AwsCredentialProvider};
use object_store::client::{HttpClient, HttpError, HttpErrorKind};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{Error, ObjectStore, ObjectStoreExt, PutMode, PutOptions};
use tokio::sync::{Mutex, MutexGuard};
use tokio::task::spawn_blocking;

use super::buckets::{NO_KEYS, Variables};
use super::keys::Keys;
use super::own_places::OwnPlaces;
use super::{
    Claim, DOCUMENT_BYTES_MAX, DocumentStore, Listed, Location, Scheme, StoreError, StoreErrorKind,
    disk, listing, ranges, survey,
};
use crate::config::Config;
use crate::outside::CallError;

/// Time after which changed keys are noticed.
const KEYS_FRESH: Duration = Duration::from_secs(5);
/// Maximum number of buckets whose connections stay open.
const BUCKETS_MAX: usize = 100;
/// Maximum length of the reason that a store gives, in bytes.
const REASON_BYTES_MAX: usize = 500;

/// The folders and object stores that the keys of this frontend open. Clones share connections.
#[derive(Clone)]
pub struct Stores {
    keys: Arc<Keys>,
    open: Arc<Mutex<Open>>,
    own: Arc<OwnPlaces>,
}

/// Open clients, by bucket and number of retries, and the keys that they were opened with.
#[derive(Default)]
pub(super) struct Open {
    checked: Option<Instant>,
    pub variables: Variables,
    clients: BTreeMap<(String, usize), Arc<dyn ObjectStore>>,
    /// The source of this frontend's own keys for AWS, which renews those that expire.
    identity: Option<AwsCredentialProvider>,
    sts: Option<HttpClient>,
}

impl Stores {
    /// Creates the client. Takes keys and endpoints from `environment`, that is, variables such as
    /// `AWS_ACCESS_KEY_ID` or `AWS_ENDPOINT_URL`, and from lines `NAME=value` of `file`. The file
    /// overrides the environment, and a change of it is noticed after five seconds.
    pub fn new(environment: impl Iterator<Item = (String, String)>, file: Option<PathBuf>) -> Self {
        Self {
            keys: Arc::new(Keys::new(environment, file)),
            open: Arc::default(),
            own: Arc::default(),
        }
    }

    /// Creates the client with the environment of this process.
    pub fn of_process(file: Option<PathBuf>) -> Self {
        Self::new(environment(), file)
    }

    /// Creates the client of a frontend, which keeps documents out of the frontend's own folders.
    pub fn of_frontend(config: &Config) -> Self {
        let mut keys = Keys::new(environment(), config.storage_keys_file.clone());
        keys.forbids_metadata = !config.storage_keys_from_metadata;
        let own = Arc::new(OwnPlaces::new(config.own_places()));
        Self { keys: Arc::new(keys), open: Arc::default(), own }
    }

    /// Reads the keys now, and returns warnings about them. Blocks.
    ///
    /// # Errors
    /// If their file cannot be used.
    pub fn check_keys(&self) -> Result<Vec<String>, String> {
        self.keys.check()
    }

    /// Returns the open clients. Closes them first if the keys have changed.
    pub(super) async fn open(&self) -> Result<MutexGuard<'_, Open>, StoreError> {
        let mut open = self.open.lock().await;
        if open.checked.is_none_or(|checked| checked.elapsed() >= KEYS_FRESH) {
            let variables = Variables(self.keys.read().await.map_err(refused)?);
            if variables != open.variables || open.clients.len() > BUCKETS_MAX {
                *open = Open { variables, ..Open::default() };
            }
            open.checked = Some(Instant::now());
        }
        Ok(open)
    }

    /// Returns the keys with which this frontend uses a bucket of S3, and its variables.
    pub(super) async fn identity(
        &self,
        bucket: &str,
    ) -> Result<(Arc<AwsCredential>, Variables), StoreError> {
        let (provider, variables) = {
            let mut open = self.open().await?;
            let provider = match open.identity.clone() {
                Some(provider) => provider,
                None => {
                    let client = open.variables.connect_s3(bucket, 0).map_err(refused)?;
                    Arc::clone(open.identity.insert(Arc::clone(client.credentials())))
                }
            };
            (provider, open.variables.clone())
        };
        Ok((provider.get_credential().await.map_err(translated)?, variables))
    }

    /// Returns the client for the service that issues temporary keys.
    pub(super) async fn sts(&self) -> Result<HttpClient, StoreError> {
        let mut open = self.open().await?;
        let client = open.sts.clone().map_or_else(|| open.variables.connect_sts(), Ok);
        Ok(open.sts.insert(client.map_err(refused)?).clone())
    }

    /// Checks the claim and the place, and then writes there, all on one thread.
    fn write_on_disk(
        &self,
        claim: &Claim,
        place: &Location,
        write: impl FnOnce(&Location) -> Result<(), StoreError> + Send + 'static,
    ) -> BoxFuture<'static, Result<(), StoreError>> {
        let (own, claim, place) = (Arc::clone(&self.own), claim.clone(), place.clone());
        on_disk(move || {
            disk::check_claim(&claim)?;
            own.check_document(&claim.folder, &place)?;
            disk::check_links(&claim.folder, &place)?;
            write(&place)
        })
    }

    /// Returns the client for a location, and the path there. The client repeats each request up to
    /// `retries` times.
    pub(super) async fn client(
        &self,
        location: &Location,
        retries: usize,
    ) -> Result<(Arc<dyn ObjectStore>, Path), StoreError> {
        let path = Path::parse(location.path()).map_err(|error| translated(error.into()))?;
        if location.scheme() == Scheme::File {
            return Ok((Arc::new(LocalFileSystem::new()), path));
        }
        let mut open = self.open().await?;
        let bucket = (location.bucket().to_owned(), retries);
        if let Some(client) = open.clients.get(&bucket) {
            return Ok((Arc::clone(client), path));
        }
        let client = open.variables.connect(location.scheme(), &bucket.0, retries);
        let client = client.map_err(refused)?;
        open.clients.insert(bucket, Arc::clone(&client));
        Ok((client, path))
    }
}

/// Returns the variables of this process. `std::env::vars` would panic if one is not UTF-8.
fn environment() -> impl Iterator<Item = (String, String)> {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
}

/// Returns the error for settings with which no client can be made.
pub(super) fn refused(reason: impl ToString) -> StoreError {
    StoreError::new(StoreErrorKind::Refused, reason.to_string())
}

/// Repeats only listings, and reads and deletions whose connection breaks. The caller repeats all
/// else, because it must know if an earlier request may have taken effect.
impl DocumentStore for Stores {
    fn get(&self, location: &Location) -> BoxFuture<'static, Result<Option<Bytes>, StoreError>> {
        if location.scheme() != Scheme::File {
            return get_object(self.clone(), location.clone(), DOCUMENT_BYTES_MAX).boxed();
        }
        let location = location.clone();
        on_disk(move || disk::get(&location))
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
        self.get_small_in(folder, location, DOCUMENT_BYTES_MAX)
    }

    fn get_small_in(
        &self,
        folder: &Location,
        location: &Location,
        bytes_max: usize,
    ) -> BoxFuture<'static, Result<Option<Bytes>, StoreError>> {
        if location.scheme() != Scheme::File {
            return get_object(self.clone(), location.clone(), bytes_max).boxed();
        }
        let (own, folder, location) = (Arc::clone(&self.own), folder.clone(), location.clone());
        on_disk(move || {
            own.check_document(&folder, &location)?;
            disk::check_links(&folder, &location)?;
            disk::get_small(&location, bytes_max)
        })
    }

    fn get_range_in(
        &self,
        folder: &Location,
        file: &Location,
        range: Range<u64>,
    ) -> BoxFuture<'static, Result<Option<Bytes>, StoreError>> {
        if file.scheme() != Scheme::File {
            return ranges::in_bucket(self.clone(), file.clone(), range).boxed();
        }
        let (own, folder, file) = (Arc::clone(&self.own), folder.clone(), file.clone());
        on_disk(move || {
            own.check_document(&folder, &file)?;
            ranges::on_disk(&folder, &file, range)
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
        self.write_on_disk(claim, location, move |location| disk::create(location, &content))
    }

    fn create_folder_in(
        &self,
        claim: &Claim,
        folder: &Location,
    ) -> BoxFuture<'static, Result<(), StoreError>> {
        if folder.scheme() != Scheme::File {
            return ready(Ok(())).boxed();
        }
        self.write_on_disk(claim, folder, disk::create_folder)
    }

    fn check_folder(&self, folder: &Location) -> BoxFuture<'static, Result<(), StoreError>> {
        let (stores, folder) = (self.clone(), folder.clone());
        if folder.scheme() == Scheme::File {
            return on_disk(move || stores.own.check_folder(&folder));
        }
        let check = async move {
            if folder.scheme() != Scheme::S3 || stores.open().await?.variables.mention_s3() {
                return Ok(());
            }
            // A machine with a role is in AWS. Elsewhere, the user may mean another store.
            let Err(cause) = stores.identity(folder.bucket()).await else { return Ok(()) };
            let reason = format!(
                "this frontend does not know where the store is. Set AWS_REGION for Amazon S3, or \
                 AWS_ENDPOINT_URL for another store, and the keys, in the environment or in \
                 storage_keys_file. Properties of a catalog, such as aws.s3.endpoint, are for \
                 engines only. No role of the machine was found: {cause}"
            );
            Err(StoreError::new(StoreErrorKind::Unsuitable, reason))
        };
        check.boxed()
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
        listing::list(self, folder)
    }

    fn is_empty_in(
        &self,
        claimed: &Location,
        folder: &Location,
    ) -> BoxFuture<'static, Result<bool, StoreError>> {
        if folder.scheme() != Scheme::File {
            return survey::in_bucket(self.clone(), folder.clone()).boxed();
        }
        let (own, claimed, folder) = (Arc::clone(&self.own), claimed.clone(), folder.clone());
        on_disk(move || {
            own.check_document(&claimed, &folder)?;
            survey::on_disk(&claimed, &folder)
        })
    }

    fn resolve(&self, location: &Location) -> BoxFuture<'static, Result<Location, StoreError>> {
        if location.scheme() != Scheme::File {
            return ready(Ok(location.clone())).boxed();
        }
        let location = location.clone();
        on_disk(move || disk::resolve(&location))
    }
}

/// Returns a document in a bucket. Does not load one of more than `bytes_max`.
async fn get_object(
    stores: Stores,
    location: Location,
    bytes_max: usize,
) -> Result<Option<Bytes>, StoreError> {
    let (client, path) = stores.client(&location, 0).await?;
    let found = match client.get(&path).await {
        Err(error @ Error::NotFound { .. }) if !lacks_bucket(&error) => return Ok(None),
        found => found.map_err(translated)?,
    };
    if found.meta.size > bytes_max as u64 {
        return Err(StoreError::too_large(found.meta.size, bytes_max));
    }
    found.bytes().await.map(Some).map_err(translated)
}

/// Returns whether the store lacks the whole bucket, which says nothing about a file: the bucket
/// may be in another store. The codes are those of S3 and Google Cloud, and that of Azure.
pub(super) fn lacks_bucket(error: &Error) -> bool {
    let text = error.to_string();
    ["<Code>NoSuchBucket<", "<Code>ContainerNotFound<"].iter().any(|code| text.contains(code))
}

/// Runs a call to a disk on a thread that may block, once the future is polled.
fn on_disk<T: Send + 'static>(
    call: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
) -> BoxFuture<'static, Result<T, StoreError>> {
    let interrupted = |_| Err(StoreError::new(StoreErrorKind::Unknown, "the call was interrupted"));
    async move { spawn_blocking(call).await.unwrap_or_else(interrupted) }.boxed()
}

/// Translates an error, so that it tells if the call may have taken effect.
pub(super) fn translated(error: Error) -> StoreError {
    if let Some(call) = CallError::within(&error) {
        let kind = if call.is_lasting() { StoreErrorKind::Refused } else { kind_of(&error) };
        return StoreError::new(kind, call.to_string());
    }
    let mut reason = error.to_string();
    if reason.contains(NO_KEYS) {
        return StoreError::new(StoreErrorKind::Refused, NO_KEYS);
    }
    let kind = match &error {
        Error::AlreadyExists { .. } | Error::Precondition { .. } => StoreErrorKind::Exists,
        Error::NotFound { .. }
        | Error::PermissionDenied { .. }
        | Error::Unauthenticated { .. }
        | Error::NotSupported { .. }
        | Error::NotImplemented { .. }
        | Error::InvalidPath { .. }
        | Error::UnknownConfigurationKey { .. } => StoreErrorKind::Refused,
        _ => kind_of_answer(&reason).unwrap_or_else(|| kind_of(&error)),
    };
    if kind == StoreErrorKind::Throttled {
        reason.insert_str(0, "the store throttles requests or is overloaded: ");
    }
    // S3 adds the keys of the request, even a session token.
    let end = reason.find("</Message>").unwrap_or(REASON_BYTES_MAX).min(REASON_BYTES_MAX);
    reason.truncate(reason.floor_char_boundary(end));
    StoreError::new(kind, reason)
}

/// Returns the kind of an error by the store's answer, if there was one. The library keeps the type
/// with the status to itself, so this reads its text.
fn kind_of_answer(text: &str) -> Option<StoreErrorKind> {
    if text.contains("Received redirect without LOCATION") {
        return Some(StoreErrorKind::Refused);
    }
    let (_, answer) = text.split_once("non-2xx status code: ")?;
    Some(match answer.get(..3)?.parse::<u16>().ok()? {
        429 | 503 => StoreErrorKind::Throttled,
        // S3 and its KMS give these the status 400.
        400 if answer.contains("Throttling") => StoreErrorKind::Throttled,
        400 if answer.contains("RequestTimeout") => StoreErrorKind::Unknown,
        408 | 499 => StoreErrorKind::Unknown,
        300..=498 | 501 | 507 => StoreErrorKind::Refused,
        _ => StoreErrorKind::Unknown,
    })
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
    async fn an_endpoint_without_a_scheme_is_an_error() {
        let keys = [
            ("AWS_ACCESS_KEY_ID", "a"),
            ("AWS_SECRET_ACCESS_KEY", "b"),
            ("AWS_ENDPOINT_URL", "127.0.0.1:1"),
            ("AWS_EC2_METADATA_DISABLED", "true"),
        ];
        let keys = keys.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let location = Location::parse("s3://b/x").expect("the URL is valid");
        let found = Stores::new(keys.into_iter(), None).get(&location).await;
        assert!(found.is_err_and(|error| error.reason.contains("AWS_ENDPOINT_URL must be a URL")));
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
            ("AWS_EC2_METADATA_DISABLED", "true"),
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
