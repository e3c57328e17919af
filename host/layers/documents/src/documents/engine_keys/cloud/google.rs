//! Temporary keys for Google Cloud: the frontend's token, limited by a credential access boundary.

use std::path::Path;
use std::time::{Duration, SystemTime};

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};
use quorate_wire::percent_encode;
use reqwest::Method;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Value, json};

use super::{Keys, described, fetch, query, since_epoch};
use crate::documents::buckets::Variables;
use crate::documents::engine_keys::Settings;
use crate::documents::engine_keys::policy::outermost;
use crate::documents::engine_keys::temporary::{SERVICE, Wanted};
use crate::documents::keys::{off_thread, read_file};
use crate::documents::stores::refused;
use crate::documents::{Location, StoreError};
use crate::outside::Client;

const EXCHANGE_URL: &str = "https://sts.googleapis.com/v1/token";
const LOGIN_URL: &str = "https://oauth2.googleapis.com/token";
const SCOPE: &str = "https://www.googleapis.com/auth/cloud-platform";
const ACCESS_TOKEN: &str = "urn:ietf:params:oauth:token-type:access_token";
/// The longest time for which a token counts as valid.
const LIFETIME_MAX: Duration = Duration::from_secs(60 * 60);
/// The time for which a token counts as valid if Google names none, as for that of a person.
const LIFETIME_UNKNOWN: Duration = Duration::from_secs(20 * 60);

/// The frontend's own access token.
pub struct Account {
    client: Client,
    token: String,
}

impl Account {
    /// Gets the token for the bucket with this URL.
    pub async fn log_in(variables: &Variables, bucket: &str) -> Result<Self, StoreError> {
        let builder = variables.google(bucket, 0).map_err(|error| variables.unusable(error))?;
        let client = variables.connect_issuer("google_").map_err(refused)?;
        let Some(account) = service_account(&builder).await.map_err(refused)? else {
            let store = builder.build().map_err(|error| variables.unusable(error))?;
            let own = store.credentials().get_credential().await;
            let own = own.map_err(|error| variables.failed(error))?;
            return Ok(Self { client, token: own.bearer.clone() });
        };
        // The library would sign a token itself, and Google exchanges no such token.
        let lack = "the key of the service account lacks client_email or an RSA key in private_key";
        let assertion = assertion(&account).ok_or_else(|| refused(lack))?;
        let grant = "urn:ietf:params:oauth:grant-type:jwt-bearer";
        let form = [("grant_type", grant), ("assertion", &assertion)];
        let url = account["token_uri"].as_str().unwrap_or(LOGIN_URL);
        let advice = "Check the key of the service account, and the frontend's clock";
        let (token, _) = ask(&client, url, &form, advice).await?;
        Ok(Self { client, token })
    }

    /// Returns a token for the wanted folders, which ends with the frontend's own token.
    pub async fn keys(&self, wanted: &Wanted) -> Result<Keys, StoreError> {
        let now = SystemTime::now();
        // Google's library for Python also encodes the boundary twice. So a second decoding cannot
        // turn `%27` in the name of a folder into a quote.
        let options = percent_encode(boundary(wanted).to_string().as_bytes());
        let form = [
            ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
            ("requested_token_type", ACCESS_TOKEN),
            ("subject_token", &self.token),
            ("subject_token_type", ACCESS_TOKEN),
            ("options", &options),
        ];
        let url = wanted.setting(SERVICE).unwrap_or(EXCHANGE_URL);
        let advice = "Check that the frontend has the scope cloud-platform. For a table with many \
                      locations, give the engine keys of its own";
        let (token, valid) = ask(&self.client, url, &form, advice).await?;
        let expiry_ms = since_epoch(now + valid).as_millis().to_string();
        let settings = [("gcs.oauth2.token", token), ("gcs.oauth2.token-expires-at", expiry_ms)];
        Ok((Settings::from(settings.map(|(name, value)| (name.to_owned(), value))), valid))
    }
}

