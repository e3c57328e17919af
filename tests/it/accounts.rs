//! Accounts: closing a new and a running cluster, the privileges of the host's statements, and
//! passwords and tokens, which nobody can read anywhere.

use std::fs;
use std::process::Command;

use quorate_tests::{
    Cluster, Connection, Ended, Frontend, Mariadb, binary, eventually, files, modules,
};

/// The passwords of `root` and of other users, and the comment of a role.
const ROOT: &str = "Zq7vKx2mWp9";
const OTHER: &str = "Hc4tRb8nYs3";
const COMMENT: &str = "Jf6dLg1uXe5";
/// The text that a frontend logs when it starts and `root` has no password.
const OPEN: &str = "root has no password";

/// Waits until a frontend refuses a client that names `root` and no password. A frontend that is
/// behind may need a moment.
fn wait_closed(frontend: &Frontend) {
    let stranger = frontend.mariadb().login("root", "");
    eventually("the frontend asks for a password", || {
        stranger.run("SELECT 1").err().filter(|error| error.contains("ERROR 1045"))
    });
}

/// Returns the id of an open connection.
fn id(connection: &mut Connection) -> String {
    let answer = connection.run("SELECT CONNECTION_ID() AS id");
    answer.lines().last().expect("there is a row").to_owned()
}

#[test]
fn a_new_cluster_is_closed_before_other_machines_can_reach_it() {
    let dir = crate::folder();
    let mut first = Frontend::new(&dir.path().join("fe1"), None, None);
    first.start_and_wait();
    eventually("the frontend warns", || first.log().contains(OPEN).then_some(()));
    let shown = first.mariadb().ok("CREATE USER box IDENTIFIED BY 'x'; SHOW WARNINGS").text;
    assert!(shown.contains("privileges restrict nobody"), "{shown}");
    let script = "GRANT IMPERSONATE ON ALL USERS TO box; REVOKE IMPERSONATE ON ALL USERS FROM box";
    let shown = first.mariadb().ok(&format!("{script}; SHOW WARNINGS; DROP USER box")).text;
    assert!(shown.contains("gets its own privileges"), "{shown}");
    first.mariadb().ok(&format!("SET PASSWORD = PASSWORD('{ROOT}')"));
    wait_closed(&first);
    first.log_in("root", ROOT);
    let shown = first.mariadb().ok("CREATE USER jill; SHOW WARNINGS").text;
    assert!(shown.contains("'jill'@'%' has no password, and logs in only with a token"), "{shown}");

    let mut cluster = Cluster::grow(dir.path(), first);
    let second = cluster.add_prepared("FOLLOWER", 0, |next| next.log_in("root", ROOT));
    cluster.wait_whole();
    wait_closed(&cluster.frontends[second]);

    for frontend in &mut cluster.frontends {
        frontend.stop();
        frontend.configure("trusted_networks", "10.0.0.0/8");
    }
    cluster.frontends.iter_mut().for_each(Frontend::start);
    cluster.wait_whole();
    cluster.frontends.iter().for_each(wait_closed);
    let warnings = cluster.frontends.iter().map(|frontend| frontend.log().matches(OPEN).count());
    assert_eq!(warnings.collect::<Vec<_>>(), [1, 0], "only the first start was open");
}

