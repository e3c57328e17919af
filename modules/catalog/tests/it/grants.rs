//! Tests of privileges on databases, tables and views.

use quorate_guest::roles::{DB_ADMIN, ROOT_ROLE, ROOT_USER};
use quorate_guest::{Evaluation, Request};

use crate::client::{Client, texts};

const JACK: u64 = 100;
const JILL: u64 = 101;
const READERS: u64 = 102;

/// Returns a client with the databases `d` and `secret`, each with a table and a view, and with
/// users who have no privileges. The user is `root`.
fn client() -> Client {
    let mut client = Client::new();
    let accounts = &mut client.harness.accounts;
    accounts.add_user(JACK, "jack");
    accounts.add_user(JILL, "jill");
    accounts.add_role(READERS, "readers");
    client.run("CREATE DATABASE secret");
    for database in ["d", "secret"] {
        client.run(&format!("CREATE TABLE {database}.t (a INT)"));
        client.run(&format!("CREATE TABLE {database}.u (a INT)"));
        client.run(&format!("CREATE VIEW {database}.v AS SELECT 1"));
    }
    client
}

/// Runs a statement for `root`, and then continues as `jack` without roles.
fn allow(client: &mut Client, grant: &str) {
    client.log_in(ROOT_USER, &[ROOT_ROLE]);
    client.run(grant);
    client.log_in(JACK, &[]);
}

/// Checks that a statement is refused for the lack of `privilege`, such as `DROP privilege(s) on
/// TABLE t`.
fn denied(client: &mut Client, statement: &str, privilege: &str) {
    let failure = client.fail(statement);
    assert_eq!(failure.code, 5203, "{statement}: {failure}");
    let wanted = format!("you need (at least one of) the {privilege} for this operation");
    assert!(failure.message.contains(&wanted), "{statement}: {failure}");
}

#[test]
fn a_user_without_privileges_changes_and_sees_nothing() {
    let mut client = client();
    client.log_in(JACK, &[]);
    let stored: Vec<_> =
        client.harness.store.pairs().map(|(k, v)| (k.to_vec(), v.to_vec())).collect();
    for (statement, privilege) in [
        ("CREATE DATABASE e", "CREATE DATABASE privilege(s) on CATALOG default_catalog"),
        (
            "CREATE DATABASE IF NOT EXISTS d",
            "CREATE DATABASE privilege(s) on CATALOG default_catalog",
        ),
        ("ALTER DATABASE d SET ('a' = 'b')", "ALTER privilege(s) on DATABASE d"),
        ("ALTER DATABASE d RENAME e", "ALTER privilege(s) on DATABASE d"),
        ("DROP DATABASE d", "DROP privilege(s) on DATABASE d"),
        ("CREATE TABLE d.x (a INT)", "CREATE TABLE privilege(s) on DATABASE d"),
        ("CREATE TABLE d.x LIKE d.t", "CREATE TABLE privilege(s) on DATABASE d"),
        ("ALTER TABLE d.t ADD COLUMN b INT", "ALTER privilege(s) on TABLE t"),
        ("TRUNCATE TABLE d.t", "DELETE privilege(s) on TABLE t"),
        ("DROP TABLE IF EXISTS d.t", "DROP privilege(s) on TABLE t"),
        ("CREATE VIEW d.x AS SELECT 1", "CREATE VIEW privilege(s) on DATABASE d"),
        ("ALTER VIEW d.v AS SELECT 2", "ALTER privilege(s) on VIEW v"),
        ("DROP VIEW d.v", "DROP privilege(s) on VIEW v"),
        ("USE d", "ANY privilege(s) on DATABASE d"),
        ("DESC d.t", "ANY privilege(s) on TABLE t"),
        ("SHOW COLUMNS FROM d.v", "ANY privilege(s) on VIEW v"),
        ("SHOW CREATE TABLE d.t", "ANY privilege(s) on TABLE t"),
        ("SHOW CREATE VIEW d.v", "ANY privilege(s) on VIEW v"),
        ("SHOW CREATE DATABASE d", "ANY privilege(s) on DATABASE d"),
        ("SHOW INDEX FROM d.t", "ANY privilege(s) on TABLE t"),
        ("SHOW PARTITIONS FROM d.t", "ANY privilege(s) on TABLE t"),
        ("GRANT SELECT ON TABLE d.t TO USER jack", "GRANT privilege(s) on SYSTEM"),
        ("REVOKE SELECT ON TABLE d.t FROM USER jill", "GRANT privilege(s) on SYSTEM"),
        // Nobody learns in this way which users and roles exist.
        ("GRANT SELECT ON TABLE d.t TO USER nobody", "GRANT privilege(s) on SYSTEM"),
        ("REVOKE SELECT ON TABLE d.t FROM ROLE nothing", "GRANT privilege(s) on SYSTEM"),
        (
            "CREATE EXTERNAL CATALOG lake PROPERTIES ('type' = 'iceberg', \
             'iceberg.catalog.warehouse' = 's3://b/l')",
            "CREATE EXTERNAL CATALOG privilege(s) on SYSTEM",
        ),
    ] {
        denied(&mut client, statement, privilege);
    }
    let after: Vec<_> =
        client.harness.store.pairs().map(|(k, v)| (k.to_vec(), v.to_vec())).collect();
    assert!(after == stored);
    assert_eq!(client.column("SHOW DATABASES", 0), ["information_schema"]);
    assert!(client.rows("SHOW TABLES FROM d").is_empty());
    assert_eq!(client.code("DESC d.nothing"), 1146);
}

