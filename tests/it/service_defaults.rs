//! The defaults of a service: its rows are private, its jobs outlast a wrong clock, and its files
//! are read as they are meant.

use std::fs;
use std::path::Path;

use quorate_tests::application::Application;
use quorate_tests::typescript::TypeScriptProject;
use quorate_tests::{Cluster, Ended, Frontend, Mariadb, binary, eventually, modules, run_program};
use serde_json::json;

use crate::applications::ROOT_PASSWORD;
use crate::module_guide::token_of;

const SERVICE: &str = "src/service.ts";
const NOTES: &str = r##"import { type Context, service, t } from "#quorate";
const app = service({ guarded: true });
const owns = (user: bigint, context: Context) => user === context.caller.id;

const secrets = app.table(1, "secrets", { key: { id: t.u32 }, row: t.u64 });
const notes = app.table(2, "notes", {
  key: { id: t.u32 },
  row: t.u64,
  visible: (user, _id, context) => owns(user, context),
});
const news = app.topic("news", t.string);

app.command("write", { args: { id: t.u32 } }, ({ id }, context) => {
  for (const table of [secrets, notes]) table.put(id, context.caller.id);
  news.publish("for grantees");
  news.publishTo([context.findRole("public") ?? 0n], "for everybody");
});
"##;
const TIMERS: &str = r##"import { service, t } from "#quorate";
const app = service();
const rows = app.table(1, "timed", { key: { name: t.string }, row: t.u64, visible: () => true });
const expiries = app.queue("expiries", { key: t.string }, (name) => rows.delete(name));
const pings = app.queue("pings", { key: t.string, ignoresLeaps: true }, (it) => rows.delete(it));

app.command("add", { args: { name: t.string, days: t.u32 } }, ({ name, days }) => {
  const end = Number(rows.get(name) ?? Date.now() + days * 86_400_000);
  rows.put(name, BigInt(end));
  (name === "ping" ? pings : expiries).put(name, end);
});
"##;

fn project_with(folder: &Path, name: &str, source: &str) -> TypeScriptProject {
    let project = TypeScriptProject::new(&folder.join(name), name);
    fs::write(project.folder.join(SERVICE), source).expect("a test may write files");
    project
}

/// Creates the user `eve`, who has no grant.
fn stranger(frontend: &Frontend) -> Mariadb {
    let root = frontend.mariadb();
    root.ok(&format!("CREATE USER eve IDENTIFIED BY '{ROOT_PASSWORD}'"));
    root.login("eve", ROOT_PASSWORD)
}

