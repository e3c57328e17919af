//! Statements and HTTP requests keep their outcomes and columns.
//!
//! `tests/surface/README.md` describes the lists, and says how to record one.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;
use std::{env, fs};

use quorate_tests::{Connection, Ended, Frontend, free_ports, modules};
use serde_json::Value;

/// Environment variable with the path of a list, whose lines without an outcome are to get one.
const RECORD: &str = "QUORATE_RECORD_REQUESTS";
/// Separates a request from its outcome.
const ARROW: &str = " ==> ";

/// The client of a new cluster.
struct Client {
    connection: Connection,
    frontend: Frontend,
    /// The values for `${name}`: the latest of each column and member, and the places of this run.
    values: BTreeMap<String, String>,
}

impl Client {
    fn start(dir: &Path) -> Self {
        let mut frontend = Frontend::new(&dir.join("frontend"), None, None);
        frontend.start_and_wait();
        // With this flag, the client also prints the columns of an answer without rows.
        let connection = frontend.mariadb().with(&["--quick".to_owned()]).open();
        let [free] = free_ports();
        let values = [
            ("DIR", dir.display().to_string()),
            ("FREE", format!("127.0.0.1:{free}")),
            ("OWN", frontend.address()),
            ("KV", modules::KV.to_owned()),
            ("KV_TWIN", modules::KV_TWIN.to_owned()),
            ("SEATS", modules::SEATS.to_owned()),
            ("RULE", modules::NEEDS_OWNER.to_owned()),
        ];
        let values = values.map(|(name, value)| (name.to_owned(), value)).into();
        Self { connection, frontend, values }
    }

    /// Sends a request and returns its outcome.
    fn send(&mut self, request: &str) -> String {
        let mut request = request.to_owned();
        for (name, value) in &self.values {
            request = request.replace(&format!("${{{name}}}"), value);
        }
        let mut words = request.splitn(3, ' ');
        let [method, path, body] = std::array::from_fn(|_| words.next().unwrap_or_default());
        if !path.starts_with('/') {
            return self.sql(&request);
        }
        let (status, body) = if method == "PAGE" {
            let url = format!("http://127.0.0.1:{}{path}", self.frontend.http_port());
            let mut curl = Command::new("curl");
            curl.args(["-sS", "--noproxy", "*", "-w", "\n%{http_code}", &url]);
            let page = Ended::of(&mut curl).expect(0, &[]);
            let (body, status) = page.rsplit_once('\n').expect("curl writes the status last");
            (status.to_owned(), body.to_owned())
        } else {
            let (status, body) = self.frontend.ask(method, path, body);
            (status.to_string(), body)
        };
        if !status.starts_with('2') {
            println!("{request}: {body}");
        }
        let mut members = BTreeSet::new();
        self.collect("", &serde_json::from_str(&body).unwrap_or_default(), &mut members);
        Vec::from_iter([status].into_iter().chain(members)).join(" ")
    }

    fn sql(&mut self, statement: &str) -> String {
        let answer = self.connection.run(statement);
        if let Some(error) = answer.lines().find_map(|line| line.strip_prefix("ERROR ")) {
            println!("{statement}: {error}");
            return format!("error {}", error.split(' ').next().unwrap_or_default());
        }
        let mut rows = answer.lines().map(|line| line.split('\t').map(str::to_owned));
        let Some(columns) = rows.next() else { return "ok".to_owned() };
        self.values.extend(columns.clone().zip(rows.next().into_iter().flatten()));
        format!("ok, {}", Vec::from_iter(columns).join(", "))
    }

    /// Adds the path of each value in a document, with `#` for a number and `?` for a boolean.
    fn collect(&mut self, path: &str, value: &Value, found: &mut BTreeSet<String>) {
        let end = match value {
            Value::Null => return,
            Value::Array(items) => {
                return items.iter().for_each(|it| self.collect(&format!("{path}[]"), it, found));
            }
            Value::Object(members) => {
                for (name, member) in members {
                    self.collect(&format!("{path}.{name}"), member, found);
                }
                return;
            }
            // Clients choose their exception by it.
            Value::String(text) if path == ".error.type" => format!("={text}"),
            Value::String(text) => {
                self.values.insert(path.to_owned(), text.clone());
                String::new()
            }
            Value::Number(number) => {
                self.values.insert(path.to_owned(), number.to_string());
                "#".to_owned()
            }
            Value::Bool(_) => "?".to_owned(),
        };
        found.insert(format!("{path}{end}"));
    }
}

/// Returns whether a client that expects one outcome works with another.
fn keeps(promised: &str, found: &str) -> bool {
    if promised.starts_with(char::is_numeric) {
        promised.split(' ').all(|part| found.split(' ').any(|other| other == part))
    } else {
        // Some drivers fail if a statement that had no rows gets some.
        found == promised || (promised != "ok" && found.starts_with(&format!("{promised}, ")))
    }
}

/// Runs a list on a new cluster. Returns the lines that do not hold, each with the present outcome.
fn run(list: &Path, records: bool) -> Vec<String> {
    let requests = fs::read_to_string(list);
    let requests = requests.unwrap_or_else(|error| panic!("{}: {error}", list.display()));
    let dir = crate::folder();
    let mut client = Client::start(dir.path());
    let (mut text, mut broken, mut listed) = (String::new(), Vec::new(), BTreeSet::new());
    for line in requests.lines() {
        text += line;
        if let Some((request, promised)) = line.split_once(ARROW) {
            let found = client.send(request);
            if !keeps(promised, &found) {
                broken.push(format!("{line}\n    now: {found}"));
            }
        } else if !line.is_empty() && !line.starts_with('#') {
            assert!(records, "record the outcome with {RECORD}: {line}");
            // Many answers contain the same metadata. Its inner members are listed once.
            let is_new = |part: &&str| {
                !part.starts_with(".metadata.")
                    || part.ends_with("-uuid")
                    || listed.insert((*part).to_owned())
            };
            text += ARROW;
            text += &Vec::from_iter(client.send(line).split(' ').filter(is_new)).join(" ");
        }
        text.push('\n');
    }
    if records {
        fs::write(list, text).expect("the list can be written");
    }
    broken
}

#[test]
fn the_requests_of_each_release_keep_their_outcomes_and_columns() {
    let broken = if let Some(list) = env::var_os(RECORD) {
        run(Path::new(&list), true)
    } else {
        let files = fs::read_dir(xtask::workspace().join("tests/surface")).expect("it exists");
        let mut lists: Vec<_> = files.map(|file| file.expect("it can be listed").path()).collect();
        lists.retain(|path| path.extension().is_some_and(|end| end == "requests"));
        assert!(!lists.is_empty(), "tests/surface has no list of requests");
        lists.iter().flat_map(|list| run(list, false)).collect()
    };
    assert!(broken.is_empty(), "{}\nSee tests/surface/README.md.", broken.join("\n"));
}

#[test]
fn an_answer_may_gain_only_last_columns_and_members() {
    for (promised, found, holds) in [
        ("ok, a, b", "ok, a, b, c", true),
        ("ok, a, b", "ok, a, c, b", false),
        ("ok, a, b", "ok, a, bc", false),
        ("ok", "ok, a", false),
        ("ok", "error 1064", false),
        ("error 1007", "error 1064", false),
        ("200 .b#", "200 .a .b#", true),
        ("200 .b#", "200 .b", false),
        ("200", "204", false),
    ] {
        assert_eq!(keeps(promised, found), holds, "{promised} to {found}");
    }
}
