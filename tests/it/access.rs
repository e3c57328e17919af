//! Programs log in: over HTTP, gRPC and Iceberg's protocol, and with the command line.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use quorate_tests::lake::{self, Python};
use quorate_tests::{Ca, Cluster, Ended, Frontend, binary, eventually, run_program};

/// Users and their passwords in these tests.
type User<'a> = (&'a str, &'a str);
const ROOT: User<'_> = ("root", "secret");
const ETL: User<'_> = ("etl", "p w%");

/// Creates the user `etl` and gives `root` a password. Waits until all frontends know that.
fn close(cluster: &Cluster) {
    cluster.frontends[0].mariadb().ok("CREATE USER etl IDENTIFIED BY 'p w%'");
    cluster.frontends[0].mariadb().ok("SET PASSWORD = PASSWORD('secret')");
    for frontend in &cluster.frontends {
        eventually("a login needs a password", || frontend.mariadb().run("SELECT 1").err());
    }
}

/// Runs `quorate` with the password of a user in its environment.
fn program((_, password): User<'_>, arguments: &[&str]) -> Ended {
    Ended::of(Command::new(binary()).args(arguments).env("QUORATE_PASSWORD", password))
}

fn sql(frontend: &Frontend, user: User<'_>, statement: &str) -> Ended {
    program(user, &["sql", "--endpoints", &frontend.rpc(), "--user", user.0, statement])
}

/// Returns the status and the body of an HTTP GET.
fn get(frontend: &Frontend, (name, password): User<'_>, path: &str) -> (String, String) {
    let url = format!("http://127.0.0.1:{}{path}", frontend.http_port());
    let mut curl = Command::new("curl");
    curl.args(["-s", "-w", "\n%{http_code}", "-u", &format!("{name}:{password}"), &url]);
    let answer = Ended::of(curl.env("no_proxy", "*")).expect(0, &[]);
    let (body, status) = answer.rsplit_once('\n').expect("curl writes the status last");
    (status.to_owned(), body.to_owned())
}

#[test]
fn each_port_asks_programs_for_a_login_and_lists_need_a_privilege() {
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    // Without accounts, credentials do not matter.
    assert_eq!(get(frontend, ("ada", "wrong"), "/api/v1/frontends").0, "200");
    close(&cluster);

    let anonymous = ["sql", "--endpoints", &frontend.rpc(), "SELECT 1"];
    let refused = Ended::of(Command::new(binary()).args(anonymous));
    refused.expect(1, &["ERROR 1045 (28000)", "--user"]);
    sql(frontend, ("etl", "secret"), "SELECT 1").expect(1, &["ERROR 1045 (28000)"]);
    for path in ["/api/v1/frontends", "/api/show_proc?path=/dbs", "/metrics"] {
        let answer = frontend.get(path);
        assert!(answer.starts_with("HTTP/1.1 401"), "{answer}");
        assert!(answer.to_lowercase().contains("www-authenticate: basic"), "{answer}");
        assert_eq!(get(frontend, ("root", "wrong"), path).0, "401", "{path}");
    }
    assert!(frontend.get("/livez").starts_with("HTTP/1.1 200"));
    let (status, body) = frontend.ask("GET", "/v1/config", "");
    assert!(status == 401 && body.contains("NotAuthorizedException"), "{status} {body}");
    // This is `root:wrong` in Base64.
    let wrong = "Authorization: Basic cm9vdDp3cm9uZw==\r\n";
    assert_eq!(frontend.ask_with("GET", "/v1/config", wrong, "").0, 401);

    sql(frontend, ETL, "SHOW FRONTENDS").expect(1, &["OPERATE"]);
    let (status, body) = get(frontend, ETL, "/api/v1/frontends");
    assert!(status == "403" && body.contains("OPERATE"), "{status} {body}");
    let backup = crate::folder();
    let file = backup.path().join("backup").display().to_string();
    let save = ["snapshot", "save", &file, "--endpoints", &frontend.rpc(), "--user", "etl"];
    program(ETL, &save).expect(1, &["the BACKUP privilege"]);
    let subscribe = ["subscribe", "--endpoints", &frontend.rpc(), "--user", "etl"];
    program(ETL, &subscribe).expect(1, &["Access denied", "REPOSITORY"]);
    // A backup contains the hashes of all passwords.
    sql(frontend, ROOT, "GRANT REPOSITORY ON SYSTEM TO USER etl").expect(0, &[]);
    program(ETL, &save).expect(1, &["the BACKUP privilege"]);
    sql(frontend, ROOT, "REVOKE REPOSITORY ON SYSTEM FROM USER etl").expect(0, &[]);

    sql(frontend, ETL, "SELECT CURRENT_USER()").expect(0, &["'etl'@'%'"]);
    assert_eq!(get(frontend, ETL, "/metrics").0, "200");
    assert_eq!(get(frontend, ROOT, "/api/v1/frontends").0, "200");
    program(ROOT, &["snapshot", "save", &file, "--endpoints", &frontend.rpc()]).expect(0, &[]);
}

