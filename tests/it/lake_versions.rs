//! The commands for branches, tags, merges and restores, as a script uses them.

use quorate_tests::lake::http::{Client, Miss};
use quorate_tests::{Cluster, Ended, eventually, lake, run_program};
use serde_json::{Value, json};

struct Lake {
    cluster: Cluster,
    dir: tempfile::TempDir,
}

impl Lake {
    /// Starts a lake with the table `shop.orders`.
    fn start() -> Self {
        let dir = crate::folder();
        let cluster = Cluster::start_prepared(dir.path(), 1, None, |_, frontend| {
            frontend.configure("sys_log_dir", dir.path().join("logs").display());
        });
        lake::create(&cluster, &dir.path().join("lake"));
        let lake = Self { cluster, dir };
        lake.sql("CREATE DATABASE lake.shop; CREATE TABLE lake.shop.orders (id INT)");
        lake
    }

    fn sql(&self, statements: &str) {
        self.cluster.frontends[0].mariadb().ok(statements);
    }

    fn run(&self, words: &str) -> Ended {
        run_program(words.split(' ').chain(["--endpoints", &self.cluster.frontends[0].rpc()]))
    }

    /// Returns one column of the JSON that a command prints.
    fn column(&self, words: &str, column: &str) -> Vec<Value> {
        let printed = self.run(&format!("{words} --json")).expect(0, &[]);
        let rows: Vec<Value> = serde_json::from_str(&printed).expect("it is an array");
        rows.iter().map(|row| row[column].clone()).collect()
    }

    fn tables(&self) -> Vec<String> {
        let shown = self.cluster.frontends[0].mariadb().ok("SHOW TABLES FROM lake.shop");
        shown.column("Tables_in_shop").into_iter().map(str::to_owned).collect()
    }
}

#[test]
fn the_dry_run_of_a_merge_changes_nothing_and_its_exit_code_tells_of_a_conflict() {
    let lake = Lake::start();
    lake.run("branch create dev --expire-after 12h").expect(0, &[]);
    assert_eq!(lake.column("branch list", "ExpireAfter"), ["12h"]);
    lake.sql("CREATE TABLE `lake@dev`.shop.new (id INT); CREATE TABLE lake.shop.other (id INT)");
    assert_eq!(lake.column("merge dev --dry-run", "Change"), ["create", "none"]);
    assert_eq!(lake.tables(), ["orders", "other"]);
    assert_eq!(lake.column("merge dev", "Changed"), [1]);
    assert_eq!(lake.tables(), ["new", "orders", "other"]);

    lake.sql("CREATE TABLE `lake@dev`.shop.both (id INT); CREATE TABLE lake.shop.both (id INT)");
    lake.run("merge dev --dry-run").expect(4, &["MERGE would fail"]);
    lake.run("merge dev").expect(1, &["1020"]);
    lake.run("merge other --dry-run").expect(1, &["other"]);
    lake.run("branch create dev --replace").expect(0, &[]);
    lake.run("merge dev --dry-run --with-appends").expect(0, &[]);
    assert!(lake.column("branch drop dev", "Name").is_empty());
    lake.run("branch drop dev").expect(1, &["dev"]);
    lake.run("branch drop dev --if-exists").expect(0, &[]);
}

