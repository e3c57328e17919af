//! Checks the credentials of clients: passwords, tokens and certificates.
//!
//! [`Logins`] belongs to a frontend, and all servers for clients use it. It looks accounts up in
//! the replicated state, which may be a little behind the leader's. So it refuses nobody before it
//! has looked into a refreshed state: a user can log in everywhere as soon as `CREATE USER` is
//! answered. If the refresh fails, the client gets error 1105 instead of 1045, and can try another
//! frontend.
//!
//! Clients with a password or a token in clear text (gRPC, HTTP) need a single call. MySQL clients
//! answer a random number instead, with one of two methods ([`Attempt`]):
//!
//! - `mysql_native_password`: the frontend can check the answer with the hash in the state.
//! - `caching_sha2_password`: the hash in the state is too slow for that. A frontend that has not
//!   seen the password since its start asks for the password itself, encrypted by TLS or with its
//!   RSA key. So every frontend can admit every client, also right after a failover.
//!
//! Nobody learns which users exist: the login of an unknown user has the same steps, takes as long,
//! and ends with the same error. `pauses` limits how many passwords somebody can try.

mod acting;
mod age;
mod attempt;
mod exchange_key;
mod external;
mod password;
mod pauses;
mod provider_token;
mod providers;
mod sha256_crypt;
mod source;
#[cfg(test)]
mod tests;
mod token;

use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

pub(crate) use acting::ActingToken;
pub use attempt::Attempt;
use exchange_key::ExchangeKey;
pub use external::is_external_name;
pub use password::{Scramble, verifier, verifier_at};
use pauses::Pauses;
pub use provider_token::ProviderToken;
pub use providers::{Begun, Grant, JWT_BYTES_MAX, Providers};
use quick_cache::sync::Cache;
use quorate_wire::{Failure, errors};
pub use source::ACCOUNTS_AGE_MAX;
pub use source::AccountSource;
pub use token::new_api_token;
use token::{Claims, Credential, Sealed};
pub(crate) use token::{begins_with_token, resembles_jwt, without_token};
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::state_machine::{ACCOUNT_NAME_BYTES_MAX, Accounts, ROOT_USER};
use crate::types::{AccountName, Caller, ExternalUser, Verifier, wall_clock_us};

/// Maximum length of the name of a user, in bytes.
pub const USER_BYTES_MAX: usize = ACCOUNT_NAME_BYTES_MAX;

/// Maximum number of passwords and tokens that a frontend has seen and remembers.
const KNOWN_MAX: usize = 10_000;
/// Maximum number of threads that compute slow hashes at the same time.
const WORKERS_MAX: usize = 4;
/// Minimum time between two messages about refused logins in the program's log.
const LOG_PAUSE: Duration = Duration::from_secs(1);

/// A client whose credentials were right.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Login {
    /// The user with its active roles.
    pub caller: Caller,
    /// The account that matched the client's name and address, for `CURRENT_USER()`.
    pub account: AccountName,
    /// The number of the API token with which the client logged in, or for which it got its login
    /// token.
    pub token: Option<u64>,
    /// The time at which the login token expires with which the client logged in, in microseconds
    /// since 1970. `None` if it logged in in another way. The client gets no further token for it,
    /// so that a stolen one is of no use after that time.
    pub until_us: Option<u64>,
    /// The user in the token of an identity provider. Its session ends at `until_us`.
    pub external: Option<Arc<ExternalUser>>,
    /// That token, which is checked again when the accounts change.
    pub provider_token: Option<Arc<ProviderToken>>,
    /// The hashes of the password with which the client logged in, or for which it got its login
    /// token. The login ends with that password.
    pub password: Option<Verifier>,
}

impl Login {
    /// Returns whether the client logged in with a token of any kind.
    pub fn is_by_token(&self) -> bool {
        self.token.is_some() || self.until_us.is_some()
    }