#[test]
fn the_metrics_of_the_console_name_only_the_modules_that_the_user_may_use() {
    let cluster = Cluster::start_with(1, Some(quorate_tests::modules::KV));
    let frontend = &cluster.frontends[0];
    close(&cluster);
    let metrics = |user| get(frontend, user, "/api/v1/console/metrics").1;
    let active = "quorate_module_active{module=\"kv\"";
    assert!(metrics(ROOT).contains(active));

    let hidden = metrics(ETL);
    assert!(hidden.contains("\nquorate_term ") && !hidden.contains("\"kv"), "{hidden}");
    sql(frontend, ROOT, "GRANT USE MODULE ON MODULE kv TO USER etl").expect(0, &[]);
    eventually("the user sees its module", || metrics(ETL).contains(active).then_some(()));
}

#[test]
fn a_user_without_a_password_logs_in_at_each_port_with_a_token_only() {
    let cluster = Cluster::start(1);
    close(&cluster);
    let frontend = &cluster.frontends[0];
    let root = frontend.mariadb().login(ROOT.0, ROOT.1);
    root.ok("CREATE USER app DEFAULT ROLE db_admin; CREATE USER blank IDENTIFIED BY ''");
    let grant = |name: &str, secret: &str| {
        let form = format!("grant_type=client_credentials&client_id={name}&client_secret={secret}");
        let header = "Content-Type: application/x-www-form-urlencoded\r\n";
        frontend.ask_with("POST", "/v1/oauth/tokens", header, &form).0
    };

    for name in ["app", "blank"] {
        root.login(name, "").error("SELECT 1", "ERROR 1045");
        assert_eq!(get(frontend, (name, ""), "/metrics").0, "401");
        sql(frontend, (name, ""), "SELECT 1").expect(1, &["ERROR 1045"]);
        assert_eq!(grant(name, ""), 401);

        let token = root.ok(&format!("CREATE TOKEN FOR {name}")).column("Token")[0].to_owned();
        root.login(name, &token).ok("SELECT 1");
        assert_eq!(get(frontend, (name, &token), "/metrics").0, "200");
        sql(frontend, (name, &token), "SELECT 1").expect(0, &[]);
        assert_eq!(grant(name, &token), 200);
    }
}

#[test]
fn a_token_opens_the_http_port_until_it_is_revoked() {
    let cluster = Cluster::start(1);
    close(&cluster);
    let (frontend, rpc) = (&cluster.frontends[0], cluster.frontends[0].rpc());
    let token = program(ROOT, &["token", "--endpoints", &rpc, "create"]).expect(0, &[]);
    let status = || {
        let url = format!("http://127.0.0.1:{}/api/v1/frontends", frontend.http_port());
        let mut curl = Command::new("curl");
        curl.args(["-s", "-o", "/dev/null", "-w", "%{http_code}", "--oauth2-bearer", token.trim()]);
        Ended::of(curl.arg(url).env("no_proxy", "*")).expect(0, &[])
    };
    assert_eq!(status(), "200");
    let listed = frontend.mariadb().login(ROOT.0, ROOT.1).ok("SHOW TOKENS");
    program(ROOT, &["token", "--endpoints", &rpc, "revoke", listed.rows()[0][0]]).expect(0, &[]);
    assert_eq!(status(), "401");
}