#[test]
fn a_restore_changes_only_what_the_command_names() {
    let lake = Lake::start();
    lake.sql("CREATE TABLE lake.shop.`it's` (id INT)");
    lake.run("tag create before").expect(0, &[]);
    lake.sql("DROP TABLE lake.shop.`it's`; CREATE TABLE lake.shop.later (id INT)");
    lake.run("tag create same --at before").expect(0, &[]);
    let positions = lake.column("tag list", "Position");
    assert!(positions.len() == 2 && positions[0] == positions[1], "{positions:?}");

    lake.run("restore before").expect(2, &["--all", "quorate backup restore"]);
    lake.run("restore before --all --table shop.orders").expect(2, &["--table"]);
    lake.run("restore before --table orders").expect(2, &["DATABASE.orders"]);
    lake.run("restore before --all --catalog other").expect(1, &["other"]);
    assert_eq!(lake.column("restore before --all --dry-run", "Change").len(), 2);
    assert_eq!(lake.tables(), ["later", "orders"]);
    let version = lake.column("restore before --all --dry-run", "Version").remove(0);
    let version = version.as_str().expect("a version is a text");
    lake.sql("ALTER TABLE lake.shop.later ADD COLUMN note STRING");
    lake.run(&format!("restore before --all --if-version {version}")).expect(1, &["shop.later"]);
    lake.run(&format!("restore before --table shop.it's --if-version {version}")).expect(0, &[]);
    assert_eq!(lake.tables(), ["it's", "later", "orders"]);
    lake.run("restore same --database shop").expect(0, &[]);
    assert_eq!(lake.tables(), ["it's", "orders"]);
    lake.run("tag drop same").expect(0, &[]);
    let tags = lake.column("tag list", "Tag");
    assert!(tags.contains(&"before".into()) && !tags.contains(&"same".into()), "{tags:?}");
}

#[test]
fn the_dry_run_of_a_change_that_is_too_large_to_check_does_not_pass() {
    let lake = Lake::start();
    lake.run("tag create v1.2.0").expect(0, &[]);
    let create = |number| format!("CREATE DATABASE d{number};");
    let databases: String = (0..2001).map(create).collect();
    lake.sql(&format!("SET CATALOG lake; {databases}"));
    lake.run("restore v1.2.0 --all --dry-run").expect(4, &["2001 of the changes", "not checked"]);
}

#[test]
fn a_refusal_is_in_a_system_table_and_without_its_values_in_the_audit_log() {
    let lake = Lake::start();
    let frontend = &lake.cluster.frontends[0];
    lake.sql("CREATE COMMIT RULE short ON CATALOG lake CHECK (after == null || after.columns.size() < 2 || user == 'x')");
    frontend
        .mariadb()
        .error("ALTER TABLE lake.shop.orders ADD COLUMN b INT", "Values: user = 'root'");
    let kept = frontend.mariadb().ok("SELECT * FROM quorate.rule_refusals");
    assert_eq!(kept.column("Object"), ["lake.shop.orders"]);
    let line = eventually("the audit log has the refusal", || {
        let log = std::fs::read_to_string(lake.dir.path().join("logs/fe.audit.log")).ok()?;
        log.lines().find(|line| line.contains("REFUSAL")).map(str::to_owned)
    });
    assert!(
        line.contains("|User=root|") && line.contains("'short' ON TABLE 'lake.shop.orders'"),
        "{line}"
    );
    assert!(line.contains("|Client=127.0.0.1") && line.contains("|ErrorCode=3819|"), "{line}");
    assert!(!line.contains("Values"), "{line}");
}

/// In some rounds, the rule comes between the evaluation of a commit and its `apply`.
#[test]
fn a_refusal_is_kept_also_if_the_rule_has_come_during_the_commit() {
    const ROUNDS: usize = 30;
    let lake = Lake::start();
    // With this rule, each commit carries the input for rules.
    lake.sql("CREATE COMMIT RULE wide ON CATALOG lake CHECK (user == 'root')");
    let runtime = tokio::runtime::Runtime::new().expect("threads can be started");
    let mut writer = Client::new(lake::addresses(&lake.cluster), 0);
    let mut commits = (0..).map(|number: u64| {
        let update = json!({ "action": "set-properties", "updates": { "n": number.to_string() } });
        let commit = json!({ "requirements": [], "updates": [update] });
        runtime.block_on(writer.call("POST", "/namespaces/shop/tables/orders", Some(&commit)))
    });
    for _ in 0..ROUNDS {
        std::thread::scope(|threads| {
            threads.spawn(|| commits.find(|answer| matches!(answer, Err(Miss::Refused(_)))));
            lake.sql("CREATE COMMIT RULE shut ON CATALOG lake CHECK (user == 'nobody')");
        });
        lake.sql("DROP COMMIT RULE shut");
    }
    let kept = lake.cluster.frontends[0].mariadb().ok("SELECT * FROM quorate.rule_refusals");
    assert_eq!(kept.column("Count"), [ROUNDS.to_string()]);
}