    /// Checks that the client may go on with this login, as far as its credentials are concerned.
    ///
    /// # Errors
    /// 1045 if the token with which the client logged in was dropped or has expired, if its
    /// password was changed, or if the client logged in without a password and needs one now.
    pub fn check(&self, accounts: &Accounts) -> Result<(), Failure> {
        accounts.check_open(&self.caller)?;
        self.check_password(accounts)?;
        let end_us = self.token.map_or(u64::MAX, |id| Credential::Token(id).expires_us(accounts));
        let now_us = u64::try_from(wall_clock_us()).unwrap_or(0);
        let is_trusted = |user| accounts.integrations().contains_key(user);
        if now_us < end_us.min(self.until_us.unwrap_or(u64::MAX))
            && self.external.as_ref().is_none_or(|user| is_trusted(&user.integration))
        {
            return Ok(());
        }
        let message = format!(
            "Access denied: the token of user {} was dropped or has expired; log in with another \
             one",
            self.account
        );
        Err(Failure::of(errors::ACCESS_DENIED, message))
    }

    /// Makes the login depend on the password that its user has in `accounts`.
    pub(crate) fn bind_to_password(&mut self, accounts: &Accounts) {
        // `Accounts::check_open` ends the logins of `root` without a password.
        let is_open = self.caller.id == ROOT_USER && accounts.is_open();
        let user = if is_open { None } else { accounts.users().get(&self.caller.id) };
        self.password = user.map(|user| user.verifier.clone());
    }

    fn check_password(&self, accounts: &Accounts) -> Result<(), Failure> {
        // A dropped user gets another message, from the check of the privileges.
        let (Some(used), Some(user)) = (&self.password, accounts.users().get(&self.caller.id))
        else {
            return Ok(());
        };

        let reason = if accounts.refuses_passwords(self.caller.id) {
            "has no password; log in with a token or a certificate"
        } else if !user.verifier.has_password_of(used) {
            "has a new password; log in again"
        } else {
            return Ok(());
        };
        let message = format!("Access denied: user {} {reason}", self.account);
        Err(Failure::of(errors::ACCESS_DENIED, message))
    }
}

/// A password or token that this frontend has seen.
struct Known {
    /// The proof of the password, or the API token.
    proof: Vec<u8>,
    /// The hash in the state when the password was checked, and the
    /// [`double_hash`](password::double_hash). `None` if the frontend has only seen a token.
    password: Option<(Verifier, [u8; 32])>,
}

/// Checks credentials for one frontend.
pub struct Logins {
    source: Arc<dyn AccountSource>,
    /// The time for which a login token is valid, in microseconds.
    token_us: u64,
    pauses: Pauses,
    providers: Arc<Providers>,
    known: Cache<Credential, Arc<Known>>,
    workers: Arc<Semaphore>,
    exchange_key: Arc<OnceLock<Option<ExchangeKey>>>,
    /// The time when the last refresh began.
    refreshed: Mutex<Option<Instant>>,
    /// The time of the last message about a refused login.
    logged: parking_lot::Mutex<Option<Instant>>,
}

impl Logins {
    /// Creates the check of credentials for a frontend whose login tokens are valid for so many
    /// seconds.
    pub fn new(source: Arc<dyn AccountSource>, token_seconds: u32) -> Arc<Self> {
        Arc::new(Self {
            providers: Providers::new(Arc::clone(&source)),
            source,
            // Java's clients read the lifetime as a signed number with 32 bits.
            token_us: u64::from(token_seconds.min(u32::MAX / 2)) * 1_000_000,
            pauses: Pauses::new(),
            known: Cache::new(KNOWN_MAX),
            workers: Arc::new(Semaphore::new(WORKERS_MAX)),
            exchange_key: Arc::default(),
            refreshed: Mutex::default(),
            logged: parking_lot::Mutex::default(),
        })
    }

    /// Returns the accounts in the applied state.
    pub fn accounts(&self) -> Arc<Accounts> {
        self.source.accounts()
    }