/// `quorate subscribe` as the user `etl`. Killed when dropped.
struct Subscriber(Child);

impl Subscriber {
    fn start(frontend: &Frontend) -> Self {
        let mut command = Command::new(binary());
        command.args(["subscribe", "--progress", "--endpoints", &frontend.rpc(), "--user", ETL.0]);
        command.env("QUORATE_PASSWORD", ETL.1).stdout(Stdio::piped()).stderr(Stdio::piped());
        Self(command.spawn().expect("the program starts"))
    }

    /// Waits for the first line.
    fn begin(&mut self) {
        let out = self.0.stdout.take().expect("the output is piped");
        let mut lines = BufReader::new(out).lines();
        let first = lines.next().expect("progress comes").expect("the output is text");
        assert!(first.contains("progress"), "{first}");
        // The program must be able to write until it ends.
        std::thread::spawn(move || lines.count());
    }
}

impl Drop for Subscriber {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn a_subscription_ends_when_its_user_loses_the_privilege() {
    let cluster = Cluster::start(3);
    close(&cluster);
    let [leader, follower, _] = [0, 1, 2].map(|at| &cluster.frontends[at]);
    // Nothing changes afterwards, so the subscriptions are idle.
    for change in [
        "REVOKE REPOSITORY ON SYSTEM FROM USER etl",
        "ALTER USER etl IDENTIFIED BY 'another'",
        "DROP USER etl",
    ] {
        sql(leader, ROOT, "ALTER USER etl IDENTIFIED BY 'p w%'").expect(0, &[]);
        sql(leader, ROOT, "GRANT REPOSITORY ON SYSTEM TO USER etl").expect(0, &[]);
        let mut subscriber = Subscriber::start(follower);
        subscriber.begin();
        sql(leader, ROOT, change).expect(0, &[]);
        let ended = eventually("the subscription ends", || {
            subscriber.0.try_wait().expect("a child can be waited for")
        });
        assert_eq!(ended.code(), Some(1), "{change}");
        let said = subscriber.0.stderr.take().map(std::io::read_to_string);
        let said = said.expect("the errors are piped").expect("they are text");
        assert!(said.contains("Access denied"), "{said}");
    }
}

#[test]
fn iceberg_clients_log_in_with_passwords_and_with_tokens_that_can_be_revoked() {
    let warehouse = crate::folder();
    let cluster = Cluster::start(2);
    lake::create(&cluster, warehouse.path());
    close(&cluster);
    let python = Python::of(&cluster);
    // Returns the names of all namespaces, as PyIceberg finds them with these properties.
    let spaces = |frontend: usize, properties: &str| {
        let script = format!(
            "from clients import *; lake = load_catalog('lake', uri=URIS[{frontend}], \
             warehouse='lake', {properties}); lake.create_namespace_if_not_exists('shop'); \
             print(lake.list_namespaces())"
        );
        Ended::of(python.program("python").args(["-c", &script]))
    };
    spaces(0, "").expect(1, &["UnauthorizedError"]);
    spaces(0, "credential='root:wrong'").expect(1, &["invalid_client"]);
    spaces(0, "token='qrt_wrong'").expect(1, &["UnauthorizedError"]);
    spaces(0, "credential='root:secret'").expect(0, &["shop"]);

    let rpc = cluster.frontends[0].rpc();
    let tokens = |arguments: &[&str]| {
        program(ROOT, &[&["token", "--endpoints", &rpc][..], arguments].concat())
    };
    let created = tokens(&["create", "--for", "root", "--expires-in", "1d", "--comment", "spark"]);
    let token = created.expect(0, &[]).trim().to_owned();
    spaces(1, &format!("token='{token}'")).expect(0, &["shop"]);
    spaces(1, &format!("credential='root:{token}'")).expect(0, &["shop"]);
    let command = ["lake", "check", "lake", "--endpoints", &rpc];
    let check = Ended::of(Command::new(binary()).args(command).env("QUORATE_TOKEN", &token));
    check.expect(0, &[]);

    let list = tokens(&["list"]).expect(0, &["spark"]);
    assert!(!list.contains(&token), "{list}");
    let row = list.lines().find(|line| line.contains("spark")).expect("the token is listed");
    let number = row.split('|').nth(1).expect("the first column").trim();
    tokens(&["revoke", number]).expect(0, &["revoked"]);
    for frontend in [0, 1] {
        spaces(frontend, &format!("token='{token}'")).expect(1, &["UnauthorizedError"]);
    }
}

#[test]
fn iceberg_clients_may_leave_out_the_name_repeat_a_request_and_encode_twice() {
    let warehouse = crate::folder();
    let cluster = Cluster::start(2);
    lake::create(&cluster, warehouse.path());
    close(&cluster);
    let rpc = cluster.frontends[0].rpc();
    let created = program(
        ROOT,
        &["token", "--endpoints", &rpc, "create", "--for", "root", "--expires-in", "1d"],
    );
    let token = created.expect(0, &[]).trim().to_owned();
    let clients = "from habits import *; without_a_name(TOKEN); repeated(TOKEN); odd_names(TOKEN)";
    let (python, clients) = (Python::of(&cluster), format!("TOKEN = '{token}'; {clients}"));
    Ended::of(python.program("python").args(["-c", &clients])).expect(0, &[]);
}

#[test]
fn a_certificate_names_the_user_of_a_program() {
    let dir = crate::folder();
    let ca = Ca::new(dir.path());
    ca.run("create-client", &["etl"]);
    let mut frontend = Frontend::new(&dir.path().join("fe"), None, None);
    frontend.configure("tls_dir", ca.node("127.0.0.1").display());
    frontend.start_and_wait();
    let cluster = Cluster::grow(dir.path(), frontend);
    close(&cluster);
    let frontend = &cluster.frontends[0];
    let endpoint = format!("https://{}", frontend.rpc());
    let (ca, own) = (ca.file(), dir.path().join("certs/etl.crt").display().to_string());
    let ask = ["sql", "--endpoints", &endpoint, "--ca-file", &ca, "SELECT CURRENT_USER()"];
    run_program(ask).expect(1, &["ERROR 1045"]);
    run_program([&ask[..], &["--cert-file", &own]].concat()).expect(0, &["'etl'@'%'"]);
    // The password of another user goes before the certificate.
    program(ROOT, &[&ask[..], &["--cert-file", &own]].concat()).expect(0, &["'root'@'%'"]);
}

/// A started frontend whose harness cannot log in.
fn start(frontend: &Frontend, arguments: &[&str]) -> Running {
    Running(frontend.command().args(arguments).spawn().expect("the program starts"))
}

/// The process of a frontend. Killed when dropped.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn write(dir: &Path, name: &str, text: &str) -> String {
    let file = dir.join(name);
    std::fs::write(&file, text).expect("a test may write files");
    file.display().to_string()
}

