//! Runs the commands of the guides for authors of modules and rules, compiles their code, and
//! compares the output with the guides.

mod dry_run;
mod large_table;
mod meanings;
mod versions;

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use quorate_tests::guide::{Block, SecondTerminal, blocks, like};
use quorate_tests::lake::Python;
use quorate_tests::{Cluster, Ended, author, binary, free_dev_ports, set_up};
use serde_json::{Value, json};
pub use versions::token_of;

use crate::applications::ROOT_PASSWORD;

const GUIDE: &str = include_str!("../../docs/extend/first-module.md");
const RULE_GUIDE: &str = include_str!("../../docs/extend/writing-a-rule.md");
/// The heading that ends the part in Rust of the guide to rules.
const IN_JAVASCRIPT: &str = "\n## In JavaScript\n";
/// First line of a command that runs until the end of the guide.
const SECOND_TERMINAL: &str = "# in a second terminal";
/// Start of a block of code that is a whole file. All other blocks of code are excerpts.
const WHOLE_FILE: &str = "// src/";
/// Start of a block of code that the reader adds at the end of the service.
const ADDITION: &str = "// at the end of `mod";
/// A line that stands for omitted code in an excerpt.
const OMISSION: &str = "// …\n";

/// The ports for HTTP requests of the frontends that `quorate dev` starts for a reader.
const REST_PORTS: [&str; 3] = [":8181", ":8182", ":8183"];
/// Number of consecutive ports of each frontend. The one for HTTP requests is the last.
const PORTS_OF_FRONTEND: usize = 5;
/// Maximum number of lines in the script of the guide's page.
const SCRIPT_LINES_MAX: usize = 20;

/// The machine on which a reader follows the guide.
struct Reader {
    /// The name of the reader's folders.
    name: &'static str,
    dir: PathBuf,
    /// The working directory after the last command.
    folder: PathBuf,
    /// First port of the cluster that runs in the second terminal.
    base_port: u16,
    cluster: Option<SecondTerminal>,
}

impl Reader {
    fn new(name: &'static str) -> Self {
        let dir = author::folder(name);
        let bin = dir.join("bin");
        std::fs::create_dir(&bin).expect("a test may create folders");
        std::os::unix::fs::symlink(binary(), bin.join("quorate")).expect("a test may link files");
        Self { name, folder: dir.clone(), dir, base_port: free_dev_ports(), cluster: None }
    }

    /// Returns a shell in the current folder, with the tools that the guide requires.
    fn shell(&self, script: &str) -> Command {
        let mut bash = xtask::author_shell(&self.folder).expect("a compiler for guests is here");
        let path = bash.get_envs().find(|(name, _)| *name == "PATH").and_then(|(_, path)| path);
        let path = path.map_or_else(|| std::env::var_os("PATH"), |path| Some(path.to_owned()));
        let mut all = self.dir.join("bin").into_os_string();
        all.push(":");
        all.push(path.expect("there is a PATH"));
        // A new module needs no crates beyond those that this build has used.
        bash.env("PATH", all).env("CARGO_NET_OFFLINE", "true");
        bash.env("QUORATE_ENDPOINTS", format!("127.0.0.1:{}", self.base_port + 1));
        bash.args(["-c", script]);
        bash
    }

    /// Replaces the ports of the guide by those of this cluster.
    fn here(&self, text: &str) -> String {
        let own_ports = (self.base_port..).skip(PORTS_OF_FRONTEND - 1).step_by(PORTS_OF_FRONTEND);
        let mut text = text.to_owned();
        for (port, own_port) in REST_PORTS.into_iter().zip(own_ports) {
            text = text.replace(port, &format!(":{own_port}"));
        }
        text
    }

    /// Runs a command, remembers its final working directory, and returns its output.
    fn run(&mut self, script: &str) -> String {
        if let Some(file) = script.strip_prefix("python ") {
            let mut python = Python::new().program("python");
            return Ended::of(python.arg(file).current_dir(&self.folder)).expect(0, &[]);
        }
        let script = self.here(script);
        let place = self.dir.join("place");
        let traced = format!("{script}\npwd > '{}'", place.display());
        let ended = Ended::of(&mut self.shell(&traced));
        assert_eq!(ended.code, Some(0), "{script}{}{}", ended.out, ended.err);
        let place = std::fs::read_to_string(place).expect("the shell has written its directory");
        self.folder = PathBuf::from(place.trim());
        self.share_target();
        ended.out
    }

    /// Builds the crate in the current folder with this source, and returns a new file.
    fn build(&mut self, source: &str, file: &str) -> String {
        write(&self.folder, source);
        let name = self.folder.file_name().expect("a crate has a folder").display().to_string();
        self.run(&format!(
            "cargo build --release --target wasm32-unknown-unknown && quorate module pack \
             target/wasm32-unknown-unknown/release/{name}.wasm --out {file}.wasm"
        ));
        self.folder.join(format!("{file}.wasm")).display().to_string()
    }

