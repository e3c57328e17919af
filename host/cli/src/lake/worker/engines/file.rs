//! Parses the file with the engines: a section for each catalog, and `[*]` for all others.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate::config::reader::values::{self, Environment, Line, Parsed, Values};
use quorate::config::secrets::Secrets;
use quorate_lake::Place;
use quorate_lake::worker::Task;
use reqwest::Url;

use super::Sections;
use crate::client::tls;

/// The title of the section for all catalogs without one of their own.
pub const ALL: &str = "*";
/// The name of a line with a folder that compactions may use besides those of their tables.
const OPEN: &str = "open_folder";
/// The usual time limit for a compaction.
const TIMEOUT: Duration = Duration::from_secs(6 * 60 * 60);
/// Length in bytes from which the value of a command's variable counts as a secret.
const SECRET_BYTES_MIN: usize = 6;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Kind {
    #[default]
    None,
    Trino,
    StarRocks,
    Command,
    Zamboni,
}

/// The types of engines, each with the names that its section may have besides `type`.
const TYPES: [(&str, Kind, &[&str]); 5] = [
    (
        "trino",
        Kind::Trino,
        &["url", "user", "password", "token", "ca_file", "catalog", "timeout", OPEN],
    ),
    (
        "starrocks",
        Kind::StarRocks,
        &["url", "user", "password", "ca_file", "catalog", "timeout", OPEN],
    ),
    ("command", Kind::Command, &["command", "argument", "variable", "catalog", "timeout", OPEN]),
    ("zamboni", Kind::Zamboni, &["timeout", OPEN]),
    ("none", Kind::None, &[]),
];

/// One section. There is no `Debug`, so that it cannot be logged.
#[derive(Default)]
pub struct Engine {
    pub kind: Kind,
    url: Option<Url>,
    pub user: Option<String>,
    pub password: Option<String>,
    pub token: Option<String>,
    pub ca_file: Option<PathBuf>,
    catalog: Option<String>,
    pub timeout: Duration,
    pub command: PathBuf,
    pub arguments: Vec<String>,
    pub variables: Vec<(String, String)>,
    /// The open folders, each with the full name of its table unless it is for all.
    open: Vec<(Place, Option<String>)>,
}

/// A URL, or a command with its arguments and variables; and the name of a catalog.
type Target<'a> = (Option<&'a Url>, &'a Path, &'a [String], &'a [(String, String)], String);

/// Returns the engines by the catalogs in the titles of their sections, in lower case.
pub fn parse(text: &str, environment: Environment) -> anyhow::Result<Parsed<Sections>> {
    let mut values = Values::new(text, environment);
    let mut engines = Sections::new();
    for (number, title, lines) in values.sections(text, "[catalog], or [*] for all")? {
        let engine = section(&lines).with_context(|| format!("the section in line {number}"))?;
        let (engine, catalogs) = (Arc::new(engine), values::parts(&title));
        if catalogs.is_empty() || !catalogs.iter().all(|name| is_catalog(name)) {
            values.warnings.push(format!(
                "no catalog can have the name in line {number}, so it does not get this engine; \
                 write [name], [name, name] or [*]"
            ));
        }
        for name in catalogs {
            let is_new = engines.insert(name.to_owned(), Arc::clone(&engine)).is_none();
            ensure!(is_new, "line {number} repeats a section");
        }
    }
    Ok((engines, values.warnings))
}

fn is_catalog(name: &str) -> bool {
    let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    name == ALL || is_plain && name.starts_with(|c: char| c.is_ascii_alphabetic())
}

fn section(lines: &[Line]) -> anyhow::Result<Engine> {
    let wanted = lines.iter().find(|(_, name, _)| name == "type").map(|(.., value)| value);
    let found =
        TYPES.iter().find(|(name, ..)| wanted.is_some_and(|it| it.eq_ignore_ascii_case(name)));
    let (_, kind, names) =
        found.context("it needs type = trino, starrocks, command, zamboni or none")?;
    let mut engine = Engine { kind: *kind, timeout: TIMEOUT, ..Engine::default() };
    for (at, (number, name, value)) in lines.iter().enumerate() {
        let is_known = name == "type" || names.contains(&name.as_str());
        ensure!(is_known, "line {number} has an unknown name; this type has: {}", names.join(", "));
        let is_repeated = lines[..at].iter().any(|(_, earlier, _)| earlier == name);
        let may_repeat = ["argument", "variable", OPEN].contains(&name.as_str());
        ensure!(may_repeat || !is_repeated, "line {number} repeats {name}");
        engine.set(name, value.clone()).with_context(|| format!("line {number}"))?;
    }
    engine.check()?;
    Ok(engine)
}

