//! Temporary keys for Azure: a signature for one folder, or for the whole container.
//!
//! Engines keep one signature for each account, and a signature has one folder and one set of
//! rights. Only an account with a hierarchical namespace accepts one for a folder. So the frontend
//! tries each signature before an engine gets it.

use std::time::{Duration, SystemTime};

use object_store::azure::{AzureConfigKey, AzureCredential, MicrosoftAzureBuilder};
use quorate_wire::percent_encode;
use reqwest::{Method, StatusCode};

use super::sas::{Grant, Key, SKEW, VERSION, time};
use super::{CONTAINER, Keys, TEMPORARY, described, fetch, since_epoch, unsuitable};
use crate::documents::StoreError;
use crate::documents::buckets::Variables;
use crate::documents::engine_keys::Settings;
use crate::documents::engine_keys::policy::outermost;
use crate::documents::engine_keys::temporary::Wanted;
use crate::documents::engine_keys::xml::element;
use crate::documents::stores::refused;
use crate::outside::Client;

/// Time for which a user delegation key is valid. Its signatures end earlier.
const DELEGATION_LIFETIME: Duration = Duration::from_secs(2 * 60 * 60);
/// The file for which the frontend asks to try a signature. The file need not exist.
const PROBE: &str = ".quorate-probe";

/// A container, and the key that signs for it.
pub struct Account {
    client: Client,
    name: String,
    /// The host by which engines look up a signature.
    host: String,
    container: String,
    /// The URL of the account's blob service.
    endpoint: String,
    key: Key,
}

impl Account {
    /// Gets a key for the container with this URL.
    pub async fn log_in(variables: &Variables, bucket: &str) -> Result<Self, StoreError> {
        let builder = variables.azure(bucket, 0).map_err(|error| variables.unusable(error))?;
        let setting = |key| builder.get_config_value(&key);
        let authority = bucket.split_once("://").map_or(bucket, |(_, rest)| rest);
        let (container, host) = match authority.split_once('@') {
            Some((container, host)) => (container, host.to_owned()),
            None => {
                let name = setting(AzureConfigKey::AccountName);
                let name = name.ok_or_else(|| refused("set AZURE_STORAGE_ACCOUNT_NAME"))?;
                (authority, format!("{name}.dfs.core.windows.net"))
            }
        };
        let is_emulated = setting(AzureConfigKey::UseEmulator).is_some_and(|flag| flag != "false");
        let endpoint = match setting(AzureConfigKey::Endpoint) {
            Some(url) => url.trim_end_matches('/').to_owned(),
            None if is_emulated => return Err(refused("an emulator needs AZURE_STORAGE_ENDPOINT")),
            None => format!("https://{}", host.replacen(".dfs.", ".blob.", 1)),
        };
        let client = variables.connect_issuer("azure_").map_err(refused)?;
        let key = signing_key(variables, builder, &client, &endpoint).await?;
        let name = host.split('.').next().unwrap_or_default().to_owned();
        Ok(Self { client, name, host, container: container.to_owned(), endpoint, key })
    }

    /// Returns a signature that the store has accepted, under the names that engines know.
    pub async fn keys(&self, wanted: &Wanted) -> Result<Keys, StoreError> {
        let grant = Grant {
            account: &self.name,
            container: &self.container,
            path: opened_path(wanted)?,
            writes: !wanted.written.is_empty(),
            needs_tls: self.endpoint.starts_with("https:"),
            now: SystemTime::now(),
            lifetime: wanted.lifetime(),
        };
        let token = self.key.sign(&grant);
        self.probe(grant.path, &token).await?;
        let expiry_ms = since_epoch(grant.now + grant.lifetime).as_secs() * 1000;
        let mut settings = Settings::from([
            ("adls.account-name".to_owned(), self.name.clone()),
            // Arrow appends this text to a URL as it is.
            ("adls.sas-token".to_owned(), format!("?{token}")),
        ]);
        for name in [&self.host, &self.name] {
            settings.insert(format!("adls.sas-token.{name}"), token.clone());
            settings.insert(format!("adls.sas-token-expires-at-ms.{name}"), expiry_ms.to_string());
        }
        Ok((settings, grant.lifetime))
    }

