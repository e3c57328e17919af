//! The client of real stores: folders on disks, S3, Google Cloud Storage and Azure Blob Storage.

use std::ops::{Deref, Range};
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use futures_util::stream::BoxStream;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{Error, ObjectStore, ObjectStoreExt, PutMode, PutOptions};
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;

use super::choice::Choice;
use super::failure::{lacks_bucket, translated};
use super::keys::Keys;
use super::own_places::OwnPlaces;
use super::reload::LoadedKeys;
use super::store::SizeCheck;
use super::{
    Claim, DOCUMENT_BYTES_MAX, DocumentStore, Listed, Location, Scheme, StoreError, StoreErrorKind,
    disk, listing, ranges, survey,
};
use crate::config::Config;
use crate::config::secrets::Secrets;

/// The hint for a bucket that the default store lacks or refuses.
const NO_SECTION: &str = "no section [store URL] of the file with keys contains this location, so \
                          the default store was asked: ";

/// The folders and object stores that the keys of this frontend open. Clones share connections.
#[derive(Clone)]
pub struct Stores {
    keys: Arc<Keys>,
    open: Arc<Mutex<LoadedKeys>>,
    /// The mistake that the last look at the file has found, for callers that cannot wait.
    slip: Arc<parking_lot::Mutex<Option<String>>>,
    own: Arc<OwnPlaces>,
}

/// The client of one bucket, and the secrets that its errors may quote.
#[derive(Clone)]
pub(super) struct Bucket {
    client: Arc<dyn ObjectStore>,
    secrets: Arc<Secrets>,
    /// True if the default store is asked, although a file could name another one.
    lacks_section: bool,
}

impl Bucket {
    pub fn new(client: Arc<dyn ObjectStore>, secrets: Secrets) -> Self {
        Self { client, secrets: Arc::new(secrets), lacks_section: false }
    }

    /// Translates an error of this client.
    pub fn failed(&self, error: Error) -> StoreError {
        let may_be_elsewhere = self.lacks_section
            && (matches!(error, Error::PermissionDenied { .. }) || lacks_bucket(&error));
        let mut error = translated(error, &self.secrets);
        if may_be_elsewhere {
            error.reason.insert_str(0, NO_SECTION);
        }
        error
    }
}

impl Deref for Bucket {
    type Target = Arc<dyn ObjectStore>;

    fn deref(&self) -> &Self::Target {
        &self.client
    }
}

