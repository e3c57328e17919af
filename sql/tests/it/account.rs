//! Tests of the statements about accounts and privileges.

use quorate_sql::{
    Account, AccountList, AccountStatement, AuthMethod, CatalogStatement, DatabaseName, ErrorKind,
    GrantObject, GrantTarget, Grantee, HostStatement, NewPassword, ObjectPrivilege, RoleChoice,
    SystemPrivilege, catalog_statement, host_statement,
};

use crate::catalog::object;

fn account(text: &str) -> AccountStatement {
    match host_statement(text) {
        Ok(Some(HostStatement::Account(statement))) => statement,
        other => panic!("{text}: {other:?}"),
    }
}

/// Parses a `GRANT` or `REVOKE` that the host leaves to the module.
fn grant(text: &str) -> GrantObject {
    assert_eq!(host_statement(text), Ok(None), "{text}");
    match catalog_statement(text) {
        Ok(CatalogStatement::Grant(grant)) => *grant,
        other => panic!("{text}: {other:?}"),
    }
}

fn user(name: &str, host: &str) -> Account {
    Account { name: name.into(), host: host.into() }
}

fn jack() -> Account {
    user("jack", "%")
}

fn clear(method: Option<AuthMethod>, password: &str) -> NewPassword {
    NewPassword::Clear { method, password: password.into() }
}

#[test]
fn mistakes_and_missing_parts_are_refused() {
    for text in [
        "CREATE USER",
        "CREATE USER ''",
        "CREATE USER jack@",
        "CREATE USER jack IDENTIFIED",
        "CREATE USER jack IDENTIFIED BY",
        "CREATE USER jack IDENTIFIED BY x",
        "CREATE USER jack IDENTIFIED BY 'x' DEFAULT",
        "CREATE USER jack, jill",
        "ALTER USER jack",
        "ALTER USER jack DEFAULT ROLE DEFAULT",
        "DROP USER jack, jill",
        "CREATE ROLE",
        "CREATE ROLE a b",
        "ALTER ROLE a COMMENT 'x'",
        "GRANT reader TO",
        "GRANT reader FROM jack",
        "REVOKE reader TO jack",
        "GRANT SELECT TO jack",
        "GRANT reader TO jack WITH GRANT OPTION",
        "REVOKE NODE ON SYSTEM FROM jack WITH GRANT OPTION",
        "SET ROLE",
        "SET DEFAULT ROLE reader",
        "SET DEFAULT ROLE DEFAULT TO jack",
        "SET PASSWORD = x",
        "SET PASSWORD FOR jack",
        "EXECUTE AS jack WITH",
        "CREATE TOKEN EXPIRES 5 DAY",
        "CREATE TOKEN EXPIRES IN 5 YEAR",
        "DROP TOKEN x",
        "SHOW USERS FOR jack",
        "SHOW GRANTS FOR",
    ] {
        let error = host_statement(text).unwrap_err();
        assert_eq!(error.kind, ErrorKind::Syntax, "{text}: {error}");
    }
    for text in ["CREATE TOKEN EXPIRES IN 0 DAY", "CREATE TOKEN EXPIRES IN 99999 DAYS"] {
        assert_eq!(host_statement(text).unwrap_err().kind, ErrorKind::Invalid, "{text}");
    }
}

