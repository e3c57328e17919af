//! Calls of a module for applications: idempotency keys, hot swaps, and web pages.

use quorate_tests::application::{Answered, Application};
use quorate_tests::watch::{Watch, lsn_of, query};
use quorate_tests::{Cluster, Frontend, Mariadb, eventually, modules};
use serde_json::{Value, json};

pub const ROOT_PASSWORD: &str = "a long secret";

pub fn seats(frontend: &Frontend) -> Application {
    Application::new(frontend, "seats")
}

/// Activates a version beside the catalog, and approves all that breaks.
pub fn publish(frontend: &Frontend, file: &str, version: &str) {
    publish_as(frontend, file, &format!("seats@{version}"));
}

/// Works as [`publish`], for any `name@version`.
pub fn publish_as(frontend: &Frontend, file: &str, module: &str) {
    let client = frontend.mariadb();
    client.ok(&format!("INSTALL MODULE FROM '{file}'"));
    activate(&client, module);
}

/// Works as [`publish_as`], for a module that is installed.
pub fn activate(client: &Mariadb, module: &str) {
    let module = format!("'{module}' BESIDE");
    eventually("the voters that run have acknowledged the module", || {
        let plan = client.ok(&format!("EXPLAIN ACTIVATE MODULE {module}"));
        let token = plan.cell(("Property", "Token"), "Value");
        let approval = token.map(|token| format!("BREAKING '{token}'")).unwrap_or_default();
        client.run(&format!("ACTIVATE MODULE {module} QUORUM {approval}")).ok()
    });
}

/// Creates a user who may use the module, and returns the value of its header `Authorization`.
pub fn user(root: &Mariadb, name: &str) -> String {
    user_of(root, name, "seats")
}

/// Works as [`user`], for any module.
pub fn user_of(root: &Mariadb, name: &str, module: &str) -> String {
    root.ok(&format!(
        "CREATE USER {name} IDENTIFIED BY '{ROOT_PASSWORD}'; \
         GRANT USE MODULE ON MODULE {module} TO {name}"
    ));
    login(root, name)
}

fn login(root: &Mariadb, name: &str) -> String {
    format!("Bearer {}", root.ok(&format!("CREATE TOKEN FOR {name}")).column("Token")[0])
}

pub fn seat(seat: u32) -> Value {
    json!({"show": "aida", "seat": seat, "guest": "ann"})
}

fn taken(client: &Application) -> Value {
    client.call("taken", &json!({"show": "aida"})).body
}

/// Returns what a repetition must have in common with the first answer.
fn essence(answered: &Answered) -> (u16, &Value, [Option<&str>; 2]) {
    let places = ["quorate-position", "quorate-lsn"].map(|name| answered.header(name));
    (answered.status, &answered.body, places)
}

