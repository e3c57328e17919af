//! Tokens with which a program, the *actor*, acts for one of its users.
//!
//! Such a token is a login token of the actor, followed by `~` and the number of the user. The seal
//! covers that number, so nobody can change or remove it. Each request checks the grant again.
//!
//! The token lasts as long as the actor's own. A shorter one would lock a user out after one failed
//! renewal, because Iceberg's Java library never tries another.

use std::net::IpAddr;
use std::time::Duration;

use quorate_wire::Failure;

use super::token::{self, Claims, Credential, Sealed};
use super::{Login, Logins, USER_BYTES_MAX, no_token, without_token};
use crate::state_machine::Accounts;
use crate::types::Feature;

/// A token that names a user, and is not checked yet.
#[derive(Clone, Copy)]
pub(crate) struct ActingToken<'a> {
    sealed: &'a str,
    pub user: u64,
}

impl<'a> ActingToken<'a> {
    /// Returns `None` if the text is another kind of token.
    pub fn parse(text: &'a str) -> Option<Self> {
        let (sealed, user) = text.split_once('~')?;
        Sealed::parse(sealed)?;
        Some(Self { sealed, user: user.parse().ok()? })
    }
}

impl Logins {
    /// Returns whether a login was granted `IMPERSONATE`, also if another frontend has just
    /// acknowledged the grant.
    pub(crate) async fn acts_for_others(&self, actor: &Login) -> bool {
        let find = |accounts: &Accounts| accounts.acts_for_others(&actor.caller).then_some(());
        matches!(self.look_up(find).await, Ok(Some(())))
    }

    /// Returns the number of the user whom an actor names.
    ///
    /// # Errors
    /// 1045 if the actor may not act for the user. The text does not tell whether the user exists.
    pub(crate) async fn named_user(
        &self,
        actor: &Login,
        name: &str,
        address: IpAddr,
    ) -> Result<u64, Failure> {
        let find = |accounts: &Accounts| {
            accounts.match_user(name, address).filter(|id| accounts.may_act_for(&actor.caller, *id))
        };
        self.look_up(find).await?.ok_or_else(|| {
            let name = without_token(name);
            let name = &name[..name.floor_char_boundary(USER_BYTES_MAX)];
            self.refuse(format!(
                "Access denied: {} cannot act for '{name}'. That needs a user from CREATE USER \
                 without the roles root and cluster_admin, and GRANT IMPERSONATE on that user",
                actor.account
            ))
        })
    }

    /// Returns the user for whom an actor has got a token, or `None` if the token is the actor's
    /// own. The token may have expired.
    ///
    /// # Errors
    /// 1045 if the token is not the actor's, or if the grant has ended.
    pub(crate) fn earlier_user(&self, actor: &Login, text: &str) -> Result<Option<u64>, Failure> {
        let accounts = self.accounts();
        let (text, user) =
            ActingToken::parse(text).map_or((text, None), |it| (it.sealed, Some(it.user)));
        let owner = content(&accounts, text, user).and_then(|(secret, _)| secret.user(&accounts));
        let is_allowed = user.is_none_or(|user| accounts.may_act_for(&actor.caller, user));
        if owner == Some(actor.caller.id) && is_allowed { Ok(user) } else { Err(self.ended()) }
    }

    /// Turns the actor's `own` token into one for a user.
    ///
    /// # Errors
    /// 1045 if the actor is a user of an identity provider, or if the cluster's level is too low.
    pub(crate) fn issue_for(&self, actor: &Login, own: &str, user: u64) -> Result<String, Failure> {
        let refuse = |why: &str| {
            let account = &actor.account;
            self.refuse(format!("Access denied: {account} cannot act for other users {why}"))
        };
        // Frontends of earlier releases would apply commands without the mark of the actor.
        if !self.source.level().has(Feature::ActingForUsers) {
            return Err(refuse("below cluster version 6. Finish the upgrade of the cluster"));
        }
        if actor.external.is_some() {
            return Err(refuse("with a token of an identity provider. Use one from CREATE TOKEN"));
        }
        let accounts = self.accounts();
        let sealed = content(&accounts, own, None)
            .and_then(|(secret, claims)| token::seal(secret, &claims, &accounts, Some(user)));
        Ok(format!("{}~{user}", sealed.ok_or_else(|| no_token(actor))?))
    }

    /// Checks a token for a user. Returns the login of the actor.
    ///
    /// # Errors
    /// 1045 if the actor's own token or the grant has ended.
    pub(crate) async fn with_acting_token(
        &self,
        ActingToken { sealed, user }: ActingToken<'_>,
        address: IpAddr,
    ) -> Result<Login, Failure> {
        let find = |accounts: &Accounts| {
            let actor = self.find_token_for(accounts, sealed, address, Some(user))?;
            let name = &accounts.users().get(&user)?.name.name;
            let is_here = accounts.match_user(name, address) == Some(user);
            (is_here && accounts.may_act_for(&actor.caller, user)).then_some(actor)
        };
        self.look_up_recent(find).await?.ok_or_else(|| self.ended())
    }

    /// Returns the time after which an actor should ask again whether its token for a user holds.
    ///
    /// # Errors
    /// 1045 unless the token lasts as long as an API token. The actor then sends its password.
    pub(crate) fn next_renewal(&self, actor: &Login) -> Result<Duration, Failure> {
        let accounts = self.accounts();
        let lasts = |secret: &Credential| actor.until_us == Some(secret.expires_us(&accounts));
        let secret = actor.token.map(Credential::Token).filter(lasts);
        Ok(self.validity(secret.ok_or_else(|| no_token(actor))?, &accounts).1)
    }

    fn ended(&self) -> Failure {
        let message = "Access denied: the token is unknown, or has ended with its user, with the \
                       privilege IMPERSONATE, or with the login that got it. Get a new token";
        self.refuse(message.to_owned())
    }
}

/// Returns the secret behind an API token or a login token, and what the token proves.
fn content(accounts: &Accounts, text: &str, user: Option<u64>) -> Option<(Credential, Claims)> {
    if let Some(sealed) = Sealed::parse(text) {
        let (secret, claims) = (sealed.credential, sealed.open(accounts, user)?);
        return secret.accepts(&claims.proof, accounts).then_some((secret, claims));
    }
    let (id, token) = accounts.token(&token::api_token_hash(text)?)?;
    let roles = accounts.caller(token.user, token.roles.as_deref())?.roles;
    let claims = Claims { roles, expires_us: token.expires_us, proof: text.into() };
    Some((Credential::Token(id), claims))
}
