//! The checks of `quorate doctor` that need no other frontend. They work beside a running frontend,
//! and leave nothing behind.

mod limits;
mod machine;
mod ports;
mod warehouse;

use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use rustix::fs::{Access, access};
use walkdir::os::unix::MetadataExt as _;
pub use warehouse::check_warehouse;

pub use self::limits::check_limits;
use super::{preflight, user};
use crate::config::{Config, Port, TlsMode, has_data};
use crate::documents::EngineKeys;
use crate::security::{NODE, PeerAnswer, SECRET, Tls, TlsEffect};

/// Number of days before the end of a certificate from which it should be replaced.
const RENEWAL_DAYS: i64 = 30;
/// The remedy for a check that could not be made.
const AS_ITS_USER: &str = "run this command as the user of the frontend";

/// The weight of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// All is well.
    Ok,
    /// The check could not be made.
    Skipped,
    /// The frontend works, but an operator should look.
    Warning,
    /// The frontend does not start, or fails its clients.
    Failed,
}

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The name of the check.
    pub check: &'static str,
    /// The weight.
    pub verdict: Verdict,
    /// The facts, followed by the remedy unless all is well.
    pub message: String,
}

impl Verdict {
    /// Returns a finding of this weight.
    pub fn of(self, check: &'static str, message: impl Into<String>) -> Finding {
        Finding { check, verdict: self, message: message.into() }
    }
}

/// Checks the files, ports and machine of a frontend, which `joins` if it has helpers. Blocks.
pub fn examine(config: &Config, joins: bool) -> Vec<Finding> {
    let mut found = files(config, joins);
    let doubts = EngineKeys::of_frontend(config).doubts();
    found.extend(doubts.into_iter().map(|text| Verdict::Warning.of("files", text)));
    found.extend(secrets(config));
    found.extend(certificates(config, joins));
    found.extend(folders(config, joins));
    found.push(ports::address(config));
    let process = user(&config.meta_dir).unwrap_or_else(|error| {
        let text = format!("cannot find out whether a frontend runs: {error}; {AS_ITS_USER}");
        found.push(Verdict::Skipped.of("cluster", text));
        None
    });
    found.extend(ports::check(config, process));
    found.extend(machine::check(config));
    found.extend(limits::check(config));
    found
}

/// Makes the checks of a start.
fn files(config: &Config, joins: bool) -> Vec<Finding> {
    let (mut found, places) = (Vec::new(), config.own_places());
    for (key, result) in preflight::checks(config, joins) {
        match result {
            Err(error) => found.push(Verdict::Failed.of("files", error.to_string())),
            Ok(warnings) if warnings.is_empty() => {
                let named = places.iter().find(|(name, _)| *name == key);
                let usable = named.map(|(_, path)| format!("{key} {} is usable", path.display()));
                found.extend(usable.map(|text| Verdict::Ok.of("files", text)));
            }
            Ok(warnings) => {
                found.extend(warnings.into_iter().map(|text| Verdict::Warning.of("files", text)));
            }
        }
    }
    found
}

/// Checks the modes of the files with secrets.
fn secrets(config: &Config) -> Vec<Finding> {
    let named = [
        &config.root_password_file,
        &config.storage_keys_file,
        &config.engine_keys_file,
        &config.lake_worker.engines_file,
        &config.receivers_file(),
    ];
    let of_tls = config.tls.dir.iter();
    let of_tls = of_tls.flat_map(|dir| [NODE.1, "server.key", SECRET].map(|name| dir.join(name)));
    let all = named.into_iter().flatten().cloned().chain(of_tls);
    let finding = |path: &Path| match (path.metadata(), path.display()) {
        (Ok(found), shown) if found.mode() & 0o006 != 0 => {
            let text =
                format!("every user of this machine has access to a secret; run chmod o= {shown}");
            Some(Verdict::Warning.of("modes", text))
        }
        (Err(error), shown) if error.kind() != ErrorKind::NotFound => {
            let text = format!("cannot look at {shown}: {error}; {AS_ITS_USER}");
            Some(Verdict::Skipped.of("modes", text))
        }
        _ => None,
    };
    all.filter_map(|path| finding(&path)).collect()
}

fn certificates(config: &Config, joins: bool) -> Vec<Finding> {
    let Ok(tls) = Tls::new(config) else {
        return vec![
            Verdict::Skipped.of("certificates", "they cannot be loaded; mend tls_dir first"),
        ];
    };
    let mut found = Vec::new();
    let is_by_address = config.is_insecure() && tls.mode(Port::EditLog) != TlsMode::Require;
    if is_by_address && !config.bind_address.is_loopback() {
        let text = "edit_log_port recognises other frontends by their addresses only; allow nobody \
                    else to reach it, or set tls_dir";
        found.push(Verdict::Warning.of("certificates", text));
    }

    // The check of the files has the reasons. A start goes on in these cases, but fails others.
    let has = |effect| tls.faults().iter().any(|fault| fault.effect == effect);
    let may_be_isolated = has(TlsEffect::Isolated) || has(TlsEffect::ProbablyIsolated);
    if may_be_isolated && (!has_data(&config.meta_dir) || preflight::has_peers(config, joins)) {
        let text = "this frontend fails the handshake of frontends with itself; mend tls_dir";
        found.push(Verdict::Failed.of("certificates", text));
    } else if has(TlsEffect::RefusedByClients) {
        let text = "this frontend fails the handshake of a client with itself; mend tls_dir";
        found.push(Verdict::Failed.of("certificates", text));
    }

    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    let days = tls.status().expires.map(|end| (end - now.cast_signed()).div_euclid(24 * 3600));
    found.extend(days.map(|days| {
        let (verdict, text) = match days {
            ..0 => (Verdict::Failed, "a certificate has expired; replace its files".to_owned()),
            0..RENEWAL_DAYS => (
                Verdict::Warning,
                format!("a certificate expires in {days} days; replace its files"),
            ),
            _ => (Verdict::Ok, format!("valid for {days} more days")),
        };
        verdict.of("certificates", text)
    }));
    found
}

