//! Statements about users, roles, tokens, and privileges on the cluster.
//!
//! Privileges on objects of the catalog are granted by [`GrantObject`], which the module runs.

/// `'name'@'host'`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Account {
    /// The user.
    pub name: String,
    /// The host; `%` if the client wrote none.
    pub host: String,
}

/// A statement about accounts, which the host runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccountStatement {
    /// `CREATE USER [IF NOT EXISTS] user [password] [DEFAULT ROLE role, ..] [PROPERTIES (..)]`.
    CreateUser {
        /// `IF NOT EXISTS`.
        if_not_exists: bool,
        /// The new user.
        user: Account,
        /// The password. `None` creates a user with an empty password.
        password: Option<NewPassword>,
        /// Roles that the user gets, and that are active after a login.
        default_roles: Vec<String>,
        /// The properties.
        properties: Vec<super::Property>,
    },
    /// `ALTER USER [IF EXISTS] user password`.
    AlterUser {
        /// `IF EXISTS`.
        if_exists: bool,
        /// The user.
        user: Account,
        /// The new password.
        password: NewPassword,
    },
    /// `ALTER USER [IF EXISTS] user SET PROPERTIES (..)`.
    AlterProperties {
        /// `IF EXISTS`.
        if_exists: bool,
        /// The user.
        user: Account,
        /// The properties that change.
        properties: Vec<super::Property>,
    },
    /// `SET PROPERTY [FOR user] 'key' = 'value', ..`.
    SetProperties {
        /// The user; `None` means the session's own.
        user: Option<Account>,
        /// The properties that change.
        properties: Vec<super::Property>,
    },
    /// `SHOW PROPERTY [FOR user] [LIKE ..]`.
    ShowProperties {
        /// The user; `None` means the session's own.
        user: Option<Account>,
        /// The condition on the rows.
        filter: Option<super::ShowFilter>,
    },
    /// `DROP USER [IF EXISTS] user`.
    DropUser {
        /// `IF EXISTS`.
        if_exists: bool,
        /// The user.
        user: Account,
    },
    /// `CREATE ROLE [IF NOT EXISTS] role, .. [COMMENT '..']`.
    CreateRoles {
        /// `IF NOT EXISTS`.
        if_not_exists: bool,
        /// The new roles.
        roles: Vec<String>,
        /// The comment; empty if there is none.
        comment: String,
    },
    /// `ALTER ROLE [IF EXISTS] role, .. SET COMMENT = '..'`.
    AlterRoles {
        /// `IF EXISTS`.
        if_exists: bool,
        /// The roles.
        roles: Vec<String>,
        /// The new comment.
        comment: String,
    },
    /// `DROP ROLE [IF EXISTS] role, ..`.
    DropRoles {
        /// `IF EXISTS`.
        if_exists: bool,
        /// The roles.
        roles: Vec<String>,
    },
    /// `GRANT role, .. TO grantee`, or `REVOKE role, .. FROM grantee`.
    GrantRoles {
        /// True for `REVOKE`.
        revoke: bool,
        /// The roles.
        roles: Vec<String>,
        /// The user or role that gets or loses them.
        grantee: Grantee,
    },
    /// `GRANT privilege, .. ON SYSTEM TO grantee [WITH GRANT OPTION]`, or `REVOKE`.
    GrantSystem {
        /// True for `REVOKE`.
        revoke: bool,
        /// The privileges; empty for `ALL [PRIVILEGES]`.
        privileges: Vec<SystemPrivilege>,
        /// The user or role that gets or loses them.
        grantee: Grantee,
        /// `WITH GRANT OPTION`.
        grantable: bool,
    },
    /// `GRANT USE MODULE ON MODULE name TO grantee [WITH GRANT OPTION]`, or `REVOKE`.
    GrantModule {
        /// True for `REVOKE`.
        revoke: bool,
        /// The name of the module.
        module: String,
        /// The user or role that gets or loses the privilege.
        grantee: Grantee,
        /// `WITH GRANT OPTION`.
        grantable: bool,
    },
    /// `GRANT IMPERSONATE ON USER user, .. | ALL USERS TO grantee [WITH GRANT OPTION]`, or
    /// `REVOKE`.
    GrantImpersonate {
        /// True for `REVOKE`.
        revoke: bool,
        /// The users; empty for `ALL USERS`.
        users: Vec<Account>,
        /// The user or role that gets or loses the privilege.
        grantee: Grantee,
        /// `WITH GRANT OPTION`.
        grantable: bool,
    },
    /// `SET PASSWORD [FOR user] = ..`.
    SetPassword {
        /// The user; `None` means the session's own.
        user: Option<Account>,
        /// The new password.
        password: NewPassword,
    },
    /// `SET DEFAULT ROLE .. TO user`, or `ALTER USER user DEFAULT ROLE ..`.
    SetDefaultRoles {
        /// The roles that are active after a login.
        roles: RoleChoice,
        /// The user.
        user: Account,
    },
    /// `SET ROLE ..`: changes the active roles of the session.
    SetRoles(RoleChoice),
    /// `EXECUTE AS user WITH NO REVERT`: the session continues as another user.
    ExecuteAs(Account),
    /// `CREATE TOKEN [FOR user] [ROLE role, ..] [EXPIRES IN n DAY|HOUR|MINUTE] [COMMENT '..']`. The
    /// answer contains the token, which nobody can read later.
    CreateToken {
        /// The user for whom clients with the token work; `None` means the session's own.
        user: Option<Account>,
        /// The roles that the token activates; empty for the user's default roles.
        roles: Vec<String>,
        /// The time in seconds after which the token is invalid; `None` if the client set none.
        expires_seconds: Option<u64>,
        /// The comment; empty if there is none.
        comment: String,
    },
    /// `DROP TOKEN id`.
    DropToken(u64),
    /// `SHOW GRANTS`, `SHOW USERS`, `SHOW ROLES`, `SHOW TOKENS` and the like.
    Show {
        /// The kind of list.
        list: AccountList,
        /// The user or role in `SHOW GRANTS FOR`, or the user in `SHOW AUTHENTICATION FOR`. `None`
        /// means the session's own user, or all accounts in the lists of users and roles.
        of: Option<Grantee>,
    },
    /// A statement about security integrations or external groups.
    Integration(super::IntegrationStatement),
}

