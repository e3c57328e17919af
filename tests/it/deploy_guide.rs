//! Runs the commands of `docs/operate/deploy.md` and compares their output with the guide. Loopback
//! addresses of this machine stand for the guide's machines, so that the ports stay the same.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Command;

use quorate::compile_cache::COMPILED_MODULES;
use quorate_tests::daemon::{Reaper, process_of};
use quorate_tests::files::sources;
use quorate_tests::guide::{Block, blocks, like};
use quorate_tests::{Ended, Mariadb, compiled_modules, eventually};
use tempfile::TempDir;

const GUIDE: &str = include_str!("../../docs/operate/deploy.md");
/// The network of the machines in the guide.
const NETWORK: &str = "10.1.3.";
pub(crate) const MACHINES: [&str; 4] = ["10.1.3.11", "10.1.3.12", "10.1.3.13", "10.1.3.14"];

/// The data directories of a machine: that of the Debian package, and that of the tarball.
const META_DIRS: [&str; 2] = ["var/lib/quorate/meta", "opt/quorate/meta"];

/// The machines of the guide, simulated on this one. A folder stands for the root of each machine,
/// and the scripts in `tests/stubs/machine` for apt-get and systemctl.
struct Site {
    /// Dropped before the folder is removed.
    _reaper: Reaper,
    dir: TempDir,
    /// The loopback network that stands for [`NETWORK`].
    network: String,
    /// The token that the last `ALTER SYSTEM ADD` has returned.
    join_token: RefCell<String>,
}

impl Site {
    fn new() -> Self {
        let dir = crate::folder();
        crate::package::make(&dir.path().join("packages"));
        // Tests that run at the same time differ in their process.
        let process = std::process::id();
        let network = format!("127.{}.{}.", 1 + process % 250, 10 + process / 250 % 240);
        let roots = MACHINES.map(|machine| dir.path().join(machine));
        let meta_dirs = |root: &PathBuf| META_DIRS.map(|folder| root.join(folder));
        let meta_dirs: Vec<_> = roots.iter().flat_map(meta_dirs).collect();
        Self { _reaper: Reaper::new(&meta_dirs), dir, network, join_token: RefCell::default() }
    }

    fn folder(&self, machine: &str) -> PathBuf {
        self.dir.path().join(machine)
    }

    fn address(&self, machine: &str) -> String {
        machine.replace(NETWORK, &self.network)
    }

    /// Adapts a text of the guide to this site and to one of its machines.
    fn here(&self, text: &str, machine: &str) -> String {
        let own = format!("{}/32", self.address(machine));
        let root = self.folder(machine).display().to_string();
        let packages = self.dir.path().join("packages").display().to_string();
        let table = [
            (format!("{NETWORK}0/24"), own),
            (NETWORK.to_owned(), self.network.clone()),
            ("TOKEN=…".to_owned(), format!("TOKEN={}", self.join_token.borrow())),
            ("/var/".to_owned(), format!("{root}/var/")),
            ("/etc/".to_owned(), format!("{root}/etc/")),
            ("/opt/".to_owned(), format!("{root}/opt/")),
            ("./target/package".to_owned(), packages.clone()),
            ("target/package".to_owned(), packages),
        ];
        table.iter().fold(text.to_owned(), |text, (from, to)| text.replace(from, to))
    }

    fn shell(&self, text: &str, machine: &str) -> String {
        let path = std::env::var("PATH").expect("there is a PATH");
        let (scripts, root) =
            (xtask::workspace().join("tests/stubs/machine"), self.folder(machine));
        let path = format!("{}:{}/usr/bin:{path}", scripts.display(), root.display());
        let mut bash = Command::new("bash");
        bash.args(["-euo", "pipefail", "-c", &self.here(text, machine)]);
        bash.env("PATH", path).env("ROOT", self.folder(machine)).env_remove("CARGO_TARGET_DIR");
        bash.env(COMPILED_MODULES, compiled_modules());
        let ended = Ended::of(&mut bash);
        assert_eq!(ended.code, Some(0), "on {machine}: {text}{}", ended.err);
        ended.out
    }

    fn mariadb(&self, machine: &str) -> Mariadb {
        let file = self.folder(MACHINES[0]).join(META_DIRS[0]).join("secrets/root.password");
        let password = std::fs::read_to_string(file).expect("the founding has written it");
        Mariadb::at(&self.address(machine), 9030).login("root", password.trim())
    }