    /// Begins the login of a MySQL client. Waits if there were failed logins before.
    ///
    /// # Errors
    /// 1045 if the name is too long for a user. 1040 if too many logins from this address wait
    /// already: the password may be right, so the client must not hear that it is wrong.
    pub async fn begin(&self, name: &str, address: IpAddr) -> Result<Attempt<'_>, Failure> {
        let shown = without_token(name);
        if name.len() > USER_BYTES_MAX {
            let shown = &shown[..shown.floor_char_boundary(USER_BYTES_MAX)];
            return Err(self.refuse(format!("Access denied for user '{shown}..'")));
        }
        let Some(under_way) = self.pauses.begin(name, address).await else {
            let address = address.to_canonical();
            let refused = self.refuse(format!(
                "The password of '{shown}'@'{address}' was not checked: too many logins from this \
                 address wait after failed ones. Try again in some seconds. If the address is that \
                 of an HTTP proxy, add it to trusted_proxies"
            ));
            return Err(Failure::of(errors::BUSY, refused.message));
        };
        Ok(Attempt::new(self, name, address, under_way))
    }

    /// Checks a password in clear text. The client can also send a token of the user instead.
    ///
    /// # Errors
    /// 1045 if the user does not exist or the password is wrong, and the errors of
    /// [`begin`](Self::begin).
    pub async fn with_password(
        &self,
        name: &str,
        password: &str,
        address: IpAddr,
    ) -> Result<Login, Failure> {
        // Nobody can guess a token, so a valid one need not wait for the failures of others.
        if let Some(login) = self.find_token(&self.accounts(), password, address)
            && login.account.name == name
            && self.admits(&login)
        {
            return Ok(login);
        }
        self.begin(name, address).await?.with_password(password.as_bytes()).await
    }

    /// Checks an API token, a login token, or the token of an identity provider.
    ///
    /// # Errors
    /// 1045 if the token is unknown or has expired, or if its user cannot log in from this address.
    pub async fn with_token(&self, token: &str, address: IpAddr) -> Result<Login, Failure> {
        if external::is_of_provider(token) {
            return Box::pin(self.with_provider_token(token, address)).await;
        }
        let find = |accounts: &Accounts| self.find_token(accounts, token, address);
        self.look_up_recent(find).await?.ok_or_else(|| {
            let address = address.to_canonical();
            self.refuse(format!(
                "Access denied for '{address}': the token is unknown, has expired, or belongs to a \
                 user who cannot log in from this address"
            ))
        })
    }

    /// Logs in a client whose certificate TLS has verified. `name` is the user in the certificate.
    ///
    /// # Errors
    /// 1045 if there is no such user who can log in from this address.
    pub async fn with_certificate(&self, name: &str, address: IpAddr) -> Result<Login, Failure> {
        let find = |accounts: &Accounts| login(accounts, accounts.match_user(name, address)?);
        self.look_up_recent(find).await?.ok_or_else(|| {
            let shown = &name[..name.floor_char_boundary(USER_BYTES_MAX)];
            let address = address.to_canonical();
            self.refuse(format!(
                "Access denied for user '{shown}'@'{address}': the client's certificate names a user \
                 who does not exist"
            ))
        })
    }

    /// Logs in a client without credentials as `root`, as long as `root` has no password. If this
    /// frontend is behind, `root` may have one, so the caller is marked as anonymous.
    ///
    /// # Errors
    /// 1045 if `root` has a password.
    pub async fn anonymous(&self, address: IpAddr) -> Result<Login, Failure> {
        let find = |accounts: &Accounts| match accounts.is_open() {
            true => login_by_password(accounts, ROOT_USER),
            false => None,
        };
        let found = match self.look_up_recent(find).await {
            // Browsers and many libraries send their credentials only after this refusal.
            Err(_) if !self.accounts().is_open() => None,
            found => found?,
        };
        found.ok_or_else(|| self.deny("", address, false))
    }

    /// Returns a token with which the client of a login can log in again for a limited time,
    /// also at other frontends. Returns also the time for which it is valid. It becomes invalid
    /// earlier if the user's password is changed, or the API token with which the client logged in
    /// is dropped.
    ///
    /// # Errors
    /// 1045 if the client logged in without a password and without an API token.
    pub async fn issue(&self, login: &Login) -> Result<(String, Duration), Failure> {
        let password = Credential::Password(login.caller.id);
        let credential = login.token.map_or(password, Credential::Token);
        let accounts = self.accounts();
        // While `root` has no password, its proof is empty.
        let proof = self.known.get(&credential).map_or_else(Vec::new, |known| known.proof.clone());
        let (expires_us, valid) = self.validity(credential, &accounts);
        let token = match login.until_us.is_none() && credential.accepts(&proof, &accounts) {
            true => {
                let claims = Claims { roles: login.caller.roles.clone(), expires_us, proof };
                token::seal(credential, &claims, &accounts, None)
            }
            false => None,
        };
        Ok((token.ok_or_else(|| no_token(login))?, valid))
    }

    /// Answers a client that has logged in with this token and wants another one for it. An API
    /// token stays the same, because it is valid for longer than any login token. Returns it with
    /// the time after which the client should ask again.
    ///
    /// # Errors
    /// 1045 for a login token.
    pub fn renew(&self, login: &Login, token: String) -> Result<(String, Duration), Failure> {
        match login.token.filter(|_| login.until_us.is_none()) {
            Some(id) => Ok((token, self.validity(Credential::Token(id), &self.accounts()).1)),
            None => Err(no_token(login)),
        }
    }

    /// Returns the time for which the login token of a login is still valid, if it had one.
    pub fn remaining(&self, login: &Login) -> Option<Duration> {
        Some(Duration::from_micros(login.until_us?.saturating_sub(self.source.now_us())))
    }

    /// Returns the end of a login token that is issued now, in microseconds since 1970, and the
    /// time until then.
    fn validity(&self, credential: Credential, accounts: &Accounts) -> (u64, Duration) {
        let now_us = self.source.now_us();
        let expires_us = now_us.saturating_add(self.token_us).min(credential.expires_us(accounts));
        (expires_us, Duration::from_micros(expires_us.saturating_sub(now_us)))
    }

    /// Returns the key with which clients without TLS encrypt their password, in the format PEM.
    ///
    /// # Errors
    /// 1105 if the system has no random numbers.
    pub async fn public_key(&self) -> Result<String, Failure> {
        self.with_exchange_key(|key| key.public().to_owned()).await
    }

    /// Decrypts a password that a client has encrypted with the [`public_key`](Self::public_key).
    /// Returns `None` if the client used another key or scramble.
    ///
    /// # Errors
    /// 1105 as for the key.
    pub async fn decrypt(
        &self,
        encrypted: Vec<u8>,
        scramble: Scramble,
    ) -> Result<Option<Vec<u8>>, Failure> {
        // Making a key takes long, and no client can have used it.
        if self.exchange_key.get().is_none() {
            return Ok(None);
        }
        self.with_exchange_key(move |key| key.open(&encrypted, &scramble)).await
    }

    /// Runs work with the RSA key. Makes the key first if this frontend has none yet.
    async fn with_exchange_key<T: Send + 'static>(
        &self,
        work: impl FnOnce(&ExchangeKey) -> T + Send + 'static,
    ) -> Result<T, Failure> {
        let key = Arc::clone(&self.exchange_key);
        let make = || ExchangeKey::generate().ok();
        let done = self.work(move || key.get_or_init(make).as_ref().map(work)).await?;
        let no_key = "this frontend cannot make an RSA key; use TLS";
        done.ok_or_else(|| Failure::of(errors::OTHER, no_key))
    }

    /// Runs work that takes some milliseconds on a thread that may block.
    async fn work<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Failure> {
        Ok(work_with(self.worker().await, work).await?.0)
    }

    /// Waits until a thread may compute a slow hash.
    async fn worker(&self) -> Worker {
        Arc::clone(&self.workers).acquire_owned().await.ok()
    }

    /// Looks something up in the applied state, and if it is not there, in a refreshed one. Fails
    /// if it is missing and the [`refresh`](Self::refresh) has failed.
    async fn look_up<T>(
        &self,
        find: impl Fn(&Accounts) -> Option<T>,
    ) -> Result<Option<T>, Failure> {
        let found = find(&self.accounts());
        if found.is_some() {
            return Ok(found);
        }
        let refreshed = self.refresh().await;
        match find(&self.accounts()) {
            None => refreshed.map(|()| None),
            found => Ok(found),
        }
    }

    /// Applies everything that was acknowledged before the call. Callers share a refresh that has
    /// not begun yet, so strangers cannot keep the leader busy.
    ///
    /// # Errors
    /// The error that takes the place of a refusal. A program gives up for good if it hears that
    /// its login is wrong.
    async fn refresh(&self) -> Result<(), Failure> {
        let called = Instant::now();
        let mut refreshed = self.refreshed.lock().await;
        if refreshed.is_none_or(|begin| begin <= called) {
            let begin = Instant::now();
            self.source.refresh().await;
            *refreshed = Some(begin);
        }
        if self.source.is_refreshed_since(called) {
            return Ok(());
        }
        let message = "this frontend does not know the login, but may lack the newest accounts, \
                       because it has not caught up with a leader. Use another frontend, or try \
                       again later";
        Err(Failure::of(errors::NO_LEADER, message))
    }

    /// Returns the login of a client with a token, if the token is valid at this address. The user
    /// must be the one who could log in from there with a password.
    fn find_token(&self, accounts: &Accounts, text: &str, address: IpAddr) -> Option<Login> {
        self.find_token_for(accounts, text, address, None)
    }

    /// Works as [`find_token`](Self::find_token). A login token must be sealed for `subject`.
    fn find_token_for(
        &self,
        accounts: &Accounts,
        text: &str,
        address: IpAddr,
        subject: Option<u64>,
    ) -> Option<Login> {
        let now_us = self.source.now_us();
        let (credential, roles, until_us) = if let Some(hash) = token::api_token_hash(text) {
            let (id, token) = accounts.token(&hash)?;
            self.remember(id, text);
            let roles = accounts.caller(token.user, token.roles.as_deref())?.roles;
            (Credential::Token(id), roles, None)
        } else {
            let sealed = Sealed::parse(text)?;
            let credential = sealed.credential;
            let Claims { roles, expires_us, proof } = sealed.open(accounts, subject)?;
            if now_us >= expires_us || !credential.accepts(&proof, accounts) {
                return None;
            }
            (credential, roles, Some(expires_us))
        };
        let user = credential.user(accounts)?;
        let (login, token) = match credential {
            Credential::Password(_) => (login_by_password(accounts, user)?, None),
            Credential::Token(id) => (login(accounts, user)?, Some(id)),
        };
        let is_valid = now_us < credential.expires_us(accounts)
            && accounts.match_user(&login.account.name, address) == Some(user);
        let caller = accounts.current(&Caller { roles, ..login.caller })?;
        is_valid.then_some(Login { caller, token, until_us, ..login })
    }

    /// Keeps an API token that was checked, for [`issue`](Self::issue).
    fn remember(&self, id: u64, token: &str) {
        let credential = Credential::Token(id);
        if self.known.peek(&credential).is_none() {
            let known = Known { proof: token.as_bytes().to_vec(), password: None };
            self.known.insert(credential, Arc::new(known));
        }
    }

    /// Refuses a login with the text of StarRocks and MySQL.
    fn deny(&self, name: &str, address: IpAddr, has_password: bool) -> Failure {
        let name = without_token(name);
        let (address, using) = (address.to_canonical(), if has_password { "YES" } else { "NO" });
        self.refuse(format!(
            "Access denied for user '{name}'@'{address}' (using password: {using})"
        ))
    }

    /// Returns the error for a refused login, and writes it to the program's log, but not more than
    /// once a second.
    fn refuse(&self, message: String) -> Failure {
        let mut logged = self.logged.lock();
        if logged.is_none_or(|last| last.elapsed() >= LOG_PAUSE) {
            *logged = Some(Instant::now());
            // The name may contain any character, so the message is quoted.
            crate::logging::warn!(reason = ?message, "refused a login");
        }
        Failure::of(errors::ACCESS_DENIED, message)
    }
}