#[test]
fn a_running_cluster_is_closed_without_interrupting_its_clients() {
    let dir = crate::folder();
    let cluster = Cluster::start_prepared(dir.path(), 2, None, |_, frontend| {
        frontend.configure("trusted_networks", "10.0.0.0/8");
    });
    let [root, elsewhere] = [0, 1].map(|at| cluster.frontends[at].mariadb());
    let mut old = elsewhere.open();
    assert_eq!(old.run("SELECT 7 AS seven"), "seven\n7\n");
    let shown = root.ok("SHOW FRONTENDS; SHOW WARNINGS").text;
    assert!(shown.contains(OPEN) && shown.contains("in 10.0.0.0/8"), "{shown}");

    root.ok(&format!("CREATE USER etl IDENTIFIED BY '{OTHER}'; GRANT db_admin TO etl"));
    let client = elsewhere.login("etl", OTHER);
    elsewhere.login("etl", "wrong").error("SELECT 1", "ERROR 1045");
    client.ok("CREATE DATABASE before_the_password");
    root.ok(&format!("SET PASSWORD = PASSWORD('{ROOT}')"));
    cluster.frontends.iter().for_each(wait_closed);
    client.ok("CREATE DATABASE after_the_password");

    // A connection that began without a password ends.
    assert!(old.finish("SELECT 1").contains("root has a password now"));
    let root = root.login("root", ROOT);
    let shown = root.ok("SHOW FRONTENDS; SHOW WARNINGS").text;
    assert!(!shown.contains(OPEN), "{shown}");
}

#[test]
fn each_statement_of_the_host_needs_its_privilege() {
    let cluster = Cluster::start(1);
    let root = cluster.frontends[0].mariadb();
    root.ok(&format!("CREATE USER jack IDENTIFIED BY '{OTHER}'"));
    let jack = root.login("jack", OTHER);
    for (statement, missing, privilege) in [
        ("ALTER SYSTEM DROP FOLLOWER \"127.0.0.1:1\"", "NODE", "NODE"),
        ("ALTER SYSTEM CREATE IMAGE", "OPERATE OR NODE", "NODE"),
        ("SHOW FRONTENDS", "OPERATE OR NODE", "OPERATE"),
        ("SHOW PROC '/'", "OPERATE", "OPERATE"),
        ("ADMIN SHOW FRONTEND CONFIG", "OPERATE", "OPERATE"),
        ("ADMIN SET FRONTEND CONFIG (\"query_mem_limit\" = \"90000000\")", "OPERATE", "OPERATE"),
        ("ADMIN SET FRONTEND CONFIG (\"module_trusted_keys\" = \"\")", "SECURITY", "SECURITY"),
        ("SET GLOBAL query_timeout = 300", "OPERATE", "OPERATE"),
        ("SELECT * FROM quorate.settings", "OPERATE", "OPERATE"),
        ("SHOW MODULES", "PLUGIN OR OPERATE", "PLUGIN"),
        ("CREATE USER jill", "GRANT", "GRANT"),
    ] {
        jack.error(statement, &format!("the {missing} privilege(s) on SYSTEM"));
        // StarRocks grants these two through roles only.
        let (grant, revoke) = match privilege {
            "NODE" => ("GRANT cluster_admin TO jack".to_owned(), "REVOKE cluster_admin FROM jack"),
            "GRANT" => ("GRANT user_admin TO jack".to_owned(), "REVOKE user_admin FROM jack"),
            _ => (
                format!("GRANT {privilege} ON SYSTEM TO USER jack"),
                "REVOKE ALL ON SYSTEM FROM USER jack",
            ),
        };
        root.ok(&grant);
        if let Err(error) = jack.run(statement) {
            assert!(!error.contains("Access denied"), "{statement}: {error}");
        }
        root.ok(revoke);
    }

    let opening = "ADMIN SET FRONTEND CONFIG ('login_without_majority_seconds' = '0')";
    root.ok("GRANT OPERATE ON SYSTEM TO USER jack");
    jack.error(opening, "the SECURITY privilege(s)");

    let install = "INSTALL MODULE FROM '/nowhere.wasm'";
    jack.error(install, "the PLUGIN privilege(s)");
    root.ok("GRANT PLUGIN ON SYSTEM TO USER jack");
    jack.error(install, "the FILE privilege(s)");
    jack.error("EXECUTE AS root WITH NO REVERT", "the IMPERSONATE privilege(s)");
}

