//! Tokens: secrets with which programs log in instead of a password.
//!
//! An **API token** (`qrt_..`) has 256 random bits. The replicated state contains its SHA-256, its
//! roles and its expiry.
//!
//! A **login token** (`qrl_..`) is valid for `login_token_seconds`. Clients get it for a
//! password, as OAuth2 demands. The state does not contain it. Instead, every frontend can check
//! it, also right after a failover, because it carries all that is needed, encrypted:
//!
//! - The key is derived from the stored hash of the password or API token. So the login token ends
//!   when the password is changed or the API token is dropped.
//! - It contains the proof of the password (see `password`). The proof cannot be derived from the
//!   state. So a thief of a backup cannot make login tokens, as he could if they were only signed
//!   with a key from the state.
//! - A thief of a login token cannot read the proof in it, and can use the token only until it
//!   ends. Only with both, a token and the state, could he log in until the password is changed.
//!
//! The proof of an empty password is empty, so anybody can make a login token for a user without a
//! password. Such a token counts only where the empty password itself does.

use aws_lc_rs::aead::{AES_256_GCM, Aad, NONCE_LEN, Nonce, RandomizedNonceKey};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use quorate_wire::{Codec, codec};
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

use crate::access::password::is_proof;
use crate::state_machine::Accounts;

/// The beginning of an API token. Tools that search for leaked secrets recognise it.
const API_PREFIX: &str = "qrt_";
/// The beginning of a login token.
const LOGIN_PREFIX: &str = "qrl_";
/// The beginning of a provider's token: `{"` in Base64.
const JWT_PREFIX: &str = "eyJ";
/// The length of an API token, in characters. The other tokens are longer.
const TOKEN_CHARS_MIN: usize = 47;
/// Maximum length of a token, in characters.
const TOKEN_CHARS_MAX: usize = 8 << 10;
/// Separates the keys of login tokens from other hashes.
const DOMAIN: &str = "quorate: key of login tokens, version 1\n";

/// The secret for which a client gets a login token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Credential {
    /// The password of the user with this number.
    Password(u64),
    /// The API token with this number.
    Token(u64),
}
codec!(enum Credential { 0 = Password(user), 1 = Token(id) });

/// The encrypted content of a login token.
#[derive(PartialEq, Eq)]
pub(super) struct Claims {
    /// The numbers of the active roles.
    pub roles: Vec<u64>,
    /// The time from which the login token is invalid, in microseconds since 1970.
    pub expires_us: u64,
    /// The proof of the password, or the API token.
    pub proof: Vec<u8>,
}
codec!(struct Claims { roles, expires_us, proof });

/// A login token, which is not decrypted yet.
pub(super) struct Sealed {
    pub credential: Credential,
    nonce: [u8; NONCE_LEN],
    claims: Vec<u8>,
}
codec!(struct Sealed { credential, nonce, claims });

/// Creates an API token. Returns its text, which only the client may keep, and its SHA-256 for the
/// replicated state.
pub fn new_api_token() -> (String, [u8; 32]) {
    let secret: [u8; 32] = rand::random();
    let token = format!("{API_PREFIX}{}", URL_SAFE_NO_PAD.encode(secret));
    let sha256 = hash(&token);
    (token, sha256)
}

/// Returns whether a text has the form of a provider's token.
pub(crate) fn resembles_jwt(text: &str) -> bool {
    text.len() >= TOKEN_CHARS_MIN && text.starts_with(JWT_PREFIX) && text.split('.').count() == 3
}

/// Returns the name of a refused user for messages and logs. Other services take a token in the
/// place of the name, so clients send it there, too.
pub(crate) fn without_token(name: &str) -> &str {
    if begins_with_token(name) { "<a token; send it as the password>" } else { name }
}

/// Returns whether the first word of a text has the form of a token, with or without quotes.
pub(crate) fn begins_with_token(text: &str) -> bool {
    let text = text.trim_start().trim_start_matches(['\'', '"', '`']);
    [API_PREFIX, LOGIN_PREFIX, JWT_PREFIX].into_iter().any(|prefix| text.starts_with(prefix))
        && text.bytes().take_while(u8::is_ascii_graphic).nth(TOKEN_CHARS_MIN - 1).is_some()
}

