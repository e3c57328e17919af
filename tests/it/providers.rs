//! Users of a real identity provider: at each port, with engines, and while its keys change.

use std::path::Path;
use std::process::Command;
use std::time::Instant;

use quorate_tests::lake::{self, Python};
use quorate_tests::{Ca, Cluster, Ended, Frontend, Mariadb, Provider, binary, eventually};

use crate::lake::run;

/// The secret of the client `portal`.
const SECRET: &str = "secret-of-portal";

/// Closes a cluster with the catalog `lake`, and lets it trust a provider. The group `data-team` may
/// write two tables, and `readers` may read one. Returns the environment of `test_provider.py`.
pub fn trust(cluster: &mut Cluster, provider: &Provider) -> Python {
    cluster.close("secret");
    let issuer = &provider.issuer;
    let integration = |name: &str, more: &str| {
        format!(
            "CREATE SECURITY INTEGRATION {name} PROPERTIES ('type' = 'authentication_oauth2', \
             'required_issuer' = '{issuer}', {more})"
        )
    };
    let root = cluster.frontends[0].mariadb();
    for (name, more) in [
        ("company", "'required_audience' = 'quorate', 'client_id' = 'console'".to_owned()),
        ("portal", format!("'client_id' = 'portal', 'client_secret' = '{SECRET}'")),
    ] {
        assert_eq!(root.ok(&format!("{}; SHOW WARNINGS", integration(name, &more))).text, "");
    }
    root.ok("CREATE DATABASE lake.shop;
         CREATE TABLE lake.shop.orders (id BIGINT, total DOUBLE);
         CREATE TABLE lake.shop.wages (id BIGINT, total DOUBLE);
         CREATE ROLE writers, analysts;
         GRANT SELECT, INSERT ON ALL TABLES IN DATABASE lake.shop TO ROLE writers;
         GRANT SELECT ON TABLE lake.shop.orders TO ROLE analysts;
         GRANT writers TO EXTERNAL GROUP 'data-team';
         GRANT analysts TO EXTERNAL GROUP readers");
    cluster.assert_agreement(0);
    let pages: Vec<_> = cluster.frontends.iter().map(page).collect();
    let environment = [("PROVIDER_URL", issuer.clone()), ("CONSOLE_URLS", pages.join(","))];
    Python::of(cluster).with(environment.map(|(name, value)| (name.to_owned(), value)).to_vec())
}

fn page(frontend: &Frontend) -> String {
    format!("http://127.0.0.1:{}/", frontend.http_port())
}

/// Returns the status and the body of a request to the Iceberg port.
pub fn ask(frontend: &Frontend, token: &str) -> (u16, String) {
    let header = format!("Authorization: Bearer {token}\r\n");
    frontend.ask_with("GET", "/v1/lake/namespaces/shop/tables/orders", &header, "")
}

/// Runs a statement with the command line, over gRPC.
fn sql(frontend: &Frontend, token: &str, statement: &str) -> Ended {
    let mut quorate = Command::new(binary());
    quorate.args(["sql", "--endpoints", &frontend.rpc(), statement]);
    Ended::of(quorate.env("QUORATE_TOKEN", token))
}

fn audit_log(logs: &Path) -> String {
    std::fs::read_to_string(logs.join("fe.audit.log")).expect("there is an audit log")
}

#[test]
fn users_of_a_provider_have_the_rights_of_their_groups_whatever_happens_to_it() {
    let dir = crate::folder();
    let (ca, logs) = (Ca::new(dir.path()), dir.path().join("logs"));
    let mut cluster = Cluster::start_prepared(dir.path(), 3, None, |at, frontend| {
        ca.secure(frontend, "prefer");
        if at == 1 {
            frontend.configure("sys_log_dir", logs.display());
        }
    });
    lake::create(&cluster, &dir.path().join("lake"));
    let provider = Provider::start(&cluster.frontends.iter().map(page).collect::<Vec<_>>());
    let python = trust(&mut cluster, &provider);
    run(&python, &["test_provider.Engines", "test_provider.Browser"]);
    let changes = cluster.frontends[0].mariadb().ok("SELECT * FROM quorate.changes");
    assert!(changes.text.contains("\tcompany:etl\t"), "{}", changes.text);

    each_port_takes_a_token(&cluster.frontends[1], &provider);
    a_session_follows_the_grants_of_its_groups(&cluster.frontends[1], &provider);
    each_refusal_is_in_the_audit_log(&cluster.frontends[1], &provider, &logs);
    mistakes_in_an_integration_are_named(&cluster.frontends[1], &provider);
    let token = a_new_key_replaces_the_old_one(&cluster, &provider);

    drop(provider);
    cluster.frontends[2].kill();
    cluster.frontends[2].start();
    cluster.wait_whole();
    assert_eq!(ask(&cluster.frontends[2], &token).0, 200);
    let root = cluster.frontends[2].mariadb();
    let warned = root.ok("ALTER SECURITY INTEGRATION company SET ('comment' = 'x'); SHOW WARNINGS");
    assert!(warned.text.contains("keys cannot be read"), "{}", warned.text);
    let shown = root.ok("SHOW SECURITY INTEGRATIONS");
    assert!(shown.column("Keys")[0].starts_with("1 known; cannot be renewed"), "{}", shown.text);
    assert_eq!(ask(&cluster.frontends[2], &token).0, 200);

    let created = root.ok("SHOW CREATE SECURITY INTEGRATION portal").text;
    assert!(created.contains(r#""client_secret" = "***""#), "{created}");
    root.ok("DROP SECURITY INTEGRATION company");
    assert_eq!(ask(&cluster.frontends[2], &token).0, 401);
    cluster.assert_agreement(0);
}

fn each_port_takes_a_token(frontend: &Frontend, provider: &Provider) {
    let root = frontend.mariadb();
    root.ok("CREATE USER joiner IDENTIFIED BY 'secret' DEFAULT ROLE db_admin");
    root.error("CREATE USER 'company:joiner'", "invalid user name");
    // This token is large, and has the name of the local user.
    let token = provider.token("joiner");
    let who = "SELECT CURRENT_USER(), CURRENT_ROLE()";
    assert_eq!(ask(frontend, &token).0, 200);
    sql(frontend, &token, who).expect(0, &["'company:joiner'@'%'", "analysts"]);
    sql(frontend, &token, "CREATE TOKEN").expect(1, &["get a token from the provider"]);
    for user in ["company:joiner", "company:"] {
        assert_eq!(root.login(user, &token).ok(who).rows(), [["'company:joiner'@'%'", "analysts"]]);
    }
    root.login("joiner", &token).error(who, "ERROR 1045");
    root.login("company:etl", &token).error(who, "the token is that of 'company:joiner'");
    let plain = Mariadb::new(frontend.query_port()).with(&["--skip-ssl".to_owned()]);
    plain.login("company:", &token).error(who, "ERROR 3159");

    let status_with = |option: &str, value: &str| {
        let mut curl = Command::new("curl");
        curl.args(["-s", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}"]);
        curl.args([option, value, &format!("{}api/v1/frontends", page(frontend))]);
        Ended::of(&mut curl).expect(0, &[])
    };
    let status = || status_with("--oauth2-bearer", &token);
    assert_eq!(status(), "403");
    let small = provider.token("etl");
    let named = |name: &str| status_with("--user", &format!("{name}:{small}"));
    assert_eq!(named("company:"), status_with("--oauth2-bearer", &small));
    assert_eq!(named("company:joiner"), "401");
    let mut nameless = Command::new(binary());
    nameless.args(["sql", "--endpoints", &frontend.rpc(), "--user", "", who]);
    Ended::of(nameless.env("QUORATE_PASSWORD", &token)).expect(0, &["'company:joiner'@'%'"]);
    root.ok("GRANT security_admin TO EXTERNAL GROUP 'company:joiner'");
    assert_eq!(status(), "200");
    sql(frontend, &token, "DROP SECURITY INTEGRATION portal").expect(1, &["only the role root"]);
}

fn a_session_follows_the_grants_of_its_groups(frontend: &Frontend, provider: &Provider) {
    let root = frontend.mariadb();
    let client = root.login("company:report", &provider.token("report"));
    let own = client.ok("SHOW GRANTS");
    assert_eq!(own.column("Grants"), ["GRANT 'analysts' TO EXTERNAL GROUP 'readers'"]);
    let of_group = root.ok("SHOW GRANTS FOR EXTERNAL GROUP readers");
    assert_eq!(of_group.column("Grants"), own.column("Grants"));
    assert_eq!(client.ok("SHOW EXTERNAL GROUPS").rows(), [["readers", "analysts", "company"]]);
    assert_eq!(client.ok("SHOW SECURITY INTEGRATIONS").text, "");
    client.error("SHOW GRANTS FOR EXTERNAL GROUP 'data-team'", "ERROR 5203");
    client.error("GRANT writers TO EXTERNAL GROUP readers", "ERROR 5203");

    let mut session = client.open();
    assert!(session.run("SELECT CURRENT_ROLE()").contains("analysts"));
    root.ok("REVOKE analysts FROM EXTERNAL GROUP readers");
    assert!(session.run("SELECT CURRENT_ROLE()").contains("NONE"));

    root.ok("CREATE ROLE deputies; GRANT IMPERSONATE ON USER joiner TO ROLE deputies;
         GRANT deputies TO EXTERNAL GROUP readers");
    session.run("EXECUTE AS joiner WITH NO REVERT");
    assert!(session.run("SELECT CURRENT_ROLE()").contains("db_admin"));
    root.ok("REVOKE deputies FROM EXTERNAL GROUP readers");
    let ended = session.finish("SELECT CURRENT_ROLE()");
    assert!(ended.contains("has lost the privilege IMPERSONATE"), "{ended}");
}

fn each_refusal_is_in_the_audit_log(frontend: &Frontend, provider: &Provider, logs: &Path) {
    let (brief, valid) = (provider.token("brief"), provider.token("etl"));
    eventually("the token has expired", || (ask(frontend, &brief).0 == 401).then_some(()));
    let (unsigned, signature) = valid.rsplit_once('.').expect("a token has a signature");
    let (_, claims) = unsigned.split_once('.').expect("a token has a header");
    let large = format!("{valid}{}", "A".repeat(64 << 10));
    for (token, reason) in [
        (&brief, "the token has expired"),
        (&provider.token("other"), "another audience"),
        (&Provider::start(&[]).token("etl"), "no security integration has the token's issuer"),
        (&format!("{unsigned}."), "the token is not signed"),
        // This header is {"alg":"HS256"}.
        (&format!("eyJhbGciOiJIUzI1NiJ9.{claims}.{signature}"), "the token's algorithm"),
        (&large, "larger than 65536 bytes"),
    ] {
        let (status, body) = ask(frontend, token);
        assert!(status == 401 && body.contains(reason), "{reason}: {status} {body}");
        sql(frontend, token, "SELECT 1").expect(1, &[reason]);
        let tells = |line: &str| line.contains("|ErrorCode=1045|") && line.contains(reason);
        eventually(reason, || audit_log(logs).lines().any(tells).then_some(()));
    }
    frontend
        .mariadb()
        .ok(&format!("ALTER SECURITY INTEGRATION portal SET ('client_secret' = '{SECRET}')"));
    let audit = eventually("the statement is in the audit log", || {
        Some(audit_log(logs)).filter(|audit| audit.contains("ALTER SECURITY INTEGRATION"))
    });
    assert!(audit.contains("|User=company:report|AuthorizedUser='company:report'@'%'|"), "{audit}");
    assert!(!audit.contains(SECRET) && !audit.contains(signature), "{audit}");
}

fn mistakes_in_an_integration_are_named(frontend: &Frontend, provider: &Provider) {
    let root = frontend.mariadb();
    let alter = |name: &str, change: &str| {
        root.ok(&format!("ALTER SECURITY INTEGRATION {name} SET ({change}); SHOW WARNINGS")).text
    };
    let unused = "'portal' is never used for the audience 'quorate'";
    assert!(alter("portal", "'required_audience' = 'quorate'").contains(unused));
    let warned = alter("company", "'groups_field' = 'realm_access.roles'");
    assert!(warned.contains(unused) && warned.contains("'/realm_access/roles'"), "{warned}");
    assert_eq!(ask(frontend, &provider.token("etl")).0, 403);
    let shown = root.ok("SHOW SECURITY INTEGRATIONS");
    let problems = shown.column("Problems");
    assert!(problems[0].contains("no claim 'realm_access.roles'"), "{}", shown.text);
    assert!(problems[1].contains(unused), "{}", shown.text);
    alter("portal", "'required_audience' = ''");
    alter("company", "'groups_field' = '', 'quorate.session_seconds' = '7200'");
    let created = root.ok("SHOW CREATE SECURITY INTEGRATION company").text;
    assert!(created.contains(r#""quorate.session_seconds" = "7200""#), "{created}");
}

/// Returns a token with the new key.
fn a_new_key_replaces_the_old_one(cluster: &Cluster, provider: &Provider) -> String {
    let (frontend, old) = (&cluster.frontends[0], provider.token("etl"));
    let mut session = frontend.mariadb().login("company:", &old).open();
    assert!(session.run("SELECT CURRENT_ROLE()").contains("writers"));
    provider.replace_key();
    let new = provider.token("etl");
    eventually("the new key is known", || (ask(frontend, &new).0 == 200).then_some(()));
    let ended = session.finish("SELECT CURRENT_ROLE()");
    assert!(ended.contains("has ended: the token's key"), "{ended}");
    let (before, began) = (provider.fetches(), Instant::now());
    for _ in 0..100 {
        assert_eq!(ask(frontend, &old).0, 401);
    }
    // Each of three frontends may also renew the keys of two integrations meanwhile.
    assert!(provider.fetches() - before <= 7 + began.elapsed().as_secs() / 5);
    cluster.assert_agreement(0);
    new
}