    /// Shares the target folder, so that the dependencies of the SDK are not compiled in each run.
    fn share_target(&self) {
        let target = self.folder.join("target");
        if self.folder.join("Cargo.toml").exists() && !target.exists() {
            let shared = author::target(self.name);
            std::fs::create_dir_all(&shared).expect("a test may create folders");
            std::os::unix::fs::symlink(shared, target).expect("a test may link files");
        }
    }

    /// Stops the cluster that runs, starts one, and waits until it prints its addresses.
    fn start(&mut self, script: &str) {
        self.cluster = None;
        let script = format!("exec {} --base-port {}", script.trim(), self.base_port);
        self.cluster = Some(SecondTerminal::start(&mut self.shell(&script)).0);
    }
}

/// Checks that each part of an excerpt is in the crate in `folder`. Indentation is ignored.
fn assert_excerpt(folder: &Path, excerpt: &str) {
    let unindent = |text: &str| text.lines().map(str::trim).collect::<Vec<_>>().join("\n");
    let read = |name: &str| std::fs::read_to_string(folder.join(name)).expect("the file exists");
    let source = unindent(&["src/lib.rs", "src/tests.rs"].map(read).concat());
    for part in excerpt.split(OMISSION) {
        assert!(source.contains(&unindent(part)), "the source does not contain\n{part}");
    }
}

/// Checks that all lines of `expected` are shown in this order. `…` stands for any text in a line;
/// the width of columns is ignored.
fn assert_shown(expected: &str, shown: &str) {
    let squeeze = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut lines = shown.lines().map(squeeze);
    for wanted in expected.lines().map(squeeze) {
        assert!(lines.any(|line| like(&wanted, &line)), "'{wanted}' is not in\n{shown}");
    }
}

fn write(folder: &Path, content: &str) {
    let first = content.lines().next().unwrap_or_default();
    let name = first.split(' ').nth(1).expect("a block of code begins with its file");
    std::fs::write(folder.join(name), content).expect("a test may write files");
}

/// Adds code before the brace that ends the service.
fn add(folder: &Path, code: &str) {
    let path = folder.join("src/lib.rs");
    let source = std::fs::read_to_string(&path).expect("the file exists");
    let (before, after) = source.rsplit_once("\n}\n").expect("the service has an end");
    std::fs::write(path, format!("{before}\n{code}}}\n{after}")).expect("a test may write files");
}

/// Types a guide, and returns the number of its blocks of commands.
fn follow(reader: &mut Reader, guide: &str) -> usize {
    let (mut shown, mut commands) = (String::new(), 0);
    for Block { kind, text, .. } in blocks(guide) {
        match kind.as_str() {
            "sh" if text.starts_with(SECOND_TERMINAL) => {
                reader.start(text[SECOND_TERMINAL.len()..].trim());
            }
            "sh" => {
                shown = text.lines().map(|line| reader.run(line)).collect();
                commands += 1;
            }
            "text" => assert_shown(&text, &shown),
            "rust" | "js" if text.starts_with(WHOLE_FILE) => write(&reader.folder, &text),
            "rust" if text.starts_with(ADDITION) => add(&reader.folder, &text),
            "html" => write(&reader.folder, &text),
            "rust" => assert_excerpt(&reader.folder, &text),
            "python" => write(&reader.folder, &reader.here(&text)),
            other => panic!("a block of kind {other}"),
        }
    }
    commands
}

#[test]
fn a_rule_built_by_cargo_component_refuses_a_commit_of_python_as_the_guide_says() {
    let mut reader = Reader::new("rule-guide");
    let (rust, _) = RULE_GUIDE.split_once(IN_JAVASCRIPT).expect("the guide has the heading");
    let commands = follow(&mut reader, rust);
    assert!(commands > 3 && reader.cluster.is_some(), "the guide has more than these: {commands}");
}

#[test]
fn a_rule_in_javascript_built_by_jco_refuses_a_table_as_the_guide_says() {
    let (_, javascript) = RULE_GUIDE.split_once(IN_JAVASCRIPT).expect("the guide has the heading");
    assert_eq!(follow(&mut Reader::new("javascript-guide"), javascript), 2);
}