#[test]
fn privileges_must_exist_and_fit_the_object() {
    let told = |text: &str| match host_statement(text) {
        Ok(None) => catalog_statement(text).unwrap_err(),
        other => other.unwrap_err(),
    };
    for (text, reason) in [
        ("GRANT SELECT ON SYSTEM TO jack", "Cannot grant or revoke SELECT on 'SYSTEM' type object"),
        ("GRANT NODE ON USER root TO jack", "Cannot grant or revoke NODE on 'USER' type object"),
        ("GRANT USAGE ON shop.* TO jack", "Cannot grant or revoke USAGE on 'TABLE' type object"),
        ("GRANT INSERT ON VIEW v TO jack", "Cannot grant or revoke INSERT on 'VIEW' type object"),
        ("GRANT LOOK ON TABLE t TO jack", "cannot find privilege type LOOK"),
    ] {
        let error = told(text);
        assert_eq!((error.kind, error.reason.as_str()), (ErrorKind::Invalid, reason));
    }
    for text in [
        "GRANT SELECT ON TABLE t",
        "GRANT SELECT ON TABLE TO jack",
        "GRANT SELECT (a) ON TABLE t TO jack",
        "GRANT SELECT ON t TO jack, jill",
        "GRANT ALL ON ALL TABLES TO jack",
        "REVOKE SELECT ON t FROM jack WITH GRANT OPTION",
    ] {
        assert_eq!(told(text).kind, ErrorKind::Syntax, "{text}");
    }
}

#[test]
fn users() {
    let create = |password, roles: &[&str]| AccountStatement::CreateUser {
        if_not_exists: false,
        user: jack(),
        password,
        default_roles: roles.iter().map(|role| (*role).to_owned()).collect(),
        properties: Vec::new(),
    };
    let native = AuthMethod::MysqlNativePassword;
    let hash = || Some(NewPassword::Hash { method: native, hash: "*94BD".into() });
    for (text, wanted) in [
        ("create user jack", create(None, &[])),
        ("CREATE USER 'jack'@'%' IDENTIFIED BY 'x'", create(Some(clear(None, "x")), &[])),
        ("CREATE USER jack IDENTIFIED BY PASSWORD '*94BD'", create(hash(), &[])),
        ("CREATE USER jack IDENTIFIED WITH MYSQL_NATIVE_PASSWORD AS '*94BD'", create(hash(), &[])),
        (
            "CREATE USER jack IDENTIFIED WITH 'caching_sha2_password' BY 'x' DEFAULT ROLE a, 'b'",
            create(Some(clear(Some(AuthMethod::CachingSha2Password), "x")), &["a", "b"]),
        ),
        (
            "CREATE USER jack IDENTIFIED WITH mysql_native_password",
            create(Some(clear(Some(native), "")), &[]),
        ),
        ("CREATE USER jack IDENTIFIED BY PASSWORD ''", create(Some(clear(Some(native), "")), &[])),
    ] {
        assert_eq!(account(text), wanted, "{text}");
    }
    assert_eq!(
        account("ALTER USER IF EXISTS 'jack'@'10.1.%' IDENTIFIED BY 'x'"),
        AccountStatement::AlterUser {
            if_exists: true,
            user: user("jack", "10.1.%"),
            password: clear(None, "x"),
        }
    );
    assert_eq!(
        account("DROP USER IF EXISTS jack@localhost;"),
        AccountStatement::DropUser { if_exists: true, user: user("jack", "localhost") }
    );
}

#[test]
fn passwords() {
    let set = |user, password| AccountStatement::SetPassword { user, password };
    let hash = NewPassword::Hash { method: AuthMethod::MysqlNativePassword, hash: "*6BB4".into() };
    assert_eq!(account("SET PASSWORD = PASSWORD('123')"), set(None, clear(None, "123")));
    assert_eq!(account("SET PASSWORD FOR jack = '*6BB4'"), set(Some(jack()), hash));
    for text in [
        "SET PASSWORD FOR CURRENT_USER() := PASSWORD('x')",
        "ALTER USER USER() IDENTIFIED BY 'x'",
        "ALTER USER CURRENT_USER IDENTIFIED BY 'x'",
    ] {
        assert_eq!(account(text), set(None, clear(None, "x")), "{text}");
    }
}