/// Returns the key of a service account, if the frontend logs in with one.
async fn service_account(builder: &GoogleCloudStorageBuilder) -> Result<Option<Value>, String> {
    use GoogleConfigKey::{ApplicationCredentials, BearerToken, ServiceAccount, ServiceAccountKey};
    let [token, text, file, default] =
        [BearerToken, ServiceAccountKey, ServiceAccount, ApplicationCredentials]
            .map(|key| builder.get_config_value(&key));
    let parse = |text: &str| match serde_json::from_str::<Value>(text) {
        Ok(key) => Ok((key, Vec::new())),
        Err(_) => Err("the key of the service account is no JSON".to_owned()),
    };
    let (key, _) = match (token, text, file.or(default)) {
        (None, Some(text), _) => parse(&text)?,
        (None, None, Some(file)) => {
            off_thread(move || read_file("Google's key", Path::new(&file), parse)).await?
        }
        _ => return Ok(None),
    };
    Ok(key["private_key"].is_string().then_some(key))
}

/// Returns the JWT with which a service account asks for an access token (RFC 7523).
fn assertion(account: &Value) -> Option<String> {
    let der = PrivateKeyDer::from_pem_slice(account["private_key"].as_str()?.as_bytes()).ok()?;
    let der = der.secret_der();
    let key = RsaKeyPair::from_pkcs8(der).or_else(|_| RsaKeyPair::from_der(der)).ok()?;
    let now = since_epoch(SystemTime::now());
    let header = json!({ "typ": "JWT", "alg": "RS256", "kid": account["private_key_id"] });
    let claims = json!({
        "iss": account["client_email"].as_str()?,
        "aud": LOGIN_URL,
        "scope": SCOPE,
        "iat": now.as_secs(),
        "exp": (now + LIFETIME_MAX).as_secs(),
    });
    let text = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    let mut signature = vec![0; key.public_modulus_len()];
    key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), text.as_bytes(), &mut signature).ok()?;
    Some(format!("{text}.{}", URL_SAFE_NO_PAD.encode(signature)))
}

/// Posts a form. Returns the token in the answer, and the time for which the token is valid.
async fn ask(
    client: &Client,
    url: &str,
    form: &[(&str, &str)],
    advice: &str,
) -> Result<(String, Duration), StoreError> {
    let request = client.request(Method::POST, url).body(query(form.iter().copied()));
    let request = request.header("content-type", "application/x-www-form-urlencoded");
    let (status, answer) = fetch(client, request).await?;
    let answer: Value = serde_json::from_str(&answer).unwrap_or_default();
    let token = answer["access_token"].as_str().filter(|it| status.is_success() && !it.is_empty());
    let Some(token) = token else {
        let cause = described(status, answer["error"].as_str());
        return Err(refused(format!("Google gives no token ({cause}). {advice}")));
    };
    let valid = answer["expires_in"].as_u64().map_or(LIFETIME_UNKNOWN, Duration::from_secs);
    Ok((token.to_owned(), valid.min(LIFETIME_MAX)))
}

/// Returns the boundary: a rule for the folders that are read, and one for those that are written.
fn boundary(wanted: &Wanted) -> Value {
    let bucket = wanted.folders.first().map_or("", Location::bucket);
    let bucket = bucket.replacen("gs://", "projects/_/buckets/", 1);
    // Without the last slash, a key for `orders` would open `orders2`.
    let within = |kind: &str, folder: &Location| {
        starts_with("resource.name", &format!("{bucket}/{kind}{}/", folder.path()))
    };
    let prefix = "api.getAttribute('storage.googleapis.com/objectListPrefix', '')";
    let lists = |folder: &Location| starts_with(prefix, &format!("{}/", folder.path())[1..]);
    let (read, written) = (outermost(&wanted.folders), outermost(&wanted.written));
    let read = read.into_iter().flat_map(|one| [within("objects", one), lists(one)]);
    // In a bucket with a hierarchical namespace, a new file may need a new folder.
    let written = written.into_iter().flat_map(|it| [within("objects", it), within("folders", it)]);
    let rule = |role: &str, conditions: Vec<String>| {
        (!conditions.is_empty()).then(|| {
            json!({
                "availableResource": format!("//storage.googleapis.com/{bucket}"),
                "availablePermissions": [format!("inRole:roles/storage.{role}")],
                "availabilityCondition": { "expression": conditions.join(" || ") },
            })
        })
    };
    let rules = [rule("objectViewer", read.collect()), rule("objectUser", written.collect())];
    let rules: Vec<_> = rules.into_iter().flatten().collect();
    json!({ "accessBoundary": { "accessBoundaryRules": rules } })
}

/// Returns a condition in CEL. A [`Location`] has no control character.
fn starts_with(subject: &str, text: &str) -> String {
    format!("{subject}.startsWith('{}')", text.replace('\\', r"\\").replace('\'', r"\'"))
}