#[test]
fn a_user_without_privileges_gets_neither_the_data_nor_the_rights_of_others() {
    let mut cluster = Cluster::start(1);
    cluster.frontends[0].mariadb().ok(&format!(
        "CREATE DATABASE secret; CREATE TABLE secret.plans (id INT); \
         CREATE USER guest IDENTIFIED BY '{OTHER}'"
    ));
    cluster.close(ROOT);
    let root = cluster.frontends[0].mariadb();
    for (user, password) in [("root", OTHER), ("nobody", ROOT)] {
        root.login(user, password).error("SELECT 1", "ERROR 1045");
    }
    let guest = root.login("guest", OTHER);
    assert_eq!(guest.databases("secret"), [""; 0]);
    for statement in [
        "DESC secret.plans",
        "CREATE DATABASE mine",
        "DROP DATABASE secret",
        &format!("ALTER SYSTEM ADD FOLLOWER '{}'", cluster.frontends[0].address()),
        "GRANT root TO USER guest",
        "SET PASSWORD FOR root = PASSWORD('')",
    ] {
        guest.error(statement, "denied");
    }
    assert_eq!(root.databases("secret"), ["secret"]);
}

#[test]
fn users_end_their_own_connections_and_no_others() {
    let cluster = Cluster::start(2);
    let [here, elsewhere] = [0, 1].map(|at| cluster.frontends[at].mariadb());
    here.ok(&format!("CREATE USER jack IDENTIFIED BY '{OTHER}'"));
    let jack = here.login("jack", OTHER);
    let mut of_root = [here.open(), elsewhere.open()];
    for connection in &mut of_root {
        let id = id(connection);
        jack.error(&format!("KILL {id}"), "ERROR 1094");
        assert_eq!(connection.run("SELECT 7 AS seven"), "seven\n7\n");
    }
    assert_eq!(jack.ok("SHOW PROCESSLIST").column("User"), ["jack"]);
    let mut own = elsewhere.login("jack", OTHER).open();
    let id = id(&mut own);
    jack.ok(&format!("KILL {id}"));
    assert!(own.finish("SELECT 1").contains("ERROR "));
}

#[test]
fn only_administrators_use_a_module_without_access_control() {
    let cluster = Cluster::start_with(1, Some(modules::KV));
    let root = cluster.frontends[0].mariadb();
    root.ok(&format!("PUT a 1; CREATE USER jack IDENTIFIED BY '{OTHER}'"));
    let jack = root.login("jack", OTHER);
    for statement in ["GET a", "PUT a 2", "SELECT * FROM kv.pairs"] {
        jack.error(statement, "the USE MODULE privilege(s)");
    }
    root.ok("GRANT db_admin TO jack");
    assert_eq!(jack.ok("GET a").column("value"), ["1"]);
}

#[test]
fn a_revoked_privilege_and_a_dropped_user_reach_open_connections_everywhere() {
    let cluster = Cluster::start(2);
    let [root, elsewhere] = [0, 1].map(|at| cluster.frontends[at].mariadb());
    root.ok(&format!("CREATE USER jack IDENTIFIED BY '{OTHER}'; GRANT cluster_admin TO jack"));
    let mut open = elsewhere.login("jack", OTHER).open();
    let answer = open.run("SHOW FRONTENDS");
    assert!(answer.contains("LEADER"), "{answer}");
    assert!(open.run("SELECT CURRENT_ROLE() AS role").contains("cluster_admin"));

    root.ok("REVOKE cluster_admin FROM jack");
    eventually("the connection has lost the role", || {
        open.run("SHOW FRONTENDS").contains("Access denied; you need").then_some(())
    });
    root.ok("DROP USER jack");
    eventually("the other frontend has dropped the user", || {
        let users = elsewhere.ok("SHOW USERS");
        (!users.text.contains("jack")).then_some(())
    });
    let end = open.finish("SELECT 1");
    assert!(end.contains("ERROR 1045") && end.contains("was dropped"), "{end}");
}