#[test]
fn a_refusal_names_active_and_inactive_roles_as_starrocks_does() {
    let mut client = client();
    client.log_in(JACK, &[]);
    assert_eq!(
        client.fail("CREATE TABLE d.x (a INT)").message,
        "Access denied; you need (at least one of) the CREATE TABLE privilege(s) on DATABASE d for \
         this operation. Please ask the admin to grant permission(s) or try activating existing \
         roles using <set [default] role>. Current role(s): NONE. Inactivated role(s): NONE. An \
         admin can run: GRANT CREATE TABLE ON DATABASE `default_catalog`.`d` TO USER 'jack'@'%';"
    );
    client.harness.accounts.give_role(READERS, JACK);
    let message = client.fail("CREATE TABLE d.x (a INT)").message;
    assert!(message.contains("Inactivated role(s): [readers]. An admin"), "{message}");
    client.log_in(JACK, &[READERS]);
    let message = client.fail("CREATE TABLE d.x (a INT)").message;
    assert!(
        message.contains("Current role(s): [readers]. Inactivated role(s): NONE."),
        "{message}"
    );
}

#[test]
fn each_privilege_allows_its_own_statements_only() {
    let mut client = client();
    for (grant, allowed, refused) in [
        ("CREATE DATABASE ON CATALOG default_catalog", "CREATE DATABASE x", "DROP DATABASE x"),
        ("CREATE TABLE ON DATABASE d", "CREATE TABLE d.x (a INT)", "DROP TABLE d.x"),
        ("DROP ON TABLE d.x", "DROP TABLE d.x", "DROP TABLE d.t"),
        ("ALTER ON ALL TABLES IN DATABASE d", "ALTER TABLE d.t COMMENT = 'x'", "DESC secret.t"),
        ("CREATE VIEW ON ALL DATABASES", "CREATE VIEW d.x AS SELECT 2", "DROP VIEW d.x"),
        ("DROP ON ALL VIEWS IN ALL DATABASES", "DROP VIEW d.x", "DROP TABLE d.t"),
        ("DELETE ON secret.*", "TRUNCATE TABLE secret.t", "TRUNCATE TABLE d.t"),
        ("ALL ON DATABASE d", "ALTER DATABASE d SET ('a' = 'b')", "DROP DATABASE secret"),
    ] {
        client.log_in(JACK, &[]);
        assert_eq!(client.code(allowed), 5203, "{allowed}");
        allow(&mut client, &format!("GRANT {grant} TO USER jack"));
        client.run(allowed);
        assert_eq!(client.code(refused), 5203, "{refused} after {grant}");
    }
    client.check();
    client.harness.assert_replays();
}

#[test]
fn a_new_object_has_no_privileges_of_the_old_one_with_its_name() {
    let mut client = client();
    for (grant, again) in [
        (
            "GRANT ALL ON TABLE d.t TO USER jack",
            &["DROP TABLE d.t", "CREATE TABLE d.t (a INT)"][..],
        ),
        ("GRANT ALL ON VIEW d.v TO USER jack", &["DROP VIEW d.v", "CREATE VIEW d.v AS SELECT 3"]),
        (
            "GRANT SELECT ON ALL TABLES IN DATABASE d TO USER jack",
            &["DROP DATABASE d", "CREATE DATABASE d", "CREATE TABLE d.t (a INT)"],
        ),
    ] {
        let name = if grant.contains("VIEW") { "d.v" } else { "d.t" };
        allow(&mut client, grant);
        client.run(&format!("DESC {name}"));
        again.iter().for_each(|statement| allow(&mut client, statement));
        assert_eq!(client.code(&format!("DESC {name}")), 5203, "{name}");
        assert_eq!(client.column("SHOW DATABASES", 0), ["information_schema"]);
    }
    client.check();
    let left = client.harness.rows("quorate.object_grants", &[]).unwrap();
    assert!(left.is_empty(), "{left:?}");
}

