//! Temporary keys for Azure and Google Cloud, which come from the frontend's own identity.

mod azure;
mod google;
mod sas;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quick_cache::sync::Cache;
use quorate_wire::{Failure, errors, percent_encode};
use reqwest::{RequestBuilder, StatusCode};
use tokio::time::Instant;

use super::Settings;
use super::temporary::{ANSWER_BYTES_MAX, ROLE, Wanted};
use crate::config::reader::letters;
use crate::documents::buckets::Variables;
use crate::documents::choice::Store;
use crate::documents::{Location, Scheme, StoreError, StoreErrorKind};
use crate::outside::Client;

/// The setting that asks for temporary keys. Its value says what they open.
pub const TEMPORARY: &str = "temporary";
pub const TABLE: &str = "table";
pub const CONTAINER: &str = "container";

/// Parts of the names of settings that log in to a store, without punctuation.
const LOGINS: [&str; 7] =
    ["secret", "token", "credential", "connectionstring", "accountkey", "accesskey", "jsonkey"];
/// Time for which one login at the cloud serves further tables.
const ACCOUNT_FRESH: Duration = Duration::from_secs(60);
/// Maximum number of buckets whose logins are kept.
const ACCOUNTS_MAX: usize = 1000;
/// Maximum length of a cloud's code for an error, in characters.
const CODE_CHARS_MAX: usize = 64;

/// Settings with keys, and the time for which the keys are valid.
type Keys = (Settings, Duration);
/// A login, and the time when it was made.
type Kept = Arc<(Account, Instant)>;

/// The frontend's login for one bucket.
enum Account {
    Azure(azure::Account),
    Google(google::Account),
}

/// Gets keys from both clouds. Clones share their logins.
#[derive(Clone)]
pub struct Clouds {
    accounts: Arc<Cache<(Variables, String), Kept>>,
}

impl Clouds {
    pub fn new() -> Self {
        Self { accounts: Arc::new(Cache::new(ACCOUNTS_MAX)) }
    }

    /// Makes one attempt to get keys.
    ///
    /// # Errors
    /// [`StoreErrorKind::Unsuitable`] if no key can be limited to the folders.
    pub async fn keys(self, wanted: Wanted, store: Arc<Store>) -> Result<Keys, StoreError> {
        let first =
            wanted.folders.first().ok_or_else(|| unsuitable("the table has no location"))?;
        let (keys, valid) = match &self.account(first, &store).await?.0 {
            Account::Azure(account) => account.keys(&wanted).await?,
            Account::Google(account) => account.keys(&wanted).await?,
        };
        let mut settings = wanted.settings;
        settings.retain(|name, _| name.contains('.') && !name.starts_with("sts."));
        settings.extend(keys);
        Ok((settings, valid))
    }

    async fn account(&self, folder: &Location, store: &Store) -> Result<Kept, StoreError> {
        let key = (store.variables.clone(), folder.bucket().to_owned());
        self.accounts.remove_if(&key, |kept| kept.1.elapsed() >= ACCOUNT_FRESH);
        let (variables, bucket) = &key;
        let log_in = async {
            let account = match folder.scheme() {
                Scheme::Azure => Account::Azure(azure::Account::log_in(variables, bucket).await?),
                _ => Account::Google(google::Account::log_in(variables, bucket).await?),
            };
            Ok(Arc::new((account, Instant::now())))
        };
        self.accounts.get_or_insert_async(&key, log_in).await
    }
}

/// Checks a section of the file that has [`TEMPORARY`]. Other sections pass.
pub fn check(folder: &Location, settings: &Settings) -> Result<(), String> {
    let Some(extent) = settings.get(TEMPORARY) else { return Ok(()) };
    let logs_in =
        |name: &&String| *name == ROLE || LOGINS.iter().any(|part| letters(name).contains(part));
    let fault = match (folder.scheme(), extent.as_str(), settings.keys().find(logs_in)) {
        (Scheme::S3 | Scheme::File, ..) => {
            format!("has {TEMPORARY}, which is for Azure and Google Cloud; S3 takes {ROLE}")
        }
        (.., Some(name)) => format!(
            "has both {TEMPORARY} and {name}, which engines would get; put the frontend's own \
             keys into storage_keys_file"
        ),
        (_, TABLE, _) | (Scheme::Azure, CONTAINER, _) => return Ok(()),
        _ => format!("needs {TEMPORARY} = {TABLE}, or on Azure {TEMPORARY} = {CONTAINER}"),
    };
    Err(format!("the section of {folder} {fault}"))
}

/// Returns the error for an engine, which repeats its request only if the store is at fault.
pub fn failure(error: &StoreError) -> Failure {
    let code = match error.kind {
        StoreErrorKind::Unsuitable => errors::INVALID_ARGUMENT,
        _ => errors::STORAGE_UNREACHABLE,
    };
    Failure::of(code, format!("engines get no temporary keys for this table: {error}"))
}

fn unsuitable(reason: impl ToString) -> StoreError {
    StoreError::new(StoreErrorKind::Unsuitable, reason.to_string())
}

/// Sends a request once. An answer that asks for a repetition is an error.
async fn fetch(
    client: &Client,
    request: RequestBuilder,
) -> Result<(StatusCode, String), StoreError> {
    let (status, body) = client.fetch(request, ANSWER_BYTES_MAX).await.map_err(|error| {
        let kind =
            if error.is_lasting() { StoreErrorKind::Refused } else { StoreErrorKind::Unavailable };
        StoreError::new(kind, error.to_string())
    })?;
    if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS {
        let reason = format!("the cloud answers {status}; try again later");
        return Err(StoreError::new(StoreErrorKind::Throttled, reason));
    }
    Ok((status, String::from_utf8_lossy(&body).into_owned()))
}

/// Describes a refusal by its code. The text beside the code may repeat a token of the request.
fn described(status: StatusCode, code: Option<&str>) -> String {
    let code = code.filter(|code| code.len() <= CODE_CHARS_MAX);
    code.map_or_else(|| status.to_string(), |code| format!("{status}, {code}"))
}

fn since_epoch(time: SystemTime) -> Duration {
    time.duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// Writes parameters as the query of a URL, or as a form.
fn query<'a>(parameters: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let pairs =
        parameters.map(|(name, text)| format!("{name}={}", percent_encode(text.as_bytes())));
    pairs.collect::<Vec<_>>().join("&")
}