    /// Runs the blocks of a part of the guide and compares their output.
    fn run(&self, blocks: &[Block]) {
        for (at, block) in blocks.iter().enumerate() {
            let shown = blocks.get(at + 1).filter(|next| next.kind == "text");
            let expected = shown.map(|shown| shown.text.as_str());
            match block.kind.as_str() {
                "sh" => {
                    for machine in machines(&block.text) {
                        let out = self.shell(&block.text, machine);
                        if let Some(expected) = expected {
                            compare(&self.here(expected, machine), &out)
                                .expect("the output is that of the guide");
                        }
                    }
                }
                "ini" => {
                    let first = block.text.lines().next().unwrap_or_default();
                    let (_, file) = first.split_once(": ").expect("the first line names the file");
                    for machine in machines(&block.text) {
                        let conf = self.here(file, machine);
                        // The tarball has only an example of this file.
                        let mut text = std::fs::read_to_string(&conf).unwrap_or_default();
                        text.push_str(&self.here(&block.text, machine));
                        // Other tests share the processor here, so elections need longer timeouts
                        // than in the guide.
                        text.push_str("election_profile = wan\n");
                        std::fs::write(&conf, text).expect("a test may write files");
                    }
                }
                "sql" => self.statements(&block.text, expected),
                "text" => {}
                other => panic!("a block of kind {other} in '{}'", block.section),
            }
        }
    }

    /// Runs `blocks` up to the first one that contains `text`, and returns the remaining ones.
    fn run_through<'a>(&self, blocks: &'a [Block], text: &str) -> &'a [Block] {
        let at = blocks.iter().position(|block| block.text.contains(text));
        let at = at.unwrap_or_else(|| panic!("no further block of the guide contains '{text}'"));
        let outputs = blocks[at + 1..].iter().take_while(|block| block.kind == "text").count();
        let (now, later) = blocks.split_at(at + 1 + outputs);
        self.run(now);
        later
    }

    /// Waits until a query on a machine shows a line.
    fn shows(&self, machine: &str, query: &str, line: &str) {
        self.statements(&format!("-- on {machine}\n{query}\n"), Some(line));
    }

    /// Waits until a linearizable read on a machine finds a database.
    fn finds(&self, machine: &str, database: &str) {
        let query = "SET read_consistency = 'linearizable'; SHOW DATABASES;";
        self.shows(machine, query, database);
    }

    /// Runs SQL statements. A statement that only reads is repeated until its output matches the
    /// guide, because a new frontend needs some time to be shown as alive.
    fn statements(&self, text: &str, expected: Option<&str>) {
        let [machine] = machines(text)[..] else { panic!("one machine for statements: {text}") };
        let client = self.mariadb(machine);
        let statements = self.here(text, machine);
        let Some(expected) = expected else {
            let shown = client.ok(&statements);
            if shown.text.contains("JoinToken") {
                self.join_token.replace(shown.column("JoinToken")[0].to_owned());
            }
            return;
        };
        let expected = self.here(expected, machine);
        let mut last = String::new();
        let what = format!("the output of these statements is that of the guide: {text}");
        eventually(&what, || {
            let shown = client.run(&statements).map(|output| output.text);
            let found = shown.and_then(|shown| compare_result(&expected, &shown));
            if let Err(difference) = &found
                && *difference != last
            {
                eprintln!("{difference}");
                last.clone_from(difference);
            }
            found.ok()
        });
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        for machine in MACHINES {
            for folder in ["var/log/quorate", "opt/quorate/log"] {
                let log = self.folder(machine).join(folder).join("fe.log");
                let log = std::fs::read_to_string(log).unwrap_or_default();
                let tail: Vec<_> = log.lines().rev().take(40).collect();
                eprintln!("--- {machine}: {folder}");
                tail.iter().rev().for_each(|line| eprintln!("{line}"));
            }
        }
    }
}

/// Returns the machines that a block is for, from the comment in its first line. The comment can also
/// name a file, after a colon.
pub(crate) fn machines(text: &str) -> Vec<&'static str> {
    let first = text.lines().next().unwrap_or_default();
    let place = first.trim_start_matches(['#', '-', ' ']).strip_prefix("on ");
    let place = place.unwrap_or_else(|| panic!("no place in the first line: {text}"));
    match place.split_once(": ").map_or(place, |(place, _)| place) {
        "every machine" => MACHINES.to_vec(),
        place => {
            let known = MACHINES.iter().find(|machine| **machine == place);
            vec![*known.unwrap_or_else(|| panic!("no machine {place}"))]
        }
    }
}