#[test]
fn a_repeated_call_gets_its_first_answer_at_any_frontend_after_a_failover_and_a_swap() {
    let mut cluster = Cluster::start(3);
    let [leader, one, other] = cluster.leader_and_followers();
    publish(&cluster.frontends[leader], modules::SEATS, "1.0.0");
    let keyed = |frontend: &Frontend, key: &str| seats(frontend).with("Idempotency-Key", key);
    let racing: Vec<_> = (cluster.frontends.iter().cycle().take(12))
        .map(|frontend| keyed(frontend, "first"))
        .map(|client| std::thread::spawn(move || client.call("reserve", &seat(7))))
        .collect();
    let answers: Vec<_> = racing.into_iter().map(|it| it.join().expect("it is answered")).collect();
    let first = &answers[0];
    assert_eq!((first.status, &first.body["guest"]), (200, &json!("ann")), "{first:?}");
    assert!(answers.iter().all(|answer| essence(answer) == essence(first)), "{answers:?}");
    let refused = keyed(&cluster.frontends[one], "second").call("reserve", &seat(7));
    assert_eq!(refused.error(), (409, "DUPLICATE"));

    cluster.frontends[leader].kill();
    let (one, other) = (&cluster.frontends[one], &cluster.frontends[other]);
    eventually("a new leader has freed the seats", || {
        seats(one).call("clear", &json!({"show": "aida"}));
        (taken(&seats(one)) == json!([])).then_some(())
    });
    let assert_first_answers = |frontend| {
        assert_eq!(essence(&keyed(frontend, "first").call("reserve", &seat(7))), essence(first));
        assert_eq!(
            essence(&keyed(frontend, "second").call("reserve", &seat(7))),
            essence(&refused)
        );
        assert_eq!(keyed(frontend, "first").call("reserve", &seat(8)).error(), (422, "KEY_REUSED"));
    };
    assert_first_answers(one);
    let quoted = keyed(one, r#""first""#).call("reserve", &seat(7));
    assert_eq!(essence(&quoted), essence(first), "the IETF's draft puts the key in quotes");
    // This version would refuse the arguments.
    publish(one, modules::SEATS_2, "2.0.0");
    assert_first_answers(other);
    assert_eq!(taken(&keyed(other, "first")), json!([]), "a query ignores the key");
    for key in ["", r#""""#, &"k".repeat(256), "schlüssel"] {
        let answer = keyed(other, key).call("reserve", &json!({"show": "", "seat": 1, "cents": 1}));
        assert_eq!(answer.error(), (400, "INVALID_ARGUMENT"), "{key}");
    }
}

#[test]
fn an_answer_names_the_lsn_of_its_command_also_if_its_position_lies_before_that() {
    let cluster = Cluster::start_with(1, Some(modules::SEATS));
    cluster.frontends[0].mariadb().ok(r#"ADMIN SET FRONTEND CONFIG ("change_feed" = "false")"#);
    let client = seats(&cluster.frontends[0]);
    let queries = json!({"it": query("taken", json!({"show": "aida"}))});
    let mut stream = Watch::open(&client, &queries).expect("the query is allowed");
    let lsn_without = stream.lsn;

    let answer = client.call("reserve", &seat(7));
    let header = answer.header("quorate-lsn").expect("the answer has an LSN");
    let lsn: u64 = header.parse().expect("it is a number");
    assert_eq!(lsn, lsn_of(answer.position()) + 1);

    stream.catch_up();
    assert_eq!(stream.results["it"], json!({"result": [7]}));
    assert!(lsn_without < lsn && lsn <= stream.lsn, "{lsn_without}, {lsn}, {}", stream.lsn);
}

#[test]
fn a_key_belongs_to_one_user_survives_a_backup_and_goes_with_the_rows_of_its_module() {
    let (dir, mut cluster) = (crate::folder(), Cluster::start(1));
    publish(&cluster.frontends[0], modules::SEATS, "1.0.0");
    let root = cluster.frontends[0].mariadb();
    let logins = ["ann", "bob"].map(|name| user(&root, name));
    let reserve = |frontend: &Frontend, login: &str, number| {
        let client = seats(frontend).with("Authorization", login).with("Idempotency-Key", "k");
        client.call("reserve", &seat(number))
    };
    let ann = reserve(&cluster.frontends[0], &logins[0], 1);
    let bob = reserve(&cluster.frontends[0], &logins[1], 2);
    assert!(ann.status == 200 && bob.status == 200 && ann.body != bob.body, "{ann:?} {bob:?}");
    root.ok("REVOKE USE MODULE ON MODULE seats FROM bob");
    assert_eq!(reserve(&cluster.frontends[0], &logins[1], 2).error(), (403, "DENIED"));

    let (file, address) = (dir.path().join("backup"), cluster.frontends[0].rpc());
    let save = ["snapshot", "save", file.to_str().expect("it is text"), "--endpoints", &address];
    quorate_tests::run_program(save).expect(0, &[]);
    let lost = seats(&cluster.frontends[0]).call("reserve", &seat(3));
    cluster.frontends[0].kill();
    let mut restored = Frontend::new(&dir.path().join("restored"), None, None);
    crate::backup::restore(&file, &restored, &[]);
    restored.start_and_wait();
    // A restore keeps users, and drops their tokens.
    let again = login(&restored.mariadb(), "ann");
    assert_eq!(reserve(&restored, &again, 1).body, ann.body);
    (4..20).for_each(|number| drop(seats(&restored).call("reserve", &seat(number))));
    let after =
        |answer: &Answered| seats(&restored).follow(&format!("after={}", answer.position()));
    assert_eq!(after(&lost).expect_err("it is lost").error(), (410, "CHANGES_GONE"));

    let root = restored.mariadb();
    root.ok("DEACTIVATE MODULE 'seats'; RETIRE MODULE 'seats@1.0.0'; PURGE MODULE 'seats'");
    publish(&restored, modules::SEATS, "1.0.0");
    root.ok("GRANT USE MODULE ON MODULE seats TO ann");
    assert_eq!(reserve(&restored, &again, 5).status, 200);
}

#[test]
fn a_module_that_was_written_by_hand_keeps_its_rows_and_each_incompatible_call_is_named() {
    let cluster = Cluster::start(1);
    let (frontend, root) = (&cluster.frontends[0], cluster.frontends[0].mariadb());
    let client = seats(frontend);
    publish(frontend, modules::SEATS_BY_HAND, "0.2.0");
    let keyed = client.with("Idempotency-Key", "k");
    let statuses = [7, 7, 8].map(|number| keyed.call("reserve", &seat(number)).status);
    assert_eq!(statuses, [200, 409, 200], "the module has not asked for keys");
    assert_eq!(client.ask("GET", "events", "").body, "its own route");
    assert_eq!(client.ask("GET", "openapi.json", "").body, "there is POST /reserve");

    // The host has no record of what the first version has stored.
    let asked = frontend.module(&["publish", modules::SEATS, "--limit", "0"]);
    asked.expect(1, &["not checked: table seats: the layout of its rows is not recorded"]);
    publish(frontend, modules::SEATS, "1.0.0");
    assert_eq!(taken(&client), json!([7, 8]));
    let called = root.ok("SET module = 'seats'; CALL reserve('Aida', 9, guest => 'ANN')");
    assert_eq!(called.column("guest"), ["ANN"]);
    let select =
        |condition| root.ok(&format!("SELECT seat FROM seats.seats WHERE {condition} ORDER BY 1"));
    assert_eq!(select("guest = 'ann'").column("seat"), ["7", "8"]);
    assert_eq!(select("guest LIKE 'an%'").column("seat"), ["7", "8"]);
    assert_eq!(select("guest BETWEEN 'A' AND 'B'").column("seat"), ["9"]);
    assert_eq!(
        root.ok("SELECT seat FROM seats.seats ORDER BY guest LIMIT 1").column("seat"),
        ["9"]
    );
    assert_eq!(select("LOWER(guest) = 'ann'").column("seat"), ["7", "8", "9"]);
    assert_eq!(select("`show` = 'Aida' AND seat > 7").column("seat"), ["9"]);
    let show = r#"{"genre": "Play", "cents": {}, "is_open": true, "parts": []}"#;
    root.ok(&format!("SET module = 'seats'; CALL announce('aida', '{show}')"));
    let too_much = client.call("fill", &json!({"show": "tosca", "first": 0, "count": 1000}));
    assert_eq!(too_much.error(), (413, "TOO_LARGE"));
    let message = too_much.body["message"].to_string();
    assert!(message.contains("10000000 units") && message.contains("to a job"), "{message}");
    assert_eq!(client.ask("HEAD", "openapi.json", "").status, 200);
    assert_eq!(client.ask("GET", "taken", "").header("allow"), Some("post"));
    let arguments = |call: &str| {
        let document = client.ask("GET", "openapi.json", "").body;
        let content = &document["paths"][call]["post"]["requestBody"]["content"];
        content["application/json"]["schema"]["required"].clone()
    };
    assert_eq!(arguments("/reserve"), json!(["show", "seat", "guest"]));

    let named = [
        "call reserve: the argument guest is gone",
        "call reserve: the argument cents is new and no Option",
        "call announce: it is gone",
        "live topic tickets: it is gone",
        "table shows: it is gone",
    ];
    frontend.module(&["publish", modules::SEATS_2, "--limit", "0"]).expect(1, &named);
    let refusal = root.error("ACTIVATE MODULE 'seats@2.0.0'", "BREAKING");
    assert!(named.iter().all(|it| refusal.contains(it)) && !refusal.contains("taken"), "{refusal}");
    publish(frontend, modules::SEATS_2, "2.0.0");
    assert_eq!(arguments("/reserve"), json!(["show", "seat", "cents"]));
}

#[test]
fn only_an_allowed_page_calls_a_secured_module_from_a_browser() {
    let mut cluster = Cluster::start_with(1, Some(modules::SEATS));
    cluster.close(ROOT_PASSWORD);
    let (root, client) = (cluster.frontends[0].mariadb(), seats(&cluster.frontends[0]));
    let login = user(&root, "ann");
    root.error(r#"ADMIN SET FRONTEND CONFIG ("allowed_origins" = "*")"#, "without path or *");
    root.ok(r#"ADMIN SET FRONTEND CONFIG ("allowed_origins" = "https://app.test")"#);
    let preflight = |origin: &str| {
        let page = client.with("Origin", origin).with("Access-Control-Request-Method", "POST");
        page.with("Access-Control-Request-Headers", "authorization").ask("OPTIONS", "reserve", "")
    };
    let allowed = eventually("the setting is in force", || {
        Some(preflight("https://app.test")).filter(|answer| answer.status == 204)
    });
    assert_eq!(allowed.header("access-control-allow-headers"), Some("authorization"));
    let shared =
        |answer: Answered| (answer.status, answer.header("access-control-allow-origin").is_some());
    assert_eq!(shared(preflight("https://app.test.evil.test")), (403, false));
    let call = |client: &Application, origin| {
        shared(client.with("Origin", origin).call("reserve", &seat(1)))
    };
    let ann = client.with("Authorization", &login);
    assert_eq!(call(&client, "https://app.test"), (401, true));
    assert_eq!(call(&ann, "https://evil.test"), (403, false));
    assert_eq!(call(&ann, "https://app.test"), (200, true));
    assert_eq!(client.ask("GET", "openapi.json", "").error(), (401, "ACCESS_DENIED"));
}

#[test]
fn a_command_waits_for_the_index_that_it_needs_and_a_panic_has_status_500() {
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    let client = seats(frontend);
    publish(frontend, modules::SEATS, "1.0.0");
    let fill = (0..100).map(|part| format!("CALL fill('tosca', {}, 200);", part * 200));
    let fill: String = fill.collect();
    frontend.mariadb().ok(&format!("SET module = 'seats'; CALL fill('aida', 7, 1); {fill}"));
    publish(frontend, modules::SEATS_2, "2.0.0");
    assert_eq!(client.call("claim", &json!({"user": 0, "show": "aida"})).body, json!([7]));
    for call in ["claim", "seats_of"] {
        let answer = client.call(call, &json!({"user": 9, "show": "aida"}));
        assert_eq!(answer.error(), (500, "MODULE_ABORTED"), "{call}");
    }
}

#[test]
fn a_page_on_another_port_of_this_machine_runs_no_command() {
    let cluster = Cluster::start_with(1, Some(modules::SEATS));
    let client = seats(&cluster.frontends[0]);
    let page = client.with("Origin", "http://localhost:3000");
    assert_eq!(page.call("reserve", &seat(1)).error(), (403, "DENIED"));
    let through_its_server = page.with("Sec-Fetch-Site", "same-origin");
    assert_eq!(through_its_server.call("reserve", &seat(2)).status, 200);
    assert_eq!(taken(&client), json!([2]));
}

#[test]
fn a_command_that_lacks_fuel_succeeds_with_the_setting_that_its_error_names() {
    let cluster = Cluster::start(1);
    publish(&cluster.frontends[0], modules::SEATS, "1.0.0");
    let client = cluster.frontends[0].mariadb();
    let fill = "SET module = 'seats'; CALL fill('aida', 0, 1000)";
    client.error(fill, "'module_fuel'");
    client.error("ADMIN SET FRONTEND CONFIG ('module_fuel' = 'seats=1')", "10000000 to");

    let warned =
        client.ok("ADMIN SET FRONTEND CONFIG ('module_fuel' = 'Seats=90000000'); SHOW WARNINGS");
    assert!(warned.text.contains("no module 'Seats' is active"), "{}", warned.text);
    client.ok("ADMIN SET FRONTEND CONFIG ('module_fuel' = 'seats=90000000')");
    client.error("ADMIN SET FRONTEND CONFIG ('module_quota' = 'seats=1')", "10000000 to");
    client.ok("ADMIN SET FRONTEND CONFIG ('module_quota' = 'seats=900000000')");
    client.ok(fill);
    let shown = client.ok("SHOW MODULE 'seats@1.0.0'");
    assert_eq!(shown.cell(("Property", "FuelPerCommand"), "Value"), Some("90000000"));
}

#[test]
fn the_log_of_a_module_names_the_call_that_was_refused_or_ended() {
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    publish(frontend, modules::SEATS, "1.0.0");
    let answers = [7, 7].map(|number| seats(frontend).call("reserve", &seat(number)).status);
    assert_eq!(answers, [200, 409]);
    frontend.mariadb().error("SET module = 'seats'; CALL fill('aida', 100, 1000)", "fuel");

    let query = "SELECT Level, Text FROM quorate.module_log WHERE Module = 'seats' ORDER BY Number";
    let lines = frontend.mariadb().ok(query);
    assert_eq!(lines.column("Level"), ["REFUSED", "TRAP"]);
    let texts = lines.column("Text");
    assert!(texts[0].starts_with("apply reserve: error "), "{texts:?}");
    assert!(texts[1].starts_with("apply fill: "), "{texts:?}");
}

#[test]
fn a_released_key_never_runs_again_and_a_later_one_keeps_its_answer() {
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    publish(frontend, modules::SEATS, "1.0.0");
    let reserve = |key: &str, floor: &str, number| {
        let client = seats(frontend).with("Idempotency-Key", key).with("Idempotency-Floor", floor);
        client.call("reserve", &seat(number))
    };
    assert_eq!(reserve("job.1", "1", 1).status, 200);
    let second = reserve("job.2", "1", 2);
    assert_eq!(reserve("job.3", "2", 3).status, 200);
    seats(frontend).call("clear", &json!({"show": "aida"}));
    eventually("the seats are free", || (taken(&seats(frontend)) == json!([])).then_some(()));

    assert_eq!(reserve("job.1", "1", 1).error(), (422, "KEY_REUSED"));
    assert_eq!(essence(&reserve("job.2", "2", 2)), essence(&second));
    let without_floor = seats(frontend).with("Idempotency-Key", "job.2").call("reserve", &seat(2));
    assert_eq!(essence(&without_floor), essence(&second));
    for (key, floor) in [("job", "1"), ("job.4", "5"), ("job.04", "1"), ("job.4", "soon")] {
        assert_eq!(reserve(key, floor, 4).error(), (400, "INVALID_ARGUMENT"), "{key} {floor}");
    }
    assert_eq!(taken(&seats(frontend)), json!([]));
}
