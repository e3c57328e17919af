//! `quorate module publish`, `dev`, `logs` and `update-sdk`, as an author runs them.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::Duration;

use quorate_tests::{Cluster, Ended, Frontend, author, binary, eventually_within, modules};

/// Time limit for a step with a build. The first one compiles the SDK.
const BUILD_LIMIT: Duration = Duration::from_secs(400);

/// The crate of an author.
struct Crate {
    name: &'static str,
    folder: PathBuf,
    endpoint: String,
}

/// A command that runs in the background until it is dropped.
struct Running(Child, PathBuf);

impl Crate {
    fn new(name: &'static str, flags: &str, frontend: &Frontend) -> Self {
        let made = Self { name, folder: author::folder(name), endpoint: frontend.rpc() };
        made.run(&format!("new {name} --path . {flags}")).expect(0, &[]);
        made
    }

    fn command(&self, words: &str) -> Command {
        let mut shell = xtask::author_shell(&self.folder).expect("a compiler for guests is here");
        shell.env("CARGO_TARGET_DIR", author::target(self.name)).env("CARGO_NET_OFFLINE", "true");
        shell.env("QUORATE_ENDPOINTS", &self.endpoint);
        shell.args(["-c", &format!("exec '{}' module {words}", binary().display())]);
        shell
    }

    fn run(&self, words: &str) -> Ended {
        Ended::of(&mut self.command(words))
    }

    fn start(&self, words: &str) -> Running {
        let path = self.folder.join(format!("{}.out", words.replace(' ', "")));
        let out = File::create(&path).expect("a test may write files");
        let err = out.try_clone().expect("a test may share files");
        let child = self.command(words).stdout(out).stderr(err).spawn();
        Running(child.expect("the program starts"), path)
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.folder.join(file)).expect("the file exists")
    }

    fn edit(&self, file: &str, from: &str, to: &str) {
        let text = self.read(file);
        assert!(text.contains(from), "{file} lacks {from}");
        fs::write(self.folder.join(file), text.replace(from, to)).expect("a test may write files");
    }
}

