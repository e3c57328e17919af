//! Checks the rules for source files. Each test reports all its findings at once.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate::config::{KEYS, Key};
use quorate_sql::{ErrorKind, ParseError};
use quorate_tests::files::sources;
use quorate_wire::errors::{Entry, TABLE};

#[path = "tidy/contract.rs"]
mod contract;
#[path = "tidy/layers.rs"]
mod layers;
#[path = "tidy/paths.rs"]
mod paths;
#[path = "tidy/promises.rs"]
mod promises;

/// Maximum length of a source file, in lines of code. Comments and blank lines do not count, so a
/// limit never argues against an explanation.
const FILE_LINES_MAX: usize = 500;
/// Maximum length of a line, in characters.
const LINE_CHARS_MAX: usize = 100;
/// Maximum length of a function, in lines of code.
const FUNCTION_LINES_MAX: usize = 100;
/// Openings of comments that name neither a subject nor a verb.
const BANNED_OPENINGS: [&str; 8] = [
    "/// What ",
    "/// Who ",
    "/// Whoever ",
    "/// Whether ",
    "/// How ",
    "/// Where ",
    "/// Why ",
    "//! What ",
];
/// Folders whose code also runs on simulated time, so that it must not read the system's clock.
const SIMULATED: [&str; 3] =
    ["host/layers/machine/src/state_machine", "host/layers/raft/", "host/layers/cluster/"];
/// Folders whose results must not depend on the order of hash maps.
const ORDERED: [&str; 4] = [
    "host/layers/machine/src/state_machine",
    "host/layers/machine/src/wasm",
    "modules/",
    "guest-sdk/",
];

/// The heading in `docs/reference/errors.md` above the generated table.
const ERRORS_HEADING: &str = "\n## All errors\n";
/// The heading in `docs/reference/settings.md` above the generated table.
const KEYS_HEADING: &str = "\n## All keys\n";
/// Environment variable that lets the tests write generated files instead of comparing them.
const WRITE_DOCS: &str = "QUORATE_WRITE_DOCS";

/// Returns path (relative to the workspace) and text of every source file.
fn files() -> Vec<(String, String)> {
    let root = xtask::workspace();
    let folders = ["host", "sql", "guest-sdk", "modules", "tests", "xtask"];
    let mut found: Vec<_> = folders.iter().flat_map(|name| sources(&root.join(name))).collect();
    let fixtures = root.join("tests/fixtures");
    let generated = [xtask::bindings::path(), xtask::bindings::rule_path()];
    found.retain(|path| !generated.contains(path) && !path.starts_with(&fixtures));
    found.sort();
    let read = |path: PathBuf| {
        let text = fs::read_to_string(&path).expect("sources can be read");
        let name = path.strip_prefix(&root).expect("the file is in the workspace");
        (name.to_string_lossy().into_owned(), text)
    };
    found.into_iter().map(read).collect()
}

/// Returns a test for the names of the files in some folders.
///
/// # Panics
/// If a folder has no file: its rule would hold for nothing after a move.
fn within<'f>(folders: &'f [&str]) -> impl Fn(&str) -> bool + 'f {
    let all = files();
    for folder in folders {
        assert!(all.iter().any(|(name, _)| name.starts_with(folder)), "{folder} matches no file");
    }
    |name| folders.iter().any(|folder| name.starts_with(folder))
}

#[test]
#[should_panic(expected = "host/src/moved_away matches no file")]
fn a_rule_for_a_folder_without_files_fails() {
    let _ = within(&["host/src/moved_away"]);
}

/// Fails with all findings. `find` returns the finding about a line, given the name of its file.
fn check_lines(find: impl Fn(&str, &str) -> Option<String>) {
    let mut findings = Vec::new();
    for (name, text) in files() {
        for (number, line) in (1..).zip(text.lines()) {
            findings.extend(find(&name, line).map(|what| format!("{name}:{number}: {what}")));
        }
    }
    report(&findings);
}

fn report(findings: &[String]) {
    assert!(findings.is_empty(), "{} findings:\n{}", findings.len(), findings.join("\n"));
}

/// Compares a generated file with the content that it must have, or writes it.
fn assert_generated(path: &Path, wanted: &[u8]) {
    if std::env::var_os(WRITE_DOCS).is_some() {
        return fs::write(path, wanted).expect("the file can be written");
    }
    assert!(
        fs::read(path).is_ok_and(|found| found == wanted),
        "{} differs from its source. Write it anew with \
         `{WRITE_DOCS}=1 cargo test -p quorate-tests --test tidy`",
        path.display()
    );
}