/// A user or a role that has privileges.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Grantee {
    /// `[USER] name[@host]`.
    User(Account),
    /// `ROLE name`.
    Role(String),
}

/// A choice among the roles of a user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RoleChoice {
    /// `ALL [EXCEPT role, ..]`.
    All {
        /// The roles after `EXCEPT`.
        except: Vec<String>,
    },
    /// `NONE`.
    None,
    /// `DEFAULT`: the roles that are active after a login.
    Default,
    /// `role, ..`.
    Some(Vec<String>),
}

/// A password in a statement.
#[derive(Clone, PartialEq, Eq)]
pub enum NewPassword {
    /// `IDENTIFIED [WITH method] BY '..'`, or `PASSWORD('..')`: the password itself.
    Clear {
        /// The authentication method; `None` lets the user log in with every method.
        method: Option<AuthMethod>,
        /// The password.
        password: String,
    },
    /// `IDENTIFIED WITH method AS '..'`, `IDENTIFIED BY PASSWORD '..'`, or `SET PASSWORD = '..'`: a
    /// hash in the form of the method. It is not empty: an empty hash is an empty password.
    Hash {
        /// The authentication method.
        method: AuthMethod,
        /// The hash, such as `*94BDCEBE19083CE2A1F959FD02F964C7AF4CFC29`.
        hash: String,
    },
}

/// Shows no password.
impl std::fmt::Debug for NewPassword {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Clear { method, .. } => write!(f, "Clear({method:?}, ***)"),
            Self::Hash { method, .. } => write!(f, "Hash({method:?}, ***)"),
        }
    }
}

keywords! {
    /// A method by which MySQL clients prove that they know the password.
    AuthMethod {
        MysqlNativePassword = "mysql_native_password",
        CachingSha2Password = "caching_sha2_password",
    }
}

keywords! {
    /// A privilege on the cluster, as in StarRocks' `GRANT .. ON SYSTEM`.
    SystemPrivilege {
        /// Grants and revokes any privilege and role, and manages users and roles.
        Grant = "GRANT",
        /// Adds, drops and moves frontends.
        Node = "NODE",
        /// Installs, activates and retires modules.
        Plugin = "PLUGIN",
        /// Reads files of a frontend, as `INSTALL MODULE FROM` does.
        File = "FILE",
        /// Shows the cluster, changes settings, and ends statements of others.
        Operate = "OPERATE",
        /// Changes settings that protect the cluster, such as trusted keys.
        Security = "SECURITY",
        /// Subscribes to all changes.
        Repository = "REPOSITORY",
        /// Creates external catalogs.
        CreateExternalCatalog = "CREATE EXTERNAL CATALOG",
        /// Uses a module that has no access control of its own.
        UseModule = "USE MODULE",
        /// Saves backups, which contain all rows and the hashes of passwords.
        Backup = "BACKUP",
        /// Works on the tasks of a lake's maintenance, and lists the files of its warehouses.
        Maintain = "MAINTAIN",
    }
}