impl Running {
    /// Waits until the output has `text` so many times.
    fn wait_for(&mut self, text: &str, times: usize) {
        eventually_within(BUILD_LIMIT, text, || {
            let out = fs::read_to_string(&self.1).expect("the output is text");
            assert!(matches!(self.0.try_wait(), Ok(None)), "the command has ended: {out}");
            (out.matches(text).count() >= times).then_some(())
        });
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Returns the versions of a module that are not retired.
fn versions(frontend: &Frontend, name: &str) -> Vec<String> {
    let condition = format!("Name = '{name}' AND State != 'RETIRED'");
    let query = format!("SELECT Version FROM quorate.modules WHERE {condition}");
    frontend.mariadb().ok(&query).column("Version").into_iter().map(str::to_owned).collect()
}

#[test]
fn a_crate_with_an_old_sdk_is_renewed_published_beside_the_catalog_and_followed() {
    let dir = crate::folder();
    let mut cluster = Cluster::start_in(dir.path(), 1, None);
    let client = cluster.frontends[0].mariadb();
    let notes = Crate::new("notes", "", &cluster.frontends[0]);
    // The first releases wrote no adapter, so the crate is built without `cargo component`.
    notes.edit("Cargo.toml", "adapter = \"sdk/guest-sdk/wasi/stubs.wasm\"", "");
    notes.edit("sdk/guest-sdk/src/lib.rs", "pub use tokens::Tokens;", "// mine");
    notes.run("update-sdk").expect(0, &["wrote 1 files", "sdk.replaced-1", "add to Cargo.toml"]);
    assert!(notes.read("sdk.replaced-1/guest-sdk/src/lib.rs").contains("// mine"));

    notes.run("publish").expect(0, &["installed notes@0.1.0", "activated at LSN"]);
    notes.run("publish").expect(0, &["notes@0.1.0 is active already"]);
    client.ok("CREATE DATABASE still_there; SET module = 'notes'; CALL put('a', 'first note')");
    notes.edit("src/lib.rs", "fn get(", "fn look(");
    notes.run("publish").expect(1, &["exists with other content", "raise the version"]);
    notes.edit("Cargo.toml", "version = \"0.1.0\"", "version = \"0.2.0\"");
    let refused = notes.run("publish").expect(1, &["call get: it is gone", "--breaking"]);
    let token = refused.lines().find_map(|line| line.strip_prefix("| Token"));
    let token = token.expect("the plan has a token").trim_matches([' ', '|']);
    notes.run(&format!("publish --breaking {token}")).expect(0, &["activated at LSN"]);

    notes.run("dev").expect(2, &["is no development cluster", "--any-cluster"]);
    cluster.frontends[0].stop();
    let mut dev = notes.start("dev");
    dev.wait_for("waiting for the cluster", 1);
    cluster.frontends[0].configure("development", "true");
    cluster.frontends[0].start_and_wait();
    dev.wait_for("published notes@0.2.0+dev.", 1);
    notes.edit("src/lib.rs", "fn look(", "fn fetch((");
    dev.wait_for("notes does not build", 1);
    notes.edit("src/lib.rs", "fn fetch((", "fn fetch(");
    dev.wait_for("published notes@0.2.0+dev.", 2);
    cluster.frontends[0].kill();
    dev.wait_for("waiting for the cluster", 2);
    cluster.frontends[0].start_and_wait();
    dev.wait_for("published notes@0.2.0+dev.", 3);
    notes.edit("src/lib.rs", "fn fetch(", "fn peek(");
    notes.edit("src/lib.rs", "fn peek(", "fn read(");
    let is_read = || client.run("SET module = 'notes'; CALL read('a')").ok();
    let read = eventually_within(BUILD_LIMIT, "the last build is active", is_read);
    assert_eq!(read.column("text"), ["first note"]);
    eventually_within(BUILD_LIMIT, "only the last two builds stay", || {
        let versions = versions(&cluster.frontends[0], "notes");
        assert!(["0.1.0", "0.2.0"].iter().all(|own| versions.iter().any(|it| it == own)));
        (versions.len() == 4).then_some(())
    });
    assert!(notes.read("Cargo.toml").contains("version = \"0.2.0\""));
}

/// Each line with a remark has a mistake, for which the compiler must show these words there.
const WRONG_USES: &str = r#"use quorate_guest::*;
#[derive(Data)]
struct Pair(u8, u8); // give this field a name
#[derive(Data)]
struct Price {
    euros: f64, // clients cannot see a value of the type `f64`
}
#[derive(Data, Codec)]
struct Row { owner: String }
#[service(shema = 2)] // the options are
mod wrong {
    use super::*;
    #[table(one)] // name one column for each part of the key
    const PAIRS: Table<(u8, u8), Row> = Table::new(1);
    const OTHERS: Table<u8, Row> = Table::new(1); // PAIRS has this tag too
    #[index(owner)]
    const LOOSE: Index<u8, Row, String> = Index::new(2); // list this index in a `#[table]`
    #[index(onwer)] // no field `onwer`
    const BY_OWNER: Index<u8, Row, String> = Index::new(3);
    #[table(id)]
    const ROWS: IndexedTable<u8, Row> = IndexedTable::new(4, &[&BY_OWNER]);
    #[query]
    fn writes(
        _: &mut dyn WriteStore, // a query cannot write
    ) {}
    #[command]
    fn borrows(
        _text: &str, // take this argument by value
    ) {}
    #[command]
    async fn waits() {} // remove `async`
    #[command]
    fn floats(
        _share: f32, // clients cannot see a value of the type `f32`
    ) {}
    #[query]
    fn fails()
        -> Result<u8, String> // a command or query cannot return
    { Ok(1) }
    #[migrate]
    fn migrate() {} // mismatched types
}
"#;

#[test]
fn a_wrong_use_of_the_macros_is_a_compile_error_at_its_line() {
    let folder = author::folder("wrong");
    let script = format!(
        "'{}' module new wrong --path . && printf %s \"$SOURCE\" >src/lib.rs && \
         cargo check --offline --message-format short",
        binary().display()
    );
    let mut shell = xtask::author_shell(&folder).expect("a compiler for guests is here");
    shell.env("CARGO_TARGET_DIR", author::target("wrong")).env("SOURCE", WRONG_USES);
    let said = Ended::of(shell.args(["-c", &script])).err;
    let mut errors: Vec<_> = said.lines().filter(|line| line.contains(": error")).collect();
    for (number, line) in (1..).zip(WRONG_USES.lines()) {
        let Some((_, words)) = line.split_once(" // ") else { continue };
        let place = format!("src/lib.rs:{number}:");
        let mut own = errors.extract_if(.., |error| error.starts_with(&place));
        assert!(own.by_ref().any(|error| error.contains(words)), "{place} {words}\n{said}");
        own.for_each(drop);
    }
    assert_eq!(errors, [""; 0], "these errors point at other lines");
}

/// Commands that use what the standard library takes from its system.
const SYSTEM_CALLS: &str = "
    #[command]
    fn count(first: String, second: String) -> u32 {
        println!(\"{first}\");
        assert!(std::fs::read(&first).is_err());
        std::collections::HashSet::from([first, second]).len() as u32
    }

    #[command]
    fn stamp() -> bool {
        std::time::SystemTime::now() > std::time::UNIX_EPOCH
    }

    /// Asks for as many bytes as `Uuid::new_v4` does, and in the same way.
    #[command]
    fn draw() -> u8 {
        #[cfg(target_os = \"wasi\")]
        unsafe {
            #[link(wasm_import_module = \"wasi_snapshot_preview1\")]
            unsafe extern \"C\" {
                fn random_get(bytes: *mut u8, length: usize) -> i32;
            }
            random_get([0; 16].as_mut_ptr(), 16);
        }
        0
    }

    #[query]
    fn get(";

#[test]
fn both_ways_to_build_take_a_hash_set_and_neither_has_a_clock_or_random_numbers() {
    let cluster = Cluster::start(1);
    let client = cluster.frontends[0].mariadb();
    let ways = Crate::new("ways", "", &cluster.frontends[0]);
    ways.edit("src/lib.rs", "#[query]\n    fn get(", SYSTEM_CALLS);
    let call = |call: &str| format!("SET module = 'ways'; CALL {call}");
    let check = || {
        assert_eq!(client.ok(&call("count('a', 'a')")).rows(), [["1"]]);
        client.error(&call("stamp()"), "SystemTime::now and Instant::now need a clock");
    };

    ways.run("publish").expect(0, &["cargo component build", "activated at LSN"]);
    check();
    client.error(&call("draw()"), "a module has no random numbers");

    ways.edit("Cargo.toml", "adapter = \"sdk/guest-sdk/wasi/stubs.wasm\"", "");
    ways.edit("Cargo.toml", "version = \"0.1.0\"", "version = \"0.2.0\"");
    ways.run("publish --limit 0").expect(0, &["cargo build", "activated at LSN"]);
    check();
    ways.run("logs ways").expect(0, &["TRAP ways@0.2.0: apply stamp: panicked at"]);
}

#[test]
fn a_crate_whose_adapter_is_too_old_for_its_rust_is_told_to_renew_its_sdk() {
    let cluster = Cluster::start(1);
    let dated = Crate::new("dated", "", &cluster.frontends[0]);
    let adapter = r#"(module (func (export "proc_exit") (param i32) unreachable))"#;
    let file = dated.folder.join("sdk/guest-sdk/wasi/stubs.wasm");
    fs::write(file, wat::parse_str(adapter).expect("the adapter is valid")).expect("it is a file");

    dated.run("publish").expect(1, &["run `quorate module update-sdk`"]);
    dated.run("update-sdk").expect(0, &[]);
    dated.run("publish").expect(0, &["cargo component build", "activated at LSN"]);

    let client = cluster.frontends[0].mariadb();
    client.ok("SET module = 'dated'; CALL put('a', 'kept')");
    assert_eq!(client.ok("SET module = 'dated'; CALL get('a')").column("text"), ["kept"]);
}

#[test]
fn the_bindings_of_a_rule_follow_its_versions_and_its_panics_are_shown() {
    let dir = crate::folder();
    let cluster = Cluster::start(1);
    let (frontend, client) = (&cluster.frontends[0], cluster.frontends[0].mariadb());
    client.ok(&format!(
        "CREATE EXTERNAL CATALOG lake PROPERTIES ('type' = 'iceberg', \
         'iceberg.catalog.warehouse' = 'file://{}'); CREATE DATABASE lake.shop",
        dir.path().display()
    ));
    let create = "CREATE TABLE lake.shop.orders (id BIGINT)";
    let rule = Crate::new("has-owner", "--rule", frontend);
    let printed = rule.run("publish").expect(0, &["installed has-owner@0.1.0"]);
    let binding = printed.lines().find(|line| line.starts_with("CREATE COMMIT RULE"));
    client.ok(binding.expect("the statement is printed"));
    client.error(create, "'orders' needs the property 'owner'");

    rule.edit("Cargo.toml", "version = \"0.1.0\"", "version = \"0.2.0\"");
    rule.edit("src/lib.rs", "unwrap_or(\"owner\")", "unwrap_or(\"team\")");
    rule.run("publish").expect(0, &["ALTER COMMIT RULE", "USING 'has-owner@0.2.0'"]);
    client.error(create, "the property 'owner'");
    rule.run("publish --move-bindings").expect(0, &["moved the binding has-owner"]);
    client.error(create, "the property 'team'");

    let mut dev = rule.start("dev --any-cluster");
    dev.wait_for("published has-owner@0.2.0+dev.", 1);
    rule.edit("src/lib.rs", "unwrap_or(\"team\")", "expect(\"no setting\")");
    dev.wait_for("no binding has moved", 1);
    client.error(create, "the property 'team'");
    // No trial meets a table of this name.
    let hidden = "or((change.name != \"orders\").then_some(\"team\")).expect(";
    rule.edit("src/lib.rs", "expect(", hidden);
    dev.wait_for("published has-owner@0.2.0+dev.", 2);
    assert_eq!(versions(frontend, "has-owner").len(), 3, "the earlier builds are retired");
    client.error(create, "no setting");
    rule.run("logs has-owner")
        .expect(0, &["TRAP has-owner@0.2.0+dev.", "src/lib.rs", "no setting"]);
}

#[test]
fn the_lines_of_all_frontends_are_shown_once_and_only_to_those_who_may_install_modules() {
    let cluster = Cluster::start_with(2, Some(modules::FAULTY));
    let [first, second] = [0, 1].map(|at| &cluster.frontends[at]);
    let logs = Crate { name: "logs", folder: author::folder("logs"), endpoint: first.rpc() };
    let mut following = logs.start("logs --follow");
    first.mariadb().ok("LOG 3");
    first.mariadb().error("TRAP", "1105");
    second.mariadb().error("EVALUATE TRAP", "1105");
    following.wait_for("asked to trap", 2);
    cluster.assert_agreement(0);

    let shown = logs.run("logs faulty").expect(0, &["TRAP faulty@1.0.0: apply: panicked at"]);
    assert_eq!(shown.lines().count(), 5, "{shown}");
    assert!(shown.contains("TRAP faulty@1.0.0: evaluate EVALUATE TRAP: panicked at"), "{shown}");
    assert_eq!(logs.run("logs other").expect(0, &["remember no such lines"]), "");
    first.mariadb().ok("CREATE USER jack IDENTIFIED BY 'a long secret'");
    let jack = first.mariadb().login("jack", "a long secret");
    jack.error("SELECT * FROM quorate.module_log", "PLUGIN");
}