#[test]
fn the_first_password_of_root_holds_from_the_start_and_a_forgotten_one_can_be_replaced() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(&dir.path().join("fe"), None, None);
    frontend.configure("root_password_file", write(dir.path(), "first", "secret\n"));
    let running = start(&frontend, &[]);
    let refused = eventually("the frontend serves clients", || {
        let answer = frontend.mariadb().run("SELECT 1");
        let refusal = answer.expect_err("nobody may ever log in without a password");
        refusal.contains("1045").then_some(refusal)
    });
    assert!(refused.contains("Access denied"), "{refused}");
    eventually("the first module is active", || {
        (sql(&frontend, ROOT, "CREATE DATABASE kept").code == Some(0)).then_some(())
    });
    drop(running);

    // The file is only needed once.
    std::fs::remove_file(dir.path().join("first")).expect("the file exists");
    let forgotten = write(dir.path(), "new", "other\n");
    let running = start(&frontend, &["--reset-root-password-from", &forgotten]);
    eventually("root has the new password", || {
        (sql(&frontend, ("root", "other"), "SELECT 1").code == Some(0)).then_some(())
    });
    sql(&frontend, ROOT, "SELECT 1").expect(1, &["ERROR 1045"]);
    sql(&frontend, ("root", "other"), "SHOW DATABASES").expect(0, &["kept"]);
    drop(running);
}
