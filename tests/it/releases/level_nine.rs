//! The cluster that release 0.6.0 has founded, at level 9. Only the replay compares the steps of a
//! conversion, and the footprints of merges and restores.

use std::fs;
use std::path::Path;

use quorate_tests::application::Application;
use quorate_tests::watch::{Watch, query};
use quorate_tests::{eventually, eventually_within, modules};
use serde_json::json;

use super::level_eight::{PROTECTED_TABLES, assert_all_parts};
use super::level_six::verify_and_upgrade;
use super::{COMPILE_LIMIT, FIRST, Release};

#[test]
fn services_in_both_languages_with_their_jobs_keys_and_an_abort_outlast_the_release() {
    let release = verify_and_upgrade("0.6.0/data.tar.xz", &PROTECTED_TABLES);
    assert_the_service_in_rust(&release);
    assert_the_service_in_typescript(&release);
    assert_all_parts(release);
}

#[test]
fn plan_and_doctor_name_the_logins_that_change_with_the_level_and_not_before() {
    let mut release = Release::with_archive(&FIRST, "0.6.0/data.tar.xz");
    release.frontend.start_and_wait();
    let root = release.frontend.mariadb();
    root.ok("CREATE USER app; GRANT db_admin TO EXTERNAL GROUP left_over");
    let mut open = root.login("app", "").open();
    assert_eq!(open.run("SELECT 7 AS seven"), "seven\n7\n");

    let authorization = format!("Authorization: Bearer {}\r\n", release.login_token("etl"));
    let status_with_token =
        || release.frontend.ask_with("GET", "/v1/config?warehouse=gated", &authorization, "").0;
    assert_eq!(status_with_token(), 200);

    let named = [
        "refused: 'app'@'%' has no password",
        "'etl'@'%'",
        "refused: the tokens that engines and the console have got for the passwords of",
        "'left_over' will be removed",
    ];
    release.quorate(&["upgrade", "--plan"]).expect(0, &named);
    let meta_dir = format!("meta_dir={}", release.meta_dir());
    let examined = release
        .quorate(&["doctor", "--set", &meta_dir, "--endpoints", &release.frontend.rpc()])
        .out;
    assert!(named.iter().all(|line| examined.contains(line)), "{examined}");

    eventually("the level rises", || root.run("ALTER SYSTEM SET LEVEL 10").ok());
    assert!(open.finish("SELECT 1").contains("has no password"));
    root.login("app", "").error("SELECT 1", "ERROR 1045");
    assert_eq!(status_with_token(), 401);
    let own = release.sql("etl", "SHOW AUTHENTICATION");
    assert_eq!(own, ["'etl'@'%'\tYes\tCACHING_SHA2_PASSWORD\tNULL"]);
}

#[test]
fn doctor_names_the_users_who_lack_the_grant_for_the_tables_of_a_guarded_service() {
    let mut release = Release::with_archive(&FIRST, "0.6.0/data.tar.xz");
    release.frontend.start_and_wait();
    release
        .quorate(&["module", "publish", modules::DEPOT_1, "--limit", "0"])
        .expect(0, &["activated"]);
    release.frontend.mariadb().ok(
        "CREATE USER eve; CREATE USER ann; CREATE ROLE readers; CREATE ROLE clerks; \
         GRANT USE MODULE ON MODULE depot TO ROLE readers; GRANT readers TO ROLE clerks; \
         GRANT clerks TO ann",
    );

    let meta_dir = format!("meta_dir={}", release.meta_dir());
    let examined = release
        .quorate(&["doctor", "--set", &meta_dir, "--endpoints", &release.frontend.rpc()])
        .out;
    let line = examined.lines().find(|line| line.contains("ON MODULE depot")).unwrap_or_default();
    let named = ["'eve'@", "'ann'@", "'root'@"].map(|user| line.contains(user));
    assert_eq!(named, [true, false, false], "{examined}");
}