/// The lists that can be shown about accounts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AccountList {
    /// `GRANTS`.
    Grants,
    /// `USERS`.
    Users,
    /// `ROLES`.
    Roles,
    /// `AUTHENTICATION`: the authentication method of one account.
    Authentication,
    /// `ALL AUTHENTICATION`: the authentication methods of all accounts.
    AllAuthentication,
    /// `TOKENS`.
    Tokens,
}

/// `GRANT privilege, .. ON type object TO grantee [WITH GRANT OPTION]`, or `REVOKE`, for objects of
/// the catalog. The module runs this statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GrantObject {
    /// True for `REVOKE`.
    pub revoke: bool,
    /// The privileges; empty for `ALL [PRIVILEGES]`.
    pub privileges: Vec<ObjectPrivilege>,
    /// The objects.
    pub objects: GrantTarget,
    /// The user or role that gets or loses the privileges.
    pub grantee: Grantee,
    /// `WITH GRANT OPTION`.
    pub grantable: bool,
}

/// `GRANT READER`, `GRANT WRITER` or `GRANT .. IN CATALOG`, or such a `REVOKE`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlaceGrant {
    /// True for `REVOKE`.
    pub revoke: bool,
    /// The privileges and their objects.
    pub privileges: PlacePrivileges,
    /// The user or role that gets or loses the privileges.
    pub grantee: Grantee,
    /// `WITH GRANT OPTION`.
    pub grantable: bool,
}

/// Privileges on everything in a database or catalog.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PlacePrivileges {
    /// `READER | WRITER ON DATABASE | CATALOG name, ..`.
    Bundle {
        /// True for `WRITER`.
        writes: bool,
        /// The databases or catalogs, by name.
        places: GrantTarget,
    },
    /// `privilege, .. ON ALL objects IN CATALOG name`.
    InCatalog {
        /// The privileges; empty for `ALL [PRIVILEGES]`.
        privileges: Vec<ObjectPrivilege>,
        /// The objects. A database among them has no catalog in its name.
        objects: GrantTarget,
        /// The catalog.
        catalog: String,
    },
}

/// A catalog, objects in the catalog, and privileges on them. No privileges stand for all.
type GrantPart = (Option<String>, GrantTarget, Vec<ObjectPrivilege>);

impl PlaceGrant {
    /// Returns the plain grants for which the statement stands. Each comes with the catalog that
    /// `ALL DATABASES` means in it; `None` stands for that of the session.
    pub fn parts(&self) -> Vec<(Option<String>, GrantObject)> {
        let parts = match self.privileges.clone() {
            PlacePrivileges::Bundle { writes, places: GrantTarget::Catalogs(names) } => {
                names.into_iter().flat_map(|name| bundle(writes, Some(name), None)).collect()
            }
            PlacePrivileges::Bundle { writes, places: GrantTarget::Databases(names) } => {
                names.into_iter().flat_map(|name| bundle(writes, None, Some(name))).collect()
            }
            PlacePrivileges::Bundle { .. } => Vec::new(),
            PlacePrivileges::InCatalog { privileges, mut objects, catalog } => {
                if let GrantTarget::AllTables { database: Some(database), .. }
                | GrantTarget::AllMaterialized(Some(database)) = &mut objects
                {
                    database.catalog = Some(catalog.clone());
                }
                vec![(Some(catalog), objects, privileges)]
            }
        };

        let Self { revoke, ref grantee, grantable, .. } = *self;
        let grant = |(catalog, objects, privileges)| {
            let grantee = grantee.clone();
            (catalog, GrantObject { revoke, privileges, objects, grantee, grantable })
        };
        parts.into_iter().map(grant).collect()
    }
}

