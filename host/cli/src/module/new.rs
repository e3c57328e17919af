//! `quorate module new`: creates the crate or package of a new module or commit rule.
//!
//! The SDK sources are embedded in this program and written into the crate. So the crate needs no
//! Quorate checkout and no registry that has the SDK, and it matches the clusters of this release.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, bail};
use clap::{Args, ValueEnum};

use super::template::{
    JAVASCRIPT_RULE, MODULE, RULE, SDK, TYPESCRIPT_CLIENT, TYPESCRIPT_MODULE, Template,
    WEB_APPLICATION, pascal_case,
};
use crate::edition::HAS_LAKE;
use crate::{Exit, table};

/// The path and the content of a file.
type File = (String, &'static [u8]);

const NAME_BYTES_MAX: usize = 64;

/// Names that a module cannot have, because cargo, the compiler or the template uses them.
#[rustfmt::skip]
const RESERVED: &[&str] = &[
    "abstract", "alloc", "as", "async", "await", "become", "box", "break", "build", "const",
    "continue", "core", "crate", "deps", "do", "dyn", "else", "enum", "examples", "extern", "false",
    "final", "fn", "for", "gen", "if", "impl", "in", "incremental", "let", "loop", "macro", "match",
    "mod", "move", "mut", "override", "priv", "proc-macro", "pub", "quorate-guest", "quorate-wire",
    "ref", "return", "self", "static", "std", "struct", "super", "test", "trait", "true", "try",
    "type", "typeof", "unsafe", "unsized", "use", "virtual", "where", "while", "wit-bindgen",
    "yield",
];

#[derive(Args)]
pub(super) struct Arguments {
    /// Name of the module: lower-case letters, digits, '-' and '_'
    name: String,
    /// Directory to create (default: the name of the module)
    #[arg(long, value_name = "DIR")]
    path: Option<PathBuf>,
    /// Create a commit rule for Iceberg tables instead of a module
    #[arg(long, hide = !HAS_LAKE)]
    rule: bool,
    /// Language: rust or ts for a module, and rust or js for a rule (default: rust)
    #[arg(long)]
    language: Option<Language>,
    /// Begin with a whole application: web is a ticket shop with a React page (needs --language ts)
    #[arg(long)]
    template: Option<Application>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Application {
    Web,
}

#[derive(Clone, Copy, ValueEnum)]
enum Language {
    Rust,
    #[value(alias = "javascript")]
    Js,
    #[value(alias = "typescript")]
    Ts,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Exit> {
    let name = &arguments.name;
    let folder = arguments.path.clone().unwrap_or_else(|| PathBuf::from(name));
    let is_web = matches!(arguments.template, Some(Application::Web));
    if is_web && (arguments.rule || !matches!(arguments.language, Some(Language::Ts))) {
        let message = "--template web is a module in TypeScript; choose --language ts without \
                       --rule, or leave out --template";
        return Err(Exit::usage(anyhow!(message)));
    }

    let (cargo, npm) = ("cargo test", "npm install && npm test");
    let (template, test) = match (arguments.language.unwrap_or(Language::Rust), arguments.rule) {
        (Language::Rust, false) => (&MODULE, cargo),
        (Language::Rust, true) => (&RULE, cargo),
        (Language::Ts, false) => (&TYPESCRIPT_MODULE, npm),
        (Language::Js, true) => (&JAVASCRIPT_RULE, npm),
        (Language::Js, false) => {
            let message = "--language js is for rules; add --rule, or choose --language ts";
            return Err(Exit::usage(anyhow!(message)));
        }
        (Language::Ts, true) => {
            let message = "--language ts is for modules; leave out --rule, or choose --language js";
            return Err(Exit::usage(anyhow!(message)));
        }
    };
    let further = if is_web { web_files() } else { Vec::new() };
    write(template, &further, name, &folder).map_err(Exit::usage)?;
    table::print(&format!("wrote {} '{name}' to {}", template.kind, folder.display()))?;
    let folder = folder.display();
    if is_web {
        table::print_error(&format!("next: cd {folder} && npm install && npm run dev"));
    } else {
        table::print_error(&format!("next: cd {folder} && {test} && quorate module publish"));
        table::print_error("publish needs a cluster; `quorate dev` starts one on this machine");
    }
    Ok(())
}

/// Returns the files of the web application. `npm install` needs the client's package among them.
fn web_files() -> Vec<File> {
    let own = WEB_APPLICATION.iter().map(|(path, content)| ((*path).to_owned(), *content));
    let client = TYPESCRIPT_CLIENT.iter();
    let client = client.map(|(path, content)| (format!("client/quorate-client/{path}"), *content));
    own.chain(client).collect()
}

/// Writes the crate, and `further` files over it. If a write fails, removes everything again.
fn write(template: &Template, further: &[File], name: &str, folder: &Path) -> anyhow::Result<()> {
    check_name(name)?;
    let package = format!("\nname = \"{}\"\n", name.replace('_', "-"));
    let locks = template.files.iter().filter(|(path, _)| *path == "Cargo.lock");
    let mut locks = locks.map(|(_, lock)| String::from_utf8_lossy(lock).replace('_', "-"));
    if name.replace('_', "-") != "my-module" && locks.any(|lock| lock.contains(&package)) {
        bail!("'{name}' cannot name a {}: the SDK uses a crate with that name", template.kind);
    }
    let is_empty = fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_none());
    if folder.symlink_metadata().is_ok() && !is_empty {
        bail!("{} exists already; nothing was written", folder.display());
    }
    let identifier = name.replace('-', "_");
    let named = |text: &[u8]| {
        let text = String::from_utf8_lossy(text).replace("my-module", name);
        text.replace("my_module", &identifier).replace("MyModule", &pascal_case(name))
    };
    let mut files: Vec<(&str, &[u8])> = template.files.to_vec();
    files.extend(further.iter().map(|(path, content)| (path.as_str(), *content)));
    let written = files.into_iter().try_for_each(|(path, content)| {
        let content = match path {
            path if path.starts_with(SDK) => content.to_vec(),
            "Cargo.lock" => sorted(&named(content)).into_bytes(),
            _ => named(content).into_bytes(),
        };
        let path = folder.join(path);
        let parent = path.parent().expect("every file of a module is in a folder");
        fs::create_dir_all(parent)
            .and_then(|()| fs::write(&path, content))
            .with_context(|| format!("cannot write {}", path.display()))
    });
    if written.is_err() {
        // The folder was absent or empty before, so all its contents are from this call.
        let _ = fs::remove_dir_all(folder);
    }
    written
}

fn check_name(name: &str) -> anyhow::Result<()> {
    let may_have = |letter: char| matches!(letter, 'a'..='z' | '0'..='9' | '-' | '_');
    let begins_well = name.starts_with(|first: char| first.is_ascii_lowercase());
    if !begins_well || name.len() > NAME_BYTES_MAX || !name.chars().all(may_have) {
        bail!(
            "'{name}' cannot name a module: a name has 1 to {NAME_BYTES_MAX} lower-case letters, \
             digits, '-' and '_', and begins with a letter"
        );
    }
    if RESERVED.contains(&name.replace('_', "-").as_str()) {
        bail!("'{name}' cannot name a module: the compiler or the SDK uses that name");
    }
    Ok(())
}

/// Sorts the packages of a `Cargo.lock` by name, as cargo does.
fn sorted(lock: &str) -> String {
    let mut parts = lock.split("[[package]]\n").map(str::trim_end);
    let head = parts.next().unwrap_or_default();
    let mut packages: Vec<_> = parts.collect();
    packages.sort_unstable();
    let packages = packages.iter().map(|package| format!("\n\n[[package]]\n{package}"));
    format!("{head}{}\n", packages.collect::<String>())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_name_that_cargo_or_a_cluster_would_refuse_is_refused() {
        let long = "n".repeat(NAME_BYTES_MAX + 1);
        for bad in
            ["", "9lives", "Greeter", "a b", "../x", "-a", "_", "fn", "std", "quorate_guest", &long]
        {
            assert!(check_name(bad).is_err(), "{bad}");
        }
        for good in ["a", "greeter", "my-module_2"] {
            check_name(good).unwrap();
        }
    }

    #[test]
    fn what_is_there_is_never_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let folder = dir.path().join("greeter");
        write(&MODULE, &[], "greeter", &folder).unwrap();
        fs::write(folder.join("src/lib.rs"), "mine").unwrap();
        let error = write(&MODULE, &[], "greeter", &folder).unwrap_err();
        assert!(error.to_string().contains("exists already"), "{error}");
        assert_eq!(fs::read_to_string(folder.join("src/lib.rs")).unwrap(), "mine");
        let file = dir.path().join("file");
        fs::write(&file, "mine").unwrap();
        assert!(write(&MODULE, &[], "greeter", &file).is_err());
        assert!(write(&MODULE, &[], "greeter", &file.join("below")).is_err());
        assert_eq!(fs::read_to_string(&file).unwrap(), "mine");
    }

    #[test]
    fn the_name_is_everywhere_and_the_sdk_is_as_it_was() {
        let dir = tempfile::tempdir().unwrap();
        write(&MODULE, &[], "the-greeter", dir.path()).unwrap();
        let read = |path: &str| fs::read_to_string(dir.path().join(path)).unwrap();
        assert!(read("Cargo.toml").contains("name = \"the-greeter\""));
        assert!(read("src/lib.rs").contains("the_greeter.entries"));
        for path in ["README.md", "Cargo.toml", "Cargo.lock", "src/lib.rs", "src/tests.rs"] {
            let text = read(path);
            assert!(!text.contains("my-module") && !text.contains("my_module"), "{path}");
        }
        let sdk = include_str!("../../../../guest-sdk/src/lib.rs");
        assert_eq!(read("sdk/guest-sdk/src/lib.rs"), sdk);
        assert_eq!(read("sdk/wit/world.wit"), include_str!("../../../../wit/world.wit"));
    }

    #[test]
    fn a_rule_is_short_and_cannot_have_the_name_of_a_crate_that_it_uses() {
        let dir = tempfile::tempdir().unwrap();
        assert!(write(&RULE, &[], "serde-json", dir.path()).is_err());
        write(&RULE, &[], "owned", dir.path()).unwrap();
        let read = |path: &str| fs::read_to_string(dir.path().join(path)).unwrap();
        assert!(read("Cargo.lock").contains("name = \"owned\""));
        assert!(read("src/lib.rs").lines().count() < 25);
    }

    #[test]
    fn a_rule_in_javascript_has_its_name_and_its_interface_and_is_recognised() {
        let dir = tempfile::tempdir().unwrap();
        write(&JAVASCRIPT_RULE, &[], "zoned", dir.path()).unwrap();
        let manifest = crate::module::project::manifest(dir.path()).unwrap();
        assert!(fs::read_to_string(manifest).unwrap().contains(r#""name": "zoned""#));
        assert!(dir.path().join("sdk/wit/rule.wit").is_file());
    }

    #[test]
    fn packages_of_the_lock_file_are_in_order() {
        let lock = "# head\n\n[[package]]\nname = \"b\"\n\n[[package]]\nname = \"a\"\nx = 1\n";
        let expected = "# head\n\n[[package]]\nname = \"a\"\nx = 1\n\n[[package]]\nname = \"b\"\n";
        assert_eq!(sorted(lock), expected);
    }
}
