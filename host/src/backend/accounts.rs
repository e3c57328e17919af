//! Executes statements about users, roles, tokens and privileges on the cluster.
//!
//! Each change is one command in the log, which names accounts as the statement does. Passwords are
//! hashed and tokens are made here, so neither reaches the log. `apply` checks each command. The
//! checks here keep callers without privileges from filling the log with refused commands.

mod grants;
mod integrations;
pub mod narrowed;
mod properties;
pub mod relations;
mod show;

use quorate_sql::{Account, AccountStatement, Grantee, NewPassword, RoleChoice, SystemPrivilege};
use quorate_wire::{Column, ColumnType, Failure, Reply, Value, Warning, errors};

use super::{Services, blocking};
use crate::access::{new_api_token, verifier_at};
use crate::session::{Answer, StatementContext};
use crate::state_machine::{Accounts, NEVER_GRANTED, ROOT_USER, system_bits};
use crate::types::{
    AccountCommand, AccountName, Caller, Feature, GranteeName, HostCommand, Level, RoleNames,
    Verifier, format_time,
};

/// The time for which a token is valid if the statement does not say, in seconds: 90 days.
const TOKEN_SECONDS_DEFAULT: u64 = 90 * 24 * 3600;

impl Services {
    pub(super) async fn run_account(
        &self,
        context: StatementContext,
        statement: AccountStatement,
    ) -> Result<Answer, Failure> {
        self.barrier.wait(&context).await?;
        let own = self.own_account(&context)?;
        if needs_grant(&statement, &own) {
            self.check_privilege(&context, &[SystemPrivilege::Grant]).await?;
        }
        let command = match statement {
            AccountStatement::Integration(statement) => {
                return self.run_integration(&context, statement).await;
            }
            AccountStatement::Show { list, of } => {
                return self.show_accounts(&context, list, of).await;
            }
            AccountStatement::ShowProperties { user, filter } => {
                let user = user.map(|user| self.named(&user));
                return self.show_properties(&context, user, filter.as_ref());
            }
            AccountStatement::CreateToken { user, roles, expires_seconds, comment } => {
                let user = user.as_ref().map_or(own, AccountName::from);
                let roles = Some(roles).filter(|roles| !roles.is_empty());
                let valid_seconds = expires_seconds.unwrap_or(TOKEN_SECONDS_DEFAULT);
                return self.create_token(&context, user, roles, valid_seconds, comment).await;
            }
            AccountStatement::CreateUser {
                if_not_exists,
                user,
                password,
                default_roles: roles,
                properties,
            } => {
                let connections = properties::connections(&properties)?;
                let verifier = match password {
                    Some(password) => self.hash(password).await?,
                    None => Verifier::default(),
                };
                let name = AccountName::from(&user);
                match connections {
                    0 => AccountCommand::CreateUser { if_not_exists, name, verifier, roles },
                    _ => AccountCommand::CreateLimitedUser {
                        if_not_exists,
                        name,
                        verifier,
                        roles,
                        connections,
                    },
                }
            }
            AccountStatement::AlterProperties { if_exists, user, properties } => {
                let connections = properties::connections(&properties)?;
                let name = AccountName::from(&user);
                AccountCommand::LimitConnections { if_exists, name, connections }
            }
            AccountStatement::SetProperties { user, properties } => {
                let connections = properties::connections(&properties)?;
                let name = user.map_or(own, |user| AccountName::from(&self.named(&user)));
                AccountCommand::LimitConnections { if_exists: false, name, connections }
            }
            AccountStatement::AlterUser { if_exists, user, password } => {
                let (name, verifier) = (AccountName::from(&user), self.hash(password).await?);
                AccountCommand::SetVerifier { if_exists, name, verifier }
            }
            AccountStatement::SetPassword { user, password } => {
                let name = user.as_ref().map_or(own, AccountName::from);
                let verifier = self.hash(password).await?;
                AccountCommand::SetVerifier { if_exists: false, name, verifier }
            }
            other => command(other)?,
        };
        self.check_stays_closed(&command)?;
        let view = self.cluster.machine().view();
        let accounts = view.accounts();
        let warnings =
            [no_password(&command, accounts, view.level()), no_effect(&command, accounts)];
        drop(view);
        let command = HostCommand::Account(command);
        let lsn = self.cluster.run(&context.caller, command, context.deadline).await?;
        let warnings = warnings.into_iter().flatten().collect();
        Ok(Answer::new(Reply { warnings, ..Reply::done() }, lsn.0))
    }