#[test]
fn a_new_password_ends_all_connections_with_the_old_one_except_that_which_has_set_it() {
    let cluster = Cluster::start(1);
    let root = cluster.frontends[0].mariadb();
    root.ok(&format!("CREATE USER jack IDENTIFIED BY '{OTHER}'"));
    let [mut setting, mut other] = [0, 1].map(|_| root.login("jack", OTHER).open());
    assert_eq!(other.run("SELECT 7 AS seven"), "seven\n7\n");

    setting.run("SET PASSWORD = PASSWORD('second')");
    assert_eq!(setting.run("SELECT 7 AS seven"), "seven\n7\n");
    assert!(other.finish("SELECT 1").contains("has a new password"));
    root.ok("ALTER USER jack IDENTIFIED BY 'third'");
    assert!(setting.finish("SELECT 1").contains("has a new password"));
}

/// Texts that nobody may read.
struct Secrets {
    /// Passwords and tokens.
    clear: Vec<String>,
    /// The text and the digits of a hash that checks a password.
    hash: [String; 2],
}

impl Secrets {
    fn assert_absent(&self, place: &str, bytes: impl AsRef<[u8]>) {
        assert_absent(&self.clear, place, bytes.as_ref());
        assert_absent(&self.hash, place, bytes.as_ref());
    }
}

fn assert_absent(secrets: &[String], place: &str, bytes: &[u8]) {
    for secret in secrets {
        assert!(!contains(bytes, secret), "'{secret}' is in {place}");
    }
}

fn contains(bytes: &[u8], text: &str) -> bool {
    let first = text.as_bytes()[0];
    let starts = bytes.iter().enumerate().filter(|(_, byte)| **byte == first);
    let mut rests = starts.map(|(at, _)| &bytes[at..]);
    rests.any(|rest| rest.starts_with(text.as_bytes()))
}

/// Runs statements with secrets: some that succeed, and some with mistakes. Returns the secrets and
/// the LSNs of the changes.
fn plant(client: &Mariadb) -> (Secrets, Vec<String>) {
    // The 20 bytes of this hash are a text, so that also its bytes can be found.
    let hash = "planted hash of jill";
    let digits: String = hash.bytes().map(|byte| format!("{byte:02X}")).collect();
    let mut lsns = Vec::new();
    for statement in [
        format!("CREATE USER jack IDENTIFIED BY '{OTHER}'"),
        format!("CREATE USER jill IDENTIFIED WITH mysql_native_password AS '*{digits}'"),
        format!("CREATE ROLE r COMMENT '{COMMENT}'"),
    ] {
        let answer = client.ok(&format!("{statement}; SELECT @@last_lsn AS lsn"));
        let (_, lsn) = answer.column("lsn")[0].split_once(':').expect("generation and LSN");
        lsns.push(lsn.to_owned());
    }
    let token = client.ok("CREATE TOKEN FOR jack").column("Token")[0].to_owned();
    let secrets =
        Secrets { clear: vec![ROOT.into(), OTHER.into(), token], hash: [hash.into(), digits] };
    for statement in [
        format!("CREATE USER jack IDENTIFIED BY '{OTHER}'"),
        format!("CREATE USER jane IDENTIFED BY '{OTHER}'"),
        format!("ALTER USER jack IDENTIFIED BY '{OTHER}' and more"),
        format!("SET PASSWORD FOR nobody = PASSWORD('{OTHER}')"),
        format!("SET PASSWORD FOR jack = '{OTHER}'"),
    ] {
        let error = client.run(&statement).expect_err("the statement has a mistake");
        // The client program may print the statement before the error.
        let (_, message) = error.split_once("ERROR ").expect("the frontend refuses it");
        secrets.assert_absent("an error", message);
    }
    (secrets, lsns)
}

