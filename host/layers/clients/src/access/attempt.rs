//! The login of a client that gives a user name first.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use quorate_sql::AuthMethod;
use quorate_wire::Failure;
use subtle::ConstantTimeEq;

use crate::access::password::{self, PASSWORD_BYTES_MAX, Scramble, is_sha2_answer};
use crate::access::pauses::UnderWay;
use crate::access::token::Credential;
use crate::access::{Known, Login, Logins, login_by_password, work_with};
use crate::state_machine::Accounts;
use crate::types::Verifier;

/// A login that has begun.
pub struct Attempt<'a> {
    logins: &'a Logins,
    name: String,
    address: IpAddr,
    /// The last answer that [`with_known_password`](Self::with_known_password) has counted as a
    /// wrong password, with its scramble.
    wrong: Mutex<Option<(Scramble, Vec<u8>)>>,
    /// Keeps further logins waiting while the outcome of this one is unknown.
    _under_way: UnderWay<'a>,
}

/// Data by which a client shows that it knows the password.
#[derive(Clone, Copy)]
enum Evidence<'a> {
    /// The password itself.
    Password(&'a [u8]),
    /// The answer of `mysql_native_password` to a scramble.
    Answer(Scramble, &'a [u8]),
}

/// The account that a login is for.
#[derive(Clone, PartialEq, Eq)]
struct Candidate {
    /// The number of the user. `None` if there is no such user, or if it has no password.
    /// `verifier` is then one that no password fits.
    user: Option<u64>,
    verifier: Verifier,
}

impl<'a> Attempt<'a> {
    pub(super) fn new(
        logins: &'a Logins,
        name: &str,
        address: IpAddr,
        under_way: UnderWay<'a>,
    ) -> Self {
        let name = name.to_owned();
        Self { logins, name, address, wrong: Mutex::default(), _under_way: under_way }
    }

    /// Returns the name of the user.
    pub fn user(&self) -> &str {
        &self.name
    }

    /// Returns the method that the client must use: `wanted`, unless the account has only the
    /// other.
    pub fn method(&self, wanted: AuthMethod) -> AuthMethod {
        let verifier = Candidate::find(&self.logins.accounts(), &self.name, self.address).verifier;
        match (verifier.native.is_empty(), verifier.sha2.is_empty()) {
            // Only a token needs no name, and only this method delivers it.
            _ if self.name.is_empty() => AuthMethod::CachingSha2Password,
            (false, true) => AuthMethod::MysqlNativePassword,
            (true, false) => AuthMethod::CachingSha2Password,
            _ => wanted,
        }
    }

    /// Checks the answer of a client to a scramble with the method `mysql_native_password`. The
    /// answer for an empty password is empty.
    ///
    /// # Errors
    /// 1045 if the user does not exist or the password is wrong.
    pub async fn with_answer(&self, scramble: Scramble, answer: &[u8]) -> Result<Login, Failure> {
        match answer {
            [] => self.with_password(b"").await,
            answer => self.with(Evidence::Answer(scramble, answer)).await,
        }
    }

    /// Checks the answer of a client to a scramble with the method `caching_sha2_password`. Returns
    /// `None` if it is wrong, or if this frontend has not seen the password yet. Then the client
    /// must send the password.
    pub fn with_known_password(&self, scramble: &Scramble, answer: &[u8]) -> Option<Login> {
        let accounts = self.logins.accounts();
        let candidate = Candidate::find(&accounts, &self.name, self.address);
        let (known, user) = (self.logins.known(&candidate)?, candidate.user?);
        if !is_sha2_answer(&known, scramble, answer) {
            // The client learns from the next step that the password is wrong.
            self.logins.pauses.failed(&self.name, self.address);
            *self.wrong.lock() = Some((*scramble, answer.to_vec()));
            return None;
        }
        self.logins.pauses.succeeded(&self.name, self.address);
        login_by_password(&accounts, user).filter(|login| self.logins.admits(login))
    }

    /// Checks a password, or a token of the user instead.
    ///
    /// # Errors
    /// 1045 if the user does not exist or the password is wrong.
    pub async fn with_password(&self, password: &[u8]) -> Result<Login, Failure> {
        self.with(Evidence::Password(password)).await
    }

    async fn with(&self, evidence: Evidence<'_>) -> Result<Login, Failure> {
        let login = self.verify(evidence).await?;
        if self.logins.admits(&login) {
            return Ok(login);
        }
        self.logins.require_recent().await?;
        self.verify(evidence).await
    }

    async fn verify(&self, evidence: Evidence<'_>) -> Result<Login, Failure> {
        let Self { logins, name, address, .. } = self;
        let (mut checked, mut refreshed) = (None, Ok(()));
        for is_fresh in [false, true] {
            if is_fresh {
                refreshed = logins.refresh().await;
            }
            let accounts = logins.accounts();
            let token = evidence.text().unwrap_or_default();
            let login = logins.find_token(&accounts, token, *address);
            if let Some(login) =
                login.filter(|login| name.is_empty() || login.account.name == *name)
            {
                self.forgive(token);
                return Ok(login);
            }
            let candidate = Candidate::find(&accounts, name, *address);
            // The same check again would only take time.
            if checked.as_ref() == Some(&candidate) {
                break;
            }
            if logins.check(&candidate, evidence).await?
                && let Some(login) =
                    candidate.user.and_then(|user| login_by_password(&accounts, user))
            {
                logins.pauses.succeeded(name, *address);
                return Ok(login);
            }
            if checked.is_none() {
                // Counts even if the client does not wait for the refusal.
                logins.pauses.failed(name, *address);
            }
            checked = Some(candidate);
        }
        refreshed?;
        Err(logins.deny(name, *address, !matches!(evidence, Evidence::Password([]))))
    }

    /// Takes back the failure that [`with_known_password`](Self::with_known_password) has counted,
    /// if the client had answered with this token. With any other answer, it has tried a password.
    fn forgive(&self, token: &str) {
        let Some((scramble, answer)) = self.wrong.lock().take() else { return };
        if is_sha2_answer(&password::double_hash(token.as_bytes()), &scramble, &answer) {
            self.logins.pauses.forgive(&self.name, self.address);
        }
    }
}

impl<'a> Evidence<'a> {
    /// Returns the password if it is text.
    fn text(self) -> Option<&'a str> {
        match self {
            Self::Password(password) => str::from_utf8(password).ok(),
            Self::Answer(..) => None,
        }
    }
}

