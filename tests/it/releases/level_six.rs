//! The cluster that release 0.3.0 has founded, at level 6. Rows that end with time, such as those
//! of finished restores, are only compared by the replay.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::process::Command;

use quorate::cluster::VERSION;
use quorate::compile_cache::COMPILED_MODULES;
use quorate_tests::files::files;
use quorate_tests::{Cluster, binary, eventually_within, modules};

use super::{COMPILE_LIMIT, FIRST, Release, password};
use crate::causes::interrupt_compilations;
use crate::compiling::Running;

/// Returns the tables of a catalog that have rows, with their numbers.
pub(super) fn rows(release: &Release, catalog: &str) -> Vec<String> {
    let query = format!(
        "SELECT TABLE_NAME, TABLE_ROWS FROM `{catalog}`.information_schema.tables \
         WHERE TABLE_SCHEMA = 'shop' AND TABLE_ROWS > 0 ORDER BY 1"
    );
    release.sql("root", &query)
}

/// The line of an upgrade's plan for the row check that the fixtures since 0.3.0 have.
pub(super) const ROW_CHECK_OF_ORDERS: &str =
    "not checked: lake.shop.orders: its row checks refuse rows with an unknown result";

#[test]
fn the_data_directory_replays_to_its_digests_and_its_open_branch_is_merged() {
    let release = verify_and_upgrade("0.3.0/data.tar.xz", &[ROW_CHECK_OF_ORDERS]);
    assert_eq!(release.sql("root", "SELECT Name FROM quorate.branches"), ["dev"]);
    assert_lake_and_merge(release);
}

#[test]
fn the_plan_of_an_upgrade_names_the_tables_whose_next_append_is_refused_or_changed() {
    let mut release = Release::with_archive(&FIRST, "0.3.0/data.tar.xz");
    release.frontend.start_and_wait();
    let planned = [ROW_CHECK_OF_ORDERS, "set rule.unknown-rows to warn"];
    release.quorate(&["upgrade", "--plan"]).expect(0, &planned);
    release
        .frontend
        .mariadb()
        .ok("ALTER TABLE lake.shop.orders SET ('rule.unknown-rows' = 'warn')");
    release.quorate(&["upgrade", "--plan"]).expect(0, &["no table loses a property"]);
    release.frontend.mariadb().ok(
        "ALTER TABLE lake.shop.events SET ('s3.endpoint' = 'http://127.0.0.1:9', \
         'client_region' = 'EMEA'); \
         ALTER TABLE lake.shop.report SET ('rule.row-statistics' = 'on'); \
         CREATE COMMIT RULE frozen ON TABLE lake.shop.orders CHECK (operation != 'commit')",
    );
    let named = [
        "changed: lake.shop.events: the next append removes the client setting s3.endpoint",
        "refused: lake.shop.orders: commit rule frozen forbids",
        "not checked: lake.shop.report: its rules depend on the statistics",
    ];
    let modules = release.sql("root", "SELECT Version FROM quorate.modules");
    let plan = release.quorate(&["upgrade", "--plan"]).expect(0, &named);
    assert_eq!(plan.matches("NextAppend").count(), named.len(), "{plan}");
    assert_eq!(release.sql("root", "SELECT Version FROM quorate.modules"), modules);
    let analyst = release.frontend.mariadb().login("analyst", &password("analyst"));
    analyst.error("SHOW PROC '/upgrade'", "PLUGIN");
}