/// Runs a command of `quorate` as `root`, which must succeed.
fn run_as_root(arguments: &[&str]) -> String {
    let mut command = Command::new(binary());
    Ended::of(command.args(arguments).env("QUORATE_PASSWORD", ROOT)).expect(0, &[])
}

#[test]
fn a_filter_on_names_gives_the_same_privileges_as_the_whole_relation() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(&dir.path().join("fe1"), None, None);
    frontend.start_and_wait();
    let root = frontend.mariadb();
    root.ok(&format!(
        "CREATE USER jack IDENTIFIED BY '{OTHER}'; CREATE USER ann IDENTIFIED BY '{OTHER}'; \
         CREATE DATABASE shop; CREATE TABLE shop.orders (id INT); \
         GRANT SELECT ON shop.orders TO jack; GRANT INSERT ON shop.orders TO ann; \
         GRANT DELETE ON ALL TABLES IN DATABASE shop TO jack"
    ));
    let clients = [root, frontend.mariadb().login("jack", OTHER)];
    let many = "IN ('a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i', 'orders')";
    for (relation, column, filter, counts) in [
        ("sys.grants_to_users", "OBJECT_NAME", "= 'orders'", [2, 1]),
        ("sys.grants_to_users", "OBJECT_NAME", many, [2, 1]),
        ("sys.grants_to_users", "OBJECT_DATABASE", "= 'shop'", [3, 2]),
        ("information_schema.table_privileges", "TABLE_NAME", "= '%'", [1, 1]),
    ] {
        for (client, count) in clients.iter().zip(counts) {
            let select = format!("SELECT * FROM {relation} WHERE");
            let found = client.ok(&format!("{select} {column} {filter}")).text;
            assert_eq!(found, client.ok(&format!("{select} LOWER({column}) {filter}")).text);
            assert_eq!(found.matches("shop").count(), count, "{column} {filter}: {found}");
        }
    }
}

#[test]
fn the_relations_of_privileges_list_more_than_a_hundred_thousand_and_none_twice() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(&dir.path().join("fe1"), None, None);
    frontend.start_and_wait();
    let root = frontend.mariadb();
    let tables: Vec<_> = (0..100).map(|number| format!("d.t{number}")).collect();
    let create: Vec<_> = tables.iter().map(|it| format!("CREATE TABLE {it} (id INT)")).collect();
    root.ok(&format!("CREATE DATABASE d; {}", create.join(";")));
    // Parts end in the middle of a grant with seven privileges.
    let seven = "SELECT, INSERT, UPDATE, DELETE, ALTER, DROP, EXPORT";
    let grant =
        |n| format!("CREATE ROLE r{n}; GRANT {seven} ON TABLE {} TO ROLE r{n}", tables.join(","));
    for roles in [0..75, 75..150] {
        root.ok(&roles.map(grant).collect::<Vec<_>>().join(";"));
    }
    for (rows, count) in [
        ("sys.grants_to_roles WHERE OBJECT_TYPE = 'TABLE'", 15_000),
        ("sys.grants_to_roles WHERE OBJECT_DATABASE = 'd'", 15_000),
        ("sys.grants_to_roles WHERE GRANTEE = 'db_admin'", 1),
        ("information_schema.table_privileges", 105_000),
    ] {
        let found = root.ok(&format!("SELECT CONCAT('<', COUNT(*), '>') FROM {rows}")).text;
        assert!(found.contains(&format!("<{count}>")), "{rows}: {found}");
    }
}