/// Checks that each expected line is shown, in any order. `…` stands for any text in a line. Bars
/// and spaces between columns are ignored.
pub(crate) fn compare(expected: &str, shown: &str) -> Result<(), String> {
    let cells = |line: &str| {
        let line = line.replace('|', " ");
        line.split_whitespace().collect::<Vec<_>>().join(" ")
    };
    for wanted in expected.lines().map(cells) {
        if !shown.lines().any(|line| like(&wanted, &cells(line))) {
            return Err(format!("'{wanted}' is not in\n{shown}"));
        }
    }
    Ok(())
}

/// Compares the result of statements with the guide. In a result that `\G` prints, each column has
/// a line of its own, so all lines of an expected row must be in the same shown row.
fn compare_result(expected: &str, shown: &str) -> Result<(), String> {
    let (expected_rows, shown_rows) = (vertical_rows(expected), vertical_rows(shown));
    if expected_rows.is_empty() {
        return compare(expected, shown);
    }

    if shown_rows.len() != expected_rows.len() {
        return Err(format!("there are not {} rows in\n{shown}", expected_rows.len()));
    }
    for wanted in &expected_rows {
        if !shown_rows.iter().any(|row| compare(wanted, row).is_ok()) {
            return Err(format!("the row\n{wanted}is not in\n{shown}"));
        }
    }
    Ok(())
}

/// Returns the rows of a result that `\G` prints, each without its line of stars. Returns no rows
/// for a result in another form.
fn vertical_rows(result: &str) -> Vec<String> {
    let mut rows: Vec<String> = Vec::new();
    for line in result.lines() {
        if line.starts_with("***") {
            rows.push(String::new());
        } else if let Some(row) = rows.last_mut() {
            row.push_str(line);
            row.push('\n');
        }
    }
    rows
}

/// Between the steps of the guide, the test checks that each had the effect that the guide names.
#[test]
fn frontends_are_deployed_checked_restarted_added_and_dropped_as_the_guide_says() {
    let (site, guide) = (Site::new(), blocks(GUIDE));
    let [first, second, third, fourth] = MACHINES;

    let rest = site.run_through(&guide, "/readyz");
    site.mariadb(second).ok("CREATE DATABASE written_on_a_follower");
    site.finds(third, "written_on_a_follower");

    let rest = site.run_through(rest, "systemctl stop");
    site.mariadb(second).ok("CREATE DATABASE written_meanwhile");
    let rest = site.run_through(rest, "systemctl start");
    site.finds(first, "written_meanwhile");

    let rest = site.run_through(rest, "systemctl restart");
    site.shows(third, "SELECT COUNT(*) FROM quorate.frontends WHERE Alive = 'true';", "3");

    let rest = site.run_through(rest, "systemctl enable");
    let frontends = "SELECT IP, Role, Alive FROM quorate.frontends;";
    site.shows(fourth, frontends, &format!("{fourth} OBSERVER true"));
    site.finds(fourth, "written_meanwhile");

    let dropped = [third, fourth].map(|machine| site.folder(machine).join(META_DIRS[0]));
    assert!(dropped.iter().all(|meta| process_of(meta).is_some()), "the frontends run");
    let rest = site.run_through(rest, "DROP FOLLOWER");
    site.shows(second, "SELECT COUNT(*) FROM quorate.frontends;", "2");
    eventually("dropped frontends end", || {
        dropped.iter().all(|meta| process_of(meta).is_none()).then_some(())
    });

    let rest = site.run_through(rest, "rm -r /var");
    site.statements(&format!("-- on {first}\nALTER SYSTEM ADD FOLLOWER '{third}:9010';\n"), None);
    site.shell("echo QUORATE_JOIN_TOKEN=… >> /etc/default/quorate; systemctl start quorate", third);
    site.run(rest);
}

#[test]
fn every_error_in_the_guides_table_is_one_that_the_program_can_give() {
    let source = |path| {
        let text = std::fs::read_to_string(path).expect("sources can be read");
        // Messages are wrapped over several lines in the sources.
        let lines: Vec<_> = text.lines().map(str::trim).collect();
        lines.join("\n").replace("\\\n", "").replace("\\\"", "\"")
    };
    let host = sources(&xtask::workspace().join("host"));
    let program: String = host.into_iter().map(source).collect();
    let (_, table) = GUIDE.split_once("| it says | then |").expect("there is a table");
    let rows = table.lines().skip(2).take_while(|line| line.starts_with('|'));
    let texts: BTreeSet<_> = rows.filter_map(|row| row.split('`').nth(1)).collect();
    assert!(texts.len() > 10, "{texts:?}");
    for text in texts {
        let parts = text.split(['…', '[', ']']).map(str::trim).filter(|part| part.len() > 3);
        for part in parts {
            assert!(program.contains(part), "'{part}' of '{text}' is no text of the program");
        }
    }
}