#[test]
fn a_renamed_object_keeps_its_privileges() {
    let mut client = client();
    allow(&mut client, "GRANT SELECT ON TABLE d.t TO USER jack");
    allow(&mut client, "ALTER TABLE d.t RENAME x");
    allow(&mut client, "ALTER TABLE d.u RENAME t");
    client.run("DESC d.x");
    assert_eq!(client.code("DESC d.t"), 5203);
    assert_eq!(client.column("SHOW TABLES FROM d", 0), ["x"]);
}

#[test]
fn tables_swap_names_only_for_who_may_alter_both() {
    let mut client = client();
    allow(&mut client, "GRANT ALTER ON TABLE d.t TO USER jack");
    denied(&mut client, "ALTER TABLE d.t SWAP WITH u", "ALTER privilege(s) on TABLE u");
    allow(&mut client, "GRANT ALTER ON TABLE d.u TO USER jack");
    client.run("ALTER TABLE d.t SWAP WITH u");
}

#[test]
fn lists_show_only_objects_with_a_privilege() {
    let mut client = client();
    allow(&mut client, "GRANT SELECT ON TABLE d.t TO USER jack");
    assert_eq!(client.column("SHOW DATABASES", 0), ["d", "information_schema"]);
    client.run("USE d");
    assert_eq!(client.column("SHOW TABLES", 0), ["t"]);
    assert_eq!(client.column("SHOW TABLES LIKE 'T%'", 0), ["t"]);
    assert!(client.rows("SHOW TABLES LIKE 'u%'").is_empty());
    assert_eq!(client.column("SHOW TABLE STATUS", 0), ["t"]);
    for (relation, schema, table) in [
        ("tables", 1, 2),
        ("columns", 1, 2),
        ("tables_config", 0, 1),
        ("partitions_meta", 0, 1),
        ("views", 1, 2),
    ] {
        let rows = client.select(relation, &[]);
        let own = rows.iter().filter(|row| row[schema] != "information_schema");
        assert!(own.clone().all(|row| row[schema] == "d" && row[table] == "t"), "{relation}");
        assert_eq!(own.count(), usize::from(relation != "views"), "{relation}");
    }
    assert_eq!(client.select("schemata", &[]).len(), 2);
    let changes = texts(&client.harness.rows("quorate.changes", &[]).unwrap());
    let objects: Vec<_> = changes.iter().map(|row| row[4].as_str()).collect();
    assert_eq!(objects, ["default_catalog.d.t", "default_catalog.d"]);
    let admin = client.harness.accounts.caller(JACK, &[DB_ADMIN]);
    client.harness.caller = admin;
    assert_eq!(client.column("SHOW TABLES", 0), ["t", "u", "v"]);
}

#[test]
fn long_lists_are_complete_for_any_number_of_privileges() {
    let mut client = client();
    for number in 0..1_300 {
        client.run(&format!("CREATE TABLE secret.n{number} (a INT)"));
    }
    // The names of many are looked up one by one, those of few are read at once.
    for (granted, step) in [(0..60_usize, 40_usize), (60..1_200, 1)] {
        for first in granted.step_by(500) {
            let names: Vec<_> = (first..(first + 500).min(1_200))
                .filter(|number| number % step == 0)
                .map(|number| format!("secret.n{number}"))
                .collect();
            allow(&mut client, &format!("GRANT DROP ON TABLE {} TO USER jack", names.join(", ")));
        }
        let shown = client.column("SHOW TABLES FROM secret", 0);
        assert!(shown.is_sorted());
        let table = |name: &String| name[1..].parse::<usize>().unwrap();
        assert!(shown.iter().all(|name| table(name) < 1_200 && table(name) % step == 0));
        let all = client.harness.rows("quorate.object_grants", &[]).unwrap();
        assert_eq!(shown.len(), all.len());
    }
    allow(&mut client, "GRANT SELECT ON ALL TABLES IN DATABASE secret TO USER jack");
    assert_eq!(client.rows("SHOW TABLES FROM secret").len(), 1_302);
    allow(&mut client, "DROP DATABASE secret FORCE");
    client.check();
    assert!(client.harness.run_jobs().unwrap() > 1);
    assert!(client.harness.rows("quorate.object_grants", &[]).unwrap().is_empty());
    client.check();
}