#[test]
fn an_application_is_built_as_the_guide_says_and_its_page_survives_a_failover_and_a_swap() {
    let mut reader = Reader::new("guide");
    let commands = follow(&mut reader, GUIDE);
    assert!(commands > 5 && reader.cluster.is_some(), "the guide has more than these: {commands}");
    let source = std::fs::read_to_string(reader.folder.join("src/lib.rs")).expect("it exists");
    let first = blocks(GUIDE).into_iter().find(|block| block.kind == "rust").expect("it has code");
    assert!(first.text.lines().count() <= 60, "the module is too long for a first guide");

    // The first frontend was dead when the last task came, and it runs no module but the reader's.
    let tasks = reader.run("quorate sql 'SELECT text FROM tasks.tasks'");
    assert_shown("| buy milk |\n| write a module |\n| survive a crash |", &tasks);
    let modules = reader.run("quorate sql --format json 'SHOW MODULES'");
    let modules: Vec<Value> = serde_json::from_str(&modules).expect("the rows are JSON");
    assert_eq!(modules.iter().map(|module| &module["Name"]).collect::<Vec<_>>(), ["tasks"; 2]);
    reader.cluster = None;

    // The same crate also runs beside the catalog.
    write(&reader.folder, &first.text);
    let mut cluster = Cluster::start(3);
    let mut publish = reader.shell("quorate module publish");
    let published = Ended::of(publish.env("QUORATE_ENDPOINTS", cluster.frontends[0].rpc()));
    published.expect(0, &["installed tasks@0.1.0 at LSN", "activated at LSN"]);
    let next_version = reader.build(&source, "next");
    use_the_page_in_two_windows(&mut cluster, &reader.folder, &next_version);
}

/// Writes a copy of the guide's page that uses the frontends at these positions, in this order.
fn write_page(cluster: &Cluster, folder: &Path, window: usize, frontends: [usize; 3]) {
    let mut html = std::fs::read_to_string(folder.join("index.html")).expect("it exists");
    let (_, script) = html.split_once("<script").expect("the page has a script");
    let script = script.lines().skip(1).take_while(|line| *line != "</script>");
    assert!(script.count() <= SCRIPT_LINES_MAX, "the page's script is too long");
    for (own, at) in (8181..).zip(frontends) {
        let (own, other) = (format!(":{own}\""), cluster.frontends[at].rest_port());
        assert!(html.contains(&own), "the page names three frontends");
        html = html.replace(&own, &format!(":{other}\""));
    }
    std::fs::write(folder.join(format!("{window}.html")), html).expect("a test may write files");
}

/// Two windows add tasks, one at the leader and one at an observer. Meanwhile these two frontends
/// are killed, and the module is swapped.
fn use_the_page_in_two_windows(cluster: &mut Cluster, folder: &Path, next_version: &str) {
    let (_, _, node) = (set_up("console"), set_up("chromium"), set_up("node"));
    let (order, port) = (cluster.leader_and_followers(), free_dev_ports());
    let observer = cluster.add_prepared("OBSERVER", 0, |_| {});
    cluster.wait_whole();
    write_page(cluster, folder, 0, [order[0], order[1], order[2]]);
    write_page(cluster, folder, 1, [observer, order[0], order[2]]);
    cluster.close(ROOT_PASSWORD);
    let root = cluster.frontends[order[1]].mariadb();
    let created = root.ok(&format!(
        "ADMIN SET FRONTEND CONFIG ('allowed_origins' = 'http://127.0.0.1:{port}'); CREATE USER ann; \
         GRANT USE MODULE ON MODULE tasks TO ann; CREATE TOKEN FOR ann"
    ));
    let mut windows = Command::new(node);
    windows.arg(xtask::workspace().join("host/console/tests/tasks-page.js"));
    windows.arg(folder).arg(port.to_string()).env("QUORATE_TOKEN", created.column("Token")[0]);
    let windows = windows.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
    let mut windows = windows.expect("Node.js starts");
    let output = BufReader::new(windows.stdout.take().expect("it is a pipe"));
    let mut lines = output.lines().map(|line| line.expect("the output is text"));
    let mut added: Vec<_> = lines.by_ref().take(10).collect();
    // Each step waits until both windows show new tasks of each other.
    let mut both_go_on = || {
        let known = root.ok("SELECT text FROM tasks.tasks");
        for window in ["<b>0.", "<b>1."] {
            let is_new = |text: &String| {
                text.starts_with(window) && !known.column("text").contains(&&**text)
            };
            while !added.iter().any(is_new) {
                added.push(lines.next().expect("the windows go on"));
            }
        }
    };
    cluster.frontends[order[0]].kill();
    both_go_on();
    cluster.frontends[observer].kill();
    both_go_on();
    let password = folder.join("password").display().to_string();
    std::fs::write(&password, ROOT_PASSWORD).expect("a test may write files");
    let swap = ["publish", next_version, "--stamp", "--quorum", "--password-file", &password];
    cluster.frontends[order[1]].module(&swap).expect(0, &["activated"]);
    both_go_on();
    drop(windows.stdin.take());
    added.extend(lines);
    assert!(windows.wait().expect("it has started").success());

    let shown: Value = added.pop().expect("it has a result").parse().expect("the result is JSON");
    let stored = root.ok("SELECT text FROM tasks.tasks ORDER BY number");
    let mut stored = stored.column("text");
    let expected = json!({"tasks": stored, "done": [stored[0]], "error": ""});
    assert_eq!(shown, json!([expected, expected]));
    stored.sort_unstable();
    added.sort_unstable();
    assert_eq!(stored, added);
}