    async fn probe(&self, path: &str, token: &str) -> Result<(), StoreError> {
        let segments: Vec<_> = path.split('/').map(|it| percent_encode(it.as_bytes())).collect();
        let Self { client, endpoint, container, .. } = self;
        let url = format!("{endpoint}/{container}{}/{PROBE}?{token}", segments.join("/"));
        let (status, _) = fetch(client, client.request(Method::HEAD, &url)).await?;
        if status.is_success() || status == StatusCode::NOT_FOUND {
            return Ok(());
        }
        let reason = format!(
            "Azure refuses the signature ({status}). Check the frontend's clock, and its key or \
             its role Storage Blob Data Contributor"
        );
        Err(match path {
            "" => refused(reason),
            _ => unconfined(&format!(
                "{reason}. A SAS for a directory also needs a hierarchical namespace"
            )),
        })
    }
}

/// Returns the account's key if the frontend uses that, and else asks for a user delegation key.
async fn signing_key(
    variables: &Variables,
    builder: MicrosoftAzureBuilder,
    client: &Client,
    endpoint: &str,
) -> Result<Key, StoreError> {
    let own = builder.get_config_value(&AzureConfigKey::AccessKey);
    let store = builder.build().map_err(|error| variables.unusable(error))?;
    let credential = store.credentials().get_credential().await;
    let credential = credential.map_err(|error| variables.failed(error))?;
    let AzureCredential::BearerToken(token) = &*credential else {
        let lack = "give the frontend an identity of Entra ID, or AZURE_STORAGE_ACCOUNT_KEY";
        return own.as_deref().and_then(Key::of_account).ok_or_else(|| refused(lack));
    };
    let now = SystemTime::now();
    let body = format!(
        "<?xml version='1.0' encoding='utf-8'?>\n\
         <KeyInfo><Start>{}</Start><Expiry>{}</Expiry></KeyInfo>",
        time(now - SKEW),
        time(now + DELEGATION_LIFETIME)
    );
    let url = format!("{endpoint}/?restype=service&comp=userdelegationkey");
    let request = client.request(Method::POST, &url).bearer_auth(token).body(body);
    let request = request.header("x-ms-version", VERSION).header("content-type", "application/xml");
    let (status, answer) = fetch(client, request).await?;
    Key::delegated(&answer).filter(|_| status.is_success()).ok_or_else(|| {
        refused(format!(
            "Azure gives no user delegation key ({}). The frontend needs the role Storage Blob \
             Data Contributor on the whole account",
            described(status, element(&answer, "Code").as_deref())
        ))
    })
}

/// Returns the path of the folder that the signature opens. The container has an empty one.
fn opened_path(wanted: &Wanted) -> Result<&str, StoreError> {
    if wanted.setting(TEMPORARY) == Some(CONTAINER) {
        return Ok("");
    }
    let folders = outermost(&wanted.folders);
    let [folder] = folders[..] else {
        let count = folders.len();
        return Err(unconfined(&format!("the table has {count} locations, and a SAS opens one")));
    };
    if !wanted.written.is_empty() && !wanted.written.contains(folder) {
        return Err(unconfined(&format!("a SAS cannot write only a part of {folder}")));
    }
    // Azure drops a dot at the end of a name, and the rest may name another table's folder.
    if folder.path().is_empty() || folder.path().split('/').any(|name| name.ends_with('.')) {
        return Err(unconfined(&format!("no SAS can be limited to {folder}")));
    }
    Ok(folder.path())
}

fn unconfined(reason: &str) -> StoreError {
    unsuitable(format!(
        "{reason}. Give the engine keys of its own, or open the whole container with {TEMPORARY} \
         = {CONTAINER} in engine_keys_file"
    ))
}