#[test]
fn only_active_roles_count_and_public_is_always_active() {
    let mut client = client();
    allow(&mut client, "GRANT SELECT ON TABLE d.t TO ROLE readers");
    assert_eq!(client.code("DESC d.t"), 5203);
    client.log_in(JACK, &[READERS]);
    client.run("DESC d.t");
    allow(&mut client, "GRANT SELECT ON VIEW d.v TO ROLE public");
    client.run("DESC d.v");
    client.log_in(ROOT_USER, &[ROOT_ROLE]);
    let fixed = client.fail("GRANT SELECT ON TABLE d.t TO ROLE db_admin");
    assert_eq!((fixed.code, fixed.message.as_str()), (1064, "role db_admin is not mutable!"));
    assert_eq!(client.code("GRANT SELECT ON TABLE d.t TO USER nobody"), 1064);
    assert_eq!(client.code("GRANT SELECT ON TABLE d.nothing TO USER jack"), 1146);
    assert_eq!(client.code("GRANT SELECT ON VIEW d.t TO USER jack"), 1347);
    assert_eq!(client.code("GRANT DROP ON DATABASE information_schema TO USER jack"), 1044);
}

#[test]
fn who_has_the_grant_option_can_pass_on_that_privilege() {
    let mut client = client();
    allow(&mut client, "GRANT SELECT ON ALL TABLES IN DATABASE d TO USER jack WITH GRANT OPTION");
    allow(&mut client, "GRANT DROP ON TABLE d.t TO USER jack");
    client.run("GRANT SELECT ON TABLE d.t TO USER jill");
    let drop = "GRANT SELECT, DROP ON TABLE d.t TO USER jill";
    denied(&mut client, drop, "GRANT privilege(s) on SYSTEM");
    assert_eq!(client.code("GRANT SELECT ON TABLE secret.t TO USER jill"), 5203);
    client.log_in(JILL, &[]);
    client.run("DESC d.t");
    assert_eq!(client.code("GRANT SELECT ON TABLE d.t TO USER jack"), 5203);
    client.harness.accounts.grant("GRANT", JILL);
    client.run("REVOKE ALL ON TABLE d.t FROM USER jill");
    assert_eq!(client.code("DESC d.t"), 5203);
    let lsn = client.harness.lsn;
    client.run("REVOKE ALL ON TABLE d.t FROM USER jill");
    assert_eq!(client.harness.lsn, lsn, "what changes nothing is not logged");
    client.check();
}

#[test]
fn a_command_is_refused_if_the_privilege_was_revoked_before_it() {
    let mut client = client();
    allow(&mut client, "GRANT DROP ON TABLE d.t TO USER jack");
    let evaluated = client.harness.evaluate(Request::Text("DROP TABLE d.t")).unwrap();
    let Evaluation::Command(command) = evaluated else { panic!("{evaluated:?}") };
    allow(&mut client, "REVOKE DROP ON TABLE d.t FROM USER jack");
    assert_eq!(client.harness.apply(&command).unwrap_err().code, 5203);
    client.log_in(ROOT_USER, &[ROOT_ROLE]);
    let evaluated = client.harness.evaluate(Request::Text("GRANT DROP ON TABLE d.t TO USER jack"));
    let Ok(Evaluation::Command(command)) = evaluated else { panic!("{evaluated:?}") };
    client.harness.accounts.remove(JACK);
    assert_eq!(client.harness.apply(&command).unwrap_err().code, 1412);
}