    /// Refuses to take the password from `root`. `apply` cannot do that, because `insecure` is a
    /// setting of this frontend.
    fn check_stays_closed(&self, command: &AccountCommand) -> Result<(), Failure> {
        if let AccountCommand::SetVerifier { name, verifier, .. } = command
            && verifier.is_empty()
            && !self.cluster.config().get().is_insecure()
            && self.cluster.machine().view().accounts().find_user(name) == Some(ROOT_USER)
        {
            let message = "root needs a password: without one, every client would have all \
                           privileges. Only a frontend with insecure = true permits that";
            return Err(Failure::of(errors::INVALID_REQUEST, message));
        }
        Ok(())
    }

    /// Returns the data by which a password is checked. That takes some milliseconds.
    async fn hash(&self, password: NewPassword) -> Result<Verifier, Failure> {
        let level = self.cluster.machine().view().level();
        blocking(&self.cluster, move || verifier_at(level, &password)).await
    }

    /// Returns the account of the caller.
    fn own_account(&self, context: &StatementContext) -> Result<AccountName, Failure> {
        let view = self.cluster.machine().view();
        let caller = view.accounts().admit(&context.caller)?;
        let user = view.accounts().users().get(&caller.id);
        let external = (caller.id != Caller::HOST.id)
            .then(|| AccountName { name: caller.name.clone(), host: "%".to_owned() });
        user.map(|user| user.name.clone()).or(external).ok_or_else(|| {
            let message = "the statement needs a user, and the frontend itself runs it";
            Failure::of(errors::OTHER, message)
        })
    }

    /// Creates a token. The answer is the only place that contains it.
    async fn create_token(
        &self,
        context: &StatementContext,
        user: AccountName,
        roles: Option<Vec<String>>,
        valid_seconds: u64,
        comment: String,
    ) -> Result<Answer, Failure> {
        let (token, sha256) = new_api_token();
        let name = user.to_string();
        let command = AccountCommand::CreateToken { user, sha256, roles, valid_seconds, comment };
        let command = HostCommand::Account(command);
        let lsn = self.cluster.run(&context.caller, command, context.deadline).await?;
        // If this frontend is behind, the client still gets the token, which exists now.
        let _ = self.cluster.wait_applied(lsn, context.deadline).await;
        let view = self.cluster.machine().view();
        let (id, expires) = match view.accounts().token(&sha256) {
            Some((id, created)) => {
                let expires = format_time(created.expires_us.cast_signed());
                (Value::from(id), Value::from(expires))
            }
            None => (Value::Null, Value::Null),
        };
        let columns = vec![
            Column::new("Id", ColumnType::UInt),
            Column::text("User"),
            Column::text("Token"),
            Column::new("ExpiresAt", ColumnType::Timestamp),
        ];
        let row = vec![id, name.into(), token.into(), expires];
        Ok(Answer::new(Reply::rows(columns, vec![row]), lsn.0))
    }
}

/// Returns a warning if a command leaves a user without a password, as an unset variable of a shell
/// does. Returns none while `root` has no password either.
fn no_password(command: &AccountCommand, accounts: &Accounts, level: Level) -> Option<Warning> {
    let (name, verifier) = match command {
        AccountCommand::CreateUser { if_not_exists, name, verifier, .. }
        | AccountCommand::CreateLimitedUser { if_not_exists, name, verifier, .. } => {
            let is_kept = *if_not_exists && accounts.find_user(name).is_some();
            (!is_kept).then_some((name, verifier))?
        }
        AccountCommand::SetVerifier { name, verifier, .. } => (name, verifier),
        _ => return None,
    };
    let is_root = accounts.find_user(name) == Some(ROOT_USER);
    let effect = if level.has(Feature::StrictPasswords) && !is_root {
        "has no password, and logs in only with a token or a certificate"
    } else {
        "needs no password to log in"
    };
    (verifier.is_empty() && !accounts.is_open()).then(|| Warning {
        code: errors::OTHER.number,
        message: format!("{name} {effect}. To set one, run ALTER USER {name} IDENTIFIED BY '..'"),
    })
}