#[test]
fn an_upgrade_names_the_kills_that_keep_a_frontend_from_compiling_and_goes_on_afterwards() {
    let mut release = Release::with_archive(&FIRST, "0.3.0/data.tar.xz");
    let folder = release.frontend.meta_dir().join("modules");
    release.frontend.start_and_wait();
    eventually_within(COMPILE_LIMIT, "the catalog is compiled for the newest level", || {
        let shown = release.frontend.mariadb().ok("SHOW FRONTENDS");
        shown.column("Upgrade")[0].contains("quorate upgrade").then_some(())
    });
    release.frontend.kill();

    // The name of a compiled module ends with the settings of its engine.
    let settings = |path: &PathBuf| path.to_string_lossy().rsplit('-').next().map(str::to_owned);
    let newest = Cluster::start_with(1, Some(modules::KV));
    let newest = files(&newest.frontends[0].meta_dir().join("modules"), ".module");
    let mut artefacts = files(&folder, ".module");
    artefacts.retain(|path| newest.iter().any(|other| settings(other) == settings(path)));
    // All levels share the engine for reads. The file for the newest level alone has come last.
    artefacts.sort_by_key(|path| path.metadata().map(|it| (it.ctime(), it.ctime_nsec())).ok());
    let artefacts = Vec::from_iter(artefacts.pop());

    // The same data again, whose frontend has not announced the newest level.
    let [kept, aside] = [crate::folder(), crate::folder()];
    quorate_tests::files::copy(&folder, &kept.path().join("modules"));
    drop(release);
    let mut release = Release::with_archive(&FIRST, "0.3.0/data.tar.xz");
    fs::create_dir_all(&folder).expect("a test may create folders");
    quorate_tests::files::remove(&folder);
    quorate_tests::files::copy(&kept.path().join("modules"), &folder);
    interrupt_compilations(&artefacts, aside.path());
    release.frontend.set_environment(COMPILED_MODULES, "");
    release.frontend.start_and_wait();

    let (frontend, cause) = (&release.frontend, "this program has ended 8 times");
    let shown = frontend.mariadb().ok("SHOW FRONTENDS");
    assert!(
        shown.column("Upgrade")[0].ends_with("has compiled the active module"),
        "{}",
        shown.text
    );
    eventually_within(COMPILE_LIMIT, "status gives the cause", || {
        let ended = release.quorate(&["status", "--json"]);
        (ended.code == Some(4) && ended.out.contains(cause)).then_some(())
    });
    let mut command = Command::new(binary());
    command.args(["upgrade", "--yes", "--endpoints", &frontend.rpc()]);
    command.env("QUORATE_PASSWORD", password("root"));
    let mut upgrade = Running::start(command);
    upgrade.read_until(|line| line.starts_with("problem: ") && line.contains(cause));

    // The compiled files come back, which saves the test a minute.
    for artefact in &artefacts {
        let name = artefact.file_name().expect("a file has a name");
        fs::rename(aside.path().join(name), artefact).expect("a test may move files");
    }
    upgrade.read_until(|line| line.contains("is in force"));
}

/// Replays the log of an archive, and starts its frontend with today's level and catalog. The plan
/// of the upgrade must have the texts `next_appends`.
pub(super) fn verify_and_upgrade(archive: &str, next_appends: &[&str]) -> Release {
    let mut release = Release::with_archive(&FIRST, archive);
    release.quorate(&["verify", "--meta-dir", &release.meta_dir()]).expect(0, &[]);
    release.frontend.start_and_wait();
    // A later release must also migrate the rows in the layer of the branch.
    let catalog = "SELECT Version FROM quorate.modules WHERE Name = 'catalog' AND State = 'ACTIVE'";
    if release.sql("root", catalog) != [VERSION] {
        let printed = [next_appends, &["cannot be lowered"]].concat();
        release.quorate(&["upgrade", "--yes"]).expect(0, &printed);
    }
    release
}

/// Checks the catalog `lake`, which the fixtures since 0.3.0 fill by the same steps.
pub(super) fn assert_lake_and_merge(mut release: Release) {
    assert_eq!(rows(&release, "lake"), ["events\t3", "orders\t4", "report\t1"]);
    assert_eq!(rows(&release, "lake@damaged"), ["events\t3", "orders\t1", "report\t1"]);
    for (query, row) in [
        ("SELECT Name, ExpireAfter FROM quorate.branches WHERE Name = 'dev'", "dev\tnever"),
        (
            "SELECT Object, Refusals FROM quorate.commit_rules WHERE `Catalog` = 'lake'",
            "lake.shop.report\t1",
        ),
        ("SELECT Delivered, Pending, Message FROM quorate.webhooks", "1\t2\tthe receiver is away"),
        ("SELECT name FROM lake.shop.`report$refs`", "main"),
    ] {
        assert_eq!(release.sql("root", query), [row], "{query}");
    }
    let client = release.frontend.mariadb();
    let holds = client.ok("SELECT Kind, Name FROM quorate.holds");
    for kind in ["BACKUP", "BRANCH", "FOLDER", "TAKE-OVER", "UNREGISTERED", "WRITER"] {
        assert!(holds.column("Kind").contains(&kind), "{kind} is not in {}", holds.text);
    }
    assert!(holds.column("Name").contains(&"daily"), "the backup has lost its branch");
    client.error("ALTER TABLE lake.shop.report DROP COLUMN total", "columns stay");
    client.error("ALTER TABLE lake.shop.orders DROP COLUMN id", "rule.rows");

    let on_branch = ["clicks\t3", "fresh\t1", "orders\t5", "report\t1"];
    assert_eq!(rows(&release, "lake@dev"), on_branch);
    let analyst = release.frontend.mariadb().login("analyst", &password("analyst"));
    analyst.ok("ALTER TABLE `lake@dev`.shop.orders ADD COLUMN later INT");
    client.ok("MERGE BRANCH dev INTO lake");
    assert_eq!(rows(&release, "lake"), on_branch);
    let columns = client.ok("DESC lake.shop.orders");
    assert_eq!(columns.column("Field"), ["id", "place", "note", "later"]);
    release.quorate(&["lake", "check", "lake"]).expect(0, &[]);
    release.frontend.kill();
    release.quorate(&["verify", "--meta-dir", &release.meta_dir()]).expect(0, &[]);
}