#[test]
fn a_view_shows_no_columns_that_its_author_may_not_read() {
    let mut client = client();
    allow(&mut client, "GRANT CREATE VIEW ON DATABASE d TO USER jack");
    let create = "CREATE VIEW d.x AS SELECT * FROM secret.t JOIN d.t ON 1 = 1";
    denied(&mut client, create, "SELECT privilege(s) on TABLE t");
    assert_eq!(client.code("CREATE VIEW d.x AS SELECT * FROM secret.later"), 1146);
    client.run("CREATE VIEW d.x AS SELECT table_name FROM information_schema.tables");
    let replace = "CREATE OR REPLACE VIEW d.x AS SELECT * FROM d.t";
    denied(&mut client, replace, "ALTER privilege(s) on VIEW x");
    allow(&mut client, "GRANT SELECT, ALTER ON ALL VIEWS IN DATABASE d TO USER jack");
    denied(&mut client, replace, "SELECT privilege(s) on TABLE t");
    denied(&mut client, "ALTER VIEW d.x AS SELECT a FROM d.t", "SELECT privilege(s) on TABLE t");
    allow(&mut client, "GRANT SELECT ON TABLE d.t TO USER jack");
    client.run(replace);
    assert_eq!(client.column("DESC d.x", 0), ["a"]);
    let nested = "ALTER VIEW d.x AS SELECT a FROM d.t WHERE a IN (SELECT nothing FROM secret.u)";
    denied(&mut client, nested, "SELECT privilege(s) on TABLE u");
    let Ok(Evaluation::Command(late)) = client.harness.evaluate(Request::Text(replace)) else {
        panic!("no command")
    };
    allow(&mut client, "REVOKE SELECT ON TABLE d.t FROM USER jack");
    assert_eq!(client.harness.apply(&late).unwrap_err().code, 5203);
}

#[test]
fn a_grant_to_read_information_schema_is_accepted_and_needless() {
    let mut client = client();
    for objects in ["ALL TABLES IN DATABASE information_schema", "information_schema.tables"] {
        for statement in [
            format!("GRANT SELECT ON {objects} TO USER jack"),
            format!("REVOKE SELECT ON {objects} FROM USER jack"),
        ] {
            assert!(client.run(&statement).warnings[0].message.contains("every user may read"));
        }
        assert_eq!(client.code(&format!("GRANT SELECT ON {objects} TO USER nobody")), 1064);
    }
    assert_eq!(client.code("GRANT SELECT ON information_schema.nothing TO USER jack"), 1146);
    assert_eq!(client.code("GRANT INSERT ON information_schema.* TO USER jack"), 1044);
    assert_eq!(client.code("GRANT SELECT ON sys.* TO USER jack"), 1235);
    client.run("GRANT SELECT ON information_schema.tables, d.t TO USER jack");
    assert_eq!(client.harness.rows("quorate.object_grants", &[]).unwrap().len(), 1);
}

#[test]
fn all_means_what_the_granter_had_before_there_were_materialized_views() {
    let mut client = client();
    let earlier = "CREATE TABLE, CREATE VIEW, ALTER, DROP";
    allow(&mut client, &format!("GRANT {earlier} ON DATABASE d TO USER jack WITH GRANT OPTION"));
    client.run("GRANT ALL ON DATABASE d TO USER jill");
    client.log_in(JILL, &[]);
    assert_eq!(client.harness.rows("quorate.object_grants", &[]).unwrap().len(), 4);
}

#[test]
fn the_source_of_show_grants_lists_names_and_hides_the_grants_of_others() {
    let mut client = client();
    for grant in [
        "GRANT USAGE ON ALL CATALOGS TO USER jack",
        "GRANT CREATE TABLE ON DATABASE d TO USER jack WITH GRANT OPTION",
        "GRANT SELECT, INSERT ON ALL TABLES IN ALL DATABASES TO ROLE readers",
        "GRANT SELECT ON VIEW d.v TO USER jill",
    ] {
        client.run(grant);
    }
    let rows = |client: &Client| texts(&client.harness.rows("quorate.object_grants", &[]).unwrap());
    let jack = [
        ["100", "NULL", "NULL", "NULL", "CATALOG", "USAGE", "NO"],
        ["100", "default_catalog", "d", "NULL", "DATABASE", "CREATE TABLE", "YES"],
    ];
    let readers = [
        ["102", "default_catalog", "NULL", "NULL", "TABLE", "SELECT", "NO"],
        ["102", "default_catalog", "NULL", "NULL", "TABLE", "INSERT", "NO"],
    ];
    assert_eq!(rows(&client).len(), 5);
    client.log_in(JACK, &[]);
    assert_eq!(rows(&client), jack);
    client.log_in(JACK, &[READERS]);
    assert_eq!(rows(&client), [jack, readers].concat());
    client.log_in(JILL, &[]);
    assert_eq!(rows(&client), [["101", "default_catalog", "d", "v", "VIEW", "SELECT", "NO"]]);
    client.harness.accounts.grant("GRANT", JILL);
    assert_eq!(rows(&client).len(), 5);
}