#[test]
fn an_import_is_refused_before_the_level_rises() {
    let (mut release, dir) = (Release::with_archive(&FIRST, "0.6.0/data.tar.xz"), crate::folder());
    release.frontend.start_and_wait();
    let file = dir.path().join("deposits.csv");
    fs::write(&file, "id,cents\n7,5\n").expect("the file is written");

    let refused = eventually_within(COMPILE_LIMIT, "the service answers", || {
        let ended =
            release.quorate(&["module", "import", "bank", "deposit", &file.to_string_lossy()]);
        ended.err.contains("has stopped").then_some(ended)
    });
    refused.expect(1, &["imports need cluster version 10"]);
}

fn client(release: &Release, module: &'static str) -> Application {
    let login = format!("Bearer {}", release.login_token("root"));
    Application::new(&release.frontend, module).with("Authorization", &login)
}

fn assert_the_service_in_rust(release: &Release) {
    eventually_within(COMPILE_LIMIT, "the waiting job has paid", || {
        (release.sql("root", "SELECT cents FROM bank.accounts WHERE id = 8") == ["811"])
            .then_some(())
    });

    // Account n had n euros. Two deposits of 5 cents and the job's 11 came after the conversion.
    let cents = (0..3200).sum::<u64>() * 100 + 21;
    let totals = release.sql("root", "SELECT COUNT(*), SUM(cents) FROM bank.accounts");
    assert_eq!(totals, [format!("3200\t{cents}")]);
    let receipts = release.sql("root", "SELECT id, cents FROM bank.receipts ORDER BY 1");
    assert_eq!(receipts, ["7\t5", "7\t5", "8\t11"]);

    let bank = client(release, "bank");
    let deposit = |key| {
        let teller = bank.with("Idempotency-Key", key).with("Idempotency-Floor", "1");
        // A repeated request must have the bytes of the first one.
        teller.ask("POST", "deposit", r#"{"id":7,"cents":5}"#)
    };
    assert_eq!(deposit("teller.1").status, 422, "the floor has released this key");
    assert_eq!(deposit("teller.2").body, 710);
    assert_eq!(bank.call("owner_of", &json!({"cents": 710})).body, 7);
    assert_eq!(deposit("teller.3").body, 715);
}

fn assert_the_service_in_typescript(release: &Release) {
    let (poll, tea) = (client(release, "poll"), json!({"choice": "tea"}));
    eventually("the waiting job has withdrawn a ballot", || {
        (poll.call("voters", &tea).body == json!(["ann", "zoë"])).then_some(())
    });

    // The aborted command would have added a third ballot.
    let ballots = release.sql("root", "SELECT choice, weight FROM poll.ballots ORDER BY voter");
    assert_eq!(ballots, ["Tea", "tea"].map(|choice| format!("{choice}\t{}", u64::MAX)));
    let shown = release.frontend.mariadb().ok("SHOW MODULE 'poll@0.1.0'");
    assert_eq!(shown.cell(("Property", "FuelPerCommand"), "Value"), Some("30000000"));

    // The batch does not run again, or the ballot of bob would be back.
    let batch = fs::read_to_string(Path::new(FIRST.home).join("batch"));
    let batch = batch.expect("the archive has the file");
    let answer = poll.with("Idempotency-Key", "ballots").ask("POST", "batch.json", &batch).body;
    let outcomes = [0, 2, 3].map(|position| answer["results"][position]["result"].clone());
    assert_eq!(outcomes, [1, 2, 3], "{answer}");
    assert_eq!(answer["results"][1]["error"], "DUPLICATE");

    let mut watch = Watch::open(&poll, &json!({"tea": query("voters", tea)})).expect("it opens");
    let ballot = json!({"voter": "eve", "ballot": {"choice": "tEa", "weight": 1}});
    assert_eq!(poll.call("vote", &ballot).body, 3);
    watch.catch_up();
    assert_eq!(watch.results["tea"], json!({"result": ["ann", "eve", "zoë"]}));
}