#[test]
fn a_user_without_a_grant_gets_only_the_rows_and_events_that_a_service_gives_to_that_user() {
    let (dir, cluster) = (crate::folder(), Cluster::start(1));
    let (frontend, root) = (&cluster.frontends[0], cluster.frontends[0].mariadb());
    let source = NOTES.replace("=> owns(", r#"=> context.may("OPERATE") || owns("#);
    let project = project_with(dir.path(), "notes", &source);
    for file in [modules::DEPOT_1, &project.component("1.0.0")] {
        frontend.module(&["publish", file]).expect(0, &["activated"]);
    }
    let eve = stranger(frontend);
    let login = format!("Bearer {}", root.ok("CREATE TOKEN FOR eve").column("Token")[0]);
    let client = Application::new(frontend, "notes").with("Authorization", &login);
    let mut events = client.follow("topics=news").expect("the module is guarded");
    let mut next_event = || events.next().expect("the stream goes on").data;

    root.ok("SET module = 'depot'; CALL fill(1, 1); SET module = 'notes'; CALL write(1)");
    assert_eq!(client.call("write", &json!({"id": 2})).status, 200);
    assert_eq!([next_event(), next_event()], ["for everybody"; 2]);
    assert_eq!(eve.ok("SELECT id FROM notes.notes").column("id"), ["2"]);
    let mut export = std::process::Command::new(binary());
    export.args(["sql", "--user", "eve", "--format", "csv", "SELECT id FROM notes.notes"]);
    export.env("QUORATE_ENDPOINTS", frontend.rpc()).env("QUORATE_PASSWORD", ROOT_PASSWORD);
    assert_eq!(Ended::of(&mut export).expect(0, &[]), "id\r\n2\r\n");
    assert!(root.run("SELECT * FROM notes.secrets").is_err());
    eve.error("SELECT id FROM depot.suppliers", "USE MODULE");
    eve.error("DESC depot.suppliers", "USE MODULE");
    let listed = "SELECT table_name FROM information_schema.tables \
                  WHERE table_name IN ('notes', 'secrets', 'suppliers')";
    assert_eq!(eve.ok(listed).rows(), [["notes"]]);
    assert_eq!(eve.ok("SHOW TABLES FROM depot LIKE 'suppliers'").text, "");

    // A snapshot keeps the rows, but no privilege that has shown them.
    root.ok("GRANT OPERATE ON SYSTEM TO USER eve");
    let mut dump = eve.open();
    dump.run("LOCK TABLES notes.notes READ");
    assert_eq!(dump.run("SELECT id FROM notes.notes"), "id\n1\n2\n");
    root.ok("REVOKE OPERATE ON SYSTEM FROM USER eve");
    assert_eq!(dump.run("SELECT id FROM notes.notes"), "id\n2\n");

    root.ok("GRANT USE MODULE ON MODULE depot TO eve; GRANT USE MODULE ON MODULE notes TO eve");
    assert_eq!(eve.ok("SELECT id FROM depot.suppliers").column("id"), ["1"]);
    client.call("write", &json!({"id": 3}));
    assert_eq!(next_event(), "for grantees");
}

#[test]
fn a_guarded_script_of_release_0_6_0_still_shows_the_rows_that_its_visible_allows() {
    let (dir, cluster) = (crate::folder(), Cluster::start(1));
    let frontend = &cluster.frontends[0];
    // That SDK has shown each table, and has not told the host of `visible`.
    let project = project_with(dir.path(), "notes", NOTES);
    project.edit("sdk/src/service.ts", "options.visible && !options.hidden", "!options.hidden");
    project.edit("sdk/src/declared.ts", "of tables) {", "of tables.slice(0, 0)) {");
    frontend.module(&["publish", &project.component("1.0.0")]).expect(0, &["activated"]);

    let eve = stranger(frontend);
    frontend.mariadb().ok("SET module = 'notes'; CALL write(1)");
    eve.ok("SET module = 'notes'; CALL write(2)");
    assert_eq!(eve.ok("SELECT id FROM notes.notes").column("id"), ["2"]);
    eve.error("SELECT id FROM notes.secrets", "USE MODULE");
}

#[test]
fn a_script_needs_the_token_if_a_helper_of_its_visible_changes_and_not_for_other_edits() {
    let (dir, cluster) = (crate::folder(), Cluster::start(1));
    let project = project_with(dir.path(), "notes", NOTES);
    let publish = |file: &str, options: &[&str]| {
        cluster.frontends[0].module(&[&["publish", file], options].concat())
    };
    publish(&project.component("1.0.0"), &[]).expect(0, &["activated"]);
    project.edit(SERVICE, "const owns", "app.query('one', { result: t.u8 }, () => 1);\nconst owns");
    publish(&project.component("1.1.0"), &[]).expect(0, &["activated"]);

    project.edit(SERVICE, "user === context", "user >= context");
    let wider = project.component("2.0.0");
    let asked = publish(&wider, &[]);
    let token = token_of(&asked).expect("the version shows more rows");
    asked.expect(1, &["wider access: table notes: the source of its `visible` has changed"]);
    let foretold = ["narrower access: table notes", "it needs the token", "activated"];
    publish(&wider, &["--breaking", &token]).expect(0, &foretold);

    let refused = cluster.frontends[0].module(&["rollback", "notes"]);
    refused.expect(1, &["wider access", "to accept what the refusal names, add --breaking"]);
}

#[test]
fn a_job_that_only_a_leap_has_made_due_waits_for_the_clock_to_be_reset_or_confirmed() {
    const YEAR_HOURS: i64 = 365 * 24;
    let dir = crate::folder();
    let file = project_with(dir.path(), "timers", TIMERS).component("1.0.0");
    let cluster = Cluster::start_prepared(dir.path(), 1, Some(&file), |_, frontend| {
        frontend.allow_clock_changes();
        frontend.set_clock(0);
    });
    let (frontend, root) = (&cluster.frontends[0], cluster.frontends[0].mariadb());
    let await_rows = |query: &str, wanted: &[&str]| {
        eventually(query, || (root.ok(query).column("name") == wanted).then_some(()));
    };
    let rows = "SELECT name FROM timers.timed ORDER BY 1";
    let await_status = |text: &str| {
        let status = || run_program(["status", "--endpoints", &frontend.rpc()]).out;
        eventually(text, || status().contains(text).then_some(()));
    };
    root.ok("CALL add('kept', 30); CALL add('touched', 30); CALL add('ping', 31)");

    frontend.set_clock(YEAR_HOURS);
    await_rows(rows, &["kept", "touched"]);
    await_status("the jobs that the leap has made due wait");
    // The first command plans by a stored deadline, and the second one for now.
    root.ok("CALL add('touched', 0); CALL add('urgent', 0)");
    await_rows(rows, &["kept", "touched"]);
    let waiting = "SELECT COUNT(*) AS name FROM quorate.jobs WHERE Error LIKE '%leapt%'";
    await_rows(waiting, &["2"]);

    frontend.set_clock(0);
    await_status("ALTER SYSTEM RESET CLOCK");
    root.ok("ALTER SYSTEM RESET CLOCK");
    await_rows(waiting, &["0"]);
    root.ok("CALL add('urgent', 0)");
    await_rows(rows, &["kept", "touched"]);

    frontend.set_clock(YEAR_HOURS);
    await_rows(waiting, &["2"]);
    root.ok("ALTER SYSTEM CONFIRM CLOCK");
    await_rows("SELECT COUNT(*) AS name FROM timers.timed", &["0"]);
}

#[test]
fn a_file_of_a_project_that_cannot_be_read_as_it_is_meant_is_refused_with_its_cause() {
    let (dir, cluster) = (crate::folder(), Cluster::start(1));
    let project = TypeScriptProject::new(&dir.path().join("tasks"), "tasks");
    let read = |file: &str| fs::read_to_string(project.folder.join(file)).expect("it exists");
    let utf16 = |file: &str| {
        Vec::from_iter(format!("\u{feff}{}", read(file)).encode_utf16().flat_map(u16::to_le_bytes))
    };
    let package = |old: &str, new: &str| read("package.json").replace(old, new).into_bytes();
    let latin = [&b"\nconsole.log('Gr\xfc\xdfe');\n"[..], read(SERVICE).as_bytes()].concat();

    for (file, bytes, cause) in [
        (SERVICE, latin, "src/service.ts:2: the line has bytes that are not UTF-8"),
        (SERVICE, utf16(SERVICE), "src/service.ts:1: the line has a NUL, as in UTF-16"),
        ("tsconfig.json", utf16("tsconfig.json"), "tsconfig.json:1: the line has a NUL"),
        ("package.json", utf16("package.json"), "package.json: line 1 has the byte order mark"),
        ("package.json", package(">=26\"", ">=26\","), "key must be a string at line 16"),
        ("package.json", package("\"version\"", "\"release\""), "package.json has no version"),
        ("package.json", package("\"build\":", "\"other\":"), "Missing script"),
    ] {
        let (path, right) = (project.folder.join(file), read(file));
        fs::write(&path, bytes).expect("a test may write files");
        let mut publish = project.command(binary());
        publish.args(["module", "--endpoints", &cluster.frontends[0].rpc(), "publish"]);
        Ended::of(&mut publish).expect(1, &[cause]);
        fs::write(&path, right).expect("a test may write files");
    }
}

#[test]
fn a_refused_login_names_a_blank_at_the_end_of_its_password_file() {
    let (dir, cluster) = (crate::folder(), Cluster::start(1));
    stranger(&cluster.frontends[0]);
    let (file, address) = (dir.path().join("password"), cluster.frontends[0].rpc());
    let log_in = |line: &str| {
        fs::write(&file, format!("{line}\n")).expect("a test may write files");
        let login = ["--user", "eve", "--password-file", file.to_str().expect("it is text")];
        run_program([&["sql", "--endpoints", &address][..], &login, &["SELECT 1"]].concat())
    };

    log_in(ROOT_PASSWORD).expect(0, &[]);
    let [blank, wrong] = [format!("{ROOT_PASSWORD} ").as_str(), "another secret"].map(log_in);
    assert!(blank.err.contains("ends with a blank"), "{blank:?}");
    assert!(!blank.err.contains(ROOT_PASSWORD), "{blank:?}");
    assert!(wrong.code == blank.code && !wrong.err.contains("blank"), "{wrong:?}");
}
