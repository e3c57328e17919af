//! Chooses the store of a location. All clients, temporary keys and signatures take this choice.
//!
//! The section with the longest URL around the location counts, and else the default variables. A
//! user can choose a location, but only the file pairs keys with an endpoint.

use std::collections::BTreeMap;
use std::sync::Arc;

use object_store::aws::{AwsCredential, AwsCredentialProvider};
use object_store::client::HttpClient;
use parking_lot::Mutex;

use super::buckets::{METADATA_DISABLED, Variables};
use super::keys::s3::{self, OWN_ENDPOINT, VIRTUAL_HOSTED};
use super::keys::sections::{Content, Section};
use super::stores::Bucket;
use super::{Location, StoreError};

/// Maximum number of clients of one store whose connections stay open.
const CLIENTS_MAX: usize = 100;
/// Parts of the names of variables that describe the machine and its network, and no store.
const OF_MACHINE: [&str; 6] = [
    "_CA_BUNDLE",
    "_PROXY_",
    "_TIMEOUT",
    "AWS_METADATA_ENDPOINT",
    "AZURE_MSI_ENDPOINT",
    "AWS_CONTAINER_",
];
/// The variables with which a frontend logs in at AWS.
const LOGIN: [&str; 8] = [
    "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SESSION_TOKEN",
    "AWS_TOKEN",
    "AWS_ROLE_ARN",
    "AWS_ROLE_SESSION_NAME",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_ENDPOINT_URL_STS",
];

/// The stores of one version of the keys.
#[derive(Default)]
pub(super) struct Choice {
    pub default: Arc<Store>,
    sections: BTreeMap<Location, Arc<Store>>,
}

/// An endpoint with its keys, and the clients that were opened with both.
#[derive(Default)]
pub(super) struct Store {
    /// The URL of its section. The default store has none.
    pub folder: Option<Location>,
    pub variables: Variables,
    clients: Mutex<BTreeMap<Purpose, Bucket>>,
    /// The source of this frontend's own keys for S3, which renews those that expire.
    identity: Mutex<Option<AwsCredentialProvider>>,
    sts: Mutex<Option<HttpClient>>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Purpose {
    bucket: String,
    retries: usize,
}

impl Choice {
    pub fn new(Content { default, sections, .. }: &Content) -> Self {
        let entry = |section: &Section| {
            (section.folder.clone(), Arc::new(Store::of_section(section, default)))
        };
        Self {
            default: Arc::new(Store { variables: default.clone(), ..Store::default() }),
            sections: sections.iter().map(entry).collect(),
        }
    }

    /// Returns the store of a place.
    pub fn of(&self, place: &Location) -> &Arc<Store> {
        // A folder is sorted before those inside it.
        let innermost = self.sections.iter().rfind(|(folder, _)| place.is_in(folder));
        innermost.map_or(&self.default, |(_, store)| store)
    }

    /// Returns the folder around a place above which another store begins, or no known one.
    pub fn top(&self, place: &Location) -> Option<&Location> {
        let (folder, store) = self.sections.iter().find(|(folder, _)| place.is_in(folder))?;
        let scheme = place.scheme();
        (store.variables.address(scheme) != self.default.variables.address(scheme))
            .then_some(folder)
    }

    /// Returns whether parts of a folder lie in different stores.
    pub fn is_divided(&self, folder: &Location) -> bool {
        let inside = self.sections.iter().filter(|(inner, _)| inner.is_in(folder));
        let stores = inside.map(|(_, store)| store).chain([self.of(folder)]);
        let mut addresses = stores.filter_map(|store| store.variables.address(folder.scheme()));
        addresses.next().is_some_and(|first| addresses.any(|other| other != first))
    }
}

impl Store {
    /// Completes a section. The default keys pass only from one region of AWS to another.
    fn of_section(Section { folder, variables: own }: &Section, default: &Variables) -> Self {
        let shares_login = !own.has_login() && own.is_at_aws() && default.is_at_aws();
        let is_shared = |name: &str| {
            let is_of_machine = OF_MACHINE.iter().any(|it| name.contains(it));
            is_of_machine || shares_login && LOGIN.contains(&name)
        };
        let shared = default.0.iter().filter(|(name, _)| is_shared(name));
        let mut variables = Variables(shared.chain(&own.0).cloned().collect());
        if !default.may_ask_metadata() {
            variables.0.push((METADATA_DISABLED.to_owned(), "true".to_owned()));
        }
        let mut store = Self { folder: Some(folder.clone()), variables, ..Self::default() };
        // The library expects the bucket in the endpoint, where engines add it themselves.
        if let Some(start) = store.start_of_host()
            && let Some(endpoint) = store.endpoint()
        {
            store.variables.0.push((OWN_ENDPOINT.to_owned(), endpoint.replacen("://", &start, 1)));
        }
        store
    }

    /// Returns `://bucket.`, if a section has its bucket in the host name.
    fn start_of_host(&self) -> Option<String> {
        let folder = self.folder.as_ref().filter(|_| self.variables.is_on(VIRTUAL_HOSTED))?;
        Some(format!("{}.", folder.bucket().strip_prefix("s3")?))
    }

    /// Returns the endpoint of S3 as engines take it, if the variables name one.
    pub fn endpoint(&self) -> Option<String> {
        let endpoint = s3::normal(self.variables.s3_endpoint()?);
        Some(match self.start_of_host() {
            Some(start) => endpoint.replacen(&start, "://", 1),
            None => endpoint,
        })
    }

    /// Returns the client for the bucket of a place, which repeats a request up to `retries` times.
    pub fn client(&self, place: &Location, retries: usize) -> Result<Bucket, StoreError> {
        let purpose = Purpose { bucket: place.bucket().to_owned(), retries };
        let mut clients = self.clients.lock();
        if let Some(client) = clients.get(&purpose) {
            return Ok(client.clone());
        }
        let client = self.variables.connect(place.scheme(), place.bucket(), retries);
        let client = client.map_err(|error| self.variables.unusable(error))?;
        let client = Bucket::new(client, self.variables.secrets());
        if clients.len() >= CLIENTS_MAX {
            clients.pop_first();
        }
        clients.insert(purpose, client.clone());
        Ok(client)
    }

    /// Returns the keys with which this frontend uses a bucket of S3.
    pub async fn identity(&self, bucket: &str) -> Result<Arc<AwsCredential>, StoreError> {
        let connect = || Ok(Arc::clone(self.variables.connect_s3(bucket, 0)?.credentials()));
        let provider = self.kept(&self.identity, connect)?;
        provider.get_credential().await.map_err(|error| self.variables.failed(error))
    }

    /// Returns the client for the service that issues temporary keys.
    pub fn sts(&self) -> Result<HttpClient, StoreError> {
        self.kept(&self.sts, || self.variables.connect_sts())
    }

    fn kept<T: Clone>(
        &self,
        slot: &Mutex<Option<T>>,
        connect: impl FnOnce() -> object_store::Result<T>,
    ) -> Result<T, StoreError> {
        let mut slot = slot.lock();
        let client = slot.take().map_or_else(connect, Ok);
        Ok(slot.insert(client.map_err(|error| self.variables.unusable(error))?).clone())
    }
}