#[test]
fn the_program_leaves_storage_and_consensus_to_the_library() {
    let paths = |layer| ["quorate", "crate"].map(|root| format!("{root}::{layer}"));
    let banned = ["storage", "state_machine", "raft"].map(paths).concat();
    let is_program = within(&["host/cli/"]);
    check_lines(|name, line| {
        let found = banned.iter().find(|path| line.contains(*path))?;
        is_program(name).then(|| format!("the program imports {found}"))
    });
}

#[test]
fn the_library_depends_on_no_module() {
    let host = xtask::workspace().join("host");
    let layers = quorate_tests::files::files(&host.join("layers"), "");
    for folder in layers.iter().chain([&host]) {
        let manifest = fs::read_to_string(folder.join("Cargo.toml")).expect("it can be read");
        // The tests of a layer may run an example service, which the library does not get.
        let library = manifest.split("[dev-dependencies]").next().unwrap_or_default();
        assert!(!library.contains("modules/") && !manifest.contains("\ncatalog"), "{manifest}");
    }
    let is_library = within(&["host/src/", "host/layers/"]);
    check_lines(|name, line| {
        let is_found = is_library(name) && line.contains("QUORATE_CATALOG");
        is_found.then(|| "the library embeds the catalog".to_owned())
    });
}

#[test]
fn files_are_short_and_lines_fit() {
    let length = |(name, text): (String, String)| (name, count_code(text.lines()));
    let long = files().into_iter().map(length).filter(|(_, lines)| *lines > FILE_LINES_MAX);
    report(&long.map(|(name, lines)| format!("{name}: {lines} lines")).collect::<Vec<_>>());
    check_lines(|name, line| {
        let is_long = !stands_in_one_piece(name, line) && line.chars().count() > LINE_CHARS_MAX;
        is_long.then(|| format!("over {LINE_CHARS_MAX} characters"))
    });
}

/// Counts the lines that are neither blank nor a comment.
fn count_code<'t>(lines: impl Iterator<Item = &'t str>) -> usize {
    lines.map(str::trim_start).filter(|line| !line.is_empty() && !line.starts_with("//")).count()
}

#[test]
fn comments_and_blank_lines_do_not_count_as_length() {
    let function = ["fn f() {", "    // A reason.", "    g(); // Another.", "", "}", "fn g() {}"];
    assert_eq!(function_lines(&function), 3);
}

/// Returns whether a line may be longer: lines with string literals, rows of tables, and lines of
/// tests.
fn stands_in_one_piece(name: &str, line: &str) -> bool {
    line.contains('"') || line.trim_start().starts_with("//! |") || name.contains("tests/")
}

#[test]
fn functions_are_short() {
    let mut findings = Vec::new();
    for (name, text) in files() {
        let lines: Vec<_> = text.lines().collect();
        for at in (0..lines.len()).filter(|at| begins_function(lines[*at])) {
            let length = function_lines(&lines[at..]);
            if length > FUNCTION_LINES_MAX {
                let number = at + 1;
                findings.push(format!("{name}:{number}: {length} lines in one function"));
            }
        }
    }
    report(&findings);
}

/// Returns whether the line contains only qualifiers before `fn`.
fn begins_function(line: &str) -> bool {
    let known = ["const", "async", "unsafe", "extern", "\"C\""];
    let is_qualifier =
        |word: &str| word.starts_with("pub") || word.ends_with(')') || known.contains(&word);
    line.split_once("fn ").is_some_and(|(before, _)| before.split_whitespace().all(is_qualifier))
}

/// Returns the length of the function that begins in the first line. Its last line has the same
/// indentation.
fn function_lines(lines: &[&str]) -> usize {
    let indentation = &lines[0][..lines[0].len() - lines[0].trim_start().len()];
    let is_last = |line: &&str| {
        let code = line.strip_prefix(indentation).unwrap_or_default();
        !code.starts_with(' ') && code.ends_with([';', '}'])
    };
    let end = lines.iter().position(is_last).map_or(lines.len(), |last| last + 1);
    count_code(lines[..end].iter().copied())
}