/// Returns the hash by which the state knows an API token, or `None` if the text is none.
pub(super) fn api_token_hash(text: &str) -> Option<[u8; 32]> {
    is_token(text, API_PREFIX).then(|| hash(text))
}

impl Credential {
    /// Returns the number of the user whom the secret belongs to. Returns `None` if the user or the
    /// API token was dropped.
    pub fn user(self, accounts: &Accounts) -> Option<u64> {
        match self {
            Self::Password(user) => accounts.users().contains_key(&user).then_some(user),
            Self::Token(id) => accounts.tokens().get(&id).map(|token| token.user),
        }
    }

    /// Returns the time from which the secret is invalid, in microseconds since 1970.
    pub fn expires_us(self, accounts: &Accounts) -> u64 {
        match self {
            Self::Password(_) => u64::MAX,
            Self::Token(id) => accounts.tokens().get(&id).map_or(0, |token| token.expires_us),
        }
    }

    /// Checks a proof of the secret.
    pub fn accepts(self, proof: &[u8], accounts: &Accounts) -> bool {
        match self {
            Self::Password(user) => {
                !accounts.refuses_passwords(user)
                    && accounts.users().get(&user).is_some_and(|it| is_proof(&it.verifier, proof))
            }
            Self::Token(id) => {
                let token = accounts.tokens().get(&id);
                token.is_some_and(|token| hash(proof).ct_eq(&token.sha256).into())
            }
        }
    }

    /// Returns the key of the login tokens that were issued for the secret.
    fn key(self, accounts: &Accounts) -> Option<RandomizedNonceKey> {
        let key = Sha256::new().chain_update(DOMAIN);
        let key = match self {
            Self::Password(user) => {
                let verifier = &accounts.users().get(&user)?.verifier;
                key.chain_update(&verifier.native).chain_update(&verifier.sha2)
            }
            Self::Token(id) => key.chain_update(accounts.tokens().get(&id)?.sha256),
        };
        RandomizedNonceKey::new(&AES_256_GCM, &key.finalize()).ok()
    }
}

impl Sealed {
    /// Reads a login token. Returns `None` if the text is none.
    pub fn parse(text: &str) -> Option<Self> {
        if !is_token(text, LOGIN_PREFIX) {
            return None;
        }
        let bytes = URL_SAFE_NO_PAD.decode(&text[LOGIN_PREFIX.len()..]).ok()?;
        Self::unpack(&bytes).ok()
    }

    /// Decrypts the content. Returns `None` if the secret has changed since the token was issued,
    /// or if the token was not sealed for `user`.
    pub fn open(mut self, accounts: &Accounts, user: Option<u64>) -> Option<Claims> {
        let key = self.credential.key(accounts)?;
        let context = context(self.credential, user);
        let nonce = Nonce::assume_unique_for_key(self.nonce);
        Claims::unpack(key.open_in_place(nonce, context, &mut self.claims).ok()?).ok()
    }
}

/// Creates a login token. With a `user`, it only serves to act for that user. Returns `None` if its
/// owner or the API token was dropped.
pub(super) fn seal(
    credential: Credential,
    claims: &Claims,
    accounts: &Accounts,
    user: Option<u64>,
) -> Option<String> {
    let key = credential.key(accounts)?;
    let mut claims = claims.pack();
    let context = context(credential, user);
    let nonce = key.seal_in_place_append_tag(context, &mut claims).ok()?;
    let sealed = Sealed { credential, nonce: *nonce.as_ref(), claims };
    Some(format!("{LOGIN_PREFIX}{}", URL_SAFE_NO_PAD.encode(sealed.pack())))
}

/// Returns the data that the seal covers beside the claims.
fn context(credential: Credential, user: Option<u64>) -> Aad<Vec<u8>> {
    let mut context = credential.pack();
    context.extend(user.into_iter().flat_map(u64::to_be_bytes));
    Aad::from(context)
}

fn is_token(text: &str, prefix: &str) -> bool {
    text.starts_with(prefix) && text.len() <= TOKEN_CHARS_MAX
}

fn hash(token: impl AsRef<[u8]>) -> [u8; 32] {
    Sha256::digest(token).into()
}