impl Stores {
    /// Creates the client. Takes keys and endpoints from `environment`, that is, variables such as
    /// `AWS_ACCESS_KEY_ID` or `AWS_ENDPOINT_URL`, and from lines `NAME=value` of `file`. The file
    /// overrides the environment, and a change of it is noticed after five seconds. A section
    /// `[store URL]` of the file has the endpoint and the keys for one bucket or folder.
    pub fn new(environment: impl Iterator<Item = (String, String)>, file: Option<PathBuf>) -> Self {
        Self {
            keys: Arc::new(Keys::new(environment, file)),
            open: Arc::default(),
            slip: Arc::default(),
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
        // A mistake may come before the first use of a store.
        let mut open = LoadedKeys::default();
        if let Ok((content, _)) = keys.load() {
            open.take(content);
        }
        Self { keys: Arc::new(keys), open: Arc::new(Mutex::new(open)), slip: Arc::default(), own }
    }

    /// Reads the keys now, and returns warnings about them. Blocks.
    ///
    /// # Errors
    /// If their file cannot be used.
    pub fn check_keys(&self) -> Result<Vec<String>, String> {
        self.keys.check()
    }

    /// Reads the keys now, and returns their stores if the keys are usable. Blocks.
    pub(super) fn read_choice(&self) -> Option<Choice> {
        self.keys.load().ok().map(|(content, _)| Choice::new(&content))
    }

    /// Returns the stores. After a mistake in the file, they are those of the last usable keys,
    /// unless a new section may be meant for `place`.
    pub(super) async fn choice(&self, place: Option<&Location>) -> Result<Arc<Choice>, StoreError> {
        let mut open = self.open.lock().await;
        self.refresh(&mut open).await;
        open.choice_for(place)
    }

    async fn refresh(&self, open: &mut LoadedKeys) {
        open.refresh(&self.keys).await;
        *self.slip.lock() = open.slip.as_ref().map(|slip| slip.reason.clone());
    }

    /// Returns the stores of the last usable keys, or an empty default store if there were none.
    /// Returns `None` if only the present, unusable file may have a section for the place.
    pub(super) async fn last_choice(&self, place: &Location) -> Option<Arc<Choice>> {
        let last = Arc::clone(&self.open.lock().await.choice);
        let had_section = last.of(place).folder.is_some();
        (had_section || !self.keys.has_sections().await).then_some(last)
    }

    /// Lets the next call read the keys again.
    #[cfg(test)]
    pub(super) async fn expire(&self) {
        self.open.lock().await.checked = None;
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
    ) -> Result<(Bucket, Path), StoreError> {
        let path = Path::parse(location.path());
        let path = path.map_err(|error| translated(error.into(), &Secrets::default()))?;
        if location.scheme() == Scheme::File {
            return Ok((Bucket::new(Arc::new(LocalFileSystem::new()), Secrets::default()), path));
        }
        let store = Arc::clone(self.choice(Some(location)).await?.of(location));
        let lacks_section = store.folder.is_none() && self.keys.has_file();
        Ok((Bucket { lacks_section, ..store.client(location, retries)? }, path))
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
            let check_size = Arc::new(|bytes| StoreError::check_size(bytes, DOCUMENT_BYTES_MAX));
            return get_object(self.clone(), location.clone(), check_size).boxed();
        }
        let location = location.clone();
        on_disk(move || disk::get(&location, DOCUMENT_BYTES_MAX))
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
            created.map(drop).map_err(|error| client.failed(error))
        };
        create.boxed()
    }

    fn get_in(
        &self,
        folder: &Location,
        location: &Location,
        check_size: SizeCheck,
    ) -> BoxFuture<'static, Result<Option<Bytes>, StoreError>> {
        if location.scheme() != Scheme::File {
            return get_object(self.clone(), location.clone(), check_size).boxed();
        }
        let (own, folder, location) = (Arc::clone(&self.own), folder.clone(), location.clone());
        on_disk(move || {
            own.check_document(&folder, &location)?;
            disk::check_links(&folder, &location)?;
            disk::get_checked(&location, &*check_size)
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
            if folder.scheme() != Scheme::S3 {
                return Ok(());
            }
            let store = Arc::clone(stores.choice(Some(&folder)).await?.of(&folder));
            if store.variables.mention(Scheme::S3) {
                return Ok(());
            }
            // A machine with a role is in AWS. Elsewhere, the user may mean another store.
            let Err(cause) = store.identity(folder.bucket()).await else { return Ok(()) };
            let reason = format!(
                "this frontend does not know where the store is. Set AWS_REGION for Amazon S3, or \
                 AWS_ENDPOINT_URL for another store, and the keys, in the environment or in \
                 storage_keys_file, where no section [store URL] contains this location. \
                 Properties of a catalog, such as aws.s3.endpoint, are for engines only. No role \
                 of the machine was found: {cause}"
            );
            Err(StoreError::new(StoreErrorKind::Unsuitable, reason))
        };
        check.boxed()
    }

    fn top_of_store(&self, place: &Location) -> BoxFuture<'static, Option<Location>> {
        if place.scheme() == Scheme::File {
            return ready(None).boxed();
        }
        let stores = self.clone();
        let place = place.clone();
        // If the keys cannot be read, the next request tells why.
        async move { stores.choice(Some(&place)).await.ok()?.top(&place).cloned() }.boxed()
    }

    fn slip_in_keys(&self) -> Option<String> {
        // An idle frontend must notice a mistake and its repair too. The lock allows one such task.
        if self.keys.has_file()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
            && let Ok(mut open) = Arc::clone(&self.open).try_lock_owned()
            && open.is_stale()
        {
            let stores = self.clone();
            runtime.spawn(async move { stores.refresh(&mut open).await });
        }
        self.slip.lock().clone()
    }

    fn delete(&self, location: &Location) -> BoxFuture<'static, Result<(), StoreError>> {
        let (stores, location) = (self.clone(), location.clone());
        let delete = async move {
            let (client, path) = stores.client(&location, 0).await?;
            match client.delete(&path).await {
                Ok(()) | Err(Error::NotFound { .. }) => Ok(()),
                Err(error) => Err(client.failed(error)),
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

/// Returns a document in a bucket. Does not load one whose size `check_size` refuses.
async fn get_object(
    stores: Stores,
    location: Location,
    check_size: SizeCheck,
) -> Result<Option<Bytes>, StoreError> {
    let (client, path) = stores.client(&location, 0).await?;
    let found = match client.get(&path).await {
        Err(error @ Error::NotFound { .. }) if !lacks_bucket(&error) => return Ok(None),
        found => found.map_err(|error| client.failed(error))?,
    };
    check_size(found.meta.size)?;
    found.bytes().await.map(Some).map_err(|error| client.failed(error))
}

/// Runs a call to a disk on a thread that may block, once the future is polled.
fn on_disk<T: Send + 'static>(
    call: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
) -> BoxFuture<'static, Result<T, StoreError>> {
    let interrupted = |_| Err(StoreError::new(StoreErrorKind::Unknown, "the call was interrupted"));
    async move { spawn_blocking(call).await.unwrap_or_else(interrupted) }.boxed()
}

#[cfg(test)]
mod tests {
    use super::*;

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