#[test]
fn comments_begin_with_a_subject_or_a_verb() {
    let mut findings = Vec::new();
    for (name, text) in files() {
        let mut previous = "";
        for (number, line) in text.lines().map(str::trim_start).enumerate() {
            let begins = !previous.starts_with("//");
            if begins && BANNED_OPENINGS.iter().any(|opening| line.starts_with(opening)) {
                findings.push(format!("{name}:{}: {line}", number + 1));
            }
            previous = line;
        }
    }
    report(&findings);
}

#[test]
fn nothing_below_the_log_depends_on_a_hash_order() {
    let hashed = [concat!("Hash", "Map"), concat!("Hash", "Set")];
    let is_ordered = within(&ORDERED);
    check_lines(|name, line| {
        let code = line.split("//").next().unwrap_or_default();
        let is_found = is_ordered(name) && hashed.iter().any(|word| code.contains(word));
        is_found.then(|| "a hash order".to_owned())
    });
}

#[test]
fn only_queries_know_time_zones() {
    let crate_name = concat!("ji", "ff");
    // These modules have a database of zones in their own bytes, so all frontends have the same.
    let is_allowed = within(&[
        "host/layers/query/",
        "modules/catalog/shared/src/zone.rs",
        "guest-sdk/src/service/cron.rs",
    ]);
    check_lines(|name, line| {
        let is_found = line.contains(crate_name) && !is_allowed(name);
        is_found.then(|| "a time zone".to_owned())
    });
}

#[test]
fn what_is_simulated_asks_for_the_time_that_can_be_simulated() {
    let real = concat!("std::time::", "Instant::now");
    let is_simulated = within(&SIMULATED);
    let mut findings = Vec::new();
    for (name, text) in files() {
        let is_test = name.contains("/tests");
        if is_test || !is_simulated(&name) {
            continue;
        }
        let code = text.split("#[cfg(test)]").next().unwrap_or_default();
        let mut imports = code.lines().filter(|line| line.starts_with("use std::time::"));
        let imported = imports.any(|line| line.contains("Instant"));
        if code.contains(real) || imported && code.contains(concat!("Instant", "::now()")) {
            findings.push(format!("{name}: the system's clock"));
        }
    }
    report(&findings);
}

#[test]
fn nothing_is_left_unfinished() {
    let words = ["todo", "dbg", "unimplemented"].map(|word| format!("{word}!("));
    check_lines(|_, line| {
        let is_found =
            words.iter().any(|word| line.contains(word)) || line.contains(concat!("#[ig", "nore"));
        is_found.then(|| "unfinished".to_owned())
    });
}

/// The compiler does not see a file that no `mod` line names.
#[test]
fn every_file_belongs_to_a_module() {
    let all = files();
    let lines = all.iter().flat_map(|(_, text)| text.lines());
    let declared = |line: &str| Some(line.strip_suffix(';')?.rsplit_once("mod ")?.1.to_owned());
    let modules: Vec<_> = lines.filter_map(declared).collect();
    let is_reached = |path: &Path| {
        let folder = path.parent().unwrap_or(path);
        let module = if path.ends_with("mod.rs") { folder } else { path };
        let module = module.file_stem().unwrap_or_default().to_string_lossy();
        // Cargo compiles these files without a `mod` line.
        ["lib", "main", "build"].contains(&&*module)
            || ["tests", "benches", "bin"].iter().any(|name| folder.ends_with(name))
            || modules.iter().any(|declared| *declared == module)
    };
    let lost = all.iter().map(|(name, _)| name).filter(|name| !is_reached(Path::new(name)));
    report(&lost.map(|name| format!("{name}: no `mod` line names it")).collect::<Vec<_>>());
}

#[test]
fn the_document_of_errors_has_the_table_of_errors() {
    let path = xtask::workspace().join("docs/reference/errors.md");
    let text = fs::read_to_string(&path).expect("the document can be read");
    let (introduction, _) = text.split_once(ERRORS_HEADING).expect("the document has the heading");
    let mut wanted = format!(
        "{introduction}{ERRORS_HEADING}\n| number | SQLSTATE | name | when | what to do |\n\
         |---|---|---|---|---|\n"
    );
    for Entry { name, code, when, advice } in TABLE {
        let (number, state) = (code.number, code.sqlstate);
        wanted += &format!("| {number} | {state} | `{name}` | {when} | {advice} |\n");
    }
    assert_generated(&path, wanted.as_bytes());
}