/// Returns a warning if a command leaves a way around the privileges of users.
fn no_effect(command: &AccountCommand, accounts: &Accounts) -> Option<Warning> {
    let message = match command {
        AccountCommand::CreateUser { .. } | AccountCommand::CreateLimitedUser { .. }
            if accounts.is_open() =>
        {
            "root has no password, so privileges restrict nobody: a client without a login has all \
             of them. Run SET PASSWORD FOR root = PASSWORD('..')"
        }
        AccountCommand::GrantImpersonate { revoke: true, .. } => {
            "a login without any IMPERSONATE gets its own privileges for each user that it names, \
             as Trino does. To lock those users out, also revoke the privileges of that login"
        }
        _ => return None,
    };
    Some(Warning { code: errors::OTHER.number, message: message.to_owned() })
}

/// Returns whether only callers with the privilege `GRANT` may run a statement. `own` is the
/// account of the caller, who may change its own password, default roles and tokens.
///
/// A caller can also grant privileges that it has with the grant option, and drop its own tokens.
/// `apply` checks that, because it depends on more than names.
fn needs_grant(statement: &AccountStatement, own: &AccountName) -> bool {
    let is_other = |user: &Account| (&user.name, &user.host) != (&own.name, &own.host);
    match statement {
        AccountStatement::CreateUser { .. }
        | AccountStatement::AlterProperties { .. }
        | AccountStatement::SetProperties { .. }
        | AccountStatement::DropUser { .. }
        | AccountStatement::CreateRoles { .. }
        | AccountStatement::AlterRoles { .. }
        | AccountStatement::DropRoles { .. }
        | AccountStatement::GrantRoles { .. }
        | AccountStatement::GrantImpersonate { .. } => true,
        AccountStatement::AlterUser { user, .. }
        | AccountStatement::SetDefaultRoles { user, .. } => is_other(user),
        AccountStatement::SetPassword { user, .. } | AccountStatement::CreateToken { user, .. } => {
            user.as_ref().is_some_and(is_other)
        }
        AccountStatement::GrantSystem { .. }
        | AccountStatement::GrantModule { .. }
        | AccountStatement::DropToken(_)
        | AccountStatement::Integration(_)
        | AccountStatement::Show { .. }
        | AccountStatement::ShowProperties { .. }
        | AccountStatement::SetRoles(_)
        | AccountStatement::ExecuteAs(_) => false,
    }
}