#[test]
fn roles() {
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
    assert_eq!(
        account("CREATE ROLE IF NOT EXISTS reader, 'writer' COMMENT 'x'"),
        AccountStatement::CreateRoles {
            if_not_exists: true,
            roles: names(&["reader", "writer"]),
            comment: "x".into(),
        }
    );
    assert_eq!(
        account("ALTER ROLE reader SET COMMENT = 'y'"),
        AccountStatement::AlterRoles {
            if_exists: false,
            roles: names(&["reader"]),
            comment: "y".into(),
        }
    );
    assert_eq!(
        account("DROP ROLE reader"),
        AccountStatement::DropRoles { if_exists: false, roles: names(&["reader"]) }
    );
    for (text, choice) in [
        ("all", RoleChoice::All { except: vec![] }),
        ("ALL EXCEPT a, b", RoleChoice::All { except: names(&["a", "b"]) }),
        ("NONE", RoleChoice::None),
        ("a, `none`", RoleChoice::Some(names(&["a", "none"]))),
    ] {
        assert_eq!(
            account(&format!("SET ROLE {text}")),
            AccountStatement::SetRoles(choice.clone())
        );
        let set = AccountStatement::SetDefaultRoles { roles: choice, user: jack() };
        assert_eq!(account(&format!("SET DEFAULT ROLE {text} TO jack")), set);
        assert_eq!(account(&format!("ALTER USER jack DEFAULT ROLE {text}")), set);
    }
    assert_eq!(account("SET ROLE DEFAULT"), AccountStatement::SetRoles(RoleChoice::Default));
    assert!(matches!(host_statement("SET role = 1"), Ok(Some(HostStatement::Session(_)))));
    assert_eq!(account("EXECUTE AS jack WITH NO REVERT"), AccountStatement::ExecuteAs(jack()));
}

#[test]
fn grants_of_the_host() {
    let reader = || Grantee::Role("reader".into());
    for (text, grantee) in [
        ("GRANT a, 'b' TO USER jack", Grantee::User(jack())),
        ("grant a, b to 'jack'@'%'", Grantee::User(jack())),
        ("GRANT a, b TO ROLE reader", reader()),
        ("GRANT a, b TO role", Grantee::User(user("role", "%"))),
    ] {
        let roles = vec!["a".into(), "b".into()];
        let wanted = AccountStatement::GrantRoles { revoke: false, roles, grantee };
        assert_eq!(account(text), wanted, "{text}");
    }
    assert_eq!(
        account("REVOKE GRANT, CREATE EXTERNAL CATALOG ON SYSTEM FROM ROLE reader"),
        AccountStatement::GrantSystem {
            revoke: true,
            privileges: vec![SystemPrivilege::Grant, SystemPrivilege::CreateExternalCatalog],
            grantee: reader(),
            grantable: false,
        }
    );
    assert_eq!(
        account("GRANT ALL PRIVILEGES ON SYSTEM TO ROLE reader WITH GRANT OPTION"),
        AccountStatement::GrantSystem {
            revoke: false,
            privileges: vec![],
            grantee: reader(),
            grantable: true,
        }
    );
    for (text, users) in [
        (
            "GRANT IMPERSONATE ON USER 'jack'@'%', jill@h TO ROLE reader",
            vec![jack(), user("jill", "h")],
        ),
        ("GRANT IMPERSONATE ON jack TO ROLE reader", vec![jack()]),
        ("GRANT IMPERSONATE ON ALL USERS TO ROLE reader", vec![]),
    ] {
        let wanted = AccountStatement::GrantImpersonate {
            revoke: false,
            users,
            grantee: reader(),
            grantable: false,
        };
        assert_eq!(account(text), wanted, "{text}");
    }
}

