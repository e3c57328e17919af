//! Parses `GRANT` and `REVOKE`.
//!
//! The host grants roles, privileges on the cluster and on modules, and the right to continue as
//! another user. All other privileges are on objects of the catalog, so the catalog module grants
//! them.

use crate::ast::{
    AccountStatement, CatalogStatement, DatabaseName, GrantObject, GrantTarget, Grantee,
    IntegrationStatement, ObjectName, ObjectPrivilege, PlaceGrant, SystemPrivilege,
};
use crate::error::{ErrorKind, ParseError};
use crate::limits::OBJECT_CHARS_MAX;
use crate::parser::{Parser, Result};
use crate::token::{Token, TokenKind};

mod places;

/// The maximum number of parts of a name: `catalog.database.table`.
const NAME_PARTS_MAX: usize = 3;

/// The right to continue as another user.
const IMPERSONATE: &str = "IMPERSONATE";

/// Privileges of StarRocks on objects that cannot exist here.
const MISSING_PRIVILEGES: &[&str] = &[
    "APPLY",
    "BLACKLIST",
    "CREATE CNGROUP",
    "CREATE FUNCTION",
    "CREATE GLOBAL FUNCTION",
    "CREATE PIPE",
    "CREATE RESOURCE",
    "CREATE RESOURCE GROUP",
    "CREATE STORAGE VOLUME",
    "CREATE WAREHOUSE",
];

/// Types of StarRocks' objects that cannot exist here, as patterns like those in
/// [`missing`](super::missing).
const MISSING_TYPES: &[&str] = &[
    "GLOBAL FUNCTION|FUNCTIONS",
    "FUNCTION|FUNCTIONS",
    "RESOURCE GROUP|GROUPS",
    "RESOURCE|RESOURCES",
    "STORAGE VOLUME|VOLUMES",
    "WAREHOUSE|WAREHOUSES",
    "PIPE|PIPES",
    "POLICIES",
];

const STAR_IN_LIST: &str = "'*' together with other names";

/// A privilege as written, in upper case, with the index of its first token.
type WrittenPrivilege = (usize, String);

/// A part of a name in `GRANT`. `None` stands for `*`.
type NamePart = Option<String>;

/// Returns whether a `GRANT` or `REVOKE` belongs to the host. `tokens` are those after this word,
/// as far as the lexer can read them. The active module may use another language, so anything that
/// does not begin like a statement of the host belongs to the module.
pub(super) fn is_host_grant<'a>(mut tokens: impl Iterator<Item = Token<'a>>) -> bool {
    let is_word = |kind| matches!(kind, TokenKind::Word | TokenKind::Quoted | TokenKind::String);
    // `named` is true after a word, and false at the beginning and after a comma. Roles are single
    // words, a privilege can have several.
    let (mut named, mut only_roles, mut impersonates) = (false, true, false);
    let mut uses_module = false;
    loop {
        let Some(token) = tokens.next() else { return false };
        if token.is_word("ON") && named {
            break;
        }
        if token.is_any(&["TO", "FROM"]) {
            return named && only_roles;
        }
        if token.text == "," && named {
            named = false;
        } else if is_word(token.kind) {
            impersonates |= token.is_word(IMPERSONATE);
            uses_module |= named && token.is_word("MODULE");
            only_roles &= !named;
            named = true;
        } else {
            return false;
        }
    }
    let (Some(object), next) = (tokens.next(), tokens.next()) else { return false };
    // Otherwise the word is the name of a table or of its database.
    let is_type = next.is_none_or(|next| !matches!(next.text, "." | ","));
    let is_followed = next.is_some_and(|next| is_word(next.kind) && !next.is_any(&["TO", "FROM"]));
    impersonates
        || object.is_word("SYSTEM") && is_type
        || uses_module && object.is_word("MODULE") && is_type
        || object.is_word("USER") && is_followed
        || object.is_word("ALL") && next.is_some_and(|next| next.is_word("USERS"))
}