#[test]
fn passwords_and_tokens_appear_nowhere() {
    let dir = crate::folder();
    let logs = dir.path().join("logs");
    let mut frontend = Frontend::new(&dir.path().join("fe1"), None, None);
    frontend.configure("sys_log_dir", logs.display());
    frontend.configure("sys_log_level", "info,quorate=debug");
    frontend.start_and_wait();
    frontend.mariadb().ok(&format!("SET PASSWORD = PASSWORD('{ROOT}')"));
    frontend.log_in("root", ROOT);
    frontend.mariadb().login("jack", OTHER).error("SELECT 1", "ERROR 1045");
    let client = frontend.mariadb();
    let (secrets, lsns) = plant(&client);
    client.error(&format!("CALL sign_up('bob', '{OTHER}')"), "ERROR");
    client.error(&format!("PUT bob {OTHER}"), "ERROR");
    client.ok(&format!("SET @a = '{OTHER}'; SELECT 1 WHERE 'x' = '{OTHER}'"));
    let methods = client.ok("SHOW ALL AUTHENTICATION");
    let (slow, fast) = ("CACHING_SHA2_PASSWORD", "MYSQL_NATIVE_PASSWORD");
    assert_eq!(methods.column("AuthPlugin"), [slow, slow, fast], "only jill has asked for it");

    for statement in [
        "SHOW USERS",
        "SHOW ALL AUTHENTICATION",
        "SHOW GRANTS FOR jack",
        "SHOW TOKENS",
        "SHOW FULL PROCESSLIST",
        "SHOW VARIABLES",
        "SELECT * FROM quorate.settings",
        "SELECT * FROM information_schema.user_privileges",
    ] {
        secrets.assert_absent(statement, client.ok(statement).text);
    }
    let mut curl = Command::new("curl");
    curl.args(["-sS", "--fail", "--noproxy", "*", "--user", &format!("root:{ROOT}")]);
    curl.arg(format!("http://127.0.0.1:{}/metrics", frontend.http_port()));
    secrets.assert_absent("/metrics", Ended::of(&mut curl).expect(0, &["quorate_term"]));
    let last = lsns.last().expect("something was planted");
    let (rpc, file) = (frontend.rpc(), dir.path().join("backup"));
    let feed = ["subscribe", "--endpoints", &rpc, "--from-oldest", "--until", last];
    let feed = run_as_root(&feed);
    assert!(feed.contains(COMMENT), "the feed has the commands: {feed}");
    secrets.assert_absent("the feed", feed);
    let path = file.to_str().expect("temporary paths are text");
    run_as_root(&["snapshot", "save", path, "--endpoints", &rpc]);
    let backup = fs::read(&file).expect("the backup can be read");
    // A restored cluster needs the hashes, so the backup has them.
    assert_absent(&secrets.clear, "the backup", &backup);
    // The rows in a backup are compressed, which can hide a text.
    let restored = dir.path().join("restored");
    let target = restored.to_str().expect("temporary paths are text");
    run_as_root(&["snapshot", "restore", path, "--host", "127.0.0.1", "--meta-dir", target]);
    let rows = files::state_bytes(&restored);
    assert!(contains(&rows, COMMENT), "the restored state has the role");
    assert_absent(&secrets.clear, "the restored state", &rows);

    frontend.stop();
    let meta_dir = frontend.meta_dir().display().to_string();
    for lsn in &lsns {
        let replay = ["replay", "--meta-dir", &meta_dir, "--lsn", lsn, "--trace"];
        secrets.assert_absent("a replayed entry", run_as_root(&replay));
    }
    let audit = fs::read_to_string(logs.join("fe.audit.log")).expect("there is an audit log");
    let is_refusal = |line: &str| line.contains("|User=jack|") && line.contains("|ErrorCode=1045|");
    assert!(audit.lines().any(is_refusal), "{audit}");
    assert!(audit.contains("|Stmt=CREATE USER 'jack'@'%' IDENTIFIED BY '***'"), "{audit}");
    assert!(audit.contains("|Stmt=CALL sign_up(..)"), "{audit}");
    secrets.assert_absent("fe.audit.log", audit);
    let log = fs::read(logs.join("fe.log")).expect("there is a log");
    secrets.assert_absent("fe.log", log);
    secrets.assert_absent("standard error", frontend.log());
}