/// The permit to use a thread for a slow hash. `None` is never returned, because nobody closes the
/// semaphore.
type Worker = Option<OwnedSemaphorePermit>;

/// Runs work on a thread that may block, and returns the permit with the result. The work keeps the
/// permit if the client disconnects, because it continues.
async fn work_with<T: Send + 'static>(
    worker: Worker,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<(T, Worker), Failure> {
    let done = tokio::task::spawn_blocking(move || (work(), worker)).await;
    done.map_err(|_| Failure::of(errors::OTHER, "a bug in this frontend ended the login"))
}

/// Returns the login of a user with the default roles.
fn login(accounts: &Accounts, user: u64) -> Option<Login> {
    let account = accounts.users().get(&user)?.name.clone();
    let caller = accounts.caller(user, None)?;
    Some(Login {
        caller,
        account,
        token: None,
        until_us: None,
        external: None,
        provider_token: None,
        password: None,
    })
}

/// Returns the login of a client that has shown the password of a user. As long as `root` has none,
/// every client can do that, so the caller is marked.
fn login_by_password(accounts: &Accounts, user: u64) -> Option<Login> {
    let mut login = login(accounts, user)?;
    login.caller.is_anonymous = user == ROOT_USER && accounts.is_open();
    login.bind_to_password(accounts);
    Some(login)
}

/// Returns the error for a client that gets no token for its login.
fn no_token(login: &Login) -> Failure {
    let message = format!(
        "Access denied for user {}: log in with a password or an API token to get another token",
        login.account
    );
    Failure::of(errors::ACCESS_DENIED, message)
}