/// Tries the files in `tls_dir` with the other frontends that the data directory knows.
pub async fn check_peers(config: &Config) -> Vec<Finding> {
    // The check of the files reports those that cannot be loaded.
    let Ok(tls) = Tls::new(config) else { return Vec::new() };
    let verdict = match tls.mode(Port::EditLog) {
        TlsMode::Off => return Vec::new(),
        TlsMode::Prefer => Verdict::Warning,
        TlsMode::Require => Verdict::Failed,
    };
    let peers = preflight::stored_peers(&config.meta_dir);
    let finding = |(peer, answer)| match answer {
        PeerAnswer::Accepts => {
            Verdict::Ok.of("certificates", format!("the frontend at {peer} accepts them"))
        }
        PeerAnswer::Refuses(reason) => verdict.of(
            "certificates",
            format!(
                "they do not fit those of the frontend at {peer}: {reason}; compare tls_dir and \
                 tls on both"
            ),
        ),
        PeerAnswer::Silent => Verdict::Warning.of(
            "certificates",
            format!(
                "not tried with the frontend at {peer}, which does not answer; check that it runs"
            ),
        ),
    };
    peers.iter().zip(tls.try_with(&peers).await).map(finding).collect()
}

/// Returns the path if it exists, or else the nearest folder above it.
fn existing(path: &Path) -> &Path {
    path.ancestors().find(|path| path.exists()).unwrap_or(Path::new("."))
}

/// Checks that the frontend can write its folders.
fn folders(config: &Config, joins: bool) -> Vec<Finding> {
    let (meta_dir, mut found) = (&config.meta_dir, Vec::new());
    let all = [
        ("meta_dir", meta_dir),
        ("sys_log_dir", &config.sys_log_dir),
        ("pid_dir", &config.pid_dir),
    ];
    for (key, path) in all.into_iter().filter(|(_, path)| !path.as_os_str().is_empty()) {
        let there = existing(path);
        if !there.is_dir() || access(there, Access::WRITE_OK | Access::EXEC_OK).is_err() {
            let text = format!(
                "{key}: {} is no directory that this user can write; run this command as the user \
                 of the frontend, or give the directory to that user",
                there.display()
            );
            found.push(Verdict::Failed.of("folders", text));
        }
    }
    let shown = meta_dir.display();
    let owner = meta_dir.metadata().map(|found| found.uid()).ok();
    let inside = walkdir::WalkDir::new(meta_dir).into_iter();
    let inside = inside.filter_entry(|entry| entry.file_name() != "lost+found");
    let inside: Vec<_> = inside.map(|entry| entry.and_then(|entry| entry.metadata())).collect();
    // A running frontend deletes files, and a new one has no folder yet.
    let mut errors = inside.iter().filter_map(|one| one.as_ref().err());
    let unread =
        errors.find(|one| one.io_error().map(io::Error::kind) != Some(ErrorKind::NotFound));
    found.extend(
        unread.map(|error| Verdict::Skipped.of("owners", format!("{error}; {AS_ITS_USER}"))),
    );
    let mut owners = inside.iter().flatten();
    // A volume may belong to root, and the files in it to the user of the frontend.
    if let Some(owner) = owner.filter(|owner| *owner != 0 && owners.any(|one| one.uid() != *owner))
    {
        let text = format!("files in {shown} belong to another user; run chown -R {owner} {shown}");
        found.push(Verdict::Warning.of("owners", text));
    }
    let names = std::fs::read_dir(meta_dir).into_iter().flatten().flatten();
    let mut names = names.map(|entry| entry.file_name());
    let is_foreign = !meta_dir.join("format").exists()
        && names.any(|name| !["lock", "format.new", "lost+found"].iter().any(|own| name == *own));
    found.push(match (has_data(meta_dir), is_foreign) {
        (_, true) => Verdict::Failed.of(
            "folders",
            format!("{shown} has files of another program; choose an empty meta_dir"),
        ),
        (true, _) => Verdict::Ok.of("folders", format!("{shown} has the data of a frontend")),
        _ if joins || config.members.is_set() => Verdict::Ok
            .of("folders", format!("{shown} has no data: a start founds or joins a cluster")),
        _ => Verdict::Ok.of(
            "folders",
            format!("{shown} has no data: a start without --helper founds a NEW cluster"),
        ),
    });
    found
}
