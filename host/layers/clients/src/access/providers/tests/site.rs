//! A provider on loopback, and a frontend that trusts it.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};
use axum::extract::State;
use axum::response::Redirect;
use axum::routing::{get, post};
use axum::{Json, Router};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use parking_lot::Mutex;
use quorate_wire::Failure;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::access::{AccountSource, Login, Logins};
use crate::state_machine::{Accounts, DB_ADMIN};
use crate::types::{ExternalCommand, Integration, Properties, Published};

/// The numbers of the integration `company`, and of the group `data-team` with the role `db_admin`.
pub const ID: u64 = 100;
pub const GROUP: u64 = 101;
/// The time of the frontend, in seconds since 1970.
pub const NOW: u64 = 1_790_000_000;
pub const ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// A key that signs tokens.
pub struct Key {
    private: EncodingKey,
    pub jwk: Value,
}

impl Key {
    pub fn new(id: &str) -> Self {
        let pair = EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).unwrap();
        let private = EncodingKey::from_ec_der(pair.to_pkcs8v1().unwrap().as_ref());
        let jwk = json!(Jwk::from_encoding_key(&private, Algorithm::ES256).unwrap());
        Self { private, jwk: merged(jwk, json!({ "kid": id })) }
    }

    pub fn sign(&self, claims: &Value) -> String {
        self.sign_as("JWT", claims)
    }

    /// Signs a token whose header has this `typ`, or none if it is empty.
    pub fn sign_as(&self, typ: &str, claims: &Value) -> String {
        let mut header = Header::new(Algorithm::ES256);
        header.typ = (!typ.is_empty()).then(|| typ.to_owned());
        header.kid = self.jwk["kid"].as_str().map(str::to_owned);
        jsonwebtoken::encode(&header, claims, &self.private).unwrap()
    }
}

/// The answers of the provider.
#[derive(Default)]
pub struct Provider {
    pub keys: Mutex<Vec<Value>>,
    /// Members that replace those of the usual discovery document.
    pub document: Mutex<Value>,
    /// The token that `/answer` gives for every request.
    pub id_token: Mutex<String>,
    /// The number of requests for the keys.
    pub fetches: AtomicUsize,
}

/// The replicated state.
struct Source(Mutex<Arc<Accounts>>);

impl AccountSource for Source {
    fn accounts(&self) -> Arc<Accounts> {
        Arc::clone(&self.0.lock())
    }

    fn refresh(&self) -> BoxFuture<'_, ()> {
        std::future::ready(()).boxed()
    }

    fn now_us(&self) -> u64 {
        NOW * 1_000_000
    }

    fn run(&self, command: ExternalCommand) -> BoxFuture<'_, Result<(), Failure>> {
        let ExternalCommand::Publish { id, published, .. } = command else { panic!("{command:?}") };
        let accounts = Accounts::clone(&self.accounts());
        let integration = Integration { published, ..accounts.integrations()[&id].clone() };
        *self.0.lock() = Arc::new(accounts.with_integration(id, integration));
        std::future::ready(Ok(())).boxed()
    }
}

pub struct Site {
    pub issuer: String,
    pub provider: Arc<Provider>,
    /// The provider's first key.
    pub key: Key,
    pub logins: Arc<Logins>,
    source: Arc<Source>,
}

impl Site {
    /// Starts the provider. `changes` are those of the integration's [`properties`].
    pub async fn start(changes: &[(&str, &str)]) -> Self {
        let listener = TcpListener::bind((ADDRESS, 0)).await.unwrap();
        let issuer = format!("http://{}", listener.local_addr().unwrap());
        let (key, provider) = (Key::new("first"), Arc::new(Provider::default()));
        provider.keys.lock().push(key.jwk.clone());
        let routes = routes(&issuer).with_state(Arc::clone(&provider));
        tokio::spawn(axum::serve(listener, routes).into_future());
        let integration = Integration {
            name: "company".to_owned(),
            properties: properties(&issuer, changes),
            published: Published::default(),
            version: 0,
        };
        let accounts = Accounts::default().with_integration(ID, integration);
        let accounts = accounts.with_group(GROUP, "data-team", &[DB_ADMIN]);
        let source = Arc::new(Source(Mutex::new(Arc::new(accounts))));
        Self {
            issuer,
            provider,
            key,
            logins: Logins::new(Arc::<Source>::clone(&source), 3600),
            source,
        }
    }

    /// Changes properties of the integration.
    pub fn alter(&self, changes: &[(&str, &str)]) {
        let accounts = Accounts::clone(&self.source.accounts());
        let mut integration = accounts.integrations()[&ID].clone();
        integration.properties = integration.properties.with(&of(changes));
        *self.source.0.lock() = Arc::new(accounts.with_integration(ID, integration));
    }

    /// Returns a frontend that knows only the state.
    pub fn restarted(&self) -> Arc<Logins> {
        Logins::new(Arc::<Source>::clone(&self.source), 3600)
    }

    /// Returns valid claims of the user `ada`, with changes.
    pub fn claims(&self, changes: Value) -> Value {
        let (iss, exp, groups) = (&self.issuer, NOW + 60, ["data-team"]);
        let usual =
            json!({ "iss": iss, "aud": "quorate", "exp": exp, "sub": "ada", "groups": groups });
        merged(usual, changes)
    }

    pub fn token(&self, changes: Value) -> String {
        self.key.sign(&self.claims(changes))
    }

    pub async fn log_in(&self, changes: Value) -> Result<Login, Failure> {
        self.logins.with_token(&self.token(changes), ADDRESS).await
    }
}

/// Returns the properties of an integration, with changes.
pub fn properties(issuer: &str, changes: &[(&str, &str)]) -> Properties {
    let usual = [
        ("type", "jwt"),
        ("required_issuer", issuer),
        ("required_audience", "quorate"),
        ("algorithms", "ES256"),
    ];
    of(&usual).with(&of(changes))
}

fn of(pairs: &[(&str, &str)]) -> Properties {
    Properties(pairs.iter().map(|&(key, value)| (key.into(), value.into())).collect())
}

fn routes(issuer: &str) -> Router<Arc<Provider>> {
    let usual = json!({ "issuer": issuer, "jwks_uri": format!("{issuer}/keys") });
    let document = move |State(provider): State<Arc<Provider>>| {
        std::future::ready(Json(merged(usual.clone(), provider.document.lock().clone())))
    };
    let keys = async |State(provider): State<Arc<Provider>>| {
        provider.fetches.fetch_add(1, Ordering::Relaxed);
        Json(json!({ "keys": *provider.keys.lock() }))
    };
    let answer = async |State(provider): State<Arc<Provider>>, _form: String| {
        Json(json!({ "id_token": *provider.id_token.lock() }))
    };
    Router::new()
        .route("/answer", post(answer))
        .route("/.well-known/openid-configuration", get(document))
        .route("/keys", get(keys))
        .route("/moved", get(async || Redirect::temporary("/keys")))
        .route("/large", get(async || " ".repeat(2 << 20)))
        .route("/error", get(async || r#"{"error": "try again"}"#))
}

fn merged(mut object: Value, changes: Value) -> Value {
    if let Value::Object(changes) = changes {
        object.as_object_mut().unwrap().extend(changes);
    }
    object
}
