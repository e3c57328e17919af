//! Parses statements about users, roles and tokens, except `GRANT` and `REVOKE`.

use crate::ast::{
    Account, AccountList, AccountStatement, AuthMethod, Grantee, NewPassword, Property, RoleChoice,
};
use crate::error::{ErrorKind, ParseError};
use crate::parser::{Parser, Result};
use crate::token::TokenKind;

/// The host of an account that is written without `@host`: any host.
const ANY_HOST: &str = "%";

/// The maximum time for which a token can be valid: about ten years.
const TOKEN_SECONDS_MAX: u64 = 3_650 * 24 * 3600;

impl Parser<'_> {
    /// Parses a statement that begins with `CREATE`, `ALTER` or `DROP` and is about accounts.
    pub(super) fn manage_accounts(&mut self) -> Result<AccountStatement> {
        if self.is_word(1, "SECURITY") {
            return self.manage_integration().map(AccountStatement::Integration);
        }
        match self.expect_any(&["CREATE", "ALTER", "DROP"])? {
            "CREATE" => match self.expect_any(&["USER", "ROLE", "TOKEN"])? {
                "USER" => self.create_user(),
                "ROLE" => Ok(AccountStatement::CreateRoles {
                    if_not_exists: self.if_not_exists()?,
                    roles: self.roles()?,
                    comment: self.comment()?.unwrap_or_default(),
                }),
                _ => self.create_token(),
            },
            "ALTER" => match self.expect_any(&["USER", "ROLE"])? {
                "USER" => self.alter_user(),
                _ => self.alter_roles(),
            },
            _ => match self.expect_any(&["USER", "ROLE", "TOKEN"])? {
                "USER" => {
                    let if_exists = self.if_exists()?;
                    Ok(AccountStatement::DropUser { if_exists, user: self.account()? })
                }
                "ROLE" => {
                    let if_exists = self.if_exists()?;
                    Ok(AccountStatement::DropRoles { if_exists, roles: self.roles()? })
                }
                _ => Ok(AccountStatement::DropToken(self.integer("the number of a token")?)),
            },
        }
    }

    fn create_user(&mut self) -> Result<AccountStatement> {
        let if_not_exists = self.if_not_exists()?;
        let user = self.account()?;
        let password = self.optional("IDENTIFIED", Self::identified)?;
        let default_roles = match self.accept_words(&["DEFAULT", "ROLE"]) {
            true => self.roles()?,
            false => Vec::new(),
        };
        let properties = self.properties_clause()?;
        Ok(AccountStatement::CreateUser {
            if_not_exists,
            user,
            password,
            default_roles,
            properties,
        })
    }

    fn alter_user(&mut self) -> Result<AccountStatement> {
        let if_exists = self.if_exists()?;
        let user = self.account_or_current()?;
        if self.accept("IDENTIFIED") {
            let password = self.identified()?;
            return Ok(match user {
                Some(user) => AccountStatement::AlterUser { if_exists, user, password },
                None => AccountStatement::SetPassword { user: None, password },
            });
        }
        if self.accept("SET") {
            self.expect("PROPERTIES")?;
            let properties = self.properties()?;
            return Ok(match user {
                Some(user) => AccountStatement::AlterProperties { if_exists, user, properties },
                None => AccountStatement::SetProperties { user: None, properties },
            });
        }
        match user {
            Some(user) if self.accept_words(&["DEFAULT", "ROLE"]) => {
                if if_exists {
                    return Err(self.unsupported("IF EXISTS together with DEFAULT ROLE"));
                }
                Ok(AccountStatement::SetDefaultRoles { roles: self.default_roles()?, user })
            }
            _ => Err(self.expected("IDENTIFIED, DEFAULT ROLE or SET PROPERTIES")),
        }
    }

    fn alter_roles(&mut self) -> Result<AccountStatement> {
        let (if_exists, roles) = (self.if_exists()?, self.roles()?);
        self.expect_words(&["SET", "COMMENT"])?;
        self.expect_symbol("=")?;
        let comment = self.string("a comment")?;
        Ok(AccountStatement::AlterRoles { if_exists, roles, comment })
    }

    /// Parses the rest of `CREATE TOKEN`.
    fn create_token(&mut self) -> Result<AccountStatement> {
        Ok(AccountStatement::CreateToken {
            user: self.optional("FOR", Self::account_or_current)?.flatten(),
            roles: self.optional("ROLE", Self::roles)?.unwrap_or_default(),
            expires_seconds: self.optional("EXPIRES", Self::token_seconds)?,
            comment: self.comment()?.unwrap_or_default(),
        })
    }

    /// Parses `IN n DAY | HOUR | MINUTE`.
    fn token_seconds(&mut self) -> Result<u64> {
        self.expect("IN")?;
        let at = self.at;
        let count = self.integer("a number")?;
        let units = ["MINUTE", "MINUTES", "HOUR", "HOURS", "DAY", "DAYS"];
        let seconds = match self.expect_any(&units)? {
            "MINUTE" | "MINUTES" => 60,
            "HOUR" | "HOURS" => 3600,
            _ => 24 * 3600,
        };
        let seconds = count.checked_mul(seconds);
        seconds.filter(|seconds| (1..=TOKEN_SECONDS_MAX).contains(seconds)).ok_or_else(|| {
            self.invalid(at, "a token can be valid for 1 minute to 3650 days".to_owned())
        })
    }

    /// Parses the rest of `SET` if it is about accounts.
    pub(super) fn set_account(&mut self) -> Result<Option<AccountStatement>> {
        if !self.is_symbol(1, ".") && self.accept("PASSWORD") {
            return self.set_password().map(Some);
        }
        if self.accept_words(&["DEFAULT", "ROLE"]) {
            let roles = self.default_roles()?;
            self.expect("TO")?;
            return Ok(Some(AccountStatement::SetDefaultRoles { roles, user: self.account()? }));
        }
        if !self.is_assignment(1) && self.accept("ROLE") {
            return Ok(Some(AccountStatement::SetRoles(self.role_choice()?)));
        }
        if !self.is_assignment(1) && !self.is_symbol(1, ".") && self.accept("PROPERTY") {
            let user = self.optional("FOR", Self::account_or_current)?.flatten();
            let properties = self.list(|p| {
                let key = p.string("a property name")?;
                p.expect_symbol("=")?;
                Ok(Property { key, value: p.string("a property value")? })
            })?;
            return Ok(Some(AccountStatement::SetProperties { user, properties }));
        }
        Ok(None)
    }

    fn set_password(&mut self) -> Result<AccountStatement> {
        let user = self.optional("FOR", Self::account_or_current)?.flatten();
        self.expect_assignment()?;
        let password = match self.accept("PASSWORD") {
            true => {
                let password = self.enclosed(|p| p.string("a password"))?;
                NewPassword::Clear { method: None, password }
            }
            false => {
                hashed(AuthMethod::MysqlNativePassword, self.string("PASSWORD(..) or a hash")?)
            }
        };
        Ok(AccountStatement::SetPassword { user, password })
    }

    /// Parses `BY ..` or `WITH method ..`.
    fn identified(&mut self) -> Result<NewPassword> {
        if self.expect_any(&["BY", "WITH"])? == "BY" {
            return match self.accept("PASSWORD") {
                true => Ok(hashed(AuthMethod::MysqlNativePassword, self.string("a hash")?)),
                false => {
                    Ok(NewPassword::Clear { method: None, password: self.string("a password")? })
                }
            };
        }
        let method = self.auth_method()?;
        match self.accept_any(&["BY", "AS"]) {
            Some("AS") => Ok(hashed(method, self.string("a hash")?)),
            Some(_) => {
                let password = self.string("a password")?;
                Ok(NewPassword::Clear { method: Some(method), password })
            }
            None => Ok(NewPassword::Clear { method: Some(method), password: String::new() }),
        }
    }

    fn auth_method(&mut self) -> Result<AuthMethod> {
        let token = self.peek(0);
        if !matches!(token.kind, TokenKind::Word | TokenKind::Quoted | TokenKind::String) {
            return Err(self.expected("an authentication method"));
        }
        let name = token.value();
        let is_named = |method: &AuthMethod| method.keyword().eq_ignore_ascii_case(&name);
        let Some(method) = AuthMethod::ALL.into_iter().find(is_named) else {
            let others = "an authentication method other than mysql_native_password and \
                          caching_sha2_password";
            return Err(self.unsupported(others));
        };
        self.at += 1;
        Ok(method)
    }

    /// Parses `EXECUTE AS`.
    pub(super) fn execute_as(&mut self) -> Result<AccountStatement> {
        self.expect_words(&["EXECUTE", "AS"])?;
        let user = self.account()?;
        if self.is_end() {
            return Err(self.unsupported("EXECUTE AS without WITH NO REVERT"));
        }
        self.expect_words(&["WITH", "NO", "REVERT"])?;
        Ok(AccountStatement::ExecuteAs(user))
    }

    /// Parses the rest of `SHOW` if it is a list about accounts.
    pub(super) fn show_accounts(&mut self) -> Result<Option<AccountStatement>> {
        if let Some(statement) = self.show_integrations()? {
            return Ok(Some(AccountStatement::Integration(statement)));
        }
        if self.accept_any(&["PROPERTY", "PROPERTIES"]).is_some() {
            let user = self.optional("FOR", Self::account_or_current)?.flatten();
            return Ok(Some(AccountStatement::ShowProperties {
                user,
                filter: self.show_filter()?,
            }));
        }
        let lists: [(&[&str], AccountList); 7] = [
            (&["GRANTS"], AccountList::Grants),
            (&["USER"], AccountList::Users),
            (&["USERS"], AccountList::Users),
            (&["ROLES"], AccountList::Roles),
            (&["AUTHENTICATION"], AccountList::Authentication),
            (&["ALL", "AUTHENTICATION"], AccountList::AllAuthentication),
            (&["TOKENS"], AccountList::Tokens),
        ];
        let Some((_, list)) = lists.into_iter().find(|(words, _)| self.accept_words(words)) else {
            return Ok(None);
        };
        let of = match list {
            AccountList::Grants => self.optional("FOR", Self::grantee_or_current)?.flatten(),
            AccountList::Authentication | AccountList::Tokens => {
                let user = self.optional("FOR", Self::account_or_current)?.flatten();
                user.map(Grantee::User)
            }
            AccountList::Users | AccountList::Roles | AccountList::AllAuthentication => None,
        };
        if self.peek(0).is_any(&["WHERE", "ORDER", "LIMIT"]) {
            return Err(self.unsupported("a condition on a list of accounts"));
        }
        Ok(Some(AccountStatement::Show { list, of }))
    }

    /// Parses a user or role. `None` stands for the user of the session.
    fn grantee_or_current(&mut self) -> Result<Option<Grantee>> {
        match self.accept_current_user()? {
            true => Ok(None),
            false => self.grantee().map(Some),
        }
    }

    /// Parses `[USER] name[@host]` or `ROLE name`.
    pub(super) fn grantee(&mut self) -> Result<Grantee> {
        if self.are_words(&["EXTERNAL", "GROUP"]) {
            let reason = "an external group can only have roles: grant the privilege to a role, \
                          and the role to the group";
            let error = self.invalid(self.at, reason.to_owned());
            return Err(ParseError { kind: ErrorKind::Unsupported, ..error });
        }
        if self.accept_before_name("ROLE") {
            return self.role().map(Grantee::Role);
        }
        self.accept_before_name("USER");
        self.account().map(Grantee::User)
    }

    /// Parses `[USER] name[@host]`. `None` stands for the user of the session.
    fn account_or_current(&mut self) -> Result<Option<Account>> {
        if self.accept_current_user()? {
            return Ok(None);
        }
        self.accept_before_name("USER");
        self.account().map(Some)
    }

    /// Consumes `CURRENT_USER`, `CURRENT_USER()` or `USER()` if it is next.
    fn accept_current_user(&mut self) -> Result<bool> {
        let calls_user = self.is_word(0, "USER") && self.is_symbol(1, "(");
        if !calls_user && !self.is_word(0, "CURRENT_USER") {
            return Ok(false);
        }
        self.at += 1;
        if self.accept_symbol("(") {
            self.expect_symbol(")")?;
        }
        Ok(true)
    }

    /// Parses `name[@host]`.
    pub(super) fn account(&mut self) -> Result<Account> {
        let name = self.identifier_or_string("a user")?;
        if !self.accept_symbol("@") {
            return Ok(Account { name, host: ANY_HOST.to_owned() });
        }
        if self.is_symbol(0, "[") {
            return Err(self.unsupported("a domain in brackets as the host of a user"));
        }
        Ok(Account { name, host: self.identifier_or_string("a host")? })
    }

    /// Parses the roles that are active after a login.
    fn default_roles(&mut self) -> Result<RoleChoice> {
        match self.is_word(0, "DEFAULT") {
            true => Err(self.expected("ALL, NONE or roles")),
            false => self.role_choice(),
        }
    }

    fn role_choice(&mut self) -> Result<RoleChoice> {
        if self.accept("ALL") {
            let except = self.optional("EXCEPT", Self::roles)?;
            return Ok(RoleChoice::All { except: except.unwrap_or_default() });
        }
        match self.accept_any(&["NONE", "DEFAULT"]) {
            Some("NONE") => Ok(RoleChoice::None),
            Some(_) => Ok(RoleChoice::Default),
            None => self.roles().map(RoleChoice::Some),
        }
    }

    pub(super) fn roles(&mut self) -> Result<Vec<String>> {
        self.list(Self::role)
    }

    fn role(&mut self) -> Result<String> {
        self.identifier_or_string("a role")
    }

    /// Consumes `word` if a name follows. Otherwise the word is a name itself.
    pub(super) fn accept_before_name(&mut self, word: &str) -> bool {
        (self.is_name(1) || self.peek(1).kind == TokenKind::String) && self.accept(word)
    }
}

/// Returns a password whose hash is in the statement. An empty hash means an empty password.
fn hashed(method: AuthMethod, hash: String) -> NewPassword {
    match hash.is_empty() {
        true => NewPassword::Clear { method: Some(method), password: hash },
        false => NewPassword::Hash { method, hash },
    }
}