impl Engine {
    /// Returns the engine of catalogs without a section.
    pub fn usual() -> Self {
        Self { kind: Kind::Zamboni, timeout: TIMEOUT, ..Self::default() }
    }

    fn set(&mut self, name: &str, value: String) -> anyhow::Result<()> {
        ensure!(!value.contains(char::is_control), "it has a control character");
        let filled = Some(value.clone()).filter(|value| !value.is_empty());
        match name {
            "url" => self.url = Some(Url::parse(&value).ok().context("it is no URL")?),
            "user" => self.user = filled,
            "password" => self.password = filled,
            "token" => self.token = filled,
            "ca_file" => self.ca_file = filled.map(PathBuf::from),
            "catalog" => self.catalog = filled,
            "timeout" => {
                let time = humantime::parse_duration(&value).ok().filter(|time| !time.is_zero());
                self.timeout = time.context("it is no time such as 30m or 6h")?;
            }
            "command" => self.command = value.into(),
            "argument" => {
                let is_part = |(name, _): &(&str, &str)| value.contains(name) && value != *name;
                let is_whole = !super::command::PLACEHOLDERS.iter().any(is_part);
                ensure!(is_whole, "a name in braces must be a whole argument");
                self.arguments.push(value);
            }
            "variable" => {
                let pair = value.split_once('=').filter(|(name, _)| !name.is_empty());
                let (name, value) = pair.context("write variable = NAME=value")?;
                self.variables.push((name.to_owned(), value.to_owned()));
            }
            OPEN => {
                let (url, table) = value.split_once(" for ").unzip();
                let folder = Place::parse(url.unwrap_or(&value).trim()).ok();
                let folder =
                    folder.filter(|_| table.is_none_or(|name| name.split('.').count() > 2));
                let folder = folder.context("write a URL, or URL for catalog.database.table")?;
                self.open.push((folder, table.map(|name| name.trim().to_owned())));
            }
            _ => {}
        }
        Ok(())
    }

    fn check(&self) -> anyhow::Result<()> {
        let schemes = match self.kind {
            Kind::None | Kind::Zamboni => return Ok(()),
            Kind::Command => {
                let is_usable = self.command.is_absolute() && self.command.is_file();
                ensure!(is_usable, "command must be the absolute path of a program that exists");
                return Ok(());
            }
            Kind::Trino => ["http", "https"],
            Kind::StarRocks => ["mysql", "mysqls"],
        };
        let [plain, secure] = schemes;
        let url = self.url.as_ref().filter(|url| {
            schemes.contains(&url.scheme())
                && url.has_host()
                && ["", "/"].contains(&url.path())
                && (url.username(), url.password(), url.query()) == ("", None, None)
        });
        let url =
            url.with_context(|| format!("url must be {plain}://host:port or {secure}://.."))?;
        ensure!(self.password.is_none() || self.token.is_none(), "give a password or a token");
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let is_here = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        let has_secret = self.password.is_some() || self.token.is_some();
        ensure!(
            self.has_tls() || is_here || !has_secret,
            "the password or token could be read on the way; use {secure}://"
        );
        ensure!(self.has_tls() || self.ca_file.is_none(), "ca_file needs {secure}://");
        if self.has_tls() {
            tls::config(self.ca_file.as_deref(), None).context("ca_file")?;
        }
        Ok(())
    }

    pub fn url(&self) -> anyhow::Result<&Url> {
        self.url.as_ref().context("the engine has no url")
    }

    pub fn has_tls(&self) -> bool {
        self.url.as_ref().is_some_and(|url| ["https", "mysqls"].contains(&url.scheme()))
    }

    pub fn user(&self) -> &str {
        self.user.as_deref().unwrap_or("quorate")
    }

    /// Returns the name that the engine has for the catalog of a task.
    pub fn catalog<'a>(&'a self, task: &'a Task) -> &'a str {
        self.catalog.as_deref().unwrap_or(&task.catalog)
    }

