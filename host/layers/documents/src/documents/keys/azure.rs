//! Checks the keys for Azure, and takes the variables of its portal and its command line.
//!
//! Other programs on the machine may use those variables. So they count only for their own
//! account, and only for what the variables of the library leave open.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use object_store::azure::AzureConfigKey::{self, AccessKey, AccountName, Endpoint, SasKey};
use reqwest::Url;

use crate::documents::buckets::{Variables, is_url};

const STRING: &str = "AZURE_STORAGE_CONNECTION_STRING";
const TOOL_ACCOUNT: &str = "AZURE_STORAGE_ACCOUNT";
const TOOL_KEY: &str = "AZURE_STORAGE_KEY";
/// The variables that the library does not know.
pub const OF_TOOLS: [&str; 3] = [STRING, TOOL_ACCOUNT, TOOL_KEY];

const ACCOUNT: &str = "AZURE_STORAGE_ACCOUNT_NAME";
const KEY: &str = "AZURE_STORAGE_ACCOUNT_KEY";
const SAS: &str = "AZURE_STORAGE_SAS_TOKEN";
const ENDPOINT: &str = "AZURE_STORAGE_ENDPOINT";
const EMULATOR: &str = "AZURE_STORAGE_USE_EMULATOR";
/// The settings that choose a way to log in.
const LOGINS: [AzureConfigKey; 8] = [
    AccessKey,
    SasKey,
    AzureConfigKey::Token,
    AzureConfigKey::ClientId,
    AzureConfigKey::UseAzureCli,
    AzureConfigKey::SkipSignature,
    AzureConfigKey::CredentialType,
    AzureConfigKey::UseEmulator,
];

/// Variables of the library, with their values.
type Taken = Vec<(&'static str, String)>;

fn set(variables: &Variables, wanted: AzureConfigKey) -> Option<(&str, &str)> {
    variables.last("azure_", |name| name.parse().ok() == Some(wanted))
}

/// Returns the variables for the container with this URL, under the names of the library.
pub fn resolve(variables: &Variables, bucket: &str) -> Result<Variables, String> {
    let of_url = bucket.split_once('@').and_then(|(_, host)| host.split('.').next());
    let account = of_url.or(set(variables, AccountName).map(|(_, name)| name));
    let resolved = match of_tools(variables) {
        Ok(taken) => joined(variables, taken, account),
        Err(_) if account.is_some() => variables.clone(),
        Err(why) => return Err(why),
    };
    check_forms(&resolved)?;
    let is_named = [AccountName, AzureConfigKey::UseEmulator].map(|key| set(&resolved, key));
    match of_url.is_some() || is_named.iter().any(Option::is_some) {
        true => Ok(resolved),
        false => Err(format!("the account is not known; set {ACCOUNT}, or {STRING}")),
    }
}

/// Checks the variables without a container.
pub fn check(variables: &Variables) -> Result<(), String> {
    let (taken, account) = (of_tools(variables)?, set(variables, AccountName).map(|(_, it)| it));
    if is_foreign(&taken, account) {
        return Err(format!(
            "{STRING} or {TOOL_ACCOUNT} names another account than {ACCOUNT}, so it does not count \
             for az://; remove one of them"
        ));
    }
    check_forms(&joined(variables, taken, account))
}

fn is_foreign(taken: &Taken, account: Option<&str>) -> bool {
    taken.iter().any(|(name, own)| *name == ACCOUNT && account.is_some_and(|it| it != own))
}

fn joined(variables: &Variables, taken: Taken, account: Option<&str>) -> Variables {
    let mut joined = variables.clone();
    if is_foreign(&taken, account) {
        return joined;
    }
    let logs_in =
        LOGINS.iter().any(|key| set(variables, *key).is_some_and(|(_, it)| it != "false"));
    let is_open = |name: &str| match name {
        ACCOUNT => true,
        ENDPOINT => set(variables, Endpoint).is_none() && !(logs_in && account.is_some()),
        _ => !logs_in,
    };
    let open = taken.into_iter().filter(|(name, _)| is_open(name));
    joined.0.extend(open.map(|(name, value)| (name.to_owned(), value)));
    joined
}

fn of_tools(variables: &Variables) -> Result<Taken, String> {
    if let Some(text) = variables.get(&[STRING]) {
        return connection(text).ok_or_else(|| {
            format!("{STRING} is no connection string; write AccountName=..;AccountKey=..")
        });
    }
    let taken = |(name, tool)| Some((name, variables.get(&[tool])?.to_owned()));
    Ok([(ACCOUNT, TOOL_ACCOUNT), (KEY, TOOL_KEY)].into_iter().filter_map(taken).collect())
}

fn connection(text: &str) -> Option<Taken> {
    let parts = text.split(';').filter(|part| !part.trim().is_empty());
    let parts: Vec<_> = parts.map(|part| part.split_once('=')).collect::<Option<_>>()?;
    let get = |wanted: &str| {
        let found = parts.iter().find(|(name, _)| name.trim().eq_ignore_ascii_case(wanted));
        found.map(|(_, value)| value.trim()).filter(|value| !value.is_empty())
    };
    if get("UseDevelopmentStorage").is_some_and(|flag| flag.eq_ignore_ascii_case("true")) {
        return Some(vec![(ACCOUNT, "devstoreaccount1".to_owned()), (EMULATOR, "true".to_owned())]);
    }
    // An emulator has the account in the path.
    let url = get("BlobEndpoint").and_then(|url| Url::parse(url).ok());
    let in_endpoint = url.as_ref().and_then(|url| match url.host_str()?.split_once(".blob.") {
        Some((name, _)) => Some(name),
        None => url.path_segments()?.next(),
    });
    let account = get("AccountName").or(in_endpoint)?;
    let scheme = get("DefaultEndpointsProtocol").unwrap_or("https");
    let of_suffix =
        get("EndpointSuffix").map(|suffix| format!("{scheme}://{account}.blob.{suffix}"));
    let endpoint = get("BlobEndpoint").or(of_suffix.as_deref());
    let is_name = !account.is_empty() && account.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let all = [
        (ACCOUNT, Some(account)),
        (KEY, get("AccountKey")),
        (SAS, get("SharedAccessSignature")),
        (ENDPOINT, endpoint),
    ];
    let all = all.into_iter().filter_map(|(name, value)| Some((name, value?.to_owned())));
    (is_name && endpoint.is_none_or(is_url)).then(|| all.collect())
}

/// Checks the key or the signature that is in force.
fn check_forms(variables: &Variables) -> Result<(), String> {
    let is_string =
        |value: &str| ["AccountKey=", "SharedAccessSignature="].iter().any(|it| value.contains(it));
    let others = [AzureConfigKey::Token, AzureConfigKey::CredentialType];
    if others.into_iter().any(|key| set(variables, key).is_some()) {
        return Ok(());
    }
    Err(match (set(variables, AccessKey), set(variables, SasKey)) {
        (Some((name, value)), _) | (None, Some((name, value))) if is_string(value) => {
            format!("{name} has a connection string; put that into {STRING}")
        }
        (Some((name, value)), _) if STANDARD.decode(value).is_err() => {
            format!("the key of the account ({name}) is not in base64; copy it from the portal")
        }
        (None, Some((name, value))) if is_url(value) => {
            format!("{name} has a whole URL; write only the part after the ?")
        }
        _ => return Ok(()),
    })
}