/// Converts a statement without a password to its command.
fn command(statement: AccountStatement) -> Result<AccountCommand, Failure> {
    Ok(match statement {
        AccountStatement::DropUser { if_exists, user } => {
            AccountCommand::DropUser { if_exists, name: AccountName::from(&user) }
        }
        AccountStatement::CreateRoles { if_not_exists, roles: names, comment } => {
            AccountCommand::CreateRoles { if_not_exists, names, comment }
        }
        AccountStatement::AlterRoles { if_exists, roles: names, comment } => {
            AccountCommand::CommentRoles { if_exists, names, comment }
        }
        AccountStatement::DropRoles { if_exists, roles: names } => {
            AccountCommand::DropRoles { if_exists, names }
        }
        AccountStatement::GrantRoles { revoke, roles, grantee } => {
            AccountCommand::GrantRoles { revoke, roles, grantee: grantee_name(grantee) }
        }
        AccountStatement::GrantSystem { revoke, privileges, grantee, grantable } => {
            let all = system_bits(&SystemPrivilege::ALL);
            let privileges = match (privileges.is_empty(), revoke) {
                (true, true) => all,
                (true, false) => all & !system_bits(&NEVER_GRANTED),
                (false, _) => system_bits(&privileges),
            };
            let grantee = grantee_name(grantee);
            AccountCommand::GrantSystem { revoke, privileges, grantable, grantee }
        }
        AccountStatement::GrantModule { revoke, module, grantee, grantable } => {
            let grantee = grantee_name(grantee);
            AccountCommand::GrantModule { revoke, module, grantable, grantee }
        }
        AccountStatement::GrantImpersonate { grantable: true, .. } => {
            let message = "IMPERSONATE WITH GRANT OPTION is not supported: only callers with the \
                           privilege GRANT can grant it";
            return Err(Failure::of(errors::UNSUPPORTED, message));
        }
        AccountStatement::GrantImpersonate { revoke, users, grantee, grantable: false } => {
            let users = users.iter().map(AccountName::from).collect();
            AccountCommand::GrantImpersonate { revoke, users, grantee: grantee_name(grantee) }
        }
        AccountStatement::SetDefaultRoles { roles, user } => {
            let roles = match roles {
                RoleChoice::All { except } => RoleNames::AllExcept(except),
                RoleChoice::Some(names) => RoleNames::Some(names),
                RoleChoice::None | RoleChoice::Default => RoleNames::Some(Vec::new()),
            };
            AccountCommand::SetDefaultRoles { name: AccountName::from(&user), roles }
        }
        AccountStatement::DropToken(id) => AccountCommand::DropToken { id },
        AccountStatement::CreateUser { .. }
        | AccountStatement::AlterUser { .. }
        | AccountStatement::SetPassword { .. }
        | AccountStatement::CreateToken { .. }
        | AccountStatement::Integration(_)
        | AccountStatement::Show { .. }
        | AccountStatement::AlterProperties { .. }
        | AccountStatement::SetProperties { .. }
        | AccountStatement::ShowProperties { .. }
        | AccountStatement::SetRoles(_)
        | AccountStatement::ExecuteAs(_) => {
            return Err(Failure::of(errors::UNSUPPORTED, "the statement needs a session"));
        }
    })
}

fn grantee_name(grantee: Grantee) -> GranteeName {
    match grantee {
        Grantee::User(user) => GranteeName::User(AccountName::from(&user)),
        Grantee::Role(role) => GranteeName::Role(role),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use quorate_sql::{HostStatement, host_statement};

    use super::*;

    fn parsed(text: &str) -> AccountStatement {
        match host_statement(text) {
            Ok(Some(HostStatement::Account(statement))) => statement,
            other => panic!("{text}: {other:?}"),
        }
    }

    #[test]
    fn users_manage_their_own_login_and_nothing_else() {
        let jack = AccountName { name: "jack".into(), host: "%".into() };
        for (text, needs) in [
            ("SET PASSWORD = PASSWORD('new')", false),
            ("SET PASSWORD FOR jack = PASSWORD('new')", false),
            ("SET PASSWORD FOR 'jack'@'10.1.%' = PASSWORD('new')", true),
            ("ALTER USER jack IDENTIFIED BY 'new'", false),
            ("ALTER USER root IDENTIFIED BY 'new'", true),
            ("SET DEFAULT ROLE NONE TO jack", false),
            ("SET DEFAULT ROLE ALL TO root", true),
            ("CREATE TOKEN", false),
            ("CREATE TOKEN FOR root", true),
            ("SET PROPERTY 'max_user_connections' = '9'", true),
            ("CREATE USER jill", true),
            ("DROP USER jack", true),
            ("GRANT db_admin TO jack", true),
            ("CREATE ROLE r", true),
        ] {
            assert_eq!(needs_grant(&parsed(text), &jack), needs, "{text}");
        }
    }

    #[test]
    fn all_privileges_on_the_system_are_those_that_can_be_granted() {
        let all = system_bits(&SystemPrivilege::ALL);
        for (text, expected) in [
            ("GRANT ALL ON SYSTEM TO jack", all & !system_bits(&NEVER_GRANTED)),
            ("REVOKE ALL ON SYSTEM FROM jack", all),
        ] {
            let grant = command(parsed(text)).unwrap();
            let AccountCommand::GrantSystem { privileges, grantable, .. } = grant else {
                panic!("{grant:?}")
            };
            assert_eq!((privileges, grantable), (expected, false), "{text}");
        }
        let refused = command(parsed("GRANT IMPERSONATE ON ALL USERS TO jack WITH GRANT OPTION"));
        assert_eq!(refused.unwrap_err().code, 1235);
    }
}