#[test]
fn grants_of_the_module() {
    let tables = |names: &[&[&str]]| GrantTarget::Tables {
        views: false,
        names: names.iter().map(|parts| object(parts)).collect(),
    };
    let shop = || Some(DatabaseName { catalog: None, name: "shop".into() });
    let all = |views, database| GrantTarget::AllTables { views, database };
    for (text, objects) in [
        ("shop.orders", tables(&[&["shop", "orders"]])),
        ("TABLE orders, 'shop'.'t'", tables(&[&["orders"], &["shop", "t"]])),
        ("user.t", tables(&[&["user", "t"]])),
        ("system.t", tables(&[&["system", "t"]])),
        ("view", tables(&[&["view"]])),
        ("shop.*", all(false, shop())),
        ("*.*", all(false, None)),
        ("ALL TABLES IN DATABASE shop", all(false, shop())),
        ("ALL TABLES IN ALL DATABASES", all(false, None)),
        ("ALL VIEWS IN DATABASE shop", all(true, shop())),
        ("VIEW v", GrantTarget::Tables { views: true, names: vec![object(&["v"])] }),
    ] {
        let wanted = GrantObject {
            revoke: false,
            privileges: vec![ObjectPrivilege::Select, ObjectPrivilege::Drop],
            objects,
            grantee: Grantee::User(jack()),
            grantable: true,
        };
        let text = format!("GRANT SELECT, DROP ON {text} TO 'jack'@'%' WITH GRANT OPTION");
        assert_eq!(grant(&text), wanted, "{text}");
    }
    let lake = DatabaseName { catalog: Some("lake".into()), name: "shop".into() };
    for (text, objects) in [
        ("DATABASE lake.shop", GrantTarget::Databases(vec![lake])),
        ("ALL DATABASES", GrantTarget::AllDatabases),
        ("CATALOG a, b", GrantTarget::Catalogs(vec!["a".into(), "b".into()])),
        ("ALL CATALOGS", GrantTarget::AllCatalogs),
    ] {
        let wanted = GrantObject {
            revoke: true,
            privileges: vec![],
            objects,
            grantee: Grantee::Role("reader".into()),
            grantable: false,
        };
        assert_eq!(grant(&format!("REVOKE ALL ON {text} FROM ROLE reader")), wanted, "{text}");
    }
}

#[test]
fn texts_of_other_languages_are_left_to_the_module() {
    for text in [
        "GRANT",
        "GRANT me access to x",
        "REVOKE (a) ON SYSTEM",
        "GRANT a, , b TO x",
        "GRANT SELECT ON 'x",
        "GRANT 'x TO y",
    ] {
        assert_eq!(host_statement(text), Ok(None), "{text}");
    }
}

#[test]
fn tokens_and_lists() {
    let token = |user, roles: &[&str], expires_seconds, comment: &str| {
        let roles = roles.iter().map(|role| (*role).to_owned()).collect();
        AccountStatement::CreateToken { user, roles, expires_seconds, comment: comment.into() }
    };
    assert_eq!(account("CREATE TOKEN"), token(None, &[], None, ""));
    assert_eq!(
        account("CREATE TOKEN FOR jack ROLE a, b EXPIRES IN 2 HOURS COMMENT 'spark'"),
        token(Some(jack()), &["a", "b"], Some(7200), "spark")
    );
    assert_eq!(account("DROP TOKEN 7"), AccountStatement::DropToken(7));
    let jack = || Some(Grantee::User(jack()));
    for (text, list, of) in [
        ("GRANTS", AccountList::Grants, None),
        ("GRANTS FOR CURRENT_USER()", AccountList::Grants, None),
        ("GRANTS FOR jack", AccountList::Grants, jack()),
        ("GRANTS FOR USER 'jack'@'%'", AccountList::Grants, jack()),
        ("GRANTS FOR ROLE reader", AccountList::Grants, Some(Grantee::Role("reader".into()))),
        ("USER", AccountList::Users, None),
        ("USERS", AccountList::Users, None),
        ("ROLES", AccountList::Roles, None),
        ("AUTHENTICATION", AccountList::Authentication, None),
        ("AUTHENTICATION FOR jack", AccountList::Authentication, jack()),
        ("ALL AUTHENTICATION", AccountList::AllAuthentication, None),
        ("TOKENS", AccountList::Tokens, None),
    ] {
        assert_eq!(account(&format!("SHOW {text}")), AccountStatement::Show { list, of }, "{text}");
    }
}