impl Logins {
    /// Returns the [`double_hash`](password::double_hash) of an account's password, if this
    /// frontend has seen the password.
    fn known(&self, candidate: &Candidate) -> Option<[u8; 32]> {
        let known = self.known.get(&Credential::Password(candidate.user?))?;
        let (verifier, double_hash) = known.password.as_ref()?;
        (*verifier == candidate.verifier).then_some(*double_hash)
    }

    /// Checks the data of a client against an account.
    async fn check(&self, candidate: &Candidate, evidence: Evidence<'_>) -> Result<bool, Failure> {
        let verifier = &candidate.verifier;
        let password = match evidence {
            Evidence::Answer(scramble, answer) => {
                return Ok(password::is_native_answer(verifier, &scramble, answer));
            }
            Evidence::Password(password) => password,
        };
        if password.len() > PASSWORD_BYTES_MAX {
            return Ok(false);
        }
        let double_hash = password::double_hash(password);
        let is_known =
            || self.known(candidate).is_some_and(|known| known.ct_eq(&double_hash).into());
        if is_known() {
            return Ok(true);
        }
        // The permit is kept until the password is known, for the other logins that wait for one.
        let (proof, _worker) = if password::is_slow(verifier) {
            let worker = self.worker().await;
            // After a failover, all connections of an application log in at once.
            if is_known() {
                return Ok(true);
            }
            let (verifier, password) = (verifier.clone(), password.to_vec());
            work_with(worker, move || password::prove(&verifier, &password)).await?
        } else {
            (password::prove(verifier, password), None)
        };
        let Some(proof) = proof else { return Ok(false) };
        if let Some(user) = candidate.user {
            let password = Some((verifier.clone(), double_hash));
            let known = Arc::new(Known { proof, password });
            self.known.insert(Credential::Password(user), known);
        }
        Ok(true)
    }
}

impl Candidate {
    fn find(accounts: &Accounts, name: &str, address: IpAddr) -> Self {
        let user = accounts.match_user(name, address);
        match user.and_then(|id| Some((id, &accounts.users().get(&id)?.verifier))) {
            Some((id, verifier)) if !accounts.refuses_passwords(id) => {
                Self { user, verifier: verifier.clone() }
            }
            Some((_, verifier)) => Self { user: None, verifier: decoy(Some(verifier)) },
            None => Self { user: None, verifier: decoy(model(accounts, name)) },
        }
    }
}

/// Returns the verifier of an existing user whom an unknown name chooses, always the same. So
/// nobody can tell from the method whether a user exists.
fn model<'a>(accounts: &'a Accounts, name: &str) -> Option<&'a Verifier> {
    let mut hasher = DefaultHasher::new();
    name.hash(&mut hasher);
    let newest = accounts.users().last_key_value().map_or(0, |(id, _)| *id);
    let begin = hasher.finish() % (newest + 1);
    let mut users = accounts.users().range(begin..).chain(accounts.users());
    let found =
        users.find(|(id, user)| !user.verifier.is_empty() || accounts.refuses_passwords(**id));
    found.map(|(_, user)| &user.verifier)
}

/// Returns a verifier that no password fits, with the methods of `model`. A user without a password
/// gets `caching_sha2_password`, because only that method delivers a token.
fn decoy(model: Option<&Verifier>) -> Verifier {
    let mut decoy = Verifier {
        // No known text has one of these hashes.
        native: Bytes::from_static(&[0; 20]),
        sha2: Bytes::from_static(
            b"$A$005$nobody.has.this.salt...........................................",
        ),
    };
    match model {
        Some(model) if model.native.is_empty() => decoy.native = Bytes::new(),
        Some(model) if model.sha2.is_empty() => decoy.sha2 = Bytes::new(),
        _ => {}
    }
    decoy
}