#[test]
fn the_document_of_the_configuration_has_the_table_of_keys() {
    let path = xtask::workspace().join("docs/reference/settings.md");
    let text = fs::read_to_string(&path).expect("the document can be read");
    let (introduction, _) = text.split_once(KEYS_HEADING).expect("the document has the heading");
    let mut wanted = format!(
        "{introduction}{KEYS_HEADING}\n| key | type | default | scope | meaning |\n\
         |---|---|---|---|---|\n"
    );
    for Key { name, default, help, kind, scope, aliases } in KEYS {
        let names = [&[*name], *aliases].concat().join("`, `");
        let default = if default.is_empty() { String::new() } else { format!("`{default}`") };
        let (kind, scope) = (kind.name(), format!("{scope:?}").to_lowercase());
        wanted += &format!("| `{names}` | {kind} | {default} | {scope} | {help} |\n");
    }
    assert_generated(&path, wanted.as_bytes());
}

#[test]
fn error_numbers_and_states_are_written_in_their_table_only() {
    let is_literal = |argument: &str| {
        argument.trim_start().starts_with(|first: char| first == '"' || first.is_numeric())
    };
    let mut findings = Vec::new();
    for (name, text) in files() {
        let is_test = name.contains("/tests") || name.starts_with("tests/");
        if is_test || name == "guest-sdk/wire/src/errors.rs" {
            continue;
        }
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        for constructor in ["Failure::new(", "ErrorCode::new("] {
            for (at, _) in code.match_indices(constructor) {
                if code[at + constructor.len()..].split(',').take(2).any(is_literal) {
                    let line = code[..at].lines().count();
                    findings.push(format!("{name}:{line}: use a code of quorate_wire::errors"));
                }
            }
        }
    }
    report(&findings);
}

#[test]
fn errors_of_the_parser_are_in_the_table_of_errors() {
    use ErrorKind::{Empty, Invalid, Limit, NameTooLong, Syntax, Unsupported};
    for kind in [Empty, Syntax, Invalid, NameTooLong, Limit, Unsupported] {
        let (reason, near) = (String::new(), String::new());
        let error = ParseError { kind, reason, near, line: 1 };
        let pair = (error.errno(), error.sqlstate());
        assert!(TABLE.iter().any(|e| (e.code.number, e.code.sqlstate) == pair), "{kind:?}");
    }
}

#[test]
fn the_python_package_has_the_oldest_release_of_the_program() {
    let path = xtask::workspace().join("python/quorate/_releases.py");
    let text = fs::read_to_string(path).expect("the file can be read");
    let line = format!("OLDEST_RELEASE = \"{}\"", quorate::cluster::upgrade::OLDEST_RELEASE);
    assert!(text.lines().any(|found| found == line), "_releases.py must have: {line}");
}

#[test]
fn the_bindings_of_the_sdk_are_those_of_the_interface() {
    use xtask::bindings::{head, path, rule_head, rule_path};
    for (path, head) in [(path(), head()), (rule_path(), rule_head())] {
        let bindings = fs::read_to_string(path).expect("the file can be read");
        let head = head.expect("the interface can be read");
        assert!(bindings.starts_with(&head), "wit/ has changed: run `make bindings`");
    }
}

#[test]
fn the_stubs_for_wasi_are_those_of_their_source() {
    let source = xtask::workspace().join("guest-sdk/wasi/stubs.wat");
    let wanted = wat::parse_file(&source).expect("the source is a valid module");
    assert_generated(&source.with_extension("wasm"), &wanted);
}

#[test]
fn cargo_works_before_the_set_up() {
    let folder = tempfile::tempdir().expect("there is room for a folder");
    let config = xtask::workspace().join(".cargo/config.toml");
    fs::create_dir(folder.path().join(".cargo")).expect("the folder is empty");
    fs::copy(config, folder.path().join(".cargo/config.toml")).expect("the file can be read");
    let manifest = "package.name = 'empty'\nlib.path = 'lib.rs'";
    fs::write(folder.path().join("Cargo.toml"), manifest).expect("there is room for a file");
    let cargo = Command::new(env!("CARGO")).arg("metadata").current_dir(&folder).output();
    let cargo = cargo.expect("cargo starts");
    assert!(cargo.status.success(), "{cargo:?}");
}