    /// Returns the engine that gets the compactions of a catalog, and the catalog's name there.
    pub fn target(&self, catalog: &str) -> Target<'_> {
        let name = self.catalog.as_deref().unwrap_or(catalog).to_lowercase();
        (self.url.as_ref(), &self.command, &self.arguments, &self.variables, name)
    }

    /// Returns the folders that are open for the table of a task.
    pub fn open_folders(&self, task: &Task) -> Vec<Place> {
        let table = task.table.as_deref().unwrap_or_default();
        let name = format!("{}.{}.{table}", task.catalog, task.namespace.join("."));
        let open = self.open.iter().filter(|(_, only)| only.as_ref().is_none_or(|it| *it == name));
        open.map(|(folder, _)| folder.clone()).collect()
    }

    /// Removes passwords, tokens and the values of variables from the text of an engine.
    pub fn without_secrets(&self, text: &str) -> String {
        let basic =
            self.password.as_ref().map(|it| STANDARD.encode(format!("{}:{it}", self.user())));
        let values = self.variables.iter().map(|(_, value)| value);
        let values = values.filter(|value| value.len() >= SECRET_BYTES_MIN);
        let secrets = basic.iter().chain(&self.password).chain(&self.token).chain(values);
        let mut encoded = Secrets::default();
        self.password.iter().chain(&self.token).for_each(|secret| encoded.add(secret));
        encoded.hide(&secrets.fold(text.to_owned(), |text, it| text.replace(it.as_str(), "***")))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn each_section_is_an_engine() {
        let text = "[*]\ntype = trino\nurl = http://127.0.0.1:8080\npassword = hidden\n\
                    [Raw]\ntype = command\ncommand = /bin/sh\nargument = -c\nargument = {table}";
        let (engines, _) = parse(text, |_| None).unwrap();
        assert_eq!(engines["raw"].arguments, ["-c", "{table}"]);
        assert_eq!(engines[ALL].without_secrets("not hidden"), "not ***");
    }

    #[test]
    fn a_title_can_have_quotes_and_several_catalogs() {
        for (title, wanted, warnings) in [
            ("\"Lake\"", "lake", 0),
            ("'*'", "*", 0),
            ("sales, `hr`", "hr sales", 0),
            ("[lake]", "lake", 0),
            ("catalog lake", "catalog lake", 1),
            ("sales*", "sales*", 1),
            ("", "", 1),
        ] {
            let (engines, found) = parse(&format!("[{title}]\ntype = none"), |_| None).unwrap();
            let names = Vec::from_iter(engines.into_keys()).join(" ");
            assert_eq!((names.as_str(), found.len()), (wanted, warnings), "{title}");
        }
    }

    #[test]
    fn an_encoded_password_is_removed_too() {
        let text = "[*]\ntype = trino\nurl = http://127.0.0.1:1\npassword = a/hidden+word";
        let (engines, _) = parse(text, |_| None).unwrap();
        assert_eq!(engines[ALL].without_secrets("not a%2Fhidden%2Bword"), "not ***");
    }

    #[test]
    fn a_wrong_line_is_named_without_its_text() {
        for (text, wanted) in [
            ("password = hidden", "line 1 needs a section"),
            ("[*]\nhidden", "line 2 is neither"),
            ("[*]\ntype = hidden", "type = trino"),
            ("[*]\ntype = trino\nhidden = x", "line 3 has an unknown name"),
            ("[*]\ntype = trino\nurl = http://a:hidden@b", "url must be"),
            ("[*]\ntype = trino\nurl = http://far\ntoken = hidden", "use https://"),
            ("[*]\ntype = starrocks\nurl = mysql://far\npassword = hidden", "use mysqls://"),
            ("[*]\ntype = starrocks\nurl = http://hidden", "mysql://"),
            ("[*]\ntype = command\ncommand = hidden", "absolute path"),
            ("[*]\ntype = command\nargument = hidden {table}", "whole argument"),
            ("[*]\ntype = trino\nopen_folder = hidden", "write a URL"),
            ("[*]\ntype = trino\nopen_folder = /a for hidden", "write a URL"),
            ("[a]\ntype = none\n[A]\ntype = none", "line 3 repeats"),
        ] {
            let error = format!("{:#}", parse(text, |_| None).err().unwrap());
            assert!(error.contains(wanted) && !error.contains("hidden"), "{error}");
        }
    }
}