/// Returns the privileges of a reader or writer, of either a catalog or a database.
fn bundle(
    writes: bool,
    catalog: Option<String>,
    database: Option<super::DatabaseName>,
) -> Vec<GrantPart> {
    use ObjectPrivilege::{CreateDatabase, CreateTable, CreateView, Select};
    let mut parts = Vec::new();
    for views in [false, true] {
        let objects = GrantTarget::AllTables { views, database: database.clone() };
        parts.push((catalog.clone(), objects, if writes { Vec::new() } else { vec![Select] }));
    }
    if writes {
        let one = |name| GrantTarget::Databases(vec![name]);
        let databases = database.map_or(GrantTarget::AllDatabases, one);
        parts.push((catalog.clone(), databases, vec![CreateTable, CreateView]));
        let catalog = catalog.map(|name| GrantTarget::Catalogs(vec![name]));
        parts.extend(catalog.map(|catalog| (None, catalog, vec![CreateDatabase])));
    }
    parts
}

keywords! {
    /// A privilege on an object of the catalog. StarRocks also has privileges on rows, which
    /// Quorate accepts so that engines can ask for them.
    ObjectPrivilege {
        Usage = "USAGE",
        CreateDatabase = "CREATE DATABASE",
        CreateTable = "CREATE TABLE",
        CreateView = "CREATE VIEW",
        Select = "SELECT",
        Insert = "INSERT",
        Update = "UPDATE",
        Delete = "DELETE",
        Alter = "ALTER",
        Drop = "DROP",
        Export = "EXPORT",
        Refresh = "REFRESH",
        /// Create materialized views in a database.
        CreateMaterializedView = "CREATE MATERIALIZED VIEW",
        /// Create branches and tags of a catalog. `GRANT ALL` does not give it.
        CreateBranch = "CREATE BRANCH",
    }
}

/// The objects of `GRANT`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GrantTarget {
    /// `CATALOG name, ..`.
    Catalogs(Vec<String>),
    /// `ALL CATALOGS`.
    AllCatalogs,
    /// `DATABASE name, ..`.
    Databases(Vec<super::DatabaseName>),
    /// `ALL DATABASES`, of the current catalog.
    AllDatabases,
    /// `TABLE name, ..`, `name` without a type, or `VIEW name, ..`.
    Tables {
        /// True for views.
        views: bool,
        /// The tables or views.
        names: Vec<super::ObjectName>,
    },
    /// `ALL TABLES IN DATABASE name`, `ALL TABLES IN ALL DATABASES`, `db.*`, or the same with
    /// views.
    AllTables {
        /// True for views.
        views: bool,
        /// The database; `None` for all databases of the current catalog.
        database: Option<super::DatabaseName>,
    },
    /// `MATERIALIZED VIEW name, ..`.
    Materialized(Vec<super::ObjectName>),
    /// `ALL MATERIALIZED VIEWS IN DATABASE name`, or `IN ALL DATABASES` for `None`.
    AllMaterialized(Option<super::DatabaseName>),
}

impl GrantTarget {
    /// Returns the privileges that can be granted on objects of this type.
    pub fn privileges(&self) -> &'static [ObjectPrivilege] {
        use ObjectPrivilege::{
            Alter, CreateBranch, CreateDatabase, CreateMaterializedView, CreateTable, CreateView,
            Delete, Drop, Export, Insert, Refresh, Select, Update, Usage,
        };
        match self {
            Self::Catalogs(_) | Self::AllCatalogs => {
                &[Usage, CreateDatabase, Alter, Drop, CreateBranch]
            }
            Self::Databases(_) | Self::AllDatabases => {
                &[CreateTable, CreateView, Alter, Drop, CreateMaterializedView]
            }
            Self::Materialized(_) | Self::AllMaterialized(_) => &[Select, Alter, Drop, Refresh],
            Self::Tables { views: true, .. } | Self::AllTables { views: true, .. } => {
                &[Select, Alter, Drop]
            }
            Self::Tables { views: false, .. } | Self::AllTables { views: false, .. } => {
                &[Select, Insert, Update, Delete, Alter, Drop, Export, Refresh]
            }
        }
    }

    /// Returns the type of the objects as one keyword, such as `TABLE`.
    pub fn keyword(&self) -> &'static str {
        match self {
            Self::Catalogs(_) | Self::AllCatalogs => "CATALOG",
            Self::Databases(_) | Self::AllDatabases => "DATABASE",
            Self::Materialized(_) | Self::AllMaterialized(_) => "MATERIALIZED VIEW",
            Self::Tables { views: true, .. } | Self::AllTables { views: true, .. } => "VIEW",
            Self::Tables { views: false, .. } | Self::AllTables { views: false, .. } => "TABLE",
        }
    }
}