impl Parser<'_> {
    /// Parses `GRANT` or `REVOKE` of roles, of privileges on the cluster or a module, or of
    /// `IMPERSONATE`.
    pub(super) fn grant_on_accounts(&mut self) -> Result<AccountStatement> {
        let revoke = self.expect_any(&["GRANT", "REVOKE"])? == "REVOKE";
        let mut rest = self.tokens[self.at..].iter();
        let divider = rest.find(|token| token.is_any(&["ON", "TO", "FROM"]));
        let has_privileges = divider.is_some_and(|token| token.is_word("ON"));
        if !has_privileges {
            let roles = self.roles()?;
            if self.accept_words(&[if revoke { "FROM" } else { "TO" }, "EXTERNAL", "GROUP"]) {
                let grant =
                    IntegrationStatement::GrantRoles { revoke, roles, group: self.group()? };
                return Ok(AccountStatement::Integration(grant));
            }
            let (grantee, _) = self.receiver(revoke, false)?;
            return Ok(AccountStatement::GrantRoles { revoke, roles, grantee });
        }
        let written = self.written_privileges()?;
        if self.accept("SYSTEM") {
            let privileges = self.privileges(
                &written,
                &SystemPrivilege::ALL,
                SystemPrivilege::keyword,
                "SYSTEM",
            )?;
            let (grantee, grantable) = self.receiver(revoke, true)?;
            return Ok(AccountStatement::GrantSystem { revoke, privileges, grantee, grantable });
        }
        if !written.iter().any(|(_, name)| name == IMPERSONATE) && self.accept("MODULE") {
            let all = [SystemPrivilege::UseModule];
            self.privileges(&written, &all, SystemPrivilege::keyword, "MODULE")?;
            let module = self.any_name("the name of a module", OBJECT_CHARS_MAX)?;
            let (grantee, grantable) = self.receiver(revoke, true)?;
            return Ok(AccountStatement::GrantModule { revoke, module, grantee, grantable });
        }
        self.privileges(&written, &[IMPERSONATE], |word| word, "USER")?;
        let users = match self.accept_words(&["ALL", "USERS"]) {
            true => Vec::new(),
            false => {
                // Older releases of StarRocks have no `USER` here.
                self.accept_before_name("USER");
                self.list(Self::account)?
            }
        };
        let (grantee, grantable) = self.receiver(revoke, true)?;
        Ok(AccountStatement::GrantImpersonate { revoke, users, grantee, grantable })
    }

    /// Parses the rest of `GRANT` or `REVOKE` of privileges on objects of the catalog.
    pub(super) fn grant_on_objects(&mut self, revoke: bool) -> Result<CatalogStatement> {
        if let Some(privileges) = self.place_privileges()? {
            let (grantee, grantable) = self.receiver(revoke, true)?;
            let grant = PlaceGrant { revoke, privileges, grantee, grantable };
            return Ok(CatalogStatement::PlaceGrant(Box::new(grant)));
        }

        let written = self.written_privileges()?;
        let objects = self.grant_target()?;
        let privileges = self.privileges(
            &written,
            objects.privileges(),
            ObjectPrivilege::keyword,
            objects.keyword(),
        )?;
        let (grantee, grantable) = self.receiver(revoke, true)?;
        let grant = GrantObject { revoke, privileges, objects, grantee, grantable };
        Ok(CatalogStatement::Grant(Box::new(grant)))
    }

    /// Parses `TO | FROM grantee [WITH GRANT OPTION]`. Returns the grantee, and whether it may
    /// grant the privileges to others.
    fn receiver(&mut self, revoke: bool, may_pass_on: bool) -> Result<(Grantee, bool)> {
        self.expect(if revoke { "FROM" } else { "TO" })?;
        let grantee = self.grantee()?;
        if revoke || !may_pass_on {
            return Ok((grantee, false));
        }
        let option = self.optional("WITH", |p| p.expect_words(&["GRANT", "OPTION"]))?;
        Ok((grantee, option.is_some()))
    }

    /// Parses `privilege, .. ON`, or `ALL [PRIVILEGES] ON`, which gives an empty list.
    fn written_privileges(&mut self) -> Result<Vec<WrittenPrivilege>> {
        let written = match self.accept("ALL") {
            true => {
                self.accept("PRIVILEGES");
                Vec::new()
            }
            false => self.list(Self::written_privilege)?,
        };
        self.expect("ON")?;
        Ok(written)
    }

    fn written_privilege(&mut self) -> Result<WrittenPrivilege> {
        let at = self.at;
        let mut words = Vec::new();
        // The number of tokens bounds this loop.
        while self.peek(0).kind == TokenKind::Word && !self.is_word(0, "ON") {
            words.push(self.peek(0).text.to_ascii_uppercase());
            self.at += 1;
        }
        match words.is_empty() {
            true => Err(self.expected("a privilege")),
            false => Ok((at, words.join(" "))),
        }
    }

    /// Returns the written privileges as those of `all`, which are the ones of an object type.
    fn privileges<T: Copy>(
        &self,
        written: &[WrittenPrivilege],
        all: &[T],
        keyword: impl Fn(T) -> &'static str,
        object_type: &str,
    ) -> Result<Vec<T>> {
        let known = |(at, name): &WrittenPrivilege| {
            let found = all.iter().copied().find(|privilege| keyword(*privilege) == name);
            found.ok_or_else(|| self.wrong_privilege(*at, name, object_type))
        };
        written.iter().map(known).collect()
    }

    /// Returns the error for a privilege that cannot be granted on an object type, with StarRocks'
    /// texts.
    fn wrong_privilege(&self, at: usize, name: &str, object_type: &str) -> ParseError {
        if MISSING_PRIVILEGES.contains(&name) {
            let error = self.invalid(at, format!("the privilege {name} is not supported"));
            return ParseError { kind: ErrorKind::Unsupported, ..error };
        }
        let is_known = name == IMPERSONATE
            || SystemPrivilege::ALL.iter().any(|privilege| privilege.keyword() == name)
            || ObjectPrivilege::ALL.iter().any(|privilege| privilege.keyword() == name);
        self.invalid(
            at,
            match is_known {
                true => format!("Cannot grant or revoke {name} on '{object_type}' type object"),
                false => format!("cannot find privilege type {name}"),
            },
        )
    }

    /// Parses the objects of `GRANT`, with or without their type.
    fn grant_target(&mut self) -> Result<GrantTarget> {
        if self.accept_words(&["ALL", "MATERIALIZED", "VIEWS"]) {
            return self.all_tables(true).map(materialized);
        }
        if self.accept("ALL") {
            return self.all_objects();
        }
        if self.accept_words(&["MATERIALIZED", "VIEW"]) {
            return self.granted_tables(true).map(materialized);
        }
        if self.is_type() {
            self.check_type()?;
            if self.accept("CATALOG") {
                return self.granted_catalogs();
            }
            if self.accept_any(&["DATABASE", "NAMESPACE"]).is_some() {
                return self.granted_databases();
            }
            if self.accept("VIEW") {
                return self.granted_tables(true);
            }
            self.accept("TABLE");
        }
        self.granted_tables(false)
    }

    /// Returns whether the next word is an object type and no name: whether a name follows it.
    fn is_type(&self) -> bool {
        let next = self.peek(1);
        self.peek(0).is_any(&["DATABASE", "TABLE"])
            || self.are_words(&["RESOURCE", "GROUP"])
            || self.is_name(1)
            || next.kind == TokenKind::String
            || next.text == "*"
    }

    /// Fails if the next words are the type of an object that cannot exist here.
    fn check_type(&self) -> Result<()> {
        match MISSING_TYPES.iter().find_map(|pattern| self.words(pattern)) {
            Some(words) => Err(self.unsupported(&format!("a privilege on {words}"))),
            None => Ok(()),
        }
    }

    /// Parses `CATALOGS | DATABASES | TABLES IN .. | VIEWS IN ..`.
    fn all_objects(&mut self) -> Result<GrantTarget> {
        self.check_type()?;
        match self.expect_any(&["CATALOGS", "DATABASES", "TABLES", "VIEWS"])? {
            "CATALOGS" => Ok(GrantTarget::AllCatalogs),
            "DATABASES" => Ok(GrantTarget::AllDatabases),
            objects => self.all_tables(objects == "VIEWS"),
        }
    }

    /// Parses `IN ALL DATABASES | IN DATABASE name`.
    fn all_tables(&mut self, views: bool) -> Result<GrantTarget> {
        self.expect("IN")?;
        if self.accept_words(&["ALL", "DATABASES"]) {
            return Ok(GrantTarget::AllTables { views, database: None });
        }
        self.expect_any(&["DATABASE", "NAMESPACE"])?;
        match self.granted_databases()? {
            GrantTarget::Databases(mut names) if names.len() == 1 => {
                Ok(GrantTarget::AllTables { views, database: names.pop() })
            }
            _ => Err(self.unsupported("a list of databases after IN DATABASE")),
        }
    }

    fn granted_catalogs(&mut self) -> Result<GrantTarget> {
        let names = self.granted_names("a catalog name", 1)?;
        if is_star(&names) {
            return Ok(GrantTarget::AllCatalogs);
        }
        let names: Option<Vec<String>> = names.into_iter().flatten().collect();
        names.map(GrantTarget::Catalogs).ok_or_else(|| self.unsupported(STAR_IN_LIST))
    }

    fn granted_databases(&mut self) -> Result<GrantTarget> {
        let names = self.granted_names("a database name", NAME_PARTS_MAX - 1)?;
        if is_star(&names) {
            return Ok(GrantTarget::AllDatabases);
        }
        let names = names.into_iter().map(|parts| {
            let mut parts = parts.into_iter().collect::<Option<Vec<String>>>()?;
            let name = parts.pop()?;
            Some(DatabaseName { catalog: parts.pop(), name })
        });
        let names: Option<Vec<DatabaseName>> = names.collect();
        names.map(GrantTarget::Databases).ok_or_else(|| self.unsupported(STAR_IN_LIST))
    }

    fn granted_tables(&mut self, views: bool) -> Result<GrantTarget> {
        let names = self.granted_names("a table name", NAME_PARTS_MAX)?;
        if let [parts] = &names[..]
            && let Some((None, before)) = parts.split_last()
        {
            let database = match before {
                [None] => None,
                [Some(name)] => Some(DatabaseName { catalog: None, name: name.clone() }),
                [Some(catalog), Some(name)] => {
                    Some(DatabaseName { catalog: Some(catalog.clone()), name: name.clone() })
                }
                [] => return Err(self.unsupported("'*' without a database, as in 'shop.*',")),
                _ => return Err(self.unsupported("'*' for all databases of another catalog")),
            };
            return Ok(GrantTarget::AllTables { views, database });
        }
        let names = names.into_iter().map(|parts| {
            let mut parts = parts.into_iter().collect::<Option<Vec<String>>>()?;
            let (name, database) = (parts.pop()?, parts.pop());
            Some(ObjectName { catalog: parts.pop(), database, name })
        });
        let names: Option<Vec<ObjectName>> = names.collect();
        let target = names.map(|names| GrantTarget::Tables { views, names });
        target.ok_or_else(|| self.unsupported(STAR_IN_LIST))
    }

    /// Parses `name, ..`, where each name has at most `parts_max` parts.
    fn granted_names(&mut self, what: &str, parts_max: usize) -> Result<Vec<Vec<NamePart>>> {
        self.list(|p| {
            let mut parts = vec![p.granted_part(what, false)?];
            while parts.len() < parts_max && p.accept_symbol(".") {
                parts.push(p.granted_part(what, true)?);
            }
            Ok(parts)
        })
    }

    /// Parses a name, a string or `*`.
    fn granted_part(&mut self, what: &str, after_dot: bool) -> Result<NamePart> {
        if self.accept_symbol("*") {
            return Ok(None);
        }
        let name = match self.peek(0).kind {
            TokenKind::String => self.any_name(what, OBJECT_CHARS_MAX),
            _ if after_dot => self.name_after_dot(what, OBJECT_CHARS_MAX),
            _ => self.identifier_of(what, OBJECT_CHARS_MAX),
        };
        name.map(Some)
    }
}

/// Returns the materialized views with the names of these views.
fn materialized(views: GrantTarget) -> GrantTarget {
    match views {
        GrantTarget::Tables { names, .. } => GrantTarget::Materialized(names),
        GrantTarget::AllTables { database, .. } => GrantTarget::AllMaterialized(database),
        other => other,
    }
}

/// Returns whether the only name is `*`.
fn is_star(names: &[Vec<NamePart>]) -> bool {
    matches!(names, [parts] if matches!(parts[..], [None]))
}
